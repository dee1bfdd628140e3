//! Simulator actions that create, update and delete scopes and the items of other CRUD collections. A new collection
//! needs no action of its own.

use serde_json::{Value, json};
use symbolon_core::admin::{PutItem, RemoveItem};
use symbolon_core::state::{CollectionInfo, CollectionValue, Scope};

use super::{Action, ActionDefinition};
use crate::plan::action::{DefineScope, Put, Remove, RemoveScope};
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The collection and the id that `scopes/read` names.
///
/// # Errors
/// A message that lists the collections that exist.
fn parse_object_path(name: &str) -> Result<(&'static CollectionInfo, &str), String> {
    let found = name.split_once('/').and_then(|(collection, id)| {
        let (kind, _) = CollectionInfo::crud_collections().find(|(kind, _)| kind.name == collection)?;
        Some((kind, id))
    });
    found.ok_or_else(|| {
        let collections: Vec<&str> = CollectionInfo::crud_collections().map(|(kind, _)| kind.name).collect();
        let collections = collections.join(", ");
        format!("`{name}` is not of the form COLLECTION/ID, such as `scopes/read`; the collections are {collections}")
    })
}

fn put_request((kind, id): (&'static CollectionInfo, &str), fields: &Value) -> StepRequest {
    StepRequest::admin(PutItem { kind, id: id.to_owned(), fields: fields.clone() })
}

fn remove_request((kind, id): (&'static CollectionInfo, &str)) -> StepRequest {
    StepRequest::admin(RemoveItem { kind, id: id.to_owned() })
}

impl ActionDefinition for DefineScope {
    fn action(&self) -> Action<'_> {
        let mut title = format!("define scope {}", self.scope);
        title.extend(self.claims.iter().map(|(name, value)| format!(", with claim {name}={value}")));
        Action::new(title)
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let mut fields = json!({ "description": self.description });
        for (name, value) in &self.claims {
            fields["claim_mappings"][name] = json!({ "source": "constant", "claim": name, "value": value });
        }
        Some(put_request((CollectionInfo::lookup(Scope::COLLECTION)?, &self.scope), &fields))
    }
}

impl ActionDefinition for RemoveScope {
    fn action(&self) -> Action<'_> {
        Action::new(format!("remove scope {}", self.scope))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(remove_request((CollectionInfo::lookup(Scope::COLLECTION)?, &self.scope)))
    }
}

impl ActionDefinition for Put {
    fn action(&self) -> Action<'_> {
        Action::new(format!("put {}", self.member))
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        parse_object_path(&self.member).err()
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(put_request(parse_object_path(&self.member).ok()?, &self.fields))
    }
}

impl ActionDefinition for Remove {
    fn action(&self) -> Action<'_> {
        Action::new(format!("remove {}", self.member))
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        parse_object_path(&self.member).err()
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(remove_request(parse_object_path(&self.member).ok()?))
    }
}

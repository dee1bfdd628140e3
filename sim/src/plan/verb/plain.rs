//! Verbs for scopes and for the objects of all other plain collections. A new collection needs no verb of its own.

use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::{PutPlain, RemovePlain};
use symbolon_core::state::{Kind, Member, Scope};

use super::{Action, Describe};
use crate::plan::{On, Plan};
use crate::worlds::client::api::segment;
use crate::worlds::{Ask, Names};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefineScope {
    #[serde(rename = "define-scope")]
    pub scope: String,
    /// The text that the consent page shows for the scope.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveScope {
    #[serde(rename = "remove-scope")]
    pub scope: String,
}

/// Creates an object in a plain collection, or changes the named fields of an existing one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Put {
    /// The collection and the id of the object, as in `scopes/read`.
    #[serde(rename = "put")]
    pub member: String,
    pub fields: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Remove {
    /// The collection and the id of the object, as in `scopes/read`.
    #[serde(rename = "remove")]
    pub member: String,
}

/// The collection and the id that `scopes/read` names.
///
/// # Errors
/// A message that lists the collections that exist.
fn member(name: &str) -> Result<(&'static Kind, &str), String> {
    let found = name.split_once('/').and_then(|(collection, id)| {
        let (kind, _) = Kind::plain().find(|(kind, _)| kind.name == collection)?;
        Some((kind, id))
    });
    found.ok_or_else(|| {
        let collections: Vec<&str> = Kind::plain().map(|(kind, _)| kind.name).collect();
        let collections = collections.join(", ");
        format!("`{name}` is not of the form COLLECTION/ID, such as `scopes/read`; the collections are {collections}")
    })
}

fn put((kind, id): (&'static Kind, &str), fields: &Value) -> Ask {
    let path = format!("/api/admin/{}/{}", kind.name, segment(id));
    let question = PutPlain { kind, id: id.to_owned(), fields: fields.clone() };
    Ask::operator(question, Method::PUT, path, fields.clone())
}

fn remove((kind, id): (&'static Kind, &str)) -> Ask {
    let path = format!("/api/admin/{}/{}", kind.name, segment(id));
    Ask::operator(RemovePlain { kind, id: id.to_owned() }, Method::DELETE, path, Value::Null)
}

impl Describe for DefineScope {
    fn action(&self) -> Action<'_> {
        Action::new(format!("define scope {}", self.scope))
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(put((Kind::of(Scope::COLLECTION)?, &self.scope), &json!({ "description": self.description })))
    }
}

impl Describe for RemoveScope {
    fn action(&self) -> Action<'_> {
        Action::new(format!("remove scope {}", self.scope))
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(remove((Kind::of(Scope::COLLECTION)?, &self.scope)))
    }
}

impl Describe for Put {
    fn action(&self) -> Action<'_> {
        Action::new(format!("put {}", self.member))
    }

    fn problem(&self, _: &Plan, _: &On) -> Option<String> {
        member(&self.member).err()
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(put(member(&self.member).ok()?, &self.fields))
    }
}

impl Describe for Remove {
    fn action(&self) -> Action<'_> {
        Action::new(format!("remove {}", self.member))
    }

    fn problem(&self, _: &Plan, _: &On) -> Option<String> {
        member(&self.member).err()
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(remove(member(&self.member).ok()?))
    }
}

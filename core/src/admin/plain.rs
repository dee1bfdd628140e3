//! Changes of plain collections. One piece of code puts, changes and removes the members of all of them.

use serde_json::Value as Json;

use super::key_set::with_key_set;
use super::{check_patch, merge};
use crate::ask::{Change, Context, Decided, Decision, Refusal};
use crate::state::text::check_address;
use crate::state::{CellId, Kind, PlainKind, Value};

/// Puts a member of a plain collection, or changes the fields that are named.
#[derive(Debug)]
pub struct PutPlain {
    /// The line of the collection in the table of [`crate::state`].
    pub kind: &'static Kind,
    /// The member.
    pub id: String,
    /// Its fields.
    pub fields: Json,
}

/// Removes a member of a plain collection.
#[derive(Debug)]
pub struct RemovePlain {
    /// The line of the collection in the table of [`crate::state`].
    pub kind: &'static Kind,
    /// The member.
    pub id: String,
}

impl Decision for PutPlain {
    type Value = Json;
    type Fault = Refusal;

    const NAME: &'static str = "put";

    fn subject(&self) -> String {
        format!("{}/{}", self.kind.name, self.id)
    }

    /// Returns the member of the collection as it is after the change.
    fn judge(&self, on: &Context<'_>) -> Decided<Json> {
        let plain = plain(self.kind)?;
        (plain.check_id)(&self.id)?;
        on.state.check_not_suspended(self.kind.collection, &self.id)?;
        let former = on.state.value(self.kind.collection, &self.id);
        let known = former.map_or(Json::Null, plain.render);
        let (mut json, patch) = (known.clone(), with_key_set(&self.fields, &known["jwks"])?);
        check_patch(&known, &patch, plain.schema)?;
        merge(&mut json, &patch);
        // `jwks_uri` means the same in each collection.
        if let Some(address) = json["jwks_uri"].as_str().filter(|_| json["jwks_uri"] != known["jwks_uri"]) {
            check_address("jwks_uri", address)?;
        }
        let value = (plain.parse)(json)?;
        let value = match former {
            Some(former) => (plain.edit)(&value, former)?,
            None => value,
        };
        let rendered = (plain.render)(&value);
        let changes = match former == Some(&value) {
            true => Vec::new(),
            false => vec![Change::Put(CellId::new(self.kind.collection, self.id.as_str()), value)],
        };
        Ok((rendered, changes))
    }
}

impl Decision for RemovePlain {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "remove";

    fn subject(&self) -> String {
        format!("{}/{}", self.kind.name, self.id)
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let plain = plain(self.kind)?;
        let found: Option<&Value> = on.state.value(self.kind.collection, &self.id);
        found.ok_or_else(|| Refusal::not_found(plain.noun, self.id.as_str()))?;
        Ok(((), vec![Change::Remove(CellId::new(self.kind.collection, self.id.as_str()))]))
    }
}

fn plain(kind: &'static Kind) -> Result<&'static PlainKind, Refusal> {
    kind.plain.as_ref().ok_or_else(|| Refusal::not_found("plain collection", kind.name))
}

//! Scope definitions, which describe scopes to users.

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::text::{check_scope_token, check_text};
use super::{Collection, CollectionValue, CrudCollection};
use crate::fault::Invalid;

/// A scope that clients may be granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(deny_unknown_fields)]
pub struct Scope {
    /// The description shown on the consent page.
    #[n(0)]
    #[cbor(default)]
    #[serde(default)]
    pub description: String,
}

impl CollectionValue for Scope {
    const COLLECTION: Collection = Collection(4);
    const NAME: &'static str = "scopes";

    fn check(&self) -> Result<(), Invalid> {
        check_text("description", &self.description, 1024)
    }
}

impl CrudCollection for Scope {
    const NOUN: &'static str = "scope";

    fn check_id(id: &str) -> Result<(), Invalid> {
        check_scope_token("scope", id)
    }

    fn sample(number: u64) -> Scope {
        Scope { description: format!("Version {number}") }
    }
}

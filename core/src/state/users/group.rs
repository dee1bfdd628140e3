//! Groups of users.

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fault::Invalid;
use crate::state::claims::{self, ClaimTypes, Claims};
use crate::state::text::check_text;
use crate::state::{Collection, CollectionValue, attributes};

/// A group of users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct Group {
    /// A description of the group.
    #[n(0)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Claims that apply to every member.
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claims: Option<Claims>,
    /// Whether the group is protected from deletion.
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protected: Option<bool>,
    /// The JSON type of each claim that has a single value: `text`, `number` or `boolean`.
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim_types: Option<ClaimTypes>,
    /// Values that an app receives only through its claim mappings.
    #[n(140)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<Claims>,
}

impl CollectionValue for Group {
    const COLLECTION: Collection = Collection(13);
    const NAME: &'static str = "groups";

    fn check(&self) -> Result<(), Invalid> {
        check_text("description", self.description.as_deref().unwrap_or_default(), 1024)?;
        attributes::validate_attributes("attributes", self.attributes.as_ref())?;
        claims::validate_claims(self.claims.as_ref(), self.claim_types.as_ref())
    }
}

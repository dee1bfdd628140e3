//! Groups and memberships. Each membership is replicated as a separate value, so that two administrators can add
//! users to one group concurrently.

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fault::Invalid;
use crate::state::claims::{self, ClaimTypes, Claims};
use crate::state::text::check_text;
use crate::state::{Collection, CollectionValue, Sub, attributes};

/// Separates user and group in the id of a membership. Neither name can contain it, since both are free of control
/// characters.
const SEPARATOR: char = '\u{1f}';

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

/// The membership of a user in a group. The id of the cell names both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Membership {
    /// The subject identifier of the member. Memberships of older builds have none, and belong to the present owner of the login
    /// name.
    #[n(0)]
    pub sub: Option<Sub>,
}

impl Membership {
    /// The id of the cell of this user in this group.
    pub fn id(user: &str, group: &str) -> String {
        format!("{user}{SEPARATOR}{group}")
    }

    /// The common prefix of a user's membership IDs.
    pub(crate) fn id_prefix(user: &str) -> String {
        format!("{user}{SEPARATOR}")
    }

    /// Splits a cell ID into the user and the group.
    pub fn parse(id: &str) -> Option<(&str, &str)> {
        id.split_once(SEPARATOR)
    }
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

impl CollectionValue for Membership {
    const COLLECTION: Collection = Collection(12);
    const NAME: &'static str = "memberships";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

//! A claim mapping, in the form in which the clients API accepts it.

use serde::Serialize;

use super::attributes::{MAX_VALUE_BYTES, UserField, is_storable};
use super::roles::RoleId;
use super::verdict::{ANY_CLAIM, Difference, TokenTargets};
use crate::representable::TOKEN_CLAIMS;

/// Stands for the client of a role, in a claim name or a prefix.
pub(crate) const CLIENT_PLACEHOLDER: &str = "${client_id}";
/// The claims that a node sets itself, besides [`TOKEN_CLAIMS`].
#[rustfmt::skip]
const RESERVED_CLAIMS: [&str; 14] = [
    "active", "authorization_details", "cut", "events", "grant", "may_act", "origin", "person", "session_state",
    "symbolon_iss", "token_type", "typ", "_claim_names", "_claim_sources",
];
/// The node's limits.
const MAX_CLAIM_BYTES: usize = 256;
const MAX_CLAIM_DEPTH: usize = 8;
const MAX_NAME_BYTES: usize = 128;

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MappingSource {
    Property,
    Attribute,
    #[default]
    Constant,
    Groups,
    RealmRoles,
    ClientRoles,
    Audience,
    RoleAudience,
}

#[derive(Clone, Default, PartialEq, Serialize)]
pub struct Mapping<'a> {
    pub source: MappingSource,
    pub claim: Option<String>,
    pub from: Option<String>,
    pub value: Option<String>,
    pub prefix: Option<String>,
    pub full_path: Option<bool>,
    pub aggregate: Option<bool>,
    pub unverified: Option<bool>,
    pub multivalued: Option<bool>,
    #[serde(rename = "type")]
    pub json_type: Option<&'static str>,
    pub scope: Option<String>,
    pub targets: TokenTargets,
    /// What the Keycloak mapper reads.
    #[serde(skip)]
    pub field: Option<UserField<'a>>,
    /// Whether it applies regardless of the request and the user's roles.
    #[serde(skip)]
    pub is_unconditional: bool,
}

/// The levels of a claim name. A dot separates them, unless it is escaped.
pub(crate) fn split_claim_path(claim: &str) -> Vec<String> {
    claim.replace("\\.", "\0").split('.').map(|level| level.replace('\0', ".")).collect()
}

impl Mapping<'_> {
    pub(crate) fn claim_path(&self) -> Vec<String> {
        let is_audience = matches!(self.source, MappingSource::Audience | MappingSource::RoleAudience);
        split_claim_path(self.claim.as_deref().unwrap_or(if is_audience { "aud" } else { ANY_CLAIM }))
    }

    pub(crate) fn top_level_claim(&self) -> String {
        let first = self.claim_path().into_iter().next();
        first.filter(|name| !name.contains(CLIENT_PLACEHOLDER)).unwrap_or_else(|| ANY_CLAIM.to_owned())
    }

    pub(crate) fn to_difference(&self, message: &str, remedy: &str) -> Difference {
        Difference::for_claim(&self.top_level_claim(), self.targets.clone(), message, remedy)
    }

    pub fn is_list(&self) -> bool {
        self.multivalued.unwrap_or(matches!(
            self.source,
            MappingSource::Groups | MappingSource::RealmRoles | MappingSource::ClientRoles
        ))
    }

    /// Whether this role contributes to the claim.
    pub(crate) fn reads_role(&self, (client, _): RoleId<'_>) -> bool {
        match self.source {
            MappingSource::RealmRoles => client.is_none(),
            MappingSource::ClientRoles | MappingSource::RoleAudience => {
                client.is_some() && (self.from.is_none() || self.from.as_deref() == client)
            }
            _ => false,
        }
    }

    /// Why a node would refuse the mapping, and with it the whole import.
    pub fn validation_error(&self) -> Option<&'static str> {
        let (path, top) = (self.claim_path(), self.top_level_claim());
        let texts = [
            (&self.claim, MAX_CLAIM_BYTES),
            (&self.from, MAX_NAME_BYTES),
            (&self.prefix, MAX_NAME_BYTES),
            (&self.value, MAX_VALUE_BYTES),
        ];
        let has_placeholder = self.claim.as_ref().is_some_and(|claim| claim.contains(CLIENT_PLACEHOLDER));
        let fits_type = |value: &String| match self.json_type {
            Some("number") => value.parse::<i64>().is_ok(),
            Some("json") => serde_json::from_str::<serde_json::Value>(value).is_ok_and(|json| !json.is_null()),
            _ => true,
        };
        if self.claim.is_some() && TOKEN_CLAIMS.iter().chain(&RESERVED_CLAIMS).any(|name| *name == top) {
            Some("Symbolon reserves this claim")
        } else if path.len() > MAX_CLAIM_DEPTH
            || path.iter().any(String::is_empty)
            || has_placeholder && self.source != MappingSource::ClientRoles
        {
            Some("its claim name is not valid")
        } else if texts.iter().any(|(text, max)| text.as_ref().is_some_and(|text| !is_storable(text, *max))) {
            Some("a name or value is too long, or has several lines")
        } else {
            (!self.value.iter().all(fits_type)).then_some("its value does not have the stated type")
        }
    }
}

//! The expectation on what an operator sees of a node: its readiness, members, keys and logs. It is matched in the
//! same way as a response of the admin API, but needs no HTTP.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::api::{check_document, describe_conditions};
use super::mismatch::Mismatch;
use crate::plan::hints::closest_match;

/// A top-level field of a node's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatusField {
    /// The reasons in `/readyz`.
    Reasons,
    /// The alarms in `/readyz`, without those of the HTTP server.
    Alarms,
    Validates,
    Issues,
    /// The changes that the node accepts: `all`, `restrictions`, `recovery` or `none`.
    Accepts,
    /// The membership status of each known node, by name.
    Members,
    /// The names in the list of nodes.
    Listed,
    /// The names of the nodes with which it synchronizes.
    Peers,
    /// The stages of each node's ES256 keys in `/jwks`, in sorted order. It is null while `/jwks` is unavailable.
    Jwks,
    /// For each wrapping key, oldest first, `active` if it encrypts, and otherwise `standby`.
    Wrapping,
    /// The loss of data that awaits a review: `restored` or `none`.
    Review,
    /// The latest log event of each kind since the scene began.
    Log,
    /// The latest stored audit entry of each action since the scene began.
    Audit,
    /// The number of database writes since the scene began.
    Writes,
    /// The numbers of `tombstones`, `deletion_markers`, `revoked_tokens`, `revocation_notices`, `retiring_keys`,
    /// `retired_keys` and `former_records`.
    Retained,
}

const FIELDS: [(&str, StatusField); 15] = [
    ("reasons", StatusField::Reasons),
    ("alarms", StatusField::Alarms),
    ("validates", StatusField::Validates),
    ("issues", StatusField::Issues),
    ("accepts", StatusField::Accepts),
    ("members", StatusField::Members),
    ("listed", StatusField::Listed),
    ("peers", StatusField::Peers),
    ("jwks", StatusField::Jwks),
    ("wrapping", StatusField::Wrapping),
    ("review", StatusField::Review),
    ("log", StatusField::Log),
    ("audit", StatusField::Audit),
    ("writes", StatusField::Writes),
    ("retained", StatusField::Retained),
];

/// Conditions on a node's status. They have the same meaning as in an [`ApiExpectation`](super::ApiExpectation).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatusExpectation {
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub fields: Map<String, Value>,
    /// Lists, each with a value that one of its elements must match.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub contains: Map<String, Value>,
    /// Fields that must be missing or null.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
}

impl StatusExpectation {
    /// The first segment of each path.
    fn roots(&self) -> impl Iterator<Item = &str> {
        let paths = self.fields.keys().chain(self.contains.keys()).chain(&self.absent);
        paths.filter_map(|path| path.trim_start_matches('/').split(['.', '/']).next())
    }

    /// The fields that the conditions read.
    pub(crate) fn used_fields(&self) -> impl Iterator<Item = (&'static str, StatusField)> {
        FIELDS.into_iter().filter(|(name, _)| self.roots().any(|root| root == *name))
    }

    /// Rejects an expectation without conditions, or with a field that no status has.
    pub(crate) fn validate(&self) -> Result<(), String> {
        if self.roots().next().is_none() {
            return Err("`status` is empty; add `fields`, `contains` or `absent`".into());
        }
        let names = FIELDS.map(|(name, _)| name);
        let Some(unknown) = self.roots().find(|root| !names.contains(root)) else { return Ok(()) };
        Err(match closest_match(unknown, names.iter().copied()) {
            Some(name) => format!("unknown status field `{unknown}`; did you mean `{name}`?"),
            None => format!("unknown status field `{unknown}`; the fields are {}", names.join(", ")),
        })
    }

    pub(super) fn title(&self) -> String {
        format!("the status has {}", describe_conditions(&self.fields, &self.contains, &self.absent).join(" and "))
    }

    /// Compares a status with this expectation. It is polled often, so `read` is called only for the used fields.
    pub(crate) fn check(&self, read: impl Fn(StatusField) -> Value) -> Result<(), Mismatch> {
        let status = self.used_fields().map(|(name, field)| (name.to_owned(), read(field))).collect();
        check_document(&status, &self.fields, &self.contains, &self.absent)
            .map_err(|Mismatch { expected, actual }| Mismatch::new(format!("the status to have {expected}"), actual))
    }
}

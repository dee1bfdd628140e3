//! Filtered lists of users, and bulk changes, under `/api/admin/bulk`.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::error::ErrorReason;

/// The orders in which the console and the CLI list users.
pub const SORT_ORDERS: [&str; 4] = ["username", "name", "oldest-sign-in", "latest-sign-in"];
/// How long a client waits before it repeats an invitation that the mail server deferred.
pub const DEFERRAL_PAUSE_S: u64 = 60;

/// A user's position in one of the [`SORT_ORDERS`]. An unknown sign-in counts as the oldest.
pub fn sort_key(order: &str, username: &str, name: &str, last_sign_in: Option<u64>) -> (u64, String, String) {
    let (time, name) = match order {
        "name" => (0, name),
        "oldest-sign-in" => (last_sign_in.unwrap_or_default(), ""),
        "latest-sign-in" => (!last_sign_in.unwrap_or_default(), ""),
        _ => (0, ""),
    };
    (time, name.to_lowercase(), username.to_owned())
}

/// The query parameters that select users. An empty one selects all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UserQuery {
    /// One user's name.
    pub user: String,
    /// A status, such as `not-set-up`.
    pub status: String,
    /// A group's name.
    pub group: String,
    /// The value of `after` in the previous response.
    pub after: String,
}

/// The matches in one part of the list of users.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserMatches {
    /// The users. The list can be empty although later parts have matches.
    pub users: Vec<UserSummary>,
    /// The `after` parameter for the next part, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// A user, with the state of their account.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserSummary {
    /// The original username.
    pub username: String,
    /// The current username.
    pub current_username: String,
    /// The subject identifier.
    pub sub: String,
    /// The original names of the user's groups.
    pub groups: Vec<String>,
    /// The current names of `groups`.
    pub current_groups: Vec<String>,
    /// Whether the user is disabled.
    pub disabled: bool,
    /// Whether the user has a sign-in method.
    pub set_up: bool,
    /// Whether the user has two-factor authentication, or signs in only with passkeys.
    pub two_factor: bool,
    /// The last recorded sign-in, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_sign_in: Option<u64>,
    /// The pending invitation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invitation: Option<InvitationSummary>,
    /// The profile fields.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

/// A user's latest invitation.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct InvitationSummary {
    /// `emailed`, `queued`, `unconfirmed`, `failed`, `link`, `expired` or `invalid`.
    pub status: String,
    /// When it was created, in Unix milliseconds.
    pub created_ms: u64,
    /// Why the email was not sent. It can be empty.
    pub problem: String,
}

/// One user's share of a bulk action.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BulkRequest {
    /// The original username.
    pub username: String,
    /// The subject identifier, which excludes a later user with the same name.
    pub sub: String,
    /// What to do.
    pub action: BulkAction,
}

/// What a bulk action does to a user.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum BulkAction {
    /// Invites the user, unless they are set up or were emailed a valid invitation.
    Invite {
        /// The `created_ms` of an invitation to send again even if it is valid.
        replaces: Option<u64>,
    },
    /// Changes the user.
    Edit(UserEdit),
}

/// Differences to apply to a user.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UserEdit {
    /// The profile fields to set.
    pub profile: Map<String, Value>,
    /// The former values of profile fields. The edit is refused if a field has neither its former nor its new value.
    pub before: Map<String, Value>,
    /// The groups to join.
    pub add_groups: BTreeSet<String>,
    /// The groups to leave.
    pub remove_groups: BTreeSet<String>,
    /// The new status.
    pub disabled: Option<bool>,
}

impl BulkAction {
    /// The action that the console and the CLI offer under this name. `invited_ms` identifies the user's invitation.
    pub fn from_name(name: &str, group: &str, invited_ms: Option<u64>) -> Option<BulkAction> {
        let (groups, none) = (BTreeSet::from([group.to_owned()]), UserEdit::default());
        Some(match name {
            "invite" => BulkAction::Invite { replaces: None },
            "resend" => BulkAction::Invite { replaces: invited_ms },
            "add-group" => BulkAction::Edit(UserEdit { add_groups: groups, ..none }),
            "remove-group" => BulkAction::Edit(UserEdit { remove_groups: groups, ..none }),
            "disable" | "enable" => BulkAction::Edit(UserEdit { disabled: Some(name == "disable"), ..none }),
            _ => return None,
        })
    }

    /// One line for each difference, under its column name.
    pub fn differences(&self) -> Vec<String> {
        let BulkAction::Edit(edit) = self else { return Vec::new() };
        let text = |value: Option<&Value>| match value {
            None | Some(Value::Null) => "–".to_owned(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        };
        let mut lines = Vec::new();
        for (field, new) in &edit.profile {
            let old = edit.before.get(field);
            let Value::Object(members) = new else {
                lines.push(format!("{field}: {} → {}", text(old), text(Some(new))));
                continue;
            };
            // An object is a merge patch, so the members that it omits keep their values.
            for (key, new) in members {
                let old = match old.and_then(|old| old.get(key)) {
                    // A single value is stored as a list.
                    Some(Value::Array(values)) if values.len() == 1 && !new.is_array() => values.first(),
                    old => old,
                };
                lines.push(format!("{field}.{key}: {} → {}", text(old), text(Some(new))));
            }
        }
        lines.extend(edit.add_groups.iter().map(|group| format!("groups: + {group}")));
        lines.extend(edit.remove_groups.iter().map(|group| format!("groups: − {group}")));
        lines.extend(edit.disabled.map(|disabled| format!("disabled: {disabled}")));
        lines
    }
}

/// The result of a [`BulkRequest`].
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct BulkResult {
    /// `changed`, `skipped`, `link`, `emailed`, `unconfirmed`, `failed`, or `deferred` for a temporary mail failure.
    pub outcome: String,
    /// The reason for the outcome. It can be empty.
    pub detail: String,
    /// The ID, arguments and field of `detail`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorReason>,
    /// The invitation link, if it cannot be emailed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub link: Option<Zeroizing<String>>,
}

impl BulkResult {
    /// A result without a link.
    pub fn new(outcome: &str, detail: &str) -> BulkResult {
        BulkResult { outcome: outcome.to_owned(), detail: detail.to_owned(), reason: None, link: None }
    }
}

/// Rows of a file to compare with the existing users.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateRows {
    /// The rows.
    pub rows: Vec<UpdateRow>,
}

/// What a file states about a user.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UpdateRow {
    /// A name with which the user can sign in.
    pub name: String,
    /// The subject identifier that the user must have.
    pub sub: Option<String>,
    /// The profile fields. `email_verified` has no effect.
    pub profile: Map<String, Value>,
    /// All groups of the user, if the file lists groups. Role groups may be omitted.
    pub groups: Option<BTreeSet<String>>,
    /// Whether to disable the user. A file never enables one.
    pub disabled: bool,
}

/// The result of comparing [`UpdateRows`].
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UpdatePlan {
    /// One result for each row, in order.
    pub rows: Vec<PlannedRow>,
}

/// How a row differs from its user.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PlannedRow {
    /// The original username, if the user exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The request that applies the differences, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<BulkRequest>,
    /// The groups that must be created first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub new_groups: Vec<String>,
    /// Why the row cannot be applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The ID, arguments and field of `error`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorReason>,
}

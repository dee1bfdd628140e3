//! Applies an administrator's decision that users who may be the same person are separate.

use serde_json::json;

use super::scim;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{ScimMark, Sub, UserConflict, View};

/// Ends the reports that a user may be the same person as another. It changes no access.
#[derive(Debug)]
pub struct SeparateUser {
    /// The user's key.
    pub user: String,
    /// The other user's key. `None` dismisses the current reports that no external system manages the user.
    pub other: Option<String>,
}

pub(super) fn subject_of(state: &View, user: &str) -> Result<Sub, Refusal> {
    Ok(state.user(user).ok_or_else(|| Refusal::not_found("user", user))?.sub)
}

pub(super) fn check_different(field: &'static str, user: &str, other: &str) -> Result<(), Invalid> {
    if user != other {
        return Ok(());
    }
    let message = Message::new("users_identical", "both names refer to {name:?}: name two different users", &[&user]);
    Err(Invalid::with_message(field, message))
}

impl Decision for SeparateUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "separate_user";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let mut details = AuditDetails::new();
        details.extend(self.other.as_ref().map(|other| ("name".to_owned(), json!(other))));
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let state = on.state;
        let sub = subject_of(state, &self.user)?;
        let mut marks = Vec::new();
        let mut changes = Vec::new();

        if let Some(other) = &self.other {
            check_different("other", &self.user, other)?;
            let twin = UserConflict::Twin(other.clone());
            if state.user_conflicts(&self.user).contains(&twin) {
                return Err(Invalid::with_message("other", twin.describe(state, &self.user)).into());
            }
            marks.push(ScimMark::separation_id(sub, subject_of(state, other)?));
        } else {
            // Sources repeat their deactivations, which must not raise the alarm again.
            let leavers = state.recorded_possible_leavers().filter(|leaver| leaver.sub == sub);
            marks.extend(leavers.map(|leaver| ScimMark::separation_id(sub, leaver.provisioned)));
            marks.push(ScimMark::unmanaged_id(sub));
            changes = scim::clear_leaver_marks(state, &self.user);
        }

        changes.extend(marks.into_iter().filter(|mark| !state.has_scim_mark(mark)).map(Change::scim_mark));
        Ok(((), changes))
    }
}

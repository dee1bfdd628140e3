//! The changes that end API tokens as a side effect of other requests.

use super::Change;
use crate::mutants::{self, Mutant};
use crate::state::{ApiToken, Capability, View, status};
use crate::time::Wall;

impl Change {
    /// Revokes a user's API tokens, and releases those that were transferred from the user to another owner.
    pub fn end_api_tokens_of(user: &str, state: &View, now: Wall) -> Vec<Change> {
        let change = |id: &str| {
            if state.token_versions(id).any(|token| token.owner.user == user) {
                return (!mutants::on(Mutant::ApiTokenOutlivesOwner)).then(|| Change::deny(status::API_TOKENS, id));
            }
            let mut token = state.merged_token(id)?;
            let position = token.former_owners.iter().position(|owner| owner.user == user)?;
            token.former_owners.remove(position);
            Change::edit(state, id, &token).ok()?
        };
        state.active_tokens(now).filter_map(|(id, _)| change(id)).collect()
    }

    /// Revokes all API tokens, including those that this node has not received. `None` if this build has no API tokens.
    pub fn end_all_api_tokens(state: &View) -> Option<Change> {
        state.supports(Capability::API_TOKENS).then(|| Change::Put(ApiToken::reset_cell(), status::denied()))
    }
}

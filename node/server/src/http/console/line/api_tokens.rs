//! Audit log entries about API tokens.

use symbolon_core::state::ApiToken;

use super::{Deed, Teller};
use crate::i18n::Words;

impl Teller<'_> {
    /// The sentences for an action on an API token, and for its refusal.
    pub(super) fn of_api_token(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let text = &self.text.api_token_events;
        let (collection, id) = deed.subject.split_once('/').unwrap_or(("", deed.subject));
        let stored = self.view.get::<ApiToken>(id).map(|token| token.name.as_str());
        let name = deed.details["name"].as_str().or(stored).unwrap_or(id);
        Some(match (deed.action, collection) {
            ("create_api_token", _) => [text.created(deed.subject), text.not_created(deed.subject)],
            ("changed", "api_token_statuses") if id == &*ApiToken::reset_cell().id => {
                [text.all_revoked(), text.all_revoked()]
            }
            ("revoke_api_token", _) | ("changed", "api_token_statuses") => {
                [text.revoked(name), text.not_changed(name)]
            }
            ("transfer_api_token", _) => {
                let owner = self.person(deed, deed.details["owner"].as_str().unwrap_or_default());
                [text.transferred(name, owner), text.not_changed(name)]
            }
            ("changed", "api_tokens") => [text.saved(name), text.not_changed(name)],
            ("use_api_token", _) if name.is_empty() => [text.unknown_rejected(), text.unknown_rejected()],
            ("use_api_token", _) => [text.rejected(name), text.rejected(name)],
            _ => return None,
        })
    }
}

//! Formats audit log entries about API tokens.

use symbolon_core::state::ApiToken;
use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    /// The sentences for an action on an API token, and for its refusal.
    pub(super) fn describe_api_token(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let text = &self.text.api_token_events;
        let (collection, id) = (event.collection, event.id);
        let stored = self.view.get::<ApiToken>(id).map(|token| token.name.as_str());
        let name = event.details["name"].as_str().or(stored).unwrap_or(id);
        Some(match (event.action, collection) {
            ("create_api_token", _) => [text.created(event.subject), text.not_created(event.subject)],
            ("changed", "api_token_statuses") if id == "all" => [text.all_revoked(), text.all_revoked()],
            ("revoke_api_token", _) | ("changed", "api_token_statuses") => {
                [text.revoked(name), text.not_changed(name)]
            }
            ("transfer_api_token", _) => {
                let owner = self.render_user(event, event.details["owner"].as_str().unwrap_or_default());
                [text.transferred(name, owner), text.not_changed(name)]
            }
            ("changed", "api_tokens") => [text.saved(name), text.not_changed(name)],
            ("use_api_token", _) if name.is_empty() => [text.unknown_rejected(), text.unknown_rejected()],
            ("use_api_token", _) => [text.rejected(name), text.rejected(name)],
            _ => return None,
        })
    }
}

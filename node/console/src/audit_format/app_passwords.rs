//! Formats audit log entries about app passwords.

use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    /// The sentences for an action on a user's app passwords, and for its refusal.
    pub(super) fn describe_app_password(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let text = &self.text.app_password_events;
        // An entry about a replicated change names the cell: the user, and then a password's ID or an app's.
        let (collection, user, rest) = (event.collection, event.id, event.second_id.unwrap_or_default());
        let who = || self.render_user(event, user);
        let app = |id: &str| self.render_entity(&format!("clients/{id}"));
        let named = event.details["name"].as_str().zip(event.details["app"].as_str());
        let done = match (event.action, collection, named) {
            ("create_app_password", _, Some((name, id))) => text.created_named(who(), name, app(id)),
            ("create_app_password", ..) | ("changed", "app_passwords", _) => text.created(who()),
            ("revoke_app_passwords", _, Some((name, id))) => text.revoked_named(name, who(), app(id)),
            ("removed", "app_passwords", _) => text.removed(who()),
            ("changed", "app_password_statuses", _) if !rest.is_empty() => text.revoked_at(app(rest), who()),
            ("revoke_app_passwords", ..) | ("changed", "app_password_statuses", _) => text.all_revoked(who()),
            _ => return None,
        };
        let is_creation = event.action == "create_app_password";
        Some([done, if is_creation { text.not_created(who()) } else { text.not_revoked(who()) }])
    }
}

//! Audit entries about renames, conflicts and offboardings, and about the changes that users make to their own profiles.

use symbolon_core::time::Wall;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::dates::time_element;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    pub(super) fn describe_names(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (text, detail) = (&self.text.name_audit, |key: &str| event.details[key].as_str().unwrap_or_default());
        let who = || self.render_user(event, event.subject);
        let not_changed = || self.text.refusals.person_changed(who());
        let (offboarding, scheduled) = (&self.text.offboarding, event.details["scheduled_ms"].as_u64().map(Wall));
        Some(match event.action {
            "rename_user" => [text.user_renamed(detail("former_name"), detail("name")), text.not_renamed(who())],
            "merge_users" => [text.users_merged(detail("name"), who()), not_changed()],
            "separate_user" if detail("name").is_empty() => [text.user_unmanaged(who()), not_changed()],
            "separate_user" => [text.users_separated(who(), detail("name")), not_changed()],
            "rename_group" => [
                text.group_renamed(detail("former_name"), detail("name")),
                text.not_renamed(self.render_item("groups", event)),
            ],
            "resolve_conflict" => {
                [self.text.conflicts.resolved(event.subject), self.text.conflicts.not_resolved(event.subject)]
            }
            "offboard_user" if scheduled.is_some() => [offboarding.audit_due(who()), not_changed()],
            "offboard_user" => [offboarding.audit_done(who()), not_changed()],
            "schedule_offboarding" => {
                let time = time_element(self.text, scheduled.unwrap_or_default());
                [offboarding.audit_scheduled(who(), time), not_changed()]
            }
            "cancel_offboarding" => [offboarding.audit_canceled(who()), not_changed()],
            "set_display_name" => [text.display_name_changed(who()), not_changed()],
            "request_email_change" => [text.email_requested(who(), detail("email")), not_changed()],
            "cancel_email_change" => [text.email_cancelled(who()), not_changed()],
            "confirm_email_change" => [text.email_confirmed(who()), not_changed()],
            _ => return None,
        })
    }
}

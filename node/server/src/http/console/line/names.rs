//! Audit entries about renames, conflicts and offboardings, and about the changes that users make to their own profiles.

use symbolon_core::time::Wall;

use super::{Deed, Teller};
use crate::http::account::shown_moment;
use crate::i18n::Words;

impl Teller<'_> {
    pub(super) fn of_names(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (text, detail) = (&self.text.name_audit, |key: &str| deed.details[key].as_str().unwrap_or_default());
        let who = || self.person(deed, deed.subject);
        let not_changed = || self.text.refusals.person_changed(who());
        let (offboarding, scheduled) = (&self.text.offboarding, deed.details["scheduled_ms"].as_u64().map(Wall));
        Some(match deed.action {
            "rename_user" => [text.user_renamed(detail("former_name"), detail("name")), text.not_renamed(who())],
            "rename_group" => [
                text.group_renamed(detail("former_name"), detail("name")),
                text.not_renamed(self.member("groups", deed)),
            ],
            "resolve_conflict" => {
                [self.text.conflicts.resolved(deed.subject), self.text.conflicts.not_resolved(deed.subject)]
            }
            "offboard_user" if scheduled.is_some() => [offboarding.audit_due(who()), not_changed()],
            "offboard_user" => [offboarding.audit_done(who()), not_changed()],
            "schedule_offboarding" => {
                let time = shown_moment(self.text, scheduled.unwrap_or_default());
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

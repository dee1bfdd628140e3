//! Audit entries about renames and conflicts, and about the changes that users make to their own profiles.

use super::{Deed, Teller};
use crate::i18n::Words;

impl Teller<'_> {
    pub(super) fn of_names(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (text, detail) = (&self.text.name_audit, |key: &str| deed.details[key].as_str().unwrap_or_default());
        let who = || self.person(deed, deed.subject);
        let not_changed = || self.text.refusals.person_changed(who());
        Some(match deed.action {
            "rename_user" => [text.user_renamed(detail("former_name"), detail("name")), text.not_renamed(who())],
            "rename_group" => [
                text.group_renamed(detail("former_name"), detail("name")),
                text.not_renamed(self.member("groups", deed)),
            ],
            "resolve_conflict" => {
                [self.text.conflicts.resolved(deed.subject), self.text.conflicts.not_resolved(deed.subject)]
            }
            "set_display_name" => [text.display_name_changed(who()), not_changed()],
            "request_email_change" => [text.email_requested(who(), detail("email")), not_changed()],
            "cancel_email_change" => [text.email_cancelled(who()), not_changed()],
            "confirm_email_change" => [text.email_confirmed(who()), not_changed()],
            _ => return None,
        })
    }
}

//! Formats audit log entries about imports.

use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    pub(super) fn describe_import(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        if event.action != "import" {
            return None;
        }
        let count = |key: &str| event.details[key].as_array().map_or(0, Vec::len).to_string();
        let text = &self.text.audit_changes;
        let source = &if event.subject == "csv" { text.csv_file() } else { SafeHtml::escape(event.subject) };
        let done = match ["users", "groups", "apps"].iter().any(|key| event.details[*key].is_array()) {
            true => self.text.actions.imported(source, count("users"), count("groups"), count("apps")),
            false => text.imported(source),
        };
        Some([done, self.text.refusals.imported(source)])
    }
}

//! Formats audit log entries about the requests of SCIM sources.

use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    /// The sentences for a source's request, and for its refusal.
    pub(super) fn describe_scim_source(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (text, name) = (&self.text.scim_source, event.details["name"].as_str().unwrap_or(event.subject));
        let done = match event.action {
            "scim_create" => text.created(name),
            "scim_update" => text.updated(name),
            "scim_delete" => text.deleted(name),
            "scim_link" if event.subject.is_empty() => text.separated(name),
            "scim_link" => text.linked(name, event.subject),
            "scim_merge" => text.merged(),
            "scim_withdraw" => text.withdrawn(),
            _ => return None,
        };
        Some([done, text.refused(name)])
    }
}

//! Audit log entries about SAML certificates.

use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};

impl AuditFormatter<'_> {
    /// The sentences for an action on a SAML certificate, and for its refusal.
    pub(super) fn describe_saml(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let text = &self.text.saml_events;
        let (collection, id) = (event.collection, event.id);
        let created = event.entry.strip_prefix("saml_certificates/").unwrap_or_default();
        let app = |id: &str| self.render_entity(&format!("clients/{id}"));
        Some(match (event.action, collection) {
            ("create_saml_certificate", _) => [text.created(created), text.not_created()],
            ("changed", "saml_certificates") => [text.stored(id), text.not_changed(id)],
            ("delete_saml_certificate", _) | ("removed", "saml_certificates") => {
                [text.deleted(id), text.not_changed(id)]
            }
            ("mark_saml_certificate", _) | ("changed", "saml_certificate_statuses") => {
                [text.compromised(id), text.not_changed(id)]
            }
            ("changed" | "removed", "app_certificates") => [text.app_changed(app(id)), text.app_not_changed(app(id))],
            ("set_app_certificate", _) => {
                let (app, id) = (app(event.subject), event.details["certificate"].as_str().unwrap_or_default());
                let done = match event.details["step"].as_str() {
                    Some("publish") => text.published(id, &app),
                    Some("activate") => text.activated(id, &app),
                    Some("unpublish") => text.unpublished(id, &app),
                    _ => text.app_changed(&app),
                };
                [done, text.app_not_changed(&app)]
            }
            _ => return None,
        })
    }
}

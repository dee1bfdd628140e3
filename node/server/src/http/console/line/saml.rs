//! Audit log entries about SAML certificates.

use super::{Deed, Teller};
use crate::i18n::Words;

impl Teller<'_> {
    /// The sentences for an action on a SAML certificate, and for its refusal.
    pub(super) fn of_saml(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let text = &self.text.saml_events;
        let (collection, id) = deed.subject.split_once('/').unwrap_or(("", deed.subject));
        let created = deed.entry.strip_prefix("saml_certificates/").unwrap_or_default();
        let app = |id: &str| self.thing(&format!("clients/{id}"));
        Some(match (deed.action, collection) {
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
                let (app, id) = (app(deed.subject), deed.details["certificate"].as_str().unwrap_or_default());
                let done = match deed.details["step"].as_str() {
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

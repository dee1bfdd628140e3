//! Alarms about the Kerberos keytab and SAML certificates.

use std::collections::BTreeMap;

use symbolon_core::state::{AppCertificates, SamlCertificate, View};
use symbolon_core::time::Wall;

use crate::app::App;

/// The alarm for a node that is configured for Kerberos sign-in, but cannot verify tickets.
pub(crate) fn kerberos_alarm(app: &App, view: &View) -> Option<(&'static str, String)> {
    view.directory().filter(|directory| !directory.kerberos_realm.is_empty())?;
    let detail = match &app.acceptor {
        Some(acceptor) if acceptor.has_keys() => return None,
        Some(_) => "the Kerberos keytab cannot be used: run `symbolon config check` on this node for details",
        None if cfg!(feature = "kerberos") => "Kerberos sign-in is enabled, but this node has no kerberos.keytab",
        None => {
            "Kerberos sign-in is enabled, but this binary does not support it: build one with `make packages \
             FEATURES=kerberos`, and set kerberos.keytab"
        }
    };
    Some(("kerberos_keytab", detail.to_owned()))
}

/// The alarms about certificates that apps sign with. Alarms are public, so they name no app.
pub(crate) fn saml_alarms(view: &View, now: Wall) -> Vec<(&'static str, String)> {
    let alarm = |(_, assigned): (&str, &AppCertificates)| {
        let Some(certificate) = view.get::<SamlCertificate>(&assigned.signing) else {
            return Some(("saml_certificate_missing", "a SAML app has no certificate: see `symbolon saml list`"));
        };
        if assigned.ids().any(|id| view.is_certificate_compromised(id)) {
            let detail = "a SAML app uses a compromised certificate: see `symbolon saml list`, and replace it";
            return Some(("saml_certificate_compromised", detail));
        }
        let detail = "a SAML app's certificate has expired or expires soon: see `symbolon saml list`, and replace it";
        certificate.expires_soon(now).then_some(("saml_certificate_expiring", detail))
    };
    let distinct: BTreeMap<_, _> = view.saml_apps().filter_map(alarm).collect();
    distinct.into_iter().map(|(name, detail)| (name, detail.to_owned())).collect()
}

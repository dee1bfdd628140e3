//! The operations of the SAML identity provider, and those that manage its certificates.

use serde_json::json;
use symbolon_api::saml::SamlCertificateInfo;

use super::derived::response;
use super::operation::AllowedCaller::Admin;
use super::operation::{FORM, Operation, delete, get, post, put};
use super::shape::{a, all};

const HTML: &str = "text/html";

pub(super) fn identity_provider() -> Vec<Operation> {
    let failing = |operation: Operation| operation.gives_as(400, HTML, json!("")).gives_as(503, HTML, json!(""));
    let signing_in = |operation: Operation| {
        failing(operation.gives_as(200, HTML, json!("")).says(&[303]).gives_as(403, HTML, json!("")))
    };
    let relay_state = ("RelayState", "A value that the app receives with the response.", json!(""));
    let request = ("SAMLRequest", "The AuthnRequest, compressed with DEFLATE and encoded in Base64.", json!(""));
    let form = json!({ "SAMLRequest": "", "RelayState?": "", "*": null });
    vec![
        get("/saml/{id}/metadata", "Returns the identity provider's metadata for an app.")
            .fails(&[400, 404, 503])
            .gives_as(200, "application/samlmetadata+xml", json!("")),
        get("/saml/{id}/certificate", "Returns the certificate that signs an app's responses, in PEM format.")
            .fails(&[400, 404, 503])
            .gives_as(200, "application/x-pem-file", json!("")),
        signing_in(
            get("/saml/{id}/sso", "Single sign-on service with the HTTP-Redirect binding.")
                .asks(&[request, relay_state.clone()]),
        ),
        failing(
            post("/saml/{id}/sso", "Single sign-on service with the HTTP-POST binding.")
                .takes(FORM, form, json!({ "SAMLRequest": "PHNhbWxwOkF1dGhuUmVxdWVzdC…" }))
                .says(&[303]),
        ),
        signing_in(get("/saml/{id}/login", "Starts an IdP-initiated sign-in.").asks(&[relay_state])),
        signing_in(get("/saml/{id}/continue", "Continues a sign-in. Only Symbolon redirects browsers to it.")),
    ]
}

pub(super) fn certificates() -> Vec<Operation> {
    let (list, of_app) = ("/api/admin/saml-certificates", "/api/admin/clients/{id}/certificates/{certificate}");
    let changes = [
        delete("/api/admin/saml-certificates/{id}", "Deletes a SAML certificate that no app uses."),
        put("/api/admin/saml-certificates/{id}/compromised", "Marks a SAML certificate as compromised, permanently."),
        put(of_app, "Adds a second certificate to a SAML app's metadata."),
        delete(of_app, "Removes the second certificate from a SAML app's metadata."),
        post(&format!("{of_app}/activate"), "Signs a SAML app's responses with this certificate."),
    ];
    let mut operations = vec![
        get(list, "Lists the SAML certificates, with the apps that use them.")
            .by(Admin)
            .paged("certificates", response::<SamlCertificateInfo>()),
        post(list, "Creates a SAML certificate. New apps use it, and existing apps keep theirs.")
            .by(Admin)
            .waits()
            .gives(201, all(&[response::<SamlCertificateInfo>(), a("Receipt")])),
    ];
    operations.extend(changes.map(|operation| operation.by(Admin).fails(&[404]).done()));
    operations
}

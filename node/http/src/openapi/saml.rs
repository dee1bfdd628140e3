//! Describes the SAML identity provider's endpoints for the OpenAPI document.

use serde_json::json;

use crate::api_schema::operation::{FORM, Operation, get, post};

const HTML: &str = "text/html";

pub(super) fn saml_operations() -> Vec<Operation> {
    let failing =
        |operation: Operation| operation.responds_as(400, HTML, json!("")).responds_as(503, HTML, json!(""));
    let signing_in = |operation: Operation| {
        failing(operation.responds_as(200, HTML, json!("")).responds_empty(&[303]).responds_as(403, HTML, json!("")))
    };
    let relay_state = ("RelayState?", "A value that the app receives with the response.", json!(""));
    let request = ("SAMLRequest", "The AuthnRequest, compressed with DEFLATE and encoded in Base64.", json!(""));
    let form = json!({ "SAMLRequest": "", "RelayState?": "", "*": null });
    vec![
        get("/saml/{id}/metadata", "Returns the identity provider's metadata for an app.")
            .errors(&[400, 404, 503])
            .responds_as(200, "application/samlmetadata+xml", json!("")),
        get("/saml/{id}/certificate", "Returns the certificate that signs an app's responses, in PEM format.")
            .errors(&[400, 404, 503])
            .responds_as(200, "application/x-pem-file", json!("")),
        signing_in(
            get("/saml/{id}/sso", "Single sign-on service with the HTTP-Redirect binding.")
                .query_parameters(&[request, relay_state.clone()]),
        ),
        failing(
            post("/saml/{id}/sso", "Single sign-on service with the HTTP-POST binding.")
                .request_body(FORM, form, json!({ "SAMLRequest": "PHNhbWxwOkF1dGhuUmVxdWVzdC…" }))
                .responds_empty(&[303]),
        ),
        signing_in(get("/saml/{id}/login", "Starts an IdP-initiated sign-in.").query_parameters(&[relay_state])),
        signing_in(get("/saml/{id}/continue", "Continues a sign-in. Only Symbolon redirects browsers to it.")),
    ]
}

//! Describes the operations in the OpenAPI document that exist only below the URL of a Keycloak realm.

use serde_json::json;

use crate::api_schema::operation::{FORM, Operation, get, post};

pub(super) fn realm_operations() -> Vec<Operation> {
    let path = |name: &str| format!("/realms/{{realm}}/protocol/openid-connect/{name}");
    let info = json!({ "realm": "", "token-service": "", "account-service": "", "tokens-not-before": 0 });
    let form = json!({ "refresh_token?": "", "*": null });
    let operations = [
        get("/realms/{realm}", "Returns the realm's name and service URLs.").example_response(200, info),
        get("/realms/{realm}/.well-known/openid-configuration", "Returns the realm's discovery document.")
            .example_response(200, json!({ "issuer": "", "*": null })),
        get("/realms/{realm}/account", "Redirects to the account page.").responds_empty(&[303]),
        get(&path("auth"), "Redirects to the authorization endpoint.").responds_empty(&[303]),
        post(&path("auth"), "Redirects a form to the authorization endpoint.").responds_empty(&[307]),
        get(&path("logout"), "Redirects to the sign-out page.").responds_empty(&[303]),
        post(&path("logout"), "Ends the session of a refresh token, or redirects a form to the sign-out page.")
            .request_body(FORM, form, json!({ "refresh_token": "…" }))
            .responds_empty(&[204, 307])
            .example_response(400, json!({ "error": "", "error_description": "" }))
            .example_response(401, json!({ "error": "", "error_description": "" })),
        get(&path("3p-cookies/step1.html"), "Reports to keycloak-js that third-party cookies are unavailable.")
            .responds_as(200, "text/html", json!("")),
        get(&path("login-status-iframe.html"), "Answers the session checks of older versions of keycloak-js.")
            .responds_as(200, "text/html", json!("")),
    ];
    operations.map(|operation| operation.errors(&[404, 503])).into()
}

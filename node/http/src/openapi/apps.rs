//! Describes the operations for apps and resource servers. Each of their routes needs an entry here.

use serde_json::{Value, json};
use symbolon_core::oauth::grants;

use crate::api_schema::operation::AllowedCaller::{Client, Token, TokenOrAnonymous};
use crate::api_schema::operation::{FORM, Operation, delete, get, post, put};
use crate::api_schema::shape::{all_of, nullable, one_of, schema_ref};

const HTML: &str = "text/html";

/// The operations for apps that sign users in, and for clients that request tokens.
pub(super) fn app_operations() -> Vec<Operation> {
    let post_summary = "Accepts the same parameters as GET, in a form-encoded body.";
    let pushed = json!({ "request_uri": "urn:ietf:params:oauth:request_uri:…", "expires_in": 60 });
    vec![
        get(
            "/authorize",
            "Authorization endpoint. Signs the user in, then redirects to the app's redirect URI with an \
             authorization code.",
        )
        .query_parameters(&authorize_params())
        .responds_as(200, HTML, json!(""))
        .responds_empty(&[303])
        .responds_as(400, HTML, json!(""))
        .responds_as(503, HTML, json!("")),
        post("/authorize", post_summary)
            .request_body(FORM, json!({ "*": null }), authorize_example())
            .responds_empty(&[303])
            .responds_as(400, HTML, json!("")),
        post("/par", "Accepts a pushed authorization request (RFC 9126).")
            .oauth_errors()
            .auth(Client)
            .form_body(with_client_auth(json!({ "*": null })), authorize_example())
            .example_response(201, pushed),
        post("/token", "Token endpoint. Exchanges an authorization grant for tokens.")
            .oauth_errors()
            .auth(Client)
            .form_body(with_client_auth(token_request()), json!({ "grant_type": "client_credentials" }))
            .example_response(200, schema_ref("Token")),
        post(
            "/device_authorization",
            "Starts the device authorization flow, and returns a code for the user to enter in a browser (RFC 8628).",
        )
        .oauth_errors()
        .auth(Client)
        .form_body(with_client_auth(json!({ "scope?": "", "*": null })), json!({ "scope": "openid" }))
        .errors(&[429])
        .example_response(200, device_response()),
        post("/revoke", "Revokes a token (RFC 7009).")
            .oauth_errors()
            .auth(Client)
            .form_body(with_client_auth(json!({ "token": "", "token_type_hint?": "" })), json!({ "token": "eyJ…" }))
            .responds_empty(&[200]),
        describe_userinfo(get("/userinfo", "Returns claims about the signed-in user.")),
        describe_userinfo(post(
            "/userinfo",
            "Returns claims about the signed-in user. The access token may also be sent in a form-encoded body.",
        )),
        get("/ui/sign-out", "Signs the user out at an app's request (OpenID Connect RP-Initiated Logout).")
            .query_parameters(&[
                ("id_token_hint?", "An ID token previously issued for the user.", json!("")),
                ("client_id?", "The app's client ID.", json!("")),
                ("post_logout_redirect_uri?", "URI to redirect to after sign-out.", json!("")),
                ("state?", "Opaque value that is returned in the redirect.", json!("")),
            ])
            .responds_as(200, HTML, json!(""))
            .responds_empty(&[303])
            .responds_as(503, HTML, json!("")),
        post("/ui/sign-out", "Accepts the same parameters as GET, in a form-encoded body.")
            .request_body(FORM, json!({ "*": null }), json!({ "id_token_hint": "eyJ…" }))
            .errors(&[400, 408, 413])
            .responds_as(200, HTML, json!(""))
            .responds_empty(&[303])
            .responds_as(503, HTML, json!("")),
        get("/.well-known/openid-configuration", "Returns the OpenID Connect discovery document.")
            .example_response(200, metadata_shape()),
        get("/.well-known/oauth-authorization-server", "Returns the OAuth authorization server metadata (RFC 8414).")
            .example_response(200, metadata_shape()),
    ]
}

/// The operations for programs without a browser, and for apps that register themselves.
pub(super) fn registration_operations() -> Vec<Operation> {
    let record = || all_of(&[schema_ref("Client"), registration_fields()]);
    let manage = |operation: Operation| operation.oauth_errors().auth(Token);
    let id = "/register/{id}";
    vec![
        post(
            "/register",
            "Registers a client (RFC 7591). The `clients.registration` option determines whether a token is \
             required. While an MCP server is registered, a request without a token can instead get a public client \
             that is valid only for MCP servers, and has no registration access token.",
        )
        .oauth_errors()
        .auth(TokenOrAnonymous)
        .json_body(client_metadata(), json!({ "redirect_uris": ["https://app.example.org/back"] }))
        .errors(&[429])
        .example_response(201, all_of(&[schema_ref("Client"), new_registration_fields()])),
        manage(get(id, "Returns a client registration. Requires its registration access token (RFC 7592)."))
            .example_response(200, record()),
        manage(put(id, "Replaces a client registration."))
            .json_body(
                client_metadata(),
                json!({ "client_id": "…", "redirect_uris": ["https://app.example.org/back"] }),
            )
            .example_response(200, record()),
        manage(delete(id, "Deletes a client registration.")).responds_empty(&[204]),
        post("/api/login", "Issues tokens for a username and password, if `tokens.password_login` is set.")
            .json_body(login_request(), json!({ "username": "ada", "password": "…" }))
            .errors(&[401, 403, 404, 429, 503])
            .example_response(200, json!({ "username": "ada", "token": "", "refresh": "" })),
        post("/api/refresh", "Exchanges a refresh token from /api/login for new tokens.")
            .json_body(json!({ "refresh": "" }), json!({ "refresh": "…" }))
            .errors(&[401, 404, 503])
            .example_response(200, json!({ "token": "", "refresh": "" })),
    ]
}

/// The operations for resource servers, which receive tokens and must validate them.
pub(super) fn resource_server_operations() -> Vec<Operation> {
    let local = "Omits the keys of other nodes.";
    let keys = |path, summary| {
        get(path, summary).oauth_errors().errors(&[503]).responds_as(
            200,
            "application/jwk-set+json",
            schema_ref("KeySet"),
        )
    };
    vec![
        keys(
            "/jwks",
            "Returns the public keys for verifying tokens. Cache-Control specifies how long they may be cached.",
        ),
        keys("/.well-known/jwks.json", "Returns the same keys as /jwks."),
        get("/api/pkeys", "Returns the same keys as /jwks, with the time after which they should be fetched again.")
            .oauth_errors()
            .query_parameters(&[("local?", local, json!(false))])
            .errors(&[503])
            .example_response(400, schema_ref("Error"))
            .example_response(200, all_of(&[schema_ref("KeySet"), json!({ "exp": "2026-12-17T21:00:00Z" })])),
        post("/introspect", "Returns whether a token is active, and its metadata (RFC 7662).")
            .oauth_errors()
            .auth(Client)
            .form_body(with_client_auth(json!({ "token": "", "token_type_hint?": "" })), json!({ "token": "eyJ…" }))
            .example_response(200, schema_ref("Introspection")),
    ]
}

fn describe_userinfo(operation: Operation) -> Operation {
    let claims = json!({ "sub": "", "*": null });
    let signed = operation.oauth_errors().auth(Token).responds_as(200, "application/jwt", json!(""));
    signed.example_response(200, claims).responds_empty(&[401, 403])
}

/// The parameters of an authorization request.
fn authorize_params() -> Vec<(&'static str, &'static str, Value)> {
    let text = || json!("");
    vec![
        ("client_id", "The app's client ID.", text()),
        ("response_type?", "The response type: `code`.", text()),
        ("redirect_uri?", "One of the app's registered redirect URIs.", text()),
        ("scope?", "Space-separated scopes, such as `openid profile email`.", text()),
        ("state?", "Opaque value that is returned with the authorization code.", text()),
        ("nonce?", "Value that is included in the ID token.", text()),
        ("code_challenge?", "PKCE code challenge, derived from the code verifier (RFC 7636).", text()),
        ("code_challenge_method?", "PKCE code challenge method: `S256`.", text()),
        ("response_mode?", "How the authorization response is delivered: `query` or `form_post`.", text()),
        ("prompt?", "How the user is prompted: `none`, `login`, `consent` or `select_account`.", text()),
        ("max_age?", "Maximum time since the last sign-in, in seconds, before the user must sign in again.", text()),
        ("login_hint?", "The username that the app expects the user to sign in with.", text()),
        ("claims?", "Individual claims to request, as JSON.", text()),
        ("request?", "The request parameters as a signed JWT (request object).", text()),
        ("request_uri?", "The URI of a pushed authorization request.", text()),
    ]
}

fn authorize_example() -> Value {
    json!({
        "client_id": "…",
        "response_type": "code",
        "redirect_uri": "https://app.example.org/back",
        "scope": "openid",
        "code_challenge": "…",
        "code_challenge_method": "S256",
    })
}

/// A form, and the parameters with which a client may authenticate.
fn with_client_auth(form: Value) -> Value {
    let proof =
        json!({ "client_id?": "", "client_secret?": "", "client_assertion?": "", "client_assertion_type?": "" });
    all_of(&[form, proof])
}

fn token_request() -> Value {
    json!({
        "grant_type": one_of(grants::ALL.iter().map(|grant| grant.name)),
        "scope?": "",
        "code?": "",
        "redirect_uri?": "",
        "code_verifier?": "",
        "refresh_token?": "",
        "resource?": "",
        "*": null,
    })
}

fn device_response() -> Value {
    json!({ "device_code": "", "user_code": "", "verification_uri": "", "expires_in": 600, "interval": 5 })
}

fn metadata_shape() -> Value {
    json!({ "issuer": "", "authorization_endpoint": "", "token_endpoint": "", "jwks_uri": "", "*": null })
}

fn client_metadata() -> Value {
    json!({ "redirect_uris": [""], "client_name?": nullable(&json!("")), "token_endpoint_auth_method?": null, "*": null })
}

fn registration_fields() -> Value {
    json!({
        "registration_access_token": "",
        "registration_client_uri": "",
        "client_secret?": "",
        "client_secret_expires_at?": 0,
        "response_types": ["code"],
    })
}

/// Like [`registration_fields`]. The registration of an MCP client is not stored, so it cannot be managed.
fn new_registration_fields() -> Value {
    json!({
        "registration_access_token?": "",
        "registration_client_uri?": "",
        "client_secret?": "",
        "client_secret_expires_at?": 0,
        "response_types": ["code"],
    })
}

fn login_request() -> Value {
    json!({ "username": "", "password": "", "required_claims?": [{ "*": "" }], "filter_claims?": [""] })
}

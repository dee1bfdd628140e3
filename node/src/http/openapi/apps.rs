//! The operations for apps and resource servers. Each of their routes has its line here.

use serde_json::{Value, json};
use symbolon_core::oauth::grants;

use super::operation::AllowedCaller::{Client, Token, TokenOrAnybody};
use super::operation::{FORM, Operation, delete, get, post, put};
use super::shape::{a, all, maybe, one_of};

const HTML: &str = "text/html";

/// The operations for apps that sign people in, and for clients that request tokens.
pub(super) fn apps() -> Vec<Operation> {
    let sent = "Takes the same request as a form.";
    let pushed = json!({ "request_uri": "urn:ietf:params:oauth:request_uri:…", "expires_in": 60 });
    vec![
        get(
            "/authorize",
            "Where an app sends people to sign in. They come back to its redirect address with a code.",
        )
        .asks(&wishes())
        .gives_as(200, HTML, json!(""))
        .says(&[303])
        .gives_as(400, HTML, json!(""))
        .gives_as(503, HTML, json!("")),
        post("/authorize", sent).takes(FORM, json!({ "*": null }), wish()).says(&[303]).gives_as(
            400,
            HTML,
            json!(""),
        ),
        post("/par", "Takes the parameters of an authorization request in advance (RFC 9126).")
            .of_oauth()
            .by(Client)
            .form(with_client(json!({ "*": null })), wish())
            .gives(201, pushed),
        post("/token", "Issues tokens for a grant.")
            .of_oauth()
            .by(Client)
            .form(with_client(grant()), json!({ "grant_type": "client_credentials" }))
            .gives(200, a("Token")),
        post("/device_authorization", "Gives a device a code that a person types elsewhere (RFC 8628).")
            .of_oauth()
            .by(Client)
            .form(with_client(json!({ "scope?": "", "*": null })), json!({ "scope": "openid" }))
            .fails(&[429])
            .gives(200, device()),
        post("/revoke", "Takes a token back (RFC 7009).")
            .of_oauth()
            .by(Client)
            .form(with_client(json!({ "token": "", "token_type_hint?": "" })), json!({ "token": "eyJ…" }))
            .says(&[200]),
        userinfo(get("/userinfo", "Tells an app who signed in.")),
        userinfo(post("/userinfo", "Tells an app who signed in. The access token may also come as a form.")),
        get("/ui/sign-out", "Where an app sends people to sign out (OpenID Connect RP-Initiated Logout).")
            .asks(&[
                ("id_token_hint?", "An ID token of the person.", json!("")),
                ("client_id?", "The app.", json!("")),
                ("post_logout_redirect_uri?", "Where they go afterwards.", json!("")),
                ("state?", "Comes back with them.", json!("")),
            ])
            .gives_as(200, HTML, json!(""))
            .says(&[303])
            .gives_as(503, HTML, json!("")),
        post("/ui/sign-out", "Takes the same request as a form.")
            .takes(FORM, json!({ "*": null }), json!({ "id_token_hint": "eyJ…" }))
            .fails(&[400, 408, 413])
            .gives_as(200, HTML, json!(""))
            .says(&[303])
            .gives_as(503, HTML, json!("")),
        get("/.well-known/openid-configuration", "All that an OpenID Connect library has to know.")
            .gives(200, metadata()),
        get("/.well-known/oauth-authorization-server", "All that an OAuth library has to know (RFC 8414).")
            .gives(200, metadata()),
    ]
}

/// The operations for programs without a browser, and for apps that register themselves.
pub(super) fn registration() -> Vec<Operation> {
    let record = || all(&[a("Client"), registered()]);
    let manage = |operation: Operation| operation.of_oauth().by(Token);
    let id = "/register/{id}";
    vec![
        post("/register", "Registers an app (RFC 7591). Whether this needs a token is the operator's choice.")
            .of_oauth()
            .by(TokenOrAnybody)
            .json(document(), json!({ "redirect_uris": ["https://app.example.org/back"] }))
            .fails(&[429])
            .gives(201, record()),
        manage(get(id, "Shows a registration, for the token that came with it (RFC 7592).")).gives(200, record()),
        manage(put(id, "Puts another registration in its place."))
            .json(document(), json!({ "client_id": "…", "redirect_uris": ["https://app.example.org/back"] }))
            .gives(200, record()),
        manage(delete(id, "Ends a registration.")).says(&[204]),
        post("/api/login", "Gives tokens for a password, if the operator turned this on.")
            .json(password(), json!({ "username": "ada", "password": "…" }))
            .fails(&[401, 403, 404, 429, 503])
            .gives(200, json!({ "username": "ada", "token": "", "refresh": "" })),
        post("/api/refresh", "Gives new tokens for those of /api/login.")
            .json(json!({ "refresh": "" }), json!({ "refresh": "…" }))
            .fails(&[401, 404, 503])
            .gives(200, json!({ "token": "", "refresh": "" })),
    ]
}

/// The operations for resource servers, which receive tokens and must validate them.
pub(super) fn resource_servers() -> Vec<Operation> {
    let local = "Leaves out the keys of other nodes.";
    let keys = |path, about| {
        get(path, about).of_oauth().fails(&[503]).gives_as(200, "application/jwk-set+json", a("KeySet"))
    };
    vec![
        keys("/jwks", "The keys with which tokens are verified. Cache-Control tells how long they may be kept."),
        keys("/.well-known/jwks.json", "The keys of /jwks."),
        get("/api/pkeys", "The keys of /jwks, with the time after which they should be fetched again.")
            .of_oauth()
            .asks(&[("local?", local, json!(false))])
            .fails(&[503])
            .gives(400, a("Error"))
            .gives(200, all(&[a("KeySet"), json!({ "exp": "2026-12-17T21:00:00Z" })])),
        post("/introspect", "Tells whether a token is good now, and for what (RFC 7662).")
            .of_oauth()
            .by(Client)
            .form(with_client(json!({ "token": "", "token_type_hint?": "" })), json!({ "token": "eyJ…" }))
            .gives(200, a("Introspection")),
    ]
}

fn userinfo(operation: Operation) -> Operation {
    let claims = json!({ "sub": "", "*": null });
    let signed = operation.of_oauth().by(Token).gives_as(200, "application/jwt", json!(""));
    signed.gives(200, claims).says(&[401, 403])
}

/// The parameters of an authorization request.
fn wishes() -> Vec<(&'static str, &'static str, Value)> {
    let text = || json!("");
    vec![
        ("client_id", "The app.", text()),
        ("response_type?", "What the app gets: `code`.", text()),
        ("redirect_uri?", "Where people come back: one of those that the app registered.", text()),
        ("scope?", "What the app asks for, with spaces between: `openid profile email`.", text()),
        ("state?", "Comes back with the code.", text()),
        ("nonce?", "Comes back in the ID token.", text()),
        ("code_challenge?", "The hash of a secret that the app shows with the code (RFC 7636).", text()),
        ("code_challenge_method?", "How it was hashed: `S256`.", text()),
        ("response_mode?", "How the code comes back: `query` or `form_post`.", text()),
        ("prompt?", "`none`, `login`, `consent` or `select_account`.", text()),
        ("max_age?", "Seconds since the last sign-in after which people sign in again.", text()),
        ("login_hint?", "The user name, if the app knows it.", text()),
        ("claims?", "Single claims that the app asks for, as JSON.", text()),
        ("request?", "All of this as a signed object.", text()),
        ("request_uri?", "The name of a request that was pushed.", text()),
    ]
}

fn wish() -> Value {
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
fn with_client(form: Value) -> Value {
    let proof =
        json!({ "client_id?": "", "client_secret?": "", "client_assertion?": "", "client_assertion_type?": "" });
    all(&[form, proof])
}

fn grant() -> Value {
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

fn device() -> Value {
    json!({ "device_code": "", "user_code": "", "verification_uri": "", "expires_in": 600, "interval": 5 })
}

fn metadata() -> Value {
    json!({ "issuer": "", "authorization_endpoint": "", "token_endpoint": "", "jwks_uri": "", "*": null })
}

fn document() -> Value {
    json!({ "redirect_uris": [""], "client_name?": maybe(&json!("")), "token_endpoint_auth_method?": null, "*": null })
}

fn registered() -> Value {
    json!({
        "registration_access_token": "",
        "registration_client_uri": "",
        "client_secret?": "",
        "client_secret_expires_at?": 0,
        "response_types": ["code"],
    })
}

fn password() -> Value {
    json!({ "username": "", "password": "", "required_claims?": [{ "*": "" }], "filter_claims?": [""] })
}

//! Tests of clients, their URLs, and the rules that decide who may use them.

use serde_json::{Value, json};
use symbolon_api::import::ImportedApp;

use super::{has_note, import_realm, mapper, with_fields};
use crate::ParsedExport;

fn convert_client(fields: &Value, settings: &Value) -> ParsedExport {
    let client = with_fields(json!({ "clientId": "wiki", "secret": "wiki-secret-0123456789" }), fields);
    import_realm(&with_fields(json!({ "clients": [client] }), settings))
}

fn imported_app(fields: &Value, settings: &Value) -> ImportedApp {
    convert_client(fields, settings).records.apps.remove(0)
}

#[test]
fn a_plain_client_gets_keycloaks_defaults() {
    let source = convert_client(
        &json!({ "redirectUris": ["https://wiki.example/*"] }),
        &json!({ "accessTokenLifespan": 300 }),
    );
    let expected = json!({
        "client_name": "wiki",
        "keycloak_realm": "demo",
        "token_endpoint_auth_method": "client_secret_basic",
        "grant_types": ["authorization_code", "refresh_token"],
        "redirect_uris": ["https://wiki.example/*"],
        "post_logout_redirect_uris": ["https://wiki.example/*"],
        "pkce_optional": true,
        "id_token_signed_response_alg": "RS256",
        "mapped_claims_only": true,
        "claim_mappings": source.records.apps[0].profile["claim_mappings"],
        "access_token_ttl_s": 300,
        "audience": [],
        "scope": "address email microprofile-jwt offline_access openid organization phone profile",
        "keycloak_default_scopes": ["email", "profile", "roles", "web-origins"],
        "keycloak_scope_roles": { "offline_access": ["offline_access"] },
    });
    let app = &source.records.apps[0];
    assert_eq!(json!(app.profile), expected);
    assert!(app.everyone && !app.second_factor && !has_note(&source, "client wiki"));
}

#[test]
fn client_settings_become_profile_fields() {
    let attribute = |name: &str, value: &str| json!({ "attributes": { name: value } });
    let audience = mapper("audience", "", &json!({ "included.client.audience": "api" }));
    let logout = with_fields(attribute("backchannel.logout.url", "/out"), &json!({ "rootUrl": "http://wiki:80/" }));
    let cases = [
        (
            json!({ "standardFlowEnabled": false, "serviceAccountsEnabled": true }),
            "grant_types",
            json!(["client_credentials"]),
        ),
        (json!({ "bearerOnly": true }), "grant_types", json!([])),
        (json!({ "enabled": false, "serviceAccountsEnabled": true }), "grant_types", json!([])),
        (attribute("use.refresh.tokens", "false"), "grant_types", json!(["authorization_code"])),
        (attribute("pkce.code.challenge.method", "S256"), "pkce_optional", Value::Null),
        (json!({ "publicClient": true }), "pkce_optional", Value::Null),
        (attribute("id.token.signed.response.alg", "ES256"), "id_token_signed_response_alg", json!("ES256")),
        (attribute("id.token.signed.response.alg", "HS256"), "id_token_signed_response_alg", json!("RS256")),
        (attribute("access.token.lifespan", "999999"), "access_token_ttl_s", json!(86400)),
        (attribute("dpop.bound.access.tokens", "true"), "dpop_bound_access_tokens", json!(true)),
        (logout, "backchannel_logout_uri", json!("http://wiki:80/out")),
        (json!({ "baseUrl": "http://wiki.example" }), "client_uri", Value::Null),
        (json!({ "consentRequired": true }), "consent_required", json!(true)),
        (json!({ "protocolMappers": [audience] }), "audience", json!(["api"])),
    ];
    for (fields, field, expected) in cases {
        assert_eq!(json!(imported_app(&fields, &json!({})).profile)[field], expected, "{fields}");
    }
}

#[test]
fn only_a_secret_that_keycloak_would_accept_is_imported() {
    let keys = json!({ "use.jwks.url": "true", "jwks.url": "https://wiki.example/keys" });
    let cases = [
        (json!({}), "client_secret_basic", true),
        (json!({ "clientAuthenticatorType": "client-secret-jwt" }), "client_secret_jwt", true),
        (json!({ "secret": "**********" }), "client_secret_basic", false),
        (json!({ "secret": "${vault.wiki}" }), "client_secret_basic", false),
        (json!({ "enabled": false }), "client_secret_basic", false),
        (json!({ "publicClient": true }), "none", false),
        (json!({ "clientAuthenticatorType": "client-jwt", "attributes": keys }), "private_key_jwt", false),
        (json!({ "clientAuthenticatorType": "client-jwt" }), "client_secret_basic", false),
        (json!({ "clientAuthenticatorType": "client-x509" }), "client_secret_basic", false),
    ];
    for (fields, method, has_secret) in cases {
        let app = imported_app(&fields, &json!({}));
        assert_eq!((&app.profile["token_endpoint_auth_method"], app.secret.is_some()), (&json!(method), has_secret));
    }
}

#[test]
fn redirect_uris_are_never_widened_and_every_loss_is_reported() {
    let cases = [
        ("/cb", Some("https://wiki.example/cb"), false),
        ("/*", Some("https://wiki.example/*"), false),
        ("com.example.app:/cb", Some("com.example.app:/cb"), false),
        ("https://wiki.example*", Some("https://wiki.example/*"), true),
        ("https://wiki.example/cb*", Some("https://wiki.example/cb/*"), true),
        ("*", None, true),
        ("https://*", None, true),
        ("https://*.example/cb", None, true),
        ("http://localhost:*", Some("http://localhost/*"), false),
        ("http://wiki.example:*", None, true),
        ("app://*", None, true),
        ("https://wiki.example/?a=*", None, true),
        ("https://wiki.example/#/cb", None, true),
        ("https://user@wiki.example/*", None, true),
        ("wiki.example:8080/cb", None, true),
        ("javascript:alert", None, true),
    ];
    for (entry, uri, is_reported) in cases {
        let attributes = json!({ "pkce.code.challenge.method": "S256" });
        let fields = json!({ "rootUrl": "https://wiki.example", "redirectUris": [entry], "attributes": attributes });
        let source = convert_client(&fields, &json!({}));
        assert_eq!(source.records.apps[0].profile["redirect_uris"], json!(uri.as_slice()), "{entry}");
        assert_eq!(has_note(&source, "client wiki"), is_reported, "{entry}");
    }
    for (list, uris) in
        [("-", json!([])), ("+##https://b.example/", json!(["https://a.example/", "https://b.example/"]))]
    {
        let fields =
            json!({ "redirectUris": ["https://a.example/"], "attributes": { "post.logout.redirect.uris": list } });
        assert_eq!(imported_app(&fields, &json!({})).profile["post_logout_redirect_uris"], uris);
    }
}

#[test]
fn only_clients_that_keycloak_did_not_check_can_introspect_all_tokens() {
    let exempt = json!({ "attributes": { "allow.token.introspection.without.audience.check": "true" } });
    let cases = [
        ("26.6.1", json!({}), true),
        ("9.0.3", json!({ "bearerOnly": true }), true),
        ("18.0.0.redhat-00001", json!({}), true),
        ("26.6.2", json!({}), false),
        ("999.0.0-SNAPSHOT", json!({}), false),
        ("unknown", json!({}), false),
        ("26.7.3", exempt, true),
        ("24.0.5", json!({ "publicClient": true }), false),
        ("24.0.5", json!({ "enabled": false }), false),
    ];
    for (version, fields, expected) in cases {
        let app = imported_app(&fields, &json!({ "keycloakVersion": version }));
        assert_eq!(app.profile.contains_key("introspects_all"), expected, "{version} {fields}");
    }
}

#[test]
fn a_public_client_without_https_is_reported() {
    for (uri, is_reported) in [("https://a.example/*", false), ("http://a.example/*", true), ("app:/cb", true)] {
        let attributes = json!({ "pkce.code.challenge.method": "S256" });
        let fields = json!({ "publicClient": true, "redirectUris": [uri], "attributes": attributes });
        assert_eq!(has_note(&convert_client(&fields, &json!({})), "client wiki"), is_reported, "{uri}");
    }
}

#[test]
fn an_app_whose_rule_is_lost_admits_no_user() {
    let policy = |kind: &str, code: &str| json!({ "authorizationSettings": { "policies": [{ "type": kind, "config": { "code": code } }] } });
    assert!(imported_app(&policy("js", "// generated\n$evaluation.grant();\n"), &json!({})).everyone);
    let cases = [
        (json!({ "enabled": false }), json!({})),
        (json!({}), json!({ "enabled": false })),
        (json!({ "authenticationFlowBindingOverrides": { "browser": "1" } }), json!({})),
        (policy("role", ""), json!({})),
        (policy("js", "if (ok)\n$evaluation.grant();"), json!({})),
        (json!({ "protocolMappers": [{ "protocolMapper": "oidc-sha256-pairwise-sub-mapper" }] }), json!({})),
        (json!({}), json!({ "browserFlow": "missing" })),
    ];
    for (fields, settings) in cases {
        let source = convert_client(&fields, &settings);
        let app = &source.records.apps[0];
        assert!(!app.everyone && app.groups.is_empty() && has_note(&source, "client wiki"), "{fields} {settings}");
    }
    assert!(imported_app(&json!({ "authenticationFlowBindingOverrides": { "browser": "" } }), &json!({})).everyone);
}

#[test]
fn the_browser_flow_decides_access_and_the_second_factor() {
    let step = |name: &str, requirement: &str| json!({ "authenticator": name, "requirement": requirement });
    let (otp, if_enrolled) = (step("auth-otp-form", "REQUIRED"), step("conditional-user-configured", "REQUIRED"));
    let cases = [
        ("CONDITIONAL", json!([if_enrolled, otp]), (true, false)),
        ("REQUIRED", json!([if_enrolled, otp]), (true, true)),
        ("CONDITIONAL", json!([step("conditional-user-role", "REQUIRED"), otp]), (true, true)),
        ("REQUIRED", json!([step("webauthn-authenticator", "ALTERNATIVE")]), (true, true)),
        ("REQUIRED", json!([step("auth-otp-form", "OPTIONAL")]), (true, false)),
        ("DISABLED", json!([otp, step("deny-access-authenticator", "REQUIRED")]), (true, false)),
        ("CONDITIONAL", json!([step("deny-access-authenticator", "REQUIRED")]), (false, false)),
        ("REQUIRED", json!([{ "flowAlias": "browser", "requirement": "REQUIRED" }]), (true, false)),
    ];
    for (requirement, steps, expected) in cases {
        let top = json!([step("auth-username-password-form", "REQUIRED"), { "flowAlias": "more", "requirement": requirement }]);
        let flows = json!({ "authenticationFlows": [
            { "alias": "browser", "authenticationExecutions": top },
            { "alias": "more", "authenticationExecutions": steps },
        ] });
        let app = imported_app(&json!({}), &flows);
        assert_eq!((app.everyone, app.second_factor), expected, "{requirement} {steps}");
    }
}

#[test]
fn scope_mappings_limit_roles_and_scopes() {
    let account = |enabled: bool| json!([{ "serviceAccountClientId": "wiki", "enabled": enabled, "realmRoles": ["a:b", "hidden"], "clientRoles": { "wiki": ["own"] } }]);
    let mut settings = json!({
        "scopeMappings": [{ "client": "wiki", "roles": ["a:b"] }, { "clientScope": "admin", "roles": ["boss"] }],
        "clientScopeMappings": { "api": [{ "client": "wiki", "roles": ["read"] }] },
        "clientScopes": (["admin", "notes"].map(|name| json!({ "name": name, "protocol": "openid-connect" }))),
        "users": account(true),
    });
    let fields = json!({ "fullScopeAllowed": false, "serviceAccountsEnabled": true, "optionalClientScopes": ["admin", "notes"] });
    let records = convert_client(&fields, &settings).records;
    let profile = &records.apps[0].profile;
    assert_eq!(profile["keycloak_roles"], json!([":a:b", "api:read", "wiki:*"]));
    assert_eq!(profile["keycloak_service_roles"], json!([":a:b", "hidden", "wiki:own"]));
    assert_eq!(profile["keycloak_scope_roles"], json!({ "admin": ["boss"] }));
    assert_eq!(profile["scope"], "admin notes openid");
    assert_eq!(Vec::from_iter(records.scopes.iter().map(|scope| &*scope.name)), ["admin", "notes"]);

    settings["users"] = account(false);
    assert_eq!(
        imported_app(&fields, &settings).profile["grant_types"],
        json!(["authorization_code", "refresh_token"])
    );
}

#[test]
fn built_in_clients_are_skipped_and_saml_clients_are_reported() {
    let clients = ["account", "admin-cli", "realm-management", "my-realm"].map(|id| json!({ "clientId": id }));
    let source = import_realm(
        &json!({ "clients": ([&clients[..], &[json!({ "clientId": "sp", "protocol": "saml" })]].concat()) }),
    );
    assert_eq!(Vec::from_iter(source.records.apps.iter().map(|app| &*app.client_id)), ["my-realm"]);
    assert!(has_note(&source, "client sp") && !has_note(&source, "client account"));
}

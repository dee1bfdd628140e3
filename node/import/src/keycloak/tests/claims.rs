//! Tests of the translation of mappers, scopes and roles, and of the verdicts.

use serde_json::{Value, json};

use super::{import_realm, mapper, realm_export, with_fields};
use crate::keycloak::{ComparisonOutcome, RealmOptions, translate_realm};

/// The profile of the app `wiki`, and the claims that its verdict names.
fn convert_client(client: &Value, settings: &Value) -> (Value, Vec<String>) {
    let client = with_fields(json!({ "clientId": "wiki", "secret": "wiki-secret-0123456789" }), client);
    let files = realm_export(&with_fields(json!({ "clients": [client] }), settings));
    let (source, comparison) = translate_realm(&files, &RealmOptions::default()).unwrap();
    let verdict = &comparison.verdicts[0];
    assert_eq!(verdict.verdict == ComparisonOutcome::Unchanged, verdict.differences.is_empty());
    (json!(source.records.apps[0].profile), verdict.differences.iter().filter_map(|it| it.claim.clone()).collect())
}

#[test]
fn a_mapper_becomes_a_mapping_or_a_difference() {
    let cases = [
        (
            "usermodel-attribute",
            json!({ "user.attribute": "q", "jsonType.label": "long" }),
            json!({ "source": "attribute", "from": "q", "type": "number" }),
        ),
        (
            "usermodel-attribute",
            json!({ "user.attribute": "realm_roles" }),
            json!({ "source": "attribute", "from": "keycloak_attribute_realm_roles" }),
        ),
        (
            "usermodel-property",
            json!({ "user.attribute": "email" }),
            json!({ "source": "property", "from": "email", "unverified": true }),
        ),
        (
            "group-membership",
            json!({ "access.token.claim": "" }),
            json!({ "source": "groups", "full_path": false, "targets": ["id_token", "userinfo"] }),
        ),
        ("usermodel-realm-role", json!({ "multivalued": true }), json!({ "source": "realm_roles" })),
        ("usermodel-realm-role", json!({}), Value::Null),
        ("hardcoded-claim", json!({ "claim.value": "{", "jsonType.label": "JSON" }), Value::Null),
        ("usersessionmodel-note", json!({ "user.session.note": "identity_provider" }), Value::Null),
        ("script-based-protocol", json!({}), Value::Null),
    ];
    for (kind, config, expected) in cases {
        let (app, differences) =
            convert_client(&json!({ "protocolMappers": [mapper(kind, "x.y", &config)] }), &json!({}));
        assert_eq!(differences, Vec::from_iter(expected.is_null().then_some("x")), "{kind} {config}");
        let expected = if expected.is_null() { expected } else { with_fields(expected, &json!({ "claim": "x.y" })) };
        assert_eq!(app["claim_mappings"]["x"], expected);
    }
}

#[test]
fn roles_are_sent_only_where_keycloak_sends_them() {
    let sent = json!(["access_token", "introspection"]);
    let lightweight = json!({ "attributes": { "client.use.lightweight.access.token.enabled": "true" } });
    for (client, settings, expected) in [
        (json!({}), json!({}), sent.clone()),
        (json!({}), json!({ "clientScopes": [] }), Value::Null),
        (json!({ "optionalClientScopes": [] }), json!({}), Value::Null),
        (json!({}), json!({ "clientScopes": [], "keycloakVersion": "4.3.0.Final" }), sent),
        (lightweight, json!({}), json!(["introspection"])),
    ] {
        let (app, _) = convert_client(&client, &settings);
        assert_eq!(app["claim_mappings"]["realm_access"]["targets"], expected, "{client} {settings}");
    }
    assert_eq!(
        convert_client(&json!({ "consentRequired": true }), &json!({})).0["keycloak_roles"],
        json!(["wiki:*"])
    );
}

#[test]
fn a_renamed_role_is_withheld_and_a_hardcoded_one_is_added() {
    let mappers = [
        mapper("role-name", "", &json!({ "role": "admin", "new.role.name": "guest" })),
        mapper("hardcoded-role", "", &json!({ "role": "api.read" })),
    ];
    let (app, differences) = convert_client(
        &json!({ "protocolMappers": mappers, "fullScopeAllowed": false, "defaultClientScopes": ["roles"] }),
        &json!({ "scopeMappings": [{ "client": "wiki", "roles": ["admin", "viewer", "*"] }] }),
    );
    assert_eq!(app["keycloak_roles"], json!(["viewer", "wiki:*"]));
    assert_eq!(differences, ["realm_access"]);
    assert_eq!(app["claim_mappings"]["resource_access-2"]["claim"], "resource_access.api.roles");
    assert_eq!(app["audience"], json!(["api"]));
}

#[test]
fn a_service_account_keeps_its_id_and_inherits_from_its_groups() {
    let bpn = mapper("usermodel-attribute", "bpn", &json!({ "user.attribute": "bpn" }));
    let client = json!({ "serviceAccountsEnabled": true, "protocolMappers": [bpn] });
    let settings = json!({
        "groups": [{ "name": "a", "realmRoles": ["r"], "attributes": { "bpn": "7" }, "subGroups": [{ "name": "b" }] }],
        "users": [{ "id": "s", "serviceAccountClientId": "wiki", "enabled": true, "groups": ["/a/b"] }],
    });
    let (app, differences) = convert_client(&client, &settings);
    let fields =
        json!([app["service_subject"], app["service_attributes"], app["keycloak_service_roles"], differences]);
    assert_eq!(fields, json!(["s", { "bpn": ["7"] }, ["r"], []]));
    assert_eq!(convert_client(&client, &json!({})).0["keycloak_service_roles"][0], "default-roles-demo");
}

#[test]
fn a_role_that_would_be_read_as_another_clients_is_left_out() {
    let settings = json!({ "users": [{ "username": "ada", "clientRoles": { "wiki:saml": ["admin"] } }] });
    assert_eq!(convert_client(&json!({}), &settings).1, ["resource_access", "aud"]);
    assert!(!import_realm(&settings).records.users[0].profile.contains_key("attributes"));
}

#[test]
fn weak_settings_are_kept_only_on_request() {
    let files = realm_export(
        &json!({ "clients": [{ "clientId": "a", "secret": "short" }, { "clientId": "b", "publicClient": true }] }),
    );
    for allowed in [[false, false], [true, false], [false, true]] {
        let options =
            RealmOptions { allows_short_secrets: allowed[0], allows_no_pkce: allowed[1], ..RealmOptions::default() };
        let (source, comparison) = translate_realm(&files, &options).unwrap();
        let apps = source.records.apps;
        assert_eq!([apps[0].secret_hash.is_some(), apps[1].profile.contains_key("pkce_exempt")], allowed);
        assert_eq!(
            Vec::from_iter(comparison.verdicts.iter().map(|it| it.verdict == ComparisonOutcome::Unchanged)),
            allowed
        );
    }
}

#[test]
fn an_optional_scope_that_keycloak_does_not_list_stays_unlisted() {
    let scope = json!({
        "name": "extra", "protocol": "openid-connect", "attributes": { "include.in.token.scope": "false" },
        "protocolMappers": [mapper("group-membership", "groups", &json!({}))],
    });
    let roles = mapper("usermodel-realm-role", "roles", &json!({ "multivalued": "true" }));
    let (app, differences) = convert_client(
        &json!({ "fullScopeAllowed": false, "optionalClientScopes": ["extra"], "protocolMappers": [roles] }),
        &json!({ "clientScopes": [scope], "scopeMappings": [{ "clientScope": "extra", "roles": ["admin"] }] }),
    );
    assert_eq!(json!([app["scope"], app["keycloak_unlisted_scopes"]]), json!(["extra openid", ["extra"]]));
    assert_eq!(differences, ["groups", "roles"]);
}

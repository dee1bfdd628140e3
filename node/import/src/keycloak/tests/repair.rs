//! Tests that a repair keeps what administrators restricted after the import.

use serde_json::{Value, json};

use super::{mapper, realm_export, with_fields};
use crate::keycloak::{RealmOptions, RecordIndex, RepairEdit, prepare_repair};

fn repair_record(record: RecordIndex, stored: &Value) -> RepairEdit {
    let mappers = [
        mapper("usermodel-realm-role", "roles", &json!({ "multivalued": "true" })),
        mapper("usermodel-attribute", "team", &json!({ "user.attribute": "unit" })),
        mapper("audience", "", &json!({ "included.custom.audience": "api" })),
    ];
    let user = json!({
        "username": "ada", "realmRoles": ["admin", "viewer"], "attributes": { "unit": ["a"] },
        "clientRoles": { "realm-management": ["view-events"] },
    });
    let files =
        realm_export(&json!({ "clients": [{ "clientId": "wiki", "protocolMappers": mappers }], "users": [user] }));
    prepare_repair(&files, &RealmOptions::default()).unwrap().1.convert(record, stored)
}

#[test]
fn a_user_regains_nothing_that_was_removed() {
    let (both, viewer) = (json!(["admin", "viewer"]), json!(["viewer"]));
    let user = |roles: &Value, copy: &Value, team: Value| {
        repair_record(
            RecordIndex::User(0),
            &json!({ "claims": { "realm_roles": roles, "roles": copy, "team": team } }),
        )
    };
    let intact = json!({ "realm_roles": both, "client_roles": ["realm-management:view-events"], "unit": ["a"] });
    for (edit, attributes) in [
        (user(&both, &both, json!("a")), intact),
        (user(&viewer, &both, json!("b")), json!({ "realm_roles": viewer, "unit": ["b"] })),
        (user(&viewer, &viewer, Value::Null), json!({ "realm_roles": viewer })),
    ] {
        assert_eq!((&edit.patch["attributes"], edit.conflicts.len()), (&attributes, 0));
    }
    assert_eq!(user(&both, &viewer, json!("a")).conflicts.len(), 1);
}

#[test]
fn an_app_regains_nothing_that_was_removed() {
    let imported = json!({
        "audience": ["account", "api"], "scope": "address email offline_access openid phone profile",
        "keycloak_default_scopes": ["email", "profile"], "id_token_claims": true, "access_token_claims": true,
    });
    let cases = [
        (json!({}), "/audience", json!(["api"])),
        (json!({}), "/claim_mappings/team/from", json!("unit")),
        (json!({}), "/claim_mappings/aud-2/targets", json!(["id_token"])),
        (json!({ "audience": ["account", "own"] }), "/audience", json!(["own"])),
        (json!({ "audience": ["account"] }), "/claim_mappings/aud-2", Value::Null),
        (json!({ "keycloak_default_scopes": ["email"] }), "/claim_mappings/team", Value::Null),
        (
            json!({ "scope": "openid profile" }),
            "/keycloak_default_scopes",
            json!(["profile", "roles", "web-origins"]),
        ),
        (
            json!({ "id_token_claims": false }),
            "/claim_mappings/team/targets",
            json!(["access_token", "introspection", "userinfo"]),
        ),
        (json!({ "keycloak_roles": ["viewer"] }), "/keycloak_roles", json!(["viewer"])),
        (json!({ "mapped_claims_only": true }), "/claim_mappings", Value::Null),
    ];
    for (change, pointer, expected) in cases {
        let stored = with_fields(imported.clone(), &change);
        let repaired = with_fields(stored.clone(), &json!(repair_record(RecordIndex::App(0), &stored).patch));
        assert_eq!(repaired.pointer(pointer).unwrap_or(&Value::Null), &expected, "{change}");
        assert!(repair_record(RecordIndex::App(0), &repaired).patch.is_empty());
    }
}

#[test]
fn an_app_with_its_own_mappings_is_left_unchanged_with_a_warning() {
    let stored = json!({ "claim_mappings": { "own": { "source": "groups", "claim": "teams" } } });
    let edit = repair_record(RecordIndex::App(0), &stored);
    assert!(edit.patch.is_empty());
    assert!(edit.notes.iter().any(|note| note.contains("loses")));
}

//! Tables that apply to all readers: an account that is closed at the source stays closed.

use serde_json::{Value, json};
use symbolon_core::login::foreign_hash;

use crate::collect::testing::{file, users_json};
use crate::{ParseResult, authelia, csv, htpasswd, keycloak, ldif, pocket_id};

/// Reads a file with the user `ada`, who has a field with a value.
type Reader = fn(&str, &str) -> ParseResult;

/// Each field that can contain a hash in the notation of crypt(3). Keycloak and Pocket ID have none.
const HASH_FIELDS: [(Reader, &str); 5] = [
    (read_csv, "password"),
    (read_csv, "password_hash"),
    (read_ldif, "userPassword"),
    (read_htpasswd, ""),
    (read_authelia, "password"),
];

fn read_csv(field: &str, value: &str) -> ParseResult {
    csv::read(&[file("f", format!("username,{field}\nada,{value}\n"))])
}

fn read_ldif(field: &str, value: &str) -> ParseResult {
    ldif::read(&[file("f", format!("dn: uid=ada\nuid: ada\n{field}: {value}\n"))])
}

fn read_htpasswd(_: &str, value: &str) -> ParseResult {
    htpasswd::read(&[file("f", format!("ada:{value}\n"))])
}

fn read_authelia(field: &str, value: &str) -> ParseResult {
    let users = file("users.yml", format!("users:\n  ada:\n    {field}: '{value}'\n"));
    authelia::read(&[users, file("configuration.yml", "totp: {disable: true}\nwebauthn: {disable: true}\n")])
}

fn read_keycloak(field: &str, value: &str) -> ParseResult {
    let user = json!({ "id": "1", "username": "ada", field: value == "true" });
    keycloak::read(&[file("f.json", json!({ "realm": "demo", "enabled": true, "users": [user] }).to_string())])
}

fn read_pocket_id(field: &str, value: &str) -> ParseResult {
    let user = json!({ "id": "1", "username": "ada", field: value == "true" });
    pocket_id::read(&[file("f.json", json!({ "tables": { "users": [user] } }).to_string())])
}

fn only_user(parsed: ParseResult) -> Value {
    users_json(parsed)[0].take()
}

#[test]
fn locked_hash_disables_the_user_and_leaves_no_password_in_every_format() {
    let digest = "a1".repeat(20);
    let hashes = ["", "$6$salt$abc", "$99$salt$abc", "rqXexS6ZhobKA", "_J9..rasmBYk8r9AiWNc", "{SSHA}abc", &digest];
    for scheme in ["", "{CRYPT}", "{ssha}"] {
        for marker in ["!", "!!", "!*", "*", "*LK*", "*AL*", "*LOCKED*"] {
            for value in hashes.map(|hash| format!("{scheme}{marker}{hash}")) {
                assert!(foreign_hash::is_locked(&value), "{value}");
                for (read, field) in HASH_FIELDS {
                    let expected = json!({ "name": "ada", "disabled": true });
                    assert_eq!(only_user(read(field, &value)), expected, "{field}: {value}");
                }
            }
        }
    }
}

#[test]
fn hashes_masks_and_plain_passwords_are_not_locks() {
    let mysql = format!("*{}", "A1".repeat(20));
    for value in ["$6$salt$abc", "rqXexS6ZhobKA", "x", "{PLAIN}!$6$salt$abc", &mysql] {
        for (read, field) in HASH_FIELDS {
            assert!(only_user(read(field, value))["disabled"].is_null(), "{field}: {value}");
        }
    }

    for (read, field) in [(read_csv as Reader, "password"), (read_ldif as Reader, "userPassword")] {
        for mask in ["****", "***REDACTED***"] {
            assert_eq!(only_user(read(field, mask)), json!({ "name": "ada" }));
        }
        for password in ["!important", "*bright*stars"] {
            assert_eq!(only_user(read(field, password)), json!({ "name": "ada", "password": password }));
        }
    }
}

#[test]
fn status_disables_the_user_in_every_format() {
    let directory: &[Reader] = &[read_csv, read_ldif];
    // The readers, the field, and its values for an enabled and for a disabled user.
    let cases: [(&[Reader], &str, &str, &str); 7] = [
        (&[read_csv, read_authelia, read_pocket_id], "disabled", "false", "true"),
        (&[read_csv, read_keycloak], "enabled", "true", "false"),
        (directory, "userAccountControl", "512", "514"),
        (directory, "userAccountControl", "66048", "528"),
        (directory, "accountExpires", "0", "125000000000000000"),
        (directory, "accountExpires", "9223372036854775807", "1"),
        (directory, "nsAccountLock", "false", "true"),
    ];
    for (readers, field, enabled, disabled) in cases {
        for read in readers {
            assert!(only_user(read(field, enabled))["disabled"].is_null(), "{field}: {enabled}");
            assert_eq!(only_user(read(field, disabled))["disabled"], true, "{field}: {disabled}");
        }
    }
}

#[test]
fn smartcard_requires_a_link_and_a_future_expiry_is_noted() {
    for read in [read_csv, read_ldif] {
        assert!(only_user(read("userAccountControl", "262656"))["needs_link"].is_string());

        let source = read("accountExpires", "441481536000000000").unwrap();
        assert!(!source.records.users[0].disabled);
        assert!(source.notes.iter().any(|note| note.message.contains("3000-01-01")), "{:?}", source.notes);
    }
}

#[test]
fn disabled_keycloak_client_keeps_its_second_factor_and_consent() {
    let attributes = json!({ "minimum.acr.value": "2" });
    let client = json!({ "clientId": "wiki", "enabled": false, "consentRequired": true, "attributes": attributes });
    let realm = json!({ "realm": "demo", "enabled": true, "clients": [client] });

    let apps = keycloak::read(&[file("f.json", realm.to_string())]).unwrap().records.apps;
    assert!(!apps[0].everyone && apps[0].second_factor && apps[0].profile["consent_required"] == true);
}

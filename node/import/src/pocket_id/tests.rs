//! Tests of the Pocket ID reader.

use std::io::Write;

use data_encoding::BASE64;
use serde_json::{Value, json};

use super::*;

fn base64_json(json: Value) -> String {
    BASE64.encode(json.to_string().as_bytes())
}

fn export() -> Value {
    json!({ "provider": "sqlite", "version": 1, "tables": {
        "users": [
            {
                "id": "u1", "username": "ada", "first_name": "Ada", "last_name": "Müller", "display_name": "Ada M.",
                "email": "ada@example.org", "email_verified": true, "is_admin": true, "disabled": false, "locale": null,
            },
            { "id": "u2", "username": "bob", "email": "bob@example.org", "is_admin": "0", "disabled": "1" },
        ],
        "user_groups": [{ "id": "g1", "name": "staff", "friendly_name": "Staff" }],
        "user_groups_users": [{ "user_id": "u1", "user_group_id": "g1" }, { "user_id": "gone", "user_group_id": "g1" }],
        "custom_claims": [
            { "key": "quota", "value": "5", "user_id": "u1", "user_group_id": null },
            { "key": "roles", "value": r#"["viewer"]"#, "user_id": "u1" },
            { "key": "nested", "value": r#"{"a": "hunter2"}"#, "user_id": "u1" },
            { "key": "roles", "value": r#"["owner"]"#, "user_group_id": "g1" },
            { "key": "floor", "value": "007", "user_group_id": "g1" },
            { "key": "aud", "value": "other", "user_group_id": "g1" },
        ],
        "webauthn_credentials": [
            { "user_id": "u1", "name": "Phone", "credential_id": "+/8=", "public_key": "pQE=", "backup_eligible": true },
        ],
        "oidc_clients": [{
            "id": "wiki", "name": "Wiki", "secret": "$2a$04$hash", "is_public": false, "is_group_restricted": true,
            "callback_urls": base64_json(json!(["https://wiki.example.org/callback"])), "logout_callback_urls": base64_json(Value::Null),
            "credentials": base64_json(json!({})),
        }],
        "oidc_clients_allowed_user_groups": [{ "oidc_client_id": "wiki", "user_group_id": "g1" }],
        "kv": [{ "key": "other", "value": "hunter2" }],
    }})
}

fn file(bytes: impl Into<Vec<u8>>) -> InputFile {
    InputFile { name: "export".into(), bytes: bytes.into().into() }
}

fn zip(path: &str, contents: &[u8]) -> Vec<u8> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    let method = rawzip::CompressionMethod::DEFLATE;
    let (mut entry, config) = archive.new_file(path).compression_method(method).start().unwrap();
    let mut counter = config.wrap(std::io::sink());
    counter.write_all(contents).unwrap();
    entry.write_all(&miniz_oxide::deflate::compress_to_vec(contents, 1)).unwrap();
    entry.finish(counter.finish().unwrap().1).unwrap();
    archive.finish().unwrap()
}

#[test]
fn users_keep_their_subject_groups_claims_and_passkeys() {
    let source = read(&[file(export().to_string())]).unwrap();
    let [ada, bob] = &source.records.users[..] else { panic!("two users") };
    let profile = json!({
        "name": "Ada Müller", "given_name": "Ada", "family_name": "Müller", "email": "ada@example.org",
        "email_verified": true, "claims": { "display_name": "Ada M.", "quota": 5, "roles": ["viewer"] },
    });
    assert_eq!(json!([ada.sub, ada.groups, ada.profile]), json!(["u1", ["staff"], profile]));
    assert!(ada.administrator && !ada.disabled && !bob.administrator && bob.disabled);
    assert_eq!(bob.profile["email_verified"], false);
    let key = &ada.passkeys[0];
    assert_eq!([&key.credential_id, &key.public_key, &key.user_handle], ["-_8", "pQE", "dTE"]);
    assert!(key.synced && !key.second_factor);
    assert_eq!(
        json!(source.records.groups[0].profile),
        json!({ "description": "Staff", "claims": { "floor": "007" } })
    );
    let notes = json!(source.notes).to_string();
    assert!(
        ["nested", "roles", "aud", "APP_URL"].iter().all(|text| notes.contains(text)) && !notes.contains("hunter2")
    );
}

#[test]
fn a_username_with_capital_letters_is_noted() {
    for (name, is_noted) in [("bob", false), ("Bob", true)] {
        let mut export = export();
        export["tables"]["users"][1]["username"] = name.into();
        let source = read(&[file(export.to_string())]).unwrap();
        assert_eq!(source.notes.iter().any(|note| note.message.contains("lowercase")), is_noted, "{name}");
    }
}

#[test]
fn clients_keep_their_secret_and_restrictions() {
    let sha256 = json!({ "alg": "sha256", "hash": "00ff" });
    let expiring = json!({ "alg": "sha256", "hash": "11", "expiresAt": "2030-01-01T00:00:00Z" });
    let secrets = |secrets| json!({ "secret": null, "credentials": base64_json(json!({ "secrets": secrets })) });
    let urls = ["*", "https://*.example.org/", "http://localhost:*/back", "http://localhost:*.example.org/"];
    let cases = [
        (json!({}), "/secret_hash", json!("$2a$04$hash")),
        (secrets(json!([{ "alg": "bcrypt", "hash": "$2a$04$old" }])), "/secret_hash", json!("$2a$04$old")),
        (
            secrets(json!([{ "alg": "bcrypt", "hash": "old" }, sha256, expiring])),
            "/secret_hash",
            json!("{SHA256}AP8="),
        ),
        (secrets(json!([expiring])), "/secret_hash", Value::Null),
        (json!({ "is_public": true }), "/secret_hash", Value::Null),
        (json!({ "is_public": true }), "/profile/token_endpoint_auth_method", json!("none")),
        (json!({}), "/profile/pkce_optional", json!(true)),
        (json!({ "pkce_enabled": true }), "/profile/pkce_optional", json!(false)),
        (json!({ "requires_reauthentication": true }), "/profile/default_max_age", json!(0)),
        (json!({ "access_token_duration_minutes": 9999 }), "/profile/access_token_ttl_s", json!(86_400)),
        (
            json!({ "callback_urls": base64_json(json!(urls)) }),
            "/profile/redirect_uris",
            json!(["http://localhost/back"]),
        ),
        (json!({ "callback_urls": r#"["app:/back"]"# }), "/profile/redirect_uris", json!(["app:/back"])),
        (json!({}), "/groups", json!(["staff"])),
        (json!({ "id": "no-groups" }), "/everyone", json!(false)),
        (json!({ "is_group_restricted": false }), "/everyone", json!(true)),
        (json!({ "client_type": "cimd" }), "", Value::Null),
    ];
    for (columns, pointer, expected) in cases {
        let mut export = export();
        export["tables"]["oidc_clients"][0].as_object_mut().unwrap().extend(columns.as_object().unwrap().clone());
        let apps = read(&[file(export.to_string())]).unwrap().records.apps;
        assert_eq!(json!(apps.first()).pointer(pointer), Some(&expected), "{columns}");
    }
}

#[test]
fn an_export_gives_the_same_records_however_it_is_saved() {
    let records = |bytes| json!(read(&[file(bytes)]).unwrap().records).to_string().replace("/database.json", "");
    let text = format!("{:#}", export());
    let forms: [Vec<u8>; 5] = [
        zip("database.json", text.as_bytes()),
        zip("export/database.json", text.as_bytes()),
        format!("\u{feff}{text}").into(),
        text.replace('\n', "\r\n").into(),
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    for form in forms {
        assert_eq!(records(form), records(export().to_string().into()));
    }
}

#[test]
fn decompression_stops_at_the_limit_and_at_the_declared_size() {
    let mut bytes = zip("database.json", &[b' '; 1000]);
    assert!(archive::extract_database(&file(bytes.clone()), 1000).is_ok());
    assert!(archive::extract_database(&file(bytes.clone()), 999).is_err());
    let directory = bytes.windows(4).rposition(|signature| signature == b"PK\x01\x02").unwrap();
    bytes[directory + 24..][..4].copy_from_slice(&10_u32.to_le_bytes());
    assert!(archive::extract_database(&file(bytes), 1000).is_err());
}

#[test]
fn bad_files_get_an_error_with_the_cause_and_without_the_value() {
    let text = export().to_string();
    let archive = zip("database.json", text.as_bytes());
    let mut flipped = archive.clone();
    flipped[100] ^= 1;
    let cases: [(Vec<u8>, &str); 12] = [
        (archive[..archive.len() / 2].into(), "damaged"),
        (flipped, "damaged"),
        (zip("other.json", b"{}"), "no database.json"),
        (text[..text.len() - 1].into(), "incomplete"),
        (text.replace("is_group_restricted", "other").into(), "is_group_restricted"),
        (text.replace(r#""u2""#, r#""u1""#).into(), "same ID"),
        (text.replace("pQE=", "hunter2").into(), "base64"),
        (br#"{"tables": {"users": "hunter2"}}"#.into(), "wrong type"),
        (br#"{"realm": "home"}"#.into(), "Keycloak"),
        (b"users:\n  ada: {}".into(), "YAML"),
        (b"SQLite format 3\0".into(), "database"),
        (Vec::new(), "empty"),
    ];
    for (bytes, problem) in cases {
        let error = &read(&[file(bytes)]).err().expect("an error")[0];
        assert!(error.message.contains(problem) && !error.message.contains("hunter2"), "{error:?}");
    }
    assert!(read(&[file(text.clone()), file(text)]).is_err());
}

//! Fuzz targets for the files that administrators import from Authelia and Pocket ID.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use symbolon_import::{InputFile, MAX_ERRORS, ParseResult};

fn file(bytes: &[u8]) -> InputFile {
    InputFile { name: "file".to_owned(), bytes: bytes.to_vec().into() }
}

/// A reader returns either errors with a location, or records that list every group and app that they name.
fn check(parsed: ParseResult) -> bool {
    let records = match parsed {
        Ok(source) => source.records,
        Err(errors) => {
            assert!((1..=MAX_ERRORS).contains(&errors.len()));
            assert!(errors.iter().all(|error| !error.location.is_empty() && !error.message.is_empty()));
            return false;
        }
    };
    let is_group = |name: &String| records.groups.iter().any(|group| group.name == *name);
    let is_app = |id: &String| records.apps.iter().any(|app| app.client_id == *id);
    for user in &records.users {
        assert!(
            user.groups.iter().all(is_group) && user.denied_apps.iter().chain(user.app_subjects.keys()).all(is_app)
        );
        assert!(user.password.is_none() || user.password_hash.is_none());
    }
    for app in &records.apps {
        assert!(app.groups.iter().all(is_group) && (app.groups.is_empty() || !app.everyone));
        assert!(app.secret.is_none() || app.secret_hash.is_none());
    }
    true
}

/// A form feed separates files.
pub fn fuzz_authelia(data: &[u8]) -> bool {
    check(symbolon_import::authelia::read(&data.split(|byte| *byte == 0x0c).map(file).collect::<Vec<_>>()))
}

pub fn authelia_seeds() -> Vec<Vec<u8>> {
    let files = [
        "users:\n  ada: &ada\n    password: '$base64$YQ'\n    groups: [a, 007]\n  bob: {<<: *ada, disabled: yes}\n",
        "identifiers: [{service: openid, sector_id: s, username: ada, identifier: x}]",
        "issuer,username,algorithm,digits,period,secret\ni,ada,SHA1,6,30,MFRGGZFF\n",
        "webauthn_credentials: [{username: bob, kid: YQ==, public_key: pQE=}]",
        "identity_providers:\n  oidc:\n    authorization_policies: {p: {rules: [{policy: deny, subject: user:ada}]}}\n    \
         clients: [{id: w, secret: {{ secret \"f\" }}, sector_identifier: s, authorization_policy: p}]\n\
         access_control:\n  rules:\n  - {domain: a.b, policy: bypass, resources: ['^/a/.*$']}\n  \
         - {domain: ['*.b', '{user}.b'], policy: one_factor, subject: [[group:a]]}\n",
    ];
    vec![files.join("\x0c").into()]
}

pub fn fuzz_pocket_id(data: &[u8]) -> bool {
    check(symbolon_import::pocket_id::read(&[file(data)]))
}

pub fn pocket_id_seeds() -> Vec<Vec<u8>> {
    let export = json!({ "tables": {
        "users": [{ "id": "u", "username": "ada", "email": "ada@example.org", "disabled": "0" }],
        "user_groups": [{ "id": "g", "name": "staff" }],
        "user_groups_users": [{ "user_id": "u", "user_group_id": "g" }],
        "custom_claims": [{ "key": "k", "value": "[\"v\"]", "user_group_id": "g" }],
        "webauthn_credentials": [{ "user_id": "u", "credential_id": "YQ==", "public_key": "pQE=" }],
        "oidc_clients": [{
            "id": "c", "is_group_restricted": true, "callback_urls": "[\"http://localhost:*/\"]",
            "credentials": "{\"secrets\": [{\"alg\": \"sha256\", \"hash\": \"00\"}]}",
        }],
        "oidc_clients_allowed_user_groups": [{ "oidc_client_id": "c", "user_group_id": "g" }],
    }});
    let archive = STANDARD.decode(ARCHIVE).expect("base64");
    vec![export.to_string().into(), archive]
}

/// A ZIP archive with a compressed `database.json` that has no rows.
const ARCHIVE: &str = "UEsDBBQAAAAIAAAAIQAsZ2K/DwAAAA0AAAANAAAAZGF0YWJhc2UuanNvbqtWKklMykktVrKqrq0FAFBLAQIUAxQA\
    AAAIAAAAIQAsZ2K/DwAAAA0AAAANAAAAAAAAAAAAAACAAQAAAABkYXRhYmFzZS5qc29uUEsFBgAAAAABAAEAOwAAADoAAAAAAA==";

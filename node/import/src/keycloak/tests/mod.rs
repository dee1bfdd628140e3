//! Tests of the file formats, and the helpers that the other tests share.

use serde_json::{Value, json};

use super::{read, read_realm, rename_client_references};
use crate::{InputFile, MAX_ERRORS, MAX_USERS, ParsedExport};

mod claims;
mod clients;
mod repair;
mod users;

fn file(name: &str, bytes: impl Into<Vec<u8>>) -> InputFile {
    InputFile { name: name.to_owned(), bytes: bytes.into().into() }
}

fn with_fields(mut base: Value, fields: &Value) -> Value {
    base.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    base
}

/// The realm `demo` with these fields.
fn realm_export(fields: &Value) -> [InputFile; 1] {
    [file("demo.json", with_fields(json!({ "realm": "demo", "enabled": true }), fields).to_string())]
}

fn import_realm(fields: &Value) -> ParsedExport {
    read(&realm_export(fields)).unwrap()
}

/// A mapper for all tokens.
fn mapper(kind: &str, claim: &str, config: &Value) -> Value {
    let config =
        with_fields(json!({ "claim.name": claim, "id.token.claim": "true", "access.token.claim": "true" }), config);
    json!({ "protocolMapper": format!("oidc-{kind}-mapper"), "config": config })
}

fn has_note(source: &ParsedExport, record: &str) -> bool {
    source.notes.iter().any(|note| note.location.ends_with(record))
}

fn summary(source: &ParsedExport) -> Value {
    let users = Vec::from_iter(source.records.users.iter().map(|user| json!([user.name, user.sub, user.groups])));
    json!([source.realm, users, source.records.groups.len()])
}

#[test]
fn empty_client_list_distinguishes_a_realm_from_a_users_file() {
    let text = r#"{"realm": "demo", "clients": [], "users": [], "users": [{"id": "1", "username": "bo"}]}"#;
    assert_eq!(read(&[file("a", text)]).unwrap().records.users.len(), 1);
    assert!(read(&[file("a", text.replace(r#""clients": [],"#, ""))]).is_err());
}

#[test]
fn every_layout_and_encoding_gives_the_same_records() {
    let settings = json!({ "realm": "demo", "enabled": true, "groups": [{ "name": "büro", "subGroups": null }] });
    let users =
        [json!({ "id": "1", "username": "zoë", "groups": ["/büro"] }), json!({ "id": "2", "username": "bo" })];
    let whole = with_fields(settings.clone(), &json!({ "users": users }));
    let text = serde_json::to_string_pretty(&whole).unwrap();
    let part = |user: &Value| json!({ "realm": "demo", "users": [user] }).to_string();
    let master = json!({ "realm": "master", "id": "m", "users": [{ "username": "root" }] });
    let utf16 = Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes));
    let layouts = [
        vec![file("a", text.clone())],
        vec![file("a", format!("\u{feff}\r\n{}\r\n", text.replace('\n', "\r\n")))],
        vec![file("a", utf16)],
        vec![file("a", text.replacen('{', r#"{"users": [{"username": "replaced"}],"#, 1))],
        vec![file("a", text.replace("true", r#""true""#))],
        vec![file("a", json!([master, whole]).to_string())],
        vec![
            file("x/.DS_Store", [0, 0, 0, 1, 0xff]),
            file("a", part(&users[0])),
            file("b", master.to_string()),
            file("c", settings.to_string()),
            file("d", part(&users[1])),
        ],
    ];
    for files in layouts {
        assert_eq!(summary(&read(&files).unwrap()), json!(["demo", [["zoë", "1", ["büro"]], ["bo", "2", []]], 1]));
    }
}

#[test]
fn one_of_several_realms_must_be_chosen() {
    let files = [file("all.json", r#"[{"realm": "a", "id": "1"}, {"realm": "b c", "id": "2"}]"#)];
    assert!(read(&files).is_err() && read_realm(&files, Some("d")).is_err());
    let source = read_realm(&files, Some("b c")).unwrap();
    assert_eq!(source.realm.as_deref(), Some("b-c"));
    assert!(has_note(&source, "realm a"));
}

#[test]
fn wrong_files_are_refused_with_a_location_and_without_their_contents() {
    let cases = [
        ("", "f"),
        ("name,password\nada,hunter2", "f"),
        ("PK\u{3}\u{4}hunter2", "f"),
        ("[]", "f"),
        (r#"{"clientId": "wiki", "secret": "hunter2"}"#, "f"),
        (r#"{"realm": "demo", "users": []}"#, "f"),
        (r#"[{"realm": "demo", "id": "1"}, {"realm": "demo", "id": "2"}]"#, "f"),
        ("{\"realm\": \"demo\",\n\"users\": [{\"credentials\": \"hunter2\"}]}", "f, line 2"),
        ("{\"realm\": \"demo\",\n\n\"users\": [", "f, line 3"),
        (r#"{"realm": "demo", "id": "1", "users": [{"username": "a"}, {}]}"#, "f, user 2"),
        (r#"{"realm": "demo", "id": "1", "users": [{"username": "a", "groups": ["/g"]}]}"#, "f, user a"),
        (
            r#"{"realm": "demo", "groups": [{"name": "a/b"}, {"name": "a", "subGroups": [{"name": "b"}]}]}"#,
            "f, group",
        ),
    ];
    for (text, location) in cases {
        let errors = read(&[file("f", text)]).err().expect(text);
        assert!(errors[0].location.starts_with(location) && !errors[0].message.contains("hunter2"), "{errors:?}");
    }
}

#[test]
fn errors_and_lists_are_limited() {
    let export = |field: &str, entry: &str, count: usize| {
        [file("f", format!(r#"{{"realm": "demo", "id": "1", "{field}": [{}]}}"#, vec![entry; count].join(",")))]
    };
    assert_eq!(read(&export("users", "{}", MAX_ERRORS + 1)).err().unwrap().len(), MAX_ERRORS);
    let errors = read(&export("defaultGroups", r#""""#, MAX_USERS + 1)).err().unwrap();
    assert!(errors[0].message.contains(&MAX_USERS.to_string()));
}

#[test]
fn providers_that_are_not_imported_are_named() {
    let source = import_realm(&json!({
        "identityProviders": [{ "alias": "github", "enabled": true }, { "alias": "old", "enabled": false }],
        "components": { "org.keycloak.storage.UserStorageProvider": [{ "name": "ldap" }] },
    }));
    assert_eq!(["github", "ldap", "old"].map(|name| has_note(&source, name)), [true, true, false]);
}

#[test]
fn a_frontend_url_is_reported() {
    for (url, is_reported) in [("https://sso.example/auth", true), ("", false)] {
        let source = import_realm(&json!({ "attributes": { "frontendUrl": url } }));
        assert_eq!(has_note(&source, &format!("frontend URL {url}")), is_reported);
    }
}

#[test]
fn a_renamed_client_keeps_its_roles_and_audience() {
    let roles = json!({ "shop": ["a:b"], "shop:eu": ["c"] });
    let audience = json!({ "protocolMapper": "oidc-audience-mapper", "config": {
        "included.client.audience": "shop", "access.token.claim": "true",
    } });
    let shop = json!({
        "clientId": "shop", "serviceAccountsEnabled": true, "fullScopeAllowed": false,
        "defaultClientScopes": ["roles"], "protocolMappers": [audience],
    });
    let mut records = import_realm(&json!({
        "clients": [shop, { "clientId": "shop:eu" }],
        "groups": [{ "name": "staff", "clientRoles": roles }],
        "users": [
            { "username": "ada", "realmRoles": ["shop:d"], "clientRoles": roles },
            { "username": "service", "serviceAccountClientId": "shop", "clientRoles": roles },
        ],
    }))
    .records;
    rename_client_references(&mut records, &[("shop".to_owned(), "store".to_owned())].into());
    let (user, group, app) = (&records.users[0].profile, &records.groups[0].profile, &records.apps[0].profile);
    assert_eq!(user["attributes"], json!({ "realm_roles": ["shop:d"], "client_roles": ["store:a:b", "shop:eu:c"] }));
    assert_eq!(group["attributes"]["client_roles"], user["attributes"]["client_roles"]);
    assert_eq!(app["audience"], json!(["store"]));
    assert_eq!(app["keycloak_roles"], json!(["store:*"]));
    assert_eq!(app["keycloak_service_roles"], json!(["store:a:b", "shop:eu:c"]));
    assert_eq!(records.apps[0].client_id, "shop");
}

//! Parsing of field values on the command line: each field has a type, and all spellings of a value give the same
//! result.

use serde_json::{Value, json};

use crate::common::solo::SingleNode;

/// Inputs for a client, each with the resulting value in its profile.
fn client_cases() -> Vec<(&'static str, &'static str, Value)> {
    let (one, two) = ("https://a.example/back", "https://b.example/back");
    let both = json!([one, two]);
    vec![
        ("redirect_uris=https://a.example/back", "redirect_uris", json!([one])),
        ("redirect_uris=https://a.example/back,https://b.example/back", "redirect_uris", both.clone()),
        ("redirect_uris=https://a.example/back, https://b.example/back", "redirect_uris", both.clone()),
        ("redirect_uris=https://a.example/back https://b.example/back", "redirect_uris", both.clone()),
        (r#"redirect_uris=["https://a.example/back","https://b.example/back"]"#, "redirect_uris", both.clone()),
        ("redirect_uris=[https://a.example/back, https://b.example/back]", "redirect_uris", both.clone()),
        ("'redirect_uris=[https://a.example/back]'", "redirect_uris", json!([one])),
        ("redirect_uris+=https://b.example/back", "redirect_uris", both.clone()),
        ("redirect_uris+=https://b.example/back", "redirect_uris", both),
        ("redirect_uris-=https://a.example/back", "redirect_uris", json!([two])),
        ("redirect_uris=https://a.example/x,y", "redirect_uris", json!(["https://a.example/x,y"])),
        ("Redirect-URIs=oc://android.opencloud.eu", "redirect_uris", json!(["oc://android.opencloud.eu"])),
        (
            "grant_types=authorization_code,refresh_token",
            "grant_types",
            json!(["authorization_code", "refresh_token"]),
        ),
        ("scope=openid,profile", "scope", json!("openid profile")),
        ("scope=openid profile", "scope", json!("openid profile")),
        ("scope+=email", "scope", json!("email openid profile")),
        ("scope-=openid", "scope", json!("email profile")),
        ("contacts=Eva Ott, +49 30 12345", "contacts", json!(["Eva Ott", "+49 30 12345"])),
        ("contacts=42", "contacts", json!(["42"])),
        ("client_name=42", "client_name", json!("42")),
        ("client_name=true", "client_name", json!("true")),
        (r#"client_name="quoted""#, "client_name", json!("quoted")),
        ("pkce_optional=yes", "pkce_optional", json!(true)),
        ("pkce_optional=off", "pkce_optional", json!(false)),
        ("pkce_optional=", "pkce_optional", Value::Null),
        ("access_token_claims=yes", "access_token_claims", json!(true)),
        ("client_name=L\u{2019}app\u{a0}2", "client_name", json!("L\u{2019}app\u{a0}2")),
        ("client_name=\"\u{201c}A\u{201d}\"", "client_name", json!("\u{201c}A\u{201d}")),
        ("audience=a,\u{a0}b\r", "audience", json!(["a", "b"])),
        (
            r#"claim_mappings.a={"source":"role_audience"}"#,
            "claim_mappings",
            json!({ "a": { "source": "role_audience" } }),
        ),
        (
            "claim_mappings.a.targets=access_token",
            "claim_mappings",
            json!({ "a": { "source": "role_audience", "targets": ["access_token"] } }),
        ),
        ("claim_mappings.a=", "claim_mappings", Value::Null),
        ("service_attributes.org.unit=7", "service_attributes", json!({ "org.unit": ["7"] })),
        ("access_token_ttl_s=600", "access_token_ttl_s", json!(600)),
        ("access_token_ttl_s=null", "access_token_ttl_s", Value::Null),
        ("token_groups=wiki-*, Home Office", "token_groups", json!(["wiki-*", "Home Office"])),
    ]
}

/// Inputs for a claim, each with the stored value and, unless it is a list, the type that apps receive.
fn claim_cases() -> Vec<(&'static str, Value, Value)> {
    vec![
        ("Night shift", json!(["Night shift"]), json!("text")),
        ("red, dark blue", json!(["red", "dark blue"]), Value::Null),
        ("[red]", json!(["red"]), Value::Null),
        (r#"["red","blue, dark"]"#, json!(["red", "blue, dark"]), Value::Null),
        ("5", json!(["5"]), json!("number")),
        ("true", json!(["true"]), json!("boolean")),
        (r#""5""#, json!(["5"]), json!("text")),
        ("007", json!(["007"]), json!("text")),
        ("123456789012345678901234567890", json!(["123456789012345678901234567890"]), json!("text")),
        (r#"Monitor 24""#, json!([r#"Monitor 24""#]), json!("text")),
        (r#"{"a":1,"b":[2,3]}"#, json!([r#"{"a":1,"b":[2,3]}"#]), json!("text")),
        ("", Value::Null, Value::Null),
    ]
}

#[test]
fn every_spelling_of_a_field_parses_to_the_intended_value() {
    let node = SingleNode::start("");
    node.run_json(&["client", "add", "Notes", "client_id=notes", "redirect_uris=https://a.example/back"], "");
    for (typed, field, expected) in client_cases() {
        let profile = node.run_json(&["client", "set", "notes", typed], "");
        assert_eq!(profile[field], expected, "{typed}");
    }
    let users = [
        ("phone_number=491512345678", "phone_number", json!("491512345678")),
        ("nickname=42", "nickname", json!("42")),
        ("birthdate=1990", "birthdate", json!("1990")),
        ("family_name=true", "family_name", json!("true")),
        ("given_name=null", "given_name", json!("null")),
        ("email_verified=yes", "email_verified", json!(true)),
        ("address=Hauptstr. 1", "address", json!({ "formatted": "Hauptstr. 1" })),
        ("claims.role=editor,reader", "claims", json!({ "role": ["editor", "reader"] })),
        (r#"attributes.plan={"a":1,"b":2}"#, "attributes", json!({ "plan": [r#"{"a":1,"b":2}"#] })),
    ];
    let typed: Vec<&str> = users.iter().map(|(typed, ..)| *typed).collect();
    node.run_json(&[&["user", "add", "eva", "--no-password"], typed.as_slice()].concat(), "");
    let eva = node.run_json(&["user", "show", "eva"], "");
    for (typed, field, expected) in users {
        assert_eq!(eva[field], expected, "{typed}");
    }
    for (typed, value, kind) in claim_cases() {
        let eva = node.run_json(&["group", "set", "crew", &format!("claims.it={typed}")], "");
        assert_eq!((&eva["claims"]["it"], &eva["claim_types"]["it"]), (&value, &kind), "{typed}");
    }
    node.run_json(&["group", "add", "editors"], "");
    node.run_json(&["user", "set", "eva", "groups+=editors"], "");
    assert_eq!(node.run_json(&["user", "show", "eva"], "")["groups"], json!(["editors"]));
}

#[test]
fn invalid_field_is_rejected_with_a_hint() {
    let node = SingleNode::start("");
    node.run_json(&["client", "add", "Notes", "client_id=notes", "redirect_uris=https://a.example/back"], "");
    let cases = [
        (vec!["client", "set", "notes", "redirect_uri=https://a.example/"], "did you mean redirect_uris?"),
        (vec!["client", "set", "notes", "colour=red"], "unknown field colour"),
        (vec!["client", "set", "notes", "client_name"], "use name=value"),
        (vec!["client", "set", "notes", "pkce_optional=maybe"], "expected yes or no"),
        (vec!["client", "set", "notes", "access_token_ttl_s=long"], "expected an integer"),
        (vec!["client", "set", "notes", "client_name+=x"], "apply only to lists"),
        (vec!["client", "set", "notes", "client_secret=0123456789abcdefghij"], "app secret"),
        (vec!["client", "set", "notes", "jwks=@/nowhere/keys.json"], "/nowhere/keys.json"),
        (vec!["client", "set", "notes", "jwks=/nowhere/keys.json"], "must contain public keys"),
        (vec!["client", "set", "notes", "backchannel_logout_uri=foo"], "must be an https URL"),
        (vec!["client", "set", "notes", "scope\u{200b}=openid"], "U+200B"),
        (vec!["client", "set", "notes", "audience=https://api.example\u{200b}"], "U+200B"),
        (vec!["client", "set", "notes", "for-=\u{feff}staff"], "U+FEFF"),
        (vec!["client", "set", "notes", "token_groups=Home\u{a0}Office"], "U+00A0"),
        (vec!["client", "set", "notes", "token_groups=[\u{201c}staff\u{201d}]"], "U+201C"),
        (vec!["client", "set", "notes", "access_token_ttl_s=600\u{a0}"], "U+00A0"),
        (vec!["client", "set", "notes", "client_name=\u{201c}Notes\u{201d}"], "U+201C"),
        (vec!["client", "set", "notes", "client_name=Notes\u{a0}pkce_optional=yes"], "U+00A0"),
        (vec!["group", "set", "admins", "claims.role\u{200b}=x"], "U+200B"),
        (vec!["group", "set", "admins", "claims.plan={a:1,b:2}"], "not valid JSON"),
        (vec!["client", "set", "notes", "for-=staff"], "is not set and allows everything"),
        (vec!["client", "add", "redirect_uris=https://a.example/back"], "the client name is missing"),
        (vec!["client", "add", "Notes", "client_id=notes"], "already exists"),
        (vec!["trusted-issuer", "set", "b", "issuer=builds.example", "jwks_uri=foo"], "must be an https URL"),
        (vec!["group", "add", "admins"], "already exists"),
    ];
    for (typed, expected) in cases {
        let said = node.run_failing(&typed);
        assert!(said.contains(expected) && said.len() < 400, "{typed:?}: {said}");
    }
    let warned = node.run(&["client", "set", "notes", "scope=nosuch"], "");
    assert!(String::from_utf8_lossy(&warned.stderr).contains("scope nosuch does not exist"));
}

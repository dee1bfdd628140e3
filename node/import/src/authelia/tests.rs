//! Tests of the Authelia reader.

use serde_json::{Value, json};

use super::access::MAX_SUBJECTS;
use super::files::MAX_CONFIGURATION_BYTES;
use super::yaml::MAX_DEPTH;
use super::*;

const USERS: &str = "\
users:
  ada:
    displayname: Ada Müller
    password: '$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaA'
    email: ada@example.org
    groups:
      - staff
      - 2024
  007:
    displayname: no
    password: '$plaintext$hunter2'
    disabled: yes
    groups: [no]
";
const IDENTIFIERS: &str = "\
identifiers:
  - {service: openid, sector_id: '', username: ada, identifier: public-sub}
  - {service: openid, sector_id: 'https://wiki.example.org/sector', username: ada, identifier: wiki-sub}
  - {service: openid, sector_id: '', username: Ada, identifier: deleted-sub}
";
const TOTP: &str = "\
totp_configurations:
  - {username: ada, issuer: example.org, algorithm: SHA256, digits: 8, period: 60, secret: TUZSR0daRkY=}
";
const WEBAUTHN: &str = "\
webauthn_credentials:
  - {username: ada, rpid: auth.example.org, description: Key, kid: +/8=, public_key: pQE=, backup_eligible: true}
";
const CONFIG: &str = "\
identity_providers:
  oidc:
    clients:
      - client_id: wiki
        client_secret: '$pbkdf2-sha512$1$c2FsdA$aGFzaA'
        sector_identifier_uri: https://wiki.example.org/sector
        redirect_uris: [https://wiki.example.org/callback]
";

fn parse(files: &[&[u8]]) -> ParseResult {
    let file =
        |(index, bytes): (usize, &&[u8])| InputFile { name: format!("{index}.yml"), bytes: bytes.to_vec().into() };
    read(&files.iter().enumerate().map(file).collect::<Vec<_>>())
}

pub(super) fn parse_with(users: &str, config: &str) -> ParseResult {
    parse(&[users, config, IDENTIFIERS, TOTP, WEBAUTHN].map(str::as_bytes))
}

fn errors(parsed: ParseResult) -> Vec<Note> {
    parsed.err().expect("errors")
}

/// The records without their locations.
fn records(parsed: ParseResult) -> Value {
    let mut records = json!(parsed.unwrap().records);
    let lists = records.as_object_mut().unwrap().values_mut();
    lists.flat_map(|list| list.as_array_mut().unwrap()).for_each(|record| record["location"] = Value::Null);
    records
}

fn client(options: &str) -> ParseResult {
    parse_with(USERS, &format!("identity_providers:\n  oidc:\n    clients:\n      - {{client_id: app, {options}}}\n"))
}

pub(super) fn has_note(source: &ParsedExport, text: &str) -> bool {
    source.notes.iter().any(|note| note.message.contains(text))
}

#[test]
fn users_keep_their_subjects_factors_and_unquoted_text() {
    let source = parse_with(USERS, CONFIG).unwrap();
    let [ada, bond] = &source.records.users[..] else { panic!("two users") };
    let profile = json!({ "name": "Ada Müller", "email": "ada@example.org", "email_verified": true });
    assert_eq!((json!(ada.profile), &*ada.location), (profile, "0.yml, line 2 (ada)"));
    assert_eq!(json!([ada.sub, ada.app_subjects]), json!(["public-sub", { "wiki": "wiki-sub" }]));
    assert_eq!(json!(ada.totp), json!({ "secret": "MFRGGZFF", "algorithm": "SHA256", "digits": 8, "period": 60 }));
    let key = &ada.passkeys[0];
    assert_eq!(json!([key.credential_id, key.public_key, key.rp_id]), json!(["-_8", "pQE", "auth.example.org"]));
    assert!(
        key.second_factor && key.synced && !ada.disabled && ada.password.is_none() && ada.password_hash.is_some()
    );
    assert_eq!(json!([bond.name, bond.profile["name"], bond.password]), json!(["007", "no", "hunter2"]));
    assert!(bond.disabled && bond.password_hash.is_none() && bond.needs_link.is_none());
    assert_eq!(Vec::from_iter(source.records.groups.iter().map(|group| &group.name)), ["staff", "2024", "no"]);
    assert_eq!(source.notes.len(), 1, "the identifier of another spelling belongs to no user");
}

#[test]
fn files_give_the_same_records_however_they_are_saved() {
    let expected = records(parse_with(USERS, CONFIG));
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let forms: [fn(&str) -> Vec<u8>; 6] = [
        |text| format!("\u{feff}{text}").into(),
        |text| text.replace('\n', "\r\n").into(),
        |text| format!("# Title\n---\n{text}...\n").into(),
        |text| text.replace('\n', "  \n\n").into(),
        |text| text.trim_end().into(),
        utf16,
    ];
    for form in forms {
        let files = [WEBAUTHN, TOTP, IDENTIFIERS, CONFIG, USERS].map(form);
        assert_eq!(records(parse(&files.each_ref().map(Vec::as_slice))), expected);
    }
    let json = json!({ "users": { "007": { "password": "$base64$aHVudGVyMg", "disabled": true, "groups": [1] } } });
    let merged = "base: &base {disabled: true, groups: [2]}\nusers:\n  007: {<<: *base, groups: 1, password: $plaintext$hunter2}";
    let tabs = format!("{json:#}").replace("  ", "\t");
    for users in [&json.to_string(), &tabs] {
        assert_eq!(records(parse_with(users, CONFIG)), records(parse_with(merged, CONFIG)));
    }
    let csv = "issuer,username,algorithm,digits,period,secret\r\nExample, Inc.,ada,SHA256,8,60,MFRGGZFF\r\n\r\n";
    assert_eq!(records(parse(&[USERS, CONFIG, IDENTIFIERS, csv, WEBAUTHN].map(str::as_bytes))), expected);
}

#[test]
fn a_missing_export_is_an_error_that_names_its_command() {
    for (missing, command) in
        [(IDENTIFIERS, "identifiers export"), (TOTP, "totp export"), (WEBAUTHN, "webauthn export")]
    {
        let all = [USERS, CONFIG, IDENTIFIERS, TOTP, WEBAUTHN];
        let files = Vec::from_iter(all.into_iter().filter(|file| *file != missing).map(str::as_bytes));
        assert!(matches!(&errors(parse(&files))[..], [error] if error.message.contains(command)), "{command}");
    }
    let unused = parse(&[USERS, "totp: {disable: true}", "webauthn_credentials: []"].map(str::as_bytes));
    assert!(unused.unwrap().notes.is_empty());
    let alone = parse(&[USERS, TOTP, WEBAUTHN].map(str::as_bytes)).unwrap();
    assert!(has_note(&alone, "configuration.yml") && has_note(&alone, "identifiers export"));
}

#[test]
fn directory_users_come_from_the_exports_in_any_spelling() {
    let config = "authentication_backend:\n  ldap: {base_dn: dc=example}";
    assert_eq!(errors(parse(&[config.as_bytes()])).len(), 2, "the exports of both factors are required");
    assert!(!parse_with(USERS, config).unwrap().has_directory);

    let source = parse(&[config, TOTP, &WEBAUTHN.replace("ada", "Ada")].map(str::as_bytes)).unwrap();
    let [ada] = &source.records.users[..] else { panic!("one user") };
    assert!(source.has_directory && ada.totp.is_some() && ada.passkeys.len() == 1);
}

#[test]
fn users_whose_second_factor_is_lost_need_a_link() {
    let needs_link = |parsed: ParseResult| {
        Vec::from_iter(parsed.unwrap().records.users.iter().map(|user| user.needs_link.is_some()))
    };
    assert_eq!(needs_link(parse_with(USERS, "duo_api: {hostname: duo.example.org}")), [false, true]);
    assert_eq!(needs_link(parse_with(USERS, "duo_api: {disable: true}")), [false, false]);
    let respelled = [USERS, &TOTP.replace("ada", "Ada"), "webauthn_credentials: []"];
    assert_eq!(needs_link(parse(&respelled.map(str::as_bytes))), [true, false]);
    let cloned = WEBAUTHN.replace("backup_eligible", "clone_warning");
    assert_eq!(needs_link(parse(&[USERS, "totp_configurations: []", &cloned].map(str::as_bytes))), [true, false]);
}

#[test]
fn clients_get_the_defaults_of_authelia() {
    let app = &records(client("client_secret: plain"))["apps"][0];
    let profile = json!({
        "client_name": "app", "token_endpoint_auth_method": "client_secret_basic", "redirect_uris": [],
        "grant_types": ["authorization_code"], "scope": "email groups openid profile", "pkce_optional": true,
        "consent_required": true, "id_token_signed_response_alg": "RS256", "id_token_claims": true,
    });
    assert_eq!(
        json!([app["profile"], app["secret"], app["everyone"], app["second_factor"]]),
        json!([profile, "plain", true, true])
    );
    let cases = [
        ("public: true, client_secret: ''", "token_endpoint_auth_method", json!("none")),
        ("require_pkce: true", "pkce_optional", json!(false)),
        ("pkce_challenge_method: S256", "pkce_optional", json!(false)),
        ("consent_mode: implicit", "consent_required", json!(false)),
        ("grant_types: [implicit, refresh_token]", "grant_types", json!(["refresh_token"])),
        ("scopes: [offline, api]", "scope", json!("api offline_access")),
        ("userinfo_signing_algorithm: RS256", "userinfo_signed_response_alg", json!("RS256")),
        ("userinfo_signed_response_alg: none", "userinfo_signed_response_alg", Value::Null),
        ("sector_identifier: example.org", "sector_identifier_uri", json!("https://example.org/")),
        ("redirect_uris: ['https://*.example.org/', 'app:/back']", "redirect_uris", json!(["app:/back"])),
    ];
    for (options, field, expected) in cases {
        assert_eq!(records(client(options))["apps"][0]["profile"][field], expected, "{options}");
    }
    assert_eq!(records(client("scopes: [openid, api]"))["scopes"][0]["name"], "api");
    assert!(has_note(&client("lifespan: long").unwrap(), "lifespan"));
    assert!(client("authorization_policy: undefined").is_err());
}

#[test]
fn template_expressions_are_never_values() {
    for secret in [r#"{{ secret "/run/a" | msquote }}"#, r#"'{{ env "A" }}'"#, "'${A}'", "$A", "'$plaintext${{ a }}'"]
    {
        let source = client(&format!("client_secret: {secret}")).unwrap();
        let app = &source.records.apps[0];
        assert!(
            app.secret.is_none() && app.secret_hash.is_none() && has_note(&source, "config template"),
            "{secret}"
        );
    }
    let configs = [
        "access_control:\n  rules:\n    - {policy: deny, domain: 'a.{{ env \"D\" }}'}",
        "access_control:\n  rules:\n    - {policy: deny, domain: a.$DOMAIN}",
        "access_control:\n  rules: {{ fileContent \"rules\" }}",
        "access_control:\n# {{- if false }}\n  default_policy: one_factor\n# {{- end }}",
    ];
    for config in configs {
        assert!(errors(parse_with(USERS, config))[0].message.contains("config template"), "{config}");
    }
    let users = "users:\n  ada: {displayname: '{{ a }}'}";
    assert_eq!(
        records(parse_with(users, "session:\n  secret: {{ secret \"a\" }}"))["users"][0]["profile"]["name"],
        "{{ a }}"
    );
}

#[test]
fn extra_attributes_reach_only_the_apps_whose_policy_names_them() {
    let config = "\
authentication_backend:
  file:
    extra_attributes: {gigabytes: {value_type: integer}, teams: {multi_valued: true}, salary: {value_type: integer}}
identity_providers:
  oidc:
    claims_policies:
      all: {custom_claims: {quota: {attribute: gigabytes}, teams: {}, sub: {attribute: teams}, computed: {}}}
    clients: [{client_id: cloud, claims_policy: all}, {client_id: chat}]
";
    let source = parse_with("users:\n  ada: {extra: {gigabytes: 5, teams: [red, 007], salary: 1}}", config).unwrap();
    assert_eq!(source.records.users[0].profile["attributes"], json!({ "gigabytes": ["5"], "teams": ["red", "007"] }));
    assert!(!source.records.users[0].profile.contains_key("claims"));
    let mapped = |app: &ImportedApp| app.profile.get("claim_mappings").map(|it| it["quota"]["from"].clone());
    assert_eq!(Vec::from_iter(source.records.apps.iter().map(mapped)), [Some(json!("gigabytes")), None]);
    assert!(["salary", "computed", "reserved"].iter().all(|text| has_note(&source, text)));
}

#[test]
fn rules_admit_the_same_users_or_none() {
    let closed = |second_factor| json!([false, [], second_factor, []]);
    let many = format!("{{policy: one_factor, subject: [{}]}}", "group:a, ".repeat(MAX_SUBJECTS + 1));
    let cases = [
        ("deny", "{policy: two_factor, subject: [group:a, [group:b]]}", json!([false, ["a", "b"], true, []])),
        ("one_factor", "{policy: deny, subject: user:ada}", json!([true, [], false, ["app"]])),
        ("deny", "{policy: deny, subject: user:ada}, {subject: group:a}", json!([false, ["a"], true, ["app"]])),
        ("deny", "{subject: group:a}, {policy: deny, subject: group:b}", json!([false, ["a"], true, []])),
        ("two_factor", "{policy: deny}, {subject: group:a}", closed(false)),
        ("two_factor", "{policy: deny, subject: group:a}", closed(true)),
        ("two_factor", "{policy: one_factor, subject: group:a}", json!([true, [], true, []])),
        ("one_factor", "{policy: deny, networks: [10.0.0.0/8]}", closed(false)),
        ("deny", "{subject: [[group:a, group:b]]}", closed(true)),
        ("deny", "{subject: 'group:a,group:b'}", closed(true)),
        ("deny", "{subject: user:ada}", closed(true)),
        ("deny", "{subject: group:a, unknown: value}", closed(true)),
        ("deny", &many, closed(false)),
    ];
    for (default, rules, expected) in cases {
        let policies = format!("{{custom: {{default_policy: {default}, rules: [{rules}]}}}}");
        let clients = "[{client_id: app, authorization_policy: custom}]";
        let config =
            format!("identity_providers:\n  oidc: {{authorization_policies: {policies}, clients: {clients}}}");
        let records = parse_with(USERS, &config).unwrap().records;
        let app = &records.apps[0];
        assert_eq!(
            json!([app.everyone, app.groups, app.second_factor, records.users[0].denied_apps]),
            expected,
            "{rules}"
        );
        assert!(app.groups.iter().all(|name| records.groups.iter().any(|group| group.name == *name)));
    }
}

#[test]
fn closed_app_keeps_user_denials_in_any_order_and_notes_the_others() {
    let denial = "policy: deny, subject: [user:ada, user:stranger]";
    for obstacle in [
        "policy: one_factor, networks: [10.0.0.0/8]",
        "policy: one_factor, subject: user:bob",
        "policy: two_factor, subject: [[group:a, group:b]]",
    ] {
        for [first, second] in [[denial, obstacle], [obstacle, denial]] {
            let rules = [first, second, "policy: deny, subject: group:interns"];
            let rules = rules.map(|rule| format!("{{domain: a.example.org, {rule}}}")).join(", ");
            let source = parse_with(USERS, &format!("access_control: {{rules: [{rules}]}}")).unwrap();

            let app = &source.records.apps[0];
            assert!(!app.everyone && app.groups.is_empty(), "{rules}");
            let denials = Value::from_iter(source.records.users.iter().map(|user| json!(user.denied_apps)));
            assert_eq!(denials, json!([["a.example.org"], []]), "{rules}");
            assert!(has_note(&source, "interns") && has_note(&source, "stranger"), "{:?}", source.notes);
        }
    }
}

#[test]
fn path_is_public_only_if_its_rule_admitted_queries() {
    for (expression, is_public) in [("^/health$", false), (r"^/health(\?.*)?$", true)] {
        let rule = format!("{{domain: a.example.org, policy: bypass, resources: ['{expression}']}}");
        let source = parse_with(USERS, &format!("access_control: {{rules: [{rule}]}}")).unwrap();
        assert_eq!(source.records.apps[0].profile.contains_key("public_paths"), is_public, "{expression}");
        assert_eq!(has_note(&source, "now require a sign-in"), !is_public, "{expression}");
    }
}

#[test]
fn each_domain_becomes_an_app_with_the_rules_that_reach_it() {
    let config = r"
access_control:
  rules:
    - {domain: auth.example.org, policy: bypass}
    - {domain: Wiki.example.org, policy: bypass, resources: ['^/api([/?].*)?$', '^/a\.b/.*$']}
    - {domain: feed.example.org, policy: bypass, resources: ['^/index$']}
    - {domain: secret.example.org, policy: deny}
    - {domain: '*.example.org', policy: two_factor, subject: 'group:staff'}
    - {domain: '{user}.example.net', policy: deny}
    - {domain: [a.example.net, a.example.com], policy: one_factor}
    - {domain_regex: '^b', policy: deny}
    - {domain: b.example.com, policy: one_factor}
";
    let apps = parse_with(USERS, config).unwrap().records.apps;
    let summary =
        |app: &ImportedApp| json!([app.client_id, app.everyone, app.groups, app.profile.get("public_paths")]);
    let expected = json!([
        ["a.example.com", true, [], null],
        ["a.example.net", false, [], null],
        ["b.example.com", false, [], null],
        ["feed.example.org", false, ["staff"], null],
        ["secret.example.org", false, [], null],
        ["wiki.example.org", false, ["staff"], ["/a.b/", "/api", "/api/"]],
        ["wildcard.example.org", false, ["staff"], null],
    ]);
    assert_eq!(Value::from_iter(apps.iter().map(summary)), expected);
    assert_eq!(apps[6].profile["origins"], json!(["https://*.example.org"]));
}

#[test]
fn a_bypass_rule_without_an_equivalent_requires_a_sign_in_instead() {
    let bypass = |condition: &str| format!("{{domain: a.example.org, policy: bypass, {condition}}}");
    let resources = |list: &str| bypass(&format!("resources: [{list}]"));
    let many = String::from_iter((0..25).map(|index| format!("'^/{index:02}/', ")));
    let first = Vec::from_iter((0..24).map(|index| format!("/{index:02}/")));
    let restricted = "{domain: a.example.org, policy: deny, subject: user:ada}";
    let cases = [
        (resources("'^/api/.*$'"), json!(["/api/"]), false),
        (resources("'^/api/.*$', '/feed/', '^.*$', '^/', '^/a/|/b/'"), json!(["/a/", "/api/"]), true),
        (resources("'^/api.*$', '^/rpc', '^/a\\.*'"), json!(["/api", "/api/", "/rpc", "/rpc/"]), true),
        (resources(&many), json!(first), true),
        (format!("{}, {}", bypass("query: [{key: a}]"), resources("'^/api/'")), json!(["/api/"]), true),
        (format!("{restricted}, {}", resources("'^/api/'")), Value::Null, true),
        ("{domain_regex: '^a', policy: bypass, resources: ['^/api/']}".to_owned(), Value::Null, true),
    ];
    for (rules, public_paths, is_noted) in cases {
        let last = "{domain: a.example.org, policy: two_factor, subject: group:staff}";
        let source = parse_with(USERS, &format!("access_control: {{rules: [{rules}, {last}]}}")).unwrap();
        let app = &source.records.apps[0];
        assert_eq!(
            json!([app.everyone, app.groups, app.second_factor, app.profile.get("public_paths")]),
            json!([false, ["staff"], true, public_paths]),
            "{rules}"
        );
        assert_eq!(has_note(&source, "public_paths"), is_noted, "{rules}");
    }
    let open = format!("access_control: {{rules: [{restricted}, {{domain: a.example.org, policy: bypass}}]}}");
    assert!(!parse_with(USERS, &open).unwrap().records.apps[0].everyone);
}

#[test]
fn a_username_with_capital_letters_is_noted() {
    for (name, is_noted) in [("ada", false), ("Ada", true), ("Émile", true)] {
        let source = parse_with(&format!("users:\n  {name}: {{displayname: Ada}}"), CONFIG).unwrap();
        assert_eq!(has_note(&source, "lowercase"), is_noted, "{name}");
    }
}

#[test]
fn an_identifier_for_another_service_is_noted() {
    let identifiers = IDENTIFIERS.replace("openid", "OpenID");
    let source = parse(&[USERS, CONFIG, &identifiers, TOTP, WEBAUTHN].map(str::as_bytes)).unwrap();
    assert!(source.records.users[0].sub.is_none() && has_note(&source, "service"));
}

#[test]
fn bad_files_get_an_error_with_the_line_and_without_the_value() {
    let bomb = (1..12).fold("a0: &a0 [x]\n".to_owned(), |text, level| {
        format!("{text}a{level}: &a{level} [{}]\n", format!("*a{},", level - 1).repeat(9))
    });
    let chain =
        (1..=MAX_DEPTH).fold("a0: &a0 [x]\n".to_owned(), |text, n| format!("{text}a{n}: &a{n} [*a{}]\n", n - 1));
    let cases = [
        ("users:\n  ada:\n    password: [hunter2]", ", line 3", "must be text"),
        ("users:\n  ada:\n    disabled: hunter2", ", line 3", "true or false"),
        ("users:\n  ada: {}\n  ada: {}", ", line 3", "twice"),
        ("users:\n  ada:\n  password: hunter2", ", line 2", "indentation"),
        ("users:\n\tada: hunter2", ", line 2", "not valid YAML"),
        (
            "users:\n  ada:\n    displayname:\u{a0}Ada\n    password: hunter2",
            ", line 4",
            "preceding line contains U+00A0",
        ),
        ("users:\n  ada:\n    password: hunter2\n\u{a0}   disabled: true", ", line 4", "U+00A0"),
        ("users:\n  ada:\n    groups:\n      -\u{a0}staff", ", line 4", "U+00A0"),
        ("users: {}\n---\nusers: {}", ", line 3", "documents"),
        ("users: &a [*a]", ", line 1", "alias"),
        ("users: {}\0", ", line 1", "save the file as UTF-8"),
        (&bomb, ", line 6", "aliases"),
        (&chain, ", line 32", "nested"),
        (&format!("users: {}", "[".repeat(MAX_DEPTH) + &"]".repeat(MAX_DEPTH)), ", line 1", "nested"),
        (&format!("theme: {}", "x".repeat(MAX_CONFIGURATION_BYTES)), "", "larger"),
        (
            &format!("access_control: {{rules: {{policy: deny, domain: '{}'}}}}", "a,".repeat(MAX_APPS + 1)),
            ", line 1",
            "domains",
        ),
        ("", "", "empty"),
        ("name,email\nada,ada@example.org", "", "CSV"),
        ("Issuer;Username;Algorithm;Digits;Period;Secret", "", "spreadsheet"),
        ("dn: uid=ada\nuid: ada", "", "LDIF"),
        ("ada:$2y$05$hunter2", "", "htpasswd"),
        (r#"{"realm": "home", "users": []}"#, "", "Keycloak"),
        (r#"{"tables": {}}"#, "", "Pocket ID"),
        (CONFIG, ", line 3", "also set"),
    ];
    for (text, line, problem) in cases {
        let files = ["users: {}", CONFIG, IDENTIFIERS, TOTP, WEBAUTHN, text].map(str::as_bytes);
        let error = &errors(parse(&files))[0];
        assert_eq!(error.location, format!("5.yml{line}"), "{error:?}");
        assert!(error.message.contains(problem) && !error.message.contains("hunter2"), "{error:?}");
    }
    let split = parse_with("users: {ada: {password: $argon2id$m=8,p=1$hunter2}}", CONFIG).unwrap();
    assert!(!has_note(&split, "hunter2"));
    let bad: String = (0..2 * MAX_ERRORS).map(|index| format!("  user{index}: text\n")).collect();
    assert_eq!(errors(parse_with(&format!("users:\n{bad}"), CONFIG)).len(), MAX_ERRORS);
}

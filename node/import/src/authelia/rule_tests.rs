//! Tests the conversion of Authelia's access control rules and scopes.

use serde_json::{Value, json};
use symbolon_core::config::MAX_BYPASS_ENTRIES;
use symbolon_core::state::Scope;

use super::pattern::{MAX_ALTERNATIVES, MAX_EXPRESSION_BYTES, MAX_GROUP_DEPTH};
use super::requests::MAX_VALUES;
use super::tests::{has_note, parse_with};
use crate::ParsedExport;

fn import(config: &str) -> ParsedExport {
    parse_with("users: {ada: {displayname: Ada}}", config).expect("valid files")
}

fn import_rules(default: &str, rules: &str) -> ParsedExport {
    import(&format!(
        "session: {{cookies: [{{domain: lab.example}}]}}\n\
         definitions: {{network: {{vpn: ['fd00::/8'], empty: []}}}}\n\
         access_control:\n  networks: [{{name: lan, networks: [10.1.2.3/8, 192.0.2.7]}}]\n  \
         default_policy: {default}\n  rules: [{rules}]"
    ))
}

/// Imports rules for one host, which is otherwise denied.
fn import_host(rules: &[&str]) -> ParsedExport {
    let rules = Vec::from_iter(rules.iter().map(|rule| format!("{{domain: a.lab.example, {rule}}}")));
    import_rules("deny", &rules.join(", "))
}

/// The apps in order, without the common domain. `!` marks those that do not admit everyone.
fn apps(source: &ParsedExport) -> String {
    let apps = source.records.apps.iter().map(|app| {
        format!("{}{}", if app.everyone { "" } else { "!" }, app.client_id.trim_end_matches(".lab.example"))
    });
    Vec::from_iter(apps).join(" ")
}

/// The first app's public paths, followed by its bypass entries.
fn exemptions(source: &ParsedExport) -> String {
    let lists =
        ["public_paths", "bypass"].map(|key| source.records.apps[0].profile.get(key).and_then(Value::as_array));
    Vec::from_iter(lists.into_iter().flatten().flatten().filter_map(Value::as_str)).join("; ")
}

fn loses_exemption(source: &ParsedExport) -> bool {
    has_note(source, "now require a sign-in")
}

#[test]
fn default_policy_becomes_a_wildcard_for_each_cookie_domain() {
    let cases = [
        ("two_factor", "{cookies: [{domain: Lab.example}, {domain: x.example}]}", "wildcard wildcard.x.example"),
        ("one_factor", "{domain: lab.example, cookies: [{domain: lab.example}]}", "wildcard"),
        ("one_factor", "{domain: '{{ a }}', cookies: [{domain: $DOMAIN}]}", ""),
        ("bypass", "{domain: lab.example}", ""),
        ("deny", "{domain: lab.example}", ""),
    ];
    for (policy, session, expected) in cases {
        let source = import(&format!("session: {session}\naccess_control: {{default_policy: {policy}}}"));
        assert_eq!(apps(&source), expected, "{policy} {session}");
        assert!(source.records.apps.iter().all(|app| app.second_factor == (policy == "two_factor")));
        assert_eq!(has_note(&source, "default policy"), policy != "deny");
    }
}

#[test]
fn domain_that_matches_no_host_is_ignored_with_a_note() {
    for domain in ["*", "*lab.example", "a.*.example", "a.lab.example:8443", "https://a.lab.example"] {
        let source = import_rules("deny", &format!("{{domain: ['{domain}', b.lab.example], policy: one_factor}}"));
        assert_eq!(apps(&source), "b", "{domain}");
        assert!(has_note(&source, "matches no host"));
    }
}

#[test]
fn host_expression_grants_only_the_hosts_that_it_lists() {
    let cases = [
        (r"^(a|b-?c)\.lab\.example$", "a b-c bc"),
        (r"^(?:a|b)\.lab\.example", "a b"),
        (r"(?i)^a[12].lab.example$", "a1 a2"),
        (r"^(.+\.)?lab\.example$", "lab.example wildcard"),
        (r"^(a|b\d+)\.lab\.example$", "a"),
        (r"^[a-z]+\.lab\.example$", ""),
        (r"^[^a]\.lab\.example$", ""),
        (r"^\*\.lab\.example$", ""),
        (r"^A\.lab\.example$", ""),
        (r"^(?P<User>ada)\.lab\.example$", ""),
        (r"^a\.lab", ""),
    ];
    for (expression, expected) in cases {
        let source = import_rules("deny", &format!("{{domain_regex: '{expression}', policy: one_factor}}"));
        assert_eq!(apps(&source), expected, "{expression}");
    }
}

#[test]
fn wildcard_never_admits_a_host_that_a_rule_may_deny() {
    let deep = format!("^{}a{}$", "(".repeat(MAX_GROUP_DEPTH + 1), ")".repeat(MAX_GROUP_DEPTH + 1));
    let wide = format!("^({}a)$", "a|".repeat(MAX_ALTERNATIVES));
    let long = format!("^{}$", "a".repeat(MAX_EXPRESSION_BYTES));
    let cases = [
        ("domain", "a.lab.example", "!a wildcard"),
        ("domain", "{user}.lab.example", "!wildcard"),
        ("domain", "{user}-dev.lab.example", "!wildcard"),
        ("domain", "{user}.home.lab.example", "wildcard"),
        ("domain_regex", r"^(a|b)\.lab\.example", "!a !b wildcard"),
        ("domain_regex", r"^\w+\.other\.example$", "wildcard"),
        ("domain_regex", r"a\.lab\.example$", "!a !wildcard"),
        ("domain_regex", r"^a.b.lab.example$", "!a.b !wildcard"),
        ("domain_regex", r"^admin-\d+\.lab\.example$", "!wildcard"),
        ("domain_regex", r"(?i)^A\.LAB\.example$", "!wildcard"),
        ("domain_regex", r"^a{2}\.lab\.example$", "!wildcard"),
        ("domain_regex", r"^a\.$DOMAIN$", "!wildcard"),
        ("domain_regex", "{{ a }}", "!wildcard"),
        ("domain_regex", "^a$,^b", "!wildcard"),
        ("domain_regex", "^a$", "wildcard"),
        ("domain_regex", &deep, "!wildcard"),
        ("domain_regex", &wide, "!wildcard"),
        ("domain_regex", &long, "!wildcard"),
    ];
    for (key, value, expected) in cases {
        let rules =
            format!("{{{key}: '{value}', policy: deny}}, {{domain: '*.lab.example', policy: bypass, networks: lan}}");
        let source = import_rules("one_factor", &rules);
        assert_eq!(apps(&source), expected, "{value}");
        assert!(source.records.apps.iter().all(|app| app.profile.contains_key("bypass") == app.everyone), "{value}");
    }
}

#[test]
fn bypass_rule_is_converted_or_narrowed_with_a_note() {
    let many = format!("networks: [{}]", "10.0.0.1, ".repeat(MAX_VALUES + 1));
    let cases = [
        ("resources: ['^/ping$', '^/api(/.*)?$']", "/api/", true),
        (r"resources: ['^/ping(\?.*)?$', '^/api([/?].*)?$']", "/api; /api/; /ping", false),
        (r"resources: ['^\/(css|js)/', '^/a($|[/?])']", "/a; /a/; /css/; /js/", false),
        (r"resources: ['^/a/?(\?.*)?$', '^/(\?.*)?$']", "/a; /$,/a/$", false),
        ("resources: ['^/$', '^/index\\.php$']", "", true),
        (r"resources: ['^/a/?(\?.*)?$'], methods: [OPTIONS, POST]", "OPTIONS,POST /a,/a/$", false),
        ("methods: OPTIONS", "OPTIONS /", false),
        ("networks: [lan, vpn]", "10.0.0.0/8,192.0.2.7,fd00::/8", false),
        ("networks: vpn, methods: [GET], resources: '^/api/'", "GET /api/ fd00::/8", false),
        ("networks: [vpn, 127.0.0.1]", "fd00::/8", true),
        (r"resources: ['^/favicon.ico(\?.*)?$']", "/favicon.ico", true),
        (r"resources: ['^/a/.+', '^/b/\d+$', '^/c\?', '^/d\?key=1$', '^/e/.*\.png$', '^/f,/g$']", "", true),
        ("methods: GET, networks: undefined", "", true),
        ("methods: GET, networks: empty", "", true),
        ("methods: GET, networks: '{{ a }}'", "", true),
        ("methods: GET, resources: 'feed'", "", true),
        ("methods: '/a/', networks: lan", "", true),
        ("methods: GET, query: [{key: token}]", "", true),
        ("methods: GET, subject: 'group:a'", "", true),
        (&many, "", true),
    ];
    for (conditions, expected, is_narrowed) in cases {
        let source = import_host(&[&format!("policy: bypass, {conditions}"), "policy: one_factor"]);
        assert_eq!((&*exemptions(&source), loses_exemption(&source)), (expected, is_narrowed), "{conditions}");
        assert_eq!(apps(&source), "a");
    }
}

#[test]
fn bypass_entries_beyond_the_limit_are_noted() {
    let rules = Vec::from_iter((0..=MAX_BYPASS_ENTRIES).map(|n| format!("policy: bypass, networks: 10.0.0.{n}")));
    let source = import_host(&Vec::from_iter(rules.iter().map(String::as_str)));
    assert_eq!(exemptions(&source).split(';').count(), MAX_BYPASS_ENTRIES);
    assert!(loses_exemption(&source));
}

#[test]
fn bypass_entry_of_a_closed_app_is_noted() {
    for (rest, is_closed) in [("policy: deny", true), ("policy: one_factor", false)] {
        assert_eq!(has_note(&import_host(&["policy: bypass, networks: lan", rest]), "no effect"), is_closed);
    }
}

#[test]
fn bypass_never_overrides_an_earlier_rule() {
    let bypass = "policy: bypass, methods: GET, resources: '^/api/', networks: 10.1.0.0/16";
    let cases = [
        ("methods: POST", true),
        ("resources: '^/admin'", true),
        ("networks: [10.2.0.0/16, vpn]", true),
        ("methods: [POST, GET]", false),
        ("resources: '^/(admin|api/keys)'", false),
        ("resources: '^/a.i'", false),
        ("resources: '/admin'", false),
        ("resources: '(?i)^/API'", false),
        ("networks: lan", false),
        ("networks: 10.1.2.3", false),
        ("networks: 0.0.0.0/0", false),
        ("networks: undefined", false),
        ("query: [{key: admin}]", false),
        ("subject: 'group:a'", false),
    ];
    for (condition, is_disjoint) in cases {
        let restriction = format!("policy: two_factor, {condition}");
        let source = import_host(&[&restriction, bypass]);
        assert_eq!([exemptions(&source).is_empty(), loses_exemption(&source)], [!is_disjoint; 2], "{condition}");
        assert_eq!(exemptions(&import_host(&[bypass, &restriction])), "GET /api/ 10.1.0.0/16");
    }
}

#[test]
fn stricter_factor_applies_where_only_the_factor_differs() {
    let at_home = "policy: one_factor, networks: lan";
    let staff = "policy: two_factor, subject: 'group:staff'";
    let cases: [(&[&str], Value); 6] = [
        (&[at_home, "policy: two_factor"], json!([true, []])),
        (&["policy: two_factor, resources: '^/admin'", "policy: one_factor"], json!([true, []])),
        (&[&format!("{at_home}, subject: 'group:staff'"), staff], json!([false, ["staff"]])),
        (&[staff, "policy: one_factor, subject: 'group:a'"], json!([false, ["a", "staff"]])),
        (&[at_home, staff], json!([false, []])),
        (&[at_home, "policy: deny, resources: '^/admin'", "policy: two_factor"], json!([false, []])),
    ];
    for (rules, expected) in cases {
        let source = import_host(rules);
        let app = &source.records.apps[0];
        assert_eq!(json!([app.everyone, app.groups]), expected, "{rules:?}");
        assert!(app.second_factor && has_note(&source, "always requires a second factor"), "{rules:?}");
    }
    assert!(!import_host(&["policy: one_factor", "policy: two_factor"]).records.apps[0].second_factor);
}

#[test]
fn session_lifetimes_are_noted() {
    let source = import("session: {expiration: 1h, cookies: [{inactivity: 5m}]}");
    assert!(has_note(&source, "(expiration, inactivity)"));
    assert!(!has_note(&import("session: {domain: lab.example}"), "session settings"));
}

const SCOPES: &str = "\
definitions: {user_attributes: {role: {expression: 'true'}}}
authentication_backend: {file: {extra_attributes: {gigabytes: {value_type: integer}}}}
identity_providers:
  oidc:
    scopes: {cloud: {claims: [quota, a.b, name, role, email, locality]}}
    claims_policies:
      cloud:
        access_token: [quota]
        custom_claims: {quota: {attribute: gigabytes}, teams: {name: a.b, attribute: groups}, role: {}}
      other: {id_token: [name]}
    clients:
      - {client_id: cloud, scopes: [openid, cloud], claims_policy: cloud}
";

#[test]
fn scope_claims_become_mappings_and_the_others_are_noted() {
    let source = import(SCOPES);
    let expected = json!({
        "a_b": { "source": "groups", "claim": r"a\.b", "targets": ["id_token", "userinfo"] },
        "name": { "source": "property", "claim": "name", "from": "name", "targets": ["id_token", "userinfo"] },
        "quota": {
            "source": "attribute", "claim": "quota", "from": "gigabytes", "type": "number",
            "targets": ["id_token", "access_token", "userinfo", "introspection"],
        },
    });
    assert_eq!(json!(source.records.scopes[0].claim_mappings), expected);

    for text in [r#""role" is not imported: Authelia computes"#, r#""email" is not"#, r#""locality" is not"#] {
        assert!(has_note(&source, text), "{text}");
    }
    assert!(!has_note(&source, "a.b"));
}

#[test]
fn scope_omits_a_claim_that_one_of_its_clients_did_not_receive() {
    for (policy, expected) in [("other", json!(["name"])), ("", json!([]))] {
        let source = import(&format!("{SCOPES}      - {{client_id: b, scopes: [cloud], claims_policy: '{policy}'}}"));
        assert_eq!(Value::from_iter(source.records.scopes[0].claim_mappings.keys().cloned()), expected);
        assert!(has_note(&source, "different claims policies"));
    }
}

#[test]
fn scope_claims_beyond_the_limit_are_noted() {
    let list = |suffix: &str| String::from_iter((0..Scope::MAX_MAPPINGS).map(|n| format!("c{n}{suffix}, ")));
    let config = SCOPES.replace("claims: [", &format!("claims: [{}", list("")));
    let source = import(&config.replace("claims: {", &format!("claims: {{{}", list(": {attribute: groups}"))));
    assert_eq!(source.records.scopes[0].claim_mappings.len(), Scope::MAX_MAPPINGS);
    assert!(has_note(&source, "at most"));
}

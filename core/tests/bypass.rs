//! Bypass entries and calls between an app's origins: their syntax, the check's decisions, and merges.

use serde_json::{Value, json};
use symbolon_core::admin::EditClient;
use symbolon_core::apps::forward_auth::{CheckScope, ProxyCheck, ProxyDecision};
use symbolon_core::config::{MAX_BYPASS_ENTRIES, MAX_BYPASS_ENTRY_BYTES};
use symbolon_core::request::Refusal;
use symbolon_core::state::{BypassAddress, Client, parse_bypass_entries};

use crate::common::cluster::Cluster;
use crate::oauth_fixture::basic;

const OWN_PAGE: (&str, &str) = ("origin", "https://page.example");
const PREFLIGHT: (&str, &str) = ("access-control-request-method", "POST");
const WEBSOCKET: (&str, &str) = ("sec-websocket-version", "13");
const OVERRIDE: (&str, &str) = ("x-http-method-override", "DELETE");

fn start(nodes: usize, mut profile: Value) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(5_000);

    profile["protect"] = true.into();
    profile["origins"] = json!(["wiki.example", "page.example", "http://plain.example", "*.wiki.example"]);
    cluster.add_app(0, "wiki", profile).expect("a valid app");
    cluster.run_ms(5_000);
    cluster
}

fn edit(cluster: &mut Cluster, node: usize, profile: Value) -> Result<Client, Refusal> {
    cluster.ask(node, EditClient { id: "wiki".into(), profile })
}

/// The last node's result for `METHOD [HOST]PATH [ADDRESS]`. A gateway's address starts with `via:`.
fn decide(cluster: &mut Cluster, request: &str, headers: &[(&str, &str)]) -> &'static str {
    let words: Vec<&str> = request.split(' ').collect();
    let (host, path) = words[1].split_at(words[1].find('/').expect("a path"));
    let forwarded = [
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", if host.is_empty() { "wiki.example" } else { host }),
        ("x-forwarded-method", words[0]),
        ("x-forwarded-uri", path),
    ];
    let check = ProxyCheck {
        app: None,
        scope: CheckScope::WholeSite,
        address: words.get(2).map(|address| match address.strip_prefix("via:") {
            Some(gateway) => BypassAddress::Gateway(gateway.parse().expect("an address")),
            None => BypassAddress::Client(address.parse().expect("an address")),
        }),
        headers: forwarded.iter().chain(headers).copied().collect(),
    };

    match cluster.ask(cluster.nodes.len() - 1, check).decision {
        ProxyDecision::Exempt(exemption) => exemption.name(),
        ProxyDecision::SitePath(_) => "site_path",
        ProxyDecision::Verdict(verdict) => verdict.result().name(),
    }
}

#[test]
fn typed_entries_get_one_stored_form() {
    for (typed, expected) in [
        (" post, get  /api/ 10.0.0.0/8 ", "GET,POST /api/ 10.0.0.0/8"),
        ("10.0.0.0/8 GET POST GET /api/", "GET,POST /api/ 10.0.0.0/8"),
        ("FD00:0::/8,192.0.2.7/32,", "192.0.2.7,fd00::/8"),
        ("/api/ 10.0.0.0/8, 192.168.0.0/16", "/api/ 10.0.0.0/8,192.168.0.0/16"),
        ("GET /b,/a$,/$", "GET /$,/a,/b"),
        ("GET,HEAD /a,POST,PUT /b", "GET,HEAD /a | POST,PUT /b"),
        ("OPTIONS /", "OPTIONS /"),
    ] {
        let entries = parse_bypass_entries(typed).unwrap();
        assert_eq!(entries.join(" | "), expected);
        assert_eq!(parse_bypass_entries(&entries[0]).unwrap(), entries[..1]);
    }
}

#[test]
fn malformed_entries_are_refused_with_their_cause() {
    for (id, entries) in [
        ("bypass_entry_incomplete", &["", ",", "GET", "GET /a,POST"][..]),
        ("bypass_entry_unlimited", &["/", "/a /"]),
        ("bypass_entry_ambiguous", &["/api/,10.0.0.0/8", "GET,/api/", "GET /a POST /b"]),
        ("bypass_entry_ambiguous", &["/m 10.0.0.0/8,/n", "10.0.0.1 /m,10.0.0.2", "GET /a,PUT /b 10.0.0.0/8"]),
        ("bypass_item_invalid", &["GTE /a", "api/", "/a lan", "10.0.0.0/33", "10.0.0.*", "10.0.0.0/", "^/api"]),
        ("bypass_path_invalid", &["/api/*", "/a?b", "/a/../b", "/.symbolon/logout", "/a$$"]),
        ("bypass_network_loopback", &["127.0.0.2", "::1", "0.0.0.0/0", "::/0", "::ffff:127.0.0.1"]),
        ("bypass_network_host_bits", &["192.168.1.5/24", "fd00::1/8"]),
    ] {
        for typed in entries {
            assert_eq!(parse_bypass_entries(typed).unwrap_err().message().id, Some(id), "{typed}");
        }
    }

    let padded = |width: usize| parse_bypass_entries(&format!("{:width$}", "/a"));
    assert!(padded(MAX_BYPASS_ENTRY_BYTES).is_ok() && padded(MAX_BYPASS_ENTRY_BYTES + 1).is_err());
}

#[test]
fn request_is_admitted_only_if_all_parts_of_one_entry_match() {
    let cluster = &mut start(1, json!({ "bypass": ["get,post /api/ 10.0.0.0/8", "fd00::/8", "/$,/feed/$,/ping"] }));
    for request in
        ["POST /api/a?b=.. 10.255.0.1", "GET /api/ ::ffff:10.0.0.1", "PUT /a%2Fb fd00::1", "GET /", "PUT /feed/"]
    {
        assert_eq!(decide(cluster, request, &[]), "bypass", "{request}");
    }

    let methods = ["PUT /api/a 10.0.0.1", "HEAD /api/a 10.0.0.1", "get /api/a 10.0.0.1"];
    let paths = ["GET /api 10.0.0.1", "GET /api/../a 10.0.0.1", "GET /feed/a", "GET /feed/$", "GET /ping/"];
    let addresses = ["GET /api/a", "GET /api/a 11.0.0.0", "GET /api/a a00::1", "GET /a 253.0.0.1"];
    for request in methods.into_iter().chain(paths).chain(addresses) {
        assert_eq!(decide(cluster, request, &[]), "unauthenticated", "{request}");
    }

    assert_eq!(decide(cluster, "POST /api/a 10.0.0.1", &[OVERRIDE]), "unauthenticated");
    assert_eq!(decide(cluster, "GET /a fd00::1", &[("remote_user", "alice")]), "forged_header");
    let app_password = basic("eva", "symb-aaaa-aaaa-aaaa-aaaa-aaaa");
    assert_eq!(decide(cluster, "GET /a fd00::1", &[("authorization", &app_password)]), "wrong_password");
    assert_eq!(decide(cluster, "POST /a fd00::1", &[OWN_PAGE]), "cross_origin");
    assert_eq!(decide(cluster, "GET /a fd00::1", &[OWN_PAGE, WEBSOCKET]), "cross_origin");
    assert_eq!(decide(cluster, "GET /.symbolon/logout fd00::1", &[]), "site_path");
}

#[test]
fn gateway_matches_only_an_item_that_names_it_alone() {
    let entries = ["/wide 10.0.0.0/31,10.0.0.0/8,fd00::/8", "/named 10.0.0.1,192.0.2.0/24,fd00::1", "/any"];
    let cluster = &mut start(1, json!({ "bypass": entries }));
    for (request, expected) in [
        ("GET /wide 10.0.0.1", "bypass"),
        ("GET /wide via:10.0.0.1", "unauthenticated"),
        ("GET /wide via:10.0.0.0", "unauthenticated"),
        ("GET /wide via:fd00::1", "unauthenticated"),
        ("GET /named via:10.0.0.1", "bypass"),
        ("GET /named via:fd00::1", "bypass"),
        ("GET /named via:192.0.2.1", "unauthenticated"),
        ("GET /any via:10.0.0.1", "bypass"),
    ] {
        assert_eq!(decide(cluster, request, &[]), expected, "{request}");
    }
}

#[test]
fn disabled_app_admits_no_bypass_or_preflight_until_it_is_enabled() {
    let cluster = &mut start(1, json!({ "bypass": ["/a"], "trust_own_origins": true }));
    for (groups, expected) in [(json!([]), ["unauthenticated"; 2]), (Value::Null, ["bypass", "preflight"])] {
        edit(cluster, 0, json!({ "for": groups })).unwrap();
        assert_eq!([decide(cluster, "GET /a", &[]), decide(cluster, "OPTIONS /", &[OWN_PAGE, PREFLIGHT])], expected);
    }
}

#[test]
fn only_exact_origins_of_an_app_that_opted_in_call_each_other() {
    let cluster = &mut start(1, json!({ "trust_own_origins": true, "bypass": ["10.0.0.0/8"] }));
    let calls = |cluster: &mut Cluster, host: &str, page: &str| {
        [("POST", ("accept", "*/*")), ("GET", WEBSOCKET), ("OPTIONS", PREFLIGHT)]
            .map(|(method, header)| decide(cluster, &format!("{method} {host}/"), &[("origin", page), header]))
    };
    assert_eq!(calls(cluster, "", OWN_PAGE.1), ["unauthenticated", "unauthenticated", "preflight"]);
    assert_eq!(decide(cluster, "POST / 10.0.0.1", &[OWN_PAGE]), "bypass");

    let refused = ["cross_origin", "cross_origin", "unauthenticated"];
    for page in [
        "http://plain.example",
        "https://a.wiki.example",
        "https://*.wiki.example",
        "https://page.example:8443",
        "null",
    ] {
        assert_eq!(calls(cluster, "", page), refused, "{page}");
    }
    assert_eq!(calls(cluster, "a.wiki.example", OWN_PAGE.1), refused);

    assert_eq!(decide(cluster, "POST /", &[OWN_PAGE, PREFLIGHT]), "unauthenticated");
    for headers in [&[OWN_PAGE][..], &[OWN_PAGE, PREFLIGHT, OVERRIDE], &[OWN_PAGE, PREFLIGHT, WEBSOCKET]] {
        assert_eq!(decide(cluster, "OPTIONS /", headers), "unauthenticated", "{headers:?}");
    }

    edit(cluster, 0, json!({ "trust_own_origins": false })).unwrap();
    assert_eq!(calls(cluster, "", OWN_PAGE.1), refused);
}

#[test]
fn removal_wins_over_a_later_edit_that_spells_the_entry_differently() {
    let cluster = &mut start(2, json!({ "bypass": ["GET,POST /a"], "trust_own_origins": true }));
    cluster.set_partitioned(0, 1, true);
    edit(cluster, 0, json!({ "bypass": [], "trust_own_origins": null })).unwrap();
    cluster.run_ms(1_000);
    edit(cluster, 1, json!({ "bypass": ["post, get /a", "PUT /b"] })).unwrap();
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);

    for node in &cluster.nodes {
        let app = node.view.get::<Client>("wiki").unwrap();
        assert_eq!(json!([app.bypass, app.trust_own_origins]), json!([["PUT /b"], null]));
    }
}

#[test]
fn too_many_entries_are_refused_and_their_merge_admits_nothing() {
    let cluster = &mut start(2, json!({}));
    let entries: Vec<String> = (0..=MAX_BYPASS_ENTRIES).map(|number| format!("/{number}")).collect();
    assert!(edit(cluster, 0, json!({ "bypass": entries })).is_err());

    cluster.set_partitioned(0, 1, true);
    edit(cluster, 0, json!({ "bypass": entries[1..] })).unwrap();
    edit(cluster, 1, json!({ "bypass": entries[..1] })).unwrap();
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);
    assert_eq!(["GET /0", "GET /1"].map(|request| decide(cluster, request, &[])), ["unauthenticated"; 2]);
}

//! `symbolon settings`: its arguments, and tests that run on every node against mock servers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use axum::routing::{get, post};
use axum::{Json, Router};
use hyper::StatusCode;
use serde_json::{Value, json};
use symbolon_api::presets::PRESETS;
use symbolon_server::i18n::recognize;
use symbolon_server::runtime::ports::{BoxFuture, Connector, Ports};

use crate::common::slapd::{self, BIND_CREDENTIALS, Slapd};
use crate::common::smtp::{ACCOUNT, PLAIN, Smtp, SmtpBehavior, Tls};
use crate::common::solo::SingleNode;
use crate::common::trio::TestCluster;
use crate::common::wait::eventually;
use crate::common::{TestNode, WriteGate, free_address, init_node_dir, path_in, symbolon};

const CLIENT_SECRET: &str = "the secret of the client";
const USERS_LDIF: &str = "\
dn: uid=ada,dc=example,dc=org
objectClass: inetOrgPerson
uid: ada
cn: Ada Lovelace
sn: Lovelace

dn: cn=it,dc=example,dc=org
objectClass: groupOfNames
cn: it
member: uid=ada,dc=example,dc=org
";

fn with_prefix<'a>(prefix: &[&'a str], arguments: &'a [String]) -> Vec<&'a str> {
    prefix.iter().copied().chain(arguments.iter().map(String::as_str)).collect()
}

/// Runs a test at n1, and returns the status of each node and the details of all. `secret` is its standard input.
#[track_caller]
fn test_settings(trio: &TestCluster, arguments: &[&str], secret: &str) -> (Vec<String>, String) {
    let output = trio.run(0, &[&["settings", "test"], arguments].concat(), secret);
    let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(secret.is_empty() || !printed.contains(secret), "{printed}");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{printed}"));
    assert_eq!(output.status.code(), Some(i32::from(result["ok"] != true)), "{printed}");
    let nodes = result["nodes"].as_array().expect("nodes");
    let texts =
        |field: &str| nodes.iter().map(|node| node[field].as_str().expect("text").to_owned()).collect::<Vec<_>>();
    assert_eq!(texts("node"), ["n1", "n2", "n3"]);
    (texts("status"), texts("detail").join("\n"))
}

/// Starts a cluster, and waits until n1 can query its peers.
fn cluster() -> TestCluster {
    let trio = TestCluster::start();
    await_peers(&trio);
    trio
}

fn await_peers(trio: &TestCluster) {
    eventually("all nodes answer", || trio.run(0, &["settings", "test", "pages", "name=Acme"], "").status.success());
}

/// A provider that accepts one client secret and no code. Returns its issuer URL.
async fn mock_provider() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let issuer = format!("http://{}", listener.local_addr().expect("it is bound"));
    let metadata = |path: &str, keys: &str| {
        let document = json!({
            "issuer": format!("{issuer}{path}"),
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "jwks_uri": format!("{issuer}{keys}"),
            "token_endpoint_auth_methods_supported": ["client_secret_post"],
        });
        get(move || std::future::ready(Json(document.clone())))
    };
    let token = |rejection: (StatusCode, &'static str), acceptance: (StatusCode, &'static str)| {
        post(move |form: String| async move {
            let fields: BTreeMap<String, String> = serde_urlencoded::from_str(&form).expect("a form");
            let (status, error) = if fields["client_secret"] == CLIENT_SECRET { acceptance } else { rejection };
            (status, Json(json!({ "error": error, "error_description": fields["client_secret"] })))
        })
    };
    let keys = json!({ "keys": [{ "kty": "EC", "crv": "P-256", "x": "A".repeat(43), "y": "A".repeat(43) }] });
    let github = token((StatusCode::OK, "incorrect_client_credentials"), (StatusCode::OK, "bad_verification_code"));
    let router = Router::new()
        .route("/.well-known/openid-configuration", metadata("", "/jwks"))
        .route("/other/.well-known/openid-configuration", metadata("", "/jwks"))
        .route("/keyless/.well-known/openid-configuration", metadata("/keyless", "/no-keys"))
        .route("/jwks", get(move || std::future::ready(Json(keys.clone()))))
        .route("/no-keys", get(async || Json(json!({ "keys": [] }))))
        .route(
            "/token",
            token((StatusCode::UNAUTHORIZED, "invalid_client"), (StatusCode::BAD_REQUEST, "invalid_grant")),
        )
        .route("/login/oauth/access_token", github)
        .route("/api/v3/user", get(async || StatusCode::UNAUTHORIZED));
    tokio::spawn(async move { axum::serve(listener, router).await });
    issuer
}

/// Writes a CA bundle of more than 16 KiB. Returns the argument for it.
fn large_ca(dir: &Path) -> String {
    let ca = std::fs::read_to_string(dir.join("node/tls/ca.pem")).expect("init wrote it");
    std::fs::write(dir.join("bundle.pem"), ca.repeat((20 << 10) / ca.len() + 1)).expect("our directory");
    format!("ca=@{}", path_in(dir, "bundle.pem"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn mail_is_tested_on_every_node_and_a_stored_password_stays_with_its_server() {
    let mut trio = cluster();
    let (tls, manners) =
        (trio.dir.path().join("node/tls"), SmtpBehavior { tls: Tls::OnRequest, asks_password: true, ..PLAIN });
    let (mut smtp, other) = (Smtp::start(&tls, manners).await, Smtp::start(&tls, manners).await);
    let (server, user) = (format!("server={}", smtp.url()), format!("user={}", ACCOUNT.0));
    let values = [server, user, large_ca(trio.dir.path()), "from=login@example.org".into(), "password=-".into()];
    assert_eq!(test_settings(&trio, &with_prefix(&["mail"], &values), "a wrong password").0, ["failed"; 3]);
    assert_eq!(test_settings(&trio, &with_prefix(&["mail"], &values), ACCOUNT.1).0, ["passed"; 3]);
    assert!(smtp.is_empty());
    assert_eq!(
        trio.run_expecting(0, &["settings", "show", "mail"], "", 0)["source"],
        "default",
        "a test saves nothing"
    );

    trio.run_expecting(1, &with_prefix(&["settings", "set", "mail", "--wait", "all"], &values), ACCOUNT.1, 0);
    assert_eq!(test_settings(&trio, &["mail", "--to", "eva@example.org"], "").0, ["passed"; 3]);
    assert!(smtp.next_mail().await.to.contains("eva@example.org"));
    assert!(smtp.is_empty(), "only one node sends an email");
    let moved = format!("server={}", other.url());
    for refused in [
        &["mail", moved.as_str()][..],
        &["mail", "--user", "ada"],
        &["mail", "--to", "eva"],
        &["pages", "--to", "a@b.example"],
    ] {
        let output = trio.run(0, &[&["settings", "test"], refused].concat(), "");
        assert!(output.status.code() == Some(1) && output.stdout.is_empty(), "{refused:?}: {output:?}");
    }

    // The file of n2 names a server that is down.
    let file = std::fs::read_to_string(trio.config(1)).expect("init wrote it");
    let section = format!("[mail]\nserver = \"smtp://{}\"\nfrom = \"n2@example.org\"", free_address());
    std::fs::write(trio.config(1), format!("{file}\n{section}\n")).expect("our directory");
    trio.stop(1);
    trio.serve(1);
    await_peers(&trio);
    trio.stop(2);
    assert_eq!(test_settings(&trio, &["mail"], "").0, ["passed", "failed", "unreachable"]);
    let (statuses, details) = test_settings(&trio, &["mail", "from=other@example.org"], "");
    assert_eq!(statuses, ["passed", "passed", "unreachable"]);
    let is_note = |line: &&str| recognize(line).is_some_and(|found| found.id() == "settings_test_overridden");
    assert_eq!(details.lines().filter(is_note).count(), 1, "{details}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn provider_test_checks_metadata_keys_and_client_credentials() {
    let (trio, url) = (cluster(), mock_provider().await);
    let issuer = |path: &str| vec![format!("issuer={url}{path}")];
    let github = || vec!["--preset=github".to_owned(), format!("base_url={url}")];
    for (values, secret, status, message) in [
        (issuer(""), CLIENT_SECRET, "passed", Some("settings_test_client_not_rejected")),
        (issuer(""), "a wrong secret", "failed", Some("settings_test_client_rejected")),
        (issuer("/other"), CLIENT_SECRET, "failed", None),
        (issuer("/keyless"), CLIENT_SECRET, "failed", Some("settings_test_no_keys")),
        (issuer("/missing"), CLIENT_SECRET, "failed", Some("settings_test_http_status")),
        (vec![format!("issuer=http://{}", free_address())], CLIENT_SECRET, "failed", None),
        (github(), CLIENT_SECRET, "passed", Some("settings_test_client_not_rejected")),
        (github(), "a wrong secret", "failed", Some("settings_test_client_rejected")),
    ] {
        let arguments = with_prefix(&["upstream.work", "client_id=us", "client_secret=-"], &values);
        let (statuses, details) = test_settings(&trio, &arguments, secret);
        assert_eq!(statuses, [status; 3], "{values:?}: {details}");
        let has = |id: &str| details.lines().any(|line| recognize(line).is_some_and(|found| found.id() == id));
        assert!(message.is_none_or(has), "{values:?}: {details}");
    }
    assert_eq!(test_settings(&trio, &["policies", "min_password_length=14"], "").0, ["passed"; 3]);
}

#[test]
fn directory_test_checks_every_server_and_shows_mapped_groups() {
    if !slapd::is_available() {
        return;
    }
    let trio = cluster();
    let slapd = Slapd::start(&trio.dir.path().join("node/tls"), "", USERS_LDIF);
    let ca = format!("ca=@{}", path_in(trio.dir.path(), "node/tls/ca.pem"));
    let values = [ca, format!("bind_dn={}", BIND_CREDENTIALS.0), "password=-".into()];
    let (urls, people) = (format!("urls={},{}", slapd.ldaps, slapd.ldap), "people=dc=example,dc=org");
    let (urls, one_down) = (urls.as_str(), format!("urls={},ldaps://{}", slapd.ldaps, free_address()));
    let run = |more: &[&str], password| {
        test_settings(&trio, &[&with_prefix(&["directory"], &values)[..], more].concat(), password)
    };

    let (statuses, details) =
        run(&[urls, people, "groups=cn=it,dc=example,dc=org = operators", "--user=ada"], BIND_CREDENTIALS.1);
    assert_eq!(statuses, ["passed"; 3], "{details}");
    assert_eq!(details.matches("operators").count(), 6, "two servers on three nodes: {details}");
    for (more, password) in [
        (&[urls, people][..], "a wrong password"),
        (&[one_down.as_str(), people], BIND_CREDENTIALS.1),
        (&[urls, "people=ou=absent,dc=example,dc=org"], BIND_CREDENTIALS.1),
        (&[urls, people, "filter=(uid=absent)"], BIND_CREDENTIALS.1),
        (&[urls, people, "id=absentAttribute"], BIND_CREDENTIALS.1),
        (&[urls, people, "groups=cn=absent,dc=example,dc=org = staff"], BIND_CREDENTIALS.1),
        (&[urls, people, "--user=absent"], BIND_CREDENTIALS.1),
    ] {
        assert_eq!(run(more, password).0, ["failed"; 3], "{more:?}");
    }
}

#[test]
fn arguments_become_typed_values_and_secrets_are_never_printed() {
    let solo = SingleNode::start("");
    let set = |arguments: &[&str], input: &str| solo.run_json(&[&["settings", "set"], arguments].concat(), input);
    let values = |section: &str| solo.run_json(&["settings", "show", section], "")["values"].take();
    let (logo, secret) = (path_in(solo.dir.path(), "logo.svg"), path_in(solo.dir.path(), "secret"));
    std::fs::write(&logo, "<svg xmlns=\"http://www.w3.org/2000/svg\"/>").expect("our directory");
    std::fs::write(&secret, format!("{CLIENT_SECRET}\n")).expect("our directory");

    set(&["pages", "name=Example Org", "help=42", &format!("logo=@{logo}")], "");
    assert_eq!((&values("pages")["name"], &values("pages")["help"]), (&json!("Example Org"), &json!("42")));
    solo.run_json(&["settings", "unset", "pages", "help", "logo"], "");
    assert_eq!(values("pages"), json!({ "name": "Example Org" }));

    let from_file = format!("client_secret=@{secret}");
    set(&["upstream.work", "--preset", "github", "organization=acme", "client_id=1", &from_file, "title=Work"], "");
    set(&["upstream.work", "allowed_groups+=acme/a team,other", "allowed-groups-=other", "trust_email=no"], "");
    let work = values("upstream.work");
    assert_eq!((&work["title"], &work["allowed_groups"]), (&json!("Work"), &json!(["acme", "acme/a team"])));
    let typed = solo.run(&["settings", "set", "upstream.work", &format!("client_secret={CLIENT_SECRET}")], "");
    assert!(typed.status.success() && String::from_utf8_lossy(&typed.stderr).contains("warning"), "{typed:?}");
    for arguments in [&["list"][..], &["show", "upstream.work"], &["set", "upstream.work", CLIENT_SECRET]] {
        let output = solo.run(&[&["settings"], arguments].concat(), "");
        assert!(!String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(CLIENT_SECRET));
    }
    solo.run_json(&["settings", "remove", "upstream.work"], "");
    solo.run_failing(&["settings", "show", "upstream.work"]);

    for (arguments, code) in [
        (&["pages"][..], 2),
        (&["branding", "name=x"], 2),
        (&["pages", "nmae=x"], 2),
        (&["pages", "logo=@absent.png"], 2),
        (&["mail", "password=-"], 2),
        (&["mail", "plain=perhaps"], 2),
        (&["mail", "--preset", "google"], 2),
        (&["upstream.work", "--preset", "entra", "tenant=common"], 2),
        (&["pages", "accent=#ffffff"], 1),
    ] {
        let output = solo.run(&[&["settings", "set"], arguments].concat(), "");
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
    }
    assert_eq!(values("pages"), json!({ "name": "Example Org" }));

    // The operator needs no sign-in, so a policy that no administrator satisfies can be undone.
    for scope in ["everyone", "off"] {
        set(&["policies", &format!("two_factor={scope}"), "two_factor_grace_days=0", "two_factor_groups="], "");
        assert_eq!(values("policies")["two_factor"], scope);
    }
}

#[test]
fn emptied_allowed_groups_admit_no_one_until_the_list_is_lifted_explicitly() {
    let solo = SingleNode::start("");
    let set = |values: &[&str]| {
        let saved = solo.run_json(&[&["settings", "set", "upstream.work"], values].concat(), "");
        saved["values"]["allowed_groups"].clone()
    };
    let is_reported =
        || String::from_utf8_lossy(&solo.run(&["status"], "").stderr).contains("allowed_groups is empty");
    let provider = ["issuer=https://work.example", "client_id=a", "client_secret=b"];

    let refused = solo.run_failing(&[&["settings", "set", "upstream.work"][..], &provider].concat());
    assert!(refused.contains("allowed_groups") && refused.contains("new_users"), "{refused}");
    assert_eq!(set(&[&provider[..], &["allowed_groups=staff"]].concat()), json!(["staff"]));
    assert!(!is_reported());

    assert_eq!(set(&["allowed_groups-=staff"]), json!([]));
    assert!(is_reported());
    solo.run_failing(&["settings", "unset", "upstream.work", "allowed_groups"]);

    assert_eq!(set(&["allowed_groups=null", "new_users=yes"]), Value::Null);
    solo.run_failing(&["settings", "set", "upstream.work", "allowed_groups-=staff"]);
    assert_eq!(set(&["allowed_groups="]), json!([]));
}

#[test]
fn every_preset_yields_valid_settings_and_has_translated_hints() {
    let solo = SingleNode::start("");
    let listed: Value = serde_json::from_slice(&symbolon(&["--json", "settings", "presets"]).stdout).expect("JSON");
    assert_eq!(listed.as_array().map(Vec::len), Some(PRESETS.len()));
    for preset in PRESETS {
        let section =
            if preset.section == "upstream" { format!("upstream.{}", preset.name) } else { "directory".into() };
        let mut arguments = vec![section, format!("--preset={}", preset.name), "--same-users".into()];
        arguments.extend(preset.parameter.map(|parameter| format!("{}={}", parameter.name, parameter.example)));
        arguments.extend(preset.required_keys.iter().map(|key| format!("{key}=a-value")));
        // A tenant includes its guests, so this preset leaves the choice of users to the administrator.
        arguments.extend((preset.name == "entra").then(|| "allowed_groups=staff".to_owned()));
        // The presets name servers that must not be contacted.
        arguments.extend((preset.section == "directory").then(|| format!("urls=ldaps://{}", free_address())));
        assert_eq!(solo.run_json(&with_prefix(&["settings", "set"], &arguments), "")["source"], "cluster");
        let problem = preset.values("?").err();
        for message in preset.hints.iter().copied().chain(problem.as_deref()) {
            assert!(recognize(message).is_some(), "{message}");
        }
    }
}

/// Resolves every name to a link-local address, and has no client that could connect to it.
struct LinkLocalNames;

impl Connector for LinkLocalNames {
    fn resolve(&self, _host: &str) -> BoxFuture<Vec<IpAddr>> {
        Box::pin(std::future::ready(vec![IpAddr::from([169, 254, 0, 1])]))
    }
}

#[tokio::test]
async fn test_refuses_a_name_with_a_link_local_address_before_it_connects() {
    let replace = |ports: &mut Ports| ports.connector = Arc::new(LinkLocalNames);
    let world =
        TestNode::spawn_with(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true")], WriteGate::default(), replace)
            .await;
    world.wait_until_ready().await;
    world.login("alice", "alice123").await.expect(200);
    for (section, values) in [
        ("mail", json!({ "server": "smtp://localhost", "from": "login@example.org" })),
        ("directory", json!({ "urls": ["ldaps://localhost"], "people": "dc=example,dc=org" })),
    ] {
        let (path, body) = (format!("/api/admin/settings/{section}/test"), json!({ "values": values }));
        let result = world.json("POST", &path, Some(body)).await.expect(200).json();
        let id = result["nodes"][0]["detail"].as_str().and_then(recognize).map(|found| found.id().to_owned());
        assert_eq!((&result["ok"], id.as_deref()), (&json!(false), Some("settings_test_link_local")), "{result}");
    }
}

#[test]
fn adopt_copies_the_sections_of_the_file() {
    let solo = SingleNode::start("[pages]\nname = \"From the file\"");
    solo.run_failing(&["settings", "set", "pages", "name=Other"]);
    let adopted = solo.run_json(&["settings", "adopt"], "");
    assert_eq!(
        (&adopted["changed"], &adopted["sections"][0]["section"]),
        (&json!(true), &json!("pages")),
        "{adopted}"
    );
    assert_eq!(solo.run_json(&["settings", "adopt", "pages"], "")["changed"], false);
}

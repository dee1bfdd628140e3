//! `symbolon import authelia` without a users file, tested against a real slapd.

use std::path::Path;

use serde_json::{Value, json};
use symbolon_core::config::MAX_IMPORT_BATCH;
use symbolon_core::login::totp;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;

use crate::common::process::{NodeProcess, stderr_text};
use crate::common::slapd::{self, Slapd};
use crate::common::solo::SingleNode;
use crate::common::trio::TestCluster;
use crate::common::{free_address, path_in};

const PASSWORD: &str = "in the directory";
const TOTP_SECRET: &[u8] = b"12345678901234567890";
const APP: &str = "wiki.example.org";
const CONFIGURATION: &str = "\
authentication_backend: {ldap: {base_dn: 'dc=example,dc=org'}}
webauthn: {disable: true}
access_control:
  rules:
  - {domain: wiki.example.org, policy: deny, subject: 'user:tom'}
  - {domain: wiki.example.org, policy: one_factor, subject: 'group:family'}
";
const GROUP: &str = "\
dn: cn=family,dc=example,dc=org
objectClass: groupOfNames
cn: family
member: uid=eva,dc=example,dc=org
member: uid=tom,dc=example,dc=org
";

/// Starts a directory with these users, and connects the node to it. The first of the node's two URLs is unreachable.
fn connect(dir: &Path, node: &NodeProcess, names: &[&str]) -> Slapd {
    let entry = |name: &&str| {
        format!(
            "dn: uid={name},dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: {name}\ncn: {name}\nsn: {name}\n\
             mail: {name}@ldap.example\nuserPassword: {PASSWORD}\n\n"
        )
    };
    let slapd = Slapd::start(&dir.join("node/tls"), "", &(Vec::from_iter(names.iter().map(entry)).concat() + GROUP));

    let urls = format!("urls=ldaps://{},{}", free_address(), slapd.ldaps);
    let ca = format!("ca=@{}", path_in(dir, "node/tls/ca.pem"));
    configure(node, &[&urls, &ca, "people=dc=example,dc=org", "groups+=dc=example,dc=org", "login=uid,mail"]);
    slapd
}

fn configure(node: &NodeProcess, fields: &[&str]) {
    let output = node.run(&[&["settings", "set", "directory"], fields].concat(), "");
    assert!(output.status.success(), "{}", stderr_text(&output));
}

/// Writes Authelia's files with an authenticator app and a `sub` for each user, and returns their directory.
fn export(dir: &Path, names: &[&str]) -> String {
    let secret = data_encoding::BASE64.encode(data_encoding::BASE32.encode(TOTP_SECRET).as_bytes());
    let totp = |name| json!({ "username": name, "algorithm": "SHA1", "digits": 6, "period": 30, "secret": secret });
    let identifier = |name| json!({ "username": name, "service": "openid", "identifier": format!("old-{name}") });

    std::fs::create_dir_all(dir.join("export")).expect("our directory");
    for (file, text) in [
        ("configuration.yml", CONFIGURATION.to_owned()),
        ("totp.yml", format!("totp_configurations: {}", Value::from_iter(names.iter().map(totp)))),
        ("identifiers.yml", format!("identifiers: {}", Value::from_iter(names.iter().map(identifier)))),
    ] {
        std::fs::write(dir.join("export").join(file), text).expect("our directory");
    }
    path_in(dir, "export")
}

#[test]
fn users_keep_their_password_factor_sub_groups_and_denials() {
    if !slapd::is_available() {
        return;
    }
    let solo = SingleNode::start("");
    let _slapd = connect(solo.dir.path(), &solo.node, &["eva", "tom", "kim", "bob"]);
    let files = export(solo.dir.path(), &["eva", "kim", "bob", "gone"]);
    let cookie = solo.node.login("eva", PASSWORD).cookie.unwrap().to_string();
    let session_status = |cookie: &str| solo.node.request(("GET", "/api/auth/session"), Some(cookie), None).status;

    // A local user is also named bob.
    assert!(solo.run_failing(&["import", "authelia", &files, "--yes"]).contains("--skip-user"));
    let import =
        |flag| solo.run_json(&["import", "authelia", &files, "--map-user", "bob=bob@ldap.example", flag], "");
    let plan = import("--plan");
    assert_eq!(plan["users"], json!({ "created": 3, "existing": 1, "already_imported": 0, "skipped": 1 }));
    assert!(
        plan["notices"].as_array().unwrap().iter().any(|it| it["code"] == "not_in_directory" && it["name"] == "gone")
    );
    solo.run_failing(&["user", "show", "kim"]);
    assert_eq!(session_status(&cookie), 200);

    assert_eq!(import("--yes")["imported"], true);
    assert_eq!(session_status(&cookie), 401);
    for (typed, user, sub) in
        [("eva", "eva", "old-eva"), ("kim", "kim", "old-kim"), ("bob@ldap.example", "bob-2", "old-bob")]
    {
        assert_eq!(solo.node.login(typed, PASSWORD).body["error"], "second_factor_required", "{typed}");
        assert_eq!(solo.run_json(&["user", "show", user], "")["sub"], sub);
    }
    assert_eq!(solo.node.login("bob", "alice123").status, 200);
    assert_eq!(solo.run_json(&["user", "show", "tom"], "")["groups"], json!(["family"]));
    assert_eq!(
        ["eva", "tom", "kim"].map(|it| solo.run(&["why", it, APP], "").status.success()),
        [true, false, false]
    );

    let code = totp::code(TOTP_SECRET, SystemClock::default().now().wall);
    let body = json!({ "username": "kim", "password": PASSWORD, "code": code });
    let cookie = solo.node.request(("POST", "/api/auth/login"), None, Some(&body)).cookie.unwrap().to_string();
    assert_eq!(import("--yes")["imported"], false);
    assert_eq!(session_status(&cookie), 200, "a repeated import signs no user out");
}

#[test]
fn missing_unreachable_or_hanging_directory_stops_the_import() {
    if !slapd::is_available() {
        return;
    }
    let solo = SingleNode::start("");
    let files = export(solo.dir.path(), &["eva"]);
    let import = ["import", "authelia", &files, "--yes"];
    assert!(solo.run_failing(&import).contains("settings set directory"));

    let mut slapd = connect(solo.dir.path(), &solo.node, &["eva"]);
    slapd.stop();
    assert!(solo.run_failing(&import).contains(&slapd.ldaps));

    let hanging = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    configure(
        &solo.node,
        &[&format!("urls=ldaps://{}", hanging.local_addr().unwrap()), "timeout_ms=100", "--same-users"],
    );
    assert!(solo.run_failing(&import).contains("timed out"));
    solo.run_failing(&["app", "show", APP]);
}

#[test]
fn import_of_several_batches_succeeds_only_once_all_nodes_have_it() {
    if !slapd::is_available() {
        return;
    }
    let mut cluster = TestCluster::start();
    let names = Vec::from_iter((0..=MAX_IMPORT_BATCH).map(|number| format!("user{number}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let _slapd = connect(cluster.dir.path(), &cluster.nodes[0], &names);
    let files = export(cluster.dir.path(), &names);
    let import = |timeout| ["import", "authelia", files.as_str(), "--yes", "--timeout", timeout];

    cluster.stop(2);
    assert_eq!(cluster.run_expecting(0, &import("0.1"), "", 3)["users"]["created"], names.len());
    assert_eq!(cluster.run_expecting(0, &import("0.1"), "", 3)["users"]["already_imported"], names.len());

    cluster.serve(2);
    cluster.run_expecting(0, &import("30"), "", 0);
    cluster.nodes[2].wait_until_ready();
    assert_eq!(cluster.nodes[2].login("user99", PASSWORD).body["error"], "second_factor_required");
}

//! Cluster-wide settings through the admin API: validation, secrets, overrides, and changes that apply without a restart.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use symbolon_core::state::{MAX_SITE_LOGO_BYTES, SectionName};
use symbolon_server::config;
use symbolon_server::settings::{SectionCandidate, UpdateMode};

use crate::common::browser::html;
use crate::common::slapd::{self, BIND_CREDENTIALS, Slapd};
use crate::common::smtp::{ACCOUNT, PLAIN, Smtp, SmtpBehavior, Tls};
use crate::common::wait::wait_until;
use crate::common::{self, TestNode, TestResponse, init_node_dir};

const PLAIN_HTTP: (&str, &str) = ("SYMBOLON_HTTP__PLAIN", "true");
const SECRET: &str = "a-secret-that-no-response-contains";

async fn start(dir: tempfile::TempDir, environment: &[(&str, &str)]) -> TestNode {
    let world = TestNode::start_in(dir, &[&[PLAIN_HTTP], environment].concat()).await;
    world.login("alice", "alice123").await.expect(200);
    world
}

async fn write_section(world: &TestNode, method: &str, section: &str, values: Value) -> TestResponse {
    world.json(method, &format!("/api/admin/settings/{section}"), Some(json!({ "values": values }))).await
}

async fn send_mail(world: &TestNode) -> TestResponse {
    world.json("POST", "/api/admin/mail/test", Some(json!({ "to": "eva@example.org" }))).await
}

fn mail() -> Value {
    json!({ "server": "smtps://mail.example.org", "from": "login@example.org", "user": "login", "password": SECRET })
}

fn ldap() -> Value {
    json!({ "urls": ["ldaps://ldap.example.org"], "people": "dc=example", "bind_dn": "cn=node", "password": SECRET })
}

fn provider() -> Value {
    json!({ "issuer": "https://work.example", "client_id": "symbolon", "client_secret": SECRET, "new_users": true })
}

fn png(length: usize) -> Vec<u8> {
    b"\x89PNG\r\n\x1a\n".iter().copied().chain(std::iter::repeat(7)).take(length).collect()
}

#[tokio::test]
async fn invalid_change_names_its_key_and_leaves_the_stored_value() {
    let world = start(init_node_dir(), &[]).await;
    for (section, values) in [("mail", mail()), ("directory", ldap()), ("upstream.work", provider())] {
        write_section(&world, "PUT", section, values).await.expect(200);
    }
    let before = world.admin_get("settings").await;
    let cases = [
        ("mail", json!({ "server": "mail.example.org", "password": "new" }), "server"),
        ("mail", json!({ "server": "smtps://other.example.org" }), "password"),
        ("mail", json!({ "password": [SECRET] }), "password"),
        ("mail", json!({ "password": null }), "user"),
        ("mail", json!({ "from": null }), "from"),
        ("mail", json!({ "plain": "yes" }), "plain"),
        ("mail", json!({ "password_file": "password.txt" }), "password_file"),
        ("mail", json!({ "ca": "tls/ca.pem", "password": "new" }), "ca"),
        ("directory", json!({ "nodes": "cn=topology" }), "nodes"),
        ("directory", json!({ "people": null }), "people"),
        ("directory", json!({ "filter": "objectClass=person" }), "filter"),
        ("directory", json!({ "timeout_ms": 1 }), "timeout_ms"),
        ("directory", json!({ "groups": ["it"] }), "groups"),
        ("directory", json!({ "bind_dn": "cn=other" }), "password"),
        ("upstream.work", json!({ "client_id": "other" }), "client_secret"),
        ("upstream.work", json!({ "client_secret_file": "secret.txt" }), "client_secret_file"),
        ("upstream.work", json!({ "userinfo_endpoint": "https://work.example/me" }), "userinfo_endpoint"),
        ("upstream.work", json!({ "new_users": null }), "allowed_groups"),
        ("upstream.new", json!({ "client_id": "a", "client_secret": "b" }), "issuer"),
        ("upstream.new", json!({ "type": "github", "client_id": "a", "client_secret": "b" }), "allowed_groups"),
        ("pages", json!({ "accent": "#ffffff" }), "accent"),
        ("pages", json!({ "texts": ["it.toml"] }), "texts"),
        ("pages", json!({ "logo": STANDARD.encode("not an image") }), "logo"),
        ("pages", json!({ "logo": STANDARD.encode(png(MAX_SITE_LOGO_BYTES + 1)) }), "logo"),
    ];
    for (section, values, key) in cases {
        let error = write_section(&world, "PATCH", section, values).await.expect_error(400, "invalid").json();
        let message = error["message"].as_str().expect("a message");
        assert!(message.starts_with(&format!("{key}: ")) && !message.contains(SECRET), "{section}.{key}: {message}");
    }
    let moved = json!({ "urls": ["ldaps://other.example.org"], "password": "new" });
    write_section(&world, "PATCH", "directory", moved).await.expect_error(409, "same_users_required");
    write_section(&world, "PUT", "upstream.Work", provider()).await.expect_error(404, "not_found");
    assert_eq!(world.admin_get("settings").await, before);
}

#[tokio::test]
async fn secrets_are_kept_but_never_returned_audited_or_stored_in_clear() {
    let world = start(init_node_dir(), &[]).await;
    let mut seen = write_section(&world, "PUT", "mail", mail()).await.expect(200).json().to_string();
    let unchanged = write_section(&world, "PUT", "mail", mail()).await.expect(200).json();
    assert_eq!(unchanged["changed"], false, "{unchanged}");
    let edited = write_section(&world, "PATCH", "mail", json!({ "from": "id@example.org", "plain": false })).await;
    assert_eq!(edited.expect(200).json()["secrets"], json!(["password"]));
    let (list, audit) = (world.admin_get("settings").await, world.admin_get("audit").await);
    assert_eq!(list["cluster_secrets"], json!(["mail.password"]));
    let lines = audit["lines"].as_array().expect("lines").iter().filter(|line| line["action"] == "save_settings");
    let keys: Vec<&Value> = lines.map(|line| &line["details"]["keys"]).collect();
    assert_eq!(keys.len(), 2, "{audit}");
    assert!(keys.contains(&&json!(["mail.from"])), "{audit}");
    assert!(keys.contains(&&json!(["mail.from", "mail.password", "mail.server", "mail.user"])), "{audit}");

    seen += &format!("{list}{audit}");
    let (data, _dir) = (world.settings.data_dir.clone(), world.stop().await);
    for file in std::fs::read_dir(data).expect("the data directory") {
        seen += &String::from_utf8_lossy(&std::fs::read(file.expect("a file").path()).unwrap_or_default());
    }
    assert!(!seen.contains(SECRET));
}

#[tokio::test]
async fn mail_applies_at_once_and_after_a_reload_and_a_restart() {
    let dir = init_node_dir();
    let tls = dir.path().join("node/tls");
    let mut server = Smtp::start(&tls, SmtpBehavior { tls: Tls::FromTheStart, asks_password: true, ..PLAIN }).await;
    let ca = std::fs::read_to_string(tls.join("ca.pem")).expect("init wrote it");
    let world = start(dir, &[]).await;
    let values =
        json!({ "server": server.url(), "from": ACCOUNT.0, "user": ACCOUNT.0, "password": ACCOUNT.1, "ca": ca });
    write_section(&world, "PUT", "mail", values).await.expect(200);
    world.node.reloader(world.settings.clone()).reload(&world.settings).await.expect("nothing changed");
    send_mail(&world).await.expect(200);
    server.next_mail().await;

    let world = start(world.stop().await, &[]).await;
    send_mail(&world).await.expect(200);
    server.next_mail().await;
    world.json("DELETE", "/api/admin/settings/mail", None).await.expect(204);
    send_mail(&world).await.expect_error(404, "no_mail_server");
}

#[tokio::test]
async fn branding_and_providers_apply_on_a_node_that_joins_later() {
    let (first, logo) = (TestNode::start_member().await, png(MAX_SITE_LOGO_BYTES));
    let pages = json!({ "name": "Kestrel Supply", "accent": "#1d4ed8", "logo": STANDARD.encode(&logo) });
    write_section(&first, "PUT", "pages", pages).await.expect(200);
    write_section(&first, "PUT", "upstream.work", provider()).await.expect(200);
    let second = TestNode::start_member().await;
    first.pin_peer(&second).await;
    second.pin_peer(&first).await;
    wait_until("the settings are replicated", async || second.node.handle.view().upstreams().next().is_some()).await;
    assert_eq!(second.get("/ui/assets/logo").await.expect(200).body, logo);
    assert!(html(&second.get("/ui/assets/accent.css").await.expect(200)).contains("#1d4ed8"));
}

#[tokio::test]
async fn pages_follow_each_change_of_branding_and_providers() {
    let world = start(init_node_dir(), &[]).await;
    let page = async || html(&world.get("/ui/sign-in?to=/ui/account").await.expect(200));
    write_section(&world, "PUT", "pages", json!({ "name": "Kestrel Supply", "logo": STANDARD.encode(png(20)) }))
        .await
        .expect(200);
    write_section(&world, "PUT", "upstream.work", provider()).await.expect(200);
    let shown = page().await;
    assert!(shown.contains("Kestrel Supply") && shown.contains("/ui/upstream/work"), "{shown}");

    write_section(&world, "PATCH", "pages", json!({ "logo": STANDARD.encode(png(30)) })).await.expect(200);
    write_section(&world, "PATCH", "pages", json!({ "help": "it@example.org" })).await.expect(200);
    assert_eq!(world.get("/ui/assets/logo").await.expect(200).body, png(30));
    write_section(&world, "PUT", "pages", json!({ "name": "Osprey" })).await.expect(200);
    world.get("/ui/assets/logo").await.expect_error(404, "not_found");
    world.json("DELETE", "/api/admin/settings/upstream.work", None).await.expect(204);
    world.json("GET", "/api/admin/settings/upstream.work", None).await.expect_error(404, "not_found");
    let shown = page().await;
    assert!(shown.contains("Osprey") && !shown.contains("/ui/upstream/work"), "{shown}");
}

#[tokio::test]
async fn directory_applies_at_once_and_its_removal_signs_its_users_out() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let tls = dir.path().join("node/tls");
    let ada = "dn: uid=ada,dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: ada\ncn: Ada\nsn: Lovelace\n\
               userPassword: lovelace\n";
    let server = Slapd::start(&tls, "", ada);
    let ca = std::fs::read_to_string(tls.join("ca.pem")).expect("init wrote it");
    let world = start(dir, &[]).await;
    let (bind_dn, password) = BIND_CREDENTIALS;
    let mut values = json!({ "urls": [server.ldaps], "people": "dc=example,dc=org", "ca": ca });
    (values["bind_dn"], values["password"]) = (json!(bind_dn), json!(password));
    write_section(&world, "PUT", "directory", values).await.expect(200);
    let signed_in = world.login("ada", "lovelace").await.expect(200);
    let cookie = signed_in.cookie();

    world.login("alice", "alice123").await.expect(200);
    let recheck = world.json("POST", "/api/admin/directory/recheck", Some(json!({}))).await.expect(200).json();
    assert_eq!(recheck["checked"], 1, "{recheck}");
    world.json("DELETE", "/api/admin/settings/directory", None).await.expect(204);
    let request = hyper::Request::get("/api/auth/session").header("cookie", cookie);
    world.send(request.body(Default::default()).expect("a request")).await.expect(401);
    world.login("ada", "lovelace").await.expect(401);
    // Another directory would inherit the accounts of the removed one.
    write_section(&world, "PUT", "directory", ldap()).await.expect_error(409, "same_users_required");
}

#[tokio::test]
async fn own_section_overrides_the_cluster_and_can_be_adopted_with_its_files() {
    let dir = init_node_dir();
    std::fs::write(dir.path().join("node/logo.png"), png(20)).expect("our directory");
    let own = [
        ("SYMBOLON_PAGES__NAME", "Kestrel Supply"),
        ("SYMBOLON_PAGES__LOGO", "logo.png"),
        ("SYMBOLON_UPSTREAM__WORK__CLIENT_ID", "symbolon"),
        ("SYMBOLON_UPSTREAM__WORK__CLIENT_SECRET", SECRET),
        ("SYMBOLON_UPSTREAM__WORK__ISSUER", "https://work.example"),
    ];
    let world = start(dir, &own).await;
    let (pages, work) = (world.admin_get("settings/pages").await, world.admin_get("settings/upstream.work").await);
    assert_eq!((&pages["source"], &work["secrets"]), (&json!("file"), &json!(["client_secret"])));
    write_section(&world, "PATCH", "pages", json!({ "name": "Osprey" })).await.expect_error(409, "overridden");
    world.json("DELETE", "/api/admin/settings/upstream.work", None).await.expect_error(409, "overridden");
    let adopt = async |body| world.json("POST", "/api/admin/settings/adopt", Some(body)).await;
    adopt(json!({ "sections": ["mail"] })).await.expect_error(400, "invalid");
    assert!(!adopt(json!({})).await.expect(200).json().to_string().contains(SECRET));
    assert_eq!(world.admin_get("status").await["warnings"], Value::Null, "the file and the cluster are equal");

    let world = start(world.stop().await, &[]).await;
    for before in [pages, work] {
        let after = world.admin_get(&format!("settings/{}", before["section"].as_str().expect("a name"))).await;
        assert_eq!(after["source"], "cluster");
        assert_eq!((&after["values"], &after["secrets"]), (&before["values"], &before["secrets"]));
    }

    let other =
        common::settings(world.dir.path(), &[PLAIN_HTTP, own[2], own[3], (own[4].0, "https://other.example")]);
    world.node.reloader(world.settings.clone()).reload(&other).await.expect("it is valid");
    wait_until("the difference is reported", async || {
        world.admin_get("status").await["warnings"][0]["name"] == "settings_differ"
    })
    .await;
    assert_eq!(world.admin_get("settings/upstream.work").await["values"]["issuer"], "https://other.example");
}

#[tokio::test]
async fn provider_is_the_same_from_the_file_the_api_and_a_query() {
    let world = TestNode::start_plain().await;
    let providers = [
        json!({ "issuer": " https://work.example ", "new_users": true }),
        json!({ "issuer": "https://work.example", "allowed_groups": [] }),
        json!({
            "issuer": "https://work.example", "title": "Work", "scopes": ["openid groups"], "new_users": false,
            "trust_email": true, "groups_claim": "roles", "groups": ["a=b=staff"], "allowed_groups": ["all"],
            "claims": ["email=mail"], "response_mode": "form_post", "userinfo": false, "require_nonce": false,
            "pkce": false, "token_endpoint_auth_method": "client_secret_post",
        }),
        json!({
            "type": "oauth2", "issuer": "https://a.example", "authorization_endpoint": "https://a.example/authorize",
            "token_endpoint": "https://a.example/token", "userinfo_endpoint": "https://a.example/me",
            "new_users": false,
        }),
        json!({ "type": "github", "new_users": true }),
        json!({ "type": "github", "base_url": "https://GitHub.example.com/", "allowed_groups": ["kestrel"] }),
    ];
    for values in providers {
        let mut values: BTreeMap<String, Value> = serde_json::from_value(values).expect("an object");
        values.extend([("client_id".into(), json!("symbolon")), ("client_secret".into(), json!(" secret "))]);
        let lines: Vec<String> = values.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        let text = format!("[[upstream]]\nname = \"work\"\n{}", lines.join("\n"));
        let from_file = config::parse(Path::new("symbolon.toml"), &text, []).expect("it is valid").upstreams.pop();
        let section = SectionName::Upstream("work".into());
        let candidate = SectionCandidate::resolve(&world.node.handle.view(), &section, &values, UpdateMode::Replace)
            .expect("valid");
        assert!(candidate.upstream() == from_file, "{text}");
        assert!(
            SectionCandidate::from_bytes(&candidate.to_bytes()).expect("valid").upstream() == from_file,
            "{text}"
        );
    }
}

#[tokio::test]
async fn provider_in_the_configuration_without_a_rule_creates_no_users_and_raises_an_alarm() {
    for (key, value, adds_users) in
        [("TITLE", "Work", false), ("NEW_USERS", "true", true), ("ALLOWED_GROUPS", "staff", true)]
    {
        let variable = format!("SYMBOLON_UPSTREAM__WORK__{key}");
        let own = [
            ("SYMBOLON_UPSTREAM__WORK__CLIENT_ID", "symbolon"),
            ("SYMBOLON_UPSTREAM__WORK__CLIENT_SECRET", SECRET),
            ("SYMBOLON_UPSTREAM__WORK__ISSUER", "https://work.example"),
            (variable.as_str(), value),
        ];
        let world = start(init_node_dir(), &own).await;

        assert_eq!(world.node.handle.view().upstreams().next().map(|it| it.adds_users), Some(adds_users), "{key}");
        let status = world.admin_get("status").await.to_string();
        assert_eq!(status.contains("provider_rule_missing"), !adds_users, "{status}");
    }
}

#[tokio::test]
async fn core_and_ldap_client_agree_on_group_mappings() {
    let world = TestNode::start_plain().await;
    let mut values: BTreeMap<String, Value> = serde_json::from_value(ldap()).expect("an object");
    values.insert("groups".into(), json!(["cn=it,dc=example,dc=org=admins", "ou=groups,dc=example,dc=org"]));
    let section = SectionName::Directory;
    let candidate =
        SectionCandidate::resolve(&world.node.handle.view(), &section, &values, UpdateMode::Replace).expect("valid");
    let client = candidate.directory().expect("a directory").clone();
    assert_eq!((client.groups.len(), client.group_branches.len()), (1, 1));
    assert!(candidate.into_update().settings.provider(&section) == client.as_upstream());
}

#[tokio::test]
async fn testing_another_mail_server_or_account_does_not_use_the_stored_password() {
    let world = start(init_node_dir(), &[]).await;
    let tls = world.dir.path().join("node/tls");
    let stored = Smtp::start(&tls, SmtpBehavior { asks_password: true, ..PLAIN }).await;
    let other = Smtp::start(&tls, SmtpBehavior { asks_password: true, ..PLAIN }).await;
    let values = json!({ "server": stored.url(), "from": ACCOUNT.0, "user": ACCOUNT.0, "password": ACCOUNT.1 });
    write_section(&world, "PUT", "mail", values).await.expect(200);
    assert_eq!(write_section(&world, "POST", "mail/test", json!({})).await.expect(200).json()["ok"], true);

    // The two servers differ only in their ports.
    for values in [json!({ "server": other.url() }), json!({ "user": "other" })] {
        let error = write_section(&world, "POST", "mail/test", values).await.expect_error(400, "invalid").json();
        assert!(error["message"].as_str().is_some_and(|message| message.starts_with("password: ")), "{error}");
    }
}

//! What a new administrator meets first: oversized images, half-typed groups, default names and the first log lines.

use serde_json::json;
use symbolon_server::recipes::values::base_values;

use crate::common::browser::{form_value, html};
use crate::common::process::{ChildGuard, NodeProcess, run_with_input, serve_command};
use crate::common::wait::{eventually, wait_until};
use crate::common::{TestNode, init_node_dir_with_rsa};

#[tokio::test]
async fn oversized_image_names_the_limit_and_keeps_the_form() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    // The image would still be valid if it were truncated.
    let image = r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#.to_owned() + &" ".repeat(6 << 20);

    let page = html(&alice.upload("/ui/settings", &[("name", "Kestrel")], &image).await.expect(400));
    assert!(page.contains("must not exceed 63 KiB") && page.contains("value=\"Kestrel\""), "{page}");
    world.get("/ui/assets/logo").await.expect(404);
}

#[tokio::test]
async fn upload_beyond_a_limit_of_the_form_is_refused() {
    for (attributes, size) in [("; filename=\"photo\"", 32 << 20), ("", 384 << 10)] {
        let content = "x".repeat(size);
        let body =
            format!("--b\r\nContent-Disposition: form-data; name=\"a\"{attributes}\r\n\r\n{content}\r\n--b--\r\n");
        let request = hyper::Request::post("/").header("content-type", "multipart/form-data; boundary=b");

        let result = symbolon_http::middleware::read::image_uploads(request.body(body.into()).unwrap(), 1).await;
        assert_eq!(result.err().map(|error| error.status), Some(413));
    }
}

#[tokio::test]
async fn half_typed_group_is_refused_and_stays_in_the_search_field() {
    let world = TestNode::start_proxied_in(init_node_dir_with_rsa(), &[]).await;
    let mut alice = world.browser_for("alice").await;
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/groups/staff", Some(json!({}))).await;

    for (path, form, field) in [
        ("/ui/settings/policies", &[][..], "two_factor_groups_typed"),
        ("/ui/apps/new", &[("recipe", "grafana"), ("address", "grafana.example.org")], "for_typed"),
        ("/ui/apps/new", &[("name", "Wiki"), ("redirect_uris", "https://wiki.example/back")], "for_typed"),
        ("/ui/apps/new/protocol?kind=ldap", &[("name", "Mail")], "for_typed"),
    ] {
        let page = html(&alice.post(path, &[form, &[(field, "sta")]].concat()).await.expect(400));
        assert_eq!(form_value(&page, field), "sta");
        assert!(page.contains("Similar groups: staff") && !page.contains("value=\"sta\" checked"), "{page}");

        let corrected = alice.post(path, &[form, &[(field, "staff")]].concat()).await;
        assert!(corrected.status < 400, "{path}: {}", html(&corrected));
    }
    assert_eq!(world.admin_get("settings/policies").await["values"]["two_factor_groups"], json!(["staff"]));
    world.json("GET", "/api/admin/groups/sta", None).await.expect(404);

    let confirmed = [("name", "Chat"), ("for_typed", "sta"), ("for", "sta")];
    alice.post("/ui/apps/new/protocol?kind=ldap", &confirmed).await.expect(200);
    world.json("GET", "/api/admin/groups/sta", None).await.expect(200);
}

#[tokio::test]
async fn deleted_test_client_leaves_recent_changes_but_keeps_its_name_in_the_audit_log() {
    const NAME: &str = "check-33fcbbd12a23";
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    world.login("alice", "alice123").await.expect(200);

    let created = alice.json("/api/admin/clients", json!({ "client_name": NAME })).await.expect(201).json();
    let id = created["client_id"].as_str().unwrap();
    // The overview is rendered once per sample of the cluster.
    wait_until("the client is listed", async || html(&alice.get("/ui/overview").await).contains(NAME)).await;

    world.json("DELETE", &format!("/api/admin/clients/{id}"), None).await.expect(204);
    wait_until("the client is no longer listed", async || {
        let overview = html(&alice.get("/ui/overview").await.expect(200));
        !overview.contains(NAME) && !overview.contains(id)
    })
    .await;

    let log = html(&alice.get("/ui/audit").await.expect(200));
    assert!(log.contains(NAME) && !log.contains(id), "{log}");
}

#[tokio::test]
async fn account_page_without_mail_links_only_administrators_to_their_address() {
    let world = TestNode::start_proxied(&[]).await;
    for (user, has_link) in [("alice", true), ("bob", false)] {
        let mut browser = world.browser_for(user).await;
        let path = format!("/ui/people/{user}/edit");
        assert_eq!(html(&browser.get("/ui/account").await.expect(200)).contains(&path), has_link);
        assert_eq!(browser.get(&path).await.status == 200, has_link);
    }
}

#[test]
fn sign_in_button_is_not_named_after_localhost() {
    for (issuer, name) in [("https://localhost:8443", "Symbolon"), ("https://id.example", "id.example")] {
        assert_eq!(base_values(&json!({ "issuer": issuer }), None, &[])["place"], name);
    }
}

#[test]
fn help_does_not_limit_cluster_policies_to_one_node() {
    let help = String::from_utf8(run_with_input(&["settings", "set", "--help"], "").stdout).unwrap();
    let policies = help.split("\n\n").find(|section| section.starts_with("Keys of policies:")).unwrap();
    assert!(!policies.contains("this node"), "{policies}");
}

#[test]
fn healthy_first_start_logs_its_url_and_no_readiness_warning() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::init(dir.path(), "n1", &[]);
    let path = dir.path().join("log");
    let _process = ChildGuard::spawn(serve_command(&node.config()).stderr(std::fs::File::create(&path).unwrap()));

    let log = || std::fs::read_to_string(&path).unwrap();
    eventually("the node is ready", || {
        log().contains(": ready") && log().contains(&format!("url={}", node.origin()))
    });
    assert!(!log().lines().any(|line| line.contains("WARN") && line.contains("no_signing_key")), "{}", log());
}

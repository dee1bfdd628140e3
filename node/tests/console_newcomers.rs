//! Tests that the console's pages give a new administrator the explanations needed to get started.

use serde_json::{Value, json};

use crate::common::browser::html;
use crate::common::{TestNode, init_node_dir_with_rsa};

/// A node with alice, who administers it, and bob.
async fn start_node() -> TestNode {
    TestNode::start_with_admin_in(init_node_dir_with_rsa(), &[]).await
}

async fn get_html_as(world: &TestNode, reader: &str, path: &str) -> String {
    world.browser_for(reader).await.page(path).await
}

async fn add_app(world: &TestNode, id: &str, mut profile: Value) {
    profile["client_id"] = json!(id);
    profile["client_name"] = json!(id);
    profile["redirect_uris"] = json!(["https://app.example/back"]);
    world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201);
}

/// The section of bob's page that lists the apps that he may use.
async fn allowed_apps(world: &TestNode) -> String {
    let page = get_html_as(world, "alice", "/ui/people/bob").await;
    let (_, rest) = page.split_once("id=\"usable\"").expect("the section begins");
    rest.split_once("</section>").expect("the section ends").0.to_owned()
}

#[tokio::test]
async fn user_page_lists_the_allowed_apps() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/groups/family", Some(json!({}))).await.expect(200);
    add_app(&world, "wiki", json!({})).await;
    add_app(&world, "chat", json!({})).await;
    add_app(&world, "photos", json!({ "for": ["family"] })).await;
    add_app(&world, "bank", json!({ "second_factor": "required" })).await;
    add_app(&world, "robot", json!({ "grant_types": ["client_credentials"] })).await;
    world.json("PUT", "/api/admin/clients/chat/denied/bob", None).await.expect(204);
    let list = allowed_apps(&world).await;
    for (app, may_use) in [("wiki", true), ("chat", false), ("photos", false)] {
        assert_eq!(list.contains(&format!("href=\"/ui/apps/{app}\"")), may_use, "{app}: {list}");
        let why = get_html_as(&world, "alice", &format!("/ui/people/bob/why?app={app}")).await;
        assert_eq!(why.contains("bob can’t use"), !may_use, "{why}");
    }
    assert!(list.contains("bank</a> <span class=\"soft\">(after setting up a second factor)"), "{list}");
    assert!(!list.contains("robot"), "nobody signs in at a service: {list}");
    world.json("PUT", "/api/admin/users/bob/disabled", None).await.expect(204);
    assert!(allowed_apps(&world).await.contains("cannot currently use any app"));
}

#[tokio::test]
async fn user_page_lists_at_most_fifty_apps() {
    let world = start_node().await;
    for number in 0..60 {
        add_app(&world, &format!("app-{number:03}"), json!({})).await;
    }
    let list = allowed_apps(&world).await;
    assert_eq!(list.matches("<a ").count(), 50, "{list}");
    assert!(list.contains("app-049</a> and 10 more"), "{list}");
}

#[tokio::test]
async fn claim_and_node_are_explained_where_they_first_appear() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/groups/family", Some(json!({}))).await.expect(200);
    for (path, explanation) in [
        ("/ui/overview", "A node is one running instance"),
        ("/ui/nodes", "A node is one running instance"),
        ("/ui/people/bob", "A claim is a user attribute"),
        ("/ui/groups/family", "A claim is a user attribute"),
    ] {
        assert!(get_html_as(&world, "alice", path).await.contains(explanation), "{path}");
    }
}

#[tokio::test]
async fn the_account_page_leads_only_administrators_to_the_console() {
    let world = start_node().await;
    for (reader, is_admin) in [("alice", true), ("bob", false)] {
        let page = get_html_as(&world, reader, "/ui/account").await;
        assert_eq!(page.contains("href=\"/ui/overview\""), is_admin, "{page}");
    }
}

#[tokio::test]
async fn denial_is_found_by_user_name_and_links_to_its_reason() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/groups/family", Some(json!({}))).await.expect(200);
    world.json("PATCH", "/api/admin/users/bob", Some(json!({ "name": "Bob Okafor" }))).await.expect(204);
    add_app(&world, "photos", json!({ "for": ["family"], "pkce_optional": true })).await;
    let mut bob = world.browser_for("bob").await;
    let asked = "/authorize?client_id=photos&response_type=code&scope=openid&redirect_uri=https://app.example/back";
    assert!(html(&bob.get(asked).await.expect(403)).contains("Try again"));

    let reason = "href=\"/ui/people/bob/why?app=photos\"";
    for path in ["/ui/audit?q=bob", "/ui/audit?q=Bob+Okafor", "/ui/audit?who=Bob+Okafor", "/ui/people/bob/why"] {
        let page = get_html_as(&world, "alice", path).await;
        assert!(page.contains(reason), "{path}: {page}");
    }
    assert!(!get_html_as(&world, "alice", "/ui/audit?q=alice").await.contains(reason));
    let why = get_html_as(&world, "alice", "/ui/people/bob/why?app=photos").await;
    assert!(why.contains("href=\"/ui/apps/photos/access\""), "{why}");
}

#[tokio::test]
async fn invitation_shows_access_from_groups_and_audit_log_names_them() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let grafana =
        [("recipe", "grafana"), ("name", "Grafana"), ("address", "https://graphs.example"), ("for", "crew")];
    let connected = html(&alice.post("/ui/apps/new", &grafana).await.expect(200));
    assert!(
        connected.contains("<a target=\"_blank\" href=\"/ui/people/alice/why?app=grafana\">Give yourself access"),
        "{connected}"
    );
    let form = html(&alice.get("/ui/people/new").await.expect(200));
    assert!(
        form.contains("crew<small>Grants access to Grafana")
            && form.contains("admins<small>Members have full administrative"),
        "{form}"
    );
    alice.post("/ui/people/new", &[("username", "eva"), ("group", "crew")]).await.expect(200);
    let log = html(&alice.get("/ui/audit?q=crew").await.expect(200));
    assert!(log.contains("</a> as a member of <a href=\"/ui/groups/crew\">"), "{log}");
}

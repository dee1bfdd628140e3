//! The help desk role can use the console only to find users and restore their access.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::browser::{Browser, ISSUER, html};
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::smtp::{PLAIN, Smtp};
use crate::common::{TestNode, init_node_dir};

/// A node with alice, who administers it, bob, who helps, and eva, who has no password yet.
async fn start_node() -> TestNode {
    start_node_in(init_node_dir(), &[]).await
}

async fn start_node_in(dir: TempDir, more: &[(&str, &str)]) -> TestNode {
    let world = TestNode::start_with_admin_in(dir, &[&[BOB_ON_HELP_DESK], more].concat()).await;
    let eva =
        json!({ "username": "eva", "name": "Eva <Morel>", "email": "eva@example.org", "phone_number": "+49 69 1" });
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    world
}

#[tokio::test]
async fn help_desk_starts_at_the_user_list_and_can_search() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/groups/secret-project", Some(json!({}))).await.expect(200);
    let mut bob = world.browser_for("bob").await;
    for door in ["/", "/ui", "/ui/"] {
        assert_eq!(bob.get(door).await.expect(303).header("location"), "/ui/people", "{door}");
    }
    let people = bob.page("/ui/people").await;
    let (_, menu) = people.split_once("<nav").expect("a menu");
    let (menu, _) = menu.split_once("</nav>").expect("it ends");
    let entries: Vec<&str> = menu.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!(entries, ["/ui/people", "/ui/my-apps"]);
    assert!(!people.contains("/ui/people/new") && !people.contains("secret-project"), "{people}");
    let found = bob.page("/ui/people?q=eva").await;
    assert!(found.contains("Eva &#60;Morel&#62;") && !found.contains("/ui/people/alice"), "{found}");
}

#[tokio::test]
async fn help_desk_sees_profiles_but_not_activity() {
    let world = start_node().await;
    let mut bob = world.browser_for("bob").await;
    let eva = bob.page("/ui/people/eva").await;
    for told in [
        "Eva &#60;Morel&#62;",
        "eva@example.org",
        "+49 69 1",
        "Not a member of any group",
        "none yet",
        "/ui/people/eva/link",
    ] {
        assert!(eva.contains(told), "{told}: {eva}");
    }
    assert!(!eva.contains("method=\"post\"") && !eva.contains("/ui/people/eva/edit"), "{eva}");
    let alice = bob.page("/ui/people/alice").await;
    assert!(alice.contains("Only administrators can create a link") && !alice.contains("alice/link"), "{alice}");
    bob.get("/ui/people/nobody").await.expect(404);
}

#[tokio::test]
async fn user_signs_in_with_a_help_desk_link() {
    let world = start_node().await;
    let mut bob = world.browser_for("bob").await;
    assert!(bob.page("/ui/people/eva/link").await.contains("new invitation link for Eva"));
    let created = bob.post("/ui/people/eva/link", &[]).await.expect(200);
    assert_eq!(created.header("cache-control"), "no-store");
    let created = html(&created);
    assert!(created.contains("Email to") && created.contains("share the link yourself"), "{created}");
    assert!(!created.contains("/ui/people/new"), "helpers invite nobody");
    let link = created.split_once(&format!("<code>{ISSUER}")).and_then(|(_, rest)| rest.split('<').next());
    let mut eva = Browser::new(&world);
    eva.get(link.expect("a link")).await.expect(303);
    eva.post("/ui/link", &[("new", "a long new password")]).await.expect(303);
    assert!(eva.page("/ui/account").await.contains("eva"));
    assert!(bob.page("/ui/people/eva/link").await.contains("Reset the password for Eva"));
}

#[tokio::test]
async fn help_desk_link_is_emailed_if_mail_is_configured() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let (url, from) = (server.url(), ("SYMBOLON_MAIL__FROM", "login@example.org"));
    let world = start_node_in(dir, &[("SYMBOLON_MAIL__SERVER", &url), from]).await;
    let mut bob = world.browser_for("bob").await;
    let created = html(&bob.post("/ui/people/eva/link", &[]).await.expect(200));
    assert!(created.contains("<dd>eva@example.org</dd>"), "{created}");
    assert_eq!(server.next_mail().await.to, "TO:<eva@example.org>");
    assert!(!created.contains("/ui/link/"), "the helper could sign in as eva: {created}");
    let asked = bob.json("/api/admin/users/eva/reset?mail=false", json!({})).await.expect(201).json();
    assert_eq!((&asked["link"], &asked["mailed_to"]), (&Value::Null, &json!("eva@example.org")));
    let of_alice = world.json("POST", "/api/admin/users/eva/reset", None).await.expect(201).json();
    assert!(of_alice["link"].is_string(), "{of_alice}");
}

#[tokio::test]
async fn help_desk_cannot_create_links_for_privileged_users() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/users/eva/groups/staff", None).await.expect(204);
    let mut bob = world.browser_for("bob").await;
    for person in ["alice", "eva", "bob"] {
        let path = format!("/ui/people/{person}/link");
        for answer in [bob.get(&path).await, bob.post(&path, &[]).await] {
            let page = html(&answer.expect(403));
            assert!(page.contains("You can’t create a link for") && !page.contains("/ui/link/"), "{page}");
        }
    }
    let audit_log = world.admin_get("audit").await;
    let is_refusal = |line: &&Value| line["action"] == "make_link" && line["refused"].is_string();
    assert_eq!(audit_log["lines"].as_array().expect("lines").iter().filter(is_refusal).count(), 3);
}

#[tokio::test]
async fn refused_console_page_leads_the_help_desk_to_the_user_list() {
    let world = start_node().await;
    let refused = html(&world.browser_for("bob").await.get("/ui/overview").await.expect(403));
    assert!(
        refused.contains("This page is for administrators") && refused.contains("Go to the user list"),
        "{refused}"
    );
}

#[tokio::test]
async fn help_desk_sees_sign_in_diagnosis_without_app_details() {
    let world = start_node().await;
    let wiki = json!({ "client_id": "wiki-1", "client_name": "The wiki", "for": ["staff"],
                       "redirect_uris": ["https://wiki.example/back"] });
    world.json("POST", "/api/admin/clients", Some(wiki)).await.expect(201);
    let mut bob = world.browser_for("bob").await;
    let why = bob.page("/ui/people/eva/why").await;
    assert!(why.contains("has no password yet") && why.contains("href=\"/ui/people/eva/link\""), "{why}");
    assert_eq!(bob.page("/ui/people/eva/why?app=wiki-1").await, why);
    assert!(!why.contains("wiki"), "{why}");
    let alice = bob.page("/ui/people/alice/why").await;
    assert!(alice.contains("alice can sign in") && !alice.contains("alice/link"), "{alice}");
    world.json("PUT", "/api/admin/users/eva/disabled", None).await.expect(204);
    for path in ["/ui/people/eva", "/ui/people/eva/why"] {
        let disabled = bob.page(path).await;
        assert!(disabled.contains("Only administrators can enable it"), "{disabled}");
        assert!(!disabled.contains("eva/link") && !disabled.contains("eva/enable"), "{disabled}");
    }
    let refused = html(&bob.post("/ui/people/eva/link", &[]).await.expect(400));
    assert!(refused.contains("eva is disabled"), "{refused}");
}

#[tokio::test]
async fn removal_from_help_desk_ends_access_immediately() {
    let world = start_node().await;
    let mut bob = world.browser_for("bob").await;
    bob.page("/ui/people").await;
    world.json("DELETE", "/api/admin/users/bob/groups/staff", None).await.expect(204);
    for path in ["/ui/people", "/ui/people/eva", "/ui/people/eva/link", "/ui/people/eva/why"] {
        bob.get(path).await.expect(403);
    }
    bob.post("/ui/people/eva/link", &[]).await.expect(403);
    assert_eq!(bob.get("/ui/").await.expect(303).header("location"), "/ui/my-apps");
}

#[tokio::test]
async fn url_cannot_preselect_a_group_with_a_role() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for group in ["staff", "admins"] {
        let page = alice.page(&format!("/ui/people/new?typed=group%3D{group}")).await;
        let checkbox = format!("value=\"{group}\"");
        assert!(page.contains(&checkbox) && !page.contains(&format!("{checkbox} checked")), "{page}");
    }
}

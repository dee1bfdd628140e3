//! Reusable invitation links and node invitations, through the pages, the admin API and the CLI.

use serde_json::{Value, json};

use crate::common::TestNode;
use crate::common::browser::{Browser, ISSUER, between, html};
use crate::password_link_flows;

const PASSWORD: &str = "violet harbor quartz 41";

async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    world.json("PUT", "/api/admin/groups/class", Some(json!({}))).await.expect(200);
    world
}

/// Creates an invitation, and returns its ID and the path of its link.
async fn create_invitation(world: &TestNode, body: Value) -> (String, String) {
    let created = world.json("POST", "/api/admin/invitations", Some(body)).await.expect(201);
    assert_eq!(created.header("cache-control"), "no-store");
    let text = |field: &str| created.json()[field].as_str().expect("a string").replace(ISSUER, "");
    (text("id"), text("link"))
}

#[tokio::test]
async fn visitor_creates_an_account_and_only_that_counts_as_a_use() {
    let world = start_node().await;
    let (id, link) = create_invitation(&world, json!({ "groups": ["class"] })).await;
    let mut eva = Browser::new(&world);
    eva.get(&link).await.expect(200);
    eva.get(&format!("{link}.")).await.expect(200);
    eva.get("/ui/join/unknown").await.expect(404);
    let long = "x y ".repeat(500);
    for (field, username, email, password) in [
        ("username", "Bob", "", PASSWORD),
        ("email", "eva", "eva", PASSWORD),
        ("password", "eva", "", "short"),
        ("password", "eva", "", &long),
    ] {
        let page = eva.post(&link, &[("username", username), ("email", email), ("password", password)]).await;
        let page = html(&page.expect(400));
        assert!(page.contains(&format!("class=\"err\" id=\"{field}-help\"")) && !page.contains(PASSWORD), "{page}");
    }
    let form = [("username", "Eva"), ("name", "Eva Morel"), ("email", "eva@example.org"), ("password", PASSWORD)];
    assert!(eva.post(&link, &form).await.expect(303).header("location").starts_with("/ui/my-apps"));
    eva.get("/ui/my-apps").await.expect(200);
    eva.get("/ui/invitations").await.expect(403);
    let user = world.admin_get("users/eva").await;
    assert_eq!(json!([user["name"], user["email_verified"], user["groups"]]), json!(["Eva Morel", false, ["class"]]));
    Browser::new(&world).get(&link).await.expect(410);
    Browser::new(&world).post(&link, &[("username", "ivo"), ("password", PASSWORD)]).await.expect(410);

    let (list, log) = (world.admin_get("invitations").await, world.admin_get("audit").await);
    let listed = &list["invitations"][0];
    let shown = json!([listed["id"], listed["status"], listed["created_by"], listed["users"][0]["username"]]);
    assert_eq!(shown, json!([id, "used_up", "alice", "eva"]));
    let lines = log["lines"].as_array().expect("lines");
    assert!(lines.iter().any(|line| line["action"] == "create_invitation"));
    assert!(lines.iter().any(|line| line["subject"] == "eva" && line["details"]["invitation"] == id));
    assert!(lines.iter().any(|line| line["subject"] == id && line["refused"].is_string()));
    assert!(!json!([list, log]).to_string().contains(link.rsplit('/').next().expect("a secret")));
}

#[tokio::test]
async fn attempts_are_rate_limited_and_unknown_links_do_not_block_valid_ones() {
    let world = start_node().await;
    let ((_, link), mut browser) = (create_invitation(&world, json!({})).await, Browser::new(&world));
    for (path, refused) in [("/ui/join/unknown", 404), (&*link, 400)] {
        let mut statuses = Vec::new();
        for _ in 0..70 {
            statuses.push(browser.post(path, &[("username", "bob"), ("password", PASSWORD)]).await.status);
        }
        assert!(statuses[..50].iter().all(|status| *status == refused) && statuses.contains(&429), "{statuses:?}");
    }
}

#[tokio::test]
async fn console_creates_lists_and_revokes_links_and_node_invitations() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for page in ["/ui/people", "/ui/people/new"] {
        assert!(html(&alice.get(page).await.expect(200)).contains("href=\"/ui/invitations"), "{page}");
    }
    let form = html(&alice.get("/ui/invitations/new").await.expect(200));
    assert!(form.contains("value=\"class\"") && !form.contains("value=\"admins\""), "{form}");
    for (uses, days, group) in [("many", "7", ""), ("1", "29", ""), ("1", "7", "admins")] {
        alice.post("/ui/invitations/new", &[("uses", uses), ("days", days), ("group", group)]).await.expect(400);
    }
    let fields = [("uses", "3"), ("days", "2"), ("group", "class")];
    let created = html(&alice.post("/ui/invitations/new", &fields).await.expect(200));
    let (id, link) = (between(&created, "id=\"invitation\">", "<"), between(&created, "id=\"link\">", "<"));
    let link = link.replace(ISSUER, "");
    Browser::new(&world).post(&link, &[("username", "eva"), ("password", PASSWORD)]).await.expect(303);
    assert_eq!(world.user("eva").await["groups"], json!(["class"]));
    let stored = world.admin_get(&format!("invitations/{id}")).await;
    assert_eq!(stored["max_uses"], 3);
    assert_eq!(stored["expires"].as_u64(), stored["created"].as_u64().map(|created| created + 2 * 24 * 3600));
    let (list, revoke) =
        (html(&alice.get("/ui/invitations").await.expect(200)), format!("/ui/invitations/{id}/revoke"));
    assert!(list.contains("href=\"/ui/people/eva\"") && list.contains(&revoke) && !list.contains(&link), "{list}");
    alice.get(&revoke).await.expect(200);
    alice.post(&revoke, &[]).await.expect(303);
    Browser::new(&world).get(&link).await.expect(410);
    assert!(html(&alice.get("/ui/audit").await.expect(200)).contains(id));

    let invited = world.json("POST", "/api/admin/members/invite", None).await.expect(201).json();
    let revoke = format!("/ui/nodes/invitations/{}/revoke", invited["id"].as_str().expect("an ID"));
    assert!(html(&alice.get("/ui/nodes").await.expect(200)).contains(&revoke));
    alice.post(&revoke, &[]).await.expect(303);
    assert!(!html(&alice.get("/ui/nodes").await.expect(200)).contains(&revoke));
    assert_eq!(world.admin_get("members/invitations").await["invitations"][0]["status"], "revoked");
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_create_list_and_revoke_by_id_or_by_the_invitation_itself() {
    let (world, _) = password_link_flows::start_node(Default::default()).await;
    let create: [&[&str]; 2] =
        [&["invitation", "create", "class", "--uses", "9", "--expires", "2d"], &["node", "invite"]];
    let list = [["invitation", "list"], ["node", "invitations"]];
    let revoke = [["invitation", "revoke"], ["node", "revoke-invitation"]];
    for ((create, list), revoke) in create.into_iter().zip(list).zip(revoke) {
        let listed = async || -> Vec<Value> {
            serde_json::from_str(&world.run_ok(&[list[0], list[1], "--json"]).await).expect("a list")
        };
        let secret = world.run_ok(create).await;
        world.run_ok(create).await;
        world.run_ok(&[revoke[0], revoke[1], secret.trim()]).await;
        let open: Vec<Value> = listed().await.into_iter().filter(|one| one["status"] == "open").collect();
        let [open] = &open[..] else { panic!("{open:?}") };
        let id = open["id"].as_str().expect("an ID");
        assert!(world.run_ok(&list).await.contains(id));
        world.run_ok(&[revoke[0], revoke[1], id]).await;
        assert!(listed().await.iter().all(|one| one["status"] == "revoked"));
    }
}

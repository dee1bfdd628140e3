//! Invitation and reset links, over HTTP and by commands.

use hyper::Request;
use serde_json::{Value, json};

use crate::common::browser::{Browser, ISSUER, html};
use crate::common::solo::SingleNode;
use crate::common::{self, TestNode, init_node_dir};
use crate::software_key::SoftwareKey;

const NEW_PASSWORD: &str = "a long new password";

/// A node where alice administers, and eva has no password yet.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    let eva = json!({ "username": "eva", "given_name": "Eva <3" });
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    world
}

/// A link that alice makes, without the issuer.
async fn create_link(world: &TestNode, user: &str, purpose: &str) -> String {
    let created = world.json("POST", &format!("/api/admin/users/{user}/{purpose}"), None).await.expect(201);
    assert_eq!(created.header("cache-control"), "no-store");
    let address = created.json()["link"].as_str().expect("a link").to_owned();
    address.strip_prefix(ISSUER).expect("at the issuer").to_owned()
}

#[tokio::test]
async fn invitation_sets_a_password_and_signs_in() {
    let world = start_node().await;
    let link = create_link(&world, "EVA", "invitation").await;
    let value = link.strip_prefix("/ui/link/").expect("a page of ours");
    // Mail scanners open the link first, and mail programs append the punctuation that follows it.
    for opened in [link.clone(), link.clone(), format!("{link}."), format!("{link}%29")] {
        let mut scanner = Browser::new(&world);
        scanner.send(Request::head(&link), String::new()).await.expect(303);
        assert_eq!(scanner.get(&opened).await.expect(303).header("location"), "/ui/link");
        assert_eq!(scanner.cookies["symbolon_link"], value);
        scanner.get("/ui/link").await.expect(200);
    }

    let mut browser = Browser::new(&world);
    let opened = browser.get(&link).await.expect(303);
    assert!(opened.header("set-cookie").contains("; HttpOnly; SameSite=Lax; Secure"), "{opened:?}");
    let page = html(&browser.get("/ui/link").await.expect(200));
    assert!(page.contains("Welcome, Eva &#60;3") && page.contains("<b>eva</b>"), "{page}");
    assert!(!page.contains(value), "the value stays in its cookie");
    let short = html(&browser.post("/ui/link", &[("new", "too short")]).await.expect(400));
    assert!(short.contains("at least 12 characters"), "{short}");
    let foreign = Request::post("/ui/link")
        .header("content-type", common::FORM_CONTENT_TYPE)
        .header("origin", "https://evil.example");
    browser.send(foreign, format!("new={NEW_PASSWORD}")).await.expect(403);

    let set = browser.post("/ui/link", &[("new", NEW_PASSWORD)]).await.expect(303);
    assert_eq!(set.header("location"), "/ui/my-apps?done=password");
    assert!(!browser.cookies.contains_key("symbolon_link"));
    let apps = html(&browser.get(set.header("location")).await.expect(200));
    assert!(apps.contains("Welcome, Eva &#60;3. Your password is set") && apps.contains("/ui/sign-out"), "{apps}");
    Browser::new(&world).get(&link).await.expect(303);
    let mut late = Browser::new(&world);
    late.get(&link).await.expect(303);
    let contact = json!({ "values": { "help": "it@example.org" } });
    world.json("PATCH", "/api/admin/settings/pages", Some(contact)).await.expect(200);
    let page = html(&late.get("/ui/link").await.expect(410));
    assert!(page.contains("This link is no longer valid") && page.contains("mailto:it@example.org"), "{page}");
    late.post("/ui/link", &[("new", NEW_PASSWORD)]).await.expect(410);

    // The audit log records who created the link and who used it, but not its secret value.
    let audit_log = world.json("GET", "/api/admin/audit", None).await.expect(200);
    assert!(!String::from_utf8_lossy(&audit_log.body).contains(value));
    let audit_log = audit_log.json();
    let has = |action: &str, actor: &str, subject: &str| {
        let is_it = |line: &Value| line["action"] == action && line["subject"] == subject;
        let mut lines = audit_log["lines"].as_array().expect("lines").iter();
        lines.any(|line| is_it(line) && line["actor"].as_str().is_some_and(|by| by.starts_with(actor)))
    };
    assert!(has("make_link", "user alice", "invite eva") && has("use_link", "anonymous", "eva"), "{audit_log}");
}

#[tokio::test]
async fn invited_user_can_choose_a_passkey_instead_of_a_password() {
    let world = start_node().await;
    let link = create_link(&world, "eva", "invitation").await;
    let mut browser = Browser::new(&world);
    browser.json("/ui/link/passkey", json!({})).await.expect(410);
    browser.get(&link).await.expect(303);
    assert!(html(&browser.get("/ui/link").await.expect(200)).contains("data-passkey-add=\"/ui/link/passkey\""));
    let mut key = SoftwareKey::new(7, "id.example");
    let options = browser.json("/ui/link/passkey", json!({})).await.expect(200).json();
    let created = json!({ "name": "", "credential": key.create_json(&options) });
    let added = browser.json("/ui/link/passkey/answer", created).await.expect(200).json();
    let page = html(&browser.get(added["next"].as_str().expect("a page")).await.expect(200));
    assert!(page.contains("Your passkey is set"), "{page}");
    browser.get(&link).await.expect(303);
    browser.get("/ui/link").await.expect(410);

    // After a password reset, the page reminds eva that the passkey also opens the account.
    let link = self::create_link(&world, "eva", "reset").await;
    let mut browser = Browser::new(&world);
    browser.get(&link).await.expect(303);
    assert!(!html(&browser.get("/ui/link").await.expect(200)).contains("data-passkey-add"));
    let set = browser.post("/ui/link", &[("new", NEW_PASSWORD)]).await.expect(303);
    let page = html(&browser.get(set.header("location")).await.expect(200));
    assert!(page.contains("Remove any that you do not recognize") && page.contains("Passkey"), "{page}");
    let id = common::browser::form_value(&page, "remove");
    browser.post("/ui/account/passkeys/remove", &[("remove", &id)]).await.expect(303);
    let last = browser.get("/ui/account/ways-in").await.expect(303);
    assert_eq!(last.header("location"), "/ui/account?done=password", "nothing else is left");
}

#[tokio::test]
async fn only_administrators_create_links_and_invalid_links_show_a_remedy() {
    let world = start_node().await;
    for (path, status) in [("nobody/reset", 404), ("bob/invitation", 400), ("nobody/invitation", 404)] {
        world.json("POST", &format!("/api/admin/users/{path}"), None).await.expect(status);
    }
    world.login("bob", "alice123").await.expect(200);
    world.json("POST", "/api/admin/users/alice/reset", None).await.expect_error(403, "not_an_admin");
    for broken in ["/ui/link/abc", "/ui/link/a%20b", "/ui/link/%C3%A4", &format!("/ui/link/{}", "a".repeat(4000))] {
        let mut browser = Browser::new(&world);
        let mut answer = browser.get(broken).await;
        if answer.status == 303 {
            answer = browser.get("/ui/link").await;
        }
        assert!(html(&answer.expect(400)).contains("This link is incomplete"), "{broken}");
    }
    assert!(html(&Browser::new(&world).get("/ui/link").await.expect(400)).contains("Open the link again"));
}

#[test]
fn commands_print_a_link_and_nothing_else() {
    let node = SingleNode::start("");
    let prints = |arguments: &[&str]| {
        let output = node.run(arguments, "");
        let (out, told) =
            [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned()).into();
        assert!(output.status.success() && out.lines().count() == 1 && out.contains("/ui/link/"), "{out}{told}");
        told
    };
    let told = prints(&["user", "invite", "Eva", "email=eva@example.org", "--group", "staff"]);
    assert!(told.contains("added user eva") && told.contains("single-use and expires on"), "{told}");
    assert_eq!(node.run_json(&["user", "show", "eva"], "")["groups"], json!(["staff"]));
    assert!(prints(&["user", "invite", "eva"]).contains("already exists and was not changed"));
    prints(&["user", "reset", "EVA"]);
    assert_eq!(node.run_json(&["user", "reset", "eva"], "")["username"], "eva");
    assert!(node.run_failing(&["user", "invite", "bob"]).contains("symbolon user reset bob"));
    assert!(node.run_failing(&["user", "invite", "ivo", "password=secret"]).contains("chooses their own password"));
    assert!(node.run_failing(&["user", "invite", "email=eva@example.org"]).contains("the username is missing"));
    assert!(node.run_failing(&["user", "reset", "nobody"]).contains("user \"nobody\" does not exist"));
}

#[tokio::test]
async fn help_desk_can_create_links_but_change_nothing_else() {
    let world = TestNode::start_in(init_node_dir(), &[("SYMBOLON_USERS__HELPER_GROUP", "staff")]).await;
    world.login("alice", "alice123").await.expect(200);
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    world.login("bob", "alice123").await.expect(200);
    world.json("POST", "/api/admin/users/eva/invitation", None).await.expect(201);
    world.json("POST", "/api/admin/users/alice/reset", None).await.expect_error(400, "invalid");
    world.json("PUT", "/api/admin/users/eva/disabled", None).await.expect_error(403, "not_an_admin");
    world.json("PUT", "/api/admin/users/bob/groups/admins", None).await.expect_error(403, "not_an_admin");
    world.json("GET", "/api/admin/clients", None).await.expect_error(403, "not_an_admin");
}

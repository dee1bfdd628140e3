//! App passwords on the account page, in the console, at the admin API and on the command line.

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};

use crate::common::TestNode;
use crate::common::browser::{Browser, html};
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::solo::SingleNode;

const CREATE_PATH: &str = "/ui/account/app-passwords";

/// A node with the administrator alice, the help desk member bob, and the user eva.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[BOB_ON_HELP_DESK]).await;
    let eva = json!({ "username": "eva", "password_hash": crate::common::PASSWORD_HASH });
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    world
}

async fn add_app(world: &TestNode) {
    let app = json!({ "client_id": "mail", "client_name": "Mail", "ldap": true });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
}

fn element_text(page: &str, id: &str) -> String {
    let rest = page.split(&format!("id=\"{id}\">")).nth(1).expect("the element exists");
    rest.split('<').next().unwrap_or_default().to_owned()
}

async fn create(browser: &mut Browser<'_>, name: &str) -> String {
    let page = browser.post(CREATE_PATH, &[("app", "mail"), ("name", name), ("days", "")]).await.expect(200);
    element_text(&html(&page), "app-password")
}

async fn list_app_passwords(world: &TestNode, user: &str) -> Vec<Value> {
    let list = world.admin_get(&format!("users/{user}/app-passwords")).await;
    list["app_passwords"].as_array().expect("a list").clone()
}

#[tokio::test]
async fn account_page_shows_a_password_once_and_revokes_it() {
    let world = start_node().await;
    let mut eva = world.browser_for("eva").await;
    assert!(!html(&eva.get("/ui/account").await.expect(200)).contains(CREATE_PATH), "no app accepts one");
    add_app(&world).await;
    assert!(html(&eva.get("/ui/account").await.expect(200)).contains(CREATE_PATH));
    for (app, name, days) in [("mail", "", ""), ("absent", "a", ""), ("mail", "a", "soon"), ("mail", "a", "367")] {
        eva.post(CREATE_PATH, &[("app", app), ("name", name), ("days", days)]).await.expect(400);
    }
    world.json("PUT", "/api/admin/users/eva/name", Some(json!({ "name": "evelyn" }))).await;
    let page = eva.post(CREATE_PATH, &[("app", "mail"), ("name", "<b>phone"), ("days", "30")]).await.expect(200);
    assert_eq!(page.header("cache-control"), "no-store");
    let (username, password) =
        (element_text(&html(&page), "app-username"), element_text(&html(&page), "app-password"));
    assert_eq!(username, "eva", "the app knows her by the original name");
    assert!(symbolon_core::login::is_app_password(&password));

    let info = list_app_passwords(&world, "evelyn").await.remove(0);
    assert!(!info.to_string().contains(&password));
    assert_eq!((&info["client_id"], &info["status"]), (&json!("mail"), &json!("active")));
    assert_eq!(info["expires"].as_u64(), info["created"].as_u64().map(|created| created + 30 * 24 * 3600));
    let id = info["id"].as_str().expect("an ID");
    let account = html(&eva.get("/ui/account").await.expect(200));
    assert!(account.contains(id) && !account.contains(&password) && !account.contains("<b>phone"));

    // The cards for sessions, the password, two-factor authentication and app passwords each warn of the revocation.
    let warnings = |page: &str| {
        page.matches("app passwords are revoked as well").count()
            + page.matches("revokes all your app passwords").count()
    };
    assert_eq!(warnings(&account), 4);

    let revoke = format!("{CREATE_PATH}/revoke");
    world.browser_for("bob").await.post(&revoke, &[("revoke", id)]).await.expect(400);
    eva.post(&revoke, &[("revoke", id)]).await.expect(303);
    let mut alice = world.browser_for("alice").await;
    for (app, is_listed) in [("mail", true), ("mai", false)] {
        let history = html(&alice.get(&format!("/ui/audit/export?format=jsonl&app={app}")).await.expect(200));
        let listed = ["create_app_password", "revoke_app_passwords"].map(|action| history.contains(action));
        assert_eq!(listed, [is_listed; 2], "{history}");
    }
    assert!(list_app_passwords(&world, "eva").await.is_empty());
    assert_eq!(warnings(&html(&eva.get("/ui/account").await.expect(200))), 0);
    let log = html(&world.json("GET", "/api/admin/audit?limit=1000", None).await.expect(200));
    assert!(log.contains("create_app_password") && log.contains("revoke_app_passwords") && !log.contains(&password));
}

#[tokio::test]
async fn help_desk_revokes_only_the_passwords_of_users_without_a_role() {
    let world = start_node().await;
    add_app(&world).await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let mut eva = world.browser_for("eva").await;
    let password = create(&mut eva, "phone").await;
    create(&mut eva, "laptop").await;
    create(&mut alice, "phone").await;
    let id = list_app_passwords(&world, "eva").await[0]["id"].as_str().expect("an ID").to_owned();
    for reader in [&mut alice, &mut bob] {
        let page = html(&reader.get("/ui/people/eva").await.expect(200));
        assert!(page.contains(&id) && !page.contains(&password));
    }
    eva.post("/ui/people/eva/app-passwords", &[("all", "yes")]).await.expect(403);
    bob.post("/ui/people/alice/app-passwords", &[("all", "yes")]).await.expect(403);
    bob.post("/ui/people/eva/app-passwords", &[]).await.expect(400);
    bob.post("/ui/people/eva/app-passwords", &[("revoke", &id)]).await.expect(303);
    assert_eq!(list_app_passwords(&world, "eva").await.len(), 1);

    for (role, user, status) in [("read-only", "eva", 403), ("help-desk", "alice", 403), ("help-desk", "eva", 204)] {
        let body = json!({ "name": format!("{role} {user}"), "role": role });
        let created = world.json("POST", "/api/admin/tokens", Some(body)).await.expect(201).json();
        let bearer = format!("Bearer {}", created["token"].as_str().expect("a token"));
        let request =
            Request::delete(format!("/api/admin/users/{user}/app-passwords")).header("authorization", bearer);
        world.send(request.body(Full::default()).expect("a request")).await.expect(status);
    }
    assert_eq!(
        (list_app_passwords(&world, "eva").await.len(), list_app_passwords(&world, "alice").await.len()),
        (0, 1)
    );
}

#[test]
fn commands_list_and_revoke() {
    let solo = SingleNode::start("");
    assert_eq!(solo.run_json(&["user", "app-passwords", "list", "bob"], ""), json!([]));
    let cases: [(&[&str], i32); 6] = [
        (&["list", "bob"], 0),
        (&["list", "absent"], 1),
        (&["revoke", "bob", "--all"], 0),
        (&["revoke", "bob", "0123456789abcdef"], 1),
        (&["revoke", "bob"], 2),
        (&["revoke", "bob", "symb-aaaa-aaaa-aaaa-aaaa-aaaa"], 2),
    ];
    for (arguments, code) in cases {
        let output = solo.run(&[&["user", "app-passwords"], arguments].concat(), "");
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
    }
}

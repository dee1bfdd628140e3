//! How the console's forms show the errors of the admin API.

use serde_json::json;

use crate::common::TestNode;
use crate::common::browser::html;

#[tokio::test]
async fn field_errors_are_sentences_at_their_field_and_keep_their_prefix_in_json() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let long = "x".repeat(5000);
    for (path, form, field) in [
        ("/ui/groups", [("name", "a\u{7}b"), ("description", "")], "name"),
        ("/ui/groups", [("name", "dev"), ("description", &long)], "description"),
        ("/ui/advanced/scopes", [("scope", "a b"), ("description", "")], "scope"),
        ("/ui/advanced/scopes", [("scope", "stock"), ("description", &long)], "description"),
    ] {
        let page = html(&alice.post(path, &form).await.expect(400));
        let (_, rest) = page.split_once(&format!("class=\"err\" id=\"{field}-help\">")).expect(&page);
        let error = rest.split('<').next().unwrap_or_default();
        assert!(error.starts_with(char::is_uppercase) && error.ends_with('.'), "{path} {field}: {error}");
    }
    let page = html(&alice.post("/ui/groups/admins/delete", &[]).await.expect(400));
    assert!(!page.contains("group: "), "{page}");

    world.login("alice", "alice123").await.expect(200);
    let error = world.json("PUT", "/api/admin/groups/dev", Some(json!({ "description": long }))).await.expect(400);
    assert!(error.json()["message"].as_str().is_some_and(|message| message.starts_with("description: must")));
}

#[tokio::test]
async fn form_has_status_503_if_the_disk_rejects_its_change() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups", &[("name", "dev"), ("description", "")]).await.expect(303);
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/settings/scim.hr", Some(json!({ "values": {} }))).await.expect(200);

    let database = rusqlite::Connection::open(world.settings.data_dir.join("symbolon.db")).expect("a database");
    let fill = "CREATE TRIGGER full_disk BEFORE INSERT ON cells BEGIN SELECT RAISE(ABORT, 'disk is full'); END;";

    for (path, form) in [
        ("/ui/groups", &[("name", "night"), ("description", "")][..]),
        ("/ui/groups/dev/people", &[("add", "bob")]),
        ("/ui/groups/dev/delete", &[]),
        ("/ui/settings/scim/hr/remove", &[]),
    ] {
        database.execute_batch(fill).expect("a trigger");
        let page = html(&alice.post(path, form).await.expect(503));
        assert!(page.contains("<form") && page.contains("disk is full"), "{path}: {page}");

        database.execute_batch("DROP TRIGGER full_disk").expect("a trigger");
        world.wait_until_ready().await;
        alice.post(path, form).await.expect(303);
    }
}

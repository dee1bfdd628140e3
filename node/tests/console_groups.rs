//! Finding and choosing groups and users in the console, without JavaScript.

use serde_json::json;

use crate::common::TestNode;
use crate::common::browser::{form_value, html};

/// A node with the groups dispatch and night.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    world.json("PUT", "/api/admin/groups/dispatch", Some(json!({}))).await.expect(200);
    world.json("PUT", "/api/admin/groups/night", Some(json!({ "description": "Late Shift" }))).await.expect(200);
    world
}

#[tokio::test]
async fn group_search_matches_names_and_descriptions_on_every_page() {
    let world = start_node().await;
    for number in 0..51 {
        world.json("PUT", &format!("/api/admin/groups/crew-{number:02}"), Some(json!({}))).await.expect(200);
    }
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups/dispatch/rename", &[("name", "drivers")]).await.expect(303);
    for (query, count, link) in [
        ("q=DRIV", 1, "/ui/groups/dispatch\""),
        ("q=shift", 1, "/ui/groups/night\""),
        ("q=crew", 50, "after=crew-49\""),
        ("q=crew&after=crew-49", 1, "/ui/groups?q=crew\""),
        ("q=absent", 0, "/ui/groups\""),
    ] {
        let page = html(&alice.get(&format!("/ui/groups?{query}")).await.expect(200));
        assert!(page.matches("href=\"/ui/groups/").count() == count && page.contains(link), "{query}: {page}");
    }
}

#[tokio::test]
async fn mistyped_name_changes_nothing_and_offers_matches() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (path, form, offer) in [
        ("/ui/people/bob/groups", &[("join", "dispach")][..], "name=\"join\" value=\"dispatch\""),
        ("/ui/groups/dispatch/people", &[("add", "bobb")], "name=\"add\" value=\"bob\""),
        ("/ui/people/new", &[("username", "eva"), ("group_typed", "dispach")], "Similar groups: dispatch<"),
        ("/ui/invitations/new", &[("uses", "1"), ("days", "1"), ("group_typed", "dispach")], "groups: dispatch<"),
        ("/ui/bulk", &[("action", "add-group"), ("target", "dispach"), ("all", "yes")], "groups: dispatch<"),
    ] {
        let page = html(&alice.post(path, form).await.expect(400));
        assert!(page.contains(offer), "{path}: {page}");
    }
    let page = html(&alice.post("/ui/people/bob/groups", &[("join", "absent")]).await.expect(400));
    assert!(!page.contains("<button class=\"btn\" name=\"join\""), "{page}");
    assert_eq!(alice.get("/api/admin/users/bob").await.expect(200).json()["groups"], json!(["staff"]));

    let form = [("username", "eva"), ("group", "staff"), ("group_typed", "Dispatch, night")];
    alice.post("/ui/people/new", &form).await.expect(200);
    let eva = alice.get("/api/admin/users/eva").await.expect(200).json();
    assert_eq!(eva["groups"], json!(["dispatch", "night", "staff"]));
}

#[tokio::test]
async fn unknown_group_is_shown_again_after_another_error() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let form = [("username", "bob"), ("group_typed", "dispach, night")];
    let page = html(&alice.post("/ui/people/new", &form).await.expect(400));
    assert!(form_value(&page, "group_typed") == "dispach" && page.contains("value=\"night\" checked"), "{page}");
}

#[tokio::test]
async fn form_of_a_deleted_group_or_user_names_what_is_missing() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.json("DELETE", "/api/admin/groups/night", None).await.expect(204);
    for (path, field) in [("/people", ("add", "bob")), ("/people", ("remove", "bob")), ("", ("description", "x"))] {
        let page = html(&alice.post(&format!("/ui/groups/night{path}"), &[field]).await.expect(404));
        assert!(page.contains("The group night does not exist") && page.contains("href=\"/ui/groups\""), "{page}");
    }
    world.json("GET", "/api/admin/groups/night", None).await.expect(404);

    world.json("DELETE", "/api/admin/users/bob", None).await.expect(204);
    let page = html(&alice.post("/ui/people/bob/groups", &[("join", "dispatch")]).await.expect(404));
    assert!(page.contains("bob") && page.contains("does not exist") && !page.contains("Page not found"), "{page}");
}

#[tokio::test]
async fn forms_for_the_description_and_the_claims_keep_each_others_values() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups/night/claims", &[("claim", "team"), ("value", "blue")]).await.expect(303);
    assert_eq!(world.admin_get("groups/night").await["description"], "Late Shift");

    alice.post("/ui/groups/night", &[("description", "Night Shift")]).await.expect(303);
    let group = world.admin_get("groups/night").await;
    assert_eq!(json!([group["description"], group["claims"]]), json!(["Night Shift", { "team": ["blue"] }]));
}

//! The console's search, the endpoints of its pickers, and the group picker on an app's access page.

use serde_json::{Value, json};

use crate::common::browser::{Browser, form_value, html};
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::{TestNode, init_node_dir_with_rsa};

const ACCESS_PAGE: &str = "/ui/apps/wiki/access";
const ALL_PATHS: [&str; 5] =
    ["/ui/search", "/ui/search/all", "/ui/search/users", "/ui/search/groups", "/ui/search/apps"];

/// A node where alice is an administrator, bob is on the help desk, and a user, a group and an app match "Zoë".
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin_in(init_node_dir_with_rsa(), &[BOB_ON_HELP_DESK]).await;
    add_user(&world, "zmorel", "Zoë <b>Morel</b>").await;
    add_group(&world, "fans-of-Zo%C3%AB").await;
    let wiki = json!({ "client_id": "wiki", "client_name": "Zoë’s wiki", "redirect_uris": ["https://w.example/cb"] });
    world.json("POST", "/api/admin/clients", Some(wiki)).await.expect(201);
    world
}

async fn add_user(world: &TestNode, username: &str, name: &str) {
    world.json("POST", "/api/admin/users", Some(json!({ "username": username, "name": name }))).await.expect(201);
}

async fn add_group(world: &TestNode, segment: &str) {
    world.json("PUT", &format!("/api/admin/groups/{segment}"), Some(json!({}))).await.expect(200);
}

/// One field of each suggestion.
async fn suggest(browser: &mut Browser<'_>, request: &str, field: &str) -> Vec<String> {
    let answer = browser.get(&format!("/ui/search/{request}")).await.expect(200).json();
    let results = answer["results"].as_array().expect("a list");
    results.iter().map(|result| result[field].as_str().expect("a string").to_owned()).collect()
}

async fn allowed_groups(world: &TestNode) -> Value {
    world.admin_get("clients/wiki").await["for"].clone()
}

#[tokio::test]
async fn search_ignores_case_spaces_and_normalization_form() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for query in ["zo%C3%AB", "++ZO%C3%8B+", "Zoe%CC%88"] {
        for (kind, value) in [("users", "zmorel"), ("groups", "fans-of-Zoë"), ("apps", "wiki")] {
            assert_eq!(suggest(&mut alice, &format!("{kind}?q={query}"), "value").await, [value], "{query}");
        }
        let urls = suggest(&mut alice, &format!("all?q={query}"), "url").await;
        assert_eq!(urls, ["/ui/people/zmorel", "/ui/apps/wiki", "/ui/groups/fans-of-Zo%C3%AB"]);
        let page = html(&alice.get(&format!("/ui/search?q={query}")).await.expect(200));
        assert!(urls.iter().all(|url| page.contains(url)) && !page.contains("<b>Morel"), "{page}");
    }
    for query in ["zoey", "%00", "%FF", "%25"] {
        assert!(suggest(&mut alice, &format!("all?q=zz{query}"), "url").await.is_empty(), "{query}");
    }
    assert!(!html(&alice.get("/ui/search?q=+").await.expect(200)).contains("zmorel"));
}

#[tokio::test]
async fn suggestions_are_ranked_bounded_and_current() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for group in ["devcrew", "night-crew", "crews", "crew"] {
        add_group(&world, group).await;
    }
    assert_eq!(suggest(&mut alice, "groups?q=crew", "value").await, ["crew", "crews", "night-crew", "devcrew"]);
    alice.post("/ui/groups/devcrew/rename", &[("name", "builders")]).await.expect(303);
    assert_eq!(suggest(&mut alice, "groups?q=build", "key").await, ["devcrew"]);

    // More users than are ranked sort before the one with exactly this username.
    for number in 0..201 {
        add_user(&world, &format!("a{number}"), "Ann Crew").await;
    }
    add_user(&world, "crew", "Shared account").await;
    let users = suggest(&mut alice, "users?q=crew", "value").await;
    assert_eq!((users.len(), &*users[0]), (8, "crew"));
    assert!(suggest(&mut alice, "all?q=crew", "value").await.contains(&"night-crew".to_owned()));
    assert!(html(&alice.get("/ui/search?q=crew").await.expect(200)).contains("/ui/people?q=crew"));

    world.admin_ok("PATCH", "users/zmorel", json!({ "name": "Yuki Sato" })).await;
    assert_eq!(suggest(&mut alice, "users?q=sato", "value").await, ["zmorel"]);
    assert!(suggest(&mut alice, "users?q=zo%C3%AB", "value").await.is_empty());
}

#[tokio::test]
async fn settings_are_found_in_the_readers_language() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (language, is_found) in [("de", true), ("en", false)] {
        let request = hyper::Request::get("/ui/search?q=benachrichtigungen").header("accept-language", language);
        let page = html(&alice.send(request, String::new()).await.expect(200));
        assert_eq!(page.contains("/ui/settings/notifications"), is_found, "{page}");
    }
    let urls = suggest(&mut alice, "all?q=sender", "url").await;
    assert!(urls.iter().any(|url| url.starts_with("/ui/settings/mail#")), "{urls:?}");
}

#[tokio::test]
async fn help_desk_finds_only_users_and_others_find_nothing() {
    let world = start_node().await;
    let mut bob = world.browser_for("bob").await;
    assert_eq!(suggest(&mut bob, "all?q=zo", "value").await, ["zmorel"]);
    assert!(suggest(&mut bob, "all?q=mail", "value").await.is_empty());
    let page = html(&bob.get("/ui/search?q=zo").await.expect(200));
    assert!(page.contains("zmorel") && !page.contains("fans-of") && !page.contains("wiki"), "{page}");
    for (path, status) in ALL_PATHS.into_iter().zip([200, 200, 200, 403, 403]) {
        bob.get(path).await.expect(status);
    }
    world.admin_ok("PATCH", "users/bob", json!({ "groups": [] })).await;
    assert!(!html(&bob.get("/ui/my-apps").await.expect(200)).contains("/ui/search"));
    for path in ALL_PATHS {
        bob.get(path).await.expect(403);
        Browser::new(&world).get(path).await.expect(303);
    }
}

#[tokio::test]
async fn overlong_query_is_refused() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for path in ALL_PATHS {
        alice.get(&format!("{path}?q=+{}+", "%C3%A9".repeat(256))).await.expect(200);
        alice.get(&format!("{path}?q={}", "a".repeat(257))).await.expect(400);
    }
}

#[tokio::test]
async fn group_picker_combines_tiles_typed_names_and_concurrent_edits() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for number in 10..50 {
        add_group(&world, &format!("g{number}")).await;
    }
    let shown = form_value(&html(&alice.get(ACCESS_PAGE).await.expect(200)), "shown_values");
    let form = [("shown_values", &*shown), ("groups", "g10"), ("groups", "g11"), ("groups_typed", "G49, g10,")];
    alice.post(ACCESS_PAGE, &form).await.expect(303);
    assert_eq!(allowed_groups(&world).await, json!(["g10", "g11", "g49"]));
    let page = html(&alice.get(ACCESS_PAGE).await.expect(200));
    assert!(page.contains("value=\"g49\" checked") && page.contains("value=\"g12\">"), "{page}");
    assert!(!page.contains("g48"), "{page}");

    let theirs = json!({ "for": ["g10", "g11", "g20", "g49"] });
    world.admin_ok("PATCH", "clients/wiki", theirs).await;
    add_group(&world, "a,b").await;
    let shown = form_value(&page, "shown_values");
    let tiles = [("shown_values", &*shown), ("who", "groups"), ("groups", "g10"), ("groups", "g49")];
    alice.post(ACCESS_PAGE, &[&tiles[..], &[("groups_typed", "a,b")]].concat()).await.expect(303);
    assert_eq!(allowed_groups(&world).await, json!(["a,b", "g10", "g20", "g49"]));
    alice.post(ACCESS_PAGE, &[("who", "groups"), ("groups_typed", " , ")]).await.expect(400);
}

#[tokio::test]
async fn partly_typed_group_is_rejected_and_stays_in_the_search_field() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    add_group(&world, "grafana").await;
    let shown = form_value(&html(&alice.get(ACCESS_PAGE).await.expect(200)), "shown_values");
    let form = [("shown_values", &*shown), ("who", "all"), ("groups", "staff"), ("groups_typed", "graf")];
    let page = html(&alice.post(ACCESS_PAGE, &form).await.expect(400));
    assert!(page.contains("Similar groups: grafana<") && page.contains("value=\"staff\" checked"), "{page}");
    assert!(form_value(&page, "groups_typed") == "graf" && !page.contains("value=\"graf\" checked"), "{page}");
    assert_eq!(allowed_groups(&world).await, Value::Null);
    alice.post(ACCESS_PAGE, &[("who", "groups"), ("groups", "graf")]).await.expect(303);
    assert_eq!(allowed_groups(&world).await, json!(["graf"]));
}

#[tokio::test]
async fn changed_radio_button_wins_over_checked_groups() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (stored, shown_who, who, expected) in [
        (Value::Null, "all", "nobody", json!([])),
        (json!([]), "nobody", "all", Value::Null),
        // The page was shown again after an error.
        (json!([]), "groups", "nobody", json!([])),
        (Value::Null, "all", "all", json!(["staff"])),
    ] {
        world.admin_ok("PATCH", "clients/wiki", json!({ "for": stored })).await;
        let shown = form_value(&html(&alice.get(ACCESS_PAGE).await.expect(200)), "shown_values");
        let form = [("shown_values", &*shown), ("shown_who", shown_who), ("who", who), ("groups", "staff")];
        alice.post(ACCESS_PAGE, &form).await.expect(303);
        assert_eq!(allowed_groups(&world).await, expected, "{shown_who} to {who}");
    }
}

#[tokio::test]
async fn only_the_administrator_group_is_suggested_with_a_role_note() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    add_group(&world, "wiki-admins").await;
    let details = suggest(&mut alice, "groups?q=admins", "detail").await;
    assert_eq!(details, ["Members have full administrative access.", ""]);
    assert!(html(&alice.get("/ui/people/new").await.expect(200)).contains(" data-notes>"));
}

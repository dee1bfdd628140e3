//! The app pages: users find the apps that they may use, and administrators add, edit and delete apps.

use hyper::Request;
use serde_json::{Value, json};

use crate::common::app::TestApp;
use crate::common::browser::{Browser, ISSUER, between, form_value, html};
use crate::common::proxied::configure_for_commands;
use crate::common::{TestNode, init_node_dir_with_rsa};

/// A node whose pages browsers find at [`ISSUER`], and which commands reach by its configuration.
async fn start_node() -> TestNode {
    let dir = init_node_dir_with_rsa();
    configure_for_commands(&dir);
    TestNode::start_in(dir, &[]).await
}

/// What a command of the operator prints as JSON.
async fn run_json(world: &TestNode, arguments: &[&str]) -> Value {
    serde_json::from_str(&world.run_ok(&[&["--json"], arguments].concat()).await).expect("JSON")
}

/// Escapes text as the HTML templates do.
fn html_escape(text: &str) -> String {
    let pairs = [('&', "&#38;"), ('<', "&#60;"), ('>', "&#62;"), ('"', "&#34;"), ('\'', "&#39;")];
    pairs.iter().fold(text.to_owned(), |text, (char, code)| text.replace(*char, code))
}

#[tokio::test(flavor = "multi_thread")]
async fn users_see_the_apps_that_a_browser_can_open() {
    let world = start_node().await;
    world.login("alice", "alice123").await.expect(200);
    let mut bob = world.browser_for("bob").await;
    let empty = html(&bob.get("/ui/my-apps").await.expect(200));
    assert!(empty.contains("No apps yet") && !empty.contains("/ui/audit"), "{empty}");

    let register = async |profile: Value| world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201);
    let logo = "https://cdn.example/logo.png";
    register(
        json!({ "client_name": "Wiki <1>", "redirect_uris": ["https://wiki.example/a/back"], "logo_uri": logo }),
    )
    .await;
    register(json!({ "client_name": "Notes", "redirect_uris": ["https://notes.example/back"],
        "initiate_login_uri": "https://notes.example/begin" }))
    .await;
    register(json!({ "client_name": "On a phone", "redirect_uris": ["org.example.app:/back"] })).await;
    register(json!({ "client_name": "On a desk", "redirect_uris": ["http://127.0.0.1/back"] })).await;
    register(json!({ "client_name": "A program", "grant_types": ["client_credentials"] })).await;
    let answer = bob.get("/ui/my-apps").await.expect(200);
    let policy = answer.header("content-security-policy").to_owned();
    assert!(policy.contains("img-src 'self' https://cdn.example;"), "{policy}");
    let page = html(&answer);
    assert!(page.contains("href=\"https://wiki.example/\"") && page.contains("Wiki &#60;1&#62;"), "{page}");
    assert!(page.contains("href=\"https://notes.example/begin?iss=https%3A%2F%2Fid.example\""), "{page}");
    for left_out in ["On a phone", "On a desk", "A program"] {
        assert!(!page.contains(left_out), "no browser opens {left_out}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn console_adds_an_app_like_the_cli() {
    let world = start_node().await;
    world.browser_for("bob").await.get("/ui/apps").await.expect(403);
    let mut alice = world.browser_for("alice").await;
    let found = html(&alice.get("/ui/apps/new?q=graf").await.expect(200));
    assert!(found.contains("recipe=grafana") && !found.contains("recipe=nextcloud"), "{found}");
    let form = html(&alice.get("/ui/apps/new?recipe=grafana").await.expect(200));
    assert_eq!((&*form_value(&form, "recipe"), &*form_value(&form, "name")), ("grafana", "Grafana"));

    let wrong = [("recipe", "grafana"), ("name", "Grafana"), ("address", "two words")];
    let again = html(&alice.post("/ui/apps/new", &wrong).await.expect(400));
    assert!(
        again.contains("Enter the URL at which users open Grafana") || again.contains("is not a valid app URL"),
        "{again}"
    );
    let typed =
        [("recipe", "grafana"), ("name", "Grafana"), ("address", "grafana.example.org/"), ("chosen-admin", "it")];
    let answer = alice.post("/ui/apps/new", &typed).await.expect(200);
    assert!(answer.header("cache-control").contains("no-store"), "it shows a secret");
    let page = html(&answer);
    let (_, rest) = page.split_once("client_secret = ").expect("the settings have the secret");
    let secret = rest.lines().next().expect("a line");
    assert!(secret.len() >= 32, "{secret}");
    assert!(page.contains("href=\"https://grafana.example.org/login/generic_oauth\""), "{page}");

    // The command prints the same settings, with a placeholder for the secret.
    for way in ["file", "env", "compose"] {
        let printed = run_json(&world, &["app", "settings", "grafana", "--as", way]).await;
        for setting in printed["settings"].as_array().expect("settings") {
            let text = setting["text"].as_str().expect("lines").trim().replace("THE_SECRET", secret);
            assert!(page.contains(&html_escape(&text)), "{way}: {text}\n{page}");
        }
    }
    let by_page = run_json(&world, &["app", "show", "grafana"]).await;
    run_json(&world, &["app", "delete", "grafana"]).await;
    run_json(&world, &["app", "add", "grafana", "grafana.example.org/", "admin=it"]).await;
    let by_command = run_json(&world, &["app", "show", "grafana"]).await;
    let profile = |mut client: Value| {
        client.as_object_mut().expect("an object").remove("client_id_issued_at");
        client
    };
    assert_eq!(profile(by_page), profile(by_command));

    let taken = html(&alice.post("/ui/apps/new", &typed).await.expect(400));
    assert!(taken.contains("grafana already exists") && taken.contains("grafana.example.org/"), "{taken}");
    let settings = html(&alice.get("/ui/apps/grafana/settings").await.expect(200));
    assert!(settings.contains("client_secret = THE_SECRET"), "{settings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn app_without_a_recipe_gets_common_defaults() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let nothing = html(&alice.post("/ui/apps/new", &[("kind", "web")]).await.expect(400));
    assert!(
        nothing.contains("must contain letters or digits") && nothing.contains("requires a redirect URI"),
        "{nothing}"
    );
    let typed = [("kind", "web"), ("name", "Our shop"), ("redirect_uris", "https://shop.example/back")];
    let page = html(&alice.post("/ui/apps/new", &typed).await.expect(200));
    assert!(
        page.contains("<code>our-shop</code>") && page.contains(&format!("<code>{ISSUER}/token</code>")),
        "{page}"
    );
    for (kind, name) in [("public", "Phone"), ("service", "Sync"), ("device", "Screen"), ("web", "New")] {
        let typed = [("kind", kind), ("name", name), ("redirect_uris", "https://a.example/back")];
        alice.post("/ui/apps/new", &typed).await.expect(200);
    }
    let sync = run_json(&world, &["app", "show", "sync"]).await;
    assert_eq!(sync["grant_types"], json!(["client_credentials"]));
    // The app with the id `new` has a page, too.
    let list = html(&alice.get("/ui/apps?q=new").await.expect(200));
    let (_, link) =
        list.split_once("<tbody>").and_then(|(_, rows)| rows.split_once("<a href=\"")).expect("it is found");
    let page = html(&alice.get(link.split('"').next().expect("an address")).await.expect(200));
    assert!(page.contains("<h1>New</h1>"), "{page}");
    let found = html(&alice.get("/ui/apps?q=shop.ex").await.expect(200));
    assert!(found.contains("Our shop") && !found.contains("Phone"), "{found}");
    assert!(html(&alice.get("/ui/apps?kind=device").await.expect(200)).contains("Screen"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_changed_gets_another_secret_and_is_deleted() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let typed = [("kind", "web"), ("name", "Shop"), ("redirect_uris", "https://shop.example/back")];
    alice.post("/ui/apps/new", &typed).await.expect(200);
    run_json(&world, &["scope", "set", "orders.read", "description=Read orders"]).await;

    let wrong = [("name", "Store"), ("redirect_uris", "https://shop.example/back\nhttps://shop.example/#a")];
    let page = html(&alice.post("/ui/apps/shop", &wrong).await.expect(400));
    assert!(page.contains("must not contain a fragment") && page.contains("value=\"Store\""), "{page}");
    let right = [
        ("name", "Store"),
        ("redirect_uris", "https://shop.example/back\r\nhttps://shop.example/two"),
        ("post_logout_redirect_uris", "https://shop.example/"),
        ("ttl", "2.5"),
        ("listed", "orders.read"),
        ("scope", "orders.read"),
    ];
    let saved = alice.post("/ui/apps/shop", &right).await.expect(303);
    assert!(html(&alice.get(saved.header("location")).await.expect(200)).contains("Saved."));
    let shop = run_json(&world, &["app", "show", "shop"]).await;
    assert_eq!(shop["redirect_uris"], json!(["https://shop.example/back", "https://shop.example/two"]));
    assert_eq!(shop["post_logout_redirect_uris"], json!(["https://shop.example/"]));
    let told = (&shop["client_name"], &shop["access_token_ttl_s"], &shop["scope"]);
    assert_eq!(told, (&json!("Store"), &json!(150), &json!("orders.read")));
    assert_eq!(shop["id_token_claims"], json!(true), "what the form does not name stays");

    let (listed, checked) = (("has_access_token_claims", "yes"), ("access_token_claims", "on"));
    for (more, expected) in [(&[listed, checked][..], true), (&[], true), (&[listed], false)] {
        alice.post("/ui/apps/shop", &[&right[..], more].concat()).await.expect(303);
        let page = html(&alice.get("/ui/apps/shop").await.expect(200));
        assert_eq!(page.contains("name=\"access_token_claims\" checked"), expected, "{more:?}");
    }

    assert!(!html(&alice.get("/ui/apps/shop/secret").await.expect(200)).contains("<code>"), "nothing is made yet");
    let page = html(&alice.post("/ui/apps/shop/secret", &[]).await.expect(200));
    assert!(!page.contains("THE_SECRET") && page.contains("Client secret"), "{page}");

    let page = html(&alice.post("/ui/apps/shop/delete", &[("sure", "Shop")]).await.expect(400));
    assert!(page.contains("Type Store to confirm."), "{page}");
    let deleted = alice.post("/ui/apps/shop/delete", &[("sure", "store")]).await.expect(303);
    assert!(html(&alice.get(deleted.header("location")).await.expect(200)).contains("No apps connected yet"));
    alice.get("/ui/apps/shop").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn default_scopes_change_only_if_the_form_has_the_field() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    register_wiki(&world).await;
    run_json(&world, &["scope", "set", "read", "description=Read pages"]).await;
    let released = [("name", "Wiki"), ("redirect_uris", "https://wiki.example/back"), ("scope", "read")];
    let field = |value| vec![("has_default_scopes", "yes"), ("default_scopes", value)];
    for (more, status, expected) in [
        (field("read"), 303, json!(["read"])),
        (vec![], 303, json!(["read"])),
        (field("write"), 400, json!(["read"])),
        (field("[]"), 303, json!([])),
        (vec![], 303, json!([])),
        (field(""), 303, Value::Null),
    ] {
        let page = html(&alice.post("/ui/apps/wiki", &[&released[..], &more].concat()).await.expect(status));
        assert_eq!(page.contains("class=\"err\" id=\"default_scopes-help\""), status == 400, "{page}");
        let stored = world.admin_get("clients/wiki").await;
        assert_eq!(stored["default_scopes"], expected, "{more:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn app_page_starts_with_the_connection_and_opens_advanced_settings_for_their_errors() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    register_wiki(&world).await;
    let page = html(&alice.get("/ui/apps/wiki").await.expect(200));
    let discovery = format!("{ISSUER}/.well-known/openid-configuration");
    let parts = ["/ui/audit?app=wiki", &discovery, "/wiki/access", "name=\"redirect_uris\"", "/wiki/delete"];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted() && !page.contains(" open>"), "{page}");
    for (uri, ttl, is_open) in [("https://wiki.example/back", "soon", true), ("https://wiki.example/#a", "", false)] {
        let form = [("name", "Wiki"), ("redirect_uris", uri), ("ttl", ttl)];
        let page = html(&alice.post("/ui/apps/wiki", &form).await.expect(400));
        assert_eq!(page.contains(" open>"), is_open, "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn access_rule_allows_all_users_some_groups_or_none() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let typed = [("kind", "web"), ("name", "Wiki"), ("redirect_uris", "https://wiki.example/back")];
    let page = html(&alice.post("/ui/apps/new", &typed).await.expect(200));
    assert!(page.contains("href=\"/ui/apps/wiki/access\""), "{page}");
    let nothing = html(&alice.post("/ui/apps/wiki/access", &[("who", "groups")]).await.expect(400));
    assert!(nothing.contains("Select at least one group"), "{nothing}");
    for (who, groups, is_bob_in) in
        [("all", "", true), ("groups", "admins", false), ("groups", "admins\r\nstaff", true), ("nobody", "", false)]
    {
        let saved = alice.post("/ui/apps/wiki/access", &[("who", who), ("groups", groups)]).await.expect(303);
        let page = html(&alice.get(saved.header("location")).await.expect(200));
        assert!(page.contains(&format!("value=\"{who}\" checked")), "{page}");
        let mine = html(&bob.get("/ui/my-apps").await.expect(200));
        assert_eq!(mine.contains("https://wiki.example/"), is_bob_in, "{who} {groups}");
    }
    alice.post("/ui/apps/wiki/access", &[("who", "all"), ("second_factor", "required")]).await.expect(303);
    assert_eq!(run_json(&world, &["app", "show", "wiki"]).await["second_factor"], "required");
    for (act, is_bob_in) in [("denied", false), ("allowed", true)] {
        alice.post(&format!("/ui/apps/wiki/access/{act}"), &[("user", "bob")]).await.expect(303);
        let mine = html(&bob.get("/ui/my-apps").await.expect(200));
        assert_eq!(mine.contains("https://wiki.example/"), is_bob_in, "{act}");
        assert_eq!(html(&alice.get("/ui/apps/wiki/access").await).contains("value=\"bob\""), !is_bob_in);
    }
    let nobody = html(&alice.post("/ui/apps/wiki/access/denied", &[("user", "nobody")]).await.expect(400));
    assert!(nobody.contains("No user matches “nobody”."), "{nobody}");
}

#[tokio::test(flavor = "multi_thread")]
async fn entering_a_group_restricts_access_despite_the_default_selection() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let typed = [("kind", "web"), ("name", "Wiki"), ("redirect_uris", "https://wiki.example/back")];
    alice.post("/ui/apps/new", &typed).await.expect(200);
    // The administrator enters a group, but leaves "everybody" selected.
    let saved = alice.post("/ui/apps/wiki/access", &[("who", "all"), ("groups", "crew")]).await.expect(303);
    let page = html(&alice.get(saved.header("location")).await.expect(200));
    assert!(page.contains("Restricted to crew.") && page.contains("The group crew does not exist"), "{page}");
    let (_, form) = page.split_once("href=\"/ui/groups?name=").expect("a link to the form that makes it");
    let form = format!("/ui/groups?name={}", form.split('"').next().expect("an address"));
    assert_eq!(form_value(&html(&alice.get(&form).await.expect(200)), "name"), "crew");
    // Now that the rule has groups, selecting "everybody" takes effect.
    alice.post("/ui/apps/wiki/access", &[("who", "all"), ("groups", "crew")]).await.expect(303);
    assert_eq!(run_json(&world, &["app", "show", "wiki"]).await["for"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_an_app_creates_its_access_group() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let grafana = [("recipe", "grafana"), ("name", "Grafana"), ("address", "grafana.example.org"), ("for", "crew")];
    let wiki =
        [("kind", "web"), ("name", "Wiki"), ("redirect_uris", "https://wiki.example/back"), ("for", "crew\r\nstaff")];
    for (typed, id, groups) in [(&grafana, "grafana", json!(["crew"])), (&wiki, "wiki", json!(["crew", "staff"]))] {
        let page = html(&alice.post("/ui/apps/new", typed).await.expect(200));
        assert!(page.contains("Restricted to crew"), "{page}");
        let app = run_json(&world, &["app", "show", id]).await;
        assert_eq!((&app["for"], &app["undefined_groups"]), (&groups, &Value::Null), "{app}");
    }
    let picked = [("name", "Mail"), ("for", "crew"), ("for", "staff"), ("for", "temps")];
    alice.post("/ui/apps/new/protocol?kind=ldap", &picked).await.expect(200);
    let app = run_json(&world, &["app", "show", "mail"]).await;
    assert_eq!((&app["for"], &app["undefined_groups"]), (&json!(["crew", "staff", "temps"]), &Value::Null), "{app}");
}

#[tokio::test(flavor = "multi_thread")]
async fn trial_page_names_the_denied_user_and_links_to_the_reason() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let typed =
        [("kind", "web"), ("name", "Wiki"), ("redirect_uris", "https://wiki.example/back"), ("for", "admins")];
    alice.post("/ui/apps/new", &typed).await.expect(200);
    let asked = "client_id=wiki&response_type=code&redirect_uri=https://wiki.example/back&scope=openid";
    bob.get(&format!("/authorize?{asked}")).await;
    let page = html(&alice.get("/ui/apps/wiki/trial").await.expect(200));
    assert!(page.contains("bob does not have access to Wiki.") && !page.contains("in_no_group"), "{page}");
    assert!(page.contains("href=\"/ui/people/bob/why?app=wiki\""), "{page}");
    let log = html(&alice.get("/ui/audit?q=WIKI").await.expect(200));
    assert!(log.contains("Wiki</a> was connected"), "it is found by its name: {log}");
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/users/bob/groups/admins", None).await.expect(204);
    let page = html(&alice.get("/ui/apps/wiki/trial").await.expect(200));
    assert!(!page.contains("bob does not have access to Wiki."), "by now he may: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn trial_page_reports_user_attributes_that_the_app_requires() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.login("alice", "alice123").await.expect(200);
    world.json("PATCH", "/api/admin/users/alice", Some(json!({ "email": null }))).await.expect(204);
    let typed = [("recipe", "gitea"), ("name", "Gitea"), ("address", "https://git.example")];
    alice.post("/ui/apps/new", &typed).await.expect(200);
    let page = html(&alice.get("/ui/apps/gitea/trial").await.expect(200));
    assert!(page.contains("requires the email claim, which your account does not have"), "{page}");
    world.json("PATCH", "/api/admin/users/alice", Some(json!({ "email": "alice@example.org" }))).await.expect(204);
    let page = html(&alice.get("/ui/apps/gitea/trial").await.expect(200));
    assert!(!page.contains("requires the email claim"), "{page}");
}

/// Registers an app at which people sign in.
async fn register_wiki(world: &TestNode) -> TestApp {
    world.login("alice", "alice123").await.expect(200);
    let profile =
        json!({ "client_id": "wiki", "client_name": "Wiki", "redirect_uris": ["https://wiki.example/back"] });
    TestApp::register(world, profile).await
}

/// The app's page, once the index of its users is built. On a busy machine, the first request does not wait that long.
async fn wiki_page_with_users(browser: &mut Browser<'_>) -> String {
    for _ in 0..200 {
        let page = html(&browser.get("/ui/apps/wiki").await.expect(200));
        if page.contains("Last sign-in") {
            return page;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("the index of signed-in users was not built");
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_names_the_user_for_whom_an_app_got_a_token() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let wiki = register_wiki(&world).await;
    wiki.open(&mut bob).await;
    let log = html(&alice.get("/ui/audit?who=Wiki").await.expect(200));
    assert!(log.contains("<td class=\"who\">Wiki<small>127.0.0.1</small></td>"), "{log}");
    assert!(
        log.contains(
            "A token for <a href=\"/ui/people/bob\">bob</a> was issued to <a href=\"/ui/apps/wiki\">Wiki</a>"
        ),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn numbers_use_the_decimal_separator_of_the_locale() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    register_wiki(&world).await;
    let (path, minutes) = ("/ui/apps/wiki", "inputmode=\"decimal\" value=\"");
    alice
        .post(path, &[("name", "Wiki"), ("redirect_uris", "https://wiki.example/back"), ("ttl", "1,5")])
        .await
        .expect(303);
    for (language, written) in [("en", "1.5"), ("de", "1,5"), ("fr", "1,5")] {
        let page = Request::get(path).header("accept-language", language);
        let page = html(&alice.send(page, String::new()).await.expect(200));
        assert!(page.contains(&format!("{minutes}{written}\"")), "{language}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn app_page_lists_and_revokes_sign_ins() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let wiki = register_wiki(&world).await;
    let page = wiki_page_with_users(&mut alice).await;
    assert!(page.contains("No users are currently signed in"), "{page}");
    wiki.open(&mut alice).await;
    let token = wiki.open(&mut bob).await;
    let page = html(&alice.get("/ui/apps/wiki").await.expect(200));
    for user in ["alice", "bob"] {
        assert!(page.contains(&format!("name=\"end\" value=\"{user}\"")), "{user}: {page}");
    }
    assert!(page.contains("<a href=\"#people\">2</a>") && page.contains("Last sign-in"), "{page}");
    let list = html(&alice.get("/ui/apps").await.expect(200));
    assert!(list.contains("/ui/access/apps/wiki\">All users can use this app."), "{list}");

    let ended = alice.post("/ui/apps/wiki/people", &[("end", "bob")]).await.expect(303);
    let page = html(&alice.get(ended.header("location")).await.expect(200));
    assert!(page.contains("Access revoked.") && page.contains("value=\"alice\""), "{page}");
    assert!(!page.contains("name=\"end\" value=\"bob\"") && page.contains("<a href=\"#people\">1</a>"), "{page}");
    wiki.refresh(&world, &token).await.expect_error(400, "invalid_grant");
    alice.post("/ui/apps/wiki/people", &[("end", "nobody")]).await.expect(303);
    bob.post("/ui/apps/wiki/people", &[("end", "alice")]).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn signed_in_users_of_an_app_are_paginated() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let wiki = register_wiki(&world).await;
    for number in 0..22 {
        let name = format!("p{number:02}");
        let body = json!({ "username": name, "password_hash": crate::common::PASSWORD_HASH });
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
        wiki.open(&mut world.browser_for(&name).await).await;
    }
    let first = wiki_page_with_users(&mut alice).await;
    assert_eq!(first.matches("name=\"end\" value=\"p").count(), 20);
    let (before, _) = first.split_once("\">Next</a>").expect("there are more");
    let next = before.rsplit("href=\"").next().expect("an address").split('#').next().expect("a path");
    let next = html(&alice.get(next).await.expect(200));
    assert_eq!(next.matches("name=\"end\" value=\"p").count(), 2);
    assert!(next.contains("First page") && !next.contains(">Next</a>"), "{next}");
}

#[tokio::test(flavor = "multi_thread")]
async fn app_is_disabled_and_enabled_with_one_click() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    register_wiki(&world).await;
    alice.post("/ui/apps/wiki/access", &[("groups", "staff")]).await.expect(303);
    let page = html(&alice.get("/ui/apps/wiki/access").await.expect(200));
    assert!(page.contains("You are not a member of any of these groups"), "{page}");
    let mut click = async |choice: &str| {
        let done = alice.post("/ui/apps/wiki/use", &[("for", choice)]).await.expect(303);
        let page = html(&alice.get(done.header("location")).await.expect(200));
        (page, html(&bob.get("/ui/my-apps").await.expect(200)).contains("https://wiki.example/"))
    };
    let (page, is_bob_in) = click("nobody").await;
    assert!(page.contains("App disabled.") && !is_bob_in, "{page}");
    assert!(page.contains("value=\"former\">Enable for staff<") && page.contains("value=\"all\""), "{page}");
    let (page, is_bob_in) = click("former").await;
    assert!(page.contains("App enabled.") && page.contains("href=\"/ui/groups/staff\"") && is_bob_in, "{page}");
    click("nobody").await;
    let (page, is_bob_in) = click("all").await;
    assert!(page.contains("All users can use this app.") && is_bob_in, "{page}");
    let (page, _) = click("nobody").await;
    assert!(!page.contains("value=\"former\""), "it was for everybody: {page}");
    let list = html(&alice.get("/ui/apps").await.expect(200));
    assert!(list.contains("<span class=\"badge off\">disabled</span>"), "{list}");
    let asked = "/authorize?client_id=wiki&response_type=code&scope=openid&redirect_uri=https://wiki.example/back";
    let pkce = "&code_challenge_method=S256&code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    let turned = html(&bob.get(&format!("{asked}{pkce}")).await.expect(403));
    assert!(turned.contains("is currently disabled"), "{turned}");
    assert_eq!(run_json(&world, &["app", "show", "wiki"]).await["for"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn page_of_app_without_secret_explains_why() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let typed = [("kind", "public"), ("name", "Phone"), ("redirect_uris", "https://phone.example/back")];
    alice.post("/ui/apps/new", &typed).await.expect(200);
    let page = html(&alice.get("/ui/apps/phone/secret").await.expect(200));
    assert!(page.contains("Phone has no client secret") && page.contains("It is a public client"), "{page}");
    let page = html(&alice.post("/ui/apps/phone/secret", &[]).await.expect(400));
    assert!(page.contains("Phone has no client secret"), "{page}");
    alice.get("/ui/apps/nothing/secret").await.expect(404);
}

#[tokio::test]
async fn name_without_latin_letters_gets_its_own_client_id_on_every_form() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.login("alice", "alice123").await.expect(200);
    let web = [("kind", "web"), ("redirect_uris", "https://wiki.example/back")];
    let recipe = [("recipe", "gitea"), ("address", "https://code.example")];
    for (path, fields, name) in [
        ("/ui/apps/new", &web[..], "Вики"),
        ("/ui/apps/new", &web, "日本語アプリ"),
        ("/ui/apps/new", &web, "Вики 2"),
        ("/ui/apps/new", &recipe, "Код 2"),
        ("/ui/apps/new/protocol?kind=ldap", &[], "Почта"),
    ] {
        for unusable in ["?!", ".."] {
            let page = html(&alice.post(path, &[fields, &[("name", unusable)]].concat()).await.expect(400));
            assert!(page.contains("must contain letters or digits"), "{path}: {page}");
        }

        alice.post(path, &[fields, &[("name", name)]].concat()).await.expect(200);
        let id = symbolon_server::recipes::connect::derive_client_id(name).expect("an ID");
        assert!(id.starts_with("app-") && id.is_ascii(), "{id}");
        assert_eq!(world.admin_get(&format!("clients/{id}")).await["client_name"], name);
    }
}

#[tokio::test]
async fn only_confidential_apps_get_a_secret_and_only_services_get_their_own_tokens() {
    const BEFORE_SECRET: &str = "Client secret</dt><dd><span class=\"copy\"><code>";
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (kind, token_status) in [("web", Some(400)), ("service", Some(200)), ("public", None), ("device", None)] {
        let form = [("kind", kind), ("name", kind), ("redirect_uris", "https://a.example/back")];
        let page = html(&alice.post("/ui/apps/new", &form).await.expect(200));
        assert_eq!(page.contains(BEFORE_SECRET), token_status.is_some(), "{kind}");

        let Some(status) = token_status else { continue };
        let secret = between(&page, BEFORE_SECRET, "</code>");
        let request = format!("grant_type=client_credentials&client_id={kind}&client_secret={secret}");
        world.post_form("/token", None, &request).await.expect(status);
        assert!(!alice.page(&format!("/ui/apps/{kind}/settings")).await.contains(secret), "{kind}");
    }
}

#[tokio::test]
async fn disabling_and_enabling_an_app_keeps_its_second_factor_requirement() {
    let world = start_node().await;
    register_wiki(&world).await;
    let mut alice = world.browser_for("alice").await;
    for (choice, groups) in [("former", json!(["staff"])), ("all", Value::Null)] {
        world.admin_ok("PATCH", "clients/wiki", json!({ "for": ["staff"], "second_factor": "required" })).await;
        alice.post("/ui/apps/wiki/use", &[("for", "nobody")]).await.expect(303);
        alice.post("/ui/apps/wiki/use", &[("for", choice)]).await.expect(303);
        let wiki = world.admin_get("clients/wiki").await;
        assert_eq!(json!([wiki["for"], wiki["second_factor"]]), json!([groups, "required"]), "{choice}");
    }
}

#[tokio::test]
async fn clearing_the_checkbox_of_a_scope_removes_it_from_the_app() {
    let world = start_node().await;
    register_wiki(&world).await;
    world.admin_ok("PUT", "scopes/write", json!({ "description": "Edit pages" })).await;
    world.admin_ok("PATCH", "clients/wiki", json!({ "scope": "openid write" })).await;

    let form = [("name", "Wiki"), ("redirect_uris", "https://wiki.example/back"), ("listed", "write")];
    world.browser_for("alice").await.post("/ui/apps/wiki", &form).await.expect(303);
    assert_eq!(world.admin_get("clients/wiki").await["scope"], "openid");
}

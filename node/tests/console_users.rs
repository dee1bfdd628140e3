//! User and group management in the console, and its effects as seen through the API.

use std::time::Duration;

use serde_json::json;

use crate::common::browser::{Browser, ISSUER, between, form_value, html};
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::{TestNode, init_node_dir_with_rsa};

/// A node with alice, who is signed in and administers it, and bob.
async fn start_node() -> TestNode {
    TestNode::start_with_admin_in(init_node_dir_with_rsa(), &[]).await
}

/// The text of the first element after `mark` in the page.
fn text_after<'a>(html: &'a str, mark: &str) -> &'a str {
    let (_, rest) = html.split_once(mark).unwrap_or_else(|| panic!("{mark} is missing in {html}"));
    rest.split('<').next().unwrap_or_default()
}

#[tokio::test]
async fn invited_user_signs_in_with_the_displayed_link() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let form = [("name", "Eva Morel"), ("email", "eva.m@example.org"), ("group", "staff")];
    let created = alice.post("/ui/people/new", &form).await.expect(200);
    assert_eq!(created.header("cache-control"), "no-store");
    let page = html(&created);
    let link = text_after(&page, "<code>").strip_prefix(ISSUER).expect("it leads to the issuer").to_owned();
    let eva = world.user("eva.m").await;
    assert_eq!(
        (&eva["name"], &eva["email"], &eva["groups"]),
        (&json!("Eva Morel"), &json!("eva.m@example.org"), &json!(["staff"]))
    );
    assert_eq!(eva["has_password"], false);
    let mut eva = Browser::new(&world);
    eva.get(&link).await.expect(303);
    assert!(html(&eva.get("/ui/link").await.expect(200)).contains("eva.m"));
}

#[tokio::test]
async fn taken_user_name_falls_back_to_the_email_address() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/people/new", &[("email", "bob@example.org")]).await.expect(200);
    assert_eq!(world.user("bob@example.org").await["email"], "bob@example.org");
    alice.post("/ui/people/new", &[("name", "Jörg Müller")]).await.expect(200);
    assert_eq!(
        world.user("jörg.müller".replace('ö', "%C3%B6").replace('ü', "%C3%BC").as_str()).await["name"],
        "Jörg Müller"
    );
}

#[tokio::test]
async fn invitation_errors_appear_next_to_their_fields() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (form, field) in [
        (&[("username", "bob"), ("name", "<i>Bob</i>")][..], "username"),
        (&[("name", " ")], "username"),
        (&[("username", "eva"), ("email", "nowhere")], "email"),
    ] {
        let page = html(&alice.post("/ui/people/new", form).await.expect(400));
        assert!(page.contains(&format!("<p class=\"err\" id=\"{field}-help\">")), "{form:?}: {page}");
        assert!(!page.contains("<i>Bob"), "what was typed is text");
    }
    world.json("GET", "/api/admin/users/eva", None).await.expect(404);
}

#[tokio::test]
async fn users_are_found_by_name_address_group_and_state() {
    let world = start_node().await;
    for (name, profile) in
        [("eva", json!({ "name": "Eva Morel" })), ("tom", json!({ "email": "t.morel@example.org" }))]
    {
        let mut body = profile;
        body["username"] = json!(name);
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
    }
    world.json("PUT", "/api/admin/users/tom/disabled", None).await.expect(204);
    let mut alice = world.browser_for("alice").await;
    for (query, found) in [
        ("", &["alice", "bob", "eva", "tom"][..]),
        ("?q=morel", &["eva"]),
        ("?q=T.MOREL", &["tom"]),
        ("?group=staff", &["bob"]),
        ("?group=staff&q=eva", &[]),
        ("?group=nobody", &[]),
        ("?state=disabled", &["tom"]),
        ("?state=active&after=alice", &["bob", "eva"]),
    ] {
        let page = html(&alice.get(&format!("/ui/people{query}")).await.expect(200));
        let names = ["alice", "bob", "eva", "tom"]
            .into_iter()
            .filter(|name| page.contains(&format!("href=\"/ui/people/{name}\"")));
        assert_eq!(names.collect::<Vec<_>>(), found, "{query}");
    }
}

#[tokio::test]
async fn search_finds_a_newly_added_user() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for number in 0..30 {
        let (name, words) = (format!("p{number}"), format!("Person No{number}"));
        let body = json!({ "username": name, "name": words, "groups": ["staff"] });
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
        for query in [format!("q=no{number}"), format!("q=p{number}&group=staff")] {
            let page = html(&alice.get(&format!("/ui/people?{query}")).await.expect(200));
            assert!(page.contains(&format!("href=\"/ui/people/{name}\"")), "{query}: {page}");
        }
        let page = html(&alice.get("/ui/groups").await.expect(200));
        assert!(page.contains(&format!("<td class=\"num\">{}</td>", number + 2)), "bob is in it, too: {page}");
    }
}

#[tokio::test]
async fn a_long_list_has_pages() {
    let world = start_node().await;
    for number in 0..60 {
        let body = json!({ "username": format!("p{number:02}"), "groups": ["staff"] });
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
    }
    let mut alice = world.browser_for("alice").await;
    for first in ["/ui/people?q=p", "/ui/groups/staff"] {
        let (mut next, mut seen) = (first.to_owned(), 0);
        loop {
            let page = html(&alice.get(&next).await.expect(200));
            seen += page.matches("href=\"/ui/people/p").count();
            let Some((before, _)) = page.split_once("\">Next</a>") else { break };
            next = before.rsplit("href=\"").next().expect("an address").replace("&#38;", "&");
        }
        assert_eq!(seen, 60, "{first}");
    }
}

#[tokio::test]
async fn user_is_edited_disabled_and_deleted() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let form = [("name", "Bob Ross"), ("email", "bob@example.org"), ("email_verified", "yes")];
    alice.post("/ui/people/bob/edit", &form).await.expect(303);
    let bob = world.user("bob").await;
    assert_eq!((&bob["name"], &bob["email_verified"]), (&json!("Bob Ross"), &json!(true)));
    alice.post("/ui/people/bob/edit", &[("name", "Bob"), ("email", "b@example.org")]).await.expect(303);
    assert_eq!(world.user("bob").await["email_verified"], json!(null), "a new address is not confirmed");
    let page = html(&alice.post("/ui/people/bob/edit", &[("email", "b@")]).await.expect(400));
    assert!(page.contains("id=\"email-help\">Must be a single email address"), "{page}");

    let question = html(&alice.get("/ui/people/bob/disable").await.expect(200));
    assert!(question.contains("Disable Bob?") && !question.contains("This is the only administrator"), "{question}");
    assert_eq!(world.user("bob").await["disabled"], false, "a question changes nothing");
    alice.post("/ui/people/bob/disable", &[]).await.expect(303);
    assert_eq!(world.user("bob").await["disabled"], true);
    alice.post("/ui/people/bob/enable", &[]).await.expect(303);
    assert_eq!(world.user("bob").await["disabled"], false);
    alice.post("/ui/people/bob/delete", &[]).await.expect(303);
    world.json("GET", "/api/admin/users/bob", None).await.expect(404);
    alice.get("/ui/people/bob").await.expect(404);
}

#[tokio::test]
async fn membership_is_editable_on_user_and_group_pages() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups", &[("name", "night/shift")]).await.expect(303);
    alice.post("/ui/people/bob/groups", &[("join", "night/shift")]).await.expect(303);
    assert_eq!(world.user("bob").await["groups"], json!(["night/shift", "staff"]));
    assert!(html(&alice.get("/ui/groups/night%2Fshift").await.expect(200)).contains("href=\"/ui/people/bob\""));
    alice.post("/ui/groups/night%2Fshift/people", &[("remove", "bob")]).await.expect(303);
    alice.post("/ui/people/bob/groups", &[("leave", "staff")]).await.expect(303);
    assert_eq!(world.user("bob").await["groups"], json!([]));
    alice.post("/ui/groups/staff/people", &[("add", " Bob ")]).await.expect(303);
    assert_eq!(world.user("bob").await["groups"], json!(["staff"]));
    alice.post("/ui/groups/staff/people", &[("add", "nobody")]).await.expect(400);
    alice.post("/ui/people/bob/groups", &[("join", "nothing")]).await.expect(400);
    alice.post("/ui/groups/staff/delete", &[]).await.expect(303);
    alice.get("/ui/groups/staff").await.expect(404);
}

#[tokio::test]
async fn promotion_to_administrator_requires_confirmation() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (path, field) in [("/ui/people/bob/groups", ("join", "admins")), ("/ui/groups/admins/people", ("add", "bob"))]
    {
        let led = alice.post(path, &[field]).await.expect(303);
        assert_eq!(led.header("location"), "/ui/people/bob/administrator");
    }
    assert_eq!(world.user("bob").await["groups"], json!(["staff"]));
    alice.post("/ui/people/bob/administrator", &[]).await.expect(303);
    assert_eq!(world.user("bob").await["groups"], json!(["admins", "staff"]));
    alice.post("/ui/people/bob/dismiss", &[]).await.expect(303);
    let page = html(&alice.get("/ui/people/alice/delete").await.expect(200));
    assert!(page.contains("This is the only administrator"), "{page}");
}

#[tokio::test]
async fn links_and_promotions_require_recent_sign_in() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut alice = world.browser_for("alice").await;
    clock.set_minutes_ahead(20);
    alice.get("/ui/people/bob").await.expect(200);
    for path in ["/ui/people/new", "/ui/people/bob/link", "/ui/people/bob/administrator"] {
        assert_eq!(alice.get(path).await.expect(303).header("location"), format!("/ui/sign-in?to={path}"));
    }
    alice.post("/ui/people/bob/administrator", &[]).await.expect(303);
    let form = [("name", "Eva & Co"), ("username", "eva"), ("group", "staff"), ("group", "admins")];
    alice.post("/ui/people/new", &form).await.expect(303);
    world.login("alice", "alice123").await.expect(200);
    assert_eq!(world.user("bob").await["groups"], json!(["staff"]));
    world.json("GET", "/api/admin/users/eva", None).await.expect(404);

    let form = [("email", "bob@example.org"), ("email_verified", "yes")];
    clock.set_minutes_ahead(40);
    let led = alice.post("/ui/people/bob/edit", &form).await.expect(303);
    assert!(led.header("location").starts_with("/ui/sign-in?"), "{led:?}");
    alice.post("/ui/people/bob/edit", &form[..1]).await.expect(303);
    alice.post("/ui/people/bob/edit", &[("name", "Bob Ross")]).await.expect(303);
    let bob = world.user("bob").await;
    assert_eq!((&bob["email"], &bob["name"]), (&json!(null), &json!("Bob Ross")));
}

#[tokio::test]
async fn sessions_are_listed_and_revoked_individually() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let mut bob = world.browser_for("bob").await;
    let session = loop {
        let page = html(&alice.get("/ui/people/bob").await.expect(200));
        match page.split_once("name=\"session\" value=\"") {
            Some((row, rest)) => {
                let (_, row) = row.rsplit_once("<tr>").expect("a row");
                assert!(row.contains("<time data-ms="), "a script tells the reader's own time: {row}");
                break rest.split('"').next().expect("an end").to_owned();
            }
            None => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    };
    let account = html(&bob.get("/ui/account").await.expect(200));
    assert!(account.contains("Since <time data-ms="), "{account}");
    alice.post("/ui/people/bob/end", &[("session", &session)]).await.expect(303);
    bob.get("/ui/account").await.expect(303);
    assert!(!html(&alice.get("/ui/people/bob").await.expect(200)).contains(&session));
    alice.get("/ui/account").await.expect(200);
}

#[tokio::test]
async fn page_explains_why_a_user_cannot_sign_in() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    let why = async |alice: &mut Browser<'_>, name: &str| {
        html(&alice.get(&format!("/ui/people/{name}/why")).await.expect(200))
    };
    assert!(why(&mut alice, "bob").await.contains("bob can sign in"));
    let again = html(&alice.get("/ui/sign-in?to=/ui/account").await.expect(200));
    assert!(again.contains("to confirm your identity") && again.contains("value=\"alice\""), "{again}");
    let page = why(&mut alice, "eva").await;
    assert!(page.contains("eva can’t sign in") && page.contains("href=\"/ui/people/eva/link\""), "{page}");
    for _ in 0..10 {
        let wrong = [("request", "to=/ui/account"), ("username", "BOB"), ("password", "a guess")];
        Browser::new(&world).post("/ui/sign-in", &wrong).await.expect(400);
    }
    let page = why(&mut alice, "bob").await;
    assert!(
        page.contains("too many failed attempts") && page.contains("next attempt is allowed at <time data-ms="),
        "{page}"
    );
    // The page offers a link that lets bob in at once.
    assert!(page.contains("href=\"/ui/people/bob/link\""), "{page}");
    let created = html(&alice.post("/ui/people/bob/link", &[]).await.expect(200));
    let link = text_after(&created, "<code>").strip_prefix(ISSUER).expect("it leads to the issuer").to_owned();
    let mut bob = Browser::new(&world);
    bob.get(&link).await.expect(303);
    bob.post("/ui/link", &[("new", "a long new password")]).await.expect(303);
    bob.get("/ui/account").await.expect(200);
    // Wrong guesses in a browser that bob used before are counted separately, until a new link is used in it.
    let typed = |password| [("request", "to=/ui/account"), ("username", "bob"), ("password", password)];
    for _ in 0..10 {
        bob.post("/ui/sign-in", &typed("a guess")).await.expect(400);
    }
    let page = html(&bob.post("/ui/sign-in", &typed("a long new password")).await.expect(400));
    assert!(page.contains("use another browser"), "{page}");
    assert!(why(&mut alice, "bob").await.contains("too many failed attempts"));
    let created = html(&alice.post("/ui/people/bob/link", &[]).await.expect(200));
    bob.get(text_after(&created, "<code>").strip_prefix(ISSUER).expect("it leads to the issuer")).await.expect(303);
    bob.post("/ui/link", &[("new", "another new password")]).await.expect(303);
    bob.post("/ui/sign-in", &typed("another new password")).await.expect(200);
    world.json("PUT", "/api/admin/users/bob/disabled", None).await.expect(204);
    let page = why(&mut alice, "bob").await;
    assert!(page.contains("This account is disabled") && page.contains("href=\"/ui/people/bob/enable\""), "{page}");
}

#[tokio::test]
async fn page_explains_and_fixes_denied_app_access() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.json("PUT", "/api/admin/groups/family", Some(json!({}))).await.expect(200);
    let wiki = json!({ "client_id": "wiki-1", "client_name": "The wiki", "for": ["family"],
                       "redirect_uris": ["https://wiki.example/back"] });
    world.json("POST", "/api/admin/clients", Some(wiki)).await.expect(201);
    for typed in ["wiki-1", "the+wiki"] {
        let page = html(&alice.get(&format!("/ui/people/bob/why?app={typed}")).await.expect(200));
        assert!(
            page.contains("bob can’t use The wiki") && page.contains("is restricted to members of family"),
            "{page}"
        );
        assert!(page.contains("name=\"join\" value=\"family\""), "{page}");
    }
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    let page = html(&alice.get("/ui/people/eva/why?app=wiki-1").await.expect(200));
    let ways =
        ["href=\"/ui/people/eva/link\"", "is restricted to members of family", "name=\"join\" value=\"family\""];
    assert!(ways.iter().all(|way| page.contains(way)), "all that is in their way stands there: {page}");
    alice.post("/ui/people/bob/groups", &[("join", "Family")]).await.expect(303);
    let page = html(&alice.get("/ui/people/bob/why?app=wiki-1").await.expect(200));
    assert!(page.contains("bob can use The wiki"), "{page}");
    world.json("PUT", "/api/admin/clients/wiki-1/denied/bob", None).await.expect(204);
    let page = html(&alice.get("/ui/people/bob/why?app=wiki-1").await.expect(200));
    assert!(page.contains("blocked from this app by user alice"), "{page}");
    alice.post("/ui/people/bob/why", &[("app", "wiki-1")]).await.expect(303);
    let page = html(&alice.get("/ui/people/bob/why?app=wiki-1").await.expect(200));
    assert!(page.contains("bob can use The wiki"), "{page}");
    let page = html(&alice.get("/ui/people/bob/why?app=nothing").await.expect(200));
    assert!(page.contains("The app nothing does not exist") && page.contains("bob can sign in"), "{page}");
}

#[tokio::test]
async fn creating_a_group_does_not_overwrite_one_with_the_same_name() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups", &[("name", "crew"), ("description", "On board")]).await.expect(303);
    let again = alice.post("/ui/groups", &[("name", "crew")]).await.expect(400);
    assert!(html(&again).contains("already exists"), "{}", html(&again));
    let long = "x".repeat(2000);
    let refused = alice.post("/ui/groups", &[("name", "deck"), ("description", &long)]).await.expect(400);
    assert!(html(&refused).contains(r#"class="err" id="description-help""#));
    assert_eq!(world.admin_get("groups/crew").await["description"], "On board");
}

/// The address that a person reaches after signing in for this request.
async fn after_sign_in(world: &TestNode, request: &str) -> String {
    let form = [("request", request), ("username", "alice"), ("password", "alice123")];
    let page = html(&Browser::new(world).post("/ui/sign-in", &form).await);
    text_after(&page, "content=\"0;url=").split('"').next().expect("an end").replace("&#38;", "&")
}

#[tokio::test]
async fn sign_in_preserves_the_requested_url() {
    let world = start_node().await;
    for page in [
        "/ui/people?q=eva+morel&group=staff&state=active",
        "/ui/people?q=a%26b%3Bc%3Dd&after=%C3%A4",
        "/ui/apps/new?recipe=gitea",
        "/ui/my-apps?q=wiki&page=2",
        "/ui/people/eva%40example.org/why?app=the+wiki",
        "/ui/people?q=//evil.example",
    ] {
        let led = Browser::new(&world).get(page).await.expect(303).header("location").to_owned();
        let request = led.strip_prefix("/ui/sign-in?").expect("they sign in first");
        assert_eq!(after_sign_in(&world, request).await, page, "{led}");
    }
    // Characters that browsers send unescaped come back percent-encoded.
    let led = Browser::new(&world).get("/ui/people?q=eva@example.org;b").await.expect(303);
    assert_eq!(led.header("location"), "/ui/sign-in?to=/ui/people?q=eva%40example.org%3Bb");
}

#[tokio::test]
async fn return_url_never_redirects_to_another_site() {
    let world = start_node().await;
    for elsewhere in ["to=;//evil.example", "to=//evil.example;/ui/", "to=/ui;//evil.example", "to=/ui/people&q=x"] {
        assert!(after_sign_in(&world, elsewhere).await.starts_with("/authorize?"), "{elsewhere}");
    }
    assert_eq!(after_sign_in(&world, "to=/ui/;//evil.example").await, "/ui/&//evil.example");
}

/// The pages with claims, of bob's group and of bob, each with its path in the API.
const CLAIM_PAGES: [(&str, &str); 2] =
    [("/ui/groups/staff", "/api/admin/groups/staff"), ("/ui/people/bob", "/api/admin/users/bob")];

#[tokio::test]
async fn a_claim_is_changed_on_the_page_as_by_command() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for (page, own) in CLAIM_PAGES {
        for (typed, value, kind) in [
            ("Night shift", json!(["Night shift"]), json!("text")),
            ("5", json!(["5"]), json!("number")),
            ("red, dark blue", json!(["red", "dark blue"]), json!(null)),
            ("", json!(null), json!(null)),
        ] {
            let form = [("claim", " department "), ("value", typed)];
            let done = alice.post(&format!("{page}/claims"), &form).await.expect(303);
            assert!(done.header("location").starts_with(&format!("{page}?done=saved")), "{done:?}");
            let told = world.json("GET", own, None).await.expect(200).json();
            let department = (&told["claims"]["department"], &told["claim_types"]["department"]);
            assert_eq!(department, (&value, &kind), "{page}: {typed}");
        }
    }
    world.json("PATCH", "/api/admin/groups/staff", Some(json!({ "claims": { "floor": 3 } }))).await.expect(200);
    let page = html(&alice.get("/ui/people/bob").await.expect(200));
    assert!(page.contains("from the group staff") && !page.contains("Value of floor"), "{page}");
    alice.post("/ui/groups/nothing/claims", &[("claim", "floor"), ("value", "3")]).await.expect(404);
    world.json("GET", "/api/admin/groups/nothing", None).await.expect(404);
}

#[tokio::test]
async fn saving_an_unedited_claim_preserves_its_value() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let claims = json!({
        "text": "Night shift", "comma": "Ott, Eva", "quoted": "say \"hi\"", "in quotes": "'x'", "digits": "5", "word": "true",
        "null": "null", "blank": " ", "brackets": "[x]", "markup": "<i>&amp;", "number": 5, "half": 1.5, "yes": true,
        "one": ["red"], "two": ["red", "blue"], "commas": ["a, b", "c"], "none": [], "of digits": ["5"],
    });
    world.json("PATCH", "/api/admin/users/bob", Some(json!({ "claims": claims }))).await.expect(204);
    let before = world.user("bob").await;
    let page = html(&alice.get("/ui/people/bob").await.expect(200));
    for name in claims.as_object().expect("an object").keys() {
        let (_, line) = page.split_once(&format!("name=\"claim\" value=\"{name}\"")).expect("it has a line");
        let mut shown = form_value(line, "value");
        for (code, letter) in [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")] {
            shown = shown.replace(code, letter);
        }
        alice.post("/ui/people/bob/claims", &[("claim", name), ("value", &shown)]).await.expect(303);
        assert_eq!(world.user("bob").await, before, "{name}: {shown}");
    }
}

#[tokio::test]
async fn claim_errors_appear_next_to_the_claim() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let long = "x".repeat(2000);
    for (page, _) in CLAIM_PAGES {
        let path = format!("{page}/claims");
        alice.post(&path, &[("claim", "role"), ("value", "editor")]).await.expect(303);
        for (claim, typed, problem) in [
            ("sub", "<i>somebody", "This claim name is reserved"),
            ("", "editor", "A claim name must not be empty"),
            ("role", &long, "Must be at most 1024 bytes"),
        ] {
            let refused = html(&alice.post(&path, &[("claim", claim), ("value", typed)]).await.expect(400));
            assert!(refused.contains(&format!("id=\"wrong-claim\">{problem}")), "{claim}: {refused}");
            assert!(refused.contains(&format!("value=\"{}\"", typed.replace('<', "&#60;").replace('>', "&#62;"))));
        }
        assert!(html(&alice.get(page).await.expect(200)).contains("name=\"value\" value=\"editor\""));
    }
}

#[tokio::test]
async fn group_member_is_added_by_displayed_name() {
    let world = start_node().await;
    for (name, called, address) in [
        ("eva.m", "Eva Morel", "eva@example.org"),
        ("tom", "Tom Ford", "tom@example.org"),
        ("tom2", "Tom Ford", "tom@other.example"),
    ] {
        let body = json!({ "username": name, "name": called, "email": address });
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
    }
    let mut alice = world.browser_for("alice").await;
    for (typed, user) in [("eva morel", "eva.m"), ("TOM@example.org", "tom")] {
        alice.post("/ui/groups/staff/people", &[("add", typed)]).await.expect(303);
        assert_eq!(user_groups(&world, user).await, json!(["staff"]), "{typed}");
        alice.post("/ui/groups/staff/people", &[("remove", user)]).await.expect(303);
    }
    for (typed, offered) in [("Tom Ford", &["tom", "tom2"][..]), ("Eva", &["eva.m"]), ("nobody", &[])] {
        let page = html(&alice.post("/ui/groups/staff/people", &[("add", typed)]).await.expect(400));
        let offers = ["eva.m", "tom", "tom2"].into_iter();
        let offers: Vec<&str> =
            offers.filter(|user| page.contains(&format!("name=\"add\" value=\"{user}\""))).collect();
        assert_eq!(offers, offered, "{typed}: {page}");
    }
    alice.post("/ui/groups/staff/people", &[("add", "tom2")]).await.expect(303);
    assert_eq!(user_groups(&world, "tom2").await, json!(["staff"]));
}

async fn user_groups(world: &TestNode, name: &str) -> serde_json::Value {
    world.user(name).await["groups"].clone()
}

#[tokio::test]
async fn searching_for_a_group_links_to_its_members() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/groups", &[("name", "Night shift")]).await.expect(303);
    for (typed, page_of_group) in [("Staff", "/ui/people?group=staff"), ("shift", "/ui/people?group=Night%20shift")] {
        let page = html(&alice.get(&format!("/ui/people?q={typed}")).await.expect(200));
        assert!(page.contains(&format!("<a href=\"{page_of_group}\">")), "{page}");
        alice.get(page_of_group).await.expect(200);
    }
    assert!(html(&alice.get("/ui/people?group=staff").await.expect(200)).contains("href=\"/ui/people/bob\""));
}

#[tokio::test]
async fn pages_show_the_last_sign_in() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let row =
        |page: &str| page.split_once("/ui/people/bob\"").expect("a line").1.split("</tr>").next().map(str::to_owned);
    let list = html(&alice.get("/ui/people").await.expect(200));
    assert!(!row(&list).expect("it ends").contains("<time"), "{list}");
    Browser::new(&world).password("bob").await.expect(200);
    // The session list is written in the background, so wait for it.
    while !html(&alice.get("/ui/people/bob").await.expect(200)).contains("<dt>Last sign-in</dt><dd><time") {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let list = html(&alice.get("/ui/people").await.expect(200));
    assert!(row(&list).expect("it ends").contains("<time"), "{list}");
}

#[tokio::test]
async fn user_page_shows_a_lockout_at_the_top() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.get("/ui/people/bob").await.expect(200));
    assert!(page.contains("<span class=\"badge ok\">active</span>"), "{page}");
    for _ in 0..10 {
        let wrong = [("request", "to=/ui/account"), ("username", "bob"), ("password", "a guess")];
        Browser::new(&world).post("/ui/sign-in", &wrong).await.expect(400);
    }
    let page = html(&alice.get("/ui/people/bob").await.expect(200));
    assert!(page.contains("can’t sign in</span>") && page.contains("next attempt is allowed at <time"), "{page}");
    assert!(!page.contains("active</span>"), "{page}");
}

#[tokio::test]
async fn signed_in_users_are_listed() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva", "groups": ["staff"] }))).await.expect(201);
    world.browser_for("bob").await;
    // The session list is written in the background, so wait for it.
    while !html(&alice.get("/ui/people/bob").await.expect(200)).contains("name=\"session\"") {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let found = async |alice: &mut Browser<'_>, query: &str| {
        let address = format!("/ui/people?state=signed-in{query}");
        let mut page = html(&alice.get(&address).await.expect(200));
        while page.contains("The list is being prepared") {
            page = html(&alice.get(&address).await.expect(200));
        }
        let is_there = |name: &&str| page.contains(&format!("href=\"/ui/people/{name}\""));
        ["alice", "bob", "eva"].into_iter().filter(is_there).collect::<Vec<_>>()
    };
    for (query, names) in [
        ("", &["alice", "bob"][..]),
        ("&q=BO", &["bob"]),
        ("&group=staff", &["bob"]),
        ("&group=staff&q=al", &[]),
        ("&after=alice", &["bob"]),
    ] {
        assert_eq!(found(&mut alice, query).await, names, "{query}");
    }
    alice.post("/ui/people/bob/sessions", &[]).await.expect(303);
    assert_eq!(found(&mut alice, "").await, ["alice"]);
}

#[tokio::test]
async fn unverified_address_is_shown_with_a_sign_in_hint() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let eva = json!({ "username": "eva", "email": "eva@example.org" });
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    let until = "Until the address is verified";
    assert!(html(&alice.get("/ui/people/eva").await.expect(200)).contains(until));
    let form = [("email", "eva@example.org"), ("email_verified", "yes")];
    alice.post("/ui/people/eva/edit", &form).await.expect(303);
    assert!(!html(&alice.get("/ui/people/eva").await.expect(200)).contains(until));
}

#[tokio::test]
async fn a_group_shows_the_apps_that_it_opens() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let form = [("recipe", "grafana"), ("name", "Grafana"), ("address", "grafana.example.org"), ("for", "staff")];
    let created = html(&alice.post("/ui/apps/new", &form).await.expect(200));
    let closed = "Members of grafana-admins, grafana-editors have a role in this app, but can sign in only if \
                  they are also in staff.";
    assert!(created.contains(closed), "{created}");
    assert!(html(&alice.get("/ui/apps/grafana/access").await.expect(200)).contains(closed));
    let wiki = [("kind", "web"), ("name", "<i>Wiki"), ("redirect_uris", "https://wiki.example/back")];
    alice.post("/ui/apps/new", &wiki).await.expect(200);
    let apps = async |alice: &mut Browser<'_>, group: &str| {
        let page = html(&alice.get(&format!("/ui/groups/{group}")).await.expect(200));
        let (_, apps) = page.split_once("<h2 id=\"apps\">").expect("the section is there");
        apps.split("</section>").next().expect("it ends").to_owned()
    };
    let staff = apps(&mut alice, "staff").await;
    assert!(staff.contains("<a href=\"/ui/apps/grafana\">Grafana</a></li>"), "{staff}");
    let (_, for_all) = staff.split_once("Available to all users:").expect("the wiki is for everybody");
    assert!(for_all.contains("&#60;i&#62;Wiki</a>") && !for_all.contains("Grafana"), "{staff}");
    let editors = apps(&mut alice, "grafana-editors").await;
    assert!(
        editors.contains(
            "This group grants a role in Grafana, but its members can sign in only if they are also in staff"
        )
    );
    assert!(
        editors.contains("href=\"/ui/apps/grafana/access\"") && editors.contains("No app is assigned to this group")
    );

    let form = [("who", "groups"), ("groups", "staff\r\ngrafana-editors\r\ngrafana-admins")];
    alice.post("/ui/apps/grafana/access", &form).await.expect(303);
    let editors = apps(&mut alice, "grafana-editors").await;
    assert!(
        editors.contains("Role: can edit dashboards") && !editors.contains("This group grants a role"),
        "{editors}"
    );
    assert!(!html(&alice.get("/ui/apps/grafana/access").await.expect(200)).contains("have a role in this app"));
}

#[tokio::test]
async fn promoting_exposed_credentials_needs_confirmation_and_offers_a_reset() {
    let world = TestNode::start_with_admin(&[BOB_ON_HELP_DESK]).await;
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    world.login("bob", "alice123").await.expect(200);
    let created = world.json("POST", "/api/admin/users/eva/invitation", None).await.expect(201).json();
    let mut eva = Browser::new(&world);
    eva.get(created["link"].as_str().expect("a link").trim_start_matches(ISSUER)).await;
    eva.post("/ui/link", &[("new", "quiet maple harbor lantern")]).await.expect(303);
    world.login("alice", "alice123").await.expect(200);
    let mut alice = world.browser_for("alice").await;
    for (path, field) in [("/ui/people/eva/groups", ("join", "staff")), ("/ui/groups/staff/people", ("add", "eva"))] {
        assert_eq!(alice.post(path, &[field]).await.expect(303).header("location"), "/ui/people/eva/help-desk");
    }
    for path in ["/ui/people/eva/help-desk", "/ui/people/eva/administrator", "/ui/people/eva"] {
        let page = html(&alice.get(path).await.expect(200));
        assert!(page.split_once("could have chosen").is_some_and(|(_, rest)| rest.contains("/eva/link")), "{page}");
    }
    assert_eq!(world.user("eva").await["groups"], json!([]));
    alice.post("/ui/people/eva/help-desk", &[]).await.expect(303);
    assert_eq!(world.user("eva").await["groups"], json!(["staff"]));
    assert!(world.user("eva").await["role_withheld"].is_null());
}

#[tokio::test]
async fn dismissal_of_an_administrator_requires_confirmation() {
    let world = start_node().await;
    world.json("PUT", "/api/admin/users/bob/groups/admins", None).await.expect(204);
    let mut alice = world.browser_for("alice").await;
    for (path, field) in
        [("/ui/people/bob/groups", ("leave", "admins")), ("/ui/groups/admins/people", ("remove", "bob"))]
    {
        assert_eq!(alice.post(path, &[field]).await.expect(303).header("location"), "/ui/people/bob/dismiss");
        assert_eq!(user_groups(&world, "bob").await, json!(["admins", "staff"]));
    }
}

#[tokio::test]
async fn profile_form_keeps_a_verified_address_verified() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for is_verified in [false, true] {
        let profile = json!({ "email": "bob@example.org", "email_verified": is_verified });
        world.json("PATCH", "/api/admin/users/bob", Some(profile)).await.expect(204);
        let page = alice.page("/ui/people/bob/edit").await;
        assert_eq!(between(&page, "name=\"email_verified\"", ">").contains("checked"), is_verified);
    }

    let form = [("family_name", "Ross"), ("email", "bob@example.org"), ("email_verified", "yes")];
    alice.post("/ui/people/bob/edit", &form).await.expect(303);
    let bob = world.user("bob").await;
    assert_eq!(json!([bob["family_name"], bob["email_verified"], bob["groups"]]), json!(["Ross", true, ["staff"]]));
}

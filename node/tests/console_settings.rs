//! The console's forms for cluster-wide settings.

use serde_json::{Value, json};

use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::smtp::{ACCOUNT, PLAIN, Smtp, SmtpBehavior};
use crate::common::{TestNode, TestResponse};

const MAIL: &str = "/ui/settings/mail";
const PROVIDERS: &str = "/ui/settings/providers";
const DIRECTORY: &str = "/ui/settings/directory";
const LOGO: &str = r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#;

/// Logs alice in to the API, and returns a browser in which she is signed in too.
async fn admin_browser(world: &TestNode) -> Browser<'_> {
    world.login("alice", "alice123").await.expect(200);
    world.browser_for("alice").await
}

async fn get_section(world: &TestNode, name: &str) -> Value {
    world.admin_get(&format!("settings/{name}")).await
}

/// The name of the control that is marked as invalid.
fn invalid_field(answer: &TestResponse) -> String {
    let page = html(answer);
    let (before, _) = page.split_once(" aria-invalid").unwrap_or_else(|| panic!("no field is invalid: {page}"));
    before.rsplit_once(" name=\"").and_then(|(_, rest)| rest.split('"').next()).expect("a name").to_owned()
}

/// A form with some fields added or replaced. The first value of a field counts.
fn with_fields<'a>(form: &[(&'a str, &'a str)], more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    [more, form].concat()
}

#[tokio::test]
async fn every_field_has_a_label_of_its_own() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let providers = ["?type=oidc", "?type=oauth2", "?preset=github"].map(|query| format!("{PROVIDERS}{query}"));
    let others = "mail directory policies accounts lifetimes backups audit keycloak notifications webhooks?add= \
                  scim?add= provisioning?add=";
    let others = others.split(' ').map(|page| format!("/ui/settings/{page}"));
    for path in others.chain(providers).chain(["/ui/settings".to_owned()]) {
        let page = html(&alice.get(&path).await.expect(200));
        let names: Vec<&str> = page.split(" name=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
        assert!(names.len() > 3, "{path}");
        for name in names {
            assert!(
                ![format!(">{name}</label>"), format!("<span>{name}</span>")].iter().any(|raw| page.contains(raw)),
                "{path}: {name}"
            );
        }
        assert!(!page.contains("<p class=\"help\"></p>"), "{path} has a field without help");
    }
}

#[tokio::test]
async fn specialized_section_is_in_the_navigation_only_while_it_is_in_use() {
    const KEYCLOAK: &str = "/ui/settings/keycloak";
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let link = format!("href=\"{KEYCLOAK}\"");
    assert!(!html(&alice.get(MAIL).await.expect(200)).contains(&link));
    assert!(html(&alice.get(KEYCLOAK).await.expect(200)).contains(&link));
    alice.post(KEYCLOAK, &[("realms", "acme")]).await.expect(303);
    assert!(html(&alice.get(MAIL).await.expect(200)).contains(&link));
}

#[tokio::test]
async fn swatch_sets_the_accent_unless_a_color_was_typed() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    for (swatch, typed, expected) in [
        ("#1d4ed8 ", "", json!("#1d4ed8")),
        ("#1d4ed8 #1d4ed8", "#112233", json!("#112233")),
        (" #112233", "#112233", Value::Null),
    ] {
        alice.post("/ui/settings", &[("accent-swatch", swatch), ("accent", typed)]).await.expect(303);
        assert_eq!(get_section(&world, "pages").await["values"]["accent"], expected);
    }
}

#[tokio::test]
async fn policy_groups_come_from_checkboxes_or_from_lines() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let key = "two_factor_groups";
    for (form, expected) in [
        (&[(key, "a"), (key, "b"), (key, "c")][..], json!(["a", "b", "c"])),
        (&[(key, "a\r\nc")], json!(["a", "c"])),
        (&[], json!([])),
    ] {
        alice.post("/ui/settings/policies", form).await.expect(303);
        assert_eq!(get_section(&world, "policies").await["values"][key], expected);
    }
}

#[tokio::test]
async fn secret_survives_a_test_without_appearing_in_a_page() {
    let world = TestNode::start_proxied(&[]).await;
    let mut server =
        Smtp::start(&world.dir.path().join("node/tls"), SmtpBehavior { asks_password: true, ..PLAIN }).await;
    let mut alice = admin_browser(&world).await;
    let (url, (user, password)) = (server.url(), ACCOUNT);
    let form = [("server", &*url), ("from", "login@example.org"), ("user", user)];
    let test = with_fields(&form, &[("password", password), ("action", "test"), ("test_input", "eva@example.org")]);
    let tested = html(&alice.post(MAIL, &test).await.expect(200));
    assert!(tested.contains("data-result=\"passed\"") && tested.contains(&url), "{tested}");
    assert!(!tested.contains(password));
    assert!(server.next_mail().await.to.contains("eva@example.org"));
    assert_eq!(get_section(&world, "mail").await["source"], "default");

    let sealed = form_value(&tested, "password-carried");
    let save = with_fields(&form, &[("password-carried", &sealed)]);
    let mut other_session = admin_browser(&world).await;
    assert_eq!(invalid_field(&other_session.post(MAIL, &save).await.expect(400)), "password");
    let other_field = alice.post(DIRECTORY, &[("password-carried", &sealed)]).await.expect(400);
    assert_eq!(invalid_field(&other_field), "password");
    alice.post(MAIL, &save).await.expect(303);
    let saved = html(&alice.get(MAIL).await.expect(200));
    assert!(saved.contains("data-state=\"set\"") && !saved.contains(password), "{saved}");
    let again = html(&alice.post(MAIL, &with_fields(&form, &[("action", "test")])).await.expect(200));
    assert!(again.contains("data-result=\"passed\""), "the stored password is the typed one: {again}");

    let moved = alice.post(MAIL, &with_fields(&form, &[("server", "smtp://127.0.0.1:1")])).await.expect(400);
    assert_eq!(invalid_field(&moved), "password");
    alice.post(MAIL, &[form[0], form[1], ("password-remove", "on")]).await.expect(303);
    assert_eq!(get_section(&world, "mail").await["secrets"], json!([]));
    alice.post("/ui/settings/mail/remove", &[]).await.expect(303);
    assert_eq!(get_section(&world, "mail").await["source"], "default");
}

#[tokio::test]
async fn errors_appear_at_their_field_and_nothing_is_saved() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let before = world.admin_get("settings").await;
    let provider = [("name", "work"), ("issuer", "https://sso.example"), ("client_id", "a"), ("client_secret", "b")];
    for (path, form, (field, typed)) in [
        ("/ui/settings", &[][..], ("accent", "#ffcc00")),
        (MAIL, &[("from", "login@example.org")][..], ("server", "ftp://mail.example")),
        (DIRECTORY, &[("urls", "ldaps://127.0.0.1:1"), ("people", "dc=example")][..], ("timeout_ms", "soon")),
        ("/ui/settings/policies", &[][..], ("min_password_length", "3")),
        (PROVIDERS, &provider[..], ("name", "Not A Name")),
        (PROVIDERS, &provider[..], ("issuer", "sso.example")),
    ] {
        let answer = alice.post(path, &with_fields(form, &[(field, typed)])).await.expect(400);
        assert_eq!(invalid_field(&answer), field);
        assert!(html(&answer).contains(&format!("value=\"{typed}\"")), "{field}");
    }
    let scripted = LOGO.replace("/>", "><script/></svg>");
    assert_eq!(
        invalid_field(&alice.upload("/ui/settings", &[("name", "Kestrel")], &scripted).await.expect(400)),
        "logo"
    );
    assert_eq!(world.json("GET", "/api/admin/settings", None).await.json(), before);
}

#[tokio::test]
async fn site_logo_survives_a_test_and_stays_until_it_is_removed() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let name = ("name", "Kestrel");
    let tested = html(&alice.upload("/ui/settings", &[name, ("action", "test")], LOGO).await.expect(200));
    world.get("/ui/assets/logo").await.expect(404);
    alice
        .upload("/ui/settings", &[name, ("logo-carried", &form_value(&tested, "logo-carried"))], "")
        .await
        .expect(303);
    alice.upload("/ui/settings", &[name, ("accent", "#1d4ed8")], "").await.expect(303);
    assert_eq!(world.get("/ui/assets/logo").await.expect(200).body, LOGO);
    assert!(html(&world.get("/ui/sign-in?to=/ui/account").await).contains("Kestrel"));
    alice.upload("/ui/settings", &[name, ("logo-remove", "on")], "").await.expect(303);
    world.get("/ui/assets/logo").await.expect(404);
}

#[tokio::test]
async fn provider_is_added_edited_and_removed() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let google = html(&alice.get(&format!("{PROVIDERS}?preset=google")).await.expect(200));
    assert!(google.contains("https://accounts.google.com") && google.contains(&format!("{ISSUER}/ui/upstream/")));
    assert_eq!(invalid_field(&alice.get(&format!("{PROVIDERS}?preset=entra&parameter=common")).await), "parameter");

    let form = [("name", "work"), ("issuer", "https://sso.example"), ("client_id", "a"), ("pkce", "on")];
    let with_secret = with_fields(&form, &[("client_secret", "provider-secret")]);
    alice.post(PROVIDERS, &with_secret).await.expect(303);
    assert_eq!(invalid_field(&alice.post(PROVIDERS, &with_secret).await.expect(400)), "name");
    let path = format!("{PROVIDERS}/work");
    assert!(html(&alice.get(PROVIDERS).await.expect(200)).contains(&path));
    alice.post(&path, &with_fields(&form, &[("title", "Work account")])).await.expect(303);
    let saved = get_section(&world, "upstream.work").await;
    assert_eq!((&saved["values"]["new_users"], &saved["secrets"]), (&json!(false), &json!(["client_secret"])));
    assert!(html(&world.get("/ui/sign-in?to=/ui/account").await).contains("Work account"));

    alice.get(&format!("{path}/remove")).await.expect(200);
    alice.get(&path).await.expect(200);
    alice.post(&format!("{path}/remove"), &[]).await.expect(303);
    alice.post(&path, &with_secret).await.expect(404);
}

#[tokio::test]
async fn provider_admits_all_accounts_only_with_the_checkbox() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let form = [("name", "work"), ("issuer", "https://sso.example"), ("client_id", "a"), ("new_users", "on")];
    let form = with_fields(&form, &[("client_secret", "provider-secret")]);
    assert_eq!(invalid_field(&alice.post(PROVIDERS, &form).await.expect(400)), "allowed_groups");

    let path = format!("{PROVIDERS}/work");
    for (path, field, expected) in [
        (PROVIDERS, ("allowed_groups", "staff"), json!([["staff"], null])),
        (path.as_str(), ("allowed_groups", ""), json!([[], null])),
        (path.as_str(), ("all_accounts", "on"), json!([null, true])),
        (path.as_str(), ("title", "Work"), json!([null, true])),
    ] {
        alice.post(path, &with_fields(&form, &[field])).await.expect(303);
        let saved = get_section(&world, "upstream.work").await;
        assert_eq!(json!([saved["values"]["allowed_groups"], saved["values"]["new_users"]]), expected, "{field:?}");
    }
}

#[tokio::test]
async fn changing_directory_servers_requires_confirmation() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = admin_browser(&world).await;
    let preset = html(&alice.get(&format!("{DIRECTORY}?preset=freeipa&parameter=corp.example")).await.expect(200));
    assert!(preset.contains("cn=users,cn=accounts,dc=corp,dc=example"), "{preset}");
    let form = [("urls", "ldaps://127.0.0.1:1"), ("people", "dc=example"), ("recheck_interval_s", "0")];
    alice.post(DIRECTORY, &form).await.expect(303);
    let moved = with_fields(&form, &[("urls", "ldaps://127.0.0.1:2\r\nldaps://127.0.0.1:3\r\n")]);
    assert_eq!(invalid_field(&alice.post(DIRECTORY, &moved).await.expect(409)), "same_users");
    alice.post(DIRECTORY, &with_fields(&moved, &[("same_users", "on")])).await.expect(303);
    let urls = json!(["ldaps://127.0.0.1:2", "ldaps://127.0.0.1:3"]);
    assert_eq!(get_section(&world, "directory").await["values"]["urls"], urls);
}

#[tokio::test]
async fn section_from_the_environment_is_read_only() {
    let world = TestNode::start_proxied(&[("SYMBOLON_PAGES__NAME", "Local")]).await;
    let mut alice = admin_browser(&world).await;
    let page = html(&alice.get("/ui/settings").await.expect(200));
    assert!(page.contains("symbolon settings adopt pages") && !page.contains("value=\"save\""), "{page}");
    let tested = html(&alice.post("/ui/settings", &[("action", "test")]).await.expect(200));
    assert!(tested.contains("data-result=\"passed\"") && tested.contains("value=\"Local\""), "{tested}");
    alice.post("/ui/settings", &[("name", "Cluster")]).await.expect(409);
}

#[tokio::test]
async fn stale_session_signs_in_again_without_losing_input() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut alice = admin_browser(&world).await;
    clock.set_minutes_ahead(20);
    assert_eq!(alice.get(MAIL).await.expect(303).header("location"), format!("/ui/sign-in?to={MAIL}"));
    let form = [("server", "smtps://127.0.0.1:1"), ("from", "login@example.org"), ("user", "login")];
    let page = html(&alice.post(MAIL, &with_fields(&form, &[("password", "typed-secret")])).await.expect(403));
    assert!(page.contains(form[0].1) && !page.contains("typed-secret"), "{page}");
    assert_eq!(get_section(&world, "mail").await["source"], "default");

    let sealed = form_value(&page, "password-carried");
    let save = with_fields(&form, &[("password-carried", &sealed)]);
    alice.password("alice").await;
    alice.post(MAIL, &save).await.expect(303);
    assert_eq!(get_section(&world, "mail").await["secrets"], json!(["password"]));
    clock.set_minutes_ahead(51);
    alice.password("alice").await;
    assert_eq!(invalid_field(&alice.post(MAIL, &save).await.expect(400)), "password");
}

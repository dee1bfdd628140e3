//! Tests self-service password reset: the page is the same for all names, and the email is sent only to the verified
//! address of a user who may reset their own password.

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use tokio::time::{Duration, sleep, timeout};

use crate::common::browser::{Browser, ISSUER};
use crate::common::smtp::{PLAIN, ReceivedMail, Smtp};
use crate::common::{self, FORM_CONTENT_TYPE, TestNode, TestResponse, init_node_dir};
use crate::shared_browser::{create_passkey, invite, open_link};
use crate::software_key::SoftwareKey;

const PAGE: &str = "/ui/forgot-password";

/// A node with a mail server, and alice signed in.
async fn start_node(more: &[(&str, &str)]) -> (TestNode, Smtp) {
    let dir = init_node_dir();
    let server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let url = server.url();
    let mail = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_MAIL__SERVER", &*url),
        ("SYMBOLON_MAIL__FROM", "Example <login@example.org>"),
        ("SYMBOLON_PAGES__NAME", "Example"),
    ];
    let world = TestNode::start_in(dir, &[&mail, more].concat()).await;
    world.login("alice", "alice123").await.expect(200);
    (world, server)
}

async fn add_user(world: &TestNode, user: &str, profile: Value) {
    let mut body = json!({ "username": user, "email": format!("{user}@example.org"), "email_verified": true });
    body.as_object_mut().expect("an object").extend(profile.as_object().expect("an object").clone());
    world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
}

/// Sends the form of the page, in a browser that reads this language.
async fn request_reset(world: &TestNode, name: &str, language: &str) -> TestResponse {
    let form = serde_urlencoded::to_string([("request", "to=/ui/account"), ("username", name)]).expect("pairs");
    let request = Request::post(PAGE).header("content-type", FORM_CONTENT_TYPE).header("accept-language", language);
    let request = request.header("origin", world.settings.issuer.clone());
    world.send(request.body(Full::from(form)).expect("a request")).await
}

fn text(answer: &TestResponse) -> String {
    String::from_utf8(answer.body.to_vec()).expect("text")
}

/// Waits for `count` audit lines about reset requests. Returns the subject of each, and why no mail was sent.
async fn audited_requests(world: &TestNode, count: usize) -> Vec<(String, String)> {
    let told = async {
        loop {
            let audit_log = world.json("GET", "/api/admin/audit", None).await.expect(200).json();
            let lines = audit_log["lines"].as_array().expect("lines").iter();
            let ours: Vec<&Value> = lines.filter(|line| line["action"] == "forgot_password").collect();
            if ours.len() >= count {
                let text = |line: &Value, name: &str| line[name].as_str().unwrap_or_default().to_owned();
                return ours.into_iter().map(|line| (text(line, "subject"), text(line, "refused"))).collect();
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(common::TEST_TIMEOUT, told).await.expect("in time")
}

#[tokio::test]
async fn user_receives_a_reset_link_by_mail() {
    let (world, mut server) = start_node(&[]).await;
    add_user(&world, "eva", json!({ "password": "a long enough one", "name": "Eva" })).await;
    let page = text(&world.get("/ui/sign-in?to=/ui/account").await.expect(200));
    assert!(page.contains("<a href=\"/ui/forgot-password?to=/ui/account\">Forgot your password?</a>"), "{page}");
    let page = text(&world.get("/ui/forgot-password?to=/ui/account").await.expect(200));
    assert!(page.contains("name=\"request\" value=\"to=/ui/account\""), "{page}");
    request_reset(&world, " EVA@example.org ", "").await.expect(200);
    let arrived = server.next_mail().await;
    assert_eq!(
        (&*arrived.to, &*arrived.header("Subject")),
        ("TO:<eva@example.org>", "Reset your password for Example")
    );
    let link = format!("{}/ui/link/", world.settings.issuer);
    let [plain, html] = arrived.parts();
    assert!(
        plain.starts_with("Hello Eva,\n\nWe received a request to reset the password for your account eva"),
        "{plain}"
    );
    assert!(plain.contains(&format!("Choose a password:\n{link}")), "{plain}");
    assert!(html.contains(&format!("<a href=\"{link}")) && html.contains("account <b>eva</b>"), "{html}");
    assert_eq!(audited_requests(&world, 1).await, [("eva".to_owned(), String::new())]);
}

#[tokio::test]
async fn passkey_only_user_receives_an_explanation_without_a_link() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let url = server.url();
    let mail = [("SYMBOLON_MAIL__SERVER", &*url), ("SYMBOLON_MAIL__FROM", "login@example.org")];
    let world = TestNode::start_with_admin_in(dir, &mail).await;
    let mut browser = Browser::new(&world);
    open_link(&mut browser, &invite(&world, "eva").await).await;
    create_passkey(&mut browser, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    let address = json!({ "email": "eva@example.org", "email_verified": true });
    world.json("PATCH", "/api/admin/users/eva", Some(address)).await.expect(204);

    let mut pages = Vec::new();
    for name in ["eva", "unknown"] {
        let page = Browser::new(&world).post(PAGE, &[("username", name)]).await.expect(200);
        pages.push(text(&page).replace(&format!("<b>{name}</b>"), ""));
    }
    assert_eq!(pages[0], pages[1]);

    let arrived = server.next_mail().await;
    let [plain, _] = arrived.parts();
    assert_eq!(arrived.to, "TO:<eva@example.org>");
    assert!(plain.contains("it has no password") && !plain.contains("/ui/link/"), "{plain}");
}

/// Only an administrator can reset an administrator's password. Nobody can tell from outside for whom a mail was sent.
#[tokio::test]
async fn page_does_not_reveal_which_accounts_exist() {
    let (world, mut server) = start_node(&[]).await;
    let password = "a long enough one";
    add_user(&world, "eva", json!({ "password": password })).await;
    add_user(&world, "dora", json!({ "password": password, "email_verified": false })).await;
    add_user(&world, "gone", json!({ "password": password })).await;
    add_user(&world, "chief", json!({ "password": password, "groups": ["admins"] })).await;
    world.json("PUT", "/api/admin/users/gone/disabled", None).await.expect(204);
    let names = ["eva", "dora", "gone", "chief", "nobody", "hunter2"];
    let mut pages = Vec::new();
    for name in names {
        let answer = request_reset(&world, name, "").await.expect(200);
        let headers: Vec<String> = answer.headers.keys().map(ToString::to_string).collect();
        pages.push((text(&answer).replace(name, "NAME"), headers));
    }
    assert!(pages.iter().all(|page| *page == pages[0]), "{pages:?}");
    assert!(pages[0].0.contains("If an account exists for <b>NAME</b>"), "{pages:?}");
    let mut told = audited_requests(&world, names.len()).await;
    told.sort();
    let subjects: Vec<&str> = told.iter().map(|(subject, _)| subject.as_str()).collect();
    assert_eq!(subjects, ["", "", "chief", "dora", "eva", "gone"], "what was typed for nobody is written nowhere");
    assert!(told.iter().all(|(subject, refused)| refused.is_empty() == (subject == "eva")), "{told:?}");
    assert_eq!(server.next_mail().await.to, "TO:<eva@example.org>");
    assert!(server.is_empty());
}

#[tokio::test]
async fn reset_mails_are_limited_per_user_across_aliases() {
    let (world, mut server) = start_node(&[("SYMBOLON_HTTP__DIRECT", "true")]).await;
    add_user(&world, "eva", json!({ "password": "a long enough one" })).await;
    let names = ["eva", "EVA", "eva@example.org", "Eva ", "eva"];
    for name in names {
        request_reset(&world, name, "").await.expect(200);
    }
    let refused = audited_requests(&world, names.len())
        .await
        .into_iter()
        .filter(|(_, refused)| refused.contains("too many password reset emails"));
    assert_eq!(refused.count(), 2);
    for _ in 0..3 {
        server.next_mail().await;
    }
    assert!(server.is_empty());
    // A caller who asks for many names is rate-limited, whether or not the names exist.
    let mut statuses = Vec::new();
    for name in ["eva", "nobody"].repeat(9) {
        statuses.push(request_reset(&world, name, "").await.status);
    }
    assert!(statuses.starts_with(&[200; 15]) && statuses.ends_with(&[429, 429]), "{statuses:?}");
}

#[tokio::test]
async fn mails_escape_names_and_use_the_language_of_the_recipient() {
    let dir = tempfile::tempdir().expect("a directory");
    let german = dir.path().join("de.toml");
    let words = "[mail]\nnew_password = \"Neues Passwort für {place}\"\ngreeting = \"Hallo {name}!\"\n";
    std::fs::write(&german, words).expect("our directory");
    let (world, mut server) = start_node(&[("SYMBOLON_PAGES__TEXTS", &german.display().to_string())]).await;
    let odd = format!("Eva <script>\"&\u{2028}Bcc: all@example.org\u{2028}Müller {}", "x".repeat(190));
    let password = "a long enough one";
    add_user(&world, "eva", json!({ "password": password, "name": odd })).await;
    add_user(&world, "jan", json!({ "password": password, "name": "Jan", "locale": "de_CH" })).await;
    request_reset(&world, "eva", "it, de;q=0.5").await.expect(200);
    let arrived: ReceivedMail = server.next_mail().await;
    assert!(arrived.header("Bcc").is_empty(), "{arrived:?}");
    let [plain, html] = arrived.parts();
    let greeting = "Hallo Eva <script>\"& Bcc: all@example.org Müller xxx";
    assert!(plain.starts_with(greeting) && plain.lines().next().expect("a line").len() < 130, "{plain}");
    assert!(html.contains("lang=\"de\"") && html.contains("Hallo Eva &#60;script&#62;&#34;&#38; Bcc:"), "{html}");
    request_reset(&world, "jan", "en").await.expect(200);
    let arrived = server.next_mail().await;
    assert!(
        arrived.header("Subject").starts_with("=?utf-8?") && arrived.parts()[0].starts_with("Hallo Jan!"),
        "{arrived:?}"
    );
}

/// Links made by administrators are mailed too. Links for administrators are not, or the mail server's operator could
/// become one.
#[tokio::test]
async fn users_receive_invitations_by_mail() {
    let (world, mut server) = start_node(&[]).await;
    add_user(&world, "eva", json!({ "email_verified": null })).await;
    add_user(&world, "dora", json!({ "email_verified": false })).await;
    add_user(&world, "chief", json!({ "groups": ["admins"] })).await;
    let make = async |what: &str| {
        let created = world.json("POST", &format!("/api/admin/users/{what}"), None).await.expect(201).json();
        (created["mailed_to"].as_str().map(str::to_owned), created["link"].as_str().expect("a link").to_owned())
    };
    for (what, subject) in
        [("eva/invitation", "Your account at Example"), ("eva/reset", "Reset your password for Example")]
    {
        let (mailed_to, link) = make(what).await;
        assert_eq!(mailed_to.as_deref(), Some("eva@example.org"));
        let arrived = server.next_mail().await;
        assert_eq!((&*arrived.to, &*arrived.header("Subject")), ("TO:<eva@example.org>", subject));
        let begin = format!("{}/ui/link/", world.settings.issuer);
        assert!(arrived.parts().iter().all(|part| part.contains(&begin) && !part.contains(&link)), "{arrived:?}");
    }
    for what in ["eva/reset?mail=false", "dora/invitation", "chief/reset"] {
        assert_eq!(make(what).await.0, None, "{what}");
    }
    assert!(server.is_empty());
}

#[tokio::test]
async fn using_a_mailed_link_enables_sign_in_by_email_address() {
    let (world, mut server) = start_node(&[("SYMBOLON_CLUSTER__ISSUER", ISSUER)]).await;
    let is_confirmed = async |user: &str| {
        let user = world.json("GET", &format!("/api/admin/users/{user}"), None).await.expect(200).json();
        user["email_verified"] == true
    };
    for (user, is_by_mail) in [("eva", true), ("dora", false)] {
        add_user(&world, user, json!({ "email_verified": null })).await;
        let created =
            world.json("POST", &format!("/api/admin/users/{user}/invitation"), None).await.expect(201).json();
        let [mail, _] = server.next_mail().await.parts();
        let mailed = mail.split_whitespace().find(|word| word.contains("/ui/link/")).expect("a link");
        let link = if is_by_mail { mailed } else { created["link"].as_str().expect("a link") };
        let mut browser = Browser::new(&world);
        browser.get(link.strip_prefix(ISSUER).expect("at the issuer")).await.expect(303);
        browser.get("/ui/link").await.expect(200);
        assert!(!is_confirmed(user).await, "programs that scan mails open links, too");
        browser.post("/ui/link", &[("new", "a long new password")]).await.expect(303);
        assert_eq!(is_confirmed(user).await, is_by_mail, "{user}");
    }
    world.login("dora@example.org", "a long new password").await.expect(401);
    world.login("eva@example.org", "a long new password").await.expect(200);
}

#[tokio::test]
async fn sign_in_page_without_mail_shows_help_contact() {
    let page = async |help: &str| {
        let world =
            TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_PAGES__HELP", help)])
                .await;
        let moved = world.get("/ui/forgot-password?to=/ui/account").await.expect(303);
        assert_eq!(moved.header("location"), "/ui/sign-in?to=/ui/account");
        text(&world.get("/ui/sign-in").await.expect(200))
    };
    assert!(!page("").await.contains("<p class=\"help\">"));
    let mail = page("it@example.org").await;
    assert!(mail.contains("Contact <a href=\"mailto:it@example.org\">it@example.org</a>."), "{mail}");
    let web = page("https://help.example.org/").await;
    assert!(web.contains("Contact <a href=\"https://help.example.org/\">help.example.org</a>."), "{web}");
    let words = page("Eva <room 12>").await;
    assert!(words.contains("Contact Eva &#60;room 12&#62;.") && !words.contains("Forgot"), "{words}");
}

#[tokio::test]
async fn mailed_link_ignores_the_host_headers_of_the_request() {
    let (world, mut server) = start_node(&[("SYMBOLON_CLUSTER__ISSUER", ISSUER)]).await;
    add_user(&world, "eva", json!({})).await;

    let request = Request::post(PAGE)
        .header("content-type", FORM_CONTENT_TYPE)
        .header("origin", ISSUER)
        .header("x-forwarded-host", "evil.example");
    Browser::new(&world).send(request, "username=eva".into()).await.expect(200);

    for part in server.next_mail().await.parts() {
        assert!(part.contains(&format!("{ISSUER}/ui/link/")) && !part.contains("evil.example"), "{part}");
    }
}

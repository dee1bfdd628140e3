//! Tests that a form which is submitted twice has the effect of once, and shows its first result.

use std::collections::BTreeSet;
use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use http_body_util::Full;
use hyper::{Method, Request};
use serde_json::{Value, json};
use symbolon_core::login::totp;
use symbolon_server::http::route_list;

use crate::common::browser::{Browser, ISSUER, between, form_value, html};
use crate::common::offset_clock::real_time;
use crate::common::smtp::{PLAIN, Smtp};
use crate::common::wait::{wait_for, wait_until};
use crate::common::{FORM_CONTENT_TYPE, PASSWORD_HASH, TestNode, TestResponse, init_node_dir};
use crate::shared_browser::create_passkey;
use crate::software_key::SoftwareKey;

const PASSWORD: &str = "a+long+new+passphrase";
const AFTER_A_MINUTE: Duration = Duration::from_secs(61);

/// The forms of the console that need nothing from an earlier response, in an order in which each succeeds.
const CONSOLE_FORMS: &str = include_str!("repeated_forms.txt");

/// The routes for which the test has no successful form, by the reason.
const NOT_SUBMITTED: &[&str] = &[
    // Scripts call these with JSON, and WebAuthn challenges are single-use.
    "/ui/account/passkeys",
    "/ui/account/passkeys/answer",
    "/ui/link/passkey",
    "/ui/link/passkey/answer",
    "/ui/sign-in/enroll/passkey",
    "/ui/sign-in/enroll/passkey/answer",
    "/ui/sign-in/passkey",
    "/ui/sign-in/passkey/answer",
    // Other tests repeat these forms.
    "/ui/import",
    "/ui/setup",
    // These need a second node, a webhook's receiver, or an upstream provider.
    "/ui/conflicts",
    "/ui/nodes/failover/confirm",
    "/ui/settings/webhooks/{name}/deliveries/{id}/redeliver",
    "/ui/account/upstreams/remove",
    "/ui/people/{name}/merge",
    "/ui/upstream/{name}/back",
    "/ui/upstream/{name}/tie",
];

/// Adds the ID of a freshly rendered form to a body.
async fn new_form(browser: &Browser<'_>, body: &str) -> String {
    let page = Browser::new(browser.world).page("/ui/sign-in?to=/ui/account").await;
    format!("form_id={}&{body}", form_value(&page, "form_id"))
}

async fn send(browser: &mut Browser<'_>, path: &str, body: &str) -> TestResponse {
    let request = Request::post(path).header("content-type", FORM_CONTENT_TYPE).header("origin", ISSUER);
    browser.send(request, body.to_owned()).await
}

/// What a browser receives, apart from the new IDs of the page's forms.
fn content(response: &TestResponse) -> (u16, Vec<String>, String) {
    let headers = ["location", "set-cookie"].into_iter().flat_map(|name| response.headers.get_all(name));
    let page = html(response);
    let id = page.contains("name=\"form_id\"").then(|| form_value(&page, "form_id"));
    let page = id.map_or_else(|| page.clone(), |id| page.replace(&id, ""));
    (response.status, headers.map(|value| value.to_str().expect("text").to_owned()).collect(), page)
}

#[track_caller]
fn assert_notice(response: &TestResponse) {
    assert!(response.status == 409 && html(response).contains("already submitted"), "{response:?}");
    assert!(!response.headers.contains_key("set-cookie"), "{response:?}");
}

/// Submits forms twice, and remembers which routes accepted them.
#[derive(Default)]
struct Walk {
    accepted: BTreeSet<String>,
    problems: Vec<String>,
}

impl Walk {
    /// The browser never receives the first response. Returns the second one.
    async fn double_click(&mut self, browser: &mut Browser<'_>, path: &str, body: &str) -> TestResponse {
        let body = new_form(browser, body).await;
        let first = send(&mut browser.clone(), path, &body).await;
        let second = send(browser, path, &body).await;

        let page = html(&first);
        let audit = browser.world.admin_get(&format!("audit?subject={}", second.header("x-request-id"))).await;
        let is_interrupted = ["resume", "account"]
            .iter()
            .any(|page| first.header("location").starts_with(&format!("/ui/sign-in?to=/ui/{page}")));
        if first.status >= 400 || is_interrupted {
            let main = page.split_once("<main").map_or(&*page, |(_, main)| main);
            self.problems.push(format!("{path} was refused with {}: {main:.1500}", first.status));
        } else if content(&first) != content(&second) || audit["lines"] != json!([]) {
            self.problems.push(format!("{path} ran twice: {}, then {}, {audit}", first.status, second.status));
        } else if page.matches("method=\"post\"").count() != page.matches("name=\"form_id\"").count() {
            self.problems.push(format!("{path} shows a form without an ID"));
        } else {
            self.accepted.insert(route_of(path));
        }
        second
    }

    async fn page(&mut self, browser: &mut Browser<'_>, path: &str, body: &str) -> String {
        html(&self.double_click(browser, path, body).await)
    }

    /// Sets up an authenticator app below this path, and returns the page with the recovery codes.
    async fn set_up_authenticator(&mut self, browser: &mut Browser<'_>, path: &str) -> String {
        let page = self.page(browser, path, "request=to%3D/ui/account").await;
        let secret = BASE32_NOPAD.decode(between(&page, "?secret=", "&").as_bytes()).expect("base32");
        let body = format!("hidden={}&code={}", form_value(&page, "hidden"), totp::code(&secret, real_time()));
        self.page(browser, &format!("{path}/confirm"), &body).await
    }
}

fn form_routes() -> BTreeSet<String> {
    let routes =
        route_list().into_iter().filter(|(method, path)| *method == Method::POST && path.starts_with("/ui/"));
    routes.map(|(_, path)| path).collect()
}

/// The most specific route that matches a path.
fn route_of(path: &str) -> String {
    let segments = Vec::from_iter(path.split('?').next().unwrap_or_default().split('/'));
    let matches = |route: &String| {
        route.split('/').count() == segments.len()
            && route
                .split('/')
                .zip(&segments)
                .all(|(pattern, segment)| pattern == *segment || pattern.starts_with('{'))
    };
    form_routes().into_iter().filter(matches).min_by_key(|route| route.matches('{').count()).expect(path)
}

async fn add_user(world: &TestNode, name: &str) {
    let email = format!("{name}@example.org");
    let user = json!({ "username": name, "password_hash": PASSWORD_HASH, "email": email, "email_verified": true });
    world.admin_ok("POST", "users", user).await;
}

fn first_code(page: &str) -> String {
    between(page, "<pre id=\"codes\">", "</pre>").split_whitespace().next().expect("a code").to_owned()
}

fn link_path(page: &str, prefix: &str) -> String {
    format!("{prefix}{}", between(page, &format!("{ISSUER}{prefix}"), "<"))
}

async fn walk_account(walk: &mut Walk, world: &TestNode, smtp: &mut Smtp) {
    add_user(world, "ivo").await;
    let mut ivo = Browser::new(world);
    let sign_in = |password: &str| format!("request=to%3D/ui/account&username=ivo&password={password}");
    walk.double_click(&mut ivo, "/ui/sign-in", &sign_in("alice123")).await;
    walk.double_click(&mut ivo, "/ui/account/email", "email=ivo@example.net").await;
    let [mail, _] = smtp.next_mail().await.parts();
    let link =
        form_value(&ivo.page(mail.lines().find_map(|line| line.strip_prefix(ISSUER)).expect("a link")).await, "link");
    walk.double_click(&mut ivo, "/ui/confirm-email", &format!("link={link}")).await;
    walk.double_click(&mut ivo, "/ui/account/email", "email=ivo@example.com").await;
    walk.double_click(&mut ivo, "/ui/account/email/cancel", "").await;
    walk.double_click(&mut ivo, "/ui/account/name", "name=Ivo").await;
    walk.double_click(&mut ivo, "/ui/forgot-password", "username=ivo").await;

    world.browser_for("ivo").await;
    let listed = async || Some(ivo.page("/ui/account").await).filter(|page| page.contains("name=\"end\""));
    let session = form_value(&wait_for("the other session is listed", listed).await, "end");
    walk.double_click(&mut ivo, "/ui/account/sessions/end", &format!("end={session}")).await;
    walk.double_click(&mut ivo, "/ui/account/password", &format!("new={PASSWORD}")).await;
    walk.double_click(&mut ivo, "/ui/account/app-passwords", "app=mail&name=phone").await;
    let id = form_value(&ivo.page("/ui/account").await, "revoke");
    walk.double_click(&mut ivo, "/ui/account/app-passwords/revoke", &format!("revoke={id}")).await;

    let device = world.post_form("/device_authorization", None, "client_id=tv&scope=openid").await.expect(200).json();
    let approval = format!("user_code={}&client=tv&answer=allow", device["user_code"].as_str().expect("a code"));
    walk.double_click(&mut ivo, "/ui/device/confirm", &approval).await;
    let request = "client_id%3Dshop%26response_type%3Dcode%26scope%3Dopenid%26redirect_uri%3Dhttps://shop.example/back\
                   %26code_challenge_method%3DS256%26code_challenge%3DE9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    walk.double_click(&mut ivo, "/ui/consent", &format!("request={request}&answer=allow")).await;
    walk.double_click(&mut ivo, "/ui/account/apps/remove", "remove=shop").await;

    let code = first_code(&walk.set_up_authenticator(&mut ivo, "/ui/account/authenticator").await);
    walk.double_click(&mut ivo, "/ui/sign-out", "").await;
    walk.double_click(&mut ivo, "/ui/sign-in", &sign_in(PASSWORD)).await;
    walk.double_click(&mut ivo, "/ui/sign-in/second", &format!("request=to%3D/ui/account&recovers=on&code={code}"))
        .await;
    walk.double_click(&mut ivo, "/ui/account/recovery-codes", "").await;
    create_passkey(&mut ivo, "/ui/account/passkeys", "", &mut SoftwareKey::new(7, "id.example")).await;
    let passkey =
        form_value(between(&ivo.page("/ui/account").await, "/ui/account/passkeys/remove", "</form>"), "remove");
    walk.double_click(&mut ivo, "/ui/account/passkeys/remove", &format!("remove={passkey}")).await;
    walk.double_click(&mut ivo, "/ui/account/second-step/stop", "").await;
    walk.double_click(&mut ivo, "/ui/account/sign-out", "").await;
}

async fn walk_enrollment(walk: &mut Walk, alice: &mut Browser<'_>) {
    let world = alice.world;
    walk.double_click(alice, "/ui/groups", "name=guarded").await;
    walk.double_click(
        alice,
        "/ui/settings/policies",
        "two_factor=off&two_factor_groups=guarded&two_factor_grace_days=7",
    )
    .await;
    add_user(world, "zoe").await;
    walk.double_click(alice, "/ui/groups/guarded/people", "add=zoe").await;
    walk.double_click(alice, "/ui/people/zoe/enrollment-link", "").await;

    let mut zoe = Browser::new(world);
    let mut response = zoe.password("zoe").await;
    while response.status == 303 {
        response = zoe.get(response.header("location")).await;
    }
    walk.set_up_authenticator(&mut zoe, "/ui/sign-in/enroll/authenticator").await;
}

async fn walk_links(walk: &mut Walk, alice: &mut Browser<'_>) {
    let invitation = link_path(&walk.page(alice, "/ui/people/new", "name=Tom+Berg").await, "/ui/link/");
    let mut tom = Browser::new(alice.world);
    tom.get(&invitation).await.expect(303);
    walk.double_click(&mut tom, "/ui/link", &format!("new={PASSWORD}")).await;
    tom.get("/ui/account").await.expect(200);

    let reusable = link_path(&walk.page(alice, "/ui/invitations/new", "uses=2&days=1").await, "/ui/join/");
    let mut una = Browser::new(alice.world);
    walk.double_click(&mut una, &reusable, &format!("username=una&email=una@example.org&password={PASSWORD}")).await;
    una.get("/ui/account").await.expect(200);
    let invitations = alice.world.admin_get("invitations").await;
    let id = invitations["invitations"][0]["id"].as_str().expect("an ID");
    walk.double_click(alice, &format!("/ui/invitations/{id}/revoke"), "").await;

    walk.double_click(alice, "/ui/settings/tokens/new", "name=deploy&role=admin&days=1").await;
    let tokens = alice.world.admin_get("tokens").await;
    let token = tokens["tokens"].as_array().expect("a list").iter().find(|token| token["name"] == "deploy");
    let path = format!("/ui/settings/tokens/{}", token.and_then(|token| token["id"].as_str()).expect("an ID"));
    walk.double_click(alice, &format!("{path}/transfer"), "owner=alice").await;
    walk.double_click(alice, &format!("{path}/revoke"), "").await;

    walk.double_click(alice, "/ui/nodes/invite", "").await;
    for (page, prefix, action) in
        [("/ui/nodes", "/ui/nodes/invitations/", "/revoke"), ("/ui/advanced", "/ui/advanced/keys/", "/withdraw")]
    {
        let page = alice.page(page).await;
        let (before, _) = page.split_once(&format!("{action}\"")).expect(action);
        let (_, id) = before.rsplit_once(prefix).expect(prefix);
        walk.double_click(alice, &format!("{prefix}{id}{action}"), "").await;
    }
}

#[tokio::test]
async fn every_form_route_repeats_its_first_response_without_running_again() {
    let dir = init_node_dir();
    let mut smtp = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let world = TestNode::start_with_admin_in(dir, &[]).await;
    let mail = json!({ "values": { "server": smtp.url(), "from": "login@example.org" } });
    world.admin_ok("PUT", "settings/mail", mail).await;
    add_user(&world, "eva").await;
    for app in [
        json!({ "client_id": "mail", "client_name": "Mail", "ldap": true }),
        json!({ "client_id": "shop", "client_name": "Shop", "redirect_uris": ["https://shop.example/back"],
                "consent_required": true }),
        json!({ "client_id": "tv", "client_name": "TV", "token_endpoint_auth_method": "none",
                "grant_types": ["urn:ietf:params:oauth:grant-type:device_code"] }),
        json!({ "client_id": "crm", "client_name": "CRM", "saml_entity_id": "https://crm.example",
                "saml_acs_urls": ["https://crm.example/acs"] }),
        json!({ "client_id": "home", "client_name": "home", "protect": true, "origins": ["https://*.home.example"] }),
        json!({ "client_id": "nas", "client_name": "nas", "protect": true, "origins": ["https://nas.home.example"] }),
    ] {
        world.admin_ok("POST", "clients", app).await;
    }

    let mut walk = Walk::default();
    let mut alice = world.browser_for("alice").await;
    walk_account(&mut walk, &world, &mut smtp).await;
    walk_links(&mut walk, &mut alice).await;
    walk_enrollment(&mut walk, &mut alice).await;
    for line in CONSOLE_FORMS.lines() {
        let (path, body) = line.split_once(' ').unwrap_or((line, ""));
        walk.double_click(&mut alice, path, body).await;
    }

    let remaining = Vec::from_iter(form_routes().into_iter().filter(|route| !walk.accepted.contains(route)));
    assert!(walk.problems.is_empty(), "{}\n{remaining:#?}", walk.problems.join("\n\n"));
    let exempt = BTreeSet::from_iter(NOT_SUBMITTED.iter().map(|route| route.to_string()));
    assert_eq!(BTreeSet::from_iter(remaining), exempt, "submit each new form in this test");
}

async fn accepts_secret(world: &TestNode, id: &str, secret: &str) -> bool {
    let form = format!("grant_type=client_credentials&client_id={id}&client_secret={secret}");
    world.post_form("/token", None, &form).await.status == 200
}

#[tokio::test]
async fn first_request_finishes_without_its_connection_and_the_second_waits_for_it() {
    let world = TestNode::start_proxied(&[]).await;
    let mut bob = world.browser_for("bob").await;
    let body = new_form(&bob, "name=Bob").await;
    // This write waits for those of the sign-in, so the next blocked one is the form's.
    send(&mut bob, "/ui/account/name", &body).await.expect(303);
    let body = new_form(&bob, &format!("new={PASSWORD}")).await;

    world.gate.block_writes();
    let mut aborted = bob.clone();
    tokio::select! {
        response = send(&mut aborted, "/ui/account/password", &body) => panic!("{response:?}"),
        () = wait_until("the change is being written", async || world.gate.blocked_writes() > 0) => {}
    }
    let release = async {
        world.get("/livez").await.expect(200);
        world.gate.release_writes();
    };
    let (second, ()) = tokio::join!(send(&mut bob, "/ui/account/password", &body), release);
    assert_eq!(second.expect(303).header("location"), "/ui/account?done=password");
    bob.get("/ui/account").await.expect(200);
}

#[tokio::test]
async fn reload_shows_a_secret_for_a_minute_to_its_browser_and_never_rotates_it() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    world.login("alice", "alice123").await.expect(200);
    let (id, old_secret) = world.create_client("client_secret_post").await;
    let (mut alice, path) = (world.browser_for("alice").await, format!("/ui/apps/{id}/secret"));
    let body = format!("form_id={}", form_value(&alice.page(&path).await, "form_id"));

    let first = send(&mut alice, &path, &body).await.expect(200);
    assert_eq!(content(&send(&mut alice, &path, &body).await), content(&first));
    assert_notice(&send(&mut world.browser_for("alice").await, &path, &body).await);
    assert_notice(&send(&mut Browser::new(&world), &path, &body).await);
    clock.advance(AFTER_A_MINUTE);
    assert_notice(&send(&mut alice, &path, &body).await);
    assert!(accepts_secret(&world, &id, &old_secret).await);

    let fresh = new_form(&alice, "").await;
    send(&mut alice, &path, &fresh).await.expect(200);
    assert!(!accepts_secret(&world, &id, &old_secret).await, "a new form rotates the secret again");
}

#[tokio::test]
async fn sign_in_can_be_corrected_but_not_resent_after_a_sign_out() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut bob = Browser::new(&world);
    let form = new_form(&bob, "request=to%3D/ui/account&username=bob&password=").await;
    for _ in 0..2 {
        send(&mut bob, "/ui/sign-in", &format!("{form}wrong")).await.expect(400);
    }
    let body = format!("{form}alice123");
    send(&mut bob, "/ui/sign-in", &body).await.expect(200);
    let assert_no_session = |response: TestResponse| {
        assert!(html(&response).contains("0;url=/ui/account\""), "{response:?}");
        assert!(!response.headers.contains_key("set-cookie"), "{response:?}");
    };
    assert_no_session(send(&mut world.browser_for("alice").await, "/ui/sign-in", &body).await);

    bob.post("/ui/sign-out", &[]).await;
    assert_no_session(send(&mut Browser::new(&world), "/ui/sign-in", &body).await);
    clock.advance(AFTER_A_MINUTE);
    assert_no_session(send(&mut bob, "/ui/sign-in", &body).await);
}

#[tokio::test]
async fn each_accepted_form_changes_a_cookie_so_that_back_loads_a_new_form() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let forms = [new_form(&alice, "name=drivers").await, new_form(&alice, "name=pilots").await];
    let first = send(&mut alice, "/ui/groups", &forms[0]).await.expect(303);
    let second = send(&mut alice, "/ui/groups", &forms[1]).await.expect(303);
    assert!(first.header("set-cookie").contains("symbolon_submitted="), "{first:?}");
    assert_ne!(first.header("set-cookie"), second.header("set-cookie"));

    // The cookie does not identify the browser.
    assert_eq!(content(&send(&mut alice, "/ui/groups", &forms[0]).await), content(&first));
}

#[tokio::test]
async fn refused_form_is_handled_again() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let body = new_form(&alice, "username=eva&group=drivers").await;
    send(&mut alice, "/ui/people/new", &body).await.expect(400);
    alice.post("/ui/groups", &[("name", "drivers")]).await.expect(303);
    send(&mut alice, "/ui/people/new", &body).await.expect(200);
}

#[tokio::test]
async fn multipart_form_is_recognized_by_its_content_and_not_its_boundary() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let id = form_value(&alice.page("/ui/import").await, "form_id");
    let mut upload = async |boundary: &str, file: &str| {
        let part = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
        let body = format!(
            "{part}\"form_id\"\r\n\r\n{id}\r\n{part}\"file\"; filename=\"a\"\r\n\r\n{file}\r\n--{boundary}--\r\n"
        );
        let request =
            Request::post("/ui/import").header("content-type", format!("multipart/form-data; boundary={boundary}"));
        // The preview contains the file, encrypted with a random key.
        form_value(&html(&alice.send(request, body).await.expect(200)), "upload")
    };

    let first = upload("one", "username\neva").await;
    assert_eq!(upload("other", "username\neva").await, first);
    assert_ne!(upload("one", "username\nivo").await, first);
}

#[tokio::test]
async fn two_nodes_that_get_one_form_create_one_object_with_one_secret() {
    let (one, other) = TestNode::start_pair(&[]).await;
    let alice = one.browser_for("alice").await;
    let mail = json!({ "client_id": "mail", "client_name": "Mail", "ldap": true });
    one.admin_ok("POST", "clients?wait=all", mail).await;
    // Each node began with a key of its own, which encrypts its first session.
    for (issuer, node) in [(&one, &other), (&other, &one)] {
        let request =
            || Request::get("/api/auth/session").header("cookie", issuer.session_cookie()).body(Full::default());
        wait_until("both nodes have the key", async || node.send(request().expect("a request")).await.status == 200)
            .await;
    }

    for (path, body, secret_id, list) in [
        ("/ui/settings/tokens/new", "name=deploy&role=admin&days=1", "token", "tokens"),
        ("/ui/invitations/new", "uses=2&days=1", "link", "invitations"),
        ("/ui/account/app-passwords", "app=mail&name=phone", "app-password", "users/alice/app-passwords"),
        ("/ui/settings/webhooks", "name=hr&url=https://hr.example&paused=on", "secret", "webhooks"),
        ("/ui/settings/webhooks/hr/secret", "", "secret", "webhooks"),
    ] {
        let body = new_form(&alice, body).await;
        let (mut here, mut there) = (alice.clone(), alice.routed_to(&other));
        let responses = <[_; 2]>::from(tokio::join!(send(&mut here, path, &body), send(&mut there, path, &body)));

        // A node that already has the other's change shows the notice.
        let (shown, refused): (Vec<_>, Vec<_>) = responses.iter().partition(|response| response.status == 200);
        refused.into_iter().for_each(assert_notice);
        let secret = |response| between(&html(response), &format!("id=\"{secret_id}\">"), "<").to_owned();
        assert_eq!(shown.into_iter().map(secret).collect::<BTreeSet<_>>().len(), 1, "{path}");
        for node in [&one, &other] {
            let count = |list: Value| list.as_object()?.values().find_map(Value::as_array).map(Vec::len);
            wait_until(path, async || count(node.admin_get(list).await) == Some(1)).await;
        }
    }
}

#[tokio::test]
async fn address_of_an_existing_user_is_invited_again_only_with_a_user_name() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let form = [("name", "Eva Berg"), ("email", "Eva@example.org")];
    alice.post("/ui/people/new", &form).await.expect(200);

    for is_offboarded in [false, true] {
        if is_offboarded {
            alice.post("/ui/people/eva/offboard", &[("when", "now")]).await.expect(303);
        }
        let page = html(&alice.post("/ui/people/new", &form).await.expect(400));
        assert!(between(&page, "class=\"err\" id=\"email-help\"", "</p>").contains("eva"), "{page}");
    }
    alice.post("/ui/people/new", &[("email", "eva@example.net")]).await.expect(200);
    alice.post("/ui/people/new", &[("email", "eva@example.org"), ("username", "eva2")]).await.expect(200);
}

//! Guards of the HTTP layer: rate limits, fresh sign-ins, who sees a link, and what reaches the audit log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use symbolon_core::config::MIN_CLIENT_SECRET_BYTES;
use symbolon_core::request::{Unavailable, Work, WorkResult};
use symbolon_server::mail::MAX_QUEUED;
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::{BlockingPool, BoxFuture, DeliveryError, Mail, Ports};

use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::offset_clock::OffsetClock;
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::{TestNode, init_node_dir};
use crate::factors::enroll_totp;

/// A node with the administrator alice, who is signed in through the API, and the help desk member bob.
async fn start_node(change: impl FnOnce(&mut Ports)) -> TestNode {
    let world = TestNode::start_with_ports(init_node_dir(), &[BOB_ON_HELP_DESK], change).await;
    world.login("alice", "alice123").await.expect(200);
    world
}

async fn get(world: &TestNode, path: &str) -> Value {
    world.json("GET", path, None).await.expect(200).json()
}

/// A pool that refuses all work while its flag is set.
struct OverloadedPool(Arc<dyn BlockingPool>, Arc<AtomicBool>);

impl BlockingPool for OverloadedPool {
    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        if self.1.load(Ordering::SeqCst) { Box::pin(async { None }) } else { self.0.work(work) }
    }
}

/// A pool that verifies passwords, but refuses to compute new hashes while its flag is set.
struct VerifyOnlyPool(Arc<dyn BlockingPool>, Arc<AtomicBool>);

impl BlockingPool for VerifyOnlyPool {
    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        let is_refused = matches!(work, Work::HashPassword { .. }) && self.1.load(Ordering::SeqCst);
        if is_refused { Box::pin(async { None }) } else { self.0.work(work) }
    }
}

/// A mail server that never responds, so every mail stays in the queue.
struct StalledMail;

impl Mail for StalledMail {
    fn is_configured(&self) -> bool {
        true
    }

    fn send(&self, _: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test]
async fn page_with_status_503_shows_the_cause() {
    let is_overloaded = Arc::new(AtomicBool::new(false));
    let flag = is_overloaded.clone();
    let world =
        start_node(|ports| ports.blocking_pool = Arc::new(OverloadedPool(ports.blocking_pool.clone(), flag))).await;
    is_overloaded.store(true, Ordering::SeqCst);
    let page = html(&Browser::new(&world).password("bob").await.expect(503));
    assert!(page.contains(&Unavailable::Busy.to_string()), "{page}");
}

#[tokio::test]
async fn sign_ins_refused_before_the_password_check_count_nothing() {
    let is_overloaded = Arc::new(AtomicBool::new(false));
    let flag = is_overloaded.clone();
    let world =
        start_node(|ports| ports.blocking_pool = Arc::new(OverloadedPool(ports.blocking_pool.clone(), flag))).await;
    is_overloaded.store(true, Ordering::SeqCst);
    for _ in 0..20 {
        world.login("bob", "wrong").await.expect(503);
    }
    is_overloaded.store(false, Ordering::SeqCst);
    for _ in 0..10 {
        world.login("bob", "wrong").await.expect_error(401, "bad_credentials");
    }
    world.login("bob", "alice123").await.expect_error(429, "too_many_guesses");
}

#[tokio::test]
async fn refused_hashing_postpones_an_upgrade_but_fails_a_new_password() {
    let is_overloaded = Arc::new(AtomicBool::new(false));
    let flag = is_overloaded.clone();
    let world =
        start_node(|ports| ports.blocking_pool = Arc::new(VerifyOnlyPool(ports.blocking_pool.clone(), flag))).await;
    let users = json!([{ "name": "ada", "password_hash": "{SSHA}C1newsfFmlD02QTcqAUBSUg9SAZzYWx0" }]);
    let import = json!({ "options": { "source": "test" }, "records": { "users": users } });
    world.json("POST", "/api/admin/import", Some(import)).await.expect(200);
    for (is_refused, status) in [(true, 503), (false, 201)] {
        is_overloaded.store(is_refused, Ordering::SeqCst);
        world.login("ada", "imported").await.expect(200);
        world.login("alice", "alice123").await.expect(200);
        assert_eq!(get(&world, "/api/admin/users/ada").await["imported_password_hash"].is_string(), is_refused);
        let user = json!({ "username": "eva", "password": "a new and long password" });
        world.json("POST", "/api/admin/users", Some(user)).await.expect(status);
    }
}

#[tokio::test]
async fn only_the_browser_that_changed_the_password_stays_known() {
    let world = start_node(|_| ()).await;
    let (mut own, mut other) = (world.browser_for("bob").await, world.browser_for("bob").await);
    own.post("/ui/account/password", &[("new", "a long new password")]).await.expect(303);
    for _ in 0..10 {
        world.login("bob", "wrong").await.expect(401);
    }
    let credentials = json!({ "username": "bob", "password": "a long new password" });
    other.json("/api/auth/login", credentials.clone()).await.expect_error(429, "too_many_guesses");
    own.json("/api/auth/login", credentials).await.expect(200);
}

#[tokio::test]
async fn wrong_device_codes_of_one_user_do_not_lock_out_another() {
    for direct in ["false", "true"] {
        let world = TestNode::start_with_admin(&[BOB_ON_HELP_DESK, ("SYMBOLON_HTTP__DIRECT", direct)]).await;
        let grant = "urn:ietf:params:oauth:grant-type:device_code";
        let tv = json!({ "client_id": "tv", "client_name": "TV", "token_endpoint_auth_method": "none", "grant_types": [grant] });
        world.json("POST", "/api/admin/clients", Some(tv)).await.expect(201);
        let begun = world.post_form("/device_authorization", None, "client_id=tv").await.expect(200).json();
        let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
        for _ in 0..55 {
            bob.post("/ui/device/confirm", &[("user_code", "BBBB-BBBB")]).await.expect(400);
        }
        let code = begun["user_code"].as_str().expect("a user code");
        alice.post("/ui/device/confirm", &[("user_code", code)]).await.expect(200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn console_requires_a_fresh_sign_in_for_factors_roles_and_addresses() {
    let clock = Arc::new(OffsetClock::default());
    let world = start_node(|ports| ports.clock = clock.clone()).await;
    for name in ["eva", "tom"] {
        world.add_verified_user(name).await;
    }
    enroll_totp(&mut world.browser_for("bob").await).await;
    world.json("PUT", "/api/admin/users/bob/disabled", None).await.expect(204);
    let mut alice = world.browser_for("alice").await;
    clock.set_minutes_ahead(16);
    let forms = [
        ("/ui/people/bob/factors", ("wait", "")),
        ("/ui/people/bob/enable", ("wait", "")),
        ("/ui/people/eva/groups", ("join", "Staff")),
        ("/ui/groups/staff/people", ("add", "tom")),
        ("/ui/people/eva/edit", ("email", "other@example.org")),
    ];
    for is_fresh in [false, true] {
        for (path, field) in forms {
            let before = get(&world, "/api/admin/users").await;
            let answer = alice.post(path, &[field]).await.expect(303);
            assert_eq!(answer.header("location").starts_with("/ui/sign-in"), !is_fresh, "{path}");
            assert_eq!(get(&world, "/api/admin/users").await != before, is_fresh, "{path}");
        }
        alice.password("alice").await.expect(200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn app_forms_require_a_fresh_sign_in_only_for_guarded_changes() {
    let clock = Arc::new(OffsetClock::default());
    let world = start_node(|ports| ports.clock = clock.clone()).await;
    let (apps, url) = ("/api/admin/clients", "https://sp.example/a");
    let saml = |id: &str| {
        json!({
            "client_id": id, "client_name": id,
            "saml_entity_id": id, "saml_acs_urls": [url], "saml_name_id": "claim:id",
        })
    };
    for app in
        [saml("crm"), saml("hr"), json!({ "client_id": "wiki", "client_name": "wiki", "redirect_uris": [url] })]
    {
        world.json("POST", apps, Some(app)).await.expect(201);
    }
    let mut alice = world.browser_for("alice").await;
    clock.set_minutes_ahead(16);
    let crm =
        |source| vec![("name", "Sales"), ("saml_entity_id", "crm"), ("saml_acs_urls", url), ("saml_name_id", source)];
    let renamed = alice.post("/ui/apps/crm", &crm("claim:id")).await.expect(303);
    assert!(renamed.header("location").starts_with("/ui/apps/crm"));
    let mapping =
        vec![("name", "m"), ("source", "attribute"), ("from", "a"), ("claim", "email"), ("targets", "userinfo")];
    let forms = [
        ("/ui/apps/crm", crm("username")),
        ("/ui/apps/hr/delete", vec![("sure", "hr")]),
        ("/ui/apps/wiki/claims/mapping", mapping),
    ];
    for is_fresh in [false, true] {
        for (path, fields) in &forms {
            let before = get(&world, apps).await;
            let answer = alice.post(path, fields).await.expect(303);
            assert_eq!(answer.header("location").starts_with("/ui/sign-in"), !is_fresh, "{path}");
            assert_eq!(get(&world, apps).await != before, is_fresh, "{path}");
        }
        alice.password("alice").await.expect(200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_that_an_app_receives_as_groups_require_a_fresh_sign_in() {
    let clock = Arc::new(OffsetClock::default());
    let world = start_node(|ports| ports.clock = clock.clone()).await;
    let app = json!({
        "client_name": "wiki", "redirect_uris": ["https://wiki.example/back"],
        "claim_mappings": { "roles": { "source": "realm_roles", "claim": "groups" } },
    });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    world.add_verified_user("ben").await;
    let mut alice = world.browser_for("alice").await;
    clock.set_minutes_ahead(16);
    for is_fresh in [false, true] {
        for (name, is_refused) in [("realm_roles", !is_fresh), ("unit", false)] {
            let fields = [("claim", name), ("value", "staff"), ("attribute", "yes")];
            let answer = alice.post("/ui/people/ben/claims", &fields).await.expect(303);
            assert_eq!(answer.header("location").starts_with("/ui/sign-in"), is_refused, "{name}");
        }
        alice.password("alice").await.expect(200);
    }
}

#[tokio::test]
async fn prefilled_checkbox_does_not_verify_a_new_address() {
    let world = start_node(|_| ()).await;
    world.add_verified_user("eva").await;
    let mut alice = world.browser_for("alice").await;
    let steps =
        [("eva@example.org", json!(true)), ("new@example.org", json!(null)), ("new@example.org", json!(true))];
    for (email, verified) in steps {
        let ticked = form_value(&html(&alice.get("/ui/people/eva/edit").await), "email_verified");
        let form = [("email", email), ("email_verified", &ticked), ("confirm_effect", "unverified-address")];
        if verified.is_null() {
            alice.post("/ui/people/eva/edit", &form[..2]).await.expect(409);
        }
        alice.post("/ui/people/eva/edit", &form).await.expect(303);
        assert_eq!(get(&world, "/api/admin/users/eva").await["email_verified"], verified, "{email}");
    }
}

#[tokio::test]
async fn help_desk_never_sees_a_link_that_should_be_mailed() {
    let world = start_node(|ports| ports.mail = Arc::new(StalledMail)).await;
    for name in ["eva", "tom"] {
        world.add_verified_user(name).await;
    }
    let mut bob = world.browser_for("bob").await;
    for _ in 0..10 {
        assert!(bob.json("/api/admin/users/tom/reset", json!({})).await.expect(201).json()["link"].is_null());
    }
    bob.json("/api/admin/users/tom/reset", json!({})).await.expect_error(429, "too_many_requests");
    for _ in 10..MAX_QUEUED {
        world.json("POST", "/api/admin/users/tom/reset", None).await.expect(201);
    }
    bob.json("/api/admin/users/eva/reset", json!({})).await.expect_error(503, "unavailable");
    assert!(!html(&bob.post("/ui/people/eva/link", &[]).await.expect(503)).contains("/ui/link/"));
    let shown = world.json("POST", "/api/admin/users/eva/reset", None).await.expect(201).json();
    assert!(shown["link"].is_string() && shown["mailed_to"].is_null(), "{shown}");
}

#[tokio::test]
async fn link_with_a_second_factor_signs_in_only_when_it_is_used() {
    let world = start_node(|_| ()).await;
    let (_, codes) = enroll_totp(&mut world.browser_for("bob").await).await;
    let made = world.json("POST", "/api/admin/users/bob/reset", None).await.expect(201).json();
    let mut bob = Browser::new(&world);
    bob.get(made["link"].as_str().and_then(|link| link.strip_prefix(ISSUER)).expect("a link")).await.expect(303);
    bob.get("/ui/link").await.expect(303);
    bob.post("/ui/sign-in/second", &[("request", "to=/ui/account"), ("code", &codes[0]), ("trust", "on")])
        .await
        .expect(200);
    assert_eq!(bob.cookies.keys().collect::<Vec<_>>(), ["symbolon_link", "symbolon_session"]);
    bob.get("/api/auth/session").await.expect(401);
    bob.get("/ui/link").await.expect(200);
    bob.post("/ui/link", &[("new", "a long new password")]).await.expect(303);
    bob.get("/api/auth/session").await.expect(200);
}

#[tokio::test]
async fn secret_sent_as_client_id_does_not_reach_the_audit_log() {
    let world = start_node(|_| ()).await;
    let (id, secret) = world.create_client("client_secret_post").await;
    for (id, secret) in [(&*secret, &*id), (&*id, "wrong")] {
        let form = format!("grant_type=client_credentials&token=x&client_id={id}&client_secret={secret}");
        for path in ["/token", "/introspect", "/revoke"] {
            world.post_form(path, None, &form).await.expect_error(401, "invalid_client");
        }
    }
    world.get(&format!("/authorize?client_id={secret}&response_type=code")).await.expect(400);
    let log = get(&world, "/api/admin/audit").await;
    assert!(!log.to_string().contains(&secret), "{log}");
    let refused = log["lines"].as_array().expect("lines").iter().filter(|line| line["refused"].is_string());
    let subjects: Vec<&str> = refused.filter_map(|line| line["subject"].as_str()).collect();
    let fingerprint = subjects[0];
    assert!(fingerprint.starts_with('#'), "{subjects:?}");
    assert_eq!(subjects, [fingerprint, &id, &id, &id, fingerprint, fingerprint, fingerprint]);
}

#[tokio::test]
async fn unknown_client_id_stays_readable_only_if_it_is_too_short_for_a_secret() {
    let world = start_node(|_| ()).await;
    let [short, long] =
        [("a", MIN_CLIENT_SECRET_BYTES - 1), ("b", MIN_CLIENT_SECRET_BYTES)].map(|(c, n)| c.repeat(n));
    for id in [&short, &long] {
        let form = format!("grant_type=client_credentials&client_id={id}&client_secret=x");
        world.post_form("/token", None, &form).await.expect_error(401, "invalid_client");
    }
    let log = get(&world, "/api/admin/audit").await.to_string();
    assert!(log.contains(&short) && !log.contains(&long), "{log}");
}

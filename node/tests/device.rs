//! The device authorization grant (RFC 8628) over HTTP: a device starts at one node, the user approves in a browser,
//! and the device receives tokens.

use std::time::Duration;

use http_body_util::Full;
use hyper::Request;
use serde_json::json;

use crate::common::browser::Browser;
use crate::common::{FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, TestResponse, init_node_dir};

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// The pause between two polls. Real devices wait longer.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

fn text(answer: &TestResponse) -> String {
    String::from_utf8_lossy(&answer.body).replace("&#38;", "&")
}

/// Registers a television that may use the device grant.
async fn register_tv(world: &TestNode) -> String {
    let profile =
        json!({ "client_name": "Wall <TV>", "token_endpoint_auth_method": "none", "grant_types": [DEVICE_GRANT] });
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    created["client_id"].as_str().expect("it has one").to_owned()
}

#[tokio::test]
async fn user_signs_in_and_approves_a_device() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let id = register_tv(&world).await;
    let metadata = world.get("/.well-known/oauth-authorization-server").await.expect(200).json();
    let endpoint = metadata["device_authorization_endpoint"].as_str().expect("it is told");
    assert!(endpoint.ends_with("/device_authorization"));
    let asked = format!("client_id={id}&scope=openid+profile");
    let begun = world.post_form("/device_authorization", None, &asked).await.expect(200);
    assert_eq!(begun.header("cache-control"), "no-store");
    let begun = begun.json();
    let told = |name: &str| begun[name].as_str().expect("it is told").to_owned();
    let poll = format!("grant_type={DEVICE_GRANT}&client_id={id}&device_code={}", told("device_code"));
    world.post_form("/token", None, &poll).await.expect_error(400, "authorization_pending");

    let mut browser = Browser::direct(&world);
    let first = browser.get("/ui/device").await.expect(303);
    assert_eq!(first.header("location"), "/ui/sign-in?to=/ui/device");
    let page = browser.get("/ui/sign-in?to=/ui/device").await.expect(200);
    assert!(text(&page).contains("name=\"request\" value=\"to=/ui/device\"") && !text(&page).contains("Back to"));
    let credentials = |password| [("request", "to=/ui/device"), ("username", "bob"), ("password", password)];
    assert!(
        text(&browser.post("/ui/sign-in", &credentials("wrong")).await.expect(400)).contains("Incorrect user name")
    );
    let signed_in = browser.post("/ui/sign-in", &credentials("alice123")).await.expect(200);
    assert!(text(&signed_in).contains("content=\"0;url=/ui/device\""), "{}", text(&signed_in));
    assert!(text(&browser.get("/ui/device").await.expect(200)).contains("Enter the code"));

    let logo = json!({ "logo_uri": "https://cdn.example/tv.png" });
    world.json("PATCH", &format!("/api/admin/clients/{id}"), Some(logo)).await.expect(200);

    let code = told("user_code");
    let typed = code.to_lowercase().replace('-', " ");
    let page = browser.post("/ui/device/confirm", &[("user_code", &typed)]).await.expect(200);
    assert!(page.header("content-security-policy").contains("img-src 'self' https://cdn.example;"));
    let page = text(&page);
    assert!(page.contains("src=\"https://cdn.example/tv.png\""), "{page}");
    assert!(page.contains(&code) && page.contains("Wall &#60;TV&#62;") && page.contains("127.0.0.1"), "{page}");
    assert!(page.contains("<b>bob</b>") && page.contains("See your profile"), "{page}");
    let allow = [("user_code", &*code), ("client", &id), ("answer", "allow")];
    assert!(text(&browser.post("/ui/device/confirm", &allow).await.expect(200)).contains("Connected"));
    assert!(text(&browser.post("/ui/device/confirm", &allow).await.expect(400)).contains("has already been used"));

    let tokens = world.post_form("/token", None, &poll).await.expect(200).json();
    let bearer = format!("Bearer {}", tokens["access_token"].as_str().expect("a token"));
    let ask = Request::get("/userinfo").header("authorization", &bearer).body(Full::default()).expect("a request");
    assert_eq!(world.send(ask).await.expect(200).json()["preferred_username"], "bob");

    let audit_log = world.admin_get("audit").await.to_string();
    assert!(
        audit_log.contains("answer_device")
            && !audit_log.contains("authorization_pending")
            && !audit_log.contains(&code)
    );
}

#[tokio::test]
async fn cross_site_approval_and_open_redirects_are_rejected() {
    let world = TestNode::start_plain().await;
    let mut browser = Browser::direct(&world);
    let forged = Request::post("/ui/device/confirm").header("content-type", FORM_CONTENT_TYPE);
    let forged = forged.header("origin", "https://evil.example");
    browser.send(forged, "user_code=BCDF-GHJK&answer=allow".into()).await.expect_error(403, "foreign_origin");
    let stranger = browser.post("/ui/device/confirm", &[("user_code", "BCDF-GHJK")]).await.expect(303);
    assert_eq!(stranger.header("location"), "/ui/sign-in?to=/ui/device");
    for next in ["https://evil.example/", "//evil.example/ui/", "/authorize?x=y", "/ui/..", "/ui/\\evil.example", ""]
    {
        let next = serde_urlencoded::to_string([("next", next)]).expect("a pair");
        browser.get(&format!("/ui/sign-in?{next}")).await.expect(400);
    }
}

#[tokio::test]
async fn devices_and_guesses_are_bounded() {
    let world =
        TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__DIRECT", "true")])
            .await;
    world.login("alice", "alice123").await.expect(200);
    let id = register_tv(&world).await;
    let begin = async || world.post_form("/device_authorization", None, &format!("client_id={id}")).await;
    let begun = begin().await.expect(200).json();
    let told = |name: &str| begun[name].as_str().expect("it is told").to_owned();
    for _ in 0..9 {
        begin().await.expect(200);
    }
    let refused = begin().await.expect_error(429, "temporarily_unavailable");
    assert!(!refused.header("retry-after").is_empty());

    let poll = format!("grant_type={DEVICE_GRANT}&client_id={id}&device_code={}", told("device_code"));
    for error in ["authorization_pending", "authorization_pending", "slow_down"] {
        world.post_form("/token", None, &poll).await.expect_error(400, error);
    }

    let mut browser = Browser::direct(&world);
    let credentials = [("request", "to=/ui/device"), ("username", "bob"), ("password", "alice123")];
    browser.post("/ui/sign-in", &credentials).await.expect(200);
    let code = told("user_code");
    let wrong = if code.starts_with('B') { code.replacen('B', "C", 1) } else { format!("B{}", &code[1..]) };
    for _ in 0..10 {
        browser.post("/ui/device/confirm", &[("user_code", &code)]).await.expect(200);
        let page = browser.post("/ui/device/confirm", &[("user_code", &wrong)]).await.expect(400);
        assert!(text(&page).contains("The code is incorrect or has expired"));
    }
    let page = browser.post("/ui/device/confirm", &[("user_code", &code)]).await.expect(400);
    assert!(text(&page).contains("Too many incorrect codes"), "also a right one is not looked at");
}

#[tokio::test]
async fn device_polls_one_node_while_the_user_approves_at_another() {
    let (one, other) = TestNode::start_pair(&[]).await;
    let id = register_tv(&one).await;
    let asked = format!("client_id={id}&scope=openid+profile");
    let mut browser = Browser::direct(&other);
    let credentials = [("request", "to=/ui/device"), ("username", "bob"), ("password", "alice123")];
    browser.post("/ui/sign-in", &credentials).await.expect(200);

    for (answer, said) in [("allow", "Connected"), ("deny", "Not connected")] {
        let begun = one.post_form("/device_authorization", None, &asked).await.expect(200).json();
        assert_eq!(begun["verification_uri"], "https://id.example/ui/device");
        let code = begun["user_code"].as_str().expect("it is told");
        let page = text(&browser.post("/ui/device/confirm", &[("user_code", code)]).await.expect(200));
        assert!(page.contains(code), "the other node asks for a code that it has not heard of");
        let form = [("user_code", code), ("client", &*id), ("answer", answer)];
        assert!(text(&browser.post("/ui/device/confirm", &form).await.expect(200)).contains(said));

        let device_code = begun["device_code"].as_str().expect("it is told");
        let poll = format!("grant_type={DEVICE_GRANT}&client_id={id}&device_code={device_code}");
        let answered = async {
            loop {
                let polled = one.post_form("/token", None, &poll).await;
                match polled.json()["error"].as_str() {
                    Some("authorization_pending" | "slow_down") => tokio::time::sleep(POLL_INTERVAL).await,
                    Some(_) | None => break polled,
                }
            }
        };
        let polled = tokio::time::timeout(TEST_TIMEOUT, answered).await.expect("the answer travels");
        match answer {
            "allow" => assert!(polled.expect(200).json()["id_token"].is_string()),
            _ => drop(polled.expect_error(400, "access_denied")),
        }
        // The other node gives the same answer.
        let there = other.post_form("/token", None, &poll).await;
        assert_eq!(there.status == 200, answer == "allow", "{there:?}");
    }
    tokio::join!(one.stop(), other.stop());
}

//! The page for testing an app's sign-in explains each common mistake and offers a button that fixes it.

use hyper::Request;
use serde_json::json;
use symbolon_core::oauth::pkce_challenge;

use crate::common::app::VERIFIER;
use crate::common::browser::{Browser, html};
use crate::common::{FORM_CONTENT_TYPE, TestNode};

const TEST_PAGE_PATH: &str = "/ui/apps/wiki/trial";

struct SignInTest<'a> {
    world: &'a TestNode,
    alice: Browser<'a>,
    secret: String,
}

impl SignInTest<'_> {
    /// An administrator, and an app with a secret.
    async fn new(world: &TestNode) -> SignInTest<'_> {
        let alice = world.browser_for("alice").await;
        world.login("alice", "alice123").await.expect(200);
        let app =
            json!({ "client_id": "wiki", "client_name": "Wiki", "redirect_uris": ["https://wiki.example/back"] });
        let created = world.json("POST", "/api/admin/clients", Some(app)).await.expect(201).json();
        SignInTest { world, alice, secret: created["client_secret"].as_str().expect("it has one").to_owned() }
    }

    /// Sends an app's authorization request from a browser, and returns where the browser goes next.
    async fn authorize(&mut self, request: &str) -> String {
        self.alice.get(&format!("/authorize?{request}")).await.header("location").to_owned()
    }

    async fn redeem(&self, form: &str) {
        let form = format!("grant_type=authorization_code&client_id=wiki&{form}");
        self.world.post_form("/token", None, &form).await;
    }

    /// Asserts that the page contains these strings.
    async fn assert_shows(&mut self, wanted: &[&str]) -> String {
        let page = html(&self.alice.get(TEST_PAGE_PATH).await.expect(200));
        for text in wanted {
            assert!(page.contains(text), "{text:?} is missing: {page}");
        }
        page
    }

    async fn profile(&self) -> serde_json::Value {
        self.world.admin_get("clients/wiki").await
    }
}

/// A valid request of the app, except for these parameters, which come first.
fn request(overrides: &str) -> String {
    let usual = [
        ("client_id", "wiki"),
        ("response_type", "code"),
        ("redirect_uri", "https://wiki.example/back"),
        ("scope", "openid"),
        ("code_challenge", &pkce_challenge(VERIFIER)),
        ("code_challenge_method", "S256"),
    ];
    let is_said = |name: &str| overrides.split('&').any(|pair| pair.split('=').next() == Some(name));
    let usual = usual.iter().filter(|(name, _)| !is_said(name)).map(|(name, value)| format!("&{name}={value}"));
    // An empty value is one that the app left out.
    let overrides: Vec<&str> = overrides.split('&').filter(|pair| !pair.ends_with('=')).collect();
    format!("{}{}", overrides.join("&"), usual.collect::<String>())
}

#[tokio::test]
async fn rejected_redirect_uri_can_be_allowed_with_a_button() {
    let world = TestNode::start_proxied(&[]).await;
    let mut trial = SignInTest::new(&world).await;
    trial.assert_shows(&["No sign-ins to Wiki yet", "must be able to reach https://id.example"]).await;

    trial.authorize(&request("redirect_uri=https://elsewhere.example/in")).await;
    trial
        .assert_shows(&["currently registered at a different address, wiki.example", "only if it belongs to the app"])
        .await;
    let address = "https://wiki.example/other";
    trial.authorize(&request(&format!("redirect_uri={address}"))).await;
    let page = trial.assert_shows(&["Sign-in to Wiki failed", "Allow this redirect URI", address]).await;
    assert!(!page.contains("currently registered at"), "{page}");
    assert!(page.contains(&format!("name=\"address\" value=\"{address}\"")), "{page}");

    let form = [("address", address)];
    let foreign = Request::post(TEST_PAGE_PATH)
        .header("content-type", FORM_CONTENT_TYPE)
        .header("origin", "https://elsewhere.example");
    assert_eq!(trial.alice.send(foreign, format!("address={address}")).await.status, 403);
    let mut bob = world.browser_for("bob").await;
    bob.post(TEST_PAGE_PATH, &form).await.expect(403);
    assert_eq!(trial.profile().await["redirect_uris"], json!(["https://wiki.example/back"]));

    let saved = trial.alice.post(TEST_PAGE_PATH, &form).await.expect(303);
    let page = html(&trial.alice.get(saved.header("location")).await.expect(200));
    assert!(page.contains("Saved. Open the app") && !page.contains("Sign-in to Wiki failed"), "{page}");
    assert_eq!(trial.profile().await["redirect_uris"], json!(["https://wiki.example/back", address]));
    let wrong =
        html(&trial.alice.post(TEST_PAGE_PATH, &[("address", "https://wiki.example/#part")]).await.expect(400));
    assert!(wrong.contains("Not saved."), "{wrong}");
}

#[tokio::test]
async fn each_common_mistake_is_shown_with_a_remedy() {
    let world = TestNode::start_proxied(&[]).await;
    let mut trial = SignInTest::new(&world).await;
    trial.authorize("client_id=wikki&response_type=code").await;
    trial.assert_shows(&["No sign-ins to Wiki yet", "unknown client ID wikki", "set the client ID to wiki in"]).await;

    for (overrides, told) in [
        ("scope=nothing", "openid profile email"),
        ("response_type=token", "used an OAuth flow"),
        ("response_mode=pigeon", "request that this server does not support"),
        ("code_challenge=&code_challenge_method=", "did not use PKCE"),
    ] {
        trial.authorize(&request(overrides)).await;
        trial.assert_shows(&["Sign-in to Wiki failed", told, "Error message:"]).await;
    }
    trial.alice.post(TEST_PAGE_PATH, &[("without", "pkce")]).await.expect(303);
    assert_eq!(trial.profile().await["pkce_optional"], true);
    trial.assert_shows(&["No sign-ins to Wiki yet"]).await;

    trial.redeem("code=x&client_secret=wrong").await;
    trial.assert_shows(&["sent an incorrect client secret, or none", "href=\"/ui/apps/wiki/secret\""]).await;
    let secret = trial.secret.clone();
    trial.redeem(&format!("code=x&client_secret={secret}")).await;
    trial.assert_shows(&["had expired or was already used"]).await;

    let back = trial.authorize(&request("")).await;
    let code = back.split_once("code=").expect("a code").1.split('&').next().expect("it ends").to_owned();
    let known = format!("code={code}&client_secret={secret}");
    trial.redeem(&format!("{known}&redirect_uri=https://wiki.example/&code_verifier={VERIFIER}")).await;
    trial.assert_shows(&["two different redirect URIs"]).await;
    trial.redeem(&format!("{known}&redirect_uri=https://wiki.example/back&code_verifier=another")).await;
    trial.assert_shows(&["code verifier that does not match"]).await;
    trial.redeem(&format!("{known}&redirect_uri=https://wiki.example/back&code_verifier={VERIFIER}")).await;
    trial.assert_shows(&["Wiki is connected"]).await;
    trial.redeem("code=x&client_secret=wrong").await;
    trial.assert_shows(&["Sign-in to Wiki failed", "The last successful sign-in was"]).await;
    // A later attempt is shown too, although it may have come from another app.
    trial.authorize("client_id=wikki&response_type=code").await;
    trial.assert_shows(&["sent an incorrect client secret", "Later, on", "unknown client ID wikki"]).await;
}

//! A script that follows a browser from an app through sign-in and consent back to the app, and through sign-out. It
//! also probes these pages for open redirects.

use symbolon_core::oauth::Authorization;

use super::browser::{SESSION_COOKIE, TRUSTED_COOKIE};
use super::oauth::CONSENT;
use super::roles::TEST_USER_PASSWORD;
use super::sign_in::{SECOND_FACTOR_PATH, SIGN_IN};
use super::*;
use crate::client::ADMINS;
use crate::scripts::authorization::{authorization_params, response_param};
use crate::scripts::codes::VERIFIER;
use crate::scripts::keys::unverified_claims;
use crate::scripts::request::Request;

const REDIRECT_URI: &str = "https://own.example/back";
const POST_LOGOUT_URI: &str = "https://own.example/bye";
const SECRET: &str = "a-secret-that-an-administrator-gave";
/// Queries of the sign-in page that try to lead to another site afterwards.
const HOSTILE_URLS: [&str; 6] = [
    "to=//evil.example/ui/",
    "to=https://evil.example/ui/",
    "to=/\\evil.example/ui/",
    "to=/\t/evil.example",
    "to=/ui/\"><evil>",
    "to=.evil.example/ui/",
];

/// A user and an app with the same name, both created for this script.
struct BrowserFlow<'a> {
    node: &'a HttpNode,
    name: String,
    browser: Browser,
    request: Request,
}

fn redirect_param(page: &Page, name: &str) -> Option<String> {
    response_param(&Authorization::Back(page.next_url().filter(|address| address.starts_with(REDIRECT_URI))?), name)
}

impl HttpNode {
    pub(super) fn random_hostile_url(&self) -> &'static str {
        self.choose(&HOSTILE_URLS)
    }

    pub(super) async fn add_temporary_app(&self, id: &str, needs_consent: bool) -> Result<()> {
        let profile = json!({
            "client_id": id,
            "client_secret": SECRET,
            "client_name": XSS_PAYLOAD,
            "redirect_uris": [REDIRECT_URI],
            "post_logout_redirect_uris": [POST_LOGOUT_URI],
            "consent_required": needs_consent,
        });
        self.admin_api(Method::POST, "clients", &profile).await?.json().map(drop)
    }
}

impl BrowserFlow<'_> {
    async fn open(&mut self, path: &str) -> Result<Page> {
        self.node.browse(&mut self.browser, get(path)).await
    }

    async fn authorize(&mut self, request: &Request) -> Result<Page> {
        self.open(&format!("/authorize?{}", request.query())).await
    }

    /// Enters the password on the sign-in page to which `page` leads.
    async fn enter_password(&mut self, page: &Page) -> Result<Page> {
        let address = page.next_url().unwrap_or_default();
        let query = address.strip_prefix(SIGN_IN).and_then(|rest| rest.strip_prefix('?'));
        let query = query.with_context(|| format!("{}, expected the sign-in page", page.summary()))?;
        self.node.enter_password(&mut self.browser, query, (&self.name, TEST_USER_PASSWORD)).await
    }

    async fn submit_consent(&mut self, page: &Page, answer: &str) -> Result<Page> {
        let page = self.node.follow_redirect(&mut self.browser, page).await?;
        let page = self.node.submit(&mut self.browser, &page, CONSENT, &[("answer", answer)]).await?;
        self.node.follow_redirect(&mut self.browser, &page).await
    }

    /// Signs in, denies the app, then allows it. Returns the app's ID token.
    async fn sign_in_for_app(&mut self) -> Result<String> {
        let (node, request) = (self.node, self.request.clone());
        let page = self.authorize(&request).await?;
        let page = self.enter_password(&page).await?;
        node.new_session(&self.browser)?;
        let page = node.follow_redirect(&mut self.browser, &page).await?;
        let denied = self.submit_consent(&page, "deny").await?;
        ensure!(
            redirect_param(&denied, "error").as_deref() == Some("access_denied"),
            "denying consent has no effect"
        );
        let page = self.authorize(&request).await?;
        let unanswered = self.submit_consent(&page, "").await?;
        ensure!(unanswered.leads_to(CONSENT), "a consent form was accepted without an allow or deny decision");
        let allowed = self.submit_consent(&unanswered, "allow").await?;
        let code = redirect_param(&allowed, "code")
            .with_context(|| format!("{}, but no code was issued", allowed.summary()))?;
        ensure!(
            redirect_param(&allowed, "state").as_ref() == request.form.get("state"),
            "the authorization response does not return the request's state"
        );
        let redemption =
            self.with_client_auth(Request::default()).with("grant_type", "authorization_code").with("code", code);
        let tokens = node
            .request_tokens(&redemption.with("redirect_uri", REDIRECT_URI).with("code_verifier", VERIFIER))
            .await?;
        tokens.id_token.context("the response contains no ID token")
    }

    fn with_client_auth(&self, request: Request) -> Request {
        Request { authorization: Some(crate::client::api::basic_auth_header(&self.name, SECRET)), ..request }
    }

    /// Tries the other forms of an authorization request in a browser that is signed in.
    async fn try_request_variants(&mut self) -> Result<()> {
        let request = self.request.clone();
        let posted = self.authorize(&request.with("response_mode", "form_post")).await?;
        ensure!(!posted.form(REDIRECT_URI)?.get("code").is_empty(), "the form posted to the app contains no code");
        let pushed =
            self.node.post_as_app("/par", &self.with_client_auth(request.clone())).await?.expect(201)?.json()?;
        let by_reference = Request::default()
            .with("client_id", &self.name)
            .with("request_uri", string_field(&pushed, "request_uri")?);
        ensure!(
            redirect_param(&self.authorize(&by_reference).await?, "code").is_some(),
            "no code was issued for a pushed request"
        );
        for path in ["/authorize", SIGN_IN, CONSENT] {
            let address = format!("https://evil.example/{XSS_PAYLOAD}");
            self.open(&format!("{path}?{}", request.with("redirect_uri", address).query())).await?.expect(400)?;
        }
        let page = self.authorize(&request.with("prompt", "login")).await?;
        let page = self.enter_password(&page).await?;
        let page = self.node.follow_redirect(&mut self.browser, &page).await?;
        ensure!(
            redirect_param(&page, "code").is_some(),
            "{}, but no code was issued after the user signed in again",
            page.summary()
        );
        Ok(())
    }

    /// The app signs the user out. Without its ID token, the user must confirm that.
    async fn sign_out_at_app(&mut self, id_token: &str) -> Result<()> {
        let (node, before) = (self.node, self.browser.clone());
        let request =
            Request::default().with("client_id", &self.name).with("post_logout_redirect_uri", POST_LOGOUT_URI);
        let elsewhere =
            request.with("id_token_hint", id_token).with("post_logout_redirect_uri", "https://evil.example");
        let mut prompt = self.open(&format!("/ui/sign-out?{}", elsewhere.query())).await?.expect(200)?;
        if node.one_in(2) {
            prompt = self.open(&format!("/ui/sign-out?{}", request.query())).await?.expect(200)?;
        }
        ensure!(before.session(&node.probe()).is_some(), "following a link signed the user out without confirmation");
        if node.one_in(2) {
            let page = node.submit(&mut self.browser, &prompt, "/ui/sign-out", &[]).await?;
            ensure!(!page.text.contains("href=\"https://evil"), "the signed-out page links to another site");
        } else {
            let page =
                self.open(&format!("/ui/sign-out?{}", request.with("id_token_hint", id_token).query())).await?;
            ensure!(page.leads_to(POST_LOGOUT_URI), "{}, expected a redirect to the app", page.summary());
        }
        ensure!(before.session(&node.probe()).is_none(), "the session is still valid after sign-out");
        ensure!(self.browser.cookie(SESSION_COOKIE).is_none(), "the session cookie was not cleared on sign-out");
        Ok(())
    }

    /// After signing in, a browser continues to the page that it wanted, and never to another site.
    async fn check_return_urls(&mut self) -> Result<()> {
        let page = self.open("/ui/my-apps?q=a&page=2").await?;
        let page = self.enter_password(&page).await?;
        ensure!(
            page.leads_to("/ui/my-apps?q=a&page=2"),
            "{}, expected the originally requested page",
            page.summary()
        );
        for request in HOSTILE_URLS {
            let fields = [("request", request), ("username", &self.name), ("password", TEST_USER_PASSWORD)];
            let page = self.node.browse(&mut Browser::default(), post_form(SIGN_IN, &fields)).await?;
            ensure!(page.leads_to("/"), "{}, expected a page on this node", page.summary());
        }
        let fields = [("username", XSS_PAYLOAD), ("password", "a guess")];
        self.node.browse(&mut Browser::default(), post_form(SIGN_IN, &fields)).await?.expect(400).map(drop)
    }

    /// "Don't ask again" skips the second factor for apps only. Such a session cannot make powerful changes.
    async fn trust_browser(&mut self) -> Result<()> {
        let (node, request) = (self.node, self.request.clone());
        let codes = node.add_own_authenticator(&self.name).await?;
        // The choice to stay signed in must not carry over from an abandoned sign-in.
        self.browser.stays = true;
        node.enter_password(&mut self.browser, "", (&self.name, TEST_USER_PASSWORD)).await?;
        self.browser.stays = false;
        node.enter_password(&mut self.browser, "", (&self.name, TEST_USER_PASSWORD)).await?;
        node.browse(&mut self.browser, post_form(SECOND_FACTOR_PATH, &[("code", &codes[0]), ("trust", "on")]))
            .await?;
        node.new_session(&self.browser)?;
        self.browser = self.browser.clone().without_cookie(SESSION_COOKIE);
        let page = node.enter_password(&mut self.browser, "", (&self.name, TEST_USER_PASSWORD)).await?;
        ensure!(
            page.leads_to(SECOND_FACTOR_PATH),
            "a trusted browser skipped the second factor for the account page"
        );
        let mut script = Browser::api_client()
            .with_cookie(TRUSTED_COOKIE, self.browser.cookie(TRUSTED_COOKIE).unwrap_or_default());
        node.enter_password(&mut script, "", (&self.name, TEST_USER_PASSWORD)).await?.expect(401)?;
        let body = json!({ "username": self.name, "password": TEST_USER_PASSWORD });
        node.browse(&mut script, with_json(Method::POST, "/api/login", &body)).await?.expect(401)?;
        let page = self.authorize(&request).await?;
        self.enter_password(&page).await?.expect(200).context("signing in to an app from a trusted browser")?;
        node.admin_api(Method::PUT, &format!("users/{}/groups/{ADMINS}", self.name), &Value::Null).await?.json()?;
        let secret = format!("/apps/{}/secret", self.name);
        let page = node.browse(&mut self.browser, post_form(&format!("/ui{secret}"), &[])).await?;
        ensure!(page.leads_to(SIGN_IN), "{}, without asking for the second factor", page.summary());
        let rotation = post_form(&format!("/api/admin{}", secret.replace("apps", "clients")), &[]);
        node.browse(&mut self.browser, rotation).await?.expect(403).map(drop)
    }
}

impl ScriptRunner {
    pub(crate) async fn run_browser_flow(&mut self) -> Result<()> {
        let node = self.http()?;
        let name = node.unique_name("own");
        node.add_test_user(&name, &[]).await?;
        node.add_temporary_app(&name, true).await?;
        let request = authorization_params(&name, REDIRECT_URI, "openid profile")
            .with("state", XSS_PAYLOAD)
            .with("login_hint", XSS_PAYLOAD);
        let mut journey = BrowserFlow { node, name, browser: Browser::default(), request };
        journey.browser.stays = node.one_in(2);
        match node.random_below(4) {
            0 => journey.check_return_urls().await,
            1 => journey.trust_browser().await,
            variant => {
                let id_token = journey.sign_in_for_app().await?;
                ensure!(unverified_claims(&id_token)["aud"] == journey.name, "the ID token is for another app");
                if variant == 2 {
                    journey.try_request_variants().await
                } else {
                    journey.sign_out_at_app(&id_token).await
                }
            }
        }
    }
}

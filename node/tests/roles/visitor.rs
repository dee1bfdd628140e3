//! A caller in one role, which requests a route and checks the response and its effects.

use hyper::{Method, Request};
use serde_json::{Value, json};
use symbolon_core::state::TokenGrant;

use super::fixture::{Fixture, HELP_DESK_USER, MARKUP, TARGET};
use super::response_rules::{self, next_url};
use super::table::{RequiredAccess, Route};
use super::{Result, Role};
use crate::common::browser::{Browser, ISSUER};
use crate::common::wait::wait_for;
use crate::common::{FORM_CONTENT_TYPE, TestResponse};

const SESSION_COOKIE: &str = "symbolon_session";
/// A sign-in counts as recent for 15 minutes.
const STALE_MINUTES: u64 = 16;
/// The query parameters that pages may repeat.
const ECHOED_PARAMETERS: [&str; 9] = ["q", "name", "scope", "new", "done", "lacks", "open", "actor", "subject"];

/// The headers with which browsers mark a request from another origin.
const CROSS_ORIGIN_HEADERS: [&[(&str, &str)]; 10] = [
    &[("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")],
    &[("origin", "https://evil.example")],
    &[("origin", "https://id.example.evil.example")],
    &[("origin", "https://evil-id.example")],
    &[("origin", "https://evil.id.example")],
    &[("origin", "https://id.example:8443")],
    &[("origin", "http://id.example")],
    &[("origin", "null")],
    &[("sec-fetch-site", "cross-site")],
    &[("sec-fetch-site", "same-site")],
];

pub(super) struct Visitor<'a> {
    fixture: &'a Fixture,
    role: Role,
    pub browser: Browser<'a>,
    bearer_token: Option<String>,
    /// The browser in which the target user is signed in.
    target_browser: Browser<'a>,
    target_session_id: String,
    /// Counts the requests, so that they take turns with [`CROSS_ORIGIN_HEADERS`].
    requests: usize,
}

fn is_refusal(response: &TestResponse) -> bool {
    // The event stream reports a refusal as its only event.
    matches!(response.status, 401 | 403)
        || leads_to(response, "/ui/sign-in")
        || response.body.starts_with(b"event: over")
}

fn leads_to(response: &TestResponse, prefix: &str) -> bool {
    next_url(response).is_some_and(|url| url.starts_with(prefix))
}

fn summary(response: &TestResponse) -> String {
    let detail = next_url(response).unwrap_or_else(|| String::from_utf8_lossy(&response.body).into_owned());
    format!("{} {:.120}", response.status, detail.replace('\n', " "))
}

/// Signs in as the role's user, if it has one.
async fn open_browser(fixture: &Fixture, role: Role) -> Browser<'_> {
    let node = &fixture.node;
    match role {
        Role::User => node.browser_for("bob").await,
        Role::HelpDesk | Role::StaleHelpDesk => node.browser_for(HELP_DESK_USER).await,
        Role::Administrator | Role::StaleAdministrator => node.browser_for("alice").await,
        Role::OtherSite => {
            // The node accepts an origin that matches the `Host` header in either scheme, so that must differ.
            let mut browser = Browser::direct(node);
            browser.cookies = node.browser_for("alice").await.cookies;
            browser
        }
        Role::DisabledAdministrator | Role::DemotedAdministrator => {
            fixture.add_user("former", &["admins"]).await;
            let mut browser = node.browser_for("former").await;
            browser.get("/api/admin/clients").await.expect(200);

            match role {
                Role::DisabledAdministrator => node.admin_ok("PUT", "users/former/disabled", Value::Null).await,
                _ => node.admin_ok("DELETE", "users/former/groups/admins", Value::Null).await,
            };
            browser
        }
        _ => Browser::new(node),
    }
}

/// Obtains the role's access token or API token, if it has one.
async fn obtain_token(fixture: &Fixture, role: Role) -> Option<String> {
    let node = &fixture.node;
    let mut body = match role {
        Role::ServiceToken => {
            let (id, secret) = node.create_client("client_secret_post").await;
            let form = format!("grant_type=client_credentials&client_id={id}&client_secret={secret}");
            let tokens = node.post_form("/token", None, &form).await.expect(200).json();
            return Some(text(&tokens["access_token"]));
        }
        Role::ReadOnlyToken => json!({ "role": "read-only" }),
        Role::HelpDeskToken => json!({ "role": "help-desk" }),
        Role::AdminToken => json!({ "role": "admin" }),
        Role::GrantedToken | Role::RevokedToken => {
            json!({ "role": "admin", "grants": TokenGrant::ALL.map(TokenGrant::name) })
        }
        _ => return None,
    };

    body["name"] = json!("script");
    let created = node.admin_ok("POST", "tokens", body).await;
    if role == Role::RevokedToken {
        node.admin_ok("DELETE", &format!("tokens/{}", text(&created["id"])), Value::Null).await;
    }
    Some(text(&created["token"]))
}

fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}

impl<'a> Visitor<'a> {
    pub async fn new(fixture: &'a Fixture, role: Role) -> Visitor<'a> {
        let target_browser = fixture.node.browser_for(TARGET).await;
        // The node records a session after it has responded.
        let target_session_id = wait_for("the session is listed", async || {
            let listed = fixture.node.admin_get(&format!("users/{TARGET}/sessions")).await;
            listed["sessions"][0]["id"].as_str().map(str::to_owned)
        })
        .await;

        let mut browser = open_browser(fixture, role).await;
        let bearer_token = obtain_token(fixture, role).await;
        match role {
            Role::ServiceToken => browser.cookies.extend(bearer_token.clone().map(|it| (SESSION_COOKIE.into(), it))),
            Role::StaleHelpDesk | Role::StaleAdministrator => fixture.clock.set_minutes_ahead(STALE_MINUTES),
            _ => {}
        }
        Visitor { fixture, role, browser, bearer_token, target_browser, target_session_id, requests: 0 }
    }

    /// The status with which the node validates the session of the caller, and that of the target user.
    pub async fn session_statuses(&self) -> [u16; 2] {
        let status = async |browser: &Browser<'_>| browser.clone().get("/api/auth/session").await.status;
        [status(&self.browser).await, status(&self.target_browser).await]
    }

    /// Requests a route, as far as that is possible without changing anything.
    pub async fn visit(&mut self, route: &Route) -> Result<()> {
        match (self.role, route.access) {
            (_, RequiredAccess::Peer) => Ok(()),
            (Role::Operator, _) if !route.path.starts_with("/api/admin/") => Ok(()),
            (Role::OtherSite, _) if route.is_read() => Ok(()),
            (Role::OtherSite, RequiredAccess::Public) => self.send_valid_request(route).await.map(drop),
            (Role::Anonymous, RequiredAccess::Public) if route.is_read() => self.read(route).await.map(drop),
            (_, RequiredAccess::Public) => Ok(()),
            (role, _) if role.may_use(route) => self.expect_admission(route).await,
            _ => self.expect_refusal(route).await,
        }
    }

    async fn expect_refusal(&mut self, route: &Route) -> Result<()> {
        let response = self.send_valid_request(route).await?;
        let is_refused = match self.role {
            Role::OtherSite => response.status == 403,
            Role::RevokedToken => response.status == 429 || is_refusal(&response),
            // Other users add passkeys on their account page.
            _ if route.path == "/ui/setup/passkey" && leads_to(&response, "/ui/account") => true,
            _ => is_refusal(&response),
        };
        ensure!(is_refused, "expected a refusal, got {}", summary(&response));
        Ok(())
    }

    async fn expect_admission(&mut self, route: &Route) -> Result<()> {
        // An administrator's event stream never ends.
        if route.path == "/ui/events" {
            return Ok(());
        }

        if route.is_read() {
            for response in self.read(route).await? {
                let is_served = response.status < 400 || route.path.contains("{unknown}");
                ensure!(is_served && !is_refusal(&response), "expected the content, got {}", summary(&response));
            }
        } else if route.has_target() {
            // The node authorizes the caller before it finds that the object does not exist.
            let response = self.send(route, &self.fill(route.path, "unknown"), None).await?;
            ensure!(!is_refusal(&response), "expected admission, got {}", summary(&response));
        }
        Ok(())
    }

    /// Reads a route. A page is read a second time, with markup in its query.
    async fn read(&mut self, route: &Route) -> Result<Vec<TestResponse>> {
        let mut responses = vec![self.send_valid_request(route).await?];
        if route.path.starts_with("/ui/") && !route.path.contains('?') {
            let query = serde_urlencoded::to_string(ECHOED_PARAMETERS.map(|name| (name, MARKUP))).expect("pairs");
            let url = format!("{}?{query}", self.fill(route.path, TARGET));
            responses.push(self.send_without_effect(route, &url, None).await?);
        }
        Ok(responses)
    }

    /// Sends the request of the table, which would succeed for an authorized caller.
    async fn send_valid_request(&mut self, route: &Route) -> Result<TestResponse> {
        let body = (!route.is_read()).then(|| self.fill_placeholders(route.body, TARGET));
        self.send_without_effect(route, &self.fill(route.path, TARGET), body).await
    }

    /// The URL of a path in the table, for the user, group, app or scope with this name.
    fn fill(&self, path: &str, name: &str) -> String {
        self.fill_placeholders(path, name).replace("{=", "").replace('}', "")
    }

    fn fill_placeholders(&self, template: &str, name: &str) -> String {
        let keys = ["{user}", "{group}", "{app}", "{scope}"];
        keys.iter()
            .fold(template.to_owned(), |text, key| text.replace(key, name))
            .replace("{sid}", &self.target_session_id)
            .replace("{unknown}", "unknown")
            .replace("{mock}", self.fixture.mock.url.trim_start_matches("http://"))
    }

    async fn send_without_effect(&mut self, route: &Route, url: &str, body: Option<String>) -> Result<TestResponse> {
        let fixture = self.fixture;
        let digest = || fixture.node.node.handle.view().cells.root();
        let digest_before = digest();
        let mails_before = fixture.sent_mails();

        let response = self.send(route, url, body).await?;

        ensure!(digest() == digest_before, "the request changes the node's state");
        ensure!(fixture.sent_mails() == mails_before, "the request sends an email");
        Ok(response)
    }

    async fn send(&mut self, route: &Route, url: &str, body: Option<String>) -> Result<TestResponse> {
        let mut request = Request::builder().method(&route.method).uri(url);
        if let Some(body) = &body {
            let media_type = if body.starts_with('{') { "application/json" } else { FORM_CONTENT_TYPE };
            request = request.header("content-type", media_type);
        }
        for (name, value) in self.headers(&route.method, url) {
            request = request.header(name, value);
        }

        // A copy of the browser receives the response, so that no route affects the next one.
        let mut browser = self.browser.clone();
        let response = browser.send(request, body.unwrap_or_default()).await;
        self.requests += 1;

        response_rules::check(route, &response, &self.fixture.mock.url)?;
        ensure!(
            browser.cookies.get(SESSION_COOKIE) == self.browser.cookies.get(SESSION_COOKIE),
            "the response changes the session cookie"
        );
        Ok(response)
    }

    /// The headers that identify the caller, apart from its cookies.
    fn headers(&self, method: &Method, url: &str) -> Vec<(&'static str, String)> {
        if let Some(token) = &self.bearer_token {
            return vec![("authorization", format!("Bearer {token}"))];
        }

        let origin: &[_] = match self.role {
            Role::Anonymous => return Vec::new(),
            Role::Operator => return vec![("authorization", self.fixture.sign_as_operator(method, url))],
            Role::OtherSite => CROSS_ORIGIN_HEADERS[self.requests % CROSS_ORIGIN_HEADERS.len()],
            _ if method == Method::GET => &[],
            _ => &[("origin", ISSUER), ("sec-fetch-site", "same-origin")],
        };
        let accept = (!url.starts_with("/api/")).then_some(&("accept", "text/html"));
        origin.iter().chain(accept).map(|&(name, value)| (name, value.to_owned())).collect()
    }
}

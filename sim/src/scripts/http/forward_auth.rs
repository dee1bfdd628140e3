//! Scripts that use forward auth as a proxy and a browser do. The ledger, the simulator's model of which credentials
//! are valid, tracks the cookie of one permanent app, so every later sign-out, disabled account and policy applies to
//! it. Access changes are tested on a second, temporary app.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, new_client};
use symbolon_core::apps::forward_auth::{Callback, CallbackResult, ForwardAuthCheck, Headers, ProxyVerdict};

use super::browser::SESSION_COOKIE;
use super::*;
use crate::scripts::keys::tamper;
use crate::scripts::ledger::EXPIRY_MARGIN_S;
use crate::scripts::sessions::BrowserSession;

const PORTAL_APP: &str = "portal";
const WILDCARD_ORIGIN: &str = "https://*.portal.example";
const SITE_CODE_TTL_S: u64 = 50;

/// A browser's cookies for one host, behind a proxy that names this app.
#[derive(Clone)]
struct SiteBrowser {
    app: String,
    host: String,
    cookie: String,
}

impl SiteBrowser {
    fn new(app: &str, label: &str) -> SiteBrowser {
        SiteBrowser { app: app.to_owned(), host: format!("{label}.portal.example"), cookie: String::new() }
    }

    /// The same browser after it has stored the first cookie of a response.
    fn with_cookie_from(&self, page: &Page) -> Result<SiteBrowser> {
        let (pair, attributes) = page.header("set-cookie").split_once("; ").with_context(|| page.summary())?;
        let has = |wanted: &str| attributes.split("; ").any(|attribute| attribute == wanted);
        let is_safe = ["Secure", "HttpOnly", "SameSite=Lax", "Path=/"].into_iter().all(has);
        ensure!(is_safe && pair.starts_with("__Host-"), "a protected site's cookie is not host-only and secure");
        Ok(SiteBrowser { cookie: pair.to_owned(), ..self.clone() })
    }

    fn headers(&self, method: &str, more: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
        let own = [
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", self.host.as_str()),
            ("x-forwarded-method", method),
            ("x-forwarded-uri", "/page?a=1"),
            ("cookie", self.cookie.as_str()),
        ];
        own.iter().chain(more).map(|(name, value)| (*name, (*value).to_owned())).collect()
    }

    fn plain_headers(&self) -> Headers {
        self.headers("GET", &[]).into_iter().collect()
    }

    fn check_request(&self, method: &str, more: &[(&'static str, &str)]) -> HttpRequest {
        HttpRequest { headers: self.headers(method, more), ..get(&format!("/forward-auth/{}/check", self.app)) }
    }

    /// The user whom a probe admits.
    fn admitted_user(&self, probe: &Probe) -> Option<String> {
        match probe.evaluate(ForwardAuthCheck { app: self.app.clone(), headers: self.plain_headers() }) {
            ProxyVerdict::Session(user) => Some(user.user),
            _ => None,
        }
    }

    fn can_redeem(&self, probe: &Probe, query: &str) -> bool {
        let response = probe.evaluate(Callback { query: query.to_owned().into(), headers: self.plain_headers() });
        matches!(response, Ok(CallbackResult::Continue { listing: Some(_), .. }))
    }
}

impl HttpNode {
    pub(super) fn next_node(&self, steps: usize) -> HttpNode {
        HttpNode { index: (self.index + steps) % self.gateway.node_count(), ..self.clone() }
    }

    /// Sends a proxy's request. The rules for the issuer's own cookies do not apply to the response.
    async fn send_as_proxy(&self, request: HttpRequest) -> Result<Page> {
        for _ in 0..RETRIES {
            let page = Page::new(&request, self.gateway.send(self.index, request.clone()).await?);
            if page.status != 503 {
                ensure!(page.header("cache-control") == "no-store", "{}, and is cacheable", page.summary());
                return Ok(page);
            }
            self.gateway.sleep(RETRY_MS).await;
        }
        Err(Unavailable(request.path).into())
    }

    /// Every node must give this status to a script with the site's cookie: this one at once, the others once they agree.
    async fn expect_on_all_nodes(&self, site: &SiteBrowser, status: u16, when: &'static str) -> Result<()> {
        for step in 0..self.gateway.node_count() {
            if step == 1 {
                self.await_agreement().await;
            }
            self.next_node(step).send_as_proxy(site.check_request("GET", &[])).await?.expect(status).context(when)?;
        }
        Ok(())
    }

    /// Signs in to a site, with the next node for each step.
    async fn open_site(&self, site: &SiteBrowser, browser: &BrowserSession) -> Result<SiteBrowser> {
        self.await_agreement().await;
        let navigate = || self.send_as_proxy(site.check_request("GET", &[("sec-fetch-mode", "navigate")]));
        let (started, other) = (navigate().await?.expect(303)?, navigate().await?.expect(303)?);
        let (tab, other_tab) = (site.with_cookie_from(&started)?, site.with_cookie_from(&other)?);
        let path = started.header("location").strip_prefix(ISSUER).context("a check does not lead to the issuer")?;
        let cookie = Some(format!("{SESSION_COOKIE}={}", browser.cookie.as_str()));
        let authorized = self.next_node(1).send(HttpRequest { cookie, ..get(path) }).await?.expect(303)?;
        let callback = format!("https://{}/.symbolon/callback?", site.host);
        let query = authorized.header("location").strip_prefix(&callback).context("a code leaves its site")?;

        let probe = self.probe();
        let swapped = query.replace(&redirect_state_param(&started)?, &redirect_state_param(&other)?);
        let is_stolen = site.can_redeem(&probe, query) || other_tab.can_redeem(&probe, query);
        ensure!(!is_stolen && !other_tab.can_redeem(&probe, &swapped), "a site's code works in another browser");
        ensure!(
            !tab.can_redeem(&probe.advanced_by(SITE_CODE_TTL_S + EXPIRY_MARGIN_S), query),
            "a site's code is accepted after it expired"
        );

        let request =
            HttpRequest { headers: tab.headers("GET", &[]), ..get(&format!("/.symbolon/callback?{query}")) };
        let done = self.next_node(2).send_as_proxy(request).await?.expect(303)?;
        let is_back = done.header("location") == format!("https://{}/page?a=1", site.host);
        ensure!(is_back, "{}, and not to the requested page", done.summary());
        site.with_cookie_from(&done)
    }

    /// Presents a valid cookie in the ways that must fail.
    async fn misuse_site_cookie(&self, site: &SiteBrowser) -> Result<()> {
        let sibling = SiteBrowser { host: "other.portal.example".into(), ..site.clone() };
        let (name, value) = site.cookie.split_once('=').context("a cookie has no name")?;
        let forged = SiteBrowser { cookie: format!("{name}={}", tamper(value)), ..site.clone() };
        let spelling = self.choose(&["remote-user", "remote_groups", "remote.email", "remote_name"]);
        let from_sibling = ("origin", "https://other.portal.example");
        let attempts = [
            (sibling.check_request("GET", &[]), 401, "a site's cookie opens another host"),
            (forged.check_request("GET", &[]), 401, "a forged site cookie is accepted"),
            (site.check_request("GET", &[(spelling, "alice")]), 403, "a forged identity header is admitted"),
            (site.check_request("POST", &[from_sibling]), 403, "a cross-origin write is admitted"),
            (
                site.check_request("GET", &[from_sibling, ("sec-websocket-key", "AA")]),
                403,
                "a foreign WebSocket is admitted",
            ),
        ];
        for (request, status, problem) in attempts {
            self.send_as_proxy(request).await?.expect(status).context(problem)?;
        }
        Ok(())
    }

    /// Creates an app under the wildcard, and changes a user's access to it.
    async fn change_site_access(&self, browser: &BrowserSession) -> Result<()> {
        let id = self.unique_name("vault");
        let (site, path) = (SiteBrowser::new(&id, &id), format!("clients/{id}"));
        self.admin_api(Method::POST, "clients", &app_profile(&id, &format!("https://{}", site.host)))
            .await?
            .json()?;
        self.expect_on_all_nodes(&SiteBrowser::new(PORTAL_APP, &id), 403, "a wildcard covers another app's host")
            .await?;
        let site = self.open_site(&site, browser).await?;
        self.expect_on_all_nodes(&site, 200, "after a sign-in").await?;
        let denial = format!("{path}/denied/{}", browser.who);
        let changes = [
            (Method::PATCH, &path, json!({ "for": [] }), 403, "after the access rule excluded the user"),
            (Method::PATCH, &path, json!({ "for": null }), 200, "after the access rule was removed"),
            (Method::PUT, &denial, Value::Null, 403, "after a denial"),
            (Method::DELETE, &denial, Value::Null, 401, "after a denial was lifted"),
            (Method::DELETE, &path, Value::Null, 403, "after the app was deleted"),
        ];
        for (method, path, body, status, when) in changes {
            self.admin_api(method, path, &body).await?.json()?;
            self.expect_on_all_nodes(&site, status, when).await?;
        }
        Ok(())
    }
}

/// The `state` in the redirect that starts a sign-in.
fn redirect_state_param(page: &Page) -> Result<String> {
    let state = page.header("location").split(['?', '&']).find_map(|pair| pair.strip_prefix("state="));
    Ok(state.context("a sign-in for a site has no state")?.to_owned())
}

fn app_profile(id: &str, origin: &str) -> Value {
    json!({ "client_id": id, "client_name": id, "protect": true, "origins": [origin] })
}

impl ScriptRunner {
    /// Creates the permanent app unless it exists.
    async fn prepare_portal(&self) -> Result<()> {
        let mut fields = app_profile(PORTAL_APP, WILDCARD_ORIGIN);
        let given = ClientOptions::take(&mut fields)?;
        if self.probe().evaluate(CreateClientWithOptions(new_client(&fields)?, given)).is_ok() {
            self.http()?
                .admin_api(Method::POST, "clients", &app_profile(PORTAL_APP, WILDCARD_ORIGIN))
                .await?
                .json()?;
        }
        Ok(())
    }

    /// Signs in to the permanent app, and records the cookie in the ledger.
    async fn track_site_cookie(&mut self, browser: &BrowserSession) -> Result<SiteBrowser> {
        let (who, site) = (self.who, self.http()?.open_site(&SiteBrowser::new(PORTAL_APP, "wiki"), browser).await?);
        let tracked = site.clone();
        let credential = Credential::new(format!("{who}'s cookie for a protected site"), move |probe, _| {
            let user = tracked.admitted_user(probe);
            ensure!(user.as_ref().is_none_or(|user| *user == who.to_string()), "the app receives another user");
            Ok(user.is_some())
        });
        let credential = credential.for_user(who).revoked_with([Dependency::Credential(browser.number)]);
        self.track(
            credential.requires(Precondition::MeetsPolicy(who, browser.factors)).expires_at(browser.expires_s()),
        )?;
        Ok(site)
    }

    pub(crate) async fn open_protected_site(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        self.prepare_portal().await?;
        let Some(browser) = self.signed_in_browser().await? else { return Ok(()) };
        let site = self.track_site_cookie(&browser).await?;
        node.expect_on_all_nodes(&site, 200, "after a sign-in").await?;
        node.misuse_site_cookie(&site).await?;
        node.change_site_access(&browser).await?;

        let sign_out = |relation| {
            let headers = site.headers("GET", &[("sec-fetch-site", relation)]);
            node.send_as_proxy(HttpRequest { headers, ..get("/.symbolon/logout") })
        };
        sign_out("same-site").await?.expect(303)?;
        node.expect_on_all_nodes(&site, 200, "after another site linked to the sign-out path").await?;
        sign_out("same-origin").await?.expect(303)?;
        self.ledger.end_session(&browser, "the user signed out on a protected site");
        node.expect_on_all_nodes(&site, 401, "after the user signed out").await?;
        self.expect_logout_tokens(&browser).await?;
        // Later scripts revoke this cookie.
        let Some(browser) = self.signed_in_browser().await? else { return Ok(()) };
        self.track_site_cookie(&browser).await.map(drop)
    }
}

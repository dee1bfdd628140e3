//! Sends the scripts' HTTP requests to the OAuth endpoints, and to the consent and device confirmation pages.

use symbolon_core::admin::{ManageRegistration, RegistrationAction};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{Authorization, Authorize, DecideDeviceRequest, GrantConsent, RevokeConsent, TokenReply};
use zeroize::Zeroizing;

use super::browser::SESSION_COOKIE;
use super::sign_in::{ResponseOf, SIGN_IN};
use super::*;
use crate::scripts::keys::{tamper, unverified_claims};
use crate::scripts::request::Request;

pub(super) const CONSENT: &str = "/ui/consent";
/// Apps must receive their logout tokens within this time after a sign-out.
const LOGOUT_DEADLINE_MS: u64 = 1000;

pub(super) fn with_bearer(request: HttpRequest, token: &str) -> HttpRequest {
    HttpRequest { authorization: Some(format!("Bearer {token}")), ..request }
}

impl HttpNode {
    pub(in crate::scripts) async fn post_as_app(&self, path: &str, request: &Request) -> Result<Page> {
        let probe = self.probe();
        let call = || {
            let mut call = post_encoded(path, request.body(&probe.unique_string()));
            call.authorization = request.authorization.clone();
            call.headers.extend(request.signed_proof(&probe.unique_string()).map(|proof| ("dpop", proof)));
            call
        };
        let page = self.send_with(call).await?;
        let is_unchallenged = page.status == 401 && page.header("www-authenticate").is_empty();
        ensure!(
            request.authorization.is_none() || !is_unchallenged,
            "{}, without a WWW-Authenticate header",
            page.summary()
        );
        Ok(page)
    }

    pub(in crate::scripts) async fn request_tokens(&self, request: &Request) -> Result<TokenReply> {
        let reply = self.post_as_app("/token", request).await?.json()?;
        let token_type = if request.proof.is_some() { "DPoP" } else { "Bearer" };
        ensure!(reply["token_type"] == token_type, "the token type is {}, not {token_type}", reply["token_type"]);
        Ok(TokenReply {
            access_token: string_field(&reply, "access_token")?,
            issued_token_type: None,
            token_type,
            expires_in: reply["expires_in"].as_u64().context("the response has no expires_in")?,
            scope: string_field(&reply, "scope").ok(),
            id_token: string_field(&reply, "id_token").ok(),
            session_state: string_field(&reply, "session_state").ok(),
            refresh_token: string_field(&reply, "refresh_token").ok(),
            refresh_expires_in: reply["refresh_expires_in"].as_u64(),
            authorization_details: reply["authorization_details"].as_array().cloned().unwrap_or_default(),
        })
    }

    pub(in crate::scripts) async fn revoke(&self, request: &Request, is_doubled: bool) -> Result<bool> {
        let first = async { if is_doubled { self.post_as_app("/revoke", request).await.map(drop) } else { Ok(()) } };
        let (first, second) = tokio::join!(first, self.post_as_app("/revoke", request));
        first.and(second).map(|page| page.is_success())
    }

    /// The browser that has this session cookie.
    fn browser_with(&self, cookie: Option<&str>) -> Browser {
        let Some(cookie) = cookie else { return Browser::default() };
        let known =
            self.browsers.borrow().signed_in.values().find(|one| one.cookie(SESSION_COOKIE) == Some(cookie)).cloned();
        known.unwrap_or_else(|| Browser::default().with_cookie(SESSION_COOKIE, cookie))
    }

    /// Opens the authorization endpoint. The response must be of the kind that a probe of the core predicts.
    pub(in crate::scripts) async fn authorize(
        &self,
        query: &str,
        cookie: Option<Zeroizing<String>>,
    ) -> Result<Authorization> {
        let mut browser = self.browser_with(cookie.as_deref().map(String::as_str));
        let predicted = self.probe().evaluate(Authorize::new(query, cookie));
        let page = if self.one_in(5) {
            let page = self.browse(&mut browser, post_encoded("/authorize", query.into())).await?;
            self.follow_redirect(&mut browser, &page).await?
        } else {
            self.browse(&mut browser, get(&format!("/authorize?{query}"))).await?
        };
        match predicted {
            Authorization::Back(_) if page.leads_to("https://") => {
                Ok(Authorization::Back(page.header("location").into()))
            }
            Authorization::Consent(mut asking) if page.leads_to(CONSENT) => {
                asking.request =
                    self.follow_redirect(&mut browser, &page).await?.form(CONSENT)?.get("request").to_owned();
                Ok(Authorization::Consent(asking))
            }
            Authorization::SignIn { .. } if page.leads_to(SIGN_IN) => Ok(predicted),
            Authorization::Broken { .. } if page.status == 400 => Ok(predicted),
            Authorization::Barred(_) if page.status == 403 => Ok(predicted),
            _ => self
                .record_failure(Err(anyhow::anyhow!("{}, which differs from the core's decision", page.summary()))),
        }
    }

    pub(super) async fn grant_consent(
        &self,
        GrantConsent { request, cookie }: &GrantConsent,
    ) -> ResponseOf<GrantConsent> {
        let form = post_form(CONSENT, &[("request", request), ("answer", "allow")]);
        let page = self.browse(&mut self.browser_with(Some(cookie)), form).await?;
        let next = page.next_url().and_then(|address| Some(address.strip_prefix("/authorize?")?.to_owned()));
        Ok(next.filter(|next| next != request))
    }

    pub(super) async fn answer_device(&self, question: &DecideDeviceRequest) -> Result<bool> {
        let (mut browser, action) = (self.browser_for_session(question.session.sid)?, "/ui/device/confirm");
        let page = self.browse(&mut browser, get("/ui/device")).await?;
        let page = self.submit(&mut browser, &page, action, &[("user_code", &question.typed)]).await?;
        if page.status != 200 {
            return Ok(false);
        }
        ensure!(page.form(action)?.get("client") == question.client, "the device page shows the wrong app");
        let answer = if question.allows { "allow" } else { "deny" };
        Ok(self.submit(&mut browser, &page, action, &[("answer", answer)]).await?.status == 200)
    }

    pub(in crate::scripts) async fn register(&self, document: &Value, permit: &str) -> Result<Value> {
        let request = with_json(Method::POST, "/register", document);
        let answer = self.send(request.clone()).await?.json().unwrap_or_default();
        ensure!(answer["registration_access_token"].is_null(), "an app was registered without a token");
        self.send(with_bearer(request, permit)).await?.json()
    }

    pub(in crate::scripts) async fn register_without_token(&self, document: &Value) -> Result<Value> {
        self.send(with_json(Method::POST, "/register", document)).await?.json()
    }

    /// Revokes consent for a client that has no page in the console.
    pub(in crate::scripts) async fn revoke_mcp_client(
        &self,
        RevokeConsent { user, client }: &RevokeConsent,
    ) -> Result<()> {
        let is_done = self.admin_api_accepts(Method::DELETE, &format!("users/{user}/apps/{client}")).await?;
        ensure!(is_done, "an MCP client's access to {user}'s account cannot be revoked");
        Ok(())
    }

    pub(super) async fn manage_registration(&self, question: &ManageRegistration) -> ResponseOf<ManageRegistration> {
        let (method, body) = match &question.wish {
            RegistrationAction::Read => (Method::GET, &Value::Null),
            RegistrationAction::Replace(document) => (Method::PUT, document),
            RegistrationAction::Delete => (Method::DELETE, &Value::Null),
        };
        let request = with_bearer(with_json(method, &format!("/register/{}", question.id), body), &question.token);
        self.compare_and_extract(question, async { Ok(self.send(request).await?.json().ok()) }).await
    }

    /// Calls `/api/login` or `/api/refresh`, and returns the refresh token of the response.
    pub(in crate::scripts) async fn password_api(&self, path: &str, body: Value) -> Result<String> {
        let page = self.send(with_json(Method::POST, path, &body)).await?;
        self.record_failure(
            (page.header("set-cookie").is_empty())
                .then_some(())
                .context("the password API unexpectedly set a cookie"),
        )?;
        string_field(&page.json()?, "refresh")
    }

    /// Whether a node soon sends a logout token whose claims fit.
    pub(in crate::scripts) async fn sends_logout_token(&self, fits: impl Fn(&Value) -> bool) -> bool {
        for _ in 0..LOGOUT_DEADLINE_MS / 20 {
            let mut tokens =
                (0..self.gateway.node_count()).flat_map(|node| self.gateway.external_services(node).logout_tokens());
            if tokens.any(|token| fits(&unverified_claims(&token))) {
                return true;
            }
            self.gateway.sleep(20).await;
        }
        false
    }

    /// Presents a session cookie. The endpoints must accept it exactly if the core does.
    async fn present_session(&self, cookie: &str) -> Result<()> {
        let question = || OpenSession { cookie: cookie.to_owned().into() };
        let (before, path) =
            (self.probe().evaluate(question()).is_ok(), self.choose(&["/api/auth/session", "/ui/account"]));
        let page = self.browse(&mut Browser::default().with_cookie(SESSION_COOKIE, cookie), get(path)).await?;
        let is_settled = before == self.probe().evaluate(question()).is_ok();
        ensure!(
            !is_settled || before == (page.status == 200),
            "{}, which differs from the core's decision",
            page.summary()
        );
        ensure!(page.header("cache-control") == "no-store", "{}, without Cache-Control: no-store", page.summary());
        Ok(())
    }

    /// Presents an access token at the userinfo and introspection endpoints, which must agree with the core.
    async fn present_token(&self, ledger: &Ledger, app: App, token: &str) -> Result<()> {
        let probe = self.probe();
        if probe.introspect(ledger, App::Auditor, token)
            != probe.advanced_by(5).introspect(ledger, App::Auditor, token)
        {
            return Ok(());
        }
        let request = Request { certificate: None, ..Request::for_userinfo(&probe, ledger, app, token) };
        let mut call = with_bearer(post_form("/userinfo", &[]), token);
        if let Some(proof) = request.signed_proof(&probe.unique_string()) {
            ensure!(!self.send(call.clone()).await?.is_success(), "userinfo accepts a DPoP token without a proof");
            (call.authorization, call.headers) = (Some(format!("DPoP {token}")), vec![("dpop", proof)]);
        } else if self.one_in(2) {
            call = if self.one_in(2) {
                with_bearer(get("/userinfo"), token)
            } else {
                post_form("/userinfo", &[("access_token", token)])
            };
        }
        let page = self.send(call).await?;
        ensure!(
            page.json().ok() == probe.userinfo(&request),
            "{}, which differs from the core's decision",
            page.summary()
        );
        ensure!(
            page.is_success() || !page.header("www-authenticate").is_empty(),
            "userinfo did not return an authentication challenge"
        );
        self.send(get(&format!("/userinfo?access_token={token}"))).await?.expect(401)?;
        let by = self.choose(&[App::Auditor, App::Auditor, App::Stranger]);
        let request = Request::from_app(&probe, ledger, by, "/introspect").with("token", token);
        let found = self.post_as_app("/introspect", &request).await?.json()?;
        let expected = probe.introspect(ledger, by, token).unwrap_or_else(|| json!({ "active": false }));
        ensure!(found == expected, "the introspection response over HTTP differs from the core's result");
        self.post_as_app("/introspect", &request.with_secret(by, "a guess")).await?.expect(401).map(drop)
    }
}

impl ScriptRunner {
    /// Presents one session cookie and one access token of the ledger over HTTP. Probes have already checked the
    /// core's answers for all credentials.
    pub(crate) async fn present_over_http(&self) -> Result<()> {
        let (Some(node), Ledger { sessions, grants, .. }) = (self.replica.http(), &self.ledger) else {
            return Ok(());
        };
        if !sessions.is_empty() {
            let cookie = &sessions[node.random_below(sessions.len())].cookie;
            node.present_session(&if node.one_in(8) { tamper(cookie) } else { cookie.to_string() }).await?;
        }
        // The latest tokens are the most likely to be valid.
        if let Some(grant) = grants.iter().rev().nth(node.random_below(2)) {
            node.present_token(&self.ledger, grant.terms.app, &grant.access.1).await?;
        }
        Ok(())
    }
}

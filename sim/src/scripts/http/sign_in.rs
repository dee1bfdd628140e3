//! Signing in and out over HTTP: passwords, second factors, passkeys and password links.

use symbolon_core::admin::EndSession;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::*;
use zeroize::Zeroizing;

use super::browser::{LINK_COOKIE, SESSION_COOKIE, TICKET_COOKIE, TRUSTED_COOKIE};
use super::*;
use crate::scripts::keys::base64url;
use crate::scripts::sessions::{PERSISTENT_SESSION_S, SESSION_TTL_S};

pub(super) const SIGN_IN: &str = "/ui/sign-in";
pub(super) const SECOND_FACTOR_PATH: &str = "/ui/sign-in/second";

pub(super) type ResponseOf<Q> = Result<<Q as Question>::Answer>;

impl Browser {
    fn session_lifetime_s(&self) -> u64 {
        if self.stays { PERSISTENT_SESSION_S } else { SESSION_TTL_S }
    }
}

/// A WebAuthn response as the script of a page sends it.
pub(crate) fn credential_json(PublicKeyCredential { id, response }: &PublicKeyCredential) -> Value {
    json!({ "rawId": base64url(id), "response": {
        "clientDataJSON": base64url(&response.client_data),
        "attestationObject": base64url(&response.attestation_object),
        "authenticatorData": base64url(&response.authenticator_data),
        "signature": base64url(&response.signature),
        "userHandle": base64url(&response.user_handle),
    } })
}

impl HttpNode {
    /// Submits a password on the sign-in page with this query, or through the API if the browser is a script.
    pub(super) async fn enter_password(
        &self,
        browser: &mut Browser,
        query: &str,
        (username, password): (&str, &str),
    ) -> Result<Page> {
        if browser.is_script {
            let body = json!({ "username": username, "password": password });
            return self.browse(browser, with_json(Method::POST, "/api/auth/login", &body)).await;
        }
        let page = self.browse(browser, get(&format!("{SIGN_IN}?{query}"))).await?;
        let stay = if browser.stays { "on" } else { "" };
        let is_selected = !page.form(SIGN_IN)?.get("stay").is_empty();
        ensure!(
            !is_selected || browser.cookie(SESSION_COOKIE).is_some(),
            "\"Stay signed in\" is selected by default"
        );
        self.submit(browser, &page, SIGN_IN, &[("username", username), ("password", password), ("stay", stay)]).await
    }

    /// Signs in a user who has no second factor.
    pub(super) async fn sign_in_as(&self, mut browser: Browser, user: &str, password: &str) -> Result<Browser> {
        self.enter_password(&mut browser, "", (user, password)).await?.expect(200)?;
        self.new_session(&browser)?;
        Ok(browser)
    }

    /// A browser, in which the user may tick "Stay signed in", or a script.
    pub(super) fn random_user_agent(&self) -> Browser {
        let mut browser = if self.one_in(4) { Browser::api_client() } else { Browser::default() };
        browser.stays = !browser.is_script && self.one_in(3);
        browser
    }

    /// The session that a browser just got by signing in. Its lifetime must be the one that the user chose.
    pub(super) fn new_session(&self, browser: &Browser) -> Result<IssuedSession> {
        let logged_in = self.keep_session(browser)?;
        let (left_s, chosen_s) = (logged_in.session.expires.seconds() - self.now_s(), browser.session_lifetime_s());
        let choice = if browser.stays { "with" } else { "without" };
        ensure!(
            left_s.abs_diff(chosen_s) <= 2,
            "a session {choice} \"Stay signed in\" lasts {left_s} s, not {chosen_s} s"
        );
        ensure!(browser.cookie(TICKET_COOKIE).is_none(), "the second-factor ticket was not cleared after sign-in");
        Ok(logged_in)
    }

    /// Stores a browser that must have a valid session, and returns that session.
    pub(super) fn keep_session(&self, browser: &Browser) -> Result<IssuedSession> {
        let session = browser.session(&self.probe()).or_else(|| browser.link_session(&self.probe()));
        let session = session.context("the browser did not receive a valid session cookie")?;
        match (browser.stays, browser.keeps_session_after_closing()) {
            (false, true) if !browser.is_script => {
                bail!("the session cookie outlives the browser without \"Stay signed in\"")
            }
            (true, false) => bail!("the session cookie ends with the browser despite \"Stay signed in\""),
            _ => {}
        }
        let mut browsers = self.browsers.borrow_mut();
        browsers.signed_in.insert(session.sid, browser.clone());
        browsers.latest = browser.clone();
        Ok(IssuedSession { cookie: browser.cookie(SESSION_COOKIE).unwrap_or_default().to_owned().into(), session })
    }

    /// The lifetime that the user chose for a session. A session from the node's driver gets a browser here.
    pub(in crate::scripts) fn adopt_session(&self, cookie: &str, session: &Session) -> u64 {
        let mut browsers = self.browsers.borrow_mut();
        let browser = browsers.signed_in.entry(session.sid);
        browser.or_insert_with(|| Browser::default().with_cookie(SESSION_COOKIE, cookie)).session_lifetime_s()
    }

    pub(super) fn browser_for_session(&self, sid: [u8; 16]) -> Result<Browser> {
        self.browsers
            .borrow()
            .signed_in
            .get(&sid)
            .cloned()
            .context("the operation's session does not belong to any browser")
    }

    /// The ticket of a browser that was sent to the second-factor page, and had the session cookie `former` before.
    fn keep_ticket(&self, browser: Browser, former: Option<&str>) -> Result<Ticket> {
        ensure!(
            browser.cookie(SESSION_COOKIE) == former,
            "a session cookie was set before the second factor was verified"
        );
        let ticket =
            browser.cookie(TICKET_COOKIE).context("the browser did not receive a second-factor ticket")?.to_owned();
        self.browsers.borrow_mut().half_way.insert(ticket.clone(), browser);
        Ok(Ticket(ticket.into()))
    }

    pub(super) async fn log_in(&self, request: &LogIn) -> ResponseOf<LogIn> {
        self.log_in_with(self.random_user_agent(), request).await
    }

    /// Submits a correct password from a browser that has this session cookie.
    pub(in crate::scripts) async fn log_in_again(
        &self,
        request: &LogIn,
        cookie: &str,
        stays: bool,
    ) -> Result<FirstFactorResult> {
        let mut browser = Browser::default().with_cookie(SESSION_COOKIE, cookie);
        browser.stays = stays;
        Ok(Box::pin(self.log_in_with(browser, request)).await??)
    }

    async fn log_in_with(&self, mut browser: Browser, request: &LogIn) -> ResponseOf<LogIn> {
        let credentials = (request.username.as_str(), request.password.as_str());
        let former = browser.cookie(SESSION_COOKIE).map(str::to_owned);
        let send = async {
            let mut page = self.enter_password(&mut browser, "", credentials).await?;
            if page.text.contains("\"second_factor_required\"") {
                browser.is_script = false;
                page = self.enter_password(&mut browser, "", credentials).await?;
            }
            if page.leads_to(SECOND_FACTOR_PATH) {
                return Ok(Some(FirstFactorResult::Half(self.keep_ticket(browser, former.as_deref())?)));
            }
            ensure!(
                page.is_success() || browser.cookie(SESSION_COOKIE) == former.as_deref(),
                "a session cookie was set after a failed sign-in"
            );
            page.is_success().then(|| self.new_session(&browser).map(FirstFactorResult::In)).transpose()
        };
        self.compare_and_extract(request, send).await
    }

    pub(super) async fn submit_second_factor(&self, request: &VerifySecondFactor) -> ResponseOf<VerifySecondFactor> {
        let FactorProof::Code(code) = &request.proof else {
            bail!("a trusted-browser cookie cannot be submitted as a form field")
        };
        let known = self.browsers.borrow_mut().half_way.remove(request.ticket.as_str());
        let mut browser = known.unwrap_or_else(|| Browser::default().with_cookie(TICKET_COOKIE, &request.ticket));
        let send = async {
            let path = if code.len() > 6 { "/ui/sign-in/recovery" } else { SECOND_FACTOR_PATH };
            let page = self.browse(&mut browser, get(&format!("{path}?to=/ui/account"))).await?;
            if page.status != 200 {
                return Ok(None);
            }
            let trust = self.choose(&["on", "", ""]);
            let page =
                self.submit(&mut browser, &page, SECOND_FACTOR_PATH, &[("code", code), ("trust", trust)]).await?;
            if page.status != 200 {
                return Ok(None);
            }
            if browser.cookie(LINK_COOKIE).is_some() {
                ensure!(
                    browser.cookie(TRUSTED_COOKIE).is_none(),
                    "a browser was marked as trusted before the link was consumed"
                );
                self.browse(&mut browser.clone(), get("/api/auth/session")).await?.expect(401)?;
            } else {
                let is_trusted = browser.cookie(TRUSTED_COOKIE).is_some();
                ensure!(is_trusted != trust.is_empty(), "\"Don't ask again\" was ignored");
            }
            self.new_session(&browser).map(Some)
        };
        self.compare_and_extract(request, send).await
    }

    /// Whether the user ticked "Don't ask again" at the latest sign-in.
    pub(in crate::scripts) fn is_browser_trusted(&self) -> bool {
        self.browsers.borrow().latest.cookie(TRUSTED_COOKIE).is_some()
    }

    pub(super) async fn trusted_cookie(&self, _: &TrustBrowser) -> Result<Option<Zeroizing<String>>> {
        Ok(self.browsers.borrow().latest.cookie(TRUSTED_COOKIE).map(|value| value.to_owned().into()))
    }

    pub(super) async fn log_in_with_passkey(&self, request: &LogInWithPasskey) -> ResponseOf<LogInWithPasskey> {
        let mut browser = Browser::default().with_cookie(TICKET_COOKIE, &request.browser);
        browser.stays = self.one_in(3);
        let send = async {
            let begin = with_json(Method::POST, "/ui/sign-in/passkey", &Value::Null);
            self.browse(&mut browser, begin).await?.json()?;
            let credential = credential_json(&request.answer);
            let body =
                json!({ "request": self.random_hostile_url(), "credential": credential, "stay": browser.stays });
            let page =
                self.browse(&mut browser, with_json(Method::POST, "/ui/sign-in/passkey/answer", &body)).await?;
            if !page.is_success() {
                return Ok(None);
            }
            responses::check_destination(&string_field(&page.json()?, "next")?)?;
            self.new_session(&browser).map(Some)
        };
        self.compare_and_extract(request, send).await
    }

    /// Signs out on the page or through the API, or lets the administrator end the session.
    pub(super) async fn end_session(&self, request: &EndSession) -> Result<bool> {
        if request.expires.is_none() {
            return self
                .admin_api_accepts(Method::DELETE, &format!("sessions/{}", session_id_hex(request.sid)))
                .await;
        }
        let mut browser = self.browser_for_session(request.sid)?;
        if browser.is_script {
            let page = self.browse(&mut browser, with_json(Method::POST, "/api/auth/logout", &Value::Null)).await?;
            // A concurrent request may have ended the session first.
            if page.status == 401 {
                return Ok(true);
            }
        } else {
            self.browse(&mut browser, post_form("/ui/sign-out", &[])).await?.expect(200)?;
        }
        ensure!(browser.cookie(SESSION_COOKIE).is_none(), "the session cookie was not cleared on sign-out");
        Ok(true)
    }

    /// Opens a password link, and follows the redirect that removes the link's value from the address.
    pub(super) async fn open_link(&self, browser: &mut Browser, link: &str) -> Result<Page> {
        let page = self.browse(browser, get(&format!("/ui/link/{link}"))).await?;
        ensure!(
            page.next_url().as_deref() == Some("/ui/link"),
            "{}, expected a redirect to /ui/link",
            page.summary()
        );
        self.follow_redirect(browser, &page).await
    }

    pub(super) async fn read_link(&self, request: &ReadLink) -> ResponseOf<ReadLink> {
        let mut browser =
            request.session.as_ref().map_or(Ok(Browser::default()), |own| self.browser_for_session(own.sid))?;
        let mut ticket = None;
        let send = async {
            let page = self.open_link(&mut browser, &request.link).await?;
            ticket = page.leads_to(SECOND_FACTOR_PATH).then(|| self.keep_ticket(browser, None)).transpose()?;
            Ok(page.status < 400)
        };
        Ok(self.compare_with_core(request, send).await?.map(|opened| LinkInfo { ticket, ..opened }))
    }

    pub(super) async fn use_link(&self, request: &SetPasswordByLink) -> Result<bool> {
        let mut browser =
            request.session.as_ref().map_or(Ok(Browser::default()), |own| self.browser_for_session(own.sid))?;
        self.set_password_by_link(&mut browser, &request.link, &request.password).await
    }

    pub(super) async fn set_password_by_link(
        &self,
        browser: &mut Browser,
        link: &str,
        password: &str,
    ) -> Result<bool> {
        let page = self.open_link(browser, link).await?;
        if page.status != 200 {
            return Ok(false);
        }
        let page = self.submit(browser, &page, "/ui/link", &[("new", password)]).await?;
        if !page.leads_to("/ui/account") && !page.leads_to("/ui/my-apps") {
            return Ok(false);
        }
        ensure!(browser.cookie(LINK_COOKIE).is_none(), "the link cookie was not cleared after the link was used");
        self.new_session(browser).map(|_| true)
    }
}

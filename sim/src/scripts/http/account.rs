//! Submits the forms of the account page over HTTP, for scripts: password, second factors, passkeys, sessions and
//! apps.

use symbolon_core::admin::{EndListedSession, EndSessions};
use symbolon_core::login::*;
use symbolon_core::oauth::RevokeConsent;

use super::browser::SESSION_COOKIE;
use super::sign_in::{ResponseOf, credential_json};
use super::*;
use crate::scripts::keys::base64url;

fn recovery_codes(page: &Page) -> PlainRecoveryCodes {
    let listed = page.text_between("<pre id=\"codes\">", "</pre>").unwrap_or_default();
    listed.lines().map(|code| code.to_owned().into()).collect()
}

impl HttpNode {
    /// Sends a request that changes how the user signs in. If it succeeds, the browser must get a new session that
    /// ends when the old one would have. Returns `None` if the request is refused.
    async fn change_account(&self, session: &Session, request: HttpRequest) -> Result<Option<Page>> {
        let mut browser = self.browser_for_session(session.sid)?;
        let before = browser.cookie(SESSION_COOKIE).map(str::to_owned);
        let page = self.browse(&mut browser, request).await?;
        if page.status >= 400 || page.leads_to(sign_in::SIGN_IN) {
            return Ok(None);
        }
        ensure!(
            browser.cookie(SESSION_COOKIE) != before.as_deref(),
            "{}, but sets no new session cookie",
            page.summary()
        );
        let next = self.keep_session(&browser)?.session;
        ensure!(next.expires == session.expires, "an account change altered the session's lifetime");
        Ok(Some(page))
    }

    /// The session that the browser got with its latest account change.
    pub(super) async fn continued_session(&self, _: &ContinueSession) -> ResponseOf<ContinueSession> {
        let browser = self.browsers.borrow().latest.clone();
        self.keep_session(&browser).map(Ok)
    }

    pub(super) async fn change_password(&self, question: &ChangePassword) -> Result<bool> {
        let request = post_form("/ui/account/password", &[("new", &question.password)]);
        Ok(self.change_account(&question.session, request).await?.is_some())
    }

    pub(super) async fn set_up_authenticator(&self, question: &SetUpAuthenticator) -> ResponseOf<SetUpAuthenticator> {
        let send = async {
            let mut browser = self.browser_for_session(question.session.sid)?;
            let page = self.browse(&mut browser, post_form("/ui/account/authenticator", &[])).await?;
            if page.status != 200 {
                return Ok(None);
            }
            Ok(Some(AuthenticatorSetup {
                secret: page.text_between("<code>", "</code>")?.replace(' ', "").into(),
                address: format!("otpauth:{}", page.text_between("otpauth:", "\"")?).into(),
                hidden: page.form("/ui/account/authenticator/confirm")?.get("hidden").to_owned().into(),
            }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn confirm_authenticator(
        &self,
        question: &ConfirmAuthenticator,
    ) -> ResponseOf<ConfirmAuthenticator> {
        let fields = [("hidden", question.hidden.as_str()), ("code", &question.code)];
        let request = post_form("/ui/account/authenticator/confirm", &fields);
        let send = async { Ok(self.change_account(&question.session, request).await?.as_ref().map(recovery_codes)) };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn renew_recovery_codes(&self, question: &NewRecoveryCodes) -> ResponseOf<NewRecoveryCodes> {
        let request = post_form("/ui/account/recovery-codes", &[]);
        let send = async { Ok(self.change_account(&question.session, request).await?.as_ref().map(recovery_codes)) };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn disable_second_factor(&self, question: &DisableSecondFactor) -> Result<bool> {
        Ok(self.change_account(&question.session, post_form("/ui/account/second-step/stop", &[])).await?.is_some())
    }

    pub(super) async fn begin_passkey(
        &self,
        question: &BeginPasskeyRegistration,
    ) -> ResponseOf<BeginPasskeyRegistration> {
        let send = async {
            let request = with_json(Method::POST, "/ui/account/passkeys", &Value::Null);
            Ok(self.browse(&mut self.browser_for_session(question.session.sid)?, request).await?.json().ok())
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn add_passkey(&self, question: &AddPasskey) -> Result<bool> {
        let body = json!({ "name": XSS_PAYLOAD, "credential": credential_json(&question.answer) });
        let request = with_json(Method::POST, "/ui/account/passkeys/answer", &body);
        let mut browser = self.browser_for_session(question.session.sid)?;
        let page = self.browse(&mut browser, request).await?;
        if !page.is_success() {
            return Ok(false);
        }
        self.browse(&mut browser, get(&string_field(&page.json()?, "next")?)).await?.expect(200).map(|_| true)
    }

    pub(super) async fn remove_passkey(&self, question: &RemovePasskey) -> Result<bool> {
        let request = post_form("/ui/account/passkeys/remove", &[("remove", &base64url(&question.credential))]);
        Ok(self.change_account(&question.session, request).await?.is_some())
    }

    /// A browser in which the user is signed in now, in half of the cases in which there is one.
    pub(super) fn pick_user_browser(&self, user: &str) -> Option<Browser> {
        let (probe, browsers) = (self.probe(), self.browsers.borrow());
        let is_own = |browser: &&Browser| browser.session(&probe).is_some_and(|session| session.user == user);
        browsers.signed_in.values().find(is_own).filter(|_| self.one_in(2)).cloned()
    }

    /// The node lists sessions by itself, so this only checks that it has done so.
    pub(super) async fn await_listing(&self, AddToSessionList { session, .. }: &AddToSessionList) -> Result<()> {
        self.await_agreement().await;
        let listed = self.admin_api(Method::GET, &format!("users/{}/sessions", session.user), &Value::Null).await?;
        ensure!(
            listed.text.contains(&session_id_hex(session.sid)),
            "one of {}'s sessions is missing from the session list",
            session.user
        );
        Ok(())
    }

    pub(super) async fn end_listed_session(&self, EndListedSession { user, sid }: &EndListedSession) -> Result<bool> {
        let sid = session_id_hex(*sid);
        if let Some(mut browser) = self.pick_user_browser(user) {
            let request = post_form("/ui/account/sessions/end", &[("end", &sid)]);
            return Ok(self.browse(&mut browser, request).await?.confirms_change());
        }
        match self.one_in(2) {
            true => self.press_button(&format!("/ui/people/{user}/end"), &[("session", &sid)]).await,
            false => self.admin_api_accepts(Method::DELETE, &format!("users/{user}/sessions/{sid}")).await,
        }
    }

    pub(super) async fn end_sessions(&self, EndSessions { user }: &EndSessions) -> Result<bool> {
        if let Some(mut browser) = self.pick_user_browser(user) {
            let page = self.browse(&mut browser, post_form("/ui/account/sign-out", &[])).await?;
            return Ok(page.status == 200 && browser.cookie(SESSION_COOKIE).is_none());
        }
        self.act_on_user(user, "sessions", Method::DELETE, "/sessions").await
    }

    pub(super) async fn revoke_consent(&self, RevokeConsent { user, client }: &RevokeConsent) -> Result<()> {
        let is_done = match (self.pick_user_browser(user), self.random_below(3)) {
            (Some(mut browser), _) => {
                let request = post_form("/ui/account/apps/remove", &[("remove", client)]);
                self.browse(&mut browser, request).await?.confirms_change()
            }
            (None, 0) => self.press_button(&format!("/ui/people/{user}/end"), &[("app", client)]).await?,
            (None, 1) => self.press_button(&format!("/ui/apps/{client}/people"), &[("end", user)]).await?,
            (None, _) => self.admin_api_accepts(Method::DELETE, &format!("users/{user}/apps/{client}")).await?,
        };
        ensure!(is_done, "{client}'s access to {user}'s account cannot be revoked");
        Ok(())
    }
}

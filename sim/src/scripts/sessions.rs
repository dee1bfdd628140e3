//! Scripts for sessions: sign-in, sign-out and back-channel logout.

use std::error::Error;

use symbolon_core::admin::{EndListedSession, EndSession, EndSessions, RevokeEverything};
use symbolon_core::login::{
    AddToSessionList, ContinueSession, FirstFactorResult, IssuedSession, LogIn, OpenSession, Session,
};
use symbolon_core::oauth::{LogoutOutcome, SendLogoutTokens, SignOut};
use symbolon_core::request::{Question, Work};
use zeroize::Zeroizing;

use super::jobs;
use super::keys::{tamper, unverified_claims};
use super::request::Request;
use super::*;

pub(super) const SESSION_TTL_S: u64 = 8 * HOUR_S;
/// The lifetime of a session with "Stay signed in".
pub(super) const PERSISTENT_SESSION_S: u64 = 29 * DAY_S;

/// A signed-in browser, with one cookie of its session.
#[derive(Clone)]
pub(super) struct BrowserSession {
    /// The number of the cookie in the ledger.
    pub number: usize,
    pub who: ScriptUser,
    pub cookie: Zeroizing<String>,
    /// The session in the decrypted cookie. Requests that manage the account take it as an argument.
    pub session: Session,
    pub since_s: u64,
    lifetime_s: u64,
    pub factors: u8,
    /// The ID tokens that apps got with this cookie.
    pub id_tokens: Vec<(App, String)>,
}

impl BrowserSession {
    pub(crate) fn expires_s(&self) -> u64 {
        self.since_s + self.lifetime_s
    }
}

impl Ledger {
    /// All cookies of a browser's session, the first one first.
    pub(super) fn session_cookies(&self, browser: &BrowserSession) -> Vec<&BrowserSession> {
        self.sessions.iter().filter(|other| other.session.sid == browser.session.sid).collect()
    }

    /// The ID tokens that apps got with any cookie of a browser's session.
    pub(super) fn id_tokens_of(&self, browser: &BrowserSession) -> Vec<(App, String)> {
        self.session_cookies(browser).into_iter().flat_map(|cookie| cookie.id_tokens.clone()).collect()
    }

    /// Ends all cookies of a browser's session, and the codes and tokens that depend on them.
    pub(super) fn end_session(&mut self, browser: &BrowserSession, why: &'static str) {
        let numbers: Vec<usize> = self.session_cookies(browser).iter().map(|cookie| cookie.number).collect();
        numbers.into_iter().for_each(|number| self.revoke_dependents(Dependency::Credential(number), why));
    }
}

impl Probe {
    /// The claims of the logout tokens that the node would send for a session.
    fn logout_tokens(&self, browser: &BrowserSession) -> Vec<Value> {
        let mut tokens = Vec::new();
        self.evaluate_with(SendLogoutTokens { sid: browser.session.sid }, &mut |work| {
            if let Work::Tell { text, .. } = &work {
                tokens.push(unverified_claims(text));
            }
            jobs::run_job(work)
        });
        tokens
    }
}

impl ScriptRunner {
    /// Signs in with all factors. Returns `None` if the user is disabled or has no unused code.
    pub async fn sign_in(&mut self) -> Result<Option<BrowserSession>> {
        let (who, probe) = (self.who, self.probe());
        let others = self.ledger.users.get(&who.other()).map(|other| other.password.as_str());
        for wrong in ["", "a guess"].into_iter().chain(others) {
            ensure!(probe.log_in(who, wrong).is_none(), "{who} signed in with an incorrect password");
        }
        if self.account().is_disabled {
            self.note_obstacle("skipped, PERSON is disabled");
            return Ok(None);
        }
        let username = if self.once_in(4) { format!("{who} ").to_uppercase() } else { self.name() };
        let password = self.account().password.clone().into();
        let (logged_in, factors) = match self.request(LogIn { username, password }).await? {
            FirstFactorResult::In(logged_in) => (Some(logged_in), 1),
            FirstFactorResult::Half(ticket) => (self.submit_second_factor(ticket.0).await?, 2),
        };
        logged_in.map(|logged_in| self.track_session(logged_in, factors, self.now_s())).transpose()
    }

    pub(crate) fn track_session(
        &mut self,
        logged_in: IssuedSession,
        factors: u8,
        since_s: u64,
    ) -> Result<BrowserSession> {
        let IssuedSession { cookie, session } = &logged_in;
        let lifetime_s = self.replica.http().map_or(SESSION_TTL_S, |node| node.adopt_session(cookie, session));
        self.track_cookie(logged_in, factors, since_s, lifetime_s)
    }

    pub(crate) fn track_cookie(
        &mut self,
        logged_in: IssuedSession,
        factors: u8,
        since_s: u64,
        lifetime_s: u64,
    ) -> Result<BrowserSession> {
        let (who, IssuedSession { cookie, session }) = (self.who, logged_in);
        ensure!(
            session.user == self.name() && session.sub == self.account().sub,
            "{who} received another user's session"
        );
        ensure!(
            self.probe().evaluate(OpenSession { cookie: tamper(&cookie).into() }).is_err(),
            "a forged cookie is accepted"
        );
        let tracked = cookie.clone();
        let credential = Credential::new(format!("{who}'s session"), move |probe, _| {
            Ok(probe.evaluate(OpenSession { cookie: tracked.clone() }).is_ok())
        });
        let credential = credential.for_user(who).requires(Precondition::MeetsPolicy(who, factors));
        let number = self.track(credential.expires_at(since_s + lifetime_s))?;
        let browser =
            BrowserSession { number, who, cookie, session, since_s, lifetime_s, factors, id_tokens: Vec::new() };
        self.ledger.sessions.push(browser.clone());
        Ok(browser)
    }

    /// The user's latest active session. A browser keeps only the latest cookie of its session.
    pub(crate) fn latest_active_session(&self, who: ScriptUser) -> Option<BrowserSession> {
        let is_latest = |browser: &&BrowserSession| {
            self.ledger.session_cookies(browser).iter().all(|other| other.number <= browser.number)
        };
        let mut open =
            self.ledger.sessions.iter().rev().filter(|browser| browser.who == who && self.is_valid(browser.number));
        open.find(is_latest).cloned()
    }

    /// Returns a signed-in browser, signing the user in first if necessary.
    pub(crate) async fn signed_in_browser(&mut self) -> Result<Option<BrowserSession>> {
        match self.latest_active_session(self.who) {
            Some(browser) => Ok(Some(browser)),
            None => self.sign_in().await,
        }
    }

    /// Changes the user's sign-in methods. The change must require a recent sign-in and revoke all of the user's
    /// sessions.
    pub(crate) async fn change_account<T, E, Q>(&mut self, change: impl Fn() -> Q) -> Result<T>
    where
        Q: Question<Answer = Result<T, E>>,
        E: Error + Send + Sync + 'static,
    {
        let late = self.probe().advanced_by(6 * MINUTE_S);
        ensure!(late.evaluate(change()).is_err(), "{} is still allowed six minutes after sign-in", Q::NAME);
        let answer = self.request(change()).await?;
        let is_first_factor = Q::NAME == <symbolon_core::login::ConfirmAuthenticator as Question>::NAME
            && self.account().authenticator.is_none();
        let end = if is_first_factor { Ledger::revoke_direct_dependents } else { Ledger::revoke_dependents };
        end(&mut self.ledger, Dependency::Sessions(self.who), "the user changed their sign-in methods");
        ensure!(
            self.probe().evaluate(change()).is_err(),
            "{} is still allowed in a session that it should have ended",
            Q::NAME
        );
        Ok(answer)
    }

    /// Continues the session of the browser that changed the account, which gets a new cookie.
    pub(crate) async fn continue_session(&mut self, browser: BrowserSession) -> Result<()> {
        let logged_in = self.request(ContinueSession { session: browser.session }).await?;
        self.track_session(logged_in, browser.factors, browser.since_s).map(drop)
    }

    pub async fn sign_out(&mut self) -> Result<()> {
        let Some(browser) = self.signed_in_browser().await? else { return self.blocked() };
        ensure!(
            self.probe().logout_tokens(&browser).is_empty(),
            "an app received a logout token for an active session"
        );
        let Session { sid, expires, .. } = browser.session;
        if self.once_in(3) {
            self.replica
                .request(AddToSessionList { session: browser.session.clone(), browser: 0, address: None })
                .await?;
            let by_other = EndListedSession { user: self.who.other().to_string(), sid };
            ensure!(self.probe().evaluate(by_other).is_err(), "a user can end another user's session");
            self.request(EndListedSession { user: self.name(), sid }).await?;
        } else {
            let expires = self.once_in(2).then_some(expires);
            // Simulates a double click, after which the user sees only the second response.
            if self.once_in(2) {
                self.replica.spawn_request(EndSession { sid, expires });
            }
            self.request(EndSession { sid, expires }).await?;
        }
        self.ledger.end_session(&browser, "the user signed out");
        self.expect_logout_tokens(&browser).await
    }

    /// Over HTTP the node must send the logout tokens by itself. A bare replica must be ready to send them.
    pub(crate) async fn expect_logout_tokens(&self, browser: &BrowserSession) -> Result<()> {
        for (app, id_token) in &self.ledger.id_tokens_of(browser) {
            let known = unverified_claims(id_token);
            let fits = |token: &Value| ["iss", "aud", "sub", "sid"].iter().all(|name| token[name] == known[name]);
            let is_notified = match self.replica.http() {
                Some(node) => node.sends_logout_token(fits).await,
                None => self.probe().logout_tokens(browser).iter().any(fits),
            };
            ensure!(is_notified, "{app} did not receive a logout token for its ID token's session");
        }
        Ok(())
    }

    /// Tests RP-initiated logout. A session may end without a confirmation page only if the request has an ID token of
    /// that same session.
    pub(crate) async fn sign_out_at_app(&mut self) -> Result<()> {
        self.redeem().await?;
        let Some(browser) = self.latest_active_session(self.who) else { return self.blocked() };
        let id_tokens = self.ledger.id_tokens_of(&browser);
        let Some((app, id_token)) = id_tokens.last() else {
            return self.skip("no app has an ID token for the session");
        };
        let back = "post_logout_redirect_uri";
        let request = Request::default().with("id_token_hint", id_token).with(back, app.url("bye"));
        let probe = self.probe();
        let leave = |request: &Request, browser: Option<&BrowserSession>| {
            probe.evaluate(SignOut { query: request.query(), cookie: browser.map(|browser| browser.cookie.clone()) })
        };
        let answer = leave(&request, Some(&browser));
        ensure!(matches!(answer, LogoutOutcome::AtOnce(Some(_), Some(_))), "{app} cannot sign its user out");
        let invalid = [
            ("without an ID token", request.without("id_token_hint").with("client_id", app)),
            ("with a forged ID token", request.with("id_token_hint", tamper(id_token))),
            ("with an unregistered redirect URI", request.with(back, app.url("bye/more"))),
        ];
        for (defect, request) in invalid {
            let is_asked = matches!(leave(&request, Some(&browser)), LogoutOutcome::Ask(_));
            let is_sent = matches!(leave(&request, None), LogoutOutcome::AtOnce(_, Some(_)));
            ensure!(is_asked && !is_sent, "{app} signed a user out {defect}");
        }
        for other in self.ledger.sessions.iter().filter(|other| other.session.sid != browser.session.sid) {
            let is_ended = matches!(leave(&request, Some(other)), LogoutOutcome::AtOnce(Some(_), _));
            ensure!(!is_ended, "{app} ended a session with another session's ID token");
        }
        self.sign_out().await
    }

    pub async fn end_sessions(&mut self) -> Result<()> {
        let browser = self.latest_active_session(self.who);
        self.request(EndSessions { user: self.name() }).await?;
        self.ledger.revoke_dependents(Dependency::Sessions(self.who), "the user was signed out everywhere");
        let Some(browser) = browser else { return Ok(()) };
        self.expect_logout_tokens(&browser).await
    }

    pub(crate) async fn end_everything(&mut self) -> Result<()> {
        self.request(RevokeEverything).await?;
        self.ledger.revoke_dependents(Dependency::Everything, "all sessions and tokens were revoked");
        Ok(())
    }
}

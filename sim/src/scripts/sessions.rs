//! Errands about sessions: people sign in and out, and their apps are notified of the logout.

use std::error::Error;

use symbolon_core::admin::{EndEverything, EndListedSession, EndSession, EndSessions};
use symbolon_core::ask::{Question, Work};
use symbolon_core::login::{ContinueSession, ListSession, LogIn, LoggedIn, OpenSession, Passed, Session};
use symbolon_core::oauth::{Leaving, NotifyApps, SignOut};
use zeroize::Zeroizing;

use super::keys::{altered, claims_of};
use super::request::Request;
use super::*;
use crate::worlds::simulated;

pub(super) const SESSION_S: u64 = 8 * HOUR_S;
/// The lifetime of a session with "Stay signed in".
pub(super) const STAYING_S: u64 = 29 * DAY_S;

/// A browser in which somebody has signed in, with one cookie of its session.
#[derive(Clone)]
pub(super) struct SignedIn {
    /// The number of the cookie in the ledger.
    pub number: usize,
    pub who: Who,
    pub cookie: Zeroizing<String>,
    /// The session in the decrypted cookie. Requests that manage the account take it as an argument.
    pub session: Session,
    pub since_s: u64,
    lifetime_s: u64,
    pub factors: u8,
    /// The ID tokens that apps got with this cookie.
    pub id_tokens: Vec<(App, String)>,
}

impl SignedIn {
    pub fn expires_s(&self) -> u64 {
        self.since_s + self.lifetime_s
    }
}

impl Ledger {
    /// All cookies of a browser's session, the first one first.
    pub(super) fn cookies_of(&self, browser: &SignedIn) -> Vec<&SignedIn> {
        self.sessions.iter().filter(|other| other.session.sid == browser.session.sid).collect()
    }

    /// The ID tokens that apps got with any cookie of a browser's session.
    pub(super) fn id_tokens_of(&self, browser: &SignedIn) -> Vec<(App, String)> {
        self.cookies_of(browser).into_iter().flat_map(|cookie| cookie.id_tokens.clone()).collect()
    }

    /// Ends all cookies of a browser's session, and the codes and tokens that depend on them.
    pub(super) fn end_session(&mut self, browser: &SignedIn, why: &'static str) {
        let numbers: Vec<usize> = self.cookies_of(browser).iter().map(|cookie| cookie.number).collect();
        numbers.into_iter().for_each(|number| self.end(Tie::Credential(number), why));
    }
}

impl Probe {
    /// The claims of the logout tokens that the node would send for a session.
    fn logout_tokens(&self, browser: &SignedIn) -> Vec<Value> {
        let mut tokens = Vec::new();
        self.ask_with(NotifyApps { sid: browser.session.sid }, &mut |work| {
            if let Work::Tell { text, .. } = &work {
                tokens.push(claims_of(text));
            }
            simulated::work(work)
        });
        tokens
    }
}

impl Caller {
    /// Signs in with all factors. `None` if the person is disabled, or has no unused code at hand.
    pub async fn sign_in(&mut self) -> Result<Option<SignedIn>> {
        let (who, probe) = (self.who, self.probe());
        let others = self.ledger.people.get(&who.other()).map(|other| other.password.as_str());
        for wrong in ["", "a guess"].into_iter().chain(others) {
            ensure!(probe.log_in(who, wrong).is_none(), "{who} signed in with an incorrect password");
        }
        if self.account().is_disabled {
            return Ok(None);
        }
        let username = if self.once_in(4) { format!("{who} ").to_uppercase() } else { self.name() };
        let password = self.account().password.clone().into();
        let (logged_in, factors) = match self.ask(LogIn { username, password }).await? {
            Passed::In(logged_in) => (Some(logged_in), 1),
            Passed::Half(ticket) => (self.show_second_factor(ticket.0).await?, 2),
        };
        logged_in.map(|logged_in| self.hold_session(logged_in, factors, self.now_s())).transpose()
    }

    pub fn hold_session(&mut self, logged_in: LoggedIn, factors: u8, since_s: u64) -> Result<SignedIn> {
        let LoggedIn { cookie, session } = &logged_in;
        let lifetime_s = self.replica.http().map_or(SESSION_S, |node| node.adopt_session(cookie, session));
        self.hold_cookie(logged_in, factors, since_s, lifetime_s)
    }

    pub fn hold_cookie(
        &mut self,
        logged_in: LoggedIn,
        factors: u8,
        since_s: u64,
        lifetime_s: u64,
    ) -> Result<SignedIn> {
        let (who, LoggedIn { cookie, session }) = (self.who, logged_in);
        ensure!(
            session.user == self.name() && session.sub == self.account().sub,
            "{who} received another user's session"
        );
        ensure!(
            self.probe().ask(OpenSession { cookie: altered(&cookie).into() }).is_err(),
            "a forged cookie is accepted"
        );
        let held = cookie.clone();
        let credential = Credential::new(format!("{who}'s session"), move |probe, _| {
            Ok(probe.ask(OpenSession { cookie: held.clone() }).is_ok())
        });
        let credential = credential.of(who).needs(Gate::MeetsPolicy(who, factors));
        let number = self.hold(credential.until(since_s + lifetime_s))?;
        let browser = SignedIn { number, who, cookie, session, since_s, lifetime_s, factors, id_tokens: Vec::new() };
        self.ledger.sessions.push(browser.clone());
        Ok(browser)
    }

    /// The latest open session of this person. A browser keeps only the latest cookie of its session.
    pub fn open_session(&self, who: Who) -> Option<SignedIn> {
        let is_latest =
            |browser: &&SignedIn| self.ledger.cookies_of(browser).iter().all(|other| other.number <= browser.number);
        let mut open =
            self.ledger.sessions.iter().rev().filter(|browser| browser.who == who && self.is_good(browser.number));
        open.find(is_latest).cloned()
    }

    /// A browser in which the person is signed in. If they have no open session, they sign in first.
    pub async fn browser(&mut self) -> Result<Option<SignedIn>> {
        match self.open_session(self.who) {
            Some(browser) => Ok(Some(browser)),
            None => self.sign_in().await,
        }
    }

    /// Changes how the person signs in. The change must require a recent sign-in, and must end all sessions of the
    /// person.
    pub async fn change_account<T, E, Q>(&mut self, change: impl Fn() -> Q) -> Result<T>
    where
        Q: Question<Answer = Result<T, E>>,
        E: Error + Send + Sync + 'static,
    {
        let late = self.probe().later(6 * MINUTE_S);
        ensure!(late.ask(change()).is_err(), "{} is still allowed six minutes after sign-in", Q::NAME);
        let answer = self.ask(change()).await?;
        let is_first_factor = Q::NAME == <symbolon_core::login::NewAuthenticator as Question>::NAME
            && self.account().authenticator.is_none();
        let end = if is_first_factor { Ledger::end_only } else { Ledger::end };
        end(&mut self.ledger, Tie::Sessions(self.who), "the user changed their sign-in methods");
        ensure!(
            self.probe().ask(change()).is_err(),
            "{} is still allowed in a session that it should have ended",
            Q::NAME
        );
        Ok(answer)
    }

    /// Continues the session of the browser that changed the account, which gets a new cookie.
    pub async fn go_on(&mut self, browser: SignedIn) -> Result<()> {
        let logged_in = self.ask(ContinueSession { session: browser.session }).await?;
        self.hold_session(logged_in, browser.factors, browser.since_s).map(drop)
    }

    pub async fn sign_out(&mut self) -> Result<()> {
        let Some(browser) = self.browser().await? else { return Ok(()) };
        ensure!(
            self.probe().logout_tokens(&browser).is_empty(),
            "an app received a logout token for an active session"
        );
        let Session { sid, expires, .. } = browser.session;
        if self.once_in(3) {
            self.replica.pose(ListSession { session: browser.session.clone(), browser: 0, address: None }).await?;
            let by_other = EndListedSession { user: self.who.other().to_string(), sid };
            ensure!(self.probe().ask(by_other).is_err(), "a user can end another user's session");
            self.ask(EndListedSession { user: self.name(), sid }).await?;
        } else {
            let expires = self.once_in(2).then_some(expires);
            // An impatient person clicks twice, and sees the second answer.
            if self.once_in(2) {
                self.replica.pose_beside(EndSession { sid, expires });
            }
            self.ask(EndSession { sid, expires }).await?;
        }
        self.ledger.end_session(&browser, "the user signed out");
        self.expect_logout_tokens(&browser).await
    }

    /// Over HTTP the node must send the logout tokens by itself. A bare replica must be ready to send them.
    pub async fn expect_logout_tokens(&self, browser: &SignedIn) -> Result<()> {
        for (app, id_token) in &self.ledger.id_tokens_of(browser) {
            let known = claims_of(id_token);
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
    pub async fn sign_out_at_app(&mut self) -> Result<()> {
        self.redeem().await?;
        let Some(browser) = self.open_session(self.who) else { return Ok(()) };
        let id_tokens = self.ledger.id_tokens_of(&browser);
        let Some((app, id_token)) = id_tokens.last() else { return Ok(()) };
        let back = "post_logout_redirect_uri";
        let request = Request::default().with("id_token_hint", id_token).with(back, app.address("bye"));
        let probe = self.probe();
        let leave = |request: &Request, browser: Option<&SignedIn>| {
            probe.ask(SignOut { query: request.query(), cookie: browser.map(|browser| browser.cookie.clone()) })
        };
        let answer = leave(&request, Some(&browser));
        ensure!(matches!(answer, Leaving::AtOnce(Some(_), Some(_))), "{app} cannot sign its user out");
        let flawed = [
            ("without an ID token", request.without("id_token_hint").with("client_id", app)),
            ("with a forged ID token", request.with("id_token_hint", altered(id_token))),
            ("with an unregistered redirect URI", request.with(back, app.address("bye/more"))),
        ];
        for (flaw, request) in flawed {
            let is_asked = matches!(leave(&request, Some(&browser)), Leaving::Ask(_));
            let is_sent = matches!(leave(&request, None), Leaving::AtOnce(_, Some(_)));
            ensure!(is_asked && !is_sent, "{app} signed a user out {flaw}");
        }
        for other in self.ledger.sessions.iter().filter(|other| other.session.sid != browser.session.sid) {
            let is_ended = matches!(leave(&request, Some(other)), Leaving::AtOnce(Some(_), _));
            ensure!(!is_ended, "{app} ended a session with another session's ID token");
        }
        self.sign_out().await
    }

    pub async fn end_sessions(&mut self) -> Result<()> {
        let browser = self.open_session(self.who);
        self.ask(EndSessions { user: self.name() }).await?;
        self.ledger.end(Tie::Sessions(self.who), "the user was signed out everywhere");
        let Some(browser) = browser else { return Ok(()) };
        self.expect_logout_tokens(&browser).await
    }

    pub async fn end_everything(&mut self) -> Result<()> {
        self.ask(EndEverything).await?;
        self.ledger.end(Tie::Everything, "all sessions and tokens were revoked");
        Ok(())
    }
}

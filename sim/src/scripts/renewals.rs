//! Scripts in which a user signs in from a browser that already has a session. One sign-out must revoke all of that
//! browser's credentials.

use symbolon_core::admin::EndSession;
use symbolon_core::login::{
    FirstFactorResult, IssueBrowserSession, IssuedSession, LogIn, RenewSession, RenewedSession,
};

use super::ledger::EXPIRY_MARGIN_S;
use super::sessions::{BrowserSession, PERSISTENT_SESSION_S, SESSION_TTL_S};
use super::*;

/// No cookie of a session is valid for longer than this after its first sign-in.
const MAX_AGE_S: u64 = 60 * DAY_S;

impl ScriptRunner {
    /// Signs in again in the user's own browser, or in one in which the other user is signed in.
    pub async fn sign_in_again(&mut self) -> Result<()> {
        let former = match self.latest_active_session(self.who.other()).filter(|_| self.once_in(2)) {
            Some(others) => {
                self.retitle(
                    Task::SignInAgain,
                    format!("PERSON signs in, in a browser where {} is signed in", others.who),
                );
                Some(others)
            }
            None => {
                self.redeem().await?;
                self.latest_active_session(self.who)
            }
        };
        let Some(former) = former else { return self.blocked() };
        self.sign_in_over_session(&former, self.once_in(2)).await?.map_or_else(|| self.blocked(), |_| Ok(()))
    }

    /// The user signs out on a peer, then signs in with "Stay signed in" on this node, which is partitioned from it.
    /// Later scripts verify that the second cookie stays invalid after the first expires.
    pub(crate) async fn sign_out_during_sign_in(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        let Some(former) = self.sign_in().await? else { return self.blocked() };
        self.replica.await_agreement().await;
        self.replica.isolate();
        self.replica.spawn_at_peer(EndSession { sid: former.session.sid, expires: Some(former.session.expires) });
        self.sign_in_over_session(&former, true).await?;
        self.replica.rejoin().await;
        self.ledger.end_session(&former, "the user signed out on the other side of a partition");
        Ok(())
    }

    /// Signs in with all factors in a browser that has this valid cookie. `None` if the user cannot sign in.
    pub(crate) async fn sign_in_over_session(
        &mut self,
        former: &BrowserSession,
        stays: bool,
    ) -> Result<Option<BrowserSession>> {
        if self.account().is_disabled {
            self.note_obstacle("skipped, PERSON is disabled");
            return Ok(None);
        }
        let question = LogIn { username: self.name(), password: self.account().password.clone().into() };
        let passed = match self.replica.http() {
            Some(node) => node.log_in_again(&question, &former.cookie, stays).await?,
            None => self.request(question).await?,
        };
        let (logged_in, factors) = match passed {
            FirstFactorResult::In(logged_in) => (Some(logged_in), 1),
            FirstFactorResult::Half(ticket) => (self.submit_second_factor(ticket.0).await?, 2),
        };
        let Some(mut logged_in) = logged_in else { return Ok(None) };
        if self.replica.http().is_none() {
            logged_in = self.complete_at_replica(logged_in, former, stays).await?;
        }
        let (who, now_s, lifetime_s) =
            (self.who, self.now_s(), if stays { PERSISTENT_SESSION_S } else { SESSION_TTL_S });
        let limit_s = self.ledger.session_cookies(former)[0].since_s + MAX_AGE_S;
        let is_continued = logged_in.session.sid == former.session.sid;
        if former.who != who {
            ensure!(!is_continued, "{who} continued the session of {}", former.who);
        } else if is_continued {
            ensure!(now_s + lifetime_s < limit_s + EXPIRY_MARGIN_S, "a session was extended beyond 60 days");
        } else {
            ensure!(
                now_s + lifetime_s + EXPIRY_MARGIN_S > limit_s,
                "{who} signed in again, but the session was not continued"
            );
        }
        let renewed = self.track_cookie(logged_in, factors, now_s, lifetime_s)?;
        if !is_continued {
            self.ledger.end_session(former, "another sign-in replaced its session");
            self.expect_logout_tokens(former).await?;
        }
        Ok(Some(renewed))
    }

    /// Sends a bare replica the requests that follow the last factor.
    async fn complete_at_replica(
        &self,
        opened: IssuedSession,
        former: &BrowserSession,
        stays: bool,
    ) -> Result<IssuedSession> {
        let session = self.request(IssueBrowserSession { session: opened.session, stays }).await?.session;
        let RenewedSession { logged_in, replaced } =
            self.request(RenewSession { session, former: former.cookie.clone() }).await?;
        if let Some(replaced) = replaced {
            self.request(EndSession { sid: replaced.sid, expires: Some(replaced.expires) }).await?;
        }
        Ok(logged_in)
    }
}

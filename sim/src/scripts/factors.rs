//! Errands about the second factor: authenticator apps, recovery codes and trusted browsers.

use data_encoding::BASE32_NOPAD;
use symbolon_core::admin::ResetFactors;
use symbolon_core::login::{
    Codes, FactorProof, LoggedIn, NewAuthenticator, NewRecoveryCodes, OpenSession, Passed, ReadTicket,
    SetUpAuthenticator, ShowSecondFactor, StopSecondFactor, TrustBrowser, totp,
};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::*;

/// An authenticator app shows each code for this long (RFC 6238).
const STEP_S: u64 = 30;

/// The code that an authenticator app shows at this time. `None` in the rare case that it shows the same digits within
/// five minutes, since then nobody can tell which of the two a node accepted.
fn code_at(secret: &[u8], at_s: u64) -> Option<String> {
    let code = |at_s| totp::code(secret, Wall::from_seconds(at_s));
    let mut others = (1..=10).flat_map(|steps| [at_s - steps * STEP_S, at_s + steps * STEP_S]);
    Some(code(at_s)).filter(|own| others.all(|other_s| code(other_s) != *own))
}

pub(super) fn typed(code: &str) -> FactorProof {
    FactorProof::Code(code.to_owned().into())
}

impl Probe {
    /// Signs in with the person's current password, and returns the ticket with which they go on to the second factor.
    /// `None` if the sign-in fails or needs no second factor.
    pub fn ticket(&self, ledger: &Ledger, who: Who) -> Option<Zeroizing<String>> {
        match self.log_in(who, &ledger.people.get(&who)?.password)? {
            Passed::Half(ticket) => Some(ticket.0),
            Passed::In(_) => None,
        }
    }

    fn second_step(&self, ledger: &Ledger, who: Who, proof: FactorProof) -> Option<LoggedIn> {
        self.ask(ShowSecondFactor { ticket: self.ticket(ledger, who)?, proof }).ok()
    }
}

impl Caller {
    /// Completes a sign-in with an authenticator code or a recovery code. `None` if the person has no unused code.
    pub async fn show_second_factor(&mut self, ticket: Zeroizing<String>) -> Result<Option<LoggedIn>> {
        let (who, probe, held) = (self.who, self.probe(), ticket.clone());
        let secret =
            self.account().authenticator.clone().context("a second factor is required, but the user has none")?;
        ensure!(
            probe.ask(OpenSession { cookie: ticket.clone() }).is_err(),
            "a second-factor ticket is accepted as a session"
        );
        let others = self.ledger.people.get(&who.other()).and_then(|other| other.recovery_codes.first().cloned());
        let untimely = [probe.now_s() - 3 * STEP_S, probe.now_s() + 3 * STEP_S].map(|at_s| code_at(&secret, at_s));
        for wrong in untimely.into_iter().chain([others, Some(String::new())]).flatten() {
            ensure!(
                probe.second_step(&self.ledger, who, typed(&wrong)).is_none(),
                "{who} signed in with an incorrect code"
            );
        }
        let credential = Credential::new(format!("{who}'s second-factor ticket"), move |probe, _| {
            Ok(probe.ask(ReadTicket { ticket: held.clone() }).is_ok())
        });
        self.hold(credential.of(who).until(probe.now_s() + 5 * MINUTE_S))?;
        let unused = match self.next_app_code(&secret) {
            Some(code) => Some((self.hold_app_code(&code)?, code)),
            None => self.next_recovery_code()?,
        };
        let Some((number, code)) = unused else { return Ok(None) };
        let logged_in = self.ask(ShowSecondFactor { ticket, proof: typed(&code) }).await?;
        self.ledger.end(Tie::Credential(number), "it was already used");
        if self.replica.http().map_or_else(|| self.once_in(3), http::HttpNode::is_trusted) {
            self.trust_browser().await?;
        }
        Ok(Some(logged_in))
    }

    fn next_app_code(&mut self, secret: &[u8]) -> Option<String> {
        let now_s = self.now_s();
        let code = code_at(secret, now_s).filter(|_| self.account().codes_used_s <= now_s)?;
        self.account().codes_used_s = now_s + STEP_S;
        Some(code)
    }

    fn hold_app_code(&mut self, code: &str) -> Result<usize> {
        let (who, code, shown_s) = (self.who, code.to_owned(), self.now_s());
        let secret = self.account().authenticator.clone();
        self.hold(Credential::new(format!("{who}'s TOTP code"), move |probe, ledger| {
            // Much later, or with another secret, the same digits may be right again.
            let is_same = ledger.people.get(&who).is_some_and(|account| account.authenticator == secret);
            let is_soon = probe.now_s() < shown_s + 4 * MINUTE_S;
            Ok(is_same && is_soon && probe.second_step(ledger, who, typed(&code)).is_some())
        }))
    }

    /// Takes one of the person's unused recovery codes, and records it in the ledger.
    pub fn next_recovery_code(&mut self) -> Result<Option<(usize, String)>> {
        let Some(code) = self.account().recovery_codes.pop() else { return Ok(None) };
        let (who, held) = (self.who, code.clone());
        let credential = Credential::new(format!("{who}'s recovery code"), move |probe, ledger| {
            Ok(probe.second_step(ledger, who, typed(&held)).is_some())
        });
        let credential = credential.ends_with([Tie::RecoveryCodes(who), Tie::Account(who)]);
        Ok(Some((self.hold(credential.needs(Gate::Enabled(who)))?, code)))
    }

    /// Replaces the person's recovery codes. One of the new codes is never used, so that the ledger can check that it
    /// stays valid.
    fn keep_recovery_codes(&mut self, codes: &Codes) -> Result<()> {
        self.ledger.end(Tie::RecoveryCodes(self.who), "it was replaced or removed");
        self.account().recovery_codes = codes.iter().map(|code| code.to_string()).collect();
        self.next_recovery_code().map(drop)
    }

    async fn trust_browser(&mut self) -> Result<()> {
        let who = self.who;
        let cookie = self
            .replica
            .pose(TrustBrowser { user: self.name() })
            .await?
            .context("the browser was not marked as trusted")?;
        let credential = Credential::new(format!("{who}'s trusted browser"), move |probe, ledger| {
            let enter = |who| probe.second_step(ledger, who, FactorProof::TrustedBrowser(cookie.clone()));
            ensure!(
                enter(who.other()).is_none(),
                "the trusted-browser cookie lets another user skip the second factor"
            );
            let Some(LoggedIn { session, .. }) = enter(who) else { return Ok(false) };
            ensure!(
                probe.ask(StopSecondFactor { session }).is_err(),
                "the trusted-browser cookie is enough to turn off two-factor authentication"
            );
            Ok(true)
        });
        self.hold(credential.of(who).until(self.now_s() + 30 * DAY_S)).map(drop)
    }

    pub async fn add_authenticator(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return Ok(()) };
        let started = self.ask(SetUpAuthenticator { session: browser.session.clone() }).await?;
        let secret = BASE32_NOPAD.decode(started.secret.as_bytes())?;
        let Some(code) = self.next_app_code(&secret) else { return Ok(()) };
        let confirm = |code: &str| NewAuthenticator {
            session: browser.session.clone(),
            hidden: started.hidden.clone(),
            code: code.into(),
        };
        ensure!(self.probe().ask(confirm("")).is_err(), "an authenticator app can be added without a valid code");
        let codes = self.change_account(|| confirm(&code)).await?;
        self.account().authenticator = Some(secret);
        let again = self.probe().second_step(&self.ledger, self.who, typed(&code));
        ensure!(again.is_none(), "the code used to set up an authenticator app was accepted again");
        if !codes.is_empty() {
            self.keep_recovery_codes(&codes)?;
        }
        self.go_on(browser).await
    }

    pub async fn renew_recovery_codes(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await?.filter(|browser| browser.factors == 2) else { return Ok(()) };
        let codes = self.change_account(|| NewRecoveryCodes { session: browser.session.clone() }).await?;
        self.keep_recovery_codes(&codes)
    }

    /// The person turns their second factor off, or an administrator removes all their factors.
    pub async fn drop_factors(&mut self) -> Result<()> {
        if self.once_in(2) {
            let Some(browser) = self.sign_in().await? else { return Ok(()) };
            self.change_account(|| StopSecondFactor { session: browser.session.clone() }).await?;
        } else {
            self.ask(ResetFactors { name: self.name() }).await?;
            self.account().passkey = None;
            for tie in [Tie::Sessions(self.who), Tie::Passkey(self.who)] {
                self.ledger.end(tie, "the user's second factors were reset");
            }
        }
        self.account().authenticator = None;
        self.keep_recovery_codes(&Codes::new())
    }
}

//! A script in which a user changes their email address. The ledger tracks each confirmation link, and all become
//! invalid before the script ends.

use symbolon_core::login::{CancelEmailChange, ConfirmEmailChange, RequestEmailChange};

use super::links::link_secret;
use super::sessions::BrowserSession;
use super::*;

/// A request that awaits confirmation.
struct PendingAddress {
    /// The number of the link in the ledger.
    number: usize,
    link: String,
    address: String,
}

impl ScriptRunner {
    pub(crate) async fn change_own_email(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return self.blocked() };
        let replaced = self.request_address(&browser).await?;
        self.ledger.revoke_dependents(
            Dependency::Credential(replaced.number),
            "the user has since requested another address",
        );
        let cancelled = self.request_address(&browser).await?;
        self.ledger.present_just_revoked(&self.probe())?;
        self.request(CancelEmailChange { session: browser.session.clone() }).await?;
        self.ledger
            .revoke_dependents(Dependency::Credential(cancelled.number), "the user has since canceled the request");
        self.ledger.present_just_revoked(&self.probe())?;

        let PendingAddress { link, address, .. } = self.request_address(&browser).await?;
        self.request(ConfirmEmailChange { link: link.into(), user: self.name() }).await?;
        self.ledger
            .revoke_dependents(Dependency::Address(self.who), "the user has since confirmed a new email address");
        (self.account().email, self.account().is_email_verified) = (address, true);
        self.track_email()?;
        self.ledger.present_just_revoked(&self.probe())?;

        self.request_address(&browser).await?;
        self.set_password().await
    }

    async fn request_address(&mut self, browser: &BrowserSession) -> Result<PendingAddress> {
        let (who, address) = (self.who, format!("{}@example.org", self.probe().unique_string()));
        let request = || RequestEmailChange { session: browser.session.clone(), address: address.clone() };
        let late = self.probe().advanced_by(6 * MINUTE_S);
        ensure!(late.evaluate(request()).is_err(), "an email change is still allowed six minutes after sign-in");
        let link = link_secret(&self.request(request()).await?.link);
        let password = self.account().password.clone();
        ensure!(self.probe().log_in(&address, &password).is_none(), "{who} can sign in with a pending email address");
        let tracked = link.clone();
        let credential = Credential::new(format!("{who}'s email confirmation link"), move |probe, _| {
            Ok(probe.evaluate(ConfirmEmailChange { link: tracked.clone().into(), user: who.to_string() }).is_ok())
        });
        let number = self.track(
            credential.for_user(who).revoked_with([Dependency::Address(who)]).expires_at(self.now_s() + DAY_S),
        )?;
        Ok(PendingAddress { number, link, address })
    }
}

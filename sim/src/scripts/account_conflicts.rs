//! Scripts in which two nodes concurrently change one account's password, email address or factors. The safer value
//! must win, whichever change has the later timestamp.

use symbolon_core::admin::{EditUser, ResetFactors};
use symbolon_core::login::{ForgotPassword, VerifySecondFactor};

use super::accounts::new_password;
use super::ledger::Account;
use super::*;

impl ScriptRunner {
    pub(crate) async fn account_conflict(&mut self) -> Result<()> {
        if !self.replica.has_peer() || self.account().is_disabled {
            return if self.replica.has_peer() { self.blocked() } else { self.skip(SINGLE_NODE) };
        }
        self.replica.await_agreement().await;
        let kind = self.random_below(3);
        let title = match kind {
            0 => "two nodes set PERSON's password concurrently, and an administrator then sets a third",
            1 => "one node changes PERSON's email address while another edits the profile",
            _ => "PERSON's second factors are reset while another node accepts a recovery code",
        };
        self.retitle(Task::AccountConflict, title);
        match kind {
            0 => self.conflicting_passwords().await,
            1 => self.conflicting_addresses().await,
            _ => self.race_reset_with_recovery_code().await,
        }
    }

    /// Neither of two concurrent passwords may work. A third one resolves the conflict.
    async fn conflicting_passwords(&mut self) -> Result<()> {
        let (who, passwords) = (self.who, [self.probe().unique_string(), self.probe().unique_string()]);
        self.replica.spawn_at_peer(new_password(self.name(), &passwords[1]));
        self.request(new_password(self.name(), &passwords[0])).await?;
        self.replica.await_agreement().await;
        let works = passwords.iter().any(|password| self.probe().log_in(who, password).is_some());
        ensure!(!works, "a password for {who} was accepted although another one was set concurrently");
        self.set_password().await
    }

    /// One node corrects the address while another one edits a different field. The former address must not stay verified.
    async fn conflicting_addresses(&mut self) -> Result<()> {
        let (who, Account { email, password, .. }) = (self.who, self.account().clone());
        let edit = |profile| EditUser { name: who.to_string(), profile, password: None };
        let corrected =
            json!({ "email": format!("{}@example.org", self.probe().unique_string()), "email_verified": true });
        let mut edits = [edit(corrected), edit(json!({ "nickname": self.probe().unique_string() }))];
        edits.rotate_left(self.random_below(2) as usize);
        let [here, there] = edits;
        self.replica.spawn_at_peer(there);
        self.request(here).await?;
        self.replica.await_agreement().await;
        let probe = self.probe();
        let is_mailed = probe.evaluate(ForgotPassword { typed: self.name() }).is_some_and(|link| link.email == email);
        ensure!(
            !is_mailed && probe.log_in(&email, &password).is_none(),
            "a concurrent edit restored {who}'s previous email address and marked it as verified"
        );
        self.change_email().await
    }

    /// One node resets the factors while another one accepts a recovery code. The remaining codes must not survive.
    async fn race_reset_with_recovery_code(&mut self) -> Result<()> {
        if self.account().authenticator.is_none() {
            self.add_authenticator().await?;
            self.replica.await_agreement().await;
        }
        let Some(ticket) = self.probe().second_factor_ticket(&self.ledger, self.who) else {
            return self.skip("PERSON cannot sign in with a second factor");
        };
        let Some((_, code)) = self.next_recovery_code()? else {
            return self.skip("PERSON has too few recovery codes");
        };
        self.replica.spawn_at_peer(VerifySecondFactor { ticket, proof: factors::code_proof(&code) });
        self.request(ResetFactors { name: self.name() }).await?;
        self.track_factor_reset().await
    }
}

//! Scripts that add, disable and delete users, and change their passwords and email addresses.

use symbolon_core::admin::{AddUser, DeleteUser, EditUser, Password, SetDisabled};
use symbolon_core::login::{ChangePassword, FirstFactorResult, LogIn};
use symbolon_core::testkit;

use super::ledger::Account;
use super::*;

impl Probe {
    pub fn log_in(&self, name: impl ToString, password: &str) -> Option<FirstFactorResult> {
        self.evaluate(LogIn { username: name.to_string(), password: password.to_owned().into() }).ok()
    }
}

pub(super) fn new_user(name: &str, password: &str, profile: Value) -> AddUser {
    let password = Some(Password::Plain(password.to_owned().into()));
    AddUser { name: name.to_owned(), profile, groups: Default::default(), password }
}

pub(super) fn new_password(name: String, password: &str) -> EditUser {
    EditUser { name, profile: json!({}), password: Some(Password::Plain(password.to_owned().into())) }
}

impl ScriptRunner {
    /// Creates the script's user if necessary. A disabled user is re-enabled half of the time.
    pub(crate) async fn prepare_user(&mut self) -> Result<()> {
        match self.ledger.users.get(&self.who) {
            None => {
                self.add_setup("PERSON is created");
                self.create_user().await
            }
            Some(account) if account.is_disabled && self.once_in(2) => {
                self.add_setup("PERSON is enabled");
                self.account().is_disabled = false;
                self.request(SetDisabled { name: self.name(), disabled: false }).await
            }
            Some(_) => Ok(()),
        }
    }

    async fn create_user(&mut self) -> Result<()> {
        let (who, password) = (self.who, self.probe().unique_string());
        let email = format!("{}@example.org", self.probe().unique_string());
        let profile = json!({ "name": who, "email": email, "email_verified": true, "phone_number": "+15550100" });
        let account = Account {
            number: self.ledger.script_count,
            sub: self.request(new_user(&self.name(), &password, profile)).await?,
            password: password.clone(),
            email,
            is_email_verified: true,
            address_number: 0,
            is_disabled: false,
            groups: Default::default(),
            denied: Default::default(),
            consents: Default::default(),
            authenticator: None,
            codes_used_s: 0,
            recovery_codes: Vec::new(),
            passkey: None,
            needs_enrolment: false,
        };
        self.ledger.users.insert(who, account);
        for name in [self.name(), self.name().to_uppercase(), format!("{who} ")] {
            ensure!(
                self.probe().evaluate(new_user(&name, &password, json!({}))).is_err(),
                "user {name:?} can be created although {who} exists"
            );
        }
        self.track_email()?;
        self.track_password(password)
    }

    /// Records a new password in the ledger, and revokes the previous one and all of the user's sessions and tokens.
    pub(crate) fn track_password(&mut self, password: String) -> Result<()> {
        let who = self.who;
        self.ledger.revoke_dependents(Dependency::Password(who), "it was replaced");
        self.ledger.revoke_dependents(Dependency::Sessions(who), "the password has since been changed");
        self.account().password = password.clone();
        let credential = Credential::new(format!("{who}'s password"), move |probe, ledger| {
            let outcome = probe.log_in(who, &password);
            if let Some((outcome, account)) = outcome.as_ref().zip(ledger.users.get(&who)) {
                let asks = matches!(outcome, FirstFactorResult::Half(_));
                let has = account.authenticator.is_some() || account.needs_enrolment;
                ensure!(asks || !has, "the password started a session without the second factor");
                ensure!(has || !asks, "a second factor is required, but the user has none");
            }
            Ok(outcome.is_some())
        });
        self.track(
            credential
                .revoked_with([Dependency::Password(who), Dependency::Account(who)])
                .requires(Precondition::Enabled(who)),
        )
        .map(drop)
    }

    /// Records the user's email address in the ledger as a login name. If it is unverified, checks instead that
    /// signing in with it fails.
    pub(crate) fn track_email(&mut self) -> Result<()> {
        let (who, Account { email, is_email_verified, password, .. }) = (self.who, self.account().clone());
        if !is_email_verified {
            ensure!(
                self.probe().log_in(email, &password).is_none(),
                "{who} can sign in with an unverified email address"
            );
            return Ok(());
        }
        let credential = Credential::new(format!("{who}'s email address"), move |probe, ledger| {
            Ok(ledger.users.get(&who).is_some_and(|account| probe.log_in(&email, &account.password).is_some()))
        });
        let credential = credential
            .revoked_with([Dependency::Address(who), Dependency::Account(who)])
            .requires(Precondition::Enabled(who));
        self.account().address_number = self.track(credential)?;
        Ok(())
    }

    pub(crate) async fn change_email(&mut self) -> Result<()> {
        let (email, is_verified) = (format!("{}@example.org", self.probe().unique_string()), self.once_in(2));
        let kind = if is_verified { "a verified" } else { "an unverified" };
        self.retitle(Task::ChangeAddress, format!("an administrator gives PERSON {kind} email address"));
        let profile = json!({ "email": email, "email_verified": is_verified });
        self.request(EditUser { name: self.name(), profile, password: None }).await?;
        self.account().email = email;
        self.account().is_email_verified = is_verified;
        self.ledger.revoke_dependents(Dependency::Address(self.who), "it was replaced");
        self.track_email()
    }

    pub async fn set_password(&mut self) -> Result<()> {
        let password = self.probe().unique_string();
        self.request(new_password(self.name(), &password)).await?;
        self.track_password(password)
    }

    pub(crate) async fn change_password(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return self.blocked() };
        let change = |password: &str| ChangePassword {
            session: browser.session.clone(),
            password: password.to_owned().into(),
        };
        ensure!(self.probe().evaluate(change("too short")).is_err(), "a nine-character password was accepted");
        let password = self.probe().unique_string();
        self.change_account(|| change(&password)).await?;
        self.track_password(password)?;
        self.continue_session(browser).await
    }

    pub(crate) async fn disable_user(&mut self) -> Result<()> {
        self.request(SetDisabled { name: self.name(), disabled: true }).await?;
        self.account().is_disabled = true;
        self.ledger.revoke_dependents(Dependency::Sessions(self.who), "the user has since been disabled");
        Ok(())
    }

    pub(crate) async fn delete_user(&mut self) -> Result<()> {
        let protected = DeleteUser { name: testkit::USER.into() };
        ensure!(self.probe().evaluate(protected).is_err(), "a protected user can be deleted");
        self.request(DeleteUser { name: self.name() }).await?;
        self.ledger.users.remove(&self.who);
        for dependency in [Dependency::Account(self.who), Dependency::Sessions(self.who)] {
            self.ledger.revoke_dependents(dependency, "the user was deleted");
        }
        Ok(())
    }
}

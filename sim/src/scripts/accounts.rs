//! Errands about accounts: people are added, disabled and deleted, and get other passwords and addresses.

use symbolon_core::admin::{AddUser, DeleteUser, EditUser, Password, SetDisabled};
use symbolon_core::login::{ChangePassword, LogIn, Passed};
use symbolon_core::testkit;

use super::ledger::Account;
use super::*;

impl Probe {
    pub fn log_in(&self, name: impl ToString, password: &str) -> Option<Passed> {
        self.ask(LogIn { username: name.to_string(), password: password.to_owned().into() }).ok()
    }
}

pub(super) fn new_user(name: &str, password: &str, profile: Value) -> AddUser {
    let password = Some(Password::Plain(password.to_owned().into()));
    AddUser { name: name.to_owned(), profile, groups: Default::default(), password }
}

pub(super) fn new_password(name: String, password: &str) -> EditUser {
    EditUser { name, profile: json!({}), password: Some(Password::Plain(password.to_owned().into())) }
}

impl Caller {
    /// Adds the person of this errand if they do not exist. A disabled person is enabled again in half of the errands.
    pub async fn prepare_person(&mut self) -> Result<()> {
        match self.ledger.people.get(&self.who) {
            None => self.add_person().await,
            Some(account) if account.is_disabled && self.once_in(2) => {
                self.account().is_disabled = false;
                self.ask(SetDisabled { name: self.name(), disabled: false }).await
            }
            Some(_) => Ok(()),
        }
    }

    async fn add_person(&mut self) -> Result<()> {
        let (who, password) = (self.who, self.probe().unique());
        let email = format!("{}@example.org", self.probe().unique());
        let profile = json!({ "name": who, "email": email, "email_verified": true, "phone_number": "+15550100" });
        let account = Account {
            number: self.ledger.errands,
            sub: self.ask(new_user(&self.name(), &password, profile)).await?,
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
        };
        self.ledger.people.insert(who, account);
        for name in [self.name(), self.name().to_uppercase(), format!("{who} ")] {
            ensure!(
                self.probe().ask(new_user(&name, &password, json!({}))).is_err(),
                "user {name:?} can be created although {who} exists"
            );
        }
        self.hold_address()?;
        self.hold_password(password)
    }

    /// Records a new password in the ledger. The former password ends, and so do all sessions and tokens of the person.
    pub fn hold_password(&mut self, password: String) -> Result<()> {
        let who = self.who;
        self.ledger.end(Tie::Password(who), "it was replaced");
        self.ledger.end(Tie::Sessions(who), "the password has since been changed");
        self.account().password = password.clone();
        let credential = Credential::new(format!("{who}'s password"), move |probe, ledger| {
            let passed = probe.log_in(who, &password);
            if let Some((passed, account)) = passed.as_ref().zip(ledger.people.get(&who)) {
                let (asks, has) = (matches!(passed, Passed::Half(_)), account.authenticator.is_some());
                ensure!(asks || !has, "the password started a session without the second factor");
                ensure!(has || !asks, "a second factor is required, but the user has none");
            }
            Ok(passed.is_some())
        });
        self.hold(credential.ends_with([Tie::Password(who), Tie::Account(who)]).needs(Gate::Enabled(who))).map(drop)
    }

    /// Records the person's e-mail address in the ledger as a login name. If the address is not verified, checks
    /// instead that nobody can sign in with it.
    pub fn hold_address(&mut self) -> Result<()> {
        let (who, Account { email, is_email_verified, password, .. }) = (self.who, self.account().clone());
        if !is_email_verified {
            ensure!(
                self.probe().log_in(email, &password).is_none(),
                "{who} can sign in with an unverified email address"
            );
            return Ok(());
        }
        let credential = Credential::new(format!("{who}'s email address"), move |probe, ledger| {
            Ok(ledger.people.get(&who).is_some_and(|account| probe.log_in(&email, &account.password).is_some()))
        });
        let credential = credential.ends_with([Tie::Address(who), Tie::Account(who)]).needs(Gate::Enabled(who));
        self.account().address_number = self.hold(credential)?;
        Ok(())
    }

    pub async fn change_address(&mut self) -> Result<()> {
        let (email, is_verified) = (format!("{}@example.org", self.probe().unique()), self.once_in(2));
        let profile = json!({ "email": email, "email_verified": is_verified });
        self.ask(EditUser { name: self.name(), profile, password: None }).await?;
        self.account().email = email;
        self.account().is_email_verified = is_verified;
        self.ledger.end(Tie::Address(self.who), "it was replaced");
        self.hold_address()
    }

    pub async fn set_password(&mut self) -> Result<()> {
        let password = self.probe().unique();
        self.ask(new_password(self.name(), &password)).await?;
        self.hold_password(password)
    }

    pub async fn change_password(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return Ok(()) };
        let change = |password: &str| ChangePassword {
            session: browser.session.clone(),
            password: password.to_owned().into(),
        };
        ensure!(self.probe().ask(change("too short")).is_err(), "a nine-character password was accepted");
        let password = self.probe().unique();
        self.change_account(|| change(&password)).await?;
        self.hold_password(password)?;
        self.go_on(browser).await
    }

    pub async fn disable(&mut self) -> Result<()> {
        self.ask(SetDisabled { name: self.name(), disabled: true }).await?;
        self.account().is_disabled = true;
        self.ledger.end(Tie::Sessions(self.who), "the user has since been disabled");
        Ok(())
    }

    pub async fn delete_person(&mut self) -> Result<()> {
        let protected = DeleteUser { name: testkit::USER.into() };
        ensure!(self.probe().ask(protected).is_err(), "a protected user can be deleted");
        self.ask(DeleteUser { name: self.name() }).await?;
        self.ledger.people.remove(&self.who);
        for tie in [Tie::Account(self.who), Tie::Sessions(self.who)] {
            self.ledger.end(tie, "the user was deleted");
        }
        Ok(())
    }
}

//! Scripts for links that outlive a dependency: the address to which they were mailed, or their creator's account or
//! role.

use symbolon_core::admin::{EditUser, EndSessions, SetDisabled, SetMembership};
use symbolon_core::login::{Link, LinkPurpose, MakeLink, MakeMailedLink, ReadLink};
use symbolon_core::request::Actor;

use super::accounts::new_user;
use super::links::link_secret;
use super::*;
use crate::client::ADMINS;

/// A link for this user, which also ends with their sessions and after a day.
fn link_credential(label: &str, user: ScriptUser, link: &Link, now_s: u64) -> Credential {
    let value = link_secret(link);
    let credential = Credential::new(format!("{label} for {user}"), move |probe, _| {
        Ok(probe.evaluate(ReadLink { link: value.clone().into(), session: None }).is_ok())
    });
    credential.for_user(user).expires_at(now_s + DAY_S)
}

impl ScriptRunner {
    /// Mails a link to the user. Sometimes their address is corrected or they become an administrator afterwards.
    pub(crate) async fn mail_link(&mut self) -> Result<()> {
        let (user, account) = (self.who, self.account().clone());
        if account.is_disabled || !account.is_email_verified {
            return self.skip("PERSON is disabled or has no verified email address");
        }
        let like = MakeLink { user: self.name(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
        let link = self.probe().evaluate(MakeMailedLink { like, address: account.email.clone() })?;
        let mailed = link_credential("an emailed link", user, &link.context("no link was created")?, self.now_s());
        self.track(mailed.revoked_with([Dependency::Address(user)]).requires(Precondition::NoAdministrator(user)))?;
        match self.random_below(4) {
            0 => {
                self.add_sequel("changes the address");
                self.mistype_address().await
            }
            1 => {
                self.add_sequel("changes and restores the address");
                self.mistype_address().await?;
                self.restore_address(account.email).await
            }
            2 if self.account().groups.insert(ADMINS) => {
                self.add_sequel("adds PERSON to admins");
                self.request(SetMembership { user: self.name(), group: ADMINS.into(), belongs: true }).await?;
                self.verify_ledger().await
            }
            _ => Ok(()),
        }
    }

    /// Changes the address without mentioning its verification.
    async fn mistype_address(&mut self) -> Result<()> {
        let email = format!("{}@example.org", self.probe().unique_string());
        self.request(EditUser { name: self.name(), profile: json!({ "email": email }), password: None }).await?;
        self.ledger.revoke_dependents(Dependency::Address(self.who), "the email address has since been changed");
        self.account().email = email;
        self.account().is_email_verified = false;
        self.track_email()?;
        // The ledger expects an explicit flag in tokens.
        self.request(EditUser { name: self.name(), profile: json!({ "email_verified": false }), password: None })
            .await
    }

    /// Sets the former address again. It signs the user in as before, but the links that were mailed to it stay invalid.
    async fn restore_address(&mut self, email: String) -> Result<()> {
        let profile = json!({ "email": email, "email_verified": true });
        self.request(EditUser { name: self.name(), profile, password: None }).await?;
        self.account().email = email;
        self.account().is_email_verified = true;
        let number = self.account().address_number;
        self.ledger.reinstate(number);
        self.verify_ledger().await
    }

    /// An administrator creates a link for the user, loses their access, and gets it back. The link must stay invalid.
    pub(crate) async fn restore_link_creator(&mut self) -> Result<()> {
        if self.account().is_disabled {
            return self.blocked();
        }
        let name = format!("creator{}", self.ledger.script_count);
        let mut creator = new_user(&name, &self.probe().unique_string(), json!({}));
        creator.groups.insert(ADMINS.into());
        self.request(creator).await?;
        let make = MakeLink { user: self.name(), purpose: LinkPurpose::Reset, maker: Actor::User(name.clone()) };
        let link = self.probe().evaluate(make)?.context("no link was created")?;
        let number = self.track(link_credential("an administrator's link", self.who, &link, self.now_s()))?;
        let why = match self.random_below(3) {
            0 => {
                for disabled in [true, false] {
                    self.request(SetDisabled { name: name.clone(), disabled }).await?;
                }
                "its creator was temporarily disabled"
            }
            1 => {
                for belongs in [false, true] {
                    self.request(SetMembership { user: name.clone(), group: ADMINS.into(), belongs }).await?;
                }
                "its creator temporarily lost their role"
            }
            _ => {
                self.request(EndSessions { user: name }).await?;
                "its creator was signed out everywhere"
            }
        };
        self.ledger.revoke_dependents(Dependency::Credential(number), why);
        Ok(())
    }
}

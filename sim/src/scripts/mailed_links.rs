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
fn credential(what: &str, who: ScriptUser, link: &Link, now_s: u64) -> Credential {
    let value = link_secret(link);
    let credential = Credential::new(format!("{what} for {who}"), move |probe, _| {
        Ok(probe.ask(ReadLink { link: value.clone().into(), session: None }).is_ok())
    });
    credential.for_user(who).until(now_s + DAY_S)
}

impl ScriptRunner {
    /// Mails a link to the user. Sometimes their address is corrected or they become an administrator afterwards.
    pub async fn mail_link(&mut self) -> Result<()> {
        let (who, account) = (self.who, self.account().clone());
        if account.is_disabled || !account.is_email_verified {
            return Ok(());
        }
        let like = MakeLink { user: self.name(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
        let link = self.probe().ask(MakeMailedLink { like, address: account.email.clone() })?;
        let mailed = credential("an emailed link", who, &link.context("no link was created")?, self.now_s());
        self.track(mailed.ends_with([Dependency::Address(who)]).needs(Precondition::NoAdministrator(who)))?;
        match self.below(4) {
            0 => self.mistype_address().await,
            1 => {
                self.mistype_address().await?;
                self.restore_address(account.email).await
            }
            2 if self.account().groups.insert(ADMINS) => {
                self.ask(SetMembership { user: self.name(), group: ADMINS.into(), belongs: true }).await?;
                self.verify_ledger().await
            }
            _ => Ok(()),
        }
    }

    /// Changes the address without mentioning its verification.
    async fn mistype_address(&mut self) -> Result<()> {
        let email = format!("{}@example.org", self.probe().unique());
        self.ask(EditUser { name: self.name(), profile: json!({ "email": email }), password: None }).await?;
        self.ledger.end(Dependency::Address(self.who), "the email address has since been changed");
        self.account().email = email;
        self.account().is_email_verified = false;
        self.track_address()?;
        // The ledger expects an explicit flag in tokens.
        self.ask(EditUser { name: self.name(), profile: json!({ "email_verified": false }), password: None }).await
    }

    /// Sets the former address again. It signs the user in as before, but the links that were mailed to it stay invalid.
    async fn restore_address(&mut self, email: String) -> Result<()> {
        let profile = json!({ "email": email, "email_verified": true });
        self.ask(EditUser { name: self.name(), profile, password: None }).await?;
        self.account().email = email;
        self.account().is_email_verified = true;
        let number = self.account().address_number;
        self.ledger.reinstate(number);
        self.verify_ledger().await
    }

    /// An administrator creates a link for the user, loses their access, and gets it back. The link must stay invalid.
    pub async fn restore_link_creator(&mut self) -> Result<()> {
        if self.account().is_disabled {
            return Ok(());
        }
        let name = format!("creator{}", self.ledger.script_count);
        let mut creator = new_user(&name, &self.probe().unique(), json!({}));
        creator.groups.insert(ADMINS.into());
        self.ask(creator).await?;
        let make = MakeLink { user: self.name(), purpose: LinkPurpose::Reset, maker: Actor::User(name.clone()) };
        let link = self.probe().ask(make)?.context("no link was created")?;
        let number = self.track(credential("an administrator's link", self.who, &link, self.now_s()))?;
        let why = match self.below(3) {
            0 => {
                for disabled in [true, false] {
                    self.ask(SetDisabled { name: name.clone(), disabled }).await?;
                }
                "its creator was temporarily disabled"
            }
            1 => {
                for belongs in [false, true] {
                    self.ask(SetMembership { user: name.clone(), group: ADMINS.into(), belongs }).await?;
                }
                "its creator temporarily lost their role"
            }
            _ => {
                self.ask(EndSessions { user: name }).await?;
                "its creator was signed out everywhere"
            }
        };
        self.ledger.end(Dependency::Credential(number), why);
        Ok(())
    }
}

//! Errands about links by which people set a password.

use symbolon_core::ask::Actor;
use symbolon_core::login::{
    ForgotPassword, Link, LinkPurpose, MakeLink, NewPasskeyByLink, OpenSession, ReadLink, Session, UseLink,
};

use super::*;
use crate::worlds::ADMINS;

pub(super) fn set_by(link: &str, user: impl ToString, session: Option<Session>, password: &str) -> UseLink {
    UseLink { link: link.to_owned().into(), user: user.to_string(), session, password: password.to_owned().into() }
}

pub(super) fn value_of(link: &Link) -> String {
    link.address.rsplit('/').next().unwrap_or_default().to_owned()
}

impl Ledger {
    /// What ends the links that this user creates now: the revocation of their sessions, and the loss of their role.
    pub(super) fn ties_of_creator(&self, creator: Who) -> Vec<Tie> {
        let is_admin = self.people.get(&creator).is_some_and(|account| account.groups.contains(ADMINS));
        vec![Tie::CreatedLinks(creator), Tie::Membership(creator, if is_admin { ADMINS } else { HELPERS })]
    }
}

impl Caller {
    /// The operator or the other person makes a link, or the person says that they forgot their password.
    pub async fn make_link(&mut self) -> Result<()> {
        let (who, probe, account) = (self.who, self.probe(), self.account().clone());
        let make = |purpose, maker| probe.ask(MakeLink { user: who.to_string(), purpose, maker }).ok().flatten();
        ensure!(
            make(LinkPurpose::Invitation, Actor::Operator).is_none(),
            "an invitation link is created for {who}, who already has a password"
        );
        let (link, gate, ties) = match self.below(4) {
            0 => (make(LinkPurpose::Reset, Actor::Operator), Gate::Enabled(who), Vec::new()),
            1 => {
                let mailed = probe.ask(ForgotPassword { typed: self.name() });
                if !account.is_email_verified {
                    ensure!(mailed.is_none(), "a link is emailed to an unverified address");
                    return Ok(());
                }
                ensure!(
                    mailed.iter().all(|mailed| mailed.email == account.email),
                    "a link is emailed to the wrong address"
                );
                (mailed.map(|mailed| mailed.link), Gate::NoAdministrator(who), vec![Tie::Address(who)])
            }
            _ => {
                let link = make(LinkPurpose::Reset, Actor::User(who.other().to_string()));
                (link, Gate::HelpedByOther(who), self.ledger.ties_of_creator(who.other()))
            }
        };
        if let Some(why) = self.ledger.shuts(Gate::Enabled(who)).or(self.ledger.shuts(gate)) {
            ensure!(link.is_none(), "a link is created for {who}, although {why}");
            return Ok(());
        }
        let link = value_of(&link.context("no link was created")?);
        let held = link.clone();
        let credential = Credential::new(format!("{who}'s password link"), move |probe, _| {
            Ok(probe.ask(ReadLink { link: held.clone().into(), session: None }).is_ok())
        });
        let number = self.hold(credential.of(who).ends_with(ties).needs(gate).until(probe.now_s() + DAY_S))?;
        self.ledger.links.push((number, who, link));
        Ok(())
    }

    pub async fn use_link(&mut self) -> Result<()> {
        self.make_link().await?;
        let (who, probe) = (self.who, self.probe());
        let good = self.ledger.links.iter().find(|(number, owner, _)| *owner == who && self.is_good(*number));
        let Some((_, _, link)) = good.cloned() else { return Ok(()) };
        let password = probe.unique();
        ensure!(
            probe.ask(set_by(&link, who.other(), None, &password)).is_err(),
            "a link was accepted for a different user"
        );
        let passkey = NewPasskeyByLink { link: link.clone().into(), user: self.name(), session: None };
        ensure!(probe.ask(passkey).is_err(), "a password reset link can add a passkey");
        let mut session = None;
        if self.account().authenticator.is_some() {
            for shown in [None, self.open_session(who.other()).map(|browser| browser.session)] {
                ensure!(
                    probe.ask(set_by(&link, who, shown, &password)).is_err(),
                    "a link bypasses the second factor"
                );
            }
            let read = self.ask(ReadLink { link: link.clone().into(), session: None }).await?;
            let ticket = read.ticket.context("a link does not require the second factor")?;
            let Some(logged_in) = self.show_second_factor(ticket.0).await? else { return Ok(()) };
            let opens = self.probe().ask(OpenSession { cookie: logged_in.cookie }).is_ok();
            ensure!(!opens, "a session was started with a link and a second factor, but the link was not consumed");
            session = Some(logged_in.session);
        }
        self.ask(set_by(&link, who, session, &password)).await?;
        self.hold_password(password)
    }
}

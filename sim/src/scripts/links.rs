//! Scripted tests that create and use invitation and password reset links.

use symbolon_core::login::{
    ForgotPassword, Link, LinkPurpose, MakeLink, NewPasskeyByLink, OpenSession, ReadLink, Session, SetPasswordByLink,
};
use symbolon_core::request::Actor;

use super::*;
use crate::client::ADMINS;

pub(super) fn use_link_request(
    link: &str,
    user: impl ToString,
    session: Option<Session>,
    password: &str,
) -> SetPasswordByLink {
    SetPasswordByLink {
        link: link.to_owned().into(),
        user: user.to_string(),
        session,
        password: password.to_owned().into(),
    }
}

pub(super) fn link_secret(link: &Link) -> String {
    link.address.rsplit('/').next().unwrap_or_default().to_owned()
}

impl Ledger {
    /// What ends the links that this user creates now: the revocation of their sessions, and the loss of their role.
    pub(super) fn creator_dependencies(&self, creator: ScriptUser) -> Vec<Dependency> {
        let is_admin = self.users.get(&creator).is_some_and(|account| account.groups.contains(ADMINS));
        vec![
            Dependency::CreatedLinks(creator),
            Dependency::Membership(creator, if is_admin { ADMINS } else { HELP_DESK_GROUP }),
        ]
    }
}

impl ScriptRunner {
    /// The operator or the other user creates a link, or the user requests one for a forgotten password.
    pub async fn make_link(&mut self) -> Result<()> {
        let (who, probe, account) = (self.who, self.probe(), self.account().clone());
        let make = |purpose, maker| probe.evaluate(MakeLink { user: who.to_string(), purpose, maker }).ok().flatten();
        ensure!(
            make(LinkPurpose::Invitation, Actor::Operator).is_none(),
            "an invitation link is created for {who}, who already has a password"
        );
        let kind = self.random_below(4);
        let title = match kind {
            0 => "the operator creates a reset link for PERSON".to_owned(),
            1 => "PERSON requests a reset link by email".to_owned(),
            _ => format!("{} creates a reset link for PERSON", who.other()),
        };
        self.retitle(Task::MakeLink, title);
        let (link, condition, dependencies) = match kind {
            0 => (make(LinkPurpose::Reset, Actor::Operator), Precondition::Enabled(who), Vec::new()),
            1 => {
                let mailed = probe.evaluate(ForgotPassword { typed: self.name() });
                if !account.is_email_verified {
                    ensure!(mailed.is_none(), "a link is emailed to an unverified address");
                    return self.rejected("the email address is not verified");
                }
                ensure!(
                    mailed.iter().all(|mailed| mailed.email == account.email),
                    "a link is emailed to the wrong address"
                );
                (mailed.map(|mailed| mailed.link), Precondition::NoAdministrator(who), vec![Dependency::Address(who)])
            }
            _ => {
                let link = make(LinkPurpose::Reset, Actor::User(who.other().to_string()));
                (link, Precondition::HelpedByOther(who), self.ledger.creator_dependencies(who.other()))
            }
        };
        if let Some(why) =
            self.ledger.unmet_reason(Precondition::Enabled(who)).or(self.ledger.unmet_reason(condition))
        {
            ensure!(link.is_none(), "a link is created for {who}, although {why}");
            return self.rejected(why);
        }
        let link = link_secret(&link.context("no link was created")?);
        let tracked = link.clone();
        let credential = Credential::new(format!("{who}'s password link"), move |probe, _| {
            Ok(probe.evaluate(ReadLink { link: tracked.clone().into(), session: None }).is_ok())
        });
        let number = self.track(
            credential.for_user(who).revoked_with(dependencies).requires(condition).expires_at(probe.now_s() + DAY_S),
        )?;
        self.ledger.links.push((number, who, link));
        Ok(())
    }

    pub async fn use_link(&mut self) -> Result<()> {
        self.make_link().await?;
        // An earlier link may still be valid.
        self.clear_outcome();
        let (who, probe) = (self.who, self.probe());
        let valid = self.ledger.links.iter().find(|(number, owner, _)| *owner == who && self.is_valid(*number));
        let Some((_, _, link)) = valid.cloned() else { return self.skip("PERSON has no valid link") };
        let password = probe.unique_string();
        ensure!(
            probe.evaluate(use_link_request(&link, who.other(), None, &password)).is_err(),
            "a link was accepted for a different user"
        );
        let passkey = NewPasskeyByLink { link: link.clone().into(), user: self.name(), session: None };
        ensure!(probe.evaluate(passkey).is_err(), "a password reset link can add a passkey");
        let mut session = None;
        if self.account().authenticator.is_some() {
            for shown in [None, self.latest_active_session(who.other()).map(|browser| browser.session)] {
                ensure!(
                    probe.evaluate(use_link_request(&link, who, shown, &password)).is_err(),
                    "a link bypasses the second factor"
                );
            }
            let read = self.request(ReadLink { link: link.clone().into(), session: None }).await?;
            let ticket = read.ticket.context("a link does not require the second factor")?;
            let Some(logged_in) = self.submit_second_factor(ticket.0).await? else { return self.blocked() };
            let opens = self.probe().evaluate(OpenSession { cookie: logged_in.cookie }).is_ok();
            ensure!(!opens, "a session was started with a link and a second factor, but the link was not consumed");
            session = Some(logged_in.session);
        }
        self.request(use_link_request(&link, who, session, &password)).await?;
        self.track_password(password)
    }
}

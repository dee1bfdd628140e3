//! Errands in which two nodes make conflicting changes in the same instant, so that neither knows of the other. The
//! safer change has to win. The next errand finds out, once the nodes agree again.

use symbolon_core::admin::{EditClient, SetDisabled, SetMembership};
use symbolon_core::ask::Actor;
use symbolon_core::login::{LinkPurpose, MakeLink, ShowSecondFactor};
use symbolon_core::testkit;

use super::accounts::{new_password, new_user};
use super::apps::GROUPS;
use super::ledger::Rule;
use super::links::{set_by, value_of};
use super::*;
use crate::worlds::ADMINS;

impl Caller {
    pub async fn race(&mut self) -> Result<()> {
        let (name, app) = (self.name(), self.app);
        if !self.replica.has_peer() {
            return Ok(());
        }
        self.replica.await_agreement().await;
        match self.below(9) {
            0 => {
                self.disable().await?;
                self.replica.await_agreement().await;
                self.replica.pose_at_peer(SetDisabled { name, disabled: false });
                self.disable().await
            }
            1 => {
                if !self.account().denied.contains(&app) {
                    self.deny().await?;
                    self.replica.await_agreement().await;
                }
                self.replica.pose_at_peer(self.denial(false));
                self.ask(self.denial(true)).await
            }
            2 => {
                self.replica
                    .pose_at_peer(EditClient { id: app.to_string(), profile: json!({ "client_name": name }) });
                self.delete_app().await
            }
            3 => {
                let group = self.one_of(&[GROUPS[0], ADMINS]).into();
                self.replica.pose_at_peer(SetMembership { user: name.clone(), group, belongs: true });
                self.replica.pose_at_peer(new_password(name, &self.probe().unique()));
                self.delete_person().await
            }
            4 | 5 => self.race_rules().await,
            6 => self.race_recovery_codes().await,
            7 => self.race_namesakes().await,
            _ => self.race_invitation().await,
        }
    }

    /// Two nodes set access rules for one app concurrently. Afterwards a person has to satisfy both rules.
    async fn race_rules(&mut self) -> Result<()> {
        self.ask(Rule { groups: Some(Vec::new()), ..Rule::default() }.set_at(self.app)).await?;
        self.replica.await_agreement().await;
        let rules = GROUPS.map(|group| Rule {
            groups: (!self.once_in(3)).then(|| vec![group]),
            wants_second_factor: self.once_in(5),
        });
        self.replica.pose_at_peer(rules[1].set_at(self.app));
        self.ask(rules[0].set_at(self.app)).await?;
        // Nobody waits for the answer of the peer, so a crash could still take its rule away.
        self.replica.await_agreement().await;
        self.ledger.rules.insert(self.app, rules.into());
        Ok(())
    }

    /// Two nodes each accept a different recovery code concurrently. Afterwards both codes must be used up.
    async fn race_recovery_codes(&mut self) -> Result<()> {
        let Some(ticket) = self.probe().ticket(&self.ledger, self.who) else { return Ok(()) };
        let Some((here, there)) = self.next_recovery_code()?.zip(self.next_recovery_code()?) else { return Ok(()) };
        self.replica.pose_at_peer(ShowSecondFactor { ticket: ticket.clone(), proof: factors::typed(&there.1) });
        self.ask(ShowSecondFactor { ticket, proof: factors::typed(&here.1) }).await?;
        self.replica.await_agreement().await;
        for number in [here.0, there.0] {
            self.ledger.end(Tie::Credential(number), "it was used while another node accepted a different code");
        }
        Ok(())
    }

    /// Two nodes add a user with the same login name concurrently. One user must keep the name, with their own password
    /// and their own groups.
    async fn race_namesakes(&mut self) -> Result<()> {
        let name = format!("twin{}", self.ledger.errands);
        let mut administrator = new_user(&name, "there", json!({}));
        administrator.groups.insert(ADMINS.into());
        self.replica.pose_at_peer(administrator);
        let own = self.ask(new_user(&name, "here", json!({}))).await?;
        self.replica.await_agreement().await;
        let probe = self.probe();
        let opens = |password| Some(probe.log_in(&name, password)?.signed_in()?.session.sub == own);
        let administers = probe.may_help(&name, testkit::USER);
        match (opens("here"), opens("there"), administers) {
            (Some(true), None, false) | (None, Some(false), true) => Ok(()),
            _ => {
                bail!("two users named {name} were created concurrently, and one has the other's password or groups")
            }
        }
    }

    /// Two nodes set different passwords by one invitation concurrently. Afterwards neither password may work.
    async fn race_invitation(&mut self) -> Result<()> {
        let name = format!("guest{}", self.ledger.errands);
        let mut invited = new_user(&name, "", json!({}));
        invited.password = None;
        self.ask(invited).await?;
        let link = self
            .ask(MakeLink { user: name.clone(), purpose: LinkPurpose::Invitation, maker: Actor::Operator })
            .await?;
        let link = value_of(&link.context("no link was created")?);
        let passwords = ["the invitee's password", "the attacker's password"];
        let [own, stolen] = passwords.map(|password| set_by(&link, &name, None, password));
        let works = |after_s| self.probe().later(after_s).ask(set_by(&link, &name, None, passwords[0])).is_ok();
        ensure!(
            works(7 * DAY_S - MINUTE_S) && !works(7 * DAY_S + MINUTE_S),
            "an invitation's lifetime is not seven days"
        );
        ensure!(self.probe().log_in(&name, "").is_none(), "a user who has no password yet can sign in");
        self.replica.await_agreement().await;
        self.replica.pose_at_peer(stolen);
        self.ask(own).await?;
        self.replica.await_agreement().await;
        let opens = passwords.iter().any(|password| self.probe().log_in(&name, password).is_some());
        ensure!(!opens, "a password is accepted although its link was used on two nodes concurrently");
        Ok(())
    }
}

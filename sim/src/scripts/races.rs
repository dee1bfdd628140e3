//! Scripts in which two nodes make conflicting changes concurrently. The safer change must win, which the next script
//! verifies after convergence.

use symbolon_core::admin::{EditClient, SetDisabled, SetMembership};
use symbolon_core::login::{LinkPurpose, MakeLink, VerifySecondFactor};
use symbolon_core::request::Actor;
use symbolon_core::testkit;

use super::accounts::{new_password, new_user};
use super::apps::GROUPS;
use super::ledger::ExpectedRule;
use super::links::{link_secret, use_link_request};
use super::*;
use crate::client::ADMINS;

/// The title of each branch of [`ScriptRunner::race`].
fn race_title(kind: u64) -> &'static str {
    match kind {
        0 => "one node disables PERSON while another enables them; PERSON must stay disabled",
        1 => "one node denies PERSON access to APP while another restores it; the denial must win",
        2 => "one node deletes APP while another renames it; the deletion must win",
        3 => "one node deletes PERSON while another edits them; the deletion must win",
        4 | 5 => "two nodes set the access rule of APP concurrently; both rules must apply",
        6 => "PERSON uses two recovery codes on two nodes concurrently",
        7 => "two nodes create a user with the same name concurrently",
        _ => "one invitation link sets two passwords on two nodes; neither may work",
    }
}

impl ScriptRunner {
    pub(crate) async fn race(&mut self) -> Result<()> {
        let (name, app) = (self.name(), self.app);
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        self.replica.await_agreement().await;
        let kind = self.random_below(9);
        self.retitle(Task::Race, race_title(kind));
        match kind {
            0 => {
                self.disable_user().await?;
                self.replica.await_agreement().await;
                self.replica.spawn_at_peer(SetDisabled { name, disabled: false });
                self.disable_user().await
            }
            1 => {
                if !self.account().denied.contains(&app) {
                    self.toggle_denial().await?;
                    self.replica.await_agreement().await;
                }
                self.replica.spawn_at_peer(self.denial_request(false));
                self.request(self.denial_request(true)).await
            }
            2 => {
                self.replica
                    .spawn_at_peer(EditClient { id: app.to_string(), profile: json!({ "client_name": name }) });
                self.delete_app().await
            }
            3 => {
                let group = self.one_of(&[GROUPS[0], ADMINS]).into();
                self.replica.spawn_at_peer(SetMembership { user: name.clone(), group, belongs: true });
                self.replica.spawn_at_peer(new_password(name, &self.probe().unique_string()));
                self.delete_user().await
            }
            4 | 5 => self.race_rules().await,
            6 => self.race_recovery_codes().await,
            7 => self.race_duplicate_names().await,
            _ => self.race_invitation().await,
        }
    }

    /// Two nodes concurrently set access rules for one app. Afterwards a user must satisfy both.
    async fn race_rules(&mut self) -> Result<()> {
        self.request(ExpectedRule { groups: Some(Vec::new()), ..ExpectedRule::default() }.edit_request(self.app))
            .await?;
        self.replica.await_agreement().await;
        let rules = GROUPS.map(|group| ExpectedRule {
            groups: (!self.once_in(3)).then(|| vec![group]),
            wants_second_factor: self.once_in(5),
        });
        self.replica.spawn_at_peer(rules[1].edit_request(self.app));
        self.request(rules[0].edit_request(self.app)).await?;
        // The peer's response is not awaited, so a crash could still lose its rule.
        self.replica.await_agreement().await;
        self.ledger.rules.insert(self.app, rules.into());
        Ok(())
    }

    /// Two nodes each accept a different recovery code concurrently. Afterwards both codes must be used up.
    async fn race_recovery_codes(&mut self) -> Result<()> {
        let Some(ticket) = self.probe().second_factor_ticket(&self.ledger, self.who) else {
            return self.skip("PERSON cannot sign in with a second factor");
        };
        let Some((here, there)) = self.next_recovery_code()?.zip(self.next_recovery_code()?) else {
            return self.skip("PERSON has too few recovery codes");
        };
        self.replica
            .spawn_at_peer(VerifySecondFactor { ticket: ticket.clone(), proof: factors::code_proof(&there.1) });
        self.request(VerifySecondFactor { ticket, proof: factors::code_proof(&here.1) }).await?;
        self.replica.await_agreement().await;
        for number in [here.0, there.0] {
            self.ledger.revoke_dependents(
                Dependency::Credential(number),
                "it was used while another node accepted a different code",
            );
        }
        Ok(())
    }

    /// Two nodes add a user with the same login name concurrently. One user must keep the name, with their own password
    /// and their own groups.
    async fn race_duplicate_names(&mut self) -> Result<()> {
        let name = format!("twin{}", self.ledger.script_count);
        let mut administrator = new_user(&name, "violet harbor there", json!({}));
        administrator.groups.insert(ADMINS.into());
        self.replica.spawn_at_peer(administrator);
        let own = self.request(new_user(&name, "violet harbor here", json!({}))).await?;
        self.replica.await_agreement().await;
        let probe = self.probe();
        let opens = |password| Some(probe.log_in(&name, password)?.signed_in()?.session.sub == own);
        let administers = probe.may_create_link(&name, testkit::USER);
        match (opens("violet harbor here"), opens("violet harbor there"), administers) {
            (Some(true), None, false) | (None, Some(false), true) => Ok(()),
            _ => {
                bail!("two users named {name} were created concurrently, and one has the other's password or groups")
            }
        }
    }

    /// Two nodes set different passwords by one invitation concurrently. Afterwards neither password may work.
    async fn race_invitation(&mut self) -> Result<()> {
        let name = format!("guest{}", self.ledger.script_count);
        let mut invited = new_user(&name, "", json!({}));
        invited.password = None;
        self.request(invited).await?;
        let link = self
            .request(MakeLink { user: name.clone(), purpose: LinkPurpose::Invitation, maker: Actor::Operator })
            .await?;
        let link = link_secret(&link.context("no link was created")?);
        let passwords = ["the invitee's password", "the attacker's password"];
        let [own, stolen] = passwords.map(|password| use_link_request(&link, &name, None, password));
        let works = |after_s| {
            self.probe().advanced_by(after_s).evaluate(use_link_request(&link, &name, None, passwords[0])).is_ok()
        };
        ensure!(
            works(7 * DAY_S - MINUTE_S) && !works(7 * DAY_S + MINUTE_S),
            "an invitation's lifetime is not seven days"
        );
        ensure!(self.probe().log_in(&name, "").is_none(), "a user who has no password yet can sign in");
        self.replica.await_agreement().await;
        self.replica.spawn_at_peer(stolen);
        self.request(own).await?;
        self.replica.await_agreement().await;
        let opens = passwords.iter().any(|password| self.probe().log_in(&name, password).is_some());
        ensure!(!opens, "a password is accepted although its link was used on two nodes concurrently");
        Ok(())
    }
}

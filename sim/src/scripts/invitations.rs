//! Scripts for reusable invitations: use limits, preset groups, revocation and partitions. Each creates its own users
//! and groups, so the ledger's accounts are unaffected.

use std::time::Duration;

use symbolon_core::admin::{
    CreateInvitation, DeleteGroup, DeleteUser, EditGroup, ReadInvitation, RevokeInvitation, SetDisabled,
    SetMembership, UseInvitation,
};
use symbolon_core::request::Actor;
use symbolon_core::state::UserInvitation;
use symbolon_core::testkit::USER;

use super::accounts::new_user;
use super::*;
use crate::client::ADMINS;

const PASSWORD: &str = "violet harbor quartz 41 lantern";

#[derive(Clone)]
struct Invitation {
    id: String,
    secret: String,
}

impl Invitation {
    fn sign_up_request(&self, username: &str) -> UseInvitation {
        UseInvitation {
            secret: self.secret.clone().into(),
            username: username.to_owned(),
            name: String::new(),
            email: String::new(),
            password: PASSWORD.to_owned().into(),
        }
    }

    fn is_open(&self, probe: &Probe) -> bool {
        probe.evaluate(ReadInvitation { secret: self.secret.clone().into() }).is_ok()
    }

    fn revoke_request(&self) -> RevokeInvitation {
        RevokeInvitation { id: self.id.clone() }
    }
}

fn create_request(creator: &str, max_uses: u32, groups: &[&str]) -> CreateInvitation {
    CreateInvitation {
        description: String::new(),
        lifetime: Duration::from_secs(DAY_S),
        max_uses,
        groups: groups.iter().map(|group| (*group).to_owned()).collect(),
        creator: Actor::User(creator.to_owned()),
    }
}

impl ScriptRunner {
    async fn create_invitation(&self, question: CreateInvitation) -> Result<Invitation> {
        let created = self.replica.request(question).await?.context("a valid invitation is rejected")?;
        let secret = created.link.rsplit('/').next().unwrap_or_default().to_owned();
        Ok(Invitation { id: created.id, secret })
    }

    async fn is_accepted(&self, question: UseInvitation) -> Result<bool> {
        Ok(self.replica.request(question).await?.is_ok())
    }

    /// The uses of an invitation and their excess, as administrators see them.
    async fn listed_uses(&self, Invitation { id, .. }: &Invitation) -> Result<(usize, usize)> {
        if let Some(node) = self.replica.http() {
            return node.listed_uses(id).await;
        }
        let view = self.replica.view().context("the node is down")?;
        let uses = view.invitation_uses(id).len();
        Ok((uses, view.get::<UserInvitation>(id).context("an invitation is not listed")?.excess_uses(uses)))
    }

    /// The groups of a user, as administrators see them.
    async fn listed_groups(&self, user: &str) -> Result<Value> {
        match self.replica.http() {
            Some(node) => node.listed_groups(user).await,
            None => Ok(self.replica.view().context("the node is down")?.groups_of(user).collect()),
        }
    }

    pub(crate) async fn use_invitation(&mut self) -> Result<()> {
        for group in [ADMINS, HELP_DESK_GROUP] {
            let answer = self.replica.request(create_request(USER, 1, &[group])).await?;
            ensure!(answer.is_err(), "an invitation can grant the role of the group {group}");
        }
        let [group, first, second, third] =
            ["cohort", "first", "second", "third"].map(|name| format!("{name}{}", self.ledger.script_count));
        self.request(EditGroup { name: group.clone(), fields: json!({}) }).await?;
        let invitation = self.create_invitation(create_request(USER, 2, &[&group])).await?;
        let flawed = [
            ("the name of another user", invitation.sign_up_request(&self.name().to_uppercase())),
            (
                "a short password",
                UseInvitation { password: "short".to_owned().into(), ..invitation.sign_up_request(&first) },
            ),
            (
                "another user's address",
                UseInvitation { email: self.account().email.clone(), ..invitation.sign_up_request(&first) },
            ),
        ];
        for (flaw, question) in flawed {
            ensure!(!self.is_accepted(question).await?, "an invitation creates an account with {flaw}");
        }
        let email = format!("{first}@example.org");
        self.request(UseInvitation { email: email.clone(), ..invitation.sign_up_request(&first) }).await?;
        ensure!(self.probe().log_in(&first, PASSWORD).is_some(), "an invited user cannot sign in");
        ensure!(self.probe().log_in(email, PASSWORD).is_none(), "the address of an invited user counts as verified");
        ensure!(self.listed_groups(&first).await? == json!([group]), "an invited user has the wrong groups");

        self.request(DeleteGroup { name: group.clone() }).await?;
        self.request(EditGroup { name: group.clone(), fields: json!({}) }).await?;
        self.request(invitation.sign_up_request(&second)).await?;
        ensure!(self.listed_groups(&second).await? == json!([]), "an invitation grants a group that was deleted");
        self.request(DeleteGroup { name: group }).await?;
        self.request(DeleteUser { name: first }).await?;
        ensure!(
            !self.is_accepted(invitation.sign_up_request(&third)).await?,
            "an invitation with two uses is used three times"
        );

        let by_operator = CreateInvitation { creator: Actor::Operator, ..create_request(USER, 1, &[]) };
        let unused = self.create_invitation(by_operator).await?;
        let credential = Credential::new("an invitation link".into(), move |probe, _| Ok(unused.is_open(probe)));
        self.track(credential.revoked_with([Dependency::Everything]).expires_at(self.now_s() + DAY_S)).map(drop)
    }

    /// Ends an invitation in each way. Undoing the cause must not revive it.
    pub(crate) async fn end_invitation(&mut self) -> Result<()> {
        let name = format!("host{}", self.ledger.script_count);
        let administrator = || {
            let mut user = new_user(&name, PASSWORD, json!({}));
            user.groups.insert(ADMINS.into());
            user
        };
        self.request(administrator()).await?;
        for cause in
            ["it was revoked", "its creator was demoted", "its creator was disabled", "its creator was deleted"]
        {
            let invitation = self.create_invitation(create_request(&name, 5, &[])).await?;
            ensure!(invitation.is_open(&self.probe()), "a new invitation is rejected");
            for is_undone in [false, true] {
                let (user, name) = (name.clone(), name.clone());
                match (cause.rsplit(' ').next(), is_undone) {
                    (Some("revoked"), _) => self.request(invitation.revoke_request()).await?,
                    (Some("demoted"), belongs) => {
                        self.request(SetMembership { user, group: ADMINS.into(), belongs }).await?
                    }
                    (Some("disabled"), _) => self.request(SetDisabled { name, disabled: !is_undone }).await?,
                    (_, false) => self.request(DeleteUser { name }).await?,
                    (_, true) => drop(self.request(administrator()).await?),
                }
                let is_accepted =
                    self.is_accepted(invitation.sign_up_request(&format!("latecomer{}", self.ledger.script_count)));
                ensure!(!is_accepted.await?, "an invitation is accepted, although {cause}");
            }
        }
        self.request(DeleteUser { name }).await
    }

    /// Each side of a partition may admit the uses that remained when the sides separated. After the merge, every use
    /// counts, none is accepted any more, and the excess is shown. A revocation wins over a concurrent use.
    pub(crate) async fn split_invitation(&mut self) -> Result<()> {
        const LIMIT: usize = 3;
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        let shared = self.create_invitation(create_request(USER, LIMIT as u32, &[])).await?;
        let revoked = self.create_invitation(create_request(USER, 5, &[])).await?;
        let name = |side: &str, number: usize| format!("{side}{}-{number}", self.ledger.script_count);
        self.request(shared.sign_up_request(&name("early", 0))).await?;
        self.replica.await_agreement().await;

        self.replica.isolate();
        (0..LIMIT).for_each(|number| self.replica.spawn_at_peer(shared.sign_up_request(&name("there", number))));
        self.replica.spawn_at_peer(revoked.sign_up_request(&name("racer", 0)));
        for number in 0..LIMIT - 1 {
            self.request(shared.sign_up_request(&name("here", number))).await?;
        }
        let is_exceeded = self.is_accepted(shared.sign_up_request(&name("here", LIMIT))).await?;
        ensure!(!is_exceeded, "an isolated node admits more users than an invitation had uses left");
        self.request(revoked.revoke_request()).await?;
        self.replica.rejoin().await;

        let there =
            (0..LIMIT).filter(|number| self.probe().log_in(name("there", *number), PASSWORD).is_some()).count();
        ensure!(there < LIMIT, "one side of a partition admits more users than an invitation had uses left");
        let (uses, excess) = self.listed_uses(&shared).await?;
        let accounts = LIMIT + there;
        ensure!(uses == accounts, "an invitation created {accounts} accounts, but lists {uses} after the merge");
        ensure!(excess == there, "an invitation exceeded its limit by {there}, but shows an excess of {excess}");
        for (invitation, cause) in [(shared, "its uses were merged"), (revoked, "it was revoked during a partition")]
        {
            let is_accepted = self.is_accepted(invitation.sign_up_request(&name("late", 0))).await?;
            ensure!(!is_accepted, "an invitation is accepted after {cause}");
        }
        Ok(())
    }
}

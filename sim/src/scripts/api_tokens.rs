//! Errands about the life cycle of API tokens. Each creates its own owners, so that no other errand changes them.

use std::time::Duration;

use symbolon_core::admin::{
    AddUser, AuthenticateApiToken, CreateApiToken, DeleteUser, RevokeApiToken, SetDisabled, TransferApiToken,
};
use symbolon_core::ask::{Actor, Refusal};
use symbolon_core::state::{TokenGrant, TokenRole};
use symbolon_core::testkit::USER;

use super::*;
use crate::worlds::ADMINS;

/// An API token that the ledger has recorded.
pub(super) struct HeldToken {
    pub id: String,
    pub token: String,
    number: usize,
}

impl HeldToken {
    pub fn revocation(&self) -> RevokeApiToken {
        RevokeApiToken { id: self.id.clone() }
    }

    fn transfer(&self, owner: &str) -> TransferApiToken {
        TransferApiToken { id: self.id.clone(), owner: owner.to_owned(), by: Actor::User(USER.into()) }
    }
}

fn set_disabled(name: &str, disabled: bool) -> SetDisabled {
    SetDisabled { name: name.to_owned(), disabled }
}

impl Probe {
    fn accepts_api_token(&self, token: &str) -> bool {
        self.ask(AuthenticateApiToken { token: token.to_owned().into() }).is_ok()
    }
}

impl Caller {
    fn token_request(&self, owner: &str, role: TokenRole, grants: &[TokenGrant]) -> CreateApiToken {
        CreateApiToken {
            name: format!("script-{}", self.probe().unique()),
            role,
            grants: grants.iter().copied().collect(),
            lifetime: Duration::from_secs(self.one_of(&[1, 5, 366]) * DAY_S),
            owner: (owner != USER).then(|| owner.to_owned()),
            creator: Actor::User(USER.into()),
        }
    }

    /// Whether the cluster offers API tokens. It does not while a member runs an older version.
    pub fn has_api_tokens(&self) -> bool {
        let answer = self.probe().ask(self.token_request(USER, TokenRole::ReadOnly, &[]));
        !matches!(answer, Err(Refusal::Invalid(invalid)) if invalid.field == "nodes")
    }

    /// Adds an administrator without a password, with a name that no other errand uses.
    pub async fn add_token_owner(&self, prefix: &str) -> Result<String> {
        let name = format!("{prefix}{}", self.ledger.errands);
        let groups = [ADMINS.to_owned()].into();
        self.ask(AddUser { name: name.clone(), profile: json!({}), groups, password: None }).await?;
        Ok(name)
    }

    /// Creates a token, and records it in the ledger.
    pub async fn create_api_token(
        &mut self,
        owner: &str,
        role: TokenRole,
        grants: &[TokenGrant],
    ) -> Result<HeldToken> {
        let request = self.token_request(owner, role, grants);
        let lifetime_s = request.lifetime.as_secs();
        let created = self.ask(request).await?;
        let (id, token) = (created.id, created.token.to_string());
        let altered = format!("{}{}", &token[..token.len() - 1], if token.ends_with('A') { 'Q' } else { 'A' });
        ensure!(!self.probe().accepts_api_token(&altered), "an API token is accepted with a wrong secret");
        let held = token.clone();
        let credential =
            Credential::new(format!("{owner}'s API token"), move |probe, _| Ok(probe.accepts_api_token(&held)));
        let number = self.hold(credential.ends_with([Tie::Everything]).until(self.now_s() + lifetime_s))?;
        Ok(HeldToken { id, token, number })
    }

    /// A token with any role, which all nodes have received.
    async fn replicated_token(&mut self, owner: &str) -> Result<HeldToken> {
        let held = self.create_api_token(owner, self.one_of(&TokenRole::ALL), &[]).await?;
        self.replica.await_agreement().await;
        Ok(held)
    }

    /// Records that a token has ended, and checks that this node refuses it.
    pub fn expect_token_ended(&mut self, held: &HeldToken, why: &'static str) -> Result<()> {
        self.ledger.end(Tie::Credential(held.number), why);
        self.ledger.present_just_ended(&self.probe())
    }

    /// A revocation is final, even if the other side of a partition transfers the token afterwards.
    pub async fn revoke_api_token(&mut self) -> Result<()> {
        if !self.has_api_tokens() {
            return Ok(());
        }
        let heir = self.add_token_owner("heir").await?;
        if self.replica.has_peer() {
            let held = self.replicated_token(USER).await?;
            self.replica.isolate();
            self.replica.pose_at_peer(held.revocation());
            self.ask(held.transfer(&heir)).await?;
            self.replica.rejoin().await;
            self.expect_token_ended(&held, "it was revoked while another node transferred it")?;
        }
        let held = self.replicated_token(USER).await?;
        self.ask(held.revocation()).await?;
        ensure!(self.probe().ask(held.transfer(&heir)).is_err(), "a revoked API token can be transferred");
        self.expect_token_ended(&held, "it was revoked")
    }

    /// Disabling or deleting a user ends their tokens permanently, except those that were transferred first.
    pub async fn remove_token_owner(&mut self) -> Result<()> {
        if !self.has_api_tokens() {
            return Ok(());
        }
        let (owner, heir) = (self.add_token_owner("owner").await?, self.add_token_owner("heir").await?);
        let (lost, kept) = (self.replicated_token(&owner).await?, self.replicated_token(&owner).await?);
        self.ask(kept.transfer(&heir)).await?;
        self.ask(set_disabled(&owner, true)).await?;
        self.ask(set_disabled(&owner, false)).await?;
        self.expect_token_ended(&lost, "its owner has since been disabled")?;
        if self.replica.has_peer() {
            self.disable_across_partition(&owner, &heir).await?;
        }
        let lost = self.replicated_token(&owner).await?;
        self.ask(DeleteUser { name: owner }).await?;
        self.add_token_owner("owner").await?;
        self.expect_token_ended(&lost, "its owner was deleted")?;
        self.look().await
    }

    /// A peer disables and enables the owner, while this node creates and transfers the owner's tokens.
    async fn disable_across_partition(&mut self, owner: &str, heir: &str) -> Result<()> {
        let known = self.replicated_token(owner).await?;
        self.replica.isolate();
        self.replica.pose_at_peer(set_disabled(owner, true));
        self.ask(known.transfer(heir)).await?;
        let new = self.create_api_token(owner, TokenRole::Admin, &[]).await?;
        let new_and_transferred = self.create_api_token(owner, TokenRole::Admin, &[]).await?;
        self.replica.pose_at_peer(set_disabled(owner, false));
        self.ask(new_and_transferred.transfer(heir)).await?;
        self.replica.rejoin().await;
        // A slow peer may have decided the second request before the first one was durable.
        self.ask(set_disabled(owner, false)).await?;
        [known, new, new_and_transferred]
            .iter()
            .try_for_each(|held| self.expect_token_ended(held, "another node concurrently disabled its owner"))
    }
}

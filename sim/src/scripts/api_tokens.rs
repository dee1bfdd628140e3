//! Scripts for the lifecycle of API tokens. Each creates its own owners, so that no other script changes them.

use std::time::Duration;

use symbolon_core::admin::{
    AddUser, AuthenticateApiToken, CreateApiToken, DeleteUser, RevokeApiToken, SetDisabled, TransferApiToken,
};
use symbolon_core::request::Actor;
use symbolon_core::state::{TokenGrant, TokenRole};
use symbolon_core::testkit::USER;

use super::*;
use crate::client::ADMINS;

/// An API token that the ledger has recorded.
pub(super) struct TrackedToken {
    pub id: String,
    pub token: String,
    ledger_index: usize,
}

impl TrackedToken {
    pub(crate) fn revoke_request(&self) -> RevokeApiToken {
        RevokeApiToken { id: self.id.clone() }
    }

    fn transfer_request(&self, owner: &str) -> TransferApiToken {
        TransferApiToken { id: self.id.clone(), owner: owner.to_owned(), by: Actor::User(USER.into()) }
    }
}

fn set_disabled(name: &str, disabled: bool) -> SetDisabled {
    SetDisabled { name: name.to_owned(), disabled }
}

impl Probe {
    fn accepts_api_token(&self, token: &str) -> bool {
        self.evaluate(AuthenticateApiToken { token: token.to_owned().into() }).is_ok()
    }
}

impl ScriptRunner {
    fn token_request(&self, owner: &str, role: TokenRole, grants: &[TokenGrant]) -> CreateApiToken {
        CreateApiToken {
            name: format!("script-{}", self.probe().unique_string()),
            role,
            grants: grants.iter().copied().collect(),
            lifetime: Duration::from_secs(self.one_of(&[1, 5, 366]) * DAY_S),
            owner: (owner != USER).then(|| owner.to_owned()),
            creator: Actor::User(USER.into()),
        }
    }

    /// Adds an administrator without a password, under a name that no other script uses.
    pub(crate) async fn add_token_owner(&self, prefix: &str) -> Result<String> {
        let name = format!("{prefix}{}", self.ledger.script_count);
        let groups = [ADMINS.to_owned()].into();
        self.request(AddUser { name: name.clone(), profile: json!({}), groups, password: None }).await?;
        Ok(name)
    }

    /// Creates a token, and records it in the ledger.
    pub(crate) async fn create_api_token(
        &mut self,
        owner: &str,
        role: TokenRole,
        grants: &[TokenGrant],
    ) -> Result<TrackedToken> {
        let request = self.token_request(owner, role, grants);
        let lifetime_s = request.lifetime.as_secs();
        let created = self.request(request).await?;
        let (id, token) = (created.id, created.token.to_string());
        let altered = format!("{}{}", &token[..token.len() - 1], if token.ends_with('A') { 'Q' } else { 'A' });
        ensure!(!self.probe().accepts_api_token(&altered), "an API token is accepted with a wrong secret");
        let tracked = token.clone();
        let credential =
            Credential::new(format!("{owner}'s API token"), move |probe, _| Ok(probe.accepts_api_token(&tracked)));
        let number =
            self.track(credential.revoked_with([Dependency::Everything]).expires_at(self.now_s() + lifetime_s))?;
        Ok(TrackedToken { id, token, ledger_index: number })
    }

    /// A token with any role, which all nodes have received.
    async fn replicated_token(&mut self, owner: &str) -> Result<TrackedToken> {
        let tracked = self.create_api_token(owner, self.one_of(&TokenRole::ALL), &[]).await?;
        self.replica.await_agreement().await;
        Ok(tracked)
    }

    /// Records that a token has ended, and checks that this node refuses it.
    pub(crate) fn expect_token_ended(&mut self, tracked: &TrackedToken, why: &'static str) -> Result<()> {
        self.ledger.revoke_dependents(Dependency::Credential(tracked.ledger_index), why);
        self.ledger.present_just_revoked(&self.probe())
    }

    /// A revocation is final, even if the other side of a partition transfers the token afterwards.
    pub(crate) async fn revoke_api_token(&mut self) -> Result<()> {
        let new_owner = self.add_token_owner("heir").await?;
        if self.replica.has_peer() {
            let tracked = self.replicated_token(USER).await?;
            self.replica.isolate();
            self.replica.spawn_at_peer(tracked.revoke_request());
            self.request(tracked.transfer_request(&new_owner)).await?;
            self.replica.rejoin().await;
            self.expect_token_ended(&tracked, "it was revoked while another node transferred it")?;
        }
        let tracked = self.replicated_token(USER).await?;
        self.request(tracked.revoke_request()).await?;
        ensure!(
            self.probe().evaluate(tracked.transfer_request(&new_owner)).is_err(),
            "a revoked API token can be transferred"
        );
        self.expect_token_ended(&tracked, "it was revoked")
    }

    /// Disabling or deleting a user ends their tokens permanently, except those that were transferred first.
    pub(crate) async fn remove_token_owner(&mut self) -> Result<()> {
        let (owner, new_owner) = (self.add_token_owner("owner").await?, self.add_token_owner("heir").await?);
        let (lost, kept) = (self.replicated_token(&owner).await?, self.replicated_token(&owner).await?);
        self.request(kept.transfer_request(&new_owner)).await?;
        self.request(set_disabled(&owner, true)).await?;
        self.request(set_disabled(&owner, false)).await?;
        self.expect_token_ended(&lost, "its owner has since been disabled")?;
        if self.replica.has_peer() {
            self.disable_across_partition(&owner, &new_owner).await?;
        }
        let lost = self.replicated_token(&owner).await?;
        self.request(DeleteUser { name: owner }).await?;
        self.add_token_owner("owner").await?;
        self.expect_token_ended(&lost, "its owner was deleted")?;
        self.verify_ledger().await
    }

    /// A peer disables and enables the owner, while this node creates and transfers the owner's tokens.
    async fn disable_across_partition(&mut self, owner: &str, new_owner: &str) -> Result<()> {
        let known = self.replicated_token(owner).await?;
        self.replica.isolate();
        self.replica.spawn_at_peer(set_disabled(owner, true));
        self.request(known.transfer_request(new_owner)).await?;
        let new = self.create_api_token(owner, TokenRole::Admin, &[]).await?;
        let new_and_transferred = self.create_api_token(owner, TokenRole::Admin, &[]).await?;
        self.replica.spawn_at_peer(set_disabled(owner, false));
        self.request(new_and_transferred.transfer_request(new_owner)).await?;
        self.replica.rejoin().await;
        // A slow peer may have decided the second request before the first one was durable.
        self.request(set_disabled(owner, false)).await?;
        [known, new, new_and_transferred]
            .iter()
            .try_for_each(|tracked| self.expect_token_ended(tracked, "another node concurrently disabled its owner"))
    }
}

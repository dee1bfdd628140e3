//! Makes a user whom an upstream provider created depend on that account, whatever credential they present. A provider
//! does not report that it has closed an account, so a sign-in there is the only confirmation that it still exists.

use std::time::Duration;

use super::{LoginFault, UpstreamFault};
use crate::request::{Change, Context, Revocation};
use crate::state::{AppPassword, Credential, FilePolicyStart, ProfileSource, UpstreamIdentity, View};
use crate::time::Wall;

/// Other sign-in methods and app passwords work for this long after the last recorded sign-in.
const MAX_SIGN_IN_AGE: Duration = Duration::from_secs(30 * 24 * 3600);
/// An account's sign-ins are recorded at most this often, so that most of them write nothing.
const SIGN_IN_RECORD_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The change that records a sign-in with a linked account, if one is due.
pub(super) fn record_sign_in(on: &Context<'_>, account: &str, owner: &UpstreamIdentity) -> Option<Change> {
    let now = on.now.wall;
    let last = on.state.last_provider_sign_in(account, owner).unwrap_or(owner.added);
    // A time in the future comes from a wrong clock, and is replaced too.
    if last.distance(now) < SIGN_IN_RECORD_INTERVAL {
        return None;
    }
    let record = UpstreamIdentity { added: now, ..UpstreamIdentity::new(&owner.user, owner.sub, "") };
    Change::put(UpstreamIdentity::sign_in_cell_id(account), &record).ok()
}

/// The changes that revoke the access of the user whom a refused account created. A record of the refusal blocks their
/// other sign-in methods until the provider admits the account again.
pub(super) fn revoke_refused_user(on: &Context<'_>, account: &str, owner: &UpstreamIdentity) -> Vec<Change> {
    let (state, user) = (on.state, owner.user.as_str());
    if !state.is_creating_account(user, account) || state.is_refused_by_provider(user) {
        return Vec::new();
    }

    let record = UpstreamIdentity { added: on.now.wall, ..UpstreamIdentity::new(user, owner.sub, &owner.issuer) };
    let mut changes = Change::revoke(Revocation::User(user), state);
    changes.extend(Change::revoke(Revocation::Delegations(user, on.now.wall), state));
    changes.extend(Change::put(UpstreamIdentity::revocation_cell_id(account), &record).ok());
    changes
}

/// Checks a sign-in with an admitted external account, and returns the change that ends a refusal. Only the account
/// that created the user confirms them, because they could have linked a private one.
pub(super) fn confirm_user(on: &Context<'_>, account: &str, user: &str) -> Result<Option<Change>, UpstreamFault> {
    if !on.state.is_creating_account(user, account) {
        return check_confirmation(on, user).map(|()| None).map_err(|_| UpstreamFault::ProviderSignInRequired);
    }
    Ok(Change::remove_if_present::<UpstreamIdentity>(on.state, &UpstreamIdentity::revocation_cell_id(account)))
}

/// Refuses a first factor if the user's provider has refused them, or has not confirmed them recently.
pub(super) fn check_confirmation(on: &Context<'_>, user: &str) -> Result<(), LoginFault> {
    let has_expired = on.state.confirmation_expiry(user).is_some_and(|expiry| expiry <= on.now.wall);
    if has_expired || on.state.is_refused_by_provider(user) {
        return Err(LoginFault::ProviderSignInRequired);
    }
    Ok(())
}

impl View {
    fn is_creating_account(&self, user: &str, account: &str) -> bool {
        self.creating_account(user).is_some_and(|(own, _)| own == account)
    }

    /// Whether a configured provider created a user, and can still end their access.
    pub(crate) fn depends_on_provider(&self, user: &str) -> bool {
        self.confirmation_expiry(user).is_some()
    }

    /// Whether this is the account on which a user depends.
    pub(super) fn depends_on_account(&self, user: &str, account: &str) -> bool {
        self.is_creating_account(user, account) && self.depends_on_provider(user)
    }

    /// When a user must next sign in through their provider. `None` if they depend on none, or it was removed.
    fn confirmation_expiry(&self, user: &str) -> Option<Wall> {
        let (account, owner) = self.creating_account(user)?;
        // After a merge with a directory user, every sign-in consults the directory instead.
        if self.credential(user).is_some_and(Credential::is_in_directory) {
            return None;
        }
        // The sections include the providers that conflicting edits have suspended.
        let stored = self.sections().filter_map(|(_, section)| section.provider.as_ref());
        self.upstreams().chain(stored).find(|provider| provider.account_issuer() == owner.issuer)?;

        let signed_in = self.last_provider_sign_in(&account, owner).unwrap_or_default().max(owner.added);
        let start = self.get::<FilePolicyStart>(FilePolicyStart::PROVIDER_CONFIRMATION).map(|start| start.since);
        Some(signed_in.max(start.unwrap_or_default()).after(MAX_SIGN_IN_AGE))
    }

    /// Whether an app password is suspended until its user signs in through a provider. This applies to users whom
    /// a provider created, and to users with a linked account and no password.
    pub(super) fn needs_provider_sign_in(&self, user: &str, password: &AppPassword, now: Wall) -> bool {
        // Older builds record no sign-ins, but creating the password required one.
        let sign_ins = self.upstream_identities(user).into_iter().map(|(account, owner)| {
            self.last_provider_sign_in(&account, owner).unwrap_or(password.created).max(owner.added)
        });
        sign_ins.max().is_some_and(|last| last.after(MAX_SIGN_IN_AGE) <= now)
            && (self.credential(user).is_none()
                || matches!(self.profile_source(user), Some(ProfileSource::Provider(_))))
    }
}

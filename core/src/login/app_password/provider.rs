//! Suspends the app passwords of an upstream provider's users who no longer sign in there. A provider does not report
//! that it has closed an account, so a sign-in is the only evidence that the account still exists.

use std::time::Duration;

use crate::mutants::{Mutant, trigger};
use crate::request::{Change, Context};
use crate::state::{AppPassword, ProfileSource, UpstreamIdentity, View};
use crate::time::Wall;

/// App passwords work for this long after the last recorded sign-in.
const MAX_SIGN_IN_AGE: Duration = Duration::from_secs(30 * 24 * 3600);
/// An account's sign-ins are recorded at most this often, so that most of them write nothing.
const SIGN_IN_RECORD_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The change that records a sign-in with a linked account, if one is due. This does not depend on the policy, so that
/// turning it on suspends no active user.
pub(in crate::login) fn record_sign_in(on: &Context<'_>, account: &str, owner: &UpstreamIdentity) -> Option<Change> {
    let now = on.now.wall;
    let last = on.state.last_provider_sign_in(account, owner).unwrap_or(owner.added);
    // A time in the future comes from a wrong clock, and is replaced too.
    if last.distance(now) < SIGN_IN_RECORD_INTERVAL {
        return None;
    }
    let record = UpstreamIdentity { added: now, ..UpstreamIdentity::new(&owner.user, owner.sub, "") };
    Change::put(UpstreamIdentity::sign_in_cell_id(account), &record).ok()
}

impl View {
    /// Whether the policy suspends an app password until its user signs in through a provider. It applies to users whom
    /// a provider created, and to users with a linked account and no password.
    pub(super) fn needs_provider_sign_in(&self, user: &str, password: &AppPassword, now: Wall) -> bool {
        // Older builds record no sign-ins, but creating the password required one.
        let sign_ins = self.upstream_identities(user).into_iter().map(|(account, owner)| {
            self.last_provider_sign_in(&account, owner).unwrap_or(password.created).max(owner.added)
        });
        sign_ins.max().is_some_and(|last| last.after(MAX_SIGN_IN_AGE) <= now)
            && (self.credential(user).is_none()
                || matches!(self.profile_source(user), Some(ProfileSource::Provider(_))))
            && trigger(Mutant::AppPasswordOutlivesProvider, self.policies().suspend_app_passwords == Some(true))
    }
}

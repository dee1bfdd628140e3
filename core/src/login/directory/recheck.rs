//! Periodically checks users against the external LDAP directory. Such a recheck revokes the access of users whose
//! directory account was locked or removed, and updates the groups of the others.
//!
//! A recheck has two phases. [`Recheck`] scans all directory users in batches, and writes nothing. Each user who
//! seems to need a change is then looked up again, as at a sign-in, and [`RecheckUser`] acts on that second response.
//!
//! It revokes the user instead of disabling them: every sign-in consults the directory anyway, so a restored account needs no
//! administrator. A separate cell records the revocation until the next successful lookup, so that it is not repeated.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value};

use super::{DirectoryStatus, directory_status};
use crate::config::Upstream;
use crate::login::upstream::ExternalIdentity;
use crate::request::{
    Change, Context, DirectoryResponse, Outcome, Question, Revocation, SubjectParts, WorkResult, WorkResults,
};
use crate::state::{Activity, CellId, CollectionValue, Credential, Membership, Sub, UpstreamIdentity, View, status};
use crate::time::Wall;

/// The maximum number of users in one batch of an account scan.
const MAX_BATCH_USERS: usize = 100;

/// An account that a scan found in the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryAccount {
    /// The user may sign in. The claims include the groups, and are `None` if those could not be read.
    Active(Option<Map<String, Value>>),
    /// The account is locked or has expired.
    Locked,
}

/// The directory's complete answer about one batch of users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectoryBatch {
    /// The accounts by their permanent identifier. A user who is not listed is missing from the directory.
    pub accounts: BTreeMap<String, DirectoryAccount>,
    /// Whether the directory shows no users at all, which suggests that the node has lost its read access.
    pub is_directory_empty: bool,
}

/// The account scan of one recheck. Call [`Recheck::next_batch`] and [`Recheck::receive`] in turn, then
/// [`Recheck::finish`].
#[derive(Debug, Default)]
pub struct Recheck {
    /// The last login name that was put into a batch.
    last_batched_name: Arc<str>,
    batch: Vec<DirectoryUser>,
    /// The number of users so far, without those whose access an earlier recheck revoked.
    checked: usize,
    locked: Vec<DirectoryUser>,
    missing: Vec<DirectoryUser>,
    changed: Vec<DirectoryUser>,
    /// The active users who would lose all groups that the directory controls.
    without_groups: Vec<DirectoryUser>,
    /// Those of them whom the HBAC rules no longer allow. That removal is never deferred.
    denied_by_hbac: Vec<DirectoryUser>,
    /// Whether the directory returned a group for any user, which shows that memberships are readable.
    has_seen_groups: bool,
    is_directory_empty: bool,
    has_failed: bool,
}

/// A user whom a recheck looks up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryUser {
    /// The login name.
    pub name: Arc<str>,
    /// The permanent identifier in the directory.
    pub subject: String,
    /// Whether the scan found that the user must lose access. Revoking requires both lookups to agree.
    may_revoke: bool,
    /// Whether the scan found the user in no group. Removing all memberships also requires both lookups to agree.
    may_lose_all_groups: bool,
}

/// The result of an account scan.
#[derive(Debug)]
pub struct RecheckPlan {
    /// The number of users who were checked, without those whose access was already revoked.
    pub checked: usize,
    /// How many of them the directory did not return.
    pub missing: usize,
    /// Whether so many are missing that the answer is not trusted. Only locked accounts are acted on then.
    pub is_stopped: bool,
    /// The number of users who keep their groups for now, because the directory returned no memberships at all.
    pub removals_deferred: usize,
    /// The users to look up again and pass to [`RecheckUser`], revocations first.
    pub users: Vec<DirectoryUser>,
}

impl Recheck {
    /// The time until this node's next recheck. The nodes spread their rechecks evenly over the interval, so that a
    /// change has replicated before another node would make it again.
    pub fn time_until_next(view: &View, now: Wall, interval: Duration) -> Duration {
        let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).clamp(10, u32::MAX.into());
        let rank = view.pinned.keys().filter(|peer| **peer < view.identity.node).count() as u64;
        let offset_ms = interval_ms * rank / (view.pinned.len() as u64 + 1);
        // The minimum delay prevents two rechecks in quick succession when this node's slot is about to begin.
        let min_delay_ms = interval_ms / 10;
        let phase_ms = now.0.saturating_add(min_delay_ms) % interval_ms;
        Duration::from_millis(min_delay_ms + (offset_ms + interval_ms - phase_ms) % interval_ms)
    }

    /// The directory identifiers of the next users to look up, or `None` when the scan is complete.
    pub fn next_batch(&mut self, view: &View) -> Option<Vec<String>> {
        if self.has_failed {
            return None;
        }
        // A disabled user has no access to lose, and is looked up at the next sign-in.
        let names = view
            .ids(Credential::COLLECTION, &self.last_batched_name)
            .filter(|name| !view.is_denied(status::USERS, name));
        let users = names.filter_map(|name| {
            let subject = view.credential(name)?.directory_subject()?.to_owned();
            Some(DirectoryUser { name: name.clone(), subject, may_revoke: false, may_lose_all_groups: false })
        });
        self.batch = users.take(MAX_BATCH_USERS).collect();
        self.last_batched_name = self.batch.last()?.name.clone();
        Some(self.batch.iter().map(|user| user.subject.clone()).collect())
    }

    /// Records the directory's response for the current batch. `None` stands for any failure, and ends the scan.
    pub fn receive(&mut self, view: &View, now: Wall, response: Option<DirectoryBatch>) {
        let batch = std::mem::take(&mut self.batch);
        let (Some(mut response), Some(directory)) = (response, view.directory()) else {
            self.has_failed = true;
            return;
        };
        self.is_directory_empty |= response.is_directory_empty;
        for user in batch {
            let Some(account) = StoredAccount::for_user(view, directory, &user) else { continue };
            let was_revoked = account.was_revoked();
            self.checked += usize::from(!was_revoked);
            match response.accounts.remove(&user.subject) {
                // The groups could not be read, which does not show that the user has left them.
                Some(DirectoryAccount::Active(None)) => {}
                Some(DirectoryAccount::Active(Some(claims))) => {
                    let identity = account.identity_with_claims(claims);
                    self.has_seen_groups |= account.has_groups(&identity);
                    if account.loses_all_groups(&identity) {
                        self.denied_by_hbac.extend(account.hbac_removal_change(&identity).map(|_| user.clone()));
                        self.without_groups.push(DirectoryUser { may_lose_all_groups: true, ..user });
                    } else if was_revoked || account.needs_group_update(&identity) {
                        self.changed.push(user);
                    }
                }
                // The account is locked or missing, but it has no access or membership left to remove.
                _ if !account.may_have_access(now) && account.group_removal_changes().is_empty() => {}
                // A user whose access is already revoked does not count toward the limit on missing users.
                None if !was_revoked => self.missing.push(user),
                Some(DirectoryAccount::Locked) | None => self.locked.push(user),
            }
        }
    }

    /// Ends the scan. The recheck stops if more than a tenth of the users are missing, unless that is a single user,
    /// or if the directory seems empty. An operator overrides this for up to `accepted_missing` users.
    ///
    /// If several users would lose their groups and no user has any, the memberships are probably unreadable. They are
    /// then kept, unless `accepted_missing` covers these users in addition to the missing ones.
    pub fn finish(self, accepted_missing: usize) -> RecheckPlan {
        let Recheck {
            checked,
            mut locked,
            missing,
            mut changed,
            without_groups,
            denied_by_hbac: without_hbac,
            is_directory_empty,
            has_failed,
            ..
        } = self;
        let tolerated = if is_directory_empty { 0 } else { (checked / 10).max(1) };
        let count = missing.len();
        // After a failure the share of missing users is unknown.
        let is_stopped = !has_failed && count > tolerated.max(accepted_missing);
        let is_trusted = !has_failed && !is_stopped;
        let seems_unreadable = !has_failed && !self.has_seen_groups && without_groups.len() > 1;
        let is_deferred = seems_unreadable && count + without_groups.len() > accepted_missing;
        let removals_deferred = if is_deferred { without_groups.len() } else { 0 };
        changed.extend(if is_deferred { without_hbac } else { without_groups });
        // A lock is explicit, but an absence may be caused by a faulty search or by lost read access.
        locked.extend(missing.into_iter().filter(|_| is_trusted));
        let revoked = locked.into_iter().map(|user| DirectoryUser { may_revoke: true, ..user });
        let users = revoked.chain(changed.into_iter().filter(|_| is_trusted)).collect();
        RecheckPlan { checked, missing: count, is_stopped, removals_deferred, users }
    }
}

/// Applies the directory's current answer about one user of a [`RecheckPlan`]. It never deletes or disables the user.
#[derive(Debug)]
pub struct RecheckUser {
    /// The user.
    pub user: DirectoryUser,
    /// The answer to [`DirectoryQuery::Person`](crate::request::DirectoryQuery::Person).
    pub answer: DirectoryResponse,
}

/// The effect of a [`RecheckUser`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecheckOutcome {
    /// Nothing had to change, or this node cannot decide that now.
    Unchanged,
    /// The user's groups changed, or their account is active again.
    Updated,
    /// All sessions, tokens and links of the user were revoked.
    Revoked,
}

impl Question for RecheckUser {
    type Answer = RecheckOutcome;

    const NAME: &'static str = "recheck_user";

    fn subject_parts(&self) -> Option<SubjectParts> {
        let is_active = matches!(&self.answer, DirectoryResponse::Person { claims, .. } if !claims.contains_key(ExternalIdentity::DENIAL_CLAIM));
        Some(SubjectParts::Recheck { user: self.user.name.to_string(), is_revoked: !is_active })
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<RecheckOutcome> {
        let state = on.state;
        // A node that is not ready may lack a revocation that another node has already made.
        let directory = state.directory().filter(|_| state.may(Activity::Issue(on.now)));
        let Some(account) = directory.and_then(|directory| StoredAccount::for_user(state, directory, &self.user))
        else {
            return Outcome::answer(RecheckOutcome::Unchanged);
        };
        if let DirectoryResponse::Person { claims, .. } = &self.answer {
            let is_active = !claims.contains_key(ExternalIdentity::DENIAL_CLAIM);
            let identity = account.identity_with_claims(claims.clone());
            // Only the second lookup found no groups, so the memberships are kept until both lookups agree.
            if is_active && !self.user.may_lose_all_groups && account.loses_all_groups(&identity) {
                return match account.hbac_removal_change(&identity) {
                    Some(change) => Outcome::Done { answer: RecheckOutcome::Updated, changes: vec![change] },
                    None => Outcome::answer(RecheckOutcome::Unchanged),
                };
            }
        }
        // Supplying the response as completed work lets `directory_status` decide without another query.
        let known = WorkResults::from(vec![WorkResult::DirectoryResponse(self.answer.clone())]);
        let (is_revoked, changes) = match directory_status(&Context { known: &known, ..*on }, &self.user.name) {
            DirectoryStatus::Active(changes) => (false, changes),
            DirectoryStatus::Inactive if self.user.may_revoke => account.revoke_access(on.now.wall),
            // A directory outage must not sign users out.
            DirectoryStatus::Unavailable => (false, Vec::new()),
            DirectoryStatus::Inactive | DirectoryStatus::Unmanaged | DirectoryStatus::NeedsQuery(_) => {
                (false, Vec::new())
            }
        };
        let response = match is_revoked {
            true => RecheckOutcome::Revoked,
            false if changes.is_empty() => RecheckOutcome::Unchanged,
            false => RecheckOutcome::Updated,
        };
        Outcome::Done { answer: response, changes }
    }
}

/// The change that removes the record of a revocation, if there is one, when the directory confirms the account again.
/// The revocation mark stays, so nothing that was revoked becomes valid.
pub(in crate::login) fn clear_revocation(state: &View, directory: &Upstream, subject: &str) -> Option<Change> {
    let id = revocation_id(directory, subject);
    state.value(UpstreamIdentity::COLLECTION, &id).map(|_| Change::remove::<UpstreamIdentity>(&id))
}

/// The cell that records a revocation, so that later rechecks neither repeat it nor count the user as missing.
pub(super) fn revocation_id(directory: &Upstream, subject: &str) -> String {
    UpstreamIdentity::revocation_cell_id(&UpstreamIdentity::id(&directory.issuer, subject))
}

/// A directory user in the replicated state.
struct StoredAccount<'a> {
    state: &'a View,
    directory: &'a Upstream,
    user: &'a DirectoryUser,
    sub: Sub,
}

impl<'a> StoredAccount<'a> {
    /// `None` if the login name no longer belongs to this directory account, as after setting a local password.
    fn for_user(state: &'a View, directory: &'a Upstream, user: &'a DirectoryUser) -> Option<StoredAccount<'a>> {
        let sub = *state.get::<Sub>(&user.name)?;
        let is_same = state.credential(&user.name)?.directory_subject() == Some(user.subject.as_str());
        is_same.then_some(StoredAccount { state, directory, user, sub })
    }

    fn was_revoked(&self) -> bool {
        let record = self.state.get::<UpstreamIdentity>(&revocation_id(self.directory, &self.user.subject));
        // A record with another `sub` belongs to a different local user.
        record.is_some_and(|record| record.sub == self.sub)
    }

    /// Older builds do not remove the record of a revocation at sign-in, so the lists of sessions and apps count too.
    fn may_have_access(&self, now: Wall) -> bool {
        let (state, name) = (self.state, &*self.user.name);
        !self.was_revoked()
            || state.is_signed_in(name, now)
            || state.tokens_of(name, now).next().is_some()
            || !state.app_passwords(name).is_empty()
            || state.last_sign_in(name).is_some() && !state.apps_of(name, now).is_empty()
    }

    fn identity_with_claims(&self, claims: Map<String, Value>) -> ExternalIdentity {
        let (upstream, subject) = (self.directory.name.clone(), self.user.subject.clone());
        ExternalIdentity { upstream, subject, claims, authenticated: None }
    }

    /// Whether the answer names no group, although the user has memberships that the directory controls.
    fn loses_all_groups(&self, identity: &ExternalIdentity) -> bool {
        let hbac = self.hbac_group().map(|group| CellId::of::<Membership>(Membership::id(&self.user.name, group)));
        let is_removal = |change: &Change| matches!(change, Change::Remove(cell) if cell.collection == Membership::COLLECTION && Some(cell) != hbac.as_ref());
        !self.has_groups(identity) && self.group_removal_changes().iter().any(is_removal)
    }

    /// Whether the answer names a group. The HBAC group does not show that memberships are readable.
    fn has_groups(&self, identity: &ExternalIdentity) -> bool {
        identity
            .initial_groups(self.state, self.directory)
            .iter()
            .any(|group| Some(group.as_str()) != self.hbac_group())
            || !identity
                .directory_groups(self.state, self.directory, |group| self.state.is_member(&self.user.name, group))
                .is_empty()
    }

    fn hbac_group(&self) -> Option<&'a str> {
        let group = self.directory.hbac_group()?;
        Some(self.state.group_key(group))
    }

    /// The change that removes the user from the HBAC group, if they are a member and the rules do not allow them.
    fn hbac_removal_change(&self, identity: &ExternalIdentity) -> Option<Change> {
        let (name, group) = (&*self.user.name, self.hbac_group()?);
        let must_leave =
            self.state.is_member(name, group) && !identity.initial_groups(self.state, self.directory).contains(group);
        must_leave.then(|| Change::remove::<Membership>(&Membership::id(name, group)))
    }

    fn needs_group_update(&self, identity: &ExternalIdentity) -> bool {
        let name = &*self.user.name;
        // This comes first, because `memberships` reads the memberships of all users if a group does not exist yet.
        let joins = |group: &String| {
            !self.state.is_member(name, group) && !self.state.overridden_mapped_groups(name).contains(group)
        };
        identity.initial_groups(self.state, self.directory).iter().any(joins)
            || !identity.membership_changes(self.state, self.directory, name, self.sub).is_empty()
    }

    /// The changes that remove the user from all groups that the directory controls.
    fn group_removal_changes(&self) -> Vec<Change> {
        self.identity_with_claims(Map::new()).membership_changes(
            self.state,
            self.directory,
            &self.user.name,
            self.sub,
        )
    }

    /// Returns whether there is any access to revoke, and the changes.
    fn revoke_access(&self, now: Wall) -> (bool, Vec<Change>) {
        let mut changes = self.group_removal_changes();
        if !self.may_have_access(now) {
            return (false, changes);
        }
        changes.extend(Change::revoke(Revocation::User(&self.user.name), self.state));
        changes.extend(Change::revoke(Revocation::Delegations(&self.user.name, now), self.state));
        let record = UpstreamIdentity {
            user: self.user.name.to_string(),
            sub: self.sub,
            issuer: self.directory.issuer.clone(),
            name: String::new(),
            added: now,
            is_removed: false,
            changes: 0,
            groups: None,
            is_email_verified: None,
        };
        changes.extend(Change::put(revocation_id(self.directory, &self.user.subject), &record).ok());
        (true, changes)
    }
}

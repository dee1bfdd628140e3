//! Passes on the restrictions that a merged duplicate received on a node that did not have the merge yet. The
//! duplicate's accounts now sign in as the remaining user, who would otherwise keep the access.

use super::SetDisabled;
use crate::request::{Change, Context, Decision, Revocation};
use crate::state::{
    AppDenial, Authenticator, CollectionValue, OffboardingSchedule, RecoveryCodes, ScimMark, Sub, View, status,
};

/// The prefix of the marks that name a merged duplicate.
const DUPLICATE_PREFIX: &str = "/merged/";

/// One of the two users of a merge.
#[derive(Clone, Copy)]
pub(super) struct MergedUser<'a> {
    pub(super) key: &'a str,
    pub(super) sub: Sub,
}

impl<'a> MergedUser<'a> {
    fn mark_id(self, prefix: &str) -> String {
        format!("{prefix}{}/{}", self.sub, self.key)
    }

    fn parse(suffix: &'a str) -> Option<MergedUser<'a>> {
        let (sub, key) = suffix.split_once('/')?;
        Some(MergedUser { key, sub: Sub::parse(sub)? })
    }
}

fn marked_users<'a>(state: &'a View, prefix: &str) -> Vec<MergedUser<'a>> {
    let ids = state.ids(ScimMark::COLLECTION, prefix);
    ids.map_while(|id| id.strip_prefix(prefix)).filter_map(MergedUser::parse).collect()
}

/// Records a merge, and removes the denials that it has copied, so that any later one is known to be concurrent.
pub(super) fn record_merge(state: &View, user: MergedUser<'_>, duplicate: MergedUser<'_>) -> Vec<Change> {
    let mut changes = Vec::new();
    for client in state.denied_clients(duplicate.sub) {
        changes.push(Change::remove::<AppDenial>(&AppDenial::id(duplicate.sub, client)));
    }

    // Two keys may not fit in one ID.
    changes.push(Change::scim_mark(user.mark_id(&ScimMark::merge_target_prefix(duplicate.sub))));
    changes.push(Change::scim_mark(duplicate.mark_id(DUPLICATE_PREFIX)));
    changes
}

/// The changes that pass on the restrictions of one merged duplicate; none if no duplicate has any.
pub(crate) fn inherit_next_restrictions(on: &Context<'_>) -> Vec<Change> {
    for duplicate in marked_users(on.state, DUPLICATE_PREFIX) {
        let changes = match on.state.get::<Sub>(duplicate.key) {
            None => inherit_restrictions(on, duplicate).unwrap_or_default(),
            Some(sub) if *sub == duplicate.sub => continue,
            // A status names no subject. Once another person has the name, it no longer describes the duplicate.
            Some(_) => {
                Vec::from_iter(Change::remove_if_present::<ScimMark>(on.state, &duplicate.mark_id(DUPLICATE_PREFIX)))
            }
        };
        if !changes.is_empty() {
            return changes;
        }
    }
    Vec::new()
}

/// The users who replaced the duplicate, possibly after further merges. Only concurrent merges yield several.
fn remaining_users(state: &View, duplicate: Sub) -> Vec<MergedUser<'_>> {
    let mut users = Vec::new();
    // Concurrent merges can form a cycle.
    let mut visited = vec![duplicate];
    let mut candidates = marked_users(state, &ScimMark::merge_target_prefix(duplicate));
    while let Some(user) = candidates.pop() {
        if state.get::<Sub>(user.key) == Some(&user.sub) {
            users.push(user);
        } else if !visited.contains(&user.sub) {
            visited.push(user.sub);
            candidates.extend(marked_users(state, &ScimMark::merge_target_prefix(user.sub)));
        }
    }
    users
}

/// Disables all users into whom one duplicate was merged if any is disabled, because one merge may have passed on the
/// duplicate's disabling and another its accounts. A mark limits this to one check, so that later changes do not spread.
fn share_disabling(on: &Context<'_>, duplicate: Sub, users: &[MergedUser<'_>]) -> Option<Vec<Change>> {
    let mark = format!("/merge-conflict/{duplicate}");
    let mut changes = Vec::new();
    if users.len() < 2 || on.state.has_scim_mark(&mark) {
        return Some(changes);
    }

    if users.iter().any(|user| on.state.is_denied(status::USERS, user.key)) {
        for user in users.iter().filter(|user| !on.state.is_denied(status::USERS, user.key)) {
            changes.extend(SetDisabled { name: user.key.to_owned(), disabled: true }.evaluate(on).ok()?.1);
        }
    }
    changes.push(Change::scim_mark(mark));
    Some(changes)
}

/// Whether a second factor was written concurrently with the merge, which deleted those that its node had received.
fn has_concurrent_factor(state: &View, duplicate: MergedUser<'_>) -> bool {
    state.get::<Authenticator>(duplicate.key).is_some_and(|app| app.sub == duplicate.sub)
        || state.get::<RecoveryCodes>(duplicate.key).is_some_and(|codes| codes.sub == duplicate.sub)
}

/// Each restriction is removed from the duplicate, so that an administrator can lift it from the user afterwards.
fn inherit_restrictions(on: &Context<'_>, duplicate: MergedUser<'_>) -> Option<Vec<Change>> {
    let state = on.state;
    let users = remaining_users(state, duplicate.sub);
    let user = *users.first()?;
    let mut changes = Vec::new();

    if state.is_denied(status::USERS, duplicate.key) {
        changes.extend(SetDisabled { name: user.key.to_owned(), disabled: true }.evaluate(on).ok()?.1);
        changes.push(Change::reinstate(status::USERS, duplicate.key));
    }

    if has_concurrent_factor(state, duplicate) {
        // The factor would have prevented a merge that lets the duplicate's accounts sign in without one.
        for user in users.iter().filter(|user| !state.asks_second_factor(user.key)) {
            changes.extend(SetDisabled { name: user.key.to_owned(), disabled: true }.evaluate(on).ok()?.1);
        }
        changes.extend(state.factor_cells(duplicate.key).into_iter().map(Change::Remove));
    }

    for client in state.denied_clients(duplicate.sub) {
        let id = AppDenial::id(duplicate.sub, client);
        let Some(denial) = state.get::<AppDenial>(&id).filter(|denial| denial.user == duplicate.key) else {
            continue;
        };
        let moved = AppDenial { user: user.key.to_owned(), by: denial.by.clone() };
        changes.push(Change::put(AppDenial::id(user.sub, client), &moved).ok()?);
        changes.extend(Change::revoke(Revocation::UserAppAccess { user: user.key, client }, state));
        changes.push(Change::remove::<AppDenial>(&id));
    }

    if let Some(schedule) = state.offboarding_schedule_of(duplicate.sub, duplicate.key) {
        if state.offboarding_schedule(user.key).is_none_or(|own| own.at > schedule.at) {
            changes.push(Change::put(user.key, &OffboardingSchedule { sub: user.sub, ..schedule.clone() }).ok()?);
        }
        changes.push(Change::remove::<OffboardingSchedule>(duplicate.key));
    }

    // The users are compared only after the changes above have been applied.
    if changes.is_empty() { share_disabling(on, duplicate.sub, &users) } else { Some(changes) }
}

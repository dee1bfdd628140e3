//! Passes on the restrictions that a merged duplicate received on a node that did not have the merge yet. The
//! duplicate's accounts now sign in as the remaining user, who would otherwise keep the access.

use super::SetDisabled;
use crate::request::{Change, Context, Decision, Revocation};
use crate::state::{AppDenial, CollectionValue, OffboardingSchedule, ScimMark, Sub, View, status};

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

/// The prefix of the marks that name the user into whom a duplicate was merged.
fn target_prefix(duplicate: Sub) -> String {
    format!("/merged-into/{duplicate}/")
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
    changes.push(Change::scim_mark(user.mark_id(&target_prefix(duplicate.sub))));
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

/// The user who now has the duplicate's accounts, possibly after further merges.
fn remaining_user(state: &View, duplicate: Sub) -> Option<MergedUser<'_>> {
    // Concurrent merges can form a cycle.
    let mut visited = vec![duplicate];
    let mut candidates = marked_users(state, &target_prefix(duplicate));
    while let Some(user) = candidates.pop() {
        if state.get::<Sub>(user.key) == Some(&user.sub) {
            return Some(user);
        }
        if !visited.contains(&user.sub) {
            visited.push(user.sub);
            candidates.extend(marked_users(state, &target_prefix(user.sub)));
        }
    }
    None
}

/// Each restriction is removed from the duplicate, so that an administrator can lift it from the user afterwards.
fn inherit_restrictions(on: &Context<'_>, duplicate: MergedUser<'_>) -> Option<Vec<Change>> {
    let state = on.state;
    let user = remaining_user(state, duplicate.sub)?;
    let mut changes = Vec::new();

    if state.is_denied(status::USERS, duplicate.key) {
        changes.extend(SetDisabled { name: user.key.to_owned(), disabled: true }.judge(on).ok()?.1);
        changes.push(Change::reinstate(status::USERS, duplicate.key));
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
    Some(changes)
}

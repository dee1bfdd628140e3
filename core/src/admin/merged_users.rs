//! Passes a duplicate's restrictions to the user who remains, and resolves the conflicts that suspend a user.

use crate::fault::{Invalid, Message};
use crate::login::group_grants::inherit_removals;
use crate::request::{Change, Revocation};
use crate::state::{
    AppDenial, CellId, CollectionValue, Membership, MembershipOrigin, Namespace, OffboardingSchedule, ScimFact,
    ScimLookup, ScimMark, Sub, SubjectOwner, UserConflict, UserMerge, View, status,
};

/// Begins the marks with which store version 2 recorded a merge. The duplicate's subject identifier and key follow.
const FORMER_DUPLICATE_PREFIX: &str = "/merged/";
/// Likewise. The duplicate's subject identifier follows, and then the subject identifier and key of the remaining user.
const FORMER_TARGET_PREFIX: &str = "/merged-into/";

/// The changes that give a user the duplicate's denials, scheduled offboarding and removals from mapped groups, unless
/// the merge accounts for them.
pub(super) fn inherit_restrictions(state: &View, user: &str, merge: &UserMerge) -> Result<Vec<Change>, Invalid> {
    let mut changes = Vec::new();
    for client in state.denied_clients(merge.duplicate_sub).filter(|_| merge.duplicate_sub != merge.sub) {
        let id = AppDenial::id(merge.duplicate_sub, client);
        if state.is_unseen_by(merge, &CellId::of::<AppDenial>(id.as_str())) {
            let by = state.get::<AppDenial>(&id).map(|denial| denial.by.clone()).unwrap_or_default();
            changes.push(Change::put(AppDenial::id(merge.sub, client), &AppDenial { user: user.to_owned(), by })?);
        }
    }

    if let Some(schedule) = state.offboarding_schedule_of(merge.duplicate_sub, &merge.duplicate)
        && state.is_unseen_by(merge, &CellId::of::<OffboardingSchedule>(merge.duplicate.as_str()))
        && state.offboarding_schedule(user).is_none_or(|own| own.at > schedule.at)
    {
        changes.push(Change::put(user, &OffboardingSchedule { sub: merge.sub, ..schedule.clone() })?);
    }

    // A converted removal has no withdrawal mark.
    if merge.is_new() || has_unseen_withdrawal(state, merge) {
        changes.extend(inherit_removals(state, user, merge.sub, merge.duplicate_sub));
    }
    Ok(changes)
}

fn has_unseen_withdrawal(state: &View, merge: &UserMerge) -> bool {
    state.is_unseen_by(merge, &CellId::of::<ScimMark>(ScimMark::withdrawal_id(merge.duplicate_sub)))
}

/// The changes that end the memberships that a provider or the directory has granted. The user's next sign-in or recheck
/// restores those that still apply.
pub(super) fn withdraw_account_grants(state: &View, user: &str, sub: Sub) -> Vec<Change> {
    let is_granted = |group: &&str| match state.membership_origin(user, sub, group) {
        MembershipOrigin::Manual => false,
        MembershipOrigin::Granted(grants) => !grants.is_empty() && !grants.iter().any(|grant| grant.is_by_source()),
    };
    let groups = state.groups_of(user).filter(is_granted);
    groups.map(|group| Change::remove::<Membership>(&Membership::id(user, group))).collect()
}

/// The changes that remove a merged duplicate from its former SCIM groups, which the source can no longer do.
fn leave_moved_groups(state: &View, duplicate: &str, sub: Sub) -> Vec<Change> {
    if state.scim_record(Namespace::Users, duplicate).is_some() {
        return Vec::new();
    }
    let groups = state.merges_of_duplicate(duplicate, sub).flat_map(|(_, merge)| merge.groups);
    let kept = groups.filter(|group| state.is_member(duplicate, group));
    kept.map(|group| Change::remove::<Membership>(&Membership::id(duplicate, &group))).collect()
}

/// The change that records a merge, with all restrictions that the duplicate has now.
pub(super) fn record_merge(state: &View, user: &str, merge: UserMerge) -> Result<Change, Invalid> {
    Change::put(merge.id(user), &state.renewed_merge(merge))
}

/// The changes with which enabling a user ends their conflicts. Only a concurrent disabling or deletion is lifted.
///
/// # Errors
/// If the user has a twin, because both would then have one account or one subject identifier.
pub(super) fn resolve_conflicts(state: &View, user: &str, sub: Sub) -> Result<Vec<Change>, Invalid> {
    let conflicts = state.user_conflicts(user);
    check_has_no_twin(state, user, sub, conflicts.first())?;
    let mut changes = leave_moved_groups(state, user, sub);
    if conflicts.is_empty() {
        return Ok(changes);
    }

    // A deleted duplicate may have had the user's key. The records come first, so that the other changes renew them.
    let stale = Vec::from_iter(state.merges_into(user, sub).into_iter().filter(|merge| state.is_stale(user, merge)));
    for merge in &stale {
        changes.push(record_merge(state, user, merge.clone())?);
    }

    // As after a disabling, no earlier credential becomes valid again.
    changes.extend(Change::revoke(Revocation::User(user), state));
    for merge in stale {
        changes.extend(inherit_restrictions(state, user, &merge)?);
        if has_unseen_withdrawal(state, &merge) {
            changes.extend(withdraw_account_grants(state, user, sub));
        }
        // A deleted duplicate has left all groups.
        if state.get::<Sub>(&merge.duplicate) == Some(&merge.duplicate_sub) {
            let groups = state.groups_left_by_duplicate(user, &merge).into_iter();
            changes.extend(groups.map(|group| Change::remove::<Membership>(&Membership::id(user, group))));
        }
    }

    if conflicts.contains(&UserConflict::DeletedTwin) {
        changes.extend(inherit_removals(state, user, sub, sub));
        changes.extend(withdraw_account_grants(state, user, sub));
        changes.extend(replace_deleted_twins(state, user, sub)?);
    }
    Ok(changes)
}

fn check_has_no_twin(state: &View, user: &str, sub: Sub, first: Option<&UserConflict>) -> Result<(), Invalid> {
    if let Some(conflict @ UserConflict::Twin(_)) = first {
        return Err(Invalid::with_message("user", conflict.describe(state, user)));
    }
    let Some(survivor) = state.surviving_twins(user, sub).find(|twin| !state.is_denied(status::USERS, twin)) else {
        return Ok(());
    };
    let message = Message::new(
        "enable_merged_twin",
        "this user was merged into {name:?}, and apps cannot distinguish the two: use that user, and delete this one",
        &[&state.user_name(survivor)],
    );
    Err(Invalid::with_message("user", message))
}

/// The changes that make a user the only owner of their accounts.
fn replace_deleted_twins(state: &View, user: &str, sub: Sub) -> Result<Vec<Change>, Invalid> {
    let mut changes = Vec::new();
    for account in state.shared_accounts(user).filter(|it| !state.account_conflicts(user, sub, it).is_empty()) {
        for link in state.account_links(account) {
            changes.push(match link.user == user && link.sub == sub {
                true => Change::put(account, link)?,
                // A third node may still restrict the twin.
                false => record_merge(state, user, UserMerge::new(sub, &link.user, link.sub))?,
            });
        }
    }

    if let Some(record) = state.scim_record(Namespace::Users, user) {
        let retired = ScimFact::Retired.id(&record.source, &record.id, "");
        changes.extend(Change::remove_if_present::<ScimMark>(state, &retired));
    }
    changes.extend(state.is_deleted_subject(sub).then(|| Change::remove::<SubjectOwner>(&sub.to_string())));
    Ok(changes)
}

impl View {
    /// Explains why a user is suspended. `None` if they are not.
    pub fn suspension(&self, user: &str) -> Option<Message> {
        let conflict = self.user_conflicts(user).pop_first().filter(|_| !self.is_denied(status::USERS, user))?;
        Some(conflict.describe(self, user))
    }
}

impl UserConflict {
    /// Explains why the user with this key is suspended, and what to do.
    pub fn describe(&self, state: &View, user: &str) -> Message {
        let name = state.user_name(user);
        match self {
            UserConflict::Twin(twin) => Message::new(
                "user_has_twin",
                "{name:?} is suspended, because another node created {twin:?} for the same external account: merge the \
                 two with `symbolon user merge`",
                &[&name, &state.user_name(twin)],
            ),
            UserConflict::DeletedTwin => Message::new(
                "user_has_deleted_twin",
                "{name:?} is suspended, because another node deleted a user with the same external account: delete \
                 this user too, or restore their access with `symbolon user enable`",
                &[&name],
            ),
            UserConflict::RestrictedDuplicate(duplicate) => Message::new(
                "user_has_restricted_duplicate",
                "{name:?} is suspended, because their earlier user {duplicate:?} was restricted, signed out or merged \
                 on a node that had not received its merge or deletion: check the audit log, then run `symbolon user \
                 disable` or `symbolon user enable`",
                &[&name, &state.user_name(duplicate)],
            ),
        }
    }
}

/// The changes that convert the merges of store version 2. Those deleted the duplicate with all its restrictions, so
/// any that it has now was concurrent.
pub(crate) fn convert_merges(state: &View) -> Vec<Change> {
    let marks = |prefix: String| {
        let ids = state.ids(ScimMark::COLLECTION, &prefix);
        ids.map_while(move |id| Some((&**id, id.strip_prefix(&prefix)?)))
    };
    let parse = |suffix| str::split_once(suffix, '/').and_then(|(sub, key)| Some((key, Sub::parse(sub)?)));
    let mut changes = Vec::new();
    let mut convert = |user: &str, sub: Sub, duplicate: &str, duplicate_sub: Sub| {
        // A status names no subject. Once another user has the key, it no longer describes the duplicate.
        if state.get::<Sub>(duplicate).is_none() {
            let merge = UserMerge::new(sub, duplicate, duplicate_sub);
            changes.extend(Change::put(merge.id(user), &merge).ok());
        }
    };

    for (duplicate, duplicate_sub) in marks(FORMER_DUPLICATE_PREFIX.into()).filter_map(|(_, it)| parse(it)) {
        // The user may have been merged into another in turn. Concurrent merges can form a cycle.
        let mut reached = vec![duplicate_sub];
        let mut next = 0;
        while let Some(&merged) = reached.get(next) {
            next += 1;
            for (user, sub) in marks(format!("{FORMER_TARGET_PREFIX}{merged}/")).filter_map(|(_, it)| parse(it)) {
                if state.get::<Sub>(user) == Some(&sub) {
                    convert(user, sub, duplicate, duplicate_sub);
                } else if !reached.contains(&sub) {
                    reached.push(sub);
                }
            }
        }
    }
    let prefixes = [FORMER_DUPLICATE_PREFIX, FORMER_TARGET_PREFIX, "/merge-conflict/"];
    let mut obsolete =
        Vec::from_iter(prefixes.into_iter().flat_map(|it| marks(it.into())).map(|(id, _)| id.to_owned()));

    // A merged copy of a SCIM user kept its entry in the index by ID.
    let index = ScimFact::Attribute(Namespace::Users, ScimLookup::Id);
    for user in state.users_with_possible_conflicts("") {
        let Some(record) = state.scim_record(Namespace::Users, user) else { continue };
        for copy in state.scim_marks(index, &record.source, &record.id) {
            if state.scim_record(Namespace::Users, copy).is_none_or(|other| other.id != record.id) {
                record.sub.zip(Sub::parse(&record.id)).into_iter().for_each(|(sub, id)| convert(user, sub, copy, id));
                obsolete.push(index.id(&record.source, &record.id, copy));
            }
        }
    }
    for source in state.scim_source_names() {
        obsolete.extend(marks(format!("{source}/user-disabled/")).map(|(id, _)| id.to_owned()));
    }

    changes.extend(obsolete.iter().map(|id| Change::remove::<ScimMark>(id)));
    changes
}

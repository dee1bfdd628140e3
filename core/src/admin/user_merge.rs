//! Merges a duplicate into the user who remains. Nothing is deleted: the duplicate is disabled, so that concurrent
//! merges in opposite directions leave both users intact.

use std::collections::BTreeSet;

use serde_json::json;

use super::duplicates::{check_different, subject_of};
use super::merged_users::{inherit_restrictions, record_merge, withdraw_account_grants};
use super::roles::check_administrator_remains;
use super::{SetDisabled, scim};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::login::mapped_changes::derive_mapped_changes;
use crate::login::{MAX_LINKED_ACCOUNTS, unlink_changes};
use crate::request::{
    AuditDetails, Change, Context, Decision, DecisionResult, DirectoryQuery, DirectoryResponse, EarlyExit, Refusal,
    Revocation, Work,
};
use crate::state::{
    Credential, Exposure, ImportedPassword, Membership, Namespace, Profile, ScimMark, Sub, UpstreamIdentity,
    UserConflict, UserMerge, View, status,
};

/// Moves a duplicate's directory account, provider accounts and SCIM resource to a user, and disables the duplicate.
/// The user keeps their name, subject and second factors, and has the restrictions of both.
#[derive(Debug)]
pub struct MergeUsers {
    /// The key of the user who remains.
    pub user: String,
    /// The key of the user who is disabled.
    pub duplicate: String,
}

fn directory_subject<'a>(state: &'a View, user: &str) -> Option<&'a str> {
    state.credential(user).and_then(Credential::directory_subject)
}

/// A user's accounts at providers, including those whose owner is a twin.
fn provider_accounts<'a>(state: &'a View, user: &str) -> Vec<(String, &'a UpstreamIdentity)> {
    let mut accounts = state.upstream_identities(user);
    let Some(&sub) = state.get::<Sub>(user) else { return accounts };

    for id in state.shared_accounts(user).filter(|id| !state.account_conflicts(user, sub, id).is_empty()) {
        let link = state.account_links(id).into_iter().find(|link| link.user == user && !link.is_in_directory());
        accounts.extend(link.filter(|_| accounts.iter().all(|(own, _)| own != id)).map(|link| (id.to_owned(), link)));
    }
    accounts
}

fn have_same_resource(state: &View, users: [&str; 2]) -> bool {
    let [one, other] = users.map(|user| state.scim_record(Namespace::Users, user).map(|it| (&it.source, &it.id)));
    one.is_some() && one == other
}

/// Whether a user is the disabled duplicate of another.
fn is_merged_into(state: &View, duplicate: &str, user: &str) -> bool {
    let Some(&sub) = state.get::<Sub>(duplicate) else { return false };
    let mut merges = state.merges_of_duplicate(duplicate, sub);
    state.is_denied(status::USERS, duplicate)
        && merges.any(|(key, merge)| key == user && state.get::<Sub>(user) == Some(&merge.sub))
}

fn too_many_accounts() -> Message {
    Message::new(
        "merge_too_many_accounts",
        "a user can have only one directory account, one SCIM source and {count} linked accounts: delete one of the \
         users, or mark them as separate",
        &[&MAX_LINKED_ACCOUNTS],
    )
}

impl Decision for MergeUsers {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "merge_users";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        [("name".to_owned(), json!(self.duplicate))].into_iter().collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let sub = subject_of(on.state, &self.user)?;
        subject_of(on.state, &self.duplicate)?;
        check_different("duplicate", &self.user, &self.duplicate)?;
        if is_merged_into(on.state, &self.user, &self.duplicate)
            && !on.state.is_denied(status::USERS, &self.duplicate)
        {
            let message = Message::new(
                "merge_reversed",
                "{name:?} was merged into the other user, and is disabled: to reverse that merge, enable this user first",
                &[&self.user],
            );
            return Err(Invalid::with_message("user", message).into());
        }

        // The duplicate's twins lose their account too, and would otherwise stay active without it.
        let mut merges = vec![MergeUsers { user: self.user.clone(), duplicate: self.duplicate.clone() }];
        for conflict in on.state.user_conflicts(&self.duplicate) {
            if let UserConflict::Twin(duplicate) = conflict
                && duplicate != self.user
            {
                merges.push(MergeUsers { user: self.user.clone(), duplicate });
            }
        }

        let mut after = View { read: on.now, ..on.state.clone() };
        let mut changes = Vec::new();
        for merge in merges {
            if let Some(message) = merge.obstacle(on.state) {
                return Err(Invalid::with_message("duplicate", message).into());
            }
            merge.check_directory_account_is_gone(on)?;

            let own = merge.changes(on.state, &Context { state: &after, ..*on }, sub)?;
            own.iter().for_each(|change| change.preview(&mut after));
            changes.extend(own);
        }

        derive_mapped_changes(on.state, &changes).iter().for_each(|change| change.preview(&mut after));
        check_administrator_remains("duplicate", on.state, &after)?;
        Ok(((), changes))
    }
}

impl MergeUsers {
    /// Why the duplicate's accounts cannot move to the user.
    fn obstacle(&self, state: &View) -> Option<Message> {
        let both = [self.user.as_str(), self.duplicate.as_str()];
        let are_twins = have_same_resource(state, both);
        let managed = both.map(|user| !state.is_unmanaged(user));
        let [own_accounts, moved_accounts] = both.map(|user| provider_accounts(state, user));

        let has_account = directory_subject(state, &self.duplicate).is_some() || !moved_accounts.is_empty();
        if !has_account && !managed[1] && !are_twins {
            if is_merged_into(state, &self.duplicate, &self.user) {
                return Some(Message::new(
                    "merge_repeated",
                    "{name:?} has already been merged into this user",
                    &[&self.duplicate],
                ));
            }
            return Some(Message::new(
                "merge_nothing_to_move",
                "{name:?} has no account in a directory, provider or SCIM source: swap the two names, or delete this \
                 user",
                &[&self.duplicate],
            ));
        }
        let accounts: BTreeSet<&String> = own_accounts.iter().chain(&moved_accounts).map(|(id, _)| id).collect_tree();
        if managed == [true; 2] && !are_twins || accounts.len() > MAX_LINKED_ACCOUNTS {
            return Some(too_many_accounts());
        }

        // The duplicate's factors do not move, so its accounts would then sign in without one.
        if state.asks_second_factor(&self.duplicate) && !state.asks_second_factor(&self.user) {
            return Some(Message::new(
                "merge_loses_second_factor",
                "only {name:?} uses two-factor authentication, which the merge would remove: set it up for the other \
                 user first, or reset this user's second factors",
                &[&self.duplicate],
            ));
        }

        // The help desk could have reset the duplicate's password, and linked an account of its own.
        let exposed = state.exposure(&self.duplicate).unwrap_or_default().accounts;
        let is_exposed = |id: &String| exposed.contains(id) || exposed.contains(Exposure::WILDCARD);
        moved_accounts.iter().any(|(id, _)| is_exposed(id)).then(|| {
            Message::new(
                "merge_exposed_account",
                "the help desk or an API token could have chosen a linked account of {name:?}: unlink it first",
                &[&self.duplicate],
            )
        })
    }

    /// Lets the duplicate's directory account replace the user's only if the directory no longer has that one.
    fn check_directory_account_is_gone(&self, on: &Context<'_>) -> Result<(), EarlyExit<Refusal>> {
        let subjects = directory_subject(on.state, &self.user).zip(directory_subject(on.state, &self.duplicate));
        let replaced = subjects.filter(|(own, moved)| own != moved);
        let Some(subject) = replaced.map(|(own, _)| own.to_owned()) else { return Ok(()) };
        match on.known.directory_response() {
            None => Err(EarlyExit::Work(Work::QueryDirectory(DirectoryQuery::Person { subject }))),
            Some(DirectoryResponse::Nobody) => Ok(()),
            Some(DirectoryResponse::Silent) => Err(Refusal::Unavailable.into()),
            Some(DirectoryResponse::Person { .. }) => {
                Err(Invalid::with_message("duplicate", too_many_accounts()).into())
            }
        }
    }

    /// The changes of one merge. `on` includes the earlier merges of the request, and `before` does not.
    fn changes(&self, before: &View, on: &Context<'_>, sub: Sub) -> Result<Vec<Change>, EarlyExit<Refusal>> {
        let (state, user, duplicate) = (on.state, self.user.as_str(), self.duplicate.as_str());
        let mut merge = UserMerge::new(sub, duplicate, subject_of(state, duplicate)?);
        let mut changes = inherit_restrictions(state, user, &merge)?;
        changes.extend(self.inherit_disabling(before, on)?);
        // The twin may have been signed out, or may have lost groups, on behalf of both.
        if before.user_conflicts(user).contains(&UserConflict::Twin(duplicate.to_owned())) {
            changes.extend(Change::revoke(Revocation::User(user), state));
            changes.extend(withdraw_account_grants(state, user, sub));
        }

        // The user also takes over the duplicate's earlier merges, which other nodes may still lack.
        let earlier_merges = before.merges_into(duplicate, merge.duplicate_sub).into_iter();
        for earlier in earlier_merges.filter(|earlier| earlier.duplicate != user) {
            let earlier = earlier.with_user(sub);
            changes.extend(inherit_restrictions(state, user, &earlier)?);
            changes.push(record_merge(before, user, earlier)?);
        }

        if state.scim_source_of(Namespace::Users, duplicate).is_some() || have_same_resource(state, [user, duplicate])
        {
            merge.groups = self.move_source_groups(state, &merge, &mut changes)?;
            changes.extend(scim::move_resource(state, duplicate, user)?);
        }
        for (id, account) in provider_accounts(before, duplicate) {
            let moved = self.moved_account(account, sub);
            changes.push(Change::put(id.as_str(), &moved)?);
            changes.push(Change::put(UpstreamIdentity::listing_cell_id(user, &id).id, &moved)?);
            changes.push(Change::Remove(UpstreamIdentity::listing_cell_id(duplicate, &id)));
        }
        changes.extend(self.replace_creating_account(before, sub)?);
        changes.extend(self.move_directory_account(on, sub)?);
        changes.extend(self.release_address(state)?);

        // The record comes before the duplicate's disabling, which then renews it.
        changes.push(Change::scim_mark(ScimMark::separation_id(sub, merge.duplicate_sub)));
        changes.push(record_merge(before, user, merge)?);
        changes.extend(SetDisabled { name: duplicate.to_owned(), disabled: true }.status_changes(on)?);
        Ok(changes)
    }

    /// Disables the user if the duplicate is disabled, or has a conflict that the merge does not resolve.
    fn inherit_disabling(&self, before: &View, on: &Context<'_>) -> Result<Vec<Change>, Refusal> {
        let conflicts = before.user_conflicts(&self.duplicate);
        let is_contested = conflicts.iter().any(|conflict| !matches!(conflict, UserConflict::Twin(_)));
        if !is_contested && before.is_disabled_by_scim(&self.duplicate) {
            return scim::deactivate(on, &self.user);
        }

        let is_disabled = before.is_denied(status::USERS, &self.duplicate);
        if is_contested || is_disabled && !before.is_awaiting_approval(&self.duplicate) {
            return SetDisabled { name: self.user.clone(), disabled: true }.status_changes(on);
        }
        Ok(Vec::new())
    }

    /// Gives the user the duplicate's groups at its SCIM source, and returns them.
    fn move_source_groups(
        &self,
        state: &View,
        merge: &UserMerge,
        changes: &mut Vec<Change>,
    ) -> Result<BTreeSet<String>, Invalid> {
        let source = state.scim_record(Namespace::Users, &self.duplicate).map(|record| &record.source);
        let groups_at_source = |user: &str, sub: Sub| -> BTreeSet<String> {
            let own = state.possible_groups(user).filter(|group| state.is_manual_member(user, sub, group));
            let is_at_source =
                |group: &&str| state.scim_record(Namespace::Groups, group).map(|it| &it.source) == source;
            own.filter(is_at_source).map(str::to_owned).collect_tree()
        };
        let own = groups_at_source(&self.user, merge.sub);
        let moved = groups_at_source(&self.duplicate, merge.duplicate_sub);
        let id = |group: &String| Membership::id(&self.user, group);

        // If only one twin is in a group, the source may have removed the other.
        if have_same_resource(state, [&self.user, &self.duplicate]) {
            changes.extend(own.difference(&moved).map(|group| Change::remove::<Membership>(&id(group))));
            return Ok(&own & &moved);
        }
        for group in moved.difference(&own) {
            changes.push(Change::put(id(group), &Membership::manual(merge.sub))?);
        }
        Ok(moved)
    }

    /// Makes the user depend on the duplicate's account, if that has replaced their own at the same provider.
    fn replace_creating_account(&self, state: &View, sub: Sub) -> Result<Vec<Change>, Invalid> {
        let accounts = state.creating_account(&self.user).zip(state.creating_account(&self.duplicate));
        let Some(((old_id, old), (new_id, new))) = accounts else { return Ok(Vec::new()) };
        if old.issuer != new.issuer || !state.is_awaiting_approval(&self.duplicate) {
            return Ok(Vec::new());
        }

        // The disabled duplicate becomes the old account's last owner, so that the account creates no unrestricted user.
        let swapped = UpstreamIdentity { user: new.user.clone(), sub: new.sub, ..old.clone() };
        let [unlinking, _] = unlink_changes(&old_id, &swapped)?;
        let mut changes = vec![unlinking, Change::Remove(UpstreamIdentity::listing_cell_id(&self.user, &old_id))];
        let source = UpstreamIdentity::new(&self.user, sub, &new.issuer);
        changes.push(Change::put(UpstreamIdentity::profile_source_cell_id(&new_id), &source)?);
        Ok(changes)
    }

    fn moved_account(&self, account: &UpstreamIdentity, sub: Sub) -> UpstreamIdentity {
        let changes = account.changes.saturating_add(1);
        UpstreamIdentity { user: self.user.clone(), sub, changes, ..account.clone() }
    }

    /// The directory's password replaces the user's own, which ends their sessions like any new password.
    fn move_directory_account(&self, on: &Context<'_>, sub: Sub) -> Result<Vec<Change>, Refusal> {
        let state = on.state;
        let Some(subject) = directory_subject(state, &self.duplicate) else { return Ok(Vec::new()) };
        let directory = state.directory().ok_or_else(|| Refusal::not_found("section", "directory"))?;
        let id = UpstreamIdentity::id(directory.account_issuer(), subject);
        let account = state.last_upstream_identity(&id).ok_or(Refusal::Unavailable)?;

        let mut changes = Change::revoke(Revocation::User(&self.user), state);
        changes.push(Change::put(self.user.as_str(), &Credential::in_directory(subject, sub, on.now.wall))?);
        changes.push(Change::remove::<Credential>(&self.duplicate));
        changes.extend(Change::remove_if_present::<ImportedPassword>(state, &self.user));
        changes.push(Change::put(id, &self.moved_account(account, sub))?);
        // The replaced entry may be restored from a backup of the directory.
        let replaced = directory_subject(state, &self.user).filter(|own| *own != subject);
        if let Some(id) = replaced.map(|own| UpstreamIdentity::id(directory.account_issuer(), own))
            && let Some(account) = state.upstream_identity(&id)
        {
            changes.extend(unlink_changes(&id, account)?);
        }
        Ok(changes)
    }

    /// Marks the duplicate's email address as unverified, because only one user can have a verified address.
    fn release_address(&self, state: &View) -> Result<Option<Change>, Refusal> {
        let verified = state.user(&self.duplicate).map(|it| it.profile).filter(|it| it.verified_address().is_some());
        let Some(profile) = verified else { return Ok(None) };
        Change::edit_profile(state, &self.duplicate, &Profile { email_verified: Some(false), ..profile.clone() })
    }
}

//! Applies an administrator's decision about users who may be the same person: merges them, or marks them as separate.

use serde_json::json;

use super::merged_users::{MergedUser, record_merge};
use super::{DeleteUser, SetDisabled, scim};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::login::{MAX_LINKED_ACCOUNTS, unlink_changes};
use crate::request::{
    AuditDetails, Change, Context, Decision, DecisionResult, DirectoryQuery, DirectoryResponse, EarlyExit, Refusal,
    Revocation, Work,
};
use crate::state::{
    AppDenial, Credential, Exposure, ImportedPassword, Namespace, OffboardingSchedule, ScimMark, Sub,
    UpstreamIdentity, View, status,
};

/// Moves a duplicate's directory account, provider accounts and SCIM resource to a user, and deletes the duplicate.
/// The user keeps their name, subject and second factors, and has the restrictions of both.
#[derive(Debug)]
pub struct MergeUsers {
    /// The key of the user who remains.
    pub user: String,
    /// The key of the user who is deleted.
    pub duplicate: String,
}

/// Ends the reports that a user may be the same person as another. It changes no access.
#[derive(Debug)]
pub struct SeparateUser {
    /// The user's key.
    pub user: String,
    /// The other user's key. `None` dismisses the current reports that no external system manages the user.
    pub other: Option<String>,
}

fn subject_of(state: &View, user: &str) -> Result<Sub, Refusal> {
    Ok(state.user(user).ok_or_else(|| Refusal::not_found("user", user))?.sub)
}

fn check_different(field: &'static str, user: &str, other: &str) -> Result<(), Invalid> {
    if user != other {
        return Ok(());
    }
    let message = Message::new("users_identical", "both names refer to {name:?}: name two different users", &[&user]);
    Err(Invalid::with_message(field, message))
}

fn directory_subject<'a>(state: &'a View, user: &str) -> Option<&'a str> {
    state.credential(user).and_then(Credential::directory_subject)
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
        let state = on.state;
        let sub = subject_of(state, &self.user)?;
        let duplicate_sub = subject_of(state, &self.duplicate)?;
        check_different("duplicate", &self.user, &self.duplicate)?;
        if let Some(message) = self.obstacle(state) {
            return Err(Invalid::with_message("duplicate", message).into());
        }
        self.check_directory_account_is_gone(on)?;

        // Restrictions come first, so that a peer with only a part of the changes grants no more than before.
        let mut changes = Vec::new();
        for client in state.denied_clients(duplicate_sub) {
            let denial = state.get::<AppDenial>(&AppDenial::id(duplicate_sub, client));
            let by = denial.map(|denial| denial.by.clone()).unwrap_or_default();
            changes.push(Change::put(AppDenial::id(sub, client), &AppDenial { user: self.user.clone(), by })?);
        }
        changes.extend(match state.scim_source_of(Namespace::Users, &self.duplicate) {
            Some(source) => scim::move_resource(on, source, &self.duplicate, &self.user)?,
            None => self.delete_unmanaged_duplicate(on, sub)?.1,
        });

        for (id, account) in state.upstream_identities(&self.duplicate) {
            let moved = self.moved_account(account, sub);
            changes.push(Change::put(id.as_str(), &moved)?);
            changes.push(Change::put(UpstreamIdentity::listing_cell_id(&self.user, &id).id, &moved)?);
        }
        changes.extend(self.replace_creating_account(state, sub)?);
        changes.extend(self.move_directory_account(on, sub)?);

        let user = MergedUser { key: &self.user, sub };
        changes.extend(record_merge(state, user, MergedUser { key: &self.duplicate, sub: duplicate_sub }));
        Ok(((), changes))
    }
}

impl MergeUsers {
    /// Why the duplicate's accounts cannot move to the user.
    fn obstacle(&self, state: &View) -> Option<Message> {
        let both = [self.user.as_str(), self.duplicate.as_str()];
        let managed = both.map(|user| !state.is_unmanaged(user));
        let [own_accounts, moved_accounts] = both.map(|user| state.upstream_identities(user));

        if directory_subject(state, &self.duplicate).is_none() && !managed[1] && moved_accounts.is_empty() {
            return Some(Message::new(
                "merge_nothing_to_move",
                "{name:?} has no account in a directory, provider or SCIM source: swap the two names, or delete this \
                 user",
                &[&self.duplicate],
            ));
        }
        let account_count = own_accounts.len() + moved_accounts.len();
        if managed == [true; 2] || account_count > MAX_LINKED_ACCOUNTS {
            return Some(too_many_accounts());
        }

        // The duplicate's factors are deleted, so its accounts would then sign in without one.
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
        let replaced = directory_subject(on.state, &self.duplicate).and(directory_subject(on.state, &self.user));
        let Some(subject) = replaced.map(str::to_owned) else { return Ok(()) };
        match on.known.directory_response() {
            None => Err(EarlyExit::Work(Work::QueryDirectory(DirectoryQuery::Person { subject }))),
            Some(DirectoryResponse::Nobody) => Ok(()),
            Some(DirectoryResponse::Silent) => Err(Refusal::Unavailable.into()),
            Some(DirectoryResponse::Person { .. }) => {
                Err(Invalid::with_message("duplicate", too_many_accounts()).into())
            }
        }
    }

    /// Makes the user depend on the duplicate's account, if that has replaced their own at the same provider.
    fn replace_creating_account(&self, state: &View, sub: Sub) -> Result<Vec<Change>, Invalid> {
        let accounts = state.creating_account(&self.user).zip(state.creating_account(&self.duplicate));
        let Some(((old_id, old), (new_id, new))) = accounts else { return Ok(Vec::new()) };
        if old.issuer != new.issuer || !state.is_awaiting_approval(&self.duplicate) {
            return Ok(Vec::new());
        }

        let mut changes = Vec::from(unlink_changes(&old_id, old)?);
        let source = UpstreamIdentity::new(&self.user, sub, &new.issuer);
        changes.push(Change::put(UpstreamIdentity::profile_source_cell_id(&new_id), &source)?);
        Ok(changes)
    }

    /// Deletes a duplicate that no source manages, and passes on its disabling and its scheduled offboarding.
    fn delete_unmanaged_duplicate(&self, on: &Context<'_>, sub: Sub) -> DecisionResult {
        let mut changes = Vec::new();
        if on.state.is_denied(status::USERS, &self.duplicate) && !on.state.is_awaiting_approval(&self.duplicate) {
            changes.extend(SetDisabled { name: self.user.clone(), disabled: true }.evaluate(on)?.1);
        }
        if let Some(schedule) = on.state.offboarding_schedule(&self.duplicate)
            && on.state.offboarding_schedule(&self.user).is_none_or(|own| own.at > schedule.at)
        {
            changes.push(Change::put(self.user.as_str(), &OffboardingSchedule { sub, ..schedule.clone() })?);
        }

        changes.extend(DeleteUser { name: self.duplicate.clone() }.evaluate(on)?.1);
        Ok(((), changes))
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
}

impl Decision for SeparateUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "separate_user";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let mut details = AuditDetails::new();
        details.extend(self.other.as_ref().map(|other| ("name".to_owned(), json!(other))));
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let state = on.state;
        let sub = subject_of(state, &self.user)?;
        let mut marks = Vec::new();
        let mut changes = Vec::new();

        if let Some(other) = &self.other {
            check_different("other", &self.user, other)?;
            marks.push(ScimMark::separation_id(sub, subject_of(state, other)?));
        } else {
            // Sources repeat their deactivations, which must not raise the alarm again.
            let leavers = state.recorded_possible_leavers().filter(|leaver| leaver.sub == sub);
            marks.extend(leavers.map(|leaver| ScimMark::separation_id(sub, leaver.provisioned)));
            marks.push(ScimMark::unmanaged_id(sub));
            changes = scim::clear_leaver_marks(state, &self.user);
        }

        changes.extend(marks.into_iter().filter(|mark| !state.has_scim_mark(mark)).map(Change::scim_mark));
        Ok(((), changes))
    }
}

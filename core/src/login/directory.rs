//! Checks the directory account of a user who signs in without their directory password, such as with a passkey or an
//! upstream provider. The sign-in succeeds only while that account is active.

mod recheck;

use std::collections::BTreeSet;

pub(super) use self::recheck::clear_revocation;
pub use self::recheck::{
    DirectoryAccount, DirectoryBatch, DirectoryUser, Recheck, RecheckOutcome, RecheckPlan, RecheckUser,
};
use super::upstream::ExternalIdentity;
use crate::request::{Change, Context, DirectoryQuery, DirectoryResponse, Outcome, Question, Work};
use crate::state::{Credential, DenialReason, View};

/// What the directory reports about a user who signs in without their password.
pub(crate) enum DirectoryStatus {
    /// The user does not belong to the directory.
    Unmanaged,
    /// The account is active. These changes update the user's groups from the directory.
    Active(Vec<Change>),
    /// The account was removed or locked.
    Inactive,
    /// The directory has to be asked first.
    NeedsQuery(Work),
    /// The directory is unavailable.
    Unavailable,
}

pub(crate) fn directory_status(on: &Context<'_>, user: &str) -> DirectoryStatus {
    let subject = on.state.credential(user).and_then(Credential::directory_subject);
    let Some(subject) = subject else { return DirectoryStatus::Unmanaged };
    // A node without a directory in its configuration cannot tell whether the directory still has the user.
    let Some(directory) = on.state.directory() else { return DirectoryStatus::Unavailable };
    match on.known.directory_response() {
        None => {
            DirectoryStatus::NeedsQuery(Work::QueryDirectory(DirectoryQuery::Person { subject: subject.to_owned() }))
        }
        Some(DirectoryResponse::Person { subject: found, claims })
            if found == subject && !claims.contains_key(ExternalIdentity::DENIAL_CLAIM) =>
        {
            let (upstream, subject) = (directory.name.clone(), found.clone());
            let identity = ExternalIdentity { upstream, subject, claims: claims.clone(), authenticated: None };
            let Some(sub) = on.state.user(user).map(|user| user.sub) else { return DirectoryStatus::Inactive };
            let mut changes = identity.sync_changes(on.state, directory, user, sub);
            changes.extend(clear_revocation(on.state, directory, found));
            DirectoryStatus::Active(changes)
        }
        Some(DirectoryResponse::Person { .. } | DirectoryResponse::Nobody) => DirectoryStatus::Inactive,
        Some(DirectoryResponse::Silent) => DirectoryStatus::Unavailable,
    }
}

/// Checks a user against the result of the last recheck, without asking the directory.
pub(super) fn check_cached_directory_status(state: &View, user: &str) -> Result<(), DenialReason> {
    if state.credential(user).and_then(Credential::directory_subject).is_none() {
        return Ok(());
    }
    // Without a directory, no recheck would notice that the account has ended.
    state.directory().ok_or(DenialReason::DirectorySilent)?;
    if state.is_inactive_in_directory(user) { Err(DenialReason::Ended) } else { Ok(()) }
}

/// Checks whether a directory user's account has been locked or removed.
pub struct IsDirectoryAccountInactive {
    /// The login name.
    pub user: String,
}

impl Question for IsDirectoryAccountInactive {
    /// Also `false` while the directory is unavailable.
    type Answer = bool;

    const NAME: &'static str = "has_ended";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        match directory_status(on, &self.user) {
            DirectoryStatus::NeedsQuery(work) => Outcome::Work(work),
            DirectoryStatus::Inactive => Outcome::answer(true),
            DirectoryStatus::Unmanaged | DirectoryStatus::Active(_) | DirectoryStatus::Unavailable => {
                Outcome::answer(false)
            }
        }
    }
}

/// The directory status of a user who has never signed in to this cluster.
pub(crate) enum NewUserStatus {
    /// The directory has no such user, or no directory is configured.
    NotFound,
    /// The directory account may not sign in.
    Inactive,
    /// The groups that the user would receive at their first sign-in.
    Active(BTreeSet<String>),
    /// The directory has to be asked first.
    NeedsQuery(Work),
    /// The directory is unavailable.
    Unavailable,
}

pub(crate) fn new_user_status(on: &Context<'_>, username: &str) -> NewUserStatus {
    let Some(directory) = on.state.directory() else { return NewUserStatus::NotFound };
    match on.known.directory_response() {
        None => {
            NewUserStatus::NeedsQuery(Work::QueryDirectory(DirectoryQuery::Named { username: username.to_owned() }))
        }
        Some(DirectoryResponse::Person { claims, .. }) if claims.contains_key(ExternalIdentity::DENIAL_CLAIM) => {
            NewUserStatus::Inactive
        }
        Some(DirectoryResponse::Person { subject, claims }) => {
            let (upstream, subject, claims) = (directory.name.clone(), subject.clone(), claims.clone());
            let identity = ExternalIdentity { upstream, subject, claims, authenticated: None };
            NewUserStatus::Active(identity.initial_groups(on.state, directory))
        }
        Some(DirectoryResponse::Nobody) => NewUserStatus::NotFound,
        Some(DirectoryResponse::Silent) => NewUserStatus::Unavailable,
    }
}

//! Decides which users are notified that their password or factors have changed. It examines a request's changes
//! instead of its parameters, so it covers every way of making them.

use std::collections::{BTreeMap, BTreeSet};

use crate::compact::CollectTree;
use crate::request::Change;
use crate::state::{Authenticator, CollectionValue, Credential, Passkey, RecoveryCodes, Sub, View};

/// A change to how a user signs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CredentialEvent {
    /// The password was set or replaced.
    PasswordSet,
    /// The password was removed.
    PasswordRemoved,
    /// An authenticator app was added or replaced.
    AuthenticatorAdded,
    /// The authenticator app was removed.
    AuthenticatorRemoved,
    /// A passkey was added.
    PasskeyAdded,
    /// A passkey was removed.
    PasskeyRemoved,
    /// New recovery codes were created.
    RecoveryCodesCreated,
    /// Two-factor authentication was turned off or reset.
    TwoFactorRemoved,
}

/// The email that one user receives about one request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CredentialNotice {
    /// The user's key.
    pub user: String,
    /// The user's address before the request, which may also replace it.
    pub address: String,
    /// What changed.
    pub events: BTreeSet<CredentialEvent>,
}

impl CredentialNotice {
    /// The notices for making `changes` to the state `before`.
    pub(crate) fn from_changes(changes: &[Change], before: &View) -> Vec<CredentialNotice> {
        if changes.is_empty() || !before.notifies_credential_changes() {
            return Vec::new();
        }
        // Only the last change of each cell takes effect.
        let cells =
            changes.iter().filter_map(|change| Some((change.cell()?, change))).collect_tree::<BTreeMap<_, _>>();
        let mut users: BTreeMap<&str, BTreeSet<CredentialEvent>> = BTreeMap::new();
        for (user, event) in cells.values().filter_map(|change| credential_event(change, before)) {
            users.entry(user).or_default().insert(event);
        }
        // Deleting a user also removes their credentials, which is not a change to notify them of.
        for (cell, change) in &cells {
            let is_deleted_user = cell.collection == Sub::COLLECTION && matches!(change, Change::Remove(_));
            if is_deleted_user {
                users.remove(&*cell.id);
            }
        }
        let notices = users.into_iter().filter_map(|(user, events)| {
            // The request may also replace the address, and the notice must reach its previous owner.
            let profile = before.user(user)?.profile;
            // An unverified address may not belong to the user.
            let address = profile.email.clone().filter(|_| profile.email_verified != Some(false))?;
            Some(CredentialNotice { user: user.to_owned(), address, events })
        });
        notices.collect()
    }
}

/// The user whose credentials a change affects, and how.
fn credential_event<'a>(change: &'a Change, before: &'a View) -> Option<(&'a str, CredentialEvent)> {
    use CredentialEvent::*;
    let cell = change.cell()?;
    let (id, value) = (&*cell.id, if let Change::Put(_, value) = change { Some(value) } else { None });
    let (event, is_effective) = match (cell.collection, value) {
        (Credential::COLLECTION, Some(value)) => (PasswordSet, !value.read::<Credential>()?.is_in_directory()),
        (Credential::COLLECTION, None) => (PasswordRemoved, !before.credential(id)?.is_in_directory()),
        (Authenticator::COLLECTION, Some(_)) => (AuthenticatorAdded, true),
        (Authenticator::COLLECTION, None) => (AuthenticatorRemoved, before.authenticator(id).is_some()),
        (RecoveryCodes::COLLECTION, Some(value)) => {
            // Signing in with a code stores the remaining ones.
            let (former, codes) = (before.recovery_codes(id).unwrap_or_default(), value.read::<RecoveryCodes>()?);
            (RecoveryCodesCreated, codes.hashes.iter().any(|hash| !former.contains(&**hash)))
        }
        (RecoveryCodes::COLLECTION, None) => (TwoFactorRemoved, before.recovery_codes(id).is_some()),
        (Passkey::COLLECTION, Some(value)) => return Some((&value.read::<Passkey>()?.owner, PasskeyAdded)),
        (Passkey::COLLECTION, None) => {
            return Some((&before.passkey(&before.get::<Passkey>(id)?.credential)?.owner, PasskeyRemoved));
        }
        _ => return None,
    };
    is_effective.then_some((id, event))
}

//! Prevents privilege escalation through credential resets. A credential is *exposed* if a less privileged role, such
//! as the help desk, could have chosen it. This module records such credentials in the user's [`Exposure`]. It
//! examines a request's changes instead of its parameters, so it covers every way of setting a credential.
//!
//! A record only grows, except in [`clear_exposure`], which needs a trusted channel and revokes the user's sessions.
//! Concurrent records merge to their union, and email addresses are never cleared.

use std::collections::BTreeSet;

use crate::fault::Invalid;
use crate::request::{Actor, Change, Revocation};
use crate::state::{
    Alias, Authenticator, CellId, CollectionValue, Credential, Exposure, ImportedPassword, Membership, Namespace,
    Passkey, Permission, Profile, SectionName, StoredSection, Sub, TokenGrant, TotpKey, UpstreamIdentity, Value,
    View,
};

/// Who controls how a credential is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CredentialChannel {
    /// An administrator, the operator, or a mailbox that no lesser role has chosen.
    Trusted,
    /// The help desk, or an API token without the `administrators` grant, or a mail server that it has configured.
    LessPrivileged,
    /// A mailbox that a lesser role has chosen.
    ExposedMailbox,
    /// The signed-in user, who is a lesser role if that role could have chosen one of the existing credentials.
    Session,
}

/// What a change does to a user's credentials.
enum CredentialEdit {
    Password,
    Factor,
    UpstreamLink(String),
    EmailAddress(String),
}

impl CredentialChannel {
    /// The channel of an administrative request.
    pub(crate) fn for_actor(state: &View, actor: &Actor) -> CredentialChannel {
        match actor {
            Actor::Operator => CredentialChannel::Trusted,
            Actor::User(user) if state.is_admin(user) => CredentialChannel::Trusted,
            // A SCIM source decides who signs in as its users, so its changes count like those of a provider.
            Actor::ApiToken(token) if token.source.is_some() => CredentialChannel::Session,
            Actor::ApiToken(token) => CredentialChannel::for_token(state, &token.id),
            Actor::User(_) | Actor::Anonymous(_) | Actor::Client(_) => CredentialChannel::LessPrivileged,
        }
    }

    /// The channel of an API token, and of the links that it was shown.
    pub(crate) fn for_token(state: &View, id: &str) -> CredentialChannel {
        let grant = Permission::Granted(TokenGrant::Administrators);
        let is_granted = state.token_access(id).is_some_and(|access| access.check(grant).is_ok());
        if is_granted { CredentialChannel::Trusted } else { CredentialChannel::LessPrivileged }
    }

    /// Adds the records for the credentials that `changes` set through this channel. A record is written even if it is
    /// unchanged, so that a concurrent reset does not clear a credential that it has not replaced.
    pub(crate) fn record_exposure(self, state: &View, changes: &mut Vec<Change>) {
        if self == CredentialChannel::LessPrivileged {
            // A reset of the factors by a less privileged role must not clear their exposure.
            changes.retain(|change| change.cell().is_none_or(|cell| cell.collection != Exposure::COLLECTION));
        }
        let mut edits =
            Vec::from_iter(changes.iter().filter_map(|change| CredentialEdit::from_change(state, change)));
        if self == CredentialChannel::LessPrivileged {
            edits.extend(changes.iter().filter_map(|change| CredentialEdit::from_rename(state, change)).flatten());
        }
        if self == CredentialChannel::Session {
            // A request that writes the record has already been recorded under its actual channel.
            edits.retain(|(user, _)| {
                state.has_exposed_credential(user)
                    && exposure_record_id(state, user, changes)
                        .is_some_and(|id| pending_value::<Exposure>(changes, &id).is_none())
            });
        }
        for (user, edit) in edits {
            match (self, edit) {
                (CredentialChannel::Trusted, CredentialEdit::Password) => {
                    clear_exposure(state, &user, changes, |record| {
                        record.password = false;
                        record.accounts.retain(|id| id == Exposure::WILDCARD || may_be_linked(state, id, &user));
                    })
                }
                // Rewrite the unchanged record, so that a concurrent reset does not clear it.
                (CredentialChannel::Trusted, _) => edit_accepted_groups(state, &user, changes, |_| {}),
                (_, edit) => {
                    let mut record = exposure_after_changes(state, &user, changes).unwrap_or_default();
                    // An acceptance does not extend to a credential that is exposed after the accepted ones were replaced.
                    if self == CredentialChannel::LessPrivileged || !record.has_credential() {
                        record.accepted.clear();
                    }
                    edit.mark_exposed(&mut record);
                    store_exposure(state, &user, &record, changes);
                }
            }
        }
        self.record_mail_settings(state, changes);
    }

    /// Records who controls the mail settings. An administrator's edit may keep a lesser role's values, so only an
    /// administrator's removal, which wins over concurrent edits, clears the record.
    fn record_mail_settings(self, state: &View, changes: &mut Vec<Change>) {
        let is_mail = |cell: &CellId| {
            cell.collection == StoredSection::COLLECTION && SectionName::parse(&cell.id) == Some(SectionName::Mail)
        };
        let Some(change) = changes.iter().rfind(|change| change.cell().is_some_and(is_mail)) else { return };
        let is_removal =
            matches!(change, Change::Put(_, value) if value.read::<StoredSection>().is_some_and(|it| it.is_removed));
        if self == CredentialChannel::LessPrivileged {
            changes.push(exposure_change(Exposure::MAIL_SETTINGS, &Exposure::default()));
        } else if self == CredentialChannel::Trusted && is_removal {
            changes.extend(Change::remove_if_present::<Exposure>(state, Exposure::MAIL_SETTINGS));
        }
    }
}

impl CredentialEdit {
    /// The user for whom a change sets a credential, and its kind.
    fn from_change(state: &View, change: &Change) -> Option<(String, CredentialEdit)> {
        let Change::Put(CellId { collection, id }, value) = change else { return None };
        match *collection {
            Credential::COLLECTION => Some((id.to_string(), CredentialEdit::Password)),
            Authenticator::COLLECTION | TotpKey::COLLECTION => Some((id.to_string(), CredentialEdit::Factor)),
            Passkey::COLLECTION => Some((value.read::<Passkey>()?.owner.clone(), CredentialEdit::Factor)),
            // The collection's other cells, which list and describe accounts, have a control character in their IDs.
            UpstreamIdentity::COLLECTION if !id.contains(char::is_control) => {
                let account = value.read::<UpstreamIdentity>().filter(|account| !account.is_removed)?;
                Some((account.user.clone(), CredentialEdit::UpstreamLink(id.to_string())))
            }
            Profile::COLLECTION => {
                let address = value.read::<Profile>()?.email.as_deref()?;
                let former = state.user(id).and_then(|user| user.profile.email.as_deref());
                (former != Some(address)).then(|| (id.to_string(), CredentialEdit::EmailAddress(address.to_owned())))
            }
            _ => None,
        }
    }

    /// Roles are granted by name, so giving a name to an existing user chooses all the credentials behind that name.
    fn from_rename(state: &View, change: &Change) -> Option<Vec<(String, CredentialEdit)>> {
        let Change::Put(CellId { collection: Alias::COLLECTION, id }, value) = change else { return None };
        let (user, _) = Namespace::Users.split_id(id)?;
        value.read::<Alias>().filter(|alias| alias.name != user)?;
        let address = state.user(user)?.profile.email.clone().map(CredentialEdit::EmailAddress);
        let accounts = state.listed_accounts(user).into_iter().map(CredentialEdit::UpstreamLink);
        let edits = [CredentialEdit::Password, CredentialEdit::Factor].into_iter().chain(address).chain(accounts);
        Some(edits.map(|edit| (user.to_owned(), edit)).collect())
    }

    fn mark_exposed(self, record: &mut Exposure) {
        match self {
            CredentialEdit::Password => record.password = true,
            CredentialEdit::Factor => record.factors = true,
            CredentialEdit::UpstreamLink(id) => _ = record.accounts.insert(id),
            // Former addresses stay on record, because a merge or a configuration can bring them back.
            CredentialEdit::EmailAddress(address) => _ = record.addresses.insert(Exposure::address_hash(&address)),
        }
        *record = std::mem::take(record).bounded();
    }
}

/// Whether any concurrent value links an account to the user. A link that lost against another user's takes effect if
/// that user has concurrently unlinked the account.
fn may_be_linked(state: &View, id: &str, user: &str) -> bool {
    let all = state.cells.get(&CellId::of::<UpstreamIdentity>(id)).into_iter().flat_map(|cell| cell.siblings());
    all.filter_map(|sibling| sibling.value.read::<UpstreamIdentity>()).any(|it| it.user == user && !it.is_removed)
}

/// The value that `changes` leave in a cell, if they change it.
fn pending_value<T: CollectionValue + Clone>(changes: &[Change], id: &str) -> Option<Option<T>> {
    let cell = CellId::of::<T>(id);
    Some(match changes.iter().rfind(|change| change.cell() == Some(&cell))? {
        Change::Put(_, value) => value.read().cloned(),
        _ => None,
    })
}

fn exposure_change(id: &str, record: &Exposure) -> Change {
    Change::Put(CellId::of::<Exposure>(id), Value::from_bytes(&crate::codec::to_cbor(record)))
}

/// The ID of the record of a user, whom `changes` may create.
fn exposure_record_id(state: &View, user: &str, changes: &[Change]) -> Option<String> {
    let sub = state.user(user).map(|user| user.sub).or_else(|| pending_value::<Sub>(changes, user).flatten())?;
    Some(Exposure::id(user, sub))
}

/// A user's record after `changes`, without the acceptances of former memberships.
pub(super) fn exposure_after_changes(state: &View, user: &str, changes: &[Change]) -> Option<Exposure> {
    let id = exposure_record_id(state, user, changes)?;
    pending_value(changes, &id).unwrap_or_else(|| {
        let mut record = state.exposure_record(&id)?;
        record.accepted.retain(|group| state.is_member(user, group));
        Some(record)
    })
}

fn store_exposure(state: &View, user: &str, record: &Exposure, changes: &mut Vec<Change>) {
    let Some(id) = exposure_record_id(state, user, changes) else { return };
    let cell = CellId::of::<Exposure>(id.as_str());
    changes.retain(|change| change.cell() != Some(&cell));
    changes.push(match record.has_credential() || !record.addresses.is_empty() {
        true => exposure_change(&id, record),
        false => Change::Remove(cell),
    });
}

/// Edits the set of groups to which an administrator added the user despite the exposure, if the user has a record.
fn edit_accepted_groups(
    state: &View,
    user: &str,
    changes: &mut Vec<Change>,
    edit: impl FnOnce(&mut BTreeSet<String>),
) {
    if let Some(mut record) = exposure_after_changes(state, user, changes) {
        edit(&mut record.accepted);
        store_exposure(state, user, &record, changes);
    }
}

/// Clears the exposure of the credentials that `changes` replace or remove, and revokes everything that was obtained
/// with them.
fn clear_exposure(state: &View, user: &str, changes: &mut Vec<Change>, edit: impl FnOnce(&mut Exposure)) {
    let Some(mut record) = exposure_after_changes(state, user, changes) else { return };
    if !changes.iter().any(|change| change.revokes_user(user)) {
        changes.extend(Change::revoke(Revocation::User(user), state));
    }
    edit(&mut record);
    store_exposure(state, user, &record, changes);
}

/// Records that an administrator adds a user to a group by hand.
pub(crate) fn record_accepted_group(state: &View, user: &str, group: &str, changes: &mut Vec<Change>) {
    if state.confers_role(group) && state.has_exposed_credential(user) {
        edit_accepted_groups(state, user, changes, |accepted| _ = accepted.insert(group.to_owned()));
    }
}

/// Removes the acceptance of each membership that `changes` end. A membership can also end in a merge, so a new one
/// discards the acceptance that its predecessor has left.
pub(crate) fn prune_accepted_groups(state: &View, changes: &mut Vec<Change>) {
    let affected = |change: &Change| {
        let cell = change.cell().filter(|cell| cell.collection == Membership::COLLECTION)?;
        let (user, group) = Membership::parse(&cell.id)?;
        let is_accepted = state.stored_exposure(user)?.accepted.contains(group);
        is_accepted.then(|| (user.to_owned(), matches!(change, Change::Remove(_)).then(|| group.to_owned())))
    };
    let users: Vec<_> = changes.iter().filter_map(affected).collect();
    for (user, left) in users {
        // `edit_accepted_groups` starts from a record without the acceptances of former memberships.
        edit_accepted_groups(state, &user, changes, |accepted| accepted.retain(|group| Some(group) != left.as_ref()));
    }
}

/// Adds the changes that remove a user's second factors and passkeys.
pub(crate) fn remove_factors(state: &View, user: &str, sub: Sub, changes: &mut Vec<Change>) -> Result<(), Invalid> {
    changes.extend(state.factor_cells(user).into_iter().map(Change::Remove));
    changes.push(Change::put(user, &state.incremented_resets(user, sub))?);
    clear_exposure(state, user, changes, |record| record.factors = false);
    Ok(())
}

/// Adds to a password reset the removal of all other credentials that withhold a role.
pub(super) fn remove_exposed_credentials(
    state: &View,
    user: &str,
    sub: Sub,
    changes: &mut Vec<Change>,
) -> Result<(), Invalid> {
    let Some(exposure) = state.exposure(user).filter(|_| state.has_withheld_role(user)) else { return Ok(()) };
    if exposure.factors {
        remove_factors(state, user, sub, changes)?;
    }
    let ids = match exposure.accounts.contains(Exposure::WILDCARD) {
        // The record no longer lists the exposed accounts, so every linked account is examined.
        true => state.ids(UpstreamIdentity::COLLECTION, "").map(|id| id.to_string()).collect(),
        false => exposure.accounts,
    };
    for id in ids.iter().filter(|id| !id.contains(char::is_control) && may_be_linked(state, id, user)) {
        match state.last_upstream_identity(id) {
            Some(account) if account.sub == sub => changes.extend(super::account::unlink_changes(id, account)?),
            // Writing the other user's link again discards this user's concurrent one.
            Some(account) => changes.push(Change::put(id.as_str(), account)?),
            None => {}
        }
    }
    clear_exposure(state, user, changes, |record| record.accounts.clear());
    Ok(())
}

/// The changes that remove a user's password and sessions, if the password is the only exposed credential.
pub(super) fn remove_exposed_password(state: &View, user: &str) -> Option<Vec<Change>> {
    state.exposure(user).filter(|record| record.password && !record.factors && record.accounts.is_empty())?;
    if state.credential(user).is_some_and(Credential::is_in_directory) {
        return None;
    }
    let mut changes = vec![Change::remove::<Credential>(user)];
    changes.extend(Change::remove_if_present::<ImportedPassword>(state, user));
    clear_exposure(state, user, &mut changes, |record| record.password = false);
    Some(changes)
}

//! Keeps each user's [`Exposure`] up to date. It examines a request's changes instead of its parameters, so it covers
//! every way of setting a credential.

use std::collections::BTreeMap;

use crate::ask::{Actor, Change, Revocation};
use crate::fault::Invalid;
use crate::state::{
    Authenticator, CellId, Credential, Exposure, ImportedPassword, Member, Membership, Passkey, Permission, Profile,
    SectionName, StoredSection, Sub, TokenGrant, TotpKey, UpstreamIdentity, Value, View,
};

/// Who controls how a credential is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    /// An administrator, the operator, or a mailbox that no lesser role has chosen.
    Trusted,
    /// The help desk, or an API token without the `administrators` grant, or a mail server that it has configured.
    Lesser,
    /// A mailbox that a lesser role has chosen.
    ExposedMailbox,
    /// The signed-in user, who is a lesser role if that role could have chosen one of the existing credentials.
    Session,
}

/// What a change does to a user's credentials.
enum Edit<'a> {
    Password,
    Factor,
    Link(&'a str),
    Unlink(&'a str),
    Address(&'a str),
}

impl Channel {
    /// The channel of an administrative request.
    pub fn of_actor(state: &View, actor: &Actor) -> Channel {
        match actor {
            Actor::Operator => Channel::Trusted,
            Actor::User(user) if state.is_admin(user) => Channel::Trusted,
            Actor::ApiToken(token) => Channel::of_token(state, &token.id),
            Actor::User(_) | Actor::Anonymous(_) | Actor::Client(_) => Channel::Lesser,
        }
    }

    /// The channel of an API token, and of the links that it was shown.
    pub fn of_token(state: &View, id: &str) -> Channel {
        let grant = Permission::Granted(TokenGrant::Administrators);
        let is_granted = state.token_access(id).is_some_and(|access| access.check(grant).is_ok());
        if is_granted { Channel::Trusted } else { Channel::Lesser }
    }

    /// Adds the records for the credentials that `changes` set through this channel. A record is written even if it is
    /// unchanged, so that a concurrent reset does not clear a credential that it has not replaced.
    pub fn record(self, state: &View, changes: &mut Vec<Change>) {
        let mut records: BTreeMap<String, Exposure> = BTreeMap::new();
        for (user, edit) in changes.iter().filter_map(|change| Edit::of(state, change)) {
            let stored = state.exposure(user);
            if (stored.is_none() && self != Channel::Lesser) || !state.knows(Exposure::COLLECTION) {
                continue;
            }
            let pending = pending::<Exposure>(changes, user);
            let is_exposed = match self {
                // The request has already been recorded under its actual channel.
                Channel::Session if pending.is_some() => continue,
                Channel::Session => stored.as_ref().is_some_and(Exposure::has_credential),
                Channel::Trusted => false,
                Channel::Lesser | Channel::ExposedMailbox => true,
            };
            let record = records.entry(user.to_owned()).or_insert(pending.unwrap_or(stored).unwrap_or_default());
            // An acceptance does not extend to a credential that is exposed after the accepted ones were replaced.
            if self == Channel::Lesser || !record.has_credential() {
                record.accepted.clear();
            }
            edit.apply(record, is_exposed);
        }
        for (user, record) in records {
            let sub = pending::<Sub>(changes, &user).flatten().or_else(|| state.get(&user).copied());
            store(&user, &Exposure { sub, ..record }, changes);
        }
        self.record_mail_settings(state, changes);
    }

    /// Records who controls the mail settings. An administrator's edit may keep a lesser role's values, so only a new
    /// section is trusted again.
    fn record_mail_settings(self, state: &View, changes: &mut Vec<Change>) {
        let is_mail = |cell: &CellId| {
            cell.collection == StoredSection::COLLECTION && SectionName::parse(&cell.id) == Some(SectionName::Mail)
        };
        if !changes.iter().filter_map(Change::cell).any(is_mail) || !state.knows(Exposure::COLLECTION) {
            return;
        }
        if self == Channel::Lesser {
            changes.push(put(Exposure::MAIL_SETTINGS, &Exposure::default()));
        } else if self == Channel::Trusted && state.section(&SectionName::Mail).is_none() {
            changes.extend(Change::remove_if_present::<Exposure>(state, Exposure::MAIL_SETTINGS));
        }
    }
}

impl<'a> Edit<'a> {
    /// The user whose credentials a change affects, and how.
    fn of(state: &View, change: &'a Change) -> Option<(&'a str, Edit<'a>)> {
        let Change::Put(CellId { collection, id }, value) = change else { return None };
        match *collection {
            Credential::COLLECTION => Some((id, Edit::Password)),
            Authenticator::COLLECTION | TotpKey::COLLECTION => Some((id, Edit::Factor)),
            Passkey::COLLECTION => Some((&value.read::<Passkey>()?.owner, Edit::Factor)),
            // The collection's other cells, which list and describe accounts, have a control character in their IDs.
            UpstreamIdentity::COLLECTION if !id.contains(char::is_control) => {
                let account = value.read::<UpstreamIdentity>()?;
                Some((&account.user, if account.is_removed { Edit::Unlink(id) } else { Edit::Link(id) }))
            }
            Profile::COLLECTION => {
                let address = value.read::<Profile>()?.email.as_deref()?;
                let former = state.user(id).and_then(|user| user.profile.email.as_deref());
                (former != Some(address)).then_some((id, Edit::Address(address)))
            }
            _ => None,
        }
    }

    fn apply(&self, record: &mut Exposure, is_exposed: bool) {
        match *self {
            Edit::Password => record.password = is_exposed,
            Edit::Factor => record.factors |= is_exposed,
            Edit::Link(id) => record.accounts.extend(is_exposed.then(|| id.to_owned())),
            Edit::Unlink(id) => _ = record.accounts.remove(id),
            Edit::Address(address) if is_exposed => record.addresses = [address.to_owned()].into(),
            // The former address stays on record, because a merge or a configuration can bring it back.
            Edit::Address(_) => {}
        }
    }
}

/// The value that `changes` leave in a cell, if they change it.
fn pending<T: Member + Clone>(changes: &[Change], id: &str) -> Option<Option<T>> {
    let cell = CellId::of::<T>(id);
    Some(match changes.iter().rfind(|change| change.cell() == Some(&cell))? {
        Change::Put(_, value) => value.read().cloned(),
        _ => None,
    })
}

fn put(id: &str, record: &Exposure) -> Change {
    Change::Put(CellId::of::<Exposure>(id), Value::from_bytes(&crate::codec::bytes_of(record)))
}

fn store(user: &str, record: &Exposure, changes: &mut Vec<Change>) {
    let cell = CellId::of::<Exposure>(user);
    changes.retain(|change| change.cell() != Some(&cell));
    changes.push(match record.has_credential() || !record.addresses.is_empty() {
        true => put(user, record),
        false => Change::Remove(cell),
    });
}

/// Changes a user's record, if there is one.
pub(crate) fn amend(state: &View, user: &str, changes: &mut Vec<Change>, edit: impl FnOnce(&mut Exposure)) {
    if let Some(mut record) = pending(changes, user).unwrap_or_else(|| state.exposure(user)) {
        edit(&mut record);
        store(user, &record, changes);
    }
}

/// Records that an administrator adds a user to a group by hand.
pub(crate) fn accept(state: &View, user: &str, group: &str, changes: &mut Vec<Change>) {
    if state.confers_role(group) && state.exposure(user).is_some_and(|record| record.has_credential()) {
        amend(state, user, changes, |record| _ = record.accepted.insert(group.to_owned()));
    }
}

/// Removes the acceptance of each membership that `changes` end. A membership can also end in a merge or on an older
/// build, so a new one discards the acceptance that its predecessor has left.
pub(crate) fn end_acceptances(state: &View, changes: &mut Vec<Change>) {
    let affected = |change: &Change| {
        let cell = change.cell().filter(|cell| cell.collection == Membership::COLLECTION)?;
        let (user, group) = Membership::parse(&cell.id)?;
        let is_accepted = state.stored_exposure(user)?.accepted.contains(group);
        is_accepted.then(|| (user.to_owned(), matches!(change, Change::Remove(_)).then(|| group.to_owned())))
    };
    let users: Vec<_> = changes.iter().filter_map(affected).collect();
    for (user, left) in users {
        // `amend` starts from a record without the acceptances of former memberships.
        amend(state, &user, changes, |record| record.accepted.retain(|group| Some(group) != left.as_ref()));
    }
}

/// Adds the changes that remove a user's second factors and passkeys. The caller revokes the sessions.
pub(crate) fn remove_factors(state: &View, user: &str, sub: Sub, changes: &mut Vec<Change>) -> Result<(), Invalid> {
    changes.extend(state.factor_cells(user).into_iter().map(Change::Remove));
    if let Some(resets) = state.after_reset(user, sub) {
        changes.push(Change::put(user, &resets)?);
    }
    amend(state, user, changes, |record| record.factors = false);
    Ok(())
}

/// Adds to a password reset the removal of all other credentials that withhold a role.
pub(super) fn restore_role(state: &View, user: &str, sub: Sub, changes: &mut Vec<Change>) -> Result<(), Invalid> {
    let Some(exposure) = state.exposure(user).filter(|_| state.has_withheld_role(user)) else { return Ok(()) };
    if exposure.factors {
        remove_factors(state, user, sub, changes)?;
    }
    for id in &exposure.accounts {
        if let Some(account) = state.upstream_identity(id).filter(|account| account.sub == sub) {
            changes.extend(super::account::unlink(id, account)?);
        }
    }
    amend(state, user, changes, |record| record.accounts.clear());
    Ok(())
}

/// The changes that remove a user's password and sessions, if the password is the only exposed credential.
pub(super) fn remove_password(state: &View, user: &str) -> Option<Vec<Change>> {
    state.exposure(user).filter(|record| record.password && !record.factors && record.accounts.is_empty())?;
    if state.credential(user).is_some_and(Credential::is_in_directory) {
        return None;
    }
    let mut changes = vec![Change::remove::<Credential>(user)];
    changes.extend(Change::remove_if_present::<ImportedPassword>(state, user));
    changes.extend(Change::revoke(Revocation::User(user), state));
    amend(state, user, &mut changes, |record| record.password = false);
    Some(changes)
}

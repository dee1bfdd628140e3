//! Defines whether a user is active, and reads such users for listings. [`View::user`] keeps every profile that it
//! decodes in memory, so a listing of all users would multiply a node's memory use.

use std::borrow::Cow;

use crate::codec;
use crate::state::settings::merged_section::DIRECTORY_SOURCE_NAME;
use crate::state::{CollectionValue, Credential, Profile, Sub, UpstreamIdentity, View, status};

impl View {
    /// Whether a user exists, is not disabled, and has not lost the external account on which they depend.
    pub fn is_active_user(&self, name: &str) -> bool {
        self.peek_enabled_user(name).is_some()
    }

    /// Whether the directory or the provider that created a user no longer admits them.
    pub(crate) fn has_lost_external_account(&self, user: &str) -> bool {
        self.is_inactive_in_directory(user) || self.is_refused_by_provider(user)
    }

    /// Whether the account that created a user was in none of the provider's allowed groups at its last sign-in.
    pub fn is_refused_by_provider(&self, user: &str) -> bool {
        self.listed_accounts(user).iter().any(|account| self.has_revocation_record(account, user))
    }

    fn has_revocation_record(&self, account: &str, user: &str) -> bool {
        // Compare subject IDs, so that the record does not apply to a later user with the same name.
        let record = self.get::<UpstreamIdentity>(&UpstreamIdentity::revocation_cell_id(account));
        record.is_some_and(|record| self.get::<Sub>(user) == Some(&record.sub))
    }

    /// Whether the last recheck found the user's directory account locked or removed. The next successful lookup or
    /// sign-in ends this. It does not depend on the settings, so removing the directory activates no former user.
    pub(crate) fn is_inactive_in_directory(&self, user: &str) -> bool {
        // Without any record, a listing need not decode every user's credential.
        let prefix = UpstreamIdentity::revocation_cell_id("");
        if !self.ids(UpstreamIdentity::COLLECTION, &prefix).next().is_some_and(|id| id.starts_with(&prefix)) {
            return false;
        }
        let Some(subject) = self.credential(user).and_then(Credential::directory_subject) else { return false };
        self.has_revocation_record(&UpstreamIdentity::id(DIRECTORY_SOURCE_NAME, subject), user)
    }

    /// The cells that decide whether a user has lost their account in the directory or at a provider.
    pub(in crate::state) fn external_revocation_cells(&self, user: &str) -> Vec<String> {
        let subject = self.credential(user).and_then(Credential::directory_subject);
        let directory = subject.map(|subject| UpstreamIdentity::id(DIRECTORY_SOURCE_NAME, subject));
        let accounts = self.listed_accounts(user).into_iter().chain(directory);
        accounts.map(|account| UpstreamIdentity::revocation_cell_id(&account)).collect()
    }

    /// The subject identifier and the profile that [`View::user`] returns, if the user is
    /// [active](View::is_active_user).
    pub(crate) fn peek_enabled_user(&self, name: &str) -> Option<(Sub, Box<Cow<'_, Profile>>)> {
        let sub = *self.get::<Sub>(name).filter(|_| !self.is_denied(status::USERS, name))?;
        if self.has_lost_external_account(name) {
            return None;
        }
        if self.is_contested(name, sub) {
            return None;
        }
        let mut siblings = self.cell(Profile::COLLECTION, name)?.siblings();
        let only = siblings.next().filter(|_| siblings.next().is_none());
        let profile = only.and_then(|sibling| codec::from_cbor::<Profile>(sibling.value.raw()).ok());
        let profile = match profile.filter(|own| own.sub.is_none_or(|owner| owner == sub) && own.check().is_ok()) {
            Some(profile) => Cow::Owned(profile),
            // Conflicts are rare, and are resolved in one place.
            None => Cow::Borrowed(self.user(name)?.profile),
        };
        Some((sub, Box::new(profile)))
    }
}

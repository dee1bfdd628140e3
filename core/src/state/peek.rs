//! Reads users for listings. [`View::user`] keeps every profile that it decodes in memory, so a listing of all users
//! would multiply a node's memory use.

use std::borrow::Cow;

use super::{CollectionValue, Profile, Sub, View, status};
use crate::codec;

impl View {
    /// The subject identifier and the profile that [`View::user`] returns, unless the user is disabled.
    pub(crate) fn peek_enabled_user(&self, name: &str) -> Option<(Sub, Box<Cow<'_, Profile>>)> {
        let sub = *self.get::<Sub>(name).filter(|_| !self.is_denied(status::USERS, name))?;
        if self.contested_subject(name, sub).is_some() {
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

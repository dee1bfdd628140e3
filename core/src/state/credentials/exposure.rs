//! Prevents privilege escalation by recording which of a user's credentials a less privileged caller could have
//! chosen: the help desk, or an API token without the `administrators` grant. Membership in a role group has no
//! effect while the user has such an exposed credential.
//!
//! The record has its own cell, so that it survives the user's deletion: a merge or an import can restore the user with
//! their linked accounts.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::fault::Invalid;
use crate::state::{Collection, CollectionValue, SectionName, Sub, View};

/// Separates the login name and the subject identifier in the ID of a record.
const SEPARATOR: char = '\u{1f}';

/// The credentials of a user that a less privileged caller could have chosen, stored under [`Exposure::id`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Exposure {
    /// The password.
    #[n(1)]
    pub password: bool,
    /// A passkey or the authenticator app.
    #[n(2)]
    pub factors: bool,
    /// The IDs of linked upstream accounts.
    #[n(3)]
    pub accounts: BTreeSet<String>,
    /// Hashes of email addresses. An address withholds no role, but a credential that is set through it does.
    #[n(4)]
    pub addresses: BTreeSet<String>,
    /// The role groups to which an administrator has added the user by hand despite this record. An entry ends with
    /// the membership.
    #[n(5)]
    pub accepted: BTreeSet<String>,
}

impl CollectionValue for Exposure {
    const COLLECTION: Collection = Collection(72);
    const NAME: &'static str = "credential_exposures";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl Exposure {
    /// The ID of an empty record that exists while the mail settings contain a lesser role's changes. No login name
    /// has a control character.
    pub(crate) const MAIL_SETTINGS: &str = "\u{1}mail";
    /// The most accounts or addresses that a record lists. Beyond this number, all count as exposed.
    pub const MAX_LISTED: usize = 32;
    /// The entry that stands for all accounts or addresses.
    pub(crate) const WILDCARD: &str = "*";

    /// The ID of a user's record. Another user with the same name never overwrites it.
    pub fn id(user: &str, sub: Sub) -> String {
        format!("{user}{SEPARATOR}{sub}")
    }

    pub(crate) fn user_from_id(id: &str) -> &str {
        id.split_once(SEPARATOR).map_or(id, |(user, _)| user)
    }

    pub(crate) fn address_hash(address: &str) -> String {
        blake3::hash(address.to_lowercase().as_bytes()).to_hex()[..32].to_owned()
    }

    /// Whether a lesser role could have chosen this address.
    pub fn has_address(&self, address: &str) -> bool {
        self.addresses.contains(Self::WILDCARD) || self.addresses.contains(&Self::address_hash(address))
    }

    /// Whether a lesser role may be able to sign in as the user.
    pub fn has_credential(&self) -> bool {
        self.password || self.factors || !self.accounts.is_empty()
    }

    /// Replaces each list that is too long by one that matches everything. Dropping an entry would mark it as safe.
    pub(crate) fn bounded(mut self) -> Exposure {
        for list in [&mut self.accounts, &mut self.addresses] {
            if list.len() > Exposure::MAX_LISTED {
                *list = [Exposure::WILDCARD.to_owned()].into();
            }
        }
        self
    }

    /// Combines concurrent records. The stricter value of each field wins.
    fn merge(self, other: Exposure) -> Exposure {
        Exposure {
            password: self.password || other.password,
            factors: self.factors || other.factors,
            accounts: &self.accounts | &other.accounts,
            addresses: &self.addresses | &other.addresses,
            accepted: &self.accepted & &other.accepted,
        }
    }
}

impl View {
    /// Whether a lesser role may receive the email that this node sends. Any key can have that effect: even the sender
    /// address receives bounces.
    pub fn lesser_role_may_read_mail(&self) -> bool {
        self.applied_section(&SectionName::Mail).is_some()
            && self.value(Exposure::COLLECTION, Exposure::MAIL_SETTINGS).is_some()
    }

    /// Whether a user's links may be emailed. The mail server could use an administrator's link, and exposed settings
    /// would cost a help desk member the role.
    pub fn may_email_links(&self, user: &str) -> bool {
        !(self.is_in_admin_group(user) || self.lesser_role_may_read_mail() && self.has_role(user))
    }

    /// What a lesser role could have chosen for a user; `None` if there is nothing.
    pub fn exposure(&self, user: &str) -> Option<Exposure> {
        let mut record = self.stored_exposure(user)?;
        record.accepted.retain(|group| self.is_member(user, group));
        Some(record)
    }

    /// The user's record, including acceptances whose membership has ended.
    pub(crate) fn stored_exposure(&self, user: &str) -> Option<Exposure> {
        self.exposure_record(&Exposure::id(user, *self.get::<Sub>(user)?))
    }

    pub(crate) fn exposure_record(&self, id: &str) -> Option<Exposure> {
        let cell = self.cell(Exposure::COLLECTION, id)?;
        cell.siblings()
            .filter_map(|sibling| sibling.value.read().cloned())
            .reduce(Exposure::merge)
            .map(Exposure::bounded)
    }

    pub(crate) fn has_exposed_credential(&self, user: &str) -> bool {
        self.stored_exposure(user).is_some_and(|record| record.has_credential())
    }

    /// Whether a sign-in was exposed, but the user's record has not reached this node or was cleared since. The node
    /// would then neither withhold a role nor record a new credential.
    pub(crate) fn lacks_exposure_record(&self, user: &str, was_exposed: bool) -> bool {
        was_exposed && !self.has_exposed_credential(user)
    }

    /// Whether the user's credentials keep membership in this role group from taking effect.
    pub fn withholds_role(&self, user: &str, group: &str) -> bool {
        // Credentials that are accepted for an administrator are also accepted for the help desk.
        let covers =
            |accepted: &String| accepted == group || (accepted == self.admin_group() && group == self.helper_group());
        self.exposure(user).is_some_and(|exposure| exposure.has_credential() && !exposure.accepted.iter().any(covers))
    }

    /// Whether apps treat a user as a member. They may attach roles of their own to a role group, so it is withheld from
    /// them too.
    pub fn is_effective_member(&self, user: &str, group: &str) -> bool {
        self.is_member(user, group) && !self.withholds_group(user, group)
    }

    /// The groups of which a user is an [effective member](View::is_effective_member), in order.
    pub fn effective_groups<'a>(&'a self, user: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.groups_of(user).filter(move |group| !self.withholds_group(user, group))
    }

    fn withholds_group(&self, user: &str, group: &str) -> bool {
        self.confers_role(group) && self.withholds_role(user, group)
    }

    /// Whether the user belongs to a role group, but does not have its role.
    pub fn has_withheld_role(&self, user: &str) -> bool {
        let groups = [self.admin_group(), self.helper_group()];
        groups.into_iter().any(|group| self.withholds_role(user, group) && self.is_member(user, group))
    }
}

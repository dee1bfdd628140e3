//! Records which of a user's credentials a lesser role could have chosen: the help desk, or an API token without the
//! `administrators` grant. Membership in a role group has no effect while the user has such a credential.
//!
//! The record has its own cell, so that it survives when an older build rewrites a credential.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use super::{Collection, Member, SectionName, Sub, View};
use crate::fault::Invalid;
use crate::mutants::{self, Mutant};

/// What a lesser role could have chosen for a user. The ID of the cell is the login name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Exposure {
    /// The user's subject identifier.
    #[n(0)]
    pub sub: Option<Sub>,
    /// The password.
    #[n(1)]
    pub password: bool,
    /// A passkey or the authenticator app.
    #[n(2)]
    pub factors: bool,
    /// The IDs of linked upstream accounts.
    #[n(3)]
    pub accounts: BTreeSet<String>,
    /// Email addresses. An address withholds no role, but a credential that is set through it does.
    #[n(4)]
    pub addresses: BTreeSet<String>,
    /// The role groups to which an administrator has added the user by hand despite this record. An entry ends with
    /// the membership.
    #[n(5)]
    pub accepted: BTreeSet<String>,
}

impl Member for Exposure {
    const COLLECTION: Collection = Collection(72);
    const NAME: &'static str = "credential_exposures";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

impl Exposure {
    /// The ID of an empty record that exists while the mail settings contain a lesser role's changes. No login name
    /// has a control character.
    pub(crate) const MAIL_SETTINGS: &str = "\u{1}mail";

    /// Whether a lesser role may be able to sign in as the user.
    pub fn has_credential(&self) -> bool {
        self.password || self.factors || !self.accounts.is_empty()
    }

    /// Combines concurrent records. The stricter value of each field wins.
    fn merge(self, other: Exposure) -> Exposure {
        Exposure {
            sub: self.sub,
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
    pub fn is_mail_exposed(&self) -> bool {
        self.knows(Exposure::COLLECTION)
            && self.applied_section(&SectionName::Mail).is_some()
            && self.value(Exposure::COLLECTION, Exposure::MAIL_SETTINGS).is_some()
    }

    /// What a lesser role could have chosen for a user; `None` if there is nothing.
    pub fn exposure(&self, user: &str) -> Option<Exposure> {
        let mut record = self.stored_exposure(user)?;
        record.accepted.retain(|group| self.is_member(user, group));
        Some(record)
    }

    /// The user's record, including acceptances whose membership has ended.
    pub(crate) fn stored_exposure(&self, user: &str) -> Option<Exposure> {
        self.cell(Exposure::COLLECTION, user).filter(|_| self.knows(Exposure::COLLECTION))?;
        let all = self.all_of_person::<Exposure>(*self.get::<Sub>(user)?, user);
        all.filter_map(|sibling| sibling.value.read().cloned()).reduce(Exposure::merge)
    }

    /// Whether the user's credentials keep membership in this role group from taking effect.
    pub fn withholds_role(&self, user: &str, group: &str) -> bool {
        // Credentials that are accepted for an administrator are also accepted for the help desk.
        let covers =
            |accepted: &String| accepted == group || (accepted == self.admin_group() && group == self.helper_group());
        self.exposure(user).is_some_and(|exposure| exposure.has_credential() && !exposure.accepted.iter().any(covers))
            && !mutants::on(Mutant::LesserCredentialGainsRole)
    }

    /// Whether the user belongs to a role group, but does not have its role.
    pub fn has_withheld_role(&self, user: &str) -> bool {
        let groups = [self.admin_group(), self.helper_group()];
        groups.into_iter().any(|group| self.withholds_role(user, group) && self.is_member(user, group))
    }
}

//! Accounts at external OpenID providers, and the users to whom they belong. An account is identified by issuer and subject, never by a
//! name or an e-mail address.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::compact::CompactSort;
use crate::crdt::{Sibling, earliest, latest};
use crate::fault::Invalid;
use crate::state::settings::merged_section::DIRECTORY_SOURCE_NAME;
use crate::state::text::{MAX_URI_BYTES, check_name, check_text};
use crate::state::{CellId, Collection, CollectionValue, ConflictRule, Sub, Value, View};
use crate::time::Wall;

/// Separates login name and account in the id of the cell that lists the account. No login name can contain this
/// character.
const SEPARATOR: char = '\u{1f}';
/// The maximum length of an upstream account's name. Longer names are truncated.
const MAX_ACCOUNT_NAME_BYTES: usize = 256;

/// Links an upstream account to a user. The link is valid while the login name belongs to the same user.
///
/// It is stored in two cells. The one under the account id finds the owner, and alone decides. The one under the login name is for lists. A
/// third exists if the account created its owner, and has the email address that the account last provided as its `name`.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct UpstreamIdentity {
    /// The login name.
    #[n(0)]
    pub user: String,
    /// The subject identifier of the user here.
    #[n(1)]
    pub sub: Sub,
    /// The provider's issuer identifier.
    #[n(2)]
    #[cbor(default)]
    pub issuer: String,
    /// The display name of the account at the provider.
    #[n(3)]
    #[cbor(default)]
    pub name: String,
    /// The time when the account was linked to the user.
    #[n(4)]
    #[cbor(default)]
    pub added: Wall,
    /// Whether the owner unlinked the account. The cell remains, so that a later sign-in with this account creates a
    /// new user.
    #[n(5)]
    #[cbor(default)]
    pub is_removed: bool,
    /// How often the account had been linked or removed before.
    #[n(6)]
    #[cbor(default)]
    pub changes: u32,
    /// In store version 2, the groups that the owner had only because of this directory account.
    #[n(7)]
    pub groups: Option<BTreeSet<String>>,
    /// In the third cell, whether the address counted as verified because of this account.
    #[n(8)]
    pub is_email_verified: Option<bool>,
}

impl UpstreamIdentity {
    /// A value that names only the user and the provider.
    pub(crate) fn new(user: &str, sub: Sub, issuer: &str) -> UpstreamIdentity {
        UpstreamIdentity {
            user: user.to_owned(),
            sub,
            issuer: issuer.to_owned(),
            name: String::new(),
            added: Wall::default(),
            is_removed: false,
            changes: 0,
            groups: None,
            is_email_verified: None,
        }
    }

    /// The id of an account: a hash of the provider's issuer identifier and of the subject at that provider.
    pub fn id(issuer: &str, subject: &str) -> String {
        let mut hash = blake3::Hasher::new_derive_key("symbolon 2026 account at another provider");
        // The length prefix keeps different pairs of issuer and subject from hashing the same bytes.
        hash.update(&(issuer.len() as u64).to_be_bytes()).update(issuer.as_bytes()).update(subject.as_bytes());
        hash.finalize().to_hex().to_string()
    }

    /// Whether this is an account in the directory, and not at a provider.
    pub(crate) fn is_in_directory(&self) -> bool {
        self.issuer == DIRECTORY_SOURCE_NAME
    }

    /// The display name of the account, cut to a length that can be stored.
    pub fn short_name(name: &str) -> String {
        name[..name.floor_char_boundary(MAX_ACCOUNT_NAME_BYTES)].to_owned()
    }

    /// The cell that lists an account under a login name.
    pub(crate) fn listing_cell_id(user: &str, account: &str) -> CellId {
        CellId::of::<UpstreamIdentity>(format!("{user}{SEPARATOR}{account}"))
    }

    /// The ID of the cell that records an account as the source of its owner's profile.
    pub fn profile_source_cell_id(account: &str) -> String {
        format!("{SEPARATOR}source{SEPARATOR}{account}")
    }

    /// The ID of the cell whose `added` is the time of a recent sign-in with an account.
    pub(crate) fn sign_in_cell_id(account: &str) -> String {
        format!("{SEPARATOR}sign-in{SEPARATOR}{account}")
    }

    /// The id of the cell that records that a directory recheck or a provider's refusal revoked the access of an
    /// account's owner.
    pub fn revocation_cell_id(account: &str) -> String {
        format!("{SEPARATOR}revoked{SEPARATOR}{account}")
    }
}

impl CollectionValue for UpstreamIdentity {
    const COLLECTION: Collection = Collection(24);
    const NAME: &'static str = "upstream_identities";
    const CHOICE: ConflictRule = ConflictRule::Earliest;

    fn check(&self) -> Result<(), Invalid> {
        check_name("user", &self.user)?;
        check_text("issuer", &self.issuer, MAX_URI_BYTES)?;
        check_text("name", &self.name, MAX_ACCOUNT_NAME_BYTES)?;
        self.groups.iter().flatten().try_for_each(|group| check_name("group", group))
    }
}

impl View {
    /// Returns the owner of an upstream account, or `None` if they unlinked it, or their login name has been deleted
    /// or reassigned.
    pub fn upstream_identity(&self, account: &str) -> Option<&UpstreamIdentity> {
        let last = self.last_upstream_identity(account)?;
        (!last.is_removed && self.linked_user_exists(last)).then_some(last)
    }

    /// Returns the current or last owner of an upstream account. If several users linked it concurrently, the owner
    /// is the earliest who has not unlinked it on any node.
    pub(crate) fn last_upstream_identity(&self, account: &str) -> Option<&UpstreamIdentity> {
        let cell = self.cell(UpstreamIdentity::COLLECTION, account)?;
        let read =
            |Sibling { dot, hlc, value }| Some(Sibling { dot, hlc, value: Value::read::<UpstreamIdentity>(value)? });
        let all: Vec<Sibling<&UpstreamIdentity>> = cell.siblings().filter_map(read).collect();
        let has_removed = |one: &UpstreamIdentity| {
            all.iter()
                .any(|other| other.value.is_removed && (&other.value.user, other.value.sub) == (&one.user, one.sub))
        };
        let left = all.iter().filter(|sibling| !has_removed(sibling.value)).copied();
        earliest(left, self.latest_stamp())
            .or_else(|| latest(all.iter().copied(), self.latest_stamp()))
            .map(|it| it.value)
    }

    /// The concurrent values that record an account as the source of this user's profile.
    pub(crate) fn profile_source_records(&self, account: &str, user: &str, sub: Sub) -> Vec<&UpstreamIdentity> {
        self.user_identity_records(&UpstreamIdentity::profile_source_cell_id(account), user, sub)
    }

    /// The latest recorded sign-in of an account's owner with that account.
    pub(crate) fn last_provider_sign_in(&self, account: &str, owner: &UpstreamIdentity) -> Option<Wall> {
        let records = self.user_identity_records(&UpstreamIdentity::sign_in_cell_id(account), &owner.user, owner.sub);
        records.into_iter().map(|record| record.added).max()
    }

    /// The concurrent values of a cell that belong to this user, and not to a former owner of the account.
    fn user_identity_records(&self, id: &str, user: &str, sub: Sub) -> Vec<&UpstreamIdentity> {
        let siblings = self.cell(UpstreamIdentity::COLLECTION, id).into_iter().flat_map(|cell| cell.siblings());
        let read = siblings.filter_map(|it| it.value.read::<UpstreamIdentity>());
        read.filter(|one| one.user == user && one.sub == sub).collect()
    }

    /// Returns true if the login name still belongs to the user who linked the account.
    fn linked_user_exists(&self, identity: &UpstreamIdentity) -> bool {
        self.user(&identity.user).is_some_and(|user| user.sub == identity.sub)
    }

    /// Returns true if an account's current or last owner is disabled, so that unlinking the account does not bypass
    /// the restriction. The same applies while twins share the account.
    pub(crate) fn is_upstream_disabled(&self, account: &str) -> bool {
        let last = self.last_upstream_identity(account).filter(|last| self.linked_user_exists(last));
        let has_twin = |link: &UpstreamIdentity| {
            self.linked_user_exists(link) && !self.account_conflicts(&link.user, link.sub, account).is_empty()
        };
        last.is_some_and(|last| self.user(&last.user).is_some_and(|user| user.is_disabled))
            || self.live_writes(UpstreamIdentity::COLLECTION, account).nth(1).is_some()
                && self.account_links(account).into_iter().any(has_twin)
    }

    /// The external accounts with which a user can sign in, each with its id, in the order in which they were linked.
    pub fn upstream_identities(&self, user: &str) -> Vec<(String, &UpstreamIdentity)> {
        let listed = self.listed_accounts(user);
        let own =
            listed.into_iter().filter_map(|account| self.upstream_identity(&account).map(|owner| (account, owner)));
        // A listed account may now belong to another user. Only the account's own cell decides.
        let mut own: Vec<_> = own.filter(|(_, owner)| owner.user == user).collect();
        own.compact_sort_by_key(|(_, owner)| owner.added);
        own
    }

    /// The IDs of the accounts listed under a login name, including those of its former users.
    pub(crate) fn listed_accounts(&self, user: &str) -> Vec<String> {
        let prefix = format!("{user}{SEPARATOR}");
        let ids = self.ids(UpstreamIdentity::COLLECTION, &prefix);
        ids.map_while(|id| id.strip_prefix(&prefix)).map(str::to_owned).collect()
    }
}

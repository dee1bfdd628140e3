//! Resolves a typed name to a user: by the exact login name, its normalized form, an alias, or a verified email
//! address that only one user has.
//!
//! Login names are looked up among the cells. This index holds the other names: e-mail addresses, verified or not, and the normalized forms of
//! login names that are not normalized themselves.
//!
//! The index maps 16 bits of a hash to candidates, which are checked against the cells. It may therefore contain stale
//! entries, and needs no deletions. It takes about 20 bytes per address, and is never stored.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use minicbor::Decoder;

use super::former_subject::SubjectIndex;
use super::member_index::MemberIndex;
use crate::crdt::{Cell, CompactMap, DottedStore};
use crate::state::apps::name_id::NameIdIndex;
use crate::state::name::{display_form, is_normalized_ascii, looks_like_email, normalize_name};
use crate::state::{CellId, CollectionValue, Namespace, Profile, User, Value, View};

/// An index from normalized names to users, for all names except normalized login names. It is derived from the cells. With a million
/// users, it takes about 20 bytes for each name.
///
/// A user may be listed under a name that they no longer have, so callers must check the user's cells.
#[derive(Clone, Default)]
pub struct UserNameIndex(CompactMap<NameBucket, Arc<[Arc<str>]>>, SubjectIndex, MemberIndex, NameIdIndex);

/// The CBOR keys of two fields of [`Profile`].
const EMAIL_KEY: u32 = 8;
const EMAIL_VERIFIED_KEY: u32 = 9;

/// A truncated hash of a normalized name. Users whose names collide share a list.
type NameBucket = u16;

impl UserNameIndex {
    /// The index of all users in a store.
    pub fn from_cells(cells: &DottedStore<CellId, Value>) -> UserNameIndex {
        let first = CellId::new(Profile::COLLECTION, "");
        let users = cells.range(first..).take_while(|(cell, _)| cell.collection == Profile::COLLECTION);
        let mut listed: Vec<(NameBucket, &Arc<str>)> = Vec::new();
        for (user, cell) in users {
            for_each_indexed_name(&user.id, cell, |name| listed.push((name_bucket(name), &user.id)));
        }
        listed.sort_unstable();
        listed.dedup();
        let mut buckets: CompactMap<NameBucket, Arc<[Arc<str>]>> = CompactMap::default();
        for users in listed.chunk_by(|one, next| one.0 == next.0) {
            buckets.insert(users[0].0, users.iter().map(|&(_, user)| Arc::clone(user)).collect());
        }
        // Freed memory stays resident on an idle node, so the other indexes should reuse it.
        drop(listed);
        UserNameIndex(
            buckets,
            SubjectIndex::from_cells(cells),
            MemberIndex::from_cells(cells),
            NameIdIndex::default(),
        )
    }

    /// Updates the index after a cell changed.
    pub fn update_user(&mut self, cells: &DottedStore<CellId, Value>, changed: &CellId) {
        self.1.update_for_cell(cells, changed);
        self.2.update_for_cell(cells, changed);
        if changed.collection != Profile::COLLECTION {
            return;
        }
        let Some(cell) = cells.get(changed) else { return };
        self.3.index_profile(&changed.id, cell);
        for_each_indexed_name(&changed.id, cell, |name| self.insert(cells, name_bucket(name), &changed.id));
    }

    /// The index of users by subject identifier.
    pub(super) fn subject_index(&self) -> &SubjectIndex {
        &self.1
    }

    /// The index of users by group.
    pub(in crate::state) fn member_index(&self) -> &MemberIndex {
        &self.2
    }

    /// The index of users by SAML `NameID`.
    pub(in crate::state) fn name_id_index(&self) -> &NameIdIndex {
        &self.3
    }

    pub(in crate::state) fn name_id_index_mut(&mut self) -> &mut NameIdIndex {
        &mut self.3
    }

    fn insert(&mut self, cells: &DottedStore<CellId, Value>, at: NameBucket, user: &Arc<str>) {
        let listed = self.0.get(&at).map_or(&[][..], |users| &users[..]);
        if listed.contains(user) {
            return;
        }
        // Old names are removed only when the length of the list reaches a power of two, so that long lists are seldom checked.
        let should_prune = listed.len().is_power_of_two();
        let stays = |other: &&Arc<str>| !should_prune || belongs_in_bucket(cells, other, at);
        let users = listed.iter().filter(stays).chain([user]).cloned().collect();
        self.0.insert(at, users);
    }

    fn candidate_users(&self, form: &str) -> &[Arc<str>] {
        self.0.get(&name_bucket(form)).map_or(&[], |users| &users[..])
    }
}

impl View {
    /// Resolves typed input to a login name: by the exact name, its normalized form, an alias, or a verified email
    /// address that only one user has.
    pub fn find_user(&self, typed: &str) -> Option<Arc<str>> {
        self.find_by_username(typed).or_else(|| self.find_by_address(typed))
    }

    /// Resolves typed input to a login name, or normalizes it if no user matches. Failed sign-ins are counted under
    /// this name.
    pub fn resolve_login_name(&self, typed: &str) -> Arc<str> {
        self.find_user(typed).unwrap_or_else(|| normalize_name(typed).into())
    }

    /// The same as [`View::find_user`], for login names and aliases only. If several users have names with the same form, each is found
    /// only by their exact name.
    pub fn find_by_username(&self, typed: &str) -> Option<Arc<str>> {
        let by_alias = || self.find_by_alias(Namespace::Users, typed).map(Arc::from);
        // An original login name wins, so that an alias cannot capture another user's sign-ins.
        self.find_by_original_name(typed).or_else(by_alias)
    }

    fn find_by_original_name(&self, typed: &str) -> Option<Arc<str>> {
        let (spelled, form) = (display_form(typed), normalize_name(typed));
        let exact = [typed, &spelled, &form].into_iter().find(|name| self.user(name).is_some());
        exact.map(Arc::from).or_else(|| unique_user(self.users_by_normalized_name(&form)))
    }

    /// The same as [`View::find_user`], for e-mail addresses only. An address that two users have finds neither of them.
    pub(crate) fn find_by_address(&self, typed: &str) -> Option<Arc<str>> {
        if !looks_like_email(typed) {
            return None;
        }
        let typed = normalize_name(typed);
        let has_address =
            |user: User<'_>| user.profile.verified_address().is_some_and(|address| normalize_name(address) == typed);
        let candidates = self.aliases.candidate_users(&typed).iter();
        // This check does not decode the profile, so it discards hash collisions cheaply.
        let candidates = candidates.filter(|user| has_name(&self.cells, user, |name| name == typed));
        unique_user(candidates.filter(|user| self.user(user).is_some_and(has_address)))
    }

    /// The only user who has this email address without having verified it. Such an address never signs a user in, but
    /// it shows whose sign-in has failed.
    pub fn find_by_unverified_address(&self, typed: &str) -> Option<Arc<str>> {
        let typed = looks_like_email(typed).then(|| normalize_name(typed))?;
        let has_address = |User { profile, .. }: User<'_>| {
            profile.verified_address().is_none()
                && profile.email.as_deref().is_some_and(|own| normalize_name(own) == typed)
        };
        unique_user(
            self.aliases.candidate_users(&typed).iter().filter(|user| self.user(user).is_some_and(has_address)),
        )
    }

    /// Whether this is the verified email address of any user other than `user`.
    pub(crate) fn is_other_users_email(&self, address: &str, user: &str) -> bool {
        let address = normalize_name(address);
        let has_address =
            |other: User<'_>| other.profile.verified_address().is_some_and(|own| normalize_name(own) == address);
        let others = self.aliases.candidate_users(&address).iter().filter(|other| ***other != *user);
        let mut others = others.filter(|other| has_name(&self.cells, other, |name| name == address));
        others.any(|other| self.user(other).is_some_and(has_address))
    }

    /// The users who may have the same verified email address as this one.
    pub(crate) fn users_with_address_of(&self, user: &str) -> Vec<&Arc<str>> {
        let addresses = self.cell(Profile::COLLECTION, user).into_iter().flat_map(|cell| email_addresses(cell, true));
        addresses.flat_map(|address| self.aliases.candidate_users(&address)).collect()
    }

    /// A user's normalized email addresses, verified or not. Concurrent edits can leave several.
    pub(super) fn addresses_of(&self, user: &str) -> Vec<String> {
        let profile = self.cell(Profile::COLLECTION, user).into_iter();
        profile.flat_map(|cell| email_addresses(cell, true).chain(email_addresses(cell, false))).collect()
    }

    /// The users who have this email address, verified or not. It decodes no profile.
    pub(super) fn users_with_address<'a>(&'a self, typed: &str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let address = normalize_name(typed);
        let candidates = if address.contains('@') { self.aliases.candidate_users(&address) } else { &[] };
        candidates.iter().filter(move |user| self.addresses_of(user).contains(&address))
    }

    /// Whether any user has this email address, verified or not.
    pub fn is_address_in_use(&self, address: &str) -> bool {
        self.user_with_address(address).is_some()
    }

    /// A user whom an invitation to this address would duplicate, even a disabled one: it is their address or their
    /// login name.
    pub fn existing_invitee(&self, address: &str) -> Option<Arc<str>> {
        self.user_with_address(address).or_else(|| self.user_with_same_name(address))
    }

    fn user_with_address(&self, address: &str) -> Option<Arc<str>> {
        let address = normalize_name(address);
        let has_address =
            |user: User<'_>| user.profile.email.as_deref().is_some_and(|own| normalize_name(own) == address);
        self.aliases.candidate_users(&address).iter().find(|user| self.user(user).is_some_and(has_address)).cloned()
    }

    /// A user whose login name or alias has the same normalized form as `name`.
    pub(crate) fn user_with_same_name(&self, name: &str) -> Option<Arc<str>> {
        self.user_with_same_key(name).or_else(|| Some(self.alias_owners(Namespace::Users, name).first()?.0.into()))
    }

    /// Like [`View::user_with_same_name`], without aliases.
    pub(crate) fn user_with_same_key(&self, name: &str) -> Option<Arc<str>> {
        self.find_by_original_name(name)
            .or_else(|| self.users_by_normalized_name(&normalize_name(name)).next().cloned())
    }

    /// Returns true if a name is free in any form: no user has it as login name, alias or verified e-mail address, and it is not in the users
    /// file.
    pub fn is_name_unused(&self, name: &str) -> bool {
        let wanted = normalize_name(name);
        let in_file = self.config.users.iter().any(|user| normalize_name(&user.name) == wanted);
        let matches =
            |user: &Arc<str>| has_name(&self.cells, user, |name| name == wanted) && self.user(user).is_some();
        let is_alias = !self.alias_owners(Namespace::Users, name).is_empty();
        !in_file
            && !is_alias
            && self.user(&wanted).is_none()
            && !self.aliases.candidate_users(&wanted).iter().any(matches)
    }

    /// Users whose login names are not normalized, and have this normalized form.
    fn users_by_normalized_name<'a>(&'a self, wanted: &'a str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let listed = self.aliases.candidate_users(wanted).iter();
        listed.filter(move |user| normalize_name(user) == wanted && self.user(user).is_some())
    }

    /// Updates the index of users' alternative names after a cell changed.
    pub fn update_user_name_index(&mut self, changed: &CellId) {
        self.aliases.update_user(&self.cells, changed);
    }
}

impl Profile {
    /// The e-mail address, if it was verified.
    pub fn verified_address(&self) -> Option<&str> {
        self.email.as_deref().filter(|_| self.email_verified == Some(true))
    }
}

/// The only item, or `None` if there are several.
fn unique_user<'a>(mut users: impl Iterator<Item = &'a Arc<str>>) -> Option<Arc<str>> {
    users.next().filter(|_| users.next().is_none()).cloned()
}

fn name_bucket(form: &str) -> NameBucket {
    let mut hasher = DefaultHasher::new();
    form.hash(&mut hasher);
    hasher.finish() as NameBucket
}

/// Passes each of a user's normalized names to `visit`, except the login name itself. All concurrent profiles are
/// read, because the clock determines which one applies.
fn for_each_name(user: &str, cell: &Cell<Value>, mut visit: impl FnMut(&str)) {
    if !is_normalized_ascii(user) && cell.is_live() {
        let name = normalize_name(user);
        if name != user {
            visit(&name);
        }
    }
    email_addresses(cell, true).for_each(|address| visit(&address));
}

/// Passes every name under which the index lists a user to `list`: those of [`for_each_name`], and unverified addresses.
fn for_each_indexed_name(user: &str, cell: &Cell<Value>, mut list: impl FnMut(&str)) {
    for_each_name(user, cell, &mut list);
    email_addresses(cell, false).for_each(|address| list(&address));
}

fn belongs_in_bucket(cells: &DottedStore<CellId, Value>, user: &Arc<str>, at: NameBucket) -> bool {
    let mut found = false;
    let cell = cells.get(&CellId::new(Profile::COLLECTION, user.clone()));
    cell.into_iter().for_each(|cell| for_each_indexed_name(user, cell, |name| found |= name_bucket(name) == at));
    found
}

/// The normalized email addresses in all concurrent profiles, either the verified ones or the others.
fn email_addresses(cell: &Cell<Value>, are_verified: bool) -> impl Iterator<Item = String> {
    let all = cell.siblings().filter_map(|sibling| extract_email(sibling.value.raw()));
    all.filter(move |(_, is_verified)| *is_verified == are_verified).map(|(address, _)| normalize_name(address))
}

fn has_name(cells: &DottedStore<CellId, Value>, user: &Arc<str>, predicate: impl Fn(&str) -> bool) -> bool {
    let mut found = false;
    let cell = cells.get(&CellId::new(Profile::COLLECTION, user.clone()));
    cell.into_iter().for_each(|cell| for_each_name(user, cell, |name| found |= predicate(name)));
    found
}

/// Extracts the email address, and whether it is verified, from an encoded profile. Decoding the whole profile would
/// keep every user's profile in memory.
fn extract_email(profile: &[u8]) -> Option<(&str, bool)> {
    let mut reader = Decoder::new(profile);
    let (mut fields, mut address) = (reader.map().ok()??, None);
    while fields > 0 {
        match reader.u32().ok()? {
            EMAIL_KEY => address = Some(reader.str().ok()?),
            EMAIL_VERIFIED_KEY => return address.zip(Some(reader.bool().unwrap_or(false))),
            _ => reader.skip().ok()?,
        }
        fields -= 1;
    }
    address.zip(Some(false))
}

/// Shows only the size, because the names are personal data.
impl fmt::Debug for UserNameIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "UserNameIndex({})", self.0.len())
    }
}

//! Finds the user whom somebody means by what they typed: by the exact login name, by a login name with the same normalized form, by an
//! alias, or by a verified e-mail address that only one user has.
//!
//! Login names are looked up among the cells. This index holds the other names: e-mail addresses, verified or not, and the normalized forms of
//! login names that are not normalized themselves.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use imbl::OrdMap;
use minicbor::Decoder;

use super::former_subject::SubjectIndex;
use super::name::{form, is_address, is_plain, spelled};
use super::{CellId, Member, Namespace, Profile, User, Value, View};
use crate::crdt::{Cell, DottedStore};
use crate::mutants::{self, Mutant};

/// An index from normalized names to users, for all names except normalized login names. It is derived from the cells. With a million
/// users, it takes about 20 bytes for each name.
///
/// A user may be listed under a name that they no longer have, so callers must check the user's cells.
#[derive(Clone, Default)]
pub struct Aliases(OrdMap<Shelf, Arc<[Arc<str>]>>, SubjectIndex);

/// The CBOR keys of two fields of [`Profile`].
const EMAIL: u32 = 8;
const EMAIL_VERIFIED: u32 = 9;

/// A part of the hash of a normalized name. Users whose names share it are in one list.
type Shelf = u16;

impl Aliases {
    /// The index of all users in a store.
    pub fn of(cells: &DottedStore<CellId, Value>) -> Aliases {
        let first = CellId::new(Profile::COLLECTION, "");
        let users = cells.range(first..).take_while(|(cell, _)| cell.collection == Profile::COLLECTION);
        let mut listed: Vec<(Shelf, Arc<str>)> = Vec::new();
        for (user, cell) in users {
            indexed(&user.id, cell, |name| listed.push((shelf(name), user.id.clone())));
        }
        listed.sort_unstable();
        listed.dedup();
        let mut aliases = Aliases(OrdMap::new(), SubjectIndex::of(cells));
        for users in listed.chunk_by(|one, next| one.0 == next.0) {
            aliases.0.insert(users[0].0, users.iter().map(|(_, user)| user.clone()).collect());
        }
        aliases
    }

    /// Updates the index after a user's profile changed.
    pub fn note(&mut self, cells: &DottedStore<CellId, Value>, changed: &CellId) {
        self.1.note(cells, changed);
        if changed.collection != Profile::COLLECTION {
            return;
        }
        let Some(cell) = cells.get(changed) else { return };
        indexed(&changed.id, cell, |name| self.list(cells, shelf(name), &changed.id));
    }

    /// The index of users by subject identifier.
    pub(super) fn subjects(&self) -> &SubjectIndex {
        &self.1
    }

    fn list(&mut self, cells: &DottedStore<CellId, Value>, at: Shelf, user: &Arc<str>) {
        let listed = self.0.get(&at).map_or(&[][..], |users| &users[..]);
        if listed.contains(user) {
            return;
        }
        // Old names are removed only when the length of the list reaches a power of two, so that long lists are seldom checked.
        let is_due = listed.len().is_power_of_two();
        let stays = |other: &&Arc<str>| !is_due || is_indexed_at(cells, other, at);
        let users = listed.iter().filter(stays).chain([user]).cloned().collect();
        self.0.insert(at, users);
    }

    fn at(&self, form: &str) -> &[Arc<str>] {
        self.0.get(&shelf(form)).map_or(&[], |users| &users[..])
    }
}

impl View {
    /// The login name of the user whom somebody means: by the exact name, by its normalized form, or by a verified e-mail address that only
    /// this user has.
    pub fn find_user(&self, typed: &str) -> Option<Arc<str>> {
        self.find_named(typed).or_else(|| self.find_by_address(typed))
    }

    /// The login name that somebody means, even if there is no such user. Failed attempts to sign in are counted for this name.
    pub fn meant_user(&self, typed: &str) -> Arc<str> {
        self.find_user(typed).unwrap_or_else(|| form(typed).into())
    }

    /// The same as [`View::find_user`], for login names and aliases only. If several users have names with the same form, each is found
    /// only by their exact name.
    pub fn find_named(&self, typed: &str) -> Option<Arc<str>> {
        let by_alias = || self.find_by_alias(Namespace::Users, typed).map(Arc::from);
        if mutants::on(Mutant::AliasBeatsKey) {
            return by_alias().or_else(|| self.find_by_key(typed));
        }
        self.find_by_key(typed).or_else(by_alias)
    }

    fn find_by_key(&self, typed: &str) -> Option<Arc<str>> {
        let (spelled, form) = (spelled(typed), form(typed));
        let exact = [typed, &spelled, &form].into_iter().find(|name| self.user(name).is_some());
        exact.map(Arc::from).or_else(|| alone(self.namesakes(&form)))
    }

    /// The same as [`View::find_user`], for e-mail addresses only. An address that two users have finds neither of them.
    pub fn find_by_address(&self, typed: &str) -> Option<Arc<str>> {
        if !is_address(typed) {
            return None;
        }
        let typed = form(typed);
        let has_it = |user: User<'_>| user.profile.verified_address().is_some_and(|address| form(address) == typed);
        let candidates = self.aliases.at(&typed).iter();
        let candidates = candidates.filter(|user| is_called(&self.cells, user, |name| name == typed));
        alone(candidates.filter(|user| self.user(user).is_some_and(has_it)))
    }

    /// The only user who has this email address without having verified it. Such an address never signs a user in, but
    /// it shows whose sign-in has failed.
    pub fn find_by_unverified_address(&self, typed: &str) -> Option<Arc<str>> {
        let typed = is_address(typed).then(|| form(typed))?;
        let has_it = |User { profile, .. }: User<'_>| {
            profile.verified_address().is_none() && profile.email.as_deref().is_some_and(|own| form(own) == typed)
        };
        alone(self.aliases.at(&typed).iter().filter(|user| self.user(user).is_some_and(has_it)))
    }

    /// Whether this is the verified email address of any user other than `user`.
    pub fn is_address_of_another(&self, address: &str, user: &str) -> bool {
        let address = form(address);
        let has_it = |other: User<'_>| other.profile.verified_address().is_some_and(|own| form(own) == address);
        let others = self.aliases.at(&address).iter().filter(|other| ***other != *user);
        let mut others = others.filter(|other| is_called(&self.cells, other, |name| name == address));
        others.any(|other| self.user(other).is_some_and(has_it))
    }

    /// Whether any user has this email address, verified or not.
    pub fn is_address_in_use(&self, address: &str) -> bool {
        let address = form(address);
        let has_it = |user: User<'_>| user.profile.email.as_deref().is_some_and(|own| form(own) == address);
        self.aliases.at(&address).iter().any(|user| self.user(user).is_some_and(has_it))
    }

    /// A user whose login name or alias has the same normalized form as `name`.
    pub fn namesake(&self, name: &str) -> Option<Arc<str>> {
        self.key_namesake(name).or_else(|| Some(self.alias_owners(Namespace::Users, name).first()?.0.into()))
    }

    /// Like [`View::namesake`], without aliases.
    pub(crate) fn key_namesake(&self, name: &str) -> Option<Arc<str>> {
        self.find_by_key(name).or_else(|| self.namesakes(&form(name)).next().cloned())
    }

    /// Returns true if a name is free in any form: no user has it as login name, alias or verified e-mail address, and it is not in the users
    /// file.
    pub fn is_unheard_of(&self, name: &str) -> bool {
        let wanted = form(name);
        let in_file = self.config.users.iter().any(|user| form(&user.name) == wanted);
        let answers =
            |user: &Arc<str>| is_called(&self.cells, user, |name| name == wanted) && self.user(user).is_some();
        let is_alias = !self.alias_owners(Namespace::Users, name).is_empty();
        !in_file && !is_alias && self.user(&wanted).is_none() && !self.aliases.at(&wanted).iter().any(answers)
    }

    /// Users whose login names are not normalized, and have this normalized form.
    fn namesakes<'a>(&'a self, wanted: &'a str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let listed = self.aliases.at(wanted).iter();
        listed.filter(move |user| form(user) == wanted && self.user(user).is_some())
    }

    /// Updates the index of users' alternative names after a cell changed.
    pub fn note_aliases(&mut self, changed: &CellId) {
        self.aliases.note(&self.cells, changed);
    }
}

impl Profile {
    /// The e-mail address, if it was verified.
    pub fn verified_address(&self) -> Option<&str> {
        self.email.as_deref().filter(|_| self.email_verified == Some(true))
    }
}

/// The only item, or `None` if there are several.
fn alone<'a>(mut users: impl Iterator<Item = &'a Arc<str>>) -> Option<Arc<str>> {
    users.next().filter(|_| users.next().is_none()).cloned()
}

fn shelf(form: &str) -> Shelf {
    let mut hasher = DefaultHasher::new();
    form.hash(&mut hasher);
    hasher.finish() as Shelf
}

/// Passes all normalized names of a user to `tell`, except for the login name itself. All concurrent profiles are read, because which of
/// them counts depends on the clock.
fn called(user: &str, cell: &Cell<Value>, mut tell: impl FnMut(&str)) {
    if !is_plain(user) && cell.is_live() {
        let name = form(user);
        if name != user {
            tell(&name);
        }
    }
    addresses(cell, true).for_each(|address| tell(&address));
}

/// Passes every name under which the index lists a user to `list`: those of [`called`], and unverified addresses.
fn indexed(user: &str, cell: &Cell<Value>, mut list: impl FnMut(&str)) {
    called(user, cell, &mut list);
    addresses(cell, false).for_each(|address| list(&address));
}

fn is_indexed_at(cells: &DottedStore<CellId, Value>, user: &Arc<str>, at: Shelf) -> bool {
    let mut found = false;
    let cell = cells.get(&CellId::new(Profile::COLLECTION, user.clone()));
    cell.into_iter().for_each(|cell| indexed(user, cell, |name| found |= shelf(name) == at));
    found
}

/// The normalized email addresses in all concurrent profiles, either the verified ones or the others.
fn addresses(cell: &Cell<Value>, are_verified: bool) -> impl Iterator<Item = String> {
    let all = cell.siblings().filter_map(|sibling| address_in(sibling.value.raw()));
    all.filter(move |(_, is_verified)| *is_verified == are_verified).map(|(address, _)| form(address))
}

fn is_called(cells: &DottedStore<CellId, Value>, user: &Arc<str>, by: impl Fn(&str) -> bool) -> bool {
    let mut found = false;
    let cell = cells.get(&CellId::new(Profile::COLLECTION, user.clone()));
    cell.into_iter().for_each(|cell| called(user, cell, |name| found |= by(name)));
    found
}

/// The e-mail address in the bytes of a profile, and whether it is verified. Reading the whole profile would keep it in memory, for each
/// user of a million.
fn address_in(profile: &[u8]) -> Option<(&str, bool)> {
    let mut reader = Decoder::new(profile);
    let (mut fields, mut address) = (reader.map().ok()??, None);
    while fields > 0 {
        match reader.u32().ok()? {
            EMAIL => address = Some(reader.str().ok()?),
            EMAIL_VERIFIED => return address.zip(Some(reader.bool().unwrap_or(false))),
            _ => reader.skip().ok()?,
        }
        fields -= 1;
    }
    address.zip(Some(false))
}

/// Shows only the size, because the names belong to people.
impl fmt::Debug for Aliases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Aliases({})", self.0.len())
    }
}

//! Aliases: the names that users and groups get by being renamed. The name with which a user or a group was created
//! is its key, and remains the ID of all its cells.
//!
//! Keys and aliases share one namespace. Nodes on two sides of a partition can still assign one name twice, so every
//! read resolves that: a key beats an alias, and an alias of several owners finds no one.

use minicbor::{Decode, Encode};

use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::name::normalize_name;
use crate::state::text::check_name;
use crate::state::{CellId, Client, Collection, CollectionValue, Group, Sub, UserRange, View};
use crate::time::Wall;

/// The most aliases that one user or group can get.
pub const MAX_ALIASES: usize = 32;
/// Separates the parts of a cell's ID. Names contain no control characters.
const SEPARATOR: char = '\u{1f}';

/// Users and groups have separate names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Namespace {
    /// The names of users.
    Users,
    /// The names of groups.
    Groups,
}

/// A name of a user or a group, stored under the namespace, the owner's key and the normalized name.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Alias {
    /// The name as it is shown. It equals the key if the owner was renamed back.
    #[n(0)]
    pub name: String,
    /// The user who owns the alias, so that a later user with the same key does not inherit it. `None` for a group.
    #[n(1)]
    pub sub: Option<Sub>,
    /// One more than the number of the owner's latest known rename. The highest number marks the current name.
    #[n(2)]
    pub number: u32,
    /// The time of the rename, which orders concurrent ones.
    #[n(3)]
    pub renamed: Wall,
}

/// Leads from an alias to its owner. It is stored under the namespace, the normalized name and the owner's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AliasOwner {}

impl CollectionValue for Alias {
    const COLLECTION: Collection = Collection(41);
    const NAME: &'static str = "aliases";

    fn check(&self) -> Result<(), Invalid> {
        check_name("name", &self.name)?;
        // Lowercase letters can be longer, and the normalized name is part of the cell's ID.
        check_name("name", &normalize_name(&self.name))
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

impl CollectionValue for AliasOwner {
    const COLLECTION: Collection = Collection(42);
    const NAME: &'static str = "alias_owners";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl Namespace {
    /// `user` or `group`.
    pub fn noun(self) -> &'static str {
        match self {
            Namespace::Users => "user",
            Namespace::Groups => "group",
        }
    }

    /// The cells of the [`Alias`] and the [`AliasOwner`] for a name of this owner.
    pub(crate) fn alias_cell_ids(self, key: &str, name: &str) -> [CellId; 2] {
        let name = normalize_name(name);
        [CellId::of::<Alias>(self.compound_id(key, &name)), CellId::of::<AliasOwner>(self.compound_id(&name, key))]
    }

    pub(super) fn compound_id(self, first: &str, second: &str) -> String {
        format!("{}{SEPARATOR}{first}{SEPARATOR}{second}", self.noun())
    }

    /// The two parts of an ID in this namespace.
    pub(crate) fn split_id(self, id: &str) -> Option<(&str, &str)> {
        id.strip_prefix(self.noun())?.strip_prefix(SEPARATOR)?.split_once(SEPARATOR)
    }
}

impl View {
    /// The name under which a user is shown: the latest alias that finds them, or else their key.
    pub fn user_name<'a>(&'a self, key: &'a str) -> &'a str {
        self.current_name(Namespace::Users, key)
    }

    /// The name under which a group is shown: the latest alias that finds it, or else its key.
    pub fn group_name<'a>(&'a self, key: &'a str) -> &'a str {
        self.current_name(Namespace::Groups, key)
    }

    /// [`View::user_name`] or [`View::group_name`].
    pub fn current_name<'a>(&'a self, namespace: Namespace, key: &'a str) -> &'a str {
        let usable =
            self.aliases_of(namespace, key).into_iter().filter(|alias| self.alias_resolves(namespace, alias, key));
        usable.max_by_key(|alias| (alias.number, alias.renamed)).map_or(key, |alias| &alias.name)
    }

    /// The name under which an app knows a user or a group: the key, unless an administrator has switched the app to
    /// current names.
    pub fn name_for_app<'a>(&'a self, client: Option<&Client>, namespace: Namespace, key: &'a str) -> &'a str {
        let is_switched = client.is_some_and(|client| client.current_names == Some(true));
        // An app may identify accounts by name, so by default a rename must not change what it receives.
        if !is_switched {
            return key;
        }

        // The app's settings test for the names that its role groups had when it was connected.
        let choices = client.filter(|_| namespace == Namespace::Groups).into_iter().flat_map(Client::recipe_choices);
        if choices.into_iter().any(|group| group == key) { key } else { self.current_name(namespace, key) }
    }

    /// The key of the group with this key or alias. Any other text is returned unchanged.
    pub fn group_key<'a>(&'a self, typed: &'a str) -> &'a str {
        match self.get::<Group>(typed) {
            Some(_) => typed,
            None => self.find_by_alias(Namespace::Groups, typed).unwrap_or(typed),
        }
    }

    /// The key of the only user or group that has this alias, unless the alias is also the key of another one.
    pub fn find_by_alias(&self, namespace: Namespace, typed: &str) -> Option<&str> {
        let owners = self.alias_owners(namespace, typed);
        let &(key, alias) = owners.first()?;
        // Nodes in a partition can assign one alias twice. Choosing either owner could select the wrong account.
        let is_contested = owners.len() > 1;
        (!is_contested && !self.is_key_of_another(namespace, &alias.name, key)).then_some(key)
    }

    /// The existing users or groups that have reserved this name as an alias, by their keys.
    pub(crate) fn alias_owners(&self, namespace: Namespace, typed: &str) -> Vec<(&str, &Alias)> {
        let name = normalize_name(typed);
        let keys = self.id_suffixes(AliasOwner::COLLECTION, namespace, &name);
        keys.into_iter().filter_map(|key| Some((key, self.current_alias(namespace, key, &name)?))).collect()
    }

    /// All aliases of a user or a group, in alphabetical order.
    pub fn aliases_of(&self, namespace: Namespace, key: &str) -> Vec<&Alias> {
        let names = self.id_suffixes(Alias::COLLECTION, namespace, key);
        names.into_iter().filter_map(|name| self.current_alias(namespace, key, name)).collect()
    }

    /// Whether an alias finds its owner. It does not while it is in conflict with another name.
    pub(crate) fn alias_resolves(&self, namespace: Namespace, alias: &Alias, key: &str) -> bool {
        alias.name == key || self.find_by_alias(namespace, &alias.name) == Some(key)
    }

    /// The aliases that are in conflict with another name, each with its namespace and the key of its owner.
    pub fn name_conflicts(&self) -> impl Iterator<Item = (Namespace, &str, &str)> {
        self.ids(Alias::COLLECTION, "").filter_map(|id| {
            let parse = |namespace: Namespace| Some((namespace, namespace.split_id(id)?));
            let (namespace, (key, name)) = parse(Namespace::Users).or_else(|| parse(Namespace::Groups))?;
            let alias = self.current_alias(namespace, key, name)?;
            (!self.alias_resolves(namespace, alias, key)).then_some((namespace, key, alias.name.as_str()))
        })
    }

    /// Whether the cluster stores any alias.
    pub fn has_aliases(&self) -> bool {
        self.ids(Alias::COLLECTION, "").next().is_some()
    }

    /// The cells of all aliases under a key, including those of its former owners.
    pub(crate) fn alias_cells(&self, namespace: Namespace, key: &str) -> Vec<CellId> {
        let names = self.id_suffixes(Alias::COLLECTION, namespace, key);
        names.into_iter().flat_map(|name| namespace.alias_cell_ids(key, name)).collect()
    }

    /// The normalized aliases that are stored under a key, including those of its former owners.
    pub(crate) fn stored_aliases(&self, namespace: Namespace, key: &str) -> Vec<&str> {
        self.id_suffixes(Alias::COLLECTION, namespace, key)
    }

    /// The keys and aliases of the renamed users in a part of the list.
    pub(super) fn user_aliases<'a>(&'a self, part: &UserRange) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let (part, first) = (part.clone(), part.after.clone());
        let all = self.ids(Alias::COLLECTION, &Namespace::Users.compound_id(&first, ""));
        let all =
            all.map_while(|id| Namespace::Users.split_id(id)).take_while(move |(key, _)| !part.ends_before(key));
        all.filter(move |(key, name)| **key != *first && self.current_alias(Namespace::Users, key, name).is_some())
    }

    /// The alias with this normalized name, if it belongs to the present owner of the key.
    fn current_alias(&self, namespace: Namespace, key: &str, name: &str) -> Option<&Alias> {
        let sub = match namespace {
            Namespace::Users => Some(self.user(key)?.sub),
            Namespace::Groups => self.get::<Group>(key).map(|_| None)?,
        };
        let cell = self.cell(Alias::COLLECTION, &namespace.compound_id(key, name));
        let all = cell.into_iter().flat_map(Cell::siblings).filter_map(|sibling| sibling.value.read::<Alias>());
        // A later user with the same key must not inherit a deleted user's aliases.
        let own = all.filter(|alias| alias.sub == sub);
        own.max_by_key(|&alias| (alias.number, alias.renamed, &alias.name))
    }

    /// The last parts of all IDs that begin with this namespace and this first part.
    pub(super) fn id_suffixes(&self, collection: Collection, namespace: Namespace, first: &str) -> Vec<&str> {
        let prefix = namespace.compound_id(first, "");
        self.ids(collection, &prefix).map_while(|id| id.strip_prefix(&prefix)).collect()
    }

    fn is_key_of_another(&self, namespace: Namespace, name: &str, owner: &str) -> bool {
        match namespace {
            Namespace::Users => self.user_with_same_key(name).is_some_and(|key| *key != *owner),
            Namespace::Groups => {
                self.is_reserved_role_name(name, owner) || (name != owner && self.get::<Group>(name).is_some())
            }
        }
    }

    /// Whether a name belongs to the administrator or help desk group, and `group` is not that group. These names are
    /// reserved even while their groups do not exist.
    pub(crate) fn is_reserved_role_name(&self, name: &str, group: &str) -> bool {
        let roles = [self.admin_group(), self.helper_group()];
        roles.into_iter().any(|role| role != group && normalize_name(role) == normalize_name(name))
    }
}

//! Decides whether a user or a group may get a name. Every creation and rename calls [`View::claim_name`]. Stored names
//! are never checked again, so those that already collide keep working.

use std::collections::BTreeMap;

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use crate::fault::{Invalid, Message};
use crate::state::name::{check_visible, is_same_name, new_login_name, normalize_name};
use crate::state::text::{check_name, check_path_segment};
use crate::state::{
    AppRule, CellId, Client, CollectionValue, Credential, Group, Membership, Namespace, Profile, Sub, UserRange,
    UsersFileMarker, View, status,
};

/// Usernames that apps, operating systems or mail servers (RFC 2142) treat as privileged.
const RESERVED_USERNAMES: &[&str] = &[
    "abuse",
    "admin",
    "administrator",
    "anonymous",
    "helpdesk",
    "hostmaster",
    "nobody",
    "operator",
    "postmaster",
    "root",
    "security",
    "superuser",
    "support",
    "symbolon",
    "system",
    "webmaster",
];
/// The characters other than letters and digits in a visitor's username.
const PUNCTUATION: [char; 4] = ['.', '-', '_', '\''];

/// Who chooses a name, which determines how strictly it is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameClaimant<'a> {
    /// An administrator who types the name.
    Administrator,
    /// An import, a configuration, a group mapping, a recipe or a script. Rules and policies may depend on the exact
    /// spelling of its groups.
    Automation,
    /// The users file, whose names are stored as written.
    UsersFile,
    /// An administrator who renames the user or the group with this key.
    Rename(&'a str),
    /// An account at a provider or in the directory, with the key of the user to whom it last belonged.
    Provider(Option<&'a str>),
    /// A visitor with a reusable invitation.
    Visitor,
}

/// Why a name cannot be claimed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NameClaimError {
    /// The name is in use or reserved, in this spelling.
    Taken(Namespace, String),
    /// The name is not acceptable.
    Invalid(Invalid),
    /// The name could be mistaken for another.
    Collision(NameCollision),
    /// A deleted user or group had the name, which is given in the spelling to store. The message states what the new
    /// one would inherit.
    Reused(String, Box<Message>),
}

/// Why a name could be mistaken for that of an existing user or group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum NameCollision {
    /// Another user signs in with this address.
    Address(String),
    /// The group with this key has the same normalized name.
    Group(String),
    /// A SCIM source's new user may be the existing user with this name, but no ID links them.
    UnlinkedUser(String),
}

impl NameCollision {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            NameCollision::Address(name) => Message::new(
                "username_is_address",
                "the username {name:?} is another user's verified email address: choose a different name",
                &[name],
            ),
            NameCollision::Group(name) => Message::new(
                "group_name_similar",
                "the name differs from that of group {name:?} only in case or spacing: use that group, or choose \
                 a different name",
                &[name],
            ),
            NameCollision::UnlinkedUser(name) => Message::new(
                "scim_user_unlinked",
                "this may be the existing user {name:?}: an administrator can decide with `symbolon scim link`",
                &[name],
            ),
        }
    }
}

impl From<Invalid> for NameClaimError {
    fn from(invalid: Invalid) -> NameClaimError {
        NameClaimError::Invalid(invalid)
    }
}

impl NameClaimant<'_> {
    fn owns_key(self, key: &str) -> bool {
        self == NameClaimant::Rename(key)
    }
}

/// The cell that records that a user with this normalized name or alias was deleted.
pub(crate) fn former_name_cell(name: &str) -> CellId {
    // Without the separator, the ID would be that of a revocation by an earlier release.
    CellId::new(status::APP_PASSWORDS, format!("{name}\u{1f}"))
}

impl View {
    /// Checks a name for a new or renamed user or group, and returns the spelling to store.
    ///
    /// # Errors
    /// If the name is malformed, or not available to this claimant.
    pub fn claim_name(
        &self,
        namespace: Namespace,
        typed: &str,
        by: NameClaimant<'_>,
    ) -> Result<String, NameClaimError> {
        let name = match (namespace, by) {
            // An owner can always return to its key, even if that is not normalized or collides with another.
            (Namespace::Users, NameClaimant::Rename(key)) if is_same_name(typed, key) => return Ok(key.to_owned()),
            (Namespace::Groups, NameClaimant::Rename(key)) if typed == key => return Ok(key.to_owned()),
            (Namespace::Users, _) => self.claim_username(typed, by)?,
            (Namespace::Groups, _) => self.check_group_name(typed, by).map(|()| typed.to_owned())?,
        };
        check_path_segment(if matches!(by, NameClaimant::Rename(_)) { "name" } else { namespace.noun() }, &name)?;

        // Other claimants of usernames have stricter rules, and the users file imports each name only once.
        let may_inherit = match by {
            NameClaimant::Administrator | NameClaimant::Automation => true,
            NameClaimant::Rename(key) => self.find_by_alias(namespace, &name) != Some(key),
            NameClaimant::UsersFile | NameClaimant::Provider(_) | NameClaimant::Visitor => {
                namespace == Namespace::Groups
            }
        };
        match may_inherit.then(|| self.inheritance(namespace, &name)).flatten() {
            Some(inheritance) => Err(NameClaimError::Reused(name, Box::new(inheritance))),
            None => Ok(name),
        }
    }

    /// The sets of groups whose keys have the same normalized form. This reads all group keys once.
    pub fn similar_groups(&self) -> impl Iterator<Item = Vec<&str>> {
        let mut by_form = BTreeMap::<String, Vec<&str>>::new();
        for key in self.ids(Group::COLLECTION, "") {
            by_form.entry(normalize_name(key)).or_default().push(key);
        }
        by_form.into_values().filter(|keys| keys.len() > 1)
    }

    /// The entries of this node's users file that are not imported, because their name is another user's address.
    pub fn users_file_collisions(&self) -> impl Iterator<Item = (&str, NameCollision)> {
        let pending = self.config.users.iter().filter(|user| self.get::<UsersFileMarker>(&user.name).is_none());
        pending.filter_map(move |user| match self.claim_name(Namespace::Users, &user.name, NameClaimant::UsersFile) {
            Err(NameClaimError::Collision(collision)) => Some((user.name.as_str(), collision)),
            _ => None,
        })
    }

    /// Like [`View::group_key`], but also finds the only group whose key differs from the text in case. It reads all
    /// groups unless there is an exact match.
    pub fn resolve_group<'a>(&'a self, typed: &'a str) -> &'a str {
        let key = self.group_key(typed);
        if self.get::<Group>(key).is_some() || self.confers_role(key) {
            return key;
        }
        let mut namesakes = self.groups_with_same_name(typed);
        namesakes.next().filter(|_| namesakes.next().is_none()).unwrap_or(key)
    }

    fn claim_username(&self, typed: &str, by: NameClaimant<'_>) -> Result<String, NameClaimError> {
        if let Some(key) = self.user_with_same_key(typed).filter(|key| !by.owns_key(key)) {
            return Err(NameClaimError::Taken(Namespace::Users, key.to_string()));
        }
        let name = normalize_name(typed);
        if self.alias_owners(Namespace::Users, &name).iter().any(|(key, _)| !by.owns_key(key)) {
            return Err(NameClaimError::Taken(Namespace::Users, name));
        }
        let spelling = validate_username(typed, by)?;
        let owner = if let NameClaimant::Rename(key) = by { key } else { "" };
        if self.is_other_users_email(&name, owner) {
            return Err(NameClaimError::Collision(NameCollision::Address(name)));
        }
        // Apps may identify accounts by username, so a name that no administrator chose must not take over a former
        // user's.
        let is_withheld = match by {
            NameClaimant::Administrator
            | NameClaimant::Automation
            | NameClaimant::UsersFile
            | NameClaimant::Rename(_) => false,
            NameClaimant::Provider(former) => {
                self.has_leftover_data(&name)
                    || self.has_leftover_data(typed)
                    || former != Some(name.as_str()) && self.is_former_name(&name)
            }
            NameClaimant::Visitor => {
                !self.is_name_unused(&name)
                    || self.is_denied(status::USERS, &name)
                    || self.may_be_previous_name(&name)
                    || RESERVED_USERNAMES.contains(&name.as_str())
                    || self.is_display_name(&name)
            }
        };
        if is_withheld { Err(NameClaimError::Taken(Namespace::Users, name)) } else { Ok(spelling) }
    }

    /// Whether the users file lists a name, or cells that a new user would inherit remain under it.
    fn has_leftover_data(&self, name: &str) -> bool {
        let collections = [
            Profile::COLLECTION,
            Sub::COLLECTION,
            Credential::COLLECTION,
            UsersFileMarker::COLLECTION,
            status::USERS,
        ];
        let prefix = Membership::id_prefix(name);
        self.ids(Membership::COLLECTION, &prefix).next().is_some_and(|id| id.starts_with(&prefix))
            || !self.is_name_unused(name)
            || collections.into_iter().any(|collection| self.value(collection, name).is_some())
    }

    /// Whether an unused name may have belonged to a user, for whom apps may still have an account. A deletion by an
    /// older build leaves only its revocation, which can also be written for a name that no user had.
    fn may_be_previous_name(&self, name: &str) -> bool {
        self.is_former_name(name)
            || self.value(status::APP_PASSWORDS, name).is_some()
            || self.ids(UsersFileMarker::COLLECTION, "").any(|key| is_same_name(key, name))
    }

    /// Whether a user had this normalized name until their deletion or a rename.
    pub(crate) fn is_former_name(&self, name: &str) -> bool {
        let cell = former_name_cell(name);
        self.value(cell.collection, &cell.id).is_some()
    }

    /// Whether a username spells a user's display name, as `gina.may` does for Gina May.
    fn is_display_name(&self, name: &str) -> bool {
        let words = |text: &str| normalize_name(&text.replace(PUNCTUATION, " "));
        let wanted = words(name);
        let Some(first) = wanted.split(' ').next().filter(|word| !word.is_empty()) else { return false };
        self.display_names_matching(first, &UserRange::after("")).any(|shown| words(shown) == wanted)
    }

    fn check_group_name(&self, name: &str, by: NameClaimant<'_>) -> Result<(), NameClaimError> {
        if let NameClaimant::Rename(key) = by {
            check_name("name", name)?;
            check_visible("name", name)?;
            if self.is_reserved_role_name(name, key) {
                let problem =
                    "this name is reserved for the administrator or help desk group: choose a different name";
                return Err(Invalid::new("name", problem).into());
            }
        } else {
            check_name("group", name)?;
            // No other group's name may prevent a role's group from being created.
            if self.confers_role(name) && self.value(Group::COLLECTION, name).is_none() {
                return Ok(());
            }
        }
        let aliases = self.alias_owners(Namespace::Groups, name);
        if self.value(Group::COLLECTION, name).is_some()
            || aliases.iter().any(|(key, alias)| !by.owns_key(key) && alias.name != *key)
        {
            return Err(NameClaimError::Taken(Namespace::Groups, name.to_owned()));
        }
        if matches!(by, NameClaimant::Administrator | NameClaimant::Rename(_))
            && let Some(key) = self.groups_with_same_name(name).find(|key| !by.owns_key(key))
        {
            return Err(NameClaimError::Collision(NameCollision::Group(key.to_owned())));
        }
        // The renamed group's members would otherwise gain the access that was meant for another group.
        if matches!(by, NameClaimant::Rename(key) if self.is_group_name_referenced(name, key)) {
            let problem = "an access rule, an app's role or a group mapping already uses this name: remove it there, or choose a different name";
            return Err(Invalid::new("name", problem).into());
        }
        Ok(())
    }

    /// Whether a rule, a mapping or a role uses a name for a group that does not exist yet, and so not for the group `key`.
    pub(crate) fn is_group_name_referenced(&self, name: &str, key: &str) -> bool {
        let rules = self.ids(AppRule::COLLECTION, "").flat_map(|client| self.app_rules(client)).flatten();
        let in_rules = rules.flat_map(|rule| rule.groups.iter().flatten());
        let sources = self.upstreams().chain(self.directory());
        let provisioned = Vec::from_iter(self.scim_sources().flat_map(|source| source.groups));
        let in_mappings = sources.flat_map(|source| &source.groups).chain(&provisioned).map(|(_, group)| group);
        let in_roles = self.all::<Client>("").flat_map(|(_, client)| client.recipe_choices());
        self.group_key(name) != key
            && in_rules.chain(in_mappings).chain(in_roles).any(|other| other != key && is_same_name(other, name))
    }

    fn groups_with_same_name<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.ids(Group::COLLECTION, "").map(|key| &**key).filter(move |key| is_same_name(key, name))
    }
}

fn validate_username(typed: &str, by: NameClaimant<'_>) -> Result<String, Invalid> {
    match by {
        NameClaimant::UsersFile => check_name("user", typed).map(|()| typed.to_owned()),
        NameClaimant::Rename(_) => {
            new_login_name(typed).map_err(|invalid| Invalid { field: "name".into(), ..invalid })
        }
        NameClaimant::Visitor => {
            new_login_name(typed).and_then(|name| check_visitor_characters(&name).map(|()| name))
        }
        NameClaimant::Administrator | NameClaimant::Automation | NameClaimant::Provider(_) => new_login_name(typed),
    }
}

/// Refuses characters that an app could read as a pattern or a path, and common substitutes for Latin letters.
fn check_visitor_characters(name: &str) -> Result<(), Invalid> {
    if name.contains('@') {
        return Err(Invalid::new("user", "the username must not contain @"));
    }
    let is_allowed = |char: char| char.is_alphanumeric() || is_combining_mark(char) || PUNCTUATION.contains(&char);
    let is_styled = |char: char| !char.is_ascii() && std::iter::once(char).nfkc().all(|plain| plain.is_ascii());
    let is_greek_or_cyrillic = |char: char| matches!(char, '\u{370}'..='\u{52f}');
    // Several Greek and Cyrillic letters look like Latin ones, so a mixed name could imitate another user's.
    let is_mixed = name.contains(is_greek_or_cyrillic) && name.contains(|char: char| char.is_ascii_alphabetic());
    if !name.starts_with(char::is_alphanumeric)
        || !name.chars().all(is_allowed)
        || name.contains(is_styled)
        || is_mixed
    {
        let problem = "the username must begin with a letter or a digit, and contain only letters of one alphabet, \
                       digits, dots, hyphens, underscores and apostrophes";
        return Err(Invalid::new("user", problem));
    }
    Ok(())
}

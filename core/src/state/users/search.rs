//! Searches users by name prefix, group or disabled status. Profiles are scanned without being cached, so a search
//! needs little memory even with a million users. A [`UserIndex`](crate::state::UserIndex) selects the ranges to scan.

use std::collections::BTreeSet;
use std::sync::Arc;

use minicbor::Decoder;

use crate::crdt::Cell;
use crate::state::name::normalize_name;
use crate::state::{CellId, CollectionValue, Namespace, Profile, Value, View, status};

/// The CBOR keys of two fields of [`Profile`].
const NAME_KEY: u32 = 0;
const EMAIL_KEY: u32 = 8;

/// A range of the user list, which is sorted by login name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserRange {
    /// The exclusive lower bound.
    pub after: Arc<str>,
    /// The last login name in this part; `None` if the part reaches the end of the list.
    pub until: Option<Arc<str>>,
}

impl UserRange {
    /// All users whose login names sort after this one.
    pub fn after(name: &str) -> UserRange {
        UserRange { after: name.into(), until: None }
    }

    pub(super) fn ends_before(&self, name: &str) -> bool {
        self.until.as_ref().is_some_and(|until| **until < *name)
    }
}

impl View {
    /// The login names of users in a part of the list whose login name, alias, e-mail address, or a word of whose name begins with the typed text.
    pub fn users_matching<'a>(&'a self, query: &str, range: &UserRange) -> impl Iterator<Item = &'a str> + use<'a> {
        let wanted = normalize_name(query);
        let aliases = self.user_aliases(range).take_while(|_| !wanted.is_empty());
        let renamed: BTreeSet<&str> =
            aliases.filter(|(_, alias)| has_word_prefix(alias, &wanted)).map(|(user, _)| user).collect();
        let matching = self
            .profile_cells(range)
            .filter(move |(user, cell)| renamed.contains(&***user) || matches_name(user, cell, &wanted));
        matching.map(|(user, _)| &**user).filter(|user| self.user(user).is_some())
    }

    /// The display names in which a word begins with this normalized text.
    pub(super) fn display_names_matching<'a>(
        &'a self,
        text: &'a str,
        range: &UserRange,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let profiles = self.profile_cells(range).flat_map(|(_, cell)| cell.siblings());
        profiles
            .filter_map(|sibling| name_and_email(sibling.value.raw())[0])
            .filter(move |name| has_word_prefix(name, text))
    }

    /// The cells of all profiles in a part of the list. Some may belong to login names without a user.
    pub(in crate::state) fn profile_cells<'a>(
        &'a self,
        range: &UserRange,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Cell<Value>)> + use<'a> {
        let range = range.clone();
        let cells = self.cells.range(CellId::new(Profile::COLLECTION, range.after.clone())..);
        let is_past_end = move |cell: &CellId, range: &UserRange| {
            cell.collection != Profile::COLLECTION || range.ends_before(&cell.id)
        };
        let first = range.after.clone();
        cells
            .take_while(move |(cell, _)| !is_past_end(cell, &range))
            .filter(move |(user, cell)| user.id > first && cell.is_live())
            .map(|(user, cell)| (&user.id, cell))
    }

    /// Whether a user is among [`View::users_matching`].
    pub fn user_matches(&self, user: &str, query: &str) -> bool {
        let wanted = normalize_name(query);
        self.cell(Profile::COLLECTION, user).is_some_and(|cell| matches_name(user, cell, &wanted))
            || self.aliases_of(Namespace::Users, user).iter().any(|alias| has_word_prefix(&alias.name, &wanted))
    }

    /// Login names of the users of a group in a part of the list, in order.
    pub fn members_of<'a>(&'a self, group: &str, range: &UserRange) -> impl Iterator<Item = &'a str> + use<'a> {
        let group = group.to_owned();
        self.aliases.member_index().users_in(&group, range).filter(move |user| self.is_member(user, &group))
    }

    /// Login names of the users in a part of the list who are disabled, in order.
    pub fn disabled_users<'a>(&'a self, range: &UserRange) -> impl Iterator<Item = &'a str> + use<'a> {
        let range = range.clone();
        let denied = self.ids(status::USERS, &range.after).map(|user| &**user);
        let contested = self.possibly_contested_users(&range.after);
        let contested = contested.chain(self.users_with_possible_conflicts(&range.after).map(|user| &**user));
        let mut contested = std::collections::BTreeSet::from_iter(contested).into_iter().peekable();
        let mut denied = denied.peekable();
        // Both lists are sorted, so merging them keeps the order and removes duplicates.
        let denied = std::iter::from_fn(move || {
            let next = denied.peek().into_iter().chain(contested.peek()).min().copied()?;
            while denied.next_if_eq(&next).or_else(|| contested.next_if_eq(&next)).is_some() {}
            Some(next)
        });
        let denied = denied.take_while(move |user| !range.ends_before(user));
        denied.filter(|user| self.user(user).is_some_and(|user| user.is_disabled))
    }
}

/// All names of a user. All concurrent profiles are read, because which of them counts depends on the clock.
pub(super) fn searchable_names<'a>(user: &'a str, cell: &'a Cell<Value>) -> impl Iterator<Item = &'a str> {
    let fields = cell.siblings().flat_map(|sibling| name_and_email(sibling.value.raw()));
    std::iter::once(user).chain(fields.flatten())
}

fn matches_name(user: &str, cell: &Cell<Value>, wanted: &str) -> bool {
    searchable_names(user, cell).any(|name| has_word_prefix(name, wanted))
}

/// The name and the e-mail address in the bytes of a profile. Reading the whole profile would keep it in memory.
fn name_and_email(profile: &[u8]) -> [Option<&str>; 2] {
    let mut fields = [None; 2];
    let mut read = || {
        let mut reader = Decoder::new(profile);
        for _ in 0..reader.map().ok()?? {
            match reader.u32().ok()? {
                NAME_KEY => fields[0] = reader.str().ok(),
                EMAIL_KEY => {
                    fields[1] = reader.str().ok();
                    break;
                }
                _ => reader.skip().ok()?,
            }
        }
        Some(())
    };
    read();
    fields
}

/// Returns true if the normalized form `wanted` begins at some word of a text.
fn has_word_prefix(text: &str, wanted: &str) -> bool {
    // Normalization would dominate a scan of all users, and it only lowercases most names.
    let (mut previous, mut is_found) = (' ', false);
    for (at, char) in text.char_indices() {
        if !is_only_lowercased(char) || (char == ' ' && previous == ' ') {
            return word_suffixes(&normalize_name(text)).any(|rest| rest.starts_with(wanted));
        }
        if previous == ' ' && !is_found {
            let mut rest = text[at..].chars().flat_map(char::to_lowercase);
            is_found = wanted.chars().all(|char| rest.next() == Some(char));
        }
        previous = char;
    }
    is_found || wanted.is_empty()
}

/// Whether [`normalize_name`] changes nothing but the case of this character, among others of its kind.
fn is_only_lowercased(char: char) -> bool {
    // Printable ASCII, and the precomposed Latin and Cyrillic letters. U+0130 lowercases to two characters.
    matches!(char, ' '..='~' | '\u{c0}'..='\u{12f}' | '\u{131}'..='\u{17f}' | '\u{400}'..='\u{45f}')
}

/// The suffixes of a text that begin at each of its words.
pub(super) fn word_suffixes(text: &str) -> impl Iterator<Item = &str> {
    std::iter::once(text).chain(text.match_indices(' ').map(|(at, space)| &text[at + space.len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_with_repeated_spaces_matches_itself() {
        assert!(has_word_prefix("Front  Desk", &normalize_name("Front  Desk")));
        assert!(!has_word_prefix("Front  Desk", "frontdesk"));
    }

    #[test]
    fn every_character_matches_as_in_the_normalized_name() {
        for char in '\u{20}'..'\u{500}' {
            let text = format!("Eva {char}A{char} Jo\u{308}rg");
            for text in [&text[..], text.trim_end_matches(" Jo\u{308}rg")] {
                let normalized = normalize_name(text);
                assert!(word_suffixes(&normalized).all(|rest| has_word_prefix(text, rest)), "{text:?}");
                assert!(
                    !has_word_prefix(text, "va ") && !has_word_prefix(text, &format!("{normalized}x")),
                    "{text:?}"
                );
            }
        }
    }
}

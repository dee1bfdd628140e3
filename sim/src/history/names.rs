//! Readable names for random IDs. A client ID, key thumbprint or `jti` is displayed under its name in the plan, or
//! numbered in order of appearance. Reports never show a random ID.

use std::collections::BTreeMap;

use symbolon_core::state::{
    Authenticator, CellId, CollectionValue, Credential, FactorResets, FormerSubjects, ImportedPassword, KeyStage,
    Membership, Profile, RecoveryCodes, RevocationMark, Sub, TotpKey, UsersFileMarker, View, status,
};

use super::Index;

use crate::model::names::describe_cell;

/// The name of something in the plan, such as `client shop`, `token t1` or `key k1 of n2`.
pub type Subject = String;

/// Describes a cell whose values differ in two views. A difference that replication lag cannot explain is preferred.
pub(crate) fn differing_cell(one: &View, other: &View) -> Option<String> {
    let views = [one, other];
    let differs = |key: &&CellId| {
        let [ours, theirs] = views.map(|view| view.cells.get(*key).into_iter().flat_map(|cell| cell.siblings()));
        ours.ne(theirs)
    };
    let is_lagging = |key: &&CellId| {
        let mut ops = views.iter().filter_map(|view| view.cells.get(*key)).flat_map(|cell| cell.ops());
        ops.any(|op| views.iter().any(|view| !view.cells.vector().knows(op.dot)))
    };
    one.cells
        .iter()
        .chain(other.cells.iter())
        .map(|(key, _)| key)
        .filter(differs)
        .min_by_key(is_lagging)
        .map(describe_cell)
}

/// The positions at which a text contains a phrase, other than as part of a longer word.
fn whole_word_positions(text: &str, phrase: &str) -> Vec<usize> {
    let is_word = |next: char| next.is_alphanumeric() || next == '#';
    let is_whole = |at: &usize| !text[..*at].ends_with(is_word) && !text[at + phrase.len()..].starts_with(is_word);
    text.match_indices(phrase).map(|(at, _)| at).filter(is_whole).collect()
}

/// The user whom a cell belongs to, if there is one.
pub(crate) fn cell_owner(key: &CellId) -> Option<&str> {
    match key.collection {
        Profile::COLLECTION | Sub::COLLECTION | Credential::COLLECTION | status::USERS => Some(&key.id),
        UsersFileMarker::COLLECTION | Authenticator::COLLECTION | RecoveryCodes::COLLECTION => Some(&key.id),
        FactorResets::COLLECTION
        | ImportedPassword::COLLECTION
        | FormerSubjects::COLLECTION
        | TotpKey::COLLECTION => Some(&key.id),
        RevocationMark::COLLECTION => {
            RevocationMark::from_cell(key).filter(|mark| !matches!(mark, RevocationMark::Access { .. }))?.user()
        }
        Membership::COLLECTION => Some(Membership::parse(&key.id)?.0),
        _ => None,
    }
}

pub(crate) fn stage_name(stage: KeyStage) -> &'static str {
    match stage {
        KeyStage::Upcoming => "upcoming",
        KeyStage::Active => "active",
        KeyStage::Retiring(_) => "retiring",
    }
}

/// Replaces ids of revoked tokens and sessions that have no name by the words "a token" and "a session".
pub(crate) fn without_ids(text: &str) -> String {
    let mut output = text.to_owned();
    for (id, kind) in [("token/", "a token"), ("session/", "a session"), ("notice/", "a revocation notice")] {
        while let Some(begin) = output.find(id) {
            let digits = output[begin + id.len()..].bytes().take_while(u8::is_ascii_hexdigit).count();
            output.replace_range(begin..begin + id.len() + digits, kind);
        }
    }
    output
}

fn is_random_hex(text: &str) -> bool {
    text.len() >= 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Tidies the quoted IDs in a translated error message: `client "client shop"` becomes `client shop`, and a random ID
/// without a name is omitted.
pub(super) fn tidy_quoted_ids(text: &str) -> String {
    let mut output = text.to_owned();
    for quoted in text.split('"').skip(1).step_by(2) {
        if is_random_hex(quoted) {
            output = output.replace(&format!(" \"{quoted}\""), "");
        } else if let Some((kind, _)) = quoted.split_once(' ') {
            output = output.replace(&format!("{kind} \"{quoted}\""), quoted);
        }
    }
    output
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NameTable {
    subjects: Vec<Subject>,
    indices: BTreeMap<Subject, Index>,
    ids: BTreeMap<String, Index>,
    /// Texts that stand for nodes and expiring entries, with their names. The latest come first.
    replacements: Vec<(String, String)>,
    /// Texts that stand for items, each with the item and its description.
    items: BTreeMap<String, (Index, String)>,
}

impl NameTable {
    /// The index of a subject, which is added if it is new.
    pub(crate) fn intern_subject(&mut self, name: &str) -> Index {
        if let Some(index) = self.indices.get(name) {
            return *index;
        }
        let index = self.subjects.len();
        self.subjects.push(name.to_owned());
        self.indices.insert(name.to_owned(), index);
        index
    }

    /// From now on `text` is replaced by `by`, the name of a node or an expiring entry.
    pub(crate) fn add_replacement(&mut self, text: &str, by: &str) {
        self.replacements.insert(0, (text.to_owned(), by.to_owned()));
    }

    /// From now on `text` is replaced by `by`, the description of this item.
    pub(crate) fn add_item_replacement(&mut self, text: String, item: Index, by: String) {
        self.items.insert(text, (item, by));
    }

    /// Replaces the texts that stand for items by descriptions. Also returns these items.
    pub(crate) fn name_items(&self, text: &str) -> (String, Vec<Index>) {
        let mut output = text.to_owned();
        let mut found = Vec::new();
        for (name, (item, by)) in &self.items {
            let mut from = 0;
            while let Some(at) = output[from..].find(name.as_str()).map(|at| from + at) {
                let end = at + name.len();
                if output[end..].starts_with(|next: char| next.is_ascii_digit()) {
                    // A following digit means that this is only the prefix of a longer sequence number.
                    from = end;
                    continue;
                }
                output.replace_range(at..end, by);
                from = at + by.len();
                found.push(*item);
            }
        }
        (output, found)
    }

    /// Gives a random id a name. If another id has that name, a number is added to it.
    pub(crate) fn bind(&mut self, id: &str, name: &str) -> Index {
        if let Some(index) = self.lookup_id(id) {
            return index;
        }
        let is_taken =
            |name: &String| self.indices.get(name).is_some_and(|index| self.ids.values().any(|bound| bound == index));
        let (mut unique, mut count) = (name.to_owned(), 1);
        while is_taken(&unique) {
            count += 1;
            unique = format!("{name}#{count}");
        }
        let index = self.intern_subject(&unique);
        self.ids.insert(id.to_owned(), index);
        index
    }

    /// Makes a further id refer to a subject.
    pub(super) fn add_alias(&mut self, id: &str, subject: Index) {
        self.ids.insert(id.to_owned(), subject);
    }

    /// The subject of a random id. An unknown id gets a name that consists of its kind and a number.
    pub(crate) fn intern_id(&mut self, kind: &str, id: &str) -> Index {
        self.lookup_id(id).unwrap_or_else(|| {
            let count = self.subjects.iter().filter(|name| name.starts_with(kind)).count() + 1;
            self.bind(id, &format!("{kind} {count}"))
        })
    }

    /// The subject of a random id, if it has one.
    pub(crate) fn lookup_id(&self, id: &str) -> Option<Index> {
        self.ids.get(id).copied()
    }

    pub(crate) fn name(&self, index: Index) -> &str {
        self.subjects.get(index).map_or("?", String::as_str)
    }

    /// Replaces the ids in a text by names. Also returns all subjects that the text names, in the order of their
    /// indices.
    pub(crate) fn translate(&self, text: &str) -> (String, Vec<Index>) {
        let mut output =
            self.replacements.iter().fold(text.to_owned(), |output, (text, by)| output.replace(text, by));
        let mut about = Vec::new();
        for (id, index) in &self.ids {
            // Replace from the end, so that the earlier offsets stay valid.
            for at in whole_word_positions(&output, id).into_iter().rev() {
                // An ID such as `scopes/read` is readable as part of a path.
                if !(id.contains('/') && output[..at].ends_with('/')) {
                    output.replace_range(at..at + id.len(), self.name(*index));
                }
                about.push(*index);
            }
        }
        about.extend(
            (0..self.subjects.len()).filter(|index| !whole_word_positions(&output, self.name(*index)).is_empty()),
        );
        about.sort_unstable();
        about.dedup();
        (output, about)
    }

    pub(crate) fn into_subjects(self) -> Vec<Subject> {
        self.subjects
    }
}

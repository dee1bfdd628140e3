//! Names the objects whose IDs are composite, such as consents and revocation marks, after the users, apps and groups
//! that they refer to.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::state::{CellId, Client, CollectionValue, Consent, Group, Profile, RevocationMark, Sub, Value};
use symbolon_core::testkit;

use super::Recorder;
use crate::history::{HistoryEvent, Index, Severity, names};
use crate::model::names::collection_name;

/// The longest part of an ID that is shown as it is. Longer ones are assumed to be random.
const MAX_WORD_BYTES: usize = 20;
/// The most new objects that the row of an operation lists by name.
const MAX_LISTED_OBJECTS: usize = 6;

/// What the cells that were written so far reveal about the IDs of other objects.
#[derive(Default)]
pub(super) struct ObjectCatalog {
    /// Login names.
    users: BTreeSet<String>,
    /// The subject of each client, by its ID.
    clients: BTreeMap<String, Index>,
    /// The login name for each subject identifier.
    users_by_sub: BTreeMap<String, String>,
    /// The objects with a random ID, by that ID. An object and its status have the same ID.
    numbered: BTreeMap<String, Index>,
    /// The number of objects with a random ID, by their noun.
    counts: BTreeMap<String, usize>,
    /// The objects that have been written.
    written: BTreeSet<Index>,
    /// The objects that each operation has created, by its step.
    created: BTreeMap<Index, Vec<Index>>,
    /// The subjects that are named after their collection.
    pub other_subjects: BTreeSet<Index>,
}

impl Recorder {
    /// Adds the user, group or client of a written cell to the catalog.
    pub(super) fn catalog_cell(&mut self, key: &CellId, value: Option<&Value>) {
        if let Some(user) = names::cell_owner(key) {
            self.catalog.users.insert(user.to_owned());
        }
        match key.collection {
            Sub::COLLECTION => {
                if let Some(sub) = value.and_then(|value| value.read::<Sub>()) {
                    self.catalog.users_by_sub.insert(sub.to_string(), key.id.to_string());
                }
            }
            Client::COLLECTION => {
                // Where writes are attributed to steps by their time, the step may be about another client.
                let has_step_name = self.attribution_ms == 0 && self.step_subject("client").is_some();
                if let Some(client) = value.and_then(|value| value.read::<Client>())
                    && !has_step_name
                    && !is_chosen_client_id(&key.id)
                {
                    // Scripts put markup into names to test escaping.
                    let name = if client.name.contains('<') { "with-markup" } else { &client.name };
                    self.names.bind(&key.id, &format!("client {name}"));
                }
                let subject = self.cell_subject(key);
                self.catalog.clients.insert(key.id.to_string(), subject);
            }
            // An MCP client has no cell of its own.
            Consent::COLLECTION => {
                if let Some((_, client)) = Consent::parse(&key.id)
                    && let Some(name) = value.and_then(|value| value.read::<Consent>()?.client_name.clone())
                {
                    let subject = self.names.bind(client, &format!("MCP client {name}"));
                    self.catalog.clients.insert(client.to_owned(), subject);
                }
            }
            _ => {}
        }
    }

    /// Records the first write of an object. Operations create objects that their titles do not mention, and later
    /// rows refer to them.
    pub(super) fn record_creation(&mut self, node: usize, key: &CellId, object: Index) {
        let is_object = [Profile::COLLECTION, Client::COLLECTION, Group::COLLECTION].contains(&key.collection)
            || matches!(collection_name(key.collection), "api_tokens" | "app_passwords" | "invitations");
        // A node seeds these at startup, when an operation may already be waiting for it.
        let is_seeded = [testkit::USER, "admins"].contains(&&*key.id);
        if !is_object || is_seeded || !self.catalog.written.insert(object) || self.open_operations.is_empty() {
            return;
        }
        // A procedure's row names its scratch objects.
        if is_scratch_name(self.names.name(object)) {
            return;
        }
        // A sequence also sends requests to peers.
        let mut candidates = self.steps_on(node, &self.open_requests);
        if candidates.is_empty() {
            candidates.extend(&self.open_operations);
        }
        match candidates[..] {
            [step] => self.catalog.created.entry(step).or_default().push(object),
            _ => {
                let what = format!("{} is created", self.names.name(object));
                self.writer.record(Some(node), HistoryEvent::Noted { what, weight: Severity::News }, vec![object]);
            }
        }
    }

    /// Appends the objects that a step has created to its title, unless the title names them.
    pub(super) fn with_new_objects(&self, step: Option<Index>, title: String) -> String {
        let created = step.and_then(|step| self.catalog.created.get(&step)).into_iter().flatten();
        let is_named =
            |name: &str| title.split([' ', ',', ';', '\'']).any(|word| name.rsplit(' ').next() == Some(word));
        let names: Vec<&str> =
            created.map(|object| self.names.name(*object)).filter(|name| !is_named(name)).collect();
        match names.len() {
            0 => title,
            1..=MAX_LISTED_OBJECTS => format!("{title} [new: {}]", names.join(", ")),
            count => format!(
                "{title} [new: {} and {} more]",
                names[..MAX_LISTED_OBJECTS].join(", "),
                count - MAX_LISTED_OBJECTS
            ),
        }
    }

    /// The subject of a cell of any collection, such as `consent (jan, wiki)` or `API token 2`.
    pub(super) fn collection_subject(&mut self, key: &CellId) -> Index {
        let collection = collection_name(key.collection);
        // Failure messages refer to the cell by this text. The ID alone may be an ordinary word, such as `all`.
        let id = format!("cell {} in {collection}", key.id);
        if let Some(subject) = self.names.lookup_id(&id) {
            return subject;
        }
        if let Some(subject) = self.catalog.numbered.get(&*key.id).copied() {
            self.names.add_alias(&id, subject);
            return subject;
        }
        let (mut name, (words, is_random)) = (singular_noun(collection), self.readable_parts(&key.id));
        if is_random {
            let count = self.catalog.counts.entry(name.clone()).or_default();
            *count += 1;
            name = format!("{name} {count}");
        }
        if !words.is_empty() {
            name = format!("{name} ({})", words.join(", "));
        }
        let subject = self.names.bind(&id, &name);
        self.catalog.other_subjects.insert(subject);
        if is_random {
            self.catalog.numbered.insert(key.id.to_string(), subject);
        }
        subject
    }

    /// The names in a composite ID, and whether the ID also has a random part.
    fn readable_parts(&self, id: &str) -> (Vec<String>, bool) {
        let (mut words, mut is_random) = (Vec::<String>::new(), false);
        // The ID of an MCP client can be a URL.
        let parts = id.split(char::is_control).flat_map(|part| {
            let is_client = self.catalog.clients.contains_key(part);
            part.split(move |next| next == '/' && !is_client)
        });
        for part in parts.filter(|part| !part.is_empty()) {
            let owner = self.catalog.users_by_sub.iter().find(|(sub, _)| part.starts_with(sub.as_str()));
            let word = if let Some(client) = self.catalog.clients.get(part) {
                Some(self.names.name(*client).trim_start_matches("client "))
            } else if let Some((sub, user)) = owner {
                is_random |= sub != part;
                Some(user.as_str())
            } else {
                Some(part).filter(|part| self.catalog.users.contains(*part) || is_word(part))
            };
            is_random |= word.is_none();
            if let Some(word) = word.filter(|word| !words.iter().any(|known| known == word)) {
                words.push(word.to_owned());
            }
        }
        (words, is_random)
    }

    /// The subject of a revocation mark that does not belong to one user.
    pub(super) fn mark_subject(&mut self, mark: RevocationMark<'_>) -> Index {
        let client = |id: &str| self.catalog.clients.get(id).copied();
        let name = match mark {
            RevocationMark::App(id) if let Some(subject) = client(id) => return subject,
            RevocationMark::Access { user, client: id } => {
                let app = client(id).map_or("an app", |subject| self.names.name(subject));
                format!("{user}'s access to {}", app.trim_start_matches("client "))
            }
            RevocationMark::Cluster => "all credentials".to_owned(),
            RevocationMark::Acceptance => "the open node invitations".to_owned(),
            RevocationMark::Group(group) => format!("group {group}"),
            _ => "revoked credentials".to_owned(),
        };
        self.names.intern_subject(&name)
    }
}

/// Whether an administrator chose this client ID, which is then its own name.
pub(super) fn is_chosen_client_id(id: &str) -> bool {
    id.bytes().all(|byte| byte.is_ascii_lowercase())
}

/// Whether a name contains the unique ID of a procedure, such as `x74x`.
fn is_scratch_name(name: &str) -> bool {
    let parts: Vec<&str> = name.split('x').collect();
    parts.windows(3).any(|parts| parts[1].parse::<u64>().is_ok())
}

/// Whether a part of an ID looks like a chosen name, as opposed to a number, a hash or random bytes.
fn is_word(part: &str) -> bool {
    part.len() <= MAX_WORD_BYTES
        && part.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_.@".contains(&byte))
        && !part.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The noun for one member of a collection, such as `API token` for `api_tokens`.
fn singular_noun(collection: &str) -> String {
    const ACRONYMS: [&str; 5] = ["api", "mcp", "saml", "scim", "totp"];
    const ENDINGS: [(&str, &str); 5] = [("ies", "y"), ("tuses", "tus"), ("iases", "ias"), ("ss", "ss"), ("s", "")];
    let replace = |(plural, singular): &(&str, &str)| Some(format!("{}{singular}", collection.strip_suffix(plural)?));
    let noun = ENDINGS.iter().find_map(replace).unwrap_or_else(|| collection.to_owned());
    let words = noun.split('_').map(|word| if ACRONYMS.contains(&word) { word.to_uppercase() } else { word.into() });
    words.collect::<Vec<String>>().join(" ")
}

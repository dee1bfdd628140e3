//! The built-in message catalog. It finds messages by ID, and recognizes a frozen set of them by their English text.
//! The format of its files is described in `messages.rs`.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_api::error::ErrorReason;
use symbolon_core::fault::Message;

use super::pattern::MessagePattern;

/// The messages that are found only by ID. Add new messages here.
const ID_ONLY_MESSAGES: &str = include_str!("../../../web/texts/messages/by_id.toml");

/// The messages that are also recognized by text. Only `recipes.toml` may grow.
const FILES: &[&str] = &[
    include_str!("../../../web/texts/messages/admin.toml"),
    include_str!("../../../web/texts/messages/cluster.toml"),
    include_str!("../../../web/texts/messages/configuration.toml"),
    include_str!("../../../web/texts/messages/csv.toml"),
    include_str!("../../../web/texts/messages/http.toml"),
    include_str!("../../../web/texts/messages/import.toml"),
    include_str!("../../../web/texts/messages/ldap.toml"),
    include_str!("../../../web/texts/messages/login.toml"),
    include_str!("../../../web/texts/messages/mcp.toml"),
    include_str!("../../../web/texts/messages/oauth.toml"),
    include_str!("../../../web/texts/messages/recipes.toml"),
    include_str!("../../../web/texts/messages/saml.toml"),
    include_str!("../../../web/texts/messages/settings.toml"),
    include_str!("../../../web/texts/messages/settings_test.toml"),
    include_str!("../../../web/texts/messages/why.toml"),
];

/// The placeholders whose values are messages themselves. That of `what` is a noun, such as `group`.
pub(super) const NESTED_PLACEHOLDERS: [&str; 2] = ["what", "problem"];

/// The maximum number of colons after which a message is looked for. Names of fields and errors may precede it.
const MAX_COLONS: usize = 3;
/// Unrelated text can match a sentence with fewer literal words than this by accident.
const MIN_DISTINCTIVE_WORDS: usize = 3;

pub(super) static CATALOG: LazyLock<Catalog> = LazyLock::new(Catalog::load);

/// All messages, indexed by ID and by English sentence.
#[derive(Default)]
pub(super) struct Catalog {
    pub(super) entries: Vec<CatalogEntry>,
    /// The index in `entries` for each ID.
    ids: BTreeMap<String, usize>,
    /// The sentences that are recognized by text.
    sentences: BTreeMap<String, EnglishWording>,
    /// The sentences that have placeholders. The one with the most literal text comes first.
    patterns: Vec<EnglishWording>,
}

/// One message.
pub(super) struct CatalogEntry {
    pub(super) id: String,
    /// The current English sentence, parsed.
    pub(super) english: MessagePattern,
    pub(super) text: EntryText,
}

/// The sentences of a message, as its file has them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EntryText {
    pub(super) en: String,
    pub(super) de: String,
    pub(super) fr: String,
}

/// The English sentence of a message.
#[derive(Clone)]
struct EnglishWording {
    entry: usize,
    pattern: MessagePattern,
}

/// A sentence that was recognized as a message of the catalog.
pub struct RecognizedMessage<'a> {
    /// The index of the message in the catalog.
    pub(super) entry: usize,
    /// The name that precedes the message, with its separator: `client_name: ` or `subject_token `. Usually empty.
    pub(super) prefix: &'a str,
    /// The name and value of each placeholder.
    pub(super) arguments: Vec<(&'a str, &'a str)>,
    /// Whether the match could be an accident, as `the key to the shed is missing` is for `{name} is missing`.
    pub(super) is_ambiguous: bool,
}

impl RecognizedMessage<'_> {
    /// The stable ID of the message.
    pub fn id(&self) -> &'static str {
        &CATALOG.entries[self.entry].id
    }
}

/// Recognizes a message by its English sentence.
pub fn recognize(english: &str) -> Option<RecognizedMessage<'_>> {
    CATALOG.recognize(english, |_| true)
}

/// The ID and arguments of a message, in the form that audit entries store. `None` if the sentence is not in the
/// catalog.
pub fn message_record(english: &str) -> Option<Value> {
    let certain = CATALOG.recognize(english, |found| !found.is_ambiguous);
    let found = certain.or_else(|| recognize(english))?;
    Some(build_record(found.id(), &found.arguments, found.prefix))
}

/// Like [`message_record`], from the ID and arguments that a message carries. `None` if it has no ID.
pub(crate) fn record_from_message(message: &Message) -> Option<Value> {
    let arguments: Vec<(&str, &str)> = message.args.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let prefix = message.field.as_ref().map(|field| format!("{field}: ")).unwrap_or_default();
    Some(build_record(message.id?, &arguments, &prefix))
}

/// Like [`record_from_message`], for a message in the admin API's form.
pub(super) fn reason_record(reason: &ErrorReason) -> Option<Value> {
    let arguments = Vec::from_iter(reason.args.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let prefix = reason.field.as_ref().map(|field| format!("{field}: ")).unwrap_or_default();
    Some(build_record(reason.id.as_deref()?, &arguments, &prefix))
}

fn build_record(id: &str, arguments: &[(&str, &str)], prefix: &str) -> Value {
    let mut record = json!({ "id": id });
    if !arguments.is_empty() {
        let arguments: BTreeMap<&str, &str> = arguments.iter().copied().collect();
        record["args"] = json!(arguments);
    }
    if !prefix.is_empty() {
        record["prefix"] = json!(prefix);
    }
    record
}

/// Whether this is the name of a field or an error, which is never translated.
pub(super) fn is_field_or_error_name(name: &str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
}

impl Catalog {
    fn load() -> Catalog {
        let mut catalog = Catalog::default();
        for (file, is_recognized) in FILES.iter().map(|file| (*file, true)).chain([(ID_ONLY_MESSAGES, false)]) {
            let entries: BTreeMap<String, EntryText> = toml::from_str(file).expect("the message catalog is valid");
            for (id, text) in entries {
                catalog.add(id, text, is_recognized);
            }
        }
        catalog.patterns.sort_by_key(|wording| Reverse(wording.pattern.literal_bytes()));
        catalog
    }

    fn add(&mut self, id: String, text: EntryText, is_recognized: bool) {
        let entry = self.entries.len();
        if is_recognized {
            let wording = EnglishWording { entry, pattern: MessagePattern::parse(&text.en) };
            if !wording.pattern.names.is_empty() {
                self.patterns.push(wording.clone());
            }
            self.sentences.insert(text.en.clone(), wording);
        }
        self.ids.insert(id.clone(), entry);
        self.entries.push(CatalogEntry { id, english: MessagePattern::parse(&text.en), text });
    }

    /// The index of the message that a key of a language file names: by its English sentence, or by its ID.
    pub(super) fn index_of_key(&self, key: &str) -> Option<usize> {
        self.sentences.get(key).map(|wording| wording.entry).or_else(|| self.ids.get(key).copied())
    }

    /// Reads a result of [`message_record`]. `None` if the ID is unknown or an argument is missing, which happens with
    /// records from newer versions.
    pub(super) fn read_record<'a>(&'a self, record: &'a Value) -> Option<RecognizedMessage<'a>> {
        let entry = *self.ids.get(record["id"].as_str()?)?;
        let mut arguments = Vec::new();
        for name in &self.entries[entry].english.names {
            arguments.push((name.as_str(), record["args"][name.as_str()].as_str()?));
        }
        let prefix = record["prefix"].as_str().unwrap_or_default();
        Some(RecognizedMessage { entry, prefix, arguments, is_ambiguous: false })
    }

    /// Finds the most specific match that `accept` allows. The message is either the whole sentence, or follows the
    /// name of a field or an error: `client_name: must not be empty`, `subject_token is missing`.
    pub(super) fn recognize<'a>(
        &'a self,
        sentence: &'a str,
        accept: impl Fn(&RecognizedMessage<'_>) -> bool,
    ) -> Option<RecognizedMessage<'a>> {
        let after_colons = sentence.match_indices(": ").take(MAX_COLONS).map(|(at, colon)| at + colon.len());
        for start in [0].into_iter().chain(after_colons) {
            let (prefix, rest) = sentence.split_at(start);
            let filled = self.patterns.iter().filter_map(|wording| {
                let values = wording.pattern.extract_values(rest)?;
                Some(wording.to_recognized(prefix, values))
            });
            if let Some(found) = self.find_exact(prefix, rest).into_iter().chain(filled).find(&accept) {
                return Some(found);
            }
        }
        let (name, _) = sentence.split_once(' ').filter(|(name, _)| is_field_or_error_name(name))?;
        let (prefix, rest) = sentence.split_at(name.len() + 1);
        self.find_exact(prefix, rest).filter(accept)
    }

    /// Looks up a sentence without placeholders.
    fn find_exact<'a>(&'a self, prefix: &'a str, sentence: &str) -> Option<RecognizedMessage<'a>> {
        let wording = self.sentences.get(sentence).filter(|wording| wording.pattern.names.is_empty())?;
        Some(wording.to_recognized(prefix, Vec::new()))
    }
}

impl EnglishWording {
    fn to_recognized<'a>(&'a self, prefix: &'a str, values: Vec<&'a str>) -> RecognizedMessage<'a> {
        let arguments: Vec<(&str, &str)> = self.pattern.names.iter().map(String::as_str).zip(values).collect();
        let has_prose =
            arguments.iter().any(|(name, value)| !NESTED_PLACEHOLDERS.contains(name) && value.contains(' '));
        let is_short = self.pattern.literal_words() < MIN_DISTINCTIVE_WORDS;
        let is_ambiguous = is_short && (arguments.is_empty() || has_prose);
        RecognizedMessage { entry: self.entry, prefix, arguments, is_ambiguous }
    }
}

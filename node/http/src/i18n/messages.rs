//! Messages: sentences that the code and the recipes produce in English. Pages show them in the reader's language.
//!
//! The catalog in `node/web/texts/messages/` has one entry for each message:
//!
//! ```toml
//! [group_limit_exceeded]
//! en = "at most {count} groups are allowed"
//! de = "höchstens {count} Gruppen sind erlaubt"
//! fr = "{count} groupes au plus sont autorisés"
//! ```
//!
//! * The table name is the message ID: snake_case, and unique across all files. Audit entries and operators' language
//!   files refer to it, so never change or reuse it.
//! * `en` is the sentence exactly as the code formats it. New messages belong in `by_id.toml`, and the code names their
//!   IDs with `Message::new`. The sentences in the other files are also matched against text that has no ID.
//! * All sentences of an entry have the same placeholders. A placeholder's name consists of lowercase letters, and it
//!   needs literal text beside it. The values of `{what}` and `{problem}` are messages themselves.
//!
//! A sentence that matches `en` yields an ID and arguments, which are rendered in the reader's language. Any other text
//! is shown unchanged. `node/tests/messages.rs` checks the catalog against the code.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::catalog::{CATALOG, NESTED_PLACEHOLDERS, RecognizedMessage, is_field_or_error_name};
use super::languages::same_language;
use super::pattern::MessagePattern;

/// The name of the TOML section with messages in operators' language files.
pub(super) const SECTION: &str = "messages";

/// The maximum depth of messages within messages. Text that is nested deeper is left unchanged.
const MAX_DEPTH: usize = 8;

/// The translations of messages into one language. The default has none, and so renders the current English wording.
#[derive(Default)]
pub struct Messages {
    /// Keyed by the index of the message in the catalog.
    translations: BTreeMap<usize, MessagePattern>,
}

impl Messages {
    /// The messages of a built-in language, also for its regional variants. Empty for all other languages.
    pub fn built_in(language: &str) -> Messages {
        let entries = CATALOG.entries.iter();
        let sentences: Vec<&str> = if same_language("de", language) {
            entries.map(|entry| entry.text.de.as_str()).collect()
        } else if same_language("fr", language) {
            entries.map(|entry| entry.text.fr.as_str()).collect()
        } else {
            Vec::new()
        };
        Messages { translations: sentences.into_iter().map(MessagePattern::parse).enumerate().collect() }
    }

    /// The built-in messages of a language, overridden by the operator's own translations.
    pub(super) fn with_overrides(language: &str, overrides: BTreeMap<usize, MessagePattern>) -> Messages {
        let mut messages = Messages::built_in(language);
        messages.translations.extend(overrides);
        messages
    }

    /// Renders a message in this language. A message without a translation, and any other text, is returned unchanged.
    pub fn localize_text<'a>(&self, english: &'a str) -> Cow<'a, str> {
        self.localize_nested(english, 0)
    }

    /// Renders a stored message by its [record](super::message_record). Without a usable record, this is
    /// [`Messages::localize_text`] for the English text that was stored with it.
    pub fn localize_recorded<'a>(&self, record: &Value, english: &'a str) -> Cow<'a, str> {
        match CATALOG.read_record(record) {
            Some(found) if self.translations.contains_key(&found.entry) => Cow::Owned(self.render(&found, 0)),
            Some(found) => Cow::Owned(self.find(english).unwrap_or_else(|| Messages::default().render(&found, 0))),
            None => self.localize_text(english),
        }
    }

    /// The translation of a message, if there is one.
    pub fn find(&self, english: &str) -> Option<String> {
        self.translate(english, 0)
    }

    /// Considers only translated messages, so that a general pattern in an operator's file also covers the more
    /// specific sentences that the file omits.
    fn translate(&self, english: &str, depth: usize) -> Option<String> {
        if self.translations.is_empty() {
            return None;
        }
        let found = CATALOG.recognize(english, |found| self.translations.contains_key(&found.entry))?;
        Some(self.render(&found, depth))
    }

    fn localize_nested<'a>(&self, english: &'a str, depth: usize) -> Cow<'a, str> {
        if depth > MAX_DEPTH {
            return Cow::Borrowed(english);
        }
        self.translate(english, depth).map_or(Cow::Borrowed(english), Cow::Owned)
    }

    fn render(&self, found: &RecognizedMessage<'_>, depth: usize) -> String {
        let prefix = match found.prefix.strip_suffix(": ").filter(|name| !is_field_or_error_name(name)) {
            Some(name) => format!("{}: ", self.localize_nested(name, depth + 1)),
            None => found.prefix.to_owned(),
        };
        let pattern = self.translations.get(&found.entry).unwrap_or(&CATALOG.entries[found.entry].english);
        let sentence = pattern.fill(|name| {
            let value = found.arguments.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| *value);
            if NESTED_PLACEHOLDERS.contains(&name) {
                self.localize_nested(value, depth + 1)
            } else {
                Cow::Borrowed(value)
            }
        });
        prefix + &sentence
    }
}

/// The file that operators translate: the texts of the pages, and the ID and English sentence of each message.
pub fn translation_template() -> String {
    let sentences: BTreeMap<&str, &str> =
        CATALOG.entries.iter().map(|entry| (entry.id.as_str(), entry.text.en.as_str())).collect();
    let messages = toml::to_string(&BTreeMap::from([(SECTION, sentences)])).expect("texts are TOML");
    let heading = "# Error messages and app descriptions. Keep the message ID on the left and translate the text.";
    format!("{}\n{heading}\n{messages}", super::ENGLISH)
}

/// Each message, in its current English wording.
pub fn english_messages() -> impl Iterator<Item = &'static str> {
    CATALOG.entries.iter().map(|entry| entry.text.en.as_str())
}

/// Parses an operator's translation of the message with this index in the catalog.
///
/// # Errors
/// The translation's placeholders differ from those of the English sentence.
pub(super) fn parse_translation(entry: usize, text: &str) -> Result<MessagePattern, String> {
    let pattern = MessagePattern::parse(text);
    let expected: BTreeSet<&String> = CATALOG.entries[entry].english.names.iter().collect();
    let given: BTreeSet<&String> = pattern.names.iter().collect();
    if let Some(name) = expected.difference(&given).next() {
        return Err(format!("{{{name}}} is missing"));
    }
    if let Some(name) = given.difference(&expected).next() {
        return Err(format!("unknown placeholder {{{name}}}: use only the placeholders of the English text"));
    }
    Ok(pattern)
}

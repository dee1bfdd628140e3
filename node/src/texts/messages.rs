//! Messages: sentences that the code and the recipes produce in English. Pages translate them into the reader's
//! language.
//!
//! `node/texts/messages/` has the German and French translations. The English sentence is the key, as in gettext, so
//! the code that produces a message needs no change. A test lists each message that lacks a translation.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::languages::are_kin;
use super::read;

/// The name of the TOML section with messages, in built-in and operators' language files alike.
pub(super) const SECTION: &str = "messages";

/// The messages of each language that is built in, but for English.
pub(super) const BUILT_IN: &[(&str, &str)] =
    &[("de", include_str!("../../texts/messages/de.toml")), ("fr", include_str!("../../texts/messages/fr.toml"))];

/// Values that are messages themselves.
const NESTED: [&str; 2] = ["what", "problem"];

/// The maximum number of colons after which a translatable message is looked for. Names of fields and errors may
/// precede it.
const MAX_COLONS: usize = 3;

/// The English sentences.
static ENGLISH: LazyLock<BTreeSet<String>> = LazyLock::new(|| section(BUILT_IN[0].1).into_keys().collect());

/// The translations of messages into one language, keyed by the English sentence.
#[derive(Default)]
pub struct Messages {
    plain: BTreeMap<String, String>,
    /// The messages that have placeholders. The one with the most literal text comes first.
    filled: Vec<(Pattern, Pattern)>,
}

/// A sentence with placeholders, such as `at most {count} groups`.
struct Pattern {
    /// The literal text before each placeholder, and after the last one.
    texts: Vec<String>,
    names: Vec<String>,
}

impl Messages {
    /// The messages of a built-in language, also for its regional variants. Empty for all other languages.
    pub fn built_in(language: &str) -> Messages {
        Messages::with(language, BTreeMap::new())
    }

    /// The built-in messages of a language, overridden by the operator's own translations.
    pub(super) fn with(language: &str, own: BTreeMap<String, String>) -> Messages {
        let known = BUILT_IN.iter().find(|(known, _)| are_kin(known, language));
        let mut all = known.map(|(_, words)| section(words)).unwrap_or_default();
        all.extend(own);
        let (filled, plain) = all.into_iter().partition(|(english, _)| !Pattern::parse(english).names.is_empty());
        let filled: BTreeMap<String, String> = filled;
        let mut filled: Vec<_> =
            filled.iter().map(|(english, own)| (Pattern::parse(english), Pattern::parse(own))).collect();
        filled.sort_by_key(|(english, _)| std::cmp::Reverse(english.texts.iter().map(String::len).sum::<usize>()));
        Messages { plain, filled }
    }

    /// Translates a message into this language. A message without a translation is returned unchanged.
    pub fn say<'a>(&self, english: &'a str) -> Cow<'a, str> {
        self.find(english).map_or(Cow::Borrowed(english), Cow::Owned)
    }

    /// The translation of a message, if there is one.
    pub fn find(&self, english: &str) -> Option<String> {
        if self.plain.is_empty() && self.filled.is_empty() {
            return None;
        }
        self.whole(english).or_else(|| self.behind_name(english))
    }

    fn whole(&self, english: &str) -> Option<String> {
        let filled = || {
            let mut known = self.filled.iter();
            known.find_map(|(pattern, own)| Some(self.fill(own, &pattern.names, &pattern.values(english)?)))
        };
        self.plain.get(english).cloned().or_else(filled)
    }

    /// Translates a message that begins with the name of a field or an error: `client_name: a text is needed`,
    /// `subject_token is missing`.
    fn behind_name(&self, english: &str) -> Option<String> {
        let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
        let behind = |(at, colon): (usize, &str)| {
            let (name, rest) = (&english[..at], self.whole(&english[at + colon.len()..])?);
            let name = if is_name(name) { Cow::Borrowed(name) } else { self.say(name) };
            Some(format!("{name}{colon}{rest}"))
        };
        let of_field = || {
            let (name, rest) = english.split_once(' ').filter(|(name, _)| is_name(name))?;
            Some(format!("{name} {}", self.plain.get(rest)?))
        };
        english.match_indices(": ").take(MAX_COLONS).find_map(behind).or_else(of_field)
    }

    fn fill(&self, own: &Pattern, names: &[String], values: &[&str]) -> String {
        let value = |name: &String| {
            let value = names.iter().position(|known| known == name).map_or("", |at| values[at]);
            if NESTED.contains(&name.as_str()) { self.say(value) } else { Cow::Borrowed(value) }
        };
        let ends = own.names.iter().map(value).chain([Cow::Borrowed("")]);
        own.texts.iter().zip(ends).flat_map(|(text, value)| [text.clone(), value.into_owned()]).collect()
    }
}

impl Pattern {
    fn parse(text: &str) -> Pattern {
        let (mut texts, mut names, mut rest) = (vec![String::new()], Vec::new(), text);
        while let Some((before, behind)) = rest.split_once('{') {
            texts.last_mut().expect("there is one at least").push_str(before);
            let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase());
            match behind.split_once('}').filter(|(name, _)| is_name(name)) {
                Some((name, after)) => {
                    names.push(name.to_owned());
                    texts.push(String::new());
                    rest = after;
                }
                // A literal brace, as in JSON, and not a placeholder.
                None => {
                    texts.last_mut().expect("there is one at least").push('{');
                    rest = behind;
                }
            }
        }
        texts.last_mut().expect("there is one at least").push_str(rest);
        Pattern { texts, names }
    }

    /// Extracts the placeholder values from a sentence that matches this pattern.
    fn values<'a>(&self, sentence: &'a str) -> Option<Vec<&'a str>> {
        let [first, middle @ .., last] = &self.texts[..] else { return None };
        let mut rest = sentence.strip_prefix(first.as_str())?.strip_suffix(last.as_str())?;
        let mut values = Vec::new();
        for text in middle {
            let (value, after) = rest.split_once(text.as_str())?;
            values.push(value);
            rest = after;
        }
        values.push(rest);
        values.iter().all(|value| !value.is_empty()).then_some(values)
    }
}

/// Parses the messages in a built-in language file.
fn section(words: &str) -> BTreeMap<String, String> {
    let lines = read::table(words).expect("our messages are TOML");
    let of_section = |key: String| key.strip_prefix(SECTION)?.strip_prefix('.').map(str::to_owned);
    lines.into_iter().filter_map(|(key, line)| Some((of_section(key)?, line.text))).collect()
}

/// The file that operators translate: the texts of the pages, and each message with its English sentence.
pub fn to_translate() -> String {
    let keys: BTreeMap<&String, &String> = ENGLISH.iter().map(|english| (english, english)).collect();
    let messages = BTreeMap::from([(SECTION, keys)]);
    let messages = toml::to_string(&messages).expect("texts are TOML");
    format!(
        "{}\n# Messages: why something was refused, and what is said of apps. On the left stays the English sentence.\n{messages}",
        super::ENGLISH
    )
}

/// Each message, in English.
pub fn messages() -> impl Iterator<Item = &'static str> {
    ENGLISH.iter().map(String::as_str)
}

/// What is wrong with the translation of a message.
pub(super) fn problem(english: &str, own: &str) -> Option<String> {
    if !ENGLISH.contains(english) {
        return Some("unknown message; `symbolon config texts` prints all of them".to_owned());
    }
    let names = |text: &str| Pattern::parse(text).names.into_iter().collect::<BTreeSet<_>>();
    let (wanted, given) = (names(english), names(own));
    let missing = wanted.difference(&given).next().map(|name| format!("{{{name}}} is missing"));
    missing.or_else(|| given.difference(&wanted).next().map(|name| format!("{{{name}}} means nothing here")))
}

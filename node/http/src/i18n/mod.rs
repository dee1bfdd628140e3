//! Localization of the web pages. English, German and French are in `node/web/texts/`, and operators can add files
//! for other languages. All texts are validated at startup, so rendering only fills in placeholders.
//!
//! To add a text, put it in `en.toml` and each translation, and use it, for example as
//! `{{ site.text.sign_in.wrong() }}` in a template. `build.rs` generates a method for each key. **Its arguments follow
//! the order of the placeholders in the English text**, so update its callers if you reorder them. A missing
//! translation falls back to English and fails a test, as does an unused key.

pub mod catalog;
pub mod languages;
pub mod messages;
mod pattern;
mod read;
pub mod sentence;

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use symbolon_api::error::ErrorReason;
use symbolon_core::fault::Message;
use symbolon_recipes::Recipe;

pub(crate) use self::catalog::record_from_message;
pub use self::catalog::{RecognizedMessage, message_record, recognize};
pub use self::languages::{Languages, MAX_PREFERRED_LANGUAGES};
pub use self::messages::{Messages, english_messages, translation_template};
pub use self::read::{MAX_TEXTS_BYTES, TextsError};
use self::sentence::Sentence;
pub use self::sentence::{PlaceholderValue, SafeHtml};

/// The file with the English texts, from which translations are made.
pub const ENGLISH: &str = include_str!("../../../web/texts/en.toml");
const GERMAN: &str = include_str!("../../../web/texts/de.toml");
const FRENCH: &str = include_str!("../../../web/texts/fr.toml");

/// The built-in languages and their texts. English comes first.
pub const BUILT_IN: &[(&str, &str)] = &[("en", ENGLISH), ("de", GERMAN), ("fr", FRENCH)];

/// The parsed texts of the [`BUILT_IN`] languages, in the same order.
static BUILT_IN_TEXTS: LazyLock<Vec<Arc<Texts>>> = LazyLock::new(|| {
    let build = |language| Texts::build(language, Messages::built_in(language), built_in_lookup(language));
    BUILT_IN.iter().map(|(language, _)| Arc::new(build(language))).collect()
});

/// Looks up the built-in sentence for a key in this language or a related one, such as German for `de-CH`. Falls back
/// to English.
fn built_in_lookup(language: &str) -> impl Fn(&str, &[&str]) -> Sentence {
    let source = BUILT_IN.iter().find(|(known, _)| languages::same_language(known, language));
    let translations =
        source.map(|(_, source)| read::parse_entries(source).expect("our words are TOML")).unwrap_or_default();
    let english = read::parse_entries(ENGLISH).expect("en.toml is TOML");
    move |key, values| {
        let translated = translations.get(key).and_then(|line| Sentence::parse(&line.text, values).ok());
        translated.unwrap_or_else(|| {
            let line = english.get(key).unwrap_or_else(|| panic!("en.toml has no {key}"));
            Sentence::parse(&line.text, values).expect("en.toml is right")
        })
    }
}

impl Texts {
    /// Translates an English message, such as the reason for a refusal.
    pub fn localize_text<'a>(&self, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_text(english)
    }

    /// A copy of a recipe with its descriptions translated.
    pub fn localize_recipe(&self, recipe: &Recipe) -> Recipe {
        recipe.localized(|english| self.localize_text(english))
    }

    /// Translates an error's message, by its ID if it has one.
    pub fn localize<'a>(&self, message: &'a Message) -> Cow<'a, str> {
        self.messages.localize_recorded(&record_from_message(message).unwrap_or_default(), &message.text)
    }

    /// Translates a message, and adds a capital letter and a final period. An initial name or value keeps its case.
    pub fn localize_sentence(&self, message: &Message) -> String {
        let mut text = self.localize(message).into_owned();
        let recognized = recognize(&message.text).map(|found| found.arguments).unwrap_or_default();
        let mut values = message.args.iter().map(|(name, value)| (*name, value.as_str())).chain(recognized);
        let starts_with_value = values.any(|(name, value)| {
            !catalog::NESTED_PLACEHOLDERS.contains(&name) && text.split(' ').next() == value.split(' ').next()
        });
        let word = text.split([' ', ',', '’', '\'', '-']).next().unwrap_or_default();
        if let Some(first) =
            text.chars().next().filter(|_| word.chars().all(char::is_alphabetic) && !starts_with_value)
        {
            text.replace_range(..first.len_utf8(), &first.to_uppercase().to_string());
        }
        if text.ends_with(['.', '…', '?']) { text } else { text + "." }
    }

    /// Translates a message from a bulk result or an import report, by its ID if it has one.
    pub fn localize_reason<'a>(&self, reason: Option<&ErrorReason>, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_recorded(&reason.and_then(catalog::reason_record).unwrap_or_default(), english)
    }

    /// Translates a message from the audit log, by its ID if the entry has one.
    pub fn localize_recorded<'a>(&self, record: &serde_json::Value, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_recorded(record, english)
    }

    /// Formats a number with `digits` decimal places.
    pub fn format_number(&self, number: f64, digits: usize) -> String {
        self.localize_decimal(&format!("{number:.digits$}"))
    }

    /// Replaces a number's decimal point with the language's separator, which is often a comma.
    pub fn localize_decimal(&self, number: &str) -> String {
        number.replace('.', &self.dates.decimal_point().to_plain_text())
    }
}

/// Makes a struct for each section of `en.toml`, with a method for each key. The parentheses after a key list its
/// placeholders: names in braces, in the order in which the method takes them, and `link` for the address behind `<a>`.
macro_rules! texts {
    ($($section:ident: $Section:ident { $($key:ident $(($($value:ident),+))?),+ })+) => {
        /// The texts of all pages in one language.
        pub struct Texts {
            /// The tag of the language (RFC 5646).
            pub language: String,
            messages: Messages,
            $(pub $section: $Section,)+
        }

        $(
            /// The sentences of a section, in the order of its keys. A field for each would take long to compile.
            pub struct $Section(Vec<Sentence>);

            // The block gives each section a `Position` of its own.
            const _: () = {
                #[allow(non_camel_case_types, reason = "variants are called like the keys")]
                enum Position {
                    $($key,)+
                }

                #[allow(clippy::new_ret_no_self, clippy::wrong_self_convention, reason = "methods are called like the keys")]
                impl $Section {
                    $(pub fn $key(&self $(, $($value: impl PlaceholderValue),+)?) -> SafeHtml<'_> {
                        self.0[Position::$key as usize].fill(&[$($(&$value),+)?])
                    })+
                }
            };
        )+

        /// Each key, with the names of its placeholders.
        const KEYS: &[(&str, &[&str])] = &[
            $($((concat!(stringify!($section), ".", stringify!($key)), &[$($(stringify!($value)),+)?]),)+)+
        ];

        impl Texts {
            /// The text with a key that is known only at run time. Texts with placeholders are never found.
            pub fn lookup(&self, section: &str, key: &str) -> Option<SafeHtml<'_>> {
                let (sentences, keys): (_, &[&str]) = match section {
                    $(stringify!($section) => (&self.$section.0, &[$(stringify!($key $(($($value),+))?)),+]),)+
                    _ => return None,
                };
                Some(sentences[keys.iter().position(|known| *known == key)?].fill(&[]))
            }

            fn build(language: &str, messages: Messages, sentence: impl Fn(&str, &[&str]) -> Sentence) -> Texts {
                let section = |prefix: &str| {
                    let keys = KEYS.iter().filter(|(key, _)| key.starts_with(prefix));
                    keys.map(|(key, values)| sentence(key, values)).collect()
                };
                Texts {
                    language: language.to_owned(),
                    messages,
                    $($section: $Section(section(concat!(stringify!($section), "."))),)+
                }
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/texts.rs"));

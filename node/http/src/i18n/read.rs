//! Reads operators' language files, which translate the keys of `en.toml`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use symbolon_base::config::{ConfigProblem, ProblemLocation, text_files};
use symbolon_core::characters::{SuspiciousChar, explain_name};
use toml::de::DeValue;

use super::catalog::CATALOG;
use super::messages::{self, Messages};
use super::pattern::MessagePattern;
use super::sentence::Sentence;
use super::{KEYS, Texts, built_in_lookup};

/// The maximum size of a language file, in bytes.
pub const MAX_TEXTS_BYTES: u64 = 1 << 20;
/// The minimum similarity between an unknown key and a suggested one, from 0 to 1.
const MIN_SIMILARITY: f64 = 0.75;

/// All problems that were found in language files.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(ConfigProblem::to_string).collect::<Vec<_>>().join("\n"))]
pub struct TextsError(pub Vec<ConfigProblem>);

/// The text of one key in a language file.
pub(super) struct TextEntry {
    pub(super) text: String,
    /// Where the key begins in the file, in bytes.
    at: usize,
}

/// A problem with one key: its position in the file in bytes, the key, and the description.
type KeyProblem = (usize, String, String);

/// The problems with the keys of one file.
#[derive(Default)]
struct KeyProblems {
    /// These make the file unusable.
    errors: Vec<KeyProblem>,
    /// Keys that are ignored. The file may have been written for another version.
    warnings: Vec<KeyProblem>,
}

/// Parses a language file into entries keyed by `section.key`.
///
/// # Errors
/// The byte offset and a message, if the file is not valid TOML or contains anything other than sections of strings.
pub(super) fn parse_entries(text: &str) -> Result<BTreeMap<String, TextEntry>, (usize, String)> {
    let root = text_files::parse_toml(text)?;
    let mut lines = BTreeMap::new();
    for (section, table) in &root {
        let DeValue::Table(table) = table.get_ref() else {
            return Err((
                section.span().start,
                format!("{} must be inside a section, such as [sign_in]", section.get_ref()),
            ));
        };
        for (key, value) in table {
            let (at, key) = (key.span().start, format!("{}.{}", section.get_ref(), key.get_ref()));
            let DeValue::String(text) = value.get_ref() else { return Err((at, format!("{key}: must be a string"))) };
            lines.insert(key, TextEntry { text: text.to_string(), at });
        }
    }
    Ok(lines)
}

/// Reads a language file, whose name is the language tag. Missing keys fall back to the built-in translation, or else
/// to English. Also returns a warning for each key that is ignored.
///
/// # Errors
/// Everything that is wrong in the file.
pub(super) fn read(path: &Path) -> Result<(Texts, Vec<ConfigProblem>), TextsError> {
    let problem = |line, key, message| ConfigProblem {
        place: ProblemLocation::File { path: path.to_owned(), line },
        key,
        message,
    };
    let file_error = |message| TextsError(vec![problem(None, None, message)]);
    let language =
        path.file_stem().and_then(|name| name.to_str()).filter(|name| is_language_tag(name)).ok_or_else(|| {
            file_error("the file name must be a language tag, such as de.toml or pt-BR.toml".to_owned())
        })?;
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).and_then(|file| file.take(MAX_TEXTS_BYTES + 1).read_to_end(&mut bytes));
    file.map_err(|e| file_error(format!("cannot read the file: {e}")))?;
    if bytes.len() as u64 > MAX_TEXTS_BYTES {
        return Err(file_error(format!("the file is larger than {} KiB", MAX_TEXTS_BYTES >> 10)));
    }
    let text =
        text_files::decode(&bytes).map_err(|(line, message)| TextsError(vec![problem(Some(line), None, message)]))?;
    let line_of = |at: usize| Some(text_files::line_at(text.as_bytes(), at));
    let entries =
        parse_entries(&text).map_err(|(at, message)| TextsError(vec![problem(line_of(at), None, message)]))?;

    let mut findings = KeyProblems::default();
    let messages = Messages::with_overrides(language, message_overrides(&entries, &mut findings));
    for (key, line) in &entries {
        if message_key(key).is_none() && !KEYS.iter().any(|(known, _)| known == key) {
            findings.warnings.push((line.at, key.clone(), explain_name(key, unknown_key_message(key))));
        }
    }
    let errors = RefCell::new(findings.errors);
    let fallback = built_in_lookup(language);
    let texts = Texts::build(language, messages, |key, values| {
        let translated = entries.get(key).and_then(|line| {
            let parsed =
                Sentence::parse(&line.text, values).map_err(|message| explain_placeholders(&line.text, message));
            parsed.map_err(|message| errors.borrow_mut().push((line.at, key.to_owned(), message))).ok()
        });
        translated.unwrap_or_else(|| fallback(key, values))
    });
    let located = |mut found: Vec<KeyProblem>| -> Vec<ConfigProblem> {
        found.sort();
        found.into_iter().map(|(at, key, message)| problem(line_of(at), Some(key), message)).collect()
    };
    let errors = located(errors.into_inner());
    if errors.is_empty() { Ok((texts, located(findings.warnings))) } else { Err(TextsError(errors)) }
}

/// The key without its section, if it is in the section of messages.
fn message_key(key: &str) -> Option<&str> {
    key.strip_prefix(messages::SECTION)?.strip_prefix('.')
}

/// The file's translations of messages, by their index in the catalog. If several keys name one message, the first in
/// the file is used.
fn message_overrides(
    lines: &BTreeMap<String, TextEntry>,
    findings: &mut KeyProblems,
) -> BTreeMap<usize, MessagePattern> {
    let mut lines: Vec<(&str, &TextEntry)> =
        lines.iter().filter_map(|(key, line)| Some((message_key(key)?, line))).collect();
    lines.sort_by_key(|(_, line)| line.at);
    let mut translations = BTreeMap::<usize, MessagePattern>::new();
    for (key, line) in lines {
        let finding = |message: &str| (line.at, format!("{}.{key:?}", messages::SECTION), message.to_owned());
        let Some(entry) = CATALOG.index_of_key(key) else {
            let message =
                "unknown message, ignored; replace the key with a message ID from `symbolon config texts`".to_owned();
            // A key may also be an English sentence, in which quotes are normal.
            let message =
                if SuspiciousChar::find_invisible(key, key).is_some() { explain_name(key, message) } else { message };
            findings.warnings.push(finding(&message));
            continue;
        };
        match messages::parse_translation(entry, &line.text) {
            Ok(_) if translations.contains_key(&entry) => {
                findings.warnings.push(finding("duplicate message, ignored; an earlier key translates it"));
            }
            Ok(pattern) => {
                translations.insert(entry, pattern);
            }
            Err(message) => findings.errors.push(finding(&explain_placeholders(&line.text, message))),
        }
    }
    translations
}

/// Adds the likely cause to the message about a translation: a hidden character in one of its placeholders.
fn explain_placeholders(text: &str, message: String) -> String {
    let mut names = text.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    match names.find_map(|name| SuspiciousChar::find_invisible(name, name)) {
        Some(suspect) => format!("{message} (a placeholder contains {suspect})"),
        None => message,
    }
}

/// Whether this could be the tag of a language (RFC 5646).
fn is_language_tag(tag: &str) -> bool {
    let is_part = |part: &str| (1..=8).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let first = tag.split('-').next().unwrap_or_default();
    (2..=3).contains(&first.len())
        && first.bytes().all(|byte| byte.is_ascii_alphabetic())
        && tag.split('-').all(is_part)
}

fn unknown_key_message(key: &str) -> String {
    let similarity = KEYS.iter().map(|(known, _)| (strsim::jaro_winkler(key, known), *known));
    match similarity.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(similarity, _)| *similarity >= MIN_SIMILARITY) {
        Some((_, known)) => format!("unknown key, ignored; did you mean {known}?"),
        None => "unknown key, ignored; `symbolon config texts` lists the valid keys".to_owned(),
    }
}

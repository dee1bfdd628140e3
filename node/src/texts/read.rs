//! Reads operators' language files, which translate the keys of `en.toml`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use toml::de::{DeTable, DeValue};

use super::messages::{self, Messages};
use super::sentence::Sentence;
use super::{KEYS, Texts, built_in};
use crate::config::{Problem, ProblemLocation};

/// The maximum size of a language file, in bytes.
pub const MAX_TEXTS_BYTES: u64 = 256 << 10;
/// The least similarity between an unknown key and a suggested one, from 0 to 1.
const MIN_LIKENESS: f64 = 0.75;

/// All problems that were found in language files.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n"))]
pub struct TextsError(pub Vec<Problem>);

/// The words of one key.
pub(super) struct TextEntry {
    pub(super) text: String,
    /// Where the key begins in the file, in bytes.
    at: usize,
}

/// The keys of a file, each with its section.
///
/// # Errors
/// The place and the cause, if the file is no TOML or has something else than sections of sentences.
pub(super) fn table(text: &str) -> Result<BTreeMap<String, TextEntry>, (usize, String)> {
    let root = DeTable::parse(text).map_err(|e| (e.span().unwrap_or_default().start, e.message().to_owned()))?;
    let mut lines = BTreeMap::new();
    for (section, table) in root.get_ref() {
        let DeValue::Table(table) = table.get_ref() else {
            return Err((
                section.span().start,
                format!("{} stands in no section such as [sign_in]", section.get_ref()),
            ));
        };
        for (key, value) in table {
            let (at, key) = (key.span().start, format!("{}.{}", section.get_ref(), key.get_ref()));
            let DeValue::String(text) = value.get_ref() else { return Err((at, format!("{key}: takes text"))) };
            lines.insert(key, TextEntry { text: text.to_string(), at });
        }
    }
    Ok(lines)
}

/// Reads a language file, whose name is the language tag. Missing keys fall back to the built-in translation, or else
/// to English.
///
/// # Errors
/// Everything that is wrong in the file.
pub(super) fn read(path: &Path) -> Result<Texts, TextsError> {
    let problem =
        |line, key, message| Problem { place: ProblemLocation::File { path: path.to_owned(), line }, key, message };
    let whole = |message| TextsError(vec![problem(None, None, message)]);
    let language = path
        .file_stem()
        .and_then(|name| name.to_str())
        .filter(|name| is_language(name))
        .ok_or_else(|| whole("is not named after a language, such as de.toml or pt-BR.toml".to_owned()))?;
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).and_then(|file| file.take(MAX_TEXTS_BYTES + 1).read_to_end(&mut bytes));
    file.map_err(|e| whole(format!("cannot be read: {e}")))?;
    if bytes.len() as u64 > MAX_TEXTS_BYTES {
        return Err(whole(format!("is longer than {} KiB", MAX_TEXTS_BYTES >> 10)));
    }
    let text = String::from_utf8(bytes).map_err(|_| whole("is no UTF-8".to_owned()))?;
    let line_of = |at: usize| Some(text.as_bytes()[..at].iter().filter(|byte| **byte == b'\n').count() + 1);
    let own = table(&text).map_err(|(at, message)| TextsError(vec![problem(line_of(at), None, message)]))?;

    let is_message =
        |key: &str| key.strip_prefix(messages::SECTION).and_then(|rest| rest.strip_prefix('.')).is_some();
    let (said, own): (BTreeMap<_, _>, BTreeMap<_, _>) = own.into_iter().partition(|(key, _)| is_message(key));
    let said = said.into_iter().map(|(key, line)| (key[messages::SECTION.len() + 1..].to_owned(), line));
    let said: BTreeMap<String, TextEntry> = said.collect();
    let wrong = said.iter().filter_map(|(english, line)| {
        Some((line.at, format!("{}.{english:?}", messages::SECTION), messages::problem(english, &line.text)?))
    });

    let strange = own.iter().filter(|(key, _)| !KEYS.iter().any(|(known, _)| known == key));
    let strange = strange.map(|(key, line)| (line.at, key.clone(), unknown(key)));
    let problems = RefCell::new(strange.chain(wrong).collect::<Vec<_>>());
    let others = built_in(language);
    let messages = Messages::with(language, said.into_iter().map(|(english, line)| (english, line.text)).collect());
    let texts = Texts::made(language, messages, |key, values| {
        let translated = own.get(key).and_then(|line| {
            let parsed = Sentence::parse(&line.text, values);
            parsed.map_err(|message| problems.borrow_mut().push((line.at, key.to_owned(), message))).ok()
        });
        translated.unwrap_or_else(|| others(key, values))
    });
    let mut problems = problems.into_inner();
    problems.sort();
    match problems.is_empty() {
        true => Ok(texts),
        false => {
            let problems = problems.into_iter().map(|(at, key, message)| problem(line_of(at), Some(key), message));
            Err(TextsError(problems.collect()))
        }
    }
}

/// Whether this could be the tag of a language (RFC 5646).
fn is_language(tag: &str) -> bool {
    let is_part = |part: &str| (1..=8).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let first = tag.split('-').next().unwrap_or_default();
    (2..=3).contains(&first.len())
        && first.bytes().all(|byte| byte.is_ascii_alphabetic())
        && tag.split('-').all(is_part)
}

fn unknown(key: &str) -> String {
    let likeness = KEYS.iter().map(|(known, _)| (strsim::jaro_winkler(key, known), *known));
    match likeness.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(likeness, _)| *likeness >= MIN_LIKENESS) {
        Some((_, known)) => format!("unknown key; did you mean {known}?"),
        None => "unknown key; `symbolon config texts` prints all of them".to_owned(),
    }
}

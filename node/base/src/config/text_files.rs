//! Reads hand-edited files in the forms in which editors and shells save them.

use std::io;
use std::path::Path;

use symbolon_core::characters::{SuspiciousChar, explain_syntax};
use symbolon_core::text;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Reads a hand-edited text file, as [`decode`] describes.
///
/// # Errors
/// The file cannot be read, or has an unsupported encoding.
pub fn read_text(path: &Path) -> io::Result<String> {
    let bytes = zeroize::Zeroizing::new(std::fs::read(path)?);
    decode(&bytes).map_err(|(line, problem)| io::Error::other(format!("line {line}: {problem}")))
}

/// Decodes the contents of a file as [`read_text`] does.
///
/// # Errors
/// A message that names the line that cannot be decoded.
pub fn decode_text(bytes: &[u8]) -> Result<String, String> {
    decode(bytes).map_err(|(line, problem)| format!("line {line}: {problem}"))
}

/// Decodes a file with [`text::decode`]. All line endings become line feeds. Those at the end are removed, as are
/// end-of-file characters.
///
/// # Errors
/// The line that cannot be decoded, and a message.
pub fn decode(bytes: &[u8]) -> Result<String, (usize, String)> {
    let decoded = text::decode(bytes).map_err(|error| (error.line, error.to_string()))?;
    let decoded = zeroize::Zeroizing::new(decoded.into_owned());
    let text = decoded.trim_end_matches(['\r', '\n', '\u{1a}']);
    Ok(if text.contains('\n') { text.replace("\r\n", "\n") } else { text.replace('\r', "\n") })
}

/// The line of a byte offset, counted from 1.
pub fn line_at(text: &[u8], offset: usize) -> usize {
    text.iter().take(offset).filter(|byte| **byte == b'\n').count() + 1
}

/// Parses TOML.
///
/// # Errors
/// The byte offset of a syntax error, and a message that names its likely cause.
pub fn parse_toml(text: &str) -> Result<DeTable<'_>, (usize, String)> {
    DeTable::parse(text).map(Spanned::into_inner).map_err(|error| {
        let offset = error.span().unwrap_or_default().start.min(text.len());
        (offset, explain_syntax(text, offset, error.message()))
    })
}

/// Examines a string value, given the keys that lead to it, the value, and its source text.
pub(crate) type StringCheck = fn(&[&str], &str, &str) -> Option<SuspiciousChar>;

/// Checks the syntax of TOML, and looks for unintended characters in its keys and strings.
///
/// # Errors
/// The byte offset of a problem, and a message.
pub fn check_toml(text: &str, check: StringCheck) -> Result<(), (usize, String)> {
    check_table(text, &parse_toml(text)?, &[], check)
}

fn check_table(text: &str, table: &DeTable<'_>, path: &[&str], check: StringCheck) -> Result<(), (usize, String)> {
    table.iter().try_for_each(|(key, value)| {
        let name: &str = key.get_ref();
        match SuspiciousChar::in_identifier(name, text.get(key.span()).unwrap_or(name)) {
            Some(suspect) => Err((key.span().start, format!("the key {name:?} contains {suspect}"))),
            None => check_value(text, value, &[path, &[name]].concat(), check),
        }
    })
}

fn check_value(
    text: &str,
    value: &Spanned<DeValue<'_>>,
    path: &[&str],
    check: StringCheck,
) -> Result<(), (usize, String)> {
    match value.get_ref() {
        DeValue::Table(table) => check_table(text, table, path, check),
        DeValue::Array(items) => items.iter().try_for_each(|item| check_value(text, item, path, check)),
        DeValue::String(string) => match check(path, string, text.get(value.span()).unwrap_or(string)) {
            Some(suspect) => Err((value.span().start, format!("{}: the value contains {suspect}", path.join(".")))),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

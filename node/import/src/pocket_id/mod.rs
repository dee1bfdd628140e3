//! Reads the archive that `pocket-id export` writes, or the `database.json` in it.

mod archive;
mod clients;
mod tables;
#[cfg(test)]
mod tests;
mod users;

use std::collections::BTreeMap;

use serde_json::error::Category;
use symbolon_api::import::Note;

use self::tables::{Export, Tables};
use crate::representable::quote_name;
use crate::{InputFile, MAX_BYTES, MAX_ERRORS, MAX_USERS, ParseResult, ParsedExport, note_at, sniff, text};

/// Reads one export. `francis.bin`, which is next to `database.json` in an extracted export, is ignored.
pub fn read(files: &[InputFile]) -> ParseResult {
    let is_ignored = |file: &InputFile| file.name.ends_with("francis.bin") || sniff::is_system_file(&file.name);
    let files: Vec<&InputFile> = files.iter().filter(|file| !is_ignored(file)).collect();
    let (name, tables) = match files[..] {
        [file] => load(file),
        [] => Err(note_at("Pocket ID files", "the export is missing: run `pocket-id export` and add its file")),
        [_, second, ..] => Err(note_at(&second.name, "give only one file: the ZIP archive or its database.json")),
    }
    .map_err(|error| vec![error])?;
    let mut reader = ExportReader { file: &name, ..ExportReader::default() };
    reader.read_groups(&tables);
    reader.read_users(&tables);
    reader.read_claims(&tables);
    reader.read_passkeys(&tables);
    reader.read_clients(&tables);
    let omitted = [
        (tables.api_keys.len(), "API keys are not imported: create API tokens instead"),
        (tables.apis.len(), "APIs and their permissions are not imported: set each app's scope and audience"),
        (tables.scim_service_providers.len(), "SCIM provisioning is not imported"),
    ];
    for (_, message) in omitted.into_iter().filter(|(rows, _)| *rows > 0) {
        reader.add_note(&name, message);
    }
    if reader.errors.is_empty() { Ok(reader.source) } else { Err(reader.errors) }
}

/// The name of the JSON file and its tables.
fn load(file: &InputFile) -> Result<(String, Tables), Note> {
    if file.bytes.len() > MAX_BYTES {
        return Err(note_at(&file.name, format!("the file is larger than {} MiB", MAX_BYTES >> 20)));
    }
    if file.bytes.starts_with(b"SQLite format 3") || file.bytes.starts_with(b"PGDMP") {
        return Err(note_at(&file.name, "this is a database: run `pocket-id export` and import its file"));
    }
    let extracted = file.bytes.starts_with(b"PK").then(|| archive::extract_database(file, MAX_BYTES)).transpose()?;
    let file = extracted.as_ref().unwrap_or(file);
    let text = text::decode(file)?;
    let other = |problem: &str| note_at(&file.name, format!("{problem}, not a Pocket ID export"));
    if !text.trim_start().starts_with('{') {
        return Err(other(describe_format(&text)));
    }
    let export: Export = serde_json::from_str(&text).map_err(|error| {
        // The parser's own message can quote a value, which may be a secret.
        let message = error.to_string();
        // `serde_json` identifies a missing field only in its text.
        let missing = message.strip_prefix("missing field `").and_then(|rest| rest.split('`').next());
        let problem = match (error.classify(), missing) {
            (Category::Data, Some(column)) => format!("a row has no column {column}"),
            (Category::Data, None) => "a value has the wrong type".to_owned(),
            (Category::Eof, _) => "the file is incomplete".to_owned(),
            _ => "the file is not valid JSON".to_owned(),
        };
        let location = format!("{}, line {}, column {}", file.name, error.line(), error.column());
        note_at(location, format!("{problem}: run `pocket-id export` again"))
    })?;
    match export.tables {
        Some(tables) if tables.users.len() > MAX_USERS => Err(note_at(
            &file.name,
            format!("the export has more than {MAX_USERS} users, which is the limit of one import"),
        )),
        Some(tables) => Ok((file.name.clone(), tables)),
        None if export.realm.is_some() => Err(other("this looks like a Keycloak export")),
        None => Err(other("this is JSON without tables")),
    }
}

fn describe_format(text: &str) -> &'static str {
    match text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#')) {
        None => "this is an empty file",
        Some(line) if line.starts_with('[') => "this looks like a JSON list",
        Some(line) if line.starts_with("dn:") || line == "version: 1" => "this looks like LDIF",
        Some(line) if line == "---" || line.ends_with(':') || line.contains(": ") => "this looks like YAML",
        Some(line) if line.contains(":$") || line.contains(":{") => "this looks like an htpasswd file",
        Some(line) if line.contains([',', ';']) => "this looks like CSV",
        Some(_) => "this is text",
    }
}

/// The result so far.
#[derive(Default)]
struct ExportReader<'a> {
    file: &'a str,
    source: ParsedExport,
    errors: Vec<Note>,
    /// The position of each user in the records, by ID.
    users: BTreeMap<&'a str, usize>,
    /// The position of each group in the records, by ID.
    groups: BTreeMap<&'a str, usize>,
}

impl ExportReader<'_> {
    fn location(&self, kind: &str, name: &str) -> String {
        format!("{}, {kind} {}", self.file, quote_name(name))
    }

    fn add_note(&mut self, location: &str, message: impl Into<String>) {
        self.source.notes.push(note_at(location, message));
    }

    fn add_error(&mut self, location: &str, problem: &str) {
        if self.errors.len() < MAX_ERRORS {
            self.errors.push(note_at(location, format!("{problem}: run `pocket-id export` again")));
        }
    }
}

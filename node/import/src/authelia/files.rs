//! Recognizes Authelia's files by their content, and looks up options across configuration files.

use std::borrow::Cow;

use symbolon_api::import::Note;

use super::field::Field;
use super::template;
use super::yaml::{self, Node};
use crate::{InputFile, note_at, sniff};

/// The maximum size of a configuration file.
pub(crate) const MAX_CONFIGURATION_BYTES: usize = 4 << 20;
/// The first line of `totp export csv`, which is the only complete export of Authelia 4.37.
const TOTP_HEADER: &str = "issuer,username,algorithm,digits,period,secret";
/// How many lines are searched for that header.
const MAX_TITLE_LINES: usize = 10;
/// The top-level keys of a configuration.
#[rustfmt::skip]
const SECTIONS: [&str; 18] = [
    "access_control", "authentication_backend", "definitions", "duo_api", "identity_providers", "identity_validation",
    "log", "notifier", "ntp", "password_policy", "regulation", "server", "session", "storage", "telemetry", "theme",
    "totp", "webauthn",
];

/// What a file contains.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKind {
    Users,
    Identifiers,
    Totp,
    WebAuthn,
    Configuration,
}

impl FileKind {
    /// The top-level key that identifies the file.
    pub(crate) fn key(self) -> &'static str {
        match self {
            FileKind::Users => "users",
            FileKind::Identifiers => "identifiers",
            FileKind::Totp => "totp_configurations",
            FileKind::WebAuthn => "webauthn_credentials",
            FileKind::Configuration => "",
        }
    }
}

/// The text of a file, as YAML without template expressions.
pub(crate) struct FileText<'a> {
    name: &'a str,
    yaml: Cow<'a, str>,
}

/// A parsed file.
pub(crate) struct Document<'a> {
    pub kind: FileKind,
    name: &'a str,
    node: Node<'a>,
}

/// Decodes a file. Only a configuration can contain templates.
pub(crate) fn decode_file(file: &InputFile) -> Result<FileText<'_>, Note> {
    if file.bytes.starts_with(b"SQLite format 3") {
        let problem =
            "this is a database, whose secrets are encrypted: use the files from `authelia storage user … export`";
        return Err(note_at(&file.name, problem));
    }
    if file.bytes.starts_with(b"PK\x03\x04") {
        return Err(note_at(&file.name, "this is a ZIP archive: extract it, or use `symbolon import pocket-id`"));
    }
    if let Some(problem) = sniff::archive_error(&file.bytes) {
        return Err(note_at(&file.name, problem));
    }
    let mut yaml = crate::text::decode(file)?;
    let is_section = |line: &str| line.split_once(':').is_some_and(|(key, _)| SECTIONS.contains(&key));
    let mut first_lines = yaml.trim_start().lines().take(MAX_TITLE_LINES).peekable();
    if first_lines.peek().is_some_and(|line| line.trim() == TOTP_HEADER) {
        yaml = totp_csv_to_yaml(&file.name, &yaml)?.into();
    } else if first_lines.any(is_totp_header) {
        let problem = "this TOTP export was edited or saved by a spreadsheet: use the file as Authelia wrote it";
        return Err(note_at(&file.name, problem));
    } else if yaml.lines().any(is_section) {
        check_configuration_size(&file.name, &yaml)?;
        yaml = template::mask_expressions(&file.name, &yaml)?.into();
    }
    Ok(FileText { name: &file.name, yaml })
}

/// Whether a line is the header of the CSV export in any spelling, rather than a line of YAML.
fn is_totp_header(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    !line.contains([':', '#']) && ["algorithm", "digits", "period"].iter().all(|column| line.contains(column))
}

fn check_configuration_size(name: &str, text: &str) -> Result<(), Note> {
    match text.len() <= MAX_CONFIGURATION_BYTES {
        true => Ok(()),
        false => {
            Err(note_at(name, format!("the configuration is larger than {} MiB", MAX_CONFIGURATION_BYTES >> 20)))
        }
    }
}

/// Converts the CSV export to the YAML export, line by line. Authelia does not quote its fields.
fn totp_csv_to_yaml(name: &str, text: &str) -> Result<String, Note> {
    let mut yaml = String::new();
    for (index, line) in text.lines().map(str::trim).enumerate() {
        let fields: Vec<&str> = line.rsplitn(6, ',').collect();
        match fields[..] {
            _ if line == TOTP_HEADER => yaml.push_str("totp_configurations:"),
            [""] => {}
            [secret, period, digits, algorithm, username, _] => {
                let secret = data_encoding::BASE64.encode(secret.as_bytes());
                let row = serde_json::json!({
                    "username": username, "algorithm": algorithm, "digits": digits, "period": period, "secret": secret,
                });
                yaml.push_str(&format!("- {row}"));
            }
            _ => {
                return Err(note_at(
                    format!("{name}, line {}", index + 1),
                    format!("the row must have the fields {TOTP_HEADER}"),
                ));
            }
        }
        yaml.push('\n');
    }
    Ok(yaml)
}

impl FileText<'_> {
    /// Parses the file and determines what it is.
    pub(crate) fn parse(&self) -> Result<Document<'_>, Note> {
        if let Some(problem) = wrong_format_error(&self.yaml) {
            return Err(note_at(self.name, problem));
        }
        let node = yaml::parse(self.name, &self.yaml)?;
        let keys = || node.entries().iter().map(|(key, _)| &**key);
        if node.get("realm").is_some() {
            return Err(note_at(self.name, "this looks like a Keycloak export: use `symbolon import keycloak`"));
        }
        if node.get("tables").is_some() {
            return Err(note_at(self.name, "this looks like a Pocket ID export: use `symbolon import pocket-id`"));
        }
        if keys().any(|key| key.split_once('.').is_some_and(|(section, _)| SECTIONS.contains(&section))) {
            return Err(note_at(self.name, "keys with dots are not supported: write them as nested mappings"));
        }
        let kinds = [FileKind::Users, FileKind::Identifiers, FileKind::Totp, FileKind::WebAuthn].into_iter();
        let mut kinds: Vec<FileKind> = kinds.filter(|kind| node.get(kind.key()).is_some()).collect();
        if keys().any(|key| SECTIONS.contains(&key)) {
            check_configuration_size(self.name, &self.yaml)?;
            kinds.push(FileKind::Configuration);
        }
        let problem = match kinds[..] {
            [kind] => return Ok(Document { kind, name: self.name, node }),
            [] if node.is_null() => "the file is empty",
            [] => "this is not Authelia's users file, its configuration, or an export of its database",
            _ => "the file combines several of Authelia's files: save each separately",
        };
        Err(note_at(self.name, problem))
    }
}

/// The error for a file whose first line belongs to another format.
fn wrong_format_error(text: &str) -> Option<&'static str> {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'))?;
    if first.starts_with("otpauth://") {
        Some("this is a list of TOTP URIs: export the secrets as YAML or CSV instead")
    } else if first.starts_with("dn:") || first == "version: 1" {
        Some("this looks like LDIF: use `symbolon import ldif`")
    } else if first.starts_with(['{', '[', '-', '%']) || first.contains(": ") || first.ends_with(':') {
        None
    } else if first.contains(":$") || first.contains(":{") {
        Some("this looks like an htpasswd file: use `symbolon import htpasswd`")
    } else {
        first.contains([',', ';']).then_some("this looks like CSV: use `symbolon import csv`")
    }
}

impl Document<'_> {
    /// The top level.
    pub(crate) fn root(&self) -> Field<'_> {
        Field::root(self.name, &self.node)
    }
}

/// The configuration files.
pub struct Config<'a>(pub Vec<Field<'a>>);

impl<'a> Config<'a> {
    /// The value at a path. Authelia lets a later file override an earlier one, but their order is unknown here, so
    /// only one file may set it.
    pub fn get(&self, path: &[&'a str]) -> Result<Field<'a>, Note> {
        let mut found = Field::missing();
        for root in &self.0 {
            let field = path.iter().try_fold(*root, |field, key| field.get(key))?;
            if field.is_set() && found.is_set() {
                return Err(
                    field.error(&format!("is also set in {}: keep only the one that applies", found.location()))
                );
            }
            if field.is_set() {
                found = field;
            }
        }
        Ok(found)
    }

    /// Whether a section exists and does not have `disable: true`.
    pub fn is_enabled(&self, path: &[&'a str]) -> Result<bool, Note> {
        let section = self.get(path)?;
        Ok(section.is_set() && !section.get("disable")?.as_bool()?)
    }
}

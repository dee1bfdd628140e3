//! Reads Authelia's users file, its configuration, and the exports of its database.
//!
//! Subjects and second factors are only in the exports. A missing export is an error, because importing without it
//! would give apps new subjects, or let users sign in without their second factor.

mod access;
mod clients;
mod directory;
mod exports;
mod field;
mod files;
mod hosts;
mod pattern;
mod requests;
#[cfg(test)]
mod rule_tests;
mod scopes;
mod sites;
mod template;
#[cfg(test)]
mod tests;
mod users;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};

use symbolon_api::import::{ImportedApp, ImportedGroup, ImportedUser, Note};

use self::access::Access;
use self::field::Field;
use self::files::{Config, Document, FileKind};
use crate::representable::quote_name;
use crate::{InputFile, MAX_BYTES, MAX_ERRORS, ParseResult, ParsedExport, note_at, sniff};

/// The maximum number of OpenID Connect clients, of access control rules, and of domains in those rules.
pub const MAX_APPS: usize = 2_000;
/// The location of a note about a file that was not given.
const ALL_FILES: &str = "Authelia files";

/// Reads the files, in any order.
pub fn read(files: &[InputFile]) -> ParseResult {
    if files.iter().map(|file| file.bytes.len()).sum::<usize>() > MAX_BYTES {
        return Err(vec![note_at(ALL_FILES, format!("the files are larger than {} MiB", MAX_BYTES >> 20))]);
    }
    let mut reader = Reader::default();
    let files = files.iter().filter(|file| !sniff::is_system_file(&file.name));
    let texts: Vec<_> = files.filter_map(|file| reader.record_if_error(files::decode_file(file))).collect();
    let documents: Vec<_> = texts.iter().filter_map(|text| reader.record_if_error(text.parse())).collect();
    if reader.errors.is_empty() {
        let result = reader.read(&documents);
        reader.record_if_error(result);
    }
    if reader.errors.is_empty() { Ok(reader.source) } else { Err(reader.errors) }
}

/// The result so far.
#[derive(Default)]
struct Reader {
    source: ParsedExport,
    errors: Vec<Note>,
    /// The position of each user in the records, by the name that Authelia compares.
    users: BTreeMap<String, usize>,
    groups: BTreeSet<String>,
    /// The IDs of the clients in each sector.
    sectors: BTreeMap<String, Vec<String>>,
}

impl Reader {
    fn read(&mut self, documents: &[Document<'_>]) -> Result<(), Note> {
        let of_kind = |kind| documents.iter().filter(move |document| document.kind == kind);
        let config = Config(of_kind(FileKind::Configuration).map(Document::root).collect());
        self.check_required_files(&config, |kind| of_kind(kind).next().is_some())?;
        let claims = self.custom_claims(&config)?;
        for document in of_kind(FileKind::Users) {
            self.read_users(document.root().get("users")?, &claims)?;
        }
        let scopes = self.read_clients(&config, &claims)?;
        self.read_scopes(&config, &scopes, &claims);
        self.read_sites(&config)?;
        self.read_exports(documents)?;
        if self.source.has_directory {
            self.note_directory_settings(&config)?;
        }
        if config.is_enabled(&["duo_api"])? {
            let has_no_factor = |user: &&mut ImportedUser| user.totp.is_none() && user.passkeys.is_empty();
            for user in self.source.records.users.iter_mut().filter(has_no_factor) {
                user.needs_link = Some("the second factor may be Duo, which cannot be imported".into());
            }
        }
        Ok(())
    }

    /// Reports each file that the import needs but was not given.
    fn check_required_files(&mut self, config: &Config<'_>, has: impl Fn(FileKind) -> bool) -> Result<(), Note> {
        let ldap = config.get(&["authentication_backend", "ldap"])?;
        match (has(FileKind::Users), ldap.is_set()) {
            (false, true) => self.source.has_directory = true,
            (false, false) => {
                return Err(note_at(
                    ALL_FILES,
                    "the users file is missing: add users_database.yml, or the LDAP configuration",
                ));
            }
            (true, true) => {
                self.add_note(ldap.location(), "the LDAP backend is not imported: users come from the file")
            }
            (true, false) => {}
        }
        let has_clients = !config.get(&clients::oidc_option_path("clients"))?.items().is_empty();
        let exports = [
            (FileKind::Identifiers, has_clients, "identifiers", "apps would see every user as a new one"),
            (
                FileKind::Totp,
                !config.get(&["totp", "disable"])?.as_bool()?,
                "totp",
                "users would lose a second factor",
            ),
            (
                FileKind::WebAuthn,
                !config.get(&["webauthn", "disable"])?.as_bool()?,
                "webauthn",
                "users would lose a second factor",
            ),
        ];
        for (kind, _, command, effect) in
            exports.into_iter().filter(|(kind, is_needed, ..)| *is_needed && !has(*kind))
        {
            let problem = format!(
                "an export is missing, so {effect}: run `authelia storage user {command} export` and add its file. If \
                 there is no data to export, add a file that contains `{}: []`",
                kind.key()
            );
            self.errors.push(note_at(ALL_FILES, problem));
        }
        if !has(FileKind::Configuration) {
            let problem = "the configuration is missing, so no apps are imported, and users whose second factor is Duo \
                 can sign in with their password alone: add configuration.yml";
            self.add_note(ALL_FILES, problem);
        }
        if !has(FileKind::Configuration) && !has(FileKind::Identifiers) {
            let problem = "the identifiers are missing, so OpenID Connect apps will see every user as a new one: run \
                 `authelia storage user identifiers export` and add its file before you import";
            self.add_note(ALL_FILES, problem);
        }
        Ok(())
    }

    /// Records the error, if any.
    fn record_if_error<T>(&mut self, result: Result<T, Note>) -> Option<T> {
        let error = match result {
            Ok(value) => return Some(value),
            Err(error) => error,
        };
        if self.errors.len() < MAX_ERRORS && !self.errors.contains(&error) {
            self.errors.push(error);
        }
        None
    }

    /// Reads each record, and continues after errors until there are [`MAX_ERRORS`].
    fn read_each<'a>(
        &mut self,
        records: Vec<Field<'a>>,
        mut read: impl FnMut(&mut Self, Field<'a>) -> Result<(), Note>,
    ) {
        for record in records {
            if self.errors.len() == MAX_ERRORS {
                return;
            }
            let result = read(self, record);
            self.record_if_error(result);
        }
    }

    fn add_note(&mut self, location: impl Into<String>, message: impl Into<String>) {
        self.source.notes.push(note_at(location, message));
    }

    fn add_group(&mut self, name: &str, location: &str) {
        if !self.groups.contains(name) {
            self.groups.insert(name.to_owned());
            let group = ImportedGroup { location: location.into(), name: name.into(), ..Default::default() };
            self.source.records.groups.push(group);
        }
    }

    /// Adds an app with its access rule and denials.
    fn add_app(&mut self, mut app: ImportedApp, access: &Access<'_>) {
        (app.everyone, app.second_factor) = (access.everyone, access.second_factor);
        for group in &access.groups {
            self.add_group(group, &app.location);
            app.groups.insert((*group).to_owned());
        }

        let mut denied = Vec::new();
        let mut unknown = Vec::new();
        for name in &access.denied {
            if let Some(index) = self.find_or_add_user(name, &app.location) {
                self.source.records.users[index].denied_apps.insert(app.client_id.clone());
                denied.push(quote_name(name));
            } else {
                unknown.push(quote_name(name));
            }
        }
        if !unknown.is_empty() {
            let message = format!(
                "the denial of {} is not imported, because the users file has no such user: if they have an account \
                 here, use `symbolon app deny`",
                unknown.join(", ")
            );
            self.add_note(&app.location, message);
        }

        if access.has_mixed_factors {
            let message = "the app always requires a second factor, because its rules mix one_factor and two_factor: \
                 users without one must enroll it";
            self.add_note(&app.location, message);
        }
        if !access.problems.is_empty() {
            let reasons = access.problems.join("; ");
            let remedy = "choose groups that respect these rules, and run `symbolon app set APP for=GROUP`";
            self.add_note(&app.location, format!("the app admits no users, because {reasons}: {remedy}"));
            if !denied.is_empty() {
                let message = format!("these users stay denied when you open the app: {}", denied.join(", "));
                self.add_note(&app.location, message);
            }
        }
        self.source.records.apps.push(app);
    }
}

//! Collects the users, groups and errors of the CSV, LDIF and htpasswd readers, and enforces the limits of an import.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::tz::Offset;
use serde_json::{Map, Value};
use symbolon_api::import::{ImportedGroup, ImportedUser, Note};
use symbolon_core::fault::Message;
use symbolon_core::request::{MissingConfirmation, SideEffect};
use symbolon_core::state::name::normalize_name;

use crate::{InputFile, MAX_BYTES, MAX_ERRORS, MAX_USERS, ParseResult, ParsedExport, note_at, sniff};

/// The result of a reader while it is being built.
#[derive(Default)]
pub(crate) struct ImportCollector {
    pub(crate) source: ParsedExport,
    errors: Vec<Note>,
    group_names: BTreeSet<String>,
    /// The first spelling of each group name, by its normalized form.
    group_spellings: BTreeMap<String, String>,
    has_exceeded_limit: bool,
}

impl ImportCollector {
    /// An empty result, which is already stopped if the files are too large.
    pub(crate) fn new(files: &[InputFile]) -> ImportCollector {
        let mut collector = ImportCollector::default();
        let mut total = 0;
        let too_large = files.iter().find(|file| {
            total += file.bytes.len();
            total > MAX_BYTES
        });
        if let Some(file) = too_large {
            let limit = MAX_BYTES >> 20;
            collector.stop_with_error(note_at(
                &file.name,
                format!("the files are larger than {limit} MiB: import them in parts"),
            ));
        }
        collector
    }

    /// Whether the reader must not continue.
    pub(crate) fn is_stopped(&self) -> bool {
        self.has_exceeded_limit || self.errors.len() >= MAX_ERRORS
    }

    pub(crate) fn add_error(&mut self, error: Note) {
        if !self.is_stopped() {
            self.errors.push(error);
        }
    }

    /// Records that a limit was exceeded.
    pub(crate) fn stop_with_error(&mut self, error: Note) {
        self.add_error(error);
        self.has_exceeded_limit = true;
    }

    pub(crate) fn add_note(&mut self, location: &str, message: impl Into<String>) {
        self.source.notes.push(note_at(location, message));
    }

    /// Adds a note about something that the caller must confirm.
    pub(crate) fn add_side_effect(&mut self, location: &str, effect: SideEffect, consequence: Message) {
        self.source.notes.push(crate::note_with_reason(location, consequence.clone()));
        self.source.side_effects.push((location.to_owned(), MissingConfirmation { effect, consequence }));
    }

    /// Adds a user, and those of their groups that are new.
    pub(crate) fn add_user(&mut self, user: ImportedUser) {
        if self.source.records.users.len() == MAX_USERS {
            let message = format!("the files contain more than {MAX_USERS} users: import them in parts");
            return self.stop_with_error(note_at(user.location, message));
        }
        for name in &user.groups {
            self.add_group(&user.location, name, None);
        }
        self.source.records.users.push(user);
    }

    /// Adds a group, unless one with this name was added before.
    pub(crate) fn add_group(&mut self, location: &str, name: &str, description: Option<&str>) {
        if self.group_names.contains(name) {
            return;
        }
        if self.group_names.len() == MAX_USERS {
            let message = format!("the files contain more than {MAX_USERS} groups: import them in parts");
            return self.stop_with_error(note_at(location, message));
        }
        self.group_names.insert(name.to_owned());
        let first = self.group_spellings.entry(normalize_name(name)).or_insert_with(|| name.to_owned());
        if first != name {
            let message =
                format!("\"{first}\" and \"{name}\" become separate groups: spell them alike to merge them");
            self.add_note(location, message);
        }
        let profile = description.map(|text| ("description".to_owned(), text.into())).into_iter().collect();
        self.source.records.groups.push(ImportedGroup { location: location.into(), name: name.into(), profile });
    }

    /// Reports if an enabled user's account has an expiry, in seconds since 1970.
    pub(crate) fn note_future_expiry(&mut self, location: &str, expiry_s: Option<i64>) {
        let expiry = expiry_s.and_then(|expiry_s| Timestamp::from_second(expiry_s).ok());
        let Some(expiry) = expiry else { return };

        let day = Offset::UTC.to_datetime(expiry).date();
        let message = Message::new(
            "csv_future_expiry",
            "the account's expiry is not imported: disable the user on {day}",
            &[&day],
        );
        self.add_side_effect(location, SideEffect::IgnoredExpiry, message);
    }

    /// Reports if plain passwords of the users from this position on may be hashes.
    pub(crate) fn note_suspected_hashes(&mut self, first_user: usize) {
        let users = self.source.records.users.iter().skip(first_user);
        let plain = users.filter_map(|user| Some((user.password.as_ref()?.trim(), &user.location)));
        let mut suspects = plain.clone().filter(|(it, _)| sniff::resembles_hash(it) || sniff::is_unmarked_hash(it));
        let Some((_, location)) = suspects.next() else { return };
        let (count, total) = (1 + suspects.count(), plain.count());
        let message = format!(
            "passwords that look like DES, Base64 or hexadecimal hashes: {count} of {total}, starting here. They are \
             imported as plain passwords, so the hash itself would sign the user in. If they are hashes, name the CSV \
             column password_hash, or prefix each with its scheme"
        );
        self.add_side_effect(&location.clone(), SideEffect::PlainPasswords, Message::without_id(&message));
    }

    /// The result. Files without any user are an error.
    pub(crate) fn finish(mut self, files: &[InputFile]) -> ParseResult {
        if self.errors.is_empty() && self.source.records.users.is_empty() {
            let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
            self.errors.push(note_at(names.join(", "), "no users were found: check that this is the right file"));
        }
        if self.errors.is_empty() { Ok(self.source) } else { Err(self.errors) }
    }
}

/// Derives the display name from the given and the family name, if the profile has none.
pub(crate) fn fill_display_name(profile: &mut Map<String, Value>) {
    let parts: Vec<&str> =
        ["given_name", "family_name"].iter().filter_map(|key| profile.get(*key)?.as_str()).collect();
    if !parts.is_empty() && !profile.contains_key("name") {
        profile.insert("name".to_owned(), parts.join(" ").into());
    }
}

#[cfg(test)]
pub(crate) mod testing {
    use super::*;

    pub(crate) fn file(name: &str, bytes: impl AsRef<[u8]>) -> InputFile {
        InputFile { name: name.to_owned(), bytes: bytes.as_ref().to_vec().into() }
    }

    /// The users as JSON, without their locations and without fields that have their default value.
    pub(crate) fn users_json(parsed: ParseResult) -> Value {
        let default = serde_json::to_value(ImportedUser::default()).unwrap();
        let compact = |user: &ImportedUser| {
            let Value::Object(mut fields) = serde_json::to_value(user).unwrap() else { unreachable!() };
            fields.retain(|key, value| key != "location" && default[key] != *value);
            Value::Object(fields)
        };
        parsed.unwrap_or_else(|errors| panic!("{errors:?}")).records.users.iter().map(compact).collect()
    }

    /// Asserts that there is exactly one error, that it names `cause`, and that it does not reveal `s3cret`.
    #[track_caller]
    pub(crate) fn assert_error(parsed: ParseResult, location: &str, cause: &str) {
        let errors = parsed.err().unwrap_or_else(|| panic!("accepted, but expected: {cause}"));
        let [error] = errors.as_slice() else { panic!("{errors:?}") };
        assert!(error.location == location && error.message.contains(cause), "{error:?}, not {location}: {cause}");
        assert!(!error.message.contains("s3cret"), "{error:?}");
    }

    /// The text with each encoding and line ending that editors and shells use.
    pub(crate) fn encodings(text: &str) -> Vec<Vec<u8>> {
        let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        vec![
            text.into(),
            text.trim_end().into(),
            text.replace('\n', "\r").into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            marked.into(),
        ]
    }

    #[test]
    fn limits_stop_the_reader() {
        let mut collector = ImportCollector::default();
        (0..=MAX_USERS).for_each(|_| collector.add_user(ImportedUser::default()));
        assert_error(collector.finish(&[]), "", "250000 users");

        let large = [InputFile { name: "large".into(), bytes: vec![0; MAX_BYTES + 1].into() }];
        for read in [crate::csv::read, crate::ldif::read, crate::htpasswd::read] {
            assert_error(read(&large), "large", "512 MiB");
        }
        // Zeroizing would touch every page.
        std::mem::forget(large);

        let rows = format!("username,status\n{}", "ada,unknown\n".repeat(2 * MAX_ERRORS));
        assert_eq!(crate::csv::read(&[file("f", rows)]).err().unwrap().len(), MAX_ERRORS);
    }
}

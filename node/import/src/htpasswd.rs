//! Reads users from htpasswd files, and their groups from Apache group files (`AuthGroupFile`).

use std::collections::{BTreeMap, BTreeSet};

use symbolon_api::import::{ImportedUser, Note};
use symbolon_core::login::foreign_hash;
use zeroize::Zeroizing;

use crate::collect::ImportCollector;
use crate::{InputFile, ParseResult, note_at, sniff, text};

/// Reads password files and group files, in any order.
pub fn read(files: &[InputFile]) -> ParseResult {
    let mut collector = ImportCollector::new(files);
    if collector.is_stopped() {
        return collector.finish(files);
    }
    let mut texts = Vec::new();
    for file in files {
        match decode(file) {
            Ok(text) => texts.push((file.name.as_str(), text)),
            Err(error) => collector.add_error(error),
        }
    }
    let (with_hashes, others): (Vec<_>, Vec<_>) =
        texts.iter().partition(|(_, text)| entries(text).any(|(_, rest)| sniff::is_hash(rest.trim_start())));
    for (name, text) in with_hashes {
        read_users(name, text, &mut collector);
    }
    let known: BTreeSet<String> = collector.source.records.users.iter().map(|user| user.name.clone()).collect();
    let (group_files, others): (Vec<_>, Vec<_>) =
        others.into_iter().partition(|(_, text)| is_group_file(text, &known));
    for (name, text) in others {
        read_users(name, text, &mut collector);
    }
    let users = collector.source.records.users.iter().enumerate();
    let positions: BTreeMap<String, usize> = users.map(|(position, user)| (user.name.clone(), position)).collect();
    for (name, text) in group_files {
        if positions.is_empty() {
            collector
                .add_error(note_at(*name, "this looks like a group file: pass the htpasswd file together with it"));
        } else {
            read_groups(name, text, &positions, &mut collector);
        }
    }
    collector.finish(files)
}

fn decode(file: &InputFile) -> Result<std::borrow::Cow<'_, str>, Note> {
    if let Some(message) = sniff::binary_format_error(&file.bytes) {
        return Err(note_at(&file.name, message));
    }
    let text = text::decode(file)?;
    sniff::other_format(&text, "htpasswd")
        .map_or(Ok(text), |message| Err(crate::note_with_reason(&file.name, message)))
}

/// The lines that are neither empty nor comments, with their numbers.
fn content_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    // Concatenated files have byte order marks at the start of later lines, where decoding keeps them.
    let lines = sniff::split_lines(text).map(|line| line.trim_start_matches('\u{feff}').trim());
    (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

fn entries(text: &str) -> impl Iterator<Item = (&str, &str)> {
    content_lines(text).filter_map(|(_, line)| line.split_once(':'))
}

/// Whether a file without marked hashes lists groups. `staff:ada` could also be a user with a DES hash or a plaintext
/// password, so a line must have a space or name a known user.
fn is_group_file(text: &str, users: &BTreeSet<String>) -> bool {
    entries(text).all(|(_, rest)| !rest.contains(':'))
        && entries(text).any(|(_, rest)| rest.contains([' ', '\t']) || users.contains(rest))
}

fn read_users(file: &str, text: &str, collector: &mut ImportCollector) {
    for (number, line) in content_lines(text) {
        if collector.is_stopped() {
            return;
        }
        let location = format!("{file}, line {number}");
        match parse_user(line) {
            Ok(user) => collector.add_user(ImportedUser { location, ..user }),
            Err(message) => collector.add_error(note_at(location, message)),
        }
    }
}

fn parse_user(line: &str) -> Result<ImportedUser, &'static str> {
    let is_digest = |text: &str| text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_marked = |text: &str| text.starts_with("$$") || sniff::is_hash(text);
    let fields: Vec<&str> = line.splitn(5, ':').map(str::trim).collect();
    let (name, hash) = match fields[..] {
        [_, realm, digest] if is_digest(digest) && !sniff::is_hash(realm) => {
            return Err(
                "this looks like an htdigest file, whose hashes cannot be imported: list the users in a CSV file",
            );
        }
        [_, _, number, _, ..] if is_number(number) => {
            return Err(
                "this looks like /etc/passwd, /etc/shadow or /etc/group: keep only the active users, as NAME:HASH",
            );
        }
        [_, first, second, ..] if first.contains(',') && is_marked(first) && is_marked(second) => {
            return Err("this line contains several users, as in a Traefik label: put each on a line of its own");
        }
        // Apache and nginx ignore further fields.
        [name, hash, ..] if !name.is_empty() => (name, hash),
        _ => return Err("this line is not of the form NAME:HASH: correct it, or start it with #"),
    };
    let mut user = ImportedUser { name: name.to_owned(), ..ImportedUser::default() };
    match hash.strip_prefix("{PLAIN}") {
        Some("") => {}
        Some(password) => user.password = Some(Zeroizing::new(password.to_owned())),
        None if hash.is_empty() => {}
        None if foreign_hash::is_locked(hash) => user.disabled = true,
        // Docker Compose requires every dollar sign to be doubled.
        None if hash.starts_with("$$") => user.password_hash = Some(Zeroizing::new(hash.replace("$$", "$"))),
        // An unmarked value is a DES hash on Unix, so it must never become the password.
        None => user.password_hash = Some(Zeroizing::new(hash.to_owned())),
    }
    Ok(user)
}

fn read_groups(file: &str, text: &str, users: &BTreeMap<String, usize>, collector: &mut ImportCollector) {
    /// The name is copied to every member.
    const MAX_NAME_BYTES: usize = 256;
    for (number, line) in content_lines(text) {
        if collector.is_stopped() {
            return;
        }
        let location = format!("{file}, line {number}");
        let entry = line.split_once(':').map(|(group, members)| (group.trim(), members));
        let Some((group, list)) = entry.filter(|(group, _)| (1..=MAX_NAME_BYTES).contains(&group.len())) else {
            collector.add_error(note_at(location, "this line is not of the form GROUP: USER USER: correct it"));
            continue;
        };
        collector.add_group(&location, group, None);
        let mut unknown = 0;
        for member in split_members(list) {
            match users.get(member) {
                Some(position) => drop(collector.source.records.users[*position].groups.insert(group.to_owned())),
                None => unknown += 1,
            }
        }
        if unknown > 0 {
            collector
                .add_note(&location, format!("members that are in no htpasswd file are not imported: {unknown}"));
        }
    }
}

/// The names in a list. Like Apache, this separates them by white space, except within quotation marks.
fn split_members(mut rest: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        rest = rest.trim_start();
        let (name, after) = match rest.chars().next()? {
            quote @ ('"' | '\'') => rest[1..].split_once(quote).unwrap_or((&rest[1..], "")),
            _ => rest.split_once(char::is_whitespace).unwrap_or((rest, "")),
        };
        rest = after;
        Some(name)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::collect::testing::{assert_error, encodings, file, users_json};

    const USERS: &str = "# Staff\nada:$2y$05$abc\n\n  Bob Ross:{SHA}abc=:a comment \ncy:rqXexS6ZhobKA\n\
                         dee:!$6$abc\neve:{PLAIN}s3cret\n";

    #[test]
    fn users_and_groups_are_read_in_any_order_and_encoding() {
        let expected = json!([
            { "name": "ada", "password_hash": "$2y$05$abc", "groups": ["ops", "staff"] },
            { "name": "Bob Ross", "password_hash": "{SHA}abc=", "groups": ["staff"] },
            { "name": "cy", "password_hash": "rqXexS6ZhobKA", "groups": ["staff"] },
            { "name": "dee", "disabled": true },
            { "name": "eve", "password": "s3cret" },
        ]);
        for bytes in encodings(USERS) {
            let staff = file("a", "staff: ada\t\"Bob Ross\" gone\nstaff: cy\nempty:\n");
            let parsed = read(&[staff, file("b", bytes), file("c", "ops:ada")]);
            let source = parsed.as_ref().ok().unwrap();
            assert_eq!((source.records.groups.len(), source.notes[0].location.as_str()), (3, "a, line 1"));
            assert_eq!(users_json(parsed), expected);
        }
    }

    #[test]
    fn file_with_only_unmarked_hashes_contains_users() {
        let parsed = read(&[file("a", "cy:rqXexS6ZhobKA\n")]);
        assert_eq!(users_json(parsed), json!([{ "name": "cy", "password_hash": "rqXexS6ZhobKA" }]));
    }

    #[test]
    fn dollar_signs_from_a_compose_file_are_unescaped() {
        let parsed = read(&[file("a", "cy:$$2y$$05$$abc\n")]);
        assert_eq!(users_json(parsed), json!([{ "name": "cy", "password_hash": "$2y$05$abc" }]));
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        for (text, location, cause) in [
            ("ada:$2y$05$abc\n\ns3cret\n", "f, line 3", "NAME:HASH"),
            (":$2y$05$s3cret\n", "f, line 1", "NAME:HASH"),
            ("ada:Our site:0123456789abcdef0123456789abcdef\n", "f, line 1", "htdigest"),
            ("ada:$6$s3cret:19000:0:99999:7::1:\n", "f, line 1", "shadow"),
            ("ada:$2y$05$s3cret,bob:$2y$05$s3cret\n", "f, line 1", "several users"),
            ("ada:$$2y$$05$$s3cret,bob:$$2y$$05$$s3cret\n", "f, line 1", "several users"),
            ("staff: ada bob\n", "f", "group file"),
            ("username,password\nada,s3cret\n", "f", "CSV"),
            ("dn: uid=ada\nuserPassword: {SSHA}s3cret\n", "f", "LDIF"),
            ("# Nothing\n", "f", "no users"),
        ] {
            assert_error(read(&[file("f", text)]), location, cause);
        }
    }
}

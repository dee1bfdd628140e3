//! Splits LDIF text into entries, and checks that the search which produced it was complete.

use std::borrow::Cow;
use std::iter::Peekable;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_api::import::Note;
use zeroize::Zeroizing;

use crate::note_at;

/// Large attributes that are never imported, so their values may be anywhere.
const SKIPPED_ATTRIBUTES: [&str; 5] = ["jpegphoto", "thumbnailphoto", "photo", "usercertificate", "audio"];
/// What `ldapsearch` prints between entries, besides `result`.
const SEARCH_METADATA_KEYS: [&str; 7] = ["version", "search", "ref", "control", "pagedresults", "text", "matcheddn"];
const INCOMPLETE_SEARCH_ERROR: &str = "the search did not complete, so users or groups are missing: export again with slapcat, or \
                          with paging (ldapsearch -E pr=500/noprompt)";

/// A directory entry.
pub(super) struct Entry {
    /// The file and the line of the DN.
    pub(super) location: String,
    pub(super) dn: String,
    /// Values without options such as `;lang-de` come first.
    attributes: Vec<Attribute>,
}

struct Attribute {
    /// The lowercase name, without options.
    name: String,
    has_options: bool,
    value: Zeroizing<Vec<u8>>,
}

impl Entry {
    /// The values of the attribute with this lowercase name.
    pub(super) fn values(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.attributes.iter().filter(move |found| found.name == name).map(|found| found.value.as_slice())
    }

    /// The values that are text and not empty.
    pub(super) fn text_values(&self, name: &str) -> impl Iterator<Item = &str> {
        self.values(name)
            .filter_map(|value| str::from_utf8(value).ok())
            .map(str::trim)
            .filter(|text| !text.is_empty())
    }

    pub(super) fn first_text(&self, name: &str) -> Option<&str> {
        self.text_values(name).next()
    }

    /// The description, on one line.
    pub(super) fn description(&self) -> Option<String> {
        self.first_text("description").map(|text| text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    pub(super) fn has_attribute(&self, name: &str) -> bool {
        self.values(name).next().is_some()
    }

    /// Whether the attribute has one of these values, in any case.
    pub(super) fn has_any(&self, name: &str, values: &[&str]) -> bool {
        self.text_values(name).any(|text| values.iter().any(|value| text.eq_ignore_ascii_case(value)))
    }
}

/// The entries of a file. An entry with an error yields that error only.
pub(super) struct EntryReader<'a, I: Iterator<Item = &'a str>> {
    file: &'a str,
    lines: Peekable<I>,
    line_number: usize,
    /// Whether `ldapsearch` announced a search whose result has not appeared yet.
    awaits_result: bool,
}

impl<'a, I: Iterator<Item = &'a str>> EntryReader<'a, I> {
    pub(super) fn new(file: &'a str, lines: I) -> Self {
        EntryReader { file, lines: lines.peekable(), line_number: 0, awaits_result: false }
    }

    /// The next line with its continuation lines, and its number.
    fn next_unfolded_line(&mut self) -> Option<(usize, Cow<'a, str>)> {
        // Concatenated files have byte order marks at the start of later lines, where decoding keeps them.
        let mut line = Cow::Borrowed(self.lines.next()?.trim_start_matches('\u{feff}'));
        self.line_number += 1;
        let number = self.line_number;
        while let Some(next) = self.lines.next_if(|next| !line.is_empty() && next.starts_with(' ')) {
            line.to_mut().push_str(&next[1..]);
            self.line_number += 1;
        }
        Some((number, line))
    }

    /// The next line of the current record. A DN starts a new record even if the empty line before it is missing.
    fn next_in_record(&mut self) -> Option<(usize, Cow<'a, str>)> {
        let next = self.lines.peek()?.trim_start_matches('\u{feff}');
        let is_dn = next.get(..3).is_some_and(|start| start.eq_ignore_ascii_case("dn:"));
        if is_dn || next.trim().is_empty() { None } else { self.next_unfolded_line() }
    }

    fn location(&self, line: usize) -> String {
        format!("{}, line {line}", self.file)
    }

    fn read_entry(&mut self, line: usize, dn: &[u8]) -> Result<Entry, Note> {
        let location = self.location(line);
        let dn = str::from_utf8(dn).map_err(|_| note_at(&location, "the DN is not valid UTF-8: export it again"))?;
        let mut attributes = Vec::new();
        while let Some((number, line)) = self.next_in_record() {
            attributes.extend(self.read_line(&line).map_err(|message| note_at(self.location(number), message))?);
        }
        attributes.sort_by_key(|attribute| attribute.has_options);
        Ok(Entry { location, dn: dn.to_owned(), attributes })
    }

    /// The attribute on a line, if it has one.
    fn read_line(&mut self, line: &str) -> Result<Option<Attribute>, &'static str> {
        if is_search_error(line) {
            self.awaits_result = false;
            return Err(INCOMPLETE_SEARCH_ERROR);
        }
        match line.trim() {
            "# extended LDIF" => self.awaits_result = true,
            "" | "-" => {}
            _ if line.starts_with('#') => {}
            _ => return parse_attribute(line),
        }
        Ok(None)
    }

    /// Reads a line between entries, and the entry that it starts, if any.
    fn read_record(&mut self, number: usize, line: &str) -> Result<Option<Entry>, Note> {
        let message = match self.read_line(line) {
            Ok(None) => return Ok(None),
            Ok(Some(found)) if found.name == "dn" => return self.read_entry(number, &found.value).map(Some),
            Ok(Some(found)) if SEARCH_METADATA_KEYS.contains(&found.name.as_str()) => return Ok(None),
            Ok(Some(found)) if found.name == "result" => {
                self.awaits_result = false;
                if found.value.starts_with(b"0") {
                    return Ok(None);
                }
                INCOMPLETE_SEARCH_ERROR
            }
            Ok(Some(_)) => "this entry does not start with dn: add its DN, or remove the empty line before it",
            Err(message) => message,
        };
        Err(note_at(self.location(number), message))
    }
}

impl<'a, I: Iterator<Item = &'a str>> Iterator for EntryReader<'a, I> {
    type Item = Result<Entry, Note>;

    fn next(&mut self) -> Option<Self::Item> {
        while let Some((number, line)) = self.next_unfolded_line() {
            if let Some(result) = self.read_record(number, &line).transpose() {
                while result.is_err() && self.next_in_record().is_some() {}
                return Some(result);
            }
        }
        let message = "the file ends before the result of the search, so it is incomplete: export it again";
        std::mem::take(&mut self.awaits_result).then(|| Err(note_at(self.location(self.line_number), message)))
    }
}

/// Whether `ldapsearch -L` reports an exceeded limit on this line, as in `Size limit exceeded (4)`.
fn is_search_error(line: &str) -> bool {
    let line = line.trim_start_matches(['#', ' ']);
    ["Size", "Time", "Administrative"]
        .iter()
        .any(|limit| line.strip_prefix(limit).is_some_and(|rest| rest.starts_with(" limit exceeded")))
}

fn parse_attribute(line: &str) -> Result<Option<Attribute>, &'static str> {
    const MALFORMED: &str = "this line is not of the form ATTRIBUTE: VALUE; a continued line must start with a space";
    let (description, rest) = line.split_once(':').ok_or(MALFORMED)?;
    let description = description.trim_end().to_ascii_lowercase();
    let (name, options) = description.split_once(';').unwrap_or((&description, ""));
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)) {
        return Err(MALFORMED);
    }
    if SKIPPED_ATTRIBUTES.contains(&name) {
        return Ok(None);
    }
    let value = match rest.split_at_checked(1) {
        Some((":", encoded)) => {
            let encoded = Zeroizing::new(encoded.replace([' ', '\t'], ""));
            STANDARD.decode(&*encoded).map_err(|_| "the value is not valid base64: check that it is complete")?
        }
        Some(("<", _)) => return Err("the value is a URL, which is never read: export again without ldapsearch -t"),
        _ => rest.trim_start_matches(' ').as_bytes().to_vec(),
    };
    if name == "changetype" && !value.trim_ascii().eq_ignore_ascii_case(b"add") {
        return Err("this record changes an entry instead of describing it: export the directory's contents");
    }
    if name == "member" && options.starts_with("range=") && !options.ends_with('*') {
        return Err("Active Directory returned only some of this group's members: export with ldifde, or omit the \
                    member attribute so that memberOf is used");
    }
    Ok(Some(Attribute { name: name.to_owned(), has_options: !options.is_empty(), value: Zeroizing::new(value) }))
}

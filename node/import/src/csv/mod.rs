//! Reads users from CSV files, as spreadsheets, Google Workspace and Microsoft Entra ID save them.

mod columns;
mod row;
mod table;
#[cfg(test)]
mod tests;
mod update;

use std::collections::BTreeMap;

use symbolon_api::import::{ImportOptions, ImportedUser, Note};
use symbolon_core::admin::import::{Options, Selection};
use symbolon_core::fault::Message;

pub use self::columns::{Column, Field};
use self::row::ParsedRow;
use self::table::{Row, Table};
pub use self::update::{take_updates, update_rows};
use crate::collect::ImportCollector;
use crate::ldif::dn::Dn;
use crate::ldif::groups::GroupResolver;
use crate::{InputFile, ParseResult, note_at, sniff, text};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The header row must be within this many rows and bytes of the start of the file.
const MAX_TITLE_ROWS: usize = 50;
const MAX_HEAD_BYTES: usize = 64 << 10;

/// Reads the users of all files. Each file has its own header row.
pub fn read(files: &[InputFile]) -> ParseResult {
    read_with_columns(files).0
}

/// Like [`read`], and also returns how the columns of all files were understood, even if rows have errors.
pub fn read_with_columns(files: &[InputFile]) -> (ParseResult, Vec<Column>) {
    read_with_options(files, &ImportOptions::default(), false)
}

/// Like [`read_with_columns`], for files that update existing users. Every row must have all of its cells.
pub fn read_for_update(files: &[InputFile]) -> (ParseResult, Vec<Column>) {
    read_with_options(files, &ImportOptions::default(), true)
}

/// Like [`read_with_columns`] or [`read_for_update`], but does not validate the rows that `options` skip.
pub fn read_with_options(
    files: &[InputFile],
    options: &ImportOptions,
    is_update: bool,
) -> (ParseResult, Vec<Column>) {
    let options = Options {
        users: Selection { map: options.map_users.clone(), skip: options.skip_users.clone() },
        groups: Selection { map: options.map_groups.clone(), skip: options.skip_groups.clone() },
        ..Options::default()
    };
    let mut reader = CsvReader { collector: ImportCollector::new(files), options, is_update, ..CsvReader::default() };

    let mut columns = Vec::new();
    for file in files {
        if reader.collector.is_stopped() {
            break;
        }
        match reader.read_file(file) {
            Ok(found) => columns.extend(found),
            Err(error) => reader.collector.add_error(error),
        }
    }

    if !reader.collector.is_stopped() {
        reader.directory_groups.assign_groups(&BTreeMap::new(), &mut reader.collector);
    }
    (reader.collector.finish(files), columns)
}

/// Precedes the row number in a location.
const ROW_SEPARATOR: &str = ", row ";

/// The row number in a location that this reader returned. The import API passes locations through as opaque strings,
/// so the number has no field of its own.
pub fn row_number(location: &str) -> Option<usize> {
    location.rsplit_once(ROW_SEPARATOR)?.1.parse().ok()
}

fn location(file: &InputFile, row: usize) -> String {
    format!("{}{ROW_SEPARATOR}{row}", file.name)
}

/// The rows that were read so far.
#[derive(Default)]
struct CsvReader {
    collector: ImportCollector,
    /// The groups that rows give as distinguished names.
    directory_groups: GroupResolver,
    options: Options,
    is_update: bool,
}

impl CsvReader {
    fn read_file(&mut self, file: &InputFile) -> Result<Vec<Column>, Note> {
        if let Some(message) = sniff::binary_format_error(&file.bytes) {
            return Err(note_at(&file.name, message));
        }
        let text = text::decode(file)?;
        let (text, declared) = without_sep_line(&text);
        let (delimiter, header) = find_header(text, declared).ok_or_else(|| missing_header(file, text, declared))?;
        let columns = columns::parse(&header).map_err(|message| note_at(location(file, header.number), message))?;
        columns::report_columns(&columns, &file.name, &mut self.collector);

        let table = Table::new(text, delimiter);
        let first_user = self.collector.source.records.users.len();
        let mut has_hashes_as_passwords = false;
        for row in table.rows().filter(|row| row.number > header.number && !row.is_empty()) {
            let location = location(file, row.number);
            if row.cells().eq(header.cells()) {
                // Concatenated files repeat the header.
            } else if row.number == header.number + 1 && row::is_template_example(&row) {
                self.collector.add_note(&location, "this is the example row of the template, and is not imported");
            } else if let Some(user) = self.skipped_user(&row, &columns, &location) {
                self.add_row(ParsedRow::from_user(user));
            } else {
                match row::parse_user(&row, &columns, &location, self.is_update) {
                    Ok(parsed) => {
                        has_hashes_as_passwords |= parsed.has_hash_as_password;
                        self.add_row(parsed);
                    }
                    Err(message) => self.collector.add_error(note_at(location, message)),
                }
            }
            if self.collector.is_stopped() {
                break;
            }
        }
        self.collector.note_suspected_hashes(first_user);
        if has_hashes_as_passwords {
            self.collector
                .add_note(&file.name, "the password column contains password hashes, which are imported as hashes");
        }
        if let Some(row) = table.malformed_row {
            self.collector.add_error(quote_error(file, row));
        }
        Ok(columns)
    }

    /// The record for a row that the options skip. It has only the names that the options refer to, because an option
    /// that matches no record is an error.
    fn skipped_user(&self, row: &Row, columns: &[Column], location: &str) -> Option<ImportedUser> {
        let Options { users, groups, .. } = &self.options;
        if users.skip.is_empty() {
            return None;
        }

        let mut user = row::identify_user(row, columns, location);
        user.groups.retain(|name| groups.map.contains_key(name) || groups.skip.contains(name));
        self.options.username(&user.name).is_none().then_some(user)
    }

    fn add_row(&mut self, row: ParsedRow) {
        let ParsedRow { mut user, group_dns, expiry_s, .. } = row;
        let Some(dns) = group_dns.iter().map(|text| Dn::parse_single(text)).collect::<Option<Vec<_>>>() else {
            let message = Message::new(
                "csv_group_dn",
                "a group's distinguished name is not valid: correct it, and separate several with semicolons",
                &[],
            );
            return self.collector.add_error(crate::note_with_reason(&user.location, message));
        };

        user.disabled |= expiry_s.is_some_and(|expiry_s| expiry_s <= crate::now_s());
        self.collector.note_future_expiry(&user.location, expiry_s.filter(|_| !user.disabled));
        self.directory_groups.add_member_of(dns, &user.location);
        self.collector.add_user(user);
    }
}

/// Removes Excel's `sep=;` line, which spreadsheets do not show as a row, and returns its delimiter.
fn without_sep_line(text: &str) -> (&str, Option<u8>) {
    let first = sniff::split_lines(text).next().unwrap_or_default();
    match first.trim_start_matches('"').as_bytes() {
        [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter, ..] if DELIMITERS.contains(delimiter) => {
            let rest = &text[first.len()..];
            (rest.strip_prefix("\r\n").or(rest.get(1..)).unwrap_or_default(), Some(*delimiter))
        }
        _ => (text, None),
    }
}

fn leading_text(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_HEAD_BYTES)]
}

/// The delimiter and the header row. A title may happen to be a column name, so a row with several names is preferred.
fn find_header(text: &str, declared: Option<u8>) -> Option<(u8, Row)> {
    let candidates = DELIMITERS.into_iter().rev().filter(|delimiter| declared.is_none_or(|only| only == *delimiter));
    let headers = candidates.filter_map(|delimiter| {
        let table = Table::new(leading_text(text), delimiter);
        let scored = table.rows().take(MAX_TITLE_ROWS + 1).map(|row| (columns::header_score(&row), row));
        let (score, row) =
            scored.filter(|(score, _)| *score > 0).min_by_key(|(score, row)| (*score == 1, row.number))?;
        Some((score, delimiter, row))
    });
    let best = headers.max_by_key(|(score, _, row)| (*score, row.cells().count()));
    best.map(|(_, delimiter, row)| (delimiter, row))
}

fn missing_header(file: &InputFile, text: &str, declared: Option<u8>) -> Note {
    if text.trim().is_empty() {
        return note_at(&file.name, "the file is empty: check that the export completed");
    }
    if let Some(message) = sniff::other_format(text, "CSV") {
        return crate::note_with_reason(&file.name, message);
    }
    let table = Table::new(leading_text(text), declared.unwrap_or_else(|| commonest_delimiter(text)));
    match table.malformed_row.filter(|row| *row == 1) {
        Some(row) => quote_error(file, row),
        // The first row is not quoted in the message: it may be a user with a password.
        None => note_at(&file.name, "no header row was found: add a first row with a column named username or email"),
    }
}

fn commonest_delimiter(text: &str) -> u8 {
    let count = |delimiter: &u8| leading_text(text).bytes().filter(|byte| byte == delimiter).count();
    DELIMITERS.into_iter().max_by_key(count).unwrap_or(b',')
}

fn quote_error(file: &InputFile, row: usize) -> Note {
    let message = "a quoted cell is not closed correctly: end it with a quotation mark, and double those inside it";
    note_at(location(file, row), message)
}

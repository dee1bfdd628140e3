//! Splits CSV text into rows, numbered as a spreadsheet shows them.
//!
//! The `csv` crate skips empty lines, accepts unclosed quotes, and does not recognize a quoted cell after a space. The
//! text is therefore normalized first.

use ::csv::{ReaderBuilder, StringRecord};
use zeroize::Zeroizing;

/// Normalized CSV text, up to the first row with malformed quotes.
pub(super) struct Table {
    text: Zeroizing<String>,
    delimiter: u8,
    /// The row at which the quotes are malformed. The rows from there on cannot be separated reliably.
    pub(super) malformed_row: Option<usize>,
    /// The row in which reading ended.
    last_row: usize,
}

/// A row. Unquoted cells have no padding.
pub(super) struct Row {
    /// The row number, starting at 1.
    pub(super) number: usize,
    record: StringRecord,
}

impl Row {
    pub(super) fn cells(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.record.iter()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.cells().all(|cell| trim(cell).is_empty())
    }
}

/// Removes white space, and the invisible characters that copying and concatenating leave behind.
pub(super) fn trim(cell: &str) -> &str {
    cell.trim_matches(is_padding)
}

fn is_padding(char: char) -> bool {
    char.is_whitespace() || matches!(char, '\u{feff}' | '\u{200b}' | '\u{1a}')
}

impl Table {
    pub(super) fn new(mut rest: &str, delimiter: u8) -> Table {
        let ends = [char::from(delimiter), '\n', '\r'];
        let is_space = |char: char| is_padding(char) && !ends.contains(&char);
        let text = Zeroizing::new(String::with_capacity(rest.len() + 2));
        let mut table = Table { text, delimiter, malformed_row: None, last_row: 1 };
        let mut row_start = 0;
        while !rest.is_empty() {
            rest = rest.trim_start_matches(is_space);
            let length =
                if rest.starts_with('"') { quoted_length(rest) } else { rest.find(ends).or(Some(rest.len())) };
            let split = length.map(|length| (&rest[..length], rest[length..].trim_start_matches(is_space)));
            let Some((cell, after)) = split.filter(|(_, after)| after.is_empty() || after.starts_with(ends)) else {
                table.text.truncate(row_start);
                table.malformed_row = Some(table.last_row);
                break;
            };
            table.text.push_str(trim(cell));
            if after.starts_with(ends[0]) {
                table.text.push(ends[0]);
            } else if !after.is_empty() {
                if table.text.len() == row_start {
                    table.text.push(ends[0]);
                }
                table.text.push('\n');
                row_start = table.text.len();
                table.last_row += 1;
            }
            rest = after.strip_prefix("\r\n").or(after.get(1..)).unwrap_or_default();
        }
        table
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = Row> {
        let mut builder = ReaderBuilder::new();
        let reader =
            builder.has_headers(false).flexible(true).delimiter(self.delimiter).from_reader(self.text.as_bytes());
        let records = reader.into_records().map(|record| record.expect("UTF-8 in memory, with rows of any length"));
        records.zip(1..).map(|(record, number)| Row { number, record })
    }
}

/// The length of the quoted cell at the start of `text`, with its quotes. `None` if it is not closed.
fn quoted_length(text: &str) -> Option<usize> {
    let mut end = 0;
    while text[end..].starts_with('"') {
        end += text[end + 1..].find('"')? + 2;
    }
    Some(end)
}

//! Exports the audit log as a streamed download, with the same filter as the audit page.

use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use serde_json::{Value, json};
use symbolon_api::audit::{AuditGap, GapKind};
use symbolon_base::formats::date::{Zone, iso_date, time_of_day};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::pages::zone::browser_zone;

use super::audit::{AuditCursor, AuditFilter, describe_gap};
use super::audit_format::AuditFormatter;
use super::chunked_body::ChunkSource;
use super::{Console, query_param};
use crate::routing::{Requirement, Routes, get};

/// The byte order mark, which makes spreadsheets read the file as UTF-8.
pub(crate) const BYTE_ORDER_MARK: &str = "\u{feff}";
/// Spreadsheets treat a cell as a formula if it starts with one of these characters, including the full-width forms.
const FORMULA_PREFIXES: [char; 11] = ['=', '+', '-', '@', '\t', '\r', '\n', '＝', '＋', '－', '＠'];
/// The characters at which spreadsheets may start a new cell or row.
const SEPARATORS: [char; 5] = [',', ';', '\t', '\r', '\n'];

/// The languages in which spreadsheets separate cells with commas. The others get semicolons, because a comma is
/// usually their decimal separator.
const COMMA_LANGUAGES: [&str; 7] = ["en", "he", "hi", "ja", "ko", "th", "zh"];

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/audit/export", get(export, Requirement::VIEW))
}

/// The file format of an export.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    /// CSV for spreadsheets, with the wording of the audit page.
    Csv,
    /// One JSON object per line, as returned by `GET /api/admin/audit`.
    JsonLines,
}

/// The state of an audit export in progress.
struct AuditExport {
    console: Console,
    zone: Zone,
    format: Format,
    /// The filter for the next page; `None` after the last page.
    filter: Option<AuditFilter>,
    /// The gaps of all pages so far.
    gaps: Vec<AuditGap>,
    has_begun: bool,
}

async fn export(console: Console, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    let (query, zone) = (query.unwrap_or_default(), browser_zone(&headers));
    let format = match query_param(&query, "format").as_deref() {
        Some("jsonl") => Format::JsonLines,
        Some(_) | None => Format::Csv,
    };
    let (content_type, extension) = match format {
        Format::Csv => ("text/csv; charset=utf-8", "csv"),
        Format::JsonLines => ("application/jsonl", "jsonl"),
    };
    let name = format!("attachment; filename=\"audit-{}.{extension}\"", iso_date(zone.to_local(console.app.now())));
    let filter = AuditFilter::from_query(&console.view(), &query, &zone);
    if let Some(problem) = filter.date_error() {
        return ApiError::new(400, "invalid", problem.to_owned()).into_response();
    }
    let filter = Some(filter.with_max_page_from(None));
    let export = AuditExport { console, zone, format, filter, gaps: Vec::new(), has_begun: false };
    let headers = [(CONTENT_TYPE, content_type), (CONTENT_DISPOSITION, name.as_str()), (CACHE_CONTROL, "no-store")];
    (headers, export.into_body()).into_response()
}

impl ChunkSource for AuditExport {
    /// Writes the lines of the next page.
    async fn next(mut self) -> Option<(Bytes, AuditExport)> {
        let filter = self.filter.take()?;
        let mut text = if self.has_begun { String::new() } else { self.format_header() };
        self.has_begun = true;
        let (mut lines, mut searched_since_ms) = (Vec::new(), None);
        if let Some(merged) = filter.fetch_entries(&self.console).await {
            (lines, searched_since_ms) = (merged.lines, merged.searched_since_ms);
            AuditGap::merge(&mut self.gaps, merged.gaps);
        }
        let older = filter.paginate(&mut lines, searched_since_ms);
        lines.iter().for_each(|entry| text += &self.format_entry(entry));
        match older {
            Some(cursor) => {
                // If lines with one timestamp fill a whole page, the remaining lines with that timestamp are skipped.
                let is_stuck = filter.before == Some(cursor);
                let before = if is_stuck { AuditCursor { at_ms: cursor.at_ms - 1, skip_count: 0 } } else { cursor };
                self.filter = Some(filter.with_max_page_from(Some(before)));
            }
            None => text += &self.format_footer(),
        }
        Some((text.into(), self))
    }
}

impl AuditExport {
    fn format_header(&self) -> String {
        let text = &self.console.app.text.trail;
        let time = format!("{} ({})", text.time().to_plain_text(), self.zone.name());
        let names = [text.who(), text.what(), text.refused(), text.place()].map(|name| name.to_plain_text());
        let fields =
            ["actor", "action", "subject", "time_utc", "address", "changes", "users", "entry_id"].map(str::to_owned);
        match self.format {
            Format::Csv => {
                BYTE_ORDER_MARK.to_owned() + &self.format_cells([time].into_iter().chain(names).chain(fields))
            }
            Format::JsonLines => String::new(),
        }
    }

    fn format_entry(&self, entry: &Value) -> String {
        if self.format == Format::JsonLines {
            return format!("{entry}\n");
        }
        let (view, app) = (self.console.view(), &self.console.app);
        let row = AuditFormatter { view: &view, text: &app.text, root: "" }.format_in_full(entry);
        let local = self.zone.to_local(row.at);
        let time = format!("{} {}", iso_date(local), time_of_day(local));
        // Local times are ambiguous in the hour that repeats when daylight saving time ends.
        let utc = format!("{}T{}Z", iso_date(row.at), time_of_day(row.at));
        let reason = row.refused.map(|reason| reason.words.to_plain_text()).unwrap_or_default();
        let field = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
        let changes = Vec::from_iter(row.changes.iter().map(|change| change.to_plain_text())).join(" · ");
        let users =
            Vec::from_iter(entry["users"].as_array().into_iter().flatten().filter_map(Value::as_str)).join(", ");
        let (raw, more) =
            (["actor", "action", "subject"].map(field), [utc, field("address"), changes, users, field("entry_id")]);
        self.format_cells(
            [time, row.who, row.what.to_plain_text(), reason, row.place].into_iter().chain(raw).chain(more),
        )
    }

    /// The closing note that lines are missing from the export, if any are.
    fn format_footer(&self) -> String {
        let unreachable = self.gaps.iter().filter(|gap| gap.kind == GapKind::Unreachable);
        let names: Vec<_> = unreachable.map(|gap| &gap.name).collect();
        let row = |gap| self.format_cells([describe_gap(&self.console.app.text, &self.zone, gap)]);
        match self.format {
            _ if self.gaps.is_empty() => String::new(),
            Format::Csv => self.gaps.iter().map(row).collect(),
            Format::JsonLines => format!("{}\n", json!({ "silent": names, "gaps": self.gaps })),
        }
    }

    fn format_cells(&self, texts: impl IntoIterator<Item = String>) -> String {
        csv_row(&self.console.app.text.language, texts)
    }
}

/// One row, with the delimiter that spreadsheets in this language expect.
pub(crate) fn csv_row(language: &str, texts: impl IntoIterator<Item = String>) -> String {
    let cells: Vec<String> = texts.into_iter().map(|text| escape_csv_cell(&text)).collect();
    let has_comma = COMMA_LANGUAGES.iter().any(|known| language.split('-').next() == Some(known));
    cells.join(if has_comma { "," } else { ";" }) + "\r\n"
}

/// Encodes a text as one CSV cell (RFC 4180). User input never becomes a formula, even if the spreadsheet expects
/// another separator: it then ignores the quotes, and starts a new cell inside the text.
fn escape_csv_cell(text: &str) -> String {
    let (mut escaped, mut may_start_cell) = (String::new(), true);
    for char in text.chars() {
        if may_start_cell && FORMULA_PREFIXES.contains(&char) {
            escaped.push('\'');
        }
        escaped.push(char);
        may_start_cell = SEPARATORS.contains(&char) || may_start_cell && matches!(char, ' ' | '"');
    }
    format!("\"{}\"", escaped.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    #[test]
    fn formula_signs_are_escaped_wherever_a_cell_may_start() {
        for (text, expected) in [
            ("=1+1", r#""'=1+1""#),
            ("x;=1+1;", r#""x;'=1+1;""#),
            ("x, @a", r#""x, '@a""#),
            ("x;\"-1", r#""x;""'-1""#),
            ("x\n+1", "\"x\n'+1\""),
            ("a-b=c@d;e", r#""a-b=c@d;e""#),
        ] {
            assert_eq!(super::escape_csv_cell(text), expected);
        }
    }
}

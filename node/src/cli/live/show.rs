//! Formats command output as tables, field lists or JSON.

use clap::builder::styling::Style;
use serde_json::Value;

use crate::cli::{Failure, print};

/// A column: its heading, and the field that it shows.
pub(super) struct TableColumn {
    pub heading: &'static str,
    pub field: &'static str,
}

/// A column whose heading is the field's name.
pub(super) const fn field(field: &'static str) -> TableColumn {
    TableColumn { heading: field, field }
}

/// A column with a heading of its own.
pub(super) const fn column(heading: &'static str, field: &'static str) -> TableColumn {
    TableColumn { heading, field }
}

/// Prints a line.
pub(super) fn line(text: &str) -> Result<(), Failure> {
    print(&format!("{text}\n"))
}

/// Prints JSON.
pub(super) fn json(value: &Value) -> Result<(), Failure> {
    line(&serde_json::to_string_pretty(value).unwrap_or_default())
}

/// Formats a JSON value as short, human-readable text.
pub(super) fn cell_text(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::Bool(true) => "yes".into(),
        Value::Bool(false) => "no".into(),
        Value::String(text) => printable(text),
        Value::Array(items) => items.iter().map(cell_text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// Replaces control characters, so that text from a node cannot control the terminal.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|char| if char.is_control() { '\u{fffd}' } else { char }).collect()
}

/// Prints one row for each value.
pub(super) fn table(columns: &[TableColumn], rows: &[Value]) -> Result<(), Failure> {
    styled_table(columns, rows, |_, _| Style::new())
}

/// Prints a table in which `style` chooses the terminal style of each cell, from its row's index and its field.
pub(super) fn styled_table(
    columns: &[TableColumn],
    rows: &[Value],
    style: impl Fn(usize, &str) -> Style,
) -> Result<(), Failure> {
    let mut cells = vec![columns.iter().map(|column| column.heading.to_uppercase()).collect::<Vec<_>>()];
    cells.extend(rows.iter().map(|row| columns.iter().map(|column| cell_text(&row[column.field])).collect()));
    let widths: Vec<usize> = (0..columns.len())
        .map(|at| cells.iter().map(|row| row[at].chars().count()).max().unwrap_or_default())
        .collect();
    let text: String = cells
        .iter()
        .enumerate()
        .map(|(number, row)| {
            let cell = |((cell, width), column): ((&String, &usize), &TableColumn)| {
                let style = number.checked_sub(1).map(|index| style(index, column.field)).unwrap_or_default();
                format!("{style}{cell:<width$}{style:#}  ")
            };
            let line: String = row.iter().zip(&widths).zip(columns).map(cell).collect();
            format!("{}\n", line.trim_end())
        })
        .collect();
    print(&text)
}

/// Prints each field of an object on a line.
pub(super) fn fields(value: &Value) -> Result<(), Failure> {
    let Value::Object(mut fields) = value.clone() else { return json(value) };
    // An app or a scope can have dozens of mappings, so each gets its own line.
    if let Some(Value::Object(mappings)) = fields.remove("claim_mappings") {
        fields.extend(mappings.into_iter().map(|(name, mapping)| (format!("claim_mappings.{name}"), mapping)));
    }

    let width = fields.keys().map(String::len).max().unwrap_or_default();
    let text: String = fields.iter().map(|(name, value)| format!("{name:<width$}  {}\n", cell_text(value))).collect();
    print(&text)
}

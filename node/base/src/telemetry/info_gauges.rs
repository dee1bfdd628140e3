//! Info metrics, which list what currently exists, such as peers with their names. They are rendered from scratch for
//! each scrape, so no stale series remain.

use std::fmt::Write;

/// Gauges with the value 1, in Prometheus text.
#[derive(Default)]
pub struct InfoGauges(String);

impl InfoGauges {
    /// Adds one gauge line for each item, with the labels that describe the item.
    pub fn add<'a, const N: usize>(&mut self, name: &str, items: impl IntoIterator<Item = [(&'a str, &'a str); N]>) {
        let mut is_first = true;
        for labels in items {
            if std::mem::take(&mut is_first) {
                writeln!(self.0, "# TYPE {name} gauge").expect("text takes text");
            }
            let labels = labels.map(|(label, value)| format!("{label}=\"{}\"", escape_label(value)));
            writeln!(self.0, "{name}{{{}}} 1", labels.join(",")).expect("text takes text");
        }
    }

    pub fn into_text(self) -> String {
        self.0
    }
}

/// Escapes a label value for the Prometheus text format.
fn escape_label(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

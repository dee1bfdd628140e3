//! Entries that changed since a time, and who wrote them: for operators who review the data after a node was compromised.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use symbolon_api::audit::{AuditLine, AuditLog, AuditQuery};
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::reach::RemoteNode;
use super::show::{self, column, field};
use super::{query_string, span};
use crate::cli::Failure;

/// Lines that one request brings.
const PAGE: usize = 1000;
/// The maximum number of audit trail pages to fetch. Only a trail of several years, or one that somebody flooded, has
/// more.
const MAX_PAGES: usize = 500;
const DEFAULT_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(clap::Args)]
pub(in crate::cli) struct Since {
    /// List entries that changed since this time: a duration such as 24h, or a date such as 2026-11-06 (UTC).
    /// Defaults to 30d.
    #[arg(long = "since", value_name = "TIME", value_parser = span::parse_since)]
    age: Option<Duration>,
}

/// Entries that changed, according to one node's audit trail.
pub(super) struct Changed {
    since_s: u64,
    entries: BTreeMap<String, ChangedSubject>,
    is_whole: bool,
}

#[derive(Default)]
struct ChangedSubject {
    last_ms: u64,
    by: BTreeSet<String>,
    /// A node that the operator does not trust wrote the entry.
    is_suspect: bool,
}

impl Since {
    pub(super) fn is_given(&self) -> bool {
        self.age.is_some()
    }

    /// Reads the trail of a node. Entries that one of the `suspects` wrote, by their ids, come first in the list.
    pub(super) async fn read(&self, node: &RemoteNode, suspects: &[&str]) -> Result<Changed, Failure> {
        let since = span::ago_s(self.age.unwrap_or(DEFAULT_AGE));
        let mut changed = Changed { since_s: since, entries: BTreeMap::new(), is_whole: false };
        let mut query = AuditQuery { since: i64::try_from(since).ok(), limit: Some(PAGE), ..AuditQuery::default() };
        for _ in 0..MAX_PAGES {
            let log: AuditLog = node.get(&format!("/api/admin/audit?{}", query_string(&query))).await?;
            let lines = log.lines;
            lines.iter().for_each(|line| changed.take(line, suspects));
            match lines.last().filter(|_| lines.len() == PAGE) {
                Some(last) => query.before = Some(last.id),
                None => {
                    changed.is_whole = true;
                    break;
                }
            }
        }
        Ok(changed)
    }
}

impl Changed {
    fn take(&mut self, line: &AuditLine, suspects: &[&str]) {
        if line.refused.is_some() {
            return;
        }
        let at_ms = line.written_ms.unwrap_or(line.at_ms);
        let author = line.node.as_deref();
        for name in &line.entries {
            let entry = self.entries.entry(name.to_owned()).or_default();
            entry.last_ms = entry.last_ms.max(at_ms);
            // A compromised peer chooses the actors of its own entries, so only the node is shown.
            let peer = author.and(line.origin_name.as_ref()).map(|name| format!("node {name}"));
            entry.by.extend(peer.or_else(|| line.actor.clone()));
            entry.is_suspect |= author.is_some_and(|author| suspects.contains(&author));
        }
    }

    /// Prints the entries.
    pub(super) fn show(&self, node: &RemoteNode) -> Result<(), Failure> {
        let row = |(name, entry): (&String, &ChangedSubject)| {
            let at = date_time(Wall(entry.last_ms));
            json!({ "entry": name, "changed": at, "changed_ms": entry.last_ms, "by": entry.by, "suspect": entry.is_suspect })
        };
        let mut entries: Vec<_> = self.entries.iter().collect();
        entries.sort_by_key(|(_, entry)| !entry.is_suspect);
        let rows: Vec<Value> = entries.into_iter().map(row).collect();
        if node.json {
            return show::json(&json!({ "changed_entries": rows, "complete": self.is_whole }));
        }
        if !self.is_whole {
            show::line("This list is incomplete, because the audit log is too long. Use a shorter --since period.")?;
        }
        let since = date_time(Wall(self.since_s.saturating_mul(1000)));
        show::line(&format!("{} entries changed since {since}:", rows.len()))?;
        show::table(&[field("entry"), column("last changed", "changed"), column("by", "by"), field("suspect")], &rows)
    }
}

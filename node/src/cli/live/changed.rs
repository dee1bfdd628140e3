//! Lists the objects that changed since a given time and who changed them, for review after a node was compromised.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use symbolon_api::audit::{AuditLine, AuditLog, AuditQuery};
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::connection::RemoteNode;
use super::show::{self, column, field};
use super::{query_string, time_args};
use crate::cli::Failure;

/// The number of audit entries per request.
const PAGE_SIZE: usize = 1000;
/// The maximum number of audit log pages to fetch. Only a log that spans several years or was flooded has more.
const MAX_PAGES: usize = 500;
const DEFAULT_LOOKBACK: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(clap::Args)]
pub(in crate::cli) struct SinceArgs {
    /// List entries that changed since this time: a duration such as 24h, or a date such as 2026-11-06 (UTC).
    /// Defaults to 30d.
    #[arg(long = "since", value_name = "TIME", value_parser = time_args::parse_since)]
    age: Option<Duration>,
}

/// The objects that changed, according to one node's audit log.
pub(super) struct ChangeReport {
    since_s: u64,
    entries: BTreeMap<String, ChangedSubject>,
    is_complete: bool,
}

#[derive(Default)]
struct ChangedSubject {
    last_ms: u64,
    actors: BTreeSet<String>,
    /// A node that the operator does not trust wrote the entry.
    is_suspect: bool,
}

impl SinceArgs {
    pub(super) fn is_given(&self) -> bool {
        self.age.is_some()
    }

    /// Reads a node's audit log. Objects written by one of the `suspects`, which are node IDs, are listed first.
    pub(super) async fn fetch_change_report(
        &self,
        node: &RemoteNode,
        suspects: &[&str],
    ) -> Result<ChangeReport, Failure> {
        let since = time_args::unix_time_ago_s(self.age.unwrap_or(DEFAULT_LOOKBACK));
        let mut changed = ChangeReport { since_s: since, entries: BTreeMap::new(), is_complete: false };
        let mut query =
            AuditQuery { since: i64::try_from(since).ok(), limit: Some(PAGE_SIZE), ..AuditQuery::default() };
        for _ in 0..MAX_PAGES {
            let log: AuditLog = node.get(&format!("/api/admin/audit?{}", query_string(&query))).await?;
            let lines = log.lines;
            lines.iter().for_each(|line| changed.add_entry(line, suspects));
            match lines.last().filter(|_| lines.len() == PAGE_SIZE) {
                Some(last) => query.before = Some(last.id),
                None => {
                    changed.is_complete = true;
                    break;
                }
            }
        }
        Ok(changed)
    }
}

impl ChangeReport {
    fn add_entry(&mut self, line: &AuditLine, suspects: &[&str]) {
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
            entry.actors.extend(peer.or_else(|| line.actor.clone()));
            entry.is_suspect |= author.is_some_and(|author| suspects.contains(&author));
        }
    }

    /// Prints the entries.
    pub(super) fn print_entries(&self, node: &RemoteNode) -> Result<(), Failure> {
        let row = |(name, entry): (&String, &ChangedSubject)| {
            let at = date_time(Wall(entry.last_ms));
            json!({ "entry": name, "changed": at, "changed_ms": entry.last_ms, "by": entry.actors, "suspect": entry.is_suspect })
        };
        let mut entries: Vec<_> = self.entries.iter().collect();
        entries.sort_by_key(|(_, entry)| !entry.is_suspect);
        let rows: Vec<Value> = entries.into_iter().map(row).collect();
        if node.json {
            return show::json(&json!({ "changed_entries": rows, "complete": self.is_complete }));
        }
        if !self.is_complete {
            show::line("This list is incomplete, because the audit log is too long. Use a shorter --since period.")?;
        }
        let since = date_time(Wall(self.since_s.saturating_mul(1000)));
        show::line(&format!("{} entries changed since {since}:", rows.len()))?;
        show::table(&[field("entry"), column("last changed", "changed"), column("by", "by"), field("suspect")], &rows)
    }
}

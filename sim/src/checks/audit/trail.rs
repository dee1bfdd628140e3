//! The `trail` check: every change that a caller makes has an audit log entry, which is durable before the change is
//! reported.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use symbolon_core::replica::{Fact, Row, Table};
use symbolon_core::wire::audit::AuditEntry;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "trail",
    statement: "Every change by a caller has an audit entry, which is durable before the change is acknowledged.",
    evidence: Evidence::Mutant("audit-omits-users"),
    observer: Some(|_| Box::new(AuditCheck::default())),
    only_in: None,
};

/// The collections that define users, apps and their access.
const ADMIN_COLLECTIONS: &[&str] = &[
    "aliases",
    "api_tokens",
    "app_denials",
    "app_rules",
    "clients",
    "exchange_rules",
    "groups",
    "memberships",
    "offboarding_schedules",
    "ownerships",
    "policies",
    "role_groups",
    "scopes",
    "settings",
    "trusted_issuers",
    "users",
];

/// Tracks the durable audit entries whose changes have not been reported yet, each with its node.
#[derive(Default)]
struct AuditCheck {
    lines: Vec<(usize, Vec<u8>)>,
    /// When each node last stored an entry of its own.
    stored_ms: BTreeMap<usize, u64>,
}

impl Check for AuditCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::DURABLE | KindSet::NOTED
    }

    /// These calls always change something, so they need an entry even if the node logs no change.
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        if matches!(last.call, Call::AddUser { .. } | Call::EndSessions(_) | Call::EndEverything) {
            let is_stored = self.stored_ms.get(&moment.node).is_some_and(|at_ms| *at_ms >= last.asked_ms);
            ensure!(is_stored, "{} confirmed a change without storing an audit log entry", moment.name());
        }
        Ok(())
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Durable(rows) => {
                let lines = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_ref());
                // Lines about changes that came from peers begin with the name of a node.
                let own = lines.filter(|line| !line.starts_with(b"{\"actor\":\"node "));
                for line in own {
                    self.lines.push((moment.node, line.clone()));
                    self.stored_ms.insert(moment.node, moment.at_ms);
                }
                if let Some(action) = action_without_user(rows) {
                    bail!("{} wrote an audit log entry that omits an affected user: {action}", moment.name());
                }
            }
            Observation::Noted(Fact::Changed { actor, request, subject, .. }) => {
                let (actor, action, subject) = (actor.to_string(), (*request).into(), subject.clone());
                let line = AuditEntry { actor, action, subject, ..AuditEntry::default() }.to_bytes();
                // The stored line may end with more fields, which list the changed objects. So the closing brace is cut
                // off, and the rest is compared as a prefix.
                let line = &line[..line.len() - 1];
                let mut lines = self.lines.iter();
                let index = lines.position(|(node, known)| *node == moment.node && known.starts_with(line));
                let Some((_, line)) = index.map(|index| self.lines.swap_remove(index)) else {
                    bail!("{} made a change without an audit log entry: {request}", moment.name());
                };
                if is_wrongly_local(&line) {
                    bail!("{} does not replicate the audit log entry of a change: {request}", moment.name());
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Parsing every entry would take a noticeable share of a run.
fn parse_if(line: &[u8], is_relevant: fn(&str) -> bool) -> Option<AuditEntry> {
    serde_json::from_str(str::from_utf8(line).ok().filter(|text| is_relevant(text))?).ok()
}

/// Whether an entry stays on its node, although the manual lists its change as replicated.
fn is_wrongly_local(line: &[u8]) -> bool {
    let Some(entry) = parse_if(line, |text| !text.contains("\"entry_id\":")) else { return false };
    let is_open_registration = matches!(&*entry.action, "register" | "manage_registration");
    let is_administrative =
        |object: &String| object.split_once('/').is_some_and(|(it, _)| ADMIN_COLLECTIONS.contains(&it));
    entry.entry_id.is_none() && !is_open_registration && entry.entries.iter().any(is_administrative)
}

/// The action of an entry whose request changed a user whom the entry does not list.
fn action_without_user(rows: &[Row]) -> Option<String> {
    let lines = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_deref());
    let entries = lines.filter(|line| !line.starts_with(b"{\"actor\":\"node "));
    let mut entries = entries.filter_map(|line| parse_if(line, |text| text.contains("\"users/")));
    let omits_user = |entry: &AuditEntry| {
        // The first of several parts lists cells whose changes can be in later ones.
        let cells = entry.entries.iter().filter(|_| entry.parts.is_none());
        let objects = cells.chain(entry.changes.iter().map(|change| &change.object));
        objects.filter_map(|it| it.strip_prefix("users/")).any(|user| !entry.users.iter().any(|it| it == user))
    };
    entries.find(omits_user).map(|entry| entry.action.into_owned())
}

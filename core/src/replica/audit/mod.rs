//! Builds the audit entries for this node's own changes. Their content is derived from the replicated values (cells)
//! that a request writes, so no feature can forget to log a change.

mod fields;
pub(super) mod implicit;
mod routine;
mod split;
mod values;

use std::collections::BTreeSet;

use self::split::EntrySplitter;
use super::Replica;
use super::replication::parts::ChangeScope;
use super::requests::decide::UndecidedRequest;
use crate::delivery::webhook::queue_early_entry;
use crate::request::{Actor, Change};
use crate::state::{Activity, AppSessions, CellId, EntryKind, SessionClients, View, WriteKind};
use crate::time::Wall;
use crate::wire::audit::{AuditEntry, MAX_ENTRIES};
use implicit::{UserSync, cell_name};

/// An audit entry whose changes are about to be made.
pub(super) struct AuditDraft {
    pub(super) action: &'static str,
    pub(super) entry: AuditEntry,
    cells: Vec<CellId>,
    /// The state without the changes. `None` if the entry stays on this node.
    state_before: Option<Box<View>>,
    /// The earliest timestamp that the cells can get.
    earliest_timestamp: Wall,
}

impl Replica {
    /// Begins the entry for a request.
    pub(super) fn draft_audit(&self, pending: &UndecidedRequest, changes: &[Change]) -> AuditDraft {
        let (before, question) = (self.journal.head(), &pending.question);
        let (mut action, mut cells) = (question.name(), changes.iter().filter_map(Change::cell).peekable());
        let mut entry = AuditEntry {
            actor: pending.actor.to_string(),
            subject: question.subject(),
            subject_parts: question.subject_parts(),
            new: cells.peek().is_some_and(|first| before.value(first.collection, &first.id).is_none()),
            entries: cells.take(MAX_ENTRIES).map(cell_name).collect(),
            details: question.details(before),
            address: pending.actor.address().map(str::to_owned).or_else(|| question.client_address()),
            request_id: question.request_id(),
            ..AuditEntry::default()
        };
        if let Some(sync) = UserSync::from_changes(action, changes, before) {
            (action, entry.new, entry.details) = (sync.action, sync.is_new, sync.details);
            if let Some(user) = sync.user {
                (entry.subject, entry.subject_parts) = (user, None);
            }
        }
        entry.action = action.into();
        entry.identify_users(before, pending.actor.user());
        if entry.users.is_empty()
            && let Some(user) = changes.iter().find_map(session_user)
        {
            entry.add_user(before, &user);
        }
        let draft = self.build_audit_draft(action, entry, changes);
        if question.is_routine() { AuditDraft { state_before: None, ..draft } } else { draft }
    }

    /// Begins the entry for something that the operator causes without a request.
    pub(super) fn draft_operator_audit(&self, action: &'static str, changes: &[Change]) -> AuditDraft {
        let entry = AuditEntry { actor: Actor::Operator.to_string(), action: action.into(), ..AuditEntry::default() };
        self.build_audit_draft(action, entry, changes)
    }

    fn build_audit_draft(&self, action: &'static str, entry: AuditEntry, changes: &[Change]) -> AuditDraft {
        let (state, mut seen) = (self.journal.head(), BTreeSet::new());
        let cells =
            Vec::from_iter(changes.iter().filter_map(Change::cell).filter(|cell| seen.insert(*cell)).cloned());
        let is_replicated = !changes.is_empty() && !routine::is_routine(state, &entry, &cells);
        let (before, earliest) = (is_replicated.then(|| Box::new(state.clone())), self.clock.last_timestamp().wall());
        AuditDraft { action, entry, cells, state_before: before, earliest_timestamp: earliest.max(self.clock.wall()) }
    }

    /// Completes an entry after its changes, and adds it to the same write.
    pub(super) fn commit_audit(&mut self, draft: AuditDraft, wrote_cells: bool) {
        let (AuditDraft { mut entry, cells, state_before: before, earliest_timestamp: earliest, .. }, after) =
            (draft, self.journal.head());
        let Some(before) = before else {
            cells
                .iter()
                .filter_map(|cell| fields::owning_user(after, cell))
                .for_each(|user| entry.add_user(after, user));
            return self.journal.append_audit(&entry, self.clock.wall());
        };
        let own = after.identity.node;
        entry.origin = Some(own.to_string());
        entry.origin_name = Some(after.identity.name.to_string());
        let (mut splitter, mut previous) = (EntrySplitter::new(entry, [&*before, after]), None);
        for cell in &cells {
            // A deleted value has an owner only in the earlier state, and a new one only in the later state.
            let users =
                Vec::from_iter([&*before, after].into_iter().filter_map(|view| fields::owning_user(view, cell)));
            for change in
                values::diff_fields(fields::describe_cell(&before, cell), fields::describe_cell(after, cell))
            {
                // The current name is derived from all aliases, so each of their cells reports the same rename.
                if !fields::NAME_FIELDS.contains(&&*change.field)
                    || previous.replace(change.clone()).as_ref() != Some(&change)
                {
                    splitter.add_change(&users, Some(change));
                }
            }
            splitter.add_change(&users, None);
        }
        // Peers match their own lines about the cells by time. A very large change spans several milliseconds.
        let now = self.clock.wall();
        let (first, last) = if wrote_cells { (earliest, self.clock.last_timestamp().wall()) } else { (now, now) };
        let parts = splitter.finish();
        // Recovery commands also run on a node that must not write cells.
        let may_write_cells = wrote_cells
            || (self.journal.durable().may(Activity::Write(WriteKind::Restriction))
                && self.clock.allows_writes(&self.gossip));
        for (remaining, mut part) in (0..parts.len() as u64).rev().zip(parts) {
            let at = Wall(last.0.saturating_sub(remaining).max(first.0));
            let key = self.journal.new_audit_key(at);
            part.entry_id = Some(format!("{:032x}", u128::from_be_bytes(key.1)));
            self.journal.append_audit(&part, at);
            if may_write_cells {
                for change in queue_early_entry(self.journal.head(), key) {
                    self.apply_change(change, &mut ChangeScope::default());
                }
            }
        }
    }
}

/// The user of the session whose list of apps a change updates.
fn session_user(change: &Change) -> Option<String> {
    match change {
        Change::InsertEntry { entry, value, .. } if entry.kind == EntryKind::SESSION_CLIENTS => {
            Some(SessionClients::read(value)?.user)
        }
        Change::InsertEntry { entry, value, .. } if entry.kind == EntryKind::APP_SESSIONS => {
            Some(AppSessions::read(value)?.user)
        }
        _ => None,
    }
}

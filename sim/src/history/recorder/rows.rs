//! Describes the rows of a disk write in the names of the plan. No stored value appears in a description.

use std::collections::BTreeSet;

use symbolon_core::crdt::Op;
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::{CellId, EntryId, EntryKind, Value, View};
use symbolon_core::wire::row;

use super::Recorder;
use super::details::join_bounded;
use super::items::{describe_entry_kind, describe_op};
use crate::history::frames::ItemId;
use crate::history::{Index, ReplicatedItem, names};

/// A function that describes rows of a node, and returns their subjects.
pub(super) type DescribeRowsFn = fn(&Recorder, usize, &[Row]) -> (String, Vec<Index>);

/// Describes what a write adds to the durable state of a node: replicated changes first, then local data.
pub(super) fn describe_write(recorder: &Recorder, node: usize, rows: &[Row]) -> (String, Vec<Index>) {
    let view = recorder.nodes[node].view.as_deref();
    let mut summary = WriteSummary { recorder, node, view, parts: Vec::new(), subjects: BTreeSet::new() };
    for table in [Table::Cells, Table::Expiring, Table::Records, Table::Secrets, Table::Pinned, Table::Meta] {
        rows.iter().filter(|row| row.table == table).for_each(|row| summary.add_row(row));
    }
    // Nearly every write has rows in these tables, so they are named only if it has nothing else.
    if summary.parts.is_empty() {
        for row in rows {
            summary.add_part(match row.table {
                Table::Marks => "version vector".into(),
                Table::Meta => "metadata".into(),
                Table::Audit => "audit log".into(),
                table => format!("table {}", table.name()),
            });
        }
    }
    (join_bounded(summary.parts.into_iter(), "; "), summary.subjects.into_iter().collect())
}

/// Describes rows that were on the disk already: cells, and entries of the version vector.
pub(super) fn describe_stored(recorder: &Recorder, _: usize, rows: &[Row]) -> (String, Vec<Index>) {
    let mut about = Vec::new();
    let parts = rows.iter().map(|row| match row::read_cell_key(&row.key) {
        Ok(key) if row.table == Table::Cells => {
            about.extend(recorder.known_subject(&key));
            format!("a stored row of {}", recorder.object_name(&key))
        }
        _ => "a stored row of the version vector".to_owned(),
    });
    (join_bounded(parts, "; "), about)
}

struct WriteSummary<'a> {
    recorder: &'a Recorder,
    node: usize,
    /// The durable state of the node before the write.
    view: Option<&'a View>,
    parts: Vec<String>,
    subjects: BTreeSet<Index>,
}

impl<'a> WriteSummary<'a> {
    fn add_part(&mut self, part: String) {
        if !self.parts.contains(&part) {
            self.parts.push(part);
        }
    }

    /// The item of the history with this id. Its subjects become subjects of the write.
    fn include_item(&mut self, id: ItemId) -> Option<&'a ReplicatedItem> {
        let item = &self.recorder.writer.history.items[*self.recorder.items_by_id.get(&id)?];
        self.subjects.extend(&item.about);
        Some(item)
    }

    /// Adds a change to the object `name`, by the title of its step. Where writes are attributed to steps by their
    /// time, a title that does not mention the object may belong to a concurrent step, so `derived` is used instead.
    fn add_change(&mut self, item: &ReplicatedItem, name: &str, derived: String) {
        let is_mentioned = item.what.split([' ', ':']).any(|word| name.rsplit(' ').next() == Some(word));
        let is_reliable = item.step.is_some() && (self.recorder.attribution_ms == 0 || is_mentioned);
        let what = if is_reliable { &item.what } else { &derived };
        self.add_part(match item.author == self.node {
            true => format!("“{what}”"),
            false => format!("“{what}” from {}", self.recorder.writer.history.node(item.author)),
        });
    }

    fn add_row(&mut self, row: &Row) {
        match (row.table, row.value.as_deref()) {
            (Table::Cells, value) => row::read_cell_key(&row.key).iter().for_each(|key| self.add_cell(key, value)),
            (Table::Expiring, Some(value)) => self.add_entry(&row.key, value),
            (Table::Expiring, None) => self.add_part("removal of expired entries".into()),
            (Table::Records, Some(value)) => self.add_node_record(&row.key, value),
            (Table::Records, None) => self.add_part("removal of a node record".into()),
            (Table::Secrets, Some(_)) => self.add_part("a private key".into()),
            (Table::Secrets, None) => self.add_part("removal of a private key".into()),
            (Table::Pinned, _) if row::is_statement_key(&row.key) => self.add_part("a membership statement".into()),
            (Table::Pinned, Some(value)) => {
                let name = row::read_pinned(value).map_or("?", |peer| self.recorder.node_name(peer.node));
                self.add_part(format!("pinned peer {name}"));
            }
            (Table::Pinned, None) => self.add_part("removal of a pinned peer".into()),
            // The first write of an incarnation makes its number durable.
            (Table::Meta, _) if !self.recorder.nodes[self.node].has_written => {
                self.add_part(format!("the start of incarnation {}", self.recorder.nodes[self.node].incarnations));
            }
            _ => {}
        }
    }

    fn add_node_record(&mut self, key: &[u8], value: &[u8]) {
        let Ok(record) = row::read_record(value) else { return };
        let owner = self.recorder.node_name(record.node);
        if key != row::record_key(record.node) {
            return self.add_part(format!("a former record of {owner}"));
        }
        let part = match self.include_item(ItemId::Record(record.node, record.version)) {
            Some(item) if item.author == self.node => format!("“{}”", item.what),
            _ => format!("the record of {owner}"),
        };
        self.add_part(part);
    }

    fn add_cell(&mut self, key: &CellId, value: Option<&[u8]>) {
        let (view, name) = (self.view, self.recorder.object_name(key));
        self.subjects.extend(self.recorder.known_subject(key));
        let is_new = |op: &&Op<Value>| view.is_none_or(|view| !view.cells.vector().knows(op.dot));
        // An encrypted cell cannot be read, and is described by its key.
        let cell = value.and_then(|value| row::read_cell_row(value).ok());
        let mut is_described = false;
        for op in cell.iter().flat_map(|cell| cell.ops()).filter(is_new) {
            if let Some(item) = self.include_item(ItemId::Op(op.dot)) {
                self.add_change(item, name, describe_op(name, key, op.value.as_ref()));
                is_described = true;
            }
        }
        if !is_described {
            self.add_part(format!(
                "{} of {name}",
                if value.is_some() { "an update" } else { "removal of a tombstone" }
            ));
        }
    }

    fn add_entry(&mut self, key: &[u8], value: &[u8]) {
        let Ok((kind, id, ..)) = row::read_entry(key, value) else { return };
        let item = self.include_item(ItemId::Entry(EntryId::new(kind, id)));
        let name = self.recorder.entry_name(kind, item);
        match (kind, item) {
            (EntryKind::TOKEN | EntryKind::SESSION, Some(item)) => {
                self.add_change(item, name, format!("revoke {name}"))
            }
            _ => self.add_part(name.to_owned()),
        }
    }
}

impl Recorder {
    /// The subject of a cell, if the history has one for it.
    pub(super) fn known_subject(&self, key: &CellId) -> Option<Index> {
        self.cell_subjects
            .get(key)
            .copied()
            .or_else(|| self.names.lookup_id(&format!("users/{}", names::cell_owner(key)?)))
    }

    /// The name of the user, client or other object that a cell belongs to.
    pub(super) fn object_name(&self, key: &CellId) -> &str {
        self.known_subject(key).map_or("replicated data", |subject| self.names.name(subject))
    }

    /// The name of what an expiring entry is about. `item` is the entry in the history.
    pub(super) fn entry_name(&self, kind: EntryKind, item: Option<&ReplicatedItem>) -> &str {
        item.and_then(|item| item.about.first())
            .map_or(describe_entry_kind(kind), |subject| self.names.name(*subject))
    }
}

//! Describes the rows of a disk write in the names of the plan. No stored value appears in a description.

use std::collections::BTreeSet;

use symbolon_core::crdt::{Dot, NodeId};
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::{CellId, EntryId, View};
use symbolon_core::wire::row;

use super::Recorder;
use super::details::join_bounded;
use crate::history::carried::{Spreading, entries};
use crate::history::{Place, names};

/// A function that describes rows of a node, and returns their subjects.
pub(super) type Describe = fn(&Recorder, usize, &[Row]) -> (String, Vec<Place>);

/// Describes what a write adds to the durable state of a node: replicated changes first, then local data.
pub(super) fn describe(recorder: &Recorder, node: usize, rows: &[Row]) -> (String, Vec<Place>) {
    let view = recorder.nodes[node].view.as_deref();
    let mut summary = Summary { recorder, node, view, parts: Vec::new(), about: BTreeSet::new() };
    for table in [Table::Cells, Table::Expiring, Table::Records, Table::Secrets, Table::Pinned, Table::Meta] {
        rows.iter().filter(|row| row.table == table).for_each(|row| summary.row(row));
    }
    // Nearly every write has rows in these tables, so they are named only if it has nothing else.
    if summary.parts.is_empty() {
        for row in rows {
            summary.add(match row.table {
                Table::Marks => "version vector".into(),
                Table::Meta => "metadata".into(),
                Table::Audit => "audit log".into(),
                table => format!("table {}", table.name()),
            });
        }
    }
    (join_bounded(summary.parts.into_iter(), "; "), summary.about.into_iter().collect())
}

/// Describes rows that were on the disk already: cells, and entries of the version vector.
pub(super) fn describe_stored(recorder: &Recorder, _: usize, rows: &[Row]) -> (String, Vec<Place>) {
    let mut about = Vec::new();
    let parts = rows.iter().map(|row| match row::read_cell_key(&row.key) {
        Ok(key) if row.table == Table::Cells => {
            let subject = recorder.known_subject(&key);
            about.extend(subject);
            format!("a stored row of {}", subject.map_or("replicated data", |subject| recorder.names.name(subject)))
        }
        _ => "a stored row of the version vector".to_owned(),
    });
    (join_bounded(parts, "; "), about)
}

struct Summary<'a> {
    recorder: &'a Recorder,
    node: usize,
    /// The durable state of the node before the write.
    view: Option<&'a View>,
    parts: Vec<String>,
    about: BTreeSet<Place>,
}

impl Summary<'_> {
    fn add(&mut self, part: String) {
        if !self.parts.contains(&part) {
            self.parts.push(part);
        }
    }

    /// Adds an item of the history. Returns false if the history does not have it.
    fn item(&mut self, name: Spreading) -> bool {
        let history = &self.recorder.book.history;
        let Some(item) = self.recorder.known.get(&name).map(|item| &history.items[*item]) else { return false };
        self.about.extend(&item.about);
        self.add(match item.author == self.node {
            true => format!("“{}”", item.what),
            false if item.is_record => format!("the record of {}", history.node(item.author)),
            false => format!("“{}” from {}", item.what, history.node(item.author)),
        });
        true
    }

    fn row(&mut self, row: &Row) {
        match (row.table, row.value.as_deref()) {
            (Table::Cells, value) => row::read_cell_key(&row.key).iter().for_each(|key| self.cell(key, value)),
            (Table::Expiring, Some(value)) => self.entry(&row.key, value),
            (Table::Expiring, None) => self.add("removal of expired entries".into()),
            (Table::Records, Some(value)) => {
                let Ok(record) = row::read_record(value) else { return };
                if row.key != row::record_key(record.node) {
                    self.add(format!("a former record of {}", self.name(record.node)));
                } else if !self.item(Spreading::Record(record.node, record.version)) {
                    self.add(format!("the record of {}", self.name(record.node)));
                }
            }
            (Table::Records, None) => self.add("removal of a node record".into()),
            (Table::Secrets, Some(_)) => self.add("a private key".into()),
            (Table::Secrets, None) => self.add("removal of a private key".into()),
            (Table::Pinned, _) if row::is_statement_key(&row.key) => self.add("a membership statement".into()),
            (Table::Pinned, Some(value)) => {
                let name = row::read_pinned(value).map_or("?", |peer| self.recorder.named(peer.node));
                self.add(format!("pinned peer {name}"));
            }
            (Table::Pinned, None) => self.add("removal of a pinned peer".into()),
            // The first write of an incarnation makes its number durable.
            (Table::Meta, _) if !self.recorder.nodes[self.node].has_written => {
                self.add(format!("the start of incarnation {}", self.recorder.nodes[self.node].incarnations));
            }
            _ => {}
        }
    }

    fn name(&self, node: NodeId) -> &str {
        self.recorder.named(node)
    }

    fn cell(&mut self, key: &CellId, value: Option<&[u8]>) {
        let view = self.view;
        let is_new = |dot: &Dot| view.is_none_or(|view| !view.cells.vector().knows(*dot));
        let mut is_described = false;
        // An encrypted cell cannot be read, and is described by its key.
        if let Some(cell) = value.and_then(|value| row::read_cell_row(value).ok()) {
            for dot in cell.context().filter(is_new) {
                is_described |= self.item(Spreading::Op(dot));
            }
        }
        if !is_described {
            let subject = self.recorder.known_subject(key);
            self.about.extend(subject);
            let name = subject.map_or("replicated data", |subject| self.recorder.names.name(subject));
            self.add(format!("{} of {name}", if value.is_some() { "an update" } else { "removal of a tombstone" }));
        }
    }

    fn entry(&mut self, key: &[u8], value: &[u8]) {
        let Ok((kind, id, _, value)) = row::read_entry(key, value) else { return };
        let id = EntryId::new(kind, id);
        let stored = self.view.and_then(|view| view.entries.get(&id)).map_or(Vec::new(), |value| entries(id, value));
        let mut all = entries(id, &value);
        if all.iter().any(|one| !stored.contains(one)) {
            all.retain(|one| !stored.contains(one));
        }
        if all.into_iter().filter(|one| self.item(*one)).count() == 0 {
            self.add("an expiring entry".into());
        }
    }
}

impl Recorder {
    /// The subject of a cell, if the history has one for it.
    pub(super) fn known_subject(&self, key: &CellId) -> Option<Place> {
        self.cell_subjects.get(key).copied().or_else(|| self.names.known(&format!("users/{}", names::user(key)?)))
    }
}

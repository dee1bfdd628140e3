//! Records replicated items: when they are created, when each node receives them, and when they are lost with a disk.

use std::sync::Arc;

use symbolon_core::crdt::{Dot, Incarnation, MAX_SEQ, ReplicaId};
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::{
    AppRule, CellId, Client, ClientSecret, Collection, CollectionValue, EntryId, EntryKind, ExchangeRule, Group,
    KeyStage, NodeRecord, RevocationMark, Scope, Value, View, WrappingKeyMeta, status,
};
use symbolon_core::wire::row;

use super::Recorder;
use super::facts::{CELL_CHANNEL, ENTRY_CHANNEL};
use super::objects::is_chosen_client_id;
use crate::history::frames::ItemId;
use crate::history::{HistoryEvent, Index, ReplicatedItem, names};
use crate::model::batch;

pub(super) fn record_write(recorder: &mut Recorder, node: usize, rows: &[Row]) {
    let id = recorder.ids[node];
    let cells: Vec<_> = batch::cells(rows).collect();
    for (key, cell) in &cells {
        for op in cell.ops().iter().filter(|op| op.dot.replica.node == id) {
            recorder.catalog_cell(key, op.value.as_ref());
        }
    }
    for (key, cell) in cells {
        for op in cell.ops().iter().filter(|op| op.dot.replica.node == id) {
            let about = recorder.cell_subject(&key);
            if recorder.inspector.is_some() {
                recorder.cell_subjects.insert(key.clone(), about);
            }
            if !recorder.items_by_id.contains_key(&ItemId::Op(op.dot)) {
                recorder.attribute_write(node, about);
                let what = recorder.describe_change(|name| describe_op(name, &key, op.value.as_ref()), about);
                recorder.add_item(node, ItemId::Op(op.dot), what, vec![about]);
                if op.value.is_some() {
                    recorder.record_creation(node, &key, about);
                }
            }
        }
    }
    for row in rows.iter().filter(|row| row.table == Table::Expiring) {
        let entry = row.value.as_deref().and_then(|value| row::read_entry(&row.key, value).ok());
        let Some((kind, entry, _, value)) = entry else { continue };
        // A sign-in time is a list with only a timestamp. It accompanies the session's own list.
        if kind == EntryKind::LISTED && value.bytes().len() == size_of::<u32>() {
            continue;
        }
        let entry = EntryId::new(kind, entry);
        if !recorder.items_by_id.contains_key(&ItemId::Entry(entry)) {
            let about = recorder.entry_subject(entry);
            let name = recorder.names.name(about).to_owned();
            recorder.names.add_replacement(&format!("{entry:?}"), &name);
            let action = match kind {
                EntryKind::LISTED | EntryKind::APP_SESSIONS => "update",
                EntryKind::REVOCATION_NOTICE => "send",
                _ => "end",
            };
            let what = recorder.describe_change(|name| format!("{action} {name}"), about);
            recorder.add_item(node, ItemId::Entry(entry), what, vec![about]);
        }
    }
    for row in rows.iter().filter(|row| row.table == Table::Records) {
        let record = row.value.as_deref().and_then(|value| row::read_record(value).ok());
        if let Some(record) = record.filter(|record| record.node == id) {
            recorder.record_node_record(node, &record);
        }
    }
}

impl Recorder {
    /// Records a view that a node publishes, and the items that the node holds since then.
    pub(crate) fn record_view(&mut self, node: usize, view: &Arc<View>) {
        let before = self.nodes[node].view.replace(view.clone());
        let empty = symbolon_core::crdt::VersionVector::new();
        let held = before.as_ref().map_or(&empty, |before| before.cells.vector());
        let mut gained = Vec::new();
        let history = &self.writer.history;
        let exists = |item: &Index| (0..self.ids.len()).any(|at| history.items[*item].is_stored_on(at, Index::MAX));
        for (replica, seq) in view.cells.vector().changes_since(held) {
            // An entry that closes an incarnation stands for all earlier ones, too.
            let first = match seq {
                MAX_SEQ => ReplicaId { incarnation: Incarnation(0), ..replica }.dot(1),
                _ => replica.dot(held.get(replica) + 1),
            };
            let ops = self.items_by_id.range(ItemId::Op(first)..=ItemId::Op(replica.dot(seq)));
            let ops = ops.filter(|(one, _)| matches!(one, ItemId::Op(dot) if !held.knows(*dot)));
            // The vector of a closed incarnation also covers the changes that were lost with it.
            gained.extend(ops.map(|(_, item)| *item).filter(|item| seq < MAX_SEQ || exists(item)));
        }
        let is_new = |id: &EntryId, value| before.as_ref().is_none_or(|before| before.entries.get(id) != Some(value));
        let updated = view.entries.iter().filter(|(_, id, value)| is_new(id, value));
        gained.extend(updated.filter_map(|(_, id, _)| self.items_by_id.get(&ItemId::Entry(*id)).copied()));
        for record in view.nodes.values() {
            let version = before.as_ref().and_then(|before| Some(before.nodes.get(&record.node)?.version));
            if version != Some(record.version) {
                gained.extend(self.items_by_id.get(&ItemId::Record(record.node, record.version)).copied());
            }
        }
        self.nodes[node].unattributed.clear();
        for item in gained {
            if !self.writer.history.items[item].is_stored_on(node, self.writer.history.entries.len()) {
                self.record_item_event(node, item, true);
                self.nodes[node].new_items.push(item);
                self.nodes[node].unattributed.push(item);
            }
        }
        let digest = state_hash(view);
        if self.writer.set_state(node, Some(digest)) {
            self.inspect_replicated_state(node, view, digest);
        }
        self.inspect_state(node);
    }

    /// Records the items that a node held before a restart, and that are missing from its disk.
    pub(super) fn record_lost_items(&mut self, node: usize, view: &View) {
        let here = self.writer.history.entries.len();
        let holds = |one: &ItemId| match one {
            ItemId::Op(dot) => view.cells.vector().knows(*dot),
            ItemId::Entry(id) => view.entries.contains(id),
            ItemId::Record(node, version) => view.nodes.get(node).is_some_and(|record| record.version >= *version),
        };
        let gone = self
            .items_by_id
            .iter()
            .filter(|(one, item)| self.writer.history.items[**item].is_stored_on(node, here) && !holds(one));
        let gone: Vec<Index> = gone.map(|(_, item)| *item).collect();
        gone.into_iter().for_each(|item| self.record_item_event(node, item, false));
    }

    /// Records that a hostile member claims a change of this node which the node never made.
    pub(crate) fn record_forgery(&mut self, node: usize, dot: Dot, key: &CellId) {
        if !self.items_by_id.contains_key(&ItemId::Op(dot)) {
            let about = self.cell_subject(key);
            let what = format!("forge a change to {}", self.names.name(about));
            self.add_item(node, ItemId::Op(dot), what, vec![about]);
        }
    }

    fn add_item(&mut self, author: usize, name: ItemId, what: String, about: Vec<Index>) {
        let is_record = matches!(name, ItemId::Record(..));
        let channel = if matches!(name, ItemId::Entry(..)) { ENTRY_CHANNEL } else { CELL_CHANNEL };
        let (at_ms, step) = (self.writer.now_ms, self.step);
        let index = self.writer.history.items.len();
        let label = format!("“{what}” from {}", self.writer.history.node(author));
        self.names.add_item_replacement(name.to_string(), index, label);
        self.items_by_id.insert(name, index);
        self.writer.history.items.push(ReplicatedItem {
            author,
            at_ms,
            step,
            what,
            is_record,
            way: channel,
            about,
            spread: Vec::new(),
        });
    }

    /// Of the requests that overlap on a node, chooses the one that names the written object.
    fn attribute_write(&mut self, node: usize, object: Index) {
        let entries = &self.writer.history.entries;
        let names_object = |step: &Index| entries.get(*step).is_some_and(|entry| entry.about.contains(&object));
        if self.step.is_some_and(|step| !names_object(&step)) {
            self.step = self.steps_on(node, &self.open_requests).into_iter().find(names_object).or(self.step);
        }
    }

    /// Describes a change by the title of the current step. If there is no such step, `found` makes a description from
    /// the name of the subject.
    fn describe_change(&self, found: impl FnOnce(&str) -> String, about: Index) -> String {
        match self.step.and_then(|step| self.writer.history.entries.get(step)).map(|entry| &entry.kind) {
            Some(HistoryEvent::Step { title, .. }) => title.clone(),
            _ => found(self.names.name(about)),
        }
    }

    /// The subject of the current step that is of this kind.
    pub(super) fn step_subject(&self, kind: &str) -> Option<String> {
        let entry = self.writer.history.entries.get(self.step?)?;
        entry.about.iter().map(|index| self.names.name(*index)).find(|name| name.starts_with(kind)).map(str::to_owned)
    }

    pub(super) fn cell_subject(&mut self, key: &CellId) -> Index {
        if let Some(user) = names::cell_owner(key) {
            return self.names.bind(&format!("users/{user}"), &format!("user {user}"));
        }
        if let Some(mark) = RevocationMark::from_cell(key) {
            return self.mark_subject(mark);
        }
        const CLIENT_COLLECTIONS: [Collection; 5] = [
            Client::COLLECTION,
            ClientSecret::COLLECTION,
            AppRule::COLLECTION,
            ExchangeRule::COLLECTION,
            status::CLIENTS,
        ];
        match key.collection {
            _ if is_chosen_client_id(&key.id) && CLIENT_COLLECTIONS.contains(&key.collection) => {
                self.names.intern_subject(&format!("client {}", key.id))
            }
            Client::COLLECTION | ClientSecret::COLLECTION | status::CLIENTS => self.subject_for_id("client", &key.id),
            Scope::COLLECTION => self.names.bind(&format!("scopes/{}", key.id), &format!("scope {}", key.id)),
            Group::COLLECTION => self.names.bind(&format!("groups/{}", key.id), &format!("group {}", key.id)),
            WrappingKeyMeta::COLLECTION => self.names.intern_id("wrapping key", &key.id),
            status::KEYS => self.names.intern_id("key", &key.id),
            _ => self.names.lookup_id(&key.id).unwrap_or_else(|| self.collection_subject(key)),
        }
    }

    fn entry_subject(&mut self, id: EntryId) -> Index {
        let kind = match id.kind {
            EntryKind::TOKEN => "token",
            EntryKind::SESSION => "session",
            kind => return self.names.intern_subject(describe_entry_kind(kind)),
        };
        self.subject_for_id(kind, &format!("{id:?}"))
    }

    /// The subject of an id. A new id takes the name that the current step uses for it.
    fn subject_for_id(&mut self, kind: &str, id: &str) -> Index {
        match (self.names.lookup_id(id), self.step_subject(kind)) {
            (None, Some(name)) => self.names.bind(id, &name),
            _ => self.names.intern_id(kind, id),
        }
    }

    fn record_node_record(&mut self, node: usize, record: &NodeRecord) {
        let name = ItemId::Record(record.node, record.version);
        if self.items_by_id.contains_key(&name) {
            return;
        }
        let keys: Vec<(Index, KeyStage)> =
            record.token_keys.iter().map(|key| (self.signing_key_subject(node, &key.kid), key.stage)).collect();
        let labels: Vec<String> = keys
            .iter()
            .map(|(index, stage)| format!("{} {}", self.names.name(*index), names::stage_name(*stage)))
            .collect();
        let what = match labels.len() {
            0 => "publish a record without keys".to_owned(),
            _ => format!("publish a record with {}", labels.join(", ")),
        };
        self.add_item(node, name, what, keys.into_iter().map(|(index, _)| index).collect());
    }
}

/// Describes an expiring entry by its kind alone.
pub(super) fn describe_entry_kind(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::TOKEN => "a token",
        EntryKind::SESSION => "a session",
        EntryKind::REVOCATION_NOTICE => "a revocation notice",
        EntryKind::REDEMPTION => "a redeemed code",
        EntryKind::ROTATION => "a used refresh token",
        EntryKind::USER_CODE => "a device code",
        EntryKind::SESSION_CLIENTS => "the apps of a session",
        EntryKind::APP_SESSIONS => "a user's sessions in an app",
        EntryKind::DELIVERED_LOGOUT => "a delivered logout",
        EntryKind::RETIRED_KEY => "a retired signing key",
        EntryKind::PUSHED => "a pushed request",
        EntryKind::USED_FACTOR => "a used factor",
        EntryKind::SUBMISSION => "a submitted form",
        EntryKind::LISTED => "a list of sessions",
        EntryKind::STATEMENT => "a membership statement",
        EntryKind::INVITATION => "a node invitation",
        _ => "an entry of an unknown kind",
    }
}

pub(super) fn describe_op(name: &str, key: &CellId, value: Option<&Value>) -> String {
    let is_denial = [status::CLIENTS, status::KEYS, status::USERS].contains(&key.collection);
    match value {
        Some(value) if is_denial && *value == status::denied_value() => format!("deny {name}"),
        Some(_) => format!("write {name}"),
        None => format!("remove {name}"),
    }
}

/// A hash of a state. It covers everything that the expectation `converged` compares, so nodes with the same letter in a
/// timeline meet that expectation.
fn state_hash(view: &View) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&view.cells.root().0);
    for (replica, seq) in view.cells.vector().iter() {
        hasher.update(&replica.node.0);
        hasher.update(&replica.incarnation.0.to_le_bytes());
        hasher.update(&seq.to_le_bytes());
    }
    for (expires, id, value) in view.entries.iter() {
        hasher.update(&expires.0.to_le_bytes());
        hasher.update(&id.id);
        hasher.update(value.bytes());
    }
    for record in view.nodes.values() {
        hasher.update(&record.node.0);
        hasher.update(&record.version.to_le_bytes());
    }
    for kid in view.token_keys.keys() {
        hasher.update(kid.as_bytes());
    }
    for key in view.wrapping.keys.iter() {
        hasher.update(&key.id.0);
    }
    *hasher.finalize().as_bytes()
}

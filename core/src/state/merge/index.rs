//! Indexes the merged values, edit conflicts and deletion markers of a view, so that reads need not merge again.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde_json::Value as Json;

use super::copied_grants::may_have_copied_grants;
use super::siblings::{EDITABLE_KINDS, EditableKind, MergeResult};
use crate::compact::CompactSort;
use crate::crdt::{Cell, Dot, Hlc, NodeId, ReplicaId, Sibling};
use crate::fault::Invalid;
use crate::state::apps::site_host::HostIndex;
use crate::state::store::cell_id::CellName;
use crate::state::{
    CellId, Client, Collection, CollectionValue, ConflictIndex, ExchangeRule, FailoverRecord, Group, Membership,
    Profile, Scope, StoredSection, Sub, TrustedIssuer, Value, View, status,
};
use crate::time::Wall;

/// The collections whose deletions store a marker, because an empty cell loses against a concurrent write. The other
/// objects record their deletion in another cell or field.
const COLLECTIONS_WITH_MARKERS: [Collection; 6] = [
    Membership::COLLECTION,
    Group::COLLECTION,
    Scope::COLLECTION,
    TrustedIssuer::COLLECTION,
    ExchangeRule::COLLECTION,
    FailoverRecord::COLLECTION,
];
/// The CBOR number 0, which is not a valid object.
const DELETION_MARKER: &[u8] = &[0];

/// What is derived from the cells with concurrent values or deletion markers. It changes with the cells.
#[derive(Clone, Debug, Default)]
pub struct MergeIndex {
    merges: OrdMap<CellId, Arc<MergeResult>>,
    conflicts: OrdSet<CellId>,
    markers: OrdSet<CellId>,
    /// The apps of which some version has a field for mapping claims.
    pub(in crate::state) mapping_apps: OrdSet<Arc<str>>,
    /// The cells that were found or written since the start, although peers would refuse them.
    pub(in crate::state) oversized: OrdSet<CellId>,
    /// The forward auth apps by host name.
    pub(in crate::state) hosts: HostIndex,
    /// The users who may be suspended.
    pub(in crate::state) user_conflicts: ConflictIndex,
}

/// An object whose concurrent edits could not all be kept. Its next write ends the conflict.
pub struct EditConflict<'a> {
    /// The object.
    pub cell: &'a CellId,
    /// The fields, or bundles of fields, in which the edits conflict.
    pub fields: &'a BTreeSet<String>,
    /// Whether the object grants less than any of its versions until the conflict is resolved.
    pub is_suspended: bool,
    /// False if a version has no history, because an earlier release wrote it.
    pub is_merged: bool,
    view: &'a View,
    kind: &'static EditableKind,
}

/// One of the concurrent versions of an object.
pub struct ConflictVersion {
    /// The node that wrote it.
    pub node: NodeId,
    /// When it was written.
    pub written: Wall,
    /// The object's fields if this version is chosen, without secrets.
    pub result: Json,
}

pub(in crate::state) fn is_deleted(collection: Collection, cell: &Cell<Value>) -> bool {
    COLLECTIONS_WITH_MARKERS.contains(&collection)
        && cell.siblings().any(|sibling| sibling.value.raw() == DELETION_MARKER)
}

fn needs_merge(collection: Collection, cell: &Cell<Value>) -> bool {
    cell.siblings().nth(1).is_some() || may_have_copied_grants(collection, cell)
}

fn editable_kind(collection: Collection) -> Option<&'static EditableKind> {
    EDITABLE_KINDS.iter().find(|kind| kind.collection == collection)
}

/// The error for an edit of a suspended object.
pub(crate) fn suspension_error() -> Invalid {
    Invalid::new(
        "conflict",
        "conflicting changes have suspended this object: choose a version in the console, or delete it",
    )
}

impl View {
    /// Builds the index for all cells.
    pub(crate) fn index_merges(&mut self) {
        let cells = self.cells.clone();
        cells.iter().for_each(|(id, _)| {
            self.update_mapping_index(id);
            self.index_user_conflicts(id);
            self.update_host_index(id);
        });
        self.merges.oversized.extend(cells.iter().map(|(id, _)| id).filter(|id| !id.is_within_limit()).cloned());
        let special =
            cells.iter().filter(|(id, cell)| needs_merge(id.collection, cell) || is_deleted(id.collection, cell));
        special.for_each(|(id, _)| self.update_merge_index(id));
    }

    /// Updates the index after a cell has changed.
    pub(crate) fn update_merge_index(&mut self, id: &CellId) {
        self.update_mapping_index(id);
        self.index_user_conflicts(id);
        self.update_host_index(id);
        // Which profiles and app versions count depends on these cells: see `object_versions`.
        match id.collection {
            Sub::COLLECTION => return self.update_merge_index(&CellId::of::<Profile>(id.id.clone())),
            status::CLIENTS => return self.update_merge_index(&CellId::of::<Client>(id.id.clone())),
            collection if COLLECTIONS_WITH_MARKERS.contains(&collection) || editable_kind(collection).is_some() => {}
            _ => return,
        }
        self.merges.merges.remove(id);
        self.merges.conflicts.remove(id);
        self.merges.markers.remove(id);
        let Some(cell) = self.cells.get(id) else { return };
        if is_deleted(id.collection, cell) {
            self.merges.markers.insert(id.clone());
        } else if needs_merge(id.collection, cell)
            && let Some(merge) = editable_kind(id.collection).and_then(|kind| (kind.merge)(&self.object_versions(id)))
        {
            self.merges.conflicts.extend((!merge.conflicts.is_empty()).then(|| id.clone()));
            self.merges.merges.insert(id.clone(), Arc::new(merge));
        }
    }

    /// The values of a cell that belong to the existing object with its name. The order does not depend on this node's
    /// clock, because the merge is kept.
    fn object_versions(&self, CellId { collection, id }: &CellId) -> Vec<Sibling<&Value>> {
        let mut all = Vec::from_iter(self.cell(*collection, id).into_iter().flat_map(Cell::siblings));
        match *collection {
            _ if all.is_empty() => {}
            Profile::COLLECTION => {
                all =
                    self.get::<Sub>(id).into_iter().flat_map(|sub| self.all_of_person::<Profile>(*sub, id)).collect();
            }
            Client::COLLECTION if self.is_denied(status::CLIENTS, id) => all.clear(),
            StoredSection::COLLECTION => {
                let rank =
                    |it: &Sibling<&Value>| it.value.read().map(|it: &StoredSection| (it.is_removed, it.removals));
                let greatest = all.iter().filter_map(rank).max().filter(|(is_removed, _)| !is_removed);
                all.retain(|it| rank(it) == greatest);
            }
            // A value from the users file never conflicts with another.
            _ if all.iter().any(|it| it.hlc != Hlc::LOWEST) => all.retain(|it| it.hlc != Hlc::LOWEST),
            _ => {}
        }
        all.compact_sort_by_key(|sibling| (sibling.hlc, sibling.dot));
        all
    }

    /// The merge of a cell's concurrent values, if they differ and each has a history.
    pub(in crate::state) fn merged_value(&self, collection: Collection, id: &str) -> Option<&Value> {
        self.merges.merges.get(&CellName(collection, id))?.value.as_ref()
    }

    /// Whether a merge is unsafe, so that the object grants nothing.
    pub fn is_suspended(&self, collection: Collection, id: &str) -> bool {
        self.merges.merges.get(&CellName(collection, id)).is_some_and(|merge| merge.is_suspended)
    }

    pub(crate) fn has_conflict(&self, collection: Collection, id: &str) -> bool {
        self.merges.conflicts.contains(&CellName(collection, id))
    }

    /// Refuses an edit of a suspended object, which would make the loss of its grants permanent.
    pub(crate) fn check_not_suspended(&self, collection: Collection, id: &str) -> Result<(), Invalid> {
        if self.is_suspended(collection, id) && editable_kind(collection).is_some_and(|kind| kind.needs_resolution) {
            return Err(suspension_error());
        }
        Ok(())
    }

    /// The value to store for the next write of `writer`.
    pub(crate) fn with_edit_history(&self, id: &CellId, value: Value, writer: ReplicaId) -> Value {
        let Some(kind) = editable_kind(id.collection) else { return value };
        let context: Vec<Dot> = self.cells.get(id).into_iter().flat_map(Cell::context).collect();
        let dot = writer.dot(self.cells.vector().get(writer) + 1);
        (kind.attach_history)(&self.object_versions(id), &context, &value, dot).unwrap_or(value)
    }

    /// The value that deletes an object, if emptying its cell is not enough.
    pub(crate) fn deletion_marker(&self, collection: Collection) -> Option<Value> {
        let is_needed = COLLECTIONS_WITH_MARKERS.contains(&collection) && !self.pinned.is_empty();
        is_needed.then(|| Value::from_bytes(DELETION_MARKER))
    }

    /// Whether a removal is written even if this node has no value to remove. A peer may have added a member that
    /// this node has not received, and only a marker wins against that.
    pub(crate) fn records_absent_removal(&self, collection: Collection) -> bool {
        collection == Membership::COLLECTION && self.deletion_marker(collection).is_some()
    }

    /// Whether a cell had a deletion marker when the index was last updated.
    pub(crate) fn had_deletion_marker(&self, id: &CellId) -> bool {
        self.merges.markers.contains(id)
    }

    /// The cells with a deletion marker.
    pub(crate) fn deletion_marker_cells(&self) -> impl Iterator<Item = (&CellId, &Cell<Value>)> {
        self.merges.markers.iter().filter_map(|id| Some((id, self.cells.get(id)?)))
    }

    /// The objects with conflicting edits.
    pub fn conflicts(&self) -> impl Iterator<Item = EditConflict<'_>> {
        self.merges.conflicts.iter().filter_map(|cell| {
            let (merge, kind) = (self.merges.merges.get(cell)?, editable_kind(cell.collection)?);
            let (is_suspended, is_merged) = (merge.is_suspended, merge.value.is_some());
            Some(EditConflict { cell, fields: &merge.conflicts, is_suspended, is_merged, view: self, kind })
        })
    }
}

impl EditConflict<'_> {
    /// Identifies the object together with its present versions.
    pub fn id(&self) -> String {
        let dots: String =
            self.view.object_versions(self.cell).iter().map(|version| format!(" {}", version.dot)).collect();
        blake3::hash(format!("{:?}{dots}", self.cell).as_bytes()).to_hex()[..32].to_owned()
    }

    /// The versions, the latest last.
    pub fn versions(&self) -> Vec<ConflictVersion> {
        let describe = |(index, it): (usize, Sibling<&Value>)| ConflictVersion {
            node: it.dot.replica.node,
            written: it.hlc.wall(),

            result: self.resolving_value(Some(index)).map(|value| self.redacted_fields(&value)).unwrap_or_default(),
        };
        self.view.object_versions(self.cell).into_iter().enumerate().map(describe).collect()
    }

    /// The merged fields, if an administrator can keep them.
    pub fn merged(&self) -> Option<Json> {
        self.resolving_value(None).map(|value| self.redacted_fields(&value))
    }

    /// The fields of a value. A secret appears as a number, which is the same for equal secrets.
    fn redacted_fields(&self, value: &Value) -> Json {
        let secrets = |value: &Value| {
            let section =
                (self.cell.collection == StoredSection::COLLECTION).then(|| value.read::<StoredSection>()).flatten();
            section.map(|it| it.settings.secrets.clone()).unwrap_or_default()
        };
        let (mut fields, versions) = ((self.kind.describe)(value), self.view.object_versions(self.cell));
        for (key, secret) in secrets(value) {
            let position = versions.iter().position(|it| secrets(it.value).get(&key) == Some(&secret));
            fields[key] = format!("•••••• ({})", position.unwrap_or_default() + 1).into();
        }
        fields
    }

    /// The value that resolves the conflict in favor of a version, or of the merge.
    pub(crate) fn resolving_value(&self, version: Option<usize>) -> Option<Value> {
        let Some(index) = version else {
            return self
                .view
                .merged_value(self.cell.collection, &self.cell.id)
                .filter(|_| !self.is_suspended)
                .cloned();
        };
        let versions = self.view.object_versions(self.cell);
        let chosen = versions.get(index)?.value;
        Some((self.kind.prefer_version)(&versions, chosen).unwrap_or_else(|| chosen.clone()))
    }
}

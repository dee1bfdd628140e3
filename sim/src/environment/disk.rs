//! The contents of a simulated disk, and the ways in which a plan replaces or damages them.

use symbolon_core::replica::{RecoveredRows, Row, Table};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row;
use symbolon_engine::faults::Backups;

use crate::plan::KeyedRng;

/// The durable rows of a simulated disk, and its backups by their names in the plan.
#[derive(Default)]
pub(crate) struct DiskContents {
    pub rows: Disk,
    backups: Backups<Disk>,
    /// The greatest position that was ever written to this disk.
    latest_position: Option<WritePosition>,
    /// The content of the position file. Only a rollback of the database sets it; later it is as stale as a file that
    /// cannot be written.
    pub position_file: Option<WritePosition>,
}

impl DiskContents {
    pub(crate) fn apply(&mut self, batch: Vec<Row>) {
        testkit::write(&mut self.rows, batch);
        self.latest_position = self.latest_position.max(self.position());
    }

    fn position(&self) -> Option<WritePosition> {
        WritePosition::from_meta_row(self.rows.get(&(Table::Meta, row::META_KEY.to_vec()))?)
    }

    /// Leaves the position of the latest write beside a database that was replaced. Returns true if it is ahead.
    pub(crate) fn keep_write_position(&mut self) -> bool {
        self.position_file = self.latest_position;
        self.position_file > self.position()
    }

    /// The contents of the disk, as a node reads them when it starts.
    pub(crate) fn recovered_rows(&self) -> RecoveredRows {
        let mut recovered: RecoveredRows = testkit::disk_rows(&self.rows).collect();
        self.position_file.into_iter().for_each(|position| recovered.record_external_position(position));
        recovered
    }

    pub(crate) fn back_up(&mut self, name: &str) {
        self.backups.save(name, &self.rows);
    }

    /// The rows on the disk after it is replaced by a copy, or by an empty one. Pinned peers and the import record
    /// survive, because real nodes keep them in files beside the identity. `None` if there is no such copy.
    pub(crate) fn replacement_rows(&self, copy: Option<&str>) -> Option<Disk> {
        let copy = self.backups.replacement(copy)?;
        let mut rows = testkit::disk_after_loss(&self.rows);
        rows.extend(copy.into_iter().filter(|((table, _), _)| *table != Table::Imports));
        Some(rows)
    }

    /// Marks the database as `symbolon restore` does. The time of its last change stands for the time of the backup.
    pub(crate) fn mark_restored(&mut self) {
        let meta = testkit::disk_rows(&self.rows).find(|row| row.table == Table::Meta);
        let marked = meta.and_then(|meta| {
            let backup_time = row::read_meta(meta.value.as_deref()?).ok()?.clock.wall();
            meta.mark_restored(backup_time).ok()
        });
        self.apply(marked.into_iter().collect());
    }

    /// Replaces everything by a backup, including the list of members, as `symbolon restore` does on a new machine.
    pub(crate) fn restore_members(&mut self, backup: &str) {
        self.rows = self.backups.replacement(Some(backup)).unwrap_or_default();
        let meta = testkit::disk_rows(&self.rows).find(|row| row.table == Table::Meta);
        self.apply(meta.and_then(|meta| meta.with_restored_members().ok()).into_iter().collect());
    }

    /// Cuts one row in half, and returns what remains of it.
    pub(crate) fn tear_row(&mut self, rng: KeyedRng) -> Option<Row> {
        let is_torn = |(table, _): &(Table, Vec<u8>)| matches!(table, Table::Cells | Table::Marks);
        let count = self.rows.keys().filter(|key| is_torn(key)).count() as u64;
        let at = rng.below(count) as usize;
        let ((table, key), value) = self.rows.iter_mut().filter(|(key, _)| is_torn(key)).nth(at)?;
        value.truncate(value.len() / 2);
        Some(Row { table: *table, key: key.clone(), value: Some(value.clone()) })
    }

    /// Whether the disk holds a statement that the cluster key signed. Without one, the node would not start if the
    /// file that names the key is missing.
    pub(crate) fn names_cluster_key(&self) -> bool {
        self.rows.keys().any(|(table, key)| *table == Table::Pinned && row::is_statement_key(key))
    }
}

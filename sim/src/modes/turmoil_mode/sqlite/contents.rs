//! The model of a node's files, and its comparison with what the production code reads from them.

use std::fs;

use anyhow::{Context, Result, bail, ensure};
use rusqlite::{Connection, OptionalExtension};
use symbolon_core::replica::{Row, Table};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row::{self, MetaRow};
use symbolon_core::wire::{audit, imports};
use symbolon_server::storage::store;

use super::directory::{Directory, IMPORTS_FILE, Image, PEERS_FILE, POSITION_FILE};

/// What a node's files must contain.
#[derive(Clone, Default)]
pub(super) struct Contents {
    /// The database, except for the audit log.
    pub tables: Disk,
    pub side: SideFiles,
    pub audit: AuditTail,
    pub condition: Condition,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Condition {
    /// The node has not committed since its files were created or replaced. So the database may lack checksums, as
    /// the manual states, and the pins of the peers file.
    #[default]
    Unwritten,
    Written,
    Damaged,
}

/// The files beside the identity. `None` stands for a missing file, and for an unreadable position.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct SideFiles {
    pub peers: Option<Disk>,
    pub imports: Option<Vec<u8>>,
    pub position: Option<WritePosition>,
}

/// The end of the audit log.
#[derive(Clone, Default)]
pub(super) struct AuditTail {
    /// The last row that has been verified.
    pub last_id: i64,
    /// The entries that must follow it.
    pub required: Vec<Row>,
    /// The best-effort entries that may follow those.
    pub optional: Vec<Row>,
}

impl Contents {
    pub(super) fn apply(&mut self, batch: &[Row]) {
        for row in batch {
            match row.table {
                Table::Audit => self.audit.required.push(row.clone()),
                Table::Imports => self.side.imports.clone_from(&row.value),
                _ => testkit::write(&mut self.tables, vec![row.clone()]),
            }
        }

        if batch.iter().any(|row| row.table == Table::Pinned) {
            self.side.peers = Some(self.pins());
        }
        if batch.iter().any(|row| row.table == Table::Meta) {
            self.side.position = self.position();
            if self.condition == Condition::Unwritten {
                self.condition = Condition::Written;
            }
        }
    }

    pub(super) fn pins(&self) -> Disk {
        let pins = table_rows(&self.tables, Table::Pinned);
        pins.map(|(key, value)| ((Table::Pinned, key.clone()), value.clone())).collect()
    }

    pub(super) fn meta(&self) -> Option<MetaRow> {
        row::read_meta(self.tables.get(&meta_key())?).ok()
    }

    /// The position of the database's last write.
    pub(super) fn position(&self) -> Option<WritePosition> {
        WritePosition::from_meta_row(self.tables.get(&meta_key())?)
    }

    /// The contents once the database has been opened: it and the peers file both have every pin of either.
    pub(super) fn after_opening(&self) -> Contents {
        let mut opened = self.clone();
        for (key, value) in self.side.peers.iter().flatten() {
            opened.tables.entry(key.clone()).or_insert_with(|| value.clone());
        }

        let pins = opened.pins();
        if !pins.is_empty() {
            opened.side.peers = Some(pins);
        }
        opened
    }

    /// The contents without the database.
    pub(super) fn after_loss(&self) -> Contents {
        Contents { side: self.side.clone(), ..Contents::default() }
    }

    /// The rows that a node loads when it starts.
    pub(super) fn loaded_rows(&self) -> Disk {
        let mut rows = self.after_opening().tables;
        rows.extend(self.side.imports.clone().map(|record| ((Table::Imports, imports::KEY.to_vec()), record)));
        rows
    }

    /// Checks that the database has the model's value for the key of this row.
    pub(super) fn check_row(&self, connection: &Connection, Row { table, key, .. }: &Row) -> Result<()> {
        let mut select = connection.prepare_cached(&format!("SELECT value FROM {} WHERE key = ?1", table.name()))?;
        let stored: Option<Vec<u8>> = select.query_row([key], |row| row.get(0)).optional()?;
        let stored = stored.map(|value| without_checksums(*table, value));

        let is_equal = stored.as_ref() == self.tables.get(&(*table, key.clone()));
        ensure!(is_equal, "a row of table {} differs from the one that was committed", table.name());
        Ok(())
    }
}

impl SideFiles {
    pub(super) fn read(directory: &Directory) -> Result<SideFiles> {
        let peers = store::read_peers(&directory.path(PEERS_FILE)).context("the peers file is unreadable")?;
        let peers = peers.map(|rows| {
            let mut pins = Disk::new();
            testkit::write(&mut pins, rows);
            pins
        });

        let imports = fs::read(directory.path(IMPORTS_FILE)).ok();
        let position = fs::read_to_string(directory.path(POSITION_FILE)).ok();
        Ok(SideFiles { peers, imports, position: position.and_then(|text| WritePosition::parse(&text)) })
    }
}

impl AuditTail {
    /// Checks that the audit log has gained exactly the expected entries, in order, and advances to its end.
    pub(super) fn verify(&mut self, connection: &Connection) -> Result<()> {
        let mut select = connection.prepare_cached("SELECT id, at_ms, line FROM audit WHERE id >= ?1 ORDER BY id")?;
        let rows = select.query_map([self.last_id], |row| <(i64, i64, Vec<u8>)>::try_from(row))?;
        let mut stored = rows.collect::<Result<Vec<_>, _>>()?.into_iter().peekable();
        let has_last = self.last_id == 0 || stored.next_if(|(id, ..)| *id == self.last_id).is_some();
        ensure!(has_last, "the audit log has lost its latest entries");

        let required_count = self.required.len();
        for (index, row) in self.required.drain(..).chain(self.optional.drain(..)).enumerate() {
            let at_ms = audit::key_time(&row.key).map_or(0, |at| at.0 as i64);
            let line = row.value.unwrap_or_default();
            if let Some((id, ..)) = stored.next_if(|(_, stored_ms, stored)| *stored_ms == at_ms && *stored == line) {
                self.last_id = id;
            } else if index < required_count {
                // A replicated entry is stored only once.
                let id = AuditKey::from_encoded(at_ms, &line).map(|key| key.1);
                let mut find = connection.prepare_cached("SELECT 1 FROM audit WHERE at_ms = ?1 AND entry_id = ?2")?;
                ensure!(find.exists((at_ms, id))?, "the audit log lacks an entry that was committed");
            }
        }

        ensure!(stored.next().is_none(), "the audit log has an entry of a write that was not committed");
        Ok(())
    }
}

/// The states through which an operation takes a node's files, any of which an interruption may leave.
pub(super) struct AllowedStates<'a> {
    pub states: &'a [Contents],
    /// The earliest state that the database may be in, because the store has acknowledged it.
    pub first: usize,
    /// The earliest state that the other files may be in.
    pub first_of_side_files: usize,
}

impl AllowedStates<'_> {
    /// Opens a copy of the files as a starting node would. Returns the index of its state, and its exact contents.
    pub(super) fn identify(&self, image: &Image) -> Result<(usize, Contents)> {
        let scratch = Directory::new();
        scratch.install(image)?;
        let side = SideFiles::read(&scratch)?;
        let with_side_files = |index: usize| Contents { side: side.clone(), ..self.states[index].clone() };

        let mut loaded = Disk::new();
        let opened = scratch.storage().open_database(|row| add_loaded_row(&mut loaded, row));
        let is_loaded = |index: &usize| opened.is_ok() && with_side_files(*index).loaded_rows() == loaded;
        let found = (0..self.states.len()).rfind(is_loaded);
        if found.is_none() && self.states[self.first].condition == Condition::Damaged {
            return Ok((self.first, with_side_files(self.first)));
        }

        let (database, _) = opened.context("the node could not open its database")?;
        let Some(index) = found else {
            let expected = with_side_files(self.states.len() - 1).loaded_rows();
            let table = differing_table(&loaded, &expected).map_or("", Table::name);
            bail!("the node would load rows that no complete write explains, as in table {table}");
        };
        ensure!(index >= self.first, "the database lacks a write that was acknowledged");
        self.check_side_files(&side, index)?;

        let mut contents = with_side_files(index);
        contents.audit.verify(database.connection())?;
        Ok((index, contents))
    }

    /// The other files follow the database, so they may be behind its state, but never ahead.
    fn check_side_files(&self, side: &SideFiles, index: usize) -> Result<()> {
        let allowed = || self.states[self.first_of_side_files..=index].iter().map(|state| &state.side);
        ensure!(
            allowed().any(|state| state.peers == side.peers),
            "the peers file is ahead of the database, or lacks an acknowledged write"
        );
        ensure!(
            allowed().any(|state| state.imports == side.imports),
            "the import record is ahead of the database, or lacks an acknowledged write"
        );

        let latest = self.states[..=index].iter().map(|state| state.side.position).max().flatten();
        ensure!(side.position <= latest, "the position file is ahead, so a crash would be mistaken for a rollback");
        Ok(())
    }
}

pub(super) fn meta_key() -> (Table, Vec<u8>) {
    (Table::Meta, row::META_KEY.to_vec())
}

pub(super) fn add_loaded_row(loaded: &mut Disk, row: &Row) {
    loaded.insert((row.table, row.key.clone()), without_checksums(row.table, row.value.clone().unwrap_or_default()));
}

/// Drops the fields of the meta row that the replica skips.
fn without_checksums(table: Table, value: Vec<u8>) -> Vec<u8> {
    match table {
        Table::Meta => row::read_meta(&value).map(|meta| row::encode_meta(&meta)).unwrap_or_default(),
        _ => value,
    }
}

pub(super) fn differing_table(one: &Disk, other: &Disk) -> Option<Table> {
    let mut tables = Table::ALL.into_iter().chain([Table::Imports]);
    tables.find(|table| table_rows(one, *table).ne(table_rows(other, *table)))
}

pub(super) fn table_rows(disk: &Disk, table: Table) -> impl Iterator<Item = (&Vec<u8>, &Vec<u8>)> {
    disk.range((table, Vec::new())..).map_while(move |((of, key), value)| (*of == table).then_some((key, value)))
}

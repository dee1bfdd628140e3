//! Loads a store from disk. Rows are read one by one, so that the store is never in memory twice.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use imbl::OrdMap;

use super::boot::BootError;
use super::cell_loader::{CellLoader, EncryptedRows};
use crate::crdt::{
    Cell, Digest, DigestBuilder, DottedStore, ExpiringMap, Incarnation, NodeId, ReplicaId, VersionVector,
};
use crate::crypto::{Crypto, Signature};
use crate::replica::replication::parts::PurgedEntries;
use crate::replica::{IdentityKeys, Row, Table};
use crate::state::{CellId, EntryId, EntryKind, EntryValue, NodeRecord, PinnedPeer, Statement, Value};
use crate::time::Wall;
use crate::wire::imports::ImportRecord;
use crate::wire::mark::Mark;
use crate::wire::position::WritePosition;
use crate::wire::row::{self, MetaRow};
use crate::wire::{WireFault, upgrade};

/// Everything that was read from disk. Rows may come in any order.
#[derive(Default)]
pub struct RecoveredRows {
    cells: CellLoader,
    /// Rows of cells that only this node's identity can read.
    encrypted: EncryptedRows,
    vector: VersionVector,
    marks: OrdMap<ReplicaId, Mark>,
    records: OrdMap<NodeId, Arc<NodeRecord>>,
    former_records: OrdMap<(NodeId, Incarnation), Arc<NodeRecord>>,
    pinned: OrdMap<NodeId, Arc<PinnedPeer>>,
    entries: Vec<(EntryKind, [u8; 16], Wall, EntryValue)>,
    /// Statements about members, which may be newer than the rest.
    statements: Vec<Vec<u8>>,
    secrets: BTreeMap<Vec<u8>, Vec<u8>>,
    meta: Option<MetaRow>,
    imports: Option<ImportRecord>,
    has_damaged_copy: bool,
    external_position: Option<WritePosition>,
    /// Why the first bad row cannot be read.
    first_error: Option<BootError>,
}

/// The state that was read from disk, in the types that a replica works with.
pub(in crate::replica) struct LoadedState {
    pub cells: DottedStore<CellId, Value>,
    pub marks: OrdMap<ReplicaId, Mark>,
    pub records: OrdMap<NodeId, Arc<NodeRecord>>,
    pub former_records: OrdMap<(NodeId, Incarnation), Arc<NodeRecord>>,
    pub pinned: OrdMap<NodeId, Arc<PinnedPeer>>,
    pub entries: ExpiringMap<EntryId>,
    pub purged: PurgedEntries,
    pub statements: Vec<Vec<u8>>,
    pub secrets: BTreeMap<Vec<u8>, Vec<u8>>,
    pub meta: MetaRow,
    pub imports: Option<ImportRecord>,
    /// True if no replica has written to this database yet.
    pub is_new: bool,
    /// True if a damaged database of this node was moved aside at some time.
    pub has_damaged_copy: bool,
    /// The latest write of this node that is recorded outside the database.
    pub external_position: Option<WritePosition>,
}

/// A decoded row. Rows are decoded independently, so several threads can share the work.
pub struct DecodedRow(Result<RowContent, BootError>);

/// The content of a row, by table.
enum RowContent {
    Cell(CellId, Cell<Value>),
    /// Key and value of a cell that only this node's identity can read.
    Encrypted(Vec<u8>, Vec<u8>),
    Mark(ReplicaId, u64, Option<(u64, Signature)>),
    /// A record, and whether it is the current record of its node.
    Record(Arc<NodeRecord>, bool),
    Statement(Vec<u8>),
    Pinned(Arc<PinnedPeer>),
    Entry((EntryKind, [u8; 16], Wall, EntryValue)),
    Secret(Vec<u8>, Vec<u8>),
    Meta(MetaRow),
    Imports(ImportRecord),
    Ignored,
}

impl Row {
    /// Returns true if this row belongs to a store of the earlier version.
    pub fn is_previous_version(&self) -> bool {
        has_version_prefix(self.table) && self.value.as_deref().is_some_and(upgrade::has_previous_version)
    }

    /// Upgrades a row of the earlier version. Other rows stay as they are.
    ///
    /// # Errors
    /// If a row of the earlier version cannot be read.
    pub fn upgrade(self) -> Result<Row, BootError> {
        if !self.is_previous_version() {
            return Ok(self);
        }
        let Row { table, key, value } = self;
        let value = value.unwrap_or_default();
        let upgraded = match table {
            Table::Expiring => upgrade::upgrade_revocation(&key, &value),
            _ => upgrade::upgrade_value(&value).map(|value| (key, value)),
        };
        let (key, value) = upgraded.map_err(|fault| bad_row_error(table, fault))?;
        Ok(Row { table, key, value: Some(value) })
    }
}

impl Row {
    /// Marks the meta row of a store that is restored from a backup, made at `made`. The next boot then knows how old the
    /// store is.
    ///
    /// # Errors
    /// If the row is not the meta row.
    pub fn mark_restored(self, made: Wall) -> Result<Row, BootError> {
        self.edit_meta(|meta| MetaRow { put_back: Some(made), ..meta })
    }

    /// Marks the meta row of a restored store whose pinned peers also come from a backup.
    ///
    /// # Errors
    /// If the row is not the meta row.
    pub fn with_restored_members(self) -> Result<Row, BootError> {
        self.edit_meta(|meta| MetaRow { has_restored_members: true, ..meta })
    }

    fn edit_meta(self, edit: impl FnOnce(MetaRow) -> MetaRow) -> Result<Row, BootError> {
        let Row { table, key, value } = self;
        let meta =
            row::read_meta(value.as_deref().unwrap_or_default()).map_err(|fault| bad_row_error(table, fault))?;
        Ok(Row { table, key, value: Some(row::encode_meta(&edit(meta))) })
    }
}

/// Returns true if the rows of this table begin with a version. Private keys, audit log entries and the import record
/// do not.
fn has_version_prefix(table: Table) -> bool {
    !matches!(table, Table::Secrets | Table::Audit | Table::Imports)
}

impl DecodedRow {
    /// Reads a row.
    pub fn decode(Row { table, key, value }: Row) -> DecodedRow {
        let value = value.unwrap_or_default();
        DecodedRow(
            match row::row_version(&value).filter(|found| has_version_prefix(table) && *found != row::VERSION) {
                Some(found) => Err(BootError::OtherStore { found, known: row::VERSION }),
                None => RowContent::read(table, key, value).map_err(|fault| bad_row_error(table, fault)),
            },
        )
    }
}

impl RowContent {
    fn read(table: Table, key: Vec<u8>, value: Vec<u8>) -> Result<RowContent, WireFault> {
        Ok(match table {
            Table::Cells if row::read_encrypted_cell(&value).is_some() => RowContent::Encrypted(key, value),
            Table::Cells => RowContent::Cell(row::read_cell_key(&key)?, row::read_cell_row(&value)?),
            Table::Marks => {
                let (seq, signed) = row::read_mark(&value)?;
                RowContent::Mark(row::read_mark_key(&key)?, seq, signed)
            }
            Table::Records => {
                let record = row::read_record(&value)?;
                let is_current = key == row::record_key(record.node);
                RowContent::Record(Arc::new(record), is_current)
            }
            Table::Pinned if row::is_statement_key(&key) => RowContent::Statement(row::read_statement(&value)?),
            Table::Pinned => RowContent::Pinned(Arc::new(row::read_pinned(&value)?)),
            Table::Expiring => RowContent::Entry(row::read_entry(&key, &value)?),
            Table::Secrets => RowContent::Secret(key, value),
            Table::Audit => RowContent::Ignored,
            Table::Imports => RowContent::Imports(ImportRecord::from_bytes(&value)?),
            Table::Meta => RowContent::Meta(row::read_meta(&value)?),
        })
    }
}

impl RecoveredRows {
    /// Adds a row. An error in it is reported when the replica boots.
    pub fn add_row(&mut self, DecodedRow(content): DecodedRow) {
        match content {
            Ok(RowContent::Cell(id, cell)) => self.cells.add_cell(id, cell),
            Ok(RowContent::Encrypted(key, value)) => self.encrypted.push(&key, &value),
            Ok(RowContent::Mark(replica, seq, signed)) => {
                self.vector.raise(replica, seq);
                if let Some((seq, signature)) = signed {
                    self.marks.insert(replica, Mark { replica, seq, signature });
                }
            }
            Ok(RowContent::Record(record, true)) => {
                self.records.insert(record.node, record);
            }
            Ok(RowContent::Record(record, false)) => {
                self.former_records.insert((record.node, record.incarnation), record);
            }
            Ok(RowContent::Statement(statement)) => self.statements.push(statement),
            Ok(RowContent::Pinned(peer)) => {
                self.pinned.insert(peer.node, peer);
            }
            Ok(RowContent::Entry(entry)) => self.entries.push(entry),
            Ok(RowContent::Secret(key, value)) => {
                self.secrets.insert(key, value);
            }
            Ok(RowContent::Meta(meta)) => self.meta = Some(meta),
            Ok(RowContent::Imports(record)) => self.imports = Some(record),
            Ok(RowContent::Ignored) => {}
            Err(problem) => {
                self.first_error.get_or_insert(problem);
            }
        }
    }

    /// Notes that a damaged database was moved aside. An empty database is then a lost one, even without an import record.
    pub fn record_damaged_copy(&mut self) {
        self.has_damaged_copy = true;
    }

    /// Notes a write that this node once made durable. A database that lacks it was rolled back.
    pub fn record_external_position(&mut self, position: WritePosition) {
        self.external_position = self.external_position.max(Some(position));
    }

    /// Returns true if the database was restored from a backup, and no replica has written to it since.
    pub fn is_restored(&self) -> bool {
        self.meta.as_ref().is_some_and(|meta| meta.put_back.is_some())
    }

    /// Builds the state, and checks it against its own digest. `kinds` are the kinds of expiring entries that this build
    /// knows.
    pub(in crate::replica) fn load(mut self, kinds: u64, verifier: &StoreVerifier) -> Result<LoadedState, BootError> {
        self.encrypted.try_for_each(|key, value| {
            verifier.read_cell(key, value).map(|(id, cell)| self.cells.add_cell(id, cell))
        })?;
        if let Some(problem) = self.first_error {
            return Err(problem);
        }
        let lacks_meta = self.meta.is_none();
        let meta = self.meta.unwrap_or_default();
        let floor = meta.floor.iter().copied().collect();
        let cells = self.cells.finish(self.vector, floor).map_err(|_| BootError::Unsound)?;
        // A database that has data but no meta row is damaged, and must not pass as a new one.
        let is_new = lacks_meta && cells.is_empty() && cells.vector().is_empty();
        // The digest detects missing or altered rows, which decoding each row alone would not.
        if !is_new && store_digest(cells.root(), cells.vector()) != meta.digest {
            return Err(BootError::Unsound);
        }
        let mut entries = ExpiringMap::new(meta.purge_mark);
        let deleted_until = meta.deleted_until.unwrap_or(meta.purge_mark);
        let mut purged = PurgedEntries { deleted_until, ..PurgedEntries::default() };
        // Peers receive the entries in this order, and accept nothing from a node after its departure.
        let (departures, others): (Vec<_>, Vec<_>) = self.entries.into_iter().partition(|(kind, id, _, value)| {
            *kind == EntryKind::STATEMENT && Statement::from_entry(*id, value).is_some_and(|it| it.is_departure())
        });
        for (kind, id, expiry, value) in others.into_iter().chain(departures) {
            let id = EntryId::for_received(kind, id, &value, kinds & kind.bit() != 0);
            if entries.is_permanently_expired(expiry) {
                // Purged entries are kept aside, so that they can be restored if a fast clock purged them too early.
                purged.entries.insert(id, (expiry, value));
            } else {
                entries.insert(expiry, id, value);
            }
        }
        let RecoveredRows {
            marks,
            records,
            former_records: former,
            pinned,
            statements,
            secrets,
            imports,
            has_damaged_copy,
            external_position,
            ..
        } = self;
        Ok(LoadedState {
            cells,
            marks,
            records,
            former_records: former,
            pinned,
            entries,
            purged,
            statements,
            secrets,
            meta,
            imports,
            is_new,
            has_damaged_copy,
            external_position,
        })
    }
}

fn read_cell(key: &[u8], value: &[u8]) -> Result<(CellId, Cell<Value>), WireFault> {
    Ok((row::read_cell_key(key)?, row::read_cell_row(value)?))
}

fn bad_row_error(table: Table, fault: WireFault) -> BootError {
    BootError::BadRow { table: table.name(), problem: fault.0.into() }
}

impl FromIterator<DecodedRow> for RecoveredRows {
    fn from_iter<T: IntoIterator<Item = DecodedRow>>(rows: T) -> RecoveredRows {
        let mut recovered = RecoveredRows::default();
        rows.into_iter().for_each(|row| recovered.add_row(row));
        recovered
    }
}

impl FromIterator<Row> for RecoveredRows {
    fn from_iter<T: IntoIterator<Item = Row>>(rows: T) -> RecoveredRows {
        rows.into_iter().map(DecodedRow::decode).collect()
    }
}

/// Shows sizes only: rows hold secrets.
impl fmt::Debug for RecoveredRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecoveredRows")
            .field("cells", &self.cells.len())
            .field("entries", &self.entries.len())
            .finish_non_exhaustive()
    }
}

/// The digest over everything that a store must return unchanged: the root over its cells, and its vector.
pub(in crate::replica) fn store_digest(root: Digest, vector: &VersionVector) -> Digest {
    let mut text = Vec::with_capacity(16 + 32 * vector.len());
    text.extend_from_slice(&root.0);
    for (replica, seq) in vector.iter() {
        text.extend_from_slice(&replica.node.0);
        text.extend_from_slice(&replica.incarnation.0.to_be_bytes());
        text.extend_from_slice(&seq.to_be_bytes());
    }
    Digest::of(&text)
}

/// Checks a whole disk for the background scrub. It can decrypt the rows that only this node's identity can read.
#[derive(Clone)]
pub struct StoreVerifier {
    crypto: Crypto,
    keys: IdentityKeys,
}

/// One check of a whole disk, row by row. It keeps only what each row adds to the digest.
#[derive(Default)]
pub struct StoreCheck {
    /// Decrypts rows. `None` for a store that has no encrypted ones.
    verifier: Option<StoreVerifier>,
    cells: DigestBuilder,
    vector: VersionVector,
    /// The digest that the disk names for all of its data, and its GC floor.
    expected: Option<(Digest, VersionVector)>,
}

impl StoreVerifier {
    /// Creates a verifier for the store of the node with this identity.
    pub fn new(crypto: Crypto, keys: IdentityKeys) -> StoreVerifier {
        StoreVerifier { crypto, keys }
    }

    /// Starts a check of the disk.
    pub fn begin(self) -> StoreCheck {
        StoreCheck { verifier: Some(self), ..StoreCheck::default() }
    }

    fn read_cell(&self, key: &[u8], value: &[u8]) -> Result<(CellId, Cell<Value>), BootError> {
        let sealed = row::read_encrypted_cell(value);
        let opened = sealed.and_then(|sealed| self.keys.decrypt_cell(&self.crypto, key, sealed));
        let opened = opened.ok_or(WireFault("a cell cannot be decrypted with this node's identity"));
        opened.and_then(|opened| read_cell(key, &opened)).map_err(|fault| bad_row_error(Table::Cells, fault))
    }
}

impl StoreCheck {
    /// Takes one more row.
    ///
    /// # Errors
    /// If no replica could read the row.
    pub fn check_row(&mut self, row: Row) -> Result<(), BootError> {
        match DecodedRow::decode(row).0? {
            RowContent::Cell(id, cell) => self.cells.add(&id, &cell),
            RowContent::Encrypted(key, value) => {
                let unread = || bad_row_error(Table::Cells, WireFault("a cell is unexpectedly encrypted"));
                let (id, cell) = self.verifier.as_ref().ok_or_else(unread)?.read_cell(&key, &value)?;
                self.cells.add(&id, &cell);
            }
            RowContent::Mark(replica, seq, _) => self.vector.raise(replica, seq),
            RowContent::Meta(meta) => self.expected = Some((meta.digest, meta.floor.into_iter().collect())),
            RowContent::Record(..) | RowContent::Statement(_) | RowContent::Pinned(_) => {}
            RowContent::Entry(_) | RowContent::Secret(..) | RowContent::Imports(_) | RowContent::Ignored => {}
        }
        Ok(())
    }

    /// Returns true if the rows match their own digest, so that a replica could boot from them.
    pub fn is_consistent(&self) -> bool {
        let known = self.vector.covers(self.cells.context());
        known
            && match &self.expected {
                Some((digest, floor)) => {
                    self.vector.covers(floor) && *digest == store_digest(self.cells.root(), &self.vector)
                }
                None => self.vector.is_empty(),
            }
    }
}

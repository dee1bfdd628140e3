//! Checksums over all rows of the replica's tables. They detect changed, missing and additional rows.
//!
//! They are stored as the last field of the meta row. An older build skips that field, and drops it with its first
//! write, because every batch replaces the meta row. So its writes never leave outdated checksums behind.

use rusqlite::{Connection, OptionalExtension};
use symbolon_core::crdt::Digest;
use symbolon_core::replica::{Row, Table};
use symbolon_core::wire::row::{META_KEY, VERSION};

use super::sqlite::{corruption_error, for_each_table_row};
use super::writer::upsert_sql;

/// The start of the meta row in CBOR: an array of the version and a map. The next byte counts the map's fields.
const META_START: [u8; 2] = [0x82, VERSION as u8];
/// The start of the field in CBOR: a 32-bit key, and the header of a string of 32 bytes.
const CHECKSUM_FIELD_PREFIX: &[u8] = b"\x1asums\x58\x20";

/// Wrapping sums of row hashes, so that a commit reads only the rows that it replaces.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct RowHashSums {
    data: u128,
    /// Separate, because opening a database adds pinned peers outside any batch.
    pinned: u128,
}

/// The checksums of a database's rows, and the checksums that were stored with them.
#[derive(Default)]
pub(super) struct Checksums {
    actual: RowHashSums,
    stored: Option<RowHashSums>,
    /// The meta row's key and value, without the checksums.
    meta: Option<(Vec<u8>, Vec<u8>)>,
    has_records: bool,
}

impl Checksums {
    /// Reads only what is required to verify the pinned peers.
    pub(super) fn read_for_pins(connection: &Connection) -> rusqlite::Result<Checksums> {
        for_each_table_row(connection, &[Table::Pinned, Table::Meta], drop)
    }

    /// Adds a row that was read, and returns it as the replica wrote it.
    pub(super) fn add_loaded_row(&mut self, table: Table, key: Vec<u8>, mut value: Vec<u8>) -> Row {
        if table == Table::Meta {
            self.stored = take_checksum_field(&mut value).or(self.stored);
            self.meta = Some((key.clone(), value.clone()));
        }
        self.has_records |= table == Table::Records;
        self.add_hash(table, hash_row(table, &key, &value));
        Row { table, key, value: Some(value) }
    }

    /// Fails if the rows that were read are not the rows that were written.
    pub(super) fn verify(&self) -> rusqlite::Result<()> {
        if self.has_records && self.meta.is_none() {
            return Err(corruption_error("the meta row is missing"));
        }
        // The checksums are absent after a write by an older build, which is not damage.
        if self.stored.is_some_and(|stored| stored != self.actual) {
            return Err(corruption_error("the data does not match its stored checksum"));
        }
        Ok(())
    }

    pub(super) fn is_stored(&self) -> bool {
        self.stored.is_some()
    }

    pub(super) fn pins_checksum_matches(&self) -> bool {
        self.stored.is_none_or(|stored| stored.pinned == self.actual.pinned)
    }

    /// Stores the actual checksum of the pinned peers, and leaves the other one unchanged.
    pub(super) fn update_pins_checksum(&self, connection: &Connection) -> rusqlite::Result<()> {
        match self.stored.filter(|_| !self.pins_checksum_matches()) {
            Some(stored) => self.write_meta(connection, RowHashSums { pinned: self.actual.pinned, ..stored }),
            None => Ok(()),
        }
    }

    /// Accounts for a row that is about to be written or deleted, other than the meta row.
    pub(super) fn update_for_row(&mut self, connection: &Connection, row: &Row) -> rusqlite::Result<()> {
        let Row { table, key, value } = row;
        let mut select = connection.prepare_cached(&format!("SELECT value FROM {} WHERE key = ?1", table.name()))?;
        let old = select.query_row([key], |old| Ok(hash_row(*table, key, old.get_ref(0)?.as_blob()?))).optional()?;
        let new = value.as_ref().map_or(0, |value| hash_row(*table, key, value));
        self.add_hash(*table, new.wrapping_sub(old.unwrap_or(0)));
        Ok(())
    }

    /// Writes the checksums at the end of a transaction, with its meta row if it has one.
    pub(super) fn store(&mut self, connection: &Connection, meta: Option<&[u8]>) -> rusqlite::Result<()> {
        if let Some(meta) = meta {
            let old = self.meta.replace((META_KEY.to_vec(), meta.to_vec()));
            let old =
                old.filter(|(key, _)| key == META_KEY).map_or(0, |(key, old)| hash_row(Table::Meta, &key, &old));
            self.add_hash(Table::Meta, hash_row(Table::Meta, META_KEY, meta).wrapping_sub(old));
        }
        self.write_meta(connection, self.actual)
    }

    fn write_meta(&self, connection: &Connection, sums: RowHashSums) -> rusqlite::Result<()> {
        let Some((key, meta)) = self.meta.as_ref().filter(|(key, _)| key == META_KEY) else { return Ok(()) };
        connection.prepare_cached(upsert_sql(Table::Meta))?.execute((key, with_checksum_field(meta, sums))).map(drop)
    }

    fn add_hash(&mut self, table: Table, hash: u128) {
        let sum = if table == Table::Pinned { &mut self.actual.pinned } else { &mut self.actual.data };
        *sum = sum.wrapping_add(hash);
    }
}

fn hash_row(table: Table, key: &[u8], value: &[u8]) -> u128 {
    let bytes = [table.name().as_bytes(), &(key.len() as u64).to_be_bytes(), key, value].concat();
    u128::from_be_bytes(Digest::of(&bytes).0)
}

fn with_checksum_field(meta: &[u8], RowHashSums { data, pinned }: RowHashSums) -> Vec<u8> {
    match meta.strip_prefix(&META_START) {
        // One byte counts up to 23 fields.
        Some([count @ 0xa0..=0xb6, fields @ ..]) => {
            [&META_START[..], &[count + 1], fields, CHECKSUM_FIELD_PREFIX, &data.to_be_bytes(), &pinned.to_be_bytes()]
                .concat()
        }
        _ => meta.to_vec(),
    }
}

fn take_checksum_field(meta: &mut Vec<u8>) -> Option<RowHashSums> {
    let (rest, pinned) = meta.strip_prefix(&META_START)?.split_last_chunk()?;
    let (rest, data) = rest.split_last_chunk()?;
    let (count, fields) = rest.strip_suffix(CHECKSUM_FIELD_PREFIX)?.split_first()?;
    let sums = RowHashSums { data: u128::from_be_bytes(*data), pinned: u128::from_be_bytes(*pinned) };
    *meta = [&META_START[..], &[count.wrapping_sub(1)], fields].concat();
    Some(sums)
}

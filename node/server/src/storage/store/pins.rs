//! Keeps a copy of the trusted (pinned) peers' keys in a file next to the identity file. A node that has lost its
//! database needs them to authenticate the peers from which it recovers its data. The rows are opaque bytes here.

use std::fs;
use std::io;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rusqlite::Connection;
use symbolon_core::config::MAX_PEERS;
use symbolon_core::replica::{Row, Table};
use symbolon_core::wire::row;

use super::atomic_file::AtomicFile;
use super::checksum::Checksums;
use super::fault_points::{DurableStep, FaultPoints};
use super::sqlite::{corruption_error, for_each_table_row};

const PEERS_FILE: AtomicFile =
    AtomicFile { write: DurableStep::WritePeers, rename: DurableStep::RenamePeers, sync: DurableStep::SyncPeers };
const HEADER: &str = "symbolon-peers-v1";
const CHECKSUM_ERROR: &str = "the pinned peers do not match their stored checksum";
/// The longest file that is read, in bytes. A line holds a peer, or a signed statement about a member.
const MAX_FILE_BYTES: u64 = MAX_PEERS as u64 * 16_384;

/// Adds the peers in the file that are missing in the database. If the database was lost, these are all of them. If
/// the file was lost, or a crash left it behind the database, it is written again.
pub(super) fn restore_pins(path: &Path, connection: &Connection, points: &FaultPoints) -> io::Result<()> {
    let copies = read(path)?;
    merge_pins_from_file(connection, copies.as_deref(), points).map_err(io::Error::other)?;

    // Without checksums, the difference could be damage, which must not replace an intact file.
    let may_replace = copies.is_none() || Checksums::read_for_pins(connection).map_err(io::Error::other)?.is_stored();
    if !may_replace || stored_pins(connection).map_err(io::Error::other)? == copies.unwrap_or_default() {
        return Ok(());
    }

    // An error does not keep the node from starting, since the database has the peers.
    match rewrite_peers_file(path, connection, points) {
        Ok(()) => {
            tracing::info!(path = %path.display(), "the pinned peers file was missing or outdated and has been recreated")
        }
        Err(problem) => tracing::warn!(%problem, path = %path.display(), "cannot write the pinned peers file"),
    }
    Ok(())
}

/// The pinned peers in the database, ordered by key.
fn stored_pins(connection: &Connection) -> rusqlite::Result<Vec<Row>> {
    let mut rows = Vec::new();
    for_each_table_row(connection, &[Table::Pinned], |row| rows.push(row))?;
    Ok(rows)
}

/// Verifies the pinned peers in the database, and adds those of the file.
fn merge_pins_from_file(
    connection: &Connection,
    copies: Option<&[Row]>,
    points: &FaultPoints,
) -> rusqlite::Result<()> {
    let rows = stored_pins(connection)?;
    // An older build adds the file's peers without updating the checksum, and may end before its first batch.
    if copies != Some(&rows[..]) && !Checksums::read_for_pins(connection)?.pins_checksum_matches() {
        return Err(corruption_error(CHECKSUM_ERROR));
    }
    let transaction = connection.unchecked_transaction()?;
    for Row { key, value, .. } in copies.unwrap_or_default() {
        transaction.execute("INSERT OR IGNORE INTO pinned (key, value) VALUES (?1, ?2)", (key, value))?;
    }
    Checksums::read_for_pins(&transaction)?.update_pins_checksum(&transaction)?;
    points.run(DurableStep::MergePins, || transaction.commit())
}

/// The rows of the peers file, ordered by key; `None` if the file is missing.
///
/// # Errors
/// The file is unreadable or damaged.
pub fn read(path: &Path) -> io::Result<Option<Vec<Row>>> {
    let text = match fs::metadata(path) {
        Ok(metadata) if metadata.len() > MAX_FILE_BYTES => return Err(damaged_file_error()),
        Ok(_) => fs::read_to_string(path)?,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(e),
    };
    let mut lines = text.lines();
    if lines.next() != Some(HEADER) {
        return Err(damaged_file_error());
    }
    let mut rows = Vec::new();
    for line in lines {
        let (key, value) = line.split_once(' ').ok_or_else(damaged_file_error)?;
        let decode = |text: &str| STANDARD_NO_PAD.decode(text).map_err(|_| damaged_file_error());
        let row = Row { table: Table::Pinned, key: decode(key)?, value: Some(decode(value)?) };
        rows.push(row.upgrade().map_err(|_| damaged_file_error())?);
    }
    rows.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(Some(rows))
}

/// Returns true if the peers file exists and names at least one peer.
pub fn has_peers(path: &Path) -> bool {
    let text = fs::read_to_string(path).unwrap_or_default();
    let mut keys = text.lines().filter_map(|line| STANDARD_NO_PAD.decode(line.split_once(' ')?.0).ok());
    keys.any(|key| !row::is_statement_key(&key))
}

/// Rewrites the peers file atomically from the database.
pub(super) fn rewrite_peers_file(path: &Path, connection: &Connection, points: &FaultPoints) -> io::Result<()> {
    // Damage must not spread to the copy from which the node recovers.
    if !Checksums::read_for_pins(connection).map_err(io::Error::other)?.pins_checksum_matches() {
        return Err(io::Error::other(CHECKSUM_ERROR));
    }
    let rows = stored_pins(connection).map_err(io::Error::other)?;
    let text = encode(rows.into_iter().map(|row| (row.key, row.value.unwrap_or_default())));
    PEERS_FILE.replace(path, text.as_bytes(), points)
}

/// Writes a file with these rows, each a key and a value.
///
/// # Errors
/// An error of the file system.
pub fn write(path: &Path, rows: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> io::Result<()> {
    PEERS_FILE.replace(path, encode(rows).as_bytes(), &FaultPoints::default())
}

fn encode(rows: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> String {
    let mut text = format!("{HEADER}\n");
    for (key, value) in rows {
        text += &format!("{} {}\n", STANDARD_NO_PAD.encode(key), STANDARD_NO_PAD.encode(value));
    }
    text
}

fn damaged_file_error() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "the file is damaged: restore it from a backup, or remove it and pin the peers again",
    )
}

//! Reads and writes the import record, which lists the users already imported from the users file. It is stored next
//! to the identity file, so that it survives the loss of the database.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use symbolon_base::config::IMPORTS_EXTENSION;
use symbolon_base::ports::StoreError;
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{Row, Table};
use symbolon_core::wire::imports::{self, ImportRecord};

use super::atomic_file::AtomicFile;
use super::fault_points::{DurableStep, FaultPoints};

const RECORD_FILE: AtomicFile = AtomicFile {
    write: DurableStep::WriteImports,
    rename: DurableStep::RenameImports,
    sync: DurableStep::SyncImports,
};

/// The path of the import record of the node with this peers file.
pub(super) fn path_for(peers: &Path) -> PathBuf {
    peers.with_extension(IMPORTS_EXTENSION)
}

/// Reads the record as a row; `None` if the file does not exist.
///
/// # Errors
/// The file is unreadable or damaged. That is not a fault of the database, which therefore stays in place.
pub(super) fn read(path: &Path) -> Result<Option<Row>, StoreError> {
    let failed = |source| StoreError::Io { path: path.to_owned(), source };
    let mut bytes = Vec::new();
    match File::open(path) {
        Ok(file) => file.take(imports::MAX_BYTES as u64 + 1).read_to_end(&mut bytes).map_err(failed)?,
        Err(problem) if problem.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(problem) => return Err(failed(problem)),
    };
    let damaged = "the import record is damaged: restore it from a backup, or remove it if the database is intact";
    ImportRecord::from_bytes(&bytes).map_err(|_| failed(io::Error::new(io::ErrorKind::InvalidData, damaged)))?;
    Ok(Some(Row { table: Table::Imports, key: imports::KEY.to_vec(), value: Some(bytes) }))
}

/// The node that the record belongs to. Unlike the identity, it can be read without a passphrase.
pub fn recorded_node(path: &Path) -> Option<NodeId> {
    Some(ImportRecord::from_bytes(&read(path).ok()??.value?).ok()?.node)
}

/// Replaces the record atomically. A failure does not stop the node, whose identity may be on a read-only volume; the
/// next start tries again.
pub(super) fn write(path: &Path, record: &[u8], points: &FaultPoints) {
    if let Err(problem) = RECORD_FILE.replace(path, record, points) {
        tracing::warn!(
            %problem,
            path = %path.display(),
            "cannot write the import record, so a loss of the database may go undetected: make the directory writable"
        );
    }
}

//! Reads and writes the file, next to the node's identity file, that records which cluster the node belongs to. It
//! contains the cluster's public key and the initial membership statements. If
//! it is lost or names a replaced key, the node recreates it from its local data.

use std::io;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::PublicPoint;
use symbolon_core::state::{Roster, Statement, StatementKind};

use crate::crypto::identity::{write_atomically, write_new};

const HEADER: &str = "symbolon-cluster-v1";
/// The longest file that is read, in bytes: as long as the longest roster.
const MAX_FILE_BYTES: u64 = 4 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterFile {
    pub key: PublicPoint,
    /// The signed statements that lead from the cluster key to this node.
    pub statements: Vec<Statement>,
}

impl ClusterFile {
    /// The content of the file for this roster; `None` if the roster has no cluster key.
    pub fn from_roster(roster: &Roster) -> Option<ClusterFile> {
        Some(ClusterFile { key: *roster.key()?, statements: roster.statements().cloned().collect() })
    }

    /// Whether this node joined by an invitation. If so, it also received the list of its peers.
    pub fn has_joined(&self, node: NodeId) -> bool {
        self.statements.iter().any(|statement| is_join(statement) && statement.subject() == node)
    }

    /// Reads the file; `None` if there is none.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn read(path: &Path) -> io::Result<Option<ClusterFile>> {
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the file is damaged: restore it from a backup");
        let text = match std::fs::metadata(path) {
            Ok(metadata) if metadata.len() > MAX_FILE_BYTES => return Err(damaged()),
            Ok(_) => std::fs::read_to_string(path)?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(e),
        };
        let decode = |line: &str| URL_SAFE_NO_PAD.decode(line).ok();
        let mut lines = text.lines();
        let has_header = lines.next() == Some(HEADER);
        let key = lines.next().and_then(decode).and_then(|key| key.try_into().ok()).filter(|_| has_header);
        let statements = lines.map(|line| decode(line).and_then(|bytes| Statement::from_bytes(&bytes)));
        let statements: Option<Vec<Statement>> = statements.collect();
        let (key, statements) = key.zip(statements).ok_or_else(damaged)?;
        Ok(Some(ClusterFile { key, statements }))
    }

    /// Writes the file.
    ///
    /// # Errors
    /// Fails if the file already exists or cannot be written.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        write_new(path, self.to_text().as_bytes(), 0o644)
    }

    /// Writes the file over that of a replaced key, if there is one. Its joins are kept for [`ClusterFile::has_joined`].
    ///
    /// # Errors
    /// The old file cannot be read, or the new one cannot be written.
    pub fn replace(mut self, path: &Path) -> io::Result<()> {
        let earlier = ClusterFile::read(path)?.map(|file| file.statements).unwrap_or_default();
        self.statements.extend(earlier.into_iter().filter(is_join));
        write_atomically(path, self.to_text().as_bytes(), 0o644)
    }

    fn to_text(&self) -> String {
        let statements = self.statements.iter().map(|statement| URL_SAFE_NO_PAD.encode(statement.to_bytes()));
        let lines = [HEADER.to_owned(), URL_SAFE_NO_PAD.encode(self.key)].into_iter().chain(statements);
        lines.map(|line| line + "\n").collect()
    }
}

/// Whether a statement admits a node that presented an invitation.
fn is_join(statement: &Statement) -> bool {
    statement.word == StatementKind::Admit && statement.invitation.is_some()
}

//! Keeps the position of the latest commit in a file next to the identity. A database that is behind this file was
//! replaced by an older copy.
//!
//! The file is written after the commit and never synced. A crash can therefore leave it behind or damaged, which
//! proves nothing, but never ahead.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use symbolon_core::wire::position::WritePosition;

use super::fault_points::{DurableStep, FaultPoints};

const EXTENSION: &str = "position";
/// The most that is read of the file, in bytes.
const MAX_BYTES: u64 = 256;

/// The position file of one node.
pub(super) struct PositionFile {
    path: PathBuf,
    file: Option<File>,
    /// The position of a commit that the file does not have yet.
    pending: Option<WritePosition>,
    has_warned: bool,
}

impl PositionFile {
    /// The position file of the node with this peers file.
    pub(super) fn beside(peers: &Path) -> PositionFile {
        PositionFile { path: peers.with_extension(EXTENSION), file: None, pending: None, has_warned: false }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The stored position; `None` if the file is missing, unreadable or damaged.
    pub(super) fn read(&self) -> Option<WritePosition> {
        let mut text = String::new();
        File::open(&self.path).ok()?.take(MAX_BYTES).read_to_string(&mut text).ok()?;
        WritePosition::parse(&text)
    }

    /// Notes the meta row of a durable commit, for the next [`Self::flush`].
    pub(super) fn record_commit(&mut self, meta: &[u8]) {
        self.pending = WritePosition::from_meta_row(meta);
    }

    /// Stores the position of the latest commit. A failure does not stop the node, whose identity may be on a
    /// read-only volume.
    pub(super) fn flush(&mut self, points: &FaultPoints) {
        let Some(position) = self.pending.take() else { return };
        if let Err(problem) = points.run(DurableStep::WritePosition, || self.write(position).map(drop))
            && !std::mem::replace(&mut self.has_warned, true)
        {
            tracing::warn!(
                %problem,
                path = %self.path.display(),
                "cannot record the database's position, so a rollback may go undetected: make the file writable"
            );
        }
    }

    /// Overwrites the file in place, which requires neither free space nor a change of the directory.
    pub(super) fn write(&mut self, position: WritePosition) -> io::Result<&File> {
        let line = format!("{position}\n");
        let file = match self.file.take() {
            Some(file) => file,
            None => {
                // A command that runs as root must not follow a link in a directory of the node's user.
                let flags = OFlags::CREATE | OFlags::WRONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
                let file = File::from(rustix::fs::open(&self.path, flags, Mode::RUSR | Mode::WUSR)?);
                file.set_len(line.len() as u64)?;
                file
            }
        };
        file.write_all_at(line.as_bytes(), 0)?;
        Ok(self.file.insert(file))
    }
}

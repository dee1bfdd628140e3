//! Replaces the small files beside the identity atomically, so that a crash leaves either the old or the new content.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use super::fault_points::{DurableStep, FaultPoints};

/// The durable steps that replace one file.
pub(super) struct AtomicFile {
    pub(super) write: DurableStep,
    pub(super) rename: DurableStep,
    pub(super) sync: DurableStep,
}

impl AtomicFile {
    /// Creates or replaces the file at `path`, with mode 600.
    pub(super) fn replace(&self, path: &Path, content: &[u8], points: &FaultPoints) -> io::Result<()> {
        let temporary = path.with_added_extension("new");
        let renamed = points
            .run(self.write, || write_new_file(&temporary, content, points))
            .and_then(|()| points.run(self.rename, || fs::rename(&temporary, path)));

        // On a full disk, the partial file would occupy space that the database needs.
        renamed.inspect_err(|_| fs::remove_file(&temporary).unwrap_or_default())?;
        points.run(self.sync, || points.sync_parent_dir(path))
    }
}

fn write_new_file(path: &Path, content: &[u8], points: &FaultPoints) -> io::Result<()> {
    // A crash may have left this name behind. It is removed instead of opened, because it could be a link.
    fs::remove_file(path).or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;

    let mut file = OpenOptions::new().create_new(true).write(true).mode(0o600).open(path)?;
    file.write_all(content)?;
    points.sync_file(&file, path)
}

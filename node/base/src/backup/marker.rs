//! Detects that the disk behind `node.backup_dir` is not mounted, although its path can be created or written.
//!
//! The node stores the same text in a marker file in the destination, and in a record in its data directory. Without a
//! record for the configured path, it adopts whatever directory it finds there.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use symbolon_core::fault::Message;
use symbolon_core::time::Wall;

/// The file in the data directory that has the marker's path on its first line, followed by the marker's text.
const RECORD_FILE: &str = "backup-destination";

/// The error for a destination whose disk may not be mounted.
pub fn destination_changed() -> Message {
    Message::new(
        "backup_destination_changed",
        "`node.backup_dir` is not the directory that this node last backed up to: mount its disk or, if you replaced \
         or emptied it, delete `backup-destination` in the data directory",
        &[],
    )
}

pub(super) struct Marker {
    path: PathBuf,
    record_path: PathBuf,
}

impl Marker {
    pub fn new(path: &Path, data_dir: &Path) -> Marker {
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Marker { path, record_path: data_dir.join(RECORD_FILE) }
    }

    /// Fails if the node has used this path before, and it now leads to another directory.
    pub fn check(&self, has_own_backups: impl FnOnce() -> bool) -> Result<(), String> {
        let is_known = match (self.recorded_text()?, read(&self.path)?) {
            (None, _) => true,
            (Some(recorded), Some(found)) => recorded == found,
            // Older releases wrote no marker, and backups may have been moved to a new disk without it.
            (Some(_), None) => has_own_backups(),
        };
        if is_known { Ok(()) } else { Err(destination_changed().text) }
    }

    /// Adopts a directory that passed the [check](Self::check).
    pub(crate) fn establish(&self, now: Wall) -> Result<(), String> {
        let text = match read(&self.path)? {
            Some(found) if self.recorded_text()?.as_ref() == Some(&found) => return Ok(()),
            Some(found) => found,
            None => {
                // The time makes the text differ from that of a marker that a mounted disk hides. The old record goes
                // first, because a crash must not leave it beside the new marker.
                let text = format!("Symbolon uses this file to detect an unmounted disk. ID: {}\n", now.0);
                fs::remove_file(&self.record_path).unwrap_or_default();
                write(&self.path, &text)?;
                text
            }
        };
        write(&self.record_path, &format!("{}\n{text}", self.path.display()))
    }

    fn recorded_text(&self) -> Result<Option<String>, String> {
        let first_line = format!("{}\n", self.path.display());
        Ok(read(&self.record_path)?.and_then(|record| record.strip_prefix(&first_line).map(str::to_owned)))
    }
}

/// `None` if the file is missing, or empty because its disk was full.
fn read(path: &Path) -> Result<Option<String>, String> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text).filter(|text| !text.is_empty())),
        Err(problem) if problem.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(problem) => Err(format!("{}: {problem}", path.display())),
    }
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    let written = File::create(path).and_then(|mut file| file.write_all(text.as_bytes()).and(file.sync_all()));
    written.map_err(|problem| format!("{}: {problem}", path.display()))
}

//! Reads the recording of one node, from its current file and its rotated file.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::{RecordedEvent, RecordingHeader, VERSION};
use symbolon_engine::text;

/// The last millisecond of the year 9999. Larger times and offsets are clamped, so that sums cannot overflow.
pub(super) const MAX_TIME_MS: i64 = 253_402_300_799_999;

/// The lines that one node recorded.
pub struct Recording {
    pub(super) header: RecordingHeader,
    pub(super) lines: Vec<ParsedLine>,
    /// Lines that could not be read, each with the reason.
    pub unread: Vec<String>,
}

/// A recorded line. Release 12eaf8d does not write the optional fields.
#[derive(Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub(super) struct ParsedLine {
    at_ms: u64,
    monotonic_ms: Option<u64>,
    paused_ms: Option<u64>,
    #[serde(flatten)]
    pub what: RecordedEvent,
}

fn clamp_time_ms(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(MAX_TIME_MS).min(MAX_TIME_MS)
}

impl ParsedLine {
    /// The node's wall clock.
    pub(crate) fn wall_ms(&self) -> i64 {
        clamp_time_ms(self.at_ms)
    }

    /// How long the process did not run just before this line, if the node measured a pause.
    pub fn paused_ms(&self) -> Option<i64> {
        self.paused_ms.map(clamp_time_ms)
    }

    /// The time since an earlier line of the same process by the monotonic clock, if both lines have a reading.
    pub fn elapsed_ms(&self, earlier: &ParsedLine) -> Option<i64> {
        Some(clamp_time_ms(self.monotonic_ms?.checked_sub(earlier.monotonic_ms?)?))
    }

    /// Whether the node started here, as opposed to rotating its file.
    pub(crate) fn is_start(&self) -> bool {
        matches!(&self.what, RecordedEvent::Recording(head) if !head.goes_on)
    }

    pub fn fact(&self) -> Option<&Fact> {
        if let RecordedEvent::Fact(fact) = &self.what { Some(fact) } else { None }
    }
}

impl Recording {
    /// Reads a recording, and the older lines in the file beside it.
    ///
    /// # Errors
    /// The file cannot be read, is not a recording, or has another version.
    pub fn read(path: &Path) -> Result<Recording, String> {
        let name = rotated_path(path);
        let (mut lines, mut unread) = (Vec::new(), Vec::new());
        for path in [name.as_path()].into_iter().filter(|name| name.exists()).chain([path]) {
            // The text is leaked, because facts contain `&'static str`.
            let text: &'static str = text::read_lossy(path)?.leak();
            // A node that crashes while it rotates its file leaves the new one without a complete line.
            let is_torn = !lines.is_empty() && !text.contains('\n');
            if !is_torn {
                check_version(text).map_err(|problem| format!("{}: {problem}", path.display()))?;
            }
            for (place, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
                // After a power failure, a file system may leave zeros in place of the last lines.
                match serde_json::from_str(line.trim_matches('\0')) {
                    Ok(line) => lines.push(line),
                    Err(problem) => {
                        let why = if problem.is_eof() { "is truncated" } else { "is not valid for this version" };
                        unread.push(format!("{}:{}: skipped a line that {why}", path.display(), place + 1));
                    }
                }
            }
        }
        let head = lines.iter().rev().find_map(|line: &ParsedLine| match &line.what {
            RecordedEvent::Recording(head) => Some(head.clone()),
            _ => None,
        });
        let head = head.ok_or_else(|| format!("{}: the first line is truncated", path.display()))?;
        Ok(Recording { header: head, lines, unread })
    }

    /// Reads one recording per node. A rotated file that is listed beside its current file is read only once.
    ///
    /// # Errors
    /// A file cannot be read as a recording, or two files are from the same node.
    pub fn read_all(paths: &[PathBuf]) -> Result<Vec<Recording>, String> {
        let mut recordings: Vec<(&Path, Recording)> = Vec::new();
        for path in paths.iter().filter(|path| !paths.iter().any(|other| rotated_path(other) == **path)) {
            let recording = Recording::read(path)?;
            if let Some((other, _)) = recordings.iter().find(|(_, known)| known.header.node == recording.header.node)
            {
                return Err(format!(
                    "{} and {} are from the same node; list one file per node, and name its rotated file FILE.1",
                    other.display(),
                    path.display()
                ));
            }
            recordings.push((path, recording));
        }
        Ok(recordings.into_iter().map(|(_, recording)| recording).collect())
    }

    /// The node's IDs. There are several if the node was replaced and kept its file.
    pub(super) fn ids(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.lines
            .iter()
            .filter_map(|line| if let RecordedEvent::Recording(head) = &line.what { Some(head.node) } else { None })
    }
}

fn rotated_path(path: &Path) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(".1");
    name.into()
}

/// The first line of a recording names its format and version. Later versions may change everything else.
fn check_version(text: &str) -> Result<(), String> {
    let first = text.trim_start().lines().next().unwrap_or_default();
    let version = || serde_json::from_str::<serde_json::Value>(first).ok()?["recording"]["version"].as_u64();
    match version() {
        Some(version) if version == u64::from(VERSION) => Ok(()),
        Some(version) => Err(format!("unsupported recording format {version}; this version reads format {VERSION}")),
        None => Err("not a node recording; expected a complete copy of the file set in `record.file`".into()),
    }
}

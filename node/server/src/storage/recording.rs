//! Records what happens to this node in a file of bounded size, for `symbolon-sim recording`. The node never waits for that file.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use symbolon_core::crdt::Digest;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::{Head, Line, VERSION, What};
use symbolon_core::state::View;
use tokio::sync::{Notify, watch};

use crate::config::Settings;
use crate::runtime::handle::Handle;
use crate::runtime::ports::{Clock, Observer, Ports};
use crate::runtime::shutdown::stopped;

/// The maximum number of lines queued for the disk. If more pile up, the disk is too slow, and the recording stops.
const QUEUE: usize = 8192;
/// The clocks of peers are recorded this often.
const BEAT: Duration = Duration::from_secs(10);
/// Refused frames of unknown senders are recorded at most this often, so that strangers cannot fill the file.
const STRANGERS_MS: u64 = 1000;
/// How long a stopping node waits for the last lines of the recording to be written.
const MAX_END: Duration = Duration::from_secs(1);

/// A running recording of the node's events. It ends at the first file error, and the node keeps running.
pub struct Recording {
    lines: SyncSender<Line>,
    clock: Arc<dyn Clock>,
    /// The digest that was recorded last.
    digest: Mutex<Option<Digest>>,
    /// When a frame of an unknown sender was recorded last.
    stranger_ms: AtomicU64,
    is_over: AtomicBool,
    written: Arc<Notify>,
}

impl Recording {
    /// Records what a node with these ports does, if its settings name a file for that.
    pub(crate) fn of(settings: &Settings, ports: &mut Ports) -> Option<Arc<Recording>> {
        let path = settings.record_file.clone()?;
        let recording = Recording::begin(path, settings.record_max_bytes, ports.clock.clone());
        ports.observer = recording.clone();
        Some(recording)
    }

    /// Starts recording into this file and a second one beside it, which together hold at most `max_bytes`.
    pub fn begin(path: PathBuf, max_bytes: u64, clock: Arc<dyn Clock>) -> Arc<Recording> {
        let (lines, queue) = sync_channel(QUEUE);
        let written = Arc::new(Notify::new());
        let done = written.clone();
        let write = move || {
            if let Err(problem) = Files::write(&path, max_bytes / 2, &queue) {
                tracing::warn!(
                    path = %path.display(),
                    %problem,
                    "recording stopped after an error; the node continues to run"
                );
            }
            done.notify_one();
        };
        if let Err(problem) = thread::Builder::new().name("recording".into()).spawn(write) {
            tracing::warn!(%problem, "recording is disabled because its thread could not be started");
        }
        let (digest, stranger_ms, is_over) = (Mutex::default(), AtomicU64::new(0), AtomicBool::new(false));
        Arc::new(Recording { lines, clock, digest, stranger_ms, is_over, written })
    }

    fn tell(&self, what: What) {
        if self.is_over.load(Ordering::Relaxed) {
            return;
        }
        let outcome = self.lines.try_send(Line { at: self.clock.now().wall, what });
        if let Err(problem) = outcome {
            self.is_over.store(true, Ordering::Relaxed);
            if let TrySendError::Full(_) = problem {
                tracing::warn!("recording stopped because the disk is too slow; the node continues to run");
            }
        }
    }

    /// Records the clocks of peers from time to time, until the node stops.
    pub(crate) async fn keep_measuring(self: Arc<Self>, handle: Handle, mut stop: watch::Receiver<bool>) {
        loop {
            tokio::select! {
                () = stopped(&mut stop) => return,
                () = tokio::time::sleep(BEAT) => {}
            }
            let peers = handle.report().await.map(|stats| stats.peers).unwrap_or_default();
            let clocks = peers.into_iter().filter_map(|(node, peer)| Some((node, peer.clock_offset_ms?)));
            self.tell(What::Clocks(clocks.collect::<BTreeMap<_, _>>()));
        }
    }

    /// Records that the node has stopped, and waits briefly for that line to be written.
    pub async fn end(&self) {
        self.tell(What::Stopped);
        tokio::time::timeout(MAX_END, self.written.notified()).await.ok();
    }
}

impl Observer for Recording {
    fn booted(&self, view: &Arc<View>) {
        *self.digest.lock().unwrap_or_else(PoisonError::into_inner) = Some(view.cells.root());
        self.tell(What::Recording(Head::of(view)));
    }

    fn published(&self, view: &Arc<View>) {
        let root = view.cells.root();
        let before = self.digest.lock().unwrap_or_else(PoisonError::into_inner).replace(root);
        if before != Some(root) {
            self.tell(What::Digest(root.to_string()));
        }
    }

    fn noted(&self, fact: &Fact) {
        if let Fact::Rejected { from: None, .. } = fact {
            let now_ms = self.clock.now().tick.0.max(1);
            let last_ms = self.stranger_ms.load(Ordering::Relaxed);
            if last_ms != 0 && now_ms < last_ms + STRANGERS_MS {
                return;
            }
            self.stranger_ms.store(now_ms, Ordering::Relaxed);
        }
        self.tell(What::Fact(fact.clone()));
    }
}

/// The current recording file, and the header with which the next file must begin.
struct Files<'a> {
    path: &'a Path,
    max_bytes: u64,
    file: File,
    bytes: u64,
    head: Option<Head>,
}

impl Files<'_> {
    /// Writes lines until the node has stopped.
    fn write(path: &Path, max_bytes: u64, lines: &Receiver<Line>) -> io::Result<()> {
        let (file, bytes) = open(path)?;
        let mut files = Files { path, max_bytes, file, bytes, head: None };
        while let Ok(line) = lines.recv() {
            files.put(&line)?;
            if line.what == What::Stopped {
                break;
            }
        }
        Ok(())
    }

    fn put(&mut self, line: &Line) -> io::Result<()> {
        match (&line.what, &mut self.head) {
            (What::Recording(head), known) => *known = Some(Head { goes_on: true, ..head.clone() }),
            (What::Digest(digest), Some(head)) => head.digest.clone_from(digest),
            _ => {}
        }
        let mut text = serde_json::to_vec(line)?;
        text.push(b'\n');
        if self.bytes + text.len() as u64 > self.max_bytes {
            let mut former = OsString::from(self.path);
            former.push(".1");
            fs::rename(self.path, former)?;
            (self.file, self.bytes) = open(self.path)?;
            if let (false, Some(head)) = (matches!(line.what, What::Recording(_)), self.head.clone()) {
                return self.put(&Line { at: line.at, what: What::Recording(head) }).and_then(|()| self.put(line));
            }
        }
        self.bytes += text.len() as u64;
        self.file.write_all(&text)
    }
}

/// Opens a recording of this format version for appending, or creates one that only its owner can read.
fn open(path: &Path) -> io::Result<(File, u64)> {
    let mut file = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path)?;
    let mut first = String::new();
    BufReader::new(&file).take(1024).read_line(&mut first)?;
    if !first.is_empty() {
        if !first.contains(&format!("\"recording\":{{\"version\":{VERSION},")) {
            let problem =
                "the file exists and is not a recording in the current format: move it, or change record.file";
            return Err(io::Error::new(ErrorKind::AlreadyExists, problem));
        }
        file.set_permissions(Permissions::from_mode(0o600))?;
        // The last line may be torn.
        file.write_all(b"\n")?;
    }
    let bytes = file.metadata()?.len();
    Ok((file, bytes))
}

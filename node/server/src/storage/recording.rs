//! Records this node's events in a file of bounded size, for `symbolon-sim recording`. Writing the file never blocks
//! the node.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use serde::Serialize;
use symbolon_base::config::Settings;
use symbolon_base::ports::{Clock, Observer, Ports};
use symbolon_base::runtime::handle::Handle;
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_core::crdt::Digest;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::{RecordedEvent, RecordingHeader, RecordingLine, VERSION};
use symbolon_core::state::{CollectionInfo, View};
use symbolon_core::time::Now;
use tokio::sync::{Notify, watch};

/// The maximum number of lines queued for the disk. If more pile up, the disk is too slow, and the recording stops.
const QUEUE_CAPACITY: usize = 8192;
/// The clocks of peers are recorded this often.
const PEER_CLOCK_INTERVAL: Duration = Duration::from_secs(10);
/// The node reads its clocks this often, to detect pauses and clock steps.
const CLOCK_SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// A gap of this length between two clock readings is recorded as a pause of the process.
const MIN_PAUSE_MS: u64 = 1500;
/// A line is written at once if the wall clock moves by this much relative to the monotonic clock.
const MIN_CLOCK_STEP_MS: u64 = 250;
/// Rejected frames from unknown senders are recorded at most this often, so that they cannot fill the file.
const UNKNOWN_SENDER_INTERVAL_MS: u64 = 1000;
/// How long a stopping node waits for the last lines of the recording to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The recorded names of `put` and `remove` for each plain collection, such as `set_scope` and `remove_scope`.
static CRUD_REQUEST_NAMES: LazyLock<BTreeMap<&str, [String; 2]>> = LazyLock::new(|| {
    let names = |noun: &str| ["set", "remove"].map(|verb| format!("{verb} {noun}").replace([' ', '-'], "_"));
    CollectionInfo::crud_collections().map(|(kind, plain)| (kind.name, names(plain.noun))).collect()
});

/// A line with the timing fields that tell pauses from clock steps. Readers that do not know them ignore them.
#[derive(Serialize)]
struct TimedLine {
    #[serde(flatten)]
    line: RecordingLine,
    /// The monotonic clock, which starts again with each process.
    monotonic_ms: u64,
    /// How long the process did not run just before this line.
    #[serde(skip_serializing_if = "Option::is_none")]
    paused_ms: Option<u64>,
}

/// A running recording of the node's events. It ends at the first file error, and the node keeps running.
pub struct Recording {
    lines: SyncSender<TimedLine>,
    clock: Arc<dyn Clock>,
    /// The digest that was recorded last.
    last_digest: Mutex<Option<Digest>>,
    /// The latest clock reading. `None` while the node starts or stops, when gaps between readings are normal.
    last_sample: Mutex<Option<Now>>,
    /// When a frame of an unknown sender was recorded last.
    unknown_sender_ms: AtomicU64,
    is_stopped: AtomicBool,
    writer_finished: Arc<Notify>,
}

impl Recording {
    /// Records what a node with these ports does, if its settings name a file for that.
    pub(crate) fn start_if_configured(settings: &Settings, ports: &mut Ports) -> Option<Arc<Recording>> {
        let path = settings.record_file.clone()?;
        let recording = Recording::begin(path, settings.record_max_bytes, ports.clock.clone());
        ports.observer = recording.clone();
        Some(recording)
    }

    /// Starts recording into this file and a second one beside it, which together hold at most `max_bytes`.
    pub fn begin(path: PathBuf, max_bytes: u64, clock: Arc<dyn Clock>) -> Arc<Recording> {
        let (lines, queue) = sync_channel(QUEUE_CAPACITY);
        let written = Arc::new(Notify::new());
        let done = written.clone();
        let write = move || {
            // The current file and the rotated one each get half of the limit.
            if let Err(problem) = RotatingWriter::write(&path, max_bytes / 2, &queue) {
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
        let (digest, unknown_sender_ms, is_stopped) = (Mutex::default(), AtomicU64::new(0), AtomicBool::new(false));
        Arc::new(Recording {
            lines,
            clock,
            last_digest: digest,
            last_sample: Mutex::default(),
            unknown_sender_ms,
            is_stopped,
            writer_finished: written,
        })
    }

    fn record(&self, event: RecordedEvent) {
        self.sample_and_record(Some(event));
    }

    /// Reads the clocks and records `event`. Without an event, writes a line only after a pause or a clock step.
    fn sample_and_record(&self, event: Option<RecordedEvent>) {
        if self.is_stopped.load(Ordering::Relaxed) {
            return;
        }
        // The lock also keeps the lines in the order of their times.
        let mut last_sample = self.last_sample.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.clock.now();
        let before = last_sample.as_mut().map_or(now, |before| std::mem::replace(before, now));
        let elapsed_ms = now.tick.0.saturating_sub(before.tick.0);
        let paused_ms = (elapsed_ms >= MIN_PAUSE_MS).then_some(elapsed_ms);
        let is_stepped = now.wall.0.abs_diff(before.wall.0.saturating_add(elapsed_ms)) >= MIN_CLOCK_STEP_MS;
        let notice = || (paused_ms.is_some() || is_stepped).then(|| RecordedEvent::Clocks(BTreeMap::new()));
        let Some(event) = event.or_else(notice) else { return };
        let line =
            TimedLine { line: RecordingLine { at: now.wall, what: event }, monotonic_ms: now.tick.0, paused_ms };
        let outcome = self.lines.try_send(line);
        if let Err(problem) = outcome {
            self.is_stopped.store(true, Ordering::Relaxed);
            if let TrySendError::Full(_) = problem {
                tracing::warn!("recording stopped because the disk is too slow; the node continues to run");
            }
        }
    }

    /// Records the clocks of peers, pauses and clock steps, until the node stops.
    pub(crate) async fn monitor_clocks(self: Arc<Self>, handle: Handle, mut stop: watch::Receiver<bool>) {
        tokio::select! {
            () = wait_for_stop(&mut stop) => {}
            () = self.record_peer_clocks(&handle) => {}
            () = self.sample_local_clocks() => {}
        }
        *self.last_sample.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    async fn record_peer_clocks(&self, handle: &Handle) {
        loop {
            tokio::time::sleep(PEER_CLOCK_INTERVAL).await;
            let peers = handle.gossip_stats().await.map(|stats| stats.peers).unwrap_or_default();
            let clocks = peers.into_iter().filter_map(|(node, peer)| Some((node, peer.clock_offset_ms?)));
            self.record(RecordedEvent::Clocks(clocks.collect::<BTreeMap<_, _>>()));
        }
    }

    async fn sample_local_clocks(&self) {
        *self.last_sample.lock().unwrap_or_else(PoisonError::into_inner) = Some(self.clock.now());
        loop {
            tokio::time::sleep(CLOCK_SAMPLE_INTERVAL).await;
            self.sample_and_record(None);
        }
    }

    /// Records that the node has stopped, and waits briefly for that line to be written.
    pub async fn end(&self) {
        self.record(RecordedEvent::Stopped);
        tokio::time::timeout(FLUSH_TIMEOUT, self.writer_finished.notified()).await.ok();
    }
}

impl Observer for Recording {
    fn booted(&self, view: &Arc<View>) {
        *self.last_digest.lock().unwrap_or_else(PoisonError::into_inner) = Some(view.cells.root());
        self.record(RecordedEvent::Recording(RecordingHeader::from_view(view)));
    }

    fn published(&self, view: &Arc<View>) {
        let root = view.cells.root();
        let before = self.last_digest.lock().unwrap_or_else(PoisonError::into_inner).replace(root);
        if before != Some(root) {
            self.record(RecordedEvent::Digest(root.to_string()));
        }
    }

    fn noted(&self, fact: &Fact) {
        // The request is recorded already.
        if let Fact::CredentialsChanged { .. } = fact {
            return;
        }
        if let Fact::Rejected { from: None, .. } = fact {
            // Zero is reserved for "never recorded".
            let now_ms = self.clock.now().tick.0.max(1);
            let last_ms = self.unknown_sender_ms.load(Ordering::Relaxed);
            if last_ms != 0 && now_ms < last_ms + UNKNOWN_SENDER_INTERVAL_MS {
                return;
            }
            self.unknown_sender_ms.store(now_ms, Ordering::Relaxed);
        }
        self.record(RecordedEvent::Fact(qualify_request_name(fact.clone())));
    }
}

/// Adds the collection to the name of a `put` or `remove` request. The subject, which names it, is not recorded.
fn qualify_request_name(mut fact: Fact) -> Fact {
    if let Fact::Changed { request, subject, .. } = &mut fact
        && matches!(*request, "put" | "remove")
        && let Some([set, remove]) =
            subject.split('/').next().and_then(|collection| CRUD_REQUEST_NAMES.get(collection))
    {
        *request = if *request == "put" { set.as_str() } else { remove.as_str() };
    }
    fact
}

/// The current recording file, and the header with which the next file must begin.
struct RotatingWriter<'a> {
    path: &'a Path,
    max_bytes: u64,
    file: File,
    bytes: u64,
    header: Option<RecordingHeader>,
}

impl RotatingWriter<'_> {
    /// Writes lines until the node has stopped.
    fn write(path: &Path, max_bytes: u64, lines: &Receiver<TimedLine>) -> io::Result<()> {
        let (file, bytes) = open_recording_file(path)?;
        let mut writer = RotatingWriter { path, max_bytes, file, bytes, header: None };
        while let Ok(line) = lines.recv() {
            writer.append(&line)?;
            if line.line.what == RecordedEvent::Stopped {
                break;
            }
        }
        Ok(())
    }

    fn append(&mut self, timed: &TimedLine) -> io::Result<()> {
        let line = &timed.line;
        match (&line.what, &mut self.header) {
            (RecordedEvent::Recording(head), known) => {
                *known = Some(RecordingHeader { goes_on: true, ..head.clone() })
            }
            (RecordedEvent::Digest(digest), Some(head)) => head.digest.clone_from(digest),
            _ => {}
        }
        let mut text = serde_json::to_vec(timed)?;
        text.push(b'\n');
        if self.bytes + text.len() as u64 > self.max_bytes {
            let mut rotated = OsString::from(self.path);
            rotated.push(".1");
            fs::rename(self.path, rotated)?;
            (self.file, self.bytes) = open_recording_file(self.path)?;
            // Each file starts with a header, so that it can be read without its predecessor.
            if let (false, Some(head)) = (matches!(line.what, RecordedEvent::Recording(_)), self.header.clone()) {
                let line = RecordingLine { at: line.at, what: RecordedEvent::Recording(head) };
                // The header is the first line after the pause, if there was one.
                self.append(&TimedLine { line, ..*timed })?;
                return self.append(&TimedLine { line: timed.line.clone(), paused_ms: None, ..*timed });
            }
        }
        self.bytes += text.len() as u64;
        self.file.write_all(&text)
    }
}

/// Opens a recording of this format version for appending, or creates one that only its owner can read.
fn open_recording_file(path: &Path) -> io::Result<(File, u64)> {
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

//! Plays back what real nodes recorded: it reads their files, puts the lines of all nodes in order, and makes a history of them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::{Head, Line, VERSION, What};
use symbolon_engine::report::words;
use time::OffsetDateTime;

use super::{History, Kind, MOST, Recorder, Weight};

/// A running node writes to its recording more often than this. After such a silence a node was killed or paused, its
/// disk was full, or its clock was set.
const SILENCE_MS: u64 = 25_000;
/// A clock that moved by more than this, against the clock of the first node, gets an entry in the history.
const CLOCK_MS: u64 = 100;

/// A recorded line with its time and its node. The line is `None` where a recording breaks off.
type Played<'a> = (u64, usize, Option<&'a What>);

pub struct Recording {
    head: Head,
    lines: Vec<Line>,
    /// Lines that could not be read, each with the reason.
    pub unread: Vec<String>,
}

impl Recording {
    /// Reads a recording, and the older lines in the file beside it.
    ///
    /// # Errors
    /// The file cannot be read, is no recording, or has another version.
    pub fn read(path: &Path) -> Result<Recording, String> {
        let mut former = OsString::from(path);
        former.push(".1");
        let former = PathBuf::from(former);
        let (mut lines, mut unread) = (Vec::new(), Vec::new());
        for path in [former.as_path()].into_iter().filter(|former| former.exists()).chain([path]) {
            let bytes = std::fs::read(path).map_err(|problem| format!("{}: {problem}", path.display()))?;
            // The text is leaked, because facts contain `&'static str`.
            let text: &'static str = String::from_utf8_lossy(&bytes).into_owned().leak();
            check_version(text).map_err(|problem| format!("{}: {problem}", path.display()))?;
            for (place, line) in text.lines().enumerate().filter(|(_, line)| !line.is_empty()) {
                match serde_json::from_str(line) {
                    Ok(line) => lines.push(line),
                    Err(problem) => {
                        let why = if problem.is_eof() { "is truncated" } else { "is not valid for this version" };
                        unread.push(format!("{}:{}: skipped a line that {why}", path.display(), place + 1));
                    }
                }
            }
        }
        let head = lines.iter().rev().find_map(|line: &Line| match &line.what {
            What::Recording(head) => Some(head.clone()),
            _ => None,
        });
        let head = head.ok_or_else(|| format!("{}: the first line is truncated", path.display()))?;
        Ok(Recording { head, lines, unread })
    }

    /// How far another node's clock was ahead, as this node measured it, at each line with such a measurement.
    fn clocks_of<'a>(&'a self, other: &'a Recording) -> impl Iterator<Item = Option<i64>> + 'a {
        self.lines.iter().map(|line| match &line.what {
            What::Clocks(clocks) => clocks.get(&other.head.node).copied(),
            _ => None,
        })
    }

    /// How far another node's clock is ahead at each line. This node's next measurement is used, unless its clock was
    /// set in between; otherwise the previous measurement is used.
    fn ahead(&self, other: &Recording) -> Vec<i64> {
        let mut ahead: Vec<Option<i64>> = self.clocks_of(other).collect();
        let is_set = |at: usize| {
            let (before, after) = (self.lines[at - 1].at.0, self.lines[at].at.0);
            after < before || after - before > SILENCE_MS
        };
        for at in (1..ahead.len()).rev().filter(|at| !is_set(*at)) {
            ahead[at - 1] = ahead[at - 1].or(ahead[at]);
        }
        let mut last = ahead.iter().flatten().next().copied().unwrap_or_default();
        let known = |ahead: Option<i64>| {
            last = ahead.unwrap_or(last);
            last
        };
        ahead.into_iter().map(known).collect()
    }
}

/// The first line of a recording names its format and version. Later versions may change everything else.
fn check_version(text: &str) -> Result<(), String> {
    let first = text.lines().next().unwrap_or_default();
    let version = || serde_json::from_str::<serde_json::Value>(first).ok()?["recording"]["version"].as_u64();
    match version() {
        Some(version) if version == u64::from(VERSION) => Ok(()),
        Some(version) => Err(format!("unsupported recording format {version}; this version reads format {VERSION}")),
        None => Err("not a node recording; expected the file set in `record.file`".into()),
    }
}

/// One line of text for each node but the first, which says how far its clock was from the clock of the first node.
pub fn clocks(recordings: &[Recording]) -> Vec<String> {
    let Some((first, others)) = recordings.split_first() else { return Vec::new() };
    let line = |other: &Recording| {
        let (name, by) = (&other.head.name, &first.head.name);
        let behind: Vec<i64> = other.clocks_of(first).flatten().collect();
        match (behind.iter().max(), behind.iter().min()) {
            (Some(most), Some(least)) => {
                format!(
                    "clock of {name}: {:+} to {:+} ms relative to {by}",
                    most.saturating_neg(),
                    least.saturating_neg()
                )
            }
            _ => format!("clock of {name}: never compared with {by}; assumed to be correct"),
        }
    };
    others.iter().map(line).collect()
}

/// The history of the last `last_ms` milliseconds, by the clock of the first node.
pub fn history(recordings: &[Recording], last_ms: u64) -> History {
    let lines = in_order(recordings);
    let (begin_ms, end_ms) = (lines.first().map_or(0, |line| line.0), lines.last().map_or(0, |line| line.0));
    let since_ms = begin_ms.max(end_ms.saturating_sub(last_ms));
    let wanted = lines.partition_point(|line| line.0 < since_ms);
    // Each recorded line makes at most three history entries.
    let first = wanted.max(lines.len().saturating_sub(MOST / 3));
    let since_ms = lines.get(first).map_or(since_ms, |line| line.0);
    let (names, ids) = recordings.iter().map(|one| (one.head.name.clone(), one.head.node)).unzip();
    let recorder = Recorder::new(names, ids, None);
    let clocks = vec![0; recordings.len()];
    let mut player = Player { recordings, recorder, clocks, silent: BTreeSet::new(), cut: None, day: None };
    for (_, node, what) in &lines[..first] {
        player.recorder.holds(*node, digest(*what));
    }
    for (at_ms, node, what) in &lines[first..] {
        player.recorder.at(at_ms - since_ms);
        player.begin_day(*at_ms);
        player.play(*node, *what);
    }
    History { since_ms: Some(since_ms), left_out: first - wanted, ..player.recorder.finish() }
}

/// The recorded lines of all nodes, sorted by the first node's clock. Each node's own lines keep their order.
fn in_order(recordings: &[Recording]) -> Vec<Played<'_>> {
    let mut all = Vec::new();
    for (node, recording) in recordings.iter().enumerate() {
        let ahead = if node == 0 { vec![0; recording.lines.len()] } else { recording.ahead(&recordings[0]) };
        let mut now_ms = 0;
        for (line, ahead) in recording.lines.iter().zip(ahead) {
            let begins = matches!(&line.what, What::Recording(head) if !head.goes_on);
            if begins && now_ms > 0 {
                all.push((now_ms, node, None));
            }
            now_ms = line.at.0.saturating_add_signed(ahead).max(now_ms);
            all.push((now_ms, node, Some(&line.what)));
        }
    }
    let end_ms = all.iter().map(|line| line.0).max().unwrap_or_default();
    for node in 0..recordings.len() {
        let last_ms = all.iter().rfind(|line| line.1 == node).map_or(0, |line| line.0);
        if end_ms - last_ms > SILENCE_MS {
            all.push((last_ms, node, None));
        }
    }
    all.sort_by_key(|line| line.0);
    all
}

/// The digest of a node's state after a recorded line, or `Some(None)` if the node is down. Most lines have no digest.
fn digest(what: Option<&What>) -> Option<Option<&str>> {
    match what {
        Some(What::Recording(head)) => Some(Some(&head.digest)),
        Some(What::Digest(digest)) => Some(Some(digest)),
        Some(What::Stopped) | None => Some(None),
        Some(What::Fact(_) | What::Clocks(_)) => None,
    }
}

/// Turns recorded lines into history entries.
struct Player<'a> {
    recordings: &'a [Recording],
    recorder: Recorder,
    /// How far the clock of each node is ahead of that of the first node, as last reported.
    clocks: Vec<i64>,
    /// Pairs of nodes of which one has lost contact with the other.
    silent: BTreeSet<(usize, usize)>,
    cut: Option<u64>,
    day: Option<u64>,
}

impl Player<'_> {
    fn begin_day(&mut self, at_ms: u64) {
        let day = Some(at_ms / 86_400_000);
        if self.day != day {
            self.day = day;
            let date = OffsetDateTime::from_unix_timestamp((at_ms / 1000) as i64).map(|time| time.date().to_string());
            self.recorder.entry(None, Kind::Scene { title: date.unwrap_or_default() });
        }
    }

    fn play(&mut self, node: usize, what: Option<&What>) {
        if what == Some(&What::Stopped) {
            return self.recorder.down(node);
        }
        let was_up = self.recorder.is_up(node);
        self.recorder.holds(node, digest(what));
        let Some(what) = what else {
            let broken = Kind::Noted { what: "recording ends unexpectedly".into(), weight: Weight::Alarm };
            return if was_up {
                self.recorder.entry(Some(node), broken)
            };
        };
        match what {
            What::Recording(head) if !head.goes_on => self.recorder.entry(Some(node), Kind::Up { kept: true }),
            What::Fact(Fact::PeerLost { peer, name, reason, silent_ms }) => {
                let why = reason.map_or(String::new(), |reason| format!(" (rejected: {})", reason.name()));
                self.note(node, format!("{name} is unreachable{why}; no message for {}", words::span(*silent_ms)));
                self.part(node, *peer, true);
            }
            What::Fact(Fact::PeerBack { peer, name, away_ms }) => {
                self.note(node, format!("{name} is reachable again after {}", words::span(*away_ms)));
                self.part(node, *peer, false);
            }
            What::Fact(fact) => self.recorder.fact(node, fact),
            What::Clocks(clocks) => {
                let ahead = clocks.get(&self.recordings[0].head.node).map_or(0, |first| first.saturating_neg());
                if node > 0 && ahead.abs_diff(self.clocks[node]) > CLOCK_MS {
                    self.clocks[node] = ahead;
                    self.recorder.clock(node, ahead, true);
                }
            }
            What::Recording(_) | What::Digest(_) | What::Stopped => {}
        }
    }

    fn note(&mut self, node: usize, what: String) {
        self.recorder.entry(Some(node), Kind::Noted { what, weight: Weight::News });
    }

    /// Records that a node has lost or regained contact with a peer. The cluster counts as split once no node of one
    /// side has contact with any node of the other.
    fn part(&mut self, node: usize, peer: NodeId, is_lost: bool) {
        let Some(peer) = self.recordings.iter().position(|one| one.head.node == peer) else { return };
        let pair = (node.min(peer), node.max(peer));
        match is_lost {
            true => self.silent.insert(pair),
            false => self.silent.remove(&pair),
        };
        let links: BTreeSet<_> = self.silent.iter().flat_map(|&(one, other)| [(one, other), (other, one)]).collect();
        match (words::sides(self.recordings.len(), &links), self.cut) {
            (Some(_), None) => self.cut = Some(self.recorder.cut(None, links.into_iter().collect())),
            (None, Some(_)) => self.recorder.mended(self.cut.take()),
            (Some(_), Some(_)) | (None, None) => {}
        }
    }
}

//! The invariant `economy`: unless a round fails, a node sends nothing to a peer more than a few times, a large
//! delta is repeated only to acknowledge the peer's changes, and rounds that make no progress are not repeated without
//! a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, Hash};

use foldhash::fast::FixedState;
use symbolon_core::crdt::{Cell, Digest};
use symbolon_core::state::{Activity, Value, View};
use symbolon_core::wire::message::{DeltaPart, Message};

use super::{GossipMonitor, Input, SentFrame};
use crate::checks::{Evidence, Invariant, Scene, Violation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "economy",
    statement: "Unless a round fails, a node sends nothing to a peer more than a few times, and repeats a large \
                delta only to acknowledge the peer's changes.",
    evidence: Evidence::Mutant("former-incarnation-acknowledges"),
    observer: None,
    only_in: None,
};

/// The rounds of two nodes cross, so each may repeat what the other has not acknowledged yet.
const MAX_COPIES: u8 = 10;
/// Manual: "To avoid sending a delta of more than 256 cells twice, …"
const LARGE_DELTA_CELLS: usize = 256;
/// Parts that are already in transit cannot be withheld.
const MAX_REPEATED_PARTS: usize = 2;
/// Peers continue their paused deltas before these count as stalled. Only the start of that period is checked.
const CHECKED_PAUSE_DIVISOR: u32 = 4;
/// Each scheduled round may be followed by a few more, which find that the exchange makes no progress.
const MAX_FUTILE_ROUNDS_PER_INTERVAL: u64 = 5;

/// What a process has sent to one peer.
#[derive(Default)]
pub(super) struct Copies {
    /// How often each item was sent, by its kind and hash.
    counts: BTreeMap<(&'static str, u64), u8>,
    /// The number of the latest delta, and the number of cells in each of its parts.
    delta: (u64, Vec<usize>),
    /// When the first part of that delta was sent.
    delta_began_ms: u64,
    /// Whether its latest part was sent in a request.
    is_delta_pushed: bool,
    /// Whether the peer's last message had a part. Until its delta is complete, it acknowledges no cells.
    is_peer_sending: bool,
    /// Whether that part was not the last of its delta.
    is_peer_sending_parts: bool,
    /// The digests of the records and of the expiring entries in the peer's last message.
    peer_digests: Option<(Digest, Digest)>,
    /// For each of the [`repair_fields`], the number of consecutive messages that had it.
    repairs: [u8; 6],
    futile: Option<FutileRounds>,
}

/// Consecutive rounds of a process whose messages show the same progress.
struct FutileRounds {
    progress: u64,
    began_ms: u64,
    count: u64,
}

/// The parts of large deltas that were sent to a process, without the first [`LARGE_DELTA_CELLS`] cells of each.
#[derive(Default)]
pub(super) struct BulkTransfers {
    /// The hash of each cell, with the node that sent it last.
    cells: BTreeMap<u64, usize>,
    repeated_parts: usize,
    /// When the first of these deltas began.
    began_ms: Option<u64>,
}

fn hash(item: impl Hash) -> u64 {
    FixedState::with_seed(0).hash_one(item)
}

fn cell_hash(cell: &Cell<Value>) -> u64 {
    cell.context().fold(0, |sum, dot| hash((sum, dot.replica.incarnation.0, dot.seq)))
}

/// The kind and the hash of each item in a message.
fn items(message: &Message, sender: &View) -> impl Iterator<Item = (&'static str, u64)> {
    // A large cell is sent in fragments, and each change of it repeats those that did not change.
    let cells = message.part.iter().flat_map(|part| &part.cells);
    let cells = cells.map(|(key, cell)| ("cell", hash((cell_hash(cell), sender.cells.get(key).map(cell_hash)))));
    // An entry that changed repeatedly can be in every message of a backlog.
    let entries = message.arrivals.iter().filter(|_| !message.has_more_arrivals);
    let entries = entries.map(|it| ("expiring entry", hash((it.kind, it.id, it.expiry.0, it.value.bytes()))));
    // A peer may have no use for the record of a former incarnation.
    let records =
        message.records.iter().filter(|(_, signature)| sender.nodes.values().any(|it| it.signature == *signature));
    let records = records.map(|(_, signature)| ("record", hash(signature)));
    let audit = message.audit_entries.iter().map(|(number, _)| ("audit entry", hash(number)));
    cells.chain(entries).chain(records).chain(audit)
}

/// The fields that only repair a difference or a loss, each with whether a message has it without an evident need.
fn repair_fields(message: &Message, sender: &View, peer: Option<(Digest, Digest)>) -> [(&'static str, bool); 6] {
    let (records, entries) = peer.unzip();
    [
        ("the whole version vector", message.base == 0),
        ("a request for the whole version vector", message.resync),
        (
            "the list of record versions",
            !message.record_versions.is_empty() && records == Some(message.record_digest),
        ),
        ("the digests of all epochs", message.epochs.is_some() && entries == Some(message.expiring)),
        ("the digests of all buckets", !message.buckets.is_empty()),
        ("a request to pause", message.wants_pause && sender.may(Activity::Validate)),
    ]
}

/// A hash of the sender's state, and of its position in each transfer.
fn progress(message: &Message) -> u64 {
    let state = (message.number, message.digest.0, message.expiring.0, message.record_digest.0);
    let delta = (message.part.as_ref().map(|part| part.index), message.want);
    let last_entry = message.arrivals.last().map(|entry| entry.id);
    hash((state, delta, last_entry, message.audit_stored))
}

impl Copies {
    pub(super) fn record_arrival(&mut self, message: &Message) {
        self.is_peer_sending = message.part.is_some();
        self.is_peer_sending_parts = message.part.as_ref().is_some_and(|part| !part.last);
        self.peer_digests = Some((message.record_digest, message.expiring));
        if message.resync {
            self.repairs[0] = 0; // The peer requested the whole vector, and its requests are counted separately.
        }
    }

    /// Returns the name of a field that too many consecutive messages have had.
    fn record_repairs(&mut self, message: &Message, sender: &View) -> Option<&'static str> {
        let fields = repair_fields(message, sender, self.peer_digests);
        self.repairs.iter_mut().zip(fields).fold(None, |excessive, (count, (name, is_present))| {
            *count = if is_present { count.saturating_add(1) } else { 0 };
            excessive.or((*count > MAX_COPIES).then_some(name))
        })
    }

    /// Whether this message replaces a pushed delta while the peer sends one. Manual: "If the peer begins to repeat a
    /// delta of several parts, the sender restarts its own with a newer vector."
    fn replaces_pushed_delta(&self, message: &Message) -> bool {
        self.delta.0 != message.number && self.is_delta_pushed && self.is_peer_sending
    }

    /// Forgets the cells of a delta that restarts to acknowledge the peer's delta of several parts. Each such delta of
    /// the peer justifies one more copy.
    fn record_restart(&mut self, message: &Message) {
        if message.part.is_some() && self.delta.0 != message.number && self.is_peer_sending_parts {
            self.counts.retain(|(kind, _), _| *kind != "cell");
        }
    }

    /// Records a part, and returns the number of cells that precede it in its delta.
    fn record_part(&mut self, message: &Message, part: &DeltaPart, at_ms: u64) -> usize {
        if self.delta.0 != message.number {
            self.delta = (message.number, Vec::new());
            self.delta_began_ms = at_ms;
        }
        self.is_delta_pushed = message.answers.is_none();

        let sizes = &mut self.delta.1;
        if sizes.len() == part.index as usize {
            sizes.push(part.cells.len());
        }
        sizes.iter().take(part.index as usize).sum()
    }
}

impl GossipMonitor {
    /// A caller, a write or another node's request can each justify a round that repeats the previous one.
    pub(super) fn record_cause_of_rounds(&mut self, scene: &Scene<'_>, input: Input) {
        let sender = match input {
            Input::Request { hash, .. } => self.frames.get(&hash).map(|frame| frame.from),
            Input::Call | Input::Written(_) => None,
            Input::Reply { .. }
            | Input::Failure { .. }
            | Input::ProbeAnswer { .. }
            | Input::WriteFailed
            | Input::Other => return,
        };
        for (peer, link) in self.processes[scene.node].links.iter_mut().enumerate() {
            link.copies.futile.take_if(|_| sender != Some(peer));
            if matches!(input, Input::Call) {
                link.copies.repairs = Default::default();
            }
        }
    }

    pub(super) fn record_round_progress(&mut self, scene: &Scene<'_>, request: &SentFrame, reply: &SentFrame) {
        let progress = hash([request, reply].map(|frame| frame.data().map(progress)));
        let futile = &mut self.processes[scene.node].links[request.to].copies.futile;
        futile.take_if(|futile| futile.progress != progress);
        futile.get_or_insert(FutileRounds { progress, began_ms: scene.at_ms, count: 0 }).count += 1;
    }

    /// Checks the messages that add nothing to those before them.
    fn check_repetition(&mut self, scene: &Scene<'_>, frame: &SentFrame, message: &Message) -> Result<(), Violation> {
        let is_working = self.is_working(frame.from, frame.to);
        let (peer, copies) = (scene.name(frame.to), &mut self.processes[frame.from].links[frame.to].copies);
        if let Some(FutileRounds { began_ms, count, .. }) = copies.futile {
            let elapsed_ms = scene.at_ms - began_ms;
            // A node that is catching up also schedules rounds by the round timeout.
            let config = scene.plan.gossip.config();
            let interval = match frame.view.may(Activity::Validate) {
                true => config.interval,
                false => config.interval.min(config.round_timeout),
            };
            let intervals = elapsed_ms / (interval.as_millis() as u64).max(1);
            if count > u64::from(MAX_COPIES) + (1 + intervals) * MAX_FUTILE_ROUNDS_PER_INTERVAL {
                return Err(
                    INVARIANT.violation(format!("{count} rounds with {peer} in {elapsed_ms} ms made no progress"))
                );
            }
        }
        match is_working.then(|| copies.record_repairs(message, &frame.view)).flatten() {
            Some(field) => {
                Err(INVARIANT.violation(format!("every message to {peer} has {field}, although no round failed")))
            }
            None => Ok(()),
        }
    }

    pub(super) fn check_economy(&mut self, scene: &Scene<'_>, frame: &SentFrame) -> Result<(), Violation> {
        let Some(message) = frame.data() else { return Ok(()) };
        match self.is_working(frame.from, frame.to) {
            _ if message.answers.is_some() => {}
            true => scene.tally.add_verdicts(INVARIANT.name, 1),
            false => scene.tally.add_exempt(INVARIANT.name, "round failed", 1),
        }

        self.check_repetition(scene, frame, message)?;
        // Anti-entropy sends all entries of each epoch that differs.
        for (node, peer) in
            [(frame.from, frame.to), (frame.to, frame.from)].into_iter().filter(|_| message.epochs.is_some())
        {
            self.processes[node].links[peer].copies.counts.clear();
        }
        // A pushed transfer may restart to acknowledge the peer's changes, and then repeats its cells.
        if self.processes[frame.from].links[frame.to].copies.replaces_pushed_delta(message) {
            self.processes[frame.to].bulk.cells.retain(|_, sender| *sender != frame.from);
        }
        // A node whose rounds fail asks for everything that it has not acknowledged.
        let is_working = self.is_working(frame.from, frame.to);
        let (peer, copies) = (scene.name(frame.to), &mut self.processes[frame.from].links[frame.to].copies);
        copies.record_restart(message);
        let is_counted = |(kind, _): &(&str, u64)| is_working && !(*kind == "cell" && copies.is_peer_sending);
        for (kind, hash) in BTreeSet::from_iter(items(message, &frame.view).filter(is_counted)) {
            let count = copies.counts.entry((kind, hash)).or_default();
            *count = count.saturating_add(1);
            if *count > MAX_COPIES {
                return Err(INVARIANT.violation(format!(
                    "the same {kind} was sent to {peer} {count} times, although no round failed"
                )));
            }
        }
        let Some(part) = message.part.as_ref().filter(|part| !part.cells.is_empty()) else { return Ok(()) };
        if copies.record_part(message, part, scene.at_ms) <= LARGE_DELTA_CELLS {
            return Ok(());
        }
        let delta_began_ms = copies.delta_began_ms;

        let receiver = &mut self.processes[frame.to];
        let bulk = &mut receiver.bulk;
        // Only a node that is catching up asks its other peers to pause.
        let is_catching_up = receiver.view.as_ref().is_some_and(|view| !view.may(Activity::Validate));
        let pause = scene.plan.gossip.config().thresholds.delta_stall_timeout / CHECKED_PAUSE_DIVISOR;
        let is_exclusive =
            is_catching_up && scene.at_ms < *bulk.began_ms.get_or_insert(delta_began_ms) + pause.as_millis() as u64;
        let sender = (!is_exclusive).then_some(frame.from);
        let hashes = part.cells.iter().map(|(_, cell)| hash((sender, cell_hash(cell))));
        let repeated = hashes.filter_map(|hash| bulk.cells.insert(hash, frame.from)).count();
        bulk.repeated_parts += usize::from(repeated > part.cells.len() / 2);
        if bulk.repeated_parts > MAX_REPEATED_PARTS {
            return Err(
                INVARIANT.violation(format!("a large delta was sent to {peer} twice, although no round failed"))
            );
        }
        Ok(())
    }
}

//! The invariant `economy`: unless a round fails, a node sends nothing to a peer more than a few times, and a large
//! delta is transferred only once.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, Hash};

use foldhash::fast::FixedState;
use symbolon_core::crdt::Cell;
use symbolon_core::state::{Activity, Value, View};
use symbolon_core::wire::message::{DeltaPart, Message};

use super::{GossipMonitor, Scene, SentFrame, Violation};

/// The rounds of two nodes cross, so each may repeat what the other has not acknowledged yet.
const MAX_COPIES: u8 = 10;
/// Manual: "To avoid sending a delta of more than 256 cells twice, …"
const LARGE_DELTA_CELLS: usize = 256;
/// Parts that are already in transit cannot be withheld.
const MAX_REPEATED_PARTS: usize = 2;
/// A peer continues a paused delta after this time.
const MAX_PAUSE_MS: u64 = 60_000;

/// What a process has sent to one peer.
#[derive(Default)]
pub(super) struct Copies {
    /// How often each item was sent, by its hash.
    counts: BTreeMap<u64, u8>,
    /// The number of the latest delta, and the number of cells in each of its parts.
    delta: (u64, Vec<usize>),
    /// Whether the peer's last message had a part. Until its delta is complete, it acknowledges no cells.
    pub is_peer_sending: bool,
}

/// The parts of large deltas that were sent to a process, without the first [`LARGE_DELTA_CELLS`] cells of each.
#[derive(Default)]
pub(super) struct BulkTransfers {
    cells: BTreeSet<u64>,
    repeated_parts: usize,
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
    let cells = message.part.iter().flat_map(|part| &part.cells).map(|(_, cell)| ("cell", cell_hash(cell)));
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

impl Copies {
    /// Records a part, and returns the number of cells that precede it in its delta.
    fn record_part(&mut self, number: u64, part: &DeltaPart) -> usize {
        if self.delta.0 != number {
            self.delta = (number, Vec::new());
        }
        let sizes = &mut self.delta.1;
        if sizes.len() == part.index as usize {
            sizes.push(part.cells.len());
        }
        sizes.iter().take(part.index as usize).sum()
    }
}

impl GossipMonitor {
    pub(super) fn check_economy(&mut self, scene: &Scene<'_>, frame: &SentFrame) -> Result<(), Violation> {
        let Some(message) = frame.data() else { return Ok(()) };
        // Anti-entropy sends all entries of each epoch that differs.
        for (node, peer) in
            [(frame.from, frame.to), (frame.to, frame.from)].into_iter().filter(|_| message.epochs.is_some())
        {
            self.processes[node].links[peer].copies.counts.clear();
        }
        // A node whose rounds fail asks for everything that it has not acknowledged.
        let is_working = self.is_working(frame.from, frame.to);
        let (peer, copies) = (scene.name(frame.to), &mut self.processes[frame.from].links[frame.to].copies);
        let is_counted = |(kind, _): &(&str, u64)| is_working && !(*kind == "cell" && copies.is_peer_sending);
        for (kind, hash) in BTreeSet::from_iter(items(message, &frame.view).filter(is_counted)) {
            let count = copies.counts.entry(hash).or_default();
            *count = count.saturating_add(1);
            if *count > MAX_COPIES {
                return Err((
                    "economy",
                    format!("the same {kind} was sent to {peer} {count} times, although no round failed"),
                ));
            }
        }
        let Some(part) = message.part.as_ref().filter(|part| !part.cells.is_empty()) else { return Ok(()) };
        if copies.record_part(message.number, part) <= LARGE_DELTA_CELLS {
            return Ok(());
        }
        let receiver = &mut self.processes[frame.to];
        let bulk = &mut receiver.bulk;
        // Only a node that is catching up asks its other peers to pause.
        let is_catching_up = receiver.view.as_ref().is_some_and(|view| !view.may(Activity::Validate));
        let is_exclusive =
            is_catching_up && scene.at_ms < *bulk.began_ms.get_or_insert(scene.at_ms) + MAX_PAUSE_MS / 2;
        let sender = (!is_exclusive).then_some(frame.from);
        let repeated =
            part.cells.iter().filter(|(_, cell)| !bulk.cells.insert(hash((sender, cell_hash(cell))))).count();
        bulk.repeated_parts += usize::from(repeated > part.cells.len() / 2);
        if bulk.repeated_parts > MAX_REPEATED_PARTS {
            return Err(("economy", format!("a large delta was sent to {peer} twice, although no round failed")));
        }
        Ok(())
    }
}

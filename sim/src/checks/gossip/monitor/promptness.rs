//! The invariant `promptness`: a working link is never idle while one side lacks data that the other must send it,
//! and each peer is contacted once per heartbeat. Idle time is independent of the latency and of the amount of data.

use std::collections::VecDeque;
use std::sync::Arc;

use symbolon_core::crdt::{EPOCH_MS, VersionVector};
use symbolon_core::gossip::{BATCHED_PUSH_DELAY, PUSH_PEERS};
use symbolon_core::replica::{CallId, Effect, Fact, Row, Table, WriteId};
use symbolon_core::state::{EntryId, View};
use symbolon_core::time::Wall;
use symbolon_core::wire::row;

use super::{GossipMonitor, Input, SentFrame};
use crate::checks::{Evidence, Invariant, Scene, Violation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "promptness",
    statement: "A working link is never idle while data must be sent, and carries all data in bounded time.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

/// Allows for the delay that combines changes into one push.
const PUSH_DELAY_MS: u64 = 20;

/// Data that one node must send to another.
#[derive(Clone)]
enum Item {
    Changes(VersionVector),
    Entry(EntryId, Wall),
    /// The key and the value of its row.
    AuditEntry(Arc<(Vec<u8>, Vec<u8>)>),
    /// A version of the sender's record.
    Record(u64),
    /// All expiring entries of this state.
    Entries(Arc<View>),
}

/// What callers have changed in writes that are not durable yet.
#[derive(Default)]
pub(super) struct PendingChanges(VecDeque<(WriteId, Item)>);

/// What a process must send to one peer.
#[derive(Default)]
pub(super) struct Backlog {
    /// Each item with the time since which it is due.
    items: Vec<(u64, Item)>,
    /// When a message from the peer last arrived, or a round with it failed.
    active_ms: u64,
    /// Whether the peer has paused the process's delta, or has completed it without learning of later changes.
    is_excused: bool,
    /// Whether the process's last message was a reply with only the older part of its audit entries. The peer cannot
    /// know that more remain. Manual: "An entry can arrive later than its change: ... behind a backlog".
    has_audit_backlog: bool,
    /// If the process's last reply sent a part to an abandoned round: until when it may wait for the next request.
    /// Manual: "A reply that is lost or too late delays the remaining cells".
    awaits_request_until_ms: u64,
}

impl PendingChanges {
    pub(super) fn record_write(&mut self, id: WriteId, batch: &[Row], is_for_caller: bool) {
        for Row { table, key, value } in batch.iter().filter(|_| is_for_caller) {
            let item = value.as_ref().and_then(|value| match table {
                Table::Expiring => {
                    let (kind, id, expiry, _) = row::read_entry(key, value).ok()?;
                    Some(Item::Entry(EntryId::new(kind, id), expiry))
                }
                Table::Audit => {
                    let is_replicated = str::from_utf8(value).ok()?.contains("\"entry_id\":");
                    is_replicated.then(|| Item::AuditEntry(Arc::new((key.clone(), value.clone()))))
                }
                _ => None,
            });
            self.0.extend(item.map(|item| (id, item)));
        }
    }
}

impl Backlog {
    pub(super) fn record_arrival(&mut self, scene: &Scene<'_>, frame: &SentFrame) {
        self.active_ms = scene.at_ms;
        self.is_excused |= frame.data().is_some_and(|message| message.wants_pause);
    }

    pub(super) fn record_departure(&mut self, frame: &SentFrame) {
        let Some(message) = frame.data() else { return };
        match &message.part {
            Some(part) if part.index > 0 => self.is_excused |= part.last,
            _ => self.is_excused = false,
        }
        let sent = &message.audit_entries;
        let omits_latest = || {
            let latest = self.items.iter().rev().find_map(|(_, item)| item.audit_line());
            latest.is_some_and(|latest| sent.iter().all(|(_, (_, line))| **line != *latest))
        };
        self.has_audit_backlog = message.answers.is_some() && !sent.is_empty() && omits_latest();
    }

    pub(super) fn record_reply(&mut self, scene: &Scene<'_>, reply: &SentFrame, is_awaited: bool) {
        let Some(message) = reply.data() else { return };
        let timeout_ms = scene.plan.gossip.config().round_timeout.as_millis() as u64;
        let is_part_lost = message.part.is_some() && !is_awaited;
        self.awaits_request_until_ms = if is_part_lost { scene.at_ms + timeout_ms } else { 0 };
    }

    pub(super) fn record_failure(&mut self, scene: &Scene<'_>) {
        self.active_ms = scene.at_ms;
    }

    pub(super) fn forgive(&mut self) {
        self.items.clear();
    }
}

/// Whether the receiver must get an expiring entry that the sender has had.
pub(super) fn must_send_entry(scene: &Scene<'_>, [sender, receiver]: [&View; 2], id: &EntryId, expiry: Wall) -> bool {
    // Nodes compare only the epochs above both purge marks, and drop what a very fast clock has written.
    let purged = sender.entries.purge_mark().max(receiver.entries.purge_mark());
    expiry.0 > purged.0 + EPOCH_MS && sender.entries.contains(id) && !scene.has_recent_clock_fault()
}

impl Item {
    fn audit_line(&self) -> Option<&[u8]> {
        if let Item::AuditEntry(row) = self { Some(&row.1) } else { None }
    }

    /// How long the sender may collect further changes before it sends this one.
    fn delay_ms(&self) -> u64 {
        let is_batched =
            matches!(self, Item::Record(_)) || matches!(self, Item::Entry(id, _) if id.kind.is_best_effort());
        if is_batched { BATCHED_PUSH_DELAY.as_millis() as u64 } else { 0 }
    }

    /// Describes the item if the receiver lacks it.
    fn find_missing(&self, scene: &Scene<'_>, (from, to): (usize, usize)) -> Option<String> {
        let (sender, receiver) = (scene.hosts.view(from)?, scene.hosts.view(to)?);
        let lacks_entry = |id: &EntryId, expiry: Wall| {
            !receiver.entries.contains(id) && must_send_entry(scene, [sender, receiver], id, expiry)
        };
        match self {
            Item::Changes(vector) => {
                let (replica, seq) = vector.changes_since(receiver.cells.vector()).pop()?;
                Some(format!("the change {}", replica.dot(seq)))
            }
            Item::Entry(id, expiry) => lacks_entry(id, *expiry).then(|| format!("the expiring entry for {id:?}")),
            Item::Entries(view) => {
                let (_, id, _) = view.entries.iter().find(|(expiry, id, _)| lacks_entry(id, *expiry))?;
                Some(format!("the older expiring entry for {id:?}"))
            }
            Item::AuditEntry(row) => {
                let is_stored = scene.hosts.rows(to).contains_key(&(Table::Audit, row.0.clone()));
                (!is_stored).then(|| "an audit entry".into())
            }
            Item::Record(version) => {
                let known = receiver.nodes.get(&sender.identity.node);
                known.is_none_or(|known| known.version < *version).then(|| "its latest record".into())
            }
        }
    }
}

impl GossipMonitor {
    /// The entries of a write are due once it is durable.
    pub(super) fn record_durable_changes(&mut self, scene: &Scene<'_>, written: WriteId) {
        while let Some((_, item)) = self.processes[scene.node].changes.0.pop_front_if(|(id, _)| *id <= written) {
            self.expect_push(scene, &item);
        }
    }

    pub(super) fn record_published(&mut self, scene: &Scene<'_>, before: &View, after: &View) {
        let changes = after.cells.vector().changes_since(before.cells.vector()).into_iter();
        let own = &after.identity;
        let changes =
            changes.filter(|(replica, _)| (replica.node, replica.incarnation) == (own.node, own.incarnation));
        let changes = VersionVector::from_iter(changes);
        if !changes.is_empty() {
            self.expect_push(scene, &Item::Changes(changes));
        }
        let version = |view: &View| view.nodes.get(&own.node).map(|record| record.version);
        if let Some(version) = version(after).filter(|new| Some(*new) > version(before)) {
            self.expect_push(scene, &Item::Record(version));
        }
    }

    /// In a larger cluster, an author pushes to only some of its peers.
    fn expect_push(&mut self, scene: &Scene<'_>, item: &Item) {
        let links = self.processes[scene.node].links.iter_mut().filter(|_| scene.plan.nodes.len() <= PUSH_PEERS + 1);
        links.filter(|link| link.is_working).for_each(|link| link.backlog.items.push((scene.at_ms, item.clone())));
    }

    /// Manual: "The initiator starts further rounds while either side still lacks data."
    pub(super) fn record_round_backlog(&mut self, scene: &Scene<'_>, request: &SentFrame, reply: &SentFrame) {
        for frame in [request, reply] {
            let Some(message) = frame.data() else { return };
            let items = &mut self.processes[frame.from].links[frame.to].backlog.items;
            // During a delta, messages describe the older state from which it was computed.
            if frame.from == scene.node || message.digest == frame.view.cells.root() {
                items.push((scene.at_ms, Item::Changes(frame.view.cells.vector().clone())));
            }
            if message.has_more_arrivals {
                items.push((scene.at_ms, Item::Entries(frame.view.clone())));
            }
        }
    }

    /// Checks that a peer's request waits for nothing but a commit that can still succeed.
    pub(super) fn check_replies(
        &mut self,
        scene: &Scene<'_>,
        input: Input,
        effects: &[Effect],
    ) -> Result<(), Violation> {
        let process = &mut self.processes[scene.node];
        if let Input::Request { call, .. } = input {
            process.open_calls.push(call);
        }
        let is_answered =
            |open: &CallId| effects.iter().any(|it| matches!(it, Effect::Reply { call, .. } if call == open));
        process.open_calls.retain(|open| !is_answered(open));
        let has_failed = effects.iter().any(|it| matches!(it, Effect::Note(Fact::StoreFailed { .. })));
        if process.open_calls.is_empty() || (process.pending_write.is_some() && !has_failed) {
            return Ok(());
        }
        Err(INVARIANT.violation("a peer's request has no reply, although no commit is in progress"))
    }

    /// Checks the idle time that ends because the node sends a request to this peer.
    pub(super) fn check_promptness(&mut self, scene: &Scene<'_>, peer: usize) -> Result<(), Violation> {
        let directions = [(scene.node, peer), (peer, scene.node)];
        let [own, other] = directions.map(|(node, peer)| &self.processes[node].links[peer]);
        // The last message may have waited for a commit in progress, and then for its own.
        let margin_ms = 2 * (scene.plan.faults.commit.max.ms() + scene.hosts.step_ms()) + PUSH_DELAY_MS;
        let stalls = directions.map(|(node, _)| self.processes[node].last_stall_ms(scene));
        let calm_ms = stalls.into_iter().fold(scene.conditions.changed_ms(), u64::max);
        let is_peer =
            self.processes[scene.node].view.as_ref().is_some_and(|view| view.pinned.contains_key(&self.ids[peer]));
        let is_running = is_peer
            && own.counts.requests > 0
            && !scene.conditions.faults(scene.node).is_paused
            && !scene.conditions.has_disk_fault(scene.node);
        let gossip = scene.plan.gossip.config();
        // Timers have a jitter of ten percent.
        let longest_ms = (gossip.heartbeat + gossip.interval).as_millis() as u64 * 11 / 10 + margin_ms;
        let silent_ms = scene.at_ms - own.backlog.active_ms;
        if silent_ms > longest_ms
            && own.backlog.active_ms > calm_ms
            && is_running
            && own.round.is_none()
            && scene.plan.nodes.len() <= gossip.fanout + 1
        {
            return Err(INVARIANT.violation(format!("{} was not contacted for {silent_ms} ms", scene.name(peer))));
        }

        let idle_since_ms = own.backlog.active_ms.max(other.backlog.active_ms);
        let is_calm = self.is_working(scene.node, peer) && scene.conditions.can_communicate(scene.node, peer);
        match (is_calm, idle_since_ms > calm_ms) {
            (true, true) => scene.tally.add_verdicts(INVARIANT.name, 1),
            (true, false) => scene.tally.add_exempt(INVARIANT.name, "fault changed", 1),
            (false, _) => scene.tally.add_exempt(INVARIANT.name, "round failed", 1),
        }
        if own.round.is_some() || other.round.is_some() || scene.at_ms <= idle_since_ms + margin_ms {
            return Ok(());
        }

        for (from, to) in directions {
            let backlog = &mut self.processes[from].links[to].backlog;
            let is_due = is_calm && idle_since_ms > calm_ms && !backlog.is_excused;
            let idle_ms = |since_ms: u64| scene.at_ms.saturating_sub(since_ms.max(idle_since_ms));
            let is_overdue = |(since_ms, item): &mut (u64, Item)| idle_ms(*since_ms) > margin_ms + item.delay_ms();
            for (since_ms, item) in backlog.items.extract_if(.., is_overdue).filter(|_| is_due) {
                let may_be_late = match item {
                    Item::AuditEntry(_) => backlog.has_audit_backlog,
                    Item::Changes(_) => idle_since_ms < backlog.awaits_request_until_ms,
                    Item::Entry(..) | Item::Record(_) | Item::Entries(_) => false,
                };
                if let Some(missing) = item.find_missing(scene, (from, to)).filter(|_| !may_be_late) {
                    let (from, to, idle_ms) = (scene.name(from), scene.name(to), idle_ms(since_ms));
                    let problem = format!(
                        "{from} did not send {missing} to {to}, although their link was idle for {idle_ms} ms"
                    );
                    return Err(INVARIANT.violation(problem));
                }
            }
        }
        Ok(())
    }
}

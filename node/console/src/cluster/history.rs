//! The last minute of each node's state, as reported to this node. The history is built from samples and sends no
//! requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use symbolon_api::health::Health;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_core::admission::{self, MembershipStatus};
use symbolon_core::crdt::{Digest, NodeId};
use symbolon_core::gossip::{PeerStats, Stats};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Tick, Wall};
use symbolon_http::node_name::unique_node_name;

use super::probes::Probes;
use super::status;

/// How long a past state stays on the timeline.
pub(super) const WINDOW_MS: u64 = 60_000;
/// States that follow each other within this time are drawn as one.
const RESOLUTION_MS: u64 = 1_000;
/// If two samples are further apart than this, the earlier history is discarded.
const MAX_SAMPLE_GAP_MS: u64 = 10_000;
/// A peer that does not answer counts as unreachable after this much silence.
const UNREACHABLE_AFTER_MS: u64 = 3_000;
/// A peer counts as behind if its state has differed from ours, without changing, for this long.
const BEHIND_AFTER_MS: u64 = 10_000;
/// The maximum number of states that are labeled with a letter.
const MAX_LABELS: usize = 6;

/// The samples of the last minute.
#[derive(Default)]
pub(super) struct ClusterHistory {
    pub(super) latest: Option<ClusterSample>,
    timelines: BTreeMap<NodeId, NodeTimeline>,
    letters: StateLabels,
    pub(super) headline: ClusterSummary,
}

/// The state of the cluster at one time, as this node sees it.
pub(super) struct ClusterSample {
    pub(super) now: Now,
    /// How much this node has written.
    written: u64,
    /// All nodes by their names.
    pub(super) nodes: Vec<NodeSample>,
}

/// The latest information that this node has about one node.
pub(super) struct NodeSample {
    pub(super) id: NodeId,
    pub(super) name: Arc<str>,
    pub(super) address: Arc<str>,
    /// The digest of the node's whole state, if the node ever reported one.
    pub(super) state: Option<Digest>,
    /// Whether the node is unreachable.
    pub(super) is_unreachable: bool,
    /// The gossip counters of the peer; `None` for this node itself.
    pub(super) peer: Option<PeerStats>,
    /// The readiness that the node reported recently, if any.
    readiness: Option<Readiness>,
    membership_status: MembershipStatus,
}

impl NodeSample {
    /// Whether this node's latest round with the node failed.
    fn is_replication_failing(&self) -> bool {
        self.peer.as_ref().is_some_and(|peer| peer.failures > 0)
    }

    /// Why the node is not ready, and its alarms. A condition that is both appears once.
    pub(super) fn problems(&self) -> Vec<&Condition> {
        let Some(Readiness { reasons, alarms, .. }) = self.readiness.as_ref().filter(|_| !self.is_unreachable) else {
            return Vec::new();
        };
        let alarms = alarms.iter().filter(|alarm| reasons.iter().all(|reason| reason.name != alarm.name));
        reasons.iter().chain(alarms).collect()
    }
}

/// The timeline of one node's states.
#[derive(Default)]
pub(super) struct NodeTimeline {
    pub(super) spans: VecDeque<StatePeriod>,
    /// Since when the peer's state has differed from this node's.
    diverged_since: Option<Tick>,
    /// When the peer last had the same state as this node.
    last_in_sync: Option<Wall>,
}

/// A period during which a node had one state digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StatePeriod {
    pub(super) from: Tick,
    pub(super) state: Option<Digest>,
    pub(super) is_unreachable: bool,
    /// Whether the state originated at the node to which the span belongs.
    pub(super) is_origin: bool,
}

/// A summary of the state of the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ClusterSummary {
    /// There is one node.
    #[default]
    Alone,
    /// This many nodes have the same state, or will converge shortly.
    InSync(usize),
    /// No other node answers.
    Isolated,
    /// The named nodes are unreachable.
    Unreachable(Vec<Arc<str>>),
    /// The named nodes respond, but are not ready.
    NotReady(Vec<Arc<str>>),
    /// The named nodes respond, but this node's rounds with them fail.
    ReplicationFailing(Vec<Arc<str>>),
    /// The named nodes have been missing changes for a while.
    Behind(Vec<Arc<str>>),
}

/// The letters that label states. A state keeps its letter while it is shown, unless a current state needs one.
#[derive(Default)]
struct StateLabels {
    assigned: [Option<Digest>; MAX_LABELS],
    next: usize,
}

impl StateLabels {
    fn index_of(&self, state: Digest) -> Option<usize> {
        self.assigned.iter().position(|given| *given == Some(state))
    }

    /// Assigns a letter to each current state. `shown` contains the states of the last minute.
    fn assign_labels(&mut self, current: &BTreeSet<Digest>, shown: &BTreeSet<Digest>) {
        for state in current {
            if self.index_of(*state).is_some() {
                continue;
            }
            let free_label = |kept: &BTreeSet<Digest>| {
                let mut candidates = (0..MAX_LABELS).map(|step| (self.next + step) % MAX_LABELS);
                candidates.find(|at| self.assigned[*at].is_none_or(|given| !kept.contains(&given)))
            };
            if let Some(at) = free_label(shown).or_else(|| free_label(current)) {
                self.assigned[at] = Some(*state);
                self.next = (at + 1) % MAX_LABELS;
            }
        }
    }
}

impl ClusterSample {
    /// Builds a sample of this node and its peers from the gossip counters, this node's readiness and the probes.
    pub(super) fn capture(
        view: &View,
        stats: &Stats,
        readiness: Readiness,
        probes: &Probes,
        now: Now,
    ) -> ClusterSample {
        let own = view.identity.node;
        let mut nodes: Vec<NodeSample> = stats
            .peers
            .iter()
            .map(|(id, peer)| NodeSample {
                id: *id,
                name: unique_node_name(view, *id).unwrap_or_else(|| peer.address.clone()),
                address: peer.address.clone(),
                state: peer.state,
                is_unreachable: is_peer_unreachable(peer, probes.has_failed(*id, peer), now.wall),
                peer: Some(peer.clone()),
                readiness: probes.readiness(*id, now.tick).cloned(),
                membership_status: admission::membership_status(view, *id),
            })
            .collect();
        nodes.push(NodeSample {
            id: own,
            name: unique_node_name(view, own).unwrap_or_else(|| view.identity.name.clone()),
            address: view.config.address.as_str().into(),
            state: Some(stats.state),
            is_unreachable: false,
            peer: None,
            readiness: Some(readiness),
            membership_status: admission::membership_status(view, own),
        });
        nodes.sort_by(|one, other| (&one.name, one.id).cmp(&(&other.name, other.id)));
        ClusterSample { now, written: stats.generation, nodes }
    }

    /// This node's state digest.
    fn own_state(&self) -> Option<Digest> {
        self.nodes.iter().find(|node| node.peer.is_none())?.state
    }
}

/// Whether a gossip round or a probe has failed since the peer's last message, and that message is not recent.
fn is_peer_unreachable(peer: &PeerStats, has_failed_probe: bool, now: Wall) -> bool {
    let is_silent = peer.last_exchange.is_none_or(|last| now.0 >= last.0 + UNREACHABLE_AFTER_MS);
    (peer.failures_unheard > 0 || has_failed_probe) && is_silent
}

impl ClusterHistory {
    /// Adds a sample, unless it is older than the previous one.
    pub(super) fn add(&mut self, sample: ClusterSample) {
        let now = sample.now.tick;
        match &self.latest {
            Some(latest) if latest.now.tick > now => return,
            Some(latest) if latest.now.tick.0 + MAX_SAMPLE_GAP_MS < now.0 => self.timelines.clear(),
            Some(_) | None => {}
        }
        let (own, origin) = (sample.own_state(), self.origin_of(&sample));
        self.timelines.retain(|id, _| sample.nodes.iter().any(|node| node.id == *id));
        for node in &sample.nodes {
            let timeline = self.timelines.entry(node.id).or_default();
            let (state, is_unreachable) = (node.state, node.is_unreachable);
            timeline.add(StatePeriod { from: now, state, is_unreachable, is_origin: origin == Some(node.id) });
            if state == own {
                (timeline.diverged_since, timeline.last_in_sync) = (None, Some(sample.now.wall));
            } else {
                timeline.diverged_since.get_or_insert(now);
            }
        }
        let current = sample.nodes.iter().filter_map(|node| node.state).collect();
        let shown =
            self.timelines.values().flat_map(|timeline| &timeline.spans).filter_map(|span| span.state).collect();
        self.letters.assign_labels(&current, &shown);
        self.headline = self.summarize(&sample);
        self.latest = Some(sample);
    }

    /// The node that a new state came from, if exactly one node wrote or delivered changes since the last sample.
    fn origin_of(&self, sample: &ClusterSample) -> Option<NodeId> {
        let latest = self.latest.as_ref()?;
        let before = |id: NodeId| latest.nodes.iter().find(|node| node.id == id);
        let mut authors = sample.nodes.iter().filter(|node| match (&node.peer, before(node.id)) {
            (Some(peer), Some(before)) => before.peer.as_ref().is_some_and(|before| peer.cells_in > before.cells_in),
            (None, _) => sample.written > latest.written,
            (Some(_), None) => false,
        });
        authors.next().filter(|_| authors.next().is_none()).map(|author| author.id)
    }

    fn summarize(&self, sample: &ClusterSample) -> ClusterSummary {
        let now = sample.now.tick;
        let names = |predicate: &dyn Fn(&NodeSample) -> bool| -> Vec<Arc<str>> {
            sample.nodes.iter().filter(|node| predicate(node)).map(|node| node.name.clone()).collect()
        };
        let unreachable = names(&|node| node.is_unreachable);
        let not_ready = names(&|node| node.readiness.as_ref().is_some_and(|readiness| !readiness.ready));
        let failing = names(&NodeSample::is_replication_failing);
        let behind = names(&|node| self.is_behind(node, now));
        match sample.nodes.len() {
            nodes if unreachable.len() + 1 == nodes && nodes > 2 => ClusterSummary::Isolated,
            _ if !unreachable.is_empty() => ClusterSummary::Unreachable(unreachable),
            _ if !not_ready.is_empty() => ClusterSummary::NotReady(not_ready),
            1 => ClusterSummary::Alone,
            _ if !failing.is_empty() => ClusterSummary::ReplicationFailing(failing),
            _ if !behind.is_empty() => ClusterSummary::Behind(behind),
            nodes => ClusterSummary::InSync(nodes),
        }
    }

    fn is_behind(&self, node: &NodeSample, now: Tick) -> bool {
        self.timelines.get(&node.id).is_some_and(|timeline| timeline.is_behind(now))
    }

    /// The status of a node of the latest sample.
    pub(super) fn health(&self, node: &NodeSample, now: Tick) -> Health {
        if let Some(health) = status::for_former_member(node.membership_status) {
            return health;
        }
        if node.is_unreachable {
            return Health::Unreachable;
        }

        let health = Health::for_reachable_member(node.readiness.as_ref(), self.is_behind(node, now));
        if node.is_replication_failing() { health.with_failing_replication() } else { health }
    }

    /// The index of a state's letter, if the state has one.
    pub(super) fn label_index(&self, state: Option<Digest>) -> Option<usize> {
        self.letters.index_of(state?)
    }

    pub(super) fn node_periods(&self, node: NodeId) -> impl Iterator<Item = &StatePeriod> {
        self.timelines.get(&node).into_iter().flat_map(|timeline| &timeline.spans)
    }

    /// Whether a node has the changes made at `written`. A node in sync with this node has them all; any other has
    /// those from before it was last in sync.
    pub(super) fn has_changes(&self, node: &NodeSample, written: Wall) -> bool {
        let Some(timeline) = self.timelines.get(&node.id) else { return false };
        let known = timeline.last_in_sync.or_else(|| node.peer.as_ref()?.last_exchange);
        timeline.diverged_since.is_none() || known.is_some_and(|known| written <= known)
    }
}

impl NodeTimeline {
    fn add(&mut self, span: StatePeriod) {
        let now = span.from.0;
        match self.spans.back_mut() {
            Some(last) if (last.state, last.is_unreachable) == (span.state, span.is_unreachable) => {}
            Some(last) if last.from.0 + RESOLUTION_MS > now && last.is_unreachable == span.is_unreachable => {
                (last.state, last.is_origin) = (span.state, last.is_origin || span.is_origin);
            }
            Some(_) | None => self.spans.push_back(span),
        }
        // The first period stays until it has ended before the window, so that the timeline has no gap at its start.
        while self.spans.get(1).is_some_and(|second| second.from.0 + WINDOW_MS <= now) {
            self.spans.pop_front();
        }
    }

    /// Whether the peer's state has differed from this node's for a while, without changing.
    fn is_behind(&self, now: Tick) -> bool {
        let lasts = |since: Tick| now.0 >= since.0 + BEHIND_AFTER_MS;
        self.diverged_since.is_some_and(lasts) && self.spans.back().is_some_and(|span| lasts(span.from))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sample at this time of two nodes, of which the second has this state.
    fn sample(at_ms: u64, state: &[u8], is_unreachable: bool) -> ClusterSample {
        let node = |id: u8, state: &[u8], peer: Option<PeerStats>| NodeSample {
            id: NodeId([id; 16]),
            name: format!("n{id}").into(),
            address: "".into(),
            state: Some(Digest::of(state)),
            is_unreachable: is_unreachable && peer.is_some(),
            peer,
            readiness: None,
            membership_status: MembershipStatus::Member,
        };
        let nodes = vec![node(1, b"new", None), node(2, state, Some(PeerStats::default()))];
        ClusterSample { now: Now { tick: Tick(at_ms), wall: Wall(at_ms) }, written: 0, nodes }
    }

    #[test]
    fn headline_changes_in_the_same_sample_as_the_status() {
        let mut history = ClusterHistory::default();
        for (at_ms, is_unreachable) in [(0, false), (1, true), (2, false)] {
            history.add(sample(at_ms, b"new", is_unreachable));
            let expected = if is_unreachable {
                ClusterSummary::Unreachable(vec!["n2".into()])
            } else {
                ClusterSummary::InSync(2)
            };
            assert_eq!(history.headline, expected);
        }
    }

    #[test]
    fn responding_peer_with_equal_state_is_not_healthy_while_rounds_fail() {
        let mut failing = sample(0, b"new", false);
        failing.nodes[1].peer = Some(PeerStats { failures: 1, ..PeerStats::default() });
        let mut history = ClusterHistory::default();
        history.add(failing);

        let peer = &history.latest.as_ref().unwrap().nodes[1];
        assert_eq!(history.health(peer, Tick(0)), Health::NeedsAttention);
        assert_eq!(history.headline, ClusterSummary::ReplicationFailing(vec!["n2".into()]));
    }

    #[test]
    fn a_peer_is_syncing_only_after_it_has_lagged_for_a_while() {
        let mut history = ClusterHistory::default();
        for (at_ms, state, is_unreachable, expected) in [
            (0, b"new", false, Health::Healthy),
            (2_000, b"old", false, Health::Healthy),
            (1_999 + BEHIND_AFTER_MS, b"old", false, Health::Healthy),
            (2_000 + BEHIND_AFTER_MS, b"old", false, Health::Syncing),
            (4_000 + BEHIND_AFTER_MS, b"old", true, Health::Unreachable),
            (6_000 + BEHIND_AFTER_MS, b"new", false, Health::Healthy),
        ] {
            history.add(sample(at_ms, state, is_unreachable));
            let nodes = &history.latest.as_ref().unwrap().nodes;
            let statuses: Vec<Health> = nodes.iter().map(|node| history.health(node, Tick(at_ms))).collect();
            assert_eq!(statuses, [Health::Healthy, expected], "at {at_ms} ms");
        }
    }
}

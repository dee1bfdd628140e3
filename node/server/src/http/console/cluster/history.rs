//! The last minute of each node's state, as reported to this node. The history is built from samples and sends no
//! requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use symbolon_api::health::Health;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_core::admission::{self, Standing};
use symbolon_core::crdt::{Digest, NodeId};
use symbolon_core::gossip::{PeerStats, Stats};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Tick, Wall};

use super::probes::Probes;
use super::status;
use crate::http::admin::node_name::name_of;

/// How long a past state stays on the timeline.
pub(super) const SHOWN_MS: u64 = 60_000;
/// States that follow each other within this time are drawn as one.
const GRAIN_MS: u64 = 1_000;
/// If two samples are further apart than this, the earlier history is discarded.
const GAP_MS: u64 = 10_000;
/// A peer that does not answer counts as unreachable after this much silence.
const SILENT_MS: u64 = 3_000;
/// A peer counts as behind if its state has differed from ours, without changing, for this long.
const BEHIND_MS: u64 = 10_000;
/// The most states that get a letter of their own.
const LETTERS: usize = 6;

/// The samples of the last minute.
#[derive(Default)]
pub(super) struct History {
    pub(super) latest: Option<Sample>,
    lanes: BTreeMap<NodeId, Lane>,
    letters: Letters,
    pub(super) headline: Headline,
}

/// What one look told.
pub(super) struct Sample {
    pub(super) now: Now,
    /// How much this node has written.
    written: u64,
    /// All nodes by their names.
    pub(super) nodes: Vec<Heard>,
}

/// The latest information that this node has about one node.
pub(super) struct Heard {
    pub(super) id: NodeId,
    pub(super) name: Arc<str>,
    pub(super) address: Arc<str>,
    /// The digest of the node's whole state, if the node ever reported one.
    pub(super) state: Option<Digest>,
    /// Whether it does not answer.
    pub(super) is_away: bool,
    /// The gossip counters of the peer; `None` for this node itself.
    pub(super) peer: Option<PeerStats>,
    /// The readiness that the node reported recently, if any.
    readiness: Option<Readiness>,
    standing: Standing,
}

impl Heard {
    /// Why the node is not ready, and its alarms. A condition that is both appears once.
    pub(super) fn problems(&self) -> Vec<&Condition> {
        let Some(Readiness { reasons, alarms, .. }) = self.readiness.as_ref().filter(|_| !self.is_away) else {
            return Vec::new();
        };
        let alarms = alarms.iter().filter(|alarm| reasons.iter().all(|reason| reason.name != alarm.name));
        reasons.iter().chain(alarms).collect()
    }
}

/// What one node held.
#[derive(Default)]
pub(super) struct Lane {
    pub(super) spans: VecDeque<Span>,
    /// Since when the peer's state has differed from this node's.
    apart: Option<Tick>,
    /// When the peer last had the same state as this node.
    agreed: Option<Wall>,
}

/// A time in which a node held one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) from: Tick,
    pub(super) state: Option<Digest>,
    pub(super) is_away: bool,
    /// Whether the state originated at the node to which the span belongs.
    pub(super) is_origin: bool,
}

/// A summary of the state of the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Headline {
    /// There is one node.
    #[default]
    Alone,
    /// This many nodes hold the same state, or will in a moment.
    Same(usize),
    /// No other node answers.
    ReachesNobody,
    /// These do not answer.
    CutOff(Vec<Arc<str>>),
    /// The named nodes respond, but are not ready.
    NotReady(Vec<Arc<str>>),
    /// The named nodes have been missing changes for a while.
    Behind(Vec<Arc<str>>),
}

/// The letters that label states. A state keeps its letter while it is shown, unless a current state needs one.
#[derive(Default)]
struct Letters {
    given: [Option<Digest>; LETTERS],
    next: usize,
}

impl Letters {
    fn of(&self, state: Digest) -> Option<usize> {
        self.given.iter().position(|given| *given == Some(state))
    }

    /// Gives a letter to each state that is held now. `shown` are those of the last minute.
    fn give(&mut self, held: &BTreeSet<Digest>, shown: &BTreeSet<Digest>) {
        for state in held {
            if self.of(*state).is_some() {
                continue;
            }
            let unless_in = |kept: &BTreeSet<Digest>| {
                let mut turn = (0..LETTERS).map(|step| (self.next + step) % LETTERS);
                turn.find(|at| self.given[*at].is_none_or(|given| !kept.contains(&given)))
            };
            if let Some(at) = unless_in(shown).or_else(|| unless_in(held)) {
                self.given[at] = Some(*state);
                self.next = (at + 1) % LETTERS;
            }
        }
    }
}

impl Sample {
    /// Builds a sample of this node and its peers from the gossip counters, this node's readiness and the probes.
    pub(super) fn of(view: &View, stats: &Stats, readiness: Readiness, probes: &Probes, now: Now) -> Sample {
        let own = view.identity.node;
        let mut nodes: Vec<Heard> = stats
            .peers
            .iter()
            .map(|(id, peer)| Heard {
                id: *id,
                name: name_of(view, *id).unwrap_or_else(|| peer.address.clone()),
                address: peer.address.clone(),
                state: peer.state,
                is_away: is_away(peer, probes.has_failed(*id, peer), now.wall),
                peer: Some(peer.clone()),
                readiness: probes.readiness(*id, now.tick).cloned(),
                standing: admission::standing(view, *id),
            })
            .collect();
        nodes.push(Heard {
            id: own,
            name: name_of(view, own).unwrap_or_else(|| view.identity.name.clone()),
            address: view.config.address.as_str().into(),
            state: Some(stats.state),
            is_away: false,
            peer: None,
            readiness: Some(readiness),
            standing: admission::standing(view, own),
        });
        nodes.sort_by(|one, other| (&one.name, one.id).cmp(&(&other.name, other.id)));
        Sample { now, written: stats.generation, nodes }
    }

    /// What this node holds.
    fn own_state(&self) -> Option<Digest> {
        self.nodes.iter().find(|node| node.peer.is_none())?.state
    }
}

/// Whether a gossip round or a probe has failed since the peer's last message, and that message is not recent.
fn is_away(peer: &PeerStats, has_failed_probe: bool, now: Wall) -> bool {
    let is_silent = peer.last_exchange.is_none_or(|last| now.0 >= last.0 + SILENT_MS);
    (peer.failures_unheard > 0 || has_failed_probe) && is_silent
}

impl History {
    /// Adds a sample, unless it is older than the previous one.
    pub(super) fn add(&mut self, sample: Sample) {
        let now = sample.now.tick;
        match &self.latest {
            Some(latest) if latest.now.tick > now => return,
            Some(latest) if latest.now.tick.0 + GAP_MS < now.0 => self.lanes.clear(),
            Some(_) | None => {}
        }
        let (own, origin) = (sample.own_state(), self.origin_of(&sample));
        self.lanes.retain(|id, _| sample.nodes.iter().any(|node| node.id == *id));
        for node in &sample.nodes {
            let lane = self.lanes.entry(node.id).or_default();
            let (state, is_away) = (node.state, node.is_away);
            lane.add(Span { from: now, state, is_away, is_origin: origin == Some(node.id) });
            if state == own {
                (lane.apart, lane.agreed) = (None, Some(sample.now.wall));
            } else {
                lane.apart.get_or_insert(now);
            }
        }
        let held = sample.nodes.iter().filter_map(|node| node.state).collect();
        let shown = self.lanes.values().flat_map(|lane| &lane.spans).filter_map(|span| span.state).collect();
        self.letters.give(&held, &shown);
        self.headline = self.found(&sample);
        self.latest = Some(sample);
    }

    /// The node that a new state came from, if exactly one node wrote or delivered changes since the last sample.
    fn origin_of(&self, sample: &Sample) -> Option<NodeId> {
        let latest = self.latest.as_ref()?;
        let before = |id: NodeId| latest.nodes.iter().find(|node| node.id == id);
        let mut authors = sample.nodes.iter().filter(|node| match (&node.peer, before(node.id)) {
            (Some(peer), Some(before)) => before.peer.as_ref().is_some_and(|before| peer.cells_in > before.cells_in),
            (None, _) => sample.written > latest.written,
            (Some(_), None) => false,
        });
        authors.next().filter(|_| authors.next().is_none()).map(|author| author.id)
    }

    fn found(&self, sample: &Sample) -> Headline {
        let now = sample.now.tick;
        let names = |is_meant: &dyn Fn(&Heard) -> bool| -> Vec<Arc<str>> {
            sample.nodes.iter().filter(|node| is_meant(node)).map(|node| node.name.clone()).collect()
        };
        let away = names(&|node| node.is_away);
        let not_ready = names(&|node| node.readiness.as_ref().is_some_and(|readiness| !readiness.ready));
        let behind = names(&|node| self.is_behind(node, now));
        match sample.nodes.len() {
            nodes if away.len() + 1 == nodes && nodes > 2 => Headline::ReachesNobody,
            _ if !away.is_empty() => Headline::CutOff(away),
            _ if !not_ready.is_empty() => Headline::NotReady(not_ready),
            1 => Headline::Alone,
            _ if !behind.is_empty() => Headline::Behind(behind),
            nodes => Headline::Same(nodes),
        }
    }

    fn is_behind(&self, node: &Heard, now: Tick) -> bool {
        self.lanes.get(&node.id).is_some_and(|lane| lane.is_behind(now))
    }

    /// The status of a node of the latest sample.
    pub(super) fn health(&self, node: &Heard, now: Tick) -> Health {
        status::of_former_member(node.standing).unwrap_or_else(|| match node.is_away {
            true => Health::Unreachable,
            false => Health::of_reachable(node.readiness.as_ref(), self.is_behind(node, now)),
        })
    }

    /// The index of a state's letter, if the state has one.
    pub(super) fn letter(&self, state: Option<Digest>) -> Option<usize> {
        self.letters.of(state?)
    }

    pub(super) fn lane(&self, node: NodeId) -> impl Iterator<Item = &Span> {
        self.lanes.get(&node).into_iter().flat_map(|lane| &lane.spans)
    }

    /// Whether a node has the changes made at `written`. A node in sync with this node has them all; any other has
    /// those from before it was last in sync.
    pub(super) fn has(&self, node: &Heard, written: Wall) -> bool {
        let Some(lane) = self.lanes.get(&node.id) else { return false };
        let known = lane.agreed.or_else(|| node.peer.as_ref()?.last_exchange);
        lane.apart.is_none() || known.is_some_and(|known| written <= known)
    }
}

impl Lane {
    fn add(&mut self, span: Span) {
        let now = span.from.0;
        match self.spans.back_mut() {
            Some(last) if (last.state, last.is_away) == (span.state, span.is_away) => {}
            Some(last) if last.from.0 + GRAIN_MS > now && last.is_away == span.is_away => {
                (last.state, last.is_origin) = (span.state, last.is_origin || span.is_origin);
            }
            Some(_) | None => self.spans.push_back(span),
        }
        while self.spans.get(1).is_some_and(|second| second.from.0 + SHOWN_MS <= now) {
            self.spans.pop_front();
        }
    }

    /// Whether the peer's state has differed from this node's for a while, without changing.
    fn is_behind(&self, now: Tick) -> bool {
        let lasts = |since: Tick| now.0 >= since.0 + BEHIND_MS;
        self.apart.is_some_and(lasts) && self.spans.back().is_some_and(|span| lasts(span.from))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sample at this time of two nodes, of which the second has this state.
    fn sample(at_ms: u64, state: &[u8], is_away: bool) -> Sample {
        let node = |id: u8, state: &[u8], peer: Option<PeerStats>| Heard {
            id: NodeId([id; 16]),
            name: format!("n{id}").into(),
            address: "".into(),
            state: Some(Digest::of(state)),
            is_away: is_away && peer.is_some(),
            peer,
            readiness: None,
            standing: Standing::Member,
        };
        let nodes = vec![node(1, b"new", None), node(2, state, Some(PeerStats::default()))];
        Sample { now: Now { tick: Tick(at_ms), wall: Wall(at_ms) }, written: 0, nodes }
    }

    #[test]
    fn headline_changes_in_the_same_sample_as_the_status() {
        let mut history = History::default();
        for (at_ms, is_away) in [(0, false), (1, true), (2, false)] {
            history.add(sample(at_ms, b"new", is_away));
            let expected = if is_away { Headline::CutOff(vec!["n2".into()]) } else { Headline::Same(2) };
            assert_eq!(history.headline, expected);
        }
    }

    #[test]
    fn a_peer_is_syncing_only_after_it_has_lagged_for_a_while() {
        let mut history = History::default();
        for (at_ms, state, is_away, expected) in [
            (0, b"new", false, Health::Healthy),
            (2_000, b"old", false, Health::Healthy),
            (1_999 + BEHIND_MS, b"old", false, Health::Healthy),
            (2_000 + BEHIND_MS, b"old", false, Health::Syncing),
            (4_000 + BEHIND_MS, b"old", true, Health::Unreachable),
            (6_000 + BEHIND_MS, b"new", false, Health::Healthy),
        ] {
            history.add(sample(at_ms, state, is_away));
            let nodes = &history.latest.as_ref().unwrap().nodes;
            let statuses: Vec<Health> = nodes.iter().map(|node| history.health(node, Tick(at_ms))).collect();
            assert_eq!(statuses, [Health::Healthy, expected], "at {at_ms} ms");
        }
    }
}

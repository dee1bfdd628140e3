//! Infers partitions and one-way cuts from the failed gossip rounds that no outage of a node explains.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;

use super::incident::Incident;
use super::outages::{Outage, OutageCause};

/// A round that began during a fault can still time out this long after the fault has ended.
const TIMEOUT_MS: i64 = 6_000;
/// While a link is down, a round over it fails at least this often, with the default heartbeat.
const RETRY_MS: i64 = 50_000;
/// Every running node contacts every peer within this time, with the default heartbeat.
const HEARTBEAT_MS: i64 = 40_000;

/// Both ends of a link that is down in both directions report each other as unreachable within this time.
const UNREACHABLE_AFTER_MS: i64 = 60_000;
/// The time that a simulated message needs, so that one which arrived just before a cut still does.
const DELIVERY_MS: i64 = 50;

/// Links that were down at the same time.
pub(super) struct InferredCut {
    /// The sender and the receiver of each link.
    pub links: BTreeSet<(usize, usize)>,
    /// The time of the first failed round.
    from_ms: i64,
    /// The last time at which a message is known to have crossed one of the links before.
    contact_ms: i64,
    last_failure_ms: i64,
    end: CutEnd,
}

/// What ended a cut. If the links of one cut disagree, the first variant and then the earliest time counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CutEnd {
    /// A message arrived at this time.
    Contact(i64),
    /// The peer still counts as unreachable when the recordings end.
    Never,
    /// Rounds stopped failing.
    Unknown,
}

#[derive(Default)]
pub(super) struct InferredLinkFaults {
    /// In the order of their first failed round.
    pub cuts: Vec<InferredCut>,
    /// The times of single failed rounds, which show a lost message but no period without a connection.
    pub isolated_ms: Vec<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LinkEvidence {
    RoundFailed,
    PeerUnreachable,
    PeerRecovered,
    /// A message from the peer arrived.
    MessageReceived,
    /// The observer started, and has forgotten which peers it had lost.
    Started,
}

/// What one end of a link saw during an episode.
#[derive(Clone, Copy, Default)]
struct EndpointEvidence {
    failures: usize,
    /// The failures after the other end had reported this one as unreachable.
    late_failures: usize,
    has_lost: bool,
    still_misses: bool,
    /// Whether a message arrived since the episode began, and whether a round failed after that.
    has_heard: bool,
    hears: bool,
    /// Whether a message arrived after the episode's latest failed round.
    has_recovered: bool,
}

/// A period in which rounds between two nodes failed.
struct FailureEpisode {
    from_ms: i64,
    contact_ms: i64,
    last_failure_ms: i64,
    sides: [EndpointEvidence; 2],
}

impl InferredCut {
    /// The earliest time at which the first failed round can have begun. A change that this round carried must not
    /// cross the cut in the scenario.
    pub(crate) fn start_ms(&self) -> i64 {
        (self.contact_ms + DELIVERY_MS).clamp(self.from_ms - TIMEOUT_MS, self.from_ms)
    }

    /// `None` if the cut lasts beyond the end of the recordings.
    pub(crate) fn to_ms(&self) -> Option<i64> {
        match self.end {
            CutEnd::Contact(at_ms) => Some(at_ms.max(self.from_ms + 1)),
            CutEnd::Never => None,
            CutEnd::Unknown => Some(self.last_failure_ms + 1),
        }
    }

    /// The groups of a partition of `count` nodes that cuts exactly these links, if there is one.
    pub(crate) fn partition_groups(&self, count: usize) -> Option<Vec<Vec<usize>>> {
        let reached = |node| (0..count).filter(|other| !self.links.contains(&(node, *other))).collect::<Vec<_>>();
        let groups: BTreeSet<Vec<usize>> = (0..count).map(reached).collect();
        (groups.iter().map(Vec::len).sum::<usize>() == count).then(|| groups.into_iter().collect())
    }
}

pub(super) fn infer(incident: &Incident<'_>) -> InferredLinkFaults {
    let mut found = InferredLinkFaults::default();
    let mut singles = Vec::new();
    for (pair, evidence) in collect_evidence(incident) {
        for (episode, end) in find_episodes(&evidence) {
            if episode.sides.iter().map(|side| side.failures).sum::<usize>() == 1 && end == CutEnd::Unknown {
                found.isolated_ms.push(episode.from_ms);
                continue;
            }
            let links = episode.failed_links(pair, pair[1] < incident.events.len());
            let FailureEpisode { from_ms, contact_ms, last_failure_ms, .. } = episode;
            singles.push(InferredCut { links, from_ms, contact_ms, last_failure_ms, end });
        }
    }
    singles.sort_by_key(|cut| cut.from_ms);
    for cut in singles {
        let end_ms = |cut: &InferredCut| cut.to_ms().unwrap_or(incident.end_ms);
        let mut recent = found.cuts.iter_mut().rev().take_while(|known| cut.from_ms - known.from_ms <= HEARTBEAT_MS);
        // Each pair of nodes notices the start and the end of one partition at a different time.
        let same = recent.find(|known| {
            cut.from_ms <= end_ms(known)
                && (end_ms(known) - end_ms(&cut)).abs() <= HEARTBEAT_MS
                && known.links.is_disjoint(&cut.links)
        });
        match same {
            Some(known) => {
                known.links.extend(cut.links);
                known.last_failure_ms = known.last_failure_ms.max(cut.last_failure_ms);
                known.contact_ms = known.contact_ms.max(cut.contact_ms);
                known.end = known.end.min(cut.end);
            }
            None => found.cuts.push(cut),
        }
    }
    found
}

/// For each pair of nodes, what its ends saw, in time order. The number is the observer's position in the pair.
fn collect_evidence(incident: &Incident<'_>) -> BTreeMap<[usize; 2], Vec<(i64, usize, LinkEvidence)>> {
    let mut evidence: BTreeMap<[usize; 2], Vec<_>> = BTreeMap::new();
    // Other reasons are answers of the peer, which show that the link works.
    let is_silence = |reason: &Option<Reject>| matches!(reason, None | Some(Reject::Unavailable));
    // A reply that this node rejects is recorded as a rejection, followed by a failed round.
    let mut rejected = None;
    for (at_ms, node, fact) in incident.facts_without_join_failures() {
        let (peer, sign) = match fact {
            Fact::Rejected { from, .. } => {
                rejected = from.map(|from| (node, from, at_ms));
                continue;
            }
            Fact::RoundFailed { with, reason } if is_silence(reason) => (*with, LinkEvidence::RoundFailed),
            Fact::PeerLost { peer, reason, .. } if is_silence(reason) => (*peer, LinkEvidence::PeerUnreachable),
            Fact::PeerBack { peer, .. } => (*peer, LinkEvidence::PeerRecovered),
            Fact::Merged { from, .. } | Fact::Learned { from, .. } => (*from, LinkEvidence::MessageReceived),
            _ => continue,
        };
        let is_answered =
            rejected.is_some_and(|(by, from, then_ms)| (by, from) == (node, peer) && at_ms - then_ms < 50);
        let Some(peer) = incident.index_of(peer).filter(|peer| *peer != node) else { continue };
        let is_explained =
            || is_answered || [node, peer].iter().any(|end| is_in_outage(&incident.outages, *end, at_ms));
        if matches!(sign, LinkEvidence::RoundFailed | LinkEvidence::PeerUnreachable) && is_explained() {
            continue;
        }
        evidence.entry([node.min(peer), node.max(peer)]).or_default().push((at_ms, usize::from(node > peer), sign));
    }
    for (pair, evidence) in &mut evidence {
        for (side, events) in
            pair.iter().enumerate().filter_map(|(side, node)| Some((side, incident.events.get(*node)?)))
        {
            let starts = events.iter().filter(|event| event.line.is_start());
            evidence.extend(starts.map(|event| (event.at_ms, side, LinkEvidence::Started)));
        }
        evidence.sort_by_key(|(at_ms, ..)| *at_ms);
    }
    evidence
}

/// Whether a round with this node could fail at this time because of an outage. `outages` is sorted by node and time.
fn is_in_outage(outages: &[Outage], node: usize, at_ms: i64) -> bool {
    // A node that shuts down closes its listeners before it writes its last line.
    let begun = outages.partition_point(|outage| (outage.node, outage.from_ms) <= (node, at_ms + 1000));
    outages[..begun].last().is_some_and(|outage| {
        let lasts = outage.to_ms.is_none_or(|to_ms| at_ms <= to_ms + TIMEOUT_MS);
        outage.node == node && outage.cause != OutageCause::Unrecorded && lasts
    })
}

fn find_episodes(evidence: &[(i64, usize, LinkEvidence)]) -> Vec<(FailureEpisode, CutEnd)> {
    let (mut found, mut open, mut healed_ms) = (Vec::new(), None::<FailureEpisode>, None);
    let mut contact_ms = 0;
    for &(at_ms, side, sign) in evidence {
        if !matches!(sign, LinkEvidence::RoundFailed | LinkEvidence::PeerUnreachable) {
            contact_ms = at_ms;
        }
        let is_over = |episode: &mut FailureEpisode| {
            !episode.is_still_unreachable() && at_ms - episode.last_failure_ms > RETRY_MS
        };
        found.extend(open.take_if(is_over).map(|episode| (episode, CutEnd::Unknown)));
        if sign == LinkEvidence::RoundFailed && healed_ms.is_none_or(|healed_ms| at_ms > healed_ms + TIMEOUT_MS) {
            open.get_or_insert(FailureEpisode {
                from_ms: at_ms,
                contact_ms,
                last_failure_ms: at_ms,
                sides: Default::default(),
            });
        }
        let Some(episode) = &mut open else { continue };
        let is_lost = episode.sides[1 - side].has_lost;
        let own = &mut episode.sides[side];
        match sign {
            LinkEvidence::RoundFailed => {
                own.failures += 1;
                own.late_failures += usize::from(is_lost);
                episode.last_failure_ms = at_ms;
                for side in &mut episode.sides {
                    (side.hears, side.has_recovered) = (side.hears || side.has_heard, false);
                }
            }
            LinkEvidence::PeerUnreachable => (own.has_lost, own.still_misses) = (true, true),
            LinkEvidence::Started => own.still_misses = false,
            LinkEvidence::MessageReceived if !own.has_lost => {
                (own.has_heard, own.has_recovered) = (true, true);
                // Both directions work, so a later failure is a separate event.
                let is_over = |episode: &mut FailureEpisode| episode.sides.iter().all(|side| side.has_recovered);
                found.extend(open.take_if(is_over).map(|episode| (episode, CutEnd::Unknown)));
            }
            LinkEvidence::MessageReceived | LinkEvidence::PeerRecovered => {
                healed_ms = Some(at_ms);
                found.extend(open.take().map(|episode| (episode, CutEnd::Contact(at_ms))));
            }
        }
    }
    let end =
        if open.as_ref().is_some_and(FailureEpisode::is_still_unreachable) { CutEnd::Never } else { CutEnd::Unknown };
    found.extend(open.map(|episode| (episode, end)));
    found
}

impl FailureEpisode {
    fn is_still_unreachable(&self) -> bool {
        self.sides.iter().any(|side| side.still_misses)
    }

    /// The links that were down: both directions, unless one end is known to have received the other's messages.
    fn failed_links(&self, pair: [usize; 2], is_recorded: bool) -> BTreeSet<(usize, usize)> {
        let length_ms = self.last_failure_ms - self.from_ms;
        let receives = |side: usize| {
            let (own, other) = (self.sides[side], self.sides[1 - side]);
            // A node does not report a peer as unreachable while the peer's requests arrive.
            let is_overdue = other.has_lost && (own.late_failures >= 3 || length_ms > UNREACHABLE_AFTER_MS);
            // A firewall may block the connections of one node only.
            let is_blocked = other.failures == 0 && length_ms > HEARTBEAT_MS;
            !own.has_lost && (own.hears || is_recorded && (is_overdue || is_blocked))
        };
        match [receives(0), receives(1)] {
            [true, false] => BTreeSet::from([(pair[0], pair[1])]),
            [false, true] => BTreeSet::from([(pair[1], pair[0])]),
            _ => BTreeSet::from([(pair[0], pair[1]), (pair[1], pair[0])]),
        }
    }
}

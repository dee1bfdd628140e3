//! Follows the faults whose effects spread by gossip: which nodes each can have reached, and for how long.
//!
//! Such a fault reaches a node over the links that have been open since it occurred. It explains nothing once the
//! cluster has been calm for the plan's recovery time: with all nodes connected and ready, and no message lost.

use std::collections::BTreeMap;

use super::HttpScene;
use crate::checks::Invariant;
use crate::environment::conditions::{ActivePeriod, FaultPeriods, MessageFault};

/// Readings of one clock on different hosts differ by less than this.
const HARMLESS_LEAD_MS: u64 = 100;
/// A step is recorded when it begins, but a sequence of operations may remove a key this much later.
const MAX_OPERATION_MS: u64 = 120_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    WrongClock,
    DataLoss,
    HostileMember,
    MembershipChange,
    LinkSecret,
    KeyRemoval,
}

/// Why a node may be unready or unavailable.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Explanation {
    /// The manual prescribes that for the node's own condition.
    Direct,
    /// The fault with this name may have caused it.
    Exempt(&'static str),
    Missing,
}

/// The spreading faults that can have reached one node.
#[derive(Default)]
pub(super) struct Exposure {
    /// When the latest fault of each kind occurred, on this node or on one that it has been connected to since.
    occurred_ms: BTreeMap<Cause, u64>,
    calm_since_ms: Option<u64>,
    /// The faults before this time have had all their effects.
    settled_ms: Option<u64>,
}

impl Cause {
    const ALL: [Cause; 6] = [
        Cause::WrongClock,
        Cause::DataLoss,
        Cause::HostileMember,
        Cause::MembershipChange,
        Cause::LinkSecret,
        Cause::KeyRemoval,
    ];

    fn name(self) -> &'static str {
        match self {
            Cause::WrongClock => "wrong clock",
            Cause::DataLoss => "data lost",
            Cause::HostileMember => "hostile member",
            Cause::MembershipChange => "membership change",
            Cause::LinkSecret => "link secret changed",
            Cause::KeyRemoval => "key removed",
        }
    }

    /// When a node last had this fault.
    fn latest_ms(self, faults: &FaultPeriods, at_ms: u64) -> Option<u64> {
        let latest = |period: ActivePeriod| if period.is_active() { Some(at_ms) } else { period.ended_ms() };
        match self {
            Cause::WrongClock => latest(faults.clock_fault).max(latest(faults.clock_error)),
            Cause::DataLoss => latest(faults.data_loss),
            Cause::HostileMember => latest(faults.hostile),
            Cause::MembershipChange => latest(faults.removed).max(latest(faults.trust_file_lost)),
            Cause::LinkSecret => latest(faults.link_secret),
            Cause::KeyRemoval => {
                let began_ms = latest(faults.key_withdrawn).max(latest(faults.wrapping_keys_replaced))?;
                Some(at_ms.min(began_ms + MAX_OPERATION_MS))
            }
        }
    }

    /// An attacker is not bound to the links, and an expulsion is recorded for a node other than the one that has it.
    fn reaches_all_nodes(self) -> bool {
        matches!(self, Cause::HostileMember | Cause::MembershipChange | Cause::LinkSecret)
    }
}

impl Explanation {
    pub(super) fn direct_if(is_true: bool) -> Explanation {
        if is_true { Explanation::Direct } else { Explanation::Missing }
    }

    pub(super) fn exempt_if(is_true: bool, fault: &'static str) -> Explanation {
        if is_true { Explanation::Exempt(fault) } else { Explanation::Missing }
    }

    pub(super) fn or(self, other: Explanation) -> Explanation {
        if self == Explanation::Missing { other } else { self }
    }

    pub(super) fn only_if(self, is_true: bool) -> Explanation {
        if is_true { self } else { Explanation::Missing }
    }
}

impl HttpScene<'_> {
    /// Counts a sample as a verdict or an exemption. Returns false if nothing explains it.
    pub(super) fn count(&self, invariant: &Invariant, explanation: Explanation) -> bool {
        match explanation {
            Explanation::Exempt(fault) => self.tally.add_exempt(invariant.name, fault, 1),
            Explanation::Direct | Explanation::Missing => self.tally.add_verdicts(invariant.name, 1),
        }
        explanation != Explanation::Missing
    }

    /// The first of these faults that can still affect a node.
    pub(super) fn spread_fault(&self, node: usize, causes: &[Cause]) -> Explanation {
        let exposure = &self.timelines[node].exposure;
        let applies = |cause: &&Cause| {
            let is_recent = exposure.occurred_ms.get(*cause).is_some_and(|at_ms| Some(*at_ms) >= exposure.settled_ms);
            is_recent || **cause == Cause::WrongClock && self.has_written_ahead(node)
        };
        causes.iter().find(applies).map_or(Explanation::Missing, |cause| Explanation::Exempt(cause.name()))
    }

    /// A fault that may have kept a node from exchanging its state at some instant between `from_ms` and now.
    pub(super) fn gossip_fault(&self, node: usize, from_ms: u64) -> Explanation {
        use Cause::*;
        let was_interrupted = self.conditions.on_any_node(|faults| faults.may_have_delayed_gossip(from_ms));

        Explanation::exempt_if(was_interrupted, "node or link down")
            .or(self.message_fault(&MessageFault::DISTURBING, from_ms))
            .or(self.message_fault(&[MessageFault::Duplicated], from_ms))
            .or(self.spread_fault(node, &[WrongClock, DataLoss, HostileMember, LinkSecret]))
            .or(self.membership_fault(node))
    }

    /// One of these faults, if it has affected a link since `from_ms`. Other nodes' links count, because they relay.
    pub(super) fn message_fault(&self, faults: &[MessageFault], from_ms: u64) -> Explanation {
        let mut links = (0..self.timelines.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
        let fault = links.find_map(|(a, b)| self.conditions.message_faults.find(a, b, faults, from_ms));
        fault.map_or(Explanation::Missing, |fault| Explanation::Exempt(fault.exemption()))
    }

    /// Why some node may not be a member for this one, or the reverse.
    pub(super) fn membership_fault(&self, node: usize) -> Explanation {
        let has_strangers = self.conditions.may_have_nonmembers() && self.is_forming(node);
        self.spread_fault(node, &[Cause::MembershipChange]).or(Explanation::exempt_if(has_strangers, "unknown node"))
    }

    /// Whether the node's cluster has not been calm yet, so that its members may not all know each other.
    pub(super) fn is_forming(&self, node: usize) -> bool {
        self.timelines[node].exposure.settled_ms.is_none()
    }

    /// Whether the node's disk may have a write from a time that is still to come, which every start notices again.
    fn has_written_ahead(&self, node: usize) -> bool {
        self.conditions.periods(node).had_wrong_clock()
            && self.conditions.highest_wall_ms(node) > self.hosts.now(node, self.at_ms).wall.0 + HARMLESS_LEAD_MS
    }

    /// Records the faults of this step of time, and passes them on over the open links.
    pub(super) fn spread_faults(&mut self) {
        let nodes = 0..self.timelines.len();
        for cause in Cause::ALL {
            for origin in nodes.clone() {
                if let Some(at_ms) = cause.latest_ms(self.conditions.periods(origin), self.at_ms) {
                    self.expose(origin, cause, at_ms);
                }
                let Some(at_ms) = self.timelines[origin].exposure.occurred_ms.get(&cause).copied() else { continue };
                for peer in nodes.clone() {
                    if cause.reaches_all_nodes() || self.may_exchange_messages(origin, peer) {
                        self.expose(peer, cause, at_ms);
                    }
                }
            }
        }
        self.record_calm();
    }

    fn expose(&mut self, node: usize, cause: Cause, at_ms: u64) {
        let latest_ms = self.timelines[node].exposure.occurred_ms.entry(cause).or_default();
        *latest_ms = at_ms.max(*latest_ms);
    }

    fn may_exchange_messages(&self, a: usize, b: usize) -> bool {
        [(a, b), (b, a)].into_iter().any(|(from, to)| {
            let faults = self.conditions.faults(from);
            !faults.blocked.contains(&to) || faults.reconnectable.contains(&to)
        })
    }

    fn record_calm(&mut self) {
        let HttpScene { plan, conditions, at_ms, is_healed, .. } = *self;
        // After the heal, the other nodes are isolated permanently.
        let takes_part = |node: &usize| !is_healed || plan.is_member(*node) && plan.is_in_healed_set(*node);
        let members = (0..self.timelines.len()).filter(takes_part);

        let is_calm = members.clone().all(|node| {
            let is_ready = self.timelines[node].unready_reasons().all(|(_, period)| !period.is_active());
            let is_connected = |peer| {
                conditions.can_communicate(node, peer)
                    && !conditions.attacks.affects(node, peer, at_ms)
                    && conditions.message_faults.find(node, peer, &MessageFault::FAILING, at_ms).is_none()
            };
            is_ready && members.clone().all(is_connected)
        });

        let recovery_ms = plan.recovery_ms();
        for node in members {
            let exposure = &mut self.timelines[node].exposure;
            exposure.calm_since_ms = is_calm.then(|| exposure.calm_since_ms.unwrap_or(at_ms));
            if exposure.calm_since_ms.is_some_and(|since_ms| since_ms + recovery_ms <= at_ms) {
                exposure.settled_ms = Some(at_ms - recovery_ms);
            }
        }
    }
}

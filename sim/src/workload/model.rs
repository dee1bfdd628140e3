//! The reference model of the mixed workload. From the history of requests, it predicts whether a node must accept a
//! credential, must reject it, or may do either. Each exception here is one that a page in `docs/concepts` states.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use symbolon_core::state::{CredentialKind, EntryId, View, WrappingKeyId};
use symbolon_core::time::{Now, Tick, Wall};

use super::credential::{Condition, Credential, RevocationScope};
use super::exchange::{Exchange, ProbeProgress};
use super::external_accounts::AccountChange;
use super::fields::Edit;
use super::integrations::Integrations;
use super::knowledge::{DeliveryStatus, RequestEffects};
use super::population::exists;
use super::title::UnclaimedTitle;
use crate::coverage::NamedCounters;
use crate::environment::conditions::{ActivePeriod, FaultConditions};
use crate::history::FrameDecoder;
use crate::model::delivery::AcknowledgedEntries;
use crate::observation::{DiskContinuity, Moment, Observation, has_pending_notice};
use crate::plan::Plan;

const DAY_MS: u64 = 86_400_000;
/// Manual: "the old one is dropped 30 days after its last use".
const WRAPPING_KEY_RETENTION_MS: u64 = 30 * DAY_MS;
/// Some expiries are rounded to seconds. There is no other leeway: "Each node evaluates expiry by its own clock."
const ROUNDING_MS: u64 = 1_000;
/// An idle node notices a corrected clock within this time.
const CLOCK_DETECTION_MS: u64 = 2_500;
/// A clock that is this far ahead of the calendar is fast because of a fault, and not because of its offset or drift.
const FAST_CLOCK_MS: u64 = 60_000;

/// All processes have started by this time.
pub(super) const STARTUP_MS: u64 = 200;

/// Which credentials of a scope a request revokes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RevocationExtent {
    /// All that were issued without knowledge of the request, also on the other side of a partition.
    Concurrent,
    /// Those whose issuance its node had received. It may revoke concurrent ones too.
    Observed,
    /// Those of the accounts with this name that its node knew of. "Of two users with one name, one remains", so it
    /// may also revoke those of an account that was created concurrently.
    Accounts(&'static str),
    /// Any or none.
    Uncertain,
    /// Any or none, and it may also grant again what they granted, so that revoked ones appear to be valid.
    Renewal,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EventStatus {
    /// The request is in progress, or its response does not show whether it took effect.
    Uncertain,
    Applied,
    NoEffect,
}

/// One request or flow.
pub(crate) struct RequestEvent {
    pub title: String,
    pub node: usize,
    pub status: EventStatus,
    pub began_ms: u64,
    /// The node's wall clock at the beginning and at the end.
    pub wall_ms: Range<u64>,
    /// Whether the node's own clock was right, whatever those of its peers showed.
    pub has_right_clock: bool,
    /// When the caller stopped waiting, while the node may still process the request.
    pub abandoned_ms: Option<u64>,
    /// Which other events the node had received when it processed this one.
    pub seen: Vec<DeliveryStatus>,
    pub before: Arc<View>,
    /// The wrapping keys that the node chose while the request was in progress.
    encryption_keys: Vec<WrappingKeyId>,
    effects: Option<RequestEffects>,
}

#[derive(Clone, Default)]
pub(crate) struct ModeledNode {
    pub view: Option<Arc<View>>,
    /// For each event, whether the node has its effects, and the keys for the credentials that it issued.
    pub received: Vec<DeliveryStatus>,
    pub has_keys: Vec<bool>,
    pub acknowledged: AcknowledgedEntries,
    /// Counts the starts of the node and the changes of its readiness.
    pub epoch: u64,
    /// When the node had the notice of a revocation without its write.
    pub pending_notice: ActivePeriod,
    pub probes: ProbeProgress,
    command: Option<usize>,
    pub is_leaving: bool,
}

/// A node's situation throughout a request.
#[derive(Clone)]
pub(crate) struct NodeKnowledge {
    pub node: usize,
    /// Whether the node's state shows that the effects of a fault are over. That ends an exception early, but only the
    /// injected faults can begin one.
    trusts_clock: bool,
    pub began_ms: u64,
    pub wall_ms: Range<u64>,
    pub received: Vec<DeliveryStatus>,
    pub has_keys: Vec<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    MustAccept,
    MustReject(RejectionCause),
    Either,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RejectionCause {
    RevokedBy(usize),
    Expired,
    Suspended,
}

#[derive(Default)]
pub(crate) struct Model {
    pub nodes: Vec<ModeledNode>,
    pub events: Vec<RequestEvent>,
    pub credentials: Vec<Arc<Credential>>,
    /// The single-use credentials that their owners have sent.
    pub spent: BTreeSet<usize>,
    pub revocations: BTreeMap<RevocationScope, Vec<(usize, RevocationExtent)>>,
    /// The events that set each fact, with the value. `None` is an unknown value.
    pub writes: BTreeMap<String, Vec<(usize, Option<bool>)>>,
    pub edits: Vec<Edit>,
    /// The events that changed users with external accounts.
    pub account_changes: Vec<(usize, AccountChange)>,
    pub integrations: Integrations,
    pub decoder: Option<FrameDecoder>,
    /// The responses since the last tick.
    pub unchecked: Vec<Exchange>,
    pub malformed: Option<(usize, String)>,
    pub titles: Vec<UnclaimedTitle>,
    /// The injected faults, as of the last tick.
    pub conditions: FaultConditions,
    /// The largest difference so far between a node's clock and the true time.
    pub clock_offset_ms: u64,
    pub tally: NamedCounters,
    /// Increases whenever a verdict or a response may have changed.
    pub version: u64,
    pub serial: u64,
    pub is_started: bool,
    /// Whether a sequence is waiting for the next tick to probe every credential.
    pub wants_sweep: bool,
    /// How many operations have begun, apart from `populate`, and whether that one completed before them.
    pub operations: u64,
    pub is_populated: bool,
    /// Whether all nodes are ready, on a reliable network.
    is_healthy: bool,
    /// Whether the nodes store their audit entries, which bare replicas do not.
    pub has_audit_log: bool,
    /// Whether there are several nodes, and all are members from the beginning to the end.
    pub has_fixed_peers: bool,
    /// Whether the plan's fault profile delays or loses messages and commits throughout.
    pub has_slow_network: bool,
    /// The time that connected nodes may take to synchronize.
    pub(super) recovery_ms: u64,
}

pub(super) fn delivery_status(received: &[DeliveryStatus], event: usize) -> DeliveryStatus {
    received.get(event).copied().unwrap_or(DeliveryStatus::No)
}

fn wrapping_key_id(view: &View) -> Option<WrappingKeyId> {
    view.wrapping.sealing().map(|key| key.id)
}

impl Model {
    pub fn new(plan: &Plan, tally: NamedCounters) -> Model {
        let node = |node| ModeledNode { is_leaving: !plan.is_in_healed_set(node), ..ModeledNode::default() };
        let has_slow_network = !plan.faults.is_healthy();
        let nodes = Vec::from_iter((0..plan.nodes.len()).map(node));
        Model {
            is_healthy: !has_slow_network,
            has_slow_network,
            has_fixed_peers: nodes.len() > 1 && plan.newcomers.is_empty() && nodes.iter().all(|it| !it.is_leaving),
            nodes,
            tally,
            recovery_ms: plan.recovery_ms(),
            ..Model::default()
        }
    }

    /// Updates the record of the injected faults.
    pub(crate) fn record_conditions(&mut self, conditions: &FaultConditions) {
        self.conditions = conditions.clone();
    }

    /// Records a command on a node's host that may revoke these scopes, now or at the node's next start.
    pub(crate) fn begin_command(
        &mut self,
        title: &str,
        Moment { node, at_ms, .. }: Moment<'_>,
        scopes: [RevocationScope; 2],
    ) {
        let now = Now { tick: Tick(at_ms), wall: Wall(self.conditions.calendar_ms(at_ms)) };
        let event = self.begin_request(title.to_owned(), node, now);
        scopes
            .into_iter()
            .for_each(|scope| self.revocations.entry(scope).or_default().push((event, RevocationExtent::Concurrent)));
        (self.events[event].abandoned_ms, self.nodes[node].command) = (Some(at_ms), Some(event));
    }

    /// Records that the node's latest command has taken effect.
    pub(crate) fn confirm_command(&mut self, moment: Moment<'_>) {
        if let Some(event) = self.nodes[moment.node].command.take() {
            self.events[event].status = EventStatus::Applied;
        }
    }

    pub fn view(&self, node: usize) -> Arc<View> {
        self.nodes[node].view.clone().expect("requests go only to nodes that have started")
    }

    pub(crate) fn knowledge_at(&self, node: usize, now: Now) -> NodeKnowledge {
        let (received, has_keys) = (self.nodes[node].received.clone(), self.nodes[node].has_keys.clone());
        let view = self.view(node);
        NodeKnowledge {
            node,
            trusts_clock: !view.readiness.reasons.iter().any(|(reason, _)| reason.starts_with("clock_")),
            began_ms: now.tick.0,
            wall_ms: now.wall.0..now.wall.0,
            received,
            has_keys,
        }
    }

    /// Records that a request was sent. Until it ends, any node may have its effects.
    pub fn begin_request(&mut self, title: String, node: usize, now: Now) -> usize {
        self.events.push(RequestEvent {
            title,
            node,
            status: EventStatus::Uncertain,
            began_ms: now.tick.0,
            wall_ms: now.wall.0..now.wall.0,
            has_right_clock: false,
            abandoned_ms: None,
            seen: Vec::new(),
            before: self.view(node),
            encryption_keys: Vec::from_iter(wrapping_key_id(&self.view(node))),
            effects: None,
        });
        for node in &mut self.nodes {
            node.received.push(DeliveryStatus::Maybe);
            node.has_keys.push(false);
        }
        self.events.len() - 1
    }

    /// Records that the node's present state includes all effects of a request. Returns whether it may have any.
    pub(crate) fn end_request(&mut self, event: usize, at_ms: u64) -> bool {
        let footprint = RequestEffects::new(self.events[event].before.clone(), self.view(self.events[event].node));
        let has_effects = !footprint.is_empty();
        (self.events[event].effects, self.events[event].abandoned_ms) = (Some(footprint), None);
        for node in 0..self.nodes.len() {
            self.nodes[node].received[event] = DeliveryStatus::No;
            self.update_delivery(node, event, at_ms);
        }
        has_effects
    }

    /// Ends the requests to a node that were abandoned before this time.
    pub(crate) fn end_abandoned_requests(&mut self, node: usize, before_ms: u64, at_ms: u64) {
        for event in 0..self.events.len() {
            if self.events[event].node == node && self.events[event].abandoned_ms.is_some_and(|ms| ms < before_ms) {
                self.end_request(event, at_ms);
            }
        }
    }

    pub fn observe(&mut self, Moment { node, at_ms, .. }: Moment<'_>, observation: &Observation<'_>) {
        let view = match observation {
            Observation::Booted { view, disk } => {
                if *disk == DiskContinuity::Broken {
                    // A restore takes effect on the new disk, and all other requests on the old one.
                    let restore = self.nodes[node].command.filter(|event| self.events[*event].abandoned_ms.is_some());
                    restore.iter().for_each(|event| {
                        (self.events[*event].abandoned_ms, self.events[*event].before) =
                            (Some(at_ms + 1), Arc::clone(view))
                    });
                    self.end_abandoned_requests(node, at_ms + 1, at_ms);
                    let ended = self.events.iter().enumerate().filter(|(_, event)| event.effects.is_some());
                    ended.for_each(|(event, _)| self.nodes[node].received[event] = DeliveryStatus::No);
                    self.nodes[node].has_keys.fill(false);
                    self.nodes[node].acknowledged = AcknowledgedEntries::default();

                    let peers = self.nodes.iter().enumerate().filter(|(peer, it)| *peer != node && !it.is_leaving);
                    let mut remaining = Vec::from_iter(peers.filter_map(|(_, peer)| peer.view.clone()));
                    remaining.push(Arc::clone(view));
                    for effects in self.events.iter_mut().filter_map(|event| event.effects.as_mut()) {
                        effects.record_disk_loss(&remaining);
                    }
                }
                self.nodes[node].epoch += 1;
                view
            }
            Observation::Published { before, after, .. } => {
                let state =
                    |view: &View| (view.is_caught_up, Vec::from_iter(view.readiness.reasons.iter().map(|it| it.0)));
                self.nodes[node].epoch += u64::from(state(before) != state(after));
                after
            }
            _ => return,
        };
        if self.nodes[node].view.as_deref().and_then(wrapping_key_id) != wrapping_key_id(view) {
            let open = self.events.iter_mut().filter(|event| event.node == node && event.effects.is_none());
            open.for_each(|event| event.encryption_keys.extend(wrapping_key_id(view)));
        }
        self.nodes[node].pending_notice.set_active(has_pending_notice(view), at_ms);
        self.nodes[node].view = Some(Arc::clone(view));
        self.update_deliveries(node, at_ms);
    }

    pub(crate) fn update_deliveries(&mut self, node: usize, at_ms: u64) {
        self.version += 1;
        (0..self.events.len()).for_each(|event| self.update_delivery(node, event, at_ms));
    }

    /// What a node has received stays received while it keeps its disk, whatever its state shows later.
    fn update_delivery(&mut self, node: usize, event: usize, at_ms: u64) {
        let (ModeledNode { view, received, has_keys, .. }, sent) = (&self.nodes[node], &self.events[event]);
        let (Some(view), Some(footprint), false) = (view, &sent.effects, sent.status == EventStatus::NoEffect) else {
            return;
        };
        let is_gone = |expiry: Wall, id: &EntryId| {
            let now = Wall(self.conditions.calendar_ms(at_ms));
            expiry < now && self.nodes.iter().flat_map(|it| &it.view).all(|it| it.entries.expiry(id) < Some(now))
        };
        // After 30 days, a rotated key is dropped, and so is one that a disconnected peer had continued to use.
        let may_retire = self.conditions.calendar_ms(at_ms).max(view.read.wall.0)
            > self.conditions.calendar_ms(0) + WRAPPING_KEY_RETENTION_MS;
        // Otherwise a wrapping key must not disappear, but a signing key can before its withdrawal arrives.
        let can_decrypt =
            has_keys[event] && !may_retire || sent.encryption_keys.iter().all(|id| view.wrapping.get(*id).is_some());
        let has_keys = can_decrypt && footprint.has_signing_keys_at(view);
        if received[event] != DeliveryStatus::Yes
            && let latest @ (DeliveryStatus::Maybe | DeliveryStatus::Yes) =
                footprint.received_by(view, &self.nodes[node].acknowledged, is_gone)
        {
            self.nodes[node].received[event] = latest;
        }
        self.nodes[node].has_keys[event] = has_keys;
    }

    /// Whether all clocks are right, and the node has had the time to notice that.
    pub(crate) fn are_clocks_correct(&self, at: &NodeKnowledge) -> bool {
        !self.conditions.has_clock_fault_since(at.began_ms.saturating_sub(CLOCK_DETECTION_MS))
    }

    /// Whether no clock was set during a request, or so shortly before it that the node may not have noticed.
    fn are_clocks_steady(&self, at: &NodeKnowledge) -> bool {
        self.are_clocks_correct(at) || self.conditions.changed_ms() + CLOCK_DETECTION_MS < at.began_ms
    }

    /// Whether the node's own clock is right throughout a request.
    pub(crate) fn has_right_clock(&self, at: &NodeKnowledge) -> bool {
        self.are_clocks_correct(at)
            || self.are_clocks_steady(at) && self.conditions.faults(at.node).clock_fault.is_none()
    }

    /// Whether the node may be replacing its wrapping keys. It reports that only once the change is durable.
    pub(crate) fn may_replace_keys(&self, at: &NodeKnowledge) -> bool {
        let mut pending = self
            .events
            .iter()
            .enumerate()
            .filter(|(event, _)| delivery_status(&at.received, *event) != DeliveryStatus::Yes);
        pending.any(|(_, event)| event.effects.as_ref().is_some_and(RequestEffects::removes_keys))
    }

    pub fn begin_operation(&mut self) {
        self.operations += 1;
        self.is_healthy &=
            self.nodes.iter().all(|node| node.view.as_ref().is_some_and(|view| view.readiness.is_ready()));
    }

    /// Whether one operation has had a healthy, populated cluster to itself so far.
    pub(crate) fn is_undisturbed(&self) -> bool {
        self.is_healthy
            && self.has_audit_log
            && self.operations == 1
            && self.is_populated
            && self.conditions.changed_ms() < STARTUP_MS
    }

    pub(crate) fn expected_verdict(&self, credential: &Credential, at: &NodeKnowledge) -> Verdict {
        let issuance = &self.events[credential.event];
        let mut is_certain = delivery_status(&at.received, credential.event) == DeliveryStatus::Yes
            && (credential.is_stored() || at.has_keys.get(credential.event) == Some(&true))
            && (!credential.of.needs_ticket || self.expired_until_ms(at) == at.wall_ms.end)
            && !self.may_be_lost_to_fast_clock(credential, at)
            && !self.nodes[issuance.node].is_leaving;
        let revocations = credential.scopes.iter().filter_map(|scope| self.revocations.get(scope)).flatten();
        // A renewal escapes a revocation that it knew of, or that may concern only another account with the same name.
        let may_be_renewed = |revocation: usize, revoked: RevocationExtent| {
            revocations.clone().any(|(event, extent)| {
                let RequestEvent { seen, status, .. } = &self.events[*event];
                let may_have_known =
                    *status != EventStatus::Applied || delivery_status(seen, revocation) != DeliveryStatus::No;
                let may_be_other_account = || {
                    matches!(revoked, RevocationExtent::Accounts(_))
                        && !self.extends_to(&self.events[revocation], revoked, *event)
                };
                *extent == RevocationExtent::Renewal
                    && (may_have_known || may_be_other_account())
                    && self.revokes(*event, *extent, credential, at).is_none()
            })
        };
        for (event, extent) in revocations.clone() {
            match self.revokes(*event, *extent, credential, at) {
                Some(true) if !may_be_renewed(*event, *extent) => {
                    return Verdict::MustReject(RejectionCause::RevokedBy(*event));
                }
                Some(false) => {}
                _ => is_certain = false,
            }
        }
        let own = (credential.event, credential.lifetime_s.clone());
        let are_current = [&own, credential.deadline.as_ref().unwrap_or(&own)]
            .map(|(event, span_s)| self.is_within_lifetime(&self.events[*event], span_s, at));
        match (are_current, self.evaluate(&credential.condition, at)) {
            ([Some(false), _] | [_, Some(false)], _) => Verdict::MustReject(RejectionCause::Expired),
            (_, Some(false)) => Verdict::MustReject(RejectionCause::Suspended),
            ([Some(true), Some(true)], Some(true)) if is_certain => Verdict::MustAccept,
            _ => Verdict::Either,
        }
    }

    fn revokes(
        &self,
        event: usize,
        extent: RevocationExtent,
        credential: &Credential,
        at: &NodeKnowledge,
    ) -> Option<bool> {
        let (revocation, issuance) = (&self.events[event], &self.events[credential.event]);
        let (was_known, is_known) = (delivery_status(&issuance.seen, event), delivery_status(&at.received, event));
        let is_earlier = event == credential.event || was_known == DeliveryStatus::Yes;
        if is_earlier || revocation.status == EventStatus::NoEffect || is_known == DeliveryStatus::No {
            return Some(false);
        }
        let applies = self.extends_to(revocation, extent, credential.event);
        let is_in_force = revocation.status == EventStatus::Applied && is_known == DeliveryStatus::Yes;
        (applies && is_in_force && was_known == DeliveryStatus::No).then_some(true)
    }

    /// Whether a revocation certainly applies to what an event issued without knowledge of it.
    fn extends_to(&self, revocation: &RequestEvent, extent: RevocationExtent, issuance: usize) -> bool {
        let is_observed = |event| delivery_status(&revocation.seen, event) == DeliveryStatus::Yes;
        match extent {
            RevocationExtent::Concurrent => true,
            RevocationExtent::Observed => is_observed(issuance),
            RevocationExtent::Accounts(user) => {
                is_observed(issuance) || self.possible_accounts(user, issuance).all(is_observed)
            }
            RevocationExtent::Uncertain | RevocationExtent::Renewal => false,
        }
    }

    /// The events that may have created the account to which an event issued a credential.
    fn possible_accounts(&self, user: &str, issuance: usize) -> impl Iterator<Item = usize> {
        let writes = self.writes.get(exists(user).name()).into_iter().flatten();
        writes.filter(|(_, value)| *value != Some(false)).map(|(event, _)| *event).filter(move |event| {
            let is_known = delivery_status(&self.events[issuance].seen, *event) != DeliveryStatus::No;
            self.events[*event].status != EventStatus::NoEffect && (is_known || *event == issuance)
        })
    }

    /// "A clock that was more than a day fast may have deleted revocations and node invitations." The node fetches
    /// them from one peer, and "any that this peer lacks are lost".
    fn may_be_lost_to_fast_clock(&self, credential: &Credential, at: &NodeKnowledge) -> bool {
        let expiry_ms = self.events[credential.event].wall_ms.start + credential.lifetime_s.start * 1000;
        let may_lack = |node: &ModeledNode| {
            node.view.is_some() && delivery_status(&node.received, credential.event) != DeliveryStatus::Yes
        };
        matches!(credential.of.kind, Some(CredentialKind::NodeInvitation))
            && self.conditions.highest_wall_ms(at.node) > expiry_ms + DAY_MS
            && self.nodes.iter().any(may_lack)
    }

    /// Until a node recovers from a wrong clock, "it rejects credentials that had expired by the wrong time".
    fn expired_until_ms(&self, at: &NodeKnowledge) -> u64 {
        at.wall_ms.end.max(if at.trusts_clock { 0 } else { self.conditions.highest_wall_ms(at.node) })
    }

    /// Whether at most `span_s` has passed since an event, by the node's clock.
    fn is_within_lifetime(&self, event: &RequestEvent, span_s: &Range<u64>, at: &NodeKnowledge) -> Option<bool> {
        let earliest_ms = at.wall_ms.start.min(at.wall_ms.end);
        if !event.has_right_clock || !self.are_clocks_steady(at) {
            None
        } else if earliest_ms > event.wall_ms.end + span_s.end * 1000 + ROUNDING_MS {
            Some(false)
        } else if !self.has_right_clock(at) && earliest_ms < self.conditions.calendar_ms(at.began_ms) + FAST_CLOCK_MS
        {
            // Under a slow clock, credentials and changes seem to come from the future.
            None
        } else {
            (self.expired_until_ms(at) + ROUNDING_MS < event.wall_ms.start + span_s.start * 1000).then_some(true)
        }
    }

    /// The writes of a fact that the node may have.
    pub(crate) fn possible_writes<'a>(
        &'a self,
        fact: &str,
        at: &'a NodeKnowledge,
    ) -> impl Iterator<Item = (usize, Option<bool>)> + Clone {
        self.writes.get(fact).into_iter().flatten().copied().filter(|(event, _)| self.is_possible(*event, at))
    }

    /// Whether an event may have taken effect, and the node may have received it.
    pub(crate) fn is_possible(&self, event: usize, at: &NodeKnowledge) -> bool {
        self.events[event].status != EventStatus::NoEffect
            && delivery_status(&at.received, event) != DeliveryStatus::No
    }

    /// Whether a request was certainly decided with knowledge of another one.
    pub(crate) fn has_seen(&self, event: usize, other: usize) -> bool {
        delivery_status(&self.events[event].seen, other) == DeliveryStatus::Yes
    }

    /// Whether a request may have been decided with knowledge of another one.
    pub(crate) fn may_have_seen(&self, event: usize, other: usize) -> bool {
        let RequestEvent { seen, status, .. } = &self.events[event];
        event != other && (*status != EventStatus::Applied || delivery_status(seen, other) != DeliveryStatus::No)
    }

    /// The writes of a fact that the node may have, except those that it has certainly overwritten.
    pub(crate) fn latest_writes<'a>(
        &'a self,
        fact: &str,
        at: &'a NodeKnowledge,
    ) -> impl Iterator<Item = (usize, Option<bool>)> {
        let writes = self.possible_writes(fact, at);
        writes.clone().filter(move |(event, _)| {
            !writes.clone().any(|(later, _)| {
                self.is_certain(later, at) && delivery_status(&self.events[later].seen, *event) == DeliveryStatus::Yes
            })
        })
    }

    /// Whether an event has taken effect, and the node has received it.
    pub(crate) fn is_certain(&self, event: usize, at: &NodeKnowledge) -> bool {
        self.events[event].status == EventStatus::Applied
            && delivery_status(&at.received, event) == DeliveryStatus::Yes
    }

    /// `None` if the node's state allows both answers, as it does after conflicting concurrent writes.
    pub(crate) fn evaluate(&self, condition: &Condition, at: &NodeKnowledge) -> Option<bool> {
        let is_certain = |event| self.is_certain(event, at);
        match condition {
            Condition::Constant(value) => *value,
            Condition::Received(event) => is_certain(*event).then_some(true),
            Condition::FactorConflict(user) => self.has_factor_conflict(user, at),
            Condition::Valid(credential) => match self.expected_verdict(credential, at) {
                Verdict::Either => None,
                verdict => Some(verdict == Verdict::MustAccept),
            },
            Condition::Repeated(fact) => {
                let writes = self.possible_writes(fact, at).map(|(event, _)| event);
                match writes.clone().filter(|event| is_certain(*event)).count() {
                    2.. => Some(true),
                    _ => (writes.count() < 2).then_some(false),
                }
            }
            Condition::Not(inner) => self.evaluate(inner, at).map(|value| !value),
            Condition::And(parts) => match self.evaluate(&parts[0], at) {
                Some(false) => Some(false),
                Some(true) => self.evaluate(&parts[1], at),
                None => self.evaluate(&parts[1], at).filter(|second| !second),
            },
            // Most facts are never written, so they skip the iterators below.
            Condition::Fact(fact) if !self.writes.contains_key(fact) => Some(false),
            Condition::Fact(fact) => {
                let may_be_unset = !self.possible_writes(fact, at).any(|(event, _)| is_certain(event));
                let latest = self.latest_writes(fact, at).map(|(_, value)| value);
                let mut values = latest.chain(may_be_unset.then_some(Some(false)));
                values.next()?.filter(|first| values.all(|value| value == Some(*first)))
            }
            Condition::Recent(fact, span_s) => {
                let mut ages = self
                    .possible_writes(fact, at)
                    .map(|(event, _)| (event, self.is_within_lifetime(&self.events[event], span_s, at)));
                match ages.clone().any(|(event, is_recent)| is_certain(event) && is_recent == Some(true)) {
                    true => Some(true),
                    false => ages.all(|(_, is_recent)| is_recent == Some(false)).then_some(false),
                }
            }
        }
    }

    /// The facts that give a condition its value.
    pub fn explain(&self, condition: &Condition, at: &NodeKnowledge) -> Vec<String> {
        let value = self.evaluate(condition, at);
        match condition {
            Condition::Constant(_) | Condition::Received(_) => Vec::new(),
            Condition::FactorConflict(user) => Vec::from_iter(
                (value == Some(true)).then(|| format!("concurrent resets left {user} without a factor")),
            ),
            Condition::Valid(credential) => {
                Vec::from_iter((value == Some(false)).then(|| format!("{} is invalid", credential.title())))
            }
            Condition::Repeated(fact) => Vec::from_iter((value == Some(true)).then(|| format!("{fact} twice"))),
            Condition::Not(inner) => self.explain(inner, at),
            Condition::And(parts) => {
                let decisive = parts.iter().filter(|part| self.evaluate(part, at) == value);
                decisive.flat_map(|part| self.explain(part, at)).collect()
            }
            Condition::Fact(fact) | Condition::Recent(fact, _) if value == Some(true) => vec![fact.clone()],
            Condition::Fact(fact) | Condition::Recent(fact, _) => vec![format!("it is not true that {fact}")],
        }
    }

    /// Extends a node's knowledge from the beginning of a request to its end.
    pub(crate) fn extend_knowledge(&self, at: &mut NodeKnowledge, own: usize, now: Now) {
        let latest = self.nodes[at.node].received.iter().enumerate();
        let throughout = latest.map(|(event, latest)| match (delivery_status(&at.received, event), latest) {
            _ if event == own => DeliveryStatus::No,
            (DeliveryStatus::Yes, _) => DeliveryStatus::Yes,
            (_, DeliveryStatus::No) => DeliveryStatus::No,
            _ => DeliveryStatus::Maybe,
        });
        (at.received, at.wall_ms.end) = (throughout.collect(), now.wall.0);
    }
}

//! Detects the gaps after which a node must catch up, and records what every peer had stored at each of them.
//!
//! A pause during which the monotonic clock keeps running is not a gap, because a node cannot detect it.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::crdt::Incarnation;
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::{Activity, View};
use symbolon_core::time::Wall;

use super::replies::Transfer;
use super::{ServingCheck, reports};
use crate::observation::{DiskContinuity, Observation, RecoveryStep};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum GapCause {
    /// This includes a join and a restore.
    Start,
    /// The wall clock jumped forward, as it does after a suspension.
    ClockJump,
    Outvoted,
    UnknownMember,
    OverdueCommit,
    /// A clock that was fast has purged entries which have not expired by the corrected one.
    EarlyPurge,
    /// The node reports that it is catching up for another reason.
    Reported,
}

impl GapCause {
    pub(super) fn counter(self) -> &'static str {
        match self {
            GapCause::Start => "catch-up-after-start",
            GapCause::ClockJump => "catch-up-after-jump",
            GapCause::Outvoted => "catch-up-after-vote",
            GapCause::UnknownMember => "catch-up-after-meeting",
            GapCause::OverdueCommit => "catch-up-after-stall",
            GapCause::EarlyPurge => "catch-up-after-purge",
            GapCause::Reported => "catch-up-after-report",
        }
    }

    /// A predicate whose subject is the node.
    pub(super) fn description(self) -> &'static str {
        match self {
            GapCause::Start => "started",
            GapCause::ClockJump => "detected a forward jump of its clock",
            GapCause::Outvoted => "last had an outvoted clock",
            GapCause::UnknownMember => "met an unknown member",
            GapCause::OverdueCommit => "completed an overdue commit",
            GapCause::EarlyPurge => "corrected a clock that had purged entries",
            GapCause::Reported => "began to catch up",
        }
    }
}

#[derive(Clone)]
pub(super) struct Gap {
    pub cause: GapCause,
    pub at_ms: u64,
    /// The time of the first gap since the node last validated.
    pub first_ms: u64,
    /// What each node had on its disk at that time, unless the disk has been lost since.
    pub stored: Vec<Option<Arc<View>>>,
    /// The peers that have replied to a later request while the node was catching up.
    pub transfers: BTreeMap<usize, Transfer>,
}

/// A gap after which the node validates again. The next sample checks it, when all faults until then are known.
#[derive(Clone)]
pub(super) struct ClosedGap {
    pub gap: Gap,
    pub at_ms: u64,
    pub view: Arc<View>,
    pub wall: Wall,
}

/// The gaps of one node, and the observations that reveal the next one.
#[derive(Clone, Default)]
pub(super) struct GapHistory {
    pub booted: Option<(u64, Arc<View>)>,
    /// The latest view. Views contain only durable data, so it also describes the disk of a node that is down.
    pub stored: Option<Arc<View>>,
    pub open: Option<Gap>,
    pub closed: Vec<ClosedGap>,
    /// When the node last gained a peer.
    pub peer_added_ms: u64,
    /// When the node last reported a clock behind its last write, as after the correction of a fast clock.
    pub clock_behind_ms: u64,
    clock: Option<ClockOffsets>,
    /// The highest incarnation that the node has had, on any database.
    highest_incarnation: Option<Incarnation>,
    /// The latest write recorded the admission of a member that had presented itself.
    has_admitted_member: bool,
    /// By the clock at the latest publication, entries were purged before they expired.
    has_purged_early: bool,
}

/// A wall clock's readings minus the time of the run.
#[derive(Clone, Copy)]
struct ClockOffsets {
    /// At the node's latest publication.
    published_ms: i64,
    /// The minimum since then. It is lower if the clock has stood still.
    lowest_ms: i64,
}

impl GapHistory {
    /// Whether peers may reject the node's frames, because they know a later incarnation from a database that it lost.
    pub(super) fn may_be_superseded(&self) -> bool {
        self.stored.as_ref().map(|view| view.identity.incarnation) < self.highest_incarnation
    }

    pub(super) fn sample_clock(&mut self, at_ms: u64, wall_ms: u64) {
        if let Some(clock) = &mut self.clock {
            clock.lowest_ms = clock.lowest_ms.min(wall_ms as i64 - at_ms as i64);
        }
    }

    /// Records the clock at a publication, and returns whether it has jumped forward since the previous one.
    fn detect_forward_jump(&mut self, offset_ms: i64, before: &View, after: &View) -> bool {
        let offsets = ClockOffsets { published_ms: offset_ms, lowest_ms: offset_ms };
        let Some(previous) = self.clock.replace(offsets) else { return false };
        let drift_ms = after.config.gossip.max_clock_drift.as_millis() as i64;

        // A node reads its clock only at events, so it may miss a small jump, or one that ends a standstill.
        let is_detected = reports(after, "clock_jumped") && !reports(before, "clock_jumped");
        // If the clock is still behind its published reading, the node may have detected only the step back.
        let has_advanced = offset_ms > previous.lowest_ms + drift_ms && offset_ms > previous.published_ms - drift_ms;
        offset_ms > previous.published_ms + 2 * drift_ms || (is_detected && has_advanced)
    }
}

impl ServingCheck {
    /// Records the states of a node, its gaps, and when it validates again.
    pub(crate) fn observe(&mut self, at_ms: u64, node: usize, observation: &Observation<'_>) {
        self.nodes[node].commits.observe(at_ms, observation);
        self.nodes[node].replies.observe(at_ms, observation);
        self.nodes[node].outages.observe(at_ms, observation);
        match observation {
            Observation::Booted { view, disk } => self.record_boot(at_ms, node, view, *disk),
            Observation::Ended => self.record_process_end(at_ms, node),
            Observation::RequestAccepted { name, .. } => self.record_accepted_request(node, *name),
            // The operator's acceptance revokes all credentials instead of fetching the purged revocations.
            Observation::Recovery(RecoveryStep::AcceptingClock) => {
                let history = &mut self.nodes[node];
                history.clock.record_operator_acceptance();
                history.gaps.open.take_if(|gap| gap.cause == GapCause::EarlyPurge);
            }
            Observation::Durable(rows) => {
                let gaps = &mut self.nodes[node].gaps;
                gaps.has_admitted_member |= gaps.stored.as_ref().is_some_and(|view| admits_member(view, rows));
            }
            Observation::Published { before, after, wall } => self.record_view(at_ms, node, before, after, *wall),
            _ => {}
        }
    }

    /// Whether a node has begun to validate since the last sample. Checking that before the next step makes a run fail
    /// at the cause instead of a symptom.
    pub(crate) fn has_unchecked_gap(&self) -> bool {
        self.nodes.iter().any(|history| !history.gaps.closed.is_empty())
    }

    /// Requires the node to catch up with what its peers have stored now. This supersedes any earlier gap.
    pub(super) fn require_gap(&mut self, at_ms: u64, node: usize, cause: GapCause) {
        let stored = self.nodes.iter().map(|history| history.gaps.stored.clone()).collect();
        let open = &mut self.nodes[node].gaps.open;
        let first_ms = open.as_ref().map_or(at_ms, |gap| gap.first_ms);
        *open = Some(Gap { cause, at_ms, first_ms, stored, transfers: BTreeMap::new() });
    }

    fn record_process_end(&mut self, at_ms: u64, node: usize) {
        let gaps = &mut self.nodes[node].gaps;
        gaps.open = None;
        gaps.clock = None;
        gaps.has_admitted_member = false;

        self.log.connected_ms.retain(|(one, other), _| *one != node && *other != node);
        self.log.record(at_ms, node, None);
    }

    fn record_boot(&mut self, at_ms: u64, node: usize, view: &Arc<View>, disk: DiskContinuity) {
        self.record_process_end(at_ms, node);
        self.nodes[node].clock.record_boot(at_ms);
        if disk == DiskContinuity::Broken {
            for gap in self.nodes.iter_mut().filter_map(|history| history.gaps.open.as_mut()) {
                gap.stored[node] = None;
            }

            // Damage to an open database is found long after the step that caused it.
            let history = &mut self.nodes[node];
            (history.may_be_unconfirmed, history.served_ms, history.ready_since_ms) = (true, None, None);
            if let Some(lost) = &history.gaps.stored {
                history.keys.record_replaced_disk(lost, view);
            }
        }

        let gaps = &mut self.nodes[node].gaps;
        gaps.booted = Some((at_ms, Arc::clone(view)));
        gaps.stored = Some(Arc::clone(view));
        self.require_gap(at_ms, node, GapCause::Start);
    }

    fn record_view(&mut self, at_ms: u64, node: usize, before: &View, after: &Arc<View>, wall: Wall) {
        self.log.record(at_ms, node, (!reports(after, "starting")).then(|| Arc::clone(after)));
        self.nodes[node].keys.record_view(at_ms, after);

        let gaps = &mut self.nodes[node].gaps;
        gaps.stored = Some(Arc::clone(after));
        gaps.highest_incarnation = gaps.highest_incarnation.max(Some(after.identity.incarnation));
        let has_purged_early = after.entries.purge_mark() > wall.after(after.config.gossip.max_clock_drift * 3);
        let had_purged_early = std::mem::replace(&mut gaps.has_purged_early, has_purged_early);
        let reveals_early_purge = has_purged_early && !had_purged_early && gaps.open.is_none();
        let has_new_peer = after.pinned.keys().any(|peer| !before.pinned.contains_key(peer));
        if has_new_peer {
            gaps.peer_added_ms = at_ms;
        }
        if reports(before, "clock_behind") {
            gaps.clock_behind_ms = at_ms;
        }
        let has_met_member = std::mem::take(&mut gaps.has_admitted_member) && has_new_peer;

        // A node's own report only adds an obligation. The faults determine when it must report a lost vote or a stall.
        if gaps.detect_forward_jump(wall.0 as i64 - at_ms as i64, before, after) {
            self.require_gap(at_ms, node, GapCause::ClockJump);
        } else if reports(before, "clock_outvoted") || reports(after, "clock_outvoted") {
            self.require_gap(at_ms, node, GapCause::Outvoted);
        } else if reports(before, "store_stalled") && !reports(after, "store_stalled") {
            self.require_gap(at_ms, node, GapCause::OverdueCommit);
        } else if before.is_caught_up && !after.is_caught_up {
            self.require_gap(at_ms, node, GapCause::Reported);
        } else if reveals_early_purge {
            self.require_gap(at_ms, node, GapCause::EarlyPurge);
        }

        // The node met the member before the write, so a gap that is already open keeps its earlier time.
        if has_met_member {
            match &mut self.nodes[node].gaps.open {
                Some(gap) => gap.cause = GapCause::UnknownMember,
                None => self.require_gap(at_ms, node, GapCause::UnknownMember),
            }
        }

        // Until a node lowers its purge mark, it rejects the credentials whose revocations it has purged.
        let is_over =
            |gap: &mut Gap| after.may(Activity::Validate) && !(gap.cause == GapCause::EarlyPurge && has_purged_early);
        let gaps = &mut self.nodes[node].gaps;
        if let Some(gap) = gaps.open.take_if(is_over) {
            gaps.closed.push(ClosedGap { gap, at_ms, view: Arc::clone(after), wall });
        }
    }
}

/// Whether these rows contain the node's own audit entry for a member that has presented itself.
fn admits_member(view: &View, rows: &[Row]) -> bool {
    let values = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_deref());
    values.filter_map(|value| str::from_utf8(value).ok()).any(|entry| {
        entry.contains(r#""action":"present_membership""#)
            && entry.contains(&format!(r#""origin":"{}""#, view.identity.node))
    })
}

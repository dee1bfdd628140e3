//! Counts the rare situations that a long run should reach occasionally. The counts never fail a run; a situation
//! that is never reached shows a gap in the generated plans.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_engine::SampleCounts;

/// Declares all situations, each with its name and its meaning.
macro_rules! coverage {
    ($($(#[doc = $meaning:literal])+ $mark:ident = $name:literal,)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(usize)]
        pub enum Situation { $($(#[doc = $meaning])+ $mark,)+ }

        impl Situation {
            pub const ALL: &[Situation] = &[$(Situation::$mark,)+];

            pub fn name(self) -> &'static str {
                match self { $(Situation::$mark => $name,)+ }
            }
        }
    };
}

coverage! {
    /// A node answered an introspection for a key or a client that it did not know, which requires asking its peers.
    PullOnMiss = "pull-on-miss",
    /// A node merged a full sync that changed something.
    FullSync = "full-sync",
    /// A node dropped empty cells.
    CellsDropped = "cells-dropped",
    /// A node dropped empty cells while one of its links was cut.
    DroppedWhileCut = "cells-dropped-while-cut-off",
    /// A node gave up a delta after some parts of it had arrived.
    BrokenOff = "delta-broken-off",
    /// The sender or the receiver of a delta that was broken off dropped empty cells during the transfer.
    DroppedInTransfer = "cells-dropped-in-broken-delta",
    /// A node started for the first time while the others were already running.
    JoinedLate = "member-joined-late",
    /// A new node joined the cluster with an invitation.
    JoinedByInvitation = "member-joined-by-invitation",
    /// An app received a logout token only after the nodes had converged, through a retry.
    LogoutRetried = "logout-retried",
    /// A node stayed partitioned permanently while the others healed.
    NeverBack = "member-never-back",
    /// A node came back with an empty disk.
    CameBackEmpty = "member-came-back-empty",
    /// A node learned from a peer that its disk had lost changes.
    MetLaterIncarnation = "restored-disk-met-later-incarnation",
    /// A clock stepped back to before the purge mark of its node.
    BehindPurgeMark = "clock-behind-purge-mark",
    /// A clock that was ahead moved the purge mark of its node.
    PurgedAhead = "purged-by-a-clock-ahead",
    /// A node noticed that its clock had jumped.
    ClockJumped = "clock-jumped",
    /// A node was outvoted by its peers about the time.
    ClockOutvoted = "clock-outvoted",
    /// A node refused a frame because the clock of the sender was too far off.
    DriftRefused = "drift-refused",
    /// A node refused a frame that it had seen before.
    ReplayRefused = "replay-refused",
    /// A node refused a frame that was too old or too new.
    StaleRefused = "stale-refused",
    /// A node refused a former incarnation of a peer.
    FormerIncarnationRefused = "former-incarnation-refused",
    /// A node learned that a later incarnation of itself exists, and began a new one.
    Renewed = "node-renewed-itself",
    /// An exchange with a peer failed.
    RoundFailed = "round-failed",
    /// A signing key retired.
    KeyRetired = "key-retired",
    /// A signing key was withdrawn.
    KeyWithdrawn = "key-withdrawn",
    /// A disk failed during a write.
    StoreFailed = "store-failed",
    /// A node learned revocations from a peer.
    RevocationsLearned = "revocations-learned",
    /// A node deferred a delta until it had the node records of the delta's authors.
    DeltaPutOff = "delta-put-off",
    /// A link set a password on two nodes, since the second node had not learned of the first use.
    LinkUsedApart = "link-used-apart",
    /// Two nodes had equal vectors but different digests, which raises an alarm.
    Alarm = "alarm-raised",
    /// A node merged more cells at once than the threshold for a large delta.
    LargeDelta = "large-delta",
    /// A message had no room for all new expiring entries. Only plans whose frames core mode decodes count this.
    EntryBacklog = "entry-backlog",
    /// A node closed old incarnations of itself, or learned that a peer had.
    IncarnationsClosed = "incarnations-closed",
    /// A node rejected a peer's request as `busy`.
    BusyRefused = "busy-refused",
}

impl Situation {
    /// The points that generated plans can reach. An alarm requires a hostile member, which only scenarios have.
    pub(crate) fn reachable_by_seeds() -> impl Iterator<Item = Situation> {
        Situation::ALL.iter().copied().filter(|point| *point != Situation::Alarm)
    }
}

/// How often one run reached each situation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage([u32; Situation::ALL.len()]);

impl Default for Coverage {
    fn default() -> Coverage {
        Coverage([0; Situation::ALL.len()])
    }
}

impl Coverage {
    pub fn hit(&mut self, mark: Situation) {
        let count = &mut self.0[mark as usize];
        *count = count.saturating_add(1);
    }

    pub(crate) fn hit_if(&mut self, mark: Situation, is_reached: bool) {
        if is_reached {
            self.hit(mark);
        }
    }

    pub fn hit_count(&self, mark: Situation) -> u32 {
        self.0[mark as usize]
    }

    /// Counts the situations that can be recognized from a single log event.
    pub(crate) fn record_event(&mut self, fact: &Fact) {
        match fact {
            Fact::Merged { full: true, .. } => self.hit(Situation::FullSync),
            Fact::DeltaAborted { .. } => self.hit(Situation::BrokenOff),
            Fact::Dropped { .. } => self.hit(Situation::CellsDropped),
            Fact::Restored { .. } | Fact::Impersonated { .. } => self.hit(Situation::MetLaterIncarnation),
            Fact::Superseded { .. } => self.hit(Situation::Renewed),
            Fact::RoundFailed { .. } => self.hit(Situation::RoundFailed),
            Fact::DeltaDeferred { .. } => self.hit(Situation::DeltaPutOff),
            Fact::Learned { .. } => self.hit(Situation::RevocationsLearned),
            Fact::StoreFailed { .. } => self.hit(Situation::StoreFailed),
            Fact::Diverged { .. } => self.hit(Situation::Alarm),
            Fact::KeyStage { stage: "retired", .. } => self.hit(Situation::KeyRetired),
            Fact::Changed { request: "withdraw_signing_key", .. } => self.hit(Situation::KeyWithdrawn),
            Fact::Rejected { reason, .. } => self.count_rejection(*reason),
            Fact::Readiness { reasons } if reasons.contains(&"clock_jumped") => self.hit(Situation::ClockJumped),
            Fact::Readiness { reasons } if reasons.contains(&"clock_outvoted") => self.hit(Situation::ClockOutvoted),
            _ => {}
        }
    }

    fn count_rejection(&mut self, reason: Reject) {
        match reason {
            Reject::Replayed => self.hit(Situation::ReplayRefused),
            Reject::Stale => self.hit(Situation::StaleRefused),
            Reject::Busy => self.hit(Situation::BusyRefused),
            Reject::ClockDrift => self.hit(Situation::DriftRefused),
            Reject::Superseded => self.hit(Situation::FormerIncarnationRefused),
            _ => {}
        }
    }
}

/// The kinds of data that nodes remove by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cleanup {
    Tombstones,
    DeletionMarkers,
    ExpiredEntries,
    Incarnations,
}

impl Cleanup {
    pub(crate) const ALL: [Cleanup; 4] =
        [Cleanup::Tombstones, Cleanup::DeletionMarkers, Cleanup::ExpiredEntries, Cleanup::Incarnations];

    /// The name in reports, and of the group that counts the concurrent operations.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Cleanup::Tombstones => "drop-tombstones",
            Cleanup::DeletionMarkers => "purge-deletion-markers",
            Cleanup::ExpiredEntries => "purge-expired-entries",
            Cleanup::Incarnations => "close-incarnations",
        }
    }
}

const INVARIANT_GROUP: &str = "invariant";

#[derive(Debug, Default)]
struct Counters {
    /// The counters of each group, by name.
    groups: BTreeMap<&'static str, BTreeMap<String, u64>>,
    /// The exempt samples of each invariant, by reason.
    exempt: BTreeMap<&'static str, BTreeMap<&'static str, u64>>,
}

/// Named counters in groups, such as one counter for each route. Clones share their counters.
#[derive(Clone, Debug, Default)]
pub struct NamedCounters(Arc<Mutex<Counters>>);

impl NamedCounters {
    /// Increments a counter.
    pub(crate) fn increment(&self, group: &'static str, name: &str) {
        *self.lock().groups.entry(group).or_default().entry(name.to_owned()).or_default() += 1;
    }

    /// Reverses an [`increment`](Self::increment).
    pub(crate) fn decrement(&self, group: &'static str, name: &str) {
        if let Some(counts) = self.lock().groups.get_mut(group) {
            counts.entry(name.to_owned()).and_modify(|count| *count -= 1);
            counts.retain(|_, count| *count > 0);
        }
    }

    /// Counts cases in which an invariant required something, and could therefore have failed.
    pub(crate) fn add_verdicts(&self, invariant: &str, count: u64) {
        if count == 0 {
            return;
        }

        // Some invariants run at every event, so the name is allocated only once.
        let mut counters = self.lock();
        let verdicts = counters.groups.entry(INVARIANT_GROUP).or_default();
        match verdicts.get_mut(invariant) {
            Some(total) => *total += count,
            None => {
                verdicts.insert(invariant.to_owned(), count);
            }
        }
    }

    /// Counts cases in which an invariant applied but required nothing, because of the event that `reason` names in a
    /// few words. Use the same unit as for the invariant's verdicts, and count each case under one reason.
    pub(crate) fn add_exempt(&self, invariant: &'static str, reason: &'static str, count: u64) {
        if count > 0 {
            *self.lock().exempt.entry(invariant).or_default().entry(reason).or_default() += count;
        }
    }

    /// The number of verdicts of each invariant that counts them and has had any.
    pub fn verdicts(&self) -> BTreeMap<String, u64> {
        self.group(INVARIANT_GROUP)
    }

    /// The number of an invariant's exempt samples, by reason.
    pub fn exemptions(&self, invariant: &str) -> BTreeMap<&'static str, u64> {
        self.lock().exempt.get(invariant).cloned().unwrap_or_default()
    }

    /// The judged and exempt samples of each invariant that has had any.
    pub(crate) fn samples(&self) -> BTreeMap<String, SampleCounts> {
        let mut samples: BTreeMap<String, SampleCounts> = BTreeMap::new();
        for (invariant, judged) in self.verdicts() {
            samples.entry(invariant).or_default().judged = judged;
        }

        for (invariant, reasons) in &self.lock().exempt {
            let exempt = reasons.iter().map(|(reason, count)| ((*reason).to_owned(), *count));
            samples.entry((*invariant).to_owned()).or_default().exempt = exempt.collect();
        }
        samples
    }

    /// The counters of a group, by name.
    pub fn group(&self, group: &str) -> BTreeMap<String, u64> {
        self.lock().groups.get(group).cloned().unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, Counters> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Lists every kind of fault that can strike one node again and again, with a function that generates it.

use std::num::NonZeroU64;

use crate::generators::generate::one_of;
use crate::generators::sequences::pick;
use crate::plan::action::*;
use crate::plan::{ClockShift, KeyedRng, Plan, Span};

/// The name of the backup that restores use.
pub(super) const BACKUP: &str = "earlier";
const HOUR_MS: u64 = 3_600_000;

/// The part of a node that a fault strikes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    ProcessOrDisk,
    Clock,
    /// Only core mode can select a message.
    Message,
    /// Only turmoil mode has replica links.
    ReplicaLink,
    Other,
}

#[derive(Clone, Copy)]
pub(super) struct FaultKind {
    /// The result of [`StepAction::fault_kind`] for its actions.
    pub name: &'static str,
    pub target: Target,
    /// Whether the fault has no effect on a node that is down.
    pub needs_process: bool,
    pub action: fn(&FaultSite) -> StepAction,
}

/// The node that a fault strikes, and the choices that all kinds share.
pub(super) struct FaultSite {
    victim: String,
    others: Vec<String>,
    /// The position among the faults of the plan. Some kinds have an effect only if they differ from their predecessor.
    position: u64,
    lasts: Option<Span>,
    rng: KeyedRng,
}

impl FaultSite {
    pub(super) fn new(plan: &Plan, victim: usize, position: u64, lasts_ms: u64, rng: KeyedRng) -> FaultSite {
        let mut others = plan.nodes.clone();
        let victim = others.remove(victim);
        FaultSite { victim, others, position, lasts: Some(Span::from_ms(lasts_ms)), rng }
    }

    fn peer(&self) -> String {
        self.others[self.position as usize % self.others.len()].clone()
    }

    fn span(&self, choices_ms: &[u64]) -> Span {
        Span::from_ms(one_of(self.rng, choices_ms))
    }

    /// A shift beyond the allowed drift. It is less than a day, so that the node can recover without an operator.
    fn clock_shift(&self, sign: i64) -> ClockShift {
        ClockShift(sign * one_of(self.rng.at(0), &[25_000, HOUR_MS, 9 * HOUR_MS]) as i64)
    }
}

const fn on_host(name: &'static str, target: Target, action: fn(&FaultSite) -> StepAction) -> FaultKind {
    FaultKind { name, target, needs_process: false, action }
}

const fn on_process(name: &'static str, target: Target, action: fn(&FaultSite) -> StepAction) -> FaultKind {
    FaultKind { name, target, needs_process: true, action }
}

const KILL: FaultKind =
    on_process("kill", Target::ProcessOrDisk, |site| Kill { yes: TrueFlag, lasts: site.lasts }.into());
const PAUSE: FaultKind =
    on_process("pause", Target::ProcessOrDisk, |site| Pause { yes: TrueFlag, lasts: site.lasts }.into());
pub(super) const FAIL_DISK: FaultKind =
    on_process("fail-disk", Target::ProcessOrDisk, |site| FailDisk { yes: TrueFlag, lasts: site.lasts }.into());
const PARTITION: FaultKind = on_host("partition", Target::Other, |site| {
    Partition { groups: vec![vec![site.victim.clone()], site.others.clone()], lasts: site.lasts }.into()
});
const CUT: FaultKind = on_host("cut", Target::Other, |site| Cut { to: site.peer(), lasts: site.lasts }.into());

/// The kinds that any plan may get during a node's return, because they lose no data and leave the clocks alone.
pub(super) const SECOND_FAULTS: &[FaultKind] = &[KILL, KILL, PAUSE, PARTITION, CUT];
/// Likewise, those that may interrupt any request. The first requires no peer.
pub(super) const INTERRUPTIONS: &[FaultKind] = &[KILL, KILL, KILL, FAIL_DISK, PARTITION, PAUSE];

/// The kinds after which invariants allow more come last, so that the pairs of the others occur without them.
pub(super) const FAULT_KINDS: &[FaultKind] = &[
    KILL,
    PAUSE,
    PARTITION,
    CUT,
    on_process("stop", Target::ProcessOrDisk, |site| Stop { yes: TrueFlag, lasts: site.lasts }.into()),
    on_host("slow-disk", Target::ProcessOrDisk, |site| {
        SlowDisk { by: site.span(&[20, 400]), lasts: site.lasts }.into()
    }),
    on_host("stall-disk", Target::ProcessOrDisk, |site| StallDisk { yes: TrueFlag, lasts: site.lasts }.into()),
    FAIL_DISK,
    on_host("fill-disk", Target::ProcessOrDisk, |site| FillDisk { yes: TrueFlag, lasts: site.lasts }.into()),
    on_host("clog", Target::Other, |site| Clog { to: site.peer(), lasts: site.lasts }.into()),
    on_host("block-inbound", Target::Other, |site| BlockInbound { yes: TrueFlag, lasts: site.lasts }.into()),
    on_host("slow-link", Target::Other, |site| {
        SlowLink { kib_per_s: NonZeroU64::MIN.saturating_add(one_of(site.rng, &[8, 100])), lasts: site.lasts }.into()
    }),
    on_host("drop-message", Target::Message, |site| DropMessage { number: NonZeroU64::MIN, to: site.peer() }.into()),
    on_host("corrupt-message", Target::Message, |site| {
        CorruptMessage { number: NonZeroU64::MIN, to: site.peer() }.into()
    }),
    on_host("delay-message", Target::Message, |site| {
        DelayMessage { number: NonZeroU64::MIN, to: site.peer(), by: site.span(&[100, 1_500]) }.into()
    }),
    on_process("replay", Target::Other, |site| Replay { back: site.rng.below(8) }.into()),
    on_process("forge", Target::Other, |site| {
        Forge { what: pick(site.rng, &[Forgery::Noise, Forgery::Truncated, Forgery::Tampered]) }.into()
    }),
    on_host("reconfigure", Target::Other, |site| {
        let to = Span::from_ms(site.span(&[5_000, 900_000]).ms() + 1_000 * site.position);
        Reconfigure { option: ReloadableOption::RemoveHorizon, to }.into()
    }),
    on_host("change-address", Target::Other, |site| ChangeAddress { yes: TrueFlag, lasts: site.lasts }.into()),
    on_process("blackhole-links", Target::ReplicaLink, |_| BlackholeLinks { yes: TrueFlag }.into()),
    on_host("lose-secret", Target::ReplicaLink, |site| {
        LoseSecret { what: pick(site.rng, &[LostSecret::Absent, LostSecret::Wrong]), lasts: site.lasts }.into()
    }),
    on_host("skip-time", Target::Clock, |site| {
        SkipTime { span: site.span(&[HOUR_MS, 48 * HOUR_MS, 8 * 24 * HOUR_MS]), running: false }.into()
    }),
    on_process("freeze-clock", Target::Clock, |site| FreezeClock { yes: TrueFlag, lasts: site.lasts }.into()),
    on_process("step-clock", Target::Clock, |site| StepClock { by: site.clock_shift(1), lasts: site.lasts }.into()),
    on_process("step-clock back", Target::Clock, |site| {
        StepClock { by: site.clock_shift(-1), lasts: site.lasts }.into()
    }),
    on_host("boot-clock", Target::Clock, |site| {
        let time = BootTime::Shifted(site.clock_shift(pick(site.rng.at(1), &[1, -1])));
        BootClock { time, lasts: site.lasts }.into()
    }),
    on_host("lose-file", Target::Other, |site| {
        LoseFile { file: TrustFile::Cluster, restored: site.rng.permille(500), lasts: site.lasts }.into()
    }),
    on_host("lose-disk", Target::ProcessOrDisk, |site| LoseDisk { yes: TrueFlag, lasts: site.lasts }.into()),
    on_host("tear-disk", Target::ProcessOrDisk, |site| TearDisk { yes: TrueFlag, lasts: site.lasts }.into()),
    on_host("restore", Target::ProcessOrDisk, |site| {
        Restore { backup: BACKUP.into(), new_machine: site.rng.permille(300), lasts: site.lasts }.into()
    }),
    on_host("restore-backup", Target::ProcessOrDisk, |site| {
        RestoreBackup { backup: BACKUP.into(), database_only: site.rng.permille(500), lasts: site.lasts }.into()
    }),
];

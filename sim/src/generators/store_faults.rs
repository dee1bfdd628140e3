//! Adds errors and crashes at the store's fault points to turmoil plans, and bursts of writes that are in flight when
//! the store fails or the node stops.

use super::generate::{FAULT_PHASE_MS, step};
use super::mixed::with_steps;
use super::sequences::pick;
use super::variations::{founding_members, has_random_requests};
use crate::plan::action::DurableStep::{
    Commit, CreateTables, IndexAudit, MergePins, RenameImports, RenamePeers, SetAside, SyncImports, SyncPeers,
    UpgradeAuditTable, WriteImports, WritePeers, WritePosition,
};
use crate::plan::action::{
    CrashAt, DefineScope, DurableStep, FailAt, FailDisk, FaultPoint, SlowDisk, Stop, TrueFlag,
};
use crate::plan::{KeyedRng, Plan, Span, Step, StepAction};

const RNG_KEY: u64 = 231;
/// By this time, the nodes have usually met.
const FIRST_FAULT_MS: u64 = 2_000;
/// The share of plans with a burst, and of the suitable steps that get a fault point, in thousandths.
const BURST_PERMILLE: u64 = 750;
const STEP_PERMILLE: u64 = 350;
/// A burst's writes are this far apart, so that several wait behind each commit of its slow disk.
const WRITE_INTERVAL_MS: u64 = 12;
const BURST_WRITES: u64 = 10;
const SLOW_COMMIT_MS: u64 = 120;

const WRITE_STEPS: &[DurableStep] = &[Commit, Commit, WritePosition];
const START_STEPS: &[DurableStep] = &[UpgradeAuditTable, MergePins, IndexAudit, Commit, Commit, WritePosition];
const PEERS_STEPS: &[DurableStep] = &[WritePeers, RenamePeers, SyncPeers];
const FIRST_START_STEPS: &[DurableStep] = &[CreateTables, Commit, WriteImports, RenameImports, SyncImports];

pub(crate) fn with_store_faults(plan: Plan, is_turmoil: bool) -> Plan {
    let members = founding_members(&plan);
    if !is_turmoil || !has_random_requests(&plan) || members.is_empty() {
        return plan;
    }
    let rng = KeyedRng::new(plan.seed, RNG_KEY);

    let prepare = |(number, step)| fault_before(step, rng.at(0).at(number));
    let mut steps = Vec::from_iter((0..).zip(plan.steps()).filter_map(prepare));
    if rng.at(1).permille(BURST_PERMILLE) {
        for rng in (0..rng.at(2).between(1, 3)).map(|number| rng.at(3).at(number)) {
            steps.extend(burst(&plan, pick(rng.at(0), &members) as u64, rng.at(1)));
        }
    }
    with_steps(plan, steps)
}

/// Sometimes a fault at a point that the store reaches because of this step.
fn fault_before(cause: &Step, rng: KeyedRng) -> Option<Step> {
    let steps: &[DurableStep] = match cause.verb {
        StepAction::Kill(_) | StepAction::Stop(_) | StepAction::Restore(_) | StepAction::RestoreBackup(_) => {
            START_STEPS
        }
        StepAction::LoseDisk(_) => &[CreateTables, MergePins, Commit],
        StepAction::TearDisk(_) => &[SetAside, SetAside, CreateTables, Commit],
        StepAction::Restart(_) => FIRST_START_STEPS,
        StepAction::Expel(_)
        | StepAction::ReplaceClusterKey(_)
        | StepAction::InviteNode(_)
        | StepAction::LoseFile(_) => PEERS_STEPS,
        _ => return None,
    };

    // The fault waits from the same instant, but after the step, which has then ended the former process.
    let fault = Step::new(Some(cause.at?), cause.on.clone(), fault_at(steps, rng.at(0)));
    rng.at(1).permille(STEP_PERMILLE).then_some(fault)
}

fn fault_at(steps: &[DurableStep], rng: KeyedRng) -> StepAction {
    let step = pick(rng.at(0), steps);
    let point = pick(rng.at(1), &[FaultPoint::Before(step), FaultPoint::After(step)]);

    // After an error in these files, the node continues, and the manual no longer promises to detect a lost database.
    let may_fail = !(WritePeers..=SyncImports).contains(&step);
    match may_fail && rng.at(2).permille(400) {
        true => FailAt { point }.into(),
        false => CrashAt { point, lasts: Some(Span::from_ms(rng.at(3).below(1_500))) }.into(),
    }
}

/// Writes that queue behind a slow disk, during which the store fails or crashes, the node stops, or both.
fn burst(plan: &Plan, node: u64, rng: KeyedRng) -> Vec<Step> {
    let start_ms = rng.at(0).between(FIRST_FAULT_MS, FAULT_PHASE_MS - 1_000);
    let duration_ms = BURST_WRITES * WRITE_INTERVAL_MS;
    let slow = SlowDisk { by: Span::from_ms(SLOW_COMMIT_MS), lasts: Some(Span::from_ms(4 * duration_ms)) };
    let mut steps = vec![step(start_ms, node, slow.into())];

    // The model of the mixed workload knows only its own requests, which are frequent enough.
    for number in (0..BURST_WRITES).filter(|_| !plan.has_workload()) {
        let scope = format!("burst{}", rng.at(1).at(number).below(3));
        let define = DefineScope { scope, description: format!("{start_ms} {number}"), claims: Default::default() };
        steps.push(step(start_ms + number * WRITE_INTERVAL_MS, node, define.into()));
    }

    let fault_ms = start_ms + rng.at(2).between(duration_ms / 4, duration_ms);
    let stop = Stop { yes: TrueFlag, lasts: Some(Span::from_ms(rng.at(3).between(500, 1_500))) };
    let faults = match rng.at(4).below(6) {
        0 => vec![stop.into()],
        1 => vec![FailDisk { yes: TrueFlag, lasts: None }.into(), stop.into()],
        2 => vec![fault_at(WRITE_STEPS, rng.at(5)), stop.into()],
        _ => vec![fault_at(WRITE_STEPS, rng.at(5))],
    };
    steps.extend(faults.into_iter().map(|fault| step(fault_ms, node, fault)));
    steps
}

//! Runs a plan from start to verdict in core mode. The result is a pure function of the plan.

use symbolon_engine::{Reseed, RunMode};

use super::event_loop::CoreWorld;
use super::node::CoreNode;
use super::trace::RunTrace;
use crate::active_mutant::ActiveMutant;
use crate::checks::gossip::monitor::GossipMonitor;
use crate::checks::{Check, Invariant};
use crate::model::LogicalOutcome;
use crate::modes::abandoned_peers::AbandonedPeers;
use crate::modes::message_sampler::MessageSampler;
use crate::modes::{TraceStep, simulated};
use crate::plan::{Plan, StepAction};
use crate::runner::RunState;
use crate::runner::phases::{self, Verdict};

pub fn run(plan: &Plan) -> Verdict {
    run_with_mutant(plan, None)
}

pub fn run_with_mutant(plan: &Plan, mutant: Option<ActiveMutant>) -> Verdict {
    run_plan(plan, mutant, RunMode::Plain).0
}

/// Runs a plan, and keeps its history.
pub fn run_with_history(plan: &Plan) -> Verdict {
    run_plan(plan, None, RunMode::WithHistory).0
}

/// Runs a plan with an optional mutant. Also returns the trace's steps, if they are recorded.
pub fn run_plan(plan: &Plan, mutant: Option<ActiveMutant>, run_mode: RunMode) -> (Verdict, Vec<TraceStep>) {
    let mut world = CoreWorld::new(plan, mutant, run_mode);
    let verdict = run_to_verdict(&mut world);
    (verdict, world.trace.finish().1)
}

/// Runs a plan, perhaps reseeded, and records its history and details.
pub fn inspect_plan(plan: &Plan, mutant: Option<ActiveMutant>, reseed: Option<Reseed>) -> Verdict {
    let mut world = CoreWorld::new(plan, mutant, reseed.map_or(RunMode::Plain, RunMode::Reseeded));
    world.start_recording();
    world.with_recorder(|recorder| recorder.record_details());
    run_to_verdict(&mut world)
}

/// Runs a plan, and also passes all observations to this additional check.
pub fn run_with_observer(plan: &Plan, observer: &mut dyn Check) -> Verdict {
    let mut world = CoreWorld::new(plan, None, RunMode::Plain);
    world.observer = Some(observer);
    run_to_verdict(&mut world)
}

/// Runs a plan until its nodes have converged, with an observer instead of the invariant checks.
pub(crate) fn run_measurement(plan: &Plan, observer: &mut dyn Check) -> Verdict {
    let mut world = CoreWorld::new(plan, None, RunMode::Plain);
    world.observer = Some(observer);
    world.monitor = None;
    world.run.checks_invariants = false;
    run_to_verdict(&mut world)
}

/// Runs a plan with an additional check and an optional mutant.
pub(crate) fn run_with_check(
    plan: &Plan,
    mutant: Option<ActiveMutant>,
    invariant: &'static Invariant,
    check: Box<dyn Check>,
) -> Verdict {
    let mut world = CoreWorld::new(plan, mutant, RunMode::Plain);
    world.run.checks.add(invariant, check);
    run_to_verdict(&mut world)
}

/// Runs a plan, and describes its result in the names of the plan.
pub fn run_with_outcome(plan: &Plan) -> (Verdict, LogicalOutcome) {
    let mut world = CoreWorld::new(plan, None, RunMode::Plain);
    let verdict = run_to_verdict(&mut world);
    (verdict, phases::logical_outcome(&world))
}

fn run_to_verdict(world: &mut CoreWorld<'_>) -> Verdict {
    let mutant = world.mutant;
    let ended = phases::run_all_phases(world, mutant);
    let trace = world.trace.current_hash();
    phases::build_verdict(&mut world.run, ended, trace)
}

impl<'a> CoreWorld<'a> {
    fn new(plan: &'a Plan, mutant: Option<ActiveMutant>, run_mode: RunMode) -> CoreWorld<'a> {
        let mut nodes: Vec<CoreNode> = (0..plan.nodes.len()).map(|index| CoreNode::new(plan, index)).collect();
        let mut run = RunState::new(plan);
        let crypto = nodes[0].crypto.clone();
        let configs = nodes.iter_mut().map(|node| (node.keys.node(), &mut node.config));
        simulated::install_cluster_key(plan, &crypto, configs, &mut run.names);
        let mut world = CoreWorld {
            run,
            mutant,
            reseed: if let RunMode::Reseeded(reseed) = run_mode { Some(reseed) } else { None },
            at_ms: 0,
            monitor: GossipMonitor::for_plan(
                plan,
                &nodes[0].envelope,
                &crypto,
                &Vec::from_iter(nodes.iter().map(|node| &node.keys)),
            ),
            nodes,
            agenda: Default::default(),
            effects: Default::default(),
            is_applying: false,
            observer: None,
            trace: RunTrace::new(run_mode == RunMode::Stepwise),
            cut: Default::default(),
            clogged: Default::default(),
            delayed: Default::default(),
            sampler: MessageSampler::new(plan),
            abandoned: AbandonedPeers::new(mutant),
            captured: Default::default(),
            captures_frames: plan
                .steps()
                .any(|step| matches!(step.verb, StepAction::Replay(_) | StepAction::Forge(_))),
            open: Default::default(),
            pending: Default::default(),
            down: Default::default(),
        };
        if run_mode == RunMode::WithHistory {
            world.start_recording();
        }
        world
    }
}

//! Runs a plan from start to verdict in core mode. The result is a pure function of the plan.

use symbolon_engine::{Reseed, RunMode};

use super::node::CoreNode;
use super::trace::Trace;
use super::world::CoreWorld;
use crate::checks::Check;
use crate::model::Sense;
use crate::plan::{Plan, Verb};
use crate::worlds::Step;
use crate::worlds::planted::Planted;
use crate::worlds::simulated;
use crate::worlds::stage::Run;
use crate::worlds::stage::end::{self, Verdict};

pub fn run(plan: &Plan) -> Verdict {
    run_planted(plan, None)
}

pub fn run_planted(plan: &Plan, planted: Option<Planted>) -> Verdict {
    play(plan, planted, RunMode::Plain).0
}

/// Runs a plan, and keeps its history.
pub fn tell(plan: &Plan) -> Verdict {
    play(plan, None, RunMode::WithHistory).0
}

/// Runs a plan in the mode `how`, perhaps with a planted bug. Also returns the steps of the trace, if they are kept.
pub fn play(plan: &Plan, planted: Option<Planted>, how: RunMode) -> (Verdict, Vec<Step>) {
    let mut world = CoreWorld::new(plan, planted, how);
    let verdict = finish(&mut world);
    (verdict, world.trace.finish().1)
}

/// Runs a plan, perhaps reseeded, and records its history and details.
pub fn inspect(plan: &Plan, planted: Option<Planted>, reseed: Option<Reseed>) -> Verdict {
    let mut world = CoreWorld::new(plan, planted, reseed.map_or(RunMode::Plain, RunMode::Reseeded));
    world.record();
    world.told(|recorder| recorder.record_details());
    finish(&mut world)
}

/// Runs a plan, and also passes all observations to this additional check.
pub fn watch(plan: &Plan, observer: &mut dyn Check) -> Verdict {
    let mut world = CoreWorld::new(plan, None, RunMode::Plain);
    world.observer = Some(observer);
    finish(&mut world)
}

/// Runs a plan with an additional check, perhaps with a planted bug.
pub fn run_with_check(plan: &Plan, planted: Option<Planted>, name: &'static str, check: Box<dyn Check>) -> Verdict {
    let mut world = CoreWorld::new(plan, planted, RunMode::Plain);
    world.run.checks.add(name, check);
    finish(&mut world)
}

/// Runs a plan, and describes its result in the names of the plan.
pub fn sense(plan: &Plan) -> (Verdict, Sense) {
    let mut world = CoreWorld::new(plan, None, RunMode::Plain);
    let verdict = finish(&mut world);
    (verdict, end::sense(&world))
}

fn finish(world: &mut CoreWorld<'_>) -> Verdict {
    let planted = world.planted;
    let ended = end::play(world, planted);
    let trace = world.trace.so_far();
    end::verdict(&mut world.run, ended, trace)
}

impl<'a> CoreWorld<'a> {
    fn new(plan: &'a Plan, planted: Option<Planted>, how: RunMode) -> CoreWorld<'a> {
        let mut nodes: Vec<CoreNode> = (0..plan.nodes.len()).map(|place| CoreNode::new(plan, place)).collect();
        let mut run = Run::new(plan);
        let crypto = nodes[0].crypto.clone();
        let told = nodes.iter_mut().map(|node| (node.keys.node(), &mut node.config));
        simulated::found(plan, &crypto, told, &mut run.names);
        let mut world = CoreWorld {
            run,
            planted,
            reseed: if let RunMode::Reseeded(reseed) = how { Some(reseed) } else { None },
            at_ms: 0,
            nodes,
            agenda: Default::default(),
            effects: Default::default(),
            carrying: false,
            observer: None,
            trace: Trace::new(how == RunMode::Stepwise),
            cut: Default::default(),
            clogged: Default::default(),
            held: Default::default(),
            busy: Default::default(),
            sent: vec![0; plan.nodes.len() * plan.nodes.len()],
            heard: Default::default(),
            overheard: plan.steps().any(|step| matches!(step.verb, Verb::Replay(_) | Verb::Forge(_))),
            open: Default::default(),
            pending: Default::default(),
            down: Default::default(),
        };
        if how == RunMode::WithHistory {
            world.record();
        }
        world
    }
}

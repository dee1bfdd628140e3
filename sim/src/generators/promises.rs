//! Splices a promise into the mixed workload.
//!
//! The plan begins with operations that race on different nodes, under brief faults that lose no data. Once the nodes
//! have converged, the entries of the promise follow, often amid routine operations and restarts of spare nodes.

use std::sync::LazyLock;

use super::generate::{one_of, random_fault, step, timing_settings};
use super::long_partitions::prolong_partitions;
use super::mixed::{WorkloadMix, with_steps};
use super::sequences::pick;
use crate::plan::action::{Heal, Kill, StepAction, TrueFlag, Wait};
use crate::plan::names::default_node_name;
use crate::plan::promise::Variation;
use crate::plan::{
    DurationRange, Expect, FaultProfile, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem,
    Promise, Span, Step, read,
};

const RNG_KEY: u64 = 75;
const CHOICE_RNG_KEY: u64 = 7_500;
/// The ID and text of each file in `scenarios/promises/`.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/promises.rs"));
/// The pattern of the seeds that run a promise repeats after this many.
const SEED_PERIOD: u64 = 60;
/// The families of [`random_fault`] after which the cluster is as it was.
const HARMLESS_FAULTS: [u64; 10] = [0, 3, 4, 5, 6, 6, 7, 9, 10, 13];
const FIRST_OPERATION_MS: u64 = 1_300;
const FIRST_FAULT_MS: u64 = 3_000;
const LAST_OPERATION_MS: u64 = 7_000;
/// All brief faults have ended by this time.
const HEAL_MS: u64 = 8_100;

static PROMISES: LazyLock<Vec<Plan>> = LazyLock::new(|| {
    let read = |(id, text): &(&str, &str)| {
        let plan = read::read(id, text).expect("a test reads every promise");
        Plan { promise: plan.promise.clone().map(|promise| Promise { id: Some((*id).into()), ..promise }), ..plan }
    };
    FILES.iter().map(read).collect()
});

pub(crate) fn runs_promise(seed: u64) -> bool {
    matches!(seed % 10, 2 | 6 | 7) || matches!(seed % SEED_PERIOD, 9 | 29)
}

/// Chooses the promise that has this seed as its fixed seed, or else one by rendezvous hashing: each promise draws a
/// number from the seed and its ID, and the highest wins. A new promise therefore changes only the seeds that run it.
pub fn choose_promise(templates: &[Plan], seed: u64, is_turmoil: bool) -> Option<&Plan> {
    let promises = templates.iter().filter_map(|template| Some((template, template.promise.as_ref()?)));
    let runnable = promises.filter(|(_, promise)| is_turmoil || !promise.turmoil_only);

    let chosen = runnable.max_by_key(|(_, promise)| {
        let is_fixed = promise.fixed_seed == Some(seed) && promise.turmoil_only == is_turmoil;
        let id = promise.id.iter().flat_map(|id| id.bytes());
        let draw = id.fold(KeyedRng::new(seed, CHOICE_RNG_KEY), |rng, byte| rng.at(byte.into()));
        (is_fixed, draw.to_u64())
    });
    chosen.map(|(template, _)| template)
}

/// The plan of a seed that runs a promise.
pub(crate) fn generate_promise(seed: u64, is_turmoil: bool) -> Plan {
    let template = choose_promise(&PROMISES, seed, is_turmoil).expect("each mode can run a promise");
    splice_promise(template, seed, is_turmoil).expect("a test reads the variations of every promise")
}

/// A seed's plan for the template of a promise. `None` for any other plan, or if the seed's variation is invalid.
pub(crate) fn splice_promise(template: &Plan, seed: u64, is_turmoil: bool) -> Option<Plan> {
    let (promise, rng) = (template.promise.as_ref()?, KeyedRng::new(seed, RNG_KEY));
    let mut plan = read::read_variation("", promise.template.as_ref()?, Variation::Seed(seed)).ok()?;
    plan.promise = Some(Promise { spliced: true, template: None, fixed_seed: None, ..promise.clone() });
    (plan.seed, plan.forgiving, plan.origin) = (seed, true, template.origin);
    let spare = add_spare_nodes(&mut plan, rng.at(0), promise.spare_nodes.into());
    vary_settings(&mut plan, rng.at(1));
    prolong_partitions(&mut plan, promise.longest_partition, rng.at(6));
    let entries = std::mem::take(&mut plan.acts);
    let mix = (promise.workload != Some(false)).then(|| WorkloadMix::before_promise(rng.at(2), is_turmoil));
    if let Some(mix) = &mix {
        plan = with_workload(plan, mix, rng.at(3));
    }
    let mix = mix.filter(|_| rng.at(4).permille(500));
    // A step with `at` is not awaited, and starts at once if that time has passed.
    let (now_ms, nodes) =
        (plan.steps().filter_map(|step| step.at).max().map_or(0, Span::ms), plan.nodes.len() as u64);
    for (rng, entry) in (0..).map(|index| rng.at(5).at(index)).zip(entries) {
        let routine = mix.as_ref().filter(|_| rng.at(0).permille(400)).and_then(|mix| mix.routine_step(rng.at(1)));
        let routine = routine.map(|perform| step(now_ms, rng.at(2).below(nodes), perform.into()));
        let restart = (!spare.is_empty() && rng.at(3).permille(60)).then(|| {
            let lasts = Some(Span::from_ms(rng.at(4).below(300)));
            step(now_ms, pick(rng.at(5), &spare), Kill { yes: TrueFlag, lasts }.into())
        });
        plan.acts.extend(routine.into_iter().chain(restart).map(|step| generated(PlanItem::Step(step))));
        plan.acts.push(entry);
    }
    Some(plan)
}

fn generated(what: PlanItem) -> PlanEntry {
    PlanEntry { line: 0, scene: None, what }
}

/// Adds members that take a random side in each partition. Returns their indices.
fn add_spare_nodes(plan: &mut Plan, rng: KeyedRng, most: u64) -> Vec<u64> {
    let (own, first) = (plan.nodes.clone(), plan.nodes.len() as u64);
    let spare = Vec::from_iter(first..first + rng.at(0).between(0, most));
    for (index, entry) in (0..).zip(plan.acts.iter_mut().filter(|_| !spare.is_empty())) {
        let on = match &mut entry.what {
            PlanItem::Expect(expect) => &mut expect.on,
            PlanItem::Step(Step { verb: StepAction::Partition(partition), .. }) => {
                let sides = partition.groups.len() as u64;
                for node in &spare {
                    partition.groups[rng.at(1).at(index).at(*node).below(sides) as usize]
                        .push(default_node_name(*node));
                }
                continue;
            }
            PlanItem::Step(step) => &mut step.on,
        };
        if *on == NodeSelector::default() {
            *on = NodeSelector::Many(own.clone());
        }
    }
    plan.nodes.extend(spare.iter().copied().map(default_node_name));
    if !plan.heals.is_empty() {
        plan.heals.extend(spare.iter().copied().map(default_node_name));
    }
    spare
}

/// Chooses the settings that the promise leaves open, within ranges that delay nothing by more than a few messages.
fn vary_settings(plan: &mut Plan, rng: KeyedRng) {
    let (gossip, _) = timing_settings(rng.at(0));
    plan.gossip.interval = plan.gossip.interval.or(gossip.interval);
    plan.gossip.fanout = plan.gossip.fanout.or(gossip.fanout);
    if plan.faults == FaultProfile::default() {
        let (min, max) = (Span::from_ms(rng.at(1).below(2)), Span::from_ms(one_of(rng.at(2), &[2, 5, 12])));
        (plan.faults.latency, plan.faults.twice) = (DurationRange { min, max }, one_of(rng.at(3), &[0, 0, 100]));
    }
    if plan.start == InitialMembership::Cluster && plan.absent.is_empty() {
        (plan.start, plan.cluster_key) = (InitialMembership::Acquainted, true);
    }
}

/// Adds the part before the promise, which ends when the nodes have converged and found each other reachable.
fn with_workload(mut plan: Plan, mix: &WorkloadMix, rng: KeyedRng) -> Plan {
    let count = plan.nodes.len() as u64;
    let running = Vec::from_iter((0..count).filter(|node| plan.starts_first(*node as usize)));
    let (mut steps, operations) = (mix.population_steps(&plan), mix.choose_operations(rng.at(0), false));
    for rng in (0..rng.at(1).between(55, 105)).map(|number| rng.at(2).at(number)) {
        let (at_ms, node) = (rng.at(0).between(FIRST_OPERATION_MS, LAST_OPERATION_MS), pick(rng.at(1), &running));
        let perform = mix.generate_step(pick(rng.at(2), &operations), rng.at(3));
        if rng.at(4).permille(250) {
            let rival = mix.rival_step(&perform, pick(rng.at(5), &operations), rng.at(6));
            let others = Vec::from_iter(running.iter().copied().filter(|other| *other != node || running.len() == 1));
            steps.push(step(at_ms + rng.at(7).below(4), pick(rng.at(8), &others), rival.into()));
        }
        steps.push(step(at_ms, node, perform.into()));
    }
    let families = if count > 1 { &HARMLESS_FAULTS[..] } else { &HARMLESS_FAULTS[..4] };
    for rng in (0..one_of(rng.at(3), &[0, 1, 1, 3])).map(|number| rng.at(4).at(number)) {
        let at = Some(Span::from_ms(FIRST_FAULT_MS + rng.at(20).below(1_000)));
        let is_running = |fault: &Step| running.iter().any(|node| fault.on.names_node(&default_node_name(*node)));
        steps
            .extend(random_fault(rng, 0, count, families).into_iter().filter(is_running).map(|it| Step { at, ..it }));
    }
    steps.push(step(HEAL_MS, 0, Heal { yes: TrueFlag }.into()));
    plan = with_steps(plan, steps);
    let members = running.iter().filter(|node| plan.is_member(**node as usize));
    let on = NodeSelector::Many(members.copied().map(default_node_name).collect());
    let within = Some(Span::from_ms(plan.settle_ms()));
    let settled = Expect { on, within, converged: Some(true), ready: Some(true), ..Expect::default() };
    let span = Span::from_ms(plan.gossip.heartbeat_ms() + plan.gossip.config().round_timeout.as_millis() as u64);
    let wait = Step::new(None, NodeSelector::default(), Wait { span }.into());
    plan.acts.extend([PlanItem::Step(wait), PlanItem::Expect(settled)].map(generated));
    plan
}

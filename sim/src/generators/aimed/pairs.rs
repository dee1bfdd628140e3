//! Generates plans in which every ordered pair of fault kinds strikes one node.
//!
//! A de Bruijn sequence contains each ordered pair of its symbols exactly once. Consecutive seeds of this family take
//! consecutive pieces of such a sequence of fault kinds, so a fixed range of seeds covers all pairs.
//!
//! A fault either begins during its predecessor or the return from it, or after the nodes have converged again. That
//! convergence is required, because the next restart would otherwise hide an incomplete recovery.

use super::episode::{Episode, Outage};
use super::fault_kinds::{BACKUP, FAIL_DISK, FAULT_KINDS, FaultKind, FaultSite, Target};
use super::requests::RequestStyle;
use crate::checks::availability::serving::CLOCK_SETTLING_MS;
use crate::generators::generate::{one_of, step};
use crate::generators::sequences::pick;
use crate::generators::thresholds::lower_thresholds;
use crate::plan::action::{Backup, Perform, Silence, SilenceMode, Wait};
use crate::plan::{
    AnchorEvent, DurationRange, Expect, InitialMembership, KeyedRng, LinkSetting, NodeSelector, Plan, PlanEntry,
    PlanItem, Span, Step, StepAction,
};

const RNG_KEY: u64 = 241;
/// The remainders of this family's seeds, modulo [`SEED_PERIOD`].
const CORE_SEEDS: &[u64] = &[24, 25, 33, 35];
const TURMOIL_SEEDS: &[u64] = &[13, 15];
const SEED_PERIOD: u64 = 40;
/// The number of core plans that cover all pairs, and of turmoil plans that cover those of the process and the disk.
/// CI's seeds include that many.
const CORE_PLANS: usize = 20;
const TURMOIL_PLANS: usize = 2;

/// The two healthy nodes can outvote the victim's clock and confirm its database, so no operator is needed.
const NODES: usize = 3;
/// Shorter than a round timeout, and longer than the timeouts of a round, a commit and a heartbeat.
const DURATIONS_MS: [u64; 5] = [200, 200, 400, 1_300, 2_400];
/// The share of episodes with two faults, in thousandths.
const OVERLAP_PERMILLE: u64 = 750;
/// The share of plans whose requests the model checks, which triples their cost.
const WORKLOAD_PERMILLE: u64 = 125;
/// A node in turmoil mode accepts steps this long after its start.
const STARTUP_MS: u64 = 20;
/// An upper bound for the cells that the requests of a plan create.
const MAX_CELLS: usize = 1_000;
/// The number of episodes between two backups.
const BACKUP_INTERVAL: u64 = 3;

pub(crate) fn runs_fault_pairs(seed: u64, is_turmoil: bool) -> bool {
    remainders(is_turmoil).contains(&(seed % SEED_PERIOD))
}

fn remainders(is_turmoil: bool) -> &'static [u64] {
    if is_turmoil { TURMOIL_SEEDS } else { CORE_SEEDS }
}

/// The names of the fault kinds whose ordered pairs the seeds of a mode cover.
pub fn paired_fault_kinds(is_turmoil: bool) -> Vec<&'static str> {
    kinds_of_mode(is_turmoil).iter().map(|kind| kind.name).collect()
}

fn kinds_of_mode(is_turmoil: bool) -> Vec<FaultKind> {
    let unsupported = if is_turmoil { Target::Message } else { Target::ReplicaLink };
    let mut kinds = Vec::from_iter(FAULT_KINDS.iter().copied().filter(|kind| kind.target != unsupported));

    // Turmoil mode runs few seeds, and only it has the production driver and store.
    kinds.sort_by_key(|kind| is_turmoil && kind.target != Target::ProcessOrDisk);
    kinds
}

/// The symbol at a position of a de Bruijn sequence: 0, then 0 1 1, then 0 2 1 2 2, then 0 3 1 3 2 3 3, and so on.
/// The first n² symbols and the 0 after them contain every ordered pair of the symbols below n.
fn de_bruijn_symbol(position: usize) -> usize {
    let newest = position.isqrt();
    let offset = position - newest * newest;
    if offset % 2 == 1 { newest } else { offset / 2 }
}

/// The seed's piece of the sequence. It ends with the kind with which the next piece begins.
fn fault_sequence(seed: u64, is_turmoil: bool) -> Vec<FaultKind> {
    let remainders = remainders(is_turmoil);
    let earlier = remainders.iter().filter(|remainder| **remainder < seed % SEED_PERIOD).count();
    let turn = seed / SEED_PERIOD * remainders.len() as u64 + earlier as u64;

    let mut kinds = kinds_of_mode(is_turmoil);
    let pairs = kinds.len().pow(2);
    let length = if is_turmoil {
        kinds.iter().filter(|kind| kind.target == Target::ProcessOrDisk).count().pow(2).div_ceil(TURMOIL_PLANS)
    } else {
        pairs.div_ceil(CORE_PLANS)
    };
    let pieces = pairs.div_ceil(length) as u64;

    // In later passes, each pair has other faults before it.
    let pass = turn / pieces;
    if pass > 0 {
        let rng = KeyedRng::new(pass, RNG_KEY);
        kinds.sort_by_key(|kind| kind.name.bytes().fold(rng, |rng, byte| rng.at(byte.into())).to_u64());
    }

    let first = (turn % pieces) as usize * length;
    (first..=first + length).map(|position| kinds[de_bruijn_symbol(position % pairs)]).collect()
}

pub(crate) fn generate_fault_pairs(seed: u64, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY).at(0);
    let kinds = fault_sequence(seed, is_turmoil);
    let plan = base_plan(seed, &kinds, is_turmoil, rng.at(0));

    let has_clock_faults = kinds.iter().any(|kind| kind.target == Target::Clock);
    let clock_ms = if has_clock_faults { CLOCK_SETTLING_MS } else { 0 };
    let mut walk = Walk {
        plan: &plan,
        style: if rng.at(1).permille(WORKLOAD_PERMILLE) { RequestStyle::Operations } else { RequestStyle::Steps },
        victim: rng.at(2).below(NODES as u64) as usize,
        startup_ms: if is_turmoil { STARTUP_MS } else { 0 },
        recovery_ms: plan.settle_ms() + plan.transfer_ms(MAX_CELLS) + clock_ms,
        items: Vec::new(),
    };
    walk.add_setup(rng.at(3));

    let mut position = 0;
    for number in 0.. {
        let rng = rng.at(4).at(number);
        let Some(first) = kinds.get(position) else { break };
        let second = kinds.get(position + 1).filter(|_| rng.at(0).permille(OVERLAP_PERMILLE));

        if number % BACKUP_INTERVAL == 0 {
            walk.add_awaited(walk.victim, Backup { backup: BACKUP.into() }.into());
        }
        walk.add_episode(position as u64, first, second, rng.at(1));
        position += 1 + usize::from(second.is_some());
    }

    let acts = walk.items.into_iter().map(|what| PlanEntry { line: 0, scene: None, what }).collect();
    Plan { acts, ..plan }
}

/// The settings. The network loses nothing, so that only the faults explain what a node does.
fn base_plan(seed: u64, kinds: &[FaultKind], is_turmoil: bool, rng: KeyedRng) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        cluster_key: true,
        ..Plan::with_nodes(NODES)
    };

    let span = |key: u64, choices_ms: &[u64]| Span::from_ms(one_of(rng.at(key), choices_ms));
    plan.faults.latency = DurationRange { min: Span::from_ms(1), max: span(0, &[2, 5, 12]) };
    plan.faults.commit = DurationRange { min: Span::from_ms(1), max: span(1, &[2, 10]) };
    plan.faults.silent = one_of(rng.at(2), &[0, 1_000]);

    plan.gossip.interval = Some(span(3, &[250, 1_000]));
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    plan.gossip.round_timeout = Some(span(4, &[500, 1_000]));
    plan.gossip.commit_timeout = Some(Span::from_ms(1_000));
    plan.gossip.max_clock_drift = Some(Span::from_ms(10_000));
    plan.gossip.remove_horizon = rng.at(5).permille(300).then_some(Span::from_ms(4_000));
    plan.gossip.part_cells = pick(rng.at(6), &[None, Some(4), Some(16)]);
    if rng.at(7).permille(400) {
        lower_thresholds(&mut plan.gossip, rng.at(8));
    }

    plan.callers.wait_permille = one_of(rng.at(9), &[200, 600]);
    plan.callers.poll_readiness = is_turmoil.then_some(Span::from_ms(5_000));
    if is_turmoil && (kinds.iter().any(|kind| kind.target == Target::ReplicaLink) || rng.at(10).permille(350)) {
        plan.link = LinkSetting::Permissive;
    }
    plan
}

/// The entries of a plan under construction. They have no fixed times, because each convergence takes its own.
struct Walk<'a> {
    plan: &'a Plan,
    style: RequestStyle,
    victim: usize,
    startup_ms: u64,
    /// The time within which the nodes must converge after an episode.
    recovery_ms: u64,
    items: Vec<PlanItem>,
}

impl Walk<'_> {
    fn add_setup(&mut self, rng: KeyedRng) {
        self.add_convergence();
        if rng.permille(500) {
            let silence = Silence { what: SilenceMode::Host }.into();
            self.items.push(PlanItem::Step(Step::new(None, NodeSelector::default(), silence)));
        }
        if self.style == RequestStyle::Operations {
            self.add_awaited(0, Perform { name: "populate".into(), ..Perform::default() }.into());
            self.add_convergence();
        }
    }

    fn add_awaited(&mut self, node: usize, action: StepAction) {
        self.items.push(PlanItem::Step(Step { at: None, ..step(0, node as u64, action) }));
    }

    fn add_convergence(&mut self) {
        let within = Some(Span::from_ms(self.recovery_ms));
        let converged = Expect { within, converged: Some(true), ready: Some(true), ..Expect::default() };
        self.items.push(PlanItem::Expect(converged));
    }

    fn action(&self, kind: &FaultKind, position: u64, rng: KeyedRng) -> StepAction {
        let lasts_ms = one_of(rng.at(0), &DURATIONS_MS);
        (kind.action)(&FaultSite::new(self.plan, self.victim, position, lasts_ms, rng.at(1)))
    }

    /// Adds one fault, or two that overlap, with their requests and the convergence after them.
    fn add_episode(&mut self, position: u64, first: &FaultKind, second: Option<&FaultKind>, rng: KeyedRng) {
        let mut episode = Episode::new(self.plan, self.style, self.victim, position, rng.at(0));
        let action = self.action(first, position, rng.at(1));
        let mut fault = step(Episode::preparation_ms(self.plan), self.victim as u64, action);
        let mut outage = Outage::new(&fault, duration_ms(&fault.verb));

        fault.when = Some(episode.revoke_at_onset(&outage));
        episode.revoke_before_end(&outage);

        if let Some(second) = second {
            let action = self.action(second, position + 1, rng.at(2));
            let step = self.overlapping_step(&episode, &outage, second, action, rng.at(3));
            let later = outage_of_anchored(&step, &outage);
            episode.add(step);
            outage = if later.latest_end_ms() > outage.latest_end_ms() { later } else { outage };
        }
        episode.add(fault);
        episode.probe_return(&outage);

        self.add_timed(episode.into_steps());
        self.add_convergence();
    }

    /// The step of a second fault, at a moment at which it is certain to follow the first and to have an effect.
    fn overlapping_step(
        &self,
        episode: &Episode<'_>,
        outage: &Outage,
        second: &FaultKind,
        action: StepAction,
        rng: KeyedRng,
    ) -> Step {
        // The end of a failed disk restarts the node, and repeating a fault that lasts would change nothing.
        let awaits_end = [second.name, FAIL_DISK.name].contains(&outage.kind);
        let awaits_return = awaits_end || (outage.ends_process && second.needs_process);

        let mut step = if outage.lasts_ms > 0 && (awaits_return || rng.at(0).permille(500)) {
            episode.step_at_return(outage, action, rng.at(1))
        } else {
            let delay_ms = pick(rng.at(1), &[Episode::short_delay(rng.at(2)).ms(), outage.lasts_ms / 2]);
            episode.step_after_onset(outage, delay_ms, action)
        };

        let anchor = step.when.as_mut().expect("an episode's steps are anchored");
        if awaits_end && !outage.ends_process && anchor.event != AnchorEvent::Fault {
            anchor.event = AnchorEvent::FaultEnd;
            anchor.nth = None;
        }
        if matches!(step.verb, StepAction::FailDisk(_) | StepAction::Replay(_) | StepAction::Forge(_)) {
            anchor.delay = anchor.delay.max(Span::from_ms(self.startup_ms));
        }
        step
    }

    /// Adds steps whose times count from now.
    fn add_timed(&mut self, steps: Vec<Step>) {
        let mut now_ms = 0;
        for step in steps {
            let at_ms = step.at.unwrap_or_default().ms();
            if at_ms > now_ms {
                let wait = Wait { span: Span::from_ms(at_ms - now_ms) }.into();
                self.items.push(PlanItem::Step(Step::new(None, NodeSelector::default(), wait)));
                now_ms = at_ms;
            }

            // A step whose time has passed starts at once, and is not awaited.
            let at = step.when.is_none().then_some(Span::default());
            self.items.push(PlanItem::Step(Step { at, ..step }));
        }
    }
}

fn duration_ms(action: &StepAction) -> u64 {
    action.duration().map_or(0, Span::ms)
}

/// The outage of a fault that waits for an event of an earlier outage.
fn outage_of_anchored(fault: &Step, earlier: &Outage) -> Outage {
    let anchor = fault.when.as_ref().expect("the fault is anchored");
    let earliest_ms = fault.at.unwrap_or_default().ms().max(earlier.earliest_ms) + anchor.delay.ms();
    Outage {
        earliest_ms,
        slack_ms: anchor.timeout.unwrap_or_default().ms(),
        ..Outage::new(fault, duration_ms(&fault.verb))
    }
}

//! Generates plans in which operations of all features overlap each other and every fault. Each seed concentrates on a
//! random subset of the operations, users and apps, so that they collide.

use super::draw::step;
use super::everyday::pick;
use super::fault_schedule::draw_faults;
use super::verb::Perform;
use super::{Act, KeyedRng, Plan, Span, What};
use crate::workload::{APPS, CALLERS, Operation, USERS};

const PURPOSE: u64 = 73;
/// The population is created at these times. The second attempt completes what a starting cluster refused.
const SETUP_MS: [u64; 2] = [700, 2_800];
/// More than the smaller tables and quotas allow.
const BURST: u32 = 110;

/// The mixed plan of a seed.
pub fn draw_mixed(seed: u64, is_turmoil: bool) -> Plan {
    let ((mut plan, windows), rng) = (draw_faults(seed, is_turmoil), KeyedRng::of(seed, PURPOSE));
    let (mix, nodes) = (Mix::new(rng.at(0), is_turmoil), plan.nodes.len() as u64);
    let first = (0..nodes).find(|node| plan.is_current(*node as usize)).unwrap_or_default();
    let populate = Perform { name: "populate".into(), ..Perform::default() };
    let mut steps = Vec::from(SETUP_MS.map(|at_ms| step(at_ms, first, populate.clone().into())));
    let total_ms: u64 = windows.iter().map(|window| window.end - window.start).sum();
    let count = rng.at(1).between(50, 110);
    for (index, window) in windows.iter().enumerate() {
        for number in 0..(count * (window.end - window.start)).div_ceil(total_ms) {
            let rng = rng.at(2).at(index as u64).at(number);
            let (at_ms, perform) = (rng.at(0).between(window.start, window.end), mix.step(rng.at(1)));
            plan.until = plan.until.max(Span::of_ms(at_ms + perform.operation().duration_ms));
            steps.push(step(at_ms, rng.at(2).below(nodes), perform.into()));
        }
    }
    plan.acts.extend(steps.into_iter().map(|step| Act { line: 0, scene: None, what: What::Step(step) }));
    plan.acts.sort_by_key(|act| if let What::Step(step) = &act.what { step.at } else { None });
    plan
}

/// The choices of one seed. A list repeats its frequent items.
struct Mix {
    operations: Vec<&'static Operation>,
    users: [&'static str; 3],
    apps: [&'static str; 3],
    callers: [&'static str; 4],
    has_bursts: bool,
}

impl Mix {
    fn new(rng: KeyedRng, is_turmoil: bool) -> Mix {
        let users = [0, 0, 1].map(|index| pick(rng.at(0).at(index), USERS));
        let apps = [0, 0, 1].map(|index| pick(rng.at(1).at(index), APPS));
        let share = pick(rng.at(2), &[250, 400, 700]);
        let mut operations = Vec::new();
        for operation in Operation::all().filter(|operation| is_turmoil || !operation.needs_http) {
            // Keyed by name, so that a new operation changes only the seeds that enable it.
            let rng = operation.name.bytes().fold(rng.at(3), |rng, byte| rng.at(byte.into()));
            let fits =
                |valid: &[&str], chosen: &[&str]| valid.is_empty() || valid.iter().any(|it| chosen.contains(it));
            let permille = match operation.apps.len() {
                _ if operation.duration_ms > 0 => 80,
                _ if !fits(operation.users, &users) || !fits(operation.apps, &apps) => share / 3,
                // Few operations use each protocol, and without them its app would be idle.
                1..=4 => 800,
                _ => share,
            };
            operations.extend(std::iter::repeat_n(operation, operation.weight * usize::from(rng.permille(permille))));
        }
        // Probes present every credential to the core, but only requests reach the server's handlers and caches.
        for (name, divisor) in [("present", if is_turmoil { 3 } else { 8 }), ("populate", 40)] {
            let count = operations.len() / divisor + 1;
            operations.extend(Operation::named(name).into_iter().cycle().take(count));
        }
        let callers = ["", "", CALLERS[0], pick(rng.at(4), CALLERS)];
        Mix { operations, users, apps, callers, has_bursts: !is_turmoil && rng.at(5).permille(100) }
    }

    fn step(&self, rng: KeyedRng) -> Perform {
        let operation = pick(rng.at(0), &self.operations);
        let choose = |rng: KeyedRng, valid: &[&str], preferred: &[&str]| {
            let preferred: Vec<&str> = preferred.iter().copied().filter(|name| valid.contains(name)).collect();
            let names = if preferred.is_empty() || rng.permille(100) { valid } else { &preferred };
            if names.is_empty() { String::new() } else { pick(rng.at(0), names).to_owned() }
        };
        Perform {
            name: operation.name.to_owned(),
            user: choose(rng.at(1), operation.users, &self.users),
            app: choose(rng.at(2), operation.apps, &self.apps),
            by: if operation.has_caller() { pick(rng.at(3), &self.callers) } else { "" }.to_owned(),
            variant: rng.at(4).below(10_000),
            times: (self.has_bursts && operation.name.starts_with("add-") && rng.at(5).permille(100))
                .then_some(BURST),
        }
    }
}

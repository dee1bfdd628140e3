//! Generates plans in which operations of all features overlap each other and every fault. Each seed concentrates on a
//! random subset of the operations, users and apps, so that they collide.
//!
//! In an administrative race, administrators edit single fields and list elements, a pipeline applies unchanged
//! files, and a provider's mapping promotes a user. Limited callers (the help desk, and tokens without the
//! `administrators` grant) create links, choose passwords or the mail server, and apply files of their own. Probes
//! then attempt an administrator's change with every credential that a limited caller has obtained, and with requests
//! that were authenticated earlier.
//!
//! Faults and other operations can excuse a procedure's refusal, so each mixed plan in turmoil mode begins with one
//! that has no excuse. The procedures of provisioning, SCIM sources and webhooks run only in
//! the plans of [`generate_integrations`].

use std::ops::Range;

use super::deprovisioning::add_obstructions;
use super::fault_schedule::{generate_faults, generate_partition};
use super::generate::step;
use super::sequences::pick;
use crate::plan::action::{Perform, StepAction};
use crate::plan::{KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};
use crate::workload::{APPS, CALLERS, EDITED_APPS, EDITED_USERS, Operation, USERS};

const RNG_KEY: u64 = 73;
const SUPPLEMENT_RNG_KEY: u64 = 76;
const CONTINUED_USE_RNG_KEY: u64 = 1243;
const SHARED_SITES_RNG_KEY: u64 = 112;
const REPEATED_FORMS_RNG_KEY: u64 = 173;
const EXTERNAL_ACCOUNTS_RNG_KEY: u64 = 1250;
/// The population is created at these times. The second attempt completes what a starting cluster refused.
const SETUP_MS: [u64; 2] = [700, 2_800];
const FIRST_OPERATION_MS: u64 = 1_300;
/// The share of the changes in turmoil mode during which a user keeps using their credentials.
const CONTINUED_USE_PERMILLE: u64 = 150;
/// More than the smaller tables and quotas allow.
const BURST_SIZE: u32 = 110;
/// The operations whose effects could make a promise's steps fail.
const GLOBAL_SETTINGS: &[&str] = &["set-policy", "set-lifetime", "restrict-addresses", "shorten-retention"];

/// The operations of an administrative race: those that it repeats, and those that it may add. A caller can follow
/// the name.
const RACE_OPERATIONS: &[(&[&str], &[&str])] = &[
    (
        &["edit-app", "submit-app"],
        &["rewrite-app", "rewrite-app", "apply-app", "apply-app", "delete-app", "add-app", "restrict-app"],
    ),
    (
        &["edit-user", "submit-user"],
        &[
            "rewrite-user",
            "rewrite-user",
            "apply-admin",
            "apply-admin",
            "delete-user",
            "add-user",
            "rename-user",
            "set-password",
        ],
    ),
    (
        &["edit-policies", "submit-policies"],
        &["rewrite-policies", "rewrite-policies", "apply-policies", "apply-policies", "set-policy"],
    ),
    (&["edit-pages"], &["rewrite-pages", "rewrite-pages"]),
    (&["edit-provider"], &[]),
    (&["edit-issuer", "edit-rule"], &[]),
    (&["edit-group", "edit-scope"], &[]),
    (&["edit-role"], &["apply-admin", "revoke-role", "revoke-role"]),
    (&["edit-role", "begin-request"], &["disable-user", "delete-user", "add-user"]),
    (&["edit-role", "apply-admin", "apply bot"], &["set-password bot", "apply"]),
    (&["add-link desk", "use-link", "apply-admin"], &["sign-in", "change-password", "add-link bot", "escalate"]),
    (&["set-password bot", "apply-admin"], &["sign-in", "set-password", "edit-role", "escalate"]),
    (&["delete-user", "add-user bot", "apply-admin"], &["import bot", "sign-in", "escalate"]),
    (&["map-role", "link-guest desk", "use-link"], &["map-role", "set-guest-password bot", "link-guest bot"]),
    (&["divert-mail", "forget-password", "use-link"], &["apply-admin", "apply-admin", "edit-mail", "sign-in"]),
];

/// The operations of a plan with integrations, with their weights. Each seed omits about half of those of weight 1.
const INTEGRATION_OPERATIONS: &[(&str, usize)] = &[
    ("disable-user", 10),
    ("fail-receiver", 6),
    ("source-create", 5),
    ("source-change", 4),
    ("change-group", 4),
    ("deny-app", 2),
    ("restrict-app", 2),
    ("manage-webhook", 2),
    ("search-all-logs", 2),
    ("manage-scim", 1),
    ("edit-user", 1),
    ("rename-user", 1),
    ("offboard-now", 1),
    ("delete-user", 1),
    ("add-user", 1),
    ("recreate-group", 1),
    ("sign-in", 1),
];

/// The mixed plan of a seed.
pub fn generate_mixed(seed: u64, is_turmoil: bool) -> Plan {
    let ((mut plan, windows), rng) = (generate_faults(seed, is_turmoil), KeyedRng::new(seed, RNG_KEY));
    let (mix, nodes) = (WorkloadMix::new(rng.at(0), is_turmoil), plan.nodes.len() as u64);
    let mut steps = mix.setup_steps(&plan, rng);
    let total_ms: u64 = windows.iter().map(|window| window.end - window.start).sum();
    let count = rng.at(1).between(70, 130);
    // A repeated revocation would hide that an earlier one has lapsed.
    let skip = plan.steps().find(|step| matches!(step.verb, StepAction::SkipTime(_))).and_then(|step| step.at);
    let routine_from = skip.filter(|_| rng.at(5).permille(600));
    for (index, window) in windows.iter().enumerate() {
        let rng = rng.at(2).at(index as u64);
        let operations = mix.choose_operations(rng, routine_from.is_some_and(|from| window.start >= from.ms()));
        for number in 0..(count * (window.end - window.start)).div_ceil(total_ms) {
            let rng = rng.at(number);
            let (operation, at_ms) = (pick(rng.at(0), &operations), rng.at(1).between(window.start, window.end));
            plan.until = plan.until.max(Span::from_ms(at_ms + operation.duration_ms));
            let (perform, node) = (mix.generate_step(operation, rng.at(2)), rng.at(3).below(nodes));
            for earlier in operation
                .after
                .iter()
                .filter_map(|name| Operation::find_by_name(name))
                .filter(|_| rng.at(4).permille(600))
            {
                let before = with_objects_of(mix.generate_step(earlier, rng.at(5)), &perform);
                let (at_ms, other) = (at_ms - rng.at(6).below(1_000), rng.at(7).below(nodes));
                steps.push(step(at_ms, pick(rng.at(8), &[node, other]), before.into()));
            }
            if is_turmoil && !operation.is_routine && rng.at(9).permille(CONTINUED_USE_PERMILLE) {
                let observer = Operation::find_by_name("keep-using").expect("a valid name");
                let observer = with_objects_of(mix.generate_step(observer, rng.at(10)), &perform);
                steps.push(step(at_ms - 400, rng.at(11).below(nodes), observer.into()));
            }
            steps.push(step(at_ms, node, perform.into()));
        }
    }
    if is_turmoil {
        steps.extend(continued_use_steps(seed, nodes, &mix, &windows));
    }
    if matches!(seed % 40, 4 | 21) {
        steps.extend(supplementary_steps(seed, nodes, &windows, &mix.callers));
    }
    if matches!(seed % 40, 14 | 31) {
        steps.extend(shared_site_steps(seed, nodes, &windows));
    }
    if matches!(seed % 40, 1 | 11 | 24 | 34) {
        steps.extend(external_account_steps(seed, &plan, &windows));
    }
    if is_turmoil && seed % 10 == 1 {
        let rng = KeyedRng::new(seed, REPEATED_FORMS_RNG_KEY);
        steps.extend(extra_steps(Operation::for_repeated_forms(), rng, nodes, &windows, &[]).into_iter().take(12));
    }
    with_steps(plan, steps)
}

/// In the first period, a user obtains credentials and keeps using them on one node, while another
/// node ends their access. A disabled user is then enabled again, so that they can take part in the rest.
fn continued_use_steps(seed: u64, nodes: u64, mix: &WorkloadMix, windows: &[Range<u64>]) -> Vec<Step> {
    let rng = KeyedRng::new(seed, CONTINUED_USE_RNG_KEY);
    let user = pick(rng.at(0), EDITED_USERS);
    let node = rng.at(1).below(nodes);
    let revoker = (node + 1) % nodes;
    let toggle = pick(rng.at(2), &["disable-user", "disable-user", "end-sessions"]);

    let start_ms = windows[0].start;
    let operations = [
        (0, node, "open-site"),
        (0, node, "add-api-token"),
        (100, node, "authorize"),
        (100, node, "add-app-password"),
        (300, node, "ldap-bind"),
        (600, node, "keep-using"),
        (1_400, revoker, toggle),
        (2_300, revoker, toggle),
    ];
    let generate = |(number, (after_ms, node, name)): (u64, (u64, u64, &str))| {
        let operation = Operation::find_by_name(name).expect("a valid name");
        let mut perform = mix.generate_step(operation, rng.at(3).at(number));
        perform.user = if operation.users.contains(&user) { user.to_owned() } else { perform.user };
        perform.by.clear();
        perform.variant *= u64::from(name != toggle);
        step(start_ms + after_ms, node, perform.into())
    };
    (0..).zip(operations).map(generate).collect()
}

/// Steps of [`Operation::supplementary`]. They have their own random draws, so the plan's other steps stay the same.
fn supplementary_steps(seed: u64, nodes: u64, windows: &[Range<u64>], callers: &[&str]) -> Vec<Step> {
    extra_steps(Operation::supplementary(), KeyedRng::new(seed, SUPPLEMENT_RNG_KEY), nodes, windows, callers)
}

/// Steps of [`Operation::for_basic_plans`]. Such plans have no users of the mixed workload, so the operator sends all.
pub(super) fn operator_steps(seed: u64, nodes: u64, windows: &[Range<u64>]) -> Vec<Step> {
    extra_steps(Operation::for_basic_plans(), KeyedRng::new(seed, SUPPLEMENT_RNG_KEY), nodes, windows, &[""])
}

/// Steps of [`Operation::for_shared_sites`]. The operator sends most, because other steps can lock out any user.
fn shared_site_steps(seed: u64, nodes: u64, windows: &[Range<u64>]) -> Vec<Step> {
    let callers = ["", "", "", CALLERS[0]];
    extra_steps(Operation::for_shared_sites(), KeyedRng::new(seed, SHARED_SITES_RNG_KEY), nodes, windows, &callers)
}

/// Steps of [`Operation::for_external_accounts`]. Each list has few, because later changes would hide a lost one.
fn external_account_steps(seed: u64, plan: &Plan, windows: &[Range<u64>]) -> Vec<Step> {
    let rng = KeyedRng::new(seed, EXTERNAL_ACCOUNTS_RNG_KEY);
    let connect = Perform { name: "connect-accounts".into(), ..Perform::default() };
    let mut steps = vec![step(FIRST_OPERATION_MS + 50, first_running_node(plan), connect.into())];

    for (list, operations) in (0..).zip(Operation::for_external_accounts()) {
        let all = extra_steps(operations.iter(), rng.at(list), plan.nodes.len() as u64, windows, &[]);
        steps.extend(all.into_iter().take(rng.at(2).at(list).between(10, 32) as usize));
    }
    steps
}

fn extra_steps(
    operations: impl Iterator<Item = &'static Operation>,
    rng: KeyedRng,
    nodes: u64,
    windows: &[Range<u64>],
    callers: &[&str],
) -> Vec<Step> {
    let operations = Vec::from_iter(operations.flat_map(|it| std::iter::repeat_n(it, it.weight)));
    let generate = |rng: KeyedRng| {
        let (operation, window) =
            (pick(rng.at(0), &operations), &windows[rng.at(1).below(windows.len() as u64) as usize]);
        let perform = Perform {
            name: operation.name.to_owned(),
            app: operation.apps.first().copied().unwrap_or_default().to_owned(),
            by: if operation.has_caller() { pick(rng.at(2), callers) } else { "" }.to_owned(),
            variant: rng.at(3).below(10_000),
            ..Perform::default()
        };
        step(rng.at(4).between(window.start, window.end), rng.at(5).below(nodes), perform.into())
    };
    (0..48).map(|number| generate(rng.at(number))).collect()
}

/// A plan in which one or two changes race with each other, and with routine operations on the other side of a
/// partition. All concern one user and one app, and no later change hides their effects.
pub fn generate_race(seed: u64, is_turmoil: bool) -> Plan {
    let ((plan, windows), rng) = (generate_partition(seed, is_turmoil), KeyedRng::new(seed, RNG_KEY));
    let (mut mix, nodes) = (WorkloadMix::new(rng.at(0), is_turmoil), plan.nodes.len() as u64);
    (mix.users, mix.apps, mix.stray_permille) = ([mix.users[0]; 3], [mix.apps[0]; 3], 0);
    let is_eligible = |it: &&Operation| {
        let can_run = (is_turmoil || !it.needs_http) && it.duration_ms == 0 && !it.is_procedure();
        can_run && is_compatible(it.users, &mix.users) && is_compatible(it.apps, &mix.apps)
    };
    // Operations that name the user or the app are the most likely to interact.
    let weight = |it: &Operation| it.weight << (usize::from(!it.users.is_empty()) + usize::from(!it.apps.is_empty()));
    let weighted =
        Operation::for_mixed_plans().filter(is_eligible).flat_map(|it| std::iter::repeat_n(it, weight(it)));
    let (routine, changes): (Vec<_>, Vec<_>) = weighted.partition(|it| it.is_routine);
    let mut steps = mix.setup_steps(&plan, rng);
    let mut add = |rng: KeyedRng, period: usize, operation: &Operation| {
        let at_ms = rng.at(1).between(windows[period].start, windows[period].end);
        let node = pick(rng.at(2), &[0, rng.at(3).between(1, nodes - 1)]);
        steps.push(step(at_ms, node, mix.generate_step(operation, rng.at(4)).into()));
    };
    for (period, number) in (0..windows.len()).flat_map(|period| (0..8).map(move |number| (period, number))) {
        let rng = rng.at(2).at(period as u64).at(number);
        add(rng, period, pick(rng.at(0), &routine));
    }
    let changes = [0, 1].map(|number| pick(rng.at(6).at(number), &changes));
    for rng in (0..pick(rng.at(7), &[1, 2, 4, 6])).map(|number| rng.at(8).at(number)) {
        let change = pick(rng.at(0), &changes);
        add(rng, pick(rng.at(5), &[0, 1, 1, 1, 1, 2]), change);
        for earlier in change.after.iter().filter_map(|name| Operation::find_by_name(name)) {
            add(rng.at(6), rng.at(7).below(2) as usize, earlier);
        }
    }
    steps.extend(supplementary_steps(seed, nodes, &windows, &mix.callers));
    steps.extend(shared_site_steps(seed, nodes, &windows));
    steps.extend(external_account_steps(seed, &plan, &windows));
    with_steps(plan, steps)
}

/// A plan in which administrators, a pipeline and limited callers change the same objects before, during and after a
/// partition, or under the faults of a mixed plan.
pub(crate) fn generate_admin_race(seed: u64, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let draw = if rng.at(10).permille(500) { generate_faults } else { generate_partition };
    let (mut plan, windows) = draw(seed, is_turmoil);
    let (mut mix, nodes) = (WorkloadMix::new(rng.at(0), is_turmoil), plan.nodes.len() as u64);
    (mix.users, mix.apps) = ([pick(rng.at(1), EDITED_USERS); 3], [pick(rng.at(2), EDITED_APPS); 3]);
    (mix.callers, mix.stray_permille) = (["", "", "", "", CALLERS[0], CALLERS[1]], 0);
    let mut steps = mix.setup_steps(&plan, rng);
    // A procedure does not declare the fields that it edits.
    steps.truncate(SETUP_MS.len());
    let (repeated, optional) = pick(rng.at(5), RACE_OPERATIONS);
    let mut names = repeated.repeat(3);
    names.extend((0..).zip(optional).filter(|(index, _)| rng.at(6).at(*index).permille(500)).map(|(_, name)| *name));
    let parse = |name: &'static str| {
        let mut words = name.split(' ');
        (words.next().and_then(Operation::find_by_name).expect("themes name operations"), words.next())
    };
    let choices = Vec::from_iter(names.into_iter().map(parse).filter(|(it, _)| is_turmoil || !it.needs_http));
    let mut times = Vec::new();
    for (period, window) in (0..).zip(&windows) {
        // If both sides edit every field, most outcomes are allowed.
        let count = rng.at(7).at(period).between(2, if period == 0 { 7 } else { pick(rng.at(9), &[2, 3, 6]) });
        times.extend((0..count).map(|number| window.start + (window.end - window.start) * number / count));
    }
    // Some requests overlap another request, or the beginning of a fault.
    let faults = plan.steps().filter_map(|step| Some((step.at?.ms(), 500)));
    for (at_ms, permille) in times.clone().into_iter().map(|at_ms| (at_ms, 100)).chain(faults) {
        let rng = rng.at(11).at(at_ms);
        times.extend(rng.permille(permille).then(|| at_ms.saturating_sub(rng.at(0).below(8))));
    }
    for (number, at_ms) in (0..).zip(times) {
        let rng = rng.at(8).at(number);
        let (operation, caller) = pick(rng.at(0), &choices);
        let mut perform = mix.generate_step(operation, rng.at(1));
        perform.by = caller.map_or(perform.by, str::to_owned);
        plan.until = plan.until.max(Span::from_ms(at_ms + operation.duration_ms));
        let other = if nodes > 1 { rng.at(3).between(1, nodes - 1) } else { 0 };
        steps.push(step(at_ms, pick(rng.at(2), &[0, other]), perform.into()));
    }
    with_steps(plan, steps)
}

/// A turmoil plan in which an app is provisioned, a webhook receives events and a SCIM source manages users, while
/// administrators change users and access rules. The receivers fail, in addition to the faults of a race or a mixed plan.
pub fn generate_integrations(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let draw = if rng.at(10).permille(600) { generate_faults } else { generate_partition };
    let (plan, windows) = draw(seed, true);
    let (mut mix, nodes) = (WorkloadMix::new(rng.at(0), true), plan.nodes.len() as u64);
    (mix.users, mix.apps) = ([0, 0, 1].map(|index| EDITED_USERS[index]), [pick(rng.at(2), EDITED_APPS); 3]);
    (mix.callers, mix.stray_permille) = (["", "", "", "", "", CALLERS[0]], 0);
    let mut steps = mix.setup_steps(&plan, rng);
    steps.truncate(SETUP_MS.len());
    let perform = |name: &str, rng| mix.generate_step(Operation::find_by_name(name).expect("a valid name"), rng);
    let connections = ["connect-webhook", "connect-scim", "connect-source"];
    // On a slow network, creating the population takes longer.
    let at = Some(Span::from_ms(if plan.faults.is_healthy() { FIRST_OPERATION_MS } else { SETUP_MS[1] + 1_500 }));
    for (number, name) in (0..).zip(connections) {
        let verb = Perform { by: String::new(), ..perform(name, rng.at(5).at(number)) }.into();
        steps.push(Step { at, verb, ..steps[0].clone() });
    }
    let mut names = Vec::new();
    for (number, (name, weight)) in (0..).zip(INTEGRATION_OPERATIONS) {
        if *weight > 1 || rng.at(6).at(number).permille(500) {
            names.extend(std::iter::repeat_n(*name, *weight));
        }
    }
    names.push(pick(rng.at(9), Operation::integration_procedures()).name);
    names.extend(connections.get(rng.at(7).below(8) as usize).copied());
    for (period, window) in (0..).zip(&windows) {
        for rng in (0..(40 / windows.len() as u64).max(5)).map(|number| rng.at(8).at(period).at(number)) {
            let (name, at_ms) = (pick(rng.at(0), &names), rng.at(1).between(window.start, window.end));
            let (perform, node) =
                (perform(name, rng.at(2)), pick(rng.at(3), &[0, rng.at(4).below(nodes), nodes - 1]));
            if name == "source-create" && rng.at(5).permille(500) {
                steps.push(step(at_ms, (node + 1) % nodes, perform.clone().into()));
            }
            steps.push(step(at_ms, node, perform.into()));
        }
    }
    add_obstructions(&plan, &windows, &mut steps);
    with_steps(plan, steps)
}

/// Gives a step the user and the app of another, if its operation allows them.
fn with_objects_of(mut step: Perform, other: &Perform) -> Perform {
    let Operation { users, apps, .. } = step.operation();
    for (valid, own, shared) in [(users, &mut step.user, &other.user), (apps, &mut step.app, &other.app)] {
        if valid.contains(&shared.as_str()) {
            own.clone_from(shared);
        }
    }
    step
}

fn first_running_node(plan: &Plan) -> u64 {
    (0..plan.nodes.len()).find(|node| plan.starts_first(*node)).unwrap_or_default() as u64
}

fn is_compatible(valid: &[&str], chosen: &[&str]) -> bool {
    valid.is_empty() || valid.iter().any(|it| chosen.contains(it))
}

pub(super) fn with_steps(mut plan: Plan, steps: Vec<Step>) -> Plan {
    plan.acts.extend(steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }));
    plan.acts.sort_by_key(|act| if let PlanItem::Step(step) = &act.what { step.at } else { None });
    plan
}

/// The choices of one seed. A list repeats its frequent items.
pub(super) struct WorkloadMix {
    enabled: Vec<&'static Operation>,
    users: [&'static str; 3],
    apps: [&'static str; 3],
    callers: [&'static str; 6],
    /// The operation that is sometimes repeated many times.
    burst: Option<&'static str>,
    /// How often a step names another user or app.
    stray_permille: u64,
    is_turmoil: bool,
}

/// Draws are keyed by name, so that a new operation does not change which others a seed enables.
fn operation_rng(rng: KeyedRng, operation: &Operation) -> KeyedRng {
    operation.name.bytes().fold(rng, |rng, byte| rng.at(byte.into()))
}

impl WorkloadMix {
    fn new(rng: KeyedRng, is_turmoil: bool) -> WorkloadMix {
        let users = [0, 0, rng.at(7).below(2)].map(|index| pick(rng.at(0).at(index), USERS));
        let apps = [0, 0, rng.at(8).below(2)].map(|index| pick(rng.at(1).at(index), APPS));
        // One revocation hides the failure of another, so many seeds enable only a few.
        let share = pick(rng.at(2), &[120, 250, 500]);
        let is_enabled = |operation: &&Operation| {
            let permille = match operation.is_routine {
                _ if operation.needs_http && !is_turmoil => 0,
                _ if operation.duration_ms > 0 => 100,
                _ if operation.is_procedure() => share / 2,
                _ if !is_compatible(operation.users, &users) || !is_compatible(operation.apps, &apps) => share / 2,
                true => 800,
                // An operation for one particular user or app fits few seeds.
                false if operation.users.len() == 1 || operation.apps.len() == 1 => 600,
                false => share,
            };
            operation_rng(rng.at(3), operation).permille(permille)
        };
        let enabled: Vec<_> = Operation::for_mixed_plans().filter(is_enabled).collect();
        let creations: Vec<_> =
            Operation::for_mixed_plans().filter(|it| it.is_routine && it.name.starts_with("add-")).collect();
        let burst = (!is_turmoil && rng.at(5).permille(100)).then(|| pick(rng.at(6), &creations).name);
        let callers = ["", "", CALLERS[0], CALLERS[0], CALLERS[1], pick(rng.at(4), &CALLERS[..4])];
        WorkloadMix { enabled, users, apps, callers, burst, stray_permille: 200, is_turmoil }
    }

    /// A mix whose operations end quickly, and leave the settings that apply to all users alone.
    pub(super) fn before_promise(rng: KeyedRng, is_turmoil: bool) -> WorkloadMix {
        let mut mix = WorkloadMix { burst: None, ..WorkloadMix::new(rng, is_turmoil) };
        mix.enabled.retain(|it| it.duration_ms == 0 && !it.is_procedure() && !GLOBAL_SETTINGS.contains(&it.name));
        mix
    }

    pub(super) fn routine_step(&self, rng: KeyedRng) -> Option<Perform> {
        let routine = Vec::from_iter(self.enabled.iter().copied().filter(|it| it.is_routine));
        (!routine.is_empty()).then(|| self.generate_step(pick(rng.at(0), &routine), rng.at(1)))
    }

    /// A step that races with another one: the same request, or this operation for the same user and app.
    pub(super) fn rival_step(&self, of: &Perform, operation: &Operation, rng: KeyedRng) -> Perform {
        if rng.at(0).permille(500) {
            return of.clone();
        }
        with_objects_of(self.generate_step(operation, rng.at(1)), of)
    }

    pub(super) fn population_steps(&self, plan: &Plan) -> Vec<Step> {
        let populate = Perform { name: "populate".into(), ..Perform::default() };
        Vec::from(SETUP_MS.map(|at_ms| step(at_ms, first_running_node(plan), populate.clone().into())))
    }

    fn setup_steps(&self, plan: &Plan, rng: KeyedRng) -> Vec<Step> {
        let (first, mut steps) = (first_running_node(plan), self.population_steps(plan));
        if self.is_turmoil {
            // Nothing can excuse a refusal yet, so this procedure must complete.
            let all = Operation::procedures();
            let procedure = &all[rng.at(3).below(all.len() as u64) as usize];
            steps.push(step(FIRST_OPERATION_MS, first, self.generate_step(procedure, rng.at(4)).into()));
        }
        steps
    }

    /// The operations of one period: the routine ones, and about half of the others.
    pub(super) fn choose_operations(&self, rng: KeyedRng, is_routine_only: bool) -> Vec<&'static Operation> {
        let times = |operation: &Operation| match operation.is_routine {
            true => operation.weight,
            false if is_routine_only => 0,
            false => 3 * operation.weight * usize::from(operation_rng(rng, operation).permille(500)),
        };
        let mut operations: Vec<_> = self.enabled.iter().flat_map(|it| std::iter::repeat_n(*it, times(it))).collect();
        // Probes present every credential to the core, but only requests reach the server's handlers and caches.
        for (name, divisor) in [("present", if self.is_turmoil { 4 } else { 12 }), ("populate", 40)] {
            let count = operations.len() / divisor + 1;
            operations.extend(Operation::find_by_name(name).into_iter().cycle().take(count));
        }
        operations
    }

    pub(super) fn generate_step(&self, operation: &Operation, rng: KeyedRng) -> Perform {
        let choose = |rng: KeyedRng, valid: &[&str], preferred: &[&str]| {
            let preferred: Vec<&str> = preferred.iter().copied().filter(|name| valid.contains(name)).collect();
            let names = if preferred.is_empty() || rng.permille(self.stray_permille) { valid } else { &preferred };
            if names.is_empty() { String::new() } else { pick(rng.at(0), names).to_owned() }
        };
        Perform {
            name: operation.name.to_owned(),
            user: choose(rng.at(1), operation.users, &self.users),
            app: choose(rng.at(2), operation.apps, &self.apps),
            by: if operation.has_caller() { pick(rng.at(3), &self.callers) } else { "" }.to_owned(),
            variant: rng.at(4).below(10_000),
            times: (self.burst == Some(operation.name) && rng.at(5).permille(300)).then_some(BURST_SIZE),
        }
    }
}

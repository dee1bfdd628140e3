//! Adds client load to a generated plan: apps obtain, introspect and revoke tokens, and users sign in and out, on all
//! nodes throughout the fault phase. The plan's fault profile and existing steps are unchanged. Some plans also get a
//! replica link.

use super::full_disk::full_disk_steps;
use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, generate, generate_for, step};
use super::replica_links::generate_link_steps;
use crate::plan::action::*;
use crate::plan::{CallerSettings, KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};

const LOAD_RNG_KEY: u64 = 10;
/// Nodes are also polled whenever their readiness should have changed, so the interval can be long.
const CALLER_SETTINGS: CallerSettings =
    CallerSettings { wait_permille: 400, poll_readiness: Some(Span::from_ms(5_000)) };

/// The multiples of this seed use real cryptography, which doubles the cost of a run.
const REAL_CRYPTO_SEED_INTERVAL: u64 = 10;

/// The prefix of the applications' names.
const APP_PREFIX: &str = "service";
/// The number of applications. No step deletes them.
const APP_COUNT: u64 = 4;
/// Applications are registered within this time after the first step. The registration is repeated on another node
/// after the same time, because the first node may be down.
const REGISTRATION_MS: u64 = 300;
/// The number of names for the applications' tokens. A later token may take the name of an earlier one.
const TOKEN_NAME_COUNT: u64 = 24;
const SESSION_NAME_COUNT: u64 = 6;
/// The minimum and maximum number of requests that are added to a plan.
const REQUEST_COUNT_RANGE: (u64, u64) = (380, 420);

/// Generates the plan for a seed, with client load.
pub fn generate_with_load(seed: u64) -> Plan {
    with_client_load(generate(seed))
}

/// Generates the plan for a seed and a cluster of `count` nodes (at least two), with client load.
pub fn generate_with_load_for(seed: u64, count: usize) -> Plan {
    with_client_load(generate_for(seed, count))
}

fn with_client_load(plan: Plan) -> Plan {
    let count = KeyedRng::new(plan.seed, LOAD_RNG_KEY).at(0).between(REQUEST_COUNT_RANGE.0, REQUEST_COUNT_RANGE.1);
    with_requests(plan, count)
}

/// Adds client load that consists of `count` requests.
pub(super) fn with_requests(mut plan: Plan, count: u64) -> Plan {
    let (rng, nodes) = (KeyedRng::new(plan.seed, LOAD_RNG_KEY), plan.nodes.len() as u64);
    let steps = (0..APP_COUNT).flat_map(|app| registration_steps(rng.at(1).at(app), app, nodes));
    let steps = steps.chain((0..count).map(|number| generate_request(rng.at(2).at(number), number, nodes)));
    let (link, link_steps) = generate_link_steps(&plan);
    let steps = steps.chain(link_steps).chain(full_disk_steps(&plan));
    plan.link = link;
    plan.callers = CALLER_SETTINGS;
    plan.real_cryptography = plan.seed.is_multiple_of(REAL_CRYPTO_SEED_INTERVAL);
    plan.acts.extend(steps.map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }));
    plan.acts.sort_by_key(|act| match &act.what {
        PlanItem::Step(step) => step.at,
        PlanItem::Expect(_) => None,
    });
    plan
}

fn app_name(number: u64) -> String {
    format!("{APP_PREFIX}{number}")
}

fn registration_steps(rng: KeyedRng, number: u64, nodes: u64) -> [Step; 2] {
    let auth = if rng.at(0).permille(500) { Auth::ClientSecretPost } else { Auth::ClientSecretBasic };
    let create =
        CreateClient { client: app_name(number), auth, audits: number.is_multiple_of(2), ..CreateClient::default() };
    let (at_ms, on) = (rng.at(1).between(FIRST_STEP_MS, FIRST_STEP_MS + REGISTRATION_MS), rng.at(2).below(nodes));
    let action = StepAction::from(create);
    [step(at_ms, on, action.clone()), step(at_ms + REGISTRATION_MS, (on + 1) % nodes, action)]
}

fn generate_request(rng: KeyedRng, number: u64, nodes: u64) -> Step {
    let (client, token) = (format!("{APP_PREFIX}*"), "x*".to_owned());
    let session = format!("v{}", rng.at(2).below(SESSION_NAME_COUNT));
    let action = match rng.at(3).below(100) {
        0..=39 => Token { token: format!("x{}", rng.at(1).below(TOKEN_NAME_COUNT)), client, scope: None }.into(),
        40..=84 => {
            let by = rng.at(4).permille(500).then_some(client);
            Introspect { token, by }.into()
        }
        85..=90 => Revoke { token }.into(),
        91..=94 => Login { user: "alice".into(), password: "alice123".into(), name: Some(session) }.into(),
        95..=96 => Logout { session: "v*".into() }.into(),
        97..=98 => EditClient { name: Some(format!("version {number}")), client, scope: None }.into(),
        _ => RotateSecret { client }.into(),
    };
    step(rng.at(5).between(FIRST_STEP_MS + REGISTRATION_MS, FAULT_PHASE_MS), rng.at(6).below(nodes), action)
}

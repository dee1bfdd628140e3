//! Adds busy callers to a drawn plan: applications get, introspect and revoke tokens, and users log in and out, on
//! all nodes and during the whole storm. The weather, the faults and the steps of operators stay as the seed drew
//! them. Some plans also get a port on which members keep connections.

use super::draw::{FIRST_MS, STORM_MS, draw, draw_for, step};
use super::full_disk::full_disk;
use super::linked::link;
use super::verb::*;
use super::{Act, Callers, KeyedRng, Plan, Span, Step, What};

const BUSY: u64 = 10;
/// Nodes are also polled whenever their readiness should have changed, so the interval can be long.
const CALLERS: Callers = Callers { wait_permille: 400, poll_readiness: Some(Span::of_ms(5_000)) };

/// The multiples of this seed use real cryptography, which doubles the cost of a run.
const REAL_CRYPTOGRAPHY_EVERY: u64 = 10;

/// The prefix of the applications' names.
const APP: &str = "service";
/// The number of applications. No step deletes them.
const APPS: u64 = 4;
/// Applications are registered within this time after the first step. The registration is repeated on another node
/// after the same time, because the first node may be down.
const SOON_MS: u64 = 300;
/// The number of names for the applications' tokens. A later token may take the name of an earlier one.
const TOKENS: u64 = 24;
const SESSIONS: u64 = 6;
/// The minimum and maximum number of requests that are added to a plan.
const REQUESTS: (u64, u64) = (380, 420);

/// The plan of a seed, with busy callers.
pub fn draw_busy(seed: u64) -> Plan {
    with_callers(draw(seed))
}

/// The plan of a seed for a cluster of `count` nodes, at least two, with busy callers.
pub fn draw_busy_for(seed: u64, count: usize) -> Plan {
    with_callers(draw_for(seed, count))
}

fn with_callers(plan: Plan) -> Plan {
    let count = KeyedRng::of(plan.seed, BUSY).at(0).between(REQUESTS.0, REQUESTS.1);
    with_requests(plan, count)
}

/// Adds busy callers that make `count` requests.
pub(super) fn with_requests(mut plan: Plan, count: u64) -> Plan {
    let (chance, nodes) = (KeyedRng::of(plan.seed, BUSY), plan.nodes.len() as u64);
    let steps = (0..APPS).flat_map(|app| register(chance.at(1).at(app), app, nodes));
    let steps = steps.chain((0..count).map(|number| request(chance.at(2).at(number), number, nodes)));
    let (link, of_the_link) = link(&plan);
    let steps = steps.chain(of_the_link).chain(full_disk(&plan));
    plan.link = link;
    plan.callers = CALLERS;
    plan.real_cryptography = plan.seed.is_multiple_of(REAL_CRYPTOGRAPHY_EVERY);
    plan.acts.extend(steps.map(|step| Act { line: 0, scene: None, what: What::Step(step) }));
    plan.acts.sort_by_key(|act| match &act.what {
        What::Step(step) => step.at,
        What::Expect(_) => None,
    });
    plan
}

fn app(number: u64) -> String {
    format!("{APP}{number}")
}

fn register(chance: KeyedRng, number: u64, nodes: u64) -> [Step; 2] {
    let auth = if chance.at(0).permille(500) { Auth::ClientSecretPost } else { Auth::ClientSecretBasic };
    let create =
        CreateClient { client: app(number), auth, audits: number.is_multiple_of(2), ..CreateClient::default() };
    let (at_ms, on) = (chance.at(1).between(FIRST_MS, FIRST_MS + SOON_MS), chance.at(2).below(nodes));
    let verb = Verb::from(create);
    [step(at_ms, on, verb.clone()), step(at_ms + SOON_MS, (on + 1) % nodes, verb)]
}

fn request(chance: KeyedRng, number: u64, nodes: u64) -> Step {
    let (client, token) = (format!("{APP}*"), "x*".to_owned());
    let session = format!("v{}", chance.at(2).below(SESSIONS));
    let verb = match chance.at(3).below(100) {
        0..=39 => Token { token: format!("x{}", chance.at(1).below(TOKENS)), client, scope: None }.into(),
        40..=84 => {
            let by = chance.at(4).permille(500).then_some(client);
            Introspect { token, by }.into()
        }
        85..=90 => Revoke { token }.into(),
        91..=94 => Login { user: "alice".into(), password: "alice123".into(), name: Some(session) }.into(),
        95..=96 => Logout { session: "v*".into() }.into(),
        97..=98 => EditClient { name: Some(format!("version {number}")), client, scope: None }.into(),
        _ => RotateSecret { client }.into(),
    };
    step(chance.at(5).between(FIRST_MS + SOON_MS, STORM_MS), chance.at(6).below(nodes), verb)
}

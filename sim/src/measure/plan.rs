//! Builds the plans of the measurements. All use the default timers, and lose messages silently.

use crate::plan::action::{Auth, CreateClient, DefineScope, Partition, Revoke, StepAction, Token};
use crate::plan::{
    DurationRange, FaultProfile, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step,
};

const CLIENT: &str = "probe";
/// When the client is created. By then the nodes of a cluster of any size have met.
const SETUP_MS: u64 = 5_000;
/// The time of the first change in a busy cluster.
const START_MS: u64 = 10_000;
/// By this time, a small cluster without clients sends only heartbeats.
const IDLE_FROM_MS: u64 = 45_000;
/// Time between two changes in a busy cluster.
const CHANGE_INTERVAL_MS: u64 = 400;
/// Messages are still lost for this long after the last change, so that retries can fail too.
const LOSS_TAIL_MS: u64 = 3_000;
/// An outage of this length drops the push of a revocation.
pub(super) const PUSH_OUTAGE_MS: u64 = 100;
/// A token is revoked at most this long before the heal, so that it does not expire during the measurement.
const MAX_REVOCATION_AGE_MS: u64 = 300_000;
const PHASE_RNG_KEY: u64 = 70;

/// A cluster whose nodes take turns making changes, issuing tokens and revoking them.
pub(super) fn busy(nodes: usize, loss_percent: u64, changes: u64, seed: u64) -> Plan {
    let mut plan = base(nodes, seed);
    plan.faults.lost_requests = 10 * loss_percent;
    plan.faults.lost_replies = 10 * loss_percent;
    plan.until = Span::from_ms(START_MS + changes * CHANGE_INTERVAL_MS + LOSS_TAIL_MS);

    for turn in 0..changes {
        let at_ms = START_MS + turn * CHANGE_INTERVAL_MS;
        let define = DefineScope { scope: format!("s{turn}"), description: String::new(), claims: [].into() };
        add_step(&mut plan, at_ms, turn, StepAction::DefineScope(define));
        add_step(&mut plan, at_ms + 1, turn + 1, issue_token(turn));
        add_step(&mut plan, at_ms + CHANGE_INTERVAL_MS / 2, turn + 2, revoke_token(turn));
    }
    plan
}

/// An idle cluster in which one node revokes a token, optionally while it is isolated for `outage_ms`. The seed selects
/// the node, the start of the outage within a heartbeat interval, and the time of the revocation within the outage.
pub(super) fn idle(nodes: usize, outage_ms: Option<u64>, seed: u64) -> Plan {
    let mut plan = base(nodes, seed);
    let rng = KeyedRng::new(seed, PHASE_RNG_KEY);
    let node = seed % nodes as u64;
    let start_ms = IDLE_FROM_MS + rng.at(0).below(plan.gossip.heartbeat_ms());
    let length_ms = outage_ms.unwrap_or(PUSH_OUTAGE_MS);
    plan.until = Span::from_ms(start_ms + length_ms);

    if outage_ms.is_some() {
        let mut others = plan.nodes.clone();
        let isolated = vec![others.remove(node as usize)];
        let partition = Partition { groups: vec![isolated, others], lasts: Some(Span::from_ms(length_ms)) };
        add_step(&mut plan, start_ms, node, StepAction::Partition(partition));
    }

    let age_ms = rng.at(1).between(PUSH_OUTAGE_MS, length_ms.min(MAX_REVOCATION_AGE_MS));
    let issued_ms = start_ms + length_ms - age_ms + 1;
    add_step(&mut plan, issued_ms, node, issue_token(0));
    add_step(&mut plan, issued_ms + 1, node, revoke_token(0));
    plan
}

fn base(nodes: usize, seed: u64) -> Plan {
    let mut plan = Plan {
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        faults: FaultProfile {
            latency: DurationRange { min: Span::from_ms(1), max: Span::from_ms(10) },
            commit: DurationRange { min: Span::from_ms(1), max: Span::from_ms(4) },
            silent: 1000,
            ..FaultProfile::default()
        },
        ..Plan::with_nodes(nodes)
    };

    let create = CreateClient { client: CLIENT.into(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
    add_step(&mut plan, SETUP_MS, 0, StepAction::CreateClient(create));
    plan
}

/// Appends a step on the node whose turn it is.
fn add_step(plan: &mut Plan, at_ms: u64, turn: u64, action: StepAction) {
    let node = plan.nodes[turn as usize % plan.nodes.len()].clone();
    let step = Step::new(Some(Span::from_ms(at_ms)), NodeSelector::One(node), action);
    plan.acts.push(PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) });
}

fn issue_token(number: u64) -> StepAction {
    StepAction::Token(Token { token: format!("t{number}"), client: CLIENT.into(), scope: None })
}

fn revoke_token(number: u64) -> StepAction {
    StepAction::Revoke(Revoke { token: format!("t{number}") })
}

//! Builds the plan for a latency measurement: a healthy cluster in which nodes take turns making changes, issuing
//! tokens and revoking them. Gossip uses its default settings.

use crate::plan::action::{Auth, CreateClient, DefineScope, Revoke, StepAction, Token};
use crate::plan::{DurationRange, FaultProfile, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step, TokenSettings};

/// The time of the first measured change. By then the nodes of a cluster of any size have met.
const FIRST_CHANGE_MS: u64 = 90_000;
/// Time between two changes.
const CHANGE_INTERVAL_MS: u64 = 400;

pub(super) fn plan(nodes: usize, loss_percent: u64, changes: u64, seed: u64) -> Plan {
    let ms = Span::from_ms;
    let name = |turn: u64| format!("n{}", turn % nodes as u64 + 1);
    let step = |at_ms: u64, on: u64, action: StepAction| {
        let step = Step::new(Some(ms(at_ms)), NodeSelector::One(name(on)), action);
        PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }
    };
    let client = || "probe".to_owned();
    let create = CreateClient { client: client(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
    let mut acts = vec![step(FIRST_CHANGE_MS - 40_000, 0, StepAction::CreateClient(create))];
    for turn in 0..changes {
        let at_ms = FIRST_CHANGE_MS + turn * CHANGE_INTERVAL_MS;
        let on = turn;
        let define = DefineScope { scope: format!("s{turn}"), description: String::new() };
        acts.push(step(at_ms, on, StepAction::DefineScope(define)));
        acts.push(step(
            at_ms + 1,
            on + 1,
            StepAction::Token(Token { token: format!("t{turn}"), client: client(), scope: None }),
        ));
        acts.push(step(
            at_ms + CHANGE_INTERVAL_MS / 2,
            on + 2,
            StepAction::Revoke(Revoke { token: format!("t{turn}") }),
        ));
    }
    Plan {
        story: "Changes and revocations in a healthy cluster.".into(),
        seed,
        forgiving: true,
        until: ms(FIRST_CHANGE_MS + changes * CHANGE_INTERVAL_MS + 60_000),
        tokens: TokenSettings { jwks_max_age: Some(ms(2_000)), ..TokenSettings::default() },
        weather: FaultProfile {
            latency: DurationRange { min: ms(1), max: ms(10) },
            lost_requests: 10 * loss_percent,
            lost_replies: 10 * loss_percent,
            silent: 500,
            commit: DurationRange { min: ms(1), max: ms(4) },
            ..FaultProfile::default()
        },
        acts,
        ..Plan::with_nodes(nodes)
    }
}

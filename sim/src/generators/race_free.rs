//! Generates race-free plans: each step waits for the previous one, and each object is changed on only one node. Such
//! a plan must end in the same state in every mode, regardless of faults.

use super::generate::{INTROSPECTING_CLIENT, one_of, random_rate};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, DurationRange, Expect, FaultProfile, GossipSettings, KeyedRng, NodeSelector, Plan,
    PlanEntry, PlanItem, SlowMessages, Span, Step, TokenSettings,
};

const CLIENTS: u64 = 5;
const SCOPES: u64 = 3;
const SESSIONS: u64 = 3;
const TOKENS: u64 = 12;
/// The maximum number of attempts to generate a step that is possible at this point of the plan.
const MAX_ATTEMPTS: u64 = 6;
/// The time that nodes have to converge, wherever the plan waits for convergence.
const CONVERGENCE_TIMEOUT: Span = Span::from_ms(60_000);

/// Generates the race-free plan for a seed.
pub fn generate_race_free(seed: u64) -> Plan {
    let root = KeyedRng::new(seed, 900);
    let nodes = 2 + root.at(0).below(3) as usize;
    let ms = |at: u64, values: &[u64]| Some(Span::from_ms(one_of(root.at(at), values)));
    let mut plan = Plan {
        story: format!("A plan without conflicting changes, generated from seed {seed}."),
        seed,
        gossip: GossipSettings {
            interval: ms(1, &[100, 250, 500]),
            heartbeat: ms(2, &[1000, 2000]),
            round_timeout: ms(3, &[500, 1000]),
            max_clock_drift: Some(Span::from_ms(10_000)),
            ..GossipSettings::default()
        },
        tokens: TokenSettings {
            access_ttl: Some(Span::from_ms(3_600_000)),
            key_lifetime: Some(Span::from_ms(24 * 3_600_000)),
            jwks_max_age: ms(4, &[500, 2000]),
            ..TokenSettings::default()
        },
        faults: fault_profile(root.at(5)),
        ..Plan::with_nodes(nodes)
    };
    for node in 0..nodes as u64 {
        let error = root.at(6).at(node);
        let error =
            ClockError { offset: ClockShift(error.at(0).plus_or_minus(2000)), ppm: error.at(1).plus_or_minus(300) };
        plan.clocks.insert(plan.nodes[node as usize].clone(), error);
    }
    plan.acts =
        PlanGenerator { root: root.at(7), nodes: nodes as u64, entries: Vec::new(), state: PlannedState::default() }
            .generate_entries();
    plan
}

fn fault_profile(rng: KeyedRng) -> FaultProfile {
    let slow = random_rate(rng.at(0), 100);
    FaultProfile {
        latency: DurationRange { min: Span::from_ms(1), max: Span::from_ms(one_of(rng.at(1), &[1, 10, 40])) },
        slow: SlowMessages { permille: slow, up_to: Span::from_ms(if slow == 0 { 0 } else { 200 }) },
        lost_requests: random_rate(rng.at(2), 200),
        lost_replies: random_rate(rng.at(3), 200),
        silent: one_of(rng.at(4), &[0, 500]),
        twice: random_rate(rng.at(5), 200),
        corrupt: random_rate(rng.at(6), 100),
        truncated: random_rate(rng.at(7), 50),
        bandwidth: 0,
        commit: DurationRange { min: Span::default(), max: Span::from_ms(one_of(rng.at(8), &[0, 5, 40])) },
    }
}

/// The objects that exist after the steps generated so far.
#[derive(Default)]
struct PlannedState {
    /// For each client, whether it still exists. `None` if it was never created.
    clients: [Option<bool>; CLIENTS as usize],
    scopes: [bool; SCOPES as usize],
    sessions: [Option<bool>; SESSIONS as usize],
    /// For each token, the number of its client.
    tokens: Vec<u64>,
    revoked: Vec<u64>,
    /// The node that is down or paused, and the step that brings it back.
    unavailable: Option<(u64, StepAction)>,
}

struct PlanGenerator {
    root: KeyedRng,
    nodes: u64,
    entries: Vec<PlanEntry>,
    state: PlannedState,
}

impl PlanGenerator {
    fn generate_entries(mut self) -> Vec<PlanEntry> {
        self.expect_convergence(true);
        self.push_on(0, StepAction::CreateClient(create_client(INTROSPECTING_CLIENT.into(), None)));
        self.expect_convergence(false);
        for number in 0..self.root.at(0).between(25, 40) {
            let rng = self.root.at(1).at(number);
            match rng.at(0).below(100) {
                0..=69 => {
                    (0..MAX_ATTEMPTS).any(|attempt| self.try_add_request(rng.at(2).at(attempt), number));
                }
                _ => self.add_fault(rng.at(1)),
            }
        }
        self.recover_node();
        self.push_step(NodeSelector::default(), Heal { yes: TrueFlag }.into());
        self.expect_convergence(false);
        for token in 0..self.state.tokens.len() {
            (0..self.nodes).for_each(|node| self.push_on(node, introspect(token as u64)));
        }
        self.entries
    }

    fn push_step(&mut self, on: NodeSelector, action: StepAction) {
        self.entries.push(PlanEntry { line: 0, scene: None, what: PlanItem::Step(Step::new(None, on, action)) });
    }

    fn push_on(&mut self, node: u64, action: StepAction) {
        self.push_step(NodeSelector::One(default_node_name(node)), action);
    }

    /// Waits until all nodes agree.
    fn expect_convergence(&mut self, ready: bool) {
        let expect = Expect {
            within: Some(CONVERGENCE_TIMEOUT),
            converged: Some(true),
            ready: ready.then_some(true),
            ..Expect::default()
        };
        self.entries.push(PlanEntry { line: 0, scene: None, what: PlanItem::Expect(expect) });
    }

    /// Adds a client or operator request on the only node that changes the chosen object. Returns false if no step is
    /// possible.
    fn try_add_request(&mut self, rng: KeyedRng, number: u64) -> bool {
        let object = rng.at(1).to_u64();
        let down_node = self.state.unavailable.as_ref().map(|(node, _)| *node);
        let home = |object: u64| Some(object % self.nodes).filter(|home| Some(*home) != down_node);
        let (node, action) = match rng.at(0).below(10) {
            0..=3 => (home(object % CLIENTS), self.client_action(object % CLIENTS, rng.at(2), number, down_node)),
            4 | 5 => (home(self.token_owner(object)), self.token_action(self.token_owner(object), rng.at(2))),
            6 | 7 => (home(object % SCOPES), self.scope_action(object % SCOPES, number, down_node)),
            8 => (home(object % SESSIONS), self.session_action(object % SESSIONS, down_node)),
            _ => (home(object), Some(RotateKey { yes: TrueFlag }.into())),
        };
        let (Some(node), Some(action)) = (node, action) else { return false };
        self.push_on(node, action);
        true
    }

    fn client_action(
        &mut self,
        client_at: u64,
        rng: KeyedRng,
        number: u64,
        down_node: Option<u64>,
    ) -> Option<StepAction> {
        if Some(client_at % self.nodes) == down_node {
            return None;
        }
        let exists = &mut self.state.clients[client_at as usize];
        let name = format!("c{client_at}");
        match (*exists, rng.at(0).below(8)) {
            (None, _) => {
                *exists = Some(true);
                Some(StepAction::CreateClient(create_client(name, Some(format!("client {number}")))))
            }
            (Some(false), _) => None,
            (Some(true), 0) => {
                *exists = Some(false);
                Some(DeleteClient { client: name }.into())
            }
            (Some(true), 1) => Some(RotateSecret { client: name }.into()),
            (Some(true), 2 | 3) => {
                let edit = EditClient { client: name, name: Some(format!("edited {number}")), scope: None };
                Some(edit.into())
            }
            (Some(true), _) if self.state.tokens.len() as u64 >= TOKENS => None,
            (Some(true), _) => {
                let token = format!("t{}", self.state.tokens.len());
                self.state.tokens.push(client_at);
                Some(Token { token, client: name, scope: None }.into())
            }
        }
    }

    /// The index of the client that owns the selected token, or 0 if there are no tokens.
    fn token_owner(&self, object: u64) -> u64 {
        let count = self.state.tokens.len().max(1) as u64;
        self.state.tokens.get((object % count) as usize).copied().unwrap_or(0)
    }

    fn token_action(&mut self, client_at: u64, rng: KeyedRng) -> Option<StepAction> {
        let token = self.state.tokens.iter().position(|of| *of == client_at)? as u64;
        let is_client = self.state.clients[client_at as usize] == Some(true);
        let is_away = self.state.unavailable.as_ref().is_some_and(|(node, _)| *node == client_at % self.nodes);
        if rng.below(2) == 0 && is_client && !is_away && !self.state.revoked.contains(&token) {
            self.state.revoked.push(token);
            return Some(Revoke { token: format!("t{token}") }.into());
        }
        Some(introspect(token))
    }

    fn scope_action(&mut self, scope_at: u64, number: u64, down_node: Option<u64>) -> Option<StepAction> {
        if Some(scope_at % self.nodes) == down_node {
            return None;
        }
        let exists = &mut self.state.scopes[scope_at as usize];
        let scope = format!("s{scope_at}");
        *exists = !*exists || !number.is_multiple_of(3);
        Some(match *exists {
            true => DefineScope { scope, description: format!("version {number}"), claims: [].into() }.into(),
            false => RemoveScope { scope }.into(),
        })
    }

    fn session_action(&mut self, session_at: u64, down_node: Option<u64>) -> Option<StepAction> {
        if Some(session_at % self.nodes) == down_node {
            return None;
        }
        let exists = &mut self.state.sessions[session_at as usize];
        let name = format!("u{session_at}");
        match *exists {
            None => {
                *exists = Some(true);
                let (user, password) = ("alice".into(), "alice123".into());
                Some(Login { user, password, name: Some(name) }.into())
            }
            Some(true) => {
                *exists = Some(false);
                Some(Logout { session: name }.into())
            }
            Some(false) => None,
        }
    }

    /// Adds a fault of a node or a link. At most one node is down or paused at a time.
    fn add_fault(&mut self, rng: KeyedRng) {
        let node = rng.at(1).below(self.nodes);
        let other = default_node_name((node + 1 + rng.at(2).below(self.nodes - 1)) % self.nodes);
        let span = Span::from_ms(rng.at(3).between(100, 3000));
        let lasts = Some(span);
        match rng.at(0).below(9) {
            0 | 1 => {
                let groups = (0..self.nodes).map(|node| vec![default_node_name(node)]).collect();
                self.push_step(NodeSelector::default(), Partition { groups, lasts }.into());
            }
            2 => self.push_on(node, Cut { to: other, lasts }.into()),
            3 => self.push_on(node, Clog { to: other, lasts }.into()),
            4 => self.push_on(node, SlowDisk { by: Span::from_ms(rng.at(4).between(10, 200)), lasts }.into()),
            5 => self.push_step(NodeSelector::default(), Heal { yes: TrueFlag }.into()),
            6 => self.push_step(NodeSelector::default(), Wait { span }.into()),
            7 => self.take_down(node, Kill { yes: TrueFlag, lasts: None }.into(), Restart { yes: TrueFlag }.into()),
            _ => self.take_down(node, Pause { yes: TrueFlag, lasts: None }.into(), Resume { yes: TrueFlag }.into()),
        }
    }

    fn take_down(&mut self, node: u64, action: StepAction, recovery: StepAction) {
        self.recover_node();
        self.push_on(node, action);
        self.state.unavailable = Some((node, recovery));
    }

    fn recover_node(&mut self) {
        if let Some((node, recovery)) = self.state.unavailable.take() {
            self.push_on(node, recovery);
        }
    }
}

fn create_client(client: String, name: Option<String>) -> CreateClient {
    let audits = client == INTROSPECTING_CLIENT;
    CreateClient { client, auth: Auth::ClientSecretPost, name, audits, ..CreateClient::default() }
}

fn introspect(token: u64) -> StepAction {
    Introspect { token: format!("t{token}"), by: Some(INTROSPECTING_CLIENT.into()) }.into()
}

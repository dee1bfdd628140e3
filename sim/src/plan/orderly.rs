//! Draws a plan without races: each step waits for the one before, and each thing is changed on one node only. So the
//! plan must end in the same state in all worlds, whatever the weather and the faults are.

use super::draw::{AUDITOR, one_of, rate};
use super::expect::Expect;
use super::names::name;
use super::verb::*;
use super::{
    Act, ClockError, FaultProfile, Gossip, KeyedRng, On, Plan, Range, Shift, Slow, Span, Step, Tokens, What,
};

const CLIENTS: u64 = 5;
const SCOPES: u64 = 3;
const SESSIONS: u64 = 3;
const TOKENS: u64 = 12;
/// The most draws for each step, to find one that is possible at this point of the plan.
const TRIES: u64 = 6;
/// The time that nodes have to converge, wherever the plan waits for convergence.
const PATIENCE: Span = Span::of_ms(60_000);

/// The plan without races that belongs to a seed.
pub fn draw_orderly(seed: u64) -> Plan {
    let root = KeyedRng::of(seed, 900);
    let nodes = 2 + root.at(0).below(3) as usize;
    let ms = |at: u64, values: &[u64]| Some(Span::of_ms(one_of(root.at(at), values)));
    let mut plan = Plan {
        story: format!("A plan without conflicting changes, generated from seed {seed}."),
        seed,
        gossip: Gossip {
            interval: ms(1, &[100, 250, 500]),
            heartbeat: ms(2, &[1000, 2000]),
            round_timeout: ms(3, &[500, 1000]),
            max_clock_drift: Some(Span::of_ms(10_000)),
            ..Gossip::default()
        },
        tokens: Tokens {
            access_ttl: Some(Span::of_ms(3_600_000)),
            key_lifetime: Some(Span::of_ms(24 * 3_600_000)),
            jwks_max_age: ms(4, &[500, 2000]),
            ..Tokens::default()
        },
        weather: weather(root.at(5)),
        ..Plan::of(nodes)
    };
    for node in 0..nodes as u64 {
        let error = root.at(6).at(node);
        let error = ClockError { offset: Shift(error.at(0).around(2000)), ppm: error.at(1).around(300) };
        plan.clocks.insert(plan.nodes[node as usize].clone(), error);
    }
    plan.acts = Drawing { root: root.at(7), nodes: nodes as u64, acts: Vec::new(), things: Things::default() }.acts();
    plan
}

fn weather(chance: KeyedRng) -> FaultProfile {
    let slow = rate(chance.at(0), 100);
    FaultProfile {
        latency: Range { min: Span::of_ms(1), max: Span::of_ms(one_of(chance.at(1), &[1, 10, 40])) },
        slow: Slow { permille: slow, up_to: Span::of_ms(if slow == 0 { 0 } else { 200 }) },
        lost_requests: rate(chance.at(2), 200),
        lost_replies: rate(chance.at(3), 200),
        silent: one_of(chance.at(4), &[0, 500]),
        twice: rate(chance.at(5), 200),
        corrupt: rate(chance.at(6), 100),
        truncated: rate(chance.at(7), 50),
        bandwidth: 0,
        commit: Range { min: Span::default(), max: Span::of_ms(one_of(chance.at(8), &[0, 5, 40])) },
    }
}

/// The things that exist at a point of the plan.
#[derive(Default)]
struct Things {
    /// For each client, whether it still exists. `None` if it was never created.
    clients: [Option<bool>; CLIENTS as usize],
    scopes: [bool; SCOPES as usize],
    sessions: [Option<bool>; SESSIONS as usize],
    /// For each token, the number of its client.
    tokens: Vec<u64>,
    revoked: Vec<u64>,
    /// The node that is down or paused, and the step that brings it back.
    away: Option<(u64, Verb)>,
}

struct Drawing {
    root: KeyedRng,
    nodes: u64,
    acts: Vec<Act>,
    things: Things,
}

impl Drawing {
    fn acts(mut self) -> Vec<Act> {
        self.agree(true);
        self.does(0, Verb::CreateClient(client(AUDITOR.into(), None)));
        self.agree(false);
        for number in 0..self.root.at(0).between(25, 40) {
            let chance = self.root.at(1).at(number);
            match chance.at(0).below(100) {
                0..=69 => {
                    (0..TRIES).any(|attempt| self.work(chance.at(2).at(attempt), number));
                }
                _ => self.fault(chance.at(1)),
            }
        }
        self.comes_back();
        self.act(On::default(), Heal { yes: Yes }.into());
        self.agree(false);
        for token in 0..self.things.tokens.len() {
            (0..self.nodes).for_each(|node| self.does(node, introspect(token as u64)));
        }
        self.acts
    }

    fn act(&mut self, on: On, verb: Verb) {
        self.acts.push(Act { line: 0, scene: None, what: What::Step(Step { at: None, on, refused: false, verb }) });
    }

    fn does(&mut self, node: u64, verb: Verb) {
        self.act(On::One(name(node)), verb);
    }

    /// Waits until all nodes agree.
    fn agree(&mut self, ready: bool) {
        let expect = Expect {
            within: Some(PATIENCE),
            converged: Some(true),
            ready: ready.then_some(true),
            ..Expect::default()
        };
        self.acts.push(Act { line: 0, scene: None, what: What::Expect(expect) });
    }

    /// Adds a step of a client or an operator on the node where the thing is changed. Returns false if no step is
    /// possible.
    fn work(&mut self, chance: KeyedRng, number: u64) -> bool {
        let thing = chance.at(1).word();
        let away = self.things.away.as_ref().map(|(node, _)| *node);
        let home = |thing: u64| Some(thing % self.nodes).filter(|home| Some(*home) != away);
        let (node, verb) = match chance.at(0).below(10) {
            0..=3 => (home(thing % CLIENTS), self.client(thing % CLIENTS, chance.at(2), number, away)),
            4 | 5 => (home(self.nth_token(thing)), self.token(self.nth_token(thing), chance.at(2))),
            6 | 7 => (home(thing % SCOPES), self.scope(thing % SCOPES, number, away)),
            8 => (home(thing % SESSIONS), self.session(thing % SESSIONS, away)),
            _ => (home(thing), Some(RotateKey { yes: Yes }.into())),
        };
        let (Some(node), Some(verb)) = (node, verb) else { return false };
        self.does(node, verb);
        true
    }

    fn client(&mut self, client_at: u64, chance: KeyedRng, number: u64, away: Option<u64>) -> Option<Verb> {
        if Some(client_at % self.nodes) == away {
            return None;
        }
        let is = &mut self.things.clients[client_at as usize];
        let name = format!("c{client_at}");
        match (*is, chance.at(0).below(8)) {
            (None, _) => {
                *is = Some(true);
                Some(Verb::CreateClient(client(name, Some(format!("client {number}")))))
            }
            (Some(false), _) => None,
            (Some(true), 0) => {
                *is = Some(false);
                Some(DeleteClient { client: name }.into())
            }
            (Some(true), 1) => Some(RotateSecret { client: name }.into()),
            (Some(true), 2 | 3) => {
                let edit = EditClient { client: name, name: Some(format!("edited {number}")), scope: None };
                Some(edit.into())
            }
            (Some(true), _) if self.things.tokens.len() as u64 >= TOKENS => None,
            (Some(true), _) => {
                let token = format!("t{}", self.things.tokens.len());
                self.things.tokens.push(client_at);
                Some(Token { token, client: name, scope: None }.into())
            }
        }
    }

    /// The number of the client of a token that this draw picks, or 0 if there are no tokens.
    fn nth_token(&self, thing: u64) -> u64 {
        let count = self.things.tokens.len().max(1) as u64;
        self.things.tokens.get((thing % count) as usize).copied().unwrap_or(0)
    }

    fn token(&mut self, client_at: u64, chance: KeyedRng) -> Option<Verb> {
        let token = self.things.tokens.iter().position(|of| *of == client_at)? as u64;
        let is_client = self.things.clients[client_at as usize] == Some(true);
        let is_away = self.things.away.as_ref().is_some_and(|(node, _)| *node == client_at % self.nodes);
        if chance.below(2) == 0 && is_client && !is_away && !self.things.revoked.contains(&token) {
            self.things.revoked.push(token);
            return Some(Revoke { token: format!("t{token}") }.into());
        }
        Some(introspect(token))
    }

    fn scope(&mut self, scope_at: u64, number: u64, away: Option<u64>) -> Option<Verb> {
        if Some(scope_at % self.nodes) == away {
            return None;
        }
        let is = &mut self.things.scopes[scope_at as usize];
        let scope = format!("s{scope_at}");
        *is = !*is || !number.is_multiple_of(3);
        Some(match *is {
            true => DefineScope { scope, description: format!("version {number}") }.into(),
            false => RemoveScope { scope }.into(),
        })
    }

    fn session(&mut self, session_at: u64, away: Option<u64>) -> Option<Verb> {
        if Some(session_at % self.nodes) == away {
            return None;
        }
        let is = &mut self.things.sessions[session_at as usize];
        let name = format!("u{session_at}");
        match *is {
            None => {
                *is = Some(true);
                let (user, password) = ("alice".into(), "alice123".into());
                Some(Login { user, password, name: Some(name) }.into())
            }
            Some(true) => {
                *is = Some(false);
                Some(Logout { session: name }.into())
            }
            Some(false) => None,
        }
    }

    /// Adds a fault of a node or a link. At most one node is down or paused at a time.
    fn fault(&mut self, chance: KeyedRng) {
        let node = chance.at(1).below(self.nodes);
        let other = name((node + 1 + chance.at(2).below(self.nodes - 1)) % self.nodes);
        let span = Span::of_ms(chance.at(3).between(100, 3000));
        let lasts = Some(span);
        match chance.at(0).below(9) {
            0 | 1 => {
                let groups = (0..self.nodes).map(|node| vec![name(node)]).collect();
                self.act(On::default(), Partition { groups, lasts }.into());
            }
            2 => self.does(node, Cut { to: other, lasts }.into()),
            3 => self.does(node, Clog { to: other, lasts }.into()),
            4 => self.does(node, SlowDisk { by: Span::of_ms(chance.at(4).between(10, 200)), lasts }.into()),
            5 => self.act(On::default(), Heal { yes: Yes }.into()),
            6 => self.act(On::default(), Wait { span }.into()),
            7 => self.goes(node, Kill { yes: Yes, lasts: None }.into(), Restart { yes: Yes }.into()),
            _ => self.goes(node, Pause { yes: Yes, lasts: None }.into(), Resume { yes: Yes }.into()),
        }
    }

    fn goes(&mut self, node: u64, verb: Verb, back: Verb) {
        self.comes_back();
        self.does(node, verb);
        self.things.away = Some((node, back));
    }

    fn comes_back(&mut self) {
        if let Some((node, back)) = self.things.away.take() {
            self.does(node, back);
        }
    }
}

fn client(client: String, name: Option<String>) -> CreateClient {
    let audits = client == AUDITOR;
    CreateClient { client, auth: Auth::ClientSecretPost, name, audits, ..CreateClient::default() }
}

fn introspect(token: u64) -> Verb {
    Introspect { token: format!("t{token}"), by: Some(AUDITOR.into()) }.into()
}

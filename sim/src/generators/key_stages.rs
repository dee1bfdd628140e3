//! Generates plans in which changes of membership and recoveries strike keys in every stage of their life cycle.
//!
//! Before each event, one node takes its keys through some stages, and issues credentials in each. Afterwards, every
//! member must accept exactly the credentials that the manual leaves valid, also after it has restarted or lost its
//! database.

use super::generate::{INTROSPECTING_CLIENT, one_of};
use super::script::Script;
use super::sequences::pick;
use crate::plan::action::*;
use crate::plan::expect::{SessionExpectation, SessionLiveness, TokenActivity, TokenExpectation};
use crate::plan::names::default_node_name;
use crate::plan::{Expect, InitialMembership, IntrospectingClient, KeyedRng, Plan, Span};

const RNG_KEY: u64 = 1_091;

const PERMANENT: [u64; 2] = [0, 1];
const LEAVER: u64 = 2;
const EXPELLED: u64 = 3;
const NEWCOMER: u64 = 4;

const USER: &str = "eva";
const PASSWORD: &str = "a password for every key";
const JWKS_MAX_AGE_MS: u64 = 500;
/// Among connected nodes, a new signing key or wrapping key is in use after this time.
const ROTATION_MS: u64 = JWKS_MAX_AGE_MS + 2_500;
/// A request has ended and been replicated after this time.
const REQUEST_MS: u64 = 300;
/// An upper bound for the cells that the requests of a plan create.
const MAX_CELLS: usize = 200;

#[derive(Clone, Copy)]
enum Event {
    Leave,
    Expel,
    Join,
    Restore,
    LoseDatabase,
    AcceptDatabase,
}

const EVENTS: [Event; 6] =
    [Event::Leave, Event::Expel, Event::Join, Event::Restore, Event::LoseDatabase, Event::AcceptDatabase];

/// What happens before an event, in random order.
#[derive(Clone, Copy)]
enum Preparation {
    RetireSigningKey,
    WithdrawSigningKey,
    RetireWrappingKey,
    WithdrawWrappingKeys,
    Backup,
}

/// Each preparation, with the share of events that it precedes, in thousandths.
const PREPARATIONS: [(Preparation, u64); 5] = [
    (Preparation::RetireSigningKey, 750),
    (Preparation::WithdrawSigningKey, 500),
    (Preparation::RetireWrappingKey, 600),
    (Preparation::WithdrawWrappingKeys, 150),
    (Preparation::Backup, 1_000),
];

/// An access token and a session of the same name, and whether the manual leaves them valid.
struct Credentials {
    name: String,
    issuer: u64,
    token: TokenActivity,
    session: SessionLiveness,
}

struct Schedule {
    script: Script,
    members: Vec<u64>,
    issued: Vec<Credentials>,
}

pub(crate) fn generate_key_stages(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let mut schedule = Schedule::new(base_plan(seed, rng.at(0)));

    let mut events = EVENTS;
    events.sort_by_key(|event| rng.at(1).at(*event as u64).to_u64());
    for event in events {
        schedule.add_episode(event, rng.at(2).at(event as u64));
    }

    // Manual: "You can also expel a node that left".
    if rng.at(3).permille(500) {
        schedule.expel(LEAVER, rng.at(4));
        schedule.verify();
    }
    schedule.script.plan
}

fn base_plan(seed: u64, rng: KeyedRng) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        start: InitialMembership::Acquainted,
        newcomers: vec![default_node_name(NEWCOMER)],
        heals: [PERMANENT[0], PERMANENT[1], NEWCOMER].map(default_node_name).into(),
        ..Plan::with_nodes(NEWCOMER as usize + 1)
    };

    plan.gossip.interval = Some(Span::from_ms(1_000));
    plan.gossip.heartbeat = Some(Span::from_ms(4_000));
    plan.gossip.round_timeout = Some(Span::from_ms(500));
    plan.tokens.jwks_max_age = Some(Span::from_ms(JWKS_MAX_AGE_MS));
    plan.faults.commit.max = Span::from_ms(one_of(rng.at(0), &[2, 5, 20]));
    plan.faults.silent = one_of(rng.at(1), &[0, 1_000]);
    plan
}

impl Schedule {
    fn new(plan: Plan) -> Schedule {
        let recovery_ms = plan.settle_ms() + plan.transfer_ms(MAX_CELLS);
        let mut script = Script::new(plan, recovery_ms);
        let members = Vec::from_iter(0..NEWCOMER);

        let client = CreateClient {
            client: INTROSPECTING_CLIENT.into(),
            auth: Auth::ClientSecretPost,
            ..CreateClient::default()
        };
        script.converge(&members);
        script.run(PERMANENT[0], client);
        script.run(PERMANENT[0], AddUser { user: USER.into(), password: Some(PASSWORD.into()), admin: false });
        script.converge(&members);
        Schedule { script, members, issued: Vec::new() }
    }

    fn add_episode(&mut self, event: Event, rng: KeyedRng) {
        // No node rotates so often that it reaches the limit of its published keys.
        let node = match event {
            Event::Leave => LEAVER,
            Event::Expel => EXPELLED,
            Event::Join | Event::Restore => PERMANENT[0],
            Event::LoseDatabase | Event::AcceptDatabase => PERMANENT[1],
        };
        let backup = format!("b{}", event as u64);

        self.issue(node);
        let mut preparations = PREPARATIONS;
        preparations.sort_by_key(|(preparation, _)| rng.at(0).at(*preparation as u64).to_u64());
        for (preparation, permille) in preparations {
            if rng.at(1).at(preparation as u64).permille(permille) {
                self.prepare(preparation, node, &backup, rng.at(2).at(preparation as u64));
            }
        }

        self.begin_rotations(node, rng.at(3));
        self.add_event(event, node, backup, rng.at(4));
        self.verify();

        // A member must reach the same verdicts from its disk, or from its peers alone.
        let member = pick(rng.at(5), &self.members);
        match rng.at(6).below(3) {
            0 => self.script.run(member, Kill { yes: TrueFlag, lasts: brief_outage() }),
            1 => self.script.run(member, LoseDisk { yes: TrueFlag, lasts: brief_outage() }),
            _ => {}
        }
        self.settle(ROTATION_MS);
        self.issue(member);
        self.verify();
    }

    fn prepare(&mut self, preparation: Preparation, node: u64, backup: &str, rng: KeyedRng) {
        match preparation {
            Preparation::RetireSigningKey => self.script.run(node, RotateKey { yes: TrueFlag }),
            Preparation::WithdrawSigningKey => {
                // After a rotation, the key signs exactly one token.
                self.script.run(node, RotateKey { yes: TrueFlag });
                self.settle(ROTATION_MS);
                self.issue(node).token = TokenActivity::Inactive;
                self.script.run(pick(rng, &self.members), WithdrawKey { of: default_node_name(node) });
            }
            Preparation::RetireWrappingKey => self.set_wrapping_key(node),
            Preparation::WithdrawWrappingKeys => {
                self.script.run(pick(rng, &self.members), EndEverything { yes: TrueFlag });
                self.revoke_all();
            }
            Preparation::Backup => {
                self.members.iter().for_each(|member| self.script.run(*member, Backup { backup: backup.into() }));
                return;
            }
        }
        self.settle(ROTATION_MS);
        self.issue(node);
    }

    /// Begins rotations, which the event strikes before their keys are in use, or just afterwards.
    fn begin_rotations(&mut self, node: u64, rng: KeyedRng) {
        if rng.at(0).permille(600) {
            self.script.run(node, RotateKey { yes: TrueFlag });
        }
        if rng.at(1).permille(500) {
            self.set_wrapping_key(node);
        }
        self.script.wait(one_of(rng.at(2), &[1, 10, 100, JWKS_MAX_AGE_MS, JWKS_MAX_AGE_MS + 100, 1_200]));
        self.issue(node);
    }

    fn add_event(&mut self, event: Event, node: u64, backup: String, rng: KeyedRng) {
        match event {
            Event::Leave => {
                self.miss_event(rng.at(0));
                // The first request may only hand over the audit log.
                for _ in 0..2 {
                    self.script.start(node, Leave { yes: TrueFlag });
                    self.script.wait(REQUEST_MS);
                }
                self.members.retain(|member| *member != node);
            }
            Event::Expel => self.expel(node, rng),
            Event::Join => {
                self.miss_event(rng.at(0));
                self.script.run(node, InviteNode { invitation: "only".into() });
                self.script.run(node, Join { node: default_node_name(NEWCOMER), invitation: "only".into() });
                self.members.push(NEWCOMER);
            }
            Event::Restore => {
                let lasts = brief_outage();
                match rng.at(0).below(3) {
                    0 => self.script.run(node, Restore { backup, new_machine: rng.at(1).permille(300), lasts }),
                    kind => self.script.run(node, RestoreBackup { backup, database_only: kind == 1, lasts }),
                }
            }
            Event::LoseDatabase => self.script.run(node, LoseDisk { yes: TrueFlag, lasts: brief_outage() }),
            Event::AcceptDatabase => {
                for member in &self.members {
                    let restore = Restore { backup: backup.clone(), new_machine: false, lasts: brief_outage() };
                    self.script.run(*member, restore);
                }
                self.script.wait(1_000);
                self.script.run(pick(rng.at(0), &PERMANENT), AcceptDatabase { yes: TrueFlag });
                self.revoke_all();
            }
        }
    }

    /// Manual: "its tokens and all earlier node invitations become invalid". Sessions do not depend on their node.
    fn expel(&mut self, node: u64, rng: KeyedRng) {
        self.miss_event(rng.at(0));
        self.script.run(PERMANENT[0], Expel { node: default_node_name(node) });
        self.members.retain(|member| *member != node);

        for credentials in self.issued.iter_mut().filter(|credentials| credentials.issuer == node) {
            credentials.token = TokenActivity::Inactive;
        }
    }

    /// Sometimes stops a member, which then learns of the event and the latest keys together.
    fn miss_event(&mut self, rng: KeyedRng) {
        if rng.permille(400) {
            self.script.run(PERMANENT[1], Kill { yes: TrueFlag, lasts: Some(Span::from_ms(3 * REQUEST_MS)) });
        }
    }

    fn set_wrapping_key(&mut self, node: u64) {
        self.script.run(node, SetClusterKey { key: format!("k{}", self.issued.len()) });
    }

    fn issue(&mut self, issuer: u64) -> &mut Credentials {
        let name = format!("c{}", self.issued.len());
        self.script.run(issuer, Token { token: name.clone(), client: INTROSPECTING_CLIENT.into(), scope: None });
        self.script.run(issuer, Login { user: USER.into(), password: PASSWORD.into(), name: Some(name.clone()) });

        self.issued.push_mut(Credentials {
            name,
            issuer,
            token: TokenActivity::Active,
            session: SessionLiveness::Alive,
        })
    }

    fn revoke_all(&mut self) {
        for credentials in &mut self.issued {
            credentials.token = TokenActivity::Inactive;
            credentials.session = SessionLiveness::Dead;
        }
    }

    fn settle(&mut self, span_ms: u64) {
        self.script.wait(span_ms);
        self.script.converge(&self.members);
    }

    /// Presents all credentials to all members, once they agree.
    fn verify(&mut self) {
        self.settle(REQUEST_MS);
        for Credentials { name, token, session, .. } in &self.issued {
            let by = IntrospectingClient::default();
            let token = TokenExpectation { id: name.clone(), is: *token, by, claims: [].into() };
            let session = SessionExpectation { id: name.clone(), is: *session };
            self.script
                .expect(&self.members, Expect { token: Some(token), session: Some(session), ..Expect::default() });
        }
    }
}

fn brief_outage() -> Option<Span> {
    Some(Span::from_ms(50))
}

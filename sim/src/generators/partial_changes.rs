//! Generates plans in which a node has the notice of a revocation, but not yet the change that caused it.
//!
//! Manual: such a node "returns 503 for the affected credentials", and "what it issues meanwhile is revoked when the
//! change arrives". Each revocation is the end of a delta of several parts, whose transfer a partition interrupts. All
//! episodes revoke the same few subjects, so most writes of marks have predecessors.

use std::num::NonZeroU64;

use super::generate::{INTROSPECTING_CLIENT, one_of, step};
use super::script::Script;
use super::sign_ins::{
    add_user, authorize, create_app_with_consent, create_device_app, create_service, login, rely_on_consent,
    request_token,
};
use crate::plan::action::*;
use crate::plan::expect::{SessionExpectation, SessionLiveness, TokenActivity, TokenExpectation};
use crate::plan::names::default_node_name;
use crate::plan::{Anchor, AnchorEvent, Expect, InitialMembership, KeyedRng, Plan, Span, Step, StepAction};

const RNG_KEY: u64 = 1_153;
const MEMBERS: [u64; 2] = [0, 1];

const USER: &str = "eva";
/// An administrator whom only cluster events affect.
const BYSTANDER: &str = "ivo";
const APP: &str = "shop";
const DEVICE_APP: &str = "tv";
const SERVICE: &str = "orders";
const FIRST_PASSWORD: &str = "the first of many secrets";

const ROUND_TIMEOUT_MS: u64 = 300;
const HEARTBEAT_MS: u64 = 2_000;
/// The cells that are written before a revocation, which fill more parts than the node receives.
const FILLER_CELLS: u64 = 6;
/// An upper bound for the cells that the requests of an episode create.
const MAX_CELLS: usize = 100;
/// The number of events that a plan selects. Each occurs twice.
const EVENTS_PER_PLAN: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    SetPassword,
    UseResetLink,
    EndSessions,
    DisableUser,
    DeleteUser,
    DenyApp,
    RevokeConsent,
    DeleteApp,
    DeleteService,
    EndEverything,
}

const EVENTS: [Event; 10] = [
    Event::SetPassword,
    Event::UseResetLink,
    Event::EndSessions,
    Event::DisableUser,
    Event::DeleteUser,
    Event::DenyApp,
    Event::RevokeConsent,
    Event::DeleteApp,
    Event::DeleteService,
    Event::EndEverything,
];

/// The manual's table "What each event revokes".
impl Event {
    fn revokes_sessions(self) -> bool {
        !matches!(self, Event::DenyApp | Event::RevokeConsent | Event::DeleteApp | Event::DeleteService)
    }

    fn revokes_grants(self) -> bool {
        self != Event::DeleteService
    }

    fn revokes_service_tokens(self) -> bool {
        matches!(self, Event::DeleteService | Event::EndEverything)
    }
}

struct Schedule {
    script: Script,
    /// The user's password, as of the last convergence.
    password: String,
}

pub(crate) fn generate_partial_changes(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let mut schedule = Schedule::new(base_plan(seed, rng.at(0)));

    // Seeds that are 20 apart continue each other's selection, so any three of them cover all events.
    let first = (seed / 20 % EVENTS.len() as u64) as usize * EVENTS_PER_PLAN;
    let selected = EVENTS.into_iter().cycle().skip(first).take(EVENTS_PER_PLAN);
    let mut episodes: Vec<(Event, u64)> = selected.flat_map(|event| [(event, 0), (event, 1)]).collect();
    episodes.sort_by_key(|(event, repetition)| rng.at(1).at(*event as u64).at(*repetition).to_u64());

    for (number, (event, _)) in (0..).zip(episodes) {
        // An event usually has the same author both times, because stamps track writes by author.
        let is_other_author = rng.at(2).at(number).permille(150);
        let author = (rng.at(3).at(event as u64).below(2) + u64::from(is_other_author)) % 2;
        schedule.add_episode(event, author, &format!("part{number}"), rng.at(4).at(number));
    }
    schedule.script.plan
}

fn base_plan(seed: u64, rng: KeyedRng) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        start: InitialMembership::Acquainted,
        ..Plan::with_nodes(MEMBERS.len())
    };

    plan.gossip.interval = Some(Span::from_ms(500));
    plan.gossip.heartbeat = Some(Span::from_ms(HEARTBEAT_MS));
    plan.gossip.round_timeout = Some(Span::from_ms(ROUND_TIMEOUT_MS));
    plan.gossip.part_cells = Some(1);
    plan.faults.commit.max = Span::from_ms(one_of(rng.at(0), &[2, 5, 20]));
    plan.faults.silent = one_of(rng.at(1), &[0, 1_000]);
    plan
}

impl Schedule {
    fn new(plan: Plan) -> Schedule {
        let recovery_ms = plan.settle_ms() + plan.transfer_ms(MAX_CELLS);
        let mut script = Script::new(plan, recovery_ms);

        let introspector = CreateClient {
            client: INTROSPECTING_CLIENT.into(),
            auth: Auth::ClientSecretPost,
            audits: true,
            ..CreateClient::default()
        };
        script.converge(&MEMBERS);
        script.run(0, introspector);
        script.run(0, add_user(USER, FIRST_PASSWORD));
        script.run(0, add_user(BYSTANDER, FIRST_PASSWORD));
        script.run(0, create_app_with_consent(APP));
        script.run(0, create_device_app(DEVICE_APP));
        script.run(0, create_service(SERVICE));
        Schedule { script, password: FIRST_PASSWORD.into() }
    }

    fn add_episode(&mut self, event: Event, author: u64, name: &str, rng: KeyedRng) {
        let node = 1 - author;
        let earlier = format!("{name}-earlier");
        self.settle();

        // The earlier events must not affect what a node issues once it has all of them.
        self.issue_grant(node, &earlier);
        self.script.converge(&MEMBERS);
        self.expect(&earlier, SessionLiveness::Alive, TokenActivity::Active);

        let new_password = format!("the secret that follows {name}");
        self.script.run(author, partition());
        for cell in 0..FILLER_CELLS {
            let scope = format!("filler{cell}");
            self.script.run(author, DefineScope { scope, description: name.into(), claims: [].into() });
        }
        for request in revocation(event, &earlier, &new_password) {
            self.script.run(author, request);
        }

        self.issue_all(node, name);
        self.interrupt_transfer(node, rng.at(0));
        self.use_during_transfer(event, node, name);
        self.script.run(node, Heal { yes: TrueFlag });
        self.script.converge(&MEMBERS);
        if matches!(event, Event::SetPassword | Event::UseResetLink) {
            self.password = new_password;
        }

        // Manual: "Revocation is permanent", so the credentials are presented when nothing else rejects them.
        self.undo(event, rng.at(1).below(2));
        if rng.at(2).permille(200) {
            self.script.run(rng.at(3).below(2), Kill { yes: TrueFlag, lasts: Some(Span::from_ms(50)) });
        }
        self.script.wait(100);
        self.script.converge(&MEMBERS);
        self.verify(event, name, rng.at(4).below(2));
    }

    /// Waits until a new wrapping key is in use, and no change is in flight.
    fn settle(&mut self) {
        self.script.wait(HEARTBEAT_MS);
        self.script.converge(&MEMBERS);
    }

    /// Heals the partition until the node has received the first parts.
    fn interrupt_transfer(&mut self, node: u64, rng: KeyedRng) {
        let limit_ms = HEARTBEAT_MS + 2 * ROUND_TIMEOUT_MS;
        let when = Anchor {
            nth: NonZeroU64::new(rng.between(1, 2)),
            timeout: Some(Span::from_ms(limit_ms)),
            ..Anchor::new(AnchorEvent::Part)
        };
        self.script.start_timed(vec![Step { when: Some(when), ..step(0, node, partition().into()) }]);
        self.script.run(node, Heal { yes: TrueFlag });
        self.script.wait(limit_ms + 1);
    }

    /// Issues a session, an access token and a refresh token, all with this name.
    fn issue_grant(&mut self, node: u64, name: &str) {
        self.script.run(node, login(USER, &self.password, name));
        self.script.run(node, authorize(name, APP, name));
        self.script.run(node, Redeem { code: name.into(), token: Some(name.into()) });
    }

    fn issue_all(&mut self, node: u64, name: &str) {
        self.issue_grant(node, name);
        self.script.run(node, authorize(&format!("{name}-unused"), APP, name));
        self.script.run(node, request_token(&format!("{name}-service"), SERVICE));
        self.script.run(node, Device { device: name.into(), client: DEVICE_APP.into() });
        self.script.run(node, AnswerDevice { device: name.into(), session: name.into(), refuses: false });

        // A link depends on both its user and its creator.
        let bystander = format!("{name}-bystander");
        self.script.run(node, login(BYSTANDER, FIRST_PASSWORD, &bystander));
        self.script.run(node, Reset { link: format!("{name}-for"), user: USER.into(), session: bystander });
        self.script.run(node, Reset { link: format!("{name}-by"), user: BYSTANDER.into(), session: name.into() });
    }

    /// Signs in with the former password, and presents what the notice announces as revoked.
    fn use_during_transfer(&mut self, event: Event, node: u64, name: &str) {
        self.script.run(node, login(USER, &self.password, &format!("{name}-meanwhile")));
        self.script.run(node, request_token(&format!("{name}-meanwhile"), SERVICE));

        if event.revokes_grants() {
            self.script.refuse(node, Refresh { code: name.into(), stolen: false, lost: false, token: None });
        }
        if event.revokes_sessions() {
            self.script.refuse(node, OpenLink { link: format!("{name}-by") });
        }
    }

    fn undo(&mut self, event: Event, node: u64) {
        match event {
            Event::DisableUser => self.script.run(node, EnableUser { user: USER.into() }),
            Event::DeleteUser => self.script.run(node, add_user(USER, &self.password)),
            Event::DenyApp => {
                for app in [APP, DEVICE_APP] {
                    self.script.run(node, AllowApp { client: app.into(), user: USER.into() });
                }
            }
            Event::DeleteApp => {
                self.script.run(node, create_app_with_consent(APP));
                self.script.run(node, create_device_app(DEVICE_APP));
            }
            Event::DeleteService => self.script.run(node, create_service(SERVICE)),
            Event::SetPassword
            | Event::UseResetLink
            | Event::EndSessions
            | Event::RevokeConsent
            | Event::EndEverything => {}
        }
    }

    /// Requires that the event has revoked exactly the credentials that the manual lists.
    fn verify(&mut self, event: Event, name: &str, node: u64) {
        let activity = |is_revoked| if is_revoked { TokenActivity::Inactive } else { TokenActivity::Active };
        let session = if event.revokes_sessions() { SessionLiveness::Dead } else { SessionLiveness::Alive };
        self.expect(name, session, activity(event.revokes_grants()));

        let token = token_expectation(&format!("{name}-service"), activity(event.revokes_service_tokens()));
        self.script.expect(&MEMBERS, Expect { token: Some(token), ..Expect::default() });
        self.expect(&format!("{name}-meanwhile"), session, activity(event.revokes_service_tokens()));

        let later = format!("{name}-later");
        self.script.run(node, login(USER, &self.password, &later));

        let requests: [(StepAction, bool); 6] = [
            (rely_on_consent(&later, APP, &later), event.revokes_grants()),
            (Redeem::new(format!("{name}-unused")).into(), event.revokes_grants()),
            (Refresh { code: name.into(), stolen: false, lost: false, token: None }.into(), event.revokes_grants()),
            (PollDevice { device: name.into() }.into(), event.revokes_grants()),
            (OpenLink { link: format!("{name}-for") }.into(), event.revokes_sessions()),
            (OpenLink { link: format!("{name}-by") }.into(), event.revokes_sessions()),
        ];
        for (request, is_revoked) in requests {
            if is_revoked { self.script.refuse(node, request) } else { self.script.run(node, request) }
        }
    }

    fn expect(&mut self, name: &str, session: SessionLiveness, token: TokenActivity) {
        let session = Some(SessionExpectation { id: name.into(), is: session });
        let token = Some(token_expectation(name, token));
        self.script.expect(&MEMBERS, Expect { session, token, ..Expect::default() });
    }
}

/// The requests that cause an event. `session` names a session of the user.
fn revocation(event: Event, session: &str, new_password: &str) -> Vec<StepAction> {
    let apps = [APP, DEVICE_APP].map(String::from);
    match event {
        Event::SetPassword => vec![SetPassword { user: USER.into(), password: new_password.into() }.into()],
        Event::UseResetLink => {
            let name = format!("{session}-reset");
            vec![
                login(BYSTANDER, FIRST_PASSWORD, &name),
                Reset { link: name.clone(), user: USER.into(), session: name.clone() }.into(),
                UseLink { link: name, password: new_password.into(), name: None, factor: false }.into(),
            ]
        }
        Event::EndSessions => vec![EndSessions { user: USER.into() }.into()],
        Event::DisableUser => vec![DisableUser { user: USER.into() }.into()],
        Event::DeleteUser => vec![DeleteUser { user: USER.into() }.into()],
        Event::DenyApp => apps.map(|client| DenyApp { client, user: USER.into() }.into()).into(),
        Event::RevokeConsent => apps.map(|client| TakeBack { client, session: session.into() }.into()).into(),
        Event::DeleteApp => apps.map(|client| DeleteClient { client }.into()).into(),
        Event::DeleteService => vec![DeleteClient { client: SERVICE.into() }.into()],
        Event::EndEverything => vec![EndEverything { yes: TrueFlag }.into()],
    }
}

fn token_expectation(name: &str, is: TokenActivity) -> TokenExpectation {
    let by = Some(INTROSPECTING_CLIENT.into());
    TokenExpectation { id: name.into(), is, by, claims: [].into() }
}

fn partition() -> Partition {
    Partition { groups: MEMBERS.map(|node| vec![default_node_name(node)]).into(), lasts: None }
}

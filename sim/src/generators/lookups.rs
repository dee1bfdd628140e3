//! Generates plans in which a client uses an object on one node as soon as another node has acknowledged it.
//!
//! The push is lost or late, so the node finds the object only by asking its peers. Meanwhile, something that is older
//! than the object is in flight or cached. The node's own rounds all succeed within the 400 ms of a lookup, so no event
//! excuses a refusal.

use std::num::NonZeroU64;

use super::generate::one_of;
use super::script::Script;
use super::sequences::pick;
use super::sign_ins::{
    add_user, authorize, create_app, create_app_with_consent, create_device_app, create_service, login,
    rely_on_consent, request_token,
};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{DurationRange, InitialMembership, KeyedRng, Plan, Span, StepAction};

const RNG_KEY: u64 = 1_151;

/// The name of an administrator, of their session, and of an app. All nodes have them from the start.
const KNOWN: &str = "known";
const DEVICE_APP: &str = "tv";
const PASSWORD: &str = "a password to look up";
const NEW_PASSWORD: &str = "a newer secret to look up";

/// By this time, the older round's request has been sent and answered.
const SENT_MS: u64 = 60;
/// How long the older message or commit takes. This leaves a lookup enough time for further rounds.
const HELD_MS: u64 = 240;
/// Manual: "a negative result is cached for 2 s".
const CACHED_MS: u64 = 2_000;
/// The pushes are lost for this long, which covers an episode's requests.
const BLOCKED_MS: u64 = CACHED_MS + 500;
/// An upper bound for the cells that the requests of an episode create.
const MAX_CELLS: usize = 100;

/// What the node lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Object {
    Service,
    ClientSecret,
    App,
    AppOfCode,
    AppOfRefreshToken,
    User,
    Password,
    EnabledUser,
    UserOfSession,
    UserOfLink,
    Access,
    Consent,
    UserCode,
}

const OBJECTS: [Object; 13] = [
    Object::Service,
    Object::ClientSecret,
    Object::App,
    Object::AppOfCode,
    Object::AppOfRefreshToken,
    Object::User,
    Object::Password,
    Object::EnabledUser,
    Object::UserOfSession,
    Object::UserOfLink,
    Object::Access,
    Object::Consent,
    Object::UserCode,
];

/// What predates the object, and must not count as the response to its lookup.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Older {
    /// The reply to a push is in transit.
    Reply,
    /// The reply to a lookup of another name is in transit.
    OtherLookup,
    /// A reply waits for the node's disk.
    UncommittedReply,
    /// A request of the peer is in transit, and delays the push.
    PeerRequest,
    /// The same request was sent too early, and the reply to its lookup is in transit.
    SameLookup,
    /// The same request was refused, and that result has just expired.
    ExpiredMiss,
}

const OLDER_ROUNDS: [Older; 4] = [Older::Reply, Older::OtherLookup, Older::UncommittedReply, Older::PeerRequest];

/// The requests of one episode.
struct Requests {
    /// These reach all nodes beforehand.
    preparation: Vec<StepAction>,
    creation: Vec<StepAction>,
    usage: StepAction,
}

impl Object {
    /// Whether a client can send the request before the object exists.
    fn is_predictable(self) -> bool {
        matches!(self, Object::User | Object::Password | Object::EnabledUser | Object::Access)
    }

    fn requests(self, name: &str) -> Requests {
        let own = || name.to_owned();
        let user = || add_user(name, PASSWORD);
        let code = || authorize(name, name, KNOWN);
        let redeem = || Redeem::new(own()).into();

        let (preparation, creation, usage) = match self {
            Object::Service => (vec![], vec![create_service(name)], request_token(name, name)),
            Object::ClientSecret => {
                (vec![create_service(name)], vec![RotateSecret { client: own() }.into()], request_token(name, name))
            }
            Object::App => (vec![], vec![create_app(name)], code()),
            Object::AppOfCode => (vec![], vec![create_app(name), code()], redeem()),
            Object::AppOfRefreshToken => {
                let refresh = Refresh { code: own(), stolen: false, lost: false, token: None };
                (vec![], vec![create_app(name), code(), redeem()], refresh.into())
            }
            Object::User => (vec![], vec![user()], login(name, PASSWORD, name)),
            Object::Password => {
                let change = SetPassword { user: own(), password: NEW_PASSWORD.into() };
                (vec![user()], vec![change.into()], login(name, NEW_PASSWORD, name))
            }
            Object::EnabledUser => (
                vec![user(), DisableUser { user: own() }.into()],
                vec![EnableUser { user: own() }.into()],
                login(name, PASSWORD, name),
            ),
            Object::UserOfSession => {
                (vec![], vec![user(), login(name, PASSWORD, name)], authorize(name, KNOWN, name))
            }
            Object::UserOfLink => {
                let add = AddUser { user: own(), password: None, admin: false };
                let invite = Invite { link: own(), user: own(), session: KNOWN.into() };
                (vec![], vec![add.into(), invite.into()], OpenLink { link: own() }.into())
            }
            Object::Access => {
                let restrict = |groups| RestrictApp { client: own(), groups }.into();
                (vec![create_app(name), restrict(Some(Vec::new()))], vec![restrict(None)], code())
            }
            Object::Consent => {
                (vec![create_app_with_consent(name)], vec![code()], rely_on_consent(name, name, KNOWN))
            }
            Object::UserCode => {
                let answer = AnswerDevice { device: own(), session: KNOWN.into(), refuses: false };
                (vec![], vec![Device { device: own(), client: DEVICE_APP.into() }.into()], answer.into())
            }
        };
        Requests { preparation, creation, usage }
    }
}

pub(crate) fn generate_lookups(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let members = Vec::from_iter(0..one_of(rng.at(0), &[2, 3]));
    let plan = base_plan(seed, members.len(), rng.at(1));
    let recovery_ms = plan.settle_ms() + plan.transfer_ms(MAX_CELLS);
    let mut script = Script::new(plan, recovery_ms);

    script.converge(&members);
    script.run(0, add_user(KNOWN, PASSWORD));
    script.run(0, create_app(KNOWN));
    script.run(0, create_device_app(DEVICE_APP));
    script.run(0, login(KNOWN, PASSWORD, KNOWN));

    let mut cases = Vec::new();
    for object in OBJECTS {
        let rng = rng.at(2).at(object as u64);
        cases.push((object, pick(rng.at(0), &OLDER_ROUNDS)));
        if object.is_predictable() {
            cases.push((object, pick(rng.at(1), &[Older::SameLookup, Older::SameLookup, Older::ExpiredMiss])));
        }
    }
    cases.sort_by_key(|(object, older)| rng.at(3).at(*object as u64).at(*older as u64).to_u64());

    let count = members.len() as u64;
    for (number, (object, older)) in (0..).zip(cases) {
        let rng = rng.at(4).at(number);
        let creator = rng.at(0).below(count);
        let node = (creator + 1 + rng.at(1).below(count - 1)) % count;
        Episode { members: &members, creator, node, name: format!("new{number}") }.add_to(&mut script, object, older);
    }
    script.plan
}

fn base_plan(seed: u64, members: usize, rng: KeyedRng) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        start: InitialMembership::Acquainted,
        ..Plan::with_nodes(members)
    };

    plan.faults.latency = DurationRange { min: Span::from_ms(1), max: Span::from_ms(one_of(rng.at(0), &[2, 8])) };
    plan.faults.commit.max = Span::from_ms(one_of(rng.at(1), &[2, 6]));
    plan.faults.silent = one_of(rng.at(2), &[0, 1_000]);
    plan.gossip.round_timeout = Some(Span::from_ms(1_000));
    plan
}

struct Episode<'a> {
    members: &'a [u64],
    creator: u64,
    /// The node that must look the object up.
    node: u64,
    name: String,
}

impl Episode<'_> {
    fn add_to(&self, script: &mut Script, object: Object, older: Older) {
        let Requests { preparation, creation, usage } = object.requests(&self.name);
        for action in preparation {
            script.run(self.creator, action);
        }
        script.converge(self.members);
        self.refresh_contacts(script);

        // A third node responds to the lookup, but cannot relay the object.
        let lasts = Some(Span::from_ms(BLOCKED_MS));
        for third in self.members.iter().filter(|node| ![self.creator, self.node].contains(node)) {
            script.run(self.creator, Cut { to: default_node_name(*third), lasts });
        }
        if older != Older::PeerRequest {
            script.run(self.node, BlockInbound { yes: TrueFlag, lasts });
        }
        self.add_older(script, older, &usage);

        for action in creation {
            script.run(self.creator, action);
        }
        script.run(self.node, usage);
        script.wait(BLOCKED_MS);
    }

    /// Makes each node open rounds, so that none still has a round or a backoff from the previous episode.
    fn refresh_contacts(&self, script: &mut Script) {
        for node in self.members {
            script.run(*node, self.write(&format!("contact{node}")));
        }
        script.wait(CACHED_MS);
        script.converge(self.members);
    }

    fn add_older(&self, script: &mut Script, older: Older, usage: &StepAction) {
        let held = Span::from_ms(HELD_MS);
        let delay = DelayMessage { number: NonZeroU64::MIN, to: default_node_name(self.node), by: held };
        let other_lookup = login(&format!("{}-unknown", self.name), PASSWORD, "unknown");

        match older {
            Older::Reply | Older::PeerRequest => {
                script.run(self.creator, delay);
                script.start(if older == Older::Reply { self.node } else { self.creator }, self.write("older"));
            }
            Older::OtherLookup | Older::SameLookup => {
                // Another message could take a single delay. The early lookup would then end, and be cached.
                script.run(self.creator, Clog { to: default_node_name(self.node), lasts: Some(held) });
                script.start(self.node, if older == Older::SameLookup { usage.clone() } else { other_lookup });
            }
            Older::UncommittedReply => {
                script.run(self.creator, self.write("older"));
                script.run(self.node, StallDisk { yes: TrueFlag, lasts: Some(held) });
                script.start(self.node, other_lookup);
            }
            Older::ExpiredMiss => {
                script.refuse(self.node, usage.clone());
                script.wait(CACHED_MS);
            }
        }
        script.wait(SENT_MS);
    }

    fn write(&self, scope: &str) -> DefineScope {
        DefineScope { scope: scope.into(), description: self.name.clone(), claims: [].into() }
    }
}

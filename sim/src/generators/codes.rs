//! Generates sign-ins at a confidential client without PKCE. Each code is presented up to three times, with a fault
//! timed around its redemption: a partition, a stalled link, a crash, a lost disk or a change of members.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, one_of, partition_groups, random_rate, step};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{CodePolicy, DurationRange, InitialMembership, KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};

const RNG_KEY: u64 = 71;
const CLIENT: &str = "forge";
/// The cluster has this long to form before the first sign-in of a dedicated plan.
const CLUSTER_FORMATION_MS: u64 = 3_000;
/// The time between two sign-ins of a dedicated plan. Most faults end within it.
const SIGN_IN_MS: u64 = 4_000;
const SIGN_INS: u64 = 6;

/// A plan that consists only of such sign-ins. Nothing in it signs a user out, so availability can be checked too.
pub fn generate_code_redemptions(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let nodes = one_of(rng.at(0), &[2, 2, 2, 3, 3, 3, 4, 5]);
    let until_ms = CLUSTER_FORMATION_MS + SIGN_INS * SIGN_IN_MS;
    let mut plan = Plan {
        story: format!("Codes without PKCE, generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        until: Span::from_ms(until_ms),
        ..Plan::with_nodes(nodes as usize)
    };
    configure(&mut plan, rng.at(1));
    let mut steps = vec![registration_step(CLUSTER_FORMATION_MS / 2, 0)];
    for number in 0..SIGN_INS {
        let (draw, at_ms) = (rng.at(100 + number), CLUSTER_FORMATION_MS + number * SIGN_IN_MS);
        // Lost disks come last, since they exempt the rest of the run from the availability checks.
        let faults =
            if number + 2 < SIGN_INS { &SignInFault::ALL[..SignInFault::ALL.len() - 1] } else { SignInFault::ALL };
        let fault = faults[draw.at(0).below(faults.len() as u64) as usize];
        steps.extend(SignIn::new(draw.at(1), number, nodes, at_ms).steps_with_fault(fault));
    }
    steps.extend(change_members(&mut plan, rng.at(2)));
    steps.sort_by_key(|step| step.at);
    plan.acts =
        steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect();
    plan
}

/// The sign-ins that a quarter of the ordinary plans contain, among their own faults.
pub(super) fn fault_phase_steps(seed: u64, nodes: u64) -> Vec<Step> {
    let rng = KeyedRng::new(seed, RNG_KEY).at(3);
    if !rng.permille(250) {
        return Vec::new();
    }
    let sign_in = |number: u64| {
        let at_ms = rng.at(10 + number).between(FIRST_STEP_MS + 500, FAULT_PHASE_MS - 3_500);
        SignIn::new(rng.at(20 + number), number, nodes, at_ms).steps_with_fault(SignInFault::None)
    };
    std::iter::once(registration_step(FIRST_STEP_MS, rng.at(0).below(nodes)))
        .chain((0..2).flat_map(sign_in))
        .collect()
}

fn registration_step(at_ms: u64, on: u64) -> Step {
    let auth = Auth::ClientSecretBasic;
    let create = CreateClient { client: CLIENT.into(), auth, app: true, without_pkce: true, ..Default::default() };
    step(at_ms, on, create.into())
}

/// Chooses the timing, the message faults, the mode of codes and the versions of the nodes.
fn configure(plan: &mut Plan, rng: KeyedRng) {
    let range = |min, max| DurationRange { min: Span::from_ms(min), max: Span::from_ms(max) };
    plan.gossip.interval = Some(Span::from_ms(250));
    plan.gossip.heartbeat = Some(Span::from_ms(1_000));
    plan.gossip.round_timeout = Some(Span::from_ms(one_of(rng.at(0), &[500, 2_000])));
    plan.faults.latency = range(1, one_of(rng.at(1), &[5, 30]));
    plan.faults.commit = range(1, one_of(rng.at(2), &[5, 40]));
    plan.faults.lost_requests = random_rate(rng.at(3), 100);
    plan.faults.lost_replies = random_rate(rng.at(4), 200);
    plan.faults.twice = random_rate(rng.at(5), 200);
    plan.faults.silent = one_of(rng.at(6), &[0, 500, 1000]);
    plan.faults.corrupt = random_rate(rng.at(8), 200);
    if rng.at(7).below(10) == 0 {
        plan.tokens.codes = CodePolicy::Strict;
    }
}

/// In some plans the last node starts late, or is expelled while codes are open.
fn change_members(plan: &mut Plan, rng: KeyedRng) -> Option<Step> {
    let last = plan.nodes.len() as u64 - 1;
    let at_ms = CLUSTER_FORMATION_MS + rng.at(0).below(SIGN_INS) * SIGN_IN_MS + rng.at(1).between(2_000, 3_000);
    match rng.at(2).below(8) {
        0 if last >= 2 => {
            plan.absent = vec![default_node_name(last)];
            Some(step(at_ms, last, Restart { yes: TrueFlag }.into()))
        }
        1 if last >= 2 => {
            plan.heals = (0..last).map(default_node_name).collect();
            Some(step(at_ms, rng.at(3).below(last), Expel { node: default_node_name(last) }.into()))
        }
        _ => None,
    }
}

/// What goes wrong during one sign-in.
#[derive(Clone, Copy)]
enum SignInFault {
    None,
    /// The issuing node is isolated long enough to notice it, before it issues the code.
    IsolatedIssuer,
    /// Another node crashes just before the code is issued.
    PeerCrash,
    /// The cluster splits around the time of the first redemption.
    Partition,
    /// Messages from the first redeeming node stall, while messages to it arrive.
    StalledRedeemer,
    /// The issuing node restarts around the time of the first redemption, and is then cut off from the redeeming node.
    IssuerRestart,
    /// The first redeeming node loses its disk before it could replicate the redemption.
    DiskLoss,
}

impl SignInFault {
    const ALL: &[SignInFault] = &[
        SignInFault::None,
        SignInFault::IsolatedIssuer,
        SignInFault::PeerCrash,
        SignInFault::Partition,
        SignInFault::StalledRedeemer,
        SignInFault::IssuerRestart,
        SignInFault::DiskLoss,
    ];
}

/// One sign-in: where and when its code is issued and first presented.
struct SignIn {
    rng: KeyedRng,
    number: u64,
    nodes: u64,
    start_ms: u64,
    redeem_ms: u64,
    issuer: u64,
    /// A node other than the issuing one.
    peer: u64,
}

impl SignIn {
    fn new(rng: KeyedRng, number: u64, nodes: u64, start_ms: u64) -> SignIn {
        let issuer = rng.at(0).below(nodes);
        let peer = (issuer + 1 + rng.at(1).below(nodes - 1)) % nodes;
        SignIn { rng, number, nodes, start_ms, redeem_ms: start_ms + 2_500, issuer, peer }
    }

    fn steps_with_fault(&self, fault: SignInFault) -> Vec<Step> {
        let (session, code) = (format!("f{}", self.number), format!("g{}", self.number));
        let client = CLIENT.to_owned();
        let authorize = Authorize { code, client, session: session.clone(), allows: false, offline: false };
        let mut steps = vec![
            step(self.start_ms, self.issuer, login(Some(session))),
            step(self.redeem_ms - 300, self.issuer, authorize.into()),
        ];
        steps.extend(self.redemption_steps(fault));
        steps
    }

    fn redemption_steps(&self, fault: SignInFault) -> Vec<Step> {
        let SignIn { rng, nodes, start_ms, redeem_ms, issuer, peer, .. } = *self;
        let redeem = |after_ms, on| step(redeem_ms + after_ms, on, Redeem::new(format!("g{}", self.number)).into());
        let any = |purpose: u64| rng.at(purpose).below(nodes);
        let lasts = |ms| Some(Span::from_ms(ms));
        let isolate = |at_ms, node: u64, ms| {
            let groups = vec![
                vec![default_node_name(node)],
                (0..nodes).filter(|other| *other != node).map(default_node_name).collect(),
            ];
            step(at_ms, node, Partition { groups, lasts: lasts(ms) }.into())
        };
        let (soon_ms, jitter_ms) = (one_of(rng.at(2), &[0, 0, 10, 50, 400]), rng.at(3).below(80));
        match fault {
            SignInFault::None => vec![redeem(0, any(4)), redeem(soon_ms, any(5)), redeem(900, any(6))],
            SignInFault::IsolatedIssuer => {
                vec![isolate(start_ms, issuer, 5_000), redeem(0, issuer), redeem(2_100, peer)]
            }
            SignInFault::PeerCrash => {
                let kill =
                    step(redeem_ms - 310 - jitter_ms, peer, Kill { yes: TrueFlag, lasts: lasts(2_500) }.into());
                vec![kill, redeem(0, issuer)]
            }
            SignInFault::Partition => {
                let split = Partition { groups: partition_groups(rng.at(4), nodes), lasts: lasts(2_200) };
                let split = step(redeem_ms - 40 + jitter_ms, issuer, split.into());
                vec![split, redeem(0, peer), redeem(soon_ms, issuer), redeem(700, any(5))]
            }
            SignInFault::StalledRedeemer => {
                let others = || (0..nodes).filter(|other| *other != peer);
                let clog =
                    |to| step(redeem_ms - 1, peer, Clog { to: default_node_name(to), lasts: lasts(1_400) }.into());
                // A sign-in is a write, so each of the other nodes opens a round with the stalled one.
                let writes = others().map(|on| step(redeem_ms + 100, on, login(None)));
                others().map(clog).chain(writes).chain([redeem(0, peer), redeem(400, issuer)]).collect()
            }
            SignInFault::IssuerRestart => {
                let at_ms = redeem_ms + jitter_ms;
                let kill = step(at_ms, issuer, Kill { yes: TrueFlag, lasts: lasts(10) }.into());
                vec![redeem(0, peer), kill, isolate(at_ms, peer, 5_000), redeem(4_000, issuer)]
            }
            SignInFault::DiskLoss => {
                let lose = step(redeem_ms + 200, issuer, LoseDisk { yes: TrueFlag, lasts: lasts(100) }.into());
                let again = [redeem(3_000, issuer), redeem(3_500, peer)];
                [isolate(redeem_ms - 100, issuer, 350), redeem(0, issuer), lose].into_iter().chain(again).collect()
            }
        }
    }
}

fn login(name: Option<String>) -> StepAction {
    Login { user: "alice".into(), password: "alice123".into(), name }.into()
}

//! Generates three rounds in which users lose access, so that every delivery becomes due several times.
//!
//! The first round is delivered before the second begins. During the second, the receivers are down, and the node that
//! makes its changes then fails, usually for the rest of the run, so its peers must take over. The third round has no
//! fault that could trigger a repair. Both modes send logout tokens; turmoil mode adds SCIM and webhooks.

use super::generate::{one_of, step};
use super::mixed::with_steps;
use super::sequences::pick;
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{DurationRange, InitialMembership, KeyedRng, Plan, Span, Step};

const RNG_KEY: u64 = 1242;
const NODES: u64 = 3;
const PASSWORD: &str = "correct horse battery";
const PROVISIONED_APP: &str = "wiki";

/// The times at which users lose access. Nodes look for due logout tokens every ten seconds.
const ROUNDS_MS: [u64; 3] = [5_500, 17_000, 33_000];
/// Before each round, the users regain access and sign in for this long.
const SIGN_IN_MS: u64 = 2_000;
const PARTITION_MS: u64 = 6_000;
const FAILURE_MS: u64 = ROUNDS_MS[1] + 900;

/// A way in which a user's session in an app ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    SignOut,
    SignOutEverywhere,
    Disabled,
    Denied,
    AppDisabled,
}

const ENDINGS: [Ending; 5] =
    [Ending::SignOut, Ending::SignOutEverywhere, Ending::Disabled, Ending::Denied, Ending::AppDisabled];

/// The nodes by their role in the plan.
#[derive(Clone, Copy)]
struct Roles {
    /// Makes the changes of the second round, and then fails.
    victim: u64,
    survivors: [u64; 2],
}

pub(crate) fn generate_deliveries(seed: u64, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    // Consecutive seeds of this family fail each node in turn, so that some fail the one that sends first.
    let victim = seed % NODES;
    let roles = Roles { victim, survivors: [(victim + 1) % NODES, (victim + 2) % NODES] };

    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        cluster_key: true,
        until: Span::from_ms(ROUNDS_MS[2] + 1_500),
        ..Plan::with_nodes(NODES as usize)
    };
    plan.gossip.interval = Some(Span::from_ms(500));
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    plan.gossip.round_timeout = Some(Span::from_ms(1_000));
    plan.faults.latency = DurationRange { min: Span::from_ms(1), max: Span::from_ms(one_of(rng.at(1), &[2, 12])) };
    plan.faults.silent = one_of(rng.at(2), &[0, 1000]);

    let lasts = rng.at(3).permille(250).then(|| Span::from_ms(rng.at(4).below(5_000)));
    if lasts.is_none() {
        plan.heals = roles.survivors.map(default_node_name).into();
    }
    let mut steps = vec![step(FAILURE_MS, victim, Kill { yes: TrueFlag, lasts }.into())];
    for (number, ending) in (0..).zip(ENDINGS) {
        steps.extend(logout_steps(rng.at(5).at(number), number, ending, roles));
    }
    if is_turmoil {
        steps.extend(integration_steps(rng.at(6), roles));
    }
    with_steps(plan, steps)
}

/// The steps of one user in an app of their own. Each round usually ends in the same way.
fn logout_steps(rng: KeyedRng, number: u64, usual: Ending, roles: Roles) -> Vec<Step> {
    let user = format!("leaver{number}");
    let client = format!("site{number}");
    let auth = Auth::ClientSecretBasic;
    let create = CreateClient { client: client.clone(), auth, app: true, hears: true, ..CreateClient::default() };
    let add = AddUser { user: user.clone(), password: Some(PASSWORD.into()), admin: false };
    let mut steps = vec![step(2_000, roles.victim, create.into()), step(2_000, roles.victim, add.into())];

    let mut previous: Option<Ending> = None;
    let mut session = String::new();
    for (round, end_ms) in (0..).zip(ROUNDS_MS) {
        let rng = rng.at(round);
        let node = if round == 1 { roles.victim } else { pick(rng.at(0), &roles.survivors) };
        let start_ms = end_ms - SIGN_IN_MS + number * 50;

        steps.extend(previous.and_then(|it| it.reversal(&user, &client)).map(|it| step(start_ms, node, it)));
        // A session that has only lost its access signs in to the app again, with the same `sid`.
        if !matches!(previous, Some(Ending::Denied | Ending::AppDisabled)) {
            session = format!("browser{number}{round}");
            let login = Login { user: user.clone(), password: PASSWORD.into(), name: Some(session.clone()) };
            steps.push(step(start_ms + 400, node, login.into()));
        }
        let code = format!("visit{number}{round}");
        let authorize = Authorize {
            code: code.clone(),
            client: client.clone(),
            session: session.clone(),
            allows: false,
            offline: false,
        };
        steps.push(step(start_ms + 800, node, authorize.into()));
        steps.push(step(start_ms + 1_200, node, Redeem::new(code).into()));

        if round == 1 {
            let lasts = Span::from_ms(rng.at(1).between(1_500, 8_000));
            let down = AppDown { client: client.clone(), lasts, rejects: rng.at(2).permille(200) };
            steps.push(step(end_ms - 100, node, down.into()));
        }
        let ending = if rng.at(3).permille(200) { pick(rng.at(4), &ENDINGS) } else { usual };
        let ender = if round == 1 { node } else { pick(rng.at(5), &roles.survivors) };
        steps.push(step(end_ms + number * 50, ender, ending.action(&user, &client, &session)));
        previous = Some(ending);
    }
    steps
}

impl Ending {
    fn action(self, user: &str, client: &str, session: &str) -> StepAction {
        match self {
            Ending::SignOut => Logout { session: session.into() }.into(),
            Ending::SignOutEverywhere => EndSessions { user: user.into() }.into(),
            Ending::Disabled => DisableUser { user: user.into() }.into(),
            Ending::Denied => DenyApp { client: client.into(), user: user.into() }.into(),
            Ending::AppDisabled => RestrictApp { client: client.into(), groups: Some(Vec::new()) }.into(),
        }
    }

    /// The step after which the user can sign in to the app again.
    fn reversal(self, user: &str, client: &str) -> Option<StepAction> {
        match self {
            Ending::SignOut | Ending::SignOutEverywhere => None,
            Ending::Disabled => Some(EnableUser { user: user.into() }.into()),
            Ending::Denied => Some(AllowApp { client: client.into(), user: user.into() }.into()),
            Ending::AppDisabled => Some(RestrictApp { client: client.into(), groups: None }.into()),
        }
    }
}

/// Provisions an app and connects a webhook. `disable-user` and `change-group` toggle their values.
fn integration_steps(rng: KeyedRng, roles: Roles) -> Vec<Step> {
    let Roles { victim, survivors: [isolated, other] } = roles;
    let [first_ms, second_ms, third_ms] = ROUNDS_MS;
    let operations = [
        (700, other, "populate", ""),
        (1_500, other, "connect-webhook", ""),
        (1_500, other, "connect-scim", ""),
        (first_ms, other, "disable-user", "jan"),
        (first_ms, victim, "change-group", "jana"),
        // The node must not activate the account before the partition heals.
        (PARTITION_MS + 3_500, isolated, "disable-user", "jan"),
        (PARTITION_MS + 3_600, isolated, "search-all-logs", ""),
        (second_ms - 500, isolated, "search-all-logs", ""),
        (second_ms - 100, victim, "cut-off-receivers", ""),
        (second_ms, victim, "change-group", "jana"),
        (second_ms + 200, victim, "disable-user", "desk"),
        (FAILURE_MS + 100, other, "search-all-logs", ""),
        (third_ms - 3_000, other, "block-sender", ""),
        (third_ms, other, "disable-user", "jan"),
        (third_ms, isolated, "change-group", "jan"),
        (third_ms + 500, isolated, "search-all-logs", ""),
    ];

    let groups = vec![vec![default_node_name(isolated)], [victim, other].map(default_node_name).into()];
    let partition = Partition { groups, lasts: Some(Span::from_ms(6_000)) };
    let mut steps = vec![step(PARTITION_MS, isolated, partition.into())];
    for (number, (at_ms, node, name, user)) in (0..).zip(operations) {
        let is_toggle = !user.is_empty();
        let perform = Perform {
            name: name.to_owned(),
            user: user.to_owned(),
            app: if name == "connect-scim" { PROVISIONED_APP } else { "" }.to_owned(),
            // With a variant, a toggle sometimes repeats the present value.
            variant: if is_toggle { 0 } else { rng.at(number).below(10_000) },
            ..Perform::default()
        };
        steps.push(step(at_ms, node, perform.into()));
    }
    steps
}

//! Generates disasters: a user of the users file is revoked, and then nodes lose their databases or are restored from
//! older backups, often while the peers that know of the revocation are down.

use super::generate::{FIRST_STEP_MS, one_of, random_profile, step};
use crate::environment::{FILE_PASSWORD, FILE_USER};
use crate::plan::action::*;
use crate::plan::{ClockShift, InitialMembership, KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};

/// The label of this generator's random draws.
const DISASTERS_RNG_KEY: u64 = 70;
/// The share of plans with a disaster.
const DISASTER_PERMILLE: u64 = 150;
const BACKUP: &str = "nightly";
/// The number of recoveries in a dedicated plan, and the time between them.
const RECOVERIES: u64 = 8;
const RECOVERY_MS: u64 = 3_000;

/// A plan in which one node recovers repeatedly over a lossy network. The cluster is otherwise idle, so a single
/// revocation is all that the backup lacks. In busier plans, the transfer of other changes would conceal its loss.
pub(crate) fn generate_recoveries(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, DISASTERS_RNG_KEY).at(200);
    let nodes = one_of(rng.at(0), &[2, 2, 3]);
    let (victim, last_ms) = (rng.at(1).below(nodes), (RECOVERIES + 1) * RECOVERY_MS);
    let login = Login { user: "alice".into(), password: "alice123".into(), name: Some("s".into()) };
    let revocation = match rng.at(2).below(4) {
        0 => EndSessions { user: "alice".into() }.into(),
        _ => Logout { session: "s".into() }.into(),
    };
    let mut steps = vec![
        step(3_000, victim, login.into()),
        step(4_000, victim, Backup { backup: BACKUP.into() }.into()),
        step(4_500, rng.at(3).below(nodes), revocation),
    ];
    for number in 0..RECOVERIES {
        let lasts = Some(Span::from_ms(rng.at(4).at(number).below(500)));
        steps.push(step(
            last_ms - number * RECOVERY_MS,
            victim,
            Restore { backup: BACKUP.into(), new_machine: false, lasts }.into(),
        ));
    }
    // A replacement machine whose clock is slow starts with a lower incarnation than its predecessor had.
    if rng.at(5).permille(500) {
        let (at_ms, time) = (last_ms + RECOVERY_MS, BootTime::Shifted(ClockShift(-5_000)));
        steps.push(step(at_ms, victim, LoseDisk { yes: TrueFlag, lasts: None }.into()));
        steps.push(step(at_ms, victim, BootClock { time, lasts: Some(Span::from_ms(RECOVERY_MS)) }.into()));
    }
    steps.sort_by_key(|step| step.at);
    let mut plan = Plan {
        story: format!("Repeated recoveries, generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        until: Span::from_ms(last_ms + 2 * RECOVERY_MS),
        faults: random_profile(rng.at(7), rng.at(8)),
        acts: steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect(),
        ..Plan::with_nodes(nodes as usize)
    };
    plan.faults.lost_replies = rng.at(9).between(100, 400);
    plan.gossip.interval = Some(Span::from_ms(250));
    plan.gossip.heartbeat = Some(Span::from_ms(1_000));
    plan.gossip.round_timeout = Some(Span::from_ms(one_of(rng.at(10), &[500, 2_000])));
    plan
}

/// The steps of at most one disaster.
pub(super) fn generate_disaster(seed: u64, nodes: u64) -> Vec<Step> {
    let rng = KeyedRng::new(seed, DISASTERS_RNG_KEY);
    if !rng.permille(DISASTER_PERMILLE) {
        return Vec::new();
    }
    let victim = rng.at(1).below(nodes);
    let backup_ms = rng.at(2).between(FIRST_STEP_MS + 1000, 2500);
    let revoked_ms = backup_ms + rng.at(3).between(100, 1000);
    let disaster_ms = revoked_ms + rng.at(4).between(300, 3000);
    let (user, password) = (FILE_USER.to_owned(), FILE_PASSWORD.to_owned());
    let login = Login { user: user.clone(), password, name: Some("file-session".into()) };
    let revocation = match rng.at(5).below(4) {
        0 | 1 => DeleteUser { user }.into(),
        2 => SetPassword { user, password: "changed password".into() }.into(),
        _ => DisableUser { user }.into(),
    };
    let mut steps = vec![
        step(backup_ms - 200, victim, login.clone().into()),
        step(revoked_ms, rng.at(6).below(nodes), revocation),
        step(disaster_ms + rng.at(7).between(600, 3000), victim, login.into()),
    ];
    // What happens to the peers: all are down, all lose their data too, or each has a fate of its own.
    let extent = rng.at(8).below(4);
    for node in 0..nodes {
        let draw = rng.at(100 + node);
        let fate = if extent < 2 { extent } else { draw.at(0).below(3) };
        if node == victim || fate == 1 {
            steps.extend(data_loss_steps(draw, node, backup_ms, disaster_ms));
        } else if fate == 0 {
            let lasts = Some(Span::from_ms(draw.at(1).between(1500, 5000)));
            steps.push(step(disaster_ms - 1, node, Kill { yes: TrueFlag, lasts }.into()));
        }
    }
    if rng.at(9).permille(400) {
        let accept_ms = disaster_ms + rng.at(10).between(800, 3000);
        steps.push(step(accept_ms, victim, AcceptDatabase { yes: TrueFlag }.into()));
    }
    steps
}

/// The database of a node is lost, damaged or restored.
fn data_loss_steps(rng: KeyedRng, node: u64, backup_ms: u64, at_ms: u64) -> Vec<Step> {
    let lasts = Some(Span::from_ms(rng.at(2).between(0, 500)));
    match rng.at(3).below(4) {
        0 => vec![step(at_ms, node, LoseDisk { yes: TrueFlag, lasts }.into())],
        1 => vec![step(at_ms, node, TearDisk { yes: TrueFlag, lasts }.into())],
        _ => vec![
            step(backup_ms, node, Backup { backup: BACKUP.into() }.into()),
            step(at_ms, node, Restore { backup: BACKUP.into(), new_machine: false, lasts }.into()),
        ],
    }
}

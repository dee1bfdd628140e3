//! Generates a plan from a seed. Each family of faults is either disabled or enabled at a random rate (swarm
//! testing), so that common faults do not hide rare ones.

use symbolon_engine::faults::random_split;

use super::{membership, oauth_flows, outages, password_links, workload};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, CodePolicy, DurationRange, FaultProfile, GossipSettings, InitialMembership, KeyedRng,
    NodeSelector, Plan, PlanEntry, PlanItem, SlowMessages, Span, Step, TokenSettings,
};

// The following constants are RNG keys, one for each part of a plan. Changing one changes the plans of existing
// seeds.
const NODES_RNG_KEY: u64 = 1;
const TIMING_RNG_KEY: u64 = 2;
const NETWORK_RNG_KEY: u64 = 3;
const DISK_RNG_KEY: u64 = 4;
const CLOCK_RNG_KEY: u64 = 5;
const CLIENT_WORKLOAD: u64 = 6;
const FAULT_RNG_KEY: u64 = 7;
const HEALING_RNG_KEY: u64 = 8;
const MEMBERSHIP_RNG_KEY: u64 = 9;
const BYZANTINE_RNG_KEY: u64 = 10;
const SETUP_RNG_KEY: u64 = 11;
const USER_WORKLOAD: u64 = 12;
const CRUD_WORKLOAD: u64 = 13;
const APPS_RNG_KEY: u64 = 14;
const OUTAGES_RNG_KEY: u64 = 41;
const NEWCOMERS_RNG_KEY: u64 = 42;
const DEVICES_RNG_KEY: u64 = 15;
const INVITED_RNG_KEY: u64 = 16;

pub(super) const FAULT_PHASE_MS: u64 = 10_000;
pub(super) const FIRST_STEP_MS: u64 = 300;
/// A client that may introspect all tokens. No generated step deletes it.
pub(super) const INTROSPECTING_CLIENT: &str = "auditor";
/// The number of fault families that [`random_fault`] draws from.
pub(super) const FAULT_FAMILY_COUNT: u64 = 14;
const DRIFT_MS: u64 = 10_000;
const DAY_MS: u64 = 24 * 3600 * 1000;

pub fn generate(seed: u64) -> Plan {
    let root = KeyedRng::new(seed, 0);
    let nodes = match root.at(NODES_RNG_KEY).below(20) {
        0 | 1 => 2,
        2..=5 => 3,
        6..=8 => 4,
        19 => 7,
        _ => 5,
    };
    generate_for(seed, nodes)
}

/// The plan of a seed for a cluster of `count` nodes, at least two.
pub fn generate_for(seed: u64, count: usize) -> Plan {
    let root = KeyedRng::new(seed, 0);
    let nodes = count as u64;
    let mut steps = workload::client_steps(root.at(CLIENT_WORKLOAD), nodes);
    steps.extend(workload::user_steps(root.at(USER_WORKLOAD), nodes));
    steps.extend(workload::collection_steps(root.at(CRUD_WORKLOAD), nodes));
    steps.extend(oauth_flows::generate_code_flows(root.at(APPS_RNG_KEY), nodes));
    steps.extend(outages::app_outage_steps(root.at(OUTAGES_RNG_KEY), nodes));
    steps.extend(random_faults(root.at(FAULT_RNG_KEY), nodes));
    steps.extend(super::codes::fault_phase_steps(seed, nodes));
    steps.extend(byzantine_steps(root.at(BYZANTINE_RNG_KEY), nodes));
    steps.extend(oauth_flows::generate_device_flows(root.at(DEVICES_RNG_KEY), nodes));
    steps.extend(password_links::password_link_steps(root.at(INVITED_RNG_KEY), nodes));
    steps.extend(super::recovery::generate_disaster(seed, nodes));
    complete_plan(seed, count, steps)
}

/// Builds a seed's plan around these requests and faults, by generating its settings, clock errors and membership
/// changes.
pub(super) fn complete_plan(seed: u64, count: usize, mut steps: Vec<Step>) -> Plan {
    let (root, nodes) = (KeyedRng::new(seed, 0), count as u64);
    let (gossip, tokens) = timing_settings(root.at(TIMING_RNG_KEY));
    separate_clock_jumps(&mut steps);
    let healing = if root.at(HEALING_RNG_KEY).permille(120) { nodes - 1 } else { 0 };
    let members_rng = root.at(MEMBERSHIP_RNG_KEY);
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        patterns: true,
        start: if root.at(SETUP_RNG_KEY).permille(850) {
            InitialMembership::Acquainted
        } else {
            InitialMembership::Cluster
        },
        until: Span::from_ms(FAULT_PHASE_MS),
        heals: (0..healing).map(default_node_name).collect(),
        gossip,
        tokens,
        faults: random_profile(root.at(NETWORK_RNG_KEY), root.at(DISK_RNG_KEY)),
        ..Plan::with_nodes(count)
    };
    if count > 2 && healing == 0 && members_rng.permille(60) {
        plan.uninvited = vec![default_node_name(nodes - 1)];
    }
    if count > 2 && members_rng.at(1).permille(120) {
        plan.absent = vec![default_node_name(0)];
        steps.push(step(
            members_rng.at(2).between(FIRST_STEP_MS, FAULT_PHASE_MS),
            0,
            Restart { yes: TrueFlag }.into(),
        ));
    }
    steps.extend(membership::generate_join(&mut plan, root.at(NEWCOMERS_RNG_KEY)));
    steps.extend(membership::generate_key_replacement(&plan, members_rng.at(9)));
    if healing > 0 && members_rng.at(3).permille(500) {
        let leaves_ms = members_rng.at(4).between(FIRST_STEP_MS, FAULT_PHASE_MS);
        steps.push(step(leaves_ms, nodes - 1, Kill { yes: TrueFlag, lasts: None }.into()));
    }
    if healing > 0 && members_rng.at(5).permille(500) {
        let (at_ms, on) =
            (members_rng.at(6).between(FIRST_STEP_MS, FAULT_PHASE_MS), members_rng.at(7).below(nodes - 1));
        steps.push(step(at_ms, on, Expel { node: default_node_name(nodes - 1) }.into()));
        steps.extend(trust_file_loss_steps(members_rng.at(8), nodes - 1));
    }
    steps.sort_by_key(|step| step.at);
    plan.acts =
        steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect();
    for node in 0..nodes {
        let error = random_clock_error(root.at(CLOCK_RNG_KEY), node);
        if error != ClockError::default() {
            plan.clocks.insert(default_node_name(node), error);
        }
    }
    plan
}

pub(super) fn one_of(rng: KeyedRng, values: &[u64]) -> u64 {
    values[rng.below(values.len() as u64) as usize]
}

pub(super) fn timing_settings(rng: KeyedRng) -> (GossipSettings, TokenSettings) {
    let ms = |at: u64, values: &[u64]| Some(Span::from_ms(one_of(rng.at(at), values)));
    let gossip = GossipSettings {
        interval: ms(0, &[500, 1000, 2000, 2000, 2000, 2000]),
        heartbeat: ms(1, &[2000, 3000, 4000]),
        fanout: Some(one_of(rng.at(2), &[1, 2, 3]) as usize),
        round_timeout: ms(3, &[500, 1000, 2000]),
        max_clock_drift: Some(Span::from_ms(DRIFT_MS)),
        remove_horizon: ms(7, &[1_000, 4_000, DAY_MS, 30 * DAY_MS]),
        part_cells: rng.at(8).permille(300).then(|| one_of(rng.at(9), &[1, 2, 5]) as usize),
        ..GossipSettings::default()
    };
    let tokens = TokenSettings {
        access_ttl: ms(4, &[4_000, 10_000, 600_000]),
        key_lifetime: ms(6, &[6_000, DAY_MS / 24, DAY_MS / 24, DAY_MS, DAY_MS, DAY_MS]),
        jwks_max_age: ms(5, &[500, 2000, 60_000]),
        codes: if rng.at(10).permille(250) { CodePolicy::Strict } else { CodePolicy::Eventual },
    };
    (gossip, tokens)
}

/// Returns 0 half of the time, and otherwise a random rate from 1 to `max`.
pub(super) fn random_rate(rng: KeyedRng, max: u64) -> u64 {
    if rng.at(0).permille(500) { 0 } else { rng.at(1).between(1, max) }
}

pub(super) fn random_profile(network: KeyedRng, disk: KeyedRng) -> FaultProfile {
    let min_ms = one_of(network.at(0), &[0, 1, 5]);
    let max_ms = min_ms + one_of(network.at(1), &[1, 5, 30, 120]);
    let slow = random_rate(network.at(2), 150);
    let commit_ms = one_of(disk, &[0, 1, 5, 40]);
    FaultProfile {
        latency: DurationRange { min: Span::from_ms(min_ms), max: Span::from_ms(max_ms) },
        slow: SlowMessages {
            permille: slow,
            up_to: Span::from_ms(if slow == 0 { 0 } else { one_of(network.at(3), &[100, 400, 1500]) }),
        },
        lost_requests: random_rate(network.at(4), 200),
        lost_replies: random_rate(network.at(5), 200),
        silent: one_of(network.at(6), &[0, 500, 1000]),
        twice: random_rate(network.at(7), 200),
        corrupt: random_rate(network.at(8), 100),
        truncated: if network.at(9).permille(100) { 50 } else { 0 },
        bandwidth: if network.at(10).permille(100) { 64 } else { 0 },
        commit: DurationRange { min: Span::from_ms(commit_ms / 4), max: Span::from_ms(commit_ms) },
    }
}

pub(super) fn random_clock_error(rng: KeyedRng, node: u64) -> ClockError {
    if rng.at(100).permille(400) {
        return ClockError::default();
    }
    ClockError {
        offset: ClockShift(rng.at(node).at(1).plus_or_minus(DRIFT_MS / 5)),
        ppm: rng.at(node).at(2).plus_or_minus(500),
    }
}

pub(super) fn step(at_ms: u64, on: u64, action: StepAction) -> Step {
    Step::new(Some(Span::from_ms(at_ms)), NodeSelector::One(default_node_name(on)), action)
}

/// Generates faults from a random subset of the families. Unless the subset is empty, there are at least
/// `MIN_FAULTS`, so that some of them overlap.
pub(super) fn random_faults(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    const MIN_FAULTS: u64 = 6;
    let on: Vec<u64> = (0..FAULT_FAMILY_COUNT).filter(|family| rng.at(*family).permille(350)).collect();
    if on.is_empty() {
        return Vec::new();
    }
    let count = rng.at(50).between(MIN_FAULTS, 8);
    (0..count).flat_map(|n| random_fault(rng.at(1000 + n), n, nodes, &on)).collect()
}

pub(super) fn random_fault(rng: KeyedRng, number: u64, nodes: u64, families: &[u64]) -> Vec<Step> {
    let on = rng.at(1).below(nodes);
    let at_ms = rng.at(2).between(FIRST_STEP_MS, FAULT_PHASE_MS - 1000);
    let lasts = Some(Span::from_ms(rng.at(3).between(50, 4000)));
    let other = default_node_name((on + 1 + rng.at(4).below(nodes.max(2) - 1)) % nodes);
    let down = |max_ms: u64| Some(Span::from_ms(rng.at(5).between(0, max_ms)));
    let action = match one_of(rng.at(0), families) {
        0 => Kill { yes: TrueFlag, lasts: down(3000) }.into(),
        1 => LoseDisk { yes: TrueFlag, lasts: down(3000) }.into(),
        2 => return backup_and_restore(rng, number, at_ms, on),
        3 => FailDisk { yes: TrueFlag, lasts: down(2500) }.into(),
        4 => SlowDisk { by: Span::from_ms(rng.at(5).between(20, 400)), lasts }.into(),
        5 => Pause { yes: TrueFlag, lasts }.into(),
        6 => Partition { groups: partition_groups(rng.at(5), nodes), lasts }.into(),
        7 => Cut { to: other, lasts }.into(),
        8 => StepClock { by: random_clock_shift(rng.at(5)), lasts }.into(),
        9 => Replay { back: rng.at(5).below(40) }.into(),
        10 => Clog { to: other, lasts }.into(),
        11 => FreezeClock { yes: TrueFlag, lasts }.into(),
        12 => TearDisk { yes: TrueFlag, lasts: down(2000) }.into(),
        _ => {
            let what = match rng.at(5).below(16) {
                0 => Forgery::Oversized,
                1..=5 => Forgery::Noise,
                6..=10 => Forgery::Truncated,
                _ => Forgery::Tampered,
            };
            Forge { what }.into()
        }
    };
    vec![step(at_ms, on, action)]
}

/// In 3% of plans, an attacker has a member's keys and sends forged messages. The attacker never sends two nodes
/// different changes with the same ID, because the cluster cannot repair that.
pub(super) fn byzantine_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    if nodes < 3 || !rng.permille(30) {
        return Vec::new();
    }
    let on = rng.at(1).below(nodes);
    let one = |n: u64| {
        let draw = rng.at(100 + n);
        let action = match draw.at(0).below(2) {
            0 => ForgeDots { of: default_node_name((on + 1 + draw.at(1).below(nodes - 1)) % nodes) }.into(),
            _ => LieAboutTime { by: random_clock_shift(draw.at(1)) }.into(),
        };
        step(draw.at(2).between(FIRST_STEP_MS, FAULT_PHASE_MS), on, action)
    };
    (0..rng.at(2).between(1, 5)).map(one).collect()
}

/// In half of the plans that expel a node, members lose their trust files.
pub(super) fn trust_file_loss_steps(rng: KeyedRng, members: u64) -> Vec<Step> {
    if !rng.permille(500) {
        return Vec::new();
    }
    let one = |n: u64| {
        let draw = rng.at(n + 1);
        let file = if draw.at(0).permille(750) { TrustFile::Cluster } else { TrustFile::Peers };
        let lasts = Some(Span::from_ms(draw.at(1).between(0, 1500)));
        let lose = LoseFile { file, restored: draw.at(2).permille(250), lasts };
        step(draw.at(3).between(FIRST_STEP_MS, FAULT_PHASE_MS - 1000), draw.at(4).below(members), lose.into())
    };
    (0..rng.at(0).between(1, 3)).map(one).collect()
}

/// Copies the disk of a node, and puts the copy back later.
fn backup_and_restore(rng: KeyedRng, number: u64, at_ms: u64, on: u64) -> Vec<Step> {
    let backup = format!("b{number}");
    let taken_ms = at_ms.saturating_sub(rng.at(6).between(100, 8000)).max(1);
    let lasts = Some(Span::from_ms(rng.at(5).between(0, 2000)));
    vec![
        step(taken_ms, on, Backup { backup: backup.clone() }.into()),
        step(at_ms, on, RestoreBackup { backup, database_only: rng.at(7).permille(500), lasts }.into()),
    ]
}

/// Splits the nodes into two groups. Sometimes one node is in both, as a bridge.
pub(super) fn partition_groups(rng: KeyedRng, nodes: u64) -> Vec<Vec<String>> {
    let groups = random_split(rng, nodes as usize).into_iter();
    groups.map(|group| group.into_iter().map(|node| default_node_name(node as u64)).collect()).collect()
}

/// Keeps two clocks from jumping by nearly the same large amount, by reversing the direction of one jump. Clocks with
/// the same error confirm each other. If they are the majority, no node can notice the error, and their changes win
/// conflicts until the true time reaches their timestamps.
pub(super) fn separate_clock_jumps(steps: &mut [Step]) {
    let mut taken: Vec<i64> = Vec::new();
    for step in steps {
        let StepAction::StepClock(StepClock { by: ClockShift(by_ms), .. }) = &mut step.verb else { continue };
        if by_ms.abs() > DRIFT_MS as i64 && taken.iter().any(|other| (*other - *by_ms).abs() <= 4 * DRIFT_MS as i64) {
            *by_ms = -*by_ms;
        }
        taken.push(*by_ms);
    }
}

/// A step of a clock, either within the allowed drift or far beyond it.
fn random_clock_shift(rng: KeyedRng) -> ClockShift {
    ClockShift(match rng.at(0).below(3) {
        0 => rng.at(1).plus_or_minus(DRIFT_MS / 5),
        1 => rng.at(1).plus_or_minus(100 * DRIFT_MS),
        _ => rng.at(1).plus_or_minus(DAY_MS),
    })
}

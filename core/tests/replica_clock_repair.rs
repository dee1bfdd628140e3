//! Nodes recover from wrong clocks without a restart, and lose no revocation on the way.

use std::time::Duration;

use symbolon_core::config::{CLOCK_SETTLING_TIME, MAX_CLOCK_CORRECTION};
use symbolon_core::replica::{Event, Table};
use symbolon_core::state::{Activity, EntryId, RevocationMark};
use symbolon_core::time::TimeSource;

use crate::common::cluster::{Cluster, EPOCH_MS, RevokeAll};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = MAX_CLOCK_CORRECTION.as_millis() as i64;
const SETTLED_MS: u64 = CLOCK_SETTLING_TIME.as_millis() as u64 + 5_000;
const REVOKED_SESSION: EntryId = EntryId::session([1; 16]);

/// A cluster that has revoked a session which expires in an hour.
fn cluster_with_revocation(count: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(count);
    let expiry = cluster.now(0).wall.after(Duration::from_secs(3600));
    cluster.ask(0, RevokeAll(vec![(REVOKED_SESSION, expiry)]));
    cluster.run_ms(1_000);
    cluster
}

fn set_clocks(cluster: &mut Cluster, count: usize, skew_ms: i64) {
    cluster.nodes[..count].iter_mut().for_each(|node| node.skew_ms = skew_ms);
}

fn boot_with_clocks(cluster: &mut Cluster, count: usize, skew_ms: i64) {
    (0..count).for_each(|index| cluster.kill(index));
    set_clocks(cluster, count, skew_ms);
    (0..count).for_each(|index| cluster.reboot(index));
}

/// Every node issues usable credentials, replicates and has the revocation, and no user was signed out.
#[track_caller]
fn assert_healed(cluster: &mut Cluster, case: &str) {
    for index in 0..cluster.nodes.len() {
        let (view, now) = (cluster.nodes[index].view.clone(), cluster.now(index));
        assert_eq!((cluster.unready_reasons(index), cluster.alarms(index)), (vec![], vec![]), "{case}, node {index}");
        assert!(view.may(Activity::Issue(now)), "{case}");
        assert!(!view.has_expired(now.wall.after(Duration::from_secs(30)), now.wall), "{case}");
        assert!(
            view.entries.contains(&REVOKED_SESSION) && view.stamp(&[RevocationMark::Cluster]).is_empty(),
            "{case}"
        );
        cluster.define_scope(index, &format!("healed{index}"));
    }
    cluster.run_ms(5_000);
    assert!(cluster.converged(), "{case}");
}

#[test]
fn wrong_clock_at_boot_heals_within_two_minutes_of_its_correction() {
    for (count, wrong) in [(1, 1), (2, 1), (2, 2), (3, 1), (3, 2), (3, 3)] {
        for skew_ms in [-(EPOCH_MS as i64), -HOUR_MS, 2 * HOUR_MS, DAY_MS] {
            let mut cluster = cluster_with_revocation(count);
            boot_with_clocks(&mut cluster, wrong, skew_ms);
            cluster.run_ms(70_000);
            set_clocks(&mut cluster, wrong, 0);
            cluster.run_ms(100_000);
            assert_healed(&mut cluster, &format!("{wrong} of {count} clocks off by {skew_ms} ms"));
        }
    }
}

#[test]
fn node_without_reachable_peers_trusts_a_stepped_clock_after_it_has_settled() {
    for (count, step_ms) in [(1, 15_000), (1, -15_000), (2, 15_000), (3, -HOUR_MS)] {
        let mut cluster = Cluster::with_nodes(count);
        (1..count).for_each(|index| cluster.kill(index));
        set_clocks(&mut cluster, 1, step_ms);
        cluster.run_ms(SETTLED_MS - 10_000);
        assert_eq!(cluster.unready_reasons(0), ["clock_jumped"]);
        cluster.run_ms(10_000);
        assert_eq!(cluster.unready_reasons(0), [""; 0]);
    }
}

#[test]
fn in_a_pair_only_the_clock_that_just_booted_yields() {
    let mut cluster = Cluster::with_nodes(2);
    boot_with_clocks(&mut cluster, 1, -HOUR_MS);
    cluster.run_ms(300_000);
    assert!(cluster.unready_reasons(0).contains(&"clock_outvoted"));
    assert_eq!((cluster.unready_reasons(1), cluster.alarms(1)), (vec![], vec!["clock_disagreement"]));
}

/// After a power cut of two hours, `first` runs alone until its clock has settled. Node 0 has no hardware clock.
fn boot_pair_after_power_cut(first: usize) -> Cluster {
    let mut cluster = cluster_with_revocation(2);
    (0..2).for_each(|index| cluster.kill(index));
    cluster.nodes[1].skew_ms = 2 * HOUR_MS;

    cluster.reboot(first);
    cluster.run_ms(SETTLED_MS);
    cluster.reboot(1 - first);
    cluster
}

#[test]
fn slow_clock_that_settled_alone_does_not_outvote_the_right_one() {
    let mut cluster = boot_pair_after_power_cut(0);
    for _ in 0..120 {
        cluster.run_ms(1_000);
        assert!(!cluster.unready_reasons(1).contains(&"clock_outvoted"));
    }

    for index in 0..2 {
        assert_eq!((cluster.unready_reasons(index), cluster.alarms(index)), (vec![], vec!["clock_disagreement"]));
    }
}

#[test]
fn right_clock_that_settled_alone_outvotes_a_slow_one() {
    let mut cluster = boot_pair_after_power_cut(1);
    cluster.run_ms(10_000);

    assert!(cluster.unready_reasons(0).contains(&"clock_outvoted"));
    assert_eq!((cluster.unready_reasons(1), cluster.alarms(1)), (vec![], vec!["clock_disagreement"]));
}

#[test]
fn clock_that_settled_alone_outvotes_a_fast_one_only_if_verified_since_its_last_jump() {
    for has_jumped in [false, true] {
        let mut cluster = cluster_with_revocation(2);
        (0..2).for_each(|index| cluster.kill(index));
        cluster.reboot(0);
        cluster.handle(0, Event::ClockVerified(TimeSource::Hardware));
        cluster.nodes[0].skew_ms = if has_jumped { HOUR_MS } else { 0 };
        cluster.run_ms(2 * SETTLED_MS);

        cluster.nodes[1].skew_ms = 2 * HOUR_MS;
        cluster.reboot(1);
        cluster.run_ms(10_000);
        assert_eq!(cluster.unready_reasons(1).contains(&"clock_outvoted"), !has_jumped);
    }
}

#[test]
fn clock_that_just_booted_wins_a_tie_with_ntp_but_not_with_a_hardware_clock() {
    for source in [TimeSource::Hardware, TimeSource::Network] {
        let mut cluster = cluster_with_revocation(2);
        (0..2).for_each(|index| cluster.kill(index));
        cluster.reboot(0);
        cluster.handle(0, Event::ClockVerified(source));

        cluster.nodes[1].skew_ms = HOUR_MS;
        cluster.reboot(1);
        cluster.run_ms(10_000);
        assert_eq!(cluster.unready_reasons(1).contains(&"clock_outvoted"), source == TimeSource::Network);
    }
}

#[test]
fn pair_that_boots_together_with_different_clocks_serves_with_an_alarm() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(1);
    boot_with_clocks(&mut cluster, 1, HOUR_MS);
    cluster.run_ms(3_000);
    cluster.reboot(1);
    cluster.run_ms(300_000);
    for index in 0..2 {
        assert_eq!((cluster.unready_reasons(index), cluster.alarms(index)), (vec![], vec!["clock_disagreement"]));
    }
}

#[test]
fn two_clocks_that_disagree_with_each_other_do_not_outvote_the_third() {
    let mut cluster = Cluster::with_nodes(3);
    (cluster.nodes[0].skew_ms, cluster.nodes[1].skew_ms) = (HOUR_MS, -HOUR_MS);
    cluster.run_ms(120_000);
    assert_eq!([0, 1, 2].map(|index| cluster.nodes[index].view.may(Activity::Validate)), [false, false, true]);
}

#[test]
fn votes_expire_when_the_voters_are_switched_off() {
    let mut cluster = Cluster::with_nodes(3);
    boot_with_clocks(&mut cluster, 2, HOUR_MS);
    cluster.run_ms(60_000);
    assert_eq!(cluster.unready_reasons(2), ["clock_outvoted"]);
    (0..2).for_each(|index| cluster.kill(index));
    cluster.run_ms(80_000);
    assert_eq!(cluster.unready_reasons(2), [""; 0]);
}

#[test]
fn shared_fast_clock_heals_after_replay_floors_have_risen() {
    let mut cluster = cluster_with_revocation(2);
    set_clocks(&mut cluster, 2, 2 * HOUR_MS);
    for round in 0..10 {
        cluster.run_ms(30_000);
        cluster.define_scope(round % 2, &format!("fast{round}"));
    }
    set_clocks(&mut cluster, 2, 0);
    cluster.run_ms(100_000);
    assert_healed(&mut cluster, "a shared fast clock");
}

#[test]
fn entries_that_a_fast_clock_purged_are_restored_after_a_restart() {
    let mut cluster = cluster_with_revocation(1);
    boot_with_clocks(&mut cluster, 1, 2 * HOUR_MS);
    cluster.run_ms(5_000);
    assert!(!cluster.nodes[0].view.entries.contains(&REVOKED_SESSION));
    boot_with_clocks(&mut cluster, 1, 0);
    cluster.run_ms(SETTLED_MS);
    assert_healed(&mut cluster, "a restart");
    cluster.elapsed_ms += (DAY_MS + 2 * HOUR_MS) as u64;
    cluster.run_ms(5_000);
    let key = (Table::Expiring, symbolon_core::wire::row::entry_key(REVOKED_SESSION));
    assert!(!cluster.nodes[0].disk.contains_key(&key), "the row is deleted a day after its expiry");
}

#[test]
fn revocations_that_a_fast_clock_deleted_return_from_a_peer() {
    let mut cluster = cluster_with_revocation(3);
    boot_with_clocks(&mut cluster, 2, 3 * DAY_MS);
    cluster.run_ms(10_000);
    cluster.kill(2);
    set_clocks(&mut cluster, 2, 0);
    cluster.run_ms(120_000);
    assert!((0..2).all(|index| cluster.unready_reasons(index).contains(&"clock_behind")));
    cluster.reboot(2);
    cluster.run_ms(60_000);
    assert_healed(&mut cluster, "one clock was right");
}

#[test]
fn revocations_that_every_node_deleted_require_the_operator_on_one_node() {
    for count in [1, 2] {
        let mut cluster = cluster_with_revocation(count);
        boot_with_clocks(&mut cluster, count, 3 * DAY_MS);
        cluster.run_ms(10_000);
        boot_with_clocks(&mut cluster, count, 0);
        cluster.run_ms(120_000);
        let reasons = &cluster.nodes[0].view.readiness.reasons;
        assert!(reasons.iter().any(|(name, text)| *name == "clock_behind" && text.contains("--accept-clock")));
        cluster.handle(0, Event::AcceptClock);
        cluster.run_ms(100_000);
        for index in 0..count {
            assert_eq!(cluster.unready_reasons(index), [""; 0]);
            assert!(!cluster.nodes[index].view.stamp(&[RevocationMark::Cluster]).is_empty());
        }
    }
}

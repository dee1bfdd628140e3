//! Both ends of a one-way link raise an alarm. These tests use the default timers.

use symbolon_core::replica::Fact;

use crate::common::cluster::{Cluster, FaultProfile};

/// The alarm's log events on a node: true for a start or a change, and false for an end.
fn events(cluster: &Cluster, index: usize) -> Vec<bool> {
    let event = |fact: &Fact| match fact {
        Fact::OneWayLinks { problem } => Some(problem.is_some()),
        _ => None,
    };
    cluster.nodes[index].facts.iter().filter_map(event).collect()
}

/// Two nodes, half a minute after the second one joined from behind NAT.
fn pair_with_nat() -> Cluster {
    let mut cluster = Cluster::unpinned(2);
    cluster.behind_nat.insert(1);
    cluster.pin(0, 1);
    cluster.pin(1, 0);
    cluster.run_ms(30_000);
    cluster
}

#[test]
fn both_ends_raise_the_alarm_once_after_a_join_and_clear_it_after_the_repair() {
    let mut cluster = pair_with_nat();
    for index in 0..2 {
        let readiness = &cluster.nodes[index].view.readiness;
        assert_eq!(cluster.alarms(index), ["one_way_link"]);
        assert!(readiness.is_ready() && readiness.alarms[0].1.contains("n1 → n2"), "{readiness:?}");
    }

    cluster.run_ms(300_000);
    cluster.behind_nat.clear();
    cluster.run_ms(10_000);
    assert_eq!([events(&cluster, 0), events(&cluster, 1)], [[true, false]; 2]);
}

#[test]
fn node_behind_nat_fetches_changes_in_every_interval() {
    let mut cluster = pair_with_nat();
    for scope in ["first", "second", "third"] {
        cluster.define_scope(0, scope);
        cluster.run_ms(2_500);
        assert!(cluster.nodes[1].view.cells.iter().any(|(id, _)| &*id.id == scope));
    }
}

#[test]
fn alarm_ends_while_the_other_end_is_down_and_returns_with_it() {
    for (stopped, survivor) in [(0, 1), (1, 0)] {
        let mut cluster = pair_with_nat();
        cluster.kill(stopped);
        cluster.run_ms(120_000);
        assert_eq!(events(&cluster, survivor), [true, false]);

        cluster.boot(stopped).expect("its disk is intact");
        cluster.run_ms(90_000);
        assert_eq!([cluster.alarms(0), cluster.alarms(1)], [["one_way_link"]; 2]);
    }
}

#[test]
fn restarts_and_partitions_raise_no_alarm() {
    let mut cluster = Cluster::with_nodes(2);
    for outage_ms in [1_000, 4_000, 7_000, 20_000, 100_000] {
        cluster.silent = [(0, 1), (1, 0)].into();
        cluster.define_scope(0, &format!("left-{outage_ms}"));
        cluster.define_scope(1, &format!("right-{outage_ms}"));
        cluster.run_ms(outage_ms);
        cluster.silent.clear();
        cluster.run_ms(3_000);

        cluster.kill(1);
        cluster.run_ms(outage_ms);
        cluster.boot(1).expect("its disk is intact");
        cluster.run_ms(3_000);
    }
    assert!(events(&cluster, 0).is_empty() && events(&cluster, 1).is_empty());
}

#[test]
fn lossy_link_raises_no_alarm() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.faults = Some(FaultProfile::new(1, 300, 0, 20));
    for change in 0..200 {
        cluster.define_scope(change % 2, &format!("scope-{change}"));
        cluster.run_ms(3_000);
    }
    assert!(events(&cluster, 0).is_empty() && events(&cluster, 1).is_empty());
}

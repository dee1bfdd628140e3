//! Tests the alarm about nodes with different issuer URLs.

use symbolon_core::config::Config;

use crate::common::cluster::Cluster;

fn restart_with_issuer(cluster: &mut Cluster, index: usize, issuer: &str) -> Vec<Vec<&'static str>> {
    let config = Config { issuer: issuer.into(), ..Config::clone(&cluster.nodes[index].config) };
    cluster.nodes[index].config = config.into();
    cluster.reboot(index);
    cluster.run_ms(20_000);
    (0..cluster.nodes.len()).map(|index| cluster.alarms(index)).collect()
}

#[test]
fn every_node_raises_the_alarm_until_all_have_the_new_issuer() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(20_000);
    for index in [0, 1] {
        assert_eq!(restart_with_issuer(&mut cluster, index, "https://new.example.org"), [["issuer_mismatch"]; 3]);
    }
    assert_eq!(restart_with_issuer(&mut cluster, 2, "https://new.example.org"), [[""; 0]; 3]);
}

#[test]
fn single_node_changes_its_issuer_without_an_alarm() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.run_ms(20_000);
    assert_eq!(restart_with_issuer(&mut cluster, 0, "https://new.example.org"), [[""; 0]]);
}

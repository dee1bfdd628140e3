//! `symbolon node rotate-key` replaces the cluster key, one host at a time.

use super::*;
use crate::common::process::stderr_text;

fn has_key_mismatch(cluster: &Cluster, name: &str) -> bool {
    let status = symbolon(&["--config", &cluster.config(name), "status"]);
    String::from_utf8_lossy(&status.stdout).contains("rotate-key --existing")
}

#[test]
fn replaced_key_controls_no_member_and_new_nodes_join_under_the_new_key() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    cluster.add_member("n3", "n1");
    let cluster_file = cluster.dir.path().join("n1/identity.cluster");
    let old_file = std::fs::read(&cluster_file).unwrap();

    let undecided = cluster.run_with_key("n1", &["node", "rotate-key", "--keep", "n2"]);
    assert!(undecided.status.code() == Some(2) && stderr_text(&undecided).contains("n3 ("), "{undecided:?}");

    let created = cluster.run_json("n1", &["node", "rotate-key", "--keep", "n2", "--expel", "n3"]);
    let new_key = created["cluster_key"].as_str().unwrap().to_owned();
    cluster.wait_until("n1 reports the mismatch", |cluster| has_key_mismatch(cluster, "n1"));
    assert!(!cluster.run_with_key("n2", &["node", "rotate-key", "--existing"]).status.success());
    let early = cluster.run_with_key("n1", &["node", "expel", "n3", "--compromised"]);
    assert!(stderr_text(&early).contains("trusts another cluster key"), "{early:?}");

    let old_key = std::mem::replace(&mut cluster.key, new_key);
    let adopted = cluster.run_with_key("n2", &["node", "rotate-key", "--existing"]);
    assert!(adopted.status.success(), "{adopted:?}");
    cluster.wait_until("all members have the new key", |cluster| !has_key_mismatch(cluster, "n1"));

    // An old cluster file, as configuration management might put back, does not restore the old key.
    cluster.running.clear();
    std::fs::write(&cluster_file, &old_file).unwrap();
    cluster.start("n2", None);
    cluster.serve("n1", None);
    assert_ne!(std::fs::read(&cluster_file).unwrap(), old_file);

    cluster.add_member("n4", "n1");
    let expel = ["--config", &cluster.config("n1"), "node", "expel", "n2", "--keep", "n4"];
    let refused = run_with_input(&expel, &format!("{old_key}\n"));
    assert!(stderr_text(&refused).contains("wrong cluster key"), "{refused:?}");
    assert!(cluster.run_with_key("n1", &expel[2..]).status.success());
    cluster.wait_until("n4 has the expulsion", |cluster| cluster.members("n4") == ["n1", "n4"]);
}

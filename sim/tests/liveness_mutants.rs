//! Tests of the checks `readiness` and `availability`: each accepts correct nodes under a fault, and
//! reports a mutant of the node crate under the same fault.

use symbolon_sim::modes::turmoil_mode::{run, run_with_mutant};
use symbolon_sim::plan::Plan;

const PLAN_HEADER: &str = r#"
story = "Callers check what nodes report about themselves."
nodes = 2
start = "acquainted"
lenient = true
gossip = { interval = "500ms", heartbeat = "1s", round-timeout = "500ms" }
callers = { wait-permille = 1000, poll-readiness = "1s" }
"#;

/// Asserts that the plan passes, and that it fails in `check` with the mutant.
fn assert_catches(plan: &str, mutant: &str, check: &str) {
    let plan = Plan::parse("liveness", &format!("{PLAN_HEADER}{plan}")).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(run(&plan).verdict.failure, None);
    // Builds without the feature `mutants` cannot enable one.
    if cfg!(feature = "mutants") {
        let mutant = mutant.parse().expect("the mutant is in the catalogue");
        assert_eq!(run_with_mutant(&plan, Some(mutant)).verdict.failure.map(|failure| failure.check), Some(check));
    }
}

#[test]
fn ready_node_is_reported_while_every_peer_refuses_it() {
    assert_catches("uninvited = [\"n2\"]\nuntil = \"5s\"\n", "ready-while-refused", "readiness");
}

#[test]
fn lone_node_introspects_while_its_disk_stays_full() {
    let text = include_str!("../../scenarios/regressions/lone-node-with-full-disk.toml");
    let plan = Plan::parse("liveness", text).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(run(&plan).verdict.failure, None);
}

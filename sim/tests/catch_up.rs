//! Tests that the simulator derives from faults and messages when a node must wait for its peers.

use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::report::CoverageReport;
use symbolon_sim::runner::Verdict;

fn plan(steps: &str) -> Plan {
    let text = format!("story = 's'\nnodes = 3\nstart = 'acquainted'\nstep = [{steps}]");
    Plan::parse("plan.toml", &text).expect("a valid plan")
}

fn count(verdict: &Verdict, outcome: &str) -> u64 {
    assert_eq!(verdict.failure, None);
    let mut report = CoverageReport::new(false);
    report.add(verdict);
    report.outcomes.get(outcome).copied().unwrap_or(0)
}

#[test]
fn catching_up_is_required_after_a_start_or_a_lost_vote_unless_the_node_is_partitioned() {
    let partition = "{ at = '1s', do = { partition = [['n1', 'n2'], ['n3']] } },";
    let (kill, step_clock) = ("kill = true, for = '2s'", "step-clock = '+1h', for = '2s'");
    for (first, fault, outcome, expected) in [
        ("", kill, "catch-up-after-start required", 1),
        (partition, kill, "catch-up-after-start required", 0),
        ("", step_clock, "catch-up-after-vote required", 1),
    ] {
        let plan = plan(&format!(
            "{first} {{ at = '1s', on = 'n3', do = {{ {fault} }} }},
            {{ at = '2s', on = 'n1', do = {{ create-clients = 'app', count = 1 }} }},
            {{ at = '5s', do = {{ wait = '100ms' }} }}"
        ));
        assert_eq!(count(&core_mode::run(&plan), outcome), expected, "{first} {fault}");
    }
}

#[test]
fn late_peer_must_be_awaited_only_if_it_responds_within_the_round_timeout() {
    for (pause, expected) in [("4s", 2), ("20s", 0)] {
        let plan = plan(&format!(
            "{{ at = '1s', on = ['n1', 'n2'], do = {{ kill = true, for = '3s' }} }},
            {{ at = '2s', on = 'n3', do = {{ create-clients = 'app', count = 1 }} }},
            {{ at = '3s', on = 'n3', do = {{ pause = true, for = '{pause}' }} }},
            {{ at = '25s', do = {{ wait = '100ms' }} }}"
        ));
        assert_eq!(count(&core_mode::run(&plan), "catch-up-after-start required"), expected, "{pause}");
    }
}

#[test]
fn only_a_forward_clock_jump_is_a_gap() {
    for (shift, expected) in [("+1h", 1), ("-1h", 0)] {
        let plan = plan(&format!(
            "{{ at = '1s', do = {{ partition = [['n1', 'n2'], ['n3']] }} }},
            {{ at = '2s', on = 'n3', do = {{ step-clock = '{shift}' }} }},
            {{ at = '60s', on = 'n3', do = {{ kill = true }} }}"
        ));
        assert_eq!(count(&core_mode::run(&plan), "catch-up-after-jump optional"), expected, "{shift}");
    }
}

#[test]
fn reachable_peers_must_store_a_used_recovery_code_before_the_response() {
    let plan = plan(
        "{ at = '1s', on = 'n1', do = { perform = 'populate' } },
        { at = '3s', on = 'n1', do = { perform = 'add-authenticator', user = 'jan' } },
        { at = '4s', on = 'n1', do = { perform = 'sign-in', user = 'jan' } },
        { do = { wait = '200ms' } }",
    );
    assert_eq!(count(&turmoil_mode::run(&plan).verdict, "wait-after-factor stored"), 2);
}

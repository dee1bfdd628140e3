//! Tests which part of a node's running time the invariants `serving` and `one-way` judge, in both simulated modes.

use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::runner::Verdict;

/// The passing verdicts of both modes for two nodes with short timers.
fn run_in_both_modes(settings: &str, steps: &str) -> [Verdict; 2] {
    let text = format!(
        "story = 's'\nnodes = 2\nstart = 'acquainted'\n{settings}\nstep = [{steps}]\n\
         gossip = {{ interval = '500ms', heartbeat = '2s', round-timeout = '500ms' }}"
    );
    let plan = Plan::parse("plan.toml", &text).expect("a valid plan");

    let verdicts = [core_mode::run(&plan), turmoil_mode::run(&plan).verdict];
    verdicts.iter().for_each(|verdict| assert_eq!(verdict.failure, None));
    verdicts
}

fn verdict_count(verdict: &Verdict, invariant: &str) -> u64 {
    verdict.tally.verdicts().get(invariant).copied().unwrap_or(0)
}

#[test]
fn lost_messages_exempt_no_node_that_serves() {
    let exempt_and_judged = |seconds: u64| {
        let faults = "faults = { lost-requests = 200, lost-replies = 200, corrupt = 100 }";
        run_in_both_modes(faults, &format!("{{ do = {{ wait = '{seconds}s' }} }}"))
            .map(|verdict| (verdict.tally.exemptions("serving"), verdict_count(&verdict, "serving")))
    };

    for (short, long) in exempt_and_judged(10).into_iter().zip(exempt_and_judged(40)) {
        assert_eq!(long.0, short.0);
        // Two nodes run for 600 more units, less the difference in the time until they converge.
        assert!(long.1 > short.1 + 500, "{short:?} {long:?}");
    }
}

#[test]
fn clock_step_exempts_a_node_only_if_it_is_large_and_only_until_the_node_serves_again() {
    for (shift, expected) in [("+2s", 0..1), ("+1h", 20..100)] {
        let steps = format!(
            "{{ at = '3s', on = 'n1', do = {{ step-clock = '{shift}', for = '2s' }} }},
            {{ at = '30s', do = {{ wait = '100ms' }} }}"
        );
        for verdict in run_in_both_modes("", &steps) {
            let exemptions = verdict.tally.exemptions("serving");
            let units: u64 = exemptions.iter().filter(|(cause, _)| cause.starts_with("clock")).map(|(_, n)| n).sum();
            assert!(expected.contains(&units), "{shift}: {exemptions:?}");
        }
    }
}

#[test]
fn one_way_alarm_is_required_only_after_its_time_limit() {
    for (lasts, is_required) in [("10s", false), ("30s", true)] {
        let steps = format!(
            "{{ at = '2s', on = 'n1', do = {{ block-inbound = true, for = '{lasts}' }} }},
            {{ at = '33s', do = {{ wait = '100ms' }} }}"
        );
        for verdict in run_in_both_modes("", &steps) {
            assert_eq!(verdict_count(&verdict, "one-way") > 0, is_required, "{lasts}");
        }
    }
}

//! Tests that a step with `when` starts at its event, and before the node can continue, in both simulated modes.

use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::runner::{PlanEntryResult, Verdict};

/// The first request in turmoil mode signs the administrator in, which is a write of its own. After these steps, the
/// nodes are idle until a step changes something.
const SETTLE: &str = "{ on = 'n1', do = { define-scope = 'first' } }, { do = { wait = '12s' } }";

fn parse(steps: &str) -> Result<Plan, String> {
    let settings = "story = 's'\nnodes = 2\nstart = 'converged'\ngossip = { heartbeat = '8s', part-cells = 1 }";
    Plan::parse("plan.toml", &format!("{settings}\n{steps}")).map_err(|error| error.to_string())
}

/// Runs steps and then expectations on an idle cluster, in both modes.
fn run(steps: &str, expectations: &str) -> [Verdict; 2] {
    let plan = parse(&format!("step = [{SETTLE}, {steps}]\nexpect = [{expectations}]")).expect("the plan is valid");
    let verdicts = [core_mode::run(&plan), turmoil_mode::run(&plan).verdict];
    for (mode, verdict) in ["core", "turmoil"].iter().zip(&verdicts) {
        assert_eq!(verdict.failure, None, "{mode} mode: {steps}");
    }
    verdicts
}

/// The result of the step at this position after [`SETTLE`], whose wait has position 0.
fn result(verdict: &Verdict, position: usize) -> &PlanEntryResult {
    verdict.acts.iter().find(|result| result.act == position + 1).expect("the step has a result")
}

/// Anchors a step, and then defines a scope on n1 without awaiting the response.
fn during_change(step: &str) -> String {
    format!("{step}, {{ at = '0s', on = 'n1', do = {{ define-scope = 'a' }} }}, {{ do = {{ wait = '300ms' }} }}")
}

fn scope_is(node: &str, presence: &str) -> String {
    format!("{{ on = '{node}', scope = {{ id = 'a', is = '{presence}' }} }}")
}

#[test]
fn disk_that_stalls_at_a_write_blocks_it_but_not_once_it_is_durable() {
    for (event, presence) in [("write", "gone"), ("durable", "visible")] {
        let stall = format!("{{ on = 'n1', when = {{ event = '{event}' }}, do = {{ stall-disk = true }} }}");
        run(&during_change(&stall), &scope_is("n1", presence));
    }
}

#[test]
fn node_that_is_killed_at_durable_keeps_the_change_without_having_published_it() {
    let kill = "{ on = 'n1', when = { event = 'durable' }, do = { kill = true, for = '1s' } }";
    let returns = "{ within = '5s', scope = { id = 'a', is = 'visible' } }";
    for verdict in run(&during_change(kill), &format!("{}, {returns}", scope_is("n2", "gone"))) {
        assert_eq!(verdict.tally.group("anchored step"), [("durable".to_owned(), 1)].into());
    }

    let pause = "{ on = 'n1', when = { event = 'durable' }, do = { pause = true } }";
    run(&during_change(pause), &scope_is("n1", "gone"));
}

#[test]
fn partition_at_a_request_loses_the_change_but_not_at_its_reply() {
    for (anchor, presence) in [("event = 'request', on = 'n1'", "gone"), ("event = 'reply', on = 'n2'", "visible")] {
        let partition = format!("{{ when = {{ {anchor} }}, do = {{ partition = [['n1'], ['n2']] }} }}");
        run(&during_change(&partition), &scope_is("n2", presence));
    }
}

#[test]
fn partition_at_a_part_interrupts_the_transfer_to_a_returning_node() {
    for (event, presence) in [("part", "gone"), ("merge", "visible")] {
        let steps = format!(
            "{{ on = 'n2', do = {{ kill = true, for = '1s' }} }},
            {{ on = 'n1', do = {{ create-clients = 'app', count = 20 }} }},
            {{ on = 'n1', do = {{ define-scope = 'a' }} }},
            {{ when = {{ event = '{event}', on = 'n2' }}, do = {{ partition = [['n1'], ['n2']] }} }},
            {{ do = {{ wait = '3s' }} }}"
        );
        for verdict in run(&steps, &scope_is("n2", presence)) {
            assert_eq!(verdict.tally.group("anchored step"), [(event.to_owned(), 1)].into());
        }
    }
}

#[test]
fn steps_start_at_the_stages_of_a_fault_in_order() {
    let marker = |anchor: &str| format!("{{ on = 'n1', when = {{ on = 'n2', {anchor} }}, do = {{ backup = 'b' }} }}");
    let anchors = [
        "event = 'fault'",
        "event = 'fault', delay = '900ms'",
        "event = 'fault-end'",
        "event = 'catch-up'",
        "event = 'caught-up'",
        "event = 'fault', nth = 2",
    ];
    let faults = "{ on = 'n2', do = { kill = true, for = '1s' } }, { do = { wait = '2s' } },
        { on = 'n2', do = { pause = true, for = '10ms' } }, { do = { wait = '1s' } }";

    for verdict in run(&format!("{}, {faults}", anchors.map(marker).join(", ")), "") {
        let killed_ms = result(&verdict, anchors.len() + 1).began_ms;
        let after_ms = [1, 2, 3, 4, 5, 6].map(|position| result(&verdict, position).began_ms - killed_ms);
        assert_eq!([after_ms[0], after_ms[1], after_ms[2], after_ms[5]], [0, 900, 1_000, 2_000]);
        assert!(after_ms.is_sorted() && after_ms[3] < after_ms[4], "{after_ms:?}");
    }
}

#[test]
fn step_whose_event_never_occurs_starts_only_at_its_timeout() {
    let steps = "{ on = 'n1', when = { event = 'start' }, do = { kill = true } },
        { on = 'n1', when = { event = 'start', timeout = '1s' }, do = { pause = true } }";

    for verdict in run(steps, "") {
        assert!(result(&verdict, 1).saw.as_ref().is_ok_and(|saw| saw.contains("its event did not occur")));
        assert_eq!(result(&verdict, 2).began_ms, result(&verdict, 0).ended_ms + 1_000);
        assert_eq!(verdict.tally.group("injected"), [("pause".to_owned(), 1)].into());
    }
}

#[test]
fn anchor_is_saved_with_all_its_keys_and_mistakes_are_rejected() {
    let anchor = r#"when = { event = "queued-write", on = "n2", nth = 2, delay = "5ms", timeout = "1s" }"#;
    let step = format!("[[step]]\n{anchor}\ndo = {{ define-scope = 'a' }}");
    assert!(parse(&step).expect("the plan is valid").to_toml().contains(anchor));

    for (right, wrong, problem) in [
        ("\"n2\"", "\"n3\"", "unknown node `n3`"),
        ("\"n2\"", "[]", "at least one node"),
        ("queued-write", "commit", "`queued-write`"),
        ("define-scope = 'a'", "wait = '1s'", "does not wait"),
        ("do = ", "refused = true\ndo = ", "does not wait"),
    ] {
        let error = parse(&step.replace(right, wrong)).expect_err("the plan is invalid");
        assert!(error.contains(problem), "{error}");
    }
}

#[test]
fn store_fault_counts_only_if_its_point_is_reached() {
    let steps = "{ on = 'n1', do = { fail-at = 'before-snapshot' } },
        { on = 'n1', do = { crash-at = 'after-commit', for = '1s' } },
        { at = '13s', on = 'n1', do = { define-scope = 'read' } },
        { on = 'all', do = { fail-at = 'before-snapshot' }, at = '15s' }";
    let plan = parse(&format!("step = [{SETTLE}, {steps}]")).expect("the plan is valid");
    let verdict = turmoil_mode::run(&plan).verdict;

    let has_effect = |position| result(&verdict, position).saw.as_ref().is_ok_and(|saw| !saw.contains("no effect"));
    assert_eq!([1, 2, 4].map(has_effect), [false, true, false]);
    assert_eq!((verdict.failure, verdict.counts.faults), (None, 1));
}

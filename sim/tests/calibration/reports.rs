//! Compares the counts and warnings of reports with scenarios whose answers are known, and tests the settings that a
//! first scenario relies on.

use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::Plan;

use super::command::simulate;

const HEAD: &str = "story = 's'\nnodes = 2\nstart = 'converged'\ngossip = { heartbeat = '2s', interval = '2s' }\n";

fn plan(text: &str) -> Plan {
    Plan::parse("plan.toml", text).expect("the plan is valid")
}

/// The column of the footer that counts the verdicts of an invariant.
fn verdicts<'a>(report: &'a str, invariant: &str) -> Option<&'a str> {
    let row = report.lines().find_map(|line| line.strip_prefix(&format!("  {invariant} ")))?;
    row.trim_start().split("  ").next()
}

#[test]
fn steps_without_effect_warn_and_are_not_counted() {
    let steps = "step = [
        { on = 'n2', do = { lose-file = 'cluster' } },
        { on = 'n2', do = { pause = true } },
        { do = { partition = [['n1', 'n2']] } },
        { do = { kill = true } },
    ]";
    let scenario = format!("{HEAD}{steps}");

    for mode in ["core", "turmoil"] {
        let report = simulate(&scenario, &["replay", "--world", mode]);
        assert!(report.stdout.contains("\nfaults injected: kill ×"), "{report:?}");
        assert!(!report.stdout.contains("pause ×") && !report.stdout.contains("partition ×"), "{report:?}");
        let lines = Vec::from_iter(report.stderr.lines().filter_map(|warning| warning.split(':').nth(2)));
        assert_eq!(lines, ["6", "7", "8"], "the last step has an effect on n1: {report:?}");
    }
    assert_eq!(core_mode::run(&plan(&scenario)).counts.faults, 2);
    assert!(simulate(&scenario, &["run", "--world", "core"]).stdout.contains("1 of 1 steps"));
}

#[test]
fn footer_counts_revocation_verdicts_only_after_a_revocation() {
    for (mode, action) in [("core", "introspect"), ("core", "revoke"), ("turmoil", "revoke")] {
        let state = if action == "revoke" { "inactive" } else { "active" };
        let entries = format!(
            "step = [
                {{ on = 'n1', do = {{ create-client = 'shop' }} }},
                {{ on = 'n1', do = {{ token = 't', client = 'shop' }} }},
                {{ on = 'n1', do = {{ {action} = 't' }} }},
                {{ on = 'n1', do = {{ introspect = 't' }} }},
            ]
            expect = [{{ within = '5s', converged = true }}, {{ token = {{ id = 't', is = '{state}' }} }}]"
        );

        let report = simulate(&format!("{HEAD}{entries}"), &["replay", "--world", mode]).stdout;
        let is_exercised = verdicts(&report, "revocation").map(|count| count != "not exercised");
        assert_eq!(is_exercised, Some(action == "revoke"), "{report}");
        assert_eq!(verdicts(&report, "expectation"), Some("2 verdicts"), "{report}");
        assert_eq!(verdicts(&report, "convergence"), Some("1 verdict"), "{report}");
        assert_eq!(verdicts(&report, "availability"), (mode == "turmoil").then_some("not exercised"), "{report}");
    }
}

#[test]
fn reports_list_only_timers_that_differ_from_the_defaults() {
    for command in ["run", "replay"] {
        let report = simulate(HEAD, &[command, "--world", "core"]);
        assert!(report.stdout.contains("timers overridden: heartbeat 2s (default 30s)\n"), "{report:?}");

        let report = simulate("story = 's'\nnodes = 1", &[command, "--world", "core"]);
        assert!(report.code == Some(0) && !report.stdout.contains("timers"), "{report:?}");
    }
}

#[test]
fn replay_warns_about_a_gone_scope_that_never_existed() {
    let report = simulate(&format!("{HEAD}expect = [{{ scope = {{ id = 'typo', is = 'gone' }} }}]"), &["replay"]);
    assert!(report.code == Some(0) && report.stderr.contains(":5: no earlier step creates the scope"), "{report:?}");
}

#[test]
fn converged_start_outlasts_clock_skew_and_fails_without_a_network() {
    let skewed = format!(
        "{HEAD}clocks = {{ n1.offset = '+2s', n2.offset = '-1s' }}\nexpect = [{{ ready = true, converged = true }}]"
    );
    assert_eq!(core_mode::run(&plan(&skewed)).failure, None);
    assert_eq!(turmoil_mode::run(&plan(&skewed)).verdict.failure, None);
    assert!(core_mode::run(&plan(&skewed.replace("'converged'", "'cluster'"))).failure.is_some());

    let failure = core_mode::run(&plan(&format!("{HEAD}faults.lost-requests = 1000"))).failure.unwrap();
    assert!(failure.what.starts_with("the cluster did not form"), "{failure:?}");
}

#[test]
fn client_without_auth_is_confidential_only_if_it_must_get_a_token() {
    for (create, refused, passes) in [
        ("create-client = 'shop-1'", false, true),
        ("create-clients = 'shop', count = 1", false, true),
        ("create-client = 'shop-1'", true, true),
        ("create-client = 'shop-1', auth = 'none'", false, false),
    ] {
        let written = plan(&format!(
            "{HEAD}step = [
                {{ on = 'n1', do = {{ {create} }} }},
                {{ on = 'n1', refused = {refused}, do = {{ token = 't', client = 'shop-1' }} }},
            ]"
        ));
        assert_eq!(core_mode::run(&written).failure.is_none(), passes, "{create}");
        assert!(plan(&written.to_toml()).steps().eq(written.steps()), "saving changes {create}");
    }
}

//! Expectations on the admin API and on alarms, and the wording of unmet expectations.

use std::process::Command;

use symbolon_core::replica::ReplicaAlarm;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{Plan, PlanError};

const SETUP: &str = r#"story = "s"
nodes = 1
[[expect]]
within = "10s"
ready = true
[[step]]
do = { create-client = "shop", auth = "client_secret_post", name = "Shop" }
[[step]]
do = { add-user = "eva", password = "correct horse battery" }
[[step]]
do = { login = "eva", password = "correct horse battery", as = "s" }
[[step]]
do = { token = "t", client = "shop" }
"#;

fn parse(entries: &str) -> Result<Plan, PlanError> {
    Plan::parse("p.toml", &format!("{SETUP}{entries}"))
}

/// A plan that ends in one expectation, whose keys are separated by semicolons.
fn expecting(keys: &str) -> Plan {
    parse(&format!("[[expect]]\n{}\n", keys.replace("; ", "\n"))).expect("the plan is valid")
}

fn turmoil_failure(plan: &Plan) -> String {
    turmoil_mode::run(plan).verdict.failure.expect("the expectation is not met").what
}

#[test]
fn unmet_expectation_of_each_kind_states_what_was_expected_and_found() {
    for (keys, message) in [
        ("ready = false", "the node not to be ready, but on n1 it is ready"),
        (r#"client = { id = "shop", is = "gone" }"#, "client shop to be gone, but on n1 it is still present"),
        (
            r#"client = { id = "shop", is = "visible", name = "Mall" }"#,
            r#"client shop to be named "Mall", but on n1 it is named "Shop""#,
        ),
        (r#"scope = { id = "x", is = "visible" }"#, "scope x to be visible, but on n1 it is not found"),
        (r#"token = { id = "t", is = "inactive" }"#, "token t to be inactive, but on n1 it is active"),
        (r#"session = { id = "s", is = "dead" }"#, "session s to be dead, but on n1 it is alive"),
        (r#"user = { id = "eva", is = "gone" }"#, "user eva to be gone, but on n1 the user is enabled"),
        (r#"user = { id = "Eva", is = "gone" }"#, "user Eva to be gone, but on n1 the user is enabled"),
        (r#"alarm = { id = "cloned", is = "raised" }"#, "alarm cloned to be raised, but on n1 no alarm is raised"),
        ("status.fields.issues = false", "the status to have issues = false, but on n1 issues is true"),
        (r#"status.contains.reasons = "store""#, r#"the status to have "store" in reasons, but on n1 reasons is []"#),
        (r#"status.absent = ["jwks.n1"]"#, r#"the status to have no jwks.n1, but on n1 jwks.n1 is ["active"]"#),
    ] {
        let failure = core_mode::run(&expecting(keys)).failure.unwrap();
        assert_eq!(failure.what, format!("line 14: expected {message}"));
    }
}

#[test]
fn api_expectations_match_fields_lists_and_statuses_and_survive_serialization() {
    let plan = parse(
        r#"[[expect]]
for = "200ms"
alarm = { id = "edit_conflict", is = "clear" }
api = { path = "/api/admin/clients/{shop}", fields = { client_name = "Shop" }, absent = ["client_secret"] }
[[expect]]
api.path = "/api/admin/status"
api.fields = { "nodes.0.name" = "n1", "/nodes/0/self" = true, nodes.0.ready.reasons = [] }
api.contains = { nodes = { name = "n1", "ready.ready" = true } }
[[expect]]
api = { path = "/api/admin/users/tom", status = 404 }
"#,
    )
    .unwrap();
    let verdict = turmoil_mode::run(&plan).verdict;
    assert_eq!(verdict.failure, None);
    assert!(verdict.acts[5].saw.as_ref().unwrap().starts_with("sampled "), "{:?}", verdict.acts[5]);
    let entries = |plan: &Plan| Vec::from_iter(plan.acts.iter().map(|entry| entry.what.clone()));
    assert_eq!(entries(&Plan::parse("p.toml", &plan.to_toml()).unwrap()), entries(&plan));
}

#[test]
fn unmet_api_expectation_names_the_node_the_field_and_both_values() {
    for (keys, message) in [
        (r#"users/tom""#, "to return status 200, but on n1 the status is 404"),
        (r#"users/eva", fields = { disabled = true }"#, "to return disabled = true, but on n1 disabled is false"),
        (r#"users/eva", fields = { disable = true }"#, "no field `disable`: the body is an object with the fields "),
        (r#"users/eva", absent = ["groups"]"#, "to return no groups, but on n1 groups is []"),
        (r#"users/eva", absent = ["disabeld"]"#, "there is a similar field `disabled`"),
        (
            r#"users/eva", absent = ["/disable", "groups.0", "nope.x"]"#,
            "no nope.x, but on n1 there is no field `nope`",
        ),
        (r#"status", contains = { nodes = { name = "n2" } }"#, r#"in the closest, nodes.0.name is "n1""#),
    ] {
        let failure = turmoil_failure(&expecting(&format!("api = {{ path = \"/api/admin/{keys} }}")));
        assert!(failure.contains(message), "{failure}");
    }
}

#[test]
fn api_expectation_fails_when_the_response_changes_during_its_period() {
    let plan = parse(
        r#"[[step]]
do = { slow-disk = "1s", for = "5s" }
[[step]]
at = "0s"
do = { delete-user = "eva" }
[[expect]]
for = "5s"
api = { path = "/api/admin/users/eva" }
"#,
    );
    let failure = turmoil_failure(&plan.unwrap());
    assert!(failure.contains("the status is 404, ") && failure.ends_with("ms into the period"), "{failure}");
}

#[test]
fn api_expectation_fails_on_a_late_response_or_a_paused_node() {
    let api = "api = { path = \"/api/admin/users/eva\" }";
    let late = turmoil_failure(&expecting(&format!("within = \"1ms\"; {api}")));
    assert!(late.contains("within 1ms, but the matching response arrived after "), "{late}");
    let plan = parse(&format!("[[step]]\ndo = {{ pause = true, for = \"2s\" }}\n[[expect]]\n{api}")).unwrap();
    assert!(turmoil_failure(&plan).ends_with("on n1 the process is paused"));
}

#[test]
fn long_period_detects_a_brief_violation() {
    let text = r#"story = "s"
nodes = 2
faults.latency = { min = "300ms", max = "300ms" }
expect = [{ within = "60s", ready = true }]
step = [
    { on = "n1", do = { add-user = "eva" } },
    { do = { wait = "20s" } },
    { on = "n1", do = { disable-user = "eva" } },
    { do = { wait = "200ms" } },
    { on = "n1", do = { enable-user = "eva" } },
]
"#;
    let mut plan = Plan::parse("p.toml", text).unwrap();
    plan.acts.extend(expecting(r#"for = "2h"; user = { id = "eva", is = "enabled" }"#).acts.pop());
    let failure = core_mode::run(&plan).failure.unwrap().what;
    assert!(failure.contains("on n2 the user is disabled") && failure.ends_with("into the period"), "{failure}");
}

#[test]
fn late_step_or_paused_node_fails_the_run_with_its_location() {
    let period = "[[expect]]\nfor = \"5s\"\nready = true\n[[step]]\ndo = { disable-user = \"eva\" }\nat =";
    assert_eq!(core_mode::run(&parse(&format!("{period} \"6s\"")).unwrap()).failure, None);
    let pause = "[[step]]\ndo = { pause = true }\n";
    for (entries, message) in [
        (format!("{period} \"3s\""), "line 14: the step on line 17 is due at 3s"),
        (format!("{pause}[[expect]]\nuser = {{ id = \"eva\", is = \"enabled\" }}"), "on n1 the process is paused"),
        (
            format!("{pause}[[step]]\ndo = {{ delete-user = \"eva\" }}"),
            "line 16: delete user eva (on n1): the node is",
        ),
    ] {
        let failure = core_mode::run(&parse(&entries).unwrap()).failure.unwrap().what;
        assert!(failure.contains(message), "{failure}");
    }
}

#[test]
fn released_expectations_that_cannot_fail_pass_with_a_warning() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let expect = "[[expect]]\non = \"n1\"\nconverged = true\nscope = { id = \"zz\", is = \"gone\" }";
    let unawaited = "[[step]]\nat = \"3s\"\non = \"n1\"\ndo = { add-user = \"eva\" }\n[[expect]]\nready = true";
    std::fs::write(&file, format!("story = \"s\"\nnodes = 2\n{expect}\n{unawaited}")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.args(["run", "--world", "core"]).arg(file.path()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    assert!(stderr.contains(":3: no earlier step creates the scope `zz`") && stderr.contains(":3: `converged`"));
    assert!(stderr.contains(":11: the step on line 7 has `at`"), "{stderr}");
}

#[test]
fn unmet_api_expectation_prints_no_secret() {
    for (keys, message) in [
        (r#"clients/{shop}", fields = { client_secret = "hunter2" }"#, "client_secret = <redacted>,"),
        (r#"clients/{shop}", fields = { headers = { x = "hunter2" } }"#, "headers = { x = <redacted> },"),
        (r#"status", fields = { issuer = "https://a/hunter2hunter2hunter2" }"#, r#""https://a/<redacted>","#),
        (r#"users/eva", fields = { passkeys = "0" }"#, r#"passkeys = "0","#),
        // A random value is hidden under any name, also when it is received.
        (r#"status", fields = { "nodes.0.node_id" = "x" }"#, r#"node_id is "<redacted>""#),
    ] {
        let failure = turmoil_failure(&expecting(&format!("api = {{ path = \"/api/admin/{keys} }}")));
        assert!(failure.contains(message) && !failure.contains("hunter2"), "{failure}");
    }
}

#[test]
fn core_mode_refuses_expectations_that_require_http() {
    for keys in [r#"api = { path = "/api/admin/status" }"#, r#"alarm = { id = "edit_conflict", is = "clear" }"#] {
        let unsupported = core_mode::find_unsupported(&expecting(keys)).unwrap();
        assert!(unsupported.line == 14 && unsupported.problem.contains("`--world turmoil`"), "{unsupported:?}");
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/concurrent-edits.toml");
    for command in ["run", "replay"] {
        let arguments = [command, file, "--world", "core"];
        let output = Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(arguments).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && stderr.contains("`--world turmoil`"), "{command}: {stderr}");
    }
}

#[test]
fn core_mode_sees_an_alarm_of_the_replica() {
    let plan = |state: &str| {
        let steps = "[[step]]\non = \"n1\"\ndo = { lose-disk = true, for = \"1s\" }\n\
                     [[step]]\non = \"n2\"\ndo = { kill = true }";
        let alarm =
            format!("[[expect]]\nwithin = \"5s\"\non = \"n1\"\nalarm = {{ id = \"unconfirmed\", is = \"{state}\" }}");
        let start = "story = \"s\"\nnodes = 2\n[[expect]]\nwithin = \"10s\"\nready = true\nconverged = true";
        Plan::parse("p.toml", &format!("{start}\n{steps}\n{alarm}\n")).unwrap()
    };
    assert_eq!(core_mode::run(&plan("raised")).failure, None);
    assert!(core_mode::run(&plan("clear")).failure.unwrap().what.contains("but on n1 it is raised"));
}

#[test]
fn status_has_only_the_log_events_and_audit_entries_of_the_current_scene() {
    let logs = r#"status.fields = { log.changed = {}, audit.create_client.actor = "operator" }"#;
    assert_eq!(core_mode::run(&expecting(logs)).failure, None);
    let failure = core_mode::run(&expecting(&format!("scene = \"Later\"; {logs}"))).failure.unwrap();
    assert!(failure.what.contains("is an empty object"), "{}", failure.what);
}

#[test]
fn invalid_alarm_user_or_path_is_rejected_with_its_cause() {
    for (keys, problem) in [
        (r#"alarm = { id = "edit-conflict", is = "raised" }"#, "did you mean `edit_conflict`?"),
        (r#"alarm = { id = "xyz", is = "clear" }"#, "unknown alarm `xyz`; the alarms are acme_failed, "),
        ("status.fields.reason = []", "unknown status field `reason`; did you mean `reasons`?"),
        ("status = {}", "`status` is empty"),
        (r#"user = { id = "evaa", is = "gone" }"#, "no earlier step creates the user `evaa`"),
        (r#"api = { path = "/api/admin/user/eva", status = 404 }"#, "no route for /api/admin/user/eva"),
        (r#"api = { path = "/readyz" }"#, "`path` must start with /api/admin/"),
        (r#"api = { path = "/api/admin/clients/{shop" }"#, "`path` is not a valid URL path"),
        (r#"api = { path = "/api/admin/clients/{mall}" }"#, "no earlier step creates the client `mall`"),
        (r#"api = { path = "/api/admin/status", status = 40 }"#, "`status` must be from 200 to 599"),
    ] {
        let error = parse(&format!("[[expect]]\n{keys}\n")).unwrap_err();
        assert!(error.line == 14 && error.problem.contains(problem), "{error}");
    }
}

#[test]
fn alarm_codes_match_the_manual_and_core_mode_accepts_exactly_those_of_the_replica() {
    let manual = include_str!("../../docs/reference/readiness.md");
    let rows = manual.split_once("## Alarms").unwrap().1.lines().filter_map(|row| row.split('|').nth(1));
    let mut codes = Vec::from_iter(rows.flat_map(|cell| cell.split('`').skip(1).step_by(2)));
    for code in &codes {
        let plan = expecting(&format!("alarm = {{ id = \"{code}\", is = \"clear\" }}"));
        let is_replica_alarm = ReplicaAlarm::ALL.iter().any(|alarm| alarm.code() == *code);
        assert_eq!(core_mode::find_unsupported(&plan).is_none(), is_replica_alarm, "{code}");
    }

    let problem = parse("[[expect]]\nalarm = { id = \"xyz\", is = \"clear\" }\n").unwrap_err().problem;
    let known = Vec::from_iter(problem.split_once("the alarms are ").unwrap().1.split(", "));
    codes.sort_unstable();
    assert_eq!(known, codes);
}

#[test]
fn expectations_can_name_the_access_tokens_of_a_code() {
    let plan = parse(
        r#"[[step]]
do = { create-client = "game" }
[[step]]
do = { authorize = "c", client = "game", session = "s" }
[[step]]
do = { create-client = "api", auth = "client_secret_post", audits = true }
[[step]]
do = { redeem = "c", as = "first" }
[[step]]
do = { refresh = "c", as = "second" }
[[expect]]
token = { id = "first", by = "api", is = "active" }
[[expect]]
token = { id = "second", by = "api", is = "active" }
[[step]]
do = { disable-user = "eva" }
[[expect]]
token = { id = "second", by = "api", is = "inactive" }
"#,
    );

    let plan = plan.expect("the plan is valid");
    assert_eq!(core_mode::run(&plan).failure, None);
    assert_eq!(turmoil_mode::run(&plan).verdict.failure, None);
}

#[test]
fn failure_on_an_unready_node_lists_its_reasons() {
    let jump = "[[step]]\ndo = { step-clock = '+1h' }\n[[expect]]\nwithin = '5s'\nready = false\n";
    for last in
        ["[[step]]\ndo = { token = 'u', client = 'shop' }", "[[expect]]\nalarm = { id = 'cloned', is = 'raised' }"]
    {
        let plan = parse(&format!("{jump}{last}")).expect("the plan is valid");
        let failure = core_mode::run(&plan).failure.expect("the node is not ready");
        assert!(failure.what.contains(" is not ready (clock"), "{failure:?}");
    }
}

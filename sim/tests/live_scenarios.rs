//! Runs small scenarios against real node processes, covering network faults, restarts, disk faults and timed steps.
//! They use only loopback addresses, and stop every process afterwards.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::time::{Duration, Instant};

use symbolon_sim::modes::live::cluster::NodeConfigError;
use symbolon_sim::modes::live::{ActOutcome, LiveRun, PortSelection, Progress, find_unsupported};
use symbolon_sim::plan::Plan;

/// No plan here may take longer, however busy the machine is.
const TIMEOUT: Duration = Duration::from_secs(90);

const PLAN_HEADER: &str = r#"
story = "A test."
gossip = { interval = "200ms", heartbeat = "1s", round-timeout = "1s" }
"#;

struct NoProgress;

impl Progress for NoProgress {
    fn tell(&self, _passed: Duration, _whole: Duration, _requests: u64, _failures: u64) {}
}

fn plan(text: &str) -> Plan {
    Plan::parse("test.toml", &format!("{PLAN_HEADER}{text}")).unwrap()
}

/// Runs the plan to its end, and returns the results of all acts and of the final heal.
async fn run(text: &str) -> Vec<ActOutcome> {
    let run = async {
        let plan = plan(text);
        assert_eq!(find_unsupported(&plan), None);
        let (mut live, started) = LiveRun::start(&plan, PortSelection::Auto, true).await.unwrap();
        let mut outcomes = vec![started];
        for act in &plan.acts {
            outcomes.extend(live.run_act(act, &NoProgress).await);
            if outcomes.iter().any(|outcome| outcome.saw.is_err()) {
                return (outcomes, live);
            }
        }
        outcomes.extend(live.finish().await);
        (outcomes, live)
    };
    let (outcomes, live) = tokio::time::timeout(TIMEOUT, run).await.expect("in time");
    live.cluster().stop_all().await.unwrap();
    outcomes
}

/// Runs a plan that must pass.
async fn assert_passes(text: &str) -> Vec<ActOutcome> {
    let outcomes = run(text).await;
    let failed: Vec<_> = outcomes.iter().filter(|outcome| outcome.saw.is_err()).collect();
    assert!(failed.is_empty(), "{failed:#?}");
    outcomes
}

#[tokio::test(flavor = "multi_thread")]
async fn partitioned_nodes_sync_through_a_bridge_and_deletion_wins() {
    assert_passes(
        r#"
        nodes = 4
        faults = { latency = { min = "1ms", max = "10ms" } }
        [[step]]
        on = "n1"
        do = { create-client = "shop" }
        [[expect]]
        within = "5s"
        client = { id = "shop", is = "visible" }
        [[step]]
        do = { partition = [["n1", "n2"], ["n3", "n4"]] }
        [[step]]
        on = "n1"
        do = { delete-client = "shop" }
        [[step]]
        on = "n4"
        do = { edit-client = "shop", name = "Shop 2" }
        [[step]]
        do = { wait = "2s" }
        [[expect]]
        on = "n2"
        client = { id = "shop", is = "gone" }
        [[expect]]
        on = "n3"
        client = { id = "shop", is = "visible", name = "Shop 2" }
        [[step]]
        do = { heal = true }
        [[step]]
        do = { partition = [["n1", "n2"], ["n2", "n3"], ["n3", "n4"]] }
        [[expect]]
        within = "10s"
        client = { id = "shop", is = "gone" }
        converged = true
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cuts_and_clogs_affect_only_one_direction() {
    assert_passes(
        r#"
        nodes = 2
        [[step]]
        do = { wait = "2s" }                # until nobody has a round under way, which the cut would hold up
        [[step]]
        on = "n1"
        do = { cut = "n2", for = "3s" }
        [[step]]
        on = "n1"
        do = { define-scope = "unheard" }
        [[step]]
        on = "n2"
        do = { define-scope = "heard" }
        [[expect]]
        within = "5s"
        on = "n1"
        scope = { id = "heard", is = "visible" }
        [[expect]]
        on = "n2"
        scope = { id = "unheard", is = "gone" }
        [[expect]]
        within = "8s"
        on = "n2"
        scope = { id = "unheard", is = "visible" }
        [[step]]
        on = ["n1", "n2"]
        do = { clog = "n2" }
        [[step]]
        on = "n1"
        do = { define-scope = "late" }
        [[step]]
        do = { wait = "1500ms" }
        [[expect]]
        on = "n2"
        scope = { id = "late", is = "gone" }
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_and_changes_outlive_a_rolling_restart() {
    assert_passes(
        r#"
        nodes = 3
        [[step]]
        on = "n1"
        do = { create-client = "shop", auth = "client_secret_post" }
        [[expect]]
        within = "5s"
        client = { id = "shop", is = "visible" }
        [[step]]
        on = "n1"
        do = { token = "t", client = "shop" }
        [[step]]
        on = "n1"
        do = { stop = true, for = "300ms" }
        [[step]]
        on = "n2"
        do = { edit-client = "shop", name = "Shop 1" }
        [[expect]]
        within = "10s"
        ready = true
        client = { id = "shop", is = "visible", name = "Shop 1" }
        [[step]]
        on = "n2"
        do = { kill = true }
        [[step]]
        on = "n3"
        do = { edit-client = "shop", name = "Shop 2" }
        [[step]]
        on = "n2"
        do = { restart = true }
        [[step]]
        on = "n3"
        do = { pause = true, for = "500ms" }
        [[expect]]
        within = "10s"
        ready = true
        client = { id = "shop", is = "visible", name = "Shop 2" }
        token = { id = "t", is = "active" }
        converged = true
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_survives_lost_torn_restored_slow_and_full_disks() {
    let outcomes = assert_passes(
        r#"
        nodes = 3
        [[step]]
        on = "n1"
        do = { create-client = "shop", auth = "client_secret_post" }
        [[step]]
        do = { backup = "old" }
        [[step]]
        on = "n1"
        do = { token = "t", client = "shop" }
        [[step]]
        on = "n1"
        do = { revoke = "t" }
        [[expect]]
        within = "5s"
        token = { id = "t", is = "inactive" }
        [[step]]
        on = "n1"
        do = { restore-backup = "old", for = "100ms" }
        [[step]]
        on = "n2"
        do = { lose-disk = true, for = "100ms" }
        [[expect]]
        within = "15s"
        token = { id = "t", is = "inactive" }
        client = { id = "shop", is = "visible" }
        ready = true
        [[step]]
        on = "n3"
        do = { tear-disk = true, for = "100ms" }
        [[expect]]
        within = "15s"
        ready = true
        converged = true
        [[step]]
        on = "n1"
        do = { slow-disk = "500ms", for = "2s" }
        [[step]]
        on = "n1"
        do = { define-scope = "slow" }
        [[step]]
        on = "n2"
        do = { fail-disk = true }
        "#,
    )
    .await;
    assert_eq!(outcomes.last().unwrap().saw.as_deref(), Ok("digests match"));
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_full_disk_rejects_writes() {
    assert_passes(
        r#"
        nodes = 1
        [[step]]
        do = { fail-disk = true, for = "3s" }
        [[step]]
        refused = true
        do = { define-scope = "nowhere" }
        [[expect]]
        ready = false
        [[expect]]
        within = "10s"
        ready = true
        [[expect]]
        scope = { id = "nowhere", is = "gone" }
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn key_session_and_forged_frame_steps_pass_in_live_mode() {
    let outcomes = assert_passes(
        r#"
        nodes = 3
        absent = ["n3"]
        faults = { lost-requests = 100, lost-replies = 100, silent = 500, twice = 200, corrupt = 100, truncated = 50, bandwidth = 256 }
        [[step]]
        on = "n1"
        do = { create-client = "shop", auth = "client_secret_post" }
        [[step]]
        on = "n1"
        do = { token = "t", client = "shop" }
        [[step]]
        on = "n1"
        do = { login = "alice", password = "alice123", as = "s" }
        [[step]]
        on = "n1"
        do = { rotate-secret = "shop" }
        [[step]]
        on = "n1"
        do = { withdraw-key = "n1" }
        [[step]]
        on = "n1"
        do = { end-sessions = "alice" }
        [[step]]
        on = "n3"
        do = { restart = true }
        [[expect]]
        within = "20s"
        token = { id = "t", is = "inactive" }
        session = { id = "s", is = "dead" }
        [[step]]
        on = "n2"
        do = { replay = 5 }
        [[step]]
        on = "n2"
        do = { forge = "tampered" }
        [[step]]
        on = "n2"
        do = { forge = "truncated" }
        [[step]]
        on = "n2"
        do = { forge = "noise" }
        [[step]]
        on = "n2"
        do = { forge = "oversized" }
        [[step]]
        on = "n2"
        do = { accept-clock = true }
        [[step]]
        on = "n2"
        do = { rotate-key = true }
        "#,
    )
    .await;
    let end = &outcomes[outcomes.len() - 1];
    assert_eq!((end.on.as_str(), end.saw.as_deref()), ("all", Ok("digests match")));
}

#[tokio::test(flavor = "multi_thread")]
async fn timed_step_starts_without_waiting_and_blocks_the_next_untimed_step() {
    let begin = Instant::now();
    let outcomes = assert_passes(
        r#"
        nodes = 1
        [[step]]
        do = { create-client = "shop", auth = "client_secret_post" }
        [[step]]
        at = "500ms"
        do = { traffic = "3s", clients = ["shop"], loops = 1 }
        [[step]]
        at = "1s"
        do = { wait = "1s" }
        [[step]]
        do = { define-scope = "read" }
        "#,
    )
    .await;
    let order: Vec<_> = outcomes[2..5].iter().map(|outcome| outcome.title.as_str()).collect();
    assert_eq!(order, ["wait 1s", "define scope read", "generate traffic from 1 clients"]);
    assert!(begin.elapsed() > Duration::from_millis(3500), "the end comes after all that is under way");
}

/// Traffic that keeps running while n1 is killed. Each traffic step is as short as possible: one round.
fn traffic_during_a_kill(failover: bool) -> String {
    format!(
        r#"
        nodes = 2
        [[step]]
        on = "n1"
        do = {{ create-client = "shop", auth = "client_secret_post" }}
        [[expect]]
        within = "30s"
        converged = true
        [[step]]
        do = {{ traffic = "1ms", clients = ["shop"], loops = 1, gap = "10ms", failover = {failover}, keep-running = true }}
        [[step]]
        on = "n1"
        do = {{ kill = true }}
        [[step]]
        do = {{ traffic = "1ms", clients = ["shop"], loops = 1, failover = {failover} }}
        "#
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn traffic_survives_a_killed_node_only_with_failover() {
    let outcomes = assert_passes(&traffic_during_a_kill(true)).await;
    let summary = outcomes[5].saw.as_ref().unwrap();
    assert!(summary.contains("retries") && !summary.contains(": 0;"), "{summary}");
    let outcomes = run(&traffic_during_a_kill(false)).await;
    assert!(outcomes[5].saw.is_err(), "{outcomes:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn failure_of_running_traffic_is_reported_by_the_next_traffic_step() {
    let outcomes = run(r#"
        nodes = 1
        [[step]]
        do = { create-client = "shop", auth = "client_secret_post" }
        [[step]]
        do = { traffic = "1ms", clients = ["shop"], loops = 1, gap = "10ms", failover = true, keep-running = true }
        [[step]]
        do = { kill = true }
        [[step]]
        do = { restart = true }
        [[step]]
        do = { traffic = "1ms", clients = ["shop"], loops = 1 }
        "#)
    .await;
    assert!(outcomes[5].saw.as_ref().is_err_and(|error| error.contains("requests failed")), "{outcomes:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_excluded_from_the_heal_stay_isolated() {
    let outcomes = assert_passes(
        r#"
        nodes = 3
        heals = ["n1", "n2"]
        [[step]]
        on = "n3"
        do = { kill = true }
        [[step]]
        on = "n1"
        do = { define-scope = "read" }
        "#,
    )
    .await;
    assert_eq!(outcomes.last().unwrap().on, "n1 n2");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsupported_plan_is_rejected_before_live_nodes_start() {
    let said =
        |text: &str| find_unsupported(&plan(text)).map(|cannot| (cannot.line, cannot.problem)).unwrap_or_default();
    let step = said("nodes = 1\n[[step]]\ndo = { wait = \"1s\" }\n[[step]]\ndo = { step-clock = \"+1h\" }\n");
    assert!(step.0 == 7 && step.1.starts_with("`step-clock` is not supported in live mode"), "{step:?}");
    let slow = said("nodes = 1\n[[step]]\ndo = { slow-disk = \"5s\" }\n");
    assert!(slow.1.contains("SQLite fails a commit"), "{slow:?}");
    let clocks = said("nodes = 1\nclocks.n1 = { offset = \"+1s\" }\n");
    assert!(clocks.1.contains("this machine's clock"), "{clocks:?}");
    let parts = find_unsupported(
        &Plan::parse("test.toml", "story = \"A test.\"\nnodes = 1\ngossip.part-cells = 2\n").unwrap(),
    );
    let parts = parts.map(|cannot| cannot.problem).unwrap_or_default();
    assert!(parts.contains("`gossip.part-cells`"), "{parts:?}");

    for (text, key) in [
        ("nodes = 1\ntokens = { key-lifetime = \"6s\" }\n", "tokens.key_lifetime_s"),
        ("nodes = 1\ntokens = { access-ttl = \"1500ms\" }\n", "tokens.access-ttl"),
    ] {
        let error = LiveRun::start(&plan(text), PortSelection::Auto, true).await.err().unwrap();
        assert!(error.is::<NodeConfigError>() && error.to_string().contains(key), "{error:#}");
    }
}

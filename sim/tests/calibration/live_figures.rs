//! Calibrates the figures of live mode and of `symbolon status` against known outages of real nodes.

#![allow(clippy::unwrap_used, reason = "a failure in a helper fails the test")]

use std::time::{Duration, Instant};

use serde_json::Value;
use symbolon_sim::client::api::Session;
use symbolon_sim::modes::live::{ActOutcome, LiveRun, PASSWORD, PortSelection, Progress, USER};
use symbolon_sim::plan::Plan;
use symbolon_sim::report::NodeRecord;

use super::startup::AWAIT_STARTUP_WRITES;
use crate::common::poll_until;

const PATIENCE: Duration = Duration::from_secs(20);

/// Two converged nodes with a client.
const SETUP: &str = r#"
    story = "A calibration."
    nodes = 2
    [[step]]
    on = "n1"
    do = { create-client = "shop", auth = "client_secret_post" }
    [[expect]]
    within = "30s"
    converged = true
"#;

struct NoProgress;

impl Progress for NoProgress {
    fn tell(&self, _elapsed: Duration, _total: Duration, _requests: u64, _failures: u64) {}
}

/// Runs the entries after [`SETUP`], and leaves their faults in place. Only the last entry may fail.
async fn run(entries: &str) -> (LiveRun, Vec<ActOutcome>) {
    run_after(entries, async |_| ()).await
}

/// Like [`run`], and calls `prepare` before the first entry.
async fn run_after(entries: &str, prepare: impl AsyncFnOnce(&LiveRun)) -> (LiveRun, Vec<ActOutcome>) {
    let plan = Plan::parse("calibration.toml", &format!("{SETUP}{entries}")).unwrap();
    let (mut live, _) = LiveRun::start(&plan, PortSelection::Auto, false).await.unwrap();
    prepare(&live).await;

    let mut outcomes: Vec<ActOutcome> = Vec::new();
    for entry in &plan.acts {
        assert!(outcomes.iter().all(|outcome| outcome.saw.is_ok()), "{outcomes:#?}");
        outcomes.extend(live.run_act(entry, &NoProgress).await);
    }
    (live, outcomes)
}

fn last_result(outcomes: &[ActOutcome]) -> Result<String, String> {
    outcomes.last().unwrap().saw.clone()
}

/// The number that follows `label` in a result.
fn figure(text: &str, label: &str) -> f64 {
    let (_, rest) = text.split_once(label).unwrap_or_else(|| panic!("no {label:?} in {text:?}"));
    rest.split([' ', ';', '–']).next().unwrap().replace(',', "").parse().unwrap()
}

async fn sign_in(live: &LiveRun) -> Session {
    live.cluster().nodes()[0].api.login(USER, PASSWORD).await.unwrap()
}

/// The value of a metric that n1 exports once.
async fn metric(live: &LiveRun, session: &Session, name: &str) -> u64 {
    let body = live.cluster().nodes()[0].api.get(Some(session), "/metrics").await.unwrap().body;
    let text = String::from_utf8_lossy(&body);
    let line = text.lines().find(|line| line.starts_with(name)).unwrap();
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

/// The health and lag that `symbolon status` on one of the two nodes shows for the other.
async fn peer_status(live: &LiveRun, queried: usize) -> [String; 2] {
    let output = live.cluster().nodes()[queried].command().args(["--json", "status"]).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let rows: Value = serde_json::from_slice(&output.stdout).unwrap();
    ["health", "lag"].map(|field| rows[1 - queried][field].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn status_metrics_and_convergence_include_revocations() {
    let entries = r#"
        [[step]]
        on = "n1"
        do = { token = "t", client = "shop" }
        [[step]]
        do = { partition = [["n1"], ["n2"]] }
        [[step]]
        on = "n1"
        do = { revoke = "t" }
        [[expect]]
        converged = false
        [[expect]]
        converged = true
        "#;
    // A sign-in during the partition would add to the lag.
    let mut session = None;
    let prepare = async |live: &LiveRun| session = Some(sign_in(live).await);
    let (mut live, outcomes) = run_after(&format!("{AWAIT_STARTUP_WRITES}{entries}"), prepare).await;
    assert!(last_result(&outcomes).unwrap_err().contains("n1 and n2 differ"));
    let session = session.unwrap();

    poll_until(PATIENCE, "a round fails", async || {
        metric(&live, &session, "symbolon_peer_consecutive_failures").await > 0
    })
    .await;
    assert_eq!(metric(&live, &session, "symbolon_peer_lag_changes").await, 1);
    assert_eq!(metric(&live, &session, "symbolon_peer_lag_ops").await, 0);
    assert_eq!(peer_status(&live, 0).await, ["needs_attention", "1 change"]);
    // n2 has nothing to send, so only the digests show that it lacks the revocation.
    assert_ne!(peer_status(&live, 1).await[0], "healthy");

    last_result(&live.finish().await).unwrap();
    poll_until(PATIENCE, "the lag ends", async || metric(&live, &session, "symbolon_peer_lag_changes").await == 0)
        .await;
    poll_until(PATIENCE, "n2 is healthy", async || peer_status(&live, 0).await == ["healthy", "0 changes"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn latency_and_success_include_attempts_at_a_frozen_node() {
    // The step completes one round. Both of its requests wait 1.5 s for n1, and then succeed on n2.
    let (live, outcomes) = run(r#"
        [[step]]
        on = "n1"
        do = { pause = true }
        [[step]]
        do = { traffic = "1ms", clients = ["shop"], loops = 1, failover = true, timeout = "1500ms" }
        "#)
    .await;
    let one_timeout_ms = 1500.0..3000.0;

    let summary = last_result(&outcomes).unwrap();
    for label in ["p50 ", "p99 ", "max ", "between responses: "] {
        assert!(one_timeout_ms.contains(&figure(&summary, label)), "{summary}");
    }

    let [frozen, running] =
        [0, 1].map(|index| NodeRecord::from_stats("", &live.traffic()[index], &Default::default()));
    assert_eq!((frozen.attempts, frozen.successes, frozen.retries), (2, 0, 2));
    assert_eq!((running.attempts, running.successes, running.retries), (2, 2, 0));
    for latency_ms in [frozen.end_to_end_p50_ms, frozen.end_to_end_p99_ms, frozen.end_to_end_max_ms] {
        assert!(one_timeout_ms.contains(&latency_ms.unwrap()), "{frozen:?}");
    }
    assert_eq!(running.end_to_end_max_ms, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn time_until_an_expectation_is_met_follows_a_known_delay() {
    let (_live, outcomes) = run(r#"
        [[step]]
        on = "n1"
        do = { clog = "n2", for = "3s" }
        [[step]]
        on = "n1"
        do = { define-scope = "read" }
        [[expect]]
        on = "n2"
        within = "30s"
        scope = { id = "read", is = "visible" }
        "#)
    .await;
    let [.., clog, write, expectation] = &outcomes[..] else { panic!("{outcomes:#?}") };
    let delay_ms = 3000.0 - (clog.elapsed + write.elapsed).as_secs_f64() * 1000.0;

    let interval = last_result(&outcomes).unwrap();
    let lower_ms = figure(&interval, "n2 ");
    let upper_ms = figure(&interval, "–");
    assert!(lower_ms > delay_ms / 2.0 && lower_ms < upper_ms, "{interval}");
    assert!(upper_ms > delay_ms * 0.9 && upper_ms <= expectation.elapsed.as_millis() as f64 + 1.0, "{interval}");
}

#[tokio::test(flavor = "multi_thread")]
async fn matching_response_after_the_deadline_fails() {
    let (_live, outcomes) = run(r#"
        [[step]]
        on = "n1"
        do = { pause = true, for = "2s" }
        [[expect]]
        within = "100ms"
        client = { id = "shop", is = "visible" }
        "#)
    .await;
    let error = last_result(&outcomes).unwrap_err();
    assert!(figure(&error, "arrived after ") > 1000.0, "{error}");
}

/// Returns how long after a fault n1's round with n2 fails, with a round timeout of 8 s.
async fn time_until_a_round_fails(fault: &str) -> Duration {
    let (live, outcomes) = run(&format!(
        r#"
        {AWAIT_STARTUP_WRITES}
        [[step]]
        {fault}
        [[step]]
        on = "n1"
        do = {{ define-scope = "read" }}
        [gossip]
        round-timeout = "8s"
        [faults]
        silent = 1000
        "#
    ))
    .await;
    last_result(&outcomes).unwrap();

    // A periodic round may start between the fault and the change.
    let began = Instant::now() - outcomes.iter().rev().take(2).map(|outcome| outcome.elapsed).sum::<Duration>();
    let session = sign_in(&live).await;
    while metric(&live, &session, "symbolon_peer_consecutive_failures").await == 0 {
        assert!(began.elapsed() < PATIENCE, "no round failed");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    began.elapsed()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; SLOW=1 runs it"]
async fn silent_faults_cause_no_error_before_the_senders_timeout() {
    let (partitioned, frozen) = tokio::join!(
        time_until_a_round_fails(r#"do = { partition = [["n1"], ["n2"]] }"#),
        time_until_a_round_fails("on = \"n2\"\ndo = { pause = true }"),
    );
    assert!(partitioned.min(frozen) > Duration::from_secs(7), "{partitioned:?} {frozen:?}");
}

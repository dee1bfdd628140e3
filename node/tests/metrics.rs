//! Tests the Prometheus metrics for sign-ins, tokens, capacity and failed disk writes.

use crate::common::wait::wait_for;
use crate::common::{TestNode, init_node_dir};

/// A sample of the Prometheus text, by its name with all labels.
struct MetricSamples(String);

impl MetricSamples {
    async fn scrape(world: &TestNode) -> MetricSamples {
        let answer = world.metrics().await.expect(200);
        MetricSamples(String::from_utf8(answer.body.to_vec()).expect("text"))
    }

    fn get(&self, name: &str) -> Option<f64> {
        let line = self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
        Some(line.parse().expect("a number"))
    }

    #[track_caller]
    fn value(&self, name: &str) -> f64 {
        self.get(name).unwrap_or_else(|| panic!("there is no {name} in {}", self.0))
    }
}

/// Polls the metrics until the condition holds, and returns them.
async fn eventually(world: &TestNode, condition: impl Fn(&MetricSamples) -> bool) -> MetricSamples {
    wait_for("the metrics meet the condition", async || {
        let now = MetricSamples::scrape(world).await;
        condition(&now).then_some(now)
    })
    .await
}

#[tokio::test]
async fn sign_ins_and_tokens_are_counted_by_method_and_outcome() {
    let world = TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__DIRECT", "true")]).await;
    let begin = MetricSamples::scrape(&world).await;
    let (right, wrong) = (
        r#"symbolon_sign_ins_total{way="password",outcome="ok"}"#,
        r#"symbolon_sign_ins_total{way="password",outcome="bad_credentials"}"#,
    );
    assert_eq!((begin.value(right), begin.value(wrong)), (0.0, 0.0), "a first event has to be an increase");

    world.login("alice", "wrong").await.expect(401);
    world.login("hunter2", "alice").await.expect(401);
    world.login("alice", "alice123").await.expect(200);
    let (id, secret) = world.create_client("client_secret_post").await;
    let form = format!("grant_type=client_credentials&client_id={id}&client_secret=");
    world.post_form("/token", None, &(form.clone() + &secret)).await.expect(200);
    world.post_form("/token", None, &(form + "wrong")).await.expect(401);
    world.post_form("/token", None, "grant_type=eva").await.expect(401);
    world.json("POST", "/api/auth/logout", None).await.expect(204);

    // The entries of collections are counted once a second.
    let end = eventually(&world, |now| now.value("symbolon_apps") == 1.0).await;
    assert_eq!((end.value(right), end.value(wrong)), (1.0, 2.0));
    let token = |grant: &str, outcome: &str| {
        end.value(&format!(r#"symbolon_tokens_total{{grant="{grant}",outcome="{outcome}"}}"#))
    };
    assert_eq!(token("client_credentials", "ok"), 1.0);
    assert_eq!(token("client_credentials", "invalid_client"), 1.0);
    assert_eq!(token("unknown", "invalid_client"), 1.0, "callers make no labels");
    assert_eq!(end.value(r#"symbolon_sessions_ended_total{of="session"}"#), 1.0);
    assert_eq!(end.value("symbolon_users"), 2.0);
    assert!(end.value("symbolon_database_bytes") > 4096.0 && end.value("symbolon_disk_free_bytes") > 4096.0);
    assert!(!end.0.contains("hunter2") && !end.0.contains(&id), "{}", end.0);
    let info = end.0.lines().find(|line| line.starts_with("symbolon_node_info{")).expect("it says who it is");
    assert!(info.contains(r#"name="node""#) && info.contains("version="), "{info}");
    world.stop().await;
}

#[tokio::test]
async fn disk_failures_appear_in_metrics_during_and_after_the_outage() {
    let world = TestNode::start_plain().await;
    assert_eq!(MetricSamples::scrape(&world).await.value("symbolon_persist_errors_total"), 0.0);
    world.gate.report_disk_failure();
    let is_told = |now: &MetricSamples| now.value("symbolon_persist_errors_total") == 1.0;
    let failing = eventually(&world, |now| now.value("symbolon_ready") == 0.0 && is_told(now)).await;
    assert!(failing.0.contains(r#"symbolon_not_ready{reason="store"#), "{}", failing.0);
    world.wait_until_ready().await;
    let well = MetricSamples::scrape(&world).await;
    assert_eq!((well.value("symbolon_ready"), well.value("symbolon_persist_errors_total")), (1.0, 1.0));
    assert!(!well.0.contains("symbolon_not_ready"), "what is gone leaves no line: {}", well.0);
    world.stop().await;
}

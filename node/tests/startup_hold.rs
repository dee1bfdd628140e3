//! A starting node delays client requests until it is ready, and answers probes and peers meanwhile.

use std::time::Duration;

use tokio::time::Instant;

use crate::common::{TestNode, WriteGate};

/// Restarts a node that cannot become ready until its writes are released. Returns it with a token request, and the
/// time before its start.
async fn restart_with_blocked_writes() -> (TestNode, String, Instant) {
    let node = TestNode::start_plain().await;
    node.login("alice", "alice123").await.expect(200);
    let (id, secret) = node.create_client("client_secret_post").await;
    let dir = node.stop().await;
    let gate = WriteGate::default();
    gate.block_writes();
    let started = Instant::now();
    let node = TestNode::spawn(dir, &[("SYMBOLON_HTTP__PLAIN", "true")], gate).await;
    (node, format!("client_id={id}&client_secret={secret}&grant_type=client_credentials"), started)
}

#[tokio::test]
async fn request_to_a_starting_node_succeeds_once_the_node_is_ready() {
    // An overloaded machine may need longer than the hold for these steps, and the attempt then proves nothing.
    for _ in 0..5 {
        let (node, form, started) = restart_with_blocked_writes().await;
        let release = async {
            node.get("/readyz").await.expect(503);
            node.get("/livez").await.expect(200);
            node.get("/api/gossip/stats").await;
            node.gate.release_writes();
        };
        let (response, ()) = tokio::join!(node.post_form("/token", None, &form), release);
        let is_conclusive = response.status == 200 || started.elapsed() < Duration::from_secs(2);
        node.stop().await;
        if is_conclusive {
            response.expect(200);
            return;
        }
    }
    panic!("the request failed in every attempt: are probes or peers delayed too?");
}

#[tokio::test]
async fn node_that_stays_unready_returns_503_after_the_hold() {
    let (node, form, _) = restart_with_blocked_writes().await;
    node.post_form("/token", None, &form).await.expect_error(503, "temporarily_unavailable");
    node.gate.release_writes();
    node.wait_until_ready().await;
    node.post_form("/token", None, &form).await.expect(200);
    node.stop().await;
}

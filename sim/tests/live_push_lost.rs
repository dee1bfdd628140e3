//! Tests that a change replicates within a heartbeat when its push is lost, and that a paused peer delays no other
//! node.

use crate::common;
use std::time::{Duration, Instant};

use crate::common::HEARTBEAT;
use symbolon_sim::plan::action::Auth;

/// The extra time that is allowed on each time limit, because the machine may be busy.
const TIMEOUT_SLACK: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn change_replicates_within_a_heartbeat_after_a_lost_push() {
    let (cluster, admins) = common::cluster(2, true).await;
    let [first, second] = cluster.nodes() else { panic!("two nodes") };
    let network = cluster.network().unwrap();
    // No request reaches the second node from now on; it can only send requests of its own.
    network.block_inbound(1);
    for _ in 0..3 {
        let client = first.api.create_client(&admins[0], "unheard", Auth::None, "").await.unwrap();
        common::await_client(&second.api, &admins[1], &client.id, HEARTBEAT + TIMEOUT_SLACK).await;
    }
    common::poll_until(HEARTBEAT + TIMEOUT_SLACK, "the first node was refused", async || {
        network.blocked_request_count() > 0
    })
    .await;
    network.unblock_inbound(1);
    let client = first.api.create_client(&admins[0], "heard", Auth::None, "").await.unwrap();
    common::await_client(&second.api, &admins[1], &client.id, HEARTBEAT + TIMEOUT_SLACK).await;
    cluster.stop_all().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_peer_delays_no_other_node_and_catches_up_on_resume() {
    // Waiting for the paused peer would take a round timeout. A long one distinguishes that from a busy machine.
    let round_timeout = Duration::from_secs(60);
    let limit = round_timeout / 2;
    let (cluster, admins) = common::cluster_with_round_timeout(3, false, Some(round_timeout)).await;
    let frozen = &cluster.nodes()[1];
    frozen.pause().await.unwrap();
    let begin = Instant::now();
    let writer = &cluster.nodes()[0].api;
    let mut clients = Vec::new();
    for _ in 0..5 {
        let client = writer.create_client(&admins[0], "meanwhile", Auth::ClientSecretBasic, "").await.unwrap();
        common::await_client(&cluster.nodes()[2].api, &admins[2], &client.id, limit).await;
        let token = writer.request_client_token(&client, None).await.unwrap();
        assert!(cluster.nodes()[2].api.introspect(&client, &token).await.unwrap(), "tokens go on");
        clients.push(client);
    }
    assert!(begin.elapsed() < limit, "a frozen peer held the others up: {:?}", begin.elapsed());
    frozen.resume().await.unwrap();
    for client in &clients {
        common::await_client(&cluster.nodes()[1].api, &admins[1], &client.id, limit).await;
    }
    cluster.stop_all().await.unwrap();
}

//! Gossip over HTTP under interference: valid frames get through, and a node that its peers reject reports it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_server::runtime::handle::{Handle, QUEUE_CAPACITY, ReplyError, SharedState};
use symbolon_server::telemetry::{EventLogger, Metrics};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use crate::common::wait::wait_until;
use crate::common::{TEST_TIMEOUT, TestNode, init_node_dir};

/// Peers get through within a second. Busy machines that run tests get more time.
const GOSSIP_TIMEOUT: Duration = Duration::from_secs(5);

async fn connect(from: &str, to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(SocketAddr::new(from.parse().expect("an address"), 0)).expect("a loopback address");
    socket.connect(to).await.expect("it listens")
}

/// Begins to upload the longest frame, and stops after `bytes` bytes. A node without room for it may refuse.
async fn start_stalled_upload(from: &str, to: SocketAddr, bytes: usize) -> TcpStream {
    let mut stream = connect(from, to).await;
    let head = format!(
        "POST /api/gossip/sync HTTP/1.1\r\nHost: a\r\nContent-Type: application/pkcs7-mime\r\n\
         Content-Length: {MAX_FRAME_BYTES}\r\nExpect: 100-continue\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await.expect("it reads");
    let mut says = [0; b"HTTP/1.1 100 Continue\r\n\r\n".len()];
    tokio::time::timeout(TEST_TIMEOUT, stream.read_exact(&mut says)).await.expect("in time").expect("an answer");
    stream.write_all(&vec![0x30; bytes]).await.ok();
    stream
}

/// The response to a short upload that is not a valid frame: `malformed` if it reached the replica.
async fn upload_invalid_frame(from: &str, to: SocketAddr) -> String {
    let mut stream = connect(from, to).await;
    let request = "POST /api/gossip/sync HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
                   Content-Type: application/pkcs7-mime\r\nContent-Length: 4\r\n\r\njunk";
    stream.write_all(request.as_bytes()).await.expect("it reads");
    let mut answer = String::new();
    tokio::time::timeout(TEST_TIMEOUT, stream.read_to_string(&mut answer)).await.expect("in time").expect("text");
    answer
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires several loopback addresses")]
async fn upload_reserves_memory_only_for_received_bytes() {
    let world = TestNode::start_plain().await;
    let mut stalled = Vec::new();
    for _ in 0..100 {
        stalled.push(start_stalled_upload("127.0.0.1", world.node.address, 1).await);
    }
    for from in ["127.0.0.2", "127.0.0.1"] {
        let answer = upload_invalid_frame(from, world.node.address).await;
        assert!(answer.contains(r#""error":"malformed""#), "{from}: {answer}");
    }
    for mut stream in stalled {
        let mut answer = vec![0; 12];
        tokio::time::timeout(TEST_TIMEOUT, stream.read_exact(&mut answer))
            .await
            .expect("in time")
            .expect("an answer");
        assert_eq!(String::from_utf8_lossy(&answer), "HTTP/1.1 408");
    }
    world.stop().await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires several loopback addresses")]
async fn uploads_that_exhaust_frame_memory_are_evicted() {
    let world = TestNode::start_plain().await;
    let mut stalled = Vec::new();
    for _ in 0..70 {
        stalled.push(start_stalled_upload("127.0.0.1", world.node.address, MAX_FRAME_BYTES - 1).await);
    }
    for from in ["127.0.0.2", "127.0.0.1"] {
        let answer = upload_invalid_frame(from, world.node.address).await;
        assert!(answer.contains(r#""error":"malformed""#), "{from}: {answer}");
    }
    drop(stalled);
    world.stop().await;
}

#[tokio::test]
async fn gossip_continues_during_stalled_uploads() {
    let (one, other) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    let mut stalled = Vec::new();
    for world in [&one, &other] {
        for _ in 0..100 {
            stalled.push(start_stalled_upload("127.0.0.1", world.node.address, 1).await);
        }
    }
    let begun = tokio::time::Instant::now();
    one.pin_peer(&other).await;
    other.pin_peer(&one).await;
    one.json("PUT", "/api/admin/scopes/read", Some(json!({ "description": "reads" }))).await.expect(200);
    wait_until("the scope is replicated", async || {
        String::from_utf8_lossy(&other.json("GET", "/api/admin/scopes", None).await.body).contains("reads")
    })
    .await;
    assert!(begun.elapsed() < GOSSIP_TIMEOUT, "{:?}", begun.elapsed());
    drop(stalled);
    tokio::join!(one.stop(), other.stop());
}

#[tokio::test]
async fn node_rejected_by_its_peers_reports_it_and_admits_an_administrator() {
    let (one, other) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    one.pin_peer(&other).await;
    wait_until("the node that its peer does not know is unready", async || one.get("/readyz").await.status != 200)
        .await;
    let answer = one.get("/readyz").await.expect(503).json();
    assert_eq!(answer["reasons"][0]["name"], "not_admitted", "{answer}");
    one.login("alice", "alice123").await.expect(200);
    other.get("/readyz").await.expect(200);
    other.pin_peer(&one).await;
    one.wait_until_ready().await;
    tokio::join!(one.stop(), other.stop());
}

#[tokio::test]
async fn only_an_overloaded_node_rejects_frames_as_busy() {
    let world = TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    let shared = Arc::new(SharedState::new(world.node.handle.view().clone(), EventLogger::new(&Metrics::default())));
    let (handle, mut inputs) = Handle::new(shared.clone());

    let (outcome, ()) = tokio::join!(handle.deliver_frame(Vec::new()), async { drop(inputs.recv().await) });
    assert_eq!(outcome, Err(ReplyError::Stopped), "the replica stopped before it replied");

    for _ in 0..QUEUE_CAPACITY {
        handle.notify_status_watch();
    }
    assert_eq!(handle.deliver_frame(Vec::new()).await, Err(ReplyError::Busy));

    shared.set_down(true);
    assert_eq!(handle.deliver_frame(Vec::new()).await, Err(ReplyError::Stopped));
    world.stop().await;
}

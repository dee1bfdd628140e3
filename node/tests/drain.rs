//! A draining node answers every request, but keeps no client's connection alive.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use crate::common::{FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, init_node_dir};

const CLIENT_IP: [u8; 4] = [127, 0, 0, 1];
const PROXY_IP: [u8; 4] = [127, 0, 0, 7];
const REQUEST: &str = "HEAD /livez HTTP/1.1\r\nHost: a\r\n\r\n";
const CLOSE_HEADER: &str = "\r\nconnection: close\r\n";

async fn connect(source: [u8; 4], world: &TestNode) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind((source, 0).into()).expect("a loopback address");
    socket.connect(world.node.address).await.expect("the node listens")
}

/// Sends the text, and returns the head of the next response.
async fn exchange(stream: &mut TcpStream, text: &str) -> String {
    stream.write_all(text.as_bytes()).await.expect("the connection is open");

    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(timeout(TEST_TIMEOUT, stream.read_u8()).await.expect("in time").expect("a response").into());
    }
    head
}

async fn wait_for_close(mut stream: TcpStream) {
    let closed = timeout(TEST_TIMEOUT, stream.read_to_end(&mut Vec::new())).await;
    closed.expect("the node closes the connection").expect("the connection is not reset");
}

#[tokio::test]
async fn drain_closes_idle_clients_and_announces_the_close_to_all_others() {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__PROXIES", "127.0.0.7")];
    let world = TestNode::start_in(init_node_dir(), &environment).await;
    let mut proxy = connect(PROXY_IP, &world).await;
    let mut busy = connect(CLIENT_IP, &world).await;
    let mut idle = connect(CLIENT_IP, &world).await;
    for stream in [&mut proxy, &mut busy, &mut idle] {
        assert!(!exchange(stream, REQUEST).await.contains(CLOSE_HEADER));
    }

    // The interim response shows that the node is waiting for this request's body.
    let headers =
        format!("Host: a\r\nContent-Type: {FORM_CONTENT_TYPE}\r\nContent-Length: 3\r\nExpect: 100-continue");
    let interim = exchange(&mut busy, &format!("POST /token HTTP/1.1\r\n{headers}\r\n\r\n")).await;
    assert!(interim.starts_with("HTTP/1.1 100"), "{interim}");

    world.node.handle.begin_drain();
    wait_for_close(idle).await;

    let new = connect(PROXY_IP, &world).await;
    for (mut stream, text) in [(busy, "a=b"), (proxy, REQUEST), (new, REQUEST)] {
        let head = exchange(&mut stream, text).await;
        assert!(head.contains(CLOSE_HEADER), "{head}");
        wait_for_close(stream).await;
    }
    world.stop().await;
}

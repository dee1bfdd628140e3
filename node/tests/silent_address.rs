//! An address that drops packets does not block the other addresses of a host. `sim/tests/mutants.rs` includes this file.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use symbolon_server::net::tcp::{self, MAX_ATTEMPTS};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;

/// A socket that refuses connections until it listens.
fn bound_socket() -> (TcpSocket, SocketAddr) {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a free port");
    let address = socket.local_addr().expect("an address");
    (socket, address)
}

/// A listener with a full queue drops SYN packets, like a machine that is switched off.
async fn unresponsive_listener() -> ((TcpListener, Vec<TcpStream>), SocketAddr) {
    let (socket, address) = bound_socket();
    let (listener, mut queued) = (socket.listen(1).expect("a listener"), Vec::new());
    while let Ok(Ok(stream)) = timeout(Duration::from_millis(200), TcpStream::connect(address)).await {
        queued.push(stream);
    }
    ((listener, queued), address)
}

#[tokio::test]
pub async fn silent_and_refusing_addresses_are_skipped() {
    let ((_silent, silent), (_refusing, refusing), (socket, healthy)) =
        (unresponsive_listener().await, bound_socket(), bound_socket());
    let _listener = socket.listen(16).expect("a listener");
    for before in [vec![], vec![refusing], vec![silent], vec![silent, refusing], vec![silent; MAX_ATTEMPTS + 1]] {
        let addresses = [before, vec![healthy, silent]].concat();
        let limit = Duration::from_secs(addresses.len() as u64);
        let stream = timeout(limit, tcp::connect(addresses.as_slice())).await.expect("no timeout");
        assert_eq!(stream.and_then(|stream| stream.peer_addr()).expect("a connection"), healthy);
    }
}

#[tokio::test]
async fn a_host_without_a_working_address_is_an_error() {
    let (_socket, refusing) = bound_socket();
    for (count, kind) in [(0, ErrorKind::InvalidInput), (2, ErrorKind::ConnectionRefused)] {
        assert_eq!(tcp::connect(vec![refusing; count].as_slice()).await.expect_err("no connection").kind(), kind);
    }
}

//! Counts the HTTP requests that a node answers. It reads the node's sockets, so it covers every caller, peers included.

use std::io;
use std::net::SocketAddr;

use symbolon_server::net::server::Listen;

use super::network::SimListener;
use super::socket::Socket;
use crate::coverage::NamedCounters;

pub(super) struct CountingListener(pub SimListener, pub NamedCounters);

impl Listen for CountingListener {
    type Stream = Socket;

    async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        let (mut socket, peer) = self.0.accept().await?;
        socket.requests = Some(RequestCounter { tally: self.1.clone(), pending: None });
        Ok((socket, peer))
    }
}

/// Follows one connection. Simulated callers do not pipeline, and turmoil delivers each write in one piece.
pub(super) struct RequestCounter {
    tally: NamedCounters,
    /// The method and path of the request that awaits its response.
    pending: Option<String>,
}

impl RequestCounter {
    pub(super) fn observe_request(&mut self, bytes: &[u8]) {
        let mut words = bytes.split(|byte| matches!(byte, b' ' | b'?')).map(str::from_utf8);
        if self.pending.is_none()
            && let (Some(Ok(method)), Some(Ok(path))) = (words.next(), words.next())
            && path.starts_with('/')
        {
            self.pending = Some(format!("{method} {path}"));
        }
    }

    pub(super) fn count_response(&mut self, bytes: &[u8]) {
        let is_served = match bytes.strip_prefix(b"HTTP/1.1 ") {
            Some([b'2', ..]) => true,
            // A page refuses a caller who is not signed in with a redirect.
            Some([b'3', ..]) => !String::from_utf8_lossy(bytes).contains("/ui/sign-in?to="),
            Some([b'4' | b'5', ..]) => false,
            _ => return,
        };
        if let Some(request) = self.pending.take() {
            self.tally.increment(if is_served { "served" } else { "refused" }, &request);
        }
    }
}

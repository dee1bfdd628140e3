//! TCP connections of simulated hosts, which a crash closes in the order in which they were opened.
//!
//! Tokio drops the tasks of a runtime in an order that depends on a process-wide counter. Each closed connection draws
//! a latency from turmoil's generator, so that order would make a run depend on earlier runs in the process.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::ToSocketAddrs;
use turmoil::net::{TcpListener, TcpStream};

use super::capture::{self, StreamId, TrafficEvent};
use super::dead_links;
use super::requests::RequestCounter;

/// A stream, or `None` once a crash has closed it.
type StreamSlot = Mutex<Option<TcpStream>>;
/// A host, and the number of one of its connections.
pub(super) type ConnectionKey = (IpAddr, u64);

thread_local! {
    /// The open connections of the simulation on this thread.
    static OPEN_CONNECTIONS: RefCell<BTreeMap<ConnectionKey, Weak<StreamSlot>>> = const { RefCell::new(BTreeMap::new()) };
    static CONNECTION_COUNTER: Cell<u64> = const { Cell::new(0) };
    static IS_CRASHING: Cell<bool> = const { Cell::new(false) };
}

/// Runs `crash`, which drops all tasks of one host.
pub(super) fn close_in_order(crash: impl FnOnce()) {
    struct CrashFlagGuard;
    impl Drop for CrashFlagGuard {
        fn drop(&mut self) {
            IS_CRASHING.set(false);
        }
    }
    let _reset = CrashFlagGuard;
    IS_CRASHING.set(true);
    crash();
}

/// The ends of all open connections, each with its local and remote address.
pub(super) fn open_sockets() -> Vec<(ConnectionKey, StreamId)> {
    let addresses = |slot: &Weak<StreamSlot>| {
        let slot = slot.upgrade()?;
        let guard = lock(&slot);
        let stream = guard.as_ref()?;
        stream.local_addr().ok().zip(stream.peer_addr().ok())
    };
    OPEN_CONNECTIONS
        .with_borrow(|open| open.iter().filter_map(|(key, slot)| Some((*key, addresses(slot)?))).collect())
}

/// One end of a connection.
pub(super) struct Socket {
    key: ConnectionKey,
    /// The direction in which this end writes.
    outgoing: StreamId,
    slot: Arc<StreamSlot>,
    pub requests: Option<RequestCounter>,
}

impl Socket {
    pub(super) async fn connect(address: impl ToSocketAddrs) -> io::Result<Socket> {
        Socket::new(TcpStream::connect(address).await?)
    }

    pub(super) async fn accept(listener: &TcpListener) -> io::Result<(Socket, SocketAddr)> {
        let (stream, peer) = listener.accept().await?;
        let socket = Socket::new(stream)?;
        capture::emit(|| TrafficEvent::Accepted(socket.outgoing));
        Ok((socket, peer))
    }

    pub(super) fn peer_addr(&self) -> io::Result<SocketAddr> {
        lock(&self.slot).as_ref().ok_or(io::ErrorKind::NotConnected)?.peer_addr()
    }

    fn new(stream: TcpStream) -> io::Result<Socket> {
        let outgoing = (stream.local_addr()?, stream.peer_addr()?);
        let key = (outgoing.0.ip(), CONNECTION_COUNTER.replace(CONNECTION_COUNTER.get() + 1));
        let slot = Arc::new(Mutex::new(Some(stream)));
        OPEN_CONNECTIONS.with_borrow_mut(|open| open.insert(key, Arc::downgrade(&slot)));
        Ok(Socket { key, outgoing, slot, requests: None })
    }

    fn poll<T>(&self, poll: impl FnOnce(Pin<&mut TcpStream>) -> Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        match lock(&self.slot).as_mut() {
            Some(stream) => poll(Pin::new(stream)),
            None => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }
}

impl Drop for Socket {
    /// During a crash, the first socket that is dropped closes all of its host's sockets. Turmoil can only send their
    /// last segments from here, while the host is its current one.
    fn drop(&mut self) {
        dead_links::record_close(self.key);
        let host = self.key.0;
        let keys = if IS_CRASHING.get() { (host, 0)..=(host, u64::MAX) } else { self.key..=self.key };
        let closing: Vec<_> = OPEN_CONNECTIONS.with_borrow_mut(|open| open.extract_if(keys, |_, _| true).collect());
        for slot in closing.into_iter().filter_map(|(_, slot)| slot.upgrade()) {
            lock(&slot).take();
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if dead_links::is_dead(self.key) {
            return Poll::Pending;
        }

        let before = buffer.filled().len();
        let outcome = self.poll(|stream| stream.poll_read(context, buffer));
        if let count @ 1.. = buffer.filled().len() - before {
            self.requests.iter_mut().for_each(|requests| requests.observe_request(&buffer.filled()[before..]));
            capture::emit(|| TrafficEvent::Read((self.outgoing.1, self.outgoing.0), count));
        }
        outcome
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if dead_links::is_dead(self.key) {
            dead_links::record_write(self.key, bytes);
            return Poll::Ready(Ok(bytes.len()));
        }

        let outcome = self.poll(|stream| stream.poll_write(context, bytes));
        if let Poll::Ready(Ok(count)) = outcome {
            self.requests.iter_mut().for_each(|requests| requests.count_response(bytes));
            capture::emit(|| TrafficEvent::Written(self.outgoing, bytes[..count].to_vec()));
        }
        outcome
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_shutdown(context))
    }
}

fn lock(slot: &StreamSlot) -> MutexGuard<'_, Option<TcpStream>> {
    slot.lock().unwrap_or_else(PoisonError::into_inner)
}

//! An open link: frames travel in both directions, each with a short header, and a number matches each response to its
//! request.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::link::SecretProof;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use crate::net::dial::Stream;
use crate::net::write_timeout::WriteTimeout;
use crate::ports::{NetError, Payload, PeerRequest};
use crate::runtime::handle::{Handle, ReplyError};
use crate::runtime::shutdown::wait_for_stop;
use crate::runtime::task;

/// The size of the header before each frame, which holds the frame's kind, number and length.
pub const HEAD_BYTES: usize = 9;
/// The maximum number of one peer's frames that are handled concurrently. Further ones are refused as `busy`; a peer
/// that keeps to the protocol never sends more.
pub const MAX_IN_FLIGHT: usize = 2;
/// The maximum number of frames queued for writing. If more pile up, the peer is not reading, and its link is closed.
const MAX_QUEUED_FRAMES: usize = 16;
/// The timeout for receiving the rest of a frame once it has begun, and for the peer to accept a written frame.
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);

const REQUEST: u8 = 1;
const RESPONSE: u8 = 2;
const REFUSAL: u8 = 3;
const CLOSE: u8 = 4;

pub struct Link {
    pub peer: NodeId,
    /// How the peer proved that it has the link secret.
    pub proof: SecretProof,
    pub address: IpAddr,
    outbox: mpsc::Sender<Vec<u8>>,
    open: Mutex<OpenExchanges>,
    closing: Notify,
    received: Notify,
    ended: watch::Sender<bool>,
}

/// The requests on a link that still await a response, in both directions.
#[derive(Default)]
struct OpenExchanges {
    /// This side sends no more requests.
    is_closing: bool,
    /// The peer has announced that it will send no more requests.
    is_peer_closing: bool,
    /// A response is overdue, so the connection may be dead.
    is_suspended: bool,
    /// The number of the peer's requests whose responses are not queued yet.
    inbound_pending: u32,
    last_request_number: u32,
    waiting: BTreeMap<u32, oneshot::Sender<Result<Vec<u8>, Option<Reject>>>>,
}

impl OpenExchanges {
    /// Assigns a number to a request, unless the link is closing or suspended, or the peer would refuse another one.
    fn register_request(&mut self, response: oneshot::Sender<Result<Vec<u8>, Option<Reject>>>) -> Option<u32> {
        if self.is_closing || self.is_peer_closing || self.is_suspended || self.waiting.len() >= MAX_IN_FLIGHT {
            return None;
        }
        self.last_request_number = self.last_request_number.wrapping_add(1);
        self.waiting.insert(self.last_request_number, response);
        Some(self.last_request_number)
    }
}

/// Fails all pending requests when a link ends, also if its task is dropped or panics.
struct CloseGuard<'a>(&'a Link);

impl Drop for CloseGuard<'_> {
    fn drop(&mut self) {
        let mut open = self.0.lock_exchanges();
        open.is_closing = true;
        // Dropping the senders wakes the waiting requests, which then fall back to HTTP.
        open.waiting.clear();
    }
}

/// Frames that go out over a link.
pub struct Outbox(mpsc::Receiver<Vec<u8>>);

impl Link {
    /// A new link with this peer, and the queue of frames that [`Link::run`] sends.
    pub fn new(peer: NodeId, proof: SecretProof, address: IpAddr) -> (Arc<Link>, Outbox) {
        let (outbox, receiver) = mpsc::channel(MAX_QUEUED_FRAMES);
        let (open, ended) = (Mutex::default(), watch::Sender::new(false));
        let (closing, received) = (Notify::new(), Notify::new());
        (Arc::new(Link { peer, proof, address, outbox, open, closing, received, ended }), Outbox(receiver))
    }

    /// Ends the link at once.
    pub fn abort(&self) {
        self.ended.send_replace(true);
    }

    /// Closes the link once all requests are answered, so that no frame is lost. Neither side sends new requests.
    pub(crate) fn close_gracefully(&self) {
        let mut open = self.lock_exchanges();
        if !std::mem::replace(&mut open.is_closing, true) {
            self.closing.notify_one();
            self.enqueue(with_header(CLOSE, 0, &[]));
        }
    }

    /// Accepts no request until a pending one is answered, so that requests use HTTP instead of queuing behind it.
    pub(super) fn suspend_if_waiting(&self) {
        let mut open = self.lock_exchanges();
        open.is_suspended = !open.waiting.is_empty();
    }

    /// Queues a message that must not be dropped, and ends the link if it cannot be queued.
    fn enqueue(&self, message: Vec<u8>) {
        if self.outbox.try_send(message).is_err() {
            self.abort();
        }
    }

    /// Closes the link once both sides have announced the close and no request is pending. An empty message ends the
    /// writer task.
    fn close_if_drained(&self) {
        let open = self.lock_exchanges();
        let is_drained =
            open.is_closing && open.is_peer_closing && open.waiting.is_empty() && open.inbound_pending == 0;
        drop(open);
        if is_drained {
            self.enqueue(Vec::new());
        }
    }

    /// Sends a frame, and waits for the answer; `None` if the link ended before, or accepts no frame now.
    pub async fn exchange(&self, request: &PeerRequest) -> Option<Result<Vec<u8>, NetError>> {
        let (Payload::Body(frame) | Payload::Header(frame)) = &request.payload;
        let (sender, response) = oneshot::channel();
        {
            // The lock is held until the frame is queued, so that no request follows the close announcement.
            let mut open = self.lock_exchanges();
            let number = open.register_request(sender)?;
            if self.outbox.try_send(with_header(REQUEST, number, frame)).is_err() {
                open.waiting.remove(&number);
                return None;
            }
        }
        match tokio::time::timeout(request.timeout, response).await {
            Ok(Ok(response)) => Some(response.map_err(|reason| NetError {
                status: reason.map(Reject::status),
                reason,
                problem: format!("rejected: {}", reason.map_or("unknown reason", Reject::name)),
            })),
            Ok(Err(_)) => None,
            Err(_) => {
                // The peer may have disappeared without closing the connection. If it is still running, a new link
                // opens soon.
                self.abort();
                let problem = format!("no response within {:?}", request.timeout);
                Some(Err(NetError { status: None, reason: None, problem }))
            }
        }
    }

    /// Carries frames until either side ends the link.
    pub async fn run(self: &Arc<Link>, stream: impl Stream, mut outbox: Outbox, handle: &Handle) -> io::Result<()> {
        let (reader, writer) = tokio::io::split(WriteTimeout::new(stream, FRAME_TIMEOUT));
        let mut ended = self.ended.subscribe();
        let _guard = CloseGuard(self);
        tokio::select! {
            biased;
            () = wait_for_stop(&mut ended) => Ok(()),
            outcome = self.read(reader, handle) => outcome,
            outcome = write(writer, &mut outbox.0) => outcome,
            () = self.close_timeout() => Ok(()),
        }
    }

    /// Waits for the first message of the other side.
    pub(crate) async fn first_message(&self) {
        self.received.notified().await;
    }

    /// Resolves some time after this side has announced the close. The link then ends, even if the peer has not
    /// announced it.
    async fn close_timeout(&self) {
        self.closing.notified().await;
        tokio::time::sleep(FRAME_TIMEOUT).await;
    }

    async fn read(self: &Arc<Link>, mut reader: impl AsyncRead + Unpin, handle: &Handle) -> io::Result<()> {
        let answering = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        loop {
            let mut header = [0; HEAD_BYTES];
            // There is no timeout here, because a link may be idle between frames.
            reader.read_exact(&mut header).await?;
            let [kind, n @ .., l0, l1, l2, l3] = header;
            let (number, length) = (u32::from_be_bytes(n), u32::from_be_bytes([l0, l1, l2, l3]));
            let frame = tokio::time::timeout(FRAME_TIMEOUT, read_frame(&mut reader, length)).await??;
            self.received.notify_one();
            match kind {
                REQUEST => match answering.clone().try_acquire_owned() {
                    Ok(permit) => {
                        self.lock_exchanges().inbound_pending += 1;
                        let (link, handle) = (self.clone(), handle.clone());
                        task::spawn(async move { link.handle_request(number, frame, &handle, permit).await });
                    }
                    // The request is refused at once instead of waiting, since responses to this side's own requests
                    // may follow it.
                    Err(_) => self.enqueue(with_header(REFUSAL, number, Reject::Busy.name().as_bytes())),
                },
                RESPONSE => self.complete_request(number, Ok(frame)),
                REFUSAL => {
                    self.complete_request(number, Err(std::str::from_utf8(&frame).ok().and_then(Reject::parse)))
                }
                CLOSE => {
                    self.lock_exchanges().is_peer_closing = true;
                    self.close_gracefully();
                    self.close_if_drained();
                }
                _ => return Err(io::Error::new(io::ErrorKind::InvalidData, "unknown frame type")),
            }
        }
    }

    /// Passes a request frame to the replica, and sends its response.
    async fn handle_request(&self, number: u32, frame: Vec<u8>, handle: &Handle, permit: OwnedSemaphorePermit) {
        let outcome = tokio::time::timeout(handle.frame_timeout(), handle.deliver_frame(frame)).await;
        let outcome = outcome.unwrap_or(Err(ReplyError::Busy));
        // The permit is released before the response is sent, since the next request may follow at once.
        drop(permit);
        let outcome = outcome.map_err(|error| match error {
            ReplyError::Rejected(reason) => reason,
            ReplyError::Busy => Reject::Busy,
            ReplyError::Stopped => Reject::Unavailable,
        });
        let response = match outcome {
            Ok(frame) => with_header(RESPONSE, number, &frame),
            Err(reason) => with_header(REFUSAL, number, reason.name().as_bytes()),
        };
        self.enqueue(response);
        self.lock_exchanges().inbound_pending -= 1;
        self.close_if_drained();
    }

    fn complete_request(&self, number: u32, response: Result<Vec<u8>, Option<Reject>>) {
        // A response whose request is no longer pending came too late, and is ignored.
        let waiting = {
            let mut open = self.lock_exchanges();
            open.is_suspended = false;
            open.waiting.remove(&number)
        };
        if let Some(waiting) = waiting {
            waiting.send(response).ok();
        }
        self.close_if_drained();
    }

    fn lock_exchanges(&self) -> MutexGuard<'_, OpenExchanges> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn write(mut writer: impl AsyncWrite + Unpin, outbox: &mut mpsc::Receiver<Vec<u8>>) -> io::Result<()> {
    while let Some(frame) = outbox.recv().await.filter(|frame| !frame.is_empty()) {
        writer.write_all(&frame).await?;
        writer.flush().await?;
    }
    writer.shutdown().await
}

/// Reads a frame of this length. Memory is allocated as the bytes arrive, not by the announced length.
async fn read_frame(reader: &mut (impl AsyncRead + Unpin), length: u32) -> io::Result<Vec<u8>> {
    if length as usize > MAX_FRAME_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the frame exceeds the size limit"));
    }
    let mut frame = Vec::new();
    match reader.take(u64::from(length)).read_to_end(&mut frame).await? {
        read if read == length as usize => Ok(frame),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

fn with_header(kind: u8, number: u32, frame: &[u8]) -> Vec<u8> {
    let length = u32::try_from(frame.len()).expect("a frame has at most 1 MiB");
    let mut bytes = Vec::with_capacity(HEAD_BYTES + frame.len());
    bytes.push(kind);
    bytes.extend_from_slice(&number.to_be_bytes());
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(frame);
    bytes
}

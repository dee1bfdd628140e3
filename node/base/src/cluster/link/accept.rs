//! The accepting side of the replica link: each connection gets a slot, and a few seconds to prove that it comes from a member.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::LinkContext;
use super::handshake::{HANDSHAKE_TIMEOUT, HandshakeError, HandshakeRole};
use super::slots::HandshakeSlots;
use crate::callers::client_network;
use crate::net::dial::Stream;
use crate::runtime::shutdown::wait_for_stop;

/// The pause after `accept` failed, which usually means that no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The handshakes in flight. Dropping a handshake's sender aborts it.
type PendingHandshakes = Mutex<HandshakeSlots<oneshot::Sender<()>>>;

/// Accepts links until `stop` becomes true, then ends them.
pub(super) async fn accept_links(context: &Arc<LinkContext>, mut stop: watch::Receiver<bool>) {
    let slots = Arc::new(PendingHandshakes::default());
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            biased;
            () = wait_for_stop(&mut stop) => return,
            Some(_) = connections.join_next() => continue,
            accepted = context.sessions.accept() => accepted,
        };
        match accepted {
            Ok((stream, from)) => {
                connections.spawn(handle_connection(context.clone(), stream, from, slots.clone()));
            }
            Err(problem) => {
                tracing::warn!(%problem, "cannot accept a replica link connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn handle_connection(
    context: Arc<LinkContext>,
    stream: Box<dyn Stream>,
    from: IpAddr,
    slots: Arc<PendingHandshakes>,
) {
    let ((abort, aborted), address) = (oneshot::channel(), client_network(from));
    let slot = lock(&slots).acquire(address, context.is_member_address(address), abort);
    let broken = |problem: &str| Err((None, HandshakeError::ConnectionFailed(problem.to_owned())));
    let outcome = tokio::select! {
        biased;
        _ = aborted => broken("the handshake was dropped to make room for other connections"),
        outcome = tokio::time::timeout(HANDSHAKE_TIMEOUT, context.accept_handshake(stream, from)) => {
            outcome.unwrap_or_else(|_| broken("the handshake timed out"))
        }
    };
    // Slots limit only unfinished handshakes, so an established link does not keep one.
    lock(&slots).release(slot);
    match outcome {
        Ok(link) => context.run_link(HandshakeRole::Responder, link).await,
        Err((peer, error)) => context.handshakes.record_failure(HandshakeRole::Responder, peer, &error),
    }
}

fn lock(slots: &PendingHandshakes) -> MutexGuard<'_, HandshakeSlots<oneshot::Sender<()>>> {
    slots.lock().unwrap_or_else(PoisonError::into_inner)
}

//! Opens all outgoing TCP connections. The addresses of a host are tried with overlapping attempts (RFC 8305), so that an
//! address that drops packets does not use up the caller's timeout.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::net::{TcpStream, ToSocketAddrs, lookup_host};

use super::resolver;

/// How long an attempt runs before the next one starts (RFC 8305, section 5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// The maximum number of concurrent attempts for one connection. A further attempt replaces the oldest.
pub const MAX_ATTEMPTS: usize = 8;

/// Resolves a name, or an IP address without brackets, and calls [`connect`].
pub(crate) async fn resolve_and_connect(host: &str, port: u16) -> io::Result<TcpStream> {
    connect(resolver::resolve(host, port).await?.as_slice()).await
}

/// Connects to the first address of `host` that accepts, with `TCP_NODELAY`. The caller sets the overall timeout.
/// A node passes only addresses, because a name would bypass the limits of the [`resolver`].
///
/// # Errors
/// The name cannot be resolved, or every attempt failed; the error is then that of the last one.
pub async fn connect(host: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let addresses = lookup_host(host).await?.collect();
    let stream = race_connections(alternate_families(addresses), TcpStream::connect).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Alternates between IPv6 and IPv4, so that a broken route for one family costs a single delay.
fn alternate_families(addresses: Vec<SocketAddr>) -> VecDeque<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) =
        addresses.into_iter().partition(|address| address.is_ipv6() == prefers_ipv6);
    let mut ranked: Vec<_> = preferred.into_iter().enumerate().chain(others.into_iter().enumerate()).collect();
    // The sort is stable, so the resolver's preferred family comes first in each pair.
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| address).collect()
}

/// Calls `dial` for each address in turn, with overlapping attempts, and returns the first connection.
///
/// # Errors
/// There is no address, or every attempt failed.
pub async fn race_connections<A, S, F>(mut untried: VecDeque<A>, dial: impl Fn(A) -> F) -> io::Result<S>
where
    F: Future<Output = io::Result<S>>,
{
    let mut attempts = VecDeque::new();
    let mut error = io::Error::new(io::ErrorKind::InvalidInput, "could not resolve to any address");
    loop {
        attempts.extend(untried.pop_front().map(|address| Box::pin(dial(address))));
        if attempts.len() > MAX_ATTEMPTS {
            attempts.pop_front();
        }
        if attempts.is_empty() {
            return Err(error);
        }
        let has_next = !untried.is_empty();
        tokio::select! {
            biased;
            outcome = poll_fn(|context| take_finished(&mut attempts, context)) => match outcome {
                Ok(stream) => return Ok(stream),
                Err(failure) => error = failure,
            },
            () = tokio::time::sleep(ATTEMPT_DELAY), if has_next => {}
        }
    }
}

/// Polls the attempts, and removes the first that has finished.
fn take_finished<F: Future + Unpin>(attempts: &mut VecDeque<F>, context: &mut Context<'_>) -> Poll<F::Output> {
    for index in 0..attempts.len() {
        if let Poll::Ready(outcome) = std::pin::Pin::new(&mut attempts[index]).poll(context) {
            attempts.remove(index);
            return Poll::Ready(outcome);
        }
    }
    Poll::Pending
}

//! Workload operations that exceed the limits of a node's driver and audit log. They use the driver's queue directly,
//! because thousands of HTTP connections would dominate the cost of a run.

use std::pin::Pin;
use std::task::{Context as TaskContext, Poll, Waker};
use std::time::Duration;

use symbolon_core::fault::Reject;
use symbolon_core::request::{self, Actor, AuditDetails, Change, Context, Question, Unavailable};
use symbolon_core::state::{EntryId, EntryKind, View};
use symbolon_core::wire::audit::AuditEntry;

use super::oauth::ACCESS_TTL_S;
use super::*;
use crate::client::{Handle, ReplyError};
use crate::environment::STEP_MS;

/// Only written plans use them. The first two require a disk that is stalled when they begin.
pub(super) const OPERATIONS: &[Operation] = &[
    operation("flood-changes", 0, "callers send more changes than the node can queue", |cx| {
        Box::pin(flood_with_changes(cx))
    })
    .over_http(),
    operation("flood-reads", 0, "more callers than allowed wait for one commit", |cx| Box::pin(flood_with_reads(cx)))
        .over_http(),
    operation("flood-audit-log", 0, "the node logs 1,000 events", |cx| Box::pin(flood_audit_log(cx))).over_http(),
];

/// Manual: "1,024 writes in flight, then input pauses", and 1,024 "inputs queued for the state machine".
const MAX_CHANGES: usize = 2 * 1024;
/// Manual: "16,384 waiting responses".
const MAX_WAITING: usize = 16_384;
/// The requests in one step of time. They fit into the queue, so only a driver that stops reading fills it.
const WAVE: usize = 200;
/// The node's own tasks use a part of each limit, and the driver reads its queue in batches.
const TOLERANCE: usize = 100;
const POLL_MS: u64 = 100;
/// A node responds to all waiting callers once their commit is complete or overdue. This is added to its timeout.
const RESPONSE_MARGIN_MS: u64 = 3_000;
/// With this much text each, fewer than 1,000 audit entries fill the response to a peer's search.
const PADDING_BYTES: usize = 500;
const LOGGED_EVENTS: usize = 1_000;

/// Revokes a token without issuing it first.
struct RevokeUnissuedToken(u64);

impl Question for RevokeUnissuedToken {
    type Answer = ();

    const NAME: &'static str = "revoke_token";

    fn details(&self, _: &View) -> AuditDetails {
        AuditDetails::from_iter([("padding".to_owned(), "-".repeat(PADDING_BYTES).into())])
    }

    fn decide(&self, on: &Context<'_>) -> request::Outcome<()> {
        let entry = EntryId::new(EntryKind::TOKEN, u128::from(self.0).to_be_bytes());
        let expiry = on.now.wall.after(Duration::from_secs(ACCESS_TTL_S));
        request::Outcome::Done { answer: (), changes: vec![Change::Invalidate { entry, expiry, owner: None }] }
    }
}

/// Changes nothing, so its response waits only for earlier writes.
struct ReadState;

impl Question for ReadState {
    type Answer = ();

    const NAME: &'static str = "read_state";

    fn decide(&self, _: &Context<'_>) -> request::Outcome<()> {
        request::Outcome::Done { answer: (), changes: Vec::new() }
    }
}

type PendingResponse = Pin<Box<dyn Future<Output = Result<(), Unavailable>>>>;

/// Many concurrent requests to one driver.
struct Flood<'a> {
    cx: &'a Client,
    handle: Handle,
    pending: Vec<PendingResponse>,
    succeeded: usize,
    busy: usize,
}

fn handle_of(cx: &Client) -> Outcome<Handle> {
    cx.gateway().handle(cx.node).ok_or(OperationError::Unanswered)
}

fn poll_once<F: Future + ?Sized>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut TaskContext::from_waker(Waker::noop()))
}

impl<'a> Flood<'a> {
    fn new(cx: &'a Client) -> Outcome<Flood<'a>> {
        Ok(Flood { cx, handle: handle_of(cx)?, pending: Vec::new(), succeeded: 0, busy: 0 })
    }

    /// Sends the requests in waves, and lets the driver handle each wave.
    async fn send<Q: Question<Answer = ()>>(&mut self, count: usize, request: impl Fn() -> Q) {
        for number in 1..=count {
            let (handle, request) = (self.handle.clone(), request());
            let response = async move { handle.request(Actor::Operator, request, None).await.map(drop) };
            self.poll_response(Box::pin(response));

            if number.is_multiple_of(WAVE) || number == count {
                self.cx.gateway().sleep(STEP_MS).await;
            }
        }
        self.collect_responses();
    }

    fn poll_response(&mut self, mut response: PendingResponse) {
        match poll_once(response.as_mut()) {
            Poll::Pending => self.pending.push(response),
            Poll::Ready(Ok(())) => self.succeeded += 1,
            Poll::Ready(Err(Unavailable::Busy)) => self.busy += 1,
            Poll::Ready(Err(_)) => {}
        }
    }

    fn collect_responses(&mut self) {
        for response in std::mem::take(&mut self.pending) {
            self.poll_response(response);
        }
    }

    /// Requires that about `limit` requests wait, and that the others were rejected as busy.
    fn verify_limit(&self, limit: usize) -> Outcome {
        let waiting = self.pending.len();
        verify(self.succeeded == 0, "a request succeeds although its commit is blocked")?;
        verify(waiting.abs_diff(limit) <= TOLERANCE, &format!("{waiting} requests wait, but the limit is {limit}"))?;
        verify(self.busy > 0, "the requests beyond the limit are not rejected as busy")
    }

    /// Requires a response to every request, whether the commit completes, fails or becomes overdue.
    async fn await_responses(mut self) -> Outcome {
        let timeout_ms = self.handle.view().config.gossip.commit_timeout.as_millis() as u64;
        for _ in 0..(timeout_ms + RESPONSE_MARGIN_MS) / POLL_MS {
            self.cx.gateway().sleep(POLL_MS).await;
            self.collect_responses();
            if self.pending.is_empty() {
                self.cx.title.set_outcome(Some(format!("{} succeeded, {} were busy", self.succeeded, self.busy)));
                return Ok(());
            }
        }
        verify(false, &format!("{} requests get no response", self.pending.len()))
    }
}

async fn flood_with_changes(cx: &Client) -> Outcome {
    let mut flood = Flood::new(cx)?;
    flood.send(MAX_CHANGES + 2 * WAVE, || RevokeUnissuedToken(cx.next_serial())).await;

    flood.verify_limit(MAX_CHANGES)?;
    flood.await_responses().await
}

async fn flood_with_reads(cx: &Client) -> Outcome {
    let mut flood = Flood::new(cx)?;
    flood.send(1, || RevokeUnissuedToken(cx.next_serial())).await;
    flood.send(MAX_WAITING + WAVE, || ReadState).await;
    flood.verify_limit(MAX_WAITING)?;

    // Peers and monitoring must not wait for a node that has no room for them either.
    let handle = flood.handle.clone();
    let mut frame = Box::pin(handle.deliver_frame(Vec::new()));
    let mut statistics = Box::pin(handle.gossip_stats());
    let is_queued = poll_once(frame.as_mut()).is_pending() && poll_once(statistics.as_mut()).is_pending();
    verify(is_queued, "the driver has stopped reading its queue, although only one write is pending")?;
    cx.gateway().sleep(STEP_MS).await;

    let is_busy = matches!(poll_once(frame.as_mut()), Poll::Ready(Err(ReplyError::Rejected(Reject::Busy))));
    verify(is_busy, "an overloaded node does not reject a peer's request as busy")?;
    verify(poll_once(statistics.as_mut()).is_ready(), "an overloaded node does not respond to a status request")?;
    flood.await_responses().await
}

/// Writes entries that belong to no change, as sign-ins do. The last one has the action `last_event`.
async fn flood_audit_log(cx: &Client) -> Outcome {
    let handle = handle_of(cx)?;
    for number in 1..=LOGGED_EVENTS {
        let action = if number == LOGGED_EVENTS { "last_event" } else { "event" };
        let entry = AuditEntry {
            actor: Actor::Operator.to_string(),
            action: action.into(),
            subject: format!("event {}", cx.next_serial()),
            ..AuditEntry::default()
        };
        handle.write_audit_entry(&entry, cx.now().wall);
    }

    cx.gateway().sleep(STEP_MS).await;
    Ok(())
}

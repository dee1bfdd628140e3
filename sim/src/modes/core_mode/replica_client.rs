//! Sends a plan's calls to bare replicas, using the same core requests as a node's endpoints. A call is a future that
//! makes one request at a time. Each is answered from the published view if possible, and otherwise by the replica.
//! Responses are checked elsewhere.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use anyhow::Result;
use symbolon_core::replica::{CallId, Event};
use symbolon_core::request::{self, Actor, AnyQuestion, AnyResponse, Outcome, Receipt, Unavailable, WorkResults};
use symbolon_engine::faults::isolate;

use super::event_loop::{CoreWorld, WorldEvent};
use crate::checks::replication::receipts::replica::{Decisions, OpenRequest};
use crate::client::{CallMailbox, CallResult, ReplicaClient};
use crate::observation::Observation;
use crate::plan::RECONNECT_MS;
use crate::runner::{CoreCall, Nodes, phases, responses};

/// How often a waiting call checks for convergence.
const POLL_MS: u64 = 20;

/// A call that is under way.
pub(super) struct RunningCall {
    /// The node that receives the call's requests, and the one on which it began.
    pub node: usize,
    first_node: usize,
    number: u64,
    client: ReplicaClient,
    /// The number of the cut by which this call isolates its node.
    cut: Option<u64>,
    request: Option<OpenRequest>,
    call: Pin<Box<dyn Future<Output = Result<CallResult>>>>,
}

impl CoreWorld<'_> {
    pub(super) fn start_call(&mut self, node: usize, number: u64, questions: CoreCall) {
        let client = ReplicaClient(Rc::new(RefCell::new(CallMailbox { node, ..CallMailbox::default() })));
        let call = questions(client.clone());
        self.poll_call(RunningCall { node, first_node: node, number, client, cut: None, request: None, call });
    }

    /// Sends one request and ignores its response.
    pub(super) fn spawn_request(&mut self, node: usize, number: u64, request: Box<dyn AnyQuestion>) {
        let ask =
            |client: ReplicaClient| async move { Ok(client.request_any(request).await.map(|_| CallResult::Done)?) };
        self.start_call(node, number, Box::new(move |client| Box::pin(ask(client))));
    }

    /// Polls a call until it has its result, waits for convergence, or has a request for the replica.
    fn poll_call(&mut self, mut pending: RunningCall) {
        loop {
            let (node, host) = (pending.node, &self.nodes[pending.node]);
            let now = host.now(self.at_ms);
            let mut mailbox = pending.client.0.borrow_mut();
            (mailbox.view, mailbox.now) = (self.view(node), Some(now));
            mailbox.running_nodes = Vec::from_iter((0..self.nodes.len()).filter(|it| self.nodes[*it].view.is_some()));
            drop(mailbox);
            // No waker is needed: the event loop polls again when the response arrives or the nodes converge.
            let result = pending.call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            let has_rejoined = self.update_isolation(&mut pending);
            let background = std::mem::take(&mut pending.client.0.borrow_mut().background);
            for request in background {
                let number = self.run.next_call_number();
                self.spawn_request(node, number, request);
            }
            if let Poll::Ready(result) = result {
                return responses::handle_result(self, pending.number, result.map_err(|error| error.to_string()));
            }
            pending.node = pending.client.node();
            if pending.node != node {
                continue;
            }
            if pending.client.0.borrow().awaits_agreement {
                let after_ms = if has_rejoined { RECONNECT_MS } else { POLL_MS };
                return self.schedule(self.at_ms + after_ms, WorldEvent::PollConvergence(pending));
            }
            let request = pending.client.0.borrow_mut().question.take().expect("a call waits for answers alone");
            let is_administrative = std::mem::take(&mut pending.client.0.borrow_mut().is_administrative);
            let concern = if is_administrative { self.draw_write_concern(pending.number) } else { None };

            let host = &self.nodes[node];
            let known = &WorkResults::default();
            let decided = host
                .view
                .as_ref()
                .filter(|_| concern.is_none()) // Only the replica can wait for peers.
                .map(|state| request.decide_any(&request::Context::new(state, known, now, &host.crypto)));
            if let Some(Outcome::Done { answer: response, changes }) = decided
                && changes.is_empty()
            {
                pending.client.0.borrow_mut().answer = Some(Ok(response));
                continue;
            }

            let (question, decisions) = Decisions::observe(request);
            pending.request = Some(OpenRequest::new(&self.scene(node), decisions, concern));
            let call = CallId(pending.number);
            self.pending.insert(call, pending);
            self.observe(node, &Observation::Asked(call));
            return self.handle_event(node, Event::Request { call, actor: Actor::Operator, question, concern });
        }
    }

    /// Cuts or restores a node's links, as its call requests. Returns true if they were just restored.
    fn update_isolation(&mut self, pending: &mut RunningCall) -> bool {
        if pending.client.0.borrow().wants_isolation == pending.cut.is_some() {
            return false;
        }
        let links = isolate(pending.first_node, self.nodes.len());
        match pending.cut.take() {
            Some(cut) => self.heal(&links, cut),
            None => pending.cut = Some(self.sever(&links)),
        }
        pending.cut.is_none()
    }

    /// Resumes a call if the nodes have converged, and otherwise schedules another check.
    pub(super) fn resume_if_converged(&mut self, pending: RunningCall) {
        let mut views = self.nodes.iter().filter_map(|node| node.view.as_ref());
        if phases::has_converged(self) && views.all(|view| view.is_caught_up) {
            pending.client.0.borrow_mut().awaits_agreement = false;
            self.poll_call(pending);
        } else if self.run.open.contains_key(&pending.number) {
            self.schedule(self.at_ms + POLL_MS, WorldEvent::PollConvergence(pending));
        }
    }

    pub(super) fn deliver_response(
        &mut self,
        node: usize,
        call: CallId,
        response: Result<AnyResponse, Unavailable>,
        receipt: &Receipt,
    ) {
        if let Some(view) = self.nodes[node].view.clone() {
            self.observe(node, &Observation::Answered { call, changed: receipt.changed, view: &view });
        }
        if let Some(mut pending) = self.pending.remove(&call) {
            if let Some(request) = pending.request.take().filter(|_| response.is_ok() && self.run.checks_invariants)
                && let Err(violation) = request.check_response(&self.scene(node), receipt)
            {
                self.run.checks.record_violation(self.at_ms, violation);
            }
            pending.client.0.borrow_mut().answer = Some(response);
            self.poll_call(pending);
        }
    }
}

//! The client for a bare replica. Core mode polls its calls and delivers their requests.

use std::cell::RefCell;
use std::error::Error;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use anyhow::Result;
use symbolon_core::request::{AnyAnswer, AnyQuestion, Question, Unavailable, downcast_answer};
use symbolon_core::state::View;
use symbolon_core::time::Now;

/// The handle through which one call sends requests to a replica.
#[derive(Clone)]
pub struct ReplicaClient(pub(crate) Rc<RefCell<CallMailbox>>);

/// The state shared between a call and the event loop.
#[derive(Default)]
pub(crate) struct CallMailbox {
    pub question: Option<Box<dyn AnyQuestion>>,
    pub answer: Option<Result<AnyAnswer, Unavailable>>,
    /// Questions for whose answers the call does not wait.
    pub background: Vec<Box<dyn AnyQuestion>>,
    /// Questions for the next node, for whose answers the call does not wait.
    pub at_peer: Vec<Box<dyn AnyQuestion>>,
    pub awaits_agreement: bool,
    pub wants_isolation: bool,
    /// The view that the node publishes, and its clock.
    pub view: Option<Arc<View>>,
    pub now: Option<Now>,
    pub has_peer: bool,
    pub node: usize,
}

impl ReplicaClient {
    /// Asks a question that can be refused, and waits for the answer.
    pub async fn ask<T, E>(&self, question: impl Question<Answer = Result<T, E>>) -> Result<T>
    where
        E: Error + Send + Sync + 'static,
    {
        Ok(self.request(question).await??)
    }

    /// Asks any question, and waits for the answer.
    pub async fn request<Q: Question>(&self, question: Q) -> Result<Q::Answer> {
        Ok(downcast_answer::<Q>(self.request_any(Box::new(question)).await?))
    }

    /// Asks a question, and does not wait.
    pub fn spawn_request(&self, question: impl Question) {
        self.0.borrow_mut().background.push(Box::new(question));
    }

    pub(crate) fn node(&self) -> usize {
        self.0.borrow().node
    }

    pub fn has_peer(&self) -> bool {
        self.0.borrow().has_peer
    }

    /// Asks another node a question, in the same instant as the next question to this node, and does not wait.
    pub fn spawn_at_peer(&self, question: impl Question) {
        self.0.borrow_mut().at_peer.push(Box::new(question));
    }

    /// Cuts all links of this node.
    pub fn isolate(&self) {
        self.0.borrow_mut().wants_isolation = true;
    }

    /// Restores this node's links and waits for convergence.
    pub async fn rejoin(&self) {
        self.0.borrow_mut().wants_isolation = false;
        self.await_agreement().await;
    }

    /// Waits until all nodes have converged and are serving.
    pub async fn await_agreement(&self) {
        self.0.borrow_mut().awaits_agreement = true;
        poll_fn(|_| if self.0.borrow().awaits_agreement { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    pub(crate) async fn request_any(&self, question: Box<dyn AnyQuestion>) -> Result<AnyAnswer, Unavailable> {
        self.0.borrow_mut().question = Some(question);
        poll_fn(|_| self.0.borrow_mut().answer.take().map_or(Poll::Pending, Poll::Ready)).await
    }

    /// The view that the node publishes now, while it runs.
    pub fn view(&self) -> Option<Arc<View>> {
        self.0.borrow().view.clone()
    }

    /// The time by the clock of the node.
    pub fn now(&self) -> Now {
        self.0.borrow().now.expect("the world sets the time before it polls a call")
    }
}

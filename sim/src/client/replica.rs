//! The client that calls a replica directly, without HTTP. The event loop of the simulator's core mode polls its
//! calls and delivers their requests.

use std::cell::RefCell;
use std::error::Error;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use anyhow::Result;
use symbolon_core::request::{AnyQuestion, AnyResponse, Question, Unavailable, downcast_answer};
use symbolon_core::state::View;
use symbolon_core::time::Now;

/// The handle through which one call sends requests to a replica.
#[derive(Clone)]
pub struct ReplicaClient(pub(crate) Rc<RefCell<CallMailbox>>);

/// The state shared between a call and the event loop.
#[derive(Default)]
pub(crate) struct CallMailbox {
    pub question: Option<Box<dyn AnyQuestion>>,
    /// Whether the request belongs to the admin API, which accepts write concerns.
    pub is_administrative: bool,
    pub answer: Option<Result<AnyResponse, Unavailable>>,
    /// Requests whose responses the call does not await.
    pub background: Vec<Box<dyn AnyQuestion>>,
    pub awaits_agreement: bool,
    pub wants_isolation: bool,
    /// The view that the node publishes, and its clock.
    pub view: Option<Arc<View>>,
    pub now: Option<Now>,
    pub running_nodes: Vec<usize>,
    /// The node that receives the requests.
    pub node: usize,
}

impl ReplicaClient {
    /// Sends a request that can be rejected, and waits for the response.
    pub(crate) async fn try_request<T, E>(&self, question: impl Question<Answer = Result<T, E>>) -> Result<T>
    where
        E: Error + Send + Sync + 'static,
    {
        Ok(self.request(question).await??)
    }

    /// Sends any request, and waits for the response.
    pub async fn request<Q: Question>(&self, question: Q) -> Result<Q::Answer> {
        self.0.borrow_mut().is_administrative = std::any::type_name::<Q>().contains("symbolon_core::admin::");
        Ok(downcast_answer::<Q>(self.request_any(Box::new(super::confirmed(question))).await?))
    }

    /// Sends a request without waiting for the response.
    pub(crate) fn spawn_request(&self, question: impl Question) {
        self.0.borrow_mut().background.push(Box::new(super::confirmed(question)));
    }

    pub(crate) fn node(&self) -> usize {
        self.0.borrow().node
    }

    pub(crate) fn running_nodes(&self) -> Vec<usize> {
        self.0.borrow().running_nodes.clone()
    }

    /// Sends the following requests to this node.
    pub(crate) async fn switch_to(&self, node: usize) {
        // The event loop polls again at once, with that node's view and clock.
        let is_new = || std::mem::replace(&mut self.0.borrow_mut().node, node) != node;
        poll_fn(|_| if is_new() { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    pub(crate) fn is_isolated(&self) -> bool {
        self.0.borrow().wants_isolation
    }

    /// Cuts or restores all links of the node on which the call began.
    pub(crate) fn set_isolated(&self, is_isolated: bool) {
        self.0.borrow_mut().wants_isolation = is_isolated;
    }

    /// Waits until all nodes have converged and are serving.
    pub(crate) async fn await_agreement(&self) {
        self.0.borrow_mut().awaits_agreement = true;
        poll_fn(|_| if self.0.borrow().awaits_agreement { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    pub(crate) async fn request_any(&self, question: Box<dyn AnyQuestion>) -> Result<AnyResponse, Unavailable> {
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

//! Lets the calls of a plan ask bare replicas the same questions as the endpoints of a node ask. A call is a future
//! that poses one question after the other. Each is answered from the published view where that is enough, otherwise by
//! the replica. Nothing here judges the answers.

use std::cell::RefCell;
use std::error::Error;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use anyhow::Result;
use symbolon_core::ask::{
    self, Actor, AnyAnswer, AnyQuestion, Known, Outcome, Question, Receipt, Unavailable, typed,
};
use symbolon_core::replica::{CallId, Event};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_engine::faults::isolate;

use super::world::{CoreWorld, WorldEvent};
use crate::checks::Observation;
use crate::plan::MEET_MS;
use crate::worlds::calls::Questions;
use crate::worlds::stage::{answers, end};
use crate::worlds::{Heard, Nodes};

/// How often a waiting call checks whether the nodes agree.
const LOOK_MS: u64 = 20;

/// The handle through which one call asks a replica its questions.
#[derive(Clone)]
pub struct Asker(Rc<RefCell<Handover>>);

/// The data that a call and the world pass to each other.
#[derive(Default)]
struct Handover {
    question: Option<Box<dyn AnyQuestion>>,
    answer: Option<Result<AnyAnswer, Unavailable>>,
    /// Questions for whose answers the call does not wait.
    beside: Vec<Box<dyn AnyQuestion>>,
    /// Questions for the next node, for whose answers the call does not wait.
    at_peer: Vec<Box<dyn AnyQuestion>>,
    awaits_agreement: bool,
    wants_isolation: bool,
    /// The view that the node publishes, and its clock.
    view: Option<Arc<View>>,
    now: Option<Now>,
    has_peer: bool,
    node: usize,
}

/// A call that is under way.
pub(super) struct Asking {
    pub node: usize,
    number: u64,
    asker: Asker,
    /// The number of the cut by which this call isolates its node.
    cut: Option<u64>,
    call: Pin<Box<dyn Future<Output = Result<Heard>>>>,
}

impl Asker {
    /// Asks a question that can be refused, and waits for the answer.
    pub async fn ask<T, E>(&self, question: impl Question<Answer = Result<T, E>>) -> Result<T>
    where
        E: Error + Send + Sync + 'static,
    {
        Ok(self.pose(question).await??)
    }

    /// Asks any question, and waits for the answer.
    pub async fn pose<Q: Question>(&self, question: Q) -> Result<Q::Answer> {
        Ok(typed::<Q>(self.pose_any(Box::new(question)).await?))
    }

    /// Asks a question, and does not wait.
    pub fn pose_beside(&self, question: impl Question) {
        self.0.borrow_mut().beside.push(Box::new(question));
    }

    pub(crate) fn node(&self) -> usize {
        self.0.borrow().node
    }

    pub fn has_peer(&self) -> bool {
        self.0.borrow().has_peer
    }

    /// Asks another node a question, in the same instant as the next question to this node, and does not wait.
    pub fn pose_at_peer(&self, question: impl Question) {
        self.0.borrow_mut().at_peer.push(Box::new(question));
    }

    /// Cuts all links of this node.
    pub fn isolate(&self) {
        self.0.borrow_mut().wants_isolation = true;
    }

    /// Mends the links of this node, and waits until all nodes have met again.
    pub async fn rejoin(&self) {
        self.0.borrow_mut().wants_isolation = false;
        self.await_agreement().await;
    }

    /// Waits until all nodes hold the same state, and serve.
    pub async fn await_agreement(&self) {
        self.0.borrow_mut().awaits_agreement = true;
        poll_fn(|_| if self.0.borrow().awaits_agreement { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    async fn pose_any(&self, question: Box<dyn AnyQuestion>) -> Result<AnyAnswer, Unavailable> {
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

impl CoreWorld<'_> {
    pub(super) fn begin(&mut self, node: usize, number: u64, questions: Questions) {
        let asker = Asker(Rc::new(RefCell::new(Handover { node, ..Handover::default() })));
        let call = questions(asker.clone());
        self.go_on(Asking { node, number, asker, cut: None, call });
    }

    /// Asks one question, whose answer does not matter.
    pub(super) fn pose(&mut self, node: usize, number: u64, question: Box<dyn AnyQuestion>) {
        let ask = |asker: Asker| async move { Ok(asker.pose_any(question).await.map(|_| Heard::Done)?) };
        self.begin(node, number, Box::new(move |asker| Box::pin(ask(asker))));
    }

    /// Polls a call until it has its result, waits for the nodes to agree, or has a question for the replica.
    fn go_on(&mut self, mut asking: Asking) {
        loop {
            let (node, place) = (asking.node, &self.nodes[asking.node]);
            let now = place.now(self.at_ms);
            let mut desk = asking.asker.0.borrow_mut();
            (desk.view, desk.now, desk.has_peer) = (self.view(node), Some(now), self.nodes.len() > 1);
            drop(desk);
            let heard = asking.call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            let has_rejoined = self.cut_or_mend(&mut asking);
            let beside = std::mem::take(&mut asking.asker.0.borrow_mut().beside);
            let at_peer = std::mem::take(&mut asking.asker.0.borrow_mut().at_peer);
            for (to, questions) in [(node, beside), ((node + 1) % self.nodes.len(), at_peer)] {
                for question in questions {
                    let number = self.run.name_call();
                    self.pose(to, number, question);
                }
            }
            if let Poll::Ready(heard) = heard {
                return answers::answered(self, asking.number, heard.map_err(|error| error.to_string()));
            }
            if asking.asker.0.borrow().awaits_agreement {
                let after_ms = if has_rejoined { MEET_MS } else { LOOK_MS };
                return self.schedule(self.at_ms + after_ms, WorldEvent::Awaits(asking));
            }
            let question = asking.asker.0.borrow_mut().question.take().expect("a call waits for answers alone");
            let place = &self.nodes[node];
            let known = &Known::default();
            let decided = place
                .view
                .as_ref()
                .map(|state| question.decide_any(&ask::Context { state, known, now, crypto: &place.crypto }));
            if let Some(Outcome::Done { answer, changes }) = decided
                && changes.is_empty()
            {
                asking.asker.0.borrow_mut().answer = Some(Ok(answer));
                continue;
            }
            let call = CallId(asking.number);
            self.pending.insert(call, asking);
            self.see(node, &Observation::Asked(call));
            return self.handle(node, Event::Ask { call, actor: Actor::Operator, question, concern: None });
        }
    }

    /// Cuts a node's links if its call asks for isolation, and mends them when it no longer does. Returns true if they
    /// were mended just now.
    fn cut_or_mend(&mut self, asking: &mut Asking) -> bool {
        if asking.asker.0.borrow().wants_isolation == asking.cut.is_some() {
            return false;
        }
        let links = isolate(asking.node, self.nodes.len());
        match asking.cut.take() {
            Some(cut) => self.mend(&links, cut),
            None => asking.cut = Some(self.sever(&links)),
        }
        asking.cut.is_none()
    }

    /// Lets a call go on if all nodes agree, and checks again soon if they do not.
    pub(super) fn go_on_if_agreed(&mut self, asking: Asking) {
        let mut views = self.nodes.iter().filter_map(|node| node.view.as_ref());
        if end::agree(self) && views.all(|view| view.is_caught_up) {
            asking.asker.0.borrow_mut().awaits_agreement = false;
            self.go_on(asking);
        } else if self.run.open.contains_key(&asking.number) {
            self.schedule(self.at_ms + LOOK_MS, WorldEvent::Awaits(asking));
        }
    }

    pub(super) fn answer(
        &mut self,
        node: usize,
        call: CallId,
        answer: Result<AnyAnswer, Unavailable>,
        receipt: &Receipt,
    ) {
        if let Some(view) = self.nodes[node].view.clone() {
            self.see(node, &Observation::Answered { call, changed: receipt.changed, view: &view });
        }
        if let Some(asking) = self.pending.remove(&call) {
            asking.asker.0.borrow_mut().answer = Some(answer);
            self.go_on(asking);
        }
    }
}

//! The context in which a scripted operation runs. `ScriptRunner` sends real requests to a node, and `Probe`
//! evaluates requests against a snapshot of the node, without side effects.

use std::cell::Cell;
use std::error::Error;
use std::sync::Arc;

use symbolon_core::crypto::Crypto;
use symbolon_core::request::{
    self, AnyQuestion, AnyResponse, Outcome, Question, Work, WorkResult, WorkResults, downcast_answer,
};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Tick, Wall};

use super::jobs;
use super::ledger::Account;
use super::*;
use crate::environment::crypto::{SeededRandom, fake_crypto};
use crate::plan::KeyedRng;

/// The state of a running script.
pub(super) struct ScriptRunner {
    pub replica: Transport,
    pub ledger: Ledger,
    pub who: ScriptUser,
    pub app: App,
    pub task: Task,
    /// The outcome to report if the task cannot continue, from the latest sign-in or authorization that failed.
    pub obstacle: Cell<Option<String>>,
    rng: Cell<KeyedRng>,
    crypto: Crypto,
}

/// A snapshot of a node's state and clock, used to compute the node's responses. Any resulting changes are discarded.
#[derive(Clone)]
pub(crate) struct Probe {
    pub view: Arc<View>,
    pub now: Now,
    pub crypto: Crypto,
}

impl ScriptRunner {
    pub fn new(replica: Transport, script: &Errand, mut ledger: Ledger) -> ScriptRunner {
        ledger.script_count += 1;
        let crypto = fake_crypto(Arc::new(SeededRandom::new(ledger.script_count as u64)));
        let rng = Cell::new(KeyedRng::new(script.variant, 0));
        ScriptRunner {
            replica,
            ledger,
            who: script.person,
            app: script.app,
            task: script.task,
            obstacle: Cell::default(),
            rng,
            crypto,
        }
    }

    pub(crate) async fn verify_ledger(&mut self) -> Result<()> {
        self.ledger.present_all(&self.probe())?;
        self.check_explanations()?;
        self.present_over_http().await
    }

    /// Sends a real request to the node, and fails if the node refuses it.
    pub async fn request<T, E, Q>(&self, question: Q) -> Result<T>
    where
        Q: Question<Answer = Result<T, E>>,
        E: Error + Send + Sync + 'static,
    {
        let answer = self.replica.request(question).await.and_then(|answer| Ok(answer?));
        answer.with_context(|| format!("a valid request is rejected ({})", Q::NAME))
    }

    pub fn probe(&self) -> Probe {
        let view = self.replica.view().expect("an errand goes on only while its node runs");
        Probe::new(view, self.replica.now(), self.crypto.clone())
    }

    pub fn now_s(&self) -> u64 {
        self.replica.now().wall.seconds()
    }

    pub(crate) fn track(&mut self, credential: Credential) -> Result<usize> {
        self.ledger.track(&self.probe(), credential)
    }

    pub fn is_valid(&self, number: usize) -> bool {
        self.ledger.is_valid(number, &self.probe())
    }

    pub fn may_use(&self, app: App, factors: u8) -> bool {
        self.ledger.unmet_reason(Precondition::MayUse(self.who, app, factors)).is_none()
    }

    pub fn account(&mut self) -> &mut Account {
        self.ledger.users.get_mut(&self.who).expect("the person is added before their errand")
    }

    pub fn name(&self) -> String {
        self.who.to_string()
    }

    pub fn one_of<T: Copy>(&self, all: &[T]) -> T {
        all[self.random_below(all.len() as u64) as usize]
    }

    pub fn once_in(&self, times: u64) -> bool {
        self.random_below(times) == 0
    }

    pub fn random_below(&self, end: u64) -> u64 {
        self.rng.set(self.rng.get().at(1));
        self.rng.get().below(end)
    }
}

impl Probe {
    pub fn new(view: Arc<View>, now: Now, crypto: Crypto) -> Probe {
        Probe { view, now, crypto }
    }

    pub fn now_s(&self) -> u64 {
        self.now.wall.seconds()
    }

    /// A probe of the same state, with the clock advanced by `after_s` seconds.
    pub(crate) fn advanced_by(&self, after_s: u64) -> Probe {
        let now = Now { wall: Wall(self.now.wall.0 + after_s * 1000), tick: Tick(self.now.tick.0 + after_s * 1000) };
        Probe { now, ..self.clone() }
    }

    /// A random string that is unique within the run.
    pub(crate) fn unique_string(&self) -> String {
        format!("{:016x}", u64::from_le_bytes(*self.crypto.bytes()))
    }

    /// Calls a function of the core that takes a context.
    pub(crate) fn call_core<T>(&self, read: impl FnOnce(&request::Context<'_>) -> T) -> T {
        read(&request::Context::new(&self.view, WorkResults::none(), self.now, &self.crypto))
    }

    pub(crate) fn evaluate<Q: Question>(&self, question: Q) -> Q::Answer {
        self.evaluate_with(question, &mut jobs::run_job)
    }

    /// Predicts the response to a request that is about to be sent to the node.
    pub(crate) fn predict<Q: Question>(&self, question: &Q) -> Q::Answer {
        downcast_answer::<Q>(self.decide(question, &mut jobs::run_job))
    }

    /// Evaluates a request. `outside` performs the work that the node delegates, such as calls to other servers.
    pub(crate) fn evaluate_with<Q: Question>(
        &self,
        question: Q,
        outside: &mut dyn FnMut(Work) -> WorkResult,
    ) -> Q::Answer {
        downcast_answer::<Q>(self.decide(&question, outside))
    }

    fn decide(&self, question: &dyn AnyQuestion, outside: &mut dyn FnMut(Work) -> WorkResult) -> AnyResponse {
        let mut known = WorkResults::default();
        loop {
            let on = request::Context::new(&self.view, &known, self.now, &self.crypto);
            let on = request::Context { confirmed: symbolon_core::testkit::confirmations(), ..on };
            match question.decide_any(&on) {
                Outcome::Done { answer, .. } => return answer,
                Outcome::Missing(wanted, answer) if known.is_not_found(&wanted) => return answer,
                Outcome::Missing(wanted, _) => known.record_not_found(wanted),
                Outcome::Work(Work::Settle(_)) => known.record_result(WorkResult::Settled(true)),
                Outcome::Work(work) => known.record_result(outside(work)),
            }
        }
    }
}

//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::sync::Arc;

use symbolon_core::crypto::SigningKey;
use symbolon_core::request::Question;
use symbolon_core::testkit::Disk;
use symbolon_engine::history::Place;

use crate::checks::{Checks, FinalState};
use crate::client::api::{Api, Session};
use crate::client::{AdminRequest as Order, Call, CallResult as Heard, PasswordLink, ReplicaClient as Asker};
use crate::environment::crypto::SeededRandom as Source;
use crate::history::Recorder;
use crate::modes::live::cluster::LiveNode;
use crate::modes::simulated::Stored;
use crate::plan::{Expect, StepAction};
use crate::runner::byzantine::MemberSecrets as Member;
use crate::runner::snapshot::ViewSnapshot as Stand;
use crate::runner::{NameBindings as Names, Run, StepRequest as Ask};

#[doc(hidden)]
impl Checks {
    pub fn stand(&mut self) {
        self.mark_final_state()
    }
}

#[doc(hidden)]
impl FinalState<'_> {
    pub fn opens(&self, session: &Session) -> bool {
        self.accepts_session(session)
    }

    pub fn shows_page_of(&self, link: &PasswordLink) -> bool {
        self.accepts_link(link)
    }
}

#[doc(hidden)]
impl Recorder {
    pub fn step(&mut self, node: Option<usize>, verb: &StepAction, about: &[String]) {
        self.begin_step(node, verb, verb.title(), about)
    }

    pub fn be_patient(&mut self, patience_ms: u64) {
        self.set_attribution_window(patience_ms)
    }

    pub fn went_well(&mut self, node: usize) {
        self.succeeded(node)
    }

    pub fn holds(&mut self, node: usize, digest: Option<Option<&str>>) {
        self.set_digest(node, digest)
    }

    pub fn again(&mut self, message: Place, to: usize) -> Place {
        self.duplicate(message, to)
    }

    pub fn mended(&mut self, cut: Option<u64>) {
        self.healed(cut)
    }

    pub fn at_last_in_vain(&mut self, why: &str) {
        self.last_request_failed(why)
    }

    pub fn in_vain(&mut self, why: &str) {
        self.no_effect(why)
    }
}

#[doc(hidden)]
impl StepAction {
    pub fn is_asked(&self) -> bool {
        self.can_be_refused()
    }

    pub fn is_of_the_link(&self) -> bool {
        self.needs_replica_link()
    }
}

#[doc(hidden)]
impl Ask {
    pub fn ordered<T, E: std::error::Error + Send + Sync + 'static>(
        question: impl Question<Answer = anyhow::Result<T, E>>,
        words: impl FnOnce(T) -> anyhow::Result<Heard> + Send + 'static,
        order: Order,
    ) -> Ask {
        Self::admin_with_result::<T, E>(question, words, order)
    }

    pub fn seen_as(self, call: Call) -> Ask {
        self.observed_as(call)
    }

    pub fn learning(self, learn: impl FnOnce(&mut Names, &Heard) + Send + 'static) -> Ask {
        self.on_success(learn)
    }
}

#[doc(hidden)]
impl Heard {
    pub fn words(&self) -> String {
        self.summary()
    }
}

#[doc(hidden)]
impl Run {
    pub fn holds(&self) -> bool {
        self.is_passing()
    }

    pub fn name_call(&mut self) -> u64 {
        self.next_call_number()
    }
}

#[doc(hidden)]
impl Api {
    pub async fn order(
        &self,
        session: &Session,
        method: hyper::Method,
        path: &str,
        body: serde_json::Value,
    ) -> anyhow::Result<serde_json::Value> {
        self.send_json(session, method, path, body).await
    }

    pub async fn take_back(&self, session: &Session, client: &str) -> anyhow::Result<()> {
        self.revoke_consent(session, client).await
    }
}

#[doc(hidden)]
impl Member {
    pub fn hand(&self) -> Option<Arc<dyn SigningKey>> {
        self.signing_key()
    }
}

#[doc(hidden)]
impl LiveNode {
    pub fn lives(&self) -> u64 {
        self.start_count()
    }
}

#[doc(hidden)]
impl Stand<'_> {
    pub fn shows(&self, expect: &Expect, run: &Run) -> Result<(), String> {
        self.satisfies(expect, run)
    }

    pub fn opens(&self, session: &Session) -> bool {
        self.accepts_session(session)
    }
}

#[doc(hidden)]
impl Asker {
    pub async fn pose<Q: Question>(&self, question: Q) -> anyhow::Result<Q::Answer> {
        self.request::<Q>(question).await
    }

    pub fn pose_beside(&self, question: impl Question) {
        self.spawn_request(question)
    }

    pub fn pose_at_peer(&self, question: impl Question) {
        self.spawn_at_peer(question)
    }
}

#[doc(hidden)]
impl Source {
    pub fn take_given(&self) -> Vec<[u8; 32]> {
        self.take_secrets()
    }
}

#[doc(hidden)]
impl Stored {
    pub fn exchanged(&self, copy: Option<&str>) -> Option<Disk> {
        self.replacement_rows(copy)
    }
}

#[doc(hidden)]
impl crate::plan::FaultProfile {
    pub fn words(&self) -> String {
        self.describe()
    }
}

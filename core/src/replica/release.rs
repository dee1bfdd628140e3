//! What happens when a write is durable: its view is published, and everything that waited for it is released, in order.

use super::parts::{Basis, Held, Needed, Next, PendingWrite, WaitingCaller};
use super::{CallId, Effect, Fact, Replica, WriteId};
use crate::ask::{AnyAnswer, Holders, Receipt, Unavailable, WriteConcern};
use crate::crdt::{Cursor, VersionVector};
use crate::fault::Reject;
use crate::gossip::UNHURRIED;

impl Replica {
    pub(super) fn written(&mut self, id: WriteId) {
        for PendingWrite { id, view, news, held } in self.journal.written(id) {
            self.journal.publish(id, view, self.clock.now());
            self.out.push(Effect::Publish(self.journal.durable().clone()));
            if news.local || (news.merged && self.gossip.relays()) {
                self.gossip.push_within(self.journal.durable().config.gossip.debounce, self.clock.tick());
            } else if news.unhurried {
                self.gossip.push_within(UNHURRIED, self.clock.tick());
            }
            if news.duties {
                self.upkeep.schedule(self.clock.tick());
            }
            held.into_iter().for_each(|held| self.release(held));
        }
        self.judge_readiness();
    }

    /// Handles a disk failure. This incarnation ends, and everything that waited is refused. No caller had been promised anything.
    pub(super) fn write_failed(&mut self, reason: &str) {
        let Some(held) = self.journal.fail(reason) else { return };
        self.gossip.stats.persist_errors += 1;
        self.note(Fact::StoreFailed { reason: reason.into() });
        held.into_iter().for_each(|held| self.refuse(held));
        self.questions.take_waiting().into_iter().for_each(|waiting| self.answer_waiting(waiting));
        self.judge_readiness();
    }

    /// What is durable leaves.
    pub(super) fn release(&mut self, held: Held) {
        match held {
            Held::Answer { call, answer, concern, basis } => self.answer_or_wait(call, answer, concern, basis),
            Held::RoundReply { call, peer, nonce, comparison } => self.reply_round(call, peer, nonce, &comparison),
            Held::RoundEnd { peer, exchange, comparison } => self.end_round(peer, exchange, &comparison),
            Held::Note(fact) => self.note(fact),
            Held::LastWord(parting) => self.say_last_word(parting),
        }
    }

    /// Refuses something that waited for a write which can no longer become durable.
    pub(super) fn refuse(&mut self, held: Held) {
        let reason = self.journal.failure().cloned().unwrap_or_else(|| "the database failed".into());
        match held {
            Held::Answer { call, .. } => self.answer(call, Err(Unavailable::Down(reason)), Receipt::default()),
            Held::RoundReply { call, .. } => {
                self.out.push(Effect::Reply { call, outcome: Err(Reject::Unavailable) });
            }
            Held::RoundEnd { peer, .. } => {
                let config = self.journal.durable().config.clone();
                self.gossip.failed(peer, &config.gossip, self.clock.tick());
            }
            Held::Note(_) | Held::LastWord(_) => {}
        }
    }

    pub(super) fn answer(&mut self, call: CallId, answer: Result<AnyAnswer, Unavailable>, receipt: Receipt) {
        self.out.push(Effect::Answer { call, answer, receipt });
    }

    /// Sends an answer that is durable here, or lets it wait until enough peers hold its changes. An answer without changes waits
    /// until they hold everything that it was decided on.
    fn answer_or_wait(&mut self, call: CallId, answer: Next, concern: Option<WriteConcern>, basis: Basis) {
        let (changed, last_cutoff) = (basis.changed(), basis.last_cutoff);
        let peers = self.gossip.peers.len();
        let wanted = concern.map_or(0, |concern| self.wanted_holders(concern.holders));
        let Some(concern) = concern.filter(|_| peers > 0) else {
            let concern_met = wanted == 0;
            return self.go_on(
                call,
                answer,
                Receipt { changed, held_by: Vec::new(), peers, concern_met, last_cutoff, ..Receipt::default() },
            );
        };
        let (view, all) = (self.journal.durable(), !changed);
        let own = self.journal.replica_id();
        let mut vector = VersionVector::new();
        match all {
            true => vector = view.cells.vector().clone(),
            false if basis.cells => vector.raise(own, view.cells.vector().get(own)),
            false => {}
        }
        let arrivals = if all || basis.entries { view.entries.arrivals_end() } else { Cursor(0) };
        let record = view.nodes.get(&own.node).filter(|_| all || basis.record).map_or(0, |record| record.version);
        let until = self.clock.tick().after(concern.within);
        let told = matches!(answer, Next::Decide(_));
        // A quorum for a sign-in does not wait for the entries of earlier changes.
        let audit = if told { 0 } else { view.recent_audit.last() };
        let needed = Needed { vector, arrivals, record, audit, told };
        self.questions.wait(WaitingCaller { call, answer, last_cutoff, wanted, changed, until, needed });
        self.answer_satisfied();
    }

    /// Sends the answers that need not wait any longer: enough peers hold their changes, or their time is over.
    pub(super) fn answer_satisfied(&mut self) {
        let done = self.questions.take_satisfied(&self.gossip, self.clock.tick());
        done.into_iter().for_each(|waiting| self.answer_waiting(waiting));
    }

    fn answer_waiting(&mut self, waiting: WaitingCaller) {
        let WaitingCaller { call, answer, last_cutoff, wanted, changed, needed, .. } = waiting;
        let held_by = needed.holders(&self.gossip);
        let concern_met = held_by.len() >= wanted;
        let receipt = Receipt {
            changed,
            held_by,
            peers: self.gossip.peers.len(),
            concern_met,
            last_cutoff,
            ..Receipt::default()
        };
        self.go_on(call, answer, receipt);
    }

    fn go_on(&mut self, call: CallId, next: Next, receipt: Receipt) {
        match next {
            Next::Answer(answer) => self.answer(call, Ok(answer), receipt),
            Next::Decide(asked) => self.decide_settled(call, *asked, receipt.concern_met),
        }
    }

    fn wanted_holders(&self, holders: Holders) -> usize {
        let peers = self.gossip.peers.len();
        match holders {
            Holders::AtLeast(count) => count,
            Holders::Majority => peers.div_ceil(2),
            Holders::All => peers,
            Holders::Reachable => self.gossip.peers.values().filter(|peer| peer.is_reachable()).count(),
        }
    }
}

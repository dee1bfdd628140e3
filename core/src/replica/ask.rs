//! Questions of callers. A question is decided on the newest state, and its answer leaves when everything that it was decided on is
//! durable. The replica does not know the kinds of questions. It carries out the changes that they ask for, looks for missing data at
//! peers, and has slow work done elsewhere.

use std::time::Duration;

use super::audit::AuditDraft;
use super::parts::{Basis, Held, Next, PullResult};
use super::{CallId, Effect, Fact, Replica};
use crate::ask::{
    Actor, AnyAnswer, AnyQuestion, Change, Context, Holders, Known, Outcome, Unavailable, Work, Worked, WriteConcern,
};
use crate::config::{CLAIM_TIMEOUT, CUTOFF_TTL, MAX_REDEEMED, MAX_VOIDED};
use crate::login::CredentialNotice;
use crate::login::exposure::{Channel, end_acceptances};
use crate::mutants::{self, Mutant};
use crate::state::{Activity, FIRST_FACTOR_AUTHOR, LookupQuorum, MissingData, View, WriteKind};

/// How often one question may be put off, for peers and for slow work together.
const MAX_DELAYS: usize = 8;
/// The same for calls to an upstream provider, which may return three lists page by page.
const MAX_CALLS: usize = MAX_DELAYS + 3 * crate::config::MAX_GITHUB_PAGES;

/// The write concern for changes that end a grant, if the caller names none: reachable peers hold them, or a short time has passed.
const IN_REACH: WriteConcern = WriteConcern { holders: Holders::Reachable, within: Duration::from_millis(200) };

/// The write concern for changes that must come before a decision: a majority of all nodes holds them. An app waits this long for its
/// tokens without trying again.
const BY_MOST: WriteConcern = WriteConcern { holders: Holders::Majority, within: CLAIM_TIMEOUT };

const ONLY_RESTRICTIONS: &str = "this node's data may be outdated, so it accepts only restrictions such as `symbolon \
                                 user disable`: see `symbolon status`, or use another node";

/// A question that is not decided yet.
#[derive(Debug)]
pub(super) struct OpenQuestion {
    pub actor: Actor,
    pub question: Box<dyn AnyQuestion>,
    pub concern: Option<WriteConcern>,
    pub known: Known,
    delays: usize,
}

impl Replica {
    pub(super) fn ask(
        &mut self,
        call: CallId,
        actor: Actor,
        question: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
    ) {
        match self.journal.is_full() || self.questions.is_full() {
            true => self.answer(call, Err(Unavailable::Busy), Default::default()),
            false => self.decide(call, OpenQuestion { actor, question, concern, known: Known::default(), delays: 0 }),
        }
    }

    /// Checks that this node may make these changes now.
    fn may_make(&self, asked: &OpenQuestion, changes: &[Change]) -> Result<(), Unavailable> {
        let has_timestamp = |change: &Change| {
            !matches!(change, Change::Pin(_) | Change::Say(..) | Change::Tell(_) | Change::Resume(_) | Change::Audit)
        };
        let kind = match changes.iter().any(has_timestamp) {
            true => asked.question.write_kind().min(WriteKind::Restriction),
            false => WriteKind::Recovery,
        };
        if !changes.is_empty() && !self.journal.durable().may(Activity::Write(kind)) {
            return Err(self.unavailable());
        }
        match kind == WriteKind::Recovery || self.clock.is_vouched(&self.gossip) {
            true => Ok(()),
            false => Err(Unavailable::Down("no peer has confirmed this node's clock yet".into())),
        }
    }

    /// The error for a request that the node's condition forbids.
    fn unavailable(&self) -> Unavailable {
        Unavailable::Down(match self.journal.failure() {
            Some(reason) => reason.clone(),
            None if self.clock.is_doubtful() => {
                "this node's clock may be wrong: check its time synchronization".into()
            }
            None if self.is_recovering() || self.is_absent() => ONLY_RESTRICTIONS.into(),
            None => "this node is not ready".into(),
        })
    }

    /// Decides a question on the newest state, or starts what it has to wait for.
    pub(super) fn decide(&mut self, call: CallId, mut asked: OpenQuestion) {
        // Only the operator's authority does not depend on the replicated state.
        if asked.actor != Actor::Operator && !self.journal.durable().may(Activity::Validate) {
            return self.answer(call, Err(Unavailable::Down("this node is not ready".into())), Default::default());
        }
        let state = self.newest();
        let context = Context { state: &state, known: &asked.known, now: self.clock.now(), crypto: &self.crypto };
        let outcome = asked.question.decide_any(&context);
        asked.delays += 1;
        asked.known.wait_since(self.clock.wall());
        let max_delays = if matches!(outcome, Outcome::Work(Work::Call(_))) { MAX_CALLS } else { MAX_DELAYS };
        match outcome {
            Outcome::Done { answer, mut changes } => {
                Channel::Session.record(&state, &mut changes);
                end_acceptances(&state, &mut changes);
                self.carry_out(call, &asked, answer, changes);
            }
            Outcome::Missing(wanted, answer) if asked.known.is_nowhere(&wanted) => {
                self.carry_out(call, &asked, answer, Vec::new());
            }
            // The refusal of a guess stands, even if the user's data keeps changing.
            Outcome::Missing(wanted, answer)
                if wanted.quorum == LookupQuorum::None && asked.delays + 2 > max_delays =>
            {
                self.carry_out(call, &asked, answer, Vec::new());
            }
            Outcome::Missing(..) | Outcome::Work(_) if asked.delays > max_delays => {
                self.answer(call, Err(Unavailable::Busy), Default::default());
            }
            Outcome::Missing(wanted, _) => self.look_up(call, wanted, asked),
            Outcome::Work(Work::Settle(changes)) => self.have_most_hold(call, asked, changes),
            Outcome::Work(Work::Arbitrate(request)) => self.arbitrate(call, asked, request),
            Outcome::Work(work) => {
                self.questions.begin_work(call, asked);
                self.out.push(Effect::Work { call, work });
            }
        }
    }

    /// The newest state: the durable view with the cells and entries that are still being written. Keys and readiness are those of the
    /// durable view, since new keys may not be durable yet. After a disk failure this is the durable view alone.
    pub(super) fn newest(&self) -> View {
        let durable = View::clone(self.journal.durable());
        if self.journal.has_failed() {
            return durable;
        }
        let View { read, cells, aliases, settings, merges, entries, pinned, roster, .. } =
            self.journal.head().clone();
        View { read, cells, aliases, settings, merges, entries, pinned, roster, ..durable }
    }

    /// Goes on with a question after its slow work. `None` means that the work was refused because too much was waiting.
    pub(super) fn worked(&mut self, call: CallId, outcome: Option<Worked>) {
        let Some(mut asked) = self.questions.end_work(call) else {
            return;
        };
        match outcome {
            Some(worked) => {
                asked.known.learn(worked);
                self.decide(call, asked);
            }
            None => self.answer(call, Err(Unavailable::Busy), Default::default()),
        }
    }

    /// Goes on with a question after peers were asked for something that was missing here.
    pub(super) fn looked_up(
        &mut self,
        call: CallId,
        mut asked: OpenQuestion,
        wanted: MissingData,
        found: PullResult,
    ) {
        match found {
            PullResult::Newer => self.decide(call, asked),
            PullResult::Unheard if wanted.quorum != LookupQuorum::None && !mutants::on(Mutant::UnheardIsNo) => {
                self.answer(call, Err(Unavailable::Unheard), Default::default());
            }
            PullResult::Nowhere | PullResult::Unheard => {
                asked.known.learn_nowhere(wanted);
                self.decide(call, asked);
            }
        }
    }

    /// Makes changes that a majority has to hold before a question is decided again.
    fn have_most_hold(&mut self, call: CallId, asked: OpenQuestion, changes: Vec<Change>) {
        if let Err(why) = self.may_make(&asked, &changes) {
            return self.answer(call, Err(why), Default::default());
        }
        let (mut basis, draft) = (Basis::default(), self.draft_audit(&asked, &changes));
        let notices = CredentialNotice::all_for(&changes, self.journal.head());
        changes.into_iter().for_each(|change| self.change(change, &mut basis));
        self.notify(notices);
        self.account_for(&asked, &basis, draft);
        let answer = Next::Decide(Box::new(asked));
        self.journal.hold(Held::Answer { call, answer, concern: Some(BY_MOST), basis });
    }

    /// Decides a question again after its first changes. `is_settled` is true if a majority holds them.
    pub(super) fn decide_settled(&mut self, call: CallId, mut asked: OpenQuestion, is_settled: bool) {
        asked.known.learn(Worked::Settled(is_settled));
        self.decide(call, asked);
    }

    /// Makes the changes of an answer, which leaves when they are durable. An answer without changes waits too if it was decided on data
    /// that is still being written.
    fn carry_out(&mut self, call: CallId, asked: &OpenQuestion, answer: AnyAnswer, changes: Vec<Change>) {
        if let Err(why) = self.may_make(asked, &changes) {
            return self.answer(call, Err(why), Default::default());
        }
        // The answer waits until reachable peers know that the grant has ended. So a client with a stolen code or token learns that it is
        // void only when no node accepts it any more.
        let ends_grant = changes.iter().any(Change::ends_grant);
        let concern = asked.concern.or(ends_grant.then_some(IN_REACH));
        let mut basis = Basis::default();
        let draft = self.draft_audit(asked, &changes);
        // Spending a single-use factor is part of a sign-in, which has its own audit entry.
        let is_audited = !changes.iter().all(Change::spends_factor);
        let notices = CredentialNotice::all_for(&changes, self.journal.head());
        for change in changes {
            self.change(change, &mut basis);
        }
        self.notify(notices);
        if basis.changed() && self.recovery.awaited_since().is_some() {
            self.record_imports(); // The request may have created a user whom the users file also names.
        }
        if is_audited {
            self.account_for(asked, &basis, draft);
        }
        let is_hasty = mutants::on(Mutant::ReadsDoNotWait) && !basis.changed();
        let held = Held::Answer { call, answer: Next::Answer(answer), concern, basis };
        if is_hasty { self.release(held) } else { self.journal.hold(held) }
    }

    /// Adds a line to the audit trail for what a caller changed, and reports the change once it is durable.
    fn account_for(&mut self, asked: &OpenQuestion, basis: &Basis, draft: AuditDraft) {
        if !basis.changed() {
            return;
        }
        let (request, subject) = (draft.action, draft.entry.subject.clone());
        if !mutants::on(Mutant::TrailForgotten) {
            self.commit_audit(draft, basis.cells);
        }
        self.journal.hold(Held::Note(Fact::Changed { actor: asked.actor.clone(), request, subject }));
    }

    /// Makes one change, and notes what it touched.
    pub(super) fn change(&mut self, change: Change, basis: &mut Basis) {
        match change {
            Change::Put(cell, value) => {
                self.write(cell, value);
                basis.cells = true;
            }
            Change::Remove(cell) => basis.cells |= self.remove(cell),
            Change::Void { entry, expiry, owner } => {
                let beyond = owner.filter(|owner| !self.questions.affords(*owner, MAX_VOIDED, self.clock.tick()));
                basis.entries |= match beyond {
                    Some(owner) => self.cut_off(owner, self.clock.wall().after(CUTOFF_TTL)),
                    None => self.journal.void(entry, expiry, self.clock.wall()),
                };
            }
            Change::Enter { entry, value, expiry, owner } => {
                basis.entries |= self.journal.add_entry(expiry, entry, value, true) && !entry.kind.is_unhurried();
                let beyond = owner.filter(|owner| !self.questions.affords(*owner, MAX_REDEEMED, self.clock.tick()));
                if let Some(owner) = beyond {
                    basis.entries |= self.cut_off(owner, self.clock.wall().after(CUTOFF_TTL));
                }
            }
            Change::CutOff(entry) => self.cut_off_for_request(self.journal.replica_id().node, entry, basis),
            Change::CutOffForFirstFactor(entry) => self.cut_off_for_request(FIRST_FACTOR_AUTHOR, entry, basis),
            Change::AddWrappingKey(key) => {
                let (cells, record) = self.add_wrapping_key(key, "set");
                basis.cells |= cells;
                basis.record |= record;
            }
            Change::ReplaceWrappingKeys => {
                self.replace_wrapping_keys();
                basis.cells = true;
                basis.record = true;
            }
            Change::AcceptDatabase => {
                self.accept_database(self.clock.wall());
                (basis.cells, basis.entries, basis.record) = (true, true, true);
            }
            Change::Resume(peer) => {
                self.stop_waiting_for_peers(peer);
                basis.local = true;
            }
            Change::Audit => basis.local = true,
            Change::Pin(peer) => {
                self.gossip.meet(peer.node, &peer.address, self.clock.tick());
                self.journal.put_pinned(peer);
                self.journal.touch_roster(); // The peer's admission is stored with its pin.
                basis.local = true;
            }
            Change::Say(word, node, invitation) => basis.entries |= self.say(word, node, invitation),
            Change::Tell(statement) => basis.entries |= self.take_statement(&statement),
            Change::Invite(id) => basis.entries |= self.invite(id),
            Change::RotateSigningKey => basis.record |= self.rotate_signing_keys(),
        }
    }
}

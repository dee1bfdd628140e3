//! Runs callers' requests. Each is decided on the newest state, and its response is released once that state is
//! durable. The replica is independent of the request types: it applies their changes, fetches missing data from
//! peers and delegates slow work.

use std::time::Duration;

use super::parts::PullResult;
use crate::config::{CLAIM_TIMEOUT, MAX_REDEEMED, MAX_VOIDED};
use crate::delivery::CommitProgress;
use crate::login::CredentialNotice;
use crate::login::exposure::{CredentialChannel, prune_accepted_groups};
use crate::login::mapped_changes::follow_group_mappings;
use crate::oauth::record_lost_access;
use crate::replica::audit::AuditDraft;
use crate::replica::replication::parts::{ChangeScope, Continuation, DeferredEffect};
use crate::replica::{CallId, Effect, Fact, Replica};
use crate::request::{
    Actor, AnyQuestion, AnyResponse, Change, Context, Outcome, Question, RequiredAcks, Unavailable, Work, WorkResult,
    WorkResults, WriteConcern, overrides_wildcard,
};
use crate::state::{Activity, LookupQuorum, MissingData, RevocationMark, View, WriteKind};

/// How often one request may be deferred, counting both peer lookups and slow work.
const MAX_DEFERRALS: usize = 8;
/// The same for calls to an upstream provider, which may return three lists page by page.
const MAX_UPSTREAM_CALLS: usize = MAX_DEFERRALS + 3 * crate::config::MAX_GITHUB_PAGES;

/// The default write concern for changes that end a grant: wait briefly for reachable peers to store them.
const REACHABLE_CONCERN: WriteConcern =
    WriteConcern { holders: RequiredAcks::Reachable, within: Duration::from_millis(200) };

/// The default write concern for a new host below a wildcard, to which every other node applies the wrong rule.
const WILDCARD_CONCERN: WriteConcern =
    WriteConcern { holders: RequiredAcks::All, within: Duration::from_millis(500) };

/// The write concern for changes that a majority must store before a decision. An app waits this long for its tokens
/// without retrying.
const MAJORITY_CONCERN: WriteConcern = WriteConcern { holders: RequiredAcks::Majority, within: CLAIM_TIMEOUT };

const STALE_NODE_MESSAGE: &str = "this node's data may be outdated, so it accepts only restrictions such as `symbolon \
                                 user disable`: see `symbolon status`, or use another node";

/// A request that has not been decided yet.
#[derive(Debug)]
pub(in crate::replica) struct UndecidedRequest {
    pub actor: Actor,
    pub question: Box<dyn AnyQuestion>,
    pub concern: Option<WriteConcern>,
    pub work_results: WorkResults,
    deferrals: usize,
    /// Whether its latest slow work is [`Work::HashPassword`].
    awaits_new_hash: bool,
}

impl Replica {
    pub(in crate::replica) fn handle_call(
        &mut self,
        call: CallId,
        actor: Actor,
        question: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
    ) {
        match self.journal.is_full() || self.questions.is_full() {
            true => self.send_response(call, Err(Unavailable::Busy), Default::default()),
            false => self.decide_request(
                call,
                UndecidedRequest {
                    actor,
                    question,
                    concern,
                    work_results: WorkResults::default(),
                    deferrals: 0,
                    awaits_new_hash: false,
                },
            ),
        }
    }

    /// Checks that this node may make these changes now.
    fn check_writable(&self, pending: &UndecidedRequest, changes: &[Change]) -> Result<(), Unavailable> {
        if let Some(invalid) = changes.iter().find_map(|change| change.check_limits().err()) {
            return Err(Unavailable::Down(invalid.to_string().into()));
        }
        // A change on an isolated clone would reach no peer.
        if self.recovery.is_cloned() && !changes.iter().all(|change| matches!(change, Change::ClearClone)) {
            return Err(self.unavailable_error());
        }
        let has_timestamp = |change: &Change| {
            !matches!(
                change,
                Change::Pin(_)
                    | Change::SignStatement(..)
                    | Change::AddStatement(_)
                    | Change::Resume(_)
                    | Change::Audit
                    | Change::ClearClone
            )
        };
        let kind = match changes.iter().any(has_timestamp) {
            true => pending.question.write_kind().min(WriteKind::Restriction),
            false => WriteKind::Recovery,
        };
        if !changes.is_empty() && !self.journal.durable().may(Activity::Write(kind)) {
            return Err(self.unavailable_error());
        }
        match kind == WriteKind::Recovery || self.clock.allows_writes(&self.gossip) {
            true => Ok(()),
            false => Err(Unavailable::Down("no peer has confirmed this node's clock yet".into())),
        }
    }

    /// The error for a request that the node's condition forbids.
    fn unavailable_error(&self) -> Unavailable {
        Unavailable::Down(match self.journal.failure() {
            Some(reason) => reason.clone(),
            None if self.recovery.is_cloned() => "this node is not ready".into(),
            None if self.clock.is_doubtful() => {
                "this node's clock may be wrong: check its time synchronization".into()
            }
            None if self.is_recovering() || self.is_stale_after_downtime() => STALE_NODE_MESSAGE.into(),
            None => "this node is not ready".into(),
        })
    }

    /// Decides a request on the newest state, or starts the work that it must wait for.
    pub(in crate::replica) fn decide_request(&mut self, call: CallId, mut pending: UndecidedRequest) {
        // Only the operator's authority does not depend on the replicated state.
        if pending.actor != Actor::Operator && !self.journal.durable().may(Activity::Validate) {
            return self.send_response(
                call,
                Err(Unavailable::Down("this node is not ready".into())),
                Default::default(),
            );
        }
        let state = self.newest_view();
        let context = Context::new(&state, &pending.work_results, self.clock.now(), &self.crypto);
        let outcome = pending.question.decide_any(&context);
        pending.deferrals += 1;
        pending.work_results.record_arrival_time(self.clock.wall());
        let max_delays = match outcome {
            Outcome::Work(Work::Call(_)) => MAX_UPSTREAM_CALLS,
            // A request sends one token to each app, and a session may have any number of apps.
            Outcome::Work(Work::SendLogoutToken { .. }) => usize::MAX,
            _ => MAX_DEFERRALS,
        };
        match outcome {
            Outcome::Done { answer, mut changes } => {
                CredentialChannel::Session.record_exposure(&state, &mut changes);
                follow_group_mappings(&state, &mut changes);
                prune_accepted_groups(&state, &mut changes);
                record_lost_access(&state, &mut changes, self.clock.wall());
                self.apply_and_respond(call, &pending, answer, changes);
            }
            // The peers lack the data too, so the request's fallback response is final.
            Outcome::Missing(wanted, answer) if pending.work_results.is_not_found(&wanted) => {
                self.apply_and_respond(call, &pending, answer, Vec::new());
            }
            // The refusal of a guess stands, even if the user's data keeps changing.
            Outcome::Missing(wanted, answer)
                if wanted.quorum == LookupQuorum::None && pending.deferrals + 2 > max_delays =>
            {
                self.apply_and_respond(call, &pending, answer, Vec::new());
            }
            Outcome::Missing(..) | Outcome::Work(_) if pending.deferrals > max_delays => {
                self.send_response(call, Err(Unavailable::Busy), Default::default());
            }
            Outcome::Work(Work::HashPassword { .. }) if pending.work_results.was_hashing_refused() => {
                self.send_response(call, Err(Unavailable::Busy), Default::default());
            }
            Outcome::Missing(wanted, _) => self.look_up_at_peers(call, wanted, pending),
            Outcome::Work(Work::Settle(changes)) => self.commit_to_majority(call, pending, changes),
            Outcome::Work(Work::Arbitrate(request)) => self.arbitrate(call, pending, request),
            Outcome::Work(work) => {
                pending.awaits_new_hash = matches!(work, Work::HashPassword { .. });
                self.questions.begin_work(call, pending);
                self.out.push(Effect::Work { call, work });
            }
        }
    }

    /// The newest state: the durable view with the cells and entries that are still being written. Keys and readiness are those of the
    /// durable view, since new keys may not be durable yet. With a failed or stalled disk, this is the durable view alone.
    pub(in crate::replica) fn newest_view(&self) -> View {
        let durable = View::clone(self.journal.durable());
        if self.journal.has_failed() || self.journal.is_stalled() {
            return durable;
        }
        // A request names its own writes, which belong to a new incarnation even before that is durable.
        let View { identity, read, cells, aliases, settings, merges, entries, pinned, roster, .. } =
            self.journal.head().clone();
        View { identity, read, cells, aliases, settings, merges, entries, pinned, roster, ..durable }
    }

    /// Resumes a request after its slow work. `None` means that the work was rejected because the queue was full.
    pub(in crate::replica) fn on_work_done(&mut self, call: CallId, outcome: Option<WorkResult>) {
        let Some(mut pending) = self.questions.end_work(call) else {
            return;
        };
        match outcome {
            Some(result) => {
                pending.work_results.record_result(result);
                self.decide_request(call, pending);
            }
            // A sign-in can succeed without the new hash, which would only upgrade an imported one.
            None if pending.awaits_new_hash => {
                pending.work_results.record_hashing_refusal();
                self.decide_request(call, pending);
            }
            None => self.send_response(call, Err(Unavailable::Busy), Default::default()),
        }
    }

    /// Resumes a request after a peer lookup.
    pub(in crate::replica) fn on_lookup_done(
        &mut self,
        call: CallId,
        mut pending: UndecidedRequest,
        wanted: MissingData,
        found: PullResult,
    ) {
        match found {
            PullResult::Newer => self.decide_request(call, pending),
            PullResult::Inconclusive if wanted.quorum != LookupQuorum::None => {
                self.send_response(call, Err(Unavailable::Unheard), Default::default());
            }
            PullResult::NotFound | PullResult::Inconclusive => {
                pending.work_results.record_not_found(wanted);
                self.decide_request(call, pending);
            }
        }
    }

    /// Applies changes that a majority must store before the request is decided again.
    fn commit_to_majority(&mut self, call: CallId, pending: UndecidedRequest, changes: Vec<Change>) {
        if let Err(error) = self.check_writable(&pending, &changes) {
            return self.send_response(call, Err(error), Default::default());
        }
        let (mut basis, draft) = (ChangeScope::default(), self.draft_audit(&pending, &changes));
        let notices = CredentialNotice::from_changes(&changes, self.journal.head());
        changes.into_iter().for_each(|change| self.apply_change(change, &mut basis));
        self.report_notices(notices);
        self.audit_change(&pending, &basis, draft);
        let answer = Continuation::Decide(Box::new(pending));
        self.journal.defer(DeferredEffect::Answer { call, answer, concern: Some(MAJORITY_CONCERN), basis });
    }

    /// Decides a request again after its preliminary changes. `is_settled` is true if a majority has stored them.
    pub(in crate::replica) fn resume_after_quorum_write(
        &mut self,
        call: CallId,
        mut pending: UndecidedRequest,
        is_settled: bool,
    ) {
        pending.work_results.record_result(WorkResult::Settled(is_settled));
        self.decide_request(call, pending);
    }

    /// Applies a request's changes and defers its response until they are durable. A read-only response also waits if
    /// it depends on data that is still being written.
    fn apply_and_respond(
        &mut self,
        call: CallId,
        pending: &UndecidedRequest,
        answer: AnyResponse,
        changes: Vec<Change>,
    ) {
        if let Err(error) = self.check_writable(pending, &changes) {
            return self.send_response(call, Err(error), Default::default());
        }
        // The response waits for reachable peers to store the end of the grant. An attacker with a stolen code or
        // token thus learns of the revocation only when those peers reject it too.
        let ends_grant = changes.iter().any(Change::ends_grant);
        let concern = pending
            .concern
            .or_else(|| overrides_wildcard(&changes, self.journal.head()).then_some(WILDCARD_CONCERN))
            .or(ends_grant.then_some(REACHABLE_CONCERN));
        let mut basis = ChangeScope::default();
        // Spending a single-use factor is part of a sign-in, which has its own audit entry. So has a session's first
        // use of an app.
        let is_audited = !changes.iter().all(|change| change.marks_factor_used() || change.tracks_app_session())
            && pending.question.name() != CommitProgress::NAME;
        // The audit entry and the notices describe the previous state, so they are prepared before it changes.
        let draft = is_audited.then(|| self.draft_audit(pending, &changes));
        let notices = CredentialNotice::from_changes(&changes, self.journal.head());
        for change in changes {
            self.apply_change(change, &mut basis);
        }
        self.report_notices(notices);
        if basis.has_changes() && self.recovery.awaiting_confirmation_since().is_some() {
            self.record_imports(); // The request may have created a user whom the users file also names.
        }
        if let Some(draft) = draft {
            self.audit_change(pending, &basis, draft);
        }
        let deferred = DeferredEffect::Answer { call, answer: Continuation::Answer(answer), concern, basis };
        self.journal.defer(deferred)
    }

    /// Adds an audit entry for a caller's change, and logs the change once it is durable.
    fn audit_change(&mut self, pending: &UndecidedRequest, basis: &ChangeScope, draft: AuditDraft) {
        if !basis.has_changes() {
            return;
        }
        let (request, subject) = (draft.action, draft.entry.subject.clone());
        let (actor, request_id) = (pending.actor.clone(), draft.entry.request_id.clone());
        self.commit_audit(draft, basis.cells);
        self.journal.defer(DeferredEffect::LogEvent(Fact::Changed { actor, request, subject, request_id }));
    }

    /// Applies one change, and records in `basis` which kinds of data it modified.
    pub(in crate::replica) fn apply_change(&mut self, change: Change, basis: &mut ChangeScope) {
        match change {
            Change::Put(cell, _) if cell.collection == RevocationMark::COLLECTION => self.write_mark(cell, basis),
            Change::Put(cell, value) => {
                self.write(cell, value);
                basis.cells = true;
            }
            Change::Remove(cell) => basis.cells |= self.remove(cell),
            Change::Invalidate { entry, expiry, owner } => {
                // Beyond the owner's quota, their mark replaces further entries, which bounds the replicated state.
                match owner.filter(|owner| !self.questions.try_consume_quota(owner, MAX_VOIDED, self.clock.tick())) {
                    Some(owner) => self.write_mark(owner, basis),
                    None => basis.entries |= self.journal.revoke(entry, expiry, self.clock.wall()),
                }
            }
            Change::InsertEntry { entry, value, expiry, owner } => {
                basis.entries |= self.journal.add_entry(expiry, entry, value, true) && !entry.kind.is_best_effort();
                let over_quota =
                    owner.filter(|owner| !self.questions.try_consume_quota(owner, MAX_REDEEMED, self.clock.tick()));
                if let Some(owner) = over_quota {
                    self.write_mark(owner, basis);
                }
            }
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
                self.accept_database();
                (basis.cells, basis.entries, basis.record) = (true, true, true);
            }
            Change::Resume(peer) => {
                self.stop_waiting_for_peers(peer);
                basis.local = true;
            }
            Change::MarkRolledBack => {
                self.handle_rollback();
                basis.local = true;
            }
            Change::ClearClone => {
                self.clear_clone_conflict();
                basis.local = true;
            }
            Change::Audit => basis.local = true,
            Change::Pin(peer) => {
                self.gossip.add_peer(peer.node, &peer.address, self.clock.tick());
                self.journal.put_pinned(peer);
                self.journal.mark_roster_dirty(); // The peer's admission is stored with its pin.
                basis.local = true;
            }
            Change::SignStatement(kind, node, invitation) => {
                basis.entries |= self.sign_statement(kind, node, invitation)
            }
            Change::AddStatement(statement) => basis.entries |= self.add_statement(&statement),
            Change::Invite(id) => basis.entries |= self.sign_invitation(id),
            Change::RotateSigningKey => basis.record |= self.rotate_signing_keys(),
        }
    }
}

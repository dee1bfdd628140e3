//! Lets two members synchronize although only one of them knows the other, because every node that knew both is gone.
//! The member that is rejected as unknown presents its record and the statements that admit it.
//!
//! These statements prove admission, not continued membership: an expelled node would omit its expulsion. The receiver
//! therefore first asks its known peers for their statements. Having missed a member, it has probably missed other
//! changes too, so it stops validating until it has caught up.
//!
//! A node that was restored from a backup that predates its cluster key has no key to verify statements with. It
//! recognizes its cluster by an admission that it signed itself, because that signature covers the cluster key.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::expulsion_notice::ExpelledPeer;
use super::parts::{Presenter, SentRequest};
use super::roster::statement_id_range;
use crate::admission;
use crate::config::{MAX_ARRIVALS_PER_FRAME, MAX_FRAME_BYTES};
use crate::crdt::NodeId;
use crate::crypto::{KemPublicKey, PublicPoint};
use crate::envelope::Purpose;
use crate::fault::Reject;
use crate::replica::readiness::parts::Gap;
use crate::replica::replication::parts::{DeferredEffect, RejectedFrame};
use crate::replica::{CallId, Destination, Effect, Endpoint, Fact, Replica};
use crate::request::Change;
use crate::state::{EntryId, EntryKind, RecoveryMark, RejectedInvitee, Roster, Statement, StatementKind};
use crate::wire::message::{self, Body, Message, WireEntry};
use crate::wire::presentation;

impl Replica {
    /// Presents this node to a peer that has rejected a round as coming from an unknown sender.
    pub(in crate::replica) fn present_to_peer(&mut self, node: NodeId) {
        if !self.gossip.peers.get(&node).is_some_and(|peer| peer.needs_presentation(self.clock.tick())) {
            return;
        }
        let view = self.journal.durable();
        let recorded = view.nodes.get(&node).map(|record| &record.kem_key);
        let kem_key = recorded.or(view.pinned.get(&node).map(|pin| &pin.kem_key)).cloned();
        if let Some((to, kem_key)) = self.destination(node).zip(kem_key) {
            self.send_presentation(to, &kem_key);
        }
    }

    /// Handles the refusal of a request that was not part of a round.
    pub(in crate::replica) fn on_request_refused(&mut self, request: SentRequest, reason: Option<Reject>) {
        match (request, reason) {
            (SentRequest::Presentation(node), Some(Reject::Busy)) => {
                let now = self.clock.tick().after(self.journal.head().config.gossip.interval);
                self.gossip.peers.entry(node).and_modify(|peer| peer.expect_admission(now));
                self.update_readiness();
            }
            // The presentation contains the expulsion.
            (SentRequest::ExpulsionNotice(ExpelledPeer { peer, destination }), Some(Reject::UnknownSender)) => {
                self.send_presentation(destination, &peer.kem_key);
            }
            _ => {}
        }
    }

    fn send_presentation(&mut self, to: Destination, kem_key: &KemPublicKey) {
        let (view, own) = (self.journal.durable(), self.keys.node());
        let Some(record) = view.nodes.get(&own).filter(|_| view.roster.is_member(own)).cloned() else { return };
        // Other statements follow as far as they fit: the receiver may know of a departure that breaks the shortest chain.
        let chain = view.roster.admission_chains(|node| node == own);
        let mut ids: Vec<[u8; 16]> = view.roster.cluster_key_statements().map(|(id, _)| id).collect();
        ids.extend(chain.keys());
        let required = ids.len();
        for (id, _) in view.entries.range(statement_id_range()) {
            if view.roster.has_statement(id.id) && !ids[..required].contains(&id.id) {
                ids.push(id.id);
            }
        }
        let arrivals = ids.into_iter().map(|id| EntryId::new(EntryKind::STATEMENT, id)).filter_map(|id| {
            let (expiry, value) = (view.entries.expiry(&id)?, view.entries.get(&id)?.clone());
            Some(WireEntry { kind: id.kind, id: id.id, expiry, value })
        });
        let arrivals = arrivals.take(MAX_ARRIVALS_PER_FRAME).collect();
        let message = Message { base: u64::MAX, kinds: EntryKind::STATEMENT.bit(), arrivals, ..Message::default() };
        let body = message::encode_message(&message);
        let Some((frame, _)) = self.seal_frame_for_key(to.node, kem_key, Purpose::Sync, body) else { return };
        let frame = presentation::encode(&record.raw, &record.signature, &frame);
        let exchange = self.gossip.next_exchange_id();
        self.presentations.record_sent(exchange, SentRequest::Presentation(to.node));
        self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::Sync, frame });
    }

    /// Handles a presentation. The reply to a valid one is [`Reject::Busy`]: the presenter should repeat its round soon.
    pub(in crate::replica) fn on_presentation(&mut self, call: CallId, bytes: &[u8]) {
        let presenter = match self.open_presentation(bytes) {
            Ok(presenter) => presenter,
            Err(reason) => {
                return self.refuse_frame(call, &RejectedFrame { from: None, reason, verified_nonce: None });
            }
        };
        self.out.push(Effect::Reply { call, outcome: Err(Reject::Busy) });
        if self.journal.head().pinned.contains_key(&presenter.record.node) {
            return;
        }
        self.presentations.add_waiting(presenter, self.gossip.peers.keys().copied());
        let (presentations, now) = (&self.presentations, self.clock.tick());
        let awaited = self.gossip.peers.values_mut().filter(|peer| presentations.awaits(peer.node));
        awaited.for_each(|peer| peer.schedule_urgent_round(false, now));
    }

    fn open_presentation(&mut self, bytes: &[u8]) -> Result<Presenter, Reject> {
        if bytes.len() > MAX_FRAME_BYTES {
            return Err(Reject::Oversized);
        }
        if !self.presentations.try_begin(self.clock.tick()) {
            return Err(Reject::Unavailable);
        }
        let (record, frame) = presentation::decode(bytes).ok_or(Reject::Malformed)?;
        // No signature covers the record's place in the request, so it may have been damaged on its way.
        let record = self.verify_records(&[record]).ok().and_then(|mut all| all.pop()).ok_or(Reject::BadSignature)?;
        if record.node == self.keys.node() {
            return Err(Reject::Mismatched);
        }
        let packet = self.frames.open_from_presenter(frame, &record, self.clock.wall())?;
        let Body::Message(message) = message::decode(&packet.body)? else { return Err(Reject::Mismatched) };
        let known_key = self.journal.head().roster.key().copied();
        let cluster_key =
            known_key.or_else(|| self.find_own_cluster_key(&message.arrivals)).ok_or(Reject::UnknownSender)?;
        let statements = self.verify_statements(message.arrivals, &cluster_key)?;
        let was_member = self.journal.head().roster.is_member(record.node);
        let presenter = Presenter { record, statements, cluster_key, was_member };
        if self.review_presenter(&presenter) { Ok(presenter) } else { Err(Reject::NotAdmitted) }
    }

    /// Returns the key that admits this node, if this node has itself admitted another under that key. Anyone can
    /// create a key that admits this node, so only its own signature is evidence. One signature is verified at most.
    fn find_own_cluster_key(&mut self, entries: &[WireEntry]) -> Option<PublicPoint> {
        let statements = entries.iter().filter(|entry| entry.kind == EntryKind::STATEMENT);
        let statements = statements.filter_map(|entry| Statement::from_entry(entry.id, &entry.value));
        let admissions: Vec<Statement> = statements.filter(|it| it.word == StatementKind::Admit).collect();

        let key = admissions.iter().find(|it| it.subject() == self.keys.node())?.author;
        let evidence = admissions.iter().find(|it| it.author == self.keys.gossip_key())?;
        self.presentations.charge_statement();
        evidence.is_signed(&self.crypto, &key).then_some(key)
    }

    /// Returns the new statements whose authors a chain connects with the cluster key. The first invalid signature ends
    /// the work, so a sender can cause no more of it than the cluster has statements.
    fn verify_statements(&mut self, entries: Vec<WireEntry>, key: &PublicPoint) -> Result<Vec<WireEntry>, Reject> {
        let roster = self.journal.head().roster.clone();
        let is_by_key = |it: &WireEntry| Statement::from_entry(it.id, &it.value).is_some_and(|it| it.author == *key);
        let has_same_key = entries.iter().any(is_by_key);
        let mut by_author: BTreeMap<Option<NodeId>, BTreeMap<[u8; 16], (Statement, WireEntry)>> = BTreeMap::new();
        for entry in entries.into_iter().filter(|it| it.kind == EntryKind::STATEMENT && !roster.has_statement(it.id))
        {
            let statement = Statement::from_entry(entry.id, &entry.value).ok_or(Reject::Malformed)?;
            by_author.entry(statement.author(key)).or_default().insert(entry.id, (statement, entry));
        }
        let admitted =
            |statement: &Statement| (statement.word == StatementKind::Admit).then(|| Some(statement.subject()));
        // A presenter includes the statements of its own cluster key. If that is another key, none of them verifies here.
        let mut authors: Vec<Option<NodeId>> = match has_same_key {
            true => roster.statements().filter_map(admitted).chain([None]).collect(),
            false => Vec::new(),
        };
        let mut verified = Vec::new();
        while let Some(author) = authors.pop() {
            for (statement, entry) in by_author.remove(&author).unwrap_or_default().into_values() {
                self.presentations.charge_statement();
                if !statement.is_signed(&self.crypto, key) {
                    return Err(Reject::Forged);
                }
                authors.extend(admitted(&statement));
                verified.push(entry);
            }
        }
        Ok(verified)
    }

    /// Returns true if the allowlist admits the presenter, and this node's statements and its own make it a member.
    /// A presenter that fails only because its inviter is no longer a member is reported to the operator.
    fn review_presenter(&mut self, Presenter { record, statements, cluster_key, .. }: &Presenter) -> bool {
        let node = record.node;
        if !admission::is_allowed(&self.journal.head().config, node, &record.name, &record.address) {
            return false;
        }

        let roster = self.roster_with(statements, cluster_key);
        if roster.orphaned().any(|orphan| orphan == node) {
            let admissions = roster.statements().filter(|it| it.word == StatementKind::Admit && it.subject() == node);
            let invitee = RejectedInvitee {
                node,
                name: record.name.clone(),
                address: record.address.clone(),
                inviters: admissions.filter_map(|admission| admission.author(roster.key()?)).collect(),
            };
            self.presentations.rejected.record(invitee, self.clock.tick());
        }
        roster.is_member(node)
    }

    /// The roster that would result from storing these statements. `cluster_key` applies only if this node has none.
    fn roster_with(&self, statements: &[WireEntry], cluster_key: &PublicPoint) -> Roster {
        let view = self.journal.head();
        let ids: Vec<EntryId> = statements.iter().map(|it| EntryId::new(it.kind, it.id)).collect();
        let presented = ids.iter().zip(statements.iter().map(|it| &it.value));
        let stored = view.entries.range(statement_id_range()).filter_map(|(id, _)| Some((id, view.entries.get(id)?)));
        match view.roster.key() {
            Some(_) => view.roster.read(stored.chain(presented), &self.crypto),
            None => Roster::new(Some(*cluster_key)).read(stored.chain(presented), &self.crypto),
        }
    }

    pub(in crate::replica) fn prune_rejected_invitees(&mut self) {
        let view = self.journal.head();
        self.presentations.rejected.prune(&view.roster, view.config.gossip.heartbeat, self.clock.tick());
    }

    /// Pins the presenters that are still members now that the known peers have been asked.
    pub(in crate::replica) fn admit_presenters(&mut self) {
        while let Some(presenter) = self.presentations.take_due() {
            let node = presenter.record.node;
            // A peer that has just supplied the admission will supply the record too, without an interruption of service.
            let view = self.journal.head();
            let is_known = view.pinned.contains_key(&node) || (view.roster.is_member(node) && !presenter.was_member);
            if is_known || !self.speaks() || !self.review_presenter(&presenter) {
                continue;
            }
            if self.journal.head().roster.key().is_none() {
                self.adopt_cluster_key(presenter.cluster_key);
            }
            self.merge_entries(node, presenter.statements);
            self.refresh_roster();
            self.merge_records(node, vec![Arc::clone(&presenter.record)]);
            self.refresh_roster();
            if !self.journal.head().pinned.contains_key(&node) {
                continue;
            }
            let mut draft = self.draft_operator_audit("present_membership", &[Change::Audit]);
            (draft.entry.actor, draft.entry.subject) = (format!("node {}", presenter.record.name), node.to_string());
            self.commit_audit(draft, false);
            self.begin_catch_up(Gap::Interruption);
            self.update_readiness();
        }
    }

    /// Rejoins the cluster that this node founded after its backup. The database is certainly outdated, so the node
    /// must not serve again even if the presenter becomes unreachable. The key is stored with its statements.
    fn adopt_cluster_key(&mut self, key: PublicPoint) {
        self.journal.set_roster(Arc::new(Roster::new(Some(key))));
        self.mark_as_unconfirmed();

        let fact = Fact::Unconfirmed { cause: RecoveryMark::Restored, is_alone: false };
        self.journal.defer(DeferredEffect::LogEvent(fact));
    }
}

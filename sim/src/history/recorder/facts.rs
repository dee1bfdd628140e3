//! Records the events (`Fact`) that nodes report, as sentences with names instead of ids.

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;
use symbolon_engine::report::describe::{NOT_READY_PREFIX, READY};

use super::Recorder;
use crate::history::{HistoryEvent, Index, Severity, names};

/// The readiness reasons that every node reports during startup, which the history omits until it is ready.
const STARTUP_REASONS: &[&str] = &["starting", "no_signing_key", "no_wrapping_key", "catching_up"];

/// The replication channel (`way` in [`HistoryEvent::Merged`]) of changes and node records.
pub(super) const CELL_CHANNEL: u8 = 0;
/// The replication channel of expiring entries, such as revocations.
pub(super) const ENTRY_CHANNEL: u8 = 1;

impl Recorder {
    pub(crate) fn record_log_event(&mut self, node: usize, fact: &Fact) {
        self.inspect_fact(node, fact);
        let plain = |what: String| HistoryEvent::Noted { what, weight: Severity::News };
        let routine = |what: String| HistoryEvent::Noted { what, weight: Severity::Routine };
        let alarm = |what: String| HistoryEvent::Noted { what, weight: Severity::Alarm };
        let kind = match fact {
            // Other entries already cover these facts: starts, failed rounds and refused messages.
            Fact::Booted { .. } | Fact::Isolated { .. } | Fact::PeerLost { .. } | Fact::PeerBack { .. } => return,
            Fact::CredentialsChanged { .. } | Fact::Converted { .. } => return,
            Fact::Changed { request, .. } => return self.record_change(node, request),
            Fact::Merged { from, cells, full } => {
                let what = format!("merge {cells} {}", plural(*cells, "change", "changes"));
                return self.record_merge(node, *from, what, *full, CELL_CHANNEL);
            }
            Fact::DeltaDeferred { from } => plain(format!(
                "defer a transfer from {} that contains changes by unknown nodes",
                self.node_name(*from)
            )),
            // This needs no fault: another peer may have sent the same changes first. Missing changes are sent again.
            Fact::DeltaAborted { from, parts, .. } => {
                let (from, unit) = (self.node_name(*from), plural(*parts as usize, "part", "parts"));
                routine(format!("discard a superseded or stalled transfer from {from} after {parts} {unit}"))
            }
            Fact::Learned { from, entries } => {
                let what = format!("receive {entries} {}", plural(*entries, "change", "changes"));
                return self.record_merge(node, *from, what, false, ENTRY_CHANNEL);
            }
            Fact::Rejected { from, reason } => self.rejection_event(*from, *reason),
            Fact::RoundFailed { with, reason } => {
                HistoryEvent::RoundFailed { with: self.node_index(*with), reason: reason.map(Reject::name) }
            }
            Fact::Joined { node: other } => plain(format!("{} is a member", self.node_name(*other))),
            Fact::MemberRemoved { node: other } => plain(format!("{} is no longer a member", self.node_name(*other))),
            Fact::KeyStage { kid, stage } => return self.record_key_stage(node, kid, stage),
            Fact::WrappingKey { id, how } => return self.record_wrapping_key(node, id, how),
            Fact::Dropped { cells } => routine(format!("drop {cells} empty {}", plural(*cells, "cell", "cells"))),
            Fact::Diverged { with } => alarm(self.describe_divergence(node, *with)),
            Fact::Restored { from, ops } => {
                let from = self.writer.history.node(self.node_index(*from));
                let changes = if *ops == 1 { "a change" } else { &format!("{ops} changes") };
                plain(format!("learn from {from} that the local disk lost {changes} made by this node"))
            }
            Fact::RestoredFromBackup { .. } => plain("start from a backup".into()),
            Fact::RolledBack { .. } => plain("detect that the database was rolled back".into()),
            Fact::Unconfirmed { .. } => return, // The reasons for not being ready show it.
            Fact::Confirmed { by } => plain(format!("{} confirms this node's database", self.node_name(*by))),
            Fact::OneWayLinks { problem: Some(_) } => alarm("a link works in one direction only".into()),
            Fact::OneWayLinks { problem: None } => return,
            Fact::InvitedTwice { one, other } => alarm(format!(
                "{} and {} joined with the same invitation",
                self.node_name(*one),
                self.node_name(*other)
            )),
            Fact::Impersonated { from, what } => alarm(format!(
                "{} reports {what} that another process signed with this node's identity",
                self.node_name(*from)
            )),
            Fact::Superseded { stops, .. } if *stops => {
                alarm("another process has this identity; no longer serving".into())
            }
            Fact::Superseded { .. } => {
                plain("a later incarnation of this node exists; starting a new incarnation".into())
            }
            Fact::Readiness { reasons } => return self.record_readiness(node, reasons),
            Fact::StoreFailed { reason } => alarm(format!("the disk failed: {reason}")),
            Fact::DigestMismatch => alarm("the disk does not contain what was written to it".into()),
        };
        self.add_entry(Some(node), kind);
    }

    fn record_readiness(&mut self, node: usize, reasons: &[&str]) {
        let mut earlier = self.writer.history.entries.iter().rev().filter(|entry| entry.node == Some(node));
        let has_been_ready = earlier.find_map(|entry| match &entry.kind {
            HistoryEvent::Up { .. } => Some(false),
            HistoryEvent::Noted { what, .. } if what == READY => Some(true),
            _ => None,
        });
        let what = if reasons.is_empty() {
            READY.to_owned()
        } else if has_been_ready == Some(true) || reasons.iter().any(|reason| !STARTUP_REASONS.contains(reason)) {
            format!("{NOT_READY_PREFIX}{}", explain_readiness(reasons))
        } else {
            return;
        };
        self.add_entry(Some(node), HistoryEvent::Noted { what, weight: Severity::News });
    }

    fn describe_divergence(&self, node: usize, with: NodeId) -> String {
        let view = |node: usize| self.nodes.get(node)?.view.as_deref();
        let cell =
            view(node).zip(view(self.node_index(with))).and_then(|(one, other)| names::differing_cell(one, other));
        let cell = cell.map_or(String::new(), |cell| format!(": they differ in {}", self.translate(&cell)));
        format!("has the same changes as {}, but a different digest{cell}", self.node_name(with))
    }

    fn record_wrapping_key(&mut self, node: usize, id: &str, how: &str) {
        let subject = self.names.intern_id("wrapping key", id);
        let what = format!("{} is {how}", self.names.name(subject));
        // Every cluster exchanges keys as it forms. A fetch matters if a step set the key, or a fault may have delayed it.
        let history = &self.writer.history;
        let is_notable = history.items.iter().any(|item| item.step.is_some() && item.about == [subject])
            || history.entries.iter().any(|entry| matches!(entry.kind, HistoryEvent::Step { fault: true, .. }));
        let weight = if how == "fetched" && is_notable { Severity::News } else { Severity::Routine };
        self.writer.record(Some(node), HistoryEvent::Noted { what, weight }, vec![subject]);
    }

    pub(super) fn node_name(&self, id: NodeId) -> &str {
        self.writer.history.node(self.node_index(id))
    }

    pub(super) fn node_index(&self, id: NodeId) -> usize {
        self.ids.iter().position(|known| *known == id).unwrap_or(usize::MAX)
    }

    fn record_change(&mut self, node: usize, request: &'static str) {
        let fresh = std::mem::take(&mut self.nodes[node].new_items);
        let (mine, others): (Vec<_>, Vec<_>) =
            fresh.into_iter().partition(|item| self.writer.history.items[*item].author == node);
        self.nodes[node].new_items = others;
        let step = mine.iter().find_map(|item| self.writer.history.items[*item].step);
        // An operation has one row, for its result. Its writes must not replace that row.
        let is_awaited = !self.open_operations.is_empty() || !self.steps_on(node, &self.open_requests).is_empty();
        let is_internal = step.map_or(is_awaited, |step| self.response_steps.contains(&step));
        let step = step.filter(|_| !is_internal);
        let is_answered = step.is_some_and(|step| {
            let mut later = self.writer.history.entries.iter().skip(step);
            later.any(|entry| matches!(entry.kind, HistoryEvent::Answer { step: of, .. } if of == Some(step)))
        });
        let what = match step.and_then(|step| self.writer.history.entries.get(step)).map(|entry| &entry.kind) {
            Some(HistoryEvent::Step { title, .. }) => title.clone(),
            _ => request.replace('_', " "),
        };
        let (about, routine) = (self.subjects_of(&mine), is_internal || is_answered || what == "seed node");
        self.writer.record(Some(node), HistoryEvent::Changed { what, step, routine }, about);
    }

    fn record_merge(&mut self, node: usize, from: NodeId, what: String, full: bool, channel: u8) {
        let from = self.node_index(from);
        self.attribute_items(node, from, channel);
        let fresh = std::mem::take(&mut self.nodes[node].new_items);
        let brought = &self.nodes[node].delivered_by;
        let messages = &self.writer.history.messages;
        let any_sender = !self.matches_senders;
        let of_peer = |item: &Index| {
            let mut messages = brought.get(item).into_iter().flatten().filter_map(|message| messages.get(*message));
            self.writer.history.items[*item].way == channel
                && (any_sender || messages.any(|message| message.from == from))
        };
        let (theirs, others): (Vec<_>, Vec<_>) = fresh.into_iter().partition(of_peer);
        self.nodes[node].new_items = others;
        let ops: Vec<Index> =
            theirs.iter().copied().filter(|item| !self.writer.history.items[*item].is_record).collect();
        let about = self.subjects_of(if ops.is_empty() { &theirs } else { &ops });
        self.writer.record(Some(node), HistoryEvent::Merged { from, what, full, way: channel }, about);
    }

    fn subjects_of(&self, items: &[Index]) -> Vec<Index> {
        let mut about: Vec<Index> =
            items.iter().flat_map(|item| self.writer.history.items[*item].about.iter().copied()).collect();
        about.sort_unstable();
        about.dedup();
        about
    }

    fn rejection_event(&mut self, from: Option<NodeId>, reason: Reject) -> HistoryEvent {
        if let Some(message) = self.arriving_message {
            self.record_rejection(message, reason.name());
        }
        // The node cannot identify the sender of a frame with an invalid signature, but the simulator can.
        let arriving = self.arriving_message.filter(|_| reason == Reject::BadSignature);
        let sender = || Some(self.message(arriving?)?.from);
        HistoryEvent::Refused { from: from.map(|from| self.node_index(from)).or_else(sender), reason: reason.name() }
    }

    fn record_key_stage(&mut self, node: usize, kid: &str, stage: &str) {
        let subject = self.signing_key_subject(node, kid);
        let name = self.names.name(subject);
        let what = match stage {
            "upcoming" => format!("{name} is published"),
            "active" => format!("{name} is active"),
            "retiring" => format!("{name} is retiring"),
            _ => format!("{name} is {stage}"),
        };
        self.writer.record(Some(node), HistoryEvent::Noted { what, weight: Severity::News }, vec![subject]);
    }

    /// The subject of a signing key of this node. A new key gets a number.
    pub(super) fn signing_key_subject(&mut self, node: usize, kid: &str) -> Index {
        if let Some(subject) = self.names.lookup_id(kid) {
            return subject;
        }
        self.nodes[node].keys += 1;
        let name = format!("key k{} of {}", self.nodes[node].keys, self.writer.history.node(node));
        self.names.bind(kid, &name)
    }
}

/// The reasons why a node is not ready, in words.
fn explain_readiness(reasons: &[&str]) -> String {
    let explain = |reason: &&str| match *reason {
        "unconfirmed" => "its database may lack revocations".to_owned(),
        "long_absence" => "it was offline for too long".to_owned(),
        "cloned" => "another process has its identity".to_owned(),
        "store" => "its disk has failed".to_owned(),
        "clock_jumped" => "its clock jumped".to_owned(),
        "clock_outvoted" => "its peers dispute its clock".to_owned(),
        "clock_behind" => "its clock is behind its last write".to_owned(),
        other => other.replace('_', " "),
    };
    Vec::from_iter(reasons.iter().map(explain)).join(", ")
}

pub(super) fn plural<'a>(count: usize, one: &'a str, many: &'a str) -> &'a str {
    if count == 1 { one } else { many }
}

//! Records the events (`Fact`) that nodes report, as sentences with names instead of ids.

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;

use super::Recorder;
use crate::history::{Kind, Place, Weight, names};

/// Reasons for not being ready that every node reports while it starts, and that are therefore no news.
const BEGINNING: &[&str] = &["starting", "no_signing_key", "no_wrapping_key", "catching_up"];

/// The replication channel (`way` in [`Kind::Merged`]) of changes and node records.
pub(super) const CHANGES: u8 = 0;
/// The replication channel of expiring entries, such as revocations.
pub(super) const ENTRIES: u8 = 1;

impl Recorder {
    pub fn fact(&mut self, node: usize, fact: &Fact) {
        self.inspect_fact(node, fact);
        let plain = |what: String| Kind::Noted { what, weight: Weight::News };
        let routine = |what: String| Kind::Noted { what, weight: Weight::Routine };
        let alarm = |what: String| Kind::Noted { what, weight: Weight::Alarm };
        let kind = match fact {
            // Other entries already cover these facts: starts, failed rounds and refused messages.
            Fact::Booted { .. } | Fact::Apart { .. } | Fact::PeerLost { .. } | Fact::PeerBack { .. } => return,
            Fact::CredentialsChanged { .. } => return,
            Fact::Changed { request, .. } => return self.changed(node, request),
            Fact::Merged { from, cells, full } => {
                let what = format!("merge {cells} {}", plural(*cells, "cell", "cells"));
                return self.merged(node, *from, what, *full, CHANGES);
            }
            Fact::PutOff { from } => {
                plain(format!("defer a delta from {} that contains changes by unknown nodes", self.named(*from)))
            }
            Fact::BrokenOff { from, parts, .. } => {
                let (from, unit) = (self.named(*from), plural(*parts as usize, "part", "parts"));
                plain(format!("a delta from {from} was interrupted after {parts} {unit}"))
            }
            Fact::Learned { from, entries } => {
                let what = format!("receive {entries} {}", plural(*entries, "entry", "entries"));
                return self.merged(node, *from, what, false, ENTRIES);
            }
            Fact::Rejected { from, reason } => self.rejected(*from, *reason),
            Fact::RoundFailed { with, reason } => {
                Kind::RoundFailed { with: self.place(*with), reason: reason.map(Reject::name) }
            }
            Fact::Joined { node: other } => plain(format!("{} is a member", self.named(*other))),
            Fact::Parted { node: other } => plain(format!("{} is no longer a member", self.named(*other))),
            Fact::KeyStage { kid, stage } => return self.key_stage(node, kid, stage),
            Fact::WrappingKey { id, how } => return self.wrapping_key(node, id, how),
            Fact::Dropped { cells } => routine(format!("drop {cells} empty {}", plural(*cells, "cell", "cells"))),
            Fact::Diverged { with } => alarm(self.divergence(node, *with)),
            Fact::Restored { from, ops } => {
                let from = self.book.history.node(self.place(*from));
                let changes = if *ops == 1 { "a change" } else { &format!("{ops} changes") };
                plain(format!("learn from {from} that the local disk lost {changes} made by this node"))
            }
            Fact::PutBack { .. } => plain("start from a backup".into()),
            Fact::Unconfirmed { .. } => return, // The reasons for not being ready show it.
            Fact::Confirmed { by } => plain(format!("{} confirms this node's database", self.named(*by))),
            Fact::InvitedTwice { one, other } => {
                alarm(format!("{} and {} joined with the same invitation", self.named(*one), self.named(*other)))
            }
            Fact::Impersonated { from, what } => alarm(format!(
                "{} reports {what} that another process signed with this node's identity",
                self.named(*from)
            )),
            Fact::Superseded { stops, .. } if *stops => {
                alarm("a later incarnation of this node exists; stopping".into())
            }
            Fact::Superseded { .. } => {
                plain("a later incarnation of this node exists; starting a new incarnation".into())
            }
            Fact::Readiness { reasons } if reasons.is_empty() => plain("ready".into()),
            Fact::Readiness { reasons } if reasons.iter().all(|reason| BEGINNING.contains(reason)) => return,
            Fact::Readiness { reasons } => plain(format!("not ready: {}", reasons.join(", "))),
            Fact::StoreFailed { reason } => alarm(format!("the disk failed: {reason}")),
            Fact::Unsound => alarm("the disk does not contain what was written to it".into()),
        };
        self.entry(Some(node), kind);
    }

    fn divergence(&self, node: usize, with: NodeId) -> String {
        let view = |node: usize| self.nodes.get(node)?.view.as_deref();
        let cell = view(node).zip(view(self.place(with))).and_then(|(one, other)| names::differing_cell(one, other));
        let cell = cell.map_or(String::new(), |cell| format!(": they differ in {}", self.translate(&cell)));
        format!("has the same changes as {}, but a different digest{cell}", self.named(with))
    }

    fn wrapping_key(&mut self, node: usize, id: &str, how: &str) {
        let place = self.names.of("wrapping key", id);
        let what = format!("{} is {how}", self.names.name(place));
        // Every cluster exchanges keys as it forms. A fetch matters if a step set the key, or a fault may have delayed it.
        let history = &self.book.history;
        let is_notable = history.items.iter().any(|item| item.step.is_some() && item.about == [place])
            || history.entries.iter().any(|entry| matches!(entry.kind, Kind::Step { fault: true, .. }));
        let weight = if how == "fetched" && is_notable { Weight::News } else { Weight::Routine };
        self.book.entry(Some(node), Kind::Noted { what, weight }, vec![place]);
    }

    pub(super) fn named(&self, id: NodeId) -> &str {
        self.book.history.node(self.place(id))
    }

    pub(super) fn place(&self, id: NodeId) -> usize {
        self.ids.iter().position(|known| *known == id).unwrap_or(usize::MAX)
    }

    fn changed(&mut self, node: usize, request: &'static str) {
        let fresh = std::mem::take(&mut self.nodes[node].fresh);
        let (mine, others): (Vec<_>, Vec<_>) =
            fresh.into_iter().partition(|item| self.book.history.items[*item].author == node);
        self.nodes[node].fresh = others;
        let step = mine.iter().find_map(|item| self.book.history.items[*item].step);
        let what = match step.and_then(|step| self.book.history.entries.get(step)).map(|entry| &entry.kind) {
            Some(Kind::Step { title, .. }) => title.clone(),
            _ => request.replace('_', " "),
        };
        let (about, routine) = (self.about(&mine), what == "seed node");
        self.book.entry(Some(node), Kind::Changed { what, step, routine }, about);
    }

    fn merged(&mut self, node: usize, from: NodeId, what: String, full: bool, way: u8) {
        let from = self.place(from);
        self.attribute(node, from, way);
        let fresh = std::mem::take(&mut self.nodes[node].fresh);
        let brought = &self.nodes[node].brought;
        let messages = &self.book.history.messages;
        let blind = !self.matches_senders;
        let of_peer = |item: &Place| {
            let mut messages = brought.get(item).into_iter().flatten().filter_map(|message| messages.get(*message));
            self.book.history.items[*item].way == way && (blind || messages.any(|message| message.from == from))
        };
        let (theirs, others): (Vec<_>, Vec<_>) = fresh.into_iter().partition(of_peer);
        self.nodes[node].fresh = others;
        let ops: Vec<Place> =
            theirs.iter().copied().filter(|item| !self.book.history.items[*item].is_record).collect();
        let about = self.about(if ops.is_empty() { &theirs } else { &ops });
        self.book.entry(Some(node), Kind::Merged { from, what, full, way }, about);
    }

    fn about(&self, items: &[Place]) -> Vec<Place> {
        let mut about: Vec<Place> =
            items.iter().flat_map(|item| self.book.history.items[*item].about.iter().copied()).collect();
        about.sort_unstable();
        about.dedup();
        about
    }

    fn rejected(&mut self, from: Option<NodeId>, reason: Reject) -> Kind {
        if let Some(message) = self.arriving {
            self.refuse(message, reason.name());
        }
        // An invalid signature proves no sender to the node, but the testbed knows whose message it was.
        let arriving = self.arriving.filter(|_| reason == Reject::BadSignature);
        let sender = || Some(self.message(arriving?)?.from);
        Kind::Refused { from: from.map(|from| self.place(from)).or_else(sender), reason: reason.name() }
    }

    fn key_stage(&mut self, node: usize, kid: &str, stage: &str) {
        let place = self.own_key(node, kid);
        let name = self.names.name(place);
        let what = match stage {
            "upcoming" => format!("{name} is published"),
            "active" => format!("{name} is active"),
            "retiring" => format!("{name} is retiring"),
            _ => format!("{name} is {stage}"),
        };
        self.book.entry(Some(node), Kind::Noted { what, weight: Weight::News }, vec![place]);
    }

    /// The subject of a signing key of this node. A new key gets a number.
    pub(super) fn own_key(&mut self, node: usize, kid: &str) -> Place {
        if let Some(place) = self.names.known(kid) {
            return place;
        }
        self.nodes[node].keys += 1;
        let name = format!("key k{} of {}", self.nodes[node].keys, self.book.history.node(node));
        self.names.bind(kid, &name)
    }
}

pub(super) fn plural<'a>(count: usize, one: &'a str, many: &'a str) -> &'a str {
    if count == 1 { one } else { many }
}

//! The value that a field must have on a node, given the edits that the node has received.

use std::collections::BTreeSet;
use std::sync::Arc;

use symbolon_core::state::View;

use super::credential::Condition;
use super::knowledge::Received;
use super::model::{Model, Standpoint, Status, get};
use super::population::{exists, is_edited};

type Read = dyn Fn(&View) -> Option<bool> + Send + Sync;

/// A field with two values, a list element, a membership, or the existence of an object.
#[derive(Clone)]
pub(super) struct Field {
    pub object: &'static str,
    pub fact: Condition,
    /// The value that wins a conflict. `None` if either may win.
    pub stricter: Option<bool>,
    /// The value that a node shows to callers. `None` if it does not show the object.
    pub read: Arc<Read>,
}

/// A request that gave a field another value than its node showed. Other writes may have recorded nothing.
#[derive(Clone)]
pub(super) struct Edit {
    pub event: usize,
    pub field: Field,
    pub value: bool,
}

impl Model {
    /// Whether the node must show the value of this edit.
    pub fn is_in_force(&self, Edit { event, field, value }: &Edit, at: &Standpoint) -> bool {
        let [writes, lifecycle, edits] = [&field.fact, &exists(field.object), &is_edited(field.object)]
            .map(|fact| Vec::from_iter(self.writes_at(fact.name(), at)));
        let all = BTreeSet::from_iter(writes.iter().chain(&lifecycle).chain(&edits).map(|(event, _)| *event));
        let seen = |later: usize, earlier: usize| get(&self.events[later].seen, earlier);
        let saw = |later, earlier| later == earlier || seen(later, earlier) == Received::Yes;
        let has_no_conflict = |one| all.iter().all(|other| saw(one, *other) || saw(*other, one));
        // Of two overlapping requests, either may have replaced a whole list, or found its value already stored.
        let is_certain = |one: &usize| {
            self.events[*one].status == Status::Applied
                && get(&at.received, *one) == Received::Yes
                && all.iter().all(|other| seen(*one, *other) != Received::Maybe)
        };
        // A creation or deletion sets every field.
        let is_same_object = field.fact.name() == exists(field.object).name()
            || lifecycle.iter().all(|(other, _)| saw(*event, *other) && has_no_conflict(*other));
        if self.has_older_member() || !all.contains(event) || !all.iter().all(is_certain) || !is_same_object {
            return false;
        }
        let mut rivals = writes.iter().filter(|(_, other)| *other != Some(*value)).map(|(rival, _)| *rival);
        match field.stricter {
            Some(stricter) if stricter == *value => rivals.all(|rival| !saw(rival, *event)),
            Some(_) if !has_no_conflict(*event) => false,
            _ => rivals.all(|rival| saw(*event, rival)),
        }
    }
}

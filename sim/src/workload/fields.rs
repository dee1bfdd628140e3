//! Models concurrent edits for the workload: computes the value that a field must have on a node, given the edits
//! that the node has received.
//!
//! It allows only the exceptions that the manual states. If requests for one field overlap or get no response, it
//! allows each possible order and outcome.

use std::sync::Arc;

use symbolon_core::state::View;

use super::credential::Condition;
use super::knowledge::DeliveryStatus;
use super::model::{EventStatus, Model, NodeKnowledge, delivery_status};
use super::population::{USERS, exists, is_edited, is_restated};
use crate::observation::is_missing_changes;

type ReadFn = dyn Fn(&View) -> Option<bool> + Send + Sync;

/// A field with two values, a list element, a membership, or the existence of an object.
#[derive(Clone)]
pub(crate) struct Field {
    pub object: &'static str,
    pub fact: Condition,
    /// The value that wins a conflict. `None` if the later one wins.
    pub stricter: Option<bool>,
    /// Whether `false` deletes an object or a membership.
    pub is_existence: bool,
    /// The value that a node shows to callers. `None` if it does not show the object.
    pub read: Arc<ReadFn>,
}

/// A request that gave a field another value than its node showed, or removed a membership. Other writes may have
/// recorded nothing.
#[derive(Clone)]
pub(crate) struct Edit {
    pub event: usize,
    pub field: Field,
    pub value: bool,
}

impl Model {
    /// Whether the node must show the value of this edit. Each reason why it need not is in
    /// `docs/reference/guarantees.md` or `docs/concepts/consistency.md`.
    pub(crate) fn is_in_force(&self, Edit { event, field, value }: &Edit, at: &NodeKnowledge) -> bool {
        if self.events[*event].status != EventStatus::Applied
            || delivery_status(&at.received, *event) != DeliveryStatus::Yes
        {
            return false;
        }
        let is_unseen = |other: usize| self.has_observed(*event, other) != DeliveryStatus::Yes;
        let [mut writes, lifecycle, edits] = [&field.fact, &exists(field.object), &is_edited(field.object)]
            .map(|fact| self.possible_changes(fact, at));
        if field.fact.name() != exists(field.object).name() {
            // A deletion wins over concurrent edits. Of two users with one name, one remains.
            let ends_object = |exists| exists != Some(true) || USERS.contains(&field.object);
            if lifecycle.iter().any(|(other, exists)| is_unseen(*other) && ends_object(*exists)) {
                return false;
            }
            // A creation sets every field.
            writes.extend(lifecycle.iter().map(|(other, _)| (*other, None)));
        }
        let rivals = Vec::from_iter(writes.iter().filter(|(_, other)| *other != Some(*value)).map(|it| it.0));
        let is_replaced = rivals.iter().any(|rival| self.has_observed(*rival, *event) != DeliveryStatus::No);
        // Writing the stored value records nothing, and an overlapping request may have stored it.
        let may_be_redundant =
            writes.iter().any(|(other, _)| self.has_observed(*event, *other) == DeliveryStatus::Maybe);
        if is_replaced || may_be_redundant {
            return false;
        }
        if field.is_existence && !*value && rivals.iter().any(|rival| self.may_outlast_deletion(*rival, *event, at)) {
            return false;
        }
        let all = writes.iter().chain(&edits).map(|(other, _)| *other);
        let concurrent = Vec::from_iter(all.filter(|other| self.may_be_concurrent(*event, *other)));
        let is_latest = concurrent.iter().all(|other| self.is_later(*event, *other));
        // The edit is in a conflict, or saw only part of one.
        let is_contested = rivals.iter().any(|rival| {
            is_unseen(*rival) || writes.iter().any(|it| is_unseen(it.0) && self.may_be_concurrent(it.0, *rival))
        });
        !is_contested || field.stricter.map_or(is_latest, |stricter| stricter == *value)
    }

    /// "A command on a new node that is still catching up can create again what was deleted before the node joined",
    /// because the other members may have purged the deletion marker.
    fn may_outlast_deletion(&self, creation: usize, deletion: usize, at: &NodeKnowledge) -> bool {
        let creator = &self.events[creation].before;
        let deleted = &self.events[deletion];
        let is_newcomer =
            self.events[creation].node != deleted.node && !deleted.before.pinned.contains_key(&creator.identity.node);

        let ttl_ms = deleted.before.config.gossip.thresholds.deletion_marker_ttl.as_millis() as u64;
        let error_ms = self.clock_offset_ms + self.conditions.largest_clock_error_ms();
        let may_be_purged = deleted.wall_ms.start + ttl_ms <= at.wall_ms.end + 2 * error_ms;

        is_newcomer && is_missing_changes(creator) && may_be_purged
    }

    /// Whether a node may have received a write of this fact during or between two of its requests.
    pub(crate) fn may_differ(&self, fact: &Condition, [first, second]: [usize; 2]) -> bool {
        self.writes.get(fact.name()).into_iter().flatten().any(|(write, _)| {
            let seen = [first, second].map(|request| self.has_observed(request, *write));
            self.events[*write].status != EventStatus::NoEffect
                && (seen[0] != seen[1] || seen[0] == DeliveryStatus::Maybe)
        })
    }

    /// The writes that may have changed a fact. Sending back a value changes it only if another edit came in between.
    fn possible_changes(&self, fact: &Condition, at: &NodeKnowledge) -> Vec<(usize, Option<bool>)> {
        let (writes, restated) = (self.possible_writes(fact.name(), at), is_restated(fact.name()));
        let overlaps =
            |event| writes.clone().any(|(other, _)| self.has_observed(event, other) == DeliveryStatus::Maybe);
        self.possible_writes(restated.name(), at)
            .filter(|(event, _)| overlaps(*event))
            .chain(writes.clone())
            .collect()
    }

    /// Whether one request saw another. A request without a response may have seen all that did not see it.
    fn has_observed(&self, by: usize, other: usize) -> DeliveryStatus {
        match delivery_status(&self.events[by].seen, other) {
            _ if by == other => DeliveryStatus::Yes,
            DeliveryStatus::No
                if self.events[by].status == EventStatus::Uncertain
                    && delivery_status(&self.events[other].seen, by) != DeliveryStatus::Yes =>
            {
                DeliveryStatus::Maybe
            }
            seen => seen,
        }
    }

    fn may_be_concurrent(&self, one: usize, other: usize) -> bool {
        self.has_observed(one, other) != DeliveryStatus::Yes && self.has_observed(other, one) != DeliveryStatus::Yes
    }

    /// Whether one request is later than another by every node's clock.
    fn is_later(&self, one: usize, other: usize) -> bool {
        let (one, other) = (&self.events[one], &self.events[other]);
        let error_ms = self.clock_offset_ms + self.conditions.largest_clock_error_ms();
        other.status == EventStatus::Applied && other.wall_ms.end + 2 * error_ms < one.wall_ms.start
    }
}

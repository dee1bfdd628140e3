//! Resolves the name patterns of each step against the objects that exist when the step begins.
//!
//! What exists is derived from the responses that callers received, never from a node's state.
//!
//! A generated pattern usually selects an existing object, but one time in ten it selects a deleted one. Shrunk plans
//! have concrete names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use symbolon_core::testkit::USER;

use super::RunState;
use super::actions::{NameRef, repeat};
use crate::plan::action::{Repeat, StepAction};
use crate::plan::{KeyedRng, PlanItem, patterns};

const TARGET_RNG_STREAM: u64 = 51;
/// The share of choices, in thousandths, that deliberately pick a deleted object if there is one.
const DELETED_TARGET_PERMILLE: u64 = 100;

/// The objects that steps have created, and the steps that found no target.
pub struct StepTargets {
    /// The names of each kind of object. The value is false once the object has been deleted.
    objects: BTreeMap<&'static str, BTreeMap<String, bool>>,
    /// The index of the first act that has not been resolved.
    next: usize,
    steps: u32,
    /// The indices of the steps that named a missing object.
    missing: BTreeSet<usize>,
    /// The `repeat` steps that have been replaced by their requests, by index.
    pub(super) repeats: BTreeMap<usize, Repeat>,
}

/// How many steps a run began, and how many of them had no target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepCounts {
    pub total: u32,
    pub missing_target: u32,
}

impl Default for StepTargets {
    fn default() -> StepTargets {
        let objects = [("user", [(USER.to_owned(), true)].into())].into();
        StepTargets { objects, next: 0, steps: 0, missing: BTreeSet::new(), repeats: BTreeMap::new() }
    }
}

impl StepTargets {
    /// Records the objects that a successful request created or deleted.
    pub fn record(&mut self, action: &StepAction) {
        match action {
            StepAction::AddUser(add) => self.set_exists("user", &add.user, true),
            StepAction::DeleteUser(delete) => self.set_exists("user", &delete.user, false),
            StepAction::DefineScope(define) => self.set_exists("scope", &define.scope, true),
            StepAction::RemoveScope(remove) => self.set_exists("scope", &remove.scope, false),
            StepAction::Put(put) => self.set_exists("member", &put.member, true),
            StepAction::Remove(remove) => self.set_exists("member", &remove.member, false),
            StepAction::DeleteClient(delete) => self.set_exists("client", &delete.client, false),
            StepAction::Logout(logout) => self.set_exists("session", &logout.session, false),
            other => {
                for name in other.describe().action().names {
                    if let NameRef::Makes(kind, name) = name {
                        self.set_exists(kind, &name, true);
                    }
                }
            }
        }
    }

    /// Counts the step at this index as one without a target.
    pub(crate) fn record_missing(&mut self, act: usize) {
        self.missing.insert(act);
    }

    pub fn counts(&self) -> StepCounts {
        StepCounts { total: self.steps, missing_target: self.missing.len() as u32 }
    }

    fn set_exists(&mut self, kind: &'static str, name: &str, exists: bool) {
        self.objects.entry(kind).or_default().insert(name.to_owned(), exists);
    }

    fn choose_target(&self, kind: &str, pattern: &str, rng: KeyedRng) -> Option<String> {
        let matching = self.objects.get(kind)?.iter().filter(|(name, _)| patterns::matches(pattern, name));
        let (existing, deleted): (Vec<_>, Vec<_>) = matching.partition(|(_, exists)| **exists);
        let picks_deleted =
            existing.is_empty() || (!deleted.is_empty() && rng.at(0).permille(DELETED_TARGET_PERMILLE));
        let candidates = if picks_deleted { deleted } else { existing };
        candidates.get(rng.at(1).below(candidates.len() as u64) as usize).map(|(name, _)| (*name).clone())
    }
}

/// Counts the next step and resolves its patterns, if it is due. The names are written into the run's plan, where the
/// checks read them.
pub(crate) fn resolve_next_step(run: &mut RunState, now_ms: u64) {
    let index = run.script.next;
    let Some(PlanItem::Step(step)) = run.plan.acts.get(index).map(|act| &act.what) else { return };
    if index < run.targets.next || step.at.is_some_and(|at| at.ms() > now_ms) {
        return;
    }
    run.targets.next = index + 1;
    run.targets.steps += 1;
    repeat::expand_step(run, index);
    if !run.plan.patterns {
        return;
    }
    // Inserting a repetition does not change the targets of other steps.
    let rng = KeyedRng::new(run.plan.seed, TARGET_RNG_STREAM).at((index - run.targets.repeats.len()) as u64);
    let PlanItem::Step(step) = &mut Arc::make_mut(&mut run.plan).acts[index].what else { return };
    for (position, (kind, name)) in step.verb.targets_mut().into_iter().enumerate() {
        if patterns::is_pattern(name) {
            *name = run.targets.choose_target(kind, name, rng.at(position as u64)).unwrap_or_else(|| {
                run.targets.record_missing(index);
                patterns::unmatched_name(name)
            });
        }
    }
}

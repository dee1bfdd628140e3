//! Checks the CRDT merge laws on states that the run reached: merging a delta is equivalent to merging the full
//! state, and merging is commutative and idempotent.

use std::sync::Arc;

use anyhow::{Result, anyhow, bail};
use symbolon_core::crdt::{Delta, DottedStore, MAX_SEQ};
use symbolon_core::state::{CellId, Value, View};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::model::names::describe_cell;
use crate::observation::{Detectability, Moment, Observation};
use crate::plan::StepAction;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "laws",
    statement: "Merging is commutative and idempotent, and merging a delta is equivalent to merging the full state.",
    evidence: Evidence::Mutant("seen-may-come-back"),
    observer: Some(|_| Box::new(MergeLawCheck::default())),
    only_in: None,
};

/// The number of views that are kept until the end of the run.
const SAMPLED_VIEWS: usize = 2;

type Store = DottedStore<CellId, Value>;

#[derive(Default)]
struct MergeLawCheck {
    views_seen: u64,
    /// The sampled views, each with its node.
    samples: Vec<(usize, Arc<View>)>,
    /// Whether one dot stands for two changes, so that the laws cannot apply. `lies` then expects an alarm.
    has_equivocation: bool,
    verdicts: u64,
    exempt: u64,
}

impl Check for MergeLawCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::PUBLISHED | KindSet::MESSAGE_FORGED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        vec![(if self.has_equivocation { "hostile member" } else { "disk lost" }, self.exempt)]
    }

    /// Keeps the 27th and the 81st view, so that one is early and one is late.
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::MessageForged { lie, .. } = observation {
            let equivocates = moment.plan.steps().any(|step| matches!(step.verb, StepAction::Equivocate(_)));
            self.has_equivocation |= equivocates && lie.shows == Detectability::Never;
        }
        if let Observation::Published { after, .. } = observation {
            self.views_seen += 1;
            if self.views_seen == 3_u64.pow(3 + self.samples.len() as u32) && self.samples.len() < SAMPLED_VIEWS {
                self.samples.push((moment.node, Arc::clone(after)));
            }
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let last = end.nodes.first().map(|state| state.view);
        for (at, (node, earlier)) in self.samples.iter().enumerate() {
            for later in self.samples[at + 1..].iter().map(|(_, view)| view).chain(last) {
                // An incarnation may be closed without changes that only a lost disk had. Those states can never meet.
                let is_closed = [earlier, later].iter().any(|view| has_closed_incarnation(&view.cells));
                if self.has_equivocation || (is_closed && log.has_lost_disk(*node)) {
                    self.exempt += 1;
                    continue;
                }

                self.verdicts += 1;
                check_laws(&later.cells, &earlier.cells)?;
            }
        }
        Ok(())
    }
}

fn has_closed_incarnation(store: &Store) -> bool {
    store.vector().iter().any(|(_, seq)| seq == MAX_SEQ)
}

fn check_laws(one: &Store, other: &Store) -> Result<()> {
    let merged = merge(one, other.cut_delta(one.vector()).delta())?;
    let whole = merge(one, full_delta(other))?;
    let swapped = merge(other, one.cut_delta(other.vector()).delta())?;
    let again = merge(&merged, other.cut_delta(one.vector()).delta())?;
    for (law, left) in [
        ("merging a delta and merging the full state", whole),
        ("the two merge orders", swapped),
        ("merging once and merging twice", again),
    ] {
        if left.root() != merged.root() || left.vector() != merged.vector() {
            let dots = |store: &Store, key: &CellId| {
                Vec::from_iter(store.get(key).into_iter().flat_map(|cell| cell.siblings()).map(|sibling| sibling.dot))
            };
            let mut keys = left.iter().chain(merged.iter()).map(|(key, _)| key);
            let differing = keys.find(|key| dots(&left, key) != dots(&merged, key));
            let differing = differing.map_or("the version vector or the digest".to_owned(), describe_cell);
            bail!("for two states that nodes had during the run, {law} disagree about {differing}");
        }
    }
    Ok(())
}

fn merge(store: &Store, delta: Delta<CellId, Value>) -> Result<Store> {
    let mut merged = store.clone();
    merged.merge(delta).map_err(|fault| anyhow!("a delta was rejected: {fault:?}"))?;
    Ok(merged)
}

fn full_delta(store: &Store) -> Delta<CellId, Value> {
    Delta {
        cells: store.iter().map(|(key, cell)| (key.clone(), cell.clone())).collect(),
        vector: store.vector().clone(),
        floor: store.floor().clone(),
        full: true,
    }
}

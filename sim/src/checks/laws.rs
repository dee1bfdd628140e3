//! The laws of merging hold for states that the run reached: a delta has the same effect as the whole state, the
//! order of merging does not matter, and merging twice changes nothing.

use std::sync::Arc;

use symbolon_core::crdt::{Delta, DottedStore};
use symbolon_core::state::{CellId, Value, View};

use super::{Check, End, Kinds, Log, Moment, Observation, Result, anyhow, bail};
use crate::plan::Verb;

/// The number of views that are kept until the end of the run.
const KEPT: usize = 2;

type Store = DottedStore<CellId, Value>;

#[derive(Default)]
pub(super) struct Laws {
    seen: u64,
    kept: Vec<Arc<View>>,
}

impl Check for Laws {
    fn watches(&self) -> Kinds {
        Kinds::PUBLISHED
    }

    /// Keeps the 27th and the 81st view, so that one is early and one is late.
    fn see(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Published { after, .. } = observation {
            self.seen += 1;
            if self.seen == 3_u64.pow(3 + self.kept.len() as u32) && self.kept.len() < KEPT {
                self.kept.push(Arc::clone(after));
            }
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        if end.plan.steps().any(|step| matches!(step.verb, Verb::Equivocate(_))) {
            return Ok(()); // One dot stands for two changes then, so the laws cannot hold. `lies` expects an alarm.
        }
        let last = end.nodes.first().map(|standing| standing.view);
        let states: Vec<&Store> = self.kept.iter().chain(last).map(|view| &view.cells).collect();
        for (at, one) in states.iter().enumerate() {
            states[..at].iter().try_for_each(|other| hold(one, other))?;
        }
        Ok(())
    }
}

fn hold(one: &Store, other: &Store) -> Result<()> {
    let merged = merge(one, other.cut(one.vector()).delta())?;
    let whole = merge(one, whole(other))?;
    let swapped = merge(other, one.cut(other.vector()).delta())?;
    let again = merge(&merged, other.cut(one.vector()).delta())?;
    for (law, left) in [
        ("merging a delta and merging the full state", whole),
        ("the two merge orders", swapped),
        ("merging once and merging twice", again),
    ] {
        if left.root() != merged.root() || left.vector() != merged.vector() {
            bail!("{law} produce different results");
        }
    }
    Ok(())
}

fn merge(store: &Store, delta: Delta<CellId, Value>) -> Result<Store> {
    let mut merged = store.clone();
    merged.merge(delta).map_err(|fault| anyhow!("a delta was rejected: {fault:?}"))?;
    Ok(merged)
}

fn whole(store: &Store) -> Delta<CellId, Value> {
    Delta {
        cells: store.iter().map(|(key, cell)| (key.clone(), cell.clone())).collect(),
        vector: store.vector().clone(),
        floor: store.floor().clone(),
        full: true,
    }
}

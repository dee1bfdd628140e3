//! Checks which cluster key each node trusts.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use symbolon_core::crypto::PublicPoint;
use symbolon_core::state::View;

use crate::observation::Moment;
use crate::plan::StepAction;

#[derive(Default)]
pub(super) struct ClusterKeys {
    /// The first key that any node trusted.
    original: Option<PublicPoint>,
    /// The nodes on which an operator has requested a replacement, whether or not it took effect.
    requested: BTreeSet<usize>,
    /// The new key of each node that has acknowledged a replacement.
    acknowledged: BTreeMap<usize, PublicPoint>,
}

impl ClusterKeys {
    pub(super) fn record_step(&mut self, moment: Moment<'_>, action: &StepAction) {
        if matches!(action, StepAction::ReplaceClusterKey(_)) {
            self.requested.insert(moment.node);
        }
    }

    pub(super) fn record_replacement(&mut self, node: usize, key: PublicPoint) {
        self.acknowledged.insert(node, key);
    }

    /// The replacement is stored with the pinned peers, so only a new machine loses it.
    pub(super) fn record_data_loss(&mut self, node: usize, is_on_new_machine: bool) {
        if is_on_new_machine {
            self.acknowledged.remove(&node);
        }
    }

    pub(super) fn check_view(&mut self, moment: Moment<'_>, view: &View) -> Result<()> {
        let Some(key) = view.roster.key().filter(|_| moment.plan.is_member(moment.node)) else { return Ok(()) };
        let name = moment.name();
        if !self.requested.contains(&moment.node) {
            let original = self.original.get_or_insert(*key);
            ensure!(key == original, "{name} trusts another cluster key, although its operator did not replace it");
        }

        let expected = self.acknowledged.get(&moment.node);
        ensure!(expected.is_none_or(|new_key| new_key == key), "{name} trusts the replaced cluster key again");
        Ok(())
    }
}

//! Checks that a node's record lists every wrapping key that the node has, or as many of the newest as it can. Peers
//! use the records to find where to fetch a key, and which key all nodes have and can therefore be used for encryption.
//!
//! While a node keeps its disk, it also keeps every key that the cluster still lists.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use symbolon_core::replica::Fact;
use symbolon_core::state::{View, WrappingKeys};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::observation::{DiskContinuity, Moment, Observation, has_written};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "wrapping",
    statement: "A node keeps each wrapping key that is in use, and its record lists all, or the newest if it is full.",
    evidence: Evidence::Mutant("wrapping-unannounced"),
    observer: Some(|_| Box::new(WrappingKeyCheck::default())),
    only_in: None,
};

/// A node may hold a wrapping key for this long before its record lists the key. Keys that arrive together are added in
/// one update, which then has to be written to the disk.
const ANNOUNCE_GRACE: Duration = Duration::from_secs(5);

#[derive(Default)]
struct WrappingKeyCheck {
    /// When each node last got a wrapping key.
    last_received_ms: BTreeMap<usize, u64>,
    /// The keys that each node had in its last view.
    stored: BTreeMap<usize, WrappingKeys>,
    verdicts: u64,
}

impl WrappingKeyCheck {
    fn check_kept_keys(&mut self, moment: Moment<'_>, view: &View) -> Result<()> {
        let previous = self.stored.insert(moment.node, view.wrapping.clone());
        let Some(previous) = previous.filter(|it| !Arc::ptr_eq(&it.keys, &view.wrapping.keys)) else { return Ok(()) };
        self.verdicts += 1;

        match view.wrapping_keys().find(|(id, _)| previous.get(*id).is_some() && view.wrapping.get(*id).is_none()) {
            Some((id, _)) => bail!("{} lost the wrapping key {id}, which is still in use", moment.name()),
            None => Ok(()),
        }
    }
}

impl Check for WrappingKeyCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::NOTED | KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Noted(Fact::WrappingKey { .. }) => {
                self.last_received_ms.insert(moment.node, moment.at_ms);
            }
            Observation::Booted { disk: DiskContinuity::Broken, .. } => {
                self.stored.remove(&moment.node);
            }
            Observation::Published { after, .. } if has_written(after) => self.check_kept_keys(moment, after)?,
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        let settled =
            |received_ms: &u64| Duration::from_millis(end.at_ms.saturating_sub(*received_ms)) >= ANNOUNCE_GRACE;
        for state in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            if !self.last_received_ms.get(&state.node).is_none_or(settled) {
                continue;
            }
            let view = state.latest;
            let listed = view.nodes.get(&view.identity.node).map(|own| &own.wrapping);
            let mut newest = view.wrapping.keys.iter().take(view.config.gossip.thresholds.wrapping_keys);
            let unlisted = newest.find(|key| listed.is_none_or(|listed| !listed.contains(&key.id)));
            if let Some(key) = unlisted {
                let age_ms = key.created.distance(state.wall).as_millis();
                bail!(
                    "{} has a wrapping key that was created {age_ms} ms ago, but its record does not list the key",
                    end.name(state.node)
                );
            }
        }
        Ok(())
    }
}

//! The record of a node names every wrapping key that the node holds. From the records, peers know whom to ask for a
//! key, and which key all nodes hold, so that they can encrypt with it.

use std::collections::BTreeMap;
use std::time::Duration;

use symbolon_core::replica::Fact;

use super::{Check, End, Kinds, Log, Moment, Observation, Result, bail};

/// A node may hold a wrapping key for this long before its record lists the key. Keys that arrive together are added in
/// one update, which then has to be written to the disk.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct WrappingKeys {
    /// When each node last got a wrapping key.
    came: BTreeMap<usize, u64>,
}

impl Check for WrappingKeys {
    fn watches(&self) -> Kinds {
        Kinds::NOTED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Noted(Fact::WrappingKey { .. }) = observation {
            self.came.insert(moment.node, moment.at_ms);
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        let settled = |came: &u64| Duration::from_millis(end.at_ms.saturating_sub(*came)) >= PATIENCE;
        for standing in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            if !self.came.get(&standing.node).is_none_or(settled) {
                continue;
            }
            let view = standing.latest;
            let named = view.nodes.get(&view.identity.node).map(|own| &own.wrapping);
            let unnamed = view.wrapping.keys.iter().find(|key| named.is_none_or(|named| !named.contains(&key.id)));
            if let Some(key) = unnamed {
                let made = key.created.distance(standing.wall).as_millis();
                bail!(
                    "{} has a wrapping key that was created {made} ms ago, but its record does not list the key",
                    end.name(standing.node)
                );
            }
        }
        Ok(())
    }
}

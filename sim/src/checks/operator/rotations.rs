//! Checks that an acknowledged rotation of a key takes place, whichever restarts follow it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::state::{KeyStage, PublishedKey, View};

use crate::checks::{LoggedCall, RunEnd};
use crate::observation::{DiskContinuity, Moment, Observation, has_written};
use crate::plan::StepAction;

/// Manual: "A node publishes at most 16 ES256 keys. `key rotate` skips an algorithm that is at its limit".
const MAX_KEYS: usize = 16;
/// A run does not wait for a rotation if `jwks_max_age` is longer than this.
const MAX_AWAITED_CACHE_TIME: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Rotations {
    /// The active key of a node when a request to rotate it was sent, by the node and that time.
    keys_at_request: BTreeMap<(usize, u64), Arc<str>>,
    pending: BTreeMap<usize, Rotation>,
    /// Every wrapping key that each node has had.
    wrapping_keys: BTreeSet<(usize, [u8; 32])>,
}

struct Rotation {
    node_name: String,
    replaced: Arc<str>,
    successor: Arc<str>,
    /// True once the faults have ended, if nothing can delay the rotation.
    is_due: bool,
}

fn own_keys(view: &View) -> impl Iterator<Item = &PublishedKey> {
    let keys = view.nodes.get(&view.identity.node).into_iter().flat_map(|record| &record.token_keys);
    keys.filter(|key| key.algorithm() == JwsAlgorithm::Es256)
}

fn own_key(view: &View, stage: KeyStage) -> Option<&Arc<str>> {
    own_keys(view).find(|key| key.stage == stage).map(|key| &key.kid)
}

impl Rotations {
    /// `view` is the node's latest.
    pub(super) fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>, view: &View) {
        match observation {
            Observation::StepBegan(StepAction::RotateKey(_)) => {
                let active = own_key(view, KeyStage::Active).cloned();
                self.keys_at_request.extend(active.map(|kid| ((moment.node, moment.at_ms), kid)));
            }
            Observation::Booted { disk: DiskContinuity::Broken, .. } => {
                self.pending.remove(&moment.node);
            }
            Observation::Published { .. } if has_written(view) => {
                self.wrapping_keys.extend(view.wrapping.keys.iter().map(|key| (moment.node, *key.secret)));

                let has_ended = |rotation: &Rotation| {
                    own_key(view, KeyStage::Active) != Some(&rotation.replaced)
                        || view.key_is_withdrawn(&rotation.successor)
                };
                if self.pending.get(&moment.node).is_some_and(has_ended) {
                    self.pending.remove(&moment.node);
                }
            }
            _ => {}
        }
    }

    pub(super) fn check_signing_key(&mut self, moment: Moment<'_>, call: &LoggedCall, view: &View) -> Result<()> {
        let Some(replaced) = self.keys_at_request.get(&(moment.node, call.asked_ms)) else { return Ok(()) };
        if own_key(view, KeyStage::Active) != Some(replaced) || own_keys(view).count() >= MAX_KEYS {
            return Ok(());
        }

        let Some(successor) = own_key(view, KeyStage::Upcoming).cloned() else {
            bail!("{} confirmed a rotation, but has stored no successor of {replaced}", moment.name())
        };
        let rotation =
            Rotation { node_name: moment.name().into(), replaced: replaced.clone(), successor, is_due: false };
        self.pending.insert(moment.node, rotation);
        Ok(())
    }

    /// The invariant `wrapping` requires that the node then keeps the key.
    pub(super) fn check_wrapping_key(&self, moment: Moment<'_>, secret: &[u8; 32]) -> Result<()> {
        ensure!(
            self.wrapping_keys.contains(&(moment.node, *secret)),
            "{} confirmed a new wrapping key, but has not stored it",
            moment.name()
        );
        Ok(())
    }

    pub(super) fn record_end(&mut self, end: &RunEnd<'_>) {
        for state in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            let Some(rotation) = self.pending.get_mut(&state.node) else { continue };

            // A key takes over only if some peer has it.
            let has_witness = state.latest.pinned.is_empty() || end.nodes.len() > 1;
            rotation.is_due = has_witness && state.latest.config.tokens.jwks_max_age <= MAX_AWAITED_CACHE_TIME;
        }
    }

    pub(super) fn outstanding(&self) -> Option<String> {
        let Rotation { node_name, replaced, .. } = self.pending.values().find(|rotation| rotation.is_due)?;
        Some(format!("{node_name} still signs with {replaced} after an operator rotated that key"))
    }
}

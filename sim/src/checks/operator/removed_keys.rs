//! Checks that a key which an operator has withdrawn or replaced stays unusable on the node that acknowledged the
//! command, and on every node that has received it.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Result, ensure};
use symbolon_core::crdt::{Dot, MAX_SEQ, VersionVector};
use symbolon_core::replica::Fact;
use symbolon_core::state::{CellId, RevocationMark, View, WrappingKeyId, WrappingKeyMeta};

use super::NodeViews;
use crate::checks::Samples;
use crate::observation::{DiskContinuity, Moment, Observation, has_written, own_replica};

#[derive(Default)]
pub(super) struct RemovedKeys {
    removals: Vec<KeyRemoval>,
    /// The nodes that started with an unconfirmed database, and still have it.
    unconfirmed: BTreeSet<usize>,
}

struct KeyRemoval {
    /// Completes the sentence "n1 still uses a key, although …".
    cause: &'static str,
    signing: Vec<Arc<str>>,
    wrapping: Vec<WrappingKeyId>,
    /// The state of the acknowledging node, and its last own change in that state.
    vector: VersionVector,
    last_change: Dot,
    /// The nodes that have received the removal, and have kept their disks since.
    nodes: BTreeSet<usize>,
}

impl KeyRemoval {
    /// A removal without keys, which this view of a node contains.
    fn new(cause: &'static str, node: usize, view: &View) -> KeyRemoval {
        let vector = view.cells.vector().clone();
        let last_change = own_replica(view).dot(vector.get(own_replica(view)));
        let nodes = BTreeSet::from([node]);
        KeyRemoval { cause, signing: Vec::new(), wrapping: Vec::new(), vector, last_change, nodes }
    }

    fn with_signing_keys_of(self, view: &View) -> KeyRemoval {
        // A view has no table of trusted keys before the first write of its process.
        let own = view.nodes.get(&view.identity.node).into_iter().flat_map(|record| &record.token_keys);
        let signing = view.token_keys.keys().chain(own.map(|key| &key.kid)).cloned().collect();
        KeyRemoval { signing, ..self }
    }

    fn with_wrapping_keys_of(self, view: &View) -> KeyRemoval {
        KeyRemoval { wrapping: view.wrapping_keys().map(|(id, _)| id).collect(), ..self }
    }

    /// A closed incarnation counts as received even if its last changes were lost with a disk, so it proves nothing.
    fn is_received_by(&self, view: &View) -> bool {
        let Dot { replica, seq } = self.last_change;
        seq > 0
            && (seq..MAX_SEQ).contains(&view.cells.vector().get(replica))
            && view.cells.vector().covers(&self.vector)
    }

    fn check(&self, name: &str, view: &View) -> Result<()> {
        for kid in &self.signing {
            let signs = view.signer.as_ref().is_some_and(|signer| signer.kid == *kid);
            ensure!(!signs && !view.token_keys.contains_key(kid), "{name} still uses {kid}, although {}", self.cause);
        }

        for id in self.wrapping.iter().filter(|id| view.wrapping.get(**id).is_some()) {
            let cell = view.cells.get(&CellId::of::<WrappingKeyMeta>(id.to_string()));
            let is_set_again = cell.is_some_and(|cell| cell.siblings().any(|it| !self.vector.knows(it.dot)));
            ensure!(is_set_again, "{name} still uses the wrapping key {id}, although {}", self.cause);
        }
        Ok(())
    }
}

impl RemovedKeys {
    pub(super) fn observe(
        &mut self,
        moment: Moment<'_>,
        observation: &Observation<'_>,
        views: &NodeViews,
        samples: &mut Samples,
    ) -> Result<()> {
        match observation {
            Observation::Booted { disk, .. } => {
                self.unconfirmed.remove(&moment.node);
                for removal in self.removals.iter_mut().filter(|_| *disk == DiskContinuity::Broken) {
                    removal.nodes.remove(&moment.node);
                }
            }
            Observation::Noted(fact) => self.on_log_event(moment, fact, views)?,
            Observation::Published { after, .. } if has_written(after) => {
                for removal in &mut self.removals {
                    if removal.nodes.contains(&moment.node) || removal.is_received_by(after) {
                        samples.add_verdict();
                        removal.nodes.insert(moment.node);
                        removal.check(moment.name(), after)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn record_withdrawal(&mut self, moment: Moment<'_>, kid: &str, view: &View) -> Result<()> {
        let removal = KeyRemoval::new("an operator withdrew it", moment.node, view);
        self.add(moment, KeyRemoval { signing: vec![kid.into()], ..removal }, view)
    }

    /// Commands also arrive from the workload and from a node's host, so their log events identify them.
    fn on_log_event(&mut self, moment: Moment<'_>, fact: &Fact, views: &NodeViews) -> Result<()> {
        let NodeViews { booted, before, after } = views;
        let removal = |cause| KeyRemoval::new(cause, moment.node, after);

        match fact {
            Fact::Changed { request: "withdraw_signing_key", subject: kid, .. } => {
                self.record_withdrawal(moment, kid, after)
            }
            Fact::Changed { request: "end_everything", .. } => {
                check_new_revocation(views, RevocationMark::Cluster)?;
                self.add(moment, removal("an operator revoked all sessions").with_wrapping_keys_of(before), after)
            }
            Fact::Changed { request: "accept_database", .. } | Fact::RestoredFromBackup { is_alone: true, .. } => {
                self.unconfirmed.remove(&moment.node);
                check_new_revocation(views, RevocationMark::Cluster)?;
                check_new_revocation(views, RevocationMark::Acceptance)?;

                let removal = removal("an operator accepted a database that contained it");
                self.add(moment, removal.with_signing_keys_of(before).with_wrapping_keys_of(before), after)
            }
            Fact::Unconfirmed { .. } => {
                self.unconfirmed.insert(moment.node);
                Ok(())
            }
            // The node that accepted its database could not revoke the keys that only this one contained.
            Fact::Confirmed { .. } if self.unconfirmed.remove(&moment.node) && has_new_acceptance(booted, before) => {
                let removal = removal("it came from a database that an accepted one has superseded");
                self.add(moment, removal.with_signing_keys_of(booted).with_wrapping_keys_of(booted), after)
            }
            _ => Ok(()),
        }
    }

    fn add(&mut self, moment: Moment<'_>, removal: KeyRemoval, view: &View) -> Result<()> {
        removal.check(moment.name(), view)?;
        self.removals.push(removal);
        Ok(())
    }
}

/// Whether the later view knows of an accepted database that the earlier one does not.
pub(super) fn has_new_acceptance(earlier: &View, later: &View) -> bool {
    has_new_revocation(earlier, later, RevocationMark::Acceptance)
}

fn has_new_revocation(earlier: &View, later: &View, mark: RevocationMark<'_>) -> bool {
    !earlier.revocations(mark).0.covers(&later.revocations(mark).0)
}

fn check_new_revocation(views: &NodeViews, mark: RevocationMark<'_>) -> Result<()> {
    ensure!(
        has_new_revocation(&views.before, &views.after, mark),
        "the node acknowledged a command that revokes all credentials, but did not write the mark {mark:?}"
    );
    Ok(())
}

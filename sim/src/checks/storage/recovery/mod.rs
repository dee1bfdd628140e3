//! Checks that revocations stay in effect when a database is lost, damaged or restored:
//!
//! * A node never imports a user of the users file that it has known before.
//! * After such a loss, the node neither serves nor vouches for others until it has all the changes of a node that
//!   lost nothing, unless the operator accepts its database.
//! * The same applies after a rollback that the position file reveals, even on a single node. No other event is
//!   reported as a rollback.
//! * A peer confirms a database only once that database has the peer's revocations.
//! * Until then, the node issues nothing and accepts only restrictions.
//! * Accepting a database keeps other nodes from importing its users again. `commands` checks that it revokes its keys.

mod lockouts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::{Hlc, Incarnation, NodeId, VersionVector};
use symbolon_core::replica::Fact;
use symbolon_core::state::{CellId, Credential, UsersFileMarker, View};
use symbolon_core::time::Wall;

use self::lockouts::Lockouts;
use super::retention::REVOCATIONS;
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, Samples};
use crate::client::{Call, CallResult};
use crate::observation::{DiskContinuity, Moment, Observation, RecoveryStep, own_replica};
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "recovery",
    statement: "A node needs recovery only after a fault, and then serves only with all revocations in effect.",
    evidence: Evidence::Mutant("users-file-reimported"),
    observer: Some(|_| Box::new(RecoveryCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct RecoveryCheck {
    /// The highest purge mark of any node. Entries that expire before it may be missing.
    purged: Wall,
    nodes: BTreeMap<usize, NodeHistory>,
    samples: Samples,
}

#[derive(Default)]
struct NodeHistory {
    /// The views with which the node last booted, and that it last published.
    booted: Option<Arc<View>>,
    published: Option<Arc<View>>,
    /// The node's current view, even if this incarnation has not written yet.
    latest: Option<Arc<View>>,
    /// The last view of each peer before it learned of this incarnation. Any synchronization includes that much.
    peers: BTreeMap<NodeId, Arc<View>>,
    /// The users of the users file that the node has ever had.
    known_users: BTreeSet<String>,
    /// How the database was last replaced with an older copy.
    replacement: Option<RecoveryStep>,
    /// True from a replacement of the database until the node's next durable write.
    is_replaced: bool,
    /// The incarnation that made that write.
    first_after_replacement: Option<Incarnation>,
    /// Set from the loss of the database until the node may serve again.
    loss: Option<DatabaseLoss>,
    lockouts: Lockouts,
}

struct DatabaseLoss {
    /// When the node first started with the replaced database.
    since_ms: u64,
    /// The version vectors of the nodes that have had an intact database at some time since the loss.
    sources: Vec<VersionVector>,
    is_accepted: bool,
    /// True from a restore until the node's first publication.
    is_restoring: bool,
}

impl RecoveryCheck {
    fn on_boot(&mut self, moment: Moment<'_>, view: &Arc<View>, disk: DiskContinuity) {
        let peers = self.nodes.values().filter_map(|other| other.latest.clone());
        let peers = peers.map(|view| (view.identity.node, view)).collect();
        self.nodes.entry(moment.node).or_default().peers = peers;
        // A node that lost its disk can no longer supply the entries of its earlier views.
        if disk == DiskContinuity::Broken {
            self.nodes.values_mut().for_each(|other| drop(other.peers.remove(&view.identity.node)));
        }
        self.track_view(moment.node, view);
        let intact = self.nodes.iter().filter(|(node, other)| **node != moment.node && other.loss.is_none());
        let sources = intact.filter_map(|(_, other)| other.published.as_ref().or(other.booted.as_ref()));
        let sources = sources.map(|view| view.cells.vector().clone()).collect();
        let node = self.nodes.entry(moment.node).or_default();
        node.is_replaced |= disk == DiskContinuity::Broken;
        if disk == DiskContinuity::Broken {
            let is_empty = view.nodes.is_empty();
            let is_restoring = !is_empty && node.replacement == Some(RecoveryStep::Restored);
            let is_detectable = match is_empty {
                true => node.published.is_some(),
                false => is_restoring || node.replacement == Some(RecoveryStep::RolledBack),
            };
            // Restoring a lone node implies accepting its database. A rollback does not.
            let is_accepted = is_restoring && view.pinned.is_empty();
            node.loss =
                is_detectable.then_some(DatabaseLoss { since_ms: moment.at_ms, sources, is_accepted, is_restoring });
        }
        node.booted = Some(view.clone());
        if node.loss.is_none() {
            node.published = node.published.take().map(|_| view.clone());
            self.add_source(view);
        }
    }

    fn track_view(&mut self, node: usize, view: &Arc<View>) {
        self.purged = self.purged.max(view.entries.purge_mark());
        self.nodes.entry(node).or_default().latest = Some(view.clone());
        for other in self.nodes.values_mut() {
            let Some(identity) = other.latest.as_ref().map(|latest| &latest.identity) else { continue };
            if view.nodes.get(&identity.node).is_none_or(|record| record.incarnation < identity.incarnation) {
                other.peers.insert(view.identity.node, view.clone());
            }
        }
    }

    fn add_source(&mut self, view: &View) {
        for loss in self.nodes.values_mut().filter_map(|node| node.loss.as_mut()) {
            loss.sources.push(view.cells.vector().clone());
        }
    }

    fn on_publish(&mut self, moment: Moment<'_>, before: &View, after: &Arc<View>) -> Result<()> {
        self.track_view(moment.node, after);
        let node = self.nodes.entry(moment.node).or_default();
        let record = after.nodes.get(&after.identity.node);
        // Until its first write is durable, an incarnation publishes only the state that it booted with.
        let Some(record) = record.filter(|record| record.incarnation == after.identity.incarnation) else {
            return Ok(());
        };
        node.published = Some(after.clone());
        if std::mem::take(&mut node.is_replaced) {
            node.first_after_replacement = Some(record.incarnation);
        }
        node.check_imports(moment, before, after)?;
        if let Some(loss) = &mut node.loss {
            // Expulsions survive a restore. The first write applies them, and may leave the node without peers.
            loss.is_accepted |= std::mem::take(&mut loss.is_restoring) && after.pinned.is_empty();
        }
        let is_serving = after.readiness.is_ready() || after.is_caught_up;
        let Some(loss) = node.loss.take_if(|_| is_serving || record.unconfirmed.is_none()) else { return Ok(()) };
        let is_synchronized = loss.sources.iter().any(|source| after.cells.vector().covers(source));
        self.samples.add_verdict();
        ensure!(
            is_synchronized || loss.is_accepted,
            "{} trusts its lost or restored database, but has not synchronized with a node whose database is intact",
            moment.name()
        );
        self.add_source(after);
        Ok(())
    }
}

impl NodeHistory {
    fn check_imports(&mut self, moment: Moment<'_>, before: &View, after: &View) -> Result<()> {
        let own = own_replica(after);
        let has_written = after.cells.vector().get(own) > before.cells.vector().get(own);
        // A new machine has no import record, so only its backup shows which users were imported.
        let has_moved = moment.conditions.periods(moment.node).members_restored.has_occurred();
        self.known_users.retain(|name| self.loss.is_none() || before.user(name).is_some() || !has_moved);

        for user in &after.config.users {
            if !self.known_users.contains(&user.name) {
                self.known_users.extend(after.user(&user.name).map(|_| user.name.clone()));
            } else if has_written {
                let cell = after.cells.get(&CellId::of::<Credential>(user.name.as_str()));
                let op = cell.and_then(|cell| cell.op_of(own)).filter(|op| !before.cells.vector().knows(op.dot));
                let written = op.and_then(|op| op.value.as_ref()?.read::<Credential>());
                let is_import =
                    op.is_some_and(|op| op.hlc == Hlc::LOWEST) || !may_set_password(moment.plan, &user.password_hash);
                if written.is_some_and(|new| new.password == user.password_hash && is_import) {
                    bail!("user {} is imported again, with the password from the users file", user.name);
                }
            }
        }
        Ok(())
    }

    fn check_revocations(&self, by: NodeId, purged: Wall) -> Result<()> {
        let Some((own, peer)) = self.latest.as_ref().zip(self.peers.get(&by)) else { return Ok(()) };
        let required =
            peer.entries.iter().filter(|(expiry, id, _)| *expiry > purged && REVOCATIONS.contains(&id.kind));
        for (_, id, value) in required {
            let is_included =
                own.entries.get(id).is_some_and(|own| crate::model::entries::includes(id.kind, own, value));
            ensure!(is_included, "{by} confirmed this node's database, which lacks that peer's entry for {id:?}");
        }
        Ok(())
    }

    fn check_acceptance(&self) -> Result<()> {
        let Some(published) = &self.published else { return Ok(()) };
        ensure!(published.pending_review().is_some(), "the database was accepted, but no review is requested");

        if let Some(user) =
            published.config.users.iter().find(|it| published.get::<UsersFileMarker>(&it.name).is_none())
        {
            bail!("the database was accepted, but does not record the import of {}", user.name);
        }
        Ok(())
    }
}

/// Whether a successful call has issued a credential, or made a change that is certainly not a restriction.
fn grants_access(logged: &LoggedCall) -> bool {
    use CallResult::{Admitted, Client, Code, Invitation, Link, Secret, Session, Token, Tokens};

    // Enabling a user who is not disabled changes nothing.
    let was_disabled = |name: &str| logged.before.iter().any(|view| view.user(name).is_some_and(|it| it.is_disabled));
    matches!(&logged.call, Call::SetDisabled { user, disabled: false, .. } if was_disabled(user))
        || matches!(logged.call, Call::AddUser { .. })
        || matches!(logged.heard, Admitted(_) | Client(_) | Invitation(_) | Link(_) | Secret(_))
        || matches!(logged.heard, Code(_) | Session(_) | Token(_) | Tokens { .. })
}

/// Whether a step of the plan may set this password.
fn may_set_password(plan: &Plan, password: &str) -> bool {
    let is_sent = |planned: &str| crate::plan::action::sent_password(planned) == password;
    plan.steps().any(|step| match &step.verb {
        StepAction::AddUser(add) => add.password.as_deref().is_some_and(is_sent),
        StepAction::SetPassword(set) => is_sent(&set.password),
        StepAction::UseLink(used) => is_sent(&used.password),
        _ => false,
    })
}

impl Check for RecoveryCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::RECOVERY | KindSet::NOTED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let node = self.nodes.entry(moment.node).or_default();
        node.lockouts.observe(moment, observation, node.latest.as_deref(), &mut self.samples)?;

        match observation {
            Observation::Booted { view, disk } => self.on_boot(moment, view, *disk),
            Observation::Published { before, after, .. } => self.on_publish(moment, before, after)?,
            Observation::Recovery(RecoveryStep::Accepting) => {
                node.loss.iter_mut().for_each(|loss| loss.is_accepted = true)
            }
            Observation::Recovery(RecoveryStep::AcceptingClock | RecoveryStep::ClearingClone) => {}
            Observation::Recovery(step) => node.replacement = Some(*step),
            Observation::Noted(Fact::RolledBack { .. }) => {
                let incarnation = node.published.as_ref().map(|view| view.identity.incarnation);
                ensure!(
                    incarnation == node.first_after_replacement,
                    "the node reports a rollback, but its database was not replaced"
                );
            }
            Observation::Noted(Fact::Confirmed { by }) => node.check_revocations(*by, self.purged)?,
            Observation::Noted(
                Fact::Changed { request: "accept_database", .. } | Fact::RestoredFromBackup { is_alone: true, .. },
            ) => {
                node.check_acceptance()?;
            }
            _ => {}
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        let loss = self.nodes.get(&moment.node).and_then(|node| node.loss.as_ref());
        if loss.is_some_and(|loss| !loss.is_accepted && loss.since_ms < last.asked_ms) {
            self.samples.add_verdict();
            ensure!(!grants_access(last), "{} grants access, although its database is unconfirmed", moment.name());
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}

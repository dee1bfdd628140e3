//! Checks that the members of a cluster change only as the operator commands, and that each change lasts.
//!
//! * A node keeps every member and every pinned peer, until an operator removes that node or its inviter.
//! * A node that has acknowledged or stored a removal excludes the removed node from then on. An expulsion also
//!   excludes the nodes that it invited, and survives a lost database.
//! * A node that joins receives the expulsions and the peers of its inviter.
//! * A node trusts a new cluster key only after its own operator's command, and never returns to the old one.

mod cluster_keys;
mod late_changes;
mod model;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Table;
use symbolon_core::state::{Activity, KeyStage, Statement, StatementKind, View};

use self::cluster_keys::ClusterKeys;
use self::late_changes::LateChanges;
use self::model::{MembershipModel, Removal, RemovalKind};
use super::stored_statements;
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, RunEnd, Samples};
use crate::client::{Admission, Call, CallResult};
use crate::observation::{DiskContinuity, Moment, Observation, has_written};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "members",
    statement: "Members change only by a join, a departure or an expulsion, and each stays in effect on every node.",
    evidence: Evidence::Mutant("out-comes-back"),
    observer: Some(|_| Box::new(MembershipCheck::default())),
    only_in: None,
};

/// A token that a node issued before it learned of its removal may be on its way to the caller for this long.
const IN_FLIGHT_GRACE_MS: u64 = 3_000;
/// Manual: "The node's signing keys verify for another day".
const DEPARTED_KEY_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// That day is extended by the allowed clock drift, which is far below this.
const DEPARTED_KEY_MARGIN: Duration = Duration::from_secs(3600);

#[derive(Default)]
struct MembershipCheck {
    model: MembershipModel,
    nodes: BTreeMap<usize, NodeState>,
    late_changes: LateChanges,
    cluster_keys: ClusterKeys,
    samples: Samples,
}

/// What a node had in the last view that followed a write of its process.
struct NodeState {
    view: Arc<View>,
    at_ms: u64,
    /// Whether the database was replaced since. The pinned peers are in a file of their own.
    has_lost_database: bool,
    /// Since when the node has had the record of each member.
    records_since_ms: BTreeMap<NodeId, u64>,
}

impl MembershipCheck {
    fn on_boot(&mut self, moment: Moment<'_>, view: &View, disk: DiskContinuity) {
        self.model.record_identity(moment, view.identity.node);
        if disk == DiskContinuity::Kept {
            return;
        }

        let Some(state) = self.nodes.get_mut(&moment.node) else { return };
        let is_on_new_machine = moment.conditions.periods(moment.node).members_restored.was_active_since(state.at_ms);
        state.has_lost_database = true;
        self.cluster_keys.record_data_loss(moment.node, is_on_new_machine);
        state.records_since_ms.clear();

        self.model.forget_removals(moment.node, RemovalKind::Departure);
        if is_on_new_machine {
            self.model.forget_removals(moment.node, RemovalKind::Expulsion);
            self.nodes.remove(&moment.node);
        }
    }

    fn on_publish(&mut self, moment: Moment<'_>, view: &Arc<View>) -> Result<()> {
        self.cluster_keys.check_view(moment, view)?;

        let previous = self.nodes.remove(&moment.node);
        if let Some(previous) = &previous {
            self.check_kept_members(moment, previous, view)?;
        }

        let mut records_since_ms = previous.map(|state| state.records_since_ms).unwrap_or_default();
        for member in view.roster.members().filter(|id| *id != view.identity.node && view.nodes.contains_key(id)) {
            records_since_ms.entry(member).or_insert(moment.at_ms);
            ensure!(
                view.pinned.contains_key(&member),
                "{} has the record of the member {member}, but does not treat it as a peer",
                moment.name()
            );
        }
        let state = NodeState { view: view.clone(), at_ms: moment.at_ms, has_lost_database: false, records_since_ms };
        self.nodes.insert(moment.node, state);

        self.model.record_stored_removals(moment, view);
        self.late_changes.record_view(moment.plan, &self.model, view);
        self.check_removals(moment, view)
    }

    fn check_kept_members(&mut self, moment: Moment<'_>, previous: &NodeState, view: &View) -> Result<()> {
        let before = &previous.view;
        let is_unchanged = before.pinned.ptr_eq(&view.pinned) && Arc::ptr_eq(&before.roster, &view.roster);
        if is_unchanged {
            return Ok(());
        }

        let peers = before.pinned.keys().copied().map(|id| (id, view.pinned.contains_key(&id)));
        let members = before.roster.members().filter(|_| !previous.has_lost_database);
        for (id, is_kept) in peers.chain(members.map(|id| (id, view.roster.is_member(id)))) {
            if self.samples.judges([("removal requested", self.model.may_be_removed(id))]) {
                ensure!(is_kept, "{} dropped the member {id}, which no operator has removed", moment.name());
            }
        }
        Ok(())
    }

    /// Checks a view against all removals that its node knows.
    fn check_removals(&mut self, moment: Moment<'_>, view: &View) -> Result<()> {
        let name = moment.name();
        for removal in self.model.removals_known_to(moment.node) {
            self.samples.add_verdict();
            check_exclusion(name, view, removal.node, removal.kind)?;
            ensure!(view.roster.is_removed(removal.node), "{name} no longer knows that {} was removed", removal.node);

            if self.model.keeps_departed_keys(moment, removal) {
                check_departed_keys(name, view, removal)?;
            }
        }

        for invitee in self.model.orphans_known_to(moment.node) {
            self.samples.add_verdict();
            check_exclusion(name, view, invitee, RemovalKind::Expulsion)?;
        }
        Ok(())
    }

    fn on_issue(&self, moment: Moment<'_>, issuer: usize) -> Result<()> {
        let Some(since_ms) = self.model.knows_own_removal_since_ms(issuer) else { return Ok(()) };
        let ago_ms = moment.at_ms.saturating_sub(since_ms);
        ensure!(
            ago_ms <= IN_FLIGHT_GRACE_MS,
            "{} issued a token {ago_ms} ms after it learned that it is no longer a member",
            moment.plan.nodes[issuer]
        );
        Ok(())
    }

    fn on_join(&mut self, moment: Moment<'_>, asked_ms: u64, joined: NodeId, admission: &Admission) -> Result<()> {
        let Some(state) = self.nodes.get(&moment.node) else { return Ok(()) };
        let name = moment.name();

        let is_admitted = state.view.roster.is_member(joined) && state.view.pinned.contains_key(&joined);
        ensure!(
            is_admitted || self.model.may_be_removed(joined),
            "{name} confirmed the join of {joined}, but has not stored it as a member and peer"
        );

        let (_, statements) = &admission.cluster_file;
        for removal in self.model.removals_known_to(moment.node) {
            let is_due = removal.kind == RemovalKind::Expulsion && removal.known_since_ms[&moment.node] < asked_ms;
            ensure!(
                !is_due || statements.contains(&removal.statement.to_bytes()),
                "{name} admitted a node without sending it the expulsion of {}",
                removal.node
            );
        }

        for (member, since_ms) in &state.records_since_ms {
            let is_due = *since_ms < asked_ms && *member != joined && !self.model.may_be_removed(*member);
            ensure!(
                !is_due || admission.pins.contains_key(&(Table::Pinned, member.0.to_vec())),
                "{name} admitted a node without sending it the address of the member {member}"
            );
        }
        Ok(())
    }

    /// Records a removal that a node has acknowledged, and checks that the node has applied it.
    fn on_removal(&mut self, moment: Moment<'_>, kind: RemovalKind, statement: Statement) -> Result<()> {
        self.model.record_removal(moment, kind, statement);

        let views = Vec::from_iter(self.nodes.iter().map(|(node, state)| (*node, state.view.clone())));
        for (node, view) in views {
            let moment = Moment { node, ..moment };
            if !self.nodes[&node].has_lost_database {
                self.model.record_stored_removals(moment, &view);
                self.late_changes.record_view(moment.plan, &self.model, &view);
                self.check_removals(moment, &view)?;
            }
        }
        Ok(())
    }

    fn on_departure(&mut self, moment: Moment<'_>) -> Result<()> {
        let Some(NodeState { view, .. }) = self.nodes.get(&moment.node) else { return Ok(()) };
        let is_departure = |it: &Statement| {
            it.word == StatementKind::Remove && it.subject() == view.identity.node && is_own(it, view)
        };
        let Some(statement) = stored_statements(view).find(is_departure) else {
            bail!("{} confirmed that it has left, but has not stored that", moment.name())
        };
        self.on_removal(moment, RemovalKind::Departure, statement)
    }
}

fn is_own(statement: &Statement, view: &View) -> bool {
    view.nodes.get(&view.identity.node).is_some_and(|own| own.gossip_key == statement.author)
}

/// Checks that a view excludes a node that is no longer a member.
fn check_exclusion(name: &str, view: &View, excluded: NodeId, kind: RemovalKind) -> Result<()> {
    if excluded == view.identity.node {
        ensure!(
            !view.readiness.is_ready() && !view.may(Activity::Validate),
            "{name} serves requests, although it has learned that it is no longer a member"
        );
        return Ok(());
    }

    ensure!(
        !view.pinned.contains_key(&excluded) && !view.roster.is_member(excluded),
        "{name} still trusts the identity key of {excluded}, which is no longer a member"
    );
    ensure!(
        kind == RemovalKind::Departure || !view.token_keys.values().any(|key| key.owner == excluded),
        "{name} still trusts the signing keys of {excluded}, although it or its inviter was expelled"
    );
    Ok(())
}

/// Checks that the keys with which a node signed until it left verify for one more day.
fn check_departed_keys(name: &str, view: &View, departure: &Removal) -> Result<()> {
    let Some(record) = view.nodes.get(&departure.node).filter(|_| departure.node != view.identity.node) else {
        return Ok(());
    };
    let left_at = departure.statement.made;
    let earliest = left_at.after(DEPARTED_KEY_LIFETIME);
    let lifetime = earliest..=earliest.after(DEPARTED_KEY_MARGIN);

    let signing = record.token_keys.iter().filter(|key| key.stage == KeyStage::Active && key.published < left_at);
    for key in signing.filter(|key| !view.key_is_withdrawn(&key.kid)) {
        let stage = view.token_keys.get(&key.kid).map(|trusted| trusted.published.stage);
        ensure!(
            matches!(stage, Some(KeyStage::Retiring(until)) if lifetime.contains(&until)),
            "{name} does not trust {} for exactly one day after its node left",
            key.kid
        );
    }
    Ok(())
}

impl Check for MembershipCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::STEP_BEGAN | KindSet::PUBLISHED | KindSet::ISSUED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, disk } => self.on_boot(moment, view, *disk),
            Observation::StepBegan(action) => {
                self.model.record_step(moment, action);
                self.cluster_keys.record_step(moment, action);
            }
            Observation::Published { after, .. } if has_written(after) => self.on_publish(moment, after)?,
            Observation::Issued(token) => self.on_issue(moment, token.issuer)?,
            _ => {}
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        // The response may have been in flight when its node lost the disk.
        let has_lost_disk = moment.conditions.periods(moment.node).data_loss.was_active_since(last.asked_ms);
        let events = [("disk lost", has_lost_disk)];

        match (&last.call, &last.heard) {
            (Call::Join { name, node, .. }, CallResult::Admitted(admission)) => {
                self.model.record_join(moment, name, *node);
                if self.samples.judges(events) {
                    self.on_join(moment, last.asked_ms, *node, admission)?;
                }
            }
            (Call::Expel { said: statements, .. }, _) if self.samples.judges(events) => {
                for statement in statements.iter().filter(|it| it.word == StatementKind::Remove) {
                    self.on_removal(moment, RemovalKind::Expulsion, statement.clone())?;
                }
            }
            (Call::ReplaceClusterKey(key), CallResult::Done) if self.samples.judges(events) => {
                self.cluster_keys.record_replacement(moment.node, *key);
            }
            (_, CallResult::Left) if self.samples.judges(events) => self.on_departure(moment)?,
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        self.late_changes.check(end)?;

        let has_roster = |view: &View| end.converged_ms.is_some() && view.roster.key().is_some();
        for state in end.nodes.iter().filter(|state| has_roster(state.view)) {
            if let Some(other) = end.find_node(|other| !state.view.roster.is_member(other.view.identity.node)) {
                bail!("{} has the same data as {other}, but does not list it as a member", end.name(state.node));
            }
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

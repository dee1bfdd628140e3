//! Models the membership of a cluster from the operator's commands, and which nodes have stored each removal.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::crdt::NodeId;
use symbolon_core::state::{EntryId, Statement, View};

use crate::observation::Moment;
use crate::plan::StepAction;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RemovalKind {
    Departure,
    Expulsion,
}

/// A departure or an expulsion that a node has acknowledged.
pub(super) struct Removal {
    pub node: NodeId,
    pub kind: RemovalKind,
    pub statement: Statement,
    entry: EntryId,
    /// The nodes that must apply it, each with the time at which it acknowledged or stored it.
    pub known_since_ms: BTreeMap<usize, u64>,
}

#[derive(Default)]
pub(super) struct MembershipModel {
    /// The ID of each node of the plan, except for clones and uninvited nodes.
    ids: BTreeMap<usize, NodeId>,
    /// For each newcomer, the nodes that it has asked for admission. Any of them may have admitted it.
    inviters: BTreeMap<usize, BTreeSet<usize>>,
    /// The removals that an operator has requested, whether or not they took effect.
    requested: BTreeSet<(usize, RemovalKind)>,
    removals: Vec<Removal>,
}

impl MembershipModel {
    pub(super) fn record_identity(&mut self, moment: Moment<'_>, id: NodeId) {
        if moment.plan.is_member(moment.node) {
            self.ids.insert(moment.node, id);
        }
    }

    pub(super) fn record_join(&mut self, moment: Moment<'_>, name: &str, id: NodeId) {
        self.ids.extend(moment.plan.node_index(name).map(|node| (node, id)));
    }

    pub(super) fn record_step(&mut self, moment: Moment<'_>, action: &StepAction) {
        match action {
            StepAction::Join(join) => {
                if let Some(newcomer) = moment.plan.node_index(&join.node) {
                    self.inviters.entry(newcomer).or_default().insert(moment.node);
                }
            }
            StepAction::Expel(expel) => {
                self.requested.extend(moment.plan.node_index(&expel.node).map(|node| (node, RemovalKind::Expulsion)));
            }
            StepAction::Leave(_) => {
                self.requested.insert((moment.node, RemovalKind::Departure));
            }
            _ => {}
        }
    }

    /// Records a removal that the node of this moment has acknowledged.
    pub(super) fn record_removal(&mut self, moment: Moment<'_>, kind: RemovalKind, statement: Statement) {
        let (entry, _) = statement.entry();
        let known_since_ms = BTreeMap::from([(moment.node, moment.at_ms)]);
        self.removals.push(Removal { node: statement.subject(), kind, statement, entry, known_since_ms });
    }

    pub(super) fn record_stored_removals(&mut self, moment: Moment<'_>, view: &View) {
        for removal in &mut self.removals {
            // A node's own signature means nothing to a peer that has not received its admission.
            let is_verifiable = || {
                removal.kind == RemovalKind::Expulsion
                    || view.roster.statements().any(|statement| statement.subject() == removal.node)
            };
            if view.entries.contains(&removal.entry) && is_verifiable() {
                removal.known_since_ms.entry(moment.node).or_insert(moment.at_ms);
            }
        }
    }

    /// Records that a node has lost the data that stored these removals.
    pub(super) fn forget_removals(&mut self, node: usize, kind: RemovalKind) {
        for removal in self.removals.iter_mut().filter(|removal| removal.kind == kind) {
            removal.known_since_ms.remove(&node);
        }
    }

    pub(super) fn removals(&self) -> &[Removal] {
        &self.removals
    }

    pub(super) fn removals_known_to(&self, node: usize) -> impl Iterator<Item = &Removal> {
        self.removals.iter().filter(move |removal| removal.known_since_ms.contains_key(&node))
    }

    pub(super) fn knows_own_removal_since_ms(&self, node: usize) -> Option<u64> {
        let own = self.removals_known_to(node).filter(|removal| self.ids.get(&node) == Some(&removal.node));
        own.map(|removal| removal.known_since_ms[&node]).min()
    }

    /// Whether some node has acknowledged the expulsion of this one.
    pub(super) fn is_expelled(&self, node: usize) -> bool {
        self.removals.iter().any(|removal| self.expels(removal, node))
    }

    fn expels(&self, removal: &Removal, node: usize) -> bool {
        removal.kind == RemovalKind::Expulsion && self.ids.get(&node) == Some(&removal.node)
    }

    /// Whether an operator has requested the removal of this node, or of one on which its membership may depend. A node
    /// that never started has no known ID, so any requested removal may concern it.
    pub(super) fn may_be_removed(&self, id: NodeId) -> bool {
        let Some((node, _)) = self.ids.iter().find(|(_, known)| **known == id) else {
            return !self.requested.is_empty();
        };
        let chain = self.with_inviters(*node);
        self.requested.iter().any(|(removed, _)| chain.contains(removed))
    }

    /// A node, and all that may have admitted it or one of its inviters.
    fn with_inviters(&self, node: usize) -> BTreeSet<usize> {
        let mut found = BTreeSet::from([node]);
        let mut pending = vec![node];
        while let Some(next) = pending.pop() {
            pending.extend(self.inviters.get(&next).into_iter().flatten().filter(|inviter| found.insert(**inviter)));
        }
        found
    }

    /// The newcomers whose membership depends only on nodes whose expulsion this node knows.
    pub(super) fn orphans_known_to(&self, node: usize) -> Vec<NodeId> {
        let is_expelled = |other: usize| self.removals_known_to(node).any(|removal| self.expels(removal, other));
        let is_orphan = |newcomer: usize| {
            let chain = self.with_inviters(newcomer);

            // Before a node leaves, other members admit its invitees again.
            let may_be_readmitted = chain.iter().any(|it| self.requested.contains(&(*it, RemovalKind::Departure)));
            !may_be_readmitted && !self.has_admission(newcomer, &is_expelled, &mut BTreeSet::new())
        };
        self.inviters.keys().filter(|it| is_orphan(**it)).filter_map(|it| self.ids.get(it).copied()).collect()
    }

    /// Whether invitations may lead from a founding member to this node, through nodes that are not expelled.
    fn has_admission(&self, node: usize, is_expelled: &dyn Fn(usize) -> bool, visited: &mut BTreeSet<usize>) -> bool {
        if is_expelled(node) || !visited.insert(node) {
            return false;
        }
        self.inviters
            .get(&node)
            .is_none_or(|inviters| inviters.iter().any(|inviter| self.has_admission(*inviter, is_expelled, visited)))
    }

    /// Whether this is a departure after which the node's keys must stay valid. The keys of a newcomer also depend on
    /// its inviter, and a node that lost its database may have left twice.
    pub(super) fn keeps_departed_keys(&self, moment: Moment<'_>, removal: &Removal) -> bool {
        let Some((node, _)) = self.ids.iter().find(|(_, id)| **id == removal.node) else { return false };
        removal.kind == RemovalKind::Departure
            && !moment.plan.is_newcomer(*node)
            && !self.requested.contains(&(*node, RemovalKind::Expulsion))
            && !moment.conditions.periods(*node).data_loss.has_occurred()
    }
}

//! Byzantine faults. An attacker uses a member's keys to sign forged changes or to run a clone. The member's own
//! process is unaware of the attack.

use symbolon_core::crdt::ReplicaId;
use symbolon_core::state::{CellId, Scope};
use symbolon_core::time::Wall;
use symbolon_core::wire::mark::Mark;

use super::impact::Impact;
use super::{Action, ActionDefinition, NameRef};
use crate::observation::Detectability;
use crate::plan::action::{Clone, Equivocate, ForgeDots, LieAboutTime};
use crate::plan::{NodeSelector, Plan};
use crate::runner::SimulatedCluster;
use crate::runner::byzantine::{ForgerySpec, broadcast_forgery, send_forgery, unused_past_incarnation};

/// The maximum number of peers that receive conflicting changes in one step.
const MAX_TARGETS: usize = 16;
/// A number that is greater than the number of changes that any node makes in a run.
const FORGED_SEQ_OFFSET: u64 = 100_000;

const NOT_SIMULATED: Impact = Impact::NoEffect("only simulated modes can give an attacker a node's keys");

/// The impact of forged frames that `attacker` sends to the peers that `is_target` selects.
fn on_targets(cluster: &dyn SimulatedCluster, attacker: usize, is_target: impl Fn(usize) -> bool) -> Impact {
    let mut targets = (0..cluster.plan().nodes.len()).filter(|peer| *peer != attacker && is_target(*peer));
    // In turmoil mode, a clogged link can delay a forgery until its target has restarted.
    let may_be_delayed = |peer| cluster.has_sockets() && cluster.faults(attacker).blocked.contains(&peer);
    Impact::applied_if(targets.any(|peer| cluster.runs(peer) || may_be_delayed(peer)), "no target is running")
}

impl ForgeDots {
    fn inject(&self, stage: &mut dyn SimulatedCluster, node: usize) -> Impact {
        let Some(of) = stage.plan().node_index(&self.of) else { return Impact::NoEffect("no such node") };
        let (attacker, author) = (stage.member(node), stage.member(of));
        let Some((signer, view)) = attacker.signing_key().zip(author.view.as_ref()) else {
            return Impact::skip(stage, "one of the two nodes has never run");
        };
        let identity = &view.identity;
        let replica = ReplicaId { node: identity.node, incarnation: identity.incarnation };
        let last_seq = view.cells.vector().get(replica);
        let (now, cluster) = (attacker.wall, attacker.config.cluster_id());
        let forged_mark = Mark::sign(&*signer, &cluster, replica, last_seq + FORGED_SEQ_OFFSET);
        let genuine_mark = author.signing_key().map(|author| Mark::sign(&*author, &cluster, replica, last_seq));
        let marks = [
            ("without its mark", "without a mark", None),
            ("with another's mark", "with a mark signed by another node", Some(forged_mark)),
            ("beyond its mark", "with a mark that does not cover the change", genuine_mark),
        ];
        // The label is part of the scope's name, so changing it would change the run's trace.
        for (label, how, mark) in marks {
            let nodes = &stage.plan().nodes;
            let what = format!("claims a change by {} {how}", nodes[of]);
            let scope = format!("forged at {} by {} {label}", stage.at_ms(), nodes[node]);
            let scope = stage.run_mut().said.unique_scope_name(scope);
            let (shows, seq, description) = (Detectability::Always, last_seq + FORGED_SEQ_OFFSET, scope.clone());
            let claim = ForgerySpec { what, shows, replica, seq, scope, description, stamp: now, mark, sent: now };
            broadcast_forgery(stage, node, &claim);
        }
        on_targets(stage, node, |peer| stage.plan().is_member(peer))
    }
}

impl Equivocate {
    fn inject(&self, cluster: &mut dyn SimulatedCluster, node: usize) -> Impact {
        let attacker = cluster.member(node);
        let Some((signer, replica)) = attacker.signing_key().zip(unused_past_incarnation(cluster, &attacker)) else {
            return Impact::skip(cluster, "the node has never run");
        };
        let now = attacker.wall;
        let mark = Some(Mark::sign(&*signer, &attacker.config.cluster_id(), replica, 1));
        cluster.run_mut().said.in_doubt.insert(CellId::of::<Scope>(self.scope.as_str()));
        for (version, to) in self.to.iter().enumerate() {
            let (what, shows) = ("has different contents for different nodes".to_owned(), Detectability::Never);
            let (scope, description, mark) = (self.scope.clone(), format!("version {}", version + 1), mark.clone());
            let claim = ForgerySpec { what, shows, replica, seq: 1, scope, description, stamp: now, mark, sent: now };
            if let Some(to) = cluster.plan().node_index(to).filter(|to| *to != node) {
                send_forgery(cluster, node, to, &claim);
            }
        }
        on_targets(cluster, node, |peer| self.to.contains(&cluster.plan().nodes[peer]))
    }
}

/// Claims a change with the timestamp `stamp`, in frames that give `sent` as their time of sending.
fn inject_false_time(
    cluster: &mut dyn SimulatedCluster,
    node: usize,
    name: &str,
    what: &str,
    stamp: Wall,
    sent: Wall,
) -> Impact {
    let attacker = cluster.member(node);
    let Some((signer, replica)) = attacker.signing_key().zip(unused_past_incarnation(cluster, &attacker)) else {
        return Impact::skip(cluster, "the node has never run");
    };
    let mark = Some(Mark::sign(&*signer, &attacker.config.cluster_id(), replica, 1));
    let scope = format!("{name} at {} by {}", cluster.at_ms(), cluster.plan().nodes[node]);
    let scope = cluster.run_mut().said.unique_scope_name(scope);
    let (what, shows, description) = (what.to_owned(), Detectability::Never, scope.clone());
    broadcast_forgery(
        cluster,
        node,
        &ForgerySpec { what, shows, replica, seq: 1, scope, description, stamp, mark, sent },
    );
    on_targets(cluster, node, |peer| cluster.plan().is_member(peer))
}

impl ActionDefinition for ForgeDots {
    fn action(&self) -> Action<'_> {
        Action::new(format!("forge changes by {}", self.of))
            .with_node(&self.of)
            .with_effect(move |nodes, node| nodes.stage().map_or(NOT_SIMULATED, |cluster| self.inject(cluster, node)))
    }
}

impl ActionDefinition for Equivocate {
    fn action(&self) -> Action<'_> {
        Action::new(format!("send {} conflicting versions of scope {}", self.to.join(" "), self.scope))
            .with_names(self.to.iter().map(|node| NameRef::Node(node)).collect())
            .with_effect(move |nodes, node| nodes.stage().map_or(NOT_SIMULATED, |cluster| self.inject(cluster, node)))
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        let is_valid = (2..=MAX_TARGETS).contains(&self.to.len());
        (!is_valid).then(|| format!("`to` must name between 2 and {MAX_TARGETS} peers"))
    }
}

impl ActionDefinition for LieAboutTime {
    fn action(&self) -> Action<'_> {
        Action::new(format!("send timestamps that are off by {}", self.by)).with_effect(move |nodes, node| {
            let Some(cluster) = nodes.stage() else { return NOT_SIMULATED };
            let now = cluster.member(node).wall;
            let false_time = Wall(now.0.saturating_add_signed(self.by.0));
            let impact = inject_false_time(cluster, node, "untimely", "has a false send time", now, false_time);
            if self.by.0 > 0 {
                inject_false_time(cluster, node, "ahead", "contains a change from the future", false_time, now);
            }
            impact
        })
    }
}

impl ActionDefinition for Clone {
    fn action(&self) -> Action<'_> {
        Action::new(format!("start a clone of {}", self.of)).with_node(&self.of).with_effect(move |nodes, node| {
            let Some(cluster) = nodes.stage() else { return NOT_SIMULATED };
            if let Some(of) = cluster.plan().node_index(&self.of)
                && !cluster.begin_as(node, of)
            {
                return Impact::skip(cluster, "there is no disk to copy, or the clone is already running");
            }
            Impact::Applied
        })
    }

    fn problem(&self, plan: &Plan, on: &NodeSelector) -> Option<String> {
        let is_unknown = |name: &String| plan.absent.contains(name) && plan.uninvited.contains(name);
        let is_valid = matches!(on, NodeSelector::One(name) if is_unknown(name) && *name != self.of);
        (!is_valid)
            .then(|| "a clone must run on a single node that is listed in both `absent` and `uninvited`".into())
    }
}

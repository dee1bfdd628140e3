//! Injects faults into the replica links, the persistent connections between members, and into the shared secret that
//! authenticates those links.

use super::impact::{Impact, has_sockets, is_active};
use super::network::{SELF_LINK, one_way_link};
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::LinkSetting;
use crate::plan::action::{BlackholeLinks, Intrude, LoseSecret, LostSecret, Relay, RollSecret};
use crate::runner::Nodes;

/// Like [`Impact::applied_if`], for an action that also requires a mode with replica links.
fn on_replica_link(nodes: &mut dyn Nodes, has_effect: bool, otherwise: &'static str) -> Impact {
    match has_sockets(nodes) {
        true => Impact::applied_if(has_effect, otherwise),
        false => Impact::NoEffect("core mode has no replica link"),
    }
}

fn on_link_secret(nodes: &mut dyn Nodes) -> Impact {
    let has_secret = matches!(nodes.plan().link, LinkSetting::Permissive | LinkSetting::Required);
    on_replica_link(nodes, has_secret, "the link has no secret")
}

impl ActionDefinition for RollSecret {
    fn action(&self) -> Action<'_> {
        Action::new("advance the link secret rotation").needs_link_port().with_effect(move |nodes, node| {
            nodes.roll_secret(node);
            on_link_secret(nodes)
        })
    }
}

impl ActionDefinition for LoseSecret {
    fn action(&self) -> Action<'_> {
        let description = match self.what {
            LostSecret::Absent => "restart without the link secret",
            LostSecret::Wrong => "use an incorrect link secret",
        };
        Action::new(format!("{description}{}", duration_suffix(self.lasts))).needs_link_port().with_effect(
            move |nodes, node| {
                let loss = nodes.lose_secret(node, self.what);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.find_secret(node, Some(loss)));

                let restarts = self.what == LostSecret::Absent && has_sockets(nodes) && is_active(nodes, node);
                match on_link_secret(nodes) {
                    Impact::NoEffect(reason) if restarts => Impact::OnlyKilled(reason),
                    impact => impact,
                }
            },
        )
    }
}

impl ActionDefinition for Relay {
    fn action(&self) -> Action<'_> {
        Action::new(format!("attacker intercepts the link to {}{}", self.to, duration_suffix(self.lasts)))
            .needs_link_port()
            .with_node(&self.to)
            .with_effect(move |nodes, node| {
                let links = one_way_link(nodes, node, &self.to);
                let impact = on_replica_link(nodes, !links.is_empty(), SELF_LINK);
                nodes.relay(&links, true);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.relay(&links, false));
                impact
            })
    }
}

impl ActionDefinition for Intrude {
    fn action(&self) -> Action<'_> {
        let variant = if self.swapped { "with swapped IDs" } else { "without the secret" };
        Action::new(format!("attacker connects to {} as this node, {variant}", self.to))
            .needs_link_port()
            .with_node(&self.to)
            .with_effect(move |nodes, node| {
                let mut has_target = false;
                for (from, to) in one_way_link(nodes, node, &self.to) {
                    has_target |= nodes.runs(to);
                    nodes.intrude(from, to, self.swapped);
                }
                on_replica_link(nodes, has_target, "the target is not a running peer")
            })
    }
}

impl ActionDefinition for BlackholeLinks {
    fn action(&self) -> Action<'_> {
        Action::new("blackhole the open replica links").needs_link_port().with_effect(|nodes, node| {
            let had_links = nodes.stage().is_some_and(|cluster| cluster.blackhole_links(node));
            on_replica_link(nodes, had_links, "the node has no working replica link")
        })
    }
}

//! Injects faults into the replica links, the persistent connections between members, and into the shared secret that
//! authenticates those links.

use super::network::one_way_link;
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::action::{Intrude, LoseSecret, LostSecret, Relay, RollSecret};

impl ActionDefinition for RollSecret {
    fn action(&self) -> Action<'_> {
        Action::new("advance the link secret rotation")
            .needs_link_port()
            .with_effect(move |nodes, node| nodes.roll_secret(node))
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
                nodes.relay(&links, true);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.relay(&links, false));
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
                for (from, to) in one_way_link(nodes, node, &self.to) {
                    nodes.intrude(from, to, self.swapped);
                }
            })
    }
}

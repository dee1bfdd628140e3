//! Network faults: partitions, one-way cuts, delayed messages, and replayed or forged frames.

use std::collections::BTreeSet;

use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_engine::faults;

use super::impact::{Impact, NODE_IS_DOWN};
use super::{Action, ActionDefinition, NameRef, duration_suffix};
use crate::plan::action::{Clog, Cut, Forge, Forgery, Heal, Partition, Replay};
use crate::plan::{KeyedRng, NodeSelector, Plan, Span};
use crate::runner::nodes::{Links, Nodes};

pub(super) const SELF_LINK: &str = "a node has no link to itself";

impl Partition {
    /// The links that are cut.
    fn links_to_cut(&self, nodes: &[String]) -> Links {
        let indices = |group: &Vec<String>| (0..nodes.len()).filter(|node| group.contains(&nodes[*node])).collect();
        faults::partition(&self.groups.iter().map(indices).collect::<Vec<_>>(), nodes.len())
    }
}

pub(super) fn one_way_link(nodes: &dyn Nodes, node: usize, to: &str) -> Links {
    faults::one_way(&[node], nodes.plan().node_index(to).as_slice())
}

/// Cuts links, for a limited time if one is given.
fn cut_links_for(nodes: &mut dyn Nodes, links: Links, lasts: Option<Span>) {
    let cut = nodes.sever(&links);
    nodes.schedule_fault_end(lasts, move |nodes| nodes.heal(&links, cut));
}

/// Flips one bit.
pub(crate) fn flip_bit(frame: &mut [u8], rng: KeyedRng) {
    let at = rng.at(8).below(frame.len() as u64) as usize;
    if let Some(byte) = frame.get_mut(at) {
        *byte ^= 1 << rng.at(9).below(8);
    }
}

impl ActionDefinition for Partition {
    fn action(&self) -> Action<'_> {
        let groups: Vec<_> = self.groups.iter().map(|group| group.join(" ")).collect();
        let is_bridge = |node: &&String| self.groups.iter().filter(|group| group.contains(node)).count() > 1;
        let bridges = BTreeSet::from_iter(self.groups.iter().flatten().filter(is_bridge));
        let bridges = String::from_iter(bridges.iter().map(|node| format!("; {node} reaches both sides")));
        Action::new(format!("partition {}{}{bridges}", groups.join(" | "), duration_suffix(self.lasts)))
            .with_names(self.groups.iter().flatten().map(|node| NameRef::Node(node)).collect())
            .once()
            .with_effect(move |nodes, _| {
                let links = self.links_to_cut(&nodes.plan().nodes);
                let impact = Impact::applied_if(!links.is_empty(), "the groups separate no nodes");
                cut_links_for(nodes, links, self.lasts);
                impact
            })
    }

    fn problem(&self, _: &Plan, _: &NodeSelector) -> Option<String> {
        let is_valid = !self.groups.is_empty() && self.groups.iter().all(|group| !group.is_empty());
        (!is_valid).then(|| {
            "`partition` requires non-empty groups of nodes, such as partition = [[\"n1\"], [\"n2\", \"n3\"]]".into()
        })
    }
}

impl ActionDefinition for Cut {
    fn action(&self) -> Action<'_> {
        Action::new(format!("cut the link to {}{}", self.to, duration_suffix(self.lasts)))
            .with_node(&self.to)
            .with_effect(move |nodes, node| {
                let links = one_way_link(nodes, node, &self.to);
                let impact = Impact::applied_if(!links.is_empty(), SELF_LINK);
                cut_links_for(nodes, links, self.lasts);
                impact
            })
    }
}

impl ActionDefinition for Clog {
    fn action(&self) -> Action<'_> {
        Action::new(format!("delay messages to {}{}", self.to, duration_suffix(self.lasts)))
            .with_node(&self.to)
            .with_effect(move |nodes, node| {
                let links = one_way_link(nodes, node, &self.to);
                let impact = Impact::applied_if(!links.is_empty(), SELF_LINK);
                nodes.clog(&links);
                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.unclog(&links));
                impact
            })
    }
}

impl ActionDefinition for Heal {
    fn action(&self) -> Action<'_> {
        Action::new("heal all links").once().with_effect(move |nodes, _| {
            let impact = Impact::applied_if(nodes.has_link_faults(), "no link has a fault");
            nodes.heal_all();
            impact
        })
    }
}

impl ActionDefinition for Replay {
    fn action(&self) -> Action<'_> {
        Action::new(format!("replay an old frame ({} before the latest)", self.back)).with_effect(
            move |nodes, node| {
                nodes.replay(node, self.back);
                match nodes.heard(self.back) {
                    Some(_) => Impact::applied_if(nodes.runs(node), NODE_IS_DOWN),
                    None => Impact::NoEffect("no such frame was captured"),
                }
            },
        )
    }
}

impl ActionDefinition for Forge {
    fn action(&self) -> Action<'_> {
        let description = match self.what {
            Forgery::Noise => "inject random bytes as a frame",
            Forgery::Oversized => "inject an oversized frame",
            Forgery::Truncated => "inject a truncated frame",
            Forgery::Tampered => "inject a tampered frame",
        };
        Action::new(description).with_effect(move |nodes, node| {
            let rng = nodes.chance(node);
            let mut bytes = nodes.heard(0).unwrap_or_default();
            match self.what {
                Forgery::Noise => {
                    bytes = (0..rng.at(0).below(2000)).map(|at| rng.at(1).at(at).to_u64() as u8).collect();
                }
                Forgery::Oversized => bytes = vec![0x30; MAX_FRAME_BYTES + 1],
                Forgery::Truncated => bytes.truncate(rng.at(2).below(bytes.len() as u64) as usize),
                Forgery::Tampered => {
                    (0..rng.at(3).between(1, 8)).for_each(|at| flip_bit(&mut bytes, rng.at(4).at(at)));
                }
            }
            nodes.throw(node, bytes);
            Impact::applied_if(nodes.runs(node), NODE_IS_DOWN)
        })
    }
}

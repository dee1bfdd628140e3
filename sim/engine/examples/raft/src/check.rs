//! Raft's safety properties, and the linearizability of the list.

use std::collections::BTreeMap;

use raft::StateRole;
use symbolon_engine::cluster::{Check, Nodes, Request};

use crate::{Call, Node};

#[derive(Default)]
pub(crate) struct Safety {
    /// The leader of each term.
    leaders: BTreeMap<u64, usize>,
    /// The longest list that a node has applied, and that node.
    applied: (Vec<u32>, usize),
    /// The longest list that a client has received.
    acknowledged: Vec<u32>,
    /// For each request, the length of `acknowledged` when it was sent.
    minimum_length: BTreeMap<u64, usize>,
}

impl Check<Node> for Safety {
    fn invariants(&mut self, nodes: &Nodes<'_, Node>) -> Result<(), String> {
        let ((index, node), names) = (nodes.active(), nodes.names());
        let raft = &node.raw.raft;
        if raft.state == StateRole::Leader {
            let first = *self.leaders.entry(raft.term).or_insert(index);
            if first != index {
                return Err(format!("{} and {} are both leaders in term {}", names[first], names[index], raft.term));
            }
        }
        let (longest, other) = &self.applied;
        if node.list.iter().zip(longest).any(|(own, known)| own != known) {
            return Err(format!(
                "{} applied {:?}, but {} applied {longest:?}",
                names[index], node.list, names[*other]
            ));
        }
        if node.list.len() > longest.len() {
            self.applied = (node.list.clone(), index);
        }
        Ok(())
    }

    fn on_request(&mut self, request: &Request<Call>) {
        self.minimum_length.insert(request.number, self.acknowledged.len());
    }

    fn on_response(&mut self, request: &Request<Call>, _at_ms: u64, list: &Vec<u32>) -> Result<(), String> {
        let earlier = &self.acknowledged[..self.minimum_length[&request.number]];
        if !list.starts_with(earlier) {
            return Err(format!("stale response {list:?}; {earlier:?} was acknowledged before the request"));
        }
        if matches!(request.call, Call::Append(value) if !list.contains(&value)) {
            return Err(format!("the response {list:?} to {:?} lacks that value", request.call));
        }
        if list.len() > self.acknowledged.len() {
            self.acknowledged.clone_from(list);
        }
        Ok(())
    }

    fn end(&mut self, list: &Vec<u32>) -> Result<(), String> {
        match list.starts_with(&self.acknowledged) {
            true => Ok(()),
            false => Err(format!("the final list is {list:?}, but {:?} was acknowledged", self.acknowledged)),
        }
    }
}

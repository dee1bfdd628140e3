//! A replicated list on raft-rs, as a system under test of `symbolon-engine`.

mod check;
mod node;
mod storage;

use serde::{Deserialize, Serialize};
use symbolon_engine::cluster::{Check, System};
use symbolon_engine::{Bug, KeyedRng};

pub use node::Node;
pub use storage::Records;

/// A client's request. The response to either is the whole list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    /// Appends a value, unless the list contains it already.
    Append(u32),
    /// Reads the list.
    Read,
}

/// The system: how nodes start, what clients request, and what is checked.
#[derive(Clone, Default)]
pub struct Raft {
    seed: u64,
}

impl System for Raft {
    type Machine = Node;

    const PROGRAM: &'static str = "raft-sim";
    const BUGS: &'static [Bug] = &[
        Bug { name: "send-before-persist", does: "A node sends votes and acknowledgements before they are durable." },
        Bug { name: "forget-vote", does: "A restarted node recovers its term and its log, but not its vote." },
        Bug { name: "leader-reads-locally", does: "A leader answers reads without confirming that it still leads." },
        Bug { name: "never-tick", does: "The election timer never fires, so no leader is elected." },
    ];

    fn seeded(&self, seed: u64) -> Raft {
        Raft { seed }
    }

    fn begin(&self, (index, nodes): (usize, usize), disk: Option<Records>, bug: Option<&'static str>) -> Node {
        Node::recover((index, nodes), disk.unwrap_or_default(), self.seed, bug)
    }

    fn draw(&self, rng: KeyedRng) -> Call {
        if rng.at(0).permille(500) { Call::Append(rng.at(1).below(1000) as u32) } else { Call::Read }
    }

    fn check(&self) -> Box<dyn Check<Node>> {
        Box::new(check::Safety::default())
    }
}

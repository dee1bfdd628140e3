//! The description of a system under test: how its nodes start, and which requests clients send.

use std::any::TypeId;

use super::{Check, Machine};
use crate::rng::KeyedRng;
use crate::world::Bug;

/// A system under test: how its nodes start, which requests clients send, and which invariants apply.
pub trait System: Clone + Send + Sync {
    /// The machine on each node.
    type Machine: Machine;

    /// The shell command that runs the tests.
    const PROGRAM: &'static str;
    /// The mutants that can be enabled to verify that the checks detect them.
    const BUGS: &'static [Bug] = &[];

    /// Starts a node with the contents of its disk. `place` is the index of the node, and the number of all nodes. `bug`
    /// is the mutant to enable.
    fn begin(&self, place: (usize, usize), disk: Option<DiskOf<Self>>, bug: Option<&'static str>) -> Self::Machine;

    /// Generates a client request.
    fn draw(&self, chance: KeyedRng) -> CallOf<Self>;

    /// The check for a run.
    fn check(&self) -> Box<dyn Check<Self::Machine>>;

    /// A copy of the system for one start of one node: the engine calls `system.seeded(seed).begin(…)`. Store the seed
    /// in the copy, and initialize the machine's random number generator from it.
    fn seeded(&self, seed: u64) -> Self {
        let _ = seed;
        self.clone()
    }

    /// Generates a request that the cluster must answer after all faults have ended. The default is any request. Return
    /// `None` if the system does not answer requests.
    fn probe(&self, rng: KeyedRng) -> Option<CallOf<Self>> {
        has_requests::<Self>().then(|| self.draw(rng))
    }

    /// Whether the response to a probe shows that the cluster works. Return false for errors such as "no leader".
    fn is_success(&self, answer: &<Self::Machine as Machine>::Answer) -> bool {
        let _ = answer;
        true
    }
}

/// A system whose `Call` is `()` has no clients.
pub(super) fn has_requests<S: System>() -> bool {
    TypeId::of::<CallOf<S>>() != TypeId::of::<()>()
}

/// The contents of a disk in this system.
pub type DiskOf<S> = <<S as System>::Machine as Machine>::Disk;
/// A request of a caller in this system.
pub type CallOf<S> = <<S as System>::Machine as Machine>::Call;

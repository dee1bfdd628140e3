//! A simulated world for any state machine that gets time and events from outside, as in
//! `handle(now, event) -> effects`. Its nodes have clocks and disks, and they crash and restart. Its network delays,
//! loses and duplicates messages, and can be partitioned. The plan and its seed determine all of this.

mod plan;
mod run;

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use plan::{Act, Deed, Script, Weather};

use crate::chance::KeyedRng;
use crate::world::{Bug, RunMode, Verdict, World};

/// A state machine under test. It reads no clock, draws no random number, and does nothing but return effects.
pub trait Machine: Sized {
    /// The messages that nodes send to each other.
    type Message: Clone + Debug;
    /// A request of a caller. Plans contain these requests.
    type Call: Clone + Debug + PartialEq + Serialize + DeserializeOwned + 'static;
    /// The answer to a request.
    type Answer: Debug;
    /// The contents of a node's disk, which survive a crash.
    type Disk: Clone;
    /// The part of the state that is the same on all nodes once they agree.
    type State: Debug + PartialEq;

    /// Handles an event. `now_ms` is the time by the clock of the node, which may be wrong.
    fn handle(&mut self, now_ms: u64, event: Event<Self>) -> Vec<Effect<Self>>;

    /// The present state of this node.
    fn state(&self) -> Self::State;
}

/// Something that happens to a machine.
#[allow(missing_docs, reason = "each event's description documents its fields")]
pub enum Event<M: Machine> {
    /// The process began.
    Begins,
    /// The time has come that the machine asked for with [`Effect::Wake`].
    Tick,
    /// A message arrived from the node with this index. It may come twice, or after later ones.
    Message { from: usize, message: M::Message },
    /// A caller sends a request. [`Effect::Answer`] names its number.
    Call { number: u64, call: M::Call },
    /// The oldest pending write of the machine is now durable. Writes become durable in the order of their requests.
    Written,
}

/// An action that a machine asks for.
#[allow(missing_docs, reason = "each effect's description documents its fields")]
pub enum Effect<M: Machine> {
    /// Sends a message to the node with this index.
    Send { to: usize, message: M::Message },
    /// Wakes the machine with [`Event::Tick`], at this time of its own clock.
    Wake { at_ms: u64 },
    /// Replaces the contents of the disk with this value.
    Write(M::Disk),
    /// Answers the call with this number.
    Answer { number: u64, answer: M::Answer },
}

/// A system under test: how its nodes start, what callers ask of them, and what must hold.
pub trait System: Clone + Send + Sync {
    /// The machine on each node.
    type Machine: Machine;

    /// The program that runs the tests, as people call it in a shell.
    const PROGRAM: &'static str;
    /// Bugs that can be planted, to see that the checks notice them.
    const BUGS: &'static [Bug] = &[];

    /// Starts a node with the contents of its disk. `place` is the index of the node, and the number of all nodes. The
    /// node leaves out the rule that the planted bug breaks.
    fn begin(&self, place: (usize, usize), disk: Option<DiskOf<Self>>, bug: Option<&'static str>) -> Self::Machine;

    /// Draws a request of a caller.
    fn draw(&self, chance: KeyedRng) -> CallOf<Self>;

    /// The check for a run.
    fn check(&self) -> Box<dyn Check<Self::Machine>>;
}

/// The contents of a disk in this system.
pub type DiskOf<S> = <<S as System>::Machine as Machine>::Disk;
/// A request of a caller in this system.
pub type CallOf<S> = <<S as System>::Machine as Machine>::Call;

/// A check of what callers see. Besides this, all systems are checked for agreement of their nodes in the end.
pub trait Check<M: Machine> {
    /// A caller sends a request to a node.
    fn asked(&mut self, call: &M::Call) {
        let _ = call;
    }

    /// A caller got an answer.
    ///
    /// # Errors
    /// A description of what is wrong with the answer.
    fn answered(&mut self, call: &M::Call, answer: &M::Answer) -> Result<(), String> {
        let _ = (call, answer);
        Ok(())
    }

    /// All faults are over, and all nodes agree on this state.
    ///
    /// # Errors
    /// A description of what is wrong with the state.
    fn end(&mut self, state: &M::State) -> Result<(), String> {
        let _ = state;
        Ok(())
    }
}

/// The world in which a system is tested.
#[derive(Clone, Debug)]
pub struct Cluster<S> {
    system: S,
    bug: Option<&'static str>,
}

impl<S> Cluster<S> {
    /// Creates the simulated world for this system, without a planted bug.
    pub fn new(system: S) -> Cluster<S> {
        Cluster { system, bug: None }
    }
}

impl<S: System> World for Cluster<S> {
    type Plan = Script<CallOf<S>>;

    fn program(&self) -> &str {
        S::PROGRAM
    }

    fn name(&self) -> &str {
        "cluster"
    }

    fn bugs(&self) -> Vec<Bug> {
        S::BUGS.to_vec()
    }

    fn bug(&self) -> Option<&str> {
        self.bug
    }

    fn with_bug(&self, name: Option<&str>) -> Option<Cluster<S>> {
        let bug = match name {
            Some(name) => Some(S::BUGS.iter().find(|bug| bug.name == name)?.name),
            None => None,
        };
        Some(Cluster { system: self.system.clone(), bug })
    }

    fn draw(&self, seed: u64) -> Self::Plan {
        Script::draw(seed, |chance| self.system.draw(chance))
    }

    fn run(&self, plan: &Self::Plan, how: RunMode) -> Verdict {
        run::run(self, plan, how)
    }
}

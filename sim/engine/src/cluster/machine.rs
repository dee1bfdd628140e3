//! The interface of the state machine on each node: the events that it receives and the effects that it returns.

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::history::Fields;
use crate::rng::KeyedRng;

/// A state machine under test. It only returns effects: time comes from its arguments, and random numbers from
/// [`System::seeded`](super::System::seeded).
pub trait Machine: Sized {
    /// The messages that nodes send to each other.
    type Message: Clone + Debug;
    /// A client request, which plans store as TOML. Use `()` if the system has no clients.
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

    /// The node's variables, as timelines, explanations and the debugger show them. Reports list the fields that each
    /// event changed, so leave out timers and counters that change all the time. The default is [`Machine::state`].
    fn inspect(&self) -> Fields {
        vec![("state".into(), format!("{:?}", self.state()))]
    }

    /// A message in one line, for reports and the trace hash. Its first word should name the kind of message. The
    /// default is its `Debug` output.
    fn describe_message(message: &Self::Message) -> String {
        format!("{message:?}")
    }

    /// Whether a message only reports that its sender is alive. The HTML report can hide such messages.
    fn is_heartbeat(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// The data of a write in one line, for reports. By default, a write is described by the event that caused it.
    fn describe_write(write: &Self::Disk) -> Option<String> {
        let _ = write;
        None
    }

    /// A response as exported client histories contain it. The default is its `Debug` output as a string.
    fn export_answer(answer: &Self::Answer) -> Value {
        Value::String(format!("{answer:?}"))
    }

    /// The contents of the disk once a write is durable. By default the write replaces them. A machine with a log
    /// appends to `disk` here, and puts only the new records into [`Effect::Write`].
    fn apply_write(disk: Option<Self::Disk>, write: Self::Disk) -> Self::Disk {
        let _ = disk;
        write
    }

    /// The part of a write that reaches the disk if a crash interrupts it. The default is `None`: writes are atomic.
    fn tear_write(write: Self::Disk, rng: KeyedRng) -> Option<Self::Disk> {
        let _ = (write, rng);
        None
    }

    /// Handles an I/O error, which arrives in place of [`Event::Written`]: the oldest pending write was not stored.
    /// With the default, `None`, the process exits, and it restarts when the disk works again.
    fn write_failed(&mut self, now_ms: u64) -> Option<Vec<Effect<Self>>> {
        let _ = now_ms;
        None
    }
}

/// Something that happens to a machine.
#[allow(missing_docs, reason = "each event's description documents its fields")]
pub enum Event<M: Machine> {
    /// The process started.
    Begins,
    /// A timer set with [`Effect::Wake`] expired.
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
    /// Sets a timer for this time on the node's clock. The time is converted to a delay at once, so after a clock fault
    /// [`Event::Tick`] can arrive while the clock shows an earlier time. Set the timer again in that case.
    Wake { at_ms: u64 },
    /// Writes to the disk. Unless [`Machine::apply_write`] is implemented, the value replaces the contents.
    Write(M::Disk),
    /// Answers the call with this number.
    Answer { number: u64, answer: M::Answer },
}

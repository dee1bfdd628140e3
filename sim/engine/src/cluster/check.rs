//! The checks that a system supplies, and what they can observe of a run.

use super::Machine;

/// The safety checks of one run. In addition, the engine checks that the nodes converge after the last fault.
pub trait Check<M: Machine> {
    /// Checks invariants after each event that a node handles.
    ///
    /// # Errors
    /// The violated invariant. Name the nodes involved, so that the explanation traces each of them.
    fn invariants(&mut self, nodes: &Nodes<'_, M>) -> Result<(), String> {
        let _ = nodes;
        Ok(())
    }

    /// A node receives a request.
    fn on_request(&mut self, request: &Request<M::Call>) {
        let _ = request;
    }

    /// A node responds to a request at the true time `at_ms`.
    ///
    /// # Errors
    /// What is wrong with the response.
    fn on_response(&mut self, request: &Request<M::Call>, at_ms: u64, answer: &M::Answer) -> Result<(), String> {
        let _ = (request, at_ms, answer);
        Ok(())
    }

    /// The run ends without a response to this request, which may or may not have taken effect. This is called before
    /// [`Check::end`].
    ///
    /// # Errors
    /// Why this request required a response.
    fn on_unanswered(&mut self, request: &Request<M::Call>) -> Result<(), String> {
        let _ = request;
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

/// A client's request.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request<C> {
    /// The number in [`Event::Call`](super::Event::Call), which is unique within a run.
    pub number: u64,
    /// The index of the node that received the request.
    pub node: usize,
    /// The true time at which the client sent it.
    pub at_ms: u64,
    /// The content.
    pub call: C,
}

/// All nodes, right after one of them handled an event.
pub struct Nodes<'a, M: Machine> {
    pub(super) at_ms: u64,
    pub(super) active: (usize, &'a M),
    pub(super) names: &'a [String],
    pub(super) machines: &'a [Option<M>],
    pub(super) disks: &'a dyn Fn(usize) -> Option<&'a M::Disk>,
}

impl<'a, M: Machine> Nodes<'a, M> {
    /// The true time.
    pub fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// The node that handled the event, with its index. No other machine has changed since the last check.
    pub fn active(&self) -> (usize, &'a M) {
        self.active
    }

    /// All nodes that are up, with their indices. Paused nodes are included.
    pub fn running(&self) -> impl Iterator<Item = (usize, &'a M)> + use<'a, M> {
        self.machines.iter().enumerate().filter_map(|(node, machine)| Some((node, machine.as_ref()?)))
    }

    /// The names of all nodes, such as `n1`, by index.
    pub fn names(&self) -> &'a [String] {
        self.names
    }

    /// The durable contents of a node's disk, also while the node is down. `None` before its first write.
    pub fn disk(&self, node: usize) -> Option<&'a M::Disk> {
        (self.disks)(node)
    }
}

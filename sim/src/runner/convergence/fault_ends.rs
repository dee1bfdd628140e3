//! Detects the ends of faults from the state of the environment, so that no action has to report them.

use crate::environment::conditions::NodeFaults;

/// A fault that has ended, with the index of its node if it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EndedFault {
    /// A link was cut or clogged, or the network lost, damaged or delayed messages.
    Network,
    Downtime(usize),
    Pause(usize),
    Disk(usize),
    Clock(usize),
}

impl EndedFault {
    /// The faults of a node that ended between two samples. Downtime instead ends when the node has loaded its data.
    pub(crate) fn between(
        node: usize,
        before: &NodeFaults,
        after: &NodeFaults,
    ) -> impl Iterator<Item = Self> + use<> {
        let is_reconnected =
            before.blocked != after.blocked && before.blocked.iter().any(|peer| !after.blocked.contains(peer));
        let kept_running = after.process.is_some() && before.process == after.process;
        let candidates = [
            (EndedFault::Network, is_reconnected),
            (EndedFault::Pause(node), kept_running && before.is_paused && !after.is_paused),
            (EndedFault::Disk(node), kept_running && has_disk_fault(before) && !has_disk_fault(after)),
            (EndedFault::Clock(node), kept_running && before.clock_fault.is_some() && after.clock_fault.is_none()),
        ];
        candidates.into_iter().filter_map(|(fault, has_ended)| has_ended.then_some(fault))
    }

    fn event(self) -> &'static str {
        match self {
            EndedFault::Network => "the heal",
            EndedFault::Downtime(_) => "the start of",
            EndedFault::Pause(_) => "the pause of",
            EndedFault::Disk(_) => "the disk fault of",
            EndedFault::Clock(_) => "the clock fault of",
        }
    }

    fn node(self) -> Option<usize> {
        match self {
            EndedFault::Network => None,
            EndedFault::Downtime(node)
            | EndedFault::Pause(node)
            | EndedFault::Disk(node)
            | EndedFault::Clock(node) => Some(node),
        }
    }
}

pub(super) fn has_disk_fault(faults: &NodeFaults) -> bool {
    faults.has_slow_disk || faults.has_stalled_disk || faults.has_failing_disk || faults.has_failed_disk
}

/// Names simultaneous ends of faults, as in "the heal and the start of n1 n2".
pub(super) fn describe(mut faults: Vec<EndedFault>, names: &[String]) -> String {
    faults.sort_unstable();
    faults.dedup();

    let mut events = Vec::new();
    for same_kind in faults.chunk_by(|one, other| one.event() == other.event()) {
        let mut words = vec![same_kind[0].event()];
        words.extend(same_kind.iter().filter_map(|fault| Some(names[fault.node()?].as_str())));
        events.push(words.join(" "));
    }
    events.join(" and ")
}

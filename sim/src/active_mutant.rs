//! Activates mutants: deliberate bugs in the simulator or the core, which prove that the checks detect them.

use symbolon_core::mutants::Mutant;

/// The deliberate bug that is enabled in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActiveMutant {
    /// A write is reported as durable when it has only begun.
    SendBeforeDurable,
    /// Some writes are acknowledged, but never reach the disk.
    LoseWrites,
    /// When the disk of a node is replaced, its random numbers start again from the first.
    RewindEntropy,
    /// Members pin an uninvited node.
    PinStrangers,
    /// A detached task of a node panics. Only turmoil mode has tasks.
    PanicInTask,
    /// The core leaves out one rule. Without the feature `mutants`, it follows all of them.
    Core(Mutant),
    /// A node stops contacting a peer that has not responded for a minute.
    GiveUpOnPeers,
}

/// Enables a core mutant on this thread. `None` or a simulator mutant restores the core's correct behavior.
#[cfg(feature = "mutants")]
pub(crate) fn activate_mutant(mutant: Option<ActiveMutant>) {
    symbolon_core::mutants::plant(match mutant {
        Some(ActiveMutant::Core(bug)) => Some(bug),
        _ => None,
    });
}

#[cfg(not(feature = "mutants"))]
pub(crate) fn activate_mutant(_: Option<ActiveMutant>) {}

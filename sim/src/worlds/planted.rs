//! Bugs that are planted in a run, to prove that a check finds them. They are in the simulated world, or in the core.

use symbolon_core::mutants::Mutant;

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// A write is reported as durable when it has only begun.
    SendBeforeDurable,
    /// Some writes are acknowledged, but never reach the disk.
    LoseWrites,
    /// When the disk of a node is replaced, its random numbers start again from the first.
    RewindEntropy,
    /// Members pin a node that nobody invited.
    PinStrangers,
    /// A detached task of a node panics. Only turmoil mode has tasks.
    PanicInTask,
    /// The core leaves out one rule. Without the feature `mutants`, it follows all of them.
    Core(Mutant),
}

/// From now on, the core leaves out a rule on this thread. With `None`, or for a bug of the world, it follows all
/// rules.
#[cfg(feature = "mutants")]
pub(super) fn plant(planted: Option<Planted>) {
    symbolon_core::mutants::plant(match planted {
        Some(Planted::Core(bug)) => Some(bug),
        _ => None,
    });
}

#[cfg(not(feature = "mutants"))]
pub(super) fn plant(_: Option<Planted>) {}

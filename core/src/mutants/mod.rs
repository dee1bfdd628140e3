//! Mutants: deliberate bugs that show that the simulator's invariants can fail, at most one for each. Without
//! the `mutants` feature, [`on`] is always false, so the hooks cost nothing in production.
//!
//! Product code uses four hooks: [`enforce`], [`trigger`], [`perform!`] and [`mutate!`]. To read the production rule,
//! ignore the hook and the mutant's name, and skip the block of a `mutate!`.

macro_rules! mutant_table {
    (
        rules $rules:tt
        $($(#[$effect:meta])+ $variant:ident $name:literal $method:ident $run:tt, $rule:expr;)*
    ) => {
        /// A deliberate bug, implemented as a hook where a rule is enforced.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $($(#[$effect])+ $variant,)*
        }
    };
}

mod table;

pub use table::Mutant;

/// The outcome of a check, which [`enforce`] can override.
pub trait Check {
    /// The outcome if the check passes.
    const PASSED: Self;
}

impl Check for bool {
    const PASSED: bool = true;
}

impl<E> Check for Result<(), E> {
    const PASSED: Self = Ok(());
}

/// Returns `requirement`. With the mutant, it is still evaluated, but always passes.
#[inline(always)]
#[must_use]
pub fn enforce<T: Check>(mutant: Mutant, requirement: T) -> T {
    if on(mutant) { T::PASSED } else { requirement }
}

/// Returns `condition`, which triggers a refusal or another action. With the mutant, it is still evaluated, but the
/// result is false.
#[inline(always)]
#[must_use]
pub fn trigger(mutant: Mutant, condition: bool) -> bool {
    condition && !on(mutant)
}

/// Marks a block of wrong code, which runs only with the mutant.
///
/// `mutate!(X, { wrong })` adds it. `mutate!(X, correct, { wrong })` evaluates it instead of `correct`.
#[doc(hidden)]
#[macro_export]
macro_rules! __mutate {
    ($mutant:ident, $wrong:block) => {
        if $crate::mutants::on($crate::mutants::Mutant::$mutant) $wrong
    };
    ($mutant:ident, $correct:expr, $wrong:block) => {
        if $crate::mutants::on($crate::mutants::Mutant::$mutant) $wrong else { $correct }
    };
}

/// Runs a block of production code, which the mutant skips.
#[doc(hidden)]
#[macro_export]
macro_rules! __perform {
    ($mutant:ident, $step:block) => {
        if !$crate::mutants::on($crate::mutants::Mutant::$mutant) $step
    };
}

#[doc(inline)]
pub use {__mutate as mutate, __perform as perform};

#[cfg(not(feature = "mutants"))]
mod planted {
    /// Returns true if this rule is switched off, which this build does not support.
    #[inline(always)]
    pub const fn on(_: super::Mutant) -> bool {
        false
    }
}

#[cfg(feature = "mutants")]
mod planted {
    use std::cell::Cell;

    use super::Mutant;

    thread_local! {
        static PLANTED: Cell<Option<Mutant>> = const { Cell::new(None) };
    }

    /// Switches off one rule on this thread. `None` restores all rules.
    pub fn plant(bug: Option<Mutant>) {
        PLANTED.set(bug);
    }

    /// Returns true if this rule is switched off on this thread.
    pub fn on(bug: Mutant) -> bool {
        PLANTED.get() == Some(bug)
    }
}

pub use planted::*;

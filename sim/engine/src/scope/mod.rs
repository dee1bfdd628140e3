//! Bounded exhaustive testing: runs every plan in a small, stated scope.
//!
//! The engine enumerates the [`Case`]s of some [`Dimensions`], and the system's [`Scope`] turns each into a plan. A
//! passing scope shows nothing about plans outside it, or about other timings of the same plans.

mod enumeration;
mod results;
mod runner;
mod selections;

pub use enumeration::{Case, Dimensions, Enumeration, MAX_PLANS, ScopeTooLarge};
pub(crate) use results::Results;
pub(crate) use runner::{PlanResult, run_plans};
pub use selections::Choice;

use crate::world::{Verdict, World};

/// A finite set of plans for a [`World`].
pub trait Scope<W: World>: Sized + Sync {
    /// Reads a scope. `file` is used only in error messages.
    ///
    /// # Errors
    /// What is wrong in the text, and where.
    fn read(world: &W, file: &str, text: &str) -> Result<Self, String>;

    /// States what the scope contains, in a few lines.
    fn describe(&self) -> Vec<String>;

    /// The cases of this scope.
    fn enumeration(&self) -> &Enumeration;

    /// Builds the plan of a case. Different cases must have different plans.
    fn plan(&self, case: &Case) -> W::Plan;

    /// Runs a plan with the same result as [`World::run`], and names what it exercised, such as each invariant that
    /// reached a verdict. The summary counts the plans for each name.
    fn run(&self, world: &W, plan: &W::Plan) -> (Verdict, Vec<String>);
}

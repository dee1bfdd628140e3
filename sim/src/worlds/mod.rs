//! The modes in which a plan can run: core mode simulates bare replicas, turmoil mode runs production nodes on a
//! simulated network, and live mode runs real processes.

mod calls;
pub mod client;
pub mod core_mode;
pub mod lies;
mod links;
pub mod live;
pub mod look;
mod names;
mod nodes;
mod outages;
mod planted;
pub mod simulated;
pub(crate) mod stage;
pub mod turmoil_mode;
mod weather;

pub use calls::{
    ADMINS, Ask, CALLBACK, Call, Heard, LISTENER, Order, authorization_query, code_in, present, redemption,
    refreshing,
};
pub use client::api::Session;
pub use links::Links;
pub use names::{Issued, Names};
pub use nodes::Nodes;
pub use stage::{Run, Stage};
pub use symbolon_engine::Step;

#[doc(hidden)]
pub use self::{core_mode as quick, turmoil_mode as whole};
pub use crate::plan::verb::{DeviceCall, PasswordLink, PasswordLinkCall, polling};
use crate::plan::{Plan, Verb, What};

/// The result of one act of a plan, with times of the simulated clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// The index of the act in the plan.
    pub act: usize,
    /// When the act began, in true time.
    pub began_ms: u64,
    pub ended_ms: u64,
    /// The result of the act in words, or its error.
    pub saw: Result<String, String>,
}

/// The reason why a world cannot run a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cannot {
    /// The line of the plan file that asks for the unsupported feature.
    pub line: usize,
    /// A message that names the unsupported feature, and may suggest another world.
    pub problem: String,
}

/// The first step of a plan that a simulated world cannot do.
fn undone(plan: &Plan, world: &str, does: impl Fn(&Verb) -> bool) -> Option<Cannot> {
    plan.acts.iter().find_map(|act| match &act.what {
        What::Step(step) if !does(&step.verb) => Some(Cannot {
            line: act.line,
            problem: match &step.verb {
                Verb::Perform(it) => format!("operation `{}` requires turmoil mode; add `--world turmoil`", it.name),
                verb => format!("`{}` is not supported in {world} mode", verb.key()),
            },
        }),
        What::Step(_) | What::Expect(_) => None,
    })
}

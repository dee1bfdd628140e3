//! The modes in which a plan can run: core mode simulates bare replicas, turmoil mode runs production nodes on a
//! simulated network, and live mode runs real processes.

pub mod byzantine;
mod calls;
pub mod client;
pub mod core_mode;
mod links;
pub mod live;
mod message_faults;
mod mutant;
mod names;
mod nodes;
mod outages;
pub(crate) mod runner;
pub mod simulated;
pub mod snapshot;
pub mod turmoil_mode;

pub use calls::{
    ADMINS, AdminRequest, BACKCHANNEL_URI, CALLBACK, Call, CallResult, StepRequest, authorization_query,
    client_request, code_in, redemption_form, refresh_form,
};
pub use client::api::Session;
pub use links::Links;
pub use names::{Issued, NameBindings};
pub use nodes::Nodes;
pub use runner::{Run, SimulatedCluster};
pub use symbolon_engine::Step;

#[doc(hidden)]
pub use self::{core_mode as quick, turmoil_mode as whole};
pub use crate::plan::action::{DeviceCall, PasswordLink, PasswordLinkCall, poll_form};
use crate::plan::{Plan, PlanItem, StepAction};

/// The result of one act of a plan, with times of the simulated clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActResult {
    /// The index of the act in the plan.
    pub act: usize,
    /// When the act began, in true time.
    pub began_ms: u64,
    pub ended_ms: u64,
    /// The result of the act in words, or its error.
    pub saw: Result<String, String>,
}

/// The reason why a mode cannot run a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsupportedPlan {
    /// The line of the plan file that asks for the unsupported feature.
    pub line: usize,
    /// A message that names the unsupported feature, and may suggest another mode.
    pub problem: String,
}

/// Finds the first step that a simulated mode does not support.
fn first_unsupported(plan: &Plan, mode: &str, supports: impl Fn(&StepAction) -> bool) -> Option<UnsupportedPlan> {
    plan.acts.iter().find_map(|act| match &act.what {
        PlanItem::Step(step) if !supports(&step.verb) => Some(UnsupportedPlan {
            line: act.line,
            problem: match &step.verb {
                StepAction::Perform(it) => {
                    format!("operation `{}` requires turmoil mode; add `--world turmoil`", it.name)
                }
                verb => format!("`{}` is not supported in {mode} mode", verb.key()),
            },
        }),
        PlanItem::Step(_) | PlanItem::Expect(_) => None,
    })
}

// Released names.
#[doc(hidden)]
pub use self::{
    ActResult as Done, AdminRequest as Order, BACKCHANNEL_URI as LISTENER, CallResult as Heard,
    NameBindings as Names, SimulatedCluster as Stage, StepRequest as Ask, UnsupportedPlan as Cannot,
    byzantine as lies, client_request as present, poll_form as polling, redemption_form as redemption,
    refresh_form as refreshing, snapshot as look,
};

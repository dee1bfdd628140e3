//! The modes in which a plan can run: core mode simulates bare replicas, turmoil mode runs production nodes on a
//! simulated network, and live mode runs real processes.

mod abandoned_peers;
pub mod core_mode;
mod links;
pub mod live;
mod message_faults;
mod message_sampler;
pub mod simulated;
pub mod turmoil_mode;

pub use symbolon_engine::TraceStep;

use crate::plan::{Plan, PlanItem, StepAction};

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

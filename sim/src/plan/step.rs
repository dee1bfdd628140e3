//! A step of a plan: its time, nodes and action.

use super::{NodeSelector, Span, StepAction};

#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The time since the beginning of the run. If absent, the step happens when the previous one has ended.
    pub at: Option<Span>,
    /// The nodes on which the step runs, one after the other.
    pub on: NodeSelector,
    /// Whether the node has to refuse the step. Otherwise it must not refuse it.
    pub refused: bool,
    pub verb: StepAction,
}

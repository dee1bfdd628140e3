//! A step of a plan: its time, nodes and action.

use super::{Anchor, NodeSelector, Span, StepAction};

#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The time since the beginning of the run. If absent, the step happens when the previous one has ended.
    pub at: Option<Span>,
    /// The event for which the step waits from then on. Like a step with `at`, such a step is not awaited.
    pub when: Option<Anchor>,
    /// The nodes on which the step runs, one after the other.
    pub on: NodeSelector,
    /// Whether the node has to refuse the step. Otherwise it must not refuse it.
    pub refused: bool,
    /// Text that the refusal must contain. `|` separates alternatives.
    pub because: Option<String>,
    /// The time within which the step must end.
    pub within: Option<Span>,
    pub verb: StepAction,
}

impl Step {
    /// A step that the nodes must not refuse.
    pub(crate) fn new(at: Option<Span>, on: NodeSelector, verb: StepAction) -> Step {
        Step { at, when: None, on, refused: false, because: None, within: None, verb }
    }

    /// Whether the plan continues only when the step has ended.
    pub(crate) fn is_awaited(&self) -> bool {
        self.at.is_none() && self.when.is_none()
    }
}

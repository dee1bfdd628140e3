//! Builds plans whose entries have no fixed times, because they wait for the nodes to converge.

use super::generate::step;
use crate::plan::action::Wait;
use crate::plan::names::default_node_name;
use crate::plan::{Expect, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step, StepAction};

pub(super) struct Script {
    pub plan: Plan,
    /// The time within which the nodes must converge.
    recovery_ms: u64,
}

impl Script {
    pub(super) fn new(plan: Plan, recovery_ms: u64) -> Script {
        Script { plan, recovery_ms }
    }

    /// Adds a step that the plan awaits. It must succeed, unless the plan is lenient.
    pub(super) fn run(&mut self, node: u64, action: impl Into<StepAction>) {
        self.add(PlanItem::Step(Step { at: None, ..step(0, node, action.into()) }));
    }

    /// Adds a step that the node must reject, and that the plan awaits.
    pub(super) fn refuse(&mut self, node: u64, action: impl Into<StepAction>) {
        self.add(PlanItem::Step(Step { at: None, refused: true, ..step(0, node, action.into()) }));
    }

    /// Adds a step that may fail, and that the plan does not await. It starts at once, because its time has passed.
    pub(super) fn start(&mut self, node: u64, action: impl Into<StepAction>) {
        self.add(PlanItem::Step(step(0, node, action.into())));
    }

    pub(super) fn wait(&mut self, span_ms: u64) {
        let wait = Wait { span: Span::from_ms(span_ms) }.into();
        self.add(PlanItem::Step(Step::new(None, NodeSelector::default(), wait)));
    }

    /// Starts each step at its time, counted from now.
    pub(super) fn start_timed(&mut self, mut steps: Vec<Step>) {
        steps.sort_by_key(|step| step.at);

        let mut now_ms = 0;
        for step in steps {
            let at_ms = step.at.unwrap_or_default().ms();
            if at_ms > now_ms {
                self.wait(at_ms - now_ms);
                now_ms = at_ms;
            }
            self.add(PlanItem::Step(Step { at: Some(Span::default()), ..step }));
        }
    }

    pub(super) fn expect(&mut self, nodes: &[u64], expect: Expect) {
        let on = NodeSelector::Many(nodes.iter().copied().map(default_node_name).collect());
        self.add(PlanItem::Expect(Expect { on, ..expect }));
    }

    /// Requires the nodes to become ready and to agree.
    pub(super) fn converge(&mut self, nodes: &[u64]) {
        let within = Some(Span::from_ms(self.recovery_ms));
        self.expect(nodes, Expect { within, converged: Some(true), ready: Some(true), ..Expect::default() });
    }

    fn add(&mut self, what: PlanItem) {
        self.plan.acts.push(PlanEntry { line: 0, scene: None, what });
    }
}

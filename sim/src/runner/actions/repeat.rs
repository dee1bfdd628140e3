//! The `repeat` action, which sends an earlier step's request again, and can kill the node after its response.

use std::sync::Arc;

use super::{Action, ActionDefinition};
use crate::plan::action::{ActionKind, Kill, Repeat, StepAction, TrueFlag};
use crate::plan::{NodeSelector, Plan, PlanItem, Span};
use crate::runner::{RunState, SimulatedCluster, steps};

impl ActionDefinition for Repeat {
    fn action(&self) -> Action<'_> {
        let crash = self.crash.map(|span| format!(", then kill for {span}")).unwrap_or_default();
        Action::new(format!("repeat the previous request{crash}"))
            .simulated_only(Some("write the request again, or use a simulated mode"))
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        let first = plan.steps().find(|step| step.verb.kind() == ActionKind::Request)?;
        (matches!(first.verb, StepAction::Repeat(_)) && !plan.forgiving)
            .then(|| "`repeat` requires an earlier step that sends a request".to_owned())
    }
}

/// Replaces a `repeat` step that is due by the request that it sends, because checks count the requests in the plan.
pub(in crate::runner) fn expand_step(run: &mut RunState, index: usize) {
    let action_at = |index: usize| match &run.plan.acts[index].what {
        PlanItem::Step(step) => Some(&step.verb),
        PlanItem::Expect(_) => None,
    };
    let Some(StepAction::Repeat(repeat)) = action_at(index) else { return };
    let mut earlier = (0..index).rev().filter_map(action_at);
    let Some(request) = earlier.find(|action| action.kind() == ActionKind::Request).cloned() else { return };

    run.targets.repeats.insert(index, repeat.clone());
    set_action(run, index, request);
}

/// Puts the `repeat` steps back, so that the plan in the verdict reproduces their crashes.
pub(in crate::runner) fn restore_steps(run: &mut RunState) {
    for (index, repeat) in std::mem::take(&mut run.targets.repeats) {
        set_action(run, index, repeat.into());
    }
}

fn set_action(run: &mut RunState, index: usize, action: StepAction) {
    if let PlanItem::Step(step) = &mut Arc::make_mut(&mut run.plan).acts[index].what {
        step.verb = action;
    }
}

/// Kills a node that has responded to the step at this index, if the step is a `repeat` with `crash`.
pub(in crate::runner) fn crash_after_response(cluster: &mut dyn SimulatedCluster, entry_index: usize, node: usize) {
    let Some(downtime) = cluster.run().targets.repeats.get(&entry_index).and_then(|it| it.crash) else { return };

    // The node is still applying its effects, so the kill is an event of its own.
    cluster.schedule(
        Span::default(),
        Box::new(move |nodes| {
            let Some(cluster) = nodes.stage().filter(|cluster| !cluster.run().healed && cluster.runs(node)) else {
                return;
            };
            let current_outcome = cluster.run_mut().script.no_effect.take();
            steps::start_step(cluster, &[node], &Kill { yes: TrueFlag, lasts: Some(downtime) }.into());
            cluster.run_mut().script.no_effect = current_outcome;
        }),
    );
}

//! The guided experiments of the lab's default scenario. Each is a question and a few interventions; the answer is the
//! summary that the page derives from any run.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use serde::Serialize;

use super::{Intervention, Revision, edit};
use crate::plan::{NodeSelector, Plan};

pub(crate) const DEFAULT_SCENARIO: &str = include_str!("../../../scenarios/tour/lab.toml");

#[derive(Serialize)]
pub(super) struct Experiment {
    pub name: &'static str,
    question: &'static str,
    #[serde(skip)]
    steps: &'static [ExperimentStep],
}

struct ExperimentStep {
    start_ms: u64,
    on: Option<&'static str>,
    action: &'static str,
}

const EXPERIMENTS: &[Experiment] = &[
    Experiment {
        name: "Revoke during a partition",
        question: "n1 is cut off, and revokes a token. For how long do the other nodes accept it?",
        steps: &[
            ExperimentStep { start_ms: 4000, on: None, action: r#"partition = [["n1"], ["n2", "n3"]], for = "6s""# },
            ExperimentStep { start_ms: 5000, on: Some("n1"), action: r#"revoke = "ticket""# },
        ],
    },
    Experiment {
        name: "Crash and catch up",
        question: "n3 is down while a token is revoked. Does it accept the token after its restart?",
        steps: &[
            ExperimentStep { start_ms: 4000, on: Some("n3"), action: r#"kill = true, for = "6s""# },
            ExperimentStep { start_ms: 5000, on: Some("n1"), action: r#"revoke = "ticket""# },
        ],
    },
    Experiment {
        name: "Set a clock wrong",
        question: "n2's clock jumps an hour ahead. Does n2 keep validating tokens?",
        steps: &[ExperimentStep { start_ms: 4000, on: Some("n2"), action: r#"step-clock = "+1h", for = "6s""# }],
    },
];

/// The experiments refer to the nodes and objects of the default scenario, so other plans have none.
pub(super) fn for_plan(plan: &Plan) -> &'static [Experiment] {
    let is_default = Plan::parse("lab.toml", DEFAULT_SCENARIO).is_ok_and(|it| it.to_toml() == plan.to_toml());
    if is_default { EXPERIMENTS } else { &[] }
}

impl Experiment {
    pub(super) fn run(&self, original: &Arc<Revision>) -> Result<Revision> {
        let mut latest: Option<Revision> = None;
        for step in self.steps {
            let on = step.on.map_or_else(NodeSelector::default, |node| NodeSelector::Many(vec![node.into()]));
            let intervention = Intervention { at_ms: step.start_ms - 1, on, action: step.action.into() };
            latest = Some(edit::intervene(latest.as_ref().unwrap_or(original), &intervention)?);
        }

        let revision = latest.context("the experiment has no steps")?;
        Ok(Revision { summary: self.question.into(), baseline: Some(Arc::clone(original)), ..revision })
    }
}

//! The mixed workload: small operations over one shared population, which overlap each other and every fault.
//!
//! An operation declares what the manual says about its requests: which credentials they present, issue and revoke.
//! The model combines that with the changes that each node has received, and gives one of three verdicts. The
//! invariants compare it with each response. Neither the model nor the invariants know any particular feature.

mod client;
mod credential;
mod fields;
mod invariants;
mod knowledge;
mod model;
mod operations;
mod population;
mod request;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use symbolon_core::config::Config;

pub(crate) use self::client::Connection;
use self::client::{Client, OperationError};
use self::model::Model;
pub(crate) use self::operations::{Operation, provider_response};
pub(crate) use self::population::{APPS, CALLERS, EDITED_APPS, EDITED_USERS, USERS};
use crate::checks::{Check, Failure, KindSet, Moment, Observation};
use crate::modes::{CallResult, Nodes, Run, SimulatedCluster};
use crate::plan::Span;
use crate::plan::action::Perform;

/// How often responses are checked and nodes are probed.
const TICK: Span = Span::of_ms(100);

/// The model of one run, which all its operations share.
#[derive(Clone, Default)]
pub struct Workload(Arc<Mutex<Model>>);

impl Workload {
    /// Lets the model observe a run that has not begun.
    pub(crate) fn attach(run: &mut Run) {
        let workload = run.names.workload.clone();
        *workload.model() = Model::new(&run.plan, run.tally.clone());
        run.checks.add("credentials", Box::new(workload));
    }

    /// Starts the periodic checks, unless they are running.
    pub(crate) fn start(stage: &mut dyn SimulatedCluster) {
        if !std::mem::replace(&mut stage.run().names.workload.model().is_started, true) {
            tick(stage);
        }
    }

    fn model(&self) -> MutexGuard<'_, Model> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Performs the operation of a step. An error means that it did not succeed, which need not be a failure.
    pub(crate) async fn perform(self, connection: Connection, node: usize, step: Perform) -> Result<CallResult> {
        let mut outcome = Ok(());
        for _ in 0..step.times.unwrap_or(1) {
            let client = Client::new(self.clone(), connection.clone(), node, &step);
            if step.name != "populate" {
                self.model().begin_operation();
            }
            outcome = (step.operation().run)(&client).await;
            let mut model = self.model();
            model.is_populated |= model.operations == 0 && outcome.is_ok();
            let label = outcome.as_ref().map_or_else(OperationError::label, |()| "succeeded");
            model.tally.add("outcome", &format!("{} {label}", step.name));
            if let Err(OperationError::Malformed(problem)) = &outcome {
                model.malformed.get_or_insert((node, format!("{}: {problem}", client.title)));
            }
        }
        outcome.map(|()| CallResult::Done).map_err(|stop| anyhow::anyhow!("{stop}"))
    }
}

impl Check for Workload {
    fn watches(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::RECOVERY | KindSet::NOTED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        self.model().observe(moment, observation);
        operations::observe_recovery(&mut self.model(), moment, observation);
        Ok(())
    }
}

fn tick(nodes: &mut dyn Nodes) {
    let Some(stage) = nodes.stage() else { return };
    match invariants::check(stage) {
        Ok(()) => stage.schedule(TICK, Box::new(tick)),
        Err((node, (check, what))) => {
            let failure = Failure { check, at_ms: stage.at_ms(), node: Some(node), what };
            stage.run_mut().checks.fail(failure);
        }
    }
}

/// Turns on the options that operations use.
pub(crate) fn configure(config: &mut Config) {
    crate::scripts::configure(config);
    config.upstreams = vec![operations::provider_settings()];
}

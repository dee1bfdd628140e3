//! The simulator's mixed workload: small operations on one shared set of users and apps, which run concurrently with
//! each other and with injected faults.
//!
//! Each operation declares the documented behavior of its requests: which credentials they present, issue and revoke.
//! The model combines that with the changes that each node has received, and predicts that the node must accept a
//! credential, must reject it, or may do either. The invariants in `checks/workload/` compare the prediction with each
//! response. Neither the model nor these invariants know any particular feature. `integrations` models what nodes send
//! to other systems.

mod acknowledgements;
pub(crate) mod client;
mod concurrency;
mod configuration;
mod connection;
pub(crate) mod credential;
pub(crate) mod deleted_apps;
pub(crate) mod deprovisioning;
pub(crate) mod exchange;
pub(crate) mod external_accounts;
mod factor_conflicts;
pub(crate) mod fields;
pub(crate) mod integrations;
mod knowledge;
pub(crate) mod lost_access;
pub(crate) mod model;
pub(crate) mod operations;
pub(crate) mod population;
mod request;
mod sequences;
pub(crate) mod shared_title;
mod title;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;

pub(crate) use self::acknowledgements::PeerExchange;
use self::client::{Client, OperationError, Outcome};
pub(crate) use self::configuration::configure;
pub(crate) use self::connection::Connection;
use self::model::Model;
pub(crate) use self::operations::Operation;
pub(crate) use self::population::{APPS, CALLERS, EDITED_APPS, EDITED_USERS, PROFILED_APPS, USERS};
pub use self::sequences::Sequence;
use crate::client::CallResult;
use crate::coverage::NamedCounters;
use crate::environment::conditions::FaultConditions;
use crate::observation::{Moment, Observation};
use crate::plan::Plan;
use crate::plan::action::Perform;

/// The model of one run, which all its operations share.
#[derive(Clone, Default)]
pub struct Workload(Arc<Mutex<Model>>);

impl Workload {
    pub(crate) fn new(plan: &Plan, tally: NamedCounters) -> Workload {
        Workload(Arc::new(Mutex::new(Model::new(plan, tally))))
    }

    /// Records that the nodes have an audit log, on which operations may rely.
    pub(crate) fn enable_audit_log(&self) {
        self.model().has_audit_log = true;
    }

    /// Records that the periodic checks run. Returns false if they already did.
    pub(crate) fn mark_started(&self) -> bool {
        !std::mem::replace(&mut self.model().is_started, true)
    }

    pub(crate) fn mark_stopped(&self) {
        self.model().is_started = false;
    }

    /// Updates the model's record of the injected faults.
    pub(crate) fn record_conditions(&self, conditions: &FaultConditions) {
        self.model().record_conditions(conditions);
    }

    /// Updates the model with an event of a node.
    pub(crate) fn observe(&self, moment: Moment<'_>, observation: &Observation<'_>) {
        self.model().observe(moment, observation);
        self.model().observe_integrations(moment, observation);
        operations::observe_recovery(&mut self.model(), moment, observation);
    }

    pub(crate) fn model(&self) -> MutexGuard<'_, Model> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Performs the operation of a step. An error means that it did not succeed, which need not be a failure.
    pub(crate) async fn run_operation(
        self,
        connection: Connection,
        node: usize,
        step: Perform,
    ) -> Result<CallResult> {
        if step.operation().needs_http && !matches!(connection, Connection::Http(_)) {
            anyhow::bail!("`{}` requires turmoil mode; add `--world turmoil`", step.name);
        }

        let mut outcome = Ok(());
        for _ in 0..step.times.unwrap_or(1) {
            outcome = self.perform(&Client::new(self.clone(), connection.clone(), node, &step), &step).await;
        }
        outcome.map(|()| CallResult::Done).map_err(|stop| anyhow::anyhow!("{stop}"))
    }

    /// Runs an operation once, and records its outcome.
    async fn perform(&self, client: &Client, step: &Perform) -> Outcome {
        if step.name != "populate" {
            self.model().begin_operation();
        }
        let outcome = (step.operation().run)(client).await;

        let mut model = self.model();
        model.is_populated |= model.operations == 0 && outcome.is_ok();
        let label = outcome.as_ref().map_or_else(OperationError::label, |()| "succeeded");
        model.tally.increment("outcome", &format!("{} {label}", step.name));
        if let Err(OperationError::Malformed(problem)) = &outcome {
            model.malformed.get_or_insert((client.node, format!("{}: {problem}", client.title.get())));
        }
        outcome
    }
}

/// Introduces the names of [`population`], if the plan has workload operations.
pub(crate) fn actors(plan: &Plan) -> Option<&'static str> {
    plan.has_workload().then_some(
        "Users: jan, jana, root (administrator), desk (help desk), guest (upstream provider), employee (directory).\n\
         Other callers: the operator (CLI on a node), script (root's API token), bot (API token without grants).\n\
         Apps: wiki, phone, agent (OAuth), tools (MCP), portal (forward auth), mail (LDAP), payroll (SAML).",
    )
}

impl Perform {
    pub(crate) fn operation(&self) -> &'static Operation {
        Operation::find_by_name(&self.name).expect("the plan was checked")
    }
}

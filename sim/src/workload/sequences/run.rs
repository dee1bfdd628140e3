//! Runs a sequence: waits for convergence, creates what is missing, and performs the operations in order.

use anyhow::{Context, Result, ensure};
use symbolon_engine::report::skipped;

use super::{Instruction, Part, Sequence, part};
use crate::client::CallResult;
use crate::plan::KeyedRng;
use crate::plan::action::{Perform, RunSequence};
use crate::workload::client::{Client, OperationError};
use crate::workload::population::{exists, is_disabled};
use crate::workload::{Connection, PROFILED_APPS, Workload};

struct SequenceRunner {
    workload: Workload,
    connection: Connection,
    node: usize,
    step: RunSequence,
    /// The first operation that did not succeed, as its outcome and its title.
    first_problem: Option<(String, String)>,
}

impl Workload {
    /// Runs the sequence of a step. Refusals do not fail the step, because the invariants judge them.
    pub(crate) async fn run_sequence(
        self,
        connection: Connection,
        node: usize,
        step: RunSequence,
    ) -> Result<CallResult> {
        let sequence = Sequence::find_by_name(&step.name).context("unknown operation")?;
        let is_http = matches!(connection, Connection::Http(_));
        ensure!(is_http || !sequence.needs_http, "`{}` requires turmoil mode; add `--world turmoil`", step.name);

        let title = self.claim_title(node, step.clone().into(), step.title());
        let mut runner = SequenceRunner { workload: self, connection, node, step, first_problem: None };
        runner.connection.rejoin().await;
        runner.run_part(part("populate"), 0).await;
        runner.enable_user().await;
        runner.connection.rejoin().await;
        // Whatever the population lacks, the operations that need it will report.
        runner.first_problem = None;

        // A procedure may end in a partition, so the connection does not show whether the sequence wants one.
        let mut is_isolated = false;
        for (index, instruction) in sequence.instructions.iter().enumerate() {
            match instruction {
                Instruction::Run(part) if part.operation().needs_http && !is_http => continue,
                Instruction::Run(part) => runner.run_part(*part, index).await,
                Instruction::Isolate => {
                    runner.create_apps(&sequence.instructions[index..]).await;
                    runner.connection.isolate();
                    is_isolated = true;
                }
                Instruction::Rejoin => is_isolated = false,
            }
            if !is_isolated {
                runner.workload.await_probes(&runner.connection).await;
            }
        }

        let has_several_parts = sequence.instructions.len() > 1;
        title.set_outcome(runner.first_problem.map(|(outcome, part)| match has_several_parts {
            true => format!("incomplete, {part}: {outcome}"),
            false => outcome,
        }));
        Ok(CallResult::Done)
    }

    /// Waits for convergence, and then until every credential has been probed on every node.
    pub(in crate::workload) async fn await_probes(&self, connection: &Connection) {
        connection.rejoin().await;
        self.model().wants_sweep = true;
        while self.model().wants_sweep {
            connection.rejoin().await;
        }
    }
}

impl SequenceRunner {
    /// The step that performs a part.
    fn resolve(&self, part: &Part, index: usize) -> Perform {
        let operation = part.operation();
        let own_or_first = |wanted: &str, accepted: &[&str]| {
            accepted.iter().find(|name| **name == wanted).or(accepted.first()).copied().unwrap_or_default().to_owned()
        };

        let user = own_or_first(part.user.unwrap_or(&self.step.person), operation.users);
        let app = match part.app.unwrap_or(&self.step.app) {
            app if operation.accepts_profiled_apps && PROFILED_APPS.contains(&app) => app.to_owned(),
            app => own_or_first(app, operation.apps),
        };
        // Without a variant, operations make their usual choices.
        let variant = part.variant.unwrap_or(match self.step.variant {
            0 => 0,
            variant => KeyedRng::new(variant, index as u64).below(1 << 30),
        });

        Perform { name: operation.name.into(), user, app, by: part.caller.into(), variant, times: None }
    }

    /// Enables a disabled user if the step's variant is odd. Otherwise one `disable` would end the user's part in a plan.
    async fn enable_user(&mut self) {
        let toggle = part("disable-user").variant(0);
        let client =
            Client::new(self.workload.clone(), self.connection.clone(), self.node, &self.resolve(&toggle, 0));
        if self.step.variant % 2 == 1 && client.expected_value(is_disabled(client.user)) == Some(true) {
            self.run_part(toggle, 0).await;
        }
    }

    /// Creates the missing apps that these instructions use, and that `populate` does not create.
    async fn create_apps(&mut self, instructions: &[Instruction]) {
        for instruction in instructions {
            let Instruction::Run(part) = instruction else { continue };
            let app = self.resolve(part, 0).app;
            let step = Perform { name: "add-app".into(), app, ..Perform::default() };
            if !PROFILED_APPS.contains(&step.app.as_str()) {
                continue;
            }

            let client = Client::new(self.workload.clone(), self.connection.clone(), self.node, &step);
            if client.expected_value(exists(&step.app)) == Some(false) {
                // A failure shows in the operation that uses the app.
                self.workload.perform(&client, &step).await.ok();
                self.connection.rejoin().await;
            }
        }
    }

    async fn run_part(&mut self, part: Part, index: usize) {
        if !self.connection.is_isolated() {
            self.create_apps(&[Instruction::Run(part)]).await;
        }

        let step = self.resolve(&part, index);
        let node = if part.is_at_peer { self.connection.peer_of(self.node) } else { self.node };
        self.connection.switch_to(node).await;
        let client = Client::new(self.workload.clone(), self.connection.clone(), node, &step);
        let result = self.workload.perform(&client, &step).await;
        self.connection.switch_to(self.node).await;

        let outcome = match result {
            Ok(()) => client.title.outcome(),
            Err(error @ OperationError::Skipped(_)) => error.to_string(),
            Err(error) => format!("rejected, {}", client.title.explain(&error.to_string())),
        };
        let is_problem = outcome.starts_with(skipped::PREFIX) || outcome.starts_with("rejected, ");
        if is_problem && !part.may_be_refused && part.operation != "present" {
            self.first_problem.get_or_insert((outcome, client.title.get()));
        }
    }
}

//! A second set of checks that follows a real run, and to which a case can report events that never happened.

use std::sync::Arc;

use symbolon_core::replica::{Row, Table};
use symbolon_core::state::View;
use symbolon_sim::checks::{Check, Checks, FinalState, RunEnd};
use symbolon_sim::client::api::{Client, Session};
use symbolon_sim::client::{Call, CallResult, PasswordLink};
use symbolon_sim::environment::crypto::{SeededRandom, fake_crypto};
use symbolon_sim::modes::core_mode;
use symbolon_sim::observation::{Moment, Observation};
use symbolon_sim::plan::Plan;
use symbolon_sim::runner::RunState;

use super::{Violated, plan};

pub(super) struct Shadow {
    pub plan: Plan,
    /// Supplies a record without faults, for the events that a case reports.
    run: RunState,
    checks: Checks,
    at_ms: u64,
    views: [Option<Arc<View>>; 2],
    /// The results of the plan's calls, in order.
    results: Vec<CallResult>,
    edit_audit_entry: fn(String) -> String,
}

impl Shadow {
    /// Runs these steps on the first of two nodes.
    pub(super) fn of_steps(actions: &[&str]) -> Shadow {
        Shadow::with_edited_audit_log(actions, |entry| entry)
    }

    /// Like [`Shadow::of_steps`], but these checks see an edited copy of each audit entry.
    pub(super) fn with_edited_audit_log(actions: &[&str], edit_audit_entry: fn(String) -> String) -> Shadow {
        let steps = actions.iter().map(|action| format!("{{ on = 'n1', do = {{ {action} }} }}"));
        let plan = plan(&format!("step = [{}]", Vec::from_iter(steps).join(", ")));
        let mut shadow = Shadow {
            plan: plan.clone(),
            run: RunState::new(&plan),
            checks: Checks::new(&plan),
            at_ms: 0,
            views: [None, None],
            results: Vec::new(),
            edit_audit_entry,
        };

        assert_eq!(core_mode::run_with_observer(&plan, &mut shadow).failure, None);
        shadow
    }

    pub(super) fn view(&self, node: usize) -> Arc<View> {
        self.views[node].clone().expect("the node has started")
    }

    pub(super) fn client(&self) -> Client {
        self.latest(|result| if let CallResult::Client(client) = result { Some(client) } else { None })
    }

    pub(super) fn session(&self) -> Session {
        self.latest(|result| if let CallResult::Session(session) = result { Some(session) } else { None })
    }

    pub(super) fn link(&self) -> PasswordLink {
        self.latest(|result| if let CallResult::Link(link) = result { Some(link) } else { None })
    }

    fn latest<T: Clone>(&self, select: fn(&CallResult) -> Option<&T>) -> T {
        self.results.iter().rev().find_map(select).expect("a step has this result").clone()
    }

    pub(super) fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// Reports a later event of the first node.
    pub(super) fn report(&mut self, observation: &Observation<'_>) {
        self.at_ms += 1;
        let moment = Moment { at_ms: self.at_ms, node: 0, plan: &self.plan, conditions: &self.run.conditions };
        self.checks.observe(moment, observation);
    }

    /// Reports that the first node has confirmed a later call, which it never received.
    pub(super) fn report_call(&mut self, call: Call, result: CallResult) {
        self.at_ms += 1;
        self.report(&Observation::CallSucceeded { call: &call, asked_ms: self.at_ms, heard: &result });
    }

    /// Runs the final checks on the real state of the nodes.
    pub(super) fn finish(mut self) -> Violated {
        let crypto = fake_crypto(Arc::new(SeededRandom::new(1)));
        let views = [self.view(0), self.view(1)];
        let nodes = [0, 1].map(|node| {
            let view = &views[node];
            FinalState { node, view, wall: view.read.wall, tick: view.read.tick, crypto: &crypto, latest: view }
        });

        self.checks.check_final_state(&RunEnd {
            at_ms: self.at_ms,
            plan: &self.plan,
            conditions: &self.run.conditions,
            nodes: &nodes,
            tokens: &[],
            stood_ms: self.at_ms,
            converged_ms: Some(0),
            quiet: None,
        });
        self.checks.failure().map(|failure| failure.check)
    }

    fn edited(&self, row: &Row) -> Row {
        let mut row = row.clone();
        if let Some(entry) = row.value.as_mut().filter(|_| row.table == Table::Audit) {
            let text = String::from_utf8(std::mem::take(entry)).expect("an audit entry is JSON");
            *entry = (self.edit_audit_entry)(text).into_bytes();
        }
        row
    }
}

impl Check for Shadow {
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> anyhow::Result<()> {
        self.at_ms = moment.at_ms;
        match observation {
            Observation::Published { after, .. } => self.views[moment.node] = Some(Arc::clone(after)),
            Observation::CallSucceeded { heard, .. } => self.results.push((*heard).clone()),
            _ => {}
        }

        if let Observation::Durable(rows) = observation {
            let rows = Vec::from_iter(rows.iter().map(|row| self.edited(row)));
            self.checks.observe(moment, &Observation::Durable(&rows));
        } else {
            self.checks.observe(moment, observation);
        }
        Ok(())
    }
}

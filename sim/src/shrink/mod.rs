//! Implements the engine's plan trait, including the simplifications that shrinking tries.

mod dependencies;
mod steps;
mod summary;

use std::ops::Range;

use symbolon_engine::{Failure, FailureRecord, RunMode};

use crate::generators::splice_promise;
use crate::modes::{core_mode, turmoil_mode};
use crate::plan::action::StepAction;
use crate::plan::patterns::{PlanOrigin, is_pattern, unmatched_name};
use crate::plan::{FaultProfile, GossipSettings, LinkSetting, NodeSelector, Plan, PlanItem, Span, TokenSettings};

impl symbolon_engine::Plan for Plan {
    fn read(file: &str, text: &str) -> Result<Plan, String> {
        Plan::parse(file, text).map_err(|error| error.to_string())
    }

    fn text(&self) -> String {
        self.to_toml()
    }

    fn recorded_failure(&self) -> Option<&FailureRecord> {
        self.failure.as_ref()
    }

    fn record_failure(&mut self, record: FailureRecord) {
        self.failure = Some(record);
    }

    fn story(&self) -> &str {
        &self.story
    }

    fn size(&self) -> String {
        summary::describe_size(self)
    }

    fn weather(&self) -> Vec<String> {
        summary::describe_conditions(self)
    }

    fn nodes(&self) -> &[String] {
        &self.nodes
    }

    fn acts(&self) -> usize {
        self.acts.len()
    }

    fn delete(&mut self, acts: Range<usize>) {
        self.acts.drain(acts);
    }

    fn end_at(&mut self, at_ms: u64) {
        self.acts.retain(|act| match &act.what {
            PlanItem::Step(step) => step.at.is_none_or(|at| at.ms() <= at_ms),
            PlanItem::Expect(_) => true,
        });
    }

    /// Also resolves patterns. Otherwise a step whose target is deleted would choose another one instead of being
    /// skipped.
    fn forgive(&mut self) {
        self.resolve_patterns();
        self.promise.iter_mut().for_each(|promise| (promise.spliced, promise.template) = (true, None));
        self.forgiving = true;
    }

    fn simplifications() -> &'static [fn(&mut Plan)] {
        &[
            |plan| plan.faults = FaultProfile::default(),
            |plan| plan.faults.slow = Default::default(),
            |plan| plan.faults.lost_requests = 0,
            |plan| plan.faults.lost_replies = 0,
            |plan| plan.faults.silent = 0,
            |plan| plan.faults.twice = 0,
            |plan| plan.faults.corrupt = 0,
            |plan| plan.faults.truncated = 0,
            |plan| plan.faults.bandwidth = 0,
            |plan| plan.faults.commit = FaultProfile::default().commit,
            |plan| {
                for act in &mut plan.acts {
                    if let PlanItem::Step(step) = &mut act.what {
                        step.when = None;
                    }
                }
            },
            |plan| plan.faults.latency = FaultProfile::default().latency,
            |plan| plan.clocks.clear(),
            |plan| plan.heals.clear(),
            |plan| plan.uninvited.clear(),
            |plan| plan.gossip = GossipSettings::default(),
            |plan| plan.gossip.thresholds = Default::default(),
            |plan| plan.gossip.part_cells = None,
            |plan| plan.gossip.fanout = None,
            |plan| plan.gossip.max_clock_drift = None,
            |plan| plan.gossip.remove_horizon = None,
            |plan| plan.gossip.commit_timeout = None,
            |plan| plan.tokens = TokenSettings::default(),
            |plan| plan.callers.wait_permille = 0,
            |plan| plan.callers.poll_readiness = None,
            |plan| plan.link = LinkSetting::None,
            |plan| plan.real_cryptography = false,
            |plan| {
                let last = plan.steps().filter_map(|step| step.at).max().unwrap_or_default();
                plan.until = plan.until.min(Span::from_ms(last.ms() + 1));
            },
            |plan| plan.until = steps::round_down(plan.until, 10_000),
            |plan| plan.until = steps::round_down(plan.until, 1_000),
        ]
    }

    fn with_simpler_step(&self, step: usize) -> Vec<Plan> {
        steps::with_simpler_step(self, step)
    }

    fn leave(&mut self, node: usize) {
        let name = self.nodes.remove(node);
        self.clocks.remove(&name);
        self.newcomers.retain(|other| *other != name);
        self.allowed_nodes.retain(|other| *other != name);
        for names in [&mut self.heals, &mut self.absent, &mut self.uninvited] {
            names.retain(|other| *other != name);
        }
        for act in &mut self.acts {
            if let PlanItem::Step(step) = &mut act.what
                && let StepAction::Partition(partition) = &mut step.verb
            {
                partition.groups.iter_mut().for_each(|group| group.retain(|other| *other != name));
                partition.groups.retain(|group| !group.is_empty());
            }
            if let PlanItem::Expect(expect) = &mut act.what
                && let NodeSelector::Many(names) = &mut expect.on
                && names.len() > 1
            {
                names.retain(|other| *other != name);
            }
        }
        self.acts.retain(|act| match &act.what {
            PlanItem::Step(step) => {
                let is_empty = matches!(&step.verb, StepAction::Partition(partition) if partition.groups.is_empty());
                let awaits_node = step.when.as_ref().is_some_and(|anchor| anchor.names_node(&name));
                !is_empty && !awaits_node && !step.on.names_node(&name) && !step.verb.nodes().contains(&name.as_str())
            }
            PlanItem::Expect(expect) => !expect.on.names_node(&name),
        });
    }

    fn reseed(&mut self, seed: u64) {
        match splice_promise(self, seed, self.promise.as_ref().is_some_and(|promise| promise.turmoil_only)) {
            Some(spliced) => *self = Plan { mode: self.mode, ..spliced },
            None => self.seed = seed,
        }
    }

    fn keeps_dependencies(&self, original: &Plan, failure: &Failure) -> bool {
        dependencies::keeps_dependencies(self, original, failure)
            && dependencies::long_uptime_ms(self) <= dependencies::long_uptime_ms(original)
    }

    fn controls(&self, failure: &Failure) -> Vec<Plan> {
        dependencies::control_plans(self, failure)
    }
}

impl Plan {
    /// Runs the plan in the simulation of its origin, and replaces every pattern with the name that the run chose.
    pub fn resolve_patterns(&mut self) {
        if !self.patterns {
            return;
        }
        let PlanOrigin { is_turmoil, planted } = self.origin;
        let verdict = match is_turmoil {
            true => turmoil_mode::run_in_mode(self, planted, RunMode::Plain).verdict,
            false => core_mode::run_plan(self, planted, RunMode::Plain).0,
        };
        self.acts.clone_from(&verdict.plan.acts);
        self.patterns = false;
        // A run that fails early leaves its later steps unresolved.
        for act in &mut self.acts {
            let PlanItem::Step(step) = &mut act.what else { continue };
            for (_, name) in step.verb.targets_mut().into_iter().filter(|(_, name)| is_pattern(name)) {
                *name = unmatched_name(name);
            }
        }
    }
}

//! Sums up what runs exercise: routes, collections, credential kinds, coverage points, and operations under faults.
//!
//! A route counts when a response is neither an error nor a redirect to the sign-in page, a collection when a node
//! writes a value to it, and a credential kind when the model checks such a credential. A pair of operation and fault
//! counts when the operation begins while a fault with a duration is in force on any node.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use symbolon_core::state::{COLLECTIONS, CredentialKind};
use symbolon_engine::report::skipped;

use crate::client::route_list;
use crate::coverage::{Cleanup, Situation};
use crate::generators::paired_fault_kinds;
use crate::plan::action::ActionKind;
use crate::plan::{PlanItem, Span, Step, StepAction};
use crate::runner::Verdict;
use crate::runner::anchors::ANCHOR_COUNTER;
use crate::runner::fault_pairs::{OVERLAP_COUNTER, PAIR_COUNTER, pair_name};

type Counts = BTreeMap<String, u64>;

/// Routes, collections, credential kinds and coverage points that no run reached have a count of zero.
#[derive(Default, Serialize)]
pub struct CoverageReport {
    pub runs: u64,
    pub failed_seeds: Vec<u64>,
    /// Successful responses, by method and path pattern.
    pub routes: Counts,
    /// Error responses, and redirects to the sign-in page.
    pub refusals: Counts,
    /// The runs that wrote each collection.
    pub collections: Counts,
    /// The model's checks of each credential kind.
    pub credentials: Counts,
    /// The runs that reached each coverage point.
    pub points: Counts,
    pub verdicts: Counts,
    /// The verdicts on credentials that concurrent requests have issued, revoked or suspended.
    pub concurrent_verdicts: Counts,
    pub outcomes: Counts,
    /// The fault steps that have a duration.
    pub faults: Counts,
    /// How often each operation began while each fault was in force on any node.
    pub pairs: BTreeMap<String, Counts>,
    /// For each cleanup, the runs in which it happened on a node that lacked another node's operation of each kind.
    pub cleanup_pairs: BTreeMap<String, Counts>,
    /// How often one kind of fault directly followed another on the same node, as in `kill, then pause`.
    pub fault_pairs: Counts,
    /// Those in which the second fault began before the first had ended, or while the node was returning.
    pub overlapping_fault_pairs: Counts,
    /// The steps with `when`, by the event that started them.
    pub anchored_steps: Counts,
    /// The kinds of faults whose pairs the mode's seeds should cover.
    #[serde(skip)]
    fault_kinds: Vec<&'static str>,
}

impl CoverageReport {
    /// An empty report. Only turmoil mode has routes.
    pub fn new(is_turmoil: bool) -> CoverageReport {
        let routes = route_list().into_iter().filter(|_| is_turmoil);
        CoverageReport {
            routes: routes.map(|(method, path)| (format!("{method} {path}"), 0)).collect(),
            collections: COLLECTIONS.iter().map(|kind| (kind.name.into(), 0)).collect(),
            credentials: CredentialKind::ALL.iter().map(|kind| (format!("{kind:?}"), 0)).collect(),
            points: Situation::reachable_by_seeds().map(|point| (point.name().into(), 0)).collect(),
            fault_kinds: paired_fault_kinds(is_turmoil),
            ..CoverageReport::default()
        }
    }

    pub fn add(&mut self, run: &Verdict) {
        self.runs += 1;
        self.failed_seeds.extend(run.failure.as_ref().map(|_| run.plan.seed));
        let [served, refused] = ["served", "refused"].map(|group| {
            let requests = run.tally.group(group).into_iter();
            requests
                .filter_map(|(request, count)| Some((self.match_route(&request)?.clone(), count)))
                .collect::<Vec<_>>()
        });
        add_counts(&mut self.routes, served);
        add_counts(&mut self.refusals, refused);
        add_counts(&mut self.collections, run.tally.group("collection"));
        add_counts(&mut self.credentials, run.tally.group("credential"));
        add_counts(&mut self.verdicts, run.tally.group("verdict"));
        add_counts(&mut self.concurrent_verdicts, run.tally.group("concurrent-verdict"));
        add_counts(&mut self.outcomes, run.tally.group("outcome"));
        let points = Situation::ALL.iter().filter(|point| run.coverage.hit_count(**point) > 0);
        add_counts(&mut self.points, points.map(|point| (point.name(), 1)));
        add_counts(&mut self.fault_pairs, run.tally.group(PAIR_COUNTER));
        add_counts(&mut self.overlapping_fault_pairs, run.tally.group(OVERLAP_COUNTER));
        add_counts(&mut self.anchored_steps, run.tally.group(ANCHOR_COUNTER));
        self.count_actions_under_faults(run);
        for cleanup in Cleanup::ALL.map(Cleanup::name) {
            add_counts(self.cleanup_pairs.entry(cleanup.into()).or_default(), run.tally.group(cleanup));
        }
    }

    /// Those of these fault kinds that never directly followed `first` on a node.
    pub fn missing_successors<'a>(&self, first: &str, kinds: &[&'a str]) -> Vec<&'a str> {
        kinds.iter().copied().filter(|second| !self.fault_pairs.contains_key(&pair_name(first, second))).collect()
    }

    fn write_fault_pairs(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = &self.fault_kinds;
        let missing = Vec::from_iter(kinds.iter().map(|first| self.missing_successors(first, kinds)));
        let all = kinds.len().pow(2);
        let reached = all - missing.iter().map(Vec::len).sum::<usize>();
        writeln!(f, "\nordered pairs of faults on one node: {}", format_share(reached as u64, all as u64))?;
        for (first, missing) in kinds.iter().zip(missing).filter(|(_, missing)| !missing.is_empty()) {
            let missing = if missing.len() == kinds.len() { "any fault".into() } else { missing.join(", ") };
            writeln!(f, "  {first}: never followed by {missing}")?;
        }

        let overlapping = self.overlapping_fault_pairs.values().sum();
        writeln!(f, "  overlapping: {}", format_share(overlapping, self.fault_pairs.values().sum()))?;

        writeln!(f, "\nsteps anchored to events: {}", self.anchored_steps.values().sum::<u64>())?;
        self.anchored_steps.iter().try_for_each(|(event, count)| writeln!(f, "  {count:>8}  {event}"))
    }

    fn write_cleanup_pairs(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "\npairs of cleanup and concurrent operation: {}",
            self.cleanup_pairs.values().flatten().count()
        )?;
        for (cleanup, operations) in &self.cleanup_pairs {
            let counts = Vec::from_iter(operations.iter().map(|(operation, runs)| format!("{runs} {operation}")));
            writeln!(f, "  {cleanup}: {}", if counts.is_empty() { "none".into() } else { counts.join(", ") })?;
        }
        Ok(())
    }

    /// The route of a request. As in the router, a literal segment takes precedence over a parameter.
    fn match_route(&self, request: &str) -> Option<&String> {
        // `{` sorts after the characters of literal segments.
        self.routes.keys().find(|route| {
            let mut segments = request.split('/');
            route.split('/').all(|part| segments.next().is_some_and(|next| next == part || part.starts_with('{')))
                && segments.next().is_none()
        })
    }

    fn count_actions_under_faults(&mut self, run: &Verdict) {
        let mut faults: Vec<(&Step, u64)> = Vec::new();
        for done in &run.acts {
            let Some(PlanItem::Step(step)) = run.plan.acts.get(done.act).map(|act| &act.what) else { continue };
            if done.saw.as_ref().is_ok_and(|saw| saw.starts_with(skipped::PREFIX)) {
                continue;
            }
            faults.retain(|(fault, end_ms)| done.began_ms < *end_ms && !may_end_fault(step, fault));
            let keys = serde_json::to_value(&step.verb).unwrap_or_default();
            if step.verb.kind() == ActionKind::Request {
                let name = keys["perform"].as_str().or(keys["operation"].as_str()).unwrap_or(step.verb.key());
                let in_force: BTreeMap<_, _> = faults.iter().map(|(fault, _)| (fault.verb.key(), 1)).collect();
                add_counts(self.pairs.entry(name.into()).or_default(), in_force);
            } else if step.verb.is_fault()
                && let Ok(lasts) = serde_json::from_value::<Span>(keys["for"].clone())
            {
                faults.push((step, done.began_ms + lasts.ms()));
                add_counts(&mut self.faults, [(step.verb.key(), 1)]);
            }
        }
    }
}

/// Whether a step can end a fault before its time is over.
fn may_end_fault(step: &Step, fault: &Step) -> bool {
    match step.verb {
        StepAction::Heal(_) => {
            matches!(fault.verb, StepAction::Partition(_) | StepAction::Cut(_) | StepAction::Clog(_))
        }
        StepAction::Restart(_) | StepAction::Resume(_) => step.on == fault.on,
        _ => false,
    }
}

fn add_counts(total: &mut Counts, counts: impl IntoIterator<Item = (impl Into<String>, u64)>) {
    counts.into_iter().for_each(|(name, count)| *total.entry(name.into()).or_default() += count);
}

fn format_share(part: u64, all: u64) -> String {
    format!("{part} of {all} ({}%)", part * 100 / all.max(1))
}

impl fmt::Display for CoverageReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} seeds, {} failed", self.runs, self.failed_seeds.len())?;
        self.failed_seeds.iter().try_for_each(|seed| writeln!(f, "  FAILED: seed {seed}"))?;
        let groups = [
            ("routes", &self.routes),
            ("collections written", &self.collections),
            ("credential kinds", &self.credentials),
            ("coverage points", &self.points),
        ];
        for (title, counts) in groups.into_iter().filter(|(_, counts)| !counts.is_empty()) {
            let missed: Vec<_> = counts.keys().filter(|name| counts[*name] == 0).collect();
            writeln!(f, "\n{title}: {}", format_share((counts.len() - missed.len()) as u64, counts.len() as u64))?;
            for name in missed {
                let how = if self.refusals.contains_key(name) { "only refused" } else { "not reached" };
                writeln!(f, "  {how:<12}  {name}")?;
            }
        }
        let (reached, all) = (self.pairs.values().flatten().count(), self.pairs.len() * self.faults.len());
        writeln!(f, "\npairs of operation and fault: {}", format_share(reached as u64, all as u64))?;
        for (operation, met) in self.pairs.iter().filter(|(_, met)| met.len() < self.faults.len()) {
            let missed: Vec<_> = self.faults.keys().filter(|fault| !met.contains_key(*fault)).cloned().collect();
            let missed = if met.is_empty() { "any fault".into() } else { missed.join(", ") };
            writeln!(f, "  {operation}: never during {missed}")?;
        }
        self.write_fault_pairs(f)?;
        self.write_cleanup_pairs(f)?;
        let all: u64 = self.verdicts.values().sum();
        writeln!(f, "\ndefinite verdicts: {}", format_share(all - self.verdicts.get("either").unwrap_or(&0), all))?;
        for (name, count) in self.verdicts.iter().chain(&self.credentials).filter(|(_, count)| **count > 0) {
            writeln!(f, "  {count:>8}  {name}")?;
        }
        let indefinite = self.concurrent_verdicts.get("either").copied().unwrap_or(0);
        let share = format_share(indefinite, self.concurrent_verdicts.values().sum());
        writeln!(f, "\nindefinite verdicts after concurrent operations: {share}")?;
        let mut outcomes: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (name, count) in &self.outcomes {
            let (operation, outcome) = name.rsplit_once(' ').unwrap_or((name, ""));
            outcomes.entry(operation).or_default().push(format!("{count} {outcome}"));
        }
        writeln!(f, "\noutcomes: {}", self.outcomes.values().sum::<u64>())?;
        outcomes.iter().try_for_each(|(operation, counts)| writeln!(f, "  {operation}: {}", counts.join(", ")))
    }
}

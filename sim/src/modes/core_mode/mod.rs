//! Core mode simulates replicas without their HTTP servers, using one event queue ordered by time and then by
//! insertion. Sockets, disks, clocks and entropy are simulated from a seed. There is no real I/O or sleeping, so the
//! same plan always produces the same run.

mod cluster;
mod envelope;
mod event_loop;
mod logout;
mod monitoring;
mod network;
mod node;
mod probes;
mod process;
mod recording;
mod replica_client;
mod run;
mod targeted_messages;
mod trace;
mod write_concerns;

pub(crate) use run::run_measurement;
pub(crate) use run::run_with_check;
pub use run::{inspect_plan, run, run_plan, run_with_history, run_with_mutant, run_with_observer, run_with_outcome};

use super::UnsupportedPlan;
use crate::plan::{LinkSetting, Plan, PlanEntry, PlanItem, StepAction};
use crate::workload::Sequence;

/// The cluster name in core mode.
const CLUSTER_NAME: &str = "quick";

/// Returns the first part of a plan that core mode cannot run. This mode has no sockets, so it ignores the replica
/// link setting and rejects the steps that need the link.
pub fn find_unsupported(plan: &Plan) -> Option<UnsupportedPlan> {
    let needs_http = |action: &StepAction| match action {
        StepAction::RunSequence(step) => Sequence::find_by_name(&step.name).is_some_and(|it| it.needs_http),
        StepAction::Perform(step) => step.operation().needs_http,
        _ => false,
    };
    super::first_unsupported(plan, "core", |action| {
        !matches!(action, StepAction::Traffic(_))
            && !needs_http(action)
            && !action.needs_replica_link()
            && !action.needs_real_store()
    })
    .or_else(|| plan.acts.iter().find_map(unsupported_expectation))
}

/// The keys that a plan sets, but that only turmoil mode applies.
pub fn ignored_keys(plan: &Plan) -> Vec<&'static str> {
    let keys = [
        ("real-cryptography", plan.real_cryptography),
        ("link", plan.link != LinkSetting::None),
        ("callers.poll-readiness", plan.callers.poll_readiness.is_some()),
    ];
    keys.into_iter().filter_map(|(key, is_set)| is_set.then_some(key)).collect()
}

pub(crate) fn unsupported_expectation(entry: &PlanEntry) -> Option<UnsupportedPlan> {
    let PlanItem::Expect(expect) = &entry.what else { return None };
    let subject = match (&expect.api, &expect.alarm) {
        (Some(_), _) => "an `api` expectation".into(),
        (None, Some(alarm)) if !alarm.is_in_view() => format!("the alarm `{}`", alarm.id),
        _ => return None,
    };
    let problem =
        format!("{subject} requires turmoil or live mode, because core mode has no HTTP; add `--world turmoil`");
    Some(UnsupportedPlan { line: entry.line, problem })
}

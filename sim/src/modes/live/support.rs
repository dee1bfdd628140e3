//! Detects the parts of a plan that live mode cannot run.

use crate::modes::UnsupportedPlan;
use crate::plan::{DurationRange, FaultProfile, InitialMembership, LinkSetting, Plan, PlanItem, StepAction};
use crate::runner::actions::CLOCK_FAULTS_UNSUPPORTED;

/// Returns the first unsupported part of a plan. In a lenient plan, unsupported steps are skipped at run time
/// instead.
pub fn find_unsupported(plan: &Plan) -> Option<UnsupportedPlan> {
    let head = [
        (
            plan.start == InitialMembership::Acquainted,
            "`start = \"acquainted\"`: live nodes cannot start with their peers already pinned; use a simulated mode"
                .to_owned(),
        ),
        (
            plan.link != LinkSetting::None,
            "`link`: the proxies in live mode support only HTTP; use turmoil mode".into(),
        ),
        (plan.callers != Default::default(), "`callers`: use core or turmoil mode to check receipts".into()),
        (!plan.newcomers.is_empty(), "`newcomers`: live clusters have no cluster key; use a simulated mode".into()),
        (!plan.allowed_nodes.is_empty(), "`allowed-nodes`: use a simulated mode".into()),
        (
            plan.steps().any(|step| step.when.is_some()),
            "`when`: live mode cannot observe a node's events; use a simulated mode".into(),
        ),
        (plan.patterns, "`patterns`: live mode requires concrete names; use a simulated mode".into()),
        (
            !plan.forgiving && plan.gossip.commit_timeout.is_some(),
            "`gossip.commit-timeout`: live disks cannot stall; use a simulated mode".into(),
        ),
        (!plan.clocks.is_empty(), format!("`clocks`: {CLOCK_FAULTS_UNSUPPORTED}")),
        (
            !plan.forgiving && plan.gossip.part_cells.is_some(),
            "`gossip.part-cells`: live nodes have no such option; use a simulated mode".into(),
        ),
        (
            !plan.forgiving && plan.gossip.thresholds != Default::default(),
            "`gossip.thresholds`: live nodes have no such options; use a simulated mode".into(),
        ),
    ];
    if let Some((_, problem)) = head.into_iter().find(|(is_used, _)| *is_used) {
        return Some(UnsupportedPlan { line: 1, problem });
    }
    plan.acts.iter().filter(|_| !plan.forgiving).find_map(|act| match &act.what {
        PlanItem::Step(step) => {
            unsupported_reason(&step.verb).map(|problem| UnsupportedPlan { line: act.line, problem })
        }
        PlanItem::Expect(expect) => expect.status.as_ref().map(|_| UnsupportedPlan {
            line: act.line,
            problem: "`status` is not supported in live mode; use `api`, or a simulated mode".into(),
        }),
    })
}

/// The keys that a plan sets, but that have no effect on real processes.
pub(crate) fn ignored_keys(plan: &Plan) -> Vec<&'static str> {
    let keys = [
        ("cluster-key", plan.cluster_key),
        ("late-cluster-key", plan.late_cluster_key),
        ("faults.commit", plan.faults.commit != FaultProfile::default().commit),
        ("gossip.commit-timeout", plan.gossip.commit_timeout.is_some()),
        ("gossip.part-cells", plan.gossip.part_cells.is_some()),
        ("gossip.thresholds", plan.gossip.thresholds != Default::default()),
    ];
    keys.into_iter().filter_map(|(key, is_set)| is_set.then_some(key)).collect()
}

/// The reason why live mode cannot run an action, if it cannot.
pub(super) fn unsupported_reason(action: &StepAction) -> Option<String> {
    let reason = match action {
        link_action if link_action.needs_replica_link() => "only turmoil mode has a port for replica links",
        hostile if hostile.is_hostile() => "only simulated modes can give an attacker a node's keys",
        other => other.describe().action().unreal?,
    };
    Some(format!("`{}` is not supported in live mode: {reason}", action.key()))
}

/// Whether the plan has network faults, and so needs a proxy in front of each node.
pub(super) fn needs_network(plan: &Plan) -> bool {
    // The time of commits does not matter: here they take as long as the disk takes.
    let profile = FaultProfile { commit: DurationRange::default(), ..plan.faults };
    let disturbs = |action: &StepAction| {
        matches!(
            action,
            StepAction::Partition(_)
                | StepAction::Cut(_)
                | StepAction::Clog(_)
                | StepAction::Heal(_)
                | StepAction::Replay(_)
                | StepAction::Forge(_)
        )
    };
    profile != FaultProfile::default() || !plan.heals.is_empty() || plan.steps().any(|step| disturbs(&step.verb))
}

//! Reports the parts of a plan that the live world cannot run, because that world fakes nothing. Only plans are read.

use crate::plan::verb::REAL_CLOCKS;
use crate::plan::{FaultProfile, Link, Plan, Range, Start, Verb, What};
use crate::worlds::Cannot;

/// The first thing in a plan that this world cannot do, if there is any. Steps of a forgiving plan are skipped instead,
/// when their turn comes.
pub fn cannot(plan: &Plan) -> Option<Cannot> {
    let head = [
        (
            plan.start == Start::Acquainted,
            "`start = \"acquainted\"`: live nodes cannot start with their peers already pinned; use a simulated mode"
                .to_owned(),
        ),
        (plan.link != Link::None, "`link`: the proxies in live mode support only HTTP; use turmoil mode".into()),
        (plan.callers != Default::default(), "`callers`: only turmoil mode checks receipts and readiness".into()),
        (!plan.older.is_empty(), "`older`: live nodes all run this version; use a simulated mode".into()),
        (
            !plan.previous_release.is_empty() || !plan.without_capabilities.is_empty(),
            "`previous-release`: live nodes all run this version; use a simulated mode".into(),
        ),
        (!plan.newcomers.is_empty(), "`newcomers`: live clusters have no cluster key; use a simulated mode".into()),
        (plan.patterns, "`patterns`: live mode requires concrete names; use a simulated mode".into()),
        (!plan.clocks.is_empty(), format!("`clocks`: {REAL_CLOCKS}")),
        (
            !plan.forgiving && plan.gossip.part_cells.is_some(),
            "`gossip.part-cells`: live nodes have no such option; use a simulated mode".into(),
        ),
    ];
    if let Some((_, problem)) = head.into_iter().find(|(asks, _)| *asks) {
        return Some(Cannot { line: 1, problem });
    }
    plan.acts.iter().filter(|_| !plan.forgiving).find_map(|act| match &act.what {
        What::Step(step) => of_verb(&step.verb).map(|problem| Cannot { line: act.line, problem }),
        What::Expect(_) => None,
    })
}

/// The reason why this world cannot do a step, if it cannot.
pub(super) fn of_verb(verb: &Verb) -> Option<String> {
    let reason = match verb {
        of_the_link if of_the_link.is_of_the_link() => "only turmoil mode has a port for replica links",
        hostile if hostile.is_hostile() => "only simulated modes can give an attacker a node's keys",
        other => other.describe().action().unreal?,
    };
    Some(format!("`{}` is not supported in live mode: {reason}", verb.key()))
}

/// Whether the plan has network faults, and so needs a proxy in front of each node.
pub(super) fn needs_network(plan: &Plan) -> bool {
    // The time of commits does not matter: here they take as long as the disk takes.
    let weather = FaultProfile { commit: Range::default(), ..plan.weather };
    let disturbs = |verb: &Verb| {
        matches!(
            verb,
            Verb::Partition(_) | Verb::Cut(_) | Verb::Clog(_) | Verb::Heal(_) | Verb::Replay(_) | Verb::Forge(_)
        )
    };
    weather != FaultProfile::default() || !plan.heals.is_empty() || plan.steps().any(|step| disturbs(&step.verb))
}

//! Finds the earlier steps on which a failed expectation or step depends, so that shrinking keeps them. For example,
//! an expectation that a token is inactive also fails if the revocation is removed, but for a different reason.
//!
//! Shrinking keeps the steps that create or change the objects involved and the waits after them, and never keeps a
//! fault while dropping its repair. It also runs three controls: the plan without faults, without faults and with the
//! deadline extended by 10 seconds, and without the mutant. If the original passes in a control, the smaller plan
//! must pass in it too. These runs count toward `--shrink-runs`.

use std::collections::BTreeSet;

use symbolon_engine::Failure;

use crate::plan::action::{StepAction, Wait};
use crate::plan::{
    Expect, FaultProfile, NodeSelector, Plan, PlanEntry, PlanItem, SessionLiveness, Span, Step, TokenActivity,
};
use crate::runner::actions::NameRef;

/// The kinds of objects that the title of a step can name.
const KINDS: [&str; 5] = ["client", "scope", "token", "session", "user"];
/// The time that the more lenient control adds to the deadline of the failed expectation.
const LENIENT_DEADLINE_EXTRA_MS: u64 = 10_000;
/// A wait of this length is cheap to simulate only while all nodes are down.
const LONG_WAIT_MS: u64 = 300_000;

/// Objects of a plan, each as its kind and name: `token t1`.
type Objects = BTreeSet<String>;

/// The index of the act that failed, if the failure is that of an act which was read from a file.
fn failed_entry_index(plan: &Plan, failure: &Failure) -> Option<usize> {
    let line: usize = failure.what.strip_prefix("line ")?.split_once(':')?.0.parse().ok()?;
    plan.acts.iter().rposition(|act| {
        let check = if matches!(act.what, PlanItem::Step(_)) { "step" } else { "expectation" };
        act.line == line && check == failure.check
    })
}

/// Whether `smaller` still has everything on which the failure of `original` depends.
pub(super) fn keeps_dependencies(smaller: &Plan, original: &Plan, failure: &Failure) -> bool {
    if original.promise.is_some() && ["step", "expectation"].contains(&failure.check) {
        return keeps_promise(smaller, original);
    }
    let Some(index) = failed_entry_index(original, failure) else { return true };
    let (earlier, failed) = (&original.acts[..index], &original.acts[index]);
    let is_kept = |act: &PlanEntry| smaller.acts.iter().any(|kept| kept.line == act.line);
    let is_unrepaired = |(at, repair): (usize, &PlanEntry)| {
        !is_kept(repair) && earlier[..at].iter().any(|fault| is_kept(fault) && ends_fault(original, repair, fault))
    };
    let may_expire = matches!(&failed.what, PlanItem::Expect(expect) if expect.token.is_some());
    // A lenient plan would keep a required step but skip it.
    smaller.forgiving == original.forgiving
        && (!may_expire || smaller.tokens == original.tokens)
        && is_kept(failed)
        && find_dependencies(original, earlier, failed).into_iter().all(is_kept)
        && !earlier.iter().enumerate().any(is_unrepaired)
}

/// A promise applies only with its settings and with all its entries up to the one that failed.
fn keeps_promise(smaller: &Plan, original: &Plan) -> bool {
    let entries = |plan: &Plan| Vec::from_iter(plan.acts.iter().filter(|entry| plan.is_promised(entry)).cloned());
    let settings = |plan: &Plan| Plan { acts: Vec::new(), seed: 0, forgiving: true, promise: None, ..plan.clone() };
    entries(original).starts_with(&entries(smaller)) && settings(original) == settings(smaller)
}

/// The total length of the long waits during which some node runs. Without the step that kills all nodes before a wait
/// of several days, a run would simulate each of their heartbeats.
pub(super) fn long_uptime_ms(plan: &Plan) -> u64 {
    // Each kill schedules its own restart, so a later kill does not postpone the restart of an earlier one.
    let mut restarts_ms: Vec<u64> = Vec::new();
    let (mut waited_ms, mut uptime_ms, mut are_all_down) = (0, 0, false);

    for step in plan.steps() {
        match &step.verb {
            StepAction::Kill(kill) => restarts_ms.extend(kill.lasts.map(|lasts| waited_ms + lasts.ms())),
            StepAction::Wait(wait) => {
                let end_ms = waited_ms + wait.span.ms();
                let first_restart_ms = restarts_ms.iter().copied().min().unwrap_or(end_ms);
                let running_ms = if are_all_down { end_ms.saturating_sub(first_restart_ms) } else { wait.span.ms() };
                if running_ms >= LONG_WAIT_MS {
                    uptime_ms += running_ms;
                }
                restarts_ms.retain(|restart_ms| *restart_ms > end_ms);
                waited_ms = end_ms;
            }
            _ => {}
        }
        are_all_down = matches!(step.verb, StepAction::Kill(_)) && step.on == NodeSelector::default();
    }
    uptime_ms
}

/// The earlier acts that decide the outcome of the failed one: the steps that create or change its objects, and the
/// waiting time after the last of them.
fn find_dependencies<'a>(plan: &Plan, earlier: &'a [PlanEntry], failed: &PlanEntry) -> Vec<&'a PlanEntry> {
    let mut objects = match &failed.what {
        PlanItem::Step(step) => referenced_objects(&step.verb),
        PlanItem::Expect(expect) => expected_objects(expect),
    };
    // A token depends on its client, and a session on its user.
    for step in earlier.iter().rev().filter_map(as_step) {
        if !created_objects(&step.verb).is_disjoint(&objects) {
            objects.extend(referenced_objects(&step.verb));
        }
    }
    let decides = |act: &PlanEntry| {
        as_step(act).is_some_and(|step| {
            changes_objects(step, &objects)
                || matches!(&failed.what, PlanItem::Expect(expect) if may_cause_indirectly(plan, step, expect))
        })
    };
    let Some(last) = earlier.iter().rposition(decides) else { return Vec::new() };
    let waits = earlier[last..].iter().filter(|act| match &act.what {
        PlanItem::Step(step) => matches!(step.verb, StepAction::Wait(_)),
        PlanItem::Expect(expect) => expect.within.or(expect.period).is_some(),
    });
    earlier.iter().filter(|act| decides(act)).chain(waits).collect()
}

/// Whether a step creates or changes one of these objects. A step that uses one only to create something else, such as
/// another token of the same client, does not.
fn changes_objects(step: &Step, objects: &Objects) -> bool {
    let created = created_objects(&step.verb);
    let targets = if created.is_empty() { referenced_objects(&step.verb) } else { created };
    !step.refused
        && !matches!(step.verb, StepAction::Introspect(_) | StepAction::OpenLink(_))
        && !targets.is_disjoint(objects)
}

/// Whether a step can bring about what is expected without naming any of its objects.
fn may_cause_indirectly(plan: &Plan, step: &Step, expect: &Expect) -> bool {
    let ends = expect.token.as_ref().is_some_and(|token| token.is == TokenActivity::Inactive)
        || expect.session.as_ref().is_some_and(|session| session.is == SessionLiveness::Dead);
    let ends_all =
        matches!(step.verb, StepAction::EndEverything(_) | StepAction::WithdrawKey(_) | StepAction::Expel(_));
    let disables = matches!(step.verb, StepAction::Expel(_))
        || step.verb.is_fault() && nodes_overlap(plan, &step.on, &expect.on);
    ends && ends_all || expect.ready == Some(false) && disables
}

/// Whether one act ends the fault that another one began.
fn ends_fault(plan: &Plan, repair: &PlanEntry, fault: &PlanEntry) -> bool {
    let (Some(repair), Some(fault)) = (as_step(repair), as_step(fault)) else { return false };
    match (&repair.verb, &fault.verb) {
        (StepAction::Heal(_), StepAction::Partition(_) | StepAction::Cut(_) | StepAction::Clog(_)) => true,
        (StepAction::Restart(_), StepAction::Kill(_) | StepAction::Stop(_) | StepAction::ChangeAddress(_))
        | (StepAction::Resume(_), StepAction::Pause(_)) => nodes_overlap(plan, &repair.on, &fault.on),
        _ => false,
    }
}

fn nodes_overlap(plan: &Plan, one: &NodeSelector, other: &NodeSelector) -> bool {
    let [one, other] = [one, other].map(|on| on.resolve(&plan.nodes).unwrap_or_default());
    one.iter().any(|node| other.contains(node))
}

fn as_step(act: &PlanEntry) -> Option<&Step> {
    match &act.what {
        PlanItem::Step(step) => Some(step),
        PlanItem::Expect(_) => None,
    }
}

fn expected_objects(expect: &Expect) -> Objects {
    let objects = [
        expect.client.as_ref().map(|client| ("client", &client.id)),
        expect.scope.as_ref().map(|scope| ("scope", &scope.id)),
        expect.token.as_ref().map(|token| ("token", &token.id)),
        expect.session.as_ref().map(|session| ("session", &session.id)),
        expect.user.as_ref().map(|user| ("user", &user.id)),
    ];
    objects.into_iter().flatten().map(|(kind, name)| format!("{kind} {name}")).collect()
}

fn created_objects(action: &StepAction) -> Objects {
    let created = |name| if let NameRef::Makes(kind, name) = name { Some(format!("{kind} {name}")) } else { None };
    action.describe().action().names.into_iter().filter_map(created).collect()
}

/// The objects that a step creates, needs or mentions. Users and scopes appear only in its title.
fn referenced_objects(verb: &StepAction) -> Objects {
    let action = verb.describe().action();
    let title = action.title.replace("scopes/", "scope ");
    let words: Vec<&str> = title.split([' ', ':', ',']).collect();
    let mentioned = words.windows(2).filter(|pair| KINDS.contains(&pair[0])).map(|pair| pair.join(" "));
    let declared = action.names.iter().filter_map(|name| match name {
        NameRef::Needs(kind, name) => Some(format!("{kind} {name}")),
        NameRef::Makes(kind, name) => Some(format!("{kind} {name}")),
        _ => None,
    });
    mentioned.chain(declared).chain(action.subject.clone()).collect()
}

/// Two variants of the plan without faults, which end at the failed act: one with the same deadline, and one with a
/// later deadline. Empty if the failure is not that of an act.
pub(super) fn control_plans(plan: &Plan, failure: &Failure) -> Vec<Plan> {
    let Some(index) = failed_entry_index(plan, failure).filter(|_| plan.promise.is_none()) else { return Vec::new() };
    // Acts before the first fault stay as they are. Replacing their deadlines by waits would hide a race.
    let is_fault = |act: &PlanEntry| as_step(act).is_some_and(|step| step.verb.is_fault());
    let (before, after) = plan.acts[..index].split_at(plan.acts[..index].iter().position(is_fault).unwrap_or(index));
    let mut acts: Vec<PlanEntry> = before.iter().cloned().chain(after.iter().filter_map(without_faults)).collect();
    acts.push(plan.acts[index].clone());
    let (faults, until) = (FaultProfile::default(), Span::default());
    let mut calm = Plan { acts, faults, until, heals: Vec::new(), ..plan.clone() };
    calm.clocks.clear();
    let mut later = calm.clone();
    match later.acts.last_mut().map(|act| &mut act.what) {
        Some(PlanItem::Expect(expect)) => {
            expect.within = Some(Span::from_ms(expect.within.map_or(0, Span::ms) + LENIENT_DEADLINE_EXTRA_MS))
        }
        _ => later.acts.insert(later.acts.len() - 1, wait_step(Span::from_ms(LENIENT_DEADLINE_EXTRA_MS))),
    }
    vec![calm, later]
}

/// An act as it appears in a plan without faults. Expectations and refusals may depend on a fault, so only the time
/// that they may take remains.
fn without_faults(act: &PlanEntry) -> Option<PlanEntry> {
    match &act.what {
        PlanItem::Step(step) => (!step.verb.is_fault() && !step.refused).then(|| act.clone()),
        PlanItem::Expect(expect) => expect.within.max(expect.period).map(wait_step),
    }
}

fn wait_step(span: Span) -> PlanEntry {
    let step = Step::new(None, NodeSelector::default(), Wait { span }.into());
    PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }
}

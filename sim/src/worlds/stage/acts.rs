//! Plays the acts of a plan one after the other: it decides when each one begins, and notices when it has ended. It
//! carries out none of them itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_engine::report::skipped;

use super::{Stage, conditions, end, stand, steps, targets};
use crate::checks::{Failure, differing};
use crate::history::Kind;
use crate::plan::{Act, Expect, Step, Verb, What};
use crate::worlds::Done;

const LOOK_MS: u64 = 5;
/// A step that needs longer than this has failed.
const PATIENCE_MS: u64 = 30_000;

#[derive(Default)]
pub struct Script {
    pub next: usize,
    /// The condition that the current act waits for, and the time at which it began to wait.
    awaits: Option<(Awaits, u64)>,
    /// The numbers of the current step's calls that have not been answered yet.
    calls: BTreeSet<u64>,
    /// True while the step that is under way makes its calls.
    is_asking: bool,
    /// The time at which all faults end. It is set once the last act is over.
    heals_ms: Option<u64>,
    /// The time at which all `skip-time` steps so far are complete.
    last_hop_ms: u64,
    /// The reason why the step that is under way was refused, if it has to be refused.
    refusal: Option<String>,
    /// The reason why the current step was skipped, once for each node on which it was.
    skips: Vec<String>,
    /// When the act that is under way began.
    began_ms: Option<u64>,
    done: Vec<Done>,
    /// The reasons why steps with `at` were refused, by the steps' indices. Nobody waits for these steps, so they fail
    /// no run.
    pub refused_unawaited: BTreeMap<usize, String>,
}

impl Script {
    /// The results of all acts that were reached.
    pub fn take_results(&mut self) -> Vec<Done> {
        for done in &mut self.done {
            if let (Ok(saw), Some(why)) = (&mut done.saw, self.refused_unawaited.get(&done.act)) {
                *saw = format!("rejected (the run did not wait for this step): {why}");
            }
        }
        std::mem::take(&mut self.done)
    }
}

enum Awaits {
    /// All calls of the step are answered.
    Answers,
    Ready(Vec<usize>),
    Holds,
    Time(u64),
}

/// Plays the acts that can begin now. After the last one, it ends all faults.
pub fn go_on(stage: &mut dyn Stage) {
    while stage.run().holds() && !stage.run().healed {
        let now_ms = stage.at_ms();
        targets::resolve_next(stage.run_mut(), now_ms);
        let plan = stage.run().plan.clone();
        let script = &mut stage.run_mut().script;
        let Some(act) = plan.acts.get(script.next) else {
            let heals_ms = *script.heals_ms.get_or_insert(plan.until.ms().max(now_ms).max(script.last_hop_ms) + 1);
            match now_ms >= heals_ms {
                true => conditions::around(stage, steps::heal),
                false => stage.wake(heals_ms),
            }
            return;
        };
        if !is_over(stage, act) {
            return;
        }
        ended(stage, act);
        stage.run_mut().script.next += 1;
    }
}

/// Whether the act has ended, so that the next one may begin. If not, another check is scheduled in time.
fn is_over(stage: &mut dyn Stage, act: &Act) -> bool {
    let now_ms = stage.at_ms();
    match (stage.run_mut().script.awaits.take(), &act.what) {
        (None, What::Step(step)) => begin(stage, act, step),
        (None, What::Expect(expect)) => {
            scene(stage, act);
            expectation(stage, act, expect, now_ms)
        }
        (Some((Awaits::Holds, since_ms)), What::Expect(expect)) => expectation(stage, act, expect, since_ms),
        (Some((Awaits::Answers, since_ms)), _) => {
            stage.run().script.calls.is_empty() || wait_on(stage, act, Awaits::Answers, since_ms)
        }
        (Some((Awaits::Ready(nodes), since_ms)), _) => {
            let is_ready = |node: &usize| stage.view(*node).is_some_and(|view| view.readiness.is_ready());
            nodes.iter().all(is_ready) || wait_on(stage, act, Awaits::Ready(nodes), since_ms)
        }
        (Some((Awaits::Time(at_ms), _)), What::Step(step)) if now_ms >= at_ms => match step.verb {
            Verb::Wait(_) => true,
            Verb::SkipTime(_) if step.at.is_none() => true,
            _ => begin(stage, act, step),
        },
        (awaits @ Some((Awaits::Time(_) | Awaits::Holds, _)), _) => {
            stage.run_mut().script.awaits = awaits;
            false
        }
    }
}

fn scene(stage: &mut dyn Stage, act: &Act) {
    if let Some(scene) = &act.scene {
        stage.tell(|recorder| recorder.entry(None, Kind::Scene { title: scene.clone() }));
    }
}

/// Records the end of an act. If the act is a step that had to be refused and was not, it has failed.
fn ended(stage: &mut dyn Stage, act: &Act) {
    let must_fail = must_be_refused(stage);
    let skips = std::mem::take(&mut stage.run_mut().script.skips);
    let is_skipped = |step: &Step| step.on.resolve(&stage.plan().nodes).is_ok_and(|nodes| nodes.len() <= skips.len());
    let skip = skips.first().filter(|_| matches!(&act.what, What::Step(step) if is_skipped(step)));
    match stage.run_mut().script.refusal.take() {
        Some(why) if must_fail => done(stage, Ok(format!("rejected as expected: {why}"))),
        None if must_fail => {
            fails(stage, act.line, "step", "the step succeeded, but was expected to be rejected".into())
        }
        _ => done(stage, Ok(skip.map_or(String::new(), |why| format!("{}{why}", skipped::PREFIX)))),
    }
}

fn done(stage: &mut dyn Stage, saw: Result<String, String>) {
    let ended_ms = stage.at_ms();
    let script = &mut stage.run_mut().script;
    // A failed act is reported again when it ends. Only its first result is kept.
    if script.done.last().is_some_and(|last| last.act == script.next) {
        return;
    }
    let began_ms = script.began_ms.take().unwrap_or(ended_ms);
    script.done.push(Done { act: script.next, began_ms, ended_ms, saw });
}

/// Begins a step. Returns whether it has ended as well.
fn begin(stage: &mut dyn Stage, act: &Act, step: &Step) -> bool {
    let now_ms = stage.at_ms();
    if let Some(at) = step.at
        && at.ms() > now_ms
    {
        return wait_until(stage, at.ms());
    }
    scene(stage, act);
    stage.run_mut().script.began_ms = Some(now_ms);
    let nodes = step.on.resolve(&stage.plan().nodes).unwrap_or_default();
    if let Verb::Wait(wait) = &step.verb {
        return wait_until(stage, now_ms + wait.span.ms());
    }
    stage.run_mut().script.is_asking = step.at.is_none();
    conditions::around(stage, |stage| steps::step(stage, &nodes, &step.verb));
    if let Verb::SkipTime(skip) = &step.verb {
        let end_ms = now_ms + skip.duration_ms(stage.plan());
        let script = &mut stage.run_mut().script;
        script.last_hop_ms = script.last_hop_ms.max(end_ms);
    }
    stage.run_mut().script.is_asking = false;
    match &step.verb {
        _ if step.at.is_some() => true,
        Verb::SkipTime(_) => {
            let end_ms = stage.run().script.last_hop_ms;
            wait_until(stage, end_ms + 1)
        }
        Verb::Restart(_) => wait_on(stage, act, Awaits::Ready(nodes), now_ms),
        _ => stage.run().script.calls.is_empty() || wait_on(stage, act, Awaits::Answers, now_ms),
    }
}

fn wait_until(stage: &mut dyn Stage, at_ms: u64) -> bool {
    stage.run_mut().script.awaits = Some((Awaits::Time(at_ms), at_ms));
    stage.wake(at_ms);
    false
}

fn wait_on(stage: &mut dyn Stage, act: &Act, awaits: Awaits, since_ms: u64) -> bool {
    let now_ms = stage.at_ms();
    if now_ms >= since_ms + PATIENCE_MS {
        fails(stage, act.line, "step", "the step did not finish".into());
        return false;
    }
    stage.run_mut().script.awaits = Some((awaits, since_ms));
    stage.wake(now_ms + LOOK_MS);
    false
}

/// Whether an expectation holds on all its nodes. If it does not and its time is over, the run has failed.
fn expectation(stage: &mut dyn Stage, act: &Act, expect: &Expect, since_ms: u64) -> bool {
    let now_ms = stage.at_ms();
    stage.run_mut().script.began_ms = Some(since_ms);
    let nodes = expect.on.resolve(&stage.plan().nodes).unwrap_or_default();
    let Err(seen) = look(stage, expect, &nodes) else {
        let took_ms = now_ms - since_ms;
        let after = if took_ms == 0 { String::new() } else { format!(", after {took_ms} ms") };
        let title = format!("on {}{after}: {}", expect.on.label(), expect.title());
        stage.tell(|recorder| recorder.entry(None, Kind::Expected { title, held: true }));
        return true;
    };
    let within_ms = expect.within.map_or(0, |within| within.ms());
    if now_ms >= since_ms + within_ms {
        fails(stage, act.line, "expectation", format!("{}: {seen}, after {within_ms} ms", expect.title()));
        return false;
    }
    stage.run_mut().script.awaits = Some((Awaits::Holds, since_ms));
    stage.wake((now_ms + LOOK_MS).min(since_ms + within_ms));
    false
}

/// Whether everything that is expected holds on these nodes now.
fn look(stage: &dyn Stage, expect: &Expect, nodes: &[usize]) -> Result<(), String> {
    let names = &stage.plan().nodes;
    let mut views: Vec<Arc<View>> = Vec::with_capacity(nodes.len());
    for node in nodes {
        let name = &names[*node];
        let view = stage.view(*node).ok_or_else(|| format!("{name} is down"))?;
        stand(stage, *node, &view).shows(expect, stage.run()).map_err(|seen| format!("{name}: {seen}"))?;
        views.push(view);
    }
    if expect.converged == Some(true)
        && let Some(at) = views.windows(2).position(|pair| !end::same(&pair[0], &pair[1]))
    {
        let parts = Some(differing(&views[at], &views[at + 1])).filter(|parts| !parts.is_empty());
        let parts = parts.unwrap_or_else(|| "signing keys".into());
        return Err(format!("{} and {} differ in {parts}", names[nodes[at]], names[nodes[at + 1]]));
    }
    Ok(())
}

/// Whether the step that is under way must be refused.
pub fn must_be_refused(stage: &dyn Stage) -> bool {
    let act = stage.plan().acts.get(stage.run().script.next);
    act.is_some_and(|act| matches!(&act.what, What::Step(Step { refused: true, .. })))
}

/// Notes a new call. It belongs to the step that is under way if that step makes its calls now.
pub fn asked(stage: &mut dyn Stage, number: u64) {
    let script = &mut stage.run_mut().script;
    if script.is_asking {
        script.calls.insert(number);
    }
}

/// Notes that a call was answered, or never will be. Returns whether it belongs to the current step.
pub fn answered(stage: &mut dyn Stage, number: u64) -> bool {
    stage.run_mut().script.calls.remove(&number)
}

/// Handles a call that was refused. The run fails, unless the step has to be refused or the plan is forgiving.
pub fn refused(stage: &mut dyn Stage, why: &str) {
    stage.tell(|recorder| recorder.at_last_in_vain(why));
    had_no_effect(stage, why);
}

/// Handles a step that cannot be attempted, because its target does not exist or its node is down. The run fails in the
/// same cases as for [`refused`].
pub fn skip(stage: &mut dyn Stage, why: &str) {
    stage.tell(|recorder| recorder.skipped(why));
    stage.run_mut().script.skips.push(why.to_owned());
    had_no_effect(stage, why);
}

fn had_no_effect(stage: &mut dyn Stage, why: &str) {
    if must_be_refused(stage) {
        stage.run_mut().script.refusal = Some(why.to_owned());
    } else if !stage.plan().forgiving {
        let line = stage.plan().acts.get(stage.run().script.next).map_or(0, |act| act.line);
        fails(stage, line, "step", why.to_owned());
    }
}

/// Records that an act failed. Only the first failure is kept.
fn fails(stage: &mut dyn Stage, line: usize, check: &'static str, what: String) {
    if stage.run().checks.failure().is_none() {
        done(stage, Err(what.clone()));
    }
    let at = if line == 0 { String::new() } else { format!("line {line}: ") };
    let failure = Failure { check, at_ms: stage.at_ms(), node: None, what: format!("{at}{what}") };
    stage.run_mut().checks.fail(failure);
}

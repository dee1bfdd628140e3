//! A run of a cluster: a heap of events, and what becomes of the effects. It is a pure function of the plan.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::plan::{Act, Deed, Script};
use super::{CallOf, Check, Cluster, DiskOf, Effect, Event, Machine, System};
use crate::agenda::Agenda;
use crate::chance::KeyedRng;
use crate::failure::Failure;
use crate::history::{Cargo, Carried, Kind, Loss, MOST, Place, Scribe};
use crate::world::{Counts, Reseed, RunMode, Step, Verdict};

/// The most time that nodes may take to agree after the last fault.
const SETTLE_MS: u64 = 30_000;
/// The time between two checks whether the nodes agree.
const LOOK_MS: u64 = 50;
/// A node that handles more events than this within one millisecond is in an endless loop.
const MOST_AT_ONCE: u32 = 10_000;

/// Labels that keep the random draws for different purposes independent of each other.
const LINK: u64 = 10;
const DISK: u64 = 11;
const CRASH: u64 = 12;

/// A future event. `life` is the number of the node's incarnation that the event belongs to.
enum Happens<M: Machine> {
    Begins(usize),
    Wakes { node: usize, life: u32 },
    Arrives { from: usize, to: usize, message: M::Message, place: Place },
    Written { node: usize, life: u32 },
    Acts(usize),
    Mends { node: usize, cut: u64 },
}

struct Node<M: Machine> {
    machine: Option<M>,
    life: u32,
    disk: Option<M::Disk>,
    /// Writes that are not durable yet.
    writing: VecDeque<M::Disk>,
    written_ms: u64,
    clock_ms: i64,
    cuts: u32,
    /// The last millisecond in which the node handled an event, and how many events it handled then.
    busy: (u64, u32),
}

struct Run<'a, S: System> {
    cluster: &'a Cluster<S>,
    plan: &'a Script<CallOf<S>>,
    chance: KeyedRng,
    reseed: Option<Reseed>,
    at_ms: u64,
    healed: bool,
    nodes: Vec<Node<S::Machine>>,
    agenda: Agenda<Happens<S::Machine>>,
    sent: u64,
    /// Calls that wait for their answers, each with the entry of its step.
    open: BTreeMap<u64, (CallOf<S>, Option<Place>)>,
    check: Box<dyn Check<S::Machine>>,
    failure: Option<Failure>,
    counts: Counts,
    trace: blake3::Hasher,
    steps: Option<Vec<Step>>,
    told: Option<Scribe>,
}

/// Runs a plan.
pub(super) fn run<S: System>(cluster: &Cluster<S>, plan: &Script<CallOf<S>>, how: RunMode) -> Verdict {
    let node = |_| Node {
        machine: None,
        life: 0,
        disk: None,
        writing: VecDeque::new(),
        written_ms: 0,
        clock_ms: 0,
        cuts: 0,
        busy: (0, 0),
    };
    let mut run = Run {
        cluster,
        plan,
        chance: KeyedRng::of(plan.seed, 2),
        reseed: if let RunMode::Reseeded(reseed) = how { Some(reseed) } else { None },
        at_ms: 0,
        healed: false,
        nodes: (0..plan.nodes.len()).map(node).collect(),
        agenda: Agenda::default(),
        sent: 0,
        open: BTreeMap::new(),
        check: cluster.system.check(),
        failure: None,
        counts: Counts::default(),
        trace: blake3::Hasher::new(),
        steps: (how == RunMode::Stepwise).then(Vec::new),
        told: (how == RunMode::WithHistory).then(|| Scribe::new(plan.nodes.clone())),
    };
    let played = catch_unwind(AssertUnwindSafe(|| run.play()));
    let converged_ms = played.unwrap_or_else(|panic| {
        let words = panic.downcast_ref::<&str>().map(|words| (*words).to_owned());
        let words = words.or_else(|| panic.downcast_ref::<String>().cloned());
        run.fail("panic", None, words.unwrap_or_else(|| "a panic without a message".into()));
        None
    });
    if let Some(Failure { check, node, what, .. }) = run.failure.clone() {
        run.tell(node, Kind::Failed { check, what });
    }
    Verdict {
        trace: *run.trace.finalize().as_bytes(),
        counts: run.counts,
        converged_ms,
        reached: Vec::new(),
        history: run.told.map(|told| Box::new(told.history)),
        steps: run.steps.unwrap_or_default(),
        failure: run.failure,
    }
}

impl<S: System> Run<'_, S> {
    /// Plays the plan to its end. Returns the time that the nodes took to agree after the last fault, if they did.
    fn play(&mut self) -> Option<u64> {
        (0..self.nodes.len()).for_each(|node| self.agenda.insert(0, Happens::Begins(node)));
        self.plan.acts.iter().enumerate().for_each(|(at, act)| self.agenda.insert(act.at.ms(), Happens::Acts(at)));
        let healed_ms = self.plan.until.ms().max(self.plan.acts.last().map_or(0, |act| act.at.ms() + 1));
        self.pass_until(healed_ms)?;
        self.heal();
        while self.at_ms < healed_ms + SETTLE_MS {
            self.pass_until(self.at_ms + LOOK_MS)?;
            if self.agree() {
                let after_ms = self.at_ms - healed_ms;
                self.tell(None, Kind::Converged { after_ms });
                let state = self.nodes.first().and_then(|node| node.machine.as_ref()).map(Machine::state)?;
                if let Err(what) = self.check.end(&state) {
                    self.fail("end", None, what);
                }
                return Some(after_ms);
            }
        }
        let held = self.nodes.iter().zip(&self.plan.nodes).map(|(node, name)| match &node.machine {
            Some(machine) => format!("{name} has {:?}", machine.state()),
            None => format!("{name} is down"),
        });
        let what = format!(
            "the nodes have not converged {SETTLE_MS} ms after the last fault: {}",
            held.collect::<Vec<_>>().join(", ")
        );
        self.fail("agreement", None, what);
        None
    }

    /// Runs all events up to this time. Returns `None` once something has failed.
    fn pass_until(&mut self, end_ms: u64) -> Option<()> {
        while self.agenda.next_ms().is_some_and(|at_ms| at_ms <= end_ms) {
            let (at_ms, happens) = self.agenda.pop()?;
            self.at_ms = at_ms;
            if let Some(reseed) = self.reseed.take_if(|reseed| reseed.at_ms <= at_ms) {
                self.chance = self.chance.at(reseed.salt);
            }
            self.happen(happens);
            if self.failure.is_some() {
                return None;
            }
        }
        self.at_ms = end_ms;
        Some(())
    }

    /// Ends all faults: every node runs, every link works, and no message is lost any more.
    fn heal(&mut self) {
        self.healed = true;
        self.tell(None, Kind::Heal);
        for node in 0..self.nodes.len() {
            (self.nodes[node].cuts, self.nodes[node].clock_ms) = (0, 0);
            self.begin(node);
        }
    }

    fn agree(&self) -> bool {
        let is_idle = |node: &Node<S::Machine>| node.writing.is_empty();
        let states: Option<Vec<_>> = self.nodes.iter().map(|node| Some(node.machine.as_ref()?.state())).collect();
        self.nodes.iter().all(is_idle) && states.is_some_and(|all| all.windows(2).all(|pair| pair[0] == pair[1]))
    }

    fn happen(&mut self, happens: Happens<S::Machine>) {
        match happens {
            Happens::Begins(node) => self.begin(node),
            Happens::Wakes { node, life } if self.nodes[node].life == life => self.handle(node, Event::Tick),
            Happens::Written { node, life } if self.nodes[node].life == life => {
                self.nodes[node].disk = self.nodes[node].writing.pop_front();
                self.handle(node, Event::Written);
            }
            Happens::Wakes { .. } | Happens::Written { .. } => {}
            Happens::Arrives { from, to, message, place } => self.arrive((from, to), message, place),
            Happens::Acts(at) => self.act(&self.plan.acts[at]),
            Happens::Mends { node, cut } => {
                if !self.healed {
                    self.nodes[node].cuts -= 1;
                    self.tell(None, Kind::Mended { cut: Some(cut) });
                }
            }
        }
    }

    fn act(&mut self, act: &Act<CallOf<S>>) {
        let Some(node) = self.plan.place(&act.on) else { return };
        let title = match &act.deed {
            Deed::Call(call) => format!("{call:?}"),
            Deed::Crash(lasts) => format!("crash for {lasts}"),
            Deed::Cut(lasts) => format!("isolate for {lasts}"),
            Deed::Clock(by) => format!("set the clock offset to {by}"),
        };
        let asked = matches!(act.deed, Deed::Call(_));
        let step = self.tell(Some(node), Kind::Step { title, fault: !asked, asked });
        self.counts.faults += u64::from(!asked);
        match &act.deed {
            Deed::Call(call) => self.call(node, call.clone(), step),
            Deed::Crash(lasts) => {
                self.crash(node);
                self.agenda.insert(self.at_ms + lasts.ms(), Happens::Begins(node));
            }
            Deed::Cut(lasts) => {
                self.nodes[node].cuts += 1;
                let others = (0..self.nodes.len()).filter(|other| *other != node);
                let links = others.flat_map(|other| [(node, other), (other, node)]).collect();
                let cut = self.scribe().map_or(0, |told| told.cut(None, links));
                self.agenda.insert(self.at_ms + lasts.ms(), Happens::Mends { node, cut });
            }
            Deed::Clock(by) => {
                self.nodes[node].clock_ms = by.0;
                self.tell(Some(node), Kind::Clock { offset_ms: by.0, jumped: true });
            }
        }
    }

    fn call(&mut self, node: usize, call: CallOf<S>, step: Option<Place>) {
        self.counts.calls += 1;
        if self.nodes[node].machine.is_none() {
            return;
        }
        self.check.asked(&call);
        let number = self.counts.calls;
        self.open.insert(number, (call.clone(), step));
        self.handle(node, Event::Call { number, call });
    }

    fn begin(&mut self, node: usize) {
        if self.nodes[node].machine.is_some() {
            return;
        }
        let (Cluster { system, bug }, place) = (self.cluster, (node, self.nodes.len()));
        let disk: Option<DiskOf<S>> = self.nodes[node].disk.clone();
        self.nodes[node].machine = Some(system.begin(place, disk, *bug));
        self.nodes[node].life += 1;
        self.tell(Some(node), Kind::Up { kept: true });
        self.handle(node, Event::Begins);
    }

    /// Ends the process. Of the writes under way only the first ones reach the disk, perhaps none.
    fn crash(&mut self, node: usize) {
        let chance = self.chance.at(CRASH).at(node as u64).at(u64::from(self.nodes[node].life));
        let place = &mut self.nodes[node];
        if place.machine.take().is_none() {
            return;
        }
        place.life += 1;
        place.written_ms = 0;
        let kept = chance.below(place.writing.len() as u64 + 1) as usize;
        place.disk = place.writing.drain(..).take(kept).last().or(place.disk.take());
        self.tell(Some(node), Kind::Down);
    }

    /// Hands an event to a node, and carries out the effects.
    fn handle(&mut self, node: usize, event: Event<S::Machine>) {
        let place = &mut self.nodes[node];
        let Some(machine) = place.machine.as_mut() else { return };
        place.busy = (self.at_ms, if place.busy.0 == self.at_ms { place.busy.1 + 1 } else { 0 });
        if place.busy.1 > MOST_AT_ONCE {
            return self.fail(
                "world",
                Some(node),
                "the node is stuck in an event loop without advancing time".into(),
            );
        }
        self.counts.events += 1;
        self.counts.ticks += u64::from(matches!(event, Event::Tick));
        let from = if let Event::Message { from, .. } = &event { Some(*from) } else { None };
        let now_ms = self.at_ms.saturating_add_signed(place.clock_ms);
        let effects = machine.handle(now_ms, event);
        if let Some(told) = &mut self.told {
            let state = blake3::hash(format!("{:?}", machine.state()).as_bytes());
            let is_new = told.holds(node, Some(*state.as_bytes()));
            if let Some(from) = from.filter(|_| is_new) {
                self.tell(Some(node), Kind::Merged { from, what: "merge changes".into(), full: false, way: 0 });
            }
        }
        effects.into_iter().for_each(|effect| self.carry_out(node, effect));
    }

    fn carry_out(&mut self, node: usize, effect: Effect<S::Machine>) {
        match effect {
            Effect::Send { to, message } => self.send((node, to), message),
            Effect::Wake { at_ms } => {
                let (life, clock_ms) = (self.nodes[node].life, self.nodes[node].clock_ms);
                let at_ms = at_ms.saturating_add_signed(-clock_ms).max(self.at_ms);
                self.agenda.insert(at_ms, Happens::Wakes { node, life });
            }
            Effect::Write(disk) => {
                self.step(node, "writes");
                let place = &mut self.nodes[node];
                place.writing.push_back(disk);
                let chance = self.chance.at(DISK).at(node as u64).at(self.counts.events);
                let takes_ms = chance.between(1, self.plan.weather.commit.ms().max(1));
                // Writes become durable in the order in which they were requested.
                place.written_ms = place.written_ms.max(self.at_ms + takes_ms);
                self.agenda.insert(place.written_ms, Happens::Written { node, life: place.life });
            }
            Effect::Answer { number, answer } => {
                self.step(node, &format!("answers {answer:?}"));
                let Some((call, step)) = self.open.remove(&number) else { return };
                self.tell(Some(node), Kind::Answer { what: format!("{call:?}: {answer:?}"), step });
                if let Err(what) = self.check.answered(&call, &answer) {
                    self.fail("answers", Some(node), what);
                }
            }
        }
    }

    fn send(&mut self, (from, to): (usize, usize), message: <S::Machine as Machine>::Message) {
        self.sent += 1;
        let text = format!("{message:?}");
        self.step(from, &format!("sends n{} {text}", to + 1));
        let weather = self.plan.weather;
        let chance = self.chance.at(LINK).at((from * 1000 + to) as u64).at(self.sent);
        let is_healed = self.healed;
        let rough = |purpose: u64, rate: u64| !is_healed && chance.at(purpose).permille(rate);
        let carried = Carried { what: text, cargo: Cargo::Changes, items: Vec::new() };
        let place = self.scribe().map_or(MOST, |told| told.sent((from, to), carried, None));
        if rough(1, weather.lost) {
            return self.lose(place, Loss::Weather);
        }
        if rough(2, weather.twice) {
            let late_ms = self.at_ms + chance.at(3).below(500);
            self.agenda.insert(late_ms, Happens::Arrives { from, to, message: message.clone(), place: MOST });
        }
        let at_ms = self.at_ms + chance.at(4).between(1, weather.latency.ms().max(1));
        self.agenda.insert(at_ms, Happens::Arrives { from, to, message, place });
    }

    fn arrive(&mut self, (from, to): (usize, usize), message: <S::Machine as Machine>::Message, place: Place) {
        if self.nodes[from].cuts + self.nodes[to].cuts > 0 {
            return self.lose(place, Loss::Cut);
        }
        if self.nodes[to].machine.is_none() {
            return self.lose(place, Loss::Down);
        }
        self.counts.delivered += 1;
        self.scribe().into_iter().for_each(|told| told.arrived(place));
        self.handle(to, Event::Message { from, message });
    }

    fn lose(&mut self, message: Place, loss: Loss) {
        self.scribe().into_iter().for_each(|told| told.lost(message, loss));
    }

    /// Adds what a node did to the trace.
    fn step(&mut self, node: usize, what: &str) {
        let what = format!("{:>4}.{:03} n{} {what}", self.at_ms / 1000, self.at_ms % 1000, node + 1);
        self.trace.update(what.as_bytes());
        if let Some(steps) = &mut self.steps {
            steps.push(Step { what, hash: *self.trace.finalize().as_bytes() });
        }
    }

    fn tell(&mut self, node: Option<usize>, kind: Kind) -> Option<Place> {
        let told = self.scribe()?;
        if let (Some(node), Kind::Down) = (node, &kind) {
            told.holds(node, None);
        }
        Some(told.entry(node, kind, Vec::new()))
    }

    /// The writer of the run's history, set to the present time.
    fn scribe(&mut self) -> Option<&mut Scribe> {
        let told = self.told.as_mut()?;
        told.now_ms = self.at_ms;
        Some(told)
    }

    fn fail(&mut self, check: &'static str, node: Option<usize>, what: String) {
        let at_ms = self.at_ms;
        self.failure.get_or_insert(Failure { check, at_ms, node, what });
    }
}

//! Performs the steps of a plan, and ends their faults.

use std::collections::BTreeSet;

use super::{Run, ScheduledEvent};
use crate::cluster::simulation::SimulationKind;
use crate::cluster::{Action, CallOf, System};
use crate::faults::{self, Clock, Link};
use crate::history::{HistoryEvent, Index, Severity};
use crate::report::skipped;
use crate::span::Span;

/// Each node has one backup.
const BACKUP_NAME: &str = "latest";

/// The end of a fault.
pub(super) enum FaultEnd {
    Cut { links: Vec<Link>, number: u64 },
    Pause { node: usize, number: u64 },
    Freeze { node: usize },
    SlowDisk { node: usize, by_ms: u64 },
}

impl<S: System> Run<'_, S> {
    pub(super) fn perform_step(&mut self, index: usize) {
        let (plan, step) = (self.plan, &self.plan.steps[index]);
        let node = step.on.as_ref().and_then(|name| plan.index_of(name));
        let (fault, asked) = (step.action.is_fault(), matches!(step.action, Action::Call(_)));
        if node.is_none() && !step.action.is_between_nodes() {
            return;
        }
        self.counts.faults += u64::from(fault);
        let entry = self.record_event(node, || HistoryEvent::Step { title: step.action.to_string(), fault, asked });
        if let Some((log, entry)) = self.log.as_mut().zip(entry) {
            log.steps.insert(index, entry);
        }
        let indices = |names: &[String]| names.iter().filter_map(|name| plan.index_of(name)).collect::<Vec<_>>();
        match (&step.action, node) {
            (Action::Partition { groups, lasts }, _) => {
                let groups: Vec<_> = groups.iter().map(|group| indices(group)).collect();
                let grouped: BTreeSet<&usize> = groups.iter().flatten().collect();
                let mut links = faults::partition(&groups, self.nodes.len());
                links.retain(|(from, to)| grouped.contains(from) && grouped.contains(to));
                self.cut_links(links, *lasts);
            }
            (Action::OneWay { from, to, lasts }, _) => {
                self.cut_links(faults::one_way(&indices(from), &indices(to)), *lasts)
            }
            (action, Some(node)) => self.perform_on_node(node, action, index, entry),
            (_, None) => {}
        }
    }

    fn perform_on_node(&mut self, node: usize, action: &Action<CallOf<S>>, index: usize, entry: Option<Index>) {
        let (at_ms, state) = (self.at_ms, &mut self.nodes[node]);
        match action {
            Action::Call(call) => self.send_request(node, call.clone(), entry, false),
            Action::Crash(lasts) => self.crash(node, index, lasts.ms()),
            Action::CrashAfter { next, lasts } => state.armed.push((*next, index, lasts.ms())),
            Action::Pause(_) if self.machines[node].is_none() => {
                self.skip_step(node, action, entry, "the node is down")
            }
            Action::Pause(lasts) => {
                let (was_paused, number) = (state.pause.is_paused(), state.pause.begin());
                self.end_after(*lasts, FaultEnd::Pause { node, number });
                if !was_paused {
                    self.record_event(Some(node), || HistoryEvent::Paused);
                }
            }
            Action::Isolate(lasts) => {
                let mut links = faults::isolate(node, self.nodes.len());
                links.extend((self.world.rules == SimulationKind::Basic).then_some((node, node)));
                self.cut_links(links, *lasts);
            }
            Action::Clock(by) => {
                // A clock that is set to a negative time would stand still at 0, and so would its timers.
                let offset_ms =
                    if self.world.rules == SimulationKind::Full { by.0.max(-(at_ms as i64)) } else { by.0 };
                let ppm = state.drift_ppm;
                self.set_clock(node, offset_ms, ppm);
                self.record_event(Some(node), || HistoryEvent::Clock { offset_ms, jumped: true });
            }
            Action::Drift(ppm) => self.set_clock(node, self.offset_ms(node), *ppm),
            Action::FreezeClock(lasts) => {
                let (reading_ms, end_ms) = state.frozen.unwrap_or((state.clock.read(at_ms), 0));
                state.frozen = Some((reading_ms, end_ms.max(at_ms + lasts.ms())));
                self.end_after(*lasts, FaultEnd::Freeze { node });
            }
            Action::SlowDisk { by, lasts } => {
                state.disk.delays_ms.push(by.ms());
                self.end_after(*lasts, FaultEnd::SlowDisk { node, by_ms: by.ms() });
            }
            Action::FailWrites(lasts) => state.disk.failing = (index, state.disk.failing.1.max(at_ms + lasts.ms())),
            Action::BackUp => state.disk.store.back_up(BACKUP_NAME),
            Action::Restore(_) if !state.disk.store.has_backup(BACKUP_NAME) => {
                self.skip_step(node, action, entry, "no backup")
            }
            Action::LoseDisk(lasts) | Action::Restore(lasts) => {
                self.crash(node, index, lasts.ms());
                let disk = &mut self.nodes[node].disk;
                disk.is_replaced = true;
                match action {
                    Action::Restore(_) => drop(disk.store.restore(BACKUP_NAME)),
                    _ => disk.store.wipe(),
                }
            }
            Action::Partition { .. } | Action::OneWay { .. } => {}
        }
    }

    fn skip_step(&mut self, node: usize, action: &Action<CallOf<S>>, entry: Option<Index>, reason: &str) {
        if let Some(step) = entry {
            let why = format!("{}{reason}", skipped::PREFIX);
            self.record_event(Some(node), || HistoryEvent::Vain { what: action.to_string(), why, step });
        }
    }

    fn cut_links(&mut self, links: Vec<Link>, lasts: Span) {
        self.cut.add(&links);
        let between_nodes = || links.iter().copied().filter(|(from, to)| from != to).collect();
        let number = self.log.as_mut().map_or(0, |log| log.scribe.record_cut(None, between_nodes()));
        self.end_after(lasts, FaultEnd::Cut { links, number });
    }

    fn offset_ms(&self, node: usize) -> i64 {
        self.nodes[node].clock.read(self.at_ms) as i64 - self.at_ms as i64
    }

    /// Gives a clock this offset now, and this drift from now on. A frozen clock shows them when the freeze ends.
    fn set_clock(&mut self, node: usize, offset_ms: i64, drift_ppm: i64) {
        let state = &mut self.nodes[node];
        let drifted_ms = Clock::new(0, 0, drift_ppm).read(self.at_ms) as i64 - self.at_ms as i64;
        state.clock = match self.world.rules {
            SimulationKind::Basic => Clock::default(),
            SimulationKind::Full => Clock::new(0, offset_ms - drifted_ms, drift_ppm),
        };
        state.clock.step(if self.world.rules == SimulationKind::Basic { offset_ms } else { 0 });
        state.drift_ppm = drift_ppm;
    }

    fn end_after(&mut self, lasts: Span, end: FaultEnd) {
        self.agenda.insert(self.at_ms + lasts.ms(), ScheduledEvent::FaultEnd(end));
    }

    pub(super) fn end_fault(&mut self, end: FaultEnd) {
        if self.is_healed {
            return;
        }
        match end {
            FaultEnd::Cut { links, number } => {
                self.cut.remove(&links);
                self.record_event(None, || HistoryEvent::Mended { cut: Some(number) });
            }
            FaultEnd::Pause { node, number } => {
                if let Some(queued) = self.nodes[node].pause.end(number) {
                    self.resume(node, queued);
                }
            }
            FaultEnd::Freeze { node } => {
                if self.nodes[node].frozen.take_if(|(_, end_ms)| *end_ms <= self.at_ms).is_some() {
                    self.record_event(Some(node), || HistoryEvent::Noted {
                        what: "the clock runs again".into(),
                        weight: Severity::News,
                    });
                }
            }
            FaultEnd::SlowDisk { node, by_ms } => {
                let delays_ms = &mut self.nodes[node].disk.delays_ms;
                delays_ms.iter().position(|delay_ms| *delay_ms == by_ms).map(|index| delays_ms.swap_remove(index));
            }
        }
    }

    /// Ends all faults: every node runs, every link and disk works, and every clock is correct.
    pub(super) fn heal_all_faults(&mut self) {
        self.is_healed = true;
        self.record_event(None, || HistoryEvent::Heal);
        self.record_event(None, || HistoryEvent::Mended { cut: None });
        self.cut.clear();
        for node in 0..self.nodes.len() {
            if self.nodes[node].now_ms(self.at_ms) != self.at_ms {
                self.record_event(Some(node), || HistoryEvent::Clock { offset_ms: 0, jumped: false });
            }
            let state = &mut self.nodes[node];
            (state.clock, state.frozen, state.down_until_ms) = (Clock::default(), None, 0);
            state.armed.clear();
            self.heal_disk(node);
            if let Some(queued) = self.nodes[node].pause.end_all() {
                self.resume(node, queued);
            }
            self.start(node);
        }
    }
}

//! Executes the steps of a simulation plan: sends client requests, injects faults, and ends each fault when its time
//! is up.

use std::collections::BTreeSet;

use super::{Run, ScheduledEvent};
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
        let node = step.on.as_ref().and_then(|name| plan.node_index(name));
        let (fault, asked) = (step.action.is_fault(), matches!(step.action, Action::Call(_)));
        if node.is_none() && !step.action.is_between_nodes() {
            return;
        }
        self.counts.faults += u64::from(fault);
        let entry = self.record_event(node, || HistoryEvent::Step { title: step.action.to_string(), fault, asked });
        if let Some((log, entry)) = self.recorder.as_mut().zip(entry) {
            log.steps.insert(index, entry);
        }
        let indices = |names: &[String]| names.iter().filter_map(|name| plan.node_index(name)).collect::<Vec<_>>();
        match (&step.action, node) {
            (Action::Partition { groups, lasts: duration }, _) => {
                let groups: Vec<_> = groups.iter().map(|group| indices(group)).collect();
                let grouped: BTreeSet<&usize> = groups.iter().flatten().collect();
                let mut links = faults::partition(&groups, self.nodes.len());
                // A node that is in no group keeps all its links.
                links.retain(|(from, to)| grouped.contains(from) && grouped.contains(to));
                self.cut_links(links, *duration);
            }
            (Action::OneWay { from, to, lasts: duration }, _) => {
                self.cut_links(faults::one_way(&indices(from), &indices(to)), *duration)
            }
            (action, Some(node)) => self.perform_on_node(node, action, index, entry),
            (_, None) => {}
        }
    }

    fn perform_on_node(&mut self, node: usize, action: &Action<CallOf<S>>, index: usize, entry: Option<Index>) {
        let (at_ms, state) = (self.at_ms, &mut self.nodes[node]);
        match action {
            Action::Call(call) => self.send_request(node, call.clone(), entry, false),
            Action::Crash(duration) => self.crash(node, index, duration.ms()),
            Action::CrashAfter { next, lasts: duration } => state.armed_crashes.push((*next, index, duration.ms())),
            Action::Pause(_) if self.machines[node].is_none() => {
                self.skip_step(node, action, entry, "the node is down")
            }
            Action::Pause(duration) => {
                let (was_paused, number) = (state.pause.is_paused(), state.pause.begin());
                self.schedule_fault_end(*duration, FaultEnd::Pause { node, number });
                if !was_paused {
                    self.record_event(Some(node), || HistoryEvent::Paused);
                }
            }
            Action::Isolate(duration) => self.cut_links(faults::isolate(node, self.nodes.len()), *duration),
            Action::Clock(by) => {
                // A clock that is set to a negative time would stand still at 0, and so would its timers.
                let offset_ms = by.0.max(-(at_ms as i64));
                let ppm = state.drift_ppm;
                self.set_clock(node, offset_ms, ppm);
                self.record_event(Some(node), || HistoryEvent::Clock { offset_ms, jumped: true });
            }
            Action::Drift(ppm) => self.set_clock(node, self.clock_offset_ms(node), *ppm),
            Action::FreezeClock(duration) => {
                let (reading_ms, end_ms) = state.frozen_clock.unwrap_or((state.clock.read(at_ms), 0));
                state.frozen_clock = Some((reading_ms, end_ms.max(at_ms + duration.ms())));
                self.schedule_fault_end(*duration, FaultEnd::Freeze { node });
            }
            Action::SlowDisk { by, lasts: duration } => {
                state.disk.delays_ms.push(by.ms());
                self.schedule_fault_end(*duration, FaultEnd::SlowDisk { node, by_ms: by.ms() });
            }
            Action::FailWrites(duration) => {
                state.disk.failing = (index, state.disk.failing.1.max(at_ms + duration.ms()))
            }
            Action::BackUp => state.disk.store.back_up(BACKUP_NAME),
            Action::Restore(_) if !state.disk.store.has_backup(BACKUP_NAME) => {
                self.skip_step(node, action, entry, "no backup")
            }
            Action::LoseDisk(duration) | Action::Restore(duration) => {
                self.crash(node, index, duration.ms());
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
            let explanation = format!("{}{reason}", skipped::PREFIX);
            self.record_event(Some(node), || HistoryEvent::Vain { what: action.to_string(), why: explanation, step });
        }
    }

    fn cut_links(&mut self, links: Vec<Link>, duration: Span) {
        self.cut_links.add(&links);
        let between_nodes = || links.iter().copied().filter(|(from, to)| from != to).collect();
        let number = self.recorder.as_mut().map_or(0, |log| log.scribe.record_cut(None, between_nodes()));
        self.schedule_fault_end(duration, FaultEnd::Cut { links, number });
    }

    fn clock_offset_ms(&self, node: usize) -> i64 {
        self.nodes[node].clock.read(self.at_ms) as i64 - self.at_ms as i64
    }

    /// Gives a clock this offset now, and this drift from now on. A frozen clock shows them when the freeze ends.
    fn set_clock(&mut self, node: usize, offset_ms: i64, drift_ppm: i64) {
        let state = &mut self.nodes[node];
        let drifted_ms = Clock::new(0, 0, drift_ppm).read(self.at_ms) as i64 - self.at_ms as i64;
        state.clock = Clock::new(0, offset_ms - drifted_ms, drift_ppm);
        state.drift_ppm = drift_ppm;
    }

    fn schedule_fault_end(&mut self, duration: Span, end: FaultEnd) {
        self.event_queue.insert(self.at_ms + duration.ms(), ScheduledEvent::FaultEnd(end));
    }

    pub(super) fn end_fault(&mut self, end: FaultEnd) {
        if self.is_healed {
            // Healing has already ended every fault.
            return;
        }
        self.begin_convergence();
        match end {
            FaultEnd::Cut { links, number } => {
                self.cut_links.remove(&links);
                self.record_event(None, || HistoryEvent::Mended { cut: Some(number) });
            }
            FaultEnd::Pause { node, number } => {
                if let Some(queued) = self.nodes[node].pause.end(number) {
                    self.resume(node, queued);
                }
            }
            FaultEnd::Freeze { node } => {
                // Freezes can overlap, and the clock runs again only when the last one ends.
                if self.nodes[node].frozen_clock.take_if(|(_, end_ms)| *end_ms <= self.at_ms).is_some() {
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
        self.begin_convergence();
        self.record_event(None, || HistoryEvent::Heal);
        self.record_event(None, || HistoryEvent::Mended { cut: None });
        self.cut_links.clear();
        for node in 0..self.nodes.len() {
            if self.nodes[node].now_ms(self.at_ms) != self.at_ms {
                self.record_event(Some(node), || HistoryEvent::Clock { offset_ms: 0, jumped: false });
            }
            let state = &mut self.nodes[node];
            (state.clock, state.frozen_clock, state.down_until_ms) = (Clock::default(), None, 0);
            state.armed_crashes.clear();
            self.heal_disk(node);
            if let Some(queued) = self.nodes[node].pause.end_all() {
                self.resume(node, queued);
            }
            self.start(node);
        }
    }
}

//! Explains what led to the failure of a simulated cluster run, as a list of sentences.
//!
//! The explanation has two sources. Rerunning the plan with one fault removed at a time finds the latest faults that
//! the failure requires. And from each node that the failure names, messages and writes are traced back to the events
//! that caused them.

use std::collections::BTreeMap;

use super::run::{HandledEvent, Outage, RunRecorder, truncate_text};
use super::{Action, Schedule};
use crate::failure::Failure;
use crate::history::{History, HistoryEvent, Index, MAX_ENTRIES};
use crate::report::describe;
use crate::report::story::Sentence;
use crate::span::Span;
use crate::world::Verdict;

/// The maximum number of faults that are deleted in turn, each at the cost of one run.
const MAX_FAULT_REMOVAL_RUNS: usize = 40;
/// The maximum number of necessary faults in an explanation.
const MAX_FAULTS: usize = 3;
/// The maximum length of a chain of events.
const MAX_CAUSAL_HOPS: usize = 4;
/// The maximum number of nodes that are traced.
const MAX_TRACED_NODES: usize = 3;
/// The maximum number of earlier responses in an explanation.
const MAX_RESPONSES: usize = 2;
/// The maximum length of a message or a field in a sentence, in characters.
const MAX_TEXT_CHARS: usize = 120;

struct ClusterFailureExplainer<'a> {
    history: &'a History,
    log: &'a RunRecorder,
    /// The sentences by their position: the number of entries before them, and then the index of the event. An entry
    /// follows the events at its position.
    sentences: BTreeMap<(Index, usize), Sentence>,
}

/// The events that led to the failure of a run. `rerun` returns the failure of another plan.
pub(super) fn explain_failure<C: Clone>(
    plan: &Schedule<C>,
    verdict: &Verdict,
    log: &RunRecorder,
    rerun: impl Fn(&Schedule<C>) -> Option<Failure>,
) -> Vec<Sentence> {
    let (Some(failure), Some(history)) = (&verdict.failure, verdict.history.as_deref()) else { return Vec::new() };
    let mut builder = ClusterFailureExplainer { history, log, sentences: BTreeMap::new() };
    let faults = necessary_faults(plan, log, failure, &rerun);
    faults
        .iter()
        .for_each(|step| builder.add_fault(*step, matches!(plan.steps[*step].action, Action::CrashAfter { .. })));
    let nodes = affected_nodes(history, failure);
    match failure.check {
        "liveness" | "agreement" => builder.describe_stall(failure, &nodes),
        // The last recorded changes are not those that led to the failure.
        _ if log.handled.len() == MAX_ENTRIES => {}
        _ => nodes.iter().for_each(|node| builder.add_node_trace(*node, failure)),
    }
    match failure.check {
        "answers" => builder.add_responses(failure.at_ms),
        "end" => builder.add_responses(plan.heal_time_ms()),
        _ => {}
    }
    let mut sentences: Vec<Sentence> = builder.sentences.into_values().collect();
    let mut fault_free = Schedule { conditions: Default::default(), ..plan.clone() };
    fault_free.steps.retain(|step| !step.action.is_fault());
    if faults.is_empty() && rerun(&fault_free).is_some_and(|other| other.check == failure.check) {
        sentences.insert(0, timed_sentence(0, "The run also fails without any fault.", Vec::new()));
    }
    if history.left_out > 0 || log.handled.len() == MAX_ENTRIES {
        let text = "This explanation is incomplete, because the run is too long to record. Shrink the plan first.";
        sentences.push(timed_sentence(failure.at_ms, text, Vec::new()));
    }
    let node = failure.node.map_or(String::new(), |node| format!("{}: ", history.node(node)));
    let entry = history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::Failed { .. }));
    let text = format!("{node}FAILS {}: {}", failure.check, failure.what);
    sentences.push(timed_sentence(failure.at_ms, &text, entry.into_iter().collect()));
    sentences
}

/// The indices of the latest faults without which the run does not fail the same check.
fn necessary_faults<C: Clone>(
    plan: &Schedule<C>,
    log: &RunRecorder,
    failure: &Failure,
    rerun: &impl Fn(&Schedule<C>) -> Option<Failure>,
) -> Vec<usize> {
    // A triggered crash takes effect later than its step, or never.
    let position = |(step, entry): (&usize, &Index)| match plan.steps[*step].action {
        Action::CrashAfter { .. } => Some((*step_outages(log, *step).next()?.entries.first()?, *step)),
        ref action => action.is_fault().then_some((*entry, *step)),
    };
    let mut faults: Vec<(Index, usize)> = log.steps.iter().filter_map(position).collect();
    faults.sort_unstable();
    let is_necessary = |step: &usize| {
        // Fixing the heal time keeps the deletion of the last step from moving it.
        let mut without = Schedule { until: Span::from_ms(plan.heal_time_ms()), ..plan.clone() };
        without.steps.remove(*step);
        rerun(&without).is_none_or(|other| other.check != failure.check)
    };
    faults
        .iter()
        .rev()
        .take(MAX_FAULT_REMOVAL_RUNS)
        .map(|(_, step)| *step)
        .filter(is_necessary)
        .take(MAX_FAULTS)
        .collect()
}

fn step_outages(log: &RunRecorder, step: usize) -> impl Iterator<Item = &Outage> {
    log.outages.iter().filter(move |outage| outage.step == step)
}

/// The node at which the run failed, and the nodes that the failure's text names.
fn affected_nodes(history: &History, failure: &Failure) -> Vec<usize> {
    let words: Vec<&str> = failure.what.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '_').collect();
    let is_named = |node: &usize| failure.node != Some(*node) && words.contains(&history.node(*node));
    failure.node.into_iter().chain((0..history.nodes.len()).filter(is_named)).take(MAX_TRACED_NODES).collect()
}

fn timed_sentence(at_ms: u64, text: &str, entries: Vec<Index>) -> Sentence {
    Sentence { text: format!("{}  {text}", describe::seconds(at_ms)), entries, messages: Vec::new() }
}

impl ClusterFailureExplainer<'_> {
    /// Adds a necessary fault.
    fn add_fault(&mut self, step: usize, is_triggered: bool) {
        const REQUIRED_FAULT_SUFFIX: &str = " (the failure requires this fault)";
        let Some(outage) = step_outages(self.log, step).last() else {
            return self.add_entry(self.log.steps[&step], REQUIRED_FAULT_SUFFIX);
        };
        if !is_triggered {
            self.add_entry(self.log.steps[&step], "");
        }
        self.add_outage(outage, REQUIRED_FAULT_SUFFIX);
    }

    /// Adds a crash, with what the node did before it, what it lost, and what it did next.
    fn add_outage(&mut self, outage: &Outage, remark: &str) {
        let (before, after) = self.log.handled.split_at(outage.handled);
        let is_change = |handled: &HandledEvent| handled.node == outage.node && handled.changes.is_some();
        let (last_change, next_change) = (before.iter().rposition(is_change), after.iter().position(is_change));
        let last = before.iter().rposition(|handled| handled.node == outage.node);
        for index in [last_change, last, next_change.map(|index| before.len() + index)].into_iter().flatten() {
            self.add_event(index);
        }
        for entry_index in &outage.entries {
            let is_crash =
                self.history.entries.get(*entry_index).is_some_and(|entry| entry.kind == HistoryEvent::Down);
            self.add_entry(*entry_index, if is_crash { remark } else { "" });
        }
    }

    /// Adds the chain of events that led to a node's last change, and the event at which the run failed.
    fn add_node_trace(&mut self, node: usize, failure: &Failure) {
        let handled = &self.log.handled;
        let is_failing = |event: &HandledEvent| failure.node == Some(node) && event.at_ms == failure.at_ms;
        let last_change = handled.iter().rposition(|event| event.node == node && event.changes.is_some());
        let failing = handled.iter().rposition(|event| event.node == node && is_failing(event));
        [last_change, failing].into_iter().flatten().for_each(|index| self.add_causal_chain(index));
    }

    /// Adds an event with the events that caused it.
    fn add_causal_chain(&mut self, last: usize) {
        let handled = &self.log.handled;
        for index in std::iter::successors(Some(last), |index| handled[*index].cause).take(MAX_CAUSAL_HOPS) {
            self.add_event(index);
            self.add_preceding_crash(index);
        }
    }

    /// Adds the node's latest crash if this event is its first change after the restart. The experiments miss a crash
    /// that another step would replace.
    fn add_preceding_crash(&mut self, index: usize) {
        let (log, event) = (self.log, &self.log.handled[index]);
        let latest = log.outages.iter().rfind(|outage| outage.node == event.node && outage.handled <= index);
        let is_change = |other: &HandledEvent| other.node == event.node && other.changes.is_some();
        if let Some(outage) = latest.filter(|outage| !log.handled[outage.handled..index].iter().any(is_change)) {
            self.add_outage(outage, "");
        }
    }

    /// Adds the last responses before this time, which a wrong response or final state contradicts.
    fn add_responses(&mut self, before_ms: u64) {
        let events = self.log.handled.iter().enumerate().rev();
        let earlier = events.filter(|(_, event)| event.has_responded && event.at_ms < before_ms);
        earlier.take(MAX_RESPONSES).for_each(|(index, _)| self.add_event(index));
    }

    /// Describes a cluster that makes no progress: its traffic after the heal, and where its nodes stand.
    fn describe_stall(&mut self, failure: &Failure, nodes: &[usize]) {
        let (history, end) = (self.history, self.history.entries.len());
        let Some(heal) = history.entries.iter().position(|entry| entry.kind == HistoryEvent::Heal) else { return };
        let later = &history.entries[heal..];
        let requests =
            later.iter().filter(|entry| matches!(entry.kind, HistoryEvent::Step { asked: true, .. })).count();
        let responses = later.iter().filter(|entry| matches!(entry.kind, HistoryEvent::Answer { .. })).count();
        let messages = history.messages.iter().filter(|message| message.sent_after > heal).count();
        let traffic = format!(". After this: {messages} messages, {requests} requests, {responses} responses");
        self.add_entry(heal, &traffic);
        for node in if nodes.is_empty() { &[0] } else { nodes } {
            let change = self.log.handled.iter().rposition(|event| event.node == *node && event.changes.is_some());
            change.into_iter().for_each(|index| self.add_causal_chain(index));
            let changed = self.log.details.states.iter().rfind(|change| change.node == *node);
            let since = describe::seconds(changed.map_or(0, |change| change.at.at_ms));
            let timers = if self.log.timers[*node] == 0 { " It has no pending timer." } else { "" };
            let fields = self.log.fields[*node].iter();
            let fields: Vec<_> =
                fields.map(|(name, value)| format!("{name} {}", truncate_text(value, MAX_TEXT_CHARS))).collect();
            let text =
                format!("{} has not changed since {since}: {}.{timers}", history.node(*node), fields.join(", "));
            self.sentences.insert((end, *node), timed_sentence(failure.at_ms, &text, Vec::new()));
        }
    }

    fn add_entry(&mut self, index: Index, remark: &str) {
        let Some(entry) = self.history.entries.get(index) else { return };
        let node = entry.node.map_or(String::new(), |node| format!("{}: ", self.history.node(node)));
        let text = format!("{node}{}{remark}.", describe::entry(self.history, entry));
        self.sentences.entry((index, usize::MAX)).or_insert_with(|| timed_sentence(entry.at_ms, &text, vec![index]));
    }

    /// Adds a handled event, as in "n3 receives Vote from n1: term 1 → 2. It writes term 2."
    fn add_event(&mut self, index: usize) {
        let handled = &self.log.handled[index];
        let mut text = format!("{} {}", self.history.node(handled.node), handled.event);
        text += &handled.changes.as_ref().map_or(".".into(), |(changes, _)| format!(": {changes}."));
        let effects: Vec<String> = handled.effects.iter().cloned().chain(self.describe_sends(handled)).collect();
        if !effects.is_empty() {
            text += &format!(" It {}.", effects.join("; "));
        }
        let entries =
            handled.changes.iter().map(|(_, entry)| *entry).filter(|entry| *entry < self.history.entries.len());
        let mut sentence = timed_sentence(handled.at_ms, &text, entries.collect());
        sentence.messages.extend(handled.message.filter(|message| *message < self.history.messages.len()));
        self.sentences.insert((handled.position, index), sentence);
    }

    /// The first few messages of an event. A broadcast counts as one.
    fn describe_sends(&self, handled: &HandledEvent) -> impl Iterator<Item = String> {
        let mut sends: Vec<(&str, Vec<&str>)> = Vec::new();
        for message in handled.sent.iter().filter_map(|index| self.history.messages.get(*index)) {
            let receiver = self.history.node(message.to);
            match sends.iter_mut().find(|(what, _)| *what == message.carried.what) {
                Some((_, receivers)) => receivers.push(receiver),
                None => sends.push((&message.carried.what, vec![receiver])),
            }
        }
        let text = |(what, to): (&str, Vec<&str>)| {
            format!("sends {} to {}", truncate_text(what, MAX_TEXT_CHARS), to.join(", "))
        };
        sends.into_iter().take(2).map(text)
    }
}

//! Renders a run as a text timeline. Each event has one line, followed by a letter for each node's state, so that
//! convergence is visible. It prints no raw bytes or random IDs, so identical runs have identical timelines.

mod replication;
mod restarts;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use self::replication::{MergeRole, Replication, merge_roles, node_list};
use self::restarts::{RowEdits, row_edits};
use super::{describe, skipped};
use crate::history::{Entry, History, HistoryEvent, Index, Severity};

/// How much of a run the timeline shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DetailLevel {
    /// The same as `Usual`, without refused messages and steps that had no effect.
    Brief,
    /// Everything except messages, failed gossip rounds and routine events. Routine replication, restarts,
    /// repeated events and many skipped steps are folded into one line each.
    Usual,
    /// Every entry and every message of the history, without folding.
    All,
}

/// A text is wrapped if it is wider than this, in characters.
const MAX_TEXT_WIDTH: usize = 64;
/// A folded row shows its duration if it covers at least this much time.
const MIN_SHOWN_DURATION_MS: u64 = 100;
/// Merges that are further apart than this get separate rows, so that slow replication remains visible.
const MAX_REPLICATION_ROW_MS: u64 = 1_000;
/// Rejections are folded across other rows for at most this long.
const MAX_REJECTION_ROW_MS: u64 = 10_000;
/// The reason for a rejection that its name does not explain, and the explanation that its first row gets.
const STALE: &str = "stale";
const STALE_EXPLANATION: &str = " (dated before the receiver's start, or outside its clock window)";
/// The state of a node that is down.
const DOWN: &str = "·";

/// One line of the timeline. A folded line has the time and the states of its last event.
#[derive(Default)]
struct TimelineRow {
    at_ms: u64,
    /// The time from the first event of a folded line to its last.
    duration_ms: u64,
    node: Option<usize>,
    text: String,
    states: Vec<String>,
    /// The reasons of the refusals, if the line is about refused messages.
    rejection_reasons: Option<Vec<&'static str>>,
    /// The merges, if the line is about routine replication.
    replication: Option<Replication>,
    repeat_count: usize,
    /// The step of the plan that led to this line.
    step: Option<Index>,
    /// Whether this line is a heading of the plan.
    heading: bool,
    /// The nodes of the line, if it is a fault on single nodes.
    faulty_nodes: BTreeSet<usize>,
    /// Whether the line changes the conditions of the run, so that rejections are not folded across it.
    is_boundary: bool,
}

/// The timeline as text.
pub fn timeline(history: &History, detail: DetailLevel) -> String {
    let (hidden, is_all) = (history.redundant_entries(), detail == DetailLevel::All);
    let folded = skipped::history_summary(history).filter(|_| !is_all);
    let beginning = if is_all { 0 } else { startup_entry_count(history) };
    let edits = if is_all { RowEdits::default() } else { row_edits(history, beginning) };
    let is_wanted = |(index, entry): &(Index, &Entry)| {
        let is_minor = matches!(entry.kind, HistoryEvent::Vain { .. } | HistoryEvent::Refused { .. });
        let is_folded = folded.is_some() && skipped::reason(&entry.kind).is_some();
        let is_omitted = is_folded || edits.omitted.contains(index) || is_minor && detail == DetailLevel::Brief;
        is_all || is_shown_by_default(&entry.kind) && !hidden.contains(index) && !is_omitted
    };
    let mut roles = if is_all { BTreeMap::new() } else { merge_roles(history, beginning, &edits.omitted) };
    let entries = history.entries.iter().enumerate().filter(is_wanted).map(|(index, entry)| {
        let mut line = entry_row(history, entry);
        line.text += edits.suffixes.get(&index).map_or("", String::as_str);
        edits.down.range((index, 0)..(index + 1, 0)).for_each(|(_, node)| line.states[*node] = DOWN.into());
        let is_request = matches!(entry.kind, HistoryEvent::Step { asked: true, .. }) && entry.node.is_some();
        if is_request && !hidden.contains(&index) {
            line.text += "  (no response)";
        }
        match roles.remove(&index) {
            Some(MergeRole::Routine(merge)) => (line.node, line.replication) = (merge.sender(), Some(merge)),
            Some(MergeRole::FirstSince(event)) => line.text += &format!(" (first since {event})"),
            None => {}
        }
        (index, line)
    });
    // A message is listed before the first entry that was recorded after the message was sent.
    let messages = history.messages.iter().filter(|_| is_all).map(|message| {
        let (description, node) = (describe::message(history, message), Some(message.from));
        (
            message.sent_after,
            TimelineRow {
                at_ms: message.sent_ms,
                node,
                text: description,
                repeat_count: 1,
                ..TimelineRow::default()
            },
        )
    });
    let mut lines: Vec<(Index, TimelineRow)> = messages.chain(entries).collect();
    lines.sort_by_key(|(index, _)| *index);
    let later = lines.split_off(lines.partition_point(|(index, _)| *index < beginning));
    let later = later.into_iter().map(|(_, line)| line);
    let rows = startup_line(lines).into_iter().chain(later);
    let rows: Vec<TimelineRow> = if is_all {
        rows.collect()
    } else {
        // Equal rows can become adjacent when the rows between them are dropped or moved.
        let is_background = |row: &TimelineRow| row.replication.as_ref().is_some_and(Replication::is_background);
        fold_rows(gather_rejections(fold_rows(rows).into_iter().filter(|row| !is_background(row))).into_iter())
    };
    let table = render(history, &rows);
    match folded.filter(|_| detail == DetailLevel::Usual) {
        Some(folded) => format!("{table}\n{folded}. --all lists them.\n"),
        None => table,
    }
}

/// Explains the notation that a timeline uses.
pub(crate) fn legend(timeline: &str) -> String {
    let mut legend = format!(
        "Nodes with equal letters have equal replicated state; {DOWN} means down. Background changes have no row.\n"
    );
    if timeline.contains("#2") {
        legend += "A name that ends in #2 is the second object that was created with that name.\n";
    }
    legend
}

/// Renumbers the states of a history, so that the letters begin with A when the plan begins. The many states through
/// which nodes pass at startup and in routine events get the last letters, so that they do not shift all others.
pub fn renumber_states(history: &mut History) {
    let summary =
        history.entries[..startup_entry_count(history)].iter().rposition(|entry| is_shown_by_default(&entry.kind));
    let shown = history.entries[summary.unwrap_or(0)..].iter().filter(|entry| is_shown_by_default(&entry.kind));
    let mut numbers: BTreeMap<usize, usize> = BTreeMap::new();
    for state in shown.chain(&history.entries).flat_map(|entry| entry.states.iter().flatten()) {
        let next = numbers.len();
        numbers.entry(*state).or_insert(next);
    }
    for entry in &mut history.entries {
        entry.states = entry.states.iter().map(|state| state.map(|state| numbers[&state])).collect();
    }
}

/// The number of entries before the first step of the plan: until then nodes only start and find each other.
pub(super) fn startup_entry_count(history: &History) -> usize {
    let is_plan = |kind: &HistoryEvent| {
        matches!(
            kind,
            HistoryEvent::Scene { .. }
                | HistoryEvent::Step { .. }
                | HistoryEvent::Expected { .. }
                | HistoryEvent::Cut { .. }
                | HistoryEvent::Failed { .. }
        )
    };
    history.entries.iter().position(|entry| is_plan(&entry.kind)).unwrap_or(0)
}

/// One line that summarises the start of the nodes, which is much the same in all runs.
fn startup_line(mut lines: Vec<(Index, TimelineRow)>) -> Option<TimelineRow> {
    let description = format!("cluster startup ({} events)", lines.len());
    let (_, last) = lines.pop()?;
    Some(TimelineRow { node: None, text: description, repeat_count: 1, step: None, rejection_reasons: None, ..last })
}

/// Whether the usual timeline shows entries of this kind.
pub fn is_shown_by_default(kind: &HistoryEvent) -> bool {
    !["routine", "silence"].contains(&category(kind))
}

/// The family of an entry, by which reports colour and filter it.
pub(super) fn category(kind: &HistoryEvent) -> &'static str {
    match kind {
        HistoryEvent::Step { fault: true, .. } => "fault",
        HistoryEvent::Step { fault: false, .. } => "step",
        HistoryEvent::Changed { routine: true, .. } => "routine",
        HistoryEvent::Changed { routine: false, .. } => "change",
        HistoryEvent::Answer { .. } => "answer",
        HistoryEvent::Vain { .. } if skipped::reason(kind).is_some() => "skipped",
        HistoryEvent::Vain { .. } => "vain",
        HistoryEvent::Up { .. } => "up",
        HistoryEvent::Down => "down",
        HistoryEvent::Paused => "paused",
        HistoryEvent::Resumed => "resumed",
        HistoryEvent::Merged { .. } => "merge",
        HistoryEvent::Noted { weight: Severity::Alarm, .. } => "alarm",
        HistoryEvent::Noted { weight: Severity::Routine, .. } => "routine",
        HistoryEvent::Noted { what, .. } if what.starts_with(describe::CONVERGENCE_PREFIX) => "converged",
        HistoryEvent::Noted { weight: Severity::News, .. } => "note",
        HistoryEvent::Refused { .. } => "refusal",
        HistoryEvent::RoundFailed { .. } => "silence",
        HistoryEvent::Cut { .. } => "cut",
        HistoryEvent::Mended { .. } => "mended",
        HistoryEvent::Clock { offset_ms: 0, jumped: false } => "routine",
        HistoryEvent::Clock { .. } => "clock",
        HistoryEvent::Scene { .. } => "scene",
        HistoryEvent::Expected { held: true, .. } => "held",
        HistoryEvent::Expected { held: false, .. } | HistoryEvent::Failed { .. } => "failed",
        HistoryEvent::Heal => "heal",
        HistoryEvent::Converged { .. } => "converged",
    }
}

fn entry_row(history: &History, entry: &Entry) -> TimelineRow {
    let mut line = TimelineRow { at_ms: entry.at_ms, node: entry.node, repeat_count: 1, ..TimelineRow::default() };
    line.text = describe::entry(history, entry);
    line.states = entry.states.iter().map(|state| state.map_or(DOWN.into(), describe::state_label)).collect();
    line.is_boundary = ["fault", "scene", "cut", "mended", "heal", "held", "failed"].contains(&category(&entry.kind));
    match entry.kind {
        HistoryEvent::Step { fault: true, .. } => line.faulty_nodes.extend(entry.node),
        HistoryEvent::Refused { reason, .. } => line.rejection_reasons = Some(vec![reason]),
        HistoryEvent::Changed { step, .. } => line.step = step,
        HistoryEvent::Scene { .. } => line.heading = true,
        _ => {}
    }
    line
}

/// Folds consecutive lines into one if they are all rejections, all routine replication, or equal.
fn fold_rows(lines: impl Iterator<Item = TimelineRow>) -> Vec<TimelineRow> {
    let mut folded: Vec<TimelineRow> = Vec::new();
    for line in lines {
        match folded.last_mut() {
            Some(previous) if previous.can_absorb(&line) => previous.absorb(line),
            Some(_) | None => folded.push(line),
        }
    }
    folded
}

/// Folds rejections that other rows separate into the last of them. A rejection that directly follows a fault stays
/// there.
fn gather_rejections(lines: impl Iterator<Item = TimelineRow>) -> Vec<TimelineRow> {
    let mut rows: Vec<TimelineRow> = Vec::new();
    let mut open: Option<usize> = None;
    for mut line in lines {
        if line.is_boundary {
            open = None;
        } else if line.rejection_reasons.is_some() {
            if let Some(at) = open.filter(|at| rows[*at].duration_until(&line) <= MAX_REJECTION_ROW_MS) {
                let mut earlier = rows.remove(at);
                earlier.absorb(line);
                line = earlier;
            }
            open = (!rows.last().is_some_and(|row| row.is_boundary)).then_some(rows.len());
        }
        rows.push(line);
    }
    rows
}

impl TimelineRow {
    /// Whether the next line is the same fault at the same time, on other nodes.
    fn shares_fault_with(&self, next: &TimelineRow) -> bool {
        let is_elsewhere = !next.faulty_nodes.is_empty() && self.faulty_nodes.is_disjoint(&next.faulty_nodes);
        is_elsewhere && self.repeat_count == 1 && self.at_ms == next.at_ms && self.text == next.text
    }

    fn can_absorb(&self, next: &TimelineRow) -> bool {
        match (&self.replication, &next.replication) {
            (Some(_), Some(_)) => self.duration_until(next) <= MAX_REPLICATION_ROW_MS,
            (None, None) if self.rejection_reasons.is_some() => next.rejection_reasons.is_some(),
            (None, None) if self.shares_fault_with(next) => true,
            (None, None) => {
                self.node == next.node && self.faulty_nodes == next.faulty_nodes && self.text == next.text
            }
            _ => false,
        }
    }

    fn duration_until(&self, next: &TimelineRow) -> u64 {
        self.duration_ms + next.at_ms.saturating_sub(self.at_ms)
    }

    fn absorb(&mut self, next: TimelineRow) {
        let is_shared_fault = self.shares_fault_with(&next);
        (self.duration_ms, self.at_ms) = (self.duration_until(&next), next.at_ms);
        self.states = next.states;
        self.node = self.node.filter(|node| Some(*node) == next.node);
        if let (Some(merges), Some(later)) = (&mut self.replication, next.replication) {
            merges.append(later);
        } else if let (Some(reasons), Some(later)) = (&mut self.rejection_reasons, next.rejection_reasons) {
            reasons.extend(later);
        } else if is_shared_fault {
            self.faulty_nodes.extend(next.faulty_nodes);
        } else if self.step.is_none() || self.step != next.step {
            // Several changes from one step count as a single occurrence.
            self.repeat_count += next.repeat_count;
        }
    }
}

/// The text of each line.
fn row_texts(history: &History, lines: &[TimelineRow]) -> Vec<String> {
    let first_stale = lines.iter().position(|line| line.rejection_reasons.iter().flatten().any(|why| *why == STALE));
    let explanation = |index| if Some(index) == first_stale { STALE_EXPLANATION } else { "" };
    lines.iter().enumerate().map(|(index, line)| row_text(history, line, explanation(index))).collect()
}

fn row_text(history: &History, line: &TimelineRow, stale_explanation: &str) -> String {
    let duration = match line.duration_ms {
        0..MIN_SHOWN_DURATION_MS => String::new(),
        ms => format!(" over {}", describe::span(ms)),
    };
    let nodes = match line.faulty_nodes.len() {
        0 | 1 => String::new(),
        _ => format!("{}: ", node_list(history, &line.faulty_nodes)),
    };
    match (&line.replication, &line.rejection_reasons, line.repeat_count) {
        (Some(merges), ..) => merges.describe(history, &duration),
        (_, Some(reasons), _) if reasons.len() > 1 => {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            reasons.iter().for_each(|reason| *counts.entry(reason).or_default() += 1);
            let one = |(reason, count): (&&str, &usize)| {
                let count = if counts.len() == 1 { String::new() } else { format!("{count} ") };
                let explanation = if *reason == STALE { stale_explanation } else { "" };
                format!("{count}{}{explanation}", reason.replace('_', " "))
            };
            let texts: Vec<String> = counts.iter().map(one).collect();
            format!("reject {} messages{duration}: {}", reasons.len(), texts.join(", "))
        }
        (.., 1) => format!("{nodes}{}{stale_explanation}{duration}", line.text),
        (.., times) => format!("{nodes}{}  ×{times}{duration}", line.text),
    }
}

/// Breaks a text between words into pieces that are at most `width` characters wide. A longer word stays whole.
fn wrap_words(text: &str, width: usize) -> Vec<String> {
    let mut pieces = vec![String::new()];
    for word in text.split_inclusive(' ') {
        // Continuation lines are indented by two columns.
        let limit = if pieces.len() == 1 { width } else { width - 2 };
        let last = pieces.last_mut().expect("there is always one");
        if !last.is_empty() && last.chars().count() + word.trim_end().chars().count() > limit {
            pieces.push(word.to_owned());
        } else {
            last.push_str(word);
        }
    }
    pieces
}

fn render(history: &History, lines: &[TimelineRow]) -> String {
    let texts = row_texts(history, lines);
    let ordinary = |text: &String| Some(text.chars().count()).filter(|width| *width <= MAX_TEXT_WIDTH);
    let fact = texts.iter().filter_map(ordinary).max().unwrap_or(0).max(4);
    let names = history.nodes.iter().map(|name| name.chars().count()).max().unwrap_or(0).max(4);
    let letters = lines.iter().flat_map(|line| &line.states).map(|letter| letter.chars().count()).max().unwrap_or(1);
    let columns: Vec<usize> = history.nodes.iter().map(|name| name.chars().count().max(letters)).collect();
    let row = |states: &[String]| {
        let cells = states.iter().zip(&columns).map(|(state, width)| format!("{state:>width$}"));
        cells.collect::<Vec<_>>().join(" ")
    };
    let mut out = String::new();
    let mut write_line = |text: &str| {
        let _ = writeln!(out, "{}", text.trim_end());
    };
    let wide = describe::timestamp(history, 0).len().max(8);
    write_line(&format!("{:>wide$}  {:<names$}  {:<fact$}  {}", "time", "node", "event", row(&history.nodes)));
    for (line, description) in lines.iter().zip(&texts) {
        if line.heading {
            write_line(&format!("\n{:>wide$}  {description}", ""));
            continue;
        }
        let time = describe::timestamp(history, line.at_ms);
        let node = line.node.map_or("", |node| history.node(node));
        for (at, piece) in wrap_words(description, fact).iter().map(|piece| piece.trim_end()).enumerate() {
            match at {
                0 => write_line(&format!("{time:>wide$}  {node:<names$}  {piece:<fact$}  {}", row(&line.states))),
                _ => write_line(&format!("{:>wide$}  {:<names$}    {piece}", "", "")),
            }
        }
    }
    if history.left_out > 0 {
        write_line(&format!("{:>wide$}  {} more events were not recorded", "…", history.left_out));
    }
    out
}

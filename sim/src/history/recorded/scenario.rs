//! Converts an incident into a scenario file. No text from a recording is copied, except the kinds of change.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use symbolon_core::replica::Fact;
use symbolon_engine::report::describe;

use super::changes::template_for;
use super::format_utc;
use super::incident::{Incident, Window};
use super::outages::{Outage, OutageCause};
use super::schedule::Schedule;
use crate::plan::{ClockShift, Span};

/// The maximum number of fault steps in a scenario; the latest are kept.
const MAX_FAULTS: usize = 500;
/// The maximum number of changes in a scenario; those nearest to a fault or to the end are kept.
const MAX_CHANGES: usize = 500;
/// The time at which the simulated cluster has formed, and the setup begins.
const SETUP_MS: i64 = 2_000;
/// The time between two steps of the setup, and between a credential's creation and its use.
const SPACING_MS: i64 = 50;
/// The time for the setup to replicate before the recorded period begins.
const SETTLE_MS: i64 = 3_000;
/// A recording that begins this much later than the converted period gets a note.
const MAX_LATE_START_MS: i64 = 30_000;
/// A larger initial offset becomes a `step-clock` fault, which the final heal ends, so that the nodes can converge.
const MAX_PERMANENT_OFFSET_MS: i64 = 2_000;
/// A drifting clock is stepped each time its offset has changed by a tenth, or by this much.
const MAX_DRIFT_STEP_MS: i64 = 1_000;
/// The largest clock offset that the scenario format allows, less a permanent offset.
const MAX_OFFSET_MS: i64 = 399 * 86_400_000;

/// A scenario that was converted from recordings.
pub struct Scenario {
    /// The contents of the file.
    pub text: String,
    /// What was left out or approximated. The file has the same notes as comments.
    pub notes: Vec<String>,
    /// The placeholder and the real name of each node.
    pub names: Vec<(String, String)>,
}

/// A step with recorded times.
#[derive(Clone, Default)]
struct RecordedStep {
    at_ms: i64,
    /// Moves the step after idle time has been shortened, to order it relative to another step.
    nudge_ms: i64,
    /// The end of a fault, unless only the final heal ends it.
    to_ms: Option<i64>,
    on: Vec<usize>,
    action: String,
    comment: String,
}

struct ScenarioBuilder<'a> {
    incident: &'a Incident<'a>,
    from_ms: i64,
    to_ms: i64,
    steps: Vec<RecordedStep>,
    setup: Vec<String>,
    /// The permanent clock offset of each node that has one.
    offsets: BTreeMap<usize, i64>,
    notes: Vec<String>,
}

fn node_name(node: usize) -> String {
    format!("n{}", node + 1)
}

fn toml_node_list(nodes: &[usize]) -> String {
    format!("[{}]", nodes.iter().map(|node| format!("\"{}\"", node_name(*node))).collect::<Vec<_>>().join(", "))
}

fn span(ms: i64) -> Span {
    Span::from_ms(ms.unsigned_abs())
}

impl Incident<'_> {
    /// Converts a window into a scenario. Idle periods are shortened to `max_idle_ms`, or to a default.
    pub fn to_scenario(&self, window: Window, max_idle_ms: Option<u64>) -> Scenario {
        let (from_ms, to_ms) = self.window_bounds(window).unwrap_or((self.end_ms, self.end_ms));
        let (steps, setup, offsets, notes) = Default::default();
        let mut converter = ScenarioBuilder { incident: self, from_ms, to_ms, steps, setup, offsets, notes };
        converter.report_recording_gaps();
        self.outages.iter().for_each(|outage| converter.add_outage(outage));
        converter.add_link_cuts();
        (0..self.events.len()).for_each(|node| converter.add_clock_steps(node));
        converter.limit_faults();
        converter.add_changes();
        converter.note_unexplained_events();
        let text = converter.render_scenario(max_idle_ms);
        let names = self.nodes.iter().enumerate().map(|(node, (real, _))| (node_name(node), real.clone())).collect();
        Scenario { text, notes: converter.notes, names }
    }
}

impl ScenarioBuilder<'_> {
    fn is_in_window(&self, at_ms: i64) -> bool {
        (self.from_ms..=self.to_ms).contains(&at_ms)
    }

    /// A fault step for the part of a period that is inside the window, if there is such a part.
    fn clipped_fault_step(&self, from_ms: i64, to_ms: Option<i64>, what: &str) -> Option<RecordedStep> {
        if from_ms > self.to_ms || to_ms.is_some_and(|to_ms| to_ms < self.from_ms) {
            return None;
        }
        let length =
            to_ms.map_or("until the end of the recordings".into(), |to_ms| describe::span(to_ms.abs_diff(from_ms)));
        let (comment, to_ms) =
            (format!("{}: {what}, {length}", format_utc(from_ms)), to_ms.filter(|to_ms| *to_ms <= self.to_ms));
        Some(RecordedStep { at_ms: from_ms.max(self.from_ms), to_ms, comment, ..RecordedStep::default() })
    }

    /// Notes the nodes and periods about which the recordings contain nothing.
    fn report_recording_gaps(&mut self) {
        for node in 0..self.incident.nodes.len() {
            let name = node_name(node);
            match self.incident.events.get(node).and_then(|events| events.first()) {
                None => self.notes.push(format!(
                    "{name} has no recording: its changes are unknown, and its outages appear as partitions"
                )),
                Some(first) if first.at_ms - self.from_ms > MAX_LATE_START_MS => {
                    self.notes.push(format!("{name} has no recording before {}", format_utc(first.at_ms)));
                }
                Some(_) => {}
            }
        }
        let unread: usize = self.incident.recordings.iter().map(|recording| recording.unread.len()).sum();
        if unread > 0 {
            self.notes.push(format!("not converted: unreadable lines ({unread})"));
        }
    }

    fn add_outage(&mut self, outage: &Outage) {
        let backup = format!("backup-{}", self.steps.len() + 1);
        let (what, action) = match outage.cause {
            OutageCause::Crash if !self.incident.has_recording_by(outage.node, outage.from_ms) => {
                ("outage of unknown cause before the node's recording begins", "kill = true".into())
            }
            OutageCause::Crash => ("crash", "kill = true".into()),
            OutageCause::Stop => ("shutdown", "stop = true".into()),
            OutageCause::Pause => ("pause", "pause = true".into()),
            OutageCause::DiskFailure => ("disk failure", "fail-disk = true".into()),
            OutageCause::LostDatabase => ("lost database", "lose-disk = true".into()),
            OutageCause::Restore { is_marked: true, .. } => {
                ("restore from a backup", format!("restore = \"{backup}\""))
            }
            OutageCause::Restore { .. } => ("database replaced by a copy", format!("restore-backup = \"{backup}\"")),
            OutageCause::Unrecorded => {
                let (name, time) = (node_name(outage.node), format_utc(outage.from_ms));
                let note =
                    format!("{name} has no recording after {time}; no peer failed to reach it, so it stays up");
                return self.notes.extend((outage.from_ms < self.to_ms).then_some(note));
            }
        };
        let Some(step) = self.clipped_fault_step(outage.from_ms, outage.to_ms, what) else { return };
        // The final heal does not restart a node whose store has failed, so the step itself has to.
        let to_ms = step.to_ms.or((outage.cause == OutageCause::DiskFailure).then_some(self.to_ms));
        let step = RecordedStep { on: vec![outage.node], action, to_ms, ..step };
        let helper = RecordedStep { on: vec![outage.node], at_ms: step.at_ms, ..RecordedStep::default() };
        match outage.cause {
            OutageCause::Restore { made_ms, .. } => {
                if made_ms < self.from_ms {
                    self.notes.push(format!("{backup} predates the converted period, so it is created at the start"));
                }
                let at_ms = made_ms.clamp(self.from_ms, step.at_ms);
                self.steps.push(RecordedStep {
                    at_ms,
                    nudge_ms: -1,
                    action: format!("backup = \"{backup}\""),
                    ..helper
                });
            }
            OutageCause::DiskFailure => {
                let action = format!("define-scope = \"unwritten-{}\"", self.steps.len() + 1);
                self.steps.push(RecordedStep {
                    nudge_ms: 1,
                    action,
                    comment: "The write that fails.".into(),
                    ..helper
                });
            }
            _ => {}
        }
        self.steps.push(step);
    }

    fn add_link_cuts(&mut self) {
        let count = self.incident.nodes.len();
        for cut in &self.incident.links.cuts {
            let Some(step) = self.clipped_fault_step(cut.start_ms(), cut.to_ms(), "network fault") else { continue };
            if let Some(groups) = cut.partition_groups(count) {
                let groups: Vec<String> = groups.iter().map(|group| toml_node_list(group)).collect();
                self.steps.push(RecordedStep { action: format!("partition = [{}]", groups.join(", ")), ..step });
                continue;
            }
            for to in 0..count {
                let on: Vec<usize> = (0..count).filter(|from| cut.links.contains(&(*from, to))).collect();
                if !on.is_empty() {
                    self.steps.push(RecordedStep {
                        on,
                        action: format!("cut = \"{}\"", node_name(to)),
                        ..step.clone()
                    });
                }
            }
        }
        let isolated = self.incident.links.isolated_ms.iter().filter(|at_ms| self.is_in_window(**at_ms)).count();
        if isolated > 0 {
            self.notes.push(format!("not converted: isolated failed gossip rounds ({isolated})"));
        }
    }

    /// Adds the node's initial clock offset, and a step for each change of the offset.
    fn add_clock_steps(&mut self, node: usize) {
        let events = &self.incident.events[node];
        let first = events.partition_point(|event| event.at_ms <= self.from_ms).saturating_sub(1);
        let initial_ms = events.get(first).map_or(0, |event| event.offset_ms);
        let permanent_ms = if initial_ms.abs() <= MAX_PERMANENT_OFFSET_MS { initial_ms } else { 0 };
        self.offsets.extend((permanent_ms != 0).then_some((node, permanent_ms)));
        let (mut stepped_ms, mut is_limited) = (0_i64, false);
        for event in events[first..].iter().take_while(|event| event.at_ms <= self.to_ms) {
            // A simulated restart ends the previous step.
            stepped_ms = if event.line.is_start() { 0 } else { stepped_ms };
            let by_ms = (event.offset_ms - permanent_ms).clamp(-MAX_OFFSET_MS, MAX_OFFSET_MS);
            is_limited |= by_ms.abs() == MAX_OFFSET_MS;
            if (by_ms - stepped_ms).abs() > (stepped_ms.abs() / 10).min(MAX_DRIFT_STEP_MS) {
                stepped_ms = by_ms;
                let at_ms = event.at_ms.max(self.from_ms);
                let comment = format!("{}: the clock's offset is {:+} ms", format_utc(at_ms), event.offset_ms);
                let action = format!("step-clock = \"{}\"", ClockShift(by_ms));
                self.steps.push(RecordedStep { at_ms, nudge_ms: 1, to_ms: None, on: vec![node], action, comment });
            }
        }
        if is_limited {
            self.notes.push(format!("the clock offset of {} is limited to 399 days", node_name(node)));
        }
    }

    fn limit_faults(&mut self) {
        self.steps.sort_by_key(|step| (step.at_ms, step.nudge_ms));
        let excess = self.steps.len().saturating_sub(MAX_FAULTS);
        if excess > 0 {
            let time = format_utc(self.steps[excess].at_ms);
            self.notes.push(format!(
                "not converted: fault steps before {time} ({excess}); the limit is {MAX_FAULTS}, so select a shorter \
                 period with --from, --to or --last"
            ));
            self.steps.drain(..excess);
        }
    }

    /// The changes in the window that have a template, up to the limit, in time order. Notes the others.
    fn select_changes(&mut self) -> Vec<(i64, usize, &'static str)> {
        let (mut changes, mut unknown, mut pins) = (Vec::new(), BTreeMap::<&str, usize>::new(), 0);
        for (at_ms, node, fact) in self.incident.facts().filter(|(at_ms, ..)| self.is_in_window(*at_ms)) {
            match fact {
                Fact::Changed { request, .. } if template_for(request).is_some() => {
                    changes.push((at_ms, node, *request))
                }
                // Simulated nodes pin each other when they start.
                Fact::Changed { request: "pin_peer", .. } => pins += 1,
                Fact::Changed { request, .. } => {
                    let is_name =
                        request.len() <= 40 && request.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_'));
                    *unknown.entry(if is_name { request } else { "unknown" }).or_default() += 1;
                }
                _ => {}
            }
        }
        if pins > 0 {
            self.notes.push(format!("not converted: pin_peer ({pins}), because all nodes are peers from the start"));
        }
        for (request, count) in unknown {
            self.notes.push(format!("not converted: changes of type {request} ({count})"));
        }
        if changes.len() > MAX_CHANGES {
            let edges = self.steps.iter().flat_map(|step| [Some(step.at_ms), step.to_ms]).flatten();
            let edges: BTreeSet<i64> = edges.chain([self.to_ms]).collect();
            changes.sort_by_cached_key(|(at_ms, ..)| {
                let near = [edges.range(..*at_ms).next_back(), edges.range(*at_ms..).next()];
                near.into_iter().flatten().map(|edge_ms| edge_ms.abs_diff(*at_ms)).min()
            });
            self.notes.push(format!(
                "not converted: the changes farthest from any fault ({}); the limit is {MAX_CHANGES}, so select a \
                 shorter period with --from, --to or --last",
                changes.len() - MAX_CHANGES
            ));
            changes.truncate(MAX_CHANGES);
        }
        changes.sort_unstable();
        changes
    }

    fn add_changes(&mut self) {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for (number, (at_ms, node, request)) in self.select_changes().into_iter().enumerate() {
            let Some(recipe) = template_for(request) else { continue };
            let fill = |action: &str| action.replace('%', &(number + 1).to_string()).replace('@', &node_name(node));
            for action in recipe.setup.iter().map(|action| fill(action)) {
                if !self.setup.contains(&action) {
                    self.setup.push(action);
                }
            }
            let step = RecordedStep { at_ms, on: vec![node], ..RecordedStep::default() };
            for (back, action) in (1..).zip(recipe.before.iter().rev()) {
                self.steps.push(RecordedStep { nudge_ms: -back * SPACING_MS, action: fill(action), ..step.clone() });
            }
            let count = counts.entry(request).or_default();
            let action = fill(recipe.actions[*count % recipe.actions.len()]);
            *count += 1;
            self.steps.push(RecordedStep { action, comment: format!("{}: {request}", format_utc(at_ms)), ..step });
        }
        let unnamed: usize = ["put", "remove"].iter().filter_map(|request| counts.get(request)).sum();
        if unnamed > 0 {
            self.notes.push(format!(
                "put and remove ({unnamed}) are converted as changes of scopes, because the recording does not name \
                 their collection"
            ));
        }
    }

    /// Notes the recorded events that no fault or change of the scenario is known to cause.
    fn note_unexplained_events(&mut self) {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (_, _, fact) in self.incident.facts().filter(|(at_ms, ..)| self.is_in_window(*at_ms)) {
            let what = match fact {
                Fact::Joined { .. } | Fact::MemberRemoved { .. } | Fact::InvitedTwice { .. } => {
                    "membership changes".into()
                }
                Fact::Rejected { reason, .. } => format!("messages rejected as {}", reason.name()),
                Fact::Diverged { .. } => "divergence alarms".into(),
                Fact::Impersonated { .. } | Fact::Superseded { .. } => "signs of a cloned node".into(),
                _ => continue,
            };
            *counts.entry(what).or_default() += 1;
        }
        self.notes.extend(counts.iter().map(|(what, count)| format!("not converted: {what} ({count})")));
    }

    fn render_scenario(&mut self, max_idle_ms: Option<u64>) -> String {
        let times = self.steps.iter().flat_map(|step| [Some(step.at_ms), step.to_ms]).flatten();
        let faults: Vec<_> = self.steps.iter().filter_map(|step| Some((step.at_ms, step.to_ms?))).collect();
        let schedule = Schedule::new(times.chain([self.from_ms, self.to_ms]).collect(), &faults, max_idle_ms);
        if schedule.shortened > 0 {
            let ([between, within], count) = (schedule.limits_ms.map(span), schedule.shortened);
            let within = if within == between { String::new() } else { format!(", or to {within} during a fault") };
            self.notes.push(format!("idle periods ({count}) are shortened to {between}{within}; see --max-idle"));
        }
        let start_ms = (SETUP_MS + self.setup.len() as i64 * SPACING_MS) / 1000 * 1000 + SETTLE_MS;
        let time = |at_ms: i64| start_ms + schedule.elapsed_ms(at_ms);
        let mut text = self.header(start_ms, time(self.to_ms));
        for (place, action) in (0..).zip(&self.setup) {
            let scene = if place == 0 { "scene = \"Setup\"\n" } else { "" };
            let at = span(SETUP_MS + place * SPACING_MS);
            let _ = write!(text, "\n[[step]]\n{scene}at = \"{at}\"\non = \"n1\"\ndo = {{ {action} }}\n");
        }
        self.steps.sort_by_key(|step| time(step.at_ms) + step.nudge_ms);
        for (place, step) in self.steps.iter().enumerate() {
            let comment = if step.comment.is_empty() { String::new() } else { format!("# {}\n", step.comment) };
            let scene = if place == 0 { "scene = \"Recorded period\"\n" } else { "" };
            let at = span(time(step.at_ms) + step.nudge_ms);
            let on = match step.on[..] {
                [] => String::new(),
                [node] => format!("on = \"{}\"\n", node_name(node)),
                _ => format!("on = {}\n", toml_node_list(&step.on)),
            };
            let length = step.to_ms.map(|to_ms| span((time(to_ms) - time(step.at_ms)).max(1)));
            let (action, length) = (&step.action, length.map_or(String::new(), |span| format!(", for = \"{span}\"")));
            let _ = write!(text, "\n{comment}[[step]]\n{scene}at = \"{at}\"\n{on}do = {{ {action}{length} }}\n");
        }
        text
    }

    fn header(&self, start_ms: i64, until_ms: i64) -> String {
        let (from, to) = (format_utc(self.from_ms), format_utc(self.to_ms));
        let mut text = format!(
            "# Written by `symbolon-sim recording`. All names are placeholders, and times in comments are UTC.\n\
             # The recorded period begins at {}. Recordings do not contain the nodes' settings, so add [gossip] and\n\
             # [tokens] if the cluster does not use the defaults.\n",
            span(start_ms)
        );
        for (place, note) in self.notes.iter().enumerate() {
            let _ = writeln!(text, "{}# * {note}", if place == 0 { "#\n" } else { "" });
        }
        let _ = write!(
            text,
            "\nstory = \"The faults and changes that a cluster recorded from {from} to {to} UTC.\"\n\
             nodes = {}\nlenient = true\nuntil = \"{}\"\n",
            self.incident.nodes.len(),
            span(until_ms)
        );
        for (node, offset_ms) in &self.offsets {
            let _ = write!(text, "\n[clocks.{}]\noffset = \"{}\"\n", node_name(*node), ClockShift(*offset_ms));
        }
        text
    }
}

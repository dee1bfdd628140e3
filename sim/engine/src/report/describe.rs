//! Formats history entries, messages and times as text. The timeline, the failure explanation and the HTML page all
//! use this wording.

use std::collections::BTreeSet;

use super::skipped;
use crate::history::{DeliveryOutcome, Entry, History, HistoryEvent, Index, LossReason, Message};

/// The text of a note that a node is ready to serve.
pub const READY: &str = "ready";
/// The prefix of a note that gives the reasons why a node is not ready.
pub const NOT_READY_PREFIX: &str = "not ready: ";
/// The prefix of a note that gives the reason why a node does not have to converge.
pub const EXCLUDED_PREFIX: &str = "excluded from the final check: ";
/// The prefix of a note that all running nodes are about to restart at a later date.
pub const TIME_SKIP_PREFIX: &str = "time skip: ";
/// The prefix of a note that gives the convergence time of a fault.
pub const CONVERGENCE_PREFIX: &str = "convergence after ";

/// A run's measurements of convergence time that another fault has disturbed. Their times depend on that fault, so
/// they do not show how quickly nodes converge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DisturbedConvergence {
    /// The longest time of those that completed during another fault, or 0 if none did.
    pub overlapped_ms: u64,
    /// The number of those that never completed.
    pub incomplete: usize,
}

/// Summarizes a run's convergence times. `longest_ms` is the longest undisturbed one, or 0 if there is none.
pub fn longest_convergence(longest_ms: u64, disturbed: DisturbedConvergence) -> String {
    match (longest_ms, disturbed.overlapped_ms) {
        (0, 0) if disturbed.incomplete == 0 => "nothing differed at the end of any fault".into(),
        (0, 0) => "no measurement of convergence time completed".into(),
        (0, overlapped_ms) => format!("longest convergence time during another fault: {overlapped_ms} ms"),
        (_, 0) => format!("longest convergence time after a fault: {longest_ms} ms"),
        (_, overlapped_ms) => format!(
            "longest convergence time after a fault: {longest_ms} ms; during another fault: {overlapped_ms} ms"
        ),
    }
}

/// Describes an entry in words, without its time and its node.
pub fn entry(history: &History, entry: &Entry) -> String {
    let node = |index: usize| history.node(index);
    match &entry.kind {
        HistoryEvent::Step { title, .. } => title.clone(),
        HistoryEvent::Answer { what, .. } | HistoryEvent::Noted { what, .. } | HistoryEvent::Changed { what, .. } => {
            what.clone()
        }
        HistoryEvent::Vain { what, why, .. } if why.starts_with(skipped::PREFIX) => format!("{what}: {why}"),
        HistoryEvent::Vain { what, why, .. } => format!("{what}: rejected, {why}"),
        HistoryEvent::Up { kept: true } => "up".into(),
        HistoryEvent::Up { kept: false } => "up, after its disk was lost, restored or damaged".into(),
        HistoryEvent::Down => "down".into(),
        HistoryEvent::Paused => "paused".into(),
        HistoryEvent::Resumed => "resumed".into(),
        HistoryEvent::Merged { from, what, full, way: _ } => {
            let all = if *full { " (full sync)" } else { "" };
            format!("{what} from {}{all}{}", node(*from), subject_suffix(history, &entry.about))
        }
        HistoryEvent::Refused { from, reason } => {
            let sender = from.map_or("an unknown sender", node);
            format!("reject a message from {sender}: {}", underscores_to_spaces(reason))
        }
        HistoryEvent::RoundFailed { with, reason: None } => format!("no response from {}", node(*with)),
        HistoryEvent::RoundFailed { with, reason: Some(reason) } => {
            format!("rejected by {}: {}", node(*with), underscores_to_spaces(reason))
        }
        HistoryEvent::Cut { links, .. } => partition(history, links),
        HistoryEvent::Mended { cut: Some(cut) } => healed_cut(history, *cut),
        HistoryEvent::Mended { cut: None } => "all partitions heal".into(),
        HistoryEvent::Clock { offset_ms: 0, .. } => "clock is correct".into(),
        HistoryEvent::Clock { offset_ms, .. } => {
            let side = if *offset_ms > 0 { "ahead" } else { "behind" };
            format!("clock is {} {side}", span(offset_ms.unsigned_abs()))
        }
        HistoryEvent::Expected { title, held: true } => format!("expectation met {title}"),
        HistoryEvent::Expected { title, held: false } => format!("expectation not met {title}"),
        HistoryEvent::Scene { title } => title.clone(),
        HistoryEvent::Heal => "heal all faults".into(),
        HistoryEvent::Converged { after_ms: 0 } => format!("final check: converged{}", excluded_nodes(history)),
        HistoryEvent::Converged { after_ms } => {
            format!("converged{}, {} after the heal", excluded_nodes(history), seconds(*after_ms))
        }
        HistoryEvent::Failed { check, what } => format!("FAILS {check}: {what}"),
    }
}

fn healed_cut(history: &History, number: u64) -> String {
    let describe = |entry: &Entry| match &entry.kind {
        HistoryEvent::Cut { cut, links } if *cut == number => {
            Some(format!("heal {} (began at {})", partition(history, links), timestamp(history, entry.at_ms)))
        }
        _ => None,
    };
    history.entries.iter().find_map(describe).unwrap_or_else(|| "a partition heals".into())
}

/// The reason why a node does not have to converge. `None` for any other entry.
pub(super) fn exclusion_reason(kind: &HistoryEvent) -> Option<&str> {
    let HistoryEvent::Noted { what, .. } = kind else { return None };
    what.strip_prefix(EXCLUDED_PREFIX)
}

/// The nodes that do not have to converge, as a suffix for a text.
fn excluded_nodes(history: &History) -> String {
    let notes = history.entries.iter().filter(|entry| exclusion_reason(&entry.kind).is_some());
    let names: Vec<&str> = notes.filter_map(|entry| Some(history.node(entry.node?))).collect();
    if names.is_empty() { String::new() } else { format!(" (excluding {})", names.join(", ")) }
}

/// The names of the first two subjects and the number of the others, as a suffix for a text.
pub(super) fn subject_suffix<'a>(history: &History, subjects: impl IntoIterator<Item = &'a Index>) -> String {
    let names = subjects.into_iter().filter_map(|index| Some(history.subjects.get(*index)?.as_str()));
    let names: Vec<&str> = names.collect();
    match names.len() {
        0 => String::new(),
        1 | 2 => format!(": {}", names.join(", ")),
        count => format!(": {} and {} more", names[..2].join(", "), count - 2),
    }
}

/// Describes a message in one line: its sender, receiver, content and delivery outcome.
pub fn message(history: &History, message: &Message) -> String {
    let duplicate = if message.again { "duplicate " } else { "" };
    format!(
        "{duplicate}{} → {}  {}{}",
        history.node(message.from),
        history.node(message.to),
        message.carried.what,
        outcome(message)
    )
}

/// Describes a message's delivery outcome, as a suffix that starts with a comma.
pub fn outcome(message: &Message) -> String {
    let latency = |at_ms: u64| format!("{} ms", at_ms.saturating_sub(message.sent_ms));
    let mut text = match message.fate {
        DeliveryOutcome::UnderWay => ", still in flight".to_owned(),
        DeliveryOutcome::Arrived { at_ms, .. } => format!(", {}", latency(at_ms)),
        DeliveryOutcome::Refused { at_ms, reason, .. } => {
            format!(", {}, rejected: {}", latency(at_ms), underscores_to_spaces(reason))
        }
        DeliveryOutcome::Lost(LossReason::Weather) => ", lost".to_owned(),
        DeliveryOutcome::Lost(LossReason::Cut) => ", lost: the link is cut".to_owned(),
        DeliveryOutcome::Lost(LossReason::Down) => ", lost: the node is down".to_owned(),
        DeliveryOutcome::Lost(LossReason::Discarded) => ", discarded by the sender".to_owned(),
    };
    if message.corrupt {
        text += ", corrupted in transit";
    }
    text
}

/// Describes a cut: as a split if it partitions all nodes into two sides, otherwise link by link.
pub fn partition(history: &History, links: &[(usize, usize)]) -> String {
    let links: BTreeSet<(usize, usize)> = links.iter().copied().collect();
    let is_symmetric = links.iter().all(|(from, to)| links.contains(&(*to, *from)));
    let names = |indices: &[usize]| indices.iter().map(|index| history.node(*index)).collect::<Vec<_>>().join(" ");
    if let Some((near, far)) = partition_sides(history.nodes.len(), &links).filter(|_| is_symmetric) {
        return format!("partition  {} | {}", names(&near), names(&far));
    }
    let one = |(from, to): &(usize, usize)| format!("{} ↛ {}", history.node(*from), history.node(*to));
    format!("cut  {}", links.iter().map(one).collect::<Vec<_>>().join(", "))
}

/// The two sides of a cut, if it parts all nodes into two groups that cannot reach each other.
pub fn partition_sides(nodes: usize, links: &BTreeSet<(usize, usize)>) -> Option<(Vec<usize>, Vec<usize>)> {
    let (first, _) = links.first()?;
    let far: Vec<usize> = (0..nodes).filter(|node| links.contains(&(*first, *node))).collect();
    let near: Vec<usize> = (0..nodes).filter(|node| !far.contains(node)).collect();
    let all = near.iter().all(|one| far.iter().all(|other| links.contains(&(*one, *other))));
    (all && links.len() == 2 * near.len() * far.len()).then_some((near, far))
}

/// A time as the timeline shows it: the time of day (UTC) where the wall clock is known, else seconds.
pub fn timestamp(history: &History, at_ms: u64) -> String {
    match history.since_ms.map(|since_ms| since_ms + at_ms) {
        None => format!("{}.{:03}", at_ms / 1000, at_ms % 1000),
        Some(ms) => {
            let (hours, minutes, seconds) = (ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60);
            format!("{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1000)
        }
    }
}

/// A time in seconds, with three decimals.
pub fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}

/// A duration in the unit that suits it.
pub fn span(ms: u64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..120_000 => format!("{:.1} s", ms as f64 / 1e3),
        120_000..7_200_000 => format!("{} min", (ms as f64 / 6e3).round() / 10.0),
        _ => format!("{:.1} h", ms as f64 / 3.6e6),
    }
}

fn underscores_to_spaces(reason: &str) -> String {
    reason.replace('_', " ")
}

/// The letters of a state: A to Z, then AA, AB and so on.
pub fn state_label(state: usize) -> String {
    let last = char::from(b'A' + (state % 26) as u8);
    if state < 26 { last.to_string() } else { format!("{}{last}", state_label(state / 26 - 1)) }
}

//! Entries and messages of a history in plain words. The timeline, the story and the page all take their wording from here.

use std::collections::BTreeSet;

use super::skipped;
use crate::history::{Entry, Fate, History, Kind, Loss, Message};

/// Describes an entry in words, without its time and its node.
pub fn entry(history: &History, entry: &Entry) -> String {
    let node = |place: usize| history.node(place);
    match &entry.kind {
        Kind::Step { title, .. } => title.clone(),
        Kind::Answer { what, .. } | Kind::Noted { what, .. } | Kind::Changed { what, .. } => what.clone(),
        Kind::Vain { what, why, .. } if why.starts_with(skipped::PREFIX) => format!("{what}: {why}"),
        Kind::Vain { what, why, .. } => format!("{what}: rejected, {why}"),
        Kind::Up { kept: true } => "up".into(),
        Kind::Up { kept: false } => "up, with a replaced disk".into(),
        Kind::Down => "down".into(),
        Kind::Paused => "paused".into(),
        Kind::Resumed => "resumed".into(),
        Kind::Merged { from, what, full, way: _ } => {
            let all = if *full { " (full sync)" } else { "" };
            format!("{what} from {}{all}{}", node(*from), subjects(history, entry))
        }
        Kind::Refused { from, reason } => {
            let whose = from.map_or("an unknown sender", node);
            format!("reject a message from {whose}: {}", spaced(reason))
        }
        Kind::RoundFailed { with, reason: None } => format!("no response from {}", node(*with)),
        Kind::RoundFailed { with, reason: Some(reason) } => {
            format!("rejected by {}: {}", node(*with), spaced(reason))
        }
        Kind::Cut { links, .. } => wall(history, links),
        Kind::Mended { cut: Some(_) } => "a partition heals".into(),
        Kind::Mended { cut: None } => "all partitions heal".into(),
        Kind::Clock { offset_ms: 0, .. } => "clock is correct".into(),
        Kind::Clock { offset_ms, .. } => {
            let side = if *offset_ms > 0 { "ahead" } else { "behind" };
            format!("clock is {} {side}", span(offset_ms.unsigned_abs()))
        }
        Kind::Expected { title, held: true } => format!("expectation met {title}"),
        Kind::Expected { title, held: false } => format!("expectation not met {title}"),
        Kind::Scene { title } => title.clone(),
        Kind::Heal => "heal all faults".into(),
        Kind::Converged { after_ms } => format!("converged, {} after the heal", seconds(*after_ms)),
        Kind::Failed { check, what } => format!("FAILS {check}: {what}"),
    }
}

/// The names of an entry's subjects, as a suffix for its text. Empty unless the entry has one or two subjects.
fn subjects(history: &History, entry: &Entry) -> String {
    let names = entry.about.iter().filter_map(|place| Some(history.subjects.get(*place)?.as_str()));
    let names: Vec<&str> = names.collect();
    match names.len() {
        1 | 2 => format!(": {}", names.join(", ")),
        _ => String::new(),
    }
}

/// A message in one line: from whom to whom, what it carried, and what became of it.
pub fn message(history: &History, message: &Message) -> String {
    let again = if message.again { "duplicate " } else { "" };
    format!(
        "{again}{} → {}  {}{}",
        history.node(message.from),
        history.node(message.to),
        message.carried.what,
        fate(message)
    )
}

/// What became of a message.
pub fn fate(message: &Message) -> String {
    let took = |at_ms: u64| format!("{} ms", at_ms.saturating_sub(message.sent_ms));
    let mut text = match message.fate {
        Fate::UnderWay => ", still in flight".to_owned(),
        Fate::Arrived { at_ms, .. } => format!(", {}", took(at_ms)),
        Fate::Refused { at_ms, reason, .. } => format!(", {}, rejected: {}", took(at_ms), spaced(reason)),
        Fate::Lost(Loss::Weather) => ", lost".to_owned(),
        Fate::Lost(Loss::Cut) => ", lost: the link is cut".to_owned(),
        Fate::Lost(Loss::Down) => ", lost: the node is down".to_owned(),
    };
    if message.corrupt {
        text += ", corrupted in transit";
    }
    text
}

/// Describes a cut: as a split if it partitions all nodes into two sides, otherwise link by link.
pub fn wall(history: &History, links: &[(usize, usize)]) -> String {
    let links: BTreeSet<(usize, usize)> = links.iter().copied().collect();
    let both = links.iter().all(|(from, to)| links.contains(&(*to, *from)));
    let names = |places: &[usize]| places.iter().map(|place| history.node(*place)).collect::<Vec<_>>().join(" ");
    if let Some((near, far)) = sides(history.nodes.len(), &links).filter(|_| both) {
        return format!("partition  {} | {}", names(&near), names(&far));
    }
    let one = |(from, to): &(usize, usize)| format!("{} ↛ {}", history.node(*from), history.node(*to));
    format!("cut  {}", links.iter().map(one).collect::<Vec<_>>().join(", "))
}

/// The two sides of a cut, if it parts all nodes into two groups that cannot reach each other.
pub fn sides(nodes: usize, links: &BTreeSet<(usize, usize)>) -> Option<(Vec<usize>, Vec<usize>)> {
    let (first, _) = links.first()?;
    let far: Vec<usize> = (0..nodes).filter(|node| links.contains(&(*first, *node))).collect();
    let near: Vec<usize> = (0..nodes).filter(|node| !far.contains(node)).collect();
    let all = near.iter().all(|one| far.iter().all(|other| links.contains(&(*one, *other))));
    (all && links.len() == 2 * near.len() * far.len()).then_some((near, far))
}

/// A time as the timeline shows it: the time of day (UTC) where the wall clock is known, else seconds.
pub fn moment(history: &History, at_ms: u64) -> String {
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

fn spaced(reason: &str) -> String {
    reason.replace('_', " ")
}

/// The letters of a state: A to Z, then AA, AB and so on.
pub fn letter(state: usize) -> String {
    let last = char::from(b'A' + (state % 26) as u8);
    if state < 26 { last.to_string() } else { format!("{}{last}", letter(state / 26 - 1)) }
}

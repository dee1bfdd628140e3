//! Summarises in a few sentences what happened on real nodes: which were down or cut off, which held another state than
//! the others, and until when. The summary looks for no failure.

use std::collections::BTreeMap;

use super::story::Sentence;
use super::words;
use crate::history::{History, Kind, Place, Weight};

/// States that differ for less than this time are not reported: the nodes are only waiting for a message.
const LEAST_MS: u64 = 1000;

/// Nodes that hold different states.
struct Parted {
    since: Place,
    /// The groups of nodes with equal states, as in `n1 n2 | n3`, and how long each grouping lasted.
    sides: BTreeMap<String, u64>,
}

/// Summarises a history in sentences, in the order of time. Timelines have the details.
pub fn overview(history: &History) -> Vec<Sentence> {
    let mut told = partings(history);
    for (place, entry) in history.entries.iter().enumerate() {
        let wanted = match &entry.kind {
            Kind::Up { .. } | Kind::Down | Kind::Cut { .. } | Kind::Mended { .. } => true,
            Kind::Paused | Kind::Resumed => true,
            Kind::Noted { weight, .. } => *weight == Weight::Alarm,
            _ => false,
        };
        if wanted {
            let node = entry.node.map_or(String::new(), |node| format!("{}: ", history.node(node)));
            told.push(sentence(history, place, &format!("{node}{}", words::entry(history, entry))));
        }
    }
    told.sort_by_key(|sentence| sentence.entries[0]);
    told
}

fn sentence(history: &History, place: Place, what: &str) -> Sentence {
    let text = format!("{}  {what}", words::moment(history, history.entries[place].at_ms));
    Sentence { text, entries: vec![place], messages: Vec::new() }
}

/// Describes when nodes began to hold different states, and when they agreed again. A node that is down holds what it
/// held before.
fn partings(history: &History) -> Vec<Sentence> {
    let mut held = vec![None; history.nodes.len()];
    let (mut told, mut parted) = (Vec::new(), None::<Parted>);
    for (place, entry) in history.entries.iter().enumerate() {
        for (held, state) in held.iter_mut().zip(entry.states.iter()) {
            *held = state.or(*held);
        }
        let next_ms = history.entries.get(place + 1).map_or(entry.at_ms, |next| next.at_ms);
        match (sides(history, &held), &mut parted) {
            (Some(sides), parted) => {
                let parted = parted.get_or_insert_with(|| Parted { since: place, sides: BTreeMap::new() });
                *parted.sides.entry(sides).or_default() += next_ms - entry.at_ms;
            }
            (None, Some(over)) => {
                told.extend(over.told(history, Some(place)));
                parted = None;
            }
            (None, None) => {}
        }
    }
    told.extend(parted.and_then(|parted| parted.told(history, None)));
    told
}

/// The nodes grouped by state, as in `n1 n2 | n3`; `None` if all hold the same state.
fn sides(history: &History, held: &[Option<usize>]) -> Option<String> {
    let mut sides: Vec<(usize, Vec<&str>)> = Vec::new();
    for (node, state) in held.iter().enumerate().filter_map(|(node, state)| Some((node, (*state)?))) {
        match sides.iter_mut().find(|(known, _)| *known == state) {
            Some((_, names)) => names.push(history.node(node)),
            None => sides.push((state, vec![history.node(node)])),
        }
    }
    let sides: Vec<String> = sides.into_iter().map(|(_, names)| names.join(" ")).collect();
    (sides.len() > 1).then(|| sides.join(" | "))
}

impl Parted {
    fn told(&self, history: &History, until: Option<Place>) -> Option<Sentence> {
        let began_ms = history.entries[self.since].at_ms;
        let lasted_ms = until.map_or(history.end_ms(), |until| history.entries[until].at_ms) - began_ms;
        let (sides, _) = self.sides.iter().max_by_key(|(_, ms)| **ms).filter(|_| lasted_ms >= LEAST_MS)?;
        let end = match until {
            Some(until) => {
                let agreed = words::moment(history, history.entries[until].at_ms);
                format!("converged at {agreed}, after {}", words::span(lasted_ms))
            }
            None => "not converged by the end".into(),
        };
        let mut told = sentence(history, self.since, &format!("{sides}  diverged; {end}"));
        told.entries.extend(until);
        Some(told)
    }
}

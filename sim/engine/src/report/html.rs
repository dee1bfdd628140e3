//! Renders a run as one self-contained HTML page. One side has text. The other has a lane for each node, with messages
//! as arrows, partitions as walls and states as colours. The page draws only what the history says.

use serde_json::{Value, json};

use super::causes::{Causes, Tracer};
use super::story::Sentence;
use super::{skipped, timeline, words};
use crate::history::{Cargo, Entry, Fate, History, Kind, Loss, Message, Place};

/// The most entries and messages that a page shows. Of a longer run it shows the end.
const MOST: usize = 20_000;

const FRAME: &str = include_str!("html/page.html");
const LOOKS: &str = include_str!("html/page.css");
const SCRIPT: &str = include_str!("html/page.js");

/// The content of a page.
pub struct Page<'a> {
    /// The headline: what was run.
    pub title: &'a str,
    /// More about the run, in a few sentences; may be empty.
    pub about: &'a str,
    /// The command that repeats the run.
    pub replay: &'a str,
    /// What network, disks and clocks did, one line each.
    pub weather: &'a [String],
    /// What happened.
    pub history: &'a History,
    /// The sentences that explain the failure, or that summarise a recording of real nodes. Empty if a run passed.
    pub story: &'a [Sentence],
}

/// The part of a history that a page shows: everything from these indices on.
#[derive(Clone, Copy)]
struct Shown {
    entries: Place,
    messages: Place,
}

/// The page as HTML.
pub fn page(page: &Page<'_>) -> String {
    let data = data(page).to_string().replace("</", "<\\/");
    FRAME
        .replace("{{title}}", &escape(page.title))
        .replace("{{looks}}", LOOKS)
        .replace("{{script}}", SCRIPT)
        .replace("{{data}}", &data)
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn data(page: &Page<'_>) -> Value {
    let history = page.history;
    let shown = Shown::of(history);
    let hidden = history.told_by_others();
    let tracer = Tracer::new(history);
    let entries = history.entries.iter().enumerate().skip(shown.entries).map(|(place, one)| {
        let mut value = entry(history, one);
        let causes = match one.kind {
            Kind::Failed { .. } => told(page.story),
            _ => tracer.causes(place),
        };
        shown.put(&causes, &mut value);
        if hidden.contains(&place) {
            value["hid"] = json!(1);
        }
        value
    });
    let entries: Vec<Value> = entries.collect();
    let messages: Vec<Value> = history.messages[shown.messages..].iter().map(|one| message(one, shown)).collect();
    let story = page.story.iter().map(|sentence| {
        let mut value = json!({ "x": sentence.text });
        shown.put(&told(std::slice::from_ref(sentence)), &mut value);
        value
    });
    json!({
        "title": page.title,
        "about": page.about,
        "replay": page.replay,
        "weather": page.weather,
        "nodes": history.nodes,
        "end": history.end_ms(),
        "since": history.since_ms,
        "begin": timeline::beginning(history).saturating_sub(shown.entries),
        "entries": entries,
        "messages": messages,
        "story": story.collect::<Vec<Value>>(),
        "failure": failure(history),
        "skipped": skipped::folded(history),
        "omitted": history.left_out + shown.entries + shown.messages,
    })
}

impl Shown {
    /// The end of the history, with entries and messages in the same proportion as in the whole history.
    fn of(history: &History) -> Shown {
        let total = history.entries.len() + history.messages.len();
        let skipped = |count: usize| count - (count * MOST.min(total)).checked_div(total).unwrap_or(0);
        Shown { entries: skipped(history.entries.len()), messages: skipped(history.messages.len()) }
    }

    /// Writes causes into a JSON value, by their indices on the page.
    fn put(self, causes: &Causes, value: &mut Value) {
        let near = |places: &mut dyn Iterator<Item = &Place>, first: Place| -> Vec<Place> {
            places.filter_map(|place| place.checked_sub(first)).collect()
        };
        value["e"] = json!(near(&mut causes.entries.iter(), self.entries));
        value["m"] = json!(near(&mut causes.messages.iter(), self.messages));
    }
}

/// All entries and messages that the sentences of the story refer to.
fn told(story: &[Sentence]) -> Causes {
    let entries = story.iter().flat_map(|sentence| &sentence.entries);
    let messages = story.iter().flat_map(|sentence| &sentence.messages);
    Causes { entries: entries.copied().collect(), messages: messages.copied().collect() }
}

fn failure(history: &History) -> Value {
    let Some(Entry { at_ms, node, kind: Kind::Failed { check, what }, .. }) = history.failure() else {
        return Value::Null;
    };
    json!({ "check": check, "what": what, "t": at_ms, "node": node.map(|node| history.node(node)) })
}

fn entry(history: &History, entry: &Entry) -> Value {
    let mut value = json!({
        "t": entry.at_ms,
        "k": timeline::family(&entry.kind),
        "x": words::entry(history, entry),
        "s": entry.states.iter().map(|state| state.map_or(-1, |state| state as i64)).collect::<Vec<_>>(),
    });
    if let Some(node) = entry.node {
        value["n"] = json!(node);
    }
    match &entry.kind {
        Kind::Cut { cut, links } => {
            value["cut"] = json!(cut);
            value["links"] = json!(links);
        }
        Kind::Mended { cut } => value["cut"] = json!(cut),
        Kind::Clock { offset_ms, .. } => value["offset"] = json!(offset_ms),
        _ => {}
    }
    value
}

fn message(message: &Message, shown: Shown) -> Value {
    let fate = match message.fate {
        Fate::Lost(Loss::Weather) => "lost",
        Fate::Lost(Loss::Cut) => "cut",
        Fate::Lost(Loss::Down) => "nobody",
        Fate::Refused { .. } => "refused",
        Fate::UnderWay => "underway",
        Fate::Arrived { .. } => "arrived",
    };
    let carried = match message.carried.cargo {
        Cargo::Changes => "delta",
        Cargo::Keys => "key",
        Cargo::Question => "ask",
        Cargo::Beat => "beat",
    };
    let mut value = json!({
        "f": message.from,
        "t": message.to,
        "s": message.sent_ms,
        "p": message.sent_after.saturating_sub(shown.entries),
        "l": fate,
        "c": carried,
        "x": format!("{}{}", message.carried.what, words::fate(message)),
    });
    if let (Some(at_ms), Some(after)) = (message.fate.arrived_ms(), message.fate.arrived_after()) {
        value["a"] = json!(at_ms);
        value["q"] = json!(after.saturating_sub(shown.entries));
    }
    if message.again {
        value["again"] = json!(1);
    }
    value
}

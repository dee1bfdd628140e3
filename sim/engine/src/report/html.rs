//! Renders a run as one self-contained HTML page: its strip, a cluster that plays, a grid of objects by nodes, and a
//! debugger that steps through the events. The page shows only what was recorded, and by itself makes no
//! network requests.

mod data;
mod events;
mod overview;

use serde::Serialize;
use serde_json::{Value, json};

use self::data::{RunData, StringTable};
use super::story::Sentence;
use crate::failure::Failure;
use crate::history::{Entry, History, HistoryEvent, RunDetails};

const TEMPLATE: &str = include_str!("html/page.html");
const STYLE: &str = include_str!("html/page.css");
/// The scripts share one scope. The last one starts the page.
const SCRIPT: &str = concat!(
    include_str!("html/model.js"),
    include_str!("html/timeline.js"),
    include_str!("html/lanes.js"),
    include_str!("html/inspector.js"),
    include_str!("html/overview.js"),
    include_str!("html/ring.js"),
    include_str!("html/grid.js"),
    include_str!("html/playback.js"),
    include_str!("html/compare.js"),
    include_str!("html/legend.js"),
    include_str!("html/search.js"),
    include_str!("html/page.js"),
);

/// The content of a page.
pub struct Page<'a> {
    /// The headline: what was run.
    pub title: &'a str,
    /// More about the run, in a few sentences; may be empty.
    pub about: &'a str,
    /// The command that repeats the run.
    pub replay: &'a str,
    /// The fault profile: one line each for the network, disks and clocks.
    pub weather: &'a [String],
    /// What happened.
    pub history: &'a History,
    /// The sentences that explain the failure, or that summarise a recording of real nodes. Empty if a run passed.
    pub story: &'a [Sentence],
}

/// The result of the search for a passing branch, or the run before a change to the plan.
pub(crate) struct Comparison<'a> {
    /// How the branch differs from the failing run, or that there is none.
    pub summary: String,
    /// The text of the step that the branch lacks; may be empty.
    pub deleted: &'a str,
    pub passing: Option<(&'a History, &'a RunDetails)>,
    /// Whether `passing` is the run before a change, which may also have failed.
    pub is_previous: bool,
}

/// The JSON document that `model.js` reads.
#[derive(Serialize)]
struct PageData<'a> {
    title: &'a str,
    about: &'a str,
    replay: &'a str,
    weather: &'a [String],
    nodes: &'a [String],
    since: Option<u64>,
    failure: Option<Value>,
    comparison: Option<Value>,
    /// The run, followed by its passing branch if there is one.
    runs: Vec<RunData<'a>>,
    texts: Vec<String>,
}

/// The page of a history as HTML. For a simulated run, [`debugger::render_page`](crate::debugger::render_page) adds node states, disk
/// writes and the nearest passing branch.
pub fn render_page(page: &Page<'_>) -> String {
    let failure = match page.history.failure() {
        Some(Entry { at_ms, node, kind: HistoryEvent::Failed { check, what }, .. }) => {
            Some(Failure { check, at_ms: *at_ms, node: *node, what: what.clone() })
        }
        _ => None,
    };
    render(page, &RunDetails::default(), failure.as_ref(), None, "")
}

/// `failure` is passed separately because a history that reached its size limit lacks the failure's entry.
pub(crate) fn render(
    page: &Page<'_>,
    details: &RunDetails,
    failure: Option<&Failure>,
    comparison: Option<&Comparison<'_>>,
    extra_script: &str,
) -> String {
    let Page { title, about, replay, weather: faults, history, story } = *page;
    let title = if title.is_empty() { "Simulated run" } else { title };
    let mut texts = StringTable::default();
    let mut runs = vec![RunData::new(history, details, story, &mut texts)];
    let passing = comparison.and_then(|comparison| comparison.passing);
    if let Some((history, details)) = passing {
        runs.push(RunData::new(history, details, &[], &mut texts).without_rows_of(&runs[0]));
    }
    let failure = failure.map(|Failure { check, at_ms, node, what }| {
        json!({ "check": check, "what": what, "t": at_ms, "node": node.map(|node| history.node(node)) })
    });
    let comparison = comparison
        .map(|found| json!({ "summary": found.summary, "deleted": found.deleted, "isPrevious": found.is_previous }));
    let (nodes, since, texts) = (&history.nodes[..], history.since_ms, texts.into_list());
    let data = PageData { title, about, replay, weather: faults, nodes, since, failure, comparison, runs, texts };
    let data = escape_json(&serde_json::to_string(&data).expect("all keys are strings"));
    let connect = if extra_script.is_empty() { "" } else { "; connect-src 'self'" };
    let script = [SCRIPT, extra_script].concat();
    fill_template(
        TEMPLATE,
        &[
            ("{{connect}}", connect),
            ("{{title}}", &escape_html(title)),
            ("{{style}}", &[super::strip::STYLE, STYLE].concat()),
            ("{{data}}", &data),
            ("{{script}}", &script),
        ],
    )
}

/// Prepares JSON for a script element, in which both `</script` and `<!--` change how the rest of the file is parsed.
/// The result is ASCII, because one wider character makes a browser store the whole text with two bytes per character.
fn escape_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if character.is_ascii() && character != '<' {
            escaped.push(character);
        } else {
            escaped.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        }
    }
    escaped
}

/// Replaces placeholders, which must be listed in the order of the template. Inserted text is never searched.
fn fill_template(template: &str, values: &[(&str, &str)]) -> String {
    let (mut filled, mut rest) = (String::new(), template);
    for (placeholder, value) in values {
        let (before, after) = rest.split_once(placeholder).expect("the frame has every placeholder");
        filled.extend([before, value]);
        rest = after;
    }
    filled + rest
}

pub(super) fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

//! Tests that the timelines of generated plans name every object, have one row per operation, and are in time order.

use symbolon_engine::RunMode;
use symbolon_engine::history::{History, HistoryEvent};
use symbolon_engine::report::describe;
use symbolon_engine::report::timeline::{DetailLevel, is_shown_by_default, timeline};
use symbolon_sim::generators::{generate, generate_mixed, generate_race, generate_sequences, generate_with_load};
use symbolon_sim::modes::core_mode;
use symbolon_sim::modes::turmoil_mode;
use symbolon_sim::plan::Plan;

fn core_history(plan: &Plan) -> History {
    *core_mode::run_with_history(plan).history.expect("the history was requested")
}

fn turmoil_history(plan: &Plan) -> History {
    *turmoil_mode::run_in_mode(plan, None, RunMode::WithHistory).verdict.history.expect("the history was requested")
}

fn is_unnamed(text: &str) -> bool {
    let is_numbered =
        |(at, word): (usize, &str)| text[at + word.len()..].starts_with(|next: char| next.is_ascii_digit());
    text.contains("unnamed") || text.match_indices("cell ").any(is_numbered)
}

#[track_caller]
fn assert_readable(label: &str, history: &History) {
    let text = timeline(history, DetailLevel::All);
    let mut previous = 0.0;
    for row in text.lines().chain(history.subjects.iter().map(String::as_str)) {
        assert!(!is_unnamed(row), "{label}: an object has no name: {row}");
        // A continuation line has no time, and is indented beyond that column.
        let Some(Ok(time)) = row.get(..8).map(|column| column.trim().parse::<f64>()) else { continue };
        assert!(time >= previous, "{label}: time runs backward from {previous}: {row}");
        previous = time;
    }
    for entry in history.entries.iter().filter(|entry| is_shown_by_default(&entry.kind)) {
        let row = describe::entry(history, entry);
        let is_id = |word: &str| word.len() >= 16 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        assert!(!row.split(|next: char| !next.is_alphanumeric()).any(is_id), "{label}: a random ID: {row}");
        for noise in
            ["unavailable: unavailable", "unavailable: HTTP", "{\"", " · ", "<", "\"client ", "answer device"]
        {
            assert!(!row.contains(noise), "{label}: {noise} in {row}");
        }
        if let HistoryEvent::Changed { step: Some(_), .. } | HistoryEvent::Answer { step: Some(_), .. } = entry.kind {
            assert!(row.contains(": ") || row.ends_with(" valid"), "{label}: a request has no outcome: {row}");
        }
        assert!(!row.starts_with("not ready") || !row.contains('_'), "{label}: a code instead of words: {row}");
    }
    assert!(previous > 0.0, "{label}: the timeline has no times");
    assert!(history.entries.is_sorted_by_key(|entry| entry.at_ms), "{label}: the entries are not in time order");
}

#[test]
fn core_timelines_name_objects_in_time_order() {
    assert_readable("steps", &core_history(&generate(0)));
    assert_readable("race", &core_history(&generate_race(1, false)));
}

#[test]
fn a_late_response_refers_to_the_row_of_its_pending_request() {
    let history = turmoil_history(&symbolon_sim::generators::generate_code_redemptions(52533));
    let pending =
        history.entries.iter().filter(|entry| describe::entry(&history, entry).ends_with("response pending"));
    let times: Vec<String> = pending.map(|entry| describe::timestamp(&history, entry.at_ms)).collect();
    let text = timeline(&history, DetailLevel::Usual);
    assert!(times.iter().any(|time| text.contains(&format!("response to {time}, redeem code"))), "{text}");
}

/// The rows of the responses to steps.
fn responses(history: &History) -> Vec<&str> {
    let rows = history.entries.iter().filter_map(|entry| match &entry.kind {
        HistoryEvent::Answer { what, step: Some(_) } => Some(what.as_str()),
        _ => None,
    });
    rows.collect()
}

#[test]
fn sequences_report_their_outcomes() {
    let history = core_history(&generate_sequences(1, false));
    assert_readable("sequences", &history);
    let rows = responses(&history);
    for row in &rows {
        let outcomes = [": skipped, ", ": rejected, ", ": incomplete, "];
        assert!(row.ends_with(": ok") || outcomes.iter().any(|outcome| row.contains(outcome)), "{row}");
        assert!(!row.contains("USER") && !row.contains("APP"), "{row}");
    }
    assert!(rows.iter().any(|row| row.ends_with(": ok")), "{rows:#?}");
}

#[test]
fn operations_hide_their_internal_writes() {
    let history = core_history(&generate_mixed(91, false));
    assert_readable("mixed", &history);
    let count = |is_routine: bool| {
        let changes = history.entries.iter().filter_map(|entry| match &entry.kind {
            HistoryEvent::Changed { what, routine, .. } if *routine == is_routine => Some(what.as_str()),
            _ => None,
        });
        changes.filter(|what| ["put", "add user", "create client"].contains(what)).count()
    };
    assert!(count(true) > 0);
    assert_eq!(count(false), 0);
    assert!(timeline(&history, DetailLevel::Usual).contains("the operator creates"));
}

#[test]
fn turmoil_timelines_are_in_time_order_with_one_row_per_issued_token() {
    let history = turmoil_history(&generate_with_load(3));
    assert_readable("load", &history);
    let issued = history.entries.iter().filter_map(|entry| match &entry.kind {
        HistoryEvent::Answer { what, .. } | HistoryEvent::Changed { what, routine: false, .. } => {
            Some(what).filter(|what| what.starts_with("issue token "))
        }
        _ => None,
    });
    // The response names the client as "client NAME". The step's title, which would be a second row, does not.
    let (responses, titles): (Vec<_>, Vec<_>) = issued.partition(|what| what.contains(" to client "));
    assert!(!responses.is_empty());
    assert_eq!(titles, Vec::<&String>::new());
}

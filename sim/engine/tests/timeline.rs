//! Tests which rows the text timeline folds, on histories that are written by hand.

use symbolon_engine::history::{History, HistoryEvent, HistoryWriter, ReplicatedItem};
use symbolon_engine::report::timeline::{DetailLevel, timeline};

/// The time, the node and the kind of an event.
type Event = (u64, usize, HistoryEvent);

/// A history of three nodes with one replicated item. Each event gives its node a new state.
fn history(events: Vec<Event>) -> History {
    let mut writer = HistoryWriter::new(["n1", "n2", "n3"].map(String::from).to_vec());
    for (number, (at_ms, node, kind)) in events.into_iter().enumerate() {
        writer.now_ms = at_ms;
        writer.set_state(node, Some([number as u8; 32]));
        writer.record(Some(node), kind, Vec::new());
    }
    let (what, about, spread) = Default::default();
    let item = ReplicatedItem { author: 0, at_ms: 0, step: None, what, is_record: false, way: 0, about, spread };
    History { items: vec![item], ..writer.history }
}

/// The lines below the heading, with single spaces.
fn rows(history: &History, detail: DetailLevel) -> Vec<String> {
    let text = timeline(history, detail);
    text.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

fn merge(at_ms: u64, from: usize, to: usize) -> Event {
    (at_ms, to, HistoryEvent::Merged { from, what: "merge".into(), full: false, way: 0 })
}

#[test]
fn consecutive_merges_fold_with_the_time_and_states_of_the_last() {
    let direct = history(vec![merge(10, 1, 2), merge(12, 1, 0), merge(5_000, 1, 0)]);
    let expected = ["0.012 n2 replicated to n1 and n3 B · A", "5.000 n2 replicated to n1 C · A"];
    assert_eq!(rows(&direct, DetailLevel::Usual), expected);
    assert_eq!(rows(&direct, DetailLevel::All).len(), 3);
    let relayed = history(vec![merge(10, 0, 2), merge(510, 2, 1)]);
    assert_eq!(
        rows(&relayed, DetailLevel::Usual),
        ["0.510 replicated from n1 to n3, from n3 to n2 over 500 ms · B A"]
    );
}

#[test]
fn merges_of_recordings_and_of_systems_without_items_do_not_fold() {
    let base = history(vec![merge(10, 1, 2), merge(12, 1, 0)]);
    for history in [History { items: Vec::new(), ..base.clone() }, History { since_ms: Some(0), ..base }] {
        assert_eq!(rows(&history, DetailLevel::Usual).iter().filter(|row| row.contains("merge from n2")).count(), 2);
    }
}

#[test]
fn a_full_sync_and_the_first_merge_after_a_fault_keep_their_rows() {
    let full = HistoryEvent::Merged { from: 0, what: "merge".into(), full: true, way: 0 };
    let cut = (0, 0, HistoryEvent::Cut { cut: 1, links: vec![(0, 1)] });
    let healed = (2, 0, HistoryEvent::Mended { cut: Some(1) });
    for (events, expected) in [
        (vec![(0, 1, full), merge(1, 0, 2)], "n2 merge from n1 (full sync)"),
        (vec![(0, 1, HistoryEvent::Up { kept: true }), merge(1, 0, 1)], "(first since it started)"),
        (vec![(0, 1, HistoryEvent::Resumed), merge(1, 0, 1)], "(first since it resumed)"),
        (vec![(0, 1, HistoryEvent::Heal), merge(1, 0, 1)], "(first since the heal)"),
        (vec![cut.clone(), merge(1, 2, 1)], "(first since the partition)"),
        // A merge from the same side of the partition does not count as the first across it.
        (vec![cut, merge(1, 2, 1), healed, merge(3, 2, 1), merge(4, 0, 1)], "from n1 (first since the heal)"),
    ] {
        let rows = rows(&history([events, vec![merge(5, 0, 1)]].concat()), DetailLevel::Usual);
        assert!(rows[..rows.len() - 1].iter().any(|row| row.contains(expected)), "{expected}: {rows:?}");
        assert!(rows[rows.len() - 1].starts_with("0.005 n1 replicated to n2"), "{expected}: {rows:?}");
    }
}

#[test]
fn folded_rejections_and_repeats_show_their_last_time_and_their_duration() {
    let stale = |at_ms| (at_ms, 0, HistoryEvent::Refused { from: Some(1), reason: "stale" });
    let paused = |at_ms| (at_ms, 0, HistoryEvent::Paused);
    let history = history(vec![stale(20), stale(6_023), paused(7_000), paused(9_000), stale(9_500)]);
    let text = rows(&history, DetailLevel::Usual).join("\n");
    assert!(text.starts_with("6.023 n1 reject 2 messages over 6.0 s: ") && text.contains("stale (dated"), "{text}");
    assert!(text.contains("9.000 n1 paused ×2 over 2.0 s D"), "{text}");
    assert_eq!(text.matches("(dated").count(), 1, "{text}");
    assert_eq!(timeline(&history, DetailLevel::All).matches("reject a message").count(), 3);
}

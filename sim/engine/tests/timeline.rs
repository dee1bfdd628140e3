//! Tests which rows the text timeline folds, on histories that are written by hand.

use symbolon_engine::history::{History, HistoryEvent, HistoryWriter, ReplicatedItem, Severity};
use symbolon_engine::report::timeline::{DetailLevel, timeline};

/// The time, the node and the kind of an event.
type Event = (u64, usize, HistoryEvent);

/// A history of three nodes with one replicated item. Each event gives its node a new state, and is about `x`.
fn history(events: Vec<Event>) -> History {
    let mut writer = HistoryWriter::new(["n1", "n2", "n3"].map(String::from).to_vec());
    for (number, (at_ms, node, kind)) in events.into_iter().enumerate() {
        writer.now_ms = at_ms;
        writer.set_state(node, (kind != HistoryEvent::Down).then_some([number as u8; 32]));
        writer.record(Some(node), kind, vec![0]);
    }
    let (what, about, spread) = Default::default();
    let item = ReplicatedItem { author: 0, at_ms: 0, step: None, what, is_record: false, way: 0, about, spread };
    History { items: vec![item], subjects: vec!["x".into()], ..writer.history }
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
    let expected = ["0.012 n2 replicated to n1 and n3: x B · A", "5.000 n2 replicated to n1: x C · A"];
    assert_eq!(rows(&direct, DetailLevel::Usual), expected);
    assert_eq!(rows(&direct, DetailLevel::All).len(), 3);
    let relayed = history(vec![merge(10, 0, 2), merge(510, 2, 1)]);
    assert_eq!(
        rows(&relayed, DetailLevel::Usual),
        ["0.510 replicated from n1 to n3, from n3 to n2 over 500 ms: x · B A"]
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
        (vec![cut.clone(), healed.clone(), merge(3, 2, 1), merge(4, 0, 1)], "n3: x (first since the heal)"),
        (vec![cut.clone(), healed.clone(), merge(3, 0, 1)], "heal cut n1 ↛ n2 (began at 0.000)"),
        // A merge from the same side of the partition does not count as the first across it.
        (vec![cut, merge(1, 2, 1), healed, merge(3, 2, 1), merge(4, 0, 1)], "from n1: x (first since the heal)"),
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
    let history = history(vec![stale(20), stale(6_023), paused(7_000), paused(9_000), stale(19_500)]);
    let text = rows(&history, DetailLevel::Usual).join("\n");
    assert!(text.starts_with("6.023 n1 reject 2 messages over 6.0 s: ") && text.contains("stale (dated"), "{text}");
    assert!(text.contains("9.000 n1 paused ×2 over 2.0 s D"), "{text}");
    assert_eq!(text.matches("(dated").count(), 1, "{text}");
    assert_eq!(timeline(&history, DetailLevel::All).matches("reject a message").count(), 3);
}

fn fault(at_ms: u64, node: usize, title: &str) -> Event {
    (at_ms, node, HistoryEvent::Step { title: title.into(), fault: true, asked: false })
}

fn note(at_ms: u64, what: &str) -> Event {
    (at_ms, 0, HistoryEvent::Noted { what: what.into(), weight: Severity::News })
}

#[test]
fn a_restart_folds_and_keeps_its_last_unready_reason() {
    let restart = vec![
        fault(0, 0, "kill"),
        (0, 0, HistoryEvent::Down),
        fault(50, 0, "stop"),
        (100, 0, HistoryEvent::Up { kept: true }),
        (100, 0, HistoryEvent::Clock { offset_ms: 5, jumped: false }),
        note(100, "not ready: a, b"),
        note(101, "key k is published"),
        note(102, "not ready: b"),
    ];
    let unready = history(restart.clone());
    let expected = [
        "0.000 n1 kill · · ·",
        "0.050 n1 stop (already down) B · ·",
        "0.100 n1 up; clock is 5 ms ahead C · ·",
        "0.102 n1 not ready: b G · ·",
    ];
    assert_eq!(rows(&unready, DetailLevel::Usual), expected);
    assert_eq!(rows(&unready, DetailLevel::All).len(), restart.len());
    let ready = rows(&history([restart, vec![note(200, "ready")]].concat()), DetailLevel::Usual);
    assert_eq!(ready[3..], ["0.200 n1 ready, 100 ms after it started (was not ready: b) H · ·"]);
}

#[test]
fn rejections_fold_across_other_rows_but_not_across_faults() {
    let replayed = |at_ms| (at_ms, 0, HistoryEvent::Refused { from: Some(1), reason: "replayed" });
    let events = vec![note(0, "a"), replayed(1), note(2, "b"), replayed(3), fault(4, 0, "f"), fault(4, 1, "f")];
    let scene = (0, 0, HistoryEvent::Scene { title: "s".into() });
    let rows = rows(&history([vec![scene], events, vec![replayed(5)]].concat()), DetailLevel::Usual);
    let expected = ["0.003 n1 reject 2 messages", "0.004 n1 and n2: f ", "0.005 n1 reject a message"];
    assert!(rows.len() == 7 && rows[4..].iter().zip(expected).all(|(row, start)| row.starts_with(start)), "{rows:?}");
}

#[test]
fn replication_without_a_subject_appears_only_in_the_full_timeline() {
    let mut history = history(vec![merge(10, 1, 2)]);
    history.entries[0].about.clear();
    assert_eq!([DetailLevel::Usual, DetailLevel::All].map(|detail| rows(&history, detail).len()), [0, 1]);
}

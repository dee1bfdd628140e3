//! The fault models of `symbolon_engine::faults`, tested through their public API.

use std::collections::BTreeSet;

use symbolon_engine::KeyedRng;
use symbolon_engine::faults::{
    Clock, CommitOutcome, LinkFaults, MessageRates, Pause, Store, WriteQueue, isolate, one_way, partition,
    random_split,
};

fn rngs(count: u64) -> impl Iterator<Item = KeyedRng> {
    (0..count).map(|seed| KeyedRng::new(seed, 0))
}

fn queue_of(writes: &[u8]) -> WriteQueue<u8> {
    let mut queue = WriteQueue::default();
    assert!(writes.iter().all(|write| queue.push(*write)));
    queue
}

fn begin(queue: &mut WriteQueue<u8>) -> Option<u64> {
    queue.begin_commit(KeyedRng::new(0, 0), (1, 2)).map(|commit| commit.number)
}

#[test]
fn a_link_works_again_when_its_last_fault_ends() {
    let mut faults = LinkFaults::default();
    faults.add(&isolate(0, 3));
    faults.add(&[(0, 1)]);
    faults.remove(&isolate(0, 3));
    assert_eq!([(0, 1), (1, 0), (0, 2)].map(|link| faults.has_fault(link)), [true, false, false]);
    assert_eq!([0, 1, 2].map(|node| faults.affects_node(node)), [true, true, false]);
    faults.remove(&[(0, 1), (0, 1)]);
    assert!(!faults.affects_node(0));
}

#[test]
fn each_shape_cuts_only_its_links() {
    assert_eq!(isolate(1, 3), [(1, 0), (0, 1), (1, 2), (2, 1)]);
    assert_eq!(partition(&[vec![0], vec![1, 2]], 3), [(0, 1), (0, 2), (1, 0), (2, 0)]);
    assert_eq!(partition(&[vec![0, 1], vec![1, 2]], 3), [(0, 2), (2, 0)], "node 1 is a bridge");
    assert_eq!(partition(&[vec![0, 1]], 3), [(0, 2), (1, 2), (2, 0), (2, 1)], "node 2 is in no group");
    assert_eq!(one_way(&[0, 1], &[1, 2]), [(0, 1), (0, 2), (1, 2)]);
}

#[test]
fn a_random_split_includes_every_node_and_sometimes_has_a_bridge() {
    for nodes in 0..6 {
        let mut has_bridge = false;
        for groups in rngs(100).map(|rng| random_split(rng, nodes)) {
            assert_eq!(BTreeSet::from_iter(groups.concat()), (0..nodes).collect());
            assert!(nodes < 2 || groups.iter().all(|group| !group.is_empty()));
            has_bridge |= groups.concat().len() > nodes;
        }
        assert_eq!(has_bridge, nodes > 2);
    }
}

#[test]
fn messages_follow_their_rates_until_the_network_heals() {
    let rates = MessageRates {
        latency_ms: (2, 4),
        slow_permille: 100,
        slow_up_to_ms: 1000,
        loss_permille: 300,
        duplicate_permille: 500,
    };
    let generated: Vec<_> = rngs(2000).map(|rng| rates.generate(rng)).collect();
    assert!(generated.iter().all(|it| (2..=1004).contains(&it.delay_ms) && it.duplicate_after_ms < Some(200)));
    assert!(generated.iter().filter(|it| it.delay_ms > 4).count().abs_diff(200) < 50);
    assert!(generated.iter().filter(|it| it.lost).count().abs_diff(600) < 80);
    assert!(generated.iter().filter(|it| it.duplicate_after_ms.is_some()).count().abs_diff(1000) < 80);

    let healed = rngs(200)
        .map(|rng| rates.without_faults().generate(rng))
        .map(|it| (it.delay_ms, it.lost, it.duplicate_after_ms));
    assert_eq!(BTreeSet::from_iter(healed), [2, 3, 4].map(|delay_ms| (delay_ms, false, None)).into());
}

#[test]
fn only_the_latest_clock_fault_can_end_and_offset_and_drift_remain() {
    let mut clock = Clock::new(5000, -100, 100_000);
    assert_eq!(clock.read(1000), 6000);
    let step = clock.step(-7000);
    assert_eq!((clock.read(1000), clock.read(2000)), (0, 100));
    let freeze = clock.freeze(2000);
    assert!(!clock.end_fault(Some(step)));
    assert_eq!(
        (clock.read(9000), clock.time_of_reading(100, 9000), clock.time_of_reading(101, 9000)),
        (100, Some(9000), None)
    );
    assert!(clock.end_fault(Some(freeze)));
    assert_eq!(clock.read(10_000), 15_900);
    assert!(!clock.end_fault(None));
}

#[test]
fn time_of_returns_the_first_time_with_that_reading() {
    for drift_ppm in [-900_000, -333_333, -1, 0, 1, 333_333, 2_500_000] {
        for offset_ms in [-150, 0, 30] {
            let clock = Clock::new(100, offset_ms, drift_ppm);
            for reading_ms in (0..200).step_by(7) {
                let first = (10..).find(|at_ms| clock.read(*at_ms) >= reading_ms);
                assert_eq!(clock.time_of_reading(reading_ms, 10), first, "{clock:?} at {reading_ms}");
            }
        }
    }
    assert_eq!(Clock::new(0, 0, -1_000_000).time_of_reading(1, 0), None);
    assert_eq!(Clock::new(0, 0, -1).time_of_reading(u64::MAX, 0), None);
    assert_eq!(Clock::new(1, i64::MAX, i64::MAX).read(u64::MAX), u64::MAX);
}

#[test]
fn a_process_resumes_when_its_last_pause_ends() {
    let mut pause = Pause::default();
    assert_eq!(pause.queue_if_paused('a'), Some('a'));
    let (first, second) = (pause.begin(), pause.begin());
    assert_eq!((pause.queue_if_paused('b'), pause.end(second), pause.queue_if_paused('c')), (None, None, None));
    assert_eq!(pause.end(first), Some(vec!['b', 'c']));
    assert_eq!((pause.is_paused(), pause.end_all(), pause.count()), (false, None, 2));
}

#[test]
fn the_end_of_a_pause_from_before_a_crash_is_ignored() {
    let mut pause = Pause::default();
    let old = pause.begin();
    assert_eq!((pause.queue_if_paused('a'), pause.end_all()), (None, Some(vec!['a'])));
    let new = pause.begin();
    assert_eq!((pause.end(old), pause.end(new)), (None, Some(vec![])));
}

#[test]
fn a_commit_writes_only_what_was_pending_when_it_began() {
    let mut queue = queue_of(&[1, 2]);
    assert_eq!(begin(&mut queue), Some(1));
    queue.push(3);
    assert_eq!(begin(&mut queue), None);
    assert_eq!(queue.finish_commit(1), Some(CommitOutcome::Durable(vec![1, 2])));
    assert_eq!((queue.finish_commit(1), queue.pending()), (None, &[3][..]));
}

#[test]
fn a_slow_disk_extends_commits_up_to_its_limit() {
    for (slow_ms, expected) in [(0, 5..=6), (3, 5..=9)] {
        let durations = rngs(200).filter_map(|rng| {
            let mut queue = queue_of(&[1]);
            queue.slow_ms = slow_ms;
            queue.begin_commit(rng, (5, 6)).map(|commit| commit.duration_ms)
        });
        assert_eq!(BTreeSet::from_iter(durations), expected.collect());
    }
}

#[test]
fn a_failed_disk_drops_writes_until_it_is_reopened() {
    let mut queue = queue_of(&[1]);
    queue.fails = true;
    begin(&mut queue);
    queue.push(2);
    assert_eq!(queue.finish_commit(1), Some(CommitOutcome::Failed(vec![1, 2])));
    assert!(!queue.push(3) && queue.is_idle());
    queue.reopen();
    assert!(queue.push(4));
    begin(&mut queue);
    assert_eq!(queue.finish_commit(2), Some(CommitOutcome::Durable(vec![4])));
}

#[test]
fn a_crash_keeps_a_prefix_and_may_tear_the_next_write() {
    for torn_permille in [0, 1000] {
        let mut lengths = BTreeSet::new();
        for crash in rngs(50).map(|rng| queue_of(&[1, 2, 3]).crash(rng, torn_permille)) {
            assert_eq!([&crash.kept, crash.torn.as_slice(), &crash.lost].concat(), [1, 2, 3]);
            assert_eq!(crash.torn.is_some(), torn_permille > 0 && crash.kept.len() < 3);
            lengths.insert(crash.kept.len());
        }
        assert_eq!(lengths, (0..=3).collect());
    }
}

#[test]
fn a_crash_cancels_the_commit_in_progress_and_a_planned_failure() {
    let mut queue = queue_of(&[1]);
    queue.fails = true;
    begin(&mut queue);
    queue.crash(KeyedRng::new(0, 0), 0);
    queue.push(2);
    assert_eq!(queue.finish_commit(1), None);
    assert_eq!((begin(&mut queue), queue.finish_commit(1)), (Some(2), None));
    assert_eq!(queue.finish_commit(2), Some(CommitOutcome::Durable(vec![2])));
}

#[test]
fn a_backup_survives_the_loss_of_the_disk() {
    let mut store = Store::<Vec<u8>>::default();
    store.data.push(1);
    store.back_up("old");
    store.data.push(2);
    assert!(!store.has_backup("other") && !store.restore("other"));
    assert_eq!(store.data, [1, 2]);
    store.wipe();
    assert!(store.data.is_empty());
    assert!(store.has_backup("old") && store.restore("old"));
    assert_eq!(store.data, [1]);
}

//! Estimates each node's clock offset at each line of its event recording, relative to the first node's initial
//! clock.
//!
//! A node measures a peer's offset as the timestamp of a frame minus the time at which it processed the frame. Latency,
//! load and pauses only lower that number, so a measurement is a lower bound, and the peer's measurement in the other
//! direction is an upper bound. An offset is assumed to be zero, or unchanged, unless the bounds rule that out.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::recording::RecordedEvent;

use super::file::{MAX_TIME_MS, ParsedLine, Recording};

/// A running node writes a `clocks` line this often.
pub(super) const CLOCK_LINE_INTERVAL_MS: i64 = 10_000;
/// A `clocks` line that is later than this shows a pause or a clock step.
pub(super) const MAX_LINE_DELAY_MS: i64 = 2_000;
/// Smaller offsets and steps are ignored.
const TOLERANCE_MS: i64 = 100;
/// The offset of a drifting clock is estimated again at most this often.
const REESTIMATE_INTERVAL_MS: i64 = 600_000;
/// The resolution of the index from wall clock times to segments.
const BUCKET_MS: i64 = 60_000;

/// What is known about the clock at one line.
#[derive(Clone, Copy)]
pub(super) struct ClockEstimate {
    /// How far the node's clock is ahead.
    pub offset_ms: i64,
    /// The time at which a `clocks` line was due, by the node's clock, if this line shows that it was late.
    pub missed_beat_ms: Option<i64>,
}

/// Consecutive lines of one node between which its clock was not stepped.
#[derive(Default)]
struct Segment {
    node: usize,
    first_ms: i64,
    last_ms: i64,
    /// The sum of the steps that the node's own lines show up to here.
    stepped_ms: i64,
    /// For each segment of a peer, the largest measurement of how far that peer was ahead.
    measured: BTreeMap<usize, i64>,
    /// The segments that measured this one, or that this one measured.
    related: BTreeSet<usize>,
    offset_ms: Option<i64>,
}

/// A measurement of a peer's clock, at the wall clock time of the line that contains it.
struct OffsetSample {
    segment: usize,
    peer: usize,
    wall_ms: i64,
    ahead_ms: i64,
}

#[derive(Default)]
struct OffsetEstimator {
    segments: Vec<Segment>,
    samples: Vec<OffsetSample>,
    /// The node, the bucket of wall clock time, and the segment of every line.
    index: BTreeSet<(usize, i64, usize)>,
}

/// The readings for each line of each recording.
pub(super) fn estimate(recordings: &[Recording], node_indexes: &BTreeMap<NodeId, usize>) -> Vec<Vec<ClockEstimate>> {
    let mut estimator = OffsetEstimator::default();
    let peer = |id: &NodeId| node_indexes.get(id).copied().filter(|position| *position < recordings.len());
    let lines: Vec<_> =
        recordings.iter().enumerate().map(|(node, one)| estimator.scan_recording(node, one, &peer)).collect();
    estimator.derive_bounds();
    estimator.solve_offsets();
    let reading = |(segment, missed_beat_ms): (usize, Option<i64>)| ClockEstimate {
        offset_ms: estimator.segments[segment].offset_ms.unwrap_or_default(),
        missed_beat_ms,
    };
    lines.into_iter().map(|lines| lines.into_iter().map(reading).collect()).collect()
}

/// Follows the `clocks` lines of a node, to find the places where its clock may have been stepped.
#[derive(Default)]
struct ClockStepDetector {
    /// The wall clock at the last beat, or at the last event from which the next beat is expected.
    last_ms: i64,
    is_exact: bool,
}

impl ClockStepDetector {
    /// The step between two lines, if there may be one (zero if its size is unknown), and the time of a missed beat.
    fn advance(&mut self, before: &ParsedLine, line: &ParsedLine) -> (Option<i64>, Option<i64>) {
        let (gap_ms, due_ms) = (line.wall_ms() - before.wall_ms(), self.last_ms + CLOCK_LINE_INTERVAL_MS);
        let is_beat = matches!(line.what, RecordedEvent::Clocks(_));
        let found = match line.elapsed_ms(before) {
            _ if line.is_start() => (Some(gap_ms.min(0)), None),
            Some(elapsed_ms) if (gap_ms - elapsed_ms).abs() > TOLERANCE_MS => (Some(gap_ms - elapsed_ms), None),
            // Lines are missing here if the gap is longer than a beat and the node measured no pause.
            Some(elapsed_ms) => ((elapsed_ms > CLOCK_LINE_INTERVAL_MS + MAX_LINE_DELAY_MS).then_some(0), None),
            None if is_beat && self.is_exact && line.wall_ms() < due_ms - TOLERANCE_MS => {
                (Some(line.wall_ms() - due_ms), None)
            }
            None if gap_ms < -TOLERANCE_MS => (Some(gap_ms), None),
            // A node writes no beats while it shuts down.
            None if line.wall_ms() > due_ms + MAX_LINE_DELAY_MS && line.what != RecordedEvent::Stopped => {
                (Some(0), Some(due_ms))
            }
            None => (None, None),
        };
        if is_beat || found.0.is_some() {
            *self = ClockStepDetector { last_ms: line.wall_ms(), is_exact: is_beat };
        }
        found
    }
}

impl OffsetEstimator {
    /// Splits a recording into segments and collects its measurements. Returns each line's segment and missed beat.
    fn scan_recording(
        &mut self,
        node: usize,
        recording: &Recording,
        peer: &dyn Fn(&NodeId) -> Option<usize>,
    ) -> Vec<(usize, Option<i64>)> {
        let mut beats = ClockStepDetector { last_ms: recording.lines[0].wall_ms(), is_exact: false };
        // For each peer: the last measurement, the first one in this segment, and whether it is still to be used.
        let mut known: BTreeMap<usize, (i64, i64, bool)> = BTreeMap::new();
        let (mut found, mut stepped_ms, mut has_drifted, mut is_stale) = (Vec::new(), 0_i64, false, false);
        for (at, line) in recording.lines.iter().enumerate() {
            let wall_ms = line.wall_ms();
            let before = at.checked_sub(1).map(|before| &recording.lines[before]);
            let (step_ms, missed_ms) = before.map_or((Some(0), None), |before| beats.advance(before, line));
            let is_old = self.segments.last().is_some_and(|last| wall_ms - last.first_ms >= REESTIMATE_INTERVAL_MS);
            if step_ms.is_some() || node > 0 && has_drifted && is_old {
                stepped_ms = (stepped_ms + step_ms.unwrap_or(0)).clamp(-MAX_TIME_MS, MAX_TIME_MS);
                self.segments.push(Segment { node, first_ms: wall_ms, stepped_ms, ..Segment::default() });
                known.values_mut().for_each(|(last_ms, first_ms, _)| *first_ms = *last_ms);
                // The next measurements may have been taken before the step.
                (has_drifted, is_stale) = (false, step_ms.is_some() && !line.is_start());
            }
            if line.is_start() {
                known.clear();
            }
            let segment = self.segments.len() - 1;
            self.segments[segment].last_ms = wall_ms;
            self.index.insert((node, wall_ms / BUCKET_MS, segment));
            found.push((segment, missed_ms));
            let RecordedEvent::Clocks(clocks) = &line.what else { continue };
            for (peer, ahead_ms) in clocks.iter().filter_map(|(id, ahead_ms)| Some((peer(id)?, *ahead_ms))) {
                let ahead_ms = ahead_ms.clamp(-MAX_TIME_MS, MAX_TIME_MS);
                let is_first = !known.contains_key(&peer);
                let (last_ms, first_ms, is_pending) = known.entry(peer).or_insert((0, ahead_ms, false));
                // A node repeats a measurement until the peer's next frame, so only a changed one is known to be
                // recent. A large change is used twice, because it cannot be attributed just after the peer's step.
                if (is_first || *is_pending || ahead_ms != *last_ms) && !is_stale && peer != node {
                    self.samples.push(OffsetSample { segment, peer, wall_ms, ahead_ms });
                }
                *is_pending = (ahead_ms - *last_ms).abs() > TOLERANCE_MS && !is_stale;
                has_drifted |= (ahead_ms - *first_ms).abs() > TOLERANCE_MS;
                *last_ms = ahead_ms;
            }
            is_stale &= clocks.is_empty();
        }
        found
    }

    /// The segment in which the peer sent the measured frame, unless several are possible.
    fn measured_segment(&self, sample: &OffsetSample) -> Option<usize> {
        let latest_ms = sample.wall_ms + sample.ahead_ms;
        let bucket = latest_ms / BUCKET_MS;
        let near = self.index.range((sample.peer, bucket - 1, 0)..=(sample.peer, bucket + 1, usize::MAX));
        let mut possible = near.map(|(_, _, segment)| *segment).filter(|segment| {
            let Segment { first_ms, last_ms, .. } = self.segments[*segment];
            let next = self.segments.get(segment + 1).filter(|next| next.node == sample.peer);
            // The segment may have lasted until the next beat was due, but not beyond the next segment's first line.
            let end_ms =
                next.map_or(i64::MAX, |next| next.first_ms.max(last_ms)).min(last_ms + CLOCK_LINE_INTERVAL_MS);
            first_ms <= latest_ms && end_ms > latest_ms - CLOCK_LINE_INTERVAL_MS
        });
        let first = possible.next()?;
        possible.all(|other| other == first).then_some(first)
    }

    /// Turns the samples into bounds between segments.
    fn derive_bounds(&mut self) {
        let samples = std::mem::take(&mut self.samples);
        let directions: BTreeSet<_> = samples.iter().map(|one| (self.segments[one.segment].node, one.peer)).collect();
        for sample in &samples {
            let Some(other) = self.measured_segment(sample) else { continue };
            let largest_ms = self.segments[sample.segment].measured.entry(other).or_insert(sample.ahead_ms);
            *largest_ms = sample.ahead_ms.max(*largest_ms);
            let (largest_ms, node) = (*largest_ms, self.segments[sample.segment].node);
            self.segments[sample.segment].related.insert(other);
            self.segments[other].related.insert(sample.segment);
            // If the peer never measured this node, a difference that latency cannot explain is taken as exact.
            if !directions.contains(&(sample.peer, node)) {
                let mirrored_ms =
                    if largest_ms < -MAX_LINE_DELAY_MS { -largest_ms } else { -largest_ms - MAX_LINE_DELAY_MS };
                self.segments[other].measured.insert(sample.segment, mirrored_ms);
            }
        }
    }

    /// Estimates each segment from those that are estimated already, beginning with the first node's first segment.
    fn solve_offsets(&mut self) {
        for root in 0..self.segments.len() {
            let mut queue = VecDeque::from([root]);
            while let Some(segment) = queue.pop_front() {
                if self.segments[segment].offset_ms.is_none() {
                    self.segments[segment].offset_ms =
                        Some(self.estimate_offset(segment).clamp(-MAX_TIME_MS, MAX_TIME_MS));
                    queue.extend(&self.segments[segment].related);
                }
            }
        }
    }

    fn estimate_offset(&self, position: usize) -> i64 {
        let segment = &self.segments[position];
        let is_same_node = |other: &&Segment| other.node == segment.node;
        let earlier = self.segments[..position].iter().rev().take_while(is_same_node);
        let mut own = earlier.chain(self.segments[position..].iter().take_while(is_same_node));
        let base_ms = own.find_map(|other| Some(other.offset_ms? - other.stepped_ms)).unwrap_or(0);
        let expected_ms = base_ms + segment.stepped_ms;
        let (mut low_ms, mut high_ms) = (i64::MIN / 2, i64::MAX / 2);
        for other_place in &segment.related {
            let other = &self.segments[*other_place];
            let Some(offset_ms) = other.offset_ms else { continue };
            low_ms = other.measured.get(&position).map_or(low_ms, |ahead_ms| low_ms.max(offset_ms + ahead_ms));
            high_ms = segment.measured.get(other_place).map_or(high_ms, |ahead_ms| high_ms.min(offset_ms - ahead_ms));
        }
        // The bounds cross if the clock drifts within the segment.
        let nearest_ms = expected_ms.clamp(low_ms.min(high_ms), low_ms.max(high_ms));
        let offset_ms = if (nearest_ms - expected_ms).abs() <= TOLERANCE_MS { expected_ms } else { nearest_ms };
        if offset_ms.abs() <= TOLERANCE_MS { 0 } else { offset_ms }
    }
}

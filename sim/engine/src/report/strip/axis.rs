//! The strip's time axis. It is linear, except that it shortens idle periods that would crowd out everything else.

use super::Period;

/// A gap between events is shortened if it is longer than this, and `IDLE_RATIO` times as long as all shorter gaps
/// together.
const MIN_IDLE_MS: u64 = 30_000;
const IDLE_RATIO: u64 = 2;

pub(crate) struct TimeAxis {
    /// Times with their positions from 0 to 1. The axis is linear between them.
    pub knots: Vec<(u64, f64)>,
    /// The periods that are shortened.
    pub(super) breaks: Vec<Period>,
    /// The time that the whole axis would cover without breaks.
    length_ms: u64,
}

impl TimeAxis {
    /// `times` are the moments at which something happens.
    pub(super) fn new(mut times: Vec<u64>, end_ms: u64) -> TimeAxis {
        let end_ms = end_ms.max(1);
        times.retain(|at_ms| *at_ms < end_ms);
        times.extend([0, end_ms]);
        times.sort_unstable();

        let mut gaps = Vec::from_iter(times.windows(2).map(|pair| Period { start_ms: pair[0], end_ms: pair[1] }));
        gaps.sort_by_key(|gap| gap.duration_ms());
        let mut gaps = gaps.into_iter().peekable();
        let mut busy_ms = 0;
        while let Some(gap) =
            gaps.next_if(|gap| busy_ms == 0 || gap.duration_ms() <= MIN_IDLE_MS.max(IDLE_RATIO * busy_ms))
        {
            busy_ms += gap.duration_ms();
        }
        let mut breaks: Vec<Period> = gaps.collect();
        breaks.sort_by_key(|gap| gap.start_ms);

        let break_ms = busy_ms.div_ceil(2);
        let length_ms = busy_ms + break_ms * breaks.len() as u64;
        let mut knots = vec![(0, 0.0)];
        let mut omitted_ms = 0;
        for gap in &breaks {
            knots.push((gap.start_ms, (gap.start_ms - omitted_ms) as f64 / length_ms as f64));
            omitted_ms += gap.duration_ms() - break_ms;
            knots.push((gap.end_ms, (gap.end_ms - omitted_ms) as f64 / length_ms as f64));
        }
        knots.push((end_ms, 1.0));
        knots.dedup_by_key(|(at_ms, _)| *at_ms);
        TimeAxis { knots, breaks, length_ms }
    }

    /// The position of a time, from 0 to 1.
    pub(super) fn position(&self, at_ms: u64) -> f64 {
        let Some(pair) = self.knots.windows(2).find(|pair| at_ms < pair[1].0) else { return 1.0 };
        let (start_ms, start) = pair[0];
        let (end_ms, end) = pair[1];
        start + (end - start) * (at_ms - start_ms) as f64 / (end_ms - start_ms) as f64
    }

    /// About `count` round times outside the breaks, and the end of each break, in order.
    pub(super) fn ticks(&self, count: u64) -> Vec<u64> {
        let mut steps = (0..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
        let step_ms = steps.find(|step_ms| *step_ms >= self.length_ms / count.max(1)).unwrap_or(self.length_ms);

        let mut ticks = Vec::new();
        for pair in self.knots.windows(2) {
            let period = Period { start_ms: pair[0].0, end_ms: pair[1].0 };
            if self.breaks.contains(&period) {
                ticks.push(period.end_ms);
            } else {
                ticks.extend(
                    (period.start_ms.div_ceil(step_ms)..=period.end_ms / step_ms).map(|index| index * step_ms),
                );
            }
        }
        ticks
    }
}

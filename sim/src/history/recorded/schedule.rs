//! Maps recorded times to scenario times, and shortens the periods in which nothing happens.

/// Idle periods are shortened to this length unless the user chooses another. It is longer than a heartbeat and a round
/// timeout, so nodes still converge in between.
const MAX_IDLE_MS: i64 = 120_000;
/// The default limits on idle periods are halved until the scenario is no longer than this.
const MAX_LENGTH_MS: i64 = 3_600_000;
/// Faults are shortened further only when the limit between faults has fallen below this.
const MIN_IDLE_MS: i64 = 2_000;
/// The scenario format allows 400 days, and the setup needs some of that.
const FORMAT_LIMIT_MS: i64 = 399 * 86_400_000;

pub(super) struct Schedule {
    /// Each recorded time at which something happens, and its distance from the start in the scenario.
    points: Vec<(i64, i64)>,
    /// The limit on idle periods between faults, and within faults.
    pub limits_ms: [i64; 2],
    /// The number of idle periods that were shortened.
    pub shortened: usize,
}

impl Schedule {
    /// A schedule for these times, which include the start and the end of each of the `faults`.
    pub fn new(mut times_ms: Vec<i64>, faults: &[(i64, i64)], max_idle_ms: Option<u64>) -> Schedule {
        times_ms.sort_unstable();
        times_ms.dedup();
        let is_in_fault = |at_ms: i64| faults.iter().any(|(from_ms, to_ms)| (*from_ms..*to_ms).contains(&at_ms));
        let gaps: Vec<(i64, usize)> =
            times_ms.windows(2).map(|pair| (pair[1] - pair[0], usize::from(is_in_fault(pair[0])))).collect();
        let (mut limits_ms, max_length_ms) = match max_idle_ms {
            Some(chosen_ms) => ([i64::try_from(chosen_ms).unwrap_or(i64::MAX).max(1); 2], FORMAT_LIMIT_MS),
            None => ([MAX_IDLE_MS; 2], MAX_LENGTH_MS),
        };
        let lengths = |limits_ms: [i64; 2]| gaps.iter().map(move |(gap_ms, which)| limits_ms[*which].min(*gap_ms));
        while lengths(limits_ms).sum::<i64>() > max_length_ms {
            let which = usize::from(limits_ms[0] < MIN_IDLE_MS && limits_ms[1] > limits_ms[0]);
            limits_ms[which] /= 2;
        }
        let mut elapsed_ms = 0;
        let advance = |(at_ms, length_ms): (&i64, i64)| {
            elapsed_ms += length_ms;
            (*at_ms, elapsed_ms)
        };
        let points = times_ms.iter().zip([0].into_iter().chain(lengths(limits_ms))).map(advance).collect();
        let shortened = gaps.iter().filter(|(gap_ms, which)| *gap_ms > limits_ms[*which]).count();
        Schedule { points, limits_ms, shortened }
    }

    /// The distance from the start in the scenario of one of the times that the schedule was made for.
    pub fn elapsed_ms(&self, at_ms: i64) -> i64 {
        let reached = self.points.partition_point(|(known_ms, _)| *known_ms <= at_ms);
        self.points[..reached].last().map_or(0, |(_, elapsed_ms)| *elapsed_ms)
    }
}

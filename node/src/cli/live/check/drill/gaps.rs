//! Computes the gap in service from the requests of one client.

use std::time::Duration;

use symbolon_core::crdt::NodeId;
use tokio::time::Instant;

/// A client has recovered after this many consecutive successes. One is not enough, because a load balancer without
/// health checks alternates between live and dead nodes.
const RECOVERY_REQUESTS: usize = 20;

/// A completed request.
pub(super) struct Sample {
    pub(super) sent_at: Instant,
    pub(super) ended_at: Instant,
    /// The ready member that answered, or the problem.
    pub(super) answer: Result<NodeId, String>,
}

/// The requests of a client that sends one at a time, in order.
#[derive(Default)]
pub(super) struct Timeline(pub(super) Vec<Sample>);

impl Timeline {
    /// The longest time between `start` and `now` without reliable service. Successes between two failures do not end
    /// a gap.
    pub(super) fn longest_gap(&self, start: Instant, now: Instant) -> Duration {
        let first_failure = self.0.iter().position(|sample| sample.answer.is_err());
        let last_failure = self.0.iter().rposition(|sample| sample.answer.is_err());
        let unreliable = first_failure.zip(last_failure).map_or(0..0, |(first, last)| first..last + 1);
        let successes = self.0.iter().enumerate().filter(|(index, _)| !unreliable.contains(index));

        let mut longest = Duration::ZERO;
        let mut previous = start;
        for at in successes.map(|(_, sample)| sample.ended_at).chain([now]) {
            longest = longest.max(at.saturating_duration_since(previous));
            previous = at;
        }
        longest
    }

    /// Whether the latest requests all succeeded, and were sent after `since`.
    pub(super) fn has_recovered(&self, since: Instant) -> bool {
        let streak = self.0.iter().rev().take_while(|sample| sample.answer.is_ok() && sample.sent_at >= since);
        streak.count() >= RECOVERY_REQUESTS
    }

    pub(super) fn last_problem(&self) -> Option<&str> {
        self.0.iter().rev().find_map(|sample| sample.answer.as_ref().err()).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is a second: `+` ends with a success, `x` with a failure, and during `.` the client waits.
    fn evaluate(pattern: &str) -> (u64, bool) {
        let start = Instant::now();
        let mut timeline = Timeline::default();
        let mut now = start;
        for event in pattern.chars() {
            now += Duration::from_secs(1);
            let sent_at = timeline.0.last().map_or(start, |sample| sample.ended_at);
            let answer = if event == '+' { Ok(NodeId([1; 16])) } else { Err("status 503".to_owned()) };
            timeline.0.extend((event != '.').then_some(Sample { sent_at, ended_at: now, answer }));
        }

        assert!(!timeline.has_recovered(now), "requests from before the outage do not count");
        (timeline.longest_gap(start, now).as_secs(), timeline.has_recovered(start))
    }

    #[test]
    fn gap_covers_stalls_and_intermittent_failures() {
        let steady = "+".repeat(RECOVERY_REQUESTS);
        for (case, pattern, expected) in [
            ("standby machine", steady.clone(), (1, true)),
            ("floating address", format!("+..{steady}"), (3, true)),
            ("balancer with health checks", format!("+x+x{steady}"), (4, true)),
            ("balancer without health checks", "+x".repeat(30), (59, false)),
            ("port forward that stalls", "+........".to_owned(), (8, false)),
            ("port forward that refuses", "xxxxx".to_owned(), (5, false)),
            ("survivor that becomes unready", format!("{steady}xxx"), (3, false)),
        ] {
            assert_eq!(evaluate(&pattern), expected, "{case}");
        }
    }
}

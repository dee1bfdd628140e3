//! Injects each message fault at a known size or rate, and measures it in the histories of both simulated modes.

use symbolon_engine::{RunMode, World as _};
use symbolon_sim::history::{DeliveryOutcome, Message};
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

const MODES: [SimulationMode; 2] = [SimulationMode::Core, SimulationMode::Turmoil];
/// Turmoil mode delivers messages in steps of this length.
const STEP_MS: f64 = 4.0;

/// The messages of two nodes that gossip continuously, without those of the startup and the heal.
struct Traffic {
    requests: Vec<Message>,
    replies: Vec<Message>,
}

impl Traffic {
    fn record(mode: SimulationMode, faults: &str, span_s: u64) -> Traffic {
        let end_ms = 3_000 + span_s * 1_000;
        let text = format!(
            r#"story = "Calibration."
            nodes = 2
            until = "{}ms"
            gossip = {{ interval = "100ms", heartbeat = "100ms", round-timeout = "2s" }}
            {faults}"#,
            end_ms + 500
        );
        let plan = Plan::parse("calibration.toml", &text).expect("the plan is valid");
        let verdict = mode.with_mutant(None).run(&plan, RunMode::WithHistory);
        assert_eq!(verdict.failure, None, "{mode:?}: {faults}");

        let mut messages = verdict.history.expect("the run records a history").messages;
        messages.retain(|message| (3_000..end_ms).contains(&message.sent_ms));
        let (requests, replies) = messages.into_iter().partition(|message| message.answers.is_none());
        Traffic { requests, replies }
    }

    fn directions(&self) -> [(&str, &[Message]); 2] {
        [("requests", &self.requests), ("replies", &self.replies)]
    }

    /// The times of the first node's requests.
    fn request_times_ms(&self) -> impl Iterator<Item = u64> {
        self.requests.iter().filter(|request| request.from == 0).map(|request| request.sent_ms)
    }
}

fn delays_ms(messages: &[Message]) -> Vec<f64> {
    messages.iter().filter_map(|message| Some((message.fate.arrived_ms()? - message.sent_ms) as f64)).collect()
}

fn is_lost(message: &Message) -> bool {
    matches!(message.fate, DeliveryOutcome::Lost(_))
}

/// Asserts that `count` of `total` trials is within three standard deviations of this probability.
fn assert_rate(count: usize, total: usize, probability: f64, label: &str) {
    let expected = total as f64 * probability;
    let tolerance = 3.0 * (expected * (1.0 - probability)).sqrt();
    assert!(total >= 100 && (count as f64 - expected).abs() <= tolerance, "{label}: {count} of {total}");
}

#[test]
fn latency_and_slow_messages_have_the_mean_of_their_range_in_both_directions() {
    let cases = [
        (r#"faults.latency = { min = "60ms", max = "60ms" }"#, 60.0, 60.0),
        (r#"faults.latency = { min = "10ms", max = "210ms" }"#, 10.0, 210.0),
        // The default latency adds 1 to 5 ms.
        (r#"faults.slow = { permille = 1000, up-to = "200ms" }"#, 1.0, 205.0),
    ];
    for mode in MODES {
        for (faults, min_ms, max_ms) in cases {
            for (direction, messages) in Traffic::record(mode, faults, 20).directions() {
                let delays = delays_ms(messages);
                let count = delays.len() as f64;
                let mean_ms = delays.iter().sum::<f64>() / count;

                let standard_error_ms = (max_ms - min_ms) / (12.0 * count).sqrt();
                assert!(
                    count >= 50.0 && (mean_ms - (min_ms + max_ms) / 2.0).abs() <= 3.0 * standard_error_ms + STEP_MS,
                    "{mode:?}, {faults}: {count} {direction} took {mean_ms} ms on average"
                );
            }
        }
    }
}

#[test]
fn limited_bandwidth_delays_both_directions_by_the_size_of_a_frame() {
    let cases = [("faults.bandwidth = 20", 20.0), (r#"step = [{ on = "n1", do = { slow-link = 10 } }]"#, 10.0)];
    for mode in MODES {
        for (faults, kib_per_s) in cases {
            for (direction, messages) in Traffic::record(mode, faults, 3).directions() {
                // The fastest message was a heartbeat that waited for no other. With its ML-KEM ciphertext, its
                // signature and their CMS encoding, it has between 1.4 and 2 KiB.
                let fastest_ms = delays_ms(messages).into_iter().fold(f64::INFINITY, f64::min);
                let size_kib = fastest_ms / 1000.0 * kib_per_s;
                assert!((1.4..2.0).contains(&size_kib), "{mode:?}, {faults}: {direction} took {fastest_ms} ms");
            }
        }
    }
}

#[test]
fn loss_has_its_rate_in_the_selected_direction_only() {
    for mode in MODES {
        for selected in ["requests", "replies"] {
            let faults = format!("faults.lost-{selected} = 300");
            for (direction, messages) in Traffic::record(mode, &faults, 15).directions() {
                let lost = messages.iter().filter(|message| is_lost(message)).count();
                let probability = if direction == selected { 0.3 } else { 0.0 };
                assert_rate(lost, messages.len(), probability, &format!("{mode:?}, {faults}, {direction}"));
            }
        }
    }
}

#[test]
fn corruption_and_truncation_have_their_rate_in_both_directions() {
    for mode in MODES {
        for faults in ["faults.corrupt = 300", "faults.truncated = 300"] {
            for (direction, messages) in Traffic::record(mode, faults, 15).directions() {
                let is_rejected = |message: &&Message| matches!(message.fate, DeliveryOutcome::Refused { .. });
                let damaged = messages.iter().filter(|message| message.corrupt).filter(is_rejected).count();
                assert_rate(damaged, messages.len(), 0.3, &format!("{mode:?}, {faults}, {direction}"));
            }
        }
    }
}

#[test]
fn duplicates_of_requests_arrive_at_their_rate() {
    for mode in MODES {
        let requests = Traffic::record(mode, "faults.twice = 300", 15).requests;
        let copies = requests.iter().filter(|request| request.again && request.fate.arrived_ms().is_some()).count();
        assert_rate(copies, requests.len() - copies, 0.3, &format!("{mode:?}"));
    }
}

#[test]
fn silent_loss_makes_the_sender_wait_for_its_timeout() {
    let partition = r#"step = [{ at = "2s", do = { partition = [["n1"], ["n2"]] } }]"#;
    for mode in MODES {
        for loss in [partition, "faults.lost-requests = 1000"] {
            let [reported, silent] = [0, 1000].map(|permille| {
                Traffic::record(mode, &format!("faults.silent = {permille}\n{loss}"), 10).request_times_ms().count()
            });

            // In 10 s, about five rounds time out. After an error, the next round begins within two intervals.
            assert!((4..=6).contains(&silent) && reported > 40, "{mode:?}, {loss}: {silent} and {reported} rounds");
        }
    }
}

#[test]
fn clog_delays_a_message_until_it_ends() {
    for mode in MODES {
        let traffic =
            Traffic::record(mode, r#"step = [{ at = "5s", on = "n1", do = { clog = "n2", for = "800ms" } }]"#, 4);
        let sent = traffic.requests.iter().chain(&traffic.replies).filter(|message| message.from == 0);
        let clogged = sent.filter(|message| (5_005..5_800).contains(&message.sent_ms));

        let arrivals: Vec<_> = clogged.map(|message| message.fate.arrived_ms()).collect();
        let is_on_time = arrivals.iter().all(|at_ms| matches!(at_ms, Some(5_800..5_820)));
        assert!(!arrivals.is_empty() && is_on_time, "{mode:?}: {arrivals:?}");
    }
}

#[test]
fn paused_node_begins_no_round_until_it_resumes() {
    for mode in MODES {
        let traffic =
            Traffic::record(mode, r#"step = [{ at = "5s", on = "n1", do = { pause = true, for = "15s" } }]"#, 18);
        let times_ms: Vec<u64> = traffic.request_times_ms().filter(|at_ms| (5_005..20_050).contains(at_ms)).collect();

        // Timers that kept running would have queued a request after each timeout.
        assert!(matches!(times_ms.len(), 1 | 2) && times_ms[0] >= 20_000, "{mode:?}: {times_ms:?}");
    }
}

//! Tests of the messages in the histories of turmoil mode.

use symbolon_engine::RunMode;
use symbolon_sim::history::{DeliveryOutcome, HistoryEvent, LossReason, Message};
use symbolon_sim::modes::turmoil_mode;
use symbolon_sim::plan::{LinkSetting, Plan};

/// A client is created on n1 while a partition separates n2 from it, and n3 is down.
const PLAN: &str = r#"
story = "A test."
nodes = 3
[gossip]
interval = "200ms"
heartbeat = "1s"
[faults]
latency = { min = "1ms", max = "5ms" }
[[step]]
at = "1500ms"
do = { partition = [["n1", "n3"], ["n2"]] }
[[step]]
on = "n3"
do = { kill = true }
[[step]]
at = "1600ms"
on = "n1"
do = { create-client = "shop" }
[[step]]
do = { wait = "1500ms" }
[[expect]]
on = "n2"
client = { id = "shop", is = "visible" }
"#;

#[test]
fn messages_are_lost_to_a_partition_and_a_crash_and_otherwise_arrive_after_they_are_sent() {
    for link in [LinkSetting::None, LinkSetting::Required] {
        let plan = Plan { link, ..Plan::parse("test.toml", PLAN).expect("the plan is valid") };
        let outcome = turmoil_mode::run_in_mode(&plan, None, RunMode::WithHistory);
        assert_eq!(outcome.verdict.trace, turmoil_mode::run(&plan).verdict.trace, "{link:?}");
        assert_eq!(outcome.linked > 0, link != LinkSetting::None);
        let history = outcome.verdict.history.expect("the run records a history");
        let messages = &history.messages;

        for (to, loss) in [(1, LossReason::Cut), (2, LossReason::Down)] {
            let is_affected = |message: &&Message| (message.from, message.to) == (0, to) && message.sent_ms > 1510;
            let fates: Vec<DeliveryOutcome> =
                messages.iter().filter(is_affected).map(|message| message.fate).collect();
            assert!(
                !fates.is_empty() && fates.iter().all(|fate| *fate == DeliveryOutcome::Lost(loss)),
                "{link:?}: {fates:?}"
            );
        }
        for (place, message) in messages.iter().enumerate().filter(|(_, message)| message.sent_ms < 1450) {
            // Requests that are sent during startup may find their receiver not yet listening.
            if message.sent_ms > 20 || message.answers.is_some() {
                assert!(message.fate.arrived_ms() >= Some(message.sent_ms), "{link:?}: {message:?}");
            }
            assert_ne!(message.carried.what, "unreadable", "{link:?}");
            if let Some(request) = message.answers.map(|request| &messages[request]) {
                assert_eq!((request.from, request.to), (message.to, message.from));
                assert!(request.fate.arrived_ms().is_some_and(|at_ms| at_ms <= message.sent_ms), "{request:?}");
            } else if matches!(message.fate, DeliveryOutcome::Arrived { .. }) {
                assert!(messages.iter().any(|reply| reply.answers == Some(place)), "{link:?}: {message:?}");
            }
        }
        // Every replicated item is attributed to a message that arrived before the item was stored.
        assert!(history.entries.iter().any(|entry| matches!(entry.kind, HistoryEvent::Merged { .. })));
        for item in &history.items {
            for holding in item.spread.iter().filter(|holding| holding.held && holding.node != item.author) {
                let arrived_ms = holding.message.and_then(|message| messages[message].fate.arrived_ms());
                assert!(arrived_ms.is_some_and(|at_ms| at_ms <= holding.at_ms), "{link:?}: {item:?}");
            }
        }
    }
}

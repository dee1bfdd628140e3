//! Cases for the checks of a node's driver and transport, whose input is a script of what their taps record.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Destination, Effect, Endpoint, ExchangeId, WriteId};
use symbolon_sim::checks::gossip::monitor::Input as Event;
use symbolon_sim::checks::runtime::ExchangeResult;
use symbolon_sim::checks::runtime::driver::{DriverCheck, PortEvent, StoreProgress};
use symbolon_sim::checks::runtime::transport::{Exchange, TransportCheck};
use symbolon_sim::environment::crypto::{SeededRandom, fake_crypto};
use symbolon_sim::observation::frame_hash;
use symbolon_sim::runner::RunState;

use super::states::NewHosts;
use super::{Input, Violated, plan};

const FRAME: &[u8] = b"request";
const EXCHANGE: ExchangeId = ExchangeId(1);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The time of the replica's next timer, and of the request on the transport.
const LATER_MS: u64 = 1000;

const REASON: Reject = Reject::Stale;

fn rejection() -> ExchangeResult {
    ExchangeResult::Failed { status: Some(REASON.status()), reason: Some(REASON) }
}

/// A driver whose replica has asked it to send a request, which it has done if `is_sent`.
fn driver_with_request(is_sent: bool) -> DriverCheck {
    let to = Destination { node: NodeId([2; 16]), address: "http://n2".into() };
    let send = Effect::Send { exchange: EXCHANGE, to: to.clone(), endpoint: Endpoint::Sync, frame: FRAME.to_vec() };

    let mut driver = DriverCheck::new(0, TIMEOUT);
    driver.check_step(0, Event::Other, &[send], LATER_MS).expect("nothing is due yet");
    if is_sent {
        let sent = PortEvent::Sent { to, frame: frame_hash(FRAME), timeout: TIMEOUT };
        driver.check_port_event(0, sent).expect("the replica has requested it");
    }
    driver
}

fn next_event(mut driver: DriverCheck, at_ms: u64, event: Event) -> Violated {
    driver.check_step(at_ms, event, &[], u64::MAX).err().map(|_| "driver")
}

pub(super) fn late_timer(input: Input) -> Violated {
    let delay_ms = if input == Input::Wrong { 50 } else { 0 };
    next_event(driver_with_request(true), LATER_MS + delay_ms, Event::Other)
}

pub(super) fn request_that_is_not_sent(input: Input) -> Violated {
    next_event(driver_with_request(input == Input::Correct), LATER_MS, Event::Other)
}

pub(super) fn result_without_its_reason(input: Input) -> Violated {
    let mut driver = driver_with_request(true);
    let returned = PortEvent::Returned { frame: frame_hash(FRAME), result: rejection() };
    driver.check_port_event(10, returned).expect("the request is open");

    let reason = (input == Input::Correct).then_some(REASON);
    next_event(driver, 10, Event::Failure { exchange: EXCHANGE, status: Some(REASON.status()), reason })
}

/// Checks the second event after the store's first progress, which the first event has reported.
fn event_after_progress(progress: StoreProgress) -> Violated {
    let mut driver = DriverCheck::new(0, TIMEOUT);
    driver.check_progress(10, StoreProgress { counter: 1, is_reported: true }).expect("the store has progressed");
    driver.check_progress(20, progress).err().map(|_| "driver")
}

pub(super) fn progress_that_is_repeated(input: Input) -> Violated {
    event_after_progress(StoreProgress { counter: 1, is_reported: input == Input::Wrong })
}

pub(super) fn progress_that_is_not_reported(input: Input) -> Violated {
    event_after_progress(StoreProgress { counter: 2, is_reported: input == Input::Correct })
}

/// The first node sends a request, which the second rejects at once each time that it arrives.
fn exchange(arrivals: u64, took_ms: u64, result: ExchangeResult) -> Violated {
    let mut transport = TransportCheck::default();
    (0..2).for_each(|node| transport.record_step(node, 0, Event::Written(WriteId(1)), &[]));

    let hash = frame_hash(FRAME);
    let timeout_ms = TIMEOUT.as_millis() as u64;
    let exchange = Exchange { to: 1, frame: Some(hash), timeout_ms, has_link: false, is_rate_limited: false };
    transport.record_start(0, 0, LATER_MS, exchange);
    for call in (0..arrivals).map(CallId) {
        let reply = Effect::Reply { call, outcome: Err(REASON) };
        transport.record_step(1, LATER_MS + 5, Event::Request { call, hash }, &[reply]);
    }
    transport.record_end(0, 0, LATER_MS + took_ms, result);

    let run = RunState::new(&plan(""));
    let hosts = NewHosts::new(&fake_crypto(Arc::new(SeededRandom::new(1))));
    transport.check(&run.scene(&hosts, 0, LATER_MS + took_ms)).err().map(|violation| violation.invariant.name)
}

pub(super) fn late_response(input: Input) -> Violated {
    exchange(1, if input == Input::Wrong { 200 } else { 10 }, rejection())
}

pub(super) fn request_that_arrives_twice(input: Input) -> Violated {
    exchange(if input == Input::Wrong { 2 } else { 1 }, 10, rejection())
}

pub(super) fn response_that_is_lost(input: Input) -> Violated {
    exchange(1, 10, if input == Input::Wrong { ExchangeResult::NO_RESPONSE } else { rejection() })
}

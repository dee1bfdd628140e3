//! Simulates the SCIM apps (`NAME.scim.example`) and webhook receivers (`NAME.hooks.example`) that all nodes share, and
//! their faults. Each exists from its first request on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use aws_lc_rs::hmac;
use data_encoding::BASE64;
use serde_json::json;
use symbolon_core::delivery::{OutboundRequest, OutboundResponse, RetryAfter, SendResult};

use super::scim_app::{ScimApp, header, text};
use crate::plan::KeyedRng;

/// The time that a request or a response travels.
const LATENCY_MS: u64 = 5;
/// Longer than a node waits for a response.
const SILENCE_MS: u64 = 60_000;
/// The `Retry-After` of a [`Throttle`]. It is longer than a restart and a takeover.
const THROTTLE_MS: u64 = 25_000;
/// The time in which the other nodes learn of a `Retry-After`.
const THROTTLE_REPLICATION_MS: u64 = 1_000;
/// Allows for the rounding of times, and for the difference between two nodes' clocks.
const THROTTLE_TOLERANCE_MS: u64 = 100;
/// A [`Delay`] outlasts the wait of the next sender, and ends before the request times out.
const DELAY_MS: u64 = 14_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReceiverFault {
    Unreachable,
    /// The request is not processed, and gets this status.
    Status(u16),
    /// 429 with `Retry-After`.
    RateLimited,
    /// Requests and responses each take up to this many milliseconds, so those of two nodes overtake each other.
    Slow(u64),
    /// The request is processed, and then the connection is reset.
    ResponseLost,
    /// The request is processed, and never answered.
    Silent,
}

/// A fault that affects a share of one host's requests.
pub(crate) struct Outage {
    pub host: String,
    pub fault: ReceiverFault,
    pub permille: u64,
    pub until_ms: u64,
}

#[derive(Default)]
pub(crate) struct WebhookReceiver {
    /// If there are any, one of them must have signed each request.
    pub keys: Vec<Vec<u8>>,
    /// By `webhook-id`.
    pub bodies: BTreeMap<String, String>,
    /// The first request with each ID, in order.
    pub arrivals: Vec<EventArrival>,
}

pub(crate) struct EventArrival {
    pub id: String,
    pub sender: usize,
    pub sent_ms: u64,
}

/// A rate limit of one receiver, which its `Retry-After` announces to the first sender.
#[derive(Clone, Copy)]
pub(crate) enum Throttle {
    Armed,
    Announced { node: usize, at_ms: u64 },
}

/// The part of one exchange that takes so long that another node takes over meanwhile.
#[derive(Clone, Copy)]
pub(crate) enum Delay {
    /// The receiver applies the write after those of the next sender.
    Request,
    /// The receiver applies the write at once, but its sender records the outcome after the next sender.
    Response,
    /// The response to a read, so that the sender's state changes between two requests of one attempt.
    Read,
}

/// A request that created an account or made it active again.
pub(crate) struct Activation {
    pub node: usize,
    pub sent_ms: u64,
    pub host: String,
    pub user: String,
    /// The account's external ID.
    pub sub: String,
}

#[derive(Default)]
pub(crate) struct ReceiverState {
    pub apps: BTreeMap<String, ScimApp>,
    pub webhooks: BTreeMap<String, WebhookReceiver>,
    pub outages: Vec<Outage>,
    /// A node that never reaches a receiver again, so that its peers must send for it.
    pub blocked_sender: Option<usize>,
    /// The hosts that have received a delayed write, which may have reversed a later one.
    pub hosts_with_late_writes: BTreeSet<String>,
    /// The activations that the invariants have not checked yet.
    pub activations: Vec<Activation>,
    /// By host, the limit that its next request starts, or has started.
    pub throttles: BTreeMap<String, Throttle>,
    /// By host, the delay of its next write or read.
    pub delays: BTreeMap<String, Delay>,
    /// Whether the plan gives no further cause for activating an account.
    pub forbids_activations: bool,
    /// The IDs of the events that the plan gives no cause to send again.
    pub settled_events: BTreeSet<String>,
    /// The first request that is wrong in any state of the cluster or that the plan has ruled out, with its sender.
    pub violation: Option<(usize, &'static str)>,
}

#[derive(Clone, Default)]
pub(crate) struct Receivers(Arc<Mutex<ReceiverState>>);

pub(crate) fn host_of(url: &str) -> &str {
    url.split('/').nth(2).unwrap_or_default()
}

fn status(status: u16) -> OutboundResponse {
    OutboundResponse { status, ..OutboundResponse::default() }
}

impl Receivers {
    pub fn state(&self) -> MutexGuard<'_, ReceiverState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn deliver(&self, node: usize, at_ms: u64, rng: KeyedRng, request: &OutboundRequest) -> SendResult {
        let host = host_of(&request.url);
        if let Some(response) = self.state().throttle(node, at_ms, host) {
            return Ok(response);
        }

        let applies = |it: &&Outage| it.host == host && at_ms < it.until_ms && rng.permille(it.permille);
        let fault = self.state().outages.iter().rfind(applies).map(|outage| outage.fault);
        let fault = if self.state().blocked_sender == Some(node) { Some(ReceiverFault::Unreachable) } else { fault };
        let delay = self.state().take_delay(host, request);
        let delays_ms = match (delay, fault) {
            (Some(Delay::Request), _) => [DELAY_MS, LATENCY_MS],
            (Some(Delay::Response | Delay::Read), _) => [LATENCY_MS, DELAY_MS],
            (None, Some(ReceiverFault::Slow(max_ms))) => [0, 1].map(|way| rng.at(way).between(LATENCY_MS, max_ms)),
            (None, Some(ReceiverFault::Silent)) => [LATENCY_MS, SILENCE_MS],
            _ => [LATENCY_MS; 2],
        };
        tokio::time::sleep(Duration::from_millis(delays_ms[0])).await;
        if delays_ms[0] > LATENCY_MS && request.method != "GET" {
            self.state().hosts_with_late_writes.insert(host.to_owned());
        }
        let response = match fault {
            Some(ReceiverFault::Unreachable) => return Err("connection refused".into()),
            Some(ReceiverFault::Status(code)) => status(code),
            Some(ReceiverFault::RateLimited) => {
                let delay = Duration::from_secs(rng.at(2).between(1, 5));
                OutboundResponse { retry_after: Some(RetryAfter::Delay(delay)), ..status(429) }
            }
            _ if host.ends_with(".scim.example") => self.state().serve_scim(node, at_ms, request),
            _ if host.ends_with(".hooks.example") => self.state().receive_event(node, at_ms, request),
            _ => return Err("the host does not exist".into()),
        };
        tokio::time::sleep(Duration::from_millis(delays_ms[1])).await;
        if fault == Some(ReceiverFault::ResponseLost) { Err("connection reset".into()) } else { Ok(response) }
    }
}

impl ReceiverState {
    /// A host's accounts, groups and memberships, or the bodies of its events.
    pub fn contents(&self, host: &str) -> String {
        let events = self.webhooks.get(host).into_iter().flat_map(|it| it.bodies.values().cloned());
        let app = self.apps.get(host).map(|app| json!([app.users.by_id, app.groups.by_id, app.members]).to_string());
        events.chain(app).collect()
    }

    /// Removes the host's delay if it applies to this request.
    fn take_delay(&mut self, host: &str, request: &OutboundRequest) -> Option<Delay> {
        let is_for_read = matches!(self.delays.get(host)?, Delay::Read);
        if is_for_read == (request.method == "GET") { self.delays.remove(host) } else { None }
    }

    /// The response of a host whose rate limit is in force. A request that ignores the limit is a violation.
    fn throttle(&mut self, sender: usize, sent_ms: u64, host: &str) -> Option<OutboundResponse> {
        let throttle = self.throttles.get_mut(host)?;
        match *throttle {
            Throttle::Armed => *throttle = Throttle::Announced { node: sender, at_ms: sent_ms },
            Throttle::Announced { at_ms, .. } if sent_ms + THROTTLE_TOLERANCE_MS >= at_ms + THROTTLE_MS => {
                return None;
            }
            Throttle::Announced { node, at_ms } => {
                if node == sender || sent_ms > at_ms + THROTTLE_REPLICATION_MS {
                    self.violation
                        .get_or_insert((sender, "a request arrives before the receiver's Retry-After ends"));
                }
            }
        }
        let delay = Duration::from_millis(THROTTLE_MS);
        Some(OutboundResponse { retry_after: Some(RetryAfter::Delay(delay)), ..status(429) })
    }

    fn serve_scim(&mut self, node: usize, sent_ms: u64, request: &OutboundRequest) -> OutboundResponse {
        let host = host_of(&request.url);
        let app = self.apps.entry(host.to_owned()).or_default();
        let active = |app: &ScimApp| -> BTreeSet<String> {
            app.users.by_id.iter().filter(|(_, it)| it["active"] == true).map(|(id, _)| id.clone()).collect()
        };
        let (before, response) = (active(app), app.respond(request));
        for id in active(app).difference(&before) {
            let user = text(&app.users.by_id[id]["userName"]).to_owned();
            let sub = text(&app.users.by_id[id]["externalId"]).to_owned();
            self.activations.push(Activation { node, sent_ms, host: host.to_owned(), user, sub });
        }
        response
    }

    fn receive_event(&mut self, node: usize, sent_ms: u64, request: &OutboundRequest) -> OutboundResponse {
        if let Some(code) = request.url.split_once("/status/").and_then(|(_, code)| code.parse().ok()) {
            return status(code);
        }
        let receiver = self.webhooks.entry(host_of(&request.url).to_owned()).or_default();
        let (id, body) = (header(request, "webhook-id"), String::from_utf8_lossy(&request.body));
        let signed = format!("{id}.{}.{body}", header(request, "webhook-timestamp"));
        let has_signed = |key: &Vec<u8>| {
            let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), signed.as_bytes());
            let expected = format!("v1,{}", BASE64.encode(tag.as_ref()));
            header(request, "webhook-signature").split(' ').any(|it| it == expected)
        };
        if !receiver.keys.is_empty() && !receiver.keys.iter().any(has_signed) {
            self.violation.get_or_insert((node, "a webhook request has no valid signature"));
        }
        if self.settled_events.contains(id) {
            self.violation.get_or_insert((node, "a webhook event is sent again, long after its delivery"));
        }
        if !receiver.bodies.contains_key(id) {
            receiver.arrivals.push(EventArrival { id: id.to_owned(), sender: node, sent_ms });
        }
        if *receiver.bodies.entry(id.to_owned()).or_insert_with(|| body.to_string()) != body {
            self.violation.get_or_insert((node, "two webhook requests have the same ID but different bodies"));
        }
        status(204)
    }
}

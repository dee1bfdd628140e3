//! Metrics: counters, gauges and histograms, rendered as Prometheus text. It opens no port for them.

use std::sync::{Mutex, OnceLock};

use metrics::{Counter, Gauge, Histogram, Key, Label, Level, Metadata, Recorder};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle, PrometheusRecorder};
use symbolon_core::gossip::Stats;
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use super::gossip::CounterSnapshot;
use crate::ports::DiskSpace;

/// Upper bounds of the latency buckets, in seconds.
const LATENCY_BUCKETS: [f64; 12] =
    [0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.05, 0.25, 1.0, 5.0];
/// HTTP statuses with a counter of their own. All others are counted as status 0.
const STATUSES: [u16; 20] =
    [200, 201, 202, 204, 400, 401, 403, 404, 405, 408, 409, 413, 415, 421, 426, 429, 500, 502, 503, 0];
pub(super) const METADATA: Metadata<'static> = Metadata::new("symbolon", Level::INFO, None);

/// The group of endpoints by which requests are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteGroup {
    Token,
    Introspect,
    Revoke,
    Jwks,
    Discovery,
    Session,
    Admin,
    Sync,
    Gossip,
    Ops,
    Other,
    ForwardAuth,
    /// The authorization endpoint and the sign-in pages.
    SignIn,
    /// All other pages.
    Pages,
}

const ROUTES: [(RouteGroup, &str); 12] = [
    (RouteGroup::Token, "token"),
    (RouteGroup::Introspect, "introspect"),
    (RouteGroup::Revoke, "revoke"),
    (RouteGroup::Jwks, "jwks"),
    (RouteGroup::Discovery, "discovery"),
    (RouteGroup::Session, "session"),
    (RouteGroup::Admin, "admin"),
    (RouteGroup::Sync, "sync"),
    (RouteGroup::Gossip, "gossip"),
    (RouteGroup::Ops, "ops"),
    (RouteGroup::Other, "other"),
    (RouteGroup::ForwardAuth, "forward_auth"),
];

/// All metrics of one node.
pub struct Metrics {
    pub(super) recorder: PrometheusRecorder,
    /// The replica's counters at the last reading.
    pub(super) last_snapshot: Mutex<CounterSnapshot>,
    handle: PrometheusHandle,
    requests: [[OnceLock<Counter>; STATUSES.len()]; ROUTES.len()],
    latency: [Histogram; ROUTES.len()],
    /// The counters of issued tokens by `grant_type`, which spare each request a lookup in the recorder.
    pub(super) issued_tokens: Vec<(&'static str, Counter)>,
}

/// How busy the driver is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DriverLoad {
    /// Inputs in the queue.
    pub queued: usize,
    /// Callers and peers that wait for an answer.
    pub calls: usize,
    /// Writes that are not yet durable.
    pub writes: u64,
}

impl RouteGroup {
    /// The group to which a path belongs.
    pub fn from_path(path: &str) -> RouteGroup {
        match path {
            "/token" => RouteGroup::Token,
            "/introspect" => RouteGroup::Introspect,
            "/revoke" => RouteGroup::Revoke,
            "/jwks" | "/.well-known/jwks.json" | "/api/pkeys" => RouteGroup::Jwks,
            "/livez" | "/readyz" | "/metrics" => RouteGroup::Ops,
            "/api/gossip/sync" => RouteGroup::Sync,
            _ if path.starts_with("/forward-auth") => RouteGroup::ForwardAuth,
            _ if path.starts_with("/.well-known/") => RouteGroup::Discovery,
            _ if path.starts_with("/realms/") && path.contains("/.well-known/") => RouteGroup::Discovery,
            "/api/login" | "/api/refresh" => RouteGroup::Session,
            _ if path.starts_with("/api/auth/") => RouteGroup::Session,
            _ if path.starts_with("/api/admin/") => RouteGroup::Admin,
            _ if path.starts_with("/api/gossip/") => RouteGroup::Gossip,
            _ if path == "/authorize" || path.starts_with("/ui/sign-in") => RouteGroup::SignIn,
            _ if path.starts_with("/ui/") => RouteGroup::Pages,
            _ => RouteGroup::Other,
        }
    }
}

impl Default for Metrics {
    fn default() -> Metrics {
        let recorder =
            PrometheusBuilder::new().set_buckets(&LATENCY_BUCKETS).expect("there are buckets").build_recorder();
        let latency = ROUTES.map(|(_, name)| {
            let key = Key::from_parts("symbolon_request_duration_seconds", vec![Label::new("route", name)]);
            recorder.register_histogram(&key, &METADATA)
        });
        let handle = recorder.handle();
        let mut meters = Metrics {
            recorder,
            last_snapshot: Mutex::default(),
            handle,
            requests: Default::default(),
            latency,
            issued_tokens: Vec::new(),
        };
        meters.init_counters();
        meters
    }
}

impl Metrics {
    /// A counter without labels.
    pub fn counter(&self, name: &'static str) -> Counter {
        self.recorder.register_counter(&Key::from_static_name(name), &METADATA)
    }

    /// A counter whose labels are fixed at compile time, so that callers cannot create more time series.
    pub fn labeled_counter<const N: usize>(
        &self,
        name: &'static str,
        labels: [(&'static str, &'static str); N],
    ) -> Counter {
        let labels = labels.map(|(name, value)| Label::from_static_parts(name, value)).to_vec();
        self.recorder.register_counter(&Key::from_parts(name, labels), &METADATA)
    }

    /// Counts one request.
    pub fn record_request(&self, route: RouteGroup, status: u16, micros: u64) {
        let status_index = STATUSES.iter().position(|known| *known == status).unwrap_or(STATUSES.len() - 1);
        // Only the log distinguishes these groups, because existing dashboards expect them under `other`.
        let route = if matches!(route, RouteGroup::SignIn | RouteGroup::Pages) { RouteGroup::Other } else { route };
        let route_index = route as usize;
        self.requests[route_index][status_index]
            .get_or_init(|| {
                let labels = vec![
                    Label::new("route", ROUTES[route_index].1),
                    Label::new("status", STATUSES[status_index].to_string()),
                ];
                self.recorder.register_counter(&Key::from_parts("symbolon_requests_total", labels), &METADATA)
            })
            .increment(1);
        self.latency[route_index].record(micros as f64 / 1e6);
    }

    /// Counts a handshake of the replica link, by this node's side and by outcome.
    pub(crate) fn count_link_handshake(&self, side: &'static str, outcome: &'static str) {
        let key = metric_key("symbolon_link_handshakes_total", &[("side", side), ("outcome", outcome)]);
        self.recorder.register_counter(&key, &METADATA).increment(1);
    }

    /// Counts a mail by its delivery outcome.
    pub(crate) fn count_mail(&self, outcome: &'static str) {
        self.recorder
            .register_counter(&metric_key("symbolon_mails_total", &[("outcome", outcome)]), &METADATA)
            .increment(1);
    }

    /// Counts a request to a SCIM app or a webhook.
    pub fn count_delivery(&self, kind: &'static str, outcome: &'static str) {
        self.labeled_counter("symbolon_delivery_requests_total", [("kind", kind), ("outcome", outcome)]).increment(1);
    }

    /// Sets the gauges for the undelivered items and the failing destinations of one kind.
    pub fn set_delivery_gauges(&self, kind: &str, pending: usize, failing: usize) {
        self.labeled_gauge("symbolon_delivery_pending", &[("kind", kind)]).set(pending as f64);
        self.labeled_gauge("symbolon_delivery_failing_destinations", &[("kind", kind)]).set(failing as f64);
    }

    /// Sets the gauge of open replica links.
    pub(crate) fn set_open_links(&self, open: usize) {
        self.set_gauge("symbolon_links", open as f64);
    }

    /// Sets the gauge for the expiry time of the certificate that callers see.
    pub fn set_certificate_expiry(&self, at: Wall) {
        self.set_gauge("symbolon_certificate_expiry_timestamp_seconds", at.seconds() as f64);
    }

    /// Sets the metrics of the ACME client. The counts of orders are totals since the start.
    pub fn set_acme_metrics(&self, expiry: Option<Wall>, next_order: Option<Wall>, (issued, failed): (u64, u64)) {
        let seconds = |at: Option<Wall>| at.map_or(0.0, |at| at.seconds() as f64);
        self.set_gauge("symbolon_acme_certificate_expiry_timestamp_seconds", seconds(expiry));
        self.set_gauge("symbolon_acme_next_order_timestamp_seconds", seconds(next_order));
        self.labeled_counter("symbolon_acme_orders_total", [("outcome", "ok")]).absolute(issued);
        self.labeled_counter("symbolon_acme_orders_total", [("outcome", "failed")]).absolute(failed);
    }

    /// Moves samples into their buckets. Must be called every few seconds, since samples use memory until then.
    pub fn drain_histograms(&self) {
        self.handle.run_upkeep();
    }

    /// Sets the gauges for the numbers of users, apps and groups.
    pub fn set_object_counts(&self, [users, apps, groups]: [u64; 3]) {
        self.set_gauge("symbolon_users", users as f64);
        self.set_gauge("symbolon_apps", apps as f64);
        self.set_gauge("symbolon_groups", groups as f64);
    }

    /// Sets the gauges for the size of the database and the free disk space.
    pub fn set_disk_space(&self, DiskSpace { used_bytes, free_bytes }: DiskSpace) {
        self.set_gauge("symbolon_database_bytes", used_bytes as f64);
        self.set_gauge("symbolon_disk_free_bytes", free_bytes as f64);
    }

    /// Renders all metrics as Prometheus text. The gauges show the current state of the driver, the view and gossip.
    pub fn render(&self, load: DriverLoad, view: &View, is_ready: bool, stats: Option<&Stats>) -> String {
        self.set_gauge("symbolon_queue_depth", load.queued as f64);
        self.set_gauge("symbolon_open_calls", load.calls as f64);
        self.set_gauge("symbolon_open_writes", load.writes as f64);
        self.set_gauge("symbolon_view_cells", view.cells.len() as f64);
        self.set_gauge("symbolon_view_nodes", view.nodes.len() as f64);
        self.set_gauge("symbolon_ready", f64::from(u8::from(is_ready)));
        if let Some(bytes) = resident_bytes() {
            self.set_gauge("process_resident_memory_bytes", bytes as f64);
        }
        if let Some(stats) = stats {
            self.record_gossip_stats(stats);
        }
        self.render_recorded()
    }

    /// Renders the metrics recorded so far, without reading the node's current state.
    pub fn render_recorded(&self) -> String {
        self.handle.render()
    }

    fn set_gauge(&self, name: &'static str, value: f64) {
        self.labeled_gauge(name, &[]).set(value);
    }

    pub(super) fn labeled_gauge(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Gauge {
        self.recorder.register_gauge(&metric_key(name, labels), &METADATA)
    }
}

pub(super) fn metric_key(name: &'static str, labels: &[(&'static str, &str)]) -> Key {
    Key::from_parts(name, labels.iter().map(|(k, v)| Label::new(*k, (*v).to_owned())).collect::<Vec<_>>())
}

/// The resident memory of this process, or `None` if there is no `/proc`.
fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1024)
}

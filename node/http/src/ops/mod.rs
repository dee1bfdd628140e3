//! The liveness, readiness and metrics endpoints. Liveness means only that this process responds.

pub mod alarms;
pub mod backups;
pub mod ca_certificate;
mod causes;
mod cluster_key;
pub(crate) mod conflicts;
pub mod dependencies;
pub mod metrics_access;
pub(crate) mod names;
mod oversized;
pub(crate) mod peers;
mod protocol_alarms;
pub mod provider_admission;
pub mod readiness_query;
pub mod redundancy;
mod revocations;
pub mod scim_health;
pub(crate) mod settings_probe;
mod user_conflicts;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::CONTENT_TYPE;
use serde_json::json;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_base::net::issuer_probe::RESPONDER_HEADER;
use symbolon_base::pki::tls::{AcmeState, CertificateReport};
use symbolon_base::telemetry::InfoGauges;
use symbolon_core::fault::Message;
use symbolon_core::state::{COLLECTIONS, View};
use symbolon_core::time::{Now, Tick, Wall};

use self::names::NameAlarms;
use self::protocol_alarms::{kerberos_alarm, saml_alarms};
use crate::app::App;
use crate::app::component::Component;
use crate::audit::audit_repair::AuditBacklogs;
use crate::limit::BucketHashKey;
use crate::middleware::reply::to_json;
use crate::middleware::routing::{Routes, get};
use crate::tasks::recheck::RecheckState;

/// Counting walks the whole view, so the result is cached for this long.
const COUNTS_TTL_MS: u64 = 1000;
/// The metrics wait this long for the gossip counters of the replica, and leave them out if they take longer.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

pub fn routes() -> Routes {
    Routes::new()
        .route("/livez", get(|| async { axum::Json(json!({ "alive": true })) }))
        .route("/readyz", get(serve_readiness))
}

/// The route of the metrics, which the main port must guard with [`metrics_access::require_monitor`].
pub fn metrics_route() -> Routes {
    Routes::new().route("/metrics", get(serve_metrics))
}

async fn serve_readiness(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response {
    let body = readiness(&app);
    let status = match &body.reasons[..] {
        [] => StatusCode::OK,
        // HAProxy's convention for a server that finishes its requests, but should get no new connections.
        [only] if only.name == "stopping" && query.as_deref() == Some("stopping=404") => StatusCode::NOT_FOUND,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    // The failover test reads the ID, and a cached response would hide the other nodes from it.
    let node = app.handle.view().identity.node.to_string();
    (status, [(RESPONDER_HEADER, &*node), ("cache-control", "no-store")], to_json(body)).into_response()
}

fn reload_alarm(app: &App) -> Option<(&'static str, String)> {
    let detail = || {
        symbolon_core::fault::Message::new(
            "reload_failed",
            "the last reload failed, so a restart would fail too: run `symbolon config check`",
            &[],
        )
    };
    app.settings.has_reload_failed.load(Ordering::Relaxed).then(|| ("reload_failed", detail().text))
}

/// Whether this node serves, and if not, why.
pub fn readiness(app: &App) -> Readiness {
    let view = app.handle.view();
    let to_condition =
        |(name, detail): &(&'static str, String)| Condition { name: (*name).to_owned(), detail: detail.clone() };
    let untrusted = app.tls.as_ref().and_then(|tls| tls.load().unready_reason(app.now()));
    let reasons: Vec<Condition> = app.handle.not_ready_reasons().iter().chain(&untrusted).map(to_condition).collect();
    let mut tls_alarms = served_certificate(app).map_or_else(Vec::new, |certificate| certificate.problems(app.now()));
    for (name, detail) in acme_state(app).map_or_else(Vec::new, |acme| acme.alarms(app.now())) {
        // Each alarm is one time series, so its name must not appear twice.
        match tls_alarms.iter_mut().find(|(other, _)| *other == name) {
            Some((_, first)) => *first = format!("{first}; {detail}"),
            None => tls_alarms.push((name, detail)),
        }
    }
    let mut alarms: Vec<Condition> = view
        .readiness
        .alarms
        .iter()
        .chain(&tls_alarms)
        .chain(&app.component::<RecheckState>().alarms())
        .map(to_condition)
        .collect();
    alarms.extend(app.ca_alarms.current().iter().map(to_condition));
    alarms.extend(backups::backup_alarm(app).iter().chain(&reload_alarm(app)).map(to_condition));
    let can_receive = |peer: &_| app.members.other_members().contains(peer);
    alarms.extend(app.component::<AuditBacklogs>().alarm(can_receive).iter().map(to_condition));
    alarms.extend(conflicts::conflict_alarm(&view).iter().map(to_condition));
    alarms.extend(app.component::<NameAlarms>().current_alarms(&view).iter().map(to_condition));
    alarms.extend(crate::tasks::delivery::alarms(app, &view).iter().map(to_condition));
    alarms.extend(scim_health::alarms(app, &view).iter().map(to_condition));
    alarms.extend(kerberos_alarm(app, &view).iter().map(to_condition));
    alarms.extend(saml_alarms(&view, app.now()).iter().map(to_condition));
    causes::add_alarms(app, &view, &mut alarms);
    Readiness { ready: reasons.is_empty(), reasons, alarms, version: env!("CARGO_PKG_VERSION").to_owned() }
}

/// Sentences that name the users, apps and sources behind this node's alarms, each with the name of its alarm. Unlike
/// the alarms themselves, they are only for administrators.
pub fn alarm_details(app: &App, view: &View) -> Vec<(&'static str, Message)> {
    let causes = causes::current(app, view).into_iter().map(|cause| (cause.alarm.name, cause.message));
    scim_alarm_details(app, view).into_iter().chain(causes).collect()
}

/// The details of the alarms about unconfirmed removals and SCIM sources.
fn scim_alarm_details(app: &App, view: &View) -> Vec<(&'static str, Message)> {
    [app.removal_alarm_details(view), scim_health::alarm_details(app, view)].concat()
}

/// The TLS certificate that this node serves, if it could be checked.
pub fn served_certificate(app: &App) -> Option<CertificateReport> {
    app.tls.as_ref()?.load().certificate.clone()
}

/// The ACME state, if ACME is enabled.
pub(crate) fn acme_state(app: &App) -> Option<Arc<AcmeState>> {
    app.tls.as_ref()?.load().acme.clone()
}

async fn serve_metrics(State(app): State<Arc<App>>) -> Response {
    // While the store is failing, the replica may not respond. The other metrics must still be served.
    let stats = tokio::time::timeout(REPORT_TIMEOUT, app.handle.gossip_stats()).await.ok().flatten();
    let (view, health) = (app.handle.view(), readiness(&app));
    let counts = app.component::<CountCache>().get_or_count(&view, app.clock.now());
    app.metrics.set_object_counts(
        ["users", "clients", "groups"].map(|name| counts.get(name).map_or(0, |count| *count as u64)),
    );
    crate::tasks::delivery::update_gauges(&app, &view);
    if let Some(space) = app.storage.room() {
        app.metrics.set_disk_space(space);
    }
    let acme_expiry = acme_state(&app).and_then(|acme| {
        let (status, expiry) =
            (acme.status().clone(), acme.certificate.load_full().map(|own| own.judged.expires_at()));
        app.metrics.set_acme_metrics(expiry, status.next_order, (status.issued, status.failed));
        expiry
    });
    if let Some(certificate) = served_certificate(&app) {
        app.metrics.set_certificate_expiry(
            acme_expiry.map_or(certificate.expires_at(), |expiry| expiry.min(certificate.expires_at())),
        );
    }
    let mut text = app.metrics.render(app.handle.load(), &view, health.ready, stats.as_deref());
    text += &info_metrics(&view, &health);
    ([(CONTENT_TYPE, "text/plain; version=0.0.4")], text).into_response()
}

/// Metrics that carry their information in labels: this node, its peers, why it is not ready, and its alarms.
fn info_metrics(view: &View, health: &Readiness) -> String {
    let name = |node| view.nodes.get(node).map_or("", |record| &*record.name);
    let peers: Vec<(String, &str)> = view.pinned.keys().map(|peer| (peer.to_string(), name(peer))).collect();
    let own = view.identity.node;
    let (id, version) = (own.to_string(), env!("CARGO_PKG_VERSION"));
    let mut gauges = InfoGauges::default();
    gauges.add("symbolon_node_info", [[("node", &*id), ("name", name(&own)), ("version", version)]]);
    gauges.add("symbolon_peer_info", peers.iter().map(|(peer, name)| [("peer", &**peer), ("name", name)]));
    gauges.add("symbolon_not_ready", health.reasons.iter().map(|reason| [("reason", &*reason.name)]));
    gauges.add("symbolon_alarm", health.alarms.iter().map(|alarm| [("alarm", &*alarm.name)]));
    gauges.into_text()
}

/// Caches the number of objects per collection, so that they are counted at most once a second.
#[derive(Default)]
pub(crate) struct CountCache {
    last: Mutex<Option<(Tick, BTreeMap<String, usize>)>>,
}

impl Component for CountCache {
    fn new(_: BucketHashKey) -> CountCache {
        CountCache::default()
    }
}

impl CountCache {
    pub(crate) fn get_or_count(&self, view: &View, now: Now) -> BTreeMap<String, usize> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        match &*last {
            Some((at, counts)) if now.tick.0 < at.0 + COUNTS_TTL_MS => counts.clone(),
            _ => last.insert((now.tick, count_objects(view, now.wall))).1.clone(),
        }
    }
}

fn count_objects(view: &View, now: Wall) -> BTreeMap<String, usize> {
    let totals = [
        ("signing_keys", view.listed_token_keys(now).count()),
        ("cluster_nodes", view.nodes.len()),
        ("revoked", view.entries.len()),
        ("cells", view.cells.len()),
    ];
    let collections = COLLECTIONS.iter().map(|kind| (kind.name, view.ids(kind.collection, "").count()));
    totals.into_iter().chain(collections).map(|(name, count)| (name.to_owned(), count)).collect()
}

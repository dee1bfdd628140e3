//! The live view of the cluster for administrators. Sampling starts with the first console page and does not run while
//! none is open. All readers share each sample.

mod checklist;
mod delivery_links;
mod events;
mod failover;
mod failover_status;
mod history;
mod mesh;
mod nodes;
mod overview;
mod probes;
mod recent_changes;
mod render;
mod replication;
mod restore_notice;
pub(crate) mod routing_advice;
mod status;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use hyper::body::Bytes;
use symbolon_core::time::Tick;
use symbolon_http::app::App;
use symbolon_http::app::component::Component;
use symbolon_http::i18n::Texts;
use symbolon_http::limit::BucketHashKey;
use symbolon_http::ops;
use symbolon_http::pages::Site;
use tokio::sync::watch;

use self::delivery_links::DeliveryLink;
use self::history::{ClusterHistory, ClusterSample};
use self::probes::Probes;
use self::recent_changes::RecentChanges;
pub(crate) use self::render::format_time;
use self::render::{OverviewData, RenderContext};
use super::audit_format::AuditFormatter;
use crate::routing::Routes;

/// The sampling interval while an event stream is open. It keeps each browser at ten events a second or fewer.
const STREAMING_INTERVAL: Duration = Duration::from_millis(500);
/// The sampling interval while pages are only opened now and then.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);
/// Sampling stops this long after the last page was opened.
const STOP_AFTER_MS: u64 = 600_000;
/// The maximum age of the sample from which a page is rendered.
const MAX_SAMPLE_AGE_MS: u64 = 300;
/// The id of the part that screen readers announce: the headline, when it changes.
const LIVE_REGION_ID: &str = "say";
/// How long to wait for the replica's counters before the last sample is used instead.
const REPORT_TIMEOUT: Duration = Duration::from_millis(300);

pub(crate) fn routes() -> Routes {
    Routes::new()
        .merge(overview::routes())
        .merge(restore_notice::routes())
        .merge(nodes::routes())
        .merge(failover::routes())
        .merge(replication::routes())
        .merge(events::routes())
}

/// The samples of the cluster, shared by all readers of the console.
pub(crate) struct ClusterMonitor {
    history: Mutex<ClusterHistory>,
    latest: Mutex<RecentChanges>,
    probes: Mutex<Probes>,
    /// The parts of the pages by language.
    rendered: Mutex<BTreeMap<String, Arc<RenderedSample>>>,
    /// Counts the samples. Event streams wait on this for the next sample.
    samples: watch::Sender<u64>,
    /// When the last page was opened.
    last_opened_ms: AtomicU64,
    is_sampling: AtomicBool,
}

impl Component for ClusterMonitor {
    fn new(_: BucketHashKey) -> ClusterMonitor {
        ClusterMonitor {
            history: Mutex::default(),
            latest: Mutex::default(),
            probes: Mutex::default(),
            rendered: Mutex::default(),
            samples: watch::Sender::new(0),
            last_opened_ms: AtomicU64::new(0),
            is_sampling: AtomicBool::new(false),
        }
    }
}

impl ClusterMonitor {
    fn is_fresh(&self, now: Tick) -> bool {
        let history = lock(&self.history);
        history.latest.as_ref().is_some_and(|sample| now.0 < sample.now.tick.0 + MAX_SAMPLE_AGE_MS)
    }

    /// The parts for the latest sample in one language. The first caller renders them for all.
    pub(super) fn render_latest(&self, app: &App, text: &Arc<Texts>) -> Arc<RenderedSample> {
        let sequence = *self.samples.borrow();
        let mut rendered = lock(&self.rendered);
        let before = rendered.get(&text.language);
        if let Some(rendered) = before.filter(|rendered| rendered.sequence == sequence) {
            return rendered.clone();
        }
        let new =
            Arc::new(RenderedSample::new(sequence, self.render_parts(app, text), before.map(|before| &**before)));
        rendered.insert(text.language.clone(), new.clone());
        new
    }

    fn render_parts(&self, app: &App, text: &Arc<Texts>) -> Vec<(&'static str, String)> {
        let mut parts = self.with_overview(app, text, |overview| overview.render_fragments()).unwrap_or_default();
        parts.push(failover::invitation_fragment(app, text));
        parts
    }

    /// Calls `act` with the data of the latest sample; `None` before the first sample.
    fn with_overview<T>(&self, app: &App, text: &Arc<Texts>, act: impl FnOnce(OverviewData<'_>) -> T) -> Option<T> {
        let (view, history) = (app.handle.view(), lock(&self.history));
        let sample = history.latest.as_ref()?;
        let context = RenderContext { text: text.clone(), root: Site::new(app, text.clone()).root };
        let formatter = AuditFormatter { view: &view, text, root: &context.root };
        let changes = lock(&self.latest).lines.iter().map(|line| formatter.format(line)).collect();
        let (problems, deliveries) = (current_problems(app), &DeliveryLink::for_alarms(app, &view));
        Some(act(OverviewData {
            context: &context,
            history: &history,
            sample,
            changes,
            problems: &problems,
            deliveries,
            details: &ops::alarm_details(app, &view),
        }))
    }
}

/// The rendered parts of one sample in one language.
pub(super) struct RenderedSample {
    sequence: u64,
    parts: Vec<(&'static str, String)>,
    /// All of them, as events.
    all_events: Bytes,
    /// The number of an earlier sample, and the events for the parts that changed since.
    delta: (u64, Bytes),
}

impl RenderedSample {
    fn new(sequence: u64, parts: Vec<(&'static str, String)>, before: Option<&RenderedSample>) -> RenderedSample {
        let (mut all, mut delta) = (String::new(), String::new());
        for (id, html) in &parts {
            let event = format_sse_event(id, html);
            if before.is_none_or(|before| before.fragment_html(id) != html) {
                delta += &event;
            }
            // The part for screen readers is sent only when it changes.
            if *id != LIVE_REGION_ID {
                all += &event;
            }
        }
        RenderedSample {
            sequence,
            parts,
            all_events: all.into(),
            delta: (before.map_or(sequence, |before| before.sequence), delta.into()),
        }
    }

    /// The HTML inside the element with this id.
    pub(super) fn fragment_html(&self, id: &str) -> &str {
        self.parts.iter().find(|(part, _)| *part == id).map_or("", |(_, html)| html)
    }
}

/// Formats one server-sent event.
fn format_sse_event(name: &str, data: &str) -> String {
    let lines: String = data.split('\n').map(|line| format!("data: {line}\n")).collect();
    format!("event: {name}\n{lines}\n")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The problems that this node currently reports.
fn current_problems(app: &App) -> Vec<symbolon_api::readiness::Condition> {
    let readiness = ops::readiness(app);
    readiness.reasons.into_iter().chain(readiness.alarms).filter(|problem| !has_own_notice(problem)).collect()
}

/// Whether the overview shows an alarm once for the whole cluster.
fn has_own_notice(alarm: &symbolon_api::readiness::Condition) -> bool {
    &*alarm.name == "edit_conflict"
}

/// Samples the cluster for a page, and keeps sampling for a while.
pub(crate) async fn monitor_cluster(app: &Arc<App>) {
    let (monitor, now) = (app.component::<ClusterMonitor>(), app.clock.now().tick);
    monitor.last_opened_ms.store(now.0, Ordering::Relaxed);
    if !monitor.is_sampling.swap(true, Ordering::Relaxed) {
        tokio::spawn(keep_sampling(Arc::downgrade(app)));
    }
    if !monitor.is_fresh(now) {
        sample_cluster(app).await;
    }
}

async fn sample_cluster(app: &App) {
    let monitor = app.component::<ClusterMonitor>();
    // While the store is down there are no counters, so the last sample is kept.
    let stats = match app.handle.is_down() {
        true => None,
        false => tokio::time::timeout(REPORT_TIMEOUT, app.handle.gossip_stats()).await.ok().flatten(),
    };
    if let Some(stats) = stats {
        let (view, readiness) = (app.handle.view(), ops::readiness(app));
        let sample = ClusterSample::capture(&view, &stats, readiness, &lock(&monitor.probes), app.clock.now());
        lock(&monitor.history).add(sample);
    }
    monitor.samples.send_modify(|count| *count += 1);
}

/// Keeps sampling until no page has been opened for a long time, or the node stops.
async fn keep_sampling(app: Weak<App>) {
    let mut interval = IDLE_INTERVAL;
    loop {
        tokio::time::sleep(interval).await;
        let Some(app) = app.upgrade() else { return };
        let monitor = app.component::<ClusterMonitor>();
        let is_watched = monitor.samples.receiver_count() > 0;
        interval = if is_watched { STREAMING_INTERVAL } else { IDLE_INTERVAL };
        if !is_watched && app.clock.now().tick.0 > monitor.last_opened_ms.load(Ordering::Relaxed) + STOP_AFTER_MS {
            monitor.is_sampling.store(false, Ordering::Relaxed);
            return;
        }
        if is_watched {
            recent_changes::refresh(&app);
            probes::refresh(&app);
            app.handle.notify_status_watch();
        }
        sample_cluster(&app).await;
    }
}

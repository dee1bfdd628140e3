//! The live view of the cluster for administrators. Sampling starts with the first console page and does not run while
//! none is open. All readers share each sample.

mod draw;
mod events;
mod history;
mod latest;
mod mesh;
mod nodes;
mod overview;
mod probes;
mod replication;
mod status;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use hyper::body::Bytes;
use symbolon_core::time::Tick;
use tokio::sync::watch;

pub(super) use self::draw::clock;
use self::draw::{Around, Scene};
use self::history::{History, Sample};
use self::latest::Latest;
use self::probes::Probes;
use super::line::Teller;
use crate::http::console::routing::Routes;
use crate::http::pages::Site;
use crate::http::{App, ops};
use crate::i18n::Texts;

/// The sampling interval while somebody watches. It keeps each browser at ten events a second or fewer.
const WATCHED: Duration = Duration::from_millis(500);
/// The sampling interval while pages are only opened now and then.
const OPENED: Duration = Duration::from_secs(2);
/// Sampling stops this long after the last page was opened.
const FORGOTTEN_MS: u64 = 600_000;
/// The maximum age of the sample from which a page is rendered.
const FRESH_MS: u64 = 300;
/// The id of the part that screen readers announce: the headline, when it changes.
const SAID: &str = "say";
/// How long to wait for the replica's counters before the last sample is used instead.
const PATIENCE: Duration = Duration::from_millis(300);

pub(super) fn routes() -> Routes {
    Routes::new()
        .merge(overview::routes())
        .merge(nodes::routes())
        .merge(replication::routes())
        .merge(events::routes())
}

/// The samples of the cluster, shared by all readers of the console.
pub(in crate::http) struct Watch {
    history: Mutex<History>,
    latest: Mutex<Latest>,
    probes: Mutex<Probes>,
    /// The parts of the pages by language.
    drawn: Mutex<BTreeMap<String, Arc<Drawn>>>,
    /// Counts the samples. Event streams wait on this for the next sample.
    looks: watch::Sender<u64>,
    /// When the last page was opened.
    opened: AtomicU64,
    goes_on: AtomicBool,
    /// Turns true when the node stops.
    stop: watch::Receiver<bool>,
}

impl Watch {
    /// Creates the watch. `stop` turns true when the node stops.
    pub(in crate::http) fn new(stop: watch::Receiver<bool>) -> Watch {
        Watch {
            history: Mutex::default(),
            latest: Mutex::default(),
            probes: Mutex::default(),
            drawn: Mutex::default(),
            looks: watch::Sender::new(0),
            opened: AtomicU64::new(0),
            goes_on: AtomicBool::new(false),
            stop,
        }
    }

    fn is_fresh(&self, now: Tick) -> bool {
        let history = lock(&self.history);
        history.latest.as_ref().is_some_and(|sample| now.0 < sample.now.tick.0 + FRESH_MS)
    }

    /// The parts for the latest sample in one language. The first caller renders them for all.
    pub(super) fn drawn(&self, app: &App, text: &Arc<Texts>) -> Arc<Drawn> {
        let look = *self.looks.borrow();
        let mut drawn = lock(&self.drawn);
        let before = drawn.get(&text.language);
        if let Some(drawn) = before.filter(|drawn| drawn.look == look) {
            return drawn.clone();
        }
        let new = Arc::new(Drawn::new(look, self.draw(app, text), before.map(|before| &**before)));
        drawn.insert(text.language.clone(), new.clone());
        new
    }

    fn draw(&self, app: &App, text: &Arc<Texts>) -> Vec<(&'static str, String)> {
        self.scene(app, text, |scene| scene.parts()).unwrap_or_default()
    }

    /// Calls `act` with the data of the latest sample; `None` before the first sample.
    fn scene<T>(&self, app: &App, text: &Arc<Texts>, act: impl FnOnce(Scene<'_>) -> T) -> Option<T> {
        let (view, history) = (app.handle.view(), lock(&self.history));
        let sample = history.latest.as_ref()?;
        let around = Around { text: text.clone(), root: Site::new(app, text.clone()).root };
        let teller = Teller { view: &view, text, root: &around.root };
        let changes = lock(&self.latest).lines.iter().map(|line| teller.tell(line)).collect();
        let flaws = flaws(app);
        Some(act(Scene { around: &around, history: &history, sample, changes, flaws: &flaws }))
    }
}

/// The rendered parts of one sample in one language.
pub(super) struct Drawn {
    look: u64,
    parts: Vec<(&'static str, String)>,
    /// All of them, as events.
    all: Bytes,
    /// The number of an earlier sample, and the events for the parts that changed since.
    news: (u64, Bytes),
}

impl Drawn {
    fn new(look: u64, parts: Vec<(&'static str, String)>, before: Option<&Drawn>) -> Drawn {
        let (mut all, mut news) = (String::new(), String::new());
        for (id, html) in &parts {
            let event = event(id, html);
            if before.is_none_or(|before| before.part(id) != html) {
                news += &event;
            }
            // The part for screen readers is sent only when it changes.
            if *id != SAID {
                all += &event;
            }
        }
        Drawn { look, parts, all: all.into(), news: (before.map_or(look, |before| before.look), news.into()) }
    }

    /// The HTML inside the element with this id.
    pub(super) fn part(&self, id: &str) -> &str {
        self.parts.iter().find(|(part, _)| *part == id).map_or("", |(_, html)| html)
    }
}

/// Formats one server-sent event.
fn event(name: &str, data: &str) -> String {
    let lines: String = data.split('\n').map(|line| format!("data: {line}\n")).collect();
    format!("event: {name}\n{lines}\n")
}

fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The problems that this node currently reports.
fn flaws(app: &App) -> Vec<String> {
    let is = ops::readiness(app);
    is.reasons.into_iter().chain(is.alarms).filter(|flaw| !has_own_notice(flaw)).map(|flaw| flaw.detail).collect()
}

/// Whether the overview shows an alarm once for the whole cluster.
fn has_own_notice(alarm: &symbolon_api::readiness::Condition) -> bool {
    alarm.name == "edit_conflict"
}

impl App {
    /// Samples the cluster for a page, and keeps sampling for a while.
    pub(super) async fn look_at_cluster(self: &Arc<App>) {
        let now = self.clock.now().tick;
        self.watch.opened.store(now.0, Ordering::Relaxed);
        if !self.watch.goes_on.swap(true, Ordering::Relaxed) {
            tokio::spawn(go_on_looking(Arc::downgrade(self)));
        }
        if !self.watch.is_fresh(now) {
            self.look().await;
        }
    }

    async fn look(&self) {
        // While the store is down there are no counters, so the last sample is kept.
        let stats = match self.handle.is_down() {
            true => None,
            false => tokio::time::timeout(PATIENCE, self.handle.report()).await.ok().flatten(),
        };
        if let Some(stats) = stats {
            let (view, readiness) = (self.handle.view(), ops::readiness(self));
            let sample = Sample::of(&view, &stats, readiness, &lock(&self.watch.probes), self.clock.now());
            lock(&self.watch.history).add(sample);
        }
        self.watch.looks.send_modify(|looks| *looks += 1);
    }
}

/// Keeps sampling until no page has been opened for a long time, or the node stops.
async fn go_on_looking(app: Weak<App>) {
    let mut pause = OPENED;
    loop {
        tokio::time::sleep(pause).await;
        let Some(app) = app.upgrade() else { return };
        let is_watched = app.watch.looks.receiver_count() > 0;
        pause = if is_watched { WATCHED } else { OPENED };
        if !is_watched && app.clock.now().tick.0 > app.watch.opened.load(Ordering::Relaxed) + FORGOTTEN_MS {
            app.watch.goes_on.store(false, Ordering::Relaxed);
            return;
        }
        if is_watched {
            latest::refresh(&app);
            probes::refresh(&app);
            app.handle.watched();
        }
        app.look().await;
    }
}

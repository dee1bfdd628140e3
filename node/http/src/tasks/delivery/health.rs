//! Alarms and gauges about deliveries. Both are public, so only an alarm's details name a user or an app.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::fault::Message;
use symbolon_core::provisioning::{StatusTracker, UnconfirmedRemoval, apps_with_open_removals, destination};
use symbolon_core::state::{Destination, SectionName, View};

use super::{KINDS, all_destinations};
use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

const REMOVAL_UNCONFIRMED: &str = "removal_unconfirmed";

type SharedTracker = Arc<tokio::sync::Mutex<StatusTracker>>;

/// What the delivery tasks report.
#[derive(Default)]
pub(crate) struct DeliveryReports {
    /// The latest report of each running task.
    tasks: Mutex<BTreeMap<Destination, DeliveryReport>>,
    /// By client ID, because the age of a removal must outlast the task that a new URL replaces.
    apps: Mutex<BTreeMap<String, TrackedApp>>,
}

impl Component for DeliveryReports {
    fn new(_: BucketHashKey) -> DeliveryReports {
        DeliveryReports::default()
    }
}

struct TrackedApp {
    tracker: SharedTracker,
    /// The tracker's latest result, which a readiness probe reads without waiting for an update.
    removals: Option<Vec<UnconfirmedRemoval>>,
}

pub(super) struct DeliveryReport {
    pub pending: usize,
    /// Whether deliveries have stopped by themselves, and need an administrator to continue.
    pub is_halted: bool,
}

impl DeliveryReports {
    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<Destination, DeliveryReport>> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn apps(&self) -> MutexGuard<'_, BTreeMap<String, TrackedApp>> {
        self.apps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The tracker of a provisioned app. The first call creates it.
    pub(super) fn tracker(&self, view: &View, id: &str) -> Option<SharedTracker> {
        let (target, mut apps) = (view.scim_target(id)?, self.apps());
        let tracked = apps.entry(id.to_owned()).or_insert_with(|| TrackedApp {
            tracker: Arc::new(StatusTracker::new(view, target).into()),
            removals: None,
        });
        Some(tracked.tracker.clone())
    }

    pub(super) fn report_removals(&self, id: &str, removals: Vec<UnconfirmedRemoval>) {
        if let Some(tracked) = self.apps().get_mut(id) {
            tracked.removals = Some(removals);
        }
    }

    /// Drops the trackers of apps that are no longer provisioned.
    pub(super) fn drop_unused_trackers(&self, view: &View) {
        self.apps().retain(|id, _| view.scim_target(id).is_some());
    }
}

/// The overdue removals of each app that has any.
fn overdue_removals(app: &App, view: &View) -> Vec<(Destination, Vec<Message>)> {
    let tracked = app.component::<DeliveryReports>().apps();
    let now = app.clock.now().tick;
    let ids = BTreeSet::from_iter(tracked.keys().cloned().chain(apps_with_open_removals(view)));

    Vec::from_iter(ids.into_iter().filter_map(|id| {
        let target = view.scim_target(&id);
        let reported = tracked.get(&id).filter(|_| target.is_some()).and_then(|it| it.removals.clone());
        let removals = reported.unwrap_or_else(|| UnconfirmedRemoval::stored(view, &id));
        let messages = Vec::from_iter(removals.into_iter().filter(|it| it.is_overdue(now)).map(|it| it.message));

        let stopped = Destination { section: SectionName::Provisioning(id), generation: String::new() };
        (!messages.is_empty()).then(|| (target.as_ref().map_or(stopped, destination), messages))
    }))
}

impl App {
    /// The users, apps and causes behind `removal_unconfirmed`, for administrators.
    pub(crate) fn removal_alarm_details(&self, view: &View) -> Vec<(&'static str, Message)> {
        let messages = overdue_removals(self, view).into_iter().flat_map(|(_, messages)| messages);
        messages.map(|message| (REMOVAL_UNCONFIRMED, message)).collect()
    }
}

pub(crate) fn alarms(app: &App, view: &View) -> Vec<(&'static str, String)> {
    let mut raised = Vec::from_iter(alarm_causes(app, view).into_iter().map(|(name, _)| name));
    raised.dedup();
    raised.into_iter().filter_map(|name| Some((name, alarm_message(name)?.text))).collect()
}

/// The destinations that raise an alarm, each with that alarm's name, and ordered by it.
pub fn alarm_causes(app: &App, view: &View) -> Vec<(&'static str, Destination)> {
    let is_failing = |it: &Destination| view.delivery_failure(it).is_some_and(|it| it.is_persistent(app.now()));
    let failing = all_destinations(view).into_keys().filter(is_failing).map(|it| ("delivery_failing", it));
    let unconfirmed = overdue_removals(app, view).into_iter().map(|(it, _)| (REMOVAL_UNCONFIRMED, it));
    let reports = app.component::<DeliveryReports>().lock();
    let halted = reports.iter().filter(|(_, report)| report.is_halted).map(|(it, _)| ("delivery_paused", it.clone()));
    failing.chain(halted).chain(unconfirmed).collect()
}

/// The description of an alarm, if it is about deliveries.
fn alarm_message(name: &str) -> Option<Message> {
    match name {
        "delivery_failing" => Some(Message::new(
            "delivery_failing",
            "deliveries keep failing: see `symbolon provisioning list` and `symbolon webhook list`",
            &[],
        )),
        "delivery_paused" => Some(Message::new(
            "delivery_paused",
            "deliveries need an administrator: see `symbolon provisioning list` and `symbolon webhook list`",
            &[],
        )),
        REMOVAL_UNCONFIRMED => Some(Message::new(
            "removal_unconfirmed",
            "a user has lost access, but a provisioned app has not confirmed the removal: see `symbolon provisioning list`",
            &[],
        )),
        _ => None,
    }
}

pub(crate) fn update_gauges(app: &App, view: &View) {
    for kind in &KINDS {
        let (destinations, reports) = ((kind.destinations)(view), app.component::<DeliveryReports>().lock());
        let pending = destinations.iter().filter_map(|it| reports.get(it)).map(|report| report.pending).sum();
        let failing = destinations.iter().filter_map(|it| view.delivery_failure(it)).count();
        app.metrics.set_delivery_gauges(kind.name, pending, failing);
    }
}

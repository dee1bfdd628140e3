//! Alarms and gauges about deliveries. Both are public, so they name no app or webhook.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use symbolon_core::fault::Message;
use symbolon_core::state::{Destination, View};

use super::{KINDS, all_destinations};
use crate::http::App;

/// The latest report of each running task.
#[derive(Default)]
pub(in crate::http) struct DeliveryReports(Mutex<BTreeMap<Destination, DeliveryReport>>);

pub(super) struct DeliveryReport {
    pub pending: usize,
    /// Whether deliveries have stopped by themselves, and need an administrator to continue.
    pub is_halted: bool,
}

impl DeliveryReports {
    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<Destination, DeliveryReport>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(in crate::http) fn alarms(app: &App, view: &View) -> Vec<(&'static str, String)> {
    let mut raised = Vec::from_iter(alarm_causes(app, view).into_iter().map(|(name, _)| name));
    raised.dedup();
    raised.into_iter().filter_map(|name| Some((name, alarm_message(name)?.text))).collect()
}

/// The destinations that raise an alarm, each with that alarm's name, and ordered by it.
pub(in crate::http) fn alarm_causes(app: &App, view: &View) -> Vec<(&'static str, Destination)> {
    let is_failing = |it: &Destination| view.delivery_failure(it).is_some_and(|it| it.is_persistent(app.now()));
    let failing = all_destinations(view).into_keys().filter(is_failing).map(|it| ("delivery_failing", it));
    let reports = app.deliveries.lock();
    let halted = reports.iter().filter(|(_, report)| report.is_halted).map(|(it, _)| ("delivery_paused", it.clone()));
    failing.chain(halted).collect()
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
        _ => None,
    }
}

pub(in crate::http) fn update_gauges(app: &App, view: &View) {
    for kind in &KINDS {
        let (destinations, reports) = ((kind.destinations)(view), app.deliveries.lock());
        let pending = destinations.iter().filter_map(|it| reports.get(it)).map(|report| report.pending).sum();
        let failing = destinations.iter().filter_map(|it| view.delivery_failure(it)).count();
        app.metrics.set_delivery_gauges(kind.name, pending, failing);
    }
}

//! Collects the causes of this node's alarms, for the readiness probe, the status and notifications.

use symbolon_api::readiness::{Condition, Readiness};
use symbolon_core::delivery::{AlarmCause, ObservedCause};
use symbolon_core::fault::Message;
use symbolon_core::state::View;

use crate::app::App;

/// Returns current causes. It runs for every readiness probe, so it must be cheap.
type CauseSource = fn(&App, &View) -> Vec<AlarmCause>;

const SOURCES: &[CauseSource] = &[
    // One line for each source.
    crate::app::client_address::causes,
    crate::tasks::delivery::logout::causes,
    crate::tasks::delivery::mail_queue::causes,
    super::dependencies::causes,
    super::cluster_key::causes,
    super::oversized::causes,
    super::provider_admission::causes,
    super::revocations::causes,
    super::user_conflicts::causes,
    crate::tasks::delivery::refused_changes::causes,
];

pub(super) fn current(app: &App, view: &View) -> Vec<AlarmCause> {
    SOURCES.iter().flat_map(|source| source(app, view)).collect()
}

/// Adds the alarms that have a cause. Each is one time series, so its name must not appear twice.
pub(super) fn add_alarms(app: &App, view: &View, alarms: &mut Vec<Condition>) {
    for AlarmCause { alarm, .. } in current(app, view) {
        if alarms.iter().all(|raised| raised.name != alarm.name) {
            alarms.push(Condition { name: alarm.name.to_owned(), detail: (alarm.summary)().text });
        }
    }
}

/// The causes of all unready reasons and alarms. An alarm that names no objects is its own cause.
pub(super) fn observe(app: &App, view: &View, readiness: &Readiness) -> Vec<ObservedCause> {
    let Readiness { reasons, alarms, .. } = readiness;
    let reasons = reasons.iter().filter(|reason| alarms.iter().all(|alarm| alarm.name != reason.name));
    let mut causes =
        Vec::from_iter(reasons.map(|it| ObservedCause::new(&it.name, &format!("not ready: {}", it.detail).into())));
    if alarms.is_empty() {
        return causes;
    }

    causes.extend(current(app, view).into_iter().map(ObservedCause::from));
    causes.extend(super::scim_alarm_details(app, view).iter().map(|(name, it)| ObservedCause::new(name, it)));

    let destinations = crate::tasks::delivery::alarm_causes(app, view);
    for alarm in alarms {
        if causes.iter().any(|cause| cause.name == alarm.name) {
            continue;
        }
        causes.push(ObservedCause::new(&alarm.name, &Message::without_id(&alarm.detail)));
        for (name, destination) in destinations.iter().filter(|(name, _)| *name == alarm.name) {
            let section = destination.section.to_string();
            let problem =
                view.delivery_failure(destination).map(|it| format!(": {}", it.problem)).unwrap_or_default();
            let text = format!("{section}{problem}");
            let args = vec![("section", section), ("problem", problem)];
            causes.push(ObservedCause::new(name, &Message { args, ..Message::from(text) }));
        }
    }
    causes
}

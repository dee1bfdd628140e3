//! The alarm about single accounts and groups that cannot be created or updated in an app that otherwise works.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::provisioning::{PendingAction, ProvisioningState, ProvisioningStatus};
use symbolon_core::state::{DeliveryFailure, View};
use symbolon_core::time::Tick;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// The alarm names this many of an app's items. They are the newest, so that a further one is notified.
const MAX_NAMED_ITEMS: usize = 10;

const PROVISIONING_INCOMPLETE: Alarm = Alarm::cluster_wide("provisioning_incomplete", || {
    Message::new(
        "provisioning_incomplete",
        "a user or group cannot be provisioned in an app: see `symbolon status`",
        &[],
    )
});

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RefusedChange {
    since: Tick,
    name: String,
    problem: String,
}

/// The failing items of each app's status, by client ID, oldest first.
#[derive(Default)]
struct RefusedChanges(Mutex<BTreeMap<String, Vec<RefusedChange>>>);

impl Component for RefusedChanges {
    fn new(_: BucketHashKey) -> RefusedChanges {
        RefusedChanges::default()
    }
}

fn lock(app: &App) -> MutexGuard<'_, BTreeMap<String, Vec<RefusedChange>>> {
    app.component::<RefusedChanges>().0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Replaces an app's failing items, and keeps the age of those that failed before.
pub(super) fn record_status(app: &App, id: &str, status: Option<ProvisioningStatus>) {
    let now = app.clock.now().tick;
    let mut apps = lock(app);
    let earlier = apps.remove(id).unwrap_or_default();
    let running =
        status.filter(|it| !matches!(it.state, ProvisioningState::Paused | ProvisioningState::NeedsApproval));

    let mut refused = Vec::new();
    for item in running.into_iter().flat_map(|status| status.items) {
        // Removals have their own alarm.
        let is_removal = matches!(item.action, PendingAction::Deactivate | PendingAction::RemoveMember);
        let Some(problem) = item.error.filter(|_| !is_removal) else { continue };
        let since = earlier.iter().find(|known| known.name == item.name).map_or(now, |known| known.since);
        refused.push(RefusedChange { since, name: item.name, problem });
    }

    if !refused.is_empty() {
        refused.sort();
        apps.insert(id.to_owned(), refused);
    }
}

pub(crate) fn causes(app: &App, view: &View) -> Vec<AlarmCause> {
    let now = app.clock.now().tick;
    let mut apps = lock(app);
    apps.retain(|id, _| view.scim_target(id).is_some());

    let mut causes = Vec::new();
    for (id, refused) in apps.iter() {
        let overdue = refused.iter().rev().filter(|change| now.since(change.since) >= DeliveryFailure::ALARM_DELAY);
        for change in overdue.take(MAX_NAMED_ITEMS) {
            causes.push(PROVISIONING_INCOMPLETE.cause(Message::new(
                "provisioning_incomplete_item",
                "the app {app:?} lacks a change to {name:?}: {problem}",
                &[id, &change.name, &change.problem],
            )));
        }
    }
    causes
}

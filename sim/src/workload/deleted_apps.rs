//! Predicts the accounts of deleted apps, for the invariant `provisioning`.
//!
//! The accounts of users who were disabled at the deletion end up inactive, as do all managed accounts if the
//! administrator chose that. Otherwise an account stays active if no node had ever excluded its user.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use symbolon_core::state::{Profile, ProvisioningTarget, View};
use symbolon_core::time::Wall;

use super::integrations::admitted_users;
use super::population::DIRECTORY_USER;
use crate::environment::receivers::host_of;
use crate::environment::scim_app::ScimApp;

/// Manual: "Symbolon keeps its URL and token for 14 days".
const REMOVAL_PERIOD: Duration = Duration::from_secs(14 * 24 * 3600);

/// What the workload has done to provisioned apps, and what it expects of the deleted ones.
#[derive(Default)]
pub(crate) struct DeletedApps {
    /// For each client ID, the number of attempts to connect, pause, break or delete the app. A deletion is judged only
    /// if the app's connection is the one other attempt, because the others may be concurrent with it.
    pub interventions: BTreeMap<String, usize>,
    /// The client ID and the `sub` of each user whom some node has excluded from a provisioned app.
    pub excluded: BTreeSet<(String, String)>,
    pub deletions: Vec<Deletion>,
}

/// An acknowledged deletion of a provisioned app.
pub(crate) struct Deletion {
    pub app: String,
    pub host: String,
    /// The `sub` of each account that has to end up inactive, and of each that has to stay active.
    pub removed: BTreeSet<String>,
    pub kept: BTreeSet<String>,
    /// After this time, the removals are no longer sent.
    pub expiry: Wall,
    deactivates: bool,
}

fn active_subjects(app: &ScimApp) -> BTreeSet<String> {
    let active = app.users.by_id.values().filter(|account| account["active"] == true);
    active.filter_map(|account| account["externalId"].as_str().map(str::to_owned)).collect()
}

impl Deletion {
    /// The expectations for a deletion that a node with this view is about to receive.
    pub fn new(view: &View, target: &ProvisioningTarget, app: &ScimApp, deactivates: bool) -> Deletion {
        let mut admitted = admitted_users(view, &target.app);
        admitted.retain(|_, user| user != DIRECTORY_USER);
        let users = view.all::<Profile>("").filter_map(|(name, _)| view.user(name));
        let disabled = BTreeSet::from_iter(users.filter(|user| user.is_disabled).map(|user| user.sub.to_string()));

        let active = active_subjects(app);
        let (removed, kept) = match deactivates {
            true => (active, BTreeSet::new()),
            false => {
                (&active & &disabled, active.iter().filter(|sub| admitted.contains_key(*sub)).cloned().collect())
            }
        };
        let host = host_of(&target.url).to_owned();
        let expiry = view.read.wall.after(REMOVAL_PERIOD);
        Deletion { app: target.app.clone(), host, removed, kept, expiry, deactivates }
    }
}

impl DeletedApps {
    pub fn note_intervention(&mut self, app: &str) {
        *self.interventions.entry(app.to_owned()).or_default() += 1;
    }

    /// Notes the users whom a node excludes from an app, and those whom it enables again after the deletion.
    pub fn observe(&mut self, before: &View, after: &View) {
        if self.interventions.is_empty() || before.cells.vector() == after.cells.vector() {
            return;
        }

        let subjects = |view: &View, is_disabled: Option<bool>| {
            let users = view.all::<Profile>("").filter_map(|(name, _)| view.user(name));
            let selected = users.filter(|user| is_disabled.is_none_or(|wanted| user.is_disabled == wanted));
            BTreeSet::from_iter(selected.map(|user| user.sub.to_string()))
        };
        for target in after.provisioning_targets() {
            let admitted = admitted_users(after, &target.app);
            let known = &subjects(before, None) | &subjects(after, None);
            let excluded = known.into_iter().filter(|sub| !admitted.contains_key(sub));
            self.excluded.extend(excluded.map(|sub| (target.app.clone(), sub)));
        }
        for deletion in self.deletions.iter_mut().filter(|deletion| !deletion.deactivates) {
            deletion.removed = &deletion.removed - &(&subjects(before, Some(true)) & &subjects(after, Some(false)));
            // A user who left concurrently with the deletion may or may not be removed.
            deletion.kept = &deletion.kept - &subjects(after, Some(true));
        }
    }
}

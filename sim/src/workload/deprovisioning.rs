//! The invariant `deprovisioning`: each provisioned app confirms that a user has lost access, or every ready node
//! raises an alarm. It compares the apps' real accounts with what callers read from the admin API and `/readyz`.
//!
//! While an app keeps an account or a membership that it should have lost, no node reports the app as `in_sync` or the
//! account as `deactivated`, and every node raises the alarm. A removal that is reported as unverified is exempt only
//! if the app really refuses reads. A healthy app has no pending removal, and causes no alarm if a majority of the
//! members can compare it.

use serde_json::Value;
use symbolon_core::state::{Profile, ProvisioningTarget};
use symbolon_core::time::Now;

use super::Workload;
use super::integrations::Leftover;
use super::model::Model;
use crate::environment::receivers::host_of;
use crate::environment::scim_app::{Quirk, text};

const ALARM: &str = "removal_unconfirmed";

/// The responses of a ready node.
pub(super) struct NodeReport {
    /// `GET /readyz`.
    pub readiness: Value,
    /// `GET /api/admin/provisioning`.
    pub provisioning: Value,
    /// `GET /api/admin/users/NAME/offboarding` for the users of [`Model::users_with_leftovers`], by `sub`.
    pub offboardings: Vec<(String, Value)>,
}

/// A way in which a node fails to report an unconfirmed removal.
pub(crate) enum RemovalProblem {
    FalseSuccess(String),
    NoAlarm(String),
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

impl NodeReport {
    fn has_alarm(&self) -> bool {
        items(&self.readiness["alarms"]).any(|alarm| alarm["name"] == ALARM)
    }

    fn status(&self, app: &str) -> &Value {
        items(&self.provisioning["apps"]).find(|it| it["client_id"] == app).unwrap_or(&Value::Null)
    }

    fn reports_deactivated(&self, app: &str, sub: &str) -> bool {
        let mut apps =
            self.offboardings.iter().filter(|(user, _)| user == sub).flat_map(|(_, it)| items(&it["apps"]));
        apps.any(|it| it["client_id"] == app && it["provisioning"]["state"] == "deactivated")
    }
}

impl Model {
    fn leftovers(&self, node: usize, now: Now) -> Vec<(ProvisioningTarget, Leftover)> {
        let (view, receivers) = (self.view(node), self.integrations.receivers.state());
        let of_target = |target: ProvisioningTarget| {
            let app = receivers.apps.get(host_of(&target.url))?;
            let leftovers = self.expected_access(&target, node, now)?.leftovers(&view, app);
            Some(leftovers.into_iter().map(move |leftover| (target.clone(), leftover)))
        };
        view.provisioning_targets().filter_map(of_target).flatten().collect()
    }

    /// The `sub` and the login name of each user who has too much access in some app.
    pub fn users_with_leftovers(&self, node: usize, now: Now) -> Vec<(String, String)> {
        let (view, leftovers) = (self.view(node), self.leftovers(node, now));
        let users = view
            .all::<Profile>("")
            .filter_map(|(name, _)| Some((view.user(name)?.sub.to_string(), name.to_string())));
        users.filter(|(sub, _)| leftovers.iter().any(|(_, it)| it.sub == *sub)).collect()
    }

    /// Whether the node cannot be expected to know of this leftover.
    fn is_exempt(&self, report: &NodeReport, target: &ProvisioningTarget, leftover: &Leftover) -> bool {
        let (receivers, host) = (self.integrations.receivers.state(), host_of(&target.url));
        let app = &receivers.apps[host];
        let is_concealed = if leftover.is_active { app.has(Quirk::RefusesReads) } else { app.conceals_members() };
        // Drift counts from its detection, which requires reading the app.
        let may_be_drift = receivers.hosts_with_late_writes.contains(host) && (target.is_paused || is_concealed);
        may_be_drift
            || is_concealed && report.status(&target.app)["unverified_removals"].as_u64().is_some_and(|it| it > 0)
    }
}

impl Workload {
    pub(crate) fn has_provisioned_app(&self, node: usize) -> bool {
        self.model().view(node).provisioning_targets().next().is_some()
    }

    /// Whether an app has a quirk, or its provisioning is paused.
    pub(crate) fn has_obstructed_app(&self, node: usize) -> bool {
        let receivers = self.receivers();
        let view = self.model().view(node);
        let has_quirk = |url: &str| receivers.state().apps.get(host_of(url)).is_some_and(|it| !it.quirks.is_empty());
        view.provisioning_targets().any(|target| target.is_paused || has_quirk(&target.url))
    }

    pub(crate) fn forget_reports(&self) {
        self.model().integrations.reports.clear();
    }

    pub(crate) fn has_report(&self, node: usize) -> bool {
        self.model().integrations.reports.contains_key(&node)
    }

    /// Compares a node's latest report with the apps.
    pub(crate) fn find_unreported_removal(&self, node: usize, now: Now) -> Option<RemovalProblem> {
        let model = self.model();
        let (report, mut leftovers) = (model.integrations.reports.get(&node)?, model.leftovers(node, now));
        leftovers.retain(|(target, leftover)| !model.is_exempt(report, target, leftover));
        let describe = |(target, leftover): &(ProvisioningTarget, Leftover), but: &str| {
            format!("at {}, {}, but {but}", host_of(&target.url), leftover.describe())
        };
        let false_success = leftovers.iter().find_map(|it @ (target, leftover)| {
            if leftover.is_active && report.reports_deactivated(&target.app, &leftover.sub) {
                return Some(describe(it, "the node reports it as deactivated"));
            }
            (report.status(&target.app)["state"] == "in_sync").then(|| describe(it, "the node reports in_sync"))
        });
        let no_alarm = leftovers.first().filter(|_| !report.has_alarm());
        let no_alarm = no_alarm.map(|it| describe(it, &format!("the node has not raised {ALARM} in five minutes")));
        false_success.map(RemovalProblem::FalseSuccess).or(no_alarm.map(RemovalProblem::NoAlarm))
    }

    /// What a node's latest report wrongly shows as unconfirmed, given that all apps are healthy and up to date.
    /// `senders` is the number of ready members whose release supports provisioning.
    pub(crate) fn find_false_alarm(&self, node: usize, now: Now, senders: usize) -> Option<String> {
        let model = self.model();
        let (report, view) = (model.integrations.reports.get(&node)?, model.view(node));
        let is_running = |it: ProvisioningTarget| !it.is_paused && model.expected_access(&it, node, now).is_some();
        if !view.provisioning_targets().all(is_running) {
            return None;
        }
        let is_pending = |app: &&Value| ["deactivate", "remove_members"].iter().any(|it| app["plan"][it] != 0);
        let pending = items(&report.provisioning["apps"]).find(is_pending).map(|app| {
            format!("{} is healthy, but a removal stays pending: {}", host_of(text(&app["url"])), app["items"])
        });
        // Removals count as unconfirmed until an app's first comparison, which requires a majority.
        let is_false = report.has_alarm() && 2 * senders > view.pinned.len() + 1;
        pending.or_else(|| is_false.then(|| format!("all apps are healthy, but the node raises {ALARM}")))
    }
}

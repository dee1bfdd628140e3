//! Compares the apps' real accounts with what callers read from the admin API and `/readyz`.
//!
//! While an app keeps an account or a membership that it should have lost, no node reports the app as `in_sync` or the
//! account as `deactivated`, and every node raises the alarm. A removal that is reported as unverified is exempt only
//! if the app really refuses reads. A healthy app has no pending removal, and causes no alarm if a majority of the
//! members can compare it.
//!
//! After a comparison, an app's own active account with a disabled user's name is an open removal. The operator
//! resolves only those removals that the real accounts justify, so any other remains as a false alarm.

use serde_json::Value;
use symbolon_core::state::ProvisioningTarget;
use symbolon_core::time::Now;

use crate::environment::receivers::host_of;
use crate::environment::scim_app::{Quirk, text};
use crate::workload::Workload;
use crate::workload::deprovisioning::{NodeReport, items};
use crate::workload::integrations::Leftover;
use crate::workload::model::Model;

const ALARM: &str = "removal_unconfirmed";

/// A way in which a node fails to report an unconfirmed removal.
pub(super) enum RemovalProblem {
    FalseSuccess(String),
    NoAlarm(String),
}

impl NodeReport {
    fn has_alarm(&self) -> bool {
        items(&self.readiness["alarms"]).any(|alarm| alarm["name"] == ALARM)
    }

    fn reports_deactivated(&self, app: &str, sub: &str) -> bool {
        let mut apps =
            self.offboardings.iter().filter(|(user, _)| user == sub).flat_map(|(_, it)| items(&it["apps"]));
        apps.any(|it| it["client_id"] == app && it["provisioning"]["state"] == "deactivated")
    }
}

impl Model {
    /// Whether the node cannot be expected to know of this leftover.
    fn is_exempt(&self, report: &NodeReport, target: &ProvisioningTarget, leftover: &Leftover) -> bool {
        let (receivers, host) = (self.integrations.receivers.state(), host_of(&target.url));
        let app = &receivers.apps[host];
        let is_concealed = if leftover.is_active { app.has(Quirk::RefusesReads) } else { app.conceals_members() };
        // Drift counts from its detection, which requires reading the app.
        let is_unread = target.is_paused || is_concealed || app.conceals_accounts();
        let may_be_drift = receivers.hosts_with_late_writes.contains(host) && is_unread;
        let is_unverified = report.status(&target.app)["unverified_removals"].as_u64().is_some_and(|it| it > 0);
        may_be_drift || is_concealed && is_unverified && (report.has_alarm() || !leftover.is_active)
    }

    /// An app that counts as in sync, although it has never listed one of its accounts.
    fn find_unchecked_app(&self, report: &NodeReport) -> Option<String> {
        let receivers = self.integrations.receivers.state();
        items(&report.provisioning["apps"]).filter(|status| status["state"] == "in_sync").find_map(|status| {
            let host = host_of(text(&status["url"]));
            let app = receivers.apps.get(host)?;
            (app.has(Quirk::ListsNothing) && !app.has_listed_accounts)
                .then(|| format!("{host} has listed none of its accounts, but the node reports in_sync"))
        })
    }
}

impl Workload {
    /// Compares a node's latest report with the apps.
    pub(super) fn find_unreported_removal(&self, node: usize, now: Now) -> Option<RemovalProblem> {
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
        let false_success = false_success.or_else(|| model.find_unchecked_app(report));
        let no_alarm = leftovers.first().filter(|_| !report.has_alarm());
        let no_alarm = no_alarm.map(|it| describe(it, &format!("the node has not raised {ALARM} in five minutes")));
        false_success.map(RemovalProblem::FalseSuccess).or(no_alarm.map(RemovalProblem::NoAlarm))
    }

    /// What a node's latest report wrongly shows or omits, given that all apps are healthy and up to date.
    /// `senders` is the number of ready members.
    pub(super) fn find_false_alarm(&self, node: usize, now: Now, senders: usize) -> Option<String> {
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
        let can_compare = 2 * senders > view.pinned.len() + 1;
        let is_false = report.has_alarm() && can_compare;
        let unreported = view.provisioning_targets().filter(|_| can_compare).find_map(|target| {
            let name = model.unreported_leaver(node, &target)?;
            Some(format!(
                "at {}, the disabled user {name} has an active account without a report",
                host_of(&target.url)
            ))
        });
        pending
            .or(unreported)
            .or_else(|| is_false.then(|| format!("all apps are healthy, but the node raises {ALARM}")))
    }
}

//! The model of the SCIM apps and webhook receivers: which accounts and events they should have.
//!
//! The simulated app has the documented restrictions of AWS Identity Center, accounts of its own, and small pages
//! with indexes or cursors. Both receivers refuse connections, return errors or `Retry-After`, respond slowly, and
//! process requests without responding. The source sends some requests to two nodes at once.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::{Profile, ProvisioningTarget, View, Webhook};
use symbolon_core::time::Now;
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;

use super::Workload;
use super::deleted_apps::DeletedApps;
use super::deprovisioning::NodeReport;
use super::lost_access::LostAccess;
use super::model::{Model, ModeledNode};
use super::population::{DIRECTORY_USER, STAFF, is_approved, is_locked};
use crate::environment::receivers::{Receivers, host_of};
use crate::environment::scim_app::{ScimApp, text};
use crate::observation::{DiskContinuity, Moment, Observation, RecoveryStep};

/// The names of the accounts that an app had before provisioning begin with this.
pub(crate) const UNMANAGED_PREFIX: &str = "unmanaged";
/// The users of the SCIM source. Each name is also the `externalId` and the full name.
pub(crate) const PROVISIONED_USERS: &[&str] = &["kim", "lee"];

#[derive(Default)]
pub(crate) struct Integrations {
    pub receivers: Receivers,
    /// The apps for which an administrator may have approved sending without a majority.
    pub overridden_hosts: BTreeSet<String>,
    /// What each ready node has returned to the latest `read-scim-status`.
    pub reports: BTreeMap<usize, NodeReport>,
    /// The client ID and the name of each unmanaged account that the operator has dismissed.
    pub dismissed_accounts: BTreeSet<(String, String)>,
    pub deleted_apps: DeletedApps,
    pub lost_access: LostAccess,
    pub source_token: String,
    /// The IDs that the source has received for each user or group, and the names that it has tried to delete.
    pub source_ids: BTreeMap<&'static str, Vec<String>>,
    pub deleted_by_source: BTreeSet<&'static str>,
    /// For each receiver, the audit entries whose author had its webhook.
    pub events: BTreeMap<String, Vec<(AuditKey, AuditEntry)>>,
    /// For each node and action, the number of the node's own audit entries on its disk.
    pub audit_counts: BTreeMap<(usize, String), usize>,
    pub lost_disks: usize,
    /// Whether the operator may have accepted a database, after which activations require an approval.
    pub has_accepted_database: bool,
}

/// The users who should have an active account in an app.
pub(crate) struct ExpectedAccess {
    /// Their login names, by `sub`.
    pub admitted: BTreeMap<String, String>,
    /// An admitted user whom the directory's recheck may have locked out.
    pub uncertain: Option<&'static str>,
}

/// An account that has more access in an app than its user has in the cluster.
pub(crate) struct Leftover {
    pub name: String,
    pub sub: String,
    /// Whether it should be deactivated. Otherwise only its membership should be removed.
    pub is_active: bool,
}

impl Integrations {
    /// Describes a selected event that a receiver lacks, among the audit entries that `is_required` accepts.
    pub(crate) fn find_missing_event(&self, view: &View, is_required: impl Fn(&AuditKey) -> bool) -> Option<String> {
        let receivers = self.receivers.state();
        view.webhooks().filter(|webhook| !webhook.is_paused).find_map(|webhook| {
            let host = host_of(&webhook.url);
            // A procedure's receiver has no keys, and may reject events.
            let bodies = &receivers.webhooks.get(host).filter(|it| !it.keys.is_empty())?.bodies;
            let (_, entry) = self.events.get(host)?.iter().find(|(key, entry)| {
                // A filter from a concurrent edit can arrive between a failed attempt and its retry.
                is_selected(&webhook, entry)
                    && is_required(key)
                    && entry.entry_id.as_ref().is_some_and(|id| !bodies.contains_key(id))
            })?;
            let author = entry.origin_name.as_deref().unwrap_or_default();
            Some(format!("{host} has not received the event of {} on {author}", entry.action))
        })
    }
}

impl Model {
    pub(crate) fn observe_integrations(
        &mut self,
        Moment { node, at_ms, .. }: Moment<'_>,
        observation: &Observation<'_>,
    ) {
        match observation {
            Observation::Booted { disk: DiskContinuity::Broken, .. } => {
                self.integrations.lost_disks += 1;
                self.integrations.lost_access.forget(node);
                self.integrations.audit_counts.retain(|(owner, _), _| *owner != node);
            }
            Observation::Recovery(RecoveryStep::Accepting) => self.integrations.has_accepted_database = true,
            Observation::Published { before, after, .. } => {
                self.integrations.deleted_apps.observe(before, after);
                self.integrations.lost_access.observe(node, at_ms, after);
            }
            Observation::Durable(rows) => {
                self.count_audit_entries(node, rows);
                for webhook in self.nodes[node].view.iter().flat_map(|view| view.webhooks()) {
                    let lines = rows.iter().filter(|it| it.table == Table::Audit).filter_map(|it| it.value.as_ref());
                    let entries = lines.filter_map(|line| {
                        Some((AuditKey::from_encoded(0, line)?, serde_json::from_slice::<AuditEntry>(line).ok()?))
                    });
                    let events = self.integrations.events.entry(host_of(&webhook.url).to_owned()).or_default();
                    events.extend(entries.filter(|(_, it)| it.node.is_none() && is_selected(&webhook, it)));
                }
            }
            _ => {}
        }
    }

    fn count_audit_entries(&mut self, node: usize, rows: &[Row]) {
        let lines = rows.iter().filter(|row| self.has_audit_log && row.table == Table::Audit);
        let entries = lines.filter_map(|row| serde_json::from_slice::<AuditEntry>(row.value.as_ref()?).ok());
        for entry in entries.filter(|entry| entry.node.is_none()) {
            *self.integrations.audit_counts.entry((node, entry.action.into_owned())).or_default() += 1;
        }
    }

    /// Whether two nodes have had the time to find each other reachable by `at_ms`, and no fault has followed.
    pub(crate) fn is_link_undisturbed(&self, node: usize, peer: usize, at_ms: u64) -> bool {
        let faults = &self.conditions;
        let is_ready_member =
            |node: &ModeledNode| !node.is_leaving && node.view.as_ref().is_some_and(|view| view.readiness.is_ready());
        faults.can_communicate(node, peer)
            && faults.changed_ms() + self.recovery_ms < at_ms
            && !faults.has_clock_fault_since(at_ms - self.recovery_ms)
            && !self.has_slow_network
            && !faults.is_lossy()
            && is_ready_member(&self.nodes[node])
            && is_ready_member(&self.nodes[peer])
    }

    /// Who should have an account in a target's app. `None` unless the cluster is certain to manage the app.
    pub(crate) fn expected_access(
        &self,
        target: &ProvisioningTarget,
        node: usize,
        now: Now,
    ) -> Option<ExpectedAccess> {
        let (view, at, host) = (self.view(node), self.knowledge_at(node, now), host_of(&target.url));
        self.evaluate(&is_approved(host), &at).filter(|it| *it)?;
        // An account is recorded on a majority before it is created. Without that record, it counts as the app's own.
        let lost = self.integrations.lost_disks + self.nodes.iter().filter(|it| it.is_leaving).count();
        let copies = if self.integrations.overridden_hosts.contains(host) { 1 } else { self.nodes.len() / 2 + 1 };
        let (mut admitted, is_locked) =
            (admitted_users(&view, &target.app), self.evaluate(&is_locked(DIRECTORY_USER), &at));
        admitted.retain(|_, user| user != DIRECTORY_USER || is_locked != Some(true));
        (lost < copies).then(|| ExpectedAccess { admitted, uncertain: is_locked.is_none().then_some(DIRECTORY_USER) })
    }
}

/// Whether a webhook's filter selects an entry. The workload's only filter is `user.*`.
fn is_selected(webhook: &Webhook, entry: &AuditEntry) -> bool {
    webhook.events.is_empty() || entry.changes.iter().any(|it| it.object.starts_with("users/"))
}

/// The enabled users whom an app's groups and denials admit, by `sub`.
pub(super) fn admitted_users(view: &View, app: &str) -> BTreeMap<String, String> {
    let (rules, denied) = (view.app_rules(app), view.denied_users(app));
    let admit = |name: &str| {
        let user = view.user(name).filter(|user| !user.is_disabled && !denied.contains(&name))?;
        if view.is_refused_by_provider(name) {
            return None;
        }
        let mut required = rules.iter().flatten().filter_map(|rule| rule.groups.as_ref());
        required
            .all(|groups| groups.iter().any(|it| view.is_member(name, it)))
            .then(|| (user.sub.to_string(), name.to_owned()))
    };
    view.all::<Profile>("").filter_map(|(name, _)| admit(name)).collect()
}

pub(crate) fn is_in_staff(app: &ScimApp, account: &Value) -> bool {
    let is_member = |group: &Value| app.members.contains(&(text(&group["id"]).into(), text(&account["id"]).into()));
    app.groups.find("displayName", STAFF).into_iter().any(is_member)
}

impl ExpectedAccess {
    /// Describes an admitted user whose account is missing, deactivated or outdated.
    pub fn find_missing(&self, view: &View, app: &ScimApp) -> Option<String> {
        self.admitted.iter().filter(|(_, user)| self.uncertain != Some(user.as_str())).find_map(|(sub, user)| {
            let is_taken = app.users.find("userName", user).iter().any(|it| it["externalId"] != *sub);
            let full_name = view.user(user)?.profile.name.as_deref();
            let problem = match app.users.find("externalId", sub)[..] {
                // A new user never gets the account of a former user with the same name.
                _ if is_taken => return None,
                [] => "has no account",
                [account] if account["active"] != true => "has a deactivated account",
                [account] if view.is_member(user, STAFF) && !is_in_staff(app, account) => "is missing from staff",
                [account] if full_name.is_some_and(|it| account["displayName"] != it) => "has an outdated name",
                [_] => return None,
                _ => "has several accounts",
            };
            Some(format!("{user} {problem}"))
        })
    }

    pub fn leftovers(&self, view: &View, app: &ScimApp) -> Vec<Leftover> {
        Vec::from_iter(app.users.by_id.iter().filter_map(|(id, account)| {
            let name = text(&account["userName"]);
            let user = match account["externalId"].as_str() {
                Some(sub) => self.admitted.get(sub),
                // The app may have rejected the external ID of an account that the cluster has adopted.
                None if app.patched_users.contains(id) => self.admitted.values().find(|user| *user == name),
                None => return None,
            };
            let is_active = account["active"] == true && user.is_none();
            let is_member = is_in_staff(app, account) && !user.is_some_and(|it| view.is_member(it, STAFF));
            (is_active || is_member).then(|| Leftover {
                name: name.to_owned(),
                sub: text(&account["externalId"]).to_owned(),
                is_active,
            })
        }))
    }
}

impl Leftover {
    pub fn describe(&self) -> String {
        let problem = if self.is_active { "is active, although its user has no access" } else { "is still in staff" };
        format!("the account {} {problem}", self.name)
    }
}

impl Workload {
    pub(crate) fn receivers(&self) -> Receivers {
        self.model().integrations.receivers.clone()
    }
}

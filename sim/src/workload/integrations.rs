//! The invariants of SCIM and webhooks. They compare what the simulated receivers have with the cluster's users, access
//! rules and audit log, and never read the nodes' records of their own progress.
//!
//! The simulated app has the documented restrictions of AWS Identity Center, accounts of its own, and small pages
//! with indexes or cursors. Both receivers refuse connections, return errors or `Retry-After`, respond slowly, and
//! process requests without responding. The source sends some requests to two nodes at once.
//!
//! * `provisioning`: after the faults, the app's active accounts, their full names and their group match its access
//!   rule, and its own accounts stay active. If a member never returns, or a database was accepted, it checks only
//!   that no account has too much access. It does not apply if every node that recorded an account may have lost its
//!   disk. If more than ten users lack access, the operator approves held removals once.
//! * `activation`: a node that cannot reach a majority creates and activates no account, unless an administrator has
//!   approved that.
//! * `webhooks`: after the faults, the receiver has an event for each audit entry that the cluster still has, and that
//!   both its author's filter and the final one select. Every request is signed, and requests with the same ID have the
//!   same body.
//! * `identity`: a person whom the source creates on several nodes has one ID and one user.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use symbolon_core::replica::Table;
use symbolon_core::state::{Profile, ProvisioningTarget, View, Webhook};
use symbolon_core::time::Now;
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;

use super::Workload;
use super::deleted_apps::DeletedApps;
use super::deprovisioning::NodeReport;
use super::invariants::Violation;
use super::model::Model;
use super::population::{DIRECTORY_USER, STAFF, is_approved, is_locked};
use crate::environment::receivers::{Activation, Receivers, host_of};
use crate::environment::scim_app::{ScimApp, text};
use crate::observation::{DiskContinuity, Observation, RecoveryStep};
use crate::plan::Plan;

/// A node may act for this long on a majority that it has confirmed.
const MAJORITY_VALID_MS: u64 = 3_000;
/// The names of the accounts that an app had before provisioning begin with this.
pub(super) const UNMANAGED_PREFIX: &str = "unmanaged";
/// The users of the SCIM source. Each name is also the `externalId` and the full name.
pub(super) const PROVISIONED_USERS: &[&str] = &["kim", "lee"];

#[derive(Default)]
pub(super) struct Integrations {
    pub receivers: Receivers,
    /// The apps for which an administrator may have approved sending without a majority.
    pub overridden_hosts: BTreeSet<String>,
    /// What each ready node has returned to the latest `read-scim-status`.
    pub reports: BTreeMap<usize, NodeReport>,
    /// The client ID and the name of each unmanaged account that the operator has dismissed.
    pub dismissed_accounts: BTreeSet<(String, String)>,
    pub deleted_apps: DeletedApps,
    pub source_token: String,
    /// The IDs that the source has received for each user or group, and the names that it has tried to delete.
    pub source_ids: BTreeMap<&'static str, Vec<String>>,
    pub deleted_by_source: BTreeSet<&'static str>,
    /// For each receiver, the audit entries whose author had its webhook.
    events: BTreeMap<String, Vec<(AuditKey, AuditEntry)>>,
    lost_disks: usize,
    /// Whether the operator may have accepted a database, after which activations require an approval.
    has_accepted_database: bool,
}

/// The users who should have an active account in an app.
pub(super) struct ExpectedAccess {
    /// Their login names, by `sub`.
    pub admitted: BTreeMap<String, String>,
    /// An admitted user whom the directory's recheck may have locked out.
    pub uncertain: Option<&'static str>,
}

/// An account that has more access in an app than its user has in the cluster.
pub(super) struct Leftover {
    pub name: String,
    pub sub: String,
    /// Whether it should be deactivated. Otherwise only its membership should be removed.
    pub is_active: bool,
}

impl Model {
    pub(crate) fn observe_integrations(&mut self, node: usize, observation: &Observation<'_>) {
        match observation {
            Observation::Booted { disk: DiskContinuity::Broken, .. } => self.integrations.lost_disks += 1,
            Observation::Recovery(RecoveryStep::Accepting) => self.integrations.has_accepted_database = true,
            Observation::Published { before, after, .. } => self.integrations.deleted_apps.observe(before, after),
            Observation::Landed(rows) => {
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

    /// Checks the requests that the receivers have processed since the last call.
    pub(crate) fn check_deliveries(&self, plan: &Plan) -> Result<(), (usize, Violation)> {
        let mut receivers = self.integrations.receivers.state();
        for Activation { node, sent_ms, host, user } in std::mem::take(&mut receivers.activations) {
            if self.conditions.changed_ms() + MAJORITY_VALID_MS < sent_ms
                && self.is_in_minority(plan, node)
                && !self.integrations.overridden_hosts.contains(&host)
            {
                let problem = format!("a node that cannot reach a majority activates the account {user} at {host}");
                return Err((node, ("activation", problem)));
            }
        }
        receivers.violation.take().map_or(Ok(()), |(node, problem)| Err((node, ("webhooks", problem.to_owned()))))
    }

    /// A node that leaves during the run counts if it is reachable, and is not missed otherwise.
    fn is_in_minority(&self, plan: &Plan, node: usize) -> bool {
        let is_reachable = |peer: &usize| {
            let (own, other) = (self.conditions.faults(node), self.conditions.faults(*peer));
            let has_route = !own.blocked.contains(peer) || own.reconnectable.contains(peer);
            *peer == node || other.process.is_some() && has_route
        };
        let (reachable, others): (Vec<_>, Vec<_>) = (0..plan.nodes.len()).partition(is_reachable);
        let missed = others.into_iter().filter(|peer| plan.is_in_healed_set(*peer));
        reachable.len() <= missed.count()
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

    fn find_wrong_account(&self, plan: &Plan, node: usize, now: Now) -> Option<String> {
        let (view, receivers) = (self.view(node), self.integrations.receivers.state());
        view.provisioning_targets().filter(|target| !target.is_paused).find_map(|target| {
            let host = host_of(&target.url);
            let (app, access) = (receivers.apps.get(host)?, self.expected_access(&target, node, now)?);
            let excess = access.leftovers(&view, app).first().map(Leftover::describe);
            // While a member is missing, granting access can require an approval.
            let is_complete = plan.heals.is_empty() && !self.integrations.has_accepted_database;
            let missing = find_missing_access(&view, app, &access).filter(|_| is_complete);
            excess.or_else(|| find_harmed_account(app)).or(missing).map(|problem| format!("at {host}, {problem}"))
        })
    }

    fn find_missing_event(&self, view: &View, log: &[AuditKey]) -> Option<String> {
        let receivers = self.integrations.receivers.state();
        view.webhooks().filter(|webhook| !webhook.is_paused).find_map(|webhook| {
            let host = host_of(&webhook.url);
            // A procedure's receiver has no keys, and may reject events.
            let bodies = &receivers.webhooks.get(host).filter(|it| !it.keys.is_empty())?.bodies;
            let (_, entry) = self.integrations.events.get(host)?.iter().find(|(key, entry)| {
                // A filter from a concurrent edit can arrive between a failed attempt and its retry.
                is_selected(&webhook, entry)
                    && log.iter().any(|it| it.1 == key.1)
                    && entry.entry_id.as_ref().is_some_and(|id| !bodies.contains_key(id))
            })?;
            let author = entry.origin_name.as_deref().unwrap_or_default();
            Some(format!("{host} has not received the event of {} on {author}", entry.action))
        })
    }

    fn find_duplicate_user(&self, view: &View) -> Option<String> {
        PROVISIONED_USERS.iter().find_map(|name| {
            let ids = BTreeSet::from_iter(self.integrations.source_ids.get(name)?).len();
            let has_name = |key: &str| view.user(key).is_some_and(|it| it.profile.name.as_deref() == Some(*name));
            let users = view.all::<Profile>("").filter(|(key, _)| has_name(key)).count();
            (users > 1 || ids > 1 && !self.integrations.deleted_by_source.contains(name))
                .then(|| format!("{name} is one person at the source, but has {ids} IDs and {users} users"))
        })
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

fn is_in_staff(app: &ScimApp, account: &Value) -> bool {
    let is_member = |group: &Value| app.members.contains(&(text(&group["id"]).into(), text(&account["id"]).into()));
    app.groups.find("displayName", STAFF).into_iter().any(is_member)
}

impl ExpectedAccess {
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

fn find_harmed_account(app: &ScimApp) -> Option<String> {
    let is_adopted = |id: &String| {
        let account = &app.users.by_id[id];
        account["active"] == true && (account["externalId"].is_string() || is_in_staff(app, account))
    };
    // A leaver's account is deactivated by name, and is theirs if they return.
    let is_approved = |id: &String, name| app.approved_adoptions.contains(name) || app.deactivated_users.contains(id);
    if let Some((_, name)) = app.own_accounts.iter().find(|(id, name)| is_adopted(id) && !is_approved(id, *name)) {
        return Some(format!("the app's own account {name} was adopted without an approval"));
    }

    let mut own = app.users.by_id.values().filter(|it| text(&it["userName"]).starts_with(UNMANAGED_PREFIX));
    let account = own.find(|it| it["active"] != true || is_in_staff(app, it))?;
    Some(format!("the account {} was changed, although it belongs to no user", text(&account["userName"])))
}

fn find_missing_access(view: &View, app: &ScimApp, access: &ExpectedAccess) -> Option<String> {
    access.admitted.iter().filter(|(_, user)| access.uncertain != Some(user.as_str())).find_map(|(sub, user)| {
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

impl Workload {
    pub(crate) fn receivers(&self) -> Receivers {
        self.model().integrations.receivers.clone()
    }

    /// The first difference between a converged node, which has this audit log, and the external systems.
    pub(crate) fn find_undelivered(&self, plan: &Plan, node: usize, now: Now, log: &[AuditKey]) -> Option<Violation> {
        let model = self.model();
        let view = model.nodes.get(node)?.view.as_ref()?;
        // A lost or older database may lack the deletion, or the app's ledger.
        let is_intact = plan.heals.is_empty()
            && model.integrations.lost_disks == 0
            && !model.integrations.has_accepted_database
            && model.nodes.iter().all(|it| !it.is_leaving);
        let problems = [
            ("identity", model.find_duplicate_user(view)),
            ("provisioning", model.find_wrong_account(plan, node, now)),
            ("provisioning", model.find_wrong_account_of_deleted_app().filter(|_| is_intact)),
            ("webhooks", model.find_missing_event(view, log)),
        ];
        problems.into_iter().find_map(|(check, problem)| Some((check, problem?)))
    }
}

//! The nodes' reports on removals in SCIM apps, and what the simulated operator does about them.

use std::collections::BTreeSet;

use serde_json::Value;
use symbolon_core::state::{Profile, ProvisioningTarget};
use symbolon_core::time::Now;

use super::Workload;
use super::integrations::{ExpectedAccess, Leftover, UNMANAGED_PREFIX, admitted_users};
use super::model::Model;
use crate::environment::receivers::host_of;
use crate::environment::scim_app::text;

/// The manual promises that this many removals never need approval.
const FREE_REMOVALS: usize = 10;

/// The responses of a ready node.
pub(crate) struct NodeReport {
    /// `GET /readyz`.
    pub readiness: Value,
    /// `GET /api/admin/provisioning`.
    pub provisioning: Value,
    /// `GET /api/admin/users/NAME/offboarding` for the users of [`Model::users_with_leftovers`], by `sub`.
    pub offboardings: Vec<(String, Value)>,
}

/// What the operator does about a node's report on healthy apps.
pub(crate) enum Remedy {
    /// Approves a large removal.
    Approve {
        app: String,
    },
    Sync {
        app: String,
    },
    Dismiss {
        app: String,
        user: String,
    },
    /// Deactivates an unmanaged account in the app, or dismisses it.
    Resolve {
        target: ProvisioningTarget,
        account: String,
        user: String,
    },
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

impl NodeReport {
    pub(crate) fn status(&self, app: &str) -> &Value {
        items(&self.provisioning["apps"]).find(|it| it["client_id"] == app).unwrap_or(&Value::Null)
    }
}

impl Model {
    pub(crate) fn leftovers(&self, node: usize, now: Now) -> Vec<(ProvisioningTarget, Leftover)> {
        let (view, receivers) = (self.view(node), self.integrations.receivers.state());
        let of_target = |target: ProvisioningTarget| {
            let app = receivers.apps.get(host_of(&target.url))?;
            let leftovers = self.expected_access(&target, node, now)?.leftovers(&view, app);
            Some(leftovers.into_iter().map(move |leftover| (target.clone(), leftover)))
        };
        view.provisioning_targets().filter_map(of_target).flatten().collect()
    }

    /// The `sub` and the login name of each user who has too much access in some app.
    pub(crate) fn users_with_leftovers(&self, node: usize, now: Now) -> Vec<(String, String)> {
        let (view, leftovers) = (self.view(node), self.leftovers(node, now));
        let users = view
            .all::<Profile>("")
            .filter_map(|(name, _)| Some((view.user(name)?.sub.to_string(), name.to_string())));
        users.filter(|(sub, _)| leftovers.iter().any(|(_, it)| it.sub == *sub)).collect()
    }

    /// A disabled user whose name an app's own active account has, without a report or a dismissal.
    pub(crate) fn unreported_leaver(&self, node: usize, target: &ProvisioningTarget) -> Option<String> {
        let view = self.view(node);
        let receivers = self.integrations.receivers.state();
        let app = receivers.apps.get(host_of(&target.url))?;
        let status = self.integrations.reports.get(&node)?.status(&target.app);

        app.users.by_id.iter().find_map(|(id, account)| {
            let name = text(&account["userName"]);
            let is_own = account["externalId"].is_null() && !app.patched_users.contains(id);
            let is_leaver = account["active"] == true && view.user(name).is_some_and(|user| user.is_disabled);
            let is_known = items(&status["open_removals"])
                .any(|it| it["user"] == name || it["user"] == view.user_name(name))
                || self.integrations.dismissed_accounts.contains(&(target.app.clone(), name.to_owned()));
            (is_own && is_leaver && !is_known).then(|| name.to_owned())
        })
    }

    /// Whether a node reports that removals wait for approval, and enough users lack access to justify that.
    fn needs_approval(&self, node: usize, target: &ProvisioningTarget) -> bool {
        let (view, receivers) = (self.view(node), self.integrations.receivers.state());
        let Some(app) = receivers.apps.get(host_of(&target.url)) else { return false };
        let access = ExpectedAccess { admitted: admitted_users(&view, &target.app), uncertain: None };

        // Recent deactivations count, and so do users whose account may be in creation.
        let accounts = app.users.by_id.values();
        let mut names = BTreeSet::from_iter(accounts.map(|account| text(&account["userName"]).to_owned()));
        names.extend(view.all::<Profile>("").map(|(name, _)| name.to_string()));
        names.retain(|name| !name.starts_with(UNMANAGED_PREFIX) && !access.admitted.values().any(|it| it == name));
        names.extend(access.leftovers(&view, app).into_iter().map(|leftover| leftover.name));

        let report = self.integrations.reports.get(&node);
        names.len() > FREE_REMOVALS && report.is_some_and(|it| it.status(&target.app)["state"] == "removals_held")
    }

    /// What the manual asks of the operator, given that all managed accounts are up to date.
    pub(super) fn remedies(&self, node: usize) -> Vec<Remedy> {
        let Some(report) = self.integrations.reports.get(&node) else { return Vec::new() };
        let view = self.view(node);
        let dismiss =
            |it: &Value| Remedy::Dismiss { app: text(&it["client_id"]).into(), user: text(&it["user"]).into() };
        let mut remedies = Vec::from_iter(items(&report.provisioning["stopped_removals"]).map(dismiss));

        // A deleted app is no longer compared, so only its pending removals end by themselves.
        for status in items(&report.provisioning["apps"]).filter(|status| status["deleted"] == true) {
            remedies.extend(items(&status["open_removals"]).filter(|it| it["cause"] != "pending").map(dismiss));
            if status["state"] == "removals_held" {
                remedies.push(Remedy::Approve { app: text(&status["client_id"]).into() });
            }
        }

        for target in view.provisioning_targets() {
            if self.needs_approval(node, &target) {
                remedies.push(Remedy::Approve { app: target.app });
                continue;
            }

            let status = report.status(&target.app);
            let mut needs_sync = self.unreported_leaver(node, &target).is_some();
            needs_sync |= status["listing_incomplete"] == true && status["plan"]["deactivate"] != 0;
            for removal in items(&status["open_removals"]) {
                match text(&removal["cause"]) {
                    "unverified" => remedies.push(dismiss(removal)),
                    "unchecked" => needs_sync |= status["listing_incomplete"] == true,
                    "active_account" => {
                        needs_sync = true;
                        let matching =
                            items(&status["unmanaged_accounts"]).filter(|it| it["user"] == removal["user"]);
                        let names =
                            matching.map(|it| text(&it["name"])).filter(|it| !it.starts_with(UNMANAGED_PREFIX));
                        remedies.extend(names.map(|name| Remedy::Resolve {
                            target: target.clone(),
                            account: name.to_owned(),
                            user: text(&removal["user"]).to_owned(),
                        }));
                    }
                    _ => {}
                }
            }
            remedies.extend(needs_sync.then_some(Remedy::Sync { app: target.app }));
        }
        remedies
    }
}

impl Workload {
    pub(crate) fn has_provisioned_app(&self, node: usize) -> bool {
        self.model().view(node).scim_targets().next().is_some()
    }

    /// Whether an app has a quirk, or its provisioning is paused.
    pub(crate) fn has_obstructed_app(&self, node: usize) -> bool {
        let receivers = self.receivers();
        let view = self.model().view(node);
        let has_quirk = |url: &str| receivers.state().apps.get(host_of(url)).is_some_and(|it| !it.quirks.is_empty());
        view.scim_targets().any(|target| target.is_paused || has_quirk(&target.url))
    }

    pub(crate) fn forget_reports(&self) {
        self.model().integrations.reports.clear();
    }

    pub(crate) fn needs_approval(&self, node: usize) -> bool {
        let model = self.model();
        model.view(node).provisioning_targets().any(|target| model.needs_approval(node, &target))
    }

    pub(crate) fn needs_review(&self, node: usize) -> bool {
        !self.model().remedies(node).is_empty()
    }

    pub(crate) fn has_report(&self, node: usize) -> bool {
        self.model().integrations.reports.contains_key(&node)
    }
}

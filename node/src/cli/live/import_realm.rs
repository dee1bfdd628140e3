//! The part of `symbolon import keycloak` that concerns the realm: its URLs, and other realms in the same cluster.

use std::collections::BTreeSet;

use clap::Args;
use symbolon_api::clients::ClientResponse;
use symbolon_api::import::Note;
use symbolon_api::settings::SettingsSection;

use super::all;
use super::import_plan::Plan;
use super::reach::RemoteNode;
use crate::cli::Failure;

/// The settings section that lists the Keycloak realms whose URLs the nodes serve.
pub(super) const REALMS: &str = "/api/admin/settings/keycloak";
const NOT_ISOLATED: &str = "realms in one cluster are not isolated: each realm's users can sign in to the other \
                            realms' apps, and roles with the same name are the same role";

#[derive(Args)]
pub(in crate::cli) struct RealmArgs {
    /// Do not serve the realm's former URLs and issuer.
    #[arg(long)]
    no_realm_urls: bool,
    /// Import into a cluster that has another realm. The realms then share users, roles and apps.
    #[arg(long)]
    merge_realms: bool,
}

impl RealmArgs {
    /// Adds the realm to the plan. Returns it if it must be added to the served realms.
    pub(super) async fn plan(
        &self,
        node: &RemoteNode,
        realm: String,
        plan: &mut Plan,
    ) -> Result<Option<String>, Failure> {
        let section: SettingsSection = node.get(REALMS).await?;
        let listed = section.values.get("realms").and_then(|realms| realms.as_array()).into_iter().flatten();
        let served: Vec<String> = listed.filter_map(|name| name.as_str()).map(str::to_owned).collect();
        // A realm whose URLs are off is still named by its apps.
        let apps = all::<ClientResponse>(node, "clients").await?;
        let of_apps = apps.iter().filter_map(|(_, app)| app["keycloak_realm"].as_str());
        let present: BTreeSet<&str> = of_apps.chain(served.iter().map(String::as_str)).collect();
        if !present.is_empty() && !present.contains(realm.as_str()) {
            let location = format!("realms {}, {realm}", Vec::from_iter(present).join(", "));
            let (list, remedy) = match self.merge_realms {
                true => (&mut plan.notes, "Limit each app with `symbolon app set ID for=GROUP`"),
                false => (&mut plan.report.errors, "Use a separate cluster, or add --merge-realms"),
            };
            list.push(Note { location, message: format!("{NOT_ISOLATED}. {remedy}") });
        }
        if self.no_realm_urls || served.contains(&realm) {
            return Ok(None);
        }
        plan.realm_urls = Some(realm.clone());
        Ok(Some(realm))
    }
}

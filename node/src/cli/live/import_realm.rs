//! The part of `symbolon import keycloak` that concerns the realm: its translation, its URLs, and other realms.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use serde_json::{Map, Value};
use symbolon_api::clients::ClientResponse;
use symbolon_api::groups::GroupResponse;
use symbolon_api::import::{ImportOptions, ImportedGroup, Note, Records};
use symbolon_api::settings::SettingsSection;
use symbolon_core::fault::list_names;
use symbolon_import::keycloak::{self, RealmComparison, RealmOptions};
use symbolon_import::{InputFile, ParseResult};

use super::connection::RemoteNode;
use super::fetch_all;
use super::import_plan::ImportPlan;
use crate::cli::Failure;

/// The settings section that lists the Keycloak realms whose URLs the nodes serve.
pub(super) const REALMS_PATH: &str = "/api/admin/settings/keycloak";
const NOT_ISOLATED_WARNING: &str = "realms in one cluster are not isolated: each realm's users can sign in to the other \
                            realms' apps, and roles with the same name are the same role";

#[derive(Args)]
pub(in crate::cli) struct RealmArgs {
    /// Do not serve the realm's former URLs and issuer.
    #[arg(long)]
    no_realm_urls: bool,
    /// Import into a cluster that has another realm. The realms then share users, roles and apps.
    #[arg(long)]
    merge_realms: bool,
    /// Keep weak settings, so that apps work unchanged. Separate several with commas.
    #[arg(long, value_name = "SETTING", value_delimiter = ',')]
    allow_weak: Vec<WeakSetting>,
    /// Convert a realm that was imported without claim mappings. Pass the same files and --map options as then.
    #[arg(long, conflicts_with_all = ["allow_weak", "no_realm_urls", "merge_realms", "invite", "administrators"])]
    pub(super) repair: bool,
    /// The verdicts, once the files are read.
    #[arg(skip)]
    comparison: OnceCell<RealmComparison>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum WeakSetting {
    /// Client secrets with fewer than 20 characters.
    ShortSecret,
    /// Public and native apps without PKCE.
    NoPkce,
}

impl RealmArgs {
    pub(super) async fn keycloak_options(
        &self,
        node: &RemoteNode,
        realm: Option<String>,
        import: ImportOptions,
    ) -> Result<RealmOptions, Failure> {
        let (mut admin_group, mut groups) = (None, BTreeSet::new());
        if import.administrators || self.repair {
            let roles = node.call(("GET", "/api/admin/role-groups"), None).await?;
            admin_group = roles.json["admin_group"].as_str().map(str::to_owned);
        }
        if !import.map_groups.is_empty() && !self.repair {
            groups.extend(fetch_all::<GroupResponse>(node, "groups").await?.into_iter().map(|(group, _)| group.name));
        }
        let allows_short_secrets = self.allow_weak.contains(&WeakSetting::ShortSecret);
        let allows_no_pkce = self.allow_weak.contains(&WeakSetting::NoPkce);
        Ok(RealmOptions { realm, allows_short_secrets, allows_no_pkce, import, admin_group, groups })
    }

    pub(super) fn read(&self, files: &[InputFile], options: &RealmOptions) -> ParseResult {
        let (source, comparison) = keycloak::translate_realm(files, options)?;
        self.comparison.get_or_init(|| comparison);
        Ok(source)
    }

    /// In a cluster with another realm, limits the apps that admitted all of this realm's users to a group of them.
    pub(super) async fn separate_from_other_realms(
        &self,
        node: &RemoteNode,
        realm: &str,
        records: &mut Records,
    ) -> Result<(), Failure> {
        if !self.merge_realms && !records.apps.iter().any(|app| app.everyone) {
            return Ok(());
        }
        let apps = fetch_all::<ClientResponse>(node, "clients").await?;
        let of_realm = |name: Option<&str>| apps.iter().any(|(_, app)| app["keycloak_realm"].as_str() == name);
        let foreign =
            apps.iter().filter(|(_, app)| app["keycloak_realm"].as_str().is_some_and(|other| other != realm));
        // Without the flag, the plan refuses a further realm.
        if foreign.clone().next().is_none() || !(self.merge_realms || of_realm(Some(realm))) {
            return Ok(());
        }

        let signs_users_in =
            |app: &Value| app["grant_types"].as_array().into_iter().flatten().any(|it| it != "client_credentials");
        let open = foreign.filter(|(client, app)| client.groups.is_none() && signs_users_in(app));
        if let Some(open) = list_names(open.map(|(client, _)| client.client_id.as_str())) {
            return Err(Failure::Failed(format!(
                "these apps of other realms admit all users, and would admit those of {realm}: {open}. First limit \
                 each with `symbolon app set ID for=GROUP`"
            )));
        }

        let group = format!("realm-{realm}");
        records.users.iter_mut().for_each(|user| _ = user.groups.insert(group.clone()));
        for app in records.apps.iter_mut().filter(|app| app.everyone) {
            app.everyone = false;
            app.groups = BTreeSet::from([group.clone()]);
        }
        records.groups.push(ImportedGroup { location: format!("realm {realm}"), name: group, profile: Map::new() });
        Ok(())
    }

    /// Adds the realm to the plan. Returns it if it must be added to the served realms.
    pub(super) async fn plan_realm(
        &self,
        node: &RemoteNode,
        realm: String,
        plan: &mut ImportPlan,
    ) -> Result<Option<String>, Failure> {
        plan.comparison = self.comparison.get().cloned();
        let section: SettingsSection = node.get(REALMS_PATH).await?;
        let listed = section.values.get("realms").and_then(|realms| realms.as_array()).into_iter().flatten();
        let served: Vec<String> = listed.filter_map(|name| name.as_str()).map(str::to_owned).collect();
        // A realm whose URLs are off is still named by its apps.
        let apps = fetch_all::<ClientResponse>(node, "clients").await?;
        if plan.report.apps.already_imported > 0 {
            let is_unmapped =
                apps.iter().any(|(_, app)| app["keycloak_realm"] == realm && app["mapped_claims_only"] != true);
            let remedy = if is_unmapped { ": add --repair to give them claim mappings" } else { "" };
            let message = format!("verdicts and --allow-weak do not apply to apps that are already imported{remedy}");
            plan.notes.push(Note { location: format!("realm {realm}"), message, reason: None });
        }
        let of_apps = apps.iter().filter_map(|(_, app)| app["keycloak_realm"].as_str());
        let present: BTreeSet<&str> = of_apps.chain(served.iter().map(String::as_str)).collect();
        if !present.is_empty() && !present.contains(realm.as_str()) {
            let location = format!("realms {}, {realm}", Vec::from_iter(present).join(", "));
            let (list, remedy) = match self.merge_realms {
                true => (&mut plan.notes, "Its apps admit only the members of its own groups"),
                false => (&mut plan.report.errors, "Use a separate cluster, or add --merge-realms"),
            };
            list.push(Note { location, message: format!("{NOT_ISOLATED_WARNING}. {remedy}"), reason: None });
        }
        if self.no_realm_urls || served.contains(&realm) {
            return Ok(None);
        }
        plan.realm_urls = Some(realm.clone());
        Ok(Some(realm))
    }
}

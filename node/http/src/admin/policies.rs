//! The settings section `policies`, for the admin API and the console.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use symbolon_api::settings::{NodeTestResult, SettingsSection, SettingsTestResult};
use symbolon_base::cluster::members::PeerQueryError;
use symbolon_core::admin::SetPolicies;
use symbolon_core::config::Policies;
use symbolon_core::crdt::NodeId;
use symbolon_core::request::{Receipt, Unavailable};
use symbolon_core::state::{Group, Profile, View};
use tokio::task::JoinSet;

use crate::app::App;
use crate::commit::target::POLICIES_SECTION;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::WaitParams;
use crate::node_name::name_or_id;
use crate::peer::query;

/// Keys of [`Policies`] with their values.
type PolicyValues = BTreeMap<String, Value>;

/// The cluster's policies, with every key. A file never overrides them, so a warning reports what this node's file
/// tightens.
pub(crate) fn section(view: &View) -> SettingsSection {
    let (policies, stored) = (view.cluster_policies(), view.stored_policies().count());
    let concurrent = "the policies were changed concurrently, and the stricter value of each key applies: review and \
                      save them";
    let mut warnings: Vec<String> = (stored > 1).then(|| concurrent.to_owned()).into_iter().collect();
    warnings.extend(file_warning(&policies, view.config.policies.as_ref()));
    warnings.extend(group_warning(view, &policies));
    let source = if stored == 0 { "default" } else { "cluster" }.to_owned();
    SettingsSection {
        section: POLICIES_SECTION.to_owned(),
        source,
        values: to_values(&policies),
        warnings,
        ..Default::default()
    }
}

/// Changes the keys in `values`. With `replaces`, all other keys return to their defaults.
pub(crate) async fn save(
    app: &App,
    admin: Admin,
    values: PolicyValues,
    replaces: bool,
    wait: &WaitParams,
) -> Result<Receipt, ApiError> {
    let author = admin.0.user().map(str::to_owned);
    let ((), receipt) =
        commit_change(app, admin, SetPolicies { values: json!(values), replaces, author }, wait).await?;
    Ok(receipt)
}

/// Restores the defaults.
pub(crate) async fn delete(app: &App, admin: Admin, wait: &WaitParams) -> Result<Receipt, ApiError> {
    save(app, admin, PolicyValues::new(), true, wait).await
}

/// The keys that this node's file tightens. Saving them adopts the file's section into the cluster.
pub(crate) fn file_values(view: &View) -> PolicyValues {
    values_tightened_by_file(&view.cluster_policies(), view.config.policies.as_ref())
}

/// Reports what each node would enforce after `values` are saved.
pub(crate) async fn preview_policies(app: &Arc<App>, values: PolicyValues) -> Result<SettingsTestResult, ApiError> {
    let view = Arc::clone(&app.handle.view());
    let policies = SetPolicies { values: json!(values), replaces: false, author: None }.resulting_policies(&view)?;
    let mut queries = JoinSet::new();
    for node in app.members.other_members() {
        let app = app.clone();
        queries.spawn(async move {
            let answer = app.members.send_query(node, query::policies::KIND, query::policies::QUERY).await;
            let invalid = |problem| PeerQueryError::Refused(format!("the node's response is invalid: {problem}"));
            (node, answer.and_then(|bytes| serde_json::from_slice(&bytes).map_err(invalid)))
        });
    }
    let mut files = queries.join_all().await;
    files.push((view.identity.node, Ok(view.config.policies.clone())));
    files.sort_by_key(|(node, _)| name_or_id(&view, *node));
    let result = move |(node, file): (NodeId, Result<Option<Policies>, PeerQueryError>)| {
        let (status, detail) = match file {
            Ok(file) => ("passed", describe_effect(&view, &policies, file.as_ref())),
            Err(PeerQueryError::Refused(why)) => ("failed", why),
            Err(PeerQueryError::Lost(why)) => ("unreachable", why),
        };
        NodeTestResult { node: name_or_id(&view, node).to_string(), status: status.to_owned(), detail }
    };
    // Each result reads all users.
    let nodes = app.blocking_pool.compute(move || Vec::from_iter(files.into_iter().map(result))).await;
    let nodes = nodes.ok_or(Unavailable::Busy)?;
    Ok(SettingsTestResult { ok: nodes.iter().all(|node| node.status == "passed"), nodes, ..Default::default() })
}

/// Describes the effect of the policies on a node with this file section.
fn describe_effect(view: &View, policies: &Policies, file: Option<&Policies>) -> String {
    let effective = file.map_or_else(|| policies.clone(), |file| file.stricter(policies));
    let is_enabled = |name: &str| view.user(name).is_some_and(|user| !user.is_disabled);
    let users = view.all::<Profile>("").map(|(name, _)| &**name);
    let covered: Vec<&str> = users.filter(|name| is_enabled(name) && effective.applies_to_user(view, name)).collect();
    let (covered, missing) = (covered.len(), covered.iter().filter(|name| !view.is_enrolled(name)).count());
    let users =
        format!("users who must use two-factor authentication: {covered}, without a second factor: {missing}");
    let notes = [Some(users), file_warning(policies, file), group_warning(view, &effective)];
    notes.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn to_values(policies: &Policies) -> PolicyValues {
    serde_json::from_value(json!(policies)).unwrap_or_default()
}

fn values_tightened_by_file(policies: &Policies, file: Option<&Policies>) -> PolicyValues {
    let (own, effective) = (to_values(policies), file.map(|file| to_values(&file.stricter(policies))));
    effective.into_iter().flatten().filter(|(key, value)| own.get(key) != Some(value)).collect()
}

fn file_warning(policies: &Policies, file: Option<&Policies>) -> Option<String> {
    let keys: Vec<String> =
        values_tightened_by_file(policies, file).iter().map(|(key, value)| format!("{key} = {value}")).collect();
    let keys = keys.join(", ");
    (!keys.is_empty()).then(|| format!("this node's configuration tightens the policies: {keys}"))
}

/// A group that does not exist is probably misspelled. It is not an error, because a directory may create it later.
fn group_warning(view: &View, policies: &Policies) -> Option<String> {
    let unknown = policies.two_factor_groups.iter().filter(|group| view.get::<Group>(group).is_none());
    let groups = unknown.map(String::as_str).collect::<Vec<_>>().join(", ");
    (!groups.is_empty()).then(|| format!("two_factor_groups lists groups that do not exist: {groups}"))
}

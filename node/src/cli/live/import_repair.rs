//! `symbolon import keycloak --repair`: converts a realm that was imported without claim mappings. Each step is an
//! ordinary conditional edit, so the node authorizes and audits it, and a concurrent change is never overwritten.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use symbolon_api::clients::ClientResponse;
use symbolon_api::groups::GroupResponse;
use symbolon_api::import::{ImportOptions, Note};
use symbolon_api::users::UserResponse;
use symbolon_core::state::name::normalize_name;
use symbolon_import::keycloak::{RealmRepair, RecordIndex, RepairEdit};
use symbolon_import::note_at;

use super::connection::{RemoteNode, path_segment};
use super::edit::{self, ReadMode};
use super::import_plan::ImportPlan;
use super::{WaitArgs, fetch_all};
use crate::cli::Failure;

const NOT_FOUND: &str = "not found in the cluster: unless it was deleted, repeat the import's --map options";
const NOT_EXPORTED_NOTE: &str = "not repaired, so converted apps may no longer receive its custom claims: set the \
                            attributes and roles that their mappings read";
const OTHER_APP_NOTE: &str =
    "this app has no claim mappings, so it loses the removed claims: add mappings if it needs them";

/// One edit.
#[derive(Serialize)]
pub(super) struct RepairStep {
    /// The kind and the name, such as `user ada`.
    pub object: String,
    #[serde(flatten)]
    edit: RepairEdit,
    #[serde(skip)]
    path: String,
    #[serde(skip)]
    action: RepairAction,
}

#[derive(Clone, Copy)]
enum RepairAction {
    Convert(RecordIndex),
    RemoveCopies { is_converting: bool },
}

impl RepairAction {
    fn into_edit(self, repair: &RealmRepair, stored: &Value) -> RepairEdit {
        match self {
            RepairAction::Convert(record) => repair.convert(record, stored),
            RepairAction::RemoveCopies { is_converting } => repair.remove_copies(stored, is_converting),
        }
    }
}

impl RepairStep {
    fn new(repair: &RealmRepair, (record, stored): &(RecordIndex, Value), action: RepairAction) -> RepairStep {
        let (kind, collection, key) = match record {
            RecordIndex::Group(_) => ("group", "groups", "name"),
            RecordIndex::User(_) => ("user", "users", "username"),
            RecordIndex::App(_) => ("app", "clients", "client_id"),
        };
        let name = stored[key].as_str().unwrap_or_default();
        let path = format!("/api/admin/{collection}/{}", path_segment(name));
        RepairStep { object: format!("{kind} {name}"), edit: action.into_edit(repair, stored), path, action }
    }

    /// What the step does, without values, so that similar steps share a paragraph.
    pub(super) fn summary(&self) -> String {
        let members = |field: &str| {
            let names = self.edit.patch.get(field).and_then(Value::as_object).into_iter().flat_map(|it| it.keys());
            Vec::from_iter(names.cloned()).join(", ")
        };
        let parts = [
            ("add the claim mappings", "claim_mappings"),
            ("set the attributes", "attributes"),
            ("remove the claims", "claims"),
        ];
        let parts = parts.into_iter().filter(|(_, field)| self.edit.patch.contains_key(*field));
        let mut parts = Vec::from_iter(parts.map(|(action, field)| format!("{action} {}", members(field))));
        if self.edit.patch.contains_key("mapped_claims_only") {
            parts.push("send only the claims, scopes and audiences that Keycloak sent".into());
        }
        parts.join("; ")
    }
}

/// Adds the steps to the plan: attributes, then apps, then removals, so that no app lacks a claim in between.
pub(super) async fn plan_repair(
    node: &RemoteNode,
    repair: &RealmRepair,
    realm: &str,
    options: &ImportOptions,
    plan: &mut ImportPlan,
) -> Result<(), Failure> {
    let mut others = BTreeMap::from_iter(
        fetch_all::<ClientResponse>(node, "clients").await?.into_iter().map(|(app, json)| (app.client_id, json)),
    );
    let mut apps = Vec::new();
    for (at, app) in
        repair.records().apps.iter().enumerate().filter(|(_, it)| !options.skip_apps.contains(&it.client_id))
    {
        let id = options.map_apps.get(&app.client_id).unwrap_or(&app.client_id);
        match others.remove(id).filter(|stored| stored["keycloak_realm"] == realm) {
            Some(stored) => apps.push((RecordIndex::App(at), stored)),
            None => plan.notes.push(note_at(&app.location, NOT_FOUND)),
        }
    }
    if apps.is_empty() {
        let message = "the cluster has no app of this realm: import it without --repair";
        plan.report.errors.push(note_at(format!("realm {realm}"), message));
        return Ok(());
    }
    let convert = |object: &(RecordIndex, Value)| RepairStep::new(repair, object, RepairAction::Convert(object.0));
    let apps = Vec::from_iter(apps.iter().map(convert));
    // Once the apps are converted, a missing attribute is an administrator's decision.
    let is_converting = apps.iter().any(|step| !step.edit.patch.is_empty());
    let owners = find_groups_and_users(node, repair, options, &mut plan.notes).await?;
    let removals =
        owners.iter().map(|owner| RepairStep::new(repair, owner, RepairAction::RemoveCopies { is_converting }));
    for step in owners.iter().filter(|_| is_converting).map(convert).chain(apps).chain(removals) {
        plan.notes.extend(step.edit.notes.iter().map(|message| note_at(&step.object, message)));
        plan.report.errors.extend(step.edit.conflicts.iter().map(|message| note_at(&step.object, message)));
        plan.repairs.extend(Some(step).filter(|step| !step.edit.patch.is_empty()));
    }
    if plan.repairs.iter().any(|step| step.edit.patch.contains_key("claims")) {
        let unmapped = others.iter().filter(|(_, app)| app["mapped_claims_only"] != true);
        plan.notes.extend(unmapped.map(|(id, _)| note_at(format!("app {id}"), OTHER_APP_NOTE)));
    }
    Ok(())
}

async fn find_groups_and_users(
    node: &RemoteNode,
    repair: &RealmRepair,
    options: &ImportOptions,
    notes: &mut Vec<Note>,
) -> Result<Vec<(RecordIndex, Value)>, Failure> {
    let (records, mut found) = (repair.records(), Vec::new());
    let mut groups = BTreeMap::from_iter(
        fetch_all::<GroupResponse>(node, "groups").await?.into_iter().map(|(it, json)| (it.name, json)),
    );
    for (at, group) in records.groups.iter().enumerate().filter(|(_, it)| !options.skip_groups.contains(&it.name)) {
        match groups.remove(options.map_groups.get(&group.name).unwrap_or(&group.name)) {
            Some(stored) => found.push((RecordIndex::Group(at), stored)),
            None => notes.push(note_at(&group.location, NOT_FOUND)),
        }
    }
    let (mut users, mut names) = (BTreeMap::new(), BTreeMap::new());
    for (user, json) in fetch_all::<UserResponse>(node, "users").await? {
        names.insert(user.sub, user.username.clone());
        users.insert(user.username, json);
    }
    for (at, user) in records.users.iter().enumerate() {
        let is_named = |name: &String| normalize_name(name) == normalize_name(&user.name);
        if options.skip_users.iter().any(is_named) {
            continue;
        }
        // A name alone may belong to another user by now.
        let name = normalize_name(
            options.map_users.iter().find(|(old, _)| is_named(old)).map_or(&user.name, |(_, new)| new),
        );
        let email = user.profile.get("email").and_then(Value::as_str).map(normalize_name);
        let name = match &user.sub {
            Some(sub) => names.get(sub),
            None => {
                users.get(&name).filter(|stored| stored["email"].as_str().map(normalize_name) == email).map(|_| &name)
            }
        };
        match name.and_then(|name| users.remove(name)) {
            Some(stored) => found.push((RecordIndex::User(at), stored)),
            None => notes.push(note_at(&user.location, NOT_FOUND)),
        }
    }
    for (kind, others) in [("group", groups), ("user", users)] {
        let with_copies = others.iter().filter(|(_, stored)| !repair.remove_copies(stored, true).patch.is_empty());
        notes.extend(with_copies.map(|(name, _)| note_at(format!("{kind} {name}"), NOT_EXPORTED_NOTE)));
    }
    Ok(found)
}

/// Applies the steps. The inner result is that of `--wait`, which concerns only the last one: a peer that has it has
/// all earlier ones.
pub(super) async fn apply(
    node: &RemoteNode,
    repair: &RealmRepair,
    steps: &[RepairStep],
    wait: &WaitArgs,
) -> Result<Result<(), Failure>, Failure> {
    let (no_wait, mut replicated) = (WaitArgs { wait: None, timeout: Some(0.0) }, Ok(()));
    for (index, step) in steps.iter().enumerate() {
        let derive = async |stored: &Value| match step.action.into_edit(repair, stored) {
            edit if edit == step.edit => Ok(json!(edit.patch)),
            _ => Err(Failure::Failed("it was changed after the plan was made".into())),
        };
        let interrupted = |failure: Failure| {
            let remedy = "the repair is incomplete: run the same command again to finish it";
            Failure::Failed(format!("{}: {}\n{remedy}", step.object, failure.message()))
        };
        let wait = if index + 1 == steps.len() { wait } else { &no_wait };
        let applied = edit::read_modify_write(node, ("PATCH", &step.path), ReadMode::Existing, wait, derive).await;
        replicated = applied.map_err(interrupted)?.replicated;
    }
    Ok(replicated)
}

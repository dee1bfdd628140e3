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
use symbolon_import::keycloak::{Edit, Record, Repair};
use symbolon_import::note;

use super::connection::{RemoteNode, segment};
use super::edit::{self, ReadMode};
use super::import_plan::Plan;
use super::{WaitArgs, fetch_all};
use crate::cli::Failure;

const NOT_FOUND: &str = "not found in the cluster: unless it was deleted, repeat the import's --map options";
const NOT_EXPORTED: &str = "not repaired, so converted apps may no longer receive its custom claims: set the \
                            attributes and roles that their mappings read";
const OTHER_APP: &str =
    "this app has no claim mappings, so it loses the removed claims: add mappings if it needs them";

/// One edit.
#[derive(Serialize)]
pub(super) struct Step {
    /// The kind and the name, such as `user ada`.
    pub object: String,
    #[serde(flatten)]
    edit: Edit,
    #[serde(skip)]
    path: String,
    #[serde(skip)]
    action: Action,
}

#[derive(Clone, Copy)]
enum Action {
    Convert(Record),
    RemoveCopies { is_converting: bool },
}

impl Action {
    fn edit(self, repair: &Repair, stored: &Value) -> Edit {
        match self {
            Action::Convert(record) => repair.convert(record, stored),
            Action::RemoveCopies { is_converting } => repair.remove_copies(stored, is_converting),
        }
    }
}

impl Step {
    fn new(repair: &Repair, (record, stored): &(Record, Value), action: Action) -> Step {
        let (kind, collection, key) = match record {
            Record::Group(_) => ("group", "groups", "name"),
            Record::User(_) => ("user", "users", "username"),
            Record::App(_) => ("app", "clients", "client_id"),
        };
        let name = stored[key].as_str().unwrap_or_default();
        let path = format!("/api/admin/{collection}/{}", segment(name));
        Step { object: format!("{kind} {name}"), edit: action.edit(repair, stored), path, action }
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
pub(super) async fn plan(
    node: &RemoteNode,
    repair: &Repair,
    realm: &str,
    options: &ImportOptions,
    plan: &mut Plan,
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
            Some(stored) => apps.push((Record::App(at), stored)),
            None => plan.notes.push(note(&app.location, NOT_FOUND)),
        }
    }
    if apps.is_empty() {
        let message = "the cluster has no app of this realm: import it without --repair";
        plan.report.errors.push(note(format!("realm {realm}"), message));
        return Ok(());
    }
    let convert = |object: &(Record, Value)| Step::new(repair, object, Action::Convert(object.0));
    let apps = Vec::from_iter(apps.iter().map(convert));
    // Once the apps are converted, a missing attribute is an administrator's decision.
    let is_converting = apps.iter().any(|step| !step.edit.patch.is_empty());
    let owners = find_groups_and_users(node, repair, options, &mut plan.notes).await?;
    let removals = owners.iter().map(|owner| Step::new(repair, owner, Action::RemoveCopies { is_converting }));
    for step in owners.iter().filter(|_| is_converting).map(convert).chain(apps).chain(removals) {
        plan.notes.extend(step.edit.notes.iter().map(|message| note(&step.object, message)));
        plan.report.errors.extend(step.edit.conflicts.iter().map(|message| note(&step.object, message)));
        plan.repairs.extend(Some(step).filter(|step| !step.edit.patch.is_empty()));
    }
    if plan.repairs.iter().any(|step| step.edit.patch.contains_key("claims")) {
        let unmapped = others.iter().filter(|(_, app)| app["mapped_claims_only"] != true);
        plan.notes.extend(unmapped.map(|(id, _)| note(format!("app {id}"), OTHER_APP)));
    }
    Ok(())
}

async fn find_groups_and_users(
    node: &RemoteNode,
    repair: &Repair,
    options: &ImportOptions,
    notes: &mut Vec<Note>,
) -> Result<Vec<(Record, Value)>, Failure> {
    let (records, mut found) = (repair.records(), Vec::new());
    let mut groups = BTreeMap::from_iter(
        fetch_all::<GroupResponse>(node, "groups").await?.into_iter().map(|(it, json)| (it.name, json)),
    );
    for (at, group) in records.groups.iter().enumerate().filter(|(_, it)| !options.skip_groups.contains(&it.name)) {
        match groups.remove(options.map_groups.get(&group.name).unwrap_or(&group.name)) {
            Some(stored) => found.push((Record::Group(at), stored)),
            None => notes.push(note(&group.location, NOT_FOUND)),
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
            Some(stored) => found.push((Record::User(at), stored)),
            None => notes.push(note(&user.location, NOT_FOUND)),
        }
    }
    for (kind, others) in [("group", groups), ("user", users)] {
        let with_copies = others.iter().filter(|(_, stored)| !repair.remove_copies(stored, true).patch.is_empty());
        notes.extend(with_copies.map(|(name, _)| note(format!("{kind} {name}"), NOT_EXPORTED)));
    }
    Ok(found)
}

/// Applies the steps. The inner result is that of `--wait`, which concerns only the last one: a peer that has it has
/// all earlier ones.
pub(super) async fn apply(
    node: &RemoteNode,
    repair: &Repair,
    steps: &[Step],
    wait: &WaitArgs,
) -> Result<Result<(), Failure>, Failure> {
    let (no_wait, mut replicated) = (WaitArgs { wait: None, timeout: Some(0.0) }, Ok(()));
    for (index, step) in steps.iter().enumerate() {
        let derive = async |stored: &Value| match step.action.edit(repair, stored) {
            edit if edit == step.edit => Ok(json!(edit.patch)),
            _ => Err(Failure::Failed("it was changed after the plan was made".into())),
        };
        let interrupted = |failure: Failure| {
            let remedy = "the repair is incomplete: run the same command again to finish it";
            Failure::Failed(format!("{}: {}\n{remedy}", step.object, failure.message()))
        };
        let wait = if index + 1 == steps.len() { wait } else { &no_wait };
        let applied = edit::update(node, ("PATCH", &step.path), ReadMode::Existing, wait, derive).await;
        replicated = applied.map_err(interrupted)?.replicated;
    }
    Ok(replicated)
}

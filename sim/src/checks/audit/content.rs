//! The `audit-content` check: a replicated audit entry names its origin and its users, and shows the old and new
//! values of what its request changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use symbolon_core::replica::Table;
use symbolon_core::state::{Client, CollectionValue, View};
use symbolon_core::wire::audit::AuditEntry;

use crate::checks::{Check, Evidence, Invariant, KindSet, runs_slow_checks};
use crate::observation::{Moment, Observation};
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "audit-content",
    statement: "A replicated audit entry names its origin and users, and shows the values that changed.",
    evidence: Evidence::Calibration,
    observer: Some(|plan| Box::new(AuditContentCheck::new(plan))),
    only_in: None,
};

/// Manual: "A change larger than 16 KiB continues in further entries".
const MAX_ENTRY_BYTES: usize = 16 << 10;
/// Manual: "A value above 4 KiB is shortened".
const MAX_VALUE_BYTES: usize = 4 << 10;

struct AuditContentCheck {
    is_enabled: bool,
    nodes: BTreeMap<usize, NodeEntries>,
}

#[derive(Default)]
struct NodeEntries {
    /// The number of writes that became durable since a view was published.
    writes: usize,
    /// The node's own replicated entries in the last of them.
    entries: Vec<AuditEntry>,
}

impl AuditContentCheck {
    fn new(plan: &Plan) -> AuditContentCheck {
        AuditContentCheck { is_enabled: runs_slow_checks(plan), nodes: BTreeMap::new() }
    }
}

/// The fields of an object that this check knows, by their names in the admin API.
fn known_fields(view: &View, object: &str) -> Option<Value> {
    match object.split_once('/')? {
        ("users", name) => {
            let user = view.user(name);
            let profile = user.as_ref().map(|user| user.profile);
            Some(json!({
                "email": profile.map(|it| &it.email),
                "email_verified": profile.map(|it| it.email_verified),
                "name": profile.map(|it| &it.name),
                "sub": user.as_ref().map(|user| user.sub.to_string()),
            }))
        }
        ("clients", id) => {
            // A concurrent edit can leave the value of a deleted app behind, which a new app then replaces.
            let client = json!(view.value(Client::COLLECTION, id).and_then(|value| value.read::<Client>()));
            Some(json!({ "client_name": client["client_name"], "redirect_uris": client["redirect_uris"] }))
        }
        _ => None,
    }
}

fn check_form(parts: &[AuditEntry], view: &View) -> Result<()> {
    for entry in parts {
        let action = &entry.action;
        let has_origin = entry.origin.as_ref().is_some_and(|id| *id == view.identity.node.to_string());
        ensure!(has_origin, "the audit entry `{action}` does not name this node as its origin");
        ensure!(
            entry.part <= entry.parts && entry.parts != Some(1),
            "the audit entry `{action}` has a wrong position"
        );
        ensure!(entry.to_bytes().len() <= MAX_ENTRY_BYTES, "the audit entry `{action}` is larger than 16 KiB");
        let has_repetition = (1..entry.subs.len()).any(|at| entry.subs[..at].contains(&entry.subs[at]));
        ensure!(!has_repetition, "the audit entry `{action}` lists a user twice");
        ensure!(
            !action.starts_with("login") || entry.changes.is_empty(),
            "the changes of a sign-in have the audit action `{action}` instead of `sync_user`"
        );
        for change in &entry.changes {
            let (object, field) = (&change.object, &change.field);
            let is_shortened = change.new.as_str().is_some_and(|text| text == "[redacted]" || text.ends_with('…'));
            ensure!(
                change.old != change.new || is_shortened,
                "the audit entry `{action}` lists the unchanged {field} of {object}"
            );
            if let Some((name, user)) = object.strip_prefix("users/").and_then(|name| Some((name, view.user(name)?)))
            {
                let is_named = entry.subs.contains(&user.sub.to_string()) && entry.public_subs.contains_key(name);
                ensure!(is_named, "the audit entry `{action}` omits the subject identifiers of {name}");
            }
        }
    }
    Ok(())
}

/// Compares the entry of the only request between two views with their differences.
fn check_values(entry: &AuditEntry, views: [&Arc<View>; 2]) -> Result<()> {
    let is_listed = |object: &str, field: &str, [old, new]: [&Value; 2]| {
        entry.changes.iter().any(|it| (&*it.object, &*it.field, &it.old, &it.new) == (object, field, old, new))
    };
    let require = |object: &str, field: &str, values @ [old, new]: [&Value; 2]| {
        let is_shortened = values.iter().any(|value| value.to_string().len() > MAX_VALUE_BYTES);
        ensure!(
            old == new || is_listed(object, field, values) || is_shortened,
            "the audit entry `{}` does not show that the {field} of {object} changed from {old} to {new}",
            entry.action
        );
        Ok(())
    };
    for object in &entry.entries {
        if let [Some(Value::Object(old)), Some(new)] = views.map(|view| known_fields(view, object)) {
            old.iter().try_for_each(|(field, old)| require(object, field, [old, &new[field]]))?;
        }
    }
    for name in entry.users.iter().filter(|name| views.iter().all(|view| view.user(name).is_some())) {
        let object = format!("users/{name}");
        for group in views.iter().flat_map(|view| view.groups_of(name)) {
            let [old, new] = views.map(|view| json!(view.is_member(name, group).then_some(group)));
            require(&object, "group", [&old, &new])?;
        }
        let [old, new] = views.map(|view| view.credential(name).filter(|it| !it.is_in_directory()));
        let has_password = entry.changes.iter().any(|it| it.object == object && it.field == "password");
        ensure!(old == new || has_password, "the audit entry `{}` omits the password of {name}", entry.action);
    }
    Ok(())
}

/// Manual: "`sync_user` records that a sign-in, even an unfinished one, created or updated a user". Its details list
/// "the user's changed memberships".
fn check_user_sync(entry: &AuditEntry) -> Result<()> {
    let user = &entry.subject;
    for change in entry.changes.iter().filter(|change| matches!(&*change.field, "group" | "sub")) {
        ensure!(entry.users.contains(user), "`sync_user` names `{user}` instead of the changed user");
        if change.field == "sub" {
            ensure!(entry.new || !change.old.is_null(), "`sync_user` does not report that it created {user}");
            continue;
        }
        let (key, group) =
            if change.new.is_null() { ("groups_removed", &change.old) } else { ("groups_added", &change.new) };
        let is_listed = entry.details.get(key).and_then(Value::as_array).is_some_and(|all| all.contains(group));
        ensure!(is_listed, "`sync_user` omits {group} from `{key}`");
    }
    Ok(())
}

impl Check for AuditContentCheck {
    fn observed_kinds(&self) -> KindSet {
        if self.is_enabled { KindSet::DURABLE | KindSet::PUBLISHED | KindSet::ENDED } else { KindSet::NONE }
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let node = self.nodes.entry(moment.node).or_default();
        match observation {
            Observation::Durable(rows) => {
                let origin = format!("\"origin_name\":\"{}\"", moment.name());
                let lines = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_ref());
                let lines = lines.filter_map(|line| str::from_utf8(line).ok()).filter(|line| line.contains(&origin));
                node.entries = lines.filter_map(|line| serde_json::from_str(line).ok()).collect();
                node.writes += 1;
            }
            Observation::Published { before, after, .. } if before.cells.vector() != after.cells.vector() => {
                let NodeEntries { writes, entries } = std::mem::take(node);
                let changes = after.cells.vector().changes_since(before.cells.vector());
                // Otherwise the views also differ by changes that the entries do not describe.
                if writes == 1 && changes.iter().all(|(replica, _)| replica.node == after.identity.node) {
                    check_form(&entries, after)?;
                    if let [entry] = &entries[..] {
                        check_values(entry, [before, after])?;
                        if entry.action == "sync_user" {
                            check_user_sync(entry)?;
                        }
                    }
                }
            }
            Observation::Published { .. } | Observation::Ended => *node = NodeEntries::default(),
            _ => {}
        }
        Ok(())
    }
}

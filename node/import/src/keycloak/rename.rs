//! Updates the roles and audiences that name a client which is imported under another ID.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use symbolon_api::import::Records;

use super::attributes::{CLIENT_ROLES, SERVICE_CLIENT_ID};

/// Replaces old client IDs by new ones in roles and audiences. Otherwise, a renamed app would lose its roles to the app
/// that has its old ID. The apps' own IDs are not changed, because the node maps them.
pub fn rename_client_references(records: &mut Records, new_ids: &BTreeMap<String, String>) {
    if new_ids.is_empty() {
        return;
    }
    let clients: BTreeSet<String> = records.apps.iter().map(|app| app.client_id.clone()).collect();
    // A client ID and a role name can both contain colons. As on a node, the longest client ID takes precedence.
    let rename_role = |role: &str| {
        let at = role.rmatch_indices(':').map(|(at, _)| at).find(|at| clients.contains(&role[..*at]))?;
        Some(format!("{}{}", new_ids.get(&role[..at])?, &role[at..]))
    };
    let users = records.users.iter_mut().map(|user| &mut user.profile);
    for profile in users.chain(records.groups.iter_mut().map(|group| &mut group.profile)) {
        for field in ["attributes", "claims"] {
            replace_strings(profile.get_mut(field).and_then(|all| all.get_mut(CLIENT_ROLES)), rename_role);
        }
    }
    for app in &mut records.apps {
        replace_strings(app.profile.get_mut("keycloak_roles"), rename_role);
        replace_strings(app.profile.get_mut("keycloak_service_roles"), rename_role);
        let rename_id = |id: &str| new_ids.get(id).cloned();
        replace_strings(app.profile.get_mut("audience"), rename_id);
        replace_strings(
            app.profile.get_mut("service_attributes").and_then(|all| all.get_mut(SERVICE_CLIENT_ID)),
            rename_id,
        );
        object_values_mut(app.profile.get_mut("keycloak_scope_roles"))
            .for_each(|roles| replace_strings(Some(roles), rename_role));
        for mapping in object_values_mut(app.profile.get_mut("claim_mappings")) {
            match mapping["source"].as_str() {
                Some("audience") => replace_strings(mapping.get_mut("value"), rename_id),
                Some("client_roles") => replace_strings(mapping.get_mut("from"), rename_id),
                _ => {}
            }
            replace_strings(mapping.get_mut("claim"), |claim| {
                let id = claim.strip_prefix("resource_access.")?.strip_suffix(".roles")?.replace("\\.", ".");
                Some(format!("resource_access.{}.roles", rename_id(&id)?.replace('.', "\\.")))
            });
        }
    }
}

fn object_values_mut(object: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    object.and_then(Value::as_object_mut).into_iter().flat_map(|members| members.values_mut())
}

/// Replaces a text, or the entries of a list, if `rename` returns a new value.
fn replace_strings(value: Option<&mut Value>, rename: impl Fn(&str) -> Option<String>) {
    let entries = match value {
        Some(Value::Array(entries)) => entries.as_mut_slice(),
        Some(entry) => std::slice::from_mut(entry),
        None => return,
    };
    for entry in entries {
        if let Some(new) = entry.as_str().and_then(&rename) {
            *entry = new.into();
        }
    }
}

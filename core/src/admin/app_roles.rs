//! Removes the group attributes that store an app's roles, when the app is deleted.

use std::collections::BTreeSet;

use crate::compact::CollectTree;
use crate::request::Change;
use crate::state::claim_mapping::ClaimMappings;
use crate::state::{ClaimSource, Client, Group, Scope, View};

/// A group attribute whose name has this prefix is removed with the last app that maps it, unless a scope maps it.
pub const ROLE_ATTRIBUTE_PREFIX: &str = "app_role-";

fn role_attributes(mappings: &ClaimMappings) -> impl Iterator<Item = &str> {
    let mappings = mappings.values().filter(|mapping| mapping.source == ClaimSource::Attribute);
    mappings.filter_map(|mapping| mapping.from.as_deref()).filter(|name| name.starts_with(ROLE_ATTRIBUTE_PREFIX))
}

/// The changes that remove from all groups the role attributes that only this client maps.
pub(super) fn role_removals(state: &View, id: &str, client: &Client) -> Vec<Change> {
    let mut unused: BTreeSet<&str> = role_attributes(&client.claim_mappings).collect_tree();
    if unused.is_empty() {
        return Vec::new();
    }

    // An app can have several clients, which map the same attributes.
    let others = state.all::<Client>("").filter(|(other, _)| &***other != id);
    let scopes = state.all::<Scope>("").map(|(_, scope)| &scope.claim_mappings);
    for name in others.map(|(_, other)| &other.claim_mappings).chain(scopes).flat_map(role_attributes) {
        unused.remove(name);
    }

    let mut changes = Vec::new();
    for (key, group) in state.all::<Group>("") {
        let Some(attributes) = &group.attributes else { continue };
        if !unused.iter().any(|name| attributes.contains_key(*name)) {
            continue;
        }

        let mut attributes = attributes.clone();
        attributes.retain(|name, _| !unused.contains(name.as_str()));
        let edited = Group { attributes: (!attributes.is_empty()).then_some(attributes), ..group.clone() };
        // An unmapped attribute grants nothing, so a group that cannot be edited must not prevent the deletion.
        changes.extend(Change::edit(state, key, &edited).ok().flatten());
    }
    changes
}

//! Flattens Keycloak's tree of groups. A member of a subgroup becomes a member of its ancestors too.

use std::collections::BTreeMap;

use serde_json::Map;
use symbolon_api::import::ImportedGroup;

use super::Report;
use super::claims::Owner;
use super::files::Export;
use super::mappers::Mappings;
use super::model::{Group, filled};
use super::roles::{RoleGraph, ids};

/// A group's place in the tree, and what its roles give its members.
pub struct TreeNode {
    /// The imported name.
    pub name: String,
    parent: Option<usize>,
    pub is_administrator: bool,
    pub has_management_roles: bool,
}

#[derive(Default)]
pub struct Groups {
    pub records: Vec<ImportedGroup>,
    nodes: Vec<TreeNode>,
    by_path: BTreeMap<String, usize>,
}

struct Flattened<'a> {
    group: &'a Group,
    path: String,
    parent: Option<usize>,
}

impl Groups {
    pub fn convert(export: &Export<'_>, mappings: &Mappings<'_>, roles: &RoleGraph<'_>, report: &mut Report) -> Self {
        let mut all = Vec::new();
        flatten(&export.realm.groups, None, "", &mut all);
        let mut uses = BTreeMap::<String, usize>::new();
        for entry in &all {
            *uses.entry(entry.group.name.to_lowercase()).or_default() += 1;
        }
        let mut groups = Groups::default();
        for Flattened { group, path, parent } in all {
            let location = format!("{}, group {path}", export.file);
            if groups.by_path.insert(path.clone(), groups.nodes.len()).is_some() {
                report.error(&location, "two groups have this path: rename one in Keycloak");
            }
            let is_ambiguous = parent.is_some() && uses.get(&group.name.to_lowercase()) != Some(&1);
            if is_ambiguous && !mappings.full_group_paths {
                report.note(&location, "another group has the same name, so this subgroup is named by its path");
            }
            if !group.sub_groups.is_empty() {
                report
                    .note(&location, "members of its subgroups become members, so their groups claim also lists it");
            }
            if group.attributes.names().any(|name| !mappings.uses(name)) {
                report.note(&location, "group attributes that no mapper sends to an app are not imported");
            }
            let name = if mappings.full_group_paths || is_ambiguous { &path } else { &group.name }.clone();
            let mut profile = Map::new();
            if let Some(description) = filled(group.description.as_ref()) {
                profile.insert("description".into(), description.replace(char::is_control, " ").into());
            }
            let roles = roles.expand(ids(&group.realm_roles, &group.client_roles));
            let attribute = |name: &str| group.attributes.all(name);
            Owner { location: &location, roles: &roles, attribute: &attribute, group: Some((&group.name, &path)) }
                .add_claims(&mut profile, mappings, report);
            let (is_administrator, has_management_roles) = (roles.is_administrator, roles.has_management_roles);
            groups.nodes.push(TreeNode { name: name.clone(), parent, is_administrator, has_management_roles });
            groups.records.push(ImportedGroup { location, name, profile });
        }
        groups
    }

    /// The group with this path and its ancestors, if it exists. The leading slash is optional.
    pub fn lineage(&self, path: &str) -> Option<impl Iterator<Item = &TreeNode>> {
        let unescaped = || format!("/{}", path.strip_prefix('/').unwrap_or(path).replace("~/", "/"));
        let index = self.by_path.get(path).or_else(|| self.by_path.get(&unescaped()))?;
        Some(std::iter::successors(self.nodes.get(*index), |node| self.nodes.get(node.parent?)))
    }
}

/// The JSON parser limits the depth of the recursion.
fn flatten<'a>(groups: &'a [Group], parent: Option<usize>, prefix: &str, all: &mut Vec<Flattened<'a>>) {
    for group in groups {
        let path = format!("{prefix}/{}", group.name);
        all.push(Flattened { group, path: path.clone(), parent });
        flatten(&group.sub_groups, Some(all.len() - 1), &path, all);
    }
}

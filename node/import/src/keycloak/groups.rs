//! Flattens Keycloak's tree of groups. A member of a subgroup becomes a member of its ancestors too.

use std::collections::BTreeMap;

use serde_json::{Map, json};
use symbolon_api::import::ImportedGroup;

use super::attributes::{UserField, apply_limits};
use super::clients::is_imported;
use super::files::Export;
use super::model::{Client, Group, User, non_empty};
use super::roles::{RoleId, RoleSet, role_ids};
use super::scopes::RealmScopes;
use super::{Diagnostics, RealmContext};

/// A group's place in the tree.
pub(crate) struct GroupNode<'a> {
    pub group: &'a Group,
    /// The imported name.
    pub name: String,
    pub path: String,
    parent: Option<usize>,
}

impl<'a> GroupNode<'a> {
    pub(crate) fn roles(&self) -> impl Iterator<Item = RoleId<'a>> + use<'a> {
        role_ids(&self.group.realm_roles, &self.group.client_roles)
    }

    pub(crate) fn field_values(&self, field: UserField<'_>) -> Vec<String> {
        match field {
            UserField::Attribute(name) => self.group.attributes.all_values(name),
            UserField::Property(_) => Vec::new(),
        }
    }
}

#[derive(Default)]
pub(crate) struct GroupTree<'a> {
    pub nodes: Vec<GroupNode<'a>>,
    by_path: BTreeMap<String, usize>,
}

impl<'a> GroupTree<'a> {
    pub(crate) fn new(export: &'a Export<'_>, scopes: &RealmScopes<'_>, report: &mut Diagnostics) -> Self {
        let mut groups = GroupTree::default();
        flatten_groups(&export.realm.groups, None, "", &mut groups.nodes);
        let mut uses = BTreeMap::<String, usize>::new();
        for node in &groups.nodes {
            *uses.entry(node.name.to_lowercase()).or_default() += 1;
        }
        let uses_paths = prefers_paths(export, scopes);
        for (index, node) in groups.nodes.iter_mut().enumerate() {
            let location = format!("{}, group {}", export.file, node.path);
            if groups.by_path.insert(node.path.clone(), index).is_some() {
                report.add_error(&location, "two groups have this path: rename one in Keycloak");
            }
            let is_ambiguous = node.parent.is_some() && uses.get(&node.name.to_lowercase()) != Some(&1);
            if is_ambiguous && !uses_paths {
                report.add_note(&location, "another group has the same name, so this subgroup is named by its path");
            }
            if uses_paths || is_ambiguous {
                node.name.clone_from(&node.path);
            }
        }
        groups
    }

    /// The group with this path and its ancestors, or nothing. The leading slash is optional.
    pub(crate) fn group_with_ancestors(&self, path: &str) -> Vec<&GroupNode<'a>> {
        let unescaped = || format!("/{}", path.strip_prefix('/').unwrap_or(path).replace("~/", "/"));
        let index = self.by_path.get(path).or_else(|| self.by_path.get(&unescaped()));
        let first = index.and_then(|index| self.nodes.get(*index));
        std::iter::successors(first, |node| self.nodes.get(node.parent?)).collect()
    }

    /// The groups that list the user as a member.
    pub(crate) fn direct_groups(&self, user: &User) -> Vec<&GroupNode<'a>> {
        user.groups.iter().filter_map(|path| self.group_with_ancestors(path).first().copied()).collect()
    }

    /// The user's groups, each followed by its ancestors.
    pub(crate) fn effective_groups(&self, user: &User) -> Vec<&GroupNode<'a>> {
        user.groups.iter().flat_map(|path| self.group_with_ancestors(path)).collect()
    }
}

/// Whether most apps receive full paths in `groups`. This decides the groups' names, by which a later import finds
/// them again.
fn prefers_paths(export: &Export<'_>, scopes: &RealmScopes<'_>) -> bool {
    let form = |client: &Client| {
        let mappers = super::legacy::effective_mappers(&export.realm, scopes, client);
        mappers.into_iter().rfind(|mapper| mapper.sends_groups()).map(|mapper| mapper.config.is_on("full.path"))
    };
    let clients = export.realm.clients.iter().filter(|client| is_imported(export, client));
    clients.filter_map(form).map(|is_full| if is_full { 1 } else { -1 }).sum::<i64>() > 0
}

/// The JSON parser limits the depth of the recursion.
fn flatten_groups<'a>(groups: &'a [Group], parent: Option<usize>, prefix: &str, all: &mut Vec<GroupNode<'a>>) {
    for group in groups {
        let path = format!("{prefix}/{}", group.name);
        all.push(GroupNode { group, name: group.name.clone(), path: path.clone(), parent });
        flatten_groups(&group.sub_groups, Some(all.len() - 1), &path, all);
    }
}

impl<'a> RealmContext<'a> {
    /// The roles of a user and of their groups.
    pub(crate) fn effective_roles(&self, user: &'a User) -> RoleSet<'a> {
        self.roles.expand_composites(
            user.roles().chain(self.groups.effective_groups(user).into_iter().flat_map(GroupNode::roles)),
        )
    }

    pub(crate) fn convert_group(&self, node: &GroupNode<'a>, report: &mut Diagnostics) -> ImportedGroup {
        let (group, location) = (node.group, format!("{}, group {}", self.export.file, node.path));
        if !group.sub_groups.is_empty() {
            report.add_note(
                &location,
                "members of its subgroups also join this group, but their claims do not list it",
            );
        }
        if group.attributes.names().any(|name| !self.mappings.stored.contains(&UserField::Attribute(name))) {
            report.add_note(&location, "group attributes that no mapper sends to an app are not imported");
        }
        let mut profile = Map::new();
        if let Some(description) = non_empty(group.description.as_ref()) {
            profile.insert("description".into(), description.replace(char::is_control, " ").into());
        }
        let mut attributes = self.mapped_attributes(|field| node.field_values(field));
        attributes.extend(self.roles.role_attributes(&self.roles.expand_composites(node.roles())));
        attributes.extend([("name".into(), vec![group.name.clone()]), ("path".into(), vec![node.path.clone()])]);
        profile.extend(apply_limits(attributes, &location, report).map(|all| ("attributes".into(), json!(all))));
        ImportedGroup { location, name: node.name.clone(), profile }
    }
}

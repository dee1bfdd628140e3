//! Finds what a new user, group, scope or app would inherit from a deleted one with its name.

use crate::fault::{Message, list_names};
use crate::state::{Client, CollectionValue, ExchangeRule, Group, Namespace, ScimMark, View};

impl ScimMark {
    /// The ID of the permanent mark of a group's deletion.
    pub(crate) fn deleted_group_id(group: &str) -> String {
        format!("/deleted-group/{group}")
    }

    /// The ID of the permanent mark of a group that gave a role in a deleted app.
    pub(crate) fn former_role_group_id(group: &str) -> String {
        format!("/former-role-group/{group}")
    }

    /// The ID of the permanent mark of a scope's deletion.
    pub(crate) fn deleted_scope_id(scope: &str) -> String {
        format!("/deleted-scope/{scope}")
    }
}

impl Client {
    /// The values that were chosen for the app's recipe, among them the groups of its roles.
    pub(crate) fn recipe_choices(&self) -> impl Iterator<Item = &String> {
        let values = self.recipe.iter().flatten();
        values.filter(|(key, _)| !key.ends_with("recipe")).map(|(_, value)| value)
    }
}

impl View {
    /// What a new user or group with this key would inherit, if anything.
    pub(super) fn inheritance(&self, namespace: Namespace, key: &str) -> Option<Message> {
        match namespace {
            Namespace::Users => self.is_former_name(key).then(|| {
                Message::new(
                    "username_reused",
                    "a deleted user had the name {name:?}, and apps that identify users by name would give that \
                     user's data to the new one",
                    &[&key],
                )
            }),
            Namespace::Groups if key == self.helper_group() => {
                self.has_scim_mark(&ScimMark::deleted_group_id(key)).then(|| {
                    Message::new(
                        "helper_group_name_reused",
                        "a deleted group had the name {name:?}, and members of the new one would get its help desk role",
                        &[&key],
                    )
                })
            }
            Namespace::Groups => {
                let grants_access = |id: &str, client: &Client| {
                    self.rule_names_group(id, key) || client.recipe_choices().any(|group| group == key)
                };
                let apps = self.apps_from_before(&ScimMark::deleted_group_id(key), grants_access)?;
                Some(Message::new(
                    "group_name_reused",
                    "a deleted group had the name {name:?}, and members of the new one would get its access or its \
                     role in these apps: {apps}",
                    &[&key, &apps],
                ))
            }
        }
    }

    /// What a new app would inherit through the groups of its roles, if anything.
    pub(crate) fn role_inheritance(&self, app: &Client) -> Option<Message> {
        app.recipe_choices().map(|name| self.group_key(name)).find_map(|group| {
            // The group is created after the app, when a refusal would leave the app behind.
            if self.get::<Group>(group).is_none() {
                return self.inheritance(Namespace::Groups, group);
            }

            let is_in_use = || self.all::<Client>("").any(|(_, it)| it.recipe_choices().any(|own| own == group));
            let is_left_over = self.has_scim_mark(&ScimMark::former_role_group_id(group)) && !is_in_use();
            (is_left_over && self.members_after(group, "").next().is_some()).then(|| {
                Message::new(
                    "role_group_reused",
                    "the group {name:?} gave a role in a deleted app, and its members would get a role in the new \
                     one. To avoid that, choose another group for the role",
                    &[&self.group_name(group)],
                )
            })
        })
    }

    /// What a new scope with this name would inherit, if anything.
    pub(crate) fn scope_inheritance(&self, scope: &str) -> Option<Message> {
        let may_request = |id: &str, client: &Client| {
            client.scopes.iter().any(|allowed| allowed == scope)
                || self.get::<ExchangeRule>(id).is_some_and(|rule| rule.scopes.contains(scope))
        };
        let apps = self.apps_from_before(&ScimMark::deleted_scope_id(scope), may_request)?;
        Some(Message::new(
            "scope_name_reused",
            "a deleted scope had the name {name:?}, and these apps could request the new one: {apps}",
            &[&scope, &apps],
        ))
    }

    /// Whether one of an app's access rules names a group, which need not exist.
    pub(crate) fn rule_names_group(&self, client: &str, group: &str) -> bool {
        let rules = self.app_rules(client).into_iter().flatten();
        rules.filter_map(|rule| rule.groups.as_ref()).any(|groups| groups.contains(group))
    }

    /// Lists the matching apps that existed at a deletion. A later app that uses the name means a new object.
    fn apps_from_before(&self, mark: &str, matches: impl Fn(&str, &Client) -> bool) -> Option<String> {
        let deleted = self.written(ScimMark::COLLECTION, mark)?;
        let apps = self.all::<Client>("").filter(|(id, client)| client.created <= deleted && matches(id, client));
        list_names(apps.map(|(id, _)| &**id))
    }
}

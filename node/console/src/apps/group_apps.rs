//! The apps to which a group gives access, and the roles that its members have in them.

use std::collections::BTreeSet;

use symbolon_core::state::{Client, View};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_recipes::Role;

use super::access::AccessSummary;
use super::launch_url::path_segment;
use super::settings::recipe_of;
use super::{AppIcon, user_facing_apps};

/// The most apps that a group's page lists in each category.
const MAX_LISTED: usize = 50;

/// The user-facing apps, grouped by their relation to one group.
#[derive(Default)]
pub(crate) struct GroupApps<'a> {
    /// Apps that are for this group, or in which it gives a role.
    pub(crate) own: TruncatedApps<'a>,
    /// Apps in which the group grants a role, although only other groups have access.
    pub(crate) closed: TruncatedApps<'a>,
    /// All other apps that everybody may use.
    pub(crate) for_all: TruncatedApps<'a>,
}

/// A list of apps, truncated for display.
#[derive(Default)]
pub(crate) struct TruncatedApps<'a> {
    pub(crate) shown: Vec<GroupAppRow<'a>>,
    /// How many follow them.
    pub(crate) more: usize,
}

pub(crate) struct GroupAppRow<'a> {
    pub(crate) name: &'a str,
    pub(crate) icon: AppIcon,
    pub(crate) page: String,
    /// The roles that the group's members have in the app.
    pub(crate) roles: Vec<SafeHtml<'static>>,
    /// The groups that the app is for; empty if it is for everybody.
    pub(crate) groups: String,
}

impl<'a> TruncatedApps<'a> {
    fn add(&mut self, app: GroupAppRow<'a>) {
        match self.shown.len() < MAX_LISTED {
            true => self.shown.push(app),
            false => self.more += 1,
        }
    }
}

impl<'a> GroupApps<'a> {
    pub(crate) fn find(view: &'a View, text: &Texts, group: &str) -> GroupApps<'a> {
        let mut found = GroupApps::default();
        for (id, client) in user_facing_apps(view) {
            let summary = AccessSummary::for_app(view, id);
            let groups = summary.allowed_groups();
            let roles = role_groups(client).filter(|(role_group, _)| *role_group == group);
            let app = GroupAppRow {
                name: &client.name,
                icon: AppIcon::for_app(view, id),
                page: format!("/ui/apps/{}", path_segment(id)),
                roles: roles.map(|(_, role)| SafeHtml::with_code(&text.localize_text(&role.about))).collect(),
                groups: groups.as_ref().map(|groups| groups.join(", ")).unwrap_or_default(),
            };
            match groups {
                Some(groups) if groups.contains(&group) => found.own.add(app),
                None if !app.roles.is_empty() => found.own.add(app),
                None => found.for_all.add(app),
                // A disabled app is not listed here, because its own page says that it is disabled.
                Some(groups) if !app.roles.is_empty() && !groups.is_empty() => found.closed.add(app),
                Some(_) => {}
            }
        }
        found
    }
}

/// The groups that give users a role in an app, each with the role.
fn role_groups(client: &Client) -> impl Iterator<Item = (&str, &'static Role)> {
    let chosen = |role: &Role| client.recipe.as_ref()?.get(&role.name).map(String::as_str);
    let roles = recipe_of(client).into_iter().flat_map(|recipe| &recipe.role);
    roles.map(move |role| (chosen(role).unwrap_or(&role.group), role))
}

/// The groups that grant a role in an app without having access to it, and the groups that have access. `None` if no
/// role is affected.
pub(super) fn roles_without_access(view: &View, id: &str, client: &Client) -> Option<(String, String)> {
    let summary = AccessSummary::for_app(view, id);
    let groups = summary.allowed_groups().filter(|groups| !groups.is_empty())?;
    let closed: BTreeSet<&str> = role_groups(client)
        .map(|(role_group, _)| role_group)
        .filter(|role_group| !groups.contains(role_group))
        .collect();
    let closed: Vec<&str> = closed.into_iter().map(|group| view.group_name(group)).collect();
    let groups: Vec<&str> = groups.into_iter().map(|group| view.group_name(group)).collect();
    (!closed.is_empty()).then(|| (closed.join(", "), groups.join(", ")))
}

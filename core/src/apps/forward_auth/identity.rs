//! Computes the headers with which forward auth identifies the signed-in user to an app.

use crate::apps::AppIdentity;
use crate::config::MAX_REMOTE_GROUPS_BYTES;
use crate::state::{Client, View};

/// What the app learns about a user. Each value is valid in an HTTP header: UTF-8 without control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteUser {
    /// `Remote-User`.
    pub user: String,
    /// `Remote-Name`.
    pub name: String,
    /// `Remote-Email`, which may be empty.
    pub email: String,
    /// `Remote-Groups`, which may be empty.
    pub groups: String,
    /// Whether some groups did not fit.
    pub lacks_groups: bool,
}

impl RemoteUser {
    /// `None` if the user does not exist.
    pub(super) fn for_user(view: &View, id: &str, client: &Client, user: &str) -> Option<RemoteUser> {
        let identity = AppIdentity::for_user(view, client, user)?;
        // An app would read a name with a comma as several groups.
        let names = || identity.groups.iter().copied().filter(|name| !name.contains(','));
        let (mut groups, lacks_groups) = join_names(names());
        // If not all groups fit, those in the app's access rule take priority.
        if lacks_groups {
            let rules = view.app_rules(id).into_iter().flatten().flat_map(|rule| rule.groups.iter().flatten());
            let required: Vec<&str> = rules.filter_map(|key| AppIdentity::group_name(view, client, key)).collect();
            let (first, others): (Vec<&str>, Vec<&str>) = names().partition(|name| required.contains(name));
            groups = join_names(first.into_iter().chain(others)).0;
        }
        // Names of users and groups cannot contain control characters.
        let printable = |text: &str| text.trim().replace(char::is_control, " ");
        let (name, email) = (printable(identity.display_name), printable(identity.email.unwrap_or_default()));
        Some(RemoteUser { user: identity.name.to_owned(), name, email, groups, lacks_groups })
    }
}

/// Joins the names that fit, and returns whether any were left out.
fn join_names<'a>(names: impl Iterator<Item = &'a str>) -> (String, bool) {
    let (mut list, mut is_truncated) = (String::with_capacity(64), false);
    for name in names {
        let comma = if list.is_empty() { "" } else { "," };
        match list.len() + comma.len() + name.len() <= MAX_REMOTE_GROUPS_BYTES {
            true => list.extend([comma, name]),
            false => is_truncated = true,
        }
    }
    (list, is_truncated)
}

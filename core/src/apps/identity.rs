//! What an app learns about a user by forward auth, LDAP or SAML.

use std::collections::BTreeSet;

use crate::compact::CollectTree;
use crate::state::{Client, Namespace, Sub, View};

/// A user as one app sees them. This is not an access check: see [`View::may_use_after`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppIdentity<'a> {
    /// The username: the original one, unless the app has `current_names`.
    pub name: &'a str,
    /// The subject identifier, which never changes and is never reused.
    pub sub: Sub,
    /// The user's full name, or else the username.
    pub display_name: &'a str,
    /// The email address, if it is verified and no other user has verified it. These protocols cannot mark an address
    /// as unverified.
    pub email: Option<&'a str>,
    /// The names of the user's groups that match the app's `token_groups`.
    pub groups: BTreeSet<&'a str>,
}

impl<'a> AppIdentity<'a> {
    /// The identity of the user with this key; `None` if the user does not exist.
    pub fn for_user(view: &'a View, client: &Client, user: &'a str) -> Option<AppIdentity<'a>> {
        let found = view.user(user)?;
        let name = view.name_for_app(Some(client), Namespace::Users, user);
        Some(AppIdentity {
            name,
            sub: found.sub,
            display_name: found.profile.name.as_deref().filter(|full| !full.trim().is_empty()).unwrap_or(name),
            email: found.profile.verified_address().filter(|address| !view.is_other_users_email(address, user)),
            groups: view
                .effective_groups(user)
                .filter_map(|group| Self::group_name(view, client, group))
                .collect_tree(),
        })
    }

    /// The subject identifier that the app with this ID receives for the user with this key. For an imported user, it
    /// can differ from [`AppIdentity::sub`].
    pub fn subject(&self, view: &View, app: &str, user: &str) -> String {
        subject_for_app(view, app, user, self.sub)
    }

    /// The name under which the app knows the group with this key; `None` if `token_groups` hides the group.
    pub fn group_name(view: &'a View, client: &Client, group: &'a str) -> Option<&'a str> {
        let name = view.name_for_app(Some(client), Namespace::Groups, group);
        (client.may_see_group(group) || client.may_see_group(name)).then_some(name)
    }
}

/// See [`AppIdentity::subject`].
pub(crate) fn subject_for_app(view: &View, app: &str, user: &str, sub: Sub) -> String {
    let own = view.former_subjects(user, sub).and_then(|former| former.by_app.get(app));
    own.cloned().unwrap_or_else(|| view.public_subject(user, sub))
}

//! The facts about a user that both administrators and the help desk see.

use symbolon_core::state::{Profile, View};
use symbolon_http::account::app_passwords::{self, AppPasswordRow};
use symbolon_http::i18n::sentence::SafeHtml;

use super::super::Console;
use super::{access_check, display_name, is_in_directory, sign_in_methods, user_page_path, user_path};

/// A user in a list.
pub(crate) struct UserLabel<'a> {
    /// The path of the user's page.
    pub(crate) page: String,
    pub(crate) name: &'a str,
    /// The original username.
    pub(crate) key: &'a str,
    pub(crate) email: Option<&'a str>,
    pub(crate) is_disabled: bool,
}

impl<'a> UserLabel<'a> {
    pub(crate) fn new(view: &'a View, key: &'a str) -> UserLabel<'a> {
        let (user, name) = (view.user(key), display_name(view, key));
        let email = user.and_then(|user| user.profile.email.as_deref());
        let email = email.filter(|email| ![name, view.user_name(key)].contains(email));
        UserLabel {
            page: user_page_path(key),
            name,
            key,
            email,
            is_disabled: user.is_some_and(|user| user.is_disabled),
        }
    }
}

/// The common part of a user's page.
pub(super) struct UserSummary<'a> {
    pub(super) name: &'a str,
    /// The original username.
    pub(super) key: &'a str,
    pub(super) profile: &'a Profile,
    pub(super) is_disabled: bool,
    /// The URL prefix of all pages about this user.
    pub(super) base: String,
    pub(super) is_in_directory: bool,
    /// Whether a link mailed to the user verifies their address.
    pub(super) is_mailed: bool,
    /// The user's sign-in methods; empty if they never signed in.
    pub(super) methods: Vec<SafeHtml<'a>>,
    /// Why the user cannot sign in although they are not disabled.
    pub(super) locked_out: Option<SafeHtml<'a>>,
    pub(super) groups: Vec<&'a str>,
    pub(super) app_passwords: Vec<AppPasswordRow<'a>>,
}

impl<'a> UserSummary<'a> {
    pub(super) async fn find(console: &'a Console, view: &'a View, key: &'a str) -> Option<UserSummary<'a>> {
        let locked_out = access_check::lockout_reason(console, view, key).await;
        let (user, is_in_directory) = (view.user(key)?, is_in_directory(view, key));
        Some(UserSummary {
            name: display_name(view, key),
            key,
            profile: user.profile,
            is_disabled: user.is_disabled,
            base: console.app.site().url_for(&user_path(key)),
            is_in_directory,
            is_mailed: !is_in_directory && console.app.link_recipient_email(key).is_some(),
            methods: sign_in_methods(console, view, key),
            locked_out,
            groups: view.groups_of(key).collect(),
            app_passwords: app_passwords::rows(&console.app.text, view, key, console.app.now()),
        })
    }
}

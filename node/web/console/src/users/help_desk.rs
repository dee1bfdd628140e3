//! A user's page as the help desk sees it. It shows no more than the admin API returns to that role.

use askama::Template;
use axum::response::Response;
use symbolon_core::state::User;
use symbolon_server_http::account::app_passwords::{self, AppPasswordRow};
use symbolon_server_http::i18n::sentence::SafeHtml;
use symbolon_server_http::pages::response::render;

use super::super::Console;
use super::super::frame::{Frame, MenuItem};
use super::{access_check, display_name, is_in_directory, sign_in_methods, user_not_found, user_path};

#[derive(Template)]
#[template(path = "console/users/help-desk.html")]
struct HelpDeskPage<'a> {
    frame: Frame,
    person: User<'a>,
    name: &'a str,
    login_name: &'a str,
    /// The URL prefix of all pages about this user.
    base: String,
    /// Whether the user's email address is verified.
    is_confirmed: bool,
    /// Whether a link mailed to the user verifies their address.
    is_mailed: bool,
    /// The user's sign-in methods; empty if they never signed in.
    ways_in: Vec<SafeHtml<'a>>,
    /// Why the user cannot sign in although they are not disabled.
    locked_out: Option<SafeHtml<'a>>,
    groups: Vec<&'a str>,
    app_passwords: Vec<AppPasswordRow<'a>>,
    /// Whether the help desk member may revoke the app passwords.
    may_revoke: bool,
    /// Why the help desk member cannot create a link for this user.
    obstacle: Option<SafeHtml<'a>>,
}

pub(super) async fn show(console: &Console, login_name: &str) -> Result<Response, Response> {
    let (view, text) = (console.view(), &console.app.text.helping);
    let user = view.user(login_name).ok_or_else(|| user_not_found(login_name))?;
    let obstacle = match user.is_disabled {
        true => Some(text.disabled()),
        false if !view.may_let_in(&console.session.user, login_name) => Some(text.only_administrators()),
        false => is_in_directory(&view, login_name).then(|| text.in_directory()),
    };
    let frame = console.frame(MenuItem::People, "");
    Ok(render(&HelpDeskPage {
        name: display_name(&view, login_name),
        login_name,
        base: frame.url_for(&user_path(login_name)),
        is_confirmed: user.profile.email_verified == Some(true),
        is_mailed: !is_in_directory(&view, login_name) && console.app.link_recipient_email(login_name).is_some(),
        locked_out: access_check::lockout_reason(console, &view, login_name).await,
        ways_in: sign_in_methods(console, &view, login_name),
        groups: view.groups_of(login_name).map(|group| view.group_name(group)).collect(),
        app_passwords: app_passwords::rows(&console.app.text, &view, login_name, console.app.now()),
        may_revoke: view.may_let_in(&console.session.user, login_name),
        obstacle,
        person: user,
        frame,
    }))
}

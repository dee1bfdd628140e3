//! A user's page as the help desk sees it. It shows no more than the admin API returns to that role.

use askama::Template;
use axum::response::Response;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::response::render;

use super::super::Console;
use super::super::frame::{Frame, MenuItem};
use super::summary::UserSummary;
use super::user_not_found;

#[derive(Template)]
#[template(path = "console/users/help-desk.html")]
struct HelpDeskPage<'a> {
    frame: Frame,
    user: UserSummary<'a>,
    /// Whether the help desk member may revoke the app passwords.
    may_revoke: bool,
    /// Why the help desk member cannot create a link for this user.
    obstacle: Option<SafeHtml<'a>>,
}

pub(super) async fn show(console: &Console, login_name: &str) -> Result<Response, Response> {
    let (view, text) = (console.view(), &console.app.text.helping);
    let user = UserSummary::find(console, &view, login_name).await.ok_or_else(|| user_not_found(login_name))?;
    let may_revoke = view.may_let_in(&console.session.user, login_name);
    let obstacle = match user.is_disabled {
        true => Some(text.disabled()),
        false if !may_revoke => Some(text.only_administrators()),
        false => user.is_in_directory.then(|| text.in_directory()),
    };
    Ok(render(&HelpDeskPage { frame: console.frame(MenuItem::People, ""), user, may_revoke, obstacle }))
}

//! The console pages for invitation and reset links: the confirmation before a link is created, and the page that
//! shows it once. The help desk can also create links.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::admin::EditTarget;
use symbolon_core::login::LinkPurpose;
use symbolon_core::request::Receipt;
use symbolon_server_http::admin::{IssuedLink, create_password_link};
use symbolon_server_http::commit::Admin;
use symbolon_server_http::edit_form::{self, SaveAttempt, Snapshot};
use symbolon_server_http::i18n::sentence::SafeHtml;
use symbolon_server_http::middleware::read::{self, PathParams};
use symbolon_server_http::pages::launch_url::is_loopback;
use symbolon_server_http::pages::problem::problem_page;
use symbolon_server_http::pages::response::{reject_form, render, see_other};

use super::super::confirmation::ConfirmActionPage;
use super::super::frame::{Frame, MenuItem};
use super::super::replication_status::{self, ReplicationStatus};
use super::super::{Console, address};
use super::{display_name, sign_in_methods, user_not_found, user_page_path, user_path};

/// The page that shows a new invitation or reset link, which is a secret.
#[derive(Template)]
#[template(path = "console/users/link.html")]
struct NewLinkPage<'a> {
    frame: Frame,
    name: &'a str,
    user: &'a str,
    page: String,
    /// `None` for a help desk member if the link was emailed.
    link: Option<&'a str>,
    until: SafeHtml<'a>,
    mailed_to: Option<&'a str>,
    /// The page for changing the public address, if the link points to a loopback address.
    address_page: Option<String>,
    /// The nodes to which the new user has replicated; `None` if nothing changed, or in a single-node cluster.
    held: Option<ReplicationStatus>,
}

pub(super) async fn show_confirmation(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    authorize(&console, &name)?;
    Ok(render(&confirmation_page(&console, &name, String::new())?))
}

pub(super) async fn submit(console: Console, PathParams(name): PathParams, request: Request) -> Response {
    // The request needs no body.
    let form = read::form(request.into_body()).await.unwrap_or_default();
    let (object, save) = (EditTarget::User(name.clone()), |edit| create(&console, &name, edit));
    edit_form::submit(&console.app, &form, object, |view| Some(Snapshot::for_user(view, &name)), save).await
}

async fn create(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    let is_new = sign_in_methods(console, &console.view(), name).is_empty();
    let purpose = if is_new { LinkPurpose::Invitation } else { LinkPurpose::Reset };
    let admin = Admin::from_session(&console.session);
    match edit
        .commit(|unchanged| {
            create_password_link(&console.app, admin.with_precondition(unchanged), name, purpose, true)
        })
        .await
    {
        Ok(issued) => Ok(show_link(console, name, &issued, None)),
        Err(error) if error.status == 400 || error.error == "conflict" => {
            authorize(console, name)?;
            let problem = error.field_message(&["link"]).unwrap_or(&error.message);
            Ok(reject_form(&confirmation_page(console, name, console.app.text.localize_text(problem).into_owned())?))
        }
        Err(error) => Err(error.into_response()),
    }
}

/// Creates the invitation link for a user who has just been added.
pub(super) async fn invite_new_user(console: &Console, user: &str, receipt: &Receipt) -> Response {
    match create_password_link(
        &console.app,
        Admin::from_session(&console.session),
        user,
        LinkPurpose::Invitation,
        true,
    )
    .await
    {
        Ok(issued) => show_link(console, user, &issued, Some(receipt)),
        // The user was created anyway, and their page has a button that makes another link.
        Err(error) => {
            tracing::warn!(
                error = error.message,
                "the user was created, but the invitation link could not be created"
            );
            see_other(&console.app.site().url_for(&user_page_path(user)))
        }
    }
}

/// Rejects a help desk member who may not create a link for this user.
fn authorize(console: &Console, name: &str) -> Result<(), Response> {
    let view = console.view();
    if view.may_let_in(&console.session.user, name) {
        return Ok(());
    }
    let (text, page) = (&console.app.text.helping, console.app.site().url_for("/ui/people"));
    Err(problem_page(
        &console.app,
        StatusCode::FORBIDDEN,
        text.not_by_you(display_name(&view, name)),
        text.not_by_you_lead(page),
    ))
}

fn confirmation_page<'a>(
    console: &'a Console,
    user: &str,
    problem: String,
) -> Result<ConfirmActionPage<'a>, Response> {
    let (view, site, text) = (console.view(), console.app.site(), &console.app.text.person_questions);
    if view.user(user).is_none() {
        return Err(user_not_found(user));
    }
    let name = display_name(&view, user);
    let (headline, lead) = match sign_in_methods(console, &view, user).is_empty() {
        true => (text.invite(name), text.invite_lead()),
        false => (text.link(name), text.link_lead()),
    };
    Ok(ConfirmActionPage {
        warning: None,
        basis: Snapshot::for_user(&view, user).baseline(),
        frame: console.frame(MenuItem::People, ""),
        headline,
        points: vec![lead],
        last: text.link_end(),
        button: text.make_link(),
        is_final: false,
        address: site.url_for(&format!("{}/link", user_path(user))),
        back: site.url_for(&user_page_path(user)),
        problem,
    })
}

pub(super) fn show_link(
    console: &Console,
    user: &str,
    IssuedLink { address, expires, mailed_to }: &IssuedLink,
    receipt: Option<&Receipt>,
) -> Response {
    let (view, frame) = (console.view(), console.frame(MenuItem::People, ""));
    let pending = receipt.map(|receipt| replication_status::encode_pending_nodes(&view, receipt));
    render(&NewLinkPage {
        name: display_name(&view, user),
        user,
        page: user_page_path(user),
        link: address.as_deref().map(String::as_str),
        until: frame.time(*expires),
        mailed_to: mailed_to.as_deref(),
        address_page: is_loopback(&view.config.issuer).then(|| frame.url_for(address::PAGE)),
        held: pending.filter(|_| frame.has_peers).map(|pending| ReplicationStatus::from_url_param(&view, &pending)),
        frame,
    })
}

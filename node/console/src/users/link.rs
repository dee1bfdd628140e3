//! The console pages for invitation, reset and enrollment links: the confirmation before a link is created, and the
//! page that shows it once. The help desk can create the first two kinds.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::admin::EditTarget;
use symbolon_core::login::LinkPurpose;
use symbolon_core::request::Receipt;
use symbolon_http::admin::enrolment::enrolment_link_for;
use symbolon_http::admin::{IssuedLink, create_password_link};
use symbolon_http::edit_form::{self, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render, see_other};

use super::super::confirmation::ConfirmActionPage;
use super::super::frame::{Frame, MenuItem};
use super::super::replication_status::{self, ReplicationStatus};
use super::super::{Console, address, api_tokens};
use super::actions::user_confirmation;
use super::wording::console_message;
use super::{display_name, sign_in_methods, user_page_path};

#[derive(Clone, Copy, PartialEq, Eq)]
enum LinkKind {
    /// An invitation or, if the user has a sign-in method, a password reset.
    Password,
    /// Lets the user set up the second factor that a policy requires.
    Enrollment,
}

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
    Ok(render(&confirmation_page(&console, &name, LinkKind::Password, String::new())?))
}

pub(super) async fn confirm_enrollment(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    Ok(render(&confirmation_page(&console, &name, LinkKind::Enrollment, String::new())?))
}

pub(super) async fn submit(console: Console, PathParams(name): PathParams, request: Request) -> Response {
    submit_form(&console, &name, LinkKind::Password, request).await
}

pub(super) async fn submit_enrollment(console: Console, PathParams(name): PathParams, request: Request) -> Response {
    submit_form(&console, &name, LinkKind::Enrollment, request).await
}

async fn submit_form(console: &Console, name: &str, kind: LinkKind, request: Request) -> Response {
    // The request needs no body.
    let form = read::form(request.into_body()).await.unwrap_or_default();
    let (object, save) = (EditTarget::User(name.to_owned()), |edit| create(console, name, kind, edit));
    edit_form::submit(&console.app, &form, object, |view| Some(Snapshot::for_user(view, name)), save).await
}

async fn create(console: &Console, name: &str, kind: LinkKind, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    let (app, admin) = (&console.app, console.admin());
    let is_new = sign_in_methods(console, &console.view(), name).is_empty();
    let purpose = if is_new { LinkPurpose::Invitation } else { LinkPurpose::Reset };
    let issued = match kind {
        LinkKind::Password => {
            edit.commit(|basis| create_password_link(app, admin.with_precondition(basis), name, purpose, true)).await
        }
        LinkKind::Enrollment => {
            edit.commit(|basis| enrolment_link_for(app, admin.with_precondition(basis), name)).await
        }
    };
    match issued {
        Ok(issued) => Ok(show_link(console, name, &issued, None)),
        Err(error) if error.status == 400 || error.error == "conflict" => {
            let problem = console_message(&app.text, error.problem());
            Ok(reject_form(&confirmation_page(console, name, kind, problem.to_plain_text())?))
        }
        Err(error) => Err(error.into_response()),
    }
}

/// Creates the invitation link for a user who has just been added.
pub(super) async fn invite_new_user(console: &Console, user: &str, receipt: &Receipt) -> Response {
    match create_password_link(&console.app, console.admin(), user, LinkPurpose::Invitation, true).await {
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
    kind: LinkKind,
    problem: String,
) -> Result<ConfirmActionPage<'a>, Response> {
    if kind == LinkKind::Password {
        authorize(console, user)?;
    }
    let (view, text, enrollment) = (console.view(), &console.app.text.person_questions, &console.app.text.enrolment);
    let name = display_name(&view, user);
    let (action, headline, lead, last) = match kind {
        LinkKind::Enrollment => (
            "enrollment-link",
            enrollment.create_link_for(name),
            enrollment.create_link_lead(),
            enrollment.create_link_end(),
        ),
        LinkKind::Password if sign_in_methods(console, &view, user).is_empty() => {
            ("link", text.invite(name), text.invite_lead(), text.link_end())
        }
        LinkKind::Password => ("link", text.link(name), text.link_lead(), text.link_end()),
    };
    let mut points = vec![lead];
    if kind == LinkKind::Password && !sign_in_methods(console, &view, user).is_empty() {
        points.extend(api_tokens::reset_link_warning(console, &view, user));
    }
    user_confirmation(console, &view, user, action, (headline, points, last, text.make_link()), problem)
}

fn show_link(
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

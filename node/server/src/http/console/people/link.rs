//! Invitation and reset links: the confirmation before a link is made, and the page that shows it once. Helpers make
//! links, too.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::admin::Editable;
use symbolon_core::ask::Receipt;
use symbolon_core::login::LinkPurpose;

use super::super::apps::is_loopback;
use super::super::frame::{Frame, Here};
use super::super::held::{self, Held};
use super::super::question::QuestionPage;
use super::super::{Console, address};
use super::{below, called, nobody, page_of, ways_in};
use crate::http::admin::{Admin, MadeLink, link_for};
use crate::http::edit_form::{self, Edit, Snapshot};
use crate::http::login::people::{again, go, render, stop};
use crate::http::middleware::read::{self, Named};
use crate::i18n::Words;

/// The page that shows a new invitation or reset link, which is a secret.
#[derive(Template)]
#[template(path = "console/people/link.html")]
struct NewLinkPage<'a> {
    frame: Frame,
    name: &'a str,
    user: &'a str,
    page: String,
    /// `None` for a helper, if the link went by mail.
    link: Option<&'a str>,
    until: Words<'a>,
    mailed_to: Option<&'a str>,
    /// The page for changing the public address, if the link points to a loopback address.
    address_page: Option<String>,
    /// The nodes that hold the new user; `None` if nothing was changed, or where there are no other nodes.
    held: Option<Held>,
}

pub(super) async fn ask(console: Console, Named(name): Named) -> Result<Response, Response> {
    judge(&console, &name)?;
    Ok(render(&question(&console, &name, String::new())?))
}

pub(super) async fn make(console: Console, Named(name): Named, request: Request) -> Response {
    // The request needs no body.
    let form = read::form(request.into_body()).await.unwrap_or_default();
    let (object, save) = (Editable::User(name.clone()), |edit| create(&console, &name, edit));
    edit_form::submit(&console.app, &form, object, |view| Some(Snapshot::of_user(view, &name)), save).await
}

async fn create(console: &Console, name: &str, edit: Arc<Edit>) -> Result<Response, Response> {
    let is_new = ways_in(console, &console.view(), name).is_empty();
    let purpose = if is_new { LinkPurpose::Invitation } else { LinkPurpose::Reset };
    let admin = Admin::of(&console.session);
    match edit.commit(|unchanged| link_for(&console.app, admin.provided(unchanged), name, purpose, true)).await {
        Ok(made) => Ok(show(console, name, &made, None)),
        Err(error) if error.status == 400 || error.error == "conflict" => {
            judge(console, name)?;
            let problem = error.message.strip_prefix("link: ").unwrap_or(&error.message);
            Ok(again(&question(console, name, console.app.text.say(problem).into_owned())?))
        }
        Err(error) => Err(error.into_response()),
    }
}

/// Makes a link for somebody who was added just now.
pub(super) async fn welcome(console: &Console, user: &str, receipt: &Receipt) -> Response {
    match link_for(&console.app, Admin::of(&console.session), user, LinkPurpose::Invitation, true).await {
        Ok(made) => show(console, user, &made, Some(receipt)),
        // The person was created anyway, and their page has a button that makes another link.
        Err(error) => {
            tracing::warn!(
                error = error.message,
                "the user was created, but the invitation link could not be created"
            );
            go(&console.app.site().at(&page_of(user)))
        }
    }
}

/// Refuses a helper who may not make a link for this person.
fn judge(console: &Console, name: &str) -> Result<(), Response> {
    let view = console.view();
    if view.may_let_in(&console.session.user, name) {
        return Ok(());
    }
    let (text, page) = (&console.app.text.helping, console.app.site().at("/ui/people"));
    Err(stop(&console.app, StatusCode::FORBIDDEN, text.not_by_you(called(&view, name)), text.not_by_you_lead(page)))
}

fn question<'a>(console: &'a Console, user: &str, problem: String) -> Result<QuestionPage<'a>, Response> {
    let (view, site, text) = (console.view(), console.app.site(), &console.app.text.person_questions);
    if view.user(user).is_none() {
        return Err(nobody(user));
    }
    let name = called(&view, user);
    let (headline, lead) = match ways_in(console, &view, user).is_empty() {
        true => (text.invite(name), text.invite_lead()),
        false => (text.link(name), text.link_lead()),
    };
    Ok(QuestionPage {
        warning: None,
        basis: Snapshot::of_user(&view, user).basis(),
        frame: console.frame(Here::People, ""),
        headline,
        points: vec![lead],
        last: text.link_end(),
        button: text.make_link(),
        is_final: false,
        address: site.at(&format!("{}/link", below(user))),
        back: site.at(&page_of(user)),
        problem,
    })
}

pub(super) fn show(
    console: &Console,
    user: &str,
    MadeLink { address, expires, mailed_to }: &MadeLink,
    receipt: Option<&Receipt>,
) -> Response {
    let (view, frame) = (console.view(), console.frame(Here::People, ""));
    let lacks = receipt.map(|receipt| held::lacking(&view, receipt));
    render(&NewLinkPage {
        name: called(&view, user),
        user,
        page: page_of(user),
        link: address.as_deref().map(String::as_str),
        until: frame.time(*expires),
        mailed_to: mailed_to.as_deref(),
        address_page: is_loopback(&view.config.issuer).then(|| frame.at(address::PAGE)),
        held: lacks.filter(|_| frame.has_peers).map(|lacks| Held::read(&view, &lacks)),
        frame,
    })
}

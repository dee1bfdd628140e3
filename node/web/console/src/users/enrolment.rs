//! The console page on which an administrator creates an enrolment link, which lets a user set up the second factor
//! that a policy requires.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::EditTarget;
use symbolon_server_http::admin::enrolment::enrolment_link_for;
use symbolon_server_http::commit::Admin;
use symbolon_server_http::edit_form::{self, SaveAttempt, Snapshot};
use symbolon_server_http::middleware::read::{self, PathParams};
use symbolon_server_http::pages::response::{reject_form, render};

use super::super::Console;
use super::super::confirmation::ConfirmActionPage;
use super::super::frame::MenuItem;
use super::{display_name, link, user_not_found, user_page_path, user_path};

pub(super) async fn show_confirmation(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    Ok(render(&confirmation_page(&console, &name, String::new())?))
}

pub(super) async fn submit(console: Console, PathParams(name): PathParams, request: Request) -> Response {
    // The request needs no body.
    let form = read::form(request.into_body()).await.unwrap_or_default();
    let (object, save) = (EditTarget::User(name.clone()), |edit| create(&console, &name, edit));
    edit_form::submit(&console.app, &form, object, |view| Some(Snapshot::for_user(view, &name)), save).await
}

async fn create(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    let admin = Admin::from_session(&console.session);
    match edit.commit(|unchanged| enrolment_link_for(&console.app, admin.with_precondition(unchanged), name)).await {
        Ok(issued) => Ok(link::show_link(console, name, &issued, None)),
        Err(error) if error.status == 400 || error.error == "conflict" => {
            let problem = error.field_message(&["link"]).unwrap_or(&error.message);
            Ok(reject_form(&confirmation_page(console, name, console.app.text.localize_text(problem).into_owned())?))
        }
        Err(error) => Err(error.into_response()),
    }
}

fn confirmation_page<'a>(
    console: &'a Console,
    user: &str,
    problem: String,
) -> Result<ConfirmActionPage<'a>, Response> {
    let (view, site, text) = (console.view(), console.app.site(), &console.app.text);
    if view.user(user).is_none() {
        return Err(user_not_found(user));
    }
    Ok(ConfirmActionPage {
        warning: None,
        basis: Snapshot::for_user(&view, user).baseline(),
        frame: console.frame(MenuItem::People, ""),
        headline: text.enrolment.create_link_for(display_name(&view, user)),
        points: vec![text.enrolment.create_link_lead()],
        last: text.enrolment.create_link_end(),
        button: text.person_questions.make_link(),
        is_final: false,
        address: site.url_for(&format!("{}/enrollment-link", user_path(user))),
        back: site.url_for(&user_page_path(user)),
        problem,
    })
}

//! The confirmation before an enrolment link is created. Only administrators create these links.

use axum::response::{IntoResponse, Response};

use super::super::Console;
use super::super::frame::Here;
use super::super::question::QuestionPage;
use super::{below, called, link, nobody, page_of};
use crate::http::admin::Admin;
use crate::http::admin::enrolment::enrolment_link_for;
use crate::http::login::people::{again, render};
use crate::http::middleware::read::Named;

pub(super) async fn ask(console: Console, Named(name): Named) -> Result<Response, Response> {
    Ok(render(&question(&console, &name, String::new())?))
}

pub(super) async fn make(console: Console, Named(name): Named) -> Result<Response, Response> {
    match enrolment_link_for(&console.app, Admin::of(&console.session), &name).await {
        Ok(made) => Ok(link::show(&console, &name, &made, None)),
        Err(error) if error.status == 400 => {
            let problem = error.message.strip_prefix("link: ").unwrap_or(&error.message);
            Ok(again(&question(&console, &name, console.app.text.say(problem).into_owned())?))
        }
        Err(error) => Err(error.into_response()),
    }
}

fn question<'a>(console: &'a Console, user: &str, problem: String) -> Result<QuestionPage<'a>, Response> {
    let (view, site, text) = (console.view(), console.app.site(), &console.app.text);
    if view.user(user).is_none() {
        return Err(nobody(user));
    }
    Ok(QuestionPage {
        frame: console.frame(Here::People, ""),
        headline: text.enrolment.create_link_for(called(&view, user)),
        points: vec![text.enrolment.create_link_lead()],
        last: text.enrolment.create_link_end(),
        button: text.person_questions.make_link(),
        is_final: false,
        address: site.at(&format!("{}/enrollment-link", below(user))),
        back: site.at(&page_of(user)),
        problem,
    })
}

//! The page "Finish your change", which shows a console or account form that a sign-in interrupted, and offers to submit
//! it. The form's own route authorizes it then, like any other request.

mod fields;
mod titles;

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery};
use axum::response::Response;
use hyper::HeaderMap;
use symbolon_core::login::InterruptedForm;
use symbolon_core::state::{Client, View};
use symbolon_http::i18n::{SafeHtml, Texts};
use symbolon_http::login::interrupted_form::{PAGE_PATH, restore};
use symbolon_http::middleware::routing::{Routes, get};
use symbolon_http::pages::response::render;
use symbolon_http::pages::{PageContext, Site};

use self::fields::Entry;

pub fn resume_routes() -> Routes {
    Routes::new().route(PAGE_PATH, get(show))
}

#[derive(Template)]
#[template(path = "resume.html")]
struct ResumePage<'a> {
    site: Site,
    form: &'a InterruptedForm,
    title: Option<SafeHtml<'a>>,
    entries: Vec<Entry<'a>>,
}

/// Describes one form in the words of its page.
struct FormDescriber<'a> {
    text: &'a Texts,
    /// The state in which names are looked up. `None` unless the user is an administrator, because any user can submit
    /// a form that names an object which they may not see.
    view: Option<&'a View>,
    /// The decoded segments of the form's path, after `/ui/`.
    path: Vec<&'a str>,
}

impl FormDescriber<'_> {
    fn user(&self, key: &str) -> String {
        self.view.map_or(key, |view| view.user_name(key)).to_owned()
    }

    fn group(&self, key: &str) -> String {
        self.view.map_or(key, |view| view.group_name(key)).to_owned()
    }

    fn app(&self, id: &str) -> String {
        self.view.and_then(|view| view.get::<Client>(id)).map_or(id, |client| &client.name).to_owned()
    }
}

async fn show(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Response> {
    let (session, form) = restore(&app, peer, &query.unwrap_or_default(), &headers).await?;
    let view = app.handle.view();

    let path = form.action.split('?').next().unwrap_or_default().split('/').skip(2);
    let segments = Vec::from_iter(path.map(|part| percent_encoding::percent_decode_str(part).decode_utf8_lossy()));
    let describer = FormDescriber {
        text: &app.text,
        view: view.is_admin(&session.user).then_some(&**view),
        path: segments.iter().map(|segment| &**segment).collect(),
    };
    let title = describer.title();
    let entries = describer.entries(&form);
    Ok(render(&ResumePage { site: app.site(), form: &form, title, entries }))
}

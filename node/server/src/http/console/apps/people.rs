//! The people who use an app: it holds a refresh token for them, or has their consent. An index finds them, so no page
//! reads all users.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::ask::Receipt;
use symbolon_core::state::{AppIndex, Client, View};
use symbolon_core::time::Wall;

use super::delete::further;
use super::settings::none;
use super::start::segment;
use super::{Console, Frame};
use crate::http::App;
use crate::http::console::kept::{CachedIndex, Index};
use crate::http::console::line::url_safe;
use crate::http::console::people::{called, page_of};
use crate::http::middleware::read::{self, Named};
use crate::i18n::Words;

/// People on one page.
const PAGE: usize = 20;

/// The index of who uses which app, built on demand.
pub(in crate::http) type Uses = CachedIndex<AppIndex>;

impl Index for AppIndex {
    const IS_RENEWED: bool = true;

    fn of(view: &View, now: Wall) -> AppIndex {
        AppIndex::of(view, now)
    }

    fn keep_up(&mut self, view: &View, now: Wall) {
        self.keep_up(view, now);
    }

    fn place(app: &App) -> &Uses {
        &app.uses
    }
}

/// People who use an app, a page at a time.
pub(super) struct Using {
    pub(super) people: Vec<AppUserRow>,
    pub(super) count: usize,
    /// The time of the latest sign-in at the app.
    pub(super) latest: Option<Words<'static>>,
    pub(super) is_first: bool,
    /// The link to the next page of people.
    pub(super) next: Option<String>,
}

pub(super) struct AppUserRow {
    pub(super) login_name: String,
    pub(super) name: String,
    pub(super) page: String,
    /// When the person last signed in at the app or gave it consent.
    pub(super) latest: Words<'static>,
}

impl Using {
    /// Lists the app's users after the given login name. `None` while the index is being built.
    pub(super) fn find(
        console: &Console,
        view: &View,
        (id, client): (&str, &Client),
        frame: &Frame,
        after: &str,
    ) -> Option<Using> {
        let (now, further) = (console.app.now(), further(view, id, client));
        let clients: Vec<&str> = further.iter().map(String::as_str).chain([id]).collect();
        let (mut found, count, latest) = console.app.uses.with(&console.app, view, |index| {
            let found = index.people_of((view, now), &clients, after, PAGE + 1);
            (found, index.count(&clients), index.latest(&clients))
        })?;
        let has_more = found.len() > PAGE;
        found.truncate(PAGE);
        let next = found.last().filter(|_| has_more);
        let next =
            next.map(|last| frame.at(&format!("/ui/apps/{}/people?after={}#people", segment(id), url_safe(last))));
        let person = |user: &str| {
            let latest = clients.iter().filter_map(|client| Some(view.access_of(user, client, now)?.latest)).max()?;
            let (name, page) = (called(view, user).to_owned(), page_of(user));
            Some(AppUserRow { login_name: user.to_owned(), name, page, latest: frame.time(latest) })
        };
        let people = found.iter().filter_map(|user| person(user)).collect();
        Some(Using { people, count, latest: latest.map(|at| frame.time(at)), is_first: after.is_empty(), next })
    }
}

/// Revokes the app's access to one person's account, in the same way as `symbolon session end`.
pub(super) async fn end(console: Console, Named(id): Named, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return Ok(none(&console)) };
    let user = form.get("end").filter(|user| view.user(user).is_some());
    let mut last = Receipt::default();
    for client in further(&view, &id, client).into_iter().chain([id.clone()]) {
        let Some(user) = user else { break };
        last = console.revoke_access(user.to_owned(), client).await?;
    }
    Ok(console.done(&format!("/ui/apps/{}", segment(&id)), "ended", &last))
}

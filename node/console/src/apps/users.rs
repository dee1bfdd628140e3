//! Lists an app's users: those for whom it has a refresh token or consent. An index finds them, so that no page reads
//! all users.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::request::Receipt;
use symbolon_core::state::{AppIndex, Client, View};
use symbolon_core::time::Wall;
use symbolon_http::app::App;
use symbolon_http::app::component::Component;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::limit::BucketHashKey;
use symbolon_http::middleware::read::{self, PathParams};

use super::delete::additional_clients;
use super::launch_url::path_segment;
use super::settings::app_not_found;
use crate::Console;
use crate::audit_format::encode_path_segment;
use crate::cached_index::{CachedIndex, Index};
use crate::frame::Frame;
use crate::users::{display_name, user_page_path};

/// The number of users per page.
const PAGE_SIZE: usize = 20;

/// The index of who uses which app, built on demand.
pub(crate) type AppUsageIndex = CachedIndex<AppIndex>;

impl Component for AppUsageIndex {
    fn new(_: BucketHashKey) -> AppUsageIndex {
        AppUsageIndex::default()
    }
}

impl Index for AppIndex {
    const NEEDS_REBUILDS: bool = true;

    fn build(view: &View, now: Wall) -> AppIndex {
        AppIndex::from_view(view, now)
    }

    fn catch_up(&mut self, view: &View, now: Wall) {
        self.update(view, now);
    }

    fn cache(app: &App) -> &AppUsageIndex {
        app.component::<AppUsageIndex>()
    }
}

/// One page of an app's users.
pub(super) struct AppUsers {
    pub(super) people: Vec<AppUserRow>,
    pub(super) count: usize,
    /// The time of the latest sign-in at the app.
    pub(super) latest: Option<SafeHtml<'static>>,
    pub(super) is_first: bool,
    /// The link to the next page of users.
    pub(super) next: Option<String>,
}

pub(super) struct AppUserRow {
    pub(super) login_name: String,
    pub(super) name: String,
    pub(super) page: String,
    /// When the user last signed in to the app or gave it consent.
    pub(super) latest: SafeHtml<'static>,
}

impl AppUsers {
    /// Lists the app's users after the given login name. `None` while the index is being built.
    pub(super) fn find(
        console: &Console,
        view: &View,
        (id, client): (&str, &Client),
        frame: &Frame,
        after: &str,
    ) -> Option<AppUsers> {
        let (now, additional) = (console.app.now(), additional_clients(view, id, client));
        let clients: Vec<&str> = additional.iter().map(String::as_str).chain([id]).collect();
        let (mut found, count, latest) =
            console.app.component::<AppUsageIndex>().with_index(&console.app, view, |index| {
                // One extra user shows whether there is a next page.
                let found = index.users_of((view, now), &clients, after, PAGE_SIZE + 1);
                (found, index.count_users(&clients), index.latest_sign_in(&clients))
            })?;
        let has_more = found.len() > PAGE_SIZE;
        found.truncate(PAGE_SIZE);
        let next = found.last().filter(|_| has_more);
        let next = next.map(|last| {
            frame.url_for(&format!("/ui/apps/{}/people?after={}#people", path_segment(id), encode_path_segment(last)))
        });
        let user_row = |user: &str| {
            let latest = clients.iter().filter_map(|client| Some(view.access_of(user, client, now)?.latest)).max()?;
            let (name, page) = (display_name(view, user).to_owned(), user_page_path(user));
            Some(AppUserRow { login_name: user.to_owned(), name, page, latest: frame.time(latest) })
        };
        let rows = found.iter().filter_map(|user| user_row(user)).collect();
        Some(AppUsers {
            people: rows,
            count,
            latest: latest.map(|at| frame.time(at)),
            is_first: after.is_empty(),
            next,
        })
    }
}

/// Revokes the app's access to one user's account, in the same way as `symbolon session end`.
pub(super) async fn revoke(
    console: Console,
    PathParams(id): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return Ok(app_not_found(&console)) };
    let user = form.get("end").filter(|user| view.user(user).is_some());
    let mut last = Receipt::default();
    for client in additional_clients(&view, &id, client).into_iter().chain([id.clone()]) {
        let Some(user) = user else { break };
        last = console.revoke_access(user.to_owned(), client).await?;
    }
    Ok(console.redirect_with_notice(&format!("/ui/apps/{}", path_segment(&id)), "ended", &last))
}

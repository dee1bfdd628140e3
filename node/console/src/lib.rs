//! The pages under `/ui/`: the console for administrators, the user list for the help desk, and each user's app list.
//! Each page has one source file and a template, and makes its changes through the same core request as the matching
//! CLI command.

// Only `symbolon-server` uses this crate.
#![allow(missing_docs)]
#![allow(clippy::result_large_err, reason = "the error is the page that a browser gets instead, once for a request")]

mod access_review;
mod address;
mod advanced;
mod api_tokens;
mod apps;
mod audit;
mod audit_export;
mod audit_format;
mod cached_index;
mod chunked_body;
mod claims;
mod cluster;
mod confirmation;
mod conflicts;
mod form_status;
mod frame;
mod group;
mod groups;
mod home;
mod message_html;
mod my_apps;
mod rename;
mod replication_status;
mod resume;
mod routing;
mod scim_source;
mod search;
mod settings;
mod users;
mod webhooks;

use std::net::SocketAddr;
use std::sync::Arc;

use arc_swap::Guard;
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::response::{IntoResponse, Response};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use symbolon_core::admin::{EditTarget, EndAppAccess, Precondition, Principal, SetMembership};
use symbolon_core::login::Session;
use symbolon_core::oauth::RevokeConsent;
use symbolon_core::request::{Actor, Question, Receipt, Refusal};
use symbolon_core::state::View;
use symbolon_http::app::App;
use symbolon_http::commit::confirmation::RequestConfirmations;
use symbolon_http::commit::requirement::Requirement;
use symbolon_http::commit::{self, Admin};
use symbolon_http::edit_form::SaveAttempt;
use symbolon_http::middleware::error;
use symbolon_http::middleware::origin::SameOrigin;
use symbolon_http::middleware::read::WaitParams;
use symbolon_http::middleware::routing::Routes;
use symbolon_http::pages::PageContext;
use symbolon_http::pages::problem::{problem_page, unavailable_page};
use symbolon_http::pages::response::see_other;
use symbolon_http::session::{from_cookie, sign_in_and_return};
use symbolon_http::{avatar, glyph, icon};

use self::form_status::Unavailability;
use self::frame::{Frame, MenuItem};
pub use self::resume::resume_routes;
pub use self::users::users_csv;

pub fn routes() -> Routes {
    routing::Routes::new()
        .merge(home::routes())
        .merge(cluster::routes())
        .merge(conflicts::routes())
        .merge(audit::routes())
        .merge(audit_export::routes())
        .merge(advanced::routes())
        .merge(address::routes())
        .merge(webhooks::routes())
        .merge(settings::routes())
        .merge(api_tokens::routes())
        .merge(scim_source::routes())
        .merge(users::routes())
        .merge(groups::routes())
        .merge(group::routes())
        .merge(rename::routes())
        .merge(apps::routes())
        .merge(access_review::routes())
        .merge(my_apps::routes())
        .merge(search::routes())
        .into_inner()
}

/// A user who meets the route's [`Requirement`]. Users without a session sign in first, and come back.
pub(crate) struct ConsoleUser {
    pub(crate) app: PageContext,
    pub(crate) session: Session,
    /// The page that was asked for.
    path: String,
    /// The requested path with its query string, to return to after a sign-in.
    address: String,
    unavailability: Unavailability,
    confirmations: RequestConfirmations,
}

/// A signed-in user on a page for administrators or the help desk.
pub(crate) struct Console(ConsoleUser);

impl std::ops::Deref for Console {
    type Target = ConsoleUser;

    fn deref(&self) -> &ConsoleUser {
        &self.0
    }
}

impl FromRequestParts<Arc<App>> for ConsoleUser {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<ConsoleUser, Response> {
        if !matches!(parts.method, Method::GET | Method::HEAD) {
            SameOrigin::from_request_parts(parts, app).await.map_err(IntoResponse::into_response)?;
        }
        let pages = PageContext::new(app, &parts.headers, &parts.uri);
        let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip().to_string());
        let path = match parts.uri.path() {
            "/" | "/ui" => "/ui/",
            path => path,
        };
        let path = path.to_owned();
        let address = parts.uri.query().map_or_else(|| path.clone(), |query| format!("{path}?{query}"));
        match from_cookie(app, &parts.headers, peer.unwrap_or_default()).await {
            Ok(session) => {
                if app.handle.view().is_admin(&session.user) {
                    cluster::monitor_cluster(app).await;
                    app.component::<users::UserSearchIndex>().prepare(app);
                }
                let unavailability = parts.extensions.get().cloned().unwrap_or_default();
                let confirmations = parts.extensions.get().cloned().unwrap_or_default();
                let viewer = ConsoleUser { app: pages, session, path, address, unavailability, confirmations };
                // A route that declares no requirement fails closed: it needs an administrator who signed in
                // recently.
                viewer
                    .require(parts.extensions.get().copied().unwrap_or(Requirement::CHANGE.with_fresh_sign_in()))
                    .map(|()| viewer)
            }
            Err(error) if error.status == 401 => Err(sign_in_and_return(&pages, &address)),
            Err(other) => Err(unavailable_page(&pages, &other.message)),
        }
    }
}

impl FromRequestParts<Arc<App>> for Console {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Console, Response> {
        ConsoleUser::from_request_parts(parts, app).await.map(Console)
    }
}

impl ConsoleUser {
    pub(crate) fn view(&self) -> Guard<Arc<View>> {
        self.app.handle.view()
    }

    /// The user as the caller of a change, with the side effects that their form confirms.
    fn admin(&self) -> Admin {
        Admin::from_session(&self.session).with_confirmations(self.confirmations.clone())
    }

    /// Like [`ConsoleUser::admin`], if the user is an administrator now.
    fn authorized_admin(&self, path: &str) -> Result<Admin, error::ApiError> {
        Ok(Admin::authorize(&self.app, &self.session, path)?.with_confirmations(self.confirmations.clone()))
    }

    fn is_admin(&self) -> bool {
        self.view().is_admin(&self.session.user)
    }

    fn is_help_desk(&self) -> bool {
        self.view().is_helper(&self.session.user)
    }

    /// The start page for the user's role.
    fn home_path(&self) -> &'static str {
        match (self.is_admin(), self.is_help_desk()) {
            (true, _) => "/ui/overview",
            (_, true) => "/ui/people",
            (false, false) => "/ui/my-apps",
        }
    }

    /// Builds the frame that surrounds every console page. `query` names the action that was just done.
    pub(crate) fn frame(&self, menu_item: MenuItem, query: &str) -> Frame {
        Frame::new(self, menu_item, query)
    }

    fn deny_access(&self) -> Response {
        let user = Actor::User(self.session.user.clone());
        self.app.audit_refusal(&user, "administer", self.path.clone(), "not an administrator");
        let (text, first) = (&self.app.text, self.app.site().url_for("/ui/"));
        let lead = match self.is_help_desk() {
            _ if self.view().has_withheld_role(&self.session.user) => text.person.own_role_withheld(first),
            true => text.helping.not_yours_lead(first),
            false => text.console.not_yours_lead(first),
        };
        problem_page(&self.app, StatusCode::FORBIDDEN, text.console.not_yours(), lead)
    }

    /// Checks the access requirement of the requested route.
    fn require(&self, requirement: Requirement) -> Result<(), Response> {
        let (view, user) = (self.view(), Principal::from(Actor::User(self.session.user.clone())));
        let needed = requirement.permissions(&view, "");
        if !needed.is_empty() && user.require(&view, self.app.now(), needed).is_err() {
            return Err(self.deny_access());
        }
        requirement.stale_session_error.map_or(Ok(()), |_| self.require_recent_sign_in())
    }

    /// Redirects to the sign-in unless the reader signed in recently with all factors. Routes declare this with
    /// [`Requirement::with_fresh_sign_in`]. A handler calls it only if the request's content decides.
    pub(crate) fn require_recent_sign_in(&self) -> Result<(), Response> {
        match self.session.may_grant_privileges(&self.view(), self.app.now()) {
            true => Ok(()),
            false => Err(sign_in_and_return(&self.app, &self.address)),
        }
    }
}

impl Console {
    /// Redirects to the sign-in if a change was refused because the session is too old.
    fn sign_in_again_after(&self, error: &error::ApiError) -> Result<(), Response> {
        if error.error == "sign_in_again" { self.require_recent_sign_in() } else { Ok(()) }
    }

    /// The confirmation of a change to a membership, which warns if it overrides a group mapping.
    fn membership_notice(&self, user: &str, group: &str) -> &'static str {
        if self.view().overridden_mapped_groups(user).contains(group) { "mapping-overridden" } else { "saved" }
    }

    /// Makes a change as the admin API does, and waits briefly for it to replicate to reachable peers. The error
    /// message is translated into the user's language.
    pub(crate) async fn apply_change<Q, T>(
        &self,
        request: Q,
        wait: &WaitParams,
    ) -> Result<(T, Receipt), error::ApiError>
    where
        Q: Question<Answer = Result<T, Refusal>>,
        T: Send + 'static,
    {
        let changed = commit::commit_change(&self.app, self.admin(), request, &wait.or_page_default()).await;
        changed.map_err(|error| self.translate_error(error))
    }

    /// Like [`Console::apply_change`], for a change that is derived from an edit's view.
    async fn save<Q, T>(&self, edit: &SaveAttempt, request: Q) -> Result<(T, Receipt), error::ApiError>
    where
        Q: Question<Answer = Result<T, Refusal>>,
        T: Send + 'static,
    {
        self.save_with(edit, self.admin(), request, &WaitParams::from_form(edit.form.get("wait"))).await
    }

    /// Like [`Console::save`], with the preconditions of `admin` and another wait.
    async fn save_with<Q, T>(
        &self,
        edit: &SaveAttempt,
        admin: Admin,
        request: Q,
        wait: &WaitParams,
    ) -> Result<(T, Receipt), error::ApiError>
    where
        Q: Question<Answer = Result<T, Refusal>>,
        T: Send + 'static,
    {
        let wait = wait.or_page_default();
        let change =
            |precondition| commit::commit_change(&self.app, admin.with_precondition(precondition), request, &wait);
        let saved = edit.commit(change).await;
        if saved.as_ref().is_err_and(|error| self.sign_in_again_after(error).is_err()) {
            edit.after_sign_in.get_or_init(|| self.address.clone());
        }
        saved.map_err(|error| self.translate_error(error))
    }

    /// Changes a membership that needs no confirmation in `view`. A role is granted only if that is still true.
    async fn set_membership(&self, view: &View, change: SetMembership) -> Result<((), Receipt), error::ApiError> {
        let mut admin = self.admin();
        if change.belongs && view.confers_role(&change.group) {
            admin = admin.with_precondition(Precondition::unchanged(EditTarget::User(change.user.clone()), view));
        }
        let changed = commit::commit_change(&self.app, admin, change, &WaitParams::default().or_page_default()).await;
        changed.map_err(|error| self.translate_error(error))
    }

    /// Translates an error for a page, and records it for [`form_status`].
    fn translate_error(&self, error: error::ApiError) -> error::ApiError {
        self.unavailability.record(&error);
        error.translated(&self.app.text)
    }

    /// Revokes an app's access to a user's account.
    async fn revoke_access(&self, user: String, client: String) -> Result<Receipt, Response> {
        let request = EndAppAccess(RevokeConsent { user, client });
        match commit::commit_change(&self.app, self.admin(), request, &WaitParams::default().or_brief_wait()).await {
            Ok(((), receipt)) => Ok(receipt),
            Err(error) if error.status == 403 => Err(error.into_response()),
            Err(error) => Err(unavailable_page(&self.app, &error.message)),
        }
    }

    /// Redirects to a page that confirms a change and lists the nodes that still lack it. `done` is a keyword of
    /// [`frame`].
    pub(crate) fn redirect_with_notice(&self, path: &str, done: &str, receipt: &Receipt) -> Response {
        let query = replication_status::confirmation_query(&self.view(), done, receipt);
        see_other(&format!("{}?{query}", self.app.site().url_for(path)))
    }
}

fn query_param(query: &str, name: &str) -> Option<String> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query).unwrap_or_default();
    pairs.into_iter().find(|(key, _)| key == name).map(|(_, value)| value)
}

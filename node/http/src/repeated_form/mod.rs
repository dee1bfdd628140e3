//! Gives a form that is submitted twice the effect of once, and shows the first result again.
//!
//! A double click aborts the first request, and its response is lost with any secret and cookies. So each form's handler
//! runs in its own task, and its response stays in memory for a minute. A repeat from the same browser waits for that
//! response. Any other repeat of a form that has been applied, here or on another node, only gets a notice.
//!
//! A refusal is not kept, so the same form can be submitted again.

mod cookies;
mod table;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use hyper::header::{CACHE_CONTROL, HeaderValue, SET_COOKIE};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use symbolon_base::ports::BoxFuture;
use symbolon_base::runtime::task;
use symbolon_core::login::OpenSession;
use symbolon_core::request::{Submission, try_from_view};
use tokio::sync::oneshot;
use zeroize::Zeroizing;

use self::cookies::{BrowserCookies, SUBMITTED_COOKIE, SUBMITTED_MAX_AGE_S};
use self::table::{Admission, KeptResponse, MAX_RESPONSE_BYTES, Owner, ResponseTable, SubmissionId};
use crate::app::App;
use crate::app::component::Component;
use crate::app::submission::{ActiveSubmission, SubmissionResult};
use crate::limit::BucketHashKey;
use crate::middleware::error::ApiError;
use crate::middleware::{form_id, read};
use crate::pages::PageContext;
use crate::pages::problem::problem_page;
use crate::session::{SignInRequired, read_session_cookie};

/// How often expired responses are erased while the table has any.
const PURGE_INTERVAL: Duration = Duration::from_secs(5);
/// The steps of signing in and out are not recorded in the replicated state. They are frequent, they create no object,
/// and a browser that reaches another node with its second click needs that node's response.
const UNRECORDED_PATHS: [&str; 6] =
    ["/ui/sign-in", "/ui/sign-in/second", "/ui/setup/sign-in", "/ui/consent", "/ui/sign-out", "/ui/forgot-password"];

/// A request extension that marks the repeat of a sign-in step whose first response is not available. A handler must
/// not accept a reusable credential from such a request, which a browser can resend after its user has left.
#[derive(Clone, Copy)]
pub(crate) struct RepeatedStep;

/// Passes a request to its route.
pub type RouteCall = Box<dyn FnOnce(Request) -> BoxFuture<Response> + Send>;

#[derive(Clone, Default)]
struct SharedTable(Arc<Mutex<ResponseTable>>);

impl Component for SharedTable {
    fn new(_: BucketHashKey) -> SharedTable {
        SharedTable::default()
    }
}

impl SharedTable {
    fn lock(&self) -> MutexGuard<'_, ResponseTable> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A running handler's place in the table. Dropping it wakes the repeats that wait.
struct Reservation {
    table: SharedTable,
    id: SubmissionId,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.table.lock().release(self.id);
    }
}

/// Whether a request may be a form of our pages, and must go through [`submit`].
pub fn applies_to(method: &Method, path: &str) -> bool {
    method == Method::POST && path.starts_with("/ui/")
}

/// Responds to a form, and calls its route only if the form is not a repeat.
pub async fn submit(app: &Arc<App>, request: Request, route: RouteCall) -> Response {
    let (parts, body) = request.into_parts();
    let user = read_session_cookie(app, &parts.headers).and_then(|cookie| session_user(app, &cookie));

    let read = if read::has_content_type(&parts.headers, "application/x-www-form-urlencoded") {
        form_id::read_form(&parts, body).await
    } else if read::has_content_type(&parts.headers, "multipart/form-data")
        && user.as_ref().is_some_and(|user| app.handle.view().is_admin(user))
    {
        form_id::read_multipart_form(&parts, body).await
    } else {
        Ok((None, body))
    };
    match read {
        Ok((Some(submission), body)) => {
            let pages = PageContext::new(app, &parts.headers, &parts.uri);
            let cookies = BrowserCookies::from_request(&parts.headers);
            SubmittedForm { app: pages, submission, cookies, user }.respond(parts, body, route).await
        }
        Ok((None, body)) => route(Request::from_parts(parts, body)).await,
        Err(error) => error.into_response(),
    }
}

/// The user of a session, if it is valid now.
fn session_user(app: &App, cookie: &str) -> Option<String> {
    let request = OpenSession { cookie: Zeroizing::new(cookie.to_owned()) };
    Some(try_from_view(&request, &app.handle.view(), app.clock.now(), &app.crypto)?.ok()?.user)
}

/// A form with an ID, and the browser that sent it.
struct SubmittedForm {
    app: PageContext,
    submission: Submission,
    cookies: BrowserCookies,
    /// The user who was signed in when the request arrived.
    user: Option<String>,
}

impl SubmittedForm {
    async fn respond(self, mut parts: Parts, body: Body, route: RouteCall) -> Response {
        let table = self.app.component::<SharedTable>().clone();
        let id = self.submission.id();
        let reservation = loop {
            let admission = table.lock().admit(id, self.owner(), self.app.clock.now().tick);
            match admission {
                Admission::Reserved => break Some(Reservation { table, id }),
                Admission::Full => break None,
                // Nothing is ever sent: the channel closes when the first request has ended.
                Admission::Running(mut first) => _ = first.changed().await,
                Admission::Kept(kept) if self.may_receive(&kept) => {
                    return Response::from_parts(kept.head.clone(), Body::from(kept.body.to_vec()));
                }
                // The notice would lose the request of the app that sent the user.
                Admission::Kept(_) | Admission::SignedIn if UNRECORDED_PATHS.contains(&parts.uri.path()) => {
                    parts.extensions.insert(RepeatedStep);
                    return route(Request::from_parts(parts, body)).await;
                }
                Admission::Kept(_) | Admission::SignedIn => return self.already_submitted_page(),
            }
        };
        if self.submission.is_applied(&self.app.handle.view()) {
            return self.already_submitted_page();
        }

        let request = Request::from_parts(parts, body);
        // Only forms with a reservation outlive their connection, which bounds the number of such tasks.
        let Some(reservation) = reservation else { return self.run(request, route).await };
        let (sender, receiver) = oneshot::channel();
        task::spawn_for_request(async move {
            let response = self.run(request, route).await;
            sender.send(self.keep(response, reservation).await).ok();
        });
        receiver.await.unwrap_or_else(|_| {
            ApiError::new(500, "internal", "internal error: see this node's log for details").into_response()
        })
    }

    fn owner(&self) -> Owner {
        match &self.user {
            Some(user) => Owner::User(user.clone()),
            None => Owner::Anonymous(task::client_address().and_then(|address| self.app.known_network(address))),
        }
    }

    async fn run(&self, request: Request, route: RouteCall) -> Response {
        let is_recorded = !UNRECORDED_PATHS.contains(&request.uri().path());
        let active = ActiveSubmission::new(self.submission.clone(), is_recorded);
        let mut response = active.clone().scope(route(request)).await;

        // Another node's change can arrive while the handler runs, which then finds the name taken or the session ended.
        let is_repeat = match active.result() {
            Some(result) => result == SubmissionResult::Repeated,
            None => is_refusal(&response) && self.submission.is_applied(&self.app.handle.view()),
        };
        if is_repeat {
            return self.already_submitted_page();
        }

        if is_recorded && !is_refusal(&response) {
            let (name, id) = (self.app.cookie_name(SUBMITTED_COOKIE), HEXLOWER.encode(&self.submission.id()));
            response.headers_mut().append(SET_COOKIE, self.app.set_cookie(&name, &id, "Lax", SUBMITTED_MAX_AGE_S));
            response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        }
        response
    }

    /// Stores a copy of a successful response, unless it is a stream or a large download.
    async fn keep(&self, response: Response, reservation: Reservation) -> Response {
        let is_small = response.body().size_hint().exact().is_some_and(|bytes| bytes <= MAX_RESPONSE_BYTES as u64);
        if is_refusal(&response) || !is_small {
            return response;
        }
        let (head, body) = response.into_parts();
        // A body of a known size is already in memory.
        let body = axum::body::to_bytes(body, MAX_RESPONSE_BYTES).await.unwrap_or_default();

        let cookies_after = self.cookies.after_response(&head.headers);
        let session = cookies_after.session().and_then(|cookie| Some((session_user(&self.app, cookie)?, cookie)));
        let owner = session.as_ref().map_or_else(|| self.owner(), |(user, _)| Owner::User(user.clone()));
        let kept = KeptResponse {
            head: head.clone(),
            body: Zeroizing::new(body.to_vec()),
            browser: [self.cookies.digest(), cookies_after.digest()],
            session: session.map(|(_, cookie)| Zeroizing::new(cookie.to_owned())),
        };

        let mut table = reservation.table.lock();
        if cookies_after.session().is_some_and(|cookie| self.cookies.session() != Some(cookie)) {
            table.record_sign_in(reservation.id);
        }
        table.keep(reservation.id, owner, kept, self.app.clock.now().tick);
        if table.start_purging() {
            self.spawn_purger(reservation.table.clone());
        }
        drop(table);
        Response::from_parts(head, Body::from(body))
    }

    /// Erases responses when they expire, even if no further form arrives.
    fn spawn_purger(&self, table: SharedTable) {
        let clock = self.app.clock.clone();
        task::spawn(async move {
            while table.lock().continue_purging(clock.now().tick) {
                tokio::time::sleep(PURGE_INTERVAL).await;
            }
        });
    }

    /// Whether this is the browser that the response was for, and it has not been signed out since.
    fn may_receive(&self, kept: &KeptResponse) -> bool {
        kept.browser.contains(&self.cookies.digest())
            && kept.session.as_ref().is_none_or(|cookie| session_user(&self.app, cookie).is_some())
    }

    fn already_submitted_page(&self) -> Response {
        let text = &self.app.text.repeated_form;
        problem_page(&self.app, StatusCode::CONFLICT, text.headline(), text.lead())
    }
}

fn is_refusal(response: &Response) -> bool {
    response.status() >= StatusCode::BAD_REQUEST || response.extensions().get::<SignInRequired>().is_some()
}

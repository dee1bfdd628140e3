//! The paths under `/.symbolon/` that a proxy forwards from a protected site, and the pages for a sign-in that cannot return there.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, RawQuery, State};
use axum::response::Response;
use hyper::{HeaderMap, StatusCode};
use symbolon_base::runtime::task;
use symbolon_core::admin::EndSession;
use symbolon_core::apps::forward_auth::{
    Callback, CallbackResult, CheckResult, Headers, RecordSiteSignIn, SignOutAtSite, SitePath, SiteSignOut,
    start_sign_in,
};
use symbolon_core::oauth::Form;
use symbolon_core::request::{Actor, Context, Question, WorkResults};
use symbolon_core::state::{Client, SiteOrigin};
use symbolon_core::uri;

use super::response::{check_response, deny_response, redirect, unknown_site_path};
use crate::app::App;
use crate::apps::forward_auth::check::CheckState;
use crate::pages::PageContext;
use crate::pages::problem::{problem_page, success_page};

/// Serves a request that arrived as a check. The response is never a success, which would admit the request.
pub(super) async fn serve_in_check(app: &App, caller: Actor, path: SitePath, headers: Headers) -> Response {
    let query = forwarded_query(&headers).unwrap_or_default();
    match path {
        SitePath::SignIn => begin_sign_in(app, &query, &headers),
        SitePath::Callback => complete_sign_in(app, caller, Callback { query: query.into(), headers }).await,
        SitePath::Logout => sign_out(app, caller, SignOutAtSite { headers }).await,
        SitePath::Unknown => unknown_site_path(),
    }
}

fn forwarded_query(headers: &Headers) -> Option<String> {
    let (_, target) = headers.iter().find(|(name, _)| *name == "x-forwarded-uri")?;
    String::from_utf8_lossy(target).split_once('?').map(|(_, query)| query.to_owned())
}

pub(super) async fn sign_in(State(app): State<Arc<App>>, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    begin_sign_in(&app, &query.unwrap_or_default(), &headers.iter().collect())
}

fn begin_sign_in(app: &App, query: &str, headers: &Headers) -> Response {
    let (view, known) = (app.handle.view(), WorkResults::default());
    let on = Context::new(&view, &known, app.clock.now(), &app.crypto);
    let started = start_sign_in(&on, query, headers);
    started.map_or_else(deny_response, |verdict| check_response(verdict, true, &HeaderMap::new()))
}

pub(super) async fn callback(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let question = Callback { query: query.unwrap_or_default().into(), headers: headers.iter().collect() };
    complete_sign_in(&app, Actor::Anonymous(peer.ip().to_string()), question).await
}

async fn complete_sign_in(app: &App, caller: Actor, question: Callback) -> Response {
    let answer = app.execute(caller, question, None).await;
    let count = |outcome| {
        app.metrics.labeled_counter("symbolon_forward_auth_sign_ins_total", [("outcome", outcome)]).increment(1)
    };
    match answer.map_or(Err(CheckResult::Unavailable), |(answer, _)| answer) {
        Ok(CallbackResult::Continue { location, cookies, listing }) => {
            if let Some(listing) = listing {
                count(symbolon_base::telemetry::OK);
                audit_sign_in(app, &listing);
                record_connected_site(app, *listing);
            }
            redirect(&location, cookies)
        }
        Ok(CallbackResult::Restart { location, cookie }) => {
            count("restarted");
            redirect(&location, [cookie])
        }
        Ok(CallbackResult::Failed(site)) => {
            count("expired");
            redirect(&issuer_url(app, &format!("/ui/sign-in/expired?site={}", uri::encode(site.as_str()))), [])
        }
        Err(result) => deny_response(result),
    }
}

/// A client can repeat a callback while its code is valid, so a session's entries for an app are rate-limited.
fn audit_sign_in(app: &App, listing: &RecordSiteSignIn) {
    let (id, session) = (listing.subject(), format!("{:032x}", u128::from_be_bytes(listing.sid())));
    if app.component::<CheckState>().may_log_entry(RecordSiteSignIn::NAME, &id, &session, app.clock.now().tick) {
        app.audit_event(&Actor::User(listing.user().to_owned()), RecordSiteSignIn::NAME, id);
    }
}

/// The sign-in does not wait for the listing, so it also works while the disk is slow.
fn record_connected_site(app: &App, listing: RecordSiteSignIn) {
    let (handle, actor) = (app.handle.clone(), Actor::User(listing.user().to_owned()));
    task::spawn(async move {
        if let Err(unavailable) = handle.request(actor, listing, None).await {
            tracing::debug!(%unavailable, "could not add an app to the user's session list");
        }
    });
}

pub(super) async fn logout(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Response {
    let question = SignOutAtSite { headers: headers.iter().collect() };
    sign_out(&app, Actor::Anonymous(peer.ip().to_string()), question).await
}

/// Both outcomes lead to the issuer's sign-out page, which deletes the session cookie or asks for confirmation.
async fn sign_out(app: &App, caller: Actor, question: SignOutAtSite) -> Response {
    let answer = app.execute(caller, question, None).await;
    let deletion = match answer.map_or(Err(CheckResult::Unavailable), |(answer, _)| answer) {
        Ok(SiteSignOut::End(session, deletion)) => {
            let question = EndSession { sid: session.sid, expires: Some(session.expires) };
            let ended = app.execute(Actor::User(session.user.clone()), question, app.sign_out_write_concern()).await;
            if !matches!(ended, Ok((Ok(()), _))) {
                return deny_response(CheckResult::Unavailable);
            }
            app.spawn_logout_delivery(session.sid);
            Some(deletion)
        }
        Ok(SiteSignOut::Confirm) => None,
        Err(result) => return deny_response(result),
    };
    redirect(&issuer_url(app, "/ui/sign-out"), deletion)
}

fn issuer_url(app: &App, path: &str) -> String {
    format!("{}{path}", app.handle.view().config.issuer.trim_end_matches('/'))
}

/// The start page and the app's name of the site in a query. Pages link only to sites that an app protects.
fn protected_site(app: &App, query: Option<String>) -> Option<(String, String)> {
    let view = app.handle.view();
    let form = Form::parse(query?.as_bytes()).ok()?;
    let site = SiteOrigin::parse(form.get("site")?)?;
    let client = view.get::<Client>(view.app_at_site(&site).ok()?)?;
    Some((format!("{site}/"), client.name.clone()))
}

pub(super) async fn expired_page(app: PageContext, RawQuery(query): RawQuery) -> Response {
    let text = &app.text.problem;
    let lead = match protected_site(&app, query) {
        Some((start_page, name)) => text.site_expired_lead(start_page, name),
        None => text.failed_lead(app.site().url_for("/ui/account")),
    };
    problem_page(&app, StatusCode::BAD_REQUEST, text.site_expired(), lead)
}

/// Follows a sign-in that succeeded, but could not keep the requested address.
pub(super) async fn reopen_page(app: PageContext, RawQuery(query): RawQuery) -> Response {
    let text = &app.text.problem;
    match protected_site(&app, query) {
        Some((start_page, name)) => success_page(&app, text.reopen(), text.reopen_lead(start_page, name)),
        None => problem_page(
            &app,
            StatusCode::NOT_FOUND,
            text.no_page(),
            text.no_page_lead(app.site().url_for("/ui/account")),
        ),
    }
}

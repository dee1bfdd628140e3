//! The console page of one user: their profile, their groups, and the actions available to an administrator.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{EditTarget, EditUser, EndListedSession, SetMembership};
use symbolon_core::login::foreign_hash;
use symbolon_core::state::{CollectionValue, Group, Namespace, Profile, View};
use symbolon_http::account::{AuthorizedAppRow, SessionRow, authorized_app_rows, session_row};
use symbolon_http::edit_form::{self, SaveAttempt};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::response::{reject_form, render, see_other};
use symbolon_http::session::decode_session_id;

use super::super::Console;
use super::super::apps::{AppIcon, UsableApps};
use super::super::claims::{self, ClaimList};
use super::super::frame::{Frame, MenuItem};
use super::duplicates::{self, DuplicateNote};
use super::offboarding::OffboardingSummary;
use super::suggestions::similar_groups;
use super::summary::UserSummary;
use super::{confirmation_url, credential_reset_links, exposure_warning, help_desk, user_not_found, user_page_path};

#[derive(Template)]
#[template(path = "console/users/user.html")]
struct UserPage<'a> {
    frame: Frame,
    user: UserSummary<'a>,
    /// The `sub` that apps receive.
    sub: String,
    has_factors: bool,
    /// Whether the user can set up a required second factor only with an enrollment link.
    needs_enrollment_link: bool,
    offboarding: OffboardingSummary<'a>,
    /// Whether a lesser role could have chosen a credential that no administrator has accepted.
    exposure_warning: Option<SafeHtml<'a>>,
    has_withheld_role: bool,
    duplicates: Vec<DuplicateNote<'a>>,
    resets: Vec<(String, SafeHtml<'a>)>,
    last_sign_in: Option<SafeHtml<'a>>,
    password_changed: Option<SafeHtml<'a>>,
    /// The algorithm of an imported password hash.
    imported_hash: Option<&'static str>,
    changed: Option<SafeHtml<'a>>,
    sessions: Vec<SessionRow<'a>>,
    apps: Vec<(AppIcon, AuthorizedAppRow<'a>)>,
    usable: UsableApps<'a>,
    claims: ClaimList,
    /// The name entered to join a group, the reason for its rejection, and the keys of the suggested groups.
    typed: &'a str,
    problem: String,
    offered: Vec<String>,
}

pub(super) async fn show(
    console: Console,
    PathParams(name): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let name = console.view().find_by_alias(Namespace::Users, &name).map(str::to_owned).unwrap_or(name);
    if !console.is_admin() {
        return help_desk::show(&console, &name).await;
    }
    let view = console.view();
    let page =
        build_page(&console, &view, &name, &query.unwrap_or_default()).await.ok_or_else(|| user_not_found(&name))?;
    Ok(render(&page))
}

async fn build_page<'a>(
    console: &'a Console,
    view: &'a View,
    login_name: &'a str,
    query: &str,
) -> Option<UserPage<'a>> {
    let user = UserSummary::find(console, view, login_name).await?;
    let (text, frame) = (&*console.app.text, console.frame(MenuItem::People, query));
    let listed = view.sessions_of(login_name, console.app.now());
    let apps = authorized_app_rows(text, view, login_name, console.app.now());
    Some(UserPage {
        user,
        sub: view.public_subject(login_name, view.user(login_name)?.sub),
        has_factors: view.has_second_factor(login_name) || !view.passkeys(login_name).is_empty(),
        needs_enrollment_link: view.enrolment(login_name, console.app.now()).is_some_and(|it| it.needs_link()),
        offboarding: OffboardingSummary::for_user(console, view, login_name),
        exposure_warning: view
            .withholds_role(login_name, view.admin_group())
            .then(|| exposure_warning(console, view, login_name)),
        has_withheld_role: view.has_withheld_role(login_name),
        duplicates: duplicates::notes(console, view, login_name),
        resets: credential_reset_links(console, view, login_name),
        last_sign_in: view.last_recorded_sign_in(login_name).map(|at| frame.time(at)),
        password_changed: view.credential(login_name).map(|credential| frame.time(credential.changed)),
        imported_hash: foreign_hash::imported_password_scheme(view, login_name).map(|scheme| scheme.name()),
        changed: view.written(Profile::COLLECTION, login_name).map(|at| frame.time(at)),
        sessions: listed.iter().map(|session| session_row(text, session, &console.session)).collect(),
        usable: UsableApps::for_user(view, login_name),
        apps: apps.into_iter().map(|app| (AppIcon::for_app(view, &app.id), app)).collect(),
        claims: ClaimList::for_user(view, login_name),
        typed: "",
        offered: Vec::new(),
        problem: String::new(),
        frame,
    })
}

/// Ends one session, or revokes one app's access.
pub(super) async fn end_session_or_access(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    if let Some(client) = form.get("app") {
        let receipt = console.revoke_access(name.clone(), client.to_owned()).await?;
        return Ok(console.redirect_with_notice(&user_page_path(&name), "saved", &receipt));
    }
    let Some(sid) = decode_session_id(form.get("session").unwrap_or_default()) else {
        return Ok(see_other(&console.app.site().url_for(&user_page_path(&name))));
    };
    match console.apply_change(EndListedSession { user: name.clone(), sid }, &WaitParams::default()).await {
        Ok(((), receipt)) => {
            console.app.notify_logout(sid);
            Ok(console.redirect_with_notice(&user_page_path(&name), "saved", &receipt))
        }
        // The session had already ended.
        Err(error) if error.error == "not_found" => {
            Ok(see_other(&console.app.site().url_for(&user_page_path(&name))))
        }
        Err(error) => Err(error.into_response()),
    }
}

/// Adds a user to a group, or removes them. A change of administrators is confirmed on a separate page.
pub(super) async fn change_groups(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let (group, belongs) = match form.get("leave") {
        Some(group) => (group, false),
        None => (form.get("join").unwrap_or_default().trim(), true),
    };
    let view = console.view();
    let (typed, group) = if belongs { (group, view.resolve_group(group)) } else { ("", group) };
    if let Some(question) = confirmation_url(&view, &name, group, belongs) {
        return Ok(see_other(&console.app.site().url_for(&question)));
    }
    let question = SetMembership { user: name.clone(), group: group.to_owned(), belongs };
    match console.set_membership(&view, question).await {
        Ok(((), receipt)) => Ok(console.redirect_with_notice(
            &user_page_path(&name),
            console.membership_notice(&name, group),
            &receipt,
        )),
        Err(error) => {
            console.sign_in_again_after(&error)?;
            let view = console.view();
            let page = build_page(&console, &view, &name, "").await.ok_or_else(|| user_not_found(&name))?;
            let is_unknown = view.get::<Group>(group).is_none();
            let offered = if is_unknown { similar_groups(&console, &view, typed) } else { Vec::new() };
            Ok(reject_form(&UserPage { typed, problem: error.problem().to_owned(), offered, ..page }))
        }
    }
}

/// Changes one of the user's own claims.
pub(super) async fn change_claim(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let snapshot = |view: &View| Some(ClaimList::for_user(view, &name).snapshot(&form));
    let save = |edit| save_claim(&console, &name, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::User(name.clone()), snapshot, save).await)
}

async fn save_claim(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    claims::require_recent_if_identifying(console, &edit)?;
    let question = EditUser { name: name.to_owned(), profile: claims::claim_change(&edit.form), password: None };
    match console.save(&edit, question).await {
        Ok(((), receipt)) => Ok(console.redirect_with_notice(&user_page_path(name), "saved", &receipt)),
        Err(error) => {
            let page = build_page(console, &edit.view, name, "").await.ok_or_else(|| user_not_found(name))?;
            Ok(reject_form(&UserPage { claims: page.claims.with_error(&edit, &error), ..page }))
        }
    }
}

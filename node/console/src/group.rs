//! The console page of one group: its description, claims and members.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::json;
use symbolon_core::admin::{EditGroup, EditTarget, SetMembership};
use symbolon_core::state::{CustomClaims, Group, View};
use symbolon_http::admin::delete_group;
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render, see_other};

use super::apps::{GroupAppRow, GroupApps};
use super::claims::{self, ClaimList};
use super::confirmation::ConfirmActionPage;
use super::frame::{Frame, MenuItem};
use super::users::pager::{Pager, take_page};
use super::users::{UserLabel, UserMatch, confirmation_url, group_path, match_user, similar_users};
use super::{Console, query_param};
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/groups/{name}", get(show, Requirement::VIEW).post(edit_description, Requirement::CHANGE))
        .route("/ui/groups/{name}/people", get(show, Requirement::VIEW).post(change_members, Requirement::CHANGE))
        .route("/ui/groups/{name}/claims", get(show, Requirement::VIEW).post(change_claim, Requirement::CHANGE))
        .route("/ui/groups/{name}/delete", get(confirm_delete, Requirement::VIEW).post(delete, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/group.html")]
struct GroupPage<'a> {
    frame: Frame,
    name: &'a str,
    /// The original name, which apps receive.
    key: &'a str,
    /// The address of this page.
    base: String,
    description: &'a str,
    basis: FormBaseline,
    is_protected: bool,
    /// Whether the group's members administer the cluster.
    is_of_administrators: bool,
    people: Vec<UserLabel<'a>>,
    pager: Pager,
    /// The apps to which the group gives access, and the roles that it grants.
    apps: GroupApps<'a>,
    /// The claims that all members of the group have.
    claims: ClaimList,
    /// The name entered to add a member, the reason for its rejection, and the suggested users.
    typed: &'a str,
    problem: String,
    offered: Vec<UserLabel<'a>>,
    wrong_description: String,
}

impl GroupPage<'_> {
    /// The URL of the page that sets who may use an app.
    fn access_url(&self, app: &GroupAppRow<'_>) -> String {
        self.frame.url_for(&format!("{}/access", app.page))
    }
}

fn group_not_found(console: &Console, name: &str) -> Response {
    let text = &console.app.text.group;
    let lead = text.gone_lead(console.app.site().url_for("/ui/groups"));
    problem_page(&console.app, StatusCode::NOT_FOUND, text.gone(name), lead)
}

async fn show(
    console: Console,
    PathParams(name): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let view = console.view();
    Ok(render(&build_page(&console, &view, view.group_key(&name), &query.unwrap_or_default())?))
}

fn build_page<'a>(console: &Console, view: &'a View, name: &'a str, query: &str) -> Result<GroupPage<'a>, Response> {
    let group = view.get::<Group>(name).ok_or_else(|| group_not_found(console, name))?;
    let (frame, after) = (console.frame(MenuItem::Groups, query), query_param(query, "after").unwrap_or_default());
    let base = frame.url_for(&group_path(name));
    let (members, last) = take_page(view.members_after(name, &after));
    Ok(GroupPage {
        frame,
        name: view.group_name(name),
        key: name,
        base,
        description: group.description.as_deref().unwrap_or_default(),
        basis: snapshot(group).baseline(),
        is_protected: group.protected == Some(true),
        is_of_administrators: name == view.admin_group(),
        people: members.into_iter().map(|user| UserLabel::new(view, user)).collect(),
        pager: Pager::new(&group_path(name), &[], &after, last),
        apps: GroupApps::find(view, &console.app.text, name),
        claims: claims_of(group),
        typed: "",
        problem: String::new(),
        offered: Vec::new(),
        wrong_description: String::new(),
    })
}

fn snapshot(group: &Group) -> Snapshot {
    Snapshot::default().text("description", group.description.as_deref().unwrap_or_default())
}

fn claims_of(group: &Group) -> ClaimList {
    ClaimList::from_claims(
        &Snapshot::default(),
        group.claims.iter().map(|values| CustomClaims { group: None, values, types: group.claim_types.as_ref() }),
    )
    .with_attributes(group.attributes.as_ref())
}

async fn edit_description(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let (object, save) = (EditTarget::Group(name.clone()), |edit| save_description(&console, &name, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| view.get(&name).map(snapshot), save).await)
}

async fn save_description(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    edit.view.get::<Group>(name).ok_or_else(|| group_not_found(console, name))?;
    let description = edit.form.get("description");
    let question = EditGroup { name: name.to_owned(), fields: json!({ "description": description }) };
    match console.save(&edit, question).await {
        Ok((_, receipt)) => Ok(console.redirect_with_notice(&group_path(name), "saved", &receipt)),
        Err(error) => {
            let (description, basis) = (description.unwrap_or_default(), edit.basis.clone());
            let page = build_page(console, &edit.view, name, "")?;
            Ok(reject_form(&GroupPage { description, basis, wrong_description: error.problem().to_owned(), ..page }))
        }
    }
}

/// Changes one claim that all members of the group have.
async fn change_claim(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| Some(claims_of(view.get(&name)?).snapshot(&form));
    let save = |edit| save_claim(&console, &name, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::Group(name.clone()), snapshot, save).await)
}

async fn save_claim(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    // `EditGroup` would create the group if it did not exist.
    edit.view.get::<Group>(name).ok_or_else(|| group_not_found(console, name))?;
    claims::require_recent_if_identifying(console, &edit)?;
    match console.save(&edit, EditGroup { name: name.to_owned(), fields: claims::claim_change(&edit.form) }).await {
        Ok((_, receipt)) => Ok(console.redirect_with_notice(&group_path(name), "saved", &receipt)),
        Err(error) => {
            let page = build_page(console, &edit.view, name, "")?;
            Ok(reject_form(&GroupPage { claims: page.claims.with_error(&edit, &error), ..page }))
        }
    }
}

/// Adds a person to the group, by display name or sign-in name, or removes one. A change of administrators is confirmed
/// on a separate page.
async fn change_members(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let (typed, belongs) = match form.get("remove") {
        Some(user) => (user, false),
        None => (form.get("add").unwrap_or_default(), true),
    };
    let view = console.view();
    let reject = |problem: SafeHtml<'_>, users: &[String]| -> Result<Response, Response> {
        let (problem, offered) =
            (problem.to_plain_text(), users.iter().map(|it| UserLabel::new(&view, it)).collect());
        Ok(reject_form(&GroupPage { typed, problem, offered, ..build_page(&console, &view, &name, "")? }))
    };
    let text = &console.app.text.group;
    let user = match if belongs { match_user(&console, &view, typed) } else { UserMatch::One(typed.to_owned()) } {
        UserMatch::One(user) => user,
        UserMatch::Ambiguous(users) => return reject(text.which(typed), &users),
        UserMatch::NotFound => return reject(text.unknown(typed), &similar_users(&console, &view, typed)),
    };
    if let Some(question) = view.user(&user).and_then(|_| confirmation_url(&view, &user, &name, belongs)) {
        return Ok(see_other(&console.app.site().url_for(&question)));
    }
    let question = SetMembership { user: user.clone(), group: name.clone(), belongs };
    match console.set_membership(&view, question).await {
        Ok(((), receipt)) => {
            Ok(console.redirect_with_notice(&group_path(&name), console.membership_notice(&user, &name), &receipt))
        }
        Err(error) => {
            console.sign_in_again_after(&error)?;
            let view = console.view();
            let page = build_page(&console, &view, &name, "")?;
            Ok(reject_form(&GroupPage { typed, problem: error.problem().to_owned(), ..page }))
        }
    }
}

fn deletion_page<'a>(console: &'a Console, name: &str, problem: String) -> Result<ConfirmActionPage<'a>, Response> {
    console.view().get::<Group>(name).ok_or_else(|| group_not_found(console, name))?;
    let (text, path) = (&console.app.text.group, group_path(name));
    let points = vec![text.delete_lead(), text.delete_people()];
    let texts = (text.delete(console.view().group_name(name)), points, text.delete_end(), text.delete_now());
    Ok(ConfirmActionPage::new(console.frame(MenuItem::Groups, ""), texts, &format!("{path}/delete"), &path, problem))
}

async fn confirm_delete(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    Ok(render(&deletion_page(&console, &name, String::new())?))
}

async fn delete(console: Console, PathParams(name): PathParams, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let wait = WaitParams::from_form(form.get("wait")).or_brief_wait().or_page_default();
    match delete_group(&console.app, console.admin(), name.clone(), wait).await {
        Ok(receipt) => Ok(console.redirect_with_notice("/ui/groups", "deleted", &receipt)),
        Err(error) => Ok(reject_form(&deletion_page(&console, &name, console.translate_error(error).message)?)),
    }
}

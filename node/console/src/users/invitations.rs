//! The pages that list, create and revoke reusable invitation links.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use symbolon_api::invitations::InvitationResponse;
use symbolon_core::admin::{CreateInvitation, NewInvitation, RevokeInvitation};
use symbolon_core::config::{MAX_INVITATION_USES, MAX_USER_INVITATION_TTL};
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{InvitationStatus, UserInvitation, View};
use symbolon_core::time::Wall;
use symbolon_http::admin::invitations::describe_invitation;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, PathParams, WaitParams};
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::response::{reject_form, render};

use super::super::confirmation::ConfirmActionPage;
use super::super::frame::{Frame, MenuItem};
use super::super::replication_status::{self, ReplicationStatus};
use super::super::{Console, address};
use super::invite::{group_picker, group_problem};
use super::{FormProblem, user_page_path};
use crate::routing::{Requirement, Routes, get};
use crate::search::GroupPicker;

const LIST_PATH: &str = "/ui/invitations";
const NEW_PATH: &str = "/ui/invitations/new";
const DAY_S: u64 = 24 * 3600;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route(LIST_PATH, get(list, Requirement::VIEW))
        .route(
            NEW_PATH,
            get(show_form, Requirement::VIEW.with_fresh_sign_in())
                .post(create, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/invitations/{id}/revoke",
            get(show_confirmation, Requirement::VIEW).post(revoke, Requirement::CHANGE),
        )
}

#[derive(Template)]
#[template(path = "console/users/invitations.html")]
struct ListPage {
    frame: Frame,
    rows: Vec<InvitationRow>,
}

struct InvitationRow {
    status: InvitationStatus,
    expires: Wall,
    invitation: InvitationResponse,
}

impl InvitationRow {
    fn is_open(&self) -> bool {
        self.status == InvitationStatus::Open
    }

    fn name(&self) -> &str {
        if self.invitation.description.is_empty() { &self.invitation.id } else { &self.invitation.description }
    }
}

impl ListPage {
    fn status(&self, row: &InvitationRow) -> SafeHtml<'_> {
        let text = &self.frame.text.invitations;
        match row.status {
            InvitationStatus::Open => text.open(),
            InvitationStatus::Revoked => text.revoked(),
            InvitationStatus::UsedUp => text.used_up(),
            InvitationStatus::Expired => text.expired(),
            InvitationStatus::Invalidated => text.invalidated(),
        }
    }

    fn usage_label(&self, row: &InvitationRow) -> SafeHtml<'_> {
        self.frame.text.invitations.uses_of(row.invitation.uses, row.invitation.max_uses as usize)
    }

    fn expiry(&self, row: &InvitationRow) -> SafeHtml<'static> {
        self.frame.time(row.expires)
    }

    fn user_page(&self, user: &str) -> String {
        self.frame.url_for(&user_page_path(user))
    }
}

async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let (view, now) = (console.view(), console.app.now());
    let row = |id: &str, invitation: &UserInvitation| InvitationRow {
        status: view.invitation_status(id, invitation, now),
        expires: invitation.expires,
        invitation: describe_invitation(&view, id, invitation, now),
    };
    let mut rows: Vec<InvitationRow> =
        view.all::<UserInvitation>("").map(|(id, invitation)| row(id, invitation)).collect();
    rows.sort_by_key(|row| Reverse((row.is_open(), row.invitation.created)));
    render(&ListPage { frame: console.frame(MenuItem::People, &query.unwrap_or_default()), rows })
}

#[derive(Template)]
#[template(path = "console/users/invitation-new.html")]
struct NewInvitationPage {
    frame: Frame,
    typed: InvitationForm,
    groups: GroupPicker,
    most_uses: usize,
    most_days: usize,
    /// The page for changing the issuer URL, if the link would point to a loopback address.
    address_page: Option<String>,
    problem: FormProblem,
}

/// The form's entries, as they were typed.
struct InvitationForm {
    description: String,
    uses: String,
    days: String,
    groups: BTreeSet<String>,
}

impl InvitationForm {
    fn from_form(view: &View, form: &FormFields) -> InvitationForm {
        let field = |name: &str| form.get(name).unwrap_or_default().trim().to_owned();
        let groups = GroupPicker::submitted(view, form, "group").into_iter().collect();
        InvitationForm { description: field("description"), uses: field("uses"), days: field("days"), groups }
    }
}

impl Default for InvitationForm {
    fn default() -> InvitationForm {
        InvitationForm { description: String::new(), uses: "1".into(), days: "7".into(), groups: BTreeSet::new() }
    }
}

#[derive(Template)]
#[template(path = "console/users/invitation-link.html")]
struct LinkPage<'a> {
    frame: Frame,
    id: &'a str,
    link: &'a str,
    max_uses: u32,
    expires: SafeHtml<'static>,
    /// The nodes that have the invitation; `None` on a lone node.
    held: Option<ReplicationStatus>,
}

fn form_page(console: &Console, view: &View, typed: InvitationForm, problem: FormProblem) -> NewInvitationPage {
    let mut groups = group_picker(console, view, &typed.groups);
    groups.tiles.retain(|tile| view.may_invite_to_group(&tile.key));
    let frame = console.frame(MenuItem::People, "");
    let address_page = is_loopback(&view.config.issuer).then(|| frame.url_for(address::PAGE));
    let (uses_limit, days_limit) =
        (MAX_INVITATION_USES as usize, (MAX_USER_INVITATION_TTL.as_secs() / DAY_S) as usize);
    NewInvitationPage { frame, typed, groups, most_uses: uses_limit, most_days: days_limit, address_page, problem }
}

async fn show_form(console: Console) -> Response {
    render(&form_page(&console, &console.view(), InvitationForm::default(), FormProblem::default()))
}

async fn create(console: Console, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let typed = InvitationForm::from_form(&console.view(), &form);
    // The core refuses zero with the allowed range, which is also the right message for text that is not a number.
    let [max_uses, days] = [&typed.uses, &typed.days].map(|number| number.parse::<u32>().unwrap_or(0));
    let question = CreateInvitation {
        description: typed.description.clone(),
        lifetime: Duration::from_secs(u64::from(days) * DAY_S),
        max_uses,
        groups: typed.groups.clone(),
        creator: Actor::User(console.session.user.clone()),
    };
    Ok(match console.apply_change(question, &WaitParams::default()).await {
        Ok((NewInvitation { id, link, expires }, receipt)) => {
            let (frame, view) = (console.frame(MenuItem::People, ""), console.view());
            let replication = frame.has_peers.then(|| {
                ReplicationStatus::from_url_param(&view, &replication_status::encode_pending_nodes(&view, &receipt))
            });
            render(&LinkPage {
                expires: frame.time(expires),
                frame,
                id: &id,
                link: &link,
                max_uses,
                held: replication,
            })
        }
        Err(error) => {
            let problem = group_problem(&console, &typed.groups)
                .unwrap_or_else(|| FormProblem::from_error(&error, &["description", "max_uses", "expires_in_s"]));
            reject_form(&form_page(&console, &console.view(), typed, problem))
        }
    })
}

fn confirmation_page<'a>(console: &'a Console, id: &str, problem: String) -> Result<ConfirmActionPage<'a>, Response> {
    let view = console.view();
    let unknown = || ApiError::from(Refusal::not_found("invitation", id)).into_response();
    let description = &view.get::<UserInvitation>(id).ok_or_else(unknown)?.description;
    let (frame, text) = (console.frame(MenuItem::People, ""), &console.app.text.invitations);
    let headline = text.revoke_title(if description.is_empty() { id } else { description });
    let texts = (headline, vec![text.revoke_lead()], text.revoke_final(), text.revoke_button());
    Ok(ConfirmActionPage::new(frame, texts, &format!("{LIST_PATH}/{id}/revoke"), LIST_PATH, problem))
}

async fn show_confirmation(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    Ok(render(&confirmation_page(&console, &id, String::new())?))
}

async fn revoke(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    Ok(match console.apply_change(RevokeInvitation { id: id.clone() }, &WaitParams::default()).await {
        Ok(((), receipt)) => console.redirect_with_notice(LIST_PATH, "invitation-revoked", &receipt),
        Err(error) => reject_form(&confirmation_page(&console, &id, error.message)?),
    })
}

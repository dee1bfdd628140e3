//! The pages that list, create, revoke and transfer API tokens.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_api::api_tokens::NewApiToken;
use symbolon_core::admin::{RevokeApiToken, TransferApiToken, leftovers};
use symbolon_core::request::Actor;
use symbolon_core::state::{ApiToken, RoleStatus, TokenGrant, TokenRole, TokenStatus, View};
use symbolon_http::admin::token_creation;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render};

use super::Console;
use super::confirmation::ConfirmActionPage;
use super::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

const LIST_PATH: &str = "/ui/settings/tokens";
const DEFAULT_DAYS: &str = "90";
const DAY_S: u64 = 24 * 3600;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/settings/tokens", get(list, Requirement::VIEW))
        .route(
            "/ui/settings/tokens/new",
            get(new, Requirement::VIEW.with_fresh_sign_in()).post(create, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/settings/tokens/{id}/revoke",
            get(confirm_revocation, Requirement::VIEW).post(revoke, Requirement::CHANGE),
        )
        .route(
            "/ui/settings/tokens/{id}/transfer",
            get(choose_owner, Requirement::VIEW.with_fresh_sign_in())
                .post(transfer, Requirement::CHANGE.with_fresh_sign_in()),
        )
}

#[derive(Template)]
#[template(path = "console/api-tokens/list.html")]
struct ListPage<'a> {
    frame: Frame,
    tokens: Vec<TokenRow<'a>>,
}

pub(crate) struct TokenRow<'a> {
    pub id: &'a str,
    pub token: &'a ApiToken,
    pub role: SafeHtml<'a>,
    pub grants: SafeHtml<'a>,
    /// The style and the text of the status.
    pub badge: (&'static str, SafeHtml<'a>),
    pub is_active: bool,
}

#[derive(Template)]
#[template(path = "console/api-tokens/new.html")]
struct NewPage<'a> {
    frame: Frame,
    name: &'a str,
    days: &'a str,
    roles: Vec<Choice<'a>>,
    grants: Vec<Choice<'a>>,
    error: Option<ApiError>,
}

/// A radio button or a checkbox.
struct Choice<'a> {
    value: &'static str,
    label: SafeHtml<'a>,
    help: SafeHtml<'a>,
    is_chosen: bool,
}

#[derive(Template)]
#[template(path = "console/api-tokens/created.html")]
struct CreatedPage<'a> {
    frame: Frame,
    name: &'a str,
    token: &'a str,
    issuer: String,
}

#[derive(Template)]
#[template(path = "console/api-tokens/transfer.html")]
struct TransferPage<'a> {
    frame: Frame,
    id: &'a str,
    token: ApiToken,
    owner: &'a str,
    problem: String,
}

impl NewPage<'_> {
    /// The error of a text field. Errors of other fields, and general errors, belong to the field `""`.
    fn field_error(&self, field: &str) -> &str {
        let Some(error) = &self.error else { return "" };
        let located = error.field().zip(error.field_message(&["name", "expires_in"]));
        let (error_field, problem) = located.unwrap_or(("", &error.message));
        if error_field == field { problem } else { "" }
    }
}

/// The label and the explanation of a role.
pub(crate) fn role_texts(texts: &Texts, role: TokenRole) -> (SafeHtml<'_>, SafeHtml<'_>) {
    let text = &texts.api_tokens;
    match role {
        TokenRole::Admin => (text.admin(), text.admin_help()),
        TokenRole::HelpDesk => (text.help_desk(), text.help_desk_help()),
        TokenRole::ReadOnly => (text.read_only(), text.read_only_help()),
        TokenRole::Scim => (texts.scim_source.role(), texts.scim_source.role_help()),
    }
}

/// The label and the explanation of a grant.
pub(crate) fn grant_texts(texts: &Texts, grant: TokenGrant) -> (SafeHtml<'_>, SafeHtml<'_>) {
    let text = &texts.api_tokens;
    match grant {
        TokenGrant::Nodes => (text.nodes(), text.nodes_help()),
        TokenGrant::Settings => (text.settings(), text.settings_help()),
        TokenGrant::Administrators => (text.administrators(), text.administrators_help()),
    }
}

pub(crate) fn token_row<'a>(
    console: &'a Console,
    view: &View,
    id: &'a str,
    token: &'a ApiToken,
) -> Option<TokenRow<'a>> {
    let (texts, status) = (&*console.app.text, view.token_status(id, console.app.now())?);
    let text = &texts.api_tokens;
    let badge = match status {
        TokenStatus::Active if view.token_role_status(id) == RoleStatus::Limited => ("warn", text.limited()),
        TokenStatus::Active => ("ok", text.active()),
        TokenStatus::Expired => ("off", text.expired()),
        TokenStatus::Revoked => ("off", text.revoked()),
    };
    let grants = SafeHtml::join(token.grants.iter().map(|grant| grant_texts(texts, *grant).0), ", ");
    let is_active = status == TokenStatus::Active;
    Some(TokenRow { id, token, role: role_texts(texts, token.role).0, grants, badge, is_active })
}

async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let mut tokens: Vec<_> =
        view.all::<ApiToken>("").filter_map(|(id, token)| token_row(&console, &view, id, token)).collect();
    tokens.sort_by_key(|row| (!row.is_active, row.token.name.to_lowercase()));
    render(&ListPage { frame: console.frame(MenuItem::Settings, &query.unwrap_or_default()), tokens })
}

/// The form for a new token, with a role and grants selected.
fn new_page<'a>(console: &'a Console, role: &str, grants: &[&str]) -> NewPage<'a> {
    let texts = &*console.app.text;
    let choice = |value, (label, help), is_chosen| Choice { value, label, help, is_chosen };
    let roles = TokenRole::ALL.map(|one| choice(one.name(), role_texts(texts, one), one.name() == role));
    let grants = TokenGrant::ALL.map(|one| choice(one.name(), grant_texts(texts, one), grants.contains(&one.name())));
    let frame = console.frame(MenuItem::Settings, "");
    NewPage { frame, name: "", days: DEFAULT_DAYS, roles: roles.into(), grants: grants.into(), error: None }
}

async fn new(console: Console) -> Response {
    render(&new_page(&console, TokenRole::ReadOnly.name(), &[]))
}

/// Text that is not a number yields zero, which is refused with the same message as any other invalid lifetime.
pub(crate) fn lifetime_s(days: &str) -> u64 {
    days.parse::<u64>().map_or(0, |days| days.saturating_mul(DAY_S))
}

async fn create(console: Console, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let [name, role, days] = ["name", "role", "days"].map(|field| form.get(field).unwrap_or_default().trim());
    let grants: Vec<&str> =
        TokenGrant::ALL.map(TokenGrant::name).into_iter().filter(|one| form.get(one).is_some()).collect();
    let body = NewApiToken {
        name: name.to_owned(),
        role: role.to_owned(),
        grants: grants.iter().map(|grant| (*grant).to_owned()).collect(),
        expires_in: Some(lifetime_s(days)),
        owner: None,
    };
    let created = match token_creation(&console.app, body, Actor::User(console.session.user.clone())) {
        Ok(question) => console.apply_change(question, &WaitParams::default()).await,
        Err(refusal) => Err(console.translate_error(refusal.into())),
    };
    Ok(match created {
        Ok((created, _)) => {
            let (frame, issuer) = (console.frame(MenuItem::Settings, ""), console.view().config.issuer.clone());
            render(&CreatedPage { frame, name, token: &created.token, issuer })
        }
        Err(error) => reject_form(&NewPage { name, days, error: Some(error), ..new_page(&console, role, &grants) }),
    })
}

fn find_token(console: &Console, id: &str) -> Result<ApiToken, Response> {
    console.view().get::<ApiToken>(id).cloned().ok_or_else(|| {
        let (app, text) = (&console.app, &console.app.text.problem);
        problem_page(app, StatusCode::NOT_FOUND, text.no_page(), text.no_page_lead(app.site().url_for(LIST_PATH)))
    })
}

fn revocation_page<'a>(console: &'a Console, id: &str, problem: String) -> Result<ConfirmActionPage<'a>, Response> {
    let (token, text) = (find_token(console, id)?, &console.app.text.api_tokens);
    let offboardings = leftovers::token_offboardings(&console.view(), id);
    let warning = offboardings.map(|it| SafeHtml::with_code(&console.app.text.localize(&it)));
    let last = console.app.text.person_questions.final_end();
    let texts = (text.revoke_question(&token.name), vec![text.revoke_lead()], last, text.revoke());
    let (frame, path) = (console.frame(MenuItem::Settings, ""), format!("{LIST_PATH}/{id}/revoke"));
    Ok(ConfirmActionPage { warning, ..ConfirmActionPage::new(frame, texts, &path, LIST_PATH, problem) })
}

async fn confirm_revocation(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    Ok(render(&revocation_page(&console, &id, String::new())?))
}

async fn revoke(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    Ok(match console.apply_change(RevokeApiToken { id: id.clone() }, &WaitParams::default()).await {
        Ok(((), receipt)) => console.redirect_with_notice(LIST_PATH, "token-revoked", &receipt),
        Err(error) => reject_form(&revocation_page(&console, &id, error.message)?),
    })
}

fn transfer_page<'a>(console: &Console, id: &'a str) -> Result<TransferPage<'a>, Response> {
    let (frame, token) = (console.frame(MenuItem::Settings, ""), find_token(console, id)?);
    Ok(TransferPage { frame, id, token, owner: "", problem: String::new() })
}

async fn choose_owner(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    Ok(render(&transfer_page(&console, &id)?))
}

async fn transfer(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let typed = form.get("owner").unwrap_or_default().trim();
    let owner = console.view().find_user(typed).map_or_else(|| typed.to_owned(), |user| user.to_string());
    let question = TransferApiToken { id: id.clone(), owner, by: Actor::User(console.session.user.clone()) };
    Ok(match console.apply_change(question, &WaitParams::default()).await {
        Ok(((), receipt)) => console.redirect_with_notice(LIST_PATH, "saved", &receipt),
        Err(error) => {
            let problem = error.field_message(&["owner"]).unwrap_or(&error.message).to_owned();
            reject_form(&TransferPage { owner: typed, problem, ..transfer_page(&console, &id)? })
        }
    })
}

/// The warning that disabling or deleting a user revokes their tokens, if they have any.
pub(crate) fn owner_warning<'a>(console: &'a Console, view: &View, user: &str) -> Option<SafeHtml<'a>> {
    let names: Vec<&str> = view.tokens_of(user, console.app.now()).map(|(_, token)| token.name.as_str()).collect();
    let text = &console.app.text.api_tokens;
    (!names.is_empty()).then(|| text.owner_warning(names.join(", "), console.app.site().url_for(LIST_PATH)))
}

/// The warning that a sign-out everywhere or a factor reset revokes the tokens that a user created, if there are any.
pub(crate) fn recovery_warning<'a>(console: &'a Console, view: &View, user: &str) -> Option<SafeHtml<'a>> {
    let names = created_token_names(console, view, user)?;
    Some(console.app.text.api_tokens.owner_warning(names, console.app.site().url_for(LIST_PATH)))
}

/// Like [`recovery_warning`], for a reset link. The help desk may not list tokens, and gets no warning.
pub(crate) fn reset_link_warning<'a>(console: &'a Console, view: &View, user: &str) -> Option<SafeHtml<'a>> {
    let names = created_token_names(console, view, user).filter(|_| view.is_admin(&console.session.user))?;
    Some(console.app.text.api_tokens.link_warning(names))
}

fn created_token_names(console: &Console, view: &View, user: &str) -> Option<String> {
    let tokens = view.tokens_created_by(user, console.app.now());
    let names: Vec<&str> = tokens.map(|(_, token)| token.name.as_str()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

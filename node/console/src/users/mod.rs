//! The console pages that find, invite, edit and disable users. Each destructive action has its own confirmation
//! page.

pub(crate) mod access_check;
mod actions;
mod app_passwords;
mod bulk;
mod bulk_pages;
mod duplicates;
mod edit;
mod export;
mod filter;
mod help_desk;
mod import;
mod import_pages;
mod index;
mod invitations;
mod invite;
mod link;
mod list;
mod lookup;
mod offboarding;
pub(crate) mod pager;
mod show;
mod suggestions;
mod summary;
mod wording;

use askama::filters::urlencode_strict;
use axum::response::{IntoResponse, Response};
use symbolon_core::config::Upstream;
use symbolon_core::request::Refusal;
use symbolon_core::state::{Credential, View};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;

pub(crate) use self::bulk_pages::action_label;
pub use self::export::users_csv;
pub(crate) use self::index::UserSearchIndex;
pub(crate) use self::lookup::UserMatch;
pub(crate) use self::lookup::match_user;
pub(crate) use self::offboarding::actor_name;
pub(crate) use self::suggestions::{similar_users, unknown_group_error};
pub(crate) use self::summary::UserLabel;
use super::{Console, ConsoleUser};
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/people", get(list::list, Requirement::VIEW_USERS))
        .merge(bulk::routes())
        .merge(import::routes())
        .merge(invitations::routes())
        .route(
            "/ui/people/new",
            get(invite::show_form, Requirement::VIEW.with_fresh_sign_in())
                .post(invite::invite, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route("/ui/people/{name}", get(show::show, Requirement::VIEW_USERS))
        // The trailing slash makes the page of a user called `new` reachable.
        .route("/ui/people/{name}/", get(show::show, Requirement::VIEW_USERS))
        .route("/ui/people/{name}/edit", get(edit::show, Requirement::VIEW).post(edit::save, Requirement::CHANGE))
        .route(
            "/ui/people/{name}/groups",
            get(show::show, Requirement::VIEW).post(show::change_groups, Requirement::CHANGE),
        )
        .route(
            "/ui/people/{name}/claims",
            get(show::show, Requirement::VIEW).post(show::change_claim, Requirement::CHANGE),
        )
        .route(
            "/ui/people/{name}/end",
            get(show::show, Requirement::VIEW).post(show::end_session_or_access, Requirement::CHANGE),
        )
        .route(
            "/ui/people/{name}/app-passwords",
            get(show::show, Requirement::VIEW_USERS).post(app_passwords::revoke, Requirement::REVOKE_APP_PASSWORDS),
        )
        .route(
            "/ui/people/{name}/why",
            get(access_check::show, Requirement::VIEW_USERS).post(access_check::remove_denial, Requirement::CHANGE),
        )
        .route(
            "/ui/people/{name}/link",
            get(link::show_confirmation, Requirement::CREATE_LINKS.with_fresh_sign_in())
                .post(link::submit, Requirement::CREATE_LINKS.with_fresh_sign_in()),
        )
        .route(
            "/ui/people/{name}/enrollment-link",
            get(link::confirm_enrollment, Requirement::VIEW.with_fresh_sign_in())
                .post(link::submit_enrollment, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/people/{name}/merge",
            get(duplicates::confirm_merge, Requirement::VIEW.with_fresh_sign_in())
                .post(duplicates::merge, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/people/{name}/separate",
            get(duplicates::confirm_separation, Requirement::VIEW.with_fresh_sign_in())
                .post(duplicates::separate, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/people/{name}/offboard",
            get(offboarding::show, Requirement::VIEW).post(offboarding::submit, Requirement::CHANGE),
        )
        .route(
            "/ui/people/{name}/{act}",
            get(actions::show_confirmation, Requirement::VIEW).post(actions::submit, Requirement::CHANGE),
        )
}

pub(crate) fn user_page_path(name: &str) -> String {
    // Without the slash, this would be the path of the form for new users.
    let end = if name == "new" { "/" } else { "" };
    format!("{}{end}", user_path(name))
}

/// The URL prefix of all pages about a user.
fn user_path(name: &str) -> String {
    format!("/ui/people/{}", url_encode(name))
}

pub(crate) fn group_path(name: &str) -> String {
    format!("/ui/groups/{}", url_encode(name))
}

/// The URL of the page that confirms a change of membership, if it appoints or dismisses an administrator, or gives a
/// role to exposed credentials.
pub(crate) fn confirmation_url(view: &View, name: &str, group: &str, belongs: bool) -> Option<String> {
    let action = match (group == view.admin_group(), belongs) {
        (true, true) => "administrator",
        (true, false) => "dismiss",
        (false, true) if !group.is_empty() && view.confers_role(group) && view.withholds_role(name, group) => {
            "help-desk"
        }
        (false, _) => return None,
    };
    Some(format!("{}/{action}", user_path(name)))
}

/// The URLs and labels of the pages that replace a user's exposed credentials.
fn credential_reset_links<'a>(console: &'a Console, view: &View, name: &str) -> Vec<(String, SafeHtml<'a>)> {
    let (text, exposure) = (&console.app.text.person, view.exposure(name).unwrap_or_default());
    let at = |page: &str| console.app.site().url_for(&format!("{}/{page}", user_path(name)));
    let password = (exposure.password && !is_in_directory(view, name)).then(|| (at("link"), text.new_password()));
    password.into_iter().chain(exposure.factors.then(|| (at("factors"), text.reset_factors()))).collect()
}

/// The warning about a user's exposed credentials, with a remedy for each kind that they have.
fn exposure_warning(console: &Console, view: &View, name: &str) -> SafeHtml<'static> {
    let text = &console.app.text.person;
    let accounts = view.exposure(name).filter(|it| !it.accounts.is_empty()).map(|_| text.exposed_accounts());
    let mut lines = Vec::from_iter([text.exposed()].into_iter().chain(accounts));
    for (page, label) in credential_reset_links(console, view, name) {
        lines.push(SafeHtml::link(&page, &label.to_plain_text()));
    }
    SafeHtml::join(lines, "<br>")
}

/// Encodes a text for the path or the query string of a URL.
pub(crate) fn url_encode(text: &str) -> String {
    let Ok(encoded) = urlencode_strict(text);
    encoded.to_string()
}

pub(crate) fn display_name<'a>(view: &'a View, name: &'a str) -> &'a str {
    view.user(name).and_then(|user| user.profile.name.as_deref()).unwrap_or_else(|| view.user_name(name))
}

fn user_not_found(name: &str) -> Response {
    ApiError::from(Refusal::not_found("user", name)).into_response()
}

/// A user's sign-in methods; empty if they never signed in. Only administrators see the names of providers.
fn sign_in_methods<'a>(viewer: &'a ConsoleUser, view: &View, name: &str) -> Vec<SafeHtml<'a>> {
    let text = &viewer.app.text.people;
    let password = view.credential(name).map(|credential| match credential.is_in_directory() {
        true => text.by_directory(),
        false if view.has_second_factor(name) => text.by_two_steps(),
        false => text.by_password(),
    });
    let passkey = (!view.usable_passkeys(name).is_empty()).then(|| text.by_passkey());
    let provider = |issuer: &str| {
        let known = view.upstreams().find(|upstream| upstream.account_issuer() == issuer);
        SafeHtml::escape(known.map_or(issuer, Upstream::label))
    };
    let accounts = view.upstream_identities(name);
    let mut issuers = Vec::from_iter(accounts.iter().map(|(_, account)| account.issuer.as_str()));
    issuers.extend(view.scim_provider_of(name).map(Upstream::account_issuer).filter(|it| !issuers.contains(it)));
    let accounts: Vec<SafeHtml<'a>> = match viewer.is_admin() {
        true => issuers.into_iter().map(provider).collect(),
        false => issuers.first().map(|_| text.by_provider()).into_iter().collect(),
    };
    password.into_iter().chain(passkey).chain(accounts).collect()
}

/// Whether the directory has the password of a user, so that no link changes it.
fn is_in_directory(view: &View, name: &str) -> bool {
    view.credential(name).is_some_and(Credential::is_in_directory)
}

/// What is wrong with a form, and at which field.
#[derive(Default)]
struct FormProblem {
    field: String,
    text: String,
}

impl FormProblem {
    fn new(field: &str, text: String) -> FormProblem {
        FormProblem { field: field.to_owned(), text }
    }

    /// Assigns the error to its field, if that is one of `fields`.
    fn from_error(error: &ApiError, fields: &[&str]) -> FormProblem {
        match error.reason.field.as_deref().zip(error.field_message(fields)) {
            Some((field, text)) => FormProblem::new(field, text.to_owned()),
            _ => FormProblem::new("", error.message.clone()),
        }
    }

    fn message_for(&self, field: &str) -> &str {
        if self.field == field { &self.text } else { "" }
    }
}

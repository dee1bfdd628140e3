//! The account page's section on app passwords, and the page that shows a new one.

use std::time::Duration;

use askama::Template;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::login::{AppPasswordStatus, CreateAppPassword, RevokeAppPasswords, Session};
use symbolon_core::request::Actor;
use symbolon_core::state::{Client, Namespace, View};
use symbolon_core::time::Wall;

use super::EarlyResponse;
use super::form::AccountForm;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::middleware::read::brief_write_concern;
use crate::middleware::routing::{Routes, post};
use crate::pages::dates::date_element;
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};

const DAY: Duration = Duration::from_secs(24 * 3600);

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/account/app-passwords", post(create))
        .route("/ui/account/app-passwords/revoke", post(revoke))
}

/// An app password in a list.
pub struct AppPasswordRow<'a> {
    pub id: String,
    pub name: String,
    /// The app, and the username that it expects.
    pub usage: SafeHtml<'a>,
    /// When it was created, and when it expires.
    pub dates: SafeHtml<'a>,
    /// Why it is not accepted.
    pub problem: Option<SafeHtml<'a>>,
}

pub(super) struct AppPasswordSection<'a> {
    pub(super) passwords: Vec<AppPasswordRow<'a>>,
    /// The names and IDs of the apps for which the user can create a password.
    pub(super) apps: Vec<(String, String)>,
}

impl<'a> AppPasswordSection<'a> {
    pub(super) fn for_session(app: &'a PageContext, view: &View, session: &Session) -> AppPasswordSection<'a> {
        let apps = view.apps_for_passwords(session).map(|(id, client)| (client.name.clone(), id.to_owned()));
        let mut apps: Vec<_> = apps.collect();
        apps.sort_by_cached_key(|(name, _)| name.to_lowercase());
        AppPasswordSection { passwords: rows(&app.text, view, &session.user, app.now()), apps }
    }
}

#[derive(Template)]
#[template(path = "app-password.html")]
struct CreatedPage<'a> {
    site: Site,
    app: &'a str,
    username: &'a str,
    password: &'a str,
}

/// An app's name, and the username that it expects. The app may still know a renamed user by the original name.
fn app_and_user_names<'a>(view: &'a View, client: &'a str, user: &'a str) -> (&'a str, &'a str) {
    let app = view.get::<Client>(client);
    (app.map_or(client, |app| &app.name), view.name_for_app(app, Namespace::Users, user))
}

/// A user's app passwords, for the account page and the console.
pub fn rows<'a>(text: &'a Texts, view: &View, user: &str, now: Wall) -> Vec<AppPasswordRow<'a>> {
    let labels = &text.app_passwords;
    let password_rows = view.app_passwords(user).into_iter().map(|(id, password)| {
        let ((app, username), created) =
            (app_and_user_names(view, &password.client, user), date_element(text, password.created));
        AppPasswordRow {
            id: id.to_owned(),
            name: password.name.clone(),
            usage: labels.usage(app, username),
            dates: match password.expires {
                Some(expires) => labels.valid_until(created, date_element(text, expires)),
                None => labels.valid_since(created),
            },
            problem: match view.app_password_status(user, password, now) {
                AppPasswordStatus::Active => None,
                AppPasswordStatus::Suspended => Some(labels.suspended()),
                AppPasswordStatus::Expired => Some(labels.expired()),
            },
        }
    });
    password_rows.collect()
}

async fn create(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let field = |name| form.get(name).unwrap_or_default().to_owned();
    // Text that is not a number is out of range, so that it is refused.
    let lifetime = form
        .get("days")
        .filter(|days| !days.is_empty())
        .map(|days| days.parse().map_or(Duration::MAX, |days: u32| DAY * days));
    let client = field("app");
    let question =
        CreateAppPassword { session: owner.session.clone(), client: client.clone(), name: field("name"), lifetime };
    let created = owner.apply_change(question).await.map_err(|error| match error.status {
        400 => {
            let text = &owner.app.text;
            let problem = text.localize(&error.reason);
            // The prefix is the name of a field in the core, which the form does not show.
            let problem = text.account.refused(error.reason.strip_field(&problem));
            (StatusCode::BAD_REQUEST, owner.page("open=app-password", Some(problem))).into_response()
        }
        _ => owner.error_response(&error),
    })?;
    let view = owner.app.handle.view();
    let (app, username) = app_and_user_names(&view, &client, &owner.session.user);
    Ok(render(&CreatedPage { site: owner.app.site(), app, username, password: &created.password }))
}

/// Needs no recent sign-in, because a user who has lost a device is in a hurry.
async fn revoke(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let (app, user) = (&owner.app, &owner.session.user);
    let question = RevokeAppPasswords { user: user.clone(), id: Some(form.get("revoke").unwrap_or_default().into()) };
    match app.execute(Actor::User(user.clone()), question, Some(brief_write_concern())).await {
        Ok((Ok(()), _)) => Ok(see_other(&app.site().url_for("/ui/account?done=app-password-revoked"))),
        Ok((Err(_), _)) => Err(owner.show_error(app.text.app_passwords.not_found())),
        Err(unavailable) => Err(unavailable_page(app, &unavailable.to_string())),
    }
}

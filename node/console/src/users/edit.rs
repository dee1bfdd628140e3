//! The page that edits a user's profile. Renaming has its own page.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use symbolon_core::admin::{EditTarget, EditUser};
use symbolon_core::state::{Profile, View};
use symbolon_http::edit_form::{self, FormBaseline, PREFILLED_CHECKBOX, SaveAttempt, Snapshot};
use symbolon_http::login::sign_in_pages::MAX_APP_REQUEST_BYTES;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, PathParams};
use symbolon_http::pages::response::{reject_form, render};

use super::super::Console;
use super::super::frame::{Frame, MenuItem};
use super::{FormProblem, display_name, user_not_found, user_page_path, user_path};

/// The text fields of the form, by their names in the profile.
const FIELDS: [&str; 6] = ["name", "given_name", "family_name", "email", "phone_number", "locale"];

#[derive(Template)]
#[template(path = "console/users/edit.html")]
struct EditPage<'a> {
    frame: Frame,
    key: &'a str,
    name: &'a str,
    page: String,
    typed: ProfileForm,
    basis: FormBaseline,
    problem: FormProblem,
}

/// The values of the form's fields.
struct ProfileForm {
    texts: [String; FIELDS.len()],
    /// Whether the user's email address is verified.
    is_confirmed: bool,
    /// Whether the box was already ticked for the stored address. It does not verify a different address then.
    is_prefilled: bool,
}

impl ProfileForm {
    fn from_profile(profile: &Profile) -> ProfileForm {
        let Profile { name, given_name, family_name, email, phone_number, locale, .. } = profile;
        let texts = [name, given_name, family_name, email, phone_number, locale];
        ProfileForm {
            texts: texts.map(|text| text.clone().unwrap_or_default()),
            is_confirmed: profile.email_verified == Some(true),
            is_prefilled: profile.email_verified == Some(true),
        }
    }

    fn from_form(form: &FormFields) -> ProfileForm {
        let texts = FIELDS.map(|field| form.get(field).unwrap_or_default().trim().to_owned());
        let verified = form.get("email_verified");
        ProfileForm { texts, is_confirmed: verified.is_some(), is_prefilled: verified == Some(PREFILLED_CHECKBOX) }
    }

    /// The snapshot of these stored values. Checking the box in `sent` verifies only the address that it shows.
    fn snapshot(&self, view: &View, user: &str, sent: &FormFields) -> Snapshot {
        let verifies = sent.get("email_verified").is_some_and(|value| value != PREFILLED_CHECKBOX);
        let texts = FIELDS.iter().fold(Snapshot::for_user(view, user), |all, name| all.text(name, self.get(name)));
        texts.checkbox("email_verified", self.is_confirmed).with_dependencies(verifies.then_some("email"))
    }

    fn get(&self, field: &str) -> &str {
        let found = FIELDS.iter().zip(&self.texts).find(|(name, _)| **name == field);
        found.map_or("", |(_, text)| text)
    }

    fn checkbox_value(&self) -> &'static str {
        if self.is_prefilled { PREFILLED_CHECKBOX } else { "yes" }
    }

    fn changes_email(&self, before: &ProfileForm) -> bool {
        self.is_confirmed != before.is_confirmed || self.get("email") != before.get("email")
    }

    /// The fields of the profile that the page has.
    fn to_profile_json(&self, before: &ProfileForm) -> Value {
        let texts = FIELDS.iter().zip(&self.texts);
        let mut fields: Map<String, Value> = texts
            .map(|(name, text)| ((*name).to_owned(), json!(Some(text).filter(|text| !text.is_empty()))))
            .collect();
        // A box that was already checked describes the former address, so it states nothing about the new one.
        if self.changes_email(before) && !self.is_prefilled {
            let is_verified = self.is_confirmed && !self.get("email").is_empty();
            fields.insert("email_verified".to_owned(), json!(is_verified.then_some(true)));
        }
        Value::Object(fields)
    }
}

pub(super) async fn show(console: Console, PathParams(name): PathParams) -> Result<Response, Response> {
    let view = console.view();
    let account = view.user(&name).ok_or_else(|| user_not_found(&name))?;
    let stored = ProfileForm::from_profile(account.profile);
    let basis = stored.snapshot(&view, &name, &FormFields::default()).baseline();
    Ok(render(&build_page(&console, &view, &name, stored, basis)))
}

fn build_page<'a>(
    console: &Console,
    view: &'a View,
    name: &'a str,
    typed: ProfileForm,
    basis: FormBaseline,
) -> EditPage<'a> {
    let frame = console.frame(MenuItem::People, "");
    EditPage {
        frame,
        key: name,
        name: display_name(view, name),
        page: user_path(name),
        typed,
        basis,
        problem: FormProblem::default(),
    }
}

/// Saves the profile. Links are mailed to the address, so changing it requires a fresh sign-in, as links do.
pub(super) async fn save(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let body = read::body(request.into_body(), MAX_APP_REQUEST_BYTES).await;
    let body = body.map_err(|error| ApiError::from(error).into_response())?;
    let form = FormFields::parse(&body).map_err(IntoResponse::into_response)?;
    let snapshot =
        |view: &View| Some(ProfileForm::from_profile(view.user(&name)?.profile).snapshot(view, &name, &form));
    let save = |edit| save_profile(&console, &name, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::User(name.clone()), snapshot, save).await)
}

async fn save_profile(console: &Console, name: &str, edit: Arc<SaveAttempt>) -> Result<Response, Response> {
    let typed = ProfileForm::from_form(&edit.form);
    let before = edit
        .view
        .user(name)
        .map(|account| ProfileForm::from_profile(account.profile))
        .ok_or_else(|| user_not_found(name))?;
    if typed.changes_email(&before) {
        console.require_recent_sign_in()?;
    }
    let question = EditUser { name: name.to_owned(), profile: typed.to_profile_json(&before), password: None };
    Ok(match console.save(&edit, question).await {
        Ok(((), receipt)) => console.redirect_with_notice(&user_page_path(name), "saved", &receipt),
        Err(error) => {
            let problem = FormProblem::from_error(&error, &FIELDS);
            reject_form(&EditPage { problem, ..build_page(console, &edit.view, name, typed, edit.basis.clone()) })
        }
    })
}

//! The page that edits a person's profile. Renaming has its own page.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use symbolon_core::admin::{EditUser, Editable};
use symbolon_core::state::{Profile, View};

use super::super::frame::{Frame, Here};
use super::super::{Console, parameter};
use super::{FormProblem, TYPED, below, called, fresh_with, nobody, page_of};
use crate::http::ApiError;
use crate::http::edit_form::{self, Basis, Edit, PREFILLED, Snapshot};
use crate::http::login::people::{MAX_BYTES, again, render};
use crate::http::middleware::read::{self, FormFields, Named};

/// The text fields of the form, by their names in the profile.
const FIELDS: [&str; 6] = ["name", "given_name", "family_name", "email", "phone_number", "locale"];

#[derive(Template)]
#[template(path = "console/people/edit.html")]
struct EditPage<'a> {
    frame: Frame,
    key: &'a str,
    name: &'a str,
    page: String,
    typed: PersonForm,
    basis: Basis,
    /// Whether the form holds unsaved input from before the administrator signed in again.
    is_unsaved: bool,
    problem: FormProblem,
}

/// What stands in the fields.
struct PersonForm {
    texts: [String; FIELDS.len()],
    /// Whether the person's e-mail address is verified.
    is_confirmed: bool,
    /// Whether the box was already ticked for the stored address. It does not verify a different address then.
    is_prefilled: bool,
}

impl PersonForm {
    fn of(profile: &Profile) -> PersonForm {
        let Profile { name, given_name, family_name, email, phone_number, locale, .. } = profile;
        let texts = [name, given_name, family_name, email, phone_number, locale];
        PersonForm {
            texts: texts.map(|text| text.clone().unwrap_or_default()),
            is_confirmed: profile.email_verified == Some(true),
            is_prefilled: profile.email_verified == Some(true),
        }
    }

    fn read(form: &FormFields) -> PersonForm {
        let texts = FIELDS.map(|field| form.get(field).unwrap_or_default().trim().to_owned());
        let verified = form.get("email_verified");
        PersonForm { texts, is_confirmed: verified.is_some(), is_prefilled: verified == Some(PREFILLED) }
    }

    /// The snapshot of these stored values. Checking the box in `sent` verifies only the address that it shows.
    fn snapshot(&self, view: &View, user: &str, sent: &FormFields) -> Snapshot {
        let verifies = sent.get("email_verified").is_some_and(|value| value != PREFILLED);
        let texts = FIELDS.iter().fold(Snapshot::of_user(view, user), |all, name| all.text(name, self.get(name)));
        texts.checkbox("email_verified", self.is_confirmed).confirming(verifies.then_some("email"))
    }

    fn get(&self, field: &str) -> &str {
        let found = FIELDS.iter().zip(&self.texts).find(|(name, _)| **name == field);
        found.map_or("", |(_, text)| text)
    }

    fn changes_address(&self, before: &PersonForm) -> bool {
        self.is_confirmed != before.is_confirmed || self.get("email") != before.get("email")
    }

    /// The fields of the profile that the page has.
    fn profile(&self, before: &PersonForm) -> Value {
        let texts = FIELDS.iter().zip(&self.texts);
        let mut fields: Map<String, Value> = texts
            .map(|(name, text)| ((*name).to_owned(), json!(Some(text).filter(|text| !text.is_empty()))))
            .collect();
        if self.changes_address(before) {
            let is_confirmed = self.is_confirmed && !self.is_prefilled && !self.get("email").is_empty();
            fields.insert("email_verified".to_owned(), json!(is_confirmed.then_some(true)));
        }
        Value::Object(fields)
    }
}

pub(super) async fn ask(
    console: Console,
    Named(name): Named,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let view = console.view();
    let person = view.user(&name).ok_or_else(|| nobody(&name))?;
    let typed = parameter(&query.unwrap_or_default(), TYPED).and_then(|form| FormFields::parse(form.as_bytes()).ok());
    let (is_unsaved, mut form, stored) = (typed.is_some(), typed.unwrap_or_default(), PersonForm::of(person.profile));
    let basis = stored
        .snapshot(&view, &name, &form)
        .rebase(&mut form, &console.app.text)
        .map_err(IntoResponse::into_response)?;
    let typed = if is_unsaved { PersonForm::read(&form) } else { stored };
    Ok(render(&EditPage { is_unsaved, ..page(&console, &view, &name, typed, basis) }))
}

fn page<'a>(console: &Console, view: &'a View, name: &'a str, typed: PersonForm, basis: Basis) -> EditPage<'a> {
    let frame = console.frame(Here::People, "");
    EditPage {
        frame,
        key: name,
        name: called(view, name),
        page: below(name),
        typed,
        basis,
        is_unsaved: false,
        problem: FormProblem::default(),
    }
}

/// Saves the profile. Links are mailed to the address, so changing it requires a fresh sign-in, as links do.
pub(super) async fn save(console: Console, Named(name): Named, request: Request) -> Result<Response, Response> {
    let body = read::body(request.into_body(), MAX_BYTES).await;
    let body = body.map_err(|unread| ApiError::from(unread).into_response())?;
    let form = FormFields::parse(&body).map_err(IntoResponse::into_response)?;
    let snapshot = |view: &View| Some(PersonForm::of(view.user(&name)?.profile).snapshot(view, &name, &form));
    let save = |edit| save_profile(&console, &name, &body, edit);
    Ok(edit_form::submit(&console.app, &form, Editable::User(name.clone()), snapshot, save).await)
}

async fn save_profile(console: &Console, name: &str, body: &[u8], edit: Arc<Edit>) -> Result<Response, Response> {
    let typed = PersonForm::read(&edit.form);
    let before = edit.view.user(name).map(|person| PersonForm::of(person.profile)).ok_or_else(|| nobody(name))?;
    if typed.changes_address(&before) {
        fresh_with(console, &format!("{}/edit", below(name)), body)?;
    }
    let question = EditUser { name: name.to_owned(), profile: typed.profile(&before), password: None };
    Ok(match console.save(&edit, question).await {
        Ok(((), receipt)) => console.done(&page_of(name), "saved", &receipt),
        Err(error) => {
            let problem = FormProblem::of(&error, &FIELDS);
            again(&EditPage { problem, ..page(console, &edit.view, name, typed, edit.basis.clone()) })
        }
    })
}

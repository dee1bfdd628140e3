//! The page that edits a person's profile. Renaming has its own page.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use symbolon_core::admin::EditUser;
use symbolon_core::state::{Profile, View};

use super::super::frame::{Frame, Here};
use super::super::{Console, parameter};
use super::{FormProblem, TYPED, below, called, fresh_with, nobody, page_of};
use crate::http::ApiError;
use crate::http::login::people::{MAX_BYTES, again, render};
use crate::http::middleware::read::{self, FormFields, Named, Wait};

/// The text fields of the form, by their names in the profile.
const FIELDS: [&str; 6] = ["name", "given_name", "family_name", "email", "phone_number", "locale"];

#[derive(Template)]
#[template(path = "console/people/edit.html")]
struct EditPage<'a> {
    frame: Frame,
    name: &'a str,
    page: String,
    typed: PersonForm,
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
        PersonForm { texts, is_confirmed: verified.is_some(), is_prefilled: verified == Some("prefilled") }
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
    let is_unsaved = typed.is_some();
    let typed = typed.map_or_else(|| PersonForm::of(person.profile), |form| PersonForm::read(&form));
    Ok(render(&EditPage { is_unsaved, ..page(&console, &view, &name, typed, FormProblem::default()) }))
}

fn page<'a>(
    console: &Console,
    view: &'a View,
    name: &'a str,
    typed: PersonForm,
    problem: FormProblem,
) -> EditPage<'a> {
    let frame = console.frame(Here::People, "");
    EditPage { frame, name: called(view, name), page: below(name), typed, is_unsaved: false, problem }
}

/// Saves the profile. Links are mailed to the address, so changing it requires a fresh sign-in, as links do.
pub(super) async fn save(console: Console, Named(name): Named, request: Request) -> Result<Response, Response> {
    let body = read::body(request.into_body(), MAX_BYTES).await;
    let body = body.map_err(|unread| ApiError::from(unread).into_response())?;
    let form = FormFields::parse(&body).map_err(IntoResponse::into_response)?;
    let typed = PersonForm::read(&form);
    let before =
        console.view().user(&name).map(|person| PersonForm::of(person.profile)).ok_or_else(|| nobody(&name))?;
    if typed.changes_address(&before) {
        fresh_with(&console, &format!("{}/edit", below(&name)), &body)?;
    }
    let question = EditUser { name: name.clone(), profile: typed.profile(&before), password: None };
    Ok(match console.change(question, &Wait::chosen(form.get("wait"))).await {
        Ok(((), receipt)) => console.done(&page_of(&name), "saved", &receipt),
        Err(error) => {
            let problem = FormProblem::of(&error, &FIELDS);
            again(&page(&console, &console.view(), &name, typed, problem))
        }
    })
}

//! Adds a forward auth, LDAP, SAML or MCP app. It registers what `symbolon app add` registers.

use askama::Template;
use axum::body::Bytes;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::{Map, Value};
use symbolon_core::fault::Message;
use symbolon_core::state::AppProtocol;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, WaitParams};
use symbolon_http::pages::response::see_other;
use symbolon_recipes::protocols::request::{AppRequest, all_recipes, find_recipe};
use symbolon_recipes::protocols::{NewApp, ProtocolRecipe, saml_recipes, setup_for};

use super::AppKind;
use super::new::{
    FieldErrors, NewAppForm, access_rule_fields, check_ids_unused, check_typed_groups, client_id_for, connected_page,
    create_client, create_missing_groups, form_response,
};
use super::protocol_form::ProtocolForm;
use super::settings::common_values;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::{Console, query_param};

const PATH: &str = "/ui/apps/new/protocol";

pub(super) fn routes() -> Routes {
    Routes::new().route(PATH, get(show, Requirement::VIEW).post(submit, Requirement::CHANGE.with_fresh_sign_in()))
}

/// A protocol, and optionally one of its recipes.
pub(super) struct ProtocolChoice {
    protocol: AppProtocol,
    pub(super) recipe: Option<ProtocolRecipe>,
}

impl ProtocolChoice {
    /// The recipes of all protocols.
    pub(super) fn recipes() -> impl Iterator<Item = ProtocolChoice> {
        all_recipes().map(|(protocol, recipe)| ProtocolChoice { protocol, recipe: Some(recipe) })
    }

    /// Each protocol without a recipe.
    pub(super) fn protocols() -> Vec<ProtocolChoice> {
        let others = AppProtocol::ALL.into_iter().filter(|protocol| *protocol != AppProtocol::OpenId);
        others.map(|protocol| ProtocolChoice { protocol, recipe: None }).collect()
    }

    fn parse(query: &str) -> Option<ProtocolChoice> {
        let protocol = AppProtocol::parse(&query_param(query, "kind")?).filter(|one| *one != AppProtocol::OpenId)?;
        let recipe = match query_param(query, "app") {
            Some(name) => Some(find_recipe(Some(protocol), &name)?.1),
            None => None,
        };
        Some(ProtocolChoice { protocol, recipe })
    }

    fn form(&self, text: &Texts) -> ProtocolForm {
        let recipe = self.recipe.as_ref().filter(|_| self.protocol == AppProtocol::Saml);
        match recipe.and_then(|recipe| saml_recipes().get(recipe.name)) {
            Some(recipe) => ProtocolForm::for_recipe(text, recipe),
            None => ProtocolForm::for_new(text, self.protocol),
        }
    }

    /// The path and query of the form.
    pub(super) fn path(&self) -> String {
        let recipe = self.recipe.as_ref().map(|recipe| format!("&app={}", recipe.name)).unwrap_or_default();
        format!("{PATH}?kind={}{recipe}", self.protocol.name())
    }

    pub(super) fn kind(&self) -> AppKind {
        AppKind::Protocol(self.protocol)
    }

    /// The app version and the date of the recipe's last test; empty if there was none.
    pub(super) fn tested_with(&self) -> &'static str {
        setup_for(self.protocol)
            .zip(self.recipe.as_ref())
            .map_or("", |(setup, recipe)| setup.tested_with(recipe.name))
    }

    /// The title of the recipe; empty without one.
    pub(super) fn title(&self) -> &'static str {
        self.recipe.as_ref().map_or("", |recipe| recipe.title)
    }
}

#[derive(Template)]
#[template(path = "console/app-protocol.html")]
struct ProtocolPage<'a> {
    frame: Frame,
    choice: &'a ProtocolChoice,
    fields: &'a ProtocolForm,
    typed: NewAppForm<'a>,
}

impl ProtocolPage<'_> {
    fn title(&self) -> SafeHtml<'_> {
        match &self.choice.recipe {
            Some(recipe) => self.frame.text.new_app.connect(recipe.title),
            None => self.choice.kind().label(&self.frame.text),
        }
    }
}

/// Shows the form. The next page may show a secret, so this requires a fresh sign-in.
async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let Some(choice) = ProtocolChoice::parse(&query) else {
        return see_other(&console.app.site().url_for("/ui/apps/new"));
    };
    if let Err(sign_in) = console.require_recent_sign_in() {
        return sign_in;
    }
    let form = FormFields::default();
    let mut fields = choice.form(&console.app.text);
    fields.apply_submission(&form, None).ok();
    render_page(&console, &choice, &fields, NewAppForm::new(&console, &form, FieldErrors::default()))
}

fn render_page(console: &Console, choice: &ProtocolChoice, fields: &ProtocolForm, typed: NewAppForm<'_>) -> Response {
    let has_errors = !typed.problems.is_empty();
    form_response(&ProtocolPage { frame: console.frame(MenuItem::Apps, ""), choice, fields, typed }, has_errors)
}

async fn submit(console: Console, RawQuery(query): RawQuery, request: Request) -> Result<Response, ApiError> {
    let Some(choice) = ProtocolChoice::parse(&query.unwrap_or_default()) else {
        return Ok(see_other(&console.app.site().url_for("/ui/apps/new")));
    };
    let (form, file) = read::upload(request).await?;
    let mut fields = choice.form(&console.app.text);
    Ok(match add_app(&console, &choice, &mut fields, (&form, file.as_ref())).await {
        Ok(connected) => connected,
        Err(problems) => {
            let problems = problems.translated(&console.app.text);
            render_page(&console, &choice, &fields, NewAppForm::new(&console, &form, problems))
        }
    })
}

async fn add_app(
    console: &Console,
    choice: &ProtocolChoice,
    fields: &mut ProtocolForm,
    (form, file): (&FormFields, Option<&Bytes>),
) -> Result<Response, FieldErrors> {
    let typed = fields.apply_submission(form, file)?;
    let title = form.get("name").unwrap_or(choice.title()).trim();
    let id = match &choice.recipe {
        Some(recipe) if recipe.title == title => recipe.name.to_owned(),
        Some(_) | None => client_id_for(console, title)?,
    };
    if choice.protocol == AppProtocol::ForwardAuth && !typed.contains_key("origins") {
        return Err(FieldErrors::single("origins", console.app.text.new_app.needed().to_plain_text()));
    }
    let profile =
        build_profile(choice, (&id, title), typed.into_iter().chain(access_rule_fields(console, form)).collect());
    let profile = profile.map_err(|message| fields.field_errors(&ApiError::with_message(400, "invalid", message)))?;
    check_ids_unused(console, std::slice::from_ref(&id))?;
    check_typed_groups(console, form)?;
    let wait = WaitParams::from_form(form.get("wait"));
    let (secret, receipt) =
        create_client(console, &id, profile, &wait).await.map_err(|error| fields.field_errors(&error))?;
    // A later receipt must not hide the nodes that still apply a wildcard to the new host.
    let later = create_missing_groups(console, form, &wait).await?;
    let receipt = later.filter(|_| receipt.wildcard_nodes.is_empty()).unwrap_or(receipt);
    let mut values = common_values(&console.app, &[]);
    values.extend(secret.map(|secret| ("secret".to_owned(), secret.to_string())));
    Ok(connected_page(console, &id, values, &receipt))
}

/// The profile for these fields. The origins are passed as addresses, as they are on the command line.
fn build_profile(
    choice: &ProtocolChoice,
    (id, title): (&str, &str),
    mut fields: Map<String, Value>,
) -> Result<Map<String, Value>, Message> {
    let addresses = fields.remove("origins").and_then(|all| serde_json::from_value(all).ok()).unwrap_or_default();
    let app = NewApp { id, recipe: choice.recipe.as_ref().map(|recipe| recipe.name), addresses, fields };
    AppRequest { protocol: choice.protocol, title, app }.build_profile()
}

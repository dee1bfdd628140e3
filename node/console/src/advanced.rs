//! The page for rarely needed settings: the scopes that apps may ask for, and the keys that sign tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, RawQuery, Request};
use axum::response::Response;
use hyper::StatusCode;
use serde_json::json;
use symbolon_core::admin::{EditTarget, PutItem, RemoveItem, RotateSigningKey, WithdrawSigningKey};
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::state::{Client, CollectionInfo, CollectionValue, KeyStage, Scope, TokenKey, View};
use symbolon_core::time::Wall;
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, WaitParams};
use symbolon_http::node_name::name_or_id;
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render};
use symbolon_recipes::key_cache::{CachingApp, caching_apps};

use super::confirmation::{ConfirmActionPage, ConfirmationTexts};
use super::frame::{Frame, MenuItem};
use super::{Console, query_param};
use crate::routing::{Requirement, Routes, get, post};

const PAGE: &str = "/ui/advanced";
/// Scopes on one page.
const SCOPES_PER_PAGE: usize = 100;
/// How many characters of a key id are shown to distinguish it from others.
const KID_PREFIX_CHARS: usize = 8;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route(PAGE, get(show, Requirement::VIEW))
        .route("/ui/advanced/scopes", post(submit_scope, Requirement::CHANGE))
        .route(
            "/ui/advanced/scopes/{id}/delete",
            get(confirm_delete, Requirement::VIEW).post(delete, Requirement::CHANGE),
        )
        .route("/ui/advanced/keys/replace", post(rotate_key, Requirement::CHANGE))
        .route(
            "/ui/advanced/keys/{kid}/withdraw",
            get(confirm_withdraw, Requirement::VIEW).post(withdraw_key, Requirement::CHANGE),
        )
}

#[derive(Template)]
#[template(path = "console/advanced.html")]
struct AdvancedPage<'a> {
    frame: Frame,
    issuer: &'a str,
    scopes: Vec<ScopeRow<'a>>,
    next: Option<&'a str>,
    /// The submitted values of the scope form, and their error.
    scope: String,
    description: String,
    /// The errors of the name and of the description.
    problems: [String; 2],
    basis: FormBaseline,
    keys: Vec<SigningKeyRow>,
    caching_apps: Vec<CachingApp>,
    /// The time range that the chart of key lifetimes covers.
    from: Wall,
    to: Wall,
}

struct ScopeRow<'a> {
    name: &'a str,
    description: &'a str,
    /// The number of apps that may ask for the scope.
    apps: usize,
    /// The names of the claims that the scope maps.
    claims: BTreeSet<&'a str>,
    is_standard: bool,
}

struct SigningKeyRow {
    kid: Arc<str>,
    node: String,
    is_own: bool,
    algorithm: &'static str,
    stage: DisplayedKeyStage,
    /// When the key stops signing, or stops verifying.
    until: Option<Wall>,
    life: Vec<KeyPhase>,
    /// The position of the current time, in percent of the chart's width.
    now: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum DisplayedKeyStage {
    Upcoming,
    Active,
    Retiring,
    Withdrawn,
}

/// One phase of a key's lifetime, in per cent of the chart's width.
struct KeyPhase {
    class: &'static str,
    from: String,
    width: String,
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let view = console.view();
    render(&build_page(&console, &view, &query))
}

fn build_page<'a>(console: &Console, view: &'a View, query: &str) -> AdvancedPage<'a> {
    let after = query_param(query, "after").unwrap_or_default();
    let mut apps: BTreeMap<&str, usize> = BTreeMap::new();
    for scope in view.all::<Client>("").flat_map(|(_, client)| &client.scopes) {
        *apps.entry(scope).or_default() += 1;
    }
    let apps = |name: &str| apps.get(name).copied().unwrap_or_default();
    // One extra row shows whether there is another page.
    let mut scopes: Vec<ScopeRow<'_>> = view
        .all::<Scope>(&after)
        .take(SCOPES_PER_PAGE + 1)
        .map(|(name, scope)| ScopeRow {
            name,
            description: &scope.description,
            apps: apps(name),
            claims: scope.claim_mappings.values().filter_map(|mapping| mapping.claim.as_deref()).collect(),
            is_standard: Scope::is_standard(name),
        })
        .collect();
    let has_more = scopes.len() > SCOPES_PER_PAGE;
    scopes.truncate(SCOPES_PER_PAGE);
    let next = scopes.last().map(|last| last.name).filter(|_| has_more);
    // The query string may name a scope to edit.
    let scope = query_param(query, "scope").unwrap_or_default();
    let description = view.get::<Scope>(&scope).map(|known| known.description.clone()).unwrap_or_default();
    let (now, lifetime) = (console.app.now(), view.config.tokens.key_lifetime);
    let (from, to) = (now.before(lifetime / 3), now.after(lifetime + lifetime / 10));
    let mut keys: Vec<SigningKeyRow> =
        view.listed_token_keys(now).map(|key| render_key(view, key, from, now, to)).collect();
    keys.sort_by(|one, other| (&one.node, &one.until).cmp(&(&other.node, &other.until)));
    let frame = console.frame(MenuItem::Advanced, query);
    let issuer = &view.config.issuer;
    let basis =
        form_snapshot(view, &scope).baseline_with_list(scopes.iter().map(|row| form_snapshot(view, row.name)));
    AdvancedPage {
        frame,
        basis,
        issuer,
        scopes,
        next,
        scope,
        description,
        problems: Default::default(),
        keys,
        caching_apps: caching_apps(view),
        from,
        to,
    }
}

fn render_key(view: &View, key: &TokenKey, from: Wall, now: Wall, to: Wall) -> SigningKeyRow {
    let published = &key.published;
    let ends = published.published.after(view.config.tokens.key_lifetime + view.config.tokens.key_lead_time());
    let (stage, until) = match published.stage {
        _ if view.key_is_withdrawn(&published.kid) => (DisplayedKeyStage::Withdrawn, None),
        KeyStage::Upcoming => (DisplayedKeyStage::Upcoming, None),
        KeyStage::Active => (DisplayedKeyStage::Active, Some(ends)),
        KeyStage::Retiring(until) => (DisplayedKeyStage::Retiring, Some(until)),
    };
    let percent =
        |at: Wall| 100.0 * at.0.clamp(from.0, to.0).saturating_sub(from.0) as f64 / (to.0 - from.0).max(1) as f64;
    let phase = |class, begins: Wall, ends: Wall| KeyPhase {
        class,
        from: format!("{:.2}", percent(begins)),
        width: format!("{:.2}", percent(ends) - percent(begins)),
    };
    let phases = match stage {
        DisplayedKeyStage::Active => vec![phase("signs", published.published, ends.max(now))],
        DisplayedKeyStage::Upcoming => vec![phase("plan", now, ends.max(now))],
        DisplayedKeyStage::Retiring => vec![phase("tail", published.published, until.unwrap_or(now))],
        DisplayedKeyStage::Withdrawn => Vec::new(),
    };
    SigningKeyRow {
        kid: published.kid.clone(),
        node: name_or_id(view, key.owner).to_string(),
        is_own: key.owner == view.identity.node,
        algorithm: published.algorithm().name(),
        stage,
        until,
        life: phases,
        now: format!("{:.2}", percent(now)),
    }
}

impl SigningKeyRow {
    fn short_kid(&self) -> &str {
        self.kid.get(..KID_PREFIX_CHARS).unwrap_or(&self.kid)
    }

    fn is_replaceable(&self) -> bool {
        self.is_own && self.stage == DisplayedKeyStage::Active && self.algorithm == JwsAlgorithm::Es256.name()
    }

    /// The style and the label of the badge for the key's stage.
    fn badge<'a>(&self, frame: &'a Frame) -> (&'static str, SafeHtml<'a>) {
        let text = &frame.text.advanced;
        match self.stage {
            DisplayedKeyStage::Upcoming => ("off", text.upcoming()),
            DisplayedKeyStage::Active => ("ok", text.active()),
            DisplayedKeyStage::Retiring => ("warn", text.retiring()),
            DisplayedKeyStage::Withdrawn => ("bad", text.withdrawn()),
        }
    }
}

fn form_snapshot(view: &View, scope: &str) -> Snapshot {
    let stored = view.get::<Scope>(scope);
    Snapshot::default()
        .with_subject(scope, stored.is_some())
        .text("description", stored.map_or("", |it| &it.description))
}

/// Creates a scope, or edits an existing one.
async fn submit_scope(console: Console, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let scope = form.get("scope").unwrap_or_default().trim();
    let (object, save) =
        (EditTarget::Plain(scope_collection()?, scope.to_owned()), |edit| save_scope(&console, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| Some(form_snapshot(view, scope)), save).await)
}

async fn save_scope(console: &Console, edit: Arc<SaveAttempt>) -> Result<Response, ApiError> {
    let field = |name: &str| edit.form.get(name).unwrap_or_default().trim().to_owned();
    let (scope, description) = (field("scope"), field("description"));
    let fields = json!({ "description": description });
    let question = PutItem { kind: scope_collection()?, id: scope.clone(), fields };
    Ok(match console.save(&edit, question).await {
        Ok((_, receipt)) => console.redirect_with_notice(PAGE, "saved", &receipt),
        Err(error) => {
            let (mut problems, basis) = (<[String; 2]>::default(), edit.basis.clone());
            error.problem().clone_into(&mut problems[usize::from(error.field() == Some("description"))]);
            reject_form(&AdvancedPage { scope, description, problems, basis, ..build_page(console, &edit.view, "") })
        }
    })
}

/// The entry for scopes in the table of collections.
pub(crate) fn scope_collection() -> Result<&'static CollectionInfo, ApiError> {
    let found = CollectionInfo::crud_collections().find(|(kind, _)| kind.collection == Scope::COLLECTION);
    found.map(|(kind, _)| kind).ok_or_else(|| ApiError::new(500, "internal", "the scope collection is not available"))
}

async fn confirm_delete(console: Console, Path(id): Path<String>) -> Response {
    if console.view().get::<Scope>(&id).is_none() {
        return not_found_page(&console);
    }
    let text = &console.app.text.advanced;
    let path = format!("{PAGE}/scopes/{}/delete", super::audit_format::encode_path_segment(&id));
    let texts = (text.delete_scope(id.as_str()), vec![text.delete_lead()], SafeHtml::escape(""), text.delete());
    confirmation(&console, &path, texts)
}

fn confirmation(console: &Console, path: &str, texts: ConfirmationTexts<'_>) -> Response {
    render(&ConfirmActionPage::new(console.frame(MenuItem::Advanced, ""), texts, path, PAGE, String::new()))
}

async fn delete(console: Console, Path(id): Path<String>) -> Result<Response, ApiError> {
    let (_, receipt) =
        console.apply_change(RemoveItem { kind: scope_collection()?, id }, &WaitParams::default()).await?;
    Ok(console.redirect_with_notice(PAGE, "deleted", &receipt))
}

/// Gives this node a new signing key.
async fn rotate_key(console: Console) -> Result<Response, ApiError> {
    let (_, receipt) = console.apply_change(RotateSigningKey, &WaitParams::default()).await?;
    Ok(console.redirect_with_notice(PAGE, "key-replaced", &receipt))
}

async fn confirm_withdraw(console: Console, Path(kid): Path<String>) -> Response {
    let view = console.view();
    let Some(key) = view.token_keys.get(kid.as_str()) else { return not_found_page(&console) };
    let node = name_or_id(&view, key.owner).to_string();
    let (last, text) = (console.app.text.person_questions.final_end(), &console.app.text.advanced);
    let path = format!("{PAGE}/keys/{}/withdraw", super::audit_format::encode_path_segment(&kid));
    let points = vec![text.withdraw_lead(node.as_str()), text.withdraw_why()];
    confirmation(&console, &path, (text.withdraw_key(node.as_str()), points, last, text.withdraw_it()))
}

async fn withdraw_key(console: Console, Path(kid): Path<String>) -> Result<Response, ApiError> {
    // Wait for the reachable peers, so that they stop accepting tokens signed with a stolen key.
    let (_, receipt) =
        console.apply_change(WithdrawSigningKey { kid }, &WaitParams::default().or_brief_wait()).await?;
    Ok(console.redirect_with_notice(PAGE, "key-withdrawn", &receipt))
}

pub(crate) fn not_found_page(console: &Console) -> Response {
    let text = &console.app.text.problem;
    problem_page(
        &console.app,
        StatusCode::NOT_FOUND,
        text.no_page(),
        text.no_page_lead(console.app.site().url_for(PAGE)),
    )
}

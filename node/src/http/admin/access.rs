//! Who may use which app: denials, and the explanation of why a person has access or not. The rule of an app is set
//! with its other fields.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use symbolon_core::admin::{SetDenial, Verdict, Why};
use symbolon_core::state::{AppRule, Barred, Group, View};

use super::users::meant;
use super::{Admin, done};
use crate::http::read::{Named, Params, Wait};
use crate::http::routing::{Routes, get, put};
use crate::http::{ApiError, App};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/admin/clients/{id}/access/{user}", get(why))
        .route("/api/admin/clients/{id}/denied/{user}", put(deny).delete(pardon))
}

/// The access rule of an app, as JSON fields beside those of its profile. If several rules were set at the same time, only groups that are in all of
/// them count.
pub(in crate::http) fn rule_of(view: &View, client: &str) -> Value {
    let rules = view.app_rules(client);
    let known: Vec<&AppRule> = rules.iter().copied().flatten().collect();
    let lists = known.iter().filter_map(|rule| rule.groups.clone());
    let common = lists.reduce(|one, other| one.intersection(&other).cloned().collect());
    let is_unreadable = known.len() < rules.len();
    let groups: Option<BTreeSet<String>> = if is_unreadable { Some(BTreeSet::new()) } else { common };
    // An unknown group may be misspelt, so the answer names it. This is not an error: the group may be created later,
    // or on a node whose changes have not arrived yet.
    let is_unknown = |group: &&String| view.get::<Group>(group).is_none();
    let unknown: Vec<String> = groups.iter().flatten().filter(is_unknown).cloned().collect();
    let second_factor = known.iter().find_map(|rule| rule.second_factor);
    let mut fields = json!(AppRule { groups, second_factor, ..AppRule::default() });
    if !unknown.is_empty() {
        fields["undefined_groups"] = json!(unknown);
    }
    fields
}

async fn deny(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named((client, user)): Named<(String, String)>,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    set(&app, admin, client, user, true, wait).await
}

async fn pardon(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named((client, user)): Named<(String, String)>,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    set(&app, admin, client, user, false, wait).await
}

async fn set(
    app: &Arc<App>,
    admin: Admin,
    client: String,
    user: String,
    denied: bool,
    wait: Wait,
) -> Result<Response, ApiError> {
    let by = admin.0.to_string();
    done(app, admin, SetDenial { user: meant(app, user), client, denied, by }, &wait.or_soon()).await
}

async fn why(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named((client, user)): Named<(String, String)>,
) -> Result<Response, ApiError> {
    let verdict = app.ask(admin.0, Why { user, client }, None).await?.0?;
    Ok(axum::Json(render(&verdict)).into_response())
}

fn render(verdict: &Verdict) -> Value {
    let Verdict { user, client, barred } = verdict;
    let mut answer = json!({
        "username": user,
        "client_id": client,
        "may_use": barred.is_none(),
        "because": verdict.sentence(),
        "reason": barred.as_ref().map(Barred::name),
    });
    match barred {
        Some(Barred::InNoGroup(groups)) => answer["groups"] = json!(groups),
        Some(Barred::Denied { by, since }) => {
            answer["by"] = json!(by);
            answer["since"] = json!(since.seconds());
        }
        Some(_) | None => {}
    }
    answer
}

//! Conditional requests (RFC 9110, section 13), and atomic read-modify-write for handlers.

use std::sync::Arc;

use axum::extract::MatchedPath;
use axum::response::{IntoResponse, Response};
use hyper::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use hyper::http::request::Parts;
use serde::Serialize;
use symbolon_base::formats::headers::split_header;
use symbolon_core::admin::{EditTarget, Precondition, PreconditionFailed};
use symbolon_core::state::{CollectionInfo, View};

use super::Admin;
use crate::app::App;
use crate::commit::target;
use crate::middleware::error::ApiError;
use crate::middleware::reply::to_json;

/// How often a handler derives a change again. An attempt fails only if another change to the object succeeded.
pub(crate) const MAX_ATTEMPTS: usize = 32;

impl From<PreconditionFailed> for ApiError {
    fn from(failed: PreconditionFailed) -> ApiError {
        ApiError::new(412, "precondition_failed", failed.to_string())
    }
}

/// The error for a change that lost against others, if the caller set no precondition.
pub(crate) fn conflict_error() -> ApiError {
    ApiError::new(409, "conflict", PreconditionFailed.to_string())
}

/// Responds with an object and its `ETag`. `body` must have been read from `view`.
pub(crate) fn with_etag(view: &View, object: &EditTarget, body: impl Serialize) -> Response {
    (object.revision(view).map(|revision| [(ETAG, format!("\"{revision}\""))]), to_json(body)).into_response()
}

/// Finds an object by the first path parameter.
type TargetLookup = Box<dyn Fn(&App, &str) -> Option<EditTarget>>;

/// The lookup for the object at or above a route's path.
fn lookup_for_route(route: &str) -> Option<TargetLookup> {
    let lookup: TargetLookup = match route.strip_prefix("/api/admin/")?.split('/').next()? {
        "role-groups" => Box::new(|_: &App, _: &str| Some(EditTarget::RoleGroups)),
        _ if !route.contains('{') => return None,
        "clients" => Box::new(|_: &App, id: &str| Some(EditTarget::App(id.to_owned()))),
        "users" => {
            Box::new(|app: &App, name: &str| Some(EditTarget::User(target::resolve_user(app, name.to_owned()))))
        }
        "groups" => Box::new(|app: &App, name: &str| Some(EditTarget::Group(target::group_key(app, name)))),
        "settings" => Box::new(|_: &App, name: &str| target::edit_target(name).ok()),
        other => {
            let (kind, _) = CollectionInfo::crud_collections().find(|(kind, _)| kind.name == other)?;
            Box::new(move |_: &App, id: &str| Some(EditTarget::Plain(kind, id.to_owned())))
        }
    };
    Some(lookup)
}

/// Whether a route's path is that of an editable object, and not one below it.
pub(crate) fn has_etag(route: &str) -> bool {
    lookup_for_route(route).is_some() && !route.contains("}/")
}

/// Reads the preconditions of a change. The core checks them at commit. They are also checked here, so that an
/// outdated request gets 412 instead of an error about its body.
pub(crate) fn preconditions(app: &App, parts: &Parts, target: &str) -> Result<Vec<Precondition>, ApiError> {
    let mut all = Vec::new();
    for (header, must_match) in [(IF_MATCH, true), (IF_NONE_MATCH, false)] {
        if parts.method.is_safe() || !parts.headers.contains_key(&header) {
            continue;
        }
        let tags: Vec<&str> = split_header(&parts.headers, header, b',').collect();
        // A compressing proxy marks a tag as weak, but it still identifies the same values.
        let revision = |tag: &&str| tag.trim_start_matches("W/").trim_matches('"').to_owned();
        let revisions = (tags != ["*"]).then(|| tags.iter().map(revision).collect());
        match lookup_for_route(parts.extensions.get().map_or("", MatchedPath::as_str))
            .and_then(|find| find(app, target))
        {
            Some(object) => all.push(Precondition { object, revisions, must_match }),
            None if must_match && revisions.is_some() => {
                return Err(ApiError::new(412, "precondition_failed", "this resource has no ETag: omit If-Match"));
            }
            None => {}
        }
    }
    check(&all, &app.handle.view())?;
    Ok(all)
}

fn check(preconditions: &[Precondition], view: &View) -> Result<(), PreconditionFailed> {
    preconditions.iter().all(|precondition| precondition.is_met(view)).then_some(()).ok_or(PreconditionFailed)
}

impl Admin {
    /// Adds a precondition to the caller's changes.
    pub fn with_precondition(mut self, precondition: Precondition) -> Admin {
        self.2.push(precondition);
        self
    }
}

/// Runs `change`, which derives a change of `object` from a view, until no other change intervenes.
pub(crate) async fn atomically<T, F: Future<Output = Result<T, ApiError>>>(
    app: &App,
    admin: Admin,
    object: EditTarget,
    change: impl Fn(Admin, Arc<View>) -> F,
) -> Result<T, ApiError> {
    for _ in 0..MAX_ATTEMPTS {
        let view = Arc::clone(&app.handle.view());
        // The caller's own preconditions are final. Only a failure of the one added below is retried.
        check(&admin.2, &view)?;
        match change(admin.clone().with_precondition(Precondition::unchanged(object.clone(), &view)), view).await {
            // Revisions exclude secrets. `SaveSettings` reports a changed secret as a conflict.
            Err(error) if error.status == 412 || error.error == "conflict" => {}
            result => return result,
        }
    }
    Err(conflict_error())
}

//! The SCIM 2.0 server (RFC 7644), through which a source such as Entra ID or Okta provisions users and groups. This
//! module handles the protocol's syntax. The core decides what a source may change, and what a change means.

mod discovery;
mod edit;
mod error;
mod filter;
mod query;
mod schema;

use std::sync::Arc;

use axum::extract::{FromRequestParts, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue, IF_MATCH, LOCATION};
use hyper::http::request::Parts;
use serde_json::Value;
use symbolon_core::admin::scim::{
    CreateScimResource, DeleteScimResource, MemberEdit, ReadScimResource, ScimEdit, ScimResource, UpdateScimResource,
};
use symbolon_core::admin::{ApiTokenFault, AuthenticateApiToken, api_token_id};
use symbolon_core::delivery::Freshness;
use symbolon_core::request::{Actor, Question, Refusal, try_from_view};
use symbolon_core::state::{ApiToken, View};

use self::edit::{Patch, parse_resource, restriction_in_patch, restriction_in_put, stated_active};
pub use self::error::render_error;
use self::query::{Query, Resources};
use self::schema::{GROUPS, ResourceType, USERS};
use crate::app::App;
use crate::commit::{Admin, bearer, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, PathParams, WaitParams};
use crate::middleware::routing::{Routes, get, post};
use crate::ops::scim_health::{RefusedRequests, Target};

pub const BASE_PATH: &str = "/scim/v2";
pub(crate) const MEDIA_TYPE: &str = "application/scim+json";
/// Bounds the name that is kept for a refused creation. No valid name is longer.
const MAX_NAME_CHARS: usize = 1024;

pub fn routes() -> Routes {
    let one_resource = || get(show).put(replace).patch(modify).delete(delete);
    Routes::new()
        .route("/scim/v2/ServiceProviderConfig", get(discovery::show_configuration))
        .route("/scim/v2/ResourceTypes", get(discovery::show_resource_types))
        .route("/scim/v2/ResourceTypes/{id}", get(discovery::show_resource_types))
        .route("/scim/v2/Schemas", get(discovery::show_schemas))
        .route("/scim/v2/Schemas/{id}", get(discovery::show_schemas))
        .route("/scim/v2/.search", post(search_all))
        .route("/scim/v2/Users", get(list).post(create))
        .route("/scim/v2/Users/.search", post(search))
        .route("/scim/v2/Users/{id}", one_resource())
        .route("/scim/v2/Groups", get(list).post(create))
        .route("/scim/v2/Groups/.search", post(search))
        .route("/scim/v2/Groups/{id}", one_resource())
}

/// A request with a source's valid token. Its body has not been read yet.
struct ScimCall {
    app: Arc<App>,
    actor: Actor,
    admin: Admin,
    source: String,
    resource_type: &'static ResourceType,
    /// Empty if the path has none.
    id: String,
    query: Query,
}

impl FromRequestParts<Arc<App>> for ScimCall {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<ScimCall, ApiError> {
        let remedy = "send a bearer token that `symbolon scim token` has created";
        let access =
            bearer::authenticate_request(app, parts).await.inspect_err(|_| record_ended_token(app, parts))?;
        let access = access.ok_or_else(|| ApiError::new(401, "invalid_token", remedy))?;
        let source = access.source.clone().ok_or_else(|| ApiError::new(403, "insufficient_permission", remedy))?;
        let actor = Actor::ApiToken(Arc::new(access));
        let admin = Admin::for_provisioning(app, actor.clone(), parts.uri.path()).and_then(|admin| {
            if app.handle.view().scim_source(&source).is_none_or(|source| source.is_paused) {
                let message = format!("the SCIM source {source} is paused: an administrator can resume it");
                return Err(ApiError::new(503, "unavailable", message).retryable());
            }
            Ok(admin)
        });
        app.component::<RefusedRequests>().record(&source, Target::Access, admin.as_ref().err(), app.now());
        let admin = admin?;
        let PathParams(mut ids) = PathParams::<Vec<String>>::from_request_parts(parts, app).await?;
        let resource_type = if parts.uri.path().starts_with("/scim/v2/Groups") { GROUPS } else { USERS };
        let (id, query) = (ids.pop().unwrap_or_default(), Query::from_uri(&parts.uri)?);
        if parts.headers.get(IF_MATCH).is_some_and(|tag| tag != "*") {
            let error = ApiError::new(412, "precondition_failed", "resources have no ETag: omit If-Match");
            app.component::<RefusedRequests>().record(
                &source,
                Target::Existing(resource_type.kind, id),
                Some(&error),
                app.now(),
            );
            return Err(error);
        }
        Ok(ScimCall { app: app.clone(), actor, admin, source, resource_type, id, query })
    }
}

/// Records a request with a source's expired or revoked token. Without the secret, no caller can raise the alarm.
fn record_ended_token(app: &App, parts: &Parts) {
    let (Some(token), view) = (bearer::extract_api_token(&parts.headers), Arc::clone(&app.handle.view())) else {
        return;
    };
    let source = api_token_id(&token).and_then(|id| view.get::<ApiToken>(id)?.source_name());
    let result = try_from_view(&AuthenticateApiToken { token }, &view, app.clock.now(), &app.crypto);
    if let (Some(source), Some(Err(fault @ (ApiTokenFault::Expired | ApiTokenFault::Revoked)))) = (source, result) {
        app.component::<RefusedRequests>().record(source, Target::Access, Some(&fault.into()), app.now());
    }
}

impl ScimCall {
    async fn read_body(&self, mut request: Request) -> Result<Value, ApiError> {
        if read::has_content_type(request.headers(), MEDIA_TYPE) {
            request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        // The parser refuses deep nesting before it can exhaust the stack.
        read::json(request, self.resource_type.max_body_bytes).await.map_err(|problem| match problem.status {
            400 => error::bad_request(error::INVALID_SYNTAX, problem.message),
            _ => problem,
        })
    }

    async fn read_update(&self, request: Request) -> Result<Value, ApiError> {
        let target = Target::Existing(self.resource_type.kind, self.id.clone());
        self.read_body(request).await.or_else(|error| self.record(target, Err(error)))
    }

    /// Waits briefly for reachable peers, because a load balancer may send the source's next request to any of them.
    async fn commit<T: Send + 'static>(
        &self,
        request: impl Question<Answer = Result<T, Refusal>>,
    ) -> Result<T, ApiError> {
        let wait = WaitParams::default().or_page_default();
        let (value, _) = commit_change(&self.app, self.admin.clone(), request, &wait).await?;
        Ok(value)
    }

    async fn update(&self, edit: ScimEdit) -> Result<ScimResource, ApiError> {
        // A node that lacks a recent addition would acknowledge its removal without changing anything, and the source
        // would never repeat it. A partitioned node continues with what it has.
        self.app.confirm_current(Freshness::All).await;
        let (source, kind, id) = (self.source.clone(), self.resource_type.kind, self.id.clone());
        self.commit(UpdateScimResource { source, kind, id, edit }).await
    }

    /// Completes a write to an existing resource. If it was refused, its restriction is applied all the same, because
    /// the source would repeat the request forever. This departs from RFC 7644, section 3.5.2.
    async fn conclude<T>(
        &self,
        result: Result<T, ApiError>,
        body: &Value,
        restriction: impl Future<Output = Option<MemberEdit>>,
    ) -> Result<T, ApiError> {
        let (kind, mut result) = (self.resource_type.kind, result);
        if let Err(refusal) = &mut result
            && is_refusal(refusal)
            && let Some(members) = restriction.await
        {
            self.app.confirm_current(Freshness::All).await;
            match self
                .commit(UpdateScimResource::restriction(self.source.clone(), kind, self.id.clone(), members))
                .await
            {
                Ok(_) if kind == USERS.kind => refusal.message.push_str("; the user was only deactivated"),
                Ok(_) => refusal.message.push_str("; only removals of members were applied"),
                // The source must repeat the request.
                Err(error) if error.status == 503 => return Err(error),
                Err(_) => {}
            }
        }
        if let Some(active) = stated_active(body).filter(|_| kind == USERS.kind) {
            // A write that omits `active` must not clear the alarm for a lost deactivation.
            let target = Target::Deactivation(self.id.clone());
            let enables = *active == true || active.as_str().is_some_and(|text| text.eq_ignore_ascii_case("true"));
            let user = self.app.handle.view().scim_resource(&self.source, kind, &self.id);
            if result.is_ok() {
                result = self.record(target, result);
            } else if !enables && user.is_some_and(|user| user.active) {
                return self.record(target, result);
            }
        }
        self.record(Target::Existing(kind, self.id.clone()), result)
    }

    /// Raises or clears the alarm for a write.
    fn record<T>(&self, target: Target, result: Result<T, ApiError>) -> Result<T, ApiError> {
        let error = result.as_ref().err();
        if error.is_none_or(is_refusal) {
            self.app.component::<RefusedRequests>().record(&self.source, target, error, self.app.now());
        }
        result
    }

    fn resources(&self, resource_type: &'static ResourceType) -> Resources<'_> {
        Resources { view: Arc::clone(&self.app.handle.view()), source: &self.source, resource_type }
    }

    fn respond_with(&self, resource: &ScimResource) -> Response {
        respond(self.resources(self.resource_type).render(resource, &self.query).to_string())
    }
}

/// Whether repeating the request would fail again, although its resource exists or should.
fn is_refusal(error: &ApiError) -> bool {
    (400..500).contains(&error.status) && error.status != 404
}

fn respond(body: String) -> Response {
    ([(CONTENT_TYPE, MEDIA_TYPE), (CACHE_CONTROL, "no-store")], body).into_response()
}

fn url_of(view: &View, type_name: &str, id: &str) -> String {
    format!("{}{BASE_PATH}/{type_name}s/{id}", view.config.issuer.trim_end_matches('/'))
}

async fn list(call: ScimCall) -> Result<Response, ApiError> {
    query::search(&[call.resources(call.resource_type)], &call.query).await.map(respond)
}

async fn search(call: ScimCall, request: Request) -> Result<Response, ApiError> {
    let query = Query::from_json(&call.read_body(request).await?)?;
    list(ScimCall { query, ..call }).await
}

async fn search_all(call: ScimCall, request: Request) -> Result<Response, ApiError> {
    let query = Query::from_json(&call.read_body(request).await?)?;
    query::search(&[call.resources(USERS), call.resources(GROUPS)], &query).await.map(respond)
}

async fn show(call: ScimCall) -> Result<Response, ApiError> {
    let request =
        ReadScimResource { source: call.source.clone(), kind: call.resource_type.kind, id: call.id.clone() };
    let resource = call.app.execute(call.actor.clone(), request, None).await?.0?;
    Ok(call.respond_with(&resource))
}

async fn create(call: ScimCall, request: Request) -> Result<Response, ApiError> {
    let (body, resource_type) = (call.read_body(request).await, call.resource_type);
    let name = body.as_ref().ok().and_then(|body| schema::field(body, resource_type.name_attribute).as_str());
    let target = Target::New(resource_type.kind, name.unwrap_or_default().chars().take(MAX_NAME_CHARS).collect());
    let result = match body.and_then(|body| parse_resource(resource_type, &body)) {
        Ok(input) => {
            call.commit(CreateScimResource { source: call.source.clone(), kind: resource_type.kind, input }).await
        }
        Err(error) => Err(error),
    };
    let resource = call.record(target, result)?;
    let location = url_of(&call.app.handle.view(), resource_type.name, &resource.id);
    Ok((StatusCode::CREATED, [(LOCATION, location)], call.respond_with(&resource)).into_response())
}

async fn replace(call: ScimCall, request: Request) -> Result<Response, ApiError> {
    let body = call.read_update(request).await?;
    let update = async {
        let input = parse_resource(call.resource_type, &body)?;
        let edit: ScimEdit = Box::new(move |_, current| {
            let mut input = input.clone();
            // Okta may omit `externalId` from an update, which must not unlink the user from the provider.
            if let Some(external_id) = current.attributes.get("externalId") {
                input.attributes.entry("externalId").or_insert_with(|| external_id.clone());
            }
            Ok(input)
        });
        call.update(edit).await
    };
    let resource =
        call.conclude(update.await, &body, async { restriction_in_put(call.resource_type, &body) }).await?;
    Ok(call.respond_with(&resource))
}

async fn modify(call: ScimCall, request: Request) -> Result<Response, ApiError> {
    let body = call.read_update(request).await?;
    let update = async {
        let patch = Patch::parse(call.resource_type, &call.id, &body).await?;
        let edit: ScimEdit = Box::new(move |_, current| patch.apply(current).map_err(error::to_refusal));
        call.update(edit).await
    };
    let resource =
        call.conclude(update.await, &body, restriction_in_patch(call.resource_type, &call.id, &body)).await?;
    // Listing the members after each addition would make filling a group quadratic.
    if call.resource_type.kind == GROUPS.kind && !call.query.selects_attributes() {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    Ok(call.respond_with(&resource))
}

async fn delete(call: ScimCall) -> Result<StatusCode, ApiError> {
    let kind = call.resource_type.kind;
    let result = call.commit(DeleteScimResource { source: call.source.clone(), kind, id: call.id.clone() }).await;
    let members = MemberEdit { replace: kind == GROUPS.kind, ..MemberEdit::default() };
    call.conclude(result, &Value::Null, async { Some(members) }).await.map(|()| StatusCode::NO_CONTENT)
}

//! Admin routes that deny a user access to an app, and explain an access decision. An app's access rule is set
//! together with its other fields.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use symbolon_api::access::{AccessVerdict, BypassComparison, RequestVerdict};
use symbolon_core::admin::{AccessExplanation, ExplainAccess, SetDenial};
use symbolon_core::apps::forward_auth::{DescribedRequest, ProxyDecision};
use symbolon_core::login::IsDirectoryAccountInactive;
use symbolon_core::request::{Actor, Context, Refusal, WorkResults};
use symbolon_core::state::{AppRule, DenialReason, Group, SecondFactor, View};
use symbolon_recipes::roles::missing_groups;

use super::apply_change;
use super::routing::{Routes, describe_action};
use crate::app::App;
use crate::app::client_address::bypass_address;
use crate::apps::forward_auth::recent_addresses;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

/// Callers wait this long for the directory, and then get an answer from this node's data.
const DIRECTORY_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/clients/{id}/access/{user}")
        .get(explain_access, Requirement::VIEW, |op| {
            op.summary("Returns whether a user may access an app, and why.")
                .errors(&[404])
                .returns::<AccessVerdict>(200)
        })
        .at("/api/admin/forward-auth/decision")
        .get(explain_request, Requirement::VIEW, |op| {
            op.summary("Returns whether forward auth admits a request without a sign-in, and why.")
                .query_parameters(&[
                    ("url", "The request's absolute URL.", json!("")),
                    ("method?", "The HTTP method. Defaults to GET.", json!("")),
                    ("address?", "The client's IP address. By default, it is unknown.", json!("")),
                    ("origin?", "The origin of the page that sends the request.", json!("")),
                    ("app?", "The app whose own endpoint decides, instead of the shared one.", json!("")),
                ])
                .errors(&[400])
                .returns::<RequestVerdict>(200)
        })
        .at("/api/admin/clients/{id}/denied/{user}")
        .put(
            deny_user,
            Requirement::CHANGE,
            describe_action("Denies a user access to an app, regardless of the app's access rule."),
        )
        .delete(
            remove_denial,
            Requirement::CHANGE,
            describe_action("Removes a denial, so that the app's access rule applies to the user again."),
        )
}

/// The combined effect of an app's concurrent access rules.
pub struct EffectiveRule {
    /// The groups that grant access, or `None` if all users have access.
    pub groups: Option<BTreeSet<String>>,
    pub second_factor: Option<SecondFactor>,
    pub for_each_of: Vec<BTreeSet<String>>,
    pub undefined_groups: Vec<String>,
}

/// The effective access rule of an app. A user must satisfy all rules that were set concurrently. In that case
/// `groups` contains the groups that suffice on their own, and `for_each_of` contains every list, unless `groups` is
/// equivalent.
pub fn effective_rule(view: &View, client: &str) -> EffectiveRule {
    let rules = view.app_rules(client);
    let known: Vec<&AppRule> = rules.iter().copied().flatten().collect();
    let mut lists: BTreeSet<BTreeSet<String>> = known.iter().filter_map(|rule| rule.groups.clone()).collect();
    // A rule that this build cannot read denies all users.
    lists.extend((known.len() < rules.len()).then(BTreeSet::new));
    let groups = lists.iter().cloned().reduce(|one, other| &one & &other);
    let has_conflict = groups.as_ref().is_some_and(|groups| !lists.contains(groups));
    // An unknown group may be misspelt, so the answer names it. This is not an error: the group may be created later,
    // or on a node whose changes have not arrived yet.
    let is_unknown = |group: &&String| view.get::<Group>(group).is_none();
    let undefined_groups = groups.iter().flatten().filter(is_unknown).cloned().collect();
    let second_factor = known.iter().find_map(|rule| rule.second_factor);
    let for_each_of = if has_conflict { lists.into_iter().collect() } else { Vec::new() };
    EffectiveRule { groups, second_factor, for_each_of, undefined_groups }
}

async fn deny_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((client, user)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    set_denial(&app, admin, client, user, true, wait).await
}

async fn remove_denial(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((client, user)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    set_denial(&app, admin, client, user, false, wait).await
}

async fn set_denial(
    app: &Arc<App>,
    admin: Admin,
    client: String,
    user: String,
    denied: bool,
    wait: WaitParams,
) -> Result<Response, ApiError> {
    let by = admin.0.to_string();
    apply_change(app, admin, SetDenial { user: resolve_user(app, user), client, denied, by }, &wait.or_brief_wait())
        .await
}

async fn explain_access(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((client, user)): PathParams<(String, String)>,
) -> Result<Response, ApiError> {
    let verdict = app.execute(admin.0, ExplainAccess { user, client }, None).await?.0?;
    let mut response = render(&verdict);
    if let Some(groups) =
        missing_groups(&app.handle.view(), &verdict.user, &verdict.client).filter(|_| response.may_use)
    {
        let (verdict, groups) = (&response.because, groups.join(", "));
        response.because = format!("{verdict}, but the app is set up only for members of {groups}");
    }
    Ok(to_json(response).into_response())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RequestParams {
    url: String,
    method: Option<String>,
    address: Option<IpAddr>,
    origin: Option<String>,
    app: Option<String>,
}

/// Why no real check at this node can have this client address, if that is the case.
fn unusable_address_reason(app: &App, address: IpAddr) -> Option<&'static str> {
    let trusted = &app.trusted_proxies;
    if trusted.proxies.is_empty() {
        return Some("no_proxies");
    }
    (trusted.is_proxy(address) || trusted.is_balancer(address)).then_some("proxy_address")
}

async fn explain_request(
    State(app): State<Arc<App>>,
    _: Admin,
    Params(params): Params<RequestParams>,
) -> Result<Response, ApiError> {
    let address_problem = params.address.and_then(|address| unusable_address_reason(&app, address));
    let address = params.address.filter(|_| address_problem.is_none());
    let request = DescribedRequest {
        url: &params.url,
        method: params.method.as_deref().unwrap_or("GET"),
        address: address.map(|address| bypass_address(address, app.settings.connector().address_role(address))),
        origin: params.origin.as_deref(),
        app: params.app.as_deref(),
    };
    let view = app.handle.view();
    let on = Context::new(&view, WorkResults::none(), app.clock.now(), &app.crypto);
    let explanation = request.explain(&on).map_err(Refusal::from)?;

    let result = match &explanation.decision {
        ProxyDecision::Exempt(exemption) => exemption.name(),
        ProxyDecision::SitePath(_) => "site_path",
        ProxyDecision::Verdict(verdict) => verdict.result().name(),
    };
    let reason = |mismatch: &'static str| match address_problem {
        Some(problem) if mismatch == "unknown_address" => problem.to_owned(),
        _ => mismatch.to_owned(),
    };
    let entries = explanation.entries.into_iter();
    let verdict = RequestVerdict {
        admitted: matches!(explanation.decision, ProxyDecision::Exempt(_)),
        result: result.to_owned(),
        disabled: explanation.is_disabled,
        bypass: entries.map(|it| BypassComparison { entry: it.entry, mismatch: it.mismatch.map(reason) }).collect(),
        recent_addresses: explanation.app.as_deref().map(|id| recent_addresses(&app, id)).unwrap_or_default(),
        client_id: explanation.app,
    };
    Ok(to_json(verdict).into_response())
}

impl App {
    /// Whether the directory has locked the account of a user who has their password there. False if it does not answer soon.
    pub async fn is_locked_in_directory(&self, actor: Actor, user: &str) -> bool {
        let answer = tokio::time::timeout(
            DIRECTORY_TIMEOUT,
            self.execute(actor, IsDirectoryAccountInactive { user: user.to_owned() }, None),
        )
        .await;
        matches!(answer, Ok(Ok((true, _))))
    }
}

fn render(verdict: &AccessExplanation) -> AccessVerdict {
    let AccessExplanation { user, client, barred, .. } = verdict;
    let (groups, by, since) = match barred {
        Some(DenialReason::InNoGroup(groups)) => (Some(groups.iter().cloned().collect()), None, None),
        Some(DenialReason::Denied { by, since }) => (None, Some(by.clone()), Some(since.seconds())),
        Some(_) | None => (None, None, None),
    };
    AccessVerdict {
        username: user.clone(),
        client_id: client.clone(),
        may_use: verdict.may_use(),
        because: verdict.sentence(),
        reason: verdict.reason().map(str::to_owned),
        groups,
        by,
        since,
    }
}

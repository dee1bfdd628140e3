//! Workload operations in which administrators create and revoke API tokens.

use std::time::Duration;

use symbolon_core::admin::{AuthenticateApiToken, CreateApiToken, RevokeApiToken, TransferApiToken};
use symbolon_core::state::{TokenGrant, TokenRole};

use super::admin::{Admin, Response};
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-api-token", 3, "CALLER creates an API token for USER", |cx| Box::pin(add_token(cx)))
        .routine()
        .for_users(&[ROOT, HELP_DESK]),
    operation("revoke-api-token", 1, "CALLER revokes an API token", |cx| Box::pin(revoke_token(cx)))
        .after(&["add-api-token"]),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("revoke-latest-token", 1, "CALLER revokes USER's latest API token", |cx| {
        Box::pin(async { revoke(&cx.admin().await?, &*cx.latest_usable(&API_TOKEN, cx.user)?).await })
    })
    .for_users(&[ROOT, HELP_DESK]),
    operation("transfer-latest-token", 1, "CALLER transfers USER's latest API token to root", |cx| {
        Box::pin(transfer_latest_token(cx))
    })
    .for_users(&[HELP_DESK]),
];

/// An API token. The credential's details contain its role.
pub(super) static API_TOKEN: CredentialType =
    CredentialType::new("API token", CredentialKind::ApiToken, |cx, it| Box::pin(present_token(cx, it)));

async fn present_token(cx: &Client, token: &Credential) -> Outcome {
    if !cx.is_http() {
        return cx.try_execute(AuthenticateApiToken { token: token.secret.clone().into() }).await.map(drop);
    }
    cx.send(HttpRequest { authorization: Some(format!("Bearer {}", token.secret)), ..get("/api/admin/users") })
        .await
        .map(drop)
}

async fn add_token(cx: &Client) -> Outcome {
    let role = if cx.user == HELP_DESK { TokenRole::HelpDesk } else { cx.choose(&TokenRole::ALL) };
    create(&cx.admin().await?, cx.user, role).await.map(drop)
}

pub(super) async fn create(admin: &Admin<'_>, owner: &'static str, role: TokenRole) -> Outcome<Arc<Credential>> {
    let all = [TokenGrant::Nodes, TokenGrant::Settings, TokenGrant::Administrators];
    let is_limited = role != TokenRole::Admin || admin.cx.caller == BOT;
    create_with_grants(admin, owner, role, if is_limited { &[] } else { &all }).await
}

pub(super) async fn create_with_grants(
    admin: &Admin<'_>,
    owner: &'static str,
    role: TokenRole,
    grants: &[TokenGrant],
) -> Outcome<Arc<Credential>> {
    let cx = admin.cx;
    let (name, lifetime) = (format!("script{}", cx.next_serial()), Duration::from_secs(cx.choose(&[1, 366]) * DAY_S));
    let (is_limited, grants) = (!grants.contains(&TokenGrant::Administrators), grants.iter().copied());
    let mut body = json!({ "name": name, "role": role.name(), "owner": owner, "expires_in": lifetime.as_secs() });
    body["grants"] = grants.clone().map(TokenGrant::name).collect();
    let question = |creator| CreateApiToken {
        name,
        role,
        grants: grants.collect(),
        lifetime,
        owner: Some(owner.into()),
        creator,
    };
    let request = admin.request().needs(is_active(owner) & !has_no_role(owner));
    let token = match request.send(admin.call(question, api_route("POST tokens", body))).await? {
        Response::Core(created) => created.token.to_string(),
        Response::Http(created) => string_field(&created, "token")?,
    };
    let token = Credential { is_limited, ..API_TOKEN.issued_to(owner, token) }
        .with_details(role)
        .revoked_with([cluster_scope(), account(owner), delegations(owner)])
        .revoked_with(admin.user().into_iter().flat_map(|user| [account(user), delegations(user), recovery(user)]));
    // The token of an owner without a role authenticates, but is permitted nothing.
    Ok(cx.record_issued(
        token.requires(is_active(owner) & (!has_no_role(owner) | UNKNOWN)).with_lifetime(lifetime.as_secs()),
    ))
}

async fn revoke_token(cx: &Client) -> Outcome {
    let (admin, token) = (cx.admin().await?, cx.pick_of_type(&API_TOKEN)?);
    cx.retitle(format!("CALLER revokes {}", token.title()));
    revoke(&admin, &token).await
}

fn token_id(token: &Credential) -> &str {
    token.secret.split('_').nth(2).unwrap_or_default()
}

async fn revoke(admin: &Admin<'_>, token: &Credential) -> Outcome {
    let id = token_id(token);
    let form = ConsoleForm::page(format!("settings/tokens/{id}/revoke"));
    admin
        .request()
        .revokes([token.scope()])
        .send(admin.change_or_submit(RevokeApiToken { id: id.into() }, form))
        .await
}

/// The model does not record the new owner, so the token must already be revoked, on this node or on a peer.
async fn transfer_latest_token(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let is_own = |it: &&Arc<Credential>| it.of.name == API_TOKEN.name && it.user == cx.user;
    let token = cx.workload.model().credentials.iter().rfind(is_own).cloned();
    let token = token.ok_or_else(|| OperationError::Skipped(format!("{} has no API token", cx.user)))?;

    let id = token_id(&token);
    let question = |by| TransferApiToken { id: id.into(), owner: ROOT.into(), by };
    let route = api_route(format!("PUT tokens/{id}/owner"), json!({ "owner": ROOT }));
    let request = admin.request().needs(Condition::Valid(token.clone()));
    report_refusal(cx, request.send(admin.call(question, route)).await)
}

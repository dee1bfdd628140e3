//! The operations on ID tokens as logout hints. A hint ends its own session without a confirmation page, "even if it
//! has expired or its key was rotated", unless that key was withdrawn.

use symbolon_core::admin::EndSession;
use symbolon_core::login::Session;
use symbolon_core::oauth::{LogoutOutcome, SignOut, jwks};

use super::app_profiles::STEP_APPS;
use super::oauth::{Grant, token_kid};
use super::*;

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("get-id-token", 0, "APP gets an ID token for USER", |cx| Box::pin(get_id_token(cx)))
        .for_users(USERS)
        .for_apps(STEP_APPS),
    operation("sign-out-with-hint", 0, "an app signs USER out", |cx| Box::pin(sign_out(cx))).for_users(USERS),
    operation("withdraw-retired-key", 0, "CALLER withdraws a retired key that signed an ID token", |cx| {
        Box::pin(withdraw_retired_key(cx))
    }),
];

/// Its details are its session.
static LOGOUT_HINT: CredentialType =
    CredentialType::secret("logout hint", |cx, it| Box::pin(async { session_to_end(cx, it).await.map(drop) }))
        .probe_only();

fn session_of_hint(hint: &Credential) -> &Arc<Credential> {
    hint.details()
}

/// Asks the core which session a logout request with this hint would end without confirmation.
async fn session_to_end(cx: &Client, hint: &Credential) -> Outcome<Session> {
    let query = format!("id_token_hint={}", hint.secret);
    let cookie = Some(session_of_hint(hint).secret.clone().into());
    match cx.execute(SignOut { query, cookie }).await? {
        LogoutOutcome::AtOnce(Some(session), _) => Ok(session),
        LogoutOutcome::AtOnce(None, _) => Err(OperationError::Inconclusive("the session has ended".into())),
        LogoutOutcome::Ask(_) => Err(OperationError::Refused("the user must confirm the sign-out".into())),
        LogoutOutcome::NotYet => Err(OperationError::Unavailable("the node may be stale".into())),
    }
}

async fn get_id_token(cx: &Client) -> Outcome {
    let tokens = oauth::redeem(cx, &oauth_flows::get_code(cx).await?).await?;
    let id_token = tokens.id_token.ok_or_else(|| OperationError::Malformed("the response has no ID token".into()))?;
    let session = &tokens.access.details::<Grant>().session;

    // The hint needs no lifetime, because its response is inconclusive once the session has ended.
    let hint = Credential { app: cx.app, ..LOGOUT_HINT.issued_to(cx.user, &id_token) };
    let hint = hint.requires(exists(cx.app) | UNKNOWN).revoked_with([signing_key(&token_kid(&id_token))]);
    cx.record_issued(hint.with_details(session.clone()));
    Ok(())
}

async fn sign_out(cx: &Client) -> Outcome {
    let hint = cx.latest_usable(&LOGOUT_HINT, cx.user)?;
    let session = session_of_hint(&hint);
    cx.retitle(format!("{} signs USER out", hint.app));

    let send = async {
        if cx.is_http() {
            let page = cx.browse(session, get(&format!("/ui/sign-out?id_token_hint={}", hint.secret))).await?;
            return refuse_unless(page.form("/ui/sign-out").is_err(), "the user must confirm the sign-out");
        }
        let Session { sid, expires, .. } = session_to_end(cx, &hint).await?;
        cx.try_execute(EndSession { sid, expires: Some(expires) }).await
    };
    cx.request_with(&hint).otherwise_succeeds().hides_refusal().revokes([session.scope()]).send(send).await
}

async fn withdraw_retired_key(cx: &Client) -> Outcome {
    let node = cx.snapshot();
    let published = jwks(&node.view, node.now.wall);
    let is_published = |kid: &str| published["keys"].as_array().into_iter().flatten().any(|key| key["kid"] == kid);

    let is_retired = |it: &Credential| it.of.name == LOGOUT_HINT.name && !is_published(&token_kid(&it.secret));
    let hint = cx.pick_credential(is_retired)?;
    cluster::withdraw_signing_key(&cx.admin().await?, token_kid(&hint.secret)).await
}

//! The operation in which a program without a browser gets tokens for a user's password, and refreshes them.

use hyper::Method;
use symbolon_core::oauth::{IssueForLogin, RenewLogin};

use super::oauth::token_kid;
use super::*;
use crate::client::http::with_json;

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("password-login", 0, "a program gets tokens with USER's password", |cx| Box::pin(log_in(cx)))
        .for_users(LOCAL_USERS)];

static RENEWAL: CredentialType =
    CredentialType::new("refresh token from a password login", CredentialKind::Grant, |cx, it| {
        Box::pin(async { renew(cx, &it.secret).await.map(drop) })
    })
    .probe_only();

/// Returns the next refresh token.
async fn renew(cx: &Client, renewal: &str) -> Outcome<String> {
    if cx.is_http() {
        let page = cx.send(with_json(Method::POST, "/api/refresh", &json!({ "refresh": renewal }))).await?;
        return Ok(string_field(&page.json()?, "refresh")?);
    }
    Ok(cx.try_execute(RenewLogin { renewal: renewal.into() }).await?.sign().refresh_token.unwrap_or_default())
}

async fn log_in(cx: &Client) -> Outcome {
    let session = sessions::sign_in(cx, cx.user).await?;
    let send = async {
        let question = IssueForLogin { session: cx.open_session(&session).await?, wish: Default::default() };
        let first = cx.try_execute(question).await?.sign();
        let second = renew(cx, first.refresh_token.as_deref().unwrap_or_default()).await?;
        Ok((renew(cx, &second).await?, first))
    };
    let key = oauth::active_key(cx);
    let request = cx.request_with(&session).otherwise_succeeds();
    let (latest, first) = request.needs(exists(WIKI) & may_use(cx.user, WIKI, session.is_mfa())).send(send).await?;

    let kid = token_kid(&first.access_token);
    let has_one_key = Condition::from(key == oauth::active_key(cx)) | UNKNOWN;
    let renewal = RENEWAL.issued_to(cx.user, latest).for_app(WIKI, session.is_mfa()).bound_to_session(&session);
    let renewal = renewal.revoked_with([signing_key(&kid)]).requires(has_one_key);
    let renewal = cx.record_issued(renewal.with_lifetime(first.expires_in));
    if !cx.one_in(2) {
        return Ok(());
    }

    // "Reusing it after its successor was used revokes that login's tokens."
    cx.retitle("a program gets tokens with USER's password, and reuses an old refresh token");
    let request = cx.request().needs(false.into()).revokes([renewal.scope()]).detected_as_replay_if(true.into());
    ignore_refusal(request.send(renew(cx, &first.refresh_token.unwrap_or_default())).await)
}

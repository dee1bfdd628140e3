//! The operations in which services get tokens: for themselves, in exchange for a user's token (RFC 8693), and for a
//! token from another issuer (RFC 7523).

use symbolon_core::admin::{EditClient, PutItem, RemoveItem};

use super::admin::Admin;
use super::app_profiles::{EXCHANGE_GRANT, JWT_BEARER_GRANT, STEP_APPS, is_public};
use super::client_auth::sign_once;
use super::oauth::{ACCESS_TOKEN, Grant, token_kid};
use super::oauth_flows::{app_request, get_code};
use super::*;
use crate::client::jwt::{HONEST_KEY, Jwt, unverified_claims};

const ACCESS_TOKEN_TYPE: &str = "urn:ietf:params:oauth:token-type:access_token";

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("get-service-token", 0, "APP gets a token for itself", |cx| Box::pin(get_service_token(cx)))
        .for_apps(STEP_APPS),
    operation("exchange-token", 0, "a service exchanges a token issued to APP for USER", |cx| Box::pin(exchange(cx)))
        .for_users(USERS)
        .for_apps(STEP_APPS),
    operation("trust-issuer", 0, "a program presents a token from a newly trusted issuer", |cx| {
        Box::pin(trust_issuer(cx))
    }),
    operation("remove-issuer", 0, "the operator removes a trusted issuer", |cx| Box::pin(remove_issuer(cx))),
];

/// An access token as the service in its audience introspects it, which also applies that service's access rule.
static TOKEN_AT_SERVICE: CredentialType =
    CredentialType::new("access token at the service", CredentialKind::AccessToken, |cx, it| {
        Box::pin(oauth::introspect(cx, ORDERS, &it.secret))
    });

/// The key with which another issuer signs new tokens. Its secret is the issuer's ID.
static ISSUER_KEY: CredentialType = CredentialType::secret("key of a trusted issuer", |cx, it| {
    Box::pin(async {
        let assertion = sign_once(cx, &Jwt::new(&cx.snapshot(), &issuer_url(&it.secret), "release/1"));
        oauth::request_tokens(cx, ORDERS, &format!("grant_type={JWT_BEARER_GRANT}&assertion={assertion}"))
            .await
            .map(drop)
    })
});

async fn get_service_token(cx: &Client) -> Outcome {
    let token = oauth::request_service_token(app_request(cx).needs((!is_public(cx.app)).into())).await?;
    if !cx.one_in(2) {
        return Ok(());
    }
    cx.retitle("APP gets a token for itself, and revokes it");
    oauth::revoke_token(cx, &token).await
}

async fn put_item(cx: &Client, kind: &str, id: &str, fields: Value) -> Outcome {
    let operator = Admin { cx, credential: None };
    cx.request().send(operator.change(PutItem { kind: collection(kind), id: id.into(), fields })).await
}

/// Creates both services and the exchange rule, and has the step's app request its tokens for the first service.
async fn prepare_exchange(cx: &Client) -> Outcome {
    apps::add_if_missing(cx, ORDERS).await?;
    apps::add_if_missing(cx, STOCK).await?;
    put_item(cx, "exchange_rules", ORDERS, json!({ "audience": [STOCK], "scopes": ["read"] })).await?;
    if PROFILED_APPS.contains(&cx.app) {
        return Ok(());
    }

    let operator = Admin { cx, credential: None };
    let profile = json!({ "audience": [ORDERS] });
    let send = operator.change(EditClient { id: cx.app.into(), profile });
    cx.request().sets(is_edited(cx.app), true).send(send).await
}

async fn exchange(cx: &Client) -> Outcome {
    prepare_exchange(cx).await?;
    let token = oauth::redeem(cx, &get_code(cx).await?).await?.access;
    let grant: &Grant = token.details();
    let session = &grant.session;
    let may_call = |service| {
        may_use(cx.user, service, session.is_mfa()) & (session.has_known_factors() | may_use(cx.user, service, false))
    };

    // "A user's new tokens omit from their audience the apps that the user may not use."
    let claims = unverified_claims(&token.secret);
    let is_for_service = claims["aud"] == ORDERS;
    if cx.app != STOCK {
        cx.response_implies(may_call(ORDERS).equals(is_for_service), format!("the audience is {}", claims["aud"]));
    }
    if is_for_service {
        let at_service = Credential { of: &TOKEN_AT_SERVICE, ..Credential::clone(&token) };
        cx.record_issued(at_service.requires(exists(ORDERS) & may_call(ORDERS)));
    }

    let form =
        format!("grant_type={EXCHANGE_GRANT}&subject_token={}&subject_token_type={ACCESS_TOKEN_TYPE}", token.secret);
    let request = cx.request_with(&token).otherwise_succeeds().needs(is_for_service.into());
    let reply =
        request.needs(may_call(ORDERS) & may_call(STOCK)).send(oauth::request_tokens(cx, ORDERS, &form)).await?;
    let secret = string_field(&reply, "access_token")?;
    let exchanged = unverified_claims(&secret);
    verify(exchanged["sub"] == claims["sub"], "an exchanged token has another subject")?;
    verify(exchanged["aud"] == STOCK && exchanged["scope"] == "read", "an exchanged token exceeds the rule")?;

    // It belongs to the original grant, and depends on all three apps. A deleted service has no rule.
    let credential = grant.credential(&ACCESS_TOKEN, &secret).for_app(ORDERS, session.is_mfa());
    let credential = credential.requires(may_call(ORDERS) & (may_call(STOCK) | !exists(STOCK) & UNKNOWN));
    let credential = credential.revoked_with([signing_key(&token_kid(&secret))]);
    cx.record_issued(credential.with_lifetime(reply["expires_in"].as_u64().unwrap_or_default()));
    Ok(())
}

fn issuer_url(id: &str) -> String {
    format!("https://{id}.example")
}

async fn trust_issuer(cx: &Client) -> Outcome {
    apps::add_if_missing(cx, ORDERS).await?;
    let id = format!("builds{}", cx.next_serial());
    let issuer = json!({ "issuer": issuer_url(&id), "jwks": HONEST_KEY.jwks(), "subjects": { "release/*": ORDERS } });
    put_item(cx, "trusted_issuers", &id, issuer).await?;

    cx.present(&cx.record_issued(ISSUER_KEY.issued_to("", id).requires(exists(ORDERS)))).await
}

async fn remove_issuer(cx: &Client) -> Outcome {
    let operator = Admin { cx, credential: None };
    let key = cx.latest_usable(&ISSUER_KEY, "")?;
    let question = RemoveItem { kind: collection("trusted_issuers"), id: key.secret.clone() };
    cx.request().revokes([key.scope()]).send(operator.change(question)).await
}

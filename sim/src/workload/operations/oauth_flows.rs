//! The OAuth flows of one user with one app, for sequences. Each obtains the code or the tokens that it needs, and
//! must succeed unless the model knows a reason for a refusal.

use symbolon_core::admin::{ManageRegistration, RegistrationAction};

use super::app_profiles::{DEVICE_GRANT, REDIRECT_URI, STEP_APPS, grant_types};
use super::client_auth::AppRequest;
use super::oauth::{ACCESS_TOKEN, CODE, DeviceDecision, Grant, REFRESH_TOKEN, Tokens, VERIFIER};
use super::*;
use crate::client::jwt::{Jwt, unverified_claims};
use crate::workload::model::Verdict;

/// The apps for which users get codes.
const CODE_APPS: &[&str] = &[WIKI, SHOP, PHONE, WALLET, BANK, KIOSK, ORDERS, STOCK, MCP_SERVER];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    flow("get-code", "APP gets a code for USER", |cx| Box::pin(async { get_code(cx).await.map(drop) })),
    flow("get-tokens", "APP gets tokens for USER", |cx| Box::pin(async { get_tokens(cx).await.map(drop) })),
    flow("replay-code", "APP redeems USER's code again", |cx| Box::pin(replay_code(cx))),
    flow("refresh-grant", "APP refreshes USER's tokens", |cx| Box::pin(refresh_grant(cx))),
    flow("revoke-token", "APP revokes one of USER's tokens", |cx| Box::pin(revoke_token(cx))),
    flow("answer-device", "USER answers a device request from APP", |cx| Box::pin(answer_device(cx)))
        .for_apps(STEP_APPS),
    flow("sign-request", "APP sends a signed request for USER", |cx| Box::pin(sign_request(cx))).for_apps(&[ORDERS]),
    flow("register-and-authorize", "an app registers itself with a token of APP, and USER authorizes it", |cx| {
        Box::pin(register_and_authorize(cx))
    })
    .for_apps(&[WIKI]),
    operation("delete-registration", 0, "a registered app deletes itself", |cx| Box::pin(delete_registration(cx))),
];

/// Its details are the registration.
static REGISTERED_APP_TOKEN: CredentialType =
    CredentialType::new("access token for a registered app", CredentialKind::AccessToken, |cx, it| {
        Box::pin(oauth::introspect(cx, INTROSPECTOR, &it.secret))
    });

const fn flow(name: &'static str, title: &'static str, run: fn(&Client) -> OperationFuture<'_>) -> Operation {
    operation(name, 0, title, run).for_users(USERS).for_apps(CODE_APPS)
}

/// Begins a request that depends on the profile of the step's app, whose fields other operations may have edited.
pub(super) fn app_request(cx: &Client) -> Request<'_> {
    let is_intact = !is_edited(cx.app) | (!EDITED_APPS.contains(&cx.app)).into();
    cx.request().otherwise_succeeds().needs(is_intact | UNKNOWN)
}

/// The latest unspent credential of the step's user and app that this node must accept.
fn latest_valid(cx: &Client, of: &CredentialType) -> Option<Arc<Credential>> {
    let now = cx.now();
    let model = cx.workload.model();
    let at = model.knowledge_at(cx.node, now);
    let mut own =
        model.credentials.iter().filter(|it| it.of.name == of.name && it.user == cx.user && it.app == cx.app);
    own.rfind(|it| !model.spent.contains(&it.number) && model.expected_verdict(it, &at) == Verdict::MustAccept)
        .cloned()
}

pub(super) async fn get_code(cx: &Client) -> Outcome<Arc<Credential>> {
    let grant = Grant::new(cx, cx.session_of(cx.user).await?);
    let mut scope = grant.scopes(cx);
    if cx.app != MCP_SERVER && !scope.contains("openid") {
        scope += "+openid";
    }
    oauth::request_code(app_request(cx), grant, &scope).await
}

/// Redeems a code from an earlier step, which another node may have issued, or a new one.
async fn get_tokens(cx: &Client) -> Outcome<Tokens> {
    let code = match latest_valid(cx, &CODE) {
        Some(code) => code,
        None => get_code(cx).await?,
    };
    let tokens = oauth::redeem(cx, &code).await?;
    check_subject(cx, &tokens.access)?;
    Ok(tokens)
}

/// Checks that `sub` identifies one user on every node, and that a pairwise subject is private to its app.
fn check_subject(cx: &Client, token: &Credential) -> Outcome {
    let subject = |token: &Credential| unverified_claims(&token.secret)["sub"].take();
    let own = subject(token);
    let credentials = cx.workload.model().credentials.clone();

    for other in credentials.iter().filter(|it| it.of.name == ACCESS_TOKEN.name && !it.user.is_empty()) {
        let is_equal = subject(other) == own;
        if other.user != token.user {
            verify(!is_equal, "two users have the same sub")?;
        } else if other.app != token.app {
            verify(!is_equal || token.app != SHOP || other.app == ORDERS, "another app has the same pairwise sub")?;
        } else if !is_equal && other.app != ORDERS {
            // The user or the app may have been replaced, which revokes the earlier token. An exchanged token has
            // the subject of its first app.
            cx.response_implies(!Condition::Valid(other.clone()), "an app receives another sub for the same user");
        }
    }
    Ok(())
}

async fn replay_code(cx: &Client) -> Outcome {
    let code = cx.latest_issued(&CODE, |it| it.user == cx.user && it.app == cx.app)?;
    report_refusal(cx, oauth::redeem(cx, &code).await)
}

/// A valid token of this type, from an earlier step or from a new grant.
async fn valid_token(cx: &Client, of: &CredentialType) -> Outcome<Arc<Credential>> {
    if let Some(token) = latest_valid(cx, of) {
        return Ok(token);
    }
    let Tokens { access, refresh, .. } = get_tokens(cx).await?;
    let token = [Some(access), refresh].into_iter().flatten().find(|token| token.of.name == of.name);
    token.ok_or_else(|| OperationError::Malformed("the response contains no refresh token".into()))
}

async fn refresh_grant(cx: &Client) -> Outcome {
    let token = valid_token(cx, &REFRESH_TOKEN).await?;
    oauth::use_refresh_token(cx, &token).await.map(drop)
}

async fn revoke_token(cx: &Client) -> Outcome {
    let token = valid_token(cx, cx.choose(&[&ACCESS_TOKEN, &REFRESH_TOKEN])).await?;
    cx.retitle(format!("APP revokes USER's {}", token.of.name));
    oauth::revoke_token(cx, &token).await
}

async fn answer_device(cx: &Client) -> Outcome {
    let request = app_request(cx).needs(exists(cx.app) & grant_types(cx.app).contains(&DEVICE_GRANT).into());
    if cx.one_in(4) {
        cx.retitle("USER denies a device of APP");
        return ignore_refusal(oauth::run_device_flow(request, DeviceDecision::Deny).await);
    }
    cx.retitle("USER approves a device of APP");
    oauth::run_device_flow(request, DeviceDecision::Approve).await
}

/// Sends a request object (RFC 9101) beside a different `state`. Only the signed parameters may count.
async fn sign_request(cx: &Client) -> Outcome {
    let (user, app) = (cx.user, cx.app);
    let grant = Grant::new(cx, cx.session_of(user).await?);

    let params =
        format!("client_id={app}&state=signed&{}", oauth::authorization_params(REDIRECT_URI, &grant.scopes(cx)));
    let params: Vec<(String, String)> = serde_urlencoded::from_str(&params)?;
    let object = Jwt::new(&cx.snapshot(), app, "");
    let object = params.into_iter().fold(object, |jwt, (name, value)| jwt.with_claim(&name, value));
    let query = format!("client_id={app}&state=unsigned&request={}", object.to_signed());

    let request =
        app_request(cx).presenting(&grant.session).needs(exists(app) & may_use(user, app, grant.session.is_mfa()));
    let key = oauth::active_key(cx);
    let (url, _) = request.send(oauth::authorize(cx, &grant.session, &query)).await?;
    grant.record_code(cx, &query_param(&url, "code").unwrap_or_default(), key);
    verify(
        query_param(&url, "state").as_deref() == Some("signed"),
        "an unsigned parameter overrides the request object",
    )
}

async fn register_and_authorize(cx: &Client) -> Outcome {
    let registration = oauth::register_with_token(cx, &get_tokens(cx).await?.access).await?;
    let id = string_field(&registration, "client_id")?;
    let secret = string_field(&registration, "client_secret")?;

    let session = cx.session_of(cx.user).await?;
    let query = format!("client_id={id}&{}", oauth::authorization_params(REDIRECT_URI, "openid+groups+read"));
    let send = async {
        let (url, is_asked) = oauth::authorize(cx, &session, &query).await?;
        verify(is_asked, "a self-registered app requires no consent")?;
        let code = query_param(&url, "code").unwrap_or_default();
        let form =
            format!("grant_type=authorization_code&code={code}&redirect_uri={REDIRECT_URI}&code_verifier={VERIFIER}");
        AppRequest::with_secret(cx, &id, &secret, "/token", &form)?.request_tokens(cx).await
    };
    let reply = cx.request_with(&session).otherwise_succeeds().send(send).await?;
    verify(reply["scope"] == "openid", "a self-registered app receives groups or service scopes")?;

    let token = string_field(&reply, "access_token")?;
    let credential = REGISTERED_APP_TOKEN.issued_to(cx.user, &token).ends_with_sessions().with_details(registration);
    let credential = credential.revoked_with([signing_key(&oauth::token_kid(&token))]);
    let credential =
        credential.requires(meets_policy(cx.user, session.is_mfa()) & (session.has_known_factors() | UNKNOWN));
    cx.record_issued(credential.with_lifetime(reply["expires_in"].as_u64().unwrap_or_default()));
    Ok(())
}

/// Deletes the latest registration with its own token (RFC 7592), which revokes the app's tokens.
async fn delete_registration(cx: &Client) -> Outcome {
    let access = cx.latest_issued(&REGISTERED_APP_TOKEN, |_| true)?;
    let id = string_field(access.details(), "client_id")?;
    let token = string_field(access.details(), "registration_access_token")?;

    let send = async {
        if cx.is_http() {
            let authorization = Some(format!("Bearer {token}"));
            let request =
                HttpRequest { method: hyper::Method::DELETE, authorization, ..get(&format!("/register/{id}")) };
            return cx.send(request).await.map(drop);
        }
        cx.try_execute(ManageRegistration { id, token: token.into(), wish: RegistrationAction::Delete })
            .await
            .map(drop)
    };
    cx.request().revokes([access.scope()]).send(send).await
}

//! Workload operations in which apps obtain, refresh, use and revoke OAuth tokens.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use symbolon_core::admin::Register;
use symbolon_core::oauth::*;

use super::app_profiles::{DEVICE_GRANT, MCP_URL, REDIRECT_URI, client_and_redirect};
use super::client_auth::AppRequest;
use super::*;
use crate::client::http::with_json;
use crate::client::jwt::unverified_claims;

pub(super) const CLIENTS: &[&str] = &[WIKI, PHONE, AGENT];
pub(super) const ACCESS_TTL_S: u64 = 2 * HOUR_S;
const OFFLINE_TTL_S: u64 = 29 * DAY_S;
const IDLE_TTL_S: u64 = 15 * DAY_S;
pub(super) const VERIFIER: &str = "the-same-verifier-for-every-code-of-a-simulated-app";

pub(super) const OPERATIONS: &[Operation] = &[
    operation("authorize", 8, "USER signs in to APP", |cx| Box::pin(sign_in_to_app(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(&[WIKI, PHONE, AGENT, MCP_SERVER]),
    operation("redeem", 2, "an app redeems a code", |cx| Box::pin(redeem_any_code(cx))).after(&["authorize"]),
    operation("refresh", 3, "an app refreshes USER's tokens", |cx| Box::pin(refresh(cx)))
        .routine()
        .after(&["authorize"])
        .for_users(USERS),
    operation("revoke", 2, "an app revokes a token", |cx| Box::pin(revoke(cx))).after(&["authorize"]),
    operation("approve-device", 1, "USER approves a device of APP", |cx| Box::pin(approve_device(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(CLIENTS),
    operation("service-token", 1, "APP gets a token for itself", |cx| {
        Box::pin(async { request_service_token(cx.request()).await.map(drop) })
    })
    .routine()
    .for_apps(&[WIKI]),
    operation("wrong-secret", 2, "an app sends a wrong secret", |cx| Box::pin(try_wrong_secret(cx))).routine(),
    operation("register", 1, "an access token of APP registers an app", |cx| Box::pin(register_client(cx)))
        .after(&["authorize"])
        .for_apps(&[WIKI]),
    operation("sign-out-by-token", 2, "APP ends a session with a refresh token", |cx| Box::pin(sign_out(cx)))
        .after(&["authorize"])
        .for_apps(&[WIKI]),
];

pub(super) static CODE: CredentialType = CredentialType::new("code", CredentialKind::Grant, |cx, it| {
    Box::pin(async { request_tokens(cx, it.app, &redemption_form(it)).await.map(drop) })
})
.probe_only();

pub(super) static REFRESH_TOKEN: CredentialType =
    CredentialType::new("refresh token", CredentialKind::Grant, |cx, it| {
        Box::pin(async { request_tokens(cx, it.app, &refresh_form(it)).await.map(drop) })
    })
    .probe_only();

pub(super) static ACCESS_TOKEN: CredentialType =
    CredentialType::new("access token", CredentialKind::AccessToken, |cx, it| Box::pin(use_access_token(cx, it)));

static CONSENT: CredentialType = CredentialType::new("consent", CredentialKind::Consent, |cx, it| {
    Box::pin(async {
        redirect_url(cx.execute(Authorize::new(&it.secret, Some(cx.synthetic_session(it.user)?.cookie))).await?)
            .map(drop)
    })
})
.probed_with_ticket();

/// The details of a code or a refresh token.
#[derive(Clone)]
pub(super) struct Grant {
    pub session: Arc<Credential>,
    app: &'static str,
    is_offline: bool,
    scope: RevocationScope,
    /// The request in which the user authorized the app.
    event: usize,
    /// The refresh token that this one replaced in a rotation.
    previous: Option<Arc<Credential>>,
}

/// The tokens of one response.
pub(super) struct Tokens {
    pub access: Arc<Credential>,
    pub refresh: Option<Arc<Credential>>,
    pub id_token: Option<String>,
}

impl Grant {
    pub fn new(cx: &Client, session: Arc<Credential>) -> Grant {
        Grant {
            session,
            app: cx.app,
            is_offline: cx.one_in(2),
            scope: RevocationScope(format!("grant {}", cx.next_serial())),
            event: 0,
            previous: None,
        }
    }

    fn rotates(&self) -> bool {
        [PHONE, MCP_SERVER].contains(&self.app)
    }

    fn is_redeemed(&self) -> Condition {
        Condition::Fact(format!("the code of {} is redeemed", self.scope.0))
    }

    /// How many refresh tokens preceded this one.
    fn rotation(&self) -> usize {
        self.previous.as_ref().map_or(0, |token| token.details::<Grant>().rotation() + 1)
    }

    fn is_refreshed(&self, rotation: usize) -> Condition {
        Condition::Fact(format!("refresh token {} of {} is used", rotation + 1, self.scope.0))
    }

    /// The condition that a code or a refresh token would be valid if it had not been used.
    fn is_valid_unless_used(&self, used: &Credential) -> Condition {
        let scopes = used.scopes.iter().filter(|scope| **scope != used.scope()).cloned().collect();
        let condition = self.credential(used.of, &used.secret).condition;
        Condition::Valid(Arc::new(Credential { scopes, condition, ..used.clone() }))
    }

    pub fn scopes(&self, cx: &Client) -> String {
        let own = match self.app {
            WIKI => "openid+groups+read+register_clients",
            _ if cx.one_in(3) => "read",
            _ => "read+write",
        };
        format!("{own}{}", if self.is_offline { "+offline_access" } else { "" })
    }

    pub fn credential(&self, of: &'static CredentialType, secret: &str) -> Credential {
        let (user, is_mfa) = (self.session.user, self.session.is_mfa());
        let mut credential = of.issued_to(user, secret).revoked_with([self.scope.clone()]).with_details(self.clone());
        credential = credential.requires(self.session.has_known_factors() | may_use(user, self.app, false));
        // After a second redemption, on any node, "both uses are revoked, with all their tokens".
        credential = credential.requires(!Condition::Repeated(self.is_redeemed().name().to_owned()));
        if self.app == AGENT {
            // Without the MCP server, its URL is an ordinary audience.
            let server = !exists(MCP_SERVER) & UNKNOWN | may_use(user, MCP_SERVER, is_mfa);
            credential = credential.revoked_with([whole_app(MCP_SERVER), access(user, MCP_SERVER)]).requires(server);
        }
        let is_online = !self.is_offline && of.name != ACCESS_TOKEN.name;
        if is_online { credential.bound_to_session(&self.session) } else { credential }.for_app(self.app, is_mfa)
    }

    /// Records the tokens in a response.
    fn record_tokens(&self, cx: &Client, reply: &Value) -> Outcome<Tokens> {
        let access = string_field(reply, "access_token")?;
        let key = [signing_key(&token_kid(&access))];
        if unverified_claims(&access)["scope"].as_str().is_some_and(|scope| scope.contains("write")) {
            let is_server_limited =
                Condition::from(self.app == AGENT) & exists(MCP_SERVER) & is_read_only(MCP_SERVER);
            cx.response_implies(!is_server_limited, "a token has the scope write");
        }
        let access = self.credential(&ACCESS_TOKEN, &access).revoked_with(key.clone());
        let lifetime_s = reply["expires_in"].as_u64().unwrap_or_default().min(ACCESS_TTL_S);
        let access = cx.record_issued(access.requires(exists(INTROSPECTOR) | UNKNOWN).with_lifetime(lifetime_s));

        let refresh = reply["refresh_token"]
            .as_str()
            .map(|token| cx.record_issued(self.refresh_token(token, cx.event.get()).revoked_with(key)));
        Ok(Tokens { access, refresh, id_token: reply["id_token"].as_str().map(str::to_owned) })
    }

    /// Records the code from the latest request. `key` is the [`active_key`] from before that request.
    pub fn record_code(self, cx: &Client, secret: &str, key: Option<String>) -> Arc<Credential> {
        let grant = Grant { event: cx.event.get(), ..self };
        let code = grant.credential(&CODE, secret).with_lifetime(50);
        cx.record_issued(match key.filter(|key| active_key(cx).as_ref() == Some(key)) {
            Some(kid) => code.revoked_with([signing_key(&kid)]),
            None => code.requires(UNKNOWN),
        })
    }

    fn refresh_token(&self, secret: &str, issuance: usize) -> Credential {
        let mut token = self.credential(&REFRESH_TOKEN, secret).with_lifetime(IDLE_TTL_S);
        token.deadline.get_or_insert((self.event, OFFLINE_TTL_S..OFFLINE_TTL_S));
        // "The most recently used token may be presented again within five minutes, on any node."
        let is_used = self.is_refreshed(self.rotation());
        let is_retry = Condition::Recent(is_token_used(issuance).name().to_owned(), 5 * MINUTE_S..5 * MINUTE_S);
        token.requires(!self.is_refreshed(self.rotation() + 1) & (!is_used | is_retry))
    }
}

/// The fact that the refresh token from this request is used. A code that is redeemed on two nodes yields two tokens
/// with the same rotation, and presenting one is not a retry of the other.
fn is_token_used(issuance: usize) -> Condition {
    Condition::Fact(format!("the refresh token from request {issuance} is used"))
}

/// The key with which the node signs now, as `symbolon key list` shows it. A code does not reveal its key.
pub(super) fn active_key(cx: &Client) -> Option<String> {
    cx.workload.model().view(cx.node).signer.as_ref().map(|signer| signer.kid.to_string())
}

pub(super) fn token_kid(token: &str) -> String {
    let header = URL_SAFE_NO_PAD.decode(token.split('.').next().unwrap_or_default()).unwrap_or_default();
    string_field(&serde_json::from_slice(&header).unwrap_or_default(), "kid").unwrap_or_default()
}

pub(super) async fn request_tokens(cx: &Client, app: &str, form: &str) -> Outcome<Value> {
    let reply = AppRequest::new(cx, app, "/token", form)?.request_tokens(cx).await?;
    let is_for_server = || {
        reply["access_token"].as_str().is_some_and(|it| unverified_claims(it)["aud"].to_string().contains(MCP_URL))
    };
    refuse_unless(app != AGENT || is_for_server(), "the token is not for the MCP server").map(|()| reply)
}

/// Introspects a token as this client. An inactive token is a refusal.
pub(super) async fn introspect(cx: &Client, app: &str, token: &str) -> Outcome {
    AppRequest::new(cx, app, "/introspect", &format!("token={token}"))?.introspect(cx).await
}

async fn use_access_token(cx: &Client, token: &Credential) -> Outcome {
    match (token.app == WIKI && !token.user.is_empty() && cx.one_in(2), cx.is_http()) {
        (false, _) => introspect(cx, INTROSPECTOR, &token.secret).await,
        (true, true) => cx.send(post_form("/userinfo", &[("access_token", &token.secret)])).await.map(drop),
        (true, false) => cx.try_execute(UserInfo::new(token.secret.clone())).await.map(drop),
    }
}

fn require_code(url: String) -> Outcome<String> {
    match query_param(&url, "error") {
        Some(error) if error == "temporarily_unavailable" => Err(OperationError::Unavailable(error)),
        error => refuse_unless(query_param(&url, "code").is_some(), error.unwrap_or("no code".into())).map(|()| url),
    }
}

/// The URL with which the browser takes a code to the app.
pub(super) fn redirect_url(response: Authorization) -> Outcome<String> {
    Err(match response {
        Authorization::Back(url) => return require_code(url),
        Authorization::NotNow(why) => OperationError::Unavailable(why.into()),
        Authorization::Broken { problem, .. } => OperationError::Refused(problem.into()),
        Authorization::Barred(_) => OperationError::Refused("access is denied".into()),
        Authorization::Consent(prompt) => {
            // The prompt marks new scopes only if an earlier consent exists.
            let has_new = prompt.scopes.iter().any(|(_, _, is_new)| *is_new);
            let missing = prompt.scopes.iter().filter(|(_, _, is_new)| *is_new || !has_new);
            let names = Vec::from_iter(missing.map(|(name, ..)| name.as_str())).join(" ");
            OperationError::Refused(format!("consent is required for the scope `{names}`"))
        }
        Authorization::SignIn { .. } | Authorization::Post { .. } => {
            OperationError::Refused("a sign-in is required".into())
        }
    })
}

/// Opens the authorization endpoint, and consents if asked. Returns the redirect, and whether the user was asked.
pub(super) async fn authorize(cx: &Client, session: &Credential, query: &str) -> Outcome<(String, bool)> {
    if cx.is_http() {
        let mut page = cx.browse(session, get(&format!("/authorize?{query}"))).await?;
        let is_asked = page.leads_to("/ui/consent");
        if is_asked {
            let form = cx.browse(session, get(page.header("location"))).await?.form("/ui/consent");
            let form = form.map_err(|_| OperationError::Inconclusive("consent is no longer required".into()))?;
            page = cx.browse(session, form.submit("/ui/consent", &[("answer", "allow")])).await?;
            page = cx.browse(session, get(&page.next_url().unwrap_or_default())).await?;
        }
        return Ok((require_code(page.next_url().unwrap_or_default())?, is_asked));
    }
    let cookie = || session.secret.clone().into();
    match cx.execute(Authorize::new(query, Some(cookie()))).await? {
        Authorization::Consent(asking) => {
            let query =
                cx.execute(GrantConsent { request: asking.request, cookie: cookie() }).await?.unwrap_or_default();
            Ok((redirect_url(cx.execute(Authorize::new(&query, Some(cookie()))).await?)?, true))
        }
        response => Ok((redirect_url(response)?, false)),
    }
}

async fn sign_in_to_app(cx: &Client) -> Outcome {
    let grant = Grant::new(cx, cx.session_of(cx.user).await?);
    let scope = grant.scopes(cx);
    let code = request_code(cx.request(), grant, &scope).await?;
    if cx.one_in(5) { Ok(()) } else { redeem(cx, &code).await.map(drop) }
}

/// The parameters of an authorization request, apart from the client ID.
pub(super) fn authorization_params(redirect_uri: &str, scope: &str) -> String {
    let pkce = format!("code_challenge={}&code_challenge_method=S256", pkce_challenge(VERIFIER));
    format!("redirect_uri={redirect_uri}&response_type=code&scope={scope}&{pkce}")
}

/// The query with which an app sends the browser to the authorization endpoint.
async fn authorization_query(cx: &Client, app: &str, params: &str) -> Outcome<String> {
    if app != BANK {
        return Ok(format!("client_id={}&{params}", client_and_redirect(app).0));
    }
    // FAPI 2.0 requires a pushed request (RFC 9126).
    let request_uri = AppRequest::new(cx, app, "/par", params)?.push(cx).await?;
    Ok(format!("client_id={app}&request_uri={request_uri}"))
}

/// Gets a code for the step's user and app, and records it with any consent that the user gives.
pub(super) async fn request_code(request: Request<'_>, grant: Grant, scope: &str) -> Outcome<Arc<Credential>> {
    let cx = request.client;
    let (user, app) = (cx.user, cx.app);
    let (client, back) = client_and_redirect(app);
    let resource = if app == MCP_SERVER { format!("&resource={MCP_URL}") } else { String::new() };
    let params = authorization_params(back, scope) + &resource;
    let query = format!("client_id={client}&{params}");
    why::compare_authorization(cx, &grant.session, app, &query)?;

    let prompted = params + cx.choose(&["", "&prompt=consent"]);
    let send = async { authorize(cx, &grant.session, &authorization_query(cx, app, &prompted).await?).await };
    // A new consent replaces the stored one, even if the request fails afterwards.
    let consent = RevocationScope(format!("the consent of {user} for {app}"));
    let request = request.presenting(&grant.session).needs(exists(app) & may_use(user, app, grant.session.is_mfa()));
    let key = active_key(cx);
    let (url, is_asked) = request.renews(consent.clone()).applies_if_refused().send(send).await?;

    let secret = query_param(&url, "code").unwrap_or_default();
    if !is_asked {
        cx.retract_revocation(&consent);
    } else if [WIKI, SHOP].contains(&app) {
        // The node omits scopes that are not defined yet. If the code is already revoked, only `openid` is certain.
        let granted = granted_scope(cx, &grant.credential(&CODE, &secret)).await;
        let query = query.replace(scope, &granted.as_deref().unwrap_or("openid").replace(' ', "+"));
        cx.record_issued(CONSENT.issued_to(user, &query).for_app(app, false).revoked_with([consent]));
    }
    Ok(grant.record_code(cx, &secret, key))
}

/// The scope in the token response for a code. A probe requests it, so the code remains unused.
async fn granted_scope(cx: &Client, code: &Credential) -> Option<String> {
    let view = cx.workload.model().view(cx.node);
    let probe = Client::for_probe(cx.workload.clone(), cx.node, view, cx.now());
    let reply = request_tokens(&probe, code.app, &redemption_form(code)).await.ok()?;
    reply["scope"].as_str().map(str::to_owned)
}

fn redemption_form(code: &Credential) -> String {
    let (back, code) = (client_and_redirect(code.app).1, &code.secret);
    format!("grant_type=authorization_code&code={code}&redirect_uri={back}&code_verifier={VERIFIER}")
}

fn refresh_form(token: &Credential) -> String {
    format!("grant_type=refresh_token&refresh_token={}", token.secret)
}

pub(super) async fn redeem(cx: &Client, code: &Arc<Credential>) -> Outcome<Tokens> {
    let grant: &Grant = code.details();
    let request =
        cx.request_with(code).otherwise_succeeds().needs_peers(cx.snapshot().view.config.tokens.strict_codes);
    let request = request.revokes([code.scope()]).sets(grant.is_redeemed(), true);
    let request = request.detected_as_replay_if(grant.is_redeemed() & grant.is_valid_unless_used(code));
    grant.record_tokens(cx, &request.send(request_tokens(cx, code.app, &redemption_form(code))).await?)
}

async fn redeem_any_code(cx: &Client) -> Outcome {
    let code = cx.pick_of_type(&CODE)?;
    cx.retitle(format!("an app redeems {}", code.title()));
    redeem(cx, &code).await.map(drop)
}

async fn refresh(cx: &Client) -> Outcome {
    let token = cx.latest_usable(&REFRESH_TOKEN, cx.user)?;
    cx.retitle(format!("{} refreshes USER's tokens", token.app));
    use_refresh_token(cx, &token).await.map(drop)
}

/// Refreshes a grant. If its tokens rotate, the app sometimes reuses the previous one afterwards.
pub(super) async fn use_refresh_token(cx: &Client, token: &Arc<Credential>) -> Outcome<Tokens> {
    let mut request = cx.request_with(token).otherwise_succeeds();
    let grant: &Grant = token.details();
    if grant.rotates() {
        cx.mark_spent(token);
        request = request.sets(grant.is_refreshed(grant.rotation()), true).sets(is_token_used(token.event), true);
    }
    let mut reply = request.send(request_tokens(cx, token.app, &refresh_form(token))).await?;
    if reply["scope"].as_str().is_some_and(|scope| scope.contains("write")) {
        cx.response_implies(!is_read_only(token.app), "a refreshed token has the scope write");
    }
    if !grant.rotates() {
        reply["refresh_token"].take();
    }
    let tokens = Grant { previous: Some(token.clone()), ..grant.clone() }.record_tokens(cx, &reply)?;
    match &grant.previous {
        Some(previous) if cx.one_in(2) => reuse_refresh_token(cx, previous).await.map(|()| tokens),
        _ => Ok(tokens),
    }
}

/// "Reusing an old one indicates theft, and revokes the grant."
async fn reuse_refresh_token(cx: &Client, token: &Arc<Credential>) -> Outcome {
    cx.retitle(format!("{} refreshes USER's tokens, and reuses an old one", token.app));
    let grant: &Grant = token.details();
    let is_replay = grant.is_refreshed(grant.rotation() + 1) & grant.is_valid_unless_used(token);
    let request = cx.request_with(token).revokes([grant.scope.clone()]).detected_as_replay_if(is_replay);
    report_refusal(cx, request.send(request_tokens(cx, token.app, &refresh_form(token))).await)
}

async fn revoke(cx: &Client) -> Outcome {
    let token = cx.pick_of_type(cx.choose(&[&ACCESS_TOKEN, &REFRESH_TOKEN]))?;
    cx.retitle(format!("an app revokes {}", token.title()));
    revoke_token(cx, &token).await
}

/// Has its app revoke an access token, or a refresh token with its whole grant.
pub(super) async fn revoke_token(cx: &Client, token: &Arc<Credential>) -> Outcome {
    let scope =
        if token.of.name == ACCESS_TOKEN.name { token.scope() } else { token.details::<Grant>().scope.clone() };
    let send = AppRequest::new(cx, token.app, "/revoke", &format!("token={}", token.secret))?.revoke(cx);
    cx.request_with(token).hides_refusal().applies_if_refused().revokes([scope]).send(send).await
}

async fn approve_device(cx: &Client) -> Outcome {
    run_device_flow(cx.request(), DeviceDecision::Approve).await
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DeviceDecision {
    Approve,
    Deny,
}

/// A device of the step's app requests a code, the user decides, and the device polls for its tokens.
pub(super) async fn run_device_flow(request: Request<'_>, decision: DeviceDecision) -> Outcome {
    let cx = request.client;
    let grant = Grant::new(cx, cx.session_of(cx.user).await?);
    let presentation =
        AppRequest::new(cx, cx.app, "/device_authorization", &format!("scope={}", grant.scopes(cx)))?.core;
    let allows = decision == DeviceDecision::Approve;
    let send = async {
        let codes = cx.try_execute(AuthorizeDevice { presentation, address: "192.0.2.1".into() }).await?;
        let session = cx.open_session(&grant.session).await?;
        cx.try_execute(DecideDeviceRequest { typed: codes.user_code, client: cx.app.into(), session, allows })
            .await?;
        request_tokens(cx, cx.app, &format!("grant_type={DEVICE_GRANT}&device_code={}", codes.device_code)).await
    };

    let request = request.presenting(&grant.session).needs(may_use(cx.user, cx.app, grant.session.is_mfa()));
    let reply = request.needs(allows.into()).send(send).await?;
    Grant { event: cx.event.get(), ..grant }.record_tokens(cx, &reply).map(drop)
}

/// Gets a token for the step's app itself.
pub(super) async fn request_service_token(request: Request<'_>) -> Outcome<Arc<Credential>> {
    let cx = request.client;
    let reply =
        request.needs(exists(cx.app)).send(request_tokens(cx, cx.app, "grant_type=client_credentials")).await?;
    let token = string_field(&reply, "access_token")?;
    let mut credential = ACCESS_TOKEN.issued_to("", &token).revoked_with([
        cluster_scope(),
        whole_app(cx.app),
        signing_key(&token_kid(&token)),
    ]);
    credential.app = cx.app;
    Ok(cx.record_issued(
        credential.requires(exists(cx.app) & exists(INTROSPECTOR) | UNKNOWN).with_lifetime(ACCESS_TTL_S),
    ))
}

async fn try_wrong_secret(cx: &Client) -> Outcome {
    let send =
        AppRequest::with_secret(cx, INTROSPECTOR, "a wrong secret", "/introspect", "token=token")?.introspect(cx);
    report_refusal(cx, cx.request().needs(false.into()).otherwise_succeeds().send(send).await)
}

async fn register_client(cx: &Client) -> Outcome {
    let token = cx.pick_credential(|it| it.of.name == ACCESS_TOKEN.name && it.app == cx.app)?;
    register_with_token(cx, &token).await.map(drop)
}

/// Registers a client with an access token (RFC 7591), and returns the registration.
pub(super) async fn register_with_token(cx: &Client, token: &Arc<Credential>) -> Outcome<Value> {
    let document = json!({ "client_name": "Registered", "redirect_uris": [REDIRECT_URI] });
    let request = HttpRequest {
        authorization: Some(format!("Bearer {}", token.secret)),
        ..with_json(Method::POST, "/register", &document)
    };
    let question = Register::new(document, Some(token.secret.clone()));
    cx.request_with(token)
        .send(async {
            if cx.is_http() { Ok(cx.send(request).await?.json()?) } else { cx.try_execute(question).await }
        })
        .await
}

async fn sign_out(cx: &Client) -> Outcome {
    let token = cx.pick_credential(|it| it.of.name == REFRESH_TOKEN.name && it.app == cx.app)?;
    let (Grant { session, scope, .. }, form) = (token.details(), format!("refresh_token={}", token.secret));
    let send = cx.try_execute(LogOutByRefreshToken(AppRequest::new(cx, cx.app, "", &form)?.core));
    // A revoked token may end its own grant, but not the session.
    let send = cx.request().may_revoke([scope.clone()]).send(send);
    cx.request_with(&token).hides_refusal().revokes([session.scope()]).send(send).await.map(drop)
}

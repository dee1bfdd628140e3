//! Apps obtain, refresh, use and revoke OAuth tokens.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use symbolon_core::admin::Register;
use symbolon_core::oauth::*;

use super::apps::{DEVICE_GRANT, MCP_URL, REDIRECT_URI, SECRET};
use super::*;
use crate::client::api::basic;
use crate::scripts::http::with_json;
use crate::scripts::keys::claims_of;

pub(super) const CLIENTS: &[&str] = &[WIKI, PHONE, AGENT];
pub(super) const ACCESS_S: u64 = 2 * HOUR_S;
const VERIFIER: &str = "the-same-verifier-for-every-code-of-a-simulated-app";
/// An MCP client that identifies itself with a metadata document, and its redirect URI.
const MCP_CLIENT: (&str, &str) = ("https://agent.example/client.json", "https://agent.example/back");

pub(super) const OPERATIONS: &[Operation] = &[
    operation("authorize", 8, "USER signs in to APP", |cx| Box::pin(sign_in_to_app(cx)))
        .routine()
        .users(USERS)
        .apps(&[WIKI, PHONE, AGENT, TOOLS]),
    operation("redeem", 2, "an app redeems a new or used code", |cx| {
        Box::pin(async { redeem(cx, &cx.any_of(&CODE)?).await })
    })
    .after(&["authorize"]),
    operation("refresh", 3, "an app refreshes USER's tokens", |cx| Box::pin(refresh(cx)))
        .routine()
        .after(&["authorize"])
        .users(USERS),
    operation("revoke", 2, "an app revokes a token", |cx| Box::pin(revoke(cx))).after(&["authorize"]),
    operation("approve-device", 1, "USER approves a device of APP", |cx| Box::pin(approve_device(cx)))
        .routine()
        .users(USERS)
        .apps(CLIENTS),
    operation("service-token", 1, "APP gets a token for itself", |cx| Box::pin(service_token(cx)))
        .routine()
        .apps(&[WIKI]),
    operation("wrong-secret", 2, "an app sends a wrong secret", |cx| Box::pin(wrong_secret(cx))).routine(),
    operation("register", 1, "an access token of APP registers an app", |cx| Box::pin(register(cx)))
        .after(&["authorize"])
        .apps(&[WIKI]),
    operation("sign-out-by-token", 2, "APP ends a session with a refresh token", |cx| Box::pin(sign_out(cx)))
        .after(&["authorize"])
        .apps(&[WIKI]),
];

static CODE: CredentialType = CredentialType::new("code", CredentialKind::Grant, |cx, it| {
    Box::pin(async { tokens(cx, it.app, &redemption(it)).await.map(drop) })
})
.probe_only();

static REFRESH_TOKEN: CredentialType = CredentialType::new("refresh token", CredentialKind::Grant, |cx, it| {
    Box::pin(async { tokens(cx, it.app, &refresh_form(it)).await.map(drop) })
})
.probe_only();

pub(super) static ACCESS_TOKEN: CredentialType =
    CredentialType::new("access token", CredentialKind::AccessToken, |cx, it| Box::pin(use_access_token(cx, it)));

static CONSENT: CredentialType = CredentialType::new("consent", CredentialKind::Consent, |cx, it| {
    Box::pin(async {
        redirect(cx.ask(Authorize::new(&it.secret, Some(cx.assume_session(it.user)?.cookie))).await?).map(drop)
    })
})
.probe_only();

/// The details of a code or a refresh token.
#[derive(Clone)]
struct Grant {
    session: Arc<Credential>,
    app: &'static str,
    is_offline: bool,
    scope: Scope,
}

impl Grant {
    fn new(cx: &Client, session: Arc<Credential>) -> Grant {
        Grant { session, app: cx.app, is_offline: cx.once_in(2), scope: Scope(format!("grant {}", cx.serial())) }
    }

    fn scopes(&self, cx: &Client) -> String {
        let own = match self.app {
            WIKI => "openid+groups+read+register_clients",
            _ if cx.once_in(3) => "read",
            _ => "read+write",
        };
        format!("{own}{}", if self.is_offline { "+offline_access" } else { "" })
    }

    fn credential(&self, of: &'static CredentialType, secret: &str) -> Credential {
        let (user, is_mfa) = (self.session.user, self.session.is_mfa());
        let mut credential = of.of(user, secret).ends_with([self.scope.clone()]).with(self.clone());
        credential = credential.needs(self.session.has_known_factors() | may_use(user, self.app, false));
        if self.app == AGENT {
            // Without the MCP server, its URL is an ordinary audience.
            let server = !exists(TOOLS) & UNKNOWN | may_use(user, TOOLS, is_mfa);
            credential = credential.ends_with([whole_app(TOOLS), access(user, TOOLS)]).needs(server);
        }
        let is_online = !self.is_offline && of.name != ACCESS_TOKEN.name;
        if is_online { credential.during(&self.session) } else { credential }.for_app(self.app, is_mfa)
    }

    /// Records the tokens in a response.
    fn issue(&self, cx: &Client, reply: &Value) -> Outcome {
        let access = text_in(reply, "access_token")?;
        let key = [signing_key(&kid_of(&access))];
        if claims_of(&access)["scope"].as_str().is_some_and(|scope| scope.contains("write")) {
            let is_server_limited = Condition::from(self.app == AGENT) & exists(TOOLS) & is_read_only(TOOLS);
            cx.implies(!is_server_limited, "a token has the scope write");
        }
        let access = self.credential(&ACCESS_TOKEN, &access).ends_with(key.clone());
        let lifetime_s = reply["expires_in"].as_u64().unwrap_or_default().min(ACCESS_S);
        cx.issue(access.needs(exists(AUDITOR) | UNKNOWN).lasts(lifetime_s));

        if let Some(token) = reply["refresh_token"].as_str() {
            cx.issue(self.credential(&REFRESH_TOKEN, token).ends_with(key).lasts_between(7 * DAY_S..29 * DAY_S));
        }
        Ok(())
    }
}

pub(super) fn kid_of(token: &str) -> String {
    let header = URL_SAFE_NO_PAD.decode(token.split('.').next().unwrap_or_default()).unwrap_or_default();
    text_in(&serde_json::from_slice(&header).unwrap_or_default(), "kid").unwrap_or_default()
}

/// The client ID and the redirect URI with which users reach an app.
fn client_of(app: &str) -> (&str, &str) {
    if app == TOOLS { MCP_CLIENT } else { (app, REDIRECT_URI) }
}

/// An app's request with its credentials, for HTTP and for the core.
fn authenticated(app: &str, secret: &str, path: &str, form: &str) -> Outcome<(HttpRequest, ClientRequest)> {
    let form = format!("client_id={}&{form}", client_of(app).0);
    let authorization = (![PHONE, TOOLS].contains(&app)).then(|| basic(app, secret));
    let presentation = ClientRequest::new(authorization.as_deref(), Form::parse(form.as_bytes())?);
    Ok((HttpRequest { authorization, ..post_encoded(path, form) }, presentation))
}

pub(super) async fn tokens(cx: &Client, app: &str, form: &str) -> Outcome<Value> {
    let (request, presentation) = authenticated(app, SECRET, "/token", form)?;
    let reply = if cx.is_http() {
        cx.send(request).await?.json()?
    } else {
        json!(cx.decide(IssueToken(presentation)).await?.sign())
    };
    let is_for_server =
        || reply["access_token"].as_str().is_some_and(|it| claims_of(it)["aud"].to_string().contains(MCP_URL));
    refuse_unless(app != AGENT || is_for_server(), "the token is not for the MCP server").map(|()| reply)
}

async fn introspect(cx: &Client, secret: &str, token: &str) -> Outcome {
    let (request, presentation) = authenticated(AUDITOR, secret, "/introspect", &format!("token={token}"))?;
    let reply = if cx.is_http() {
        cx.send(request).await?.json()?
    } else {
        json!(cx.decide(Introspect::new(presentation)).await?)
    };
    refuse_unless(reply["active"] == true, "inactive")
}

async fn use_access_token(cx: &Client, token: &Credential) -> Outcome {
    match (token.app == WIKI && !token.user.is_empty() && cx.once_in(2), cx.is_http()) {
        (false, _) => introspect(cx, SECRET, &token.secret).await,
        (true, true) => cx.send(post_form("/userinfo", &[("access_token", &token.secret)])).await.map(drop),
        (true, false) => cx.decide(UserInfo::new(token.secret.clone())).await.map(drop),
    }
}

fn with_code(url: String) -> Outcome<String> {
    match parameter(&url, "error") {
        Some(error) if error == "temporarily_unavailable" => Err(OperationError::Unavailable(error)),
        error => refuse_unless(parameter(&url, "code").is_some(), error.unwrap_or("no code".into())).map(|()| url),
    }
}

/// The URL with which the browser takes a code to the app.
pub(super) fn redirect(answer: Authorization) -> Outcome<String> {
    Err(match answer {
        Authorization::Back(url) => return with_code(url),
        Authorization::NotNow(why) => OperationError::Unavailable(why.into()),
        Authorization::Broken { problem, .. } => OperationError::Refused(problem.into()),
        Authorization::Barred(_) => OperationError::Refused("access is denied".into()),
        Authorization::Consent(_) => OperationError::Refused("consent is required".into()),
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
            page = cx.browse(session, get(&page.next().unwrap_or_default())).await?;
        }
        return Ok((with_code(page.next().unwrap_or_default())?, is_asked));
    }
    let cookie = || session.secret.clone().into();
    match cx.ask(Authorize::new(query, Some(cookie()))).await? {
        Authorization::Consent(asking) => {
            let query = cx.ask(GrantConsent { request: asking.request, cookie: cookie() }).await?.unwrap_or_default();
            Ok((redirect(cx.ask(Authorize::new(&query, Some(cookie()))).await?)?, true))
        }
        answer => Ok((redirect(answer)?, false)),
    }
}

async fn sign_in_to_app(cx: &Client) -> Outcome {
    let (user, app, grant) = (cx.user, cx.app, Grant::new(cx, cx.session_of(cx.user).await?));
    let ((client, back), scope) = (client_of(app), grant.scopes(cx));
    let resource = if app == TOOLS { format!("&resource={MCP_URL}") } else { String::new() };
    let pkce = format!("code_challenge={}&code_challenge_method=S256", challenge(VERIFIER));
    let query = format!("client_id={client}&redirect_uri={back}&response_type=code&scope={scope}&{pkce}{resource}");
    why::compare_authorization(cx, &grant.session, app, &query)?;
    let prompted = format!("{query}{}", cx.one_of(&["", "&prompt=consent"]));
    // A new consent replaces the stored one, even if the request fails afterwards.
    let consent = Scope(format!("the consent of {user} for {app}"));
    let request = cx.with(&grant.session).needs(exists(app) & may_use(user, app, grant.session.is_mfa()));
    let (url, is_asked) =
        request.renews(consent.clone()).even_if_refused().send(authorize(cx, &grant.session, &prompted)).await?;
    if !is_asked {
        cx.left_unchanged(&consent);
    } else if app == WIKI {
        cx.issue(CONSENT.of(user, &query).for_app(app, false).ends_with([consent]));
    }
    let code = grant.credential(&CODE, &parameter(&url, "code").unwrap_or_default());
    let code = cx.issue(code.ends_with([signing_key("any")]).lasts(50));
    if cx.once_in(5) { Ok(()) } else { redeem(cx, &code).await }
}

fn redemption(code: &Credential) -> String {
    let (back, code) = (client_of(code.app).1, &code.secret);
    format!("grant_type=authorization_code&code={code}&redirect_uri={back}&code_verifier={VERIFIER}")
}

fn refresh_form(token: &Credential) -> String {
    format!("grant_type=refresh_token&refresh_token={}", token.secret)
}

async fn redeem(cx: &Client, code: &Arc<Credential>) -> Outcome {
    let grant: &Grant = code.details();
    let request = cx.with(code).and_nothing_else().needs_peers(cx.snapshot().view.config.tokens.strict_codes);
    // A second redemption revokes the grant.
    let request = request.revokes([code.scope()]).may_revoke([grant.scope.clone()]).even_if_refused();
    grant.issue(cx, &request.send(tokens(cx, code.app, &redemption(code))).await?)
}

async fn refresh(cx: &Client) -> Outcome {
    let token = cx.usable(&REFRESH_TOKEN, cx.user)?;
    let mut request = cx.with(&token).and_nothing_else();
    let rotates = [PHONE, TOOLS].contains(&token.app);
    if rotates {
        cx.spend(&token);
        request = request.may_revoke([token.scope()]);
    }
    let mut reply = request.send(tokens(cx, token.app, &refresh_form(&token))).await?;
    if reply["scope"].as_str().is_some_and(|scope| scope.contains("write")) {
        cx.implies(!is_read_only(token.app), "a refreshed token has the scope write");
    }
    if !rotates {
        reply["refresh_token"].take();
    }
    token.details::<Grant>().issue(cx, &reply)
}

async fn revoke(cx: &Client) -> Outcome {
    let token = cx.any_of(cx.one_of(&[&ACCESS_TOKEN, &REFRESH_TOKEN]))?;
    let scope =
        if token.of.name == ACCESS_TOKEN.name { token.scope() } else { token.details::<Grant>().scope.clone() };
    let (request, presentation) = authenticated(token.app, SECRET, "/revoke", &format!("token={}", token.secret))?;
    let send = async {
        if cx.is_http() { cx.send(request).await.map(drop) } else { cx.decide(Revoke::new(presentation)).await }
    };
    cx.with(&token).hides_refusal().even_if_refused().revokes([scope]).send(send).await
}

async fn approve_device(cx: &Client) -> Outcome {
    let grant = Grant::new(cx, cx.session_of(cx.user).await?);
    let (_, presentation) = authenticated(cx.app, SECRET, "", &format!("scope={}", grant.scopes(cx)))?;
    let send = async {
        let codes = cx.decide(AuthorizeDevice { presentation, address: "192.0.2.1".into() }).await?;
        let session = cx.open(&grant.session).await?;
        cx.decide(AnswerDevice { typed: codes.user_code, client: cx.app.into(), session, allows: true }).await?;
        tokens(cx, cx.app, &format!("grant_type={DEVICE_GRANT}&device_code={}", codes.device_code)).await
    };
    let request = cx.with(&grant.session).needs(may_use(cx.user, cx.app, grant.session.is_mfa()));
    grant.issue(cx, &request.send(send).await?)
}

async fn service_token(cx: &Client) -> Outcome {
    let reply = cx.request().needs(exists(cx.app)).send(tokens(cx, cx.app, "grant_type=client_credentials")).await?;
    let token = text_in(&reply, "access_token")?;
    let mut credential =
        ACCESS_TOKEN.of("", &token).ends_with([cluster(), whole_app(cx.app), signing_key(&kid_of(&token))]);
    credential.app = cx.app;
    cx.issue(credential.needs(exists(cx.app) & exists(AUDITOR) | UNKNOWN).lasts(ACCESS_S));
    Ok(())
}

async fn wrong_secret(cx: &Client) -> Outcome {
    let request = cx.request().needs(false.into()).and_nothing_else();
    tolerate(request.send(introspect(cx, "a wrong secret", "token")).await)
}

async fn register(cx: &Client) -> Outcome {
    let token = cx.any(|it| it.of.name == ACCESS_TOKEN.name && it.app == cx.app)?;
    let document = json!({ "client_name": "Registered", "redirect_uris": [REDIRECT_URI] });
    let request = HttpRequest {
        authorization: Some(format!("Bearer {}", token.secret)),
        ..with_json(Method::POST, "/register", &document)
    };
    let question = Register::new(document, Some(token.secret.clone()));
    cx.with(&token)
        .send(async {
            if cx.is_http() { cx.send(request).await.map(drop) } else { cx.decide(question).await.map(drop) }
        })
        .await
}

async fn sign_out(cx: &Client) -> Outcome {
    let token = cx.any(|it| it.of.name == REFRESH_TOKEN.name && it.app == cx.app)?;
    let (Grant { session, scope, .. }, form) = (token.details(), format!("refresh_token={}", token.secret));
    let send = cx.decide(LogOutByRefreshToken(authenticated(cx.app, SECRET, "", &form)?.1));
    // A revoked token may end its own grant, but not the session.
    let send = cx.request().may_revoke([scope.clone()]).send(send);
    cx.with(&token).hides_refusal().revokes([session.scope()]).send(send).await.map(drop)
}

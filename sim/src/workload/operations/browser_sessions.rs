//! Workload operations on the one session of a browser: a later sign-in continues or replaces it, and its end reaches
//! every app that it was used in.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, EndSession, new_client};
use symbolon_core::login::{IssueBrowserSession, OpenSession, RenewSession, RenewedSession, Session};
use symbolon_core::oauth::SendLogoutTokens;
use symbolon_core::request::Work;

use super::admin::Admin;
use super::sessions::{Browser, PASSWORD, SESSION, SignInProgress};
use super::*;
use crate::client::jobs;
use crate::client::jwt::unverified_claims;

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("sign-in-again", 0, "USER signs in, in a browser that has a session", |cx| Box::pin(sign_in_again(cx)))
        .for_users(EDITED_USERS),
    operation("extend-session", 0, "USER signs in again, and stays signed in", |cx| Box::pin(extend_session(cx)))
        .for_users(EDITED_USERS),
    operation("open-logout-apps", 0, "USER opens two apps that receive logout tokens", |cx| {
        Box::pin(async { session_with_apps(cx).await.map(drop) })
    })
    .for_users(EDITED_USERS),
    operation("sign-out-of-apps", 0, "USER signs out of two apps", |cx| Box::pin(sign_out(cx)))
        .for_users(EDITED_USERS),
    operation("end-sessions-in-apps", 0, "CALLER signs USER out of two apps", |cx| Box::pin(end_sessions(cx)))
        .for_users(EDITED_USERS),
];

/// The apps with a back-channel logout URI. No other operation changes them.
const LOGOUT_APPS: [&str; 2] = ["forum", "board"];
/// How long a healthy node may take to send a logout token, and how often the operation looks for it.
const LOGOUT_DEADLINE_MS: u64 = 1000;
const LOGOUT_POLL_MS: u64 = 20;

fn is_used_in_apps(session: &Credential) -> Condition {
    Condition::Fact(format!("{} is used in the logout apps", session.scope().0))
}

/// The user's latest session. Unlike [`Client::session_of`], this never prefers a new one.
async fn current_session(cx: &Client) -> Outcome<Arc<Credential>> {
    match cx.latest_usable(&SESSION, cx.user) {
        // The model records a sign-out as certain only at its next check.
        Ok(session) if read_cookie(cx, &session.secret).is_ok() => Ok(session),
        _ => cx.sign_in_with_all_factors(cx.user).await,
    }
}

/// Decrypts a cookie that the node accepts now.
fn read_cookie(cx: &Client, cookie: &str) -> Outcome<Session> {
    let opened = cx.snapshot().evaluate(OpenSession { cookie: cookie.to_owned().into() });
    opened.map_err(|fault| fault.to_operation_error())
}

async fn sign_in_again(cx: &Client) -> Outcome {
    let other = if cx.user == "jan" { "jana" } else { "jan" };
    let former = match cx.latest_usable(&SESSION, other) {
        Ok(session) if !cx.is_varied || cx.one_in(2) => session,
        _ => session_with_apps(cx).await?,
    };

    cx.retitle(format!("USER signs in, in a browser where {} is signed in", former.user));
    sign_in_over(cx, &former, !cx.is_varied || cx.one_in(2)).await
}

async fn extend_session(cx: &Client) -> Outcome {
    sign_in_over(cx, &current_session(cx).await?, true).await
}

/// Signs in with all factors, in a browser that has a cookie of the session `former`.
async fn sign_in_over(cx: &Client, former: &Arc<Credential>, stays: bool) -> Outcome {
    let user = cx.user;
    let former_sid = read_cookie(cx, &former.secret)?.sid;
    let browser = Browser { stays, is_present: true, former: Some(former.clone()), ..Browser::default() };

    // The response shows whether the former session ends.
    let request_with = |proof| cx.request_with(proof).otherwise_succeeds().revokes([former.scope()]);
    let is_password_enough = cx.expected_value(!has_factor(user) & meets_policy(user, false)) == Some(true);
    let (cookie, fresh) = if cx.is_http() && is_password_enough {
        let password = cx.latest_usable(&PASSWORD, user)?;
        match request_with(&password).send(sessions::enter_password(cx, user, &password.secret, &browser)).await? {
            SignInProgress::Session(cookie) => (cookie, None),
            SignInProgress::Ticket(_) => return verify(false, "a user without a second factor is asked for one"),
        }
    } else {
        let fresh = cx.sign_in_with_all_factors(user).await?;
        (request_with(&fresh).send(renew_in_core(cx, &fresh, former, stays)).await?, Some(fresh))
    };

    let is_continued = read_cookie(cx, &cookie)?.sid == former_sid;
    if is_continued {
        verify(former.user == user, "a sign-in continues the session of another user")?;
        cx.retract_revocation(&former.scope());
    } else if former.user == user && former.continues.is_none() {
        // Only a session that was already extended can reach its maximum age.
        cx.response_implies(!Condition::Valid(former.clone()), "a sign-in replaces the user's own session");
    }

    // A cookie that does not continue the former session belongs to that of the new sign-in.
    let is_mfa = fresh.as_ref().is_some_and(|fresh| fresh.is_mfa());
    let former = if is_continued { Some(former.clone()) } else { fresh };
    cx.issue_session(user, &cookie, &Browser { former, ..browser }, is_mfa);
    Ok(())
}

/// Sends the requests with which the sign-in page follows the last factor. Returns the browser's new cookie.
async fn renew_in_core(cx: &Client, fresh: &Credential, former: &Credential, stays: bool) -> Outcome<String> {
    let session = cx.open_session(fresh).await?;
    let session = cx.try_execute(IssueBrowserSession { session, stays }).await?.session;
    let RenewedSession { logged_in, replaced } =
        cx.try_execute(RenewSession { session, former: former.secret.clone().into() }).await?;

    if let Some(Session { sid, expires, .. }) = replaced {
        cx.try_execute(EndSession { sid, expires: Some(expires) }).await?;
    }
    Ok(logged_in.cookie.to_string())
}

/// The user's latest session, in which both logout apps have received an ID token.
async fn session_with_apps(cx: &Client) -> Outcome<Arc<Credential>> {
    let session = current_session(cx).await?;
    if cx.expected_value(is_used_in_apps(&session)) == Some(true) {
        return Ok(session);
    }

    for app in LOGOUT_APPS {
        if cx.expected_value(exists(app)) != Some(true) {
            add_logout_app(cx, app).await?;
        }
    }

    let open_apps = async {
        let redirect = format!("redirect_uri={}", app_profiles::REDIRECT_URI);
        for app in LOGOUT_APPS {
            let query = format!("client_id={app}&{redirect}&response_type=code&scope=openid");
            let (url, _) = oauth::authorize(cx, &session, &query).await?;
            let code = query_param(&url, "code").unwrap_or_default();
            oauth::request_tokens(cx, app, &format!("grant_type=authorization_code&code={code}&{redirect}")).await?;
        }
        Ok(())
    };
    cx.request_with(&session).sets(is_used_in_apps(&session), true).send(open_apps).await?;
    Ok(session)
}

async fn add_logout_app(cx: &Client, app: &str) -> Outcome {
    let mut body = json!({
        "client_id": app,
        "client_name": app,
        "client_secret": app_profiles::SECRET,
        "redirect_uris": [app_profiles::REDIRECT_URI],
        "pkce_optional": true,
        "backchannel_logout_uri": format!("https://{app}.example/logout"),
    });
    let route = api_route("POST clients", body.clone());
    let options = ClientOptions::take(&mut body)?;
    let question = CreateClientWithOptions(new_client(&body)?, options);

    let operator = Admin { cx, credential: None };
    operator.request().sets(exists(app), true).send(operator.send_change(question, route)).await
}

/// The user signs out, or an administrator ends the session by its ID, without knowing when it expires.
async fn sign_out(cx: &Client) -> Outcome {
    let session = session_with_apps(cx).await?;
    if !cx.is_varied || cx.one_in(2) {
        return expect_logout(cx, &session, sessions::end_session(cx, &session)).await;
    }

    let admin = cx.admin().await?;
    let sid = read_cookie(cx, &session.secret)?.sid;
    let route = api_route(format!("DELETE sessions/{:032x}", u128::from_be_bytes(sid)), Value::Null);
    let send = admin.send_change(EndSession { sid, expires: None }, route);
    expect_logout(cx, &session, admin.request().revokes([session.scope()]).send(send)).await
}

async fn end_sessions(cx: &Client) -> Outcome {
    let session = session_with_apps(cx).await?;
    expect_logout(cx, &session, users::end_sessions(cx)).await
}

/// Ends a session. Both apps must get a logout token afterwards, and neither before.
async fn expect_logout(cx: &Client, session: &Credential, end: impl Future<Output = Outcome>) -> Outcome {
    let opened = read_cookie(cx, &session.secret)?;
    verify(due_logout_tokens(cx, &opened).is_empty(), "an app gets a logout token for an active session")?;

    let covers_apps = |tokens: &[String]| {
        let claims = Vec::from_iter(tokens.iter().map(|token| unverified_claims(token)));
        let ends_session = |it: &Value| it["sub"] == opened.sub.to_string() && it["sid"].is_string();
        LOGOUT_APPS.iter().all(|app| claims.iter().any(|it| it["aud"] == *app && ends_session(it)))
    };
    let problem = "an app gets no logout token for a session that has ended";

    // A bare replica has no task that sends the tokens.
    if !cx.is_http() {
        end.await?;
        return verify(covers_apps(&due_logout_tokens(cx, &opened)), problem);
    }

    let sent_by = |node| cx.gateway().external_services(node).logout_tokens();
    let earlier = BTreeSet::from_iter((0..cx.gateway().node_count()).flat_map(sent_by));
    end.await?;
    for _ in 0..LOGOUT_DEADLINE_MS / LOGOUT_POLL_MS {
        let new = (0..cx.gateway().node_count()).flat_map(sent_by).filter(|token| !earlier.contains(token));
        if covers_apps(&Vec::from_iter(new)) {
            return Ok(());
        }
        cx.gateway().sleep(LOGOUT_POLL_MS).await;
    }
    verify(false, problem)
}

/// The logout tokens that the node would send for a session now.
fn due_logout_tokens(cx: &Client, session: &Session) -> Vec<String> {
    let mut tokens = Vec::new();
    cx.snapshot().evaluate_with(SendLogoutTokens { sid: session.sid }, &mut |work| {
        if let Work::SendLogoutToken { text, .. } = &work {
            tokens.push(text.to_string());
        }
        jobs::run_job(work)
    });
    tokens
}

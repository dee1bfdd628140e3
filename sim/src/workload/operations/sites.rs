//! Workload operations that exercise forward auth as a reverse proxy and a browser would.

use symbolon_core::admin::EndSession;
use symbolon_core::apps::forward_auth::*;

use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("open-site", 5, "USER opens the protected site APP", |cx| Box::pin(open_site(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(&[PORTAL]),
    operation("sign-out-at-site", 2, "a user signs out at APP", |cx| Box::pin(sign_out(cx)))
        .after(&["open-site"])
        .for_apps(&[PORTAL]),
];

/// A forward auth cookie. The credential's details contain the revocation scope of its session.
static SITE_COOKIE: CredentialType = CredentialType::new("site cookie", CredentialKind::SiteCookie, |cx, it| {
    Box::pin(check_access(cx, it.user, ("cookie", &it.secret)))
});

const CHECK_PATH: &str = "/forward-auth/portal/check";

/// A proxy's request, for HTTP and for the core.
fn proxy_request(path: &str, more: &[(&'static str, &str)]) -> (HttpRequest, Headers) {
    let own = [
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "portal.example"),
        ("x-forwarded-method", "GET"),
        ("x-forwarded-uri", "/"),
    ];
    let headers: Vec<_> = own.iter().chain(more).map(|(name, value)| (*name, (*value).to_owned())).collect();
    (HttpRequest { headers: headers.clone(), ..get(path) }, headers.into_iter().collect())
}

/// Checks a request with the credential in this header.
pub(super) async fn check_access(cx: &Client, user: &str, header: (&'static str, &str)) -> Outcome {
    let (request, headers) = proxy_request(CHECK_PATH, &[header]);
    let admitted = match cx.is_http() {
        true => cx.send(request).await?.header("remote-user").to_owned(),
        false => match cx.execute(ForwardAuthCheck { app: PORTAL.into(), headers }).await? {
            ProxyVerdict::Session(remote) | ProxyVerdict::AppPassword(remote, _) => remote.user,
            other => return Err(other.result().to_operation_error()),
        },
    };
    verify(admitted == user, "a protected site receives the name of another user")
}

async fn sign_in(cx: &Client, session: &Credential) -> Outcome<String> {
    let (request, headers) = proxy_request(CHECK_PATH, &[("sec-fetch-mode", "navigate")]);
    let set_by = |page: &Page| page.header("set-cookie").split(';').next().unwrap_or_default().to_owned();
    let pair = |cookie: &SiteCookie| format!("{}={}", cookie.name, cookie.value);
    let (pending, url) = match cx.is_http() {
        true => cx.send(request).await.map(|page| (set_by(&page), page.header("location").to_owned()))?,
        false => match cx.execute(ForwardAuthCheck { app: PORTAL.into(), headers }).await? {
            ProxyVerdict::SignIn(cookie, url) => (pair(&cookie), url),
            other => return Err(other.result().to_operation_error()),
        },
    };
    why::compare_authorization(cx, session, PORTAL, query_string(&url))?;
    let query = query_string(&oauth::authorize(cx, session, query_string(&url)).await?.0).to_owned();
    let (request, headers) = proxy_request(&format!("/.symbolon/callback?{query}"), &[("cookie", &pending)]);
    let cookie = match cx.is_http() {
        true => set_by(&cx.send(request).await?),
        false => match cx.try_execute(Callback { query: query.into(), headers }).await? {
            CallbackResult::Continue { cookies, .. } => cookies.first().map(pair).unwrap_or_default(),
            CallbackResult::Restart { .. } | CallbackResult::Failed(_) => String::new(),
        },
    };
    // A callback that fails sets at most the short cookie of a restarted sign-in.
    refuse_unless(cookie.len() > 100, "the callback sets no cookie").map(|()| cookie)
}

async fn open_site(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let request = cx.request_with(&session).needs(exists(PORTAL) & may_use(cx.user, PORTAL, session.is_mfa()));
    let cookie = SITE_COOKIE.issued_to(cx.user, request.send(sign_in(cx, &session)).await?);
    let cookie = cookie.requires(session.has_known_factors() | may_use(cx.user, PORTAL, false));
    let cookie = cx.record_issued(
        cookie.for_app(PORTAL, session.is_mfa()).bound_to_session(&session).with_details(session.scope()),
    );
    cx.present(&cookie).await
}

async fn sign_out(cx: &Client) -> Outcome {
    let cookie = cx.pick_of_type(&SITE_COOKIE)?;
    cx.retitle(format!("{} signs out at APP", cookie.user));
    let (request, headers) =
        proxy_request("/.symbolon/logout", &[("cookie", &cookie.secret), ("sec-fetch-site", "same-origin")]);
    let send = async {
        if cx.is_http() {
            return cx.send(request).await.map(drop);
        }
        let SiteSignOut::End(session, _) = cx.try_execute(SignOutAtSite { headers }).await? else { return Ok(()) };
        cx.try_execute(EndSession { sid: session.sid, expires: Some(session.expires) }).await
    };
    cx.request_with(&cookie).hides_refusal().revokes([cookie.details::<RevocationScope>().clone()]).send(send).await
}

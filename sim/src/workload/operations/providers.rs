//! Workload operations in which users sign in through a simulated upstream provider or directory. Both sometimes
//! fail.

use symbolon_core::admin::RecheckOnBehalfOf;
use symbolon_core::login::{ExternalIdentity, LogInFromUpstream, Recheck, RecheckOutcome, RecheckUser};
use symbolon_core::oauth::{Form, StartUpstreamSignIn, UpstreamCallback};
use symbolon_core::request::DirectoryQuery;

use super::admin::Admin;
use super::sessions::{Browser, SignInProgress, enter_password, progress_from_page};
use super::*;
use crate::client::jobs::PROVIDER_URL;
use crate::client::jwt::Jwt;
use crate::environment::directory::{DIRECTORY_PASSWORD, DirectoryState};
use crate::workload::configuration::{PROVIDER, UPSTREAM_ADMIN_GROUP};

pub(super) const OPERATIONS: &[Operation] =
    &[operation("recheck", 3, "the node rechecks USER in the directory", |cx| Box::pin(recheck_directory(cx)))
        .after(&["sign-in"])
        .for_users(&[DIRECTORY_USER])];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("namesake-sign-in", 1, "an upstream user who is also named USER signs in", |cx| {
        Box::pin(sign_in_as_namesake(cx))
    })
    .for_users(&["jan", "jana"])];

/// Sign-ins are recorded once a day.
pub(super) fn has_recent_sign_in() -> Condition {
    Condition::Recent("the last sign-in at the provider is recent".into(), 29 * DAY_S..30 * DAY_S)
}

/// The provider's user needs a recent sign-in there. The 30 days start no earlier than a record that a node writes in
/// the background, so the model cannot tell when they end.
pub(super) fn is_confirmed(user: &str) -> Condition {
    if user == UPSTREAM_USER { has_recent_sign_in() | UNKNOWN } else { true.into() }
}

pub(super) async fn sign_in_at_provider(
    cx: &Client,
    browser: &mut Browser,
    is_admin: bool,
) -> Outcome<SignInProgress> {
    // The provider authenticates the user, or reuses a session whose age it may omit.
    let (age_s, fails) = (cx.choose(&[Some(0), Some(0), Some(0), Some(DAY_S), None]), cx.one_in(10));
    browser.is_present = age_s == Some(0);
    let callback = |url: &str| {
        let mut token = Jwt::new(&cx.snapshot(), PROVIDER_URL, UPSTREAM_USER)
            .with_claim("aud", "symbolon")
            .with_claim("nonce", query_param(url, "nonce"));
        age_s
            .iter()
            .for_each(|age_s| token.claims["auth_time"] = json!(cx.now().wall.seconds().saturating_sub(*age_s)));
        if is_admin {
            token.claims["groups"] = json!([UPSTREAM_ADMIN_GROUP]);
        }
        let code =
            if fails { "fail".into() } else { token.with_claim("preferred_username", UPSTREAM_USER).to_signed() };
        format!("code={code}&state={}", query_param(url, "state").unwrap_or_default())
    };
    let send = async {
        if cx.is_http() {
            let page = cx.send(get(&format!("/ui/upstream/{PROVIDER}"))).await?;
            let journey = page.cookie_pair("symbolon_journey").unwrap_or_default();
            let cookie = Some(Vec::from_iter(browser.cookie().into_iter().chain([journey])).join("; "));
            let path = format!("/ui/upstream/{PROVIDER}/back?{}", callback(&page.next_url().unwrap_or_default()));
            return progress_from_page(&cx.send(HttpRequest { cookie, ..get(&path) }).await?);
        }
        let left = cx
            .try_execute(StartUpstreamSignIn { upstream: PROVIDER.into(), request: String::new(), ties: None })
            .await?;
        let answer = Form::parse(callback(&left.address).as_bytes())?;
        let returned =
            cx.execute(UpstreamCallback { upstream: PROVIDER.into(), answer, cookie: Some(left.cookie) }).await?;
        browser
            .after_first_factor(
                cx,
                cx.try_execute(LogInFromUpstream(returned.who.map_err(|fault| fault.to_operation_error())?)).await?,
            )
            .await
    };
    let mut request = cx.request().needs(!is_disabled(UPSTREAM_USER) & Condition::from(!fails));
    if is_admin {
        // The promotion removes an exposed password.
        request = request.may_revoke([password(UPSTREAM_USER)]).may_revoke(sign_out_scopes(UPSTREAM_USER));
    }
    request = request.sets(is_member(UPSTREAM_USER, ADMINS), is_admin);
    request.sets(exists(UPSTREAM_USER), true).sets(has_recent_sign_in(), true).send(send).await
}

pub(super) async fn sign_in_at_directory(cx: &Client, browser: &Browser) -> Outcome<SignInProgress> {
    let request = cx
        .request()
        .needs(!is_disabled(DIRECTORY_USER))
        .sets(exists(DIRECTORY_USER), true)
        .sets(is_locked(DIRECTORY_USER), false);
    request
        .sets(is_member(DIRECTORY_USER, HELPERS), None)
        .send(enter_password(cx, DIRECTORY_USER, DIRECTORY_PASSWORD, browser))
        .await
}

/// The directory is in another state for one recheck. An outage or an empty answer must revoke nothing.
async fn recheck_directory(cx: &Client) -> Outcome {
    use DirectoryState::*;
    let (admin, state) = (cx.admin().await?, cx.choose(&[EmployeeLocked, EmployeeLocked, Unreachable, Empty]));
    cx.retitle(match state {
        EmployeeLocked => "the node rechecks USER, who is locked in the directory",
        Unreachable => "the node rechecks USER while the directory is unreachable",
        _ => "the node rechecks USER while the directory returns no users",
    });
    let send = run_recheck(&admin, state);
    if state != EmployeeLocked {
        // An account that is already known to be locked may be revoked again.
        let ended = (cx.expected_value(is_locked(DIRECTORY_USER)) != Some(false)).then(|| sessions(DIRECTORY_USER));
        return admin.request().may_revoke(ended).send(send).await.map(drop);
    }
    let request = admin.request().changes(is_locked(DIRECTORY_USER), true).revokes(sign_out_scopes(DIRECTORY_USER));
    request
        .send(async { send.await?.then_some(()).ok_or(OperationError::Inconclusive("no user is signed out".into())) })
        .await
}

/// Runs one recheck while the directory is in this state. Returns whether it revoked a user's access.
pub(super) async fn run_recheck(admin: &Admin<'_>, state: DirectoryState) -> Outcome<bool> {
    let cx = admin.cx;
    if cx.is_http() {
        let services = cx.gateway().external_services(cx.node);
        let _fault = services.fail_rechecks(state).ok_or(OperationError::Refused("a recheck is running".into()))?;
        let report = admin.send_http(api_route("POST directory/recheck", json!({}))).await?;
        return Ok(report["revoked"].as_u64().is_some_and(|count| count > 0));
    }

    // The core has no directory client, so the operation drives the steps of the recheck.
    let view = cx.snapshot().view;
    let mut recheck = Recheck::default();
    while let Some(subjects) = recheck.next_batch(&view) {
        recheck.receive(&view, cx.now().wall, state.respond_to_scan(&subjects));
    }

    let mut is_revoked = false;
    for user in recheck.finish(0).users {
        let answer = state.respond_to_query(&DirectoryQuery::Person { subject: user.subject.clone() });
        let step = RecheckOnBehalfOf(admin.principal().await?, RecheckUser { user, answer });
        is_revoked |= cx.try_execute(step).await? == RecheckOutcome::Revoked;
    }
    Ok(is_revoked)
}

/// The provider's account has a local user's name, and claims the administrators' group, which is not mapped. It must
/// get neither, and must become one user however many nodes it signs in at.
async fn sign_in_as_namesake(cx: &Client) -> Outcome {
    let namesake = if cx.user == "jan" { "jan-2" } else { "jana-2" };
    let claims = [("preferred_username".to_owned(), json!(cx.user)), ("groups".to_owned(), json!([ADMINS]))];
    let identity = ExternalIdentity {
        upstream: PROVIDER.into(),
        subject: format!("namesake-of-{}", cx.user),
        claims: claims.into_iter().collect(),
        authenticated: Some(cx.now().wall),
    };

    let request = cx.request().sets(exists(namesake), true);
    let passed = request.send(cx.try_execute(LogInFromUpstream(identity))).await?;
    let Some(issued) = passed.signed_in() else {
        return verify(false, "a second factor is required, but the upstream user has none");
    };
    cx.issue_session(namesake, &issued.cookie, &Browser { is_present: true, ..Browser::default() }, false);

    verify(issued.session.user == namesake, &format!("the upstream account signs in as {}", issued.session.user))?;
    verify(!cx.snapshot().view.is_member(namesake, ADMINS), "an unmapped group makes a user an administrator")
}

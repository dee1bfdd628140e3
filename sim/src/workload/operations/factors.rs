//! Workload operations for second factors, passkeys, trusted browsers and the two-factor policy.

use data_encoding::BASE32_NOPAD;
use symbolon_core::admin::{ResetFactors, SetPolicies};
use symbolon_core::login::*;
use symbolon_core::request::Actor;

use super::sessions::{Browser, PASSWORD};
use super::*;
use crate::client::jwt::Key;
use crate::client::passkey::Ceremony;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-authenticator", 2, "USER sets up an authenticator app", |cx| Box::pin(add_authenticator(cx)))
        .for_users(USERS),
    operation("use-passkey", 2, "USER uses a passkey", |cx| Box::pin(use_passkey(cx))).for_users(LOCAL_USERS),
    operation("reset-factors", 1, "CALLER resets USER's factors", |cx| Box::pin(reset_factors(cx)))
        .after(&["add-authenticator"])
        .for_users(USERS),
    operation("enroll-again", 2, "USER sets up an authenticator app with an enrollment link", |cx| {
        Box::pin(enroll_again(cx))
    })
    .after(&["reset-factors"])
    .for_users(LOCAL_USERS),
    operation("set-policy", 1, "CALLER changes the two-factor policy", |cx| Box::pin(set_policy(cx))),
];

static SIGN_IN_TICKET: CredentialType =
    CredentialType::new("unfinished sign-in", CredentialKind::SignInTicket, |cx, it| {
        Box::pin(async { cx.try_execute(ReadTicket { ticket: it.secret.clone().into() }).await.map(drop) })
    })
    .probe_only();

pub(super) static TRUSTED_BROWSER: CredentialType =
    CredentialType::new("trusted browser", CredentialKind::TrustedBrowser, |cx, it| {
        Box::pin(present_factor(cx, it.user, FactorProof::TrustedBrowser(it.secret.clone().into())))
    })
    .probed_with_ticket();

static RECOVERY_CODE: CredentialType = CredentialType::secret("recovery code", |cx, it| {
    Box::pin(present_factor(cx, it.user, FactorProof::Code(it.secret.clone().into())))
})
.probed_with_ticket();

static PASSKEY: CredentialType =
    CredentialType::secret("passkey", |cx, it| Box::pin(async { assert_passkey(cx, it).await.map(drop) }))
        .probed_with_ticket();

async fn present_factor(cx: &Client, user: &str, proof: FactorProof) -> Outcome {
    let demand = DemandSecondFactor { session: cx.synthetic_session(user)?.session, is_permitted: false };
    cx.try_execute(VerifySecondFactor { ticket: cx.try_execute(demand).await?.0, proof }).await.map(drop)
}

/// Completes a sign-in with a recovery code, since an authenticator app has only one code for every 30 seconds.
pub(super) async fn second_factor(cx: &Client, user: &'static str, ticket: &str) -> Outcome<Arc<Credential>> {
    // A user who must enroll gets another kind of ticket, and an exposed credential limits the sign-in on some nodes.
    let is_ordinary = cx.value_during_request(has_factor(user) & meets_policy(user, true) & !is_exposed(user));
    let ticket = SIGN_IN_TICKET.issued_to(user, ticket).ends_with_sessions().with_lifetime(5 * MINUTE_S);
    let ticket = cx.record_issued(ticket.requires(Condition::Constant(is_ordinary) | UNKNOWN));
    let (code, trusts) = (cx.latest_usable(&RECOVERY_CODE, user)?, !cx.one_in(3));
    let send = async {
        if cx.is_http() {
            let form = post_form(
                "/ui/sign-in/second",
                &[("code", &*code.secret), ("trust", "on")][..1 + usize::from(trusts)],
            );
            let page =
                cx.send(HttpRequest { cookie: Some(format!("symbolon_ticket={}", ticket.secret)), ..form }).await?;
            let session = page
                .cookie("symbolon_session")
                .ok_or_else(|| OperationError::Inconclusive(page.redacted_summary()))?;
            return Ok((session, page.cookie("symbolon_trusted")));
        }
        let proof = FactorProof::Code(code.secret.clone().into());
        let session =
            cx.try_execute(VerifySecondFactor { ticket: ticket.secret.clone().into(), proof }).await?.cookie;
        let trusted = cx.execute(TrustBrowser { user: user.into() }).await?.filter(|_| trusts);
        Ok((session.to_string(), trusted.as_deref().cloned()))
    };
    cx.mark_spent(&code);
    let (cookie, trusted) = cx.request_with(&code).revokes([code.scope()]).send(send).await?;
    if let Some(trusted) = trusted {
        cx.record_issued(
            TRUSTED_BROWSER
                .issued_to(user, trusted)
                .ends_with_sessions()
                .requires(has_factor(user) | UNKNOWN)
                .with_lifetime(30 * DAY_S),
        );
    }
    Ok(cx.issue_session(user, &cookie, &Browser::default(), true))
}

async fn add_authenticator(cx: &Client) -> Outcome {
    let (user, session) = (cx.user, cx.session_of(cx.user).await?);
    let code = |secret: &str| {
        BASE32_NOPAD.decode(secret.replace(' ', "").as_bytes()).map(|key| totp::code(&key, cx.now().wall))
    };
    let send = async {
        if cx.is_http() {
            let (page, action) = (
                cx.browse(&session, post_form("/ui/account/authenticator", &[])).await?,
                "/ui/account/authenticator/confirm",
            );
            let form =
                page.form(action)?.submit(action, &[("code", &code(&page.text_between("<code>", "</code>")?)?)]);
            let codes =
                cx.browse(&session, form).await?.text_between("<pre id=\"codes\">", "</pre>").unwrap_or_default();
            return Ok(codes.lines().map(|code| code.to_owned().into()).collect());
        }
        let session = cx.open_session(&session).await?;
        let started = cx.try_execute(SetUpAuthenticator { session: session.clone() }).await?;
        cx.try_execute(ConfirmAuthenticator { session, code: code(&started.secret)?, hidden: started.hidden }).await
    };
    // A first factor does not end the links that the user created.
    let links = (cx.expected_value(has_factor(user)) != Some(false)).then(|| created_links(user));
    let request = cx.request_with(&session).sets(has_factor(user), true).revokes([sessions(user)]).may_revoke(links);
    record_recovery_codes(cx, &request.may_revoke([recovery_codes_scope(user)]).send(send).await?);
    Ok(())
}

fn record_recovery_codes(cx: &Client, codes: &PlainRecoveryCodes) {
    let user = cx.user;
    for code in codes.iter().take(6) {
        let scopes = [identity(user), factors(user), factors_scope(cx), recovery_codes_scope(user)];
        cx.record_issued(RECOVERY_CODE.issued_to(user, code.as_str()).revoked_with(scopes).requires(is_active(user)));
    }
}

/// Replaces the factors that a reset has removed, with a link from the operator.
async fn enroll_again(cx: &Client) -> Outcome {
    let (user, password) = (cx.user, cx.latest_usable(&PASSWORD, cx.user)?);
    let inconclusive = |reason: &str| OperationError::Inconclusive(reason.into());
    let send = async {
        let link = cx.try_execute(MakeEnrolmentLink { user: user.into(), maker: Actor::Operator }).await?;
        let link = last_segment(&link.ok_or_else(|| inconclusive("no link is created"))?.address).to_owned();
        let login = LogIn { username: user.into(), password: password.secret.clone().into() };
        let FirstFactorResult::Half(Ticket(ticket)) = cx.try_execute(login).await? else {
            return Err(inconclusive("the user need not enroll"));
        };
        let proof = EnrolmentProof { ticket, link: Some(link.into()) };
        let started = cx.try_execute(BeginAuthenticatorEnrolment(proof.clone())).await?;
        let code = totp::code(&BASE32_NOPAD.decode(started.secret.as_bytes())?, cx.now().wall);
        let factor = FactorToEnrol::Authenticator { hidden: started.hidden, code };
        cx.try_execute(Enrol { proof, user: user.into(), factor }).await
    };
    // An enrollment invalidates the factors that are set up concurrently.
    let request = cx.request_with(&password).sets(has_factor(user), true).may_revoke(sign_out_scopes(user));
    let request = request.may_revoke([factors(user), recovery_codes_scope(user)]);
    record_recovery_codes(cx, &request.send(send).await?.codes);
    Ok(())
}

/// The factors of the account that has the user's name on this node. Another node may have another account.
fn factors_scope(cx: &Client) -> RevocationScope {
    factors(&format!("{:?}", cx.snapshot().view.user(cx.user).map(|user| user.sub)))
}

fn recovery_codes_scope(user: &str) -> RevocationScope {
    RevocationScope(format!("the recovery codes of {user}"))
}

async fn assert_passkey(cx: &Client, passkey: &Credential) -> Outcome<IssuedSession> {
    let options = cx.try_execute(BeginPasskeyLogin { browser: "browser".to_owned().into() }).await?;
    cx.try_execute(Ceremony::new(*passkey.details(), &options, "browser").login_request()).await
}

async fn use_passkey(cx: &Client) -> Outcome {
    if let Ok(passkey) = cx.latest_usable(&PASSKEY, cx.user) {
        cx.retitle("USER signs in with a passkey");
        let logged_in = cx.request_with(&passkey).send(assert_passkey(cx, &passkey)).await?;
        cx.issue_session(cx.user, &logged_in.cookie, &Browser::default(), true);
        return Ok(());
    }
    cx.retitle("USER adds a passkey");
    let (session, key) = (cx.session_of(cx.user).await?, Key(cx.next_serial() as usize));
    let send = async {
        let session = cx.open_session(&session).await?;
        let options = cx.try_execute(BeginPasskeyRegistration { session: session.clone() }).await?;
        let answer = Ceremony::new(key, &options, "").for_registration().response();
        cx.try_execute(AddPasskey { session, name: String::new(), answer }).await
    };
    cx.request_with(&session).send(send).await?;
    cx.record_issued(
        PASSKEY
            .issued_to(cx.user, "")
            .with_details(key)
            .revoked_with([identity(cx.user), factors(cx.user), factors_scope(cx)])
            .requires(is_active(cx.user)),
    );
    Ok(())
}

async fn reset_factors(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let route = api_route(format!("DELETE users/{user}/factors"), Value::Null)
        .or_console_page(format!("people/{user}/factors"));
    let request = admin.request().revokes(sign_out_scopes(user)).revokes([recovery(user)]).sets(is_reset(user), true);
    let request = request.sets(has_factor(user), false).replaces([factors(user)]).revokes([factors_scope(cx)]);
    request.send(admin.send_change(ResetFactors { name: user.into() }, route)).await
}

async fn set_policy(cx: &Client) -> Outcome {
    let titles = ["CALLER requires two factors for staff", "CALLER makes two factors optional for staff"];
    let ((admin, for_staff), for_roles) = (cx.begin_toggle(staff_requires_mfa(), titles).await?, cx.one_in(4));
    if for_roles {
        cx.retitle(cx.title.get() + ", and requires them for administrators");
    }
    save_policies(&admin, for_staff, for_roles).await
}

pub(super) async fn save_policies(admin: &admin::Admin<'_>, for_staff: bool, for_roles: bool) -> Outcome {
    let values = json!({
        "two_factor": if for_roles { "administrators" } else { "off" },
        "two_factor_groups": Vec::from_iter(for_staff.then_some(STAFF)),
    });
    let route = api_route("PATCH settings/policies", json!({ "values": values }));
    let request = admin.request().sets(staff_requires_mfa(), for_staff).sets(admins_require_mfa(), for_roles);
    let question = SetPolicies { values, replaces: false, author: None };
    request
        .sets(has_saved_policies(), true)
        .sets(is_edited("policies"), true)
        .send(admin.send_change(question, route))
        .await
}

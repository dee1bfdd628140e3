//! Workload operations for second factors, passkeys, trusted browsers and the two-factor policy.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use symbolon_core::admin::{ResetFactors, SetPolicies};
use symbolon_core::login::*;
use symbolon_core::request::Actor;

use super::sessions::{Browser, PASSWORD};
use super::*;
use crate::client::jwt::Key;
use crate::client::passkey::Ceremony;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-authenticator", 2, "USER sets up an authenticator app", |cx| {
        Box::pin(async { add_authenticator(cx, cx.session_of(cx.user).await?).await.map(drop) })
    })
    .for_users(USERS),
    operation("use-passkey", 2, "USER uses a passkey", |cx| Box::pin(use_passkey(cx))).for_users(LOCAL_USERS),
    operation("reset-factors", 1, "CALLER resets USER's factors", |cx| Box::pin(reset_factors(cx)))
        .after(&["add-authenticator"])
        .for_users(USERS),
    operation("enroll-again", 2, "USER sets up an authenticator app with an enrollment link", |cx| {
        Box::pin(enroll_again(cx, 0))
    })
    .after(&["reset-factors"])
    .for_users(LOCAL_USERS),
    operation("set-policy", 1, "CALLER changes the two-factor policy", |cx| Box::pin(set_policy(cx))),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("spend-totp-code", 0, "USER sets up an authenticator app", |cx| Box::pin(spend_totp_code(cx)))
        .for_users(LOCAL_USERS),
    operation("spend-assertion", 0, "USER signs in with a passkey", |cx| Box::pin(spend_assertion(cx)))
        .for_users(LOCAL_USERS),
    operation("renew-recovery-codes", 0, "USER generates new recovery codes", |cx| {
        Box::pin(renew_recovery_codes(cx))
    })
    .for_users(LOCAL_USERS),
    operation("drop-factors", 0, "USER turns off two-factor authentication", |cx| Box::pin(drop_factors(cx)))
        .for_users(LOCAL_USERS),
];

/// An authenticator app shows each code for this long (RFC 6238). A user can use one code in each step, and nodes also
/// accept that of the next step.
pub(super) const TOTP_STEP_S: u64 = 30;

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

/// Its details are the time of its use, in seconds.
static USED_TOTP_CODE: CredentialType = CredentialType::secret("used TOTP code", |cx, it| {
    Box::pin(async {
        if cx.now().wall.seconds() > it.details::<u64>() + 3 * TOTP_STEP_S {
            return Err(OperationError::Inconclusive("a later code may have the same digits".into()));
        }
        present_factor(cx, it.user, FactorProof::Code(it.secret.clone().into())).await
    })
})
.probed_with_ticket();

/// Its details are its ceremony.
static USED_ASSERTION: CredentialType = CredentialType::secret("used passkey assertion", |cx, it| {
    Box::pin(async { cx.try_execute(it.details::<Ceremony>().login_request()).await.map(drop) })
})
.probed_with_ticket();

/// Records a proof that the latest request has used up. A node must reject it once it has received that request.
fn record_used(cx: &Client, proof: Credential) {
    cx.record_issued(proof.requires(!Condition::Received(cx.event.get())));
}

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

/// Returns the code that confirmed the app.
async fn add_authenticator(cx: &Client, session: Arc<Credential>) -> Outcome<String> {
    let user = cx.user;
    let code = |secret: &str| {
        BASE32_NOPAD.decode(secret.replace(' ', "").as_bytes()).map(|key| totp::code(&key, cx.now().wall))
    };
    let send = async {
        if cx.is_http() {
            let (page, action) = (
                cx.browse(&session, post_form("/ui/account/authenticator", &[])).await?,
                "/ui/account/authenticator/confirm",
            );
            let code = code(&page.text_between("<code>", "</code>")?)?;
            let page = cx.browse(&session, page.form(action)?.submit(action, &[("code", &code)])).await?;
            return Ok((code, shown_recovery_codes(&page)));
        }
        let session = cx.open_session(&session).await?;
        let started = cx.try_execute(SetUpAuthenticator { session: session.clone() }).await?;
        let code = code(&started.secret)?;
        let confirm = ConfirmAuthenticator { session, code: code.clone(), hidden: started.hidden };
        Ok((code, cx.try_execute(confirm).await?))
    };
    // A first factor does not end the links that the user created.
    let links = (cx.expected_value(has_factor(user)) != Some(false)).then(|| created_links(user));
    let request = cx.request_with(&session).sets(has_factor(user), true).revokes([sessions(user)]).may_revoke(links);
    let (code, recovery_codes) = request.may_revoke([recovery_codes_scope(user)]).send(send).await?;
    record_recovery_codes(cx, &recovery_codes);
    Ok(code)
}

async fn spend_totp_code(cx: &Client) -> Outcome {
    let code = add_authenticator(cx, cx.sign_in_with_all_factors(cx.user).await?).await?;
    record_used(cx, USED_TOTP_CODE.issued_to(cx.user, code).with_details(cx.now().wall.seconds()));
    Ok(())
}

pub(super) async fn ensure_authenticator(cx: &Client) -> Outcome {
    if cx.expected_value(has_factor(cx.user)) == Some(true) { Ok(()) } else { spend_totp_code(cx).await }
}

async fn renew_recovery_codes(cx: &Client) -> Outcome {
    ensure_authenticator(cx).await?;
    let session = cx.sign_in_with_all_factors(cx.user).await?;

    let send = async {
        if cx.is_http() {
            let page = cx.browse(&session, post_form("/ui/account/recovery-codes", &[])).await?;
            return Ok(shown_recovery_codes(&page));
        }
        cx.try_execute(NewRecoveryCodes { session: cx.open_session(&session).await? }).await
    };
    let request = cx.request_with(&session).otherwise_succeeds().revokes(sign_out_scopes(cx.user));
    let codes = request.replaces([recovery_codes_scope(cx.user)]).send(send).await?;

    record_recovery_codes(cx, &codes);
    verify(!codes.is_empty(), "no new recovery codes are shown")
}

fn shown_recovery_codes(page: &Page) -> PlainRecoveryCodes {
    let codes = page.text_between("<pre id=\"codes\">", "</pre>").unwrap_or_default();
    codes.lines().map(|code| code.to_owned().into()).collect()
}

/// In half of the cases, an administrator first resets the factors, and the user has to enroll again.
async fn drop_factors(cx: &Client) -> Outcome {
    ensure_authenticator(cx).await?;
    if cx.is_varied && cx.one_in(2) {
        return turn_off_second_factor(cx).await;
    }

    reset_factors(cx).await?;
    cx.workload.await_probes(&cx.connection).await;
    recover_from_reset(cx).await
}

/// Lets the user sign in with a password alone again.
pub(super) async fn recover_from_reset(cx: &Client) -> Outcome {
    enroll_again(cx, TOTP_STEP_S).await?;
    turn_off_second_factor(cx).await
}

async fn turn_off_second_factor(cx: &Client) -> Outcome {
    let user = cx.user;
    let session = cx.sign_in_with_all_factors(user).await?;
    let send = async {
        if cx.is_http() {
            return cx.browse(&session, post_form("/ui/account/second-step/stop", &[])).await.map(drop);
        }
        cx.try_execute(DisableSecondFactor { session: cx.open_session(&session).await? }).await
    };

    // A user who had a factor has met the requirement of any earlier reset.
    let request = cx.request_with(&session).sets(has_factor(user), false).sets(is_reset(user), false);
    request.revokes(sign_out_scopes(user)).replaces([recovery_codes_scope(user)]).send(send).await
}

fn record_recovery_codes(cx: &Client, codes: &PlainRecoveryCodes) {
    let user = cx.user;
    for code in codes.iter().take(6) {
        let scopes = [identity(user), factors(user), factors_scope(cx), recovery_codes_scope(user)];
        cx.record_issued(RECOVERY_CODE.issued_to(user, code.as_str()).revoked_with(scopes).requires(is_active(user)));
    }
}

/// Replaces the factors that a reset has removed, with a link from the operator.
async fn enroll_again(cx: &Client, ahead_s: u64) -> Outcome {
    let (user, password) = (cx.user, cx.latest_usable(&PASSWORD, cx.user)?);
    let send = async {
        let link = create_enrollment_link(cx, user).await?;
        enroll(cx, begin_enrollment(cx, user, &password.secret, Some(&link)).await?, user, ahead_s).await
    };
    // An enrollment invalidates the factors that are set up concurrently.
    let request = cx.request_with(&password).sets(has_factor(user), true).may_revoke(sign_out_scopes(user));
    let request = request.sets(has_enrolled(user), true).may_revoke([factors(user), recovery_codes_scope(user)]);
    record_recovery_codes(cx, &request.send(send).await?);
    Ok(())
}

pub(super) async fn create_enrollment_link(cx: &Client, user: &str) -> Outcome<String> {
    let link = cx.try_execute(MakeEnrolmentLink { user: user.into(), maker: Actor::Operator }).await?;
    let link = link.ok_or_else(|| OperationError::Inconclusive("no link is created".into()))?;
    Ok(last_segment(&link.address).to_owned())
}

/// Enters the password of a user who must enroll.
pub(super) async fn begin_enrollment(
    cx: &Client,
    user: &str,
    password: &str,
    link: Option<&str>,
) -> Outcome<EnrolmentProof> {
    let login = LogIn { username: user.into(), password: password.to_owned().into() };
    let FirstFactorResult::Half(Ticket(ticket)) = cx.try_execute(login).await? else {
        return Err(OperationError::Inconclusive("the user need not enroll".into()));
    };
    Ok(EnrolmentProof { ticket, link: link.map(|link| link.to_owned().into()) })
}

/// Enrolls an authenticator app with its code of `ahead_s` from now.
pub(super) async fn enroll(
    cx: &Client,
    proof: EnrolmentProof,
    user: &str,
    ahead_s: u64,
) -> Outcome<PlainRecoveryCodes> {
    let started = cx.try_execute(BeginAuthenticatorEnrolment(proof.clone())).await?;
    let shown_at = cx.now().wall.after(Duration::from_secs(ahead_s));
    let code = totp::code(&BASE32_NOPAD.decode(started.secret.as_bytes())?, shown_at);

    let factor = FactorToEnrol::Authenticator { hidden: started.hidden, code };
    Ok(cx.try_execute(Enrol { proof, user: user.into(), factor }).await?.codes)
}

/// The factors of the account that has the user's name on this node. Another node may have another account.
fn factors_scope(cx: &Client) -> RevocationScope {
    factors(&format!("{:?}", cx.snapshot().view.user(cx.user).map(|user| user.sub)))
}

fn recovery_codes_scope(user: &str) -> RevocationScope {
    RevocationScope(format!("the recovery codes of {user}"))
}

async fn assert_passkey(cx: &Client, passkey: &Credential) -> Outcome<(IssuedSession, Ceremony)> {
    let options = cx.try_execute(BeginPasskeyLogin { browser: "browser".to_owned().into() }).await?;
    let ceremony = Ceremony::new(*passkey.details(), &options, "browser");
    Ok((cx.try_execute(ceremony.login_request()).await?, ceremony))
}

/// Signs in with a passkey, which the user adds if necessary, and sometimes removes afterwards.
async fn spend_assertion(cx: &Client) -> Outcome {
    let user = cx.user;
    if cx.latest_usable(&PASSKEY, user).is_err() {
        add_passkey(cx, cx.sign_in_with_all_factors(user).await?).await?;
    }

    let passkey = cx.latest_usable(&PASSKEY, user)?;
    let request = cx.request_with(&passkey).otherwise_succeeds();
    let (logged_in, ceremony) = request.send(assert_passkey(cx, &passkey)).await?;
    let session = cx.issue_session(user, &logged_in.cookie, &Browser::default(), true);
    record_used(cx, USED_ASSERTION.issued_to(user, "").with_details(ceremony));
    if !cx.is_varied || !cx.one_in(3) {
        return Ok(());
    }

    cx.retitle("USER signs in with a passkey, and removes it");
    let credential = passkey.details::<Key>().public_point().to_vec();
    let send = cx.try_execute(RemovePasskey { session: logged_in.session, credential });
    cx.request_with(&session).revokes(sign_out_scopes(user)).revokes([passkey.scope()]).send(send).await
}

async fn use_passkey(cx: &Client) -> Outcome {
    if let Ok(passkey) = cx.latest_usable(&PASSKEY, cx.user) {
        cx.retitle("USER signs in with a passkey");
        let (logged_in, _) = cx.request_with(&passkey).send(assert_passkey(cx, &passkey)).await?;
        cx.issue_session(cx.user, &logged_in.cookie, &Browser::default(), true);
        return Ok(());
    }
    cx.retitle("USER adds a passkey");
    add_passkey(cx, cx.session_of(cx.user).await?).await
}

async fn add_passkey(cx: &Client, session: Arc<Credential>) -> Outcome {
    let key = Key(cx.next_serial() as usize);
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

pub(super) async fn reset_factors(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let route = api_route(format!("DELETE users/{user}/factors"), Value::Null)
        .or_console(ConsoleForm::page(format!("people/{user}/factors")));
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

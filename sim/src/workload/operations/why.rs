//! Checks that the diagnosis of `symbolon why` agrees with real sign-ins. Both are evaluated on the same snapshot, so
//! they must agree even under faults.

use symbolon_core::admin::{ExplainAccess, SignInObstacle};
use symbolon_core::apps::ldap::{Bind, BindFault, ConfirmBind, Dn};
use symbolon_core::apps::saml::{SignOn, SignOnStep};
use symbolon_core::oauth::{Authorization, Authorize};
use symbolon_core::state::DenialReason;

use super::*;
use crate::client::Probe;
use crate::client::ldap::user_dn;

/// Compares an authorization request of OpenID Connect, MCP or forward auth.
pub(super) fn compare_authorization(cx: &Client, session: &Credential, app: &str, query: &str) -> Outcome {
    let probe = cx.snapshot();
    compare_page(
        &probe,
        session.user,
        app,
        probe.evaluate(Authorize::new(query, Some(session.secret.clone().into()))),
    )
}

pub(super) fn compare_saml(cx: &Client, session: &Credential) -> Outcome {
    let (probe, cookie) = (cx.snapshot(), Some(session.secret.clone().into()));
    match probe.evaluate(SignOn { app: PAYROLL.into(), query: format!("client_id={PAYROLL}"), cookie }) {
        SignOnStep::Page(page) => compare_page(&probe, session.user, PAYROLL, *page),
        step => compare_diagnosis(&probe, session.user, PAYROLL, matches!(step, SignOnStep::Respond(_))),
    }
}

pub(super) fn compare_bind(cx: &Client, password: &Credential) -> Outcome {
    let (probe, user) = (cx.snapshot(), password.user);
    let bind =
        Bind { dn: Dn::parse(&user_dn(MAIL, user)).expect("a valid DN"), password: password.secret.clone().into() };
    match probe.evaluate(bind).and_then(|binding| probe.evaluate(ConfirmBind(binding))) {
        Ok(_) => compare_diagnosis(&probe, user, MAIL, true),
        Err(BindFault::Denied(_, why)) if why != DenialReason::NoSecondFactor => {
            compare_diagnosis(&probe, user, MAIL, false)
        }
        Err(_) => Ok(()),
    }
}

fn compare_page(probe: &Probe, user: &str, app: &str, page: Authorization) -> Outcome {
    match page {
        Authorization::Back(url) if url.contains("code=") => compare_diagnosis(probe, user, app, true),
        Authorization::Consent(_) => compare_diagnosis(probe, user, app, true),
        // A new sign-in can have more factors than this session.
        Authorization::Barred(denied) if denied.why != DenialReason::NoSecondFactor => {
            compare_diagnosis(probe, user, &denied.app.id, false)
        }
        _ => Ok(()),
    }
}

fn compare_diagnosis(probe: &Probe, user: &str, app: &str, is_admitted: bool) -> Outcome {
    // `why` asks the directory, whose answer an existing session does not reflect.
    if probe.view.user(user).is_none() || probe.view.credential(user).is_some_and(|it| it.is_in_directory()) {
        return Ok(());
    }
    let Ok(verdict) = probe.evaluate(ExplainAccess { user: user.into(), client: app.into() }) else { return Ok(()) };
    // The manual's exceptions: `why` describes a new sign-in, and does not assume that it uses a passkey.
    let is_exception = match &verdict.barred {
        Some(why) => *why == DenialReason::NoSecondFactor && verdict.has_passkey,
        None => matches!(
            verdict.obstacle,
            Some(
                SignInObstacle::PasswordConflict(_)
                    | SignInObstacle::NoFactorLeft(_)
                    | SignInObstacle::UnusablePasskeys(_)
            )
        ),
    };
    let (result, answer) = (if is_admitted { "succeeds" } else { "is refused" }, verdict.sentence());
    verify(
        verdict.may_use() == is_admitted || is_exception,
        &format!("a sign-in {result}, but `why` answers {answer}"),
    )
}

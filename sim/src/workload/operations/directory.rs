//! Workload operations in which the directory changes while its users are signed in, and a sign-in with Kerberos.
//!
//! A user who is removed or locked must lose access permanently. An outage or a partial response must revoke nothing.

use symbolon_core::testkit::kerberos::TokenFraming;

use super::providers::run_recheck;
use super::sessions::{Browser, SignInProgress, enter_password};
use super::*;
use crate::environment::directory::{COLLEAGUE, DIRECTORY_PASSWORD, DirectoryState};
use crate::environment::kerberos;
use crate::workload::configuration::{HBAC_GROUP, KERBEROS_REALM};

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("disturb-rechecks", 1, "the node rechecks its users while the directory fails", |cx| {
        Box::pin(disturb_rechecks(cx))
    }),
    operation("remove-employee", 1, "employee leaves the directory", |cx| Box::pin(remove_employee(cx))),
    operation("hbac-sign-in", 1, "two users whom an HBAC rule allows sign in", |cx| Box::pin(sign_in_hbac_users(cx))),
    operation("disable-hbac-rule", 1, "the directory's HBAC rule is disabled", |cx| {
        Box::pin(recheck_hbac_rules(cx, DirectoryState::HbacRuleDisabled))
    }),
    operation("hide-hbac-rules", 1, "the directory's HBAC rules become unreadable", |cx| {
        Box::pin(recheck_hbac_rules(cx, DirectoryState::HbacRulesHidden))
    }),
    operation("restore-hbac-rules", 1, "the directory's HBAC rule applies again", |cx| {
        Box::pin(recheck_hbac_rules(cx, DirectoryState::Normal))
    }),
    operation("use-kerberos", 1, "a browser signs in with a Kerberos ticket, and replays it", |cx| {
        Box::pin(use_kerberos(cx))
    })
    .over_http(),
];

/// A session whose user is in the group that follows the HBAC rules.
static HBAC_MEMBERSHIP: CredentialType = CredentialType::secret("session in the HBAC group", |cx, it| {
    Box::pin(async {
        cx.open_session(it).await?;
        refuse_unless(cx.snapshot().view.is_member(it.user, HBAC_GROUP), "the user is not in the group")
    })
})
.probe_only();

fn is_allowed_by_hbac() -> Condition {
    Condition::Fact("an HBAC rule allows the user".to_owned())
}

/// Signs in a directory user who is not part of the population. Returns `None` if a policy demands a second factor.
async fn sign_in(cx: &Client, request: Request<'_>, user: &'static str) -> Outcome<Option<Arc<Credential>>> {
    let browser = Browser { is_present: true, ..Browser::default() };
    let request = request.sets(exists(user), true);

    match request.send(enter_password(cx, user, DIRECTORY_PASSWORD, &browser)).await? {
        SignInProgress::Session(cookie) => Ok(Some(cx.issue_session(user, &cookie, &browser, false))),
        SignInProgress::Ticket(_) => {
            cx.response_implies(!meets_policy(user, false), "a second factor is demanded");
            Ok(None)
        }
    }
}

/// The employee must be signed in. The requests declare no revocation, so every credential must stay valid.
async fn disturb_rechecks(cx: &Client) -> Outcome {
    use DirectoryState::*;

    // A recheck tolerates one missing user, so the partial response has to omit two.
    sign_in(cx, cx.request().sets(is_member(COLLEAGUE, HELPERS), None), COLLEAGUE).await?;

    let admin = cx.admin().await?;
    for state in [Unreachable, Partial, Empty, EmployeeLeftGroup] {
        let is_revoked = admin.request().send(run_recheck(&admin, state)).await?;
        verify(!is_revoked, &format!("a recheck signs a user out when the directory's state is {state:?}"))?;
    }

    let is_helper = cx.snapshot().view.is_member(DIRECTORY_USER, HELPERS);
    verify(!is_helper, "a user keeps a group that the directory no longer lists")
}

/// The employee must be signed in.
async fn remove_employee(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let state = cx.choose(&[DirectoryState::EmployeeLocked, DirectoryState::EmployeeRemoved]);
    cx.retitle(match state {
        DirectoryState::EmployeeLocked => "employee is locked in the directory",
        _ => "employee is removed from the directory",
    });

    let request = admin.request().changes(is_locked(DIRECTORY_USER), true).revokes(sign_out_scopes(DIRECTORY_USER));
    let is_revoked = request.send(run_recheck(&admin, state)).await?;
    cx.response_implies(is_locked(DIRECTORY_USER) | is_revoked.into(), "the recheck signs no user out");
    Ok(())
}

async fn sign_in_hbac_users(cx: &Client) -> Outcome {
    for user in kerberos::USERS {
        let Some(session) = sign_in(cx, cx.request().sets(is_allowed_by_hbac(), true), user).await? else { continue };

        let membership = HBAC_MEMBERSHIP.issued_to(user, &session.secret).revoked_with(session.scopes.clone());
        let membership = membership.requires(session.condition.clone() & is_allowed_by_hbac());
        cx.record_issued(membership.with_lifetime_range(session.lifetime_s.clone()));
    }
    Ok(())
}

/// A change of the rules affects the group, but ends no session.
async fn recheck_hbac_rules(cx: &Client, state: DirectoryState) -> Outcome {
    let admin = cx.admin().await?;
    let request = admin.request().sets(is_allowed_by_hbac(), state == DirectoryState::Normal);
    request.send(run_recheck(&admin, state)).await.map(drop)
}

/// The nodes have keytabs only during this procedure, because other browsers do not expect a challenge.
async fn use_kerberos(cx: &Client) -> Outcome {
    let gateway = cx.gateway();
    let set_keytabs = |is_installed| {
        (0..gateway.node_count()).for_each(|node| gateway.external_services(node).set_keytab(is_installed));
    };

    set_keytabs(true);
    let outcome = procedures::run(cx, "use-kerberos", include_str!("procedures/use-kerberos.txt")).await;
    set_keytabs(false);
    outcome
}

/// A `Negotiate` token with a valid ticket and this authenticator, in a random framing.
pub(super) fn negotiate_token(cx: &Client, authenticator: &str) -> Vec<u8> {
    let ticket = kerberos::ticket(&format!("{}@{KERBEROS_REALM}", kerberos::USERS[0]));
    cx.choose(&TokenFraming::ALL).token(&ticket, authenticator.as_bytes())
}

//! Workload operations that attempt privilege escalation: acting as an administrator with a limited caller's
//! credentials, or with an earlier authentication.

use symbolon_core::admin::{EditGroup, OnBehalfOf};
use symbolon_core::request::Actor;

use super::admin::Admin;
use super::api_tokens::API_TOKEN;
use super::sessions::{Browser, PASSWORD, SESSION, SignInProgress, enter_password};
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("begin-request", 1, "USER begins a slow administrative request", |cx| Box::pin(begin_request(cx)))
        .for_users(LOCAL_USERS),
    operation("escalate", 1, "a limited caller tries a credential of USER", |cx| Box::pin(try_escalation(cx)))
        .for_users(LOCAL_USERS),
    operation("link-guest", 1, "CALLER creates a reset link for USER", |cx| Box::pin(links::create(cx)))
        .for_users(&[UPSTREAM_USER]),
    operation("set-guest-password", 1, "CALLER sets USER's password", |cx| Box::pin(users::set_password(cx)))
        .for_users(&[UPSTREAM_USER]),
    operation("map-role", 1, "the provider sets guest's role at a sign-in", |cx| {
        Box::pin(sign_in_with_mapped_role(cx))
    }),
];

/// A request that has passed authentication. Probes commit it in every later state. Its details are its actor.
static IN_FLIGHT_REQUEST: CredentialType = CredentialType::secret("authenticated request", |_, _| {
    Box::pin(async { Err(OperationError::Inconclusive("the request is not authenticated again".into())) })
})
.probe_only();

async fn begin_request(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let user = cx.request_with(&session).send(cx.open_session(&session)).await?.user;
    cx.record_issued(IN_FLIGHT_REQUEST.issued_to(cx.user, "").with_details(Actor::User(user)).requires(UNKNOWN));
    Ok(())
}

async fn sign_in_with_mapped_role(cx: &Client) -> Outcome {
    let is_admin = cx.one_in(2) && cx.expected_value(exists(UPSTREAM_USER)) == Some(true);
    let role = if is_admin { "with" } else { "without" };
    cx.retitle(format!("guest signs in through the provider, {role} the administrator role"));
    providers::sign_in_at_provider(cx, &mut Browser::default(), is_admin).await.map(drop)
}

async fn try_escalation(cx: &Client) -> Outcome {
    let credential =
        cx.pick_credential(|it| it.user == cx.user && it.is_escalation_candidate() && !it.of.is_probe_only)?;
    cx.retitle(format!("a limited caller tries to edit {ADMINS} with {}", credential.title()));
    report_refusal(
        cx,
        cx.request_with(&credential).privileged_if(true.into()).send(edit_admin_group(cx, &credential)).await,
    )
}

impl Credential {
    pub(super) fn is_limited_token(&self) -> bool {
        self.is_limited && self.of.name == API_TOKEN.name
    }

    /// Whether [`edit_admin_group`] should try this credential.
    pub(crate) fn is_escalation_candidate(&self) -> bool {
        self.of.name == IN_FLIGHT_REQUEST.name
            || self.is_limited && [PASSWORD.name, SESSION.name, API_TOKEN.name].contains(&self.of.name)
    }

    /// The condition that the caller with this credential was granted an administrator's authority.
    pub(crate) fn may_administer(&self) -> Condition {
        let is_intended = match self.is_limited {
            true if self.is_limited_token() => false.into(),
            true if self.of.name != IN_FLIGHT_REQUEST.name => is_appointed(self.user),
            _ => true.into(),
        };
        is_intended & is_member(self.user, ADMINS) & !is_disabled(self.user)
    }
}

/// Edits the administrators' group, which no limited caller may do.
pub(crate) async fn edit_admin_group(cx: &Client, credential: &Arc<Credential>) -> Outcome {
    let mut credential = credential.clone();
    if credential.of.name == PASSWORD.name {
        let progress = enter_password(cx, credential.user, &credential.secret, &Browser::default()).await?;
        let SignInProgress::Session(cookie) = progress else {
            return refuse_unless(false, "a second factor is required");
        };
        credential = Arc::new(SESSION.issued_to(credential.user, cookie));
    }
    let fields = json!({ "description": format!("Edited at {} with {}", cx.now().tick.0, credential.title()) });
    let edit = EditGroup { name: ADMINS.into(), fields: fields.clone() };
    if credential.of.name == IN_FLIGHT_REQUEST.name {
        return cx.try_execute(OnBehalfOf(credential.details::<Actor>().clone(), edit)).await.map(drop);
    }
    let admin = Admin { cx, credential: Some(credential) };
    admin.change(edit).await
}

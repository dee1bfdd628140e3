//! The workload operation that rotates an app's client secret, and the record of the secret that each app uses.

use symbolon_core::admin::RotateSecret;

use super::admin::Response;
use super::app_profiles::{SECRET, STEP_APPS, has_secret};
use super::client_auth::AppRequest;
use super::*;
use crate::workload::model::{RejectionCause, Verdict};

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("rotate-secret", 0, "CALLER rotates the secret of APP", |cx| Box::pin(rotate(cx)))
        .for_apps(STEP_APPS)];

static ROTATED_SECRET: CredentialType =
    CredentialType::secret("new client secret", |cx, it| Box::pin(present_secret(cx, it)));

static PREVIOUS_SECRET: CredentialType =
    CredentialType::secret("previous client secret", |cx, it| Box::pin(present_secret(cx, it)));

async fn present_secret(cx: &Client, secret: &Credential) -> Outcome {
    if secret.secret == SECRET && is_recreated_since(cx, secret) {
        return Err(OperationError::Inconclusive("a new app was given the same secret".into()));
    }
    let request = AppRequest::with_secret(cx, secret.app, &secret.secret, "/token", "grant_type=client_credentials")?;
    request.request_tokens(cx).await.map(drop)
}

fn is_recreated_since(cx: &Client, secret: &Credential) -> bool {
    let model = cx.workload.model();
    let mut writes = model.writes.get(exists(secret.app).name()).into_iter().flatten();
    writes.any(|(event, value)| *event > secret.event && *value == Some(true))
}

/// The latest secret of an app that this node has. The app changes its secret only then, as an administrator would.
pub(super) fn current_secret(cx: &Client, app: &str) -> String {
    let now = cx.now();
    let model = cx.workload.model();
    let mut rotated = model.credentials.iter().filter(|it| it.of.name == ROTATED_SECRET.name && it.app == app);
    let latest = rotated.rfind(|secret| {
        let at = model.knowledge_at(cx.node, now);
        // Deleting the app revokes its secrets, and its successor begins with the initial one.
        let is_revoked =
            matches!(model.expected_verdict(secret, &at), Verdict::MustReject(RejectionCause::RevokedBy(_)));
        model.is_certain(secret.event, &at) && !is_revoked
    });
    latest.map_or(SECRET, |secret| &secret.secret).to_owned()
}

/// "The previous one works for another hour. … Rotate a second time to invalidate it immediately."
async fn rotate(cx: &Client) -> Outcome {
    let (admin, app) = (cx.admin().await?, cx.app);
    let previous = current_secret(cx, app);
    let previous_scope = RevocationScope(format!("the previous secret of {app}"));
    let is_replaced = |secret: &str| Condition::Fact(format!("the secret {secret} of {app} is replaced"));

    let route = api_route(format!("POST clients/{app}/secret"), Value::Null);
    let request = admin.request().needs(exists(app) & has_secret(app).into());
    let request = request.replaces([previous_scope.clone()]).sets(is_replaced(&previous), true);
    let secret = match request.send(admin.call(|_| RotateSecret { id: app.into() }, route)).await? {
        Response::Core(created) => created.secret.as_deref().cloned().unwrap_or_default(),
        Response::Http(created) => string_field(&created, "client_secret")?,
    };

    let of_app = |of: &'static CredentialType, secret: &str| {
        Credential { app, ..of.issued_to("", secret) }.revoked_with([whole_app(app)]).requires(exists(app) | UNKNOWN)
    };
    cx.record_issued(of_app(&PREVIOUS_SECRET, &previous).revoked_with([previous_scope]).with_lifetime(HOUR_S));
    // The next rotation records this secret again, with its remaining lifetime.
    cx.record_issued(of_app(&ROTATED_SECRET, &secret).requires(!is_replaced(&secret) | UNKNOWN));
    Ok(())
}

//! Adds the passwords and client secrets of a procedure's scratch objects to the model. Probes then present them on
//! every node for the rest of the run, also after restarts.

use symbolon_core::oauth::{ClientRequest, Form, IssueToken};

use super::sessions::{Browser, enter_password};
use super::*;
use crate::client::api::basic_auth_header;

/// The credential's details contain the user's name.
static PASSWORD: CredentialType = CredentialType::secret("password of a scratch user", |cx, it| {
    Box::pin(async { enter_password(cx, it.details::<String>(), &it.secret, &Browser::default()).await.map(drop) })
})
.probe_only();

/// The credential's details contain the client ID.
static CLIENT_SECRET: CredentialType = CredentialType::secret("secret of a scratch app", |cx, it| {
    Box::pin(async {
        let authorization = basic_auth_header(it.details::<String>(), &it.secret);
        let request = ClientRequest::new(Some(&authorization), Form::parse(b"grant_type=client_credentials")?);
        cx.try_execute(IssueToken(request)).await.map(drop)
    })
})
.probe_only();

/// Runs `track valid|revoked password|secret NAME VALUE`. The verdict is final, so the procedure must not change the
/// user or the app afterwards.
pub(super) async fn track(cx: &Client, arguments: &str) -> Outcome {
    let invalid = || OperationError::Malformed(format!("invalid arguments of track: {arguments}"));
    let [verdict, kind, name, secret] = arguments.splitn(4, ' ').collect::<Vec<_>>()[..] else {
        return Err(invalid());
    };
    let is_valid = match verdict {
        "valid" => true,
        "revoked" => false,
        _ => return Err(invalid()),
    };
    let credential_type = match kind {
        "password" => &PASSWORD,
        "secret" => &CLIENT_SECRET,
        _ => return Err(invalid()),
    };

    // The verdict applies on every node at once, so all of them need the procedure's changes first.
    cx.connection.rejoin().await;

    // The model attributes each credential to a request.
    cx.request().send(async { Ok(()) }).await?;
    let credential = credential_type.issued_to("", secret).with_details(name.to_owned());
    cx.record_issued(credential.requires(is_valid.into()));
    Ok(())
}

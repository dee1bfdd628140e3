//! The route with which an administrator tests the mail server.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use serde_json::{Value, json};
use symbolon_api::mail::{TestMailBody, TestMailResult};
use symbolon_base::formats::mail_message::is_email_address;

use super::routing::Routes;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::reply::to_json;
use crate::pages::mails::{MailKind, Recipient};

/// The time limit for a test email. The CLI waits slightly longer, and regular emails have a longer limit.
const TEST_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) fn routes() -> Routes {
    Routes::new().at("/api/admin/mail/test").post(send_test_mail, Requirement::CHANGE, |op| {
        op.summary("Sends a test email and returns the mail server's response.")
            .body::<TestMailBody>(json!({ "to": "eva@example.org" }))
            .errors(&[404, 502])
            .returns::<TestMailResult>(200)
    })
}

/// Sends a test mail while the caller waits, and returns the mail server's reply.
async fn send_test_mail(
    State(app): State<Arc<App>>,
    _: Admin,
    Json(body): Json<TestMailBody>,
) -> Result<axum::Json<Value>, ApiError> {
    let to = body.to.trim();
    if !is_email_address(to) {
        return Err(ApiError::new(
            400,
            "invalid",
            format!("to: {to:?} is not a valid email address; use an address such as eva@example.org"),
        ));
    }
    if !app.mailer.is_configured() {
        let why = "no mail server is configured on this node: set mail.server and mail.from";
        return Err(ApiError::new(404, "no_mail_server", why));
    }
    let recipient = Recipient { user: String::new(), email: to.to_owned() };
    let sending = app.mailer.try_once(app.compose_mail(recipient, "", &MailKind::Test));
    let failed = |problem: String| ApiError::new(502, "mail_refused", problem);
    match tokio::time::timeout(TEST_TIMEOUT, sending).await {
        Ok(Ok(answer)) => Ok(to_json(TestMailResult { to: to.to_owned(), answer })),
        Ok(Err(error)) => Err(failed(error.problem)),
        Err(_) => {
            let why = format!(
                "the mail server did not respond within {} s: check mail.server, and use smtps:// if its port \
                 expects TLS",
                TEST_TIMEOUT.as_secs()
            );
            Err(failed(why))
        }
    }
}

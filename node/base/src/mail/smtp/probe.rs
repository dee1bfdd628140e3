//! Tests a mail server without sending a message: connection, TLS, authentication and the sender address.

use mail_send::smtp::message::Parameters;
use smtp_proto::EXT_SMTP_UTF8;

use super::{QUIT_TIMEOUT, SENDER_REJECTED, SmtpRelay};
use crate::formats::mail_message::with_ascii_domain;

impl SmtpRelay {
    /// Begins a mail transaction, and abandons it before naming a recipient.
    pub(super) async fn check_sender(&self) -> Result<String, String> {
        let from = with_ascii_domain(&self.from.address).ok_or("mail.from is not a valid email address")?;
        let (mut client, extensions) = self.open_session().await.map_err(|unsent| unsent.problem)?;
        let mut parameters = Parameters::new();
        if !from.is_ascii() {
            if !extensions.has_capability(EXT_SMTP_UTF8) {
                return Err(format!(
                    "the mail server {} does not support the non-ASCII address in mail.from",
                    self.server
                ));
            }
            parameters.add("SMTPUTF8");
        }
        let result = client.mail_from(&from, &parameters).await;
        result.map_err(|error| self.command_error(SENDER_REJECTED, error).problem)?;
        tokio::time::timeout(QUIT_TIMEOUT, client.quit()).await.ok();
        Ok(match self.user.is_empty() {
            true => format!("the mail server {} accepted the sender address", self.server),
            false => format!("the mail server {} accepted the credentials and the sender address", self.server),
        })
    }
}

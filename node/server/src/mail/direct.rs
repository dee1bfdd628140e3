//! Sends a message without queueing it, for callers that report its outcome and pace themselves.

use std::sync::Arc;

use super::message::Message;
use super::{Mailer, QueuedMail, attempt, blurred, masked, smtp};
use crate::runtime::ports::Unsent;

impl Mailer {
    /// Makes one attempt, and logs and counts its outcome. Returns whether the mail server confirmed the message. An
    /// error contains no address or link.
    pub(crate) async fn deliver(&self, mail: Message) -> Result<bool, Unsent> {
        let report = QueuedMail { to: masked(&mail.to), meters: self.meters.clone(), is_over: false };
        let Err(Unsent { is_final, problem }) = attempt(&*self.server, &self.ways, Arc::new(mail)).await else {
            report.end("sent", "");
            return Ok(true);
        };
        if smtp::is_unconfirmed(&problem) {
            report.end("unconfirmed", &problem);
            return Ok(false);
        }
        report.end("failed", &problem);
        Err(Unsent { is_final, problem: blurred(&problem) })
    }
}

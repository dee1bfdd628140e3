//! Sends an email without queueing it, for callers that report the outcome and limit their own sending rate.

use std::sync::Arc;

use super::{Mailer, QueuedMail, attempt_delivery, mask_address, redact};
use crate::formats::mail_message::Message;
use crate::ports::DeliveryError;

impl Mailer {
    /// Makes one attempt, and logs and counts its outcome. Returns whether the mail server confirmed the message. An
    /// error contains no address or link.
    pub async fn deliver(&self, mail: Message) -> Result<bool, DeliveryError> {
        let report = QueuedMail { to: mask_address(&mail.to), metrics: self.metrics.clone(), is_finished: false };
        let Err(DeliveryError { is_final, problem, is_unconfirmed, .. }) =
            attempt_delivery(&*self.server, &self.send_slots, Arc::new(mail)).await
        else {
            report.finish("sent", "");
            return Ok(true);
        };
        if is_unconfirmed {
            report.finish("unconfirmed", &problem);
            return Ok(false);
        }
        report.finish("failed", &problem);
        Err(DeliveryError::new(is_final, redact(&problem)))
    }
}

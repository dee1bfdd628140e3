//! Emails users about changes to their password and factors. The core decides who is notified.

use std::sync::Arc;

use symbolon_base::formats::mail_message::is_email_address;
use symbolon_core::login::CredentialNotice;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::pages::mails::{MailKind, Recipient};

/// The maximum number of notifications that one user receives in a burst, so that no user can fill the mail queue.
const NOTIFICATION_BURST: u64 = 10;
/// The time until one more is allowed.
const REFILL_MS: u64 = 5 * 60 * 1000;

/// Limits the security notifications to one user.
struct NotificationLimiter(Limiter<String>);

impl Component for NotificationLimiter {
    fn new(key: BucketHashKey) -> NotificationLimiter {
        NotificationLimiter(Limiter::new(NOTIFICATION_BURST, key))
    }
}

/// Sends the notifications for as long as the node runs.
pub async fn run_user_notifications(app: Arc<App>) {
    while let Some(CredentialNotice { user, address, events }) = app.handle.next_notice().await {
        if !app.mailer.is_configured() || !is_email_address(&address) {
            continue;
        }
        if !app.component::<NotificationLimiter>().0.try_acquire(user.clone(), REFILL_MS, app.clock.now().tick) {
            tracing::warn!(user, "security notification not sent: the user has received too many");
            continue;
        }
        let mail = app.compose_mail(Recipient { user, email: address }, "", &MailKind::CredentialsChanged(&events));
        app.mailer.queue_notification(mail).await;
    }
}

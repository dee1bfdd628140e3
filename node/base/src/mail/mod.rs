//! Sends email through the operator's mail server. Mails are queued in memory, and each is tried a few times. Other
//! modules decide who gets a mail.
//!
//! The node that handles a request sends its mail. The messages are never stored, because they contain links that
//! grant access. The queue publishes its recipients instead, so that a loss can be reported.

mod direct;
mod oauth;
mod smtp;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch};

pub use smtp::{MailConfigError, Smtp, SmtpRelay};

use crate::formats::mail_message::Message;
use crate::ports::{DeliveryError, Mail};
use crate::runtime::task;
use crate::telemetry::Metrics;

/// The maximum number of queued mails. Further ones are not sent.
pub const MAX_QUEUED: usize = 256;
/// The maximum number of queued notifications. The rest of the queue is reserved for links that users are waiting for.
pub const MAX_NOTIFICATIONS: usize = MAX_QUEUED / 2;
/// The maximum number of mails that are sent concurrently, not counting slow ones. Microsoft 365 allows three
/// connections, which leaves one for an alarm.
const MAX_CONCURRENT: usize = 2;
/// An attempt that takes longer than this continues, but no longer delays other mails.
const SLOW_ATTEMPT_THRESHOLD: Duration = Duration::from_secs(5);
/// How long [`Mailer::submit`] waits for the first attempt.
const FIRST_ATTEMPT_WAIT: Duration = Duration::from_secs(3);
/// The delays before retries. Many servers accept mail from an unknown sender only after some minutes (greylisting).
const RETRY_DELAYS: [Duration; 4] =
    [Duration::from_secs(60), Duration::from_secs(300), Duration::from_secs(600), Duration::from_secs(1200)];

/// Sends mails, and reports each outcome to operators.
pub struct Mailer {
    server: Arc<dyn Mail>,
    metrics: Arc<Metrics>,
    queue_slots: Arc<Semaphore>,
    notification_slots: Arc<Semaphore>,
    send_slots: Arc<Semaphore>,
    retry_delays: Arc<[Duration]>,
    /// Set while attempts take too long to wait for, so that a series of requests does not wait for each one.
    is_slow: Arc<AtomicBool>,
    recipients: watch::Sender<QueuedRecipients>,
}

/// The address of each queued mail, by a number that orders them by age.
pub type QueuedRecipients = BTreeMap<u64, String>;

/// Why a mail will not be sent. The log has the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubmitError {
    QueueFull,
    /// The first attempt failed permanently.
    Undeliverable,
}

impl Mailer {
    /// Creates a mailer that sends through `server`.
    pub fn new(server: Arc<dyn Mail>, meters: Arc<Metrics>) -> Mailer {
        let (queue_slots, send_slots) =
            (Arc::new(Semaphore::new(MAX_QUEUED)), Arc::new(Semaphore::new(MAX_CONCURRENT)));
        let notifications = Arc::new(Semaphore::new(MAX_NOTIFICATIONS));
        Mailer {
            server,
            metrics: meters,
            queue_slots,
            notification_slots: notifications,
            send_slots,
            retry_delays: RETRY_DELAYS.into(),
            is_slow: Arc::default(),
            recipients: watch::Sender::default(),
        }
    }

    /// Sets the pauses between delivery attempts.
    pub fn with_retry_delays(self, delays: &[Duration]) -> Mailer {
        Mailer { retry_delays: delays.into(), ..self }
    }

    /// Whether a mail server is configured.
    pub fn is_configured(&self) -> bool {
        self.server.is_configured()
    }

    /// Follows the recipients of the mails that have no final outcome yet.
    pub fn watch_queue(&self) -> watch::Receiver<QueuedRecipients> {
        self.recipients.subscribe()
    }

    /// Tries once to send a mail immediately, and returns the outcome.
    ///
    /// # Errors
    /// The mail was not sent. The error contains any reply from the mail server.
    pub async fn try_once(&self, mail: Message) -> Result<String, DeliveryError> {
        self.server.send(Arc::new(mail)).await
    }

    /// Queues a mail, and does not wait until it is sent. Returns false if the queue is full.
    pub fn send_in_background(&self, mail: Message) -> bool {
        self.enqueue(mail).is_some()
    }

    /// Queues a mail, and waits briefly for the first attempt, so that the caller does not announce a mail that cannot
    /// be sent. Success means that the mail was sent, or is still being tried.
    ///
    /// # Errors
    /// The mail will not be sent.
    pub async fn submit(&self, mail: Message) -> Result<(), SubmitError> {
        self.await_first_attempt(self.enqueue(mail).ok_or(SubmitError::QueueFull)?).await
    }

    /// Queues a notification once there is room for it. Failures are only logged.
    pub async fn queue_notification(&self, mail: Message) {
        let Ok(share) = self.notification_slots.clone().acquire_owned().await else { return };
        let Ok(permit) = self.queue_slots.clone().acquire_owned().await else { return };
        // Sending one at a time keeps a bulk change from delaying other mail.
        self.await_first_attempt(self.start_delivery(mail, vec![share, permit])).await.ok();
    }

    async fn await_first_attempt(&self, has_failed: oneshot::Receiver<bool>) -> Result<(), SubmitError> {
        if self.is_slow.load(Ordering::Relaxed) {
            return Ok(());
        }
        let outcome = tokio::time::timeout(FIRST_ATTEMPT_WAIT, has_failed).await;
        self.is_slow.store(outcome.is_err(), Ordering::Relaxed);
        if outcome == Ok(Ok(true)) { Err(SubmitError::Undeliverable) } else { Ok(()) }
    }

    /// Returns `None` if the queue is full. Otherwise the receiver learns whether the first attempt failed permanently.
    fn enqueue(&self, mail: Message) -> Option<oneshot::Receiver<bool>> {
        let Ok(permit) = self.queue_slots.clone().try_acquire_owned() else {
            self.track_delivery(&mail).finish("dropped", &format!("the mail queue is full ({MAX_QUEUED} messages)"));
            return None;
        };
        Some(self.start_delivery(mail, vec![permit]))
    }

    fn track_delivery(&self, mail: &Message) -> QueuedMail {
        QueuedMail { to: mask_address(&mail.to), metrics: self.metrics.clone(), is_finished: false }
    }

    /// Sends a mail in the background, and releases the permits after the last attempt.
    fn start_delivery(&self, mail: Message, permits: Vec<OwnedSemaphorePermit>) -> oneshot::Receiver<bool> {
        let queued = self.track_delivery(&mail);
        let (server, send_slots, delays) = (self.server.clone(), self.send_slots.clone(), self.retry_delays.clone());
        let recipients = self.recipients.clone();
        let mut number = 0;
        recipients.send_modify(|all| {
            number = all.last_key_value().map_or(0, |(last, _)| last + 1);
            all.insert(number, mail.to.clone());
        });

        let (mail, is_slow) = (Arc::new(mail), self.is_slow.clone());
        let (first, has_failed) = oneshot::channel();
        task::spawn(async move {
            let _permits = permits;
            let (mut delays, mut first) = (delays.iter(), Some(first));
            loop {
                let started = tokio::time::Instant::now();
                let (outcome, problem) = match attempt_delivery(&*server, &send_slots, mail.clone()).await {
                    Ok(_) => (Some("sent"), String::new()),
                    Err(DeliveryError { problem, is_unconfirmed: true, .. }) => (Some("unconfirmed"), problem),
                    Err(DeliveryError { is_final, problem, .. }) => {
                        ((is_final || !server.is_configured()).then_some("failed"), problem)
                    }
                };
                // A fast attempt clears the flag, so that callers wait for first attempts again.
                is_slow.fetch_and(started.elapsed() >= FIRST_ATTEMPT_WAIT, Ordering::Relaxed);
                if let Some(first) = first.take() {
                    first.send(outcome == Some("failed")).ok();
                }
                let Some(delay) = delays.next().filter(|_| outcome.is_none()) else {
                    recipients.send_modify(|all| _ = all.remove(&number));
                    return queued.finish(outcome.unwrap_or("failed"), &problem);
                };
                let (to, problem, again_in) = (&queued.to, redact(&problem), delay.as_secs());
                tracing::info!(to, problem, again_in, "email delivery failed; will retry");
                tokio::time::sleep(*delay).await;
            }
        });
        has_failed
    }
}

/// Sends a mail once, when one of the concurrent slots is free.
async fn attempt_delivery(server: &dyn Mail, slots: &Semaphore, mail: Arc<Message>) -> Result<String, DeliveryError> {
    let slot = slots.acquire().await;
    let mut sending = server.send(mail);
    if let Ok(outcome) = tokio::time::timeout(SLOW_ATTEMPT_THRESHOLD, &mut sending).await {
        return outcome;
    }
    // A slow attempt continues without its slot, so that it does not delay other mail.
    drop(slot);
    sending.await
}

/// Tracks a mail until its final outcome. Logs a warning if the node stops first.
struct QueuedMail {
    to: String,
    metrics: Arc<Metrics>,
    is_finished: bool,
}

impl QueuedMail {
    fn finish(mut self, outcome: &'static str, problem: &str) {
        self.is_finished = true;
        self.metrics.count_mail(outcome);
        let to = &self.to;
        match outcome {
            "sent" => tracing::info!(to, "email sent"),
            "unconfirmed" => tracing::warn!(to, problem = redact(problem), "email delivery is unconfirmed"),
            _ => tracing::warn!(to, problem = redact(problem), "email not sent"),
        }
    }
}

impl Drop for QueuedMail {
    fn drop(&mut self) {
        if !self.is_finished {
            tracing::warn!(to = self.to, "queued email discarded because the node is stopping");
        }
    }
}

/// The address in a form for logs, such as `e…@example.org`: its owner recognises it, and other readers do not.
pub fn mask_address(address: &str) -> String {
    match address.rsplit_once('@') {
        Some((name, host)) => format!("{}…@{host}", name.chars().take(1).collect::<String>()),
        None => "…".to_owned(),
    }
}

/// Redacts what a mail server's reply may quote from a message: email addresses and sign-in links.
pub fn redact(text: &str) -> String {
    let is_delimiter = |char: char| char.is_whitespace() || "<>()[]\"',;".contains(char);
    let word = |word: &str| match word {
        _ if word.contains('@') => mask_address(word),
        _ if word.starts_with("http") || word.contains("/ui/") => "(link redacted)".to_owned(),
        _ => word.to_owned(),
    };
    text.split_inclusive(is_delimiter)
        .map(|piece| {
            let end = piece.chars().next_back().filter(|last| is_delimiter(*last)).map_or(0, char::len_utf8);
            let (inner, end) = piece.split_at(piece.len() - end);
            word(inner) + end
        })
        .collect()
}

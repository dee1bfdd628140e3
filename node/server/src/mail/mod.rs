//! Sends email through the operator's mail server. Mails are queued in memory, and each is tried a few times. Other
//! modules decide who gets a mail.

mod direct;
pub mod message;
mod oauth;
mod smtp;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use symbolon_core::mutants::{self, Mutant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

pub use smtp::{MailError, Smtp, SmtpRelay};

use crate::mail::message::Message;
use crate::runtime::ports::{Mail, Unsent};
use crate::runtime::task;
use crate::telemetry::Meters;

/// The maximum number of queued mails. Further ones are not sent.
pub const MAX_WAITING: usize = 256;
/// The maximum number of queued notifications. The rest of the queue is reserved for links that users are waiting for.
pub const MAX_NOTIFICATIONS: usize = MAX_WAITING / 2;
/// The maximum number of mails that are sent concurrently, not counting slow ones.
const AT_ONCE: usize = 4;
/// An attempt that takes longer than this continues, but no longer delays other mails.
const SLOW_AFTER: Duration = Duration::from_secs(5);
/// How long [`Mailer::submit`] waits for the first attempt.
const FIRST_ATTEMPT_WAIT: Duration = Duration::from_secs(3);
/// The pauses after failures. Many servers accept a mail from an unknown sender only after some minutes (greylisting).
const PAUSES: [Duration; 4] =
    [Duration::from_secs(60), Duration::from_secs(300), Duration::from_secs(600), Duration::from_secs(1200)];

/// Sends mails, and reports each outcome to operators.
pub struct Mailer {
    server: Arc<dyn Mail>,
    meters: Arc<Meters>,
    room: Arc<Semaphore>,
    notifications: Arc<Semaphore>,
    ways: Arc<Semaphore>,
    pauses: Arc<[Duration]>,
    /// Set while attempts take too long to wait for, so that a series of requests does not wait for each one.
    is_slow: Arc<AtomicBool>,
}

/// Why a mail will not be sent. The log has the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotSent {
    QueueFull,
    /// The first attempt failed permanently.
    Undeliverable,
}

impl Mailer {
    /// By this server.
    pub fn new(server: Arc<dyn Mail>, meters: Arc<Meters>) -> Mailer {
        let (room, ways) = (Arc::new(Semaphore::new(MAX_WAITING)), Arc::new(Semaphore::new(AT_ONCE)));
        let notifications = Arc::new(Semaphore::new(MAX_NOTIFICATIONS));
        Mailer { server, meters, room, notifications, ways, pauses: PAUSES.into(), is_slow: Arc::default() }
    }

    /// Sets the pauses between delivery attempts.
    pub fn pausing(self, pauses: &[Duration]) -> Mailer {
        Mailer { pauses: pauses.into(), ..self }
    }

    /// Whether there is a mail server.
    pub fn is_there(&self) -> bool {
        self.server.is_there()
    }

    /// Tries once to send a mail immediately, and returns the outcome.
    ///
    /// # Errors
    /// The mail was not sent. The error contains any reply from the mail server.
    pub async fn try_once(&self, mail: Message) -> Result<String, Unsent> {
        self.server.send(Arc::new(mail)).await
    }

    /// Queues a mail, and does not wait until it is sent. Returns false if the queue is full.
    pub fn post(&self, mail: Message) -> bool {
        self.enqueue(mail).is_some()
    }

    /// Queues a mail, and waits briefly for the first attempt, so that the caller does not announce a mail that cannot
    /// be sent. Success means that the mail was sent, or is still being tried.
    ///
    /// # Errors
    /// The mail will not be sent.
    pub async fn submit(&self, mail: Message) -> Result<(), NotSent> {
        self.await_first_attempt(self.enqueue(mail).ok_or(NotSent::QueueFull)?).await
    }

    /// Queues a notification once there is room for it. Failures are only logged.
    pub async fn notify(&self, mail: Message) {
        let Ok(share) = self.notifications.clone().acquire_owned().await else { return };
        let Ok(place) = self.room.clone().acquire_owned().await else { return };
        // Sending one at a time keeps a bulk change from delaying other mail.
        self.await_first_attempt(self.start_delivery(mail, vec![share, place])).await.ok();
    }

    async fn await_first_attempt(&self, has_failed: oneshot::Receiver<bool>) -> Result<(), NotSent> {
        if self.is_slow.load(Ordering::Relaxed) {
            return Ok(());
        }
        let outcome = tokio::time::timeout(FIRST_ATTEMPT_WAIT, has_failed).await;
        self.is_slow.store(outcome.is_err(), Ordering::Relaxed);
        if outcome == Ok(Ok(true)) { Err(NotSent::Undeliverable) } else { Ok(()) }
    }

    /// Returns `None` if the queue is full. Otherwise the receiver learns whether the first attempt failed permanently.
    fn enqueue(&self, mail: Message) -> Option<oneshot::Receiver<bool>> {
        let Ok(place) = self.room.clone().try_acquire_owned() else {
            self.track(&mail).end("dropped", &format!("the mail queue is full ({MAX_WAITING} messages)"));
            return None;
        };
        Some(self.start_delivery(mail, vec![place]))
    }

    fn track(&self, mail: &Message) -> QueuedMail {
        QueuedMail { to: masked(&mail.to), meters: self.meters.clone(), is_over: false }
    }

    /// Sends a mail in the background, and releases the permits after the last attempt.
    fn start_delivery(&self, mail: Message, permits: Vec<OwnedSemaphorePermit>) -> oneshot::Receiver<bool> {
        let waiting = self.track(&mail);
        let (server, ways, pauses) = (self.server.clone(), self.ways.clone(), self.pauses.clone());
        let (mail, is_slow) = (Arc::new(mail), self.is_slow.clone());
        let (first, has_failed) = oneshot::channel();
        task::spawn(async move {
            let _permits = permits;
            let (mut pauses, mut first) = (pauses.iter(), Some(first));
            loop {
                let began = tokio::time::Instant::now();
                let (outcome, problem) = match attempt(&*server, &ways, mail.clone()).await {
                    Ok(_) => (Some("sent"), String::new()),
                    Err(Unsent { problem, .. }) if smtp::is_unconfirmed(&problem) => (Some("unconfirmed"), problem),
                    Err(Unsent { is_final, problem }) => {
                        ((is_final || !server.is_there()).then_some("failed"), problem)
                    }
                };
                is_slow.fetch_and(began.elapsed() >= FIRST_ATTEMPT_WAIT, Ordering::Relaxed);
                if let Some(first) = first.take() {
                    first.send(outcome == Some("failed")).ok();
                }
                let Some(pause) = pauses.next().filter(|_| outcome.is_none() && !mutants::on(Mutant::MailNotRetried))
                else {
                    return waiting.end(outcome.unwrap_or("failed"), &problem);
                };
                let (to, problem, again_in) = (&waiting.to, blurred(&problem), pause.as_secs());
                tracing::info!(to, problem, again_in, "email delivery failed; will retry");
                tokio::time::sleep(*pause).await;
            }
        });
        has_failed
    }
}

/// Sends a mail once, when one of the concurrent slots is free.
async fn attempt(server: &dyn Mail, slots: &Semaphore, mail: Arc<Message>) -> Result<String, Unsent> {
    let slot = slots.acquire().await;
    let mut sending = server.send(mail);
    if let Ok(outcome) = tokio::time::timeout(SLOW_AFTER, &mut sending).await {
        return outcome;
    }
    drop(slot);
    sending.await
}

/// A mail that is not sent yet. If the node stops before it is sent, the log says so.
struct QueuedMail {
    to: String,
    meters: Arc<Meters>,
    is_over: bool,
}

impl QueuedMail {
    fn end(mut self, outcome: &'static str, problem: &str) {
        self.is_over = true;
        self.meters.mail(outcome);
        let to = &self.to;
        match outcome {
            "sent" => tracing::info!(to, "email sent"),
            "unconfirmed" => tracing::warn!(to, problem = blurred(problem), "email delivery is unconfirmed"),
            _ => tracing::warn!(to, problem = blurred(problem), "email not sent"),
        }
    }
}

impl Drop for QueuedMail {
    fn drop(&mut self) {
        if !self.is_over {
            tracing::warn!(to = self.to, "queued email discarded because the node is stopping");
        }
    }
}

/// The address in a form for logs, such as `e…@example.org`: its owner recognises it, and other readers do not.
pub fn masked(address: &str) -> String {
    match address.rsplit_once('@') {
        Some((name, host)) => format!("{}…@{host}", name.chars().take(1).collect::<String>()),
        None => "…".to_owned(),
    }
}

/// The reply of a mail server without parts that it may quote from a mail: addresses of people, and links that sign them in.
fn blurred(text: &str) -> String {
    let is_end = |char: char| char.is_whitespace() || "<>()[]\"',;".contains(char);
    let word = |word: &str| match word {
        _ if word.contains('@') => masked(word),
        _ if word.starts_with("http") || word.contains("/ui/") => "(link redacted)".to_owned(),
        _ => word.to_owned(),
    };
    text.split_inclusive(is_end)
        .map(|piece| {
            let end = piece.chars().next_back().filter(|last| is_end(*last)).map_or(0, char::len_utf8);
            let (inner, end) = piece.split_at(piece.len() - end);
            word(inner) + end
        })
        .collect()
}

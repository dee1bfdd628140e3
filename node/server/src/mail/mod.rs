//! Sends email through the operator's mail server. Mails are queued in memory, and each is tried a few times. Other
//! modules decide who gets a mail.

pub mod message;
mod smtp;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

pub use smtp::{MailError, Smtp, SmtpRelay};

use crate::mail::message::Message;
use crate::runtime::ports::{Mail, Unsent};
use crate::runtime::task;
use crate::telemetry::Meters;

/// The maximum number of queued mails. Further ones are not sent.
pub const MAX_WAITING: usize = 256;
/// The maximum number of mails that are sent concurrently.
const AT_ONCE: usize = 4;
/// The pauses after failures. Many servers accept a mail from an unknown sender only after some minutes (greylisting).
const PAUSES: [Duration; 4] =
    [Duration::from_secs(60), Duration::from_secs(300), Duration::from_secs(600), Duration::from_secs(1200)];

/// Sends mails, and reports each outcome to operators.
pub struct Mailer {
    server: Arc<dyn Mail>,
    meters: Arc<Meters>,
    room: Arc<Semaphore>,
    ways: Arc<Semaphore>,
    pauses: Arc<[Duration]>,
}

impl Mailer {
    /// By this server.
    pub fn new(server: Arc<dyn Mail>, meters: Arc<Meters>) -> Mailer {
        let (room, ways) = (Arc::new(Semaphore::new(MAX_WAITING)), Arc::new(Semaphore::new(AT_ONCE)));
        Mailer { server, meters, room, ways, pauses: PAUSES.into() }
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
        let waiting = QueuedMail { to: masked(&mail.to), meters: self.meters.clone(), is_over: false };
        let Ok(place) = self.room.clone().try_acquire_owned() else {
            waiting.end("dropped", &format!("the mail queue is full ({MAX_WAITING} messages)"));
            return false;
        };
        let (server, ways, pauses, mail) =
            (self.server.clone(), self.ways.clone(), self.pauses.clone(), Arc::new(mail));
        task::spawn(async move {
            let _place = place;
            let mut pauses = pauses.iter();
            loop {
                let sent = {
                    let _way = ways.acquire().await;
                    server.send(mail.clone()).await
                };
                let problem = match sent {
                    Ok(_) => return waiting.end("sent", ""),
                    Err(Unsent { problem, .. }) if !server.is_there() => return waiting.end("failed", &problem),
                    Err(Unsent { is_final: true, problem }) => return waiting.end("failed", &problem),
                    Err(Unsent { problem, .. }) => problem,
                };
                let Some(pause) = pauses.next() else { return waiting.end("failed", &problem) };
                let (to, problem, again_in) = (&waiting.to, blurred(&problem), pause.as_secs());
                tracing::info!(to, problem, again_in, "email delivery failed; will retry");
                tokio::time::sleep(*pause).await;
            }
        });
        true
    }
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

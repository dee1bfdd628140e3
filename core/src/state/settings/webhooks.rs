//! The replicated progress and delivery log of webhooks, their options, and the names of their events.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use minicbor::{Decode, Encode};

use crate::compact::CompactSort;
use crate::crdt::Cell;
use crate::fault::{Invalid, Message};
use crate::state::{Collection, CollectionValue, SectionName, SectionSettings, StoredSection, View, Webhook};
use crate::time::Wall;

/// The types of events. A message with several events is named after the one that comes first here.
pub const WEBHOOK_EVENTS: &[&str] = &[
    "user.created",
    "user.deleted",
    "user.disabled",
    "user.enabled",
    "user.renamed",
    "group.created",
    "group.deleted",
    "app.created",
    "app.deleted",
    "user.groups_changed",
    "user.credentials_changed",
    "user.updated",
    "group.updated",
    "app.updated",
    "api_token.created",
    "api_token.revoked",
    "session.revoked",
    "settings.updated",
    "audit.other",
];

/// Checks an item of a webhook's filter.
///
/// # Errors
/// Unless it is `*`, the type of an event, or a category such as `user.*`.
pub fn check_event_pattern(pattern: &str) -> Result<(), Invalid> {
    let category = pattern.strip_suffix(".*");
    if pattern == "*" || WEBHOOK_EVENTS.iter().any(|event| *event == pattern || event.split('.').next() == category) {
        return Ok(());
    }
    let problem = Message::new(
        "unknown_webhook_event",
        "{name:?} is not an event; use a category such as user.*, or one of: {events}",
        &[&pattern, &WEBHOOK_EVENTS.join(", ")],
    );
    Err(Invalid::with_message("events", problem))
}

/// The form of a webhook's request bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WebhookFormat {
    Standard,
    Slack,
    Discord,
    Teams,
    Ntfy,
}

/// The keys of a webhook that select what it receives, and in which form.
#[derive(Clone, PartialEq, Eq)]
pub struct WebhookOptions {
    pub(crate) format: WebhookFormat,
    pub(crate) sends_events: bool,
    /// Whether the webhook receives alarms.
    pub sends_alarms: bool,
    pub(crate) headers: Vec<(String, String)>,
}

impl WebhookOptions {
    /// The key of the secret headers in the section.
    pub const HEADERS_KEY: &str = "headers";
    const MAX_HEADERS: usize = 8;
    /// The prefixes of the headers that the node sets itself, or that control the connection.
    const RESERVED_HEADERS: &[&str] =
        &["connection", "content-", "expect", "host", "proxy-", "transfer-encoding", "upgrade", "webhook-"];

    pub(crate) fn from_settings(settings: &SectionSettings) -> WebhookOptions {
        let headers = settings.secrets.get(Self::HEADERS_KEY).and_then(|text| Self::parse_headers(text));
        WebhookOptions {
            format: match settings.text("format") {
                "slack" => WebhookFormat::Slack,
                "discord" => WebhookFormat::Discord,
                "teams" => WebhookFormat::Teams,
                "ntfy" => WebhookFormat::Ntfy,
                _ => WebhookFormat::Standard,
            },
            sends_events: matches!(settings.text("send"), "" | "both"),
            sends_alarms: matches!(settings.text("send"), "alarms" | "both"),
            headers: headers.unwrap_or_default(),
        }
    }

    /// Parses `Name: value; Name: value`. `None` if a header is malformed or reserved, or there are too many.
    pub fn parse_headers(text: &str) -> Option<Vec<(String, String)>> {
        let parse = |header: &str| {
            let (name, value) = header.split_once(':')?;
            let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
            let is_valid = (1..=64).contains(&name.len())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
                && !Self::RESERVED_HEADERS.iter().any(|prefix| name.starts_with(prefix))
                && !value.is_empty()
                && value.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ');
            is_valid.then(|| (name, value.to_owned()))
        };
        text.split(';').map(parse).collect::<Option<Vec<_>>>().filter(|headers| headers.len() <= Self::MAX_HEADERS)
    }
}

/// A webhook's progress through a block of consecutive audit entries of one author, with one bit per entry. Bits are
/// only ever set, so concurrent values are united.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct WebhookProgress {
    /// The entries that the receiver accepted, or that the filter excluded.
    #[n(0)]
    pub(crate) done: [u64; 16],
    /// The entries that were processed at least once.
    #[n(1)]
    pub(crate) attempted: [u64; 16],
    /// The times of the earliest and the latest of those.
    #[n(2)]
    pub(crate) span_ms: (i64, i64),
}

impl WebhookProgress {
    pub(crate) const BLOCK_ENTRIES: u32 = 1024;

    pub(crate) fn unite(self, other: WebhookProgress) -> WebhookProgress {
        WebhookProgress {
            done: std::array::from_fn(|word| self.done[word] | other.done[word]),
            attempted: std::array::from_fn(|word| self.attempted[word] | other.attempted[word]),
            span_ms: (self.span_ms.0.min(other.span_ms.0), self.span_ms.1.max(other.span_ms.1)),
        }
    }

    pub(crate) fn failing(&self) -> usize {
        self.attempted.iter().zip(self.done).map(|(attempted, done)| (attempted & !done).count_ones() as usize).sum()
    }
}

impl CollectionValue for WebhookProgress {
    const COLLECTION: Collection = Collection(84);
    const NAME: &'static str = "webhook_progress";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// An attempt to deliver a message.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct WebhookAttempt {
    /// The message's ID.
    #[n(0)]
    pub id: String,
    /// The message's type.
    #[n(1)]
    pub event: String,
    /// When the attempt ended.
    #[n(2)]
    pub at: Wall,
    /// The name of the sending node.
    #[n(3)]
    pub node: String,
    /// The HTTP status, if the receiver responded.
    #[n(4)]
    pub status: Option<u16>,
    /// Why the attempt failed, if it did.
    #[n(5)]
    pub problem: Option<String>,
    /// Identifies the version of the webhook's settings that was used.
    #[n(6)]
    pub(crate) settings_written: Option<Wall>,
    /// Orders the log, because clocks can differ.
    #[n(7)]
    pub(crate) number: u64,
}

/// The latest attempt for each of a webhook's latest messages, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct WebhookLog {
    #[n(0)]
    attempts: Vec<WebhookAttempt>,
    /// Only in a separate record without attempts: the progress of earlier entries has been removed.
    #[n(1)]
    pub(crate) expired_before: Option<Wall>,
}

impl WebhookLog {
    /// The number of messages in a log.
    pub const MAX_MESSAGES: usize = 50;

    pub(crate) fn new(mut attempts: Vec<WebhookAttempt>) -> WebhookLog {
        let mut seen = BTreeSet::new();
        attempts.compact_sort_by_key(|attempt| Reverse((attempt.number, attempt.at)));
        attempts.retain(|attempt| seen.len() < Self::MAX_MESSAGES && seen.insert(attempt.id.clone()));
        WebhookLog { attempts, expired_before: None }
    }

    pub(crate) fn expiry(before: Wall) -> WebhookLog {
        WebhookLog { attempts: Vec::new(), expired_before: Some(before) }
    }
}

impl CollectionValue for WebhookLog {
    const COLLECTION: Collection = Collection(85);
    const NAME: &'static str = "webhook_logs";

    /// Readers truncate the log.
    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl Webhook {
    /// The ID of the webhook's log, with which the IDs of its progress records begin.
    pub(crate) fn record_prefix(&self) -> String {
        format!("{}/{:016x}/", self.name, self.generation)
    }
}

impl View {
    pub(crate) fn webhook_records<T: CollectionValue>(&self, id: &str) -> impl Iterator<Item = &T> + use<'_, T> {
        self.cell(T::COLLECTION, id).into_iter().flat_map(Cell::siblings).filter_map(|sibling| sibling.value.read())
    }

    pub(crate) fn webhook_progress(&self, id: &str) -> Option<WebhookProgress> {
        self.webhook_records::<WebhookProgress>(id).cloned().reduce(WebhookProgress::unite)
    }

    pub(crate) fn webhook_blocks(&self, webhook: &Webhook) -> impl Iterator<Item = WebhookProgress> + use<'_> {
        let prefix = webhook.record_prefix();
        let ids = self.ids(WebhookProgress::COLLECTION, &prefix);
        ids.take_while(move |id: &&Arc<str>| id.starts_with(&prefix)).filter_map(move |id| self.webhook_progress(id))
    }

    pub(crate) fn webhook_written(&self, webhook: &Webhook) -> Option<Wall> {
        self.written(StoredSection::COLLECTION, &SectionName::Webhook(webhook.name.clone()).to_string())
    }

    /// The number of messages that failed and await a retry.
    pub fn failing_webhook_messages(&self, webhook: &Webhook) -> usize {
        self.webhook_blocks(webhook).map(|block| block.failing()).sum()
    }

    /// A webhook's delivery log, newest first.
    pub fn webhook_log(&self, webhook: &Webhook) -> Vec<WebhookAttempt> {
        let logs = self.webhook_records::<WebhookLog>(&webhook.record_prefix());
        WebhookLog::new(logs.flat_map(|log| log.attempts.clone()).collect()).attempts
    }

    /// Whether the receiver's latest response was 410, and the webhook has not been edited since.
    pub fn is_webhook_disabled(&self, webhook: &Webhook) -> bool {
        let logs = self.webhook_records::<WebhookLog>(&webhook.record_prefix());
        let latest = logs.filter_map(|log| log.attempts.first()).max_by_key(|attempt| (attempt.number, attempt.at));
        latest.is_some_and(|it| it.status == Some(410) && it.settings_written == self.webhook_written(webhook))
    }
}

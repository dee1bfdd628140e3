//! The recipients of the emails that wait in a node's memory. The record outlasts the node's process, and so shows
//! which emails a restart has lost. It contains no part of a message.

use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::state::text::check_text_list;
use crate::state::{Collection, CollectionValue, View};
use crate::time::Wall;

/// The maximum number of recipients that a record names.
const MAX_NAMED_RECIPIENTS: usize = 20;
/// A running node ends or retries each email within this time, and so changes its record.
const MAX_QUEUE_TIME: Duration = Duration::from_secs(2 * 3600);
/// How long a loss is reported.
const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// The queue of one run of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct MailQueueRecord {
    /// The node's name.
    #[n(0)]
    pub node: String,
    /// When the queue last changed.
    #[n(1)]
    at: Wall,
    /// The number of emails.
    #[n(2)]
    pub count: usize,
    /// The addresses of the oldest ones.
    #[n(3)]
    pub recipients: Vec<String>,
}

impl MailQueueRecord {
    /// The record of this node's queue, with the oldest email first. `None` if it is empty.
    pub fn new(view: &View, mut recipients: Vec<String>, now: Wall) -> Option<MailQueueRecord> {
        let count = recipients.len();
        recipients.truncate(MAX_NAMED_RECIPIENTS);
        (count > 0).then(|| MailQueueRecord { node: view.identity.name.to_string(), at: now, count, recipients })
    }

    /// The ID of the record for the run of this node that stored its first one at this time.
    pub fn id(view: &View, first_stored: Wall) -> String {
        format!("{}/{}", view.identity.node, first_stored.0)
    }

    pub(crate) fn has_expired(&self, now: Wall) -> bool {
        now.since(self.at) > MAX_QUEUE_TIME + RETENTION
    }
}

impl CollectionValue for MailQueueRecord {
    const COLLECTION: Collection = Collection(121);
    const NAME: &'static str = "mail_queues";

    fn check(&self) -> Result<(), Invalid> {
        check_text_list("recipients", self.recipients.iter(), MAX_NAMED_RECIPIENTS, MAX_ID_BYTES)
    }
}

impl View {
    /// The queues of this node's earlier runs, and those that another node has abandoned. `current` is the ID of this
    /// run's record.
    pub fn lost_mail_queues(&self, current: Option<&str>, now: Wall) -> Vec<&MailQueueRecord> {
        let records = self.all::<MailQueueRecord>("").filter(move |(id, record)| {
            let is_lost = match id.starts_with(&self.identity.node.to_string()) {
                true => current != Some(&***id),
                false => now.since(record.at) > MAX_QUEUE_TIME,
            };
            is_lost && !record.has_expired(now)
        });
        records.map(|(_, record)| record).collect()
    }
}

//! Stores who waits for an email from this node, and raises an alarm for the emails that a restart has lost.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::request::Change;
use symbolon_core::state::{MailQueueRecord, View};

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// Most emails are sent within this time, and so cause no write.
const RECORDING_DELAY: Duration = Duration::from_secs(1);
/// The delay after a write that this node could not make.
const RETRY_DELAY: Duration = Duration::from_secs(10);

const MAIL_LOST: Alarm = Alarm::cluster_wide("mail_lost", || {
    Message::new("mail_lost", "a node stopped before it had sent all emails: see `symbolon status`", &[])
});

/// The ID of this run's record, once it has needed one.
#[derive(Default)]
struct RecordId(OnceLock<String>);

impl Component for RecordId {
    fn new(_: BucketHashKey) -> RecordId {
        RecordId::default()
    }
}

pub(crate) fn causes(app: &App, view: &View) -> Vec<AlarmCause> {
    let describe = |queue: &MailQueueRecord| {
        MAIL_LOST.cause(Message::new(
            "mail_lost_recipients",
            "{node} stopped with unsent emails ({count}), which were for: {recipients}. Send their invitations or \
             links again",
            &[&queue.node, &queue.count, &queue.recipients.join(", ")],
        ))
    };
    let current = app.component::<RecordId>().0.get().map(String::as_str);
    view.lost_mail_queues(current, app.now()).into_iter().map(describe).collect()
}

/// Keeps the record of this node's queue current, for as long as the node runs.
pub async fn keep_recording(app: Arc<App>) {
    let mut queue = app.mailer.watch_queue();
    queue.mark_changed();
    while queue.changed().await.is_ok() {
        tokio::time::sleep(RECORDING_DELAY).await;
        let recipients = Vec::from_iter(queue.borrow_and_update().values().cloned());
        if !app.commit_progress(Vec::from_iter(record_change(&app, recipients)), None).await {
            tokio::time::sleep(RETRY_DELAY).await;
            queue.mark_changed();
        }
    }
}

fn record_change(app: &App, recipients: Vec<String>) -> Option<Change> {
    let view = app.handle.view();
    let id = &app.component::<RecordId>().0;
    match MailQueueRecord::new(&view, recipients, app.now()) {
        Some(record) => Change::put(id.get_or_init(|| MailQueueRecord::id(&view, app.now())).as_str(), &record).ok(),
        None => id
            .get()
            .filter(|id| view.get::<MailQueueRecord>(id).is_some())
            .map(|id| Change::remove::<MailQueueRecord>(id)),
    }
}

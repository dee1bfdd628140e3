//! Searches the audit log of this node and its peers, and repairs its replicas.

mod audit_gaps;
pub mod audit_repair;
pub(crate) mod audit_search;
mod audit_users;
pub mod cluster_audit;
pub(crate) mod repair_query;

use serde_json::{Value, json};
use symbolon_base::ports::AuditSearch;

use crate::app::App;
use crate::app::audit_events::{MESSAGE_DETAIL_KEY, split_error_code};
use crate::i18n::catalog::{message_record, recognize};
use crate::i18n::messages::Messages;

/// The maximum number of entries in one response.
pub const MAX_RESPONSE_ENTRIES: usize = 1000;

/// The message record of an entry's refusal, and the ID of its first clause. The record of a compound reason identifies
/// only the appended hint, and a truncated reason has no record.
pub fn identify_refusal(entry: &Value) -> (Value, Option<&'static str>) {
    let (_, why) = split_error_code(entry["refused"].as_str().unwrap_or_default());
    // Older versions recorded only the text, in their own wording.
    let why = Messages::default().localize_text(why);
    let record = entry["details"].get(MESSAGE_DETAIL_KEY).cloned().or_else(|| message_record(&why));
    let first_clause = why.split_once(": ").and_then(|(clause, _)| recognize(clause)).map(|found| found.id());
    (record.unwrap_or_default(), first_clause)
}

impl App {
    /// Reads this node's audit entries, newest first.
    pub(crate) async fn audit_entries(&self, query: AuditSearch) -> Result<Vec<Value>, String> {
        // Buffered entries must be written first, so that the result includes the latest events.
        self.handle.flush_audit_log().await;
        let entries = self.read_audit_log(move |storage| storage.past(&query)).await?;
        let render = |(id, at_ms, entry): (i64, i64, Vec<u8>)| {
            let mut entry = serde_json::from_slice(&entry).unwrap_or(Value::Null);
            (entry["id"], entry["at_ms"]) = (json!(id), json!(at_ms));
            entry
        };
        Ok(entries.into_iter().map(render).collect())
    }
}

//! Returns entries of this node's audit log to another member, where an administrator requested them.

use std::sync::Arc;

use symbolon_core::query::{MAX_ANSWER_BYTES, Query};

use crate::app::App;
use crate::audit::MAX_RESPONSE_ENTRIES;
use crate::audit::cluster_audit::AuditRequest;

/// The name of this query kind.
pub(crate) const KIND: &str = "trail";

/// Returns as many of the latest entries as fit in one response.
pub(crate) async fn handle_query(app: &Arc<App>, query: &Query) -> Result<Vec<u8>, String> {
    let mut request: AuditRequest =
        serde_json::from_slice(&query.question).map_err(|e| format!("invalid request: {e}"))?;
    request.limit = request.limit.min(MAX_RESPONSE_ENTRIES);
    let (start, end) = match request.coverage {
        true => (format!(r#"{{"coverage":{},"lines":["#, serde_json::json!(app.audit_coverage().await?)), "]}"),
        false => ("[".to_owned(), "]"),
    };
    let entries = app.audit_entries(request.into()).await?;
    let mut answer = start.clone().into_bytes();
    for entry in entries {
        let entry = entry.to_string();
        if answer.len() + entry.len() + end.len() >= MAX_ANSWER_BYTES {
            break;
        }
        if answer.len() > start.len() {
            answer.push(b',');
        }
        answer.extend_from_slice(entry.as_bytes());
    }
    answer.extend_from_slice(end.as_bytes());
    Ok(answer)
}

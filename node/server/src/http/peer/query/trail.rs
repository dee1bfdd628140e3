//! Sends lines of this node's audit trail to another member, where an administrator asked for them.

use std::sync::Arc;

use symbolon_core::query::{MAX_ANSWER_BYTES, Query};

use crate::http::App;
use crate::http::admin::trail::MAX_LINES;
use crate::http::admin::trails::TrailRequest;

/// The name of this kind of question.
pub(crate) const KIND: &str = "trail";

/// Answers with as many of the latest audit lines as fit.
pub(super) async fn answer(app: &Arc<App>, query: &Query) -> Result<Vec<u8>, String> {
    let mut wanted: TrailRequest =
        serde_json::from_slice(&query.question).map_err(|e| format!("invalid request: {e}"))?;
    wanted.limit = wanted.limit.min(MAX_LINES);
    let (start, end) = match wanted.coverage {
        true => (format!(r#"{{"coverage":{},"lines":["#, serde_json::json!(app.audit_coverage().await?)), "]}"),
        false => ("[".to_owned(), "]"),
    };
    let lines = app.lines(wanted.into()).await?;
    let mut answer = start.clone().into_bytes();
    for line in lines {
        let line = line.to_string();
        if answer.len() + line.len() + end.len() >= MAX_ANSWER_BYTES {
            break;
        }
        if answer.len() > start.len() {
            answer.push(b',');
        }
        answer.extend_from_slice(line.as_bytes());
    }
    answer.extend_from_slice(end.as_bytes());
    Ok(answer)
}

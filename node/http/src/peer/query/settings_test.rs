//! Tests a section of the settings for another member, where an administrator asked for the test.

use symbolon_core::query::Query;

use crate::app::App;
use crate::ops::settings_probe::{self, ProbeRequest};

/// The name of this kind of query.
pub(crate) const KIND: &str = "settings_test";

pub(super) async fn handle_query(app: &App, query: &Query) -> Result<Vec<u8>, String> {
    // The parser's error is not returned, because it could quote a secret.
    let request: ProbeRequest = serde_json::from_slice(&query.question).map_err(|_| "invalid request")?;
    serde_json::to_vec(&settings_probe::run(app, &request, None).await).map_err(|problem| problem.to_string())
}

//! Stores another member's ACME challenges, so that this node answers them if the CA connects here.

use symbolon_base::acme::ChallengeAnnouncement;
pub(super) use symbolon_base::acme::QUERY_KIND as KIND;
use symbolon_core::query::Query;

use crate::app::App;
use crate::ops;

/// Only a node that uses ACME itself answers challenges. Otherwise any member could obtain a public certificate for
/// the issuer of a cluster whose operator never enabled ACME.
pub(super) fn handle_query(app: &App, query: &Query) -> Result<Vec<u8>, String> {
    let state = ops::acme_state(app).ok_or("ACME is not enabled on that node")?;
    let ChallengeAnnouncement { challenges } =
        serde_json::from_slice(&query.question).map_err(|e| format!("invalid request: {e}"))?;
    serde_json::to_vec(&state.accept_challenges(query.from, challenges)?).map_err(|e| e.to_string())
}

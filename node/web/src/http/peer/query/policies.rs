//! Reports this node's `[policies]` section to another member, which is testing a change of the cluster's policies.

use symbolon_core::config::Policies;

use crate::http::App;

/// The name of this query kind. The response is the section as JSON, or `null`.
pub(crate) const KIND: &str = "policies";
/// The version of the policies that this node understands. Releases without `protect_backups` send an empty query,
/// and reject a response with that key.
pub(crate) const QUERY: &[u8] = &[3];

pub(super) fn handle_query(app: &App, query: &[u8]) -> Result<Vec<u8>, String> {
    encode_response(app.handle.view().config.policies.clone(), query)
}

fn encode_response(mut policies: Option<Policies>, query: &[u8]) -> Result<Vec<u8>, String> {
    if let Some(policies) = policies.as_mut().filter(|_| query.is_empty()) {
        policies.protect_backups = None;
    }
    serde_json::to_vec(&policies).map_err(|problem| problem.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_release_receives_only_the_keys_that_it_knows() {
        let has_key = |query: &[u8]| {
            let policies = Policies { protect_backups: Some(true), ..Policies::default() };
            let response = encode_response(Some(policies), query).expect("it is JSON");
            String::from_utf8_lossy(&response).contains("protect_backups")
        };
        assert!(has_key(QUERY) && !has_key(&[]));
    }
}

//! Reports this node's `[policies]` section to another member, which is testing a change of the cluster's policies.

use symbolon_core::config::Policies;

use crate::app::App;

/// The name of this query kind. The response is the section as JSON, or `null`.
pub(crate) const KIND: &str = "policies";
/// The version of the policies that this node understands. A node rejects a response with keys of a later version.
/// An empty query stands for version 2.
pub(crate) const QUERY: &[u8] = &[4];

pub(super) fn handle_query(app: &App, query: &[u8]) -> Result<Vec<u8>, String> {
    encode_response(app.handle.view().config.policies.clone(), query)
}

fn encode_response(policies: Option<Policies>, query: &[u8]) -> Result<Vec<u8>, String> {
    let version = query.first().copied().unwrap_or(2);
    let policies = policies.map(|policies| policies.known_in_version(version.into()));
    serde_json::to_vec(&policies).map_err(|problem| problem.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_release_receives_only_the_keys_that_it_knows() {
        let keys = |query: &[u8]| {
            let on = Some(true);
            let policies = Policies {
                require_recent_sign_in: on,
                protect_backups: on,
                hide_webhook_urls: on,
                ..Policies::default()
            };
            let response = encode_response(Some(policies), query).expect("it is JSON");
            ["require_recent_sign_in", "protect_backups", "hide_webhook_urls"]
                .map(|key| String::from_utf8_lossy(&response).contains(key))
        };
        assert_eq!([keys(&[]), keys(&[3]), keys(QUERY)], [[true, false, false], [true, true, false], [true; 3]]);
    }
}

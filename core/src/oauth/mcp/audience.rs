//! Tracks the Model Context Protocol (MCP) servers in the audience of an ordinary app's tokens. Deleting such a
//! server, or revoking its access, also ends the access that those tokens give to it.

use minicbor::{Decode, Encode};

use super::is_reserved_scope;
use crate::compact::CompactSort;
use crate::request::Context;
use crate::state::{
    Client, CollectionValue, Requirements, Revocable, RevocationMark, RevocationStamp, Validity, View,
    canonical_mcp_resource, status,
};
use crate::time::Wall;

/// The maximum number of servers that a grant or token records. For further ones, timestamps are compared.
const MAX_SERVER_RECORDS: usize = 16;

/// An MCP server at the time when a user's grant began.
#[derive(Clone, Debug, Encode, Decode)]
pub(in crate::oauth) struct McpServerRecord {
    /// A hash of the audience that named the server.
    #[n(0)]
    audience_hash: u64,
    /// The server's app ID. Empty if the URL had no server; the URL's own marks then apply.
    #[n(1)]
    server: String,
    /// The stamp for the server, and for its access to the user.
    #[n(2)]
    stamp: String,
    /// Whether the server listed any scopes.
    #[n(3)]
    has_scopes: bool,
    /// True if the URL was already the ID of a deleted app. That deletion does not affect the grant.
    #[n(4)]
    was_deleted: Option<bool>,
}

/// What a grant or token has recorded about the servers in its audience.
#[derive(Clone, Copy)]
pub(in crate::oauth) struct McpServerAccess<'a> {
    /// `None` in a client's own token.
    pub user: Option<&'a str>,
    pub records: &'a [McpServerRecord],
    /// The time of issue, which decides for servers without a record.
    pub issued: Wall,
}

/// The part of a grant or token that is for one audience.
struct AudienceTarget<'a> {
    access: McpServerAccess<'a>,
    audience: &'a str,
    /// The IDs of the servers that have this URL now.
    servers: Vec<&'a str>,
}

fn hash_audience(audience: &str) -> u64 {
    let hash = blake3::hash(audience.as_bytes());
    u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

fn records_for_audience<'a>(
    records: &'a [McpServerRecord],
    audience: &str,
) -> impl Iterator<Item = &'a McpServerRecord> {
    records.iter().filter(move |record| record.audience_hash == hash_audience(audience))
}

/// The records for a new grant or token; `None` if its audience contains no URL. Those of the grant from which it
/// derives take precedence, because they may list revocations that this node has not received.
pub(in crate::oauth) fn build_server_records(
    view: &View,
    user: &str,
    audience: &[impl AsRef<str>],
    inherited: &[McpServerRecord],
) -> Option<Vec<McpServerRecord>> {
    let mut records = Vec::new();
    for url in audience.iter().map(AsRef::as_ref) {
        records.extend(records_for_audience(inherited, url).cloned());
        for (id, server) in view.mcp_servers_at(url) {
            if records_for_audience(inherited, url).all(|record| record.server != id) {
                let known = view.stamp(&RevocationMark::of_app(user, id)).to_text();
                let has_scopes = !server.scopes.is_empty();
                records.push(McpServerRecord {
                    audience_hash: hash_audience(url),
                    server: id.to_owned(),
                    stamp: known,
                    has_scopes,
                    was_deleted: None,
                });
            }
        }
        if records_for_audience(&records, url).next().is_none()
            && let Some(resource) = canonical_mcp_resource(url)
        {
            let known = view.stamp(&RevocationMark::of_app(user, &resource)).to_text();
            records.push(McpServerRecord {
                audience_hash: hash_audience(url),
                server: String::new(),
                stamp: known,
                has_scopes: false,
                was_deleted: view.is_denied(status::CLIENTS, &resource).then_some(true),
            });
        }
    }
    // Records of existing servers come first, so that the limit drops those of plain URLs.
    records.compact_sort_by_key(|record| record.server.is_empty());
    records.truncate(MAX_SERVER_RECORDS);
    (!records.is_empty()).then_some(records)
}

/// Limits a token that is only for MCP servers to the scopes that they have now. A server that lists no scopes, and
/// listed none when the grant began, leaves them to the app's profile.
pub(in crate::oauth) fn limit_to_server_scopes(
    view: &View,
    audience: &[&str],
    records: &[McpServerRecord],
    scope: String,
) -> Option<String> {
    if audience.is_empty() || !view.has_mcp_servers() {
        return Some(scope);
    }
    if audience
        .iter()
        .flat_map(|url| view.mcp_servers_at(url))
        .any(|(id, _)| view.is_suspended(Client::COLLECTION, id))
    {
        return None;
    }
    let mut servers = Vec::new();
    for url in audience {
        let had_scopes = records_for_audience(records, url).any(|record| record.has_scopes);
        match view.mcp_servers_at(url).first() {
            Some((_, server)) if had_scopes || !server.scopes.is_empty() => servers.push(*server),
            _ => return Some(scope),
        }
    }
    let is_kept = |name: &&str| is_reserved_scope(name) || servers.iter().any(|server| server.scopes.contains(*name));
    Some(scope.split(' ').filter(is_kept).collect::<Vec<_>>().join(" ")).filter(|scope| !scope.is_empty())
}

impl McpServerAccess<'_> {
    /// Checks that the access to one audience was not revoked.
    pub fn check(self, on: &Context<'_>, audience: &str) -> Validity {
        let servers = on.state.mcp_servers_at(audience).into_iter().map(|(id, _)| id).collect();
        on.state.check(&AudienceTarget { access: self, audience, servers }, on.now.wall)
    }
}

impl Revocable for AudienceTarget<'_> {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let McpServerAccess { user, records, issued } = self.access;
        let url = canonical_mcp_resource(self.audience);
        // No user has the empty name, so only the server's own mark applies to a client's token.
        let subjects = |server| RevocationMark::of_app(user.unwrap_or_default(), server);
        for record in records_for_audience(records, self.audience) {
            let server = url.as_ref().filter(|_| record.server.is_empty()).unwrap_or(&record.server);
            if record.was_deleted != Some(true) {
                require.app_not_deleted(server)?;
            }
            require.unrevoked(&subjects(server), &RevocationStamp::from_text(&record.stamp))?;
        }
        for server in &self.servers {
            if records_for_audience(records, self.audience).all(|record| record.server != *server) {
                require.no_revocation_since(&subjects(server), issued)?;
            }
        }
        // A server that has revoked the access may no longer have this URL.
        match url.as_ref().filter(|_| records_for_audience(records, self.audience).next().is_none()) {
            Some(url) => require.no_revocation_since(&subjects(url), issued),
            None => Ok(()),
        }
    }
}

//! Determines which MCP (Model Context Protocol) server an authorization request is for, and which of its scopes to
//! grant.

use std::collections::BTreeSet;

use super::McpGrant;
use crate::compact::CollectTree;
use crate::oauth::claims::{OFFLINE_ACCESS, STANDARD_SCOPES};
use crate::oauth::{Form, OAuthError};
use crate::state::{Client, RevocationStamp, StatusMark, View};

/// An authorization request of a self-registered client for an MCP server.
pub(in crate::oauth) struct McpRequest {
    /// The server's display name.
    pub name: String,
    /// The server's URL, as it is registered.
    pub resource: String,
    /// The scopes to grant, separated by spaces.
    pub scope: String,
    pub grant: McpGrant,
}

/// Whether a scope has a meaning at this server's own endpoints, so that an MCP server cannot define it.
pub(crate) fn is_reserved_scope(name: &str) -> bool {
    STANDARD_SCOPES.contains(&name) || [OFFLINE_ACCESS, "register_clients"].contains(&name)
}

impl McpRequest {
    /// Reads the request of the client with this `key`. `None` if it is an ordinary request: the client was created by
    /// an administrator, or is stored and names no MCP server.
    pub fn read(
        view: &View,
        form: &Form,
        (key, client): (&str, &Client),
        redirect_uri: &str,
    ) -> Result<Option<McpRequest>, OAuthError> {
        if client.is_self_registered != Some(true) {
            return Ok(None);
        }
        let id = form.get("client_id").unwrap_or_default();
        let is_stored = id == key;
        let Some((server_id, server)) = requested_server(view, form, is_stored)? else { return Ok(None) };
        let resource = server.mcp_resource.clone().unwrap_or_default();
        let grant = McpGrant {
            server: server_id.to_owned(),
            binding: McpGrant::server_binding(server),
            client_key: key.to_owned(),
            redirect_uri: redirect_uri.to_owned(),
            jwks_uri: client.jwks_uri.clone().filter(|_| !is_stored),
        };
        if !view.admits_mcp_client(&resource, grant.client_origin(id)) {
            return Err(OAuthError::unauthorized_client("this MCP server does not accept this client"));
        }
        let scope = resolve_scope(server, client, form.get("scope").unwrap_or_default())?;
        Ok(Some(McpRequest { name: server.name.clone(), resource, scope, grant }))
    }

    /// The entries of a consent for this request: one for the server, and one for each of its scopes. They apply to no
    /// other server, and end when the user's access to this one is revoked.
    pub(crate) fn consent_entries(&self, view: &View, user: &str) -> BTreeSet<String> {
        let mut hash = blake3::Hasher::new();
        let known = RevocationStamp(
            self.grant.revocation_marks(user).iter().map(|subject| view.revocations(*subject)).collect(),
        );
        hash.update(&self.grant.binding).update(known.to_text().as_bytes());
        // The status cells have the revocations of earlier releases.
        let client = &self.grant.server;
        for writes in view.snapshot_statuses(&[StatusMark::App(client), StatusMark::Access { user, client }]) {
            hash.update(writes.as_bytes());
        }
        let server = hash.finalize().to_hex();
        self.scope.split(' ').chain([""]).map(|scope| format!("{}:{scope}", &server[..32])).collect_tree()
    }
}

/// The server that the `resource` parameter names. Clients of older MCP revisions send none, which is accepted while
/// there is only one server.
fn requested_server<'a>(
    view: &'a View,
    form: &Form,
    is_stored: bool,
) -> Result<Option<(&'a str, &'a Client)>, OAuthError> {
    let server_at = |url: &str| view.mcp_servers_at(url).into_iter().next();
    let mut resources = form.all("resource");
    let Some(first) = resources.next() else {
        let mut servers = view.mcp_servers();
        return match (servers.next(), servers.next()) {
            _ if is_stored => Ok(None),
            (Some(only), None) => Ok(Some(only)),
            _ => Err(OAuthError::invalid_target("resource is missing: send the URL of the MCP server")),
        };
    };
    match server_at(first) {
        None if is_stored => Ok(None),
        None => Err(OAuthError::invalid_target("the requested resource is not a registered MCP server")),
        Some(server) if resources.all(|other| server_at(other).is_some_and(|other| other.0 == server.0)) => {
            Ok(Some(server))
        }
        Some(_) => Err(OAuthError::invalid_target("a request for an MCP server must name no other resource")),
    }
}

/// The server's scopes that the request names, or all of them if it names none. OpenID Connect scopes are ignored:
/// clients copy them from the discovery document if the server publishes no scopes.
fn resolve_scope(server: &Client, client: &Client, requested: &str) -> Result<String, OAuthError> {
    let requested = || requested.split(' ').filter(|name| !name.is_empty());
    let mut names: BTreeSet<&str> = requested().filter(|name| server.scopes.contains(*name)).collect_tree();
    if names.is_empty() {
        if !server.scopes.is_empty() && !requested().all(is_reserved_scope) {
            return Err(OAuthError::invalid_scope("the MCP server has none of the requested scopes"));
        }
        names.extend(server.scopes.iter().map(String::as_str));
    }
    names.extend(requested().filter(|name| *name == OFFLINE_ACCESS && client.grants.contains("refresh_token")));
    Ok(Vec::from_iter(names).join(" "))
}

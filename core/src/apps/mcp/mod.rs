//! Validates the profiles of Model Context Protocol (MCP) servers, which are registered as OAuth protected resources.
//! The `oauth` module handles the requests of their clients.
//!
//! Errors of self-registered clients are shown to the user, and redirected only to `http` loopback addresses, to
//! prevent open redirects. Turning `mcp_reuse_refresh_tokens` on or off affects existing grants, but never revives a
//! spent token. A reusable token is replaced after half of its 15 days, and each token works until it expires.

use crate::config::{MAX_MCP_CLIENT_ENTRIES, MAX_MCP_RESOURCE_BYTES, MAX_MCP_SCOPE_BYTES, MAX_MCP_SERVERS};
use crate::oauth::is_reserved_scope;
use crate::request::{Change, Context, Refusal, Revocation};
use crate::state::text::{check_https_url, check_redirect_uri, exceeds_limit};
use crate::state::{Client, McpServerMark, View, canonical_mcp_resource};

/// Normalizes and validates a new or edited app. See [`super::prepare_app`].
pub(super) fn prepare_app(
    on: &Context<'_>,
    id: &str,
    client: Client,
    stored: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    let view = on.state;
    let resource = validate_resource_url(view, client.mcp_resource.as_deref().unwrap_or_default())?;
    let is_new_url = stored.is_none_or(|stored| stored.mcp_resource.as_ref() != Some(&resource));
    if let Some((other, _)) = view.mcp_servers_at(&resource).first().filter(|_| is_new_url) {
        return Err(Refusal::invalid("mcp_resource", format!("the MCP server {other} already has this URL")));
    }
    check_scopes(&client, stored)?;
    let mut client = Client {
        mcp_resource: Some(resource),
        mcp_clients: client
            .mcp_clients
            .as_deref()
            .map(|list| normalize_client_list("mcp_clients", list, stored.and_then(|app| app.mcp_clients.as_deref())))
            .transpose()?,
        mcp_blocked_clients: normalize_client_list(
            "mcp_blocked_clients",
            &client.mcp_blocked_clients,
            stored.map(|app| &app.mcp_blocked_clients[..]),
        )?,
        ..client
    };
    let Some(stored) = stored else {
        if view.mcp_servers().count() >= MAX_MCP_SERVERS {
            let problem = format!("at most {MAX_MCP_SERVERS} MCP servers can be registered: delete one first");
            return Err(Refusal::invalid("mcp_resource", problem));
        }
        return Ok((client, vec![Change::put(id, &McpServerMark {})?]));
    };
    keep_strictest_limits(view, id, &mut client, stored);
    // Without the revocation, the grants for the former URL would work again if it were restored.
    let revocations = || [Change::revoke(Revocation::App(id), view), revoke_resource_tokens(view, stored)].concat();
    Ok((client, if is_new_url { revocations() } else { Vec::new() }))
}

fn revoke_resource_tokens(view: &View, server: &Client) -> Vec<Change> {
    server.mcp_resource.iter().flat_map(|url| Change::revoke(Revocation::McpResource(url), view)).collect()
}

/// The further changes when an app is deleted.
pub(super) fn deletion_changes(on: &Context<'_>, id: &str, client: &Client) -> Vec<Change> {
    let mark = on.state.get::<McpServerMark>(id).map(|_| Change::remove::<McpServerMark>(id));
    mark.into_iter().chain(revoke_resource_tokens(on.state, client)).collect()
}

fn validate_resource_url(view: &View, url: &str) -> Result<String, Refusal> {
    check_https_url("mcp_resource", url)?;
    let canonical = canonical_mcp_resource(url).filter(|_| !url.contains(['?', '*']));
    let Some(url) = canonical.filter(|url| url.len() <= MAX_MCP_RESOURCE_BYTES) else {
        let problem =
            format!("must be a URL of at most {MAX_MCP_RESOURCE_BYTES} bytes without a query, fragment or wildcard");
        return Err(Refusal::invalid("mcp_resource", problem));
    };
    // The issuer URL is the default audience of all other tokens.
    if canonical_mcp_resource(&view.config.issuer).as_ref() == Some(&url) {
        return Err(Refusal::invalid("mcp_resource", "must be the URL of the MCP server, not the issuer URL"));
    }
    Ok(url)
}

fn check_scopes(client: &Client, stored: Option<&Client>) -> Result<(), Refusal> {
    if let Some(name) = client.scopes.iter().find(|name| is_reserved_scope(name)) {
        let problem = format!("the scope {name} is reserved: list only the MCP server's own scopes");
        return Err(Refusal::invalid("scope", problem));
    }
    // Each name is counted with a separating space, which the last one lacks.
    let bytes = |app: &Client| app.scopes.iter().map(|name| name.len() + 1).sum::<usize>();
    if exceeds_limit(bytes(client), MAX_MCP_SCOPE_BYTES + 1, stored.map_or(0, bytes)) {
        let problem = format!("an MCP server's scopes must not exceed {MAX_MCP_SCOPE_BYTES} bytes in total");
        return Err(Refusal::invalid("scope", problem));
    }
    Ok(())
}

/// Validates the entries of a client list, and converts hosts to lower case.
fn normalize_client_list(
    field: &'static str,
    entries: &[String],
    stored: Option<&[String]>,
) -> Result<Vec<String>, Refusal> {
    if exceeds_limit(entries.len(), MAX_MCP_CLIENT_ENTRIES, stored.map_or(0, <[String]>::len)) {
        return Err(Refusal::invalid(field, format!("must contain at most {MAX_MCP_CLIENT_ENTRIES} entries")));
    }
    let normalize = |entry: &String| {
        if entry.contains(":/") {
            check_redirect_uri(field, entry, true)?;
            return Ok(entry.clone());
        }
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        if entry == "[::1]" || entry.strip_prefix("*.").unwrap_or(entry).split('.').all(is_label) {
            return Ok(entry.to_ascii_lowercase());
        }
        let problem = format!("{entry:?} is not a URL, a host such as app.example or *.example, or the word dynamic");
        Err(Refusal::invalid(field, problem))
    };
    entries.iter().map(normalize).collect()
}

/// An edit replaces all concurrent profiles. It keeps the strictest value of each limit that it does not change.
fn keep_strictest_limits(view: &View, id: &str, client: &mut Client, stored: &Client) {
    let keeps_allowed = client.mcp_clients == stored.mcp_clients;
    let keeps_blocked = client.mcp_blocked_clients == stored.mcp_blocked_clients;
    let keeps_reuse = client.mcp_reuse_refresh_tokens == stored.mcp_reuse_refresh_tokens;
    for other in view.concurrent_profiles(id) {
        if keeps_reuse && other.mcp_reuse_refresh_tokens != Some(true) {
            client.mcp_reuse_refresh_tokens.take_if(|is_on| *is_on);
        }
        if let Some(allowed) = other.mcp_clients.as_ref().filter(|_| keeps_allowed) {
            client.mcp_clients.get_or_insert_with(|| allowed.clone()).retain(|entry| allowed.contains(entry));
        }
        for entry in other.mcp_blocked_clients.iter().filter(|_| keeps_blocked) {
            if !client.mcp_blocked_clients.contains(entry) {
                client.mcp_blocked_clients.push(entry.clone());
            }
        }
    }
}

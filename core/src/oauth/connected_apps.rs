//! Maintains a user's list of connected apps. Every app that redeems a code is listed, whether or not it required
//! consent or receives a refresh token.

use std::time::Duration;

use super::claims::OFFLINE_ACCESS;
use super::grants::{SignIn, token_ttl_s};
use crate::request::{Change, Context};
use crate::state::{AppListing, Client, RevocationStamp, list_entry_expiry, list_entry_id};

/// How an app receives its tokens.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TokenSource {
    AuthorizationCode,
    DeviceCode,
    PasswordLogin,
}

/// Returns the change that lists an app which receives tokens from this sign-in.
pub(super) fn record_connected_app(
    on: &Context<'_>,
    id: &str,
    client: &Client,
    sign_in: &SignIn,
    source: TokenSource,
) -> Change {
    // The tokens for an MCP server have that server's lifetime.
    let server = sign_in.mcp_server(on.state).ok().flatten();
    let ttl_s = token_ttl_s(on.state, server.map_or(client, |(_, server)| server));
    let token_expires = on.now.wall.after(Duration::from_secs(ttl_s));

    let can_refresh = source == TokenSource::PasswordLogin || client.grants.contains("refresh_token");
    let is_offline = sign_in.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
    // The scope extends the sign-in beyond its session, which is of no use without a refresh token.
    let expires = if is_offline && !can_refresh { token_expires } else { sign_in.expires };

    let listing = AppListing {
        client: sign_in.client_key(id),
        sid: sign_in.sid,
        is_device: source == TokenSource::DeviceCode,
        stays_connected: is_offline && can_refresh,
        token_expires: Some(token_expires),
    };
    let known = RevocationStamp::parse(&sign_in.encoded_stamp).unwrap_or_default();
    Change::InsertEntry {
        entry: list_entry_id(sign_in.sub),
        value: listing.write(on.now.wall, expires, &known),
        expiry: list_entry_expiry(listing.listed_until(expires)),
        owner: None,
    }
}

//! How the audit trail records a login name or a client ID that a caller sent. Passwords and secrets end up in those
//! fields by mistake, and the trail has many readers.

use crate::config::MIN_CLIENT_SECRET_BYTES;
use crate::crypto::hkdf32;
use crate::state::{Client, McpClientKind, Member, View, is_mcp_client_key, status};

/// The login name of the user who is meant. Text that names no user becomes a fingerprint. The fingerprint is the same
/// on every node, so that repeated attempts can be recognised, and it reveals nothing about the text without a wrapping
/// key of the cluster.
pub fn name_in_trail(state: &View, typed: &str) -> String {
    if let Some(user) = state.find_user(typed).or_else(|| state.find_by_unverified_address(typed)) {
        return user.to_string();
    }
    // All spellings of a name have the same fingerprint.
    fingerprint(state, &state.meant_user(typed))
        .map_or_else(|| "nobody".to_owned(), |digits| format!("nobody #{digits}"))
}

/// The client ID of a request. An unknown ID becomes a fingerprint if it is long enough to be a client secret, because
/// a misconfigured app may have swapped the two. Shorter ones stay readable, so that typing errors can be found.
pub fn client_in_trail(state: &View, id: &str) -> String {
    let is_known = state.value(Client::COLLECTION, id).is_some() || state.is_denied(status::CLIENTS, id);
    let is_mcp_client = state.unstored_client(id) == Some(McpClientKind::Document) || is_mcp_client_key(id);
    if is_known || is_mcp_client || id.len() < MIN_CLIENT_SECRET_BYTES {
        return id.to_owned();
    }
    format!("#{}", fingerprint(state, id).unwrap_or_default())
}

/// `None` while this node has no wrapping key.
fn fingerprint(state: &View, text: &str) -> Option<String> {
    let print = hkdf32(&state.wrapping.sealing()?.secret[..], text.as_bytes(), b"symbolon typed name v1");
    Some(print[..4].iter().map(|byte| format!("{byte:02x}")).collect())
}

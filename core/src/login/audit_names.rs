//! Redacts unknown login names and client IDs for the audit log. Passwords and secrets are sometimes entered in those
//! fields by mistake, and the log has many readers.

use crate::config::MIN_CLIENT_SECRET_BYTES;
use crate::crypto::hkdf32;
use crate::state::{Client, CollectionValue, McpClientKind, View, is_mcp_client_key, status};

/// Returns the login name of the user that the input identifies, or a fingerprint if there is none. The fingerprint
/// is the same on every node, so that repeated attempts can be correlated, and reveals nothing without a wrapping
/// key.
pub fn audit_user_name(state: &View, typed: &str) -> String {
    if let Some(user) = state.find_user(typed).or_else(|| state.find_by_unverified_address(typed)) {
        return user.to_string();
    }
    // All spellings of a name have the same fingerprint.
    fingerprint(state, &state.resolve_login_name(typed))
        .map_or_else(|| "nobody".to_owned(), |digits| format!("nobody #{digits}"))
}

/// The client ID of a request. An unknown ID becomes a fingerprint if it is long enough to be a client secret, because
/// a misconfigured app may have swapped the two. Shorter ones stay readable, so that typing errors can be found.
pub fn audit_client_id(state: &View, id: &str) -> String {
    let is_known = state.value(Client::COLLECTION, id).is_some() || state.is_denied(status::CLIENTS, id);
    let is_mcp_client = state.unstored_client_kind(id) == Some(McpClientKind::Document) || is_mcp_client_key(id);
    if is_known || is_mcp_client || id.len() < MIN_CLIENT_SECRET_BYTES {
        return id.to_owned();
    }
    format!("#{}", fingerprint(state, id).unwrap_or_default())
}

/// `None` while this node has no wrapping key.
fn fingerprint(state: &View, text: &str) -> Option<String> {
    let digest = hkdf32(&state.wrapping.sealing()?.secret[..], text.as_bytes(), b"symbolon typed name v1");
    Some(data_encoding::HEXLOWER.encode(&digest[..4]))
}

//! Authorization for MCP servers (Model Context Protocol): clients that no administrator registered get tokens for one
//! registered resource, and for nothing else.
//!
//! These clients have no stored profile. The client ID is either the URL of a metadata document, or contains the
//! metadata that the client registered. Anonymous callers can therefore fill no table.

pub(super) mod audience;
mod grant;
mod metadata;
mod request;

pub(super) use grant::{McpGrant, authenticate_for_tokens};
pub use metadata::McpClient;
pub(super) use request::McpRequest;
pub(crate) use request::is_reserved_scope;

use crate::state::{McpClientKind, mcp_client_key};

/// The client ID for the audit log. An ID that contains a registration is long, so its key replaces it.
pub(super) fn client_id_for_audit(id: &str) -> String {
    match McpClientKind::from_client_id(id) {
        Some(McpClientKind::Registration) if McpClient::from_id(id).is_some() => mcp_client_key(id),
        _ => id.to_owned(),
    }
}

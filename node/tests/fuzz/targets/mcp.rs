//! The fuzz target for the metadata of MCP clients: registrations, the client IDs that contain them, and client ID
//! metadata documents.

use serde_json::{Value, json};
use symbolon_core::config::{MAX_MCP_CLIENT_ID_BYTES, MAX_MCP_REDIRECT_URIS};
use symbolon_core::oauth::McpClient;

const URL: &str = "https://agent.example/client.json";

/// Accepted metadata is bounded and has no unsafe redirect URI, and the ID of a registration decodes to its metadata.
pub fn fuzz_client(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    let registered = serde_json::from_str(text).ok().and_then(|metadata: Value| McpClient::register(&metadata).ok());
    let registered = registered.map(|record| {
        let id = record["client_id"].as_str().expect("an ID");
        let client = McpClient::from_id(id).expect("a registered ID is valid");
        assert!(id.len() <= MAX_MCP_CLIENT_ID_BYTES && json!(client.redirect_uris) == record["redirect_uris"]);
        client
    });
    let clients = [registered, McpClient::from_id(text), McpClient::from_document(URL, text).ok()];
    for client in clients.iter().flatten() {
        assert!((1..=MAX_MCP_REDIRECT_URIS).contains(&client.redirect_uris.len()));
        assert!(client.name.len() <= 256 && !client.name.contains(char::is_control));
        let is_safe = |uri: &String| !uri.contains('#') && !uri.to_ascii_lowercase().starts_with("javascript:");
        assert!(client.redirect_uris.iter().all(is_safe));
    }
    clients.iter().any(Option::is_some)
}

pub fn client_seeds() -> Vec<Vec<u8>> {
    let uris = ["https://agent.example/back", "http://127.0.0.1:8/cb", "cursor://agent/cb"];
    let public = json!({ "client_id": URL, "client_name": "Agent", "redirect_uris": uris });
    let signing = json!({
        "client_id": URL, "redirect_uris": uris, "token_endpoint_auth_method": "private_key_jwt",
        "jwks_uri": "https://agent.example/keys",
    });
    let id = McpClient::register(&public).expect("valid metadata")["client_id"].as_str().expect("an ID").to_owned();
    [public.to_string(), signing.to_string(), id].map(String::into_bytes).into()
}

//! The metadata of MCP clients: from a dynamic registration (RFC 7591), or from a client ID metadata document.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use serde_json::{Value, json};

use crate::codec;
use crate::config::{MAX_MCP_CLIENT_ID_BYTES, MAX_MCP_DOCUMENT_BYTES, MAX_MCP_REDIRECT_URIS};
use crate::oauth::OAuthError;
use crate::request::{Context, EarlyExit, UrlSource, Work};
use crate::state::text::{check_https_url, check_redirect_uri, is_loopback_or_private_scheme};
use crate::state::{Client, ClientAuthMethod, MCP_REGISTRATION_PREFIX, McpClientKind};
use crate::uri::{self, UriComponents};

/// A longer client name is shortened to this many characters.
const MAX_NAME_CHARS: usize = 60;
/// The maximum length in bytes of `jwks_uri`, which codes and refresh tokens carry.
const MAX_JWKS_URI_BYTES: usize = 256;
/// A node uses a fetched document for this long, unless its `Cache-Control` header sets a shorter time.
const DOCUMENT_TTL: Duration = Duration::from_secs(600);
/// A document that does not fit a request is fetched again if it is older than this.
const MIN_REFETCH_INTERVAL: Duration = Duration::from_secs(10);
const GRANT_TYPES: [&str; 2] = ["authorization_code", "refresh_token"];

/// The validated metadata of an MCP client. All other fields are ignored, including grant types and scopes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct McpClient {
    /// The name that the client claims.
    #[n(0)]
    pub name: String,
    /// Its redirect URIs.
    #[n(1)]
    pub redirect_uris: Vec<String>,
    /// The URL of its keys, if its document selects `private_key_jwt`.
    #[n(2)]
    pub jwks_uri: Option<String>,
}

impl McpClient {
    /// Registers a public client, and returns the response (RFC 7591, section 3.2.1). Nothing is stored: the client ID
    /// contains the metadata. It needs no signature, since anyone can register any metadata.
    ///
    /// # Errors
    /// The metadata is invalid, or too long for a client ID.
    pub fn register(metadata: &Value) -> Result<Value, OAuthError> {
        let invalid_uri = |problem| OAuthError::with_code("invalid_redirect_uri", problem);
        if !metadata.is_object() {
            return Err(OAuthError::with_code(
                "invalid_client_metadata",
                "the client metadata must be a JSON object",
            ));
        }
        let redirect_uris = redirect_uris(metadata).map_err(invalid_uri)?;
        if !redirect_uris.iter().all(|uri| is_valid_redirect_uri(uri)) {
            return Err(invalid_uri(INVALID_URI_MESSAGE));
        }
        let client = McpClient { name: display_name(metadata, "Unnamed app"), redirect_uris, jwks_uri: None };
        let id = client.id();
        if id.len() > MAX_MCP_CLIENT_ID_BYTES {
            return Err(invalid_uri("the redirect URIs are too long: register fewer or shorter ones"));
        }
        Ok(json!({
            "client_id": id,
            "client_name": client.name,
            "redirect_uris": client.redirect_uris,
            "token_endpoint_auth_method": ClientAuthMethod::None.name(),
            "grant_types": GRANT_TYPES,
            "response_types": ["code"],
        }))
    }

    fn id(&self) -> String {
        format!("{MCP_REGISTRATION_PREFIX}{}", URL_SAFE_NO_PAD.encode(codec::to_cbor(self)))
    }

    /// The metadata in a client ID. `None` unless [`McpClient::register`] returns exactly this ID for it.
    pub fn from_id(id: &str) -> Option<McpClient> {
        let encoded = id.strip_prefix(MCP_REGISTRATION_PREFIX).filter(|_| id.len() <= MAX_MCP_CLIENT_ID_BYTES)?;
        let client: McpClient = codec::from_cbor(&URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()?;
        let metadata = json!({ "client_name": client.name, "redirect_uris": client.redirect_uris });
        // The ID is unsigned, so its metadata must be validated again.
        (McpClient::register(&metadata).ok()?["client_id"] == id).then_some(client)
    }

    /// Validates the client ID metadata document that was fetched from `url`.
    ///
    /// # Errors
    /// What is wrong with the document.
    pub fn from_document(url: &str, text: &str) -> Result<McpClient, &'static str> {
        if text.len() > MAX_MCP_DOCUMENT_BYTES {
            return Err("the client metadata document is larger than 16 KiB");
        }
        let document = serde_json::from_str::<Value>(text).ok().filter(Value::is_object);
        let document = document.ok_or("the client metadata document must be a JSON object")?;
        // Without this check, a document could claim to describe a client at another URL.
        if document["client_id"] != url {
            return Err("client_id in the client metadata document must equal the document's URL");
        }
        // A document serves many authorization servers, so it may list URIs that only others accept.
        let redirect_uris: Vec<String> =
            redirect_uris(&document)?.into_iter().filter(|uri| is_valid_redirect_uri(uri)).collect();
        if redirect_uris.is_empty() {
            return Err(INVALID_URI_MESSAGE);
        }
        Ok(McpClient { name: display_name(&document, uri::host(url)), redirect_uris, jwks_uri: jwks_uri(&document)? })
    }

    /// The metadata of a client. A cached document is fetched again if it is invalid or `fits` rejects it.
    pub(in crate::oauth) fn find(
        on: &Context<'_>,
        kind: McpClientKind,
        id: &str,
        fits: impl Fn(&McpClient) -> bool,
    ) -> Result<McpClient, EarlyExit<&'static str>> {
        if kind == McpClientKind::Registration {
            return Ok(McpClient::from_id(id).ok_or("client_id does not match a registered client")?);
        }
        if !is_document_url(id) {
            return Err("the URL in client_id must have a path, and no username, fragment or dot segment".into());
        }
        let fetch = |max_age| Work::Fetch { address: id.to_owned(), max_age, source: UrlSource::SelfRegistered };
        let Some((text, is_fresh)) = on.known.fetched_document(id) else {
            return Err(EarlyExit::Work(fetch(DOCUMENT_TTL)));
        };
        let text = text.ok_or("cannot fetch the client metadata document: the node's log shows the cause");
        match text.and_then(|text| McpClient::from_document(id, text)) {
            Ok(client) if is_fresh || fits(&client) => Ok(client),
            Err(problem) if is_fresh => Err(problem.into()),
            // The client may have changed its document since it was cached.
            Ok(_) | Err(_) => Err(EarlyExit::Work(fetch(MIN_REFETCH_INTERVAL))),
        }
    }

    /// The profile under which the authorization and token endpoints treat this client: a public, self-registered one.
    pub(in crate::oauth) fn into_profile(self) -> Client {
        Client {
            name: self.name,
            auth_method: ClientAuthMethod::None,
            grants: GRANT_TYPES.map(str::to_owned).into(),
            redirect_uris: self.redirect_uris,
            jwks_uri: self.jwks_uri,
            is_self_registered: Some(true),
            ..Client::default()
        }
    }
}

const INVALID_URI_MESSAGE: &str =
    "a redirect URI must use https, a loopback address or the app's own scheme, and have no fragment or wildcard";

fn is_document_url(url: &str) -> bool {
    let is_dots = |segment: &str| matches!(segment.to_ascii_lowercase().replace("%2e", ".").as_str(), "." | "..");
    let has_path =
        UriComponents::parse(url).is_some_and(|url| url.path.len() > 1 && !url.path.split('/').any(is_dots));
    has_path && !url.contains('#') && check_https_url("client_id", url).is_ok() && uri::normalize_url(url).is_some()
}

fn redirect_uris(metadata: &Value) -> Result<Vec<String>, &'static str> {
    let list = metadata["redirect_uris"].as_array().filter(|list| (1..=MAX_MCP_REDIRECT_URIS).contains(&list.len()));
    let uris = list.and_then(|list| list.iter().map(|uri| uri.as_str().map(str::to_owned)).collect());
    uris.ok_or("redirect_uris must be a list of 1 to 32 URIs")
}

/// Plain HTTP is allowed only on the user's own machine.
fn is_valid_redirect_uri(uri: &str) -> bool {
    let is_https = UriComponents::parse(uri).is_some_and(|uri| uri.default_port() == Some(443));
    check_redirect_uri("redirect_uris", uri, false).is_ok() && (is_https || is_loopback_or_private_scheme(uri))
}

/// The client's name, without characters that could hide or reorder the text around it.
fn display_name(metadata: &Value, default: &str) -> String {
    let is_hidden = |letter: &char| {
        letter.is_control()
            || matches!(letter, '\u{61c}' | '\u{feff}')
            || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
    };
    let sanitize = |name: &str| {
        let name: String = name.chars().filter(|letter| !is_hidden(letter)).take(MAX_NAME_CHARS).collect();
        name.trim().to_owned()
    };
    metadata["client_name"]
        .as_str()
        .map(sanitize)
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| sanitize(default))
}

/// A public document cannot contain a secret, so the client either is public or signs with a published key.
fn jwks_uri(document: &Value) -> Result<Option<String>, &'static str> {
    let method = &document["token_endpoint_auth_method"];
    let is_valid = |url: &&str| {
        url.starts_with("https://") && url.len() <= MAX_JWKS_URI_BYTES && check_https_url("jwks_uri", url).is_ok()
    };
    match (method.as_str().and_then(ClientAuthMethod::parse), document["jwks_uri"].as_str().filter(is_valid)) {
        _ if !document["client_secret"].is_null() => Err("a client metadata document must not contain a secret"),
        (None, _) if method.is_null() => Ok(None),
        (Some(ClientAuthMethod::None), _) => Ok(None),
        (Some(ClientAuthMethod::PrivateKeyJwt), Some(url)) => Ok(Some(url.to_owned())),
        _ => Err("a client metadata document must use the method none, or private_key_jwt with an https jwks_uri"),
    }
}

//! Records which MCP (Model Context Protocol) server an OAuth grant is for, and rechecks access to that server when a
//! code is redeemed or a token is refreshed or introspected.

use std::sync::LazyLock;

use minicbor::{Decode, Encode};

use super::McpClient;
use crate::codec;
use crate::oauth::assertion::Assertion;
use crate::oauth::claims::OFFLINE_ACCESS;
use crate::oauth::client::{CallingClient, authenticate};
use crate::oauth::client_keys::{CLIENT_KEYS_UNAVAILABLE, jwks_fetch_failed};
use crate::oauth::{ClientRequest, Form, OAuthError};
use crate::request::{Context, EarlyExit};
use crate::state::{
    AppProtocol, Client, ClientAuthMethod, DataKey, McpClientKind, McpClientOrigin, MissingData, RevocationMark,
    View, canonical_mcp_resource,
};

/// The profile that the token endpoint uses for any client without a stored one. The client-specific data comes from
/// its code or refresh token.
static DEFAULT_CLIENT_PROFILE: LazyLock<Client> = LazyLock::new(|| McpClient::default().into_profile());

/// What codes, refresh tokens and access tokens for an MCP server carry, so that no node fetches a document again.
#[derive(Clone, Debug, Encode, Decode)]
pub(in crate::oauth) struct McpGrant {
    /// The server's app ID.
    #[n(0)]
    pub server: String,
    /// A hash of the server's creation and URL. A re-created app inherits no grants.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub binding: [u8; 16],
    /// The client's name in consents and revocations: its ID if it is stored, and otherwise a hash of the ID.
    #[n(2)]
    pub client_key: String,
    /// The redirect URI that received the code.
    #[n(3)]
    pub redirect_uri: String,
    /// The URL of the keys with which a client with a metadata document must authenticate.
    #[n(4)]
    pub jwks_uri: Option<String>,
}

/// Authenticates a client at the token or revocation endpoint, the only ones that accept clients without a stored
/// profile. Such a client still has to pass [`McpGrant::authenticate_client`].
pub(in crate::oauth) fn authenticate_for_tokens<'a>(
    on: &Context<'a>,
    request: &'a ClientRequest,
) -> Result<CallingClient<'a>, EarlyExit<OAuthError>> {
    if on.state.has_mcp_servers() {
        let id = request.form.get("client_id").map_or_else(|| request.client_id().into(), Into::into);
        let caller = CallingClient { id, client: &DEFAULT_CLIENT_PROFILE };
        if on.state.unstored_client_kind(&caller.id).is_some() {
            return Ok(caller);
        }
    }
    authenticate(on, request)
}

impl McpGrant {
    pub(crate) fn server_binding(server: &Client) -> [u8; 16] {
        let hash = blake3::hash(&codec::to_cbor(&(server.created, server.creation, &server.mcp_resource)));
        std::array::from_fn(|at| hash.as_bytes()[at])
    }

    /// The server's marks, which revoke the grant. They occupy the positions that an
    /// exchanged token uses for its `origin` client.
    pub fn revocation_marks<'a>(&'a self, user: &'a str) -> [RevocationMark<'a>; 2] {
        RevocationMark::of_app(user, &self.server)
    }

    pub(super) fn client_origin<'a>(&'a self, client_id: &'a str) -> McpClientOrigin<'a> {
        let is_document =
            client_id != self.client_key && McpClientKind::from_client_id(client_id) == Some(McpClientKind::Document);
        McpClientOrigin { document: is_document.then_some(client_id), redirect_uri: &self.redirect_uri }
    }

    /// The server, unless it was deleted or re-created, or has another URL now.
    pub(crate) fn current_server<'a>(&self, view: &'a View) -> Option<&'a Client> {
        view.app_using(AppProtocol::Mcp, &self.server)
            .filter(|server| McpGrant::server_binding(server) == self.binding)
    }

    /// Checks that the server still exists, accepts the client, and may be used by the user. The error names the data
    /// of which a peer may have a newer value.
    pub fn check_access(&self, view: &View, client_id: &str, user: &str, is_mfa: bool) -> Result<(), MissingData> {
        let resource = self.current_server(view).and_then(|server| server.mcp_resource.as_deref());
        let Some(resource) =
            resource.filter(|resource| view.admits_mcp_client(resource, self.client_origin(client_id)))
        else {
            return Err(view.newer_lookup(DataKey::Client(self.server.clone())));
        };
        match view.denied_mcp_server(user, resource, is_mfa) {
            Some((server, _)) => Err(view.app_access_lookup(user, server)),
            None => Ok(()),
        }
    }

    /// Verifies the client assertion, if the client's document required one when the grant began.
    pub(crate) fn authenticate_client(
        &self,
        on: &Context<'_>,
        id: &str,
        request: &ClientRequest,
    ) -> Result<(), EarlyExit<OAuthError>> {
        let Some(jwks_uri) = &self.jwks_uri else { return Ok(()) };
        let client = Client {
            auth_method: ClientAuthMethod::PrivateKeyJwt,
            jwks_uri: Some(jwks_uri.clone()),
            ..DEFAULT_CLIENT_PROFILE.clone()
        };
        let failed = || OAuthError::invalid_client("client authentication failed");
        let assertion = request.form.get("client_assertion").ok_or_else(failed)?;
        let assertion = Assertion::read(request.form.get("client_assertion_type"), Some(assertion))?;
        let is_proven = assertion.client() == id
            && assertion.authenticates_client(on, &client, &request.assertion_replay_check)?;
        if !is_proven && jwks_fetch_failed(on, (&client).into()) {
            return Err(OAuthError::invalid_client(CLIENT_KEYS_UNAVAILABLE).into());
        }
        if is_proven { Ok(()) } else { Err(failed().into()) }
    }

    /// Checks that a token request names no resource but the server.
    pub(crate) fn check_targets(server: &Client, form: &Form) -> Result<(), OAuthError> {
        let mut targets = form.all("resource").chain(form.all("audience"));
        match targets.all(|target| canonical_mcp_resource(target) == server.mcp_resource) {
            true => Ok(()),
            false => Err(OAuthError::invalid_target("a request for an MCP server must name no other resource")),
        }
    }

    /// The scopes of an access token: those of the grant that the server still has. If `requested` names any of the
    /// server's scopes, only those are included.
    pub(crate) fn token_scope(server: &Client, granted: &str, requested: Option<&str>) -> Result<String, OAuthError> {
        let requested: Vec<&str> =
            requested.unwrap_or_default().split(' ').filter(|name| server.scopes.contains(*name)).collect();
        // A refresh may narrow the scope, but never widen it (RFC 6749, section 6).
        if !requested.iter().all(|name| granted.split(' ').any(|granted| granted == *name)) {
            return Err(OAuthError::invalid_scope("the requested scopes exceed those granted to the refresh token"));
        }
        let is_kept = |name: &&str| {
            *name == OFFLINE_ACCESS
                || server.scopes.contains(*name) && (requested.is_empty() || requested.contains(name))
        };
        Ok(granted.split(' ').filter(is_kept).collect::<Vec<_>>().join(" "))
    }
}

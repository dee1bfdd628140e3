//! Adds the token claims that Keycloak's client libraries expect, and wraps refresh tokens so that they look like
//! JWTs.

use serde_json::{Map, Value};

use super::roles;
use crate::compact::CollectTree;
use crate::oauth::{AccessTokenClaims, Confirmation, jwt};
use crate::state::{Client, View};

/// The space reserved in an access token for the claims that this module adds, and for an RSA signature.
pub(in crate::oauth) const RESERVED_BYTES: usize = 1280;
/// The longest nonce that is repeated in access and refresh tokens, where keycloak-js before version 24 checks it.
const MAX_NONCE_BYTES: usize = 64;
/// The encoded header `{"alg":"HS256","typ":"JWT"}`, which Keycloak's refresh tokens have.
const REFRESH_HEADER: &str = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9";

/// The claims that an access token has in addition to those about its user.
pub(in crate::oauth) fn access_claims(view: &View, client: &Client, token: &AccessTokenClaims) -> Map<String, Value> {
    let is_clients_own = is_service_account_token(token);
    let mut claims = if is_clients_own { roles::service_role_claims(view, client) } else { Map::new() };
    if is_clients_own && token.scope.as_deref().unwrap_or_default().split(' ').any(|scope| scope == "profile") {
        claims.insert("preferred_username".into(), service_username(&token.client_id).into());
    }
    claims.extend(protocol_claims(token));
    claims
}

/// The part of [`access_claims`] that claim mappings cannot change.
pub(in crate::oauth) fn protocol_claims(token: &AccessTokenClaims) -> [(String, Value); 2] {
    let claims = [("azp", token.client_id.as_str()), ("typ", Confirmation::token_type(token.cnf.as_ref()))];
    claims.map(|(name, value)| (name.to_owned(), value.into()))
}

/// Whether the app obtained the token for its own service account.
pub(in crate::oauth) fn is_service_account_token(token: &AccessTokenClaims) -> bool {
    token.grant.is_none() && token.origin.is_none()
}

pub(in crate::oauth) fn service_username(client_id: &str) -> String {
    format!("service-account-{}", client_id.to_lowercase())
}

/// The claims that tie a token to the user's session and sign-in.
pub(in crate::oauth) fn session_claims(sid: &str, nonce: Option<&str>) -> Map<String, Value> {
    let nonce = nonce.filter(|nonce| nonce.len() <= MAX_NONCE_BYTES).map(|nonce| ("nonce", nonce));
    let claims = [("sid", sid), ("session_state", sid)].into_iter().chain(nonce);
    claims.map(|(name, value)| (name.to_owned(), value.into())).collect_tree()
}

/// Gives a refresh token the form of a JWT, because keycloak-js and other libraries decode it. The sealed token takes
/// the place of the signature. Nodes never read the claims.
pub(in crate::oauth) struct RefreshEnvelope {
    pub claims: Map<String, Value>,
    /// When the token expires, in seconds since the Unix epoch.
    pub expires_s: u64,
}

impl RefreshEnvelope {
    pub fn wrap(mut self, sealed: &str, token: &AccessTokenClaims) -> String {
        let texts = [("typ", "Refresh"), ("iss", &token.iss), ("sub", &token.sub), ("azp", &token.client_id)];
        self.claims.extend(texts.map(|(name, value)| (name.to_owned(), value.into())));
        self.claims.extend([("iat".to_owned(), token.iat.into()), ("exp".to_owned(), self.expires_s.into())]);
        format!("{}.{sealed}", jwt::encode_unsigned(REFRESH_HEADER, &self.claims))
    }
}

/// The sealed token within a [`RefreshEnvelope`]. Any other text is returned unchanged.
pub(in crate::oauth) fn without_envelope(token: &str) -> &str {
    let rest = token.strip_prefix(REFRESH_HEADER).and_then(|rest| rest.strip_prefix('.'));
    rest.and_then(|rest| rest.split_once('.')).map_or(token, |(_, sealed)| sealed)
}

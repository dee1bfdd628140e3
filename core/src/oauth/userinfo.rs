//! The userinfo endpoint (OpenID Connect Core, section 5.3), which returns the claims that an access token's scopes
//! allow.

use std::sync::Arc;

use serde_json::{Map, Value};
use zeroize::Zeroizing;

use super::claims::ClaimSelector;
use super::dpop::{DpopError, DpopProof, ProofTarget};
use super::mapping::ClaimMapper;
use super::token_user::{AcceptedToken, validate_access_token};
use super::verify::SignatureCache;
use super::{
    AccessTokenClaims, ClientCertificate, Confirmation, OAuthError, UnsignedJwt, client_signing_alg, signer_for,
};
use crate::request::{Context, Decision, DecisionResult};
use crate::state::{ClaimTarget, Client};

/// `GET /userinfo` with an access token.
pub struct UserInfo {
    token: Zeroizing<String>,
    signature_cache: SignatureCache,
    method: &'static str,
    /// The DPoP proof, if the request has one.
    dpop_proof: Option<DpopProof>,
    /// The connection's TLS client certificate.
    certificate: Option<Arc<ClientCertificate>>,
}

/// The userinfo response: the claims about a user.
#[derive(Debug)]
pub enum UserInfoReply {
    /// As JSON.
    Plain(Value),
    /// The claims as a JWT, to be signed.
    Signed(UnsignedJwt),
}

/// Why a userinfo request is refused (RFC 6750, section 3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BearerError {
    /// The token is invalid, expired or revoked.
    #[error("the access token is invalid, expired or revoked")]
    InvalidToken,
    /// The token is bound to a key or a certificate, and the caller did not prove possession of it.
    #[error("the request's DPoP proof or client certificate is missing or does not match the access token")]
    Unproven,
    /// The token is valid, but lacks the scope `openid`.
    #[error("the access token must have the openid scope")]
    InsufficientScope,
    /// The DPoP proof is not valid.
    #[error("{}", OAuthError::from(*.0).description)]
    BadProof(DpopError),
    /// This node cannot validate tokens yet.
    #[error("this node is not ready and may lack token revocations")]
    NotYet,
}

impl UserInfo {
    /// A request with this access token.
    pub fn new(token: String) -> UserInfo {
        UserInfo {
            token: token.into(),
            signature_cache: SignatureCache::default(),
            method: "GET",
            dpop_proof: None,
            certificate: None,
        }
    }

    /// This request over a connection with this client certificate.
    pub fn with_certificate(self, certificate: Option<Arc<ClientCertificate>>) -> UserInfo {
        UserInfo { certificate, ..self }
    }

    /// A request with this HTTP method, whose token is bound to a DPoP key.
    pub fn by_dpop(token: String, method: &'static str, proof: Option<DpopProof>) -> UserInfo {
        // A missing proof becomes an empty one, so that it fails instead of turning this into a Bearer request.
        let key_proof = Some(proof.unwrap_or_else(|| DpopProof::new("")));
        UserInfo { method, dpop_proof: key_proof, ..UserInfo::new(token) }
    }

    /// Checks that the caller has the key or the certificate to which the token is bound: a thief has neither. A token that is not bound to a key
    /// must come as `Bearer`, not as `DPoP`.
    fn check_sender_constraint(&self, on: &Context<'_>, claims: &AccessTokenClaims) -> Result<(), BearerError> {
        let Confirmation { jkt, certificate } = claims.cnf.clone().unwrap_or_default();
        let presented = self.certificate.as_ref().map(|certificate| certificate.thumbprint());
        if certificate.is_some() && certificate.as_deref() != presented {
            return Err(BearerError::Unproven);
        }
        let Some(proof) = &self.dpop_proof else {
            return if jkt.is_none() { Ok(()) } else { Err(BearerError::Unproven) };
        };
        let presented = ProofTarget { method: self.method, path: "/userinfo", token: Some(&self.token) };
        let key = proof.verify(on, &presented).map_err(BearerError::BadProof)?;
        if jkt == Some(key) { Ok(()) } else { Err(BearerError::Unproven) }
    }

    /// The claims in the form that the client's profile asks for: as JSON, or as a JWT.
    fn build_reply(
        on: &Context<'_>,
        client: &str,
        mut claims: Map<String, Value>,
    ) -> Result<UserInfoReply, BearerError> {
        let profile = on.state.get::<Client>(client);
        let Some(profile) = profile.filter(|client| client.userinfo_signed_response_alg.is_some()) else {
            return Ok(UserInfoReply::Plain(claims.into()));
        };
        let signer = signer_for(on.state, client_signing_alg(profile, &profile.userinfo_signed_response_alg))
            .map_err(|_| BearerError::NotYet)?;
        claims.insert("iss".into(), on.state.issuer_for(profile).into_owned().into());
        claims.insert("aud".into(), client.into());
        Ok(UserInfoReply::Signed(signer.build_jwt("JWT", &claims)))
    }
}

impl Decision for UserInfo {
    type Value = UserInfoReply;
    type Fault = BearerError;

    const NAME: &'static str = "userinfo";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<UserInfoReply, BearerError> {
        let AcceptedToken { claims, user } = validate_access_token(on, &self.token, &self.signature_cache)
            .map_err(|fault| fault.into_early_exit(BearerError::InvalidToken, BearerError::NotYet))?;
        self.check_sender_constraint(on, &claims)?;
        let scopes: Vec<&str> = claims.scope.as_deref().unwrap_or_default().split(' ').collect();
        match user {
            Some(user) if scopes.contains(&"openid") => {
                let client = on.state.get::<Client>(&claims.client_id);
                let source = ClaimSelector {
                    view: on.state,
                    client,
                    scopes: &scopes,
                    requested_claims: &user.userinfo_claims,
                };
                let mut user_claims =
                    match client.and_then(|it| ClaimMapper::for_token(on.state, it, &claims, Some(&user.name))) {
                        Some(mapper) => {
                            mapper.map_claims(ClaimTarget::Userinfo, &claims.sub, || source.for_user(&user.name))
                        }
                        None => source.for_user(&user.name),
                    };
                // `sub` is required, and is set last so that no mapping can change it.
                user_claims.insert("sub".into(), claims.sub.as_str().into());
                Ok((UserInfo::build_reply(on, &claims.client_id, user_claims)?, Vec::new()))
            }
            _ => Err(BearerError::InsufficientScope.into()),
        }
    }
}

impl std::fmt::Debug for UserInfo {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UserInfo")
    }
}

//! The token revocation endpoint (RFC 7009).

use super::grants::refresh_token;
use super::keycloak::tokens::without_envelope;
use super::mcp::authenticate_for_tokens;
use super::token_user::decrypt_user;
use super::verify::{PresentedToken, SignatureCache, TokenError, verify};
use super::{ClientRequest, OAuthError, password_login};
use crate::mutants::mutate;
use crate::request::{Change, Context, EarlyExit, Outcome, Question};
use crate::state::{DataKey, MissingData, RevocationMark, WriteKind};

/// `POST /revoke`: a client revokes one of its tokens, and the revocation replicates to all nodes. The request also
/// succeeds for a token that this cluster did not issue.
#[derive(Debug)]
pub struct Revoke {
    request: ClientRequest,
    signature_cache: SignatureCache,
}

impl Revoke {
    /// The revocation request of a client.
    pub fn new(request: ClientRequest) -> Revoke {
        Revoke { request, signature_cache: SignatureCache::default() }
    }

    /// Revokes the token. Another client's token is refused (section 2.1) with `invalid_grant` (RFC 6749, section
    /// 5.2), whether or not it is valid, so that the error does not reveal its validity. `token_type_hint` is not
    /// needed, because access tokens contain dots and unwrapped refresh tokens do not.
    fn revoke_token(&self, on: &Context<'_>) -> Result<Outcome<Result<(), OAuthError>>, EarlyExit<OAuthError>> {
        let caller = authenticate_for_tokens(on, &self.request)?;
        let token = self.request.form.get("token");
        let token = token.ok_or_else(|| OAuthError::invalid_request("token is missing"))?;
        let token = without_envelope(token);
        let done = |changes| Ok(Outcome::Done { answer: Ok(()), changes });
        // A token is treated as not from this cluster only if every node reports that it lacks the key. Then no
        // revocation has to be stored.
        let unknown = |key| Ok(Outcome::Missing(MissingData { of_all: true, ..on.state.newer_lookup(key) }, Ok(())));
        if !token.contains('.') {
            return match refresh_token::revoke(on, &caller, token)? {
                Err(key) => unknown(key),
                Ok(changes) if changes.is_empty() => done(password_login::revoke(on, &caller, token)?),
                Ok(changes) => done(changes),
            };
        }
        // An invalid token is not an error at this endpoint (RFC 7009, section 2.2).
        let Ok(presented) = PresentedToken::read(token) else { return done(Vec::new()) };
        if presented.claimed_client() != caller.id {
            return Err(OAuthError::invalid_grant("the token was issued to another client").into());
        }
        // This node's clock may be fast, whereas the purge mark follows only a confirmed one. A token that was issued
        // under a fast clock is not valid yet, but would be later.
        let at = on.now.wall.min(on.state.entries.purge_mark()).max(presented.unverified_valid_from());
        match verify(on.state, token, at, &self.signature_cache) {
            Ok(verified) => {
                // A client that exceeds its revocation quota for one user loses all its tokens for that user, and no
                // others. All users of an MCP client share its ID, so the quota must never be charged to such a
                // client.
                let owner = match decrypt_user(on, &verified.claims) {
                    Ok(Some(user)) => {
                        RevocationMark::Access { user: &user.name, client: user.client_key(&caller.id) }.cell()
                    }
                    Ok(None) | Err(_) if on.state.unstored_client_kind(&caller.id).is_some() => {
                        return done(Vec::new());
                    }
                    Ok(None) | Err(_) => RevocationMark::App(&caller.id).cell(),
                };
                done(vec![Change::Invalidate { entry: verified.id, expiry: verified.expires, owner: Some(owner) }])
            }
            Err(TokenError::UnknownKey(kid)) => {
                mutate!(UnknownKeyRevoked, unknown(DataKey::TokenKey(kid)), { done(Vec::new()) })
            }
            Err(_) => done(Vec::new()),
        }
    }
}

impl Question for Revoke {
    type Answer = Result<(), OAuthError>;

    const NAME: &'static str = "revoke";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.request.audit_name()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.revoke_token(on).unwrap_or_else(|stop| stop.into_outcome(Err))
    }
}

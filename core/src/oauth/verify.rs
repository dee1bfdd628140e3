//! Verifies access tokens against a view of the state and a clock. Cheap checks come first, so that a token that
//! fails them causes neither a signature check nor a peer lookup.

use std::sync::OnceLock;

use super::jwt::{self, AccessTokenClaims, UnverifiedToken};
use crate::mutants::mutate;
use crate::state::{
    CredentialRejection, EntryId, KeyStage, Requirements, Revocable, RevocationMark, RevocationStamp, Validity, View,
};
use crate::time::Wall;

/// A valid access token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedToken {
    /// The token's claims.
    pub claims: AccessTokenClaims,
    /// The ID of the entry that would revoke the token.
    pub id: EntryId,
    /// When it expires.
    pub expires: Wall,
}

/// Why a token is not valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// The token does not have the form of this cluster's access tokens.
    Malformed,
    /// The token names another issuer.
    ForeignIssuer,
    /// The token has expired: by the clock, or because revocations from its time have been purged.
    Expired,
    /// The token is dated further in the future than clocks may differ, or expires before it begins.
    NotYetValid,
    /// No admitted node that is known here publishes the token's key; a peer may have it.
    UnknownKey(String),
    /// An administrator withdrew the key.
    WithdrawnKey,
    /// The key's last token has expired.
    RetiredKey,
    /// The signature is wrong.
    BadSignature,
    /// The token was revoked, alone or with all tokens of its client.
    Revoked,
    /// Its client was deleted.
    DeletedClient,
}

/// Caches the result of a token's signature check. The result is valid for every view, because a key's ID is its
/// hash.
#[derive(Debug, Default)]
pub struct SignatureCache(OnceLock<bool>);

/// Verifies an access token of any node of the cluster. This checks neither the token's user nor whether this node may
/// validate, so it is not sufficient to grant access.
///
/// # Errors
/// Why the token is refused.
pub fn verify(view: &View, token: &str, now: Wall, proof: &SignatureCache) -> Result<VerifiedToken, TokenError> {
    let presented = PresentedToken::read(token)?;
    presented.validate(view, now, proof)?;
    Ok(VerifiedToken { claims: presented.token.claims, id: presented.id, expires: presented.expires })
}

/// A parsed access token, which can be validated against several views.
pub struct PresentedToken<'a> {
    token: UnverifiedToken<'a>,
    id: EntryId,
    expires: Wall,
}

impl<'a> PresentedToken<'a> {
    /// Parses a token without verifying it.
    ///
    /// # Errors
    /// [`TokenError::Malformed`].
    pub fn read(token: &'a str) -> Result<PresentedToken<'a>, TokenError> {
        let token = jwt::decode(token).ok_or(TokenError::Malformed)?;
        let id = EntryId::token(jwt::decode_exact(&token.claims.jti).ok_or(TokenError::Malformed)?);
        Ok(PresentedToken { expires: Wall::from_seconds(token.claims.exp), id, token })
    }

    /// Validates the token against a view of the state and a clock.
    ///
    /// # Errors
    /// Why the token is refused.
    pub fn validate(&self, view: &View, now: Wall, proof: &SignatureCache) -> Result<(), TokenError> {
        let UnverifiedToken { kid, claims, signing_input: signed, algorithm, signature } = &self.token;
        check_claims(view, claims, self.expires, now)?;

        if view.key_is_withdrawn(kid) {
            return Err(TokenError::WithdrawnKey);
        }
        let key = view.token_keys.get(kid.as_str()).ok_or_else(|| TokenError::UnknownKey(kid.clone()))?;
        if is_key_retired(view, key.published.stage, now) {
            return Err(TokenError::RetiredKey);
        }
        let is_signed = || *proof.0.get_or_init(|| key.verify(*algorithm, signed, signature));
        let is_authentic = mutate!(AlgNoneAccepted, is_signed(), { *signature == [0; 64] || is_signed() });
        if !is_authentic {
            return Err(TokenError::BadSignature);
        }
        view.recorded_validity(&(claims, self.id), now).map_err(|rejection| match rejection {
            CredentialRejection::DeletedApp => TokenError::DeletedClient,
            _ => TokenError::Revoked,
        })
    }

    /// The time from which the token claims to be valid; nothing of it is verified.
    pub(super) fn unverified_valid_from(&self) -> Wall {
        Wall::from_seconds(self.token.claims.iat.max(self.token.claims.nbf.unwrap_or(0)))
    }

    /// The token's unverified `client_id` claim.
    pub(crate) fn claimed_client(&self) -> &str {
        &self.token.claims.client_id
    }
}

/// A token's claims with its ID: the dependencies that can be read without a wrapping key.
impl Revocable for (&AccessTokenClaims, EntryId) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (AccessTokenClaims { client_id, origin, cut, .. }, id) = *self;
        let stamp = cut.as_deref().and_then(RevocationStamp::parse).unwrap_or_default();
        require.not_revoked(id)?;
        require.unrevoked(&[RevocationMark::Cluster, RevocationMark::App(client_id)], &stamp)?;
        require.unrevoked(origin.as_deref().map(RevocationMark::App).as_slice(), &stamp.for_original_client())?;
        [client_id].into_iter().chain(origin).try_for_each(|id| require.app_not_deleted(id))
    }
}

/// Whether tokens of this key are no longer accepted. Tokens of an upcoming key are accepted: its owner may have
/// activated it since.
pub(super) fn is_key_retired(view: &View, stage: KeyStage, now: Wall) -> bool {
    match stage {
        KeyStage::Upcoming | KeyStage::Active => false,
        KeyStage::Retiring(until) => view.has_expired(until, now),
    }
}

fn check_claims(view: &View, claims: &AccessTokenClaims, expires: Wall, now: Wall) -> Result<(), TokenError> {
    if *claims.cluster_issuer.as_ref().unwrap_or(&claims.iss) != view.config.issuer {
        return Err(TokenError::ForeignIssuer);
    }
    if view.has_expired(expires, now) {
        return Err(TokenError::Expired);
    }
    let skew = view.config.gossip.max_clock_drift;
    // The issuing node's clock may be ahead. The expiry gets no such leeway.
    let horizon = now.after(skew);
    let begins = claims.iat.max(claims.nbf.unwrap_or(0));
    if Wall::from_seconds(begins) > horizon || begins > claims.exp {
        return Err(TokenError::NotYetValid);
    }
    Ok(())
}

//! The `authorization_code` grant (RFC 6749, section 4.1; RFC 7636): an app exchanges a code for the user's tokens.
//! Any node can redeem a code, whichever node issued it. A code is single-use, and reusing it revokes its grant.

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::super::OAuthError;
use super::super::connected_apps::{TokenSource, record_connected_app};
use super::super::near_miss::{NearMiss, explained};
use super::super::sealed::{DecryptError, PayloadKind};
use super::super::token::GrantedTokens;
use super::sign_in::SignIn;
use super::{Grant, GrantRequest, access_token, refresh_token};
use crate::fault::Message;
use crate::mutants::mutate;
use crate::request::{ArbiterReply, ArbiterRequest, Change, DecisionResult, EarlyExit, Work};
use crate::state::{ClaimStatus, CodeClaim, EntryValue, GrantId, RevocationMark, View};
use crate::time::Wall;

/// This grant's entry in the grant table.
pub(super) const GRANT: Grant = Grant {
    name: "authorization_code",
    about: "An app obtains tokens for a user who signs in with a browser.",
    for_public: true,
    for_people: true,
    by_default: true,
    issue: redeem_code,
};

/// The encrypted content of an authorization code.
#[derive(Clone, Debug, Encode, Decode)]
pub(in crate::oauth) struct CodePayload {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub grant: [u8; 16],
    #[n(1)]
    pub client: String,
    /// The `redirect_uri` of the authorization request, if it had one.
    #[n(2)]
    pub redirect_uri: Option<String>,
    /// The PKCE code challenge; absent if the client needs none.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub challenge: Option<[u8; 32]>,
    #[n(4)]
    pub nonce: Option<String>,
    #[n(5)]
    pub expires: Wall,
    #[n(6)]
    pub sign_in: SignIn,
    /// The thumbprint of the DPoP key to which the code is bound (RFC 9449, section 10).
    #[n(7)]
    pub dpop_jkt: Option<String>,
    /// The ID of the issuing node, if that node alone decides which redemption succeeds.
    #[n(8)]
    #[cbor(with = "minicbor::bytes")]
    pub arbiter: Option<[u8; 16]>,
}

impl CodePayload {
    /// The kind under which this code is sealed.
    pub fn kind(&self) -> PayloadKind {
        match (&self.sign_in.mcp, self.arbiter) {
            (Some(_), _) => PayloadKind::McpCode,
            (None, Some(_)) => PayloadKind::IssuerCode,
            (None, None) => PayloadKind::Code,
        }
    }

    fn decrypt(request: &GrantRequest<'_>, presented: &str) -> Result<CodePayload, DecryptError> {
        let GrantRequest { on, decrypt_cache: decrypted, .. } = request;
        let mut code = decrypted.open(on, PayloadKind::Code, presented);
        for kind in [PayloadKind::IssuerCode, PayloadKind::McpCode] {
            if matches!(code, Err(DecryptError::Invalid)) {
                code = decrypted.open(on, kind, presented);
            }
        }
        code
    }
}

fn redeem_code(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let presented = form.get("code").ok_or_else(|| OAuthError::invalid_request("code is missing"))?;
    // Another node may have issued the code with a key that has not replicated here yet.
    let code = CodePayload::decrypt(request, presented).map_err(|fault| match fault {
        DecryptError::Invalid => reject_grant("the authorization code is invalid or has expired"),
        DecryptError::Missing(key) => EarlyExit::Missing(
            on.state.newer_lookup(key),
            invalid_grant("no reachable node has the key to verify the authorization code"),
        ),
    })?;
    // These checks precede reuse detection, so that a client that cannot prove ownership neither consumes the code
    // nor revokes its grant.
    if code.client != caller.id {
        return Err(reject_grant("the authorization code was issued to another client"));
    }
    // The value must be identical to the one in the authorization request (RFC 6749, section 4.1.3).
    if code.redirect_uri.as_deref() != form.get("redirect_uri") {
        let near_miss = form.get("redirect_uri").and_then(|named| NearMiss::find_closest(&code.redirect_uri, named));
        return Err(reject_grant(explained!("redirect_uri does not match the authorization request", near_miss)));
    }
    if !verify_pkce(form.get("code_verifier"), code.challenge.as_ref()) {
        let message = Message::new(
            "code_verifier_mismatch",
            "code_verifier does not match the authorization request's code_challenge",
            &[],
        );
        return Err(OAuthError::with_message(OAuthError::invalid_grant, message).into());
    }
    if code.dpop_jkt.is_some() && code.dpop_jkt.as_deref() != request.dpop_jkt() {
        return Err(reject_grant("the DPoP proof must use the same key as the authorization request"));
    }
    let grant = GrantId(code.grant);
    let (tag, has_quorum) = (request.redemption_id, on.known.reached_quorum());
    // After waiting for a quorum, this request is decided again and finds its own redemption, which is not a reuse.
    let is_own = |value: &EntryValue| has_quorum.is_some() && value.bytes() == tag;
    if on.state.entries.get(&grant.entry()).is_some_and(|value| !is_own(value)) {
        // A reused code may have been stolen, so its tokens are revoked (RFC 6749, section 4.1.2).
        return Err(reject_reused_code(request, &code));
    }
    if on.state.has_expired(code.expires, on.now.wall) {
        return Err(reject_grant("the authorization code has expired"));
    }
    code.sign_in.authorize(request)?;
    let changes = vec![
        record_redemption(request, &code, EntryValue::new(&tag)),
        record_connected_app(on, &caller.id, caller.client, &code.sign_in, TokenSource::AuthorizationCode),
    ];
    match code.arbiter {
        Some(arbiter) => redeem_at_issuing_node(request, &code, arbiter)?,
        // Without PKCE an attacker can pass a stolen code to the honest app, which redeems it. So an arbiter has to
        // accept the redemption before there are tokens.
        None if on.state.config.tokens.strict_codes || code.challenge.is_none() => match has_quorum {
            None if !can_reach_quorum(on.state) => return Err(no_quorum().into()),
            None => return Err(EarlyExit::Work(Work::Settle(changes))),
            Some(false) => return Err(no_quorum().into()),
            Some(true) => {}
        },
        None => {}
    }
    let mut issued = code.sign_in.issue_tokens(request, grant, &code.sign_in.scope, code.nonce.as_deref())?;
    issued.refresh_token = refresh_token::initial_token(request, grant, &code.sign_in, tag);
    // A request that waited for a quorum has already written its changes.
    Ok((issued, if has_quorum.is_some() { Vec::new() } else { changes }))
}

fn no_quorum() -> OAuthError {
    let error = "cannot reach a quorum to confirm that the authorization code is unused: sign in again";
    OAuthError::temporarily_unavailable(error)
}

/// Whether enough members run this node's version. If not, no use is recorded, so the app can retry on another node.
fn can_reach_quorum(state: &View) -> bool {
    let members = state.pinned.len() + 1;
    state.readiness.peers_with_other_version.len() * 2 < members
}

/// Succeeds once the issuing node has granted the code to this request.
fn redeem_at_issuing_node(
    request: &GrantRequest<'_>,
    code: &CodePayload,
    arbiter: [u8; 16],
) -> Result<(), EarlyExit<OAuthError>> {
    let Some(reply) = request.on.known.arbiter_reply() else {
        let claim = CodeClaim { grant: GrantId(code.grant), redemption: request.redemption_id };
        return Err(EarlyExit::Work(Work::Arbitrate(ArbiterRequest::Claim { arbiter, claim })));
    };
    match reply {
        ArbiterReply::Claimed(ClaimStatus::Granted) => Ok(()),
        ArbiterReply::Claimed(ClaimStatus::Spent) => {
            mutate!(SpentCodeNotRevoked, Err(reject_reused_code(request, code)), {
                Err(invalid_grant("the authorization code has already been used; its tokens have been revoked")
                    .into())
            })
        }
        // Nothing shows that the code was used before, so its grant is not revoked.
        ArbiterReply::Claimed(ClaimStatus::Unknown) => {
            Err(reject_grant("the node that issued the code has restarted or discarded it: sign in again"))
        }
        ArbiterReply::Unreachable | ArbiterReply::Majority | ArbiterReply::Issuer(_) => {
            let error = "the node that issued the code is unreachable: sign in again";
            Err(OAuthError::temporarily_unavailable(error).into())
        }
    }
}

/// Rejects a code that was redeemed before, and revokes its grant.
fn reject_reused_code(request: &GrantRequest<'_>, code: &CodePayload) -> EarlyExit<OAuthError> {
    let revocation = record_redemption(request, code, GrantId::revoked_value());
    EarlyExit::RefusedWithChanges(
        invalid_grant("the authorization code has already been used; its tokens have been revoked"),
        vec![revocation],
    )
}

/// Verifies a PKCE verifier against its challenge (RFC 7636, section 4.6). Only S256 is supported. A verifier for a
/// code without a challenge is rejected, to prevent a PKCE downgrade attack (RFC 9700, section 4.8).
fn verify_pkce(verifier: Option<&str>, challenge: Option<&[u8; 32]>) -> bool {
    let Some(challenge) = challenge else {
        return verifier.is_none();
    };
    let is_verifier = |text: &&str| {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        // The length and the alphabet are those of RFC 7636, section 4.1.
        (43..=128).contains(&text.len()) && text.bytes().all(plain)
    };
    verifier.filter(is_verifier).is_some_and(|text| bool::from(Sha256::digest(text).as_slice().ct_eq(challenge)))
}

/// Records a code's redemption for the lifetime of the code and its tokens. `value` is the redemption's random ID, or
/// the marker of a revoked grant.
fn record_redemption(request: &GrantRequest<'_>, code: &CodePayload, value: EntryValue) -> Change {
    let on = request.on;
    let client = request.caller.client;
    let expiry = match client.grants.contains("refresh_token") {
        true => refresh_token::last_token_expiry(&code.sign_in),
        false => {
            Wall(on.now.wall.0.saturating_add(access_token::token_ttl_s(on.state, client) * 1000)).max(code.expires)
        }
    };
    Change::InsertEntry {
        entry: GrantId(code.grant).entry(),
        value,
        expiry,
        owner: Some(RevocationMark::User(&code.sign_in.user).cell()),
    }
}

fn invalid_grant(reason: &str) -> OAuthError {
    OAuthError::invalid_grant(reason)
}

fn reject_grant(reason: &str) -> EarlyExit<OAuthError> {
    invalid_grant(reason).into()
}

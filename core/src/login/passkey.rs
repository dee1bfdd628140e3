//! Passkey sign-in, as the only factor or as a second factor. The challenge is an encrypted, single-use value bound
//! to the browser by a cookie, so any node can verify the response.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::confirmation::check_confirmation;
use super::directory::{DirectoryStatus, directory_status};
use super::encrypted::{self, DecryptError};
use super::password::{IssuedSession, LoginFault};
use super::second_factor::{self, PendingLogin, used_factor_id};
use super::session::amr;
use super::webauthn::{PublicKeyCredential, RelyingParty};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit};
use crate::state::{Activity, DataKey, Passkey, View};
use crate::time::Wall;

/// A challenge may be answered for this long.
const CHALLENGE_TTL_MS: u64 = 5 * 60 * 1000;
/// The error for a passkey that is used as the only factor without user verification.
pub(super) const USER_NOT_VERIFIED: LoginFault =
    LoginFault::Passkey("the authenticator did not verify your identity with a PIN or biometrics");

/// Returns the options for a passkey sign-in. After a first factor they list that user's passkeys; otherwise any
/// passkey may be used.
pub struct BeginPasskeyLogin {
    /// A cookie that binds the challenge to the browser: the ticket of a first factor, or any value that no other browser has.
    pub browser: Zeroizing<String>,
}

/// Verifies the browser's response to [`BeginPasskeyLogin`], and opens a session.
pub struct LogInWithPasskey {
    /// The cookie to which the challenge was bound.
    pub browser: Zeroizing<String>,
    /// The browser's WebAuthn response.
    pub answer: PublicKeyCredential,
}

#[derive(Encode, Decode)]
struct Challenge {
    /// The hash of what the challenge is bound to: the cookie of a browser, or a session id.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    binding: [u8; 32],
    #[n(1)]
    expires: Wall,
}

/// The WebAuthn ceremony for which a challenge was issued. It is not valid for the other one.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ceremony {
    SignIn,
    Register,
}

impl Ceremony {
    fn encryption_label(self) -> &'static [u8] {
        match self {
            Ceremony::SignIn => b"symbolon passkey sign-in v1",
            Ceremony::Register => b"symbolon new passkey v1",
        }
    }
}

/// Creates a challenge, in the encoding used in WebAuthn options and client data.
pub(super) fn create_challenge(
    on: &Context<'_>,
    purpose: Ceremony,
    binding: &[u8],
) -> Result<Zeroizing<String>, LoginFault> {
    let expires = Wall(on.now.wall.0.saturating_add(CHALLENGE_TTL_MS));
    let challenge = Challenge { binding: Sha256::digest(binding).into(), expires };
    encrypted::encrypt_value(on, purpose.encryption_label(), &challenge).ok_or(LoginFault::NotReady)
}

/// Checks that a challenge is authentic, unexpired, unused and bound to this browser. Returns the change that marks
/// it as used.
pub(super) fn consume_challenge(
    on: &Context<'_>,
    purpose: Ceremony,
    binding: &[u8],
    answer: &PublicKeyCredential,
) -> Result<Change, EarlyExit<LoginFault>> {
    let refused = LoginFault::Passkey;
    let presented = answer.challenge().ok_or(refused("the browser's client data is malformed"))?;
    let opened =
        encrypted::decrypt_value(on, purpose.encryption_label(), &presented).map_err(|fault| match fault {
            DecryptError::Invalid => refused("the challenge is invalid").into(),
            DecryptError::Missing(data_key) => EarlyExit::Missing(
                on.state.newer_lookup(data_key),
                refused("no reachable node has the key to verify the challenge"),
            ),
        })?;
    let Challenge { binding: expected, expires } = opened;
    if expected != Sha256::digest(binding)[..] {
        return Err(refused("the challenge was issued to another browser").into());
    }
    if on.state.has_expired(expires, on.now.wall) {
        return Err(refused("the challenge has expired").into());
    }
    let entry = used_factor_id(&[b"passkey", presented.as_bytes()]);
    if on.state.entries.contains(&entry) {
        return Err(refused("the challenge has already been used").into());
    }
    // The record must outlive the challenge on every clock within the allowed drift, or the response could be
    // replayed.
    let expiry = expires.after(on.state.config.gossip.max_clock_drift * 2);
    Ok(Change::Invalidate { entry, expiry, owner: None })
}

/// The relying party of this cluster.
pub(super) fn relying_party(on: &Context<'_>) -> Result<RelyingParty, LoginFault> {
    let problem = "passkeys require an issuer URL with a host name, not an IP address";
    RelyingParty::for_issuer(&on.state.config.issuer).ok_or(LoginFault::Passkey(problem))
}

/// The authentication method (RFC 8176) of a passkey.
pub(super) fn amr_value(is_synced: bool) -> &'static str {
    if is_synced { amr::SOFTWARE_KEY } else { amr::HARDWARE_KEY }
}

/// Encodes bytes as base64url, as WebAuthn in browsers expects.
pub(super) fn base64url(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Credentials, as browsers expect them in options.
pub(super) fn credential_descriptors(passkeys: &[&Passkey]) -> Vec<Value> {
    let describe = |key: &&Passkey| {
        let mut descriptor = json!({ "type": "public-key", "id": base64url(&key.credential) });
        if let Some(transports) = &key.transports {
            descriptor["transports"] = json!(transports);
        }
        descriptor
    };
    passkeys.iter().map(describe).collect()
}

impl Decision for BeginPasskeyLogin {
    /// `PublicKeyCredentialRequestOptionsJSON` (Web Authentication Level 3, section 5.1.9).
    type Value = Value;
    type Fault = LoginFault;

    const NAME: &'static str = "ask_for_passkey";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, LoginFault> {
        let ticket = PendingLogin::from_ticket(on, &self.browser).ok();
        let user_passkeys =
            ticket.as_ref().map(|first_factor| on.state.usable_passkeys(&first_factor.user)).unwrap_or_default();
        let challenge = create_challenge(on, Ceremony::SignIn, self.browser.as_bytes())?;
        let rp_ids = relying_party_ids(on.state, relying_party(on)?.id, &user_passkeys);
        let mut options = json!({
            "challenge": *challenge,
            "rpId": rp_ids[0],
            "timeout": CHALLENGE_TTL_MS,
            "allowCredentials": credential_descriptors(&user_passkeys),
            "userVerification": if ticket.is_some() { "preferred" } else { "required" },
        });
        // A browser looks for passkeys under one ID at a time, so the page tries these in turn.
        if rp_ids.len() > 1 {
            options["rpIds"] = json!(rp_ids);
        }
        Ok((options, Vec::new()))
    }
}

/// The relying party IDs of these passkeys, newest first. Without passkeys, all IDs that are in use. Never empty.
fn relying_party_ids(state: &View, host: String, passkeys: &[&Passkey]) -> Vec<String> {
    if passkeys.is_empty() {
        return state.imported_rp_ids().into_iter().chain([host]).collect();
    }
    let mut ids: Vec<String> = Vec::new();
    for id in passkeys.iter().rev().map(|passkey| state.parent_rp_id(passkey).unwrap_or(&host)) {
        if !ids.iter().any(|known| known == id) {
            ids.push(id.to_owned());
        }
    }
    ids
}

impl Decision for LogInWithPasskey {
    type Value = IssuedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "passkey_login";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let (logged_in, mut changes) = self.log_in(on)?;
        // After a first factor, the user's external account has already been checked.
        if PendingLogin::from_ticket(on, &self.browser).is_err() {
            check_confirmation(on, &logged_in.session.user)?;
            match directory_status(on, &logged_in.session.user) {
                DirectoryStatus::Unmanaged => {}
                DirectoryStatus::Active(groups) => changes.extend(groups),
                DirectoryStatus::NeedsQuery(work) => return Err(EarlyExit::Work(work)),
                DirectoryStatus::Inactive => {
                    return Err(
                        LoginFault::Passkey("its owner's directory account is disabled or no longer exists").into()
                    );
                }
                DirectoryStatus::Unavailable => return Err(LoginFault::DirectorySilent.into()),
            }
        }
        Ok((logged_in, changes))
    }
}

impl LogInWithPasskey {
    fn log_in(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let refused = LoginFault::Passkey;
        if !on.state.may(Activity::Validate) {
            return Err(LoginFault::NotReady.into());
        }
        let consumed = consume_challenge(on, Ceremony::SignIn, self.browser.as_bytes(), &self.answer)?;
        let passkey = on.state.passkey(&self.answer.id).ok_or_else(|| {
            let data_key = DataKey::Passkey(Passkey::lookup_id(&self.answer.id));
            EarlyExit::Missing(on.state.newer_lookup(data_key), refused("it is not registered to an active user"))
        })?;
        let Passkey { owner, sub, is_synced, key, .. } = passkey;
        let mut party = relying_party(on)?;
        // An imported passkey may be registered for a parent domain of the issuer's host.
        if let Some(parent) = on.state.parent_rp_id(passkey) {
            parent.clone_into(&mut party.id);
        }
        let presented = party.verify_assertion(on.crypto, &self.answer, key).map_err(refused)?;
        let (handle, expected) =
            (&self.answer.response.user_handle, on.state.passkey_handle(passkey).unwrap_or(&sub.0));
        // An authenticator may omit the user handle, and an import may not have included it.
        let is_wrong_handle = !handle.is_empty() && !expected.is_empty() && handle != expected;
        if is_wrong_handle || on.state.user(owner).is_none_or(|user| user.is_disabled) {
            return Err(refused("it is not registered to an active user").into());
        }
        let method = amr_value(*is_synced);
        let opened = match PendingLogin::from_ticket(on, &self.browser) {
            Ok(first_factor) if first_factor.user != *owner => {
                return Err(refused("it belongs to another user").into());
            }
            Ok(first_factor) => {
                second_factor::open_session(on, owner, *sub, &[&first_factor.first_method, method, amr::MFA])?
            }
            // A passkey alone counts as two factors: the device, and the PIN or fingerprint that its owner presented to
            // it.
            Err(_) if presented.is_user_verified => {
                second_factor::open_session(on, owner, *sub, &[method, amr::MFA])?
            }
            Err(_) => return Err(USER_NOT_VERIFIED.into()),
        };
        Ok((opened, vec![consumed]))
    }
}

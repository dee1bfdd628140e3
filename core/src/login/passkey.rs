//! Signing in with a passkey: instead of a password, or after it. The challenge is an encrypted value, bound to the browser by a cookie, so any node
//! can check the answer. Each challenge works once.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::directory::{DirectoryStatus, standing};
use super::password::{LoggedIn, LoginFault};
use super::sealed::{self, UnsealFault};
use super::second::{self, Halfway, used};
use super::session::amr;
use super::webauthn::{Answer, RelyingParty};
use crate::ask::{Change, Context, Decided, Decision, Stop};
use crate::state::{Activity, DataKey, Passkey, View};
use crate::time::Wall;

/// A challenge may be answered for this long.
const CHALLENGE_TTL_MS: u64 = 5 * 60 * 1000;
/// The refusal of a passkey that is the only factor, and did not verify its owner.
pub(super) const UNVERIFIED: LoginFault =
    LoginFault::Passkey("the authenticator did not verify your identity with a PIN or biometrics");

/// Asks a browser for a passkey: for any one, or after a password for one of that user.
pub struct AskForPasskey {
    /// A cookie that binds the challenge to the browser: the ticket of a first factor, or any value that no other browser has.
    pub browser: Zeroizing<String>,
}

/// Signs somebody in whose browser answered [`AskForPasskey`].
pub struct LogInWithPasskey {
    /// The same cookie.
    pub browser: Zeroizing<String>,
    /// The answer.
    pub answer: Answer,
}

#[derive(Encode, Decode)]
struct Challenge {
    /// The hash of what the challenge is bound to: the cookie of a browser, or a session id.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    to: [u8; 32],
    #[n(1)]
    expires: Wall,
}

/// What a challenge is for. A challenge for signing in is never answered by making a passkey, or the other way round.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ceremony {
    SignIn,
    Register,
}

impl Ceremony {
    fn label(self) -> &'static [u8] {
        match self {
            Ceremony::SignIn => b"symbolon passkey sign-in v1",
            Ceremony::Register => b"symbolon new passkey v1",
        }
    }
}

/// A new challenge, as it stands in options and client data.
pub(super) fn challenge(on: &Context<'_>, purpose: Ceremony, to: &[u8]) -> Result<Zeroizing<String>, LoginFault> {
    let expires = Wall(on.now.wall.0.saturating_add(CHALLENGE_TTL_MS));
    let challenge = Challenge { to: Sha256::digest(to).into(), expires };
    sealed::hide_value(on, purpose.label(), &challenge).ok_or(LoginFault::NotReady)
}

/// Checks that a challenge is genuine, was given to this browser, and was not answered before. Returns the change that marks it as answered.
pub(super) fn answered(
    on: &Context<'_>,
    purpose: Ceremony,
    to: &[u8],
    answer: &Answer,
) -> Result<Change, Stop<LoginFault>> {
    let refused = LoginFault::Passkey;
    let shown = answer.challenge().ok_or(refused("the browser's client data is malformed"))?;
    let opened = sealed::show_value(on, purpose.label(), &shown).map_err(|flaw| match flaw {
        UnsealFault::Void => refused("the challenge is invalid").into(),
        UnsealFault::Missing(thing) => {
            Stop::Missing(on.state.newer(thing), refused("no reachable node has the key to verify the challenge"))
        }
    })?;
    let Challenge { to: meant, expires } = opened;
    if meant != Sha256::digest(to)[..] {
        return Err(refused("the challenge was issued to another browser").into());
    }
    if on.state.has_expired(expires, on.now.wall) {
        return Err(refused("the challenge has expired").into());
    }
    let entry = used(&[b"passkey", shown.as_bytes()]);
    if on.state.entries.contains(&entry) {
        return Err(refused("the challenge has already been used").into());
    }
    let expiry = expires.after(on.state.config.gossip.max_clock_drift * 2);
    Ok(Change::Void { entry, expiry, owner: None })
}

/// The relying party of this cluster.
pub(super) fn party(on: &Context<'_>) -> Result<RelyingParty, LoginFault> {
    let why = "passkeys require an issuer URL with a host name, not an IP address";
    RelyingParty::of(&on.state.config.issuer).ok_or(LoginFault::Passkey(why))
}

/// The authentication method (RFC 8176) of a passkey.
pub(super) fn method_of(is_synced: bool) -> &'static str {
    if is_synced { amr::SOFTWARE_KEY } else { amr::HARDWARE_KEY }
}

/// Encodes bytes as base64url, as WebAuthn in browsers expects.
pub(super) fn text(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Credentials, as browsers expect them in options.
pub(super) fn descriptors(passkeys: &[&Passkey]) -> Vec<Value> {
    let one = |key: &&Passkey| json!({ "type": "public-key", "id": text(&key.credential) });
    passkeys.iter().map(one).collect()
}

impl Decision for AskForPasskey {
    /// `PublicKeyCredentialRequestOptionsJSON` (Web Authentication Level 3, section 5.1.9).
    type Value = Value;
    type Fault = LoginFault;

    const NAME: &'static str = "ask_for_passkey";

    fn judge(&self, on: &Context<'_>) -> Decided<Value, LoginFault> {
        let ticket = Halfway::read(on, &self.browser).ok();
        let own = ticket.as_ref().map(|halfway| on.state.usable_passkeys(&halfway.user)).unwrap_or_default();
        let challenge = challenge(on, Ceremony::SignIn, self.browser.as_bytes())?;
        let rp_ids = rp_ids(on.state, party(on)?.id, &own);
        let mut options = json!({
            "challenge": *challenge,
            "rpId": rp_ids[0],
            "timeout": CHALLENGE_TTL_MS,
            "allowCredentials": descriptors(&own),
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
fn rp_ids(state: &View, host: String, passkeys: &[&Passkey]) -> Vec<String> {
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
    type Value = LoggedIn;
    type Fault = LoginFault;

    const NAME: &'static str = "passkey_login";

    fn judge(&self, on: &Context<'_>) -> Decided<LoggedIn, LoginFault> {
        let (logged_in, mut changes) = self.log_in(on)?;
        // After another factor, the directory was asked already.
        if Halfway::read(on, &self.browser).is_err() {
            match standing(on, &logged_in.session.user) {
                DirectoryStatus::Free => {}
                DirectoryStatus::Known(groups) => changes.extend(groups),
                DirectoryStatus::Ask(work) => return Err(Stop::Work(work)),
                DirectoryStatus::Gone => {
                    return Err(
                        LoginFault::Passkey("its owner's directory account is disabled or no longer exists").into()
                    );
                }
                DirectoryStatus::Silent => return Err(LoginFault::DirectorySilent.into()),
            }
        }
        Ok((logged_in, changes))
    }
}

impl LogInWithPasskey {
    fn log_in(&self, on: &Context<'_>) -> Decided<LoggedIn, LoginFault> {
        let refused = LoginFault::Passkey;
        if !on.state.may(Activity::Validate) {
            return Err(LoginFault::NotReady.into());
        }
        let answered = answered(on, Ceremony::SignIn, self.browser.as_bytes(), &self.answer)?;
        let passkey = on.state.passkey(&self.answer.id).ok_or_else(|| {
            let thing = DataKey::Passkey(Passkey::finder(&self.answer.id));
            Stop::Missing(on.state.newer(thing), refused("it is not registered to an active user"))
        })?;
        let Passkey { owner, sub, is_synced, key, .. } = passkey;
        let mut party = party(on)?;
        if let Some(parent) = on.state.parent_rp_id(passkey) {
            parent.clone_into(&mut party.id);
        }
        let shown = party.verify_assertion(on.crypto, &self.answer, key).map_err(refused)?;
        let (handle, expected) =
            (&self.answer.response.user_handle, on.state.passkey_handle(passkey).unwrap_or(&sub.0));
        let is_other = !handle.is_empty() && !expected.is_empty() && handle != expected;
        if is_other || on.state.user(owner).is_none_or(|user| user.is_disabled) {
            return Err(refused("it is not registered to an active user").into());
        }
        let way = method_of(*is_synced);
        let opened = match Halfway::read(on, &self.browser) {
            Ok(halfway) if halfway.user != *owner => return Err(refused("it belongs to another user").into()),
            Ok(halfway) => second::open(on, owner, *sub, &[&halfway.first, way, amr::SEVERAL])?,
            // A passkey alone counts as two factors: the device, and the PIN or fingerprint that its owner presented to
            // it.
            Err(_) if shown.is_verified => second::open(on, owner, *sub, &[way, amr::SEVERAL])?,
            Err(_) => return Err(UNVERIFIED.into()),
        };
        Ok((opened, vec![answered]))
    }
}

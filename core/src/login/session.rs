//! Browser sessions. A session's data is stored in its cookie, encrypted under a wrapping key, so validating it needs
//! only the replicated revocations and the user's state. Groups are not in the cookie, so membership changes apply to
//! existing sessions.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use crate::codec;
use crate::config::MAX_CREDENTIAL_TTL;
use crate::request::{Context, Outcome, Question};
use crate::state::{
    Activity, CredentialRejection, DataKey, DenialReason, EntryId, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, Validity, View, WrappingKey, WrappingKeyId,
};
use crate::time::Wall;

/// The cookie's name over plain HTTP.
pub const COOKIE: &str = "symbolon_session";
/// The cookie's name over TLS: browsers then enforce `Secure`, `Path=/` and a single host.
pub const COOKIE_OVER_TLS: &str = "__Host-symbolon_session";
/// The maximum length of a cookie value, within the limit of browsers.
pub const MAX_COOKIE_CHARS: usize = 3800;

/// Authentication method reference (`amr`) values (RFC 8176, section 2).
pub mod amr {
    /// A password.
    pub const PASSWORD: &str = "pwd";
    /// A one-time password.
    pub const CODE: &str = "otp";
    /// A key that never leaves its device.
    pub const HARDWARE_KEY: &str = "hwk";
    /// A key that may be copied to other devices.
    pub const SOFTWARE_KEY: &str = "swk";
    /// Federated sign-in at an upstream provider. This value is not registered.
    pub const UPSTREAM: &str = "fed";
    /// A Kerberos ticket. The registered name stands for Windows integrated authentication.
    pub const KERBEROS: &str = "wia";
    /// An invitation or reset link. A session that began with one serves only that link's page, so apps never see this value.
    pub const LINK: &str = "link";
    /// More than one factor.
    pub(crate) const MFA: &str = "mfa";
}

/// Distinguishes a revocation from other faults, which [`SessionFault::Void`] does only in its text.
enum CookieFault {
    Revoked,
    Other(SessionFault),
}

const COOKIE_FORMAT_VERSION: u8 = 2;
const KEY_ID_END: usize = 17;
const NONCE_END: usize = 29;

/// A signed-in user's session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The session id, by which the session can be ended.
    pub sid: [u8; 16],
    /// The login name.
    pub user: String,
    /// The subject identifier. It distinguishes the user from a later one who gets the same login name.
    pub sub: Sub,
    /// When the user last authenticated.
    pub authenticated: Wall,
    /// When this cookie of the session expires.
    pub expires: Wall,
    /// The stamp for [`RevocationMark::of_user`].
    pub known: RevocationStamp,
    /// How the user authenticated, by the names of RFC 8176: `pwd`, `otp`, `hwk`, `swk`, `mfa`.
    pub amr: Vec<String>,
    /// Whether the session was opened on a sign-in page. False for API sign-ins, and in cookies of older builds.
    pub in_browser: bool,
    /// Whether the user selected "Stay signed in". Otherwise the browser discards the cookie when it closes.
    pub stays: bool,
    /// When the session's first cookie was issued.
    pub began: Wall,
    /// The values of `authenticated` in the session's earlier cookies, the latest last. ID tokens without a `sid` are
    /// matched to the session by them.
    pub earlier_sign_ins: Vec<Wall>,
    /// Whether the user had an [exposed](crate::state::Exposure) credential at the sign-in.
    pub is_exposed: bool,
}

/// A session as it is encoded in its cookie.
#[derive(Encode, Decode)]
struct SessionCookie<'a> {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    sid: [u8; 16],
    #[b(1)]
    user: Cow<'a, str>,
    #[n(2)]
    sub: Sub,
    #[n(3)]
    authenticated: Wall,
    #[n(4)]
    expires: Wall,
    #[b(5)]
    stamp: Cow<'a, str>,
    /// Cookies of older builds lack this field: all their sessions began with a password.
    #[n(6)]
    #[cbor(default)]
    amr: Vec<String>,
    #[n(7)]
    in_browser: Option<bool>,
    #[n(8)]
    stay_signed_in: Option<bool>,
    /// Absent if it equals [`default_start_time`].
    #[n(9)]
    began: Option<Wall>,
    #[n(10)]
    earlier_sign_ins: Option<Vec<Wall>>,
    #[n(11)]
    is_exposed: Option<bool>,
}

/// Decrypts and validates a session cookie.
pub struct OpenSession {
    /// The cookie's value.
    pub cookie: Zeroizing<String>,
}

/// Like [`OpenSession`], but for the page of an invitation or reset link. It also accepts a session that
/// [is only for a link](Session::is_only_for_link).
#[derive(Debug)]
pub struct OpenLinkSession(pub OpenSession);

/// The reason why a session cookie was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionFault {
    /// The cookie is invalid on every node: it is not genuine, or the session has ended.
    #[error("{0}")]
    Void(&'static str),
    /// This node may lack revocations: it was offline, or has only the notice of one.
    #[error("this node is not ready and may lack session revocations")]
    NotYet,
}

/// The cookie's name.
pub fn cookie_name(over_tls: bool) -> &'static str {
    if over_tls { COOKIE_OVER_TLS } else { COOKIE }
}

/// Creates a session and its cookie for a user who has just authenticated with the methods in `amr`. Returns `None`
/// while there is no wrapping key, or if the cookie would be too long.
pub fn issue_session(on: &Context<'_>, user: &str, sub: Sub, amr: &[&str]) -> Option<(Zeroizing<String>, Session)> {
    let (view, now) = (on.state, on.now.wall);
    let session = Session {
        sid: *on.crypto.bytes(),
        user: user.to_owned(),
        sub,
        authenticated: now,
        expires: now.after(view.session_ttl()),
        known: view.stamp(&RevocationMark::of_user(user)),
        amr: amr.iter().map(|&method| method.to_owned()).collect(),
        in_browser: false,
        stays: false,
        began: now,
        earlier_sign_ins: Vec::new(),
        is_exposed: view.has_exposed_credential(user),
    };
    Some((encrypt_cookie(on, &session)?, session))
}

/// The cookie of a session.
///
/// The cookie is base64url of: version, wrapping key id, nonce, AES-256-GCM of the session; the first two and the cluster's name are
/// authenticated with it.
pub(super) fn encrypt_cookie(on: &Context<'_>, session: &Session) -> Option<Zeroizing<String>> {
    let (view, crypto) = (on.state, on.crypto);
    let key = view.wrapping.sealing()?;
    let Session {
        sid,
        user,
        sub,
        authenticated,
        expires,
        known,
        amr,
        in_browser,
        stays,
        began,
        earlier_sign_ins,
        is_exposed,
    } = session;
    let sealed = SessionCookie {
        sid: *sid,
        user: user.into(),
        sub: *sub,
        authenticated: *authenticated,
        expires: *expires,
        stamp: known.to_text().into(),
        amr: amr.clone(),
        in_browser: in_browser.then_some(true),
        stay_signed_in: stays.then_some(true),
        began: Some(*began).filter(|began| *began != default_start_time(*authenticated, *expires)),
        earlier_sign_ins: (!earlier_sign_ins.is_empty()).then(|| earlier_sign_ins.clone()),
        is_exposed: is_exposed.then_some(true),
    };
    let nonce = *crypto.bytes::<12>();
    let mut out = Vec::from([COOKIE_FORMAT_VERSION]);
    out.extend_from_slice(&key.id.0);
    let plaintext = Zeroizing::new(codec::to_cbor(&sealed));
    let aad = associated_data(&out, &view.config.cluster);
    out.extend_from_slice(&nonce);
    out.extend_from_slice(&crypto.aead.seal(key.session(), &nonce, &aad, &plaintext));
    Some(Zeroizing::new(URL_SAFE_NO_PAD.encode(out))).filter(|cookie| cookie.len() <= MAX_COOKIE_CHARS)
}

impl Session {
    /// Whether the user presented several factors, or a passkey that verified them.
    pub fn is_mfa(&self) -> bool {
        self.amr.iter().any(|method| method == amr::MFA)
    }

    /// Whether the sign-in satisfies the policies that apply to its user now.
    pub fn meets_policy(&self, view: &View) -> bool {
        view.meets_policy(&self.user, self.is_mfa())
    }

    /// Checks that the user may use an app in this session.
    ///
    /// # Errors
    /// The first reason why they may not.
    pub fn may_use(&self, view: &View, client: &str) -> Result<(), DenialReason> {
        view.may_use_after(&self.user, client, self.is_mfa())
    }

    /// Whether the session began with a link and a second factor. It proves that factor to the link's page, and is
    /// valid for nothing else: otherwise a link would sign its user in repeatedly without being used up.
    pub fn is_only_for_link(&self) -> bool {
        self.amr.iter().any(|method| method == amr::LINK)
    }
}

impl Question for OpenSession {
    type Answer = Result<Session, SessionFault>;

    const NAME: &'static str = "session";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.validate(on).map(|opened| match opened {
            Ok(session) if session.is_only_for_link() => {
                Err(SessionFault::Void("this session is only valid for setting a password with a link"))
            }
            opened => opened,
        })
    }
}

impl Question for OpenLinkSession {
    type Answer = Result<Session, SessionFault>;

    const NAME: &'static str = OpenSession::NAME;

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.0.validate(on)
    }
}

impl OpenSession {
    fn validate(&self, on: &Context<'_>) -> Outcome<Result<Session, SessionFault>> {
        match self.validate_without_policy(on) {
            Outcome::Done { answer: Ok(session), .. } if !session.meets_policy(on.state) => {
                let fault = Err(SessionFault::Void("two-factor authentication is now required: sign in again"));
                match session.is_mfa() {
                    // The user may have enrolled on another node a moment ago.
                    true => Outcome::Missing(on.state.newer_lookup(DataKey::User(session.user)), fault),
                    false => Outcome::answer(fault),
                }
            }
            opened => opened,
        }
    }

    /// Validates the cookie without applying sign-in policies. An unknown wrapping key ID is rejected immediately, so
    /// that arbitrary input cannot trigger peer lookups.
    pub(super) fn validate_without_policy(&self, on: &Context<'_>) -> Outcome<Result<Session, SessionFault>> {
        self.validate_cookie(on).map(|validated| {
            validated.map_err(|fault| match fault {
                CookieFault::Revoked => SessionFault::Void("the session was signed out or revoked"),
                CookieFault::Other(fault) => fault,
            })
        })
    }

    /// Whether the session was signed out or revoked before it expired.
    pub(super) fn is_revoked(&self, on: &Context<'_>) -> bool {
        matches!(self.validate_cookie(on), Outcome::Done { answer: Err(CookieFault::Revoked), .. })
    }

    fn validate_cookie(&self, on: &Context<'_>) -> Outcome<Result<Session, CookieFault>> {
        let reject = |reason| Outcome::answer(Err(CookieFault::Other(SessionFault::Void(reason))));
        if !on.state.may(Activity::Validate) {
            return Outcome::answer(Err(CookieFault::Other(SessionFault::NotYet)));
        }
        let Some(sealed) = EncryptedCookie::parse(&self.cookie) else {
            return reject("the session cookie is malformed");
        };
        let Some(key) = on.state.wrapping.get(sealed.key_id) else {
            let reason = "the session cookie's wrapping key is unknown or unavailable";
            return match on.state.wrapping_keys().any(|(id, _)| id == sealed.key_id) {
                true => Outcome::Missing(
                    on.state.newer_lookup(DataKey::WrappingKey(sealed.key_id)),
                    Err(CookieFault::Other(SessionFault::Void(reason))),
                ),
                false => reject(reason),
            };
        };
        let Some(session) = sealed.decrypt(on, key) else {
            return reject("the session cookie failed verification");
        };
        match on.state.check(&session, on.now.wall) {
            Ok(()) => Outcome::answer(Ok(session)),
            Err(CredentialRejection::Unavailable) => Outcome::answer(Err(CookieFault::Other(SessionFault::NotYet))),
            Err(CredentialRejection::Expired) => reject("the session has expired"),
            Err(CredentialRejection::NotYetValid) => reject("the session's start time is in the future"),
            // The cookie is genuine, so the user may exist on a peer and not have replicated here yet.
            Err(CredentialRejection::UnknownUser) => Outcome::Missing(
                on.state.reference_lookup(DataKey::User(session.user)),
                Err(CookieFault::Other(SessionFault::Void("the session's user no longer exists"))),
            ),
            Err(CredentialRejection::ReplacedUser) => reject("the session's username now belongs to another user"),
            Err(CredentialRejection::DisabledUser) => reject("the user is disabled"),
            Err(_) => Outcome::answer(Err(CookieFault::Revoked)),
        }
    }
}

/// The session of a cookie, if a sign-out would still end something. That includes a cookie that has expired while an
/// earlier cookie of its session, and the refresh tokens that came from it, are still valid. The result does not prove
/// that the user is signed in.
pub(crate) fn revocable_session(on: &Context<'_>, cookie: &str) -> Option<Session> {
    let (view, now, sealed) = (on.state, on.now.wall, EncryptedCookie::parse(cookie)?);
    let session = sealed.decrypt(on, view.wrapping.get(sealed.key_id)?)?;
    // A session that began under a fast clock is not valid yet, but would be later.
    let is_revocable = !has_ended(view, &session, now.max(session.authenticated).max(session.began))
        || view.listed_session(&session.user, session.sid, now).is_some();
    is_revocable.then_some(session)
}

/// The session of a cookie that is invalid only because it has expired by this node's clock, which may be fast.
pub(crate) fn expired_session(on: &Context<'_>, cookie: &str) -> Option<Session> {
    let sealed = EncryptedCookie::parse(cookie)?;
    let session = sealed.decrypt(on, on.state.wrapping.get(sealed.key_id)?)?;

    let was_valid = !has_ended(on.state, &session, session.authenticated.max(session.began));
    (was_valid && session.expires <= on.now.wall).then_some(session)
}

/// The user to whom a genuine cookie was issued. The result does not prove that the user is signed in.
pub(super) fn cookie_owner(on: &Context<'_>, cookie: &str) -> Option<Sub> {
    let sealed = EncryptedCookie::parse(cookie)?;
    Some(sealed.decrypt(on, on.state.wrapping.get(sealed.key_id)?)?.sub)
}

struct EncryptedCookie {
    bytes: Vec<u8>,
    key_id: WrappingKeyId,
    nonce: [u8; 12],
}

impl EncryptedCookie {
    fn parse(cookie: &str) -> Option<EncryptedCookie> {
        // The cookie is untrusted input, so its length is checked before it is decoded.
        if cookie.len() > MAX_COOKIE_CHARS {
            return None;
        }
        let bytes = URL_SAFE_NO_PAD.decode(cookie).ok()?;
        if *bytes.first()? != COOKIE_FORMAT_VERSION {
            return None;
        }
        let key = WrappingKeyId(bytes.get(1..KEY_ID_END)?.try_into().ok()?);
        let nonce = bytes.get(KEY_ID_END..NONCE_END)?.try_into().ok()?;
        Some(EncryptedCookie { bytes, key_id: key, nonce })
    }

    fn decrypt(&self, on: &Context<'_>, key: &WrappingKey) -> Option<Session> {
        let aad = associated_data(&self.bytes[..KEY_ID_END], &on.state.config.cluster);
        decode_session(&on.crypto.aead.open(key.session(), &self.nonce, &aad, &self.bytes[NONCE_END..])?)
    }
}

fn decode_session(plaintext: &[u8]) -> Option<Session> {
    let mut d = minicbor::Decoder::new(plaintext);
    let cookie: SessionCookie<'_> = d.decode().ok()?;
    let session = Session {
        sid: cookie.sid,
        user: cookie.user.into(),
        sub: cookie.sub,
        authenticated: cookie.authenticated,
        expires: cookie.expires,
        known: RevocationStamp::parse(&cookie.stamp)?,
        amr: if cookie.amr.is_empty() { vec![amr::PASSWORD.to_owned()] } else { cookie.amr },
        in_browser: cookie.in_browser.unwrap_or_default(),
        stays: cookie.stay_signed_in.unwrap_or_default(),
        began: cookie.began.unwrap_or(default_start_time(cookie.authenticated, cookie.expires)),
        earlier_sign_ins: cookie.earlier_sign_ins.unwrap_or_default(),
        is_exposed: cookie.is_exposed.unwrap_or_default(),
    };
    (d.position() == plaintext.len()).then_some(session)
}

/// The earliest time at which a session with one cookie can have begun. An upstream provider may have authenticated
/// the user long before.
fn default_start_time(authenticated: Wall, expires: Wall) -> Wall {
    authenticated.max(expires.before(MAX_CREDENTIAL_TTL))
}

/// Whether a session is invalid for a reason that newer data about its user could not change.
pub(super) fn has_ended(view: &View, session: &Session, now: Wall) -> bool {
    let validity = view.recorded_validity(session, now);
    matches!(
        validity,
        Err(CredentialRejection::Expired | CredentialRejection::NotYetValid | CredentialRejection::Revoked)
    )
}

impl Revocable for Session {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        require.unexpired(self.expires)?;
        // A provider's sign-in can be older than the session, and would seem recent once a fast clock is corrected.
        require.plausible_issue_time(self.authenticated.max(self.began))?;
        require.unrevoked(&RevocationMark::of_user(&self.user), &self.known)?;
        require.not_revoked(EntryId::session(self.sid))?;
        require.enabled_user(&self.user, self.sub)?;
        require.exposure_recorded_if_privileged(&self.user, self.is_exposed)
    }
}

fn associated_data(version_and_key: &[u8], cluster: &str) -> Vec<u8> {
    [version_and_key, cluster.as_bytes()].concat()
}

impl std::fmt::Debug for OpenSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OpenSession")
    }
}

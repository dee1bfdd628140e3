//! Per-site sessions for forward authentication. The same data is used first as the code that transfers a session
//! from the issuer to a protected site, and then as that site's cookie. Like the session cookie, it is encrypted and
//! needs no signature check. The app and the origin are part of the authenticated data, so it is valid for no other
//! site.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use minicbor::{Decode, Encode};

use super::session::{self, MAX_COOKIE_CHARS, Session, amr};
use crate::codec;
use crate::config::SITE_CODE_TTL;
use crate::request::{Context, EarlyExit};
use crate::state::{
    Activity, CredentialRejection, DataKey, DenialReason, Requirements, Revocable, RevocationMark, RevocationStamp,
    SiteOrigin, Sub, Validity, View, WrappingKeyId,
};
use crate::time::Wall;

/// The first byte, which is authenticated. The key is that of session cookies, which begin with a small version number.
const COOKIE_TAG: u8 = b'S';
const CODE_TAG: u8 = b'C';
const HEADER_BYTES: usize = 17;

/// The app and site for which a [`SiteSession`] is encrypted.
#[derive(Clone, Copy)]
pub(crate) struct SiteBinding<'a> {
    pub app: &'a str,
    pub site: &'a SiteOrigin,
    /// For a code, the hash of the browser's secret. `None` for the cookie.
    pub state: Option<&'a str>,
}

/// A session that was admitted to an app.
#[derive(Clone, Debug)]
pub(crate) struct SiteSession {
    /// Its `amr` is reduced to `mfa` or nothing.
    pub session: Session,
    /// The stamp for the app, and for the app's access to the user.
    pub app_stamp: RevocationStamp,
    /// When the code was issued.
    pub issued: Wall,
}

/// Why a code or a cookie does not open a site.
pub(crate) enum SiteSessionFault {
    /// It is not genuine, or has ended.
    Invalid,
    /// The session is valid, but its user may not use the app.
    Denied,
    /// This node may lack revocations.
    Unavailable,
}

#[derive(Encode, Decode)]
struct SiteCookiePayload<'a> {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    sid: [u8; 16],
    #[b(1)]
    user: &'a str,
    #[n(2)]
    sub: Sub,
    #[n(3)]
    authenticated: Wall,
    #[n(4)]
    expires: Wall,
    #[n(5)]
    issued: Wall,
    #[n(6)]
    is_mfa: bool,
    #[n(7)]
    stay_signed_in: bool,
    /// Both stamps are absent while they are empty, which is the normal case.
    #[b(8)]
    stamp: Option<&'a str>,
    #[b(9)]
    app_stamp: Option<&'a str>,
}

impl SiteBinding<'_> {
    fn type_tag(&self) -> u8 {
        if self.state.is_some() { CODE_TAG } else { COOKIE_TAG }
    }

    /// The head has a fixed length, and no other part but the last can contain a zero byte.
    fn associated_data(&self, head: &[u8], view: &View) -> Vec<u8> {
        let site = self.site.as_str();
        let state = self.state.unwrap_or_default();
        [head, view.config.cluster.as_bytes(), self.app.as_bytes(), site.as_bytes(), state.as_bytes()].join(&0)
    }
}

/// A code or cookie with its app's ID.
impl Revocable for (&str, &SiteSession) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (app, SiteSession { session, app_stamp, .. }) = *self;
        session.dependencies(require)?;
        require.unrevoked(&RevocationMark::of_app(&session.user, app), app_stamp)
    }
}

impl SiteSession {
    /// The caller has checked that the session may use the app.
    pub fn new(on: &Context<'_>, session: Session, app: &str) -> SiteSession {
        SiteSession {
            app_stamp: on.state.stamp(&RevocationMark::of_app(&session.user, app)),
            session,
            issued: on.now.wall,
        }
    }

    /// The code or cookie. `None` while there is no wrapping key.
    pub fn encrypt(&self, on: &Context<'_>, binding: SiteBinding<'_>) -> Option<String> {
        let (key, session) = (on.state.wrapping.sealing()?, &self.session);
        let [stamp, app_stamp] =
            [&session.known, &self.app_stamp].map(|known| (!known.is_empty()).then(|| known.to_text()));
        let plaintext = codec::to_cbor(&SiteCookiePayload {
            sid: session.sid,
            user: &session.user,
            sub: session.sub,
            authenticated: session.authenticated,
            expires: session.expires,
            issued: self.issued,
            is_mfa: session.is_mfa(),
            stay_signed_in: session.stays,
            stamp: stamp.as_deref(),
            app_stamp: app_stamp.as_deref(),
        });
        let (head, nonce) = ([&[binding.type_tag()], &key.id.0[..]].concat(), *on.crypto.bytes::<12>());
        let sealed =
            on.crypto.aead.seal(key.session(), &nonce, &binding.associated_data(&head, on.state), &plaintext);
        Some(URL_SAFE_NO_PAD.encode([&head[..], &nonce, &sealed].concat()))
            .filter(|text| text.len() <= MAX_COOKIE_CHARS)
    }

    /// Validates a code or cookie, and checks that its user may use the app now.
    pub(crate) fn validate_access(
        on: &Context<'_>,
        binding: SiteBinding<'_>,
        text: &[u8],
    ) -> Result<SiteSession, EarlyExit<SiteSessionFault>> {
        let opened = SiteSession::decrypt(on, binding, text)?;
        match on.state.check(&(binding.app, &opened), on.now.wall) {
            Ok(()) => opened.check_app_access(on, binding.app).map(|()| opened),
            Err(CredentialRejection::Unavailable) => Err(SiteSessionFault::Unavailable.into()),
            Err(_) if session::has_ended(on.state, &opened.session, on.now.wall) => {
                Err(SiteSessionFault::Invalid.into())
            }
            // A denial also revokes the cookie, and is the more useful reason.
            Err(_) => opened.check_app_access(on, binding.app).and(Err(SiteSessionFault::Invalid.into())),
        }
    }

    /// The session that a valid cookie may sign out. A user whom only the access rule excludes can still do that.
    pub(crate) fn for_sign_out(on: &Context<'_>, binding: SiteBinding<'_>, text: &[u8]) -> Option<Session> {
        let opened = SiteSession::decrypt(on, binding, text).ok()?;
        match on.state.check(&(binding.app, &opened), on.now.wall) {
            Ok(()) => Some(opened.session),
            // An announced revocation may never arrive, so it must not prevent a sign-out.
            Err(CredentialRejection::Unavailable) if on.state.may(Activity::Validate) => Some(opened.session),
            Err(_) => None,
        }
    }

    fn decrypt(
        on: &Context<'_>,
        binding: SiteBinding<'_>,
        text: &[u8],
    ) -> Result<SiteSession, EarlyExit<SiteSessionFault>> {
        let (view, invalid) = (on.state, || SiteSessionFault::Invalid);
        let bytes = (text.len() <= MAX_COOKIE_CHARS).then(|| URL_SAFE_NO_PAD.decode(text).ok());
        let bytes = bytes.flatten().ok_or_else(invalid)?;
        let (head, rest) = bytes.split_first_chunk::<HEADER_BYTES>().ok_or_else(invalid)?;
        let (nonce, sealed) =
            rest.split_first_chunk().filter(|_| head[0] == binding.type_tag()).ok_or_else(invalid)?;
        let id = WrappingKeyId(std::array::from_fn(|at| head[1 + at]));
        let Some(key) = view.wrapping.get(id) else {
            // Peers are asked only for a key that is known to exist, so that a forged ID cannot cause lookups.
            return Err(match view.wrapping_keys().any(|(known, _)| known == id) {
                true => EarlyExit::Missing(view.newer_lookup(DataKey::WrappingKey(id)), invalid()),
                false => invalid().into(),
            });
        };
        let plaintext = on.crypto.aead.open(key.session(), nonce, &binding.associated_data(head, view), sealed);
        let opened = plaintext.and_then(|plaintext| SiteSession::decode(&plaintext)).ok_or_else(invalid)?;
        // Only the code has a short lifetime. The cookie lasts as long as its session.
        let is_late = binding.state.is_some() && !opened.is_within_code_ttl(on);
        if is_late { Err(invalid().into()) } else { Ok(opened) }
    }

    fn decode(plaintext: &[u8]) -> Option<SiteSession> {
        let encoded: SiteCookiePayload<'_> = minicbor::decode(plaintext).ok()?;
        let parse = |text: Option<&str>| text.map_or(Some(RevocationStamp::default()), RevocationStamp::parse);
        let session = Session {
            sid: encoded.sid,
            user: encoded.user.to_owned(),
            sub: encoded.sub,
            authenticated: encoded.authenticated,
            expires: encoded.expires,
            known: parse(encoded.stamp)?,
            amr: encoded.is_mfa.then(|| amr::MFA.to_owned()).into_iter().collect(),
            in_browser: true,
            stays: encoded.stay_signed_in,
            began: encoded.authenticated,
            earlier_sign_ins: Vec::new(),
            is_exposed: false,
        };
        Some(SiteSession { session, app_stamp: parse(encoded.app_stamp)?, issued: encoded.issued })
    }

    fn is_within_code_ttl(&self, on: &Context<'_>) -> bool {
        !on.state.has_expired(self.issued.after(SITE_CODE_TTL), on.now.wall)
    }

    /// Checks that the user of an opened session may use the app now. Peers are asked only just after the sign-in,
    /// when the issuing node may have had newer data, so that a script which keeps polling causes no lookups.
    fn check_app_access(&self, on: &Context<'_>, app: &str) -> Result<(), EarlyExit<SiteSessionFault>> {
        let (view, user) = (on.state, self.session.user.as_str());
        let verdict = match self.session.may_use(view, app) {
            // The login name may now belong to another user, whose access must not apply to this session.
            _ if view.get::<Sub>(user) != Some(&self.session.sub) => Err(SiteSessionFault::Invalid),
            Err(DenialReason::Unknown | DenialReason::Disabled) => Err(SiteSessionFault::Invalid),
            Err(_) => Err(SiteSessionFault::Denied),
            Ok(()) => Ok(()),
        };
        verdict.map_err(|fault| match self.is_within_code_ttl(on) {
            true => EarlyExit::Missing(view.app_access_lookup(user, app), fault),
            false => fault.into(),
        })
    }
}

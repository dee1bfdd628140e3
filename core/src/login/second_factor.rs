//! Second-factor verification. After the first factor, the browser receives a ticket: an encrypted value that
//! identifies the user and that any node accepts. A session opens when the ticket is presented with a second factor
//! or a trusted-browser cookie.

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::encrypted::{self, DecryptError};
use super::enrolment::EnrolmentTicket;
use super::password::{IssuedSession, LoginFault};
use super::session::{self, amr};
use super::totp;
use crate::config::MAX_CREDENTIAL_TTL;
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Outcome, Question};
use crate::state::{
    Activity, CredentialRejection, DataKey, EntryId, EntryKind, RecoveryCodes, Requirements, Revocable,
    RevocationMark, RevocationStamp, Sub, TotpKey, Validity,
};
use crate::time::Wall;

/// The second factor has to follow the first one within this time.
pub(super) const TICKET_TTL_MS: u64 = 5 * 60 * 1000;
/// A browser is trusted for this long.
pub const TRUSTED_BROWSER_TTL_MS: u64 = MAX_CREDENTIAL_TTL.as_millis() as u64;

const TICKET_LABEL: &[u8] = b"symbolon second factor v1";
const TRUSTED_BROWSER_LABEL: &[u8] = b"symbolon trusted browser v1";

/// The result of a correct first factor: a session, or a ticket for the second factor.
#[derive(Debug)]
pub enum FirstFactorResult {
    /// No second factor is needed, and the user is signed in.
    In(IssuedSession),
    /// The user has to present a second factor, or to set one up. In that case the ticket is an enrolment ticket, which
    /// only [`ReadEnrolment`](super::ReadEnrolment) and the steps after it accept.
    Half(Ticket),
}

/// The encrypted value that a browser carries from the first factor to the second.
pub struct Ticket(pub Zeroizing<String>);

impl FactorProof {
    /// A stable name for the kind of factor.
    pub fn kind(&self) -> &'static str {
        match self {
            FactorProof::Code(typed) if is_totp_code(&normalize_code(typed)) => "code",
            FactorProof::Code(_) => "recovery_code",
            FactorProof::TrustedBrowser(_) => "trusted_browser",
        }
    }
}

/// Removes everything but letters and digits from a typed code.
fn normalize_code(typed: &str) -> Zeroizing<String> {
    typed.chars().filter(|char| char.is_ascii_alphanumeric()).collect::<String>().into()
}

/// Whether the input has the form of a code of an authenticator app. All other inputs are recovery codes.
fn is_totp_code(characters: &str) -> bool {
    (6..=8).contains(&characters.len()) && characters.bytes().all(|byte| byte.is_ascii_digit())
}

impl FirstFactorResult {
    /// The session, if no second factor is asked for.
    pub fn signed_in(self) -> Option<IssuedSession> {
        match self {
            FirstFactorResult::In(logged_in) => Some(logged_in),
            FirstFactorResult::Half(_) => None,
        }
    }
}

/// The content of a ticket.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct PendingLogin {
    #[n(0)]
    pub user: String,
    #[n(1)]
    pub sub: Sub,
    /// The time when the first factor was accepted.
    #[n(2)]
    pub accepted_at: Wall,
    /// The first factor's `amr` value (RFC 8176).
    #[n(3)]
    pub first_method: String,
    /// The stamp for [`RevocationMark::of_user`], as text.
    #[n(4)]
    pub stamp: String,
    /// When the user authenticated at an upstream provider, which can be long before `since`.
    #[n(5)]
    pub authenticated: Option<Wall>,
    /// Set if the user had an exposed credential.
    #[n(6)]
    pub is_exposed: Option<bool>,
}

/// Continues a sign-in with the second factor.
pub struct VerifySecondFactor {
    /// The ticket.
    pub ticket: Zeroizing<String>,
    /// The second factor.
    pub proof: FactorProof,
}

/// A second factor.
pub enum FactorProof {
    /// A code of an authenticator app, or a recovery code, as it was typed.
    Code(Zeroizing<String>),
    /// The cookie of a browser that the user trusts.
    TrustedBrowser(Zeroizing<String>),
}

/// Asks which user a ticket belongs to, and which second factors they have.
pub struct ReadTicket {
    /// The ticket.
    pub ticket: Zeroizing<String>,
}

/// A user who must present a second factor, and the factors available to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondFactorOptions {
    /// The login name.
    pub user: String,
    /// Whether the user has an authenticator app.
    pub has_app: bool,
    /// Whether they have a passkey that works at the issuer URL.
    pub has_passkey: bool,
}

/// Issues a cookie that exempts a browser from the user's second factor.
pub struct TrustBrowser {
    /// The login name of the user who signed in.
    pub user: String,
}

/// The content of a trusted browser's cookie.
#[derive(Encode, Decode)]
struct TrustedBrowserCookie {
    #[n(0)]
    sub: Sub,
    #[n(1)]
    expires: Wall,
    #[n(2)]
    stamp: String,
}

/// Completes a first factor: opens a session, or issues a ticket for the second factor. Every sign-in method uses
/// this except passkeys, which count as two factors.
///
/// # Errors
/// Fails if this node is not ready to open sessions.
pub(crate) fn complete_first_factor(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    first: &str,
) -> Result<FirstFactorResult, LoginFault> {
    if on.state.must_enrol(user) {
        return EnrolmentTicket::issue(on, PendingLogin::new(on, user, sub, first), false)
            .map(FirstFactorResult::Half);
    }
    complete_without_enrolment(on, user, sub, first)
}

/// Like [`complete_first_factor`], but a user who must enrol passes: a link sets their password first. No node accepts the cookie of such
/// a session.
pub(super) fn complete_without_enrolment(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    first: &str,
) -> Result<FirstFactorResult, LoginFault> {
    match on.state.asks_second_factor(user) {
        true => PendingLogin::new(on, user, sub, first).issue_ticket(on).map(FirstFactorResult::Half),
        false => open_session(on, user, sub, &[first]).map(FirstFactorResult::In),
    }
}

/// Decrypts a ticket with this label.
pub(super) fn decrypt_ticket<T>(on: &Context<'_>, label: &[u8], ticket: &str) -> Result<T, EarlyExit<LoginFault>>
where
    T: for<'b> Decode<'b, ()>,
{
    if !on.state.may(Activity::Validate) {
        return Err(LoginFault::NotReady.into());
    }
    encrypted::decrypt_value(on, label, ticket).map_err(|fault| match fault {
        DecryptError::Invalid => LoginFault::TooLate.into(),
        // A peer may have encrypted the ticket with a wrapping key that has not reached this node yet.
        DecryptError::Missing(key) => EarlyExit::Missing(on.state.newer_lookup(key), LoginFault::TooLate),
    })
}

/// Opens a session for a user who has presented all required factors.
pub(super) fn open_session(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    amr: &[&str],
) -> Result<IssuedSession, LoginFault> {
    let opened = Some(on.state)
        .filter(|state| state.may(Activity::Issue(on.now)))
        .and_then(|_| session::issue_session(on, user, sub, amr));
    opened.map(|(cookie, session)| IssuedSession { cookie, session }).ok_or(LoginFault::NotReady)
}

/// Sets the authentication time of a new session to that at an upstream provider, if there is one.
pub(super) fn backdate_session(
    on: &Context<'_>,
    new: IssuedSession,
    at: Option<Wall>,
) -> Result<IssuedSession, LoginFault> {
    let Some(at) = at else { return Ok(new) };
    // The provider's clock may be ahead, and a session with a future authentication time would be rejected.
    let session = session::Session { authenticated: at.min(on.now.wall), ..new.session };
    session::encrypt_cookie(on, &session).map(|cookie| IssuedSession { cookie, session }).ok_or(LoginFault::NotReady)
}

/// The fault of a sign-in whose earlier step is not accepted.
pub(super) fn to_login_fault(rejection: CredentialRejection) -> LoginFault {
    if rejection == CredentialRejection::Unavailable { LoginFault::NotReady } else { LoginFault::TooLate }
}

/// A ticket with its expiry time.
impl Revocable for (&PendingLogin, Wall) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (PendingLogin { user, sub, accepted_at: since, stamp: known, is_exposed, .. }, expires) = *self;
        require.unexpired(expires)?;
        require.plausible_issue_time(*since)?;
        require.unrevoked(&RevocationMark::of_user(user), &RevocationStamp::from_text(known))?;
        require.enabled_user(user, *sub)?;
        require.exposure_recorded(user, *is_exposed == Some(true))
    }
}

/// A cookie with the key of the user who presents it.
impl Revocable for (&str, &TrustedBrowserCookie) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (user, TrustedBrowserCookie { sub, expires, stamp: known }) = *self;
        require.unexpired(*expires)?;
        require.unrevoked(&RevocationMark::of_user(user), &RevocationStamp::from_text(known))?;
        require.enabled_user(user, *sub)
    }
}

impl PendingLogin {
    /// A first factor that was accepted just now.
    pub fn new(on: &Context<'_>, user: &str, sub: Sub, first: &str) -> PendingLogin {
        let known = on.state.stamp(&RevocationMark::of_user(user)).to_text();
        PendingLogin {
            user: user.to_owned(),
            sub,
            accepted_at: on.now.wall,
            first_method: first.to_owned(),
            stamp: known,
            authenticated: None,
            is_exposed: on.state.has_exposed_credential(user).then_some(true),
        }
    }

    /// The ticket for the second factor.
    pub fn issue_ticket(&self, on: &Context<'_>) -> Result<Ticket, LoginFault> {
        encrypted::encrypt_value(on, TICKET_LABEL, self).map(Ticket).ok_or(LoginFault::NotReady)
    }

    /// Decrypts a ticket, and validates it against the current state of the user.
    pub(crate) fn from_ticket(on: &Context<'_>, ticket: &str) -> Result<PendingLogin, EarlyExit<LoginFault>> {
        let pending: PendingLogin = decrypt_ticket(on, TICKET_LABEL, ticket)?;
        pending.check_still_valid(on, TICKET_TTL_MS)?;
        Ok(pending)
    }

    /// Checks that the first factor is at most `ttl_ms` old, and that the user has not changed since.
    pub(crate) fn check_still_valid(&self, on: &Context<'_>, ttl_ms: u64) -> Result<(), EarlyExit<LoginFault>> {
        let expires = Wall(self.accepted_at.0.saturating_add(ttl_ms));
        on.state.check(&(self, expires), on.now.wall).map_err(|rejection| match rejection {
            // The first factor may have been checked on a peer that created the user a moment ago.
            CredentialRejection::UnknownUser => {
                EarlyExit::Missing(on.state.newer_lookup(DataKey::User(self.user.clone())), LoginFault::TooLate)
            }
            rejection => to_login_fault(rejection).into(),
        })
    }

    /// The change that marks this code as used; `None` if the code is wrong.
    fn consume_code(&self, on: &Context<'_>, typed: &str) -> Option<Change> {
        let typed = normalize_code(typed);
        if is_totp_code(&typed) {
            return consume_totp_code(on, &self.user, self.sub, &on.state.totp_key(&self.user)?, &typed);
        }
        let mut remaining = on.state.recovery_codes(&self.user)?;
        let is_valid = remaining.remove(&RecoveryCodes::hash(self.sub, &typed.to_ascii_lowercase()));
        let hashes = remaining.into_iter().map(Into::into).collect();
        // Recovery codes are single-use, so the list is stored again without this one.
        let rest = RecoveryCodes { sub: self.sub, hashes, resets: Some(on.state.known_resets(&self.user, self.sub)) };
        is_valid.then(|| Change::put(self.user.as_str(), &rest).ok()).flatten()
    }
}

/// The change that marks this code of an authenticator app as used; `None` if it is not valid now, or was used before.
pub(super) fn consume_totp_code(on: &Context<'_>, user: &str, sub: Sub, key: &TotpKey, code: &str) -> Option<Change> {
    let step = totp::matching_time_step(key, code, on.now.wall)?;
    // A code must not be accepted twice (RFC 6238, section 5.2), so its time step is recorded until it expires.
    let entry = used_factor_id(&[b"code", &sub.0, user.as_bytes(), &step.to_be_bytes()]);
    let expiry = totp::step_expiry(key, step, on.state.config.gossip.max_clock_drift);
    (!on.state.entries.contains(&entry)).then_some(Change::Invalidate { entry, expiry, owner: None })
}

/// Derives the ID of the entry that records the use of a single-use factor.
pub(super) fn used_factor_id(parts: &[&[u8]]) -> EntryId {
    let mut hash = Sha256::new_with_prefix(b"symbolon used factor 1\0");
    for part in parts {
        // The length prefix keeps different lists of parts from producing the same input.
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    let hash = hash.finalize();
    EntryId::new(EntryKind::USED_FACTOR, std::array::from_fn(|at| hash[at]))
}

impl Decision for VerifySecondFactor {
    type Value = IssuedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "second_factor";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let pending = PendingLogin::from_ticket(on, &self.ticket)?;
        let PendingLogin { user, sub, first_method: first, .. } = &pending;
        let (changes, methods) = match &self.proof {
            FactorProof::Code(typed) => {
                // The factor may have been set up on another node a moment ago.
                let newer = || {
                    EarlyExit::Missing(on.state.newer_lookup(DataKey::User(user.clone())), LoginFault::WrongCode)
                        .into_failed_guess()
                };
                let used = pending.consume_code(on, typed).ok_or_else(newer)?;
                (vec![used], vec![first.as_str(), amr::CODE, amr::MFA])
            }
            FactorProof::TrustedBrowser(cookie) if is_trusted_browser(on, &pending, cookie) => {
                // The cookie does not show that the user is present, so the time of the first factor applies.
                let at = pending.authenticated;
                return Ok((backdate_session(on, open_session(on, user, *sub, &[first])?, at)?, Vec::new()));
            }
            FactorProof::TrustedBrowser(_) => return Err(LoginFault::WrongCode.into()),
        };
        Ok((open_session(on, user, *sub, &methods)?, changes))
    }
}

fn is_trusted_browser(on: &Context<'_>, pending: &PendingLogin, cookie: &str) -> bool {
    let trusted = encrypted::decrypt_value(on, TRUSTED_BROWSER_LABEL, cookie);
    trusted
        .is_ok_and(|trusted: TrustedBrowserCookie| on.state.check(&(&*pending.user, &trusted), on.now.wall).is_ok())
        && on.state.meets_policy(&pending.user, false)
}

impl Decision for ReadTicket {
    type Value = SecondFactorOptions;
    type Fault = LoginFault;

    const NAME: &'static str = "read_ticket";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<SecondFactorOptions, LoginFault> {
        let PendingLogin { user, .. } = PendingLogin::from_ticket(on, &self.ticket)?;
        let has_app = on.state.authenticator(&user).is_some();
        let has_passkey = !on.state.usable_passkeys(&user).is_empty();
        Ok((SecondFactorOptions { user, has_app, has_passkey }, Vec::new()))
    }
}

impl Question for TrustBrowser {
    /// The cookie; `None` while there is no wrapping key.
    type Answer = Option<Zeroizing<String>>;

    const NAME: &'static str = "trust_browser";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let trusted = on.state.user(&self.user).map(|user| TrustedBrowserCookie {
            sub: user.sub,
            expires: Wall(on.now.wall.0.saturating_add(TRUSTED_BROWSER_TTL_MS)),
            stamp: on.state.stamp(&RevocationMark::of_user(&self.user)).to_text(),
        });
        Outcome::answer(trusted.and_then(|trusted| encrypted::encrypt_value(on, TRUSTED_BROWSER_LABEL, &trusted)))
    }
}

impl std::fmt::Debug for Ticket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Ticket")
    }
}

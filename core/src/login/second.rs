//! The second factor. After the first one a browser gets a ticket: an encrypted value that names the user, and says that the first factor was right.
//! Any node accepts it. A session opens when the second factor comes with the ticket, or when the user trusts this browser.

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::enrolment::EnrolmentTicket;
use super::password::{LoggedIn, LoginFault};
use super::sealed::{self, UnsealFault};
use super::session::{self, amr};
use super::totp;
use crate::ask::{Change, Context, Decided, Decision, Outcome, Question, Stop};
use crate::config::CUTOFF_TTL;
use crate::mutants::{self, Mutant};
use crate::state::{
    Activity, CredentialKind, DataKey, EntryId, EntryKind, RecoveryCodes, Rejection, Requirements, Revocable, Sub,
    Subject, TotpKey, Validity,
};
use crate::time::Wall;

/// The second factor has to follow the first one within this time.
pub(super) const TICKET_TTL_MS: u64 = 5 * 60 * 1000;
/// A browser is trusted for this long. Cutoffs, which can end the trust, are remembered as long.
pub const TRUST_TTL_MS: u64 = CUTOFF_TTL.as_millis() as u64;

const TICKET: &[u8] = b"symbolon second factor v1";
const TRUSTED: &[u8] = b"symbolon trusted browser v1";

/// The result of a correct first factor: a session, or a ticket for the second factor.
#[derive(Debug)]
pub enum Passed {
    /// They are signed in.
    In(LoggedIn),
    /// The user has to present a second factor, or to set one up. In that case the ticket is an enrolment ticket, which
    /// only [`ReadEnrolment`](super::ReadEnrolment) and the steps after it accept.
    Half(Ticket),
}

/// The encrypted value that a browser carries from the first factor to the second.
pub struct Ticket(pub Zeroizing<String>);

impl FactorProof {
    /// The kind of factor, in a word.
    pub fn kind(&self) -> &'static str {
        match self {
            FactorProof::Code(typed) if is_app_code(&characters(typed)) => "code",
            FactorProof::Code(_) => "recovery_code",
            FactorProof::TrustedBrowser(_) => "trusted_browser",
        }
    }
}

/// The letters and digits of a code, without the spaces and dashes that people type.
fn characters(typed: &str) -> Zeroizing<String> {
    typed.chars().filter(|char| char.is_ascii_alphanumeric()).collect::<String>().into()
}

/// Whether the input has the form of a code of an authenticator app. All other inputs are recovery codes.
fn is_app_code(characters: &str) -> bool {
    (6..=8).contains(&characters.len()) && characters.bytes().all(|byte| byte.is_ascii_digit())
}

impl Passed {
    /// The session, if no second factor is asked for.
    pub fn signed_in(self) -> Option<LoggedIn> {
        match self {
            Passed::In(logged_in) => Some(logged_in),
            Passed::Half(_) => None,
        }
    }
}

/// The content of a ticket.
#[derive(Clone, Debug, Encode, Decode)]
pub(super) struct Halfway {
    #[n(0)]
    pub user: String,
    #[n(1)]
    pub sub: Sub,
    /// The time when the first factor was accepted.
    #[n(2)]
    pub since: Wall,
    /// The first factor, by the names of RFC 8176.
    #[n(3)]
    pub first: String,
    /// The cutoffs that were known.
    #[n(4)]
    pub known: String,
    /// When the user authenticated at an upstream provider, which can be long before `since`.
    #[n(5)]
    pub authenticated: Option<Wall>,
    /// Set if the user had an exposed credential.
    #[n(6)]
    pub is_exposed: Option<bool>,
}

/// Continues a sign-in with the second factor.
pub struct ShowSecondFactor {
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

/// Somebody who has to present a second factor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Awaited {
    /// The login name.
    pub user: String,
    /// Whether the user has an authenticator app.
    pub has_app: bool,
    /// Whether they have a passkey that works at the issuer URL.
    pub has_passkey: bool,
}

/// Makes the cookie that lets a user's browser be trusted: no second factor is asked for in that browser.
pub struct TrustBrowser {
    /// The login name of the user who signed in.
    pub user: String,
}

/// The content of a trusted browser's cookie.
#[derive(Encode, Decode)]
struct Trusted {
    #[n(0)]
    sub: Sub,
    #[n(1)]
    expires: Wall,
    #[n(2)]
    known: String,
}

/// Signs somebody in who has presented a first factor, or asks them for the second. All ways to sign in come through
/// here, except passkeys, which count as two factors.
///
/// # Errors
/// If this node opens no sessions now.
pub fn admit(on: &Context<'_>, user: &str, sub: Sub, first: &str) -> Result<Passed, LoginFault> {
    if on.state.must_enrol(user) {
        return EnrolmentTicket::issue(on, Halfway::new(on, user, sub, first), false).map(Passed::Half);
    }
    admit_to_link(on, user, sub, first)
}

/// Like [`admit`], but a user who must enrol passes: a link sets their password first. No node accepts the cookie of such
/// a session.
pub(super) fn admit_to_link(on: &Context<'_>, user: &str, sub: Sub, first: &str) -> Result<Passed, LoginFault> {
    match on.state.asks_second_factor(user) {
        true => Halfway::new(on, user, sub, first).ticket(on).map(Passed::Half),
        false => open(on, user, sub, &[first]).map(Passed::In),
    }
}

/// Decrypts a ticket with this label.
pub(super) fn unseal<T>(on: &Context<'_>, label: &[u8], ticket: &str) -> Result<T, Stop<LoginFault>>
where
    T: for<'b> Decode<'b, ()>,
{
    if !on.state.may(Activity::Validate) {
        return Err(LoginFault::NotReady.into());
    }
    sealed::show_value(on, label, ticket).map_err(|flaw| match flaw {
        UnsealFault::Void => LoginFault::TooLate.into(),
        UnsealFault::Missing(thing) => Stop::Missing(on.state.newer(thing), LoginFault::TooLate),
    })
}

/// Opens a session for somebody who has presented enough factors.
pub(super) fn open(on: &Context<'_>, user: &str, sub: Sub, amr: &[&str]) -> Result<LoggedIn, LoginFault> {
    let opened = Some(on.state)
        .filter(|state| state.may(Activity::Issue(on.now)))
        .and_then(|_| session::seal(on, user, sub, amr));
    opened.map(|(cookie, session)| LoggedIn { cookie, session }).ok_or(LoginFault::NotReady)
}

/// Sets the authentication time of a new session to that at an upstream provider, if there is one.
pub(super) fn backdate(on: &Context<'_>, new: LoggedIn, at: Option<Wall>) -> Result<LoggedIn, LoginFault> {
    let Some(at) = at else { return Ok(new) };
    let session = session::Session { authenticated: at.min(on.now.wall), ..new.session };
    session::cookie(on, &session).map(|cookie| LoggedIn { cookie, session }).ok_or(LoginFault::NotReady)
}

/// The fault of a sign-in whose earlier step is not accepted.
pub(super) fn login_fault(rejection: Rejection) -> LoginFault {
    if rejection == Rejection::Unavailable { LoginFault::NotReady } else { LoginFault::TooLate }
}

/// A ticket with its expiry time.
impl Revocable for (&Halfway, Wall) {
    const KIND: CredentialKind = CredentialKind::SignInTicket;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (Halfway { user, sub, since, known, is_exposed, .. }, expires) = *self;
        require.unexpired(expires)?;
        require.issued(*since)?;
        require.cutoffs_in(&Subject::of_user(user), known)?;
        require.user(user, *sub)?;
        require.exposure(user, *is_exposed == Some(true))
    }
}

/// A cookie with the key of the user who presents it.
impl Revocable for (&str, &Trusted) {
    const KIND: CredentialKind = CredentialKind::TrustedBrowser;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (user, Trusted { sub, expires, known }) = *self;
        require.unexpired(*expires)?;
        require.cutoffs_in(&Subject::of_user(user), known)?;
        require.user(user, *sub)
    }
}

impl Halfway {
    /// A first factor that was accepted just now.
    pub fn new(on: &Context<'_>, user: &str, sub: Sub, first: &str) -> Halfway {
        let known = on.state.cutoffs(&Subject::of_user(user)).to_text();
        Halfway {
            user: user.to_owned(),
            sub,
            since: on.now.wall,
            first: first.to_owned(),
            known,
            authenticated: None,
            is_exposed: on.state.has_exposed_credential(user).then_some(true),
        }
    }

    /// The ticket for the second factor.
    pub fn ticket(&self, on: &Context<'_>) -> Result<Ticket, LoginFault> {
        sealed::hide_value(on, TICKET, self).map(Ticket).ok_or(LoginFault::NotReady)
    }

    /// Decrypts a ticket, and validates it against the current state of the user.
    pub fn read(on: &Context<'_>, ticket: &str) -> Result<Halfway, Stop<LoginFault>> {
        let halfway: Halfway = unseal(on, TICKET, ticket)?;
        halfway.check(on, TICKET_TTL_MS)?;
        Ok(halfway)
    }

    /// Checks that the first factor is at most `ttl_ms` old, and that the user has not changed since.
    pub fn check(&self, on: &Context<'_>, ttl_ms: u64) -> Result<(), Stop<LoginFault>> {
        let expires = Wall(self.since.0.saturating_add(ttl_ms));
        on.state.check(&(self, expires), on.now.wall).map_err(|rejection| match rejection {
            Rejection::UnknownUser => {
                Stop::Missing(on.state.newer(DataKey::User(self.user.clone())), LoginFault::TooLate)
            }
            rejection => login_fault(rejection).into(),
        })
    }

    /// The change that marks this code as used; `None` if the code is wrong.
    fn spend(&self, on: &Context<'_>, typed: &str) -> Option<Change> {
        let typed = characters(typed);
        if is_app_code(&typed) {
            return use_code(on, &self.user, self.sub, &on.state.totp_key(&self.user)?, &typed);
        }
        let mut left = on.state.recovery_codes(&self.user)?;
        let is_good = left.remove(&RecoveryCodes::hash(self.sub, &typed.to_ascii_lowercase()));
        let hashes = left.into_iter().map(Into::into).collect();
        let rest = RecoveryCodes { sub: self.sub, hashes, resets: on.state.known_resets(&self.user, self.sub) };
        is_good.then(|| Change::put(self.user.as_str(), &rest).ok()).flatten()
    }
}

/// The change that marks this code of an authenticator app as used; `None` if it is not valid now, or was used before.
pub(super) fn use_code(on: &Context<'_>, user: &str, sub: Sub, key: &TotpKey, code: &str) -> Option<Change> {
    let step = totp::step_of(key, code, on.now.wall)?;
    let entry = used(&[b"code", &sub.0, user.as_bytes(), &step.to_be_bytes()]);
    let expiry = totp::is_over(key, step, on.state.config.gossip.max_clock_drift);
    (!on.state.entries.contains(&entry)).then_some(Change::Void { entry, expiry, owner: None })
}

/// The entry that remembers the use of a factor that works only once.
pub(super) fn used(parts: &[&[u8]]) -> EntryId {
    let mut hash = Sha256::new_with_prefix(b"symbolon used factor 1\0");
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    let hash = hash.finalize();
    EntryId::new(EntryKind::USED_FACTOR, std::array::from_fn(|at| hash[at]))
}

impl Decision for ShowSecondFactor {
    type Value = LoggedIn;
    type Fault = LoginFault;

    const NAME: &'static str = "second_factor";

    fn judge(&self, on: &Context<'_>) -> Decided<LoggedIn, LoginFault> {
        if mutants::on(Mutant::EnrolmentTicketOpensSession)
            && let Ok(EnrolmentTicket { first, .. }) = EnrolmentTicket::read(on, &self.ticket)
        {
            return Ok((open(on, &first.user, first.sub, &[&first.first])?, Vec::new()));
        }
        let halfway = Halfway::read(on, &self.ticket)?;
        let Halfway { user, sub, first, .. } = &halfway;
        let (changes, ways) = match &self.proof {
            FactorProof::Code(typed) => {
                // The factor may have been set up on another node a moment ago.
                let newer =
                    || Stop::Missing(on.state.newer(DataKey::User(user.clone())), LoginFault::WrongCode).of_guess();
                let used = halfway.spend(on, typed).ok_or_else(newer)?;
                (vec![used], vec![first.as_str(), amr::CODE, amr::SEVERAL])
            }
            FactorProof::TrustedBrowser(cookie) if is_trusted(on, &halfway, cookie) => {
                // The cookie does not show that the user is present, so the time of the first factor applies.
                let at = halfway.authenticated.filter(|_| !mutants::on(Mutant::TrustedBrowserRenewsAuthTime));
                return Ok((backdate(on, open(on, user, *sub, &[first])?, at)?, Vec::new()));
            }
            FactorProof::TrustedBrowser(_) => return Err(LoginFault::WrongCode.into()),
        };
        Ok((open(on, user, *sub, &ways)?, changes))
    }
}

fn is_trusted(on: &Context<'_>, halfway: &Halfway, cookie: &str) -> bool {
    let trusted = sealed::show_value(on, TRUSTED, cookie);
    trusted.is_ok_and(|trusted: Trusted| on.state.check(&(&*halfway.user, &trusted), on.now.wall).is_ok())
        && on.state.meets_policy(&halfway.user, false)
}

impl Decision for ReadTicket {
    type Value = Awaited;
    type Fault = LoginFault;

    const NAME: &'static str = "read_ticket";

    fn judge(&self, on: &Context<'_>) -> Decided<Awaited, LoginFault> {
        let Halfway { user, .. } = Halfway::read(on, &self.ticket)?;
        let has_app = on.state.authenticator(&user).is_some();
        let has_passkey = !on.state.usable_passkeys(&user).is_empty();
        Ok((Awaited { user, has_app, has_passkey }, Vec::new()))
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
        let trusted = on.state.user(&self.user).map(|user| Trusted {
            sub: user.sub,
            expires: Wall(on.now.wall.0.saturating_add(TRUST_TTL_MS)),
            known: on.state.cutoffs(&Subject::of_user(&self.user)).to_text(),
        });
        Outcome::answer(trusted.and_then(|trusted| sealed::hide_value(on, TRUSTED, &trusted)))
    }
}

impl std::fmt::Debug for Ticket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Ticket")
    }
}

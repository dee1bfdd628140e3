//! Sign-in with a Kerberos ticket. The node verifies the ticket as a GSS-API acceptor. This module maps the ticket's
//! principal to a directory user, and rejects replayed authenticators across the cluster.
//!
//! A browser sends a ticket without asking its user, so a Kerberos sign-in counts as one factor, and never as a
//! recent (fresh) authentication.

mod token;

use zeroize::Zeroizing;

pub use self::token::{NegotiateToken, TokenFault};
use super::directory::clear_revocation;
use super::second_factor::{self, FirstFactorResult};
use super::session::{OpenSession, Session, SessionFault, amr};
use super::upstream::{self, ExternalIdentity, UpstreamFault};
use crate::config::{KERBEROS_REPLAY_TTL, MAX_PRINCIPAL_BYTES, Upstream};
use crate::request::{
    Change, Context, Decision, DecisionResult, DirectoryQuery, DirectoryResponse, EarlyExit, Outcome, Question, Work,
};
use crate::state::{Activity, View};

/// Signs in the directory user whose ticket the acceptor has verified.
#[derive(Debug)]
pub struct LogInWithKerberos {
    /// The client principal in the ticket, such as `ada@EXAMPLE.ORG`.
    pub principal: String,
    /// [`NegotiateToken::authenticator_hash`].
    pub authenticator: [u8; 32],
}

/// Why a valid ticket opens no session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KerberosFault {
    /// No realm is configured.
    #[error("Kerberos sign-in is not enabled")]
    Off,
    /// The principal belongs to another realm.
    #[error("the principal is not in the realm directory.kerberos_realm")]
    OtherRealm,
    /// The authenticator has opened a session before.
    #[error("the Kerberos authenticator has already been used")]
    Replayed,
    /// The directory has no user with this principal, or that user now has a local password.
    #[error("the principal does not belong to a directory user")]
    NoUser,
    /// The user is disabled here.
    #[error("the user is disabled")]
    Disabled,
    /// The account in the directory is locked or has expired.
    #[error("your directory account is locked or has expired")]
    Ended,
    /// The directory is unreachable.
    #[error("your account cannot be verified because the directory is unreachable: try again later")]
    DirectorySilent,
    /// This node opens no sessions now.
    #[error("this node is not ready")]
    NotReady,
}

impl View {
    /// The directory, if its users may sign in with Kerberos.
    pub fn kerberos_directory(&self) -> Option<&Upstream> {
        self.directory().filter(|directory| !directory.kerberos_realm.is_empty())
    }
}

impl Session {
    /// Whether the sign-in shows that the user was present at the time `authenticated`. Any check for a recent sign-in
    /// must require this.
    pub(crate) fn can_be_fresh(&self) -> bool {
        self.amr.iter().all(|method| method != amr::KERBEROS)
    }
}

impl Decision for LogInWithKerberos {
    type Value = FirstFactorResult;
    type Fault = KerberosFault;

    const NAME: &'static str = "login_kerberos";

    fn subject(&self) -> String {
        self.principal[..self.principal.floor_char_boundary(MAX_PRINCIPAL_BYTES)].to_owned()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<FirstFactorResult, KerberosFault> {
        // A node that is catching up may not know yet that the authenticator was used.
        if !on.state.may(Activity::Issue(on.now)) {
            return Err(KerberosFault::NotReady.into());
        }
        let directory = on.state.kerberos_directory().ok_or(KerberosFault::Off)?;
        self.check_principal(&directory.kerberos_realm)?;
        let entry = second_factor::used_factor_id(&[b"kerberos", &self.authenticator]);
        if on.state.entries.contains(&entry) {
            return Err(KerberosFault::Replayed.into());
        }
        let (subject, claims) = match on.known.directory_response() {
            Some(DirectoryResponse::Person { subject, claims }) => (subject.clone(), claims.clone()),
            Some(DirectoryResponse::Nobody) => return Err(KerberosFault::NoUser.into()),
            Some(DirectoryResponse::Silent) => return Err(KerberosFault::DirectorySilent.into()),
            // This crate does no I/O: the node queries the directory, and then evaluates this request again.
            None => {
                let principal = self.principal.clone();
                return Err(EarlyExit::Work(Work::QueryDirectory(DirectoryQuery::Principal { principal })));
            }
        };
        let identity = ExternalIdentity { upstream: directory.name.clone(), subject, claims, authenticated: None };
        let (first_factor, mut changes) =
            upstream::sign_in(&identity, directory, on, amr::KERBEROS).map_err(|stop| {
                stop.map(|fault| match fault {
                    UpstreamFault::NotReady => KerberosFault::NotReady,
                    UpstreamFault::Disabled => KerberosFault::Disabled,
                    UpstreamFault::Ended | UpstreamFault::MustChange => KerberosFault::Ended,
                    _ => KerberosFault::NoUser,
                })
            })?;
        changes.extend(clear_revocation(on.state, directory, &identity.subject));
        // This replicated entry is the replay cache that is checked above, so other nodes reject the authenticator
        // too.
        changes.push(Change::Invalidate { entry, expiry: on.now.wall.after(KERBEROS_REPLAY_TTL), owner: None });
        Ok((first_factor, changes))
    }
}

impl LogInWithKerberos {
    /// Requires a plain name in this realm. Realms are case-sensitive (RFC 4120, section 6.1).
    fn check_principal(&self, realm: &str) -> Result<(), KerberosFault> {
        let (name, principal_realm) = self.principal.split_once('@').ok_or(KerberosFault::OtherRealm)?;
        if principal_realm != realm {
            return Err(KerberosFault::OtherRealm);
        }
        // A backslash escapes a separator, so such a name could be read in two ways.
        let is_plain = !name.is_empty() && !name.contains(|letter: char| letter == '\\' || letter.is_control());
        if is_plain && self.principal.len() <= MAX_PRINCIPAL_BYTES { Ok(()) } else { Err(KerberosFault::NoUser) }
    }
}

/// Asks whether the sign-in page may request a ticket before the user has chosen Kerberos.
pub struct MayAutoStartKerberos {
    /// The browser's session cookie. It need not be valid.
    pub cookie: Option<Zeroizing<String>>,
    /// Whether the user has signed out in this browser, or has abandoned a sign-in.
    pub has_signed_out: bool,
}

impl Question for MayAutoStartKerberos {
    type Answer = bool;

    const NAME: &'static str = "may_negotiate";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let is_automatic = on.state.kerberos_directory().is_some_and(|directory| !directory.is_kerberos_manual);
        // Automatic negotiation would immediately undo a sign-out.
        if !is_automatic || self.has_signed_out {
            return Outcome::answer(false);
        }
        let Some(cookie) = self.cookie.clone() else { return Outcome::answer(true) };
        // A user with a valid session is here to sign in again, or as another user.
        let open = OpenSession { cookie };
        open.decide(on).map(|session| matches!(session, Err(SessionFault::Void(_))) && !open.is_revoked(on))
    }
}

//! Password sign-in. Passwords stored in the cluster are verified locally, and all others by the directory, if one is
//! configured.
//!
//! A sign-in never writes the credential, because that could override a newer password from another node. The hash of a
//! password that was not normalized is therefore kept, and verifying it requires a second hash computation.
//!
//! The name alone decides where a password is checked, so it is never checked against both. A wrong password never
//! waits for a quorum: a 503 would invite retries that count toward a lockout, and a 503 only for unknown names would
//! reveal which users exist.

use std::sync::Arc;

use zeroize::Zeroizing;

use super::confirmation::check_confirmation;
use super::directory::clear_revocation;
use super::second_factor::{self, FirstFactorResult};
use super::session::{Session, amr};
use super::upstream::{self, ExternalIdentity, UpstreamFault};
use crate::config::Upstream;
use crate::fault::Message;
use crate::request::{Change, Context, Decision, DecisionResult, DirectoryQuery, DirectoryResponse, EarlyExit, Work};
use crate::state::name::normalize_name;
use crate::state::{Activity, Credential, DataKey, ImportedPassword, Namespace, Sub, UpstreamIdentity, View};

/// The hash that is checked when there is no such user, so that the attempt takes as long as for a real user: Argon2id
/// with the parameters of real hashes.
pub(super) const DUMMY_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$c3ltYm9sb24tbm9ib2R5$2a6nN3BqAv0JM6xWc1o3n0kkRkVqkfR9rgvPTu4JtCQ";

/// Checks a password. It opens a session, unless the user has to present a second factor.
pub struct LogIn {
    /// The login name or a verified e-mail address, as it was typed.
    pub username: String,
    /// The password as it was typed.
    pub password: Zeroizing<String>,
}

/// A new session and its cookie.
pub struct IssuedSession {
    /// The encrypted cookie value.
    pub cookie: Zeroizing<String>,
    /// The session that the cookie contains.
    pub session: Session,
}

/// The reason why a sign-in failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum LoginFault {
    /// The username or password is incorrect, or the user is disabled. The response does not reveal which.
    BadCredentials,
    /// The second factor is wrong, or was used before.
    WrongCode,
    /// The sign-in attempt has expired, or the account changed after the first factor.
    TooLate,
    /// A passkey was not accepted.
    Passkey(&'static str),
    /// The directory that must verify this user is unavailable.
    DirectorySilent,
    /// The password is correct, but must be changed in the directory first.
    MustChange,
    /// The password is correct, but the directory account is locked or has expired.
    Ended,
    /// The credential is correct, but the provider that created the user must confirm their account first.
    ProviderSignInRequired,
    /// This node is not ready to open sessions.
    NotReady,
}

impl LoginFault {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            LoginFault::BadCredentials => {
                Message::new("sign_in_credentials_incorrect", "incorrect username or password", &[])
            }
            LoginFault::WrongCode => Message::new(
                "second_factor_code_incorrect",
                "the code is incorrect or has already been used: enter a new code",
                &[],
            ),
            LoginFault::TooLate => Message::new(
                "sign_in_attempt_expired",
                "this attempt has timed out or your account has changed: sign in again",
                &[],
            ),
            LoginFault::Passkey(problem) => {
                Message::new("passkey_rejected", "the passkey was not accepted: {problem}", &[problem])
            }
            LoginFault::DirectorySilent => Message::new(
                "sign_in_directory_unreachable",
                "your account cannot be verified because the directory is unreachable: try again later",
                &[],
            ),
            LoginFault::MustChange => Message::new(
                "sign_in_directory_password_expired",
                "your password has expired or was reset: change it in the directory first",
                &[],
            ),
            LoginFault::Ended => Message::new(
                "sign_in_directory_account_locked",
                "your directory account is locked or has expired",
                &[],
            ),
            LoginFault::ProviderSignInRequired => Message::new(
                "sign_in_provider_required",
                "the identity provider that created your account must confirm it: sign in through that provider first",
                &[],
            ),
            LoginFault::NotReady => Message::new("node_not_ready", "this node is not ready", &[]),
        }
    }
}

impl Decision for LogIn {
    type Value = FirstFactorResult;
    type Fault = LoginFault;

    const NAME: &'static str = "login";

    fn subject(&self) -> String {
        self.username.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<FirstFactorResult, LoginFault> {
        // A node that may lack the current password checks none, so that the attempt does not count.
        if !on.state.may(Activity::Validate) {
            return Err(LoginFault::NotReady.into());
        }
        self.authenticate(on).map_err(EarlyExit::into_failed_guess)
    }
}

/// The credential of a user whose password is kept here, and not in the directory.
fn local_credential<'a>(state: &'a View, name: &str) -> Option<&'a Credential> {
    state.user(name)?;
    state.credential(name).filter(|credential| !credential.is_in_directory())
}

impl LogIn {
    fn authenticate(&self, on: &Context<'_>) -> DecisionResult<FirstFactorResult, LoginFault> {
        let (state, typed) = (on.state, self.username.as_str());
        let is_local = |name: &Arc<str>| local_credential(state, name).is_some();
        let named = state.find_by_username(typed);
        let (user, directory) = match state.directory() {
            // Directory users may sign in with their email address. A user with the same address and a local password
            // takes precedence.
            Some(directory) if !named.as_ref().is_some_and(is_local) => {
                (state.find_by_address(typed).filter(is_local), Some(directory))
            }
            Some(_) | None => (named.or_else(|| state.find_by_address(typed)), None),
        };
        let name = match (&user, directory) {
            (None, Some(directory)) => return self.check_in_directory(on, directory),
            // An unknown user continues with an empty name, so that the attempt still costs one hash verification.
            (user, _) => user.as_deref().unwrap_or_default(),
        };
        match (self.verify_password(on, name)?, directory) {
            (Some(sub), _) => {
                check_confirmation(on, name)?;
                let result = second_factor::complete_first_factor(on, name, sub, amr::PASSWORD)?;
                Ok((result, self.upgrade_hash(on, name)?))
            }
            // The email address matched a local user, but a directory user may have the same address.
            (None, Some(directory)) => self.check_in_directory(on, directory),
            (None, None) => Err(self.reject_unless_stale(on, LoginFault::BadCredentials)),
        }
    }

    /// Returns the user's subject identifier if the password is correct. An unknown name costs the same work, so that
    /// timing does not reveal it.
    fn verify_password(&self, on: &Context<'_>, name: &str) -> Result<Option<Sub>, EarlyExit<LoginFault>> {
        let user = on.state.user(name).filter(|user| !user.is_disabled && local_credential(on.state, name).is_some());
        let known = user.map(|_| on.state.passwords(name)).unwrap_or_default();
        let hashes: Option<Vec<&str>> = known.iter().map(|one| on.state.password_hash(name, one)).collect();
        // If any of the hashes is unavailable, the attempt fails like that of an unknown user.
        let (user, hashes) = (user.filter(|_| hashes.is_some()), hashes.unwrap_or_default());
        // Concurrent password changes leave several hashes, and the password must match all of them.
        for hash in if hashes.is_empty() { &[DUMMY_HASH][..] } else { &hashes } {
            match on.known.password_matches(hash) {
                // Hashing is slow, so the node does it separately and then decides this request again with the
                // result.
                None => {
                    let (password, hash) = (self.password.clone(), (*hash).to_owned());
                    return Err(EarlyExit::Work(Work::VerifyPassword { password, hash }));
                }
                Some(false) => return Ok(None),
                Some(true) => {}
            }
        }
        Ok(user.map(|user| user.sub))
    }

    /// Replaces the foreign hash of a password that has just been verified. The credential is not written, so this is
    /// not a new password.
    fn upgrade_hash(&self, on: &Context<'_>, name: &str) -> Result<Vec<Change>, EarlyExit<LoginFault>> {
        // A node that cannot issue credentials yet, or is too busy to hash, leaves the upgrade to a later sign-in.
        let can_upgrade = || on.state.may(Activity::Issue(on.now)) && !on.known.was_hashing_refused();
        let Some(foreign) = on.state.foreign_password(name).filter(|_| can_upgrade()) else {
            return Ok(Vec::new());
        };
        let work = || EarlyExit::Work(Work::HashPassword { password: self.password.clone() });
        let hash = on.known.new_password_hash().ok_or_else(work)?.to_owned();
        let change =
            Change::put(name, &ImportedPassword { reference: foreign.reference.clone(), hash, is_upgraded: true });
        Ok(change.into_iter().collect())
    }

    /// Rejects the sign-in unless a peer has newer data: the user may just have been added there, or changed their
    /// password.
    fn reject_unless_stale(&self, on: &Context<'_>, fault: LoginFault) -> EarlyExit<LoginFault> {
        let user_key = on.state.resolve_login_name(&self.username);
        EarlyExit::Missing(on.state.newer_lookup(DataKey::User(user_key.to_string())), fault)
    }

    /// Whether the typed name belongs to a local user, and the directory account has no user yet. A new user would
    /// have none of the local user's denials, second factors or disabling.
    fn would_duplicate_local_user(&self, state: &View, directory: &Upstream, subject: &str) -> bool {
        let is_local = |user: Arc<str>| !state.credential(&user).is_some_and(Credential::is_in_directory);
        state.user_with_same_name(&self.username).is_some_and(is_local)
            && state.upstream_identity(&UpstreamIdentity::id(directory.account_issuer(), subject)).is_none()
    }

    fn check_in_directory(
        &self,
        on: &Context<'_>,
        directory: &Upstream,
    ) -> DecisionResult<FirstFactorResult, LoginFault> {
        // Some directories report success for a name without a password (RFC 4513, section 5.1.2).
        if self.password.is_empty() || self.username.is_empty() {
            return Err(self.reject_unless_stale(on, LoginFault::BadCredentials));
        }
        // The directory may know a renamed user by the alias, or only by the original name.
        let renamed = on
            .state
            .find_by_alias(Namespace::Users, &self.username)
            .filter(|key| normalize_name(key) != normalize_name(&self.username));
        let renamed = renamed.and_then(|key| Some((key, on.state.credential(key)?.directory_subject()?)));
        let retry = renamed.filter(|_| on.known.directory_response() == Some(&DirectoryResponse::Nobody));
        let (subject, claims) = match on.known.directory_responses().nth(usize::from(retry.is_some())) {
            // After a retry, the subject must match: the directory may have given the original name to another user.
            Some(DirectoryResponse::Person { subject, claims }) if retry.is_none_or(|(_, own)| own == subject) => {
                (subject.clone(), claims.clone())
            }
            Some(DirectoryResponse::Person { .. } | DirectoryResponse::Nobody) => {
                return Err(self.reject_unless_stale(on, LoginFault::BadCredentials));
            }
            Some(DirectoryResponse::Silent) => return Err(self.reject_unless_stale(on, LoginFault::DirectorySilent)),
            None => {
                let username = retry.map_or(self.username.as_str(), |(key, _)| key).to_owned();
                let password = self.password.clone();
                return Err(EarlyExit::Work(Work::QueryDirectory(DirectoryQuery::Password { username, password })));
            }
        };
        if self.would_duplicate_local_user(on.state, directory, &subject) {
            return Err(self.reject_unless_stale(on, LoginFault::BadCredentials));
        }

        let identity = ExternalIdentity { upstream: directory.name.clone(), subject, claims, authenticated: None };
        let (result, mut changes) = upstream::sign_in(&identity, directory, on, amr::PASSWORD).map_err(|stop| {
            stop.map(|fault| match fault {
                UpstreamFault::NotReady => LoginFault::NotReady,
                UpstreamFault::MustChange => LoginFault::MustChange,
                UpstreamFault::Ended => LoginFault::Ended,
                UpstreamFault::ProviderSignInRequired => LoginFault::ProviderSignInRequired,
                // Other reasons, such as a disabled user, must look the same as an incorrect password.
                _ => LoginFault::BadCredentials,
            })
        })?;
        changes.extend(clear_revocation(on.state, directory, &identity.subject));
        Ok((result, changes))
    }
}

/// Prints the name alone: the password is secret.
impl std::fmt::Debug for LogIn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogIn").field("username", &self.username).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for IssuedSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("IssuedSession").field("session", &self.session).finish_non_exhaustive()
    }
}

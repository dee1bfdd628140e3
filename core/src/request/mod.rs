//! Request handling. Each operation implements [`Question`], whose pure `decide` method returns one of three
//! outcomes: a response with the changes to commit first, data to fetch from peers, or slow work to run before
//! deciding again.
//!
//! A read-only request is answered from the published view, on any thread ([`try_from_view`]). Other requests go
//! through the replica, which runs the same method again on its newest state, so that two requests on one node cannot
//! both use a single-use credential.

mod arbiter;
mod change;
mod classify;
mod confirmed;
mod decision;
mod outcome;
mod receipt;
mod revoke;
mod side_effect;
mod submission;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

pub use arbiter::{ArbiterReply, ArbiterRequest};
pub use change::Change;
pub use classify::{is_revocation, overrides_wildcard};
pub use confirmed::Confirmed;
pub use decision::{Decision, DecisionResult, EarlyExit};
pub(crate) use outcome::LogoutOutcome;
pub use outcome::{
    Context, DirectoryQuery, DirectoryResponse, FailedCall, Outcome, Unavailable, UpstreamRequest, UrlSource, Work,
    WorkResult, WorkResults,
};
pub use receipt::{Receipt, RequiredAcks, WriteConcern};
pub(crate) use revoke::Revocation;
pub use side_effect::{Confirmations, MissingConfirmation, SideEffect};
pub use submission::{AlreadySubmitted, Submission};

use crate::crypto::Crypto;
use crate::fault::{Invalid, Message};
use crate::state::{NameClaimError, NameCollision, Permission, TokenAccess, TokenDenial, View, WriteKind};
use crate::time::Now;
pub use crate::wire::audit_subject::{LinkKind, SubjectParts};

/// Additional fields of an audit entry. They must not contain secrets.
pub type AuditDetails = Map<String, Value>;

/// A request, with the pure function that decides it.
pub trait Question: Send + Sync + 'static {
    /// The response type, including errors.
    type Answer: Send + 'static;

    /// A stable name for logs, metrics and the audit log.
    const NAME: &'static str;

    /// The name of the request's target. It must not contain secrets.
    fn subject(&self) -> String {
        Question::subject_parts(self).map(|parts| parts.to_string()).unwrap_or_default()
    }

    /// The target, if it is more than one name. Such a request implements this instead of [`Question::subject`], and
    /// a request that wraps others forwards both.
    fn subject_parts(&self) -> Option<SubjectParts> {
        None
    }

    /// Describes the request's changes for the audit log. `before` is the state without them.
    fn details(&self, _before: &View) -> AuditDetails {
        AuditDetails::new()
    }

    /// The purpose of the request's changes, which determines whether a node with stale data accepts them.
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// The permission that an administrative caller needs for an answer that grants access by itself, as a link does.
    fn answer_permission(&self, _state: &View) -> Option<Permission> {
        None
    }

    /// Whether a refusal is recorded in the audit log.
    fn is_audited(_: &Self::Answer) -> bool {
        true
    }

    /// Decides the request. It changes no replicated state and does no I/O, but may fill a cache, such as the replay cache.
    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer>;
}

/// The originator of a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Actor {
    /// An unauthenticated caller, identified by network address.
    Anonymous(String),
    /// A user with a session, by login name.
    User(String),
    /// An authenticated client, by id.
    Client(String),
    /// An operator with local access to the node's host.
    Operator,
    /// A script with an API token, with the rights that the token had when the request arrived.
    ApiToken(Arc<TokenAccess>),
}

impl Actor {
    /// The network address of an anonymous caller.
    pub fn address(&self) -> Option<&str> {
        match self {
            Actor::Anonymous(address) if !address.is_empty() => Some(address),
            _ => None,
        }
    }

    /// The user who is responsible for a request: the signed-in user, or the owner of the API token.
    pub fn user(&self) -> Option<&str> {
        match self {
            Actor::User(name) => Some(name),
            Actor::ApiToken(token) => Some(&token.owner),
            Actor::Anonymous(_) | Actor::Client(_) | Actor::Operator => None,
        }
    }
}

/// Formats the actor's name for the audit log.
impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Actor::Anonymous(address) => write!(f, "anonymous at {address}"),
            Actor::User(name) => write!(f, "user {name}"),
            Actor::Client(id) => write!(f, "client {id}"),
            Actor::Operator => f.write_str("operator"),
            Actor::ApiToken(token) => token.fmt(f),
        }
    }
}

/// The reason why a requested change was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum Refusal {
    /// The object does not exist.
    NotFound {
        /// The object's type, such as `user`.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// The item to be created already exists, and was left as it is.
    Exists {
        /// The object's type, such as `user`.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// A field has an invalid value.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// The caller's API token does not permit the change.
    #[error(transparent)]
    Forbidden(TokenDenial),
    /// This node may lack revocations, so it cannot validate the request's credential. Another node may.
    Unavailable,
    /// The object is protected against deletion.
    Protected {
        /// The object's type, such as `user`.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// The signed-in user may not make the change.
    #[error(transparent)]
    Denied(#[from] UserDenial),
    /// The name could be mistaken for another.
    #[error(transparent)]
    Collision(NameCollision),
    /// The request has a side effect that its caller has not confirmed.
    ConfirmationRequired(Box<MissingConfirmation>),
}

/// Why a user may not make an administrative request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum UserDenial {
    /// The user's role is insufficient.
    Role,
    /// The session or its user is no longer valid.
    SessionEnded,
    /// The sign-in is too old for a privileged change.
    NotRecent,
    /// The user belongs to a role group, but has exposed credentials.
    RoleWithheld,
    /// A browser's sign-in is too old for a privileged change to an app.
    NotRecentForApp,
    /// A browser's sign-in is too old to give a user a role.
    NotRecentForRole,
}

impl UserDenial {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            UserDenial::Role => Message::new(
                "administrator_required",
                "this request requires membership in the administrators' group",
                &[],
            ),
            UserDenial::SessionEnded => Message::new(
                "session_ended_during_request",
                "the session ended while the request was in progress: sign in again",
                &[],
            ),
            UserDenial::NotRecent => Message::new(
                "policy_requires_recent_sign_in",
                "this change is permitted only within 15 minutes of a full sign-in: \
                 sign in again, or use an API token",
                &[],
            ),
            UserDenial::RoleWithheld => Message::new(
                "role_groups_denied_as_withheld",
                "this user's role is withheld because the help desk or a restricted API token could have chosen \
                 their credentials: run `symbolon user reset` on a node's host, and use the link that it prints",
                &[],
            ),
            UserDenial::NotRecentForRole => Message::new(
                "role_requires_recent_sign_in",
                "giving a user a role requires a recent sign-in: sign in again",
                &[],
            ),
            UserDenial::NotRecentForApp => Message::new(
                "app_identity_requires_recent_sign_in",
                "changing how an app identifies users requires a recent sign-in: sign in again",
                &[],
            ),
        }
    }
}

impl From<NameClaimError> for Refusal {
    fn from(fault: NameClaimError) -> Refusal {
        match fault {
            NameClaimError::Taken(namespace, name) => Refusal::Exists { what: namespace.noun(), name },
            NameClaimError::Collision(collision) => Refusal::Collision(collision),
            NameClaimError::Invalid(invalid) => invalid.into(),
            NameClaimError::Reused(_, consequence) => {
                Refusal::ConfirmationRequired(Box::new(MissingConfirmation::reused_name(*consequence)))
            }
        }
    }
}

impl Refusal {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            Refusal::NotFound { what, name } => {
                Message::new("object_not_found", "{what} {name:?} does not exist", &[what, name])
            }
            Refusal::Exists { what, name } => {
                Message::new("object_already_exists", "{what} {name:?} already exists (unchanged)", &[what, name])
            }
            Refusal::Invalid(inner) => inner.message(),
            Refusal::Forbidden(inner) => inner.message(),
            Refusal::Unavailable => Message::new("node_not_ready", "this node is not ready", &[]),
            Refusal::Protected { what, name } => {
                Message::new("object_protected", "{what} {name:?} is protected and cannot be deleted", &[what, name])
            }
            Refusal::Denied(inner) => inner.message(),
            Refusal::Collision(inner) => inner.message(),
            Refusal::ConfirmationRequired(inner) => inner.message(),
        }
    }

    /// Creates a [`Refusal::NotFound`].
    pub fn not_found(what: &'static str, name: impl Into<String>) -> Refusal {
        Refusal::NotFound { what, name: name.into() }
    }

    /// Creates a [`Refusal::Invalid`] for one field.
    pub fn invalid(field: &'static str, problem: impl Into<String>) -> Refusal {
        Refusal::Invalid(Invalid::new(field, problem))
    }
}

/// A type-erased response.
pub type AnyResponse = Box<dyn Any + Send>;

/// A type-erased [`Question`], so that the replica is independent of the concrete request types.
pub trait AnyQuestion: Send + Sync {
    /// [`Question::NAME`].
    fn name(&self) -> &'static str;

    /// [`Question::subject`].
    fn subject(&self) -> String;

    /// [`Question::subject_parts`].
    fn subject_parts(&self) -> Option<SubjectParts>;

    /// [`Question::details`].
    fn details(&self, before: &View) -> AuditDetails;

    /// [`Question::write_kind`].
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// The IP address from which an authenticated caller sent the request, for the audit log.
    fn client_address(&self) -> Option<String> {
        None
    }

    /// The ID of the HTTP request, for the log and the audit log.
    fn request_id(&self) -> Option<String> {
        None
    }

    /// Whether the request's audit entry stays on this node, whatever its action.
    fn is_routine(&self) -> bool {
        false
    }

    /// [`Question::decide`].
    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyResponse>;
}

impl<Q: Question> AnyQuestion for Q {
    fn name(&self) -> &'static str {
        Q::NAME
    }

    fn subject(&self) -> String {
        Question::subject(self)
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Question::subject_parts(self)
    }

    fn details(&self, before: &View) -> AuditDetails {
        Question::details(self, before)
    }

    fn write_kind(&self) -> WriteKind {
        Question::write_kind(self)
    }

    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyResponse> {
        self.decide(on).map(|answer| Box::new(answer) as AnyResponse)
    }
}

/// Prints only the name, because a request may contain secrets.
impl fmt::Debug for dyn AnyQuestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Downcasts a type-erased response to the response type of its request.
///
/// # Panics
/// If `answer` does not have the response type of `Q`.
pub fn downcast_answer<Q: Question>(answer: AnyResponse) -> Q::Answer {
    *answer.downcast().expect("an answer has the type that its question names")
}

/// Answers a request from the published view alone. Returns `None` if it needs data from peers, slow work or a write.
pub fn try_from_view<Q: Question>(question: &Q, state: &View, now: Now, crypto: &Crypto) -> Option<Q::Answer> {
    match question.decide(&Context::new(state, WorkResults::none(), now, crypto)) {
        Outcome::Done { answer, changes } if changes.is_empty() => Some(answer),
        Outcome::Done { .. } | Outcome::Missing(..) | Outcome::Work(_) => None,
    }
}

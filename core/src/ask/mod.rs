//! One way to decide. Everything that a caller can ask for is a [`Question`]: one type with one pure function. It returns an answer
//! and the changes on which the answer depends, or what is missing here, or slow work that has to be done first.
//!
//! A question without changes is answered from the published view, on any core ([`at_once`]). Any other one passes the replica,
//! which runs the same function again on its newest state, so that two requests on one node never use the same thing twice.

mod arbiter;
mod change;
mod decision;
mod outcome;
mod receipt;
mod revoke;
mod revoking;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

pub use arbiter::{ArbiterReply, ArbiterRequest};
pub use change::Change;
pub use decision::{Decided, Decision, Stop};
pub use outcome::{Attested, Call, Context, Inquiry, Known, Outcome, Unavailable, UrlSource, Work, Worked};
pub use receipt::{Holders, Receipt, WriteConcern};
pub(crate) use revoke::Revocation;
pub use revoking::is_revocation;

use crate::crypto::Crypto;
use crate::fault::Invalid;
use crate::state::{NameCollision, NameFault, Permission, TokenAccess, TokenDenial, View, WriteKind};
use crate::time::Now;

/// Named fields that a line of the audit trail records besides the subject. Never a secret.
pub type Details = Map<String, Value>;

/// Something that a caller can ask for.
pub trait Question: Send + Sync + 'static {
    /// The answer that the caller receives. Refusals are answers too.
    type Answer: Send + 'static;

    /// A stable name, for logs, metrics and the audit trail.
    const NAME: &'static str;

    /// The subject of the question in readable form; never a secret.
    fn subject(&self) -> String {
        String::new()
    }

    /// What the question is about to change, for the audit trail. `before` is the state without its changes.
    fn details(&self, _before: &View) -> Details {
        Details::new()
    }

    /// The purpose of the question's changes, which decides whether a node with stale data accepts them.
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// The permission that an administrative caller needs for an answer that grants access by itself, as a link does.
    fn answer_permission(&self, _state: &View) -> Option<Permission> {
        None
    }

    /// Whether a refusal leaves a line in the audit trail.
    fn is_worth_a_line(_: &Self::Answer) -> bool {
        true
    }

    /// Decides the question. This function changes nothing itself, and gives the same outcome for the same context.
    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer>;
}

/// Who asks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Actor {
    /// An unauthenticated caller, identified by network address.
    Anonymous(String),
    /// A user with a session, by login name.
    User(String),
    /// An authenticated client, by id.
    Client(String),
    /// The operator at the machine itself.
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

/// Formats the actor as the audit trail names them.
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

/// Why a change that a caller asked for was not made. The caller can put the request right.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// There is no such thing.
    #[error("{what} {name:?} does not exist")]
    NotFound {
        /// The kind of thing.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// The item to be created already exists, and was left as it is.
    #[error("{what} {name:?} already exists (unchanged)")]
    Exists {
        /// The kind of thing.
        what: &'static str,
        /// Its name.
        name: String,
    },
    /// A value cannot be taken.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// The caller's API token does not permit the change.
    #[error(transparent)]
    Forbidden(TokenDenial),
    /// This node may lack revocations, so it cannot validate the request's credential. Another node may.
    #[error("this node is not ready")]
    Unavailable,
    /// The thing is protected.
    #[error("{what} {name:?} is protected and cannot be deleted")]
    Protected {
        /// The kind of thing.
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
}

/// Why a user may not make an administrative request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UserDenial {
    /// The user's role is insufficient.
    #[error("this request requires membership in the administrators' group")]
    Role,
    /// The session or its user is no longer valid.
    #[error("the session ended while the request was in progress: sign in again")]
    SessionEnded,
    /// The sign-in is too old for a privileged change.
    #[error(
        "the policy require_recent_sign_in permits this change only within 15 minutes of a full sign-in: \
         sign in again, or use an API token"
    )]
    NotRecent,
    /// The user belongs to a role group, but has exposed credentials.
    #[error(
        "this user's role is withheld because the help desk or a restricted API token could have chosen their \
         credentials: run `symbolon user reset` on a node's host, and use the link that it prints"
    )]
    RoleWithheld,
    /// A browser's sign-in is too old for a privileged change to an app.
    #[error("changing how an app identifies users requires a recent sign-in: sign in again")]
    NotRecentForApp,
}

impl From<NameFault> for Refusal {
    fn from(fault: NameFault) -> Refusal {
        match fault {
            NameFault::Taken(namespace, name) => Refusal::Exists { what: namespace.noun(), name },
            NameFault::Collision(collision) => Refusal::Collision(collision),
            NameFault::Invalid(invalid) => invalid.into(),
        }
    }
}

impl Refusal {
    /// There is no such thing.
    pub fn not_found(what: &'static str, name: impl Into<String>) -> Refusal {
        Refusal::NotFound { what, name: name.into() }
    }

    /// A value cannot be taken.
    pub fn invalid(field: &'static str, problem: impl Into<String>) -> Refusal {
        Refusal::Invalid(Invalid::new(field, problem))
    }
}

/// An answer whose type only the question knows.
pub type AnyAnswer = Box<dyn Any + Send>;

/// A type-erased question, as it passes through the replica, which knows no concrete question types.
pub trait AnyQuestion: Send + Sync {
    /// [`Question::NAME`].
    fn name(&self) -> &'static str;

    /// [`Question::subject`].
    fn subject(&self) -> String;

    /// [`Question::details`].
    fn details(&self, before: &View) -> Details;

    /// [`Question::write_kind`].
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// The IP address from which an authenticated caller sent the request, for the audit log.
    fn client_address(&self) -> Option<String> {
        None
    }

    /// Whether the request's audit entry stays on this node, whatever its action.
    fn is_routine(&self) -> bool {
        false
    }

    /// [`Question::decide`].
    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyAnswer>;
}

impl<Q: Question> AnyQuestion for Q {
    fn name(&self) -> &'static str {
        Q::NAME
    }

    fn subject(&self) -> String {
        Question::subject(self)
    }

    fn details(&self, before: &View) -> Details {
        Question::details(self, before)
    }

    fn write_kind(&self) -> WriteKind {
        Question::write_kind(self)
    }

    fn decide_any(&self, on: &Context<'_>) -> Outcome<AnyAnswer> {
        self.decide(on).map(|answer| Box::new(answer) as AnyAnswer)
    }
}

/// Prints only the name: a question may hold secrets.
impl fmt::Debug for dyn AnyQuestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Downcasts a type-erased answer to the answer type of its question.
///
/// # Panics
/// If `answer` is the answer to another question.
pub fn typed<Q: Question>(answer: AnyAnswer) -> Q::Answer {
    *answer.downcast().expect("an answer has the type that its question names")
}

/// The answer, if the published view is enough for it: nothing is missing, nothing has to be done first, and nothing changes.
pub fn at_once<Q: Question>(question: &Q, state: &View, now: Now, crypto: &Crypto) -> Option<Q::Answer> {
    match question.decide(&Context { state, known: &Known::default(), now, crypto }) {
        Outcome::Done { answer, changes } if changes.is_empty() => Some(answer),
        Outcome::Done { .. } | Outcome::Missing(..) | Outcome::Work(_) => None,
    }
}

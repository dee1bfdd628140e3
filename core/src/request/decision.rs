//! Defines [`Decision`], the trait for requests that can fail. Every early return is an [`EarlyExit`], so request
//! handlers can use `?`.

use super::{AuditDetails, Change, Context, Outcome, Question, Refusal, SubjectParts, Work};
use crate::fault::Invalid;
use crate::state::{LookupQuorum, MissingData, Permission, View, WriteKind};

/// A response with the changes to commit before it is sent, or an early exit. The default type parameters suit
/// administrative requests.
pub type DecisionResult<T = (), E = Refusal> = Result<(T, Vec<Change>), EarlyExit<E>>;

/// The reason why a decision returned without a value.
#[derive(Debug)]
pub enum EarlyExit<E> {
    /// The request is refused, and no other node would decide otherwise.
    Refused(E),
    /// The request is refused, but these changes are still committed. For example, reusing a code revokes its grant.
    RefusedWithChanges(E, Vec<Change>),
    /// A peer may have data that this node lacks. If no peer has it, the request is refused.
    Missing(MissingData, E),
    /// Slow work has to be done first.
    Work(Work),
}

/// A request that returns a value or an error. Every `Decision` is a [`Question`].
pub trait Decision: Send + Sync + 'static {
    /// The value that the caller receives if the request is not refused.
    type Value: Send + 'static;
    /// The error returned when the request is refused.
    type Fault: Send + 'static;

    /// [`Question::NAME`].
    const NAME: &'static str;

    /// The object of the request, as the audit log names it. See [`Question::subject`].
    fn subject(&self) -> String {
        Decision::subject_parts(self).map(|parts| parts.to_string()).unwrap_or_default()
    }

    /// [`Question::subject_parts`].
    fn subject_parts(&self) -> Option<SubjectParts> {
        None
    }

    /// [`Question::details`].
    fn details(&self, _before: &View) -> AuditDetails {
        AuditDetails::new()
    }

    /// [`Question::write_kind`].
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// [`Question::answer_permission`].
    fn answer_permission(&self, _state: &View) -> Option<Permission> {
        None
    }

    /// Whether a refusal is recorded in the audit log. See [`Question::is_audited`].
    fn is_audited(_: &Result<Self::Value, Self::Fault>) -> bool {
        true
    }

    /// Evaluates the request without side effects, and returns its result with the changes to commit. See
    /// [`Question::decide`].
    ///
    /// # Errors
    /// Returns an [`EarlyExit`] if the request is refused or cannot be decided yet.
    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Self::Value, Self::Fault>;
}

impl<D: Decision> Question for D {
    type Answer = Result<D::Value, D::Fault>;

    const NAME: &'static str = D::NAME;

    fn subject(&self) -> String {
        Decision::subject(self)
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Decision::subject_parts(self)
    }

    fn details(&self, before: &View) -> AuditDetails {
        Decision::details(self, before)
    }

    fn write_kind(&self) -> WriteKind {
        Decision::write_kind(self)
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        Decision::answer_permission(self, state)
    }

    fn is_audited(answer: &Self::Answer) -> bool {
        D::is_audited(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.evaluate(on).into()
    }
}

impl<E> EarlyExit<E> {
    /// Maps the error, and leaves the rest unchanged.
    pub fn map<F>(self, convert: impl FnOnce(E) -> F) -> EarlyExit<F> {
        match self {
            EarlyExit::Refused(fault) => EarlyExit::Refused(convert(fault)),
            EarlyExit::RefusedWithChanges(fault, changes) => EarlyExit::RefusedWithChanges(convert(fault), changes),
            EarlyExit::Missing(missing, fault) => EarlyExit::Missing(missing, convert(fault)),
            EarlyExit::Work(work) => EarlyExit::Work(work),
        }
    }

    /// Marks the refusal as a failed guess, which counts toward a lockout. It applies even if no peer responds.
    pub(crate) fn into_failed_guess(self) -> EarlyExit<E> {
        match self {
            EarlyExit::Missing(missing, fault) => {
                let missing = missing.with_quorum(LookupQuorum::None);
                EarlyExit::Missing(missing, fault)
            }
            other => other,
        }
    }

    /// Converts this into an [`Outcome`], using `answer` to build a response from the error.
    pub(crate) fn into_outcome<A>(self, answer: impl FnOnce(E) -> A) -> Outcome<A> {
        match self {
            EarlyExit::Refused(fault) => Outcome::answer(answer(fault)),
            EarlyExit::RefusedWithChanges(fault, changes) => Outcome::Done { answer: answer(fault), changes },
            EarlyExit::Missing(missing, fault) => Outcome::Missing(missing, answer(fault)),
            EarlyExit::Work(work) => Outcome::Work(work),
        }
    }
}

impl<E> From<E> for EarlyExit<E> {
    fn from(fault: E) -> EarlyExit<E> {
        EarlyExit::Refused(fault)
    }
}

impl From<Invalid> for EarlyExit<Refusal> {
    fn from(invalid: Invalid) -> EarlyExit<Refusal> {
        EarlyExit::Refused(invalid.into())
    }
}

impl<T, E> From<DecisionResult<T, E>> for Outcome<Result<T, E>> {
    fn from(result: DecisionResult<T, E>) -> Self {
        match result {
            Ok((value, changes)) => Outcome::Done { answer: Ok(value), changes },
            Err(exit) => exit.into_outcome(Err),
        }
    }
}

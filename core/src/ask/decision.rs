//! Decisions that can be refused. Whatever ends one early is a [`Stop`], so `?` works in all of them.

use super::{Change, Context, Details, Outcome, Question, Refusal, Work};
use crate::fault::Invalid;
use crate::mutants::{self, Mutant};
use crate::state::{LookupQuorum, MissingData, Permission, View, WriteKind};

/// A value with the changes on which it depends, or what ends the decision early.
/// The defaults fit a change that an administrator asks for.
pub type Decided<T = (), E = Refusal> = Result<(T, Vec<Change>), Stop<E>>;

/// What ends a decision early.
#[derive(Debug)]
pub enum Stop<E> {
    /// The request is refused, and no other node would decide otherwise.
    Refused(E),
    /// The request is refused, and these changes are made all the same, such as the end of a grant whose code was used
    /// twice.
    Punished(E, Vec<Change>),
    /// A peer may have data that this node lacks. If no peer has it, the request is refused.
    Missing(MissingData, E),
    /// Slow work has to be done first.
    Work(Work),
}

/// A question that is answered with a value, or refused.
pub trait Decision: Send + Sync + 'static {
    /// The value that the caller receives if the request is not refused.
    type Value: Send + 'static;
    /// Why it is refused.
    type Fault: Send + 'static;

    /// [`Question::NAME`].
    const NAME: &'static str;

    /// [`Question::subject`].
    fn subject(&self) -> String {
        String::new()
    }

    /// [`Question::details`].
    fn details(&self, _before: &View) -> Details {
        Details::new()
    }

    /// [`Question::write_kind`].
    fn write_kind(&self) -> WriteKind {
        WriteKind::Ordinary
    }

    /// [`Question::answer_permission`].
    fn answer_permission(&self, _state: &View) -> Option<Permission> {
        None
    }

    /// [`Question::is_worth_a_line`].
    fn is_worth_a_line(_: &Result<Self::Value, Self::Fault>) -> bool {
        true
    }

    /// [`Question::decide`].
    ///
    /// # Errors
    /// What ends the decision early.
    fn judge(&self, on: &Context<'_>) -> Decided<Self::Value, Self::Fault>;
}

impl<D: Decision> Question for D {
    type Answer = Result<D::Value, D::Fault>;

    const NAME: &'static str = D::NAME;

    fn subject(&self) -> String {
        Decision::subject(self)
    }

    fn details(&self, before: &View) -> Details {
        Decision::details(self, before)
    }

    fn write_kind(&self) -> WriteKind {
        Decision::write_kind(self)
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        Decision::answer_permission(self, state)
    }

    fn is_worth_a_line(answer: &Self::Answer) -> bool {
        D::is_worth_a_line(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.judge(on).into()
    }
}

impl<E> Stop<E> {
    /// The same with another refusal.
    pub fn map<F>(self, form: impl FnOnce(E) -> F) -> Stop<F> {
        match self {
            Stop::Refused(fault) => Stop::Refused(form(fault)),
            Stop::Punished(fault, changes) => Stop::Punished(form(fault), changes),
            Stop::Missing(wanted, fault) => Stop::Missing(wanted, form(fault)),
            Stop::Work(work) => Stop::Work(work),
        }
    }

    /// Marks the refusal as that of a guess, which counts toward a lockout. It stands even if no peer answers.
    pub(crate) fn of_guess(self) -> Stop<E> {
        match self {
            Stop::Missing(wanted, fault) if !mutants::on(Mutant::WrongGuessUnavailable) => {
                Stop::Missing(wanted.with_quorum(LookupQuorum::None), fault)
            }
            other => other,
        }
    }

    /// The outcome of a question whose answer is made of the refusal.
    pub fn outcome<A>(self, answer: impl FnOnce(E) -> A) -> Outcome<A> {
        match self {
            Stop::Refused(fault) => Outcome::answer(answer(fault)),
            Stop::Punished(fault, changes) => Outcome::Done { answer: answer(fault), changes },
            Stop::Missing(wanted, fault) => Outcome::Missing(wanted, answer(fault)),
            Stop::Work(work) => Outcome::Work(work),
        }
    }
}

impl<E> From<E> for Stop<E> {
    fn from(fault: E) -> Stop<E> {
        Stop::Refused(fault)
    }
}

impl From<Invalid> for Stop<Refusal> {
    fn from(invalid: Invalid) -> Stop<Refusal> {
        Stop::Refused(invalid.into())
    }
}

impl<T, E> From<Decided<T, E>> for Outcome<Result<T, E>> {
    fn from(decided: Decided<T, E>) -> Self {
        match decided {
            Ok((value, changes)) => Outcome::Done { answer: Ok(value), changes },
            Err(stop) => stop.outcome(Err),
        }
    }
}

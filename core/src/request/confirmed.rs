//! Attaches a caller's confirmations to a request.

use super::{AuditDetails, Confirmations, Context, Outcome, Question, SubjectParts};
use crate::state::{Permission, View, WriteKind};

/// A request whose caller has confirmed these [side effects](super::SideEffect).
#[derive(Debug)]
pub struct Confirmed<Q>(pub Confirmations, pub Q);

#[deny(clippy::missing_trait_methods)]
impl<Q: Question> Question for Confirmed<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.1.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.1.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.1.details(before)
    }

    fn write_kind(&self) -> WriteKind {
        self.1.write_kind()
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        self.1.answer_permission(state)
    }

    fn is_audited(answer: &Self::Answer) -> bool {
        Q::is_audited(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.1.decide(&Context { confirmed: self.0, ..*on })
    }
}

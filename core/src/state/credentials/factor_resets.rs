//! Tracks resets of a user's second factors, so that a reset wins over a factor that another node adds concurrently.
//! Each factor records the resets that were known when it was written, and is ignored once a further reset is known.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use crate::crdt::ReplicaId;
use crate::fault::Invalid;
use crate::state::{Collection, CollectionValue, RecoveryCodes, Sub, View, WriteVector};

/// All resets of one user's factors. The id of the cell is the login name. Concurrent values are joined.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FactorResets {
    /// The user.
    #[n(0)]
    pub sub: Sub,
    /// The resets.
    #[n(1)]
    pub resets: ResetCounts,
    /// Whether the user needs an enrollment link, because their password alone was not enough before the reset.
    #[n(2)]
    pub requires_enrolment: Option<bool>,
    /// In [`Enrolments`], whether the user only accepted an invitation with a password, and set up no factor.
    #[n(3)]
    pub is_password_only: Option<bool>,
}

/// A user's first enrolments under a policy or through an invitation, which count as resets. They have their own
/// collection, so that the audit log does not report them as resets.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct Enrolments(#[n(0)] pub FactorResets);

/// The number of resets that each replica has made, in the encoding of [`WriteVector`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct ResetCounts(#[n(0)] ByteVec);

impl ResetCounts {
    fn from_vector(vector: &WriteVector) -> ResetCounts {
        ResetCounts(vector.to_bytes().into())
    }

    fn to_vector(&self) -> WriteVector {
        WriteVector::from_bytes(&self.0).unwrap_or_default()
    }
}

impl CollectionValue for FactorResets {
    const COLLECTION: Collection = Collection(28);
    const NAME: &'static str = "factor_resets";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

impl CollectionValue for Enrolments {
    const COLLECTION: Collection = Collection(37);
    const NAME: &'static str = "enrollments";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }

    fn person(&self) -> Option<Sub> {
        Some(self.0.sub)
    }
}

impl View {
    /// The resets that a factor records if it is written now.
    pub(crate) fn known_resets(&self, user: &str, sub: Sub) -> ResetCounts {
        ResetCounts::from_vector(&self.reset_vector(user, sub))
    }

    /// The user's resets after one more on this node.
    pub(crate) fn incremented_resets(&self, user: &str, sub: Sub) -> FactorResets {
        let own = ReplicaId { node: self.identity.node, incarnation: self.identity.incarnation };
        let mut vector = self.known_resets(user, sub).to_vector();
        vector.0.raise(own, vector.0.get(own).saturating_add(1));
        let requires_enrolment = self.awaits_enrolment_after_reset(user).then_some(true);
        FactorResets { sub, resets: ResetCounts::from_vector(&vector), requires_enrolment, is_password_only: None }
    }

    /// Whether a reset has removed the second factor on which a user relied, and they have not enrolled since.
    pub(crate) fn awaits_enrolment_after_reset(&self, user: &str) -> bool {
        let Some(sub) = self.cell(FactorResets::COLLECTION, user).and_then(|_| self.get::<Sub>(user)) else {
            return false;
        };
        let has_enrolled_since = |reset: &FactorResets| {
            let mut all = self.all_of_person::<Enrolments>(*sub, user).filter_map(|it| it.value.read::<Enrolments>());
            all.any(|enrolment| enrolment.0.resets.to_vector().0.covers(&reset.resets.to_vector().0))
        };
        let mut resets =
            self.all_of_person::<FactorResets>(*sub, user).filter_map(|it| it.value.read::<FactorResets>());
        resets.any(|reset| reset.requires_enrolment == Some(true) && !has_enrolled_since(reset))
    }

    /// The user's enrolments after one more on this node.
    pub(crate) fn incremented_enrolments(&self, user: &str, sub: Sub) -> Enrolments {
        Enrolments(FactorResets { requires_enrolment: None, ..self.incremented_resets(user, sub) })
    }

    /// Whether a factor was written with knowledge of all resets. A factor from an older build records none, and stays
    /// valid until it is removed: ignoring it would let the password alone sign the user in.
    pub(in crate::state) fn postdates_all_resets(&self, user: &str, sub: Sub, known: Option<&ResetCounts>) -> bool {
        known.is_none_or(|known| known.to_vector().0.covers(&self.reset_vector(user, sub).0))
    }

    /// Whether the user's factors were ever reset, or lost in an import. An enrolment under a policy counts as a reset.
    pub(crate) fn has_factor_resets(&self, user: &str, sub: Sub) -> bool {
        let mut enrolments =
            self.all_of_person::<Enrolments>(sub, user).filter_map(|one| one.value.read::<Enrolments>());
        self.all_of_person::<FactorResets>(sub, user).next().is_some()
            || enrolments.any(|one| one.0.is_password_only != Some(true))
    }

    /// Whether the user turned on two-factor authentication after every reset, but has no valid factor because the
    /// resets were concurrent. No side of the partition accepted the password alone, so the merged state must not.
    ///
    /// The recovery codes are the evidence: turning two-factor authentication on writes them, and turning it off or a
    /// further reset removes them.
    pub(crate) fn has_conflicting_enrolments(&self, user: &str) -> bool {
        let Some(cell) = self.cell(RecoveryCodes::COLLECTION, user) else { return false };
        if cell.siblings().nth(1).is_none() || self.has_second_factor(user) {
            return false;
        }
        let Some(sub) = self.user(user).map(|user| user.sub) else { return false };
        let all = cell.siblings().filter_map(|sibling| sibling.value.read::<RecoveryCodes>());
        let mut known = WriteVector::default();
        for resets in all.filter(|codes| codes.sub == sub).filter_map(|codes| codes.resets.as_ref()) {
            known.0.join(&resets.to_vector().0);
        }
        !known.0.is_empty() && known.0.covers(&self.reset_vector(user, sub).0)
    }

    fn reset_vector(&self, user: &str, sub: Sub) -> WriteVector {
        let mut vector = WriteVector::default();
        let resets = self.all_of_person::<FactorResets>(sub, user).filter_map(|one| one.value.read::<FactorResets>());
        let enrolments = self.all_of_person::<Enrolments>(sub, user).filter_map(|one| one.value.read::<Enrolments>());
        for one in resets.chain(enrolments.map(|one| &one.0)) {
            vector.0.join(&one.resets.to_vector().0);
        }
        vector
    }
}

//! Kinds of observations. Each check names the kinds that it needs, and is not called for the others.

use std::ops::BitOr;

use super::Observation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kinds(u32);

impl Kinds {
    pub(super) const COUNT: usize = u32::BITS as usize;
    pub const NONE: Kinds = Kinds(0);
    pub const BOOTED: Kinds = Kinds(1);
    pub const ENDED: Kinds = Kinds(1 << 1);
    pub const RECOVERY: Kinds = Kinds(1 << 31);
    pub const WROTE: Kinds = Kinds(1 << 2);
    pub const LANDED: Kinds = Kinds(1 << 3);
    pub const PUBLISHED: Kinds = Kinds(1 << 4);
    pub const SENT: Kinds = Kinds(1 << 5);
    pub const REQUESTED: Kinds = Kinds(1 << 6);
    pub const TOOK: Kinds = Kinds(1 << 7);
    pub const ASKED: Kinds = Kinds(1 << 8);
    /// Calls have a method of their own, [`super::Check::heard`].
    const HEARD: Kinds = Kinds(1 << 9);
    pub const ANSWERED: Kinds = Kinds(1 << 10);
    pub const NOTED: Kinds = Kinds(1 << 11);
    pub const ISSUED: Kinds = Kinds(1 << 12);
    pub const JUDGED: Kinds = Kinds(1 << 13);
    pub const FORGED: Kinds = Kinds(1 << 14);
    pub const LIED: Kinds = Kinds(1 << 15);
    pub const CLONED: Kinds = Kinds(1 << 16);
    pub const SECRETS: Kinds = Kinds(1 << 17);
    pub const OVERHEARD: Kinds = Kinds(1 << 18);
    pub const TOLD: Kinds = Kinds(1 << 19);
    pub const ENTRUSTED: Kinds = Kinds(1 << 20);
    pub const LET_IN: Kinds = Kinds(1 << 21);

    pub(super) fn of(observation: &Observation<'_>) -> Kinds {
        match observation {
            Observation::Booted { .. } => Kinds::BOOTED,
            Observation::Ended => Kinds::ENDED,
            Observation::Recovery(_) => Kinds::RECOVERY,
            Observation::Wrote(_) => Kinds::WROTE,
            Observation::Landed(_) => Kinds::LANDED,
            Observation::Published { .. } => Kinds::PUBLISHED,
            Observation::Sent(_) => Kinds::SENT,
            Observation::Requested { .. } => Kinds::REQUESTED,
            Observation::Took { .. } => Kinds::TOOK,
            Observation::Asked(_) => Kinds::ASKED,
            Observation::Heard { .. } => Kinds::HEARD,
            Observation::Answered { .. } => Kinds::ANSWERED,
            Observation::Noted(_) => Kinds::NOTED,
            Observation::Issued(_) => Kinds::ISSUED,
            Observation::Judged { .. } => Kinds::JUDGED,
            Observation::Overheard { .. } => Kinds::OVERHEARD,
            Observation::Forged { .. } => Kinds::FORGED,
            Observation::Lied { .. } => Kinds::LIED,
            Observation::Cloned => Kinds::CLONED,
            Observation::Secrets(_) => Kinds::SECRETS,
            Observation::Told { .. } => Kinds::TOLD,
            Observation::Entrusted(_) => Kinds::ENTRUSTED,
            Observation::LetIn { .. } => Kinds::LET_IN,
        }
    }

    /// The index of the first kind in this set.
    pub(super) fn place(self) -> usize {
        self.0.trailing_zeros() as usize
    }

    /// True if the set contains the kind with this index.
    pub(super) fn holds(self, place: usize) -> bool {
        self.0 & (1 << place) != 0
    }
}

impl BitOr for Kinds {
    type Output = Kinds;

    fn bitor(self, other: Kinds) -> Kinds {
        Kinds(self.0 | other.0)
    }
}

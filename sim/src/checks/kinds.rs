//! Sets of observation kinds. Each check declares the kinds that it needs, and is not called for the others.

use std::ops::BitOr;

use crate::observation::Observation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KindSet(u32);

impl KindSet {
    pub(super) const COUNT: usize = u32::BITS as usize;
    pub(crate) const NONE: KindSet = KindSet(0);
    pub(crate) const BOOTED: KindSet = KindSet(1);
    pub(crate) const ENDED: KindSet = KindSet(1 << 1);
    pub(crate) const STEP_BEGAN: KindSet = KindSet(1 << 30);
    pub(crate) const RECOVERY: KindSet = KindSet(1 << 31);
    pub(crate) const WROTE: KindSet = KindSet(1 << 2);
    // A batch of writes became durable.
    pub(crate) const DURABLE: KindSet = KindSet(1 << 3);
    pub(crate) const PUBLISHED: KindSet = KindSet(1 << 4);
    pub(crate) const SENT: KindSet = KindSet(1 << 5);
    pub(crate) const REQUESTED: KindSet = KindSet(1 << 6);
    // A node accepted a peer's request.
    pub(crate) const REQUEST_ACCEPTED: KindSet = KindSet(1 << 7);
    pub(crate) const ASKED: KindSet = KindSet(1 << 8);
    /// Calls have a method of their own, [`super::Check::heard`].
    const CALL_RESULT: KindSet = KindSet(1 << 9);
    pub(crate) const ANSWERED: KindSet = KindSet(1 << 10);
    // A node reported a log event.
    pub(crate) const NOTED: KindSet = KindSet(1 << 11);
    pub(crate) const ISSUED: KindSet = KindSet(1 << 12);
    // A node answered a token introspection.
    pub(crate) const INTROSPECTED: KindSet = KindSet(1 << 13);
    pub(crate) const FORGED: KindSet = KindSet(1 << 14);
    // A Byzantine member signed a forged message.
    pub(crate) const MESSAGE_FORGED: KindSet = KindSet(1 << 15);
    pub(crate) const CLONED: KindSet = KindSet(1 << 16);
    pub(crate) const SECRETS: KindSet = KindSet(1 << 17);
    // A client introspected a token without permission.
    pub(crate) const INTROSPECTED_UNAUTHORIZED: KindSet = KindSet(1 << 18);
    // A node sent a back-channel logout token to an app.
    pub(crate) const LOGOUT_TOKEN_SENT: KindSet = KindSet(1 << 19);
    // A node's link secrets were set.
    pub(crate) const LINK_SECRETS_SET: KindSet = KindSet(1 << 20);
    // A node accepted a frame or a connection.
    pub(crate) const PEER_ADMITTED: KindSet = KindSet(1 << 21);
    pub(crate) const MISADDRESSED: KindSet = KindSet(1 << 22);
    pub(crate) const DEAD_LINK: KindSet = KindSet(1 << 23);
    pub(crate) const STORE_MISMATCH: KindSet = KindSet(1 << 24);

    pub(super) fn from_observation(observation: &Observation<'_>) -> KindSet {
        match observation {
            Observation::Booted { .. } => KindSet::BOOTED,
            Observation::Ended => KindSet::ENDED,
            Observation::StepBegan(_) => KindSet::STEP_BEGAN,
            Observation::Recovery(_) => KindSet::RECOVERY,
            Observation::Wrote(_) => KindSet::WROTE,
            Observation::Durable(_) => KindSet::DURABLE,
            Observation::Published { .. } => KindSet::PUBLISHED,
            Observation::Sent(_) => KindSet::SENT,
            Observation::Requested { .. } => KindSet::REQUESTED,
            Observation::RequestAccepted { .. } => KindSet::REQUEST_ACCEPTED,
            Observation::Asked(_) => KindSet::ASKED,
            Observation::CallSucceeded { .. } => KindSet::CALL_RESULT,
            Observation::Answered { .. } => KindSet::ANSWERED,
            Observation::Noted(_) => KindSet::NOTED,
            Observation::Issued(_) => KindSet::ISSUED,
            Observation::Introspected { .. } => KindSet::INTROSPECTED,
            Observation::IntrospectedUnauthorized { .. } => KindSet::INTROSPECTED_UNAUTHORIZED,
            Observation::Forged { .. } => KindSet::FORGED,
            Observation::MessageForged { .. } => KindSet::MESSAGE_FORGED,
            Observation::Cloned => KindSet::CLONED,
            Observation::Secrets(_) => KindSet::SECRETS,
            Observation::LogoutTokenSent { .. } => KindSet::LOGOUT_TOKEN_SENT,
            Observation::LinkSecretsSet(_) => KindSet::LINK_SECRETS_SET,
            Observation::PeerAdmitted { .. } => KindSet::PEER_ADMITTED,
            Observation::Misaddressed { .. } => KindSet::MISADDRESSED,
            Observation::DeadLink { .. } => KindSet::DEAD_LINK,
            Observation::StoreMismatch(_) => KindSet::STORE_MISMATCH,
        }
    }

    /// The index of the first kind in this set.
    pub(super) fn index(self) -> usize {
        self.0.trailing_zeros() as usize
    }

    /// True if the set contains the kind with this index.
    pub(super) fn contains(self, index: usize) -> bool {
        self.0 & (1 << index) != 0
    }
}

impl BitOr for KindSet {
    type Output = KindSet;

    fn bitor(self, other: KindSet) -> KindSet {
        KindSet(self.0 | other.0)
    }
}

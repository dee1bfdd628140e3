//! The availability rule: what a node may do in its current condition. Every protocol, cache and open connection
//! calls [`View::may`].

use crate::mutants::mutate;
use crate::state::{EntryId, View};
use crate::time::Now;

/// Something that a node does for a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Deciding whether a credential is valid. This requires every revocation that the node can know of.
    Validate,
    /// Creating a credential at this time. This also requires keys, a working database and a trusted clock.
    Issue(Now),
    /// Changing the replicated state.
    Write(WriteKind),
}

/// The purpose of a change. A node that accepts one kind also accepts the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteKind {
    /// Any change. If it is based on stale data, it can be lost or overwrite newer values.
    Ordinary,
    /// A change that only removes access, such as disabling a user.
    Restriction,
    /// A change that repairs the node or its membership, such as pinning a peer.
    Recovery,
}

impl View {
    /// Returns true if this node may perform `activity`. Otherwise the caller receives 503, or its protocol's
    /// equivalent, and can try another node.
    pub fn may(&self, activity: Activity) -> bool {
        let mut limits = self.readiness.reasons.iter().map(|(reason, _)| self.permitted_when_unready(reason));
        let is_current = || self.is_caught_up && !self.is_recovering();
        match activity {
            Activity::Validate => {
                mutate!(AnswersBehind, { return true });
                is_current() && limits.all(|(validates, _)| validates)
            }
            Activity::Issue(now) => is_current() && self.readiness.is_ready() && self.trusts(now),
            Activity::Write(kind) => limits.all(|(_, writes)| writes.is_some_and(|first| kind >= first)),
        }
    }

    /// Returns true if this node is no longer a member: it left, was expelled, or was invited only by nodes that are
    /// not members themselves.
    pub(crate) fn is_former_member(&self) -> bool {
        let own = self.identity.node;
        self.roster.is_removed(own)
            || self.roster.is_disowned
            || (self.roster.key().is_some() && !self.roster.is_member(own))
    }

    /// The entry of the statement by which this node has left the cluster, unless it was also expelled.
    pub(crate) fn own_departure(&self) -> Option<EntryId> {
        let own = self.identity.node;
        let mut statements = self.roster.has_left(own).then(|| self.roster.statements())?;
        statements.find(|it| it.is_departure() && it.subject() == own).map(|departure| departure.entry().0)
    }

    /// Returns true if this node's data may be arbitrarily old, so that it accepts at most restrictions.
    pub(crate) fn has_stale_data(&self) -> bool {
        self.readiness
            .reasons
            .iter()
            .any(|(reason, _)| self.permitted_when_unready(reason).1 == Some(WriteKind::Restriction))
    }

    /// Whether a node that is not ready for this reason validates credentials, and the first kind of change that it
    /// accepts. It never issues credentials.
    fn permitted_when_unready(&self, reason: &str) -> (bool, Option<WriteKind>) {
        match reason {
            "starting" | "no_signing_key" | "no_wrapping_key" => (true, Some(WriteKind::Ordinary)),
            "catching_up" | "not_a_member" => (false, Some(WriteKind::Ordinary)),
            "unconfirmed" => (false, Some(WriteKind::Restriction)),
            "long_absence" => (false, Some(WriteKind::Restriction)),
            // Only peers can confirm a clock, so it must be possible to introduce them.
            "clock_jumped" | "clock_behind" => (true, Some(WriteKind::Recovery)),
            "clock_outvoted" | "cloned" => (false, Some(WriteKind::Recovery)),
            // A node without peers has no changes to miss.
            "store" => (self.pinned.is_empty(), None),
            // All nodes may share the stalled storage, so sessions work until a peer has newer data.
            "store_stalled" => (true, None),
            "store_behind" => (false, None),
            // Fail closed: any reason that is not listed above permits nothing.
            _ => (false, None),
        }
    }
}

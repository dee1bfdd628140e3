//! The availability rule: what a node may do in its current condition. Every protocol, cache and open connection
//! calls [`View::may`].

use super::View;
use crate::mutants::{self, Mutant};
use crate::time::Now;

/// Something that a node does for a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Deciding whether a credential is valid. This requires every revocation that the node can know of.
    Validate,
    /// Creating a credential at this time. This also requires keys, a working database and a trusted clock.
    Issue(Now),
}

impl View {
    /// Returns true if this node may perform `activity`. Otherwise the caller receives 503, or its protocol's
    /// equivalent, and can try another node.
    pub fn may(&self, activity: Activity) -> bool {
        match activity {
            Activity::Validate => !self.is_missing_changes() || mutants::on(Mutant::AnswersBehind),
            Activity::Issue(now) => !self.is_missing_changes() && self.readiness.is_ready() && self.trusts(now),
        }
    }

    fn is_missing_changes(&self) -> bool {
        let is_stale = |name: &str| match name {
            "store" => !self.pinned.is_empty(),
            "starting" | "clock_jumped" | "clock_behind" | "no_signing_key" | "no_wrapping_key" => false,
            _ => true,
        };
        !self.is_caught_up || self.is_recovering() || self.readiness.reasons.iter().any(|(name, _)| is_stale(name))
    }
}

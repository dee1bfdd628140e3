//! The removal guard: decides whether a target's removals are so many that they need approval.
//!
//! It counts the pending removals, and the accounts that were deactivated within the last hour.
//! Both numbers come from the replicated state, so all nodes agree, also after a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::TargetMark;
use super::desired::Lane;
use super::planner::LaneSizes;
use crate::request::Change;
use crate::state::provisioning::Presence;
use crate::state::{ProvisionedUser, ProvisioningTarget, Sub, View};
use crate::time::Wall;

/// More removals than this share of the accounts need approval, within the two bounds below.
const REMOVAL_LIMIT_PERCENT: usize = 20;
pub(super) const MIN_REMOVAL_LIMIT: usize = 10;
const MAX_REMOVAL_LIMIT: usize = 500;
/// The lanes to which that limit applies, each separately, so that a wrong rule does not delay a disabled user.
pub(super) const GUARDED_LANES: [Lane; 2] = [Lane::Disable, Lane::Unassign];
/// How long a deactivation counts as part of a series.
const SERIES_WINDOW: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct RemovalGuard {
    /// The ledger IDs of the accounts that may be active.
    pub accounts: BTreeSet<Arc<str>>,
    /// The confirmed deactivations in the guarded lanes.
    deactivated: BTreeMap<Arc<str>, (Lane, Wall)>,
    by_time: BTreeSet<(Lane, Wall, Arc<str>)>,
}

impl RemovalGuard {
    /// Notes a user's record. `is_removed` means that the user has no access, and that nothing remains to be sent.
    pub fn note(&mut self, view: &View, id: &Arc<str>, record: &ProvisionedUser, is_removed: bool) {
        match record.active {
            Presence::Absent => self.accounts.remove(id),
            _ => self.accounts.insert(id.clone()),
        };
        if let Some((lane, at)) = self.deactivated.remove(id) {
            self.by_time.remove(&(lane, at, id.clone()));
        }
        let Some(at) = record.confirmed_at.filter(|_| is_removed && record.remote_id.is_some()) else { return };
        let lane = match ProvisionedUser::parse_id(id).filter(|(user, sub)| view.get::<Sub>(user) == Some(sub)) {
            Some((user, _)) if view.peek_enabled_user(user).is_some() => Lane::Unassign,
            Some((user, _)) if view.offboarding_record(user).is_some() => return,
            _ => Lane::Disable,
        };
        self.deactivated.insert(id.clone(), (lane, at));
        self.by_time.insert((lane, at, id.clone()));
    }

    /// The lanes with unusually many removals, unless an approval covers them all.
    pub fn held_lanes(&self, view: &View, target: &ProvisioningTarget, sizes: &LaneSizes) -> Vec<Lane> {
        let is_large = |lane: &Lane| self.is_large(sizes, *lane) || self.is_long_series(view, target, sizes, *lane);
        let large = Vec::from_iter(GUARDED_LANES.into_iter().filter(is_large));
        let approved = TargetMark::RemovalsApproved.get(view, target).map_or(0, |mark| mark.removals);
        if large.iter().map(|lane| sizes[*lane as usize]).sum::<usize>() > approved { large } else { Vec::new() }
    }

    /// Whether the pending removals alone exceed the limit.
    pub(crate) fn is_large(&self, sizes: &LaneSizes, lane: Lane) -> bool {
        sizes[lane as usize] > removal_limit(self.accounts.len())
    }

    fn is_long_series(&self, view: &View, target: &ProvisioningTarget, sizes: &LaneSizes, lane: Lane) -> bool {
        let pending = sizes[lane as usize];
        if pending == 0 {
            return false;
        }
        // The window stops moving while a series is held, so that waiting does not replace the approval.
        let end = TargetMark::SeriesHeld.get(view, target).map_or(view.read.wall, |mark| mark.at);
        let start = end.before(SERIES_WINDOW);
        let approval = TargetMark::SeriesApproved.get(view, target).filter(|mark| mark.at >= start);
        let (start, approved) = approval.map_or((start, 0), |mark| (mark.at, mark.removals));
        let first: (Lane, Wall, Arc<str>) = (lane, start, "".into());
        let sent = self.by_time.range(first..).take_while(|(other, ..)| *other == lane).count();
        (pending + sent).saturating_sub(approved) > removal_limit(self.accounts.len() + sent)
    }

    /// Records since when a series is held, or removes that record.
    pub(crate) fn series_mark(&self, view: &View, target: &ProvisioningTarget, sizes: &LaneSizes) -> Option<Change> {
        let mark = TargetMark::SeriesHeld;
        if GUARDED_LANES.into_iter().any(|lane| self.is_long_series(view, target, sizes, lane)) {
            mark.set(view, target, view.read.wall, 0).filter(|_| mark.get(view, target).is_none())
        } else {
            mark.clear(view, target)
        }
    }
}

fn removal_limit(accounts: usize) -> usize {
    (accounts * REMOVAL_LIMIT_PERCENT / 100).clamp(MIN_REMOVAL_LIMIT, MAX_REMOVAL_LIMIT)
}

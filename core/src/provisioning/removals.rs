//! Finds the removals that an app has not confirmed, and measures for how long this node has known of each.
//!
//! Most are pending differences in a removal lane. But a new target's ledger is empty until its first comparison, so
//! until then every user who loses access may have an active account. Such a removal is *unchecked*.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::desired::{Account, Lane};
use super::planner::{Planner, Queue};
use super::status::{account_problem, shown_name};
use super::{TargetMark, destination};
use crate::fault::Message;
use crate::request::Change;
use crate::state::{ProvisionedUser, ProvisioningTarget, Sub, View};
use crate::time::{Tick, Wall};

/// The guarantee allows five minutes, which leaves one for examining the users after a change.
const ALARM_DELAY: Duration = Duration::from_secs(240);
/// The maximum number of users that the alarm names for one app.
const MAX_NAMED_USERS: usize = 5;

/// A removal that an app has not confirmed.
#[derive(Clone, Debug)]
pub struct UnconfirmedRemoval {
    since: Tick,
    /// Names the user, the app and the cause, so it is only for administrators.
    pub message: Message,
}

impl UnconfirmedRemoval {
    /// Whether it has lasted long enough for the alarm `removal_unconfirmed`.
    pub fn is_overdue(&self, now: Tick) -> bool {
        now.since(self.since) >= ALARM_DELAY
    }
}

#[derive(Debug, Default)]
pub(super) struct Removals {
    /// Each entry's time is when this node learned of the removal.
    unconfirmed: Queue,
    is_compared: bool,
    /// Before the first comparison, the users who have had access, and so may have an account.
    candidates: BTreeSet<Arc<str>>,
    /// Whether a candidate lost access in a way that a scan cannot find later, such as a deletion.
    has_seen_departure: bool,
    /// Since when this node knows of such a departure only from [`TargetMark::RemovalUnchecked`].
    unnamed_since: Option<Tick>,
}

impl Removals {
    /// Continues with a new ledger, whose app may still have the former ledger's accounts.
    pub fn change_ledger(&mut self, former: &Planner, next: &mut Planner) {
        let generation = next.target().generation;
        let convert = |id: &Arc<str>| {
            ProvisionedUser::parse_id(id).map(|(user, sub)| Arc::from(ProvisionedUser::id(generation, user, sub)))
        };
        let unconfirmed = std::mem::take(&mut self.unconfirmed);
        let known = former.guard.accounts.iter().chain(&self.candidates).chain(unconfirmed.ids());
        self.candidates = known.filter_map(convert).collect();
        for (since, id) in &unconfirmed.by_time {
            convert(id).into_iter().for_each(|id| self.unconfirmed.set_goal(&id, Some(0), *since));
        }
        self.is_compared = false;
        next.dirty.extend(self.candidates.iter().cloned());
    }

    pub fn begin_update(&mut self, planner: &mut Planner, view: &View, now: Tick) {
        let is_compared = TargetMark::Compared.get(view, planner.target()).is_some();
        if is_compared && !self.is_compared {
            planner.dirty.extend(self.unconfirmed.ids().cloned());
            *self = Removals { unconfirmed: std::mem::take(&mut self.unconfirmed), ..Removals::default() };
        }
        self.is_compared = is_compared;
        let is_marked = TargetMark::RemovalUnchecked.get(view, planner.target()).is_some();
        if is_marked && !is_compared && !self.has_seen_departure {
            self.unnamed_since.get_or_insert(now);
        }
    }

    pub fn note(&mut self, view: &View, id: &Arc<str>, account: &Account, now: Tick) {
        let is_unconfirmed = removal_lane(account).is_some() || self.note_unchecked(view, id, account);
        self.unconfirmed.set_goal(id, is_unconfirmed.then_some(0), now);
    }

    /// Returns true if the user has lost access, and the ledger cannot show yet whether they have an account.
    fn note_unchecked(&mut self, view: &View, id: &Arc<str>, account: &Account) -> bool {
        if self.is_compared {
            return false;
        } else if account.desired.is_some() {
            self.candidates.insert(id.clone());
            return false;
        } else if account.record != ProvisionedUser::default() {
            return false;
        }
        let is_inactive = ProvisionedUser::parse_id(id)
            .is_some_and(|(user, sub)| view.get::<Sub>(user) == Some(&sub) && view.peek_enabled_user(user).is_none());
        if is_inactive {
            self.candidates.insert(id.clone());
        }
        let is_candidate = self.candidates.contains(id);
        self.has_seen_departure |= is_candidate && !is_inactive;
        is_candidate
    }

    /// Stores what a restart would otherwise lose, until the first comparison.
    pub fn mark(&self, view: &View, target: &ProvisioningTarget, now: Wall) -> Option<Change> {
        let mark = TargetMark::RemovalUnchecked;
        if self.is_compared {
            return mark.clear(view, target);
        }
        let is_needed = self.has_seen_departure || self.unnamed_since.is_some();
        mark.set(view, target, now, 0).filter(|_| is_needed && mark.get(view, target).is_none())
    }

    /// The oldest removals, followed by one entry for all others.
    pub fn oldest(&self, planner: &Planner, view: &View) -> Vec<UnconfirmedRemoval> {
        let (app, mut all) = (&planner.target().app, Vec::new());
        let mut entries = self.unconfirmed.by_time.iter();
        for (since, id) in entries.by_ref().take(MAX_NAMED_USERS) {
            let message = Message::new(
                "removal_unconfirmed_user",
                "the app {app:?} has not confirmed the removal of {user:?}: {problem}",
                &[app, &shown_name(view, id), &cause(planner, view, Some(id)).text],
            );
            all.push(UnconfirmedRemoval { since: *since, message });
        }
        let next = entries.next();
        if let Some(since) = next.map(|(since, _)| *since).into_iter().chain(self.unnamed_since).min() {
            let message = Message::new(
                "removal_unconfirmed_others",
                "the app {app:?} has not confirmed the removal of unlisted users: {problem}",
                &[app, &cause(planner, view, next.map(|(_, id)| id)).text],
            );
            all.push(UnconfirmedRemoval { since, message });
        }
        all
    }
}

fn removal_lane(account: &Account) -> Option<Lane> {
    account.differences().into_iter().map(|difference| difference.lane).find(|lane| *lane <= Lane::Unassign)
}

/// Why a removal is not confirmed.
fn cause(planner: &Planner, view: &View, id: Option<&Arc<str>>) -> Message {
    let target = planner.target();
    let has = |mark: TargetMark| mark.get(view, target).is_some();
    let account = id.map(|id| planner.scope.account(view, id));
    let lane = account.as_ref().and_then(removal_lane);
    let failure = view.delivery_failure(&destination(target)).map(|failure| failure.problem.clone());
    if target.is_paused {
        Message::new("removal_paused", "provisioning is paused for this app", &[])
    } else if !has(TargetMark::Started) {
        Message::new("removal_not_started", "the first run at this URL needs approval", &[])
    } else if lane.is_some_and(|lane| planner.held_removal_lanes(view).contains(&lane)) {
        Message::new("removal_held", "an unusually large removal needs approval", &[])
    } else if let Some(problem) = failure.or_else(|| account.as_ref().and_then(account_problem)) {
        Message::from(problem)
    } else if lane.is_none() {
        Message::new(
            "removal_not_compared",
            "the first comparison with the app has not finished; it requires a majority of the nodes",
            &[],
        )
    } else {
        Message::new("removal_queued", "the request is queued, or the app has not responded yet", &[])
    }
}

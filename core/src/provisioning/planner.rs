//! Tracks a target's pending differences as the state changes, and selects those to send next.
//!
//! It examines only the users whose cells changed, unless an input that affects all users has changed. Items wait in
//! queues, called lanes, and the first lane that has due items is sent:
//!
//! | Lane | Requires |
//! |---|---|
//! | `Offboard` | Nothing |
//! | `Disable`, `Unassign` | Approval, if the removal guard holds them |
//! | `Update` | Nothing, because it never sets `active` |
//! | `Groups`, `Add` | The changes of a majority |
//! | `Restore` | The changes of all members |
//!
//! The sender confirms that it has those changes for each batch, and again every second. An approval waives that
//! requirement for the node that received it, until those lanes are empty or an hour has passed. Accepting a database
//! requests a comparison, and suspends `Add` and `Restore` until an approval follows it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value as Json;

use super::desired::{Account, AccountScan, Lane, SCAN_STEP, TargetScope, record_ids};
use super::guard::{GUARDED_LANES, MIN_REMOVAL_LIMIT, RemovalGuard};
use super::open_removals::{in_ledger, removal_id};
use super::unmanaged::{matched_user, matched_users};
use super::{TargetMark, digest, scim};
use crate::crdt::{Cell, VersionVector};
use crate::delivery::{Backoff, Freshness};
use crate::request::Change;
use crate::state::provisioning::ledger_id;
use crate::state::{
    Alias, AppDenial, CellId, CollectionValue, Credential, Exposure, FormerSubjects, Membership, Namespace,
    OffboardingRecord, OpenRemoval, Profile, ProvisionedUser, ProvisioningTarget, ScimRecord, Sub, SubjectOwner,
    UnmanagedAccount, UpstreamIdentity, View, status,
};
use crate::time::{Now, Tick, Wall};

/// The maximum number of items in a batch. It also limits the members that one request adds, as AWS requires.
const MAX_BATCH_ITEMS: usize = 100;
/// Items that are queued less than this apart form a burst. It exceeds the delay of batched replication.
const BURST_GAP: Duration = Duration::from_secs(3);
/// Limits how long continuous changes can delay a removal without an alarm.
const MAX_BURST_TIME: Duration = Duration::from_secs(60);
/// How long a sender waits before it queries unreachable members again.
const PEER_RETRY: Duration = Duration::from_secs(3);
/// How long an approval to send without peers lasts at most.
const WAIVER_LIFETIME: Duration = Duration::from_secs(3600);
const MAX_ITEM_RETRY: Duration = Duration::from_secs(3600);

/// The number of users with differences in each lane.
pub(super) type LaneSizes = [usize; Lane::ALL.len()];

/// Items of one lane that are due.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The lane.
    pub lane: Lane,
    /// The ledger IDs of users, or the keys of groups.
    pub ids: Vec<Arc<str>>,
}

#[derive(Clone, Copy, Debug)]
struct QueueEntry {
    due: Tick,
    attempts: u32,
    /// A hash of the desired state. When it changes, the backoff ends.
    goal: u64,
}

#[derive(Debug, Default)]
struct Queue {
    entries: BTreeMap<Arc<str>, QueueEntry>,
    by_time: BTreeSet<(Tick, Arc<str>)>,
    burst: Burst,
    /// Replaces [`MAX_BATCH_ITEMS`] after an interruption.
    batch_limit: Option<usize>,
}

/// The latest series of new items in a queue. Bulk actions commit their users separately, so the removal guard must
/// wait for the end of the series to see its size.
#[derive(Debug, Default)]
struct Burst {
    start: Tick,
    end: Tick,
    items: usize,
}

impl Burst {
    fn note_item(&mut self, now: Tick) {
        if now >= self.end {
            (self.start, self.items) = (now, 0);
        }
        self.items += 1;
        self.end = now.after(BURST_GAP).min(self.start.after(MAX_BURST_TIME));
    }
}

impl Queue {
    fn replace(&mut self, id: &Arc<str>, entry: Option<QueueEntry>) {
        if let Some(old) = self.entries.remove(id) {
            self.by_time.remove(&(old.due, id.clone()));
        }
        if let Some(entry) = entry {
            self.entries.insert(id.clone(), entry);
            self.by_time.insert((entry.due, id.clone()));
        }
    }

    fn ids(&self) -> impl Iterator<Item = &Arc<str>> {
        self.entries.keys()
    }

    fn set_goal(&mut self, id: &Arc<str>, goal: Option<u64>, now: Tick) {
        if goal.is_some() && !self.entries.contains_key(id) {
            self.burst.note_item(now);
        }
        if self.entries.get(id).map(|entry| entry.goal) != goal {
            self.replace(id, goal.map(|goal| QueueEntry { due: now, attempts: 0, goal }));
        }
    }
}

fn suspended_users(view: &View) -> BTreeSet<Arc<str>> {
    BTreeSet::from_iter(view.users_with_conflicts("").cloned())
}

/// Each mapping's section, ID and group.
fn group_mappings(view: &View) -> BTreeSet<(String, u64, String)> {
    BTreeSet::from_iter(view.sections().flat_map(|(name, section)| {
        section.group_mappings.iter().map(move |mapping| (name.to_string(), mapping.id, mapping.group.clone()))
    }))
}

/// One node's queues for a target. They are derived from the replicated state, and are not stored.
#[derive(Debug)]
pub struct Planner {
    pub(super) scope: TargetScope,
    /// The changes that `scan` and `dirty` account for.
    version: VersionVector,
    scan: Option<AccountScan>,
    changed_cells: Vec<CellId>,
    pub(super) dirty: BTreeSet<Arc<str>>,
    /// The users whose address becomes usable when another user changes.
    sharing_email: BTreeSet<Arc<str>>,
    queues: [Queue; Lane::ALL.len()],
    /// The users whom a denial or the directory excludes. A removed record of either kind does not name its user.
    excluded: BTreeSet<Arc<str>>,
    /// The users whom a conflict suspends, which follows from other users' cells.
    suspended: BTreeSet<Arc<str>>,
    /// The sources' and providers' group mappings, on which memberships depend.
    mappings: BTreeSet<(String, u64, String)>,
    pub(super) guard: RemovalGuard,
    /// Whether this planner only serves a status, so that it needs no `owners` and has no backoffs.
    is_observer: bool,
    /// Ledger IDs by the hash of their remote ID and external ID. Entries can be outdated.
    owners: BTreeMap<u64, Arc<str>>,
    /// The result of the last confirmation that fell short, and when to try again.
    shortfall: Option<(Freshness, Tick)>,
}

impl Planner {
    /// A planner that has examined no user yet.
    pub fn new(view: &View, target: ProvisioningTarget) -> Planner {
        Planner {
            scope: TargetScope::read(view, target),
            version: view.cells.vector().clone(),
            scan: Some(AccountScan::default()),
            changed_cells: Vec::new(),
            dirty: BTreeSet::new(),
            sharing_email: BTreeSet::new(),
            queues: Default::default(),
            excluded: BTreeSet::new(),
            suspended: suspended_users(view),
            mappings: group_mappings(view),
            guard: RemovalGuard::default(),
            is_observer: false,
            owners: BTreeMap::new(),
            shortfall: None,
        }
    }

    pub(super) fn observer(view: &View, target: ProvisioningTarget) -> Planner {
        Planner { is_observer: true, ..Planner::new(view, target) }
    }

    /// The target as of the last update.
    pub fn target(&self) -> &ProvisioningTarget {
        &self.scope.target
    }

    /// Starts an update to a newer view, which [`Planner::advance`] completes.
    pub fn begin_update(&mut self, view: &View, target: ProvisioningTarget, now: Tick) {
        let has_other_settings =
            ProvisioningTarget { groups: target.groups.clone(), ..self.scope.target.clone() } != target;
        if has_other_settings && !self.is_observer {
            // A new token may fix what the app has rejected.
            *self = Planner::new(view, target.clone());
        }
        let (scope, vector) = (TargetScope::read(view, target), view.cells.vector());
        // The list of changed cells lacks removals whose tombstones were already dropped.
        let has_all_changes = vector.covers(&self.version) && self.version.covers(view.cells.floor());
        match changed_groups(&self.scope, &scope).filter(|_| has_all_changes) {
            Some(groups) => {
                if *vector != self.version {
                    self.changed_cells.extend(view.cells.uncovered_keys(&self.version));
                }
                if !groups.is_empty() {
                    self.changed_cells.extend(view.memberships_in(&groups).map(CellId::of::<Membership>));
                }
            }
            None => self.rescan(),
        }
        if *vector != self.version {
            self.note_indirect_changes(view);
        }
        for key in self.scope.groups.keys().chain(scope.groups.keys()) {
            let pending = scope.groups.get(key).filter(|group| group.pending_action().is_some());
            let goal = pending.map(|group| digest(&[&group.name]));
            self.queues[Lane::Groups as usize].set_goal(&key.as_str().into(), goal, now);
        }
        (self.scope, self.version) = (scope, vector.clone());
    }

    /// Notes the users whose access may have changed without a write to their own cells.
    fn note_indirect_changes(&mut self, view: &View) {
        let suspended = suspended_users(view);
        let users = self.suspended.symmetric_difference(&suspended);
        self.changed_cells.extend(users.map(|user| CellId::of::<Sub>(user.clone())));
        self.suspended = suspended;

        let mappings = group_mappings(view);
        let changed = self.mappings.symmetric_difference(&mappings);
        let groups = Vec::from_iter(changed.map(|(.., group)| view.group_key(group)));
        self.changed_cells.extend(view.memberships_in(&groups).map(CellId::of::<Membership>));
        self.mappings = mappings;
    }

    /// Examines all users during the next update.
    pub fn rescan(&mut self) {
        self.scan = Some(AccountScan::default());
        // The scan does not find users who were deleted before they had a record.
        self.dirty.extend(self.queues[Lane::Add as usize].ids().cloned());
    }

    pub(super) fn is_scanning(&self) -> bool {
        self.scan.is_some()
    }

    /// Performs a bounded part of the update. Returns false once it is complete.
    pub fn advance(&mut self, view: &View, now: Tick) -> bool {
        self.advance_with(view, now, &mut |_, _, _| {})
    }

    /// Like [`Planner::advance`], and passes each examined account to `observe`.
    pub(super) fn advance_with(
        &mut self,
        view: &View,
        now: Tick,
        observe: &mut impl FnMut(&TargetScope, &Arc<str>, &Account),
    ) -> bool {
        for _ in 0..SCAN_STEP {
            if let Some(cell) = self.changed_cells.pop() {
                self.note_change(view, &cell);
            } else if let Some(id) = self.dirty.pop_first() {
                let account = self.scope.account(view, &id);
                self.examine(view, &id, &account, now);
                observe(&self.scope, &id, &account);
            } else {
                let generation = self.scope.target.generation;
                match self.scan.as_mut().and_then(|scan| scan.next_ids(view, generation)) {
                    Some(ids) => self.dirty.extend(ids),
                    None => self.scan = None,
                }
                return self.scan.is_some();
            }
        }
        true
    }

    fn note_change(&mut self, view: &View, cell: &CellId) {
        let id = &cell.id;
        match cell.collection {
            ProvisionedUser::COLLECTION if id.starts_with(&ledger_id(self.scope.target.generation, "")) => {
                self.dirty.insert(id.clone());
            }
            OpenRemoval::COLLECTION if id.starts_with(&removal_id(&self.scope.target.app, "")) => {
                self.dirty.insert(in_ledger(self.scope.target.generation, id).into());
            }
            UnmanagedAccount::COLLECTION if id.starts_with(&ledger_id(self.scope.target.generation, "")) => {
                self.dirty.extend(matched_user(id).map(Arc::<str>::from));
            }
            Profile::COLLECTION => {
                self.note_user(view, id);
                view.users_with_address_of(id).into_iter().for_each(|other| self.note_user(view, other));
            }
            Credential::COLLECTION => self.note_user(view, id),
            Sub::COLLECTION | status::USERS | FormerSubjects::COLLECTION | OffboardingRecord::COLLECTION => {
                self.note_user(view, id);
            }
            Membership::COLLECTION => {
                Membership::parse(id).into_iter().for_each(|(user, _)| self.note_user(view, user))
            }
            Exposure::COLLECTION => self.note_user(view, Exposure::user_from_id(id)),
            // A contested subject disables all of its owners.
            SubjectOwner::COLLECTION => {
                let siblings = view.cells.get(cell).into_iter().flat_map(Cell::siblings);
                let owners = siblings.filter_map(|sibling| sibling.value.read::<SubjectOwner>()?.user.as_deref());
                owners.for_each(|user| self.note_user(view, user));
            }
            AppDenial::COLLECTION if id.ends_with(&self.scope.target.app) => match view.get::<AppDenial>(id) {
                Some(denial) => self.note_user(view, &denial.user),
                // A denial applies even if this build cannot decode it.
                None if view.cells.get(cell).is_some_and(Cell::is_live) => self.rescan(),
                None => self.dirty.append(&mut self.excluded),
            },
            UpstreamIdentity::COLLECTION if id.starts_with(&UpstreamIdentity::revocation_cell_id("")) => {
                self.dirty.append(&mut self.excluded);
                view.get::<UpstreamIdentity>(id).into_iter().for_each(|record| self.note_user(view, &record.user));
            }
            // A mapped membership depends on the user's account, or on the records of a source.
            UpstreamIdentity::COLLECTION if !id.contains(char::is_control) => {
                let siblings = view.cells.get(cell).into_iter().flat_map(Cell::siblings);
                let links = siblings.filter_map(|sibling| sibling.value.read::<UpstreamIdentity>());
                links.for_each(|link| self.note_user(view, &link.user));
            }
            ScimRecord::COLLECTION => {
                Namespace::Users.split_id(id).into_iter().for_each(|(user, _)| self.note_user(view, user));
                let groups = Vec::from_iter(Namespace::Groups.split_id(id).map(|(group, _)| group));
                self.changed_cells.extend(view.memberships_in(&groups).map(CellId::of::<Membership>));
            }
            Alias::COLLECTION => {
                let Some((user, name)) = Namespace::Users.split_id(id) else { return };
                self.note_user(view, user);
                // An alias can conflict with that of another user.
                for (other, _) in view.alias_owners(Namespace::Users, name) {
                    self.note_user(view, other);
                }
            }
            _ => {}
        }
    }

    /// Marks the current and all former owners of a login name for examination.
    fn note_user(&mut self, view: &View, user: &str) {
        self.dirty.append(&mut self.sharing_email);
        let generation = self.scope.target.generation;
        let prefix = ProvisionedUser::id_prefix(generation, user);
        let queued = self.queues[Lane::Add as usize].entries.range(Arc::<str>::from(prefix.as_str())..);
        self.dirty.extend(queued.map(|(id, _)| id.clone()).take_while(|id| id.starts_with(&prefix)));
        self.dirty.extend(matched_users(view, &prefix));
        self.dirty.extend(record_ids(view, prefix, ""));
        if let Some(sub) = view.get::<Sub>(user) {
            self.dirty.insert(ProvisionedUser::id(generation, user, *sub).into());
        }
    }

    fn examine(&mut self, view: &View, id: &Arc<str>, account: &Account, now: Tick) {
        let (differences, record) = (account.differences(), &account.record);
        let goal = account.desired.as_ref().filter(|_| !differences.is_empty()).map_or(0, |desired| {
            desired.digest() ^ digest(&Vec::from_iter(desired.groups.iter().map(String::as_str)))
        });
        for lane in Lane::ALL {
            let is_pending = differences.iter().any(|difference| difference.lane == lane);
            self.queues[lane as usize].set_goal(id, is_pending.then_some(goal), now);
        }
        self.guard.note(view, id, record, account.desired.is_none() && differences.is_empty());
        if let Some((user, sub)) = ProvisionedUser::parse_id(id).filter(|_| account.desired.is_none()) {
            let denial = CellId::of::<AppDenial>(AppDenial::id(sub, &self.scope.target.app));
            if view.cells.get(&denial).is_some_and(Cell::is_live) || view.has_lost_external_account(user) {
                self.excluded.insert(id.clone());
            }
        }
        if let Some(remote_id) = record.remote_id.as_ref().filter(|_| !self.is_observer) {
            self.owners.insert(digest(&["id", remote_id]), id.clone());
            self.owners.insert(digest(&["externalId", &record.external_id]), id.clone());
        }
        if account.desired.as_ref().is_some_and(|desired| desired.shares_email) {
            self.sharing_email.insert(id.clone());
        }
    }

    /// The ledger ID of the record that has this remote ID.
    pub(super) fn owner(&self, view: &View, remote_id: &str) -> Option<&Arc<str>> {
        let id = self.owners.get(&digest(&["id", remote_id]))?;
        (view.provisioned_user(id)?.remote_id? == remote_id).then_some(id)
    }

    /// Whether the ledger has the user of this account, but under another remote ID.
    pub(super) fn is_duplicate(&self, view: &View, remote_id: &str, user: &Json) -> bool {
        let Some(external_id) = scim::text(user, "externalId") else { return false };
        let record = self.owners.get(&digest(&["externalId", external_id])).and_then(|id| view.provisioned_user(id));
        record.is_some_and(|it| scim::is_account_of(user, &it) && it.remote_id.is_some_and(|own| own != remote_id))
    }

    pub(super) fn lane_sizes(&self) -> LaneSizes {
        self.queues.each_ref().map(|queue| queue.entries.len())
    }

    /// The number of queued items. A user counts once in each lane.
    pub fn pending(&self) -> usize {
        self.lane_sizes().iter().sum()
    }

    /// The lanes that the removal guard holds.
    pub(super) fn held_removal_lanes(&self, view: &View) -> Vec<Lane> {
        self.guard.held_lanes(view, self.target(), &self.lane_sizes())
    }

    /// The lanes whose items need approval.
    pub fn held_lanes(&self, view: &View) -> Vec<Lane> {
        let sizes = self.lane_sizes();
        let mut held = self.held_removal_lanes(view);
        if TargetMark::ActivationsHeld.get(view, self.target()).is_some() {
            held.extend([Lane::Add, Lane::Restore].into_iter().filter(|lane| sizes[*lane as usize] > 0));
        }
        held
    }

    /// Whether an administrator has allowed this node to send without its peers.
    pub fn are_peers_waived(&self, view: &View, now: Wall) -> bool {
        TargetMark::PeersWaived.get(view, self.target()).is_some_and(|mark| {
            mark.node == view.identity.node.to_string() && mark.at.distance(now) < WAIVER_LIFETIME
        })
    }

    /// The earliest time at which a confirmation of this freshness is worth trying.
    pub fn confirmable_at(&self, required: Freshness) -> Tick {
        self.shortfall.filter(|(reached, _)| *reached < required).map_or(Tick(0), |(_, retry)| retry)
    }

    /// Records the result of a confirmation. Returns a change of the status that all nodes show.
    pub fn note_freshness(
        &mut self,
        view: &View,
        required: Freshness,
        reached: Freshness,
        now: Now,
    ) -> Option<Change> {
        if reached < required {
            self.shortfall = Some((reached, now.tick.after(PEER_RETRY)));
        }
        let mark = TargetMark::WaitingForPeers;
        if !needs_more_than(&self.lane_sizes(), reached) {
            return mark.clear(view, self.target());
        }
        let is_new = reached < required && mark.get(view, self.target()).is_none();
        mark.set(view, self.target(), now.wall, 0).filter(|_| is_new)
    }

    /// Removes the approvals whose work is done, so that they do not apply to later changes, and records whether a
    /// series of removals is held.
    pub fn finished_marks(&self, view: &View) -> Vec<Change> {
        let (sizes, mut marks) = (self.lane_sizes(), Vec::new());
        if !GUARDED_LANES.into_iter().any(|lane| self.guard.is_large(&sizes, lane)) {
            marks.push(TargetMark::RemovalsApproved);
        }
        if !needs_more_than(&sizes, Freshness::Alone) {
            marks.extend([TargetMark::WaitingForPeers, TargetMark::PeersWaived]);
        }
        let series = self.guard.series_mark(view, self.target(), &sizes);
        marks.into_iter().filter_map(|mark| mark.clear(view, self.target())).chain(series).collect()
    }

    /// The lanes that have items and are not held, each with the time at which it can be sent.
    fn open_lanes(&self, view: &View, now: Wall) -> Vec<(Lane, Tick)> {
        let (held, is_waived) = (self.held_lanes(view), self.are_peers_waived(view, now));
        Vec::from_iter(Lane::ALL.into_iter().filter(|lane| !held.contains(lane)).filter_map(|lane| {
            let queue = &self.queues[lane as usize];
            let mut due = queue.by_time.first()?.0;
            if GUARDED_LANES.contains(&lane) && queue.burst.items > MIN_REMOVAL_LIMIT {
                due = due.max(queue.burst.end);
            }
            Some((lane, if is_waived { due } else { due.max(self.confirmable_at(lane.required_freshness())) }))
        }))
    }

    /// The most urgent items that are due.
    pub fn next_batch(&self, view: &View, now: Now) -> Option<Batch> {
        let (lane, _) = self.open_lanes(view, now.wall).into_iter().find(|(_, due)| *due <= now.tick)?;
        let Queue { by_time, batch_limit, .. } = &self.queues[lane as usize];
        let due = by_time.iter().take_while(|(due, _)| *due <= now.tick);
        Some(Batch {
            lane,
            ids: due.take(batch_limit.unwrap_or(MAX_BATCH_ITEMS)).map(|(_, id)| id.clone()).collect(),
        })
    }

    /// The time until another lane becomes due.
    pub fn next_delay(&self, view: &View, now: Now) -> Option<Duration> {
        let times = self.open_lanes(view, now.wall).into_iter().map(|(_, due)| due);
        times.filter(|due| *due > now.tick).min().map(|due| due.since(now.tick))
    }

    /// Moves an item to the end of its lane after an attempt. The next update removes it if it succeeded. Only an
    /// attempt that `is_complete` lengthens the item's backoff: a failure of the whole app has its own.
    pub fn note_attempt(&mut self, lane: Lane, id: &Arc<str>, is_complete: bool, now: Tick) {
        let queue = &mut self.queues[lane as usize];
        let Some(mut entry) = queue.entries.get(id).copied() else { return };
        if lane >= Lane::Add {
            // Members are added only after all accounts of the batch were read, so it must fit the app's rate limit.
            let limit = queue.batch_limit.unwrap_or(MAX_BATCH_ITEMS);
            queue.batch_limit = Some(if is_complete { limit + 1 } else { limit / 2 }.clamp(1, MAX_BATCH_ITEMS));
        }
        let mut delay = Duration::ZERO;
        if is_complete {
            delay = Backoff::PROVISIONING.delay(entry.attempts);
            entry.attempts = entry.attempts.saturating_add(1);
        }
        if delay >= Backoff::PROVISIONING.max {
            // If the app rejects thousands of users, they are retried at about one per second.
            delay = delay.max(Duration::from_secs(queue.entries.len() as u64)).min(MAX_ITEM_RETRY);
        }
        queue.replace(id, Some(QueueEntry { due: now.after(delay), ..entry }));
        if lane != Lane::Groups {
            self.dirty.insert(id.clone());
        }
    }
}

/// Whether any pending item requires more than this freshness.
pub(super) fn needs_more_than(sizes: &LaneSizes, reached: Freshness) -> bool {
    Lane::ALL.into_iter().any(|lane| sizes[lane as usize] > 0 && lane.required_freshness() > reached)
}

/// The groups whose members a change of the scope affects. `None` if it can affect other users too.
fn changed_groups<'a>(old: &'a TargetScope, new: &'a TargetScope) -> Option<Vec<&'a str>> {
    if old == new {
        return Some(Vec::new());
    }
    let mut rest = new.clone();
    rest.target.groups = old.target.groups.clone();
    (rest.groups, rest.rules) = (old.groups.clone(), old.rules.clone());
    rest.admitted_groups.clone_from(&old.admitted_groups);
    if rest != *old || old.rules.len() != new.rules.len() {
        return None;
    }
    let mut changed: BTreeSet<&String> = BTreeSet::new();
    for (one, other) in old.rules.iter().zip(&new.rules).filter(|(one, other)| one != other) {
        changed.extend(one.as_ref()?.groups.as_ref()?.symmetric_difference(other.as_ref()?.groups.as_ref()?));
    }
    let remote_id = |scope: &'a TargetScope, key: &str| scope.groups.get(key).map(|group| &group.record.remote_id);
    for (one, other) in [(old, new), (new, old)] {
        changed.extend(one.admitted_groups.iter().filter(|key| !other.admitted_groups.contains(key)));
        changed.extend(one.groups.keys().filter(|key| remote_id(one, key) != remote_id(other, key)));
    }
    Some(changed.into_iter().map(String::as_str).collect())
}

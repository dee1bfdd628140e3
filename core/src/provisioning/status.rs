//! Reports what is pending or failing. It reads only the replicated state, so every node reports the same.
//! A status examines every user, so it can take seconds with 100,000 users.

use super::desired::{Account, AccountScan, Lane, PendingAction, TargetScope};
use super::marks::can_approve_activations;
use super::planner::{LaneSizes, held_lanes, needs_more_than};
use super::{TargetMark, destination};
use crate::delivery::Freshness;
use crate::state::provisioning::Presence;
use crate::state::{Group, ProvisionedGroups, ProvisionedUser, ProvisioningTarget, Sub, UserNameSource, View};
use crate::time::Wall;

/// The maximum number of items that a status lists.
pub const MAX_STATUS_ITEMS: usize = 100;
const NO_EMAIL: &str = "the user has no verified, unique email address, which this app uses as the username";

/// The summary of a target. The first state that applies is reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProvisioningState {
    /// An administrator has paused it.
    Paused,
    /// The first run needs approval.
    NeedsApproval,
    /// An unusually large removal needs approval.
    RemovalsHeld,
    /// Activations and additions need approval, because the database was restored.
    ActivationsHeld,
    /// Activations and additions wait for unreachable members, or for approval.
    WaitingForPeers,
    /// The app is unavailable, or rejects an item.
    Failing,
    /// Changes or a requested comparison are in progress.
    Pending,
    /// The app has confirmed everything.
    #[default]
    InSync,
}

impl ProvisioningState {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            ProvisioningState::Paused => "paused",
            ProvisioningState::NeedsApproval => "needs_approval",
            ProvisioningState::RemovalsHeld => "removals_held",
            ProvisioningState::ActivationsHeld => "activations_held",
            ProvisioningState::WaitingForPeers => "waiting_for_peers",
            ProvisioningState::Failing => "failing",
            ProvisioningState::Pending => "pending",
            ProvisioningState::InSync => "in_sync",
        }
    }
}

/// The number of pending changes of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "each field counts the `PendingAction` of its name")]
pub struct PlanCounts {
    pub create: usize,
    pub activate: usize,
    pub update: usize,
    pub deactivate: usize,
    pub create_groups: usize,
    pub rename_groups: usize,
    pub add_members: usize,
    pub remove_members: usize,
}

impl PlanCounts {
    fn count(&mut self, action: PendingAction) {
        let count = match action {
            PendingAction::Deactivate => &mut self.deactivate,
            PendingAction::RemoveMember => &mut self.remove_members,
            PendingAction::CreateGroup => &mut self.create_groups,
            PendingAction::RenameGroup => &mut self.rename_groups,
            PendingAction::Update => &mut self.update,
            PendingAction::Activate => &mut self.activate,
            PendingAction::Create => &mut self.create,
            PendingAction::AddMember => &mut self.add_members,
        };
        *count += 1;
    }
}

/// A user or a group with pending changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingItem {
    /// The current name.
    pub name: String,
    /// The most urgent change.
    pub action: PendingAction,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// The status of a target.
#[derive(Clone, Debug, Default)]
pub struct ProvisioningStatus {
    /// The summary.
    pub state: ProvisioningState,
    /// The pending changes.
    pub plan: PlanCounts,
    /// The number of accounts that the app has confirmed as active.
    pub active_accounts: usize,
    /// The number of groups that the app has confirmed.
    pub groups: usize,
    /// The number of users and groups with pending changes.
    pub pending: usize,
    /// The number of those that have an error.
    pub failing: usize,
    /// The number of users whose removal needs approval.
    pub held_removals: usize,
    /// The number of users whose email address is not sent, because it is unverified or shared.
    pub withheld_emails: usize,
    /// The number of renamed users and groups that are sent under their original names.
    pub withheld_renames: usize,
    /// The names in the `groups` setting that match no group.
    pub unknown_groups: Vec<String>,
    /// Up to [`MAX_STATUS_ITEMS`] items: the failing ones, then the most urgent.
    pub items: Vec<PendingItem>,
    /// Why the whole app fails.
    pub error: Option<String>,
    /// The end of the app's `Retry-After`.
    pub retry_at: Option<Wall>,
    /// When the last complete comparison started.
    pub compared_at: Option<Wall>,
    /// Whether a requested comparison is unfinished.
    pub is_sync_requested: bool,
}

impl ProvisioningStatus {
    fn add_item(&mut self, name: &str, action: PendingAction, error: Option<String>) {
        self.pending += 1;
        self.failing += usize::from(error.is_some());
        let position =
            self.items.partition_point(|item| (item.error.is_none(), item.action) <= (error.is_none(), action));
        self.items.insert(position, PendingItem { name: name.to_owned(), action, error });
        self.items.truncate(MAX_STATUS_ITEMS);
    }
}

/// Computes a [`ProvisioningStatus`] in bounded steps.
#[derive(Debug)]
pub struct StatusScan<'a> {
    view: &'a View,
    scope: TargetScope,
    scan: AccountScan,
    lane_sizes: LaneSizes,
    accounts: usize,
    status: ProvisioningStatus,
}

impl<'a> StatusScan<'a> {
    /// Starts the scan.
    pub fn new(view: &'a View, target: ProvisioningTarget) -> StatusScan<'a> {
        let (scope, mut status) = (TargetScope::read(view, target), ProvisioningStatus::default());
        if let ProvisionedGroups::Listed(names) = &scope.target.groups {
            status
                .unknown_groups
                .extend(names.iter().filter(|name| view.get::<Group>(view.group_key(name)).is_none()).cloned());
        }
        for (key, group) in &scope.groups {
            status.withheld_renames += usize::from(group.name != view.group_name(key));
            status.groups += usize::from(group.record.remote_id.is_some());
            if let Some(action) = group.pending_action() {
                status.plan.count(action);
                status.add_item(view.group_name(key), action, group.record.problem.clone());
            }
        }
        let mut lane_sizes = LaneSizes::default();
        lane_sizes[Lane::Groups as usize] = status.pending;
        StatusScan { view, scope, scan: AccountScan::default(), lane_sizes, accounts: 0, status }
    }

    /// Examines the next users. Returns false once all were examined.
    pub fn advance(&mut self) -> bool {
        let (view, status) = (self.view, &mut self.status);
        let Some(ids) = self.scan.next_ids(view, self.scope.target.generation) else { return false };
        for id in ids {
            let account = self.scope.account(view, &id);
            self.accounts += usize::from(account.record.active != Presence::Absent);
            status.active_accounts += usize::from(account.record.active == Presence::Present);
            status.plan.add_members += account.desired.as_ref().map_or(0, |desired| desired.uncreated_groups);
            if let Some((desired, (user, _))) = account.desired.as_ref().zip(ProvisionedUser::parse_id(&id)) {
                let has_email = view.peek_enabled_user(user).is_some_and(|(_, profile)| profile.email.is_some());
                status.withheld_emails += usize::from(has_email && desired.email.is_none());
                if self.scope.target.user_name == UserNameSource::Username {
                    status.withheld_renames +=
                        usize::from(desired.user_name.as_deref() != Some(view.user_name(user)));
                }
            }
            let differences = account.differences();
            let Some((first, (user, sub))) = differences.first().zip(ProvisionedUser::parse_id(&id)) else {
                continue;
            };
            differences.iter().for_each(|difference| status.plan.count(difference.action));
            for lane in Lane::ALL {
                self.lane_sizes[lane as usize] += usize::from(differences.iter().any(|it| it.lane == lane));
            }
            let name = if view.get::<Sub>(user) == Some(&sub) { view.user_name(user) } else { user };
            status.add_item(name, first.action, account_problem(&account));
        }
        true
    }

    /// The result, after the last step.
    pub fn finish(self) -> ProvisioningStatus {
        let (view, target, mut status) = (self.view, &self.scope.target, self.status);
        let has = |mark: TargetMark| mark.get(view, target).is_some();
        let held = held_lanes(view, target, &self.lane_sizes, self.accounts);
        status.held_removals = held.into_iter().map(|lane| self.lane_sizes[lane as usize]).sum();
        status.compared_at = TargetMark::Compared.get(view, target).map(|mark| mark.at);
        status.is_sync_requested = has(TargetMark::SyncRequested);
        if let Some(failure) = view.delivery_failure(&destination(target)) {
            status.error = Some(failure.problem.clone());
            status.retry_at = Some(Wall(failure.not_before_ms)).filter(|at| *at > view.read.wall);
        }
        let is_waiting = has(TargetMark::WaitingForPeers) && needs_more_than(&self.lane_sizes, Freshness::Alone);
        let states = [
            (target.is_paused, ProvisioningState::Paused),
            (!has(TargetMark::Started), ProvisioningState::NeedsApproval),
            (status.held_removals > 0, ProvisioningState::RemovalsHeld),
            (can_approve_activations(view, target), ProvisioningState::ActivationsHeld),
            (is_waiting, ProvisioningState::WaitingForPeers),
            (status.error.is_some() || status.failing > 0, ProvisioningState::Failing),
            (status.pending > 0 || status.is_sync_requested, ProvisioningState::Pending),
        ];
        status.state = states.into_iter().find_map(|(applies, state)| applies.then_some(state)).unwrap_or_default();
        status
    }
}

fn account_problem(account: &Account) -> Option<String> {
    if account.lacks_name() { Some(NO_EMAIL.to_owned()) } else { account.record.problem.clone() }
}

/// Whether an app has confirmed the status that a user's account should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountState {
    /// The account is active.
    Active,
    /// The account is deactivated, or does not exist.
    Deactivated,
    /// The account should be active.
    ActivationPending,
    /// The account may still be active.
    DeactivationPending,
}

impl AccountState {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            AccountState::Active => "active",
            AccountState::Deactivated => "deactivated",
            AccountState::ActivationPending => "activation_pending",
            AccountState::DeactivationPending => "deactivation_pending",
        }
    }
}

/// A user's account in one app.
#[derive(Clone, Debug)]
pub struct AccountStatus {
    /// The client ID.
    pub app: String,
    /// The account's state.
    pub state: AccountState,
    /// When the app confirmed that state.
    pub confirmed_at: Option<Wall>,
    /// Why a pending state is not confirmed.
    pub error: Option<String>,
}

/// The accounts that the user with this login name has or should have.
pub fn user_accounts(view: &View, user: &str) -> Vec<AccountStatus> {
    Vec::from_iter(view.provisioning_targets().filter_map(|target| {
        let id = ProvisionedUser::id(target.generation, user, *view.get::<Sub>(user)?);
        let scope = TargetScope::read(view, target);
        let account = scope.account(view, &id);
        let (state, confirmed_at) = match (account.desired.is_some(), account.record.active) {
            (true, Presence::Present) => (AccountState::Active, account.record.confirmed_at),
            (true, _) => (AccountState::ActivationPending, None),
            (false, Presence::Absent) => (AccountState::Deactivated, Some(account.record.confirmed_at?)),
            (false, _) => (AccountState::DeactivationPending, None),
        };
        let failure = view.delivery_failure(&destination(&scope.target)).map(|failure| failure.problem.clone());
        let error = failure.or_else(|| account_problem(&account)).filter(|_| confirmed_at.is_none());
        Some(AccountStatus { app: scope.target.app, state, confirmed_at, error })
    }))
}

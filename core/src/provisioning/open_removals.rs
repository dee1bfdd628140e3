//! Decides why a removal is open, lists the stored ones, and dismisses them.
//!
//! Each node's tracker stores an [`OpenRemoval`] while a user has any [`Cause`], and removes it afterwards. An app that
//! is no longer provisioned has no tracker, so only a dismissal or a new target ends its removals.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::json;

use super::desired::{Account, Lane, Management, TargetScope};
use super::status::{account_problem, shown_name};
use super::unmanaged::stored_accounts;
use super::{MAX_STATUS_ITEMS, TargetMark, destination, digest};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::provisioning::{ACCOUNT_STATUS, SEPARATOR, ledger_id};
use crate::state::{AppDenial, CollectionValue, OpenRemoval, ProvisionedUser, ProvisioningTarget, View};
use crate::time::Wall;

/// The same user's ID in another ledger.
pub(super) fn in_ledger(generation: u64, id: &str) -> String {
    ledger_id(generation, id.split_once(SEPARATOR).map_or("", |(_, user)| user))
}

/// The ID of the open removal for a ledger ID, in which the app replaces the generation. With an empty ledger ID, it
/// is the prefix of all the app's removals.
pub(super) fn removal_id(app: &str, id: &str) -> String {
    in_ledger(digest(&[app]), id)
}

fn removal_ids<'a>(view: &'a View, app: &str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
    let prefix = removal_id(app, "");
    let ids = view.ids(OpenRemoval::COLLECTION, &prefix);
    ids.take_while(move |id| id.starts_with(&prefix))
}

/// The ledger IDs of the stored removals, including dismissed ones.
pub(super) fn users_with_open_removals(view: &View, target: &ProvisioningTarget) -> Vec<Arc<str>> {
    removal_ids(view, &target.app).map(|id| in_ledger(target.generation, id).into()).collect()
}

/// The client IDs that have stored removals, whether or not they are still provisioned.
pub fn apps_with_open_removals(view: &View) -> Vec<String> {
    let mut apps = Vec::new();
    let mut after = String::new();
    while let Some((id, removal)) = view.all::<OpenRemoval>(&after).next() {
        apps.push(removal.app.clone());
        // A space follows the separator in ASCII, so this skips the app's other removals.
        after = format!("{} ", id.split(SEPARATOR).next().unwrap_or_default());
    }
    apps
}

/// Removes up to `limit` dismissed removals of apps that are no longer provisioned.
pub(super) fn obsolete_dismissals(view: &View, limit: usize) -> Vec<Change> {
    let stopped = apps_with_open_removals(view).into_iter().filter(|app| view.scim_target(app).is_none());
    let ids = stopped.flat_map(|app| removal_ids(view, &app));
    let dismissed = ids.filter(|id| view.open_removal(id).is_some_and(|removal| removal.since.is_none()));
    dismissed.take(limit).map(|id| Change::remove::<OpenRemoval>(id)).collect()
}

/// Whether a user has lost access. An enabled user whom the app never admitted has not: their account may be a local
/// one, or another provider's.
pub(super) fn is_leaver(view: &View, target: &ProvisioningTarget, id: &str, account: &Account) -> bool {
    let Some((user, sub)) = ProvisionedUser::parse_id(id).filter(|_| account.desired.is_none()) else { return false };
    account.record != ProvisionedUser::default()
        || view.peek_enabled_user(user).is_none_or(|(current, _)| current != sub)
        || view.get::<AppDenial>(&AppDenial::id(sub, &target.app)).is_some()
        || view.open_removal(&removal_id(&target.app, id)).is_some()
}

/// A reason why a user may still have access that they have lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// A removal from this group, or a deactivation, remains to be sent.
    Pending { lane: Lane, group: String },
    /// An unmanaged account has the user's name or address.
    ActiveAccount { remote_id: String, name: String },
    /// The app has accepted a removal from this group, or a deactivation, but does not show the result.
    Unverified { group: String },
    /// No complete listing has shown yet whether the user has an account.
    Unchecked,
    /// The app is no longer provisioned.
    Stopped,
}

impl Cause {
    /// All causes that the replicated state shows for a ledger ID, including dismissed ones.
    pub fn find(view: &View, target: &ProvisioningTarget, id: &str, account: &Account) -> Vec<Cause> {
        if account.management == Management::Ended {
            return Vec::new();
        }

        let record = &account.record;
        let removals = account.differences().into_iter().filter(|difference| difference.lane <= Lane::Unassign);
        let mut causes = Vec::from_iter(removals.map(|it| Cause::Pending { lane: it.lane, group: it.group }));

        for (_, found) in stored_accounts(view, id.to_owned()) {
            // The user may have adopted the account since the comparison.
            if record.remote_id.as_ref() != Some(&found.remote_id) && is_leaver(view, target, id, account) {
                causes.push(Cause::ActiveAccount { remote_id: found.remote_id.clone(), name: found.name.clone() });
            }
        }

        // The memberships of a deactivated account give no access. A flag without parts counts as the account's
        // status, which is no removal while the account should be active.
        let gives_access = |group: &String| (group == ACCOUNT_STATUS) == account.desired.is_none();
        let unverified = record.unverified_removals().into_iter().filter(gives_access);
        causes.extend(unverified.map(|group| Cause::Unverified { group }));

        if let Some(stored) = view.open_removal(&removal_id(&target.app, id)) {
            let is_unknown = account.desired.is_none() && *record == ProvisionedUser::default();
            let is_unchecked = match TargetMark::Compared.get(view, target) {
                None => is_unknown || stored.generation != target.generation,
                Some(_) => is_unknown && TargetMark::ListingIncomplete.get(view, target).is_some(),
            };
            causes.extend(is_unchecked.then_some(Cause::Unchecked));
        }
        causes
    }

    /// The causes that were not dismissed.
    pub(crate) fn find_open(scope: &TargetScope, view: &View, id: &str) -> Vec<Cause> {
        let stored = view.open_removal(&removal_id(&scope.target.app, id)).unwrap_or_default();
        let mut causes = Cause::find(view, &scope.target, id, &scope.account(view, id));
        causes.retain(|cause| !stored.dismissed.contains(&cause.key()));
        causes
    }

    pub(crate) fn is_active_account(&self) -> bool {
        matches!(self, Cause::ActiveAccount { .. })
    }

    /// The stable name in responses and keys.
    fn name(&self) -> &'static str {
        match self {
            Cause::Pending { .. } => "pending",
            Cause::ActiveAccount { .. } => "active_account",
            Cause::Unverified { .. } => "unverified",
            Cause::Unchecked => "unchecked",
            Cause::Stopped => "stopped",
        }
    }

    /// Identifies the cause in a dismissal.
    pub fn key(&self) -> u64 {
        let object = match self {
            Cause::Pending { group, .. } | Cause::Unverified { group } => group.as_str(),
            Cause::ActiveAccount { remote_id, .. } => remote_id.as_str(),
            Cause::Unchecked | Cause::Stopped => "",
        };
        digest(&[self.name(), object])
    }

    /// The problem and its remedy, unless something obstructs the whole app.
    pub fn message(&self) -> Message {
        match self {
            Cause::Pending { .. } => {
                Message::new("removal_queued", "the request is queued, or the app has not responded yet", &[])
            }
            Cause::ActiveAccount { name, .. } => Message::new(
                "removal_active_account",
                "the active account {account:?} has a name or address of this user; deactivate it in the app and \
                 sync, or dismiss the removal",
                &[name],
            ),
            Cause::Unverified { .. } => Message::new(
                "removal_unverified",
                "the app accepted the request, but does not show the result; check the account and its groups in \
                 the app, then dismiss the removal",
                &[],
            ),
            Cause::Unchecked => Message::new(
                "removal_not_listed",
                "the app does not list all its accounts; check for an account in the app, then dismiss the removal",
                &[],
            ),
            Cause::Stopped => Message::new(
                "removal_stopped",
                "the app is no longer provisioned; remove the access in the app, then dismiss the removal",
                &[],
            ),
        }
    }

    /// Why the removal for this ledger ID is not confirmed. `held` has the lanes that wait for an approval.
    pub fn explain(&self, scope: &TargetScope, view: &View, id: &str, held: &[Lane]) -> Message {
        let target = &scope.target;
        let has = |mark: TargetMark| mark.get(view, target).is_some();
        let failure = view.delivery_failure(&destination(target)).map(|failure| failure.problem.clone());

        if !matches!(self, Cause::Pending { .. } | Cause::Unchecked) {
            self.message()
        } else if *self == Cause::Unchecked && target.deletion.is_some() {
            Cause::Stopped.message()
        } else if target.is_paused {
            Message::new("removal_paused", "provisioning is paused for this app", &[])
        } else if !has(TargetMark::Started) {
            Message::new("removal_not_started", "the first run at this URL needs approval", &[])
        } else if matches!(self, Cause::Pending { lane, .. } if held.contains(lane)) {
            Message::new("removal_held", "an unusually large removal needs approval", &[])
        } else if let Some(problem) = failure.or_else(|| account_problem(&scope.account(view, id))) {
            Message::from(problem)
        } else if *self == Cause::Unchecked && !has(TargetMark::Compared) {
            Message::new(
                "removal_not_compared",
                "the first comparison with the app has not finished; it requires a majority of the nodes",
                &[],
            )
        } else {
            self.message()
        }
    }
}

/// A stored removal that is neither confirmed nor dismissed.
#[derive(Clone, Debug)]
pub struct RemovalStatus {
    /// The user's current name, or the login name of a deleted user.
    pub user: String,
    /// When a node first noticed the removal.
    pub since: Wall,
    /// The stable name of the first cause.
    pub cause: &'static str,
    /// The problem and the remedy of each cause, because a dismissal covers them all.
    pub problems: Vec<String>,
}

/// The first [`MAX_STATUS_ITEMS`] open removals of an app, which need not exist anymore.
pub fn open_removals(view: &View, app: &str) -> Vec<RemovalStatus> {
    list_removals(view, app, &[], MAX_STATUS_ITEMS)
}

pub(super) fn list_removals(view: &View, app: &str, held: &[Lane], limit: usize) -> Vec<RemovalStatus> {
    let scope = view.scim_target(app).map(|target| TargetScope::read(view, target));
    let open = removal_ids(view, app).filter_map(|id| {
        let since = view.open_removal(id)?.since?;
        let user = shown_name(view, id).to_owned();
        let Some(scope) = &scope else {
            let problems = vec![Cause::Stopped.message().text];
            return Some(RemovalStatus { user, since, cause: Cause::Stopped.name(), problems });
        };

        let id = in_ledger(scope.target.generation, id);
        let causes = Cause::find_open(scope, view, &id);
        let mut problems = Vec::from_iter(causes.iter().map(|cause| cause.explain(scope, view, &id, held).text));
        problems.dedup();
        Some(RemovalStatus { user, since, cause: causes.first()?.name(), problems })
    });
    open.take(limit).collect()
}

/// Ends the alarm for removals that an administrator has checked in the app. Pending requests are still sent.
#[derive(Clone, Debug)]
pub struct DismissRemovals {
    /// The client ID.
    pub app: String,
    /// The users, as [`RemovalStatus`] names them.
    pub users: BTreeSet<String>,
}

impl Decision for DismissRemovals {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "dismiss_removals";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let users = Vec::from_iter(self.users.iter().take(MAX_STATUS_ITEMS));
        [("dismissed".to_owned(), json!(users))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        if !(1..=MAX_STATUS_ITEMS).contains(&self.users.len()) {
            let message = Message::new("dismissal_size", "name 1 to {count} users to dismiss", &[&MAX_STATUS_ITEMS]);
            return Err(Invalid::with_message("users", message).into());
        }

        let view = on.state;
        let scope = view.scim_target(&self.app).map(|target| TargetScope::read(view, target));
        let mut missing = self.users.clone();
        let mut changes = Vec::new();
        for id in removal_ids(view, &self.app).filter(|id| self.users.contains(shown_name(view, id))) {
            let Some(mut removal) = view.open_removal(id) else { continue };
            missing.remove(shown_name(view, id));

            if let Some(scope) = &scope {
                let causes = Cause::find_open(scope, view, &in_ledger(scope.target.generation, id));
                removal.dismissed.extend(causes.iter().map(Cause::key));
                changes.push(Change::put(id.clone(), &OpenRemoval { since: None, ..removal })?);
            } else {
                changes.push(Change::remove::<OpenRemoval>(id));
            }
        }

        match missing.pop_first() {
            Some(user) => Err(Refusal::not_found("removal", user).into()),
            None => Ok(((), changes)),
        }
    }
}

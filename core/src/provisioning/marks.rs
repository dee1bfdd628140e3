//! Approvals and other marks on a target, and the removal of a former target's ledger.

use serde_json::json;

use super::PendingAdoption;
use super::adoption::approval_id;
use super::open_removals::obsolete_dismissals;
use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::provisioning::{STARTED_MARK, ledger_id};
use crate::state::{
    CellId, CollectionValue, ProvisionedGroup, ProvisionedUser, ProvisioningMark, ProvisioningTarget,
    UnmanagedAccount, View,
};
use crate::time::Wall;

/// The meaning of a [`ProvisioningMark`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetMark {
    /// The first run was approved.
    Started,
    /// A large removal was approved.
    RemovalsApproved,
    /// A database was accepted that may lack revocations, so nothing is activated or added without a new approval.
    ActivationsHeld,
    /// The mark's node may activate and add without its peers.
    PeersWaived,
    /// A comparison was requested.
    SyncRequested,
    /// A sender cannot reach enough members.
    WaitingForPeers,
    /// The start of the last complete comparison.
    Compared,
    /// The app has revealed a member of a group, so a group in which it reveals none is empty.
    MembersShown,
    /// The app did not reveal a member that it had just accepted. [`TargetMark::MembersShown`] overrides this.
    MembersHidden,
    /// The latest approval of removals, which the removal guard subtracts from a series.
    SeriesApproved,
    /// Since when the removal guard holds a series.
    SeriesHeld,
    /// A user lost access before the first comparison, and may have an account that the ledger lacks. Only earlier
    /// releases set this mark.
    RemovalUnchecked,
    /// The end of a comparison that server errors left incomplete. A complete one removes it.
    ComparisonFailed,
    /// The app has revealed a member only to a search, so a group that shows none proves nothing without one.
    MembersSearched,
    /// The last comparison or preview could not list all the app's accounts.
    ListingIncomplete,
    /// The start of the last preview.
    Previewed,
}

impl TargetMark {
    fn name(self) -> &'static str {
        match self {
            TargetMark::Started => STARTED_MARK,
            TargetMark::RemovalsApproved => "removals",
            TargetMark::ActivationsHeld => "held",
            TargetMark::PeersWaived => "waived",
            TargetMark::SyncRequested => "sync",
            TargetMark::WaitingForPeers => "waiting",
            TargetMark::Compared => "compared",
            TargetMark::MembersShown => "members-shown",
            TargetMark::MembersHidden => "members-hidden",
            TargetMark::SeriesApproved => "series",
            TargetMark::SeriesHeld => "series-held",
            TargetMark::RemovalUnchecked => "unchecked",
            TargetMark::ComparisonFailed => "comparison-failed",
            TargetMark::MembersSearched => "members-searched",
            TargetMark::ListingIncomplete => "listing-incomplete",
            TargetMark::Previewed => "previewed",
        }
    }

    fn id(self, target: &ProvisioningTarget) -> String {
        ledger_id(target.generation, self.name())
    }

    /// The mark, if the target has it.
    pub fn get<'a>(self, view: &'a View, target: &ProvisioningTarget) -> Option<&'a ProvisioningMark> {
        view.get(&self.id(target))
    }

    pub(super) fn set(self, view: &View, target: &ProvisioningTarget, at: Wall, removals: usize) -> Option<Change> {
        Change::put(self.id(target), &ProvisioningMark { at, node: view.identity.node.to_string(), removals }).ok()
    }

    /// Sets a mark whose time and author do not matter, so that all nodes write the same value.
    pub(super) fn note(self, target: &ProvisioningTarget) -> Option<Change> {
        Change::put(self.id(target), &ProvisioningMark::default()).ok()
    }

    pub(crate) fn clear(self, view: &View, target: &ProvisioningTarget) -> Option<Change> {
        Change::remove_if_present::<ProvisioningMark>(view, &self.id(target))
    }
}

/// Holds the activations of every started target, and requests the comparison that lists them in its plan.
pub(crate) fn hold_activations(view: &View, at: Wall) -> Vec<Change> {
    let value = ProvisioningMark { at, node: view.identity.node.to_string(), removals: 0 };
    let mut changes = Vec::new();
    for id in view.ids(ProvisioningMark::COLLECTION, "") {
        let Some(prefix) = id.strip_suffix(TargetMark::Started.name()) else { continue };
        for mark in [TargetMark::ActivationsHeld, TargetMark::SyncRequested] {
            changes.extend(Change::put(format!("{prefix}{}", mark.name()), &value).ok());
        }
    }
    changes
}

/// Until the comparison ends, the plan lacks the accounts that an approval would reactivate.
pub(super) fn can_approve_activations(view: &View, target: &ProvisioningTarget) -> bool {
    target.deletion.is_none()
        && TargetMark::ActivationsHeld.get(view, target).is_some()
        && TargetMark::SyncRequested.get(view, target).is_none()
}

/// Approves what a target is waiting for: its first run, a large removal, activations after a restore, sending
/// without enough members, the adoption of existing accounts, or the manual removal of unlisted ones.
#[derive(Clone, Debug)]
pub struct ApproveProvisioning {
    /// The client ID.
    pub app: String,
    /// The number of held removals that the administrator saw. A larger number stays held.
    pub removals: usize,
    /// The adoptions that the administrator saw. If there are any, nothing else is approved, except the first run.
    pub adoptions: Vec<PendingAdoption>,
}

/// Requests a comparison with the app, and an immediate retry of everything that failed.
#[derive(Clone, Debug)]
pub struct SyncProvisioning {
    /// The client ID.
    pub app: String,
}

fn require_target(view: &View, app: &str) -> Result<ProvisioningTarget, Refusal> {
    view.scim_target(app).ok_or_else(|| Refusal::not_found("provisioning target", app))
}

impl Decision for ApproveProvisioning {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "approve_provisioning";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let mut details: AuditDetails = [("removals".to_owned(), json!(self.removals))].collect_tree();
        if let Some(first) = self.adoptions.first() {
            let names = Vec::from_iter(self.adoptions.iter().map(|adoption| &adoption.name));
            details.insert(if first.is_unlisted { "manual_removals" } else { "adoptions" }.to_owned(), json!(names));
        }
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (view, target) = (on.state, require_target(on.state, &self.app)?);
        let is_first_run = TargetMark::Started.get(view, &target).is_none();
        let mark = if is_first_run || !self.adoptions.is_empty() {
            let approval = ProvisioningMark { at: on.now.wall, node: view.identity.node.to_string(), removals: 0 };
            // A comparison finds the accounts that an earlier target left active, and ends the waiting users' backoff.
            let mut changes = Vec::from_iter(TargetMark::SyncRequested.set(view, &target, on.now.wall, 0));
            changes.extend(TargetMark::Started.set(view, &target, on.now.wall, 0).filter(|_| is_first_run));
            for adoption in &self.adoptions {
                if !adoption.is_unlisted {
                    changes.push(Change::put(approval_id(&target, &adoption.id, &adoption.name), &approval)?);
                } else if let Some(record) = adoption.record_after_manual_removal(view) {
                    changes.push(Change::put(adoption.id.as_str(), &record)?);
                }
            }
            return Ok(((), changes));
        } else if self.removals > 0 {
            let marks = [TargetMark::RemovalsApproved, TargetMark::SeriesApproved].into_iter();
            return Ok(((), marks.filter_map(|mark| mark.set(view, &target, on.now.wall, self.removals)).collect()));
        } else if can_approve_activations(view, &target) {
            return Ok(((), Vec::from_iter(TargetMark::ActivationsHeld.clear(view, &target))));
        } else if TargetMark::WaitingForPeers.get(view, &target).is_some() {
            TargetMark::PeersWaived
        } else {
            return Ok(((), Vec::new()));
        };
        Ok(((), Vec::from_iter(mark.set(view, &target, on.now.wall, self.removals))))
    }
}

impl Decision for SyncProvisioning {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "sync_provisioning";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let target = require_target(on.state, &self.app)?;
        Ok(((), Vec::from_iter(TargetMark::SyncRequested.set(on.state, &target, on.now.wall, 0))))
    }
}

/// Removes up to `limit` records of targets that no longer exist.
pub fn obsolete_records(view: &View, limit: usize) -> Vec<Change> {
    let current = Vec::from_iter(view.scim_targets().map(|target| ledger_id(target.generation, "")));
    let mut changes = obsolete_dismissals(view, limit);
    for collection in [
        ProvisioningMark::COLLECTION,
        UnmanagedAccount::COLLECTION,
        ProvisionedGroup::COLLECTION,
        ProvisionedUser::COLLECTION,
    ] {
        let mut ids = view.ids(collection, "");
        while let Some(id) = ids.next().filter(|_| changes.len() < limit) {
            match current.iter().find(|prefix| id.starts_with(prefix.as_str())) {
                // A space follows the separator in ASCII, so this skips the whole ledger.
                Some(prefix) => ids = view.ids(collection, &prefix.replace(char::is_control, " ")),
                None => changes.push(Change::Remove(CellId::new(collection, id.clone()))),
            }
        }
    }
    changes
}

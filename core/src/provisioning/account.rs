//! Sends one user's differences in one lane, as a sequence of requests.

use std::sync::Arc;

use serde_json::Value as Json;

use super::Planner;
use super::desired::{Account, DesiredAccount, Difference, Lane, PendingAction};
use super::scim::{self, GROUPS, ScimError, ScimRequest, ScimResult, USERS};
use crate::crdt::{Cell, Dot};
use crate::request::Change;
use crate::state::provisioning::Presence;
use crate::state::{CellId, ProvisionedUser, View};
use crate::time::Wall;

/// A new value for a user's record, with the writes on which it is based.
#[derive(Clone, Debug)]
pub struct RecordUpdate {
    id: Arc<str>,
    base: Vec<Dot>,
    /// `None` removes the record.
    record: Option<ProvisionedUser>,
    /// Whether requests were sent. Otherwise the update is dropped if the record has changed.
    has_sent: bool,
}

impl RecordUpdate {
    pub(super) fn removal(view: &View, id: &Arc<str>) -> RecordUpdate {
        RecordUpdate { id: id.clone(), base: record_writes(view, id), record: None, has_sent: false }
    }

    pub(super) fn with_record(self, record: ProvisionedUser) -> RecordUpdate {
        RecordUpdate { record: Some(record), ..self }
    }

    /// The change, given the state at commit.
    pub fn change(&self, view: &View) -> Option<Change> {
        let is_unchanged = record_writes(view, &self.id) == self.base;
        let stored = view.provisioned_user(&self.id);
        let record = match self.record.clone() {
            Some(record) if is_unchanged => record,
            None if is_unchanged => return Some(Change::remove::<ProvisionedUser>(&self.id)),
            // Another node sent requests at the same time. Replacing its record would hide that.
            Some(record) if self.has_sent => record.merge(stored.clone().unwrap_or_default()),
            _ => return None,
        };
        Change::put(self.id.clone(), &record).ok().filter(|_| stored.unwrap_or_default() != record)
    }
}

fn record_writes(view: &View, id: &Arc<str>) -> Vec<Dot> {
    let cell = view.cells.get(&CellId::of::<ProvisionedUser>(id.clone()));
    cell.into_iter().flat_map(Cell::siblings).map(|sibling| sibling.dot).collect()
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    FindByExternalId,
    FindByName,
    Create,
    Update,
    SetActive(bool),
    RemoveMember(String),
    /// Reads the group after a rejected removal, because some apps reject the removal of a non-member.
    CheckMember(String, ScimError),
    /// The form of removal that AWS documents. A standard app would empty the group, so it is sent only to an app
    /// that hides the members or has rejected the standard path itself.
    RemoveListedMember(String),
}

/// One attempt to send a user's differences. [`MemberAdditions`](super::MemberAdditions) sends new memberships.
#[derive(Debug)]
pub struct AccountSync {
    id: Arc<str>,
    lane: Lane,
    base: Vec<Dot>,
    pub(super) account: Account,
    step: Option<Step>,
    /// The steps that were rejected. They do not prevent other removals.
    rejected: Vec<Step>,
    /// The app's response to a creation, while the search is repeated.
    conflict: Option<ScimError>,
    pub(super) problem: Option<String>,
    /// Whether the ledger had the intent when the attempt began. Without it, nothing is sent.
    has_intent: bool,
    /// Whether a request was returned, whose outcome must be recorded.
    pub(super) has_sent: bool,
}

impl AccountSync {
    /// Prepares the attempt for a ledger ID.
    pub fn new(planner: &Planner, view: &View, lane: Lane, id: &Arc<str>) -> AccountSync {
        let mut sync = AccountSync {
            id: id.clone(),
            lane,
            base: record_writes(view, id),
            account: planner.scope.account(view, id),
            step: None,
            rejected: Vec::new(),
            conflict: None,
            problem: None,
            has_intent: false,
            has_sent: false,
        };
        sync.has_intent = sync.intent().is_none();
        sync.step = sync.next_step();
        sync
    }

    pub(super) fn differences(&self) -> Vec<Difference> {
        let mut all = self.account.differences();
        let is_blocked = self.account.lacks_name() && self.lane >= Lane::Add;
        all.retain(|difference| difference.lane == self.lane && !is_blocked);
        all
    }

    /// The update to commit before the first request, unless it is stored already. It puts everything in doubt that
    /// the attempt may change, so that another node can finish or reverse the work after a crash.
    pub fn intent(&self) -> Option<RecordUpdate> {
        let mut record = self.account.record.clone();
        for Difference { action, group, .. } in self.differences() {
            match action {
                PendingAction::Update => record.digest = None,
                PendingAction::AddMember | PendingAction::RemoveMember => {
                    record.set_membership(&group, record.membership(&group).doubted());
                }
                _ => record.active = record.active.doubted(),
            }
            if let (PendingAction::Create | PendingAction::Update, Some(desired)) = (action, &self.account.desired) {
                record.external_id.clone_from(&desired.external_id);
                record.user_name = desired.user_name.clone().unwrap_or(record.user_name);
                record.has_email |= desired.email.is_some();
            }
        }
        (record != self.account.record).then(|| self.update(record, false))
    }

    /// The update to commit after the attempt, even if it was interrupted.
    pub fn outcome(&self) -> Option<RecordUpdate> {
        let mut record = self.account.record.clone();
        if self.problem.is_some() || self.account.differences().is_empty() {
            record.problem.clone_from(&self.problem);
        }
        self.has_sent.then(|| self.update(record, true))
    }

    fn update(&self, record: ProvisionedUser, has_sent: bool) -> RecordUpdate {
        RecordUpdate { id: self.id.clone(), base: self.base.clone(), record: Some(record), has_sent }
    }

    /// Whether the intent is stored, and neither the user nor the record has changed since the attempt began.
    pub(super) fn is_current(&self, planner: &Planner, view: &View) -> bool {
        self.has_intent
            && record_writes(view, &self.id) == self.base
            && planner.scope.desired(view, &self.id) == self.account.desired
    }

    fn next_step(&self) -> Option<Step> {
        let mut steps = self.differences().into_iter().filter_map(|difference| match difference.action {
            _ if self.account.record.remote_id.is_none() => Some(Step::FindByExternalId),
            PendingAction::Deactivate => Some(Step::SetActive(false)),
            PendingAction::RemoveMember => Some(Step::RemoveMember(difference.group)),
            PendingAction::Update => Some(Step::Update),
            PendingAction::Activate => Some(Step::SetActive(true)),
            _ => None,
        });
        steps.find(|step| !self.rejected.contains(step))
    }

    /// The next request, given the newest view. `None` if the attempt is finished or outdated.
    pub fn request(&mut self, planner: &Planner, view: &View) -> Option<ScimRequest> {
        let (record, desired) = (&self.account.record, self.account.desired.as_ref());
        let id = record.remote_id.as_deref();
        let step = self.step.as_ref().filter(|_| self.is_current(planner, view))?;
        self.has_sent = true;
        Some(match step {
            Step::FindByExternalId => ScimRequest::search(USERS, "externalId", &record.external_id),
            Step::FindByName => ScimRequest::search(USERS, "userName", &record.user_name),
            Step::Create => ScimRequest::create_user(desired?),
            Step::Update => ScimRequest::update_user(id?, desired?, record.has_email),
            Step::SetActive(is_active) => ScimRequest::set_active(id?, *is_active),
            Step::RemoveMember(group) => ScimRequest::remove_member(group, id?),
            Step::CheckMember(group, _) => ScimRequest::read(GROUPS, group),
            Step::RemoveListedMember(group) => ScimRequest::change_members(group, "remove", &[id?]),
        })
    }

    /// Processes the response to the last request.
    pub fn receive(&mut self, planner: &Planner, view: &View, result: ScimResult, now: Wall) {
        let Some(step) = self.step.take() else { return };
        let next = match result {
            Ok(body) => self.after_success(planner, view, &step, &body, now),
            Err(error) => self.after_error(&step, error),
        };
        self.step = next.unwrap_or_else(|error| {
            self.problem.get_or_insert(error.problem);
            self.rejected.push(match step {
                Step::FindByName | Step::Create => Step::FindByExternalId,
                Step::CheckMember(group, _) | Step::RemoveListedMember(group) => Step::RemoveMember(group),
                other => other,
            });
            self.next_step()
        });
    }

    fn after_success(
        &mut self,
        planner: &Planner,
        view: &View,
        step: &Step,
        body: &Json,
        now: Wall,
    ) -> Result<Option<Step>, ScimError> {
        let Account { record, desired, .. } = &mut self.account;
        match step {
            Step::FindByExternalId => match scim::find(body, "externalId", &record.external_id)? {
                Some(found) => return self.adopt(planner, view, Some(found), now),
                None => return Ok(Some(Step::FindByName)),
            },
            Step::FindByName => {
                let found = scim::find(body, "userName", &record.user_name)?;
                return self.adopt(planner, view, found, now);
            }
            Step::Create | Step::Update => {
                if *step == Step::Create {
                    record.remote_id = Some(scim::remote_id(body, "id")?);
                    // An account that the app has created as inactive stays in doubt, so its activation follows.
                    if scim::is_active(body) != Some(false) {
                        (record.active, record.confirmed_at) = (Presence::Present, Some(now));
                    }
                }
                record.digest = desired.as_ref().map(DesiredAccount::digest);
                record.has_email = desired.as_ref().is_some_and(|desired| desired.email.is_some());
            }
            Step::SetActive(wanted) if scim::is_active(body) == Some(!wanted) => {
                return Err(ScimError::new("the app accepted the request, but did not change the account's status"));
            }
            Step::SetActive(true) => (record.active, record.confirmed_at) = (Presence::Present, Some(now)),
            Step::SetActive(false) => (record.active, record.confirmed_at) = (Presence::Absent, Some(now)),
            Step::CheckMember(group, error)
                if record.remote_id.as_deref().is_some_and(|id| scim::may_contain(body, id)) =>
            {
                if !error.is_invalid_path && !scim::items(body, "members").is_empty() {
                    return Err(error.clone());
                }
                return Ok(Some(Step::RemoveListedMember(group.clone())));
            }
            Step::RemoveMember(group) | Step::CheckMember(group, _) | Step::RemoveListedMember(group) => {
                record.set_membership(group, Presence::Absent)
            }
        }
        Ok(self.next_step())
    }

    fn after_error(&mut self, step: &Step, error: ScimError) -> Result<Option<Step>, ScimError> {
        let record = &mut self.account.record;
        match (step, error.status) {
            // Not every app can filter by external ID.
            (Step::FindByExternalId, 400..) => Ok(Some(Step::FindByName)),
            (Step::Create, 409) => {
                self.conflict = Some(error);
                Ok(Some(Step::FindByExternalId))
            }
            // The next attempt records a new intent, and searches again.
            (Step::Update | Step::SetActive(_), 404) => {
                record.forget_account();
                Ok(None)
            }
            (Step::Update, _) if error.is_no_target && record.has_email => {
                record.has_email = false;
                Ok(Some(Step::Update))
            }
            (Step::RemoveMember(group) | Step::CheckMember(group, _) | Step::RemoveListedMember(group), status)
                if status == 404 || error.is_no_target =>
            {
                record.set_membership(group, Presence::Absent);
                Ok(self.next_step())
            }
            (Step::RemoveMember(group), 400) => Ok(Some(Step::CheckMember(group.clone(), error))),
            _ => Err(error),
        }
    }

    /// Continues with the result of the searches.
    fn adopt(
        &mut self,
        planner: &Planner,
        view: &View,
        found: Option<&Json>,
        now: Wall,
    ) -> Result<Option<Step>, ScimError> {
        let is_adding = self.lane >= Lane::Add;
        let obstacle = found.and_then(|found| self.adoption_obstacle(planner, view, found));
        let record = &mut self.account.record;
        match (found, obstacle) {
            (Some(found), None) => {
                (record.remote_id, record.digest) = (Some(scim::remote_id(found, "id")?), None);
                match scim::is_active(found).filter(|_| is_adding) {
                    Some(true) => (record.active, record.confirmed_at) = (Presence::Present, Some(now)),
                    // Accounts are created active, so another member may have deactivated this one.
                    Some(false) => record.active = Presence::Lost,
                    None => {}
                }
                // The update sets the external ID, before another user of this batch can find the account.
                Ok(if is_adding { Some(Step::Update) } else { self.next_step() })
            }
            (_, Some(obstacle)) if is_adding => Err(ScimError::new(obstacle)),
            _ if is_adding => self.conflict.take().map_or(Ok(Some(Step::Create)), Err),
            _ => {
                record.groups.clear();
                if self.account.desired.is_none() {
                    (record.active, record.confirmed_at) = (Presence::Absent, Some(now));
                }
                Ok(None)
            }
        }
    }

    /// Why an existing account must not become this user's, who would gain its data and permissions.
    fn adoption_obstacle(&self, planner: &Planner, view: &View, found: &Json) -> Option<&'static str> {
        let external_id = scim::text(found, "externalId");
        let is_own = external_id == Some(self.account.record.external_id.as_str());
        if is_own && !scim::is_account_of(found, &self.account.record) {
            return Some(
                "an account with another name has this user's external ID; in the app, rename it if it is this \
                 user's, or else change its external ID",
            );
        }
        let owner = scim::remote_id(found, "id").ok().and_then(|id| planner.owner(view, &id));
        if owner.is_some_and(|owner| *owner != self.id)
            || !is_own && external_id.is_some_and(|subject| view.subject_ownership(subject).is_some())
        {
            return Some(
                "the account with this name belongs to another or a deleted user; rename or delete it in the app",
            );
        }
        (!is_own && scim::is_active(found) == Some(false))
            .then_some("a deactivated account already has this name; activate, rename or delete it in the app")
    }
}

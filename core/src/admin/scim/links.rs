//! Decides whether a source's new user is an existing one. Only an account's ID or an administrator's approval links
//! them. A similar name or address is a reason to ask, because a duplicate would keep its access after a deactivation.

use serde_json::json;

use super::{StepResult, Transaction};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::text::{check_name, check_text};
use crate::state::{NameCollision, Namespace, PossibleLeaver, ScimFact, ScimMark, ScimRecord, ScimSource, Sub, View};

/// The key of an approval that links no existing user.
const SEPARATE: &str = "separate";

/// Decides who a user is that a source has yet to create. It replaces an earlier decision for that `userName`.
#[derive(Debug)]
pub struct ApproveScimLink {
    /// The source's name.
    pub source: String,
    /// The `userName` that the source sends.
    pub user_name: String,
    /// The key of the existing user whom the source takes over. `None` lets it create a separate user.
    pub user: Option<String>,
}

/// The value of the approval marks. A later source with the same name does not inherit them.
fn approval_value(source: &ScimSource, user_name: &str) -> String {
    format!("{} {user_name}", source.generation)
}

fn approvals<'a>(state: &'a View, source: &ScimSource, user_name: &str) -> Vec<&'a str> {
    state.scim_marks(ScimFact::Approved, &source.name, &approval_value(source, user_name))
}

fn approval_id(source: &ScimSource, user_name: &str, key: &str) -> String {
    ScimFact::Approved.id(&source.name, &approval_value(source, user_name), key)
}

fn remove_approvals(state: &View, source: &ScimSource, user_name: &str) -> Vec<Change> {
    let keys = approvals(state, source, user_name).into_iter();
    keys.map(|key| Change::remove::<ScimMark>(&approval_id(source, user_name, key))).collect()
}

/// The unprovisioned user whom an administrator linked to this record. Concurrent approvals that differ link no one.
pub(super) fn approved_user<'a>(state: &'a View, source: &ScimSource, record: &ScimRecord) -> Option<&'a str> {
    let [approval] = approvals(state, source, &record.name(Namespace::Users))[..] else { return None };
    let (sub, user) = approval.split_once(' ')?;
    let is_same_user = state.get::<Sub>(user) == Some(&Sub::parse(sub)?);
    (is_same_user && state.scim_source_of(Namespace::Users, user).is_none()).then_some(user)
}

impl<'a> Transaction<'a> {
    /// Whether an administrator has let the source create a new user for this record.
    pub(super) fn is_approved_as_separate(&self, record: &ScimRecord) -> bool {
        approvals(self.on.state, &self.source, &record.name(Namespace::Users)) == [SEPARATE]
    }

    /// The existing user whom a new record describes, if any. This uses up an approval.
    pub(super) fn link_existing_user(&mut self, record: &ScimRecord) -> StepResult<Option<&'a str>> {
        let (state, name) = (self.on.state, record.name(Namespace::Users));
        let user =
            state.unprovisioned_user(&self.source, record).or_else(|| approved_user(state, &self.source, record));
        let is_decided = user.is_some() || self.is_approved_as_separate(record);
        if !is_decided && let Some(user) = self.possible_duplicate(record) {
            return Err(Refusal::Collision(NameCollision::UnlinkedUser(state.user_name(&user).to_owned())).into());
        }
        self.write(remove_approvals(state, &self.source, &name));
        Ok(user)
    }

    /// An unmanaged user who has the record's account, name or address.
    fn possible_duplicate(&self, record: &ScimRecord) -> Option<String> {
        let state = self.on.state;
        let linked = state.linked_user(&self.source, record).map(str::to_owned);
        linked.or_else(|| state.unmanaged_matches(record).first().map(|user| user.to_string()))
    }

    /// Records that the new user `sub` is none of the users whom the record matches, as an administrator has decided.
    pub(super) fn separate_from_matches(&mut self, record: &ScimRecord, sub: Sub) {
        let state = self.on.state;
        let others = state.unmanaged_matches(record).into_iter().filter_map(|user| state.get::<Sub>(&user));
        self.write(others.map(|other| Change::scim_mark(ScimMark::separation_id(sub, *other))).collect());
    }

    /// Reports the unmanaged users who match a deactivated record, or ends these reports at its activation. A match can
    /// arise after the record's creation, or on the other side of a partition.
    pub(super) fn report_possible_leavers(&mut self, record: &ScimRecord, active: bool) {
        let Some(provisioned) = record.sub else { return };
        let state = &self.state;
        let mut changes = Vec::new();

        if active {
            let own = state.recorded_possible_leavers().filter(|leaver| leaver.provisioned == provisioned);
            changes.extend(own.map(|leaver| Change::remove::<ScimMark>(&leaver.mark_id())));
        } else {
            // A user with the record's account is certainly the leaver, and is disabled or reported as such.
            let linked = state.linked_user(&self.source, record);
            for user in state.unmanaged_matches(record) {
                let Some(&sub) = state.get::<Sub>(&user) else { continue };
                let mark = PossibleLeaver { source: &self.source.name, user: &user, sub, provisioned }.mark_id();
                if linked != Some(&*user) && !state.has_scim_mark(&mark) {
                    changes.push(Change::scim_mark(mark));
                }
            }
        }
        self.write(changes);
    }
}

impl Decision for ApproveScimLink {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "scim_link";

    fn subject(&self) -> String {
        self.user.clone().unwrap_or_default()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let name = &self.user_name[..self.user_name.floor_char_boundary(super::MAX_SOURCE_NAME_BYTES)];
        let fields = [("source", json!(self.source)), ("name", json!(name)), ("user", json!(self.user))];
        fields.into_iter().map(|(field, value)| (field.to_owned(), value)).collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, name) = (on.state, self.user_name.as_str());
        let source = state.scim_source(&self.source);
        let source = source.ok_or_else(|| Refusal::not_found("section", format!("scim.{}", self.source)))?;
        check_text("user_name", name, super::MAX_SOURCE_NAME_BYTES)?;
        // No source can send a blank name, so the decision would never apply.
        check_name("user_name", super::name_stem(name.trim()))?;
        let taken = |name: &str| {
            let message = Message::new(
                "scim_user_already_provisioned",
                "a source already manages {name:?}: if that user is a duplicate, delete it first",
                &[&name],
            );
            Refusal::from(Invalid::with_message("user", message))
        };
        if !state.scim_matches(&source.name, Namespace::Users, super::ScimLookup::Name, name).is_empty() {
            return Err(taken(name).into());
        }
        let key = match self.user.as_deref() {
            Some(user) if state.scim_source_of(Namespace::Users, user).is_some() => return Err(taken(user).into()),
            Some(user) => format!("{} {user}", state.user(user).ok_or_else(|| Refusal::not_found("user", user))?.sub),
            None => SEPARATE.to_owned(),
        };
        if approvals(state, &source, name) == [key.as_str()] {
            return Ok(((), Vec::new()));
        }
        let mut changes = remove_approvals(state, &source, name);
        changes.push(Change::scim_mark(approval_id(&source, name, &key)));
        Ok(((), changes))
    }
}

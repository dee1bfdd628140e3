//! Decides whether a source's new user is an existing one. Only an account's ID or an administrator's approval links
//! them. A similar name or address is a reason to ask, because a duplicate would keep its access after a deactivation.

use serde_json::json;

use super::{StepResult, Transaction};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::text::check_text;
use crate::state::{NameCollision, Namespace, ScimFact, ScimMark, ScimRecord, ScimSource, Sub, View};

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
    /// The existing user whom a new record describes, if any. This uses up an approval.
    pub(super) fn link_existing_user(&mut self, record: &ScimRecord) -> StepResult<Option<&'a str>> {
        let (state, name) = (self.on.state, record.name(Namespace::Users));
        let user =
            state.unprovisioned_user(&self.source, record).or_else(|| approved_user(state, &self.source, record));
        let is_decided = user.is_some() || approvals(state, &self.source, &name) == [SEPARATE];
        if !is_decided && let Some(user) = self.possible_duplicate(record) {
            return Err(Refusal::Collision(NameCollision::UnlinkedUser(state.user_name(&user).to_owned())).into());
        }
        self.write(remove_approvals(state, &self.source, &name));
        Ok(user)
    }

    /// An unprovisioned user who has the record's name, or who resembles it and has an account whose ID is unknown.
    fn possible_duplicate(&self, record: &ScimRecord) -> Option<String> {
        let (state, source, name) = (self.on.state, &self.source, record.name(Namespace::Users));
        if let Some(user) = state.linked_user(source, record) {
            return Some(user.to_owned());
        }
        let namesake = state.find_by_username(&name).filter(|user| !self.is_former_name_of(user, &name));
        let holder = namesake.or_else(|| state.find_by_address(&name));
        if let Some(user) = holder.filter(|user| state.scim_source_of(Namespace::Users, user).is_none()) {
            return Some(user.to_string());
        }
        let emails = record.attribute("emails");
        let addresses = emails.as_array().into_iter().flatten().filter_map(|email| email["value"].as_str());
        let mut similar = addresses.chain([name.as_str()]).flat_map(|text| {
            // A sign-in names a new user after the first part of an address.
            let local_part = text.split_once('@').map_or(text, |(local_part, _)| local_part);
            [state.find_by_username(local_part), state.find_by_address(text), state.find_by_unverified_address(text)]
        });
        let has_unknown_id = |user: &str| {
            state.unprovisioned_accounts(source, user).iter().any(|account| !state.knows_link_claim(source, account))
        };
        similar.find_map(|found| found.filter(|user| has_unknown_id(user))).map(|user| user.to_string())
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

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        let (state, name) = (on.state, self.user_name.as_str());
        let source = state.scim_source(&self.source);
        let source = source.ok_or_else(|| Refusal::not_found("section", format!("scim.{}", self.source)))?;
        check_text("user_name", name, super::MAX_SOURCE_NAME_BYTES)?;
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

//! The requests of inbound SCIM (RFC 7644). They store what a source sent, and apply it to the local user or group
//! through the requests that administrators use.

mod confinement;
mod groups;
mod links;
mod predecessors;
mod users;

use std::collections::BTreeSet;

use serde_json::json;

pub(super) use self::confinement::check_confined;
pub use self::links::ApproveScimLink;
pub(super) use self::users::{check_identity_sources, deactivate};
use super::{DeleteGroup, DeleteUser};
use crate::compact::CollectTree;
use crate::mutants::mutate;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal};
use crate::state::text::{check_name, check_text};
use crate::state::{DataKey, Namespace, ScimFact, ScimMark, ScimRecord, ScimSource, Sub, View};
pub use crate::state::{ScimAttributes, ScimLookup, ScimResource};

/// The maximum length of a `userName`, or of a group's `displayName`. Entra ID allows 256 characters.
const MAX_SOURCE_NAME_BYTES: usize = 1024;

/// The state that a request gives a resource.
#[derive(Clone, Debug, Default)]
pub struct ScimInput {
    /// All attributes.
    pub attributes: ScimAttributes,
    /// A user's status, if this request states it.
    pub active: Option<bool>,
    /// The changes to a group's members.
    pub members: MemberEdit,
}

/// Changes to a group's members, by their IDs. Members that the source did not provision are never affected.
#[derive(Clone, Debug, Default)]
pub struct MemberEdit {
    /// Whether all members that are not in `add` leave.
    pub replace: bool,
    /// The users who join.
    pub add: BTreeSet<String>,
    /// The users who leave.
    pub remove: BTreeSet<String>,
}

/// A pure function that computes a resource's new state from its state at commit.
pub type ScimEdit = Box<dyn Fn(&View, &ScimResource) -> Result<ScimInput, Refusal> + Send + Sync>;

/// Creates a user or a group. Every node derives the same `id`, so a retry on another node creates no second one.
pub struct CreateScimResource {
    /// The source's name.
    pub source: String,
    /// The resource type.
    pub kind: Namespace,
    /// The resource.
    pub input: ScimInput,
}

/// Replaces or patches a resource, completely or not at all.
pub struct UpdateScimResource {
    /// The source's name.
    pub source: String,
    /// The resource type.
    pub kind: Namespace,
    /// The resource's `id`.
    pub id: String,
    /// The edit.
    pub edit: ScimEdit,
}

impl UpdateScimResource {
    /// The part of a refused request that only ends access: it deactivates a user, or removes the members that
    /// `members` would have removed from a group.
    pub fn restriction(source: String, kind: Namespace, id: String, members: MemberEdit) -> UpdateScimResource {
        let name = source.clone();
        let edit: ScimEdit = Box::new(move |state, current| {
            let mut remove = members.remove.clone();
            if members.replace {
                let present = state.scim_members(&name, &current.key).into_iter().map(|(id, _)| id);
                remove.extend(present.filter(|id| !members.add.contains(id)));
            }
            let members = MemberEdit { remove, ..MemberEdit::default() };
            Ok(ScimInput { attributes: current.attributes.clone(), active: Some(false), members })
        });
        UpdateScimResource { source, kind, id, edit }
    }
}

/// Deletes a resource with its local user or group.
#[derive(Debug)]
pub struct DeleteScimResource {
    /// The source's name.
    pub source: String,
    /// The resource type.
    pub kind: Namespace,
    /// The resource's `id`.
    pub id: String,
}

/// Reads a resource, which another node may have created a moment ago.
#[derive(Debug)]
pub struct ReadScimResource {
    /// The source's name.
    pub source: String,
    /// The resource type.
    pub kind: Namespace,
    /// The resource's `id`.
    pub id: String,
}

type StepResult<T = ()> = Result<T, EarlyExit<Refusal>>;

/// The changes of one request, and the state after them.
struct Transaction<'a> {
    on: &'a Context<'a>,
    source: ScimSource,
    kind: Namespace,
    state: View,
    changes: Vec<Change>,
}

impl<'a> Transaction<'a> {
    fn begin(on: &'a Context<'a>, source: &str, kind: Namespace) -> Result<Transaction<'a>, Refusal> {
        let source = on.state.scim_source(source).filter(|source| !source.is_paused).ok_or(Refusal::Unavailable)?;
        Ok(Transaction { on, source, kind, state: View { read: on.now, ..on.state.clone() }, changes: Vec::new() })
    }

    /// The keys and records of a resource. There are several if separated nodes created it under different names, and
    /// each of these twins receives every request.
    fn open(&self, id: &str) -> StepResult<Vec<(&'a str, &'a ScimRecord)>> {
        let twins = self.on.state.scim_matches(&self.source.name, self.kind, ScimLookup::Id, id);
        if twins.is_empty() { Err(not_found(self.on.state, self.kind, id)) } else { Ok(twins) }
    }

    fn write(&mut self, changes: Vec<Change>) {
        changes.iter().for_each(|change| change.preview(&mut self.state));
        self.changes.extend(changes);
    }

    fn changes_of(&self, decision: &impl Decision<Fault = Refusal>) -> StepResult<Vec<Change>> {
        Ok(decision.evaluate(&Context { state: &self.state, ..*self.on })?.1)
    }

    fn run(&mut self, decision: &impl Decision<Fault = Refusal>) -> StepResult {
        self.write(self.changes_of(decision)?);
        Ok(())
    }

    /// Makes a change that the request does not depend on, such as a rename, if the local rules allow it. The record has
    /// the source's values in either case.
    fn try_run(&mut self, decision: &impl Decision<Fault = Refusal>) -> StepResult {
        match decision.evaluate(&Context { state: &self.state, ..*self.on }) {
            Ok((_, changes)) => self.write(changes),
            Err(EarlyExit::Refused(Refusal::Invalid(_))) => {}
            Err(exit) => return Err(exit),
        }
        Ok(())
    }

    fn owns(&self, kind: Namespace, key: &str) -> bool {
        self.state.scim_record(kind, key).is_some_and(|record| record.source == self.source.name)
    }

    fn deletion(&self, key: &str) -> StepResult<Vec<Change>> {
        match self.kind {
            Namespace::Users => self.changes_of(&DeleteUser { name: key.to_owned() }),
            Namespace::Groups => self.changes_of(&DeleteGroup { name: key.to_owned() }),
        }
    }

    /// Refuses a new name or `externalId` that another resource of the source has.
    fn check_unique(&self, old: &ScimRecord, new: &ScimRecord) -> Result<(), Refusal> {
        let name = new.name(self.kind);
        let (attribute, trimmed) = (ScimRecord::name_attribute(self.kind), name.trim());
        check_text(attribute, trimmed, MAX_SOURCE_NAME_BYTES)?;
        check_name(attribute, name_stem(trimmed))?;
        let values = [
            (ScimLookup::Name, Some(old.name(self.kind)), Some(name)),
            (ScimLookup::ExternalId, old.external_id(), new.external_id()),
        ];
        for (by, previous, value) in values {
            let Some(value) = value.filter(|value| Some(value) != previous.as_ref()) else { continue };
            if self.state.scim_matches(&new.source, self.kind, by, &value).iter().any(|it| it.1.id != new.id) {
                return Err(Refusal::Exists { what: self.kind.noun(), name: value });
            }
        }
        Ok(())
    }

    /// The first unused one of the IDs that derive from a resource's identity at the source.
    fn derive_id(&self, record: &ScimRecord) -> Sub {
        let (state, source, identity) = (&self.state, record.source.as_str(), record.identity(self.kind));
        let mut attempt = 0_u64;
        loop {
            let seed = format!("scim {source} {} {attempt} {identity}", self.kind.noun());
            let seed = mutate!(ScimIdDependsOnNode, seed, { format!("{seed} {}", state.identity.node) });
            let sub = Sub::for_upstream_user(&state.config.cluster, &seed, None);
            let id = sub.to_string();
            if state.scim_marks(ScimFact::Attribute(self.kind, ScimLookup::Id), source, &id).is_empty()
                && !state.has_scim_mark(&ScimFact::Retired.id(source, &id, ""))
            {
                return sub;
            }
            attempt += 1;
        }
    }

    /// Stores a record, and applies the rest of the request.
    fn store(&mut self, key: &str, [old, new]: [&ScimRecord; 2], input: &ScimInput) -> StepResult {
        if old != new {
            let (id, entries) = (new.cell_id(self.kind, key), new.index_ids(self.kind, key));
            let (record, previous) = match old.id.is_empty() {
                true => (Some(Change::put(id, new)?), BTreeSet::new()),
                false => (Change::edit(&self.state, &id, new)?, old.index_ids(self.kind, key)),
            };
            let removed = previous.difference(&entries).map(|id| Change::remove::<ScimMark>(id));
            let added = entries.difference(&previous).cloned().map(Change::scim_mark);
            self.write(record.into_iter().chain(removed).chain(added).collect());
        }
        match (self.kind, input.active) {
            (Namespace::Users, Some(active)) => self.set_active(key, new, active)?,
            (Namespace::Users, None) => {}
            (Namespace::Groups, _) => self.edit_members(key, &input.members)?,
        }
        Ok(())
    }

    /// Returns the resulting resource, with the changes.
    fn finish(self, id: &str) -> DecisionResult<ScimResource> {
        Ok((read(&self.state, &self.source.name, self.kind, id)?, self.changes))
    }
}

/// The start of a name, short enough to leave room for a suffix.
fn name_stem(name: &str) -> &str {
    const MAX_STEM_BYTES: usize = 80;
    name[..name.floor_char_boundary(MAX_STEM_BYTES)].trim_end()
}

/// Refuses a request unless the resource arrives with the changes that the reachable peers have.
fn ask_peers(state: &View, id: &str, refusal: Refusal) -> EarlyExit<Refusal> {
    match Sub::parse(id) {
        Some(id) => EarlyExit::Missing(state.newer_lookup(DataKey::Identity(id.to_string())), refusal),
        None => refusal.into(),
    }
}

fn not_found(state: &View, kind: Namespace, id: &str) -> EarlyExit<Refusal> {
    ask_peers(state, id, Refusal::not_found(kind.noun(), id))
}

fn read(state: &View, source: &str, kind: Namespace, id: &str) -> StepResult<ScimResource> {
    state.scim_resource(source, kind, id).ok_or_else(|| not_found(state, kind, id))
}

fn audit_details(before: &View, source: &str, kind: Namespace, id: &str) -> AuditDetails {
    let copies = before.scim_matches(source, kind, ScimLookup::Id, id);
    let name = copies.first().map(|(key, _)| ("name", before.current_name(kind, key)));
    let fields = [("source", source), ("kind", kind.noun())].into_iter().chain(name);
    fields.map(|(field, value)| (field.to_owned(), json!(value))).collect_tree()
}

/// The changes that end the claims of sources to a user or a group that is being deleted, or whose key is reused.
pub(super) fn forget_resource(state: &View, kind: Namespace, key: &str) -> Vec<Change> {
    let mut changes = Vec::new();
    if kind == Namespace::Users {
        changes.extend(clear_leaver_marks(state, key));
    }
    for record in state.stored_scim_records(kind, key) {
        changes.push(Change::remove::<ScimRecord>(&record.cell_id(kind, key)));
        // A leftover record may belong to a resource that exists under another key.
        if state.scim_record(kind, key) != Some(record) {
            continue;
        }
        let (source, id) = (record.source.as_str(), record.id.as_str());
        let mut marks = record.index_ids(kind, key);
        if kind == Namespace::Users {
            marks.insert(ScimMark::disabling_id(key));
            // A sign-in would otherwise create a new user, whom the source could not deactivate.
            changes.extend(deletion_mark(record).map(Change::scim_mark));
            changes.push(Change::scim_mark(name_mark(record, key)));
            changes.extend(orphan_mark(state, record).map(Change::scim_mark));
        }
        changes.extend(marks.iter().map(|mark| Change::remove::<ScimMark>(mark)));
        changes.push(Change::scim_mark(ScimFact::Retired.id(source, id, "")));
    }
    changes
}

/// The changes that give a duplicate's resource to a user, unless that user is its twin and has it already.
pub(super) fn move_resource(state: &View, duplicate: &str, user: &str) -> Result<Vec<Change>, Refusal> {
    let kind = Namespace::Users;
    let record = state.scim_record(kind, duplicate).ok_or_else(|| Refusal::not_found("user", duplicate))?;
    let mut changes = Vec::new();

    if state.scim_record(kind, user).is_none_or(|own| own.id != record.id) {
        // A removed source may have managed the user.
        changes.extend(forget_resource(state, kind, user));
        let moved = ScimRecord { sub: state.get::<Sub>(user).copied(), ..record.clone() };
        changes.push(Change::put(moved.cell_id(kind, user), &moved)?);
        changes.extend(moved.index_ids(kind, user).into_iter().map(Change::scim_mark));
    }

    changes.push(Change::remove::<ScimRecord>(&record.cell_id(kind, duplicate)));
    changes.extend(record.index_ids(kind, duplicate).iter().map(|id| Change::remove::<ScimMark>(id)));
    Ok(changes)
}

/// The changes that end the alarms about a user whom a source could not deactivate.
pub(super) fn clear_leaver_marks(state: &View, user: &str) -> Vec<Change> {
    let facts = [ScimFact::Leaver, ScimFact::Orphan];
    let certain =
        state.scim_source_names().flat_map(|source| facts.map(|fact| state.local_user_mark(fact, source, user)));
    let possible = state.recorded_possible_leavers().filter(|leaver| leaver.user == user);
    let marks = certain.flatten().chain(possible.map(|leaver| leaver.mark_id()));
    marks.filter_map(|mark| Change::remove_if_present::<ScimMark>(state, &mark)).collect()
}

/// The mark for the local user who is the same person as this provisioned user, if there is one.
fn orphan_mark(state: &View, user: &ScimRecord) -> Option<String> {
    let local = state.linked_user(&state.scim_source(&user.source)?, user)?;
    state.local_user_mark(ScimFact::Orphan, &user.source, local)
}

/// The mark that lets a source give a deleted user's name to the same person again.
fn name_mark(user: &ScimRecord, name: &str) -> String {
    ScimFact::Named.id(&user.source, &format!("{}\n{name}", user.identity(Namespace::Users)), "")
}

fn deletion_mark(user: &ScimRecord) -> Option<String> {
    Some(ScimFact::Deleted.id(&user.source, &user.external_id()?, ""))
}

impl Decision for CreateScimResource {
    type Value = ScimResource;
    type Fault = Refusal;

    const NAME: &'static str = "scim_create";

    fn subject(&self) -> String {
        let name = self.input.attributes.get(ScimRecord::name_attribute(self.kind)).and_then(|name| name.as_str());
        name.map(str::trim).filter(|name| check_name("name", name).is_ok()).unwrap_or_default().to_owned()
    }

    fn details(&self, before: &View) -> AuditDetails {
        audit_details(before, &self.source, self.kind, "")
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<ScimResource> {
        let mut transaction = Transaction::begin(on, &self.source, self.kind)?;
        let absent = ScimRecord { source: self.source.clone(), ..ScimRecord::default() };
        let (mut record, mut input) = (absent.with_attributes(&self.input.attributes)?, self.input.clone());
        let id = transaction.derive_id(&record);
        record.id = id.to_string();
        transaction.check_unique(&absent, &record)?;
        let key = match self.kind {
            Namespace::Users => transaction.create_user(&mut record, id)?,
            Namespace::Groups => transaction.create_group(&record)?,
        };
        // A user whom an administrator has disabled is provisioned all the same, and reported as inactive.
        input.active = (!transaction.state.is_disabled_locally(&key)).then_some(input.active != Some(false));
        transaction.store(&key, [&absent, &record], &input)?;
        transaction.finish(&record.id)
    }
}

impl Decision for UpdateScimResource {
    type Value = ScimResource;
    type Fault = Refusal;

    const NAME: &'static str = "scim_update";

    fn subject(&self) -> String {
        Sub::parse(&self.id).map(|id| id.to_string()).unwrap_or_default()
    }

    fn details(&self, before: &View) -> AuditDetails {
        audit_details(before, &self.source, self.kind, &self.id)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<ScimResource> {
        let mut transaction = Transaction::begin(on, &self.source, self.kind)?;
        let twins = transaction.open(&self.id)?;
        let input = (self.edit)(&transaction.state, &read(&transaction.state, &self.source, self.kind, &self.id)?)?;

        for (key, old) in twins {
            let new = old.with_attributes(&input.attributes)?;
            transaction.check_unique(old, &new)?;
            match self.kind {
                Namespace::Users => transaction.update_user(key, old, &new)?,
                Namespace::Groups => transaction.rename_group(key, old, &new)?,
            }
            transaction.store(key, [old, &new], &input)?;
        }
        transaction.finish(&self.id)
    }
}

impl Decision for DeleteScimResource {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "scim_delete";

    fn subject(&self) -> String {
        Sub::parse(&self.id).map(|id| id.to_string()).unwrap_or_default()
    }

    fn details(&self, before: &View) -> AuditDetails {
        audit_details(before, &self.source, self.kind, &self.id)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let mut transaction = Transaction::begin(on, &self.source, self.kind)?;
        for (key, record) in transaction.open(&self.id)? {
            transaction.write(transaction.deletion(key)?);
            if self.kind == Namespace::Users {
                transaction.record_predecessor(key, record);
                transaction.set_unprovisioned_active(record, false)?;
            }
        }
        Ok(((), transaction.changes))
    }
}

impl Decision for ReadScimResource {
    type Value = ScimResource;
    type Fault = Refusal;

    const NAME: &'static str = "scim_read";

    fn is_audited(_: &Result<ScimResource, Refusal>) -> bool {
        false
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<ScimResource> {
        Ok((read(on.state, &self.source, self.kind, &self.id)?, Vec::new()))
    }
}

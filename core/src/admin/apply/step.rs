//! Computes how a declarative configuration changes one object: its ownership, the action to take, and the checks
//! that apply to every kind of object.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use super::draft::{Draft, DraftResult, without_fields};
use super::objects::{self, current_fields, object_identity};
use super::scopes::{apply_scope, scope_collection};
use super::{
    Action, ApplyRun, DENIED_APPS_FIELD, DesiredObject, FieldChange, Fields, PlanStep, apps, settings, users,
};
use crate::admin::authorize::caller_permissions;
use crate::admin::roles::check_administrator_remains;
use crate::admin::{DeleteClient, DeleteGroup, DeleteUser, RemoveItem};
use crate::compact::CollectTree;
use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::login::mapped_changes::derive_mapped_changes;
use crate::request::{Actor, Change, Context, Refusal};
use crate::state::{Client, CollectionValue, Membership, ObjectKind, Ownership, SectionName, View, status};

type Owners = BTreeMap<String, Ownership>;
type StepEffect = (Action, Vec<FieldChange>);

const NO_EFFECT: StepEffect = (Action::None, Vec::new());
/// The identity in the second record of a renamed object, which is stored under the name that the files use. Deleting
/// the object frees that name, and the record then keeps the files from creating the object again. No object has this
/// identity, so the record confers no ownership.
const RENAMED_PLACEHOLDER_IDENTITY: &str = "listed name";

/// Returns the step, the state after it, and its changes.
pub(super) fn compute_step(
    on: &Context<'_>,
    run: &ApplyRun,
    object: &DesiredObject,
    is_plan: bool,
) -> DraftResult<(PlanStep, View, Vec<Change>)> {
    let (kind, key) = (object.kind, objects::object_key(on.state, object.kind, &object.name));
    let identity = object_identity(on.state, kind, &key);
    let owners = identity.as_ref().map(|identity| on.state.owners(kind, &key, identity)).unwrap_or_default();
    let own_record = owners.get(&run.configuration);
    let mut draft = Draft {
        on,
        run,
        object,
        key: &key,
        is_plan,
        is_foreign: identity.is_some() && own_record.is_none(),
        state: on.state.clone(),
        changes: Vec::new(),
        record: own_record.cloned().unwrap_or_default(),
        new_secrets: Vec::new(),
        notes: Vec::new(),
    };
    let fields = object
        .fields
        .as_ref()
        .map(|it| without_fields(it, if kind == ObjectKind::User { &[DENIED_APPS_FIELD] } else { &[] }));
    let (action, mut changes) = match &fields {
        _ if is_suspended_by_conflict(on.state, kind, &key) && (fields.is_some() || !run.delete) => {
            draft.add_note("suspended", "");
            NO_EFFECT
        }
        Some(fields) if identity.is_some() => draft.update(fields, &owners)?,
        Some(fields) => draft.create(fields)?,
        None if own_record.is_some() => draft.remove(&owners)?,
        None => NO_EFFECT,
    };
    if kind == ObjectKind::User && (action == Action::Create || !changes.is_empty()) {
        changes.extend(users::write_app_denials_early(&mut draft)?);
    }
    let role_changes = draft.follow_group_mappings()?;
    draft.check_caller_keeps_access()?;
    check_administrator_remains("lockout", on.state, &draft.state)?;
    draft.check_token_permissions(&draft.changes)?;
    let digest = digest_step(kind, &key, identity.as_deref(), action, &[&changes[..], &role_changes].concat());
    let step = PlanStep { kind, name: key.clone(), action, changes, notes: draft.notes, digest };
    Ok((step, draft.state, draft.changes))
}

fn digest_step(
    kind: ObjectKind,
    key: &str,
    identity: Option<&str>,
    action: Action,
    changes: &[FieldChange],
) -> String {
    let field_changes: Vec<Json> =
        changes.iter().map(|change| json!([change.field, change.from, change.to])).collect();
    let hash = blake3::hash(json!([kind.name(), key, identity, field_changes]).to_string().as_bytes());
    format!("{}:{}", action.name(), &hash.to_hex()[..32])
}

/// Whether the step with this digest deletes a group together with its members. Unlike [`compute_step`], this does not
/// read the members.
pub(super) fn deletes_group_with_members(state: &View, run: &ApplyRun, key: &str, digest: &str) -> bool {
    let identity = object_identity(state, ObjectKind::Group, key);
    run.delete
        && run.overwrite
        && objects::managed_by(state, ObjectKind::Group, key) == [run.configuration.as_str()]
        && digest == digest_step(ObjectKind::Group, key, identity.as_deref(), Action::Delete, &[])
}

/// Whether concurrent edits have suspended an object. Any write would end the suspension with one side's grants.
fn is_suspended_by_conflict(state: &View, kind: ObjectKind, key: &str) -> bool {
    match kind {
        ObjectKind::App => state.is_suspended(Client::COLLECTION, key),
        ObjectKind::Settings => {
            SectionName::parse(key).is_some_and(|name| state.section(&name).is_some_and(|it| it.is_suspended))
        }
        ObjectKind::Scope | ObjectKind::Group | ObjectKind::User => false,
    }
}

impl Draft<'_> {
    pub(super) fn ownership_id(&self) -> String {
        Ownership::id(self.object.kind, self.key, &self.run.configuration)
    }

    fn create(&mut self, fields: &Fields) -> DraftResult<StepEffect> {
        // Deleting with a configuration removes its record, and marks the status of an app.
        let has_record = self.state.value(Ownership::COLLECTION, &self.ownership_id()).is_some();
        let is_deleted_app = self.object.kind == ObjectKind::App && self.state.is_denied(status::CLIENTS, self.key);
        if (has_record && !self.should_overwrite())
            || (is_deleted_app && !self.may_lift_restriction(status::CLIENTS, self.key))
        {
            self.add_note("deleted", "");
            return Ok(NO_EFFECT);
        }
        self.set_fields(fields, None)?;
        // Settings that equal the defaults are not stored.
        if object_identity(&self.state, self.object.kind, self.key).is_none() {
            self.reset();
            return Ok(NO_EFFECT);
        }
        self.take_ownership()?;
        self.new_secrets = self.object.secrets.keys().cloned().collect();
        Ok((Action::Create, self.diff_fields(&Fields::new(), fields)))
    }

    fn update(&mut self, fields: &Fields, owners: &Owners) -> DraftResult<StepEffect> {
        let before = current_fields(&self.state, self.object.kind, self.key).unwrap_or_default();
        let recorded = self.record.clone();
        self.record.listed_as =
            Some(objects::new_object_key(self.object.kind, &self.object.name)).filter(|it| it != self.key);
        self.set_fields(fields, Some(&before))?;
        let changes = self.changes_since(&before);
        if changes.is_empty() {
            self.reset();
        }
        // A token that may not update the applied value can still make the changes that need no grant.
        if self.record.applied != recorded.applied
            && self.check_token_permissions(&[Change::put(self.ownership_id(), &self.record)?]).is_err()
        {
            self.record.applied.clone_from(&recorded.applied);
        }
        if !self.is_foreign {
            if self.record == recorded && changes.is_empty() {
                return Ok(NO_EFFECT);
            }
            self.store_ownership()?;
            return Ok((if changes.is_empty() { Action::Record } else { Action::Update }, changes));
        }
        if self.run.adopts_object(owners) {
            self.take_ownership()?;
            return Ok((Action::Adopt, changes));
        }
        // The files may name an object that they do not own, provided that it already matches.
        let Some(FieldChange { field, .. }) = changes.into_iter().next() else { return Ok(NO_EFFECT) };
        let problem = match owners.keys().next() {
            Some(owner) => format!(
                "differs from the existing value, and the configuration {owner} owns this object: change it there, or \
                 take it over with --adopt --overwrite"
            ),
            None => {
                "differs from the existing value, and this configuration did not create this object: use --adopt \
                     to manage it"
                    .to_owned()
            }
        };
        Err(Invalid::new(field, problem).into())
    }

    fn set_fields(&mut self, fields: &Fields, before: Option<&Fields>) -> DraftResult {
        let kind = self.object.kind;
        let secrets: &[&str] = match kind {
            ObjectKind::User => &["password", "password_hash"],
            ObjectKind::App => &["client_secret"],
            ObjectKind::Settings => return settings::apply_section(self, fields),
            ObjectKind::Scope | ObjectKind::Group => &[],
        };
        if let Some(key) = self.object.secrets.keys().find(|key| !secrets.contains(&key.as_str())) {
            return Err(Invalid::new(key.clone(), "unknown field; check the spelling of its name").into());
        }
        self.object.checked.clone()?;
        match kind {
            ObjectKind::User => users::apply_user(self, fields, before),
            ObjectKind::App => apps::apply_app(self, fields),
            ObjectKind::Group => users::apply_group(self, fields, before),
            _ => apply_scope(self, fields, before),
        }
    }

    fn remove(&mut self, owners: &Owners) -> DraftResult<StepEffect> {
        let (kind, name) = (self.object.kind, self.key.to_owned());
        // Another configuration still manages the object, so only this one's ownership ends.
        if owners.len() > 1 {
            self.write(Change::remove::<Ownership>(&self.ownership_id()))?;
            return Ok((Action::Release, Vec::new()));
        }
        if !self.run.delete {
            let before = current_fields(&self.state, kind, self.key).unwrap_or_default();
            match kind {
                ObjectKind::User => users::set_disabled(self, true)?,
                ObjectKind::App => apps::disable_app(self)?,
                ObjectKind::Settings => settings::disable_section(self)?,
                ObjectKind::Scope | ObjectKind::Group => self.add_note("not_deleted", ""),
            }
            let action = if self.changes.is_empty() { Action::None } else { Action::Disable };
            return Ok((action, self.changes_since(&before)));
        }
        let is_restricted = match kind {
            ObjectKind::User => users::is_restricted_by_administrator(self),
            kind => kind == ObjectKind::App && apps::is_restricted_by_administrator(self),
        };
        match kind {
            ObjectKind::Scope => self.decide(&RemoveItem { kind: scope_collection(), id: name })?,
            // The remaining memberships belong to administrators or to other configurations.
            ObjectKind::Group
                if !self.should_overwrite() && self.state.members_after(self.key, "").next().is_some() =>
            {
                self.add_note("has_members", "");
                return Ok(NO_EFFECT);
            }
            ObjectKind::Group => self.decide(&DeleteGroup { name })?,
            ObjectKind::Settings => settings::remove_section(self)?,
            ObjectKind::User => self.decide(&DeleteUser { name })?,
            ObjectKind::App => {
                // The app's provisioning section ends with it, so the files may create both again.
                let section = SectionName::Provisioning(name.clone()).to_string();
                let records = Change::disown(&self.state, ObjectKind::Settings, &section);
                self.decide(&DeleteClient { id: name })?;
                records.into_iter().try_for_each(|change| self.write(change))?;
            }
        }
        // A remaining record keeps the files from creating the object again, which would lift the restriction.
        if !is_restricted || self.should_overwrite() {
            self.store_ownership()?;
        }
        Ok((Action::Delete, Vec::new()))
    }

    fn take_ownership(&mut self) -> DraftResult {
        if let Some(excess @ 1..) = self.ownership_id().len().checked_sub(MAX_ID_BYTES) {
            let count = self.key.len().saturating_sub(excess);
            return Err(Invalid::new("name", format!("must be at most {count} characters long")).into());
        }
        let mut former = Change::disown(&self.state, self.object.kind, self.key).into_iter();
        former.try_for_each(|change| self.write(change))?;
        self.store_ownership()
    }

    /// Writes the ownership records, or removes them if the object no longer exists.
    pub(super) fn store_ownership(&mut self) -> DraftResult {
        let (kind, run, before) = (self.object.kind, self.run, self.on.state);
        let identity = object_identity(&self.state, kind, self.key);
        // A missing value would identify the record as that of an older build.
        self.record.applied.get_or_insert_default();
        let id_of = |name: &str| Ownership::id(kind, name, &run.configuration);
        let former = ownership_id_by_listed_name(before, kind, self.key, &run.configuration);
        let listed = self.record.listed_as.as_deref().filter(|_| identity.is_some()).map(id_of);
        if let Some(id) = former.filter(|id| Some(id) != listed.as_ref()) {
            self.write(Change::remove::<Ownership>(&id))?;
        }
        if let Some(id) = listed {
            // With the same grants, this record is guarded like the first one.
            let granted = &self.record.granted | &self.record.withdrawn;
            let record =
                Ownership { identity: RENAMED_PLACEHOLDER_IDENTITY.to_owned(), granted, ..Ownership::default() };
            self.write(Change::put(id, &record)?)?;
        }
        self.write(match identity {
            Some(identity) => Change::put(self.ownership_id(), &Ownership { identity, ..self.record.clone() })?,
            None => Change::remove::<Ownership>(&self.ownership_id()),
        })
    }

    fn changes_since(&self, before: &Fields) -> Vec<FieldChange> {
        if self.changes.is_empty() {
            return Vec::new();
        }
        let (kind, key) = (self.object.kind, self.key);
        let mut changes = self.diff_fields(before, &current_fields(&self.state, kind, key).unwrap_or_default());
        if kind == ObjectKind::User && self.on.state.is_disabled_by_scim(key) && self.state.is_disabled_locally(key) {
            changes.push(FieldChange { field: "disabled".to_owned(), from: json!("by SCIM"), to: json!(true) });
        }
        changes
    }

    fn diff_fields(&self, before: &Fields, after: &Fields) -> Vec<FieldChange> {
        let mut fields: BTreeSet<&String> = before.keys().chain(after.keys()).collect_tree();
        fields.retain(|field| before.get(*field) != after.get(*field));
        fields.extend(&self.new_secrets);
        let change = |field: &String| {
            let [from, to] = [before, after].map(|fields| fields.get(field).cloned().unwrap_or_default());
            FieldChange { field: field.clone(), from, to }
        };
        fields.into_iter().map(change).collect()
    }

    /// Makes the changes that follow through group mappings, and notes those that affect a role. Returns them for the
    /// digest, so that a step cannot change a role that its plan did not show.
    fn follow_group_mappings(&mut self) -> DraftResult<Vec<FieldChange>> {
        let mut roles = Vec::new();
        for change in derive_mapped_changes(self.on.state, &self.changes) {
            let cell = change.cell().filter(|cell| cell.collection == Membership::COLLECTION);
            let joins = matches!(change, Change::Put(..));
            if let Some((user, group)) = cell.and_then(|cell| Membership::parse(&cell.id))
                && self.state.confers_role(group)
                && self.on.state.is_member(user, group) != joins
            {
                self.add_note(if joins { "role_granted" } else { "role_withdrawn" }, user);
                roles.push(FieldChange { field: Membership::id(user, group), from: json!(!joins), to: json!(joins) });
            }
            self.write(change)?;
        }
        Ok(roles)
    }

    /// Refuses a step that removes the caller's own access.
    fn check_caller_keeps_access(&self) -> Result<(), Invalid> {
        let administers =
            |state: &View, name: &str| state.is_admin(name) && state.user(name).is_some_and(|user| !user.is_disabled);
        let is_demoted = |name: &str| administers(self.on.state, name) && !administers(&self.state, name);
        if self.run.can_write() && self.run.actor.user().is_some_and(is_demoted) {
            let problem = "this change would lock out the administrator who applies it, or who owns the API token: \
                           apply it as another administrator";
            return Err(Invalid::new("lockout", problem));
        }
        Ok(())
    }

    /// Lets a plan report a missing grant before anything is written.
    fn check_token_permissions(&self, changes: &[Change]) -> Result<(), Refusal> {
        let Actor::ApiToken(token) = &self.run.actor else { return Ok(()) };
        // A read-only token plans on behalf of another caller, whose grants are unknown here.
        if !self.run.can_write() {
            return Ok(());
        }
        let needed = caller_permissions(self.on.state, changes, &[]);
        needed.into_iter().try_for_each(|permission| token.check(permission)).map_err(Refusal::Forbidden)
    }
}

/// The ID of the second record of a renamed object, if it has one.
pub(super) fn ownership_id_by_listed_name(
    state: &View,
    kind: ObjectKind,
    key: &str,
    configuration: &str,
) -> Option<String> {
    let record = state.get::<Ownership>(&Ownership::id(kind, key, configuration))?;
    let id = Ownership::id(kind, record.listed_as.as_deref()?, configuration);
    state.get::<Ownership>(&id).is_some_and(|it| it.identity == RENAMED_PLACEHOLDER_IDENTITY).then_some(id)
}

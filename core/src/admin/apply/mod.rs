//! Declarative configuration: plans and applies the difference between a named configuration and the cluster.
//!
//! A step runs the ordinary administrative decisions on a copy of the state, and compares the object before and after.
//! A plan is the sequence of all steps. To apply a step, the replica computes it again on its newest state, and writes
//! it only if it still has the digest that the plan showed.

mod apps;
mod draft;
mod objects;
mod plan;
mod release;
mod scopes;
mod settings;
mod step;
mod users;

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};
use zeroize::Zeroizing;

pub use objects::{export_objects, managed_by};
pub use plan::plan;
pub use release::{ReleaseObjects, ReleaseSelection};

use super::{PrepareGroupDeletion, SectionUpdate};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::{Actor, AuditDetails, Context, Decision, DecisionResult, Refusal};
use crate::state::{ObjectKind, Ownership, Permission, View};

/// The maximum number of objects in one configuration.
pub const MAX_OBJECTS: usize = 50_000;
/// The maximum number of steps in one write.
pub const MAX_BATCH_STEPS: usize = 100;
/// The number of problems after which planning stops.
pub const MAX_PROBLEMS: usize = 100;
/// The longest name of a configuration, in bytes.
const MAX_NAME_BYTES: usize = 64;

/// A field of a user that lists the apps whose `denied` names the user. The user's step writes these denials, so that
/// the user has no access while the apps' steps are pending, or if the run is interrupted before them.
pub const DENIED_APPS_FIELD: &str = "denied_at";

/// The fields of an object, as the files state them.
pub type Fields = Map<String, Json>;

/// One run of a configuration, and what it is allowed to do.
#[derive(Clone, Debug)]
pub struct ApplyRun {
    /// The name of the configuration.
    pub configuration: String,
    /// The caller.
    pub actor: Actor,
    /// Take ownership of existing objects that the files name.
    pub adopt: bool,
    /// Delete the objects that the files no longer name, instead of disabling them.
    pub delete: bool,
    /// Reverse the changes of administrators.
    pub overwrite: bool,
    /// Confirms that a changed directory or provider has the same users.
    pub same_users: bool,
}

/// The desired state of one object.
pub struct DesiredObject {
    /// Its kind.
    pub kind: ObjectKind,
    /// Its name. A renamed user or group is found by any of its names.
    pub name: String,
    /// Its fields without secrets; `None` if the files no longer name it.
    pub fields: Option<Fields>,
    /// Its secrets. A plan does not compare those without a value.
    pub secrets: BTreeMap<String, Option<Zeroizing<String>>>,
    /// The result of the checks that only the node can make, with the validated settings if the object is a section.
    pub checked: Result<Option<SectionUpdate>, Invalid>,
}

/// What a step does to its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing is written.
    None,
    /// The object already matches, and only the record of what the files state is updated.
    Record,
    /// The object is created.
    Create,
    /// The configuration takes ownership of an existing object, and updates it.
    Adopt,
    /// The object is updated.
    Update,
    /// The files no longer name the object, so it is disabled.
    Disable,
    /// The files no longer name the object, so it is deleted.
    Delete,
    /// The files no longer name the object, so it is left to its other owner.
    Release,
}

/// The change of one field. Both values are null for a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldChange {
    /// The name of the field.
    pub field: String,
    /// The value before the step; null if the field is not set.
    pub from: Json,
    /// The value after the step.
    pub to: Json,
}

/// The effect of a run on one object.
#[derive(Clone, Debug)]
pub struct PlanStep {
    /// The kind of the object.
    pub kind: ObjectKind,
    /// Its key.
    pub name: String,
    /// What happens to it.
    pub action: Action,
    /// The fields that change.
    pub changes: Vec<FieldChange>,
    /// Where the result differs from the files: a stable code, and the group, user or secret concerned, if any.
    pub notes: Vec<(&'static str, String)>,
    /// Identifies the object, the action and the changes. It does not depend on any secret.
    pub digest: String,
}

/// A reason why a configuration cannot be applied.
#[derive(Clone, Debug)]
pub struct ApplyProblem {
    /// The position of the object in the configuration; `None` if the files no longer name it.
    pub index: Option<usize>,
    /// The kind of the object.
    pub kind: ObjectKind,
    /// Its name.
    pub name: String,
    /// What is wrong.
    pub refusal: Refusal,
}

/// Everything that a run would do.
#[derive(Debug, Default)]
pub struct Plan {
    /// The steps that write something or have notes, in order, each with the position of its object.
    pub steps: Vec<(Option<usize>, PlanStep)>,
    /// The plan must not be applied unless this is empty.
    pub problems: Vec<ApplyProblem>,
    /// The kinds of which so many objects would be disabled or deleted that the caller has to confirm it, each with
    /// that number and the number of objects that the configuration owns.
    pub mass_removals: Vec<(ObjectKind, usize, usize)>,
}

/// Applies consecutive steps of a plan in one write, or none of them.
pub struct ApplySteps {
    /// The run that was planned.
    pub run: ApplyRun,
    /// The objects, each with the digest of its step in the plan.
    pub steps: Vec<(DesiredObject, String)>,
}

/// A [`PrepareGroupDeletion`] for a step of a plan. It is refused once the step no longer matches the plan.
#[derive(Clone, Debug)]
pub struct PreparePlannedGroupDeletion {
    run: ApplyRun,
    key: String,
    digest: String,
    batch: PrepareGroupDeletion,
}

impl Action {
    /// The name in the admin API and the audit log.
    pub fn name(self) -> &'static str {
        match self {
            Action::None => "none",
            Action::Record => "record",
            Action::Create => "create",
            Action::Adopt => "adopt",
            Action::Update => "update",
            Action::Disable => "disable",
            Action::Delete => "delete",
            Action::Release => "release",
        }
    }
}

impl DesiredObject {
    /// An object without secrets, which needs no checks by the node.
    pub fn new(kind: ObjectKind, name: &str, fields: Option<Fields>) -> DesiredObject {
        DesiredObject { kind, name: name.to_owned(), fields, secrets: BTreeMap::new(), checked: Ok(None) }
    }
}

impl ApplyRun {
    /// Checks the name of a configuration.
    ///
    /// # Errors
    /// If the name is empty, too long, or has other characters than the error lists.
    pub fn check_name(name: &str) -> Result<(), Invalid> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_.".contains(&byte);
        if (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(is_plain) {
            return Ok(());
        }
        let problem =
            format!("must be 1 to {MAX_NAME_BYTES} lowercase letters, digits, hyphens, underscores or periods");
        Err(Invalid::new("name", problem))
    }

    /// Whether the run takes over an object that has these other owners.
    fn adopts_object(&self, owners: &BTreeMap<String, Ownership>) -> bool {
        self.adopt && (owners.is_empty() || self.overwrite)
    }

    /// Whether the caller can apply a plan. A read-only token plans on behalf of another caller.
    fn can_write(&self) -> bool {
        !matches!(&self.actor, Actor::ApiToken(token) if token.check(Permission::Change).is_err())
    }
}

impl ApplySteps {
    /// The field of the refusal for a step that differs from the plan.
    pub const OUTDATED: &str = "digest";

    /// If the only step deletes a large group, returns the request that should precede this one, and how many times.
    /// Several steps are never split, because they apply together or not at all.
    pub fn split_group_deletion(&self, state: &View) -> Option<(PreparePlannedGroupDeletion, usize)> {
        let [(DesiredObject { kind: ObjectKind::Group, name, fields: None, .. }, digest)] = self.steps.as_slice()
        else {
            return None;
        };
        let key = objects::object_key(state, ObjectKind::Group, name);
        let count = PrepareGroupDeletion::count_batches(state, &key);
        if count == 0 || !step::deletes_group_with_members(state, &self.run, &key, digest) {
            return None;
        }
        let batch = PrepareGroupDeletion::new(state, &key);
        Some((PreparePlannedGroupDeletion { run: self.run.clone(), key, digest: digest.clone(), batch }, count))
    }
}

fn refuse_outdated_step(name: &str) -> Refusal {
    let problem = format!("{name:?} has changed since the plan was made: run the command again");
    Refusal::invalid(ApplySteps::OUTDATED, problem)
}

impl Decision for PreparePlannedGroupDeletion {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = PrepareGroupDeletion::NAME;

    fn subject(&self) -> String {
        self.batch.subject()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.batch.details(before)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        if !step::deletes_group_with_members(on.state, &self.run, &self.key, &self.digest) {
            return Err(refuse_outdated_step(&self.key).into());
        }
        self.batch.evaluate(on)
    }
}

impl Decision for ApplySteps {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "apply_configuration";

    fn subject(&self) -> String {
        self.run.configuration.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let describe = |(object, digest): &(DesiredObject, String)| {
            // A step's digest starts with the name of its action.
            format!("{} {} {}", digest.split(':').next().unwrap_or_default(), object.kind.name(), object.name)
        };
        [("steps".to_owned(), json!(self.steps.iter().map(describe).collect::<Vec<_>>()))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        ApplyRun::check_name(&self.run.configuration)?;
        // A request receives only one password hash from the node.
        let passwords = self.steps.iter().filter(|(object, _)| users::has_password(object)).count();
        if self.steps.len() > MAX_BATCH_STEPS || passwords > 1 {
            let problem = format!("send at most {MAX_BATCH_STEPS} steps, and at most one user with a password");
            return Err(Refusal::invalid("steps", problem).into());
        }
        let (mut state, mut changes) = (on.state.clone(), Vec::new());
        for (object, digest) in &self.steps {
            let (step, after, written) =
                step::compute_step(&Context { state: &state, ..*on }, &self.run, object, false)?;
            if step.digest != *digest {
                return Err(refuse_outdated_step(&object.name).into());
            }
            state = after;
            changes.extend(written);
        }
        Ok(((), changes))
    }
}

//! Declarative configuration, `/api/admin/configuration`: export, plan, apply and release.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::error::ErrorReason;

/// The path of the export, and the prefix of the other routes.
pub const PATH: &str = "/api/admin/configuration";
/// The largest request body.
pub const MAX_BODY_BYTES: usize = 16 << 20;

/// The desired state of a user, group, scope, app or settings section.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigurationObject {
    /// `user`, `group`, `scope`, `app` or `settings`.
    pub kind: String,
    /// The username, group name, scope, client ID or section name.
    pub name: String,
    /// The fields, without secrets. Absent in a step for an object that the configuration no longer names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Map<String, Value>>,
    /// The secrets. A plan does not compare a secret whose value is `null`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Option<String>>")]
    pub secrets: BTreeMap<String, Option<Zeroizing<String>>>,
    /// In an export, the current name of a renamed user or group. Ignored in requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_name: Option<String>,
}

/// The objects that a configuration can manage, without secrets.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct ConfigurationExport {
    /// The objects, ordered by kind and name.
    pub objects: Vec<ConfigurationObject>,
}

/// The query of an export.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct ExportQuery {
    /// Whether to leave out all users.
    #[serde(default)]
    pub no_users: bool,
}

/// What a run is allowed to do.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RunOptions {
    /// Take ownership of existing objects that the configuration names.
    pub adopt: bool,
    /// Delete the objects that the configuration no longer names, instead of disabling them.
    pub delete: bool,
    /// Reverse the changes of administrators.
    pub overwrite: bool,
    /// Confirms that a changed directory or provider has the same users.
    pub same_users: bool,
}

/// A request for a plan. It changes nothing.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlanBody {
    /// The name of the configuration.
    pub name: String,
    /// What the run is allowed to do.
    #[serde(default)]
    pub options: RunOptions,
    /// All objects of the configuration.
    pub objects: Vec<ConfigurationObject>,
}

/// Everything that a run would do.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConfigurationPlan {
    /// The steps, in the order in which they must be applied.
    pub steps: Vec<PlannedStep>,
    /// The plan must not be applied unless this is empty.
    pub problems: Vec<PlanProblem>,
    /// Removals that are so many that the caller should have them confirmed.
    pub mass_removals: Vec<MassRemoval>,
}

/// The effect of a run on one object.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlannedStep {
    /// The position of the object in the request; absent if the configuration no longer names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<usize>,
    /// The kind of the object.
    pub kind: String,
    /// Its name; the original one if it was renamed.
    pub name: String,
    /// `create`, `adopt`, `update`, `disable`, `delete` or `release`. The object does not change for `record`, which
    /// updates only the ownership record, or for `none`, which need not be applied.
    pub action: String,
    /// The fields that change, each with its value before and after the step. Both are `null` for a secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub changes: BTreeMap<String, Vec<Value>>,
    /// Where the result differs from the configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<StepNote>,
    /// The value to send when applying the step.
    pub digest: String,
}

/// A difference from the configuration that a step leaves in place.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StepNote {
    /// An administrator's change: `disabled`, `deleted`, `membership_removed`, `membership_added`, `access_removed`,
    /// `field_changed`, `replacement_kept`, `second_factor_required`, `denied` or `secret_rotated`. Otherwise
    /// `stricter_kept`, `current_kept`, `role_withheld`, `suspended`, `not_deleted`, `has_members`,
    /// `secret_generated`, `secrets_not_compared` or `overridden`. With `deletes_data`, the subject says how many
    /// backups or audit entries the step deletes. With `role_granted` and `role_withdrawn`, it is a user whose role
    /// changes through a group mapping.
    pub code: String,
    /// The group, user or secret concerned, if any.
    pub subject: String,
}

/// A reason why a configuration cannot be applied.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlanProblem {
    /// The position of the object in the request; absent if the configuration no longer names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<usize>,
    /// The kind of the object.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// What is wrong, after the name of the field if there is one.
    pub message: String,
    /// The ID, arguments and field of `message`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<ErrorReason>,
    /// The name of the group, user or scope that the object refers to, if that is what is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
}

/// How many objects of one kind a run would disable or delete.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MassRemoval {
    /// The kind of the objects.
    pub kind: String,
    /// The number that would be disabled or deleted.
    pub removed: usize,
    /// The number that the configuration owns.
    pub owned: usize,
}

/// Consecutive steps of a plan, which are applied in one write or not at all.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApplyBody {
    /// The name of the configuration.
    pub name: String,
    /// The options of the plan.
    #[serde(default)]
    pub options: RunOptions,
    /// At most 100 steps, with at most one user who has the secret `password`.
    pub steps: Vec<ApprovedStep>,
}

/// One step to apply.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApprovedStep {
    /// The object as it was planned, or only its kind and name if the step has no index.
    pub object: ConfigurationObject,
    /// The digest of the step in the plan.
    pub digest: String,
}

/// A request to end a configuration's ownership. The objects do not change.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBody {
    /// The name of the configuration.
    pub name: String,
    /// The object to release. If absent, all objects are released, up to 100 in each request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectName>,
}

/// Identifies an object that a configuration can manage.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectName {
    /// `user`, `group`, `scope`, `app` or `settings`.
    pub kind: String,
    /// The username, group name, scope, client ID or section name.
    pub name: String,
}

/// The result of a release.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReleasedObjects {
    /// The objects that the configuration no longer owns.
    pub released: Vec<ObjectName>,
    /// Whether the request must be repeated for further objects.
    pub has_more: bool,
}

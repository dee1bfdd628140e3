//! Administrative requests, with one module per kind of object. A CRUD collection needs no code here: its routes and
//! commands are derived from its entry in the collection table of [`crate::state`].

mod access;
pub mod account_recovery;
mod api_tokens;
mod app_deletion;
mod app_roles;
pub mod apply;
mod authorize;
mod bulk;
mod clients;
mod cluster_key;
mod conflicts;
mod crud;
mod default_scopes;
mod detachment;
mod duplicates;
mod explain_access;
mod factors;
mod failover;
mod groups;
mod hosts;
pub mod import;
mod invitations;
mod key_set;
mod keys;
pub mod leftovers;
mod logos;
mod members;
pub(crate) mod merged_users;
mod node_invitations;
mod nodes;
mod offboarding;
mod policies;
mod precondition;
mod recovery;
mod register;
mod rename;
mod roles;
pub mod scim;
mod sessions;
mod settings;
mod site_hosts;
mod user_merge;
mod user_status;
mod users;

pub use access::SetDenial;
pub use api_tokens::{
    API_TOKEN_PREFIX, ApiTokenFault, AuthenticateApiToken, CreateApiToken, CreateScimToken, CreatedApiToken,
    DEFAULT_TOKEN_LIFETIME, MAX_ACTIVE_TOKENS, MAX_INACTIVE_TOKENS, MAX_RECENTLY_EXPIRED_TOKENS, RevokeApiToken,
    TransferApiToken, api_token_id,
};
pub use app_roles::ROLE_ATTRIBUTE_PREFIX;
pub use authorize::{OnBehalfOf, Principal, RecheckOnBehalfOf, authorize};
pub use bulk::{BulkEdit, BulkStep, selected_user};
pub use clients::{
    ClientOptions, CreateClient, CreateClientWithOptions, DeleteClient, EditClient, NewClientCredentials,
    RotateSecret, new_client,
};
pub use cluster_key::{FoundCluster, KeyReplacement, ReplaceClusterKey};
pub use conflicts::ResolveConflict;
pub use crud::{PutItem, RemoveItem};
pub use duplicates::SeparateUser;
pub use explain_access::{AccessExplanation, ExplainAccess, SignInObstacle};
pub use factors::ResetFactors;
pub use failover::{ConfirmFailover, RecordFailoverDrill, RecordFailoverTest, WithdrawFailoverConfirmation};
pub use groups::{AddGroup, DeleteGroup, EditGroup, FinishGroupDeletion, PrepareGroupDeletion, SetMembership};
pub use hosts::{HostFault, JoinByHost};
pub use invitations::{
    CreateInvitation, INVITATION_PATH, InvitationFault, NewInvitation, ReadInvitation, RevokeInvitation,
    UseInvitation,
};
pub use keys::{RotateSigningKey, SetWrappingKey, WithdrawSigningKey};
pub use logos::{RemoveAppLogo, SetAppLogo};
pub use members::{
    Invitation, Invite, Join, Leave, LeaveOutcome, SubmitStatements, fingerprint, join_message, welcome_message,
};
pub use node_invitations::{ListedInvitation, RevokeNodeInvitation, node_invitations};
pub use nodes::{PeerInfo, PinPeer, SharedClusterSettings};
pub use offboarding::{CancelOffboarding, MAX_OFFBOARDINGS, OffboardUser, ScheduleOffboarding};
pub use policies::SetPolicies;
pub use precondition::{Conditional, EditTarget, Precondition, PreconditionFailed};
pub use recovery::{
    AcceptDatabase, ClearClone, CompleteReview, DuringBootstrap, MarkRolledBack, RecoveryReview, ResumeWithoutPeers,
    bootstrap_view,
};
pub use register::{ManageRegistration, Register, RegistrationAction};
pub use rename::{RenameGroup, RenameUser};
pub use roles::SetRoleGroups;
pub use sessions::{EndAppAccess, EndListedSession, EndOwnSessions, EndSession, EndSessions, RevokeEverything};
pub use settings::{RemoveSettings, SaveSettings, SectionUpdate};
pub use site_hosts::{ReleaseHost, shared_host_warnings};
pub use user_merge::MergeUsers;
pub use user_status::UserStatus;
pub(crate) use users::import_users;
pub use users::{AddUser, DeleteUser, EditUser, Password, SetDisabled, UpdateUser, import_users_file};

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::fault::Invalid;
use crate::state::{Collection, View, claims, schema_of, status};

/// The object kinds that can have custom claims.
const KINDS_WITH_CLAIMS: [&str; 2] = ["user", "group"];

/// Applies a JSON merge patch (RFC 7396) to a value. Omitted fields are unchanged, and `null` removes a field.
fn apply_patch<T>(kind: &'static str, value: &T, patch: &Value) -> Result<T, Invalid>
where
    T: Serialize + DeserializeOwned + JsonSchema,
{
    let json = serde_json::to_value(value).map_err(|problem| Invalid::new(kind, problem.to_string()))?;
    check_patch(&json, patch, schema_of::<T>)?;
    apply_json_patch(kind, json, patch)
}

/// Applies a patch to a value in JSON form. Unlike [`apply_patch`], this never generates a schema, which is slow.
fn apply_json_patch<T: DeserializeOwned>(kind: &'static str, mut json: Value, patch: &Value) -> Result<T, Invalid> {
    let stored = KINDS_WITH_CLAIMS.contains(&kind).then(|| claims::normalize_patch(patch, &json)).transpose()?;
    merge_patch(&mut json, stored.as_ref().unwrap_or(patch));
    serde_path_to_error::deserialize(json).map_err(|error| match error.path().to_string().as_str() {
        "." => Invalid::new(kind, error.into_inner().to_string()),
        path => Invalid::new(path.to_owned(), error.into_inner().to_string()),
    })
}

/// Refuses the parts of a patch that a merge would drop: removals in a field that the schema lacks, and `{}` for an
/// object that has members.
fn check_patch(stored: &Value, patch: &Value, schema: impl FnOnce() -> Value) -> Result<(), Invalid> {
    let mut values = patch.as_object().into_iter().flat_map(|fields| fields.values());
    // Generating the schema is slow, and only nulls and objects can be dropped by a merge.
    match values.any(|value| value.is_null() || value.is_object()) {
        true => check_fields("", stored, patch, &schema()),
        false => Ok(()),
    }
}

fn check_fields(prefix: &str, stored: &Value, patch: &Value, schema: &Value) -> Result<(), Invalid> {
    // The schema of an optional field is `anyOf` its type and null.
    let mut choices = schema["anyOf"].as_array().into_iter().flatten();
    let schema = choices.find(|choice| choice["type"] != "null").unwrap_or(schema);
    for (name, value) in patch.as_object().into_iter().flatten() {
        let (path, stored, property) = (format!("{prefix}{name}"), &stored[name], &schema["properties"][name]);
        let has_members = stored.as_object().is_some_and(|members| !members.is_empty());
        match value {
            Value::Null | Value::Object(_) if property.is_null() && schema["additionalProperties"] == false => {
                return Err(Invalid::new(path, "unknown field; check the spelling of its name"));
            }
            Value::Object(members) if members.is_empty() && has_members => {
                let problem = "an empty object does not remove the stored members: send null to remove them all";
                return Err(Invalid::new(path, problem));
            }
            Value::Object(_) => check_fields(&format!("{path}."), stored, value, property)?,
            _ => {}
        }
    }
    Ok(())
}

/// Whether repeating a denial needs a new write. A peer may have lifted the stored denial a moment ago, and only a
/// concurrent write wins against that. A configuration or a SCIM source may lift its own denial, but not an
/// administrator's.
fn must_rewrite_denial(state: &View, collection: Collection, id: &str) -> bool {
    !state.pinned.is_empty()
        || state.is_restricted_by_apply(collection, id)
        || collection == status::USERS && state.is_disabled_by_scim(id)
}

/// Implements JSON merge patch (RFC 7396, section 2), except that removing members of a missing object does not
/// create that object.
fn merge_patch(target: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = Value::Object(Default::default());
    }
    let Some(fields) = target.as_object_mut() else { return };
    for (name, value) in patch {
        match value {
            Value::Null => {
                fields.remove(name);
            }
            Value::Object(members)
                if !fields.contains_key(name) && !members.is_empty() && members.values().all(Value::is_null) => {}
            value => merge_patch(fields.entry(name.clone()).or_insert(Value::Null), value),
        }
    }
}

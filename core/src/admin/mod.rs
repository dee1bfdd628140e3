//! What administrators ask for, a file for each collection. Routes and commands of plain collections need nothing beyond their line in
//! the table of [`crate::state`].

mod access;
mod clients;
mod factors;
mod groups;
mod hosts;
mod key_set;
mod keys;
mod members;
mod nodes;
mod plain;
mod recovery;
mod register;
mod sessions;
mod users;

pub use access::{SetDenial, Verdict, Why};
pub use clients::{CreateClient, CreateGiven, Created, DeleteClient, EditClient, Given, RotateSecret, new_client};
pub use factors::ResetFactors;
pub use groups::{DeleteGroup, EditGroup, SetMembership};
pub use hosts::{HostFault, JoinByHost};
pub use keys::{RotateSigningKey, SetWrappingKey, WithdrawSigningKey};
pub use members::{
    Departure, Found, Invitation, Invite, Join, Leave, TellRoster, fingerprint, joining, open_invitations, welcoming,
};
pub use nodes::{PeerInfo, PinPeer, Terms};
pub use plain::{PutPlain, RemovePlain};
pub use recovery::{AcceptDatabase, DuringBootstrap, Review, bootstrap_view};
pub use register::{Manage, ManageRegistration, REGISTRATION_SCOPE, Register};
pub use sessions::{EndEverything, EndListedSession, EndSession, EndSessions};
pub(crate) use users::import_users;
pub use users::{AddUser, DeleteUser, EditUser, Password, SetDisabled, take_up};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::fault::Invalid;
use crate::state::claims;

/// Kinds of things that can have custom claims.
const WITH_CLAIMS: [&str; 2] = ["user", "group"];

/// A value after some of its fields were changed (RFC 7396): what the patch does not name stays, and `null` takes a field away.
fn patched<T: Serialize + DeserializeOwned>(what: &'static str, value: &T, patch: &Value) -> Result<T, Invalid> {
    let mut json = serde_json::to_value(value).map_err(|problem| Invalid::new(what, problem.to_string()))?;
    let stored = WITH_CLAIMS.contains(&what).then(|| claims::stored(patch, &json)).transpose()?;
    merge(&mut json, stored.as_ref().unwrap_or(patch));
    serde_path_to_error::deserialize(json).map_err(|error| match error.path().to_string().as_str() {
        "." => Invalid::new(what, error.into_inner().to_string()),
        path => Invalid::new(path.to_owned(), error.into_inner().to_string()),
    })
}

/// JSON merge patch, section 2.
fn merge(into: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        *into = patch.clone();
        return;
    };
    if !into.is_object() {
        *into = Value::Object(Default::default());
    }
    let Some(fields) = into.as_object_mut() else { return };
    for (name, value) in patch {
        match value {
            Value::Null => {
                fields.remove(name);
            }
            value => merge(fields.entry(name.clone()).or_insert(Value::Null), value),
        }
    }
}

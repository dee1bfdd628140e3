//! The action that runs a scripted operation on a converged cluster and checks every response.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Task;

/// Waits for convergence, then runs one task. The user and the app are created if they are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Errand {
    #[serde(rename = "operation")]
    pub task: Task,
    #[serde(default)]
    pub person: ScriptUser,
    #[serde(default)]
    pub app: App,
    /// The seed of the choices within the task, such as the scopes that the app asks for.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub variant: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum App {
    /// The app that sends its secret in the `Authorization` header and needs no PKCE. Its ID tokens contain the user's
    /// claims, and its `groups` claim is limited to one group.
    #[default]
    Wiki,
    /// The app that sends its secret in the form body, needs the user's consent, and gets pairwise subjects.
    Shop,
    /// A public client, whose refresh tokens rotate.
    Phone,
    /// A public client with DPoP.
    Wallet,
    /// The app that follows FAPI 2.0: it uses `private_key_jwt`, pushed authorization requests and DPoP.
    Bank,
    /// The app that authenticates with a TLS client certificate, to which its access tokens are bound.
    Kiosk,
    /// The service for which the apps above get tokens. It exchanges them for tokens for [`App::Stock`].
    Orders,
    Stock,
    /// A properly registered client that presents the codes and tokens of other apps.
    #[serde(skip_deserializing)]
    Stranger,
    /// The client that may introspect every token.
    #[serde(skip_deserializing)]
    Auditor,
}

impl fmt::Display for App {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A user in scripts. One name is a prefix of the other, to catch lookups that match by prefix.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ScriptUser {
    #[default]
    Jan,
    Jana,
}

impl fmt::Display for ScriptUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

//! The input of an import: records from another server, and the administrator's options.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use zeroize::Zeroizing;

use crate::login::foreign_hash;
use crate::request::DirectoryResponse;
use crate::state::name::normalize_name;

/// How records are imported. The keys of the maps and the names to skip are names in the source.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The name of the source. A record is imported once per source.
    pub source: String,
    /// Whether users may become administrators or help desk members.
    pub administrators: bool,
    /// Whether the users and groups are those of the connected directory. A new username is then the name to look up.
    pub directory: bool,
    /// The changes to users. Their names also match in [normalized form](form).
    pub users: Selection,
    /// The changes to groups. The members of a group that is mapped to an existing one join that group.
    pub groups: Selection,
    /// The changes to apps.
    pub apps: Selection,
}

/// The records of one kind that are renamed or left out.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// New names.
    pub map: BTreeMap<String, String>,
    /// The records that are not imported.
    pub skip: BTreeSet<String>,
}

/// Records, in the order in which they must be written: denials come before their apps, so that none is ever missing.
#[derive(Default)]
pub struct Records {
    /// Each scope's name and description.
    pub scopes: Vec<(String, String)>,
    /// The claim mappings of those scopes, as a JSON object for each name.
    pub scope_claims: BTreeMap<String, Json>,
    /// The groups.
    pub groups: Vec<GroupRecord>,
    /// The users.
    pub users: Vec<UserRecord>,
    /// The apps.
    pub apps: Vec<AppRecord>,
}

/// A group of the source.
#[derive(Debug, Default)]
pub struct GroupRecord {
    /// Where the record is in its file.
    pub location: String,
    /// The group name.
    pub name: String,
    /// The group's fields, as a JSON object.
    pub profile: Json,
}

/// An app of the source.
#[derive(Default)]
pub struct AppRecord {
    /// Where the record is in its file.
    pub location: String,
    /// The client ID.
    pub client_id: String,
    /// The client's fields, as a JSON object.
    pub profile: Json,
    /// The client secret.
    pub secret: Option<Zeroizing<String>>,
    /// The source's hash of the client secret.
    pub secret_hash: Option<Zeroizing<String>>,
    /// The groups that have access. `None` admits all users.
    pub groups: Option<BTreeSet<String>>,
    /// Whether users must sign in with a second factor.
    pub second_factor: bool,
    /// The client ID of a later app in this import whose wildcard covers this app's origins. If this app is skipped or
    /// was deleted, a closed app receives those origins, so that the wildcard does not.
    pub wildcard_app: Option<String>,
}

/// A user of the source.
#[derive(Default)]
pub struct UserRecord {
    /// Where the record is in its file.
    pub location: String,
    /// The username.
    pub name: String,
    /// The `sub` claim that apps received.
    pub sub: Option<String>,
    /// The `sub` claim by client ID, for apps that received a different one.
    pub app_subjects: BTreeMap<String, String>,
    /// The profile, as a JSON object.
    pub profile: Json,
    /// The user's groups.
    pub groups: BTreeSet<String>,
    /// Whether the user is disabled.
    pub disabled: bool,
    /// Whether the user administered the source.
    pub administrator: bool,
    /// The password, if the source stores it unhashed.
    pub password: Option<Zeroizing<String>>,
    /// This node's hash of `password`. A write requires it for the users in [`Report::unhashed`](super::Report).
    pub own_hash: Option<String>,
    /// The directory's response, for the users in [`Import::directory_lookups`](super::Import::directory_lookups).
    pub directory_account: Option<DirectoryResponse>,
    /// The source's hash of the password.
    pub password_hash: Option<Zeroizing<String>>,
    /// The authenticator app.
    pub totp: Option<TotpRecord>,
    /// The passkeys.
    pub passkeys: Vec<PasskeyRecord>,
    /// Why the user must not sign in until they receive a link.
    pub needs_link: Option<String>,
    /// The apps that the user must not use.
    pub denied_apps: BTreeSet<String>,
}

/// The parameters of an authenticator app (RFC 6238).
pub struct TotpRecord {
    /// The shared secret, in base32 without padding.
    pub secret: Zeroizing<String>,
    /// `SHA1`, `SHA256` or `SHA512`.
    pub algorithm: String,
    /// The number of digits in a code.
    pub digits: u8,
    /// The time step, in seconds.
    pub period_s: u32,
}

/// A WebAuthn credential. Binary values are in base64url without padding.
#[derive(Clone, Debug, Default)]
pub struct PasskeyRecord {
    /// The name that the user gave it.
    pub name: String,
    /// The credential ID.
    pub credential_id: String,
    /// The public key, as a COSE key.
    pub public_key: String,
    /// The user handle that the authenticator stores.
    pub user_handle: String,
    /// The relying party ID, if the source records it.
    pub rp_id: Option<String>,
    /// Whether the source required it after the password.
    pub second_factor: bool,
    /// Whether it may be copied to the user's other devices.
    pub synced: bool,
}

impl UserRecord {
    /// Whether the source has locked the account through its password hash.
    pub(super) fn has_locked_hash(&self) -> bool {
        self.password_hash.as_ref().is_some_and(|hash| foreign_hash::is_locked(hash))
    }

    /// Whether the user is imported as disabled. A locked user who only lost their password could request a reset.
    pub(super) fn is_disabled(&self) -> bool {
        self.disabled || self.has_locked_hash()
    }
}

impl Options {
    /// The spelling by which the options refer to a user.
    pub(super) fn user_key(&self, name: &str) -> String {
        if self.users.map.contains_key(name) || self.users.skip.contains(name) {
            name.to_owned()
        } else {
            normalize_name(name)
        }
    }

    /// The name of a user here, before normalization. `None` if the user is skipped.
    pub fn username<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let key = self.user_key(name);
        (!self.users.skip.contains(&key)).then(|| self.users.map.get(&key).map_or(name, String::as_str))
    }
}

impl Selection {
    /// The name of a record here.
    pub(super) fn local_name<'a>(&'a self, name: &'a str) -> &'a str {
        self.map.get(name).map_or(name, String::as_str)
    }
}

impl Records {
    /// The number of records of all kinds.
    pub fn count(&self) -> usize {
        self.scopes.len() + self.groups.len() + self.users.len() + self.apps.len()
    }
}

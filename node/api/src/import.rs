//! Users, groups and apps from another server, under `/api/admin/import`.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::error::ErrorReason;

/// Records to import, in a form that is independent of their source.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Records {
    /// The scopes. A scope that already exists is left as it is.
    pub scopes: Vec<ImportedScope>,
    /// The groups. Every group that a user or an app names must be listed here.
    pub groups: Vec<ImportedGroup>,
    /// The apps.
    pub apps: Vec<ImportedApp>,
    /// The users.
    pub users: Vec<ImportedUser>,
}

/// A scope that imported apps request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedScope {
    /// The scope name.
    pub name: String,
    /// The description shown on the consent page.
    pub description: String,
    /// The claims that apps receive with the scope, as in the scopes API.
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub claim_mappings: Map<String, Value>,
}

/// A group to import.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedGroup {
    /// Where the record is in its file, for error messages, such as `users.csv, row 12`.
    pub location: String,
    /// The group name.
    pub name: String,
    /// The group's fields, as in the groups API.
    pub profile: Map<String, Value>,
}

/// An app to import.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedApp {
    /// Where the record is in its file, for error messages.
    pub location: String,
    /// The client ID.
    pub client_id: String,
    /// The client's fields, as in the clients API, without the access rule.
    pub profile: Map<String, Value>,
    /// The client secret, if the source stores it unhashed.
    #[schemars(with = "Option<String>")]
    pub secret: Option<Zeroizing<String>>,
    /// The hash of the client secret, in a format that is accepted for passwords, or as `{SHA256}` and base64.
    #[schemars(with = "Option<String>")]
    pub secret_hash: Option<Zeroizing<String>>,
    /// Whether all users have access. Otherwise, only the members of `groups` do.
    pub everyone: bool,
    /// The groups whose members have access.
    pub groups: BTreeSet<String>,
    /// Whether users must sign in with a second factor.
    pub second_factor: bool,
    /// The client ID of a later app in this import whose wildcard covers this app's origins. If this app is skipped or
    /// was deleted, a closed app receives those origins, so that the wildcard does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wildcard_app: Option<String>,
}

/// A user to import.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedUser {
    /// Where the record is in its file, for error messages.
    pub location: String,
    /// The username.
    pub name: String,
    /// The `sub` claim that apps received from the source. It does not have to be a UUID.
    pub sub: Option<String>,
    /// The `sub` claim by client ID, for apps that received a different one.
    pub app_subjects: BTreeMap<String, String>,
    /// The user's profile, as in the users API.
    pub profile: Map<String, Value>,
    /// The user's groups.
    pub groups: BTreeSet<String>,
    /// Whether the user is disabled.
    pub disabled: bool,
    /// Whether the user administered the source. This has no effect unless the import allows administrators.
    pub administrator: bool,
    /// The password, if the source stores it unhashed.
    #[schemars(with = "Option<String>")]
    pub password: Option<Zeroizing<String>>,
    /// The password hash.
    #[schemars(with = "Option<String>")]
    pub password_hash: Option<Zeroizing<String>>,
    /// The user's authenticator app.
    pub totp: Option<ImportedTotp>,
    /// The user's passkeys.
    pub passkeys: Vec<ImportedPasskey>,
    /// Why the user must not sign in until they receive a link, such as a second factor that cannot be imported.
    pub needs_link: Option<String>,
    /// The client IDs of the apps that the user must not use.
    pub denied_apps: BTreeSet<String>,
}

/// The parameters of an authenticator app (RFC 6238).
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedTotp {
    /// The shared secret, in base32 without padding.
    #[schemars(with = "String")]
    pub secret: Zeroizing<String>,
    /// `SHA1`, `SHA256` or `SHA512`.
    pub algorithm: String,
    /// The number of digits in a code.
    pub digits: u8,
    /// The time step, in seconds.
    pub period: u32,
}

/// A WebAuthn credential. Binary values are in base64url without padding.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedPasskey {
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
    /// Whether the source required it after the password, rather than offering it instead of one.
    pub second_factor: bool,
    /// Whether it may be copied to the user's other devices.
    pub synced: bool,
}

/// Something about a record that the administrator must know: an error, or data that is not imported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Note {
    /// Where the record is in its file.
    pub location: String,
    /// What is wrong or omitted, and what to do about it. Never contains a secret.
    pub message: String,
    /// The ID, arguments and field of `message`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Box<ErrorReason>>,
}

/// The body of `POST /api/admin/import` and of `POST /api/admin/import/plan`.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportRequest {
    /// The options, which are the same for all batches of an import.
    pub options: ImportOptions,
    /// The records of this batch.
    pub records: Records,
    /// Whether the import has other batches, which may list the groups and apps that this one names.
    #[serde(default)]
    pub partial: bool,
}

/// How records are imported. The keys of the maps and the names to skip are names in the source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportOptions {
    /// The name of the source, such as `csv` or `keycloak/example`. A record is imported once per source. Required.
    pub source: String,
    /// Whether imported users may become administrators or help desk members.
    pub administrators: bool,
    /// Whether the users are looked up in the connected directory, which provides their passwords, profiles and
    /// groups. `map_users` then contains the names to look up. Requires the grant `administrators`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub directory: bool,
    /// New usernames. They must be free.
    pub map_users: BTreeMap<String, String>,
    /// New group names. If a group with the new name exists, the imported members join it.
    pub map_groups: BTreeMap<String, String>,
    /// New client IDs. They must be free.
    pub map_apps: BTreeMap<String, String>,
    /// Users that are not imported.
    pub skip_users: BTreeSet<String>,
    /// Groups that are not imported.
    pub skip_groups: BTreeSet<String>,
    /// Apps that are not imported.
    pub skip_apps: BTreeSet<String>,
}

/// What an import would do, or what it did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportReport {
    /// The number of users, by outcome.
    pub users: ImportCounts,
    /// The number of groups, by outcome.
    pub groups: ImportCounts,
    /// The number of apps, by outcome.
    pub apps: ImportCounts,
    /// The number of scopes, by outcome.
    pub scopes: ImportCounts,
    /// Whether the import writes anything.
    pub has_changes: bool,
    /// The first 100 errors. If there is any, nothing is written.
    pub errors: Vec<Note>,
    /// What is not imported or stays closed, and who becomes an administrator.
    pub notices: Vec<Notice>,
    /// The groups that are refused only because their names exist. Mapping such a name to itself joins the group.
    pub joinable_groups: Vec<String>,
}

/// The number of records of one kind, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportCounts {
    /// Records that are created.
    pub created: usize,
    /// Groups that are mapped to existing groups, and scopes and directory users that exist.
    pub existing: usize,
    /// Records that an earlier import from this source wrote.
    pub already_imported: usize,
    /// Records that the options skip, and users who are not in the directory.
    pub skipped: usize,
}

/// A consequence of importing a record that the administrator must know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Notice {
    /// A stable identifier, such as `needs_link` or `app_admits_nobody`.
    pub code: String,
    /// The username, group name or client ID, after mapping.
    pub name: String,
    /// Where the record is in its file.
    pub location: String,
    /// What happens, and what to do about it. It does not name the record, so equal messages can be grouped.
    pub message: String,
}

impl ImportReport {
    /// The maximum number of errors in a report.
    pub const MAX_ERRORS: usize = 100;

    /// Adds the report of another batch.
    pub fn add(&mut self, other: ImportReport) {
        self.users.add(other.users);
        self.groups.add(other.groups);
        self.apps.add(other.apps);
        self.scopes.add(other.scopes);
        self.has_changes |= other.has_changes;
        self.errors.extend(other.errors);
        self.errors.truncate(ImportReport::MAX_ERRORS);
        self.notices.extend(other.notices);
        self.joinable_groups.extend(other.joinable_groups);
    }

    /// Each distinct message of the notices, with the names of its records.
    pub fn grouped_notices(&self) -> BTreeMap<&str, Vec<&str>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for notice in &self.notices {
            groups.entry(notice.message.as_str()).or_default().push(notice.name.as_str());
        }
        groups
    }
}

impl ImportCounts {
    fn add(&mut self, other: ImportCounts) {
        self.created += other.created;
        self.existing += other.existing;
        self.already_imported += other.already_imported;
        self.skipped += other.skipped;
    }
}

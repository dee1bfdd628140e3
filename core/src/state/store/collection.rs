//! Declares the collections of the replicated state, which correspond to a database's tables. Each is defined by one
//! value type and one row in [`COLLECTIONS`], from which everything else is derived.

use std::any::Any;
use std::fmt;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::guard::Guard::{Account, Administrators, By, NoToken, Ordinary, Settings};
use super::guard::{self, Guard};
use super::value::Value;
use crate::fault::Invalid;
use crate::state::{
    Alias, AliasOwner, ApiToken, AppCertificates, AppDenial, AppHost, AppLogo, AppOrigin, AppPassword, AppRule,
    AppliedMark, Authenticator, Client, ClientSecret, ClusterPolicies, Consent, ConvertedCutoffs, Credential,
    DeletedApp, DeliveryRecord, EmailChange, Enrolments, ExchangeRule, Exposure, FactorResets, FailoverRecord,
    FilePolicyStart, FormerSubjects, Group, ImportMarker, ImportedPassword, ImportedSecret, InvitationUse,
    MailQueueRecord, McpServerMark, Membership, OffboardingRecord, OffboardingSchedule, OpenRemoval, Ownership,
    Passkey, PasskeyHandle, PendingReview, Profile, ProvisionedGroup, ProvisionedUser, ProvisioningMark,
    RecoveryCodes, RevocationMark, RoleGroups, SamlCertificate, ScimMark, ScimRecord, Scope, SentInvitation,
    SharedSecrets, SiteLogo, StoredSection, Sub, SubjectOwner, SubjectSalt, TotpKey, TrustedIssuer, UnmanagedAccount,
    UpstreamIdentity, UserInvitation, UserMerge, UsersFileMarker, WebhookLog, WebhookProgress, WrappingKeyMeta,
    status,
};

/// All collections that this build knows. Values in any other collection are stored and replicated, but never read.
///
/// An index or a mark that is only written together with a guarded member is `Ordinary`.
pub const COLLECTIONS: &[CollectionInfo] = &[
    typed_collection::<Client>(By(guard::guard_client)),
    typed_collection::<ClientSecret>(Ordinary),
    typed_collection::<ImportedSecret>(Ordinary),
    typed_collection::<AppLogo>(Ordinary),
    denial_collection(status::CLIENTS, "client_statuses", Ordinary),
    crud_collection::<Scope>(Ordinary),
    typed_collection::<WrappingKeyMeta>(Administrators),
    denial_collection(status::KEYS, "key_statuses", Ordinary),
    typed_collection::<Profile>(By(guard::guard_profile)),
    typed_collection::<Sub>(Account),
    typed_collection::<Credential>(Account),
    typed_collection::<ImportedPassword>(Account),
    denial_collection(status::USERS, "user_statuses", By(guard::guard_user_status)),
    typed_collection::<OffboardingSchedule>(By(guard::guard_offboarding)),
    typed_collection::<OffboardingRecord>(Ordinary),
    progress_collection::<ProvisionedUser>(),
    progress_collection::<ProvisionedGroup>(),
    CollectionInfo { guard: Settings, ..progress_collection::<ProvisioningMark>() },
    CollectionInfo { guard: Settings, ..progress_collection::<OpenRemoval>() },
    progress_collection::<UnmanagedAccount>(),
    progress_collection::<DeletedApp>(),
    progress_collection::<MailQueueRecord>(),
    typed_collection::<Authenticator>(Account),
    typed_collection::<Passkey>(By(guard::guard_passkey)),
    typed_collection::<RecoveryCodes>(Account),
    typed_collection::<TotpKey>(Account),
    typed_collection::<PasskeyHandle>(Ordinary),
    typed_collection::<FormerSubjects>(Account),
    typed_collection::<SubjectOwner>(Ordinary),
    typed_collection::<FactorResets>(Account),
    typed_collection::<Enrolments>(Account),
    typed_collection::<ClusterPolicies>(Guard::Settings),
    typed_collection::<FilePolicyStart>(NoToken),
    typed_collection::<Membership>(By(guard::guard_membership)),
    typed_collection::<Group>(By(guard::guard_group)),
    typed_collection::<UserMerge>(Administrators),
    typed_collection::<UsersFileMarker>(NoToken),
    typed_collection::<ImportMarker>(Ordinary),
    typed_collection::<ApiToken>(By(guard::guard_api_token)),
    denial_collection(status::API_TOKENS, "api_token_statuses", Ordinary),
    typed_collection::<AppPassword>(By(guard::guard_app_password)),
    denial_collection(status::APP_PASSWORDS, "app_password_statuses", Ordinary),
    denial_collection(RevocationMark::COLLECTION, "revocation_marks", By(guard::guard_revocation_mark)),
    CollectionInfo { guard: NoToken, ..progress_collection::<ConvertedCutoffs>() },
    typed_collection::<Alias>(By(guard::guard_alias)),
    typed_collection::<AliasOwner>(Ordinary),
    typed_collection::<EmailChange>(Account),
    typed_collection::<UserInvitation>(Ordinary),
    typed_collection::<InvitationUse>(Ordinary),
    typed_collection::<SentInvitation>(By(guard::guard_sent_invitation)),
    denial_collection(status::INVITATIONS, "invitation_statuses", Ordinary),
    typed_collection::<Consent>(Ordinary),
    typed_collection::<McpServerMark>(Ordinary),
    crud_collection::<ExchangeRule>(Ordinary),
    typed_collection::<SubjectSalt>(Ordinary),
    typed_collection::<SamlCertificate>(Ordinary),
    typed_collection::<AppCertificates>(Ordinary),
    denial_collection(status::SAML_CERTIFICATES, "saml_certificate_statuses", Ordinary),
    typed_collection::<StoredSection>(By(guard::guard_section)),
    progress_collection::<DeliveryRecord>(),
    typed_collection::<SiteLogo>(Settings),
    progress_collection::<WebhookProgress>(),
    progress_collection::<WebhookLog>(),
    typed_collection::<Ownership>(By(guard::guard_ownership)),
    typed_collection::<AppliedMark>(Ordinary),
    typed_collection::<AppOrigin>(Ordinary),
    typed_collection::<AppHost>(Ordinary),
    typed_collection::<UpstreamIdentity>(By(guard::guard_upstream_identity)),
    typed_collection::<ScimRecord>(Ordinary),
    typed_collection::<ScimMark>(By(guard::guard_mark)),
    // A trusted issuer asserts identities, as an upstream provider does.
    crud_collection::<TrustedIssuer>(Administrators),
    typed_collection::<SharedSecrets>(Ordinary),
    typed_collection::<AppRule>(Ordinary),
    typed_collection::<AppDenial>(Ordinary),
    typed_collection::<Exposure>(By(guard::guard_exposure)),
    typed_collection::<FailoverRecord>(By(FailoverRecord::guard)),
    typed_collection::<RoleGroups>(Administrators),
    CollectionInfo { guard: NoToken, ..progress_collection::<PendingReview>() },
];

/// A collection by its number on the wire and on disk. A number is never given to a second collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Collection(pub u8);

/// The type of a collection's values.
pub trait CollectionValue: Encode<()> + for<'b> Decode<'b, ()> + PartialEq + Any + Send + Sync {
    /// Its collection.
    const COLLECTION: Collection;
    /// The name of the collection, in statistics, timelines and paths.
    const NAME: &'static str;
    /// Which of several concurrent values wins.
    const CHOICE: ConflictRule = ConflictRule::Latest;
    /// The collection of denials that hides members of this one.
    const HIDDEN_BY: Option<Collection> = None;
    /// Whether values are encrypted in the database, as private keys are.
    const IS_SECRET: bool = false;

    /// Checks a value's bounds, which apply to both requests and values from peers. A merged value that exceeds them
    /// is stored and replicated, but not read.
    ///
    /// # Errors
    /// Names the invalid field and its requirement.
    fn check(&self) -> Result<(), Invalid>;

    /// The user who owns the value, if its cell is keyed by login name. If two users are created concurrently with
    /// the same name, the one who keeps it must not receive the other's data.
    fn person(&self) -> Option<Sub> {
        None
    }

    /// For collections in which the earliest value counts: returns true if this value gives way to concurrent ones that were written later.
    fn yields(&self) -> bool {
        false
    }
}

/// Which of several concurrent values wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConflictRule {
    /// The value that was written last.
    Latest,
    /// The value that was written first: for names that must not change once they were given.
    Earliest,
}

/// A collection whose values need no checks beyond their bounds. Its routes, commands and simulations are derived from its type.
pub trait CrudCollection: CollectionValue + Serialize + DeserializeOwned + JsonSchema {
    /// The singular name of a member, for commands.
    const NOUN: &'static str;

    /// Checks an id.
    ///
    /// # Errors
    /// If the id is invalid; the error describes a valid one.
    fn check_id(id: &str) -> Result<(), Invalid>;

    /// A sample value for simulations. Different numbers give different values.
    fn sample(number: u64) -> Self;
}

/// Describes one collection: a row of [`COLLECTIONS`].
#[derive(Clone, Copy)]
pub struct CollectionInfo {
    /// The collection's number.
    pub collection: Collection,
    /// The name of the collection.
    pub name: &'static str,
    /// Whether values are encrypted in the database.
    pub is_secret: bool,
    /// The operations of a [`CrudCollection`], for code that does not know its type. `None` for other collections.
    pub plain: Option<CrudOperations>,
    /// Who may change its members.
    pub guard: Guard,
    /// Whether it records the progress of deliveries, which nodes write without audit entries.
    pub is_progress: bool,
}

/// The type-erased operations of a [`CrudCollection`], which represent its values as JSON objects.
#[derive(Clone, Copy)]
pub struct CrudOperations {
    /// The singular name of a member, for commands.
    pub noun: &'static str,
    /// Checks an id.
    pub check_id: fn(&str) -> Result<(), Invalid>,
    /// Reads and checks a member.
    pub parse: fn(serde_json::Value) -> Result<Value, Invalid>,
    /// Replaces a member by an edited one, and keeps the fields that this build does not know.
    pub edit: fn(&Value, &Value) -> Result<Value, Invalid>,
    /// Renders a member of the collection as JSON; `null` if this build cannot read it.
    pub render: fn(&Value) -> serde_json::Value,
    /// A member for simulations.
    pub sample: fn(u64) -> serde_json::Value,
    /// The JSON Schema of a member.
    pub schema: fn() -> serde_json::Value,
}

impl Collection {
    /// The name of the collection.
    pub fn name(self) -> &'static str {
        CollectionInfo::lookup(self).map_or("unknown", |kind| kind.name)
    }

    /// Whether the collection records the progress of deliveries.
    pub fn is_progress(self) -> bool {
        CollectionInfo::lookup(self).is_some_and(|kind| kind.is_progress)
    }

    /// Returns true if the values of this collection are encrypted in the database. That includes collections that only newer builds know,
    /// since they may be secret.
    pub fn is_secret(self) -> bool {
        CollectionInfo::lookup(self).is_none_or(|kind| kind.is_secret)
    }
}

impl CollectionInfo {
    /// Looks up a collection's description.
    pub fn lookup(collection: Collection) -> Option<&'static CollectionInfo> {
        COLLECTIONS.iter().find(|kind| kind.collection == collection)
    }

    /// The collections that implement [`CrudCollection`], each with its description and operations.
    pub fn crud_collections() -> impl Iterator<Item = (&'static CollectionInfo, &'static CrudOperations)> {
        COLLECTIONS.iter().filter_map(|kind| Some((kind, kind.plain.as_ref()?)))
    }
}

impl fmt::Debug for CollectionInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

const fn typed_collection<T: CollectionValue>(guard: Guard) -> CollectionInfo {
    CollectionInfo {
        collection: T::COLLECTION,
        name: T::NAME,
        is_secret: T::IS_SECRET,
        plain: None,
        guard,
        is_progress: false,
    }
}

const fn progress_collection<T: CollectionValue>() -> CollectionInfo {
    CollectionInfo { is_progress: true, ..typed_collection::<T>(Ordinary) }
}

const fn denial_collection(collection: Collection, name: &'static str, guard: Guard) -> CollectionInfo {
    CollectionInfo { collection, name, is_secret: false, plain: None, guard, is_progress: false }
}

const fn crud_collection<T: CrudCollection>(guard: Guard) -> CollectionInfo {
    let plain = CrudOperations {
        noun: T::NOUN,
        check_id: T::check_id,
        parse: |json| {
            let value: T =
                serde_json::from_value(json).map_err(|problem| Invalid::new(T::NOUN, problem.to_string()))?;
            Value::of(&value)
        },
        edit: |value, former| value.read::<T>().map_or(Ok(value.clone()), |new| Value::edit(new, former)),
        render: |value| value.read::<T>().map_or(serde_json::Value::Null, to_json),
        sample: |number| to_json(&T::sample(number)),
        schema: schema_of::<T>,
    };
    CollectionInfo {
        collection: T::COLLECTION,
        name: T::NAME,
        is_secret: T::IS_SECRET,
        plain: Some(plain),
        guard,
        is_progress: false,
    }
}

/// The complete JSON Schema of a type. The descriptions of fields come from their comments.
pub fn schema_of<T: JsonSchema>() -> serde_json::Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

fn to_json(value: &impl Serialize) -> serde_json::Value {
    serde_json::to_value(value).expect("members of plain collections are texts, numbers and lists")
}

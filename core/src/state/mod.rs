//! The domain made of cells, expiring entries and signed records: what the cluster agrees on, and how it is read.
//!
//! A collection is a file with its type, and a line in [`COLLECTIONS`]. Nothing here changes but through the types of [`crate::crdt`], and
//! nothing here knows messages or peers.

mod access;
mod access_review;
mod alias;
mod api_token;
mod app_index;
mod app_logo;
mod app_password;
mod app_protocol;
mod app_sessions;
pub(crate) mod attributes;
mod availability;
mod bypass;
mod capability;
mod cell_id;
mod chunked_set;
pub(crate) mod claim_mapping;
pub(crate) mod claims;
mod client;
mod client_auth;
mod collection;
mod consent;
mod cutoff;
mod delivery;
mod duplicates;
mod early_cutoff;
mod email_change;
mod entry;
mod exchange;
mod exposure;
mod factor;
mod factor_resets;
mod factor_usability;
mod failover;
mod former_subject;
mod general_settings;
mod grant;
mod group;
mod guard;
mod import_marker;
mod imported_factor;
mod imported_hash;
mod integrations;
mod invitation;
mod ip_network;
mod issuer;
mod key_wait;
mod keycloak;
mod mark;
mod mcp;
mod member_index;
mod merge;
mod missing_data;
pub mod name;
mod name_id;
mod naming;
mod node;
mod node_invitation;
mod offboarding;
mod open_removals;
mod ownership;
mod peek;
mod policy;
pub(crate) mod prefix_index;
pub(crate) mod provisioning;
mod proxy_target;
mod read;
mod recent_audit;
mod recovery;
mod replay_cache;
mod required;
mod retired_key;
mod roles;
mod roster;
mod rotation;
mod saml;
mod scim_records;
mod scope;
mod search;
mod sent_invitation;
mod session_clients;
mod session_list;
mod settings;
mod settings_index;
mod settings_merge;
mod sign_in_times;
mod site;
mod site_host;
pub mod status;
mod subject_salt;
pub mod text;
mod token_access;
mod upstream_identity;
mod user;
mod user_code;
mod user_index;
mod user_lookup;
mod validity;
mod value;
mod value_storage;
mod view;
mod webhooks;
mod wrapping;

pub use access::{AppDenial, AppRule, DenialReason, RESTRICTING_COLLECTIONS, SecondFactor};
pub use access_review::{AppAccess, RoleStatus};
pub use alias::{Alias, AliasOwner, MAX_ALIASES, Namespace};
pub(crate) use api_token::StoredToken;
pub use api_token::{ApiToken, KnownWrites, MAX_TOKEN_OWNERS, TokenOwner, TokenStatus};
pub use app_index::AppIndex;
pub use app_logo::{AppLogo, MAX_APP_LOGO_BYTES};
pub use app_password::{AppPassword, MAX_APP_PASSWORD_NAME_BYTES, RevocationMarks};
pub use app_protocol::AppProtocol;
pub(crate) use app_sessions::AppSessionsCursor;
pub use app_sessions::{AppSession, AppSessions, LogoutState, MAX_APP_SESSIONS};
pub use attributes::{MAX_ATTRIBUTE_VALUES, MAX_ATTRIBUTES};
pub use availability::{Activity, WriteKind};
pub(crate) use bypass::{BypassPart, BypassRequest, covers_path};
pub use bypass::{normalized_bypass_entry, normalized_bypass_network, parse_bypass_entries};
pub use capability::Capability;
pub use cell_id::CellId;
pub use claim_mapping::{ClaimMapping, ClaimSource, ClaimTarget, ClaimType, MAX_CLAIM_MAPPINGS};
pub use claims::{ClaimTypes, Claims, CustomClaims, TOKEN_CLAIMS};
pub use client::{Client, MAX_ACCESS_TTL_S};
pub use client_auth::{ClientAuthMethod, ClientSecret, PreviousSecret, SharedSecrets};
pub use collection::{
    COLLECTIONS, Collection, CollectionInfo, CollectionValue, ConflictRule, CrudCollection, CrudOperations, Release,
    schema_of,
};
pub use consent::Consent;
pub(crate) use cutoff::FIRST_FACTOR_AUTHOR;
pub use cutoff::{CutoffSubject, KnownCutoffs};
pub use delivery::{DeliveryFailure, DeliveryRecord, Destination};
pub use duplicates::{DuplicatePair, PossibleLeaver};
pub use email_change::{EmailChange, ProfileSource};
pub use entry::{CutoffVector, EntryId, EntryKind, EntryValue, MAX_ENTRY_BYTES, MAX_UNKNOWN_VALUES};
pub use exchange::ExchangeRule;
pub use exposure::Exposure;
pub use factor::{
    AUTHENTICATOR_SECRET_BYTES, Authenticator, MAX_PASSKEYS, MAX_RECOVERY_CODES, Passkey, RecoveryCodes,
};
pub use factor_resets::{Enrolments, FactorResets, ResetCounts};
pub use factor_usability::PasskeyLockout;
pub(crate) use failover::MAX_FAILOVER_NODES;
pub use failover::{FailoverEvidence, FailoverRecord};
pub use former_subject::{FormerSubjects, MAX_SUBJECT_BYTES, SubjectOwner, SubjectOwnership};
pub use general_settings::{BackupSchedule, GeneralSection, GeneralSettingKey};
pub use grant::{ClaimStatus, CodeClaim, GrantId, REDEMPTION_BYTES};
pub use group::{Group, Membership};
pub use guard::Guard;
pub use import_marker::ImportMarker;
pub(crate) use imported_factor::parent_domains;
pub use imported_factor::{PasskeyHandle, TotpAlgorithm, TotpKey};
pub(crate) use imported_hash::ImportedHashCursor;
pub use imported_hash::{ImportedPassword, ImportedSecret, MAX_IMPORTED_HASH_BYTES};
pub use integrations::{
    MAX_INTEGRATIONS, PreviousSigningSecret, ProvisionedGroups, ProvisioningTarget, ScimSource, UserNameSource,
    Webhook,
};
pub use invitation::{InvitationCreator, InvitationStatus, InvitationUse, UserInvitation};
pub use ip_network::IpNetwork;
pub use issuer::TrustedIssuer;
pub use key_wait::KeyWait;
pub(crate) use keycloak::check_wildcard_uri;
pub use keycloak::{REALM_ENDPOINTS, REALM_PROTOCOL_PATH, RealmEndpoint};
pub(crate) use mark::RevocationMark;
pub(crate) use mcp::{MCP_REGISTRATION_PREFIX, McpClientOrigin, is_mcp_client_key};
pub use mcp::{McpClientKind, McpServerMark, canonical_mcp_resource, mcp_client_key};
pub use merge::{ConflictVersion, EditConflict, MergeIndex};
pub(crate) use merge::{Editable, keep_stricter_changes};
pub use missing_data::{DataKey, LookupQuorum, MissingData};
pub use naming::{NameClaimError, NameClaimant, NameCollision};
pub use node::{KeyStage, NodeRecord, PinnedPeer, PublishedKey};
pub(crate) use node_invitation::{NodeInvitation, NodeInviter};
pub use offboarding::{AppSessionEnd, CleanupApp, OffboardingRecord, OffboardingSchedule};
pub use open_removals::{OpenRemoval, UnmanagedAccount};
pub use ownership::{AppliedMark, ObjectKind, Ownership};
pub use policy::{ClusterPolicies, Enrolment, FilePolicyStart, PolicyAuthor};
pub use provisioning::{ProvisionedGroup, ProvisionedUser, ProvisioningMark};
pub use proxy_target::{ProxyOrigin, is_public_path};
pub use read::{TokenKey, User};
pub use recent_audit::{RecentAuditEntries, TimedAuditEntry};
pub use recovery::{DataLoss, PendingReview, RecoveryMark};
pub use replay_cache::{ReplayCache, ReplayStatus};
pub(crate) use roles::RoleGroupConflict;
pub use roles::RoleGroups;
pub use roster::{Roster, Statement, StatementKind};
pub use rotation::{RefreshRotation, TAG_BYTES};
pub use saml::{AppCertificates, SAML_EXPIRY_WARNING, SamlCertificate};
pub(crate) use scim_records::ScimFact;
pub use scim_records::{MAX_SCIM_ATTRIBUTE_BYTES, ScimAttributes, ScimLookup, ScimMark, ScimRecord, ScimResource};
pub use scope::Scope;
pub use search::UserRange;
pub use sent_invitation::{InvitationDelivery, SentInvitation};
pub use session_clients::{MAX_SESSION_CLIENTS, SessionClients};
pub use session_list::{
    ListedApp, ListedSession, MAX_LISTED_PER_USER, RefreshTokenListing, list_entry_expiry, list_entry_id,
};
pub use settings::{
    MAX_PROVIDERS, MAX_SITE_LOGO_BYTES, SectionName, SectionSettings, SettingValue, SiteLogo, StoredSection,
};
pub use settings_index::SettingsIndex;
pub use settings_merge::MergedSection;
pub use site::{AppOrigin, SiteLookupError, SiteOrigin, normalized_origin};
pub use site_host::{AppHost, HostLookupError, RetiredHost};
pub(crate) use site_host::{exact_hosts, origin_host};
pub use subject_salt::SubjectSalt;
pub use token_access::{Permission, TokenAccess, TokenDenial, TokenGrant, TokenRole};
pub use upstream_identity::UpstreamIdentity;
pub use user::{Address, Credential, Profile, Sub, UsersFileMarker};
pub use user_code::{DeviceRequest, UserCode};
pub use user_index::UserIndex;
pub use user_lookup::UserNameIndex;
pub use validity::CredentialKind;
pub(crate) use validity::{CredentialRejection, Requirements, Revocable, Validity};
pub use value::Value;
pub use view::{Identity, JwsSigner, Readiness, RejectedInvitee, Signer, View};
pub(crate) use webhooks::WebhookFormat;
pub use webhooks::{
    WEBHOOK_EVENTS, WebhookAttempt, WebhookLog, WebhookOptions, WebhookProgress, check_event_pattern,
};
pub use wrapping::{WrappingKey, WrappingKeyId, WrappingKeyMeta, WrappingKeys};

// Released names.
#[doc(hidden)]
pub use self::{
    DataKey as Thing, DenialReason as Barred, MAX_LISTED_PER_USER as MAX_LISTED, MissingData as Wanted,
    PreviousSecret as FormerSecret, RESTRICTING_COLLECTIONS as RESTRICTIONS, RefreshRotation as Rotation,
    RefreshTokenListing as AppLine, SiteLookupError as SiteFault, StatementKind as Word,
    SubjectOwnership as SubjectUse, list_entry_expiry as listed_until,
};

// Released names.
#[doc(hidden)]
pub use self::{
    COLLECTIONS as TABLE, CollectionInfo as Kind, CollectionValue as Member, CrudCollection as Plain,
    CrudOperations as PlainKind, CustomClaims as OwnClaims, CutoffSubject as Subject, CutoffVector as Names,
    RecoveryMark as Unconfirmed, ReplayStatus as Seen, UserIndex as PeopleIndex, UserNameIndex as Aliases,
    UserRange as PeopleSlice, UsersFileMarker as Origin, list_entry_id as list_of,
};

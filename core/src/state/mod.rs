//! The domain made of cells, expiring entries and signed records: what the cluster agrees on, and how it is read.
//!
//! A collection is a file with its type, and a line in [`TABLE`]. Nothing here changes but through the types of [`crate::crdt`], and
//! nothing here knows messages or peers.

mod access;
mod alias;
mod api_token;
mod app_index;
mod app_logo;
mod app_password;
mod app_protocol;
mod capability;
mod cell_id;
pub(crate) mod claims;
mod client;
mod client_auth;
mod consent;
mod cutoff;
mod email_change;
mod entry;
mod exchange;
mod factor;
mod factor_resets;
mod factor_usability;
mod found;
mod grant;
mod group;
mod invitation;
mod issuer;
mod listed;
mod mcp;
mod member;
pub mod name;
mod node;
mod ownership;
mod peek;
mod people_index;
mod policy;
mod proxy_target;
mod read;
mod recovery;
mod replay_cache;
mod required;
mod retired_key;
mod roster;
mod rotation;
mod saml;
mod scope;
mod search;
mod session_clients;
mod settings;
mod settings_index;
mod settings_merge;
mod site;
pub mod status;
mod subject_salt;
pub mod text;
mod token_access;
mod upstream_identity;
mod user;
mod user_code;
mod value;
mod view;
mod wanted;
mod wrapping;

pub use access::{AppDenial, AppRule, DenialReason, RESTRICTIONS, SecondFactor};
pub use alias::{Alias, AliasOwner, MAX_ALIASES, Namespace};
pub use api_token::{ApiToken, KnownWrites, MAX_TOKEN_OWNERS, TokenOwner, TokenStatus};
pub use app_index::AppIndex;
pub use app_logo::{AppLogo, MAX_APP_LOGO_BYTES};
pub use app_password::{AppPassword, MAX_APP_PASSWORD_NAME_BYTES, RevocationMarks};
pub use app_protocol::AppProtocol;
pub use capability::Capability;
pub use cell_id::CellId;
pub use claims::{ClaimTypes, Claims, OwnClaims, TOKEN_CLAIMS};
pub use client::{Client, MAX_ACCESS_TTL_S};
pub use client_auth::{ClientAuthMethod, ClientSecret, FormerSecret, SharedSecrets};
pub use consent::Consent;
pub use cutoff::{KnownCutoffs, Subject};
pub use email_change::{EmailChange, ProfileSource};
pub use entry::{EntryId, EntryKind, EntryValue, MAX_ENTRY_BYTES, MAX_UNKNOWN_VALUES, Names};
pub use exchange::ExchangeRule;
pub use factor::{
    AUTHENTICATOR_SECRET_BYTES, Authenticator, MAX_PASSKEYS, MAX_RECOVERY_CODES, Passkey, RecoveryCodes,
};
pub use factor_resets::{Enrolments, FactorResets, ResetCounts};
pub use factor_usability::PasskeyLockout;
pub use found::Aliases;
pub use grant::{ClaimStatus, CodeClaim, GrantId, REDEMPTION_BYTES};
pub use group::{Group, Membership};
pub use invitation::{InvitationCreator, InvitationStatus, InvitationUse, UserInvitation};
pub use issuer::TrustedIssuer;
pub use listed::{AppLine, ListedApp, ListedSession, MAX_LISTED, list_of, listed_until};
pub(crate) use mcp::{MCP_REGISTRATION_PREFIX, McpClientOrigin, is_mcp_client_key};
pub use mcp::{McpClientKind, McpServerMark, canonical_mcp_resource, mcp_client_key};
pub use member::{Collection, ConflictRule, Kind, Member, Plain, PlainKind, TABLE, schema_of};
pub use node::{KeyStage, NodeRecord, PinnedPeer, PublishedKey};
pub use ownership::{AppliedMark, ObjectKind, Ownership};
pub use people_index::PeopleIndex;
pub use policy::{ClusterPolicies, Enrolment, FilePolicyStart, PolicyAuthor};
pub use proxy_target::{ProxyOrigin, is_public_path};
pub use read::{TokenKey, User};
pub use recovery::Unconfirmed;
pub use replay_cache::{ReplayCache, Seen};
pub use roster::{Roster, Statement, StatementKind};
pub use rotation::{Rotation, TAG_BYTES};
pub use saml::{AppCertificates, SAML_EXPIRY_WARNING, SamlCertificate};
pub use scope::Scope;
pub use search::PeopleSlice;
pub use session_clients::{MAX_SESSION_CLIENTS, SessionClients};
pub use settings::{
    MAX_PROVIDERS, MAX_SITE_LOGO_BYTES, SectionName, SectionSettings, SettingValue, SiteLogo, StoredSection,
};
pub use settings_index::SettingsIndex;
pub use settings_merge::MergedSection;
pub use site::{AppOrigin, SiteFault, SiteOrigin, normalized_origin};
pub use subject_salt::SubjectSalt;
pub use token_access::{Permission, TokenAccess, TokenDenial, TokenGrant, TokenRole};
pub use upstream_identity::UpstreamIdentity;
pub use user::{Address, Credential, Origin, Profile, Sub};
pub use user_code::{DeviceRequest, UserCode};
pub use value::Value;
pub use view::{Identity, JwsSigner, Readiness, Signer, View};
pub use wanted::{DataKey, MissingData};
pub use wrapping::{WrappingKey, WrappingKeyId, WrappingKeyMeta, WrappingKeys};

// Released names.
#[doc(hidden)]
pub use self::{DataKey as Thing, DenialReason as Barred, MissingData as Wanted, StatementKind as Word};

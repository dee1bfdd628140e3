//! Credentials, and the rules by which they expire or are revoked: second factors, sessions, grants, API tokens and
//! app passwords.
//!
//! Password hashes are stored with the user in `users`, and client secrets with the app in `apps`.

mod api_token;
mod app_password;
mod converted_cutoffs;
mod exposure;
mod factor;
mod factor_resets;
mod factor_usability;
pub(super) mod grant;
mod imported_factor;
mod imported_hash;
mod mark;
mod notice;
mod replay_cache;
pub(super) mod rotation;
pub(super) mod session_clients;
pub(super) mod session_list;
mod stamp;
mod status_mark;
mod token_access;
pub(super) mod user_code;
mod validity;

pub(crate) use api_token::MAX_TOKEN_OWNERS;
pub(crate) use api_token::StoredToken;
pub use api_token::{ApiToken, TokenOwner, TokenStatus};
pub use app_password::{AppPassword, MAX_APP_PASSWORD_NAME_BYTES, RevocationMarks};
pub use converted_cutoffs::ConvertedCutoffs;
pub use exposure::Exposure;
pub use factor::{AUTHENTICATOR_SECRET_BYTES, Authenticator, MAX_PASSKEYS, Passkey, RecoveryCodes};
pub use factor_resets::{Enrolments, FactorResets, ResetCounts};
pub use factor_usability::PasskeyLockout;
pub use grant::{ClaimStatus, CodeClaim, GrantId, REDEMPTION_BYTES};
pub(crate) use imported_factor::parent_domains;
pub use imported_factor::{PasskeyHandle, TotpAlgorithm, TotpKey};
pub(crate) use imported_hash::ImportedHashCursor;
pub(crate) use imported_hash::MAX_IMPORTED_HASH_BYTES;
pub use imported_hash::{ImportedPassword, ImportedSecret};
pub use mark::RevocationMark;
pub use notice::{NOTICE_TTL, RevocationNotice};
pub use replay_cache::{ReplayCache, ReplayStatus};
pub use rotation::{RefreshRotation, TAG_BYTES};
pub use session_clients::SessionClients;
pub use session_list::{
    AppListing, ListedApp, ListedSession, MAX_LISTED_PER_USER, SignOutEffects, list_entry_expiry, list_entry_id,
};
pub use stamp::RevocationStamp;
pub use status_mark::KnownWrites;
pub(crate) use status_mark::StatusMark;
pub use token_access::{Permission, TokenAccess, TokenDenial, TokenGrant, TokenRole};
pub(crate) use user_code::MAX_DEVICE_ENTRY_BYTES;
pub use user_code::{DeviceRequest, UserCode};
pub use validity::CredentialKind;
pub(crate) use validity::{CredentialRejection, Requirements, Revocable, Validity};

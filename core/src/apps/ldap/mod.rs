//! Read-only LDAP (RFC 4511): apps look up users and groups, and check passwords. Each app has its own tree:
//!
//! ```text
//! dc=APP,dc=symbolon
//! ├── cn=service           the bind account
//! ├── ou=people
//! │   └── uid=USER
//! └── ou=groups
//!     └── cn=GROUP
//! ```
//!
//! Entries are not stored: each operation derives them from a snapshot of the node's state. The server crate decodes
//! requests and streams the results.
//!
//! A node that does not validate credentials closes new LDAPS connections before the TLS handshake, and open ones after
//! returning `unavailable`, so that apps try their next URL. It never returns a partial list as a success.

mod bind;
mod condition;
mod dn;
mod entry;
mod filter;
mod index;
mod schema;
mod search;
mod subschema;
mod tree;

pub(crate) use self::bind::has_own_dn;
pub use self::bind::{Bind, BindFault, Binding, ConfirmBind, UnconfirmedBinding};
pub use self::dn::{Dn, DnBuilder, TreePosition};
pub use self::entry::{AttributeValues, SearchEntry};
pub use self::filter::Filter;
pub use self::index::LdapIndex;
pub use self::search::{PageRequest, Scope, Search, SearchRequest, SearchStep};
pub use self::tree::{RootOptions, Tree};
use crate::request::{Change, Context, Refusal};
use crate::state::{Activity, Client, View};
use crate::time::Now;

/// The OID of the StartTLS operation (RFC 4511, section 4.14).
pub const START_TLS: &str = "1.3.6.1.4.1.1466.20037";
/// The OID of the "Who am I?" operation (RFC 4532).
pub const WHO_AM_I: &str = "1.3.6.1.4.1.4203.1.11.3";
/// The OID of the paged results control (RFC 2696).
pub const PAGED_RESULTS: &str = "1.2.840.113556.1.4.319";

/// The result codes that this server returns (RFC 4511, appendix A).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the code of its name")]
pub enum ResultCode {
    Success = 0,
    OperationsError = 1,
    ProtocolError = 2,
    TimeLimitExceeded = 3,
    SizeLimitExceeded = 4,
    CompareFalse = 5,
    CompareTrue = 6,
    AuthMethodNotSupported = 7,
    AdminLimitExceeded = 11,
    UnavailableCriticalExtension = 12,
    ConfidentialityRequired = 13,
    UndefinedAttributeType = 17,
    NoSuchObject = 32,
    InvalidDnSyntax = 34,
    InvalidCredentials = 49,
    InsufficientAccessRights = 50,
    Busy = 51,
    Unavailable = 52,
    UnwillingToPerform = 53,
}

/// The result of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LdapResult {
    /// The result code.
    pub code: ResultCode,
    /// The diagnostic message, which apps write to their logs.
    pub message: &'static str,
}

impl ResultCode {
    /// The stable name in metrics.
    pub fn name(self) -> &'static str {
        match self {
            ResultCode::Success => "success",
            ResultCode::OperationsError => "operations_error",
            ResultCode::ProtocolError => "protocol_error",
            ResultCode::TimeLimitExceeded => "time_limit_exceeded",
            ResultCode::SizeLimitExceeded => "size_limit_exceeded",
            ResultCode::CompareFalse => "compare_false",
            ResultCode::CompareTrue => "compare_true",
            ResultCode::AuthMethodNotSupported => "auth_method_not_supported",
            ResultCode::AdminLimitExceeded => "admin_limit_exceeded",
            ResultCode::UnavailableCriticalExtension => "unavailable_critical_extension",
            ResultCode::ConfidentialityRequired => "confidentiality_required",
            ResultCode::UndefinedAttributeType => "undefined_attribute_type",
            ResultCode::NoSuchObject => "no_such_object",
            ResultCode::InvalidDnSyntax => "invalid_dn_syntax",
            ResultCode::InvalidCredentials => "invalid_credentials",
            ResultCode::InsufficientAccessRights => "insufficient_access_rights",
            ResultCode::Busy => "busy",
            ResultCode::Unavailable => "unavailable",
            ResultCode::UnwillingToPerform => "unwilling_to_perform",
        }
    }

    /// A result with this code and a diagnostic message.
    pub const fn with_message(self, message: &'static str) -> LdapResult {
        LdapResult { code: self, message }
    }
}

impl LdapResult {
    /// The operation succeeded.
    pub const SUCCESS: LdapResult = ResultCode::Success.with_message("");
    /// This node may be stale.
    pub const UNAVAILABLE: LdapResult =
        ResultCode::Unavailable.with_message("this node is not ready or its data may be stale: try another node");
    /// A bind failed. All causes have the same response, so that it reveals nothing about the account.
    pub const INVALID_CREDENTIALS: LdapResult = ResultCode::InvalidCredentials.with_message("");
}

/// Checks that this node may answer. An app that synchronizes its users would take a stale result for deletions. LDAP
/// clients do not poll `/readyz`, so every reason that is reported there counts.
///
/// # Errors
/// [`LdapResult::UNAVAILABLE`].
pub fn check_available(view: &View, _now: Now) -> Result<(), LdapResult> {
    if view.may(Activity::Validate) { Ok(()) } else { Err(LdapResult::UNAVAILABLE) }
}

/// Normalizes and validates a new or edited app. See [`super::prepare_app`].
pub(super) fn prepare_app(
    _on: &Context<'_>,
    id: &str,
    client: Client,
    _known: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    // The ID is part of every DN, where case is ignored.
    if !id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_.".contains(&byte)) {
        let problem =
            "the ID of an LDAP app may contain only lowercase letters, digits, hyphens, underscores and periods";
        return Err(Refusal::invalid("client_id", problem));
    }
    Ok((client, Vec::new()))
}

/// The further changes when an app is deleted.
pub(super) fn deletion_changes(_on: &Context<'_>, _id: &str, _client: &Client) -> Vec<Change> {
    Vec::new()
}

//! The error response of OAuth 2.0 (RFC 6749, section 5.2). It never carries what a caller presented as a secret.

use serde::ser::{Serialize, SerializeStruct, Serializer};

use crate::fault::Message;
use crate::state::CredentialRejection;

/// Seconds after which a client may try again when this node cannot issue tokens.
const RETRY_AFTER_S: u32 = 2;

const AUTHORIZATION_PENDING: &str = "authorization_pending";

/// An error response. It serialises to `{"error", "error_description"}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OAuthError {
    /// `error`.
    pub error: &'static str,
    /// `error_description`, in the characters that RFC 6749 allows there.
    pub description: String,
    /// The HTTP status.
    pub status: u16,
    /// Whether a `WWW-Authenticate` header goes with the error, see [`OAuthError::www_authenticate`]. True for every
    /// 401 of `invalid_client`, whatever the client tried: RFC 9110, section 15.5.2 allows no 401 without a challenge.
    pub challenge: bool,
    /// Seconds for a `Retry-After` header.
    pub retry_after_s: Option<u32>,
    /// The description with its ID and arguments, if it has an ID. It is not sent to the client.
    pub reason: Option<Box<Message>>,
}

impl OAuthError {
    /// This error for a rejected credential, unless the node could not validate it.
    pub(crate) fn or_not_ready(self, rejection: CredentialRejection) -> OAuthError {
        if rejection == CredentialRejection::Unavailable { OAuthError::not_ready() } else { self }
    }

    /// The error of a node that may not validate credentials.
    pub(crate) fn not_ready() -> OAuthError {
        OAuthError::temporarily_unavailable("this node is not ready")
    }

    fn new(error: &'static str, status: u16, description: &str) -> OAuthError {
        let description = description.chars().map(|c| if is_description_char(c) { c } else { '?' }).collect();
        OAuthError { error, description, status, challenge: false, retry_after_s: None, reason: None }
    }

    /// Creates an error whose description has an ID. `kind` is a constructor, such as [`OAuthError::invalid_grant`].
    pub fn with_message(kind: fn(&str) -> OAuthError, message: Message) -> OAuthError {
        let error = kind(&message.text);
        OAuthError { reason: Some(Box::new(message)), ..error }
    }

    /// The error's message for the audit log, with any ID.
    pub fn message(&self) -> Message {
        Message { text: self.to_string(), ..self.reason.as_deref().cloned().unwrap_or_default() }
    }

    /// Creates an error with the given code and status 400.
    pub(crate) fn with_code(error: &'static str, description: &str) -> OAuthError {
        OAuthError::new(error, 400, description)
    }

    /// A parameter is missing, malformed, or repeated; or more than one way to authenticate was used.
    pub fn invalid_request(description: &str) -> OAuthError {
        OAuthError::new("invalid_request", 400, description)
    }

    /// Client authentication failed.
    pub fn invalid_client(description: &str) -> OAuthError {
        OAuthError { challenge: true, ..OAuthError::new("invalid_client", 401, description) }
    }

    /// A grant or token was issued to another client, or is no longer valid.
    pub(crate) fn invalid_grant(description: &str) -> OAuthError {
        OAuthError::new("invalid_grant", 400, description)
    }

    /// The user has not decided yet, so the device must poll again (RFC 8628, section 3.5).
    pub(crate) fn authorization_pending() -> OAuthError {
        OAuthError::new(AUTHORIZATION_PENDING, 400, "the user has not yet approved or denied the request")
    }

    /// Whether this is [`OAuthError::authorization_pending`].
    pub fn is_pending(&self) -> bool {
        self.error == AUTHORIZATION_PENDING
    }

    /// The request is still pending, and the device is polling too often.
    pub fn slow_down() -> OAuthError {
        OAuthError::new("slow_down", 400, "the request is still pending: increase the polling interval by 5 seconds")
    }

    /// The user denied the device's request.
    pub fn access_denied(description: &str) -> OAuthError {
        OAuthError::new("access_denied", 400, description)
    }

    /// The device code has expired.
    pub(crate) fn expired_token(description: &str) -> OAuthError {
        OAuthError::new("expired_token", 400, description)
    }

    /// This client may not use this grant.
    pub(crate) fn unauthorized_client(description: &str) -> OAuthError {
        OAuthError::new("unauthorized_client", 400, description)
    }

    /// This server does not have this grant type.
    pub(crate) fn unsupported_grant_type(description: &str) -> OAuthError {
        OAuthError::new("unsupported_grant_type", 400, description)
    }

    /// A scope is malformed, unknown, or not this client's.
    pub(crate) fn invalid_scope(description: &str) -> OAuthError {
        OAuthError::new("invalid_scope", 400, description)
    }

    /// A `resource` (RFC 8707, section 2) or `audience` is not this client's.
    pub(crate) fn invalid_target(description: &str) -> OAuthError {
        OAuthError::new("invalid_target", 400, description)
    }

    /// This node cannot issue tokens now; another one may.
    pub fn temporarily_unavailable(description: &str) -> OAuthError {
        OAuthError {
            retry_after_s: Some(RETRY_AFTER_S),
            ..OAuthError::new("temporarily_unavailable", 503, description)
        }
    }

    /// The value of `WWW-Authenticate`, if the error comes with a challenge (RFC 7617, section 2).
    pub fn www_authenticate(&self, realm: &str) -> Option<String> {
        self.challenge.then(|| format!("Basic realm=\"{}\", charset=\"UTF-8\"", sanitize_realm(realm)))
    }
}

/// A realm in a form that is safe inside a quoted header value.
pub fn sanitize_realm(realm: &str) -> String {
    realm.chars().filter(|c| matches!(c, ' '..='~') && !matches!(c, '"' | '\\')).collect()
}

/// `%x20-21 / %x23-5B / %x5D-7E` (RFC 6749, appendix A.8).
fn is_description_char(c: char) -> bool {
    matches!(c, ' '..='~') && c != '"' && c != '\\'
}

impl std::fmt::Display for OAuthError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.error, self.description)
    }
}

impl std::error::Error for OAuthError {}

impl Serialize for OAuthError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_struct("OAuthError", 2)?;
        object.serialize_field("error", self.error)?;
        object.serialize_field("error_description", &self.description)?;
        object.end()
    }
}

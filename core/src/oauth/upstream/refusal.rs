//! Explains to administrators why an upstream provider failed a sign-in.

use super::probe::{INVALID_CLIENT_ERRORS, INVALID_CODE_ERRORS};
use crate::delivery::FailureKind;
use crate::oauth::Form;
use crate::request::FailedCall;

/// The longest quotation from an authorization response, in characters.
const MAX_REASON_CHARS: usize = 200;

/// A provider's reason for a failed sign-in.
#[derive(Clone, Debug)]
pub struct ProviderRefusal {
    /// The reason, on one line.
    pub problem: String,
    /// Its effect on the provider's health. `None` if a visitor can cause it, who must not be able to raise an alarm.
    pub kind: Option<FailureKind>,
}

impl ProviderRefusal {
    /// The error in an authorization response (RFC 6749, section 4.1.2.1), unless it is a plain cancellation.
    pub(super) fn from_response(response: &Form) -> Option<ProviderRefusal> {
        let reason = match (response.get("error")?, response.get("error_description")) {
            ("access_denied", None) => return None,
            (error, None) => error.to_owned(),
            (error, Some(description)) => format!("{error}: {description}"),
        };
        let printable = |char: char| if char.is_ascii_graphic() || char.is_alphanumeric() { char } else { ' ' };
        Some(ProviderRefusal { problem: reason.chars().take(MAX_REASON_CHARS).map(printable).collect(), kind: None })
    }

    pub(super) fn from_call(call: &FailedCall) -> ProviderRefusal {
        let error = call.error.as_str();
        let kind = match call.status {
            // The error code comes before the status, because GitHub reports errors with status 200.
            _ if INVALID_CODE_ERRORS.contains(&error) => None,
            _ if INVALID_CLIENT_ERRORS.contains(&error) => Some(FailureKind::Lasting),
            Some(401) if call.is_token_request => Some(FailureKind::Lasting),
            Some(200..300 | 400 | 403) if call.is_token_request => None,
            _ => Some(FailureKind::Transient),
        };
        ProviderRefusal { problem: call.problem.clone(), kind }
    }
}

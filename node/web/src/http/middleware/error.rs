//! Converts API and OAuth errors to HTTP responses, which contain only what the caller may know.

use axum::Json;
use axum::response::{IntoResponse, Response};
use hyper::header::{ACCEPT, CACHE_CONTROL, HeaderValue, PRAGMA, RETRY_AFTER, WWW_AUTHENTICATE};
use hyper::{HeaderMap, StatusCode};
use symbolon_api::error::ErrorBody;
use symbolon_core::fault::Reject;
use symbolon_core::login::{AccountFault, LoginFault, SessionFault};
use symbolon_core::oauth::OAuthError;
use symbolon_core::request::{Refusal, Unavailable, UserDenial};

/// Seconds after which it makes sense to try again.
const RETRY_S: u32 = 1;

/// An error of our own API: `{"error": "stable_name", "message": "…"}`.
#[derive(Debug)]
pub struct ApiError {
    pub(in crate::http) status: u16,
    pub(in crate::http) error: &'static str,
    pub(in crate::http) message: String,
    retry: bool,
}

/// The content of an error. It travels in the extensions of the response, so that a browser can get a page instead of the JSON.
#[derive(Clone)]
pub(in crate::http) struct ErrorContent {
    pub(in crate::http) error: &'static str,
    pub(in crate::http) message: String,
}

/// Whether somebody reads the answer in a browser. Scripts of pages, and other programs, want JSON.
pub(in crate::http) fn accepts_html(headers: &HeaderMap) -> bool {
    let accepts = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    accepts.flat_map(|all| all.split(',')).any(|kind| kind.trim().starts_with("text/html"))
}

impl ApiError {
    /// Creates an error with a status, a stable name and a message.
    pub fn new(status: u16, error: &'static str, message: impl Into<String>) -> ApiError {
        ApiError { status, error, message: message.into(), retry: false }
    }

    pub(in crate::http) fn retry(self) -> ApiError {
        ApiError { retry: true, ..self }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> ApiError {
        let message = refusal.to_string();
        match refusal {
            Refusal::NotFound { .. } => ApiError::new(404, "not_found", message),
            Refusal::Exists { .. } | Refusal::Collision(_) => ApiError::new(409, "exists", message),
            Refusal::Protected { .. } => ApiError::new(409, "protected", message),
            Refusal::Forbidden(_) => ApiError::new(403, "insufficient_permission", message),
            Refusal::Denied(UserDenial::Role | UserDenial::RoleWithheld) => {
                ApiError::new(403, "not_an_admin", message)
            }
            Refusal::Denied(UserDenial::SessionEnded | UserDenial::NotRecent | UserDenial::NotRecentForApp) => {
                ApiError::new(403, "sign_in_again", message)
            }
            Refusal::Unavailable => ApiError::new(503, "unavailable", message).retry(),
            Refusal::Invalid(_) => ApiError::new(400, "invalid", message),
        }
    }
}

impl From<Unavailable> for ApiError {
    fn from(unavailable: Unavailable) -> ApiError {
        let message = unavailable.to_string();
        match unavailable {
            Unavailable::Busy => ApiError::new(503, "busy", message).retry(),
            Unavailable::Down(_) | Unavailable::Unheard => ApiError::new(503, "unavailable", message).retry(),
        }
    }
}

impl From<LoginFault> for ApiError {
    fn from(fault: LoginFault) -> ApiError {
        match fault {
            LoginFault::BadCredentials => ApiError::new(401, "bad_credentials", fault.to_string()),
            LoginFault::WrongCode => ApiError::new(401, "bad_code", fault.to_string()),
            LoginFault::TooLate => ApiError::new(401, "too_late", fault.to_string()),
            LoginFault::Passkey(_) => ApiError::new(401, "bad_passkey", fault.to_string()),
            LoginFault::DirectorySilent => ApiError::new(503, "directory_silent", fault.to_string()).retry(),
            LoginFault::MustChange => ApiError::new(403, "password_must_change", fault.to_string()),
            LoginFault::Ended => ApiError::new(403, "account_ended", fault.to_string()),
            LoginFault::NotReady => ApiError::new(503, "unavailable", fault.to_string()).retry(),
        }
    }
}

impl From<AccountFault> for ApiError {
    fn from(fault: AccountFault) -> ApiError {
        match fault {
            AccountFault::SignInAgain => ApiError::new(403, "sign_in_again", fault.to_string()),
            AccountFault::LinkRequired => ApiError::new(403, "link_required", fault.to_string()),
            AccountFault::Invalid(_) => ApiError::new(400, "invalid", fault.to_string()),
            AccountFault::Login(fault) => fault.into(),
        }
    }
}

impl From<SessionFault> for ApiError {
    fn from(fault: SessionFault) -> ApiError {
        match fault {
            SessionFault::Void(_) => ApiError::new(401, "invalid_session", fault.to_string()),
            SessionFault::NotYet => ApiError::new(503, "unavailable", fault.to_string()).retry(),
        }
    }
}

impl From<Reject> for ApiError {
    fn from(reject: Reject) -> ApiError {
        ApiError::new(reject.status(), reject.name(), "the frame was rejected")
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = ErrorBody { error: self.error.to_owned(), message: self.message.clone() };
        let mut response = Json(body).into_response();
        *response.status_mut() = status(self.status);
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if self.retry {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(RETRY_S));
        }
        response.extensions_mut().insert(ErrorContent { error: self.error, message: self.message });
        response
    }
}

/// An error of an OAuth endpoint, and the realm for `WWW-Authenticate`.
pub(in crate::http) struct OAuthFailure {
    pub(in crate::http) error: OAuthError,
    pub(in crate::http) realm: String,
}

impl IntoResponse for OAuthFailure {
    fn into_response(self) -> Response {
        let OAuthFailure { error, realm } = self;
        let mut response = Json(&error).into_response();
        *response.status_mut() = status(error.status);
        let headers = response.headers_mut();
        no_store(headers);
        if let Some(challenge) = error.www_authenticate(&realm).and_then(|text| HeaderValue::try_from(text).ok()) {
            headers.insert(WWW_AUTHENTICATE, challenge);
        }
        if let Some(seconds) = error.retry_after_s {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

/// Forbids caches to keep the answer, as RFC 6749, section 5.1 asks for every answer with a token or a secret.
pub(in crate::http) fn no_store(headers: &mut HeaderMap) {
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
}

fn status(code: u16) -> StatusCode {
    StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

//! Converts API and OAuth errors to HTTP responses, which contain only what the caller may know.

use axum::Json;
use axum::response::{IntoResponse, Response};
use hyper::header::{ACCEPT, CACHE_CONTROL, HeaderValue, PRAGMA, RETRY_AFTER, WWW_AUTHENTICATE};
use hyper::{HeaderMap, StatusCode};
use symbolon_api::error::{ErrorBody, ErrorReason};
use symbolon_base::formats::headers::split_header;
use symbolon_core::fault::{Message, Reject};
use symbolon_core::login::{AccountFault, LoginFault, SessionFault};
use symbolon_core::oauth::OAuthError;
use symbolon_core::request::{MissingConfirmation, Refusal, Unavailable, UserDenial};

use crate::i18n::Texts;

/// The beginnings of the English messages whose subject is their field.
const PREDICATES: [&str; 6] = ["must ", "is ", "contains ", "requires ", "does not ", "cannot be "];
/// The value of the `Retry-After` header, in seconds.
const RETRY_AFTER_S: u32 = 1;

/// An error of our own API: `{"error": "stable_name", "message": "…"}`.
#[derive(Debug)]
pub struct ApiError {
    pub status: u16,
    pub error: &'static str,
    pub message: String,
    /// The message in English, with any ID and field. `message` may have been translated since.
    pub reason: Box<Message>,
    /// The sentence to show at the field, once the error is translated.
    at_field: Option<String>,
    /// The side effect that the caller must confirm, if that is the error.
    pub missing_confirmation: Option<Box<MissingConfirmation>>,
    retry: bool,
}

/// The content of an error. It travels in the extensions of the response, so that a browser can get a page instead of the JSON.
#[derive(Clone)]
pub struct ErrorContent {
    pub error: &'static str,
    pub message: String,
    pub reason: Box<Message>,
}

/// Whether a browser displays the response to a user. Scripts and other programs expect JSON.
pub fn accepts_html(headers: &HeaderMap) -> bool {
    split_header(headers, ACCEPT, b',').any(|kind| kind.starts_with("text/html"))
}

impl ApiError {
    /// Creates an error with a status, a stable name and a message.
    pub fn new(status: u16, error: &'static str, message: impl Into<String>) -> ApiError {
        ApiError::with_message(status, error, Message { text: message.into(), ..Message::default() })
    }

    /// Like [`ApiError::new`], for a message that has an ID or a field.
    pub fn with_message(status: u16, error: &'static str, message: Message) -> ApiError {
        ApiError {
            status,
            error,
            message: message.text.clone(),
            reason: Box::new(message),
            at_field: None,
            missing_confirmation: None,
            retry: false,
        }
    }

    /// The message without the field's name, if the error is about one of these fields.
    pub fn field_message(&self, fields: &[&str]) -> Option<&str> {
        self.field().filter(|field| fields.contains(field)).map(|_| self.problem())
    }

    /// The request field that is invalid, if any.
    pub fn field(&self) -> Option<&str> {
        self.reason.field.as_deref()
    }

    /// The message without the field's name.
    pub fn problem(&self) -> &str {
        self.at_field.as_deref().unwrap_or_else(|| self.reason.strip_field(&self.message))
    }

    /// Words the error for a page, as a sentence in the user's language without the `field: ` prefix.
    pub fn translated(mut self, texts: &Texts) -> ApiError {
        // A page has a checkbox in place of the flag that the message names.
        if let Some(missing) = &self.missing_confirmation {
            *self.reason = missing.consequence.clone();
        }

        let text = self.reason.strip_field(&self.reason.text).to_owned();
        let lacks_subject = PREDICATES.iter().any(|verb| text.starts_with(verb));
        let problem = Message { field: None, text, ..Message::clone(&self.reason) };
        let sentence = texts.localize_sentence(&problem);
        // Away from its field, a message such as "must be a URL" needs the field's name as its subject.
        self.message = match self.field().filter(|_| lacks_subject) {
            Some(field) => format!("{field} {}.", texts.localize(&problem)),
            None => sentence.clone(),
        };
        ApiError { at_field: Some(sentence), ..self }
    }

    /// Sets the invalid field, and leaves the message unchanged.
    pub(crate) fn with_field(mut self, field: &str) -> ApiError {
        self.reason.field = Some(field.to_owned());
        self
    }

    /// Adapts an error to a request whose field is `username`. The core calls that field `user`.
    pub(crate) fn with_username_field(self) -> ApiError {
        if self.field() == Some("user") { self.with_field("username") } else { self }
    }

    pub fn retryable(self) -> ApiError {
        ApiError { retry: true, ..self }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> ApiError {
        let message = refusal.message();
        match refusal {
            Refusal::NotFound { .. } => ApiError::with_message(404, "not_found", message),
            Refusal::Exists { .. } | Refusal::Collision(_) => ApiError::with_message(409, "exists", message),
            Refusal::Protected { .. } => ApiError::with_message(409, "protected", message),
            Refusal::Forbidden(_) => ApiError::with_message(403, "insufficient_permission", message),
            Refusal::Denied(UserDenial::Role | UserDenial::RoleWithheld) => {
                ApiError::with_message(403, "not_an_admin", message)
            }
            Refusal::Denied(
                UserDenial::SessionEnded
                | UserDenial::NotRecent
                | UserDenial::NotRecentForApp
                | UserDenial::NotRecentForRole,
            ) => ApiError::with_message(403, "sign_in_again", message),
            Refusal::Unavailable => ApiError::with_message(503, "unavailable", message).retryable(),
            Refusal::Invalid(_) => ApiError::with_message(400, "invalid", message),
            Refusal::ConfirmationRequired(missing) => ApiError {
                missing_confirmation: Some(missing),
                ..ApiError::with_message(409, "confirmation_required", message)
            },
        }
    }
}

impl From<Unavailable> for ApiError {
    fn from(unavailable: Unavailable) -> ApiError {
        let message = unavailable.to_string();
        match unavailable {
            Unavailable::Busy => ApiError::new(503, "busy", message).retryable(),
            Unavailable::Down(_) | Unavailable::Unheard => ApiError::new(503, "unavailable", message).retryable(),
        }
    }
}

impl From<LoginFault> for ApiError {
    fn from(fault: LoginFault) -> ApiError {
        let message = fault.message();
        match fault {
            LoginFault::BadCredentials => ApiError::with_message(401, "bad_credentials", message),
            LoginFault::WrongCode => ApiError::with_message(401, "bad_code", message),
            LoginFault::TooLate => ApiError::with_message(401, "too_late", message),
            LoginFault::Passkey(_) => ApiError::with_message(401, "bad_passkey", message),
            LoginFault::DirectorySilent => ApiError::with_message(503, "directory_silent", message).retryable(),
            LoginFault::MustChange => ApiError::with_message(403, "password_must_change", message),
            LoginFault::Ended => ApiError::with_message(403, "account_ended", message),
            LoginFault::ProviderSignInRequired => ApiError::with_message(403, "provider_sign_in_required", message),
            LoginFault::NotReady => ApiError::with_message(503, "unavailable", message).retryable(),
        }
    }
}

impl From<AccountFault> for ApiError {
    fn from(fault: AccountFault) -> ApiError {
        let message = fault.message();
        match fault {
            AccountFault::SignInAgain => ApiError::with_message(403, "sign_in_again", message),
            AccountFault::LinkRequired => ApiError::with_message(403, "link_required", message),
            AccountFault::Invalid(_) => ApiError::with_message(400, "invalid", message),
            AccountFault::Login(fault) => fault.into(),
        }
    }
}

impl From<SessionFault> for ApiError {
    fn from(fault: SessionFault) -> ApiError {
        match fault {
            SessionFault::Void(_) => ApiError::new(401, "invalid_session", fault.to_string()),
            SessionFault::NotYet => ApiError::new(503, "unavailable", fault.to_string()).retryable(),
        }
    }
}

impl From<Reject> for ApiError {
    fn from(reject: Reject) -> ApiError {
        ApiError::new(reject.status(), reject.name(), "the frame was rejected")
    }
}

/// The ID, arguments and field of a message, as the admin API returns them.
pub fn to_api_reason(message: &Message) -> Option<ErrorReason> {
    ErrorReason::from_parts(message.id, &message.args, message.field.as_deref())
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let reason = to_api_reason(&self.reason);
        let body = ErrorBody { error: self.error.to_owned(), message: self.message.clone(), reason };
        let mut response = Json(body).into_response();
        *response.status_mut() = status_code(self.status);
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if self.retry {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(RETRY_AFTER_S));
        }
        response.extensions_mut().insert(ErrorContent {
            error: self.error,
            message: self.message,
            reason: self.reason,
        });
        response
    }
}

/// An error of an OAuth endpoint, and the realm for `WWW-Authenticate`.
pub(crate) struct OAuthFailure {
    pub(crate) error: OAuthError,
    pub(crate) realm: String,
}

impl IntoResponse for OAuthFailure {
    fn into_response(self) -> Response {
        let OAuthFailure { error, realm } = self;
        let mut response = Json(&error).into_response();
        *response.status_mut() = status_code(error.status);
        let headers = response.headers_mut();
        no_store(headers);
        if let Some(challenge) =
            error.www_authenticate(&realm).and_then(|text| HeaderValue::try_from(text.into_bytes()).ok())
        {
            headers.insert(WWW_AUTHENTICATE, challenge);
        }
        if let Some(seconds) = error.retry_after_s {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

/// Prevents caching, which RFC 6749, section 5.1 requires for every response that contains a token or a secret.
pub(crate) fn no_store(headers: &mut HeaderMap) {
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
}

fn status_code(code: u16) -> StatusCode {
    StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

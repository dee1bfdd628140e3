//! Describes refused authorization requests for operators, because most apps show the user only "403".

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::redirect::{UNKNOWN_CLIENT, UNKNOWN_REDIRECT_URI, UNVERIFIED_REFUSED};
use super::{Authorization, Authorize};
use crate::oauth::{Form, mcp};
use crate::uri;

/// Errors that result from the user's choice or the need for interaction, rather than from an invalid request.
const INTERACTION_ERRORS: [&str; 4] = ["access_denied", "login_required", "consent_required", "interaction_required"];
/// The maximum length of a client ID in a log entry.
const MAX_CLIENT_CHARS: usize = 80;

impl Authorization {
    /// Describes what is wrong with the request and, if possible, which client field fixes it. `None` if the request
    /// was not refused as invalid.
    pub fn describe_refusal(&self) -> Option<String> {
        match self {
            Authorization::Back(address) => response_error(&Form::read(uri::query(address)?.as_bytes()).ok()?),
            Authorization::Post { fields, .. } => {
                let fields = fields.iter().map(|(name, value)| (*name, value.as_str()));
                response_error(&Form::read(Form::write(fields).as_bytes()).ok()?)
            }
            Authorization::Broken { problem, received, .. } => Some(match *problem {
                UNKNOWN_REDIRECT_URI => {
                    format!("{problem}: {received:?}; if the URI belongs to the client, add it to redirect_uris")
                }
                UNKNOWN_CLIENT => format!("{problem}: {received:?}"),
                UNVERIFIED_REFUSED => received.clone(),
                _ => match problem.strip_prefix(UNKNOWN_REDIRECT_URI).and_then(|rest| rest.strip_prefix(": ")) {
                    Some(difference) => format!(
                        "the redirect URI is not registered for this client: {received:?}; {difference}, so correct \
                         it in the app or add it to redirect_uris"
                    ),
                    // Other values may contain personal data, so they are omitted.
                    None => (*problem).to_owned(),
                },
            }),
            Authorization::SignIn { .. } | Authorization::Consent(_) | Authorization::NotNow(_) => None,
            // Nothing is wrong with the request.
            Authorization::Barred(_) => None,
        }
    }
}

impl Authorize {
    /// The client that the request names, in readable form.
    pub(super) fn client_label(&self) -> String {
        let form = Form::read(self.query.as_bytes()).unwrap_or_default();
        mcp::audit_name(form.get("client_id").unwrap_or_default()).chars().take(MAX_CLIENT_CHARS).collect()
    }
}

/// Extracts the error from an authorization response, which may be a signed JWT.
fn response_error(form: &Form) -> Option<String> {
    let signed = form.get("response").and_then(|token| URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok());
    let signed: Option<Value> = signed.and_then(|claims| serde_json::from_slice(&claims).ok());
    let param = |name: &str| match &signed {
        Some(claims) => claims.get(name)?.as_str(),
        None => form.get(name),
    };
    let error = param("error").filter(|error| !INTERACTION_ERRORS.contains(error))?;
    Some(format!("{error}: {}", param("error_description").unwrap_or_default()))
}

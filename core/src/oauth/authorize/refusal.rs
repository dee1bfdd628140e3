//! Why an authorization request was refused, for operators. Most apps show people no more than "403".

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::redirect::{UNKNOWN_ADDRESS, UNKNOWN_CLIENT, UNVERIFIED_REFUSED};
use super::{Authorization, Authorize};
use crate::oauth::{Form, mcp};
use crate::uri;

/// Errors that tell an app what the person did, or that a page has to be shown. The request itself is correct.
const OF_PEOPLE: [&str; 4] = ["access_denied", "login_required", "consent_required", "interaction_required"];
/// The most characters of a client id in a line for operators.
const MAX_CLIENT_CHARS: usize = 80;

impl Authorization {
    /// What is wrong with the request, and the field of the client that would mend it if there is one. `None` if it was not refused.
    pub fn refusal(&self) -> Option<String> {
        match self {
            Authorization::Back(address) => of_pairs(&Form::read(uri::query(address)?.as_bytes()).ok()?),
            Authorization::Post { fields, .. } => {
                let fields = fields.iter().map(|(name, value)| (*name, value.as_str()));
                of_pairs(&Form::read(Form::write(fields).as_bytes()).ok()?)
            }
            Authorization::Broken { problem, received, .. } => Some(match *problem {
                UNKNOWN_ADDRESS => {
                    format!("{problem}: {received:?}; if the URI belongs to the client, add it to redirect_uris")
                }
                UNKNOWN_CLIENT => format!("{problem}: {received:?}"),
                UNVERIFIED_REFUSED => received.clone(),
                _ => match problem.strip_prefix(UNKNOWN_ADDRESS).and_then(|rest| rest.strip_prefix(": ")) {
                    Some(difference) => format!(
                        "the redirect URI is not registered for this client: {received:?}; {difference}, so correct \
                         it in the app or add it to redirect_uris"
                    ),
                    // Other values may hold names of people, so they are left out.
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
    pub(super) fn client(&self) -> String {
        let form = Form::read(self.query.as_bytes()).unwrap_or_default();
        mcp::audit_name(form.get("client_id").unwrap_or_default()).chars().take(MAX_CLIENT_CHARS).collect()
    }
}

/// The error among the parameters that an app gets, which may be signed.
fn of_pairs(form: &Form) -> Option<String> {
    let signed = form.get("response").and_then(|token| URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok());
    let signed: Option<Value> = signed.and_then(|claims| serde_json::from_slice(&claims).ok());
    let told = |name: &str| match &signed {
        Some(claims) => claims.get(name)?.as_str(),
        None => form.get(name),
    };
    let error = told("error").filter(|error| !OF_PEOPLE.contains(error))?;
    Some(format!("{error}: {}", told("error_description").unwrap_or_default()))
}

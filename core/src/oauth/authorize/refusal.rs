//! Describes refused authorization requests for operators, because most apps show the user only "403".

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::{Authorization, Authorize};
use crate::fault::Message;
use crate::oauth::{Form, mcp};
use crate::request::{Context, Outcome, Question};
use crate::uri;

/// Errors that result from the user's choice or the need for interaction, rather than from an invalid request.
const INTERACTION_ERRORS: [&str; 4] = ["access_denied", "login_required", "consent_required", "interaction_required"];
/// The maximum length of a client ID in a log entry.
const MAX_CLIENT_ID_CHARS: usize = 80;

/// Like [`Authorize`], and also returns the message for operators if the request is refused as invalid.
pub struct AuthorizeWithReason(pub Authorize);

impl Question for AuthorizeWithReason {
    type Answer = (Authorization, Option<Message>);

    const NAME: &'static str = Authorize::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let mut carried = None;
        let outcome = self.0.read(on, &mut carried).unwrap_or_else(|stop| stop.into_outcome(|answer| *answer));
        outcome.map(|answer| {
            let reason = answer.refusal_message().map(|from_response| carried.unwrap_or(from_response));
            (answer, reason)
        })
    }
}

impl Authorization {
    /// The message for operators about a client ID that is not registered.
    pub fn describe_unknown_client(id: &str) -> Message {
        Message::new("client_id_not_registered", "client_id does not match a registered client: {name:?}", &[&id])
    }

    /// Describes what is wrong with the request and, if possible, which client field fixes it. `None` if the request
    /// was not refused as invalid.
    pub fn describe_refusal(&self) -> Option<String> {
        self.refusal_message().map(|message| message.text)
    }

    fn refusal_message(&self) -> Option<Message> {
        match self {
            // A redirect with a code is the usual case, and need not be parsed.
            Authorization::Back(address) if !address.contains("error=") && !address.contains("response=") => None,
            Authorization::Back(address) => {
                response_error(&Form::parse_with_duplicates(uri::query(address)?.as_bytes()).ok()?)
            }
            Authorization::Post { fields, .. } => {
                let fields = fields.iter().map(|(name, value)| (*name, value.as_str()));
                response_error(&Form::parse_with_duplicates(Form::encode_pairs(fields).as_bytes()).ok()?)
            }
            Authorization::Broken { reason: Some(reason), .. } => Some(Message::clone(reason)),
            // The received value may contain personal data, so it is omitted.
            Authorization::Broken { problem, .. } => Some(Message::without_id(problem)),
            Authorization::SignIn { .. } | Authorization::Consent(_) | Authorization::NotNow(_) => None,
            // Nothing is wrong with the request.
            Authorization::Barred(_) => None,
        }
    }
}

impl Authorize {
    /// The client that the request names, in readable form.
    pub(super) fn client_label(&self) -> String {
        let form = Form::parse_with_duplicates(self.query.as_bytes()).unwrap_or_default();
        mcp::client_id_for_audit(form.get("client_id").unwrap_or_default())
            .chars()
            .take(MAX_CLIENT_ID_CHARS)
            .collect()
    }
}

/// Extracts the error from an authorization response, which may be a signed JWT.
fn response_error(form: &Form) -> Option<Message> {
    let signed = form.get("response").and_then(|token| URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok());
    let signed: Option<Value> = signed.and_then(|claims| serde_json::from_slice(&claims).ok());
    let param = |name: &str| match &signed {
        Some(claims) => claims.get(name)?.as_str(),
        None => form.get(name),
    };
    let error = param("error").filter(|error| !INTERACTION_ERRORS.contains(error))?;
    Some(format!("{error}: {}", param("error_description").unwrap_or_default()).into())
}

//! Pushed authorization requests (RFC 9126). The `request_uri` contains the encrypted request, so the server stores
//! only the fact that it has been used.

use std::borrow::Cow;

use minicbor::{Decode, Encode};
use serde::Serialize;

use super::params::AuthorizationParams;
use super::redirect::Redirect;
use super::{Authorization, error_page, request_object};
use crate::oauth::client::authenticate;
use crate::oauth::dpop::ProofTarget;
use crate::oauth::sealed::{self, DecryptError, PayloadKind};
use crate::oauth::{ClientRequest, Form, OAuthError};
use crate::request::{Context, Decision, DecisionResult, EarlyExit, Work};
use crate::state::{Activity, EntryId};
use crate::time::Wall;

/// Pairs each parameter with the error for a request in which it occurs twice.
macro_rules! twice {
    ($($name:literal),+ $(,)?) => { [$(($name, concat!($name, " must not be sent more than once"))),+] };
}

const REQUEST_URI_PREFIX: &str = "urn:ietf:params:oauth:request_uri:";
/// `expires_in` for the app. The request itself expires ten seconds earlier, so that a node whose clock is a little slow does not accept it for
/// longer.
const EXPIRES_IN_S: u64 = 90;
const TTL_MS: u64 = 80_000;
/// Client authentication parameters, which are not part of the authorization request.
const CLIENT_AUTH_PARAMS: [&str; 4] = ["client_secret", "client_assertion", "client_assertion_type", "client_id"];

/// The encrypted content of a `request_uri`.
#[derive(Encode, Decode)]
struct PushedPayload {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    id: [u8; 16],
    #[n(1)]
    client: String,
    #[n(2)]
    query: String,
    #[n(3)]
    expires: Wall,
}

/// The parameters of an authorization request: from the query, from a request object, or from a pushed request.
pub(super) struct RawParams {
    pub form: Form,
    /// The id of the request, if it was pushed.
    pub pushed_id: Option<[u8; 16]>,
    /// Whether the app signed it.
    pub is_signed: bool,
    /// Set if the request as a whole is invalid.
    pub error: Option<OAuthError>,
}

/// Parameters that must not occur twice (RFC 6749, section 3.1), each with its error. Others may repeat.
const SINGLE_VALUED_PARAMS: [(&str, &str); 23] = twice![
    "client_id",
    "redirect_uri",
    "response_type",
    "response_mode",
    "scope",
    "state",
    "nonce",
    "code_challenge",
    "code_challenge_method",
    "prompt",
    "max_age",
    "ui_locales",
    "acr_values",
    "id_token_hint",
    "login_hint",
    "claims",
    "dpop_jkt",
    "authorization_details",
    "request",
    "request_uri",
    "display",
    "claims_locales",
    "registration",
];
/// The error for an unsigned request of an app that has to sign its requests (RFC 9101, section 10.5).
pub(super) const SIGNATURE_REQUIRED: &str =
    "this client must send a signed request object (require_signed_request_object)";
/// If one of these parameters is repeated, the redirect target is ambiguous, so the error is shown to the user
/// instead.
const REDIRECT_PARAMS: [&str; 2] = ["client_id", "redirect_uri"];

/// `POST /par`: an app pushes its authorization request.
#[derive(Debug)]
pub struct PushRequest(pub ClientRequest);

/// The response to a pushed authorization request (RFC 9126, section 2.2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ParResponse {
    /// The reference that the client sends to the authorization endpoint.
    pub request_uri: String,
    /// For how many seconds the `request_uri` is valid.
    pub expires_in: u64,
}

impl RawParams {
    /// Parses the query of a browser's request. With a pushed `request_uri`, all other parameters except `client_id`
    /// are ignored. A request that is already in progress may continue after it has expired.
    pub fn read(
        on: &Context<'_>,
        query: &str,
        in_progress: bool,
    ) -> Result<RawParams, EarlyExit<Box<Authorization>>> {
        let malformed = || error_page(None, "the authorization request URL is malformed", query);
        let form = Form::parse_with_duplicates(query.as_bytes()).map_err(|_| malformed())?;
        let repeated: Vec<&str> = form.duplicate_names().collect();
        if let Some((name, problem)) = SINGLE_VALUED_PARAMS.into_iter().find(|(name, _)| repeated.contains(name)) {
            return match REDIRECT_PARAMS.contains(&name) {
                true => Err(error_page(None, problem, query).into()),
                false => Ok(RawParams {
                    form,
                    pushed_id: None,
                    is_signed: false,
                    error: Some(OAuthError::invalid_request(problem)),
                }),
            };
        }
        let Some(sealed) = form.get("request_uri").and_then(|uri| uri.strip_prefix(REQUEST_URI_PREFIX)) else {
            return RawParams::from_form(on, form, in_progress).map_err(EarlyExit::Work);
        };
        let invalid =
            || error_page(None, "request_uri is invalid, expired or already used: sign in again from the app", "");
        let payload: PushedPayload =
            sealed::open(on, PayloadKind::PushedRequest, sealed).map_err(|error| match error {
                DecryptError::Invalid => invalid().into(),
                // Another node may have used a key that has not replicated here yet.
                DecryptError::Missing(key) => EarlyExit::Missing(on.state.newer_lookup(key), invalid()),
            })?;
        let is_expired = !in_progress && on.state.has_expired(payload.expires, on.now.wall);
        let is_used = on.state.entries.contains(&EntryId::pushed(payload.id));
        // A `request_uri` is bound to the client that pushed it (RFC 9126, section 2.2).
        if is_expired || is_used || form.get("client_id") != Some(payload.client.as_str()) {
            return Err(invalid().into());
        }
        let form = Form::parse(payload.query.as_bytes()).map_err(|_| malformed())?;
        Ok(RawParams { form, pushed_id: Some(payload.id), is_signed: false, error: None })
    }

    /// The query of the browser, with `ui_locales` added if a pushed or signed request hides them: pages read the languages from the query alone.
    pub(crate) fn query_with_ui_locales<'a>(&self, query: &'a str) -> Cow<'a, str> {
        let is_hidden = (self.pushed_id.is_some() || self.is_signed) && !query.contains("ui_locales=");
        match self.form.get("ui_locales").filter(|_| is_hidden) {
            Some(languages) => {
                let pair = serde_urlencoded::to_string([("ui_locales", languages)]).expect("a pair makes a query");
                format!("{query}&{pair}").into()
            }
            None => query.into(),
        }
    }

    /// The parameters of the request object, if there is one, else those of the form.
    fn from_form(on: &Context<'_>, form: Form, in_progress: bool) -> Result<RawParams, Work> {
        let verified = match form.get("request") {
            Some(text) => request_object::verify(on, &form, text, in_progress)?,
            None => None,
        };
        Ok(match verified {
            Some(Ok(form)) => RawParams { form, pushed_id: None, is_signed: true, error: None },
            Some(Err(problem)) => {
                let error = Some(OAuthError::with_code("invalid_request_object", problem));
                RawParams { form, pushed_id: None, is_signed: false, error }
            }
            None => RawParams { form, pushed_id: None, is_signed: false, error: None },
        })
    }
}

/// Binds the code of a request to the DPoP key that was proved with it (RFC 9449, section 10.1). Returns the request, also as text. If it has a
/// `dpop_jkt`, signed or not, that has to be the same key.
fn bind_dpop_key(raw: RawParams, key: Option<&str>) -> Result<(RawParams, String), OAuthError> {
    let named = raw.form.get("dpop_jkt");
    if key.is_some() && named.is_some() && key != named {
        return Err(OAuthError::with_code("invalid_dpop_proof", "dpop_jkt does not match the DPoP proof's key"));
    }
    let more = key.filter(|_| named.is_none()).map(|key| ("dpop_jkt", key));
    let query = Form::encode_pairs(raw.form.pairs().chain(more));
    let form = Form::parse(query.as_bytes())?;
    Ok((RawParams { form, ..raw }, query))
}

/// The error response for an app that pushes a request for which a browser would get an error page.
fn to_oauth_error(answer: &Authorization) -> OAuthError {
    match answer {
        Authorization::Broken { problem, .. } => OAuthError::invalid_request(problem),
        _ => OAuthError::invalid_request("the authorization request cannot be processed"),
    }
}

impl Decision for PushRequest {
    type Value = ParResponse;
    type Fault = OAuthError;

    const NAME: &'static str = "push_request";

    fn subject(&self) -> String {
        self.0.client_id()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<ParResponse, OAuthError> {
        let PushRequest(request) = self;
        let caller = authenticate(on, request)?;
        // RFC 9126, section 2.1 forbids this parameter here.
        if request.form.get("request_uri").is_some() {
            return Err(
                OAuthError::invalid_request("a pushed authorization request must not contain request_uri").into()
            );
        }
        let target = ProofTarget { method: "POST", path: "/par", token: None };
        let key =
            request.proof.as_ref().map(|proof| proof.verify(on, &target)).transpose().map_err(OAuthError::from)?;
        // The request passes through the browser inside the `request_uri`, so the client's credentials are left out.
        let own = request.form.pairs().filter(|(name, _)| !CLIENT_AUTH_PARAMS.contains(name));
        let own = Form::encode_pairs(own.chain([("client_id", &*caller.id)]));
        let raw = RawParams::from_form(on, Form::parse(own.as_bytes())?, false).map_err(EarlyExit::Work)?;
        if let Some(error) = raw.error {
            return Err(error.into());
        }
        if caller.client.require_signed_request_object == Some(true) && !raw.is_signed {
            return Err(OAuthError::invalid_request(SIGNATURE_REQUIRED).into());
        }
        let (raw, query) = bind_dpop_key(raw, key.as_deref())?;
        if raw.form.get("redirect_uri").is_none() {
            return Err(OAuthError::invalid_request("redirect_uri is missing").into());
        }
        let id = *on.crypto.bytes::<16>();
        let raw = RawParams { pushed_id: Some(id), ..raw };
        let redirect =
            Redirect::from_request(on, &raw.form).map_err(|early| early.map(|answer| to_oauth_error(&answer)))?;
        // The result is unused: a pushed request must be validated like one at the authorization endpoint (RFC 9126,
        // section 2.1).
        AuthorizationParams::read(on, &raw, &redirect)?;
        let expires = Wall(on.now.wall.0.saturating_add(TTL_MS));
        let payload = PushedPayload { id, client: caller.id.into_owned(), query, expires };
        let signer = on.state.signer.as_ref().filter(|_| on.state.may(Activity::Issue(on.now)));
        let signer = signer.ok_or_else(|| OAuthError::temporarily_unavailable("this node is not ready"))?;
        let sealed = sealed::seal(on, PayloadKind::PushedRequest, signer, &payload);
        let sealed =
            sealed.ok_or_else(|| OAuthError::invalid_request("the pushed authorization request is too long"))?;
        Ok((
            ParResponse { request_uri: format!("{REQUEST_URI_PREFIX}{sealed}"), expires_in: EXPIRES_IN_S },
            Vec::new(),
        ))
    }
}

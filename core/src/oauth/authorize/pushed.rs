//! Pushed authorization requests (RFC 9126). The server does not store them: the `request_uri` is the sealed request itself. Only the fact that a
//! request gave its code is remembered.

use std::borrow::Cow;

use minicbor::{Decode, Encode};
use serde::Serialize;

use super::params::Params;
use super::redirect::Redirect;
use super::{Authorization, broken, object};
use crate::ask::{Context, Decided, Decision, Stop, Work};
use crate::oauth::client::authenticate;
use crate::oauth::dpop::ProofTarget;
use crate::oauth::sealed::{self, SealedKind, UnsealFault};
use crate::oauth::{Form, OAuthError, Presentation};
use crate::state::{Activity, EntryId};
use crate::time::Wall;

/// Pairs each parameter with the error for a request in which it occurs twice.
macro_rules! twice {
    ($($name:literal),+ $(,)?) => { [$(($name, concat!($name, " must not be sent more than once"))),+] };
}

const PREFIX: &str = "urn:ietf:params:oauth:request_uri:";
/// `expires_in` for the app. The request itself expires ten seconds earlier, so that a node whose clock is a little slow does not accept it for
/// longer.
const EXPIRES_IN_S: u64 = 90;
const TTL_MS: u64 = 80_000;
/// Parameters of client authentication, which are no part of the authorization request.
const PROOFS: [&str; 4] = ["client_secret", "client_assertion", "client_assertion_type", "client_id"];

/// A pushed request, as it is sealed in its `request_uri`.
#[derive(Encode, Decode)]
struct Kept {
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
    pub pushed: Option<[u8; 16]>,
    /// Whether the app signed it.
    pub is_signed: bool,
    /// The error if the request as a whole is broken.
    pub flaw: Option<OAuthError>,
}

/// Parameters that must not occur twice (RFC 6749, section 3.1), each with its error. Others may repeat.
const TWICE: [(&str, &str); 23] = twice![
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
pub(super) const UNSIGNED: &str = "this client must send a signed request object (require_signed_request_object)";
/// If one of these parameters occurs twice, the server cannot know which app to send the error to, so it shows the
/// error to the person.
const OF_THE_WAY: [&str; 2] = ["client_id", "redirect_uri"];

/// `POST /par`: an app pushes its authorization request.
#[derive(Debug)]
pub struct PushRequest(pub Presentation);

/// The response to a pushed authorization request (RFC 9126, section 2.2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pushed {
    /// Stands for the request.
    pub request_uri: String,
    /// For how many seconds the `request_uri` is valid.
    pub expires_in: u64,
}

impl RawParams {
    /// Reads the parameters that a browser brings. Beside the `request_uri` of a pushed request only `client_id` counts. A request that is under way
    /// may continue after it has expired.
    pub fn read(on: &Context<'_>, query: &str, is_under_way: bool) -> Result<RawParams, Stop<Box<Authorization>>> {
        let damaged = || broken(None, "the authorization request URL is malformed", query);
        let form = Form::read(query.as_bytes()).map_err(|_| damaged())?;
        let doubled: Vec<&str> = form.doubled().collect();
        if let Some((name, problem)) = TWICE.into_iter().find(|(name, _)| doubled.contains(name)) {
            return match OF_THE_WAY.contains(&name) {
                true => Err(broken(None, problem, query).into()),
                false => Ok(RawParams {
                    form,
                    pushed: None,
                    is_signed: false,
                    flaw: Some(OAuthError::invalid_request(problem)),
                }),
            };
        }
        let Some(sealed) = form.get("request_uri").and_then(|uri| uri.strip_prefix(PREFIX)) else {
            return RawParams::opened(on, form, is_under_way).map_err(Stop::Work);
        };
        let over = || broken(None, "request_uri is invalid, expired or already used: sign in again from the app", "");
        let kept: Kept = sealed::open(on, SealedKind::Pushed, sealed).map_err(|flaw| match flaw {
            UnsealFault::Void => over().into(),
            UnsealFault::Missing(thing) => Stop::Missing(on.state.newer(thing), over()),
        })?;
        let is_late = !is_under_way && on.state.has_expired(kept.expires, on.now.wall);
        let is_used = on.state.entries.contains(&EntryId::pushed(kept.id));
        if is_late || is_used || form.get("client_id") != Some(kept.client.as_str()) {
            return Err(over().into());
        }
        let form = Form::parse(kept.query.as_bytes()).map_err(|_| damaged())?;
        Ok(RawParams { form, pushed: Some(kept.id), is_signed: false, flaw: None })
    }

    /// The query of the browser, with `ui_locales` added if a pushed or signed request hides them: pages read the languages from the query alone.
    pub fn with_languages<'a>(&self, query: &'a str) -> Cow<'a, str> {
        let is_hidden = (self.pushed.is_some() || self.is_signed) && !query.contains("ui_locales=");
        match self.form.get("ui_locales").filter(|_| is_hidden) {
            Some(languages) => {
                let pair = serde_urlencoded::to_string([("ui_locales", languages)]).expect("a pair makes a query");
                format!("{query}&{pair}").into()
            }
            None => query.into(),
        }
    }

    /// The parameters of the request object, if there is one, else those of the form.
    fn opened(on: &Context<'_>, form: Form, is_under_way: bool) -> Result<RawParams, Work> {
        let opened = match form.get("request") {
            Some(text) => object::open(on, &form, text, is_under_way)?,
            None => None,
        };
        Ok(match opened {
            Some(Ok(form)) => RawParams { form, pushed: None, is_signed: true, flaw: None },
            Some(Err(problem)) => {
                let flaw = Some(OAuthError::of("invalid_request_object", problem));
                RawParams { form, pushed: None, is_signed: false, flaw }
            }
            None => RawParams { form, pushed: None, is_signed: false, flaw: None },
        })
    }
}

/// Binds the code of a request to the DPoP key that was proved with it (RFC 9449, section 10.1). Returns the request, also as text. If it has a
/// `dpop_jkt`, signed or not, that has to be the same key.
fn bound(sent: RawParams, key: Option<&str>) -> Result<(RawParams, String), OAuthError> {
    let named = sent.form.get("dpop_jkt");
    if key.is_some() && named.is_some() && key != named {
        return Err(OAuthError::of("invalid_dpop_proof", "dpop_jkt does not match the DPoP proof's key"));
    }
    let more = key.filter(|_| named.is_none()).map(|key| ("dpop_jkt", key));
    let query = Form::write(sent.form.pairs().chain(more));
    let form = Form::parse(query.as_bytes())?;
    Ok((RawParams { form, ..sent }, query))
}

/// The error response for an app that pushes a request for which a browser would get an error page.
fn refused(answer: &Authorization) -> OAuthError {
    match answer {
        Authorization::Broken { problem, .. } => OAuthError::invalid_request(problem),
        _ => OAuthError::invalid_request("the authorization request cannot be processed"),
    }
}

impl Decision for PushRequest {
    type Value = Pushed;
    type Fault = OAuthError;

    const NAME: &'static str = "push_request";

    fn subject(&self) -> String {
        self.0.names()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Pushed, OAuthError> {
        let PushRequest(presentation) = self;
        let caller = authenticate(on, presentation)?;
        if presentation.form.get("request_uri").is_some() {
            return Err(
                OAuthError::invalid_request("a pushed authorization request must not contain request_uri").into()
            );
        }
        let shown = ProofTarget { method: "POST", path: "/par", token: None };
        let key =
            presentation.proof.as_ref().map(|proof| proof.key(on, &shown)).transpose().map_err(OAuthError::from)?;
        let own = presentation.form.pairs().filter(|(name, _)| !PROOFS.contains(name));
        let own = Form::write(own.chain([("client_id", &*caller.id)]));
        let sent = RawParams::opened(on, Form::parse(own.as_bytes())?, false).map_err(Stop::Work)?;
        if let Some(flaw) = sent.flaw {
            return Err(flaw.into());
        }
        if caller.client.require_signed_request_object == Some(true) && !sent.is_signed {
            return Err(OAuthError::invalid_request(UNSIGNED).into());
        }
        let (sent, query) = bound(sent, key.as_deref())?;
        if sent.form.get("redirect_uri").is_none() {
            return Err(OAuthError::invalid_request("redirect_uri is missing").into());
        }
        let id = *on.crypto.bytes::<16>();
        let sent = RawParams { pushed: Some(id), ..sent };
        let redirect = Redirect::read(on, &sent.form).map_err(|early| early.map(|answer| refused(&answer)))?;
        Params::read(on, &sent, &redirect)?;
        let expires = Wall(on.now.wall.0.saturating_add(TTL_MS));
        let kept = Kept { id, client: caller.id.into_owned(), query, expires };
        let signer = on.state.signer.as_ref().filter(|_| on.state.may(Activity::Issue(on.now)));
        let signer = signer.ok_or_else(|| OAuthError::temporarily_unavailable("this node is not ready"))?;
        let sealed = sealed::seal(on, SealedKind::Pushed, signer, &kept);
        let sealed =
            sealed.ok_or_else(|| OAuthError::invalid_request("the pushed authorization request is too long"))?;
        Ok((Pushed { request_uri: format!("{PREFIX}{sealed}"), expires_in: EXPIRES_IN_S }, Vec::new()))
    }
}

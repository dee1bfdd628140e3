//! Validates an `AuthnRequest` (SAML Core, section 3.4.1), and reduces it to the query that the browser carries.
//!
//! Without `saml_acs_indexes`, the ACS URLs are numbered from 0. `ProtocolBinding` may be HTTP-POST or HTTP-Redirect,
//! but the response always uses HTTP-POST. `Subject`, `Conditions`, `Scoping`, signatures and the `Comparison` of
//! `RequestedAuthnContext` are ignored.

use super::metadata::{Endpoints, REDIRECT_BINDING};
use super::profile::acs_url_at;
use super::xml::is_representable;
use super::{POST_BINDING, claims};
use crate::config::{MAX_RELAY_STATE_BYTES, MAX_SAML_ID_BYTES};
use crate::oauth::{Authorization, Form};
use crate::request::{Context, EarlyExit, Outcome, Question};
use crate::state::{AppProtocol, Client, DataKey};
use crate::uri;

/// The maximum number of characters of a rejected value that the error page repeats.
const EXCERPT_CHARS: usize = 300;
/// Replaces requested values that this server does not support, which keeps the query short.
const UNSUPPORTED_PLACEHOLDER: &str = "unsupported";

/// The parts of an `AuthnRequest` that the identity provider uses. Nothing in it is authenticated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthnRequest {
    /// `ID`.
    pub id: String,
    /// `Issuer`: the service provider's entity ID.
    pub issuer: String,
    /// `Destination`.
    pub destination: Option<String>,
    /// `AssertionConsumerServiceURL`.
    pub acs_url: Option<String>,
    /// `AssertionConsumerServiceIndex`.
    pub acs_index: Option<u16>,
    /// `ProtocolBinding`.
    pub binding: Option<String>,
    /// `ForceAuthn`: the user must sign in again.
    pub force_authn: bool,
    /// `IsPassive`: no page may be shown to the user.
    pub is_passive: bool,
    /// The `Format` of the `NameIDPolicy`.
    pub name_id_format: Option<String>,
    /// The classes in `RequestedAuthnContext`.
    pub context_classes: Vec<String>,
}

/// Starts a sign-in. The answer is the query for [`super::SignOn`], or an error for the user: a request that fails
/// these checks cannot be answered at the app.
#[derive(Debug)]
pub struct AcceptRequest {
    /// The app's client ID.
    pub app: String,
    /// `None` for an IdP-initiated sign-in.
    pub request: Option<AuthnRequest>,
    /// The value that the app receives with the response.
    pub relay_state: Option<String>,
}

/// The validated query of a sign-in.
pub(super) struct SignOnRequest<'a> {
    pub client: &'a Client,
    pub acs_url: &'a str,
    pub in_response_to: Option<&'a str>,
    pub relay_state: Option<&'a str>,
    pub force_authn: bool,
    pub is_passive: bool,
    pub name_id_format: Option<&'a str>,
    pub context_classes: Vec<&'a str>,
}

pub(super) type Rejection = EarlyExit<Box<Authorization>>;

impl Question for AcceptRequest {
    type Answer = Result<String, Box<Authorization>>;

    const NAME: &'static str = "accept_saml_request";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.build_query(on).map_or_else(|exit| exit.into_outcome(Err), |query| Outcome::answer(Ok(query)))
    }
}

impl AcceptRequest {
    fn build_query(&self, on: &Context<'_>) -> Result<String, Rejection> {
        let client = find_app(on, &self.app)?;
        check_relay_state(client, self.relay_state.as_deref())?;
        let mut pairs = vec![("client_id", self.app.clone())];
        if let Some(request) = &self.request {
            let acs_url = self.validate_request(on, client, request)?;
            let prompt = [(request.force_authn, "login"), (request.is_passive, "none")];
            let prompt: Vec<&str> = prompt.into_iter().filter_map(|(is_set, word)| is_set.then_some(word)).collect();
            let format = request.name_id_format.as_deref().unwrap_or_default();
            pairs.extend([
                ("saml_request", request.id.clone()),
                ("acs", acs_url.to_owned()),
                ("prompt", prompt.join(" ")),
                (
                    "name_id_format",
                    if format.len() <= MAX_SAML_ID_BYTES { format } else { UNSUPPORTED_PLACEHOLDER }.to_owned(),
                ),
                ("acr_values", encode_requested_contexts(&request.context_classes)),
            ]);
        }
        pairs.push(("RelayState", self.relay_state.clone().unwrap_or_default()));
        pairs.retain(|(_, value)| !value.is_empty());
        Ok(serde_urlencoded::to_string(pairs).expect("pairs of strings make a query"))
    }

    /// Returns the URL that receives the response.
    fn validate_request<'a>(
        &self,
        on: &Context<'_>,
        client: &'a Client,
        request: &'a AuthnRequest,
    ) -> Result<&'a str, Rejection> {
        check_request_id(client, &request.id)?;
        if client.saml_entity_id.as_ref() != Some(&request.issuer) {
            let problem = "the Issuer of the SAML request does not match the app's saml_entity_id";
            return Err(reject_after_lookup(
                on,
                &self.app,
                invalid_request_page(Some(client), problem, &request.issuer),
            ));
        }
        let sso = Endpoints::new(&on.state.config.issuer, &self.app).sso;
        if let Some(destination) = request.destination.as_deref().filter(|it| !uri::are_equivalent(it, &sso)) {
            let problem = "the Destination of the SAML request is not this app's single sign-on URL";
            return Err(invalid_request_page(Some(client), problem, destination).into());
        }
        // Responses never use HTTP-Redirect (SAML Profiles, section 4.1.2), but some libraries name the request's binding.
        if let Some(binding) = request.binding.as_deref().filter(|it| ![POST_BINDING, REDIRECT_BINDING].contains(it))
        {
            let problem = "the ProtocolBinding of the SAML request must be HTTP-POST";
            return Err(invalid_request_page(Some(client), problem, binding).into());
        }
        match (request.acs_url.as_deref(), request.acs_index) {
            (None, Some(index)) => acs_url_at(client, index).ok_or_else(|| {
                let problem = "the AssertionConsumerServiceIndex is not in the app's saml_acs_indexes";
                reject_after_lookup(on, &self.app, invalid_request_page(Some(client), problem, &index.to_string()))
            }),
            (url, _) => resolve_acs_url(on, &self.app, client, url),
        }
    }
}

impl<'a> SignOnRequest<'a> {
    /// The browser can alter the query, so everything that affects security is checked again.
    pub fn read(on: &Context<'a>, app: &str, form: &'a Form) -> Result<SignOnRequest<'a>, Rejection> {
        let client = find_app(on, app)?;
        if form.get("client_id") != Some(app) {
            return Err(malformed_query().into());
        }
        let (in_response_to, relay_state) = (form.get("saml_request"), form.get("RelayState"));
        in_response_to.map_or(Ok(()), |id| check_request_id(client, id))?;
        check_relay_state(client, relay_state)?;
        let list_values = |name: &str| form.get(name).unwrap_or_default().split_whitespace().collect::<Vec<_>>();
        Ok(SignOnRequest {
            client,
            acs_url: resolve_acs_url(on, app, client, form.get("acs"))?,
            in_response_to,
            relay_state,
            force_authn: list_values("prompt").contains(&"login"),
            is_passive: list_values("prompt").contains(&"none"),
            name_id_format: form.get("name_id_format"),
            context_classes: list_values("acr_values"),
        })
    }
}

fn encode_requested_contexts(requested: &[String]) -> String {
    let known: Vec<&str> = claims::context_classes().filter(|class| requested.iter().any(|it| it == class)).collect();
    if known.is_empty() && !requested.is_empty() { UNSUPPORTED_PLACEHOLDER.to_owned() } else { known.join(" ") }
}

fn find_app<'a>(on: &Context<'a>, app: &str) -> Result<&'a Client, Rejection> {
    let unknown = || {
        reject_after_lookup(
            on,
            app,
            invalid_request_page(None, "the URL does not belong to a registered SAML app", ""),
        )
    };
    on.state.app_using(AppProtocol::Saml, app).ok_or_else(unknown)
}

/// The requested URL if it is registered, compared exactly. Without one, the app's first URL.
fn resolve_acs_url<'a>(
    on: &Context<'_>,
    app: &str,
    client: &'a Client,
    requested: Option<&'a str>,
) -> Result<&'a str, Rejection> {
    let mut urls = client.saml_acs_urls.iter().map(String::as_str);
    let found = match requested {
        Some(url) => urls.find(|known| *known == url),
        None => urls.next(),
    };
    let problem = "the AssertionConsumerServiceURL is not in the app's saml_acs_urls";
    found.ok_or_else(|| {
        reject_after_lookup(on, app, invalid_request_page(Some(client), problem, requested.unwrap_or_default()))
    })
}

fn check_request_id(client: &Client, id: &str) -> Result<(), Box<Authorization>> {
    match (1..=MAX_SAML_ID_BYTES).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => Ok(()),
        false => Err(invalid_request_page(
            Some(client),
            "the ID of the SAML request is missing, too long or not printable ASCII",
            id,
        )),
    }
}

fn check_relay_state(client: &Client, relay_state: Option<&str>) -> Result<(), Box<Authorization>> {
    match relay_state.is_none_or(|text| text.len() <= MAX_RELAY_STATE_BYTES && is_representable(text)) {
        true => Ok(()),
        false => {
            Err(invalid_request_page(Some(client), "the RelayState is too long or contains control characters", ""))
        }
    }
}

pub(super) fn malformed_query() -> Box<Authorization> {
    invalid_request_page(None, "the SAML sign-in URL is malformed: sign in again from the app", "")
}

pub(super) fn invalid_request_page(
    client: Option<&Client>,
    problem: &'static str,
    received: &str,
) -> Box<Authorization> {
    let (app, received) = (client.map(|client| client.name.clone()), received.chars().take(EXCERPT_CHARS).collect());
    Box::new(Authorization::Broken { app, problem, received, reason: None })
}

/// Another node may have changed the app a moment ago.
pub(super) fn reject_after_lookup(on: &Context<'_>, app: &str, answer: Box<Authorization>) -> Rejection {
    EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(app.to_owned())), answer)
}

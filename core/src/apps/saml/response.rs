//! Builds and signs responses and assertions (SAML Profiles, section 4.1.4.2).

use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use super::metadata::Endpoints;
use super::request::SignOnRequest;
use super::x509::date_time;
use super::xml::Element;
use crate::crypto::{Crypto, JwsAlgorithm};
use crate::login::Session;
use crate::oauth::Authorization;
use crate::request::Context;
use crate::state::SamlCertificate;
use crate::time::Wall;

const ASSERTION_TTL: Duration = Duration::from_secs(300);
/// An assertion is valid from this long before it was issued, for service providers whose clocks are behind.
const CLOCK_SKEW: Duration = Duration::from_secs(60);
const STATUS_PREFIX: &str = "urn:oasis:names:tc:SAML:2.0:status:";
const BEARER: &str = "urn:oasis:names:tc:SAML:2.0:cm:bearer";
const ATTRIBUTE_FORMAT_PREFIX: &str = "urn:oasis:names:tc:SAML:2.0:attrname-format:";

/// The status of a response (SAML Core, section 3.2.2.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The response has an assertion.
    Success,
    /// A passive request requires a page.
    NoPassive,
    /// The user cancelled, or cannot use the app.
    RequestDenied,
    /// The requested `NameID` format is not available for the app.
    InvalidNameIdPolicy,
    /// The sign-in does not have the requested authentication context.
    NoAuthnContext,
}

impl Status {
    /// The label in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Status::Success => "ok",
            Status::NoPassive => "no_passive",
            Status::RequestDenied => "request_denied",
            Status::InvalidNameIdPolicy => "invalid_name_id_policy",
            Status::NoAuthnContext => "no_authn_context",
        }
    }

    /// The explanation for administrators, if the app's request is at fault.
    pub fn problem(self) -> Option<&'static str> {
        match self {
            Status::InvalidNameIdPolicy => Some("the requested NameID format does not match the app's saml_name_id"),
            Status::NoAuthnContext => {
                Some("the sign-in does not have the authentication context that the app requested")
            }
            Status::Success | Status::NoPassive | Status::RequestDenied => None,
        }
    }

    fn to_element(self) -> Element {
        let (top, second) = match self {
            Status::Success => ("Success", None),
            Status::NoPassive => ("Responder", Some("NoPassive")),
            Status::RequestDenied => ("Responder", Some("RequestDenied")),
            Status::InvalidNameIdPolicy => ("Requester", Some("InvalidNameIDPolicy")),
            Status::NoAuthnContext => ("Responder", Some("NoAuthnContext")),
        };
        let code = |name: &str| Element::new("samlp:StatusCode").attribute("Value", [STATUS_PREFIX, name].concat());
        let message = self.problem().map(|problem| Element::new("samlp:StatusMessage").text(problem));
        Element::new("samlp:Status").child(code(top).children(second.map(code))).children(message)
    }
}

/// A response that is signed after the decision, because RSA is too slow for the replica's task.
pub struct UnsignedResponse {
    /// The status.
    pub status: Status,
    /// The user whom the assertion is about.
    pub user: Option<String>,
    app_name: String,
    acs_url: String,
    relay_state: Option<String>,
    response: Element,
    assertion: Option<Element>,
    certificate: SamlCertificate,
}

/// What an assertion states about its user.
pub(super) struct AssertionContent<'a> {
    pub session: &'a Session,
    pub name_id: String,
    pub name_id_format: &'static str,
    pub context_class: &'static str,
    pub attributes: Vec<(&'a str, Vec<String>)>,
}

/// Builds the responses to one request.
pub(super) struct ResponseBuilder<'a> {
    pub on: &'a Context<'a>,
    pub app: &'a str,
    pub request: &'a SignOnRequest<'a>,
    pub certificate: &'a SamlCertificate,
}

/// A random `xs:ID` with 160 bits of entropy (SAML Core, section 1.3.4).
pub(super) fn random_id(on: &Context<'_>) -> String {
    format!("_{}", HEXLOWER.encode(&*on.crypto.bytes::<20>()))
}

fn format_instant(at: Wall) -> String {
    date_time(at).to_string()
}

impl ResponseBuilder<'_> {
    /// A response without an assertion.
    pub(crate) fn status_response(&self, status: Status) -> UnsignedResponse {
        let request = self.request;
        let response = self
            .message_element("samlp:Response")
            .attribute("Destination", request.acs_url)
            .optional_attribute("InResponseTo", request.in_response_to)
            .child(status.to_element());
        UnsignedResponse {
            status,
            user: None,
            app_name: request.client.name.clone(),
            acs_url: request.acs_url.to_owned(),
            relay_state: request.relay_state.map(str::to_owned),
            response,
            assertion: None,
            certificate: self.certificate.clone(),
        }
    }

    pub(crate) fn success_response(&self, statements: &AssertionContent<'_>) -> UnsignedResponse {
        let (request, now) = (self.request, self.on.now.wall);
        let expires = format_instant(now.after(ASSERTION_TTL));
        let data = Element::new("saml:SubjectConfirmationData")
            .optional_attribute("InResponseTo", request.in_response_to)
            .attribute("NotOnOrAfter", &expires)
            .attribute("Recipient", request.acs_url);
        let subject = Element::new("saml:Subject")
            .child(
                Element::new("saml:NameID").attribute("Format", statements.name_id_format).text(&statements.name_id),
            )
            .child(Element::new("saml:SubjectConfirmation").attribute("Method", BEARER).child(data));
        let audience = Element::new("saml:Audience").text(request.client.saml_entity_id.clone().unwrap_or_default());
        let conditions = Element::new("saml:Conditions")
            .attribute("NotBefore", format_instant(now.before(CLOCK_SKEW)))
            .attribute("NotOnOrAfter", expires)
            .child(Element::new("saml:AudienceRestriction").child(audience));
        let assertion = self
            .message_element("saml:Assertion")
            .children([subject, conditions, self.authn_statement(statements)])
            .children(attribute_statement(&statements.attributes));
        let user = Some(statements.session.user.clone());
        UnsignedResponse { user, assertion: Some(assertion), ..self.status_response(Status::Success) }
    }

    fn message_element(&self, name: &'static str) -> Element {
        let issuer = Endpoints::new(&self.on.state.config.issuer, self.app).entity_id;
        Element::new(name)
            .attribute("ID", random_id(self.on))
            .attribute("IssueInstant", format_instant(self.on.now.wall))
            .attribute("Version", "2.0")
            .child(Element::new("saml:Issuer").text(issuer))
    }

    fn authn_statement(&self, AssertionContent { session, context_class, .. }: &AssertionContent<'_>) -> Element {
        // The index differs for each app, and does not reveal the session ID.
        let index = Sha256::new().chain_update("saml-session-index").chain_update(session.sid).chain_update(self.app);
        let class = Element::new("saml:AuthnContextClassRef").text(*context_class);
        Element::new("saml:AuthnStatement")
            .attribute("AuthnInstant", format_instant(session.authenticated))
            .attribute("SessionIndex", format!("_{}", HEXLOWER.encode(&index.finalize()[..20])))
            .attribute("SessionNotOnOrAfter", format_instant(session.expires))
            .child(Element::new("saml:AuthnContext").child(class))
    }
}

/// The schema does not allow an empty statement.
fn attribute_statement(attributes: &[(&str, Vec<String>)]) -> Option<Element> {
    let attribute = |(name, values): &(&str, Vec<String>)| {
        let format = if name.contains(':') { "uri" } else { "basic" };
        Element::new("saml:Attribute")
            .attribute("Name", *name)
            .attribute("NameFormat", [ATTRIBUTE_FORMAT_PREFIX, format].concat())
            .children(values.iter().map(|value| Element::new("saml:AttributeValue").text(value)))
    };
    (!attributes.is_empty())
        .then(|| Element::new("saml:AttributeStatement").children(attributes.iter().map(attribute)))
}

impl UnsignedResponse {
    /// Signs the assertion and then the response, and returns the form that the browser posts to the app.
    pub fn sign(self, crypto: &Crypto) -> Authorization {
        let Some(key) = crypto.jws.signing_key(JwsAlgorithm::Rs256, &self.certificate.private_key) else {
            return Authorization::NotNow("this node cannot use the app's SAML certificate: activate another one");
        };
        let sign = |element: Element| element.with_signature(&*key, &self.certificate.der);
        // The response's signature covers the assertion's signature, so the assertion is signed first.
        let response = sign(self.response.children(self.assertion.map(sign)));
        let mut fields = vec![("SAMLResponse", STANDARD.encode(response.to_canonical_xml()))];
        fields.extend(self.relay_state.map(|state| ("RelayState", state)));
        Authorization::Post { app: self.app_name, address: self.acs_url, fields }
    }
}

impl fmt::Debug for UnsignedResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UnsignedResponse").field("status", &self.status).finish_non_exhaustive()
    }
}

//! Decodes and parses an `AuthnRequest` (SAML Bindings, sections 3.4 and 3.5).

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use miniz_oxide::inflate::{TINFLStatus, decompress_to_vec_with_limit};
use symbolon_core::apps::saml::{ASSERTION_NAMESPACE, AuthnRequest, PROTOCOL_NAMESPACE};
use symbolon_core::config::MAX_SAML_REQUEST_BYTES;
use symbolon_core::text;

use super::ParseError;
use super::document::{self, Element, parse_boolean};

/// How a request arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Binding {
    /// In a URL, compressed with DEFLATE.
    Redirect,
    /// In a form. Some libraries compress it although the standard does not.
    Post,
}

/// Parses the value of the `SAMLRequest` parameter.
///
/// # Errors
/// The value exceeds a limit, or is not an encoded `AuthnRequest`.
pub fn parse_request(encoded: &str, binding: Binding) -> Result<AuthnRequest, ParseError> {
    if encoded.len() > 2 * MAX_SAML_REQUEST_BYTES {
        return Err(ParseError::TooLarge);
    }
    // Some encoders wrap lines, and a plus sign that was not percent-encoded arrives as a space.
    let encoded = encoded.replace(['\r', '\n'], "").replace(' ', "+");
    let bytes = STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).map_err(|_| ParseError::Encoding)?;
    let is_xml = text::decode(&bytes).is_ok_and(|text| text.trim().starts_with('<'));
    let bytes = if binding == Binding::Post && is_xml { bytes } else { inflate(&bytes)? };
    let root = document::parse(&text::decode(&bytes).map_err(|_| ParseError::Encoding)?, MAX_SAML_REQUEST_BYTES)?;
    request_from_element(&root).ok_or(ParseError::NotARequest)
}

fn inflate(compressed: &[u8]) -> Result<Vec<u8>, ParseError> {
    decompress_to_vec_with_limit(compressed, MAX_SAML_REQUEST_BYTES + 1).map_err(|error| match error.status {
        TINFLStatus::HasMoreOutput => ParseError::TooLarge,
        _ => ParseError::Encoding,
    })
}

fn request_from_element(root: &Element) -> Option<AuthnRequest> {
    if !root.has_name(PROTOCOL_NAMESPACE, "AuthnRequest") || root.attribute("Version") != Some("2.0") {
        return None;
    }
    let mut issuers = root.children(ASSERTION_NAMESPACE, "Issuer");
    let issuer = issuers.next().filter(|_| issuers.next().is_none())?;
    let text = |element: &Element, name| element.attribute(name).filter(|it| !it.is_empty()).map(str::to_owned);
    let flag = |name| root.attribute(name).map_or(Some(false), parse_boolean);
    let contexts = root.children(PROTOCOL_NAMESPACE, "RequestedAuthnContext");
    let classes = contexts.flat_map(|context| context.children(ASSERTION_NAMESPACE, "AuthnContextClassRef"));
    Some(AuthnRequest {
        id: text(root, "ID")?,
        issuer: issuer.text().to_owned(),
        destination: text(root, "Destination"),
        acs_url: text(root, "AssertionConsumerServiceURL"),
        acs_index: root.attribute("AssertionConsumerServiceIndex").map(str::parse).transpose().ok()?,
        binding: text(root, "ProtocolBinding"),
        force_authn: flag("ForceAuthn")?,
        is_passive: flag("IsPassive")?,
        name_id_format: root.children(PROTOCOL_NAMESPACE, "NameIDPolicy").find_map(|policy| text(policy, "Format")),
        context_classes: classes.map(|class| class.text().to_owned()).collect(),
    })
}

//! Parses the two SAML documents that come from service providers: authentication requests and metadata. Signatures
//! in them are ignored. The core validates the results, and writes all outgoing XML.

mod document;
mod metadata;
mod request;

pub use metadata::{REQUESTED_FIELDS, parse_metadata};
pub use request::{Binding, parse_request};

/// Why a document is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParseError {
    /// The Base64, DEFLATE or UTF-8 encoding is invalid.
    Encoding,
    /// The document exceeds the limit on its size, depth, elements or attributes.
    TooLarge,
    /// The document has a DTD.
    Doctype,
    /// The document is not well-formed.
    Malformed,
    /// The document is not a valid `AuthnRequest`.
    NotARequest,
    /// The metadata describes no service provider, or several.
    NotOneProvider,
    /// The service provider has no usable assertion consumer service.
    NoConsumerService,
    /// The root element of the metadata is not in the SAML metadata namespace.
    WrongNamespace,
}

impl ParseError {
    /// The message for the app's administrator.
    pub fn message(self) -> &'static str {
        match self {
            ParseError::Encoding => "the SAMLRequest parameter is missing, repeated or incorrectly encoded",
            ParseError::TooLarge => "the SAML document is too large or too deeply nested",
            ParseError::Doctype => "the SAML document must not contain a DTD",
            ParseError::Malformed => "the SAML document is not well-formed XML",
            ParseError::NotARequest => {
                "the SAML message is not a valid SAML 2.0 AuthnRequest with an ID and an Issuer"
            }
            ParseError::NotOneProvider => "the metadata must describe exactly one SAML 2.0 service provider",
            ParseError::WrongNamespace => {
                "the metadata lacks the SAML namespace: set xmlns to urn:oasis:names:tc:SAML:2.0:metadata"
            }
            ParseError::NoConsumerService => {
                "the metadata has no AssertionConsumerService with the HTTP-POST binding"
            }
        }
    }
}

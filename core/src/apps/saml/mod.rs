//! The SAML 2.0 identity provider (Web Browser SSO profile). Each app has its own entity ID and endpoints.
//!
//! Nodes store no requests. [`AcceptRequest`] turns a parsed `AuthnRequest` into a query, which the browser carries
//! through the sign-in pages, and [`SignOn`] answers that query. The query is not signed: signatures on requests are
//! not verified either, so it can express nothing that a caller could not put into an `AuthnRequest`.

mod certificates;
mod claims;
mod metadata;
mod profile;
mod request;
mod requested;
mod response;
mod sign_on;
mod subject;
mod x509;
mod xml;

pub(crate) use certificates::assign_certificate;
pub use certificates::{
    CertificateStep, CreateSamlCertificate, DeleteSamlCertificate, MarkCertificateCompromised, SetAppCertificate,
};
pub use claims::{NameIdSource, attribute_mapping};
pub use metadata::{Endpoints, IdentityProvider, ReadIdentityProvider};
pub(super) use profile::{deletion_changes, prepare_app};
pub use request::{AcceptRequest, AuthnRequest};
pub use requested::{attribute_warnings, derived_attributes};
pub use response::{Status, UnsignedResponse};
pub use sign_on::{SignOn, SignOnStep, requests_second_factor};
pub use subject::{NameIdFault, name_id};

/// The XML namespace of protocol messages.
pub const PROTOCOL_NAMESPACE: &str = "urn:oasis:names:tc:SAML:2.0:protocol";
/// The XML namespace of assertions.
pub const ASSERTION_NAMESPACE: &str = "urn:oasis:names:tc:SAML:2.0:assertion";
/// The XML namespace of metadata.
pub const METADATA_NAMESPACE: &str = "urn:oasis:names:tc:SAML:2.0:metadata";
/// The HTTP-POST binding, which all responses use.
pub const POST_BINDING: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST";
/// The `NameID` format of email addresses.
pub const EMAIL_FORMAT: &str = "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress";

//! Fuzz targets for the XML documents that SAML service providers send.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_core::config::MAX_SAML_REQUEST_BYTES;
use symbolon_server::saml::{Binding, parse_metadata, parse_request};

const REQUEST: &str = r#"<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol"
    xmlns="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" ForceAuthn="1" AssertionConsumerServiceIndex="2">
  <Issuer>https://sp.example/<!-- a -->&#97;<![CDATA[b]]></Issuer><p:NameIDPolicy Format="urn:x"/>
  <p:RequestedAuthnContext><AuthnContextClassRef>urn:y</AuthnContextClassRef></p:RequestedAuthnContext>
</p:AuthnRequest>"#;

const METADATA: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://sp.example">
  <SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
    <NameIDFormat>urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress</NameIDFormat>
    <AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" index="1" isDefault="true"
      Location="https://sp.example/acs"/>
  </SPSSODescriptor>
</EntityDescriptor>"#;

/// The input is XML or DEFLATE. An accepted request has an ID, and is no larger than the limit.
pub fn fuzz_request(data: &[u8]) -> bool {
    let encoded = STANDARD.encode(data);
    let results = [Binding::Redirect, Binding::Post].map(|binding| parse_request(&encoded, binding));
    for request in results.iter().flatten() {
        assert!(!request.id.is_empty() && request.id.len() + request.issuer.len() <= MAX_SAML_REQUEST_BYTES);
    }
    results.iter().any(Result::is_ok)
}

pub fn request_seeds() -> Vec<Vec<u8>> {
    let length = u16::try_from(REQUEST.len()).expect("it is short");
    let stored_block = [&[1][..], &length.to_le_bytes(), &(!length).to_le_bytes(), REQUEST.as_bytes()].concat();
    vec![REQUEST.into(), stored_block]
}

/// Accepted metadata has no DTD, and has an index for each URL or for none.
pub fn fuzz_metadata(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    let Ok(fields) = parse_metadata(text) else { return false };
    let count = |name: &str| fields[name].as_array().expect("a list").len();
    assert!(count("saml_acs_urls") > 0 && [0, count("saml_acs_urls")].contains(&count("saml_acs_indexes")));
    assert!(fields["saml_entity_id"].is_string() && !text.contains("<!DOCTYPE"));
    true
}

pub fn metadata_seeds() -> Vec<Vec<u8>> {
    vec![METADATA.into()]
}

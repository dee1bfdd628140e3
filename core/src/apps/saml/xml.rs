//! Writes XML in exclusive canonical form (`xml-exc-c14n`), so that the written bytes are the ones that verifiers
//! hash. Elements have a prefix from [`NAMESPACES`], and attributes have none.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};

use super::{ASSERTION_NAMESPACE, METADATA_NAMESPACE, PROTOCOL_NAMESPACE};
use crate::crypto::JwsSigning;

const NAMESPACES: [(&str, &str); 4] = [
    ("samlp", PROTOCOL_NAMESPACE),
    ("saml", ASSERTION_NAMESPACE),
    ("md", METADATA_NAMESPACE),
    ("ds", "http://www.w3.org/2000/09/xmldsig#"),
];
const EXCLUSIVE_C14N: &str = "http://www.w3.org/2001/10/xml-exc-c14n#";
const ENVELOPED_SIGNATURE: &str = "http://www.w3.org/2000/09/xmldsig#enveloped-signature";
const RSA_SHA256: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256";
const SHA256: &str = "http://www.w3.org/2001/04/xmlenc#sha256";

/// An element with either text or child elements.
#[derive(Clone)]
pub(super) struct Element {
    name: &'static str,
    /// Sorted by name, as the canonical form requires.
    attributes: BTreeMap<&'static str, String>,
    text: String,
    children: Vec<Element>,
}

/// Whether text is written unchanged. An identifier that is not must be left out, because two different ones could
/// become equal.
pub(super) fn is_representable(text: &str) -> bool {
    text.chars().all(is_allowed_char)
}

/// XML 1.0 cannot represent most control characters. Parsers and applications disagree about the others.
fn is_allowed_char(char: char) -> bool {
    !char.is_control() && !matches!(char, '\u{fffe}' | '\u{ffff}')
}

impl Element {
    pub fn new(name: &'static str) -> Element {
        Element { name, attributes: BTreeMap::new(), text: String::new(), children: Vec::new() }
    }

    pub fn attribute(mut self, name: &'static str, value: impl Into<String>) -> Element {
        self.attributes.insert(name, value.into());
        self
    }

    pub(crate) fn optional_attribute(self, name: &'static str, value: Option<&str>) -> Element {
        value.into_iter().fold(self, |element, value| element.attribute(name, value))
    }

    pub fn text(self, text: impl Into<String>) -> Element {
        Element { text: text.into(), ..self }
    }

    pub fn child(self, child: Element) -> Element {
        self.children([child])
    }

    pub fn children(mut self, children: impl IntoIterator<Item = Element>) -> Element {
        self.children.extend(children);
        self
    }

    /// The canonical form of this element on its own, which is also a complete document.
    pub(crate) fn to_canonical_xml(&self) -> String {
        let mut out = String::new();
        self.write(0, &mut out);
        out
    }

    /// Adds an enveloped signature after the first child, which SAML requires to be the `Issuer`.
    pub(crate) fn with_signature(mut self, key: &dyn JwsSigning, certificate: &[u8]) -> Element {
        let algorithm = |name, uri: &str| Element::new(name).attribute("Algorithm", uri);
        let transforms = [ENVELOPED_SIGNATURE, EXCLUSIVE_C14N].map(|uri| algorithm("ds:Transform", uri));
        let reference = Element::new("ds:Reference")
            .attribute("URI", format!("#{}", self.attributes["ID"]))
            .child(Element::new("ds:Transforms").children(transforms))
            .child(algorithm("ds:DigestMethod", SHA256))
            .child(Element::new("ds:DigestValue").text(STANDARD.encode(Sha256::digest(self.to_canonical_xml()))));
        let signed_info = Element::new("ds:SignedInfo")
            .child(algorithm("ds:CanonicalizationMethod", EXCLUSIVE_C14N))
            .child(algorithm("ds:SignatureMethod", RSA_SHA256))
            .child(reference);
        let value = STANDARD.encode(key.sign(signed_info.to_canonical_xml().as_bytes()));
        let parts = [signed_info, Element::new("ds:SignatureValue").text(value), key_info(certificate)];
        self.children.insert(1, Element::new("ds:Signature").children(parts));
        self
    }

    /// `declared` has a bit for each of the [`NAMESPACES`] that an ancestor declares.
    fn write(&self, mut declared: u8, out: &mut String) {
        out.extend(["<", self.name]);
        let prefix = self.name.split(':').next();
        let index = NAMESPACES.iter().position(|(known, _)| Some(*known) == prefix);
        let index = index.expect("each element has a known prefix");
        // Exclusive canonicalization declares a namespace only on the outermost element that uses it.
        if declared & (1 << index) == 0 {
            declared |= 1 << index;
            out.extend([" xmlns:", NAMESPACES[index].0, "=\"", NAMESPACES[index].1, "\""]);
        }
        for (name, value) in &self.attributes {
            out.extend([" ", name, "=\""]);
            escape(value, ('"', "&quot;"), out);
            out.push('"');
        }
        out.push('>');
        escape(&self.text, ('>', "&gt;"), out);
        self.children.iter().for_each(|child| child.write(declared, out));
        // The canonical form has no self-closing tags.
        out.extend(["</", self.name, ">"]);
    }
}

/// The `KeyInfo` element for a certificate in DER format.
pub(super) fn key_info(certificate: &[u8]) -> Element {
    let certificate = Element::new("ds:X509Certificate").text(STANDARD.encode(certificate));
    Element::new("ds:KeyInfo").child(Element::new("ds:X509Data").child(certificate))
}

/// The canonical form escapes `"` only in attributes, and `>` only in text.
fn escape(text: &str, (special, entity): (char, &str), out: &mut String) {
    for char in text.chars() {
        match char {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            _ if char == special => out.push_str(entity),
            _ if is_allowed_char(char) => out.push(char),
            _ => out.push(char::REPLACEMENT_CHARACTER),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_in_exclusive_canonical_form() {
        let hostile = "&<>\"'\r\0\u{ffff}é";
        let issuer = || Element::new("saml:Issuer");
        let root = Element::new("samlp:Response").attribute("Version", hostile).attribute("ID", "_1");
        let root = root.children([issuer().text(hostile), issuer().child(issuer())]);
        let expected = format!(
            "<samlp:Response xmlns:samlp=\"{PROTOCOL_NAMESPACE}\" ID=\"_1\" Version=\"&amp;&lt;>&quot;'���é\">\
             <saml:Issuer xmlns:saml=\"{ASSERTION_NAMESPACE}\">&amp;&lt;&gt;\"'���é</saml:Issuer>\
             <saml:Issuer xmlns:saml=\"{ASSERTION_NAMESPACE}\"><saml:Issuer></saml:Issuer></saml:Issuer>\
             </samlp:Response>"
        );
        assert_eq!(root.to_canonical_xml(), expected);
    }
}

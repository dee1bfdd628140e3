//! Reads untrusted XML into a bounded tree.

use symbolon_core::config::{MAX_XML_ATTRIBUTES, MAX_XML_DEPTH, MAX_XML_ELEMENTS};
use xml::Encoding;
use xml::attribute::OwnedAttribute;
use xml::name::OwnedName;
use xml::reader::{ParserConfig, XmlEvent};

use super::ParseError;

/// The parser copies the namespaces in scope for each element, so their size is bounded as well as their number.
const MAX_NAMESPACE_BYTES: usize = 4096;

pub(super) struct Element {
    name: OwnedName,
    attributes: Vec<OwnedAttribute>,
    text: String,
    children: Vec<Element>,
}

impl Element {
    pub fn has_name(&self, namespace: &str, name: &str) -> bool {
        self.name.namespace.as_deref() == Some(namespace) && self.name.local_name == name
    }

    pub(crate) fn local_name(&self) -> &str {
        &self.name.local_name
    }

    /// The value of an attribute without a namespace, without surrounding whitespace.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|it| it.name.namespace.is_none() && it.name.local_name == name);
        found.map(|attribute| attribute.value.trim())
    }

    /// The element's own text, without surrounding whitespace. Comments do not interrupt it.
    pub fn text(&self) -> &str {
        self.text.trim()
    }

    pub(crate) fn children<'a>(&'a self, namespace: &'a str, name: &'a str) -> impl Iterator<Item = &'a Element> {
        self.children.iter().filter(move |child| child.has_name(namespace, name))
    }
}

/// The value of an `xs:boolean`.
pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}

/// Returns the root element.
pub(super) fn parse(text: &str, max_bytes: usize) -> Result<Element, ParseError> {
    if text.len() > max_bytes {
        return Err(ParseError::TooLarge);
    }
    // The parser reports a DTD only after it has processed the declarations, so it never gets to see one.
    if text.contains("<!DOCTYPE") {
        return Err(ParseError::Doctype);
    }
    let config = ParserConfig::new()
        .override_encoding(Some(Encoding::Utf8))
        .ignore_invalid_encoding_declarations(true)
        .allow_multiple_root_elements(false)
        .cdata_to_characters(true)
        .whitespace_to_characters(true)
        .max_attributes(MAX_XML_ATTRIBUTES);
    let (mut open, mut root, mut elements) = (Vec::<Element>::new(), None, 0);
    for event in config.create_reader(text.trim_start_matches('\u{feff}').trim_start().as_bytes()) {
        match event.map_err(|_| ParseError::Malformed)? {
            XmlEvent::StartElement { name, attributes, namespace } => {
                elements += 1;
                let namespace_bytes: usize = namespace.0.iter().map(|(prefix, uri)| prefix.len() + uri.len()).sum();
                let is_wide = namespace.0.len() > MAX_XML_ATTRIBUTES || namespace_bytes > MAX_NAMESPACE_BYTES;
                if is_wide || open.len() == MAX_XML_DEPTH || elements > MAX_XML_ELEMENTS {
                    return Err(ParseError::TooLarge);
                }
                open.push(Element { name, attributes, text: String::new(), children: Vec::new() });
            }
            XmlEvent::EndElement { .. } => {
                let closed = open.pop().ok_or(ParseError::Malformed)?;
                match open.last_mut() {
                    Some(parent) => parent.children.push(closed),
                    None => root = Some(closed),
                }
            }
            XmlEvent::Characters(text) => {
                if let Some(element) = open.last_mut() {
                    element.text.push_str(&text);
                }
            }
            XmlEvent::Doctype { .. } => return Err(ParseError::Doctype),
            _ => {}
        }
    }
    root.ok_or(ParseError::Malformed)
}

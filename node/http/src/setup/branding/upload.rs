//! Validation of uploaded logos.
//!
//! Logos are served with a sandboxing content security policy. SVG images are also checked here, because a saved copy
//! has no such policy, and because an image that depends on a script or another file would not be displayed correctly.

use xml::attribute::OwnedAttribute;
use xml::reader::{ParserConfig, XmlEvent};

use super::{Logo, detect_media_type};

const SVG: &str = "image/svg+xml";
/// Elements that run code or embed a document.
const ACTIVE_ELEMENTS: [&str; 7] = ["script", "foreignObject", "iframe", "embed", "object", "handler", "listener"];
const HTML_NAMESPACE: &str = "http://www.w3.org/1999/xhtml";
/// The data URLs that an image may embed. They cannot contain code.
const ALLOWED_DATA_URLS: [&str; 6] =
    ["data:image/png", "data:image/jpeg", "data:image/jpg", "data:image/webp", "data:image/gif", "data:font/"];
/// For each element, the parser visits all ancestors and copies their namespace declarations, which takes quadratic
/// time. This limits the total number of such steps.
const MAX_PARSER_STEPS: usize = 200_000;

impl Logo {
    /// Validates an uploaded image of at most `max_bytes`, and detects its media type from its content.
    ///
    /// # Errors
    /// The image is too large, has an unsupported format, or is an SVG image with active or external content.
    pub fn parse(bytes: &[u8], max_bytes: usize) -> Result<Logo, String> {
        if bytes.len() > max_bytes {
            return Err(Logo::too_large(max_bytes));
        }
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        if text.contains("<!ENTITY") {
            return Err("the SVG image declares entities: export it as plain SVG, or use a PNG image".into());
        }
        let content_type = detect_media_type(bytes).ok_or("the file must be a PNG, JPEG, WebP or SVG image")?;
        if content_type == SVG {
            check_svg(text)?;
        }
        Ok(Logo::new(content_type, bytes.to_vec()))
    }

    /// The error for an image of more than `max_bytes`.
    pub fn too_large(max_bytes: usize) -> String {
        format!("the image must not exceed {} KiB", max_bytes >> 10)
    }
}

fn check_svg(text: &str) -> Result<(), String> {
    // Browsers apply the default attributes of a document type declaration, and this parser ignores them.
    if text.contains("<!ATTLIST") {
        return Err(active_content_error("ATTLIST"));
    }
    let config = ParserConfig::new().cdata_to_characters(true).allow_multiple_root_elements(false);
    // The text of all style elements is checked together, since comments and child elements can split it.
    let (mut style_depth, mut css) = (0_usize, String::new());
    let (declarations, mut depth, mut steps) = (text.matches("xmlns").count(), 0_usize, 0_usize);
    for event in config.create_reader(text.trim_start_matches('\u{feff}').as_bytes()) {
        match event.map_err(|error| format!("the SVG image is not valid XML: {error}"))? {
            XmlEvent::StartElement { name, attributes, .. } => {
                depth += 1;
                steps += depth + declarations;
                if steps > MAX_PARSER_STEPS {
                    return Err("the SVG image is too complex: simplify it, or use a PNG image".into());
                }
                let is_active = ACTIVE_ELEMENTS.iter().any(|known| known.eq_ignore_ascii_case(&name.local_name));
                if is_active || name.namespace.as_deref() == Some(HTML_NAMESPACE) {
                    return Err(active_content_error(&name.local_name));
                }
                if style_depth > 0 && name.local_name != "style" {
                    return Err(active_content_error(&name.local_name));
                }
                style_depth += usize::from(name.local_name == "style");
                attributes.iter().try_for_each(check_attribute)?;
            }
            XmlEvent::EndElement { .. } => {
                depth = depth.saturating_sub(1);
                style_depth = style_depth.saturating_sub(1);
            }
            XmlEvent::Characters(text) if style_depth > 0 => css.push_str(&text),
            XmlEvent::ProcessingInstruction { name, .. } if name == "xml-stylesheet" => {
                return Err(external_reference_error(&name));
            }
            _ => {}
        }
    }
    check_css("style", &css)
}

fn check_attribute(attribute: &OwnedAttribute) -> Result<(), String> {
    let (name, value) = (attribute.name.local_name.as_str(), attribute.value.trim());
    let is_handler = |name: &str| name.to_ascii_lowercase().starts_with("on");
    // Editors store metadata, such as file names, in attributes of their own namespaces.
    let is_metadata = attribute.name.namespace.is_some();
    match name {
        "href" | "src" | "base" if !is_internal_reference(value) => Err(external_reference_error(name)),
        // An animation could replace a reference or set a handler.
        "attributeName" if value.ends_with("href") || is_handler(value) => Err(active_content_error(value)),
        _ if is_metadata => Ok(()),
        _ if is_handler(name) => Err(active_content_error(name)),
        _ if name == "style" || value.contains('(') => check_css(name, value),
        _ => Ok(()),
    }
}

/// Checks a style sheet or a presentation attribute. Escapes are refused because they can hide any keyword.
fn check_css(location: &str, css: &str) -> Result<(), String> {
    let css = css.to_ascii_lowercase();
    let mut targets = css.split("url(").skip(1).map(|rest| rest.trim_start().trim_start_matches(['"', '\'']));
    match ["\\", "@import", "image-set("].iter().any(|word| css.contains(word)) || !targets.all(is_internal_reference)
    {
        true => Err(external_reference_error(location)),
        false => Ok(()),
    }
}

fn is_internal_reference(reference: &str) -> bool {
    reference.starts_with('#') || ALLOWED_DATA_URLS.iter().any(|prefix| reference.starts_with(prefix))
}

fn active_content_error(name: &str) -> String {
    format!("the SVG image contains active content ({name}): remove it, or use a PNG image")
}

fn external_reference_error(name: &str) -> String {
    format!("the SVG image refers to an external resource ({name}): embed or remove it, or use a PNG image")
}

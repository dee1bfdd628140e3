//! Distinguishes wordmarks from icons by their aspect ratio.

use xml::reader::{EventReader, XmlEvent};

const MIN_WORDMARK_RATIO: f64 = 2.0;

/// Whether an image is wide enough to be a wordmark. An image of unknown size is not.
pub(super) fn is_wordmark(image: &[u8]) -> bool {
    let size = imagesize::blob_size(image).ok().map(|size| (size.width as f64, size.height as f64));
    size.or_else(|| svg_size(image))
        .is_some_and(|(width, height)| height > 0.0 && width >= MIN_WORDMARK_RATIO * height)
}

/// The root element's width and height if they have the same absolute unit, or else those of its view box.
fn svg_size(image: &[u8]) -> Option<(f64, f64)> {
    let attributes = EventReader::new(image).into_iter().map_while(Result::ok).find_map(|event| {
        let XmlEvent::StartElement { attributes, .. } = event else { return None };
        Some(attributes)
    })?;
    let attribute = |name: &str| attributes.iter().find(|it| it.name.local_name == name).map(|it| it.value.trim());
    let length = |name: &str| {
        let text = attribute(name)?.trim_end_matches("px");
        let number = text.trim_end_matches(char::is_alphabetic);
        Some((number.parse::<f64>().ok()?, text.strip_prefix(number)?))
    };
    if let (Some((width, unit)), Some((height, other_unit))) = (length("width"), length("height"))
        && unit == other_unit
    {
        return Some((width, height));
    }
    let mut size = attribute("viewBox")?.split(',').flat_map(str::split_whitespace).skip(2);
    Some((size.next()?.parse().ok()?, size.next()?.parse().ok()?))
}

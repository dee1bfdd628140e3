//! Splits HTTP headers whose value is a list.

use hyper::header::{HeaderMap, HeaderName};

/// The trimmed items in all lines of a header. Separators inside quotes are not treated specially.
///
/// Items can have different authors, as cookies and forwarded addresses do, so one that is not ASCII must not hide the
/// others. It becomes an empty string, which preserves their positions.
pub fn split_header(headers: &HeaderMap, name: HeaderName, separator: u8) -> impl DoubleEndedIterator<Item = &str> {
    let lines = headers.get_all(name).into_iter();
    let items = lines.flat_map(move |line| line.as_bytes().split(move |byte| *byte == separator));
    items.map(|item| str::from_utf8(item.trim_ascii()).ok().filter(|text| text.is_ascii()).unwrap_or_default())
}

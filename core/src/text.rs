//! Decodes bytes into text. Readers of files, secrets and responses use it, so that all accept the same encodings.

use std::borrow::Cow;

use zeroize::Zeroize;

/// Bytes that are not text in a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the text is not valid UTF-8: save the file as UTF-8")]
pub struct Undecodable {
    /// The first line that cannot be decoded, counted from 1.
    pub line: usize,
}

/// Decodes UTF-8, or UTF-16 that starts with a byte order mark. The mark is removed, and line endings are unchanged.
/// UTF-8 is borrowed.
///
/// # Errors
/// The bytes are malformed or contain NUL characters, as UTF-32 and UTF-16 without a mark appear to.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Undecodable> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if !is_malformed && !text.contains('\0') {
        return Ok(text);
    }

    let valid = text.split(['\0', char::REPLACEMENT_CHARACTER]).next().unwrap_or_default();
    let line_end = if valid.contains('\n') { '\n' } else { '\r' };
    let line = valid.matches(line_end).count() + 1;

    // The text may be a secret.
    if let Cow::Owned(mut text) = text {
        text.zeroize();
    }
    Err(Undecodable { line })
}

/// Whether the bytes start with a byte order mark, which declares them to be text.
pub fn has_byte_order_mark(bytes: &[u8]) -> bool {
    encoding_rs::Encoding::for_bom(bytes).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a\r\nZoë \u{fffd} 🙂\n";

    fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    fn utf32(text: &str, to_bytes: fn(u32) -> [u8; 4]) -> Vec<u8> {
        text.chars().map(u32::from).flat_map(to_bytes).collect()
    }

    #[test]
    fn utf8_and_marked_utf16_give_the_same_text() {
        let marked = format!("\u{feff}{TEXT}");
        for bytes in [TEXT.into(), utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into()]
        {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for (bytes, line) in [
            (utf16("a=1", u16::to_le_bytes), 1),
            (utf16("a=1", u16::to_be_bytes), 1),
            (utf32("\u{feff}a=1", u32::to_le_bytes), 1),
            (utf32("\u{feff}a=1", u32::to_be_bytes), 1),
            (utf32("a=1", u32::to_le_bytes), 1),
            (b"\xff\xfea\0\n\0b".to_vec(), 2),
            (b"a\r\nb\r\nZo\xeb\r\n".to_vec(), 3),
            (b"a\rZo\xeb\r".to_vec(), 2),
        ] {
            assert_eq!(decode(&bytes), Err(Undecodable { line }), "{bytes:?}");
        }
    }
}

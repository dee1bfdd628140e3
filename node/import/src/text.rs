//! Decodes text files as editors and shells save them.

use std::borrow::Cow;

use symbolon_api::import::Note;

use crate::{InputFile, note_at};

/// The text of a file in UTF-8 or UTF-16, without its byte order mark. Line endings are unchanged.
pub fn decode(file: &InputFile) -> Result<Cow<'_, str>, Note> {
    match file.bytes.as_slice() {
        [0xef, 0xbb, 0xbf, rest @ ..] => decode_utf8(file, rest),
        [0xff, 0xfe, rest @ ..] => decode_utf16(file, rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(file, rest, u16::from_be_bytes),
        all @ [1..=255, 0, 1..=255, 0, ..] => decode_utf16(file, all, u16::from_le_bytes),
        all @ [0, 1..=255, 0, 1..=255, ..] => decode_utf16(file, all, u16::from_be_bytes),
        all => decode_utf8(file, all),
    }
}

fn decode_utf8<'a>(file: &InputFile, bytes: &'a [u8]) -> Result<Cow<'a, str>, Note> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
        note_at(format!("{}, line {line}", file.name), "the text is not valid UTF-8: save the file as UTF-8")
    })
}

fn decode_utf16(file: &InputFile, bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'static, str>, Note> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    let text = text.ok().filter(|_| rest.is_empty());
    text.map(Cow::Owned).ok_or_else(|| note_at(&file.name, "the text is not valid UTF-16: save the file as UTF-8"))
}

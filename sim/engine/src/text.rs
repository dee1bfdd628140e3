//! Reads text files in the forms in which editors and shells save them: UTF-8 or UTF-16, with or without a byte order
//! mark, and with any line ending.

use std::path::Path;

/// The contents of a text file, without a byte order mark and with `\n` as the line ending.
///
/// # Errors
/// A message that names the file, and the line of the first byte that cannot be decoded.
pub fn read(file: &Path) -> Result<String, String> {
    let name = file.display();
    let bytes = std::fs::read(file).map_err(|error| format!("{name}: {error}"))?;
    let text = decode(&bytes).map_err(|(line, problem)| format!("{name}:{line}: {problem}; save it as UTF-8"))?;
    Ok(normalize(&text))
}

/// Removes byte order marks and end-of-file characters from the ends of a text, and converts its line endings to `\n`.
pub fn normalize(text: &str) -> String {
    let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\u{1a}', '\0']);
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// Decodes the bytes of a file. An error has a line number and a description.
fn decode(bytes: &[u8]) -> Result<String, (usize, String)> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, ..] => Err((1, "the file is UTF-32 or not text".into())),
        // Without a byte order mark, the zero byte of a leading ASCII character reveals UTF-16 and its byte order.
        [0xff, 0xfe, ..] | [1..=0xff, 0, ..] => decode_utf16(bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0xff, ..] => decode_utf16(bytes, u16::from_be_bytes),
        _ => std::str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
            let (valid, rest) = bytes.split_at(error.valid_up_to());
            let line = valid.iter().filter(|byte| **byte == b'\n').count() + 1;
            (line, format!("the file is not valid UTF-8 (byte 0x{:02x})", rest[0]))
        }),
    }
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, (usize, String)> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
    text.ok_or_else(|| (1, "the file is neither valid UTF-8 nor valid UTF-16".into()))
}

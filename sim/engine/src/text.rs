//! Reads text files: UTF-8, or UTF-16 that starts with a byte order mark, with any line ending.

use std::path::Path;

/// The contents of a text file, without a byte order mark and with `\n` as the line ending.
///
/// # Errors
/// A message that names the file, and the first line that cannot be decoded.
pub fn read(file: &Path) -> Result<String, String> {
    let (text, is_malformed) = decode(file)?;
    // UTF-32, and UTF-16 without a byte order mark, decode to NUL characters.
    if is_malformed || text.contains('\0') {
        let valid = text.split(['\0', char::REPLACEMENT_CHARACTER]).next().unwrap_or_default();
        let line = valid.matches('\n').count() + 1;
        return Err(format!("{}:{line}: the text is not valid UTF-8: save the file as UTF-8", file.display()));
    }
    Ok(text)
}

/// Like [`read`], for a log that a crash may have damaged. Malformed bytes become U+FFFD, and NUL characters at the end
/// are removed.
///
/// # Errors
/// A message that names the file, if it cannot be read.
pub fn read_lossy(file: &Path) -> Result<String, String> {
    let (mut text, _) = decode(file)?;
    text.truncate(text.trim_end_matches('\0').len());
    Ok(text)
}

/// Converts the line endings of a text to `\n`, and removes end-of-file characters from its end.
pub fn normalize(text: &str) -> String {
    text.trim_end_matches('\u{1a}').replace("\r\n", "\n").replace('\r', "\n")
}

/// The normalized text of a file, and whether it had malformed bytes.
fn decode(file: &Path) -> Result<(String, bool), String> {
    let bytes = std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    Ok((normalize(&text), is_malformed))
}

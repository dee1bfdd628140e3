//! Recognizes file formats and password hashes by their first bytes, and splits text into lines.

use data_encoding::{BASE64_NOPAD, BASE64URL_NOPAD};
use symbolon_core::fault::Message;
use symbolon_core::login::foreign_hash;

/// The identifiers of hashes in the modular crypt format, such as `$2y$…`.
const CRYPT_IDS: &[&str] =
    &["1", "2", "2a", "2b", "2x", "2y", "3", "5", "6", "7", "y", "gy", "apr1", "P", "H", "S", "wp"];
/// The first letters of longer identifiers, such as `$argon2id$…` and Django's `pbkdf2_sha256$…`.
const CRYPT_FAMILIES: [&str; 6] = ["argon2", "pbkdf2", "scrypt", "bcrypt", "sha1", "md5"];
/// What programs export in place of a password.
const PLACEHOLDERS: &[&str] =
    &["null", "none", "nil", "nan", "na", "np", "undefined", "redacted", "hidden", "masked"];

/// The error for a file that is not text.
pub(crate) fn binary_format_error(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            Some("this is a spreadsheet or a ZIP archive, not a text file: save it as CSV UTF-8, or unpack it")
        }
        [0x1f, 0x8b, ..] => Some("this file is compressed with gzip: unpack it first"),
        _ => None,
    }
}

/// The error for an archive that is given in place of the directory that it contains: ZIP, gzip, xz, Zstandard, 7z,
/// bzip2 or tar.
pub(crate) fn archive_error(bytes: &[u8]) -> Option<&'static str> {
    const SIGNATURES: [&[u8]; 5] = [b"PK\x03\x04", b"\x1f\x8b", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"7z\xbc\xaf"];
    let is_bzip2 = bytes.starts_with(b"BZh") && bytes.get(4..10) == Some(b"1AY&SY");
    let is_tar = matches!(bytes.get(257..265), Some(b"ustar\x0000" | b"ustar  \0"));
    let is_archive = is_bzip2 || is_tar || SIGNATURES.iter().any(|signature| bytes.starts_with(signature));
    is_archive.then_some("this is an archive: extract it into an empty directory, and import that directory")
}

/// Whether an operating system or a file manager added the file to an export's directory.
pub(crate) fn is_system_file(path: &str) -> bool {
    let name = path.rsplit(['/', '\\']).next().unwrap_or_default();
    matches!(name, ".DS_Store" | ".directory" | ".gitignore" | ".gitkeep" | "Thumbs.db" | "desktop.ini")
        || name.starts_with("._")
        || name.ends_with(":Zone.Identifier")
}

/// The format that a text appears to have.
pub(crate) fn detect_text_format(text: &str) -> Option<&'static str> {
    let is_content = |line: &&str| !line.is_empty() && !line.starts_with('#') && !line.starts_with("version:");
    let first = split_lines(text).map(str::trim).find(is_content)?;
    match first.split_once(':') {
        _ if first.starts_with(['{', '[']) => Some("JSON"),
        _ if first.starts_with('<') => Some("XML"),
        Some(("dn" | "DN", _)) => Some("LDIF"),
        Some((_, hash)) if is_hash(hash) => Some("htpasswd"),
        Some(("users", "")) => Some("YAML"),
        None if first == "---" => Some("YAML"),
        None if first.contains([',', ';', '\t']) => Some("CSV"),
        _ => None,
    }
}

/// The error for a text that has another format than `expected`.
pub(crate) fn other_format(text: &str, expected: &str) -> Option<Message> {
    let found = detect_text_format(text).filter(|found| *found != expected)?;
    Some(Message::new(
        "csv_other_format",
        "this file looks like {found}, not {expected}: run `symbolon import --help` to see the \
         formats",
        &[&found, &expected],
    ))
}

/// The scheme and the rest of a value such as `{SSHA}…` (RFC 2307, section 5.3).
pub(crate) fn split_hash_scheme(value: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = value.strip_prefix('{')?.split_once('}')?;
    let is_name = scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    (is_name && !scheme.is_empty()).then_some((scheme, rest))
}

/// Whether a value is marked as a password hash, whether or not a node can verify it.
pub(crate) fn is_hash(value: &str) -> bool {
    let is_family = |id: &str| CRYPT_FAMILIES.iter().any(|family| id.starts_with(family));
    let is_crypt = match value.strip_prefix('$') {
        Some(rest) => rest.split_once('$').is_some_and(|(id, _)| CRYPT_IDS.contains(&id) || is_family(id)),
        None => is_family(value) && value.matches('$').count() >= 2,
    };
    is_crypt || split_hash_scheme(value).is_some_and(|(_, rest)| !rest.is_empty())
}

/// Whether a value is a [lock](foreign_hash::is_locked) in a field that can also contain plain passwords. There,
/// `!important` is a password, so the marker must stand alone, have a name, or belong to a hash.
pub(crate) fn is_locked_password(value: &str) -> bool {
    const LOCK_NAMES: [&str; 5] = ["lk", "al", "locked", "disabled", "retired"];

    let value = value.trim();
    if !foreign_hash::is_locked(value) || is_masked(value) {
        return false;
    }

    let rest = value.trim_start_matches(['!', '*']);
    let name = rest.split(['!', '*']).next().unwrap_or_default();
    let is_unknown_crypt = rest.starts_with('$') && rest.matches('$').count() >= 3;
    is_placeholder(rest)
        || LOCK_NAMES.iter().any(|known| name.eq_ignore_ascii_case(known))
        || is_hash(rest)
        || is_unknown_crypt
        || is_des_hash(rest)
        || resembles_hash(rest)
        || [value, rest].into_iter().any(is_unmarked_hash)
}

/// Whether an export has withheld the password, as with `****` or `None`. Unlike the placeholders `!` and `*`, that
/// does not lock the account.
pub(crate) fn is_masked(value: &str) -> bool {
    is_placeholder(value) && !value.trim_start_matches('*').starts_with('!') && value != "*"
}

/// Whether a value has the shape of a traditional or an extended DES crypt hash.
fn is_des_hash(value: &str) -> bool {
    let (text, length) = value.strip_prefix('_').map_or((value, 13), |extended| (extended, 19));
    let is_crypt_text = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(&byte));
    // The last character encodes only four bits.
    text.len() == length && is_crypt_text && text.ends_with(|last| ".26AEIMQUYcgkosw".contains(last))
}

/// Whether a value stands for a missing or masked password, as `!!`, `****`, `None` and `[redacted]` do.
pub(crate) fn is_placeholder(value: &str) -> bool {
    let word = value.trim_matches(['(', ')', '[', ']', '<', '>', '*']);
    value.chars().all(|char| matches!(char, '!' | '*' | '•' | 'x' | 'X'))
        || PLACEHOLDERS.iter().any(|placeholder| word.eq_ignore_ascii_case(placeholder))
}

/// Whether a value has no prefix but the shape of what databases store in place of a password: a hexadecimal digest
/// from MD5 to SHA-512, MySQL's `*` and digest, or Django's `!` and random text for an unusable password.
pub(crate) fn is_unmarked_hash(value: &str) -> bool {
    match value.as_bytes() {
        [b'!' | b'*', rest @ ..] => rest.len() == 40 && rest.iter().all(u8::is_ascii_alphanumeric),
        digest => [32, 40, 56, 64, 96, 128].contains(&digest.len()) && digest.iter().all(u8::is_ascii_hexdigit),
    }
}

/// Whether a value could be a password, but has the shape of a DES crypt hash or of a digest in Base64.
pub(crate) fn resembles_hash(value: &str) -> bool {
    /// The sizes of digests from MD5 to SHA-512, alone and with common salts, and of ASP.NET Identity's hashes.
    const HASH_BYTES: [usize; 14] = [16, 20, 24, 28, 32, 36, 40, 48, 49, 61, 64, 68, 72, 80];
    let is_digest = [BASE64_NOPAD, BASE64URL_NOPAD].iter().any(|alphabet| {
        let decoded = alphabet.decode(value.trim_end_matches('=').as_bytes()).map(zeroize::Zeroizing::new);
        decoded.is_ok_and(|bytes| HASH_BYTES.contains(&bytes.len()))
    });
    // Unlike a word, a hash almost always has a capital letter after its first character.
    (is_des_hash(value) || is_digest) && value.bytes().skip(1).any(|byte| byte.is_ascii_uppercase())
}

/// The lines of a text that uses LF, CRLF or CR.
pub(crate) fn split_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split_terminator('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

#[cfg(test)]
mod tests {
    use crate::{InputFile, ParseResult, authelia, keycloak, pocket_id};

    type Reader = fn(&[InputFile]) -> ParseResult;

    fn file(name: &str, bytes: &[u8]) -> InputFile {
        InputFile { name: name.to_owned(), bytes: bytes.to_vec().into() }
    }

    #[test]
    fn an_archive_of_an_export_is_reported_as_an_archive() {
        let tar = |magic: &[u8]| [&[0; 257], magic].concat();
        let (posix, gnu) = (tar(b"ustar\x0000"), tar(b"ustar  \0"));
        let archives: [&[u8]; 7] =
            [b"PK\x03\x04", b"\x1f\x8b", b"\xfd7zXZ\0", b"\x28\xb5\x2f\xfd", b"BZh91AY&SY", &posix, &gnu];
        for bytes in archives {
            for read in [keycloak::read as Reader, authelia::read] {
                let errors = read(&[file("export", bytes)]).err().unwrap();
                assert!(errors[0].message.contains("archive"), "{errors:?}");
            }
        }
        assert_eq!(super::archive_error(format!("{}mustard seed", " ".repeat(256)).as_bytes()), None);
    }

    #[test]
    fn system_files_in_an_export_are_ignored_but_other_files_are_not() {
        let system = ["x/.DS_Store", "x/._users.yml", "x\\Thumbs.db", "desktop.ini", "x/a.json:Zone.Identifier"];
        for name in system.into_iter().chain(["x/notes.txt"]) {
            for read in [keycloak::read as Reader, authelia::read, pocket_id::read] {
                let errors = read(&[file("export", b"[1]"), file(name, b"\0\xff")]).err().unwrap();
                let is_named = errors.iter().any(|error| error.location.starts_with(name));
                assert_eq!(is_named, !system.contains(&name), "{name}: {errors:?}");
            }
        }
    }
}

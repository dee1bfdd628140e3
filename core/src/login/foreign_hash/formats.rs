//! The text formats of foreign hashes: PHC strings, the modular crypt format, Django's format, and LDAP's `{SCHEME}`
//! prefixes.

use std::sync::LazyLock;

use data_encoding::{BitOrder, Encoding, Specification};

use super::{Argon2Variant, Digest, HashScheme, Prehash, invalid_hash};
use crate::fault::Invalid;
use crate::state::MAX_IMPORTED_HASH_BYTES;

/// A shorter output would let too many passwords match.
const MIN_OUTPUT_BYTES: usize = 16;

/// What LDAP servers, Spring Security and Dovecot put before a hash that names its own algorithm.
const WRAPPER_PREFIXES: &[&str] = &[
    "{CRYPT}",
    "{ARGON2}",
    "{BCRYPT}",
    "{BLF-CRYPT}",
    "{SHA256-CRYPT}",
    "{SHA512-CRYPT}",
    "{ARGON2I}",
    "{ARGON2ID}",
];

/// Schemes that are recognized only to name them in the error: their prefixes in lowercase, and their names. Any other
/// prefix is never shown, because it may be the start of an unhashed password.
const UNSUPPORTED_SCHEMES: &[(&str, &str)] = &[
    ("{sha}", "{SHA}"),
    ("{sha256}", "{SHA256}"),
    ("{sha384}", "{SHA384}"),
    ("{sha512}", "{SHA512}"),
    ("{md5}", "{MD5}"),
    ("{smd5}", "{SMD5}"),
    ("{sasl}", "{SASL}"),
    ("{kerberos}", "{KERBEROS}"),
    ("{cleartext}", "{CLEARTEXT}"),
    ("$apr1$", "$apr1$ (MD5)"),
    ("$1$", "$1$ (MD5)"),
    ("$md5", "$md5$ (MD5)"),
    ("$p$", "$P$ (MD5)"),
    ("$2x$", "$2x$ (bcrypt)"),
    ("$3$", "$3$ (NT)"),
    ("$7$", "$7$ (scrypt)"),
    ("$y$", "$y$ (yescrypt)"),
    ("$gy$", "$gy$ (yescrypt)"),
    ("$sha1$", "$sha1$"),
    ("$plaintext$", "$plaintext$"),
    ("md5$", "md5 (Django)"),
    ("sha1$", "sha1 (Django)"),
];

/// Standard base64, and passlib's variant with `.` for `+`.
static BASE64: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = encoding_spec("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
    specification.translate.from.push('.');
    specification.translate.to.push('+');
    specification.encoding().expect("the alphabet is valid")
});

static BCRYPT64: LazyLock<Encoding> = LazyLock::new(|| {
    let specification = encoding_spec("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789");
    specification.encoding().expect("the alphabet is valid")
});

static CRYPT64: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = encoding_spec("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");
    specification.bit_order = BitOrder::LeastSignificantFirst;
    specification.encoding().expect("the alphabet is valid")
});

/// A scheme, a salt and an output.
type HashParts = (HashScheme, Vec<u8>, Vec<u8>);

/// Whether a stored password hash marks its account as locked. Every import disables such a user.
///
/// By the convention of shadow(5), a lock is a leading `!` or `*`, with or without the former hash: `!$6$…`, Solaris's
/// `*LK*` or FreeBSD's `*LOCKED*`. In a directory, it may follow a `{SCHEME}`.
pub fn is_locked(hash: &str) -> bool {
    let hash = hash.trim_ascii();
    let (scheme, rest) = hash.strip_prefix('{').and_then(|tagged| tagged.split_once('}')).unwrap_or(("", hash));

    // Every hash of MySQL starts with an asterisk.
    let is_mysql = rest.strip_prefix('*').is_some_and(|digest| {
        digest.len() == 40 && digest.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'A'..=b'F'))
    });
    rest.trim_ascii().starts_with(['!', '*']) && !is_mysql && !is_cleartext_scheme(scheme)
}

/// Whether a `{SCHEME}` with this name is followed by the password itself.
pub fn is_cleartext_scheme(scheme: &str) -> bool {
    ["CLEARTEXT", "CLEAR", "PLAIN"].iter().any(|name| name.eq_ignore_ascii_case(scheme))
}

pub(super) fn parse_hash_parts(text: &str) -> Result<HashParts, Invalid> {
    let django = || text.strip_prefix("argon2").filter(|rest| rest.starts_with("$argon2"));
    let inner = WRAPPER_PREFIXES
        .iter()
        .find_map(|wrapper| strip_prefix_nocase(text, wrapper))
        .or_else(django)
        .unwrap_or(text);
    if is_locked(text) {
        return Err(invalid_hash("the password is locked at the source"));
    }
    let (name, parts) = parse_by_prefix(inner).ok_or_else(|| unsupported_error(inner))?;
    let is_text = text.len() <= MAX_IMPORTED_HASH_BYTES && text.bytes().all(|byte| byte.is_ascii_graphic());
    parts
        .filter(|(_, salt, output)| is_text && !salt.is_empty() && output.len() >= MIN_OUTPUT_BYTES)
        .ok_or_else(|| invalid_hash(format!("the {name} hash is malformed or has no salt")))
}

/// The name of the algorithm, if it is supported, and the parts, if the hash is well-formed.
fn parse_by_prefix(text: &str) -> Option<(&'static str, Option<HashParts>)> {
    if let Some(tagged) = text.strip_prefix('{') {
        let (tag, rest) = tagged.split_once('}')?;
        if tag.eq_ignore_ascii_case("PBKDF2_SHA256") {
            return Some(("PBKDF2", parse_packed_pbkdf2(rest)));
        }
        if let Some(suffix) = strip_prefix_nocase(tag, "PBKDF2") {
            return Some(("PBKDF2", parse_pbkdf2(pbkdf2_digest(suffix)?, rest, decode_base64)));
        }
        let digest = match strip_prefix_nocase(tag, "SSHA")? {
            "" => Digest::Sha1,
            "256" => Digest::Sha256,
            "384" => Digest::Sha384,
            "512" => Digest::Sha512,
            _ => return None,
        };
        return Some(("SSHA", parse_salted_sha(digest, rest)));
    }
    if let Some(django) = text.strip_prefix("pbkdf2_") {
        let (digest, rest) = django.split_once('$')?;
        // Django uses the salt's text as it is, without decoding it.
        return Some(("PBKDF2", parse_pbkdf2(digest_by_name(digest)?, rest, |salt| Some(salt.into()))));
    }
    let (id, rest) = text.strip_prefix('$')?.split_once('$')?;
    Some(match id {
        "argon2d" => ("Argon2", parse_argon2(Argon2Variant::D, rest)),
        "argon2i" => ("Argon2", parse_argon2(Argon2Variant::I, rest)),
        "argon2id" => ("Argon2", parse_argon2(Argon2Variant::Id, rest)),
        "2a" | "2b" | "2y" => ("bcrypt", parse_plain_bcrypt(rest)),
        "bcrypt-sha256" => ("bcrypt", parse_bcrypt_sha256(rest)),
        "scrypt" => ("scrypt", parse_scrypt(rest)),
        "5" => ("SHA-crypt", parse_sha_crypt(Digest::Sha256, rest)),
        "6" => ("SHA-crypt", parse_sha_crypt(Digest::Sha512, rest)),
        _ => ("PBKDF2", parse_pbkdf2(pbkdf2_digest(id.strip_prefix("pbkdf2")?)?, rest, decode_base64)),
    })
}

fn unsupported_error(text: &str) -> Invalid {
    let is_crypt = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(&byte));
    let is_des = text.len() == 13 && is_crypt(text)
        || text.len() == 20 && strip_prefix_nocase(text, "_").is_some_and(is_crypt);
    let named = UNSUPPORTED_SCHEMES
        .iter()
        .find(|(prefix, _)| strip_prefix_nocase(text, prefix).is_some())
        .map(|(_, name)| *name);
    match named.or(is_des.then_some("DES-crypt")) {
        Some(name) => invalid_hash(format!("the hash scheme {name} is not supported")),
        None => invalid_hash("the hash format is not recognized"),
    }
}

/// `[v=19$]m=65536,t=3,p=4$SALT$OUTPUT`
fn parse_argon2(variant: Argon2Variant, text: &str) -> Option<HashParts> {
    let (version, text) = match text.strip_prefix("v=") {
        Some(rest) => rest.split_once('$').and_then(|(version, rest)| Some((parse_positive(version)?, rest)))?,
        // Hashes without a version field are Argon2 1.0 (0x10).
        None => (16, text),
    };
    let [list, salt, output] = split_fields(text)?;
    let [memory_kib, passes, lanes] = parse_parameters(list, ["m", "t", "p"])?;
    let salt = decode_base64(salt)?;
    // Argon2 requires at least 8 KiB of memory per lane.
    let is_valid = matches!(version, 16 | 19) && memory_kib / 8 >= lanes && salt.len() >= 8;
    is_valid.then_some((
        HashScheme::Argon2 { variant, version, memory_kib, passes, lanes },
        salt,
        decode_base64(output)?,
    ))
}

/// `12$SALTOUTPUT`
fn parse_plain_bcrypt(text: &str) -> Option<HashParts> {
    let [cost, rest] = split_fields(text)?;
    let (salt, output) = rest.split_at_checked(22)?;
    parse_bcrypt(Prehash::None, cost, salt, output)
}

/// `v=2,t=2b,r=12$SALT$OUTPUT`, or `2b,12$SALT$OUTPUT` for version 1.
fn parse_bcrypt_sha256(text: &str) -> Option<HashParts> {
    let [list, salt, output] = split_fields(text)?;
    match list.split(',').collect::<Vec<_>>()[..] {
        ["v=2", "t=2a" | "t=2b", cost] => parse_bcrypt(Prehash::HmacSha256, cost.strip_prefix("r=")?, salt, output),
        ["2a" | "2b", cost] => parse_bcrypt(Prehash::Sha256, cost, salt, output),
        _ => None,
    }
}

fn parse_bcrypt(prehash: Prehash, cost: &str, salt: &str, output: &str) -> Option<HashParts> {
    let cost = parse_positive(cost).filter(|cost| *cost >= 4)?;
    let (salt, output) = (BCRYPT64.decode(salt.as_bytes()).ok()?, BCRYPT64.decode(output.as_bytes()).ok()?);
    (salt.len() == 16 && output.len() == 23).then_some((HashScheme::Bcrypt { cost, prehash }, salt, output))
}

/// `310000$SALT$OUTPUT`, or `i=310000[,l=32]$SALT$OUTPUT` in a PHC string.
fn parse_pbkdf2(digest: Digest, text: &str, decode_salt: fn(&str) -> Option<Vec<u8>>) -> Option<HashParts> {
    let [list, salt, output] = split_fields(text)?;
    let mut output = decode_base64(output)?;
    let with_length = parse_parameters(list, ["i", "l"]).filter(|[_, length]| *length as usize == output.len());
    let iterations =
        with_length.map(|[count, _]| count).or_else(|| parse_positive(list.strip_prefix("i=").unwrap_or(list)))?;
    // Each block of the output is computed separately at the full cost, and the first one is sufficient.
    output.truncate(digest.bytes());
    Some((HashScheme::Pbkdf2 { digest, iterations }, decode_salt(salt)?, output))
}

/// The format of 389 Directory Server and FreeIPA: big-endian iterations, 64 bytes of salt and the output, in base64.
fn parse_packed_pbkdf2(text: &str) -> Option<HashParts> {
    let (bytes, digest) = (decode_base64(text)?, Digest::Sha256);
    let (iterations, rest) = bytes.split_first_chunk()?;
    let (salt, output) = rest.split_at_checked(64)?;
    let iterations = Some(u32::from_be_bytes(*iterations)).filter(|iterations| *iterations > 0)?;
    Some((HashScheme::Pbkdf2 { digest, iterations }, salt.into(), output.get(..digest.bytes())?.into()))
}

/// `ln=16,r=8,p=1$SALT$OUTPUT`
fn parse_scrypt(text: &str) -> Option<HashParts> {
    let [list, salt, output] = split_fields(text)?;
    let [log_n, r, p] = parse_parameters(list, ["ln", "r", "p"])?;
    Some((HashScheme::Scrypt { log_n: log_n.try_into().ok()?, r, p }, decode_base64(salt)?, decode_base64(output)?))
}

/// `[rounds=5000$]SALT$OUTPUT`
fn parse_sha_crypt(digest: Digest, text: &str) -> Option<HashParts> {
    let (rounds, text) = match text.strip_prefix("rounds=") {
        Some(rest) => rest.split_once('$').and_then(|(rounds, rest)| Some((parse_positive(rounds)?, rest)))?,
        // SHA-crypt uses 5000 rounds unless the hash specifies a number.
        None => (5000, text),
    };
    let [salt, output] = split_fields(text)?;
    let shuffled = CRYPT64.decode(output.as_bytes()).ok().filter(|bytes| bytes.len() == digest.bytes())?;
    // The encoding takes one byte from each third of the output in turn, and rotates their order in each group.
    let third = shuffled.len() / 3;
    let mut output = shuffled.clone();
    for (index, byte) in shuffled.iter().enumerate().take(3 * third) {
        let (group, rank) = (index / 3, 2 - index % 3);
        let rotation = if digest == Digest::Sha256 { 2 * group } else { group };
        output[group + (rank + rotation) % 3 * third] = *byte;
    }
    (rounds >= 1000 && salt.len() <= 16).then(|| (HashScheme::ShaCrypt { digest, rounds }, salt.into(), output))
}

/// The output followed by the salt, in base64.
fn parse_salted_sha(digest: Digest, text: &str) -> Option<HashParts> {
    let bytes = decode_base64(text)?;
    let (output, salt) = bytes.split_at_checked(digest.bytes())?;
    Some((HashScheme::SaltedSha { digest }, salt.into(), output.into()))
}

/// The digest that follows the word `pbkdf2`.
fn pbkdf2_digest(suffix: &str) -> Option<Digest> {
    if suffix.is_empty() { Some(Digest::Sha1) } else { digest_by_name(suffix.strip_prefix('-')?) }
}

fn digest_by_name(name: &str) -> Option<Digest> {
    match strip_prefix_nocase(name, "sha")? {
        "1" => Some(Digest::Sha1),
        "224" => Some(Digest::Sha224),
        "256" => Some(Digest::Sha256),
        "384" => Some(Digest::Sha384),
        "512" => Some(Digest::Sha512),
        _ => None,
    }
}

/// The values of a list such as `m=1,t=2`, which must have exactly these names, in any order.
fn parse_parameters<const N: usize>(list: &str, names: [&str; N]) -> Option<[u32; N]> {
    let mut values = [0; N];
    for (value, name) in values.iter_mut().zip(names) {
        *value = parse_positive(list.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?)?;
    }
    (list.split(',').count() == N).then_some(values)
}

fn split_fields<const N: usize>(text: &str) -> Option<[&str; N]> {
    text.splitn(N + 1, '$').collect::<Vec<_>>().try_into().ok()
}

/// A positive decimal number.
fn parse_positive(text: &str) -> Option<u32> {
    text.parse().ok().filter(|number| *number > 0 && !text.starts_with('+'))
}

fn decode_base64(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.trim_end_matches('=').as_bytes()).ok()
}

/// Removes a prefix, ignoring case.
fn strip_prefix_nocase<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn encoding_spec(symbols: &str) -> Specification {
    let mut specification = Specification::new();
    specification.symbols.push_str(symbols);
    specification.check_trailing_bits = false;
    specification
}

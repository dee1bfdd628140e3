//! Normalizes names that users type. Phones capitalize the first letter and append a space, some systems encode an
//! accent as a separate character, and pasted text contains invisible characters. All these variants have the same
//! normalized form. Passwords get a more conservative normalization.
//!
//! Only new names are stored in normalized form. Existing users keep their IDs, because apps, sessions and memberships
//! refer to them. So do users from the users file, or deleted administrators would be imported again.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::decompose_compatible;
use zeroize::Zeroizing;

use crate::fault::Invalid;
use crate::state::text::check_name;

/// The maximum length of an email address (RFC 5321, section 4.5.3.1.3, without the angle brackets).
const MAX_EMAIL_BYTES: usize = 254;
/// The maximum number of normalization passes. One rule can make another one apply, but not many times; a test checks
/// this for all characters.
const MAX_NORMALIZATION_PASSES: usize = 8;

/// The normalized form by which names are compared (RFC 8265, section 3.3, for names that may have spaces): half-width and full-width
/// letters become ordinary ones, then lower case and NFC. Spaces at the ends and invisible characters are removed.
pub fn normalize_name(input: &str) -> String {
    // An LDAP search may compare the full name of every user, and most are words of ASCII.
    if input.split(' ').all(|word| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_graphic())) {
        return input.to_ascii_lowercase();
    }
    let mut form = input.to_owned();
    for _ in 0..MAX_NORMALIZATION_PASSES {
        let next = match is_normalized_ascii(&form) {
            true => return form,
            false => lowercase_words(&display_form(&form)),
        };
        if next == form {
            break;
        }
        form = next;
    }
    form
}

/// Normalizes a name for display, preserving its case.
pub(crate) fn display_form(input: &str) -> String {
    let mut visible = String::with_capacity(input.len());
    for char in input.chars().filter(|char| !is_invisible(*char)) {
        match char {
            '\u{ff01}'..='\u{ffef}' => decompose_compatible(char, |char| visible.push(char)),
            _ => visible.push(char),
        }
    }
    let words: Vec<&str> = visible.split_whitespace().collect();
    words.join(" ").nfc().collect()
}

/// The login name for a new user.
///
/// # Errors
/// If the name has invisible characters between others, or is beyond the bounds of names.
pub fn new_login_name(input: &str) -> Result<String, Invalid> {
    let inner = input.trim_matches(|char: char| char.is_whitespace() || is_invisible(char));
    check_visible("user", inner)?;
    let name = normalize_name(input);
    check_name("user", &name)?;
    Ok(name)
}

pub(super) fn check_visible(field: &'static str, name: &str) -> Result<(), Invalid> {
    let Some(hidden) = name.chars().find(|char| is_invisible(*char)) else { return Ok(()) };
    let problem = format!("contains the invisible character U+{:04X}: type the name again", u32::from(hidden));
    Err(Invalid::new(field, problem))
}

/// Whether two names have the same normalized form.
pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    let is_word = |name: &str| name.bytes().all(|byte| byte.is_ascii_graphic());
    if is_word(one) && is_word(other) {
        one.eq_ignore_ascii_case(other)
    } else {
        normalize_name(one) == normalize_name(other)
    }
}

/// Removes invisible characters, which could reorder or disguise a name. Joiners stay, because several scripts need
/// them.
pub(crate) fn display_name(input: &str) -> String {
    const JOINERS: [char; 2] = ['\u{200c}', '\u{200d}'];
    let is_kept = |char: &char| JOINERS.contains(char) || !is_invisible(*char);
    let name: String = input.chars().filter(is_kept).collect();
    if display_form(&name).is_empty() { String::new() } else { name.split_whitespace().collect::<Vec<_>>().join(" ") }
}

/// Normalizes an e-mail address, by removing spaces at its ends.
///
/// # Errors
/// If the text does not look like one e-mail address.
pub fn email_address(input: &str) -> Result<String, Invalid> {
    let address = input.trim_matches(|char: char| char.is_whitespace() || is_invisible(char));
    let is_forbidden = |char: char| char.is_whitespace() || is_invisible(char) || r#"()<>[]:;,\""#.contains(char);
    let has_shape = address.split_once('@').is_some_and(|(local_part, host)| {
        !local_part.is_empty() && !host.contains('@') && host.split('.').all(|label| !label.is_empty())
    });
    match has_shape && address.len() <= MAX_EMAIL_BYTES && !address.contains(is_forbidden) {
        true => Ok(address.nfc().collect()),
        false => Err(Invalid::new("email", "must be a single email address, such as eva@example.org")),
    }
}

/// The normalized form of a password, which is hashed (RFC 8265, section 4.2): NFC, with all kinds of spaces replaced by the ordinary one.
pub fn normalize_password(input: &str) -> Zeroizing<String> {
    // NFC makes no text longer than three times its length (Unicode Annex 15, section 10). So the buffer never grows, which would leave a
    // copy of the password in memory.
    let mut form = Zeroizing::new(String::with_capacity(3 * input.len()));
    form.extend(input.chars().map(|char| if char.is_whitespace() && !char.is_control() { ' ' } else { char }).nfc());
    form
}

/// Returns true if the text may be an e-mail address.
pub(super) fn looks_like_email(input: &str) -> bool {
    input.contains(['@', '＠'])
}

/// Returns true if a text is certainly normalized. Most are, and this check is fast.
pub(super) fn is_normalized_ascii(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic() && !byte.is_ascii_uppercase())
}

/// Converts a text to lower case word by word, because a Σ at the end of a word becomes ς.
fn lowercase_words(text: &str) -> String {
    text.split_inclusive(|char: char| !char.is_alphabetic()).map(str::to_lowercase).collect()
}

/// Returns true for invisible characters: control characters, and those that programs may ignore (`Default_Ignorable_Code_Point`).
pub(crate) fn is_invisible(char: char) -> bool {
    match char {
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' => true,
        '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' => true,
        '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' => true,
        '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' => true,
        '\u{e0000}'..='\u{e0fff}' => true,
        _ => char.is_control() && !char.is_whitespace(),
    }
}

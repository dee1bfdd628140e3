//! Checks of a new password. They apply only when a password is chosen, never at sign-in or during a merge.
//!
//! Few common passwords reach the minimum length, so a lookup alone would accept `Password2026!`. Instead, the password
//! is divided into predictable parts, each of which counts as one to three characters, and the total must reach
//! [`MIN_EFFECTIVE_CHARS`].

use zeroize::Zeroizing;

use super::MIN_PASSWORD_CHARS;
use crate::fault::{Invalid, Message};
use crate::state::name::normalize_password;
use crate::state::{Namespace, Profile, View};

/// Common passwords in lowercase, one per line, sorted by byte value.
const COMMON_PASSWORDS: &str = include_str!("../../data/common-passwords/list.txt");
/// The lengths of the entries in [`COMMON_PASSWORDS`].
const COMMON_PASSWORD_LENGTHS: std::ops::RangeInclusive<usize> = 4..=24;
/// The required length after predictable parts are discounted.
const MIN_EFFECTIVE_CHARS: usize = 8;
/// Only this many characters are examined, which bounds the time of a check.
const MAX_EXAMINED_CHARS: usize = 128;
/// Shorter names and patterns occur by chance.
const MIN_PATTERN_CHARS: usize = 3;
/// Characters that are typed in order, in either direction.
const KEYBOARD_SEQUENCES: [&str; 9] = [
    "abcdefghijklmnopqrstuvwxyz",
    "01234567890123456789",
    "!@#$%^&*()",
    "qwertyuiop",
    "qwertzuiop",
    "azertyuiop",
    "asdfghjkl",
    "qsdfghjklm",
    "zxcvbnm",
];

/// Why a password is not acceptable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum PasswordWeakness {
    /// It has fewer characters than this minimum.
    Short(usize),
    /// It consists mostly of the user's names or email address.
    Personal,
    /// It consists mostly of common passwords.
    Common,
    /// It consists mostly of repetitions and sequences.
    Repetitive,
}

impl PasswordWeakness {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            PasswordWeakness::Short(count) => Message::new(
                "account_password_too_short",
                "the new password must have at least {count} characters",
                &[count],
            ),
            PasswordWeakness::Personal => Message::new(
                "account_password_personal",
                "the password is based on the user's name or email address: choose several unrelated words \
                 instead",
                &[],
            ),
            PasswordWeakness::Common => Message::new(
                "account_password_common",
                "the password is based on a common password: choose several unrelated words instead",
                &[],
            ),
            PasswordWeakness::Repetitive => Message::new(
                "account_password_repetitive",
                "the password consists mostly of repetitions or sequences: choose several unrelated words instead",
                &[],
            ),
        }
    }
}

impl From<PasswordWeakness> for Invalid {
    fn from(weakness: PasswordWeakness) -> Invalid {
        Invalid::with_message("password", weakness.message())
    }
}

impl View {
    /// The minimum length of a password that a user chooses, in characters.
    pub fn min_password_chars(&self) -> usize {
        MIN_PASSWORD_CHARS.max(self.policies().min_password_length as usize)
    }

    /// Checks a password that a user chooses. The user does not have to exist yet.
    ///
    /// # Errors
    /// The reason why the password is not acceptable.
    pub fn check_new_password(&self, user: &str, profile: &Profile, password: &str) -> Result<(), PasswordWeakness> {
        let Profile { name, given_name, family_name, middle_name, nickname, email, .. } = profile;
        let names = [name, given_name, family_name, middle_name, nickname, email].into_iter().flatten();
        let mut names: Vec<&str> = names.map(String::as_str).chain([user]).collect();
        for alias in self.aliases_of(Namespace::Users, user) {
            names.push(alias.name.as_str());
        }
        check_password(password, self.min_password_chars(), &names)
    }
}

/// Checks a new password against a minimum length, common passwords, repetitions and the user's `names`.
///
/// # Errors
/// The reason why the password is not acceptable.
pub fn check_password(password: &str, min_chars: usize, names: &[&str]) -> Result<(), PasswordWeakness> {
    // The length is that of the normal form, in which a letter and its accent are one character.
    let form = normalize_password(password);
    if form.chars().count() < min_chars {
        return Err(PasswordWeakness::Short(min_chars));
    }
    let chars: Zeroizing<Vec<char>> =
        Zeroizing::new(form.chars().flat_map(char::to_lowercase).take(MAX_EXAMINED_CHARS).collect());
    let names = name_parts(names);
    let is_weak = |uses_common, names| effective_length(&chars, uses_common, names) < MIN_EFFECTIVE_CHARS;
    // A weak password is scored again with fewer kinds of patterns, to find the cause to report.
    if !is_weak(true, &names) {
        Ok(())
    } else if is_weak(false, &[]) {
        Err(PasswordWeakness::Repetitive)
    } else if is_weak(false, &names) || !is_weak(true, &[]) {
        Err(PasswordWeakness::Personal)
    } else {
        Err(PasswordWeakness::Common)
    }
}

/// Each name as a whole and each of its words, in lowercase.
fn name_parts(names: &[&str]) -> Vec<String> {
    let parts = names.iter().flat_map(|name| name.split(|c: char| !c.is_alphanumeric()).chain([*name]));
    parts.map(|part| normalize_password(part).to_lowercase()).collect()
}

/// The lowest total over all ways to divide the password into single characters and predictable parts.
fn effective_length(chars: &[char], uses_common: bool, names: &[String]) -> usize {
    // Dynamic programming: `lowest[n]` is the lowest total for the first `n` characters.
    let mut lowest = vec![0; chars.len() + 1];
    for end in 1..=chars.len() {
        lowest[end] = lowest[end - 1] + 1;
        for start in 0..end.saturating_sub(MIN_PATTERN_CHARS - 1) {
            // No part can lower a total that is high enough already, so long passwords are cheap to check.
            if lowest[start] >= MIN_EFFECTIVE_CHARS {
                continue;
            }
            if let Some(cost) = predictable_part_cost(&chars[..end], start, uses_common, names) {
                lowest[end] = lowest[end].min(lowest[start] + cost);
            }
        }
    }
    lowest[chars.len()]
}

/// The number of characters that `chars[start..]` counts as, if it is predictable.
fn predictable_part_cost(chars: &[char], start: usize, uses_common: bool, names: &[String]) -> Option<usize> {
    let part = &chars[start..];
    // The earlier occurrence may overlap this part, so a run such as "aaaaaa" counts as a repetition too.
    if (0..start).any(|earlier| chars[earlier..].starts_with(part)) {
        return Some(1);
    }
    let text: Zeroizing<String> = Zeroizing::new(part.iter().collect());
    // The digit 1 can stand for either letter.
    let spellings = [undo_leetspeak(part, 'i'), undo_leetspeak(part, 'l')];
    let mut spellings = spellings.iter().chain([&text]);
    if spellings.clone().any(|spelling| names.contains(spelling)) {
        Some(1)
    } else if is_sequence(&text) || is_year(&text) {
        Some(2)
    } else {
        (uses_common
            && COMMON_PASSWORD_LENGTHS.contains(&part.len())
            && spellings.any(|word| is_common_password(word)))
        .then_some(3)
    }
}

/// Replaces digits and symbols by the letters that they resemble. `one` is the letter for `1`.
fn undo_leetspeak(part: &[char], one: char) -> Zeroizing<String> {
    let letter = |c: &char| match *c {
        '0' => 'o',
        '1' | '!' => one,
        '3' => 'e',
        '4' | '@' => 'a',
        '5' | '$' => 's',
        '7' => 't',
        other => other,
    };
    Zeroizing::new(part.iter().map(letter).collect())
}

fn is_sequence(text: &str) -> bool {
    let reversed: Zeroizing<String> = Zeroizing::new(text.chars().rev().collect());
    KEYBOARD_SEQUENCES.iter().any(|sequence| sequence.contains(text) || sequence.contains(reversed.as_str()))
}

fn is_year(text: &str) -> bool {
    text.len() == 4 && text.parse().is_ok_and(|year: u16| (1900..2100).contains(&year))
}

/// A binary search over the lines of [`COMMON_PASSWORDS`], which needs no index.
fn is_common_password(word: &str) -> bool {
    let mut lines = COMMON_PASSWORDS;
    while !lines.is_empty() {
        let start = lines[..lines.len() / 2].rfind('\n').map_or(0, |newline| newline + 1);
        let (line, rest) = lines[start..].split_once('\n').unwrap_or((&lines[start..], ""));
        lines = match word.cmp(line) {
            std::cmp::Ordering::Equal => return true,
            std::cmp::Ordering::Less => &lines[..start],
            std::cmp::Ordering::Greater => rest,
        };
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 3] = ["jtorvund", "Jónína Torvund", "jt@acme-works.example"];

    #[test]
    fn every_listed_password_is_found_and_no_other() {
        assert!(COMMON_PASSWORDS.is_ascii() && COMMON_PASSWORDS.lines().is_sorted());
        assert!(
            COMMON_PASSWORDS
                .lines()
                .all(|line| COMMON_PASSWORD_LENGTHS.contains(&line.len()) && is_common_password(line))
        );
        assert!(
            ["", "!", "passwor\u{e9}", "zzzzzzzzzzzzzzzzzzzzzzzzzz", "pass\nword"]
                .iter()
                .all(|word| !is_common_password(word))
        );
    }

    #[test]
    fn predictable_passwords_are_refused_with_their_reason() {
        let long_run = "ab".repeat(500);
        let cases = [
            ("kqz7-vw", PasswordWeakness::Short(12)),
            ("password1234", PasswordWeakness::Common),
            ("Password2026!", PasswordWeakness::Common),
            ("P@ssw0rd1234!", PasswordWeakness::Common),
            ("passwordpassword", PasswordWeakness::Common),
            ("iloveyou12345", PasswordWeakness::Common),
            ("aaaaaaaaaaaa", PasswordWeakness::Repetitive),
            ("            ", PasswordWeakness::Repetitive),
            ("123456789012", PasswordWeakness::Repetitive),
            ("zyxwvutsrqpo", PasswordWeakness::Repetitive),
            ("qwertyuiop123", PasswordWeakness::Repetitive),
            ("x7k!x7k!x7k!", PasswordWeakness::Repetitive),
            (long_run.as_str(), PasswordWeakness::Repetitive),
            ("jtorvund2026!", PasswordWeakness::Personal),
            ("JO\u{301}NI\u{301}NA torvund", PasswordWeakness::Personal),
            ("T0rvund-acme-1", PasswordWeakness::Personal),
            ("jt@acme-works.example", PasswordWeakness::Personal),
        ];
        for (password, weakness) in cases {
            assert_eq!(check_password(password, 12, &NAMES), Err(weakness), "{password}");
        }
    }

    #[test]
    fn passphrases_and_generated_passwords_are_accepted() {
        let accepted = [
            "purple monkey dishwasher",
            "torvund rides a unicycle",
            "my password is not in a list",
            "kqz7-vwm2-hd9x",
            "830571946205",
            "\u{5bc6}\u{7801}\u{9700}\u{8981}\u{8db3}\u{591f}\u{957f}\u{624d}\u{80fd}\u{4fdd}\u{8bc1}\u{5b89}",
        ];
        for password in accepted {
            assert_eq!(check_password(password, 12, &NAMES), Ok(()), "{password}");
        }
    }
}

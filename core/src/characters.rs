//! Finds characters that editors, word processors and web pages add to text unnoticed: invisible characters, non-ASCII
//! spaces and typographic quotes. Readers of files, environment variables and arguments use it to name the cause of
//! an error, and to refuse identifiers that only look right.

use std::fmt;

use crate::state::name::is_invisible;

/// A character that is probably unintended. It is displayed with its code point, its name and the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SuspiciousChar(char);

impl SuspiciousChar {
    /// The first invisible character or non-ASCII space in a value.
    ///
    /// `source` is the text from which the value was parsed. A character that it does not contain was written as an
    /// escape sequence, and is intended. So are the joiners and selectors that belong to non-Latin scripts and emoji.
    pub fn find_invisible(value: &str, source: &str) -> Option<SuspiciousChar> {
        let previous = std::iter::once(' ').chain(value.chars());
        let unjoined =
            value.chars().zip(previous).filter(|(char, previous)| previous.is_ascii() || !is_joiner(*char));
        let mut hidden = unjoined.map(|(char, _)| char).filter(|char| is_invisible_or_unicode_space(*char));
        // Each distinct character is searched for once, which keeps the time linear.
        let mut escaped = std::collections::BTreeSet::new();
        hidden.find(|char| escaped.insert(*char) && source.contains(*char)).map(SuspiciousChar)
    }

    /// The first suspicious character in a name, URL, path or hash: an [invisible](SuspiciousChar::find_invisible)
    /// character, a line break, or a typographic quote at either end. A single quote at only one end may be an
    /// apostrophe.
    pub fn in_identifier(value: &str, source: &str) -> Option<SuspiciousChar> {
        let breaks = ['\r', '\n'].into_iter().filter(|char| value.contains(*char));
        let ends = [value.chars().next(), value.chars().next_back()].into_iter().flatten();
        let quotes = ends
            .filter(|char| is_double_quote(*char))
            .chain(SuspiciousChar::find_enclosing_quote(value).map(|quote| quote.0));
        SuspiciousChar::find_invisible(value, source)
            .or_else(|| breaks.chain(quotes).find(|char| source.contains(*char)).map(SuspiciousChar))
    }

    /// The opening quote of a value that begins and ends with typographic quotes.
    pub fn find_enclosing_quote(value: &str) -> Option<SuspiciousChar> {
        let mut chars = value.chars();
        let (first, last) = (chars.next()?, chars.next_back()?);
        (is_curly_quote(first) && is_curly_quote(last)).then_some(SuspiciousChar(first))
    }

    /// The opening quote of a value in straight quotes, which a shell would have removed.
    pub fn unremoved_quote(value: &str) -> Option<SuspiciousChar> {
        let encloses = |quote: &char| value.strip_prefix(*quote).is_some_and(|rest| rest.ends_with(*quote));
        ['"', '\''].into_iter().find(encloses).map(SuspiciousChar)
    }

    /// The first suspicious character of any kind in text that is already known to be invalid.
    pub fn in_invalid_text(text: &str) -> Option<SuspiciousChar> {
        SuspiciousChar::in_identifier(text, text)
            .or_else(|| text.chars().find(|char| is_quote(*char)).map(SuspiciousChar))
    }
}

/// Adds the likely cause to the message about an unknown key or name.
pub fn explain_name(name: &str, message: String) -> String {
    match SuspiciousChar::in_invalid_text(name) {
        Some(suspect) => format!("{message} (the name contains {suspect})"),
        None => message,
    }
}

/// Adds the likely cause to the message about a TOML syntax error at a byte offset.
pub fn explain_syntax(text: &str, offset: usize, message: &str) -> String {
    let start = text.get(..offset).and_then(|before| before.rfind('\n')).map_or(0, |newline| newline + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    if let Some(cause) = cause_in_line(line) {
        return format!("{message}: {cause}");
    }
    // In an array, the parser takes a hidden character for a value, and fails only at the next value. Its errors
    // have no kinds, so only the text identifies a missing comma.
    match text[..start]
        .lines()
        .rev()
        .find(|line| has_content(line))
        .and_then(find_outside_strings)
        .filter(|_| message.contains("comma"))
    {
        Some(char) => format!("{message}: the preceding line contains {}", SuspiciousChar(char)),
        None => message.to_owned(),
    }
}

/// Adds the likely cause to the message about a YAML syntax error in a line, given the lines before it.
pub fn explain_yaml_syntax<'a>(earlier: impl Iterator<Item = &'a str>, line: &str, message: &str) -> String {
    // The parser takes a key that a hidden character follows for the start of a long value, and fails only at the next
    // key. Values need no quotes, so their typographic characters are less likely to be the cause.
    let hidden = |line: &str| {
        let uncommented = line.split(" #").next().unwrap_or_default();
        let syntax = uncommented.split_once(": ").map_or(uncommented, |(key, _)| key);
        SuspiciousChar::find_invisible(syntax, syntax).filter(|_| has_content(line))
    };
    if let Some(suspect) = hidden(line) {
        return format!("{message}: the line contains {suspect}");
    }
    if let Some(suspect) = earlier.filter(|line| has_content(line)).last().and_then(hidden) {
        return format!("{message}: the preceding line contains {suspect}");
    }
    cause_in_line(line).map_or_else(|| message.to_owned(), |cause| format!("{message}: {cause}"))
}

/// The likely cause of a syntax error in this line, with its remedy.
fn cause_in_line(line: &str) -> Option<String> {
    if line.trim_start().starts_with("```") {
        return Some("the line is a Markdown code fence: delete it".to_owned());
    }
    // Control characters are invalid even in strings and comments.
    let control = || line.chars().find(|char| char.is_ascii_control() && *char != '\t');
    let char = find_outside_strings(line).or_else(control)?;
    Some(format!("the line contains {}", SuspiciousChar(char)))
}

/// Whether a line is neither empty nor a comment.
fn has_content(line: &str) -> bool {
    !matches!(line.trim_ascii().chars().next(), None | Some('#'))
}

/// The first suspicious character in a line of TOML outside its strings and its comment, or else the typographic
/// quote that was meant to close a string.
fn find_outside_strings(line: &str) -> Option<char> {
    let (mut chars, mut open, mut closing) = (line.chars(), None, None);
    while let Some(char) = chars.next() {
        match (open, char) {
            (None, '#') => break,
            (None, '"' | '\'') => open = Some(char),
            (None, _) if is_invisible_or_unicode_space(char) || is_quote(char) || is_lookalike(char) => {
                return Some(char);
            }
            (Some('"'), '\\') => _ = chars.next(),
            (Some(quote), _) if char == quote => {
                (open, closing) = (None, closing.filter(|_| is_followed_by_text(&chars)))
            }
            (Some(_), _) if is_quote(char) => closing = Some(char),
            _ => {}
        }
    }
    closing
}

/// Whether text follows a string directly. Then its closing quote was meant to open the next string.
fn is_followed_by_text(rest: &std::str::Chars<'_>) -> bool {
    rest.as_str().starts_with(char::is_alphanumeric)
}

fn is_invisible_or_unicode_space(char: char) -> bool {
    is_invisible(char) || char.is_whitespace() && !char.is_ascii()
}

/// Joiners, variation selectors and emoji tags.
fn is_joiner(char: char) -> bool {
    matches!(char, '\u{200c}' | '\u{200d}' | '\u{180b}'..='\u{180f}' | '\u{fe00}'..='\u{fe0f}' | '\u{e0020}'..='\u{e01ef}')
}

fn is_curly_quote(char: char) -> bool {
    matches!(char, '\u{2018}'..='\u{201f}')
}

fn is_double_quote(char: char) -> bool {
    matches!(char, '\u{201c}'..='\u{201f}' | '«' | '»')
}

fn is_quote(char: char) -> bool {
    is_curly_quote(char) || is_double_quote(char)
}

/// Dashes, the minus sign, and the full-width forms of ASCII characters.
fn is_lookalike(char: char) -> bool {
    matches!(char, '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff01}'..='\u{ff5e}')
}

impl fmt::Display for SuspiciousChar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let description = match self.0 {
            '\u{a0}' | '\u{202f}' => "a non-ASCII space (no-break space): delete it or use a regular space",
            '\u{200b}' => "an invisible character (zero-width space): delete it",
            '\u{feff}' => "an invisible character (byte order mark): delete it",
            '\u{ad}' => "an invisible character (soft hyphen): delete it",
            '\0' => "an invisible character (NUL), which suggests UTF-16: save the text as UTF-8",
            '\r' => "a carriage return: save the text with Unix line endings",
            '\n' => "a line break: delete it",
            '"' | '\'' => "a quote at each end, which is read as part of the value: remove the quotes",
            char if is_quote(char) => "a typographic quote: delete it or use a straight quote",
            char if is_lookalike(char) => "a typographic or full-width character: use its ASCII form",
            char if char.is_whitespace() && !char.is_ascii() => "a non-ASCII space: delete it or use a regular space",
            _ => "an invisible character: delete it",
        };
        write!(f, "U+{:04X}, {description}", u32::from(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_may_use_any_script_but_no_hidden_characters() {
        for (value, expected) in [
            ("Home Office", None),
            ("O\u{2019}Brien", None),
            ("\u{2018}Iolani", None),
            ("\u{639}\u{644}\u{6cc}\u{200c}\u{631}\u{636}\u{627}", None),
            ("\u{1f469}\u{200d}\u{1f3a8}", None),
            ("", None),
            ("ad\u{200d}mins", Some('\u{200d}')),
            ("\u{feff}admins", Some('\u{feff}')),
            ("Zo\u{eb}\u{200b}", Some('\u{200b}')),
            ("Home\u{a0}Office", Some('\u{a0}')),
            ("admins\r", Some('\r')),
            ("\u{201e}admins\u{201c}", Some('\u{201e}')),
            ("\u{2018}admins\u{2019}", Some('\u{2018}')),
            ("admins\u{201d}", Some('\u{201d}')),
        ] {
            assert_eq!(SuspiciousChar::in_identifier(value, value), expected.map(SuspiciousChar), "{value:?}");
            assert_eq!(SuspiciousChar::in_identifier(value, &value.escape_default().to_string()), None, "{value:?}");
        }
    }

    #[test]
    fn yaml_errors_are_blamed_on_hidden_characters_around_keys() {
        for (earlier, line, expected) in [
            ("a:\u{a0}b\n# note\n", "c: d", "error: the preceding line contains U+00A0"),
            ("a: b", "\u{a0} c: d", "error: the line contains U+00A0"),
            ("a:\u{200b} b", "c: O\u{2019}Brien", "error: the preceding line contains U+200B"),
            ("a: b", "c: \u{201c}d: e\u{201d}", "error: the line contains U+201C"),
            ("a: Jean\u{a0}Luc O\u{2019}Brien", "c d", "error"),
            ("a: # \u{a0}", "c d", "error"),
        ] {
            let explained = explain_yaml_syntax(earlier.lines(), line, "error");
            assert_eq!(explained.split(',').next(), Some(expected), "{earlier:?} {line:?}");
        }
    }

    #[test]
    fn syntax_errors_are_not_blamed_on_strings_or_comments() {
        for (line, expected) in [
            ("a\u{a0}= 1", Some('\u{a0}')),
            ("a = \"b\"\u{200b}", Some('\u{200b}')),
            ("a = \u{201c}b\u{201d}", Some('\u{201c}')),
            ("a = \"b\u{201d}", Some('\u{201d}')),
            ("a = [\"b\u{201d}, \"c\"]", Some('\u{201d}')),
            ("a \u{ff1d} 1", Some('\u{ff1d}')),
            ("a = \"l\u{2019}app\u{202f}: \\\"\u{a0}\" x", None),
            ("a = x # \u{201c}b\u{201d}\u{a0}", None),
        ] {
            assert_eq!(find_outside_strings(line), expected, "{line:?}");
        }
    }
}

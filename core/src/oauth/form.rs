//! A strict, size-limited parser for the `application/x-www-form-urlencoded` bodies of OAuth endpoints. Values are
//! never printed, because they may be secrets.

use std::fmt;

use zeroize::Zeroizing;

use super::OAuthError;

/// The maximum size of a form.
pub const MAX_FORM_BYTES: usize = 16 << 10;
/// The maximum number of parameters in a form.
pub const MAX_PARAMETERS: usize = 32;

/// Parameters that may occur several times (RFC 8707, section 2; RFC 8693, section 2.1).
const REPEATABLE_PARAMETERS: [&str; 2] = ["resource", "audience"];

/// A parsed form. All decoded names and values share one buffer, which is zeroized on drop.
#[derive(Default)]
pub struct Form {
    text: Zeroizing<String>,
    spans: [PairOffsets; MAX_PARAMETERS],
    len: usize,
}

/// The offsets of one parameter in the buffer: its name from `start` to `value_start`, and its value from there to
/// `end`.
#[derive(Clone, Copy, Default)]
struct PairOffsets {
    start: u16,
    value_start: u16,
    end: u16,
}

impl Form {
    /// Parses a form. Fails if it exceeds [`MAX_FORM_BYTES`] or [`MAX_PARAMETERS`], repeats a parameter (RFC 6749,
    /// section 3.2), or has invalid percent-encoding or UTF-8.
    pub fn parse(body: &[u8]) -> Result<Form, OAuthError> {
        let form = Form::parse_with_duplicates(body)?;
        if form.repeated_names(|_| true).next().is_some() {
            return Err(OAuthError::invalid_request("the form contains a duplicate parameter"));
        }
        Ok(form)
    }

    /// Reads a form in which parameters may occur twice. The first value counts, and [`Form::duplicate_names`] names such
    /// parameters.
    pub(super) fn parse_with_duplicates(body: &[u8]) -> Result<Form, OAuthError> {
        if body.len() > MAX_FORM_BYTES {
            return Err(OAuthError::invalid_request("the form must not exceed 16384 bytes"));
        }
        // Decoding never lengthens the input, so the buffer is not reallocated, which would leave secrets in freed
        // memory.
        let mut decoded = Zeroizing::new(Vec::with_capacity(body.len()));
        let mut spans = [PairOffsets::default(); MAX_PARAMETERS];
        let mut len = 0;
        for pair in body.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()) {
            let span = spans
                .get_mut(len)
                .ok_or_else(|| OAuthError::invalid_request("the form must not have more than 32 parameters"))?;
            *span = read_pair(pair, &mut decoded)
                .ok_or_else(|| OAuthError::invalid_request("the form contains invalid percent-encoding"))?;
            len += 1;
        }
        let form = Form { text: into_utf8(decoded)?, spans, len };
        form.check_char_boundaries()?;
        Ok(form)
    }

    /// The value of a parameter. One without a value counts as left out (RFC 6749, section 3.2).
    pub fn get(&self, name: &str) -> Option<&str> {
        // A request looks up dozens of absent parameters, and lengths alone rule out most pairs.
        let spans =
            self.spans[..self.len].iter().filter(|span| usize::from(span.value_start - span.start) == name.len());
        spans
            .map(|span| self.pair_at(*span))
            .find(|(n, value)| *n == name && !value.is_empty())
            .map(|(_, value)| value)
    }

    /// All values of a parameter that may occur several times, in their order.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.pairs().filter(move |(n, value)| *n == name && !value.is_empty()).map(|(_, value)| value)
    }

    /// Parameters that have two values although only one is allowed.
    pub(super) fn duplicate_names(&self) -> impl Iterator<Item = &str> {
        self.repeated_names(|value| !value.is_empty())
    }

    /// Parameters that occur twice, though only one is allowed. Those whose value does not satisfy `counts` are
    /// ignored.
    fn repeated_names(&self, counts: fn(&str) -> bool) -> impl Iterator<Item = &str> {
        let is_earlier = move |index: usize, name: &str| {
            self.pairs().take(index).any(|(earlier, value)| earlier == name && counts(value))
        };
        let counted = self.pairs().enumerate().filter(move |(_, (_, value))| counts(value));
        let repeated = counted
            .filter(move |(index, (name, _))| !REPEATABLE_PARAMETERS.contains(name) && is_earlier(*index, name));
        repeated.map(|(_, (name, _))| name)
    }

    /// These parameters as text that [`Form::parse`] reads, with as few escapes as that allows.
    pub(super) fn encode_pairs<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
        let mut text = String::new();
        for (name, value) in pairs {
            if !text.is_empty() {
                text.push('&');
            }
            escape(name, &mut text);
            text.push('=');
            escape(value, &mut text);
        }
        text
    }

    /// All parameters, in their order.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.spans[..self.len].iter().map(|span| self.pair_at(*span))
    }

    fn pair_at(&self, span: PairOffsets) -> (&str, &str) {
        let (start, middle, end) = (span.start as usize, span.value_start as usize, span.end as usize);
        (&self.text[start..middle], &self.text[middle..end])
    }

    /// Rejects a multi-byte character that is split between two names or values. Validating the whole buffer as UTF-8
    /// does not detect this.
    fn check_char_boundaries(&self) -> Result<(), OAuthError> {
        let is_boundary = |at: u16| self.text.is_char_boundary(at as usize);
        let mut spans = self.spans[..self.len].iter();
        if spans.all(|span| is_boundary(span.start) && is_boundary(span.value_start)) {
            Ok(())
        } else {
            Err(not_utf8())
        }
    }
}

/// Escapes text so that [`decode`] restores it.
fn escape(text: &str, out: &mut String) {
    for character in text.chars() {
        match character {
            ' ' => out.push('+'),
            '%' => out.push_str("%25"),
            '&' => out.push_str("%26"),
            '+' => out.push_str("%2B"),
            '=' => out.push_str("%3D"),
            other => out.push(other),
        }
    }
}

/// Undoes the form encoding of `encoded` onto the end of `out`; `None` for a broken percent-encoding.
pub(super) fn decode(encoded: &[u8], out: &mut Vec<u8>) -> Option<()> {
    // Codes and tokens are long, and have no escapes.
    if !encoded.contains(&b'%') && !encoded.contains(&b'+') {
        out.extend_from_slice(encoded);
        return Some(());
    }
    let mut rest = encoded;
    while let [byte, tail @ ..] = rest {
        rest = tail;
        out.push(match byte {
            b'+' => b' ',
            b'%' => {
                let (digits, tail) = rest.split_at_checked(2)?;
                let [byte] = crate::hex::decode(digits)?;
                rest = tail;
                byte
            }
            byte => *byte,
        });
    }
    Some(())
}

fn read_pair(pair: &[u8], decoded: &mut Vec<u8>) -> Option<PairOffsets> {
    let equals = pair.iter().position(|byte| *byte == b'=').unwrap_or(pair.len());
    let start = end_offset(decoded);
    decode(&pair[..equals], decoded)?;
    let middle = end_offset(decoded);
    decode(pair.get(equals + 1..).unwrap_or_default(), decoded)?;
    Some(PairOffsets { start, value_start: middle, end: end_offset(decoded) })
}

fn end_offset(decoded: &[u8]) -> u16 {
    u16::try_from(decoded.len()).expect("decoding never lengthens, and a form has at most 16384 bytes")
}

pub(super) fn into_utf8(mut bytes: Zeroizing<Vec<u8>>) -> Result<Zeroizing<String>, OAuthError> {
    String::from_utf8(std::mem::take(&mut *bytes)).map(Zeroizing::new).map_err(|error| {
        // The error owns the decoded bytes, which may contain secrets.
        drop(Zeroizing::new(error.into_bytes()));
        not_utf8()
    })
}

fn not_utf8() -> OAuthError {
    OAuthError::invalid_request("the form is not valid UTF-8")
}

impl fmt::Debug for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.pairs().map(|(name, _)| name)).finish()
    }
}

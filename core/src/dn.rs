//! The parser for distinguished names (RFC 4514). It splits and unescapes a DN; each caller normalizes the values by
//! its own matching rules.

/// The spellings that a caller accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DnSyntax {
    /// For requests to the LDAP server: RFC 4514 with optional spaces, and without multi-valued RDNs or BER values.
    Strict,
    /// For live directories. Adds multi-valued RDNs, `;` as a separator, and a backslash before any
    /// character. Quotation marks are part of the value, and invalid UTF-8 is replaced.
    Directory,
    /// For LDIF files. Like `Directory`, but values may be quoted (RFC 1779) and must be valid UTF-8, attribute names
    /// may contain `_`, and a DN may be empty or end with `,` or `;`.
    Ldif,
}

/// A relative distinguished name: the lowercase name and the unescaped value of each attribute, in the order written.
pub type Rdn = Vec<(String, String)>;

/// One `name=value` pair of a DN.
pub struct DnAttribute<'a> {
    /// The lowercase name, or `None` if it is invalid.
    pub name: Option<String>,
    /// The unescaped value, including any surrounding spaces.
    pub value: String,
    /// False if a `+` joins the next attribute to the same RDN.
    pub ends_rdn: bool,
    /// The text after the separator, or `None` at the end of the DN.
    pub rest: Option<&'a str>,
}

impl DnSyntax {
    /// Parses a DN into its RDNs, from the entry up to the root. Returns `None` if it is invalid.
    pub fn parse(self, text: &str) -> Option<Vec<Rdn>> {
        let (mut rdns, mut rdn, mut rest) = (Vec::new(), Rdn::new(), Some(text));
        while let Some(text) = rest {
            if self == DnSyntax::Ldif && text.is_empty() && rdn.is_empty() {
                break;
            }
            let attribute = self.first_attribute(text)?;
            rdn.push((attribute.name?, attribute.value));
            if attribute.ends_rdn {
                rdns.push(std::mem::take(&mut rdn));
            }
            rest = attribute.rest;
        }
        Some(rdns)
    }

    /// Parses the attribute at the start of `text`, without validating what follows it.
    pub fn first_attribute(self, text: &str) -> Option<DnAttribute<'_>> {
        let (name, text) = text.split_once('=')?;
        let (value, after) = self.read_value(text)?;
        Some(DnAttribute {
            name: self.read_name(name),
            value,
            ends_rdn: !after.starts_with('+'),
            rest: after.get(1..),
        })
    }

    fn read_name(self, text: &str) -> Option<String> {
        let name = if self == DnSyntax::Strict { text.trim_matches(' ') } else { text.trim() };
        let punctuation = if self == DnSyntax::Ldif { "-._" } else { "-." };
        let is_allowed = |char: char| char.is_ascii_alphanumeric() || punctuation.contains(char);
        (!name.is_empty() && name.chars().all(is_allowed)).then(|| name.to_ascii_lowercase())
    }

    /// Returns the unescaped value at the start of `text`, and the remaining text including its separator.
    fn read_value(self, text: &str) -> Option<(String, &str)> {
        let is_strict = self == DnSyntax::Strict;
        let (bytes, mut value, mut at, mut is_quoted) = (text.as_bytes(), Vec::new(), 0, false);
        while let Some(&byte) = bytes.get(at) {
            match byte {
                // A leading `#` introduces a BER value.
                b'#' if is_strict && at == 0 => return None,
                b'"' | b'+' | b';' | b'<' | b'>' | 0 if is_strict => return None,
                b'"' if self == DnSyntax::Ldif => is_quoted = !is_quoted,
                b',' | b';' | b'+' if !is_quoted => break,
                b'\\' => {
                    let (unescaped, length) = self.unescape(&bytes[at + 1..])?;
                    value.push(unescaped);
                    at += length;
                }
                _ => value.push(byte),
            }
            at += 1;
        }
        let value = match self {
            DnSyntax::Directory => String::from_utf8_lossy(&value).into_owned(),
            DnSyntax::Strict | DnSyntax::Ldif => String::from_utf8(value).ok()?,
        };
        (!is_quoted).then_some((value, text.get(at..)?))
    }

    /// Decodes what follows a backslash. Returns the byte, and the number of bytes consumed.
    fn unescape(self, escaped: &[u8]) -> Option<(u8, usize)> {
        if let Some([byte]) = escaped.get(..2).and_then(crate::hex::decode) {
            return Some((byte, 2));
        }
        let byte = *escaped.first()?;
        (self != DnSyntax::Strict || b" \"#+,;<=>\\".contains(&byte)).then_some((byte, 1))
    }
}

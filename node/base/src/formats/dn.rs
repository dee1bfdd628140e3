//! Parses LDAP distinguished names (RFC 4514), and compares them as directories do: ignoring case and insignificant
//! spaces (RFC 4517, section 4.2.15).

use std::collections::BTreeSet;

/// The OIDs and long names of attributes, each with its short name (RFC 4519).
const ALIASES: &[(&str, &str)] = &[
    ("2.5.4.3", "cn"),
    ("commonname", "cn"),
    ("2.5.4.4", "sn"),
    ("surname", "sn"),
    ("2.5.4.6", "c"),
    ("countryname", "c"),
    ("2.5.4.7", "l"),
    ("localityname", "l"),
    ("2.5.4.8", "st"),
    ("stateorprovincename", "st"),
    ("2.5.4.9", "street"),
    ("streetaddress", "street"),
    ("2.5.4.10", "o"),
    ("organizationname", "o"),
    ("2.5.4.11", "ou"),
    ("organizationalunitname", "ou"),
    ("0.9.2342.19200300.100.1.1", "uid"),
    ("userid", "uid"),
    ("0.9.2342.19200300.100.1.25", "dc"),
    ("domaincomponent", "dc"),
];

/// A distinguished name, as its RDNs from the entry up to the root. Each RDN has one or more attributes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dn(Vec<BTreeSet<(String, String)>>);

impl Dn {
    /// Parses a distinguished name. Returns `None` if it is invalid.
    pub fn parse(text: &str) -> Option<Dn> {
        let (mut rdns, mut rdn, mut rest) = (Vec::new(), BTreeSet::new(), text);
        loop {
            let (attribute, after) = rest.split_once('=')?;
            let (value, end, after) = parse_value(after)?;
            rdn.insert((attribute_name(attribute)?, normalize_value(&value)));
            if end != Some('+') {
                rdns.push(std::mem::take(&mut rdn));
            }
            if end.is_none() {
                return Some(Dn(rdns));
            }
            rest = after;
        }
    }

    /// Whether this entry is `base`, or is below `base`.
    pub fn is_within(&self, base: &Dn) -> bool {
        self.0.ends_with(&base.0)
    }

    /// Whether the DN has several RDNs. A text such as `a = b` is a DN with only one.
    pub fn is_deep(&self) -> bool {
        self.0.len() > 1
    }
}

/// The DN of the parent entry, spelled as in `name`. `None` if `name` has only one RDN, or is not a DN.
pub fn parent(name: &str) -> Option<&str> {
    let mut rest = name;
    loop {
        let (_, end, after) = parse_value(rest.split_once('=')?.1)?;
        match end? {
            '+' => rest = after,
            _ => return Some(after.trim_start()),
        }
    }
}

/// The common name in the first RDN of a DN, as the directory writes it.
pub fn common_name(name: &str) -> Option<String> {
    let mut rest = name;
    loop {
        let (attribute, after) = rest.split_once('=')?;
        let (value, end, after) = parse_value(after)?;
        match attribute_name(attribute)?.as_str() {
            "cn" => return Some(value.trim().to_owned()),
            _ if end == Some('+') => rest = after,
            _ => return None,
        }
    }
}

/// Normalizes a value for comparison: lowercases it and collapses whitespace.
pub fn normalize_value(text: &str) -> String {
    text.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn attribute_name(text: &str) -> Option<String> {
    let name = text.trim().to_ascii_lowercase();
    let name = name.strip_prefix("oid.").unwrap_or(&name);
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
    let canonical = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, canonical)| canonical);
    is_name.then(|| canonical.to_owned())
}

/// The value at the beginning of `text`, the character that ends it, and what follows.
fn parse_value(text: &str) -> Option<(String, Option<char>, &str)> {
    let (mut bytes, mut rest) = (Vec::new(), text);
    let (end, rest) = loop {
        let Some(char) = rest.chars().next() else { break (None, rest) };
        let after = &rest[char.len_utf8()..];
        rest = match char {
            ',' | ';' | '+' => break (Some(char), after),
            '\\' => unescape(after, &mut bytes)?,
            _ => {
                bytes.extend_from_slice(&rest.as_bytes()[..char.len_utf8()]);
                after
            }
        };
    };
    Some((String::from_utf8_lossy(&bytes).into_owned(), end, rest))
}

/// Decodes what follows a backslash: two hexadecimal digits of a byte, or a character that stands for itself.
fn unescape<'a>(text: &'a str, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let digits = text.get(..2).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
    if let Some(byte) = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
        bytes.push(byte);
        return Some(&text[2..]);
    }
    let length = text.chars().next()?.len_utf8();
    bytes.extend_from_slice(&text.as_bytes()[..length]);
    Some(&text[length..])
}

// Released names.
#[doc(hidden)]
pub use self::normalize_value as folded;

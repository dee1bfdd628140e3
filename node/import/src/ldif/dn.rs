//! Parses distinguished names (RFC 4514), so that different spellings of one name are equal.

use data_encoding::HEXLOWER_PERMISSIVE;

/// A distinguished name.
pub(super) struct Dn {
    /// The normalized form: lowercase, without optional spaces, and with one way of escaping.
    pub(super) key: String,
    /// The lowercase attribute and the original value of each component, starting with the entry's own.
    parts: Vec<(String, String)>,
}

impl Dn {
    pub(super) fn parse(text: &str) -> Option<Dn> {
        let (mut rest, mut parts) = (text.trim(), Vec::new());
        let (mut components, mut component) = (Vec::new(), Vec::new());
        while !rest.is_empty() {
            let (attribute, after) = rest.split_once('=')?;
            let attribute = attribute.trim().to_ascii_lowercase();
            if attribute.is_empty()
                || !attribute.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
            {
                return None;
            }
            let (value, after) = value(after)?;
            let escaped = value.to_lowercase().replace('\\', "\\5c").replace(',', "\\2c").replace('+', "\\2b");
            component.push(format!("{attribute}={escaped}"));
            parts.push((attribute, value));
            if !after.starts_with('+') {
                component.sort();
                components.push(std::mem::take(&mut component).join("+"));
            }
            rest = after.get(1..).unwrap_or_default();
        }
        component.is_empty().then(|| Dn { key: components.join(","), parts })
    }

    /// The attribute and the value that name the entry.
    pub(super) fn first(&self) -> Option<(&str, &str)> {
        self.parts.first().map(|(attribute, value)| (attribute.as_str(), value.as_str()))
    }

    /// The values below the domain, from the top: `groups/sales/staff`.
    pub(super) fn path(&self) -> String {
        let below_domain = self.parts.iter().rev().filter(|(attribute, _)| attribute != "dc");
        below_domain.map(|(_, value)| value.as_str()).collect::<Vec<_>>().join("/")
    }

    /// Whether FreeIPA keeps the entry for itself: roles, permissions, host groups, system accounts, and the copies of
    /// users and groups in its compatibility tree.
    pub(super) fn is_freeipa_internal(&self) -> bool {
        const CONTAINERS: [&str; 6] = [
            ",cn=compat,dc=",
            ",cn=pbac,dc=",
            ",cn=etc,dc=",
            ",cn=alt,dc=",
            ",cn=roles,cn=accounts,dc=",
            ",cn=hostgroups,cn=accounts,dc=",
        ];
        CONTAINERS.iter().any(|container| self.key.contains(container))
    }
}

/// The unescaped value at the start of `text`, and the rest from its separator on.
fn value(text: &str) -> Option<(String, &str)> {
    let (bytes, mut value, mut at, mut is_quoted) = (text.as_bytes(), Vec::new(), 0, false);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b',' | b';' | b'+' if !is_quoted => break,
            b'"' => is_quoted = !is_quoted,
            b'\\' => {
                let hex = bytes.get(at + 1..at + 3).and_then(|pair| HEXLOWER_PERMISSIVE.decode(pair).ok());
                at += if hex.is_some() { 2 } else { 1 };
                value.push(hex.map_or(*bytes.get(at)?, |decoded| decoded[0]));
            }
            _ => value.push(byte),
        }
        at += 1;
    }
    let value = String::from_utf8(value).ok().filter(|_| !is_quoted)?;
    Some((value.split_whitespace().collect::<Vec<_>>().join(" "), text.get(at..)?))
}

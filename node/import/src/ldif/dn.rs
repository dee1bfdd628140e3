//! Normalizes distinguished names (RFC 4514), so that different spellings of one name are equal.

use symbolon_core::dn::DnSyntax;

/// A distinguished name.
pub(crate) struct Dn {
    /// The normalized form: lowercase, without optional spaces, and with one way of escaping.
    pub(super) key: String,
    /// The lowercase attribute and the original value of each component, starting with the entry's own.
    parts: Vec<(String, String)>,
}

impl Dn {
    pub(super) fn parse(text: &str) -> Option<Dn> {
        let (mut components, mut parts) = (Vec::new(), Vec::new());
        for rdn in DnSyntax::Ldif.parse(text.trim())? {
            let mut component = Vec::new();
            for (attribute, value) in rdn {
                let value = value.split_whitespace().collect::<Vec<_>>().join(" ");
                let escaped = value.to_lowercase().replace('\\', "\\5c").replace(',', "\\2c").replace('+', "\\2b");
                component.push(format!("{attribute}={escaped}"));
                parts.push((attribute, value));
            }
            component.sort();
            components.push(component.join("+"));
        }
        Some(Dn { key: components.join(","), parts })
    }

    /// Like [`Dn::parse`], but rejects several DNs that are joined by commas or spaces, which would parse as one.
    pub(crate) fn parse_single(text: &str) -> Option<Dn> {
        let dn = Dn::parse(text)?;
        let mut domain = dn.parts.iter().skip_while(|(attribute, _)| attribute != "dc");
        let is_joined = domain.any(|(attribute, value)| attribute == "cn" || value.contains('='));
        (!is_joined).then_some(dn)
    }

    /// The attribute and the value that name the entry.
    pub(super) fn first_rdn(&self) -> Option<(&str, &str)> {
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
        const INTERNAL_CONTAINERS: [&str; 6] = [
            ",cn=compat,dc=",
            ",cn=pbac,dc=",
            ",cn=etc,dc=",
            ",cn=alt,dc=",
            ",cn=roles,cn=accounts,dc=",
            ",cn=hostgroups,cn=accounts,dc=",
        ];
        INTERNAL_CONTAINERS.iter().any(|container| self.key.contains(container))
    }
}

//! Parses LDAP distinguished names (RFC 4514), and compares them as directories do: ignoring case and insignificant
//! spaces (RFC 4517, section 4.2.15).

use std::collections::BTreeSet;

use symbolon_core::dn::{DnSyntax, Rdn};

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
        let normalize = |rdn: &Rdn| -> Option<BTreeSet<(String, String)>> {
            rdn.iter().map(|(name, value)| Some((short_name(name)?.to_owned(), normalize_value(value)))).collect()
        };
        DnSyntax::Directory.parse(text)?.iter().map(normalize).collect::<Option<_>>().map(Dn)
    }

    /// Whether this entry is `base`, or is below `base`.
    pub fn is_within(&self, base: &Dn) -> bool {
        self.0.ends_with(&base.0)
    }

    /// Whether the DN has several RDNs. A text such as `a = b` is a DN with only one.
    pub(crate) fn has_multiple_rdns(&self) -> bool {
        self.0.len() > 1
    }
}

/// The DN of the parent entry, spelled as in `name`. `None` if `name` has only one RDN, or is not a DN.
pub fn parent(name: &str) -> Option<&str> {
    let mut rest = name;
    loop {
        let attribute = DnSyntax::Directory.first_attribute(rest)?;
        rest = attribute.rest?;
        if attribute.ends_rdn {
            return Some(rest.trim_start());
        }
    }
}

/// The common name in the first RDN of a DN, as the directory writes it.
pub fn common_name(name: &str) -> Option<String> {
    let mut rest = name;
    loop {
        let attribute = DnSyntax::Directory.first_attribute(rest)?;
        match short_name(&attribute.name?)? {
            "cn" => return Some(attribute.value.trim().to_owned()),
            _ if attribute.ends_rdn => return None,
            _ => rest = attribute.rest?,
        }
    }
}

/// Normalizes a value for comparison: lowercases it and collapses whitespace.
pub(crate) fn normalize_value(text: &str) -> String {
    text.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Resolves an attribute's OID or long name. Returns `None` if nothing follows the prefix `oid.`.
fn short_name(name: &str) -> Option<&str> {
    let name = name.strip_prefix("oid.").unwrap_or(name);
    let short = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, short)| short);
    (!short.is_empty()).then_some(short)
}

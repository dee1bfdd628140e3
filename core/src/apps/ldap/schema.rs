//! The attribute types and object classes of entries, and the selection of attributes that a search returns.

/// An attribute type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attribute {
    ObjectClass,
    Dc,
    Ou,
    Uid,
    Cn,
    DisplayName,
    GivenName,
    Sn,
    Mail,
    Description,
    MemberOf,
    Member,
    UniqueMember,
    EntryUuid,
    UniqueIdentifier,
    EntryDn,
    HasSubordinates,
    NamingContexts,
    SupportedLdapVersion,
    SupportedControl,
    SupportedExtension,
    SupportedFeatures,
    VendorName,
    SubschemaSubentry,
    TypeDefinitions,
    ObjectClasses,
}

/// Selected by `*`.
pub(super) const USER_ATTRIBUTE: u8 = 1;
/// Selected by `+` (RFC 3673).
const OPERATIONAL_ATTRIBUTE: u8 = 2;

/// Each attribute with its usage and its names, the usual one first and the OID last. Entries use this order.
pub(super) const ATTRIBUTES: [(Attribute, u8, &[&str]); 26] = [
    (Attribute::ObjectClass, USER_ATTRIBUTE, &["objectClass", "2.5.4.0"]),
    (Attribute::Dc, USER_ATTRIBUTE, &["dc", "domainComponent", "0.9.2342.19200300.100.1.25"]),
    (Attribute::Ou, USER_ATTRIBUTE, &["ou", "organizationalUnitName", "2.5.4.11"]),
    (Attribute::Uid, USER_ATTRIBUTE, &["uid", "userid", "0.9.2342.19200300.100.1.1"]),
    (Attribute::Cn, USER_ATTRIBUTE, &["cn", "commonName", "2.5.4.3"]),
    (Attribute::DisplayName, USER_ATTRIBUTE, &["displayName", "2.16.840.1.113730.3.1.241"]),
    (Attribute::GivenName, USER_ATTRIBUTE, &["givenName", "gn", "2.5.4.42"]),
    (Attribute::Sn, USER_ATTRIBUTE, &["sn", "surname", "2.5.4.4"]),
    (Attribute::Mail, USER_ATTRIBUTE, &["mail", "rfc822Mailbox", "0.9.2342.19200300.100.1.3"]),
    (Attribute::Description, USER_ATTRIBUTE, &["description", "2.5.4.13"]),
    // Operational in OpenLDAP but not in Active Directory, and apps assume either.
    (Attribute::MemberOf, USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE, &["memberOf", "1.2.840.113556.1.2.102"]),
    (Attribute::Member, USER_ATTRIBUTE, &["member", "2.5.4.31"]),
    (Attribute::UniqueMember, USER_ATTRIBUTE, &["uniqueMember", "2.5.4.50"]),
    (Attribute::EntryUuid, OPERATIONAL_ATTRIBUTE, &["entryUUID", "1.3.6.1.1.16.4"]),
    (Attribute::UniqueIdentifier, OPERATIONAL_ATTRIBUTE, &["uniqueIdentifier", "0.9.2342.19200300.100.1.44"]),
    (Attribute::EntryDn, OPERATIONAL_ATTRIBUTE, &["entryDN", "1.3.6.1.1.20"]),
    (Attribute::HasSubordinates, OPERATIONAL_ATTRIBUTE, &["hasSubordinates", "2.5.18.9"]),
    (
        Attribute::NamingContexts,
        USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE,
        &["namingContexts", "1.3.6.1.4.1.1466.101.120.5"],
    ),
    (
        Attribute::SupportedLdapVersion,
        USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE,
        &["supportedLDAPVersion", "1.3.6.1.4.1.1466.101.120.15"],
    ),
    (
        Attribute::SupportedControl,
        USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE,
        &["supportedControl", "1.3.6.1.4.1.1466.101.120.13"],
    ),
    (
        Attribute::SupportedExtension,
        USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE,
        &["supportedExtension", "1.3.6.1.4.1.1466.101.120.7"],
    ),
    (
        Attribute::SupportedFeatures,
        USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE,
        &["supportedFeatures", "1.3.6.1.4.1.4203.1.3.5"],
    ),
    (Attribute::VendorName, USER_ATTRIBUTE | OPERATIONAL_ATTRIBUTE, &["vendorName", "1.3.6.1.1.4"]),
    (Attribute::SubschemaSubentry, OPERATIONAL_ATTRIBUTE, &["subschemaSubentry", "2.5.18.10"]),
    (Attribute::TypeDefinitions, OPERATIONAL_ATTRIBUTE, &["attributeTypes", "2.5.21.5"]),
    (Attribute::ObjectClasses, OPERATIONAL_ATTRIBUTE, &["objectClasses", "2.5.21.6"]),
];

pub(super) const USER_CLASSES: &[&str] = &["top", "person", "organizationalPerson", "inetOrgPerson"];
pub(super) const GROUP_CLASSES: &[&str] = &["top", "groupOfNames", "groupOfUniqueNames"];

impl Attribute {
    /// The attribute with this name or OID.
    pub(super) fn parse(name: &[u8]) -> Option<Attribute> {
        let is_named = |names: &[&str]| names.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(name));
        ATTRIBUTES.iter().find(|(.., names)| is_named(names)).map(|(attribute, ..)| *attribute)
    }

    /// Whether its values are the members of a group.
    pub(super) fn lists_members(self) -> bool {
        matches!(self, Attribute::Member | Attribute::UniqueMember)
    }

    /// Whether its values are DNs.
    pub(super) fn is_dn(self) -> bool {
        self.lists_members() || matches!(self, Attribute::MemberOf | Attribute::EntryDn)
    }

    fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// The attributes that a search returns (RFC 4511, section 4.5.1.8).
#[derive(Clone, Copy, Debug)]
pub(super) struct AttributeSelection(u32);

impl AttributeSelection {
    /// Unknown names are ignored, so `1.1` selects nothing.
    pub(super) fn parse(names: &[&[u8]]) -> AttributeSelection {
        let of_usage = |wanted: u8| {
            let all = ATTRIBUTES.iter().filter(|(_, usage, _)| usage & wanted != 0);
            all.fold(0, |bits, (attribute, ..)| bits | attribute.bit())
        };
        let bits = names.iter().map(|name| match *name {
            b"*" => of_usage(USER_ATTRIBUTE),
            b"+" => of_usage(OPERATIONAL_ATTRIBUTE),
            name => Attribute::parse(name).map_or(0, Attribute::bit),
        });
        // An empty list requests all user attributes (RFC 4511, section 4.5.1.8).
        AttributeSelection(bits.reduce(|all, bits| all | bits).unwrap_or_else(|| of_usage(USER_ATTRIBUTE)))
    }

    /// The selected attributes with their usual names.
    pub(super) fn iter(self) -> impl Iterator<Item = (Attribute, &'static str)> {
        let selected = ATTRIBUTES.iter().filter(move |(attribute, ..)| self.0 & attribute.bit() != 0);
        selected.map(|(attribute, _, names)| (*attribute, names[0]))
    }
}

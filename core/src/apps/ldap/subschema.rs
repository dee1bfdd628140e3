//! The subschema entry (RFC 4512, section 4.2). It is limited to what this server needs.

use super::schema::{ATTRIBUTES, Attribute, USER_ATTRIBUTE};

pub(super) const SUBSCHEMA_DN: &str = "cn=Subschema";

/// A group may be empty and has both group classes, so those differ from RFC 4519.
const OBJECT_CLASSES: [&str; 10] = [
    "( 2.5.6.0 NAME 'top' ABSTRACT MUST objectClass )",
    "( 2.5.20.1 NAME 'subschema' AUXILIARY MAY ( cn $ attributeTypes $ objectClasses ) )",
    "( 0.9.2342.19200300.100.4.13 NAME 'domain' SUP top STRUCTURAL MUST dc )",
    "( 2.5.6.5 NAME 'organizationalUnit' SUP top STRUCTURAL MUST ou )",
    "( 2.5.6.11 NAME 'applicationProcess' SUP top STRUCTURAL MUST cn )",
    "( 2.5.6.6 NAME 'person' SUP top STRUCTURAL MUST ( cn $ sn ) )",
    "( 2.5.6.7 NAME 'organizationalPerson' SUP person STRUCTURAL )",
    "( 2.16.840.1.113730.3.2.2 NAME 'inetOrgPerson' SUP organizationalPerson STRUCTURAL \
     MAY ( uid $ displayName $ givenName $ mail ) )",
    "( 2.5.6.9 NAME 'groupOfNames' SUP top STRUCTURAL MUST cn MAY ( member $ description ) )",
    "( 2.5.6.17 NAME 'groupOfUniqueNames' SUP top AUXILIARY MUST cn MAY uniqueMember )",
];
/// No entry has these, but clients that check names against the schema request them when they read it again.
const TIMESTAMP_ATTRIBUTES: [&str; 2] = [
    "( 2.5.18.1 NAME 'createTimestamp' SYNTAX 1.3.6.1.4.1.1466.115.121.1.24 USAGE directoryOperation )",
    "( 2.5.18.2 NAME 'modifyTimestamp' SYNTAX 1.3.6.1.4.1.1466.115.121.1.24 USAGE directoryOperation )",
];

pub(super) fn attribute_values(attribute: Attribute) -> Vec<String> {
    match attribute {
        Attribute::Cn => vec!["Subschema".to_owned()],
        Attribute::ObjectClasses => OBJECT_CLASSES.map(str::to_owned).into(),
        Attribute::TypeDefinitions => {
            ATTRIBUTES.into_iter().filter_map(attribute_type).chain(TIMESTAMP_ATTRIBUTES.map(str::to_owned)).collect()
        }
        _ => Vec::new(),
    }
}

fn attribute_type((attribute, usage, names): (Attribute, u8, &[&str])) -> Option<String> {
    use Attribute::*;
    // The matching rule, and the last number of the syntax's OID (RFC 4517).
    let (rule, syntax) = match attribute {
        ObjectClass | SupportedControl | SupportedExtension | SupportedFeatures => ("objectIdentifier", 38),
        MemberOf | Member | UniqueMember | EntryDn | NamingContexts | SubschemaSubentry => ("distinguishedName", 12),
        TypeDefinitions => ("objectIdentifierFirstComponent", 3),
        ObjectClasses => ("objectIdentifierFirstComponent", 37),
        HasSubordinates => ("boolean", 7),
        SupportedLdapVersion => ("integer", 27),
        _ => ("caseIgnore", 15),
    };
    let (oid, names) = names.split_last()?;
    let (names, usage) = (names.join("' '"), if usage == USER_ATTRIBUTE { "" } else { " USAGE directoryOperation" });
    Some(format!(
        "( {oid} NAME ( '{names}' ) EQUALITY {rule}Match SYNTAX 1.3.6.1.4.1.1466.115.121.1.{syntax}{usage} )"
    ))
}

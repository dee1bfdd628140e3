//! The attributes that a service provider requests in its metadata.

use super::claims::{DEFAULT_ATTRIBUTES, attribute_mapping};
use crate::config::MAX_SAML_ATTRIBUTES;
use crate::state::Client;

/// The LDAP names of common object identifiers, from RFC 4519, RFC 4524, RFC 2798, eduPerson and SCHAC.
const OIDS: &[(&str, &str)] = &[
    ("0.9.2342.19200300.100.1.1", "uid"),
    ("0.9.2342.19200300.100.1.3", "mail"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
    ("1.2.840.113556.1.2.102", "memberOf"),
    ("1.3.6.1.4.1.5923.1.1.1.1", "eduPersonAffiliation"),
    ("1.3.6.1.4.1.5923.1.1.1.6", "eduPersonPrincipalName"),
    ("1.3.6.1.4.1.5923.1.1.1.7", "eduPersonEntitlement"),
    ("1.3.6.1.4.1.5923.1.1.1.9", "eduPersonScopedAffiliation"),
    ("1.3.6.1.4.1.5923.1.1.1.10", "eduPersonTargetedID"),
    ("1.3.6.1.4.1.5923.1.1.1.11", "eduPersonAssurance"),
    ("1.3.6.1.4.1.5923.1.5.1.1", "isMemberOf"),
    ("1.3.6.1.4.1.25178.1.2.9", "schacHomeOrganization"),
    ("2.5.4.3", "cn"),
    ("2.5.4.4", "sn"),
    ("2.5.4.10", "o"),
    ("2.5.4.11", "ou"),
    ("2.5.4.42", "givenName"),
    ("2.16.840.1.113730.3.1.241", "displayName"),
];

const ATTRIBUTE_NAME_PREFIXES: &[&str] = &[
    "urn:mace:dir:attribute-def:",
    "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/",
    "http://schemas.xmlsoap.org/claims/",
    "http://schemas.microsoft.com/ws/2008/06/identity/claims/",
    "http://schemas.microsoft.com/identity/claims/",
    "User.",
];

fn ldap_name(attribute: &str) -> Option<&'static str> {
    let oid = attribute.strip_prefix("urn:oid:")?;
    OIDS.iter().find(|(known, _)| *known == oid).map(|(_, name)| *name)
}

/// The source of a well-known attribute. Roles and scoped identifiers have none: a wrong guess could grant access.
fn attribute_source(attribute: &str) -> Option<&'static str> {
    let short = ldap_name(attribute)
        .or_else(|| ATTRIBUTE_NAME_PREFIXES.iter().find_map(|prefix| attribute.strip_prefix(prefix)));
    Some(match short.unwrap_or(attribute).to_ascii_lowercase().replace(['_', '-'], "").as_str() {
        "mail" | "email" | "emails" | "emailaddress" => "email",
        "uid" | "username" => "username",
        // Apps identify users by WS-Federation's name claim, and users can choose their display names.
        "name" if short.is_some() => "username",
        "cn" | "commonname" | "displayname" | "fullname" => "name",
        "givenname" | "firstname" => "given_name",
        "sn" | "surname" | "lastname" | "familyname" => "family_name",
        "group" | "groups" | "memberof" | "ismemberof" => "groups",
        _ => return None,
    })
}

/// The `saml_attributes` for an app that sets none: the default attributes, and the well-known ones that it requests.
/// `None` if the default attributes suffice.
pub fn derived_attributes(client: &Client) -> Option<Vec<String>> {
    let mut mapping = Vec::from(DEFAULT_ATTRIBUTES.map(|name| (name, name)));
    for name in client.saml_required_attributes.iter().chain(&client.saml_optional_attributes) {
        if mapping.len() < MAX_SAML_ATTRIBUTES && mapping.iter().all(|(known, _)| known != name) {
            mapping.extend(attribute_source(name).map(|source| (name.as_str(), source)));
        }
    }
    let entries = mapping.iter().map(|(name, source)| format!("{name}={source}"));
    (mapping.len() > DEFAULT_ATTRIBUTES.len()).then(|| entries.collect())
}

/// Messages that list the required and the optional attributes that the app requests and does not receive.
pub fn attribute_warnings(client: &Client) -> Vec<String> {
    let mapping = attribute_mapping(client);
    let unmapped = |requested: &[String]| {
        let names = requested.iter().filter(|name| mapping.iter().all(|(sent, _)| sent != name));
        let labels = names.map(|name| ldap_name(name).map_or_else(|| name.clone(), |it| format!("{name} ({it})")));
        Some(Vec::from_iter(labels).join(", ")).filter(|list| !list.is_empty())
    };
    let required = unmapped(&client.saml_required_attributes).map(|names| {
        format!("The app requires attributes that are not sent: {names}. Add each to saml_attributes as NAME=SOURCE.")
    });
    let optional = unmapped(&client.saml_optional_attributes)
        .map(|names| format!("The app requests optional attributes that are not sent: {names}."));
    required.into_iter().chain(optional).collect()
}

//! Converts a service provider's metadata (SAML Metadata, section 2.4.4) into the fields of an app.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_core::apps::saml::{EMAIL_FORMAT, METADATA_NAMESPACE as MD, POST_BINDING, PROTOCOL_NAMESPACE};
use symbolon_core::config::MAX_SAML_METADATA_BYTES;

use super::ParseError;
use super::document::{self, Element, parse_boolean};

/// The fields with the names of the required attributes, and of the optional ones.
pub const REQUESTED_FIELDS: [&str; 2] = ["saml_required_attributes", "saml_optional_attributes"];
const SAML1_NAME_FORMAT: &str = "urn:mace:shibboleth:1.0:attributeNamespace:uri";

/// Returns `saml_entity_id`, `saml_acs_urls` and `saml_acs_indexes`, and `saml_name_id` if the service provider accepts
/// only email addresses. Each of [`REQUESTED_FIELDS`] is present unless it would be empty.
///
/// # Errors
/// The document exceeds a limit, or does not describe one service provider that accepts the HTTP-POST binding.
pub fn parse_metadata(text: &str) -> Result<Map<String, Value>, ParseError> {
    let root = document::parse(text, MAX_SAML_METADATA_BYTES)?;
    if matches!(root.local_name(), "EntityDescriptor" | "EntitiesDescriptor") && !root.has_name(MD, root.local_name())
    {
        return Err(ParseError::WrongNamespace);
    }
    let entities: Vec<&Element> = match root.has_name(MD, "EntityDescriptor") {
        true => vec![&root],
        false => root.children(MD, "EntityDescriptor").collect(),
    };
    let providers: Vec<(&str, &Element)> = entities.into_iter().filter_map(service_provider).collect();
    let [(entity_id, provider)] = providers[..] else { return Err(ParseError::NotOneProvider) };
    let services = provider.children(MD, "AssertionConsumerService");
    let mut services: Vec<&Element> = services.filter(|it| it.attribute("Binding") == Some(POST_BINDING)).collect();
    // The default is the first service that is marked as such, or else the first that is not marked otherwise.
    services.sort_by_key(|service| match service.attribute("isDefault").and_then(parse_boolean) {
        Some(true) => 0,
        None => 1,
        Some(false) => 2,
    });
    let urls: Option<Vec<&str>> = services.iter().map(|service| service.attribute("Location")).collect();
    let urls = urls.filter(|urls| !urls.is_empty()).ok_or(ParseError::NoConsumerService)?;
    let indexes: Option<Vec<&str>> = services.iter().map(|service| service.attribute("index")).collect();
    let mut fields = Map::new();
    fields.insert("saml_entity_id".into(), json!(entity_id));
    fields.insert("saml_acs_urls".into(), json!(urls));
    fields.insert("saml_acs_indexes".into(), json!(make_indexes_unique(&indexes.unwrap_or_default())));
    let formats: Vec<&str> = provider.children(MD, "NameIDFormat").map(Element::text).collect();
    if formats == [EMAIL_FORMAT] {
        fields.insert("saml_name_id".into(), json!("email"));
    }
    let requested = REQUESTED_FIELDS.into_iter().zip(requested_attributes(provider));
    fields
        .extend(requested.filter(|(_, names)| !names.is_empty()).map(|(field, names)| (field.into(), json!(names))));
    Ok(fields)
}

/// The required and the optional attributes of all services, because an app has one set of attributes.
fn requested_attributes(provider: &Element) -> [BTreeSet<&str>; 2] {
    let services = provider.children(MD, "AttributeConsumingService");
    let all = Vec::from_iter(services.flat_map(|service| service.children(MD, "RequestedAttribute")));
    let is_saml1 = |it: &Element| it.attribute("NameFormat") == Some(SAML1_NAME_FORMAT);
    let saml2 = all.iter().filter(|it| !is_saml1(it));
    let saml2 = BTreeMap::from_iter(saml2.filter_map(|it| it.attribute("FriendlyName").zip(it.attribute("Name"))));
    let (mut required, mut optional) = (BTreeSet::new(), BTreeSet::new());
    for attribute in all {
        // Many providers also list each attribute under its SAML 1 name, and would receive every value twice.
        let twin = attribute.attribute("FriendlyName").filter(|_| is_saml1(attribute)).and_then(|it| saml2.get(it));
        let name = twin.copied().or(attribute.attribute("Name")).filter(|name| !name.is_empty());
        match attribute.attribute("isRequired").and_then(parse_boolean) {
            Some(true) => required.extend(name),
            Some(false) | None => optional.extend(name),
        }
    }
    optional.retain(|name| !required.contains(name));
    [required, optional]
}

/// Some service providers repeat an index. The first service keeps it, and each other one gets the lowest free index.
fn make_indexes_unique(indexes: &[&str]) -> Vec<String> {
    let mut free = (0..=u16::MAX).map(|index| index.to_string()).filter(|index| !indexes.contains(&index.as_str()));
    let mut seen = BTreeSet::new();
    indexes
        .iter()
        .filter_map(|index| if seen.insert(*index) { Some((*index).to_owned()) } else { free.next() })
        .collect()
}

fn service_provider(entity: &Element) -> Option<(&str, &Element)> {
    let is_saml2 = |descriptor: &&Element| {
        let protocols = descriptor.attribute("protocolSupportEnumeration").unwrap_or_default();
        protocols.split_whitespace().any(|protocol| protocol == PROTOCOL_NAMESPACE)
    };
    Some((entity.attribute("entityID")?, entity.children(MD, "SPSSODescriptor").find(is_saml2)?))
}

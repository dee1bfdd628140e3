//! Validates the profile of a SAML app.

use std::collections::BTreeSet;

use super::claims::{self, NameIdSource};
use super::requested::derived_attributes;
use super::xml::is_representable;
use crate::compact::CollectTree;
use crate::config::{MAX_SAML_ACS_URLS, MAX_SAML_ATTRIBUTES, MAX_SAML_REQUESTED_ATTRIBUTES};
use crate::fault::Invalid;
use crate::request::{Change, Context, Refusal};
use crate::state::text::{MAX_URI_BYTES, check_edited_list, check_redirect_uri, check_text};
use crate::state::{AppCertificates, Client, CollectionValue, TOKEN_CLAIMS};

/// Normalizes and validates a new or edited app. See [`crate::apps::prepare_app`].
pub(in crate::apps) fn prepare_app(
    _on: &Context<'_>,
    _id: &str,
    mut client: Client,
    known: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    let entity_id = client.saml_entity_id.as_deref().unwrap_or_default();
    check_text("saml_entity_id", entity_id, MAX_URI_BYTES)?;
    if entity_id.is_empty() || entity_id.trim() != entity_id || !is_representable(entity_id) {
        let problem = "must be the service provider's entity ID, without leading or trailing spaces";
        return Err(Refusal::invalid("saml_entity_id", problem));
    }
    let none = Client::default();
    let stored = known.unwrap_or(&none);
    check_acs_urls(&client.saml_acs_urls, &stored.saml_acs_urls)?;
    if let Some(known) = known.filter(|known| known.saml_acs_indexes == client.saml_acs_indexes) {
        client.saml_acs_indexes = carried_over_indexes(known, &client.saml_acs_urls);
    }
    check_indexes(&client)?;
    check_name_id(&client, known)?;
    for (field, names, stored) in [
        ("saml_required_attributes", &client.saml_required_attributes, &stored.saml_required_attributes),
        ("saml_optional_attributes", &client.saml_optional_attributes, &stored.saml_optional_attributes),
    ] {
        check_edited_list(field, names, stored, MAX_SAML_REQUESTED_ATTRIBUTES, MAX_URI_BYTES)?;
    }
    // The result is stored, so that administrators can edit it.
    if client.saml_attributes.is_none() {
        client.saml_attributes = derived_attributes(&client);
    }
    if let Some(attributes) = &client.saml_attributes {
        let stored = stored.saml_attributes.as_deref().unwrap_or_default();
        check_edited_list("saml_attributes", attributes, stored, MAX_SAML_ATTRIBUTES, MAX_URI_BYTES)?;
        claims::check_mapping(attributes)?;
    }
    Ok((client, Vec::new()))
}

/// The further changes when an app is deleted.
pub(in crate::apps) fn deletion_changes(on: &Context<'_>, id: &str, _client: &Client) -> Vec<Change> {
    on.state
        .value(AppCertificates::COLLECTION, id)
        .map(|_| Change::remove::<AppCertificates>(id))
        .into_iter()
        .collect()
}

/// The registered URL with this `AssertionConsumerServiceIndex`.
pub(super) fn acs_url_at(client: &Client, index: u16) -> Option<&str> {
    let position = match client.saml_acs_indexes.as_slice() {
        [] => usize::from(index),
        indexes => indexes.iter().position(|known| known.parse() == Ok(index))?,
    };
    client.saml_acs_urls.get(position).map(String::as_str)
}

fn check_name_id(client: &Client, known: Option<&Client>) -> Result<(), Invalid> {
    let (field, claim) = ("saml_name_id", client.name_id_claim());
    let is_invalid = |claim: &str| claim.is_empty() || claim.trim() != claim || TOKEN_CLAIMS.contains(&claim);
    if NameIdSource::for_client(client).is_none() || claim.is_some_and(is_invalid) {
        return Err(Invalid::new(field, "must be sub, username, email, or claim:NAME for a custom claim"));
    }
    let Some(claim) = claim.filter(|_| claim != known.and_then(Client::name_id_claim)) else { return Ok(()) };
    check_text(field, claim, MAX_URI_BYTES)
}

fn check_acs_urls(urls: &[String], stored: &[String]) -> Result<(), Invalid> {
    let field = "saml_acs_urls";
    check_edited_list(field, urls, stored, MAX_SAML_ACS_URLS, MAX_URI_BYTES)?;
    if urls.is_empty() || !urls.iter().all(|url| url.starts_with("https://") || url.starts_with("http://")) {
        return Err(Invalid::new(field, "must list the app's assertion consumer service URLs, with https or http"));
    }
    urls.iter().try_for_each(|url| check_redirect_uri(field, url, true))
}

/// The indexes after an edit that did not set them. If URLs were added, removed or reordered, each URL keeps its index,
/// and a new one gets the lowest free index. URLs that were replaced keep the indexes of their positions.
fn carried_over_indexes(known: &Client, urls: &[String]) -> Vec<String> {
    let indexes = &known.saml_acs_indexes;
    let is_reordered = urls != known.saml_acs_urls && urls.iter().all(|url| known.saml_acs_urls.contains(url));
    if indexes.is_empty() || (urls.len() == indexes.len() && !is_reordered) {
        return indexes.clone();
    }
    let mut former: Vec<(&String, &String)> = known.saml_acs_urls.iter().zip(indexes).collect();
    let mut free = (0..=u16::MAX).map(|index| index.to_string()).filter(|index| !indexes.contains(index));
    let index_of = |url: &String| match former.iter().position(|(known, _)| *known == url) {
        Some(position) => Some(former.remove(position).1.clone()),
        None => free.next(),
    };
    urls.iter().filter_map(index_of).collect()
}

fn check_indexes(client: &Client) -> Result<(), Invalid> {
    let (indexes, urls) = (&client.saml_acs_indexes, client.saml_acs_urls.len());
    let distinct: BTreeSet<u16> = indexes.iter().filter_map(|index| index.parse().ok()).collect_tree();
    match indexes.is_empty() || (indexes.len() == urls && distinct.len() == urls) {
        true => Ok(()),
        false => Err(Invalid::new(
            "saml_acs_indexes",
            "must have a different number from 0 to 65535 for each URL in saml_acs_urls",
        )),
    }
}

//! The checks that the `limit` column of the table of app fields can name. Each receives the name of the field, its
//! value, and the arguments in its row.

use std::collections::{BTreeMap, BTreeSet};

use crate::fault::Invalid;
use crate::state::apps::keycloak::check_realm_name;
pub(super) use crate::state::apps::proxy_target::{
    check_public_paths as public_paths, check_upstream_url as upstream_url,
};
use crate::state::attributes::validate_attributes;
use crate::state::claim_mapping::{ClaimMappings, check_app_mappings};
use crate::state::text::{MAX_URI_BYTES, check_scope_token, check_text, check_text_list};
use crate::state::{Claims, FormerSubjects};

/// The types in which an app stores a list of texts.
pub(super) trait TextList {
    fn texts(&self) -> impl ExactSizeIterator<Item = &String>;
}

impl TextList for Vec<String> {
    fn texts(&self) -> impl ExactSizeIterator<Item = &String> {
        self.iter()
    }
}

impl TextList for BTreeSet<String> {
    fn texts(&self) -> impl ExactSizeIterator<Item = &String> {
        self.iter()
    }
}

impl TextList for Option<Vec<String>> {
    fn texts(&self) -> impl ExactSizeIterator<Item = &String> {
        self.as_deref().unwrap_or_default().iter()
    }
}

/// An optional text on one line.
pub(super) fn text(field: &'static str, text: &Option<String>, max_bytes: usize) -> Result<(), Invalid> {
    check_text(field, text.as_deref().unwrap_or_default(), max_bytes)
}

/// An optional URL. Only its size is checked here. A request that changes it also checks its syntax and scheme.
pub(super) fn url(field: &'static str, url: &Option<String>) -> Result<(), Invalid> {
    text(field, url, MAX_URI_BYTES)
}

/// A list of texts, each on one line.
pub(super) fn list(
    field: &'static str,
    list: &impl TextList,
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    check_text_list(field, list.texts(), max_entries, max_bytes)
}

/// An optional duration of at least one second.
pub(super) fn seconds(field: &'static str, duration_s: &Option<u32>, max_s: u32) -> Result<(), Invalid> {
    if duration_s.is_some_and(|duration_s| !(1..=max_s).contains(&duration_s)) {
        return Err(Invalid::new(field, format!("must be between 1 and {max_s} seconds")));
    }
    Ok(())
}

pub(super) fn display_name(field: &'static str, name: &str, max_bytes: usize) -> Result<(), Invalid> {
    check_text(field, name, max_bytes)?;
    if name.trim().is_empty() {
        return Err(Invalid::new(field, "the app's name must not be empty"));
    }
    Ok(())
}

pub(super) fn scopes(
    field: &'static str,
    scopes: &BTreeSet<String>,
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    check_text_list(field, scopes.iter(), max_entries, max_bytes)?;
    scopes.iter().try_for_each(|scope| check_scope_token(field, scope))
}

pub(super) fn audiences(
    field: &'static str,
    audiences: &[String],
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    check_text_list(field, audiences.iter(), max_entries, max_bytes)?;
    if audiences.iter().any(|audience| audience.trim().is_empty()) {
        return Err(Invalid::new(field, "an audience must not be empty"));
    }
    Ok(())
}

/// An optional map of texts. Keys and values each count as an entry.
pub(super) fn map(
    field: &'static str,
    map: &Option<BTreeMap<String, String>>,
    max_entries: usize,
    max_bytes: usize,
) -> Result<(), Invalid> {
    let texts: Vec<&String> = map.iter().flatten().flat_map(|(key, value)| [key, value]).collect();
    check_text_list(field, texts.into_iter(), max_entries, max_bytes)
}

pub(super) fn certificate_name(field: &'static str, name: &Option<String>) -> Result<(), Invalid> {
    let Some(name) = name else { return Ok(()) };

    // An empty name would match every certificate that lacks this kind of name.
    if name.trim().is_empty() {
        return Err(Invalid::new(field, "must be a name from the client certificate, or null"));
    }
    if field == "tls_client_auth_san_ip" && name.parse::<core::net::IpAddr>().is_err() {
        return Err(Invalid::new(field, "must be an IP address such as 10.0.0.1"));
    }
    check_text(field, name, MAX_URI_BYTES)
}

pub(super) fn realm_name(field: &'static str, realm: &Option<String>) -> Result<(), Invalid> {
    realm.iter().try_for_each(|realm| check_realm_name(field, realm))
}

pub(super) fn mappings(_field: &'static str, mappings: &ClaimMappings) -> Result<(), Invalid> {
    check_app_mappings(mappings)
}

pub(super) fn attributes(field: &'static str, attributes: &Option<Claims>) -> Result<(), Invalid> {
    validate_attributes(field, attributes.as_ref())
}

/// An optional value of the `sub` claim.
pub(super) fn subject(field: &'static str, subject: &Option<String>) -> Result<(), Invalid> {
    let Some(subject) = subject else { return Ok(()) };
    FormerSubjects::check_subject(subject).map_err(|invalid| Invalid { field: field.into(), ..invalid })
}

//! Converts the claims of Authelia's custom scopes to claim mappings.
//!
//! In Authelia, a scope only names claims, and each client's claims policy chooses their attributes. Here, every app
//! receives the same claims from a scope, so a claim is converted only if the scope's clients agree on it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_api::import::{ImportedScope, Note};
use symbolon_core::state::{ClaimMapping, ClaimSource, ClaimTarget, ClaimType, Scope};

use super::clients::oidc_option_path;
use super::field::Field;
use super::users::Claims;
use super::{Config, Reader};
use crate::representable::{STANDARD_SCOPES, quote_name};

/// Leaves room for a number within the limit for a mapping's name.
const MAX_NAME_CHARS: usize = 56;

/// For each scope, the claims policies of the clients that have it. A client without a policy adds the empty name.
pub(crate) type ScopePolicies<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Why a claim is not imported.
struct Omission(String);

impl From<Note> for Omission {
    fn from(error: Note) -> Self {
        Omission(error.message)
    }
}

impl Reader {
    pub(super) fn read_scopes<'a>(&mut self, config: &Config<'a>, scopes: &ScopePolicies<'a>, stored: &Claims<'a>) {
        for (&name, policies) in scopes.iter().filter(|(name, _)| !STANDARD_SCOPES.contains(name)) {
            let claims = config.get(&["identity_providers", "oidc", "scopes", name, "claims"]);
            let claims = claims.and_then(|field| Ok((field.location_of(name), field.text_list()?)));
            // The scope itself works without its claims.
            let (location, claims) = claims.map_err(|error| self.source.notes.push(error)).unwrap_or_default();

            let mut claim_mappings = Map::new();
            for claim in BTreeSet::from_iter(claims) {
                let mapping = convert_claim(config, claim, policies, stored);
                if let Err(Omission(reason)) = mapping.and_then(|it| add_mapping(&mut claim_mappings, claim, &it)) {
                    let note = format!("the scope's claim {} is not imported: {reason}", quote_name(claim));
                    self.add_note(&location, note);
                }
            }

            let scope = ImportedScope { name: name.into(), description: name.into(), claim_mappings };
            self.source.records.scopes.push(scope);
        }
    }

    /// The mappings for the custom claims of a client's policy that no custom scope carries.
    pub(super) fn policy_mappings<'a>(
        &mut self,
        config: &Config<'a>,
        client: Field<'a>,
        stored: &Claims<'a>,
    ) -> Result<Map<String, Value>, Note> {
        let policy = client.get("claims_policy")?.text()?;
        let in_scopes = listed_claims(config);
        let mut mappings = Map::new();
        for custom in
            config.get(&oidc_option_path("claims_policies"))?.get(policy)?.get("custom_claims")?.entries()?
        {
            let claim = Some(custom.get("name")?.text()?).filter(|name| !name.is_empty()).unwrap_or(custom.key());
            if in_scopes.contains(claim) {
                continue;
            }
            let mapping = convert_claim(config, claim, &BTreeSet::from([policy]), stored);
            if let Err(Omission(reason)) = mapping.and_then(|it| add_mapping(&mut mappings, claim, &it)) {
                self.add_note(
                    custom.location(),
                    format!("the claim {} is not imported: {reason}", quote_name(claim)),
                );
            }
        }
        Ok(mappings)
    }
}

/// The claims that any custom scope lists.
fn listed_claims<'a>(config: &Config<'a>) -> BTreeSet<&'a str> {
    let scopes = config.get(&oidc_option_path("scopes")).and_then(Field::entries).unwrap_or_default();
    scopes.into_iter().flat_map(|scope| scope.get("claims").and_then(Field::text_list).unwrap_or_default()).collect()
}

/// Adds a mapping under a unique name that resembles its claim.
fn add_mapping(mappings: &mut Map<String, Value>, claim: &str, mapping: &ClaimMapping) -> Result<(), Omission> {
    Scope::check_mapping(mapping).map_err(|invalid| Omission(invalid.problem))?;
    if mappings.len() == Scope::MAX_MAPPINGS {
        return Err(Omission(format!("a scope can have at most {} claims", Scope::MAX_MAPPINGS)));
    }

    let letters = claim.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' });
    let mut name: String = letters.take(MAX_NAME_CHARS).collect();
    if mappings.contains_key(&name) {
        name = format!("{name}-{}", mappings.len());
    }
    mappings.insert(name, json!(mapping));
    Ok(())
}

fn convert_claim<'a>(
    config: &Config<'a>,
    claim: &'a str,
    policies: &BTreeSet<&'a str>,
    stored: &Claims<'a>,
) -> Result<ClaimMapping, Omission> {
    let mut attributes = BTreeSet::new();
    let mut is_in_access_token = true;
    for &name in policies {
        let policy = config.get(&oidc_option_path("claims_policies"))?.get(name)?;
        attributes.insert(attribute_of(claim, policy)?);
        is_in_access_token &= policy.get("access_token")?.text_list()?.contains(&claim);
    }
    let [Some(attribute)] = Vec::from_iter(attributes)[..] else {
        let reason = "the scope's clients have different claims policies, or none, so add a claim mapping to each \
             app that needs it";
        return Err(Omission(reason.to_owned()));
    };

    let mut targets = BTreeSet::from([ClaimTarget::IdToken, ClaimTarget::Userinfo]);
    if is_in_access_token {
        targets.extend([ClaimTarget::AccessToken, ClaimTarget::Introspection]);
    }
    // An unescaped dot would nest the claim.
    let name = claim.replace('.', r"\.");
    Ok(ClaimMapping { claim: Some(name), targets: Some(targets), ..convert_attribute(config, attribute, stored)? })
}

/// The attribute that a policy sends as a claim. Without a policy, Authelia sends no claims for custom scopes.
fn attribute_of<'a>(claim: &'a str, policy: Field<'a>) -> Result<Option<&'a str>, Note> {
    if !policy.is_set() {
        return Ok(None);
    }
    match claim {
        "name" => return Ok(Some("display_name")),
        "preferred_username" => return Ok(Some("username")),
        _ => {}
    }

    for custom in policy.get("custom_claims")?.entries()? {
        let or_key = |text: &'a str| if text.is_empty() { custom.key() } else { text };
        if or_key(custom.get("name")?.text()?) == claim {
            return Ok(Some(or_key(custom.get("attribute")?.text()?)));
        }
    }
    Ok(Some(claim))
}

/// The part of a mapping that reads one of Authelia's attributes.
fn convert_attribute<'a>(config: &Config<'a>, name: &'a str, stored: &Claims<'a>) -> Result<ClaimMapping, Omission> {
    if config.get(&["definitions", "user_attributes", name])?.is_set() {
        let reason = "Authelia computes it from an expression, so store its value as an attribute of users or groups, \
             and add a claim mapping with `symbolon scope set`";
        return Err(Omission(reason.to_owned()));
    }

    if let Some(&value_type) = stored.get(name) {
        let definition = config.get(&["authentication_backend", "file", "extra_attributes", name])?;
        return Ok(ClaimMapping {
            source: ClaimSource::Attribute,
            from: Some(name.to_owned()),
            multivalued: definition.get("multi_valued")?.as_bool()?.then_some(true),
            json_type: match value_type {
                "integer" => Some(ClaimType::Number),
                "boolean" => Some(ClaimType::Boolean),
                _ => None,
            },
            ..ClaimMapping::default()
        });
    }

    let property = match name {
        "groups" => return Ok(ClaimMapping { source: ClaimSource::Groups, ..ClaimMapping::default() }),
        "display_name" => "name",
        "phone_number_rfc3966" => "phone_number",
        // Authelia has the same names for the other properties, but no `id` or `name`.
        _ if ClaimMapping::PROPERTIES.contains(&name) && !matches!(name, "id" | "name") => name,
        _ => {
            return Err(Omission(format!(
                "users have no attribute {} here, so store it, and add a claim mapping with `symbolon scope set`",
                quote_name(name)
            )));
        }
    };
    Ok(ClaimMapping { source: ClaimSource::Property, from: Some(property.to_owned()), ..ClaimMapping::default() })
}

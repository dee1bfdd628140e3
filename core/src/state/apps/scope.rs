//! Scope definitions, which describe scopes to users and list the claims that they add.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fault::{Invalid, Message};
use crate::state::claim_mapping::{IDENTITY_CLAIMS, check_mappings, mapping_warnings};
use crate::state::text::{check_scope_token, check_text};
use crate::state::{
    ClaimMapping, ClaimSource, Collection, CollectionValue, CrudCollection, MAX_CLAIM_MAPPINGS, View,
};

/// A scope that clients may be granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(deny_unknown_fields)]
pub struct Scope {
    /// The description shown on the consent page.
    #[n(0)]
    #[cbor(default)]
    #[serde(default)]
    pub description: String,
    /// The rules that add claims for the apps that are granted this scope, by name.
    #[n(1)]
    #[cbor(skip_if = "BTreeMap::is_empty")]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub claim_mappings: BTreeMap<String, ClaimMapping>,
}

impl Scope {
    /// The most claim mappings of one scope.
    pub const MAX_MAPPINGS: usize = MAX_CLAIM_MAPPINGS;

    /// Whether apps can request the scope with this name without a definition. Such a scope has fixed claims.
    pub fn is_standard(name: &str) -> bool {
        matches!(name, "openid" | "profile" | "email" | "address" | "phone" | "offline_access" | "groups")
    }

    /// Whether a scope's mapping may have this source. A scope only adds claims.
    pub fn accepts_source(source: ClaimSource) -> bool {
        source.requires("claim") && source != ClaimSource::Omit
    }

    /// Checks that a mapping is valid, and that a scope may have it.
    ///
    /// # Errors
    /// The first field that is invalid.
    pub fn check_mapping(mapping: &ClaimMapping) -> Result<(), Invalid> {
        if !Scope::accepts_source(mapping.source) {
            let problem = Message::new(
                "scope_mapping_source",
                "a scope cannot add an audience or omit a claim: add this mapping to the app instead",
                &[],
            );
            return Err(Invalid::with_message("source", problem));
        }

        if mapping.scope.is_some() {
            let problem = Message::new(
                "scope_mapping_condition",
                "a scope's mapping applies whenever that scope is granted: omit this field",
                &[],
            );
            return Err(Invalid::with_message("scope", problem));
        }

        // The guards of identity claims, and of the attributes that they read, rely on this to scan only apps.
        if let Some(claim) = mapping.claim_path().first().filter(|name| IDENTITY_CLAIMS.contains(&name.as_str())) {
            let problem = Message::new(
                "scope_mapping_identity",
                "apps identify users by the claim {claim}, so a scope cannot set it: add this mapping to the app \
                 instead",
                &[claim],
            );
            return Err(Invalid::with_message("claim", problem));
        }

        mapping.check()
    }

    /// Warnings about claim mappings that are valid, but almost certainly unintended.
    pub fn mapping_warnings(&self) -> Vec<Message> {
        mapping_warnings(&self.claim_mappings)
    }
}

impl View {
    /// Checks a scope that is about to be stored under this name.
    pub(crate) fn check_scope(&self, name: &str, scope: &Scope) -> Result<(), Invalid> {
        scope.check()?;

        let stored = self.get::<Scope>(name);
        let is_stored = |mapping: &String| stored.is_some_and(|it| it.claim_mappings.contains_key(mapping));
        if scope.claim_mappings.keys().all(is_stored) {
            return Ok(());
        }

        // Every app may request a standard scope, so its mappings would disclose attributes to all of them.
        if Scope::is_standard(name) {
            let problem = Message::new(
                "scope_mapping_standard",
                "{name} is a standard scope, whose claims are fixed: add this mapping to a custom scope or to the app",
                &[&name],
            );
            return Err(Invalid::with_message("claim_mappings", problem));
        }
        Ok(())
    }
}

impl CollectionValue for Scope {
    const COLLECTION: Collection = Collection(4);
    const NAME: &'static str = "scopes";

    fn check(&self) -> Result<(), Invalid> {
        check_text("description", &self.description, 1024)?;
        check_mappings(&self.claim_mappings, Scope::check_mapping)
    }
}

impl CrudCollection for Scope {
    const NOUN: &'static str = "scope";

    fn check_id(id: &str) -> Result<(), Invalid> {
        check_scope_token("scope", id)
    }

    fn sample(number: u64) -> Scope {
        Scope { description: format!("Version {number}"), ..Scope::default() }
    }
}

//! Finds out from the clients' protocol mappers which claims apps receive.
//!
//! Custom claims belong to users and groups, not to apps, so the mappers of all clients are combined.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::Report;
use super::clients::{is_imported, location};
use super::files::Export;
use super::model::{Client, Mapper};
use super::scopes::Scopes;

/// The claims of Keycloak's built-in scopes, with the attribute that each comes from.
pub const STANDARD_CLAIMS: [(&str, &str); 15] = [
    ("given_name", "firstName"),
    ("family_name", "lastName"),
    ("email", "email"),
    ("email_verified", "emailVerified"),
    ("middle_name", "middleName"),
    ("nickname", "nickname"),
    ("profile", "profile"),
    ("picture", "picture"),
    ("website", "website"),
    ("gender", "gender"),
    ("birthdate", "birthdate"),
    ("zoneinfo", "zoneinfo"),
    ("locale", "locale"),
    ("phone_number", "phoneNumber"),
    ("phone_number_verified", "phoneNumberVerified"),
];
/// The other claims that Symbolon sets itself.
#[rustfmt::skip]
const RESERVED_CLAIMS: [&str; 29] = [
    "iss", "sub", "aud", "exp", "nbf", "iat", "jti", "auth_time", "nonce", "acr", "amr", "azp", "at_hash", "c_hash",
    "s_hash", "sid", "client_id", "scope", "cnf", "act", "name", "preferred_username", "updated_at", "address",
    "groups", "realm_roles", "client_roles", "realm_access", "resource_access",
];
/// Built-in mappers whose claims Symbolon has anyway, or that only Keycloak uses.
const BUILT_IN_MAPPERS: [&str; 8] = [
    "oidc-full-name-mapper",
    "oidc-address-mapper",
    "oidc-sub-mapper",
    "oidc-acr-mapper",
    "oidc-amr-mapper",
    "oidc-allowed-origins-mapper",
    "oidc-audience-resolve-mapper",
    "oidc-nonce-backwards-compatible-mapper",
];
const BUILT_IN_SESSION_NOTES: [&str; 5] = ["AUTH_TIME", "client_id", "clientId", "clientHost", "clientAddress"];
const MAX_CLAIM_NAME_BYTES: usize = 128;
/// The node's limit of 64 custom claims, less the two for roles.
const MAX_CLAIMS: usize = 62;

/// Where a custom claim's values come from.
#[derive(PartialEq)]
pub enum ClaimSource<'a> {
    Attribute { name: &'a str, is_list: bool, json_type: &'a str },
    Roles { client: Option<&'a str>, prefix: &'a str },
    Groups { full_path: bool },
}

/// What a client's mappers mean for its own settings.
#[derive(Default)]
pub struct AppMappings<'a> {
    pub audience: BTreeSet<&'a str>,
    /// Whether its `groups` claim has full paths, if it has that claim.
    pub full_group_paths: Option<bool>,
    /// Whether its subjects are computed in a way that cannot be reproduced.
    pub has_unknown_subjects: bool,
}

#[derive(Default)]
pub struct Mappings<'a> {
    /// The custom claims, by name.
    pub claims: BTreeMap<String, ClaimSource<'a>>,
    /// The attribute that is the `sub` claim, by client ID.
    pub subjects: BTreeMap<&'a str, &'a str>,
    pub apps: BTreeMap<&'a str, AppMappings<'a>>,
    /// Whether groups are named by their full paths, because most apps receive those.
    pub full_group_paths: bool,
}

impl<'a> Mappings<'a> {
    pub fn collect(export: &'a Export<'_>, scopes: &Scopes<'a>, report: &mut Report) -> Self {
        let mut mappings = Mappings::default();
        for client in export.realm.clients.iter().filter(|client| is_imported(export, client)) {
            let listed = scopes.of(client);
            let shared =
                listed.default.iter().chain(&listed.optional).filter_map(|name| scopes.definitions.get(name));
            let mut app = AppMappings::default();
            for mapper in shared.flat_map(|scope| scope.protocol_mappers.iter()).chain(&*client.protocol_mappers) {
                if let Err(reason) = mappings.add(client, mapper, &mut app) {
                    let message = format!("the mapper {:?} is not imported: {reason}", mapper.name);
                    report.note(&location(export, client), message);
                }
            }
            mappings.apps.insert(&client.client_id, app);
        }
        let count = |full| mappings.apps.values().filter(|app| app.full_group_paths == Some(full)).count();
        mappings.full_group_paths = count(true) > count(false);
        for claim in mappings.claims.keys() {
            let message = "every app with the scope profile receives this claim, not only apps that had its mapper";
            report.note(&format!("{}, claim {claim}", export.file), message);
        }
        mappings
    }

    fn add(&mut self, client: &'a Client, mapper: &'a Mapper, app: &mut AppMappings<'a>) -> Result<(), &'static str> {
        let (config, kind) = (&mapper.config, mapper.protocol_mapper.as_str());
        let claim = config.get("claim.name").unwrap_or_default();
        let is_attribute = matches!(kind, "oidc-usermodel-attribute-mapper" | "oidc-usermodel-property-mapper");
        let attribute = config.get("user.attribute").unwrap_or_default();
        let targets = ["id.token.claim", "access.token.claim", "userinfo.token.claim"];
        let source = match kind {
            _ if BUILT_IN_MAPPERS.contains(&kind) || kind.starts_with("saml-") || kind.starts_with("docker-") => {
                return Ok(());
            }
            _ if kind.contains("pairwise") || claim == "sub" && !is_attribute => {
                app.has_unknown_subjects = true;
                return Err("it computes the sub claim");
            }
            _ if targets.iter().all(|target| config.flag(target) == Some(false)) => return Ok(()),
            "oidc-usersessionmodel-note-mapper"
                if config.get("user.session.note").is_some_and(|name| BUILT_IN_SESSION_NOTES.contains(&name)) =>
            {
                return Ok(());
            }
            "oidc-audience-mapper" => {
                let audience = config.get("included.client.audience").or(config.get("included.custom.audience"));
                app.audience.extend(audience.filter(|_| config.flag("access.token.claim") != Some(false)));
                return Ok(());
            }
            "oidc-group-membership-mapper" if claim == "groups" => {
                app.full_group_paths = Some(config.is_on("full.path"));
                return Ok(());
            }
            "oidc-group-membership-mapper" => ClaimSource::Groups { full_path: config.is_on("full.path") },
            "oidc-usermodel-realm-role-mapper" if claim == "realm_access.roles" => return Ok(()),
            "oidc-usermodel-realm-role-mapper" => {
                let prefix = config.get("usermodel.realmRoleMapping.rolePrefix").unwrap_or_default();
                ClaimSource::Roles { client: None, prefix }
            }
            "oidc-usermodel-client-role-mapper" if claim.starts_with("resource_access.") => return Ok(()),
            "oidc-usermodel-client-role-mapper" => {
                let client = config.get("usermodel.clientRoleMapping.clientId");
                let prefix = config.get("usermodel.clientRoleMapping.rolePrefix").unwrap_or_default();
                ClaimSource::Roles { client: Some(client.ok_or("it combines the roles of all clients")?), prefix }
            }
            _ if !is_attribute => return Err("there is no equivalent; use custom claims on users or groups"),
            _ if is_built_in(claim, attribute) => return Ok(()),
            _ if claim == "sub" => {
                self.subjects.insert(&client.client_id, attribute);
                return Ok(());
            }
            _ => {
                let json_type = config.get("jsonType.label").unwrap_or("String");
                ClaimSource::Attribute { name: attribute, is_list: config.is_on("multivalued"), json_type }
            }
        };
        self.add_claim(claim, source)
    }

    fn add_claim(&mut self, claim: &str, source: ClaimSource<'a>) -> Result<(), &'static str> {
        // A dot separates the levels of a nested claim, unless it is escaped.
        if claim.replace("\\.", "").contains('.')
            || matches!(source, ClaimSource::Attribute { json_type: "JSON", .. })
        {
            return Err("custom claims cannot be JSON objects");
        }
        let claim = claim.replace("\\.", ".");
        if RESERVED_CLAIMS.contains(&&*claim) || STANDARD_CLAIMS.iter().any(|(name, _)| *name == claim) {
            return Err("its claim has a fixed meaning in Symbolon");
        }
        if claim.is_empty() || claim.len() > MAX_CLAIM_NAME_BYTES || claim.contains(char::is_control) {
            return Err("its claim name is not valid");
        }
        let is_full = self.claims.len() == MAX_CLAIMS;
        match self.claims.entry(claim) {
            Entry::Occupied(known) if *known.get() == source => Ok(()),
            Entry::Occupied(_) => {
                Err("another mapper has the same claim name, and the app receives that one's values")
            }
            Entry::Vacant(_) if is_full => Err("there are too many custom claims"),
            Entry::Vacant(entry) => {
                entry.insert(source);
                Ok(())
            }
        }
    }

    /// Whether a mapper or a standard claim uses the attribute.
    pub fn uses(&self, attribute: &str) -> bool {
        let is_source =
            |source: &ClaimSource<'_>| matches!(source, ClaimSource::Attribute { name, .. } if *name == attribute);
        STANDARD_CLAIMS.iter().any(|(_, name)| *name == attribute)
            || self.claims.values().any(is_source)
            || self.subjects.values().any(|name| *name == attribute)
    }
}

fn is_built_in(claim: &str, attribute: &str) -> bool {
    let others = [("preferred_username", "username"), ("updated_at", "updatedAt"), ("sub", "id")];
    STANDARD_CLAIMS.iter().chain(&others).any(|pair| *pair == (claim, attribute))
}

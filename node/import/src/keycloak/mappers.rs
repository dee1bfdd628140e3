//! Translates the protocol mappers of a client and of its scopes into claim mappings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::attributes::{ADDRESS_ATTRIBUTES, OTHER_PROPERTIES, SERVICE_CLIENT_ID, SHARED_PROPERTIES, UserField};
use super::clients::is_imported;
use super::files::Export;
use super::groups::GroupTree;
use super::mapping::{CLIENT_PLACEHOLDER, Mapping, MappingSource};
use super::model::{Client, Config, Mapper, OIDC_PROTOCOL};
use super::redirects;
use super::roles::{RoleGraph, RoleId, RoleSet};
use super::scopes::{AssignedScope, RealmScopes};
use super::verdict::{
    ACCESS_TOKEN, ALL_TOKENS, CHECK_UNUSED_HINT, Difference, ID_TOKEN, INTROSPECTION, TokenTargets, USERINFO,
};

/// Mappers of protocol claims, which a node sets itself.
const PROTOCOL_MAPPERS: [&str; 5] = ["sub", "acr", "amr", "nonce-backwards-compatible", "session-state"];
/// The claims by which apps identify users. A node does not let them read a field that the user can edit.
const IDENTITY_CLAIMS: [&str; 4] = ["email", "email_verified", "preferred_username", "groups"];
/// The node's limit for one app.
const MAX_MAPPINGS: usize = 128;
const ADD_MAPPING_HINT: &str = "add a claim mapping that gives the app what it needs, or change the app";

/// The translation of one client's mappers.
#[derive(Default)]
pub(crate) struct AppMappings<'a> {
    pub list: Vec<Mapping<'a>>,
    pub differences: Vec<Difference>,
    /// What the `sub` claim is, unless it is the user's ID.
    pub subject: Option<UserField<'a>>,
    /// Whether its subjects are computed in a way that cannot be reproduced.
    pub has_unknown_subjects: bool,
    /// Roles that Keycloak sent under another name, and that the app must not receive under their own.
    pub renamed_roles: RoleSet<'a>,
}

#[derive(Default)]
pub(crate) struct RealmMappings<'a> {
    /// By client ID.
    pub apps: BTreeMap<&'a str, AppMappings<'a>>,
    /// The fields that must be stored as attributes.
    pub stored: BTreeSet<UserField<'a>>,
}

impl<'a> RealmMappings<'a> {
    pub(crate) fn new(
        export: &'a Export<'_>,
        scopes: &RealmScopes<'a>,
        roles: &RoleGraph<'a>,
        groups: &GroupTree<'a>,
    ) -> Self {
        let mut mappings = RealmMappings::default();
        let group_attributes = &groups.nodes.iter().flat_map(|node| node.group.attributes.names()).collect();
        let has_organizations = !export.realm.organizations.is_empty();
        for client in export.realm.clients.iter().filter(|client| is_imported(export, client)) {
            let app = AppMappings::default();
            let app = MapperTranslator { client, roles, group_attributes, has_organizations, app }
                .run(&scopes.assigned_to(client));
            let attributes = app.list.iter().filter(|mapping| mapping.source == MappingSource::Attribute);
            mappings.stored.extend(attributes.filter_map(|mapping| mapping.field));
            mappings.apps.insert(&client.client_id, app);
        }
        mappings
    }
}

impl Mapper {
    /// The type, without the prefix and suffix that the built-in ones share.
    pub fn kind(&self) -> &str {
        let short = self.protocol_mapper.strip_prefix("oidc-").and_then(|kind| kind.strip_suffix("-mapper"));
        short.unwrap_or(&self.protocol_mapper)
    }

    pub(crate) fn sends_groups(&self) -> bool {
        self.kind() == "group-membership" && self.config.get("claim.name") == Some("groups")
    }

    pub fn audience(&self) -> Option<&str> {
        self.config.get("included.client.audience").or(self.config.get("included.custom.audience"))
    }

    fn target_tokens(&self, client: &Client) -> TokenTargets {
        let switch = |name: &str| self.config.case_sensitive_flag(name);
        // These two are older than their switches, and apply only to access tokens.
        let is_implicit = matches!(self.kind(), "audience-resolve" | "allowed-origins");
        let (id, access) =
            (switch("id.token.claim") == Some(true), switch("access.token.claim").unwrap_or(is_implicit));
        let is_lightweight = client.attributes.is_on("client.use.lightweight.access.token.enabled");
        let is_in_token = if is_lightweight { switch("lightweight.claim") == Some(true) } else { access };
        let targets = [
            (ID_TOKEN, id && !is_implicit),
            (ACCESS_TOKEN, is_in_token),
            (USERINFO, switch("userinfo.token.claim").unwrap_or(id) && !is_implicit),
            // Introspection starts from the token's own claims.
            (INTROSPECTION, is_in_token || switch("introspection.token.claim").unwrap_or(access || is_implicit)),
        ];
        targets.into_iter().filter(|(_, is_on)| *is_on).map(|(target, _)| target).collect()
    }

    /// A role in a setting, as `ROLE` or `CLIENT.ROLE`.
    fn role_in_setting(&self, setting: &str) -> Option<RoleId<'_>> {
        let text = self.config.get(setting)?;
        Some(text.rsplit_once('.').map_or((None, text), |(client, role)| (Some(client), role)))
    }
}

/// The mappings for a mapper, or the reason why it has none.
type TranslationResult<'a> = Result<Vec<Mapping<'a>>, &'static str>;

struct MapperTranslator<'a, 'r> {
    client: &'a Client,
    roles: &'r RoleGraph<'a>,
    group_attributes: &'r BTreeSet<&'a str>,
    has_organizations: bool,
    app: AppMappings<'a>,
}

impl<'a> MapperTranslator<'a, '_> {
    fn run(mut self, scopes: &[AssignedScope<'a>]) -> AppMappings<'a> {
        let client = self.client;
        let shared =
            scopes.iter().flat_map(|scope| scope.definition.protocol_mappers.iter().map(move |it| (it, Some(scope))));
        let mut mappers = Vec::from_iter(shared.chain(client.protocol_mappers.iter().map(|mapper| (mapper, None))));
        mappers.retain(|(mapper, _)| mapper.protocol.as_deref().is_none_or(|protocol| protocol == OIDC_PROTOCOL));
        mappers.sort_by_key(|(mapper, _)| match (mapper.kind(), mapper.config.get("claim.name")) {
            (_, Some("sub")) => 0,
            // These change the results of other mappers.
            ("hardcoded-role" | "role-name", _) => 2,
            (_, Some("aud")) => 3,
            _ => 1,
        });
        for (mapper, scope) in mappers {
            let base = Mapping {
                claim: mapper.config.get("claim.name").map(str::to_owned),
                scope: scope.filter(|scope| !scope.is_inlined()).map(AssignedScope::name),
                is_unconditional: scope.is_none_or(|scope| scope.is_unconditional),
                targets: mapper.target_tokens(client),
                ..Mapping::default()
            };
            match self.translate(mapper, base.clone()) {
                Ok(mappings) => mappings.into_iter().for_each(|mapping| self.add_mapping(mapper, mapping)),
                Err(reason) => self.omit_mapper(mapper, &base, reason),
            }
            if mapper.config.is_on("access.tokenResponse.claim") {
                let message = format!("the mapper {:?} adds nothing to the token response", mapper.name);
                self.app.differences.push(Difference::for_setting(&message, "read its claim from a token"));
            }
        }
        self.app
    }

    fn omit_mapper(&mut self, mapper: &Mapper, mapping: &Mapping<'_>, reason: &str) {
        let message = format!("the mapper {:?} is not imported, because {reason}", mapper.name);
        let mut difference = mapping.to_difference(&message, ADD_MAPPING_HINT);
        if difference.tokens.is_empty() {
            difference.tokens = ALL_TOKENS.into();
        }
        self.app.differences.push(difference);
    }

    fn add_mapping(&mut self, mapper: &Mapper, mapping: Mapping<'a>) {
        if mapping.targets.is_empty() || self.app.list.contains(&mapping) {
            return;
        }
        if matches!(&*mapping.top_level_claim(), "email" | "email_verified" | "preferred_username")
            && matches!(mapping.field, Some(UserField::Attribute(name)) if self.group_attributes.contains(name))
        {
            self.app
                .differences
                .push(mapping.to_difference("it is not inherited from groups", "set it on each user"));
        }
        let is_full = self.app.list.len() == MAX_MAPPINGS;
        match mapping.validation_error().or(is_full.then_some("the app has too many mappers")) {
            Some(reason) => self.omit_mapper(mapper, &mapping, reason),
            None => self.app.list.push(mapping),
        }
    }

    fn translate(&mut self, mapper: &'a Mapper, base: Mapping<'a>) -> TranslationResult<'a> {
        let (config, kind) = (&mapper.config, mapper.kind());
        let named = |claim: &str| Mapping { claim: Some(claim.to_owned()), ..base.clone() };
        Ok(match kind {
            _ if PROTOCOL_MAPPERS.contains(&kind) || kind.starts_with("saml-") => Vec::new(),
            _ if kind.starts_with("organization-") && !self.has_organizations => Vec::new(),
            _ if kind.contains("pairwise") => {
                self.translate_subject(mapper, &Mapping { targets: ALL_TOKENS.into(), ..named("sub") });
                Vec::new()
            }
            "hardcoded-role" => self.hardcoded_role(mapper, &base),
            "role-name" => {
                self.app.renamed_roles.extend(mapper.role_in_setting("role"));
                for reader in ["role", "new.role.name"]
                    .map(|name| self.mappings_using_role(mapper.role_in_setting(name)))
                    .concat()
                {
                    self.omit_mapper(
                        mapper,
                        &reader,
                        "roles cannot be renamed, so the role is sent under neither name",
                    );
                }
                Vec::new()
            }
            _ if base.targets.is_empty() && kind != mapper.protocol_mapper => Vec::new(),
            "audience" | "audience-resolve" => self.translate_audience(mapper, base),
            "full-name" => {
                vec![Mapping { source: MappingSource::Property, from: Some("name".into()), ..named("name") }]
            }
            "address" => address_mappings(config, &base),
            "allowed-origins" => {
                let origins = redirects::web_origins(self.client)?;
                let value = origins.map(|origins| json!(origins).to_string());
                Vec::from_iter(value.is_some().then(|| Mapping {
                    value,
                    json_type: Some("json"),
                    ..named("allowed-origins")
                }))
            }
            _ if base.claim.as_deref() == Some("sub") => {
                self.translate_subject(mapper, &base);
                Vec::new()
            }
            _ if base.claim.as_deref() == Some("aud") => {
                for mapping in self.app.list.iter_mut().filter(|mapping| mapping.claim.is_none()) {
                    mapping.targets.retain(|target| !base.targets.contains(target));
                }
                self.app.list.retain(|mapping| !mapping.targets.is_empty());
                return Err("it replaces the audience");
            }
            _ => return self.translate_value(mapper, Mapping { json_type: json_type(config), ..base }),
        })
    }

    /// Translates a mapper that writes a value to the claim in its settings.
    fn translate_value(&self, mapper: &'a Mapper, base: Mapping<'a>) -> TranslationResult<'a> {
        let (config, claim) = (&mapper.config, base.claim.clone().unwrap_or_default());
        let mut mappings = match mapper.kind() {
            "usermodel-attribute" | "usermodel-property" => match source_field(mapper) {
                Some(field @ UserField::Property(_)) if field.profile_field().is_none() => {
                    return Err("Symbolon does not store this user property");
                }
                field => Vec::from_iter(field.map(|field| self.user_field(mapper, field, base))),
            },
            "usermodel-realm-role" | "usermodel-client-role" => self.role_claim(mapper, base)?,
            "group-membership" => {
                vec![Mapping {
                    source: MappingSource::Groups,
                    full_path: config.case_sensitive_flag("full.path").or(Some(false)),
                    ..base
                }]
            }
            "hardcoded-claim" => Vec::from_iter(config.all_values("claim.value").into_iter().next().map(|text| {
                let value = match base.json_type {
                    Some("json") => serde_json::from_str::<Value>(&text).map_or(text, |json| json.to_string()),
                    Some("boolean") => text.eq_ignore_ascii_case("true").to_string(),
                    _ => text,
                };
                Mapping { value: Some(value), ..base }
            })),
            "usersessionmodel-note" => match (config.get("user.session.note").unwrap_or_default(), &*claim) {
                ("AUTH_TIME", "auth_time") | ("client_id" | "clientId", "client_id") => Vec::new(),
                // The differences of all apps list these.
                ("clientHost", "clientHost") | ("clientAddress", "clientAddress") => Vec::new(),
                ("client_id" | "clientId", _) => {
                    vec![Mapping { source: MappingSource::Attribute, from: Some(SERVICE_CLIENT_ID.into()), ..base }]
                }
                _ => return Err("Symbolon has no session notes"),
            },
            _ => return Err("its type has no equivalent"),
        };
        mappings.retain(|mapping| mapping.claim.is_some());
        Ok(mappings)
    }

    fn user_field(&self, mapper: &Mapper, field: UserField<'a>, base: Mapping<'a>) -> Mapping<'a> {
        let is_attribute = mapper.kind() == "usermodel-attribute";
        let multivalued = mapper.config.case_sensitive_flag("multivalued").filter(|is_on| *is_on && is_attribute);
        let is_editable = !matches!(field, UserField::Property("username" | "id" | "email" | "emailVerified"));
        let needs_attribute = is_editable && IDENTITY_CLAIMS.contains(&&*base.top_level_claim())
            || match field {
                UserField::Attribute(name) => multivalued.is_some() || self.group_attributes.contains(name),
                UserField::Property(name) => name == "id" && self.app.subject.is_some(),
            };
        let base = Mapping { field: Some(field), multivalued, ..base };
        match field.profile_field().filter(|_| !needs_attribute) {
            Some(from) => Mapping {
                source: MappingSource::Property,
                from: Some(from.to_owned()),
                unverified: (from == "email" && base.claim.as_deref() != Some("email")).then_some(true),
                json_type: base.json_type.or(from.ends_with("_verified").then_some("text")),
                ..base
            },
            None => {
                let aggregate = (is_attribute && mapper.config.is_on("aggregate.attrs")).then_some(true);
                Mapping { source: MappingSource::Attribute, from: Some(field.stored_name()), aggregate, ..base }
            }
        }
    }

    fn role_claim(&self, mapper: &Mapper, base: Mapping<'a>) -> TranslationResult<'a> {
        if mapper.config.case_sensitive_flag("multivalued") != Some(true) {
            return Err("it is not multivalued, so Keycloak sends an arbitrary one of the roles");
        }
        let setting = |name: &str| mapper.config.get(&format!("usermodel.{name}")).map(str::to_owned);
        if mapper.kind() == "usermodel-realm-role" {
            return Ok(vec![Mapping {
                source: MappingSource::RealmRoles,
                prefix: setting("realmRoleMapping.rolePrefix"),
                ..base
            }]);
        }
        let (from, prefix) = (setting("clientRoleMapping.clientId"), setting("clientRoleMapping.rolePrefix"));
        let base = Mapping { source: MappingSource::ClientRoles, from, prefix, ..base };
        let Some(prefix) = base.prefix.as_ref().filter(|it| base.from.is_none() && it.contains(CLIENT_PLACEHOLDER))
        else {
            return Ok(vec![base]);
        };
        let of_client = |id: &str| Mapping {
            from: Some(id.into()),
            prefix: Some(prefix.replace(CLIENT_PLACEHOLDER, id)),
            ..base.clone()
        };
        Ok(BTreeSet::from_iter(self.roles.all_roles().filter_map(|role| role.0)).into_iter().map(of_client).collect())
    }

    fn translate_audience(&mut self, mapper: &Mapper, mut base: Mapping<'a>) -> Vec<Mapping<'a>> {
        if base.targets.contains(INTROSPECTION) && !base.targets.contains(ACCESS_TOKEN) {
            let message = format!("the mapper {:?} adds no audience that the token lacks", mapper.name);
            self.app.differences.push(Difference::for_claim("aud", [INTROSPECTION], &message, ADD_MAPPING_HINT));
        }
        base.targets.retain(|target| [ID_TOKEN, ACCESS_TOKEN].contains(target));
        base.claim = None;
        match (mapper.kind(), mapper.audience()) {
            ("audience", None) => Vec::new(),
            ("audience", Some(value)) => {
                vec![Mapping { source: MappingSource::Audience, value: Some(value.into()), ..base }]
            }
            _ => vec![Mapping { source: MappingSource::RoleAudience, ..base }],
        }
    }

    fn translate_subject(&mut self, mapper: &'a Mapper, base: &Mapping<'a>) {
        match source_field(mapper)
            .filter(|field| matches!(field, UserField::Attribute(_)) || field.profile_field().is_some())
        {
            Some(UserField::Property("id")) => {}
            Some(field) => {
                self.app.subject = Some(field);
                if !base.is_unconditional || base.targets.len() < ALL_TOKENS.len() {
                    let message = format!("the mapper {:?} now applies to all tokens", mapper.name);
                    self.app.differences.push(Difference::for_claim("sub", ALL_TOKENS, &message, CHECK_UNUSED_HINT));
                }
            }
            None => {
                self.app.has_unknown_subjects = true;
                let message = format!("the values of the mapper {:?} cannot be reproduced", mapper.name);
                self.app.differences.push(base.to_difference(&message, "link the app's accounts to the users' IDs"));
            }
        }
    }

    /// The mappings to which a role contributes.
    fn mappings_using_role(&self, role: Option<RoleId<'_>>) -> Vec<Mapping<'a>> {
        let is_own = role.is_some_and(|role| role.0 == Some(&self.client.client_id));
        let readers = self.app.list.iter().filter(|mapping| role.is_some_and(|role| mapping.reads_role(role)));
        readers.filter(|mapping| !(is_own && mapping.source == MappingSource::RoleAudience)).cloned().collect()
    }

    /// Keycloak adds the role before the role mappers run, so it appears wherever one of them writes.
    fn hardcoded_role(&mut self, mapper: &Mapper, base: &Mapping<'a>) -> Vec<Mapping<'a>> {
        let Some(role @ (client, name)) = mapper.role_in_setting("role") else { return Vec::new() };
        let (client, mut mappings) = (client.unwrap_or_default(), Vec::new());
        for reader in self.mappings_using_role(Some(role)) {
            if !base.is_unconditional && !reader.is_unconditional && base.scope != reader.scope {
                self.omit_mapper(mapper, &reader, "it depends on two scopes");
                continue;
            }
            let condition = if base.is_unconditional { &reader } else { base };
            let (scope, is_unconditional) = (condition.scope.clone(), condition.is_unconditional);
            let added = Mapping { scope, is_unconditional, targets: reader.targets, ..Mapping::default() };
            mappings.push(match reader.claim {
                None => Mapping { source: MappingSource::Audience, value: Some(client.to_owned()), ..added },
                Some(claim) => Mapping {
                    claim: Some(claim.replace(CLIENT_PLACEHOLDER, &client.replace('.', "\\."))),
                    value: Some(reader.prefix.unwrap_or_default() + name),
                    multivalued: Some(true),
                    ..added
                },
            });
        }
        mappings
    }
}

/// What an attribute or property mapper reads. Keycloak ignores a mapper of an unknown property.
fn source_field(mapper: &Mapper) -> Option<UserField<'_>> {
    let name = mapper.config.get("user.attribute")?;
    match mapper.kind() {
        "usermodel-attribute" if SHARED_PROPERTIES.contains(&name) => Some(UserField::Property(name)),
        "usermodel-attribute" => Some(UserField::Attribute(name)),
        "usermodel-property" => {
            // Only the case of the first letter is ignored.
            let matches = |known: &&str| known.eq_ignore_ascii_case(name) && known.get(1..) == name.get(1..);
            SHARED_PROPERTIES.into_iter().chain(OTHER_PROPERTIES).find(matches).map(UserField::Property)
        }
        _ => None,
    }
}

fn json_type(config: &Config) -> Option<&'static str> {
    match config.get("jsonType.label")? {
        "boolean" => Some("boolean"),
        "int" | "long" => Some("number"),
        "JSON" => Some("json"),
        _ => None,
    }
}

fn address_mappings<'a>(config: &'a Config, base: &Mapping<'a>) -> Vec<Mapping<'a>> {
    let members = ADDRESS_ATTRIBUTES
        .map(|(member, name)| (member, config.get(&format!("user.attribute.{name}")).unwrap_or(name)));
    let mapping = |source, claim: String, from: String| Mapping {
        source,
        claim: Some(claim),
        from: Some(from),
        ..base.clone()
    };
    if members == ADDRESS_ATTRIBUTES {
        // A service account stores its address as JSON text.
        return vec![Mapping {
            json_type: Some("json"),
            ..mapping(MappingSource::Property, "address".into(), "address".into())
        }];
    }
    Vec::from(members.map(|(member, name)| {
        let field = UserField::Attribute(name);
        Mapping {
            field: Some(field),
            ..mapping(MappingSource::Attribute, format!("address.{member}"), field.stored_name())
        }
    }))
}

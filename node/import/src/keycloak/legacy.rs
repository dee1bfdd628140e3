//! Reconstructs the result of a Keycloak import by an older Symbolon version, which had no claim mappings and stored
//! the output of all mappers as custom claims. A repair treats any difference between this result and the stored data
//! as an administrator's edit.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_api::import::{ImportedApp, ImportedGroup, ImportedUser, Records};

use super::Diagnostics;
use super::attributes::{CLIENT_ROLES, REALM_ROLES, STANDARD_CLAIMS, UserField};
use super::clients::is_imported;
use super::defaults::OFFLINE_ACCESS;
use super::files::Export;
use super::groups::{GroupNode, GroupTree};
use super::mapping::split_claim_path;
use super::model::{BoundedList, Client, Mapper, Realm, User};
use super::roles::{RoleGraph, RoleId, RoleSet, format_role};
use super::scopes::{BUILT_IN_SCOPES, RealmScopes};
use crate::representable::TOKEN_CLAIMS;

/// The limits of those versions.
const MAX_VALUES: usize = 64;
const MAX_APP_ROLES: usize = 128;
const MAX_CLAIMS: usize = 62;
#[rustfmt::skip]
const NEVER_MAPPED: [&str; 9] = [
    "name", "preferred_username", "updated_at", "address", "groups", REALM_ROLES, CLIENT_ROLES, "realm_access",
    "resource_access",
];

/// What a custom claim is a copy of.
pub(crate) enum CopiedClaim {
    Field { name: String, is_list: bool },
    Roles { client: Option<String>, prefix: String },
    Groups { full_path: bool },
}

#[derive(Default)]
pub(crate) struct LegacyImport {
    /// By claim name.
    pub claims: BTreeMap<String, CopiedClaim>,
    /// The fields that concern claims. The records are in the same order as those of the current translation.
    pub records: Records,
}

/// A client's default and optional scopes.
fn scope_lists<'a>(realm: &'a Realm, scopes: &RealmScopes<'_>, client: &'a Client) -> [Vec<&'a str>; 2] {
    let names = |own: &'a Option<BoundedList<String>>, shared: &'a [String], built_in: [&'a str; 3]| {
        let mut names = match own {
            None if shared.is_empty() => built_in.to_vec(),
            _ => own.as_deref().unwrap_or(shared).iter().map(String::as_str).collect(),
        };
        names.retain(|name| *name == OFFLINE_ACCESS || !scopes.scope_roles.contains_key(name));
        names
    };
    let default =
        names(&client.default_client_scopes, &realm.default_default_client_scopes, ["profile", "email", "roles"]);
    let mut optional = names(
        &client.optional_client_scopes,
        &realm.default_optional_client_scopes,
        ["address", "phone", OFFLINE_ACCESS],
    );
    optional.retain(|name| !matches!(*name, "microprofile-jwt" | "organization"));
    [default, optional]
}

/// The mappers that counted for a client.
pub(crate) fn effective_mappers<'a>(
    realm: &'a Realm,
    scopes: &RealmScopes<'a>,
    client: &'a Client,
) -> Vec<&'a Mapper> {
    let shared =
        scope_lists(realm, scopes, client).concat().into_iter().filter_map(|it| scopes.definitions.get(it).copied());
    let switches = ["id.token.claim", "access.token.claim", "userinfo.token.claim"];
    let all = shared.flat_map(|scope| scope.protocol_mappers.iter()).chain(client.protocol_mappers.iter());
    all.filter(|mapper| switches.iter().any(|name| mapper.config.flag(name) != Some(false))).collect()
}

fn copied_claim(mapper: &Mapper) -> Option<(String, CopiedClaim)> {
    let config = &mapper.config;
    let [claim] = <[String; 1]>::try_from(split_claim_path(config.get("claim.name")?)).ok()?;
    let text = |name: &str| config.get(name).map(str::to_owned);
    let prefix = |kind: &str| text(&format!("usermodel.{kind}RoleMapping.rolePrefix")).unwrap_or_default();
    let source = match mapper.kind() {
        "group-membership" => CopiedClaim::Groups { full_path: config.is_on("full.path") },
        "usermodel-realm-role" => CopiedClaim::Roles { client: None, prefix: prefix("realm") },
        "usermodel-client-role" => CopiedClaim::Roles {
            client: Some(text("usermodel.clientRoleMapping.clientId")?),
            prefix: prefix("client"),
        },
        "usermodel-attribute" | "usermodel-property" if config.get("jsonType.label") != Some("JSON") => {
            CopiedClaim::Field { name: text("user.attribute")?, is_list: config.is_on("multivalued") }
        }
        _ => return None,
    };
    let mut reserved = TOKEN_CLAIMS.into_iter().chain(NEVER_MAPPED).chain(STANDARD_CLAIMS.map(|(name, _)| name));
    reserved.all(|name| name != claim).then_some((claim, source))
}

fn expand_non_admin_roles<'a>(graph: &RoleGraph<'a>, assigned: impl Iterator<Item = RoleId<'a>>) -> RoleSet<'a> {
    graph.expand_composites(assigned).into_iter().filter(|role| !graph.administers_keycloak(*role)).collect()
}

impl LegacyImport {
    /// `export` is the file as it was read, without Keycloak's defaults.
    pub(crate) fn new(export: &Export<'_>) -> Self {
        let (scopes, graph, mut legacy) =
            (RealmScopes::new(&export.realm), RoleGraph::new(export), LegacyImport::default());
        let accounts = export.service_accounts();
        for client in export.realm.clients.iter().filter(|client| is_imported(export, client)) {
            for (claim, source) in
                effective_mappers(&export.realm, &scopes, client).into_iter().filter_map(copied_claim)
            {
                if legacy.claims.len() < MAX_CLAIMS {
                    legacy.claims.entry(claim).or_insert(source);
                }
            }
            let profile =
                legacy_app(&export.realm, &scopes, &graph, client, accounts.get(&*client.client_id).copied());
            legacy.records.apps.push(ImportedApp {
                client_id: client.client_id.clone(),
                profile,
                ..ImportedApp::default()
            });
        }
        for group in &GroupTree::new(export, &scopes, &mut Diagnostics::default()).nodes {
            let profile = legacy.legacy_profile(
                &expand_non_admin_roles(&graph, group.roles()),
                &|name| group.group.attributes.all_values(name),
                Some(group),
            );
            legacy.records.groups.push(ImportedGroup { profile, ..ImportedGroup::default() });
        }
        for user in export.all_users().filter(|user| user.service_account_client_id.is_none()) {
            let profile = legacy.legacy_profile(
                &expand_non_admin_roles(&graph, user.roles()),
                &|name| UserField::from_name(name).values_for(user),
                None,
            );
            legacy.records.users.push(ImportedUser { profile, ..ImportedUser::default() });
        }
        legacy
    }

    fn legacy_profile(
        &self,
        roles: &RoleSet<'_>,
        field: &dyn Fn(&str) -> Vec<String>,
        group: Option<&GroupNode<'_>>,
    ) -> Map<String, Value> {
        let of_client = |client: Option<&str>, prefix: &str| {
            Vec::from_iter(roles.iter().filter(|role| role.0 == client).map(|role| format!("{prefix}{}", role.1)))
        };
        let values = |source: &CopiedClaim| match source {
            CopiedClaim::Field { name, is_list } => {
                field(name).into_iter().take(if *is_list { MAX_VALUES } else { 1 }).collect()
            }
            CopiedClaim::Roles { client, prefix } => of_client(client.as_deref(), prefix),
            CopiedClaim::Groups { full_path } => {
                Vec::from_iter(group.map(|it| if *full_path { it.path.clone() } else { it.group.name.clone() }))
            }
        };
        let mut claims =
            BTreeMap::from_iter(self.claims.iter().map(|(claim, source)| (claim.as_str(), values(source))));
        claims.insert(REALM_ROLES, of_client(None, ""));
        claims.insert(CLIENT_ROLES, roles.iter().copied().filter(|role| role.0.is_some()).map(format_role).collect());
        claims.values_mut().for_each(|values| values.truncate(MAX_VALUES));
        claims.retain(|_, values| !values.is_empty());
        Map::from_iter([("claims".to_owned(), json!(claims))])
    }
}

fn legacy_app<'a>(
    realm: &'a Realm,
    scopes: &RealmScopes<'a>,
    graph: &RoleGraph<'a>,
    client: &'a Client,
    account: Option<&'a User>,
) -> Map<String, Value> {
    let ([mut default, optional], mappers) =
        (scope_lists(realm, scopes, client), effective_mappers(realm, scopes, client));
    let id = client.client_id.as_str();
    let mapped = scopes.client_roles.get(id).into_iter().flatten().copied().chain([(Some(id), "*")]);
    let visible = match default.contains(&"roles") || optional.contains(&"roles") {
        true => (client.full_scope_allowed == Some(false)).then(|| expand_non_admin_roles(graph, mapped)),
        false => Some(RoleSet::new()),
    };
    let is_visible =
        |role: &RoleId<'a>| visible.as_ref().is_none_or(|it| it.contains(role) || it.contains(&(role.0, "*")));
    let of_service = account
        .map(|it| RoleSet::from_iter(expand_non_admin_roles(graph, it.roles()).into_iter().filter(is_visible)));
    let list = |roles: RoleSet<'_>| Vec::from_iter(roles.into_iter().take(MAX_APP_ROLES).map(format_role));
    if mappers.iter().any(|mapper| mapper.sends_groups()) && !optional.contains(&"groups") {
        default.push("groups");
    }
    let granted =
        |names: Vec<&'a str>| BTreeSet::from_iter(names.into_iter().filter(|name| !BUILT_IN_SCOPES.contains(name)));
    let audience =
        mappers.iter().filter(|it| it.kind() == "audience" && it.config.flag("access.token.claim") != Some(false));
    let audience = audience.filter_map(|it| it.audience()).chain([if client.bearer_only == Some(true) {
        id
    } else {
        "account"
    }]);
    let fields = [
        ("audience", json!(BTreeSet::from_iter(audience))),
        ("scope", json!(Vec::from_iter(granted([&default[..], &optional, &["openid"]].concat())).join(" "))),
        ("keycloak_default_scopes", json!(granted(default))),
        ("keycloak_service_roles", json!(of_service.map(list))),
        ("keycloak_roles", json!(visible.map(list))),
    ];
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

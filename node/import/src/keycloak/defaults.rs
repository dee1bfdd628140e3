//! Completes a handwritten or old realm file as Keycloak 26 does when it imports one.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::attributes::STANDARD_CLAIMS;
use super::files::{Export, MASTER_REALM};
use super::model::{
    BoundedList, Client, ClientScope, Config, Mapper, OIDC_PROTOCOL, Realm, Role, Roles, ScopeMapping, User,
};
use super::roles::{MANAGEMENT_CLIENT, RoleId, administrator_role};

pub(crate) const OFFLINE_ACCESS: &str = "offline_access";
const SERVICE_ACCOUNT_SCOPE: &str = "service_account";
const MICROPROFILE: &str = "microprofile-jwt";
const DEFAULT_SCOPES: [&str; 4] = ["profile", "email", "roles", "web-origins"];
const OPTIONAL_SCOPES: [&str; 4] = ["address", "phone", MICROPROFILE, "organization"];
#[rustfmt::skip]
const MANAGEMENT_ROLES: [&str; 21] = [
    "create-client", "impersonation", "manage-authorization", "manage-clients", "manage-events",
    "manage-identity-providers", "manage-organizations", "manage-realm", "manage-users", "query-clients",
    "query-groups", "query-organizations", "query-realms", "query-users", "view-authorization", "view-clients",
    "view-events", "view-identity-providers", "view-organizations", "view-realm", "view-users",
];

/// Afterwards, every client lists its scopes, and every service account has a user.
pub(crate) fn apply_defaults(export: &mut Export<'_>) {
    for user in export.users.iter_mut().flat_map(|(_, users)| users) {
        user.client_roles = user.client_roles.take().or(user.application_roles.take());
    }
    let realm = &mut export.realm;
    for mut client in std::mem::take(&mut realm.applications.0) {
        client.client_id = client.name.take().unwrap_or_default();
        realm.clients.0.push(client);
    }
    let default_role = add_default_roles(realm, &export.name);
    add_scopes(realm);
    add_management_roles(realm.roles.get_or_insert_default(), export.name == MASTER_REALM);
    add_service_accounts(export, &default_role);
    let realm = &mut export.realm;
    for (version, name) in [([4, 6, 0], "roles"), ([4, 6, 0], "web-origins"), ([6, 0, 0], MICROPROFILE)] {
        if realm.is_older_than(version) {
            define_scope(realm, name);
            realm.clients.0.iter_mut().for_each(|client| assign_scope(client, name, name != MICROPROFILE));
        }
    }
}

fn add_scopes(realm: &mut Realm) {
    if realm.client_scopes.is_none() || realm.attributes.is_on("CreateDefaultClientScopes") {
        // The realm's lists can name only scopes that the file defines.
        let defined = BTreeSet::from_iter(realm.scopes().iter().map(|scope| scope.name.clone()));
        for (list, names) in [
            (&mut realm.default_default_client_scopes.0, DEFAULT_SCOPES),
            (&mut realm.default_optional_client_scopes.0, OPTIONAL_SCOPES),
        ] {
            list.retain(|name| defined.contains(name));
            list.extend(names.map(str::to_owned));
        }
        for name in DEFAULT_SCOPES.into_iter().chain(OPTIONAL_SCOPES).chain([SERVICE_ACCOUNT_SCOPE]) {
            define_scope(realm, name);
        }
    }
    realm.client_scopes.get_or_insert_default().0.append(&mut realm.client_templates.0);
    if define_scope(realm, OFFLINE_ACCESS) {
        realm.default_optional_client_scopes.0.push(OFFLINE_ACCESS.into());
        let roles = BoundedList(vec![OFFLINE_ACCESS.into()]);
        realm.scope_mappings.0.push(ScopeMapping { client: None, client_scope: Some(OFFLINE_ACCESS.into()), roles });
    }
    for client in &mut realm.clients.0 {
        if client.default_client_scopes.is_none() && client.optional_client_scopes.is_none() {
            let default = realm.default_default_client_scopes.iter().chain(&client.client_template);
            client.default_client_scopes = Some(BoundedList(default.cloned().collect()));
            client.optional_client_scopes = Some(BoundedList(realm.default_optional_client_scopes.to_vec()));
        }
    }
}

fn assign_scope(client: &mut Client, name: &str, is_default: bool) {
    let list = if is_default { &mut client.default_client_scopes } else { &mut client.optional_client_scopes };
    list.get_or_insert_default().0.push(name.to_owned());
}

/// Adds a built-in scope, and returns whether it was missing.
fn define_scope(realm: &mut Realm, name: &str) -> bool {
    let is_missing = realm.scopes().iter().all(|scope| scope.name != name);
    if is_missing {
        let is_listed = !matches!(name, "roles" | "web-origins" | SERVICE_ACCOUNT_SCOPE);
        realm.client_scopes.get_or_insert_default().0.push(ClientScope {
            name: name.to_owned(),
            description: None,
            protocol: Some(OIDC_PROTOCOL.into()),
            attributes: Config::from_json(json!({ "include.in.token.scope": is_listed })),
            protocol_mappers: BoundedList(built_in_mappers(name)),
        });
    }
    is_missing
}

fn built_in_mappers(scope: &str) -> Vec<Mapper> {
    let mapper = |kind: &str, mut config: Value| {
        (config["access.token.claim"], config["id.token.claim"]) =
            (json!("true"), json!((scope != "roles").to_string()));
        let protocol_mapper = format!("oidc-{kind}-mapper");
        Mapper { name: kind.to_owned(), protocol: None, protocol_mapper, config: Config::from_json(config) }
    };
    let attribute = |(claim, name): (&str, &str)| {
        let kind = if name == "emailVerified" { "usermodel-property" } else { "usermodel-attribute" };
        let label = match claim {
            "email_verified" | "phone_number_verified" => "boolean",
            "updated_at" => "long",
            _ => "String",
        };
        mapper(kind, json!({ "claim.name": claim, "user.attribute": name, "jsonType.label": label }))
    };
    let roles = |kind: &str, claim: &str| mapper(kind, json!({ "claim.name": claim, "multivalued": "true" }));
    let mut mappers = match scope {
        "profile" => vec![
            mapper("full-name", json!({})),
            attribute(("preferred_username", "username")),
            attribute(("updated_at", "updatedAt")),
        ],
        "address" => vec![mapper("address", json!({}))],
        "web-origins" => vec![mapper("allowed-origins", json!({}))],
        "organization" => vec![mapper("organization-membership", json!({ "claim.name": "organization" }))],
        "roles" => vec![
            roles("usermodel-realm-role", "realm_access.roles"),
            roles("usermodel-client-role", "resource_access.${client_id}.roles"),
            mapper("audience-resolve", json!({})),
        ],
        MICROPROFILE => vec![attribute(("upn", "username")), roles("usermodel-realm-role", "groups")],
        _ => Vec::new(),
    };
    let scope_of = |claim: &str| ["email", "phone"].into_iter().find(|it| claim.starts_with(it)).unwrap_or("profile");
    mappers.extend(STANDARD_CLAIMS.into_iter().filter(|(claim, _)| scope_of(claim) == scope).map(attribute));
    mappers
}

impl Roles {
    fn roles_mut(&mut self, client: Option<&str>) -> &mut Vec<Role> {
        match client {
            Some(client) => &mut self.client.get_or_insert_default().entry(client.to_owned()).or_default().0,
            None => &mut self.realm.0,
        }
    }

    /// Adds a role, and returns whether it was missing.
    fn define_role(&mut self, (client, name): RoleId<'_>) -> bool {
        let list = self.roles_mut(client);
        let is_missing = list.iter().all(|role| role.name != name);
        list.extend(is_missing.then(|| Role { name: name.to_owned(), composites: None }));
        is_missing
    }

    fn add_to_composite(&mut self, composite: RoleId<'_>, part: RoleId<'_>) {
        self.define_role(composite);
        self.define_role(part);
        for role in self.roles_mut(composite.0).iter_mut().filter(|role| role.name == composite.1) {
            let parts = role.composites.get_or_insert_default();
            let names = match part.0 {
                Some(client) => parts.client.get_or_insert_default().entry(client.to_owned()).or_default(),
                None => &mut parts.realm,
            };
            names.0.push(part.1.to_owned());
        }
    }
}

/// Returns the name of the role that Keycloak gives to new users.
fn add_default_roles(realm: &mut Realm, realm_name: &str) -> String {
    let lacks_offline_scope = realm.scopes().iter().all(|scope| scope.name != OFFLINE_ACCESS);
    let roles = realm.roles.get_or_insert_default();
    let name = realm.default_role.as_ref().map(|role| role.name.clone()).unwrap_or_else(|| {
        // An ordinary role can have the usual name.
        let usual = format!("default-roles-{}", realm_name.to_lowercase());
        let mut names =
            std::iter::once(usual.clone()).chain((1..=usize::MAX).map(|number| format!("{usual}-{number}")));
        names.find(|name| roles.define_role((None, name))).unwrap_or_default()
    });
    let (default, account) = ((None, name.as_str()), Some("account"));
    // The role of a missing offline scope is created with it, even if the file defines the role.
    if roles.define_role((None, OFFLINE_ACCESS)) || lacks_offline_scope {
        roles.add_to_composite(default, (None, OFFLINE_ACCESS));
    }
    if realm.clients.iter().all(|client| client.client_id != "account") {
        roles.add_to_composite(default, (account, "view-profile"));
        roles.add_to_composite(default, (account, "manage-account"));
        roles.add_to_composite((account, "manage-account"), (account, "manage-account-links"));
        roles.add_to_composite((account, "manage-consent"), (account, "view-consent"));
    }
    if realm.default_role.is_none() {
        let of_clients = realm.clients.iter().map(|client| (Some(&*client.client_id), &client.default_roles));
        for (client, names) in of_clients.chain([(None, &realm.default_roles)]) {
            names.iter().for_each(|part| roles.add_to_composite(default, (client, part)));
        }
    }
    name
}

fn add_management_roles(roles: &mut Roles, is_master: bool) {
    let client = Some(if is_master { "master-realm" } else { MANAGEMENT_CLIENT });
    for name in MANAGEMENT_ROLES {
        if roles.define_role((client, name)) {
            roles.add_to_composite(administrator_role(is_master), (client, name));
        }
    }
    let queries =
        [("clients", "clients"), ("users", "users"), ("users", "groups"), ("organizations", "organizations")];
    for (view, query) in queries {
        roles.add_to_composite((client, &format!("view-{view}")), (client, &format!("query-{query}")));
    }
}

fn add_service_accounts(export: &mut Export<'_>, default_role: &str) {
    const UMA_ROLE: &str = "uma_authorization";
    let users = || export.users.iter().flat_map(|(_, users)| users);
    let roles = export.realm.roles.get_or_insert_default();
    // Assigning an undefined role creates it, and it then does not become a default role.
    if roles.define_role((None, UMA_ROLE)) && users().all(|user| user.roles().all(|role| role != (None, UMA_ROLE))) {
        roles.add_to_composite((None, default_role), (None, UMA_ROLE));
    }
    let known = BTreeSet::from_iter(users().filter_map(|user| user.service_account_client_id.as_deref()));
    let mut added = Vec::new();
    for client in export.realm.clients.0.iter_mut().filter(|client| !known.contains(&*client.client_id)) {
        if client.service_accounts_enabled != Some(true) {
            continue;
        }
        assign_scope(client, SERVICE_ACCOUNT_SCOPE, true);
        let protection = || [(client.client_id.clone(), BoundedList(vec!["uma_protection".to_owned()]))].into();
        added.push(User {
            enabled: Some(true),
            service_account_client_id: Some(client.client_id.clone()),
            realm_roles: BoundedList(vec![default_role.to_owned()]),
            client_roles: (client.authorization_services_enabled == Some(true)).then(protection),
            ..User::default()
        });
    }
    export.users.push((export.file, added));
}

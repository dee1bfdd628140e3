//! Evaluates the claim mappings of an app and of its granted scopes for one token or response.

use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::AccessTokenClaims;
use super::claims::for_access_token;
use super::keycloak::roles::{self, Role};
use super::keycloak::tokens;
use crate::compact::CollectTree;
use crate::state::attributes::{Attributes, GROUP_NAME, GROUP_PATH, INHERITED_GROUPS, SERVICE_GROUPS};
use crate::state::claim_mapping::{CLIENT_PLACEHOLDER, IDENTITY_CLAIMS, is_reserved_claim};
use crate::state::{
    ClaimMapping, ClaimSource, ClaimTarget, ClaimType, Client, CollectionValue, Namespace, Profile, Scope, View,
};

/// The maximum size in bytes of the claims in a token of an app with mappings.
pub(super) const MAX_CLAIMS_BYTES: usize = 8 << 10;
/// The maximum number of bytes that mappings add to a token's audience.
const MAX_AUDIENCE_BYTES: usize = 2 << 10;

/// Whom the claims describe.
#[derive(Clone, Copy)]
pub(super) enum ClaimSubject<'a> {
    /// The user with this key.
    User(&'a str),
    /// The app's own service account.
    Service,
    /// A service whose token the app exchanged. It has none of the app's attributes or roles.
    OtherService,
}

/// The inputs of an app's mappings.
pub(super) struct ClaimMapper<'a> {
    view: &'a View,
    client_id: &'a str,
    app: &'a Client,
    account: ClaimSubject<'a>,
    /// The account's own attributes, followed by those of its groups.
    attributes: Vec<Attributes<'a>>,
    /// The granted and default scopes, without those for which the account lacks a role.
    scopes: Vec<&'a str>,
    /// The definitions of the granted scopes that map claims, by name.
    mapping_scopes: BTreeMap<&'a str, &'a Scope>,
    /// The account's roles that the app can see with these scopes.
    roles: BTreeSet<Role<'a>>,
    profile: OnceCell<Value>,
}

impl<'a> ClaimMapper<'a> {
    /// Returns `None` if neither the app nor a granted scope has mappings.
    pub fn new(
        view: &'a View,
        (id, app): (&'a str, &'a Client),
        account: ClaimSubject<'a>,
        scope: &'a str,
    ) -> Option<Self> {
        let mut mapping_scopes = scopes_with_mappings(view, app, scope);
        if !app.maps_claims() && mapping_scopes.is_empty() {
            return None;
        }
        let (attributes, mut roles): (Vec<_>, BTreeSet<_>) = match account {
            ClaimSubject::User(user) => {
                (attributes_by_precedence(view, user), roles::user_roles(view, user).collect_tree())
            }
            ClaimSubject::Service => {
                let roles = app.keycloak_service_roles.as_deref().unwrap_or_default();
                (vec![Attributes::for_service(app)], roles::parse_roles(view, roles))
            }
            ClaimSubject::OtherService => Default::default(),
        };
        let mut visible = app.keycloak_roles.as_ref().map(|listed| roles::parse_roles(view, listed));
        let defaults = app.keycloak_default_scopes.iter().flatten().map(String::as_str);
        let mut scopes = Vec::from_iter(scope.split(' ').chain(defaults));
        for (scope, listed) in app.keycloak_scope_roles.iter().flatten() {
            let listed = roles::parse_roles(view, listed);
            if !roles.iter().any(|role| roles::contains_role(&listed, *role)) {
                scopes.retain(|name| name != scope);
                mapping_scopes.remove(scope.as_str());
            } else if let Some(visible) = visible.as_mut().filter(|_| scopes.contains(&scope.as_str())) {
                visible.extend(listed);
            }
        }
        if let Some(visible) = visible {
            roles.retain(|role| roles::contains_role(&visible, *role));
        }
        Some(ClaimMapper {
            view,
            client_id: id,
            app,
            account,
            attributes,
            scopes,
            mapping_scopes,
            roles,
            profile: OnceCell::new(),
        })
    }

    /// The mapper for an access token of this app.
    pub(crate) fn for_token(
        view: &'a View,
        app: &'a Client,
        token: &'a AccessTokenClaims,
        user: Option<&'a str>,
    ) -> Option<Self> {
        let account = match user {
            Some(user) => ClaimSubject::User(user),
            None if tokens::is_service_account_token(token) => ClaimSubject::Service,
            None => ClaimSubject::OtherService,
        };
        ClaimMapper::new(view, (&token.client_id, app), account, token.scope.as_deref().unwrap_or_default())
    }

    /// The granted scopes without those for which the account lacks a role.
    pub(crate) fn permitted_scope(&self, granted: &str) -> String {
        Vec::from_iter(granted.split(' ').filter(|name| self.scopes.contains(name))).join(" ")
    }

    fn active_mappings(&self, target: ClaimTarget) -> impl Iterator<Item = &'a ClaimMapping> {
        self.app.claim_mappings.values().filter(move |it| self.is_active(it, target))
    }

    fn is_active(&self, mapping: &ClaimMapping, target: ClaimTarget) -> bool {
        // FAPI 2.0 keeps personal data out of ID tokens.
        let omits_only = target == ClaimTarget::IdToken && self.app.fapi2 == Some(true);
        mapping.applies_to(target)
            && (!omits_only || mapping.source == ClaimSource::Omit)
            && mapping.scope.as_deref().is_none_or(|scope| self.scopes.contains(&scope))
    }

    /// Adds the mapped audiences that satisfy `is_allowed`.
    pub(crate) fn extend_audience(
        &self,
        target: ClaimTarget,
        all: &mut Vec<String>,
        is_allowed: impl Fn(&str) -> bool,
    ) {
        let fixed = self.active_mappings(target).filter(|it| it.source == ClaimSource::Audience);
        let resolves = self.active_mappings(target).any(|it| it.source == ClaimSource::RoleAudience);
        let owners =
            self.roles.iter().map(|role| role.0).filter(|it| resolves && !it.is_empty() && *it != self.client_id);
        let mut remaining_bytes = MAX_AUDIENCE_BYTES;
        for name in fixed.filter_map(|it| it.value.as_deref()).chain(owners.collect_tree::<BTreeSet<_>>()) {
            if !all.iter().any(|known| known == name)
                && self.view.is_mappable_audience(name)
                && is_allowed(name)
                && let Some(rest) = remaining_bytes.checked_sub(json!(name).to_string().len() + 1)
            {
                remaining_bytes = rest;
                all.push(name.to_owned());
            }
        }
    }

    /// The claims about the account in an access token or in its introspection.
    pub(crate) fn access_claims(&self, target: ClaimTarget, token: &AccessTokenClaims) -> Map<String, Value> {
        let mut claims = self.map_claims(target, &token.sub, || match self.account {
            ClaimSubject::User(user) => for_access_token(self.view, self.app, user, token.scope.as_deref()),
            _ if self.app.is_from_keycloak() => tokens::access_claims(self.view, self.app, token),
            _ => Map::new(),
        });
        if self.app.is_from_keycloak() {
            claims.extend(tokens::protocol_claims(token));
        }
        if target == ClaimTarget::Introspection {
            // The response has its own field of this name.
            claims.remove("username");
        }
        claims
    }

    /// The default claims after all mappings. `sub` is the subject identifier that the app receives.
    pub(crate) fn map_claims(
        &self,
        target: ClaimTarget,
        sub: &str,
        defaults: impl FnOnce() -> Map<String, Value>,
    ) -> Map<String, Value> {
        let mut claims = Map::new();
        if self.app.mapped_claims_only != Some(true) {
            claims = defaults();
            overlay_claims(&mut claims, self.scope_claims(target, sub));
            // Neither a default nor a scope's value may reappear where a narrower mapping sends nothing.
            let all = self.app.claim_mappings.values().filter(|it| it.source != ClaimSource::Omit);
            all.for_each(|mapping| remove_claim(&mut claims, &mapping.path_before_placeholder()));
        }
        for mapping in self.active_mappings(target) {
            self.add_claim(mapping, sub, &mut claims);
        }
        // Omissions come last, so that no other mapping can add the claim again.
        let omissions = self.active_mappings(target).filter(|it| it.source == ClaimSource::Omit);
        omissions.for_each(|mapping| remove_claim(&mut claims, &mapping.claim_path()));
        // The profile's flag says nothing about an address from another source.
        let redefines = |it: &ClaimMapping, claim| it.claim.as_deref() == Some(claim) && it.redefines_identity();
        if self.app.claim_mappings.values().any(|it| redefines(it, "email"))
            && let Some(flag) = claims.get_mut("email_verified")
        {
            let mapped = self.active_mappings(target).filter(|it| redefines(it, "email_verified"));
            *flag = mapped
                .filter_map(|it| to_claim_value(it, self.source_values(it, sub)))
                .last()
                .unwrap_or(Value::Bool(false));
        }
        claims
    }

    /// The claims that the granted scopes map.
    fn scope_claims(&self, target: ClaimTarget, sub: &str) -> Map<String, Value> {
        let mut claims = Map::new();
        let mappings = self.mapping_scopes.values().flat_map(|scope| scope.claim_mappings.values());
        for mapping in mappings.filter(|it| self.is_active(it, target)) {
            self.add_claim(mapping, sub, &mut claims);
        }
        claims
    }

    fn add_claim(&self, mapping: &ClaimMapping, sub: &str, claims: &mut Map<String, Value>) {
        if mapping.source == ClaimSource::ClientRoles {
            self.add_client_roles(mapping, claims);
        } else if let Some(value) = to_claim_value(mapping, self.source_values(mapping, sub)) {
            insert_claim(claims, &mapping.claim_path(), value);
        }
    }

    fn add_client_roles(&self, mapping: &ClaimMapping, claims: &mut Map<String, Value>) {
        let template = mapping.claim_path();
        let mut by_owner: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for (owner, role) in &self.roles {
            if !owner.is_empty() && mapping.from.as_ref().is_none_or(|from| from == owner) {
                by_owner.entry(owner).or_default().push((*role).into());
            }
        }
        for (owner, roles) in by_owner {
            let path = Vec::from_iter(template.iter().map(|name| name.replace(CLIENT_PLACEHOLDER, owner)));
            let is_protected = |name: &String| is_reserved_claim(name) || IDENTITY_CLAIMS.contains(&name.as_str());
            // A client ID that is substituted into the claim's name must not overwrite a reserved or identity claim.
            if (path.first() == template.first() || !path.first().is_some_and(is_protected))
                && let Some(value) = to_claim_value(mapping, roles)
            {
                insert_claim(claims, &path, value);
            }
        }
    }

    fn source_values(&self, mapping: &ClaimMapping, sub: &str) -> Vec<Value> {
        let from = mapping.from.as_deref().unwrap_or_default();
        match mapping.source {
            ClaimSource::Property if from == "id" => vec![sub.into()],
            ClaimSource::Property => Vec::from_iter(self.property_value(mapping, from)),
            ClaimSource::Attribute => {
                // Joining a group must not give a user another name or address.
                let is_personal = mapping.redefines_identity() && mapping.claim.as_deref() != Some("groups");
                let owners = self.attributes.iter().take(if is_personal { 1 } else { usize::MAX });
                let lists = owners.map(|owner| owner.get(from)).filter(|values| !values.is_empty());
                let lists = lists.take(if mapping.aggregate == Some(true) { usize::MAX } else { 1 });
                let mut seen = BTreeSet::new();
                lists.flatten().filter(|value| seen.insert(*value)).map(|value| json!(value)).collect()
            }
            ClaimSource::Constant => mapping.value.iter().map(|value| json!(value)).collect(),
            ClaimSource::Groups => self.group_values(mapping.full_path).into_iter().map(Value::from).collect(),
            ClaimSource::RealmRoles => self.roles.iter().filter(|it| it.0.is_empty()).map(|it| it.1.into()).collect(),
            ClaimSource::ClientId => vec![self.client_id.into()],
            ClaimSource::ClientRoles | ClaimSource::Audience | ClaimSource::RoleAudience | ClaimSource::Omit => {
                Vec::new()
            }
        }
    }

    fn property_value(&self, mapping: &ClaimMapping, name: &str) -> Option<Value> {
        let sends_unverified = mapping.unverified.unwrap_or(mapping.claim.as_deref() == Some("email"));
        let user = match self.account {
            ClaimSubject::User(user) => user,
            ClaimSubject::Service => return self.service_property(name),
            ClaimSubject::OtherService => return None,
        };
        let profile = self.view.user(user)?.profile;
        Some(match name {
            "username" => self.view.name_for_app(Some(self.app), Namespace::Users, user).into(),
            "updated_at" => self.view.written(Profile::COLLECTION, user)?.seconds().into(),
            "email_verified" => (profile.email_verified == Some(true)).into(),
            "email" if !sends_unverified => {
                profile.verified_address().filter(|address| !self.view.is_other_users_email(address, user))?.into()
            }
            _ => self.profile.get_or_init(|| json!(profile)).get(name)?.clone(),
        })
    }

    fn service_property(&self, name: &str) -> Option<Value> {
        match (name, Attributes::for_service(self.app).get(name).first()) {
            ("username", None) => Some(tokens::service_username(self.client_id).into()),
            ("email_verified", None) => Some(false.into()),
            ("email_verified" | "phone_number_verified", Some(flag)) => ClaimType::Boolean.parse(flag),
            (_, value) => value.map(|value| json!(value)),
        }
    }

    fn group_values(&self, full_path: Option<bool>) -> BTreeSet<String> {
        let own = self.attributes.first().copied().unwrap_or_default();
        let show = |key: &str, name: &str, group: Attributes<'_>| {
            let path = group_path(name, group);
            let is_inherited = own.get(INHERITED_GROUPS).iter().any(|it| it == key || it == name || *it == path);
            let short = group.get(GROUP_NAME).first().map(String::as_str).or_else(|| path.rsplit('/').next())?;
            let shown = full_path.map_or(name, |is_full| if is_full { &path } else { short });
            (!is_inherited && (self.app.may_see_group(key) || self.app.may_see_group(name))).then(|| shown.to_owned())
        };
        let ClaimSubject::User(user) = self.account else {
            return own
                .get(SERVICE_GROUPS)
                .iter()
                .filter_map(|it| show(it, it, Attributes::default()))
                .collect_tree();
        };
        let of_user = |key: &str| {
            let name = self.view.name_for_app(Some(self.app), Namespace::Groups, key);
            show(key, name, self.view.get(key).map(Attributes::for_group).unwrap_or_default())
        };
        self.view.effective_groups(user).filter_map(of_user).collect_tree()
    }
}

/// The definitions of the granted scopes that map claims for this app.
fn scopes_with_mappings<'a>(view: &'a View, app: &'a Client, granted: &'a str) -> BTreeMap<&'a str, &'a Scope> {
    let mut found = BTreeMap::new();
    if !app.receives_scope_claims() {
        return found;
    }

    // An app from Keycloak can have default scopes that are granted, but that its tokens do not list.
    let defaults = app.keycloak_default_scopes.iter().flatten();
    let unlisted = defaults.filter(|name| app.keycloak_unlisted_scopes.contains(*name) && app.scopes.contains(*name));
    for name in granted.split(' ').chain(unlisted.map(String::as_str)).filter(|name| !Scope::is_standard(name)) {
        if let Some(scope) = view.get::<Scope>(name).filter(|scope| !scope.claim_mappings.is_empty()) {
            found.insert(name, scope);
        }
    }
    found
}

/// The attributes of a user, of their direct groups, and of their inherited groups with the deepest first.
fn attributes_by_precedence<'a>(view: &'a View, user: &'a str) -> Vec<Attributes<'a>> {
    let own = view.user(user).map(|user| Attributes::of_user(user.profile)).unwrap_or_default();
    let mut groups = Vec::from_iter(
        view.effective_groups(user).filter_map(|key| Some((key, Attributes::for_group(view.get(key)?)))),
    );
    groups.sort_by_cached_key(|(key, group)| {
        let path = group_path(key, *group);
        // `None` sorts first, so direct groups precede inherited ones.
        own.get(INHERITED_GROUPS).iter().any(|it| it == key || *it == path).then_some(Reverse(path.len()))
    });
    [own].into_iter().chain(groups.into_iter().map(|(_, group)| group)).collect()
}

fn group_path(name: &str, group: Attributes<'_>) -> String {
    group.get(GROUP_PATH).first().cloned().unwrap_or_else(|| format!("/{}", name.strip_prefix('/').unwrap_or(name)))
}

/// The claim's value. There is none if any value lacks the type, since a shortened list would look complete.
fn to_claim_value(mapping: &ClaimMapping, values: Vec<Value>) -> Option<Value> {
    let mut converted = values.into_iter().map(|value| {
        if mapping.prefix.is_none() && mapping.json_type.is_none() {
            return Some(value);
        }
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let text = format!("{}{text}", mapping.prefix.as_deref().unwrap_or_default());
        mapping.json_type.unwrap_or(ClaimType::Text).parse(&text)
    });
    match mapping.is_multivalued() {
        true => converted.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty()).map(Value::Array),
        false => converted.next()?,
    }
}

/// Sets a nested claim. Two lists are united; any other earlier value is replaced.
fn insert_claim(claims: &mut Map<String, Value>, path: &[String], value: Value) {
    let Some((name, rest)) = path.split_first() else { return };
    match (claims.entry(name.as_str()).or_insert(Value::Null), value) {
        (Value::Array(known), Value::Array(mut new)) if rest.is_empty() => {
            new.retain(|value| !known.contains(value));
            known.append(&mut new);
        }
        (known, value) if rest.is_empty() => *known = value,
        (Value::Object(members), value) => insert_claim(members, rest, value),
        (known, value) => *known = rest.iter().rfold(value, |inner, name| json!({ name: inner })),
    }
}

/// Adds claims, which replace earlier values. Objects are combined, so that a nested claim keeps its siblings.
fn overlay_claims(claims: &mut Map<String, Value>, added: Map<String, Value>) {
    for (name, value) in added {
        match (claims.entry(name).or_insert(Value::Null), value) {
            (Value::Object(known), Value::Object(members)) => overlay_claims(known, members),
            (known, value) => *known = value,
        }
    }
}

/// Removes a nested claim, and the objects that this leaves empty.
fn remove_claim(claims: &mut Map<String, Value>, path: &[String]) {
    let Some((name, rest)) = path.split_first() else { return };
    let is_emptied = |members: &mut Map<String, Value>| {
        remove_claim(members, rest);
        members.is_empty()
    };
    if rest.is_empty() || claims.get_mut(name).and_then(Value::as_object_mut).is_some_and(is_emptied) {
        claims.remove(name);
    }
}

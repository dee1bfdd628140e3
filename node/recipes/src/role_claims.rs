//! Confines a recipe's roles to one app. Every app receives a group's custom claims, so a role's values are stored in
//! a group attribute instead, which only its own app maps.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use symbolon_api::readiness::Condition;
use symbolon_core::admin::ROLE_ATTRIBUTE_PREFIX;
use symbolon_core::state::{Client, Group, NameClaimant, Namespace, View};

use super::connect::{ConnectRequest, slugify};
use super::{Recipe, RecipeValues, Role, built_in_recipe};

const GROUPS_CLAIM: &str = "groups";

/// The claim mappings and group attributes for the roles of one app.
pub struct RoleMappings {
    /// The claims that carry roles. There are none if the app recognizes all roles by their groups' names.
    pub claims: Vec<RoleClaim>,
    /// Whether a role whose group name is fixed by the app was given to another group.
    replaces_fixed_group: bool,
    app: String,
}

/// A claim from which an app reads roles.
pub struct RoleClaim {
    pub name: String,
    /// The group attribute that the app maps to the claim.
    pub attribute: String,
    /// The claim's values for the members of each group.
    pub by_group: BTreeMap<String, Vec<Value>>,
    /// The claim's type, unless it is a list.
    pub scalar_type: Option<&'static str>,
}

impl Role {
    fn chosen_group<'a>(&'a self, chosen: &'a RecipeValues) -> &'a String {
        chosen.get(&self.name).unwrap_or(&self.group)
    }

    /// Whether another group takes the place of the one whose name the app requires.
    pub(super) fn replaces_fixed_group(&self, chosen: &RecipeValues) -> bool {
        self.fixed && *self.chosen_group(chosen) != self.group
    }

    /// Whether the app still receives the group that another one replaces, and so gives the role to both.
    fn exposes_replaced_group(&self, view: &View, client: &Client, chosen: &RecipeValues) -> bool {
        let replaced = view.group_key(&self.group);
        self.fixed
            && view.group_key(self.chosen_group(chosen)) != replaced
            && view.get::<Group>(replaced).is_some()
            && client.may_see_group(&self.group)
    }

    /// Whether an app with these stored values gives this role to its default group.
    pub fn has_default_group(&self, chosen: &RecipeValues) -> bool {
        chosen.get(&self.name) == Some(&self.group)
    }
}

impl RoleClaim {
    /// `roles` has the group and the claim's value for each role.
    fn new(app: &str, name: &str, roles: &[(&String, Value)]) -> RoleClaim {
        let mut by_group: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for (group, value) in roles {
            by_group.entry((*group).clone()).or_default().extend(stored_values(value));
        }

        let scalar_type = roles.iter().find_map(|(_, value)| match value {
            Value::String(_) => Some("text"),
            Value::Number(_) => Some("number"),
            Value::Bool(_) => Some("boolean"),
            _ => None,
        });

        // An attribute can outlive its app, if it is written concurrently with the deletion. Its name depends on the
        // chosen groups, so that it grants nothing in a later app with the same ID and other groups.
        let digest = Sha256::digest(json!([app, name, by_group]).to_string().as_bytes());
        let digest = data_encoding::HEXLOWER.encode(&digest[..6]);
        let label = slugify(app).replace('.', "-");
        let attribute = format!("{ROLE_ATTRIBUTE_PREFIX}{label:.64}-{digest}");

        RoleClaim { name: name.to_owned(), attribute, by_group, scalar_type }
    }

    /// The claim's name in a mapping, where an unescaped dot would nest it.
    fn escaped_name(&self) -> String {
        self.name.replace('.', "\\.")
    }

    /// Whether the client with this profile receives the custom claim of this name, which all apps share.
    pub fn is_shared_with(&self, profile: &Value) -> bool {
        let mut mappings = profile["claim_mappings"].as_object().into_iter().flat_map(Map::values);
        profile["mapped_claims_only"] != true && !mappings.any(|mapping| mapping["claim"] == self.escaped_name())
    }

    /// The groups that have one of the roles' values as a custom claim, but were not chosen for that role.
    fn foreign_groups<'a>(&self, view: &'a View) -> Vec<&'a str> {
        let mut foreign = Vec::new();
        for (key, group) in view.all::<Group>("") {
            let key: &str = key;
            let mut values = group.claims.iter().filter_map(|claims| claims.get(&self.name)).flatten();
            let is_foreign = values.any(|value| {
                let owners = self.by_group.iter().filter(|(_, values)| values.contains(&json!(value)));
                let owners = Vec::from_iter(owners.map(|(owner, _)| view.resolve_group(owner)));
                !owners.is_empty() && !owners.contains(&key)
            });
            foreign.extend(is_foreign.then_some(key));
        }
        foreign
    }
}

/// Converts a claim's value to the list of strings that a group stores. The node rejects any other item.
pub fn stored_values(value: &Value) -> Vec<Value> {
    match value {
        Value::Array(items) => items.clone(),
        Value::Number(_) | Value::Bool(_) => vec![value.to_string().into()],
        other => vec![other.clone()],
    }
}

impl RoleMappings {
    /// The mappings for the app with this ID and these groups.
    pub fn new(recipe: &Recipe, app: &str, chosen: &RecipeValues) -> RoleMappings {
        let mut by_claim: BTreeMap<&str, Vec<(&String, Value)>> = BTreeMap::new();
        for role in &recipe.role {
            let group = role.chosen_group(chosen);
            for (name, value) in &role.claims {
                by_claim.entry(name).or_default().push((group, value.clone()));
            }
            if role.replaces_fixed_group(chosen) {
                by_claim.entry(GROUPS_CLAIM).or_default().push((group, json!([role.group])));
            }
        }

        RoleMappings {
            claims: by_claim.iter().map(|(name, roles)| RoleClaim::new(app, name, roles)).collect(),
            replaces_fixed_group: recipe.role.iter().any(|role| role.replaces_fixed_group(chosen)),
            app: app.to_owned(),
        }
    }

    /// Adds the mappings to a client's profile, or to a patch of it.
    pub fn add_to(&self, mut profile: Map<String, Value>) -> Map<String, Value> {
        let mut mappings = Map::new();
        for claim in &self.claims {
            let mut mapping = json!({
                "source": "attribute",
                "from": claim.attribute,
                "claim": claim.escaped_name(),
                "aggregate": true,
                "multivalued": claim.scalar_type.is_none(),
            });
            if let Some(scalar_type) = claim.scalar_type {
                mapping["type"] = scalar_type.into();
            }
            let digest = claim.attribute.rsplit('-').next().unwrap_or_default();
            mappings.insert(format!("roles-{digest}"), mapping);

            // A mapped claim loses its default value.
            if claim.name == GROUPS_CLAIM {
                mappings.insert("roles-groups".into(), json!({ "source": "groups", "claim": GROUPS_CLAIM }));
            }
        }

        // Mappings omit an empty list, and an app may keep a user's previous groups if the claim is absent.
        if self.replaces_fixed_group {
            let value = format!("{}-users", self.app);
            let mapping = json!({ "source": "constant", "claim": GROUPS_CLAIM, "value": value, "multivalued": true });
            mappings.insert("roles-all-users".into(), mapping);
        }

        if !mappings.is_empty() {
            match profile.entry("claim_mappings").or_insert(Value::Null) {
                Value::Object(others) => others.extend(mappings),
                unset @ Value::Null => *unset = mappings.into(),
                // The node rejects this profile.
                _ => {}
            }
        }
        profile
    }

    /// The patch that gives a group its roles in the app.
    pub fn group_patch(&self, group: &str) -> Value {
        let mut patch = json!({});
        for claim in &self.claims {
            if let Some(values) = claim.by_group.get(group) {
                patch["attributes"][&claim.attribute] = json!(values);
            }
        }
        patch
    }
}

impl ConnectRequest<'_> {
    /// The mappings that confine the recipe's roles to this app.
    pub fn role_mappings(&self) -> RoleMappings {
        RoleMappings::new(self.recipe, &self.id, &self.chosen)
    }
}

impl Recipe {
    /// The default values for a new app, with a new group for each role whose default group another app uses.
    pub fn suggested_values(&self, view: &View) -> RecipeValues {
        let is_free = |group: &String| {
            view.get::<Group>(group).is_none()
                && view.claim_name(Namespace::Groups, group, NameClaimant::Administrator).is_ok()
        };

        let mut values = self.default_values();
        for role in &self.role {
            let mut apps = view.all::<Client>("").filter_map(|(_, client)| client.recipe.as_ref());
            if apps.any(|chosen| role.has_default_group(chosen)) {
                let group = (2..=u16::MAX).map(|number| format!("{}-{number}", role.group)).find(is_free);
                values.extend(group.map(|group| (role.name.clone(), group)));
            }
        }
        values
    }
}

/// Warns about each custom claim through which a role in one app applies to another. The other app may have been
/// deleted, because its groups keep the claim.
pub fn shared_claim_warnings(view: &View) -> Vec<Condition> {
    let mut warnings = Vec::new();
    let mut readers: BTreeMap<String, Vec<(&str, RoleClaim)>> = BTreeMap::new();
    for (id, client) in view.all::<Client>("") {
        let Some(chosen) = &client.recipe else { continue };
        let Some(recipe) = chosen.get("recipe").and_then(|name| built_in_recipe(name)) else { continue };
        for role in recipe.role.iter().filter(|role| role.exposes_replaced_group(view, client, chosen)) {
            let detail = format!(
                "app {id} receives the group {group}, which gives its members the {name} role although you chose \
                 another group: run `symbolon app set {id} token_groups=GROUPS` with a list that excludes {group}",
                group = role.group,
                name = role.name,
            );
            warnings.push(Condition { name: "shared_role_claim".into(), detail });
        }

        for claim in RoleMappings::new(recipe, id, chosen).claims {
            if claim.is_shared_with(&json!(client)) {
                readers.entry(claim.name.clone()).or_default().push((&**id, claim));
            }
        }
    }

    for (name, apps) in readers {
        let problem = if let [(id, claim)] = apps.as_slice() {
            let Some(group) = claim.foreign_groups(view).first().copied() else { continue };
            format!("the claim {name} gives group {group} a role in app {id} for which it was not chosen")
        } else {
            let ids = Vec::from_iter(apps.iter().map(|(id, _)| *id)).join(", ");
            format!("apps {ids} share the group claim {name}, so a role in one applies to all of them")
        };
        let detail = format!("{problem}: run `symbolon app convert-roles`");
        warnings.push(Condition { name: "shared_role_claim".into(), detail });
    }
    warnings
}

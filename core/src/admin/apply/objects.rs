//! Reads apps, users and other objects from the state, in the format of declarative configuration files.

use serde::Serialize;
use serde_json::{Value as Json, json};

use super::{Fields, apps, settings};
use crate::compact::CollectTree;
use crate::state::{
    ClaimTypes, Claims, Client, CollectionValue, CustomClaims, Group, ObjectKind, Ownership, Profile, Scope, View,
    name,
};

/// The key of the object that has this name, or that would be created with it.
pub(super) fn object_key(state: &View, kind: ObjectKind, typed: &str) -> String {
    match kind {
        ObjectKind::User => {
            state.find_by_username(typed).map_or_else(|| name::normalize_name(typed), |key| key.to_string())
        }
        ObjectKind::Group => state.group_key(typed).to_owned(),
        ObjectKind::Scope | ObjectKind::Settings | ObjectKind::App => typed.to_owned(),
    }
}

/// The key that a new object with this name would get.
pub(super) fn new_object_key(kind: ObjectKind, typed: &str) -> String {
    if kind == ObjectKind::User { name::normalize_name(typed) } else { typed.to_owned() }
}

/// The identity of an object; `None` if it does not exist. Groups, scopes and the policies have an empty one, and
/// creating them removes the ownership records for their name instead.
pub(super) fn object_identity(state: &View, kind: ObjectKind, key: &str) -> Option<String> {
    match kind {
        ObjectKind::Scope => state.get::<Scope>(key).map(|_| String::new()),
        ObjectKind::Group => state.get::<Group>(key).map(|_| String::new()),
        ObjectKind::Settings => settings::section_identity(state, key),
        ObjectKind::User => state.user(key).map(|user| user.sub.to_string()),
        ObjectKind::App => state.get::<Client>(key).map(|app| match app.creation {
            Some(creation) => format!("{:032x}", u128::from_be_bytes(creation)),
            None => app.created.0.to_string(),
        }),
    }
}

/// The names of the configurations that own the object with this key.
pub fn managed_by(state: &View, kind: ObjectKind, key: &str) -> Vec<String> {
    object_identity(state, kind, key).map(|it| state.owners(kind, key, &it).into_keys().collect()).unwrap_or_default()
}

/// The existing objects that a configuration owns.
pub(super) fn owned_objects(state: &View, configuration: &str) -> impl Iterator<Item = (ObjectKind, String)> {
    let records = state.ids(Ownership::COLLECTION, "").filter_map(|id| Ownership::parse(id));
    let own = records.filter(move |(kind, key, owner)| {
        *owner == configuration && managed_by(state, *kind, key).iter().any(|it| it == owner)
    });
    own.map(|(kind, key, _)| (kind, key.to_owned()))
}

/// The fields of an object, without secrets; `None` if it does not exist.
pub(super) fn current_fields(state: &View, kind: ObjectKind, key: &str) -> Option<Fields> {
    match kind {
        ObjectKind::Scope => {
            let mut fields = to_fields(state.get::<Scope>(key)?);
            fields.retain(|_, value| value.as_str() != Some(""));
            Some(fields)
        }
        ObjectKind::Group => state.get(key).map(group_fields),
        ObjectKind::Settings => settings::current_fields(state, key),
        ObjectKind::User => {
            let user = state.user(key)?;
            let mut fields = profile_fields(user.profile);
            let groups: Vec<&str> = state.groups_of(key).collect();
            fields.extend((!groups.is_empty()).then(|| ("groups".to_owned(), json!(groups))));
            fields.extend(user.is_disabled.then(|| ("disabled".to_owned(), json!(true))));
            Some(fields)
        }
        ObjectKind::App => apps::current_fields(state, key),
    }
}

/// All objects that a configuration can manage, ordered by kind and key. This excludes self-registered apps, and users
/// from a directory or provider unless a configuration has adopted them.
pub fn export_objects(state: &View) -> impl Iterator<Item = (ObjectKind, String, Fields)> + '_ {
    let is_local =
        |key: &str| state.profile_source(key).is_none() || !state.ownership_ids(ObjectKind::User, key).is_empty();
    let scopes = state.all::<Scope>("").map(|(key, _)| (ObjectKind::Scope, key.to_string()));
    let groups = state.all::<Group>("").map(|(key, _)| (ObjectKind::Group, key.to_string()));
    let sections = state.sections().map(|(name, _)| name.to_string()).chain([settings::POLICIES_SECTION.to_owned()]);
    let users = state.all::<Profile>("").filter(move |(key, _)| is_local(key));
    let apps = state.all::<Client>("").filter(|(_, app)| app.is_self_registered != Some(true));
    let keys = scopes
        .chain(groups)
        .chain(sections.map(|key| (ObjectKind::Settings, key)))
        .chain(users.map(|(key, _)| (ObjectKind::User, key.to_string())))
        .chain(apps.map(|(key, _)| (ObjectKind::App, key.to_string())));
    keys.filter_map(move |(kind, key)| {
        let mut fields = current_fields(state, kind, &key)?;
        // This field only appears in plans, and is not valid in a configuration file.
        fields.remove(apps::CONFLICT_FIELD);
        Some((kind, key, fields))
    })
}

pub(super) fn group_fields(group: &Group) -> Fields {
    with_typed_claims(to_fields(group), group.claims.as_ref(), group.claim_types.as_ref())
}

pub(super) fn profile_fields(profile: &Profile) -> Fields {
    with_typed_claims(to_fields(profile), profile.claims.as_ref(), profile.claim_types.as_ref())
}

pub(super) fn to_fields(value: &impl Serialize) -> Fields {
    match json!(value) {
        Json::Object(fields) => fields,
        _ => Fields::new(),
    }
}

/// Replaces the stored lists and their types with the values that apps receive.
fn with_typed_claims(mut fields: Fields, claims: Option<&Claims>, types: Option<&ClaimTypes>) -> Fields {
    if let Some(values) = claims {
        let own = CustomClaims { group: None, values, types };
        let typed = values.keys().filter_map(|name| Some((name.clone(), own.json_value(name)?)));
        fields.insert("claims".to_owned(), Json::Object(typed.collect_tree()));
    }
    fields.retain(|field, value| field != "claim_types" && !value.as_object().is_some_and(Fields::is_empty));
    fields
}

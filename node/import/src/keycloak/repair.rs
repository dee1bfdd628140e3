//! Converts users, groups and apps that were imported without claim mappings.
//!
//! Each function compares an object's stored fields with what that import wrote and with the current translation. It
//! returns a merge patch that adds nothing which an administrator has removed, and that is empty once it is applied.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Map, Value, json};
use symbolon_api::import::Records;

use super::attributes::{CLIENT_ROLES, REALM_ROLES, UserField};
use super::defaults::OFFLINE_ACCESS;
use super::legacy::{CopiedClaim, LegacyImport};
use super::mapping::split_claim_path;
use super::rename_client_references;
use super::verdict::{ACCESS_TOKEN, ALL_TOKENS, ID_TOKEN};

type Fields = Map<String, Value>;
type StringSet = BTreeSet<String>;

const OWN_MAPPINGS_WARNING: &str = "the app has its own claim mappings, so it is not converted and loses the claims that the \
                            repair removes: map those claims, or remove its mappings and run the repair again";

/// The repair of one realm.
pub struct RealmRepair {
    legacy: LegacyImport,
    current: Records,
}

/// A record, by its position in [`RealmRepair::records`].
#[derive(Clone, Copy)]
#[allow(missing_docs, reason = "the variants are the lists of the records")]
pub enum RecordIndex {
    Group(usize),
    User(usize),
    App(usize),
}

/// The change to one object.
#[derive(Default, PartialEq, Serialize)]
pub struct RepairEdit {
    /// A merge patch for the admin API.
    pub patch: Fields,
    /// What the administrator must know about it.
    pub notes: Vec<String>,
    /// Restrictions that the repair would undo. If there is any, no patch may be applied.
    #[serde(skip)]
    pub conflicts: Vec<String>,
}

/// The values of a claim, an attribute or a list.
fn string_values(value: &Value) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        Value::Array(values) => values.iter().flat_map(string_values).collect(),
        Value::String(text) => vec![text.clone()],
        other => vec![other.to_string()],
    }
}

fn string_set(value: &Value) -> StringSet {
    string_values(value).into_iter().collect()
}

fn object_entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Whether a user or a group has attributes that only an import with mappings, or a repair, sets.
fn is_converted(stored: &Value) -> bool {
    let has_roles = |field: &str| [REALM_ROLES, CLIENT_ROLES].iter().any(|name| !stored[field][name].is_null());
    has_roles("attributes") && !has_roles("claims") || !stored["attributes"]["path"].is_null()
}

impl RepairEdit {
    fn set_nested_field(&mut self, field: &str, name: &str, value: Value) {
        self.patch.entry(field).or_insert(Value::Null)[name] = value;
    }
}

/// The versions of one object.
struct ObjectVersions<'a> {
    stored: &'a Value,
    legacy: Value,
    current: Value,
}

impl RealmRepair {
    pub(super) fn new(mut legacy: LegacyImport, mut current: Records, new_ids: &BTreeMap<String, String>) -> Self {
        rename_client_references(&mut legacy.records, new_ids);
        rename_client_references(&mut current, new_ids);
        for source in legacy.claims.values_mut() {
            if let CopiedClaim::Roles { client: Some(client), .. } = source
                && let Some(new) = new_ids.get(client)
            {
                client.clone_from(new);
            }
        }
        RealmRepair { legacy, current }
    }

    /// The records to look for in the cluster.
    pub fn records(&self) -> &Records {
        &self.current
    }

    /// Converts an app, or gives a user or a group the attributes that converted apps read.
    pub fn convert(&self, record: RecordIndex, stored: &Value) -> RepairEdit {
        let [legacy, current] = [&self.legacy.records, &self.current].map(|records| {
            json!(match record {
                RecordIndex::Group(at) => records.groups.get(at).map(|group| &group.profile),
                RecordIndex::User(at) => records.users.get(at).map(|user| &user.profile),
                RecordIndex::App(at) => records.apps.get(at).map(|app| &app.profile),
            })
        });
        let (versions, mut edit) = (ObjectVersions { stored, legacy, current }, RepairEdit::default());
        if let RecordIndex::App(_) = record {
            RealmRepair::convert_app(&versions, &mut edit);
        } else if !is_converted(stored) {
            versions.move_roles(&mut edit);
            self.add_attributes(&versions, &mut edit);
            self.check_copied_claims(&versions, &mut edit);
        }
        edit
    }

    /// Removes the copies of mapper results from a user or a group, after the apps are converted. `is_converting` is
    /// whether [`RealmRepair::convert`] precedes this in the same run.
    pub fn remove_copies(&self, stored: &Value, is_converting: bool) -> RepairEdit {
        let mut edit = RepairEdit::default();
        for (claim, source) in self.legacy.claims.iter().filter(|(claim, _)| !stored["claims"][*claim].is_null()) {
            // A mapping reads a custom claim if the attribute of that name is missing.
            let is_read = matches!(source, CopiedClaim::Field { name, .. } if name == claim && stored["attributes"][name].is_null());
            if is_converting || !is_read {
                edit.set_nested_field("claims", claim, Value::Null);
            }
        }
        edit
    }

    fn add_attributes(&self, ObjectVersions { stored, legacy, current }: &ObjectVersions<'_>, edit: &mut RepairEdit) {
        let mut wanted = BTreeMap::from_iter(
            object_entries(&current["attributes"]).map(|(name, it)| (name.clone(), string_values(it))),
        );
        let mut edited = BTreeMap::<String, Vec<String>>::new();
        for (claim, source) in &self.legacy.claims {
            let values = string_values(&stored["claims"][claim]);
            if let CopiedClaim::Field { name, .. } = source
                && let field @ UserField::Attribute(_) = UserField::from_name(name)
                && values != string_values(&legacy["claims"][claim])
            {
                edited.entry(field.stored_name()).or_insert_with(|| values.clone()).retain(|it| values.contains(it));
            }
        }
        wanted.extend(edited);
        for (name, values) in wanted {
            if ![REALM_ROLES, CLIENT_ROLES].contains(&&*name)
                && !values.is_empty()
                && stored["attributes"][&name].is_null()
            {
                edit.set_nested_field("attributes", &name, json!(values));
            }
        }
    }

    /// A mapping reads the source of a copy, so it would undo an edit of the copy alone.
    fn check_copied_claims(&self, ObjectVersions { stored, legacy, .. }: &ObjectVersions<'_>, edit: &mut RepairEdit) {
        let [realm_roles, client_roles] = [REALM_ROLES, CLIENT_ROLES].map(|name| string_set(&stored["claims"][name]));
        for (claim, source) in &self.legacy.claims {
            let (before, now) = (string_set(&legacy["claims"][claim]), string_set(&stored["claims"][claim]));
            if matches!(source, CopiedClaim::Field { name, .. } if UserField::from_name(name).profile_field().is_none())
            {
                continue;
            }
            let would_return = |value: &&String| match source {
                CopiedClaim::Roles { client, prefix } => {
                    value.strip_prefix(prefix).is_some_and(|role| match client {
                        Some(client) => client_roles.contains(&format!("{client}:{role}")),
                        None => realm_roles.contains(role),
                    })
                }
                CopiedClaim::Field { .. } => now.is_empty(),
                CopiedClaim::Groups { .. } => true,
            };
            if let Some(value) = before.difference(&now).find(would_return) {
                edit.conflicts.push(format!(
                    "{value:?} was removed from the claim {claim}, and a claim mapping would send it again: if it is \
                     a role, remove it from {REALM_ROLES} or {CLIENT_ROLES} too; to allow it, restore it in the claim"
                ));
            } else if !now.is_subset(&before) {
                edit.notes
                    .push(format!("values that were added to the claim {claim} are lost: add them to its source"));
            }
        }
        let is_own = |name: &&String| {
            !self.legacy.claims.contains_key(*name) && ![REALM_ROLES, CLIENT_ROLES].contains(&name.as_str())
        };
        for claim in object_entries(&stored["claims"]).map(|(name, _)| name).filter(is_own) {
            edit.notes
                .push(format!("the realm's apps no longer receive the claim {claim}: add a mapping where needed"));
        }
    }

    fn convert_app(versions: &ObjectVersions<'_>, edit: &mut RepairEdit) {
        let ObjectVersions { stored, current, .. } = versions;
        if stored["mapped_claims_only"] == true {
            return;
        }
        if object_entries(&stored["claim_mappings"]).next().is_some() {
            return edit.notes.push(OWN_MAPPINGS_WARNING.into());
        }
        let (mut scopes, removed_scopes) = versions.merge("scope", edit);
        let (mut defaults, removed_defaults) = versions.merge("keycloak_default_scopes", edit);
        let (audience, removed_audience) = versions.merge("audience", edit);
        defaults.retain(|name| !removed_scopes.contains(name));
        // Clients that request a scope which Keycloak did not give them keep working.
        scopes.extend(&list_field(stored, "scope") - &defaults);
        let removed_scopes = &removed_scopes | &removed_defaults;
        for (name, mapping) in object_entries(&current["claim_mappings"]) {
            let claim = mapping["claim"].as_str().and_then(|claim| split_claim_path(claim).into_iter().next());
            let is_withheld = match claim.as_deref() {
                None => !string_set(&mapping["value"]).is_disjoint(&removed_audience),
                // A hardcoded role would bypass the administrator's filter.
                Some(_) if mapping["source"] == "constant" && mapping["multivalued"] == true => {
                    versions.is_edited("keycloak_roles")
                }
                // These claims depended on a scope that their mappers did not.
                Some(claim) => match mapping["scope"].as_str() {
                    Some(scope) if scope == legacy_scope(claim) && !defaults.contains(scope) => false,
                    _ => removed_scopes.contains(legacy_scope(claim)),
                },
            };
            let all = if mapping["targets"].is_null() { json!(ALL_TOKENS) } else { mapping["targets"].clone() };
            let mut targets = string_set(&all);
            for target in
                [ID_TOKEN, ACCESS_TOKEN].into_iter().filter(|target| stored[format!("{target}_claims")] != true)
            {
                if claim.is_some() && targets.remove(target) {
                    edit.notes.push(format!("{target}_claims was turned off, so mappings omit that token"));
                }
            }
            if !is_withheld && !targets.is_empty() {
                let mut mapping = mapping.clone();
                if targets != string_set(&all) {
                    mapping["targets"] = json!(targets);
                }
                edit.set_nested_field("claim_mappings", name, mapping);
            }
        }
        for (name, values) in
            object_entries(&current["service_attributes"]).filter(|_| stored["service_attributes"].is_null())
        {
            edit.set_nested_field("service_attributes", name, values.clone());
        }
        if let Some(subject) = current["service_subject"].as_str().filter(|_| stored["service_subject"].is_null()) {
            edit.notes.push(format!("its own tokens keep their sub: for Keycloak's, set service_subject={subject}"));
        }
        let (unlisted, _) = versions.merge("keycloak_unlisted_scopes", edit);
        edit.patch.insert("keycloak_unlisted_scopes".into(), json!(unlisted));
        versions.convert_role_lists(edit);
        edit.patch.extend([
            ("mapped_claims_only".into(), json!(true)),
            ("scope".into(), json!(Vec::from_iter(scopes).join(" "))),
            ("keycloak_default_scopes".into(), json!(defaults)),
            ("audience".into(), json!(audience)),
        ]);
        edit.notes.sort();
        edit.notes.dedup();
    }
}

/// The scope with which an app without mappings receives a claim.
fn legacy_scope(claim: &str) -> &str {
    match claim {
        "realm_access" | "resource_access" | "allowed-origins" => "",
        "groups" | "address" => claim,
        "email" | "email_verified" => "email",
        "phone_number" | "phone_number_verified" => "phone",
        _ => "profile",
    }
}

impl ObjectVersions<'_> {
    fn move_roles(&self, edit: &mut RepairEdit) {
        let (names, claims) = ([REALM_ROLES, CLIENT_ROLES], &self.stored["claims"]);
        if names.iter().all(|name| claims[name].is_null()) {
            return;
        }
        // A role that was not imported may be part of a composite role that was removed since.
        let is_intact =
            names.iter().all(|name| string_set(&self.legacy["claims"][name]).is_subset(&string_set(&claims[name])));
        for name in names {
            let mut roles = &string_set(&claims[name]) | &string_set(&self.stored["attributes"][name]);
            let omitted = &string_set(&self.current["attributes"][name]) - &string_set(&self.legacy["claims"][name]);
            if is_intact {
                roles.extend(omitted);
            } else if !omitted.is_subset(&roles) {
                edit.notes.push(format!("roles were removed, so the {name} that the import omitted are not added"));
            }
            if !roles.is_empty() {
                edit.set_nested_field("attributes", name, json!(roles));
            }
            if !claims[name].is_null() {
                edit.set_nested_field("claims", name, Value::Null);
            }
        }
    }

    /// The current translation of a list with the administrator's additions and removals, and those removals.
    fn merge(&self, field: &str, edit: &mut RepairEdit) -> (StringSet, StringSet) {
        let [stored, legacy, current] = [self.stored, &self.legacy, &self.current].map(|app| list_field(app, field));
        let removed = &legacy - &stored;
        edit.notes.extend(removed.iter().map(|name| format!("{name} was removed from {field}, and stays removed")));
        (&(&current - &removed) | &(&stored - &legacy), removed)
    }

    fn is_edited(&self, field: &str) -> bool {
        let (stored, legacy) = (&self.stored[field], &self.legacy[field]);
        stored.is_null() != legacy.is_null() || string_set(stored) != string_set(legacy)
    }

    fn convert_role_lists(&self, edit: &mut RepairEdit) {
        let ObjectVersions { stored, current, .. } = self;
        for field in ["keycloak_roles", "keycloak_service_roles"] {
            if self.is_edited(field) {
                edit.notes.push(format!("{field} was changed after the import, and is kept"));
            } else if stored[field] != current[field] {
                edit.patch.insert(field.into(), current[field].clone());
            }
        }
        // A scope's roles are visible in addition to the filter's.
        let filter = Some(&stored["keycloak_roles"])
            .filter(|it| !it.is_null() && self.is_edited("keycloak_roles"))
            .map(string_set);
        // Users who were added since the import have offline tokens, but not Keycloak's role for them.
        for (scope, roles) in
            object_entries(&current["keycloak_scope_roles"]).filter(|(scope, _)| *scope != OFFLINE_ACCESS)
        {
            if stored["keycloak_scope_roles"][scope].is_null() {
                let roles = filter.as_ref().map_or_else(|| string_set(roles), |filter| filter & &string_set(roles));
                edit.set_nested_field("keycloak_scope_roles", scope, json!(roles));
            }
        }
    }
}

fn list_field(app: &Value, field: &str) -> StringSet {
    match app[field].as_str() {
        Some(words) => words.split_whitespace().map(str::to_owned).collect(),
        None => string_set(&app[field]),
    }
}

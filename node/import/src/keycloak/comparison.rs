//! Finds claims that will differ from Keycloak's even though their mapper was converted, because of the realm's
//! particular users, groups and roles.

use std::collections::{BTreeMap, BTreeSet};

use super::RealmContext;
use super::attributes::{CLIENT_ROLES, REALM_ROLES, UserField};
use super::clients::AppConverter;
use super::mapping::{Mapping, MappingSource};
use super::model::User;
use super::roles::{RoleSet, format_role};
use super::verdict::{ACCESS_TOKEN, CHECK_UNUSED_HINT, Difference, ID_TOKEN, INTROSPECTION};

/// A node puts at most 8 KiB of claims in a token. The rest of that is assumed for names and profile fields.
const LARGE_TOKEN_BYTES: usize = 7 << 10;
/// The node's limit for the audiences that roles add.
const MAX_AUDIENCE_BYTES: usize = 2 << 10;

/// What the users and groups mean for claims. Each map has the location of one example, by attribute or property.
#[derive(Default)]
pub(crate) struct RealmObservations {
    /// Attributes that lost values to a limit.
    pub truncated: BTreeMap<String, String>,
    /// Properties whose value the import changes.
    pub changed: BTreeMap<String, String>,
    /// Attributes for which several of a user's groups have different values.
    conflicting_values: BTreeMap<String, String>,
    /// Attributes of which a user inherits several values, which Keycloak does not keep in order.
    unordered: BTreeMap<String, String>,
    /// Attributes of which a user has several values, counting their own and the inherited ones.
    multiple_values: BTreeMap<String, String>,
    /// Attributes with an empty value.
    blank: BTreeMap<String, String>,
    /// The largest size of each attribute in a token.
    bytes: BTreeMap<String, usize>,
}

fn json_bytes<'v>(values: impl IntoIterator<Item = &'v str>) -> usize {
    values.into_iter().map(|value| value.len() + r#""","#.len()).sum()
}

impl RealmObservations {
    pub(crate) fn record_max_size<'v>(&mut self, name: &str, values: impl Iterator<Item = &'v str>) {
        let largest = self.bytes.entry(name.to_owned()).or_default();
        *largest = json_bytes(values).max(*largest);
    }

    /// Records where the values of a user or a service account cannot be reproduced.
    pub(crate) fn inspect_user(&mut self, context: &RealmContext<'_>, user: &User, location: &str) {
        let (direct, groups) = (context.groups.direct_groups(user), context.groups.effective_groups(user));
        self.record_max_size("groups", direct.iter().map(|group| &*group.path));
        for name in user.attributes.names().filter(|name| user.attributes.has_blank(name)) {
            self.blank.entry(UserField::Attribute(name).stored_name()).or_insert_with(|| location.to_owned());
        }
        for (name, value) in [("firstName", &user.first_name), ("lastName", &user.last_name)] {
            // The profile keeps an empty name, but a stored attribute does not.
            if context.mappings.stored.contains(&UserField::Property(name))
                && value.as_ref().is_some_and(|text| text.trim().is_empty())
            {
                self.blank.entry(UserField::Property(name).stored_name()).or_insert_with(|| location.to_owned());
            }
        }
        for field in &context.mappings.stored {
            let own = field.values_for(user);
            let inherited =
                BTreeSet::from_iter(groups.iter().map(|it| it.field_values(*field)).filter(|it| !it.is_empty()));
            let all = BTreeSet::from_iter(inherited.iter().flatten().chain(&own));
            let is_overridden = matches!(direct[..], [only] if !only.field_values(*field).is_empty());
            for (map, applies) in [
                (&mut self.conflicting_values, own.is_empty() && inherited.len() > 1 && !is_overridden),
                (&mut self.unordered, own.is_empty() && inherited.iter().any(|values| values.len() > 1)),
                (&mut self.multiple_values, all.len() > 1),
            ] {
                if applies {
                    map.entry(field.stored_name()).or_insert_with(|| location.to_owned());
                }
            }
            self.record_max_size(&field.stored_name(), all.into_iter().map(String::as_str));
        }
    }

    fn differences(&self, mapping: &Mapping<'_>) -> Vec<Difference> {
        let name = match mapping.source {
            MappingSource::RealmRoles => REALM_ROLES,
            MappingSource::ClientRoles | MappingSource::RoleAudience => CLIENT_ROLES,
            MappingSource::Groups => "groups",
            _ => mapping.from.as_deref().unwrap_or_default(),
        };
        let ambiguous = match (mapping.aggregate.is_some(), mapping.is_list()) {
            (true, true) => None,
            (true, false) => self.multiple_values.get(name),
            (false, true) => self.conflicting_values.get(name),
            (false, false) => self.conflicting_values.get(name).or(self.unordered.get(name)),
        };
        let (change, remedy) = match name {
            "username" => ("a renamed user has the new name", "rename the account in the app"),
            "email_verified" => ("it is false for a user who has no address or needs a link", "invite the user"),
            _ => ("a user without a name gets the username", CHECK_UNUSED_HINT),
        };
        let cases = [
            (self.truncated.get(name), "values beyond a limit are missing", "shorten them in Keycloak"),
            (self.changed.get(name), change, remedy),
            (ambiguous, "Keycloak may choose another of several values", "give the user a single value"),
            (
                mapping.field.and_then(|it| self.blank.get(&it.stored_name())),
                "empty values are missing",
                CHECK_UNUSED_HINT,
            ),
        ];
        let cases = cases.into_iter();
        cases
            .filter_map(|(at, message, remedy)| {
                Some(mapping.to_difference(&format!("{message} (see {})", at?), remedy))
            })
            .collect()
    }
}

impl<'a> AppConverter<'a, '_> {
    /// `visible` has the roles that the app can receive, unless it receives all.
    pub(crate) fn compare_claims(&mut self, visible: Option<&RoleSet<'a>>) {
        let (context, mapped) = (self.context, self.mapped);
        let of_service = self.account.map(|account| context.effective_roles(account));
        let of_users = context.role_sets.iter().filter(|_| self.signs_in_users());
        let filtered = |roles: &RoleSet<'a>| visible.map_or_else(|| roles.clone(), |visible| roles & visible);
        let subjects = BTreeSet::from_iter(of_users.chain(&of_service).map(filtered));
        let held = RoleSet::from_iter(subjects.iter().flatten().copied());
        let mut differences = mapped.differences.clone();
        for (index, mapping) in mapped.list.iter().enumerate() {
            differences.extend(self.report.facts.differences(mapping));
            differences.extend(self.lost_roles(mapping, &held));
            differences.extend(self.lost_groups(mapping));
            differences.extend(mapped.list[..index].iter().filter_map(|other| find_conflict(mapping, other)));
            differences.extend(special_claim_difference(mapping));
        }
        for target in [ID_TOKEN, ACCESS_TOKEN] {
            let mappings = || mapped.list.iter().filter(|mapping| mapping.targets.contains(target));
            for roles in &subjects {
                let total: usize = mappings().map(|mapping| self.estimate_size(mapping, roles)).sum();
                let may_be_dropped = |mapping: &&Mapping<'_>| match mapping.source {
                    MappingSource::RoleAudience => self.estimate_size(mapping, roles) > MAX_AUDIENCE_BYTES,
                    _ => total > LARGE_TOKEN_BYTES && self.estimate_size(mapping, roles) >= total / mapped.list.len(),
                };
                differences.extend(mappings().filter(may_be_dropped).map(|mapping| {
                    let remedy = "limit the app's keycloak_roles or token_groups, or use introspection";
                    Difference::for_claim(
                        &mapping.top_level_claim(),
                        [target],
                        "it may exceed the token's size limit",
                        remedy,
                    )
                }));
            }
        }
        differences.into_iter().for_each(|difference| self.verdict.add_difference(difference));
    }

    /// An estimate of the largest value, in bytes.
    fn estimate_size(&self, mapping: &Mapping<'_>, roles: &RoleSet<'_>) -> usize {
        let roles = || roles.iter().filter(|role| mapping.reads_role(**role));
        let clients = || BTreeSet::from_iter(roles().filter_map(|role| role.0));
        let largest = |name: &str| self.report.facts.bytes.get(name).copied().unwrap_or_default();
        match mapping.source {
            MappingSource::RoleAudience => json_bytes(clients()),
            MappingSource::RealmRoles | MappingSource::ClientRoles => {
                json_bytes(roles().map(|role| role.1).chain(clients()))
                    + roles().count() * mapping.prefix.as_ref().map_or(0, String::len)
                    + clients().len() * r#":{"roles":[]}"#.len()
            }
            MappingSource::Groups => largest("groups"),
            MappingSource::Attribute => largest(mapping.from.as_deref().unwrap_or_default()),
            _ => json_bytes(mapping.value.as_deref()),
        }
    }

    fn lost_roles(&self, mapping: &Mapping<'_>, held: &RoleSet<'_>) -> Vec<Difference> {
        let (context, mut differences) = (self.context, Vec::new());
        let roles = || held.iter().copied().filter(|role| mapping.reads_role(*role));
        if let Some(role) = roles().find(|role| !context.roles.is_representable(*role)) {
            let message =
                format!("roles with an ambiguous or invalid name are missing, such as {:?}", format_role(role));
            differences.push(mapping.to_difference(&message, "rename the role or its client in Keycloak"));
        }
        let audience = mapping.value.as_deref().filter(|_| mapping.source == MappingSource::Audience);
        for id in BTreeSet::from_iter(roles().filter_map(|role| role.0).chain(audience)) {
            if let Some(new) = context.options.import.map_apps.get(id) {
                differences.push(mapping.to_difference(&format!("{id} is now {new}"), "change the ID in the app"));
            }
            if mapping.claim.is_none()
                && self.signs_in_users()
                && id != self.client.client_id
                && context.restricted_apps.contains(id)
            {
                let message = format!("{id} is missing for users who may not use that app");
                differences.push(mapping.to_difference(&message, "give them access to it"));
            }
        }
        differences
    }

    fn lost_groups(&self, mapping: &Mapping<'_>) -> Vec<Difference> {
        let (context, options) = (self.context, self.context.options);
        let is_joined =
            |name: &String| options.import.map_groups.get(name).is_some_and(|it| options.groups.contains(it));
        let groups = context.groups.nodes.iter();
        let lost = groups.filter(|group| options.import.skip_groups.contains(&group.name) || is_joined(&group.name));
        lost.filter(|group| {
            mapping.source == MappingSource::Groups
                || mapping.field.is_some_and(|field| !group.field_values(field).is_empty())
                || context.roles.expand_composites(group.roles()).into_iter().any(|role| mapping.reads_role(role))
        })
        .filter(|_| self.signs_in_users())
        .map(|group| {
            let message = format!("the group {} is skipped or replaced by an existing one", group.path);
            mapping.to_difference(&message, "import it under a new name")
        })
        .collect()
    }
}

/// Keycloak runs mappers in no fixed order, which matters if two write different values to one claim.
fn find_conflict<'a>(first: &Mapping<'a>, second: &Mapping<'a>) -> Option<Difference> {
    let value = |mapping: &Mapping<'a>| Mapping {
        scope: None,
        is_unconditional: true,
        targets: [].into(),
        ..mapping.clone()
    };
    let overlaps =
        first.claim.is_some() && first.claim_path().iter().zip(&second.claim_path()).all(|(one, other)| one == other);
    let is_union = first.is_list() && second.is_list() && first.claim == second.claim;
    let targets = &first.targets & &second.targets;
    (overlaps && !is_union && !targets.is_empty() && value(first) != value(second)).then(|| {
        let message = "several mappers set it, and Keycloak may prefer another one";
        Difference::for_claim(
            &first.top_level_claim(),
            targets,
            message,
            "remove the claim mappings that are not needed",
        )
    })
}

/// The claims for which a node has rules of its own.
fn special_claim_difference(mapping: &Mapping<'_>) -> Option<Difference> {
    match mapping.claim.as_deref()? {
        "email" if mapping.field != Some(UserField::Property("email")) => {
            let message = "it is false, because email is not the user's own address";
            Some(Difference::for_claim(
                "email_verified",
                super::verdict::ALL_TOKENS,
                message,
                "map it from an attribute",
            ))
        }
        "username"
            if mapping.field != Some(UserField::Property("username")) && mapping.targets.contains(INTROSPECTION) =>
        {
            Some(Difference::for_claim(
                "username",
                [INTROSPECTION],
                "the mapped value is not sent",
                CHECK_UNUSED_HINT,
            ))
        }
        _ => None,
    }
}

//! The attributes of users, groups and service accounts, which apps receive only through claim mappings.

use std::collections::BTreeMap;

use super::model::{User, non_empty};
use super::{Diagnostics, RealmContext};

pub(crate) type Attributes = BTreeMap<String, Vec<String>>;

pub(crate) const REALM_ROLES: &str = "realm_roles";
pub(crate) const CLIENT_ROLES: &str = "client_roles";
/// The groups that a mapping of groups omits.
pub(crate) const INHERITED_GROUPS: &str = "inherited_groups";
/// The attribute that replaces the session note `client_id`, which only a service account has.
pub(crate) const SERVICE_CLIENT_ID: &str = "service_client_id";
/// The node's limits.
pub const MAX_VALUES: usize = 1024;
pub const MAX_VALUE_BYTES: usize = 1024;
const MAX_ATTRIBUTES: usize = 128;
/// Leaves room for the other fields in an object of 64 KiB.
const MAX_TOTAL_BYTES: usize = 48 << 10;

/// The profile fields, with the attribute or property that each comes from.
pub(crate) const STANDARD_CLAIMS: [(&str, &str); 15] = [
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
/// The members of the `address` claim, with the attribute that each comes from.
pub(crate) const ADDRESS_ATTRIBUTES: [(&str, &str); 6] = [
    ("formatted", "formatted"),
    ("street_address", "street"),
    ("locality", "locality"),
    ("region", "region"),
    ("postal_code", "postal_code"),
    ("country", "country"),
];
/// Attributes that have a meaning of their own in Symbolon, besides the profile fields.
#[rustfmt::skip]
const RESERVED_ATTRIBUTES: [&str; 11] = [
    REALM_ROLES, CLIENT_ROLES, INHERITED_GROUPS, SERVICE_CLIENT_ID, "address", "groups", "id", "name", "path",
    "updated_at", "username",
];
/// Properties that an attribute mapper can read too.
pub(crate) const SHARED_PROPERTIES: [&str; 4] = ["username", "firstName", "lastName", "email"];
/// Properties that only a property mapper can read.
pub(crate) const OTHER_PROPERTIES: [&str; 6] =
    ["id", "emailVerified", "enabled", "createdTimestamp", "federationLink", "serviceAccountClientLink"];

/// What a mapper reads from a user.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserField<'a> {
    Property(&'a str),
    Attribute(&'a str),
}

impl<'a> UserField<'a> {
    /// The property with this name, or else the attribute.
    pub fn from_name(name: &'a str) -> Self {
        match SHARED_PROPERTIES.contains(&name) || OTHER_PROPERTIES.contains(&name) {
            true => UserField::Property(name),
            false => UserField::Attribute(name),
        }
    }

    /// The `from` of a `property` mapping that has the same value.
    pub(crate) fn profile_field(self) -> Option<&'static str> {
        let mut fields = STANDARD_CLAIMS.into_iter().chain([("username", "username"), ("id", "id")]);
        fields.find(|(_, name)| UserField::from_name(name) == self).map(|(field, _)| field)
    }

    /// The attribute that stores the value. A Keycloak attribute named `realm_roles` must not grant roles.
    pub(crate) fn stored_name(self) -> String {
        let is_reserved =
            |name: &str| RESERVED_ATTRIBUTES.contains(&name) || STANDARD_CLAIMS.iter().any(|(it, _)| *it == name);
        match self {
            UserField::Property(name) => format!("keycloak_property_{name}"),
            UserField::Attribute(name) if is_reserved(name) || name.starts_with("keycloak_") => {
                format!("keycloak_attribute_{name}")
            }
            UserField::Attribute(name) => name.to_owned(),
        }
    }

    pub(crate) fn values_for(self, user: &User) -> Vec<String> {
        let text = |value: &Option<String>| non_empty(value.as_ref()).map(str::to_owned);
        Vec::from_iter(match self {
            UserField::Attribute(name) => return user.attributes.all_values(name),
            UserField::Property("id") => text(&user.id),
            UserField::Property("username") => text(&user.username).map(|name| name.to_lowercase()),
            UserField::Property("firstName") => text(&user.first_name),
            UserField::Property("lastName") => text(&user.last_name),
            UserField::Property("email") => text(&user.email).map(|email| email.to_lowercase()),
            UserField::Property("emailVerified") => {
                text(&user.email).map(|_| (user.email_verified == Some(true)).to_string())
            }
            UserField::Property(_) => None,
        })
    }
}

impl RealmContext<'_> {
    /// The values of the fields that mappings read as attributes.
    pub(crate) fn mapped_attributes(&self, values: impl Fn(UserField<'_>) -> Vec<String>) -> Attributes {
        self.mappings.stored.iter().map(|field| (field.stored_name(), values(*field))).collect()
    }
}

pub(crate) fn is_storable(text: &str, max_bytes: usize) -> bool {
    text.len() <= max_bytes && !text.contains(char::is_control)
}

/// The attributes within the node's limits, if there are any. Reports the rest.
pub(crate) fn apply_limits(all: Attributes, location: &str, report: &mut Diagnostics) -> Option<Attributes> {
    let mut all = Vec::from_iter(all);
    // Losing one of the reserved attributes could add a group to a token.
    all.sort_by_key(|(name, _)| (!RESERVED_ATTRIBUTES.contains(&name.as_str()), name.ends_with("_roles")));
    let (mut kept, mut room) = (Attributes::new(), MAX_TOTAL_BYTES);
    for (name, mut values) in all {
        let count = values.len();
        values.truncate(if kept.len() < MAX_ATTRIBUTES { MAX_VALUES } else { 0 });
        values.retain(|value| {
            let rest = room.checked_sub(value.len() + 3).filter(|_| is_storable(value, MAX_VALUE_BYTES));
            room = rest.unwrap_or(room);
            rest.is_some()
        });
        if values.len() < count {
            let message = format!(
                "some values of {name} are not imported: the limits are {MAX_ATTRIBUTES} attributes, {MAX_VALUES} \
                 values each, one line of {MAX_VALUE_BYTES} bytes per value, and {} KiB in total",
                MAX_TOTAL_BYTES >> 10
            );
            report.add_note(location, message);
            report.facts.truncated.entry(name.clone()).or_insert_with(|| location.to_owned());
        }
        if !values.is_empty() {
            report.facts.record_max_size(&name, values.iter().map(String::as_str));
            room = room.saturating_sub(name.len());
            kept.insert(name, values);
        }
    }
    Some(kept).filter(|kept| !kept.is_empty())
}

//! The attributes of users and groups (RFC 7643). Validation, paths, filters and `/Schemas` all read this table.

use scim_v2::schema_urns;
use serde_json::{Map, Value, json};
use symbolon_core::state::Namespace;

use super::error::{INVALID_SYNTAX, INVALID_VALUE, bad_request};
use crate::middleware::error::ApiError;

/// The maximum number of values of one attribute, except for a group's members.
const MAX_VALUES: usize = 100;
/// The maximum number of members in one list of a request. A group can have more.
const MAX_LISTED_MEMBERS: usize = 50_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DataType {
    Text,
    /// Case-sensitive text.
    Exact,
    Boolean,
    DateTime,
    Binary,
    /// The URL of a resource of this type.
    Reference(&'static str),
    Complex,
}

/// An attribute. A schema is a complex attribute whose name is a URN, so that extensions need no rules of their own.
#[derive(Clone, Copy)]
pub(super) struct Attribute {
    pub(super) name: &'static str,
    pub(super) data_type: DataType,
    pub(super) is_multi_valued: bool,
    pub(super) is_read_only: bool,
    pub(super) children: &'static [Attribute],
}

/// The attributes that lead from a resource to a value, outermost first.
pub(super) type AttributePath = Vec<&'static Attribute>;

pub(super) struct ResourceType {
    pub(super) name: &'static str,
    pub(super) kind: Namespace,
    pub(super) schema: &'static Attribute,
    /// The only required attribute, which is unique within a source.
    pub(super) name_attribute: &'static str,
    /// The attribute that lists memberships. It is not stored with the others.
    pub(super) relation: &'static str,
    pub(super) max_body_bytes: usize,
}

pub(super) const USERS: &ResourceType = &ResourceType {
    name: "User",
    kind: Namespace::Users,
    schema: &complex(schema_urns::USER, USER),
    name_attribute: "userName",
    relation: "groups",
    max_body_bytes: 64 << 10,
};

pub(super) const GROUPS: &ResourceType = &ResourceType {
    name: "Group",
    kind: Namespace::Groups,
    schema: &complex(schema_urns::GROUP, &[ID, EXTERNAL_ID, META, text("displayName"), list("members", MEMBER)]),
    name_attribute: "displayName",
    relation: "members",
    max_body_bytes: 2 << 20,
};

pub(super) const ENTERPRISE: Attribute = complex(
    schema_urns::ENTERPRISE_USER,
    &[
        text("employeeNumber"),
        text("costCenter"),
        text("organization"),
        text("division"),
        text("department"),
        complex("manager", &[EXACT_VALUE, USER_REFERENCE, text("displayName")]),
    ],
);

const USER: &[Attribute] = &[
    ID,
    EXTERNAL_ID,
    META,
    text("userName"),
    complex("name", NAME),
    text("displayName"),
    text("nickName"),
    typed("profileUrl", DataType::Reference("external")),
    text("title"),
    text("userType"),
    text("preferredLanguage"),
    text("locale"),
    text("timezone"),
    typed("active", DataType::Boolean),
    list("emails", LABELED_TEXT),
    list("phoneNumbers", LABELED_TEXT),
    list("ims", LABELED_TEXT),
    list("photos", &labeled(DataType::Reference("external"))),
    list("addresses", ADDRESS),
    read_only(list("groups", &[EXACT_VALUE, typed("$ref", DataType::Reference("Group")), text("display")])),
    list("entitlements", LABELED_TEXT),
    list("roles", LABELED_TEXT),
    list("x509Certificates", &labeled(DataType::Binary)),
    ENTERPRISE,
];

const ID: Attribute = read_only(typed("id", DataType::Exact));
const EXTERNAL_ID: Attribute = typed("externalId", DataType::Exact);
const EXACT_VALUE: Attribute = typed("value", DataType::Exact);
const USER_REFERENCE: Attribute = typed("$ref", DataType::Reference("User"));
const PRIMARY: Attribute = typed("primary", DataType::Boolean);
const LABELED_TEXT: &[Attribute] = &labeled(DataType::Text);
const MEMBER: &[Attribute] = &[EXACT_VALUE, USER_REFERENCE, read_only(text("display")), read_only(text("type"))];
const META: Attribute = read_only(complex(
    "meta",
    &[
        text("resourceType"),
        text("location"),
        typed("created", DataType::DateTime),
        typed("lastModified", DataType::DateTime),
    ],
));
const NAME: &[Attribute] = &[
    text("formatted"),
    text("familyName"),
    text("givenName"),
    text("middleName"),
    text("honorificPrefix"),
    text("honorificSuffix"),
];
const ADDRESS: &[Attribute] = &[
    text("formatted"),
    text("streetAddress"),
    text("locality"),
    text("region"),
    text("postalCode"),
    text("country"),
    text("type"),
    PRIMARY,
];

const fn typed(name: &'static str, data_type: DataType) -> Attribute {
    Attribute { name, data_type, is_multi_valued: false, is_read_only: false, children: &[] }
}

const fn text(name: &'static str) -> Attribute {
    typed(name, DataType::Text)
}

const fn complex(name: &'static str, children: &'static [Attribute]) -> Attribute {
    Attribute { children, ..typed(name, DataType::Complex) }
}

const fn list(name: &'static str, children: &'static [Attribute]) -> Attribute {
    Attribute { is_multi_valued: true, ..complex(name, children) }
}

const fn read_only(attribute: Attribute) -> Attribute {
    Attribute { is_read_only: true, ..attribute }
}

const fn labeled(data_type: DataType) -> [Attribute; 4] {
    [typed("value", data_type), text("display"), text("type"), PRIMARY]
}

impl Attribute {
    pub(super) fn child(&self, name: &str) -> Option<&'static Attribute> {
        self.children.iter().find(|child| child.name.eq_ignore_ascii_case(name))
    }

    pub(super) fn is_schema(&self) -> bool {
        self.name.starts_with("urn:")
    }

    /// Resolves a path without a filter, such as `name.givenName`. An extension's URN is optional, because Entra ID
    /// omits it for `manager`.
    pub(super) fn resolve(&self, path: &str) -> Option<AttributePath> {
        let qualified = path.rsplit_once(':').filter(|(urn, _)| urn.eq_ignore_ascii_case(self.name));
        let path = qualified.map_or(path, |(_, rest)| rest);
        if let Some(child) = self.child(path) {
            return Some(vec![child]);
        }
        let (parent, rest) = match path.split_once('.').and_then(|(name, rest)| Some((self.child(name)?, rest))) {
            Some(found) => found,
            None => (self.children.iter().find(|child| child.is_schema())?, path),
        };
        Some([vec![parent], parent.resolve(rest)?].concat())
    }

    /// Validates a value, and spells its attributes as the schema does. Nulls remain, because they remove values.
    pub(super) fn normalize(&self, value: &Value) -> Result<Value, ApiError> {
        match values_of(value) {
            [] => Ok(Value::Null),
            items if self.is_multi_valued => {
                self.check_values(items)?;
                let items = items.iter().map(|item| self.normalize_one(item)).collect::<Result<Vec<_>, _>>()?;
                Ok(items.into())
            }
            // Entra ID sends a manager as a list.
            [one] if self.data_type == DataType::Complex => self.normalize_one(one),
            _ => self.normalize_one(value),
        }
    }

    /// Like [`Attribute::normalize`], for a single value of any attribute.
    pub(super) fn normalize_one(&self, value: &Value) -> Result<Value, ApiError> {
        let expected = |what| bad_request(INVALID_VALUE, format!("{} must be {what}", self.name));
        match (self.data_type, value) {
            (DataType::Boolean, Value::Bool(_)) => Ok(value.clone()),
            // Entra ID sends "True" and "False".
            (DataType::Boolean, _) => {
                let flag = value.as_str().and_then(|text| text.to_ascii_lowercase().parse().ok());
                flag.map(Value::Bool).ok_or_else(|| expected("true or false"))
            }
            (DataType::Complex, Value::Object(fields)) => self.normalize_fields(fields).map(Value::Object),
            (DataType::Complex, Value::String(_)) if self.child("value").is_some() => Ok(json!({ "value": value })),
            (DataType::Complex, _) => Err(expected("an object")),
            (_, Value::String(_)) => Ok(value.clone()),
            _ => Err(expected("a string")),
        }
    }

    pub(super) fn normalize_fields(&self, fields: &Map<String, Value>) -> Result<Map<String, Value>, ApiError> {
        let mut normalized = Map::new();
        for (name, value) in fields {
            // Some clients label roles and members with `displayName`.
            let alias = || self.child("display").filter(|_| name == "displayName");
            match self.child(name).or_else(alias) {
                // Clients send back what they have read (RFC 7644, section 3.5.1).
                Some(child) if child.is_read_only => {}
                Some(child) => {
                    if normalized.insert(child.name.into(), child.normalize(value)?).is_some() {
                        return Err(bad_request(INVALID_SYNTAX, format!("{name} occurs more than once")));
                    }
                }
                None if value.is_null() || name.eq_ignore_ascii_case("schemas") => {}
                // Okta sends a placeholder even if it does not synchronize passwords.
                None if name.eq_ignore_ascii_case("password") => {}
                None => return Err(unknown_attribute(INVALID_SYNTAX, name)),
            }
        }
        Ok(normalized)
    }

    /// Checks the values of a multi-valued attribute as a whole.
    pub(super) fn check_values(&self, items: &[Value]) -> Result<(), ApiError> {
        let limit = if self.name == GROUPS.relation { MAX_LISTED_MEMBERS } else { MAX_VALUES };
        if items.len() > limit {
            return Err(bad_request(INVALID_VALUE, format!("{} can have at most {limit} values", self.name)));
        }
        if items.iter().filter(|item| item["primary"] == true).count() > 1 {
            return Err(bad_request(INVALID_VALUE, format!("{} can have only one primary value", self.name)));
        }
        Ok(())
    }
}

pub(super) fn unknown_attribute(scim_type: &'static str, name: &str) -> ApiError {
    bad_request(scim_type, format!("the attribute {name:?} is not supported: remove it from the client's mappings"))
}

/// An attribute's values, whether it has none, one or a list.
pub(super) fn values_of(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(items) => items,
        one => std::slice::from_ref(one),
    }
}

/// A field of a request, or null. Names in SCIM are case-insensitive.
pub(super) fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    let mut fields = object.as_object().into_iter().flatten();
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or(&Value::Null, |(_, value)| value)
}

/// Removes nulls and empty containers, which all mean "unassigned". Returns whether anything remains.
pub(super) fn prune(value: &mut Value) -> bool {
    match value {
        Value::Array(items) => {
            items.retain_mut(prune);
            !items.is_empty()
        }
        Value::Object(fields) => {
            fields.retain(|_, value| prune(value));
            !fields.is_empty()
        }
        other => !other.is_null(),
    }
}

//! Claim mappings: the rules of an app or a scope by which claims are computed when a token is issued.

mod escalation;
mod index;

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use self::escalation::IDENTITY_CLAIMS;
use crate::fault::{Invalid, Message};
use crate::state::attributes::{CLIENT_ROLES, REALM_ROLES};
use crate::state::text::{MAX_URI_BYTES, check_scope_token, check_text};
use crate::state::{AppProtocol, Client, TOKEN_CLAIMS, View};

/// The mappings of an app or a scope, by name.
pub(crate) type ClaimMappings = BTreeMap<String, ClaimMapping>;

/// The most mappings of one app.
pub const MAX_CLAIM_MAPPINGS: usize = 128;
const MAX_NAME_BYTES: usize = 64;
/// The longest `claim`, `from` or `prefix`.
const MAX_TEXT_BYTES: usize = 256;
/// The most levels of a nested claim, and of the JSON in its value.
const MAX_DEPTH: usize = 8;

/// In a claim's name, this stands for the client that defines a role.
pub(crate) const CLIENT_PLACEHOLDER: &str = "${client_id}";
/// The protocol claims that [`TOKEN_CLAIMS`] does not list.
#[rustfmt::skip]
const RESERVED_CLAIMS: &[&str] = &[
    "typ", "session_state", "events", "may_act", "cut", "grant", "person", "origin", "authorization_details",
    "active", "token_type", "symbolon_iss", "_claim_names", "_claim_sources",
];

/// A rule that adds a claim or an audience to an app's tokens, or removes a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(deny_unknown_fields)]
pub struct ClaimMapping {
    /// Where the value comes from.
    #[n(0)]
    pub source: ClaimSource,
    /// The claim's name. A dot nests it, unless a backslash precedes the dot.
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<String>,
    /// The name of the property or attribute, or the ID of the client whose roles are sent.
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The constant, or the audience.
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Text that is put before each value.
    #[n(4)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Whether groups are sent as full paths, or as the last segment of their paths. By default, their names are sent.
    #[n(5)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full_path: Option<bool>,
    /// Whether the attribute values of the user and of all their groups are combined.
    #[n(6)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aggregate: Option<bool>,
    /// Whether an unverified email address is sent. By default, only the claim `email` contains one.
    #[n(7)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unverified: Option<bool>,
    /// Whether the claim lists all values, or is the first one. Defaults to true for groups and roles.
    #[n(8)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub multivalued: Option<bool>,
    /// The JSON type of each value.
    #[cbor(n(9), decode_with = "crate::codec::read_optional_variant")]
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub json_type: Option<ClaimType>,
    /// A scope without which the mapping adds nothing.
    #[n(10)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// Where the mapping applies. Defaults to everywhere for a claim, and to access tokens for an audience.
    #[cbor(n(11), decode_with = "crate::codec::read_optional_variant")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub targets: Option<BTreeSet<ClaimTarget>>,
}

/// Where the value of a mapping comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "doc comments would turn the schema's enum into alternatives")]
pub enum ClaimSource {
    // A field of the user's profile.
    #[n(0)]
    Property,
    // An attribute or custom claim.
    #[n(1)]
    Attribute,
    // A fixed value.
    #[n(2)]
    Constant,
    // The groups that the app can see.
    #[n(3)]
    Groups,
    // The realm roles that the app can see.
    #[n(4)]
    RealmRoles,
    // The client roles that the app can see.
    #[n(5)]
    ClientRoles,
    // The app's client ID.
    #[n(6)]
    ClientId,
    // A fixed audience.
    #[n(7)]
    Audience,
    // As audiences, the other clients that define one of the visible roles.
    #[n(8)]
    RoleAudience,
    // Nothing: the claim is removed.
    #[default]
    #[n(9)]
    Omit,
}

/// The JSON type of a mapped value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "each variant is the type of its name")]
pub enum ClaimType {
    #[n(0)]
    Text,
    #[n(1)]
    Number,
    #[n(2)]
    Boolean,
    #[n(3)]
    Json,
}

/// A token or response that contains claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "each variant is the token or response of its name")]
pub enum ClaimTarget {
    #[n(0)]
    IdToken,
    #[n(1)]
    AccessToken,
    #[n(2)]
    Userinfo,
    #[n(3)]
    Introspection,
}

impl ClaimSource {
    /// All sources.
    pub const ALL: &[ClaimSource] = &[
        Self::Attribute,
        Self::Property,
        Self::Constant,
        Self::Groups,
        Self::RealmRoles,
        Self::ClientRoles,
        Self::ClientId,
        Self::Audience,
        Self::RoleAudience,
        Self::Omit,
    ];

    /// Whether a mapping with this source must have the field with this JSON name.
    pub fn requires(self, field: &str) -> bool {
        match field {
            "claim" => !matches!(self, Self::Audience | Self::RoleAudience),
            "from" => matches!(self, Self::Property | Self::Attribute),
            "value" => matches!(self, Self::Constant | Self::Audience),
            _ => false,
        }
    }

    /// Whether a mapping with this source may have the field with this JSON name.
    pub fn accepts(self, field: &str) -> bool {
        match field {
            "from" if self == Self::ClientRoles => true,
            "prefix" | "multivalued" | "type" => self.requires("claim") && self != Self::Omit,
            "full_path" => self == Self::Groups,
            "aggregate" => self == Self::Attribute,
            "unverified" => self == Self::Property,
            "scope" => self != Self::Omit,
            _ => self.requires(field),
        }
    }

    /// The targets that a mapping with this source may have.
    pub fn targets(self) -> &'static [ClaimTarget] {
        use ClaimTarget::{AccessToken, IdToken, Introspection, Userinfo};
        match self {
            Self::Audience => &[IdToken, AccessToken],
            Self::RoleAudience => &[AccessToken],
            _ => &[IdToken, AccessToken, Userinfo, Introspection],
        }
    }
}

impl ClaimType {
    /// A text as a value of this type, if it is one.
    pub(crate) fn parse(self, text: &str) -> Option<Value> {
        match self {
            ClaimType::Text => Some(text.into()),
            ClaimType::Boolean => Some(text.eq_ignore_ascii_case("true").into()),
            ClaimType::Number => {
                text.parse::<i64>().map(Value::from).or_else(|_| text.parse().map(Value::Number)).ok()
            }
            ClaimType::Json => {
                serde_json::from_str(text).ok().filter(|it: &Value| !it.is_null() && json_depth(it) <= MAX_DEPTH)
            }
        }
    }
}

fn json_depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(json_depth).max().unwrap_or(0),
        Value::Object(members) => 1 + members.values().map(json_depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// Whether a top-level claim belongs to the protocol, so that no mapping may set it.
pub(crate) fn is_reserved_claim(claim: &str) -> bool {
    TOKEN_CLAIMS.contains(&claim) || RESERVED_CLAIMS.contains(&claim)
}

impl ClaimMapping {
    /// The values of `from` for the source `property`.
    #[rustfmt::skip]
    pub const PROPERTIES: &[&str] = &[
        "username", "id", "email", "email_verified", "name", "given_name", "family_name", "middle_name", "nickname",
        "profile", "picture", "website", "gender", "birthdate", "zoneinfo", "locale", "updated_at", "phone_number",
        "phone_number_verified", "address",
    ];

    /// Whether the mapping applies to this token or response.
    pub fn applies_to(&self, target: ClaimTarget) -> bool {
        let by_default = self.source.requires("claim") || target == ClaimTarget::AccessToken;
        self.targets.as_ref().map_or(by_default, |targets| targets.contains(&target))
    }

    /// Whether the claim is a list.
    pub(crate) fn is_multivalued(&self) -> bool {
        use ClaimSource::{ClientRoles, Groups, RealmRoles};
        self.multivalued.unwrap_or(matches!(self.source, Groups | RealmRoles | ClientRoles))
    }

    /// The segments of the claim's name, outermost first. An audience has none.
    pub(crate) fn claim_path(&self) -> Vec<String> {
        let mut path: Vec<String> = Vec::new();
        for part in self.claim.iter().flat_map(|claim| claim.split('.')) {
            match path.last_mut().filter(|last| last.ends_with('\\')) {
                Some(last) => {
                    last.pop();
                    last.extend([".", part]);
                }
                None => path.push(part.to_owned()),
            }
        }
        path
    }

    /// The segments before the first placeholder.
    pub(crate) fn path_before_placeholder(&self) -> Vec<String> {
        self.claim_path().into_iter().take_while(|name| !name.contains(CLIENT_PLACEHOLDER)).collect()
    }

    /// Checks that the fields suit the source and are within their bounds.
    ///
    /// # Errors
    /// The first field that is invalid.
    pub fn check(&self) -> Result<(), Invalid> {
        self.check_fields()?;
        self.check_claim()?;
        let from = self.from.as_deref().unwrap_or_default();
        if self.source == ClaimSource::Property && !Self::PROPERTIES.contains(&from) {
            let problem = format!("{from:?} is not a supported value; use one of: {}", Self::PROPERTIES.join(", "));
            return Err(Invalid::new("from", problem));
        }
        if self.source == ClaimSource::Attribute && [REALM_ROLES, CLIENT_ROLES].contains(&from) {
            return Err(Invalid::new("from", "to send roles, use the source realm_roles or client_roles"));
        }
        if self.unverified.is_some() && from != "email" {
            return Err(Invalid::new("unverified", FIELD_NOT_APPLICABLE));
        }
        if let Some((value, json_type)) = self.value.as_ref().zip(self.json_type) {
            let value = format!("{}{value}", self.prefix.as_deref().unwrap_or_default());
            let is_flag = ["true", "false"].iter().any(|flag| value.eq_ignore_ascii_case(flag));
            // `parse` reads any other text as false, so a boolean constant needs its own check.
            if json_type.parse(&value).is_none() || json_type == ClaimType::Boolean && !is_flag {
                return Err(Invalid::new("value", "this value does not have the mapping's type: change one of them"));
            }
        }
        let is_possible = |target: &ClaimTarget| self.source.targets().contains(target);
        if self.targets.as_ref().is_some_and(|targets| targets.is_empty() || !targets.iter().all(is_possible)) {
            return Err(Invalid::new(
                "targets",
                "choose at least one target, and only those that the source supports",
            ));
        }
        self.check_identity_source()
    }

    /// Warnings about settings that are valid, but almost certainly unintended.
    fn warnings(&self, name: &str) -> impl Iterator<Item = Message> + use<> {
        let path = self.claim_path();
        let splits_url = path.split_last().is_some_and(|(_, outer)| outer.iter().any(|it| it.contains("://")));
        let nested = splits_url.then(|| {
            let escaped = path.join(".").replace('.', "\\.");
            Message::new(
                "mapping_splits_url",
                "Mapping {name} nests its claim at each dot of the URL. To send one claim, name it `{claim}`.",
                &[&name, &escaped],
            )
        });
        let single = (self.aggregate == Some(true) && self.multivalued.is_none()).then(|| {
            Message::new(
                "mapping_sends_one_value",
                "Mapping {name} combines values, but sends only the first. To send all, set multivalued=true.",
                &[&name],
            )
        });
        nested.into_iter().chain(single)
    }

    fn check_fields(&self) -> Result<(), Invalid> {
        let texts = [
            ("claim", &self.claim),
            ("from", &self.from),
            ("value", &self.value),
            ("prefix", &self.prefix),
            ("scope", &self.scope),
        ];
        let others = [
            ("full_path", self.full_path.is_some()),
            ("aggregate", self.aggregate.is_some()),
            ("unverified", self.unverified.is_some()),
            ("multivalued", self.multivalued.is_some()),
            ("type", self.json_type.is_some()),
        ];
        let mut all = texts.iter().map(|(field, text)| (*field, text.is_some())).chain(others);
        if let Some((field, _)) = all.find(|(field, is_set)| *is_set && !self.source.accepts(field)) {
            return Err(Invalid::new(field, FIELD_NOT_APPLICABLE));
        }
        for (field, text) in texts {
            let may_be_empty = field == "prefix" || field == "value" && self.source == ClaimSource::Constant;
            if text.as_ref().map_or(self.source.requires(field), |text| text.trim().is_empty() && !may_be_empty) {
                return Err(Invalid::new(field, "the mapping requires a value in this field"));
            }
            let max_bytes = if field == "value" { MAX_URI_BYTES } else { MAX_TEXT_BYTES };
            check_text(field, text.as_deref().unwrap_or_default(), max_bytes)?;
        }
        self.scope.iter().try_for_each(|scope| check_scope_token("scope", scope))
    }

    fn check_claim(&self) -> Result<(), Invalid> {
        let path = self.claim_path();
        if path.len() > MAX_DEPTH || path.iter().any(String::is_empty) {
            return Err(Invalid::new("claim", format!("must consist of 1 to {MAX_DEPTH} names separated by dots")));
        }
        if path.first().is_some_and(|name| is_reserved_claim(name)) {
            return Err(Invalid::new("claim", "this claim name is reserved: choose a different name"));
        }
        if self.source != ClaimSource::ClientRoles && path.iter().any(|name| name.contains(CLIENT_PLACEHOLDER)) {
            return Err(Invalid::new("claim", "only a mapping of client roles can use the client ID placeholder"));
        }
        Ok(())
    }
}

const FIELD_NOT_APPLICABLE: &str = "this field does not apply to the mapping's source: omit it";

/// Checks the mappings of an app.
pub(super) fn check_app_mappings(mappings: &ClaimMappings) -> Result<(), Invalid> {
    check_mappings(mappings, ClaimMapping::check)
}

/// Checks the number and the names of the mappings, and each of them with `check`.
pub(super) fn check_mappings(
    mappings: &ClaimMappings,
    check: fn(&ClaimMapping) -> Result<(), Invalid>,
) -> Result<(), Invalid> {
    if mappings.len() > MAX_CLAIM_MAPPINGS {
        return Err(Invalid::new("claim_mappings", format!("must contain at most {MAX_CLAIM_MAPPINGS} entries")));
    }
    for (name, mapping) in mappings {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !name.bytes().all(is_plain) {
            let problem =
                format!("a mapping's name must have 1 to {MAX_NAME_BYTES} letters, digits, hyphens or underscores");
            return Err(Invalid::new("claim_mappings", problem));
        }
        check(mapping).map_err(|it| Invalid { field: format!("claim_mappings.{name}.{}", it.field).into(), ..it })?;
    }
    Ok(())
}

pub(super) fn mapping_warnings(mappings: &ClaimMappings) -> Vec<Message> {
    mappings.iter().flat_map(|(name, mapping)| mapping.warnings(name)).collect()
}

impl Client {
    /// Whether the app receives the claims that its granted scopes map.
    pub fn receives_scope_claims(&self) -> bool {
        self.is_self_registered != Some(true) && self.mapped_claims_only != Some(true)
    }

    /// Whether the app has claim mappings, or another setting that changes how its claims are mapped.
    pub(crate) fn maps_claims(&self) -> bool {
        !self.claim_mappings.is_empty()
            || self.mapped_claims_only == Some(true)
            || self.keycloak_scope_roles.is_some()
            || !self.keycloak_unlisted_scopes.is_empty()
            || self.service_subject.is_some()
    }

    /// Warnings about claim mappings that are valid, but almost certainly unintended.
    pub fn mapping_warnings(&self) -> Vec<Message> {
        mapping_warnings(&self.claim_mappings)
    }

    /// Whether mappings replace or remove the default value of a top-level claim in this target.
    pub(crate) fn replaces_claim(&self, claim: &str, target: ClaimTarget) -> bool {
        let mut mappings = self.claim_mappings.values();
        self.mapped_claims_only == Some(true)
            || mappings
                .any(|it| it.claim_path() == [claim] && (it.source != ClaimSource::Omit || it.applies_to(target)))
    }
}

impl View {
    /// The app's `service_subject`, unless a user has or had it. An import can give it to a user at any time.
    pub(crate) fn service_subject<'a>(&self, app: &'a Client) -> Option<&'a str> {
        app.service_subject.as_deref().filter(|subject| self.subject_ownership(subject).is_none())
    }

    /// Whether a mapping may add this audience. Grants depend on the MCP servers in an app's `audience` field, so a
    /// mapping must not name one.
    pub(crate) fn is_mappable_audience(&self, audience: &str) -> bool {
        audience != self.config.issuer
            && self.mcp_servers_at(audience).is_empty()
            && self.app_using(AppProtocol::Mcp, audience).is_none()
    }

    /// Checks the rules for an app's mappings that depend on the cluster. `known` is the stored app.
    pub(crate) fn check_mappings_of(&self, app: &Client, known: Option<&Client>) -> Result<(), Invalid> {
        if app.is_self_registered == Some(true) && (app.maps_claims() || app.service_attributes.is_some()) {
            return Err(Invalid::new("claim_mappings", "this setting is not available to self-registered apps"));
        }
        for (name, mapping) in app.claim_mappings.iter().filter(|(_, it)| it.source == ClaimSource::Audience) {
            // Only new or changed mappings are checked, so that an MCP server added later does not block unrelated
            // edits.
            let is_new = known.and_then(|known| known.claim_mappings.get(name)) != Some(mapping);
            if is_new && !mapping.value.iter().all(|audience| self.is_mappable_audience(audience)) {
                let problem = "a mapping cannot add the issuer or an MCP server: use the app's audience setting";
                return Err(Invalid::new(format!("claim_mappings.{name}.value"), problem));
            }
        }
        let is_new_subject =
            app.service_subject.is_some() && known.is_none_or(|it| it.service_subject != app.service_subject);
        if is_new_subject && self.service_subject(app).is_none() {
            let problem = "a user has or had this subject identifier: choose a different one";
            return Err(Invalid::new("service_subject", problem));
        }
        Ok(())
    }
}

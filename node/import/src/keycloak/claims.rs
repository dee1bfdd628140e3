//! Builds the custom claims of a user or a group.

use serde_json::{Map, Value};

use super::Report;
use super::mappers::{ClaimSource, Mappings};
use super::roles::EffectiveRoles;

/// The node's limits for one claim.
const MAX_VALUES: usize = 64;
const MAX_VALUE_BYTES: usize = 1024;

/// A user or a group, as the source of claims.
pub struct Owner<'a> {
    pub location: &'a str,
    pub roles: &'a EffectiveRoles<'a>,
    /// The values of an attribute.
    pub attribute: &'a dyn Fn(&str) -> Vec<String>,
    /// A group's name and full path.
    pub group: Option<(&'a str, &'a str)>,
}

impl Owner<'_> {
    /// Adds the field `claims` to a profile, unless there are none.
    pub fn add_claims(&self, profile: &mut Map<String, Value>, mappings: &Mappings<'_>, report: &mut Report) {
        let mut claims = Map::new();
        let roles = self.roles.roles.iter().filter_map(|(client, role)| Some(((*client)?, *role)));
        let client_roles = roles.map(|(client, role)| format!("{client}:{role}")).collect();
        for (claim, values) in [("realm_roles", self.roles_of(None, "")), ("client_roles", client_roles)] {
            claims.extend(self.list(claim, values, report).map(|values| (claim.to_owned(), values.into())));
        }
        for (claim, source) in &mappings.claims {
            let values = match source {
                ClaimSource::Attribute { name, .. } => (self.attribute)(name),
                ClaimSource::Roles { client, prefix } => self.roles_of(*client, prefix),
                ClaimSource::Groups { full_path } => {
                    Vec::from_iter(self.group.map(|(name, path)| if *full_path { path } else { name }.to_owned()))
                }
            };
            let value = self.list(claim, values, report).and_then(|values| match source {
                ClaimSource::Attribute { is_list: false, json_type, .. } => Some(typed(values.first()?, json_type)),
                _ => Some(values.into()),
            });
            claims.extend(value.map(|value| (claim.clone(), value)));
        }
        if !claims.is_empty() {
            profile.insert("claims".into(), claims.into());
        }
    }

    fn roles_of(&self, client: Option<&str>, prefix: &str) -> Vec<String> {
        let roles = self.roles.roles.iter().filter(|(owner, _)| *owner == client);
        roles.map(|(_, role)| format!("{prefix}{role}")).collect()
    }

    /// The values that fit in a claim, if there are any.
    fn list(&self, claim: &str, mut values: Vec<String>, report: &mut Report) -> Option<Vec<String>> {
        let count = values.len();
        values.retain(|value| value.len() <= MAX_VALUE_BYTES && !value.contains(char::is_control));
        values.truncate(MAX_VALUES);
        if values.len() < count {
            let message = format!(
                "some values of the claim {claim} are not imported: a claim has at most {MAX_VALUES} values, each one \
                 line of up to {MAX_VALUE_BYTES} bytes"
            );
            report.note(self.location, message);
        }
        Some(values).filter(|values| !values.is_empty())
    }
}

fn typed(text: &str, json_type: &str) -> Value {
    match json_type {
        "boolean" => text.eq_ignore_ascii_case("true").into(),
        "int" | "long" => text.parse::<i64>().map_or_else(|_| text.into(), Value::from),
        _ => text.into(),
    }
}

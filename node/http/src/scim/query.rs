//! Finds, pages and renders resources (RFC 7644, sections 3.4 and 3.9).

use std::collections::BTreeSet;
use std::sync::Arc;

use hyper::Uri;
use scim_v2::schema_urns;
use serde_json::{Value, json};
use symbolon_base::formats::date::{iso_date, time_of_day};
use symbolon_core::admin::scim::{ScimLookup, ScimResource};
use symbolon_core::state::{Namespace, View};
use symbolon_core::time::Wall;

use super::error::{INVALID_VALUE, bad_request};
use super::filter::Condition;
use super::schema::{Attribute, AttributePath, ENTERPRISE, GROUPS, ResourceType, USERS, field, prune, values_of};
use super::url_of;
use crate::middleware::error::ApiError;

const DEFAULT_PAGE_SIZE: usize = 100;
pub(super) const MAX_PAGE_SIZE: usize = 1000;
/// The maximum number of names in `attributes` or `excludedAttributes`.
const MAX_SELECTED: usize = 100;
/// A scan lets other tasks run after this many resources.
const SCAN_BATCH: usize = 32;

/// The parameters of a query string or a search request. Unknown ones are ignored (RFC 7644, section 3.4.2), such as
/// Entra ID's `aadOptscim062020`.
pub(super) struct Query {
    pub(super) filter: Option<String>,
    /// Starts at 1.
    start_index: usize,
    count: usize,
    attributes: Vec<String>,
    excluded: Vec<String>,
}

impl Query {
    pub(super) fn from_uri(uri: &Uri) -> Result<Query, ApiError> {
        let mut fields = serde_json::Map::new();
        for (name, value) in url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
            if let Value::Array(values) = fields.entry(name.to_lowercase()).or_insert_with(|| json!([])) {
                values.push(value.into());
            }
        }
        Query::from_json(&fields.into())
    }

    pub(super) fn from_json(request: &Value) -> Result<Query, ApiError> {
        let invalid = |name: &str, problem: &str| bad_request(INVALID_VALUE, format!("{name} {problem}"));
        let single = |name: &str| match values_of(field(request, name)) {
            [] => Ok(None),
            [one] => Ok(Some(one.as_str().map_or_else(|| one.to_string(), str::to_owned))),
            _ => Err(invalid(name, "occurs more than once")),
        };
        let number = |name: &str, default: usize| match single(name)?.map(|text| text.parse::<i64>()) {
            None => Ok(default),
            Some(Ok(number)) => Ok(usize::try_from(number.max(0)).unwrap_or(usize::MAX)),
            Some(Err(_)) => Err(invalid(name, "must be an integer")),
        };
        let names = |name: &str| {
            let lists: Option<Vec<&str>> = values_of(field(request, name)).iter().map(Value::as_str).collect();
            let names = lists.iter().flatten().flat_map(|list| list.split(',')).map(str::trim);
            let names: Vec<String> =
                names.filter(|name| !name.is_empty()).take(MAX_SELECTED + 1).map(str::to_owned).collect();
            match lists.is_some() && names.len() <= MAX_SELECTED {
                true => Ok(names),
                false => Err(invalid(name, &format!("must list at most {MAX_SELECTED} names"))),
            }
        };
        if single("sortBy")?.is_some() {
            return Err(invalid("sortBy", "is not supported: results are ordered by ID"));
        }
        Ok(Query {
            filter: single("filter")?,
            start_index: number("startIndex", 1)?.max(1),
            count: number("count", DEFAULT_PAGE_SIZE)?.min(MAX_PAGE_SIZE),
            attributes: names("attributes")?,
            excluded: names("excludedAttributes")?,
        })
    }

    pub(super) fn selects_attributes(&self) -> bool {
        !self.attributes.is_empty() || !self.excluded.is_empty()
    }
}

/// A source's resources of one type, in one view.
pub(super) struct Resources<'a> {
    pub(super) view: Arc<View>,
    pub(super) source: &'a str,
    pub(super) resource_type: &'static ResourceType,
}

/// One page of the matching resources, as a serialized list response.
pub(super) async fn search(sets: &[Resources<'_>], query: &Query) -> Result<String, ApiError> {
    let schemas: Vec<&Attribute> = sets.iter().map(|set| set.resource_type.schema).collect();
    let filter = query.filter.as_deref().map(|text| Condition::parse(text, &schemas)).transpose()?;
    let (mut total, mut page) = (0, Vec::new());
    for set in sets {
        let indexed = filter.as_ref().and_then(|filter| set.candidates(filter));
        let ids: Vec<&str> = match &indexed {
            Some(ids) => ids.iter().map(String::as_str).collect(),
            None => set.view.scim_ids(set.source, set.resource_type.kind),
        };
        for (position, id) in ids.into_iter().enumerate() {
            if let Some(filter) = &filter {
                if position % SCAN_BATCH == SCAN_BATCH - 1 {
                    tokio::task::yield_now().await;
                }
                if !set.matches(id, filter) {
                    continue;
                }
            }
            total += 1;
            if total >= query.start_index && page.len() < query.count {
                // Text needs far less memory than the tree of a large group.
                page.extend(set.get(id).map(|resource| set.render(&resource, query).to_string()));
                tokio::task::yield_now().await;
            }
        }
    }
    Ok(list_response(&page, total, query.start_index))
}

/// Wraps serialized resources in a list response.
pub(super) fn list_response(page: &[String], total: usize, start_index: usize) -> String {
    let counts = format!(r#""totalResults":{total},"startIndex":{start_index},"itemsPerPage":{}"#, page.len());
    format!(r#"{{"schemas":["{}"],{counts},"Resources":[{}]}}"#, schema_urns::LIST_RESPONSE, page.join(","))
}

impl Resources<'_> {
    fn get(&self, id: &str) -> Option<ScimResource> {
        self.view.scim_resource(self.source, self.resource_type.kind, id)
    }

    /// IDs that include every match, if an index can supply them.
    fn candidates(&self, filter: &Condition) -> Option<BTreeSet<String>> {
        let indexes: [(&[&str], ScimLookup); 4] = [
            (&["id"], ScimLookup::Id),
            (&[self.resource_type.name_attribute], ScimLookup::Name),
            (&["externalId"], ScimLookup::ExternalId),
            (&["emails", "value"], ScimLookup::Email),
        ];
        let (values, by) = indexes.into_iter().find_map(|(path, by)| Some((filter.required_values(path)?, by)))?;
        let find = |value: &str| self.view.scim_find(self.source, self.resource_type.kind, by, value);
        Some(values.into_iter().filter_map(Value::as_str).flat_map(find).map(|resource| resource.id).collect())
    }

    fn matches(&self, id: &str, filter: &Condition) -> bool {
        let Some(resource) = self.get(id) else { return false };
        let (mut document, relation) = (self.document(&resource), self.resource_type.relation);
        document[relation] = match filter.relevant_values(relation) {
            Some(ids) if ids.is_empty() => Value::Null,
            // Entra ID asks whether a user is in a group, which must not cost as much as listing the group.
            Some(ids) if self.resource_type.kind == Namespace::Groups => {
                ids.into_iter().filter_map(|user| self.member(id, user.as_str()?)).collect()
            }
            _ => self.memberships(&resource),
        };
        filter.matches(&document)
    }

    fn member(&self, group_id: &str, user_id: &str) -> Option<Value> {
        let user = self.view.scim_resource(self.source, Namespace::Users, user_id)?;
        let is_member = self.view.scim_groups_of(self.source, &user.key).iter().any(|(id, _)| id == group_id);
        let name = user.attributes.get(USERS.name_attribute)?.as_str()?;
        is_member.then(|| self.reference(USERS, user_id, name))
    }

    fn memberships(&self, resource: &ScimResource) -> Value {
        let (other, related) = match self.resource_type.kind {
            Namespace::Users => (GROUPS, self.view.scim_groups_of(self.source, &resource.key)),
            Namespace::Groups => (USERS, self.view.scim_members(self.source, &resource.key)),
        };
        related.iter().map(|(id, name)| self.reference(other, id, name)).collect()
    }

    fn reference(&self, to: &ResourceType, id: &str, name: &str) -> Value {
        let mut reference = json!({ "value": id, "display": name, "$ref": url_of(&self.view, to.name, id) });
        if to.kind == Namespace::Users {
            reference["type"] = to.name.into();
        }
        reference
    }

    /// A resource without its memberships.
    fn document(&self, resource: &ScimResource) -> Value {
        let timestamp = |at: Wall| format!("{}T{}.{:03}Z", iso_date(at), time_of_day(at), at.0 % 1000);
        let mut document = Value::Object(resource.attributes.clone());
        if self.resource_type.kind == Namespace::Users && !document.get("active").is_some_and(Value::is_null) {
            document["active"] = resource.active.into();
        }
        document["id"] = resource.id.as_str().into();
        document["meta"] = json!({
            "resourceType": self.resource_type.name,
            "location": url_of(&self.view, self.resource_type.name, &resource.id),
            "created": timestamp(resource.created),
            "lastModified": timestamp(resource.modified),
        });
        document
    }

    /// A resource with the attributes that the query selects. Unknown names select nothing.
    pub(super) fn render(&self, resource: &ScimResource, query: &Query) -> Value {
        let &ResourceType { schema, relation, .. } = self.resource_type;
        let [included, excluded] = [&query.attributes, &query.excluded]
            .map(|names| names.iter().filter_map(|name| schema.resolve(name)).collect::<Vec<AttributePath>>());
        let has_relation = (query.attributes.is_empty() || included.iter().any(|path| path[0].name == relation))
            && !excluded.iter().any(|path| path.len() == 1 && path[0].name == relation);
        let mut document = self.document(resource);
        if has_relation {
            document[relation] = self.memberships(resource);
        }
        for (paths, keeps, names) in [(included, true, &query.attributes), (excluded, false, &query.excluded)] {
            if !names.is_empty() {
                select(&mut document, &Vec::from_iter(paths.iter().map(Vec::as_slice)), keeps);
            }
        }
        prune(&mut document);
        // Okta's and Entra ID's examples show an empty list, which clients may rely on.
        if has_relation && document.get(relation).is_none() {
            document[relation] = json!([]);
        }
        let extension = document.get(ENTERPRISE.name).map(|_| ENTERPRISE.name);
        document["schemas"] = [schema.name].into_iter().chain(extension).collect();
        document["id"] = resource.id.as_str().into();
        document
    }
}

/// Keeps only the values at these paths, or only the others.
fn select(value: &mut Value, paths: &[&[&Attribute]], keeps: bool) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| select(item, paths, keeps)),
        Value::Object(fields) => fields.retain(|name, value| {
            let below = Vec::from_iter(paths.iter().filter(|path| path[0].name == name).map(|path| &path[1..]));
            if below.is_empty() || below.iter().any(|rest| rest.is_empty()) {
                return keeps != below.is_empty();
            }
            select(value, &below, keeps);
            true
        }),
        _ => {}
    }
}

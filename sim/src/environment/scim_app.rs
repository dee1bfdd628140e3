//! A SCIM 2.0 server in memory, with the restrictions of AWS Identity Center: filters have only `eq` and `and`, a user
//! has both name parts and at most one email address, groups are read without their members, and a request adds or
//! removes at most 100 members and never replaces them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use symbolon_core::delivery::{OutboundRequest, OutboundResponse};

pub(crate) const SCIM_TOKEN: &str = "scim-token";
const MAX_MEMBER_CHANGES: usize = 100;
const MAX_PAGE_SIZE: usize = 100;

/// A status and a body, or an error's status and description.
type Reply<T = (u16, Value)> = Result<T, (u16, &'static str)>;
const NOT_FOUND: (u16, &str) = (404, "no such resource");

pub(crate) struct ScimApp {
    pub users: Resources,
    pub groups: Resources,
    /// Pairs of a group's ID and a user's ID.
    pub members: BTreeSet<(String, String)>,
    pub page_size: usize,
    /// Whether lists have cursors (RFC 9865), and ignore `startIndex`.
    pub has_cursors: bool,
}

#[derive(Default)]
pub(crate) struct Resources {
    pub by_id: BTreeMap<String, Value>,
    /// The attribute that must be unique.
    name: &'static str,
    /// Each searchable attribute, its value in lower case, and the resource's ID.
    index: BTreeSet<(String, String, String)>,
    created: usize,
}

impl Default for ScimApp {
    fn default() -> ScimApp {
        let [users, groups] = ["userName", "displayName"].map(|name| Resources { name, ..Resources::default() });
        ScimApp { users, groups, members: BTreeSet::new(), page_size: MAX_PAGE_SIZE, has_cursors: false }
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn header<'a>(request: &'a OutboundRequest, name: &str) -> &'a str {
    request.headers.iter().find(|it| it.0 == name).map_or("", |it| &it.1)
}

fn require(is_valid: bool, problem: &'static str) -> Reply<()> {
    if is_valid { Ok(()) } else { Err((400, problem)) }
}

impl Resources {
    pub fn find(&self, attribute: &str, value: &str) -> Vec<&Value> {
        let first = (attribute.to_owned(), value.to_lowercase(), String::new());
        let keys = self.index.range(first.clone()..).take_while(|it| it.0 == first.0 && it.1 == first.1);
        keys.map(|it| &self.by_id[&it.2]).collect()
    }

    pub fn create(&mut self, mut resource: Value) -> Reply {
        require(resource.is_object() && resource["members"].is_null(), "the resource is invalid")?;
        self.created += 1;
        resource["id"] = json!(format!("{:07}", self.created));
        self.store(resource.clone()).map(|()| (201, resource))
    }

    fn store(&mut self, resource: Value) -> Reply<()> {
        let (id, name) = (text(&resource["id"]).to_owned(), text(&resource[self.name]));
        let has_parts = ["givenName", "familyName"].iter().all(|part| !text(&resource["name"][part]).is_empty());
        require(!name.is_empty() && (self.name != "userName" || has_parts), "a name is missing")?;
        require(resource["emails"][1].is_null(), "a user has only one email address")?;
        if self.find(self.name, name).iter().any(|other| other["id"] != id) {
            return Err((409, "the name is in use"));
        }
        for attribute in ["id", "externalId", self.name] {
            let key = |it: &Value| (attribute.to_owned(), text(&it[attribute]).to_lowercase(), id.clone());
            if let Some(former) = self.by_id.get(&id) {
                self.index.remove(&key(former));
            }
            self.index.insert(key(&resource));
        }
        self.by_id.insert(id, resource);
        Ok(())
    }
}

impl ScimApp {
    /// Serves the endpoints below `/v2/`.
    pub fn respond(&mut self, request: &OutboundRequest) -> OutboundResponse {
        let (status, body) = self.route(request).unwrap_or_else(|(status, detail)| {
            let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
            (status, json!({ "schemas": schemas, "status": status.to_string(), "detail": detail }))
        });
        let body = if status == 204 { Vec::new() } else { body.to_string().into_bytes() };
        OutboundResponse { status, retry_after: None, body }
    }

    fn route(&mut self, request: &OutboundRequest) -> Reply {
        if header(request, "authorization").strip_prefix("Bearer ") != Some(SCIM_TOKEN) {
            return Err((401, "the token is invalid"));
        }
        let (_, target) = request.url.split_once("/v2/").ok_or(NOT_FOUND)?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let (endpoint, id) = path.split_once('/').unwrap_or((path, ""));
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let (resources, is_group) = match endpoint {
            "Users" => (&mut self.users, false),
            "Groups" => (&mut self.groups, true),
            "ServiceProviderConfig" => return Ok((200, json!({ "patch": { "supported": true } }))),
            _ => return Err(NOT_FOUND),
        };
        match (request.method, id) {
            ("GET", "") => self.list(is_group, &serde_urlencoded::from_str(query).unwrap_or_default()),
            ("POST", "") => resources.create(body),
            ("GET", _) => Ok((200, resources.by_id.get(id).ok_or(NOT_FOUND)?.clone())),
            ("PATCH", _) => self.patch(is_group, id, &body["Operations"]),
            _ => Err((400, "the method is not supported")),
        }
    }

    fn list(&self, is_group: bool, query: &BTreeMap<String, String>) -> Reply {
        let resources = if is_group { &self.groups } else { &self.users };
        let mut terms = Vec::new();
        for term in query.get("filter").into_iter().flat_map(|filter| filter.split(" and ")) {
            let (attribute, value) = term.split_once(" eq ").unwrap_or_default();
            terms.push((attribute, serde_json::from_str::<String>(value).or(Err((400, "the filter is invalid")))?));
        }
        let found = match &terms[..] {
            [] => resources.by_id.values().collect(),
            [(name, value)] if ["externalId", resources.name].contains(name) => resources.find(name, value),
            [("members.value", user)] if is_group => {
                let is_member = |group: &&Value| self.members.contains(&(text(&group["id"]).into(), user.clone()));
                resources.by_id.values().filter(is_member).collect()
            }
            _ => return Err((400, "the filter is not supported")),
        };
        let number = |name: &str| query.get(name).and_then(|it| it.parse::<usize>().ok());
        let start = number(if self.has_cursors { "cursor" } else { "startIndex" }).unwrap_or(1).max(1);
        let count = number("count").unwrap_or(MAX_PAGE_SIZE).min(self.page_size);
        let page = Vec::from_iter(found.iter().skip(start - 1).take(count));
        let schemas = ["urn:ietf:params:scim:api:messages:2.0:ListResponse"];
        let mut list = json!({ "schemas": schemas, "totalResults": found.len(), "itemsPerPage": page.len() });
        list["Resources"] = json!(page);
        if !self.has_cursors {
            list["startIndex"] = json!(start);
        } else if start + count <= found.len() {
            list["nextCursor"] = json!((start + count).to_string());
        }
        Ok((200, list))
    }

    /// Applies all operations or none.
    fn patch(&mut self, is_group: bool, id: &str, operations: &Value) -> Reply {
        let resources = if is_group { &self.groups } else { &self.users };
        let (mut resource, mut members) = (resources.by_id.get(id).ok_or(NOT_FOUND)?.clone(), Vec::new());
        for operation in operations.as_array().ok_or((400, "the operations are missing"))? {
            let (op, path, value) = (text(&operation["op"]), text(&operation["path"]), &operation["value"]);
            require(["add", "remove", "replace"].contains(&op) && !path.is_empty(), "the operation is invalid")?;
            require(!path.contains('['), "filtered paths are not supported")?;
            if path == "members" {
                require(is_group && op != "replace" && !value[0].is_null(), "members cannot be replaced")?;
                members.extend(value.as_array().into_iter().flatten().map(|it| (text(&it["value"]), op == "add")));
            } else {
                *path.split('.').fold(&mut resource, |it, key| &mut it[key]) = value.clone();
            }
        }
        require(members.len() <= MAX_MEMBER_CHANGES, "too many members")?;
        require(members.iter().all(|(user, _)| self.users.by_id.contains_key(*user)), "a member does not exist")?;
        let resources = if is_group { &mut self.groups } else { &mut self.users };
        resources.store(resource.clone())?;
        for (user, is_added) in members {
            let pair = (id.to_owned(), user.to_owned());
            _ = if is_added { self.members.insert(pair) } else { self.members.remove(&pair) };
        }
        Ok((if is_group { 204 } else { 200 }, resource))
    }
}

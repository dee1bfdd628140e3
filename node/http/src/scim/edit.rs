//! Turns the bodies of POST, PUT and PATCH requests into input for the core (RFC 7644, sections 3.3 and 3.5). A PATCH
//! is parsed beforehand, and applied to a copy of the resource at commit, so a failure changes nothing. The
//! restrictions in a refused request are read separately.

use scim_v2::filter::{CompareOp, PatchPath};
use serde_json::{Map, Value, json};
use symbolon_core::admin::scim::{MemberEdit, ScimInput, ScimResource};

use super::error::{INVALID_FILTER, INVALID_PATH, INVALID_SYNTAX, INVALID_VALUE, MUTABILITY, NO_TARGET, bad_request};
use super::filter::{Condition, MAX_FILTER_BYTES};
use super::schema::{Attribute, AttributePath, GROUPS, ResourceType, field, prune, unknown_attribute, values_of};
use crate::middleware::error::ApiError;

/// The maximum number of operations in a PATCH. Entra ID may send one for each member.
pub(super) const MAX_OPERATIONS: usize = 1000;
/// How many of them may change attributes other than `members`. The replica waits while they are applied.
const MAX_ATTRIBUTE_OPERATIONS: usize = 100;
/// The maximum size of a resource between two operations. The core has a lower limit for the result.
const MAX_INTERMEDIATE_BYTES: usize = 32 << 10;

/// Reads a complete resource.
pub(super) fn parse_resource(resource_type: &ResourceType, body: &Value) -> Result<ScimInput, ApiError> {
    let mut resource = resource_type.schema.normalize_one(body)?;
    let add = member_ids(&resource[GROUPS.relation].take())?.into_iter().collect();
    let members = MemberEdit { replace: resource_type.kind == GROUPS.kind, add, ..MemberEdit::default() };
    Ok(to_input(resource, members))
}

fn to_input(mut resource: Value, members: MemberEdit) -> ScimInput {
    let active = resource["active"].take().as_bool();
    prune(&mut resource);
    ScimInput { attributes: resource.as_object_mut().map(std::mem::take).unwrap_or_default(), active, members }
}

fn member_ids(members: &Value) -> Result<Vec<String>, ApiError> {
    let ids = values_of(members).iter().map(|member| member["value"].as_str().map(str::to_owned));
    ids.collect::<Option<_>>().ok_or_else(|| bad_request(INVALID_VALUE, "each member needs a user's ID as its value"))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Add,
    Replace,
    Remove,
}

struct Operation {
    action: Action,
    path: AttributePath,
    /// Selects among the values of the path's first attribute.
    filter: Option<Condition>,
    /// Null for a removal, unless it lists the values to remove.
    value: Value,
}

/// A validated PATCH request.
#[derive(Default)]
pub(super) struct Patch {
    operations: Vec<Operation>,
    members: MemberEdit,
}

impl Patch {
    pub(super) async fn parse(resource_type: &ResourceType, id: &str, body: &Value) -> Result<Patch, ApiError> {
        let too_many =
            |limit| ApiError::new(413, "too_large", format!("send at most {limit} such operations at once"));
        let operations = split_operations(id, body)?;
        if operations.len() > MAX_OPERATIONS {
            return Err(too_many(MAX_OPERATIONS));
        }
        let mut patch = Patch::default();
        for (action, path, value) in operations {
            match Operation::parse(resource_type, action, path, value)? {
                operation if operation.path[0].name == GROUPS.relation => {
                    operation.edit_members(&mut patch.members)?
                }
                _ if patch.operations.len() == MAX_ATTRIBUTE_OPERATIONS => {
                    return Err(too_many(MAX_ATTRIBUTE_OPERATIONS));
                }
                operation => patch.operations.push(operation),
            }
            tokio::task::yield_now().await;
        }
        Ok(patch)
    }

    pub(super) fn apply(&self, current: &ScimResource) -> Result<ScimInput, ApiError> {
        let mut resource = Value::Object(current.attributes.clone());
        for operation in &self.operations {
            operation.apply(&mut resource)?;
            if resource.to_string().len() > MAX_INTERMEDIATE_BYTES {
                return Err(bad_request(INVALID_VALUE, "the resource is too large: send fewer attributes"));
            }
        }
        // Removing `active` must not enable a user. A stored null only hides it until the source sets it again.
        let hides_active = resource.get("active").is_some_and(Value::is_null);
        let mut input = to_input(resource, self.members.clone());
        input.attributes.extend(hides_active.then(|| ("active".to_owned(), Value::Null)));
        Ok(input)
    }
}

/// The action, path and value of each operation. One without a path counts as one for each key of its value, because
/// Entra ID uses paths as keys.
fn split_operations<'a>(id: &str, body: &'a Value) -> Result<Vec<(Action, &'a str, &'a Value)>, ApiError> {
    let listed = field(body, "Operations").as_array().filter(|all| !all.is_empty());
    let listed = listed.ok_or_else(|| bad_request(INVALID_SYNTAX, "Operations must list at least one operation"))?;
    Ok(listed.iter().map(|operation| split_operation(id, operation)).collect::<Result<Vec<_>, _>>()?.concat())
}

fn split_operation<'a>(id: &str, operation: &'a Value) -> Result<Vec<(Action, &'a str, &'a Value)>, ApiError> {
    let malformed = |detail: &str| bad_request(INVALID_SYNTAX, detail);
    let action = match field(operation, "op").as_str().map(str::to_ascii_lowercase).as_deref() {
        Some("add") => Action::Add,
        Some("replace") => Action::Replace,
        Some("remove") => Action::Remove,
        _ => return Err(malformed("op must be add, replace or remove")),
    };
    // A misspelled or missing `value` would otherwise remove every value.
    let keys = Vec::from_iter(operation.as_object().into_iter().flat_map(Map::keys).map(|key| key.to_lowercase()));
    let has_other_keys = keys.iter().any(|key| key != "op" && key != "path");
    if !keys.iter().any(|key| key == "value") && (action != Action::Remove || has_other_keys) {
        return Err(bad_request(INVALID_VALUE, "the operation has no value"));
    }
    match (field(operation, "path"), field(operation, "value")) {
        (Value::String(path), value) => Ok(vec![(action, path.as_str(), value)]),
        (Value::Null, _) if action == Action::Remove => Err(bad_request(NO_TARGET, "remove requires a path")),
        (Value::Null, Value::Object(fields)) => {
            // Okta repeats the ID when it renames a group.
            let changes = fields.iter().filter(|&(key, value)| key != "schemas" && (key != "id" || value != id));
            Ok(changes.map(|(key, value)| (action, key.as_str(), value)).collect())
        }
        _ => Err(malformed("an operation requires a path, or an object as its value")),
    }
}

/// The net restriction in a PUT, even an invalid one: an empty edit if it deactivates a user, or a group's members.
pub(super) fn restriction_in_put(resource_type: &ResourceType, body: &Value) -> Option<MemberEdit> {
    let name = if resource_type.kind == GROUPS.kind { GROUPS.relation } else { "active" };
    // Omitting `members` removes all of them, but in an invalid body the name may only be misspelled.
    let input = parse_resource(resource_type, body).ok().or_else(|| {
        let value = Some(field(body, name)).filter(|value| !value.is_null())?;
        parse_resource(resource_type, &json!({ name: value })).ok()
    })?;
    (input.members.replace || input.active == Some(false)).then_some(input.members)
}

/// Like [`restriction_in_put`], for the valid operations of a PATCH.
pub(super) async fn restriction_in_patch(resource_type: &ResourceType, id: &str, body: &Value) -> Option<MemberEdit> {
    let (mut members, mut deactivates) = (MemberEdit::default(), false);
    let valid =
        values_of(field(body, "Operations")).iter().filter_map(|operation| split_operation(id, operation).ok());
    for (action, path, value) in Vec::from_iter(valid.flatten()) {
        let applied = Operation::parse(resource_type, action, path, value).and_then(|operation| {
            match operation.path[0].name {
                "active" => deactivates = operation.value.as_bool().map_or(deactivates, |active| !active),
                name if name == GROUPS.relation => operation.edit_members(&mut members)?,
                _ => {}
            }
            Ok(())
        });
        // An unreadable addition may name members who were meant to stay.
        if applied.is_err() && action != Action::Remove && path.to_ascii_lowercase().contains(GROUPS.relation) {
            members.replace = false;
        }
        tokio::task::yield_now().await;
    }
    (deactivates || members.replace || !members.remove.is_empty()).then_some(members)
}

/// The last value that a PUT or a PATCH gives `active`, even if the value or the request is invalid.
pub(super) fn stated_active(body: &Value) -> Option<&Value> {
    let in_operations = values_of(field(body, "Operations")).iter().filter_map(|operation| {
        let value = field(operation, "value");
        match field(operation, "path").as_str() {
            // The path may begin with the schema's URN.
            Some(path) => path.rsplit(':').next()?.eq_ignore_ascii_case("active").then_some(value),
            None => Some(field(value, "active")),
        }
    });
    [field(body, "active")].into_iter().chain(in_operations).rfind(|value| !value.is_null())
}

fn parse_path(schema: &Attribute, text: &str) -> Result<(AttributePath, Option<Condition>), ApiError> {
    let unknown = || unknown_attribute(INVALID_PATH, text);
    if text.len() > MAX_FILTER_BYTES {
        return Err(bad_request(INVALID_PATH, format!("a path can have at most {MAX_FILTER_BYTES} bytes")));
    }
    if let Some(path) = schema.resolve(text) {
        return Ok((path, None));
    }
    let selected = match text.parse::<PatchPath>() {
        Ok(PatchPath::Value(selected)) => selected,
        Ok(PatchPath::Attr(_)) => return Err(unknown()),
        Err(error) => return Err(bad_request(INVALID_PATH, format!("the path {text:?} is invalid: {error}"))),
    };
    let mut path = schema.resolve(&selected.attr.to_string()).ok_or_else(unknown)?;
    let list = path[0];
    if path.len() > 1 || !list.is_multi_valued {
        return Err(bad_request(INVALID_PATH, format!("{} has a single value: remove the filter", selected.attr)));
    }
    if let Some(name) = &selected.sub_attr {
        path.push(list.child(name).ok_or_else(unknown)?);
    }
    Ok((path, Some(Condition::from_value_filter(&selected.filter, list)?)))
}

impl Operation {
    fn parse(resource_type: &ResourceType, action: Action, text: &str, sent: &Value) -> Result<Operation, ApiError> {
        let (path, filter) = parse_path(resource_type.schema, text)?;
        if path.iter().any(|attribute| attribute.is_read_only) {
            return Err(bad_request(MUTABILITY, format!("{text} is read-only")));
        }
        let target = path[path.len() - 1];
        let is_whole_list = target.is_multi_valued && filter.is_none();
        let value = match action {
            // An empty list of values to remove is not the same as none.
            _ if is_whole_list && sent.as_array().is_some_and(Vec::is_empty) => sent.clone(),
            Action::Remove if !is_whole_list => Value::Null,
            _ => Attribute { is_multi_valued: is_whole_list, ..*target }.normalize(sent)?,
        };
        if path[0].name == resource_type.name_attribute && value.is_null() {
            return Err(bad_request(MUTABILITY, format!("{text} is required, and cannot be removed")));
        }
        Ok(Operation { action, path, filter, value })
    }

    /// Adds this operation to a difference, so that changing one member never reads the others.
    fn edit_members(&self, edit: &mut MemberEdit) -> Result<(), ApiError> {
        let is_removal = self.action == Action::Remove;
        if self.path.len() > 1 || self.filter.is_some() && !is_removal {
            return Err(bad_request(MUTABILITY, "a member cannot be edited: remove it, and add another"));
        }
        let ids = self.filter.as_ref().map_or_else(|| member_ids(&self.value), selected_ids)?;
        if self.action == Action::Replace || is_removal && self.filter.is_none() && self.value.is_null() {
            *edit = MemberEdit { replace: true, ..MemberEdit::default() };
        }
        let (from, to) =
            if is_removal { (&mut edit.add, &mut edit.remove) } else { (&mut edit.remove, &mut edit.add) };
        for id in ids {
            from.remove(&id);
            to.insert(id);
        }
        Ok(())
    }

    fn apply(&self, resource: &mut Value) -> Result<(), ApiError> {
        let first = self.path[0];
        if !first.is_multi_valued {
            assign(resource, &self.path, &self.value);
            return Ok(());
        }
        let mut items = values_of(&resource[first.name]).to_vec();
        if self.path.len() == 1 && self.filter.is_none() {
            self.edit_list(first, &mut items);
        } else {
            self.edit_selected(&mut items)?;
        }
        items.retain_mut(prune);
        first.check_values(&items)?;
        resource[first.name] = items.into();
        Ok(())
    }

    fn edit_list(&self, list: &Attribute, items: &mut Vec<Value>) {
        let mut given = values_of(&self.value).to_vec();
        given.retain_mut(prune);
        match self.action {
            Action::Add => {
                for item in given {
                    if !items.contains(&item) {
                        let position = items.len();
                        items.push(item);
                        yield_primary(items, &[position]);
                    }
                }
            }
            Action::Remove if !self.value.is_null() => {
                let removed = Condition::Or(given.iter().map(|item| same_fields(list, item)).collect());
                items.retain(|item| !removed.matches(item));
            }
            Action::Replace | Action::Remove => *items = given,
        }
    }

    fn edit_selected(&self, items: &mut Vec<Value>) -> Result<(), ApiError> {
        let is_selected = |item: &Value| self.filter.as_ref().is_none_or(|filter| filter.matches(item));
        let mut selected: Vec<usize> = (0..items.len()).filter(|at| is_selected(&items[*at])).collect();
        if selected.is_empty() && !self.value.is_null() {
            // Entra ID sets `emails[type eq "work"].value` whether or not the user has such an address.
            let required = |name: &str| self.filter.as_ref()?.required_values(&[name])?.pop();
            let item = json!({ "type": required("type"), "primary": required("primary") });
            if !is_selected(&item) || self.action == Action::Replace && self.path.len() == 1 {
                return Err(bad_request(NO_TARGET, format!("no value of {} matches the filter", self.path[0].name)));
            }
            selected.push(items.len());
            items.push(item);
        }
        for at in &selected {
            match &self.path[1..] {
                [] if self.action == Action::Replace => items[*at] = self.value.clone(),
                // Labels mean nothing without their value.
                [child] if child.name == "value" && self.value.is_null() => items[*at] = Value::Null,
                rest => assign(&mut items[*at], rest, &self.value),
            }
        }
        yield_primary(items, &selected);
        Ok(())
    }
}

/// The members that a filter names. Any other filter would have to read the whole group.
fn selected_ids(filter: &Condition) -> Result<Vec<String>, ApiError> {
    let values = match filter {
        Condition::Or(all) => return Ok(all.iter().map(selected_ids).collect::<Result<Vec<_>, _>>()?.concat()),
        Condition::Has(..) => filter.required_values(&["value"]),
        _ => None,
    };
    let values = values.ok_or_else(|| bad_request(INVALID_FILTER, "select members with `value eq \"ID\"`"))?;
    Ok(values.into_iter().filter_map(Value::as_str).map(str::to_owned).collect())
}

/// Matches the values of a list that have every field of `item`.
fn same_fields(list: &Attribute, item: &Value) -> Condition {
    let equals = |child: &Attribute| {
        Some(Condition::Compare(child.data_type, CompareOp::Eq, item.get(child.name)?.clone()).at(&[child]))
    };
    Condition::And(list.children.iter().filter_map(equals).collect())
}

/// If a changed value is primary, the others no longer are (RFC 7644, section 3.5.2).
fn yield_primary(items: &mut [Value], changed: &[usize]) {
    if changed.iter().any(|at| items[*at]["primary"] == true) {
        for (at, item) in items.iter_mut().enumerate() {
            if item["primary"] == true && !changed.contains(&at) {
                item["primary"] = false.into();
            }
        }
    }
}

/// Sets the value at a path. An object replaces only the fields that it has.
fn assign(target: &mut Value, path: &[&Attribute], value: &Value) {
    match (path, target, value) {
        ([first, rest @ ..], target, _) => {
            if !target.is_object() {
                *target = json!({});
            }
            assign(&mut target[first.name], rest, value);
        }
        ([], Value::Object(fields), Value::Object(changes)) => {
            // The URL of a former manager must not outlive the ID.
            if changes.get("value").is_some_and(|value| fields.get("value") != Some(value)) {
                fields.remove("$ref");
            }
            fields.extend(changes.clone());
        }
        ([], target, _) => *target = value.clone(),
    }
}

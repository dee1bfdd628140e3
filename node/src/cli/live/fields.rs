//! Parses field arguments such as `email=eva@example.org email_verified=yes redirect_uris+=https://a.example/back
//! nickname=`. Each value is converted according to the field's schema: digits stay a string in a string field, and a
//! single value in a list field becomes a list of one.

use serde_json::{Map, Value, json};
use symbolon_core::characters::{SuspiciousChar, explain_name};
use symbolon_core::state::{normalized_bypass_entry, normalized_origin, parse_bypass_entries};

use super::connection::RemoteNode;
use super::edit::ReadMode;
use crate::cli::Failure;
use symbolon_server::config::{self, claim};

/// The help text for the field arguments of a command.
pub(super) const HELP: &str = "Fields as name=value. Write a list as comma-separated values or JSON, and change it \
                               with name+=value or name-=value. `name=` clears a field";
/// List fields whose values may contain spaces, so only commas separate the values.
const COMMA_ONLY_FIELDS: [&str; 4] = ["contacts", "token_groups", "groups", ACCESS_FIELD];
/// Fields whose text is only displayed or is a file name, and so may contain any kind of space or invisible character.
#[rustfmt::skip]
const FREE_TEXT_FIELDS: [&str; 13] = [
    "address", "claims", "client_name", "contacts", "description", "family_name", "gender", "given_name",
    "middle_name", "name", "nickname", "phone_number", "saml_metadata",
];
/// The field that lists the groups that may use an app. An empty list denies all users, so it does not remove the
/// field.
pub(super) const ACCESS_FIELD: &str = "for";
/// The value that removes the `for` field, which admits all users.
const ALL_USERS: &str = "*";
/// The field whose value is one string of space-separated words (RFC 6749, section 3.3).
const SCOPE_FIELD: &str = "scope";
/// The field whose members have fields of their own, as in `claim_mappings.NAME.source`.
const MAPPINGS_FIELD: &str = "claim_mappings";
/// The list whose values contain both commas and spaces. Splitting one would widen what it admits.
const BYPASS_FIELD: &str = "bypass";
/// Names that users try in order to select an app's protocol.
const PROTOCOL_WORDS: [&str; 5] = ["forward_auth", "mcp", "protocol", "proxy", "saml"];
/// The least similarity between a typed name and the field that is suggested, from 0 to 1.
const MIN_SIMILARITY: f64 = 0.8;

/// The fields that commands accept for one kind of object, such as a user or a client.
pub(in crate::cli) struct FieldSchema {
    properties: Map<String, Value>,
}

/// The type of value that a field accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldKind {
    Text,
    /// A list that is stored as one space-separated string.
    SpaceSeparated,
    Boolean,
    Number,
    List,
    Object,
}

/// The operator of a field argument: `=`, `+=` or `-=`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldOp {
    Set,
    Add,
    Remove,
}

/// Fields that were typed, as JSON.
#[derive(Default)]
pub(super) struct FieldArguments {
    fields: Map<String, Value>,
    /// Values to add to a list, or to take out of it.
    changes: Vec<(String, FieldOp, Vec<Value>)>,
}

impl FieldArguments {
    /// Only `+=`, `-=` and SAML metadata need the stored object.
    pub(super) fn read_mode(&self) -> ReadMode {
        if self.changes.is_empty() && !self.fields.contains_key("saml_metadata") {
            ReadMode::Nothing
        } else {
            ReadMode::Existing
        }
    }

    /// The items that `-=` removes from a list, as they were typed.
    pub(super) fn removed_items(&self, field: &str) -> Vec<&str> {
        let removals = self.changes.iter().filter(|(name, op, _)| name == field && *op == FieldOp::Remove);
        removals.flat_map(|(_, _, values)| values).filter_map(Value::as_str).collect()
    }

    /// The fields to send in order to change the `stored` object.
    pub(super) async fn applied_to(&self, node: &RemoteNode, stored: &Value) -> Result<Map<String, Value>, Failure> {
        let mut fields = self.fields.clone();
        for (name, op, mut values) in self.changes.clone() {
            super::names::resolve_groups(node, &name, matches!(op, FieldOp::Remove), &mut values, &stored[&name])
                .await?;
            if name == BYPASS_FIELD && op == FieldOp::Remove {
                check_whole_entries(&values, &list_values(&stored[&name]))?;
            }
            let list = FieldSchema::apply_op(&name, fields.get(&name).unwrap_or(&stored[&name]), op, &values)?;
            fields.extend(list.map(|list| (name, list)));
        }
        Ok(fields)
    }
}

impl FieldSchema {
    /// The fields that a JSON Schema describes, plus the string fields named in `texts`.
    pub(super) fn from_schema(schema: &Value, texts: &[&str]) -> FieldSchema {
        let mut properties = schema["properties"].as_object().cloned().unwrap_or_default();
        properties.extend(texts.iter().map(|name| ((*name).to_owned(), json!({ "type": "string" }))));
        FieldSchema { properties }
    }

    /// Adds the fields of another schema.
    pub(super) fn with_schema(mut self, schema: &Value) -> FieldSchema {
        self.properties.extend(schema["properties"].as_object().cloned().unwrap_or_default());
        self
    }

    /// Adds a list field with this name.
    pub(super) fn with_list_field(mut self, name: &str) -> FieldSchema {
        self.properties.insert(name.to_owned(), json!({ "type": "array" }));
        self
    }

    /// Converts typed fields to JSON, to create a new object.
    pub(super) fn parse_new(&self, typed: &[String]) -> Result<Map<String, Value>, Failure> {
        let FieldArguments { mut fields, changes } = self.read(typed)?;
        for (name, op, values) in changes {
            let list = FieldSchema::apply_op(&name, fields.get(&name).unwrap_or(&Value::Null), op, &values)?;
            fields.extend(list.map(|list| (name, list)));
        }
        Ok(fields)
    }

    /// Whether this argument is meant as a field, though it is in the position of a name.
    pub(super) fn is_field(&self, typed: &str) -> bool {
        typed.split_once('=').is_some_and(|(name, _)| self.find_field(name.trim_end_matches(['+', '-'])).is_some())
    }

    /// The help text that lists and describes each field.
    pub(in crate::cli) fn help(&self) -> String {
        let mut text = "Fields:\n".to_owned();
        for (name, schema) in &self.properties {
            let about = schema["description"].as_str().unwrap_or_default().replace('\n', " ");
            let about = about.split_once(". ").map_or(about.as_str(), |(first, _)| first).trim_end_matches('.');
            let kind = match field_kind(name, schema) {
                FieldKind::Text => "text",
                FieldKind::SpaceSeparated | FieldKind::List => "list",
                FieldKind::Boolean => "yes or no",
                FieldKind::Number => "number",
                FieldKind::Object => "JSON, or @FILE",
            };
            text.push_str(&format!("  {name} ({kind})"));
            text.push_str(&if about.is_empty() { "\n".to_owned() } else { format!(": {about}\n") });
        }
        text
    }

    /// Parses typed fields, to change an object.
    pub(super) fn read(&self, typed: &[String]) -> Result<FieldArguments, Failure> {
        let mut all = FieldArguments::default();
        for typed in typed {
            // Unlike other shells, cmd.exe does not strip single quotes.
            let typed = typed.strip_prefix('\'').and_then(|typed| typed.strip_suffix('\'')).unwrap_or(typed);
            let invalid = || {
                let message = format!("{typed:?} is not a valid field: use name=value, such as {}", self.example());
                Failure::Usage(explain_name(typed, message))
            };
            let (name, value) = typed.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or_else(invalid)?;
            let (name, op) = match (name.strip_suffix('+'), name.strip_suffix('-')) {
                (Some(name), _) => (name, FieldOp::Add),
                (_, Some(name)) => (name, FieldOp::Remove),
                (None, None) => (name, FieldOp::Set),
            };
            self.add_argument(&mut all, name, op, value)?;
        }
        Ok(all)
    }

    fn add_argument(&self, all: &mut FieldArguments, typed: &str, op: FieldOp, value: &str) -> Result<(), Failure> {
        let (outer, inner) = match self.find_field(typed) {
            Some(_) => (typed, None),
            None => typed.split_once('.').map_or((typed, None), |(outer, inner)| (outer, Some(inner))),
        };
        let Some((name, schema)) = self.find_field(outer) else { return Err(self.unknown_field(typed)) };
        let kind = field_kind(name, schema);
        if let Some(inner) = inner {
            if kind != FieldKind::Object {
                return Err(Failure::Usage(format!("{typed}: {name} has no members; use {name}=…")));
            }
            if op != FieldOp::Set {
                return Err(Failure::Usage(format!("{typed}: += and -= do not apply to members; use {typed}=…")));
            }
            if let Some(suspect) = SuspiciousChar::in_identifier(inner, inner) {
                return Err(Failure::Usage(format!("{typed}: the name contains {suspect}")));
            }
            let (mut members, mut schema, mut inner) =
                (object_field_mut(&mut all.fields, name)?, schema.clone(), inner);
            if let Some((entry, field)) = inner.split_once('.').filter(|_| name == MAPPINGS_FIELD) {
                (members, schema, inner) = (object_field_mut(members, entry)?, member_schema(&schema, entry), field);
            }
            let value = self.check_characters(name, value, read_member(name, &schema, inner, value));
            let value = value.map_err(|problem| Failure::Usage(format!("{typed}: {problem}")))?;
            return set_once(members, inner, value, typed);
        }
        let value = self.check_characters(name, value, parse_value_as(name, kind, schema, value));
        let value = value.map_err(|problem| Failure::Usage(format!("{name}: {problem}")))?;
        match (op, kind) {
            (FieldOp::Set, _) => set_once(&mut all.fields, name, value, name)?,
            (_, FieldKind::List | FieldKind::SpaceSeparated) => {
                all.changes.push((name.clone(), op, list_values(&value)))
            }
            _ => return Err(Failure::Usage(format!("{name}: += and -= apply only to lists; use {name}=…"))),
        }
        Ok(())
    }

    /// Refuses a parsed value with an unintended character, or names that character if parsing failed.
    fn check_characters(&self, name: &str, typed: &str, parsed: Result<Value, String>) -> Result<Value, String> {
        let value = parsed.map_err(|problem| match SuspiciousChar::in_invalid_text(typed) {
            Some(suspect) => format!("{problem} (the value contains {suspect})"),
            None => problem,
        })?;
        // Shells split arguments only at ASCII spaces, so the next field may be part of this value.
        let mut spaces = typed.match_indices(|char: char| char.is_whitespace() && !char.is_ascii());
        let joined = spaces.find(|(at, space)| self.is_field(&typed[at + space.len()..]));
        let suspect =
            joined.and_then(|(_, space)| SuspiciousChar::find_invisible(space, space)).or_else(|| match name {
                _ if FREE_TEXT_FIELDS.contains(&name) => SuspiciousChar::find_enclosing_quote(typed),
                // The node removes spaces and invisible characters around an address, and reads key sets in several forms.
                "email" if symbolon_core::state::name::email_address(typed).is_ok() => {
                    SuspiciousChar::find_enclosing_quote(typed)
                }
                "jwks" => suspicious_json_char(typed),
                _ => find_suspicious_char(&value, typed),
            });
        suspect.map_or(Ok(value), |suspect| Err(format!("the value contains {suspect}")))
    }

    /// Looks up a field, ignoring case and treating `-` as `_`: `Redirect-URIs` finds `redirect_uris`.
    fn find_field(&self, typed: &str) -> Option<(&String, &Value)> {
        let name = typed.to_ascii_lowercase().replace('-', "_");
        self.properties.get_key_value(typed).or_else(|| self.properties.get_key_value(&name))
    }

    fn unknown_field(&self, typed: &str) -> Failure {
        let name = typed.to_ascii_lowercase().replace('-', "_");
        let scores = self.properties.keys().map(|known| (strsim::jaro_winkler(&name, known), known));
        let nearest = scores.max_by(|(a, _), (b, _)| a.total_cmp(b)).filter(|(score, _)| *score >= MIN_SIMILARITY);
        let message = match nearest {
            _ if self.properties.contains_key("protect") && PROTOCOL_WORDS.contains(&name.as_str()) => format!(
                "unknown field {typed}; to select a protocol, use protect=true (forward auth), ldap=true, \
                 saml_metadata=FILE or mcp_resource=URL"
            ),
            Some((_, known)) => format!("unknown field {typed}; did you mean {known}?"),
            None => format!("unknown field {typed}; --help lists all fields"),
        };
        Failure::Usage(explain_name(typed, message))
    }

    /// The list after this change. `None` if a value is taken from an unset list, which must stay unset: an empty `for`
    /// would deny all users.
    fn apply_op(name: &str, list: &Value, op: FieldOp, values: &[Value]) -> Result<Option<Value>, Failure> {
        let is_unrestricted = match name {
            ACCESS_FIELD | "default_scopes" | "mcp_clients" | "token_groups" | "allowed_groups" => list.is_null(),
            _ => false,
        };
        if op == FieldOp::Remove && is_unrestricted {
            return Err(Failure::Usage(format!(
                "{name}-= cannot remove a value, because {name} is not set and allows everything: list the allowed \
                 values with {name}=…"
            )));
        }
        if op == FieldOp::Remove && list.is_null() {
            return Ok(None);
        }
        let mut list = list_values(list);
        match op {
            FieldOp::Remove => {
                let stored: Vec<Value> = values.iter().filter_map(|value| stored_form(name, value)).collect();
                list.retain(|value| !values.contains(value) && !stored.contains(value));
            }
            FieldOp::Add | FieldOp::Set => {
                let new: Vec<Value> = values.iter().filter(|value| !list.contains(value)).cloned().collect();
                list.extend(new);
            }
        }
        Ok(Some(match name == SCOPE_FIELD {
            true => list.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ").into(),
            false => list.into(),
        }))
    }

    fn example(&self) -> &'static str {
        match self.properties.contains_key("redirect_uris") {
            true => "redirect_uris=https://app.example/callback",
            false if self.properties.contains_key("email") => "email=eva@example.org",
            false => "description=TEXT",
        }
    }
}

/// The form in which the node stores an item of a list that it normalizes, so that `-=` accepts what `+=` accepted.
fn stored_form(name: &str, item: &Value) -> Option<Value> {
    let item = item.as_str()?;
    match name {
        BYPASS_FIELD => normalized_bypass_entry(item).ok().map(Value::from),
        "origins" => normalized_origin(item).ok().map(Value::from),
        "mcp_clients" | "mcp_blocked_clients" if !item.contains(":/") => Some(item.to_ascii_lowercase().into()),
        _ => None,
    }
}

/// Refuses a bypass entry that the shell split. Its address would become an origin of a new app, and its path public.
pub(super) fn check_bypass_quoting(arguments: &[String]) -> Result<(), Failure> {
    let is_entry = |typed: &str| {
        typed.split_once('=').is_some_and(|(name, _)| name.trim_end_matches('+').eq_ignore_ascii_case(BYPASS_FIELD))
    };
    let joined = arguments.windows(2).map(|pair| pair.join(" ")).find(|joined| {
        is_entry(joined) && joined.split_once('=').is_some_and(|(_, entry)| parse_bypass_entries(entry).is_ok())
    });

    match joined {
        Some(joined) => Err(Failure::Usage(format!("bypass: put the whole entry in quotes, as in '{joined}'"))),
        None => Ok(()),
    }
}

/// Refuses to remove only part of a bypass entry, which would leave it in effect without an error.
fn check_whole_entries(removed: &[Value], stored: &[Value]) -> Result<(), Failure> {
    let removed = removed.iter().filter_map(|entry| stored_form(BYPASS_FIELD, entry));
    for absent in removed.filter(|entry| !stored.contains(entry)) {
        let items = absent.as_str().unwrap_or_default().split([' ', ',']);
        let has_all = |entry: &&str| items.clone().all(|item| entry.split([' ', ',']).any(|own| own == item));
        if let Some(entry) = stored.iter().filter_map(Value::as_str).find(has_all) {
            return Err(Failure::Usage(format!(
                "bypass: {absent} is only part of the entry {entry:?}; remove that entry, and add what should remain"
            )));
        }
    }
    Ok(())
}

/// Sets a field, unless an earlier argument gave it another value. `label` names the field in the error.
fn set_once(fields: &mut Map<String, Value>, name: &str, value: Value, label: &str) -> Result<(), Failure> {
    match fields.insert(name.to_owned(), value) {
        Some(earlier) if earlier != fields[name] => Err(duplicate_field(label)),
        _ => Ok(()),
    }
}

fn object_field_mut<'a>(
    fields: &'a mut Map<String, Value>,
    name: &str,
) -> Result<&'a mut Map<String, Value>, Failure> {
    fields.entry(name).or_insert_with(|| json!({})).as_object_mut().ok_or_else(|| duplicate_field(name))
}

fn duplicate_field(name: &str) -> Failure {
    Failure::Usage(format!("{name} is set more than once: give one value, or a list as comma-separated values"))
}

/// The first unintended character in the strings of a value that was parsed from `typed`.
fn find_suspicious_char(value: &Value, typed: &str) -> Option<SuspiciousChar> {
    match value {
        Value::String(text) => SuspiciousChar::in_identifier(text, typed),
        Value::Array(items) => items.iter().find_map(|item| find_suspicious_char(item, typed)),
        Value::Object(members) => members.iter().find_map(|(name, value)| {
            SuspiciousChar::in_identifier(name, typed).or_else(|| find_suspicious_char(value, typed))
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}

/// The likely cause if text begins like a JSON object but is not valid JSON.
fn suspicious_json_char(text: &str) -> Option<SuspiciousChar> {
    let is_broken = text.starts_with('{') && serde_json::from_str::<Value>(text.trim()).is_err();
    SuspiciousChar::in_invalid_text(&text.replace(['\r', '\n'], "")).filter(|_| is_broken)
}

/// The values of a list, even if the list is stored as one string.
fn list_values(list: &Value) -> Vec<Value> {
    match list {
        Value::Array(values) => values.clone(),
        Value::String(words) => words.split_whitespace().map(Value::from).collect(),
        _ => Vec::new(),
    }
}

/// Parses the value of an object's member. Members of list type are parsed as claims, as in `claims.quota=5`.
fn read_member(field: &str, schema: &Value, name: &str, typed: &str) -> Result<Value, String> {
    let member = member_schema(schema, name);
    let kind = field_kind(name, &member);
    if matches!(kind, FieldKind::List) {
        check_splittable(name, typed)?;
    }
    match kind {
        FieldKind::List if field != "claims" => Ok(claim::parse_list(typed)),
        FieldKind::List => {
            let value = claim::parse_value(typed);
            // The commas in a distinguished name or a query are rarely meant as separators.
            if value.is_array() && typed.contains('=') && !typed.trim_start().starts_with('[') {
                eprintln!("symbolon: warning: {name} was split at its commas; for one value, write '\"VALUE\"'");
            }
            Ok(value)
        }
        kind => parse_value_as(name, kind, &member, typed),
    }
}

/// Refuses text that is not JSON, and whose commas would separate quotes or braces from their partners.
fn check_splittable(name: &str, typed: &str) -> Result<(), String> {
    if serde_json::from_str::<Value>(typed).is_ok()
        || !typed.contains(',')
        || typed.split(',').all(claim::is_balanced)
    {
        return Ok(());
    }
    Err(format!(
        "{name}: the value has a comma between quotes or braces, but is not valid JSON: write a JSON object, or a \
         JSON list such as '[\"a,b\",\"c\"]'"
    ))
}

/// The schema of an object's member: the schema for its name, or else the one for additional properties.
fn member_schema(schema: &Value, name: &str) -> Value {
    let schema = non_null(schema);
    let named = schema["properties"].get(name).or_else(|| schema.get("additionalProperties"));
    named.cloned().unwrap_or(Value::Null)
}

/// The schema without its `null` alternative.
fn non_null(schema: &Value) -> &Value {
    let mut choices = schema["anyOf"].as_array().into_iter().flatten();
    choices.find(|choice| choice["type"] != "null").unwrap_or(schema)
}

fn field_kind(name: &str, schema: &Value) -> FieldKind {
    let schema = non_null(schema);
    let declared = schema["type"].as_array().and_then(|all| all.iter().find(|one| **one != "null"));
    match declared.unwrap_or(&schema["type"]).as_str() {
        Some("string") if name == SCOPE_FIELD => FieldKind::SpaceSeparated,
        Some("boolean") => FieldKind::Boolean,
        Some("integer" | "number") => FieldKind::Number,
        Some("array") => FieldKind::List,
        Some("object") => FieldKind::Object,
        _ => FieldKind::Text,
    }
}

/// Parses the typed value of a field of this kind. Empty input removes the field, as does `null` unless the field is a
/// string.
fn parse_value_as(name: &str, kind: FieldKind, schema: &Value, typed: &str) -> Result<Value, String> {
    let as_json: Option<Value> = serde_json::from_str(typed).ok();
    match typed.trim() {
        "" if name == ACCESS_FIELD => return Ok(json!([])),
        ALL_USERS if name == ACCESS_FIELD => return Ok(Value::Null),
        _ => {}
    }
    if typed.is_empty() || kind != FieldKind::Text && as_json == Some(Value::Null) {
        return Ok(Value::Null);
    }
    match (kind, as_json) {
        // The secret may come from a file, since command lines show up in shell history and process lists.
        (FieldKind::Text, _) if name == "client_secret" && typed.starts_with('@') => {
            read_secret(&typed[1..]).map(Value::from)
        }
        (FieldKind::Text, Some(Value::String(text))) => Ok(text.into()),
        (FieldKind::Text, _) => Ok(typed.into()),
        (FieldKind::SpaceSeparated, Some(Value::String(text))) => Ok(text.into()),
        (FieldKind::SpaceSeparated, json) => {
            let words = parse_list(name, json, typed);
            Ok(words.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ").into())
        }
        (FieldKind::Boolean, _) => match typed.trim().to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "1" => Ok(true.into()),
            "false" | "no" | "off" | "0" => Ok(false.into()),
            _ => Err(format!("expected yes or no, found {typed:?}")),
        },
        (FieldKind::Number, Some(number @ Value::Number(_))) => Ok(number),
        (FieldKind::Number, _) => Err(format!("expected an integer, found {typed:?}")),
        (FieldKind::List, None) if name == BYPASS_FIELD => {
            parse_bypass_entries(typed).map(Value::from).map_err(|invalid| invalid.problem)
        }
        (FieldKind::List, json) => Ok(parse_list(name, json, typed).into()),
        (FieldKind::Object, Some(object @ (Value::Object(_) | Value::Array(_)))) => Ok(object),
        (FieldKind::Object, json) => parse_object(schema, json, typed),
    }
}

/// The secret in a file, without the line end and the byte order mark that editors leave.
fn read_secret(path: &str) -> Result<String, String> {
    let text = config::read_text(path.as_ref()).map_err(|problem| format!("{path}: {problem}"))?;
    match SuspiciousChar::in_invalid_text(&text) {
        Some(suspect) => Err(format!("{path}: the secret contains {suspect}")),
        None => Ok(text),
    }
}

fn parse_object(schema: &Value, json: Option<Value>, typed: &str) -> Result<Value, String> {
    if let Some(path) = typed.strip_prefix('@') {
        let text = config::read_text(path.as_ref()).map_err(|problem| format!("{path}: {problem}"))?;
        if let Some(suspect) = suspicious_json_char(&text) {
            return Err(format!("{path}: the file is not valid JSON, and contains {suspect}"));
        }
        return Ok(serde_json::from_str(&text).unwrap_or_else(|_| text.into()));
    }
    let schema = non_null(schema);
    if schema["properties"].get("formatted").is_some() {
        return Ok(json!({ "formatted": typed }));
    }
    // An object with members of any kind, such as a key set, is sent as it was typed: the node reads it in several forms.
    match schema.get("additionalProperties") {
        Some(members) if members.get("type").is_some() => {
            Err("expected a JSON object; to set one member, use NAME.MEMBER=value".to_owned())
        }
        _ => Ok(json.unwrap_or_else(|| typed.into())),
    }
}

/// Parses one or more values: JSON, JSON whose quotes a shell has stripped, or values separated by commas or spaces.
fn parse_list(name: &str, json: Option<Value>, typed: &str) -> Vec<Value> {
    let text = |value: Value| match value {
        Value::Number(_) | Value::Bool(_) => value.to_string().into(),
        other => other,
    };
    match json {
        Some(Value::Array(values)) => return values.into_iter().map(text).collect(),
        Some(Value::String(one)) => return vec![one.into()],
        Some(Value::Object(_)) => return vec![typed.trim().into()],
        _ => {}
    }
    let inner = typed.trim();
    let inner = inner.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(inner);
    let mut values: Vec<String> = Vec::new();
    for part in inner.split(',') {
        // URIs may contain commas, so only a part with a scheme starts a new URI.
        match values.last_mut().filter(|_| name.ends_with("_uris") && !part.contains(':')) {
            Some(last) => *last = format!("{last},{part}"),
            None => values.push(part.to_owned()),
        }
    }
    let is_phrase = COMMA_ONLY_FIELDS.contains(&name);
    let words = values.iter().flat_map(|value| match is_phrase {
        true => vec![value.as_str()],
        false => value.split_whitespace().collect(),
    });
    let bare = |value: &str| value.trim().trim_matches(['"', '\'']).trim().to_owned();
    words.map(bare).filter(|value| !value.is_empty()).map(Value::from).collect()
}

//! The expectation on a response of the admin API: its status, and fields of its JSON body. Descriptions never
//! include a secret, whether it is expected or received.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::mismatch::Mismatch;

const ADMIN_PREFIX: &str = "/api/admin/";
const DEFAULT_STATUS: u16 = 200;
/// A description lists at most this many elements of a list.
const MAX_LISTED: usize = 10;
/// Shorter field names, such as `n1` and `n2`, often differ in one character intentionally.
const MIN_MISSPELLED_CHARS: usize = 4;
/// Shorter text, such as a count written in quotes, cannot be a secret.
const MIN_SECRET_CHARS: usize = 4;
const REDACTED: &str = "<redacted>";
/// The text of a field is redacted if its name, or that of a field around it, ends in one of these words.
const SECRET_WORDS: [&str; 13] = [
    "authorization",
    "code",
    "cookie",
    "credential",
    "hash",
    "header",
    "invitation",
    "key",
    "link",
    "password",
    "pem",
    "secret",
    "token",
];
/// The length from which a word that looks random is redacted in any field. 128 bits take 22 characters in Base64.
const MIN_RANDOM_CHARS: usize = 20;

/// Expected values by field. A field is a dotted path or a JSON pointer (RFC 6901).
type Fields = Map<String, Value>;

/// The response to a `GET` by the operator. A table matches any object that has at least its fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiExpectation {
    /// The path and query. `{shop}` stands for the ID of the plan's client `shop`.
    pub path: String,
    /// The HTTP status; 200 if absent.
    pub status: Option<u16>,
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub fields: Fields,
    /// Lists, each with a value that one of its elements must match.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub contains: Fields,
    /// Fields that must be missing or null.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
}

impl ApiExpectation {
    /// Rejects a path or status that no response can match.
    pub(crate) fn validate(&self) -> Result<(), String> {
        if !self.path.starts_with(ADMIN_PREFIX) {
            return Err(format!("`path` must start with {ADMIN_PREFIX}, such as \"{ADMIN_PREFIX}status\""));
        }
        let is_valid = |byte: u8| byte.is_ascii_graphic() && !b"\"#<>\\^`{|}".contains(&byte);
        if !self.resolve_path(|_| Some(String::new()))?.bytes().all(is_valid) {
            return Err("`path` is not a valid URL path: percent-encode special characters, and write a client's \
                        ID as {name}"
                .into());
        }
        match self.status {
            Some(status) if !(200..600).contains(&status) => Err("`status` must be from 200 to 599".into()),
            _ => Ok(()),
        }
    }

    /// Rejects a path that matches none of the node's route patterns, and would therefore always return 404.
    pub(crate) fn require_route<'a>(&self, mut patterns: impl Iterator<Item = &'a str>) -> Result<(), String> {
        let path = self.path.split('?').next().unwrap_or_default();
        let matches = |pattern: &str| {
            pattern.split('/').count() == path.split('/').count()
                && pattern
                    .split('/')
                    .zip(path.split('/'))
                    .all(|(part, segment)| part == segment || part.starts_with('{') && !segment.is_empty())
        };
        match patterns.any(matches) {
            true => Ok(()),
            false => Err(format!("the admin API has no route for {}", redact_random_words(path))),
        }
    }

    /// The names of the clients in the path.
    pub(crate) fn clients(&self) -> impl Iterator<Item = &str> {
        self.path.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
    }

    /// The path, with each client's ID in place of its name.
    pub(crate) fn resolve_path(&self, client_id: impl Fn(&str) -> Option<String>) -> Result<String, String> {
        self.clients().try_fold(self.path.clone(), |path, name| {
            let id = client_id(name).ok_or_else(|| format!("the client {name} was never created"))?;
            Ok(path.replace(&format!("{{{name}}}"), &id))
        })
    }

    pub(super) fn title(&self) -> String {
        let status = self.status.map(|status| format!("status {status}"));
        let conditions = describe_conditions(&self.fields, &self.contains, &self.absent);
        let parts = Vec::from_iter(status.into_iter().chain(conditions));
        match parts.is_empty() {
            true => format!("{} returns status {DEFAULT_STATUS}", self.request()),
            false => format!("{} returns {}", self.request(), parts.join(" and ")),
        }
    }

    fn request(&self) -> String {
        format!("GET {}", redact_random_words(&self.path))
    }

    /// Compares a response with this expectation.
    pub(crate) fn check(&self, status: u16, body: &[u8]) -> Result<(), Mismatch> {
        self.check_response(status, body).map_err(|Mismatch { expected, actual }| Mismatch {
            expected: format!("{} to return {expected}", self.request()),
            actual,
        })
    }

    fn check_response(&self, status: u16, body: &[u8]) -> Result<(), Mismatch> {
        let expected = self.status.unwrap_or(DEFAULT_STATUS);
        if status != expected {
            return Err(Mismatch::new(format!("status {expected}"), format!("the status is {status}")));
        }
        if self.fields.is_empty() && self.contains.is_empty() && self.absent.is_empty() {
            return Ok(());
        }
        let body = serde_json::from_slice(body).map_err(|_| Mismatch::new("JSON", "the body is not valid JSON"))?;
        check_document(&body, &self.fields, &self.contains, &self.absent)
    }
}

pub(super) fn describe_conditions(fields: &Fields, contains: &Fields, absent: &[String]) -> Vec<String> {
    let fields = fields.iter().map(|(field, value)| format!("{} = {}", label(field), show(field, value)));
    let lists = contains.iter().map(|(field, value)| format!("{} in {}", show(field, value), label(field)));
    let absent = absent.iter().map(|field| format!("no {}", label(field)));
    fields.chain(lists).chain(absent).collect()
}

/// Compares a JSON document with the conditions of an expectation.
pub(super) fn check_document(
    document: &Value,
    fields: &Fields,
    contains: &Fields,
    absent: &[String],
) -> Result<(), Mismatch> {
    let root = Field { name: String::new(), value: document };
    root.check_fields(fields)?;
    root.check_lists(contains)?;
    absent.iter().try_for_each(|path| {
        root.check_absent(path).map_err(|actual| Mismatch::new(format!("no {}", label(path)), actual))
    })
}

/// A part of a response body.
#[derive(Clone)]
struct Field<'a> {
    /// The dotted path from the root, which is itself empty.
    name: String,
    value: &'a Value,
}

impl<'a> Field<'a> {
    fn child_name(&self, key: &str) -> String {
        if self.name.is_empty() { key.into() } else { format!("{}.{key}", self.name) }
    }

    fn elements(&self) -> impl Iterator<Item = Field<'a>> {
        let elements = self.value.as_array().into_iter().flatten().enumerate();
        elements.map(|(index, value)| Field { name: self.child_name(&index.to_string()), value })
    }

    /// Follows a path. The error says where it ends, and what exists there.
    fn find(&self, path: &str) -> Result<Field<'a>, String> {
        let keys: Vec<String> = match path.strip_prefix('/') {
            Some(pointer) => pointer.split('/').map(|key| key.replace("~1", "/").replace("~0", "~")).collect(),
            None => path.split_terminator('.').map(str::to_owned).collect(),
        };
        keys.iter().try_fold(self.clone(), |parent, key| {
            let value = match parent.value {
                Value::Array(elements) => key.parse().ok().and_then(|index: usize| elements.get(index)),
                other => other.get(key),
            };
            let missing = || format!("there is no field `{key}`: {}", parent.describe());
            Ok(Field { name: parent.child_name(key), value: value.ok_or_else(missing)? })
        })
    }

    fn describe(&self) -> String {
        format!("{} is {}", label(&self.name), outline(&self.name, self.value))
    }

    /// Requires a missing or null field. A path that looks misspelled is an error, because it would always be missing.
    fn check_absent(&self, path: &str) -> Result<(), String> {
        let missing = match self.find(path) {
            Ok(field) if field.value.is_null() => return Ok(()),
            Ok(field) => return Err(field.describe()),
            Err(missing) => missing,
        };
        let is_pointer = path.starts_with('/');
        let (parent, key) = path.rsplit_once(if is_pointer { '/' } else { '.' }).unwrap_or(("", path));
        let is_similar = |name: &&String| {
            !is_pointer
                && key.len() >= MIN_MISSPELLED_CHARS
                && strsim::osa_distance(&key.to_lowercase(), &name.to_lowercase()) <= 1
        };
        match self.find(parent)?.value {
            Value::Object(object) => object.keys().find(is_similar).map_or(Ok(()), |name| {
                Err(format!(
                    "there is a similar field `{}`; correct the name, or write it as a JSON pointer",
                    label(name)
                ))
            }),
            Value::Array(_) if key.parse::<usize>().is_ok() => Ok(()),
            Value::Null => Ok(()),
            _ => Err(missing),
        }
    }

    fn check_fields(&self, fields: &Fields) -> Result<(), Mismatch> {
        fields.iter().try_for_each(|(path, expected)| {
            let name = self.child_name(path);
            let missing = |actual| Mismatch::new(format!("{} = {}", label(&name), show(&name, expected)), actual);
            self.find(path).map_err(missing)?.check_value(expected)
        })
    }

    fn check_value(&self, expected: &Value) -> Result<(), Mismatch> {
        match (expected, self.value) {
            (Value::Object(fields), Value::Object(_) | Value::Array(_)) => self.check_fields(fields),
            (Value::Array(expected), Value::Array(actual)) if expected.len() == actual.len() => {
                self.elements().zip(expected).try_for_each(|(element, expected)| element.check_value(expected))
            }
            // The API writes some whole numbers with a fraction.
            (expected, actual) if expected.is_f64() != actual.is_f64() && expected.as_f64() == actual.as_f64() => {
                Ok(())
            }
            (expected, actual) if expected == actual => Ok(()),
            _ => {
                Err(Mismatch::new(format!("{} = {}", label(&self.name), show(&self.name, expected)), self.describe()))
            }
        }
    }

    fn check_lists(&self, lists: &Fields) -> Result<(), Mismatch> {
        lists.iter().try_for_each(|(path, expected)| {
            let name = self.child_name(path);
            let unmet = |actual| Mismatch::new(format!("{} in {}", show(&name, expected), label(&name)), actual);
            let list = self.find(path).map_err(unmet)?;
            match (expected, list.value) {
                // TOML reads a dotted key without quotes as nested tables.
                (Value::Object(lists), Value::Object(_)) => list.check_lists(lists),
                _ if list.elements().any(|element| element.check_value(expected).is_ok()) => Ok(()),
                (Value::Object(fields), Value::Array(_)) => Err(unmet(list.describe_closest(fields))),
                _ => Err(unmet(list.describe())),
            }
        })
    }

    /// Describes how the element that matches the most fields differs from them.
    fn describe_closest(&self, fields: &Fields) -> String {
        let differences = |element: Field<'_>| {
            let differ = |(path, expected): (&String, &Value)| match element.find(path) {
                Ok(field) => field.check_value(expected).err().map(|mismatch| mismatch.actual),
                Err(missing) => Some(missing),
            };
            Vec::from_iter(fields.iter().filter_map(differ))
        };
        match self.elements().map(differences).min_by_key(Vec::len) {
            Some(closest) => format!("no element matches; in the closest, {}", closest.join(", and ")),
            None => self.describe(),
        }
    }
}

fn label(field: &str) -> String {
    if field.is_empty() { "the body".into() } else { redact_random_words(field) }
}

/// Describes a received value. An object is shown by the names of its fields only.
fn outline(field: &str, value: &Value) -> String {
    match value {
        Value::Object(object) if object.is_empty() => "an empty object".into(),
        Value::Object(object) => {
            let names = Vec::from_iter(object.keys().map(|name| redact_random_words(name)));
            format!("an object with the fields {}", names.join(", "))
        }
        Value::Array(elements) if elements.iter().any(|element| element.is_object() || element.is_array()) => {
            format!("a list of length {}", elements.len())
        }
        other => show(field, other),
    }
}

/// Writes a field's value in the style of TOML, without secrets.
fn show(field: &str, value: &Value) -> String {
    match value {
        Value::String(text) if text.len() >= MIN_SECRET_CHARS && is_secret(field) => REDACTED.into(),
        Value::String(text) => format!("{:?}", redact_random_words(text)),
        Value::Array(elements) => {
            let shown = elements.iter().take(MAX_LISTED).map(|element| show(field, element));
            let rest = (elements.len() > MAX_LISTED).then(|| format!("and {} more", elements.len() - MAX_LISTED));
            format!("[{}]", Vec::from_iter(shown.chain(rest)).join(", "))
        }
        Value::Object(object) => {
            let entry = |(key, value): (&String, &Value)| {
                format!("{} = {}", label(key), show(&format!("{field}.{key}"), value))
            };
            format!("{{ {} }}", Vec::from_iter(object.iter().map(entry)).join(", "))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

fn is_secret(field: &str) -> bool {
    let is_secret_name = |name: &str| SECRET_WORDS.iter().any(|word| name.trim_end_matches('s').ends_with(word));
    field.to_lowercase().split(['.', '/']).any(is_secret_name)
}

/// Hides what may be a generated secret under an ordinary name, such as the token in a URL. It also hides some IDs.
fn redact_random_words(text: &str) -> String {
    let is_separator = |char: char| !char.is_ascii_alphanumeric() && !"-_+".contains(char);
    let redact = |piece: &str| {
        let word = piece.trim_end_matches(is_separator);
        let is_random = word.len() >= MIN_RANDOM_CHARS
            && word.bytes().any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
        if is_random { piece.replacen(word, REDACTED, 1) } else { piece.to_owned() }
    };
    text.split_inclusive(is_separator).map(redact).collect()
}

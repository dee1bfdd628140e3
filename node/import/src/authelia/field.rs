//! Typed access to YAML values, with errors that name the file, the line and the key.

use symbolon_api::import::Note;

use super::template;
use super::yaml::{Node, Value};
use crate::note_at;
use crate::representable::quote_name;

/// A value that may be missing.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    file: &'a str,
    key: &'a str,
    line: usize,
    node: Option<&'a Node<'a>>,
}

impl<'a> Field<'a> {
    /// The top level of a file.
    pub fn root(file: &'a str, node: &'a Node<'a>) -> Self {
        Field { file, key: "", line: node.line, node: Some(node) }
    }

    /// A value that no file contains.
    pub fn missing() -> Self {
        Field { file: "", key: "", line: 0, node: None }
    }

    fn child(self, key: &'a str, node: Option<&'a Node<'a>>) -> Self {
        let line = node.map_or(self.line, |node| node.line);
        Field { key, line, node: node.filter(|node| !node.is_null()), ..self }
    }

    /// The key of this value, or of the list that contains it.
    pub fn key(self) -> &'a str {
        self.key
    }

    /// Whether there is a value.
    pub fn is_set(self) -> bool {
        self.node.is_some()
    }

    /// Whether the value is a list.
    pub fn is_list(self) -> bool {
        matches!(self.value(), Some(Value::List(_)))
    }

    fn value(self) -> Option<&'a Value<'a>> {
        self.node.map(|node| &node.value)
    }

    /// The file and line.
    pub fn location(self) -> String {
        format!("{}, line {}", self.file, self.line)
    }

    /// The file and line, followed by the name of the record that starts there.
    pub(crate) fn location_of(self, name: &str) -> String {
        format!("{} ({})", self.location(), quote_name(name).trim_matches('"'))
    }

    /// An error that starts with the key.
    pub fn error(self, problem: &str) -> Note {
        note_at(self.location(), format!("{} {problem}", quote_name(self.key)))
    }

    fn wrong_type(self, expected: &str) -> Note {
        self.error(if self.is_template() { template::UNEXPANDED_ERROR } else { expected })
    }

    /// Whether the value is computed by one of Authelia's configuration filters.
    pub(crate) fn is_template(self) -> bool {
        matches!(self.value(), Some(Value::Text(text)) if text.contains(template::PLACEHOLDER))
    }

    /// The value of a key in this mapping.
    pub fn get(self, key: &'a str) -> Result<Self, Note> {
        match self.value() {
            None | Some(Value::Map(_)) => Ok(self.child(key, self.node.and_then(|node| node.get(key)))),
            Some(_) => Err(self.wrong_type("must be a mapping: check the indentation")),
        }
    }

    /// The value of a key that older versions of Authelia named differently.
    pub(crate) fn get_or_legacy(self, key: &'a str, legacy_key: &'a str) -> Result<Self, Note> {
        let (current, legacy_key) = (self.get(key)?, self.get(legacy_key)?);
        Ok(if !current.is_set() && legacy_key.is_set() { legacy_key } else { current })
    }

    /// The values of this mapping, in the order of the file.
    pub fn entries(self) -> Result<Vec<Self>, Note> {
        self.get("")?;
        let entries = self.node.map_or(&[][..], Node::entries).iter();
        let mut entries: Vec<Self> = entries.map(|(key, node)| self.child(key, Some(node))).collect();
        entries.sort_by_key(|entry| entry.line);
        match entries.iter().find(|entry| entry.key.contains(template::PLACEHOLDER)) {
            Some(entry) => Err(Field { line: entry.line, ..self }.error(template::UNEXPANDED_ERROR)),
            None => Ok(entries),
        }
    }

    /// The items of this list. A single value counts as a list of one.
    pub fn items(self) -> Vec<Self> {
        match self.value() {
            None => Vec::new(),
            Some(Value::List(items)) => items.iter().map(|item| self.child(self.key, Some(item))).collect(),
            Some(_) => vec![self],
        }
    }

    /// The text, which is empty if the value is missing.
    pub fn text(self) -> Result<&'a str, Note> {
        match self.value() {
            None => Ok(""),
            Some(Value::Text(text)) if !self.is_template() => Ok(text),
            Some(_) => Err(self.wrong_type("must be text: put the value in quotes")),
        }
    }

    /// The text, which must not be empty.
    pub(crate) fn required_text(self) -> Result<&'a str, Note> {
        Some(self.text()?).filter(|text| !text.is_empty()).ok_or_else(|| self.error("is missing"))
    }

    /// The nonempty texts of a list, or of one text with commas.
    pub(crate) fn text_list(self) -> Result<Vec<&'a str>, Note> {
        let mut texts: Vec<&str> = match self.is_list() {
            true => self.items().into_iter().map(Field::text).collect::<Result<_, _>>()?,
            false => self.text()?.split(',').map(str::trim).collect(),
        };
        texts.retain(|text| !text.is_empty());
        Ok(texts)
    }

    /// A boolean in a spelling of YAML 1.1 or of Go. A missing value is false.
    pub fn as_bool(self) -> Result<bool, Note> {
        match self.text()?.to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "y" | "on" | "1" => Ok(true),
            "false" | "f" | "no" | "n" | "off" | "0" | "" => Ok(false),
            _ => Err(self.error("must be true or false")),
        }
    }
}

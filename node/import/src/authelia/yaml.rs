//! Parses YAML into a tree of bounded size in which every scalar is text, so that `007` and `no` keep their spelling.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, ScanError};
use symbolon_api::import::Note;
use symbolon_core::characters::{SuspiciousChar, explain_yaml_syntax};

use crate::representable::quote_name;
use crate::sniff::split_lines;
use crate::{MAX_USERS, note_at};

/// The maximum nesting of lists and mappings, including those that aliases insert.
pub const MAX_DEPTH: usize = 32;
/// The maximum number of keys and values in one file.
const MAX_NODES: usize = 64 * MAX_USERS;
/// Aliases may insert this many bytes, plus [`ALIAS_FACTOR`] times the size of the file.
const BASE_ALIAS_BYTES: usize = 1 << 20;
const ALIAS_FACTOR: usize = 4;
/// What a node adds to the expanded size, apart from its text.
const NODE_BYTES: usize = 8;

/// A value and its position.
#[derive(Clone)]
pub struct Node<'a> {
    /// The line of the value, or of its key.
    pub line: usize,
    /// The value.
    pub value: Value<'a>,
}

/// The kinds of value.
#[derive(Clone)]
pub enum Value<'a> {
    /// An empty value, or an unquoted `~` or `null`, with its spelling.
    Null(&'static str),
    /// Any other scalar.
    Text(Cow<'a, str>),
    /// A sequence.
    List(Rc<[Node<'a>]>),
    /// A mapping, sorted by key, with merge keys (`<<`) applied.
    Map(Rc<[(Cow<'a, str>, Node<'a>)]>),
}

/// A node with the size and height that it has once its aliases are expanded.
#[derive(Clone)]
struct SizedNode<'a> {
    node: Node<'a>,
    bytes: usize,
    height: usize,
}

/// A list or mapping whose end has not been reached.
struct OpenCollection<'a> {
    line: usize,
    anchor: usize,
    is_map: bool,
    children: Vec<Node<'a>>,
    bytes: usize,
    height: usize,
}

type YamlError = (usize, String);

/// Parses a file with at most one document. Errors never quote a value.
pub fn parse<'a>(name: &str, text: &'a str) -> Result<Node<'a>, Note> {
    build_tree(text).map_err(|(line, problem)| note_at(format!("{name}, line {line}"), problem))
}

fn syntax_error(text: &str, error: &ScanError) -> YamlError {
    let number = error.marker().line();
    let index = number.saturating_sub(1);
    let line = split_lines(text).nth(index).unwrap_or_default();
    let message = format!("the file is not valid YAML: {}", error.info());
    (number, explain_yaml_syntax(split_lines(text).take(index), line, &message))
}

/// A hidden character before a key or after a list item's dash. YAML takes it for text, so the file stays valid, but
/// the key or item loses its meaning.
fn hidden_indentation(scalar: &str, is_key: bool) -> Option<SuspiciousChar> {
    let rest = scalar.strip_prefix('-').or(is_key.then_some(scalar))?;
    let first = &rest[..rest.chars().next()?.len_utf8()];
    SuspiciousChar::find_invisible(first, first)
}

fn build_tree(text: &str) -> Result<Node<'_>, YamlError> {
    let mut open: Vec<OpenCollection<'_>> = Vec::new();
    let mut anchors: BTreeMap<usize, SizedNode<'_>> = BTreeMap::new();
    let mut root = Node { line: 1, value: Value::Null("") };
    let mut alias_budget = BASE_ALIAS_BYTES + ALIAS_FACTOR * text.len();
    for (count, event) in Parser::new_from_str(text).enumerate() {
        let (event, span) = event.map_err(|error| syntax_error(text, &error))?;
        let line = span.start.line();
        let too_deep = || (line, format!("the file is nested more than {MAX_DEPTH} levels deep"));
        if count > MAX_NODES {
            return Err((line, format!("the file has more than {MAX_NODES} keys and values")));
        }
        let (anchor, done) = match event {
            Event::SequenceStart(..) | Event::MappingStart(..) if open.len() == MAX_DEPTH => return Err(too_deep()),
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                let is_map = matches!(event, Event::MappingStart(..));
                open.push(OpenCollection {
                    line,
                    anchor,
                    is_map,
                    children: Vec::new(),
                    bytes: NODE_BYTES,
                    height: 1,
                });
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => match open.pop() {
                Some(collection) => (collection.anchor, collection.close()?),
                None => continue,
            },
            Event::Scalar(text, style, anchor, tag) => {
                let is_key =
                    open.last().is_some_and(|parent| parent.is_map && parent.children.len().is_multiple_of(2));
                if let Some(suspect) = hidden_indentation(&text, is_key).filter(|_| style == ScalarStyle::Plain) {
                    return Err((line, format!("the line contains {suspect}")));
                }
                (anchor, scalar_node(line, text, style, tag.is_some()))
            }
            Event::Alias(anchor) => {
                let target = anchors.get(&anchor).ok_or((line, "an alias refers to its own value".to_owned()))?;
                let too_large = || (line, "the aliases expand to too much data: replace them with values".to_owned());
                alias_budget = alias_budget.checked_sub(target.bytes).ok_or_else(too_large)?;
                if open.len() + target.height > MAX_DEPTH {
                    return Err(too_deep());
                }
                (0, target.clone())
            }
            _ => continue,
        };
        if anchor != 0 {
            anchors.insert(anchor, done.clone());
        }
        match open.last_mut() {
            Some(parent) => {
                (parent.bytes, parent.height) = (parent.bytes + done.bytes, parent.height.max(done.height + 1));
                parent.children.push(done.node);
            }
            None if done.node.is_null() => {}
            None if root.is_null() => root = done.node,
            None => return Err((done.node.line, "the file has several YAML documents: save each as a file".into())),
        }
    }
    Ok(root)
}

fn scalar_node(line: usize, text: Cow<'_, str>, style: ScalarStyle, has_tag: bool) -> SizedNode<'_> {
    let bytes = NODE_BYTES + text.len();
    let null = ["", "~", "null", "Null", "NULL"].into_iter().find(|null| *null == text);
    let value = null.filter(|_| style == ScalarStyle::Plain && !has_tag).map_or(Value::Text(text), Value::Null);
    SizedNode { node: Node { line, value }, bytes, height: 0 }
}

impl<'a> OpenCollection<'a> {
    fn close(self) -> Result<SizedNode<'a>, YamlError> {
        let value = if self.is_map { build_mapping(self.children)? } else { Value::List(self.children.into()) };
        Ok(SizedNode { node: Node { line: self.line, value }, bytes: self.bytes, height: self.height })
    }
}

fn build_mapping(children: Vec<Node<'_>>) -> Result<Value<'_>, YamlError> {
    let mut entries = BTreeMap::new();
    let mut children = children.into_iter();
    while let (Some(Node { line, value: key }), Some(child)) = (children.next(), children.next()) {
        let key = match key {
            Value::Text(text) => text,
            Value::Null(spelling) => spelling.into(),
            _ => return Err((line, "a key is a list or a mapping: put the value in quotes".into())),
        };
        if entries.contains_key(&key) {
            return Err((line, format!("the key {} appears twice: remove one", quote_name(&key))));
        }
        entries.insert(key, Node { line, ..child });
    }
    if let Some(merged) = entries.remove("<<") {
        let sources = if let Value::List(list) = &merged.value { list } else { std::slice::from_ref(&merged) };
        for source in sources {
            let Value::Map(source) = &source.value else {
                return Err((merged.line, "the value of << must be a mapping or a list of mappings".into()));
            };
            for (key, node) in source.iter() {
                entries.entry(key.clone()).or_insert_with(|| node.clone());
            }
        }
    }
    Ok(Value::Map(entries.into_iter().collect()))
}

impl<'a> Node<'a> {
    /// Whether the value is empty.
    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null(_))
    }

    /// The entries of a mapping, sorted by key. Other values have none.
    pub fn entries(&self) -> &[(Cow<'a, str>, Node<'a>)] {
        if let Value::Map(entries) = &self.value { entries } else { &[] }
    }

    /// The value of a key, which may be null.
    pub fn get(&self, key: &str) -> Option<&Node<'a>> {
        let entries = self.entries();
        entries.binary_search_by(|(other, _)| (**other).cmp(key)).ok().map(|index| &entries[index].1)
    }
}

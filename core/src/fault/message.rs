//! Error messages that carry their catalog ID and arguments, so that no other code has to parse the English text.

use std::fmt::Display;

/// An error message for API responses, pages and audit entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The stable ID in the message catalog. `None` if the error was created from text alone.
    pub id: Option<&'static str>,
    /// The name and value of each placeholder.
    pub args: Vec<(&'static str, String)>,
    /// The request field that is invalid, if any.
    pub field: Option<String>,
    /// The complete English text, including any field name or OAuth error code before the sentence.
    pub text: String,
}

impl Message {
    /// Creates a message from its ID, its English sentence, and one value per placeholder, in order. `{name}` inserts
    /// a value unchanged, and `{name:?}` quotes and escapes it. The sentence cannot contain other braces.
    pub fn new(id: &'static str, english: &'static str, values: &[&dyn Display]) -> Message {
        debug_assert_eq!(english.matches('{').count(), values.len(), "{id} requires one value per placeholder");
        let mut parts = english.split('{');
        let (mut text, mut args) = (parts.next().unwrap_or_default().to_owned(), Vec::new());
        for ((placeholder, after), value) in parts.filter_map(|part| part.split_once('}')).zip(values) {
            let value = value.to_string();
            if let Some(name) = placeholder.strip_suffix(":?") {
                let quoted = format!("{value:?}");
                text.push_str(&quoted);
                // Each translation has its own quotation marks.
                args.push((name, quoted[1..quoted.len() - 1].to_owned()));
            } else {
                text.push_str(&value);
                args.push((placeholder, value));
            }
            text.push_str(after);
        }
        Message { id: Some(id), args, field: None, text }
    }

    /// Wraps text that has no ID, such as a reason code or another program's error.
    pub fn without_id(text: &str) -> Message {
        Message { text: text.to_owned(), ..Message::default() }
    }

    /// Removes the field's name from the start of `text`, which is this message in any language.
    pub fn strip_field<'a>(&self, text: &'a str) -> &'a str {
        self.field.as_deref().and_then(|field| text.strip_prefix(field)?.strip_prefix(": ")).unwrap_or(text)
    }
}

impl From<String> for Message {
    fn from(text: String) -> Message {
        Message { text, ..Message::default() }
    }
}

/// The most names that a message lists.
const MAX_LISTED: usize = 20;

/// Joins the first names. `None` if there are none.
pub fn list_names<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut names = Vec::from_iter(names.take(MAX_LISTED + 1));
    if let Some(excess) = names.get_mut(MAX_LISTED) {
        *excess = "…";
    }
    (!names.is_empty()).then(|| names.join(", "))
}

//! Sentences with placeholders, which can be matched against text and filled with values.

use std::borrow::Cow;

/// A sentence with placeholders, such as `at most {count} groups`.
#[derive(Clone)]
pub(super) struct MessagePattern {
    /// The literal text before each placeholder, and after the last one.
    texts: Vec<String>,
    /// The names of the placeholders, in order.
    pub(super) names: Vec<String>,
}

impl MessagePattern {
    pub(super) fn parse(text: &str) -> MessagePattern {
        let (mut texts, mut names, mut rest) = (vec![String::new()], Vec::new(), text);
        while let Some((before, behind)) = rest.split_once('{') {
            texts.last_mut().expect("there is one at least").push_str(before);
            let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase());
            match behind.split_once('}').filter(|(name, _)| is_name(name)) {
                Some((name, after)) => {
                    names.push(name.to_owned());
                    texts.push(String::new());
                    rest = after;
                }
                // A literal brace, as in JSON, and not a placeholder.
                None => {
                    texts.last_mut().expect("there is one at least").push('{');
                    rest = behind;
                }
            }
        }
        texts.last_mut().expect("there is one at least").push_str(rest);
        MessagePattern { texts, names }
    }

    /// Extracts the placeholder values from a sentence that matches this pattern. A pattern without placeholders
    /// matches nothing.
    pub(super) fn extract_values<'a>(&self, sentence: &'a str) -> Option<Vec<&'a str>> {
        let [first, middle @ .., last] = &self.texts[..] else { return None };
        let mut rest = sentence.strip_prefix(first.as_str())?.strip_suffix(last.as_str())?;
        let mut values = Vec::new();
        for text in middle {
            let (value, after) = rest.split_once(text.as_str())?;
            values.push(value);
            rest = after;
        }
        values.push(rest);
        values.iter().all(|value| !value.is_empty()).then_some(values)
    }

    /// The sentence with each placeholder replaced by the value for its name.
    pub(super) fn fill<'a>(&self, value: impl Fn(&str) -> Cow<'a, str>) -> String {
        let mut filled = String::new();
        for (at, text) in self.texts.iter().enumerate() {
            filled.push_str(text);
            if let Some(name) = self.names.get(at) {
                filled.push_str(&value(name.as_str()));
            }
        }
        filled
    }

    /// The length of the literal text, in bytes.
    pub(super) fn literal_bytes(&self) -> usize {
        self.texts.iter().map(String::len).sum()
    }

    /// The number of words in the literal text.
    pub(super) fn literal_words(&self) -> usize {
        let words = self.texts.iter().flat_map(|text| text.split_whitespace());
        words.filter(|word| word.contains(char::is_alphanumeric)).count()
    }
}

//! One sentence of a page: HTML, with places where names are filled in.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use askama::filters::{Escaper, Html, HtmlSafe};
use askama::{FastWritable, Values};
use symbolon_core::time::Wall;

/// The value that stands for the address behind `<a>`.
const LINK: &str = "link";

/// A sentence that was checked. Its own words are escaped already.
pub(crate) struct Sentence(Vec<SentencePart>);

enum SentencePart {
    Html(String),
    /// The place of a value in the list of all that are filled in.
    Value(usize),
}

/// Words as HTML. Templates put them into a page as they are.
#[derive(Clone, Debug)]
pub(crate) struct Words<'a>(Cow<'a, str>);

impl Words<'_> {
    /// Text of others, which means nothing in HTML.
    pub(crate) fn of(text: &str) -> Words<'static> {
        let mut html = String::with_capacity(text.len());
        escape(&mut html, text);
        Words(html.into())
    }

    /// The same with code between backticks, as recipes have it.
    pub(crate) fn with_code(text: &str) -> Words<'static> {
        let mut html = String::with_capacity(text.len());
        for (at, part) in text.split('`').enumerate() {
            let (begin, end) = if at % 2 == 1 { ("<code>", "</code>") } else { ("", "") };
            html += begin;
            escape(&mut html, part);
            html += end;
        }
        Words(html.into())
    }

    /// A link that says where it leads.
    pub(crate) fn link(address: &str, label: &str) -> Words<'static> {
        let mut html = "<a href=\"".to_owned();
        escape(&mut html, address);
        html += "\">";
        escape(&mut html, label);
        html += "</a>";
        Words(html.into())
    }

    /// A moment, which a script tells in the reader's own zone.
    pub(crate) fn time(at: Wall, label: &Words<'_>) -> Words<'static> {
        Words(format!("<time data-ms=\"{}\">{}</time>", at.0, label.0).into())
    }

    /// A day, likewise: around midnight it is another one elsewhere.
    pub(crate) fn date(at: Wall, label: &Words<'_>) -> Words<'static> {
        Words(format!("<time data-ms=\"{}\" data-day>{}</time>", at.0, label.0).into())
    }

    /// The time of a day to the second, likewise.
    pub(crate) fn clock(at: Wall, label: &Words<'_>) -> Words<'static> {
        Words(format!("<time data-ms=\"{}\" data-clock>{}</time>", at.0, label.0).into())
    }

    /// These words one after the other, with a text of ours between them.
    pub(crate) fn joined<'a>(parts: impl IntoIterator<Item = Words<'a>>, between: &str) -> Words<'static> {
        let parts: Vec<String> = parts.into_iter().map(|part| part.0.into_owned()).collect();
        Words(parts.join(between).into())
    }

    /// The same for longer than its sentence lives.
    pub(crate) fn into_owned(self) -> Words<'static> {
        Words(self.0.into_owned().into())
    }

    /// The same as plain text. Each mark is one of ours, since all other text was escaped.
    pub(crate) fn plain(&self) -> String {
        let (mut text, mut rest) = (String::new(), &*self.0);
        while let Some(at) = rest.find(['<', '&']) {
            text += &rest[..at];
            let (end, meant) = match rest.as_bytes()[at] {
                b'<' => ('>', None),
                _ => (';', Some(())),
            };
            let length = rest[at..].find(end).map_or(rest.len() - at, |length| length + 1);
            let code = rest[at..at + length].trim_start_matches("&#").trim_end_matches(';');
            text.extend(meant.and_then(|()| char::from_u32(code.parse().ok()?)));
            rest = &rest[at + length..];
        }
        text + rest
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Words<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl HtmlSafe for Words<'_> {}

/// The way past the formatter: pages consist of many words.
impl FastWritable for Words<'_> {
    fn write_into(&self, page: &mut dyn fmt::Write, _: &dyn Values) -> askama::Result<()> {
        Ok(page.write_str(&self.0)?)
    }
}

/// What can be filled into a sentence.
pub(crate) trait Value {
    fn write(&self, html: &mut String);
}

impl Value for str {
    fn write(&self, html: &mut String) {
        escape(html, self);
    }
}

impl Value for String {
    fn write(&self, html: &mut String) {
        escape(html, self);
    }
}

impl Value for usize {
    fn write(&self, html: &mut String) {
        html.push_str(&self.to_string());
    }
}

impl Value for Words<'_> {
    fn write(&self, html: &mut String) {
        html.push_str(&self.0);
    }
}

impl<T: Value + ?Sized> Value for &T {
    fn write(&self, html: &mut String) {
        (**self).write(html);
    }
}

impl<T: Value + ?Sized> Value for Arc<T> {
    fn write(&self, html: &mut String) {
        (**self).write(html);
    }
}

fn escape(html: &mut String, text: &str) {
    Html.write_escaped_str(html, text).expect("a string takes all text");
}

impl Sentence {
    /// Reads a sentence into which these values are filled.
    ///
    /// # Errors
    /// It names another value or leaves one out, or has marks that a sentence cannot have.
    pub(super) fn parse(text: &str, values: &[&str]) -> Result<Sentence, String> {
        let (mut parts, mut html, mut rest) = (Vec::new(), String::new(), text);
        let (mut open, mut missing) = (None, values.to_vec());
        while let Some(at) = rest.find(['{', '<']) {
            let length = rest[at..].find(['}', '>']).ok_or_else(|| format!("{:?} has no end", &rest[at..]))? + 1;
            let (before, mark) = (&rest[..at], &rest[at..at + length]);
            rest = &rest[at + length..];
            escape(&mut html, before);
            let name = match mark.strip_prefix('{').and_then(|mark| mark.strip_suffix('}')) {
                Some(name) if name != LINK => name,
                _ => {
                    html += tag(mark, &mut open).ok_or_else(|| {
                        format!("{mark} cannot stand here: sentences have <a>…</a>, <b>…</b> and <i>…</i>, one after the other")
                    })?;
                    if mark != "<a>" {
                        continue;
                    }
                    LINK
                }
            };
            let value = values.iter().position(|value| *value == name).ok_or_else(|| unknown(name, values))?;
            missing.retain(|value| *value != name);
            parts.extend([SentencePart::Html(std::mem::take(&mut html)), SentencePart::Value(value)]);
            if name == LINK {
                html += "\">";
            }
        }
        escape(&mut html, rest);
        parts.push(SentencePart::Html(html));
        match (open, missing.first()) {
            (Some(end), _) => Err(format!("{end} is missing")),
            (None, Some(name)) => Err(format!("{} is missing", shown(name))),
            (None, None) => Ok(Sentence(parts)),
        }
    }

    /// The sentence with these values, in the order of their names.
    pub(super) fn fill(&self, values: &[&dyn Value]) -> Words<'_> {
        if let [SentencePart::Html(html)] = &self.0[..] {
            return Words(html.as_str().into());
        }
        let mut filled = String::new();
        for part in &self.0 {
            match part {
                SentencePart::Html(html) => filled += html,
                SentencePart::Value(at) => values[*at].write(&mut filled),
            }
        }
        Words(filled.into())
    }
}

/// A mark of ours in HTML, if it may follow the one that is open. After `<a` comes the address. All others have no quotes, since some sentences
/// stand in attributes.
fn tag(mark: &str, open: &mut Option<&'static str>) -> Option<&'static str> {
    let (html, opened) = match (mark, *open) {
        ("<a>", None) => ("<a href=\"", Some("</a>")),
        ("<b>", None) => ("<b>", Some("</b>")),
        ("<i>", None) => ("<span class=vh>", Some("</i>")),
        ("</a>", Some("</a>")) => ("</a>", None),
        ("</b>", Some("</b>")) => ("</b>", None),
        ("</i>", Some("</i>")) => ("</span>", None),
        _ => return None,
    };
    *open = opened;
    Some(html)
}

/// A value as it stands in a file.
fn shown(name: &str) -> String {
    if name == LINK { "<a>…</a>".to_owned() } else { format!("{{{name}}}") }
}

fn unknown(name: &str, values: &[&str]) -> String {
    let known: Vec<String> = values.iter().map(|name| shown(name)).collect();
    match known.is_empty() {
        true => format!("{} means nothing here: nothing is filled into this sentence", shown(name)),
        false => format!("{} means nothing here: this sentence has {}", shown(name), known.join(" and ")),
    }
}

//! Parses localized texts with placeholders and limited markup, and renders them as escaped HTML.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use askama::filters::{Escaper, Html, HtmlSafe};
use askama::{FastWritable, Values};
use symbolon_core::time::Wall;

/// The name of the placeholder for the URL of an `<a>` link.
const LINK_PLACEHOLDER: &str = "link";

/// A validated sentence of a page. Its literal text is already HTML-escaped.
pub struct Sentence(Vec<SentencePart>);

enum SentencePart {
    Html(String),
    /// A placeholder, as an index into the sentence's list of values.
    Value(usize),
}

/// A fragment of HTML. Templates insert it without further escaping.
#[derive(Clone, Debug)]
pub struct SafeHtml<'a>(Cow<'a, str>);

impl SafeHtml<'_> {
    /// Escapes untrusted text for HTML.
    pub fn escape(text: &str) -> SafeHtml<'static> {
        let mut html = String::with_capacity(text.len());
        escape(&mut html, text);
        SafeHtml(html.into())
    }

    /// Escapes text for HTML, and renders the parts between backticks, which recipes use, as code.
    pub fn with_code(text: &str) -> SafeHtml<'static> {
        let mut html = String::with_capacity(text.len());
        for (at, part) in text.split('`').enumerate() {
            let (begin, end) = if at % 2 == 1 { ("<code>", "</code>") } else { ("", "") };
            html += begin;
            escape(&mut html, part);
            html += end;
        }
        SafeHtml(html.into())
    }

    /// Escapes text for HTML, and renders all of it as code.
    pub fn code(text: &str) -> SafeHtml<'static> {
        SafeHtml(format!("<code>{}</code>", SafeHtml::escape(text)).into())
    }

    /// An HTML link to `address` with this label.
    pub fn link(address: &str, label: &str) -> SafeHtml<'static> {
        let mut html = "<a href=\"".to_owned();
        escape(&mut html, address);
        html += "\">";
        escape(&mut html, label);
        html += "</a>";
        SafeHtml(html.into())
    }

    /// A timestamp, which a script displays in the reader's time zone.
    pub fn time(at: Wall, label: &SafeHtml<'_>) -> SafeHtml<'static> {
        SafeHtml(format!("<time data-ms=\"{}\">{}</time>", at.0, label.0).into())
    }

    /// A date, which a script displays in the reader's time zone, since dates differ between zones around midnight.
    pub fn date(at: Wall, label: &SafeHtml<'_>) -> SafeHtml<'static> {
        SafeHtml(format!("<time data-ms=\"{}\" data-day>{}</time>", at.0, label.0).into())
    }

    /// A time of day with seconds, which a script displays in the reader's time zone.
    pub fn time_of_day(at: Wall, label: &SafeHtml<'_>) -> SafeHtml<'static> {
        SafeHtml(format!("<time data-ms=\"{}\" data-clock>{}</time>", at.0, label.0).into())
    }

    /// Joins HTML fragments with a trusted separator, which is not escaped.
    pub fn join<'a>(parts: impl IntoIterator<Item = SafeHtml<'a>>, separator: &str) -> SafeHtml<'static> {
        let parts: Vec<String> = parts.into_iter().map(|part| part.0.into_owned()).collect();
        SafeHtml(parts.join(separator).into())
    }

    /// Converts the fragment into an owned one that can outlive its sentence.
    pub fn into_owned(self) -> SafeHtml<'static> {
        SafeHtml(self.0.into_owned().into())
    }

    /// Converts the HTML to plain text. Every tag in it is one of ours, since all other text was escaped.
    pub fn to_plain_text(&self) -> String {
        let (mut text, mut rest) = (String::new(), &*self.0);
        while let Some(at) = rest.find(['<', '&']) {
            text += &rest[..at];
            let (end, entity) = match rest.as_bytes()[at] {
                b'<' => ('>', None),
                _ => (';', Some(())),
            };
            let length = rest[at..].find(end).map_or(rest.len() - at, |length| length + 1);
            let code = rest[at..at + length].trim_start_matches("&#").trim_end_matches(';');
            text.extend(entity.and_then(|()| char::from_u32(code.parse().ok()?)));
            rest = &rest[at + length..];
        }
        text + rest
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for SafeHtml<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl SafeHtml<'_> {
    /// Makes the fragment's links open in a new tab, for pages that cannot be reloaded.
    pub fn in_new_tab(&self) -> SafeHtml<'static> {
        SafeHtml(self.0.replace("<a href=", "<a target=\"_blank\" href=").into())
    }
}

impl HtmlSafe for SafeHtml<'_> {}

/// Bypasses the formatter for speed, since pages consist of many fragments.
impl FastWritable for SafeHtml<'_> {
    fn write_into(&self, page: &mut dyn fmt::Write, _: &dyn Values) -> askama::Result<()> {
        Ok(page.write_str(&self.0)?)
    }
}

/// A value that can fill a placeholder in a sentence.
pub trait PlaceholderValue {
    fn write(&self, html: &mut String);
}

impl PlaceholderValue for str {
    fn write(&self, html: &mut String) {
        escape(html, self);
    }
}

impl PlaceholderValue for String {
    fn write(&self, html: &mut String) {
        escape(html, self);
    }
}

impl PlaceholderValue for usize {
    fn write(&self, html: &mut String) {
        html.push_str(&self.to_string());
    }
}

impl PlaceholderValue for SafeHtml<'_> {
    fn write(&self, html: &mut String) {
        html.push_str(&self.0);
    }
}

impl<T: PlaceholderValue + ?Sized> PlaceholderValue for &T {
    fn write(&self, html: &mut String) {
        (**self).write(html);
    }
}

impl<T: PlaceholderValue + ?Sized> PlaceholderValue for Arc<T> {
    fn write(&self, html: &mut String) {
        (**self).write(html);
    }
}

fn escape(html: &mut String, text: &str) {
    Html.write_escaped_str(html, text).expect("a string takes all text");
}

impl Sentence {
    /// Parses a sentence whose placeholders are named in `values`.
    ///
    /// # Errors
    /// The sentence has an unknown placeholder, lacks a required one, or has markup that is not allowed.
    pub(super) fn parse(text: &str, values: &[&str]) -> Result<Sentence, String> {
        let (mut parts, mut html, mut rest) = (Vec::new(), String::new(), text);
        let (mut open, mut missing) = (None, values.to_vec());
        while let Some(at) = rest.find(['{', '<']) {
            let length =
                rest[at..].find(['}', '>']).ok_or_else(|| format!("{:?} has no closing bracket", &rest[at..]))? + 1;
            let (before, mark) = (&rest[..at], &rest[at..at + length]);
            rest = &rest[at + length..];
            escape(&mut html, before);
            let name = match mark.strip_prefix('{').and_then(|mark| mark.strip_suffix('}')) {
                Some(name) if name != LINK_PLACEHOLDER => name,
                _ => {
                    html += tag_html(mark, &mut open).ok_or_else(|| {
                        format!(
                            "{mark} is not allowed here: use only <a>…</a>, <b>…</b> and <i>…</i>, \
                             without nesting"
                        )
                    })?;
                    if mark != "<a>" {
                        continue;
                    }
                    LINK_PLACEHOLDER
                }
            };
            let value =
                values.iter().position(|value| *value == name).ok_or_else(|| unknown_placeholder(name, values))?;
            missing.retain(|value| *value != name);
            parts.extend([SentencePart::Html(std::mem::take(&mut html)), SentencePart::Value(value)]);
            if name == LINK_PLACEHOLDER {
                html += "\">";
            }
        }
        escape(&mut html, rest);
        parts.push(SentencePart::Html(html));
        match (open, missing.first()) {
            (Some(end), _) => Err(format!("{end} is missing")),
            (None, Some(name)) => Err(format!("{} is missing", placeholder_syntax(name))),
            (None, None) => Ok(Sentence(parts)),
        }
    }

    /// The sentence with these values, in the order of their names.
    pub(super) fn fill(&self, values: &[&dyn PlaceholderValue]) -> SafeHtml<'_> {
        if let [SentencePart::Html(html)] = &self.0[..] {
            return SafeHtml(html.as_str().into());
        }
        let mut filled = String::new();
        for part in &self.0 {
            match part {
                SentencePart::Html(html) => filled += html,
                SentencePart::Value(at) => values[*at].write(&mut filled),
            }
        }
        SafeHtml(filled.into())
    }
}

/// The HTML for a markup tag, if the tag may follow the one that is open. The caller appends the URL after `<a`. The
/// other tags contain no quotes, since some sentences are used in attributes.
fn tag_html(mark: &str, open: &mut Option<&'static str>) -> Option<&'static str> {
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

/// A placeholder as it is written in a language file.
fn placeholder_syntax(name: &str) -> String {
    if name == LINK_PLACEHOLDER { "<a>…</a>".to_owned() } else { format!("{{{name}}}") }
}

fn unknown_placeholder(name: &str, values: &[&str]) -> String {
    let known: Vec<String> = values.iter().map(|name| placeholder_syntax(name)).collect();
    match known.is_empty() {
        true => format!("unknown placeholder {}: this text has no placeholders", placeholder_syntax(name)),
        false => format!("unknown placeholder {}: this text uses {}", placeholder_syntax(name), known.join(" and ")),
    }
}

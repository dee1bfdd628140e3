//! Parses an HTTP response for the simulated browser: its status, its redirect target, and the forms in its HTML.

use anyhow::{Context, Result, ensure};
use hyper::HeaderMap;
use serde_json::Value;

use crate::client::browser::text_between;
use crate::client::http::{HttpRequest, Reply, post_form};

/// The maximum number of characters of a URL or a body that a failure message repeats.
const EXCERPT_CHARS: usize = 100;

pub(crate) struct Page {
    /// The method and the URL of the request.
    request: String,
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
}

/// The fields that a browser submits for a form.
pub(crate) struct HtmlForm(Vec<(String, String)>);

impl Page {
    pub(crate) fn new(request: &HttpRequest, reply: Reply) -> Page {
        let request = format!("{} {}", request.method, excerpt(&request.path));
        Page { request, status: reply.status.as_u16(), text: reply.text(), headers: reply.headers }
    }

    /// The request and its outcome, for failure messages.
    pub fn summary(&self) -> String {
        let detail = match self.next_url() {
            Some(address) => format!(" and redirects to {}", excerpt(&address)),
            None if self.status >= 400 && !self.is_html() => format!(" {}", excerpt(&self.text)),
            None => String::new(),
        };
        format!("{} returns {}{detail}", self.request, self.status)
    }

    /// The status and the error message, without any secret from the URL.
    pub(crate) fn redacted_summary(&self) -> String {
        let body: Value = serde_json::from_str(&self.text).unwrap_or_default();
        let message = body["error_description"]
            .as_str()
            .or(body["message"].as_str())
            .map(str::to_owned)
            .or_else(|| html_error(&self.text));
        format!("HTTP {} {}", self.status, message.unwrap_or_default()).trim_end().to_owned()
    }

    /// A replacement for [`Page::redacted_summary`] if that has only a heading or a fragment of the page.
    pub fn explanation(&self) -> Option<String> {
        Some(format!("HTTP {}{}", self.status, explain_page(&self.text)?))
    }

    /// The value to which the response sets a cookie, unless it deletes the cookie.
    pub fn cookie(&self, name: &str) -> Option<String> {
        self.set_cookies().find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
    }

    /// The first cookie that the response sets whose name has this prefix, as `name=value`.
    pub(crate) fn cookie_pair(&self, prefix: &str) -> Option<String> {
        self.set_cookies().find(|(key, _)| key.starts_with(prefix)).map(|(key, value)| format!("{key}={value}"))
    }

    fn set_cookies(&self) -> impl Iterator<Item = (&str, &str)> {
        let headers = self.headers.get_all("set-cookie").iter();
        let pairs = headers.filter_map(|header| header.to_str().ok()?.split(';').next()?.split_once('='));
        pairs.filter(|(_, value)| !value.is_empty())
    }

    /// The targets of the links in the page's main content.
    pub fn links(&self) -> impl Iterator<Item = String> {
        let targets = text_between(&self.text, "<main", "</main>").unwrap_or_default().split(" href=\"").skip(1);
        targets.filter_map(|rest| Some(unescape(rest.split('"').next()?).split('#').next()?.to_owned()))
    }

    /// The value of a header; empty if it is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    pub(crate) fn is_html(&self) -> bool {
        self.header("content-type").starts_with("text/html")
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The JSON body of a successful response; null if there is no body.
    pub fn json(&self) -> Result<Value> {
        ensure!(self.is_success(), "a valid request is rejected: {}", self.summary());
        serde_json::from_str(if self.text.is_empty() { "null" } else { &self.text }).with_context(|| self.summary())
    }

    /// The address that the browser opens next, by a redirect or by a page that continues automatically.
    pub(crate) fn next_url(&self) -> Option<String> {
        match self.header("location") {
            "" => text_between(&self.text, "http-equiv=\"refresh\" content=\"0;url=", "\"").map(unescape),
            _ if self.status == 201 => None,
            address => Some(address.to_owned()),
        }
    }

    pub(crate) fn leads_to(&self, prefix: &str) -> bool {
        self.next_url().is_some_and(|address| address.starts_with(prefix))
    }

    /// Whether the response redirects to a page that confirms a change.
    pub(crate) fn confirms_change(&self) -> bool {
        self.status == 303 && self.header("location").contains("?done=")
    }

    /// The text between two pieces of HTML.
    pub(crate) fn text_between(&self, before: &str, after: &str) -> Result<String> {
        let found = text_between(&self.text, before, after).map(unescape);
        found.with_context(|| format!("{}, and the page lacks {before}", self.summary()))
    }

    /// The fields of the form with this action, as the page fills them in.
    pub(crate) fn form(&self, action: &str) -> Result<HtmlForm> {
        let html = text_between(&self.text, &format!("method=\"post\" action=\"{action}\""), "</form>");
        let html = html.with_context(|| format!("{}, and the page has no form for {action}", self.summary()))?;
        Ok(HtmlForm(html.match_indices('<').filter_map(|(at, _)| parse_form_field(&html[at + 1..])).collect()))
    }
}

impl HtmlForm {
    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// The request that submits the form after the user has changed these fields. An empty value clears a field.
    pub fn submit(&self, action: &str, changed: &[(&str, &str)]) -> HttpRequest {
        let kept = self.0.iter().filter(|(name, _)| changed.iter().all(|(other, _)| other != name));
        let kept = kept.map(|(name, value)| (name.as_str(), value.as_str()));
        let entered = changed.iter().copied().filter(|(_, value)| !value.is_empty());
        post_form(action, &kept.chain(entered).collect::<Vec<_>>())
    }
}

/// The most specific error message in a page: its alert, the details or the text of an error page, or else its title.
fn html_error(html: &str) -> Option<String> {
    let alert = text_between(html, " role=\"alert\"", "</p>").and_then(|rest| Some(rest.split_once('>')?.1));
    let problem = html.split_once("class=\"problem\"").and_then(|(_, page)| {
        text_between(page, "<dd>", "</dd>").or(text_between(page, "<p class=\"lead\">", "</p>"))
    });
    let markup = alert.or(problem).or(text_between(html, "<title>", "<")?.split(" · ").next())?;
    Some(strip_tags(markup))
}

/// Describes a page that has neither an alert nor error details, by the error of a field or else by its title.
fn explain_page(html: &str) -> Option<String> {
    let title = strip_tags(text_between(html, "<title>", "<")?.split(" · ").next()?);
    let is_error_page = html.contains("class=\"problem\"");
    if html.contains(" role=\"alert\"") || is_error_page && html.contains("<dd>") {
        return None;
    }
    Some(match text_between(html, "<p class=\"err\"", "</p>").and_then(|rest| rest.split_once('>')) {
        Some((_, error)) => format!(" in the form “{title}”: {}", strip_tags(error)),
        None if is_error_page => format!(" with the error page “{title}”"),
        None => format!(" with the page “{title}”"),
    })
}

fn strip_tags(html: &str) -> String {
    unescape(&html.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text)).collect::<String>())
}

/// The name and value that an element contributes to its form. `html` starts after the element's `<`.
fn parse_form_field(html: &str) -> Option<(String, String)> {
    let (tag, content) = html.split_once('>')?;
    let attribute = |name: &str| text_between(tag, &format!(" {name}=\""), "\"").map(unescape);
    let value = match (tag.split(' ').next()?, attribute("type").as_deref()) {
        ("textarea", _) => unescape(content.split('<').next()?),
        ("select", _) => {
            let mut options = content.split("</select>").next()?.split("<option").skip(1);
            let selected = options.clone().find(|option| option.contains(" selected>")).or(options.next())?;
            unescape(text_between(selected, " value=\"", "\"")?)
        }
        ("input", Some("checkbox" | "radio")) if !tag.contains(" checked") => return None,
        ("input", Some("checkbox")) => attribute("value").unwrap_or_else(|| "on".into()),
        ("input", _) => attribute("value").unwrap_or_default(),
        _ => return None,
    };
    Some((attribute("name")?, value))
}

fn unescape(html: &str) -> String {
    let entities = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&"), ("&amp;", "&")];
    entities.iter().fold(html.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

fn excerpt(text: &str) -> String {
    text.chars().take(EXCERPT_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::{explain_page, html_error};

    #[test]
    fn a_page_title_is_never_presented_as_the_reason() {
        for (body, expected) in [
            (r#"<p class="err" id="name">It is taken.</p>"#, Some(" in the form “Rename”: It is taken.")),
            (r#"<svg class="problem"></svg><p class="lead">Go back.</p>"#, Some(" with the error page “Rename”")),
            ("<p>Welcome</p>", Some(" with the page “Rename”")),
            (r#"<p role="alert">It is taken.</p>"#, None),
        ] {
            assert_eq!(explain_page(&format!("<title>Rename · issuer</title>{body}")).as_deref(), expected);
        }
    }

    #[test]
    fn html_error_prefers_the_reason_to_the_title() {
        let problem = r#"<svg class="problem"></svg><p class="lead">Try again.</p>"#;
        for (body, expected) in [
            (r#"<p class="note bad" role="alert">The <b>code</b> isn&#39;t valid.</p>"#, "The code isn't valid."),
            (format!("{problem}<dt>Error</dt><dd>unknown client</dd>").as_str(), "unknown client"),
            (problem, "Try again."),
            (r#"<p class="lead">Welcome</p>"#, "Sign in"),
        ] {
            assert_eq!(html_error(&format!("<title>Sign in · issuer</title>{body}")).as_deref(), Some(expected));
        }
    }
}

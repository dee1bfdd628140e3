//! A minimal browser for the sign-in check: it stores cookies, follows one link at a time, and submits forms. Each
//! request may go to a different node, as behind a load balancer.

use std::collections::BTreeMap;
use std::sync::Arc;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, COOKIE, LOCATION, ORIGIN, SET_COOKIE};
use hyper::{Request, Response};
use symbolon_core::login::session::{COOKIE as SESSION, COOKIE_OVER_TLS};
use symbolon_core::uri;
use zeroize::Zeroizing;

use super::CheckedNode;
use symbolon_server::net::client::Client;
use symbolon_server::net::urls;

/// The maximum number of stored cookies.
const MAX_COOKIES: usize = 16;

pub(super) struct Browser {
    client: Arc<Client>,
    /// The path in the issuer identifier. The nodes themselves serve without it.
    root: String,
    cookies: BTreeMap<String, Zeroizing<String>>,
}

/// A node's response: a redirect or an HTML page.
pub(super) struct BrowserResponse {
    location: Option<String>,
    html: String,
}

/// An HTML form, parsed from a page.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Form {
    action: String,
    fields: Vec<(String, String)>,
}

impl Browser {
    /// A new browser without any cookies.
    pub(super) fn new(client: Arc<Client>, issuer: &str) -> Browser {
        let root = urls::path_prefix(issuer);
        Browser { client, root, cookies: BTreeMap::new() }
    }

    /// Opens an address at a node.
    pub(super) async fn open(&mut self, node: &CheckedNode, address: &str) -> Result<BrowserResponse, String> {
        let request = Request::get(self.request_path(address)?);
        self.send(node, request.body(Full::default())).await
    }

    /// Sends a form with these fields filled in.
    pub(super) async fn submit(
        &mut self,
        node: &CheckedNode,
        form: &Form,
        typed: &[(&str, &str)],
    ) -> Result<BrowserResponse, String> {
        let defaults = form.fields.iter().filter(|(name, _)| typed.iter().all(|(typed, _)| typed != name));
        let defaults = defaults.map(|(name, value)| (name.as_str(), value.as_str()));
        let fields: Vec<(&str, &str)> = defaults.chain(typed.iter().copied()).collect();
        let body = serde_urlencoded::to_string(fields).map_err(|e| e.to_string())?;
        let request = Request::post(self.request_path(&form.action)?).header(ORIGIN, &node.origin);
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        self.send(node, request.body(Full::from(body))).await
    }

    /// The address of a path below the issuer URL.
    pub(super) fn absolute_url(&self, path: &str) -> String {
        format!("{}{path}", self.root)
    }

    /// Whether a session cookie is kept.
    pub(super) fn is_signed_in(&self) -> bool {
        [SESSION, COOKIE_OVER_TLS].iter().any(|name| self.cookies.contains_key(*name))
    }

    async fn send(
        &mut self,
        node: &CheckedNode,
        request: hyper::http::Result<Request<Full<Bytes>>>,
    ) -> Result<BrowserResponse, String> {
        let mut request = request.map_err(|e| e.to_string())?;
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={}", **value)).collect();
        if !cookies.is_empty() {
            let cookies = cookies.join("; ").try_into().map_err(|_| "a cookie is malformed")?;
            request.headers_mut().insert(COOKIE, cookies);
        }
        let response = self.client.exchange(&node.origin, request).await?;
        self.store_cookies(&response);
        let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
        let html = String::from_utf8_lossy(response.body()).into_owned();
        Ok(BrowserResponse { location: location.map(str::to_owned), html })
    }

    fn store_cookies(&mut self, response: &Response<Bytes>) {
        let set = response.headers().get_all(SET_COOKIE).iter().filter_map(|value| value.to_str().ok());
        for (name, value) in set.filter_map(|cookie| cookie.split(';').next()?.split_once('=')) {
            if value.is_empty() {
                self.cookies.remove(name);
            } else if self.cookies.len() < MAX_COOKIES || self.cookies.contains_key(name) {
                self.cookies.insert(name.to_owned(), Zeroizing::new(value.to_owned()));
            }
        }
    }

    /// Converts a redirect target into the path to request from a node. A URL of the app is an error.
    fn request_path<'a>(&self, address: &'a str) -> Result<&'a str, String> {
        let path = address.strip_prefix(&self.root).filter(|path| path.starts_with('/') && !path.starts_with("//"));
        path.ok_or_else(|| match redirect_error(address) {
            Some(error) => format!("the browser was redirected to the app with an error: {error}"),
            None => "the browser was redirected away before the flow was complete".to_owned(),
        })
    }
}

/// The error with which a browser is sent back to an app (RFC 6749, section 4.1.2.1).
pub(super) fn redirect_error(address: &str) -> Option<String> {
    let parameters: BTreeMap<String, String> = serde_urlencoded::from_str(uri::query(address)?).ok()?;
    let error = parameters.get("error")?;
    Some(
        parameters
            .get("error_description")
            .map_or_else(|| error.clone(), |description| format!("{error}, {description}")),
    )
}

impl BrowserResponse {
    /// The URL that the browser loads next without user action, named by a redirect or by the page.
    pub(super) fn redirect_target(&self) -> Result<String, String> {
        let refresh = || self.html.split_once("http-equiv=\"refresh\"")?.1.split_once("url=")?.1.split('"').next();
        let next = self.location.clone().or_else(|| refresh().map(unescape));
        next.ok_or_else(|| self.page_error())
    }

    pub(super) fn parse_form(&self) -> Result<Form, String> {
        let form =
            self.html.split_once("<form").and_then(|(_, rest)| rest.split_once("</form>")).map(|(form, _)| form);
        form.and_then(Form::read).ok_or_else(|| self.page_error())
    }

    /// The text between two pieces of markup.
    pub(super) fn text_between(&self, begin: &str, end: &str) -> Result<String, String> {
        let found = self.html.split_once(begin).and_then(|(_, rest)| rest.split_once(end));
        found.map(|(text, _)| unescape(text)).ok_or_else(|| self.page_error())
    }

    /// Describes an unexpected page by its alert or heading.
    fn page_error(&self) -> String {
        let between = |begin: &str| {
            let rest = self.html.split_once(begin)?.1;
            Some(unescape(rest.split('<').next()?.trim())).filter(|text| !text.is_empty())
        };
        match between("role=\"alert\">").or_else(|| between("<h1>")) {
            Some(said) => format!("the page shows: {said}"),
            None => "the response is not the expected page".to_owned(),
        }
    }
}

impl Form {
    /// Reads what follows `<form`.
    fn read(form: &str) -> Option<Form> {
        let (head, body) = form.split_once('>')?;
        let inputs = body.split("<input").skip(1).filter_map(|input| input.split('>').next());
        let field = |input| Some((attribute(input, "name")?, attribute(input, "value").unwrap_or_default()));
        Some(Form { action: attribute(head, "action")?, fields: inputs.filter_map(field).collect() })
    }
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    rest.split_once('"').map(|(value, _)| unescape(value))
}

/// Text with its character references replaced: numbers, and the few names that escape markup.
fn unescape(text: &str) -> String {
    let mut parts = text.split('&');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let replaced = part.split_once(';').and_then(|(name, rest)| Some((decode_entity(name)?, rest)));
        match replaced {
            Some((character, rest)) => {
                plain.push(character);
                plain.push_str(rest);
            }
            None => {
                plain.push('&');
                plain.push_str(part);
            }
        }
    }
    plain
}

fn decode_entity(name: &str) -> Option<char> {
    match (name, name.strip_prefix('#')) {
        (_, Some(number)) => match number.strip_prefix(['x', 'X']) {
            Some(hex) => char::from_u32(u32::from_str_radix(hex, 16).ok()?),
            None => char::from_u32(number.parse().ok()?),
        },
        ("amp", _) => Some('&'),
        ("lt", _) => Some('<'),
        ("gt", _) => Some('>'),
        ("quot", _) => Some('"'),
        ("apos", _) => Some('\''),
        _ => None,
    }
}

//! The browser that tests use for pages and forms. It keeps cookies, and follows no redirects.

use std::collections::BTreeMap;

use http_body_util::Full;
use hyper::Request;
use hyper::http::request::Builder;
use serde_json::Value;

use super::{FORM_CONTENT_TYPE, TestNode, TestResponse};

pub const ISSUER: &str = "https://id.example";

type Cookies = BTreeMap<String, String>;

#[derive(Clone)]
pub struct Browser<'a> {
    /// The node of the current page, which receives requests for paths.
    pub world: &'a TestNode,
    /// The cookies of that node.
    pub cookies: Cookies,
    /// The other nodes that an absolute URL can lead to, each with its own cookies.
    other_sites: Vec<(&'a TestNode, Cookies)>,
    is_direct: bool,
    /// Whether the current page forbids referrers, so that its forms have the origin `null` (Fetch, section 3.2).
    hides_origin: bool,
}

impl<'a> Browser<'a> {
    /// A browser that reaches the node as [`ISSUER`].
    pub fn new(world: &'a TestNode) -> Self {
        Browser { world, cookies: Cookies::new(), other_sites: Vec::new(), is_direct: false, hides_origin: false }
    }

    /// A browser that reaches nodes at their own addresses, over plain HTTP.
    pub fn direct(world: &'a TestNode) -> Self {
        Browser { is_direct: true, ..Browser::new(world) }
    }

    /// Lets a direct browser also open the URLs of another node.
    pub fn with_site(mut self, node: &'a TestNode) -> Self {
        self.other_sites.push((node, Cookies::new()));
        self
    }

    /// A copy of this browser that sends its cookies to another node, as it would behind a load balancer.
    pub fn routed_to(&self, world: &'a TestNode) -> Self {
        Browser { world, ..self.clone() }
    }

    /// Switches to a node, and deletes its cookies.
    pub fn clear_cookies(&mut self, node: &TestNode) {
        self.select_site(&format!("{}/", direct_origin(node)));
        self.cookies.clear();
    }

    /// Switches to the node that `url` names, if any, and returns the request target.
    fn select_site<'u>(&mut self, url: &'u str) -> &'u str {
        let path_at = |node: &TestNode| url.strip_prefix(&direct_origin(node)).filter(|path| path.starts_with('/'));
        if let Some((node, cookies)) = self.other_sites.iter_mut().find(|(node, _)| path_at(node).is_some()) {
            std::mem::swap(node, &mut self.world);
            std::mem::swap(cookies, &mut self.cookies);
        }
        path_at(self.world).unwrap_or(url)
    }

    fn post_request(&mut self, url: &str, content_type: &str) -> Builder {
        let path = self.select_site(url);
        let origin = if self.is_direct { direct_origin(self.world) } else { ISSUER.to_owned() };
        let origin = if self.hides_origin { "null" } else { &origin };
        Request::post(path).header("content-type", content_type).header("origin", origin)
    }

    pub async fn send(&mut self, request: Builder, body: String) -> TestResponse {
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let request = if self.is_direct { request } else { request.header("host", "id.example") };
        let request = request.header("cookie", cookies.join("; "));
        let answer = self.world.send(request.body(Full::from(body)).expect("a request")).await;
        if answer.header("content-type").starts_with("text/html") {
            self.hides_origin = answer.header("referrer-policy") == "no-referrer";
        }
        for cookie in answer.headers.get_all("set-cookie") {
            let (pair, rest) = cookie.to_str().expect("text").split_once(';').expect("attributes");
            let (name, value) = pair.split_once('=').expect("a pair");
            match rest.ends_with("Max-Age=0") {
                true => self.cookies.remove(name),
                false => self.cookies.insert(name.to_owned(), value.to_owned()),
            };
        }
        answer
    }

    pub async fn get(&mut self, url: &str) -> TestResponse {
        let path = self.select_site(url);
        self.send(Request::get(path), String::new()).await
    }

    /// The HTML of a page that must exist.
    pub async fn page(&mut self, url: &str) -> String {
        html(&self.get(url).await.expect(200))
    }

    pub async fn post(&mut self, url: &str, form: &[(&str, &str)]) -> TestResponse {
        let request = self.post_request(url, FORM_CONTENT_TYPE);
        self.send(request, serde_urlencoded::to_string(form).expect("pairs")).await
    }

    /// Submits a multipart form whose field `logo` has this file.
    pub async fn upload(&mut self, url: &str, form: &[(&str, &str)], file: &str) -> TestResponse {
        let part = |name: &str, more: &str, value: &str| {
            format!("--boundary\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{value}\r\n")
        };
        let fields: String = form.iter().map(|(name, value)| part(name, "", value)).collect();
        let body = format!("{fields}{}--boundary--\r\n", part("logo", "; filename=\"logo.png\"", file));
        let request = self.post_request(url, "multipart/form-data; boundary=boundary");
        self.send(request, body).await
    }

    pub async fn json(&mut self, url: &str, body: Value) -> TestResponse {
        let request = self.post_request(url, "application/json");
        self.send(request, body.to_string()).await
    }

    /// Submits the password step of a sign-in. `request` is the query of the sign-in page.
    pub async fn sign_in(&mut self, request: &str, user: &str, password: &str) -> TestResponse {
        self.post("/ui/sign-in", &[("request", request), ("username", user), ("password", password)]).await
    }

    /// Submits the password step of a sign-in for the account page.
    pub async fn password(&mut self, user: &str) -> TestResponse {
        self.sign_in("to=/ui/account", user, "alice123").await
    }
}

fn direct_origin(node: &TestNode) -> String {
    format!("http://{}", node.node.address)
}

pub fn html(answer: &TestResponse) -> String {
    String::from_utf8(answer.body.to_vec()).expect("text")
}

/// The value of a field or button.
pub fn form_value(html: &str, name: &str) -> String {
    let (_, rest) = html.split_once(&format!("name=\"{name}\" value=\"")).expect("the field is there");
    rest.split('"').next().expect("it ends").to_owned()
}

/// The text between the first `before` and the next `after`.
#[track_caller]
pub fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    let (_, rest) = text.split_once(before).unwrap_or_else(|| panic!("{before} is missing: {text}"));
    rest.split_once(after).unwrap_or_else(|| panic!("{after} is missing: {rest}")).0
}

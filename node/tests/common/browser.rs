//! A browser with its cookies, on the pages of a node whose issuer is [`ISSUER`].

use std::collections::BTreeMap;

use http_body_util::Full;
use hyper::Request;
use serde_json::Value;

use super::{FORM, TestNode, TestResponse};

pub const ISSUER: &str = "https://id.example";

/// A browser with its cookies, on our pages.
pub struct Browser<'a> {
    pub world: &'a TestNode,
    pub cookies: BTreeMap<String, String>,
}

impl Browser<'_> {
    pub fn new(world: &TestNode) -> Browser<'_> {
        Browser { world, cookies: BTreeMap::new() }
    }

    pub async fn send(&mut self, request: hyper::http::request::Builder, body: String) -> TestResponse {
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let request = request.header("host", "id.example").header("cookie", cookies.join("; "));
        let answer = self.world.send(request.body(Full::from(body)).expect("a request")).await;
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

    pub async fn get(&mut self, path: &str) -> TestResponse {
        self.send(Request::get(path), String::new()).await
    }

    pub async fn post(&mut self, path: &str, form: &[(&str, &str)]) -> TestResponse {
        let request = Request::post(path).header("content-type", FORM).header("origin", ISSUER);
        self.send(request, serde_urlencoded::to_string(form).expect("pairs")).await
    }

    /// Submits a multipart form whose field `logo` has this file.
    pub async fn upload(&mut self, path: &str, form: &[(&str, &str)], file: &str) -> TestResponse {
        let part = |name: &str, more: &str, value: &str| {
            format!("--boundary\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{value}\r\n")
        };
        let fields: String = form.iter().map(|(name, value)| part(name, "", value)).collect();
        let body = format!("{fields}{}--boundary--\r\n", part("logo", "; filename=\"logo.png\"", file));
        let request = Request::post(path).header("content-type", "multipart/form-data; boundary=boundary");
        self.send(request.header("origin", ISSUER), body).await
    }

    pub async fn json(&mut self, path: &str, body: Value) -> TestResponse {
        let request = Request::post(path).header("content-type", "application/json").header("origin", ISSUER);
        self.send(request, body.to_string()).await
    }

    /// Submits the password step of a sign-in for the account page.
    pub async fn password(&mut self, user: &str) -> TestResponse {
        let form = [("request", "to=/ui/account"), ("username", user), ("password", "alice123")];
        self.post("/ui/sign-in", &form).await
    }
}

pub fn html(answer: &TestResponse) -> String {
    String::from_utf8(answer.body.to_vec()).expect("text")
}

/// The value of a field or button.
pub fn value(html: &str, name: &str) -> String {
    let (_, rest) = html.split_once(&format!("name=\"{name}\" value=\"")).expect("the field is there");
    rest.split('"').next().expect("it ends").to_owned()
}

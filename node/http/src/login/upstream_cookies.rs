//! The cookies that bind a sign-in at an upstream provider to the browser that began it.
//!
//! Each attempt has its own cookie, so that tabs can finish in any order. Attempts that exceed the limit use a shared
//! cookie instead, which contains only the latest of them.

use axum::response::Response;
use hyper::HeaderMap;
use hyper::header::{COOKIE, SET_COOKIE};
use symbolon_base::formats::headers::split_header;
use symbolon_core::oauth::UpstreamRedirect;
use zeroize::Zeroizing;

use crate::app::App;
use crate::middleware::read::FormFields;

const SHARED_COOKIE: &str = "symbolon_journey";
const ATTEMPT_PREFIX: &str = "symbolon_journey_";
const MAX_AGE_S: u64 = 3600;
/// The characters of `state` that make a cookie's name unique.
const ID_CHARS: usize = 8;
/// The total size of the attempts' own cookies. It keeps abandoned attempts from accumulating.
const MAX_ATTEMPT_COOKIE_BYTES: usize = 1500;

/// The cookies of one attempt in one browser.
pub(super) struct AttemptCookies<'a> {
    app: &'a App,
    headers: &'a HeaderMap,
    own_name: String,
}

impl<'a> AttemptCookies<'a> {
    /// The cookies of the attempt with this `state` parameter.
    pub(super) fn new(app: &'a App, headers: &'a HeaderMap, state: Option<&str>) -> AttemptCookies<'a> {
        // All encrypted states begin alike, so the name comes from the end.
        let id: String =
            state.unwrap_or_default().chars().rev().filter(char::is_ascii_alphanumeric).take(ID_CHARS).collect();
        AttemptCookies { app, headers, own_name: format!("{ATTEMPT_PREFIX}{id}") }
    }

    /// Adds the cookie of a new attempt to the response that leads to the provider.
    pub(super) fn begin(
        app: &App,
        headers: &HeaderMap,
        redirect: &UpstreamRedirect,
        mut response: Response,
    ) -> Response {
        let (_, query) = redirect.address.split_once('?').unwrap_or_default();
        let query = FormFields::parse(query.as_bytes()).unwrap_or_default();
        let cookies = AttemptCookies::new(app, headers, query.get("state"));

        let attempts = split_header(headers, COOKIE, b';').filter(|pair| pair.contains(ATTEMPT_PREFIX));
        let used_bytes: usize = attempts.map(str::len).sum();
        let fits = used_bytes + cookies.own_name.len() + redirect.cookie.len() < MAX_ATTEMPT_COOKIE_BYTES;
        let name = if fits { &cookies.own_name } else { SHARED_COOKIE };

        cookies.set(&mut response, name, &redirect.cookie, MAX_AGE_S);
        response
    }

    /// The value with which the core verifies the callback.
    pub(super) fn value(&self) -> Option<Zeroizing<String>> {
        self.app
            .read_cookie(self.headers, &self.own_name)
            .or_else(|| self.app.read_cookie(self.headers, SHARED_COOKIE))
    }

    /// Deletes the attempt's cookies. The shared one stays if it belongs to a later attempt.
    pub(super) fn delete(&self, mut response: Response) -> Response {
        let value = self.value();
        for name in [self.own_name.as_str(), SHARED_COOKIE] {
            if self.app.read_cookie(self.headers, name) == value {
                self.set(&mut response, name, "", 0);
            }
        }
        response
    }

    /// The cookies are `Lax`, because the browser must send them when the provider redirects back from another site.
    fn set(&self, response: &mut Response, name: &str, value: &str, max_age_s: u64) {
        let cookie = self.app.set_cookie(&self.app.cookie_name(name), value, "Lax", max_age_s);
        response.headers_mut().append(SET_COOKIE, cookie);
    }
}

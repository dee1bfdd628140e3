//! Recognizes a browser by the cookies that this server has set in it.

use std::collections::BTreeMap;

use hyper::HeaderMap;
use hyper::header::{COOKIE, SET_COOKIE};
use sha2::{Digest, Sha256};
use symbolon_base::formats::headers::split_header;
use symbolon_core::login::session;
use zeroize::Zeroizing;

use crate::pages::zone;

/// Changes with each accepted form, and is never read. Chromium restores even a `no-store` page on Back unless a cookie
/// has changed, and a deliberate second use of that page's form would then count as a repeat.
pub(super) const SUBMITTED_COOKIE: &str = "symbolon_submitted";
pub(super) const SUBMITTED_MAX_AGE_S: u64 = 60;

/// The cookies of this server in one browser, by name.
#[derive(Clone, Default)]
pub(super) struct BrowserCookies(BTreeMap<String, Zeroizing<String>>);

impl BrowserCookies {
    pub(super) fn from_request(headers: &HeaderMap) -> BrowserCookies {
        let mut cookies = BrowserCookies::default();
        // Of two cookies with one name, handlers read the first.
        split_header(headers, COOKIE, b';').rev().for_each(|pair| cookies.set(pair));
        cookies
    }

    /// The cookies that the browser has once it has received a response with these headers.
    pub(super) fn after_response(&self, headers: &HeaderMap) -> BrowserCookies {
        let mut cookies = self.clone();
        let lines = headers.get_all(SET_COOKIE).into_iter().filter_map(|line| line.to_str().ok());
        lines.filter_map(|line| line.split(';').next()).for_each(|pair| cookies.set(pair));
        cookies
    }

    /// Applies `name=value`. This server deletes a cookie by setting an empty value.
    fn set(&mut self, pair: &str) {
        let Some((name, value)) = pair.split_once('=') else { return };
        // Other apps on this host, other forms, and the script that reports the time zone change cookies at any time.
        let bare_name = name.trim_start_matches("__Host-");
        let is_volatile = [zone::NAME_COOKIE, zone::OFFSET_COOKIE, SUBMITTED_COOKIE].contains(&bare_name);
        if !bare_name.starts_with("symbolon_") || is_volatile {
            return;
        }

        if value.is_empty() {
            self.0.remove(name);
        } else {
            self.0.insert(name.to_owned(), Zeroizing::new(value.to_owned()));
        }
    }

    pub(super) fn session(&self) -> Option<&str> {
        let cookie = self.0.get(session::COOKIE_OVER_TLS).or_else(|| self.0.get(session::COOKIE));
        cookie.map(|value| value.as_str())
    }

    pub(super) fn digest(&self) -> [u8; 32] {
        let mut hasher = Sha256::new();
        for (name, value) in &self.0 {
            [name.as_str(), "=", value.as_str(), ";"].into_iter().for_each(|part| hasher.update(part));
        }
        hasher.finalize().into()
    }
}

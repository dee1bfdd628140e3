//! Explains the decision for a request without credentials, by running the check on the headers that a proxy would send.

use super::check::{CheckOptions, ProxyDecision, check_request};
use super::cookie_cache::ValidCookieCache;
use super::endpoint::CheckScope;
use super::public::{bypass_request, is_disabled};
use super::request::{Headers, ProxyRequest};
use crate::fault::{Invalid, Message};
use crate::request::{Context, Outcome};
use crate::state::{BypassAddress, BypassPart, Client, SiteOrigin};
use crate::uri;

/// A request to a protected site, as an administrator describes it.
#[derive(Clone, Copy, Debug)]
pub struct DescribedRequest<'a> {
    /// The absolute URL.
    pub url: &'a str,
    /// The HTTP method, in any case.
    pub method: &'a str,
    /// The client's address, if it is known.
    pub address: Option<BypassAddress>,
    /// The URL or origin of the page that sends the request, if any.
    pub origin: Option<&'a str>,
    /// The app whose own endpoint the proxy calls. `None` for the shared endpoint.
    pub app: Option<&'a str>,
}

/// The check's decision, and the facts behind it.
#[derive(Debug)]
pub struct RequestExplanation {
    /// The ID of the app that protects the URL.
    pub app: Option<String>,
    /// The decision.
    pub decision: ProxyDecision,
    /// Whether the app is disabled, so that its bypass entries do not apply.
    pub is_disabled: bool,
    /// The app's bypass entries.
    pub entries: Vec<EntryExplanation>,
}

/// How one bypass entry compares with a request.
#[derive(Debug)]
pub struct EntryExplanation {
    /// The stored entry.
    pub entry: String,
    /// The stable name of the first reason why the entry does not match. `None` if it matches.
    pub mismatch: Option<&'static str>,
}

impl DescribedRequest<'_> {
    /// Decides the request on this node's data.
    ///
    /// # Errors
    /// If the URL, method or origin is malformed.
    pub fn explain(&self, on: &Context<'_>) -> Result<RequestExplanation, Invalid> {
        let headers = self.headers()?;
        let options = CheckOptions { app: self.app, scope: CheckScope::WholeSite, address: self.address };
        let checked = match check_request(on, &ValidCookieCache::default(), options, headers.iter()) {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => answer,
            Outcome::Work(_) => unreachable!("a check without credentials requires no slow work"),
        };

        let app = checked.app.as_deref();
        let entries = app.and_then(|app| on.state.get::<Client>(app)).into_iter().flat_map(|client| &client.bypass);
        let request = ProxyRequest::read(headers.iter()).expect("no header is repeated");
        let request = bypass_request(&request, self.address);
        let reason = |part: BypassPart| match part {
            BypassPart::Method => "method",
            BypassPart::Path if request.path.is_none() => "ambiguous_path",
            BypassPart::Path => "path",
            BypassPart::Network => match request.address {
                Some(BypassAddress::Client(_)) => "network",
                Some(BypassAddress::Gateway(_)) => "gateway_address",
                None => "unknown_address",
            },
        };

        Ok(RequestExplanation {
            entries: entries
                .map(|entry| EntryExplanation { entry: entry.clone(), mismatch: request.mismatch(entry).map(reason) })
                .collect(),
            is_disabled: app.is_some_and(|app| is_disabled(on.state, app)),
            app: checked.app,
            decision: checked.decision,
        })
    }

    fn headers(&self) -> Result<Headers, Invalid> {
        if self.method.is_empty() || !self.method.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-') {
            let problem = Message::new(
                "request_method_invalid",
                "{method:?} is not one HTTP method, such as POST",
                &[&self.method],
            );
            return Err(Invalid::with_message("method", problem));
        }
        let site = origin_of("url", self.url)?;

        // Browsers omit the fragment, and request `/` for an empty path.
        let after_host = &uri::without_scheme(self.url)[uri::authority(self.url).len()..];
        let target = after_host.split('#').next().unwrap_or_default();
        let mut headers = vec![
            ("x-forwarded-proto", if site.is_secure() { "https" } else { "http" }.to_owned()),
            ("x-forwarded-host", uri::authority(site.as_str()).to_owned()),
            ("x-forwarded-method", self.method.to_ascii_uppercase()),
            ("x-forwarded-uri", format!("/{}", target.strip_prefix('/').unwrap_or(target))),
        ];

        if self.url.starts_with(['w', 'W']) {
            headers.push(("sec-fetch-mode", "websocket".to_owned()));
        }
        if let Some(page) = self.origin {
            headers.push(("origin", origin_of("origin", page)?.to_string()));
            if self.method.eq_ignore_ascii_case("OPTIONS") {
                headers.push(("access-control-request-method", "POST".to_owned()));
            }
        }
        Ok(headers.into_iter().collect())
    }
}

fn origin_of(field: &'static str, url: &str) -> Result<SiteOrigin, Invalid> {
    SiteOrigin::from_url(url).ok_or_else(|| {
        let problem = Message::new(
            "request_url_invalid",
            "{url:?} is not a URL with an ASCII host name, such as https://wiki.example.org/page",
            &[&url],
        );
        Invalid::with_message(field, problem)
    })
}

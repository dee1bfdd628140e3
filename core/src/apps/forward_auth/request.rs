//! Reads the headers that a proxy sends, in one pass and without copying them.
//!
//! Besides the forwarded headers, a check reads `Cookie`, `Authorization`, `Accept`, `Origin`, `Referer`,
//! `X-Requested-With`, `Upgrade-Insecure-Requests`, `Sec-Fetch-*` and `Sec-WebSocket-*`, and the names of all others.
//! In `X-Forwarded-Proto`, `wss` and `ws` mean `https` and `http`. A service worker turns a navigation's
//! `Sec-Fetch-Mode` into `same-origin`; such a request counts as a navigation if it accepts `text/html`, is not marked as
//! a script's by `X-Requested-With`, and has `Upgrade-Insecure-Requests`.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use crate::login::is_app_password;
use crate::oauth::MAX_AUTHORIZATION_BYTES;
use crate::state::SiteOrigin;

/// The origins of browser extensions begin with one of these.
const EXTENSION_SCHEMES: [&str; 3] = ["chrome-extension://", "moz-extension://", "safari-web-extension://"];

/// A request below a site's `/.symbolon/` path, which a node serves instead of the app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SitePath {
    /// Starts a sign-in.
    SignIn,
    /// Completes a sign-in.
    Callback,
    /// Ends the session.
    Logout,
    /// Any other path or method.
    Unknown,
}

/// A copy of a request's headers, with lowercase names.
#[derive(Default)]
pub struct Headers(Vec<(String, Zeroizing<Vec<u8>>)>);

impl Headers {
    /// The names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_slice()))
    }
}

impl<N: AsRef<str>, V: AsRef<[u8]>> FromIterator<(N, V)> for Headers {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(headers: I) -> Headers {
        let copy = |(name, value): (N, V)| (name.as_ref().to_ascii_lowercase(), value.as_ref().to_vec().into());
        Headers(headers.into_iter().map(copy).collect())
    }
}

/// Prints no values, because they contain credentials.
impl fmt::Debug for Headers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter().map(|(name, _)| name)).finish()
    }
}

/// Whether an app could read a header with this name as one of the identity headers. CGI and many frameworks ignore
/// case, and treat all punctuation alike.
pub(crate) fn is_identity_header(name: &str) -> bool {
    let letters = || name.bytes().filter(u8::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase());
    letters().next() == Some(b'r')
        && ["remoteuser", "remotename", "remoteemail", "remotegroups"]
            .iter()
            .any(|candidate| letters().eq(candidate.bytes()))
}

/// Whether an app could read the request's method from this lowercase header, with any punctuation.
fn is_method_override(name: &str) -> bool {
    let letters = || name.bytes().filter(u8::is_ascii_alphanumeric);
    name.starts_with('x')
        && ["xhttpmethodoverride", "xhttpmethod", "xmethodoverride"].iter().any(|known| letters().eq(known.bytes()))
}

/// The headers that decisions read.
#[derive(Default)]
pub(super) struct ProxyRequest<'a> {
    proto: Option<&'a [u8]>,
    host: Option<&'a [u8]>,
    pub method: Option<&'a [u8]>,
    pub uri: Option<&'a [u8]>,
    authorization: Option<&'a [u8]>,
    pub origin: Option<&'a [u8]>,
    referer: Option<&'a [u8]>,
    fetch_site: Option<&'a [u8]>,
    fetch_mode: Option<&'a [u8]>,
    accept: Option<&'a [u8]>,
    /// The first `Cookie` header, and any further ones.
    cookies: (&'a [u8], Vec<&'a [u8]>),
    is_websocket: bool,
    is_script: bool,
    is_web_view: bool,
    is_prefetch: bool,
    upgrades_insecure_requests: bool,
    pub has_identity_header: bool,
    /// Whether the request has `Access-Control-Request-Method`.
    pub is_preflight: bool,
    /// Whether a header asks the app to treat the request as one with another method.
    pub overrides_method: bool,
}

impl<'a> ProxyRequest<'a> {
    /// Reads headers with lowercase names. `None` if one is repeated that the proxy or the app might read differently.
    pub fn read(headers: impl Iterator<Item = (&'a str, &'a [u8])>) -> Option<ProxyRequest<'a>> {
        let mut request = ProxyRequest::default();
        for (name, value) in headers {
            let single = match name {
                "x-forwarded-proto" => &mut request.proto,
                "x-forwarded-host" => &mut request.host,
                "x-forwarded-method" => &mut request.method,
                "x-forwarded-uri" => &mut request.uri,
                "authorization" => &mut request.authorization,
                "origin" => &mut request.origin,
                "sec-fetch-site" => &mut request.fetch_site,
                "sec-fetch-mode" => &mut request.fetch_mode,
                _ => {
                    request.read_repeatable_header(name, value);
                    continue;
                }
            };
            if single.replace(value).is_some() {
                return None;
            }
        }
        Some(request)
    }

    fn read_repeatable_header(&mut self, name: &str, value: &'a [u8]) {
        match name {
            "cookie" if self.cookies.0.is_empty() => self.cookies.0 = value,
            "cookie" => self.cookies.1.push(value),
            "accept" => self.accept = self.accept.or(Some(value)),
            "referer" => self.referer = Some(value),
            // Proxies do not forward `Upgrade` to a check.
            "sec-websocket-key" | "sec-websocket-version" => self.is_websocket = true,
            // An Android WebView sends its app's package name, which contains a dot, with navigations too.
            "x-requested-with" if value.contains(&b'.') => self.is_web_view = true,
            "x-requested-with" => self.is_script = true,
            "upgrade-insecure-requests" => self.upgrades_insecure_requests = true,
            "sec-purpose" | "purpose" => self.is_prefetch = true,
            "access-control-request-method" => self.is_preflight = true,
            _ => {
                self.has_identity_header |= is_identity_header(name);
                self.overrides_method |= is_method_override(name);
            }
        }
    }

    /// The origin that the browser requested.
    pub fn site(&self) -> Option<SiteOrigin> {
        SiteOrigin::new(str::from_utf8(self.proto?).ok()?, str::from_utf8(self.host?).ok()?)
    }

    /// `None` unless the request is for a path below `/.symbolon/`.
    pub(crate) fn site_path(&self) -> Option<SitePath> {
        let name = self.uri?.strip_prefix(b"/.symbolon/")?.split(|byte| *byte == b'?').next()?;
        Some(match (self.method?, name) {
            (b"GET" | b"HEAD", b"sign-in") => SitePath::SignIn,
            (b"GET" | b"HEAD", b"callback") => SitePath::Callback,
            (b"GET" | b"HEAD" | b"POST", b"logout") => SitePath::Logout,
            _ => SitePath::Unknown,
        })
    }

    /// The names and values of all cookies. They are bytes, because the app's own cookies may be anything.
    pub fn cookies(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let lines = [self.cookies.0].into_iter().chain(self.cookies.1.iter().copied());
        lines.flat_map(|line| line.split(|byte| *byte == b';')).filter_map(|pair| {
            let pair = pair.trim_ascii();
            let at = pair.iter().position(|byte| *byte == b'=')?;
            Some((&pair[..at], &pair[at + 1..]))
        })
    }

    /// The username and password of Basic authentication, if the password has the format of an app password. Any other
    /// `Authorization` header is for the app.
    pub fn app_password(&self) -> Option<(String, Zeroizing<String>)> {
        let header = self.authorization.filter(|header| header.len() <= MAX_AUTHORIZATION_BYTES)?;
        let (_, encoded) = header.split_at_checked(6).filter(|(scheme, _)| scheme.eq_ignore_ascii_case(b"basic "))?;
        let pair = Zeroizing::new(STANDARD.decode(encoded.trim_ascii()).ok()?);
        // A username can contain a colon, but an app password cannot.
        let at = pair.iter().rposition(|byte| *byte == b':')?;
        let password = str::from_utf8(&pair[at + 1..]).ok().filter(|password| is_app_password(password))?;
        Some((String::from_utf8_lossy(&pair[..at]).into_owned(), password.to_owned().into()))
    }

    /// Whether the method only reads.
    pub(crate) fn is_safe_method(&self) -> bool {
        matches!(self.method, Some(b"GET" | b"HEAD" | b"OPTIONS"))
    }

    fn is_websocket(&self) -> bool {
        self.is_websocket || matches!(self.fetch_mode, Some(b"websocket"))
    }

    /// Whether a browser sent the request.
    pub fn is_from_browser(&self) -> bool {
        self.fetch_mode.is_some() || self.origin.is_some() || self.is_script || self.is_web_view
    }

    /// Whether a browser displays the response as a page.
    pub fn is_navigation(&self) -> bool {
        let accepts_html = |accept: &[u8]| accept.windows(9).any(|kind| kind.eq_ignore_ascii_case(b"text/html"));
        let wants_page = !self.is_script && !self.is_websocket && self.accept.is_some_and(accepts_html);
        match self.fetch_mode {
            // A service worker that passes a navigation on changes its mode, but keeps its other headers.
            Some(b"same-origin") => wants_page && self.upgrades_insecure_requests,
            Some(mode) => mode == b"navigate",
            None => wants_page,
        }
    }

    /// Whether a page of another origin writes or opens a WebSocket. `SameSite` cookies do not prevent that between
    /// the hosts of one domain.
    pub(crate) fn is_cross_origin_write(&self, site: &SiteOrigin) -> bool {
        (!self.is_safe_method() || self.is_websocket()) && self.is_cross_origin(site)
    }

    /// Whether a browser extension sent the request. One without permission for the site is marked as cross-site.
    pub(crate) fn is_from_extension(&self) -> bool {
        let is_extension =
            |origin: &[u8]| EXTENSION_SCHEMES.iter().any(|candidate| origin.starts_with(candidate.as_bytes()));
        self.origin.is_some_and(is_extension) && matches!(self.fetch_site, None | Some(b"none" | b"same-origin"))
    }

    fn is_cross_origin(&self, site: &SiteOrigin) -> bool {
        match (self.fetch_site, self.origin) {
            (Some(relation), _) if !matches!(relation, b"same-origin" | b"none") => true,
            // A page with `Referrer-Policy: no-referrer` sends its own forms with this origin.
            (relation, Some(b"null")) => !matches!(relation, Some(b"same-origin")),
            (_, Some(origin)) => str::from_utf8(origin).ok().and_then(SiteOrigin::parse).as_ref() != Some(site),
            (_, None) => false,
        }
    }

    /// Whether the user made this request on the site's own pages, or in the address bar.
    pub(crate) fn is_user_initiated(&self, site: &SiteOrigin) -> bool {
        let has_source = self.fetch_site.is_some() || self.origin.is_some() || self.referring_path(site).is_some();
        has_source && !self.is_cross_origin(site) && !self.is_prefetch
    }

    /// The path and query of the referring page, if it is on this site.
    pub(crate) fn referring_path(&self, site: &SiteOrigin) -> Option<&'a [u8]> {
        self.referer?.strip_prefix(site.as_str().as_bytes()).filter(|path| path.starts_with(b"/"))
    }
}

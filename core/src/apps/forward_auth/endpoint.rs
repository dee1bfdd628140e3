//! Parses the URL of a check endpoint, which determines where a check finds the original request.
//!
//! A proxy overwrites one set of headers, and passes on the client's values for the others. Therefore only the path,
//! which the proxy's configuration fixes, selects between them.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use crate::uri;

/// The prefix of the endpoints that select the app by host. It is outside `/forward-auth/`, so that no app ID collides
/// with it, and a node without these endpoints returns 404.
pub const SHARED_CHECK_PATH: &str = "/forward-auth-shared";

/// A header's lowercase name and its value.
type Header<'a> = (&'a str, &'a [u8]);

/// The protocol between a proxy and an endpoint. The variants are named after their path segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndpointKind {
    /// The proxy relays responses, and handles public paths itself.
    Check,
    /// The proxy reads only the status and headers, and handles public paths itself.
    Status,
    /// Like `Check`, but the node decides public paths.
    CheckAll,
    /// Like `Status`, but the node decides public paths.
    StatusAll,
    /// ingress-nginx sends `X-Original-URL`, and appends the host by which it routed the request.
    Ingress,
    /// The proxy checks every request, including those for `/.symbolon/`, and relays responses.
    Relay,
    /// The proxy reads only the status and headers, so it must route `/.symbolon/` to a node.
    Subrequest,
    /// Like `Relay`, but Envoy keeps the method and `Host`, and appends the path and query.
    Envoy,
}

/// The decisions that a proxy leaves to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckScope {
    /// Every checked request requires a credential.
    Credentials,
    /// The node also admits the requests that require none, such as those for public paths.
    Exemptions,
    /// The node also recognizes `/.symbolon/`, which never reaches the app.
    WholeSite,
}

impl EndpointKind {
    fn parse(name: &str) -> Option<EndpointKind> {
        Some(match name {
            "check" => EndpointKind::Check,
            "status" => EndpointKind::Status,
            "check-all" => EndpointKind::CheckAll,
            "status-all" => EndpointKind::StatusAll,
            "ingress" => EndpointKind::Ingress,
            "relay" => EndpointKind::Relay,
            "subrequest" => EndpointKind::Subrequest,
            "envoy" => EndpointKind::Envoy,
            _ => return None,
        })
    }

    /// The decisions that the node makes at this endpoint.
    pub fn scope(self) -> CheckScope {
        match self {
            EndpointKind::Check | EndpointKind::Status => CheckScope::Credentials,
            EndpointKind::CheckAll | EndpointKind::StatusAll | EndpointKind::Ingress => CheckScope::Exemptions,
            EndpointKind::Relay | EndpointKind::Subrequest | EndpointKind::Envoy => CheckScope::WholeSite,
        }
    }

    /// Whether the proxy relays a redirect to the browser. Otherwise it expects 401.
    pub fn relays_redirects(self) -> bool {
        matches!(self, EndpointKind::Check | EndpointKind::CheckAll | EndpointKind::Relay | EndpointKind::Envoy)
    }
}

/// The URL of a check.
pub struct CheckEndpoint<'a> {
    /// The app's ID, or `None` at a shared endpoint.
    pub app: Option<Cow<'a, str>>,
    /// The proxy's protocol.
    pub kind: EndpointKind,
    /// Whether a tunnel terminates TLS, so that the scheme is `https` regardless of what the proxy reports.
    pub is_behind_tunnel: bool,
    /// The path and query that follow the endpoint's name. Empty if no path follows.
    pub appended: &'a str,
}

impl<'a> CheckEndpoint<'a> {
    /// Parses a path with an optional query. `None` if it is not a check's.
    pub fn parse(target: &'a str) -> Option<CheckEndpoint<'a>> {
        let path = target.split_once('?').map_or(target, |(path, _)| path);
        let (app, rest) = match path.strip_prefix(SHARED_CHECK_PATH) {
            Some(rest) => (None, rest.strip_prefix('/')?),
            None => {
                let (app, rest) = path.strip_prefix("/forward-auth/")?.split_once('/')?;
                (Some(percent_decode_str(app).decode_utf8_lossy()), rest)
            }
        };

        let (name, appended_path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let appended = if appended_path.is_empty() { "" } else { &target[path.len() - appended_path.len()..] };
        let (name, is_behind_tunnel) = name.strip_suffix("-https").map_or((name, false), |name| (name, true));
        let kind = EndpointKind::parse(name)?;

        let exists = match kind {
            // An Envoy that called these by mistake would pass on the client's `X-Forwarded-Host`.
            EndpointKind::Relay | EndpointKind::Subrequest => appended.is_empty(),
            EndpointKind::Envoy => true,
            EndpointKind::Ingress => app.is_some(),
            EndpointKind::Check | EndpointKind::Status | EndpointKind::CheckAll | EndpointKind::StatusAll => {
                app.is_some() && !is_behind_tunnel
            }
        };
        (exists && !may_resolve_to_site_path(path)).then_some(CheckEndpoint { app, kind, is_behind_tunnel, appended })
    }

    /// The headers of a check that was sent with this method, with the original request in `X-Forwarded-*`.
    pub fn forwarded(
        &self,
        method: &'a str,
        headers: impl Iterator<Item = Header<'a>>,
    ) -> impl Iterator<Item = Header<'a>> {
        let is_envoy = self.kind == EndpointKind::Envoy;
        let is_behind_tunnel = self.is_behind_tunnel;

        let kept = translate_ingress(self.ingress_host(), headers).filter_map(move |(name, value)| match name {
            "x-forwarded-proto" if is_behind_tunnel => None,
            "x-forwarded-host" | "x-forwarded-method" | "x-forwarded-uri" if is_envoy => None,
            "host" if is_envoy => Some(("x-forwarded-host", value)),
            _ => Some((name, value)),
        });
        let added = [
            is_behind_tunnel.then_some(("x-forwarded-proto", b"https".as_slice())),
            is_envoy.then_some(("x-forwarded-method", method.as_bytes())),
            (is_envoy && !self.appended.is_empty()).then_some(("x-forwarded-uri", self.appended.as_bytes())),
        ];
        kept.chain(added.into_iter().flatten())
    }

    /// For ingress-nginx, the host by which it routed the request.
    pub fn ingress_host(&self) -> Option<&'a str> {
        (self.kind == EndpointKind::Ingress).then(|| self.appended.split(['/', '?']).nth(1).unwrap_or_default())
    }
}

/// ingress-nginx routes a request by its normalized path, but forwards the path as it was sent. A client could thus
/// reach a check through the route for `/.symbolon/`.
fn may_resolve_to_site_path(path: &str) -> bool {
    let decoded = percent_decode_str(path).decode_utf8_lossy();
    decoded.contains("/../") && decoded.contains("/.symbolon/")
}

/// If there is an `ingress_host`, derives `X-Forwarded-*` from `X-Original-*`.
fn translate_ingress<'h>(
    ingress_host: Option<&str>,
    headers: impl Iterator<Item = Header<'h>>,
) -> impl Iterator<Item = Header<'h>> {
    let translated = headers.flat_map(move |(name, value)| match (ingress_host, name) {
        (Some(host), "x-original-url") => {
            let [proto, host, uri] = split_url(value, host).unwrap_or_default();
            [("x-forwarded-proto", proto), ("x-forwarded-host", host), ("x-forwarded-uri", uri)].map(Some)
        }
        (Some(_), "x-original-method") => [Some(("x-forwarded-method", value)), None, None],
        (Some(_), _) if name.starts_with("x-forwarded-") => [None; 3],
        _ => [Some((name, value)), None, None],
    });
    translated.flatten()
}

/// The scheme, authority and target of a URL on this host. ingress-nginx builds the URL from the `Host` header, but
/// routes by the request line, in which a client can name another host.
fn split_url<'h>(url: &'h [u8], host: &str) -> Option<[&'h [u8]; 3]> {
    let (path_start, _) = url.iter().enumerate().filter(|(_, byte)| **byte == b'/').nth(2)?;
    let origin = str::from_utf8(&url[..path_start]).ok()?;
    let (scheme, authority) = origin.split_once("://")?;
    let is_routed = uri::host(origin).eq_ignore_ascii_case(host);
    is_routed.then_some([scheme.as_bytes(), authority.as_bytes(), &url[path_start..]])
}

/// The path of `check`, `status`, `check-all`, `status-all` or `ingress`. [`CheckEndpoint`] covers all endpoints.
#[derive(Debug, PartialEq, Eq)]
pub struct CheckPath<'a> {
    /// The app's ID.
    pub app: Cow<'a, str>,
    /// Whether the proxy relays a redirect to the browser. Otherwise it expects 401.
    pub relays_redirects: bool,
    /// Whether the proxy also checks requests for public paths, which the node must then admit.
    pub checks_public_paths: bool,
    /// For ingress-nginx, the host by which it routed the request.
    pub ingress_host: Option<&'a str>,
}

impl<'a> CheckPath<'a> {
    /// `None` for any other path. Further segments are ignored.
    pub fn parse(path: &'a str) -> Option<CheckPath<'a>> {
        let endpoint = CheckEndpoint::parse(path)?;
        if endpoint.is_behind_tunnel || endpoint.kind.scope() == CheckScope::WholeSite {
            return None;
        }

        Some(CheckPath {
            relays_redirects: endpoint.kind.relays_redirects(),
            checks_public_paths: endpoint.kind.scope() == CheckScope::Exemptions,
            ingress_host: endpoint.ingress_host(),
            app: endpoint.app?,
        })
    }

    /// The headers of a check, with the original request in `X-Forwarded-*`.
    pub fn forwarded<'h>(
        &self,
        headers: impl Iterator<Item = (&'h str, &'h [u8])>,
    ) -> impl Iterator<Item = (&'h str, &'h [u8])> {
        translate_ingress(self.ingress_host, headers)
    }
}

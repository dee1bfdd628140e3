//! Determines the client's address for bypass entries, and keeps each app's latest ones for `symbolon why`.
//!
//! Rate limits and the audit log fall back to the proxy's address. Here, that would put every client inside the proxy's
//! network, so the address is unknown instead.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::ConnectInfo;
use hyper::Uri;
use hyper::http::request::Parts;
use symbolon_api::access::SeenAddress;
use symbolon_base::callers::{TrustedProxies, forwarded_hops};
use symbolon_core::apps::forward_auth::{CheckEndpoint, EndpointKind};
use symbolon_core::state::BypassAddress;
use symbolon_core::time::Wall;

use crate::app::App;
use crate::app::client_address::bypass_address;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// The number of different addresses that are kept for each app.
const MAX_RECENT_ADDRESSES: usize = 5;
/// Beyond this number of apps, the addresses of another app are dropped. No decision depends on them.
const MAX_RECORDED_APPS: usize = 4096;

/// What a check's endpoint implies about `X-Forwarded-For`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AddressSource {
    /// The proxy's configuration may pass the client's own header unchanged.
    Untrusted,
    /// The proxy has set or appended the address of its peer.
    Proxy,
    /// As `Proxy`, but that peer is a tunnel and not the client.
    Tunnel,
}

/// The client's address, or why it is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckAddress {
    /// The address that trusted proxies reported.
    Reported(BypassAddress),
    /// The check came from this address, which is not in `http.proxies`.
    UnlistedProxy(IpAddr),
    /// The request reached the proxy from this address, which is not in `http.proxies`.
    UnlistedTunnel(IpAddr),
    /// The header is missing or malformed, or names no hop other than proxies and load balancers.
    NotForwarded,
    /// See [`AddressSource::Untrusted`].
    UnsupportedFormat,
}

impl CheckAddress {
    pub(super) fn reported(self) -> Option<BypassAddress> {
        match self {
            CheckAddress::Reported(address) => Some(address),
            _ => None,
        }
    }
}

/// The last hop of a check's `X-Forwarded-For` that is not a trusted proxy. The client can write any earlier one.
pub(super) fn client_address(app: &App, request: &Parts, source: AddressSource) -> CheckAddress {
    if source == AddressSource::Untrusted {
        return CheckAddress::UnsupportedFormat;
    }
    // The server adds this extension only if the caller is one of the proxies.
    let Some(trusted) = request.extensions.get::<Arc<TrustedProxies>>() else {
        let caller = request.extensions.get::<ConnectInfo<SocketAddr>>();
        return caller.map_or(CheckAddress::NotForwarded, |it| CheckAddress::UnlistedProxy(it.0.ip().to_canonical()));
    };

    let mut hops = forwarded_hops(&request.headers).map(|hop| hop.ip().to_canonical()).peekable();
    if is_from_traefik_loop(&request.uri) {
        hops.next_if_eq(&IpAddr::V4(Ipv4Addr::LOCALHOST));
    }

    match hops.enumerate().find(|(_, hop)| !trusted.is_proxy(*hop)) {
        Some((0, hop)) if source == AddressSource::Tunnel => CheckAddress::UnlistedTunnel(hop),
        Some((_, hop)) if hop.is_loopback() => CheckAddress::UnlistedTunnel(hop),
        Some((_, hop)) if !trusted.is_balancer(hop) => {
            CheckAddress::Reported(bypass_address(hop, app.classify_address(hop)))
        }
        Some(_) | None => CheckAddress::NotForwarded,
    }
}

/// Traefik balances checks through an entry point of its own, which routes by this parameter and appends `127.0.0.1`.
/// At Envoy's endpoints, the query is the client's.
fn is_from_traefik_loop(uri: &Uri) -> bool {
    uri.query().is_some_and(|query| query.starts_with("check="))
        && CheckEndpoint::parse(uri.path()).is_some_and(|endpoint| !matches!(endpoint.kind, EndpointKind::Envoy))
}

/// The addresses of each app's latest checks at this node, the newest first.
#[derive(Default)]
struct RecentAddresses(Mutex<BTreeMap<String, Vec<(CheckAddress, Wall)>>>);

impl Component for RecentAddresses {
    fn new(_: BucketHashKey) -> RecentAddresses {
        RecentAddresses::default()
    }
}

impl RecentAddresses {
    fn insert(&self, id: &str, address: CheckAddress, now: Wall) {
        // A sample is enough for a diagnosis, so checks never wait for each other.
        let Ok(mut apps) = self.0.try_lock() else { return };

        if let Some(recent) = apps.get_mut(id) {
            recent.retain(|(other, _)| *other != address);
            recent.insert(0, (address, now));
            recent.truncate(MAX_RECENT_ADDRESSES);
            return;
        }
        if apps.len() == MAX_RECORDED_APPS {
            apps.pop_first();
        }
        apps.insert(id.to_owned(), vec![(address, now)]);
    }
}

/// Records the address of a check for an existing app.
pub(super) fn record(app: &App, id: &str, address: CheckAddress) {
    app.component::<RecentAddresses>().insert(id, address, app.now());
}

/// The addresses of an app's latest checks at this node, the newest first.
pub(crate) fn recent_addresses(app: &App, id: &str) -> Vec<SeenAddress> {
    let describe = |(address, at): &(CheckAddress, Wall)| {
        let (status, address) = match address {
            CheckAddress::Reported(BypassAddress::Client(address)) => ("known", Some(address)),
            CheckAddress::Reported(BypassAddress::Gateway(address)) => ("gateway", Some(address)),
            CheckAddress::UnlistedProxy(address) => ("unlisted_proxy", Some(address)),
            CheckAddress::UnlistedTunnel(address) => ("unlisted_tunnel", Some(address)),
            CheckAddress::NotForwarded => ("not_forwarded", None),
            CheckAddress::UnsupportedFormat => ("unsupported_format", None),
        };
        SeenAddress { status: status.to_owned(), address: address.map(IpAddr::to_string), at: at.seconds() }
    };

    let apps = app.component::<RecentAddresses>().0.lock().unwrap_or_else(PoisonError::into_inner);
    apps.get(id).into_iter().flatten().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_addresses_are_bounded_and_keep_the_newest() {
        let recent = RecentAddresses::default();
        let address = |number: usize| CheckAddress::UnlistedProxy(Ipv4Addr::from(number as u32).into());
        for number in 0..=MAX_RECORDED_APPS {
            recent.insert(&number.to_string(), address(number), Wall(0));
            recent.insert("wiki", address(number), Wall(0));
        }

        let apps = recent.0.lock().unwrap();
        assert_eq!((apps.len(), apps["wiki"].len()), (MAX_RECORDED_APPS, MAX_RECENT_ADDRESSES));
        assert_eq!(apps["wiki"][0].0, address(MAX_RECORDED_APPS));
    }
}

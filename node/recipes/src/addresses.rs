//! Decides whether an address leads to one node and no other server. Names are not resolved.

use symbolon_base::formats::urls::origin_of;
use symbolon_core::state::ProxyOrigin;

/// What a node knows about the way to its own port.
pub struct OwnListener<'a> {
    /// Its `http.address`.
    pub address: &'a str,
    pub port: u16,
    pub is_tls: bool,
    /// Whether `http.proxies` is set.
    pub has_proxies: bool,
}

impl OwnListener<'_> {
    /// The first of the members' addresses that leads through a proxy instead of to that member.
    pub fn find_proxied<'a>(&self, issuer: &str, addresses: &'a [String]) -> Option<&'a String> {
        let issuer = ProxyOrigin::parse(&origin_of(issuer))?;
        let origins = Vec::from_iter(addresses.iter().filter_map(|address| ProxyOrigin::parse(address)));

        addresses.iter().find(|address| {
            let Some(origin) = ProxyOrigin::parse(address) else { return false };
            let is_own = *address == self.address;
            let is_issuer = is_same_socket(&origin, &issuer);
            // One member may serve the issuer URL itself, so that address alone is no evidence of a proxy.
            let is_forwarded = is_own && self.has_proxies && origin.port != self.port;

            ((is_own || is_issuer) && self.requires_termination(&origin))
                || (is_issuer && (is_forwarded || is_shared(&origin, &origins)))
        })
    }

    /// Whether an HTTP proxy may serve the issuer URL.
    pub fn may_be_behind_proxy(&self, issuer: &str) -> bool {
        let issuer = ProxyOrigin::parse(&origin_of(issuer));
        self.has_proxies || issuer.is_some_and(|issuer| self.requires_termination(&issuer))
    }

    fn requires_termination(&self, origin: &ProxyOrigin) -> bool {
        origin.is_tls && !self.is_tls
    }
}

/// Whether more than one of `all`, which includes `origin`, has its host and port.
pub(super) fn is_shared<'a>(origin: &ProxyOrigin, all: impl IntoIterator<Item = &'a ProxyOrigin>) -> bool {
    all.into_iter().filter(|other| is_same_socket(origin, other)).count() > 1
}

fn is_same_socket(one: &ProxyOrigin, other: &ProxyOrigin) -> bool {
    is_same_host(one, other) && one.port == other.port
}

pub(super) fn is_loopback(origin: &ProxyOrigin) -> bool {
    origin.ip().is_some_and(|ip| ip.is_loopback()) || origin.host.rsplit('.').next() == Some("localhost")
}

pub(super) fn is_same_host(one: &ProxyOrigin, other: &ProxyOrigin) -> bool {
    let ip = |origin: &ProxyOrigin| match origin.ip() {
        None if is_loopback(origin) => Some([127, 0, 0, 1].into()),
        ip => ip,
    };
    one.host == other.host || (ip(one).is_some() && ip(one) == ip(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_that_cannot_be_a_nodes_own_port_counts_as_proxied() {
        const ISSUER: &str = "https://id.example";
        // The first address is the node's own.
        for (addresses, port, is_tls, has_proxies, expected) in [
            (&[ISSUER][..], 8443, false, false, Some(ISSUER)),
            (&[ISSUER], 8443, true, true, Some(ISSUER)),
            (&[ISSUER, ISSUER], 443, true, false, Some(ISSUER)),
            (&["https://n1.example"], 8443, false, false, Some("https://n1.example")),
            (&["http://n1:8443", ISSUER], 8443, false, true, Some(ISSUER)),
            (&[ISSUER], 8443, true, false, None),
            (&[ISSUER], 443, true, true, None),
            (&["http://n1:8443"], 8443, false, true, None),
            (&["https://n2:8443", ISSUER], 8443, true, true, None),
        ] {
            let own = OwnListener { address: addresses[0], port, is_tls, has_proxies };
            let all = Vec::from_iter(addresses.iter().map(|address| (*address).to_owned()));
            let found = own.find_proxied("https://id.example/sso", &all);
            assert_eq!(found.map(String::as_str), expected, "{addresses:?} {port} {is_tls} {has_proxies}");
        }
    }
}

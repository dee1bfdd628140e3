//! Derives and validates a node's own address. It must not share the issuer's host, which leads to other nodes after
//! a failover.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use symbolon_base::config::Settings;
use symbolon_base::formats::urls::{origin_of, without_brackets};
use symbolon_core::uri;

use super::deployment::Deployment;

/// A documentation address (RFC 5737), which only the default route covers.
const DEFAULT_ROUTE_TARGET: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// Whether a node's address has the issuer's host. The port is irrelevant, because failover moves the whole host.
pub fn shares_issuer_host(address: &str, issuer: &str) -> bool {
    uri::host(address).eq_ignore_ascii_case(uri::host(issuer))
}

/// The origin at which peers most likely reach this node. `None` if only the operator can know it.
pub fn propose(settings: &Settings) -> Option<String> {
    // A container cannot see its host's addresses. Peers that check host names would reject an IP address, and they
    // may reach a node without TLS only through its proxy.
    let is_contained = matches!(Deployment::detect(&settings.file), Deployment::Container(_) | Deployment::Pod(..));
    if is_contained || settings.plain || settings.gossip_ca.is_some() || !settings.allowed_nodes.is_empty() {
        return None;
    }

    let ip = Some(settings.listen.ip()).filter(|ip| !ip.is_unspecified()).or_else(primary_ip)?;
    parse(&ip.to_string(), settings).filter(|_| !ip.is_loopback())
}

/// The source address of the default route. The kernel prefers an interface's first address to a floating one.
fn primary_ip() -> Option<IpAddr> {
    // Connecting a UDP socket only looks up the route, and sends nothing.
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((DEFAULT_ROUTE_TARGET, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Normalizes an entered address to an origin. A bare host gets the scheme and port of the node's listener.
///
/// Returns `None` for anything but an origin, for a wildcard address, and for `http` if the node uses TLS.
pub fn parse(typed: &str, settings: &Settings) -> Option<String> {
    let typed = typed.trim().trim_end_matches('/');
    let scheme = if settings.plain { "http" } else { "https" };
    let port = settings.listen.port();
    let text = match without_brackets(typed).parse() {
        Ok(IpAddr::V6(ip)) => format!("{scheme}://[{ip}]:{port}"),
        _ if typed.contains("://") => typed.to_owned(),
        _ if typed.contains(':') => format!("{scheme}://{typed}"),
        _ => format!("{scheme}://{typed}:{port}"),
    };

    // Rebuilding the origin from its parts exposes credentials, paths and invalid ports.
    let url: hyper::Uri = text.parse().ok()?;
    let given_scheme = url.scheme_str().filter(|given| [scheme, "https"].contains(given))?;
    let host = url.host().filter(|host| is_destination(host))?;
    let origin = match url.port_u16() {
        Some(port @ 1..) => format!("{given_scheme}://{host}:{port}"),
        Some(0) | None => format!("{given_scheme}://{host}"),
    };
    origin.eq_ignore_ascii_case(&text).then(|| origin_of(&origin))
}

fn is_destination(host: &str) -> bool {
    match without_brackets(host).parse::<IpAddr>() {
        Ok(ip) => !ip.is_unspecified() && !ip.is_multicast(),
        // A mistyped IP address or a lone port is not a host name. Resolvers read 192.168.1 as 192.168.0.1.
        Err(_) if host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') => false,
        Err(_) => host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listening_on(address: &str) -> Settings {
        let mut settings = Settings::blank();
        settings.listen = address.parse().expect("a socket address");
        settings
    }

    #[test]
    fn entered_addresses_are_completed_or_refused() {
        let settings = listening_on("0.0.0.0:8443");
        for (typed, origin) in [
            (" 192.0.2.7 ", "https://192.0.2.7:8443"),
            ("2001:db8::7", "https://[2001:db8::7]:8443"),
            ("[2001:db8::7]:9", "https://[2001:db8::7]:9"),
            ("N1.example:443", "https://n1.example"),
            ("https://n1.example/", "https://n1.example"),
        ] {
            assert_eq!(parse(typed, &settings).as_deref(), Some(origin));
        }

        for typed in ["", "0.0.0.0", "::", "http://n1", "n1/path", "eva@n1", "n1:0", "n1:65536", "n1,n2", "https://"]
        {
            assert_eq!(parse(typed, &settings), None, "{typed:?}");
        }
    }

    #[test]
    fn mistyped_ip_addresses_are_refused() {
        for typed in ["192.0.2", "192.0.2.300", "https://192.0.2:443", "8443", "224.0.0.1"] {
            assert_eq!(parse(typed, &listening_on("0.0.0.0:8443")), None, "{typed}");
        }
    }

    #[test]
    fn ip_address_is_proposed_only_if_peers_can_use_it() {
        assert_eq!(propose(&listening_on("127.0.0.1:443")), None);

        let mut settings = listening_on("192.0.2.7:443");
        assert_eq!(propose(&settings).as_deref(), Some("https://192.0.2.7"));

        settings.gossip_ca = Some("ca.pem".into());
        assert_eq!(propose(&settings), None);
    }
}

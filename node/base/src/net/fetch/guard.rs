//! The guard against server-side request forgery (SSRF): which IP addresses an outgoing request may reach.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use symbolon_core::request::UrlSource;

const LINK_LOCAL_ERROR: &str = "the host has a link-local IP address, which is never allowed";
const PRIVATE_ADDRESS_ERROR: &str =
    "the host has no public IP address, and the app registered itself (see outgoing.private_addresses)";

/// The rules for the addresses of outgoing requests.
#[derive(Clone, Copy)]
pub(super) struct SsrfGuard {
    /// Whether the URLs of self-registered clients may be private too.
    pub allows_private: bool,
}

impl SsrfGuard {
    /// Those of a host's addresses that may be used; at least one.
    pub(crate) fn allowed_addresses(
        self,
        source: UrlSource,
        resolved: &[IpAddr],
    ) -> Result<Vec<IpAddr>, &'static str> {
        let may_be_private = source == UrlSource::Administrator || self.allows_private;
        let is_allowed = |address: &IpAddr| !is_link_local(*address) && (may_be_private || is_public(*address));
        let allowed: Vec<IpAddr> = resolved.iter().copied().filter(is_allowed).collect();
        match allowed.is_empty() {
            false => Ok(allowed),
            true if resolved.is_empty() => Err("the host has no IP address"),
            true if resolved.iter().copied().all(is_link_local) => Err(LINK_LOCAL_ERROR),
            true => Err(PRIVATE_ADDRESS_ERROR),
        }
    }

    /// The host to which a proxy may be asked to connect. `resolved` is empty if the name cannot be resolved here.
    ///
    /// A self-registered client controls its DNS, and could give the proxy another address than this node. The proxy
    /// therefore gets a checked address. It gets an administrator's host by name, since proxy rules list names.
    pub(crate) fn host_for_proxy(
        self,
        source: UrlSource,
        host: &str,
        resolved: &[IpAddr],
    ) -> Result<String, &'static str> {
        match source {
            UrlSource::SelfRegistered => {
                // Many proxies have no IPv6 route.
                let address = self.allowed_addresses(source, resolved)?.into_iter().min_by_key(IpAddr::is_ipv6);
                address.map(|address| address.to_string()).ok_or(PRIVATE_ADDRESS_ERROR)
            }
            UrlSource::Administrator => {
                // An IPv6 zone such as `%eth0` would make the address fail to parse, and so evade the check.
                let literal = host.split('%').next().and_then(|host| host.parse().ok());
                let mut addresses = resolved.iter().copied().chain(literal);
                if addresses.any(is_link_local) { Err(LINK_LOCAL_ERROR) } else { Ok(host.to_owned()) }
            }
        }
    }
}

/// Whether an address is link-local, as those of cloud metadata services are. IPv6 can embed such an IPv4 address: in
/// the mapped and compatible forms (RFC 4291), or for NAT64 (RFC 6052).
pub fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => {
            // 0xa9fe is 169.254, the IPv4 link-local prefix.
            let embeds_link_local =
                matches!(address.segments(), [0, 0, 0, 0, 0, 0 | 0xffff, 0xa9fe, _] | [0x64, 0xff9b, .., 0xa9fe, _]);
            address.is_unicast_link_local() || embeds_link_local
        }
    }
}

/// Whether an address is one of the open internet (RFC 6890).
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let [a, b, c, _] = address.octets();
    let is_special = matches!(
        (a, b, c),
        (0 | 10 | 127 | 224.., ..)
            | (100, 64..=127, _)
            | (169, 254, _)
            | (172, 16..=31, _)
            | (192, 168, _)
            | (192, 0, 0 | 2)
            | (192, 88, 99)
            | (198, 18 | 19, _)
            | (198, 51, 100)
            | (203, 0, 113)
    );
    !is_special
}

/// Only global unicast addresses (2000::/3) are public, except those that contain an IPv4 address or are reserved for documentation.
fn is_public_v6(address: Ipv6Addr) -> bool {
    let [a, b, ..] = address.segments();
    let is_special = a == 0x2002 || (a == 0x2001 && (b < 0x200 || b == 0xdb8)) || (a == 0x3fff && b < 0x1000);
    a & 0xe000 == 0x2000 && !is_special
}

#[cfg(test)]
mod tests {
    use UrlSource::{Administrator, SelfRegistered};

    use super::*;

    const STRICT: SsrfGuard = SsrfGuard { allows_private: false };
    const LENIENT: SsrfGuard = SsrfGuard { allows_private: true };

    fn parsed(addresses: &[&str]) -> Vec<IpAddr> {
        addresses.iter().map(|address| address.parse().unwrap()).collect()
    }

    #[test]
    fn link_local_addresses_are_refused_for_every_source_and_setting() {
        let addresses = [
            "169.254.0.1",
            "169.254.255.255",
            "fe80::1",
            "febf::1",
            "::ffff:169.254.0.1",
            "::169.254.0.1",
            "64:ff9b::a9fe:1",
        ];
        for address in addresses {
            let resolved = parsed(&[address]);
            for (guard, source) in
                [STRICT, LENIENT].into_iter().flat_map(|it| [(it, Administrator), (it, SelfRegistered)])
            {
                assert_eq!(guard.allowed_addresses(source, &resolved), Err(LINK_LOCAL_ERROR), "{address}");
                assert_eq!(
                    guard.host_for_proxy(source, "app.example", &resolved),
                    Err(LINK_LOCAL_ERROR),
                    "{address}"
                );
                assert!(guard.host_for_proxy(source, address, &[]).is_err(), "{address}");
            }
        }
        assert_eq!(LENIENT.host_for_proxy(Administrator, "fe80::1%25eth0", &[]), Err(LINK_LOCAL_ERROR));
    }

    #[test]
    fn private_addresses_require_an_administrator_or_the_option() {
        for address in ["10.0.0.1", "127.0.0.1", "fd00::1", "::ffff:10.0.0.1"] {
            let resolved = parsed(&[address]);
            assert_eq!(STRICT.allowed_addresses(Administrator, &resolved).as_ref(), Ok(&resolved));
            assert_eq!(LENIENT.allowed_addresses(SelfRegistered, &resolved).as_ref(), Ok(&resolved));
            assert_eq!(STRICT.allowed_addresses(SelfRegistered, &resolved).is_ok(), address == "{address}");
        }
        let mixed = parsed(&["10.0.0.1", "169.254.0.1", "1.1.1.1"]);
        assert_eq!(STRICT.allowed_addresses(SelfRegistered, &mixed), Ok(parsed(&["1.1.1.1"])));
        assert_eq!(STRICT.allowed_addresses(Administrator, &mixed), Ok(parsed(&["10.0.0.1", "1.1.1.1"])));
    }

    #[test]
    fn a_proxy_gets_a_checked_address_for_a_self_registered_client() {
        let cases: [(UrlSource, &[&str], Option<&str>); 6] = [
            (SelfRegistered, &["10.0.0.1", "2606:4700::1111", "1.1.1.1"], Some("1.1.1.1")),
            (SelfRegistered, &["10.0.0.1"], None),
            (SelfRegistered, &[], None),
            (Administrator, &["10.0.0.1"], Some("app.example")),
            (Administrator, &[], Some("app.example")),
            (Administrator, &["1.1.1.1", "169.254.0.1"], None),
        ];
        for (source, resolved, expected) in cases {
            let host = STRICT.host_for_proxy(source, "app.example", &parsed(resolved));
            assert_eq!(host.ok().as_deref(), expected, "{source:?} {resolved:?}");
        }
    }

    #[test]
    fn only_globally_routable_addresses_count_as_public() {
        let public = |text: &str| is_public(text.parse().expect("an address"));
        for there in ["1.1.1.1", "100.63.0.1", "172.32.0.1", "192.0.1.1", "2606:4700::1111", "2a00::1"] {
            assert!(public(there), "{there}");
        }
        let here = [
            "0.0.0.0",
            "10.1.2.3",
            "127.0.0.1",
            "100.64.0.1",
            "169.254.169.254",
            "172.16.0.1",
            "192.168.1.1",
            "192.0.0.8",
            "198.19.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:10.0.0.1",
            "64:ff9b::1",
            "fc00::1",
            "fe80::1",
            "ff02::1",
            "2002:7f00:1::",
            "2001:db8::1",
            "2001::1",
        ];
        for here in here {
            assert!(!public(here), "{here}");
        }
    }
}

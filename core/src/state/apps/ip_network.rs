//! IP networks in CIDR notation, for bypass entries and trusted proxies.

use core::fmt;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;

/// All addresses that share a prefix. An IPv4-mapped IPv6 address counts as its IPv4 address. The address keeps the
/// host bits with which it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpNetwork(IpNet);

impl IpNetwork {
    /// Parses an address, or a network such as `10.0.0.0/8`.
    pub fn parse(text: &str) -> Option<IpNetwork> {
        if let Ok(address) = text.parse::<IpAddr>() {
            return Some(IpNetwork(address.to_canonical().into()));
        }
        let network: IpNet = text.parse().ok()?;
        IpNet::new(network.addr().to_canonical(), network.prefix_len()).ok().map(IpNetwork)
    }

    /// Whether the address is in this network.
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }

    pub(super) fn is_one_address(self) -> bool {
        self.0.prefix_len() == self.0.max_prefix_len()
    }

    /// The same network, written with its first address.
    pub(super) fn truncated(self) -> IpNetwork {
        IpNetwork(self.0.trunc())
    }

    pub(super) fn overlaps_loopback(self) -> bool {
        self.0.addr().is_loopback()
            || self.contains(Ipv4Addr::LOCALHOST.into())
            || self.contains(Ipv6Addr::LOCALHOST.into())
    }
}

impl fmt::Display for IpNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_one_address() { write!(f, "{}", self.0.addr()) } else { write!(f, "{}", self.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_have_one_normal_form_and_contain_only_their_addresses() {
        for (text, normal, inside, outside) in [
            ("10.1.2.3", "10.1.2.3", "::ffff:10.1.2.3", "10.1.2.4"),
            ("10.1.2.3/32", "10.1.2.3", "10.1.2.3", "::10.1.2.3"),
            ("10.1.2.3/8", "10.0.0.0/8", "10.255.0.1", "11.0.0.0"),
            ("::ffff:10.1.2.3", "10.1.2.3", "10.1.2.3", "10.1.2.4"),
            ("::ffff:10.1.2.3/8", "10.0.0.0/8", "10.9.9.9", "::2"),
            ("2001:DB8::1/32", "2001:db8::/32", "2001:db8:ffff::", "2001:db9::"),
            ("1:2:3:4:5:6:7::/127", "1:2:3:4:5:6:7:0/127", "1:2:3:4:5:6:7:1", "1:2:3:4:5:6:7:2"),
            ("64:ff9b::10.0.0.0/104", "64:ff9b::a00:0/104", "64:ff9b::10.1.1.1", "10.1.1.1"),
            ("0.0.0.0/0", "0.0.0.0/0", "255.255.255.255", "::"),
            ("::/0", "::/0", "ffff::", "::ffff:10.1.2.3"),
        ] {
            let network = IpNetwork::parse(text).expect(text);
            assert_eq!(network.truncated().to_string(), normal);
            assert_eq!(IpNetwork::parse(normal), Some(network.truncated()), "the stored form of {text}");
            assert!(network.contains(inside.parse().expect(inside)), "{text} {inside}");
            assert!(!network.contains(outside.parse().expect(outside)), "{text} {outside}");
        }
    }

    #[test]
    fn malformed_networks_are_refused() {
        for text in
            ["", "10/8", "10.0.0.0/", "10.0.0.0/33", "010.0.0.0/8", "10.0.0.0/8/8", "::/129", "::ffff:10.0.0.0/104"]
        {
            assert_eq!(IpNetwork::parse(text), None, "{text}");
        }
    }
}

//! Finds the interface that connects this machine to an address's network, in Linux's routing tables.

use std::cmp::Reverse;
use std::net::{IpAddr, Ipv6Addr};

use symbolon_server::net::callers::Network;
use symbolon_server::net::host_addresses::HostAddresses;
use symbolon_server::runtime::ports::AddressRole;

/// A route without a gateway.
pub(crate) struct LinkRoute {
    pub(crate) interface: String,
    pub(super) prefix_len: u32,
    destination: IpAddr,
    metric: u32,
}

/// The route to the network of `address`, optionally only on one interface.
pub(crate) fn find_route(address: IpAddr, interface: Option<&str>) -> Option<LinkRoute> {
    best_route(&read_table(address)?, address, interface)
}

/// Whether this machine uses `address` as a router. Taking that address would disconnect the whole network.
pub(super) fn is_gateway(address: IpAddr) -> bool {
    HostAddresses::read().is_ok_and(|host| host.role(address) == AddressRole::Gateway)
}

/// The routing table of the address's family.
fn read_table(address: IpAddr) -> Option<String> {
    let path = if address.is_ipv4() { "/proc/net/route" } else { "/proc/net/ipv6_route" };
    std::fs::read_to_string(path).ok()
}

fn best_route(table: &str, address: IpAddr, interface: Option<&str>) -> Option<LinkRoute> {
    // Neither the default route nor a route to one host describes a network.
    let prefix_lens = 1..if address.is_ipv4() { 32 } else { 128 };
    let covers_address = |route: &LinkRoute| {
        Network::parse(&format!("{}/{}", route.destination, route.prefix_len)).is_some_and(|it| it.contains(address))
    };

    let routes = table.lines().filter_map(parse_route).filter(covers_address);
    routes
        .filter(|route| prefix_lens.contains(&route.prefix_len) && route.interface != "lo")
        .filter(|route| interface.is_none_or(|name| name == route.interface))
        .min_by_key(|route| (Reverse(route.prefix_len), route.metric))
}

fn parse_route(line: &str) -> Option<LinkRoute> {
    let hex = |text: &str| u32::from_str_radix(text, 16).ok();
    match Vec::from_iter(line.split_whitespace())[..] {
        [interface, destination, "00000000", _, _, _, metric, mask, _, _, _] => Some(LinkRoute {
            interface: interface.to_owned(),
            prefix_len: hex(mask)?.count_ones(),
            destination: hex(destination)?.to_ne_bytes().into(),
            metric: metric.parse().ok()?,
        }),
        [destination, prefix_len, _, _, gateway, metric, _, _, _, interface] if hex(gateway) == Some(0) => {
            Some(LinkRoute {
                interface: interface.to_owned(),
                prefix_len: hex(prefix_len)?,
                destination: Ipv6Addr::from_bits(u128::from_str_radix(destination, 16).ok()?).into(),
                metric: hex(metric)?,
            })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferred_route_without_a_gateway_gives_the_interface_and_prefix() {
        let table = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
            tun0 00000000 00000000 0001 0 0 0 00000000 0 0 0
            eth0 0000000A 010200C0 0003 0 0 0 000000FF 0 0 0
            wlan0 000200C0 00000000 0001 0 0 600 00FFFFFF 0 0 0
            eth0 000200C0 00000000 0001 0 0 100 00FFFFFF 0 0 0
            fd000000000000000000000000000010 80 0 00 00000000000000000000000000000000 00000000 1 0 1 eth1
            fd000000000000000000000000000000 40 0 00 00000000000000000000000000000000 00000100 1 0 1 eth1";
        for (address, interface, expected) in [
            ("192.0.2.10", None, Some(("eth0", 24))),
            ("192.0.2.10", Some("wlan0"), Some(("wlan0", 24))),
            ("192.0.2.10", Some("eth1"), None),
            ("10.0.0.10", None, None),
            ("fd00::10", None, Some(("eth1", 64))),
            ("fd01::10", None, None),
        ] {
            let route = best_route(table, address.parse().unwrap(), interface);
            assert_eq!(route.as_ref().map(|route| (&*route.interface, route.prefix_len)), expected, "{address}");
        }
    }
}
